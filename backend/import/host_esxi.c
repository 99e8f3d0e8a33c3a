/* Imports the VMs of an ESXi host. tui/connection/relay_esxi.sh answers the requests on the
 * host, and import_format_vmx parses the files.
 *
 *  VMFS locks the file that a running VM writes to. With a snapshot that is only the newest
 *  delta, and the other layers no longer change. So those are copied while the VM runs, and
 *  the delta is applied once it is off. VMFS 6 locks all layers, so all is copied after the
 * shutdown.
 */
#include "backend/base/error.h"
#include "backend/formats/foreign_vm.h"
#include "backend/formats/vmx/text.h"
#include "backend/import/host.h"
#include "backend/import/relay_origin.h"

#include <string.h>

enum { DESCRIPTOR_MAX = 1 << 20, VLAN_MAX = 4094, GUESTS_MAX = 4096 };

/* Wraps the RestoreSource that import_format_vmx opens, and overrides its RestoreSourceOps. */
typedef struct {
    RestoreSourceOps ops;
    const RestoreSourceOps *inner;
    ImportRemoteGuest guest;
    ImportOrigin *origin;
    char *vmx;
    GString *layers;    /* fingerprint of the disks' parent VMDKs when the import began */
    gboolean is_locked; /* TRUE if even the parent VMDKs are unreadable while the VM runs */
    const Job *job;
} Esxi;

static Esxi *downcast_to_esxi_source(const RestoreSource *source)
{
    return (Esxi *)(gintptr)source->ops;
}

/* ---- vim-cmd's output ---- */

#define ESXI_VM(X)                                                                             \
    X(STRING, id)                                                                              \
    X(STRING, name)                                                                            \
    X(STRING, vmx) /* NULL if ESXi itself cannot read the .vmx */                              \
    X(STRING, problem)
WIRE_STRUCT(EsxiVm, esxi_vm, ESXI_VM)

static const char twice[] = "vim-cmd lists its number twice: remove the notes that look like a "
                            "row of 'vim-cmd vmsvc/getallvms'";
static const char invalid[] = "ESXi calls it invalid, since its .vmx file is damaged or on a "
                              "datastore that is gone: repair or unregister it there";

static json_t *parse_vm_row(const char *id, const GMatchInfo *match)
{
    g_autofree char *name = g_match_info_fetch(match, 2),
                    *datastore = g_match_info_fetch(match, 3),
                    *file = g_match_info_fetch(match, 4);
    if (!file || !*file) {
        text_set_printf(&name, "vm%s", id);
        return esxi_vm_json(&(EsxiVm){id, name, .problem = invalid});
    }
    g_autofree char *vmx = g_strconcat(datastore, *datastore ? "/" : "", file, NULL);
    return esxi_vm_json(&(EsxiVm){id, name, vmx});
}

/* Parses the ESXi host's VM list. An annotation may continue on further lines, which are not
 * rows. Example:
 * Skipping invalid VM '3'
 * Vmid  Name  File  Guest OS  Version  Annotation
 * 12    web   [datastore1] web/web.vmx   debian12_64Guest   vmx-19   the shop */
static json_t *query_vm_list(ImportRelay *relay, GError **error)
{
    g_autoptr(GString) answer =
        import_relay_run_remote_command(relay, RELAY_ARGV("esxi", "guests"), error);
    if (!answer)
        return NULL;

    g_autofree char *text = g_utf8_make_valid(answer->str, -1);
    g_autoptr(GRegex) pattern = g_regex_new("^(?|Skipping invalid VM '(\\d{1,9})'|"
                                            "(\\d{1,9}) ++(.{1,400}?)  ++\\[([^]\n]{0,200})\\] "
                                            "(.{1,800}?\\.vmt?x) ++\\S* *+vmx-\\d)",
                                            G_REGEX_MULTILINE, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    json_t *rows = json_array();
    for (g_regex_match(pattern, text, 0, &match);
         g_match_info_matches(match) && json_array_size(rows) < GUESTS_MAX;
         g_match_info_next(match, NULL)) {
        g_autofree char *id = g_match_info_fetch(match, 1);
        json_t *first = wire_array_find(rows, "id", id);
        if (first)
            wire_set_string(first, "problem", twice);
        else
            json_array_append_new(rows, parse_vm_row(id, match));
    }
    return rows;
}

/* *problem: static text that says why the VM cannot be imported in this state. */
static gboolean query_power_state(ImportRelay *relay, const char *id, gboolean *running,
                                  const char **problem, GError **error)
{
    g_autoptr(GString) state =
        import_relay_run_remote_command(relay, RELAY_ARGV("esxi", "state", id), error);
    if (!state)
        return FALSE;

    g_strchomp(state->str);
    *running = !g_str_has_suffix(state->str, "Powered off");
    if (g_str_has_suffix(state->str, "Suspended"))
        *problem = "it is suspended: resume it on the source host first";
    else if (*running && !g_str_has_suffix(state->str, "Powered on"))
        *problem = "vim-cmd does not say whether it runs";
    return TRUE;
}

static RestoreSource *open_vmx(ImportOrigin *origin, const char *name, const Job *job,
                               GError **error)
{
    g_autoptr(ImportFile) file = import_origin_open_file(origin, name, error);
    if (!file)
        return NULL;
    return import_format_vmx.open(&(ImportSourceRef){file}, NULL, job, error);
}

/* Ignores errors: the import plan reports why the VM's files cannot be read. */
static void read_vm_spec_and_size_from_vmx(ImportEntry *entry, ImportRelay *relay,
                                           const char *vmx, const Job *job)
{
    g_autoptr(ImportOrigin) origin = import_esxi_file_source_new(relay);
    g_autoptr(RestoreSource) source = open_vmx(origin, vmx, job, NULL);
    if (!source)
        return;

    for (const GuestDiskSpec *disk = source->spec->disks; disk; disk = disk->next)
        entry->size +=
            restore_source_get_disk_file_name(source, disk) ? (guint64)disk->size : 0;
    entry->spec = guest_spec_copy(source->spec);
}

static gboolean list_guests(const ImportSourceRef *from, GPtrArray *entries, const Job *job,
                            GError **error)
{
    g_autoptr(json_t) rows = query_vm_list(from->relay, error);
    WIRE_EACH (esxi_vm, row, rows) {
        const char *problem = row.problem;
        g_autoptr(GError) failure = NULL;
        ImportEntry *entry = import_guest_list_append(entries, row.id, row.name, GUEST_KIND_VM);
        if (row.vmx &&
            !query_power_state(from->relay, row.id, &entry->running, &problem, &failure) &&
            wire_error_code(failure) != WIRE_ERROR_FAILED)
            return wire_pass(error, &failure);

        entry->problem = g_strdup(failure ? failure->message : problem);
        if (row.vmx && from->detailed)
            read_vm_spec_and_size_from_vmx(entry, from->relay, row.vmx, job);
    }
    return rows != NULL;
}

/* ---- VLANs of port groups ---- */

/* Splits a line of esxcli's CSV into fields. */
static GStrv split_fields(const char *line)
{
    g_autoptr(GString) text = g_string_new(NULL);
    gboolean quoted = FALSE;
    for (const char *letter = line; *letter && *letter != '\r'; letter++) {
        if (*letter == '"' && !(quoted && letter[1] == '"'))
            quoted = !quoted;
        else if (*letter == ',' && !quoted)
            g_string_append_c(text, '\n');
        else
            g_string_append_c(text, *letter == '"' ? *letter++ : *letter);
    }
    return g_strsplit(text->str, "\n", -1);
}

/* Returns the port group's VLAN, or -1 if the table does not list the group. */
static gint64 find_vlan(char **lines, const char *group)
{
    g_auto(GStrv) heads = split_fields(lines[0] ? lines[0] : "");
    for (char **line = lines + (lines[0] != NULL); *line; line++) {
        g_auto(GStrv) fields = split_fields(*line);
        gboolean matches = FALSE;
        gint64 vlan = -1;
        for (guint i = 0; heads[i] && fields[i]; i++) {
            matches |= g_str_equal(heads[i], "Name") && g_str_equal(fields[i], group);
            if (g_str_equal(heads[i], "VLANID"))
                (void)g_ascii_string_to_signed(fields[i], 10, 0, VLAN_MAX + 1, &vlan, NULL);
        }
        if (matches)
            return vlan;
    }
    return -1;
}

static gboolean assign_nic_vlans(RestoreSource *source, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(GString) table = import_remote_guest_run_op(
        &downcast_to_esxi_source(source)->guest, "networks", &failure);
    if (!table && wire_error_code(failure) != WIRE_ERROR_FAILED)
        return wire_pass(error, &failure);

    g_auto(GStrv) lines = g_strsplit(table ? table->str : "", "\n", GUESTS_MAX);
    for (GuestNicSpec *nic = source->spec->nics; nic; nic = nic->next) {
        const gint64 vlan = nic->bridge ? find_vlan(lines, nic->bridge) : -1;
        if (vlan < 0)
            restore_source_add_warning(
                source,
                "the VLAN of net%d is not known, since it is in no port group of a "
                "standard switch: set it yourself if it has one",
                (int)nic->index);
        else if (vlan > VLAN_MAX)
            restore_source_log_config_change(
                source,
                "net%d carries all VLANs on ESXi (4095): here it has no tag, "
                "and gets the VLANs that its bridge allows",
                (int)nic->index);
        else if (vlan > 0)
            GUEST_SET(nic, vlan, vlan);
    }
    return TRUE;
}

/* ---- copying ---- */

static gboolean append_size_and_mtime(const Esxi *esxi, const ImportFile *file, GString *text,
                                      GError **error)
{
    g_autoptr(GString) stamp = import_relay_run_remote_command(
        esxi->guest.relay, RELAY_ARGV("esxi", "stamp", file->name), error);
    if (stamp)
        g_string_append_printf(text, "%s %s", file->name, stamp->str);
    return stamp != NULL;
}

/* Calls append_size_and_mtime() on the extent files of the VMDKs `first` to `last` in a disk's
 * snapshot chain; 0 is the top one. */
static gboolean append_vmdk_chain_sizes_and_mtimes(const Esxi *esxi, ImportFile *file,
                                                   int first, int last, GString *text,
                                                   GError **error)
{
    if (file->size > DESCRIPTOR_MAX) /* a monolithic VMDK is its own extent */
        return first > 0 || append_size_and_mtime(esxi, file, text, error);

    g_autoptr(GBytes) bytes = import_file_load(file, DESCRIPTOR_MAX, error);
    if (!bytes)
        return FALSE;
    g_autoptr(VmxText) descriptor =
        vmx_text_parse(file->name, g_bytes_get_data(bytes, NULL), file->size, NULL);
    if (!descriptor)
        return first > 0 || append_size_and_mtime(esxi, file, text, error);

    for (guint i = 0; first <= 0 && i < descriptor->lines->len; i++) {
        g_auto(GStrv) parts = g_strsplit(descriptor->lines->pdata[i], "\"", 3);
        if (g_strv_length(parts) < 3)
            continue;
        g_autoptr(ImportFile) extent = import_file_open_sibling(file, parts[1], error);
        if (!extent || !append_size_and_mtime(esxi, extent, text, error))
            return FALSE;
    }

    const char *name = vmx_text_get(descriptor, NULL, "parentFileNameHint"),
               *id = vmx_text_get(descriptor, NULL, "parentCID");
    if (!name || last <= 0)
        return TRUE;

    g_string_append_printf(text, "on %s\n", id ? id : "");
    g_autoptr(ImportFile) parent = import_file_open_sibling(file, name, error);
    if (!parent)
        return FALSE;
    return append_vmdk_chain_sizes_and_mtimes(esxi, parent, first - 1, last - 1, text, error);
}

/* Appends the UID of the VM's newest snapshot, which is never reused. */
static gboolean append_snapshot_uid(const Esxi *esxi, GString *text, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *name =
        g_strdup_printf("%.*s.vmsd", (int)(strrchr(esxi->vmx, '.') - esxi->vmx), esxi->vmx);

    g_autoptr(ImportFile) file = import_origin_open_file(esxi->origin, name, &failure);
    g_autoptr(GBytes) bytes = NULL;
    if (file)
        bytes = import_file_load(file, DESCRIPTOR_MAX, &failure);
    if (!bytes && wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return TRUE;
    if (!bytes)
        return wire_pass(error, &failure);

    g_autoptr(VmxText) list = vmx_text_parse_head(g_bytes_get_data(bytes, NULL), file->size);
    const char *number = vmx_text_get(list, "snapshot", "lastUID");
    g_string_append_printf(text, "snapshot %s\n", number ? number : "");
    return TRUE;
}

/* Returns a fingerprint that changes when a disk is replaced or written to; it covers the top
 * layer if `top`, else the layers below. Names and CIDs do not suffice: a snapshot that is
 * deleted and retaken gets the same name, and a running VM's descriptors are not kept up to
 * date. */
static GString *compute_disk_layers_fingerprint(const Esxi *esxi, const RestoreSource *source,
                                                gboolean top, GError **error)
{
    g_autoptr(GString) text = g_string_new(NULL);
    gboolean layered = FALSE;
    for (const GuestDiskSpec *disk = source->spec->disks; disk; disk = disk->next) {
        const char *name = restore_source_get_disk_file_name(source, disk);
        if (!name)
            continue;

        const ForeignDisk *foreign = foreign_vm_find_disk(source, disk);
        g_string_append_printf(text, "%s %" G_GUINT64_FORMAT " %u\n", name, foreign->size,
                               foreign->layers);
        if (!top && (foreign->layers == 1 || esxi->is_locked))
            continue;

        layered = !top;
        g_autoptr(ImportFile) file = import_origin_open_file(esxi->origin, name, error);
        if (!file || !append_vmdk_chain_sizes_and_mtimes(
                         esxi, file, !top, top ? 0 : (int)foreign->layers - 1, text, error))
            return NULL;
    }

    if (layered && !append_snapshot_uid(esxi, text, error))
        return NULL;
    return g_steal_pointer(&text);
}

static gboolean is_running(RestoreSource *source, gboolean *running, GError **error)
{
    const ImportRemoteGuest *guest = &downcast_to_esxi_source(source)->guest;
    const char *problem = NULL;
    if (!query_power_state(guest->relay, guest->id, running, &problem, error))
        return FALSE;
    if (problem)
        return wire_fail(error, WIRE_ERROR_STATE, "%s", problem);
    return TRUE;
}

static gboolean check_guest_unchanged(RestoreSource *source, GError **error)
{
    const Esxi *esxi = downcast_to_esxi_source(source);
    g_autoptr(RestoreSource) now = open_vmx(esxi->origin, esxi->vmx, esxi->job, error);
    if (!now)
        return FALSE;

    g_autoptr(GString) layers = compute_disk_layers_fingerprint(esxi, now, FALSE, error);
    if (!layers)
        return FALSE;
    if (!g_string_equal(layers, esxi->layers))
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "the VM's disks or snapshots have changed on the source host: "
                         "import it again, while no backup of it runs");
    return TRUE;
}

static GString *fingerprint_source_guest(RestoreSource *source, GError **error)
{
    return compute_disk_layers_fingerprint(downcast_to_esxi_source(source), source, TRUE,
                                           error);
}

static gboolean copy_disks(RestoreSource *source, const RestoreSourceRead *read, HostPass pass,
                           double from, double to, GError **error)
{
    ForeignSink sink = {foreign_disk_write_callback, .job = read->job,
                        .trusted = read->trusted};

    for (guint i = 0; i < read->count; i++) {
        const RestoreSourceTarget *target = &read->targets[i];
        ForeignDisk *disk = foreign_vm_find_disk(source, target->disk);
        ForeignLayers part = pass == HOST_LIVE ? FOREIGN_BELOW : FOREIGN_TOP;
        if (pass == HOST_ONLY || disk->layers == 1 ||
            downcast_to_esxi_source(source)->is_locked)
            part = FOREIGN_WHOLE;
        if (pass == HOST_LIVE && part == FOREIGN_WHOLE)
            continue;

        g_autofree char *activity =
            g_strdup_printf("copying %s%s", part == FOREIGN_TOP ? "the changes to " : "",
                            target->disk->label ? target->disk->label : target->disk->name);
        sink.user = target->image;
        sink.activity = activity;
        sink.from = from + (to - from) * i / read->count;
        sink.to = from + (to - from) * (i + 1) / read->count;

        job_log(read->job, "%s", activity);
        if (!foreign_disk_copy_data_to_sink(disk, part, &sink, error))
            return FALSE;
    }

    if (pass != HOST_LIVE)
        foreign_vm_read_nvram(source, read->job);
    return TRUE;
}

/* ---- the RestoreSource interface ---- */

static gboolean copy_disks_from_esxi(RestoreSource *source, const RestoreSourceRead *read,
                                     GError **error)
{
    return import_remote_guest_copy_disks(&downcast_to_esxi_source(source)->guest, source, read,
                                          error);
}

/* A running VM's disks cannot be read to measure them, so their full size is used. */
static gboolean source_data_size(RestoreSource *source, const GuestDiskSpec *disk,
                                 const RestoreSourceRead *read, guint64 *bytes, GError **error)
{
    if (!source->running)
        return downcast_to_esxi_source(source)->inner->data_size(source, disk, read, bytes,
                                                                 error);
    *bytes = foreign_vm_find_disk(source, disk)->size;
    return TRUE;
}

static void esxi_source_clear(RestoreSource *source)
{
    g_autofree Esxi *esxi = downcast_to_esxi_source(source);
    source->ops = esxi->inner;
    esxi->inner->clear(source);

    import_remote_guest_clear(&esxi->guest);
    import_origin_unref(esxi->origin);
    g_free(esxi->vmx);
    if (esxi->layers)
        g_string_free(esxi->layers, TRUE);
}

static void set_disk_datastores_and_warn_of_locks(RestoreSource *source)
{
    for (GuestDiskSpec *disk = source->spec->disks; disk; disk = disk->next) {
        const char *file = restore_source_get_disk_file_name(source, disk);
        if (!file)
            continue;

        if (g_str_has_prefix(file, RELAY_DATASTORES))
            file += strlen(RELAY_DATASTORES);
        disk->storage =
            guest_spec_own_pointer(source->spec, g_strndup(file, strcspn(file, "/")));

        if (downcast_to_esxi_source(source)->is_locked)
            restore_source_log_config_change(
                source,
                "ESXi locks %s even below its snapshot, so the VM is down for that whole copy",
                disk->label);
        else if (source->running && foreign_vm_find_disk(source, disk)->layers == 1)
            restore_source_log_config_change(
                source,
                "ESXi locks %s while the VM runs, so the VM is down for that "
                "whole copy. On VMFS 5, for a short downtime, take a snapshot on ESXi "
                "first: vim-cmd vmsvc/snapshot.create %s moving",
                disk->label, downcast_to_esxi_source(source)->guest.id);
    }
}

static RestoreSource *open_esxi_vm_as_import_source(ImportRelay *relay, const EsxiVm *row,
                                                    const Job *job, GError **error)
{
    static const HostOps host_ops = {"esxi", is_running, check_guest_unchanged,
                                     fingerprint_source_guest, copy_disks};

    g_autoptr(ImportOrigin) origin = import_esxi_file_source_new(relay);
    g_autoptr(RestoreSource) source = open_vmx(origin, row->vmx, job, error);
    const char *problem = row->problem;
    if (!source)
        return NULL;

    Esxi *esxi = g_new(Esxi, 1);
    *esxi = (Esxi){{copy_disks_from_esxi, source_data_size, esxi_source_clear},
                   source->ops,
                   {&host_ops, import_relay_ref(relay), g_strdup(row->id),
                    g_strconcat("vim-cmd vmsvc/power.on ", row->id, NULL)},
                   import_origin_ref(origin),
                   g_strdup(row->vmx),
                   .job = job};

    g_autoptr(GError) failure = NULL;
    esxi->layers = compute_disk_layers_fingerprint(esxi, source, FALSE, &failure);
    source->ops = &esxi->ops;
    text_set_printf(&source->name, "VM %s on %s", row->id, import_relay_get_remote_name(relay));

    if (!query_power_state(relay, row->id, &source->running, &problem, error))
        return NULL;
    if (!assign_nic_vlans(source, error))
        return NULL;

    esxi->is_locked =
        failure && source->running && wire_error_code(failure) == WIRE_ERROR_FAILED;
    if (esxi->is_locked) {
        g_clear_error(&failure);
        esxi->layers = compute_disk_layers_fingerprint(esxi, source, FALSE, &failure);
    }
    if (!esxi->layers)
        return wire_pass_null(error, &failure);

    if (problem)
        g_ptr_array_add(source->refusals, g_strdup(problem));
    set_disk_datastores_and_warn_of_locks(source);
    return g_steal_pointer(&source);
}

static RestoreSource *open_esxi_vm_for_import(const ImportSourceRef *from, const char *id,
                                              const Job *job, GError **error)
{
    g_autoptr(json_t) rows = query_vm_list(from->relay, error);
    if (!rows)
        return NULL;

    const EsxiVm row = esxi_vm(wire_array_find(rows, "id", id));
    if (!row.json)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "%s has no VM %s",
                              import_relay_get_remote_name(from->relay), id ? id : "");
    if (!row.vmx)
        return wire_fail_null(error, WIRE_ERROR_STATE, "%s", row.problem);

    return open_esxi_vm_as_import_source(from->relay, &row, job, error);
}

const ImportFormat import_format_esxi_host = {"esxi", "an ESXi host", NULL, list_guests,
                                              open_esxi_vm_for_import};
