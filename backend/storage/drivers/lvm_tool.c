#include "backend/storage/drivers/lvm_tool.h"

#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <string.h>

/* Every LVM metadata change holds a shared lock on this file. */
#define LOCK "/run/gantry-lvm.lock"

#define NOT_BLANK "the device is not blank: if nobody needs its data, run 'wipefs --all' on it"

/* The first match wins. */
static const StorageToolError known[] = {
    {"nsufficient free space", WIRE_ERROR_STORAGE, "the volume group is full"},
    {"exceeds maximum metadata size", WIRE_ERROR_STORAGE,
     "the volume group's metadata is full: delete snapshots, or move disks to another storage"},
    {"duplicate", WIRE_ERROR_UNAVAILABLE,
     "LVM sees a disk of the volume group more than once: set up multipath for it"},
    {"Aborted wiping", WIRE_ERROR_STATE, NOT_BLANK},
    {"is partitioned", WIRE_ERROR_STATE, NOT_BLANK},
    {"is already in volume group", WIRE_ERROR_STATE, "the device has another volume group"},
    {"Multiple VGs found with the same name", WIRE_ERROR_UNAVAILABLE,
     "another volume group has the same name, probably a guest's: find its disk with pvs, and "
     "reject that disk with global_filter in /etc/lvm/lvm.conf"},
    {"Volume group \"", WIRE_ERROR_UNAVAILABLE,
     "this node has no such volume group: vgs lists the existing ones"},
    {"Failed to find logical volume", WIRE_ERROR_NOT_FOUND, "the volume does not exist"},
    {"already exists in volume group", WIRE_ERROR_STATE, "it is there already"},
    {"in use", WIRE_ERROR_BUSY, "a guest or a program has it open"},
    {"matches existing size", WIRE_ERROR_STATE, "it has that size already"},
    {"/dev/mapper/control", WIRE_ERROR_UNAVAILABLE, "this node's kernel has no device mapper"},
    {NULL},
};

gboolean lvm_run(const StorageConfig *storage, const char *const *argv, char **output,
                 GError **error)
{
    return storage_command_run(storage, known, argv, STORAGE_TOOL_QUERY, output, error);
}

gboolean lvm_run_metadata_change(const StorageConfig *storage, guint seconds,
                                 const char *const *argv, GError **error)
{
    g_autofree char *limit = g_strdup_printf("%u", seconds);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    int lock = open(LOCK, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    io_close(&lock);

    g_strv_builder_add_many(builder, "setsid", "-fw", "flock", "-so", LOCK, NULL);
    if (seconds)
        g_strv_builder_add_many(builder, "timeout", "--signal=KILL", limit, NULL);
    g_strv_builder_addv(builder, (const char **)(gintptr)argv);

    g_auto(GStrv) all = g_strv_builder_end(builder);
    return storage_command_run(storage, known, (const char *const *)all, STORAGE_TOOL_CHANGE,
                               NULL, error);
}

int lvm_take_change_lock(void)
{
    return lock_file(LOCK, LOCK_SH);
}

void lvm_wait_for_changes_to_finish(void)
{
    int lock = lock_file(LOCK, LOCK_EX);
    io_close(&lock);
}

/* Without log/report_command_log=0, LVM puts its errors in the report instead of on stderr. */
json_t *lvm_report(const StorageConfig *storage, const char *program, const char *fields,
                   const char *about, GError **error)
{
    g_autofree char *output = NULL;
    if (!LVM_RUN(storage, &output, error, program, "--config", "log/report_command_log=0",
                 "--reportformat", "json", "--units", "b", "--nosuffix", "--options", fields,
                 "--", about))
        return NULL;

    g_autoptr(json_t) report = json_loads(output, 0, NULL);
    json_t *rows = json_object_iter_value(
        json_object_iter(json_array_get(json_object_get(report, "report"), 0)));
    if (!json_is_array(rows))
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "storage %s: %s printed no valid report", storage->name, program);
    return json_incref(rows);
}

const json_t *lvm_find_row(const json_t *rows, const char *volume)
{
    return wire_array_find(rows, "lv_name", volume);
}

const char *lvm_row_text(const json_t *row, const char *field)
{
    return wire_get_string(row, field, "");
}

double lvm_row_field_as_number(const json_t *row, const char *field)
{
    return g_ascii_strtod(lvm_row_text(row, field), NULL);
}

/* The area must hold the old metadata beside the new, so LVM counts only half of it. */
double lvm_row_metadata_fullness(const json_t *row)
{
    const double usable = lvm_row_field_as_number(row, "vg_mda_size") / 2;
    if (usable <= 0)
        return 0;
    return MAX(1 - lvm_row_field_as_number(row, "vg_mda_free") / usable, 0);
}

/* LVM's own 1 MiB holds about 4,500 segments, or 1,000 thin volumes. */
char *lvm_format_metadata_option(guint64 size)
{
    enum { SHARE = 128, MEBIBYTES_MAX = 32 };
    const guint64 mebibytes = CLAMP((size >> 20) / SHARE, 1, MEBIBYTES_MAX);
    return g_strdup_printf("--metadatasize=%" G_GUINT64_FORMAT "m", mebibytes);
}

const char *lvm_group_name(const StorageConfig *storage)
{
    return wire_get_string(storage->parameters, "group", "");
}

char *lvm_full_name(const StorageConfig *storage, const char *volume)
{
    return g_strdup_printf("%s/%s", lvm_group_name(storage), volume);
}

char *lvm_device_path(const StorageConfig *storage, const char *volume)
{
    return g_strdup_printf("/dev/%s/%s", lvm_group_name(storage), volume);
}

char *lvm_volume_name_for_path(const StorageConfig *storage, const char *location)
{
    g_autofree char *prefix = lvm_device_path(storage, "");
    return g_str_has_prefix(location, prefix) ? g_strdup(location + strlen(prefix)) : NULL;
}

char *lvm_volume_path(const StorageConfig *storage, const char *volume, StorageFormat format)
{
    return lvm_device_path(storage, volume);
}
