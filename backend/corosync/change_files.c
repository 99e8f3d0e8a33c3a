#include "backend/corosync/change_files.h"

#include "backend/base/error.h"
#include "backend/corosync/change_message.h"
#include "backend/corosync/key_change.h"

#include <string.h>

/* Parses the new text and checks that it lists this node. The cluster name may differ: the text
 * comes from a member of this same cluster, which was renamed. */
static CorosyncText *parse_and_check_conf(const char *node, const char *text, GError **error)
{
    g_autoptr(CorosyncText) fresh = corosync_conf_parse(text, strlen(text), error);
    if (!fresh)
        return NULL;

    g_autoptr(CorosyncNode) own = corosync_conf_find_node(fresh, node);
    if (!own)
        return wire_fail_null(error, WIRE_ERROR_CONFLICT,
                              "the new corosync.conf has no node %s", node);
    return g_steal_pointer(&fresh);
}

gboolean corosync_conf_stage_change(int directory, const char *node, const char *text,
                                    const char *base, GError **error)
{
    g_autoptr(CorosyncText) present = corosync_file_load(directory, COROSYNC_CONF, error);
    if (!present)
        return FALSE;
    g_autoptr(CorosyncText) fresh = parse_and_check_conf(node, text, error);
    if (!fresh)
        return FALSE;

    g_autofree char *dump = corosync_text_serialize(present);
    g_autofree char *hash = corosync_conf_text_hash(dump);
    if (strcmp(hash, base) != 0 ||
        corosync_conf_version(fresh) != corosync_conf_version(present) + 1)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "corosync.conf on %s (version %" G_GUINT64_FORMAT
            ") differs from the one that this change is based on: see gantry cluster status",
            node, corosync_conf_version(present));

    if (!corosync_key_check_node_has_it(directory, fresh, error))
        return FALSE;
    return corosync_file_save(directory, COROSYNC_CONF_NEW, fresh, error);
}

gboolean corosync_conf_activate_staged_file(int directory, GError **error)
{
    g_autoptr(CorosyncText) present = corosync_file_load(directory, COROSYNC_CONF, error);
    if (!present)
        return FALSE;
    g_autoptr(CorosyncText) fresh = corosync_file_load(directory, COROSYNC_CONF_NEW, error);
    if (!fresh)
        return FALSE;

    if (corosync_conf_get_authkey_digest(fresh) &&
        !corosync_conf_ensure_authkey_digest(directory, present, error))
        return FALSE;
    if (!corosync_file_save(directory, COROSYNC_CONF_OLD, present, error))
        return FALSE;

    if (!corosync_file_rename(directory, COROSYNC_CONF_NEW, COROSYNC_CONF, error))
        return FALSE;
    return corosync_key_activate(directory, fresh, error);
}

gboolean corosync_conf_recover_after_crash(int directory, GError **error)
{
    g_autoptr(CorosyncText) present = corosync_file_load(directory, COROSYNC_CONF, NULL);
    if (present && !corosync_key_activate(directory, present, error))
        return FALSE;

    if (!corosync_file_remove(directory, COROSYNC_CONF_OLD, error))
        return FALSE;
    return corosync_file_remove(directory, COROSYNC_CONF_NEW, error);
}

gboolean corosync_conf_remove_leftover_files(int directory, GError **error)
{
    if (!corosync_file_remove(directory, COROSYNC_CONF_OLD, error))
        return FALSE;
    if (!corosync_file_remove(directory, COROSYNC_CONF_NEW, error))
        return FALSE;
    return corosync_file_remove(directory, COROSYNC_KEY_INACTIVE, error);
}

gboolean corosync_conf_undo_change(int directory, guint64 version, gboolean *undone,
                                   GError **error)
{
    gboolean was = corosync_file_exists(directory, COROSYNC_CONF_OLD);
    if (was) {
        g_autoptr(CorosyncText) old = corosync_file_load(directory, COROSYNC_CONF_OLD, error);
        if (!old)
            return FALSE;

        corosync_conf_set_version(old, version);
        if (!corosync_file_save(directory, COROSYNC_CONF, old, error))
            return FALSE;
        if (!corosync_key_activate(directory, old, error))
            return FALSE;
    }

    if (!corosync_file_remove(directory, COROSYNC_CONF_NEW, error))
        return FALSE;
    if (!corosync_file_remove(directory, COROSYNC_CONF_OLD, error))
        return FALSE;

    if (undone)
        *undone = was;
    return TRUE;
}

gboolean corosync_conf_install_newer(int directory, const char *node, const char *text,
                                     GError **error)
{
    g_autoptr(CorosyncText) present = corosync_file_load(directory, COROSYNC_CONF, error);
    if (!present)
        return FALSE;
    g_autoptr(CorosyncText) fresh = parse_and_check_conf(node, text, error);
    if (!fresh)
        return FALSE;

    if (corosync_conf_version(fresh) <= corosync_conf_version(present))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "corosync.conf on %s is not older than the new one", node);

    if (!corosync_key_check_node_has_it(directory, fresh, error))
        return FALSE;
    if (!corosync_file_save(directory, COROSYNC_CONF, fresh, error))
        return FALSE;
    if (!corosync_key_activate(directory, fresh, error))
        return FALSE;

    if (!corosync_file_remove(directory, COROSYNC_CONF_NEW, error))
        return FALSE;
    return corosync_file_remove(directory, COROSYNC_CONF_OLD, error);
}
