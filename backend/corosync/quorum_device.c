#include "backend/corosync/quorum_device.h"

#include "backend/base/error.h"

#include <string.h>

void corosync_quorum_device_free(CorosyncQuorumDevice *device)
{
    if (!device)
        return;
    g_free(device->host);
    g_free(device->algorithm);
    g_free(device->model);
    g_free(device);
}

static char *dup_value(const CorosyncText *conf, const char *section, const char *key)
{
    const char *value = corosync_text_get_value(conf, section, 0, key, NULL);
    return g_strdup(value ? value : "");
}

static guint get_number(const CorosyncText *conf, const char *section, const char *key,
                        guint fallback)
{
    guint64 number = fallback;
    const char *text = corosync_text_get_value(conf, section, 0, key, NULL);
    if (text)
        (void)g_ascii_string_to_unsigned(text, 10, 0, 1000000, &number, NULL);
    return (guint)number;
}

gboolean corosync_conf_is_pair_with_qdevice(const CorosyncText *conf)
{
    return conf && corosync_text_count_sections(conf, "nodelist.node") == 2 &&
           corosync_text_get_value(conf, "quorum.device", 0, "model", NULL);
}

/* Returns the ms until the quorum device votes after a node is lost. corosync must form a new
 * ring, and corosync-qnetd must drop the node, which takes 1.5 heartbeats of 0.8 times the
 * timeout each. The defaults are corosync's. */
guint corosync_quorum_device_vote_delay_ms(const CorosyncText *conf)
{
    guint token = get_number(conf, "totem", "token", 3000);
    guint ring = token + get_number(conf, "totem", "consensus", token * 6 / 5);
    guint drop = get_number(conf, "quorum.device", "timeout", 10000) * 6 / 5;
    return MAX(ring, drop);
}

CorosyncQuorumDevice *corosync_quorum_device_read(const CorosyncText *conf)
{
    const char *model =
        conf ? corosync_text_get_value(conf, "quorum.device", 0, "model", NULL) : NULL;
    if (!model)
        return NULL;

    CorosyncQuorumDevice *device = g_new0(CorosyncQuorumDevice, 1);
    device->model = g_strdup(model);
    device->votes = get_number(conf, "quorum.device", "votes", 1);
    device->host = dup_value(conf, "quorum.device.net", "host");
    device->algorithm = dup_value(conf, "quorum.device.net", "algorithm");
    return device;
}

/* Returns the quorum device's votes, or 0 and an error if the node count does not suit the
 * qdevice algorithm. */
static guint compute_quorum_device_votes(const char *algorithm, guint nodes, GError **error)
{
    if (nodes < 2)
        wire_error_set(error, WIRE_ERROR_STATE,
                       "a cluster of one node has no use for a quorum device: join another "
                       "node first");
    else if (strcmp(algorithm, "lms") == 0)
        return nodes - 1;
    else if (nodes % 2 == 0)
        return 1;
    else
        wire_error_set_field(error, WIRE_ERROR_STATE, "algorithm",
                             "%u nodes, an odd number, always have a majority without a "
                             "device. To keep the last surviving node quorate, use --algorithm "
                             "lms; then no node may fail while the device is down",
                             nodes);
    return 0;
}

gboolean corosync_quorum_device_add(CorosyncText *conf, const char *host, const char *algorithm,
                                    GError **error)
{
    char text[16];
    g_autoptr(CorosyncQuorumDevice) present = corosync_quorum_device_read(conf);
    if (present)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the cluster has the quorum device %s: remove it first, with gantry "
                         "cluster device remove",
                         *present->host ? present->host : present->model);
    if (!corosync_address_is_valid(host))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "host", "\"%s\" is not a valid host",
                               host);

    guint votes = compute_quorum_device_votes(
        algorithm, corosync_text_count_sections(conf, "nodelist.node"), error);
    if (!votes)
        return FALSE;

    g_snprintf(text, sizeof text, "%u", votes);
    corosync_text_set_key(conf, "quorum.device", 0, "model", "net");
    corosync_text_set_key(conf, "quorum.device", 0, "votes", text);
    corosync_text_set_key(conf, "quorum.device.net", 0, "host", host);
    corosync_text_set_key(conf, "quorum.device.net", 0, "algorithm", algorithm);
    corosync_text_set_key(conf, "quorum.device.net", 0, "tls", "required");

    corosync_conf_adjust_expected_votes(conf, votes, 0);
    corosync_text_set_key(conf, "quorum", 0, "two_node", NULL);
    return TRUE;
}

gboolean corosync_quorum_device_remove(CorosyncText *conf, GError **error)
{
    g_autoptr(CorosyncQuorumDevice) present = corosync_quorum_device_read(conf);
    if (!present)
        return wire_fail(error, WIRE_ERROR_STATE, "the cluster has no quorum device");
    corosync_text_remove_section(conf, "quorum.device", 0);
    corosync_conf_adjust_expected_votes(conf, 0, present->votes);
    return TRUE;
}
