/* The hook that conf/before-start runs for a guest that starts or migrates in, no matter who
 * starts it: see backend/firewall/apply.h.
 *
 * libvirt calls it again when a VM has its ports or has failed. LXC would need a second hook,
 * which would cost every container on every node. Instead a background process queries the
 * container's monitor, which answers as soon as the start completes. */
#include "agent/firewall/child.h"

#include "agent/task/agent_call.h"
#include "backend/base/io.h"
#include "backend/base/subprocess.h"
#include "backend/firewall/apply.h"
#include "backend/guest/driver.h"
#include "backend/wire/message.h"

#include <stdio.h>
#include <unistd.h>

enum { XML_MAX = 1 << 24 };

/* Asks the agent to apply the firewall rules of a guest that migrates or fails over to this
 * node; the agent learns of the guest before it can start. A local container may have the same
 * name, and must be able to start without an agent. */
static gboolean ask_agent_to_apply_rules(const char *native, const char *name, GError **error)
{
    g_autoptr(AgentConfig) config = conf_agent_load(NULL, NULL);
    const char *socket = config ? config->socket : "/run/gantry.sock";
    if (firewall_look_up_guest_in_plan(native, name) != FIREWALL_ELSEWHERE ||
        (name && access(socket, F_OK) < 0))
        return TRUE;
    g_autoptr(json_t) answer =
        agent_call_local(socket, "firewall.prepare", json_object(), error);
    return answer != NULL;
}

/* name: the guest's name if its native identifier differs between nodes, otherwise NULL. */
static gboolean block_guest_traffic(const char *native, const char *name, gboolean *held,
                                    GError **error)
{
    if (!ask_agent_to_apply_rules(native, name, error))
        return FALSE;
    *held = firewall_look_up_guest_in_plan(native, NULL) == FIREWALL_PLANNED_HERE;
    return !*held || firewall_block_new_bridge_ports(native, error);
}

static gboolean run_vm_hook(const GuestDriver *driver, const char *what, GError **error)
{
    g_autoptr(GString) xml = io_read_to_end(STDIN_FILENO, XML_MAX);
    g_autoptr(GuestSpec) spec = driver->read_spec(xml ? xml->str : "", error);
    gboolean held;
    if (!spec || !spec->uuid)
        return spec != NULL;

    if (g_str_equal(what, "hold"))
        return !spec->nics || block_guest_traffic(spec->uuid, NULL, &held, error);
    return firewall_unblock_new_bridge_ports(spec->uuid,
                                             g_str_equal(what, "release") ? spec : NULL, error);
}

static gboolean run_container_hook(const GuestDriver *driver, GError **error)
{
    const char *config = g_getenv("LXC_CONFIG_FILE");
    g_autofree char *native = g_path_get_dirname(config ? config : "");
    g_autofree char *name = g_path_get_basename(native), *path = g_path_get_dirname(native);
    const GuestSettings settings = {.lxc_paths = (const char *const[]){path, NULL}};

    gboolean held;
    if (!block_guest_traffic(native, name, &held, error))
        return FALSE;
    if (!held || subprocess_fork(SUBPROCESS_NULL) != 0)
        return TRUE;

    (void)alarm(FIREWALL_HOLD_SECONDS);
    const GuestSpec *running = driver->get_spec(&settings, native, FALSE, NULL);
    _exit(running && firewall_unblock_new_bridge_ports(native, running, NULL) ? 0 : 1);
}

int firewall_hook_main(const char *what, const char *kind)
{
    g_autoptr(GError) error = NULL;
    GuestKind which;
    if (!guest_kind_from_name(kind, &which))
        return 2;

    const GuestDriver *driver = guest_driver_of(which);
    gboolean ok;
    if (driver->native_is_unique)
        ok = run_vm_hook(driver, what, &error);
    else
        ok = run_container_hook(driver, &error);
    if (ok)
        return 0;

    (void)fprintf(stderr, "gantry: cannot apply the guest's firewall rules: %s\n",
                  error->message);
    return 1;
}
