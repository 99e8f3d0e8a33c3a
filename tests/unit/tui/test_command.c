/* The command line without a node: words to parameters, help, tables, YAML. */
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/app/action/background.h"
#include "tui/command/arguments.h"
#include "tui/command/atomic_file.h"
#include "tui/command/cluster/numbers.h"
#include "tui/command/complete.h"
#include "tui/command/context.h"
#include "tui/command/guest/picture.h"
#include "tui/command/help.h"
#include "tui/command/output.h"
#include "tui/command/plan.h"
#include "tui/command/spelling.h"
#include "tui/command/table.h"
#include "tui/model/parameter.h"

#include <glib/gstdio.h>
#include <locale.h>
#include <string.h>
#include <unistd.h>
#include <yaml.h>

static const Command *command_of(const char *name)
{
    g_auto(GStrv) words = g_strsplit(name, ".", 2);
    return command_find(words[0], words[1]);
}

/* Parses a line of words for a method's command; its parameters as JSON, or NULL. */
static char *parse(const char *method, const char *line, Arguments *out, GError **error)
{
    g_autoptr(GPtrArray) targets = g_ptr_array_new_with_free_func(g_free);
    CommandOptions options = {.targets = targets};
    g_auto(GStrv) words = g_strsplit(line, " ", -1);
    if (!*line)
        *words = (g_free(*words), NULL);

    if (!arguments_parse(command_of(method), words, &options, out, error))
        return NULL;
    return json_dumps(out->params, JSON_COMPACT | JSON_SORT_KEYS);
}

static void check_good(const char *method, const char *line, const char *expected)
{
    g_auto(Arguments) arguments = {0};
    g_autoptr(GError) error = NULL;
    g_autofree char *params = parse(method, line, &arguments, &error);
    g_assert_no_error(error);
    g_assert_cmpstr(params, ==, expected);
}

static void check_bad(const char *method, const char *line)
{
    g_auto(Arguments) arguments = {0};
    g_autoptr(GError) error = NULL;
    g_assert_null(parse(method, line, &arguments, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARAMS);
    g_assert_cmpint(wire_error_exit_status(wire_error_code(error)), ==, 2);
}

static void test_arguments(void)
{
    check_good("guest.show", "vm/100", "{\"guest\":\"vm/100\"}");
    check_good("guest.start", "web1 --paused", "{\"guest\":\"web1\",\"paused\":true}");
    check_good("guest.start", "--paused=no web1", "{\"guest\":\"web1\",\"paused\":false}");
    check_good("guest.shutdown", "100 --timeout 30 --then stop",
               "{\"guest\":\"100\",\"then\":\"stop\",\"timeout\":30}");
    check_good("guest.autostart", "web1 on", "{\"enable\":true,\"guest\":\"web1\"}");
    check_good("guest.rename", "web1 web2", "{\"guest\":\"web1\",\"name\":\"web2\"}");
    check_good("guest.rename", "-- -web1 -o", "{\"guest\":\"-web1\",\"name\":\"-o\"}");
    check_good("guest.delete", "web1 --confirm web1 --all-disks",
               "{\"all_disks\":true,\"confirm\":\"web1\",\"guest\":\"web1\"}");

    /* confirm may be missing: the person is asked */
    check_good("guest.delete", "web1 --disks vda,vdb",
               "{\"disks\":[\"vda\",\"vdb\"],\"guest\":\"web1\"}");

    /* the words of a list may look like options */
    check_good(
        "guest.exec", "--timeout 5 ct/101 ls -l --timeout",
        "{\"command\":[\"ls\",\"-l\",\"--timeout\"],\"guest\":\"ct/101\",\"timeout\":5}");
    check_good("guest.sendkey", "vm/100 KEY_A KEY_B",
               "{\"guest\":\"vm/100\",\"keys\":[\"KEY_A\",\"KEY_B\"]}");
    check_good("cluster.expected", "1 --confirm node2,node3",
               "{\"confirm\":[\"node2\",\"node3\"],\"votes\":1}");
    check_good("node.ls", "", "{}");
    check_good("guest.set", "web1 tags+=a,b tags-=c notes=x=y",
               "{\"add_tags\":[\"a\",\"b\"],\"guest\":\"web1\",\"notes\":\"x=y\","
               "\"remove_tags\":[\"c\"]}");
    check_good("guest.set", "web1 --notes= --tags a,b",
               "{\"guest\":\"web1\",\"notes\":\"\",\"tags\":[\"a\",\"b\"]}");
}

static void test_numbers(void)
{
    g_autoptr(GHashTable) taken = guest_numbers_new_owner_map();
    g_autoptr(json_t) there =
        json_pack("[{s:s},{s:s},{s:s,s:s,s:s}]", "id", "ct/100", "id", "vm/102", "id", "ct/105",
                  "node", "n3", "native", "/lxc/d");
    g_autoptr(json_t) comes =
        json_pack("[{s:s,s:s},{s:s,s:s,s:s,s:s},{s:s,s:s},{s:s,s:s}]", "id", "ct/102", "name",
                  "c", "id", "ct/105", "name", "d", "node", "n3", "native", "/lxc/d", "id",
                  "vm/100", "name", "a", "id", "ct/101", "name", "b");

    guest_numbers_mark_listed_taken(taken, there);
    g_autoptr(GPtrArray) changes = guest_numbers_plan_renumbering(taken, comes);
    g_assert_cmpuint(changes->len, ==, 2);
    const NumberChange *first = changes->pdata[0], *second = changes->pdata[1];
    g_assert_cmpstr(first->id, ==, "vm/100");
    g_assert_cmpint(first->number, ==, 103);
    g_assert_cmpstr(second->name, ==, "c");
    g_assert_cmpint(second->number, ==, 104);
}

static void test_bad_arguments(void)
{
    check_bad("guest.show", "");
    check_bad("guest.fields", "vm/100 vm/101");
    check_bad("guest.set", "vm/100 colour=red");
    check_bad("guest.show", "vm/100 --paused");
    check_bad("guest.shutdown", "vm/100 --timeout");
    check_bad("guest.shutdown", "vm/100 --timeout soon");
    check_bad("guest.shutdown", "vm/100 --timeout 0");
    check_bad("guest.shutdown", "vm/100 --then pray");
    check_bad("guest.autostart", "vm/100 perhaps");
    check_bad("guest.show", "vm/100 --no-wait"); /* not a task */
    check_bad("guest.show", "vm/100 -f");
    check_bad("node.ls", "-o xml");
    check_bad("node.ls", "-H");
    check_bad("guest.exec", "vm/100");
    check_bad("guest.show", "--guest vm/100"); /* given in order, not by name */
}

static void test_global_options(void)
{
    g_autoptr(GPtrArray) targets = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) error = NULL;
    CommandOptions options = {.targets = targets};
    g_auto(GStrv) words =
        g_strsplit("web1 -H n1 -ojson --host=n2 -F /tmp/x --no-wait", " ", -1);
    g_auto(Arguments) arguments = {0};

    g_assert_true(
        arguments_parse(command_of("guest.start"), words, &options, &arguments, &error));
    g_assert_no_error(error);
    g_assert_cmpint(targets->len, ==, 2);
    g_assert_cmpstr(targets->pdata[1], ==, "n2");
    g_assert_cmpint(options.format, ==, OUTPUT_JSON);
    g_assert_cmpstr(options.ssh_config, ==, "/tmp/x");
    g_assert_true(arguments.no_wait);

    g_free(options.ssh_config);
}

/* Each row of the table is a method of the wire, and has help. */
static void test_table(void)
{
    for (const Command *c = command_table(); c->noun; c++) {
        if (c->method)
            g_assert_nonnull(wire_method_find(c->method));
        g_assert_true(command_is_top_level_name(c->noun));
        g_assert_true(command_find(c->noun, c->verb) == c);

        g_autofree char *text = help_for_command(c);
        g_assert_true(g_str_has_prefix(text, "usage: gantry "));
        g_autofree char *noun = help_for_noun(c->noun);
        g_assert_nonnull(strstr(noun, c->noun));

        if (c->run == command_list || c->run == command_list_rows_from_given_nodes)
            /* Each node's answer about its API or its firewall is itself a row. */
            g_assert_true(c->columns && (c->key || g_str_equal(c->noun, "api") ||
                                         g_str_equal(c->noun, "firewall")));
    }

    g_assert_null(command_find("guest", "pray"));
    g_assert_false(command_is_top_level_name("node1"));
}

/* A command that is several methods has parameters of its own. */
static void test_join(void)
{
    const Command *command = command_find("cluster", "join");
    g_autoptr(GPtrArray) targets = g_ptr_array_new_with_free_func(g_free);
    CommandOptions options = {.targets = targets};
    char *words[] = {(char *)"node2", (char *)"--yes", (char *)"root@node3", NULL};
    g_auto(Arguments) arguments = {0};
    g_assert_nonnull(command);

    g_assert_true(arguments_parse(command, words, &options, &arguments, NULL));
    g_autofree char *params = json_dumps(arguments.params, JSON_COMPACT | JSON_SORT_KEYS);
    g_assert_cmpstr(params, ==, "{\"node\":[\"node2\",\"root@node3\"],\"yes\":true}");

    g_autofree char *text = help_for_command(command);
    g_assert_true(g_str_has_prefix(text, "usage: gantry cluster join NODE... [OPTIONS]\n"));
}

static void check_lines(char *text, guint most)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    g_assert_cmpuint(g_strv_length(lines) - 1, <=, most);
    for (char **line = lines; *line; line++)
        if (strlen(*line) > 80)
            g_error("wider than 80 columns: %s", *line);
    g_free(text);
}

static void test_help(void)
{
    g_autofree char *overview = help_overview();
    check_lines(help_overview(), 23);
    check_lines(help_global_options_text(), 23);
    check_lines(help_for_noun(NULL), G_MAXUINT);

    for (const Command *c = command_table(); c->noun; c++) {
        g_autofree char *noun = g_strdup_printf("  %s\\b", c->noun),
                        *text = help_for_command(c);
        g_assert_true(g_regex_match_simple(noun, overview, 0, 0));
        g_assert_null(strstr(text, "a string of"));
        check_lines(help_for_command(c), G_MAXUINT);
    }

    g_autofree char *create = help_for_command(command_find("vm", "create"));
    g_assert_nonnull(strstr(create, "\nCPU and memory:\n"));
    g_assert_true(g_regex_match_simple("--memory SIZE .*default: 2G", create, 0, 0));
    g_assert_null(strstr(create, "--swap"));

    g_autofree char *set = help_for_command(command_find("guest", "set"));
    g_assert_null(strstr(set, "default: 2G"));
}

/* Returns the verbs that a noun's help lists, as an array. */
static json_t *list_verbs_in_help(const char *text)
{
    json_t *verbs = json_array();
    SPLIT_EACH (line, strstr(text, "VERB [ARGUMENTS]"), "\n")
        if (g_regex_match_simple("^  [a-z]", line, 0, 0))
            json_array_append_new(verbs, json_stringn(line + 2, strcspn(line + 2, " ")));
    return verbs;
}

static void test_every_verb_is_shown_once(void)
{
    enum { UNGROUPED_MAX = 6 };
    for (const Command *c = command_table(); c->noun; c++) {
        if (!c->verb)
            continue;

        const Command *alone = command_find(c->noun, NULL);
        g_autofree char *text = alone ? help_for_command(alone) : help_for_noun(c->noun);
        g_autoptr(json_t) verbs = list_verbs_in_help(text);
        guint shown = 0;
        STRINGS_EACH (verb, wire_strings_from_json(verbs))
            shown += command_find_command_or_alias(c->noun, verb) == c &&
                     command_verbs_are_synonyms(verb, c->verb);

        if (shown != 1)
            g_test_fail_printf("%s %s is shown %u times: see tui/command/table_groups.inc",
                               c->noun, c->verb, shown);
        if (json_array_size(verbs) > UNGROUPED_MAX && !command_get_group(c->noun, 0))
            g_test_fail_printf("%s needs groups in tui/command/table_groups.inc", c->noun);
    }
}

static void test_groups(void)
{
    for (const Command *c = command_table(); c->noun && !c->type; c++) {
        const CommandGroup *group;
        for (guint i = 0; (group = command_get_group(c->noun, i)); i++) {
            SPLIT_EACH (verb, group->verbs, " ")
                g_assert_nonnull(command_find_command_or_alias(c->noun, verb));
            if (g_str_equal(group->heading, COMMAND_PLUMBING))
                g_assert_null(command_get_group(c->noun, i + 1));
        }
    }

    g_autofree char *backup = help_for_noun("backup");
    g_assert_nonnull(strstr(backup, "\n  job-run "));
    g_assert_nonnull(strstr(backup, "\n  job-rm "));
}

static void test_help_uses_words(void)
{
    for (const Command *c = command_table(); c->noun; c++) {
        g_autofree char *text = help_for_command(c);
        if (g_regex_match_simple("--[a-z-]+ (AS|AT|BY|TO|OF|FROM|ONLY|WHAT|S)\\b", text, 0, 0))
            g_test_fail_printf("%s %s has a placeholder that says nothing", c->noun, c->verb);

        /* The arguments of these are methods. */
        if (text_is_any(c->noun, "api", "schedule"))
            continue;
        for (const WireMethod *method = wire_method_get_all(); method->name; method++)
            if (strchr(method->name, '.') && strstr(text, method->name))
                g_test_fail_printf("%s %s names the method %s", c->noun, c->verb, method->name);
    }
}

static gboolean has_dry_run(const Command *command)
{
    const WireMethod *method = command_find_rpc_method(command);
    if (command->confirms && command->attended)
        return TRUE;
    if (!method)
        return FALSE;

    g_autofree char *planner = g_strconcat(method->name, "_plan", NULL);
    return wire_parameter_find(method, "plan") || wire_parameter_find(method, "preview") ||
           (wire_method_find(planner) && command->parameters[1].name);
}

static void test_every_dry_run_is_plan(void)
{
    for (const Command *c = command_table(); c->noun; c++) {
        const WireParameter *plan = plan_find_option(c, "plan");
        if (has_dry_run(c) && !plan)
            g_test_fail_printf("%s %s has no --plan", c->noun, c->verb);

        g_assert_true(!plan == !wire_parameters_find(c->parameters, "plan"));
        g_assert_true(plan == plan_find_option(c, "preview"));
        g_assert_true(plan == plan_find_option(c, "dry_run"));
    }
}

/* "the command: its parameters its guests", or why the line is refused. */
static char *understand(const char *line)
{
    g_autoptr(GPtrArray) targets = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) error = NULL;
    g_auto(Arguments) arguments = {0};
    g_auto(GStrv) words = NULL;
    g_assert_true(g_shell_parse_argv(line, NULL, &words, NULL));
    if (!command_argv_looks_like_command(words))
        return g_strdup("nodes");

    const Command *command = command_find_command_for_argv(words);
    if (!command)
        return command_explain_unknown_command(words);

    if (!arguments_parse(command, words + (command->verb ? 2 : 1),
                         &(CommandOptions){.targets = targets}, &arguments, &error))
        return g_strdup(error->message);

    g_autofree char *name = command_name(command),
                    *params = json_dumps(arguments.params, JSON_COMPACT | JSON_SORT_KEYS);
    GString *text = g_string_new(NULL);
    g_string_append_printf(text, "%s: %s", name, g_strdelimit(params, "\"", '\''));
    for (guint i = 0; i < arguments.guests->len; i++)
        g_string_append_printf(text, " %s", (const char *)arguments.guests->pdata[i]);
    return g_string_free(text, FALSE);
}

static void test_examples(void)
{
    for (const Command *c = command_table(); c->noun; c++) {
        g_auto(GStrv) examples = help_examples(c);
        g_autofree char *name = command_name(c), *start = g_strconcat(name, ": {", NULL);
        if (!examples[0])
            g_error("%s has no example in tui/command/examples.c", name);

        for (char **example = examples; *example; example++) {
            /* That one reads a file. */
            g_autofree char *found = strstr(*example, ".json") ? NULL : understand(*example);
            if (found && !g_str_has_prefix(found, start))
                g_error("%s: %s", *example, found);
        }
    }
}

static void test_common_verbs(void)
{
    static const char *const nouns[] = {"guest",    "vm",     "ct",   "pool",    "ha",
                                        "storage",  "backup", "node", "cluster", "network",
                                        "schedule", "notify", "role"};
    static const char *const verbs[] = {"ls",     "list", "show", "info",   "add",
                                        "create", "set",  "rm",   "remove", "delete"};
    for (size_t n = 0; n < G_N_ELEMENTS(nouns); n++)
        for (size_t v = 0; v < G_N_ELEMENTS(verbs); v++)
            if (!command_find_command_or_alias(nouns[n], verbs[v]))
                g_error("there is no %s %s", nouns[n], verbs[v]);
}

static void test_lines(void)
{
    static const char *const rows[][2] = {
        {"guest list --json", "guest ls: {}"},
        {"guest rm web", "guest delete: {'guest':'web'} web"},
        {"guest nic-rm web net1", "guest nic-remove: {'guest':'web','nic':'net1'} web"},
        {"vm restart web", "vm reboot: {'guest':'web'} web"},
        {"cluster add node2", "cluster join: {'node':['node2']}"},
        {"ct add box --onboot 1", "ct create: {'name':'box','onboot':true,'type':'ct'}"},
        {"guest start 100 101", "guest start: {'guest':'100'} 100 101"},
        {"guest start --tag a,b", "guest start: {'guest':'tag:a','tag':['a','b']} tag:a tag:b"},
        {"guest stop --tag a --tag b",
         "guest stop: {'guest':'tag:a','tag':['a','b']} tag:a tag:b"},
        {"guest set a tags+=x tags+=y,z",
         "guest set: {'add_tags':['x','y','z'],'guest':'a'} a"},
        {"guest snapshot a pool:p s1", "guest snapshot: {'guest':'a','name':'s1'} a pool:p"},
        {"guest migrate --pool p n2",
         "guest migrate: {'guest':'pool:p','node':'n2','pool':['p']} pool:p"},
        {"guest set a b pool=p", "guest set: {'guest':'a','pool':'p'} a b"},
        {"guest autostart a b 1", "guest autostart: {'enable':true,'guest':'a'} a b"},
        {"cluster address --yes n2 0 a",
         "cluster address: {'address':'a','link':0,'node':'n2','yes':true}"},
        {"node show node2", "node show: {'node':'node2'}"},
        {"node set zone=UTC", "node time: {'zone':'UTC'}"},
        {"api m '{\"a\":\"=\"}'", "api: {'method':'m','params':'{\\'a\\':\\'=\\'}'}"},
        {"node1 node2", "nodes"},
        {"prod test", "nodes"},
        {"guest strat", "guest has no verb 'strat'. Did you mean guest start?"},
        {"guest resize", "guest has no verb 'resize'. Did you mean guest disk-resize?"},
        {"guest pray", "guest has no verb 'pray'; see gantry help guest"},
        {"alarm rm", "alarm has no verb 'rm'; it has ls"},
        {"guests ls", "there is no command 'guests'. Did you mean guest ls?"},
        {"start web", "there is no command 'start'. Did you mean guest start?"},
        {"reboot n1",
         "there is no command 'reboot'. Did you mean guest reboot or node reboot?"},
        {"shutdown n1",
         "there is no command 'shutdown'. Did you mean guest shutdown or node shutdown?"},
        {"reboot node", "there is no command 'reboot'. Did you mean node reboot?"},
        {"node poweroff n1", "node shutdown: {'node':'n1'}"},
        {"node reboot --node n2 --plan", "node reboot: {'node':'n2','plan':true}"},
        {"node reboot n1 --node=n2", "unexpected argument 'n2': gantry node reboot NODE"},
        {"list storage", "there is no command 'list'. Did you mean storage ls?"},
        {"user add anna", "user add: {'user':'anna'}"},
        {"migrate web n2", "there is no command 'migrate'. Did you mean guest migrate?"},
        {"snapshot web s1", "snapshot has no verb 'web'. Did you mean guest snapshot?"},
        {"snapshot ls web", "snapshot ls: {'of':'web'}"},
        {"template ls", "there is no command 'template'. Did you mean image ls?"},
        {"ha status", "ha ls: {}"},
        {"storage status", "storage ls: {}"},
        {"node status", "node show: {}"},
        {"guest status web", "guest show: {'guest':'web'} web"},
        {"node1 guest ls", "there is no command 'node1'. Did you mean -H node1 guest ls?"},
        {"guest set box mem=1G", "guest set has no option mem. Did you mean memory=1G?"},
        {"guest ls --jsno", "guest ls has no option --jsno. Did you mean --json?"},
        {"storage add s dir --node n2",
         "storage add has no option --node. Did you mean --nodes?"},
        {"guest migrate box",
         "NODE is missing (the target node): gantry guest migrate GUEST... NODE"},
        {"backup prune --keep-last 2 --dry-run", "backup prune: {'last':2,'preview':true}"},
        {"backup prune --last 2 --plan", "backup prune: {'last':2,'preview':true}"},
        {"backup adopt 5f0c9a2e7b31d648 --plan",
         "backup adopt: {'cluster':'5f0c9a2e7b31d648','preview':true}"},
        {"node drain n2 --dry-run", "node drain: {'node':'n2','plan':true}"},
        {"guest start a --dry-run", "guest start: {'guest':'a','plan':true} a"},
        {"guest show a --dry-run",
         "guest show has no option --dry-run; see gantry guest show --help"},
        {"backup all --exclude 102", "backup all: {'except':['102']}"},
        {"disk show sdb n2", "unexpected argument 'n2': gantry disk show DISK [--node NODE]"},
        {"node password n2", "unexpected argument 'n2': gantry node password [--node NODE]"},
        {"disk create-storage t zfs sdb,sdc sdd",
         "disk create-storage: {'disks':['sdb','sdc','sdd'],'kind':'zfs','storage':'t'}"},
        {"guest rm a b", "unexpected argument 'b': gantry guest delete GUEST"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autofree char *found = understand(rows[i][0]);
        g_assert_cmpstr(found, ==, rows[i][1]);
    }
}

#define KEY "AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"

/* As Windows and PuTTY save them. */
static void test_key_files(void)
{
    static const char *const rows[][3] = {
        {"UTF-8", "\ufeffssh-ed25519 " KEY " anna\r\n", " anna"},
        {"UTF-8", "# mine\rssh-ed25519 " KEY " anna\r", " anna"},
        {"UTF-16", "ssh-ed25519 " KEY " anna\r\n", " anna"},
        {"UTF-8",
         "---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: \"anna\"\r\n"
         "AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9\r\nGKJl\r\n"
         "---- END SSH2 PUBLIC KEY ----\r\n",
         ""},
    };

    g_autofree char *path = NULL;
    g_assert_true(g_close(g_file_open_tmp(NULL, &path, NULL), NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        gsize size = 0;
        g_autofree char *bytes =
            g_convert(rows[i][1], -1, rows[i][0], "UTF-8", NULL, &size, NULL);
        g_autoptr(json_t) params = json_pack("{s:[s]}", "sshkeys", path);
        g_autoptr(json_t) expected =
            json_pack("{s:[s+]}", "sshkeys", "ssh-ed25519 " KEY, rows[i][2]);
        g_assert_true(g_file_set_contents(path, bytes, (gssize)size, NULL));

        g_assert_true(parameter_expand_file_values(command_find("vm", "create")->parameters,
                                                   params, NULL));
        g_assert_true(json_equal(params, expected));
    }

    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) params = json_pack("{s:[s]}", "sshkeys", path);
    g_assert_true(g_file_set_contents(path, "\nssh-ed25519 " KEY " ren\xe9\n", -1, NULL));
    g_assert_false(
        parameter_expand_file_values(command_find("vm", "create")->parameters, params, &error));
    g_assert_nonnull(strstr(error->message, "is not UTF-8, in line 2"));

    g_assert_cmpint(g_unlink(path), ==, 0);
}

/* A number is a name, a number of votes and of a link as well. */
static json_t *answers_to(const Action *action)
{
    json_t *params =
        json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "node", "1", "guest", "1", "network", "1",
                  "confirm", "1", "backup", "1", "path", "1", "storage", "1");
    for (const WireParameter *row = action->form; row && row->name; row++)
        json_object_set_new(params, row->name, json_string(row->choices ? row->initial : "1"));
    return params;
}

/* The steps of the console's actions are commands with all that they need. */
static void test_actions_are_commands(void)
{
    guint count = 0;
    for (const Action *action = actions(); action->name; action++) {
        if (!action_runs_subcommand(action))
            continue;

        g_autoptr(GPtrArray) targets = g_ptr_array_new_with_free_func(g_free);
        CommandOptions options = {.targets = targets};
        g_auto(Arguments) arguments = {0};
        g_autoptr(GError) error = NULL;
        g_autoptr(json_t) params = answers_to(action);
        g_auto(GStrv) words =
            background_command_build_argv(action, params, "node1", "node2", NULL, &error);
        g_test_message("%s: %s", action->name, action->params);
        g_assert_no_error(error);
        g_assert_cmpstr(words[1], ==, "-H");

        const Command *command = command_find(words[3], words[4]);
        g_assert_nonnull(command);
        g_assert_true(arguments_parse(command, words + (command->verb ? 5 : 4), &options,
                                      &arguments, &error));
        g_assert_no_error(error);
        g_assert_nonnull(wire_method_find(action->method));
        count++;
    }

    g_assert_cmpuint(count, >, 8);

    g_autoptr(json_t) option = json_pack("{s:s}", "name", "--yes");
    g_assert_null(background_command_build_argv(action_find("cluster.rename"), option, "node1",
                                                "node1", NULL, NULL));
}

/* Every method that people call has a command. */
static void test_methods_have_commands(void)
{
    static const char *const inner[] = {
        "hello", "session.ping", "session.methods", "watch.close", "stream.resize",
        "stream.wait", "stream.relay", "cluster.add", "cluster.accept", /* cluster join */
        /* cluster device, address, link, rename and rekey */
        "cluster.key_accept", "cluster.rekey", "cluster.device_prepare",
        "cluster.device_certify", "cluster.device_accept", "cluster.device_add",
        "cluster.device_remove", "cluster.address", "cluster.link_add", "cluster.link_remove",
        "guest.clone_plan", "backup.restore_plan", /* --plan */
        "cluster.rename", "guest.plan",            /* guest migrate */
        "guest.migrate", "cluster.settings", "cluster.console", "cluster.console_set",
        "image.put",                       /* after a file's sum is known */
        "backup.audited",                  /* each audit calls it */
        "backup.settings",                 /* each backup calls it */
        "snapshot.all", "snapshot.rotate", /* a snapshot job calls them */
        "ha.may_change",                   /* tasks call it */
        "ha.store",                        /* likewise */
        "guest.set_plan",                  /* guest set */
        "change.effects",                  /* --plan, and the warnings before a change */
        "ha.start",                        /* the manager calls it */
        "guest.place", "guest.place_new",  /* node drain, guest recover and guest create */
        "guest.update_plan",               /* --plan */
        "guest.updates_refresh",           /* guest updates */
        "guest.image_volumes",             /* the form of a new guest */
        "storage.defaults",                /* the console's forms */
        "cluster.moves",                   /* cluster balance, rule mend and rule move */
        /* the agents of a second site, and their tasks */
        "site.state", "site.exchange", "site.change", "site.backups", "site.fit",
        "site.receive", "storage.settings",                              /* storage set */
        "storage.lock", "storage.unlock", "volume.assign", "pool.claim", /* tasks call them */
        "storage.rescan",                                                /* likewise */
        "disk.scan",                                                     /* likewise */
        "vnet.assign", "vnet.sync",                                      /* tasks call them */
        "guest.may_run",                                                 /* likewise */
        "firewall.prepare", /* a guest that arrives calls it */
        "firewall.trace",   /* firewall.check calls it */
        /* node updates, upgrade and reboot */
        "node.refresh", "node.boot", "node.return", "node.upgrade_turn", "node.upgrade_record",
        "cluster.upgrade", "cluster.upgrade_status", "cluster.upgrade_resume",
        "cluster.upgrade_abandon", "guest.clone_to",        /* guest clone */
        "import.list", "import.taken", "import.guest",      /* import */
        "guest.rollback_plan",                              /* the console, before it asks */
        "task.seen",                                        /* any command whose task fails */
        "doctor.guest",                                     /* the console's Settings tab */
        "guest.journal",                                    /* guest logs */
        "guest.attach",                                     /* pct exec */
        "guest.unused",                                     /* guest disks */
        "network.plan",                                     /* network set, add and remove */
        "network.setup_plan",                               /* network setup */
        "network.restore_plan", "cluster.invitation",       /* before they ask */
        "undo.guest", "undo.last", "undo.job",              /* undo */
        "undo.file", "guest.read",                          /* backup diff */
        "action.run",                                       /* several guests */
        "guest.configure", "guest.set",                     /* guest set */
        "guest.sizes", "disk.init_gpt", "backup.config",    /* Proxmox's API */
        "guest.agent", "guest.agent_info", "task.sequence", /* Proxmox's API */
        "task.label", "node.system", "node.buses",          /* Proxmox's API */
        "ceph.report", "api.certificate",                   /* Proxmox's API */
        "api.stated", "api.state", "guest.unschedule",      /* Proxmox's API */
        NULL};

    for (const WireMethod *m = wire_method_get_all(); m->name; m++) {
        gboolean found = m->role == WIRE_ROLE_PEER || g_strv_contains(inner, m->name);
        for (const Command *c = command_table(); c->noun && !found; c++)
            found = g_strcmp0(c->method, m->name) == 0;
        if (!found)
            g_error("no command for the method %s", m->name);
    }
}

/* A screen as Debian's installer draws it, with a line more than there is room for. */
static void test_picture(void)
{
    static const gunichar letters[] = {'g', 0x2502 /* the side of a frame */, 0x416};
    guint32 pixels[G_N_ELEMENTS(letters) * 128];
    g_autofree char *font = NULL;
    if (!g_file_get_contents(PICTURE_UNIFONT, &font, NULL, NULL)) {
        g_test_skip("it needs the package unifont");
        return;
    }

    for (size_t i = 0; i < G_N_ELEMENTS(letters); i++) {
        g_autofree char *head = g_strdup_printf("\n%04X:", letters[i]);
        const char *digits = strstr(font, head) + strlen(head);
        for (size_t k = 0; k < 128; k++)
            pixels[i * 128 + k] =
                g_ascii_xdigit_value(digits[k / 4]) & (8 >> k % 4) ? 0 : 0xaaaaaa;
    }

    g_auto(GStrv) lines = picture_render_lines(&(Picture){8, 48, pixels}, 2, 80, TRUE);
    g_assert_true(g_str_has_suffix(lines[0], "g"));
    g_assert_true(g_str_has_suffix(lines[1], "Ж"));
}

static void test_table_output(void)
{
    static const CommandColumn columns[] = {{"name", "NAME", AS_TEXT},
                                            {"mem", "MEM", AS_BYTES},
                                            {"on", "ON", AS_YES},
                                            {"tags", "TAGS", AS_TEXT},
                                            {NULL, NULL, AS_TEXT}};
    g_autoptr(json_t) rows =
        json_pack("[{s:s,s:i,s:b,s:[s,s]},{s:s,s:n,s:b,s:[]}]", "name",
                  "\xe4\xb8\xad\xe6\x96\x87", "mem", 1073741824, "on", 1, "tags", "a", "b",
                  "name", "evil\033[2J\nx", "mem", "on", 0, "tags");

    g_autofree char *table = output_format_table(columns, rows);
    g_auto(GStrv) lines = g_strsplit(table, "\n", -1);
    g_assert_cmpint(g_strv_length(lines), ==, 4);
    g_assert_null(strchr(table, '\033'));
    g_assert_true(g_str_has_prefix(lines[1], "\xe4\xb8\xad\xe6\x96\x87 "));
    g_assert_true(g_str_has_suffix(lines[1], "  yes  a b"));
    g_assert_true(g_str_has_suffix(lines[2], "  -  no   -"));

    /* The wide name takes four columns in six bytes: what follows it is two
     * bytes further to the right than in the heading. */
    const char *heading = strstr(lines[0], "ON"), *cell = strstr(lines[1], "yes");
    g_assert_cmpint(cell - lines[1], ==, heading - lines[0] + 2);
}

static void test_object_output(void)
{
    g_autoptr(json_t) object =
        json_pack("{s:s,s:I,s:[{s:s,s:i}]}", "id", "vm/100", "mem_max", (json_int_t)2 << 30,
                  "disks", "target", "vda", "size", 5);
    g_autofree char *text = output_json_object_to_text(object, OBJECT_GUEST);
    g_assert_nonnull(strstr(text, "id       vm/100\n"));
    g_assert_nonnull(strstr(text, "GiB\n"));
    g_assert_nonnull(strstr(text, "\ndisks\nTARGET  SIZE\nvda      5 B\n"));

    g_autoptr(json_t) node =
        json_pack("{s:s,s:i,s:i,s:[{s:i,s:i}]}", "kind", "node", "cpu", 12, "net_in", 2048,
                  "drivers", "since", 1798282235, "total", 1 << 30);
    g_autofree char *shown = output_json_object_to_text(node, OBJECT_NODE);
    g_assert_true(g_str_has_prefix(shown, "cpu     12%\nnet_in  2 KiB/s\n"));
    g_assert_true(g_regex_match_simple("2026-12-2. [0-9:]+ +1 GiB\n", shown, 0, 0));
}

/* The strings of a YAML text, read back with the tags that YAML gives them. */
static char *read_yaml(const char *text)
{
    GString *found = g_string_new(NULL);
    yaml_parser_t parser;
    yaml_event_t event;
    gboolean end = FALSE;
    (void)yaml_parser_initialize(&parser);
    yaml_parser_set_input_string(&parser, (const yaml_char_t *)text, strlen(text));

    while (!end) {
        g_assert_true(yaml_parser_parse(&parser, &event));
        if (event.type == YAML_SCALAR_EVENT)
            g_string_append_printf(
                found, "%s%s;", event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE ? "" : "'",
                event.data.scalar.value);
        end = event.type == YAML_STREAM_END_EVENT;
        yaml_event_delete(&event);
    }

    yaml_parser_delete(&parser);
    return g_string_free(found, FALSE);
}

static void test_yaml_output(void)
{
    g_autoptr(json_t) value =
        json_pack("{s:s,s:s,s:s,s:i,s:b,s:n,s:[f,s]}", "name", "web1", "yes", "no", "text",
                  "a: b\n# c", "n", 5, "t", 1, "z", "l", 0.5, "1e3");
    g_autofree char *text = output_format_yaml(value);
    g_autofree char *found = read_yaml(text);
    g_assert_cmpstr(found, ==,
                    "name;web1;'yes;'no;text;'a: b\n# c;'n;5;t;true;z;null;l;0.5;'1e3;");
}

static void test_new_file(void)
{
    g_autofree char *directory = g_dir_make_tmp("gantry-test-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "file", NULL);
    g_autoptr(GError) error = NULL;
    g_auto(AtomicFile) file = {0}, second = {0};
    g_assert_true(atomic_file_create(&file, path, "to", NULL));
    /* A dangling symbolic link counts as an existing file. */
    g_assert_cmpint(symlink("missing", path), ==, 0);
    g_assert_false(atomic_file_create(&second, path, "to", NULL));
    g_assert_false(atomic_file_sync_and_rename(&file, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_STATE);
    atomic_file_clear(&file);
    g_assert_cmpint(g_unlink(path), ==, 0);

    g_assert_true(atomic_file_create(&file, path, "to", NULL));
    g_assert_true(atomic_file_sync_and_rename(&file, NULL));
    g_assert_cmpint(g_unlink(path), ==, 0);
    g_assert_cmpint(g_rmdir(directory), ==, 0); /* no temporary file is left */
}

static void test_closed_output(void)
{
    int ends[2], saved = dup(STDOUT_FILENO);
    g_assert_cmpint(pipe(ends), ==, 0);
    g_assert_cmpint(dup2(ends[1], STDOUT_FILENO), ==, STDOUT_FILENO);

    const gboolean with_reader = output_is_closed();
    (void)close(ends[0]);
    const gboolean without_reader = output_is_closed();

    g_assert_cmpint(dup2(saved, STDOUT_FILENO), ==, STDOUT_FILENO);
    (void)close(ends[1]);
    (void)close(saved);

    g_assert_false(with_reader);
    g_assert_true(without_reader);
}

static void test_completion_skips_global_options(void)
{
    static const char *const lines[] = {"-o json guest scre", "--output json guest sendk",
                                        "--output=json guest migr",
                                        "--output = json guest reco"};
    if (g_test_subprocess()) {
        for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
            g_auto(GStrv) words = g_strsplit(lines[i], " ", -1);
            g_assert_cmpint(complete_command_line(words), ==, 0);
        }
        return;
    }

    g_test_trap_subprocess(NULL, 0, 0);
    g_test_trap_assert_passed();
    g_test_trap_assert_stdout("*screenshot\n*sendkey\n*migrate\n*recover\n*");
}

int main(int argc, char **argv)
{
    setlocale(LC_ALL, "C.UTF-8"); /* widths of characters come from it */
    g_test_init(&argc, &argv, NULL);
    actions_register();

    g_test_add_func("/command/arguments", test_arguments);
    g_test_add_func("/command/numbers", test_numbers);
    g_test_add_func("/command/arguments/bad", test_bad_arguments);
    g_test_add_func("/command/arguments/global", test_global_options);
    g_test_add_func("/command/table", test_table);
    g_test_add_func("/command/help", test_help);
    g_test_add_func("/command/help/verbs", test_every_verb_is_shown_once);
    g_test_add_func("/command/help/groups", test_groups);
    g_test_add_func("/command/help/words", test_help_uses_words);
    g_test_add_func("/command/plan", test_every_dry_run_is_plan);
    g_test_add_func("/command/examples", test_examples);
    g_test_add_func("/command/common-verbs", test_common_verbs);
    g_test_add_func("/command/lines", test_lines);
    g_test_add_func("/command/key-files", test_key_files);
    g_test_add_func("/command/actions", test_actions_are_commands);
    g_test_add_func("/command/methods", test_methods_have_commands);
    g_test_add_func("/command/output/table", test_table_output);
    g_test_add_func("/command/output/object", test_object_output);
    g_test_add_func("/command/output/yaml", test_yaml_output);
    g_test_add_func("/command/new-file", test_new_file);
    g_test_add_func("/command/output/closed", test_closed_output);
    g_test_add_func("/command/complete", test_completion_skips_global_options);
    g_test_add_func("/command/join", test_join);
    g_test_add_func("/picture/unifont", test_picture);
    return g_test_run();
}
