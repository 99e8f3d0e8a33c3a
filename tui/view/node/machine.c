#include "tui/view/node/machine.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/io.h"
#include "backend/net/private_bridge.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdbool.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PORT = 53 };

/* ---- addresses ---- */

static char *address_text(const struct sockaddr *address)
{
    char text[INET6_ADDRSTRLEN] = "";
    const void *bytes =
        address->sa_family == AF_INET6
            ? (const void *)&((const struct sockaddr_in6 *)(gconstpointer)address)->sin6_addr
            : (const void *)&((const struct sockaddr_in *)(gconstpointer)address)->sin_addr;
    return g_strdup(inet_ntop(address->sa_family, bytes, text, sizeof text) ? text : "");
}

static bool is_external_address(const struct ifaddrs *one)
{
    const struct sockaddr *address = one->ifa_addr;
    if (!address || one->ifa_flags & IFF_LOOPBACK || !(one->ifa_flags & IFF_UP) ||
        net_is_third_party_nat_bridge(one->ifa_name))
        return false;
    if (address->sa_family == AF_INET6)
        return !IN6_IS_ADDR_LINKLOCAL(
            &((const struct sockaddr_in6 *)(gconstpointer)address)->sin6_addr);
    return address->sa_family == AF_INET;
}

/* Returns the source address for packets to the Internet, or NULL if there is no route.
 * Connecting a datagram socket only looks up the route: nothing is sent. */
static char *default_route_source_address(int family)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(PORT)};
    /* Addresses from the ranges reserved for documentation. */
    (void)inet_pton(AF_INET, "192.0.2.1", &v4.sin_addr);
    (void)inet_pton(AF_INET6, "2001:db8::1", &v6.sin6_addr);
    const struct sockaddr *world =
        family == AF_INET ? (const struct sockaddr *)&v4 : (const struct sockaddr *)&v6;

    struct sockaddr_storage own = {0};
    socklen_t size = sizeof own;
    g_auto(Descriptor) probe = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (probe < 0 || connect(probe, world, family == AF_INET ? sizeof v4 : sizeof v6) != 0 ||
        getsockname(probe, (struct sockaddr *)&own, &size) != 0)
        return NULL;
    return address_text((const struct sockaddr *)&own);
}

static int compare_addresses(gconstpointer a, gconstpointer b)
{
    const MachineAddress *x = a, *y = b;
    return (strchr(x->text, ':') != NULL) - (strchr(y->text, ':') != NULL);
}

GArray *machine_list_own_ip_addresses(void)
{
    GArray *addresses = g_array_new(FALSE, FALSE, sizeof(MachineAddress));
    struct ifaddrs *all = NULL;
    if (getifaddrs(&all) != 0)
        return addresses;

    g_autofree char *v6 = default_route_source_address(AF_INET6);
    g_autofree char *v4 = default_route_source_address(AF_INET);
    for (const struct ifaddrs *one = all; one; one = one->ifa_next) {
        if (!is_external_address(one))
            continue;

        MachineAddress address;
        g_autofree char *text = address_text(one->ifa_addr);
        g_strlcpy(address.link, one->ifa_name, sizeof address.link);
        g_strlcpy(address.text, text, sizeof address.text);
        bool is_default = g_strcmp0(text, v4) == 0 || g_strcmp0(text, v6) == 0;
        g_array_insert_val(addresses, is_default ? 0 : addresses->len, address);
    }
    freeifaddrs(all);

    g_array_sort(addresses, compare_addresses); /* a stable sort */
    return addresses;
}

/* ---- host keys ---- */

/* Sorts ED25519 before ECDSA and RSA: ssh prompts with the first of these that a host has. */
static int compare_keys(gconstpointer a, gconstpointer b)
{
    const SshKey *x = a, *y = b;
    bool first_x = strcmp(x->type, "ED25519") == 0, first_y = strcmp(y->type, "ED25519") == 0;
    return first_x != first_y ? (first_x ? -1 : 1) : strcmp(x->type, y->type);
}

GArray *machine_ssh_host_keys(const char *directory)
{
    GArray *keys = g_array_new(FALSE, FALSE, sizeof(SshKey));
    g_array_set_clear_func(keys, (GDestroyNotify)ssh_key_clear);

    g_autoptr(GPtrArray) names = directory_list(directory, NULL);
    PTR_EACH (const char, name, names) {
        if (!g_str_has_prefix(name, "ssh_host_") || !g_str_has_suffix(name, "_key.pub"))
            continue;

        g_autofree char *path = g_build_filename(directory, name, NULL);
        g_autofree char *text = NULL;
        if (!g_file_get_contents(path, &text, NULL, NULL))
            continue;

        SshKey key;
        if (ssh_key_parse(text, &key))
            g_array_append_val(keys, key);
    }

    g_array_sort(keys, compare_keys);
    return keys;
}
