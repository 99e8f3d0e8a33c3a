#include "agent/ha/gate.h"

#include "agent/guest/recovery/start_gate.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/guest/migration/replicated.h"
#include "backend/ha/gate_files.h"
#include "backend/ha/keeper.h"
#include "backend/ha/keeper_client.h"
#include "backend/wire/params/results.h"
#include "conf/agent.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

enum { TRIES = 20, AGAIN_US = 100000, XML_MAX = 1 << 20 };

gboolean ha_gate_await_start_permission(const char *native, GError **error)
{
    Waiter waiter = waiter_with_max_attempts(NULL, TRIES, AGAIN_US);
    for (;;) {
        g_autoptr(GError) failure = NULL;
        if (keeper_check_guest_may_start(native, &failure))
            return TRUE;
        if (wire_error_code(failure) != WIRE_ERROR_STATE || !wait_before_retry(&waiter))
            return wire_pass(error, &failure);
    }
}

/* ---- the libvirt and LXC hook ---- */

/* Reads the domain XML from stdin. The first <uuid> is the domain's: only the name comes before
 * it, and that is escaped. */
static char *read_domain_uuid(void)
{
    g_autofree char *text = g_malloc(XML_MAX + 1);
    size_t length = fread(text, 1, XML_MAX, stdin);
    text[length] = '\0';
    const char *begin = strstr(text, "<uuid>");
    const char *end = begin ? strstr(begin, "</uuid>") : NULL;
    return end ? g_strndup(begin + strlen("<uuid>"), (gsize)(end - begin) - strlen("<uuid>"))
               : NULL;
}

static char *lxc_config_directory(void)
{
    const char *config = g_getenv("LXC_CONFIG_FILE");
    return config ? g_path_get_dirname(config) : NULL;
}

static gboolean check_may_start(const char *native, GError **error)
{
    if (!ha_gate_await_start_permission(native, error))
        return FALSE;
    if (!guest_replicas_check_guest_may_start(native, TRUE, error))
        return FALSE;
    return start_gate_check(native, error);
}

int ha_start_hook_main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *native =
        argc > 1 && strcmp(argv[1], "vm") == 0 ? read_domain_uuid() : lxc_config_directory();
    if (!native || check_may_start(native, &error))
        return 0;
    (void)fprintf(stderr, "gantry: %s\n", error->message);
    return 1;
}

/* ---- manual override ---- */

/* Finds a guest by id or name. Returns its libvirt UUID or LXC path (borrowed), or NULL. */
static const char *find_uuid_or_path_of_listed_guest(const json_t *list, const char *text)
{
    WIRE_EACH (cluster_guest_item, guest, json_object_get(list, "guests"))
        if (strcmp(guest.id, text) == 0 || strcmp(guest.name, text) == 0)
            return WIRE_OR(guest, native, "");
    return NULL;
}

static gboolean is_blocked(const char *native)
{
    if (!native)
        return FALSE;
    if (!start_gate_check(native, NULL))
        return TRUE;
    return !guest_replicas_check_guest_may_start(native, FALSE, NULL);
}

/* Resolves a guest's name, id or native identifier to the native identifier. */
static char *resolve_guest_to_uuid_or_path(const char *text, GError **error)
{
    const gboolean is_native = *text == '/' || g_uuid_string_is_valid(text);
    if (ha_guest_list_has(text) || (is_native && is_blocked(text)))
        return g_strdup(text);

    g_autoptr(AgentConfig) config = conf_agent_load(NULL, NULL);
    const char *socket = config ? config->socket : "/run/gantry.sock";
    g_autoptr(json_t) managed = agent_call_local(socket, "ha.list", json_object(), error);
    const char *native = find_uuid_or_path_of_listed_guest(managed, text);
    if (!managed || native)
        return g_strdup(native);

    g_autoptr(json_t) here = agent_call_local(socket, "guest.list", json_object(), error);
    native = find_uuid_or_path_of_listed_guest(here, text);
    if (is_blocked(native))
        return g_strdup(native);

    if (here)
        wire_error_set(error, WIRE_ERROR_NOT_FOUND,
                       "%s needs no permission to start: it is not under high availability, "
                       "and replication does not block its start",
                       text);
    return NULL;
}

int ha_override_guest_start_block_main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    if (argc != 2) {
        (void)fprintf(stderr, "usage: gantryd let-start GUEST\n");
        return 2;
    }

    g_autofree char *native = resolve_guest_to_uuid_or_path(argv[1], &error);
    g_autofree char *mark = native ? ha_force_start_marker_path(native) : NULL;
    if (mark) {
        (void)mkdir(KEEPER_DIRECTORY, 0700); /* the directory may not exist without HA */
        (void)io_replace_path(mark, "", 0, 0644, &error);
    }
    if (error) {
        (void)fprintf(stderr, "gantryd let-start: %s\n", error->message);
        return 1;
    }

    (void)printf(
        "%s may start here for %d minutes. If it runs elsewhere, both destroy its disks.\n",
        argv[1], HA_GATE_OPEN / 60);
    return 0;
}
