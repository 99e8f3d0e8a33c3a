/* A vzdump archive as a guest source. Opening reads only its beginning; restoring the disks
 * reads it again in full. */
#include "backend/base/error.h"
#include "backend/base/parallel.h"
#include "backend/formats/format.h"
#include "backend/formats/vzdump/proxmox.h"
#include "backend/formats/vzdump/tar.h"
#include "backend/formats/vzdump/vma_format.h"
#include "backend/formats/vzdump/vzdump.h"

#include <string.h>

enum { THREADS = 3 }; /* one thread reads the archive while the others wait for their writes */

typedef struct {
    RestoreSource base;
    BackupStore *store;
    ImportFile *file; /* the archive file; set only if it is not in a backup store */
    gboolean is_vm;
} Source;

static ImportInput *open_input(const RestoreSource *source, gboolean trusted, GError **error)
{
    const Source *self = (const Source *)source;
    if (self->file)
        return import_input_open_file(self->file, trusted, error);

    int file = vzdump_store_open_archive(self->store, source->name, error);
    if (file < 0)
        return NULL;
    return import_input_open(file, trusted, error);
}

/* Prefixes the error with the archive's name, since the readers' messages only say "it". */
static gboolean prefix_error_with_archive_name(const RestoreSource *source, GError **error)
{
    if (error && wire_error_code(*error) != WIRE_ERROR_CANCELLED &&
        wire_error_code(*error) != WIRE_ERROR_NOT_FOUND)
        g_prefix_error(error, "%s: ", source->name);
    return FALSE;
}

/* ---- a VM's archive ---- */

/* The destination of one device's data. */
typedef struct {
    DiskWriter *image;
    guint8 *state; /* buffer for the UEFI variables or the TPM state */
    size_t state_size;
} Sink;

typedef struct {
    const Job *job;
    const char *activity;
    ImportInput *input;
    VmaReader *reader;
    Sink sinks[VMA_DEVICES]; /* for a restore */
} Vma;

static void vma_clear(Vma *vma)
{
    vma_reader_free(vma->reader);
    import_input_close(vma->input);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Vma, vma_clear)

static gssize read_input(gpointer input, void *data, size_t length, GError **error)
{
    return import_input_read(input, data, length, error);
}

static gboolean vma_open(Vma *vma, const RestoreSource *source, gboolean trusted,
                         GError **error)
{
    return (vma->input = open_input(source, trusted, error)) &&
           (vma->reader = vma_reader_new(read_input, vma->input, error));
}

/* Returns the device's number, or 0 if the archive has none of that name. */
static guint find_device(const Vma *vma, const char *name)
{
    for (guint i = 1; i < VMA_DEVICES; i++)
        if (g_strcmp0(vma_reader_devices(vma->reader)[i].name, name) == 0)
            return i;
    return 0;
}

static gboolean open_vm_archive(RestoreSource *source, const char *group, GError **error)
{
    g_auto(Vma) vma = {0};
    ProxmoxDrive drives[VMA_DEVICES];
    guint count = 0;
    if (!vma_open(&vma, source, FALSE, error))
        return FALSE;

    g_autofree char *config =
        vma_reader_config(vma.reader, proxmox_config_file_name(GUEST_KIND_VM));
    source->firewall = vma_reader_config(vma.reader, PROXMOX_FIREWALL);
    if (!config)
        return wire_fail(error, WIRE_ERROR_PARSE, "the archive has no qemu-server.conf");

    for (const VmaDevice *all = vma_reader_devices(vma.reader), *device = all;
         device < all + VMA_DEVICES; device++)
        if (device->name)
            drives[count++] = (ProxmoxDrive){device->name, device->size};
    return proxmox_source_load_config(source, GUEST_KIND_VM, group, config, drives, count,
                                      error);
}

static gboolean write_vma_extent_to_disks(gpointer user, gpointer item, GError **error)
{
    const Vma *vma = user;
    const VmaExtent *extent = item;
    for (const VmaRun *run = extent->runs; run < extent->runs + extent->count; run++) {
        const Sink *sink = &vma->sinks[run->device];
        if (sink->image &&
            !disk_writer_write(sink->image, run->offset, run->data, run->length, error))
            return FALSE;
        if (run->offset < sink->state_size)
            memcpy(sink->state + run->offset, run->data,
                   MIN(run->length, sink->state_size - run->offset));
    }
    return TRUE;
}

static gboolean next_extent(const Vma *vma, VmaExtent *extent, GError **error)
{
    job_report_progress(vma->job, 0.98 * import_input_percent_read(vma->input), vma->activity);
    return job_may_continue(vma->job, error) && vma_reader_next(vma->reader, extent, error);
}

static gboolean read_extent(gpointer vma, gpointer extent, GError **error)
{
    return next_extent(vma, extent, error) && !((VmaExtent *)extent)->end;
}

static gboolean restore_vm_disks(RestoreSource *source, const RestoreSourceRead *read,
                                 GError **error)
{
    static const char *const states[] = {PROXMOX_EFI_DRIVE, PROXMOX_TPM_DRIVE};
    g_auto(Vma) vma = {read->job, "restoring disks"};
    static const Parallel work = {THREADS, sizeof(VmaExtent), read_extent,
                                  write_vma_extent_to_disks};
    if (!vma_open(&vma, source, read->trusted, error))
        return FALSE;

    const VmaDevice *devices = vma_reader_devices(vma.reader);
    for (const RestoreSourceTarget *target = read->targets;
         target < read->targets + read->count; target++) {
        guint device =
            find_device(&vma, restore_source_get_disk_file_name(source, target->disk));
        if (devices[device].size != (guint64)target->disk->size)
            return wire_fail(error, WIRE_ERROR_CONFLICT,
                             "the archive has changed during the restore");
        vma.sinks[device].image = target->image;
    }

    for (size_t i = 0; i < G_N_ELEMENTS(states); i++) {
        guint device = find_device(&vma, states[i]);
        vma.sinks[device].state_size = MIN(devices[device].size, PROXMOX_STATE_MAX);
        vma.sinks[device].state = g_malloc0(vma.sinks[device].state_size);
    }

    const gboolean ok = parallel_run(&work, &vma, error);
    for (guint i = 1; i < VMA_DEVICES; i++) {
        if (vma.sinks[i].state)
            proxmox_load_efi_or_tpm_drive(source, devices[i].name, vma.sinks[i].state,
                                          vma.sinks[i].state_size);
        g_free(vma.sinks[i].state);
    }
    return ok;
}

static gboolean sum_device_extents(RestoreSource *source, const GuestDiskSpec *disk,
                                   const RestoreSourceRead *read, guint64 *bytes,
                                   GError **error)
{
    g_auto(Vma) vma = {read->job, "measuring a disk's allocated data"};
    g_autofree VmaExtent *extent = g_new0(VmaExtent, 1);
    guint64 sum = 0;
    if (!vma_open(&vma, source, read->trusted, error))
        return FALSE;

    const guint device = find_device(&vma, restore_source_get_disk_file_name(source, disk));
    while (!extent->end) {
        if (!next_extent(&vma, extent, error))
            return FALSE;
        for (guint i = 0; i < extent->count; i++)
            sum += extent->runs[i].device == device ? extent->runs[i].length : 0;
    }

    *bytes = sum;
    return TRUE;
}

/* ---- a container's archive ---- */

static gboolean open_container_archive(RestoreSource *source, const char *group, GError **error)
{
    g_autoptr(ImportInput) input = open_input(source, FALSE, error);
    if (!input)
        return FALSE;

    g_autofree guint8 *head = g_malloc(TAR_HEAD);
    gssize length = import_input_read(input, head, TAR_HEAD, error);
    if (length < 0)
        return FALSE;

    g_autofree char *config = tar_find_file(head, (size_t)length, TAR_CONFIG);
    source->firewall = tar_find_file(head, (size_t)length, TAR_FIREWALL);
    if (!config)
        return wire_fail(
            error, WIRE_ERROR_PARSE,
            "it does not begin with " TAR_CONFIG
            ". To use a plain root file system, run 'gantry guest create ct --template'");

    return proxmox_source_load_config(source, GUEST_KIND_CT, group, config, NULL, 0, error);
}

static int compare_volumes(const void *a, const void *b)
{
    return strcmp(((const TarVolume *)a)->path, ((const TarVolume *)b)->path);
}

static gboolean unpack_container_archive(const RestoreSource *source,
                                         const RestoreSourceRead *read, GError **error)
{
    g_autoptr(ImportInput) input = open_input(source, read->trusted, error);
    g_autofree TarVolume *volumes = g_new(TarVolume, read->count + 1);
    for (guint i = 0; i < read->count; i++)
        volumes[i] = (TarVolume){read->targets[i].disk->path, read->targets[i].directory};
    qsort(volumes, read->count, sizeof *volumes, compare_volumes);
    return input && tar_unpack(input, volumes, read->count, &read->ids, read->job, error);
}

/* ---- damage ---- */

typedef gboolean (*ReadAgain)(const RestoreSource *source, const RestoreSourceRead *read,
                              GError **error);

static gboolean read_archive_head(const RestoreSource *source, const RestoreSourceRead *read,
                                  GError **error)
{
    g_auto(Vma) vma = {0};
    if (((const Source *)source)->is_vm)
        return vma_open(&vma, source, read->trusted, error);

    g_autoptr(ImportInput) input = open_input(source, read->trusted, error);
    if (!input)
        return FALSE;

    g_autofree guint8 *head = g_malloc(TAR_HEAD);
    return import_input_read(input, head, TAR_HEAD, error) >= 0;
}

static gboolean read_whole_vma(const RestoreSource *source, const RestoreSourceRead *read,
                               GError **error)
{
    g_auto(Vma) vma = {.job = read->job, .activity = "checking the archive"};
    if (!vma_open(&vma, source, read->trusted, error))
        return FALSE;

    g_autofree VmaExtent *extent = g_new0(VmaExtent, 1);
    while (!extent->end)
        if (!next_extent(&vma, extent, error))
            return FALSE;
    return TRUE;
}

static gboolean read_whole_archive(const RestoreSource *source, const RestoreSourceRead *read,
                                   GError **error)
{
    if (((const Source *)source)->is_vm)
        return read_whole_vma(source, read, error);

    g_autoptr(ImportInput) input = open_input(source, read->trusted, error);
    if (!input)
        return FALSE;

    return tar_read_to_end(input, read->job, error);
}

static void set_damaged(const RestoreSource *source, gboolean damaged, const Job *job)
{
    BackupStore *store = ((const Source *)source)->store;
    g_autoptr(GError) failure = NULL;
    if (store && !vzdump_store_set_damaged(store, source->name, damaged, &failure))
        job_warn(job, "%s", failure->message);
}

/* Passes on a reader's failure. The cause may lie elsewhere, as when tar finds no room or a
 * setting is unknown, so only a second read that interprets and writes nothing proves damage.
 */
static gboolean fail_and_record_damage(const RestoreSource *source,
                                       const RestoreSourceRead *read, ReadAgain read_again,
                                       GError **failure, GError **error)
{
    g_autoptr(GError) again = NULL;
    if (((const Source *)source)->store && wire_error_code(*failure) == WIRE_ERROR_PARSE)
        (void)read_again(source, read, &again);
    if (again && wire_error_code(again) == WIRE_ERROR_PARSE)
        set_damaged(source, TRUE, read->job);

    (void)prefix_error_with_archive_name(source, failure);
    return wire_pass(error, failure);
}

/* ---- the RestoreSource interface ---- */

static gboolean measure_vm_disk(RestoreSource *source, const GuestDiskSpec *disk,
                                const RestoreSourceRead *read, guint64 *bytes, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!sum_device_extents(source, disk, read, bytes, &failure))
        return fail_and_record_damage(source, read, read_whole_archive, &failure, error);
    return TRUE;
}

static gboolean copy_disks_from_vzdump(RestoreSource *source, const RestoreSourceRead *read,
                                       GError **error)
{
    if (read->salvage)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "salvage",
            "a vzdump archive cannot be salvaged: nothing after the damage can be read");

    g_autoptr(GError) failure = NULL;
    gboolean ok;
    if (((Source *)source)->is_vm)
        ok = restore_vm_disks(source, read, &failure);
    else
        ok = unpack_container_archive(source, read, &failure);
    if (!ok)
        return fail_and_record_damage(source, read, read_whole_archive, &failure, error);

    set_damaged(source, FALSE, read->job);
    return TRUE;
}

static void vzdump_source_clear(RestoreSource *source)
{
    import_file_unref(((Source *)source)->file);
}

/* Exactly one of store and file is NULL. */
static RestoreSource *open_vzdump_as_guest_source(BackupStore *store, ImportFile *file,
                                                  const char *name, gboolean vm,
                                                  const char *group, const Job *job,
                                                  GError **error)
{
    static const RestoreSourceOps operations = {copy_disks_from_vzdump, measure_vm_disk,
                                                vzdump_source_clear, .rereads_trees = TRUE,
                                                .writes_as_guest = TRUE};
    g_autoptr(RestoreSource) source = restore_source_new(sizeof(Source), &operations, name);
    ((Source *)source)->store = store;
    ((Source *)source)->file = file ? import_file_ref(file) : NULL;
    source->stored = file ? file->size : 0;
    ((Source *)source)->is_vm = vm;

    g_autoptr(GError) failure = NULL;
    gboolean ok;
    if (vm)
        ok = open_vm_archive(source, group, &failure);
    else
        ok = open_container_archive(source, group, &failure);
    if (ok)
        return g_steal_pointer(&source);

    (void)fail_and_record_damage(source, &(RestoreSourceRead){.job = job}, read_archive_head,
                                 &failure, error);
    return NULL;
}

RestoreSource *vzdump_source_open(BackupStore *store, const char *name, const Job *job,
                                  GError **error)
{
    g_autofree char *group = NULL;
    gint64 time;
    if (!vzdump_name_split(name, &group, &time, error))
        return NULL;
    return open_vzdump_as_guest_source(store, NULL, name, g_str_has_prefix(group, "vm"), group,
                                       job, error);
}

/* ---- as an import format ---- */

static gboolean is_vma(const guint8 *head, size_t length)
{
    return length >= sizeof VMA_MAGIC - 1 && memcmp(head, VMA_MAGIC, sizeof VMA_MAGIC - 1) == 0;
}

static gboolean looks_like_vzdump_archive(const guint8 *head, size_t length)
{
    g_autofree char *config = tar_find_file(head, length, TAR_CONFIG);
    return config || is_vma(head, length);
}

/* If the file was renamed, the guest's VMID survives only in its volume names. */
static RestoreSource *open_file(const ImportSourceRef *from, const char *id, const Job *job,
                                GError **error)
{
    guint8 head[sizeof VMA_MAGIC];
    g_autofree char *name = g_path_get_basename(from->file->name), *group = NULL;
    g_autoptr(ImportInput) input = import_input_open_file(from->file, FALSE, error);
    if (!input)
        return wire_fail_prefix_null(error, "%s: ", name);

    const gssize length = import_input_read(input, head, sizeof head, error);
    g_clear_pointer(&input, import_input_close);
    if (length < 0)
        return wire_fail_prefix_null(error, "%s: ", name);

    gint64 time;
    (void)vzdump_name_split(name, &group, &time, NULL);
    return open_vzdump_as_guest_source(NULL, from->file, name, is_vma(head, (size_t)length),
                                       group, job, error);
}

const ImportFormat import_format_vzdump = {.name = "vzdump",
                                           .noun = "a vzdump archive",
                                           .recognise = looks_like_vzdump_archive,
                                           .open = open_file};
