#include "agent/guest/recovery/originals.h"

#include "agent/core/events.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/rpc/request.h"
#include "agent/storage/catalog.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/guest/spec/spec.h"
#include "backend/guest/spec/traits.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <string.h>

#define OWNER "recovery"

enum { UNMARK_AGAIN_MS = 1000 };

struct GuestOriginals {
    GuestTable *table;
    GuestOriginalChanged changed;
    guint watch;
    GHashTable *marked;    /* the numbers of all guests that have a mark */
    GHashTable *unmarking; /* the numbers whose mark is being deleted */
};

/* ---- writing the mark of a takeover ---- */

typedef struct {
    GuestOriginals *originals;
    int number;
    char *node;
    json_t *mark; /* NULL: remove it */
} MarkChange;

static json_t *edit_take_mark(const json_t *metadata, gpointer user, GError **error)
{
    const MarkChange *change = user;
    g_autoptr(json_t) nodes = json_object();
    (void)json_object_update_new(nodes, json_deep_copy(recovery_marks(metadata).left_on));

    if (change->mark)
        json_object_set(nodes, change->node, change->mark);
    else
        (void)json_object_del(nodes, change->node);
    return recovery_marks_json(&(RecoveryMarks){.left_on = nodes});
}

static void on_take_mark_saved(const GError *error, gpointer user)
{
    MarkChange *change = user;
    GuestOriginals *self = change->originals;
    if (!change->mark)
        g_hash_table_remove(self->unmarking, GINT_TO_POINTER(change->number));

    if (error) {
        g_message("cannot record what a recovered guest has left on %s: %s", change->node,
                  error->message);
        guest_documents_reconcile_within(self->table->documents, UNMARK_AGAIN_MS);
    }

    json_decref(change->mark);
    g_free(change->node);
    g_free(change);
}

static void save_take_mark(GuestTable *table, int number, const char *node,
                           const TakeMark *mark)
{
    MarkChange *change = g_new(MarkChange, 1);
    *change = (MarkChange){.originals = table->originals,
                           .number = number,
                           .node = g_strdup(node),
                           .mark = mark ? take_mark_json(mark) : NULL};
    guest_documents_edit_metadata(table->documents, number, NULL, edit_take_mark,
                                  on_take_mark_saved, change);
}

void guest_originals_unmark(GuestTable *table, int successor)
{
    if (g_hash_table_add(table->originals->unmarking, GINT_TO_POINTER(successor)))
        save_take_mark(table, successor, table->agent->node, NULL);
}

/* A takeover carries neither UEFI variables nor TPM state, and a disk outside the shared
 * storages may have been copied by hand. */
static gboolean may_have_local_data(const Agent *agent, const GuestSpec *spec)
{
    if (!spec || spec->tpm || g_strcmp0(spec->bios, "ovmf") == 0)
        return TRUE;

    g_autoptr(json_t) catalog = storage_catalog_build(agent);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->source || (disk->cdrom && !disk->seed))
            continue;

        g_autofree char *volume = NULL;
        const char *storage = storage_name_for_location(catalog, disk->source, &volume);
        if (!storage_is_shared_by_nodes(catalog, storage))
            return TRUE;
    }
    return FALSE;
}

void guest_originals_mark_takeover(Agent *agent, const TaskInfo *info, const char *node,
                                   const char *definition)
{
    g_autoptr(GuestSpec) spec =
        guest_driver_for_guest_id(info->object)->read_spec(definition, NULL);
    g_autofree char *digest = NULL;
    if (!may_have_local_data(agent, spec))
        digest = g_strdup_printf("%016" G_GINT64_MODIFIER "x",
                                 guest_definition_hash(definition, strlen(definition)));

    save_take_mark(agent->guests, guest_number_in_id(info->object), node,
                   &(TakeMark){.native = info->native,
                               .digest = digest,
                               .uuid = spec ? spec->uuid : NULL});
}

/* ---- reading the marks ---- */

static TakeMark get_own_take_mark(const GuestOriginals *self, RecoveryMarks marks)
{
    return take_mark(json_object_get(marks.left_on, self->table->agent->node));
}

gboolean guest_originals_has_restored_copy(const GuestTable *table, int number)
{
    g_autoptr(json_t) metadata = guest_documents_read_metadata(table->documents, number);
    const RestoreMark mark = restore_mark(recovery_marks(metadata).recovered_as);
    g_autoptr(json_t) copy =
        guest_documents_read_by_number(table->documents, guest_number_in_id(mark.guest));
    return guest_compare(&(GuestEvidence){.identity = mark.identity},
                         &(GuestEvidence){.identity = guest_record(copy).identity}) ==
           GUEST_MATCH_SAME;
}

static void add_marks_to_ledger(const GuestOriginals *self, GuestLedger *ledger, int number)
{
    const LedgerRecord *record = guest_ledger_get_record(ledger, number);
    if (!record)
        return;

    g_autoptr(json_t) metadata = guest_documents_read_metadata(self->table->documents, number);
    const RecoveryMarks marks = recovery_marks(metadata);
    const TakeMark taken = get_own_take_mark(self, marks);
    if (taken.native)
        guest_ledger_add_mark(
            ledger, &(GuestOriginal){.native = taken.native,
                                     .kind = record->entry.kind,
                                     .successor = number,
                                     .shares_disks = TRUE,
                                     .definition =
                                         g_ascii_strtoull(WIRE_OR(taken, digest, ""), NULL, 16),
                                     .uuid = taken.uuid});

    const RestoreMark restored = restore_mark(marks.recovered_as);
    if (record->is_local && guest_originals_has_restored_copy(self->table, number))
        guest_ledger_add_mark(ledger,
                              &(GuestOriginal){.native = record->entry.native,
                                               .kind = record->entry.kind,
                                               .number = number,
                                               .successor = guest_number_in_id(restored.guest),
                                               .rename = restored.rename});
}

static void queue_alarm_checks(const GuestOriginals *self)
{
    HASH_EACH (const GuestOriginal, mark, self->table->documents->ledger->marks)
        self->changed(self->table, mark->native);
}

static void update_ledger(const GuestOriginals *self)
{
    GuestDocuments *documents = self->table->documents;
    const guint before = g_hash_table_size(documents->ledger->marks);
    queue_alarm_checks(self);

    guest_ledger_clear_marks(documents->ledger);
    HASH_EACH (void, number, self->marked)
        add_marks_to_ledger(self, documents->ledger, GPOINTER_TO_INT(number));

    queue_alarm_checks(self);
    if (before || g_hash_table_size(documents->ledger->marks))
        guest_documents_reconcile_within(documents, 0);
}

static void read_marks(GuestOriginals *self, int number)
{
    g_autoptr(json_t) metadata = guest_documents_read_metadata(self->table->documents, number);
    const RecoveryMarks marks = recovery_marks(metadata);

    if (json_is_object(marks.recovered_as) || get_own_take_mark(self, marks).native)
        g_hash_table_add(self->marked, GINT_TO_POINTER(number));
    else
        g_hash_table_remove(self->marked, GINT_TO_POINTER(number));
}

static void on_document_changed(const char *path, const StoreDocument *document,
                                guint64 revision, gpointer user)
{
    const char *rest;
    const int number = guest_store_path_parse(path, &rest);
    if (!number || !text_is_any(rest, "", "/gantry"))
        return;

    read_marks(user, number);
    update_ledger(user);
}

const GuestOriginal *guest_originals_find(const GuestTable *table, const Guest *guest)
{
    return guest_ledger_find_original(table->documents->ledger, guest->summary->native);
}

json_t *guest_originals_find_successor(const GuestTable *table, const Guest *guest)
{
    const GuestOriginal *original = guest_originals_find(table, guest);
    return original ? guest_documents_find(table->documents, original->successor) : NULL;
}

gboolean guest_originals_check_not_held(const GuestTable *table, const Guest *guest,
                                        GError **error)
{
    g_autoptr(json_t) found = guest_originals_find_successor(table, guest);
    if (!found)
        return TRUE;

    const ClusterGuestItem successor = cluster_guest_item(found);
    const char *name = guest->summary->name, *own = table->agent->node;
    if (guest_originals_find(table, guest)->shares_disks)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is defined twice: it was recovered as %s on %s, and %s on %s is "
                         "its old definition, which does not start by itself. Remove that with "
                         "'gantry guest delete %s', but keep the disks that both use",
                         name, successor.id, successor.node, guest->id, own, guest->id);
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s %s does not start by itself: it was recovered from a backup as %s %s "
                     "on %s. Its disks may hold newer data. Delete one of the two, or keep "
                     "both with 'gantry guest autostart %s on'",
                     guest->id, name, successor.id, successor.name, successor.node, guest->id);
}

/* ---- renaming ---- */

static void on_rename_reply(const json_t *result, const GError *error, gpointer user)
{
    const Agent *agent = user;
    if (error && wire_error_code(error) != WIRE_ERROR_CANCELLED)
        event_log_add(agent->events, EVENT_WARNING, agent->node, OWNER,
                      "the original of a recovered guest still has that guest's name: %s",
                      error->message);
}

void guest_originals_rename(GuestTable *table, const char *native)
{
    const Guest *guest = guest_table_find_by_uuid_or_path(table, native);
    const GuestOriginal *original = guest_originals_find(table, guest);
    request_dispatch_as_agent(
        table->agent, OWNER, "guest.rename",
        json_pack("{s:s,s:s}", "guest", guest->id, "name", original->rename), on_rename_reply,
        table->agent);
}

GuestOriginals *guest_originals_new(GuestTable *table, GuestOriginalChanged changed)
{
    GuestOriginals *self = g_new(GuestOriginals, 1);
    *self = (GuestOriginals){.table = table,
                             .changed = changed,
                             .marked = g_hash_table_new(NULL, NULL),
                             .unmarking = g_hash_table_new(NULL, NULL)};

    g_autoptr(GArray) numbers = guest_documents_list_numbers(table->documents);
    ARRAY_EACH (const int, number, numbers)
        read_marks(self, *number);
    update_ledger(self);

    self->watch = store_watch(table->agent->store, GUEST_DOCUMENTS_FOLDER, on_document_changed,
                              self, NULL);
    return self;
}

void guest_originals_free(GuestOriginals *originals)
{
    store_unwatch(originals->table->agent->store, originals->watch);
    g_hash_table_unref(originals->marked);
    g_hash_table_unref(originals->unmarking);
    g_free(originals);
}
