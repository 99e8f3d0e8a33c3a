/* An application's settings, files of variables, and its log. */
#include "backend/base/error.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/application/log.h"
#include "backend/guest/lxc/spec/raw.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"
#include "backend/wire/quote.h"
#include "backend/wire/values/variables.h"

#include <signal.h>
#include <string.h>

#define RECORD(event) "[gantry-init] 2020-01-01T00:00:00Z " event "\r\n"

static GuestSpec *new_application(void)
{
    GuestSpec *spec = lxc_spec_read("");
    spec->oci_config =
        "{\"Entrypoint\":[\"entry\"],\"Cmd\":[\"a b\"],\"StopSignal\":\"SIGQUIT\","
        "\"Env\":[\"PATH=/opt\",\"KEY=image\",7],\"User\":\"app\"}";
    json_t *variables = json_pack("[s,s]", "KEY=hunter2", "PEM=first\nsecond");
    spec->env = wire_strings_from_json(guest_spec_own_json_ref(spec, variables));
    return spec;
}

static GString *format_config(const GuestSpec *spec)
{
    g_autoptr(GuestSpec) empty = lxc_spec_read("");
    GString *config = g_string_new(NULL);
    lxc_spec_write(config, empty, spec);
    return config;
}

static void assert_list(const json_t *list, const char *expected)
{
    g_auto(GStrv) items = wire_strings_dup(wire_strings_from_json(list));
    g_autofree char *text = g_strjoinv("|", items);
    g_assert_cmpstr(text, ==, expected);
}

static void test_precedence(void)
{
    static const struct {
        const char *entrypoint, *command, *expected;
    } cases[] = {{NULL, NULL, "entry|a b"},
                 {NULL, "-c 'x y'", "entry|-c|x y"},
                 {"own", NULL, "own"},
                 {"own", "z", "own|z"}};
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestSpec) spec = new_application();
        spec->entrypoint = cases[i].entrypoint;
        spec->command = cases[i].command;

        g_auto(GuestLaunch) launch = guest_application_resolve(spec);
        g_autofree char *command = g_strjoinv("|", launch.command);
        g_assert_cmpstr(command, ==, cases[i].expected);
        assert_list(launch.variables, "PATH=/opt|KEY=hunter2|PEM=first\nsecond");
        g_assert_cmpint(launch.stop_signal, ==, SIGQUIT);
    }

    g_assert_cmpint(guest_application_parse_signal("int"), ==, SIGINT);
    g_assert_cmpint(guest_application_parse_signal("SIGRTMIN+3"), ==, SIGRTMIN + 3);
    g_assert_cmpint(guest_application_parse_signal("SIG"), ==, 0);
}

static void test_secrets(void)
{
    g_autoptr(GuestSpec) spec = new_application();
    spec->command = "--password=hunter3";
    g_autoptr(GString) config = format_config(spec);
    g_autofree char *redacted = lxc_redact_definition(config->str);
    g_assert_null(strstr(redacted, "hunter"));

    g_autoptr(GuestSpec) read = lxc_spec_read(config->str);
    g_autoptr(json_t) shown = guest_spec_to_json(read);
    guest_application_hide_secrets(shown);
    g_autofree char *text = json_dumps(shown, 0);
    g_assert_null(strstr(text, "hunter"));

    g_autoptr(GuestSpec) back = guest_spec_from_json(GUEST_KIND_CT, shown, NULL);
    guest_application_restore_secrets(back, read);
    g_assert_true(json_equal(back->env.items, spec->env.items));
    g_assert_cmpstr(back->command, ==, spec->command);

    g_autoptr(GString) output = g_string_new("a hunter2, hunter3 and second.");
    guest_application_mask_output(spec, output);
    g_assert_cmpstr(output->str, ==, "a (secret), (secret) and (secret).");
}

static void test_files(void)
{
    static const char *const accepted[][2] = {
        {"# note\r\n\r\n  export A = b c  \r\nB=\rC", "A=b c|B=|C"},
        {"A=a#b,$c=\\n # note\nB=#d\nC= # note\nD: e", "A=a#b,$c=\\n|B=#d|C=|D=e"},
        {"A=\" \\\"x\\n # \" # note\nB='1\n\\n2'\nC=it's", "A= \"x\n # |B=1\n\\n2|C=it's"},
        {"a.b-c=1\na.b-c=2\n", "a.b-c=2"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(accepted); i++) {
        g_autoptr(json_t) list = variables_parse_file(accepted[i][0], NULL);
        assert_list(list, accepted[i][1]);
    }

    static const char *const refused[] = {"A='hunter", "A='a'hunter", "=hunter", "A hunter"};
    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        g_autoptr(GError) error = NULL;
        g_autofree char *text = g_strconcat("B=\"1\n2\"\n", refused[i], NULL);
        g_assert_null(variables_parse_file(text, &error));
        g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARAMS);
        g_assert_nonnull(strstr(error->message, "line 3"));
        g_assert_null(strstr(error->message, "hunter"));
    }
}

static void write_file(const char *native, const char *name, const char *text)
{
    g_autofree char *path = g_build_filename(native, name, NULL);
    g_assert_true(g_file_set_contents(path, text, -1, NULL));
}

static void test_failures(void)
{
    static const struct {
        const char *log;
        gboolean runs, has_failed;
    } cases[] = {
        {RECORD("exited status=3 restart=0"), .has_failed = TRUE},
        {RECORD("exited status=3 restart=4"), .runs = TRUE, .has_failed = TRUE},
        {RECORD("exited status=3 restart=4")},
        {RECORD("exited status=3 restart=4") RECORD("started restarts=1"), .runs = TRUE},
        {RECORD("exited status=3 restart=0") RECORD("starting")},
        {RECORD("exited status=0 restart=0")},
        {RECORD("stopped status=143")},
    };
    g_autofree char *native = g_dir_make_tmp("application-XXXXXX", NULL);
    g_autoptr(GuestSpec) spec = new_application();
    g_autoptr(GString) config = format_config(spec);
    write_file(native, "config", config->str);
    write_file(native, LXC_APPLICATION_OLD_LOG,
               "\xff" RECORD("started restarts=0") "\033[31mbad\033[0m\r\nkey hunter2");

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        write_file(native, LXC_APPLICATION_LOG, cases[i].log);
        g_autofree char *failure = lxc_application_find_failure(native, cases[i].runs);
        g_assert_cmpint(failure != NULL, ==, cases[i].has_failed);
        if (!failure)
            continue;

        g_autoptr(json_t) quote = lxc_application_quote_last_lines(native);
        g_assert_cmpstr(quote_of(quote).lines, ==, "bad | key (secret)");
        g_assert_null(strstr(failure, "bad"));
    }
    g_assert_true(dir_tree_remove(native, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/application/precedence", test_precedence);
    g_test_add_func("/application/secrets", test_secrets);
    g_test_add_func("/application/files", test_files);
    g_test_add_func("/application/failures", test_failures);
    return g_test_run();
}
