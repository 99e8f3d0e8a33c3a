#include "agent/effects/examine.h"

#include "agent/effects/abilities.h"
#include "agent/guest/disks/lookup.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/mappings.h"
#include "agent/guest/inventory/settings.h"
#include "agent/ha/manager/manager.h"
#include "agent/ha/placement/placer.h"
#include "agent/storage/catalog.h"

/* The worker stops after this share of its time, so that what it has found is not lost. */
enum { BUDGET_PERCENT = 70 };

/* failure: why the guest cannot be examined. is_idle: snapshot jobs leave it out. */
#define SUBJECT(X) X(TEXT, native) X(BOOLEAN, runs) X(BOOLEAN, is_idle) X(STRING, failure)
WIRE_STRUCT(Subject, subject_of, SUBJECT)

/* A copy of everything, since the worker may outlive the request. */
typedef struct {
    GuestSettings settings;
    json_t *storages, *mappings;
    json_t *cases;
    json_t *subjects; /* of Subject, by the guest's ID */
    json_t *cache;    /* see GuestAdmission */
    EffectsEdit *edit;
    gboolean has_peers;
    gint64 until; /* monotonic */
} Examination;

static void examination_free(gpointer data)
{
    Examination *work = data;
    json_decref(work->storages);
    json_decref(work->mappings);
    json_decref(work->cases);
    json_decref(work->subjects);
    json_decref(work->cache);
    g_clear_pointer(&work->edit, effects_edit_free);
    g_free(work);
}

/* ---- in the worker ---- */

static json_t *find_abilities(const Examination *work, AbilitiesQuery query,
                              const json_t *duties, GError **error)
{
    query.duties = guest_duties(duties);

    g_autoptr(json_t) storages = json_copy(work->storages);
    STRINGS_EACH (name, query.duties.storages_gone)
        (void)json_object_del(storages, name);

    GuestSettings settings = work->settings;
    settings.storages = storages;
    query.settings = &settings;
    query.present_storages = work->storages;
    return abilities_find(&query, error);
}

/* Sets *is_refused if the failure is that of the edit. */
static json_t *examine_guest(const Examination *work, const EffectsCase *guest,
                             gboolean *is_refused, GError **error)
{
    const Subject subject = subject_of(json_object_get(work->subjects, guest->id));
    if (subject.failure)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "%s", subject.failure);
    if (!work->edit && g_get_monotonic_time() > work->until)
        return wire_fail_null(error, WIRE_ERROR_TIMEOUT, "there was not enough time");

    g_autoptr(GuestSpec) saved = guest_driver_for_guest_id(guest->id)->get_spec(
        &work->settings, subject.native, TRUE, error);
    if (!saved)
        return NULL;
    guest_spec_resolve_volume_names(saved, work->storages);

    g_autoptr(GuestSpec) edited = NULL;
    if (work->edit)
        edited = effects_edit_apply(work->edit, &work->settings, saved, error);
    *is_refused = work->edit && !edited;
    if (*is_refused)
        return NULL;

    AbilitiesQuery query = {.native = subject.native,
                            .saved = saved,
                            .spec = saved,
                            .runs = subject.runs,
                            .is_idle = subject.is_idle,
                            .has_peers = work->has_peers,
                            .cache = work->cache};
    g_autoptr(json_t) before = find_abilities(work, query, guest->before, error);
    if (!before)
        return NULL;

    query.spec = edited ? edited : saved;
    g_autoptr(json_t) after = find_abilities(work, query, guest->after, error);
    if (!after)
        return NULL;

    return effects_finding_json(&(EffectsFinding){.before = before, .after = after});
}

static gpointer run_examination(gpointer data, GError **error)
{
    const Examination *work = data;
    g_autoptr(json_t) findings = json_object();

    WIRE_EACH (effects_case, guest, work->cases) {
        g_autoptr(GError) failure = NULL;
        gboolean is_refused = FALSE;
        json_t *finding = examine_guest(work, &guest, &is_refused, &failure);
        if (is_refused)
            return wire_pass_null(error, &failure);

        if (!finding)
            finding = effects_finding_json(&(EffectsFinding){.failure = failure->message});
        json_object_set_new(findings, guest.id, finding);
    }
    return json_pack("{s:O}", "guests", findings);
}

/* ---- in the main loop ---- */

static json_t *describe_subject(const Agent *agent, const char *id)
{
    const Guest *guest = guest_table_find(agent->guests, id);
    if (!guest)
        return subject_of_json(&(Subject){.failure = "its node does not list it"});

    g_autoptr(GError) failure = NULL;
    if (!guest_check_driver_responds(guest, &failure))
        return subject_of_json(&(Subject){.failure = failure->message});

    const GuestState state = guest_state(guest);
    return subject_of_json(
        &(Subject){.native = guest->summary->native,
                   .runs = guest_state_is_active(state),
                   .is_idle = state == GUEST_STATE_TEMPLATE || state == GUEST_STATE_SAVED});
}

void effects_examine(const Agent *agent, const json_t *cases, EffectsEdit *edit, guint seconds,
                     WorkerDone done, gpointer user)
{
    Examination *work = g_new(Examination, 1);
    *work = (Examination){
        .settings = agent_get_guest_settings(agent),
        .storages = storage_catalog_build(agent),
        .mappings = mappings_for_this_node(agent),
        .cases = json_deep_copy(cases),
        .subjects = json_object(),
        .cache = json_object(),
        .edit = edit,
        .has_peers = *ha_members_name_at(ha_manager_get_placer(agent->ha)->members, 1) != '\0',
        .until =
            g_get_monotonic_time() + (gint64)seconds * G_USEC_PER_SEC * BUDGET_PERCENT / 100};
    work->settings.storages = work->storages;
    work->settings.mappings = work->mappings;

    WIRE_EACH (effects_case, guest, cases)
        json_object_set_new(work->subjects, guest.id, describe_subject(agent, guest.id));

    worker_submit(agent->workers,
                  &(WorkerJob){"the examination of guests", seconds * 1000, run_examination,
                               work, examination_free, wire_json_free, done, user});
}
