/* `pool ls` and `pool usage`. Both show what each pool uses of its quotas: `pool usage` in a
 * second table, on a terminal and with --wide. */
#include "backend/base/each.h"
#include "backend/wire/message.h"
#include "backend/wire/params/pool.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/pool_usage.h"
#include "tui/command/context.h"
#include "tui/command/output.h"

#include <unistd.h>

static const CommandColumn list_columns[] = {{"pool", "POOL"},
                                             {"comment", "COMMENT"},
                                             {"guests", "GUESTS"},
                                             {"cores", "CORES"},
                                             {"memory", "MEMORY"},
                                             {"disk", "DISK"},
                                             {NULL}};
static const CommandColumn total_columns[] = {
    {"pool", "TOTAL"}, {"cores", "CORES"}, {"memory", "MEMORY"}, {"disk", "DISK"}, {NULL}};

static gboolean shows_totals(const CommandContext *cmd)
{
    return command_is_human_output(cmd) && (output_is_wide() || isatty(STDOUT_FILENO));
}

/* Returns a new array with the rows of one of the two commands. */
static json_t *query_rows(CommandContext cmd, const char *verb)
{
    cmd.command = command_find("pool", verb);
    cmd.method = command_find_rpc_method(cmd.command);
    return command_query_all_nodes(&cmd);
}

static json_t *query_usage(const CommandContext *cmd, GError **error)
{
    if (!client_connect_other_nodes(cmd->client, error))
        return NULL;

    g_autoptr(json_t) rows = query_rows(*cmd, "usage");
    json_t *usage = json_array();
    pool_usage_merge(usage, rows);
    return usage;
}

static void add_totals(json_t *pool, const json_t *usage)
{
    const PoolItem item = pool_item(pool);
    SPLIT_EACH (resource, "cores memory disk", " ") {
        const gint64 sum = pool_usage_sum(usage, WIRE_OR(item, pool, ""), resource);
        g_autofree char *limit = g_strconcat("max_", resource, NULL);
        g_autofree char *text =
            pool_usage_format(resource, sum, wire_get_integer(pool, limit, 0));
        wire_set_string(pool, resource, text);
    }
}

gboolean command_pool_list(const CommandContext *cmd, GError **error)
{
    if (!command_is_human_output(cmd))
        return command_list_rows_from_given_nodes(cmd, error);

    g_autoptr(json_t) pools = query_rows(*cmd, "ls");
    if (json_array_size(pools) == 0 && *cmd->status != 0)
        return TRUE;

    /* The list itself is complete without the other nodes. */
    int usage_status = 0;
    CommandContext optional = *cmd;
    optional.status = &usage_status;
    g_autoptr(json_t) usage = query_usage(&optional, NULL);
    if (!usage || usage_status != 0)
        command_print_notice("warning: the sums lack the nodes that did not answer");

    JSON_EACH (pool, pools)
        add_totals(pool, usage);
    return command_print_table(cmd, list_columns, pools);
}

gboolean command_pool_usage(const CommandContext *cmd, GError **error)
{
    g_autoptr(json_t) pools = shows_totals(cmd) ? query_rows(*cmd, "ls") : NULL;
    g_autoptr(json_t) usage = query_usage(cmd, error);
    if (!usage)
        return FALSE;
    if (json_array_size(usage) == 0 && *cmd->status != 0)
        return TRUE;
    if (!pools)
        return command_print_result(cmd, usage);

    g_autoptr(json_t) totals = json_array();
    const char *only = pool_usage_params(cmd->params).pool;
    WIRE_EACH (pool_item, pool, pools) {
        if (only && !g_str_equal(only, WIRE_OR(pool, pool, "")))
            continue;
        add_totals(pool.json, usage);
        json_array_append(totals, pool.json);
    }

    command_print_result(cmd, usage);
    command_print_text(cmd, "\n");
    return command_print_table(cmd, total_columns, totals);
}
