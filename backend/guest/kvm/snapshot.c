/* Taking, rolling back and deleting a VM's snapshots: see snapshots.h. */
#include "backend/guest/kvm/snapshots.h"

#include "backend/guest/kvm/frozen.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/needs.h"
#include "backend/proc/program.h"
#include "backend/wire/message.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { QUICK = 600 /* seconds for a program that changes an image's tables */ };

/* An act on one snapshot. */
typedef struct {
    const KvmAct *act;
    const char *name;
    KvmXml *record;
    xmlNode *entry;   /* the snapshot's in the record; NULL: there is none */
    GPtrArray *disks; /* of KvmSnapshotDisk */
    GPtrArray *idle;  /* more of them, while one is taken: those that QEMU does not have open */
} Work;

static void work_clear(Work *work)
{
    g_clear_pointer(&work->record, kvm_xml_free);
    g_clear_pointer(&work->disks, g_ptr_array_unref);
    g_clear_pointer(&work->idle, g_ptr_array_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Work, work_clear)

static gboolean work_open(Work *work, const KvmAct *act, const char *name, GError **error)
{
    *work = (Work){.act = act, .name = name, .record = kvm_snapshots_load(act->domain, error)};
    if (work->record)
        work->entry = kvm_snapshot_find(work->record, name);
    return work->record != NULL;
}

/* What the snapshot is in from now on, on disk. */
static gboolean set_state(const Work *work, const char *state, GError **error)
{
    kvm_edit_attribute(work->entry, "state", state);
    return kvm_snapshots_store(work->act->domain, work->record, error);
}

static gboolean leave_note(const Work *work, gboolean runs, GError **error)
{
    g_autoptr(json_t) note = json_pack("{s:o,s:o,s:b}", "name", wire_string(work->act->name),
                                       "snapshot", wire_string(work->name), "runs", runs);
    return job_note(work->act->job, note, error);
}

static const char *file_of(const Work *work, const char *which)
{
    return kvm_xml_attribute(work->entry, which);
}

static gboolean copy_file(const char *from, const char *to, GError **error)
{
    g_autofree char *content = NULL;
    gsize length = 0;
    g_autoptr(GError) failure = NULL;
    if (g_file_get_contents(from, &content, &length, &failure) &&
        g_file_set_contents_full(to, content, (gssize)length,
                                 G_FILE_SET_CONTENTS_CONSISTENT | G_FILE_SET_CONTENTS_DURABLE,
                                 0600, &failure))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "the firmware's variables can't be copied: %s",
                     failure->message);
}

/* ---- images ---- */

/* What an image says of itself; NULL when it can't be read. */
static json_t *image_info(const char *path, GError **error)
{
    const char *words[] = {"qemu-img", "info",  "-U", "--output=json",
                           "-f",       "qcow2", path, NULL};
    g_autofree char *said = NULL;
    if (!program_run(words, QUICK, &said, error))
        return NULL;
    json_t *info = json_loads(said, 0, NULL);
    if (!info)
        wire_error_set(error, WIRE_ERROR_PARSE, "what qemu-img says of %s can't be read", path);
    return info;
}

static gboolean has_snapshot(const json_t *info, const char *tag)
{
    size_t index;
    const json_t *one;
    json_array_foreach(json_object_get(info, "snapshots"), index, one)
    {
        if (g_strcmp0(wire_get_string(one, "name", NULL), tag) == 0)
            return TRUE;
    }
    return FALSE;
}

/* option: -c, -a or -d, as of qemu-img snapshot. The image is nobody's at the moment. */
static gboolean change_image(const char *path, const char *option, const char *tag,
                             GError **error)
{
    const char *words[] = {"qemu-img", "snapshot", "-q", option, tag, path, NULL};
    return program_run(words, QUICK, NULL, error);
}

/* Lists of changes keep an image from being rolled back, and are wrong afterwards. */
static gboolean remove_bitmaps(const char *path, const json_t *info, GError **error)
{
    const json_t *data = json_object_get(json_object_get(info, "format-specific"), "data");
    size_t index;
    const json_t *one;
    json_array_foreach(json_object_get(data, "bitmaps"), index, one)
    {
        const char *name = wire_get_string(one, "name", "");
        const char *words[] = {"qemu-img", "bitmap", "--remove", "-f",
                               "qcow2",    path,     name,       NULL};
        if (!program_run(words, QUICK, NULL, error))
            return FALSE;
    }
    return TRUE;
}

/* A disk of the running domain by its file, or NULL. */
static const KvmSnapshotDisk *find_path(const GPtrArray *disks, const char *path)
{
    for (guint i = 0; disks && i < disks->len; i++)
        if (strcmp(((const KvmSnapshotDisk *)disks->pdata[i])->path, path) == 0)
            return disks->pdata[i];
    return NULL;
}

/* ---- the definition as it was ---- */

static KvmXml *definition_of(const Work *work)
{
    KvmXml *xml = xmlNewDoc((const xmlChar *)"1.0");
    xmlNode *domain = kvm_edit_find(work->entry, "domain");
    (void)xmlDocSetRootElement(xml, xmlDocCopyNode(domain, xml, 1));
    return xml;
}

/* The record is not to contain itself. */
static void strip_record(xmlNode *domain)
{
    xmlNode *metadata = kvm_edit_find(domain, "metadata");
    if (!metadata)
        return;
    kvm_edit_remove(metadata, "snapshots", NULL, NULL);
    if (!xmlFirstElementChild(metadata))
        kvm_edit_remove(domain, "metadata", NULL, NULL);
}

/* Passwords are not in the record, which all may read who may look at the VM. A definition that
 * brings a password of its own keeps that one. */
static void keep_passwords(xmlNode *domain, const KvmXml *now)
{
    static const char *const keys[] = {"passwd", "passwdValidTo"};
    xmlNode *old = kvm_edit_find(domain, "devices/graphics");
    for (; old; old = kvm_edit_next(old)) {
        const xmlNode *new =
            kvm_xml_child(kvm_xml_child(kvm_xml_root(now), "devices"), "graphics");
        while (new &&g_strcmp0(kvm_xml_attribute(new, "type"),
                               kvm_xml_attribute(old, "type")) != 0)
            new = kvm_xml_next(new);
        for (size_t i = 0; i < G_N_ELEMENTS(keys); i++)
            if (kvm_xml_attribute(new, keys[i]) && !kvm_xml_attribute(old, keys[i]))
                kvm_edit_attribute(old, keys[i], kvm_xml_attribute(new, keys[i]));
    }
}

void kvm_definition_keep(KvmXml *xml, const KvmXml *now)
{
    xmlNode *domain = kvm_edit_root(xml);
    const xmlNode *record =
        kvm_xml_child(kvm_xml_child(kvm_xml_root(now), "metadata"), "snapshots");
    keep_passwords(domain, now);
    strip_record(domain);
    if (!record)
        return;
    (void)xmlAddChild(kvm_edit_element(domain, "metadata"),
                      xmlDocCopyNode((xmlNode *)(gintptr)record, xml, 1));
    (void)xmlReconciliateNs(xml, domain);
}

/* ---- taking one ---- */

static gboolean check_name(const Work *work, GError **error)
{
    const char *name = work->name;
    size_t length = strlen(name);
    const char *why = NULL;
    if (!g_ascii_isalpha(*name) ||
        name[strspn(name, G_CSET_a_2_z G_CSET_A_2_Z "0123456789-_.")])
        why = "a name begins with a letter and has letters, digits, '-', '_' and '.'";
    else if (length > 40)
        why = "a name has 40 characters at the most";
    else if (work->entry)
        why = "there is one of that name already";
    else if (xmlChildElementCount(kvm_edit_root(work->record)) >= KVM_SNAPSHOTS_MAX)
        why = "it has too many; delete some first";
    if (why)
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "name",
                             "vm %s gets no snapshot '%s': %s", work->act->name, name, why);
    return !why;
}

/* Adds it to the record, as one that is being made. */
static gboolean add_entry(Work *work, gboolean memory, GError **error)
{
    const KvmAct *act = work->act;
    const char *description = wire_get_string(act->params, "description", NULL);
    const GPtrArray *disks = work->disks->len ? work->disks : work->idle;
    const char *place = ((const KvmSnapshotDisk *)disks->pdata[0])->path;
    g_autoptr(KvmXml) xml = kvm_domain_xml(act->domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!xml)
        return FALSE;
    xmlNode *root = kvm_edit_root(work->record);
    g_autofree char *created =
        g_strdup_printf("%" G_GINT64_FORMAT, g_get_real_time() / G_USEC_PER_SEC);
    g_autofree char *saved = g_strdup_printf("%s.%s.memory", place, work->name);
    g_autofree char *variables = g_strdup_printf("%s.%s.nvram", place, work->name);
    g_autofree char *nvram = kvm_xml_nvram(xml, act->name);
    gboolean has_variables = nvram && g_file_test(nvram, G_FILE_TEST_EXISTS);
    work->entry =
        kvm_edit_add(root, "snapshot", "name", work->name, "created", created, "parent",
                     kvm_xml_attribute(root, "current"), "memory", memory ? saved : NULL, NULL);
    if (has_variables)
        kvm_edit_attribute(work->entry, "nvram", variables);
    if (description && *description)
        kvm_edit_text(work->entry, "description", "%s", description);
    xmlNode *domain = xmlDocCopyNode(kvm_edit_root(xml), work->record, 1);
    strip_record(domain);
    (void)xmlAddChild(work->entry, domain);
    return set_state(work, "making", error);
}

static gboolean copy_variables(const Work *work, GError **error)
{
    const char *copy = file_of(work, "nvram");
    g_autoptr(KvmXml) xml = copy ? definition_of(work) : NULL;
    g_autofree char *nvram = copy ? kvm_xml_nvram(xml, work->act->name) : NULL;
    return !copy || copy_file(nvram, copy, error);
}

/* While the guest stands still for its memory. */
static gboolean take_live(gpointer user, GError **error)
{
    const Work *work = user;
    return (!work->disks->len ||
            kvm_snapshot_disks_live(work->act->domain, work->disks, work->name, error)) &&
           copy_variables(work, error);
}

static gboolean take_at_rest(Work *work, GError **error)
{
    KvmDomain *domain = work->act->domain;
    KvmFreeze answer = kvm_agent_freeze(domain, KVM_FREEZE_SECONDS, work->act->job);
    gboolean quiet = answer == KVM_FREEZE_DONE;
    gboolean taken = take_live(work, error);
    if (answer != KVM_FREEZE_NONE && !kvm_agent_thaw(domain))
        job_warn(work->act->job, "the guest may be frozen: run 'gantry backup thaw %s'",
                 virDomainGetName(domain));
    if (taken)
        job_log(work->act->job, quiet ? "the guest's file systems were at rest"
                                      : "the guest's agent did not answer: its files are as "
                                        "after a power cut");
    return taken;
}

static gboolean take_idle(const Work *work, GError **error)
{
    g_autofree char *tag = g_strconcat(KVM_SNAPSHOT_PREFIX, work->name, NULL);
    for (guint i = 0; i < work->idle->len; i++)
        if (!change_image(((const KvmSnapshotDisk *)work->idle->pdata[i])->path, "-c", tag,
                          error))
            return FALSE;
    return TRUE;
}

/* A rollback restores the saved definition, so the snapshot is of that one's disks. A running
 * VM may have others: one that was added waits for the next start. */
static gboolean choose_disks(Work *work, gboolean runs, gboolean memory, GError **error)
{
    const KvmAct *act = work->act;
    g_autoptr(KvmXml) saved = kvm_domain_xml(act->domain, VIR_DOMAIN_XML_INACTIVE, error);
    g_autoptr(KvmXml) live = saved && runs ? kvm_domain_xml(act->domain, 0, error) : NULL;
    if (!saved || (runs && !live) ||
        !(work->idle = kvm_snapshot_disks(act->connection, saved, act->name, error)))
        return FALSE;
    work->disks =
        runs ? kvm_snapshot_disks(act->connection, live, act->name, error) : g_ptr_array_new();
    for (guint i = work->disks ? work->disks->len : 0; i-- > 0;) {
        const KvmSnapshotDisk *disk = work->disks->pdata[i];
        if (g_ptr_array_remove(work->idle,
                               (gpointer)(gintptr)find_path(work->idle, disk->path)))
            continue;
        if (memory)
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "the memory of vm %s cannot be taken: its disk %s is not in its saved "
                "definition. Restart the VM, or take the snapshot without memory",
                act->name, disk->target);
        job_warn(act->job,
                 "the disk %s is not in the snapshot: the VM loses it at its next start",
                 disk->target);
        g_ptr_array_remove_index(work->disks, i);
    }
    return work->disks != NULL;
}

/* ---- deleting one, also one that was never whole ---- */

static gboolean release_disk(const Work *work, const GPtrArray *live, const char *path,
                             const char *tag, GError **error)
{
    const KvmSnapshotDisk *used = find_path(live, path);
    if (access(path, F_OK) != 0)
        return TRUE;
    g_autoptr(json_t) info = image_info(path, error);
    if (!info || !has_snapshot(info, tag))
        return info != NULL;
    if (!used)
        return change_image(path, "-d", tag, error);
    g_autoptr(json_t) drives = kvm_monitor(work->act->domain, "query-block", NULL, -1, error);
    const json_t *inserted =
        json_object_get(kvm_monitor_drive(drives, used->alias), "inserted");
    return drives &&
           kvm_monitor_do(work->act->domain, "blockdev-snapshot-delete-internal-sync",
                          json_pack("{s:s,s:s}", "device",
                                    wire_get_string(inserted, "node-name", ""), "name", tag),
                          error);
}

/* Those that stood on it stand on what it stood on. */
static void remove_entry(Work *work)
{
    xmlNode *root = kvm_edit_root(work->record);
    const char *parent = kvm_xml_attribute(work->entry, "parent");
    xmlNode *other = kvm_edit_find(root, "snapshot");
    for (; other; other = kvm_edit_next(other))
        if (g_strcmp0(kvm_xml_attribute(other, "parent"), work->name) == 0)
            kvm_edit_attribute(other, "parent", parent);
    if (g_strcmp0(kvm_xml_attribute(root, "current"), work->name) == 0)
        kvm_edit_attribute(root, "current", parent);
    xmlUnlinkNode(work->entry);
    xmlFreeNode(work->entry);
    work->entry = NULL;
}

static gboolean release(Work *work, GError **error)
{
    const KvmAct *act = work->act;
    static const char *const files[] = {"memory", "nvram"};
    g_autofree char *tag = g_strconcat(KVM_SNAPSHOT_PREFIX, work->name, NULL);
    g_autoptr(KvmXml) then = definition_of(work);
    g_autoptr(KvmXml) now = kvm_domain_xml(act->domain, 0, error);
    g_autoptr(GPtrArray) disks =
        now ? kvm_snapshot_disks(act->connection, then, act->name, error) : NULL;
    g_autoptr(GPtrArray) live = virDomainIsActive(act->domain) == 1
                                    ? kvm_snapshot_disks(act->connection, now, act->name, NULL)
                                    : NULL;
    if (!disks)
        return FALSE;
    for (guint i = 0; i < disks->len; i++) {
        const KvmSnapshotDisk *disk = disks->pdata[i];
        job_progress(act->job, 100.0 * i / disks->len, disk->target);
        if (!release_disk(work, live, disk->path, tag, error))
            return FALSE;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(files); i++)
        if (file_of(work, files[i]))
            (void)unlink(file_of(work, files[i]));
    remove_entry(work);
    return kvm_snapshots_store(act->domain, work->record, error);
}

gboolean kvm_act_snapshot(const KvmAct *act, GError **error)
{
    g_auto(Work) work = {0};
    gboolean runs = virDomainIsActive(act->domain) == 1;
    gboolean memory = runs && wire_get_boolean(act->params, "memory", FALSE);
    GuestState state;
    if (!work_open(&work, act, wire_get_string(act->params, "name", ""), error) ||
        !check_name(&work, error) || !kvm_state_read(act->domain, &state, NULL, error))
        return FALSE;
    if (memory && state != GUEST_STATE_RUNNING)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the memory of vm %s can't be taken while it is paused: resume it, or "
                         "take the snapshot without memory",
                         act->name);
    if (!choose_disks(&work, runs, memory, error) || !leave_note(&work, runs, error) ||
        !add_entry(&work, memory, error))
        return FALSE;
    gboolean taken =
        take_idle(&work, error) &&
        (memory ? kvm_memory_save(act, file_of(&work, "memory"), take_live, &work, error)
         : runs ? take_at_rest(&work, error)
                : copy_variables(&work, error));
    if (!taken) {
        g_autoptr(GError) failure = NULL;
        if (release(&work, &failure))
            (void)job_note(act->job, NULL, NULL);
        return FALSE;
    }
    kvm_edit_attribute(kvm_edit_root(work.record), "current", work.name);
    return set_state(&work, "made", error) && job_note(act->job, NULL, error);
}

gboolean kvm_act_snapshot_delete(const KvmAct *act, GError **error)
{
    g_auto(Work) work = {0};
    if (!work_open(&work, act, wire_get_string(act->params, "snapshot", ""), error))
        return FALSE;
    if (!work.entry)
        return wire_fail_field(
            error, WIRE_ERROR_NOT_FOUND, "snapshot",
            "vm %s has no snapshot '%s'; 'gantry guest snapshots' lists them", act->name,
            work.name);
    return leave_note(&work, FALSE, error) && set_state(&work, "deleting", error) &&
           release(&work, error) && job_note(act->job, NULL, error);
}

/* ---- back to one ---- */

/* Everything that can be known before is found out before. */
static gboolean check_rollback(const Work *work, GError **error)
{
    const KvmAct *act = work->act;
    g_autofree char *tag = g_strconcat(KVM_SNAPSHOT_PREFIX, work->name, NULL);
    const char *state = kvm_xml_attribute(work->entry, "state");
    const char *memory = file_of(work, "memory");
    const char *name =
        kvm_xml_text(kvm_xml_child(kvm_xml_child(work->entry, "domain"), "name"));
    g_autofree char *why = NULL;
    if (!work->entry)
        why = g_strdup("there is none of that name");
    else if (g_strcmp0(state, "made") != 0 && g_strcmp0(state, "rolling-back") != 0)
        why = g_strdup("it is not whole; delete it");
    else if (memory && access(memory, R_OK) != 0)
        why = g_strdup_printf("its memory, %s, is gone", memory);
    else if (memory && g_strcmp0(name, act->name) != 0)
        why =
            g_strdup_printf("the VM was named %s then, and its memory knows that name: rename "
                            "it first",
                            name);
    for (guint i = 0; !why && i < work->disks->len; i++) {
        const KvmSnapshotDisk *disk = work->disks->pdata[i];
        g_autoptr(json_t) info = image_info(disk->path, error);
        if (!info)
            return FALSE;
        if (!has_snapshot(info, tag))
            why =
                g_strdup_printf("its disk %s, %s, does not have it", disk->target, disk->path);
    }
    if (why)
        wire_error_set_field(error, work->entry ? WIRE_ERROR_STATE : WIRE_ERROR_NOT_FOUND,
                             "snapshot", "vm %s can't go back to '%s': %s", act->name,
                             work->name, why);
    return !why;
}

static gboolean put_disks_back(const Work *work, GError **error)
{
    g_autofree char *tag = g_strconcat(KVM_SNAPSHOT_PREFIX, work->name, NULL);
    for (guint i = 0; i < work->disks->len; i++) {
        const KvmSnapshotDisk *disk = work->disks->pdata[i];
        g_autoptr(json_t) info = image_info(disk->path, error);
        if (!info || !remove_bitmaps(disk->path, info, error) ||
            !change_image(disk->path, "-a", tag, error))
            return FALSE;
        job_log(work->act->job, "%s is as it was", disk->target);
    }
    return TRUE;
}

/* The definition of then, with the name and the record of now. */
static gboolean put_definition_back(const Work *work, GError **error)
{
    const KvmAct *act = work->act;
    g_autoptr(KvmXml) now =
        kvm_domain_xml(act->domain, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE, error);
    g_autoptr(KvmXml) then = definition_of(work);
    if (!now)
        return FALSE;
    xmlNode *domain = kvm_edit_root(then);
    kvm_edit_text(domain, "name", "%s", act->name);
    kvm_definition_keep(then, now);
    g_autofree char *text = kvm_edit_print(then);
    g_autoptr(KvmDomain) defined = kvm_define(act->connection, text, 0);
    if (!defined)
        kvm_error_set(error, "libvirt does not take the old definition of vm %s", act->name);
    return defined != NULL;
}

void kvm_checkpoints_forget(KvmDomain *domain)
{
    virDomainCheckpointPtr *checkpoints = NULL;
    int count = virDomainListAllCheckpoints(domain, &checkpoints, 0);
    for (int i = 0; i < count; i++) {
        (void)virDomainCheckpointDelete(checkpoints[i],
                                        VIR_DOMAIN_CHECKPOINT_DELETE_METADATA_ONLY);
        (void)virDomainCheckpointFree(checkpoints[i]);
    }
    free(checkpoints);
}

static gboolean let_run(const Work *work, gboolean runs, GError **error)
{
    const KvmAct *act = work->act;
    const char *memory = file_of(work, "memory");
    if (!memory && !runs)
        return TRUE;
    if (memory
            ? virDomainRestoreFlags(act->connection, memory, NULL, VIR_DOMAIN_SAVE_RUNNING) == 0
            : virDomainCreate(act->domain) == 0)
        return TRUE;
    kvm_error_set(error, "vm %s is as it was, but can't be started", act->name);
    return FALSE;
}

/* Each step may be done again. */
static gboolean roll_back(const Work *work, gboolean runs, GError **error)
{
    const KvmAct *act = work->act;
    const char *copy = file_of(work, "nvram");
    if (virDomainIsActive(act->domain) == 1 && virDomainDestroy(act->domain) < 0) {
        kvm_end_error_set(error, act->domain, "can't be stopped");
        return FALSE;
    }
    (void)virDomainManagedSaveRemove(act->domain, 0);
    if (!put_disks_back(work, error) || !put_definition_back(work, error))
        return FALSE;
    g_autoptr(KvmXml) then = definition_of(work);
    g_autofree char *nvram = copy ? kvm_xml_nvram(then, act->name) : NULL;
    if (copy && !copy_file(copy, nvram, error))
        return FALSE;
    kvm_checkpoints_forget(act->domain);
    gboolean started = let_run(work, runs, error);
    kvm_edit_attribute(kvm_edit_root(work->record), "current", work->name);
    return set_state(work, "made", started ? error : NULL) &&
           job_note(act->job, NULL, started ? error : NULL) && started;
}

/* Whoever stands on one of its disks would find another one below. */
static gboolean is_alone(const Work *work, GError **error)
{
    const KvmAct *act = work->act;
    g_autoptr(GPtrArray) paths = g_ptr_array_new();
    for (guint i = 0; i < work->disks->len; i++)
        g_ptr_array_add(paths, ((const KvmSnapshotDisk *)work->disks->pdata[i])->path);
    const GuestNeedsQuestion question = {
        .paths = paths, .kind = GUEST_KIND_VM, .native = act->native};
    if (guest_needs_allow(act->settings, &question, error))
        return TRUE;
    g_prefix_error(error, "vm %s can't go back to '%s': ", act->name, work->name);
    return FALSE;
}

/* Adds the disks that the VM writes to by one of its definitions: their targets by path. */
static gboolean add_attached(const KvmAct *act, unsigned flags, GHashTable *targets,
                             GError **error)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(act->domain, flags, error);
    g_autoptr(GPtrArray) disks = xml ? kvm_xml_disks(xml) : NULL;
    for (guint i = 0; disks && i < disks->len; i++) {
        const KvmXmlDisk *disk = disks->pdata[i];
        if (disk->readonly || g_strcmp0(disk->device, "disk") != 0)
            continue;
        char *path = disk->network ? g_strdup(disk->network)
                                   : kvm_disk_path(act->connection, disk, NULL);
        if (path)
            g_hash_table_insert(targets, path, g_strdup(disk->target));
    }
    return xml != NULL;
}

/* Who detaches a disk is told that it is kept. A rollback that has begun must end, though.
 * dropped gets the disks that the VM will lose. */
static gboolean compare_disks(const Work *work, GHashTable *dropped, GError **error)
{
    const KvmAct *act = work->act;
    gboolean begun = g_strcmp0(kvm_xml_attribute(work->entry, "state"), "made") != 0;
    if (!add_attached(act, 0, dropped, error) ||
        !add_attached(act, VIR_DOMAIN_XML_INACTIVE, dropped, error))
        return FALSE;
    for (guint i = 0; i < work->disks->len; i++) {
        const KvmSnapshotDisk *disk = work->disks->pdata[i];
        if (!g_hash_table_remove(dropped, disk->path) && !begun)
            return wire_fail(error, WIRE_ERROR_STATE,
                             "vm %s can't go back to '%s': that would overwrite the detached "
                             "volume %s; attach it again first",
                             act->name, work->name, disk->path);
    }
    return TRUE;
}

static void warn_dropped(gpointer path, gpointer target, gpointer user)
{
    const Work *work = user;
    job_warn(work->act->job,
             "%s is not in the snapshot '%s': its volume %s is detached and kept",
             (const char *)target, work->name, (const char *)path);
}

gboolean kvm_act_rollback(const KvmAct *act, GError **error)
{
    g_auto(Work) work = {0};
    gboolean runs = virDomainIsActive(act->domain) == 1 ||
                    wire_get_boolean(act->params, "runs", FALSE) ||
                    wire_get_boolean(act->params, "start", FALSE);
    if (!work_open(&work, act, wire_get_string(act->params, "snapshot", ""), error))
        return FALSE;
    g_autoptr(KvmXml) then = work.entry ? definition_of(&work) : NULL;
    work.disks =
        then ? kvm_snapshot_disks(act->connection, then, act->name, error) : g_ptr_array_new();
    g_autoptr(GHashTable) dropped =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    if (!work.disks || !check_rollback(&work, error) || !is_alone(&work, error) ||
        !compare_disks(&work, dropped, error) || !leave_note(&work, runs, error) ||
        !set_state(&work, "rolling-back", error))
        return FALSE;
    g_hash_table_foreach(dropped, warn_dropped, &work);
    return roll_back(&work, runs, error);
}

/* ---- after a crash ---- */

/* QEMU that died within a transaction may leave images with wrong counts, which further writes
 * would make worse. */
static gboolean repair(const Work *work, GError **error)
{
    const KvmAct *act = work->act;
    g_autoptr(KvmXml) xml = definition_of(work);
    g_autoptr(GPtrArray) disks = kvm_snapshot_disks(act->connection, xml, act->name, error);
    for (guint i = 0; disks && i < disks->len; i++) {
        const char *path = ((const KvmSnapshotDisk *)disks->pdata[i])->path;
        const char *words[] = {"qemu-img", "check", "-q", "-r", "all",
                               "-f",       "qcow2", path, NULL};
        if (!program_work(words, act->job, "checking its disks", error))
            return FALSE;
    }
    return disks != NULL;
}

static gboolean undo_taking(const KvmAct *act, const char *name, char **outcome, GError **error)
{
    g_auto(Work) work = {0};
    if (!work_open(&work, act, name, error))
        return FALSE;
    if (g_strcmp0(kvm_xml_attribute(work.entry, "state"), "made") == 0) {
        *outcome = g_strdup_printf("vm %s has the snapshot '%s'", act->name, name);
        return TRUE;
    }
    kvm_memory_recover(act->domain, act->job);
    (void)virDomainFSThaw(act->domain, NULL, 0, 0);
    if (work.entry && ((virDomainIsActive(act->domain) != 1 && !repair(&work, error)) ||
                       !release(&work, error)))
        return FALSE;
    *outcome = g_strdup_printf("vm %s did not get the snapshot '%s', and nothing is left of it",
                               act->name, name);
    return TRUE;
}

gboolean kvm_snapshot_recover(const KvmAct *act, char **outcome, GError **error)
{
    const char *name = wire_get_string(act->params, "snapshot", "");
    gboolean good = TRUE;
    if (!act->domain) {
        *outcome = g_strdup_printf("vm %s has gone", act->name);
    } else if (act->act == GUEST_ACT_SNAPSHOT) {
        good = undo_taking(act, name, outcome, error);
    } else if (act->act == GUEST_ACT_ROLLBACK) {
        good = kvm_act_rollback(act, error);
        *outcome = g_strdup_printf("vm %s is back at '%s'", act->name, name);
    } else {
        g_autoptr(GError) failure = NULL;
        good = kvm_act_snapshot_delete(act, &failure) ||
               g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
        if (!good)
            g_propagate_error(error, g_steal_pointer(&failure));
        *outcome = g_strdup_printf("the snapshot '%s' of vm %s is deleted", name, act->name);
    }
    return good && job_note(act->job, NULL, error);
}
