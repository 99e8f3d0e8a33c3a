/* The sites that this cluster is paired with, and the guests of one pairing. */
#include "tui/view/list_view.h"

#include "tui/app/action/site.h"
#include "tui/model/recovery/sites.h"
#include "tui/model/units.h"

/* The page of one site needs no row. */
static const char *get_site(const ListPage *page, const json_t *row)
{
    const char *shown = list_page_get_inventory_ref(page)->id;
    return *shown ? shown : site_item(row).name;
}

static void begin_on_site(ListPage *page, const json_t *row, const char *action)
{
    g_autoptr(json_t) params = json_pack("{s:s}", "site", get_site(page, row));
    site_begin_action(list_page_get_console(page), action_find(action), params);
}

/* clang-format off */
#define SITE_ACTIONS(condition) \
    {"t", "drill", "cluster.site_test", .when = (condition), .begin = begin_on_site}, \
    {"R", "recover", "cluster.site_recover", .when = (condition), .begin = begin_on_site}, \
    {"e", "change", "cluster.site_set", .when = (condition), .begin = begin_on_site}, \
    {"c", "check now", "cluster.site_sync", .when = (condition), .begin = begin_on_site}, \
    {"T", NULL, "cluster.site_schedule", .when = (condition), .begin = begin_on_site}
/* clang-format on */

/* ---- all sites ---- */

static void amend_site(const ListPage *page, json_t *row)
{
    site_set_duration(row, "loses", "loss");
    site_set_duration(row, "interval", "every");
}

static void describe_site(const ListPage *page, const json_t *row, Page *out)
{
    const SiteItem site = site_item(row);
    g_autofree char *text = site_describe_readiness(&site);
    page_add_line(out, ROLE_TEXT, text);
}

static const ListColumn site_columns[] = {
    {"name", "Site"},
    {"ours", "Ours", LIST_NUMBER},
    {"theirs", "Theirs", LIST_NUMBER},
    {"ready", "Ready", LIST_NUMBER},
    {"loses", "Loss", .rank = COLUMN_ESSENTIAL, .sort_by = "loss"},
    {"wrote", "Last wrote", LIST_WHEN},
    {"drilled", "Last drill", LIST_WHEN, .rank = COLUMN_MINOR},
    {"problem", "Problem", LIST_PROBLEM},
    {"as", "This site", .detail = true},
    {"storage", "Storage", .detail = true},
    {"interval", "Backups every", .detail = true, .sort_by = "every"},
    {0}};

static const ListAction actions_of_sites[] = {
    {"Enter", "guests", "cluster.site_show", .when = "name", .begin = begin_on_site},
    {"+", "pair", "cluster.site_add"},
    SITE_ACTIONS("name"),
    {"-", "remove", "cluster.site_remove", .when = "name", .begin = begin_on_site},
    {0}};

static const ListSetup sites = {
    .sources = ONE_SOURCE(.method = "cluster.sites", .member = "sites", .amend = amend_site),
    .columns = site_columns,
    .actions = actions_of_sites,
    .detail = describe_site,
    .empty =
        "No second site yet. Another cluster can take over this one's guests, from a backup "
        "storage that both reach. Press + in each of the two to pair them."};

LIST_VIEW(view_sites, sites, .name = "sites", .title = "Sites", .top = true);

/* ---- one site's guests ---- */

static void amend_guest(const ListPage *page, json_t *row)
{
    const SiteGuestItem guest = site_guest_item(row);
    site_set_duration(row, "loses", "loss");
    wire_set_nonempty_string(row, "obstacle", wire_strings_get_nth(guest.obstacles, 0));
}

static void describe_pairing(const ListPage *page, const json_t *answer, Page *out)
{
    const ClusterSiteShowResult shown = cluster_site_show_result(answer);
    const SiteItem site = site_item(shown.summary);
    page_add_linef(out, ROLE_TITLE, "%s", get_site(page, NULL));
    if (!answer)
        return;

    g_autofree char *readiness = site_describe_readiness(&site);
    page_add_line(out, ROLE_TEXT, readiness);
    if (site.wrote > 0)
        page_add_linef(out, ROLE_TEXT, "It last wrote to %s at %s.", site.storage,
                       UNITS_TIMESTAMP((double)site.wrote));

    STRINGS_EACH (problem, shown.problems)
        page_add_line(out, ROLE_WARNING, problem);
}

static void describe_guest(const ListPage *page, const json_t *row, Page *out)
{
    const SiteGuestItem guest = site_guest_item(row);

    /* The first has a column. */
    for (gsize i = 1; i < guest.obstacles.count; i++)
        page_add_styled_field(out, ROLE_ERROR, "Obstacle",
                              wire_strings_get_nth(guest.obstacles, i));
    STRINGS_EACH (warning, guest.warnings)
        page_add_styled_field(out, ROLE_WARNING, "Warning", warning);
}

static void begin_handover(ListPage *page, const json_t *row, const char *action)
{
    const SiteGuestItem item = site_guest_item(row);
    const ModelGuest *guest = list_page_find_guest(page, row, "id");
    if (!guest) {
        console_show_refusal(list_page_get_console(page), action_find(action),
                             WIRE_OR(item, name, NULL), INVENTORY_REF_GONE);
        return;
    }

    list_begin_action(
        page, action,
        (ActionCall){.node = guest->base.node,
                     .given = json_pack("{s:s,s:s}", "guest", model_object_get_id(&guest->base),
                                        "site", get_site(page, row))});
}

static const ListColumn guest_columns[] = {
    {"name", "Guest"},
    {"owner", "Owner", .rank = COLUMN_ESSENTIAL},
    {"state", "State", LIST_STATE},
    {"loses", "Loss", .rank = COLUMN_ESSENTIAL, .sort_by = "loss"},
    {"node", "Node"},
    {"drill", "Drill"},
    {"obstacle", "Obstacle", LIST_PROBLEM},
    {"id", "Id at its owner", .detail = true},
    {"original", "Old copy here", .detail = true},
    {"backup", "Backup", .detail = true},
    {"drilled", "Last drill", LIST_WHEN, .detail = true},
    {0}};

static const ListAction actions_of_guests[] = {
    {"H", "hand over", "guest.handover", .when = "state=protected", .begin = begin_handover},
    SITE_ACTIONS(NULL),
    {0}};

static const ListSetup guests = {
    .sources = ONE_SOURCE(.method = "cluster.site_show", .member = "guests", .subject = "site",
                          .amend = amend_guest),
    .columns = guest_columns,
    .actions = actions_of_guests,
    .identity = "uuid",
    .sort = "owner name",
    .head = describe_pairing,
    .detail = describe_guest,
    .empty = "Neither site protects a guest. Press e to choose some of this one's."};

LIST_VIEW(view_site, guests, .name = "site", .title = "Site");
