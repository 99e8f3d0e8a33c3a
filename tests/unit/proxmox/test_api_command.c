/* What pvesh, qm and the others make of a command line, and how they print an answer. */
#include "agent/proxmox/tools/command.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"

static void test_options(void)
{
    static const char *const cases[][3] = {
        {"100 -cores 2 --name=a=b --full", "100", "{'cores':'2','full':'1','name':'a=b'}"},
        {"--args '-cpu host' --shares -1", "", "{'args':'-cpu host','shares':'-1'}"},
        {"-full -storage fast", "", "{'full':'1','storage':'fast'}"},
        {"--description '- one' --tags ''", "", "{'description':'- one','tags':''}"},
        {"--delete a --delete b", "", "{'delete':['a','b']}"},
        {"100 --purge -- ls -l", "100 ls -l", "{'purge':'1'}"},
        {"--nooutput get --noborder --noheader 1 /nodes --output json", "get /nodes", "{}"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        ApiCommand command = {0};
        g_auto(GStrv) argv = NULL;
        g_autoptr(json_t) params = json_object();
        g_autoptr(GPtrArray) operands = g_ptr_array_new();
        g_assert_true(g_shell_parse_argv(cases[i][0], NULL, &argv, NULL));

        g_assert_true(api_command_parse_options(&command, argv, params, operands, NULL));
        g_ptr_array_add(operands, NULL);
        g_autofree char *words = g_strjoinv(" ", (char **)operands->pdata);
        g_autofree char *text = api_format_result(params, API_JSON);
        g_assert_cmpstr(words, ==, cases[i][1]);
        g_assert_cmpstr(g_strchomp(g_strdelimit(text, "\"", '\'')), ==, cases[i][2]);
        g_assert_true(command.quiet == (command.format == API_JSON));
        g_assert_true(command.no_header == command.quiet);
    }
}

static void assert_text(const char *json, ApiFormat format, const char *expected)
{
    g_autoptr(json_t) data = json_loads(json, JSON_DECODE_ANY, NULL);
    g_autofree char *text = api_format_result(data, format);
    g_assert_cmpstr(text, ==, expected);
}

static void test_text(void)
{
    assert_text("{\"status\":\"on\"}", API_TEXT, "status  on\n");
    assert_text("[{\"id\":1,\"name\":\"a\"},{\"id\":100}]", API_TEXT,
                "id   name\n1    a\n100  \n");
    assert_text("[{\"id\":1,\"name\":\"a\"}]", API_TEXT_BARE, "1  a\n");
    assert_text("100", API_TEXT, "100\n");
    assert_text("{\"a\\\"\":[\"b\\\": c\"]}", API_JSON_PRETTY,
                "{\n   \"a\\\"\" : [\n      \"b\\\": c\"\n   ]\n}\n");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/api_command/options", test_options);
    g_test_add_func("/api_command/text", test_text);
    return g_test_run();
}
