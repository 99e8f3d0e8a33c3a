#include "backend/formats/vmdk/vmdk.h"

#include "backend/base/bytes.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/formats/vmdk/extent.h"
#include "backend/formats/vmdk/format.h"
#include "backend/formats/vmx/text.h"

#include <string.h>

enum { RANGE_MAX = 8 << 20 }; /* bytes after which a search for data returns a range */

typedef struct {
    char *name; /* the extent's file name; NULL if it is in this VMDK file itself, or zeros */
    enum { ZERO, FLAT, SPARSE } type;
    guint64 begin, size; /* in the disk */
    guint64 start;       /* file offset of a flat extent */
} Extent;

typedef struct {
    ImportFile *file;
    VmxText *descriptor;
    GArray *extents;
    guint64 size;
    const Extent *current;
    VmdkExtent *open; /* the open handle of the extent `current`; may be NULL */
} Layer;

static void close_current_extent(Layer *layer)
{
    g_clear_pointer(&layer->open, vmdk_extent_free);
    layer->current = NULL;
}

static void vmdk_layer_free(gpointer data)
{
    Layer *layer = data;
    close_current_extent(layer);
    ARRAY_EACH (Extent, extent, layer->extents)
        g_free(extent->name);
    g_array_unref(layer->extents);
    vmx_text_free(layer->descriptor);
    import_file_unref(layer->file);
    g_free(layer);
}

/* ---- descriptors ---- */

gboolean vmdk_has_header(const guint8 *head, size_t length)
{
    if (vmdk_extent_is_sparse(head, length))
        return TRUE;
    g_autoptr(VmxText) text = vmx_text_parse_head((const char *)head, length);
    return vmx_text_get(text, NULL, "createType") != NULL;
}

static gboolean add_extent(Layer *layer, Extent extent, guint64 sectors, GError **error)
{
    if (layer->extents->len == VMDK_EXTENTS_MAX || sectors > VMDK_SECTORS_MAX ||
        layer->size / VMDK_SECTOR + sectors > VMDK_SECTORS_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "%s is larger than 64 TiB, or has more than %d extents",
                         layer->file->name, VMDK_EXTENTS_MAX);

    extent.name = g_strdup(extent.name);
    extent.begin = layer->size;
    extent.size = sectors * VMDK_SECTOR;
    layer->size += extent.size;
    g_array_append_val(layer->extents, extent);
    return TRUE;
}

/* Parses an extent line: RW 4192256 FLAT "web-f001.vmdk" 0 */
static gboolean parse_extent_line(Layer *layer, const GRegex *form, const char *line,
                                  GError **error)
{
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(form, line, 0, &match))
        return wire_fail(error, WIRE_ERROR_PARSE, "%s is damaged, in the line: %.100s",
                         layer->file->name, line);

    g_autofree char *sectors = g_match_info_fetch(match, 1),
                    *type = g_match_info_fetch(match, 2), *name = g_match_info_fetch(match, 3),
                    *start = g_match_info_fetch(match, 4);
    Extent extent = {.name = name ? name : (char *)(gintptr) ""};
    if (g_regex_match_simple("^(FLAT|VMFS)$", type, G_REGEX_CASELESS, 0)) {
        extent.type = FLAT;
        extent.start = g_ascii_strtoull(start ? start : "", NULL, 10) * VMDK_SECTOR;
    } else if (g_regex_match_simple("^(VMFS|SE)?SPARSE$", type, G_REGEX_CASELESS, 0)) {
        extent.type = SPARSE;
    } else if (g_ascii_strcasecmp(type, "ZERO") != 0) {
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s refers to a device (%s) and has no data: copy the disk with "
                         "'vmkfstools -i', or remove it from the VM",
                         layer->file->name, type);
    }

    return add_extent(layer, extent, g_ascii_strtoull(sectors, NULL, 10), error);
}

static gboolean read_extents(Layer *layer, GError **error)
{
    g_autoptr(GRegex) form = g_regex_new("^(?:RW|RDONLY)\\s+(\\d{1,15})\\s+(\\w+)(?:\\s+\"([^"
                                         "\"]*)\"(?:\\s+(\\d{1,15}))?)?(?!\\S)",
                                         G_REGEX_CASELESS | G_REGEX_RAW, 0, NULL);
    PTR_EACH (const char, line, layer->descriptor->lines)
        if (!parse_extent_line(layer, form, line, error))
            return FALSE;
    return TRUE;
}

static gboolean fail_not_vmdk_descriptor(const Layer *layer, GError **error)
{
    return wire_fail(
        error, WIRE_ERROR_PARSE,
        "%s is not the descriptor of a VMDK: use the small .vmdk file that names it",
        layer->file->name);
}

/* Ignores the extent's file name in the embedded descriptor: the file may have been renamed. */
static gboolean read_monolithic_sparse(Layer *layer, const guint8 *head, GError **error)
{
    const guint64 at = bytes_get_le(head + VMDK_DESCRIPTOR, 8),
                  sectors = bytes_get_le(head + VMDK_DESCRIPTOR_SIZE, 8);
    if (memcmp(head, VMDK_MAGIC, strlen(VMDK_MAGIC)) != 0 || at > VMDK_SECTORS_MAX)
        return fail_not_vmdk_descriptor(layer, error);

    const size_t length = MIN(sectors, VMX_TEXT_MAX / VMDK_SECTOR) * VMDK_SECTOR;
    g_autofree char *text = g_malloc(length + 1);
    if (!import_file_read(layer->file, at * VMDK_SECTOR, text, length, error))
        return FALSE;

    layer->descriptor = vmx_text_parse(layer->file->name, text, length, error);
    if (!layer->descriptor)
        return FALSE;
    if (!layer->descriptor->lines->len)
        return fail_not_vmdk_descriptor(layer, error);
    if (layer->descriptor->lines->len > 1 ||
        !strstr(layer->descriptor->lines->pdata[0], " SPARSE "))
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is refused: it is a monolithic sparse VMDK whose descriptor lists "
                         "other extents",
                         layer->file->name);

    return add_extent(layer, (Extent){.type = SPARSE}, bytes_get_le(head + VMDK_CAPACITY, 8),
                      error);
}

static gboolean read_vmdk_descriptor(Layer *layer, GError **error)
{
    guint8 head[VMDK_SECTOR] = {0};
    if (!import_file_read(layer->file, 0, head, MIN(layer->file->size, sizeof head), error))
        return FALSE;
    if (vmdk_extent_is_sparse(head, sizeof head))
        return read_monolithic_sparse(layer, head, error);

    g_autoptr(GBytes) bytes = import_file_load(layer->file, VMX_TEXT_MAX, error);
    if (!bytes)
        return FALSE;

    layer->descriptor = vmx_text_parse(layer->file->name, g_bytes_get_data(bytes, NULL),
                                       g_bytes_get_size(bytes), error);
    if (!layer->descriptor)
        return FALSE;
    return read_extents(layer, error);
}

/* A flat extent may have any content, so only its .vmdk name distinguishes it from unrelated
 * files. A missing file, or one outside the import directory, is reported first. */
static ImportFile *open_referenced_vmdk(const ImportFile *descriptor, const char *name,
                                        gboolean beside, GError **error)
{
    g_autoptr(ImportFile) file = import_file_open_sibling(descriptor, name, error);
    if (!file || file->origin->ops->open_absolute)
        return g_steal_pointer(&file);

    g_autofree char *clean = import_normalize_relative_path(name);
    if (!clean || (beside && strchr(clean, '/')) ||
        !g_regex_match_simple("\\.vmdk\\z", clean, G_REGEX_CASELESS | G_REGEX_RAW, 0))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "%s is not read, since it is not a .vmdk file in the same "
                              "folder: if it is a whole disk, import that file itself",
                              name);
    return g_steal_pointer(&file);
}

static ImportFile *open_extent(const Layer *layer, const Extent *extent, GError **error)
{
    if (!extent->name)
        return import_file_ref(layer->file);

    ImportFile *file = open_referenced_vmdk(layer->file, extent->name, TRUE, error);
    if (!file)
        return wire_fail_prefix_null(error, "cannot open an extent of %s: ", layer->file->name);
    return file;
}

/* Returns whether the extent is named after the descriptor, as web-flat.vmdk and web-s001.vmdk
 * are after web.vmdk. */
static gboolean extent_name_matches_descriptor(const ImportFile *extent,
                                               const ImportFile *descriptor)
{
    const char *dot = strrchr(descriptor->name, '.');
    const size_t stem = dot ? (size_t)(dot - descriptor->name) : strlen(descriptor->name);
    return extent == descriptor ||
           (g_ascii_strncasecmp(extent->name, descriptor->name, stem) == 0 &&
            extent->name[stem] == '-');
}

static gboolean check_and_measure_extents(Vmdk *vmdk, const Layer *layer, GError **error)
{
    if (vmx_text_get(layer->descriptor, "encryption", "keySafe"))
        return wire_fail(error, WIRE_ERROR_PARSE, "%s is encrypted: decrypt the VM in VMware",
                         layer->file->name);

    ARRAY_EACH (const Extent, extent, layer->extents) {
        if (extent->type == ZERO)
            continue;

        g_autoptr(ImportFile) file = open_extent(layer, extent, error);
        if (!file)
            return FALSE;
        if (extent->type == FLAT && file->size < extent->start + extent->size)
            return import_fail_truncated(file->name, error);

        if (!vmdk->extent)
            vmdk->extent = wire_text_sanitize(file->name, -1, FALSE);
        if (!vmdk->misnamed_extent && !extent_name_matches_descriptor(file, layer->file))
            vmdk->misnamed_extent = wire_text_sanitize(file->name, -1, FALSE);
        vmdk->stored += extent->type == FLAT ? extent->size : file->size;
    }
    return TRUE;
}

/* A VMDK's content ID (CID) changes on write, so this detects a modified parent image. */
static gboolean check_parent_cid(const Layer *child, const Layer *parent, GError **error)
{
    const char *wanted = vmx_text_get(child->descriptor, NULL, "parentCID"),
               *found = vmx_text_get(parent->descriptor, NULL, "CID");
    return (wanted && found &&
            g_ascii_strtoull(wanted, NULL, 16) == g_ascii_strtoull(found, NULL, 16)) ||
           wire_fail(error, WIRE_ERROR_PARSE,
                     "%s was changed after its snapshot %s was taken, so the two no longer "
                     "match: copy both again, or repair the snapshots in VMware",
                     parent->file->name, child->file->name);
}

/* Verifies that a VMDK without a parent file name is not a snapshot delta. VirtualBox refers to
 * a parent only by UUID. */
static gboolean check_base_vmdk_is_not_snapshot(const Layer *layer, GError **error)
{
    const char *uuid = vmx_text_get(layer->descriptor, "ddb", "uuid.parent");
    if (uuid && uuid[strspn(uuid, "{0-}")])
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "%s is a snapshot of VirtualBox, and has only the changes to another "
                         "disk: export the VM as an OVA, or make one file of both with "
                         "'VBoxManage clonemedium'",
                         layer->file->name);
    return !vmx_text_get(layer->descriptor, NULL, "parentCID") ||
           vmx_text_equals(layer->descriptor, NULL, "parentCID", "ffffffff") ||
           wire_fail(error, WIRE_ERROR_PARSE,
                     "%s is a snapshot, but does not name its parent disk", layer->file->name);
}

static gboolean load_vmdk_layer_chain(Vmdk *vmdk, ImportFile *file, const Layer *child,
                                      GError **error)
{
    if (vmdk->layers->len == VMDK_LAYERS_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "%s has more than %d snapshots: delete them in VMware, which keeps "
                         "the VM's present state",
                         file->name, VMDK_LAYERS_MAX - 1);

    Layer *layer = g_new(Layer, 1);
    *layer =
        (Layer){import_file_ref(file), .extents = g_array_new(FALSE, FALSE, sizeof(Extent))};
    g_ptr_array_add(vmdk->layers, layer);

    if (!read_vmdk_descriptor(layer, error))
        return FALSE;
    if (!check_and_measure_extents(vmdk, layer, error))
        return FALSE;
    if (child && !check_parent_cid(child, layer, error))
        return FALSE;

    const char *name = vmx_text_get(layer->descriptor, NULL, "parentFileNameHint");
    if (!name)
        return check_base_vmdk_is_not_snapshot(layer, error);

    g_autoptr(ImportFile) parent = open_referenced_vmdk(file, name, FALSE, error);
    if (!parent)
        return wire_fail_prefix(error, "%s depends on a parent disk: ", file->name);
    return load_vmdk_layer_chain(vmdk, parent, layer, error);
}

Vmdk *vmdk_open(ImportFile *file, GError **error)
{
    Vmdk *vmdk = g_new0(Vmdk, 1);
    vmdk->layers = g_ptr_array_new_with_free_func(vmdk_layer_free);
    if (!load_vmdk_layer_chain(vmdk, file, NULL, error)) {
        vmdk_free(vmdk);
        return NULL;
    }

    vmdk->size = ((Layer *)vmdk->layers->pdata[0])->size;
    return vmdk;
}

void vmdk_free(Vmdk *vmdk)
{
    if (!vmdk)
        return;
    g_ptr_array_unref(vmdk->layers);
    g_free(vmdk->extent);
    g_free(vmdk->misnamed_extent);
    g_free(vmdk);
}

/* ---- views ---- */

typedef struct {
    ImportFile base;
    Vmdk *vmdk;
    guint first;
    gboolean alone;
} View;

static gboolean switch_to_extent(Layer *layer, const Extent *extent, GError **error)
{
    close_current_extent(layer);

    if (extent->type != ZERO) {
        g_autoptr(ImportFile) file = open_extent(layer, extent, error);
        if (!file)
            return FALSE;
        layer->open =
            vmdk_extent_open(file, extent->type == FLAT, extent->start, extent->size, error);
        if (!layer->open)
            return FALSE;
    }

    layer->current = extent;
    return TRUE;
}

static gboolean map_offset_in_vmdk_layer(Layer *layer, guint64 offset, guint64 wanted,
                                         VmdkRun *run, GError **error)
{
    if (offset >= layer->size) {
        *run = (VmdkRun){VMDK_ZEROS, wanted};
        return TRUE;
    }

    const Extent *extent = layer->current;
    if (!extent || offset < extent->begin)
        extent = &g_array_index(layer->extents, Extent, 0);
    while (offset >= extent->begin + extent->size)
        extent++;

    if (extent != layer->current && !switch_to_extent(layer, extent, error))
        return FALSE;

    wanted = MIN(wanted, extent->begin + extent->size - offset);
    *run = (VmdkRun){VMDK_ZEROS, wanted};
    if (layer->open &&
        !vmdk_extent_map_offset(layer->open, offset - extent->begin, wanted, run, error))
        return FALSE;
    run->length = MIN(run->length, wanted);
    return TRUE;
}

/* Maps offset in the topmost layer that has it allocated. */
static gboolean map_offset_in_vmdk_chain(const View *view, guint64 offset, guint64 wanted,
                                         VmdkRun *run, GError **error)
{
    const GPtrArray *layers = view->vmdk->layers;
    *run = (VmdkRun){VMDK_ABSENT, wanted};
    for (guint i = view->first; i < layers->len && run->kind == VMDK_ABSENT; i++) {
        if (!map_offset_in_vmdk_layer(layers->pdata[i], offset, run->length, run, error))
            return FALSE;
        if (view->alone)
            break;
    }
    return TRUE;
}

static gboolean vmdk_chain_read_data(ImportFile *file, guint64 offset, void *data,
                                     size_t length, GError **error)
{
    VmdkRun run = {0};
    for (size_t done = 0; done < length; done += run.length) {
        if (!map_offset_in_vmdk_chain((View *)file, offset + done, length - done, &run, error))
            return FALSE;
        if (run.kind != VMDK_DATA)
            memset((char *)data + done, 0, run.length);
        else if (!import_file_read(run.file, run.at, (char *)data + done, run.length, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean vmdk_chain_find_next_data_range(ImportFile *file, guint64 offset,
                                                guint64 *begin, guint64 *end, GError **error)
{
    const View *view = (View *)file;
    guint64 first = offset;
    for (VmdkRun run; offset < file->size && offset - first < RANGE_MAX; offset += run.length) {
        if (!map_offset_in_vmdk_chain(
                view, offset, MIN(file->size - offset, (guint64)RANGE_MAX << 4), &run, error))
            return FALSE;
        if (run.kind == VMDK_DATA || (view->alone && run.kind == VMDK_ZEROS))
            continue;
        if (offset > first)
            break;
        first = offset + run.length;
    }

    *begin = first;
    *end = offset;
    return TRUE;
}

static void close_extents_of_vmdk_chain(ImportFile *file)
{
    PTR_EACH (Layer, layer, ((View *)file)->vmdk->layers)
        close_current_extent(layer);
}

ImportFile *vmdk_open_layer(Vmdk *vmdk, guint layer, gboolean alone)
{
    static const ImportFileOps ops = {vmdk_chain_read_data, vmdk_chain_find_next_data_range,
                                      close_extents_of_vmdk_chain};

    const Layer *top = vmdk->layers->pdata[0];
    View *view = import_file_new(sizeof *view, &ops, top->file->name, vmdk->size);
    view->vmdk = vmdk;
    view->first = layer;
    view->alone = alone;
    return &view->base;
}
