/* The formats OVF and OVA: a descriptor with its files, in a folder or in a tar. */
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/base/text_file.h"
#include "backend/formats/format.h"
#include "backend/formats/ovf/ova.h"
#include "backend/formats/ovf/package.h"
#include "backend/formats/ovf/system.h"

#include <string.h>

enum { SYSTEMS_MAX = 256 };

typedef struct {
    ImportOrigin *package;
    ImportFile *descriptor;
    OvfXml *xml;
    GPtrArray *systems; /* of xmlNode */
    gboolean is_signed;
} Envelope;

static void ovf_envelope_clear(Envelope *envelope)
{
    g_clear_pointer(&envelope->systems, g_ptr_array_unref);
    xmlFreeDoc(envelope->xml);
    import_file_unref(envelope->descriptor);
    import_origin_unref(envelope->package);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Envelope, ovf_envelope_clear)

static void find_systems(const xmlNode *parent, GPtrArray *systems)
{
    OVF_EACH (node, parent, NULL)
        if (ovf_xml_has_name(node, "VirtualSystem"))
            g_ptr_array_add(systems, (gpointer)(gintptr)node);
        else if (ovf_xml_has_name(node, "VirtualSystemCollection"))
            find_systems(node, systems);
}

/* Opens the file that is named like the OVF descriptor, but with another extension. Sets *file
 * to NULL if there is none. */
static gboolean open_sibling_with_extension(ImportOrigin *files, const char *descriptor,
                                            const char *ending, ImportFile **file,
                                            GError **error)
{
    const char *dot = strrchr(descriptor, '.');
    g_autofree char *name =
        g_strdup_printf("%.*s%s", (int)(dot ? (size_t)(dot - descriptor) : strlen(descriptor)),
                        descriptor, ending);
    g_autoptr(GError) failure = NULL;
    *file = import_origin_open_file(files, name, &failure);
    return *file || wire_error_code(failure) == WIRE_ERROR_NOT_FOUND ||
           wire_pass(error, &failure);
}

/* manifest: the manifest's name if it may differ from the descriptor's, else NULL. */
static gboolean open_ovf_envelope(Envelope *envelope, ImportOrigin *files, const char *name,
                                  const char *manifest, GError **error)
{
    g_autoptr(ImportFile) sums = NULL, certificate = NULL;
    if (!open_sibling_with_extension(files, name, ".cert", &certificate, error))
        return FALSE;
    if (!open_sibling_with_extension(files, name, ".mf", &sums, error))
        return FALSE;
    if (!sums && manifest) {
        sums = import_origin_open_file(files, manifest, error);
        if (!sums)
            return FALSE;
    }

    envelope->package = ovf_package_open(files, sums, error);
    if (!envelope->package)
        return FALSE;
    envelope->descriptor = import_origin_open_file(envelope->package, name, error);
    if (!envelope->descriptor)
        return FALSE;

    g_autoptr(GBytes) bytes = import_file_load(envelope->descriptor, OVF_XML_MAX, error);
    if (!bytes)
        return FALSE;
    if (!ovf_package_verify(envelope->package, NULL, error))
        return FALSE;
    envelope->xml =
        ovf_xml_parse(name, g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes), error);
    if (!envelope->xml)
        return FALSE;

    const xmlNode *root = xmlDocGetRootElement(envelope->xml);
    envelope->is_signed = certificate != NULL;
    envelope->systems = g_ptr_array_new();
    if (ovf_xml_has_name(root, "Envelope"))
        find_systems(root, envelope->systems);

    if (envelope->systems->len > SYSTEMS_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT, "%s has more than %d VMs", name, SYSTEMS_MAX);
    if (!envelope->systems->len)
        return wire_fail(error, WIRE_ERROR_PARSE, "%s describes no VM", name);
    return TRUE;
}

static gboolean open_envelope_from_ovf_or_ova(Envelope *envelope, ImportFile *file,
                                              GError **error)
{
    guint8 head[OVA_BLOCK] = {0};
    if (!import_file_read(file, 0, head, MIN(file->size, sizeof head), error))
        return FALSE;

    if (!ova_is_tar(head, sizeof head)) {
        if (!file->origin)
            return wire_fail(error, WIRE_ERROR_PARAMS,
                             "the OVF file %s was not opened from a directory, so "
                             "its disk files can't be found",
                             file->name);
        return open_ovf_envelope(envelope, file->origin, file->name, NULL, error);
    }

    g_autoptr(ImportOrigin) ova = ova_open(file, error);
    if (!ova)
        return FALSE;

    const char *descriptor = ova_find_by_suffix(ova, ".ovf");
    if (!descriptor)
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is not an OVA: it is a tar archive without an .ovf file",
                         file->name);
    return open_ovf_envelope(envelope, ova, descriptor, ova_find_by_suffix(ova, ".mf"), error);
}

/* Prefers the name to the id, since ovftool gives every VM the id "vm". */
static char *virtual_system_name(const Envelope *envelope, guint position)
{
    const xmlNode *system = envelope->systems->pdata[position];
    const char *name = ovf_xml_text(system, "Name"), *id = ovf_xml_attribute(system, "id");
    name = name ? name : id ? id : "vm";
    return wire_text_sanitize(name, (gssize)strnlen(name, 200), FALSE);
}

static RestoreSource *read_ovf_virtual_system(const Envelope *envelope, guint position,
                                              const char *name, const Job *job, GError **error)
{
    ForeignVm *vm = foreign_vm_new(name);
    g_autoptr(RestoreSource) source = &vm->base;
    vm->package = import_origin_ref(envelope->package);
    source->spec->name =
        guest_spec_own_pointer(source->spec, virtual_system_name(envelope, position));
    if (envelope->is_signed)
        restore_source_add_warning(
            source, "the publisher's signature is not checked, only the checksums");

    if (!ovf_system_read(vm, envelope->systems->pdata[position], envelope->descriptor, job,
                         error))
        return NULL;
    return g_steal_pointer(&source);
}

/* An entry's id is the VM's position in the file, from 1: names and OVF ids may repeat. */
static gboolean list_virtual_systems(const ImportSourceRef *from, GPtrArray *entries,
                                     const Job *job, GError **error)
{
    g_auto(Envelope) envelope = {0};
    if (!open_envelope_from_ovf_or_ova(&envelope, from->file, error))
        return FALSE;

    for (guint i = 0; i < envelope.systems->len; i++) {
        g_autoptr(GError) failure = NULL;
        g_autofree char *id = g_strdup_printf("%u", i + 1),
                        *name = virtual_system_name(&envelope, i);
        g_autoptr(RestoreSource) source =
            read_ovf_virtual_system(&envelope, i, from->file->name, job, &failure);
        if (!source && envelope.systems->len == 1)
            return wire_pass(error, &failure);

        ImportEntry *entry = import_guest_list_append(entries, id, name, GUEST_KIND_VM);
        entry->problem = source ? NULL : g_strdup(failure->message);
        for (const GuestDiskSpec *disk = source ? source->spec->disks : NULL; disk;
             disk = disk->next)
            entry->size += (guint64)disk->size;
    }
    return TRUE;
}

static RestoreSource *open_vm_by_id(const ImportSourceRef *from, const char *id, const Job *job,
                                    GError **error)
{
    g_auto(Envelope) envelope = {0};
    const guint64 position = id ? ovf_parse_number(id) : 1;
    if (!open_envelope_from_ovf_or_ova(&envelope, from->file, error))
        return NULL;

    if (!position || position > envelope.systems->len)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "%s has no VM %s", from->file->name,
                              id);
    return read_ovf_virtual_system(&envelope, (guint)position - 1, from->file->name, job,
                                   error);
}

/* A license or a DOCTYPE may precede the root element. */
static gboolean looks_like_ovf_descriptor(const guint8 *head, size_t length)
{
    g_autofree char *text = text_file_decode_head((const char *)head, length);
    return g_regex_match_simple("<([\\w.-]+:)?Envelope[\\s>]", text, G_REGEX_RAW, 0);
}

const ImportFormat import_format_ovf = {"ovf", "an OVF", looks_like_ovf_descriptor,
                                        list_virtual_systems, open_vm_by_id};
const ImportFormat import_format_ova = {"ova", "an OVA", ova_is_tar, list_virtual_systems,
                                        open_vm_by_id};
