#include "backend/backup/name.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"

#include <string.h>
#include <time.h>

enum { NAMESPACES_MAX = 7 };

gboolean backup_name_part_is_valid(const char *word, size_t length)
{
    if (length == 0 || length > 255 || *word == '.' || *word == '-')
        return FALSE;
    for (size_t i = 0; i < length; i++)
        if (!g_ascii_isalnum(word[i]) && !strchr("_.-", word[i]))
            return FALSE;
    return TRUE;
}

gboolean backup_group_is_valid(const char *group)
{
    if (strlen(group) > BACKUP_NAME_MAX)
        return FALSE;

    g_auto(GStrv) words = g_strsplit(group, "/", 2 * NAMESPACES_MAX + 4);
    guint count = g_strv_length(words);
    if (count < 2 || count % 2 != 0 || count > 2 * NAMESPACES_MAX + 2 ||
        !text_is_any(words[count - 2], "vm", "ct", "host"))
        return FALSE;

    for (guint i = 0; i < count; i++)
        if (!backup_name_part_is_valid(words[i], strlen(words[i])) ||
            (i % 2 == 0 && i < count - 2 && !g_str_equal(words[i], "ns")))
            return FALSE;
    return TRUE;
}

char *backup_group_path(const char *namespace, const char *guest)
{
    GString *group = g_string_new(NULL);
    SPLIT_EACH (level, namespace, "/")
        g_string_append_printf(group, "ns/%s/", level);
    return g_string_free(g_string_append(group, guest), FALSE);
}

void backup_time_format(gint64 time, char text[BACKUP_TIME_LENGTH + 1])
{
    struct tm moment;
    if (!gmtime_r(&(time_t){time}, &moment) ||
        !strftime(text, BACKUP_TIME_LENGTH + 1, "%Y-%m-%dT%H:%M:%SZ", &moment))
        *text = '\0';
}

gint64 backup_time_parse(const char *text)
{
    char again[BACKUP_TIME_LENGTH + 1];
    if (strlen(text) != BACKUP_TIME_LENGTH)
        return 0;

    g_autoptr(GDateTime) moment = g_date_time_new_from_iso8601(text, NULL);
    gint64 time = moment ? g_date_time_to_unix(moment) : 0;
    backup_time_format(time, again);
    return time > 0 && g_str_equal(again, text) ? time : 0;
}

gboolean backup_name_split(const char *name, char **group, gint64 *time, GError **error)
{
    const char *slash = strrchr(name, '/');
    g_autofree char *before = slash ? g_strndup(name, (gsize)(slash - name)) : NULL;
    gint64 moment = slash ? backup_time_parse(slash + 1) : 0;
    if (moment == 0 || !backup_group_is_valid(before))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "backup",
            "a backup is named like vm/100/2026-12-17T20:00:00Z, not %s: %s", name,
            *name == '/' ? "put an archive into a storage's dump/, and give only its file name"
                         : "'gantry backup ls' lists them");

    if (group)
        *group = g_steal_pointer(&before);
    if (time)
        *time = moment;
    return TRUE;
}

char *backup_name_from_group_and_time(const char *group, gint64 time)
{
    char text[BACKUP_TIME_LENGTH + 1];
    backup_time_format(time, text);
    return g_strdup_printf("%s/%s", group, text);
}
