/* The replicas of all guests: each one's node, its age, and why it lags. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"
#include "tui/model/units.h"

static void set_duration_text(json_t *row, const char *member, double seconds)
{
    if (!isnan(seconds))
        wire_set_string(row, member, UNITS_DURATION(seconds));
}

static void format_replica_row(const ListPage *page, json_t *row)
{
    const ReplicaItem replica = replica_item(row);
    set_duration_text(row, "old", UNITS_KNOWN(replica, age));
    set_duration_text(row, "interval", UNITS_KNOWN(replica, every));
    set_duration_text(row, "loss", UNITS_KNOWN(replica, max_loss));
    if (g_strcmp0(replica.state, "ready") != 0)
        wire_set_nonempty_string(row, LIST_ROLE, "warning");
}

static const ListColumn columns[] = {
    {"guest", "Guest"},
    {"name", "Name"},
    {"source", "From"},
    {"node", "Replica on"},
    {"state", "State", LIST_STATE},
    {"old", "Age", LIST_NUMBER, .sort_by = "age"},
    {"interval", "Every", LIST_NUMBER, .sort_by = "every"},
    {"loss", "Max loss", LIST_NUMBER, .sort_by = "max_loss"},
    {"bytes", "Last sent", LIST_BYTES},
    {"volumes", "Volumes", .detail = true},
    {"kept_since", "Retained since", LIST_WHEN, .detail = true},
    {"reason", "Why", LIST_PROBLEM, .detail = true},
    {0}};

/* Unlike the other replica actions, the test runs on the node that holds the replica. */
static void begin_replica_test_action(ListPage *page, const json_t *row)
{
    const ReplicaItem replica = replica_item(row);
    Console *console = list_page_get_console(page);
    const Action *action = action_find("replica.test");
    const char *name = WIRE_OR(replica, name, "");
    const ModelNode *node =
        model_node_by_name(console_inventory(console), WIRE_OR(replica, node, ""));

    if (node)
        console_begin_action(
            console, action,
            &(ActionCall){.node = node->base.node,
                          .name = name,
                          .given = json_pack("{s:s}", "guest", replica.guest)});
    else
        console_show_refusal(console, action, name,
                             "this console is not connected to the replica's node");
}

static const ListAction actions_of_replicas[] = {
    {"Enter", "change", "replica.set", "guest node", .now = ""},
    {"+", "add", "replica.add"},
    {"-", "remove", "replica.remove", "guest node", .when = "state=new|ready|late"},
    {"-", "drop", "replica.drop", "guest node", .when = "state=kept"},
    {"t", NULL, "replica.test", "guest", .when = "state=ready|late",
     .run = begin_replica_test_action},
    {"R", "run now", "replica.run", "guest node", .when = "state=new|ready|late"},
    {0}};

static const ListSetup replicas = {
    .sources =
        ONE_SOURCE(.method = "replica.list", .member = "replicas", .amend = format_replica_row),
    .columns = columns,
    .actions = actions_of_replicas,
    .identity = "guest node",
    .name = "name",
    .guest = "guest",
    .empty = "No guest has a replica. Press + to keep a copy of a guest's local disks on "
             "another node, where it can start if its node fails."};

LIST_VIEW(view_replicas, replicas, .name = "replicas", .title = "Replicas", .top = true);
