/* pvesh: Proxmox VE's API on the command line of a node.
 *
 *   pvesh get /cluster/resources --output-format json
 */
#include "agent/proxmox/tools/command.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"

#include <stdio.h>
#include <string.h>

enum { NO_SUCH_PATH = 1, FAILED = 2 };

static const struct {
    const char *word, *verb;
} verbs[] = {{"get", "GET"}, {"set", "PUT"}, {"create", "POST"}, {"delete", "DELETE"}};

static const char usage[] =
    "usage: pvesh get|set|create|delete|ls|usage PATH [--KEY VALUE ...]\n"
    "             [--output-format text|json|json-pretty|yaml] [--quiet]\n"
    "             [--noheader]\n"
    "Proxmox VE's API, answered by Gantry. See pvesh(1).\n";

static const char *http_method_for_command(const char *word)
{
    for (size_t i = 0; i < G_N_ELEMENTS(verbs); i++)
        if (strcmp(verbs[i].word, word) == 0)
            return verbs[i].verb;
    return NULL;
}

static int call_api(ApiCommand *command, const char *word, const char *path,
                    const json_t *params)
{
    g_auto(ProxmoxApiResponse) answer = {0};
    g_autofree char *usage_text = proxmox_api_usage_text(path, http_method_for_command(word));
    if (!usage_text) {
        (void)fprintf(stderr, "No '%s' handler defined for '%s'\n", word, path);
        if (proxmox_unsupported_path_advice(path))
            (void)fprintf(stderr, "%s\n", proxmox_unsupported_path_advice(path));
        return NO_SUCH_PATH;
    }

    if (api_command_send_request(command, http_method_for_command(word), path, params, &answer))
        return api_command_print_result(command, answer.data);

    api_command_print_error(&answer);
    if (answer.errors)
        (void)fputs(usage_text, stderr);
    return FAILED;
}

/* Prints the API path's children if `lists` is set, else usage help for its calls. */
static int print_api_subpaths_or_usage(const char *path, gboolean lists)
{
    g_auto(GStrv) children = lists ? proxmox_api_list_subpaths(path) : NULL;
    g_autofree char *text = lists ? NULL : proxmox_api_usage_text(path, NULL);
    if (!children && !text) {
        (void)fprintf(stderr, "no such resource '%s'\n", path);
        return NO_SUCH_PATH;
    }

    for (char **child = children; child && *child; child++)
        (void)printf("%s\n", *child);
    (void)fputs(text ? text : "", stdout);
    return 0;
}

static int run_pvesh_command(ApiCommand *command, const GPtrArray *operands,
                             const json_t *params)
{
    const char *word = operands->len > 0 ? operands->pdata[0] : "";
    gboolean lists = g_str_equal(word, "ls");
    const char *path = operands->len > 1 ? operands->pdata[1] : lists ? "/" : NULL;
    if (g_str_equal(word, "help") || json_object_get(params, "help"))
        return fputs(usage, stdout) < 0 ? FAILED : 0;

    if (*word && !http_method_for_command(word) && !lists && !g_str_equal(word, "usage"))
        (void)fprintf(stderr, "ERROR: unknown command 'pvesh %s'\n", word);
    else if (operands->len > 2)
        (void)fprintf(stderr, "400 unexpected argument: %s\n", (char *)operands->pdata[2]);
    else if (path)
        return http_method_for_command(word) ? call_api(command, word, path, params)
                                             : print_api_subpaths_or_usage(path, lists);

    (void)fputs(usage, stderr);
    return FAILED;
}

int api_pvesh_main(char **argv)
{
    g_autoptr(json_t) params = json_object();
    g_autoptr(GPtrArray) operands = g_ptr_array_new();
    g_autoptr(GError) error = NULL;
    g_autoptr(ApiNodeSessions) agents = api_command_new_agent_client("pvesh");
    ApiCommand command = {.agents = agents};

    if (api_command_parse_options(&command, argv, params, operands, &error))
        return run_pvesh_command(&command, operands, params);
    (void)fprintf(stderr, "400 %s: %s\n", wire_error_get_field_name(error), error->message);
    return FAILED;
}
