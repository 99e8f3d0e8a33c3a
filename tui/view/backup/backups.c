/* The backups on all storages, including those of deleted guests. */
#include "tui/view/storage/storage.h"

#include "backend/wire/action/action.h"
#include "backend/wire/params/action.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"
#include "tui/app/action/results.h"

enum { DEADLINE = 30000 /* ms */ };

static void add_display_fields_to_backup_row(const ListPage *page, json_t *row)
{
    const BackupItem backup = backup_item(row);
    storage_row_set_node_if_unshared(page, row, backup.storage);
    if (!*backup.name)
        wire_set_nonempty_string(row, "name", backup.guest);
    if (backup.protected)
        wire_set_boolean(row, "kept", TRUE);

    wire_set_string(row, "label", backup_item(row).name);
    if (backup.earlier_guest)
        json_object_set_new(row, "label",
                            json_sprintf("%s (earlier guest)", backup_item(row).name));
    if (backup.other_cluster)
        json_object_set_new(row, "label",
                            json_sprintf("%s (other cluster)", backup_item(row).name));
}

static char *describe_deletion(const ListPage *page, const json_t *row)
{
    g_autofree char *when = page_format_timestamp((double)backup_item(row).time);
    size_t others = 0;
    const BackupItem backup = backup_item(row);
    WIRE_EACH (backup_item, other, list_page_get_unfiltered_rows(page))
        others += other.other_cluster == backup.other_cluster && other.given.guest &&
                  g_str_equal(other.guest, backup.guest) && !g_str_equal(other.id, backup.id);
    return g_strdup_printf("It was made at %s, on %s.%s", when ? when : "an unknown time",
                           backup.storage,
                           others ? "" : " It is the only backup of this guest.");
}

void backup_open_storage_form(ListPage *page, const json_t *row, const char *action)
{
    list_begin_action(
        page, action,
        (ActionCall){.node = list_page_get_node_for_row(page, row),
                     .preset = json_pack("{s:s}", "storage", backup_item(row).storage)});
}

void backup_open_prune_form(ListPage *page, const json_t *row)
{
    const BackupItem backup = backup_item(row);
    const char *storage = backup.storage;
    bool is_archive = g_str_has_prefix(backup.id, "vzdump-");

    list_begin_action(
        page, "backup.prune",
        (ActionCall){.node = list_page_get_node_for_row(page, row),
                     .name = storage,
                     .given = json_pack("{s:s}", "storage", storage),
                     .preset = json_pack("{s:s*,s:s*}", "of", WIRE_OR(backup, guest, NULL),
                                         "format", is_archive ? "vzdump" : NULL)});
}

/* ---- restoring the marked backups, as one action ---- */

typedef struct {
    Console *console;
    Table *marked; /* the page's; valid while the confirmation is open */
    guint node;    /* the one that runs the action */
    json_t *targets;
} Restores;

typedef struct {
    Console *console;
    guint node;
    json_t *params;
} SentAction;

static void restores_free(gpointer data)
{
    Restores *restores = data;
    json_decref(restores->targets);
    g_free(restores);
}

static void on_restores_started(const json_t *answer, const GError *error, gpointer user)
{
    g_autofree SentAction *sent = user;
    g_autoptr(json_t) params = sent->params;
    Console *console = sent->console;
    console->pending -= console->pending > 0;
    if (!console->screen) /* the console is shutting down */
        return;

    Result *result = action_result_new(console, ACTION_RUN, params, 1, NULL);
    action_result_record_reply(result, sent->node, "the marked backups", answer, error);
}

static void on_restores_confirmed(const char *const *answers, gpointer user)
{
    const Restores *restores = user;
    Console *console = restores->console;
    if (!answers) {
        console_notify(console, ROLE_TEXT, "restore: nothing was done");
        return;
    }

    g_autoptr(json_t) work = action_work_json(&(ActionWork){.targets = restores->targets});
    g_autofree char *title =
        g_strdup_printf("Restore %zu guests", json_array_size(restores->targets));
    json_t *params = action_run_params_json(&(ActionRunParams){.work = work, .title = title});

    SentAction *sent = g_new(SentAction, 1);
    *sent = (SentAction){console, restores->node, json_incref(params)};
    table_clear_marks(restores->marked);
    console->pending++;
    (void)cluster_call(console_current_cluster(console), restores->node, ACTION_RUN, params,
                       DEADLINE, on_restores_started, sent);
}

/* Adds a row's restore, on the node that lists it. Returns why it cannot (g_free), or NULL. */
static char *add_restore(const ListPage *page, const json_t *row, Restores *restores)
{
    const Console *console = restores->console;
    const Model *model = console_inventory(restores->console);
    const guint origin = list_page_get_node_for_row(page, row);
    const ModelNode *node = origin == CALL_ANY_NODE ? action_choose_node_to_query(model, NULL)
                                                    : model_node_at(model, origin);
    if (!node)
        return g_strdup("no node is reachable");

    char *refusal = action_refusal_on_node(action_find("backup.restore.this"), model, node,
                                           NULL, console->options->readonly);
    if (refusal)
        return refusal;

    const BackupItem backup = backup_item(row);
    if (wire_array_find(restores->targets, "name", backup.name))
        return g_strdup_printf("two backups of %s are marked: keep one", backup.name);

    if (json_array_size(restores->targets) == 0)
        restores->node = node->base.node;
    const ModelNode *first = model_node_at(model, restores->node);
    if (node != first && (!node->cluster || node->cluster != first->cluster))
        return g_strdup_printf("%s and %s are not in one cluster: mark the backups of one",
                               first->name, node->name);

    g_autoptr(json_t) params = backup_restore_params_json(
        &(BackupRestoreParams){.backup = backup.id, .storage = backup.storage});
    const ActionStep step = {.method = "backup.restore", .params = params};
    g_autoptr(json_t) calls = json_pack("[o]", action_step_json(&step));
    const ActionTarget target = {.name = backup.name, .node = node->name, .calls = calls};
    (void)json_array_append_new(restores->targets, action_target_json(&target));
    return NULL;
}

static void restore_marked(ListPage *page, const json_t *rows)
{
    Console *console = list_page_get_console(page);
    Restores *restores = g_new(Restores, 1);
    *restores = (Restores){console, list_page_get_table(page), .targets = json_array()};

    JSON_EACH (row, rows) {
        g_autofree char *refusal = add_restore(page, row, restores);
        if (!refusal)
            continue;

        console_show_refusal(console, action_find("backup.restore.this"), NULL, refusal);
        restores_free(restores);
        return;
    }

    static const ListColumn shown[] = {{"name", "Name"}, {"id", "Backup"}, {0}};
    Table *table = table_new_for_records(&(RecordSetup){.columns = shown});
    g_autoptr(json_t) records = json_deep_copy(rows);
    table_set_records(table, records);

    g_autofree char *consent = g_strdup_printf("restore %zu", json_array_size(rows));
    const FormSetup form = {
        .title = "Restore the marked backups",
        .text = "Each becomes a new guest, and is not started. Beside an original that still "
                "exists, it gets another number and new MAC addresses, and -restored after its "
                "name.",
        .table = table,
        .consent = consent,
        .answer = on_restores_confirmed,
        .user = restores,
        .free_user = restores_free};
    console_push_overlay(console, form_new(&form));
}

/* ---- the list ---- */

static const ListColumn columns[] = {
    {"label", "Name"},
    {"guest", "Guest"},
    {"time", "Made", LIST_WHEN},
    {"size", "Size", LIST_BYTES},
    {"state", "State", LIST_STATE},
    {"tested", "Boot test"},
    {"storage", "Storage"},
    {"kept", "Protected"},
    {"node", "Node"},
    {"notes", "Notes"},
    {"problem", "Problem", LIST_PROBLEM, .detail = true},
    {"locked_until", "Locked until", LIST_WHEN, .detail = true},
    {"job", "Job", .detail = true},
    {"cluster", "Made by cluster", .detail = true},
    {"other_node", "On its node", .detail = true},
    {"checked", "Verified", .detail = true},
    {"test", "Last test", .detail = true},
    {"key", "Encrypted by", .detail = true},
    {"id", "Backup", .detail = true},
    {0}};

static const ListAction actions_of_backups[] = {
    {"Enter", "restore", "backup.restore.this", "backup=id storage",
     .run_marked = restore_marked},
    {"f", "files", "backup.files", "backup=id storage", .run = backup_file_browser_open},
    {"+", "back up", "backup.all"},
    {"-", "delete", "backup.delete", "backup=id storage", .loss = describe_deletion},
    {"e", "protect", "backup.set", "backup=id storage", .now = ""},
    {"x", NULL, "backup.export", "backup=id storage"},
    {"t", NULL, "backup.test", "backup=id storage"},
    {NULL, NULL, "backup.verify"},
    {"v", NULL, "backup.verify", "storage", .begin = backup_open_storage_form},
    {NULL, NULL, "backup.prune", "storage", .run = backup_open_prune_form},
    {NULL, NULL, "backup.adopt"},
    {NULL, NULL, "backup.adopt", "cluster", .when = "other_cluster"},
    {NULL, NULL, "backup.clean"},
    {NULL, NULL, "backup.clean", "storage", .begin = backup_open_storage_form},
    {NULL, NULL, "backup.restore.all"},
    {NULL, NULL, "backup.restore.settings"},
    {0}};

static const ListSetup backups = {
    .sources = ONE_SOURCE(.method = "backup.list", .ask = LIST_ASK_ALL, .member = "backups",
                          .amend = add_display_fields_to_backup_row),
    .columns = columns,
    .actions = actions_of_backups,
    .identity = "id storage " STORAGE_COPY,
    .sort = "-time label",
    .empty = "No backups yet. Press + to back up all guests of a node, or B on a guest. To see "
             "the backups on a disk or share, add it as a storage.",
    .again = 15};

LIST_VIEW(view_backup_list, backups, .name = "backup-list", .title = "Backups", .top = true);
