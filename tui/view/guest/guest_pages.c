/* The editable tabs of a guest's page. Each tab's InventoryRef is the guest. */
#include "tui/app/form/mount_form.h"

#include "backend/wire/params/results.h"
#include "tui/app/action/call.h"
#include "tui/app/issue_list.h"
#include "tui/app/summary/describe_guest.h"
#include "tui/model/parameter.h"
#include "tui/screen/markup.h"
#include "tui/view/guest/hardware_rows.h"
#include "tui/view/storage/storage.h"
#include "tui/view/views.h"
#include "tui/widget/cell.h"
#include "tui/widget/shorten.h"

#include <string.h>

enum { AGAIN = 5 /* refresh interval in s; each refresh scans the node's storages */ };

/* ---- settings ---- */

enum { PROBLEM_COLUMNS = 170 /* three lines; Problems has the whole text */ };
enum { SOURCE_SPEC, SOURCE_UNUSED, SOURCE_SHOWN, SOURCE_MISSING }; /* in hardware_sources */

static const ModelGuest *get_guest(const ListPage *page)
{
    return (const ModelGuest *)inventory_ref_resolve(list_page_get_inventory_ref(page),
                                                     list_page_get_inventory_model(page));
}

static void show_problems(const ListPage *page, const json_t *spec, Page *out)
{
    const Model *model = list_page_get_inventory_model(page);
    const ModelGuest *guest = get_guest(page);
    IssueList *attention = list_page_get_console(page)->attention;
    if (!guest)
        return;

    if (!spec && !is_owning_node_connected(model, &guest->base))
        page_add_linef(out, ROLE_TEXT, "Press %s for its definition, as the cluster has it.",
                       KEY_TEXT(list_page_get_console(page), action_find("definition")));
    WIRE_EACH (issue_of, issue, issue_list_get_issues_of_guest(attention, &guest->base)) {
        g_autofree char *text = shorten_text(
            issue.text, PROBLEM_COLUMNS, screen_glyphs(list_page_get_console(page)->screen));
        page_add_styled_field(out, issue_list_choose_role(issue.json), "Problem", text);
        if (issue.remedy)
            page_add_label_and_value(out, "Remedy", issue.remedy);
    }
    describe_guest_remarks(out, guest, model_node_at(model, guest->base.node),
                           list_page_get_query_reply(page, SOURCE_SHOWN));
}

/* Adds what the node observes to the row of a setting. */
static void add_observation(const ListPage *page, const ModelGuest *guest, json_t *row)
{
    const GuestShowResult shown =
        guest_show_result(list_page_get_query_reply(page, SOURCE_SHOWN));
    const char *check = shown.check_state;
    const char *fields = wire_get_string(row, "fields", "");
    const char *value = wire_get_string(row, "value", "");

    if (parameter_name_in_list("check", fields) && check) {
        g_autofree char *state = g_strjoin(": ", check, shown.check_reason, NULL);
        wire_set_string_printf(row, "value", "%s (%s)", state, WIRE_OR(shown, check, value));
        if (g_str_equal(check, "failing"))
            wire_set_string(row, LIST_ROLE, "warning");
    } else if (parameter_name_in_list("agent", fields) && guest->state == GUEST_STATE_RUNNING &&
               guest->agent != MODEL_UNKNOWN) {
        wire_set_string_printf(row, "value", "%s; its agent %s", value,
                               guest->agent ? "answers" : "does not answer");
    } else if (parameter_name_in_list("nesting", fields) && guest->privileged == TRUE) {
        wire_set_string_printf(row, "value", "%s; privileged", value);
    }
}

/* Adds a row for something that is not in the spec. */
static void add_metadata_row(const ListPage *page, const char *kind, const char *what,
                             const char *value, json_t *rows)
{
    json_t *row = json_pack("{s:s,s:s}", "kind", kind, "what", what);
    wire_set_string(row, "value", value && *value ? value : "none");
    if (g_str_has_prefix(list_page_get_inventory_ref(page)->id, "vm/"))
        wire_set_boolean(row, "vm", TRUE);
    json_array_append_new(rows, row);
}

static void guest_hardware_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const GlyphSet *glyphs = screen_glyphs(list_page_get_console(page)->screen);
    hardware_spec_to_rows(answer, glyph_text(GLYPH_BECOMES, glyphs), rows);

    const ModelGuest *guest = get_guest(page);
    const WireStrings missing =
        doctor_guest_result(list_page_get_query_reply(page, SOURCE_MISSING)).missing;
    JSON_EACH (row, rows) {
        if (json_object_get(row, "pending"))
            wire_set_nonempty_string(row, LIST_ROLE, "warning");
        else if (guest)
            add_observation(page, guest, row);
        if (!wire_strings_contain(missing, wire_get_string(row, "name", "")))
            continue;
        wire_set_nonempty_string(row, LIST_ROLE, "error");
        wire_set_string_printf(row, "value", "missing on its node: %s",
                               wire_get_string(row, "value", ""));
    }
}

static void metadata_to_rows(const ListPage *page, const json_t *shown, json_t *rows)
{
    const ModelGuest *guest = get_guest(page);

    /* Alone, these rows would pass for all its settings. */
    if (!guest || !list_page_get_query_reply(page, SOURCE_SPEC))
        return;

    const GuestShowResult metadata = guest_show_result(shown);
    g_autofree char *notes = g_strdelimit(g_strstrip(g_strdup(metadata.notes)), "\n", ' ');
    const bool is_protected = metadata.protection;

    add_metadata_row(page, "onboot", "Start at boot", guest->autostart == TRUE ? "yes" : "no",
                     rows);
    add_metadata_row(page, "tags", "Tags", guest->tags, rows);
    add_metadata_row(page, "notes", "Notes", *notes ? notes : metadata.description, rows);
    add_metadata_row(page, is_protected ? "protected" : "unprotected", "Protection",
                     is_protected ? "yes: it cannot be deleted" : "no", rows);
}

static void show_notes(ListPage *page, const json_t *row)
{
    Console *console = list_page_get_console(page);
    const GuestShowResult shown =
        guest_show_result(list_page_get_query_reply(page, SOURCE_SHOWN));
    g_autoptr(Page) text = page_new(screen_glyphs(console->screen));

    SPLIT_EACH (line, WIRE_OR(shown, description, ""), "\n")
        page_add_line(text, ROLE_TITLE, line);
    SPLIT_EACH (line, shown.notes, "\n")
        page_add_line(text, ROLE_TEXT, line);
    list_show_text_dialog(console, "Notes", text);
}

static void unused_disks_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    bool vm = g_str_has_prefix(list_page_get_inventory_ref(page)->id, "vm/");
    JSON_MEMBERS (name, volume, guest_unused_result(answer).unused)
        json_array_append_new(rows, json_pack("{s:s,s:s,s:O,s:o*,s:o}", "kind", "unused",
                                              "what", "Unused disk", "value", volume, "vm",
                                              vm ? json_true() : NULL, "name",
                                              wire_json_string_new(name)));
}

static void begin_guest_configure_action(ListPage *page, const json_t *row)
{
    list_begin_action(page, "guest.configure",
                      (ActionCall){.node = list_page_get_node_for_row(page, NULL),
                                   .given = json_pack("{s:s}", "guest",
                                                      list_page_get_inventory_ref(page)->id),
                                   .only = wire_get_string(row, "fields", NULL)});
}

static void open_mount_point_form(ListPage *page, const json_t *row)
{
    const Action *action = action_find("guest.mount_set");
    const MountFields listed = mount_fields(list_page_get_query_reply(page, SOURCE_SPEC));
    const MountDisk disk = mount_disk(json_object_get(row, "now"));
    const json_t *disks = json_object_get(listed.spec, "disks");

    size_t index = 0;
    while (index < json_array_size(disks) &&
           !json_equal(json_array_get(disks, index), disk.json))
        index++;
    if (index == json_array_size(disks)) {
        console_show_refusal(list_page_get_console(page), action, NULL, INVENTORY_REF_GONE);
        return;
    }

    console_begin_action(
        list_page_get_console(page), action,
        &(ActionCall){
            .node = list_page_get_node_for_row(page, NULL),
            .given = json_pack(
                "{s:s,s:o,s:s*,s:i}", "guest", list_page_get_inventory_ref(page)->id, "spec",
                json_deep_copy(listed.spec), "digest", listed.digest, "disk", (int)index),
            .preset = json_pack("{s:s,s:s*,s:b}", "source", WIRE_OR(disk, mapping, disk.volume),
                                "target", disk.path, "readonly", disk.readonly),
            .only = disk.path ? NULL : "readonly"});
}

static void delete_unused_disk(ListPage *page, const json_t *row)
{
    const char *volume = wire_get_string(row, "value", "");
    const char *name = strrchr(volume, '/') ? strrchr(volume, '/') : strchr(volume, ':');
    list_begin_action(
        page, "guest.unused.delete",
        (ActionCall){.node = list_page_get_node_for_row(page, row),
                     .name = name ? name + 1 : volume,
                     .given = json_pack("{s:s,s:s}", "volume", volume, "confirm", volume)});
}

static const ListSource hardware_sources[] = {
    [SOURCE_SPEC] = {"guest.spec", .ask = LIST_ASK_SUBJECT, .subject = "guest",
                     .shape = guest_hardware_to_rows},
    [SOURCE_UNUSED] = {"guest.unused", .ask = LIST_ASK_SUBJECT, .subject = "guest",
                       .shape = unused_disks_to_rows, .optional = true, .slow = true},
    [SOURCE_SHOWN] = {"guest.show", .ask = LIST_ASK_SUBJECT, .subject = "guest",
                      .shape = metadata_to_rows, .optional = true},
    [SOURCE_MISSING] = {"doctor.guest", .ask = LIST_ASK_SUBJECT, .subject = "guest",
                        .optional = true, .slow = true},
    {0}};

static const ListColumn hardware_columns[] = {{"what", ""}, {"value", ""}, {0}};

static const ListAction hardware_actions[] = {
    {"Enter", "change", "guest.configure", .when = "kind=settings",
     .run = begin_guest_configure_action},
    {"Enter", "change", "guest.turn", .when = "kind=onboot"},
    {"Enter", "update", "guest.update", .when = "kind=image"},
    {"Enter", "update", "guest.update_plan", .when = "kind=image"},
    {"Enter", "change", "guest.tags", .when = "kind=tags"},
    {"Enter", "change", "guest.notes", .when = "kind=notes"},
    {"w", "read", .when = "kind=notes !value=none", .run = show_notes},
    {"Enter", "protect", "guest.protect", .when = "kind=unprotected"},
    {"Enter", "allow deletion", "guest.protect.off", .when = "kind=protected"},
    {"Enter", "change", "guest.disk_resize", "disk=name", "kind=disk"},
    {"Enter", "change", "guest.disk_move", "disk=name", "kind=disk"},
    {"Enter", "change", "guest.disk_set", "disk=name", "kind=disk vm"},
    {"Enter", "change", "guest.disk_backup", "disk=name", "kind=disk"},
    {"Enter", "change", "guest.disk_replicate", "disk=name", "kind=disk"},
    {"Enter", "insert", "guest.insert", "drive=name", "kind=cd"},
    {"Enter", "change", "guest.nic_set", "nic=name", "kind=nic"},
    {"Enter", "change", "guest.device_set", "device=name", "kind=device !mount", .now = "now"},
    {"Enter", "change", "guest.mount_set", .when = "kind=device mount",
     .run = open_mount_point_form},
    {"Enter", "attach", "guest.disk_attach", "volume=value", "kind=unused"},
    {"+", "add", "guest.disk_add"},
    {"+", "add", "guest.nic_add"},
    {"+", "add", "guest.drive_add", .when = "vm"},
    {"+", "add", "guest.disk_import", .when = "vm"},
    {"+", "add", "guest.disk_attach"},
    {"+", "add", "guest.device_add"},
    {"-", "eject", "guest.eject", "drive=name", "kind=cd medium"},
    {"-", "remove", "guest.disk_detach", "disk=name", "kind=disk|cd|seed"},
    {"-", "remove", "guest.nic_remove", "nic=name", "kind=nic"},
    {"-", "remove", "guest.device_remove", "device=name", "kind=device"},
    {"A", "apply", "guest.apply", .when = "pending"},
    {"u", "undo", "guest.revert.row", "items=pending", "pending"},
    {"-", "delete", "guest.unused.delete", .when = "kind=unused", .run = delete_unused_disk},
    {0}};

static const ListSetup hardware = {.sources = hardware_sources,
                                   .head = show_problems,
                                   .columns = hardware_columns,
                                   .actions = hardware_actions,
                                   .identity = "what name",
                                   .notice = "value",
                                   .plain = true,
                                   .again = AGAIN};

LIST_VIEW(view_guest_hardware, hardware, .name = "hardware", .title = "Settings");

/* ---- snapshots ---- */

static void snapshots_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const json_t *snapshots = guest_snapshots_result(answer).snapshots;
    for (size_t i = json_array_size(snapshots); i > 0; i--) { /* the newest first */
        json_t *row = list_add_row(rows, json_array_get(snapshots, i - 1));
        const SnapshotItem snapshot = snapshot_item(row);
        const bool memory = text_is_any(snapshot.state, "running", "paused", "with memory");

        g_autoptr(GString) holds = g_string_new(memory ? "disks, memory" : "disks");
        if (snapshot.protected)
            g_string_append_printf(holds, " (protected%s)",
                                   snapshot.admin_only ? " by an admin" : "");
        if (snapshot.possibly_damaged)
            g_string_append(holds, " (possibly damaged)");
        wire_set_string(row, "holds", holds->str);

        if (snapshot.current)
            wire_set_string(row, "now", "runs on it");
    }
}

static const ListColumn snapshot_columns[] = {{"name", "Snapshot"},
                                              {"created", "Taken", LIST_WHEN},
                                              {"holds", "Holds"},
                                              {"parent", "After"},
                                              {"now", "The guest"},
                                              {"description", "Note"},
                                              {"job", "Job", .detail = true},
                                              {0}};

static const ListAction snapshot_actions[] = {
    {"Enter", "roll back", "guest.rollback", "snapshot=name", .only = ""},
    {"+", "take one", "guest.snapshot"},
    {"-", "delete", "guest.snapshot.delete", "snapshot=name"},
    {"Ctrl-N", "new guest", "guest.clone", "snapshot=name"},
    {"X", "protection", "snapshot.protect", "snapshot=name off=protected"},
    {"A", "admins only", "snapshot.protect.admin", "snapshot=name"},
    {NULL, NULL, "snapshot.drop"},
    {0}};

static void show_why_snapshot_unavailable(const ListPage *page, const json_t *answer, Page *out)
{
    const Model *model = list_page_get_inventory_model(page);
    const ModelObject *guest = inventory_ref_resolve(list_page_get_inventory_ref(page), model);
    g_autofree char *reason =
        guest ? action_refusal(action_find("guest.snapshot"), model, guest, false) : NULL;
    if (reason)
        page_add_styled_field(out, ROLE_WARNING, "Not now", reason);
}

static const ListSetup snapshots = {
    .head = show_why_snapshot_unavailable,
    .sources = ONE_SOURCE("guest.snapshots", .ask = LIST_ASK_SUBJECT, .subject = "guest",
                          .shape = snapshots_to_rows),
    .columns = snapshot_columns,
    .actions = snapshot_actions,
    .identity = "name",
    .sort = "-created",
    .empty = "No snapshots yet. A snapshot is a state to return to.",
    .plain = true,
    .again = AGAIN};

LIST_VIEW(view_guest_snapshots, snapshots, .name = "snapshots", .title = "Snapshots");

/* ---- backups ---- */

/* Sets the row's "guest" to this guest's id, replacing a value with a namespace prefix. If the
 * backup is another guest's, "other" is its name: backups are listed by guest number, which
 * a deleted guest may have used before. */
static void add_guest_fields_to_backup_row(const ListPage *page, json_t *row)
{
    const ModelGuest *guest = model_find_guest_near(list_page_get_inventory_model(page),
                                                    list_page_get_node_for_row(page, row),
                                                    list_page_get_inventory_ref(page)->id);
    const BackupItem backup = backup_item(row);
    const char *name = WIRE_OR(backup, current_name, backup.name);

    wire_set_string(row, "guest", list_page_get_inventory_ref(page)->id);
    if (backup.other_cluster)
        json_object_set_new(row, "other", json_sprintf("%s (other cluster)", name));
    else if (backup.earlier_guest)
        json_object_set_new(row, "other", json_sprintf("%s (earlier guest)", name));
    else if (guest && *name && g_strcmp0(name, guest->name) != 0)
        wire_set_string(row, "other", name);
}

static char *backup_name_mismatch_warning(const ListPage *page, const json_t *row)
{
    const char *other = wire_get_string(row, "other", NULL);
    return other ? g_strdup_printf(FORM_WARNING "this backup is of a guest named %s.", other)
                 : NULL;
}

static char *describe_backup(const ListPage *page, const json_t *row)
{
    g_autofree char *other = backup_name_mismatch_warning(page, row);
    g_autofree char *when = page_format_timestamp((double)backup_item(row).time);
    return g_strdup_printf("It was taken at %s and is on %s.%s%s%s",
                           when ? when : "an unknown time", backup_item(row).storage,
                           json_array_size(list_page_get_unfiltered_rows(page)) == 1
                               ? " The guest has no other backup."
                               : "",
                           other ? "\n" : "", other ? other : "");
}

static const ListColumn backup_columns[] = {{"time", "Taken", LIST_WHEN},
                                            {"other", "Named"},
                                            {"size", "Size", LIST_BYTES},
                                            {"state", "State", LIST_STATE},
                                            {"tested", "Boot test"},
                                            {"storage", "Storage"},
                                            {"protected", "Protected"},
                                            {"notes", "Note"},
                                            {"problem", "Problem", LIST_PROBLEM},
                                            {"id", "Backup", .detail = true},
                                            {0}};

#define BACKUP "backup=id storage guest"

static const ListAction backup_actions[] = {
    {"Enter", "restore or change", "guest.restore.new", BACKUP},
    {"Enter", "restore or change", "guest.restore.over", BACKUP " over=guest",
     .loss = backup_name_mismatch_warning},
    {"Enter", "restore or change", "guest.backup.set", BACKUP, .now = ""},
    {"f", "files", "backup.files", "backup=id storage", .run = backup_file_browser_open},
    {"t", NULL, "backup.test", "backup=id storage"},
    {NULL, NULL, "backup.verify", "storage", .begin = backup_open_storage_form},
    {NULL, NULL, "backup.prune", "storage", .run = backup_open_prune_form},
    {NULL, NULL, "backup.clean", "storage", .begin = backup_open_storage_form},
    {"+", "back up now", "guest.backup"},
    {"-", "delete", "guest.backup.delete", BACKUP, .loss = describe_backup},
    {0}};

static const ListSetup backups = {
    .sources =
        ONE_SOURCE("backup.list", .ask = LIST_ASK_SUBJECT, .subject = "of", .member = "backups",
                   .amend = add_guest_fields_to_backup_row, .any_member = true),
    .columns = backup_columns,
    .actions = backup_actions,
    .identity = "storage id",
    .name = "id",
    .sort = "-time",
    .empty = "No backups yet, as far as its node can see. Press + to back it up now.",
    .again = AGAIN};

LIST_VIEW(view_guest_backups, backups, .name = "guest backups", .title = "Backups");
