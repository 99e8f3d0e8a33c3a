#include "tui/app/summary/guest_details.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/core/core.h"
#include "tui/widget/cell.h"

#include <math.h>
#include <string.h>

enum { DEADLINE = 60000 /* ms */, AGAIN = 60 /* s */ };
/* A trend graph covers an hour. Each point averages several samples, so the last is recent. */
enum { TREND_POINTS = 10, TREND_SAMPLES = 36, TREND_STEP = 10 /* s */ };

typedef struct {
    const char *first, *second; /* names of the node.history series to sum */
    double least_top;           /* minimum scale, so that noise stays flat */
} Trend;

struct GuestDetails {
    Console *console;
    GHashTable *asked; /* queries sent since the time `cleared`, as "NODE ID KIND" strings */
    gint64 cleared;    /* monotonic */
    gint64 message; /* console->message_until when `asked` was emptied; detects a new message */
    /* The query in progress. */
    ClusterCall *ask;
    InventoryRef subject; /* the queried guest, or a node if the query covers all its guests */
    const Trend *trend;
    void (*take)(const GuestDetails *extras, const json_t *result);
};

GuestDetails *guest_details_new(Console *console)
{
    GuestDetails *self = g_new(GuestDetails, 1);
    *self =
        (GuestDetails){console, g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL)};
    return self;
}

void guest_details_free(GuestDetails *self)
{
    if (!self)
        return;
    cluster_call_cancel(&self->ask);
    g_hash_table_unref(self->asked);
    g_free(self);
}

/* ---- results ---- */

/* Keys of `newest` include the guest's name: a deleted guest may have had the same number. */
static void keep_newest_timestamp_per_guest(json_t *newest, const char *group, const char *name,
                                            gint64 time)
{
    const char *number = strrchr(group, '/');
    g_autofree char *key = g_strjoin(" ", number ? number + 1 : group, name, NULL);
    if (time > wire_get_integer(newest, key, 0))
        wire_set_integer(newest, key, time);
}

/* fields: an object with one integer, which is reused for thousands of guests. */
static void set_timestamp_of_guest(Model *model, ModelObject *guest, json_t *fields,
                                   const json_t *newest, gint64 time)
{
    if (json_object_size(newest)) {
        g_autofree char *key =
            g_strdup_printf("%u %s", guest->number, model_object_display_name(model, guest));
        time = wire_get_integer(newest, key, time);
    }

    json_integer_set(json_object_iter_value(json_object_iter(fields)), time);
    model_set_client_side_fields(model, guest, json_incref(fields));
}

static void set_timestamp_field_on_guests(const GuestDetails *self, const char *field,
                                          const json_t *newest, gint64 otherwise)
{
    Model *model = console_inventory(self->console);
    ModelObject *subject = inventory_ref_resolve(&self->subject, model);
    if (!subject)
        return;

    g_autoptr(json_t) fields = json_pack("{s:i}", field, 0);
    if (subject->kind == OBJECT_GUEST) {
        set_timestamp_of_guest(model, subject, fields, newest, otherwise);
        return;
    }

    PTR_EACH (ModelObject, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if (guest->node == subject->node)
            set_timestamp_of_guest(model, guest, fields, newest, otherwise);
}

static void set_last_backup_times(const GuestDetails *self, const json_t *result)
{
    g_autoptr(json_t) newest = json_object();
    const BackupListResult listed = backup_list_result(result);
    WIRE_EACH (backup_item, row, listed.backups)
        if (g_str_equal(row.state, "good") && !row.other_cluster)
            keep_newest_timestamp_per_guest(newest, row.guest, row.name, row.time);
    bool complete =
        !listed.silent && model_choose_node_to_query(console_inventory(self->console),
                                                     self->subject.node) == self->subject.node;
    set_timestamp_field_on_guests(self, "backup", newest, complete ? 0 : MODEL_UNKNOWN);
}

static void set_last_replica_times(const GuestDetails *self, const json_t *result)
{
    g_autoptr(json_t) newest = json_object();
    WIRE_EACH (replica_item, row, replica_list_result(result).replicas)
        if (row.given.age)
            keep_newest_timestamp_per_guest(
                newest, WIRE_OR(row, guest, ""), WIRE_OR(row, name, ""),
                wire_now_unix_seconds() - (gint64)CLAMP(row.age, 0, G_MAXINT));
    set_timestamp_field_on_guests(self, "replica", newest, 0);
}

/* Steals fields. */
static void set_guest_fields(const GuestDetails *self, json_t *fields)
{
    ModelObject *guest =
        inventory_ref_resolve(&self->subject, console_inventory(self->console));
    if (guest)
        model_set_client_side_fields(console_inventory(self->console), guest,
                                     json_incref(fields));
    json_decref(fields);
}

static void set_snapshot_count_and_oldest(const GuestDetails *self, const json_t *result)
{
    const json_t *snapshots = guest_snapshots_result(result).snapshots;
    double oldest = NAN;
    WIRE_EACH (snapshot_item, one, snapshots)
        oldest = fmin(oldest, one.given.created ? (double)one.created : NAN);
    set_guest_fields(self, json_pack("{s:i,s:f}", "snapshots", (int)json_array_size(snapshots),
                                     "snapshot", isnan(oldest) ? 0 : oldest));
}

static void update_sparkline_from_history(const GuestDetails *self, const json_t *result)
{
    const json_t *series = node_history_result(result).series;
    const json_t *first = json_object_get(series, self->trend->first),
                 *second = json_object_get(series, self->trend->second);

    float values[TREND_POINTS], top = (float)self->trend->least_top;
    for (size_t i = 0; i < TREND_POINTS; i++) {
        double sum = 0, count = 0;
        for (size_t j = 0; j < TREND_SAMPLES; j++) {
            /* For a point before the first sample, the index wraps around and is out of range,
             * so it reads as missing. */
            size_t at = json_array_size(first) + j - (TREND_POINTS - i) * TREND_SAMPLES;
            count += json_is_number(json_array_get(first, at));
            sum += json_number_value(json_array_get(first, at)) +
                   json_number_value(json_array_get(second, at));
        }
        values[i] = count > 0 ? (float)(sum / count) : NAN;
        top = fmaxf(top, values[i]);
    }

    g_autofree char *line = chart_sparkline(self->console->screen, values, TREND_POINTS, top);
    set_guest_fields(self, json_pack("{s:s}", "trend", line));
}

static void record_guest_of_bridge_ports(const GuestDetails *self, const json_t *result)
{
    static const char *const lists[][2] = {{"nics", "target"}, {"networks", "host_interface"}};
    const GuestShowResult guest = guest_show_result(result);
    Model *model = console_inventory(self->console);
    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++)
        JSON_EACH (nic, json_object_get(guest.detail, lists[i][0])) {
            ModelObject *link = model_find_object(model, self->subject.node, OBJECT_LINK,
                                                  wire_get_string(nic, lists[i][1], ""));
            if (link)
                model_set_client_side_fields(model, link,
                                             json_pack("{s:s*}", "guest", guest.name));
        }
}

/* ---- queries ---- */

/* Queues a redraw, which requests the next guest details. On error, the old values stay. */
static void on_guest_details_reply(const json_t *result, const GError *error, gpointer user)
{
    GuestDetails *self = user;
    self->ask = NULL;
    if (!error)
        self->take(self, result);
    console_queue_redraw(self->console);
}

/* Returns TRUE and sets self->subject if the query `what` is due and no other is running. */
static bool mark_query_started_if_due(GuestDetails *self, const ModelObject *object,
                                      const char *what)
{
    gint64 now = g_get_monotonic_time();
    if (self->ask)
        return false;

    if (now - self->cleared > (gint64)AGAIN * G_USEC_PER_SEC ||
        self->message != self->console->message_until) {
        g_hash_table_remove_all(self->asked);
        self->cleared = now;
        self->message = self->console->message_until;
    }

    self->subject = inventory_ref_from_object(object);
    return g_hash_table_add(self->asked,
                            g_strdup_printf("%u %s %s", object->node, self->subject.id, what));
}

static void request_guest_details(GuestDetails *self, const char *method, json_t *params,
                                  void (*take)(const GuestDetails *, const json_t *))
{
    self->take = take;
    self->ask = cluster_call(
        console_current_cluster(self->console),
        model_choose_node_to_query(console_inventory(self->console), self->subject.node),
        method, params, DEADLINE, on_guest_details_reply, self);
}

/* Fetches the last backup and replica times of a guest, or of all guests of a node. */
void guest_details_query_last_backup_and_sync(GuestDetails *self, const ModelObject *object)
{
    if (mark_query_started_if_due(self, object, "backups"))
        request_guest_details(
            self, "backup.list",
            json_pack("{s:s*}", "of", object->kind == OBJECT_GUEST ? self->subject.id : NULL),
            set_last_backup_times);
    else if (mark_query_started_if_due(self, object, "replicas"))
        request_guest_details(self, "replica.list", NULL, set_last_replica_times);
}

static bool table_shows_or_sorts_column(const Table *table, const char *name)
{
    bool descending;
    int field = model_find_field_index(OBJECT_GUEST, name);
    return table_has_column(table, field) || table_get_sort(table, &descending) == field;
}

/* Returns the metric for the trend graph: that of the column by which the table is sorted. */
static const Trend *choose_sparkline_metric(const Table *table)
{
    static const Trend trends[] = {{"cpu", NULL, 10},
                                   {"mem_used", NULL, 1},
                                   {"disk_read", "disk_write", 1 << 20},
                                   {"net_in", "net_out", 1 << 14}};
    g_autofree char *sort = table_format_sort_spec(table);
    for (size_t i = 0; i < G_N_ELEMENTS(trends); i++)
        if (strncmp(sort + (*sort == '-'), trends[i].first, strlen("cpu")) == 0)
            return &trends[i];
    return trends;
}

/* Queries the running guests of the selected bridge's node, if a port's guest is unknown. */
static void query_bridge_port_owners(GuestDetails *self, Table *table)
{
    const Model *model = console_inventory(self->console);
    const ModelObject *bridge = table_object_at_cursor(table);
    if (!bridge)
        return;

    bool wanted = false;
    PTR_EACH (const ModelLink, link, model_get_objects_of_kind(model, OBJECT_LINK))
        if (link->base.node == bridge->node && g_strcmp0(link->master, bridge->id) == 0)
            wanted |= !link->guest && text_is_any(link->type, "tap", "veth");

    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if (wanted && guest->base.node == bridge->node &&
            guest_state_is_active(cell_get_shown_guest_state(model, guest)) &&
            mark_query_started_if_due(self, &guest->base, "ports"))
            request_guest_details(self, "guest.show",
                                  json_pack("{s:s}", "guest", self->subject.id),
                                  record_guest_of_bridge_ports);
}

void guest_details_fetch_for_columns(GuestDetails *self, Table *table)
{
    if (table_object_kind(table) == OBJECT_LINK)
        query_bridge_port_owners(self, table);
    if (table_object_kind(table) != OBJECT_GUEST)
        return;

    const Model *model = console_inventory(self->console);
    const GPtrArray *nodes = model_get_objects_of_kind(model, OBJECT_NODE);
    bool backups = table_shows_or_sorts_column(table, "backup") ||
                   table_shows_or_sorts_column(table, "replica"),
         snapshots = table_shows_or_sorts_column(table, "snapshots") ||
                     table_shows_or_sorts_column(table, "snapshot"),
         trends = table_shows_or_sorts_column(table, "trend");
    if (self->ask || !(backups || snapshots || trends))
        return;

    if (self->trend != choose_sparkline_metric(table))
        g_hash_table_remove_all(self->asked);
    self->trend = choose_sparkline_metric(table);

    for (guint i = 0; backups && i < nodes->len; i++)
        guest_details_query_last_backup_and_sync(self, nodes->pdata[i]);

    g_autoptr(GPtrArray) visible = table_objects_on_screen(table);
    PTR_EACH (const ModelObject, guest, visible) {
        if (!is_owning_node_connected(model, guest))
            continue;
        if (snapshots && mark_query_started_if_due(self, guest, "snapshots"))
            request_guest_details(self, "guest.snapshots",
                                  json_pack("{s:s}", "guest", self->subject.id),
                                  set_snapshot_count_and_oldest);
        else if (trends && mark_query_started_if_due(self, guest, "trend"))
            request_guest_details(self, "node.history",
                                  json_pack("{s:s,s:s,s:i}", "guest", self->subject.id, "span",
                                            "hour", "step", TREND_STEP),
                                  update_sparkline_from_history);
    }
}
