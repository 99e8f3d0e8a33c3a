#include "backend/guest/lxc/identity.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/guest/lxc/oci.h"
#include "backend/guest/lxc/template/snakeoil.h"
#include "backend/wire/values/ssh_key.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define PLACEHOLDER "LXC_NAME" /* host name placeholder in LXC templates */
#define OWN_ADDRESS "127.0.1.1"

/* Lists the keys that Gantry has put into the authorized_keys beside it. There it follows
 * snapshots, backups and clones. */
#define KEY_LIST "gantry_keys"
/* Its first line if root had keys before it was begun, which Gantry may have written. */
#define KEY_LIST_IS_LATE "# Earlier keys are not listed.\n"

#define ZONES "/usr/share/zoneinfo/"

enum { KEYGEN_SECONDS = 300, SSHD_FILES_MAX = 64, ZONE_BYTES_MAX = 1 << 20 };

static gboolean regex_matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_MULTILINE | G_REGEX_RAW, 0);
}

static void ensure_trailing_newline(GString *text)
{
    if (text->len > 0 && text->str[text->len - 1] != '\n')
        g_string_append_c(text, '\n');
}

/* Returns the first match of a pattern (g_free) in a file's lines, or NULL. */
static char *find_in_file(const LxcRootfs *root, const char *path, const char *pattern)
{
    g_autofree char *text = lxc_rootfs_read_file(root, path, NULL);
    if (!text)
        return NULL;

    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(regex, text, 0, &match))
        return NULL;
    return g_match_info_fetch(match, 0);
}

gboolean lxc_identity_leaves_file(const LxcRootfs *root, const char *path, const Job *job)
{
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *name = g_path_get_basename(path);
    g_autofree char *marker = g_strdup_printf("%s/.pve-ignore.%s", directory, name);
    if (!lxc_rootfs_exists(root, marker))
        return FALSE;

    job_warn(job, "the container's /%s is left as it is, because it has /%s", path, marker);
    return TRUE;
}

/* ---- the host name ---- */

/* Returns whether two host names have the same first label, like web and web.example.org. */
static gboolean is_same_host(const char *a, const char *b)
{
    size_t length = strcspn(a, ".");
    return length > 0 && length == strcspn(b, ".") && strncmp(a, b, length) == 0;
}

/* Returns whether this is the host's own line, and if so appends its other names to aliases. */
static gboolean parse_loopback_hosts_line(const char *line, const char *old, const char *new,
                                          GString *aliases)
{
    if (!g_str_has_prefix(line, OWN_ADDRESS) || !g_ascii_isspace(line[strlen(OWN_ADDRESS)]))
        return FALSE;

    gboolean comment = FALSE;
    g_auto(GStrv) names = g_strsplit_set(line + strlen(OWN_ADDRESS), " \t", -1);
    for (char **name = names; *name; name++) {
        comment = comment || **name == '#';
        if (**name && (comment || (!is_same_host(*name, old) && !is_same_host(*name, new))))
            g_string_append_printf(aliases, " %s", *name);
    }
    return TRUE;
}

/* Maps the name to a loopback address, as on Debian, so it resolves even without a network.
 * domain, which may be NULL, completes a name that has none. */
static gboolean write_hosts(const LxcRootfs *root, const char *old, const char *new,
                            const char *domain, GError **error)
{
    g_autofree char *before = lxc_rootfs_read_file(root, "etc/hosts", error);
    if (!before)
        return FALSE;

    g_autoptr(GString) text = g_string_new(before), aliases = g_string_new(NULL);
    (void)g_string_replace(text, PLACEHOLDER, new, 0);
    ensure_trailing_newline(text);
    g_auto(GStrv) lines = g_strsplit(text->str, "\n", -1);

    g_string_truncate(text, 0);
    if (!regex_matches("^127\\.0\\.0\\.1\\s", before))
        g_string_append(text, "127.0.0.1\tlocalhost\n");
    if (!regex_matches("^::1\\s", before))
        g_string_append(text, "::1\tlocalhost ip6-localhost ip6-loopback\n");
    for (char **line = lines; *line && line[1]; line++)
        if (aliases->len > 0 || !parse_loopback_hosts_line(*line, old, new, aliases))
            g_string_append_printf(text, "%s\n", *line);

    g_string_append_printf(text, OWN_ADDRESS "\t%s", new);
    if (strchr(new, '.'))
        g_string_append_printf(text, " %.*s", (int)strcspn(new, "."), new);
    else if (domain)
        g_string_append_printf(text, ".%s %s", domain, new);
    g_string_append_printf(text, "%s\n", aliases->str);

    return lxc_rootfs_write_file(root, "etc/hosts", 0644, text->str, error);
}

static void update_hosts(const LxcRootfs *root, const char *old, const char *new,
                         const char *domain, const Job *job)
{
    if (lxc_identity_leaves_file(root, "etc/hosts", job))
        return;

    g_autoptr(GError) failure = NULL;
    if (!write_hosts(root, old, new, domain, &failure))
        job_warn(job, "%s; add the name %s to the container's /etc/hosts yourself",
                 failure->message, new);
}

/* Returns the domain (g_free) with which /etc/hosts completes a short host name, or NULL. */
static char *read_domain(const LxcRootfs *root, const char *name)
{
    if (!regex_matches("\\A[\\w-]{1,63}\\z", name))
        return NULL;

    g_autofree char *pattern = g_strdup_printf("^" OWN_ADDRESS "[ \\t]+%s\\.\\K[\\w.-]+", name);
    return find_in_file(root, "etc/hosts", pattern);
}

static char *get_first_search_domain(const GuestSpec *spec)
{
    const char *domains = spec->searchdomain;
    if (!domains || !g_ascii_isalnum(*domains))
        return NULL;

    return g_strndup(domains, strcspn(domains, " "));
}

void lxc_identity_update_domain(const LxcRootfs *root, const GuestSpec *old,
                                const GuestSpec *spec, const Job *job)
{
    if (old && g_strcmp0(old->searchdomain, spec->searchdomain) == 0)
        return;

    g_autofree char *name = lxc_identity_read_hostname(root, NULL);
    if (!name || !*name || strchr(name, '.'))
        return;

    g_autofree char *present = read_domain(root, name);
    g_autofree char *former = old ? get_first_search_domain(old) : NULL;
    if (old && present && g_strcmp0(present, former) != 0)
        return; /* it was set inside the container */

    g_autofree char *domain = get_first_search_domain(spec);
    if (g_strcmp0(present, domain) != 0)
        update_hosts(root, name, name, domain, job);
}

/* The Red Hat family stores the host name here too. On openSUSE the path is a directory. */
static gboolean write_sysconfig_hostname(const LxcRootfs *root, const char *name,
                                         GError **error)
{
    static const char path[] = "etc/sysconfig/network";
    g_autofree char *before = lxc_rootfs_read_file(root, path, NULL);
    g_autoptr(GRegex) line =
        g_regex_new("^HOSTNAME=\\K.*", G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autofree char *after =
        before ? g_regex_replace_literal(line, before, -1, 0, name, 0, NULL) : NULL;
    return !after || strcmp(before, after) == 0 ||
           lxc_rootfs_write_file(root, path, 0644, after, error);
}

char *lxc_identity_read_hostname(const LxcRootfs *root, GError **error)
{
    char *text = lxc_rootfs_read_file(root, "etc/hostname", error);
    return text ? g_strstrip(text) : NULL;
}

/* Writes /etc/hostname last, so that a retry can still read the old name from it. */
static gboolean write_hostname(const LxcRootfs *root, const char *old, const char *new,
                               const Job *job, GError **error)
{
    g_autofree char *domain = read_domain(root, old);
    update_hosts(root, old, new, domain, job);
    if (!write_sysconfig_hostname(root, new, error))
        return FALSE;
    if (lxc_identity_leaves_file(root, "etc/hostname", job))
        return TRUE;

    g_autofree char *text = g_strconcat(new, "\n", NULL);
    return lxc_rootfs_write_file(root, "etc/hostname", 0644, text, error);
}

gboolean lxc_identity_update_hostname(const LxcRootfs *root, const char *old, const char *new,
                                      const Job *job, GError **error)
{
    g_autofree char *now = lxc_identity_read_hostname(root, error);
    if (!now)
        return FALSE;

    if (strcmp(now, old) == 0)
        return write_hostname(root, old, new, job, error);
    if (*now && strcmp(now, new) != 0)
        job_warn(job, "the container keeps its host name, which was set inside it: see its "
                      "/etc/hostname");
    return TRUE;
}

gboolean lxc_identity_set_hostname(const LxcRootfs *root, const char *name, const Job *job,
                                   GError **error)
{
    g_autofree char *now = lxc_identity_read_hostname(root, error);
    if (!now)
        return FALSE;

    if (!*now || g_str_equal(now, name))
        return TRUE;
    return write_hostname(root, now, name, job, error);
}

/* Returns the name in /etc/hostname, and the opened root, or NULL. */
static char *read_hostname_in_root(const GuestSpec *spec, LxcRootfs **root)
{
    const GuestDiskSpec *disk = guest_spec_disk(spec, "/");
    *root = disk && spec->hostname ? lxc_rootfs_open(disk->source, NULL) : NULL;
    return *root ? lxc_identity_read_hostname(*root, NULL) : NULL;
}

gboolean lxc_identity_has_configured_hostname(const GuestSpec *spec)
{
    g_autoptr(LxcRootfs) root = NULL;
    g_autofree char *name = read_hostname_in_root(spec, &root);
    return name && g_str_equal(name, spec->hostname);
}

void lxc_identity_restore_hostname(const GuestSpec *spec, const Job *job)
{
    g_autoptr(LxcRootfs) root = NULL;
    g_autoptr(GError) failure = NULL;
    g_autofree char *name = read_hostname_in_root(spec, &root);
    if (!name || !*name || g_str_equal(name, spec->hostname))
        return;

    job_log(job, "it keeps the host name %s; the snapshot has %s", spec->hostname, name);
    if (!lxc_identity_update_hostname(root, name, spec->hostname, job, &failure))
        job_fall_short(job,
                       "change the host name in the container's /etc/hostname yourself: %s",
                       failure->message);
}

/* ---- machine ID and host keys ---- */

/* Writes a real ID. With an empty or "uninitialized" one, systemd would assume a first boot,
 * prompt on the console and enable every installed service. */
static gboolean renew_machine_id(const LxcRootfs *root, GError **error)
{
    g_autofree char *uuid = g_uuid_string_random();
    g_autoptr(GString) id = g_string_new(uuid);
    (void)g_string_replace(id, "-", "", 0);
    g_string_append_c(id, '\n');

    gboolean used = lxc_rootfs_exists(root, "etc/machine-id") ||
                    lxc_rootfs_exists(root, "lib/systemd/systemd");
    if (used && !lxc_rootfs_write_file(root, "etc/machine-id", 0444, id->str, error))
        return FALSE;
    if (lxc_rootfs_exists(root, "var/lib/dbus/machine-id") &&
        !lxc_rootfs_write_file(root, "var/lib/dbus/machine-id", 0444, id->str, error))
        return FALSE;

    return lxc_rootfs_remove(root, "var/lib/systemd/random-seed", error);
}

/* Root in a user namespace has the capabilities that these units require, but the kernel
 * refuses them, so systemd would report every container as degraded. Nothing else depends on
 * the masking, so failures are ignored. */
static void mask_kernel_units(const LxcRootfs *root)
{
    static const char *const units[] = {"etc/systemd/system/sys-kernel-config.mount",
                                        "etc/systemd/system/sys-kernel-debug.mount",
                                        "etc/systemd/system/systemd-modules-load.service"};
    for (size_t i = 0;
         i < G_N_ELEMENTS(units) && lxc_rootfs_exists(root, "lib/systemd/systemd"); i++)
        (void)lxc_rootfs_create_symlink(root, units[i], "/dev/null", NULL);
}

/* A DHCP client asks for the address of its last lease, and takes it when no server answers. */
static gboolean remove_dhcp_leases(const LxcRootfs *root, GError **error)
{
    static const char *const around_nic[][2] = {{"var/lib/dhcp/dhclient.", ".leases"},
                                                {"var/lib/dhcp/dhclient6.", ".leases"},
                                                {"var/lib/dhclient/dhclient-", ".leases"},
                                                {"var/lib/dhcpcd/", ".lease"},
                                                {"var/lib/dhcpcd/", ".lease6"}};

    for (size_t i = 0; i < G_N_ELEMENTS(around_nic); i++)
        for (int nic = 0; nic < GUEST_NICS_MAX; nic++) {
            g_autofree char *path =
                g_strdup_printf("%seth%d%s", around_nic[i][0], nic, around_nic[i][1]);
            if (!lxc_rootfs_remove(root, path, error))
                return FALSE;
        }
    return lxc_rootfs_remove(root, "var/lib/dhcpcd/duid", error);
}

static gboolean has_sshd(const LxcRootfs *root)
{
    return lxc_rootfs_exists(root, "usr/sbin/sshd");
}

gboolean lxc_identity_has_ssh_server(const LxcRootfs *root)
{
    return has_sshd(root) || lxc_rootfs_exists(root, "usr/sbin/dropbear");
}

/* Copies two files of the node to `path` and `path`.pub in the container. */
static gboolean install_key_pair(const LxcRootfs *root, const char *path, const char *file,
                                 const char *public_file, GError **error)
{
    g_autofree char *key = NULL, *public = NULL;
    if (!g_file_get_contents(file, &key, NULL, error))
        return FALSE;
    if (!g_file_get_contents(public_file, &public, NULL, error))
        return FALSE;

    g_autofree char *public_path = g_strconcat(path, ".pub", NULL);
    if (!lxc_rootfs_write_file(root, path, 0600, key, error))
        return FALSE;
    return lxc_rootfs_write_file(root, public_path, 0644, public, error);
}

static gboolean renew_host_key(const LxcRootfs *root, const char *type, const char *name,
                               GError **error)
{
    g_autofree char *path = g_strdup_printf("etc/ssh/ssh_host_%s_key", type);
    if (!lxc_rootfs_exists(root, path) && !has_sshd(root))
        return TRUE;

    g_autofree char *directory = g_dir_make_tmp("gantry-keys-XXXXXX", error);
    if (!directory)
        return FALSE;

    g_autofree char *file = g_build_filename(directory, type, NULL);
    g_autofree char *public_file = g_strconcat(file, ".pub", NULL);
    g_autofree char *comment = g_strconcat("root@", name, NULL);
    const char *argv[] = {"ssh-keygen", "-q",    "-N", "",   "-t", type,
                          "-C",         comment, "-f", file, NULL};
    gboolean done = program_run(argv, KEYGEN_SECONDS, NULL, error);
    if (done)
        done = install_key_pair(root, path, file, public_file, error);

    (void)unlink(file);
    (void)unlink(public_file);
    (void)rmdir(directory);
    return done;
}

static gboolean remove_host_key(const LxcRootfs *root, const char *type, GError **error)
{
    g_autofree char *path = g_strdup_printf("etc/ssh/ssh_host_%s_key", type);
    g_autofree char *public_path = g_strconcat(path, ".pub", NULL);
    if (!lxc_rootfs_remove(root, path, error))
        return FALSE;
    return lxc_rootfs_remove(root, public_path, error);
}

static gboolean names_rsa_host_key(const LxcRootfs *root, const char *path)
{
    g_autofree char *line = find_in_file(root, path, "(?i)^[ \\t]*HostKey.*rsa");
    return line != NULL;
}

/* Whether a line HostKey or HostKeyAlgorithms asks for RSA. Without one, sshd offers the keys
 * that it finds. */
static gboolean sshd_wants_rsa(const LxcRootfs *root)
{
    if (names_rsa_host_key(root, "etc/ssh/sshd_config"))
        return TRUE;

    g_auto(Descriptor) directory = lxc_rootfs_open_directory(root, "etc/ssh/sshd_config.d");
    if (directory < 0)
        return FALSE;

    g_autofree char *opened = g_strdup_printf("/proc/self/fd/%d", directory);
    g_autoptr(GPtrArray) names = directory_list(opened, NULL);
    if (!names || names->len > SSHD_FILES_MAX)
        return TRUE;

    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_strconcat("etc/ssh/sshd_config.d/", name, NULL);
        if (names_rsa_host_key(root, path))
            return TRUE;
    }
    return FALSE;
}

static gboolean renew_host_keys(const LxcRootfs *root, const char *name, gboolean is_clone,
                                GError **error)
{
    if (!renew_host_key(root, "ed25519", name, error))
        return FALSE;
    if (!renew_host_key(root, "ecdsa", name, error))
        return FALSE;

    /* Current ssh-keygen cannot generate DSA keys. */
    if (!remove_host_key(root, "dsa", error))
        return FALSE;

    /* Generating an RSA key takes ten times as long as the rest of a creation. */
    const gboolean has_rsa = is_clone && lxc_rootfs_exists(root, "etc/ssh/ssh_host_rsa_key");
    if (has_rsa || sshd_wants_rsa(root))
        return renew_host_key(root, "rsa", name, error);
    return remove_host_key(root, "rsa", error);
}

gboolean lxc_identity_renew(const LxcRootfs *root, const char *name, gboolean is_clone,
                            const Job *job, GError **error)
{
    if (!lxc_rootfs_exists(root, "etc"))
        return TRUE;
    mask_kernel_units(root);

    g_autofree char *old = lxc_identity_read_hostname(root, error);
    if (!old)
        return FALSE;
    if (!write_hostname(root, old, name, job, error))
        return FALSE;

    job_report_progress(job, -1, "generating its machine ID and SSH host keys");
    if (!renew_machine_id(root, error))
        return FALSE;
    if (!remove_dhcp_leases(root, error))
        return FALSE;
    if (!renew_host_keys(root, name, is_clone, error))
        return FALSE;
    return lxc_snakeoil_renew(root, name, job, error);
}

/* ---- login credentials ---- */

static gboolean set_root_password(const LxcRootfs *root, const char *hash, GError **error)
{
    g_autofree char *before = lxc_rootfs_read_file(root, "etc/shadow", error);
    if (!before)
        return FALSE;

    g_autofree char *whole = g_strconcat(
        regex_matches("^root:", before) ? "" : "root:*:19000:0:99999:7:::\n", before, NULL);
    g_autoptr(GRegex) field =
        g_regex_new("^root:\\K[^:\\n]*", G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autofree char *after = g_regex_replace_literal(field, whole, -1, 0, hash, 0, error);
    return after && lxc_rootfs_write_file(root, "etc/shadow", 0600, after, error);
}

/* Without PAM, as on Alpine, sshd refuses even a key for a locked account. "*" allows no
 * password login either, but is not a lock. A real password's lock is deliberate and is
 * kept. */
static gboolean unlock_root_for_ssh(const LxcRootfs *root, GError **error)
{
    g_autofree char *shadow = lxc_rootfs_read_file(root, "etc/shadow", NULL);
    return !shadow || !regex_matches("^root:![!*]?:", shadow) ||
           set_root_password(root, "*", error);
}

static char *find_authorized_keys(const LxcRootfs *root)
{
    g_autofree char *home =
        find_in_file(root, "etc/passwd", "^root:(?:[^:\\n]*:){4}/\\K[^:\\n]*");

    return g_build_filename(home ? home : "root", ".ssh", "authorized_keys", NULL);
}

static char *find_key_list(const char *authorized_keys)
{
    g_autofree char *directory = g_path_get_dirname(authorized_keys);
    return g_build_filename(directory, KEY_LIST, NULL);
}

static void append_missing_keys(GString *text, WireStrings keys)
{
    ensure_trailing_newline(text);
    STRINGS_EACH (key, keys)
        if (!strstr(text->str, key))
            g_string_append_printf(text, "%s\n", key);
}

static gboolean add_to_key_list(const LxcRootfs *root, const char *authorized_keys,
                                gboolean has_keys, WireStrings keys, GError **error)
{
    g_autofree char *path = find_key_list(authorized_keys);
    g_autofree char *before = lxc_rootfs_read_file(root, path, error);
    if (!before)
        return FALSE;

    g_autoptr(GString) text = g_string_new(before);
    if (has_keys && !lxc_rootfs_exists(root, path))
        g_string_append(text, KEY_LIST_IS_LATE);
    append_missing_keys(text, keys);

    return lxc_rootfs_write_file(root, path, 0600, text->str, error);
}

static gboolean add_authorized_keys(const LxcRootfs *root, WireStrings keys, const Job *job,
                                    GError **error)
{
    g_autofree char *path = find_authorized_keys(root);
    g_autofree char *before = lxc_rootfs_read_file(root, path, error);
    if (!before)
        return FALSE;
    if (!add_to_key_list(root, path, *before != '\0', keys, error))
        return FALSE;

    g_autoptr(GString) text = g_string_new(before);
    append_missing_keys(text, keys);
    if (!lxc_identity_has_ssh_server(root))
        job_warn(job, "the container has no SSH server: install one inside it to log in with "
                      "the keys");

    if (!lxc_rootfs_write_file(root, path, 0600, text->str, error))
        return FALSE;
    return unlock_root_for_ssh(root, error);
}

gboolean lxc_identity_set_root_credentials(const LxcRootfs *root, const GuestSpec *spec,
                                           const Job *job, GError **error)
{
    return (!spec->password || set_root_password(root, spec->password, error)) &&
           (!spec->sshkeys.count || add_authorized_keys(root, spec->sshkeys, job, error));
}

static gboolean is_key_listed(const char *list, const char *data)
{
    SPLIT_EACH (line, list, "\n")
        if (ssh_key_has_data(line, data))
            return TRUE;
    return FALSE;
}

/* Returns the lines of authorized_keys without the listed keys, and counts the other keys. */
static GString *drop_listed_keys(const char *authorized, const char *list, guint *others)
{
    GString *kept = g_string_new(NULL);
    SPLIT_EACH (line, authorized, "\n") {
        g_autofree char *data = ssh_key_copy_data(line);
        if (!*line || (data && is_key_listed(list, data)))
            continue;

        g_string_append_printf(kept, "%s\n", line);
        *others += data != NULL;
    }
    return kept;
}

static gboolean remove_authorized_keys(const LxcRootfs *root, const Job *job, GError **error)
{
    g_autofree char *path = find_authorized_keys(root);
    g_autofree char *before = lxc_rootfs_read_file(root, path, error);
    if (!before)
        return FALSE;
    if (!*before)
        return TRUE;

    g_autofree char *list_path = find_key_list(path);
    g_autofree char *list = lxc_rootfs_read_file(root, list_path, error);
    if (!list)
        return FALSE;

    guint others = 0;
    g_autoptr(GString) kept = drop_listed_keys(before, list, &others);
    if (!lxc_rootfs_write_file(root, path, 0600, kept->str, error))
        return FALSE;

    const gboolean is_unsure = others && (!lxc_rootfs_exists(root, list_path) ||
                                          g_str_has_prefix(list, KEY_LIST_IS_LATE));
    if (is_unsure)
        job_fall_short(job,
                       "root keeps %u of its SSH keys, of which Gantry has no record: remove "
                       "them from the container's /%s",
                       others, path);
    else if (others)
        job_warn(job, "root keeps %u of its SSH keys, which were added inside: see /%s", others,
                 path);

    return lxc_rootfs_write_file(root, list_path, 0600, is_unsure ? KEY_LIST_IS_LATE : "",
                                 error);
}

gboolean lxc_identity_revoke_root_credentials(const LxcRootfs *root, const GuestSpec *spec,
                                              const Job *job, GError **error)
{
    if (spec->revokes_sshkeys && !remove_authorized_keys(root, job, error))
        return FALSE;

    if (!spec->revokes_password || !lxc_rootfs_exists(root, "etc/shadow"))
        return TRUE;
    return set_root_password(root, "*", error);
}

/* ---- from an old root to a new one ---- */

static gboolean copy_key_list(const LxcRootfs *from, const char *old_keys, const LxcRootfs *to,
                              const char *new_keys, GError **error)
{
    g_autofree char *old_path = find_key_list(old_keys);
    if (!lxc_rootfs_exists(from, old_path))
        return TRUE;

    g_autofree char *list = lxc_rootfs_read_file(from, old_path, error);
    if (!list)
        return FALSE;

    g_autofree char *path = find_key_list(new_keys);
    return lxc_rootfs_write_file(to, path, 0600, list, error);
}

static gboolean copy_credentials(const LxcRootfs *from, const LxcRootfs *to, GError **error)
{
    g_autofree char *hash = find_in_file(from, "etc/shadow", "^root:\\K\\$[^:\\n]*");
    if (hash && !set_root_password(to, hash, error))
        return FALSE;

    g_autofree char *old_path = find_authorized_keys(from);
    g_autofree char *keys = lxc_rootfs_read_file(from, old_path, error);
    if (!keys)
        return FALSE;
    if (!*keys)
        return TRUE;

    g_autofree char *path = find_authorized_keys(to);
    if (!lxc_rootfs_write_file(to, path, 0600, keys, error))
        return FALSE;
    if (!copy_key_list(from, old_path, to, path, error))
        return FALSE;
    return unlock_root_for_ssh(to, error);
}

gboolean lxc_identity_copy(const LxcRootfs *from, const LxcRootfs *to, GError **error)
{
    static const struct {
        const char *path;
        mode_t mode;
    } files[] = {
        {"etc/hostname", 0644},
        {"etc/hosts", 0644},
        {"etc/machine-id", 0444},
        {"var/lib/dbus/machine-id", 0444},
        {"etc/ssh/ssh_host_rsa_key", 0600},
        {"etc/ssh/ssh_host_rsa_key.pub", 0644},
        {"etc/ssh/ssh_host_ecdsa_key", 0600},
        {"etc/ssh/ssh_host_ecdsa_key.pub", 0644},
        {"etc/ssh/ssh_host_ed25519_key", 0600},
        {"etc/ssh/ssh_host_ed25519_key.pub", 0644},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        g_autofree char *text = lxc_rootfs_read_file(from, files[i].path, error);
        if (!text)
            return FALSE;
        if (*text && !lxc_rootfs_write_file(to, files[i].path, files[i].mode, text, error))
            return FALSE;
    }
    return copy_credentials(from, to, error);
}

/* ---- the time zone ---- */

/* For a container without tzdata, which would keep UTC. A tenant may choose the name. */
static gboolean copy_zone_from_node(const LxcRootfs *root, const char *path, GError **error)
{
    g_autoptr(GString) zone = NULL;
    if (!strstr(path, ".."))
        zone = io_read_file(AT_FDCWD, path, ZONE_BYTES_MAX);
    if (!zone || !g_str_has_prefix(zone->str, "TZif"))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "timezone",
            "there is no time zone %s: 'timedatectl list-timezones' lists them",
            path + strlen(ZONES));

    return lxc_rootfs_write_data(root, path + 1, 0644, zone->str, zone->len, error);
}

gboolean lxc_identity_set_timezone(const LxcRootfs *root, const char *zone, const Job *job,
                                   GError **error)
{
    if (!zone)
        return TRUE;

    g_autoptr(GTimeZone) local = g_time_zone_new_local();
    const char *name = g_str_equal(zone, "host") ? g_time_zone_get_identifier(local) : zone;
    g_autofree char *path = g_strconcat(ZONES, name, NULL);
    g_autofree char *line = g_strconcat(name, "\n", NULL);

    const gboolean needs_file = !g_str_equal(name, "UTC") && !lxc_rootfs_exists(root, path + 1);
    if (needs_file && !copy_zone_from_node(root, path, error))
        return FALSE;

    if (!lxc_rootfs_remove(root, "etc/localtime", error))
        return FALSE;
    if (!lxc_rootfs_create_symlink(root, "etc/localtime", path, error))
        return FALSE;

    if (!lxc_rootfs_exists(root, "etc/timezone"))
        return TRUE;
    return lxc_rootfs_write_file(root, "etc/timezone", 0644, line, error);
}

/* ---- the distribution ---- */

static char *os_release_value(const char *text, const char *key)
{
    g_autofree char *pattern =
        g_strdup_printf("^%s=([\"']?)([A-Za-z0-9][A-Za-z0-9._ -]{0,63})\\1[ \\t\\r]*$", key);
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    g_autofree char *value =
        g_regex_match(regex, text, 0, &match) ? g_match_info_fetch(match, 2) : NULL;
    return value ? g_ascii_strdown(g_strchomp(value), -1) : NULL;
}

char *lxc_identity_read_distribution(const LxcRootfs *root)
{
    g_autofree char *text = lxc_rootfs_read_file(
        root,
        lxc_rootfs_exists(root, "etc/os-release") ? "etc/os-release" : "usr/lib/os-release",
        NULL);
    g_autofree char *id = text ? os_release_value(text, "ID") : NULL;
    g_autofree char *like = id ? os_release_value(text, "ID_LIKE") : NULL;
    return id ? g_strjoin(" ", id, like, NULL) : NULL;
}

const char *lxc_config_lines_for_init_system(const LxcRootfs *root)
{
    g_autofree char *init = lxc_rootfs_realpath_basename(root, "sbin/init");
    /* An OCI image's entry point writes to /dev/console, and nothing runs on a tty. */
    if (lxc_rootfs_exists(root, LXC_OCI_BUSYBOX))
        return "lxc.tty.max = 0\nlxc.console.buffer.size = 128kB\n";
    return g_strcmp0(init, "busybox") == 0
               ? "lxc.signal.halt = SIGUSR2\nlxc.signal.reboot = SIGTERM\n"
               : "";
}
