/* Guests' numbers and words on a real store of this node alone. */
#include "agent/guest/inventory/documents.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/guest/spec/traits.h"
#include "backend/wire/message.h"
#include "tests/unit/wait.h"

#include <glib/gstdio.h>
#include <string.h>

enum { MANY = 5000 };

typedef struct {
    char *directory, *path;
    Store *store;
    GuestDocuments *documents;
    gboolean loaded, saved;
    int renumbered; /* to */
    int edits, stale_states, passes;
    GuestWork work;
    WireErrorCode code;
} Fixture;

static void on_loaded(gpointer user)
{
    ((Fixture *)user)->loaded = TRUE;
}

static void on_changed(int number, gpointer user)
{
}

static void act(const ReconcileAction *action, gpointer user)
{
    Fixture *fixture = user;
    if (action->verb == RECONCILE_RENUMBER)
        fixture->renumbered = action->number;
    if (action->verb == RECONCILE_LATE_STATE)
        fixture->stale_states++;
}

static GuestWork get_work(const GuestEntry *guest, gpointer user)
{
    return ((const Fixture *)user)->work;
}

static gboolean is_listed(GuestKind kind, gpointer user)
{
    return TRUE;
}

static gboolean never(int number, gpointer user)
{
    return FALSE;
}

static GuestAssignment get_assignment(int number, gpointer user)
{
    return GUEST_UNASSIGNED;
}

static gboolean is_steady(const char *native, gpointer user)
{
    return FALSE;
}

static json_t *parse_traits(const GuestEntry *guest, gpointer user)
{
    return NULL;
}

static GArray *reconcile(const GuestFacts *facts, gpointer user)
{
    static const GuestQuestions questions = {.get_work = get_work,
                                             .is_listed = is_listed,
                                             .is_reserved = never,
                                             .is_replicated = never,
                                             .get_assignment = get_assignment,
                                             .is_steady = is_steady,
                                             .has_definition = never,
                                             .parse_traits = parse_traits};
    ((Fixture *)user)->passes++;

    GuestFacts all = *facts;
    all.ask = &questions;
    all.user = user;
    all.is_surveyed = TRUE;
    return guest_reconcile(&all);
}

static void open_all(Fixture *fixture)
{
    static const StoreEvents store_events = {.loaded = on_loaded};
    static const GuestDocumentsEvents events = {on_changed, reconcile, act};
    fixture->loaded = FALSE;
    fixture->store =
        store_open(&(StoreSettings){.path = fixture->path}, &store_events, fixture);
    WAIT_FOR(fixture->loaded);
    fixture->documents = guest_documents_new(fixture->store, "node1", &events, fixture);
}

static void close_all(Fixture *fixture)
{
    store_shut_down(fixture->store);
    guest_documents_free(g_steal_pointer(&fixture->documents));
    store_close(g_steal_pointer(&fixture->store));
}

static void set_up(Fixture *fixture, gconstpointer data)
{
    fixture->directory = g_dir_make_tmp("gantry-documents-XXXXXX", NULL);
    fixture->path = g_build_filename(fixture->directory, "store.db", NULL);
    open_all(fixture);
}

static void tear_down(Fixture *fixture, gconstpointer data)
{
    static const char *const ends[] = {"", "-wal", "-shm"};
    close_all(fixture);

    for (guint i = 0; i < G_N_ELEMENTS(ends); i++) {
        g_autofree char *path = g_strconcat(fixture->path, ends[i], NULL);
        (void)g_unlink(path);
    }
    g_assert_cmpint(g_rmdir(fixture->directory), ==, 0);
    g_free(fixture->directory);
    g_free(fixture->path);
}

static GuestLedger *ledger_of(const Fixture *fixture)
{
    return guest_documents_open_ledger(fixture->documents);
}

/* directory: the file handle of a container's; NULL for a VM. */
static void note_report(Fixture *fixture, const char *native, const char *state,
                        const char *directory)
{
    g_autoptr(json_t) traits = NULL;
    if (directory)
        traits =
            guest_traits_json(&(GuestTraits){.root = "/root", .directory_handle = directory});

    const LedgerReport report = {.kind = directory ? GUEST_KIND_CT : GUEST_KIND_VM,
                                 .native = native,
                                 .name = native,
                                 .state = state,
                                 .traits = traits};
    guest_ledger_set_report(ledger_of(fixture), &report);
}

static int report(Fixture *fixture, const char *native, const char *state,
                  const char *directory)
{
    note_report(fixture, native, state, directory);
    guest_documents_reconcile(fixture->documents, FALSE);
    return guest_documents_get_vmid(fixture->documents, native);
}

static int number_of(Fixture *fixture, const char *native)
{
    return report(fixture, native, "stopped", NULL);
}

static gboolean is_written(Fixture *fixture, int number)
{
    return guest_documents_is_vmid_claimed_here(fixture->documents, number);
}

static guint count_all(const Fixture *fixture)
{
    g_autoptr(json_t) all = guest_documents_list(fixture->documents, NULL);
    return (guint)json_array_size(all);
}

/* More than the store takes at a time. */
static void test_many(Fixture *fixture, gconstpointer data)
{
    for (int i = 0; i < MANY; i++) {
        g_autofree char *native = g_strdup_printf("native-%d", i);
        note_report(fixture, native, "stopped", NULL);
    }
    guest_documents_reconcile(fixture->documents, FALSE);
    WAIT_FOR(count_all(fixture) == MANY);

    close_all(fixture);
    open_all(fixture);
    g_assert_cmpint(number_of(fixture, "native-4999"), ==, GUEST_NUMBER_MIN + 4999);

    guest_documents_remove(fixture->documents, 105);
    WAIT_FOR(guest_documents_number_is_free(fixture->documents, 105));
    g_assert_cmpint(number_of(fixture, "new"), ==, 105);
}

/* Its claim is still under way, or is not. */
static void test_forgotten(Fixture *fixture, gconstpointer data)
{
    int number = number_of(fixture, "short");
    guest_documents_remove(fixture->documents, number);
    int other = number_of(fixture, "long");
    WAIT_FOR(is_written(fixture, other));
    WAIT_FOR(count_all(fixture) == 1);

    guest_documents_remove(fixture->documents, other);
    WAIT_FOR(count_all(fixture) == 0);
}

static void on_claimed(int number, const GError *error, gpointer user)
{
    g_assert_no_error(error);
}

/* Rules that wait for a guest outlast a failed creation, but not the guest. */
static void test_waiting_rules(Fixture *fixture, gconstpointer data)
{
    static const char rules[] = "{\"firewall\":\"[RULES]\"}";
    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/100/gantry", rules, strlen(rules));
    store_commit(fixture->store, transaction, NULL, NULL);
    WAIT_FOR(store_get(fixture->store, "guest/100/gantry"));

    for (int appears = 0; appears <= 1; appears++) {
        guest_documents_claim_number(fixture->documents, GUEST_KIND_VM, 100, "web", "web",
                                     on_claimed, NULL);
        if (appears)
            report(fixture, "web", "stopped", NULL);
        WAIT_FOR(is_written(fixture, 100));

        guest_documents_remove(fixture->documents, 100);
        WAIT_FOR(guest_documents_number_is_free(fixture->documents, 100) &&
                 count_all(fixture) == 0);
        g_assert_cmpint(store_get(fixture->store, "guest/100/gantry") == NULL, ==, appears);
    }
}

/* The claim of an earlier run of the agent arrives after this one has given the number away. */
static void test_given_twice(Fixture *fixture, gconstpointer data)
{
    static const char early[] = "{\"kind\":\"vm\",\"native\":\"first\",\"node\":\"node1\"}";
    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/100", early, strlen(early));
    store_commit(fixture->store, transaction, NULL, NULL);

    g_assert_cmpint(number_of(fixture, "second"), ==, 100);
    WAIT_FOR(fixture->renumbered == 101);
    WAIT_FOR(is_written(fixture, 101));
    g_assert_cmpint(number_of(fixture, "first"), ==, 100);
    g_assert_cmpint(number_of(fixture, "second"), ==, 101);
}

static gboolean has_state(const Fixture *fixture, const char *state)
{
    g_autoptr(json_t) guest = guest_documents_find(fixture->documents, 100);
    return g_str_equal(wire_get_string(guest, "state", ""), state);
}

static void store_as_running(Fixture *fixture)
{
    static const char late[] =
        "{\"kind\":\"vm\",\"native\":\"web\",\"node\":\"node1\",\"state\":\"running\"}";
    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/100", late, strlen(late));
    store_commit(fixture->store, transaction, NULL, NULL);
}

/* The last write before a power cut arrives after the driver's first report, or before it. */
static void test_stale_state(Fixture *fixture, gconstpointer data)
{
    report(fixture, "web", "stopped", NULL);
    WAIT_FOR(has_state(fixture, "stopped") && is_written(fixture, 100));

    store_as_running(fixture);
    WAIT_FOR(fixture->stale_states == 1);
    WAIT_FOR(has_state(fixture, "stopped"));

    close_all(fixture);
    open_all(fixture);
    store_as_running(fixture);
    WAIT_FOR(has_state(fixture, "running"));
    report(fixture, "web", "stopped", NULL);
    WAIT_FOR(has_state(fixture, "stopped"));
    g_assert_cmpint(fixture->stale_states, ==, 1);
}

/* Another node has the number: as when the claim comes too late. */
static void test_taken(Fixture *fixture, gconstpointer data)
{
    static const char other[] = "{\"kind\":\"vm\",\"native\":\"theirs\",\"node\":\"node2\"}";
    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/100", other, strlen(other));
    store_commit(fixture->store, transaction, NULL, NULL);

    g_assert_cmpint(number_of(fixture, "ours"), ==, 100); /* it is not there yet */
    WAIT_FOR(fixture->renumbered == 101);
    WAIT_FOR(is_written(fixture, 101));
    g_assert_cmpint(number_of(fixture, "ours"), ==, 101);

    g_autofree char *node = NULL;
    g_assert_false(guest_documents_find_remote_guest(fixture->documents, "ct/100", &node));
    g_assert_cmpint(guest_documents_find_remote_guest(fixture->documents, "vm/100", &node), ==,
                    100);
    g_assert_cmpstr(node, ==, "node2");

    guest_documents_prune(fixture->documents);
    WAIT_FOR(count_all(fixture) == 1);
}

static const char *owner_of(const Fixture *fixture, const char *path, json_t **object)
{
    const StoreDocument *document = store_get(fixture->store, path);
    json_decref(*object);
    *object = document_parse(document->content);
    return wire_get_string(*object, "node", "");
}

/* A guest that moves here keeps its number, which is the other's until it is taken. */
static void test_moves(Fixture *fixture, gconstpointer data)
{
    static const char other[] = "{\"kind\":\"vm\",\"native\":\"mover\",\"node\":\"node2\"}";
    json_t *object = NULL;
    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/107", other, strlen(other));
    store_commit(fixture->store, transaction, NULL, NULL);
    WAIT_FOR(store_get(fixture->store, "guest/107"));

    guest_ledger_expect_arrival(ledger_of(fixture),
                                &(GuestEntry){107, GUEST_KIND_VM, "mover", "mover"});
    g_assert_cmpint(number_of(fixture, "mover"), ==, 107);
    report(fixture, "mover", "paused", NULL);
    g_assert_false(is_written(fixture, 107));
    g_assert_cmpstr(owner_of(fixture, "guest/107", &object), ==, "node2");

    guest_ledger_take(ledger_of(fixture), 107);
    guest_documents_reconcile(fixture->documents, FALSE);
    WAIT_FOR(is_written(fixture, 107));
    g_assert_cmpstr(owner_of(fixture, "guest/107", &object), ==, "node1");
    g_assert_cmpstr(wire_get_string(object, "from", ""), ==, "node2");

    guest_ledger_expect_arrival(ledger_of(fixture),
                                &(GuestEntry){108, GUEST_KIND_VM, "never", "never"});
    guest_ledger_release(ledger_of(fixture), 108);
    guest_documents_reconcile(fixture->documents, FALSE);
    g_assert_cmpint(number_of(fixture, "never"), ==, 100);

    json_decref(object);
}

/* The cluster gave it to another node while this one was off, and this one, back again, writes
 * of it before it knows: the number is not to be exchanged, which would make a second guest of
 * it. */
static void test_handed_over(Fixture *fixture, gconstpointer data)
{
    static const char other[] =
        "{\"kind\":\"vm\",\"native\":\"mine\",\"node\":\"node2\",\"from\":\"node1\"}";
    g_assert_cmpint(number_of(fixture, "mine"), ==, 100);
    WAIT_FOR(is_written(fixture, 100));

    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/100", other, strlen(other));
    store_commit(fixture->store, transaction, NULL, NULL);
    report(fixture, "mine", "running", NULL);
    WAIT_FOR(guest_documents_get_vmid(fixture->documents, "mine") == 0);

    int next = number_of(fixture, "next");
    WAIT_FOR(is_written(fixture, next));
    g_assert_cmpint(fixture->renumbered, ==, 0);
    g_assert_cmpint(count_all(fixture), ==, 2);
}

/* The store told of a guest that this node has not: nobody exchanges its number when it turns
 * out to be another node's. */
static void test_unseen(Fixture *fixture, gconstpointer data)
{
    static const char other[] = "{\"kind\":\"vm\",\"native\":\"theirs\",\"node\":\"node2\"}";
    g_assert_cmpint(number_of(fixture, "mine"), ==, 100);
    WAIT_FOR(is_written(fixture, 100));

    close_all(fixture);
    open_all(fixture);

    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/100", other, strlen(other));
    store_commit(fixture->store, transaction, NULL, NULL);
    g_assert_nonnull(guest_ledger_get_claim(ledger_of(fixture), 100));
    WAIT_FOR(guest_documents_get_vmid(fixture->documents, "mine") == 0);
    g_assert_cmpint(fixture->renumbered, ==, 0);
    g_assert_cmpint(count_all(fixture), ==, 1);
}

static void on_saved(const GError *error, gpointer user)
{
    Fixture *fixture = user;
    fixture->saved = TRUE;
    fixture->code = error ? wire_error_code(error) : (WireErrorCode)-1;
}

typedef struct {
    Fixture *fixture;
    json_t *changes;
} Edit;

static json_t *on_edit(const json_t *words, gpointer user, GError **error)
{
    Edit *edit = user;
    edit->fixture->edits++;
    return json_incref(edit->changes);
}

static void on_edited(const GError *error, gpointer user)
{
    Edit *edit = user;
    on_saved(error, edit->fixture);
    json_decref(edit->changes);
    g_free(edit);
}

/* changes is stolen. */
static void change(Fixture *fixture, int number, json_t *changes)
{
    Edit *edit = g_new(Edit, 1);
    *edit = (Edit){fixture, changes};
    fixture->saved = FALSE;
    guest_documents_edit_metadata(fixture->documents, number, NULL, on_edit, on_edited, edit);
}

static void test_words(Fixture *fixture, gconstpointer data)
{
    int number = number_of(fixture, "a");
    WAIT_FOR(is_written(fixture, number));

    change(fixture, number, json_pack("{s:[s],s:s}", "tags", "web", "notes", "n"));
    WAIT_FOR(fixture->saved);
    g_autoptr(json_t) words = guest_documents_read_metadata(fixture->documents, number);
    g_assert_cmpstr(wire_get_string(words, "notes", ""), ==, "n");
}

/* Of two that were read at the same time the later is made to what the other left. */
static void test_words_at_once(Fixture *fixture, gconstpointer data)
{
    int number = number_of(fixture, "a");
    WAIT_FOR(is_written(fixture, number));

    change(fixture, number, json_pack("{s:s}", "notes", "of one"));
    change(fixture, number, json_pack("{s:s}", "description", "of the other"));
    WAIT_FOR(fixture->edits == 3);
    fixture->saved = FALSE;
    WAIT_FOR(fixture->saved);
    g_assert_true(fixture->code == (WireErrorCode)-1);

    g_autoptr(json_t) words = guest_documents_read_metadata(fixture->documents, number);
    g_assert_cmpstr(wire_get_string(words, "notes", ""), ==, "of one");
    g_assert_cmpstr(wire_get_string(words, "description", ""), ==, "of the other");
}

/* That the guest is started at the same moment is no conflict. */
static void test_words_while_it_starts(Fixture *fixture, gconstpointer data)
{
    int number = number_of(fixture, "a");
    WAIT_FOR(is_written(fixture, number));

    for (guint i = 0; i < 10; i++) {
        g_autofree char *state = g_strdup_printf("state %u", i);
        report(fixture, "a", state, NULL);
        change(fixture, number, json_pack("{s:i}", "i", i));
        WAIT_FOR(fixture->saved);
        g_assert_true(fixture->code == (WireErrorCode)-1);
    }
}

static gboolean is_as_read(const Fixture *fixture, int number, guint64 revision)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) params = json_pack("{s:I}", "revision", (json_int_t)revision);
    gboolean ok = guest_documents_check_revision(fixture->documents, number, params, &error);
    g_assert_true(ok || wire_error_code(error) == WIRE_ERROR_CONFLICT);
    return ok;
}

/* Who says at which revision it was read hears of every change since, and of no other. */
static void test_as_read(Fixture *fixture, gconstpointer data)
{
    g_autoptr(json_t) nothing = json_object();
    int number = number_of(fixture, "a");
    WAIT_FOR(is_written(fixture, number));
    g_assert_cmpuint(guest_documents_revision(fixture->documents, number), ==, 0);
    g_assert_true(is_as_read(fixture, number, 0));

    change(fixture, number, json_pack("{s:s}", "notes", "n"));
    WAIT_FOR(fixture->saved);
    guint64 read = guest_documents_revision(fixture->documents, number);
    g_assert_false(is_as_read(fixture, number, 0));
    g_assert_true(is_as_read(fixture, number, read));

    /* Another document of the guest. */
    g_autofree char *path = g_strdup_printf("guest/%d/definition", number);
    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, path, "<domain/>", strlen("<domain/>"));
    store_commit(fixture->store, transaction, NULL, NULL);
    WAIT_FOR(store_get(fixture->store, path));
    g_assert_true(is_as_read(fixture, number, read));

    change(fixture, number, json_pack("{s:[s]}", "tags", "t"));
    WAIT_FOR(fixture->saved);
    g_assert_false(is_as_read(fixture, number, read));
    g_assert_true(guest_documents_check_revision(fixture->documents, number, nothing, NULL));
}

static gboolean is_stored_as(const Fixture *fixture, int number, const char *native)
{
    g_autoptr(json_t) guest = guest_documents_find(fixture->documents, number);
    return g_str_equal(wire_get_string(guest, "native", ""), native);
}

static int rename_container(Fixture *fixture, const char *from, const char *to)
{
    guest_ledger_remove_report(ledger_of(fixture), from);
    return report(fixture, to, "stopped", "directory");
}

/* A rename is undone while its write is still in progress. */
static void test_rename_undone(Fixture *fixture, gconstpointer data)
{
    int number = report(fixture, "old", "stopped", "directory");
    WAIT_FOR(is_written(fixture, number));

    g_assert_cmpint(rename_container(fixture, "old", "new"), ==, number);
    g_assert_cmpint(rename_container(fixture, "new", "old"), ==, number);
    int later = number_of(fixture, "later");
    WAIT_FOR(is_written(fixture, later));
    g_assert_cmpint(fixture->renumbered, ==, 0);
    WAIT_FOR(is_stored_as(fixture, number, "old"));
    g_assert_true(is_written(fixture, number));
    g_assert_cmpint(guest_documents_get_vmid(fixture->documents, "new"), ==, 0);
}

/* The agent has restarted during a rename, and the record of the one before arrives late. */
static void test_rename_ahead_of_store(Fixture *fixture, gconstpointer data)
{
    static const char late[] = "{\"kind\":\"vm\",\"native\":\"second\",\"node\":\"node1\"}";
    g_assert_cmpint(number_of(fixture, "first"), ==, 100);
    WAIT_FOR(is_written(fixture, 100));

    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/100", late, strlen(late));
    store_commit(fixture->store, transaction, NULL, NULL);

    fixture->work = GUEST_WORK_REDEFINES;
    guest_ledger_remove_report(ledger_of(fixture), "first");
    guest_ledger_expect_rename(ledger_of(fixture), 100, "third");
    g_assert_cmpint(number_of(fixture, "third"), ==, 100);

    WAIT_FOR(fixture->renumbered ||
             (is_written(fixture, 100) && is_stored_as(fixture, 100, "third")));
    g_assert_cmpint(fixture->renumbered, ==, 0);
}

/* The agent has restarted after a rename, and sees the guest before its store has caught up. */
static void check_late_record(Fixture *fixture, const char *late)
{
    g_assert_cmpint(number_of(fixture, "old"), ==, 100);
    WAIT_FOR(is_written(fixture, 100));
    close_all(fixture);
    open_all(fixture);

    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, "guest/100", late, strlen(late));
    store_commit(fixture->store, transaction, NULL, NULL);
    g_assert_cmpint(number_of(fixture, "new"), ==, 101);
    g_assert_cmpint(number_of(fixture, "later"), ==, 102);

    WAIT_FOR(is_written(fixture, 102));
    WAIT_FOR(guest_documents_number_is_free(fixture->documents, 101));
    WAIT_FOR(is_written(fixture, 100));
    g_assert_cmpint(fixture->renumbered, ==, 100);
    g_assert_cmpint(number_of(fixture, "new"), ==, 100);
    g_assert_cmpuint(count_all(fixture), ==, 2);
}

static void test_late_rename(Fixture *fixture, gconstpointer data)
{
    check_late_record(fixture, "{\"kind\":\"vm\",\"native\":\"new\",\"node\":\"node1\"}");
}

static void test_late_announcement(Fixture *fixture, gconstpointer data)
{
    check_late_record(
        fixture,
        "{\"kind\":\"vm\",\"native\":\"old\",\"next_native\":\"new\",\"node\":\"node1\"}");
}

static void store_remote_guests(Fixture *fixture, int first, int count)
{
    StoreTransaction *transaction = store_transaction_new();
    for (int number = first; number < first + count; number++) {
        g_autofree char *path = g_strdup_printf("guest/%d", number);
        g_autofree char *text =
            g_strdup_printf("{\"kind\":\"vm\",\"native\":\"%d\",\"node\":\"node2\"}", number);
        store_transaction_put(transaction, path, text, strlen(text));
    }
    store_commit(fixture->store, transaction, NULL, NULL);
    WAIT_FOR(store_count_pending_transactions(fixture->store) == 0);
}

/* Other nodes' guests cause no work. The times are shown, but not judged. */
static void test_large_cluster(Fixture *fixture, gconstpointer data)
{
    enum { OWN = 500, ALL = 10000 };
    for (int i = 0; i < OWN; i++) {
        g_autofree char *native = g_strdup_printf("/ct%d", i);
        note_report(fixture, native, "stopped", native + 1);
    }
    guest_documents_reconcile(fixture->documents, FALSE);
    WAIT_FOR(count_all(fixture) == OWN && g_hash_table_size(ledger_of(fixture)->writing) == 0);

    const int passes = fixture->passes;
    for (int i = OWN; i < ALL; i += OWN)
        store_remote_guests(fixture, GUEST_NUMBER_MIN + i, OWN);
    g_assert_cmpuint(g_hash_table_size(ledger_of(fixture)->records), ==, ALL);
    g_assert_cmpint(fixture->passes, ==, passes);

    const clock_t began = clock();
    g_assert_cmpint(report(fixture, "/ct7", "running", "ct7"), ==, 107);
    const clock_t changed = clock();
    g_assert_cmpint(report(fixture, "/new", "running", "new"), ==, GUEST_NUMBER_MIN + ALL);
    g_test_message("CPU time: %ld us for a changed guest, %ld us for a new one",
                   (long)(changed - began), (long)(clock() - changed));
    g_assert_cmpuint(store_count_pending_transactions(fixture->store), ==, 2);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
#define ADD(name, function)                                                                    \
    g_test_add("/guest-documents/" name, Fixture, NULL, set_up, function, tear_down)
    ADD("many", test_many);
    ADD("large-cluster", test_large_cluster);
    ADD("forgotten", test_forgotten);
    ADD("waiting-rules", test_waiting_rules);
    ADD("taken", test_taken);
    ADD("given-twice", test_given_twice);
    ADD("stale-state", test_stale_state);
    ADD("moves", test_moves);
    ADD("rename-undone", test_rename_undone);
    ADD("rename-ahead-of-store", test_rename_ahead_of_store);
    ADD("late-rename", test_late_rename);
    ADD("late-announcement", test_late_announcement);
    ADD("handed-over", test_handed_over);
    ADD("unseen", test_unseen);
    ADD("words", test_words);
    ADD("words/at-once", test_words_at_once);
    ADD("words/starting", test_words_while_it_starts);
    ADD("as-read", test_as_read);
    return g_test_run();
}
