#include "backend/firewall/logins.h"

#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <string.h>

#define VARIABLE "SSH_CONNECTION="

enum { FILE_MAX = 1 << 20, LOGINS_MAX = 256 };

static char *read_process_netns(const char *pid)
{
    g_autofree char *path = g_build_filename("/proc", pid, "ns/net", NULL);
    return g_file_read_link(path, NULL);
}

/* Newer versions are called sshd-session. A container's sshd is excluded by its network
 * namespace. */
static gboolean is_child_of_sshd(const char *pid, const char *netns)
{
    g_autofree char *stat = io_read_text("/proc/%s/stat", pid);
    const char *rest = stat ? strrchr(stat, ')') : NULL;
    g_auto(GStrv) fields = g_strsplit(rest ? rest : "", " ", 4);
    g_autofree char *name =
        g_strv_length(fields) == 4 ? io_read_text("/proc/%s/comm", fields[2]) : NULL;
    g_autofree char *parent_netns =
        name && g_str_has_prefix(name, "sshd") ? read_process_netns(fields[2]) : NULL;
    return parent_netns && g_strcmp0(parent_netns, netns) == 0;
}

/* value: "CLIENT_ADDRESS CLIENT_PORT NODE_ADDRESS NODE_PORT", as sshd reports it. */
static void record_ssh_login_addresses(json_t *logins, const char *value)
{
    g_auto(GStrv) words = g_strsplit(value, " ", 4);
    guint64 port;
    if (g_strv_length(words) != 4 || !g_hostname_is_ip_address(words[0]) ||
        !g_hostname_is_ip_address(words[2]) ||
        !g_ascii_string_to_unsigned(words[3], 10, 1, G_MAXUINT16, &port, NULL))
        return;

    g_autoptr(json_t) login =
        firewall_login_json(&(FirewallLogin){words[0], words[2], (gint64)port});
    JSON_EACH (known, logins)
        if (json_equal(known, login))
            return;
    json_array_append(logins, login);
}

json_t *firewall_ssh_logins_read(GError **error)
{
    g_autoptr(GPtrArray) processes = directory_list("/proc", error);
    if (!processes)
        return NULL;

    g_autofree char *netns = read_process_netns("self");
    json_t *logins = json_array();
    PTR_EACH (const char, pid, processes) {
        if (json_array_size(logins) >= LOGINS_MAX)
            break;
        if (!g_ascii_isdigit(*pid) || !is_child_of_sshd(pid, netns))
            continue;

        g_autofree char *path = g_build_filename("/proc", pid, "environ", NULL);
        g_autoptr(GString) variables = io_read_file(AT_FDCWD, path, FILE_MAX);
        for (gsize at = 0; variables && at < variables->len;
             at += strlen(variables->str + at) + 1)
            if (g_str_has_prefix(variables->str + at, VARIABLE))
                record_ssh_login_addresses(logins, variables->str + at + strlen(VARIABLE));
    }
    return logins;
}
