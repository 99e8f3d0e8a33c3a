/* What comes in at the port between agents: datagrams, before and after they are opened, the
 * identity in a handshake, and the first lines that follow one. */
#include "agent/peer/purpose.h"
#include "backend/peer/datagram.h"
#include "backend/peer/directory.h"
#include "backend/wire/message.h"

#include <stdint.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

typedef struct {
    PeerEncryptor *sealer;
    PeerDecryptor *opener, *stranger; /* of another key */
} Ends;

static const Ends *ends(void)
{
    static const guint8 secrets[2][128] = {"the cluster's secret", "another one's"};
    static Ends ends;
    if (!ends.sealer) {
        GBytes *key = g_bytes_new_static(secrets[0], sizeof secrets[0]);
        GBytes *other = g_bytes_new_static(secrets[1], sizeof secrets[1]);
        ends.sealer = peer_encryptor_new(key, 1, "node1", "node2", NULL);
        ends.opener = peer_decryptor_new(key, 1, "node1", "node2");
        ends.stranger = peer_decryptor_new(other, 1, "node1", "node2");
        g_bytes_unref(key);
        g_bytes_unref(other);
    }
    return &ends;
}

/* As it comes from the network: whoever sent it, it does not open. */
static void try_datagram(const uint8_t *data, size_t size)
{
    guint8 payload[PEER_DATAGRAM_PAYLOAD];
    gsize opened;
    if (peer_decrypt(ends()->stranger, data, size, payload, &opened))
        __builtin_trap();
}

/* What is sealed opens as the same; with another bit, or cut, or with more, it does not. */
static void try_seal(const uint8_t *data, size_t size)
{
    guint8 sealed[PEER_DATAGRAM_MAX], payload[PEER_DATAGRAM_PAYLOAD];
    gsize opened, length = peer_encrypt_datagram(ends()->sealer, data, size, sealed);
    if ((length > 0) != (size <= PEER_DATAGRAM_PAYLOAD))
        __builtin_trap();
    if (length == 0)
        return;

    if (!peer_decrypt(ends()->opener, sealed, length, payload, &opened) || opened != size ||
        (size > 0 && memcmp(payload, data, size) != 0))
        __builtin_trap();

    if (peer_decrypt(ends()->opener, sealed, length - 1, payload, &opened))
        __builtin_trap();

    sealed[size > 0 ? (gsize)data[0] * 7 % length : 0] ^= 1;
    if (peer_decrypt(ends()->opener, sealed, length, payload, &opened))
        __builtin_trap();
}

static void try_purpose(const json_t *line)
{
    PeerPurpose purpose, same;
    if (!peer_purpose_parse(line, &purpose, NULL))
        return;

    g_autoptr(json_t) written = peer_purpose_to_json(&purpose);
    if (!peer_purpose_parse(written, &same, NULL))
        __builtin_trap();

    g_assert_cmpint(same.kind, ==, purpose.kind);
    g_assert_cmpint(same.fresh, ==, purpose.fresh);
    g_assert_cmpstr(same.user, ==, purpose.user);
    g_assert_cmpstr(same.id, ==, purpose.id);
    g_assert_cmpstr(same.name, ==, purpose.name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *text = (const char *)data;
    g_autoptr(GError) refusal = NULL;
    g_free(peer_identity_extract_client_name(text, size, "node2"));
    try_datagram(data, size);
    try_seal(data, size);

    g_autoptr(json_t) line = peer_parse_json_line(text, size, NULL);
    if (!line)
        return 0;

    try_purpose(line);
    if (peer_reply_check_not_refused(line, "node1", &refusal) != (refusal == NULL))
        __builtin_trap();
    return 0;
}
