#include "agent/guest/configure.h"

#include "agent/guest/creation.h"
#include "agent/guest/tasks.h"
#include "backend/guest/cloud_init.h"
#include "backend/guest/disks.h"
#include "backend/guest/fields.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "backend/wire/method.h"

#include <crypt.h>
#include <string.h>

typedef GuestCreation Work;

/* The record has a hash only; SHA-512 is what cloud-init of every release knows. */
static gboolean hash_password(json_t *params, GError **error)
{
    const char *password = wire_get_string(params, "password", NULL);
    char salt[CRYPT_GENSALT_OUTPUT_SIZE];
    struct crypt_data *data = g_new0(struct crypt_data, 1);
    const char *hash = password && crypt_gensalt_rn("$6$", 0, NULL, 0, salt, sizeof salt)
                           ? crypt_rn(password, salt, data, sizeof *data)
                           : NULL;
    if (hash)
        json_object_set_new(params, "password", json_string(hash));
    else if (password)
        wire_error_set_field(error, WIRE_ERROR_FAILED, "password",
                             "the password can't be hashed: %s", g_strerror(errno));
    memset(data, 0, sizeof *data);
    g_free(data);
    return hash || !password;
}

/* A wrong key shows only when the guest lets nobody in. The message does not repeat the line,
 * which may be part of a private key. For the format see sshd(8), AUTHORIZED_KEYS FILE FORMAT.
 */
static gboolean check_keys(const json_t *keys, GError **error)
{
    static const char line[] =
        "^\\s*(#|$)|(^|\\s)(ssh|ecdsa|sk|rsa|webauthn)-[\\w@.-]+\\s+AAAA";
    for (size_t i = 0; i < json_array_size(keys); i++) {
        if (g_regex_match_simple(line, json_string_value(json_array_get(keys, i)), 0, 0))
            continue;
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "sshkeys",
            "SSH key %zu is no public key: give a line such as 'ssh-ed25519 "
            "AAAA...', or the path of a .pub file that begins with /, ./ or ~/",
            i + 1);
    }
    return TRUE;
}

/* Tools send back the stars that they have read, and some send a hash already. */
gboolean guest_configure_prepare(json_t *params, GError **error)
{
    const char *password = wire_get_string(params, "password", "");
    gboolean hashed = g_regex_match_simple(
        "^\\$[56y](\\$[./=A-Za-z0-9]+){1,2}\\$[./A-Za-z0-9]{43,86}$", password, 0, 0);
    if (strcmp(password, GUEST_PASSWORD_HIDDEN) == 0)
        (void)json_object_del(params, "password");
    return guest_fields_check_addresses(params, error) &&
           check_keys(json_object_get(params, "sshkeys"), error) &&
           (hashed || hash_password(params, error));
}

json_t *guest_configure_pending(const json_t *saved, const json_t *now)
{
    g_autoptr(json_t) both = json_copy((json_t *)(gintptr)saved);
    json_t *pending = json_object(), *unused;
    const char *name;
    (void)json_object_update(both, (json_t *)(gintptr)now);
    json_object_foreach(both, name, unused)
    {
        json_t *value = json_object_get(now, name);
        if (!json_equal(value, json_object_get(saved, name)))
            json_object_set(pending, name, value ? value : json_null());
    }
    return pending;
}

static json_t *read_fields(const Work *work, gboolean saved, GError **error)
{
    return work->driver->fields(&work->settings, work->request->native, saved, error);
}

/* ---- from parameters to a change ---- */

static gboolean is_field(const char *parameter)
{
    static const char *const others[] = {"guest", "digest", "revert", "unset",
                                         "seed",  "nic",    "disk",   NULL};
    return !g_strv_contains(others, parameter);
}

/* Gives a field that is taken away the value that a new guest has. */
static gboolean put_unset(json_t *changes, const char *name, GError **error)
{
    const char *base = guest_field_base(name);
    const WireParameter *row = wire_parameter_find(wire_method_find("guest.configure"), base);
    if (!row || !is_field(base) || strcmp(base, "mac") == 0)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "unset",
                               "'%s' is no field that can be taken away", name);
    gboolean usual = row->initial && strcmp(base, "bridge") != 0;
    json_object_set_new(
        changes, name, usual ? wire_parameter_from_text(row, row->initial, NULL) : json_null());
    return TRUE;
}

static gboolean put_reverted(const Work *work, json_t *changes, GError **error)
{
    const json_t *names = json_object_get(work->request->params, "revert");
    g_autoptr(json_t) now = names ? read_fields(work, FALSE, error) : json_object();
    for (size_t i = 0; now && i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        json_t *value = json_object_get(now, name);
        if (value)
            json_object_set(changes, name, value);
        else if (!put_unset(changes, name, error))
            return FALSE;
    }
    return now != NULL;
}

/* prefix: "net1." of the device that the parameters are about, or "". */
static json_t *read_changes(const Work *work, const char *prefix, GError **error)
{
    const json_t *params = work->request->params, *unset = json_object_get(params, "unset");
    g_autoptr(json_t) changes = json_object();
    const char *parameter;
    json_t *value;
    for (size_t i = 0; i < json_array_size(unset); i++) {
        g_autofree char *name =
            g_strconcat(prefix, json_string_value(json_array_get(unset, i)), NULL);
        if (!put_unset(changes, name, error))
            return NULL;
    }
    json_object_foreach((json_t *)(gintptr)params, parameter, value)
    {
        g_autofree char *name = g_strconcat(prefix, parameter, NULL);
        if (is_field(parameter))
            json_object_set(changes, name, value);
    }
    return put_reverted(work, changes, error) ? g_steal_pointer(&changes) : NULL;
}

/* To write these once more would cost a VM its firmware's variables or its chipset's version.
 */
static void drop_unchanged(json_t *changes, const json_t *before)
{
    for (const WireParameter *row = wire_method_find("guest.configure")->parameters; row->name;
         row++) {
        const json_t *wanted = json_object_get(changes, row->name);
        const json_t *there = json_object_get(before, row->name);
        if (row->disturbs &&
            (json_equal(wanted, there) || (json_is_null(wanted) && json_is_false(there))))
            (void)json_object_del(changes, row->name);
    }
}

/* ---- cloud-init's seed ---- */

/* The first disk of that kind; its name stays NULL when the guest has none. */
static gboolean find_first(const Work *work, const char *kind, GuestDisk *disk, GError **error)
{
    const GuestDisks *disks = work->driver->disks;
    g_autoptr(json_t) list = disks->list(&work->settings, work->request->native, error);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        if (strcmp(wire_get_string(one, "kind", ""), kind) == 0)
            return disks->find(&work->settings, work->request->native,
                               wire_get_string(one, "disk", ""), disk, error);
    }
    return list != NULL;
}

static gboolean renew_seed(Work *work, const GuestDisk *old, const json_t *fields,
                           GError **error)
{
    const char *native = work->request->native;
    const GuestDisks *disks = work->driver->disks;
    g_auto(GuestDisk) first = {0};
    g_autoptr(json_t) wish = json_pack("{s:s}", "bus", "scsi");
    g_autofree char *name = NULL;
    if (!find_first(work, "disk", &first, error))
        return FALSE;
    const char *home =
        guest_volumes_home(work->volumes.catalog, old->name ? &old->address : &first.address);
    if (!guest_creation_seed(work, wire_get_string(work->request->params, "seed", home), fields,
                             error))
        return FALSE;
    json_t *noted = json_object_get(work->volumes.note, "volumes");
    if (old->name)
        g_free(guest_volumes_name(work->volumes.catalog, &old->address, noted));
    if (!job_note(work->job, work->volumes.note, error) ||
        !(old->name ? disks->insert(&work->settings, native, old->name, work->addresses,
                                    work->job, error)
                    : disks->attach(&work->settings, native, work->list, wish, work->job, &name,
                                    error)))
        return FALSE;
    json_array_remove(noted, 0); /* the new one, which is in use */
    job_log(work->job,
            "cloud-init sets the system up anew at its next boot, with new SSH host keys");
    return guest_volumes_release(work->request, work->volumes.note, work->job, error);
}

/* What tells one seed from another; it has no secret in it. */
static json_t *seed_instance(const Work *work, const json_t *fields)
{
    g_autoptr(json_t) files =
        cloud_init_files(work->request->name, work->request->native, fields);
    return json_incref(json_object_get(files, "meta-data"));
}

/* before: the instance as it was, or NULL when the seed is written in any case. */
static gboolean follow_with_seed(Work *work, const json_t *before, GError **error)
{
    g_auto(GuestDisk) old = {0};
    g_autoptr(json_t) fields = read_fields(work, TRUE, error);
    g_autoptr(json_t) instance = fields ? seed_instance(work, fields) : NULL;
    if (!fields || json_equal(before, instance))
        return fields != NULL;
    if (!find_first(work, "seed", &old, error))
        return FALSE;
    return (before && !old.name && !guest_fields_tell_inside(fields)) ||
           renew_seed(work, &old, fields, error);
}

/* ---- the tasks ---- */

static json_t *tell_pending(const Work *work, const json_t *changes)
{
    g_autoptr(json_t) saved = read_fields(work, TRUE, NULL),
                      now = read_fields(work, FALSE, NULL);
    g_autoptr(json_t) all = saved && now ? guest_configure_pending(saved, now) : NULL;
    json_t *pending = json_array(), *value;
    const char *name;
    json_object_foreach((json_t *)(gintptr)changes, name, value)
    {
        gboolean waits = json_object_get(all, name) != NULL;
        if (waits)
            json_array_append_new(pending, wire_string(name));
        job_log(work->job, "%s: %s", name, waits ? "from the next start on" : "is set");
    }
    return json_pack("{s:o}", "pending", pending);
}

static gboolean change(Work *work, const json_t *before, json_t *changes, json_t **result,
                       GError **error)
{
    drop_unchanged(changes, before);
    g_autoptr(json_t) params = json_pack("{s:O}", "changes", changes), unused = NULL;
    g_autoptr(json_t) instance = seed_instance(work, before);
    gboolean seeded = work->driver->seeded;
    gboolean anew = json_object_get(work->request->params, "seed") != NULL;
    json_object_set(work->volumes.note, "seed", instance);
    if ((seeded && !job_note(work->job, work->volumes.note, error)) ||
        !work->driver->act(&work->settings, work->request->native, GUEST_ACT_CONFIGURE, params,
                           work->job, &unused, error) ||
        (seeded && (!follow_with_seed(work, anew ? NULL : instance, error) ||
                    !job_note(work->job, NULL, error))))
        return FALSE;
    *result = tell_pending(work, changes);
    return TRUE;
}

static char *find_prefix(const json_t *params, GError **error)
{
    const char *card = wire_get_string(params, "nic", NULL);
    const char *device = wire_get_string(params, "disk", card);
    g_autofree char *prefix = device ? g_strconcat(device, ".", NULL) : g_strdup("");
    if (!card)
        return g_steal_pointer(&prefix);
    if (guest_field_card(prefix) >= 0)
        return g_strdup(guest_field_of_card(guest_field_card(prefix), ""));
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "nic",
                                "'%s' is no network card: they are net0 to net%d", card,
                                GUEST_CARDS_MAX - 1);
}

static char *find_free_prefix(const json_t *fields, GError **error)
{
    for (int card = 0; card < GUEST_CARDS_MAX; card++)
        if (!json_object_get(fields, guest_field_of_card(card, "mac")) &&
            strcmp(wire_get_string(fields, guest_field_of_card(card, "bridge"), "none"),
                   "none") == 0)
            return g_strdup(guest_field_of_card(card, ""));
    return wire_fail_null(error, WIRE_ERROR_LIMIT, "a guest has at most %d network cards",
                          GUEST_CARDS_MAX);
}

/* bridge: what the card gets unless the parameters name one; may be NULL. */
static gboolean run(const TaskRequest *request, const Job *job, gboolean adds,
                    const char *bridge, json_t **result, GError **error)
{
    g_auto(GuestCreation) work = {0};
    g_autoptr(json_t) before = guest_creation_begin(&work, request, job, error)
                                   ? read_fields(&work, TRUE, error)
                                   : NULL;
    if (!before)
        return FALSE;
    g_autofree char *prefix =
        adds ? find_free_prefix(before, error) : find_prefix(request->params, error);
    g_autoptr(json_t) changes = prefix ? read_changes(&work, prefix, error) : NULL;
    if (!changes)
        return FALSE;
    g_autofree char *name = g_strconcat(prefix, "bridge", NULL);
    if (bridge && !json_object_get(changes, name))
        json_object_set_new(changes, name, json_string(bridge));
    return change(&work, before, changes, result, error);
}

gboolean guest_configure_run(const TaskRequest *request, const Job *job, json_t **result,
                             GError **error)
{
    return run(request, job, FALSE, NULL, result, error);
}

gboolean guest_card_add_run(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    const WireParameter *bridge =
        wire_parameter_find(wire_method_find(request->method), "bridge");
    return run(request, job, TRUE, bridge->initial, result, error);
}

gboolean guest_card_remove_run(const TaskRequest *request, const Job *job, json_t **result,
                               GError **error)
{
    return run(request, job, FALSE, "none", result, error);
}

gboolean guest_configure_recover(const TaskRequest *request, const json_t *note, const Job *job,
                                 char **outcome, GError **error)
{
    g_auto(GuestCreation) work = {0};
    json_t *before = json_object_get(note, "seed");
    guest_creation_tidy(note);
    if (!guest_creation_resume(&work, request, job, error) ||
        !guest_volumes_release(request, note, job, error))
        return FALSE;
    json_object_set(work.volumes.note, "seed", before);
    if (!follow_with_seed(&work, before, error))
        return FALSE;
    *outcome = g_strdup_printf("'gantry guest fields %s' shows what holds", request->name);
    return job_note(job, NULL, error);
}

/* ---- renaming ---- */

static TaskRequest with_new_name(const TaskRequest *request)
{
    TaskRequest renamed = *request;
    renamed.name = wire_get_string(request->params, "name", "");
    return renamed;
}

/* The seed has the host name. */
static gboolean rename_in_seed(const TaskRequest *renamed, const Job *job, GError **error)
{
    g_auto(GuestCreation) work = {0};
    g_auto(GuestDisk) seed = {0};
    if (!guest_creation_begin(&work, renamed, job, error) ||
        !find_first(&work, "seed", &seed, error))
        return FALSE;
    if (!seed.name)
        return TRUE;
    if (!g_regex_match_simple("^[A-Za-z0-9][A-Za-z0-9.-]*$", renamed->name, 0, 0))
        return wire_fail(error, WIRE_ERROR_PARAMS, "'%s' is not a host name", renamed->name);
    if (job_note(job, work.volumes.note, error) && follow_with_seed(&work, NULL, error))
        return job_note(job, NULL, error);
    if (guest_volumes_release(renamed, work.volumes.note, job, NULL))
        (void)job_note(job, NULL, NULL);
    return FALSE;
}

gboolean guest_rename_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error)
{
    const TaskRequest renamed = with_new_name(request);
    g_autoptr(GError) failure = NULL;
    if (!guest_task_run(guest_drivers, request, job, result, error))
        return FALSE;
    if (guest_driver_of_id(request->object)->seeded &&
        strcmp(request->name, renamed.name) != 0 && !rename_in_seed(&renamed, job, &failure))
        job_warn(job, "%s is renamed, but keeps its host name: %s", request->object,
                 failure->message);
    return TRUE;
}

/* A journal of volumes is the seed's: the guest had its new name by then. */
gboolean guest_rename_recover(const TaskRequest *request, const json_t *note, const Job *job,
                              char **outcome, GError **error)
{
    const TaskRequest renamed = with_new_name(request);
    return json_object_get(note, "volumes")
               ? guest_configure_recover(&renamed, note, job, outcome, error)
               : guest_task_recover(guest_drivers, request, note, job, outcome, error);
}
