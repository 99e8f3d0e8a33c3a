#include "backend/corosync/change_message.h"

#include "backend/base/error.h"
#include "backend/corosync/text.h"
#include "backend/wire/message.h"

#include <string.h>

static const char *const names[CHANGE_KIND_COUNT] = {
    "here", "propose", "prepared", "refused", "commit", "committed",
    "keep", "kept",    "undo",     "undone",  "latest"};

void corosync_conf_message_free(ConfMessage *message)
{
    if (!message)
        return;

    g_free(message->change);
    g_free(message->hash);
    g_free(message->text);
    g_free(message->reason);
    g_free(message);
}

static json_t *string_or_empty(const char *text)
{
    return wire_json_string_new(text ? text : "");
}

char *corosync_conf_message_serialize(const ConfMessage *message)
{
    g_autoptr(json_t) object = json_pack(
        "{s:s,s:o,s:o,s:o,s:o,s:I,s:i}", "kind", names[message->kind], "change",
        string_or_empty(message->change), "hash", string_or_empty(message->hash), "text",
        string_or_empty(message->text), "reason", string_or_empty(message->reason), "version",
        (json_int_t)message->version, "without", (int)message->without);
    if (message->restores)
        wire_set_boolean(object, "restores", TRUE);
    return json_dumps(object, WIRE_DUMP);
}

static gboolean parse_change_kind(const char *name, ChangeKind *kind)
{
    for (int i = 0; i < CHANGE_KIND_COUNT; i++)
        if (strcmp(name, names[i]) == 0) {
            *kind = (ChangeKind)i;
            return TRUE;
        }
    return FALSE;
}

static gboolean read_string_member(const json_t *object, const char *key, size_t max,
                                   char **out)
{
    const char *text = wire_get_string(object, key, NULL);
    if (!text || strlen(text) > max)
        return FALSE;
    *out = g_strdup(text);
    return TRUE;
}

static gboolean read_message(const json_t *object, ConfMessage *message)
{
    if (!parse_change_kind(wire_get_string(object, "kind", ""), &message->kind))
        return FALSE;
    if (!read_string_member(object, "change", CHANGE_ID_MAX, &message->change))
        return FALSE;
    if (!read_string_member(object, "hash", CHANGE_ID_MAX, &message->hash))
        return FALSE;
    if (!read_string_member(object, "text", COROSYNC_TEXT_MAX, &message->text))
        return FALSE;
    if (!read_string_member(object, "reason", CHANGE_REASON_MAX, &message->reason))
        return FALSE;

    gint64 version = wire_get_integer(object, "version", -1);
    gint64 without = wire_get_integer(object, "without", -1);
    if (version < 0 || without < 0 || without > G_MAXINT32)
        return FALSE;

    message->version = (guint64)version;
    message->without = (guint)without;
    message->restores = wire_get_boolean(object, "restores", FALSE);
    return TRUE;
}

ConfMessage *corosync_conf_message_parse(const void *data, size_t size, GError **error)
{
    g_autoptr(ConfMessage) message = g_new0(ConfMessage, 1);
    g_autoptr(json_t) object = json_loadb(data, size, JSON_REJECT_DUPLICATES, NULL);
    if (read_message(object, message))
        return g_steal_pointer(&message);

    return wire_fail_null(error, WIRE_ERROR_PARSE,
                          "cannot parse a message about corosync.conf: do all nodes have the "
                          "same version of Gantry?");
}

char *corosync_conf_text_hash(const char *text)
{
    return g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
}
