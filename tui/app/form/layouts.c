/* The custom layouts of the most used forms.
 *
 * A layout puts a method's main parameters on one page, in its own order and words; the others
 * go under "More". Types and limits still come from the method's row. A layout also suggests
 * values for required fields, and says what the form will do while it is being filled in. It
 * never presets an optional one: a default stands in the method's row alone. */
#include "tui/app/action/pending_action.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/recovery_plan.h"
#include "tui/app/form/access_form.h"
#include "tui/app/form/cluster_forms.h"
#include "tui/model/parameter.h"
#include "tui/model/units.h"
#include "tui/widget/choices.h"

#include <string.h>

typedef struct {
    const char *name;
    const char *label, *help; /* NULL: use the text from the method table */
    const char *default_text; /* see BY_DEFAULT() */
} FormLayoutField;

typedef struct {
    const char *methods;           /* space-separated */
    const FormLayoutField *fields; /* NULL: use the form pages from the method table */
    /* Appends what the form will do. texts: the fields' present texts, by parameter. */
    void (*describe)(const PendingAction *pending, const json_t *texts, GString *out);
    void (*suggest)(const PendingAction *pending); /* may be NULL */
} FormLayout;

/* ---- helpers ---- */

static const char *field_text_or(const json_t *texts, const char *name, const char *otherwise)
{
    const char *text = wire_get_string(texts, name, "");
    return *text ? text : otherwise;
}

static bool field_text_equals(const json_t *texts, const char *name, const char *value)
{
    return g_str_equal(field_text_or(texts, name, ""), value);
}

/* Returns the field's text, or else the value that form_choices_add_default() gave it. */
static const char *field_or_default(const PendingAction *pending, const json_t *texts,
                                    const char *name, const char *otherwise)
{
    const ChoiceOffer entry =
        choice_offer(wire_array_find(json_object_get(pending->offers, name), "value", ""));
    return field_text_or(texts, name, WIRE_OR(entry, default_, otherwise));
}

static const ModelGuest *find_guest(const PendingAction *pending, const char *word)
{
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(pending->model, OBJECT_GUEST))
        if (model_guest_matches_id_or_name(&guest->base, word))
            return guest;
    return NULL;
}

/* Appends "local (12 GiB free)." */
static void append_storage_and_free_space(const PendingAction *pending, const char *name,
                                          GString *out)
{
    const ModelStorage *storage = form_choices_find_node_storage(pending, name);
    g_string_append(out, name);
    if (storage && g_strcmp0(storage->state, "available") != 0)
        g_string_append(out, ", which is not available now");
    else if (storage && storage->total > 0)
        g_string_append_printf(out, " (%s free)", UNITS_BYTES(storage->total - storage->used));
    g_string_append_c(out, '.');
}

/* Returns the bytes in a size field, or 0 if its text is not a valid size. */
static double parse_size_field_as_bytes(const PendingAction *pending, const json_t *texts,
                                        const char *name)
{
    g_autoptr(json_t) value =
        wire_parameter_from_text(wire_parameters_find(pending_action_parameters(pending), name),
                                 field_text_or(texts, name, ""), NULL);
    return json_number_value(value);
}

/* Returns the storage of a row of guest.disks, or NULL. The caller frees it. */
static char *storage_of_disk(const json_t *disk)
{
    const char *volume = guest_disk_item(disk).volume;
    return volume && strchr(volume, ':') ? g_strndup(volume, strcspn(volume, ":")) : NULL;
}

/* ---- guests ---- */

static void append_new_guest_summary(const PendingAction *pending, const json_t *texts,
                                     GString *out)
{
    const bool vm = field_text_equals(texts, "type", "vm");
    const char *source = field_text_or(
        texts, "template", field_text_or(texts, "image", field_text_or(texts, "iso", NULL)));
    const ModelNode *node = pending_action_get_node(pending);
    const bool application = field_text_equals(texts, "type", METHOD_FORM_APPLICATION);

    if (vm)
        g_string_append(out, "A VM");
    else if (application)
        g_string_append(out, "An application");
    else
        g_string_append(out, "A container");

    if (!source && application) {
        g_string_append(out, " with no image yet: type docker://IMAGE on the page Disks.");
        return;
    }
    if (!source) {
        g_string_append_printf(out, " with no system yet: choose %s on the page Disks.",
                               vm ? "an image" : "a template");
        return;
    }

    g_autofree char *file = g_path_get_basename(source);
    g_string_append_printf(out, " from %s with %s", file,
                           UNITS_BYTES(parse_size_field_as_bytes(pending, texts, "memory")));
    if (node && node->mem_total > 0)
        g_string_append_printf(out, " of memory; the node has %s free",
                               UNITS_BYTES(node->mem_total - node->mem_used));
    g_string_append_c(out, '.');
}

static void append_device_edit_hint(const PendingAction *pending, const json_t *texts,
                                    GString *out)
{
    if (pending->only)
        g_string_append(out,
                        "For another source or target, remove it with - and add it with +.");
}

static void warn_of_plain_bridge(const PendingAction *pending, const json_t *texts,
                                 GString *out)
{
    const bool has_tag = !g_str_equal(field_text_or(texts, "vlan", "0"), "0");
    if (!has_tag && field_text_equals(texts, "trunks", ""))
        return;

    const char *bridge = field_or_default(pending, texts, "bridge", "");
    const json_t *choice =
        wire_array_find(json_object_get(pending->offers, "bridge"), "value", bridge);
    if (choice_offer(choice).plain)
        g_string_append_printf(out,
                               "%s is not VLAN-aware. Change that first: Esc, 5, then e on %s.",
                               bridge, bridge);
}

static const FormLayoutField snapshot_fields[] = {
    {"name", NULL, "type another name, or keep this one: letters, digits, '-', '_' and '.'"},
    {"memory"},
    {"description", NULL, "why you are taking it" BY_DEFAULT("none")},
    {NULL}};

static void suggest_snapshot_name(const PendingAction *pending)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *name = g_date_time_format(now, "snap-%Y%m%d-%H%M%S");
    json_object_set_new(pending->offers, "name", json_pack("[s,s]", name, "before-update"));
}

static void describe_snapshot(const PendingAction *pending, const json_t *texts, GString *out)
{
    g_string_append(out, field_text_equals(texts, "memory", "yes")
                             ? "Saves disks, settings and memory: a rollback resumes the VM."
                             : "Saves disks and settings: after a rollback the guest boots.");
}

static const FormLayoutField clone_fields[] = {
    {"name"},     {"linked", NULL, "share the template's disks instead of copying them"},
    {"snapshot"}, {"target"},
    {"storage"},  {"address"},
    {"gateway"},  {"start"},
    {NULL}};

static void suggest_clone_defaults(const PendingAction *pending)
{
    g_autofree char *name = NULL;
    g_autoptr(GString) storages = g_string_new(NULL);
    for (int i = 2; !name || find_guest(pending, name); i++)
        text_set_printf(&name, "%s-%d", pending->name, i);
    json_object_set_new(pending->offers, "name", json_pack("[s]", name));

    JSON_EACH (disk, pending->disks) {
        g_autofree char *storage = storage_of_disk(disk);
        if (storage && field_text_equals(disk, "kind", "disk") &&
            !parameter_name_in_list(storage, storages->str))
            text_append_item(storages, " and ", "%s", storage);
    }

    form_choices_add_default(pending, "target", pending->node);
    form_choices_add_default(pending, "storage", storages->str);
}

static void describe_clone(const PendingAction *pending, const json_t *texts, GString *out)
{
    g_string_append_printf(
        out, "A %s clone on %s, with new MAC addresses.%s",
        field_text_equals(texts, "linked", "yes") ? "linked" : "full",
        field_text_or(texts, "target", pending->node),
        field_text_equals(texts, "address", "") ? " A static IP stays the same." : "");
}

static const FormLayoutField replica_fields[] = {
    {"guest", NULL, "the guest whose local disks are copied"},
    {"node", "To node", "the node that can start the guest if its own node fails"},
    {"every", NULL, "the time from one run to the next, such as 10s or 5m" BY_DEFAULT("60")},
    {"max_loss", "Maximum loss", "never fail over to an older replica" BY_DEFAULT("no limit")},
    {NULL}};

static void describe_replica(const PendingAction *pending, const json_t *texts, GString *out)
{
    const char *every = field_text_or(texts, "every", "60");
    g_string_append_printf(out, "A failover to %s loses about the last %s%s of writes.",
                           field_text_or(texts, "node", "that node"), every,
                           every[strspn(every, G_CSET_DIGITS)] ? "" : "s");
}

/* ---- disks ---- */

static const FormLayoutField disk_add_fields[] = {
    {"size", NULL, "such as 20G or 1T"},
    {"storage", NULL, "where the disk is created"},
    {"path"},
    {"copy"},
    {NULL}};

/* The default is the storage of the guest's first disk. */
static void name_new_disk_storage(const PendingAction *pending)
{
    g_autofree char *storage = storage_of_disk(wire_array_find(pending->disks, "kind", "disk"));
    if (storage && !wire_array_find(json_object_get(pending->offers, "storage"), "value", ""))
        form_choices_add_default(pending, "storage", storage);
}

static void describe_disk_add(const PendingAction *pending, const json_t *texts, GString *out)
{
    double size = parse_size_field_as_bytes(pending, texts, "size");
    g_string_append(out, "An empty disk");
    if (size > 0)
        g_string_append_printf(out, " of %s", UNITS_BYTES(size));
    append_storage_and_free_space(
        pending, field_or_default(pending, texts, "storage", "the default storage"),
        g_string_append(out, " on "));
}

static const FormLayoutField resize_fields[] = {
    {"disk", NULL, "the disk to enlarge"},
    {"size", NULL, "the new total, such as 40G, or +10G to add that much"},
    {"grow", NULL, "add the amount to the present size"},
    {NULL}};

static void describe_resize(const PendingAction *pending, const json_t *texts, GString *out)
{
    const char *name = field_text_or(texts, "disk", "");
    double now = (double)guest_disk_item(wire_array_find(pending->disks, "disk", name)).size,
           typed = parse_size_field_as_bytes(pending, texts, "size"),
           size = field_text_equals(texts, "grow", "yes") ? now + typed : typed;
    const bool vm = field_text_equals(pending->facts, "type", "vm");

    if (now <= 0)
        g_string_append(out, "A disk cannot shrink again.");
    else if (size <= now)
        g_string_append_printf(out, "Disk %s has %s, and cannot shrink.", name,
                               UNITS_BYTES(now));
    else
        g_string_append_printf(out, "Disk %s grows from %s to %s.%s", name, UNITS_BYTES(now),
                               UNITS_BYTES(size),
                               vm ? " Then extend its partition in the VM." : "");
}

static const FormLayoutField move_fields[] = {
    {"disk", NULL, "the disk to move"},
    {"storage", "To storage", "where the disk goes"},
    {"keep", NULL, "keep the old volume as an unused disk"},
    {NULL}};

/* Proposes a storage other than the disk's own. */
static void preset_disk_move_target_storage(const PendingAction *pending)
{
    const char *name =
        field_text_or(pending->given, "disk", field_text_or(pending->preset, "disk", NULL));
    g_autofree char *from =
        storage_of_disk(name ? wire_array_find(pending->disks, "disk", name)
                             : wire_array_find(pending->disks, "kind", "disk"));
    JSON_EACH (choice, json_object_get(pending->offers, "storage")) {
        const ModelStorage *storage =
            form_choices_find_node_storage(pending, field_text_or(choice, "value", ""));
        if (from && storage && g_strcmp0(storage->state, "available") == 0 &&
            !g_str_equal(storage->base.id, from) &&
            !json_object_get(pending->preset, "storage"))
            wire_set_string(pending->preset, "storage", storage->base.id);
    }
}

static void describe_disk_move(const PendingAction *pending, const json_t *texts, GString *out)
{
    const char *name = field_text_or(texts, "disk", "");
    g_autofree char *from = storage_of_disk(wire_array_find(pending->disks, "disk", name));

    g_string_append_printf(out, "Copies %s%s%s to ", name, from ? " from " : "",
                           from ? from : "");
    append_storage_and_free_space(pending, field_text_or(texts, "storage", "another storage"),
                                  out);
    if (!field_text_equals(texts, "keep", "yes"))
        g_string_append(out, " Then deletes the old volume.");
}

/* ---- backups ---- */

static void append_backup_target_storage(const PendingAction *pending, const json_t *texts,
                                         GString *out)
{
    const char *name = field_or_default(pending, texts, "storage", "the default storage");
    const ModelStorage *storage = form_choices_find_node_storage(pending, name);
    append_storage_and_free_space(pending, name, g_string_append(out, " to "));
    if (storage && storage->shared != TRUE && g_strcmp0(storage->state, "available") == 0)
        g_string_append(out, " It is not shared, so it is lost with its node.");
}

/* Appends e.g. " Keeps the last 3, 7 daily." prefix: common to the retention field names. */
static bool append_retention(const json_t *texts, const char *prefix, GString *out)
{
    g_autoptr(GString) rules = g_string_new(NULL);
    SPLIT_EACH (rule, "last hourly daily weekly monthly yearly", " ") {
        g_autofree char *name = g_strconcat(prefix, rule, NULL);
        const char *count = field_text_or(texts, name, "0");
        bool last = g_str_equal(rule, "last");
        if (!g_str_equal(count, "0"))
            text_append_item(rules, ", ", "%s %s", last ? "the last" : count,
                             last ? count : rule);
    }

    if (rules->len)
        text_append_item(out, " ", "Keeps %s per guest.", rules->str);
    return rules->len > 0;
}

static const FormLayoutField backup_fields[] = {
    {"storage", NULL, "where the backup goes"},
    {"mode"},
    {"notes", NULL, "shown in the list of backups" BY_DEFAULT("none")},
    {"protected"},
    {NULL}};

static void describe_backup(const PendingAction *pending, const json_t *texts, GString *out)
{
    g_string_append_printf(out, "%s up %s",
                           field_text_equals(texts, "mode", "stop") ? "Shuts down and backs"
                           : field_text_equals(texts, "mode", "suspend") ? "Pauses and backs"
                                                                         : "Backs",
                           pending->name);
    append_backup_target_storage(pending, texts, out);
}

static const FormLayoutField job_fields[] = {
    {"name", NULL, "a name for the job, such as nightly"},
    {"when"},
    {"guests", NULL, "tick or type the guests" BY_DEFAULT("all, including future ones")},
    {"except", NULL, "guests that are left out" BY_DEFAULT("none")},
    {"tags"},
    {"storage", NULL, "where the backups go"},
    {"keep_last"},
    {"keep_daily"},
    {"keep_weekly"},
    {"keep_monthly"},
    {"enabled", NULL, "a job that is off runs only on request"},
    {NULL}};

static void suggest_job_schedules(const PendingAction *pending)
{
    if (!pending->now)
        json_object_set_new(pending->offers, "when",
                            json_pack("[s,s,s,s,s]", "02:30", "mon..fri 22:00", "sun 01:00",
                                      "hourly", "monthly"));
}

static bool is_tag(const PendingAction *pending, const char *word)
{
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(pending->model, OBJECT_GUEST))
        if (guest->tags && parameter_name_in_list(word, guest->tags))
            return true;
    return false;
}

/* Returns false if no tag stands among the guests. */
static bool append_misplaced_tag(const PendingAction *pending, const json_t *texts,
                                 GString *out)
{
    g_auto(GStrv) words = g_strsplit_set(field_text_or(texts, "guests", ""), ", ", -1);

    for (char **word = words; *word; word++) {
        const char *tag = g_str_has_prefix(*word, "tag:") ? *word + strlen("tag:") : *word;
        if (!*tag || find_guest(pending, *word) || !is_tag(pending, tag))
            continue;

        g_string_append_printf(out, "%s is a tag, not a guest: put it in \"Only these tags\".",
                               tag);
        return true;
    }
    return false;
}

static void describe_backup_job(const PendingAction *pending, const json_t *texts, GString *out)
{
    static const char *const filters[][2] = {
        {"tags", "tagged"}, {"pools", "in"}, {"node", "on"}, {"except", "but"}};

    if (append_misplaced_tag(pending, texts, out))
        return;

    g_string_append_printf(out, "Backs up %s", field_text_or(texts, "guests", "all guests"));
    for (size_t i = 0; i < G_N_ELEMENTS(filters); i++)
        if (!g_str_equal(field_text_or(texts, filters[i][0], "all"), "all"))
            g_string_append_printf(out, " %s %s", filters[i][1],
                                   field_text_or(texts, filters[i][0], ""));

    append_backup_target_storage(pending, texts, out);
    if (!append_retention(texts, "keep_", out))
        g_string_append(out, " Never deletes any.");
}

static const FormLayoutField restore_fields[] = {
    {"backup", NULL, "the newest good backup comes first"},
    {"name", NULL, "the new guest's name" BY_DEFAULT("its own, or NAME-restored")},
    {"over", NULL, "a guest that the backup replaces" BY_DEFAULT("none, make a new guest")},
    {"to", NULL, "the storage for the restored disks" BY_DEFAULT("the same storage")},
    {"live"},
    {NULL}};

static void suggest_restore_name(const PendingAction *pending)
{
    if (!pending->name)
        return;
    g_autofree char *name = g_strconcat(
        pending->name, find_guest(pending, pending->name) ? RECOVERY_COPY_SUFFIX : "", NULL);
    if (!find_guest(pending, name))
        form_choices_add_default(pending, "name", name);
}

static void describe_restore(const PendingAction *pending, const json_t *texts, GString *out)
{
    const ModelGuest *over = find_guest(pending, field_text_or(texts, "over", ""));
    if (field_text_equals(texts, "over", ""))
        g_string_append_printf(out, "Creates a %s on %s, and changes no other.",
                               field_text_equals(texts, "live", "yes") ? "running VM"
                                                                       : "stopped guest",
                               pending->node);
    else if (!over)
        g_string_append(out, "Choose the guest to replace.");
    else if (field_text_equals(texts, "replace_disks", "yes"))
        g_string_append_printf(out, "Replaces %s, and deletes its present disks.", over->name);
    else
        g_string_append_printf(out, "Replaces %s. Its present disks are kept, unused.",
                               over->name);
}

static const FormLayoutField prune_fields[] = {
    {"last"},
    {"daily"},
    {"weekly"},
    {"monthly"},
    {"of", NULL, "prune only this guest's backups" BY_DEFAULT("all guests")},
    {"storage", NULL, "the storage to prune"},
    {NULL}};

static void describe_prune(const PendingAction *pending, const json_t *texts, GString *out)
{
    if (append_retention(texts, "", out))
        g_string_append_printf(out, " Lists the others on %s before it deletes them.",
                               field_or_default(pending, texts, "storage", "the storage"));
    else
        g_string_append(out, "Enter how many backups to keep.");
}

static void describe_backup_verify(const PendingAction *pending, const json_t *texts,
                                   GString *out)
{
    const char *work = field_text_equals(texts, "quick", "yes") ? "Looks for missing data"
                                                                : "Reads all backups";
    g_string_append_printf(out, "%s on %s. The Backups tab marks damaged ones.", work,
                           field_or_default(pending, texts, "storage", "the storage"));
}

static void describe_update(const PendingAction *pending, const json_t *texts, GString *out)
{
    if (pending->action == action_find("guest.patch"))
        g_string_append(out, "Going back discards what the guest has written since.");
    else
        g_string_append(out,
                        "Going back does not undo what the new version writes to volumes.");
}

/* ---- the cluster ---- */

static void describe_backups_on_new_storage(const json_t *texts, GString *out)
{
    const bool is_remote = text_is_any(field_text_or(texts, "kind", ""), "pbs", "s3");
    if (!is_remote && !strstr(field_text_or(texts, "content", ""), "backup"))
        return;

    if (field_text_equals(texts, "keep_jobs", "no"))
        g_string_append(out, "Jobs that name no storage may move here.");
    else
        g_string_append(out, "Backup jobs stay where they are.");

    if (is_remote && field_text_equals(texts, "encrypt", "yes"))
        g_string_append(out, " Backups here are encrypted.");
    else
        g_string_append(out, " Backups here are unencrypted.");
}

static void describe_storage(const PendingAction *pending, const json_t *texts, GString *out)
{
    if (json_object_get(pending->given, "storage"))
        g_string_append(
            out, "To disable it, remove it with -; its data stays. Backup retention is set in "
                 "each job, under b.");
    else
        describe_backups_on_new_storage(texts, out);
}

static void prefill_preferred_node_rule(const PendingAction *pending)
{
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(pending->model, OBJECT_NODE))
        if (!wire_array_has(json_object_get(pending->offers, "nodes"), node->name))
            parameter_add_choice(pending->offers, "nodes", node->name);
    if (*pending->guest.id)
        (void)json_object_update_new(
            pending->given, cluster_form_preferred_node_rule(pending->guest.id, pending->name));
}

static void describe_preferred_node_rule(const PendingAction *pending, const json_t *texts,
                                         GString *out)
{
    if (*pending->guest.id)
        g_string_append_printf(out,
                               "Migrates %s to %s if it runs elsewhere. V, R lists the rule.",
                               pending->name, field_text_or(texts, "nodes", "that node"));
}

static void describe_mail_delivery(const PendingAction *pending, const json_t *texts,
                                   GString *out)
{
    if (!strstr(field_text_or(texts, "to", ""), "://"))
        g_string_append(out,
                        "Mail goes through each node's sendmail, which has the SMTP settings.");
}

/* ---- the table ---- */

static const FormLayout form_layouts[] = {
    {"guest.create", NULL, append_new_guest_summary},
    {"guest.device_set", NULL, append_device_edit_hint},
    {"guest.nic_add guest.nic_set", NULL, warn_of_plain_bridge},
    {"guest.snapshot", snapshot_fields, describe_snapshot, suggest_snapshot_name},
    {"guest.clone", clone_fields, describe_clone, suggest_clone_defaults},
    {"guest.update", NULL, describe_update},
    {"replica.add", replica_fields, describe_replica},
    {"guest.disk_add", disk_add_fields, describe_disk_add, name_new_disk_storage},
    {"guest.disk_resize", resize_fields, describe_resize},
    {"guest.disk_move", move_fields, describe_disk_move, preset_disk_move_target_storage},
    {"backup.run", backup_fields, describe_backup},
    {"backup.job_add backup.job_set", job_fields, describe_backup_job, suggest_job_schedules},
    {"backup.restore", restore_fields, describe_restore, suggest_restore_name},
    {"backup.prune", prune_fields, describe_prune},
    {"backup.verify", NULL, describe_backup_verify},
    {"storage.add", NULL, describe_storage},
    {"rule.add rule.set", NULL, describe_preferred_node_rule, prefill_preferred_node_rule},
    {"notify.add", NULL, describe_mail_delivery},
    {"user.add role.set", NULL, access_form_describe},
};

static const FormLayout *find_form_layout(const Action *action)
{
    for (size_t i = 0; !action->form && i < G_N_ELEMENTS(form_layouts); i++)
        if (parameter_name_in_list(action->method, form_layouts[i].methods))
            return &form_layouts[i];
    return NULL;
}

typedef struct {
    GArray *rows;   /* of WireParameter */
    GString *usual; /* space-separated names of the fields that the FormLayout lists */
} LayoutRows;

static void order_parameters_by_layout(const FormLayout *form, const WireParameter *rows,
                                       LayoutRows *layout)
{
    *layout = (LayoutRows){g_array_new(TRUE, TRUE, sizeof(WireParameter)), g_string_new(NULL)};
    for (const FormLayoutField *field = form->fields; field->name; field++) {
        WireParameter row = *wire_parameters_find(rows, field->name);
        row.label = field->label ? field->label : row.label;
        if (field->help) {
            row.help = field->help;
            row.default_text = field->default_text;
        }
        g_array_append_val(layout->rows, row);
        text_append_item(layout->usual, " ", "%s", field->name);
    }

    for (const WireParameter *row = rows; row->name; row++)
        if (!parameter_name_in_list(row->name, layout->usual->str))
            g_array_append_vals(layout->rows, row, 1);
    ARRAY_EACH (WireParameter, row, layout->rows)
        row->page = NULL;
}

static char *describe_form_effect(const json_t *texts, gpointer user)
{
    const PendingAction *pending = *(PendingAction **)user;
    GString *text = g_string_new(NULL);
    find_form_layout(pending->action)->describe(pending, texts, text);
    return g_string_free(text, FALSE);
}

void form_apply_layout(const PendingAction *pending, MethodFormSetup *setup)
{
    static LayoutRows *layouts; /* indexed by action; never freed, as forms borrow the rows */
    const FormLayout *form = find_form_layout(pending->action);
    if (!form)
        return;

    setup->outcome = describe_form_effect;
    if (form->suggest)
        form->suggest(pending);
    if (!form->fields)
        return;
    layouts = layouts ? layouts : g_new0(LayoutRows, action_count());
    LayoutRows *layout = &layouts[pending->action - actions()];
    if (!layout->rows)
        order_parameters_by_layout(form, setup->parameters, layout);
    setup->parameters = &g_array_index(layout->rows, WireParameter, 0);
    setup->usual = layout->usual->str;
}
