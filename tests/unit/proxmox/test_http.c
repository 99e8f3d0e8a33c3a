/* What comes over HTTPS before anybody is known: agent/proxmox/head and agent/proxmox/http. */
#include "agent/proxmox/https/head.h"
#include "agent/proxmox/https/http.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"

#include <string.h>

static guint read_head(const char *text, ApiHttpHeaders *head)
{
    const char *reason = NULL;
    guint status = api_http_headers_parse(text, strlen(text), head, &reason);
    g_assert_cmpint(status != 0, ==, reason != NULL);
    return status;
}

static void test_head(void)
{
    g_auto(ApiHttpHeaders) head = {0};
    g_assert_cmpuint(
        read_head("POST /api2/json/x?a=1 HTTP/1.1\r\nHost: n1\r\nCONTENT-length: 12\r\n"
                  "Cookie: a=1\r\nCookie: b=2\r\nExpect: 100-continue",
                  &head),
        ==, 0);
    g_assert_cmpstr(head.verb, ==, "POST");
    g_assert_cmpstr(head.target, ==, "/api2/json/x?a=1");
    g_assert_cmpuint(head.length, ==, 12);
    g_assert_true(head.keep && head.waits);
    g_assert_cmpstr(api_http_headers_lookup(&head, "cookie"), ==, "a=1; b=2");
    g_assert_null(api_http_headers_lookup(&head, "accept"));
}

static void test_head_refused(void)
{
    static const struct {
        const char *text;
        guint status;
    } heads[] = {
        {"", 400},
        {"GET", 400},
        {"GET /", 400},
        {"GET  / HTTP/1.1", 400},
        {"G(T / HTTP/1.1", 400},
        {"GET / HTTP/2.0", 505},
        {"GET / HTTP/1.1\r\nno field", 400},
        {"GET / HTTP/1.1\r\nno name : x", 400},
        {"GET / HTTP/1.1\r\na: b\nc: d", 400},
        {"GET / HTTP/1.1\r\n continued: x", 400},
        {"POST / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2", 400},
        {"POST / HTTP/1.1\r\nContent-Length: -1", 400},
        {"POST / HTTP/1.1\r\nContent-Length: 1, 1", 400},
        {"POST / HTTP/1.1\r\nTransfer-Encoding: chunked", 501},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(heads); i++) {
        g_auto(ApiHttpHeaders) head = {0};
        g_test_message("%s", heads[i].text);
        g_assert_cmpuint(read_head(heads[i].text, &head), ==, heads[i].status);
    }

    g_autoptr(GString) many = g_string_new("GET / HTTP/1.1");
    for (int i = 0; i < 200; i++)
        g_string_append_printf(many, "\r\nf%d: x", i);
    g_auto(ApiHttpHeaders) head = {0};
    g_assert_cmpuint(read_head(many->str, &head), ==, 431);
}

static void assert_params(const char *query, const char *type, const char *body,
                          const char *expected)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) params = api_http_parse_params(query, type, body, strlen(body), &error);
    g_autoptr(json_t) wanted = expected ? json_loads(expected, 0, NULL) : NULL;
    if (!expected) {
        g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARAMS);
        return;
    }

    g_assert_no_error(error);
    g_assert_true(json_equal(params, wanted));
}

static void test_params(void)
{
    static const char form[] = "application/x-www-form-urlencoded", json[] = "application/json";

    assert_params(NULL, NULL, "", "{}");
    assert_params(NULL, NULL, "a=1+2&b=%2B&c", "{\"a\":\"1 2\",\"b\":\"+\",\"c\":\"\"}");
    assert_params("a=2", form, "a=1&command=ls&command=-l",
                  "{\"a\":\"2\",\"command\":[\"ls\",\"-l\"]}");
    assert_params("a=2", json, "{\"a\":1,\"b\":[true]}", "{\"a\":\"2\",\"b\":[true]}");
    assert_params(NULL, json, "", "{}");

    assert_params(NULL, json, "[1]", NULL);
    assert_params(NULL, json, "{\"a\":1,\"a\":2}", NULL);
    assert_params(NULL, "text/xml", "<a/>", NULL);
    assert_params("a=%ff", NULL, "", NULL);
    assert_params("a=%", NULL, "", NULL);

    assert_params(NULL, form, "env=A%3D%2500%00B%3Dc", "{\"env\":\"A=%00\\nB=c\"}");
    assert_params(NULL, json, "{\"env\":\"A=b\\u0000B=c\"}", "{\"env\":\"A=b\\nB=c\"}");
    assert_params(NULL, form, "env=A%3Db%0aB%3Dc", NULL);
    assert_params(NULL, json, "{\"env\":\"A=b\\nB=c\"}", NULL);
    assert_params(NULL, form, "a=b%00c", NULL);
    assert_params(NULL, json, "{\"a\":[\"b\\u0000c\"]}", NULL);
}

/* A ticket comes in a cookie among others, or where a token would. */
static void test_credentials(void)
{
    static const struct {
        const char *authorization, *cookie, *ticket, *token;
    } all[] = {
        {NULL, NULL, NULL, NULL},
        {"PVEAPIToken=a@pam!t=x", "PVEAuthCookie=PVE:b", NULL, "a@pam!t=x"},
        {"PVEAuthCookie=PVE:a+", NULL, "PVE:a+", NULL},
        {NULL, "x=1; PVEAuthCookie=PVE%3Aa+", "PVE:a+", NULL},
        {"Basic abc", "y=2", NULL, NULL},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(all); i++) {
        g_auto(ApiCredentials) shown = {0};
        api_http_parse_credentials(all[i].authorization, all[i].cookie, &shown);
        g_assert_cmpstr(shown.ticket, ==, all[i].ticket);
        g_assert_cmpstr(shown.token, ==, all[i].token);
    }
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/http/head", test_head);
    g_test_add_func("/http/head-refused", test_head_refused);
    g_test_add_func("/http/params", test_params);
    g_test_add_func("/http/credentials", test_credentials);
    return g_test_run();
}
