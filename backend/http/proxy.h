/* http/proxy - the route of a request, and whom it trusts. Its proxy is the first of these
 * that is set:
 *
 *   1. the proxy of its HttpClient
 *   2. the cluster's settings http_proxy and no_proxy
 *   3. for the web only: the environment
 *
 * Every request trusts the authorities in the cluster's setting http_ca, beside the node's.
 *
 * The agent keeps the settings in files under /run, which each request reads. So a change also
 * reaches tasks and helper processes that are running. A proxy's URL may hold a password. */
#pragma once

#include <glib.h>

/* Checks the two settings, which may be NULL or empty. Fails with WIRE_ERROR_PARAMS. Pure. */
gboolean http_proxy_check_settings(const char *proxy, const char *exceptions, GError **error);
/* Puts them into effect on this node. Neither is NULL; an empty proxy is none. */
gboolean http_proxy_publish(const char *proxy, const char *exceptions, GError **error);

/* The same for http_ca: certificates in PEM format. */
gboolean http_ca_check_setting(const char *certificates, GError **error);
gboolean http_ca_publish(const char *certificates, GError **error);

/* For programs that download by themselves: a new list of NAME=VALUE with the authorities, or
 * with them and the proxy. NULL if the cluster has no http_ca, or no http_proxy. */
GStrv http_ca_get_variables(void);
GStrv http_proxy_get_variables(void);
