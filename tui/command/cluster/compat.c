/* The columns that release 0.1.0 printed, for command-line tables that have changed since. */
#include "backend/wire/compat.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/output.h"

enum { COLUMNS_MAX = 12 };

/* clang-format off */
static const struct {
    const char *method;
    CommandColumn columns[COLUMNS_MAX];
} tables[] = {
    {"node.list",
     {{"id", "NODE"}, {"cpu", "CPU%", AS_PERCENT}, {"cpus", "CPUS"},
      {"mem_used", "MEM", AS_BYTES}, {"mem_total", "OF", AS_BYTES}, {"boot", "UP", AS_SINCE},
      {"kernel", "KERNEL"}, {"libvirt", "LIBVIRT"}, {"lxc", "LXC"}, {"agent", "AGENT"}}},
    {"guest.list",
     {{"id", "ID"}, {"name", "NAME"}, {"node", "NODE"}, {"state", "STATE"},
      {"cpu", "CPU%", AS_PERCENT}, {"vcpus", "VCPU"}, {"mem_used", "MEM", AS_BYTES},
      {"mem_max", "OF", AS_BYTES}, {"started", "UP", AS_SINCE}, {"addresses", "ADDRESS"},
      {"tags", "TAGS"}}},
    {"task.list",
     {{"id", "TASK"}, {"method", "METHOD"}, {"object", "OBJECT"}, {"name", "NAME"},
      {"owner", "OWNER"}, {"state", "STATE"}, {"progress", "%", AS_PERCENT},
      {"created", "CREATED", AS_WHEN}, {"error", "ERROR"}}},
    {"image.list", {{"name", "IMAGE"}, {"content", "FOR"}, {"about", "ABOUT"}, {"url", "URL"}}},
    {"volume.list",
     {{"volume", "VOLUME"}, {"size", "SIZE", AS_BYTES}, {"allocation", "TAKES", AS_BYTES},
      {"owner", "OF"}, {"orphan", "ORPHAN", AS_YES}, {"users", "NEEDED BY"}, {"node", "NODE"}}},
    {"storage.list",
     {{"id", "STORAGE"}, {"node", "NODE"}, {"type", "TYPE"}, {"state", "STATE"},
      {"used", "USED", AS_BYTES}, {"total", "OF", AS_BYTES}, {"path", "PATH"},
      {"reason", "REASON"}}},
    {"backup.list",
     {{"id", "BACKUP"}, {"name", "NAME"}, {"size", "SIZE", AS_BYTES}, {"state", "STATE"},
      {"checked", "CHECKED"}, {"protected", "PROTECTED", AS_YES}, {"storage", "STORAGE"},
      {"node", "NODE"}, {"notes", "NOTES"}}},
    {"notify.list", {{"name", "NAME"}, {"to", "TO"}, {"severity", "FROM"}}},
    {"schedule.list",
     {{"name", "SCHEDULE"}, {"when", "WHEN"}, {"method", "STARTS"}, {"node", "NODE"},
      {"enabled", "ON", AS_YES}, {"next", "NEXT", AS_WHEN}, {"last", "LAST", AS_WHEN},
      {"state", "RESULT"}, {"error", "ERROR"}}},
    {"audit.list",
     {{"time", "TIME", AS_WHEN}, {"node", "NODE"}, {"who", "WHO"}, {"method", "METHOD"},
      {"object", "OBJECT"}, {"params", "PARAMETERS"}, {"result", "RESULT"}}},
};
/* clang-format on */

void command_load_compat_setting(const CommandContext *cmd)
{
    for (guint i = 0; i < client_node_count(cmd->client); i++) {
        g_autoptr(json_t) answer =
            command_call_node(cmd, i, "cluster.settings", json_object(), NULL);
        if (!answer)
            continue;

        const RpcPeer *peer = connection_peer(client_node_at(cmd->client, i)->connection);
        const char *setting =
            wire_get_string(cluster_settings_result(answer).settings, "compat", NULL);
        const char *mode = wire_get_string(answer, "compat_mode", NULL);
        if (cluster_settings_result(answer).compat_includes_0_3)
            mode = compat_mode_add_0_3(mode);
        compat_set_emulated_release(compat_mode_of_agent(peer->agent, setting, mode));
        return;
    }
}

const CommandColumn *command_get_columns_for_compat_mode(const CommandContext *cmd)
{
    const Command *command = cmd->command;
    if (output_is_wide())
        return command->columns;

    for (size_t i = 0; g_strcmp0(command->verb, "ls") == 0 && i < G_N_ELEMENTS(tables); i++) {
        if (g_strcmp0(command->method, tables[i].method) != 0)
            continue;
        command_load_compat_setting(cmd);
        return compat_emulates(COMPAT_TABLES) ? tables[i].columns : command->columns;
    }
    return command->columns;
}
