/* Storages of the kind `cifs`: an SMB share, or a directory in one, mounted on every node by
 * the kernel (remote.h). It holds the same volumes as a dir storage, but no directory trees.
 *
 * SMB locks are mandatory, and QEMU locks bytes of its images that it also writes, so the share
 * is mounted without byte-range locks. The backup directory needs locks that other nodes see,
 * so it is a second mount with locks enabled. */
#include "backend/base/io.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/drivers/remote.h"
#include "backend/storage/secret.h"
#include "backend/storage/tool.h"
#include "backend/wire/struct.h"

#include <errno.h>
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* clang-format off */
#define CIFS_PARAMETERS(X)                                                                     \
    X(STRING, server) X(STRING, share) X(STRING, subdirectory) X(STRING, user)                 \
    X(STRING, domain) X(STRING, smb_version) X(STRING, options)
WIRE_STRUCT(Cifs, cifs_of, CIFS_PARAMETERS)
/* clang-format on */

#define BACKUPS "backup"
/* The file next to the mount point that holds a digest of the mount's settings. */
#define SETTINGS_FILE STORAGE_MOUNTS "/.%s.settings"

enum { PORT = 445, MOUNT_SECONDS = 60 };

/* mount.cifs reports little more than the errno. */
static const StorageToolError known[] = {
    {"mount error(13)", WIRE_ERROR_NOT_ALLOWED,
     "the server refuses the login: check user, password and domain, and the share's "
     "permissions"},
    {"mount error(2)", WIRE_ERROR_NOT_FOUND, "the server has no such share or subdirectory"},
    {"mount error(95)", WIRE_ERROR_FAILED,
     "the server does not speak this version of SMB: choose another with --smb-version"},
    {"mount error(22)", WIRE_ERROR_FAILED,
     "the kernel or the server refuses an option or the version of SMB: dmesg says which"},
    {NULL},
};

/* ---- mounting ---- */

static gboolean holds_disks(const StorageConfig *storage)
{
    return json_array_size(storage->content) == 0 ||
           (storage_content_from_names(storage->content) & (STORAGE_IMAGES | STORAGE_ROOTDIR));
}

/* A second mount, with locks, covers the backups' directory, or else the whole share. */
typedef enum { MOUNT_FIRST, MOUNT_BACKUPS, MOUNT_ALL_AGAIN } MountPart;

/* The node cannot set file owners on SMB: all files belong to QEMU's user, and other users have
 * no access. */
static char *build_mount_options(const StorageConfig *storage, gboolean anonymous,
                                 MountPart part)
{
    const Cifs cifs = cifs_of(storage->parameters);
    struct passwd entry, *qemu = NULL;
    char text[1024];
    (void)getpwnam_r("libvirt-qemu", &entry, text, sizeof text, &qemu);

    /* Use a separate connection, so that another mount's login is not reused for this one. */
    GString *options = g_string_new("nosharesock,nosuid,nodev,file_mode=0600,dir_mode=0711");
    g_string_append_printf(options, ",uid=%u,forceuid,%s", qemu ? qemu->pw_uid : 0,
                           anonymous ? "guest" : "credentials=/dev/stdin");
    if (part == MOUNT_FIRST)
        g_string_append(options, ",nobrl");

    /* During an outage a VM must wait, not get I/O errors. A backup had better fail. */
    if (part != MOUNT_BACKUPS && holds_disks(storage) &&
        !g_regex_match_simple("(^|,)(no)?(soft|hard)(,|$)", WIRE_OR(cifs, options, ""), 0, 0))
        g_string_append(options, ",hard");

    if (cifs.smb_version)
        g_string_append_printf(options, ",vers=%s", cifs.smb_version);
    if (cifs.options)
        g_string_append_printf(options, ",%s", cifs.options);
    return g_string_free(options, FALSE);
}

/* Returns the credentials for the stdin of mount.cifs. The caller frees them. */
static char *read_credentials(const StorageConfig *storage, GError **error)
{
    const Cifs cifs = cifs_of(storage->parameters);
    g_autofree char *password = NULL;
    if (!storage_read_secret(storage, "password", &password, error))
        return NULL;
    if (!password != !cifs.user)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, password ? "user" : "password",
                                    "storage %s needs both a user and a password, or neither "
                                    "for the server's guest account",
                                    storage->name);

    if (!cifs.user)
        return g_strdup("");
    return g_strdup_printf("username=%s\npassword=%s\n%s%s\n", cifs.user, password,
                           cifs.domain ? "domain=" : "", cifs.domain ? cifs.domain : "");
}

static gboolean mount_cifs(const StorageConfig *storage, const char *source, const char *path,
                           const char *credentials, MountPart part, GError **error)
{
    g_autofree char *options = build_mount_options(storage, !*credentials, part);
    const char *argv[] = {"mount.cifs", source, path, "-o", options, NULL};
    return storage_command_run_with_input(storage, known, argv, credentials, MOUNT_SECONDS,
                                          NULL, error);
}

static char *hash_mount_options_and_login(const StorageConfig *storage, const char *credentials)
{
    g_autofree char *options = build_mount_options(storage, FALSE, MOUNT_FIRST);
    g_autofree char *all = g_strconcat(options, "\n", credentials, NULL);
    return g_compute_checksum_for_string(G_CHECKSUM_SHA256, all, -1);
}

/* A read-only share without backups needs no second mount, the one with locks. */
static gboolean mount_share(const StorageConfig *storage, const char *source, const char *path,
                            GError **error)
{
    g_autofree char *credentials = read_credentials(storage, error),
                    *digest_path = g_strdup_printf(SETTINGS_FILE, storage->name);
    g_autofree char *chunks = g_build_filename(path, ".chunks", NULL);
    if (!credentials || !mount_cifs(storage, source, path, credentials, MOUNT_FIRST, error))
        return FALSE;

    /* If the share is a Proxmox Backup Server datastore, its lock file is in the top directory,
     * so mount all of it with locks. */
    const char *below = access(chunks, F_OK) == 0 ? "" : "/" BACKUPS;
    g_autofree char *backups = g_strconcat(path, below, NULL);
    g_autofree char *theirs = g_strconcat(source, below, NULL);
    if ((mkdir(backups, 0700) == 0 || errno == EEXIST) &&
        !mount_cifs(storage, theirs, backups, credentials,
                    *below ? MOUNT_BACKUPS : MOUNT_ALL_AGAIN, error)) {
        const char *argv[] = {"umount", "--lazy", "--", path, NULL};
        (void)storage_command_run(storage, known, argv, STORAGE_TOOL_QUERY, NULL, NULL);
        return FALSE;
    }

    g_autofree char *digest = hash_mount_options_and_login(storage, credentials);
    return io_replace_path(digest_path, digest, -1, 0600, error);
}

static char *build_unc_path(const StorageConfig *storage)
{
    const Cifs cifs = cifs_of(storage->parameters);
    g_autofree char *inner = g_build_filename("/", cifs.share, cifs.subdirectory, NULL);
    g_autofree char *clean = g_canonicalize_filename(g_strdelimit(inner, "\\", '/'), "/");
    return g_strconcat("//", cifs.server, "/", clean + strspn(clean, "/"), NULL);
}

static gboolean cifs_activate(const StorageConfig *storage, GError **error)
{
    const Cifs cifs = cifs_of(storage->parameters);
    g_autofree char *source = build_unc_path(storage);
    const guint16 port = remote_port_from_mount_options(storage, PORT);
    return remote_probe_server(storage, WIRE_OR(cifs, server, ""), port, "SMB server", NULL,
                               error) &&
           remote_ensure_share_mounted(storage, source, mount_share, error);
}

/* Mounts the share again on top of the old mount if the settings have changed: running VMs keep
 * their open files, and a wrong password changes nothing. */
static gboolean remount_if_settings_changed(const StorageConfig *storage, GError **error)
{
    g_autofree char *credentials = read_credentials(storage, error);
    g_autofree char *source = build_unc_path(storage), *path = storage_files_root_path(storage);
    g_autofree char *digest =
        credentials ? hash_mount_options_and_login(storage, credentials) : NULL;
    g_autofree char *mounted = io_read_text(SETTINGS_FILE, storage->name);
    return digest &&
           (g_strcmp0(digest, mounted) == 0 || mount_share(storage, source, path, error));
}

static gboolean cifs_get_usage(const StorageConfig *storage, StorageUsage *usage,
                               GError **error)
{
    if (!remote_mount_for_usage_query(storage, cifs_activate, error))
        return FALSE;
    if (!remount_if_settings_changed(storage, error))
        return FALSE;
    return storage_driver_dir.get_usage(storage, usage, error);
}

/* The settings file is removed so that adding the storage again recreates the second mount. */
static gboolean cifs_deactivate(const StorageConfig *storage, GError **error)
{
    g_autofree char *digest_path = g_strdup_printf(SETTINGS_FILE, storage->name);
    (void)unlink(digest_path);
    return remote_unmount_network_storage(storage, error);
}

static gboolean cifs_list_volumes(const StorageConfig *storage, StorageListing *listing,
                                  GError **error)
{
    return cifs_activate(storage, error) && storage_driver_dir.list(storage, listing, error);
}

/* ---- driver table ---- */

const StorageDriver storage_driver_cifs = {
    .kind = "cifs",
    .label = "SMB/CIFS",
    .parameters = "server share subdirectory user password domain smb_version options",
    .needed = 2,
    .contents = STORAGE_ANY_CONTENT & ~STORAGE_ROOTDIR,
    .shared = TRUE,
    .ability_count = STORAGE_FORMATS - 1, /* all formats but the last, STORAGE_TREE */
    STORAGE_DIR_OPERATIONS,
    .activate = cifs_activate,
    .deactivate = cifs_deactivate,
    .get_usage = cifs_get_usage,
    .list = cifs_list_volumes,
    .allocate = storage_dir_allocate,
    .begin_create = storage_dir_begin_create_volume,
    .clone = storage_dir_clone,
};
