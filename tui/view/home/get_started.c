#include "tui/view/home/get_started.h"

#include "backend/base/each.h"
#include "backend/net/private_bridge.h"
#include "tui/app/core/core.h"
#include "tui/widget/panel.h"

#define HIDDEN_STATE "get_started.hidden"

enum { LABEL = 10 };

/* Each function below describes a completed step, or returns NULL if it is not done. The caller
 * frees. */

static char *format_count(guint count, const char *one)
{
    return count ? g_strdup_printf("%u %s%s", count, one, count == 1 ? "" : "s") : NULL;
}

static char *describe_network_step(const DashboardData *facts)
{
    const char *bridge = NULL;
    /* New guests prefer vmbr0. */
    PTR_EACH (const ModelLink, link,
              model_get_objects_of_kind(console_inventory(facts->console), OBJECT_LINK))
        if (g_strcmp0(link->type, "bridge") == 0 &&
            !net_is_third_party_nat_bridge(link->base.id) &&
            (!bridge || g_str_equal(link->base.id, "vmbr0")))
            bridge = link->base.id;
    return bridge ? g_strdup_printf("guests join your network by the bridge %s", bridge) : NULL;
}

static char *onboarding_storage_hint(const DashboardData *facts)
{
    const GPtrArray *storages =
        model_get_objects_of_kind(console_inventory(facts->console), OBJECT_STORAGE);
    const ModelObject *first = storages->len ? storages->pdata[0] : NULL;
    return first ? g_strdup_printf("disks can go to %s; Enter adds another storage", first->id)
                 : NULL;
}

static char *format_guest_count(const DashboardData *facts)
{
    return format_count(
        model_get_objects_of_kind(console_inventory(facts->console), OBJECT_GUEST)->len,
        "guest");
}

static char *onboarding_images_hint(const DashboardData *facts)
{
    bool has_guests =
        model_get_objects_of_kind(console_inventory(facts->console), OBJECT_GUEST)->len > 0;
    return has_guests ? g_strdup("Enter shows the images")
                      : format_count(facts->images, "image");
}

static char *describe_backup_job_count(const DashboardData *facts)
{
    return format_count((guint)json_array_size(facts->jobs), "job");
}

static char *format_recipient_count(const DashboardData *facts)
{
    return format_count(facts->recipients, "recipient");
}

static char *describe_cluster_size(const DashboardData *facts)
{
    const ModelCounts counts = model_count_cluster_objects(console_inventory(facts->console));
    return format_count(counts.cluster_size > 1 ? (guint)counts.cluster_size : 0, "node");
}

static const struct {
    const char *label, *open;
    char *(*status)(const DashboardData *facts);
    const char *action, *view; /* exactly one is set */
} steps[] = {
    {"Network", "make a bridge, so that guests can join your network", describe_network_step,
     NULL, "setup"},
    {"Storage", "add storage for disks, images and backups", onboarding_storage_hint,
     "storage.add", NULL},
    {"Image", "download or upload a system to install", onboarding_images_hint, NULL, "images"},
    {"Guest", "create a virtual machine or a container", format_guest_count, "guest.create",
     NULL},
    {"Backups", "add a job that backs up your guests", describe_backup_job_count,
     "backup.job.add", NULL},
    {"Alerts", "nobody is notified of failures: add a recipient", format_recipient_count, NULL,
     "notifications"},
    {"Cluster", "make a cluster, to add more nodes", describe_cluster_size, NULL, "cluster"},
};
#define STEPS ((guint)G_N_ELEMENTS(steps))

/* Returns the number of completed steps; *next is the first incomplete one. */
static guint count_completed_steps(const DashboardData *facts, guint *next)
{
    guint done = 0;
    for (guint i = STEPS; i-- > 0;) {
        g_autofree char *status = steps[i].status(facts);
        done += status != NULL;
        if (!status)
            *next = i;
    }
    return done;
}

bool onboarding_panel_is_shown(const OnboardingPanel *list)
{
    const DashboardData *facts = list->facts;
    const ModelNode *node =
        action_choose_node_to_query(console_inventory(facts->console), NULL);
    if (!node || node->role != WIRE_ROLE_ADMIN || facts->console->options->readonly)
        return false;
    if (!facts->known[HOME_JOBS] || !facts->known[HOME_RECIPIENTS])
        return false;

    const ModelCounts counts = model_count_cluster_objects(console_inventory(facts->console));
    if (counts.nodes_ready != counts.nodes || ui_state_get(facts->console->state, HIDDEN_STATE))
        return false;

    guint next = 0;
    return count_completed_steps(facts, &next) < STEPS;
}

int onboarding_panel_height(void)
{
    return (int)STEPS + 2;
}

static void draw_checklist_step(const OnboardingPanel *list, Screen *screen, Box line,
                                guint index)
{
    g_autofree char *status = steps[index].status(list->facts);
    draw_glyph(screen, line.row, line.column + 2, status ? ROLE_RUNNING : ROLE_TEXT,
               status ? GLYPH_DONE : GLYPH_STOPPED);
    draw_text(screen, line.row, line.column + 4, LABEL, ROLE_TEXT, steps[index].label);
    draw_text(screen, line.row, line.column + 4 + LABEL, line.columns - LABEL - 5,
              status ? ROLE_DIM : ROLE_TEXT, status ? status : steps[index].open);
}

void onboarding_panel_draw(OnboardingPanel *list, Screen *screen, Box box, bool focused)
{
    char note[32], foot[48] = "";
    guint next = 0, done = count_completed_steps(list->facts, &next);
    list->cursor = (List){list->moved && focused ? list->cursor.at : next, 0};
    list->rows = panel_inner_box(box);
    list_clamp_cursor(&list->cursor, STEPS, list->rows.rows);

    for (int i = 0; i < list->rows.rows && list->cursor.top + (guint)i < STEPS; i++) {
        Box line = {list->rows.row + i, list->rows.column, 1, list->rows.columns};
        draw_checklist_step(list, screen, line, list->cursor.top + (guint)i);
        if (focused && list->cursor.top + (guint)i == list->cursor.at)
            panel_highlight_row(screen, line);
    }

    g_snprintf(note, sizeof note, "%u of %u done", done, STEPS);
    if (list->rows.rows < (int)STEPS)
        g_snprintf(foot, sizeof foot, "%d more%s", (int)STEPS - list->rows.rows,
                   focused ? "" : ": Shift-Tab");
    panel_draw(screen, box, &(Panel){"Get started", note, ROLE_DIM, foot, focused});
}

static void open_selected_onboarding_step(const OnboardingPanel *list)
{
    Console *console = list->facts->console;
    const char *action = steps[list->cursor.at].action;
    const ViewClass *view = action ? NULL : view_class_find(steps[list->cursor.at].view);
    g_autoptr(GPtrArray) none = g_ptr_array_new();

    if (action)
        console_dispatch_action(console, action_find(action), none);
    else if (view)
        console_open_view(console, view, NULL);
}

bool onboarding_panel_handle_key(OnboardingPanel *list, Key key)
{
    if (key == 'x') {
        ui_state_set(list->facts->console->state, HIDDEN_STATE, "yes");
    } else if (key == K_ENTER) {
        list->moved = false;
        open_selected_onboarding_step(list);
    } else if (list_handle_key(&list->cursor, STEPS, key)) {
        list->moved = true;
    } else {
        return false;
    }
    return true;
}

bool onboarding_panel_handle_click(OnboardingPanel *list, int row)
{
    bool hit = list_handle_click(&list->cursor, STEPS, list->rows, row);
    list->moved |= hit;
    return hit;
}
