#include "agent/peer/purpose.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"

#include <string.h>
#include <sys/random.h>

enum { NAME_MAX_BYTES = 80 };

char *peer_random_id_new(void)
{
    guint8 bytes[PEER_ID_BYTES];
    if (getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
        abort(); /* getrandom() never fails for so few bytes */
    return g_strdup_printf("%0*" G_GINT64_MODIFIER "x", 2 * PEER_ID_BYTES,
                           bytes_get_be(bytes, sizeof bytes));
}

gboolean peer_random_id_is_valid(const char *id)
{
    return id && strlen(id) == (size_t)2 * PEER_ID_BYTES &&
           strspn(id, "0123456789abcdef") == (size_t)2 * PEER_ID_BYTES;
}

gboolean peer_socket_name_is_valid(const char *name)
{
    size_t length = name ? strlen(name) : 0;
    return length > 0 && length <= NAME_MAX_BYTES && *name != '.' &&
           strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "._-") == length;
}

static const char *const kind_names[] = {
    [PEER_PURPOSE_RPC] = "rpc",
    [PEER_PURPOSE_INCOMING] = "reception",
    [PEER_PURPOSE_LIBVIRT] = "libvirt",
    [PEER_PURPOSE_SOCKET] = "socket",
    [PEER_PURPOSE_MEMBERSHIP] = "standing",
};

gboolean peer_purpose_parse(const json_t *line, PeerPurpose *purpose, GError **error)
{
    const PeerPurposeLine fields = peer_purpose_fields(line);
    PeerPurposeKind kind = 0;
    while (kind < G_N_ELEMENTS(kind_names) && !g_str_equal(kind_names[kind], fields.want))
        kind++;
    if (kind == G_N_ELEMENTS(kind_names))
        return wire_fail(error, WIRE_ERROR_METHOD,
                         "this version of gantryd does not support the connection type '%s'",
                         fields.want);

    const gboolean has_user = kind == PEER_PURPOSE_RPC, has_name = kind == PEER_PURPOSE_SOCKET;
    const gboolean has_id = !has_user && kind != PEER_PURPOSE_MEMBERSHIP;
    if (has_user &&
        (!fields.person || !*fields.person || strlen(fields.person) > PEER_PERSON_MAX))
        return wire_fail(error, WIRE_ERROR_PARAMS, "the request names no user");
    if (has_id && !peer_random_id_is_valid(fields.id))
        return wire_fail(error, WIRE_ERROR_PARAMS, "the request names no incoming migration");
    if (has_name && !peer_socket_name_is_valid(fields.name))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "the peer's request names no valid migration or replication socket");

    *purpose = (PeerPurpose){.kind = kind,
                             .id = has_id ? fields.id : NULL,
                             .name = has_name ? fields.name : NULL,
                             .fresh = kind == PEER_PURPOSE_INCOMING && fields.fresh};
    if (has_user) {
        purpose->user = fields.person;
        purpose->stream = fields.stream;
        purpose->role = fields.role;
        purpose->pool_role = fields.pool_role;
        purpose->token = fields.token;
    }
    return TRUE;
}

json_t *peer_purpose_to_json(const PeerPurpose *purpose)
{
    const PeerPurposeLine line = {.want = kind_names[purpose->kind],
                                  .person = purpose->user,
                                  .stream = purpose->stream,
                                  .role = purpose->role,
                                  .pool_role = purpose->pool_role,
                                  .token = purpose->token,
                                  .id = purpose->id,
                                  .fresh = purpose->fresh,
                                  .given.fresh = purpose->kind == PEER_PURPOSE_INCOMING,
                                  .name = purpose->name};
    return peer_purpose_fields_json(&line);
}
