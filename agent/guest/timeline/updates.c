#include "agent/guest/timeline/updates.h"

#include "agent/core/events.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "backend/base/error.h"
#include "backend/updates/guest_system.h"
#include "backend/wire/message.h"

typedef struct {
    Agent *agent;
    char *id;
    json_t *changes;
} Saving;

static char *read_identity(const Agent *agent, int number)
{
    g_autoptr(json_t) record = guest_documents_read_by_number(agent->guests->documents, number);
    return g_strdup(guest_record(record).identity);
}

json_t *guest_updates_read(const Agent *agent, const char *id)
{
    const int number = guest_number_in_id(id);
    g_autofree char *path = guest_document_path(number, GUEST_UPDATES_DOCUMENT);
    json_t *known = document_read(agent->store, path, NULL);
    if (json_object_size(known) == 0)
        return known;

    g_autofree char *identity = read_identity(agent, number);
    if (g_strcmp0(wire_get_string(known, "identity", ""), identity) != 0)
        (void)json_object_clear(known);
    (void)json_object_del(known, "identity");
    return known;
}

static StoreTransaction *build_change(const Store *store, gpointer user, GError **error)
{
    const Saving *saving = user;
    const int number = guest_number_in_id(saving->id);
    g_autofree char *identity = read_identity(saving->agent, number);
    if (!identity)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "the cluster has no such guest");

    g_autoptr(json_t) earlier = guest_updates_read(saving->agent, saving->id);
    g_autoptr(json_t) known = json_deep_copy(earlier);
    JSON_MEMBERS (key, value, saving->changes) {
        if (json_is_null(value))
            (void)json_object_del(known, key);
        else
            (void)json_object_set(known, key, value);
    }
    guest_updates_date_packages(known, earlier);
    wire_set_string(known, "identity", identity);

    g_autofree char *path = guest_document_path(number, GUEST_UPDATES_DOCUMENT);
    return document_replace(store, path, known);
}

static void on_saved(guint64 revision, const GError *error, gpointer user)
{
    Saving *saving = user;
    if (error)
        event_log_add(saving->agent->events, EVENT_WARNING, saving->id, NULL,
                      "cannot record the updates of %s, so their list is out of date: %s",
                      saving->id, error->message);

    json_decref(saving->changes);
    g_free(saving->id);
    g_free(saving);
}

void guest_updates_save(Agent *agent, const char *id, const json_t *changes)
{
    if (json_object_size(changes) == 0 || !guest_table_find(agent->guests, id))
        return;

    Saving *saving = g_new(Saving, 1);
    *saving = (Saving){agent, g_strdup(id), json_deep_copy(changes)};
    document_commit_change(agent->store, build_change, on_saved, saving);
}

json_t *guest_updates_build_reset(void)
{
    return json_pack("{s:s,s:n,s:n,s:n,s:n,s:n,s:n,s:n,s:n}", "error",
                     "it has gone back to an earlier state since it was asked", "checked",
                     "pending", "security", "held", "reboot", "packages", "failure", "units");
}

void guest_updates_on_disks_replaced(Agent *agent, const TaskInfo *info)
{
    g_autoptr(json_t) known = guest_updates_read(agent, info->object);
    if (json_object_size(known) == 0)
        return;

    /* A task that has failed may have got as far as the start, or may have changed nothing. */
    g_autoptr(json_t) changes = guest_updates_build_reset();
    if (info->state != TASK_DONE) {
        wire_set_string(changes, "error", "it may have gone back since it was asked");
        (void)json_object_del(changes, "failure");
        (void)json_object_del(changes, "units");
    }
    guest_updates_save(agent, info->object, changes);
}
