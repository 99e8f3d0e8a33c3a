#include "tui/command/node/report.h"

#include "backend/base/text.h"
#include "backend/wire/params/node.h"
#include "backend/wire/params/results.h"
#include "backend/wire/quote.h"
#include "config.h"
#include "tui/command/context.h"
#include "tui/command/output.h"

enum { HISTORY_ROWS = 50, JOURNAL_LINES = 200 };

typedef struct Part Part;
struct Part {
    const char *key, *title;
    /* Returns an object, the rows of `noun verb`, or an array of lines. */
    json_t *(*read)(const CommandContext *cmd, Connection *connection, const Part *part,
                    GError **error);
    const char *noun, *verb;      /* of a listing command */
    const char *units, *priority; /* of the journal; the units are separated by spaces */
    gboolean is_history;          /* only the newest rows */
};

/* ---- reading ---- */

/* A report goes to strangers, and a guest's output may hold any secret. Steals params. */
static json_t *ask(const CommandContext *cmd, Connection *connection, const char *method,
                   json_t *params, GError **error)
{
    json_t *reply = command_send_rpc(cmd, connection, method, params, error);
    quote_remove_from_reply(reply);
    return reply;
}

static json_t *read_node(const CommandContext *cmd, Connection *connection, const Part *part,
                         GError **error)
{
    return ask(cmd, connection, "node.show", json_object(), error);
}

static json_t *read_settings(const CommandContext *cmd, Connection *connection,
                             const Part *part, GError **error)
{
    g_autoptr(json_t) reply = ask(cmd, connection, "cluster.settings", json_object(), error);
    if (!reply)
        return NULL;

    /* People keep passwords in free text. */
    json_t *settings = json_deep_copy(cluster_settings_result(reply).settings);
    (void)json_object_del(settings, "notes");
    (void)json_object_del(settings, "description");
    return settings ? settings : json_object();
}

static json_t *cut_to_columns(const json_t *row, const CommandColumn *columns)
{
    json_t *cut = json_object();
    for (const CommandColumn *column = columns; column->key; column++)
        if (json_object_get(row, column->key))
            json_object_set(cut, column->key, json_object_get(row, column->key));
    return cut;
}

static json_t *read_list(const CommandContext *cmd, Connection *connection, const Part *part,
                         GError **error)
{
    const Command *command = command_find(part->noun, part->verb);
    json_t *params = json_object();
    if (part->is_history)
        wire_set_integer(params, "limit", HISTORY_ROWS);

    g_autoptr(json_t) reply = ask(cmd, connection, command->method, params, error);
    if (!reply)
        return NULL;

    json_t *rows = json_array();
    JSON_EACH (row, json_object_get(reply, command->key))
        json_array_append_new(rows, cut_to_columns(row, command->columns));
    return rows;
}

static json_t *read_journal(const CommandContext *cmd, Connection *connection, const Part *part,
                            GError **error)
{
    g_auto(GStrv) names = g_strsplit(part->units, " ", -1);
    g_autoptr(json_t) units = wire_array_from_strv(names);
    const NodeJournalParams params = {.unit = wire_strings_from_json(units),
                                      .priority = part->priority,
                                      .lines = JOURNAL_LINES};
    g_autoptr(json_t) reply =
        ask(cmd, connection, "node.journal", node_journal_params_json(&params), error);
    if (!reply)
        return NULL;

    json_t *lines = json_array();
    WIRE_EACH (journal_entry_item, entry, node_journal_result(reply).entries)
        wire_array_add(lines, entry.line);
    return lines;
}

static const Part parts[] = {
    {"node", "Versions and hardware", read_node},
    {"problems", "Problems", read_list, "problem", "ls"},
    {"services", "Services", read_list, "node", "services"},
    {"disks", "Disks", read_list, "disk", "ls"},
    {"devices", "Devices", read_list, "node", "devices"},
    {"links", "Network interfaces", read_list, "link", "ls"},
    {"vnets", "Virtual networks", read_list, "vnet", "ls"},
    {"storages", "Storages", read_list, "storage", "ls"},
    {"members", "Cluster members", read_list, "cluster", "nodes"},
    {"settings", "Cluster settings", read_settings},
    {"guests", "Guests", read_list, "guest", "ls"},
    {"ha", "High availability", read_list, "ha", "ls"},
    {"replicas", "Replicas", read_list, "replica", "ls"},
    {"backup_jobs", "Backup jobs", read_list, "backup", "jobs"},
    {"tasks", "Recent tasks", read_list, "task", "ls", .is_history = TRUE},
    {"events", "Recent events", read_list, "event", "ls", .is_history = TRUE},
    {"log", "Log of Gantry and corosync", read_journal, .units = "gantry* corosync*"},
    {"drivers_log", "Warnings of libvirt and LXC", read_journal, .units = "libvirt* virt* lxc*",
     .priority = "warning"},
    {"kernel_log", "Warnings of the kernel", read_journal, .units = "kernel",
     .priority = "warning"},
};

/* ---- printing ---- */

/* Any text may quote a URL. Depth is bounded by WIRE_DEPTH_MAX: the value came over the wire.
 */
static void hide_url_secrets(json_t *value) // NOLINT(misc-no-recursion)
{
    if (json_is_string(value)) {
        g_autofree char *hidden = wire_text_hide_url_secrets(json_string_value(value));
        (void)json_string_set(value, hidden);
    }

    JSON_EACH (item, value)
        hide_url_secrets(item);
    JSON_MEMBERS (key, member, value)
        hide_url_secrets(member);
}

static void print_part(const CommandContext *cmd, const Part *part, const json_t *content)
{
    command_print_line(cmd, "%s", "");
    command_print_line(cmd, "## %s", part->title);

    if (json_is_object(content)) {
        g_autofree char *text = output_json_object_to_text(content, OBJECT_NODE);
        command_print_text(cmd, text);
    } else if (json_array_size(content) == 0) {
        command_print_line(cmd, "none");
    } else if (part->noun) {
        command_print_table(cmd, command_find(part->noun, part->verb)->columns, content);
    } else {
        STRINGS_EACH (line, wire_strings_from_json(content))
            command_print_line(cmd, "%s", line);
    }
}

gboolean command_node_report(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    output_set_wide();
    const gboolean is_human = command_is_human_output(cmd);
    if (is_human)
        command_print_line(cmd, "# Report of %s, by gantry %s", connection_name(connection),
                           GANTRY_VERSION);

    g_autoptr(json_t) report = json_pack("{s:s}", "client", GANTRY_VERSION);
    for (size_t i = 0; i < G_N_ELEMENTS(parts); i++) {
        const Part *part = &parts[i];
        g_autoptr(GError) failure = NULL;
        json_t *content = part->read(cmd, connection, part, &failure);
        if (!content && wire_error_code(failure) == WIRE_ERROR_CANCELLED)
            return wire_pass(error, &failure);
        if (!content)
            content = json_pack("{s:o}", "unread", wire_json_string_new(failure->message));

        hide_url_secrets(content);
        if (is_human)
            print_part(cmd, part, content);
        json_object_set_new(report, part->key, content);
    }

    if (!is_human)
        command_print_result(cmd, report);
    return TRUE;
}
