/* Namespaces, sysctls and dnsmasq's processes. */
#include "backend/vnet/apply_private.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#define SYSCTLS "/proc/sys/net/"

enum { STOP_MS = 5000 };

gboolean vnet_run_iproute2_batch(const char *program, const GString *lines, GError **error)
{
    const char *argv[] = {program, "-batch", "-", NULL};
    return !lines->len ||
           program_run_with_input(argv, lines->str, VNET_PROGRAM_SECONDS, NULL, error);
}

/* ---- sysctls ---- */

gboolean vnet_set_sysctl(const char *value, GError **error, const char *format, ...)
{
    g_autofree char *name = TEXT_FROM_ARGUMENTS(format);
    g_autofree char *path = g_strconcat(SYSCTLS, name, NULL);
    g_autofree char *present = proc_read_attribute_file(AT_FDCWD, path);
    if (g_strcmp0(present, value) == 0)
        return TRUE;

    g_auto(Descriptor) file = open(path, O_WRONLY | O_CLOEXEC);
    if (file < 0 || !io_write_text(file, value))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot set %s", path);
    return TRUE;
}

/* Sets accept_ra to 2: with IP forwarding the node would otherwise ignore router
 * advertisements, and lose its default route. */
static gboolean force_accept_ra(GError **error)
{
    g_autoptr(GPtrArray) names = directory_list(SYSCTLS "ipv6/conf", error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_strconcat(SYSCTLS "ipv6/conf/", name, "/accept_ra", NULL);
        if (proc_attribute_read_number(AT_FDCWD, path, 0) == 1 && !g_str_equal(name, "default"))
            (void)vnet_set_sysctl("2", NULL, "ipv6/conf/%s/accept_ra", name);
    }
    return TRUE;
}

static const char *const forwarding[] = {"ipv4/ip_forward", "ipv6/conf/all/forwarding"};
/* Marker files that exist while forwarding is on only because Gantry enabled it. */
static const char *const turned_on[] = {VNET_RUN "/forwarding-ipv4",
                                        VNET_RUN "/forwarding-ipv6"};

static gboolean is_forwarding_off(VnetFamily family)
{
    g_autofree char *path = g_strconcat(SYSCTLS, forwarding[family], NULL);
    return proc_attribute_read_number(AT_FDCWD, path, 1) == 0;
}

/* IPv4 can be forwarded for single links, as with ifupdown2's ip-forward. */
static gboolean any_link_has_ip_forwarding(VnetFamily family)
{
    if (family != VNET_IPV4)
        return FALSE;

    /* If the links cannot be listed, FALSE is the safe answer: forwarding is then filtered. */
    g_autoptr(GPtrArray) names = directory_list(SYSCTLS "ipv4/conf", NULL);
    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_strconcat(SYSCTLS "ipv4/conf/", name, "/forwarding", NULL);
        if (proc_attribute_read_number(AT_FDCWD, path, 0) != 0)
            return TRUE;
    }
    return FALSE;
}

gboolean vnet_manages_ip_forwarding(VnetFamily family)
{
    return (is_forwarding_off(family) && !any_link_has_ip_forwarding(family)) ||
           access(turned_on[family], F_OK) == 0;
}

gboolean vnet_forwarding_is_needed(const json_t *config, VnetFamily family)
{
    JSON_MEMBERS (name, json, vnet_get_definitions(config)) {
        const Vnet vnet = vnet_of(json);
        if (vnet_subnet(&vnet, family) && vnet_is_routed_by_node(config, &vnet))
            return TRUE;
    }
    return FALSE;
}

gboolean vnet_lacks_ip_forwarding(const json_t *config)
{
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++)
        if (is_forwarding_off(family) && vnet_forwarding_is_needed(config, family))
            return TRUE;
    return FALSE;
}

gboolean vnet_forwarding_enable(VnetFamily family, GError **error)
{
    if (!is_forwarding_off(family))
        return TRUE;

    if (!any_link_has_ip_forwarding(family) &&
        !io_replace_file(AT_FDCWD, turned_on[family], "", 0, 0644, FALSE))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set %s", turned_on[family]);

    if (family == VNET_IPV6 && !force_accept_ra(error))
        return FALSE;
    return vnet_set_sysctl("1", error, "%s", forwarding[family]);
}

void vnet_forwarding_undo_enable(VnetFamily family, gboolean others_need_it)
{
    if (access(turned_on[family], F_OK) == 0 &&
        (others_need_it || vnet_set_sysctl("0", NULL, "%s", forwarding[family])))
        (void)unlink(turned_on[family]);
}

/* ---- namespaces ---- */

gboolean vnet_enter_namespace(const char *zone, VnetNamespaceGuard *home, GError **error)
{
    if (g_str_equal(zone, VNET_DEFAULT_ZONE))
        return TRUE;
    g_autofree char *path = g_strconcat(VNET_NAMESPACES "/" VNET_NAMESPACE_PREFIX, zone, NULL);
    *home = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    g_auto(Descriptor) target = *home < 0 ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    if (target >= 0 && setns(target, CLONE_NEWNET) == 0)
        return TRUE;
    return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot enter the network namespace %s",
                           path);
}

void vnet_leave_namespace(const VnetNamespaceGuard *home)
{
    /* Abort if setns() fails: later changes meant for the node would go to a tenant's
     * router. */
    if (*home >= 0 && (setns(*home, CLONE_NEWNET) < 0 || close(*home) < 0))
        g_error("cannot return to the node's network namespace: %s", g_strerror(errno));
}

gboolean vnet_namespace_ensure(const char *zone, guint64 *identity, GError **error)
{
    g_autofree char *name = g_strconcat(VNET_NAMESPACE_PREFIX, zone, NULL);
    g_autofree char *path = g_build_filename(VNET_NAMESPACES, name, NULL);
    const char *argv[] = {"ip", "netns", "add", name, NULL};
    struct statfs system;
    struct stat status;

    if (statfs(path, &system) < 0 || system.f_type != NSFS_MAGIC) {
        (void)unlink(path); /* stale file left by an `ip netns add` that was killed */
        if (!program_run(argv, VNET_PROGRAM_SECONDS, NULL, error))
            return FALSE;
    }

    if (stat(path, &status) < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot stat %s", path);
    *identity = status.st_ino;
    return TRUE;
}

/* ---- dnsmasq ---- */

/* Returns the PID in the file if that process has `word` among its arguments, else 0. */
static int read_pid_if_running(const char *pid_file, const char *word)
{
    int process = (int)proc_attribute_read_number(AT_FDCWD, pid_file, 0);
    g_autofree char *path = g_strdup_printf("/proc/%d/cmdline", process), *cmdline = NULL;
    gsize length = 0;
    return g_file_get_contents(path, &cmdline, &length, NULL) &&
                   memmem(cmdline, length, word, strlen(word) + 1)
               ? process
               : 0;
}

static void stop_process(int process)
{
    struct pollfd end = {.fd = (int)syscall(SYS_pidfd_open, process, 0), .events = POLLIN};
    if (end.fd < 0)
        return;
    (void)syscall(SYS_pidfd_send_signal, end.fd, SIGKILL, NULL, 0); /* no state to save */
    (void)poll(&end, 1, STOP_MS);
    (void)close(end.fd);
}

/* A line of the lease file has the expiry, the MAC address or IAID, and the address. */
static gboolean has_ipv6_lease(const char *path)
{
    g_autofree char *text = NULL;
    return g_file_get_contents(path, &text, NULL, NULL) &&
           g_regex_match_simple("^\\d+ \\S+ \\w*:", text, G_REGEX_RAW | G_REGEX_MULTILINE, 0);
}

/* dnsmasq is restarted for every change: after a SIGHUP it would remember old leases and
 * withhold a freed address from the next guest. It is also restarted to forget DHCPv6 leases,
 * which it ties to a DUID: the same NIC would get no address after a new installation. */
gboolean vnet_dnsmasq_reconcile(const char *zone, const char *config, guint64 identity,
                                int *process, GError **error)
{
    g_autofree char *path = g_strdup_printf(VNET_RUN "/%s.conf", zone);
    g_autofree char *pid_file = g_strdup_printf(VNET_RUN "/%s.pid", zone);
    g_autofree char *leases = g_strdup_printf(VNET_RUN "/%s.leases", zone);
    g_autofree char *option = g_strconcat("--conf-file=", path, NULL), *present = NULL;
    g_autofree char *text = config ? g_strdup_printf("%s\n# namespace %" G_GUINT64_FORMAT
                                                     "\npid-file=%s\ndhcp-leasefile=%s\n",
                                                     config, identity, pid_file, leases)
                                   : NULL;

    *process = read_pid_if_running(pid_file, option);
    if (*process && text && g_file_get_contents(path, &present, NULL, NULL) &&
        g_str_equal(present, text) && !has_ipv6_lease(leases))
        return TRUE;

    if (*process)
        stop_process(*process);
    *process = 0;
    (void)unlink(pid_file);
    (void)unlink(leases);
    if (!text) {
        (void)unlink(path);
        return TRUE;
    }

    if (!io_replace_file(AT_FDCWD, path, text, strlen(text), 0600, FALSE))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", path);

    const char *argv[] = {"dnsmasq", option, NULL};
    g_auto(VnetNamespaceGuard) home = -1;
    if (!vnet_enter_namespace(zone, &home, error))
        return FALSE;
    if (!program_run(argv, VNET_PROGRAM_SECONDS, NULL, error))
        return FALSE;

    *process = read_pid_if_running(pid_file, option);
    if (!*process)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "dnsmasq exited immediately: see the system's log");
    return TRUE;
}
