#include "agent/import/appliance.h"

#include "agent/storage/images.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/formats/boot_probe.h"
#include "backend/formats/efi_boot.h"
#include "backend/formats/foreign_vm.h"
#include "backend/formats/input.h"
#include "backend/storage/block/disk_io.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/image/download.h"

#include <sys/stat.h>
#include <unistd.h>

enum { PIECE = 1 << 20 };

static gboolean write_iso(ImportFile *iso, int file, const Job *job, GError **error)
{
    g_autoptr(ImportInput) input = import_input_open_file(iso, FALSE, error);
    g_autofree guint8 *piece = g_malloc(PIECE);
    gboolean written = ftruncate(file, 0) == 0;
    if (!input)
        return FALSE;

    for (gssize got = PIECE; written && got == PIECE;) {
        if (!job_may_continue(job, error))
            return FALSE;
        got = import_input_read(input, piece, PIECE, error);
        if (got < 0)
            return FALSE;
        written = io_write_all(file, piece, (size_t)got);
    }

    if (!written || fchmod(file, 0644) != 0 || fsync(file) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "cannot copy %s to the storage for ISOs", iso->name);
    return TRUE;
}

static char *move_iso_into_storage(const json_t *catalog, const char *part, const char *stem,
                                   const Job *job, GError **error)
{
    g_autofree char *sum = storage_file_checksum(part, "", job, error);
    if (!sum)
        return NULL;

    StorageConfig storage;
    g_autofree char *name = g_strdup_printf("%.64s-%.16s.iso", stem, sum);
    g_autofree char *volume = NULL, *path = NULL;
    if (!images_resolve_destination(catalog, NULL, name, FALSE, &storage, &volume, &path,
                                    error))
        return NULL;
    if (!g_file_test(path, G_FILE_TEST_EXISTS) &&
        !storage_files_rename_durably(part, path, error))
        return NULL;

    job_log(job, "the VM's ISO is stored as %s:%s", storage.name, volume);
    return g_strconcat(storage.name, ":", volume, NULL);
}

char *import_appliance_copy_iso(const json_t *catalog, ImportFile *iso, const Job *job,
                                GError **error)
{
    StorageConfig storage;
    g_autofree char *stem = g_path_get_basename(iso->name), *volume = NULL, *path = NULL;
    stem[strcspn(stem, ".")] = '\0';

    if (!images_resolve_destination(catalog, NULL, "appliance.iso", FALSE, &storage, &volume,
                                    &path, error))
        return NULL;

    g_autofree char *part = storage_files_temporary_path(path);
    g_auto(Descriptor) file = storage_lock_partial_file(part, job, error);
    if (file < 0)
        return NULL;

    job_report_progress(job, -1, "copying the ISO");
    char *stored = NULL;
    if (write_iso(iso, file, job, error))
        stored = move_iso_into_storage(catalog, part, stem, job, error);

    if (storage_fd_matches_path(file, part))
        (void)unlink(part);
    return stored;
}

static gboolean read_disk_bytes(gpointer reader, guint64 offset, void *data, size_t length)
{
    return disk_reader_read(reader, offset, data, length, NULL);
}

/* Returns FALSE if the disk has no EFI system partition. */
static gboolean add_uefi_entry_for_disk(RestoreSource *source, GuestSpec *spec,
                                        const GuestDiskSpec *disk, const Job *job)
{
    g_auto(DiskReader) reader = {0};
    g_autoptr(GError) failure = NULL;
    g_autofree guint8 *head = g_malloc0(BOOT_PROBE_HEAD);
    if (!disk_reader_open_volume(&reader, &disk->address, NULL, job, &failure) ||
        !disk_reader_read(&reader, 0, head, BOOT_PROBE_HEAD, &failure))
        restore_source_add_warning(source, "cannot check how disk %s boots: %s", disk->name,
                                   failure->message);

    const BootLayout layout = boot_probe_parse_partitions(head);
    if (g_strcmp0(spec->bios, "ovmf") != 0) {
        if (!layout.uefi_only)
            return TRUE;
        if (!foreign_vm_from_source_or_null(source)->firmware_undecided) {
            restore_source_add_warning(
                source,
                "the VM has a BIOS, but disk %s is partitioned only for UEFI: if "
                "it does not boot, import it again with --set bios=ovmf",
                disk->name);
            return TRUE;
        }
        foreign_vm_switch_to_uefi(source, spec);
    }

    g_autofree char *loader =
        layout.efi_offset
            ? boot_probe_find_efi_loader(read_disk_bytes, &reader, layout.efi_offset)
            : NULL;
    g_autoptr(GBytes) entry = loader ? efi_boot_entry_new(loader) : NULL;
    if (entry && foreign_vm_set_uefi_variables(source, entry))
        restore_source_log_config_change(source, "the VM gets a UEFI boot entry for %s",
                                         loader);
    return layout.efi_offset != 0;
}

void import_appliance_ensure_uefi_entry(RestoreSource *source, GuestSpec *spec, const Job *job)
{
    g_autoptr(GBytes) variables = source->nvram ? efi_boot_read_variables(source->nvram) : NULL;
    if ((source->nvram && (!variables || efi_boot_has_entry(variables))) ||
        !(g_strcmp0(spec->bios, "ovmf") == 0 || foreign_vm_from_source_or_null(source)))
        return;
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!disk->cdrom && !disk->seed && !disk->passthrough &&
            add_uefi_entry_for_disk(source, spec, disk, job))
            return;
}
