#include "agent/ha/freeze.h"

#include "agent/store/document.h"
#include "backend/wire/message.h"

gint64 ha_freeze_end_time(const Store *store)
{
    g_autoptr(json_t) document = document_read(store, HA_FREEZE_PATH, NULL);
    gint64 until = ha_freeze(document).until;
    return until > wire_now_unix_seconds() ? until : 0;
}

gint64 ha_freeze_seconds_left(const Store *store)
{
    return MAX(ha_freeze_end_time(store) - wire_now_unix_seconds(), 0);
}

/* Formats a time like "15:04 UTC". The caller frees it. */
static char *time_text(gint64 time)
{
    g_autoptr(GDateTime) when = g_date_time_new_from_unix_local(time);
    return when ? g_date_time_format(when, "%H:%M %Z") : g_strdup("its end");
}

json_t *ha_freeze_status_json(const Store *store)
{
    if (!ha_freeze_end_time(store))
        return NULL;

    json_t *document = document_read(store, HA_FREEZE_PATH, NULL);
    const HaFreeze freeze = ha_freeze(document);
    g_autofree char *end = time_text(freeze.until);
    wire_set_string_printf(document, "text", "high availability is frozen until %s, by %s%s%s",
                           end, WIRE_OR(freeze, by, "somebody"), freeze.reason ? ": " : "",
                           WIRE_OR(freeze, reason, ""));
    return document;
}
