/* What a client sends into a console's WebSocket. The first byte says how it is taken: as
 * frames or as their content, for a terminal or a screen, before or after the login, and in
 * pieces of which size. */
#include "agent/proxmox/https/console_protocol.h"
#include "agent/proxmox/https/websocket.h"

#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char qemu[] = "RFB 003.008\n\1\1\0\0\0\0";
    if (size == 0)
        return 0;

    const gboolean framed = data[0] & 1;
    const size_t piece = (data[0] >> 3) + 1U;
    struct evbuffer *input = evbuffer_new(), *output = evbuffer_new();
    ApiWebsocket *socket = api_websocket_new(output);
    ApiConsoleProtocol talk = {evbuffer_new(),
                               evbuffer_new(),
                               evbuffer_new(),
                               evbuffer_new(),
                               .screen = (data[0] & 2) != 0,
                               .secret = "a@pam:PVEVNC",
                               .is_open = (data[0] & 4) != 0};
    (void)evbuffer_add(talk.from_guest, qemu, sizeof qemu - 1);

    gboolean ok = TRUE;
    for (size_t at = 1; ok && at < size; at += piece) {
        (void)evbuffer_add(framed ? input : talk.from_client, data + at, MIN(piece, size - at));
        ok = api_websocket_read(socket, input, talk.from_client) &&
             api_console_protocol_process_input(&talk, NULL);
        api_websocket_write(socket, talk.to_client);
    }

    /* Before the login the guest gets nothing but a screen's handshake. */
    if ((!talk.is_open && evbuffer_get_length(talk.to_guest) > (talk.screen ? 13 : 0)) ||
        talk.rows > API_TALK_SIZE_MAX || talk.columns > API_TALK_SIZE_MAX)
        __builtin_trap();

    api_websocket_close(socket, API_CLOSE_NORMAL, "");
    api_websocket_free(socket);
    struct evbuffer *buffers[] = {input,           output,         talk.from_client,
                                  talk.from_guest, talk.to_client, talk.to_guest};
    for (size_t i = 0; i < G_N_ELEMENTS(buffers); i++)
        evbuffer_free(buffers[i]);
    return 0;
}
