#include "agent/ha/keeper/private.h"

#include "agent/ha/keeper_protocol.h"
#include "backend/base/io.h"
#include "backend/ha/message.h"

#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

void ha_lease_transport_init(HaLeaseTransport *net)
{
    memset(net, 0, sizeof *net);
    for (guint link = 0; link < COROSYNC_LINKS_MAX; link++)
        net->sockets[link] = -1;
}

void ha_lease_transport_clear(HaLeaseTransport *net)
{
    for (guint i = 0; i < net->count; i++) {
        peer_encryptor_free(net->peers[i].sealer);
        peer_decryptor_free(net->peers[i].opener);
        g_free(net->peers[i].name);
    }

    for (guint link = 0; link < COROSYNC_LINKS_MAX; link++)
        io_close(&net->sockets[link]);
    ha_lease_transport_init(net);
}

static int open_udp_socket_for_link(const PeerAddress *address)
{
    const int on = 1;
    g_auto(Descriptor) opened =
        socket(address->bytes.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    /* IP_FREEBIND: the network link may come up after this HA watchdog process has started. */
    if (opened < 0 || setsockopt(opened, SOL_IP, IP_FREEBIND, &on, sizeof on) < 0 ||
        bind(opened, (const struct sockaddr *)&address->bytes, address->size) < 0)
        return -1;
    return g_steal_fd(&opened);
}

gboolean ha_lease_transport_open_sockets(HaLeaseTransport *net)
{
    gboolean all = TRUE;
    for (guint link = 0; net->count > 0 && link < COROSYNC_LINKS_MAX; link++) {
        const PeerAddress *address = &net->peers[net->own].addresses[link];
        if (address->size == 0 || net->sockets[link] >= 0)
            continue;
        net->sockets[link] = open_udp_socket_for_link(address);
        all &= net->sockets[link] >= 0;
    }
    return all;
}

static void peer_init_from_node(HaLeasePeer *peer, KeeperNode node, guint port)
{
    peer->id = (guint)node.id;
    peer->name = g_strdup(node.name);
    JSON_EACH (text, node.addresses) {
        g_autoptr(GArray) found = peer_address_resolve(json_string_value(text), port);
        if (EACH_INDEX(text) < COROSYNC_LINKS_MAX && found && found->len > 0)
            peer->addresses[EACH_INDEX(text)] = g_array_index(found, PeerAddress, 0);
    }
}

static gboolean derive_peer_keys(HaLeaseTransport *net, GBytes *authkey)
{
    const HaLeasePeer *own = &net->peers[net->own];
    for (guint i = 0; i < net->count; i++) {
        HaLeasePeer *peer = &net->peers[i];
        if (i == net->own)
            continue;
        peer->sealer = peer_encryptor_new(authkey, own->id, own->name, peer->name, NULL);
        peer->opener = peer_decryptor_new(authkey, peer->id, peer->name, own->name);
        if (!peer->sealer)
            return FALSE;
    }
    return TRUE;
}

gboolean ha_lease_transport_set_peers(HaLeaseTransport *net, const json_t *members)
{
    const KeeperMembers list = keeper_members(members);
    gsize key_size;
    g_autofree guchar *key = g_base64_decode(list.authkey, &key_size);
    g_autoptr(GBytes) authkey = g_bytes_new(key, key_size);

    ha_lease_transport_clear(net);
    net->own = LEASE_NODES_MAX;
    WIRE_EACH (keeper_node, node, list.nodes) {
        if (net->count == LEASE_NODES_MAX)
            break;
        peer_init_from_node(&net->peers[net->count], node, (guint)list.port);
        if (g_str_equal(node.name, list.own))
            net->own = net->count;
        net->count++;
    }

    if (net->own < net->count)
        return key_size > 0 && derive_peer_keys(net, authkey);
    ha_lease_transport_clear(net);
    return FALSE;
}

void ha_lease_transport_send(HaLeaseTransport *net, guint to, const LeaseMessage *message)
{
    guint8 bytes[HA_MESSAGE_SIZE], datagram[PEER_DATAGRAM_MAX];
    HaLeasePeer *peer = &net->peers[to];
    ha_message_write(message, bytes);
    /* Send the same datagram on all links, so that the receiver drops the duplicates. */
    gsize size =
        peer->sealer ? peer_encrypt_datagram(peer->sealer, bytes, sizeof bytes, datagram) : 0;

    for (guint link = 0; size > 0 && link < COROSYNC_LINKS_MAX; link++) {
        const PeerAddress *address = &peer->addresses[link];
        if (net->sockets[link] < 0 || address->size == 0)
            continue;
        (void)sendto(net->sockets[link], datagram, size, MSG_DONTWAIT | MSG_NOSIGNAL,
                     (const struct sockaddr *)&address->bytes, address->size);
    }
}

gboolean ha_lease_transport_receive(HaLeaseTransport *net, guint link, guint *from,
                                    LeaseMessage *message)
{
    guint8 datagram[PEER_DATAGRAM_MAX + 1], data[PEER_DATAGRAM_PAYLOAD];
    gsize opened;
    ssize_t size = recv(net->sockets[link], datagram, sizeof datagram, MSG_DONTWAIT);
    *from = LEASE_NODES_MAX;
    if (size < 0)
        return FALSE;

    guint32 sender = peer_datagram_sender_id(datagram, (gsize)size);
    for (guint i = 0; sender > 0 && i < net->count; i++)
        if (net->peers[i].id == sender && net->peers[i].opener &&
            peer_decrypt_rejecting_replays(net->peers[i].opener, datagram, (gsize)size, data,
                                           &opened) &&
            ha_message_read(data, opened, message))
            *from = i;
    return TRUE;
}
