/* The guests under high availability: each one's requested and actual state, whether it is
 * protected, and the nodes it cannot run on. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"
#include "tui/widget/cell.h"

static void add_ha_guest_row_fields(const ListPage *page, json_t *row)
{
    const HaItem item = ha_item(row);
    const Model *model = list_page_get_inventory_model(page);
    const ModelGuest *guest = model_find_guest_by_id(model, WIRE_OR(item, id, ""));
    bool runs = item.wanted;
    GuestState wanted = runs ? GUEST_STATE_RUNNING : GUEST_STATE_STOPPED;
    GuestState now = guest && !guest->base.recalled ? cell_get_shown_guest_state(model, guest)
                                                    : GUEST_STATE_UNKNOWN;
    /* Set "state" to the requested state, since the edit form reads it under that name. */
    json_object_update_new(row,
                           json_pack("{s:s,s:s,s:s?,s:s,s:s*}", "wanted",
                                     guest_state_name(wanted), "now", guest_state_name(now),
                                     "ha", item.state, "state", runs ? "started" : "stopped",
                                     LIST_ROLE, now != wanted ? "warning" : NULL));
}

static void add_freeze_and_maintenance_lines(const ListPage *page, const json_t *answer,
                                             Page *out)
{
    const HaListResult list = ha_list_result(answer);
    const HaFreezeResult freeze = ha_freeze_result(list.freeze);
    if (freeze.given.text)
        page_add_line(out, ROLE_WARNING, freeze.text);
    WIRE_EACH (maintenance_item, entry, list.maintenance)
        page_add_linef(out, ROLE_WARNING, "%s is in maintenance, and gets no guests",
                       WIRE_OR(entry, node, "?"));
}

static const ListColumn columns[] = {{"id", "Guest"},
                                     {"name", "Name"},
                                     {"node", "Node"},
                                     {"wanted", "Wanted"},
                                     {"now", "State", LIST_STATE},
                                     {"ha", "HA", LIST_STATE},
                                     {"priority", "Priority", LIST_NUMBER},
                                     {"unfit", "Not on"},
                                     {"reason", "Why", LIST_PROBLEM, .detail = true},
                                     {0}};

static const ListAction actions_of_ha[] = {{"Enter", "change", "ha.set", "guest=id", .now = ""},
                                           {"r", "retry", "ha.retry", "guest=id", "ha=failed"},
                                           {"+", "add", "ha.choose"},
                                           {"-", "remove", "ha.remove", .when = "id"},
                                           {"R", "rules", "view.rules"},
                                           {"P", "preview", "view.preview"},
                                           {"L", "balance", "view.balance"},
                                           {"F", "freeze", "ha.freeze"},
                                           {"W", "thaw", "ha.thaw"},
                                           {0}};

static const ListSetup ha = {
    .sources =
        ONE_SOURCE(.method = "ha.list", .member = "guests", .amend = add_ha_guest_row_fields),
    .columns = columns,
    .actions = actions_of_ha,
    .name = "name",
    .guest = "id",
    .head = add_freeze_and_maintenance_lines,
    .empty = "No guest is under high availability. Press + to add one, or H on a guest: it "
             "then restarts on another node if its node fails."};

LIST_VIEW(view_ha, ha, .name = "ha", .title = "High availability", .top = true);
