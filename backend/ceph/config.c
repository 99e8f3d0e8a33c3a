#include "backend/ceph/config.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#define MARK "# Created by 'gantry ceph init'. Keep this line: see gantry-storage(7).\n"

gboolean ceph_config_is_managed(void)
{
    g_autofree char *text = io_read_text(CEPH_CONFIG);
    return text && g_str_has_prefix(text, MARK);
}

const char *ceph_config_find_unmanaged_file(void)
{
    g_autofree char *keyring = io_read_text(CEPH_KEYRING);
    if (g_file_test(CEPH_CONFIG, G_FILE_TEST_EXISTS))
        return ceph_config_is_managed() ? NULL : CEPH_CONFIG;
    return keyring && !g_str_has_prefix(keyring, MARK) ? CEPH_KEYRING : NULL;
}

/* Matches the line of an option, in whose name Ceph also accepts spaces. */
static GRegex *new_ceph_option_line_regex(const char *name)
{
    g_autoptr(GString) pattern = g_string_new(name);
    (void)g_string_replace(pattern, "_", "[_ ]", 0);
    g_string_prepend(pattern, "^[ \t]*");
    g_string_append(pattern, "[ \t]*=[ \t]*([^#;\n]*).*");
    return g_regex_new(pattern->str, G_REGEX_MULTILINE, 0, NULL);
}

char *ceph_config_get(const char *path, const char *name)
{
    g_autofree char *text = io_read_text("%s", path);
    g_autofree char *valid = g_utf8_make_valid(text ? text : "", -1);
    g_autoptr(GRegex) regex = new_ceph_option_line_regex(name);
    g_autoptr(GMatchInfo) match = NULL;
    return g_regex_match(regex, valid, 0, &match) ? g_strstrip(g_match_info_fetch(match, 1))
                                                  : NULL;
}

char *ceph_format_monitor_endpoints(const char *address)
{
    return strchr(address, ':')
               ? g_strdup_printf("[v2:[%s]:3300,v1:[%s]:6789]", address, address)
               : g_strdup_printf("[v2:%s:3300,v1:%s:6789]", address, address);
}

char *ceph_config_format(const CephConfig *config, const char *before)
{
    g_autoptr(GString) hosts = g_string_new("mon_host =");
    for (const char *const *address = config->monitors; *address; address++) {
        g_autofree char *endpoints = ceph_format_monitor_endpoints(*address);
        text_append_item(hosts, " ", "%s", endpoints);
    }

    if (before) {
        g_autoptr(GRegex) regex = new_ceph_option_line_regex("mon_host");
        g_autofree char *valid = g_utf8_make_valid(before, -1);
        return g_regex_replace_literal(regex, valid, -1, 0, hosts->str, 0, NULL);
    }

    /* The Ceph manager's default modules include a REST server that nothing here uses. On
     * Debian 13 it cannot even be loaded, which would file a crash report at each start. */
    return g_strdup_printf(
        MARK "[global]\nfsid = %s\n%s\npublic_network = %s\n%s"
             "osd_pool_default_size = 3\nosd_pool_default_min_size = 2\n\n"
             "[mon]\nauth_allow_insecure_global_id_reclaim = false\n"
             "mgr_initial_modules = iostat\n\n"
             "[mgr]\nmgr_disabled_modules = restful\n\n"
             "[osd]\ncrush_location = root=default host=%s\n",
        config->fsid, hosts->str, config->network,
        strchr(config->network, ':') ? "ms_bind_ipv4 = false\nms_bind_ipv6 = true\n" : "",
        config->node);
}

gboolean ceph_replace_file(const char *path, const char *text, int mode, GError **error)
{
    g_autofree char *parent = g_path_get_dirname(path), *name = g_path_get_basename(path);
    (void)g_mkdir_with_parents(parent, 0755);
    g_auto(Descriptor) directory = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return (directory >= 0 &&
            io_replace_file(directory, name, text, strlen(text), (mode_t)mode, TRUE)) ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", path);
}

gboolean ceph_config_write(const CephConfig *config, GError **error)
{
    g_autofree char *before = io_read_text(CEPH_CONFIG);
    g_autofree char *fsid = ceph_config_get(CEPH_CONFIG, "fsid");
    const char *foreign = ceph_config_find_unmanaged_file();
    if (foreign || (before && g_strcmp0(fsid, config->fsid) != 0))
        return wire_fail(error, WIRE_ERROR_CONFLICT, "%s belongs to another Ceph cluster",
                         foreign ? foreign : CEPH_CONFIG);

    g_autofree char *text = ceph_config_format(config, before);
    g_autofree char *keyring = g_strdup_printf(MARK "[client.admin]\nkey = %s\n", config->key);
    /* Write the keyring first, so that a node with ceph.conf always has both files to pass
     * on. */
    if (!ceph_replace_file(CEPH_KEYRING, keyring, 0600, error))
        return FALSE;
    return ceph_replace_file(CEPH_CONFIG, text, 0644, error);
}
