#include "agent/guest/recovery/site_marks.h"

#include "agent/guest/inventory/guests_private.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "backend/base/error.h"
#include "backend/guest/spec/traits.h"
#include "backend/site/record.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/remedy.h"

struct GuestSiteMarks {
    GuestTable *table;
    void (*changed)(GuestTable *table);
    guint watch, sites_watch;
    GHashTable *by_number; /* of json_t */
    json_t *owners;        /* UUID -> the other site that owns it; NULL: to be read */
};

/* ---- the guests that other sites own ---- */

static gboolean claims_guest(SiteClaim claim)
{
    return site_claim_has_copy(claim) || claim.standing == SITE_DUE;
}

static gboolean is_owned_by_other(SiteClaim own, SiteClaim other)
{
    if (claims_guest(own))
        return FALSE;

    /* It was handed over, and the other site has yet to answer. */
    if (own.generation > MAX(other.generation, 1))
        return TRUE;
    return claims_guest(other) && other.standing != SITE_GONE;
}

static void add_guests_of_site(const Store *store, const char *site, json_t *owners)
{
    g_autoptr(json_t) own = site_document_read(store, site, "/own");
    g_autoptr(json_t) other = site_document_read(store, site, "/other");
    g_autoptr(json_t) keys = json_object();
    (void)json_object_update(keys, json_object_get(own, "guests"));
    (void)json_object_update(keys, json_object_get(other, "guests"));

    JSON_MEMBERS (uuid, unused, keys)
        if (is_owned_by_other(site_record_get_claim(own, uuid),
                              site_record_get_claim(other, uuid)))
            wire_set_string(owners, uuid, site);
}

static const json_t *get_owners(const GuestTable *table)
{
    GuestSiteMarks *self = table->site_marks;
    if (self->owners)
        return self->owners;

    self->owners = json_object();
    g_autoptr(json_t) sites = site_list_names(table->agent->store);
    STRINGS_EACH (site, wire_strings_from_json(sites))
        add_guests_of_site(table->agent->store, site, self->owners);
    return self->owners;
}

static const char *find_owner_of_uuid(const GuestTable *table, const char *uuid)
{
    if (!uuid)
        return NULL;

    g_autofree char *key = g_ascii_strdown(uuid, -1);
    return wire_get_string(get_owners(table), key, NULL);
}

static const char *find_owner_of_guest(const GuestTable *table, int number)
{
    if (json_object_size(get_owners(table)) == 0)
        return NULL;

    GuestKind kind;
    const char *native = guest_table_get_uuid_or_path(table, number, &kind);
    const Guest *guest = native ? guest_table_find_by_uuid_or_path(table, native) : NULL;
    if (!guest || guest->driver->native_is_unique)
        return find_owner_of_uuid(table, native);
    return find_owner_of_uuid(table, guest_traits(guest->summary->traits).uuid);
}

static void on_site_changed(const char *path, const StoreDocument *document, guint64 revision,
                            gpointer user)
{
    GuestSiteMarks *self = user;
    wire_json_unref_and_set(&self->owners, NULL);
}

static gboolean refuse_foreign(const char *name, const char *site, GError **error)
{
    return wire_fail_remedy(
        error, REMEDY("cluster.site_show", "site", site), WIRE_ERROR_STATE, NULL,
        "%s is held: it has the UUID of a guest that site %s owns, and would run at both "
        "sites. Delete it and hand that guest over from there, or run a clone of it",
        name, site);
}

gboolean guest_site_check_uuid(const GuestTable *table, const char *uuid, const char *name,
                               GError **error)
{
    const char *site = find_owner_of_uuid(table, uuid);
    if (!site)
        return TRUE;

    return refuse_foreign(name, site, error);
}

/* ---- the marks ---- */

/* Returns whether the mark has changed. */
static gboolean index_document(GuestSiteMarks *self, const char *path,
                               const StoreDocument *document)
{
    const char *rest;
    gpointer number = GINT_TO_POINTER(guest_store_path_parse(path, &rest));
    if (!number || !g_str_equal(rest, "/gantry"))
        return FALSE;

    g_autoptr(json_t) metadata = document ? document_parse(document->content) : NULL;
    const SiteMark mark = site_mark_of(metadata);
    if (!mark.site)
        return g_hash_table_remove(self->by_number, number);
    if (json_equal(mark.json, g_hash_table_lookup(self->by_number, number)))
        return FALSE;

    g_hash_table_insert(self->by_number, number, json_incref(mark.json));
    return TRUE;
}

static void on_document_changed(const char *path, const StoreDocument *document,
                                guint64 revision, gpointer user)
{
    GuestSiteMarks *self = user;
    if (index_document(self, path, document))
        self->changed(self->table);
}

GuestSiteMarks *guest_site_marks_new(GuestTable *table, void (*changed)(GuestTable *table))
{
    Store *store = table->agent->store;
    GuestSiteMarks *self = g_new(GuestSiteMarks, 1);
    *self =
        (GuestSiteMarks){.table = table,
                         .changed = changed,
                         .by_number = g_hash_table_new_full(NULL, NULL, NULL, wire_json_free)};

    DOCUMENT_EACH (document, store, GUEST_DOCUMENTS_FOLDER)
        (void)index_document(self, document->path, document);
    self->watch = store_watch(store, GUEST_DOCUMENTS_FOLDER, on_document_changed, self, NULL);
    self->sites_watch = store_watch(store, SITE_FOLDER, on_site_changed, self, NULL);
    return self;
}

void guest_site_marks_free(GuestSiteMarks *marks)
{
    store_unwatch(marks->table->agent->store, marks->watch);
    store_unwatch(marks->table->agent->store, marks->sites_watch);
    json_decref(marks->owners);
    g_hash_table_unref(marks->by_number);
    g_free(marks);
}

GHashTable *guest_site_marks_get_all(const GuestTable *table)
{
    return table->site_marks->by_number;
}

SiteMark guest_site_mark_get(const GuestTable *table, int number)
{
    return site_mark(
        g_hash_table_lookup(table->site_marks->by_number, GINT_TO_POINTER(number)));
}

gboolean guest_site_marks_are_empty(const GuestTable *table)
{
    return g_hash_table_size(table->site_marks->by_number) == 0 &&
           json_object_size(get_owners(table)) == 0;
}

/* ---- the holds ---- */

const char *guest_site_hold_get_site(const GuestTable *table, int number)
{
    const char *marked = guest_site_mark_get(table, number).site;
    return marked ? marked : find_owner_of_guest(table, number);
}

static gboolean is_exempt(const GuestTable *table, int number)
{
    g_autoptr(json_t) metadata = guest_documents_read_metadata(table->documents, number);
    return guest_autostart_params(metadata).without_quorum;
}

SiteHold guest_site_hold_get(const GuestTable *table, int number)
{
    const Agent *agent = table->agent;
    const SiteMark mark = guest_site_mark_get(table, number);
    if (!mark.site)
        return find_owner_of_guest(table, number) ? SITE_HOLD_FOREIGN : SITE_HOLD_NONE;

    const gboolean is_protected = g_str_equal(mark.state, SITE_MARK_PROTECTED);
    if (!site_exists(agent->store, mark.site))
        return is_protected ? SITE_HOLD_NONE : SITE_HOLD_UNPAIRED;

    if (g_str_equal(mark.state, SITE_MARK_LEAVING))
        return SITE_HOLD_LEAVING;
    if (g_str_equal(mark.state, SITE_MARK_ARRIVING))
        return SITE_HOLD_ARRIVING;
    if (!is_protected)
        return SITE_HOLD_ORIGINAL;

    if (site_node_is_informed(agent->store, mark.site, agent->node) || is_exempt(table, number))
        return SITE_HOLD_NONE;
    return SITE_HOLD_UNREAD;
}

gboolean guest_site_hold_is_lasting(const GuestTable *table, int number)
{
    const SiteHold hold = guest_site_hold_get(table, number);
    return hold != SITE_HOLD_NONE && hold != SITE_HOLD_UNREAD;
}

gboolean guest_site_hold_check(const GuestTable *table, const Guest *guest, SiteHold least,
                               GError **error)
{
    const SiteHold hold = guest_site_hold_get(table, guest->number);
    const char *site = guest_site_hold_get_site(table, guest->number);
    const char *id = guest->id, *name = guest->summary->name;

    switch (hold >= least ? hold : SITE_HOLD_NONE) {
    case SITE_HOLD_NONE:
        break;
    case SITE_HOLD_UNREAD:
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s %s does not start by itself until the record of site %s is read, "
                         "as that site may have recovered it",
                         id, name, site);
    case SITE_HOLD_UNPAIRED:
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s %s does not start by itself, as site %s has taken it over. Delete "
                         "it, or keep both with 'gantry guest autostart %s on'",
                         id, name, site, id);
    case SITE_HOLD_ARRIVING:
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s %s is held until it is restored from the backup of site %s", id,
                         name, site);
    case SITE_HOLD_LEAVING:
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s %s is held for its handover to site %s: cancel that task first",
                         id, name, site);
    case SITE_HOLD_ORIGINAL:
        return wire_fail_remedy(
            error, REMEDY("cluster.site_show", "site", site), WIRE_ERROR_STATE, NULL,
            "%s %s is held: site %s has taken it over, and this is its old copy. Hand it back "
            "from there, read its data in a clone, or take it back as it was with 'gantry "
            "cluster site-recover %s --originals --guests %s'",
            id, name, site, site, name);
    case SITE_HOLD_FOREIGN:
        return refuse_foreign(name, site, error);
    }
    return TRUE;
}
