#include "backend/guest/lxc/root.h"

#include "backend/guest/fields.h"
#include "backend/guest/lxc/fields.h"
#include "backend/proc/program.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FILE_MAX = 1 << 20, KEY_SECONDS = 60 };

/* ---- files, as the container sees them ---- */

typedef struct {
    int directory;
    uid_t owner;
} Root;

/* Links are followed as if the root were /. */
static int open_in(const Root *root, const char *path, int flags, mode_t mode)
{
    /* With O_PATH the kernel takes no flag that is for opening. */
    int more = flags & O_PATH ? O_CLOEXEC : O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    struct open_how how = {.flags = (guint64)(flags | more),
                           .mode = flags & O_CREAT ? mode : 0,
                           .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS};
    return (int)syscall(SYS_openat2, root->directory, path, &how, sizeof how);
}

/* A privileged container may put a device of the node in a file's place, at any moment. So
 * the very file that was looked at is opened, or a new one that belongs to the container's
 * root. */
static int open_file_in(const Root *root, const char *path, int flags, mode_t mode)
{
    struct stat status;
    int file = -1, place = open_in(root, path, O_PATH, 0);
    if (place < 0) {
        file = flags & O_CREAT ? open_in(root, path, flags | O_EXCL, mode) : -1;
        if (file < 0 ||
            (fchown(file, root->owner, root->owner) == 0 && fchmod(file, mode) == 0))
            return file;
        (void)close(file);
        return -1;
    }
    g_autofree char *same = g_strdup_printf("/proc/self/fd/%d", place);
    errno = EINVAL;
    if (fstat(place, &status) == 0 && S_ISREG(status.st_mode))
        file = open(same, (flags & ~O_CREAT) | O_CLOEXEC | O_NONBLOCK);
    (void)close(place);
    return file;
}

static gboolean exists_in(const Root *root, const char *path)
{
    int file = open_in(root, path, O_PATH, 0);
    if (file >= 0)
        (void)close(file);
    return file >= 0;
}

static gboolean write_text(int file, const char *text)
{
    size_t left = strlen(text);
    while (left > 0) {
        ssize_t written = write(file, text, left);
        if (written <= 0)
            return FALSE;
        text += written;
        left -= (size_t)written;
    }
    return TRUE;
}

static gboolean write_in(const Root *root, const char *path, mode_t mode, const char *text,
                         GError **error)
{
    /* The file is cut afterwards: a full disk must not leave it empty. */
    int file = open_file_in(root, path, O_WRONLY | O_CREAT, mode);
    gboolean written = file >= 0 && write_text(file, text) &&
                       ftruncate(file, (off_t)strlen(text)) == 0 && fsync(file) == 0;
    int reason = errno;
    if (file >= 0)
        (void)close(file);
    if (!written)
        wire_error_set(error, WIRE_ERROR_STORAGE, "/%s can't be written in the container: %s",
                       path, g_strerror(reason));
    return written;
}

static char *read_in(const Root *root, const char *path)
{
    int file = open_file_in(root, path, O_RDONLY, 0);
    if (file < 0)
        return NULL;
    char *text = g_malloc0(FILE_MAX + 1);
    size_t length = 0;
    ssize_t got;
    while (length < FILE_MAX && (got = read(file, text + length, FILE_MAX - length)) > 0)
        length += (size_t)got;
    (void)close(file);
    return text;
}

/* ---- the network, in the way of the distribution ---- */

static const char *of_card(const json_t *fields, int card, const char *base)
{
    return wire_get_string(fields, guest_field_of_card(card, base), NULL);
}

static void add_line(GString *text, const char *before, const char *value)
{
    if (value)
        g_string_append_printf(text, "%s%s\n", before, value);
}

static void networkd_files(const json_t *fields, json_t *files)
{
    for (int card = 0; card < GUEST_CARDS_MAX; card++) {
        const char *address = of_card(fields, card, "address");
        if (!address)
            continue;
        g_autofree char *path = g_strdup_printf("etc/systemd/network/10-eth%d.network", card);
        g_autoptr(GString) text = g_string_new(NULL);
        g_string_printf(text, "[Match]\nName=eth%d\n\n[Network]\n", card);
        if (strcmp(address, "dhcp") == 0)
            add_line(text, "DHCP=", "ipv4");
        else
            add_line(text, "Address=", address);
        add_line(text, "Gateway=", of_card(fields, card, "gateway"));
        add_line(text, "DNS=", wire_get_string(fields, "nameserver", NULL));
        add_line(text, "Domains=", wire_get_string(fields, "searchdomain", NULL));
        json_object_set_new(files, path, wire_string(text->str));
    }
}

static void ifupdown_files(const json_t *fields, json_t *files)
{
    g_autoptr(GString) text = g_string_new("auto lo\niface lo inet loopback\n");
    for (int card = 0; card < GUEST_CARDS_MAX; card++) {
        const char *address = of_card(fields, card, "address");
        gboolean dhcp = g_strcmp0(address, "dhcp") == 0;
        if (address)
            g_string_append_printf(text, "\nauto eth%d\niface eth%d inet %s\n", card, card,
                                   dhcp ? "dhcp" : "static");
        if (!address || dhcp)
            continue;
        add_line(text, "    address ", address);
        add_line(text, "    gateway ", of_card(fields, card, "gateway"));
    }
    json_object_set_new(files, "etc/network/interfaces", wire_string(text->str));
}

typedef struct {
    const char *sign, *directory;                       /* what is there when this is the way */
    void (*files)(const json_t *fields, json_t *files); /* adds texts by their paths */
} Way;

static const Way ways[] = {
    {"sbin/ifup", "etc/network", ifupdown_files},
    {"etc/systemd/system/multi-user.target.wants/systemd-networkd.service",
     "etc/systemd/network", networkd_files},
};

/* What somebody has written by hand stays. */
static gboolean may_write(const Root *root, const char *path, const char *old, const char *new,
                          GError **error)
{
    g_autofree char *now = read_in(root, path);
    if (!now || !*now || strcmp(now, old) == 0 || strcmp(now, new) == 0)
        return TRUE;
    wire_error_set(error, WIRE_ERROR_CONFLICT,
                   "somebody has written /%s of the container by hand: change the address "
                   "there, or remove that file",
                   path);
    return FALSE;
}

static gboolean write_way(const Root *root, const Way *way, const LxcInside *inside,
                          GError **error)
{
    g_autoptr(json_t) old = json_object(), new = json_object(), both = json_object();
    const char *path;
    json_t *unused;
    if (inside->before)
        way->files(inside->before, old);
    way->files(inside->after, new);
    (void)json_object_update(both, old);
    (void)json_object_update(both, new);
    json_object_foreach(both, path, unused)
    {
        const char *was = wire_get_string(old, path, ""),
                   *text = wire_get_string(new, path, "");
        if (strcmp(was, text) != 0 &&
            ((inside->before && !may_write(root, path, was, text, error)) ||
             !write_in(root, path, 0644, text, error)))
            return FALSE;
    }
    return TRUE;
}

static gboolean differs(const LxcInside *inside, const char *name)
{
    return g_strcmp0(wire_get_string(inside->before, name, NULL),
                     wire_get_string(inside->after, name, NULL)) != 0;
}

/* Where the system has no way of its own, LXC gives the cards their addresses. */
static gboolean write_network(const Root *root, const LxcInside *inside, GString *config,
                              GError **error)
{
    for (size_t i = 0; i < G_N_ELEMENTS(ways); i++)
        if (exists_in(root, ways[i].sign) && exists_in(root, ways[i].directory))
            return write_way(root, &ways[i], inside, error);
    for (int card = 0; card < GUEST_CARDS_MAX; card++) {
        const char *address = of_card(inside->after, card, "address");
        gboolean dhcp = g_strcmp0(address, "dhcp") == 0;
        gboolean moved = differs(inside, guest_field_of_card(card, "address"));
        if (moved)
            lxc_fields_put_card(config, card, "ipv4.address", dhcp ? NULL : address);
        if (differs(inside, guest_field_of_card(card, "gateway")) || (moved && dhcp))
            lxc_fields_put_card(config, card, "ipv4.gateway",
                                dhcp ? NULL : of_card(inside->after, card, "gateway"));
    }
    return TRUE;
}

/* Only the lines that change. A link that leads nowhere yet is systemd-resolved's. */
static gboolean write_resolver(const Root *root, const LxcInside *inside, GError **error)
{
    static const char path[] = "etc/resolv.conf";
    gboolean servers = differs(inside, "nameserver"), search = differs(inside, "searchdomain");
    int link = open_in(root, path, O_PATH | O_NOFOLLOW, 0);
    if (link >= 0)
        (void)close(link);
    if ((!servers && !search) || (link >= 0 && !exists_in(root, path)))
        return TRUE;
    g_autofree char *old = read_in(root, path);
    g_auto(GStrv) lines = g_strsplit(old ? old : "", "\n", -1);
    g_auto(GStrv) words = g_strsplit(wire_get_string(inside->after, "nameserver", ""), " ", -1);
    g_autoptr(GString) text = g_string_new(NULL);
    for (char **line = lines; *line; line++)
        if (**line && !(servers && g_str_has_prefix(*line, "nameserver")) &&
            !(search && g_str_has_prefix(*line, "search")))
            add_line(text, "", *line);
    for (char **word = words; servers && *word; word++)
        add_line(text, "nameserver ", *word);
    if (search)
        add_line(text, "search ", wire_get_string(inside->after, "searchdomain", NULL));
    return write_in(root, path, 0644, text->str, error);
}

/* ---- who may log in ---- */

static gboolean write_password(const Root *root, const char *hash, GError **error)
{
    g_autofree char *before = read_in(root, "etc/shadow");
    g_auto(GStrv) lines = g_strsplit(before ? before : "root:*:19000:0:99999:7:::\n", "\n", -1);
    for (char **line = lines; *line; line++) {
        const char *rest = g_str_has_prefix(*line, "root:") ? strchr(*line + 5, ':') : NULL;
        if (!rest)
            continue;
        char *changed = g_strconcat("root:", hash, rest, NULL);
        g_free(*line);
        *line = changed;
    }
    g_autofree char *after = g_strjoinv("\n", lines);
    return write_in(root, "etc/shadow", 0600, after, error);
}

/* Keys that root has already stay. */
static gboolean write_keys(const Root *root, const json_t *keys, GError **error)
{
    g_autofree char *before = read_in(root, "root/.ssh/authorized_keys");
    g_autoptr(GString) text = g_string_new(before);
    size_t index;
    const json_t *key;
    if (text->len > 0 && !g_str_has_suffix(text->str, "\n"))
        g_string_append_c(text, '\n');
    json_array_foreach(keys, index, key)
    {
        if (!strstr(text->str, json_string_value(key)))
            add_line(text, "", json_string_value(key));
    }
    int home = open_in(root, "root", O_RDONLY | O_DIRECTORY, 0);
    gboolean made = home >= 0 && (mkdirat(home, ".ssh", 0700) == 0 || errno == EEXIST) &&
                    fchownat(home, ".ssh", root->owner, root->owner, AT_SYMLINK_NOFOLLOW) == 0;
    int reason = errno;
    if (home >= 0)
        (void)close(home);
    if (made)
        return write_in(root, "root/.ssh/authorized_keys", 0600, text->str, error);
    wire_error_set(error, WIRE_ERROR_STORAGE, "/root/.ssh can't be made in the container: %s",
                   g_strerror(reason));
    return FALSE;
}

static gboolean write_all(const Root *root, const LxcInside *inside, GString *config,
                          GError **error)
{
    g_autofree char *name = g_strconcat(inside->name, "\n", NULL);
    return (!name || !exists_in(root, "etc") ||
            write_in(root, "etc/hostname", 0644, name, error)) &&
           write_network(root, inside, config, error) && write_resolver(root, inside, error) &&
           (!inside->password || write_password(root, inside->password, error)) &&
           (!json_array_size(inside->keys) || write_keys(root, inside->keys, error));
}

/* The directory belongs to the container's root. */
static gboolean open_root(const char *path, Root *root, GError **error)
{
    struct stat status;
    root->directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    root->owner =
        root->directory >= 0 && fstat(root->directory, &status) == 0 ? status.st_uid : 0;
    if (root->directory >= 0)
        return TRUE;
    wire_error_set(error, WIRE_ERROR_STORAGE, "%s can't be opened: %s", path,
                   g_strerror(errno));
    return FALSE;
}

gboolean lxc_root_write(const char *path, const LxcInside *inside, GString *config,
                        GError **error)
{
    Root root;
    if (!open_root(path, &root, error))
        return FALSE;
    gboolean written = write_all(&root, inside, config, error);
    (void)close(root.directory);
    return written;
}

gboolean lxc_root_has_busybox(const char *path)
{
    Root root;
    char target[256] = "";
    if (!open_root(path, &root, NULL))
        return FALSE;
    int init = open_in(&root, "sbin/init", O_PATH, 0);
    g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", init);
    ssize_t length = init >= 0 ? readlink(link, target, sizeof target - 1) : -1;
    if (init >= 0)
        (void)close(init);
    (void)close(root.directory);
    return length > 0 && g_str_has_suffix(target, "/busybox");
}

/* ---- a copy of somebody else's ---- */

static gboolean renew_key(const Root *root, const char *type, const char *name,
                          const char *directory, GError **error)
{
    g_autofree char *inside = g_strdup_printf("etc/ssh/ssh_host_%s_key", type);
    g_autofree char *public = g_strconcat(inside, ".pub", NULL);
    g_autofree char *file = g_build_filename(directory, type, NULL);
    g_autofree char *file_public = g_strconcat(file, ".pub", NULL);
    g_autofree char *comment = g_strconcat("root@", name, NULL), *key = NULL, *rest = NULL;
    const char *words[] = {"ssh-keygen", "-q",    "-N", "",   "-t", type,
                           "-C",         comment, "-f", file, NULL};
    if (!exists_in(root, inside))
        return TRUE;
    gboolean done = program_run(words, KEY_SECONDS, NULL, error) &&
                    g_file_get_contents(file, &key, NULL, error) &&
                    g_file_get_contents(file_public, &rest, NULL, error) &&
                    write_in(root, inside, 0600, key, error) &&
                    write_in(root, public, 0644, rest, error);
    (void)unlink(file);
    (void)unlink(file_public);
    return done;
}

gboolean lxc_root_renew(const char *path, const char *name, const Job *job, GError **error)
{
    static const char *const types[] = {"rsa", "ecdsa", "ed25519"};
    Root root;
    g_autofree char *directory = g_dir_make_tmp("gantry-keys-XXXXXX", error);
    if (!directory || !open_root(path, &root, error))
        return FALSE;
    g_autofree char *text = g_strconcat(name, "\n", NULL);
    gboolean done =
        (!exists_in(&root, "etc") || write_in(&root, "etc/hostname", 0644, text, error)) &&
        (!exists_in(&root, "etc/machine-id") ||
         write_in(&root, "etc/machine-id", 0444, "", error));
    job_progress(job, -1, "making its SSH host keys");
    for (size_t i = 0; i < G_N_ELEMENTS(types) && done; i++)
        done = renew_key(&root, types[i], name, directory, error);
    (void)close(root.directory);
    (void)rmdir(directory);
    return done;
}
