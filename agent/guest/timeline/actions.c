#include "agent/guest/timeline/actions.h"

#include "agent/guest/timeline/patch.h"
#include "agent/guest/timeline/undo.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"

static const TimelineActionRow rows[] = {
    {"backup.restore", .keeps_volumes = TRUE, .makes_requests = TRUE,
     .stays = "snapshots that the restore deleted, and port forwards"},
    {"guest.update", .keeps_volumes = TRUE,
     .stays = "what the new version wrote to the other volumes"},
    {"guest.change", .keeps_volumes = TRUE, .makes_requests = TRUE},
    {"undo.guest", .keeps_volumes = TRUE, .goes_back = TRUE, .leads = TRUE},
    {"guest.configure", .leads = TRUE},
    {"guest.rollback", .makes_requests = TRUE,
     .stays = "the data, which stays that of the snapshot"},
};

TimelineActionRow timeline_find_action_row(const char *method)
{
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++)
        if (g_strcmp0(rows[i].method, method) == 0)
            return rows[i];
    return (TimelineActionRow){0};
}

static gboolean have_common_item(const GuestHistoryItem *one, const GuestHistoryItem *other)
{
    WIRE_EACH (setting_change_item, change, one->changes)
        if (wire_array_find(other->changes, "item", change.item))
            return TRUE;
    return FALSE;
}

static gboolean has_only_hidden_changes(const GuestHistoryItem *entry)
{
    WIRE_EACH (setting_change_item, change, entry->changes)
        if (!change.hidden)
            return FALSE;
    return entry->changes != NULL;
}

/* Secret values are no reason to keep the rest from going back. */
static const char *find_obstacle(const GuestHistoryItem *one, const GuestHistoryItem *other)
{
    if (have_common_item(one, other))
        return "its task has changed the same setting twice";
    if (one->obstacle && !(other->undo && has_only_hidden_changes(one)))
        return one->obstacle;
    if (other->obstacle && !(one->undo && has_only_hidden_changes(other)))
        return other->obstacle;
    return NULL;
}

static void join_undo(const GuestHistoryItem *newer, const GuestHistoryItem *older)
{
    g_autofree char *obstacle = g_strdup(find_obstacle(newer, older));
    if (obstacle) {
        (void)json_object_del(newer->json, "undo");
        wire_set_string(newer->json, "obstacle", obstacle);
        return;
    }

    /* The newer part goes back first, unless the older one's call leads. */
    const gboolean older_leads = timeline_find_action_row(remedy_of(older->undo).method).leads;
    json_t *undo = json_object_get(older_leads ? older->json : newer->json, "undo");
    json_t *more = json_object_get(older_leads ? newer->json : older->json, "undo");
    if (!undo)
        undo = g_steal_pointer(&more);
    if (more)
        timeline_append_undo(undo, more);

    const GuestHistoryItem *hidden = newer->obstacle ? newer : older;
    if (undo && hidden->obstacle) {
        WIRE_EACH (setting_change_item, change, hidden->changes)
            timeline_note_value_stays(undo, change.item);
    }

    (void)json_object_set(newer->json, "undo", undo);
    (void)json_object_del(newer->json, "obstacle");
}

static void join(json_t *newer_json, const json_t *older_json)
{
    const GuestHistoryItem newer = guest_history_item(newer_json);
    const GuestHistoryItem older = guest_history_item(older_json);
    join_undo(&newer, &older);

    g_autoptr(json_t) changes = json_array();
    (void)json_array_extend(changes, json_object_get(older.json, "changes"));
    WIRE_EACH (setting_change_item, change, newer.changes)
        (void)json_array_append(changes, change.json);
    if (json_array_size(changes))
        (void)json_object_set(newer_json, "changes", changes);

    if (g_str_equal(newer.kind, "task"))
        wire_set_string_printf(newer_json, "text", "%s; %s", newer.text, older.text);
    else
        wire_set_string_printf(newer_json, "text", "%s, %s", older.text, newer.text);
}

/* A joined entry has only the time of its newest part. */
static void date_patch(const GuestHistoryItem *entry)
{
    json_t *patch = json_object_get(remedy_of(entry->undo).params, "change");
    if (json_object_get(spec_patch(patch).before, "disks"))
        (void)json_object_set_new(patch, "time", json_real(entry->time));
}

void timeline_join_actions(GPtrArray *entries)
{
    g_autoptr(json_t) newest = json_object(); /* task and pool -> entry */
    guint kept = 0;

    PTR_EACH (json_t, json, entries) {
        const GuestHistoryItem entry = guest_history_item(json);
        const gboolean joins = json_object_del(json, TIMELINE_JOINS) == 0;
        g_autofree char *key = g_strjoin(" ", WIRE_OR(entry, task, ""), entry.pool, NULL);
        date_patch(&entry);

        json_t *newer = joins ? json_object_get(newest, key) : NULL;
        if (newer) {
            join(newer, json);
            continue;
        }

        if (joins)
            (void)json_object_set(newest, key, json);
        entries->pdata[kept++] = json;
    }
    g_ptr_array_set_size(entries, (int)kept);
}
