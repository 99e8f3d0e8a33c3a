#include "agent/guest/recovery/rivals.h"

#include "agent/cluster/cluster.h"
#include "agent/core/inventory.h"
#include "agent/guest/disks/refs.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/missing.h"
#include "agent/guest/inventory/supervisor.h"
#include "agent/guest/recovery/originals.h"
#include "agent/guest/recovery/sharing.h"
#include "backend/base/error.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/ip/net_address.h"

enum { WATCH_SECONDS = 2, PROBE_DEADLINE = 30000 /* ms */ };

/* disk: the location that both write; absent if it is the same guest. is_lost: its node is
 * offline. is_idle: it does not run as far as the store knows, but may be starting. */
#define RIVAL(X)                                                                               \
    X(TEXT, id)                                                                                \
    X(TEXT, name)                                                                              \
    X(TEXT, node) X(STRING, disk) X(BOOLEAN, is_local) X(BOOLEAN, is_lost) X(BOOLEAN, is_idle)
WIRE_STRUCT(Rival, rival_of, RIVAL)

struct GuestRivals {
    GuestTable *table;
    void (*changed)(GuestTable *table, const char *native);
    GuestWriters *writers;
    guint timer;
    json_t *starts;    /* guest ID -> the task that is about to start it */
    json_t *suspects;  /* native identifier -> the result of list_suspects() that was judged */
    json_t *conflicts; /* native identifier -> text */
};

/* ---- the suspects: what the store says ---- */

static gboolean is_under_ha(const Agent *agent, int number)
{
    g_autofree char *path = ha_guest_store_path(number);
    return store_get(agent->store, path) != NULL;
}

static gboolean is_lost(const Agent *agent, const char *node)
{
    return g_hash_table_contains(cluster_manager_lost_nodes(agent->cluster), node);
}

/* A node that never had a lease counts as fenced too, and may only be cut off. So that proves
 * the end of its HA guests, and lets a failover go on, but is no reason for another start. */
static gboolean is_fenced(const Agent *agent, int contender, int number, const char *node)
{
    if (!agent->supervisor->has_fenced(agent, node))
        return FALSE;
    if (is_under_ha(agent, number))
        return TRUE;
    return is_lost(agent, node) && is_under_ha(agent, contender);
}

static gboolean can_run_on_other_node(const GuestTable *table, int contender, int number,
                                      ClusterGuestItem other)
{
    const Agent *agent = table->agent;
    if (guest_is_reported_missing(agent, other.node, other.id))
        return FALSE;
    if (cluster_manager_node_has_left(agent->cluster, other.node))
        return FALSE;

    /* Whoever recovered it has confirmed that its node is off. */
    if (is_lost(agent, other.node) && guest_originals_has_restored_copy(table, number))
        return FALSE;
    return !is_fenced(agent, contender, number, other.node);
}

static gboolean is_active(ClusterGuestItem guest)
{
    GuestState state;
    return guest_state_from_name(WIRE_OR(guest, state, ""), &state) &&
           guest_state_is_active(state);
}

static gboolean runs_here(const GuestTable *table, const char *id)
{
    const Guest *guest = guest_table_find(table, id);
    return guest && guest_state_is_active(guest->summary->state);
}

gboolean guest_rivals_is_starting(const GuestTable *table, const char *id)
{
    if (runs_here(table, id))
        return TRUE;

    const GuestRunningTask *work = g_hash_table_lookup(table->works, id);
    return work && g_str_equal(work->task, wire_get_string(table->rivals->starts, id, ""));
}

static void add_suspect(const GuestTable *table, const GuestContender *contender, int number,
                        const char *disk, json_t *suspects)
{
    const int own = guest_number_in_id(contender->id);
    if (number == own)
        return;

    g_autoptr(json_t) found = guest_documents_find(table->documents, number);
    const LedgerRecord *record = guest_ledger_get_record(table->documents->ledger, number);
    if (!found || !record)
        return;

    const ClusterGuestItem other = cluster_guest_item(found);
    Rival suspect = {.id = other.id, .name = other.name, .node = other.node, .disk = disk};
    if (contender->starts ? guest_rivals_is_starting(table, other.id)
                          : runs_here(table, other.id)) {
        suspect.node = table->agent->node;
        suspect.is_local = true;
        (void)json_array_append_new(suspects, rival_of_json(&suspect));
        return;
    }

    if (record->is_local || !can_run_on_other_node(table, own, number, other))
        return;

    suspect.is_lost = is_lost(table->agent, other.node);
    suspect.is_idle = !is_active(other);
    if (suspect.is_idle && (suspect.is_lost || !contender->starts))
        return;
    (void)json_array_append_new(suspects, rival_of_json(&suspect));
}

/* For two guests with one native identifier. A container's is only a path. */
static gboolean is_same_guest(const GuestWriter *one, const GuestWriter *other)
{
    if (g_uuid_string_is_valid(one->native))
        return TRUE;
    if (!one->uuid || !other->uuid)
        return FALSE;
    return g_ascii_strcasecmp(one->uuid, other->uuid) == 0;
}

static void add_twins(const GuestTable *table, const GuestContender *contender,
                      json_t *suspects)
{
    GuestWriters *writers = table->rivals->writers;
    if (!contender->writer.native)
        return;

    JSON_EACH (item, guest_writers_find(writers, contender->writer.native)) {
        const int number = (int)json_integer_value(item);
        if (number == guest_number_in_id(contender->id))
            continue;

        const GuestWriter other = guest_writers_get(writers, number);
        if (g_strcmp0(other.native, contender->writer.native) != 0)
            continue;
        if (is_same_guest(&contender->writer, &other))
            add_suspect(table, contender, number, NULL, suspects);
    }

    const Guest *guest = guest_table_find_by_uuid_or_path(table, contender->writer.native);
    const GuestOriginal *original = guest ? guest_originals_find(table, guest) : NULL;
    if (original && original->shares_disks)
        add_suspect(table, contender, original->successor, NULL, suspects);
}

/* Returns a new array of Rival. Those of other nodes may have yet to be proven. */
static json_t *list_suspects(const GuestTable *table, const GuestContender *contender)
{
    json_t *suspects = json_array();
    add_twins(table, contender, suspects);

    STRINGS_EACH (disk, contender->writer.disks)
        JSON_EACH (number, guest_writers_find(table->rivals->writers, disk))
            add_suspect(table, contender, (int)json_integer_value(number), disk, suspects);
    return suspects;
}

static GuestSharing describe_sharing(const GuestContender *contender, Rival suspect)
{
    return (GuestSharing){guest_number_in_id(contender->id), guest_number_in_id(suspect.id),
                          suspect.disk};
}

static gboolean may_run_beside(const GuestTable *table, const GuestContender *contender,
                               Rival suspect)
{
    if (!suspect.disk)
        return FALSE;

    /* Two kernels cannot both mount it. */
    if (!suspect.is_local && ext4_layer_is_container_mount(suspect.disk))
        return FALSE;
    return guest_sharing_is_established(table, table->rivals->writers,
                                        describe_sharing(contender, suspect));
}

/* Like list_suspects(), but only those that stand in the way of a start. */
static json_t *list_opponents(const GuestTable *table, const GuestContender *contender)
{
    json_t *opponents = json_array();
    g_autoptr(json_t) suspects = list_suspects(table, contender);
    WIRE_EACH (rival_of, suspect, suspects)
        if (!may_run_beside(table, contender, suspect))
            (void)json_array_append(opponents, suspect.json);
    return opponents;
}

/* ---- the proof ---- */

/* rival: empty if there is none, or with an error. */
typedef void (*RivalFound)(Rival rival, const GError *error, gpointer user);

typedef struct {
    json_t *suspects;
    ClusterPathUsage *usage;
    RivalFound done;
    gpointer user;
} Trial;

static void trial_free(gpointer data)
{
    Trial *trial = data;
    json_decref(trial->suspects);
    cluster_path_usage_free(trial->usage);
    g_free(trial);
}

/* A node that cannot answer counts with its last known state. */
static gboolean is_starting_there(const ClusterPathUsage *usage, Rival suspect)
{
    g_autoptr(json_t) answer = cluster_path_usage_call_member(
        usage, suspect.node, "guest.is_starting", json_pack("{s:s}", "guest", suspect.id));
    return wire_get_boolean(answer, "starting", FALSE);
}

static gboolean is_rival(const ClusterPathUsage *usage, Rival suspect)
{
    if (suspect.is_idle && !is_starting_there(usage, suspect))
        return FALSE;
    if (!suspect.disk)
        return TRUE;
    if (*suspect.disk == '/')
        return cluster_path_usage_is_same_on_node(usage, suspect.disk, suspect.node);

    /* Each node has its own libvirt pools, but all reach the same servers. */
    return !g_str_has_prefix(suspect.disk, "pool:");
}

static gpointer probe_suspects(gpointer data, GError **error)
{
    const Trial *trial = data;
    WIRE_EACH (rival_of, suspect, trial->suspects)
        if (is_rival(trial->usage, suspect))
            return json_deep_copy(suspect.json);
    return json_object();
}

static gboolean are_all_idle(const json_t *suspects)
{
    WIRE_EACH (rival_of, suspect, suspects)
        if (!suspect.is_idle)
            return FALSE;
    return TRUE;
}

static void on_suspects_probed(gpointer result, const GError *error, gpointer user)
{
    const Trial *trial = user;
    g_autoptr(json_t) rival = result;
    trial->done(rival_of(rival), are_all_idle(trial->suspects) ? NULL : error, trial->user);
}

static void find_rival(const Agent *agent, const json_t *suspects, RivalFound done,
                       gpointer user)
{
    WIRE_EACH (rival_of, suspect, suspects) {
        if (suspect.is_local || (!suspect.disk && !suspect.is_idle)) {
            done(suspect, NULL, user);
            return;
        }
    }

    if (json_array_size(suspects) == 0) {
        done((Rival){0}, NULL, user);
        return;
    }

    Trial *trial = g_new(Trial, 1);
    *trial = (Trial){.suspects = json_deep_copy(suspects),
                     .usage = cluster_path_usage_new(agent, "root"),
                     .done = done,
                     .user = user};
    worker_submit(agent->workers, &(WorkerJob){.key = rival_of(json_array_get(suspects, 0)).id,
                                               .deadline = PROBE_DEADLINE,
                                               .run = probe_suspects,
                                               .data = trial,
                                               .free_data = trial_free,
                                               .free_result = wire_json_free,
                                               .done = on_suspects_probed,
                                               .user = trial});
}

/* ---- the question ---- */

typedef struct {
    GuestRivals *rivals;
    char *id; /* if a start was noted */
    char *name;
    GuestRivalsAnswer done;
    gpointer user;
} Question;

static void refuse(const char *name, Rival rival, GError **error)
{
    const char *doubt = rival.is_lost ? " (last known state; that node is offline)" : "";
    const char *remedy = "Delete the one that is not needed";
    if (rival.is_lost)
        remedy = "If that node is off for good, remove it from the cluster first";
    else if (rival.disk)
        remedy = "Shut that one down first. For a separate copy, use 'gantry guest clone'";

    if (rival.disk)
        wire_error_set(error, WIRE_ERROR_STATE,
                       "%s and %s %s, which runs on %s already%s, both write to %s: running "
                       "both would corrupt it. %s",
                       name, rival.id, rival.name, rival.node, doubt, rival.disk, remedy);
    else
        wire_error_set(error, WIRE_ERROR_STATE,
                       "%s runs on %s already, as %s%s: running both would corrupt its disks. "
                       "%s",
                       name, rival.node, rival.id, doubt, remedy);
}

static void answer_question(Rival rival, const GError *error, gpointer user)
{
    g_autofree Question *question = user;
    g_autofree char *name = question->name;
    g_autofree char *id = question->id;

    g_autoptr(GError) refusal = NULL;
    if (error)
        wire_error_set(&refusal, WIRE_ERROR_UNAVAILABLE,
                       "cannot tell whether a guest of another node writes to the disks of %s: "
                       "%s",
                       name, error->message);
    else if (rival.given.id)
        refuse(name, rival, &refusal);

    if (refusal && id)
        (void)json_object_del(question->rivals->starts, id);
    question->done(refusal, question->user);
}

static gboolean check_site(const GuestTable *table, const GuestContender *contender,
                           GError **error)
{
    const Guest *guest = contender->id ? guest_table_find(table, contender->id) : NULL;
    if (guest && guest_site_mark_get(table, guest->number).site)
        return guest_site_hold_check(table, guest, contender->least, error);

    const GuestWriter *writer = &contender->writer;
    return guest_site_check_uuid(table, writer->uuid ? writer->uuid : writer->native,
                                 contender->name, error);
}

/* The note lapses with the task. */
static gboolean note_start(const GuestTable *table, const GuestContender *contender)
{
    if (!contender->starts || !contender->id)
        return FALSE;

    const GuestRunningTask *work = g_hash_table_lookup(table->works, contender->id);
    if (work)
        wire_set_string(table->rivals->starts, contender->id, work->task);
    return work != NULL;
}

void guest_rivals_ask(GuestTable *table, const GuestContender *contender,
                      GuestRivalsAnswer done, gpointer user)
{
    g_autoptr(GError) refusal = NULL;
    if (!check_site(table, contender, &refusal)) {
        done(refusal, user);
        return;
    }

    Question *question = g_new(Question, 1);
    *question = (Question){
        .rivals = table->rivals, .name = g_strdup(contender->name), .done = done, .user = user};
    if (note_start(table, contender))
        question->id = g_strdup(contender->id);

    g_autoptr(json_t) suspects = list_opponents(table, contender);
    find_rival(table->agent, suspects, answer_question, question);
}

GuestContender guest_contender_of(const GuestTable *table, const Guest *guest, SiteHold least)
{
    GuestContender contender = {.id = guest->id,
                                .name = guest->summary->name,
                                .writer =
                                    guest_writers_get(table->rivals->writers, guest->number),
                                .least = least};
    contender.writer.native = guest->summary->native;
    return contender;
}

/* ---- addresses ---- */

gboolean guest_bridge_has_uplink(const Agent *agent, const char *bridge)
{
    g_autoptr(json_t) fields = json_pack("[s,s,s]", "id", "type", "master");
    g_autoptr(GString) text =
        inventory_list_as_json(agent->inventory, OBJECT_LINK, fields, FALSE);
    g_autoptr(json_t) links = json_loadb(text->str, text->len, 0, NULL);

    WIRE_EACH (link_item, link, links) {
        const gboolean is_guests =
            g_strcmp0(link.type, "tap") == 0 || g_str_has_prefix(link.id, "veth");
        if (!is_guests && g_strcmp0(link.master, bridge) == 0)
            return TRUE;
    }
    return FALSE;
}

/* Returns a new array of numbers. A local guest also counts if it was seen with the address,
 * which it may have from DHCP or from its own files. */
static json_t *list_guests_with_endpoint(const GuestTable *table, const char *address,
                                         const char *network)
{
    GuestWriters *writers = table->rivals->writers;
    json_t *numbers = json_array();

    g_autofree char *endpoint = g_strjoin(" ", address, network, NULL);
    JSON_EACH (number, guest_writers_find(writers, endpoint))
        (void)json_array_append(numbers, number);

    HASH_EACH (const Guest, guest, table->by_native) {
        char **seen = guest->summary->addresses;
        if (!seen || !net_address_in_list(address, seen))
            continue;
        if (g_strcmp0(guest_writers_get(writers, guest->number).network, network) == 0)
            (void)json_array_append_new(numbers, json_integer(guest->number));
    }
    return numbers;
}

static json_t *describe_holder(const GuestTable *table, const char *id, Rival rival,
                               const char *address)
{
    const GuestDocuments *documents = table->documents;
    g_autoptr(json_t) own = guest_documents_find(documents, guest_number_in_id(id));
    g_autoptr(json_t) other = guest_documents_find(documents, guest_number_in_id(rival.id));

    const char *pool = cluster_guest_item(own).pool;
    if (pool && g_strcmp0(pool, cluster_guest_item(other).pool) != 0)
        return address_holder_json(&(AddressHolder){.address = address});
    return address_holder_json(&(AddressHolder){address, rival.id, rival.name});
}

static json_t *find_holder_of_endpoint(const GuestTable *table, const char *id,
                                       const char *endpoint)
{
    g_auto(GStrv) parts = g_strsplit(endpoint, " ", 3);
    if (g_strv_length(parts) != 3)
        return NULL;

    const char *address = parts[0];
    const char *bridge = parts[1];
    g_autofree char *network = g_strjoin(" ", bridge, parts[2], NULL);
    g_autoptr(json_t) numbers = list_guests_with_endpoint(table, address, network);

    const GuestContender contender = {.id = id, .starts = TRUE};
    g_autoptr(json_t) suspects = json_array();
    JSON_EACH (number, numbers)
        add_suspect(table, &contender, (int)json_integer_value(number), NULL, suspects);

    WIRE_EACH (rival_of, suspect, suspects) {
        if (suspect.is_idle || suspect.is_lost)
            continue;
        if (suspect.is_local || guest_bridge_has_uplink(table->agent, bridge))
            return describe_holder(table, id, suspect, address);
    }
    return NULL;
}

json_t *guest_rivals_find_address_holder(const GuestTable *table, const char *id,
                                         WireStrings endpoints)
{
    STRINGS_EACH (endpoint, endpoints) {
        json_t *holder = find_holder_of_endpoint(table, id, endpoint);
        if (holder)
            return holder;
    }
    return NULL;
}

/* ---- guests that run ---- */

typedef struct {
    GuestRivals *rivals;
    char *native;
    json_t *suspects;
} Watch;

/* text may be NULL. */
static void set_conflict(GuestRivals *self, const char *native, const char *text)
{
    if (g_strcmp0(text, wire_get_string(self->conflicts, native, NULL)) == 0)
        return;

    if (text)
        wire_set_string(self->conflicts, native, text);
    else
        (void)json_object_del(self->conflicts, native);
    self->changed(self->table, native);
}

static char *describe_conflict(const Guest *guest, const char *node, Rival rival)
{
    if (rival.disk)
        return g_strdup_printf("%s %s here on %s and %s %s on %s both run, and both write to "
                               "%s: stop one of them at once, unless they are made to share it",
                               guest->id, guest->summary->name, node, rival.id, rival.name,
                               rival.node, rival.disk);
    return g_strdup_printf("%s runs twice, here on %s as %s and on %s as %s, and both write to "
                           "its disks: stop one of them at once",
                           guest->summary->name, node, guest->id, rival.node, rival.id);
}

static void on_guest_judged(Rival rival, const GError *error, gpointer user)
{
    g_autofree Watch *watch = user;
    g_autofree char *native = watch->native;
    g_autoptr(json_t) suspects = watch->suspects;
    GuestRivals *self = watch->rivals;
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CANCELLED))
        return;

    const Guest *guest = guest_table_find_by_uuid_or_path(self->table, native);
    if (!guest || json_object_get(self->suspects, native) != suspects)
        return;

    if (error) {
        (void)json_object_set_new(self->suspects, native, json_null()); /* to ask again */
        return;
    }

    g_autofree char *text =
        rival.given.id ? describe_conflict(guest, self->table->agent->node, rival) : NULL;
    set_conflict(self, native, text);
}

static void forget_guest(GuestRivals *self, const char *native)
{
    set_conflict(self, native, NULL);
    (void)json_object_del(self->suspects, native);
}

/* The site's own problems tell of an original that runs. */
static gboolean report_other_site(GuestRivals *self, const Guest *guest)
{
    if (guest_site_hold_get(self->table, guest->number) != SITE_HOLD_FOREIGN)
        return FALSE;

    g_autofree char *text = g_strdup_printf(
        "%s %s runs here on %s, but belongs to site %s, where it may run too: stop it here",
        guest->id, guest->summary->name, self->table->agent->node,
        guest_site_hold_get_site(self->table, guest->number));
    (void)json_object_set_new(self->suspects, guest->summary->native, json_null());
    set_conflict(self, guest->summary->native, text);
    return TRUE;
}

/* A probe writes a file, so it is repeated only when the suspects change. */
static void watch_guest(GuestRivals *self, const Guest *guest)
{
    const char *native = guest->summary->native;
    if (report_other_site(self, guest))
        return;

    const GuestContender contender = guest_contender_of(self->table, guest, SITE_HOLD_FOREIGN);
    g_autoptr(json_t) suspects = list_suspects(self->table, &contender);
    if (json_array_size(suspects) == 0) {
        forget_guest(self, native);
        return;
    }

    WIRE_EACH (rival_of, suspect, suspects)
        if (suspect.disk && !suspect.is_lost)
            guest_sharing_record(self->table, self->writers,
                                 describe_sharing(&contender, suspect));

    if (json_equal(suspects, json_object_get(self->suspects, native)))
        return;

    (void)json_object_set(self->suspects, native, suspects);
    Watch *watch = g_new(Watch, 1);
    *watch =
        (Watch){.rivals = self, .native = g_strdup(native), .suspects = json_incref(suspects)};
    find_rival(self->table->agent, suspects, on_guest_judged, watch);
}

static gboolean on_tick(gpointer user)
{
    GuestRivals *self = user;
    g_autoptr(json_t) watched = json_copy(self->suspects);
    JSON_MEMBERS (native, unused, watched) {
        const Guest *guest = guest_table_find_by_uuid_or_path(self->table, native);
        if (!guest || !guest_state_is_active(guest->summary->state))
            forget_guest(self, native);
    }

    HASH_EACH (const Guest, guest, self->table->by_native)
        if (guest_state_is_active(guest->summary->state))
            watch_guest(self, guest);
    return G_SOURCE_CONTINUE;
}

const char *guest_rivals_get_conflict(const GuestTable *table, const Guest *guest)
{
    if (!guest_state_is_active(guest->summary->state))
        return NULL;
    return wire_get_string(table->rivals->conflicts, guest->summary->native, NULL);
}

GuestRivals *guest_rivals_new(GuestTable *table,
                              void (*changed)(GuestTable *table, const char *native))
{
    GuestRivals *self = g_new(GuestRivals, 1);
    *self = (GuestRivals){.table = table,
                          .changed = changed,
                          .writers = guest_writers_new(table),
                          .starts = json_object(),
                          .suspects = json_object(),
                          .conflicts = json_object()};
    self->timer = g_timeout_add_seconds(WATCH_SECONDS, on_tick, self);
    return self;
}

void guest_rivals_free(GuestRivals *rivals)
{
    g_source_remove(rivals->timer);
    guest_writers_free(rivals->writers);
    json_decref(rivals->starts);
    json_decref(rivals->suspects);
    json_decref(rivals->conflicts);
    g_free(rivals);
}
