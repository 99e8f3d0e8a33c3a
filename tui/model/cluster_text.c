#include "tui/model/cluster_text.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/model/units.h"

bool qdevice_is_voting(const json_t *device)
{
    return quorum_device_status(device).voting;
}

char *qdevice_describe(const json_t *device)
{
    if (!json_is_object(device))
        return NULL;
    const QuorumDeviceStatus status = quorum_device_status(device);
    int votes = (int)status.votes;
    return g_strdup_printf("%s: %s, %d vote%s, %s, %s%s", WIRE_OR(status, host, "?"),
                           status.voting ? "votes" : "GIVES NO VOTE", votes,
                           votes == 1 ? "" : "s", WIRE_OR(status, algorithm, "?"),
                           WIRE_OR(status, state, "not known"),
                           status.encrypted ? ", TLS" : "");
}

char *member_format_membership_state(const json_t *node, double now)
{
    const MemberItem row = member_item(node);
    if (row.local)
        return g_strdup("asked");
    if (row.member)
        return g_strdup("member");

    gint64 since = row.lost_since;
    if (since <= 0)
        return g_strdup("NOT SEEN");
    return g_strdup_printf("NOT SEEN %s", UNITS_DURATION(MAX(now - (double)since, 0)));
}
