/* pvesm, pveam and pveversion. */
#include "agent/proxmox/tools/tool.h"

#include <string.h>

#define CONTENT "storage/{storage}/content"

/* ---- pvesm ---- */

static int column_width(const json_t *rows, const char *member)
{
    int width = 0;
    JSON_EACH (row, rows) {
        g_autofree char *text = tool_json_member_to_string(row, member);
        width = MAX(width, (int)strlen(text));
    }
    return width;
}

static void print_storages(const json_t *data)
{
    g_autoptr(json_t) sorted = tool_sort_json_by_member(data, "storage");
    int width = column_width(data, "storage") + 1;

    (void)printf("%-*s %10s %10s %15s %15s %15s %8s\n", width, "Name", "Type", "Status",
                 "Total (KiB)", "Used (KiB)", "Available (KiB)", "%");
    WIRE_EACH (pve_storage, storage, sorted)
        (void)printf("%-*s %10s %10s %15" G_GINT64_FORMAT " %15" G_GINT64_FORMAT
                     " %15" G_GINT64_FORMAT " %7.2f%%\n",
                     width, storage.storage, storage.type,
                     storage.active ? "active" : "inactive", storage.total >> 10,
                     storage.used >> 10, storage.avail >> 10, storage.used_fraction * 100);
}

/* Volumes that belong to guests come first. */
static void print_volumes(const json_t *data)
{
    g_autoptr(json_t) sorted = tool_sort_json_by_member(data, "volid");
    int names = column_width(data, "volid"), sizes = column_width(data, "size");

    (void)printf("%-*s %-7s %-9s %*s VMID\n", names, "Volid", "Format", "Type", sizes, "Size");
    for (int owned = 1; owned >= 0; owned--)
        WIRE_EACH (pve_volume, volume, sorted) {
            g_autofree char *owner = tool_json_member_to_string(volume.json, "vmid"),
                            *size = tool_json_member_to_string(volume.json, "size");
            if ((*owner != '\0') == owned)
                (void)printf("%-*s %-7s %-9s %*s%s%s\n", names, volume.volid,
                             WIRE_OR(volume, format, "-"), volume.content, sizes,
                             *size ? size : "-", owned ? " " : "", owner);
        }
}

static void choose_free_disk_name(Tool *tool)
{
    g_autoptr(json_t) volumes = tool_pve_api_get_or_null(tool, CONTENT);
    g_autoptr(json_t) config = tool_pve_api_get_or_null(tool, "qemu/{vmid}/config");

    for (int number = 0;; number++) {
        g_autofree char *name = g_strdup_printf("vm-%s-disk-%d", tool_get_vmid(tool), number);
        if (tool_find_pve_volid_by_name(volumes, name, NULL) ||
            tool_config_refers_to_volume(tool, config, name))
            continue;

        wire_set_nonempty_string(tool->options, "filename", name);
        return;
    }
}

static int allocate_volume(Tool *tool)
{
    if (!*tool_get_command_line_option(tool, "filename", ""))
        choose_free_disk_name(tool);

    g_autoptr(json_t) made =
        tool_call_proxmox_api(tool, "POST", CONTENT, json_copy(tool->options));
    if (made)
        (void)printf("successfully created '%s'\n",
                     json_is_string(made) ? json_string_value(made) : "");
    return made ? 0 : TOOL_FAILED;
}

/* Scripts for LVM name a volume without folder and extension, even if the storage of that name
 * is a directory. Such a name is accepted if it is unambiguous. */
static void expand_volume_name(Tool *tool)
{
    const char *name = strchr(tool_get_command_line_option(tool, "volume", ""), ':');
    if (!name || !g_regex_match_simple("^:vm-[0-9]+-disk-[0-9]+$", name, 0, 0))
        return;

    g_autoptr(json_t) volumes = tool_pve_api_get_or_null(tool, CONTENT);
    const char *raw = tool_find_pve_volid_by_name(volumes, name + 1, "raw");
    const char *qcow2 = tool_find_pve_volid_by_name(volumes, name + 1, "qcow2");
    if (!raw != !qcow2)
        wire_set_nonempty_string(tool->options, "volume", raw ? raw : qcow2);
}

/* A volume is STORAGE:NAME, or NAME together with the option storage. */
static int check_volume_id(const Tool *tool)
{
    const char *volume = tool_get_command_line_option(tool, "volume", ""),
               *colon = strchr(volume, ':');
    if (!colon && tool_get_command_line_option(tool, "storage", NULL))
        return 0;
    return colon && colon > volume && colon[1] && !memchr(volume, '/', (size_t)(colon - volume))
               ? 0
               : tool_fail_printf("unable to parse volume ID '%s': it is STORAGE:NAME", volume);
}

static void print_text(const json_t *text)
{
    (void)fputs(json_is_string(text) ? json_string_value(text) : "", stdout);
}

/* Prints a volume's path, even if the file does not exist yet. */
static int show_volume_path(Tool *tool)
{
    if (check_volume_id(tool) != 0)
        return TOOL_FAILED;

    g_autoptr(json_t) storage = tool_call_proxmox_api(tool, "GET", "/storage/{storage}", NULL);
    const PveStorage defined = pve_storage(storage);
    if (!storage)
        return TOOL_FAILED;

    const char *name = strchr(tool_get_command_line_option(tool, "volume", ":"), ':') + 1,
               *content;
    gboolean files = proxmox_word_is_one_of(defined.type, "dir|btrfs|nfs|cifs");
    if (files && *defined.path != '/')
        return tool_fail_printf("storage '%s' is not mounted", defined.storage);

    g_autoptr(json_t) volume =
        files ? tool_pve_api_get_or_null(tool, CONTENT "/{volume}")
              : tool_call_proxmox_api(tool, "GET", CONTENT "/{volume}", NULL);
    const char *path = pve_volume(volume).path;
    g_autofree char *ours = g_str_has_prefix(name, "backup/vzdump-")
                                ? g_strconcat("dump/", name + strlen("backup/"), NULL)
                                : proxmox_volume_translate_name(name, FALSE, &content);

    if (path)
        (void)printf("%s\n", path);
    else if (files)
        (void)printf("%s/%s\n", defined.path, ours);
    else
        return volume ? tool_fail_printf("volume '%s' has no path",
                                         tool_get_command_line_option(tool, "volume", ""))
                      : TOOL_FAILED;
    return 0;
}

static int delete_volume(Tool *tool)
{
    int status = check_volume_id(tool);
    expand_volume_name(tool);
    if (!status)
        status = tool_call_api_and_print_result(tool);
    if (!status)
        (void)printf("Removed volume '%s'\n", tool_get_command_line_option(tool, "volume", ""));
    return status;
}

/* The --keyring option names a file, while the API takes its content. */
static int define_storage(Tool *tool)
{
    const char *file = tool_get_command_line_option(tool, "keyring", NULL);
    g_autofree char *keyring = NULL;
    g_autoptr(GError) error = NULL;
    if (file && !g_file_get_contents(file, &keyring, NULL, &error))
        return tool_fail_printf("keyring: %s", error->message);

    wire_set_nonempty_string(tool->options, "keyring", keyring);
    return tool_call_api_and_print_result(tool);
}

#define KEEPS "keep-last|keep-hourly|keep-daily|keep-weekly|keep-monthly|keep-yearly"

static int prune_backups(Tool *tool)
{
    json_t *argv =
        json_pack("[s,s,s,s,s,s]", "gantry", "backup", "prune", "--storage",
                  tool_get_command_line_option(tool, "storage", ""),
                  tool_get_bool_cli_option(tool, "dry-run", FALSE) ? "--preview" : "--yes");

    g_autoptr(json_t) storage = tool_pve_api_get_or_null(tool, "/storage/{storage}");
    /* Except on a backup server, prune the vzdump archives, since that is what vzdump
     * creates. */
    if (!proxmox_word_is_one_of(pve_storage(storage).type, "pbs|s3"))
        wire_array_add(argv, "--format=vzdump");
    JSON_MEMBERS (name, value, tool->options)
        if (proxmox_word_is_one_of(name, KEEPS "|vmid"))
            wire_array_add_printf(argv, "--%s=%s", *name == 'k' ? name + strlen("keep-") : "of",
                                  json_string_value(value));

    return tool_spawn(argv, -1, -1) ? TOOL_FAILED : 0;
}

/* Scans for storages of the type in the option `kind`; prints the result list named `list`. */
static int scan_storages(Tool *tool)
{
    const char *list = tool_get_command_line_option(tool, "list", "");
    json_t *params =
        json_pack("{s:s,s:s*,s:s*}", "kind", tool_get_command_line_option(tool, "kind", ""),
                  "server", tool_get_command_line_option(tool, "server", NULL), "group",
                  tool_get_command_line_option(tool, "vg", NULL));
    g_autoptr(json_t) found = tool_call_agent_and_wait_for_task(tool, "storage.scan", params);
    JSON_EACH (name, json_object_get(json_object_get(found, "offers"), list))
        (void)puts(json_is_string(name) ? json_string_value(name) : "");
    return found ? 0 : TOOL_FAILED;
}

/* Prints Proxmox's storage plugin API version, which clients ask for before using pvesm. */
static int print_api_version(Tool *tool)
{
    (void)printf("APIVER 12\nAPIAGE 3\n");
    return 0;
}

/* ---- pveam ---- */

/* A container image. template: its file name if that has Proxmox's form,
 * NAME_VERSION_amd64.tar.*, else a generated name of that form. */
/* clang-format off */
#define CT_TEMPLATE(X)                                                                         \
    X(TEXT, template) X(STRING, name) X(STRING, url) X(STRING, checksum)                       \
    X(STRING, checksums)
WIRE_STRUCT(CtTemplate, ct_template, CT_TEMPLATE)
/* clang-format on */

/* Returns a new array of CtTemplate, or NULL. */
static json_t *find_templates(Tool *tool)
{
    g_autoptr(json_t) found = tool_call_agent_and_wait_for_task(tool, "image.list", NULL);
    g_autoptr(json_t) templates = json_array();
    WIRE_EACH (image_item, image, image_list_result(found).images) {
        g_autofree char *file = g_path_get_basename(WIRE_OR(image, url, ""));
        const char *name = WIRE_OR(image, name, ""), *ending = g_strrstr(file, ".tar.");
        int length = (int)(strlen(name) - (g_str_has_suffix(name, "-ct") ? strlen("-ct") : 0));
        if (!ending)
            continue;

        json_object_set_new(
            image.json, "template",
            g_regex_match_simple("^[^_]+_[^_]+_\\w+\\.tar\\.", file, 0, 0)
                ? json_string(file)
                : json_sprintf("%.*s-standard_latest_amd64%s", length, name, ending));
        (void)json_array_append(templates, image.json);
    }

    /* Drop the generated "_latest_" name of a release that also has a Proxmox name: scripts
     * pick the last name, and expect Proxmox's. */
    json_t *sorted = found ? tool_sort_json_by_member(templates, "template") : NULL;
    for (size_t i = json_array_size(sorted); i-- > 1;) {
        const char *name = ct_template(json_array_get(sorted, i)).template;
        if (strstr(name, "_latest_") &&
            strncmp(name, ct_template(json_array_get(sorted, i - 1)).template,
                    strcspn(name, "_") + 1) == 0)
            (void)json_array_remove(sorted, i);
    }
    return sorted;
}

/* The list of container templates ships with Gantry, so there is nothing to fetch. */
static int update_templates(Tool *tool)
{
    g_autoptr(json_t) templates = find_templates(tool);
    if (templates)
        (void)printf("update successful\n");
    return templates ? 0 : TOOL_FAILED;
}

static int list_available_templates(Tool *tool)
{
    const char *section = tool_get_command_line_option(tool, "section", "system");
    if (!proxmox_word_is_one_of(section, "system|mail|turnkeylinux"))
        return tool_fail_printf("section: it must be system, mail or turnkeylinux, not '%s'",
                                section);

    g_autoptr(json_t) templates = find_templates(tool);
    WIRE_EACH (ct_template, one, g_str_equal(section, "system") ? templates : NULL)
        (void)printf("%-15s %s\n", section, one.template);
    return templates ? 0 : TOOL_FAILED;
}

/* Scripts name the build that was current when they were written, which servers later drop.
 * Returns the listed build of the same release, NAME_*, instead (borrowed), or NULL. */
static const json_t *find_template_of_same_release(const json_t *templates, const char *name)
{
    size_t length = strcspn(name, "_");
    if (!g_regex_match_simple("^[^_]+_[0-9][\\w.-]*_amd64\\.tar\\.(gz|xz|zst)$", name, 0, 0))
        return NULL;

    WIRE_EACH (ct_template, one, templates)
        if (strncmp(one.template, name, length + 1) == 0) {
            (void)printf("WARN: %s is not listed: the file gets the contents of %s\n", name,
                         one.template);
            return one.json;
        }
    return NULL;
}

/* Saves the template under the requested name, since the calling script goes on to use it. */
static int download_template(Tool *tool)
{
    const char *name = tool_get_command_line_option(tool, "template", "");
    g_autoptr(json_t) there = tool_pve_api_get_or_null(tool, CONTENT "/vztmpl/{template}");
    if (there) {
        (void)printf("%s is there already, no need to download\n", name);
        return 0;
    }

    g_autoptr(json_t) templates = find_templates(tool);
    if (!templates)
        return TOOL_FAILED;

    const json_t *image = wire_array_find(templates, "template", name);
    g_auto(GStrv) own =
        g_strsplit(name, ".tar.", 2); /* the API lists templates without .tar.* */
    image = image ? image : wire_array_find(templates, "name", own[0]);
    image = image ? image : find_template_of_same_release(templates, name);
    if (!image)
        return tool_fail_printf("no such template '%s': 'pveam available' lists them; "
                                "add others to /etc/gantry/images.yaml, or download "
                                "them with 'gantry image get --url'",
                                name);

    const CtTemplate chosen = ct_template(image);
    const char *sum = WIRE_OR(chosen, checksum, WIRE_OR(chosen, checksums, ""));
    g_autoptr(json_t) done = tool_call_agent_and_wait_for_task(
        tool, "image.get",
        json_pack("{s:s,s:s,s:s,s:s}", "image", name, "storage",
                  tool_get_command_line_option(tool, "storage", ""), "url", chosen.url,
                  "checksum", sum));
    return done ? 0 : TOOL_FAILED;
}

static void print_templates(const json_t *data)
{
    g_autoptr(json_t) sorted = tool_sort_json_by_member(data, "volid");
    (void)printf("%-60s %-6s\n", "NAME", "SIZE");
    WIRE_EACH (pve_volume, one, sorted)
        (void)printf("%-60s %.2fMB\n", one.volid, (double)one.size / (1 << 20));
}

/* ---- pveversion ---- */

static int show_version(Tool *tool)
{
    g_autoptr(json_t) status = tool_call_proxmox_api(tool, "GET", "status", NULL);
    const char *version = wire_get_string(status, "pveversion", "/");
    const char *kernel = wire_get_string(status, "kversion", "");
    if (!status)
        return TOOL_FAILED;

    if (!tool_get_bool_cli_option(tool, "verbose", FALSE)) {
        (void)printf("%s (running kernel: %s)\n", version, kernel);
        return 0;
    }

    g_autoptr(json_t) node = tool_call_agent_and_wait_for_task(tool, "node.show", NULL);
    (void)printf("proxmox-ve: " PROXMOX_VERSION " (running kernel: %s)\n"
                 "pve-manager: " PROXMOX_VERSION " (running version: %s)\n",
                 kernel, strchr(version, '/') + 1);

    const NodeItem item = node_item(node);
    const char *const parts[][2] = {{"gantry", item.agent},
                                    {"libvirt", item.libvirt},
                                    {"lxc", item.lxc},
                                    {"qemu", item.qemu}};
    for (size_t i = 0; i < G_N_ELEMENTS(parts); i++)
        if (parts[i][1])
            (void)printf("%s: %s\n", parts[i][0], parts[i][1]);
    return node ? 0 : TOOL_FAILED;
}

/* ---- the subcommands ---- */

#define SCAN(kind, list)                                                                       \
    .implies = "kind=" kind ",list=" list, .run = scan_storages, .options = ""
#define STREAMS .instead = "copy the file that 'pvesm path' names, or use 'gantry volume copy'"

const Subcommand tool_rows_storage[] = {
    {"pvesm", "status", "", "GET", "storage", print_storages},
    {"pvesm", "add", "type storage", "POST", "/storage", .run = define_storage},
    {"pvesm", "set", "storage", "PUT", "/storage/{storage}", .run = define_storage},
    {"pvesm", "remove", "storage", "DELETE", "/storage/{storage}"},
    {"pvesm", "list", "storage", "GET", CONTENT, print_volumes},
    {"pvesm", "alloc", "storage vmid filename size", .run = allocate_volume},
    {"pvesm", "free", "volume", "DELETE", CONTENT "/{volume}", .run = delete_volume},
    {"pvesm", "path", "volume", .run = show_volume_path, .options = ""},
    {"pvesm", "extractconfig", "volume", "GET", "vzdump/extractconfig", print_text},
    {"pvesm", "prune-backups", "storage", .run = prune_backups,
     .options = KEEPS "|vmid|dry-run"},
    {"pvesm", "apiinfo", "", .run = print_api_version, .options = ""},
    {"pvesm", "scan nfs|nfsscan", "server", SCAN("nfs", "export")},
    {"pvesm", "scan lvm|lvmscan", "", SCAN("lvm", "group")},
    {"pvesm", "scan lvmthin|lvmthinscan", "vg", SCAN("lvmthin", "pool")},
    {"pvesm", "scan zfs|zfsscan", "", SCAN("zfs", "pool")},
    {"pvesm", "scan iscsi|iscsiscan", .instead = "use 'gantry storage scan iscsi'"},
    {"pvesm", "scan cifs|cifsscan", .instead = "use 'smbclient -L SERVER'"},
    {"pvesm", "scan pbs", .instead = "the backup server's own interface lists its datastores"},
    {"pvesm", "export", STREAMS},
    {"pvesm", "import", STREAMS},
    {"pveam", "update", "", .run = update_templates, .options = ""},
    {"pveam", "available", "", .run = list_available_templates, .options = "section"},
    {"pveam", "download", "storage template", .run = download_template, .options = "",
     .logs = TRUE},
    {"pveam", "list", "storage", "GET", CONTENT, print_templates, "content=vztmpl"},
    {"pveam", "remove", "volume", "DELETE", CONTENT "/{volume}", .run = delete_volume},
    {"pveversion", "", "", .run = show_version, .options = "verbose"},
    {NULL},
};
