#include "agent/guest/timeline/tenancy.h"

#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/query.h"
#include "agent/local/database.h"
#include "agent/store/guest_record.h"
#include "backend/wire/message.h"
#include "backend/wire/method.h"
#include "backend/wire/params/results.h"

enum { CUT_DEADLINE = 30000 /* ms */ };

struct Tenancy {
    GuestTable *table;
    double began;     /* when the agent started */
    json_t *recorded; /* identity -> time of its last move, in the history at that start */
    json_t *marked;   /* guest ID -> the time that its driver was given */
};

#define METADATA(X) X(TEXT, pool) X(JSON, tenancy) X(NUMBER, changed)
WIRE_STRUCT(Metadata, metadata_of, METADATA)

/* It names the pool, because a move stored before 0.5.0 has not renewed it. */
#define STAMP(X) X(STRING, pool) X(NUMBER, since)
WIRE_STRUCT(Stamp, stamp_of, STAMP)

#define CUT(X) X(NUMBER, since) X(BOOLEAN, is_news)
WIRE_STRUCT(Cut, cut_of, CUT)

static double read_clock(void)
{
    return (double)g_get_real_time() / G_USEC_PER_SEC;
}

/* ---- the time ---- */

static void add_stamp(json_t *changes, double since)
{
    const Metadata changed = metadata_of(changes);
    if (changed.given.pool && !changed.tenancy)
        json_object_set_new(changes, "tenancy", stamp_of_json(&(Stamp){changed.pool, since}));
}

void tenancy_stamp_move(const json_t *metadata, json_t *changes)
{
    if (!g_str_equal(metadata_of(metadata).pool, metadata_of(changes).pool))
        add_stamp(changes, read_clock());
}

void tenancy_stamp_new_guest(json_t *changes)
{
    add_stamp(changes, 0);
}

double tenancy_get_start(const Tenancy *tenancy, const char *id)
{
    const GuestDocuments *documents = tenancy->table->documents;
    const int number = guest_number_in_id(id);
    g_autoptr(json_t) document = guest_documents_read_metadata(documents, number);
    const Metadata metadata = metadata_of(document);
    const Stamp stamp = stamp_of(metadata.tenancy);
    if (g_strcmp0(stamp.pool, metadata.pool) == 0)
        return stamp.since;

    g_autoptr(json_t) stored = guest_documents_read_by_number(documents, number);
    const GuestRecord record = guest_record(stored);
    const double moved = wire_get_number(tenancy->recorded, WIRE_OR(record, identity, ""), 0);
    if (stamp.pool && moved <= stamp.since)
        return metadata.changed + 1; /* the latest that it can have moved */
    return moved;
}

/* A restored or imported guest gets its first pool from a method that names no guest. */
static gboolean is_move(const GuestHistoryItem *entry)
{
    const SettingChangeItem change =
        setting_change_item(wire_array_find(entry->changes, "item", "pool"));
    if (change.before && *change.before)
        return TRUE;

    const WireMethod *method = wire_method_find(WIRE_OR(*entry, method, ""));
    return method && wire_parameter_find(method, "guest");
}

static void on_moves_listed(json_t *entries, const GError *error, gpointer user)
{
    g_autoptr(json_t) recorded = user;
    if (error)
        g_warning("cannot read when guests changed their pools: %s", error->message);

    WIRE_EACH (guest_history_item, entry, entries) {
        const char *identity = wire_get_string(entry.json, "identity", "");
        if (is_move(&entry) || json_object_get(recorded, identity))
            json_object_set_new(recorded, identity, json_real(entry.time));
    }
}

/* ---- the guest's output ---- */

static gpointer run_cut(gpointer data, GError **error)
{
    const GuestQuery *query = data;
    const Cut cut = cut_of(query->params);

    if (!query->driver->cut_output(query->native, cut.since, cut.is_news, error))
        return NULL;
    return json_object();
}

static void on_cut(gpointer result, const GError *error, gpointer user)
{
    json_decref(result);
    if (error)
        g_warning("cannot mark a change of pool in a guest's output: %s", error->message);
}

void tenancy_observe_guest(Tenancy *tenancy, const Guest *guest)
{
    if (!guest->driver->cut_output)
        return;

    const double since = tenancy_get_start(tenancy, guest->id);
    if (since <= wire_get_number(tenancy->marked, guest->id, 0))
        return;
    json_object_set_new(tenancy->marked, guest->id, json_real(since));

    const Agent *agent = tenancy->table->agent;
    GuestQuery *query = guest_query_new(agent, guest, NULL);
    query->params = cut_of_json(&(Cut){since, since > tenancy->began});

    g_autofree char *key = g_strconcat("LXC on ", guest->id, NULL);
    guest_query_submit(agent, query, key, CUT_DEADLINE, run_cut, on_cut, NULL);
}

Tenancy *tenancy_new(GuestTable *table)
{
    Tenancy *tenancy = g_new(Tenancy, 1);
    *tenancy = (Tenancy){table, read_clock(), json_object(), json_object()};

    local_history_list_pool_changes(table->agent->local, on_moves_listed,
                                    json_incref(tenancy->recorded));
    return tenancy;
}

void tenancy_free(Tenancy *tenancy)
{
    json_decref(tenancy->recorded);
    json_decref(tenancy->marked);
    g_free(tenancy);
}
