#include "backend/guest/kvm/backup/nbd.h"

#include "backend/guest/kvm/monitor.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static int listen_at(const char *path, GError **error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener >= 0 &&
        g_strlcpy(address.sun_path, path, sizeof address.sun_path) < sizeof address.sun_path &&
        bind(listener, (const struct sockaddr *)&address, sizeof address) == 0 &&
        listen(listener, 8) == 0)
        return listener;
    wire_error_set(error, WIRE_ERROR_FAILED, "no socket can be made at %s: %s", path,
                   g_strerror(errno));
    if (listener >= 0)
        (void)close(listener);
    return -1;
}

gboolean kvm_nbd_start(KvmDomain *domain, const char *path, GError **error)
{
    int listener = listen_at(path, error);
    if (listener < 0)
        return FALSE;
    g_autoptr(json_t) taken = kvm_monitor(
        domain, "getfd", json_pack("{s:s}", "fdname", "gantry-nbd"), listener, error);
    (void)close(listener);
    return taken && kvm_monitor_do(domain, "nbd-server-start",
                                   json_pack("{s:{s:s,s:{s:s}},s:i}", "addr", "type", "fd",
                                             "data", "str", "gantry-nbd", "max-connections", 0),
                                   error);
}

void kvm_nbd_stop(KvmDomain *domain)
{
    gboolean ours = FALSE;
    g_autoptr(json_t) exports = kvm_monitor(domain, "query-block-exports", NULL, -1, NULL);
    JSON_EACH (export, exports)
        ours |= g_str_has_prefix(wire_get_string(export, "id", ""), KVM_NODE_PREFIX);
    /* Leave alone the NBD server that libvirt runs during a disk migration. */
    if (ours || json_array_size(exports) == 0)
        (void)kvm_monitor_do(domain, "nbd-server-stop", NULL, NULL);
}
