/* Guests from archives: qmrestore, pct restore and pct create. */
#include "agent/proxmox/tools/tool.h"
#include "backend/formats/pveconf/schema.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Returns whether the operand is a file rather than a volume. If so, resolves its directory to
 * the real path. */
static gboolean resolve_file_operand(const Tool *tool, const char *operand)
{
    const char *name = tool_get_command_line_option(tool, operand, "");
    if (!g_file_test(name, G_FILE_TEST_IS_REGULAR))
        return FALSE;
    g_autofree char *folder = g_path_get_dirname(name), *base = g_path_get_basename(name);
    g_autofree char *real = tool_realpath_allow_missing(folder),
                    *path = g_build_filename(real, base, NULL);
    return json_object_set_new(tool->options, operand, wire_json_string_new(path)) == 0;
}

/* Returns whether the operand's file is a backup in a storage. If so, rewrites it to the
 * storage's path. */
static gboolean resolve_backup_in_storage(Tool *tool, const char *operand)
{
    const char *file = tool_get_command_line_option(tool, operand, "");
    g_autofree char *folder = g_path_get_dirname(file), *base = g_path_get_basename(file);
    g_autofree char *dumps = tool_find_vzdump_directory(tool, folder);
    g_autofree char *path = dumps ? g_build_filename(dumps, base, NULL) : NULL;
    wire_set_nonempty_string(tool->options, operand, path);
    return path != NULL;
}

/* The API restores only from a storage, so the file, or standard input for "-", is staged in
 * the storage "local". Its compression is detected from its first bytes, whatever its name. The
 * staged name has an old date, so that it causes no other backup to be pruned. */
static int restore_via_local_storage(Tool *tool, const char *operand)
{
    g_autofree char *file = g_strdup(tool_get_command_line_option(tool, operand, ""));
    g_autoptr(json_t) local = tool_call_proxmox_api(tool, "GET", "/storage/local", NULL);
    guint64 vmid;
    if (!local)
        return TOOL_FAILED;

    const char *root = pve_storage(local).path;
    if (*root != '/')
        return tool_fail_printf("storage 'local' is not a directory of this node");
    g_autofree char *dumps = g_build_filename(root, "dump", NULL);
    if (!g_ascii_string_to_unsigned(tool_get_vmid(tool), 10, 1, G_MAXINT, &vmid, NULL))
        return tool_fail_printf("vmid: '%s' is not a guest number", tool_get_vmid(tool));
    g_autofree char *staged = g_strdup_printf(
        "%s/vzdump-%s-%d-2000_01_01-%02d_%02d_%02d.%s", dumps, tool->is_vm ? "qemu" : "lxc",
        (int)vmid, g_random_int_range(0, 24), g_random_int_range(0, 60),
        g_random_int_range(0, 60), tool->is_vm ? "vma" : "tar");

    gboolean piped = g_str_equal(file, "-");
    int status = 0;
    (void)g_mkdir_with_parents(dumps, 0755);
    if (piped || linkat(AT_FDCWD, file, AT_FDCWD, staged, AT_SYMLINK_FOLLOW) != 0) {
        int output = open(staged, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (output < 0)
            return tool_fail_errno(staged);
        status = tool_spawn(json_pack("[s,s,s]", "cat", "--", file), piped ? -1 : TOOL_NO_INPUT,
                            output);
        if (close(output) != 0 || status)
            status = tool_fail_printf("%s cannot be written", staged);
    }

    wire_set_nonempty_string(tool->options, operand, staged);
    if (!status)
        status = tool_call_api_and_print_result(tool);
    (void)unlink(staged);
    return status;
}

/* Returns whether the restore can run as an import, which needs no copy of the archive but
 * supports few options. force and unique are allowed only when off. */
static gboolean can_import(const Tool *tool, const char *operand)
{
    JSON_MEMBERS (name, value, tool->options)
        if (!g_str_equal(name, operand) &&
            !proxmox_word_is_one_of(
                name, "vmid|storage|hostname|start|restore|ignore-unpack-errors") &&
            (!proxmox_word_is_one_of(name, "force|unique") ||
             tool_get_bool_cli_option(tool, name, TRUE)))
            return FALSE;
    return TRUE;
}

static int restore_guest(Tool *tool)
{
    const char *operand = tool->is_vm ? "archive" : "ostemplate";
    if (!tool->is_vm)
        wire_set_string(tool->options, "restore", "1");

    if (g_str_equal(tool_get_command_line_option(tool, operand, ""), "-"))
        return restore_via_local_storage(tool, operand);
    if (!resolve_file_operand(tool, operand) || resolve_backup_in_storage(tool, operand))
        return tool_call_api_and_print_result(tool);
    if (can_import(tool, operand))
        return tool_import_pve_guest_file(tool,
                                          tool_get_command_line_option(tool, operand, ""));
    return restore_via_local_storage(tool, operand);
}

#define FOR_RESTORE                                                                            \
    "vmid|ostemplate|storage|force|unique|pool|hostname|tags|description|bwlimit|ha-managed|"  \
    "ignore-unpack-errors|unprivileged"
#define FOR_CREATION "password|ssh-public-keys"

/* Expands an abbreviated option of pct restore. Returns NULL if it is unknown or ambiguous. The
 * caller frees the result. */
static char *expand_option_name(const char *word)
{
    g_auto(GStrv) own = g_strsplit(FOR_RESTORE "|" FOR_CREATION "|start|restore", "|", -1);
    g_autoptr(GHashTable) found = g_hash_table_new(g_str_hash, g_str_equal);
    const char *last = "";
    if (g_strv_contains((const char *const *)own, word))
        return g_strdup(word);

    for (char **name = own; *name; name++)
        if (g_str_has_prefix(*name, word))
            (void)g_hash_table_add(found, (gpointer)(gintptr)(last = *name));
    for (const ProxmoxKey *key = proxmox_guest_config_schema(GUEST_KIND_CT); key->name; key++) {
        if (key->role & PROXMOX_KEY_OPTION)
            continue;
        if (proxmox_key_matches_pattern(key->name, word))
            return g_strdup(word);
        if (g_str_has_prefix(key->name, word))
            (void)g_hash_table_add(found, (gpointer)(gintptr)(last = key->name));
    }

    return g_hash_table_size(found) == 1 && !strchr(last, '[') ? g_strdup(last) : NULL;
}

/* Detects an option that creates a new mount point. Proxmox would unpack the backup's files
 * into it; in Gantry it would hide them. */
static gboolean is_new_mount_point(const char *name, const json_t *value)
{
    g_autoptr(json_t) parts =
        proxmox_key_matches_pattern("mp[n]", name)
            ? proxmox_property_parse(json_string_value(value), "volume", NULL)
            : NULL;
    double gib;
    return parts && proxmox_parse_new_volume_size(wire_get_string(parts, "volume", ""), &gib);
}

/* Keeps the restore's own options, and moves the others to `later`. Options that would fail
 * afterwards are refused now, while the container that --force replaces is still intact. */
static int split_restore_options(Tool *tool, json_t *later)
{
    g_autoptr(json_t) given = json_copy(tool->options);
    (void)json_object_clear(tool->options);

    JSON_MEMBERS (word, value, given) {
        g_autofree char *name = expand_option_name(word);
        if (!name)
            return tool_fail_printf("400 Parameter verification failed.\n%s: unknown option",
                                    word);
        if (is_new_mount_point(name, value))
            return tool_fail_printf(
                "%s: a backup's files are not restored into a new mount point: "
                "leave it out, and use 'pct move-volume' or 'pct set' afterwards",
                name);

        if (proxmox_word_is_one_of(name, FOR_CREATION))
            (void)printf("WARN: --%s has no effect on a restore\n", name);
        else if (!g_str_equal(name, "restore"))
            (void)json_object_set(
                proxmox_word_is_one_of(name, FOR_RESTORE) ? tool->options : later, name, value);
    }
    return 0;
}

/* --rootfs STORAGE:GIB gives the root's storage and size. */
static int resize_container_rootfs(Tool *tool, const char *root)
{
    const char *size = strchr(root, ':') ? strchr(root, ':') + 1 : root;
    return tool_run_api_call_as_command(
        tool, "PUT", TOOL_GUEST "/resize",
        json_pack("{s:s,s:o}", "disk", "rootfs", "size", json_sprintf("%sG", size)));
}

/* A backup is restored unchanged, so configuration options are applied afterwards. */
static int restore_container(Tool *tool)
{
    g_autoptr(json_t) keys = json_object();
    if (split_restore_options(tool, keys) || tool_check_no_active_pct_mount(tool))
        return TOOL_FAILED;

    g_autofree char *root = g_strdup(wire_get_string(keys, "rootfs", NULL));
    gboolean start = FALSE;
    double gib = 0;
    if (!proxmox_boolean_parse(wire_get_string(keys, "start", "0"), &start))
        return tool_fail_printf("start: it must be 1 or 0");
    if (root && !proxmox_parse_new_volume_size(root, &gib))
        return tool_fail_printf("rootfs: for a restore it must be STORAGE:GIB, not '%s'", root);

    (void)json_object_del(keys, "rootfs");
    (void)json_object_del(keys, "start");
    /* Also set the hostname after the restore: an import names the guest but not the OS inside
     * it, and an overwritten guest keeps its old name during the restore. */
    wire_set_nonempty_string(keys, "hostname",
                             tool_get_command_line_option(tool, "hostname", NULL));
    g_autoptr(json_t) there = tool_pve_api_get_or_null(tool, TOOL_GUEST "/status/current");
    if (there)
        (void)json_object_del(tool->options, "hostname");
    if (root && strchr(root, ':'))
        json_object_set_new(tool->options, "storage", json_stringn(root, strcspn(root, ":")));

    int status = restore_guest(tool);
    if (status)
        return status;

    if ((root && gib > 0 && resize_container_rootfs(tool, root)) ||
        (json_object_size(keys) > 0 &&
         tool_run_api_call_as_command(tool, "PUT", TOOL_GUEST "/config", json_incref(keys))))
        return tool_fail_printf("CT %s is restored, but not changed as the options say",
                                tool_get_vmid(tool));
    return start ? tool_run_api_call_as_command(tool, "POST", TOOL_GUEST "/status/start", NULL)
                 : 0;
}

/* Returns the volume's size in bytes, or 0 if it does not exist. */
static gint64 volume_size(Tool *tool, const char *volume)
{
    const char *name = strrchr(volume, strchr(volume, '/') ? '/' : ':') + 1;
    g_autofree char *storage = g_strndup(volume, strcspn(volume, ":"));
    g_autofree char *path = g_strdup_printf("storage/%s/content", storage);
    g_autoptr(json_t) volumes = tool_pve_api_get_or_null(tool, path);
    const char *id = tool_find_pve_volid_by_name(volumes, name, NULL);
    return id ? pve_volume(wire_array_find(volumes, "volid", id)).size : 0;
}

/* Older scripts allocate and format a disk for the root file system. Gantry uses a directory
 * instead: it creates one in the same storage, and leaves the disk in place. */
static void replace_root_disk_with_directory(Tool *tool)
{
    g_autoptr(json_t) parts = proxmox_property_parse(
        tool_get_command_line_option(tool, "rootfs", ""), "volume", NULL);
    g_autofree char *volume = g_strdup(wire_get_string(parts, "volume", ""));
    gint64 size = 0;
    if (!g_regex_match_simple("^[^:/]+:([0-9]+/)?vm-[0-9]+-disk-[0-9]+", volume, 0, 0))
        return;
    if (!proxmox_size_parse(wire_get_string(parts, "size", ""), &size))
        size = volume_size(tool, volume);
    if (!size)
        return;

    (void)printf(
        "WARN: the root is a new directory: '%s' is not used, and 'pvesm free' removes it\n",
        volume);
    wire_set_string_printf(parts, "volume", "%.*s:%.3f", (int)strcspn(volume, ":"), volume,
                           (double)size / (1 << 30));
    (void)json_object_del(parts, "size");
    g_autofree char *text = proxmox_property_print(parts, "volume");
    wire_set_nonempty_string(tool->options, "rootfs", text);
}

/* Sets an option to its default unless it was given, possibly abbreviated. Proxmox writes the
 * default into the configuration, where scripts read it. */
static void add_default_option(Tool *tool, const char *name, const char *value)
{
    JSON_MEMBERS (given, unused, tool->options)
        if (g_ascii_strncasecmp(name, given, strlen(given)) == 0)
            return;
    wire_set_nonempty_string(tool->options, name, value);
}

static int create_container(Tool *tool)
{
    if (tool_get_bool_cli_option(tool, "restore", FALSE))
        return restore_container(tool);

    (void)resolve_file_operand(tool, "ostemplate");
    replace_root_disk_with_directory(tool);

    add_default_option(tool, "memory", "512");
    add_default_option(tool, "swap", "512");

    int status = tool_call_api_and_print_result(tool);
    if (!status && tool_get_bool_cli_option(tool, "start", FALSE))
        tool_await_guest_ip_addresses(tool);
    return status;
}

const Subcommand tool_rows_restore[] = {
    {"pct", "create", "vmid ostemplate", "POST", "lxc", .run = create_container, .logs = TRUE},
    {"qmrestore", "", "archive vmid", "POST", "qemu", .run = restore_guest, .logs = TRUE},
    {"pct", "restore", "vmid ostemplate", "POST", "lxc", .run = restore_container,
     .logs = TRUE},
    {NULL},
};
