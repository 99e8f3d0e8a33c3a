/* gantry-pvefs: mounts /etc/pve (pvefs.h), and daemonizes once it is mounted. */
#include "agent/proxmox/pvefs/pvefs.h"
#include "backend/base/mounts.h"
#include "conf/agent.h"

#include <errno.h>
#include <fuse_lowlevel.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/statfs.h>
#include <unistd.h>

enum {
    USAGE = 2,
    NOT_HERE = 3, /* not a failure for gantry-pvefs.service: nothing needs the mount */
    STOP_SECONDS = 1,
    THREADS = 256 /* each change that waits for its guest occupies a thread */
};

#define NAME   "gantry-pvefs"
#define PMXCFS "/usr/bin/pmxcfs"

static int print_error(int status, const char *what, const char *reason)
{
    (void)fprintf(stderr, NAME ": can't %s " PVEFS_PATH ": %s\n", what, reason);
    return status;
}

/* Returns the type of the file system mounted at PVEFS_PATH, or NULL. The caller frees it. */
static char *mounted_fs_type(void)
{
    const char *type = NULL;
    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    PTR_EACH (const Mount, mount, mounts)
        if (g_str_equal(mount->path, PVEFS_PATH))
            type = mount->type;
    return g_strdup(type);
}

static gboolean is_mounted_by_us(void)
{
    g_autofree char *type = mounted_fs_type();
    return g_strcmp0(type, "fuse." NAME) == 0;
}

/* Removes the directory too, since scripts detect Proxmox VE by it. rmdir() leaves one that is
 * not empty or is another mount point. */
static int unmount_etc_pve(void)
{
    if (is_mounted_by_us() && umount2(PVEFS_PATH, MNT_DETACH | UMOUNT_NOFOLLOW) != 0)
        return print_error(1, "unmount", g_strerror(errno));
    if (access(PMXCFS, F_OK) != 0)
        (void)rmdir(PVEFS_PATH);
    return 0;
}

/* Returns why the mount point cannot be used, or NULL. */
static const char *prepare_mount_point(void)
{
    struct statfs unused;
    if (is_mounted_by_us() && statfs(PVEFS_PATH, &unused) != 0 && errno == ENOTCONN)
        (void)unmount_etc_pve(); /* stale after a crash */

    g_autofree char *type = mounted_fs_type();
    if (type)
        return "something is mounted there already";
    if (access(PMXCFS, F_OK) == 0)
        return "Proxmox VE's pve-cluster is installed, and needs it";

    if (mkdir(PVEFS_PATH, 0700) == 0)
        return NULL;
    if (errno != EEXIST)
        return g_strerror(errno);

    g_autoptr(GDir) folder = g_dir_open(PVEFS_PATH, 0, NULL);
    return !folder || g_dir_read_name(folder) || g_file_test(PVEFS_PATH, G_FILE_TEST_IS_SYMLINK)
               ? "it is not an empty directory: move it away, and restart gantry-pvefs"
               : NULL;
}

static struct fuse_session *session;

/* The FUSE loop exits only after its last request, which may wait minutes for an agent, so
 * alarm() enforces a deadline. */
static void on_stop_signal(int number)
{
    fuse_session_exit(session);
    (void)alarm(STOP_SECONDS);
}

static void unmount_and_exit_on_sigalrm(int number)
{
    (void)umount2(PVEFS_PATH, MNT_DETACH | UMOUNT_NOFOLLOW);
    _exit(0);
}

static int serve_fuse(struct fuse *fuse)
{
    session = fuse_get_session(fuse);
    if (fuse_mount(fuse, PVEFS_PATH) != 0) {
        (void)unmount_etc_pve();
        return print_error(NOT_HERE, "mount", "FUSE is missing here, or not allowed");
    }

    int result = -1;
    (void)sigaction(SIGTERM, &(struct sigaction){.sa_handler = on_stop_signal}, NULL);
    (void)sigaction(SIGALRM, &(struct sigaction){.sa_handler = unmount_and_exit_on_sigalrm},
                    NULL);
    if (daemon(0, 1) == 0 && fuse_set_signal_handlers(session) == 0) { /* all other signals */
        struct fuse_loop_config *config = fuse_loop_cfg_create();
        fuse_loop_cfg_set_max_threads(config, THREADS);
        fuse_loop_cfg_set_idle_threads(config, 2);
        result = fuse_loop_mt(fuse, config); /* > 0: the signal that ended the FUSE loop */
        (void)signal(SIGTERM, SIG_IGN);
        (void)alarm(0);
        fuse_loop_cfg_destroy(config);
        fuse_remove_signal_handlers(session);
    }

    fuse_unmount(fuse);
    return result < 0;
}

int main(int argc, char **argv)
{
    if (argc == 2 && g_str_equal(argv[1], "--unmount"))
        return unmount_etc_pve();
    if (argc != 1) {
        (void)fputs("usage: " NAME " [--unmount]\nSee " NAME "(8).\n", stderr);
        return USAGE;
    }

    g_autoptr(GError) error = NULL;
    g_autoptr(AgentConfig) config = conf_agent_load(NULL, &error);
    if (!config)
        return print_error(1, "mount", error->message);

    const char *reason = prepare_mount_point();
    if (reason)
        return print_error(NOT_HERE, "mount", reason);

    g_autofree char *spare = g_build_filename(config->state, "pvefs", NULL);
    PvefsSettings settings = {.socket = config->socket, .spare = spare};
    /* allow_other lets everybody see that the directory exists; its mode still admits only
     * root. */
    char options[] = "-oallow_other,default_permissions,noexec,fsname=" NAME ",subtype=" NAME;
    struct fuse_args arguments = FUSE_ARGS_INIT(2, ((char *[]){argv[0], options, NULL}));
    struct fuse *fuse =
        fuse_new(&arguments, &pvefs_operations, sizeof pvefs_operations, &settings);
    int status = fuse ? serve_fuse(fuse) : 1;

    if (fuse)
        fuse_destroy(fuse);
    fuse_opt_free_args(&arguments);
    return status;
}
