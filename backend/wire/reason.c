#include "backend/wire/reason.h"

#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <string.h>

/* The first match counts. NULL matches anything. */
static const struct {
    WireReason reason;
    const char *code, *field, *words;
} stored_errors[] = {
    {WIRE_REASON_UNKNOWN_PARAMETER, "params", NULL, " has no parameter '"},
    {WIRE_REASON_NOT_CONFIRMED, "params", "confirm"},
    {WIRE_REASON_MISSING_PARAMETER, "params", NULL, " needs the parameter '"},
    {WIRE_REASON_NO_SUCH_GUEST, "not-found", "guest"},
    {WIRE_REASON_NO_SUCH_STORAGE, "not-found", "storage"},
    {WIRE_REASON_NO_SUCH_SNAPSHOT, "not-found", "snapshot"},
    {WIRE_REASON_NO_SUCH_TARGET, "not-found", "target"},
    {WIRE_REASON_STALE_SELECTION, "not-found", "guests"},
    {WIRE_REASON_STALE_DIGEST, "conflict", "digest"},
    {WIRE_REASON_HELD_BY_TASK, "busy", NULL, "; wait for it or cancel it"},
    {WIRE_REASON_BACKUPS_GONE, "not-found", NULL, ", which are gone or incomplete"},
    {WIRE_REASON_BACKUP_LOCKED, "state", "lock_days"},
    {WIRE_REASON_BACKUP_UNREADABLE, "unavailable", "backup"},
    {WIRE_REASON_NEEDS_SALVAGE, NULL, "salvage", " is damaged: "},
    {WIRE_REASON_CANNOT_LINK, NULL, "linked"},
    {WIRE_REASON_NOT_APPLIED_LIVE, "state", "hotplug"},
    {WIRE_REASON_NO_BRIDGE, "params", NULL, "a NIC needs a bridge"},
    {WIRE_REASON_ADDRESS_TAKEN, "state", NULL, " has it: "},
    {WIRE_REASON_ADDRESS_TAKEN, "state", NULL, ", the gateway of "},
    {WIRE_REASON_NO_LOCAL_DISK, "state", NULL, ", so it needs no replica"},
    {WIRE_REASON_WRONG_INVITATION, NULL, "code"},
    {WIRE_REASON_UPGRADE_ENDED, "state", "run"},
    {WIRE_REASON_DELIVERY_REFUSED, "failed", "text"},
    {WIRE_REASON_NO_SPACE, NULL, NULL, ": No space left on device"},
    {WIRE_REASON_DISK_QUOTA, NULL, NULL, ": Disk quota exceeded"},
};

static gboolean member_matches(const json_t *data, const char *member, const char *wanted)
{
    return !wanted || g_str_equal(wire_get_string(data, member, ""), wanted);
}

WireReason wire_reason_read(const json_t *data, const char *message)
{
    const char *name = wire_get_string(data, "reason", NULL);
    if (name || !message)
        return wire_reason_from_name(name);

    for (size_t i = 0; i < G_N_ELEMENTS(stored_errors); i++) {
        if (!member_matches(data, "code", stored_errors[i].code))
            continue;
        if (!member_matches(data, "field", stored_errors[i].field))
            continue;

        if (!stored_errors[i].words || strstr(message, stored_errors[i].words))
            return stored_errors[i].reason;
    }
    return WIRE_REASON_OTHER;
}

WireReason wire_reason_of_task(const json_t *task)
{
    return wire_reason_read(task, wire_get_string(task, "error", NULL));
}

GError *wire_error_from_json(const json_t *error)
{
    const json_t *data = json_object_get(error, "data");
    const char *message = wire_get_string(error, "message", "the agent reported an error");
    const WireErrorCode code = wire_error_from_name(wire_get_string(data, "code", "failed"));
    const WireReason reason = wire_reason_from_name(wire_get_string(data, "reason", NULL));

    GError *made = NULL;
    wire_error_set_with_reason(&made, reason, code, wire_get_string(data, "field", NULL), "%s",
                               message);
    wire_error_take_remedy(&made, remedy_copy_from(data));

    if (reason == WIRE_REASON_HELD_BY_TASK)
        wire_error_set_holder(&made, wire_get_string(data, "task", NULL));
    return made;
}
