/* cluster device: a quorum device for the cluster, on a machine that is not a node.
 *
 *  The certificates are exchanged over the user's sessions: the host signs one member's
 * request, and all other members receive the result (agent/cluster/join/certificates.h). The
 * host needs only Debian's corosync-qnetd, and the user must be root there or be allowed to use
 * sudo.
 */
#include "backend/wire/params/cluster.h"
#include "backend/wire/params/results.h"
#include "tui/command/cluster/remote.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/network/network.h"
#include "tui/command/plan.h"
#include "tui/command/steps.h"

#include <netdb.h>
#include <string.h>

/* Wraps a script in sh -c, for any login shell. The script must contain no single quote. */
#define ON_HOST(script)                                                                        \
    "sh -c '"                                                                                  \
    "if [ \"$(id -u)\" = 0 ]; then s=; else s=\"sudo -n\"; fi; "                               \
    "d=/etc/corosync/qnetd/nssdb; " script "'"

/* Prints a line with the host's addresses, then its certificate. */
static const char inspect_command[] = ON_HOST(
    "command -v corosync-qnetd-certutil >/dev/null || { "
    "echo \"corosync-qnetd is not installed there: apt install corosync-qnetd\" >&2; exit 3; "
    "}; "
    "$s test -r $d/qnetd-cacert.crt || { "
    "echo \"corosync-qnetd has no certificates there (or you may not become root by sudo): "
    "dpkg-reconfigure corosync-qnetd\" >&2; exit 3; }; "
    "hostname -I; $s cat $d/qnetd-cacert.crt");

/* Reads a certificate request and prints the certificate, both in base64. A cluster name has
 * only letters, digits, dots, dashes and underscores (corosync_cluster_name_is_valid). */
static const char sign_command[] = ON_HOST(
    "t=$(mktemp) || exit; trap \"rm -f $t\" EXIT; base64 -d >$t && "
    "$s corosync-qnetd-certutil -s -c $t -n \"$1\" >&2 && $s base64 $d/cluster-\"$1\".crt");

typedef struct {
    const CommandContext *cmd;
    Connection *member; /* the cluster member that adds or removes the quorum device */
    ClusterStatusResult status;
    GPtrArray *others; /* of Connection: the other nodes, borrowed */
    const char *cluster, *host;
    const char *algorithm;
    Remote *remote;
    char *address;   /* address at which the nodes reach the qnetd host */
    char *authority; /* the CA certificate, in base64 */
} Device;

/* ---- inspecting the host ---- */

/* Returns the host's address in the first cluster network that it shares with this member, or
 * otherwise its first address. */
static char *choose_qnetd_address(const Device *device, const char *line, GError **error)
{
    g_auto(GStrv) known = g_strsplit_set(line, " \t\r", -1);
    g_autoptr(json_t) interfaces =
        command_call_rpc(device->cmd, device->member, "link.list", NULL, error);
    if (!interfaces)
        return NULL;

    JSON_EACH (own, command_get_node_corosync_addresses(device->status.json)) {
        for (char **address = known; json_is_string(own) && *address; address++)
            if (**address &&
                network_is_in_same_subnet(interfaces, json_string_value(own), *address))
                return g_strdup(*address);
    }

    if (known[0] && *known[0])
        return g_strdup(known[0]);
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "address",
                                "%s reports no address of its own: specify one with --address",
                                device->host);
}

static gboolean inspect_host(Device *device, GError **error)
{
    device->remote =
        remote_shell_open(device->cmd->client, device->host, device->cmd->options, error);
    if (!device->remote)
        return FALSE;
    g_autofree char *output =
        remote_shell_run_command(device->remote, inspect_command, NULL, error);
    if (!output)
        return FALSE;

    char *end = strchr(output, '\n');
    if (!end || !strstr(end, "BEGIN CERTIFICATE"))
        return wire_fail(error, WIRE_ERROR_FAILED, "%s: its certificate can't be read",
                         device->host);
    *end++ = '\0';
    device->authority = g_base64_encode((const guchar *)end, strlen(end));

    const char *given = device_arguments(device->cmd->params).address;
    if (given)
        device->address = g_strdup(given);
    else
        device->address = choose_qnetd_address(device, output, error);
    return device->address != NULL;
}

static void print_plan(const Device *device)
{
    size_t size = json_array_size(device->status.nodes);
    gboolean half = g_str_equal(device->algorithm, "ffsplit");
    int votes = half ? 1 : (int)size - 1;
    command_print_prose(
        device->cmd,
        "Quorum device for the cluster %s, of %zu nodes:\n\n  host        %s, which the nodes "
        "reach at %s (TCP port 5403)\n  algorithm   %s: %s\n  votes       %d, so %zu in all, "
        "of which %zu are needed\n\nThe nodes get certificates signed by %s. They reload "
        "corosync.conf and start corosync-qdevice; nothing else restarts. The change is "
        "reverted unless the device votes on all nodes.\n",
        device->cluster, size, device->host, device->address, device->algorithm,
        half ? "if the cluster splits, one half keeps quorum"
             : "the last node left keeps quorum, but while the device is down no node may fail",
        votes, size + (size_t)votes, (size + (size_t)votes) / 2 + 1, device->host);
}

/* ---- adding and removing ---- */

static gboolean set_up_certificates(const Device *device, GError **error)
{
    ClusterDevicePrepareParams prepare = {.authority = device->authority};
    g_autoptr(json_t) prepared =
        command_call_rpc(device->cmd, device->member, "cluster.device_prepare",
                         cluster_device_prepare_params_json(&prepare), error);
    if (!prepared)
        return FALSE;

    const char *request = cluster_device_prepare_result(prepared).request;
    g_autofree char *command = g_strdup_printf("%s sh %s", sign_command, device->cluster);
    g_autofree char *certificate =
        remote_shell_run_command(device->remote, command, request, error);
    if (!certificate)
        return FALSE;

    ClusterDeviceCertifyParams certified = {.certificate = certificate};
    g_autoptr(json_t) accepted =
        command_call_rpc(device->cmd, device->member, "cluster.device_certify",
                         cluster_device_certify_params_json(&certified), error);
    if (!accepted)
        return FALSE;

    const char *bundle = cluster_device_certify_result(accepted).bundle;
    ClusterDeviceAcceptParams accept = {.authority = device->authority, .bundle = bundle};
    for (guint i = 0; i < device->others->len; i++) {
        g_autoptr(json_t) done =
            command_call_rpc(device->cmd, device->others->pdata[i], "cluster.device_accept",
                             cluster_device_accept_params_json(&accept), error);
        if (!done)
            return FALSE;
    }
    return TRUE;
}

static gboolean add_quorum_device(Device *device, GError **error)
{
    const QuorumDeviceStatus present = quorum_device_status(device->status.device);
    if (json_is_object(present.json))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the cluster has the quorum device %s: remove it first, with gantry "
                         "cluster device remove",
                         WIRE_OR(present, host, "?"));

    size_t size = json_array_size(device->status.nodes);
    if (size % 2 != 0 && g_str_equal(device->algorithm, "ffsplit"))
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "algorithm",
            "a quorum device is for an even number of nodes, and the cluster has %zu, which "
            "form a majority without it. See gantry help cluster device for --algorithm lms",
            size);

    device->others = command_connect_to_all_other_nodes(
        device->cmd, device->status.json, "all nodes need the device's certificates", error);
    if (!device->others)
        return FALSE;
    if (!inspect_host(device, error))
        return FALSE;

    print_plan(device);
    if (!command_ask_to_continue(device->cmd, "changed", error))
        return FALSE;

    if (!set_up_certificates(device, error))
        return FALSE;
    ClusterDeviceAddParams params = {.host = device->address, .algorithm = device->algorithm};
    return command_run_task(device->cmd, device->member, "cluster.device_add",
                            cluster_device_add_params_json(&params), error);
}

static gboolean resolves_to(const char *host, const char *address)
{
    struct addrinfo *all = NULL;
    if (getaddrinfo(host, NULL, NULL, &all) != 0)
        return FALSE;

    gboolean found = FALSE;
    for (const struct addrinfo *one = all; one && !found; one = one->ai_next) {
        char text[NI_MAXHOST];
        if (getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof text, NULL, 0,
                        NI_NUMERICHOST) == 0)
            found = g_str_equal(text, address);
    }
    freeaddrinfo(all);
    return found;
}

/* The cluster knows only the device's address. It may have been added by a name that only SSH
 * knows, or by another of its addresses. */
static gboolean host_has_address(Device *device, const char *address)
{
    const char *at = strrchr(device->host, '@');
    const char *name = at ? at + 1 : device->host;
    if (g_str_equal(name, address) || resolves_to(name, address))
        return TRUE;

    device->remote =
        remote_shell_open(device->cmd->client, device->host, device->cmd->options, NULL);
    if (!device->remote)
        return FALSE;

    g_autofree char *output =
        remote_shell_run_command(device->remote, "hostname -I", NULL, NULL);
    SPLIT_EACH (own, output, " ")
        if (resolves_to(address, g_strstrip(own)))
            return TRUE;
    return FALSE;
}

static gboolean confirm_removal(Device *device, const char *present, GError **error)
{
    if (!host_has_address(device, present))
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "host",
                               "the quorum device of %s is %s, which is not known to be %s. To "
                               "remove it: gantry cluster device remove %s",
                               device->cluster, present, device->host, present);

    command_print_prose(device->cmd,
                        "The quorum device %s is removed from the cluster %s: all nodes reload "
                        "corosync.conf and stop corosync-qdevice; nothing else restarts.\n",
                        present, device->cluster);
    return command_ask_to_continue(device->cmd, "changed", error);
}

static gboolean remove_device(Device *device, GError **error)
{
    const char *present = quorum_device_status(device->status.device).host;
    if (*present && !confirm_removal(device, present, error))
        return FALSE;
    if (plan_is_wanted(device->cmd, PLAN_UNTIL_QUESTION))
        return plan_stop_command(error); /* without a device there was no question */

    const ClusterDeviceRemoveParams params = {.confirm = *present ? present : device->host};
    return command_run_task(device->cmd, device->member, "cluster.device_remove",
                            cluster_device_remove_params_json(&params), error);
}

gboolean command_cluster_quorum_device(const CommandContext *cmd, GError **error)
{
    DeviceArguments given = device_arguments(cmd->params);
    const ClusterDeviceAddParams params = cluster_device_add_params(cmd->params);
    Device device = {
        .cmd = cmd, .host = given.host, .algorithm = WIRE_OR(params, algorithm, "ffsplit")};
    gboolean adding = g_str_equal(given.act, "add");

    g_autoptr(json_t) status = command_get_quorate_cluster_status(cmd, &device.member, error);
    if (!status)
        return FALSE;
    device.status = cluster_status_result(status);
    device.cluster = WIRE_OR(device.status, cluster, "");

    gboolean ok;
    if (adding)
        ok = add_quorum_device(&device, error);
    else
        ok = remove_device(&device, error);

    g_autoptr(json_t) done =
        json_pack("{s:s,s:s?}", "cluster", device.cluster, "device", device.address);
    if (ok && adding)
        command_print_prose_or_data(cmd, json_incref(done), "%s votes in %s\n", device.address,
                                    device.cluster);
    else if (ok)
        command_print_prose_or_data(cmd, json_incref(done), "%s has no quorum device\n",
                                    device.cluster);

    remote_shell_close(device.remote);
    g_clear_pointer(&device.others, g_ptr_array_unref);
    g_free(device.address);
    g_free(device.authority);
    return ok;
}
