/* Adding disk images, ISOs and templates to a storage: upload, download-url, aplinfo. */
#include "agent/proxmox/routes/route.h"
#include "backend/wire/values/image_name.h"
#include "backend/wire/values/url.h"

#include <string.h>

static const char *content_type_for_file(const char *name)
{
    static const char *const contents[] = {[IMAGE_UNKNOWN] = NULL,
                                           [IMAGE_DISK] = "import",
                                           [IMAGE_CD] = "iso",
                                           [IMAGE_TEMPLATE] = "vztmpl"};
    return g_str_has_suffix(name, ".img") ? "iso" : contents[image_name_kind(name, NULL)];
}

/* Clients compute the volume's name as Proxmox does. Gantry classifies files by extension,
 * which must agree with the content type under which the client will look for the file. */
static json_t *read_image_params(const ProxmoxCall *call, GError **error)
{
    g_autofree char *name = g_path_get_basename(call->args.filename);
    (void)g_strcanon(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_.-", '_');
    const char *content = call->args.content, *ours = content_type_for_file(name);

    if (ours && !g_str_equal(ours, content))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "content",
                                    "a file named %s must have the content type %s", name,
                                    ours);
    if (!ours && !g_str_equal(content, "import"))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "filename",
                                    "wrong file extension: it is " IMAGE_NAME_ENDINGS);
    if (call->args.checksum_algorithm && !call->args.checksum)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "checksum",
                                    "missing property required by 'checksum-algorithm'");

    size_t stem;
    (void)image_name_kind(name, &stem);
    json_t *params = json_pack("{s:s,s:s,s:s*}", "image", name, "storage", call->args.storage,
                               "checksum", call->args.checksum);
    wire_set_boolean(params, "keep_case", strpbrk(name + stem, G_CSET_A_2_Z) != NULL);
    return params;
}

/* Returns whether to replace or reuse an existing file. Proxmox overwrites on upload and keeps
 * a download with the right checksum, and image builders send the same file on every run. */
static gboolean has_existing_file_to_replace(const ProxmoxCall *call, const json_t *params)
{
    g_autofree char *ending = g_strconcat("/", wire_get_string(params, "image", ""), NULL);
    g_autoptr(json_t) volumes = proxmox_rpc_get_result_field(
        call, "storage.show", json_pack("{s:s}", "storage", call->args.storage), "volumes",
        NULL);
    WIRE_EACH (volume_item, volume, volumes)
        if (g_str_has_suffix(volume.name, ending))
            return TRUE;
    return FALSE;
}

static void add_tls_verification(json_t *params, const ProxmoxCall *call)
{
    wire_set_boolean(params, "insecure", !WIRE_OR(call->args, verify_certificates, TRUE));
}

/* The file is streamed straight into its storage. The task waits for the checksum and the write
 * to disk, and reports why the node rejected the file. */
static json_t *upload_image(const ProxmoxCall *call, GError **error)
{
    const ProxmoxFile *file = call->request->file;
    if (!file)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "filename",
                                    "the file must be sent over HTTPS, as multipart/form-data; "
                                    "over SSH use 'gantry image put'");

    json_t *params = read_image_params(call, error);
    if (!params)
        return NULL;
    wire_set_integer(params, "size", file->size);
    wire_set_boolean(params, "replace", has_existing_file_to_replace(call, params));

    g_autoptr(json_t) stream = proxmox_call_gantryd(call, "image.put", params, error);
    g_autoptr(json_t) steps = json_array();
    if (!stream || !file->send(file, call->node, wire_get_string(stream, "stream", ""), error))
        return NULL;

    proxmox_steps_append_agent_call(steps, NULL, "stream.wait", json_incref(stream));
    return proxmox_start_task_sequence(call, steps, "image.put", error);
}

static json_t *download_image(const ProxmoxCall *call, GError **error)
{
    json_t *params = read_image_params(call, error);
    if (!params)
        return NULL;

    g_autofree char *url = url_normalize(call->args.url);
    wire_set_string(params, "url", url);
    /* Proxmox accepts a weak or missing checksum */
    wire_set_boolean(params, "unchecked", TRUE);
    wire_set_boolean(params, "unpack", call->args.given.compression);
    wire_set_boolean(params, "reuse", has_existing_file_to_replace(call, params));
    add_tls_verification(params, call);
    return proxmox_start_task(call, "image.get", params, call->args.filename, error);
}

static json_t *probe_url(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {
        {"filename", "name"}, {"size", "size"}, {"mimetype", "type"}, PROXMOX_FIELDS_END};

    g_autofree char *url = url_normalize(call->args.url);
    json_t *params = json_pack("{s:s}", "url", url);
    add_tls_verification(params, call);

    g_autoptr(json_t) found = proxmox_rpc_and_wait(call, "image.probe", params, error);
    return proxmox_object_from_gantry(found, fields);
}

/* go-proxmox names a VM's cloud-init CD after its VMID, and deletes it before the VM, or
 * without waiting for the drive to be empty. Any other CD that is in use is left alone. */
gboolean proxmox_eject_cloudinit_iso(const ProxmoxCall *call, const char *id, GError **error)
{
    g_auto(GStrv) parts = g_regex_split_simple(":iso/user-data-([0-9]{3,9})\\.iso$", id, 0, 0);
    if (g_strv_length(parts) < 2)
        return TRUE;

    g_autofree char *path = g_strdup_printf("/nodes/%s/qemu/%s/config", call->node, parts[1]);
    g_autofree char *medium = g_strconcat(id, ",", NULL);
    g_autoptr(json_t) now = json_pack("{s:i}", "current", 1), emptied = json_object();
    g_auto(ProxmoxApiResponse) config = {0}, changed = {0};
    proxmox_api_handle_request(&(ProxmoxRequest){"GET", path, now}, call->agents, &config);

    JSON_MEMBERS (key, value, config.data) {
        const char *text = json_string_value(value);
        if (text && g_str_has_prefix(text, medium) && strstr(text, "media=cdrom") &&
            g_regex_match_simple("^(ide|sata|scsi)[0-9]+$", key, 0, 0))
            wire_set_string(emptied, key, "none,media=cdrom");
    }
    if (json_object_size(emptied) == 0)
        return TRUE;

    proxmox_api_handle_request(&(ProxmoxRequest){"PUT", path, emptied}, call->agents, &changed);
    return changed.status == 200 ||
           wire_fail(error, WIRE_ERROR_FAILED, "cannot eject %s from VM %s: %s", id, parts[1],
                     changed.message);
}

/* A template is identified by its file name in a storage. */
static json_t *list_templates(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) images =
        proxmox_rpc_get_result_field(call, "image.list", NULL, "images", error);

    json_t *made = images ? json_array() : NULL;
    WIRE_EACH (image_item, item, images) {
        const char *name = WIRE_OR(item, name, ""), *url = WIRE_OR(item, url, "");
        const char *ending = g_strrstr(url, ".tar.");
        if (ending)
            json_array_append_new(
                made, json_pack("{s:o,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "template",
                                json_sprintf("%s%s", name, ending), "package", name, "os", name,
                                "version", "latest", "type", "lxc", "section", "system",
                                "headline", WIRE_OR(item, about, ""), "location", url));
    }
    return made;
}

static json_t *download_template(const ProxmoxCall *call, GError **error)
{
    g_auto(GStrv) name = g_strsplit(call->args.template, ".tar.", 2);
    json_t *params = json_pack("{s:s,s:s}", "image", name[0], "storage", call->args.storage);
    return proxmox_start_task(call, "image.get", params, name[0], error);
}

#define IMAGE(sums)                                                                            \
    {"filename", PROXMOX_STRING, TRUE, .min = 1, .max = 128},                                  \
        {"content", PROXMOX_STRING, TRUE, .choices = "iso|vztmpl|import"},                     \
        {"checksum-algorithm", PROXMOX_STRING, .choices = (sums)},                             \
        PROXMOX_ONE("checksum", PROXMOX_STRING)
static const ProxmoxParameter upload_parameters[] = {
    IMAGE("sha256|sha512"), {"tmpfilename", PROXMOX_STRING, .refused = TRUE}, PROXMOX_END};
static const ProxmoxParameter download_parameters[] = {
    IMAGE("md5|sha1|sha256|sha384|sha512"),
    {"compression", PROXMOX_STRING, .choices = "gz|lzo|zst|bz2"},
    {"url", PROXMOX_STRING, TRUE},
    {"verify-certificates", PROXMOX_BOOLEAN},
    PROXMOX_END};
static const ProxmoxParameter probe_parameters[] = {
    {"url", PROXMOX_STRING, TRUE}, {"verify-certificates", PROXMOX_BOOLEAN}, PROXMOX_END};
static const ProxmoxParameter section_parameters[] = {
    {"section", PROXMOX_STRING, .choices = "system", .ignored = TRUE}, PROXMOX_END};
static const ProxmoxParameter template_parameters[] = {
    {"template", PROXMOX_STRING, TRUE, .min = 1},
    {"storage", PROXMOX_STRING, TRUE},
    PROXMOX_END};

const ProxmoxRoute proxmox_rows_image[] = {
    {"POST", "/nodes/{node}/storage/{storage}/upload", upload_parameters,
     .answer = upload_image, .help = "uploads an image"},
    {"POST", "/nodes/{node}/storage/{storage}/download-url", download_parameters,
     .answer = download_image, .help = "downloads an image"},
    {"GET", "/nodes/{node}/query-url-metadata", probe_parameters, .answer = probe_url,
     .help = "the name and size of a download"},
    {"GET", "/nodes/{node}/aplinfo", section_parameters, .answer = list_templates,
     .help = "the templates that can be downloaded"},
    {"POST", "/nodes/{node}/aplinfo", template_parameters, .answer = download_template,
     .help = "downloads a template"},
    {.verb = NULL},
};
