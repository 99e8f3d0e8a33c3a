#include "backend/guest/kvm/busy.h"

#include "backend/base/io.h"
#include "backend/base/wait.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARK "/run/gantry-busy-"

enum { MARK_SECONDS = 10, POLL_US = 50000 };

void kvm_domain_wait_until_unlocked(virDomainPtr domain)
{
    virDomainStatsRecordPtr *records = NULL;
    (void)virDomainListGetStats((virDomainPtr[]){domain, NULL}, VIR_DOMAIN_STATS_STATE,
                                &records, VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT);
    virDomainStatsRecordListFree(records);
}

void kvm_domain_set_busy_marker(const char *native, gboolean busy)
{
    g_autofree char *path = g_strconcat(MARK, native, NULL);
    if (!busy)
        (void)unlink(path);
    else if (utimensat(AT_FDCWD, path, NULL, 0) != 0)
        (void)io_replace_path(path, "", 0, 0644, NULL);
}

gboolean kvm_domain_has_busy_marker(const char *native)
{
    g_autofree char *path = g_strconcat(MARK, native, NULL);
    const gint64 now = g_get_real_time() / G_USEC_PER_SEC;
    struct stat status;
    return stat(path, &status) == 0 && ABS(now - status.st_mtime) < MARK_SECONDS;
}

void kvm_domain_wait_while_marked_busy(const char *native)
{
    while (kvm_domain_has_busy_marker(native))
        (void)wait_sleep_cancellable(NULL, POLL_US, NULL);
}
