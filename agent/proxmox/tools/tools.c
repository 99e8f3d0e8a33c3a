/* Maps the command line of qm, pct and the other tools to a row of tool.h.
 *
 *  As in Proxmox, subcommands and options may be abbreviated while they stay unique, an option
 *  has one dash or two, and the last of a repeated option wins unless it is a list.
 */
#include "agent/proxmox/tools/tool.h"
#include "backend/base/error.h"
#include "backend/base/text_file.h"
#include "backend/wire/values/ssh_key.h"

#include <string.h>

/* Options whose repeated values accumulate, and those that the API takes as an array. */
#define LISTS                                                                                  \
    "delete|revert|idlist|tags|nameserver|vmid|exclude|mailto|content|nodes|"                  \
    "vms|resources|users|tokens|roles"
#define ARRAYS "exclude-path"
/* SWITCHES lists the boolean options, and SECONDS the durations, of subcommands that have their
 * own handler function. */
#define SWITCHES                                                                               \
    "verbose|start|dryrun|dry-run|synchronous|pass-stdin|keep-env|ignore-mountpoints|pretty|"  \
    "privsep|propagate"
#define SECONDS "timeout"

static const Subcommand *const tables[] = {tool_rows_guest,   tool_rows_restore, tool_rows_qm,
                                           tool_rows_pct,     tool_rows_storage, tool_rows_dump,
                                           tool_rows_cluster, tool_rows_access};

/* ---- finding the subcommand ---- */

static GPtrArray *list_subcommands(const char *program)
{
    GPtrArray *rows = g_ptr_array_new();
    for (size_t i = 0; i < G_N_ELEMENTS(tables); i++)
        for (const Subcommand *row = tables[i]; row->programs; row++)
            if (proxmox_word_is_one_of(program, row->programs))
                g_ptr_array_add(rows, (gpointer)(gintptr)row);
    return rows;
}

/* Returns how many arguments match the words of name, or -1 if they do not match. */
static int match_command(const char *name, char *const *argv, gboolean shortened)
{
    g_auto(GStrv) words = g_strsplit(name, " ", -1);
    int count = 0;
    for (; words[count]; count++)
        if (!argv[count] || !*argv[count] ||
            !(shortened ? g_str_has_prefix(words[count], argv[count])
                        : g_str_equal(words[count], argv[count])))
            return -1;
    return count;
}

/* Returns NULL if no row or several match. Aliases cannot be abbreviated. */
static const Subcommand *find_subcommand(const GPtrArray *rows, char *const *argv, int *length)
{
    const Subcommand *found = NULL;
    guint candidates = 0;
    PTR_EACH (const Subcommand, row, rows) {
        g_auto(GStrv) names = g_strsplit(row->names, "|", -1);
        int count = *names ? -1 : 0;
        for (char **name = names; *name && count < 0; name++)
            count = match_command(*name, argv, FALSE);
        if (count >= 0) {
            *length = count;
            return row;
        }

        if ((count = match_command(*names, argv, TRUE)) >= 0) {
            *length = count;
            found = row;
            candidates++;
        }
    }
    return candidates == 1 ? found : NULL;
}

static void print_usage(FILE *stream, const char *program, const Subcommand *row)
{
    g_autofree char *operands = g_ascii_strup(row->operands, -1);
    (void)fprintf(stream, "  %s%s%.*s%s%s", program, *row->names ? " " : "",
                  (int)strcspn(row->names, "|"), row->names, *operands ? " " : "", operands);
    SPLIT_EACH (option, row->options, "|")
        (void)fprintf(stream, " [--%s %s]", option,
                      proxmox_word_is_one_of(option, SWITCHES) ? "1|0" : "VALUE");
    (void)fputs(row->options ? "\n" : " [OPTIONS]\n", stream);
}

static void print_usage_of_all_subcommands(FILE *stream, const char *program,
                                           const GPtrArray *rows)
{
    (void)fputs("USAGE:\n", stream);
    PTR_EACH (const Subcommand, row, rows)
        if (!row->instead)
            print_usage(stream, program, row);
}

/* Reports an unknown subcommand; for a group such as `disk`, names both words. */
static int refuse_command(const char *program, const GPtrArray *rows, char *const *argv)
{
    g_autofree char *group = g_strconcat(argv[0], " ", NULL);
    gboolean grouped = FALSE;
    PTR_EACH (const Subcommand, row, argv[0] && argv[1] ? rows : NULL)
        grouped |= g_str_has_prefix(row->names, group);

    if (argv[0])
        (void)tool_fail_printf("ERROR: unknown command '%s %s%s'", program,
                               grouped ? group : argv[0], grouped ? argv[1] : "");
    else
        (void)tool_fail_printf("ERROR: no command specified");
    print_usage_of_all_subcommands(stderr, program, rows);
    return TOOL_USAGE;
}

/* ---- parsing its arguments ---- */

/* Returns the only |-separated choice that begins with name, or NULL. The caller frees it. */
static char *expand_abbreviated_choice(const char *choices, const char *name)
{
    g_auto(GStrv) all = g_strsplit(choices, "|", -1);
    const char *found = NULL;
    guint count = 0;
    for (char **one = all; *one; one++) {
        if (g_ascii_strcasecmp(*one, name) == 0)
            return g_strdup(*one);
        if (g_ascii_strncasecmp(*one, name, strlen(name)) == 0) {
            found = *one;
            count++;
        }
    }
    return count == 1 ? g_strdup(found) : NULL;
}

/* Reduces a possibly repeated option to one value. Returns a new reference. */
static json_t *merge_repeated_option(const char *name, json_t *value)
{
    if (!json_is_array(value) || proxmox_word_is_one_of(name, ARRAYS))
        return json_incref(value);
    if (!proxmox_word_is_one_of(name, LISTS))
        return json_incref(json_array_get(value, json_array_size(value) - 1));

    g_auto(GStrv) items = wire_strings_dup(wire_strings_from_json(value));
    g_autofree char *joined = g_strjoinv(",", items);
    return json_string(joined);
}

static gboolean check_option_value(const char *name, const char *value, GError **error)
{
    gboolean unused;
    if (proxmox_word_is_one_of(name, SWITCHES) && !proxmox_boolean_parse(value, &unused))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name, "it must be 1 or 0, not '%s'",
                               value);
    return !proxmox_word_is_one_of(name, SECONDS) ||
           g_ascii_string_to_unsigned(value, 10, 0, G_MAXINT32, NULL, NULL) ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, name, "'%s' is no number of seconds",
                           value);
}

/* These options of qm and pct take a file, where the API takes its percent-encoded content. */
static gboolean is_key_file_option(const char *name)
{
    /* Options may be abbreviated, as in --sshkey. */
    if (strlen(name) < strlen("ssh"))
        return FALSE;
    return g_str_has_prefix("sshkeys", name) || g_str_has_prefix("ssh-public-keys", name);
}

static gboolean read_ssh_key_file(const char *name, json_t *value, GError **error)
{
    enum { FILE_MAX = 1 << 20 };
    const char *file = json_string_value(value);
    if (!is_key_file_option(name) || !file || !*file)
        return TRUE;

    g_autofree char *literal = g_uri_unescape_string(file, NULL);
    if (ssh_key_is_present(literal ? literal : file))
        return TRUE;

    g_autoptr(GError) failure = NULL;
    g_autofree char *keys = text_file_read(file, FILE_MAX, &failure);
    if (!keys)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name, "%s", failure->message);
    if (ssh_keys_contain_private(keys))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name, "%s " SSH_KEY_PRIVATE_REFUSAL,
                               text_file_display_name(file));

    g_autofree char *escaped = g_uri_escape_string(keys, NULL, FALSE);
    return json_string_set(value, escaped) == 0;
}

static gboolean parse_options(Tool *tool, const json_t *given, GError **error)
{
    const char *known = tool->row->options;
    JSON_MEMBERS (word, values, given) {
        g_autofree char *name = known ? expand_abbreviated_choice(known, word) : g_strdup(word);
        if (!name)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, word, "unknown option");

        json_t *value = merge_repeated_option(name, values);
        json_object_set_new(tool->options, name, value);
        if ((known && !check_option_value(name, json_string_value(value), error)) ||
            !read_ssh_key_file(name, value, error))
            return FALSE;
    }
    return TRUE;
}

/* An operand may also be given as an option. */
static gboolean parse_operands(Tool *tool, const GPtrArray *operands, GError **error)
{
    guint next = 0;
    SPLIT_EACH (pattern, tool->row->operands, " ") {
        const char *start = pattern + (*pattern == '[');
        g_autofree char *name = g_strndup(start, strcspn(start, ".]"));
        if (next == operands->len && (*pattern == '[' || json_object_get(tool->options, name)))
            continue;
        /* Refuse an empty operand: without it, the API path would match another call. */
        if (next == operands->len ||
            (!*(char *)operands->pdata[next] && !g_str_equal(name, "filename")))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, name, "this argument is missing");

        json_t *value =
            strchr(pattern, '.') ? json_array() : wire_json_string_new(operands->pdata[next++]);
        while (json_is_array(value) && next < operands->len)
            wire_array_add(value, operands->pdata[next++]);
        json_object_set_new(tool->options, name, value);
    }

    return next == operands->len ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, operands->pdata[next],
                           "too many arguments");
}

static gboolean read_arguments(Tool *tool, char **argv, json_t *given, GPtrArray *operands,
                               GError **error)
{
    if (!tool->row->wraps || !argv[0] || !argv[1] || *argv[0] == '-' || *argv[1] == '-')
        return api_command_parse_options(&tool->command, argv, given, operands, error);
    for (char **each = argv; *each; each++)
        g_ptr_array_add(operands, *each);
    return TRUE;
}

/* ---- running the subcommand ---- */

static int parse_and_run_subcommand(Tool *tool, char **argv, gboolean help)
{
    const Subcommand *row = tool->row;
    g_autoptr(GPtrArray) operands = g_ptr_array_new();
    g_autoptr(json_t) given = json_object();
    g_autoptr(GError) error = NULL;

    if (row->instead) {
        (void)tool_fail_printf("Gantry has no '%s %.*s': %s", tool->program,
                               (int)strcspn(row->names, "|"), row->names, row->instead);
        return TOOL_USAGE;
    }

    gboolean ok = read_arguments(tool, argv, given, operands, &error);
    if (help || json_object_get(given, "help")) {
        (void)fputs("USAGE:\n", stdout);
        print_usage(stdout, tool->program, row);
        return 0;
    }

    ok = ok && parse_options(tool, given, &error);
    if (ok && parse_operands(tool, operands, &error)) {
        if (row->moves && tool_check_no_active_pct_mount(tool))
            return TOOL_FAILED;
        if (row->run)
            return row->run(tool);
        return tool_call_api_and_print_result(tool);
    }

    (void)tool_fail_printf("400 Parameter verification failed.\n%s: %s",
                           wire_error_get_field_name(error), error->message);
    print_usage(stderr, tool->program, row);
    return ok ? TOOL_USAGE : TOOL_FAILED;
}

int proxmox_cli_main(const char *program, char **argv)
{
    g_autoptr(GPtrArray) rows = list_subcommands(program);
    gboolean help = argv[0] && proxmox_word_is_one_of(argv[0], "help|--help|-help|-h");
    int length = 0;
    const Subcommand *row = find_subcommand(rows, argv + help, &length);

    /* Line-buffer stdout to keep it in order with stderr and the output of subprocesses. */
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (!row && help && (!argv[1] || *argv[1] == '-')) {
        print_usage_of_all_subcommands(stdout, program, rows);
        return 0;
    }
    if (!row)
        return refuse_command(program, rows, argv + help);

    g_autoptr(ApiNodeSessions) agents = api_command_new_agent_client(program);
    g_autoptr(json_t) options =
        proxmox_property_parse(row->implies ? row->implies : "", NULL, NULL);
    Tool tool = {.command = {.agents = agents, .terse = !row->logs},
                 .row = row,
                 .program = program,
                 .is_vm = g_str_has_prefix(program, "qm"),
                 .options = options};
    int status = parse_and_run_subcommand(&tool, argv + help + length, help);
    return fflush(stdout) == 0 ? status : TOOL_FAILED;
}
