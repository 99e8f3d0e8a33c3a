/* vzdump. Tasks write archives only into storages, and only with zstd. For another directory,
 * another compressor or standard output, each guest's archive is delivered from the storage in
 * turn. */
#include "agent/proxmox/routes/upid.h"
#include "agent/proxmox/tools/tool.h"
#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/task.h"
#include "backend/wire/task.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ZSTD       ".zst"
#define STAYS_ZSTD "WARN: --compress has had no effect: the backup is compressed with zstd\n"

enum { TASKS_LISTED = 10000 }; /* the most that task.list returns */

typedef struct {
    const char *names;   /* values of --compress, separated by | */
    const char *ending;  /* the archive's file extension */
    const char *program; /* compression program; NULL: keep the backup task's zstd archive */
} Compressor;

static const Compressor compressors[] = {
    {"zstd", ZSTD, NULL}, {"gzip", ".gz", "gzip"}, {"lzo|1", ".lzo", "lzop"}, {"0", "", "cat"}};

typedef struct {
    Tool *tool;
    const Compressor *compressor;
    char *directory; /* target directory outside any storage */
    gboolean piped;  /* write the archive to standard output instead of `directory` */
    guint64 keep;    /* number of archives to keep per guest in `directory`; 0: all */
} Dump;

static void vzdump_state_clear(Dump *dump)
{
    g_free(dump->directory);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Dump, vzdump_state_clear)

/* ---- options ---- */

/* Expands abbreviated names of the vzdump options that are handled in this file. */
static void complete_options(Tool *tool)
{
    static const char *const names[][2] = {
        {"c", "compress"},   {"d", "dumpdir"}, {"stor", "storage"},      {"stdo", "stdout"},
        {"max", "maxfiles"}, {"po", "pool"},   {"pru", "prune-backups"}, {"pro", "protected"},
        {"a", "all"},        {"r", "remove"},  {"sc", "script"}};

    g_autoptr(json_t) given = json_copy(tool->options);
    JSON_MEMBERS (word, value, given)
        for (size_t i = 0; i < G_N_ELEMENTS(names); i++)
            if (g_str_has_prefix(word, names[i][0]) && g_str_has_prefix(names[i][1], word)) {
                (void)json_object_del(tool->options, word);
                (void)json_object_set(tool->options, names[i][1], value);
            }
}

/* Returns a new array of the items of a list, given as an option or as several operands. */
static json_t *split_list_option(const Tool *tool, const char *name)
{
    const json_t *value = json_object_get(tool->options, name);
    g_auto(GStrv) operands =
        json_is_array(value) ? wire_strings_dup(wire_strings_from_json(value)) : NULL;
    g_autofree char *text = operands ? g_strjoinv(",", operands)
                                     : g_strdup(tool_get_command_line_option(tool, name, ""));

    g_auto(GStrv) words = g_strsplit_set(text, ",; ", -1);
    json_t *list = json_array();
    for (char **word = words; *word; word++)
        if (**word)
            json_array_append_new(list, json_string(*word));
    return list;
}

static int read_retention(Dump *dump)
{
    const char *rules = tool_get_command_line_option(dump->tool, "prune-backups", NULL);
    const char *count = rules ? "" : tool_get_command_line_option(dump->tool, "maxfiles", "0");
    if (rules && g_str_has_prefix(rules, "keep-last="))
        count = rules + strlen("keep-last=");
    else if (g_strcmp0(rules, "keep-all=1") == 0)
        count = "0";

    if (!tool_get_bool_cli_option(dump->tool, "remove", TRUE) ||
        g_ascii_string_to_unsigned(count, 10, 0, G_MAXINT, &dump->keep, NULL))
        return 0;
    return tool_fail_printf(
        "outside a storage only --maxfiles N and --prune-backups keep-last=N prune: "
        "add one with 'pvesm add dir NAME --path PATH --content backup'");
}

static int read_options(Dump *dump)
{
    Tool *tool = dump->tool;
    /* Validate these switches here, since they may never reach the API's own check. */
    SPLIT_EACH (name, "remove|stdout|all", "|") {
        const char *value = tool_get_command_line_option(tool, name, NULL);
        gboolean on;
        if (value && !proxmox_boolean_parse(value, &on))
            return tool_fail_printf("%s: it must be 1 or 0, not '%s'", name, value);
    }

    const char *given = tool_get_command_line_option(tool, "dumpdir", NULL);
    if (given && !*given)
        return tool_fail_printf("dumpdir: it is empty");
    g_autofree char *directory = given ? tool_realpath_allow_missing(given) : NULL;
    g_autofree char *dumps = directory ? tool_find_vzdump_directory(tool, directory) : NULL;

    dump->piped = tool_get_bool_cli_option(tool, "stdout", FALSE);
    (void)json_object_del(tool->options, "stdout");
    const char *compress =
        tool_get_command_line_option(tool, "compress", dump->piped ? "0" : "zstd");
    for (size_t i = 0; i < G_N_ELEMENTS(compressors); i++)
        if (proxmox_word_is_one_of(compress, compressors[i].names))
            dump->compressor = &compressors[i];
    if (!proxmox_word_is_one_of(compress, dump->compressor->names))
        return tool_fail_printf("compress: it must be 0, 1, gzip, lzo or zstd, not '%s'",
                                compress);

    if ((given != NULL) + dump->piped +
            (tool_get_command_line_option(tool, "storage", NULL) != NULL) >
        1)
        return tool_fail_printf("give only one of --storage, --dumpdir and --stdout");
    wire_set_nonempty_string(tool->options, "dumpdir", dumps);
    if ((dump->piped || (directory && !dumps)) &&
        tool_get_bool_cli_option(tool, "protected", FALSE))
        return tool_fail_printf("protected: only a backup in a storage can be protected");

    if (!directory || dumps)
        return 0;
    if (!g_file_test(directory, G_FILE_TEST_IS_DIR))
        return tool_fail_printf("dumpdir '%s' does not exist", directory);
    if (access(directory, W_OK) != 0)
        return tool_fail_printf("dumpdir '%s': %s", directory, g_strerror(errno));
    /* Refuse a hook script: one that unmounts the directory at job-end would do so before the
     * archive arrives. */
    if (tool_get_command_line_option(tool, "script", NULL))
        return tool_fail_printf(
            "script: a hook runs only for a storage: add one with 'pvesm add dir "
            "NAME --path PATH --content backup'");

    dump->directory = g_steal_pointer(&directory);
    return read_retention(dump);
}

/* Returns a new array of the VMIDs on this node that the options select, or NULL. */
static json_t *choose_guests(Tool *tool, const char *node)
{
    g_autoptr(json_t) named = split_list_option(tool, "vmid"),
                      except = split_list_option(tool, "exclude");
    g_autoptr(json_t) pools = split_list_option(tool, "pool");
    g_autoptr(json_t) all = tool_call_proxmox_api(tool, "GET", "/cluster/resources",
                                                  json_pack("{s:s}", "type", "vm"));

    g_autoptr(json_t) sorted = tool_sort_json_by_member(all, "vmid"), chosen = json_array();
    g_autoptr(json_t) known = json_array();
    WIRE_EACH (pve_guest, guest, sorted) {
        g_autofree char *vmid = tool_json_member_to_string(guest.json, "vmid");
        json_array_append_new(known, json_string(vmid));
        if (g_str_equal(guest.node, node) && !wire_array_has(except, vmid) &&
            (tool_get_bool_cli_option(tool, "all", FALSE) || wire_array_has(named, vmid) ||
             wire_array_has(pools, guest.pool)))
            json_array_append_new(chosen, json_string(vmid));
    }

    JSON_EACH (vmid, all ? named : NULL)
        if (!wire_array_has(known, json_string_value(vmid))) {
            (void)tool_fail_printf("unable to find VM '%s'", json_string_value(vmid));
            return NULL;
        }
    return all ? g_steal_pointer(&chosen) : NULL;
}

/* ---- an archive's files ---- */

/* Returns the path of the archive's log. The caller frees it. */
static char *log_path_for_archive(const char *archive)
{
    const char *base = strrchr(archive, '/');
    return g_strdup_printf("%.*s.log", (int)(base + strcspn(base, ".") - archive), archive);
}

static int remove_archive(const char *archive)
{
    g_autofree char *log = log_path_for_archive(archive),
                    *notes = g_strconcat(archive, ".notes", NULL);
    if (unlink(archive) != 0)
        return tool_fail_printf("%s cannot be removed: %s", archive, g_strerror(errno));
    (void)unlink(log);
    (void)unlink(notes);
    return 0;
}

static int write_compressed(const Compressor *compressor, const char *archive, int output)
{
    return tool_spawn(compressor->program
                          ? json_pack("[s,s,s,s,s,s]", "bash", "-c",
                                      "set -o pipefail; zstd -dcq -- \"$1\" | \"$2\"", "vzdump",
                                      archive, compressor->program)
                          : json_pack("[s,s,s]", "cat", "--", archive),
                      TOOL_NO_INPUT, output);
}

/* A rename is durable only once its directory is synced. Some file systems cannot do that. */
static gboolean fsync_parent_directory(const char *file)
{
    g_autofree char *folder = g_path_get_dirname(file);
    g_auto(Descriptor) directory = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return directory < 0 || fsync(directory) == 0 || errno == EINVAL;
}

/* Renames the copy and removes the original only when the copy is complete and synced: a
 * partial file would count as a backup, and cause a good one to be pruned. */
static int move_and_recompress_archive(const Compressor *compressor, const char *archive,
                                       const char *target)
{
    g_autofree char *folder = g_path_get_dirname(target);
    g_autofree char *part = g_build_filename(folder, ".vzdump-XXXXXX", NULL);
    struct stat status = {.st_mode = 0600};
    (void)stat(archive, &status);
    int output = g_mkstemp_full(part, O_WRONLY | O_CLOEXEC, (int)(status.st_mode & 0666));
    if (output < 0)
        return tool_fail_errno(target);

    gboolean ok = write_compressed(compressor, archive, output) == 0 && fsync(output) == 0;
    if (close(output) == 0 && ok && rename(part, target) == 0 && fsync_parent_directory(target))
        return unlink(archive) == 0 ? 0 : tool_fail_errno(archive);

    (void)unlink(part);
    return tool_fail_printf("%s cannot be written", target);
}

static int move_file(const char *from, const char *to)
{
    if (g_str_equal(from, to))
        return 0;
    if (rename(from, to) == 0)
        return fsync_parent_directory(to) ? 0 : tool_fail_printf("%s cannot be written", to);
    return errno == EXDEV ? move_and_recompress_archive(&compressors[0], from, to)
                          : tool_fail_errno(to);
}

static int move_if_exists(const char *from, const char *to)
{
    return g_file_test(from, G_FILE_TEST_EXISTS) ? move_file(from, to) : 0;
}

static int move_archive(const Compressor *compressor, const char *archive, const char *target)
{
    g_autofree char *log = log_path_for_archive(archive),
                    *new_log = log_path_for_archive(target);
    if (compressor->program ? move_and_recompress_archive(compressor, archive, target)
                            : move_file(archive, target))
        return tool_fail_printf("the archive stays in %s", archive);

    int status = move_if_exists(log, new_log);
    SPLIT_EACH (ending, ".notes|.protected", "|") {
        g_autofree char *from = g_strconcat(archive, ending, NULL);
        g_autofree char *to = g_strconcat(target, ending, NULL);
        status |= move_if_exists(from, to);
    }
    return status ? TOOL_FAILED : 0;
}

/* Prunes the guest's unprotected archives in the directory that are older than the new one. */
static int prune_archives(const Dump *dump, const char *fresh)
{
    const char *name = strrchr(fresh, '/') + 1;
    g_auto(GStrv) parts = g_strsplit(name, "-", 4); /* "vzdump", guest type, VMID, time */
    g_autoptr(GPtrArray) older = g_ptr_array_new_with_free_func(g_free);
    if (g_strv_length(parts) != 4)
        return tool_fail_printf("%s cannot be pruned", dump->directory);

    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) names = directory_list(dump->directory, &error);
    if (!names)
        return tool_fail_printf("%s cannot be pruned: %s", dump->directory, error->message);

    g_autofree char *pattern = g_strdup_printf(
        "^vzdump-%s-%s-\\d{4}(_\\d\\d){2}-\\d\\d(_\\d\\d){2}\\.(vma|tar)(\\.(zst|gz|lzo))?\\z",
        parts[1], parts[2]);
    PTR_EACH (const char, each, names) {
        g_autofree char *mark = g_strconcat(dump->directory, "/", each, ".protected", NULL);
        if (g_regex_match_simple(pattern, each, G_REGEX_RAW, 0) && strcmp(each, name) < 0 &&
            !g_file_test(mark, G_FILE_TEST_EXISTS))
            g_ptr_array_add(older, g_build_filename(dump->directory, each, NULL));
    }
    g_ptr_array_sort(older, wire_compare_strings);

    int status = 0;
    /* The new archive counts towards dump->keep. */
    for (gint64 i = (gint64)older->len - (gint64)dump->keep; i >= 0; i--) {
        if (!dump->tool->command.quiet)
            (void)printf("INFO: delete old backup '%s'\n", (char *)older->pdata[i]);
        status = remove_archive(older->pdata[i]) ? TOOL_FAILED : status;
    }
    return status;
}

/* Moves a new archive to the requested destination. Scripts parse its path from the output. */
static int move_archive_to_destination(const Dump *dump, const char *archive, const char *vmid)
{
    if (dump->piped) {
        int status = write_compressed(dump->compressor, archive, -1);
        return remove_archive(archive) || status ? TOOL_FAILED : 0;
    }

    const char *base = strrchr(archive, '/');
    g_autofree char *folder = g_path_get_dirname(archive);
    const Compressor *compressor = dump->compressor;
    if (compressor->program && !dump->directory && access(folder, W_OK) != 0) {
        (void)fputs(STAYS_ZSTD, stderr);
        compressor = &compressors[0];
    }

    g_autofree char *target =
        g_strdup_printf("%s%.*s%s", dump->directory ? dump->directory : folder,
                        (int)(strlen(base) - strlen(ZSTD)), base, compressor->ending);
    if (!g_str_equal(archive, target) && g_file_test(target, G_FILE_TEST_EXISTS))
        return tool_fail_printf("%s already exists: the archive stays in %s", target, archive);
    if (move_archive(compressor, archive, target))
        return TOOL_FAILED;

    if (!dump->tool->command.quiet)
        (void)printf("INFO: creating vzdump archive '%s'\nINFO: Finished Backup of VM %s\n",
                     target, vmid);
    return dump->keep ? prune_archives(dump, target) : 0;
}

/* ---- the backups ---- */

/* Returns the path of the named archive on this node, or NULL. The caller frees it. */
static char *find_archive(Tool *tool, const char *archive)
{
    g_autoptr(json_t) storages = tool_pve_api_get_or_null(tool, "/storage");
    g_autoptr(json_t) states =
        tool_pve_api_get_or_null(tool, "storage"); /* to skip offline storages */
    const char *asked = tool_get_command_line_option(tool, "storage", NULL);

    WIRE_EACH (pve_storage, storage, storages) {
        const char *name = storage.storage;
        if (*storage.path != '/' ||
            (asked ? !g_str_equal(asked, name)
                   : !pve_storage(wire_array_find(states, "storage", name)).active))
            continue;
        g_autofree char *path = g_build_filename(storage.path, "dump", archive, NULL);
        if (g_file_test(path, G_FILE_TEST_IS_REGULAR))
            return g_steal_pointer(&path);
    }
    return NULL;
}

/* Returns the archive's name (g_free) if a backup task has made one, or NULL. */
static char *query_archive_name(Tool *tool, const char *id)
{
    const TaskShowParams params = {.task = id};
    g_autoptr(json_t) task =
        tool_call_agent_and_wait_for_task(tool, "task.show", task_show_params_json(&params));

    const char *name = wire_get_string(task_result_of(task), "backup", "");
    if (!g_regex_match_simple("^vzdump-\\w+-\\d+-[\\w.-]+\\" ZSTD "\\z", name, 0, 0))
        return NULL;
    return g_strdup(name);
}

/* Returns a new array of the names of the archives that this task's children created, oldest
 * first. New files in the storage prove nothing, since a job may back up the same guest there
 * meanwhile. */
static json_t *list_archives_created_by_task(Tool *tool, const char *upid)
{
    g_auto(ProxmoxTask) all = {0};
    if (!proxmox_upid_parse(upid, &all, NULL))
        return json_array();

    const TaskListParams params = {.limit = TASKS_LISTED};
    g_autoptr(json_t) listed =
        tool_call_agent_and_wait_for_task(tool, "task.list", task_list_params_json(&params));
    const json_t *tasks = task_list_result(listed).tasks;
    const TaskItem parent = task_item(wire_array_find(tasks, "id", all.task));

    json_t *names = json_array();
    WIRE_EACH (task_item, task, tasks) {
        if (!task_is_child_of(task.json, all.task, parent.owner))
            continue;

        g_autofree char *name = query_archive_name(tool, task.id);
        if (name)
            (void)json_array_insert_new(names, 0, json_string(name));
    }
    return names;
}

/* Backs up the selected guests and delivers the archives, even if some guests failed. */
static int back_up_guests(const Dump *dump)
{
    Tool *tool = dump->tool;
    g_auto(ProxmoxApiResponse) answer = {0};
    if (!api_command_send_request(&tool->command, "POST", "/nodes/localhost/vzdump",
                                  tool->options, &answer)) {
        api_command_print_error(&answer);
        return TOOL_FAILED;
    }

    const char *upid = json_is_string(answer.data) ? json_string_value(answer.data) : "";
    int status =
        g_str_has_prefix(upid, "UPID:") ? api_command_follow_upid(&tool->command, upid) : 0;

    g_autoptr(json_t) names = list_archives_created_by_task(tool, upid);
    gboolean delivered = FALSE;
    JSON_EACH (name, names) {
        g_autofree char *archive = find_archive(tool, json_string_value(name));
        g_auto(GStrv) parts = g_strsplit(json_string_value(name), "-", 4);
        delivered |= archive != NULL;
        status = archive && move_archive_to_destination(dump, archive, parts[2]) ? TOOL_FAILED
                                                                                 : status;
    }

    if (!status && !delivered && (dump->directory || dump->piped))
        return tool_fail_printf(
            "no new archive can be read in the storage local: see 'gantry backup ls'");
    if (!status && !delivered && dump->compressor->program && g_str_has_prefix(upid, "UPID:"))
        (void)fputs(STAYS_ZSTD, stderr);
    return status;
}

/* Backs up one guest at a time, so that storage "local" needs space for only one archive. */
static int back_up_guests_serially(const Dump *dump, const json_t *guests)
{
    json_t *options = dump->tool->options;
    int status = 0;

    SPLIT_EACH (consumed, "dumpdir|all|pool|exclude|maxfiles|prune-backups", "|")
        (void)json_object_del(options, consumed);
    wire_set_nonempty_string(options, "storage", "local");
    wire_set_nonempty_string(options, "remove", "0");

    JSON_EACH (guest, guests) {
        json_object_set_new(options, "vmid", json_pack("[O]", guest));
        status = back_up_guests(dump) ? TOOL_FAILED : status;
    }
    return status;
}

static int run_vzdump(Tool *tool)
{
    g_auto(Dump) dump = {.tool = tool, .compressor = &compressors[0]};
    g_autofree char *node = tool_query_local_pve_node_name(tool);
    complete_options(tool);
    if (!node || read_options(&dump))
        return TOOL_FAILED;

    /* Succeed silently if --node names another node: all nodes may run the same vzdump cron
     * job. */
    if (!g_str_equal(tool_get_command_line_option(tool, "node", node), "localhost") &&
        !g_str_equal(tool_get_command_line_option(tool, "node", node), node))
        return 0;

    (void)json_object_del(tool->options, "node");
    if (g_str_equal(tool_get_command_line_option(tool, "notification-mode", ""),
                    "legacy-sendmail")) {
        (void)fputs("WARN: vzdump sends no mail itself: see 'gantry help notify'\n", stderr);
        (void)json_object_del(tool->options, "notification-mode");
    }
    if (tool_get_command_line_option(tool, "exclude", NULL) &&
        !json_object_get(tool->options, "vmid") &&
        !tool_get_command_line_option(tool, "pool", NULL))
        wire_set_nonempty_string(tool->options, "all", "1");

    g_autoptr(json_t) guests = choose_guests(tool, node);
    g_autoptr(json_t) storage = tool_get_command_line_option(tool, "storage", NULL)
                                    ? tool_pve_api_get_or_null(tool, "/storage/{storage}")
                                    : NULL;
    if (!guests)
        return TOOL_FAILED;

    /* Scripts expect an archive file afterwards, except on a backup server, which has none. */
    if (!proxmox_word_is_one_of(pve_storage(storage).type, "pbs|s3"))
        (void)json_object_update_missing_new(tool->options,
                                             json_pack("{s:s}", "format", "vzdump"));

    if (dump.piped && json_array_size(guests) != 1)
        return tool_fail_printf("you can only backup a single VM with option --stdout");
    if (dump.directory && json_array_size(guests) == 0 &&
        !tool_get_bool_cli_option(tool, "all", FALSE))
        return tool_fail_printf(
            "no guest of this node is selected: give their numbers, or --all");

    tool->command.quiet |= dump.piped;
    int status = dump.directory || dump.piped ? back_up_guests_serially(&dump, guests)
                                              : back_up_guests(&dump);
    if (!tool->command.quiet)
        (void)printf("INFO: Backup job finished %s\n", status ? "with errors" : "successfully");
    return status;
}

const Subcommand tool_rows_dump[] = {
    {"vzdump", "", "[vmid...]", .run = run_vzdump, .logs = TRUE},
    {NULL},
};
