#include "backend/http/private.h"

#include "backend/base/each.h"
#include "backend/wire/values/ip/net_address.h"

#include <errno.h>
#include <gnutls/x509.h>
#include <string.h>
#include <unistd.h>

/* A line for each setting. It is absent if there is no proxy. */
#define SETTINGS "/run/gantry-proxy"
enum { PROXY, EXCEPTIONS, LINES };
/* The setting http_ca; absent if it is empty. */
#define AUTHORITIES "/run/gantry-ca.pem"

#define LOGIN "(?:[A-Za-z0-9._~!$&'*+,;=:-]|%[[:xdigit:]]{2})+@"
#define HOST  "(?:[A-Za-z0-9._-]+|\\[[0-9A-Fa-f:.]+\\])"

/* ---- the cluster's settings ---- */

static gboolean is_proxy_url(const char *text)
{
    if (!g_regex_match_simple("^https?://(?:" LOGIN ")?" HOST ":[1-9][0-9]*/?\\z", text, 0, 0))
        return FALSE;
    return g_uri_is_valid(text, G_URI_FLAGS_ENCODED, NULL);
}

/* libcurl would take a port, a range or a bad prefix too, and match no server with it. */
static gboolean is_exception(const char *text)
{
    g_auto(GStrv) halves = g_strsplit(text, "/", 2);
    if (!halves[0] || !g_hostname_is_ip_address(halves[0]))
        return g_regex_match_simple("^(?=.*[A-Za-z])[A-Za-z0-9._-]+\\z", text, 0, 0);

    const guint bits = strchr(text, ':') ? 128 : 32;
    return !halves[1] || g_ascii_string_to_unsigned(halves[1], 10, 0, bits, NULL, NULL);
}

static gboolean check_exceptions(const char *exceptions, GError **error)
{
    if (!exceptions || g_str_equal(exceptions, "*"))
        return TRUE;

    g_auto(GStrv) entries = g_strsplit(exceptions, ",", -1);
    for (guint i = 0; entries[i]; i++)
        if (!is_exception(entries[i] + strspn(entries[i], " ")))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, "no_proxy",
                "entry %u of no_proxy is invalid: give domains, addresses or subnets without "
                "ports or wildcards, such as example.org,10.0.0.0/8",
                i + 1);
    return TRUE;
}

gboolean http_proxy_check_settings(const char *proxy, const char *exceptions, GError **error)
{
    if (proxy && *proxy && !is_proxy_url(proxy))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "http_proxy",
            "the proxy is invalid: give http://HOST:PORT. A login goes before "
            "the host as USER:PASSWORD@, with %%XX for special characters");

    return check_exceptions(exceptions, error);
}

static gboolean is_list_of_certificates(const char *text)
{
    const gnutls_datum_t data = {(unsigned char *)(gintptr)text, (unsigned)strlen(text)};
    gnutls_x509_crt_t *certificates = NULL;
    unsigned count = 0;
    if (gnutls_x509_crt_list_import2(&certificates, &count, &data, GNUTLS_X509_FMT_PEM, 0) < 0)
        return FALSE;

    for (unsigned i = 0; i < count; i++)
        gnutls_x509_crt_deinit(certificates[i]);
    gnutls_free(certificates);
    return count > 0;
}

gboolean http_ca_check_setting(const char *certificates, GError **error)
{
    if (!certificates || !*certificates)
        return TRUE;

    if (strstr(certificates, "PRIVATE KEY"))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "http_ca",
                               "http_ca has a private key: give only the certificate");
    if (!is_list_of_certificates(certificates))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "http_ca",
            "http_ca is not a certificate in PEM format: give the file's text, "
            "as in http_ca=\"$(cat ca.pem)\"");
    return TRUE;
}

/* An empty text removes the file. */
static gboolean publish(const char *path, const char *text, GError **error)
{
    if (!*text) {
        if (unlink(path) < 0 && errno != ENOENT)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot remove %s", path);
        return TRUE;
    }

    g_autofree char *before = io_read_text("%s", path);
    if (g_strcmp0(text, before) == 0)
        return TRUE;
    return io_replace_path(path, text, -1, 0600, error);
}

gboolean http_proxy_publish(const char *proxy, const char *exceptions, GError **error)
{
    g_autofree char *text = g_strjoin("\n", proxy, exceptions, NULL);
    return publish(SETTINGS, *proxy ? text : "", error);
}

gboolean http_ca_publish(const char *certificates, GError **error)
{
    return publish(AUTHORITIES, certificates, error);
}

static GStrv read_settings(void)
{
    g_autofree char *text = io_read_text(SETTINGS);
    if (!text || !strchr(text, '\n'))
        return NULL;
    return g_strsplit(text, "\n", LINES);
}

/* ---- for libcurl ---- */

/* Even empty strings override the environment. */
static void set_proxy(CURL *curl, const char *proxy, const char *exceptions)
{
    curl_easy_setopt(curl, CURLOPT_PROXY, proxy);
    curl_easy_setopt(curl, CURLOPT_NOPROXY, exceptions);
}

static gboolean is_in_listed_subnet(const char *url, const char *exceptions)
{
    g_autofree char *host = NULL;
    if (!g_uri_split_network(url, G_URI_FLAGS_PARSE_RELAXED, NULL, &host, NULL, NULL))
        return FALSE;

    SPLIT_EACH (entry, exceptions, ",")
        if (net_address_in_subnet(host, entry + strspn(entry, " ")))
            return TRUE;
    return FALSE;
}

/* libcurl compares IPv6 addresses as text, and takes the prefix 0 for one host. So a server in
 * a listed subnet is added to the exceptions, in libcurl's own spelling. */
static char *list_exceptions(const char *url, const char *exceptions)
{
    if (!is_in_listed_subnet(url, exceptions))
        return g_strdup(exceptions);

    char *host = NULL;
    CURLU *parts = curl_url();
    if (curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK)
        (void)curl_url_get(parts, CURLUPART_HOST, &host, 0);
    curl_url_cleanup(parts);

    char *all = g_strjoin(",", exceptions, host, NULL);
    curl_free(host);
    return g_strdelimit(all, "[]", ' ');
}

void http_proxy_apply(HttpTransfer *transfer)
{
    const HttpClient *client = transfer->request->client;
    g_auto(GStrv) settings = read_settings();

    if (client && client->proxy) {
        set_proxy(transfer->curl, client->proxy, "");
        transfer->route = "the storage's proxy applies";
    } else if (settings) {
        g_autofree char *exceptions =
            list_exceptions(transfer->request->url, settings[EXCEPTIONS]);
        set_proxy(transfer->curl, settings[PROXY], exceptions);
        transfer->route = "the cluster's http_proxy applies, unless no_proxy names the server";
    } else if (client) {
        set_proxy(transfer->curl, "", "");
    }
}

/* The file takes the place of the node's bundle. The same authorities are in its directory of
 * certificates, which libcurl searches too. */
void http_ca_apply(const HttpTransfer *transfer)
{
    if (access(AUTHORITIES, R_OK) != 0)
        return;

    curl_easy_setopt(transfer->curl, CURLOPT_CAINFO, AUTHORITIES);
    curl_easy_setopt(transfer->curl, CURLOPT_PROXY_CAINFO, AUTHORITIES);
}

/* ---- for other programs ---- */

/* Go's library still reads the node's directory of certificates beside that file. */
GStrv http_ca_get_variables(void)
{
    if (access(AUTHORITIES, R_OK) != 0)
        return NULL;
    return g_environ_setenv(NULL, "SSL_CERT_FILE", AUTHORITIES, TRUE);
}

GStrv http_proxy_get_variables(void)
{
    g_auto(GStrv) settings = read_settings();
    if (!settings)
        return NULL;

    GStrv variables = http_ca_get_variables();
    variables = g_environ_setenv(variables, "HTTP_PROXY", settings[PROXY], TRUE);
    variables = g_environ_setenv(variables, "HTTPS_PROXY", settings[PROXY], TRUE);
    return g_environ_setenv(variables, "NO_PROXY", settings[EXCEPTIONS], TRUE);
}
