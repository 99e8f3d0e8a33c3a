/* The guest table's access to the store: numbers, owners and metadata. */
#include "agent/cluster/cluster.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/missing.h"
#include "agent/guest/inventory/named.h"
#include "agent/history/history.h"
#include "agent/store/document.h"
#include "agent/store/retired.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <string.h>

const GuestLedger *guest_table_get_ledger(const GuestTable *table)
{
    return table->documents->ledger;
}

void guest_table_recall_held(GuestTable *table, int number, const char *native)
{
    guest_ledger_recall_held(guest_documents_open_ledger(table->documents), number, native);
}

void guest_table_expect_rename(GuestTable *table, const char *id, const char *to)
{
    GuestLedger *ledger = guest_documents_open_ledger(table->documents);
    if (guest_ledger_expect_rename(ledger, guest_number_in_id(id), to))
        guest_documents_reconcile(table->documents, FALSE);
}

GHashTable *guest_table_reserved_numbers(const GuestTable *table)
{
    GHashTable *numbers = guest_numbers_still_referenced(table->agent->store);
    /* Only firewall rules are stored before their guest exists. */
    DOCUMENT_EACH (document, table->agent->store, GUEST_DOCUMENTS_FOLDER) {
        const char *rest;
        int number = guest_store_path_parse(document->path, &rest);
        if (number && g_str_equal(rest, "/gantry") &&
            guest_documents_number_is_free(table->documents, number))
            g_hash_table_add(numbers, GINT_TO_POINTER(number));
    }
    return numbers;
}

json_t *guest_table_retired_numbers(const GuestTable *table)
{
    return guest_documents_list_retired(table->documents);
}

json_t *guest_table_list_former_volumes(const GuestTable *table, const json_t *guests)
{
    json_t *paths = json_array();
    JSON_EACH (guest, guests) {
        const int number = guest_number_in_id(wire_get_string(guest, "id", ""));
        g_autofree char *text =
            guest_documents_dup_text(table->documents, number, GUEST_FORMER_VOLUMES);
        SPLIT_EACH (path, text, "\n")
            if (*path)
                wire_array_add(paths, path);
    }
    return paths;
}

const char *guest_table_get_uuid_or_path(const GuestTable *table, int number, GuestKind *kind)
{
    const GuestClaim *claim = guest_ledger_get_claim(table->documents->ledger, number);
    if (!claim)
        return NULL;

    *kind = claim->entry.kind;
    return claim->entry.native;
}

void guest_table_prune(GuestTable *table)
{
    guest_documents_prune(table->documents);
}

void guest_table_expect_incoming_guest(GuestTable *table, GuestKind kind, int number,
                                       const char *native, const char *name)
{
    const GuestEntry guest = {.number = number, .kind = kind, .native = native, .name = name};
    GuestLedger *ledger = guest_documents_open_ledger(table->documents);
    if (guest_ledger_expect_arrival(ledger, &guest))
        guest_documents_reconcile(table->documents, FALSE);
}

void guest_table_claim_for_this_node(GuestTable *table, const char *id)
{
    GuestLedger *ledger = guest_documents_open_ledger(table->documents);
    if (guest_ledger_take(ledger, guest_number_in_id(id)))
        guest_documents_reconcile(table->documents, FALSE);
}

void guest_table_forget_guest_number(GuestTable *table, const char *id)
{
    GuestLedger *ledger = guest_documents_open_ledger(table->documents);
    if (guest_ledger_release(ledger, guest_number_in_id(id)))
        guest_documents_reconcile(table->documents, FALSE);
}

void guest_table_set_lost_nodes(GuestTable *table, GHashTable *nodes)
{
    lost_guests_set_unreachable_nodes(table->lost, nodes);
}

/* Returns `all`. A guest whose node has left, or that is missing, gets the state
 * "left" or "missing", and its stale state moves to "last_state". */
static json_t *mark_absent_guests(const GuestTable *table, json_t *all)
{
    g_autoptr(json_t) intact = json_object(); /* set of members that miss no guest */
    JSON_EACH (guest, all) {
        const char *home = wire_get_string(guest, "node", "");
        if (json_object_get(intact, home))
            continue;

        const gboolean has_left = cluster_manager_node_has_left(table->agent->cluster, home);
        if (!has_left && !guest_is_missing(table->agent, home, NULL)) {
            wire_set_boolean(intact, home, TRUE);
            continue;
        }

        if (!has_left &&
            !guest_is_missing(table->agent, home, wire_get_string(guest, "id", "")))
            continue;
        json_object_set(guest, "last_state", json_object_get(guest, "state"));
        json_object_set_new(guest, "state", json_string(has_left ? "left" : "missing"));
    }
    return all;
}

json_t *guest_table_list_cluster_guests(const GuestTable *table, const char *node)
{
    return mark_absent_guests(table, guest_documents_list(table->documents, node));
}

json_t *guest_table_list_named_guests(const GuestTable *table, const char *node,
                                      const json_t *words)
{
    return mark_absent_guests(table, guest_documents_list_named(table->documents, node, words));
}

void guest_table_remove_orphan(GuestTable *table, const char *id)
{
    const GuestClaim *claim =
        guest_ledger_get_claim(table->documents->ledger, guest_number_in_id(id));
    if (claim && claim->phase == CLAIM_OWNED && !claim->is_present)
        guest_table_remove_records(table, id);
    else
        guest_documents_remove_for_orphan(table->documents, guest_number_in_id(id));
}

char *guest_table_remote_definition(const GuestTable *table, const char *text, char **node)
{
    int number = guest_documents_find_remote_guest(table->documents, text, node);
    return guest_documents_dup_text(table->documents, number, "/definition");
}

const GuestDriver *guest_table_driver_of_remote_guest(const GuestTable *table, const char *text)
{
    g_autofree char *node = NULL;
    int number = guest_documents_find_remote_guest(table->documents, text, &node);
    g_autoptr(json_t) guest = guest_documents_find(table->documents, number);
    return guest_driver_for_guest_id(wire_get_string(guest, "id", ""));
}

gboolean guest_table_number_is_free(const GuestTable *table, int number)
{
    return guest_documents_number_is_free(table->documents, number);
}

void guest_set_error_number_in_use(int number, GError **error)
{
    wire_error_set_field(error, WIRE_ERROR_STATE, "number",
                         "a guest with the number %d already exists", number);
}

static gboolean check_name_and_number(const GuestTable *table, GuestKind kind, const char *name,
                                      int number, GError **error)
{
    HASH_EACH (const Guest, guest, table->by_native)
        if (guest->summary->kind == kind && g_strcmp0(guest->summary->name, name) == 0)
            return wire_fail_field(error, WIRE_ERROR_STATE, "name", "%s is named %s already",
                                   guest->id, name);

    if (number && !guest_documents_number_is_free(table->documents, number)) {
        guest_set_error_number_in_use(number, error);
        return FALSE;
    }
    return TRUE;
}

/* A missing guest may only be out of reach, so its records never go as a side effect. */
static gboolean check_native_is_unclaimed(const GuestTable *table, const char *native,
                                          const char *name, GError **error)
{
    const GuestClaim *claim = guest_ledger_find_claim(table->documents->ledger, native);
    if (!claim)
        return TRUE;

    const GuestEntry *other = &claim->entry;
    g_autofree char *id = g_strdup_printf("%s/%d", guest_kind_name(other->kind), other->number);
    if (claim->is_missing)
        return wire_fail_remedy(
            error, REMEDY("guest.delete", "guest", id, "node", table->agent->node),
            WIRE_ERROR_BUSY, "name",
            "%s %s is missing on %s, and its records still hold its place. If it is gone for "
            "good, run 'gantry guest delete %s --confirm %s'; its backups stay",
            id, other->name, table->agent->node, id, other->name);
    if (!*other->state)
        return wire_fail_field(error, WIRE_ERROR_BUSY, "name",
                               "another guest named %s is being created", name);

    return wire_fail_field(
        error, WIRE_ERROR_BUSY, "name",
        "%s would have the UUID or directory of %s %s: see 'gantry cluster guests'", name, id,
        other->name);
}

gboolean guest_table_check_claim(const GuestTable *table, GuestKind kind, int number,
                                 const char *native, const char *name, GError **error)
{
    if (!check_name_and_number(table, kind, name, number, error))
        return FALSE;
    return check_native_is_unclaimed(table, native, name, error);
}

gboolean guest_table_claim_number(GuestTable *table, GuestKind kind, int number,
                                  const char *native, const char *name,
                                  GuestDocumentsClaimed claimed, gpointer user, GError **error)
{
    if (!guest_table_check_claim(table, kind, number, native, name, error))
        return FALSE;

    guest_documents_claim_number(table->documents, kind, number, native, name, claimed, user);

    /* The number may be that of a deleted guest, which is not coming back. */
    const int given = guest_documents_get_vmid(table->documents, native);
    g_autofree char *id = g_strdup_printf("%s/%d", guest_kind_name(kind), given);
    g_hash_table_remove(table->departed, id);
    return TRUE;
}

char *guest_table_get_snapshot_records(const GuestTable *table, int number)
{
    return guest_documents_dup_text(table->documents, number, "/snapshots");
}

char *guest_table_get_guest_file_paths(const GuestTable *table, int number)
{
    return guest_documents_dup_text(table->documents, number, "/files");
}

void guest_table_remove_records(GuestTable *table, const char *id)
{
    const int number = guest_number_in_id(id);
    if (!number)
        return;
    guest_documents_remove(table->documents, number);
    metrics_history_remove_guest(table->agent->history, id);
}

void guest_table_forget_departed_guest(GuestTable *table, const char *native, int number)
{
    int given = guest_documents_get_vmid(table->documents, native);
    if (given != number)
        guest_documents_remove(table->documents, given);
    else if (guest_ledger_release(table->documents->ledger, number))
        guest_documents_reconcile(table->documents, FALSE);
}

json_t *guest_table_get_metadata(const GuestTable *table, const Guest *guest)
{
    return guest_documents_read_metadata(table->documents, guest->number);
}

guint64 guest_table_document_revision(const GuestTable *table, const Guest *guest)
{
    return guest_documents_revision(table->documents, guest->number);
}

/* ---- searching by notes, description and MAC address ---- */

enum { MAC_LENGTH = 17, LINE_SHOWN = 120 /* in characters */ };

static json_t *find_line(const char *text, const char *folded)
{
    SPLIT_EACH (line, text, "\n") {
        g_autofree char *candidate = g_utf8_casefold(line, -1);
        if (!strstr(candidate, folded))
            continue;

        g_autofree char *shown =
            g_utf8_substring(line, 0, MIN(g_utf8_strlen(line, -1), LINE_SHOWN));
        return wire_json_string_new(shown);
    }
    return NULL;
}

/* Returns the digits of 52:54:00, 52-54-00 or 5254.00 in lower case; "" for any other text. */
static char *mac_digits(const char *text)
{
    GString *digits = g_string_new(NULL);
    if (!text[strspn(text, "0123456789abcdefABCDEF:-.")])
        for (const char *c = text; *c; c++)
            if (g_ascii_isxdigit(*c))
                g_string_append_c(digits, g_ascii_tolower(*c));
    return g_string_free(digits, FALSE);
}

/* Searches the text for libvirt's and LXC's MAC keys: parsing every definition is too slow. */
static json_t *find_mac(const GuestTable *table, int number, const char *digits)
{
    static const char *const keys[] = {"<mac address", ".hwaddr"};
    g_autofree char *definition =
        guest_documents_dup_text(table->documents, number, "/definition");

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++)
        for (const char *at = definition; at && (at = strstr(at, keys[i]));) {
            at += strlen(keys[i]);
            g_autofree char *mac = g_strndup(at + strspn(at, " \t='\""), MAC_LENGTH);
            g_autofree char *candidate = mac_digits(mac);
            if (strstr(candidate, digits))
                return wire_json_string_new(mac);
        }
    return NULL;
}

json_t *guest_table_search_notes_and_macs(const GuestTable *table, const char *node,
                                          const char *text)
{
    enum { DIGITS_MIN = 4 }; /* fewer digits of a MAC address would match by chance */
    g_autoptr(json_t) all = guest_table_list_cluster_guests(table, node);
    g_autofree char *folded = g_utf8_casefold(text, -1), *digits = mac_digits(text);

    json_t *found = json_array();
    JSON_EACH (guest, all) {
        const int number = guest_number_in_id(wire_get_string(guest, "id", ""));
        if (!number)
            continue;

        g_autoptr(json_t) metadata = guest_documents_read_metadata(table->documents, number);
        json_t *match = find_line(wire_get_string(metadata, "description", ""), folded);
        if (!match)
            match = find_line(wire_get_string(metadata, "notes", ""), folded);
        if (!match && strlen(digits) >= DIGITS_MIN)
            match = find_mac(table, number, digits);
        if (json_object_set_new(guest, "match", match) == 0)
            json_array_append(found, guest);
    }
    return found;
}
