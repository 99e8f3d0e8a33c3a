/* A console's WebSocket without the network: agent/proxmox/https/websocket.h and
 * console_protocol.h. */
#include "agent/proxmox/https/console_protocol.h"
#include "agent/proxmox/https/websocket.h"
#include "backend/base/error.h"

#include <string.h>

#define ADD(buffer, text)    g_assert_cmpint(evbuffer_add(buffer, text, sizeof(text) - 1), ==, 0)
#define EXPECT(buffer, text) expect(buffer, text, sizeof(text) - 1)
#define HEAD                                                                                   \
    "GET / HTTP/1.1\r\nUpgrade: WebSocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"

/* The buffer has these bytes, and is emptied. */
static void expect(struct evbuffer *buffer, const char *bytes, size_t length)
{
    char found[256];
    int got = evbuffer_remove(buffer, found, sizeof found);
    g_assert_cmpmem(found, got, bytes, (int)length);
}

static char *accept_of(const char *text)
{
    const char *reason;
    g_auto(ApiHttpHeaders) head = {0};
    g_assert_cmpuint(api_http_headers_parse(text, strlen(text), &head, &reason), ==, 0);
    return api_websocket_handshake_reply(&head);
}

/* The key and its proof are those of RFC 6455. */
static void test_handshake(void)
{
    g_autofree char *plain = accept_of(HEAD "Sec-WebSocket-Version: 13");
    g_autofree char *binary =
        accept_of(HEAD "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: base64, binary");
    g_assert_true(g_str_has_suffix(plain, "Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n"));
    g_assert_true(g_str_has_suffix(binary, "\r\nSec-WebSocket-Protocol: binary\r\n\r\n"));

    g_assert_null(accept_of(HEAD "Sec-WebSocket-Version: 8"));
    g_assert_null(
        accept_of(HEAD "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: base64"));
    g_assert_null(accept_of("GET / HTTP/1.1\r\nHost: a"));
}

static void test_frames(void)
{
    struct evbuffer *input = evbuffer_new(), *output = evbuffer_new(),
                    *content = evbuffer_new();
    ApiWebsocket *socket = api_websocket_new(output);

    /* A message in two parts, with a ping between them. */
    ADD(input, "\x01\x82\0\0\0\0He\x89\x81\0\0\0\0p\x80\x83\1\1\1\1mmn");
    g_assert_true(api_websocket_read(socket, input, content));
    EXPECT(output, "\x8a\x01p");

    api_websocket_write(socket, content);
    EXPECT(output, "\x82\x05Hello");

    /* A client must mask its frames. */
    ADD(input, "\x82\x01x");
    g_assert_false(api_websocket_read(socket, input, content));
    EXPECT(output, "\x88\x02\x03\xea");
    EXPECT(content, "");

    api_websocket_free(socket);
    evbuffer_free(input);
    evbuffer_free(output);
    evbuffer_free(content);
}

static ApiConsoleProtocol talk_new(gboolean screen, const char *secret)
{
    return (ApiConsoleProtocol){evbuffer_new(), evbuffer_new(), evbuffer_new(),
                                evbuffer_new(), screen,         secret};
}

static void talk_clear(ApiConsoleProtocol *talk)
{
    evbuffer_free(talk->from_client);
    evbuffer_free(talk->from_guest);
    evbuffer_free(talk->to_client);
    evbuffer_free(talk->to_guest);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ApiConsoleProtocol, talk_clear)

/* Wherever the bytes are cut. */
static void test_terminal(void)
{
    static const char output[] =
        "anna@pam!deploy:PVEVNC:1\n0:4:1:2:21:132:4300:1:0:0:0:0:0:1:\n";

    for (size_t piece = 1; piece < sizeof output; piece++) {
        g_auto(ApiConsoleProtocol) talk = talk_new(FALSE, "anna@pam:PVEVNC:1");
        ADD(talk.from_guest, "login:");

        for (size_t at = 0; at < sizeof output - 1; at += piece) {
            (void)evbuffer_add(talk.from_client, output + at,
                               MIN(piece, sizeof output - 1 - at));
            g_assert_true(api_console_protocol_process_input(&talk, NULL));
        }
        EXPECT(talk.to_client, "OKlogin:");
        EXPECT(talk.to_guest, "1:2:\n");
        g_assert_cmpint(talk.columns, ==, 132);
        g_assert_cmpint(talk.rows, ==, API_TALK_SIZE_MAX);
    }
}

static void test_terminal_refused(void)
{
    g_autofree char *endless = g_strnfill(2000, 'a');
    const char *const wrong[] = {"b:t\n0:1:x", "a:u\n0:1:x",          "\n",     endless,
                                 "a:t\n0:x",   "a:t\n0:12345678901:", "a:t\n1;"};

    for (size_t i = 0; i < G_N_ELEMENTS(wrong); i++) {
        g_auto(ApiConsoleProtocol) talk = talk_new(FALSE, "a:t");
        g_autoptr(GError) error = NULL;

        (void)evbuffer_add(talk.from_client, wrong[i], strlen(wrong[i]));
        g_assert_false(api_console_protocol_process_input(&talk, &error));
        g_assert_error(error, WIRE_ERROR, (talk.is_open ? WIRE_ERROR_PARSE : WIRE_ERROR_AUTH));
        EXPECT(talk.to_guest, "");
    }
}

#define QEMU  "RFB 003.008\n\1\1\0\0\0\0"
#define ZEROS "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
#define ANSWER                                                                                 \
    "\xff\x97\x50\x2e\x94\x22\xf0\x89" /* to ZEROS under "password", by openssl enc -des-ecb   \
                                        */

static void test_screen(void)
{
    g_auto(ApiConsoleProtocol) talk = talk_new(TRUE, "password"),
                               old = talk_new(TRUE, "password");

    ADD(talk.from_guest, QEMU "picture");
    ADD(talk.from_client, "RFB 003.008\n\2" ANSWER ANSWER "keys");
    g_assert_true(api_console_protocol_process_input(&talk, NULL));
    EXPECT(talk.to_client, "RFB 003.008\n\1\2" ZEROS "\0\0\0\0picture");
    EXPECT(talk.to_guest, "RFB 003.008\n\1keys");

    ADD(old.from_guest, QEMU);
    ADD(old.from_client, "RFB 003.003\n" ANSWER ANSWER);
    g_assert_true(api_console_protocol_process_input(&old, NULL));
    EXPECT(old.to_client, "RFB 003.008\n\0\0\0\2" ZEROS "\0\0\0\0");
}

static void test_screen_refused(void)
{
    g_auto(ApiConsoleProtocol) talk = talk_new(TRUE, "passwore"),
                               absent = talk_new(TRUE, "password");
    g_autoptr(GError) error = NULL;

    ADD(talk.from_guest, QEMU "picture");
    ADD(talk.from_client, "RFB 003.007\n\2" ANSWER ANSWER "keys");
    g_assert_false(api_console_protocol_process_input(&talk, NULL));
    EXPECT(talk.to_client, "RFB 003.008\n\1\2" ZEROS "\0\0\0\1");
    EXPECT(talk.to_guest, "RFB 003.008\n\1");

    ADD(absent.from_guest, "\r\n[the VM has no display]\r\n");
    g_assert_false(api_console_protocol_process_input(&absent, &error));
    g_assert_cmpstr(error->message, ==, "the VM has no display");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/websocket/handshake", test_handshake);
    g_test_add_func("/websocket/frames", test_frames);
    g_test_add_func("/websocket/terminal", test_terminal);
    g_test_add_func("/websocket/terminal-refused", test_terminal_refused);
    g_test_add_func("/websocket/screen", test_screen);
    g_test_add_func("/websocket/screen-refused", test_screen_refused);
    return g_test_run();
}
