#include "agent/ha/manager_private.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/document.h"
#include "agent/cluster/nodes.h"
#include "agent/cluster/store.h"
#include "agent/core/events.h"
#include "agent/guest/documents.h"
#include "agent/ha/away.h"
#include "agent/ha/guest.h"
#include "agent/ha/keeper_client.h"
#include "agent/ha/leftover.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/members.h"
#include "agent/ha/reach.h"
#include "agent/ha/warnings.h"
#include "backend/ha/plan.h"
#include "backend/wire/error.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    EVERY = 200 /* ms */,
    CALM = 1000 /* ms, between questions while nothing happens */,
    REVIEW = 50 /* turns */,
    REACH = 300 /* s */
};

/* As the keeper's. */
gint64 ha_clock_now(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return now.tv_sec * G_TIME_SPAN_SECOND + now.tv_nsec / 1000;
}

static void entry_free(gpointer data)
{
    HaEntry *entry = data;
    if (entry->adding)
        request_free(entry->adding);
    if (entry->leaving)
        request_free(entry->leaving);
    g_free(entry->target);
    g_free(entry->warning);
    ha_guest_free(entry->document);
    g_free(entry);
}

gboolean ha_entry_is_here(const HaEntry *entry)
{
    return g_str_equal(entry->document->node, entry->manager->agent->node);
}

static gboolean is_coming(const HaEntry *entry)
{
    return g_str_equal(entry->document->to, entry->manager->agent->node);
}

/* This node has something of it, or is about to. */
gboolean ha_entry_is_ours(const HaEntry *entry)
{
    return ha_entry_is_here(entry) || is_coming(entry) || entry->adding;
}

/* Under which this node has claimed it. */
static guint session_of(const HaEntry *entry)
{
    const HaGuestDocument *document = entry->document;
    return ha_entry_is_here(entry) ? document->session
           : is_coming(entry)      ? document->arrival
                                   : 0;
}

gboolean ha_guest_is_active(const Guest *guest)
{
    return guest && guest_state_is_active(guest->summary->state);
}

/* By its native identifier: its number may be another guest's while this node does not yet know
 * that the guest is elsewhere. */
const Guest *ha_entry_guest(const HaEntry *entry)
{
    return guest_table_find_native(entry->manager->agent->guests, entry->document->native);
}

const HaEntry *ha_manager_find(const HaManager *manager, const char *native)
{
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->entries);
    while (g_hash_table_iter_next(&iterator, NULL, &value))
        if (g_str_equal(((const HaEntry *)value)->document->native, native))
            return value;
    return NULL;
}

/* ---- what the keeper is told ---- */

static json_t *guests_for_keeper(const HaManager *manager)
{
    json_t *list = json_array();
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->entries);
    while (g_hash_table_iter_next(&iterator, NULL, &value)) {
        const HaEntry *entry = value;
        json_array_append_new(list,
                              json_pack("{s:s,s:s,s:I}", "native", entry->document->native,
                                        "kind", guest_kind_name(entry->document->kind),
                                        "session", (json_int_t)session_of(entry)));
    }
    return list;
}

static void watch_node(const HaManager *manager, const char *node, GHashTable *names,
                       json_t *list)
{
    if (*node && !g_str_equal(node, manager->agent->node) &&
        g_hash_table_add(names, (gpointer)node))
        json_array_append_new(list, json_string(node));
}

static json_t *nodes_to_watch(const HaManager *manager, gboolean *need)
{
    json_t *list = json_array();
    g_autoptr(GHashTable) names = g_hash_table_new(g_str_hash, g_str_equal);
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->entries);
    while (g_hash_table_iter_next(&iterator, NULL, &value)) {
        const HaEntry *entry = value;
        *need = *need || ha_entry_is_ours(entry);
        watch_node(manager, entry->document->node, names, list);
        watch_node(manager, entry->document->to, names, list);
    }
    return list;
}

static void ask(HaManager *manager)
{
    gboolean need = FALSE;
    json_t *watch = nodes_to_watch(manager, &need);
    json_t *question =
        json_pack("{s:o,s:o}", "watch", watch, "guests", guests_for_keeper(manager));
    if (manager->members)
        json_object_set(question, "members", manager->members);
    json_object_set_new(question, "need", json_boolean(need && manager->members));
    manager->asked = ha_clock_now();
    if (keeper_client_ask(manager->link, question))
        manager->is_stale = FALSE;
}

static gboolean on_soon(gpointer user)
{
    HaManager *manager = user;
    manager->soon = 0;
    if (manager->members)
        ask(manager);
    return G_SOURCE_REMOVE;
}

/* When something changed. Changes often come several at a time. */
void ha_manager_ask_soon(HaManager *manager)
{
    manager->is_stale = TRUE;
    if (!manager->soon)
        manager->soon = g_idle_add(on_soon, manager);
}

/* ---- who the others are ---- */

static void on_members(gpointer result, const GError *error, gpointer user)
{
    HaManager *manager = user;
    if (!result) {
        manager->version = 0;
        return;
    }
    json_decref(manager->members);
    manager->members = result;
}

static void follow_members(HaManager *manager)
{
    const CorosyncText *conf = cluster_part_conf(manager->agent->cluster);
    guint64 version = conf ? corosync_conf_version(conf) : 0;
    if (version == manager->version)
        return;
    manager->version = version;
    if (conf)
        ha_members_read(manager->agent, conf, on_members, manager);
}

/* ---- the view ---- */

static guint place_of(const HaManager *manager, const char *name)
{
    const json_t *nodes = json_object_get(manager->members, "nodes");
    for (guint i = 0; i < json_array_size(nodes); i++)
        if (g_strcmp0(wire_get_string(json_array_get(nodes, i), "name", ""), name) == 0)
            return i;
    return LEASE_NODES_MAX;
}

static const char *name_at(const HaManager *manager, guint place)
{
    return wire_get_string(json_array_get(json_object_get(manager->members, "nodes"), place),
                           "name", "");
}

/* What the node has, less what the guests under high availability there may use. */
static void fill_node(const HaManager *manager, guint place, HaNode *node)
{
    const char *name = name_at(manager, place);
    g_autoptr(json_t) known = cluster_nodes_find(manager->agent->store, name);
    guint64 used = 0;
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->entries);
    while (g_hash_table_iter_next(&iterator, NULL, &value)) {
        const HaGuestDocument *document = ((const HaEntry *)value)->document;
        used += g_str_equal(document->node, name) && document->wanted ? document->memory : 0;
    }
    guint64 memory = (guint64)wire_get_integer(known, "memory", 0);
    node->away = ha_away_find(manager->agent->store, name);
    node->takes =
        node->away == HA_STAYS &&
        !g_hash_table_contains(cluster_part_lost(manager->agent->cluster), (gpointer)name) &&
        !ha_maintenance_since(manager->agent->store, name);
    node->out_at = wire_get_integer(manager->out, name, 0);
    node->free = memory > used ? memory - used : 0;
}

static guint32 possible_nodes(const HaEntry *entry)
{
    guint32 nodes = G_MAXUINT32;
    size_t index;
    const json_t *name;
    json_array_foreach(entry->document->unfit, index, name)
    {
        guint place = place_of(entry->manager, json_string_value(name));
        nodes &= place < LEASE_NODES_MAX ? ~(1U << place) : G_MAXUINT32;
    }
    return nodes;
}

static HaGuest fill_guest(const HaEntry *entry)
{
    const HaManager *manager = entry->manager;
    const HaGuestDocument *document = entry->document;
    const GuestTable *guests = manager->agent->guests;
    const Guest *guest = ha_entry_is_ours(entry) ? ha_entry_guest(entry) : NULL;
    return (HaGuest){.node = place_of(manager, document->node),
                     .to = *document->to ? place_of(manager, document->to) : LEASE_NODES_MAX,
                     .known = entry->known,
                     .wanted = document->wanted,
                     .priority = document->priority,
                     .memory = document->memory,
                     .possible = possible_nodes(entry),
                     .claimed =
                         ha_entry_is_ours(entry) && manager->session == session_of(entry),
                     .runs = ha_guest_is_active(guest),
                     .gone = !guest && guest_table_is_complete(guests),
                     .moving = guest_table_is_busy(guests, document->id) ||
                               (guest && !guest_is_settled(guest)),
                     .busy = entry->busy || entry->adding,
                     .failures = entry->failures,
                     .restarts = document->restarts,
                     .moved = document->moved,
                     .moves = document->moves};
}

static gboolean is_current(HaManager *manager)
{
    StoreStatus status;
    store_status(manager->agent->store, &status);
    return status.state == STORE_WORKING;
}

/* ---- acts ---- */

typedef struct {
    HaManager *manager;
    int number;
    guint session;
} Write;

static void on_written(guint64 revision, const GError *error, gpointer user)
{
    g_autofree Write *write = user;
    if (error && wire_error_code(error) == WIRE_ERROR_CANCELLED)
        return;
    HaEntry *entry =
        g_hash_table_lookup(write->manager->entries, GINT_TO_POINTER(write->number));
    if (!entry)
        return;
    entry->busy = FALSE;
    /* Whether it took place is not known: under no lease is it claimed until it is read. */
    if (error)
        entry->document->session = 0;
    Request *adding = g_steal_pointer(&entry->adding);
    if (adding)
        request_finish(adding,
                       error            ? NULL
                       : entry->warning ? json_pack("{s:s}", "warning", entry->warning)
                                        : json_object(),
                       error ? g_error_copy(error) : NULL);
    if (adding && error)
        g_hash_table_remove(write->manager->entries, GINT_TO_POINTER(write->number));
}

static void commit(HaEntry *entry, StoreTransaction *transaction)
{
    Write *write = g_new(Write, 1);
    *write = (Write){entry->manager, entry->document->number, entry->manager->session};
    entry->busy = TRUE;
    store_commit(entry->manager->agent->store, transaction, on_written, write);
}

static void claim(HaEntry *entry)
{
    HaGuestDocument wish = *entry->document;
    *(is_coming(entry) ? &wish.arrival : &wish.session) = entry->manager->session;
    commit(entry, ha_guest_write(&wish));
}

static void say_wanted(HaEntry *entry, gboolean wanted)
{
    HaGuestDocument wish = *entry->document;
    wish.wanted = wanted;
    wish.moved = wanted ? 0 : wish.moved;
    commit(entry, ha_guest_write(&wish));
}

/* The guest's number goes with it, so that it is one row: see guest/documents.h. */
static void put_owner(const HaEntry *entry, const char *node, StoreTransaction *transaction)
{
    const Agent *agent = entry->manager->agent;
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", entry->document->number);
    g_autoptr(json_t) owner = document_read(agent->store, path, NULL);
    json_object_set_new(owner, "from", json_string(entry->document->node));
    json_object_set_new(owner, "node", json_string(node));
    json_object_set_new(owner, "state", json_string("stopped"));
    char *text = json_dumps(owner, JSON_COMPACT);
    document_require(agent->store, transaction, path);
    store_transaction_put(transaction, path, text, strlen(text));
    free(text);
}

static const char *why_given(const HaEntry *entry)
{
    const Agent *agent = entry->manager->agent;
    if (!ha_entry_is_here(entry))
        return "holds no lease any more";
    return ha_away_find(agent->store, agent->node) == HA_LEAVES ? "shuts down"
                                                                : "could not start it";
}

static void hand_over(HaEntry *entry, const char *node)
{
    HaGuestDocument wish = *entry->document;
    wish.node = (char *)(gintptr)node;
    wish.to = (char *)(gintptr) "";
    wish.session = wish.arrival = 0;
    wish.moved++;
    StoreTransaction *transaction = ha_guest_write(&wish);
    put_owner(entry, node, transaction);
    event_log_add(entry->manager->agent->events, EVENT_WARNING, entry->document->id, "ha",
                  "%s is given to %s, as %s %s", entry->document->name, node,
                  entry->document->node, why_given(entry));
    commit(entry, transaction);
}

/* A move is over. The two nodes have settled the number themselves, unless one was lost. */
static void arrive(HaEntry *entry, const char *node)
{
    const HaManager *manager = entry->manager;
    const HaGuestDocument *document = entry->document;
    gboolean stays = g_str_equal(node, document->node);
    GHashTable *lost = cluster_part_lost(manager->agent->cluster);
    HaGuestDocument wish = *document;
    wish.node = (char *)(gintptr)node;
    wish.session = stays ? document->session : document->arrival;
    wish.to = (char *)(gintptr) "";
    wish.arrival = 0;
    StoreTransaction *transaction = ha_guest_write(&wish);
    if (!stays && g_hash_table_contains(lost, document->node))
        put_owner(entry, node, transaction);
    commit(entry, transaction);
}

static void on_start_asked(const json_t *result, const GError *error, gpointer user)
{
    g_autofree Write *write = user;
    HaEntry *entry =
        g_hash_table_lookup(write->manager->entries, GINT_TO_POINTER(write->number));
    if (entry && error) {
        entry->busy = FALSE;
        entry->failures += wire_error_code(error) == WIRE_ERROR_BUSY ? 0 : 1;
    }
}

static void start(HaEntry *entry)
{
    Write *write = g_new(Write, 1);
    *write = (Write){entry->manager, entry->document->number, 0};
    entry->busy = TRUE;
    request_call(entry->manager->agent, "ha", "ha.start",
                 json_pack("{s:i}", "number", entry->document->number), on_start_asked, write);
}

void ha_manager_note_start(HaManager *manager, const TaskInfo *info)
{
    const char *slash = strchr(info->object, '/');
    int number = slash ? (int)strtol(slash + 1, NULL, 10) : 0;
    HaEntry *entry =
        manager ? g_hash_table_lookup(manager->entries, GINT_TO_POINTER(number)) : NULL;
    if (!entry)
        return;
    entry->busy = FALSE;
    entry->failures = info->state == TASK_DONE ? 0 : entry->failures + 1;
    ha_manager_ask_soon(manager);
}

/* ---- people ---- */

void ha_manager_note_wish(HaManager *manager, const TaskInfo *info, gboolean run)
{
    const HaEntry *known = manager ? ha_manager_find(manager, info->native) : NULL;
    if (!known || g_strcmp0(info->owner, "ha") == 0)
        return;
    HaEntry *entry =
        g_hash_table_lookup(manager->entries, GINT_TO_POINTER(known->document->number));
    gboolean failed = task_info_ended(info) && info->state != TASK_DONE;
    entry->wish = failed ? WISH_NONE : run ? WISH_RUN : WISH_STOP;
}

/* Who starts a guest wants it to run, and who stops it does not; what ends by itself, or with
 * its node, is started again. */
static gboolean heed_people(HaEntry *entry)
{
    const Guest *guest = ha_entry_guest(entry);
    if (entry->busy || entry->adding || !ha_entry_is_here(entry) || *entry->document->to ||
        !guest || !entry->manager->is_held)
        return FALSE;
    gboolean runs = ha_guest_is_active(guest), wanted = entry->document->wanted;
    gboolean wish = entry->wish == WISH_NONE ? wanted || runs : entry->wish == WISH_RUN;
    if (wish == wanted) {
        if (runs == wish)
            entry->wish = WISH_NONE;
        return entry->wish == WISH_STOP;
    }
    say_wanted(entry, wish);
    return TRUE;
}

/* A guest that is to be added waits until this node holds a lease, and has it on its roll. */
static void try_adding(HaEntry *entry)
{
    HaManager *manager = entry->manager;
    gboolean listed = ha_roll_holds(manager->roll, entry->document->native);
    if (manager->is_held && listed && !entry->busy) {
        claim(entry);
        return;
    }
    if (entry->busy || ha_clock_now() < entry->deadline)
        return;
    GError *error = NULL;
    if (manager->is_held && !listed)
        wire_error_set(&error, WIRE_ERROR_STORAGE,
                       "%s can't be written on %s: see the agent's log", HA_ROLL,
                       manager->agent->node);
    else
        wire_error_set(
            &error, WIRE_ERROR_UNAVAILABLE,
            "%s got no lease within %d s: 'gantry-keeper' must run on a majority of the "
            "nodes, and reach the others on port %u (UDP); see the alarms of this node",
            manager->agent->node, HA_PATIENCE, manager->agent->config->cluster_port + 1);
    request_fail(g_steal_pointer(&entry->adding), error);
    g_hash_table_remove(manager->entries, GINT_TO_POINTER(entry->document->number));
}

/* The move may begin when the other node holds a lease, and has said so of the guest. */
static void try_leaving(HaEntry *entry)
{
    HaGuestDocument *document = entry->document;
    gboolean told = g_str_equal(document->to, entry->target);
    GError *error = NULL;
    if (!told && !entry->busy) {
        HaGuestDocument wish = *document;
        wish.to = entry->target;
        wish.arrival = 0;
        commit(entry, ha_guest_write(&wish));
    }
    if (!told || !document->arrival) {
        if (ha_clock_now() < entry->deadline)
            return;
        wire_error_set(
            &error, WIRE_ERROR_UNAVAILABLE,
            "%s got no lease within %d s, which a guest under high availability needs "
            "there: see the alarms of that node",
            entry->target, HA_PATIENCE);
    }
    request_finish(g_steal_pointer(&entry->leaving), error ? NULL : json_object(), error);
}

/* ---- the turn ---- */

static void follow_plan(HaManager *manager, GPtrArray *entries)
{
    g_autofree HaGuest *guests = g_new0(HaGuest, entries->len);
    g_autofree HaAct *acts = g_new0(HaAct, entries->len);
    HaView view = {.own = place_of(manager, manager->agent->node),
                   .manages = cluster_store_leads(cluster_part_store(manager->agent->cluster)),
                   .leased = manager->is_held,
                   .guest_count = entries->len,
                   .guests = guests};
    view.node_count = (guint)json_array_size(json_object_get(manager->members, "nodes"));
    for (guint place = 0; place < view.node_count; place++)
        fill_node(manager, place, &view.nodes[place]);
    for (guint i = 0; i < entries->len; i++)
        guests[i] = fill_guest(entries->pdata[i]);
    guint count = ha_plan(&view, acts);
    for (guint i = 0; i < count; i++) {
        HaEntry *entry = entries->pdata[acts[i].guest];
        if (acts[i].kind == HA_CLAIM)
            claim(entry);
        else if (acts[i].kind == HA_START)
            start(entry);
        else if (acts[i].kind == HA_ARRIVE)
            arrive(entry, name_at(manager, acts[i].node));
        else
            hand_over(entry, name_at(manager, acts[i].node));
    }
}

static void on_answer(const json_t *answer, gpointer user)
{
    HaManager *manager = user;
    manager->is_held = wire_get_boolean(answer, "held", FALSE);
    manager->is_calm = wire_get_boolean(answer, "calm", FALSE);
    manager->session = (guint)wire_get_integer(answer, "session", 0);
    json_decref(manager->out);
    manager->out = json_incref(json_object_get(answer, "out"));
    ha_warnings_tell(manager->agent, answer, g_hash_table_size(manager->entries) > 0);
    /* What the keeper does not know yet must not be acted on. */
    if (answer && manager->is_stale)
        ha_manager_ask_soon(manager);
    if (!answer || manager->is_stale || !manager->members)
        return;
    g_autoptr(GList) values = g_hash_table_get_values(manager->entries);
    g_autoptr(GPtrArray) entries = g_ptr_array_new();
    for (GList *node = values; node; node = node->next) {
        HaEntry *entry = node->data;
        if (entry->leaving)
            try_leaving(entry);
        if (entry->adding)
            try_adding(entry);
        else if (!heed_people(entry))
            g_ptr_array_add(entries, entry);
    }
    if (is_current(manager))
        follow_plan(manager, entries);
}

static gboolean waits_for_lease(const HaEntry *entry)
{
    return ha_entry_is_here(entry) && entry->document->wanted &&
           (!entry->manager->is_held || session_of(entry) != entry->manager->session);
}

/* Whoever does not answer is left as it was. */
static void on_reach(const json_t *lacks, gpointer user)
{
    HaManager *manager = user;
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->entries);
    while (g_hash_table_iter_next(&iterator, NULL, &value)) {
        HaEntry *entry = value;
        HaGuestDocument wish = *entry->document;
        const json_t *seen = json_object_get(lacks, wish.id);
        if (!seen || entry->busy || entry->adding || !ha_entry_is_here(entry) || *wish.to)
            continue;
        wish.unfit = ha_reach_unfit(seen, entry->document->unfit);
        if (!json_equal(wish.unfit, entry->document->unfit))
            commit(entry, ha_guest_write(&wish));
        json_decref(wish.unfit);
    }
}

static void list_guests(HaManager *manager)
{
    g_autoptr(GPtrArray) natives = g_ptr_array_new();
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->entries);
    while (g_hash_table_iter_next(&iterator, NULL, &value))
        g_ptr_array_add(natives, ((const HaEntry *)value)->document->native);
    /* A guest may have failed over and left high availability while this node was off. Its old
     * definition here must not start. */
    g_auto(GStrv) before = ha_roll_list(manager->roll);
    for (char **native = before; *native; native++)
        if (guest_table_may_have_copy(manager->agent->guests, *native) &&
            !g_ptr_array_find_with_equal_func(natives, *native, g_str_equal, NULL))
            g_ptr_array_add(natives, *native);
    ha_roll_set(manager->roll, natives);
    manager->is_other = FALSE;
}

static gboolean on_timer(gpointer user)
{
    HaManager *manager = user;
    gboolean current = is_current(manager), waits = FALSE;
    follow_members(manager);
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->entries);
    while (current && g_hash_table_iter_next(&iterator, NULL, &value)) {
        const HaEntry *entry = value;
        const Guest *guest = ha_entry_is_ours(entry) ? NULL : ha_entry_guest(entry);
        if (guest && !ha_guest_is_active(guest))
            ha_leftover_remove(manager->agent, guest->summary, entry->document->number);
        waits = waits || waits_for_lease(entry);
    }
    if (current && manager->is_other)
        list_guests(manager);
    /* A machine that is back from a restart says so when its guests are under its new lease:
     * the others would give away what is under none. */
    if (current && !waits && manager->turns++ % REVIEW == 0) {
        ha_away_review(manager->agent);
        manager->is_other = TRUE; /* the list may not have been written */
    }
    if (current && manager->is_held && manager->members &&
        ha_clock_now() > manager->reached + REACH * G_TIME_SPAN_SECOND) {
        manager->reached = ha_clock_now();
        ha_reach_ask(manager->agent, json_object_get(manager->members, "nodes"), NULL, on_reach,
                     manager);
    }
    if (current && !manager->was_current) {
        manager->was_current = TRUE;
        guest_table_publish_all(manager->agent->guests);
    }
    gint64 patience =
        manager->is_calm && !manager->is_stale ? CALM * G_TIME_SPAN_MILLISECOND : 0;
    if (manager->members && ha_clock_now() >= manager->asked + patience)
        ask(manager);
    return G_SOURCE_CONTINUE;
}

/* ---- the store ---- */

void ha_manager_take(HaManager *manager, int number, HaGuestDocument *document)
{
    HaEntry *entry = g_hash_table_lookup(manager->entries, GINT_TO_POINTER(number));
    if (!entry) {
        entry = g_new0(HaEntry, 1);
        entry->manager = manager;
        g_hash_table_insert(manager->entries, GINT_TO_POINTER(number), entry);
        manager->is_other = TRUE;
    }
    if (entry->document && !g_str_equal(entry->document->node, document->node))
        entry->failures = 0;
    ha_guest_free(entry->document);
    entry->document = document;
    entry->known = ha_clock_now();
}

static void on_changed(const char *path, const StoreDocument *document, guint64 revision,
                       gpointer user)
{
    HaManager *manager = user;
    int number = ha_guest_number(path);
    HaGuestDocument *guest = ha_guest_read(document);
    if (guest)
        ha_manager_take(manager, number, guest);
    else if (number)
        manager->is_other |= g_hash_table_remove(manager->entries, GINT_TO_POINTER(number));
    ha_manager_ask_soon(manager);
}

static gboolean load(const StoreDocument *document, gpointer user)
{
    HaGuestDocument *guest = ha_guest_read(document);
    if (guest)
        ha_manager_take(user, guest->number, guest);
    return TRUE;
}

HaManager *ha_manager_new(Agent *agent)
{
    HaManager *manager = g_new0(HaManager, 1);
    manager->agent = agent;
    manager->link = keeper_client_new(on_answer, manager);
    manager->roll = ha_roll_new(agent);
    manager->entries = g_hash_table_new_full(NULL, NULL, NULL, entry_free);
    store_each(agent->store, HA_GUEST_FOLDER, load, manager);
    manager->watch = store_watch(agent->store, HA_GUEST_FOLDER, on_changed, manager, NULL);
    manager->timer = g_timeout_add(EVERY, on_timer, manager);
    return manager;
}

void ha_manager_free(HaManager *manager)
{
    if (!manager)
        return;
    g_source_remove(manager->timer);
    g_clear_handle_id(&manager->soon, g_source_remove);
    store_unwatch(manager->agent->store, manager->watch);
    keeper_client_free(manager->link);
    ha_roll_free(manager->roll);
    g_hash_table_unref(manager->entries);
    json_decref(manager->members);
    json_decref(manager->out);
    g_free(manager);
}
