/* Finds the processes of guests using only information from the kernel.
 *
 * A VM is found by QEMU's arguments, a container by its monitor's command socket, which exists
 * however it was started. Both lead to the guest's cgroup, which is tracked from then on: a
 * killed process that hangs in the kernel has lost its arguments and sockets, but stays in its
 * cgroup until it has closed its last file. */
#include "agent/ha/keeper/private.h"
#include "backend/base/text.h"

#include "backend/base/each.h"
#include "backend/base/io.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define CGROUPS "/sys/fs/cgroup"

enum {
    ARGUMENTS_MAX = 32 << 10,
    DEPTH_MAX = 32, /* maximum nesting of cgroups below a guest's cgroup */
    PATIENCE = 30   /* seconds for a guest's process to appear after a permitted start */
};

typedef struct {
    GPtrArray *guests;
    gboolean kills_all, is_v2;
    GHashTable *sockets; /* "socket:[INODE]" -> container whose LXC monitor has that socket */
} ProcessSearch;

KeeperGuest *keeper_guest_new(const char *native)
{
    KeeperGuest *guest = g_new0(KeeperGuest, 1);
    guest->native = g_strdup(native);
    guest->process = -1;
    return guest;
}

void keeper_guest_free(gpointer data)
{
    KeeperGuest *guest = data;
    io_close(&guest->process);
    g_free(guest->native);
    g_free(guest->cgroup);
    g_free(guest);
}

static gboolean should_kill_guest(const ProcessSearch *search, const KeeperGuest *guest)
{
    return search->kills_all || guest->is_stray;
}

/* Whether this errno leaves open what a file or directory holds. One that has vanished holds
 * nothing; the files of a cgroup fail with ENODEV while it is removed. */
static gboolean is_unreadable(int problem)
{
    return problem != 0 && problem != ENOENT && problem != ENOTDIR && problem != ENODEV;
}

/* Returns NULL at the end, with errno 0, or on failure. */
static const struct dirent *read_entry(DIR *directory)
{
    errno = 0;
    return readdir(directory);
}

/* Returns the length, which is 0 if the process has ended, or -1 if the keeper lacks the
 * descriptors or memory to tell. The text is always terminated. */
static ssize_t read_proc_file(pid_t pid, const char *name, char *text, gsize size)
{
    char path[96];
    (void)g_snprintf(path, sizeof path, "/proc/%d/%s", pid, name);

    g_auto(Descriptor) file = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t length = file < 0 ? -1 : read(file, text, size - 1);
    text[MAX(length, 0)] = 0;
    if (length >= 0)
        return length;

    return errno == EMFILE || errno == ENFILE || errno == ENOMEM ? -1 : 0;
}

/* ---- cgroups: v2, or else the v1 freezer hierarchy ---- */

/* Records the cgroup only if libvirt or LXC created it for one guest, because all its processes
 * get killed. */
static void record_guest_cgroup(const ProcessSearch *search, KeeperGuest *guest, pid_t pid)
{
    static const char *const names[] = {"/lxc.payload.", "/machine-qemu", "/qemu-"};
    char text[8192] = "\n";
    struct stat status;

    const char *key = search->is_v2 ? "\n0::" : ":freezer:";
    (void)read_proc_file(pid, "cgroup", text + 1, sizeof text - 1);
    char *group = strstr(text, key), *name = NULL;
    if (!group)
        return;
    group += strlen(key);
    group[strcspn(group, "\n")] = 0;

    const guint first = guest->is_container ? 0 : 1, end = guest->is_container ? 1 : 3;
    for (guint i = first; i < end && !name; i++)
        name = strstr(group, names[i]);
    if (!name)
        return;
    name[1 + strcspn(name + 1, "/")] = 0;

    g_autofree char *path = g_strconcat(CGROUPS, search->is_v2 ? "" : "/freezer", group, NULL);
    if (stat(path, &status) < 0)
        return;

    g_free(guest->cgroup);
    guest->cgroup = g_steal_pointer(&path);
    guest->inode = status.st_ino;
}

/* Returns TRUE if the cgroup itself has a thread, or cannot be read. */
static gboolean scan_or_kill_threads(const ProcessSearch *search, const char *path,
                                     gboolean kill_them)
{
    g_autofree char *list =
        g_build_filename(path, search->is_v2 ? "cgroup.threads" : "tasks", NULL);
    FILE *threads = fopen(list, "re");
    if (!threads)
        return is_unreadable(errno);

    char line[32];
    gboolean found = FALSE;
    while ((kill_them || !found) && fgets(line, sizeof line, threads)) {
        pid_t thread = (pid_t)strtol(line, NULL, 10);
        found = TRUE;
        if (kill_them && thread > 1)
            (void)kill(thread, SIGKILL);
    }
    if (ferror(threads) && is_unreadable(errno))
        found = TRUE;

    (void)fclose(threads);
    return found;
}

static void thaw_cgroup(int directory)
{
    g_auto(Descriptor) freezer = openat(directory, "freezer.state", O_WRONLY | O_CLOEXEC);
    if (freezer >= 0)
        (void)!write(freezer, "THAWED", strlen("THAWED"));
}

/* Returns TRUE if the cgroup or a descendant has a thread, or cannot be read. When killing on
 * v1 it also thaws them, because frozen tasks do not die. */
static gboolean scan_or_kill_cgroup(const ProcessSearch *search, const char *path,
                                    gboolean kill_them, guint depth)
{
    gboolean found = scan_or_kill_threads(search, path, kill_them);
    if (depth >= DEPTH_MAX)
        return found;

    DIR *below = opendir(path);
    if (!below)
        return found || is_unreadable(errno);

    while (kill_them || !found) {
        const struct dirent *entry = read_entry(below);
        if (!entry) {
            found |= is_unreadable(errno);
            break;
        }
        if (entry->d_type != DT_DIR || text_is_any(entry->d_name, ".", ".."))
            continue;

        g_autofree char *inner = g_build_filename(path, entry->d_name, NULL);
        found |= scan_or_kill_cgroup(search, inner, kill_them, depth + 1);
    }

    if (kill_them && !search->is_v2)
        thaw_cgroup(dirfd(below));
    (void)closedir(below);
    return found;
}

/* Returns FALSE only if the guest's cgroup is known to be gone, replaced or empty. */
static gboolean scan_or_kill_guest_cgroup(const ProcessSearch *search, const KeeperGuest *guest)
{
    struct stat status;
    if (stat(guest->cgroup, &status) < 0)
        return is_unreadable(errno);
    if (status.st_ino != guest->inode)
        return FALSE;

    return scan_or_kill_cgroup(search, guest->cgroup, should_kill_guest(search, guest), 0);
}

/* Checks the guest's known cgroup and process, and forgets those that have ended. */
static void check_or_kill_guest_processes(const ProcessSearch *search, KeeperGuest *guest)
{
    if (guest->cgroup && !scan_or_kill_guest_cgroup(search, guest))
        g_clear_pointer(&guest->cgroup, g_free);

    struct pollfd ended = {guest->process, POLLIN, 0};
    if (guest->process >= 0 && should_kill_guest(search, guest))
        (void)pidfd_send_signal(guest->process, SIGKILL, NULL, 0);
    if (guest->process >= 0 && poll(&ended, 1, 0) > 0)
        io_close(&guest->process);

    guest->is_alive |= guest->cgroup || guest->process >= 0;
}

/* ---- VMs ---- */

/* libvirt starts QEMU with the arguments -uuid UUID. */
static KeeperGuest *find_vm_by_arguments(const ProcessSearch *search, const char *arguments,
                                         gsize length)
{
    static const char option[] = "-uuid";
    const char *at = arguments, *end = arguments + length;
    while (at < end && strcmp(at, option) != 0)
        at += strlen(at) + 1;

    for (guint i = 0; at + sizeof option < end && i < search->guests->len; i++) {
        KeeperGuest *guest = search->guests->pdata[i];
        if (!guest->is_container && strcmp(at + sizeof option, guest->native) == 0)
            return guest;
    }
    return NULL;
}

/* Returns FALSE if it is unknown whether the process is a guest's QEMU. */
static gboolean record_qemu_and_kill_if_fencing(const ProcessSearch *search, pid_t pid)
{
    static char arguments[ARGUMENTS_MAX];
    const ssize_t length = read_proc_file(pid, "cmdline", arguments, sizeof arguments);
    if (length < 0)
        return FALSE;

    KeeperGuest *guest = find_vm_by_arguments(search, arguments, (gsize)length);
    if (!guest)
        return TRUE;

    guest->is_alive = TRUE;
    record_guest_cgroup(search, guest, pid);
    if (!guest->cgroup && guest->process < 0)
        guest->process = pidfd_open(pid, 0);

    if (should_kill_guest(search, guest))
        (void)kill(pid, SIGKILL);
    return TRUE;
}

/* ---- containers ---- */

/* Matches liblxc's socket name: the path, or its FNV-1a hash if the path is too long. */
static gboolean is_liblxc_command_socket(const char *name, const char *native)
{
    char own[sizeof(struct sockaddr_un)];
    const gsize room = sizeof(((struct sockaddr_un *)NULL)->sun_path) - 2;
    if ((gsize)g_snprintf(own, room, "%s/command", native) >= room) {
        guint64 hash = G_GUINT64_CONSTANT(0xcbf29ce484222325);
        for (const char *at = native; *at; at++)
            hash = (hash ^ (guint8)*at) * G_GUINT64_CONSTANT(0x100000001b3);
        (void)g_snprintf(own, room, "lxc/%016" G_GINT64_MODIFIER "x/command", hash);
    }
    return strcmp(name, own) == 0;
}

/* A line ends with "INODE @NAME"; the flags of a socket that listens are 00010000. Returns
 * FALSE if the table cannot be read. */
static gboolean find_lxc_command_sockets(ProcessSearch *search)
{
    char line[256];
    FILE *table = fopen("/proc/net/unix", "re");
    if (!table)
        return !is_unreadable(errno);

    while (fgets(line, sizeof line, table)) {
        char *name = strstr(line, " @");
        if (!name || !g_str_has_suffix(name, "/command\n"))
            continue;

        name[0] = name[1 + strcspn(name + 1, "\n")] = 0;
        for (guint i = 0; strstr(line, " 00010000 ") && i < search->guests->len; i++) {
            KeeperGuest *guest = search->guests->pdata[i];
            if (!guest->is_container || !is_liblxc_command_socket(name + 2, guest->native))
                continue;
            guest->is_alive = TRUE;
            if (!guest->cgroup)
                g_hash_table_insert(search->sockets,
                                    g_strdup_printf("socket:[%s]", strrchr(line, ' ') + 1),
                                    guest);
        }
    }

    const gboolean is_complete = !ferror(table);
    (void)fclose(table);
    return is_complete;
}

static gboolean is_process_in_container(pid_t pid)
{
    char path[32];
    struct stat own, other;
    (void)g_snprintf(path, sizeof path, "/proc/%d/ns/pid", pid);
    return stat("/proc/self/ns/pid", &own) == 0 && stat(path, &other) == 0 &&
           own.st_ino != other.st_ino;
}

/* One child of the monitor is the container's init, whose death makes the kernel kill all its
 * other processes. The monitor outlives it. */
static void record_container_and_kill_if_fencing(const ProcessSearch *search,
                                                 KeeperGuest *guest, pid_t monitor)
{
    char name[48], children[512];
    (void)g_snprintf(name, sizeof name, "task/%d/children", monitor);
    (void)read_proc_file(monitor, name, children, sizeof children);

    char *at = children;
    for (pid_t child; (child = (pid_t)strtol(at, &at, 10)) > 0;) {
        record_guest_cgroup(search, guest, child);
        if (should_kill_guest(search, guest) && is_process_in_container(child))
            (void)kill(child, SIGKILL);
    }
}

static void detect_lxc_monitor_by_open_sockets(const ProcessSearch *search, pid_t pid)
{
    if (is_process_in_container(pid))
        return;

    char path[32], target[48];
    (void)g_snprintf(path, sizeof path, "/proc/%d/fd", pid);
    DIR *descriptors = opendir(path);
    if (!descriptors)
        return; /* a container counts as alive by its socket, even if its monitor is missed */

    const struct dirent *entry;
    while ((entry = readdir(descriptors))) {
        ssize_t length =
            readlinkat(dirfd(descriptors), entry->d_name, target, sizeof target - 1);
        target[MAX(length, 0)] = 0;
        KeeperGuest *guest = g_hash_table_lookup(search->sockets, target);
        if (guest)
            record_container_and_kill_if_fencing(search, guest, pid);
    }
    (void)closedir(descriptors);
}

/* ---- scanning all guests ---- */

/* Returns FALSE if a VM may have been missed. */
static gboolean scan_all_processes(const ProcessSearch *search, gboolean has_machines)
{
    gboolean has_monitors = g_hash_table_size(search->sockets) > 0;
    if (!has_machines && !has_monitors)
        return TRUE;

    DIR *processes = opendir("/proc");
    if (!processes)
        return !is_unreadable(errno);

    gboolean is_complete = TRUE;
    const struct dirent *entry;
    while ((entry = read_entry(processes))) {
        pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);
        if (pid > 0 && has_machines)
            is_complete &= record_qemu_and_kill_if_fencing(search, pid);
        if (pid > 0 && has_monitors)
            detect_lxc_monitor_by_open_sockets(search, pid);
    }

    is_complete &= !is_unreadable(errno);
    (void)closedir(processes);
    return is_complete;
}

guint keeper_find_or_kill_guest_procs(GPtrArray *guests, gboolean kills_all, gint64 now)
{
    g_autoptr(GHashTable) sockets =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    ProcessSearch search = {guests, kills_all, access(CGROUPS "/cgroup.controllers", F_OK) == 0,
                            sockets};

    gboolean has_machines = FALSE, has_containers = FALSE;
    PTR_EACH (KeeperGuest, guest, guests) {
        guest->is_alive = FALSE;
        check_or_kill_guest_processes(&search, guest);
        if (guest->is_container)
            has_containers = TRUE;
        else
            has_machines = TRUE;
    }

    gboolean found_all_containers = TRUE;
    if (has_containers)
        found_all_containers = find_lxc_command_sockets(&search);
    const gboolean found_all_machines = scan_all_processes(&search, has_machines);

    guint count = 0;
    PTR_EACH (KeeperGuest, guest, guests) {
        if (guest->is_alive || now > guest->begins + LEASE_S(PATIENCE))
            guest->begins = 0;

        /* A search that failed does not show that the guest has ended. */
        if (guest->is_container ? !found_all_containers : !found_all_machines)
            guest->is_alive = TRUE;
        if (guest->is_alive || guest->begins)
            count++;
    }
    return count;
}
