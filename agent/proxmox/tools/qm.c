/* The subcommands that only qm has. */
#include "agent/proxmox/tools/tool.h"

#include "backend/base/program.h"
#include "backend/base/wait.h"

#include <string.h>
#include <unistd.h>

enum { POLL_MICROSECONDS = 250000, INPUT_MAX = 1 << 16 /* bytes of stdin for guest exec */ };

#define CLOUD_CONFIG "#cloud-config\n"
#define AGENT        TOOL_GUEST "/agent/"
#define CONTENT      "storage/{storage}/content"

/* ---- output ---- */

static void print_vms(const json_t *data)
{
    g_autoptr(json_t) sorted = tool_sort_json_by_member(data, "vmid");
    if (json_array_size(sorted) > 0)
        (void)printf("%10s %-20s %-10s %-10s %12s %-10s\n", "VMID", "NAME", "STATUS", "MEM(MB)",
                     "BOOTDISK(GB)", "PID");
    WIRE_EACH (pve_guest, vm, sorted)
        (void)printf("%10d %-20s %-10s %-10d %12.2f %-10d\n", (int)vm.vmid, vm.name,
                     vm.qmpstatus, (int)(vm.maxmem >> 20), (double)vm.maxdisk / (1 << 30),
                     (int)vm.pid);
}

/* Gantry writes a seed's files as JSON, which is valid YAML. But scripts append lines to this
 * output, so it is printed as block YAML. */
static void print_cloudinit_dump(const json_t *data)
{
    const char *text = json_is_string(data) ? json_string_value(data) : "";
    int head = g_str_has_prefix(text, CLOUD_CONFIG) ? (int)strlen(CLOUD_CONFIG) : 0;
    g_autoptr(json_t) parsed = json_loads(text + head, 0, NULL);
    g_autofree char *yaml = api_format_result(parsed, API_YAML);
    (void)printf("%.*s%s\n", head, text,
                 g_str_has_prefix(yaml, "---\n") ? yaml + strlen("---\n") : text + head);
}

/* Prints the guest agent's result, unless it is empty. */
static void print_guest_agent_result(const json_t *data)
{
    const json_t *result = json_object_get(data, "result");
    result = result ? result : data;
    g_autofree char *text =
        api_format_result(result, json_is_string(result) ? API_TEXT : API_JSON_PRETTY);
    if (!g_str_equal(text, "{}\n"))
        (void)fputs(text, stdout);
}

/* ---- settings ---- */

static int set_vm_config(Tool *tool)
{
    g_auto(GStrv) names = proxmox_sorted_keys(tool->options);
    g_autoptr(GString) line = g_string_new(NULL);
    for (char **name = names; *name; name++) {
        gboolean is_password = g_ascii_strncasecmp(*name, "cip", strlen("cip")) == 0;
        if (!g_str_equal(*name, "vmid"))
            g_string_append_printf(line, " -%s %s", *name,
                                   is_password ? "<hidden>"
                                               : tool_get_command_line_option(tool, *name, ""));
    }
    if (!line->len)
        return tool_fail_printf("no options specified");

    (void)printf("update VM %s:%s\n", tool_get_vmid(tool), line->str);
    return tool_call_api_and_print_result(tool);
}

/* ---- waiting ---- */

/* Polls for as long as --timeout says; 0 is no limit. */
static Waiter poll_timer_from_timeout_option(const Tool *tool, const char *fallback)
{
    gint64 seconds =
        g_ascii_strtoll(tool_get_command_line_option(tool, "timeout", fallback), NULL, 10);
    return waiter_with_retry_timeout(NULL, seconds > 0 ? seconds : WAIT_FOREVER,
                                     POLL_MICROSECONDS);
}

static int wait_for_stop(Tool *tool)
{
    Waiter waiter = poll_timer_from_timeout_option(tool, "0");
    do {
        g_autoptr(json_t) status =
            tool_call_proxmox_api(tool, "GET", TOOL_GUEST "/status/current", NULL);
        if (!status || g_str_equal(pve_guest(status).status, "stopped"))
            return status ? 0 : TOOL_FAILED;
    } while (wait_before_retry(&waiter));
    return tool_fail_printf("wait failed - got timeout");
}

/* ---- the guest agent ---- */

static int add_stdin_data(json_t *params)
{
    g_autofree char *input = g_malloc(INPUT_MAX + 1);
    size_t length = fread(input, 1, INPUT_MAX + 1, stdin);
    if (length > INPUT_MAX || !g_utf8_validate(input, (gssize)length, NULL))
        return tool_fail_printf("pass-stdin: the input must be UTF-8 text of at most %d KiB",
                                INPUT_MAX >> 10);
    return json_object_set_new(params, "input-data", json_stringn(input, length)) ? TOOL_FAILED
                                                                                  : 0;
}

/* A program that exceeds the timeout keeps running, and its pid is printed. */
static int guest_exec(Tool *tool)
{
    g_autoptr(json_t) params =
        json_pack("{s:O}", "command", json_object_get(tool->options, "command"));
    if (tool_get_bool_cli_option(tool, "pass-stdin", FALSE) && add_stdin_data(params) != 0)
        return TOOL_FAILED;

    g_autoptr(json_t) started =
        tool_call_proxmox_api(tool, "POST", AGENT "exec", json_incref(params));
    if (!started)
        return TOOL_FAILED;

    gboolean waits = tool_get_bool_cli_option(tool, "synchronous", TRUE);
    Waiter waiter = poll_timer_from_timeout_option(tool, "30");
    for (gboolean again = waits; again; again = wait_before_retry(&waiter)) {
        g_autoptr(json_t) status =
            tool_call_proxmox_api(tool, "GET", AGENT "exec-status", json_copy(started));
        if (status && !wire_get_integer(status, "exited", 0))
            continue;
        print_guest_agent_result(status);
        return status ? 0 : TOOL_FAILED;
    }

    if (waits)
        (void)fputs("timeout reached, returning pid\n", stderr);
    print_guest_agent_result(started);
    return 0;
}

static int run_guest_agent_command(Tool *tool)
{
    const char *verb =
        tool_proxmox_api_route_exists(tool, "GET", AGENT "{command}") ? "GET" : "POST";
    if (!tool_proxmox_api_route_exists(tool, verb, AGENT "{command}"))
        return tool_fail_printf(
            "unknown guest agent command '%s': 'pvesh ls /nodes/localhost/qemu/%s/"
            "agent' lists them",
            tool_get_command_line_option(tool, "command", ""), tool_get_vmid(tool));
    g_autoptr(json_t) answer = tool_call_proxmox_api(tool, verb, AGENT "{command}", NULL);
    print_guest_agent_result(answer);
    return answer ? 0 : TOOL_FAILED;
}

static int set_password(Tool *tool)
{
    if (!tool_get_command_line_option(tool, "password", NULL)) {
        g_autofree char *password = api_command_read_password();
        wire_set_nonempty_string(tool->options, "password", password);
    }
    return tool_call_api_and_print_result(tool);
}

/* ---- direct access to QEMU, for users whom libvirt authorizes ---- */

#define VIRSH "virsh", "--quiet", "--connect", "qemu:///system"

/* Returns the VM's libvirt UUID, or NULL on failure. The caller frees it. */
static char *query_domain_uuid(Tool *tool)
{
    json_t *id = json_sprintf("vm/%s", tool_get_vmid(tool));
    g_autoptr(json_t) guest =
        tool_call_agent_and_wait_for_task(tool, "guest.show", json_pack("{s:o}", "guest", id));
    if (!guest)
        return NULL;

    const GuestItem item = guest_item(guest);
    return g_strdup(WIRE_OR(item, native, ""));
}

static int show_qemu_command(Tool *tool)
{
    g_autofree char *uuid = query_domain_uuid(tool), *line = NULL;
    g_autoptr(GError) error = NULL;
    enum { VIRSH_SECONDS = 120 };
    if (!uuid)
        return TOOL_FAILED;

    const char *argv[] = {VIRSH, "domxml-to-native", "qemu-argv", "--domain", uuid, NULL};
    if (!program_run(argv, VIRSH_SECONDS, &line, &error))
        return tool_fail_printf("%s", error->message);

    /* A word ends at an unquoted space. Environment variables before the program are
     * skipped. */
    g_autoptr(GRegex) word = g_regex_new("(?:'[^']*+'|\\\\.|[^\\s'])++", G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    const char *gap = tool_get_bool_cli_option(tool, "pretty", FALSE) ? " \\\n  " : " ";
    gboolean begun = FALSE;
    for (gboolean more = g_regex_match(word, line, 0, &match); more;
         more = g_match_info_next(match, NULL)) {
        g_autofree char *text = g_match_info_fetch(match, 0);
        if (begun || *text == '/')
            (void)printf("%s%s", !begun ? "" : *text == '-' ? gap : " ", text);
        begun |= *text == '/';
    }
    (void)putchar('\n');
    return 0;
}

static int run_qemu_monitor(Tool *tool)
{
    g_autofree char *uuid = query_domain_uuid(tool);
    g_autofree char *line = NULL;
    size_t size = 0;
    int status = 0;
    if (!uuid)
        return TOOL_FAILED;

    (void)puts("Entering QEMU Monitor for VM - type 'help' for help");
    for (;;) {
        if (isatty(STDIN_FILENO))
            (void)fputs("qm> ", stderr);
        /* Handle quit here: passed to QEMU's monitor, it would end the VM. */
        if (getline(&line, &size, stdin) < 0 ||
            g_regex_match_simple("^q(uit)?(\\s|$)", g_strstrip(line), G_REGEX_RAW, 0))
            break;
        if (*line && tool_spawn(json_pack("[s,s,s,s,s,s,s,s,s]", VIRSH, "qemu-monitor-command",
                                          "--hmp", uuid, "--", line),
                                TOOL_NO_INPUT, -1))
            status = TOOL_FAILED;
    }
    return status;
}

/* ---- imports ---- */

/* Returns the disk format, or NULL if the storage does not exist. The default is raw: scripts
 * rely on the volume name that follows from it. They also request qcow2 on any storage, so
 * block storage falls back to raw, unless it has that format. */
static const char *choose_disk_format(Tool *tool)
{
    g_autoptr(json_t) storage = tool_call_proxmox_api(tool, "GET", "/storage/{storage}", NULL);
    if (!storage)
        return NULL;

    const PveStorage defined = pve_storage(storage);
    const char *format =
        tool_get_command_line_option(tool, "format", WIRE_OR(defined, format, "raw"));
    if (g_str_equal(format, "raw") || g_strcmp0(defined.format, format) == 0 ||
        !proxmox_word_is_one_of(defined.type, "lvm|lvmthin|zfspool|rbd"))
        return g_intern_string(format); /* it may be borrowed from `storage` */

    (void)printf("format '%s' is not supported by the target storage - using 'raw' instead\n",
                 format);
    return "raw";
}

/* Counts how many of efidisk0 and tpmstate0 were requested as new volumes of the storage. */
static int count_efi_and_tpm_volumes(const Tool *tool, const json_t *config)
{
    g_autofree char *prefix =
        g_strconcat(tool_get_command_line_option(tool, "storage", ""), ":", NULL);
    int count = 0;
    SPLIT_EACH (key, "efidisk0|tpmstate0", "|") {
        g_autoptr(json_t) parts =
            proxmox_property_parse(wire_get_string(config, key, ""), "file", NULL);
        const char *file = wire_get_string(parts, "file", "");
        if (g_str_has_prefix(file, prefix) && proxmox_volume_is_efi_or_tpm(file))
            count++;
    }
    return count;
}

/* Scripts predict the N in the new volume's name, vm-VMID-disk-N. In Proxmox efidisk0,
 * tpmstate0 and volumes of another format each use up an N; here they do not. So small
 * placeholder volumes reserve those numbers during the import. Returns a new array of them. */
static json_t *reserve_disk_numbers(Tool *tool, const json_t *config, const char *format)
{
    g_autoptr(json_t) volumes = tool_pve_api_get_or_null(tool, CONTENT);
    const char *vmid = tool_get_vmid(tool);
    json_t *held = json_array();

    for (int number = 0, states = count_efi_and_tpm_volumes(tool, config);; number++) {
        g_autofree char *name = g_strdup_printf("vm-%s-disk-%d", vmid, number);
        const gboolean exists = tool_find_pve_volid_by_name(volumes, name, NULL) != NULL;
        if (!exists && tool_config_refers_to_volume(tool, config, name))
            continue;
        if (!exists && states-- == 0)
            return held;
        if (!tool_find_pve_volid_by_name(volumes, name, format))
            json_array_append_new(
                held,
                tool_call_proxmox_api(tool, "POST", CONTENT,
                                      json_pack("{s:s,s:s,s:s,s:s}", "vmid", vmid, "filename",
                                                name, "size", "1M", "format", format)));
    }
}

static void release_disk_numbers(Tool *tool, const json_t *held)
{
    gboolean quiet = tool->command.quiet;
    tool->command.quiet = TRUE;
    JSON_EACH (volume, held) {
        json_object_set(tool->options, "volume", volume);
        (void)tool_run_api_call_as_command(tool, "DELETE", CONTENT "/{volume}", NULL);
    }
    tool->command.quiet = quiet;
}

static int import_disk(Tool *tool)
{
    const char *given = tool_get_command_line_option(tool, "source", "");
    const char *target = tool_get_command_line_option(tool, "target-disk", "unused");
    g_autofree char *source = g_canonicalize_filename(given, NULL);
    if (!g_file_test(source, G_FILE_TEST_IS_REGULAR))
        return tool_fail_printf("%s: non-existent or non-regular file", given);
    if (strchr(source, ','))
        return tool_fail_printf("%s: a comma cannot be in an image's path: rename it", source);

    g_autoptr(json_t) before = tool_call_proxmox_api(tool, "GET", TOOL_GUEST "/config", NULL);
    const char *format = before ? choose_disk_format(tool) : NULL;
    if (!format)
        return TOOL_FAILED;

    (void)printf("importing disk '%s' to VM %s ...\n", given, tool_get_vmid(tool));
    g_autofree char *disk =
        g_strdup_printf("%s:0,import-from=%s,format=%s",
                        tool_get_command_line_option(tool, "storage", ""), source, format);
    gboolean unused = g_str_has_prefix(target, "unused");
    g_autoptr(json_t) held = reserve_disk_numbers(tool, before, format);
    int status = tool_qm_add_disk_to_vm(tool, unused ? NULL : target, disk);
    release_disk_numbers(tool, held);
    if (status)
        return status;

    g_autoptr(json_t) after = tool_call_proxmox_api(tool, "GET", TOOL_GUEST "/config", NULL);
    JSON_MEMBERS (name, value, after)
        if (g_str_has_prefix(name, unused ? "unused" : target) &&
            !json_object_get(before, name))
            (void)printf("%s: successfully imported disk '%s'\n", name,
                         json_string_value(value));
    return after ? 0 : TOOL_FAILED;
}

/* As in Proxmox, the VM gets no NICs, since scripts add their own; and its disks get the
 * requested format, if any. */
static int adjust_imported_vm(Tool *tool, const char *format)
{
    g_autoptr(json_t) config = tool_call_proxmox_api(tool, "GET", TOOL_GUEST "/config", NULL);
    int status = config ? 0 : TOOL_FAILED;
    JSON_MEMBERS (key, value, config) {
        g_auto(GStrv) ending = g_regex_split_simple("^[^,]*-disk-[0-9]+\\.(\\w+)",
                                                    wire_get_string(config, key, ""), 0, 0);
        if (!status && proxmox_key_matches_pattern("net[n]", key)) {
            status = tool_run_api_call_as_command(tool, "POST", TOOL_GUEST "/config",
                                                  json_pack("{s:s}", "delete", key));
            if (!status) /* report the removal, since the printed plan lists the NIC */
                (void)printf("%s is left out, as in Proxmox VE: add it with 'qm set %s --%s'\n",
                             key, tool_get_vmid(tool), key);
        } else if (!status && format && g_strv_length(ending) > 1 &&
                   !g_str_equal(ending[1], format))
            status = tool_run_api_call_as_command(
                tool, "POST", TOOL_GUEST "/move_disk",
                json_pack("{s:s,s:s,s:s,s:b}", "disk", key, "storage",
                          tool_get_command_line_option(tool, "storage", ""), "format", format,
                          "delete", TRUE));
    }
    return status;
}

static int import_ovf(Tool *tool)
{
    g_autofree char *manifest =
        g_canonicalize_filename(tool_get_command_line_option(tool, "manifest", ""), NULL);
    const char *format = tool_get_command_line_option(tool, "format", NULL);
    if (format && !proxmox_word_is_one_of(format, "raw|qcow2"))
        return tool_fail_printf("format: it must be raw or qcow2, not '%s'", format);

    if (tool_get_bool_cli_option(tool, "dryrun", FALSE)) {
        json_t *argv =
            json_pack("[s,s,s,s,s]", "gantry", "import", manifest, "--on-node", "--plan");
        return tool_spawn(argv, TOOL_NO_INPUT, -1) ? TOOL_FAILED : 0;
    }

    int status = tool_import_pve_guest_file(tool, manifest);
    if (status)
        return status;
    return adjust_imported_vm(tool, format);
}

/* ---- the subcommands ---- */

#define INTERNAL .instead = "it is for Proxmox's own programs, and nothing here needs it"

const Subcommand tool_rows_qm[] = {
    {"qm", "list", "", "GET", "qemu", print_vms, "full=1"},
    {"qm", "set", "vmid", "POST", TOOL_GUEST "/config", .run = set_vm_config},
    {"qm", "reset", "vmid", "POST", TOOL_GUEST "/status/reset"},
    {"qm", "wait", "vmid", .run = wait_for_stop, .options = "timeout"},
    {"qm", "sendkey", "vmid key", "PUT", TOOL_GUEST "/sendkey"},
    {"qm", "cloudinit dump", "vmid type", "GET", TOOL_GUEST "/cloudinit/dump",
     print_cloudinit_dump},
    {"qm", "cloudinit pending", "vmid", "GET", TOOL_GUEST "/cloudinit",
     tool_print_pending_guest_config},
    {"qm", "cloudinit update", "vmid", "PUT", TOOL_GUEST "/cloudinit"},
    {"qm", "disk import|importdisk", "vmid source storage", .run = import_disk,
     .options = "format|target-disk"},
    {"qm", "disk move|move-disk|move_disk", "vmid disk [storage]", "POST",
     TOOL_GUEST "/move_disk", .logs = TRUE},
    {"qm", "disk resize|resize", "vmid disk size", "PUT", TOOL_GUEST "/resize"},
    {"qm", "disk unlink|unlink", "vmid", "PUT", TOOL_GUEST "/unlink"},
    {"qm", "guest cmd|agent", "vmid command", .run = run_guest_agent_command, .options = ""},
    {"qm", "guest exec", "vmid command...", .run = guest_exec,
     .options = "timeout|synchronous|pass-stdin"},
    {"qm", "guest exec-status", "vmid pid", "GET", AGENT "exec-status",
     print_guest_agent_result},
    {"qm", "guest passwd", "vmid username", "POST", AGENT "set-user-password",
     .run = set_password},
    {"qm", "importovf", "vmid manifest storage", .run = import_ovf, .options = "format|dryrun"},
    {"qm", "showcmd", "vmid", .run = show_qemu_command, .options = "pretty"},
    {"qm", "monitor", "vmid", .run = run_qemu_monitor, .options = ""},
    {"qm", "import", .instead = "'gantry import' takes a file, or the guests of an ESXi host"},
    {"qm", "vncproxy", .instead = "'gantry guest display' opens the screen"},
    {"qm", "enroll-efi-keys",
     .instead =
         "the keys are those of the node's package ovmf; enroll newer ones in the guest"},
    {"qm", "cleanup", INTERNAL},
    {"qm", "mtunnel", INTERNAL},
    {"qm", "nbdstop", INTERNAL},
    {NULL},
};
