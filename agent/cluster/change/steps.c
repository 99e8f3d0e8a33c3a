#include "agent/cluster/change/steps.h"

#include "agent/cluster/addresses.h"
#include "agent/cluster/service.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/corosync/change_files.h"
#include "backend/corosync/membership.h"
#include "backend/corosync/quorum_device.h"
#include "backend/net/link.h"

#include <netdb.h>
#include <string.h>

static void corosync_conf_step_clear(gpointer data)
{
    ClusterStep *step = data;
    g_free(step->change);
    g_free(step->node);
    g_free(step->text);
    g_free(step->base);
    g_strfreev(step->device_stop);
}

void cluster_step_unref(gpointer step)
{
    g_atomic_rc_box_release_full(step, corosync_conf_step_clear);
}

/* Whether a node in both versions of corosync.conf has changed its address on that link. */
static gboolean link_addresses_differ(const CorosyncText *present, const CorosyncText *fresh,
                                      guint link)
{
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(fresh);
    PTR_EACH (const CorosyncNode, after, nodes) {
        g_autoptr(CorosyncNode) before = corosync_conf_find_node(present, after->name);
        if (before && g_strcmp0(before->addresses[link], after->addresses[link]) != 0)
            return TRUE;
    }
    return FALSE;
}

/* Debian's /etc/hosts gives the machine's own name the address 127.0.1.1. A name that can't be
 * resolved is left to corosync. */
static gboolean check_hostname_address_reachable(const GPtrArray *links, const char *node,
                                                 const char *name, GError **error)
{
    struct addrinfo *found;
    char address[INET6_ADDRSTRLEN];
    if (getaddrinfo(name, NULL, &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &found) != 0)
        return TRUE;

    gboolean ok = getnameinfo(found->ai_addr, found->ai_addrlen, address, sizeof address, NULL,
                              0, NI_NUMERICHOST) != 0 ||
                  cluster_address_check_reachable(links, node, address, NULL, error);
    freeaddrinfo(found);

    if (!ok)
        g_prefix_error(error, "the name %s resolves to %s: ", name, address);
    return ok;
}

/* A link that changes for any node is recreated on all nodes, so this node must have its
 * address on that link even if the address is unchanged. */
static gboolean check_own_link_addresses(const ClusterStep *step, int directory, GError **error)
{
    g_autoptr(CorosyncText) present = corosync_file_load(directory, COROSYNC_CONF, error);
    if (!present)
        return FALSE;
    g_autoptr(CorosyncText) fresh = corosync_conf_parse(step->text, strlen(step->text), error);
    if (!fresh)
        return FALSE;
    g_autoptr(GPtrArray) links = net_links_read(error);
    if (!links)
        return FALSE;

    g_autoptr(CorosyncNode) own = corosync_conf_find_node(fresh, step->node);
    for (guint i = 0; own && i < corosync_node_link_count(own); i++) {
        const char *address = own->addresses[i];
        if (!address || !link_addresses_differ(present, fresh, i))
            continue;

        if (!g_hostname_is_ip_address(address)) {
            if (!check_hostname_address_reachable(links, step->node, address, error))
                return FALSE;
            continue;
        }

        if (!cluster_addresses_contain(links, address))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "%s is not an address of %s: configure it on that node first, or "
                             "give the node's address on link %u as %s=ADDRESS",
                             address, step->node, i, step->node);
        if (!cluster_address_check_reachable(links, step->node, address, NULL, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean execute_step(const ClusterStep *step, int directory, GError **error)
{
    switch (step->kind) {
    case STEP_PREPARE:
        if (!step->restores && !check_own_link_addresses(step, directory, error))
            return FALSE;
        return corosync_conf_stage_change(directory, step->node, step->text, step->base, error);
    case STEP_COMMIT:
        return corosync_conf_activate_staged_file(directory, error);
    case STEP_KEEP:
        return corosync_conf_remove_leftover_files(directory, error);
    case STEP_RESUME:
        return corosync_conf_recover_after_crash(directory, error);
    case STEP_UNDO:
        return corosync_conf_undo_change(directory, step->version, NULL, error);
    case STEP_ADOPT:
    default:
        return corosync_conf_install_newer(directory, step->node, step->text, error);
    }
}

static gboolean has_quorum_device(int directory)
{
    g_autoptr(CorosyncText) conf = corosync_file_load(directory, COROSYNC_CONF, NULL);
    g_autoptr(CorosyncQuorumDevice) device = conf ? corosync_quorum_device_read(conf) : NULL;
    return device != NULL;
}

gpointer cluster_step_edit_corosync_files(gpointer data, GError **error)
{
    const ClusterStep *step = data;
    g_auto(Descriptor) directory = corosync_directory_open(COROSYNC_DIRECTORY, error);
    if (directory < 0)
        return NULL;

    gboolean had = has_quorum_device(directory);
    if (!execute_step(step, directory, error))
        return NULL;

    if (had && !has_quorum_device(directory)) {
        if (!cluster_service_set_qdevice_running((const char *const *)step->device_stop, FALSE,
                                                 error))
            return NULL;
        if (!membership_unregister_qdevice(error))
            return NULL;
    }
    return GINT_TO_POINTER(1);
}
