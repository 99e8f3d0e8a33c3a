#include "backend/formats/format.h"

#include "backend/base/error.h"
#include "backend/formats/input.h"

static void import_entry_free(gpointer data)
{
    ImportEntry *entry = data;
    g_free(entry->id);
    g_free(entry->name);
    g_free(entry->problem);
    g_clear_pointer(&entry->spec, guest_spec_free);
    g_free(entry);
}

ImportEntry *import_guest_list_append(GPtrArray *entries, const char *id, const char *name,
                                      GuestKind kind)
{
    ImportEntry *entry = g_new(ImportEntry, 1);
    *entry = (ImportEntry){g_strdup(id), g_strdup(name), kind};
    g_ptr_array_add(entries, entry);
    return entry;
}

const ImportFormat *import_format_detect(ImportFile *file, GError **error)
{
    static const ImportFormat *const formats[] = {&import_format_vzdump, &import_format_ova,
                                                  &import_format_ovf, &import_format_vmx};

    const size_t length = (size_t)MIN(file->size, IMPORT_HEAD);
    g_autofree guint8 *head = g_malloc0(IMPORT_HEAD);
    if (!length)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "%s is empty", file->name);
    if (!import_file_read(file, 0, head, length, error))
        return NULL;

    /* A compressed file that is not a vzdump archive is treated as a disk. */
    if (import_input_is_compressed(head, length)) {
        g_autoptr(ImportInput) input = import_input_open_file(file, FALSE, error);
        if (!input)
            return wire_fail_prefix_null(error, "%s: ", file->name);
        import_input_allow_trailing_bytes(input, NULL);

        g_autofree guint8 *plain = g_malloc(IMPORT_HEAD);
        const gssize got = import_input_read(input, plain, IMPORT_HEAD, error);
        if (got < 0)
            return wire_fail_prefix_null(error, "%s: ", file->name);
        if (import_format_vzdump.recognise(plain, (size_t)got))
            return &import_format_vzdump;
    }

    for (size_t i = 0; i < G_N_ELEMENTS(formats); i++)
        if (formats[i]->recognise(head, length))
            return formats[i];
    return &import_format_disk; /* fall back to a raw disk, which has no signature */
}

GPtrArray *import_list_source_guests(const ImportFormat *format, const ImportSourceRef *from,
                                     const Job *job, GError **error)
{
    g_autoptr(GPtrArray) entries = g_ptr_array_new_with_free_func(import_entry_free);
    if (format->list)
        return format->list(from, entries, job, error) ? g_steal_pointer(&entries) : NULL;

    g_autoptr(RestoreSource) source = format->open(from, NULL, job, error);
    if (!source)
        return NULL;

    const GuestSpec *spec = source->spec;
    const char *name = spec->name ? spec->name : source->name;
    ImportEntry *entry = import_guest_list_append(entries, name, name, spec->kind);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        entry->size +=
            restore_source_get_disk_file_name(source, disk) ? (guint64)disk->size : 0;
    return g_steal_pointer(&entries);
}
