#include "backend/guest/backup/source.h"

gpointer restore_source_new(size_t size, const RestoreSourceOps *ops, const char *name)
{
    RestoreSource *source = g_malloc0(size);
    source->ops = ops;
    source->name = g_strdup(name);
    source->contents = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    source->warnings = g_ptr_array_new_with_free_func(g_free);
    source->changes = g_ptr_array_new_with_free_func(g_free);
    source->refusals = g_ptr_array_new_with_free_func(g_free);
    return source;
}

void restore_source_free(RestoreSource *source)
{
    if (!source)
        return;

    if (source->ops->clear)
        source->ops->clear(source);
    g_clear_pointer(&source->spec, guest_spec_free);
    g_hash_table_unref(source->contents);
    g_ptr_array_unref(source->warnings);
    g_ptr_array_unref(source->changes);
    g_ptr_array_unref(source->refusals);
    g_strfreev(source->id_map);
    g_free(source->proxmox_config);
    g_free(source->firewall);
    g_free(source->cluster_firewall);
    g_bytes_unref(source->nvram);
    g_bytes_unref(source->tpm);
    g_free(source->native);
    g_free(source->name);
    g_free(source);
}

const char *restore_source_get_disk_file_name(const RestoreSource *source,
                                              const GuestDiskSpec *disk)
{
    return g_hash_table_lookup(source->contents, disk);
}

void restore_source_set_disk_file(RestoreSource *source, GuestDiskSpec *disk, char *name,
                                  guint64 size)
{
    GUEST_SET(disk, size, (gint64)size);
    g_hash_table_insert(source->contents, disk, name);
}

void restore_source_add_warning(RestoreSource *source, const char *format, ...)
{
    g_ptr_array_add(source->warnings, TEXT_FROM_ARGUMENTS(format));
}

void restore_source_log_config_change(RestoreSource *source, const char *format, ...)
{
    g_ptr_array_add(source->changes, TEXT_FROM_ARGUMENTS(format));
}
