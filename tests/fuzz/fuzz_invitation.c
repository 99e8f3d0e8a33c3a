/* What comes in at the port of an invitation, and what a joiner hears from it: bytes in place
 * of the greeting, bytes after it, and the request of somebody who has the code. And a typed
 * code. */
#include "backend/base/io.h"
#include "backend/peer/invitation.h"
#include "backend/peer/stream.h"
#include "backend/wire/message.h"

#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SECONDS = 60, FITS_SOCKET = 16384 };

/* Whoever sends it lacks the code, so nothing opens. */
static void try_stream(InvitationSide side, gboolean greets, const uint8_t *data, size_t size)
{
    static const InvitationCode code = {{'7', 'K', '3'}};
    static const char greeting[40] = INVITATION_MAGIC "\x09"; /* the curve's base point */
    int sockets[2];
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) < 0 ||
        !io_send_all(sockets[1], greeting, greets ? sizeof greeting : 0) ||
        !io_send_all(sockets[1], data, MIN(size, FITS_SOCKET)) ||
        shutdown(sockets[1], SHUT_WR) < 0)
        __builtin_trap();

    g_autoptr(GError) error = NULL;
    g_autoptr(InvitationChannel) channel =
        invitation_channel_new(sockets[0], side, &code, SECONDS, &error);
    if ((greets && !channel) ||
        (channel && invitation_receive(channel, SECONDS, NULL, &error)) || !error)
        __builtin_trap();
    (void)close(sockets[1]);
}

static void try_code(const uint8_t *data, size_t size)
{
    InvitationCode code, again;
    g_autofree char *typed = g_strndup(size ? (const char *)data : "", size);
    if (!invitation_code_parse(typed, &code, NULL))
        return;

    g_autofree char *shown = invitation_code_text(&code);
    if (!invitation_code_parse(shown, &again, NULL) || memcmp(&code, &again, sizeof code) != 0)
        __builtin_trap();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_stream(size % 2 ? INVITATION_JOINER : INVITATION_MEMBER, size % 4 < 2, data, size);
    try_code(data, size);

    g_autoptr(GError) refusal = NULL;
    g_autoptr(json_t) message = peer_parse_json_line((const char *)data, size, NULL);
    const InvitationRequest request = invitation_request(message);
    if (invitation_check_request(&request, "node1", 1800000000, &refusal) != (refusal == NULL))
        __builtin_trap();
    return 0;
}
