/* Operations on a domain: the quick ones, and the dispatch and recovery that all share. */
#include "backend/guest/kvm/action.h"
#include "backend/guest/file.h"
#include "backend/guest/kvm/inside/clock.h"
#include "backend/guest/kvm/keys.h"
#include "backend/guest/kvm/migration/migration.h"
#include "backend/guest/kvm/observe/events.h"
#include "backend/guest/kvm/snapshot/damage.h"
#include "backend/guest/kvm/snapshot/lvm.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/spec/edit.h"
#include "backend/guest/kvm/spec/xml.h"

#include "backend/ha/gate_files.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"

#include <string.h>
#include <unistd.h>

enum { HOLD_DEFAULT = 50 /* milliseconds */ };

gboolean kvm_action_open_domain(KvmAction *action, GError **error)
{
    action->domain = kvm_domain_open(action->settings, action->native, error);
    if (!action->domain)
        return FALSE;
    action->connection = virDomainGetConnect(action->domain);
    action->name = g_strdup(virDomainGetName(action->domain));
    return TRUE;
}

void kvm_action_clear(KvmAction *action)
{
    kvm_domain_free(action->domain);
    g_free(action->name);
}

gboolean kvm_action_check_state(const KvmAction *action, GError **error)
{
    GuestState state;
    if (!kvm_state_read(action->domain, &state, error))
        return FALSE;
    if (action->kind == GUEST_ACTION_RENAME && state == GUEST_STATE_RUNNING)
        return job_require_shutdown(action->job, NULL, error,
                                    "vm %s can't be renamed: it is running", action->name);

    const char *refusal = guest_action_refusal(GUEST_KIND_VM, state, action->kind);
    return !refusal || wire_fail(error, WIRE_ERROR_STATE, "vm %s can't be %s: it %s",
                                 action->name, guest_action_participle(action->kind), refusal);
}

static gboolean check_libvirt_result(const KvmAction *action, int result, GError **error)
{
    return result >= 0 || kvm_fail(error, "vm %s can't be %s", action->name,
                                   guest_action_participle(action->kind));
}

static gboolean reset_domain(const KvmAction *action, GError **error)
{
    return check_libvirt_result(action, virDomainReset(action->domain, 0), error);
}

static gboolean action_pause(const KvmAction *action, GError **error)
{
    return check_libvirt_result(action, virDomainSuspend(action->domain), error);
}

static gboolean resume_or_wake_domain(const KvmAction *action, GError **error)
{
    int state = 0, reason = 0;
    (void)virDomainGetState(action->domain, &state, &reason, 0);
    if (state == VIR_DOMAIN_PAUSED && reason == VIR_DOMAIN_PAUSED_IOERROR)
        kvm_lvm_prepare_resume(action);

    kvm_migration_chown_disks(action->domain); /* the VM may have migrated while paused */

    /* A system that wakes from its own sleep reads the hardware clock. */
    if (state == VIR_DOMAIN_PMSUSPENDED)
        return check_libvirt_result(action, virDomainPMWakeup(action->domain, 0), error);

    if (!check_libvirt_result(action, virDomainResume(action->domain), error))
        return FALSE;

    kvm_clock_set(action);
    return TRUE;
}

static gboolean action_discard_managed_save(const KvmAction *action, GError **error)
{
    return check_libvirt_result(action, virDomainManagedSaveRemove(action->domain, 0), error);
}

static gboolean set_domain_autostart(const KvmAction *action, GError **error)
{
    if (virDomainIsPersistent(action->domain) == 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "cannot set autostart for vm %s: it has no persistent definition",
                         action->name);
    if (!job_may_act(action->job, error))
        return FALSE;

    gboolean enable = guest_autostart_params(action->params).enable;
    return check_libvirt_result(action, virDomainSetAutostart(action->domain, enable), error);
}

static gboolean action_sendkey(const KvmAction *action, GError **error)
{
    unsigned codes[VIR_DOMAIN_SEND_KEY_MAX_KEYS];
    GuestSendkeyParams params = guest_sendkey_params(action->params);
    size_t count = params.keys.count;
    if (count < 1 || count > G_N_ELEMENTS(codes))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "keys", "give 1 to %u keys to send",
                               (unsigned)G_N_ELEMENTS(codes));

    for (size_t i = 0; i < count; i++) {
        const char *name = wire_strings_get_nth(params.keys, i);
        if (!kvm_keycode_from_name(name, &codes[i]))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, "keys",
                "unknown key '%s'; use the kernel's key names, such as KEY_ENTER", name);
    }

    if (!job_may_act(action->job, error))
        return FALSE;

    gint64 hold = WIRE_OR(params, hold, HOLD_DEFAULT);
    return check_libvirt_result(action,
                                virDomainSendKey(action->domain, VIR_KEYCODE_SET_LINUX,
                                                 (unsigned)hold, codes, (int)count, 0),
                                error);
}

static gboolean action_nmi(const KvmAction *action, GError **error)
{
    return check_libvirt_result(action, virDomainInjectNMI(action->domain, 0), error);
}

/* new_name: the domain's. before, after: the two names of its NVRAM file. */
#define RENAME_JOURNAL(X) X(TEXT, new_name) X(TEXT, before) X(TEXT, after)
WIRE_STRUCT(RenameJournal, rename_journal, RENAME_JOURNAL)

/* Hard-links the NVRAM file to its new name until the outcome of the rename is known: for
 * auto-selected firmware, libvirt finds the file by the domain's name. `before` and `after`
 * stay NULL if there is no such file, or if the definition gives its path. */
static gboolean link_nvram_to_new_name(const KvmAction *action, const char *name, char **before,
                                       char **after, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(action->domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!xml)
        return FALSE;
    g_autofree char *path = kvm_xml_nvram_path(xml, action->name);
    if (!path || kvm_xml_text_at(kvm_xml_root(xml), "os/nvram"))
        return TRUE;
    g_autofree char *directory = g_path_get_dirname(path), *base = g_path_get_basename(path);
    g_autofree char *renamed =
        g_strdup_printf("%s/%s%s", directory, name, base + strlen(action->name));

    /* Without the journal, a kill only leaves the file a second name. */
    g_autoptr(json_t) journal = rename_journal_json(
        &(RenameJournal){.new_name = name, .before = path, .after = renamed});
    (void)job_save_journal(action->job, journal, NULL);

    if (link(path, renamed) < 0) {
        (void)wire_fail_errno(
            error, WIRE_ERROR_STORAGE,
            "cannot rename vm %s: its UEFI variables file %s cannot be linked to %s",
            action->name, path, renamed);
        (void)job_save_journal(action->job, NULL, NULL);
        return FALSE;
    }

    *before = g_steal_pointer(&path);
    *after = g_steal_pointer(&renamed);
    return TRUE;
}

/* Writes the NVRAM file's path into the definition, so that the rename keeps it. HA stores the
 * definition and the file separately, and a failover may get one from before the rename and the
 * other from after it. */
static gboolean pin_nvram_path_for_failover(const KvmAction *action, GError **error)
{
    if (!ha_guest_list_has(action->native))
        return TRUE;

    g_autoptr(KvmXml) xml = kvm_domain_xml(action->domain, KVM_XML_EDITABLE, error);
    if (!xml)
        return FALSE;

    g_autofree char *path = kvm_xml_nvram_path(xml, action->name);
    if (!path || kvm_xml_text_at(kvm_xml_root(xml), "os/nvram"))
        return TRUE;

    kvm_edit_set_text(kvm_xml_root(xml), "os/nvram", "%s", path);
    if (!kvm_define_xml(action->connection, xml, 0))
        return kvm_fail(error, "cannot rename vm %s: libvirt rejects %s for its UEFI variables",
                        action->name, path);
    return TRUE;
}

static gboolean is_valid_name(const char *name)
{
    g_autofree char *bare = g_strstrip(g_strdup(name));
    for (const char *c = name; *c; c++)
        if ((guchar)*c < ' ' || *c == 0x7f || *c == '/')
            return FALSE;
    return *bare && strcmp(bare, name) == 0;
}

static gboolean action_rename(const KvmAction *action, GError **error)
{
    const GuestRenameParams params = guest_rename_params(action->params);
    const char *name = WIRE_OR(params, name, "");
    if (strcmp(name, action->name) == 0)
        return TRUE;

    if (!is_valid_name(name))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                               "cannot rename vm %s to '%s': a name must not be empty, begin "
                               "or end with a space, or contain a slash or control character",
                               action->name, name);
    g_autoptr(KvmDomain) other = virDomainLookupByName(action->connection, name);
    if (other)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                               "vm %s can't be renamed: there is a vm %s already", action->name,
                               name);

    if (!job_may_act(action->job, error))
        return FALSE;

    if (!pin_nvram_path_for_failover(action, error))
        return FALSE;

    g_autofree char *before = NULL, *after = NULL;
    if (!link_nvram_to_new_name(action, name, &before, &after, error))
        return FALSE;

    gboolean done =
        check_libvirt_result(action, virDomainRename(action->domain, name, 0), error);
    if (after) {
        (void)unlink(done ? before : after);
        (void)job_save_journal(action->job, NULL, NULL);
    }
    return done;
}

static gboolean is_same_file(const char *one, const char *other)
{
    GuestFile first, second;
    if (!guest_file_get_inode(one, &first, NULL))
        return FALSE;
    if (!guest_file_get_inode(other, &second, NULL))
        return FALSE;

    return first.device == second.device && first.inode == second.inode;
}

/* A second name of the NVRAM file would give these variables to the next VM of that name. */
static gboolean recover_rename(const KvmAction *action, char **outcome, GError **error)
{
    if (!action->domain) {
        *outcome = g_strdup("the VM no longer exists");
        return TRUE;
    }

    /* libvirt may still be working on the killed task's call, so this only goes forward. */
    const RenameJournal journal = rename_journal(action->params);
    const gboolean is_linked = is_same_file(journal.before, journal.after);
    if (is_linked)
        (void)virDomainRename(action->domain, journal.new_name, 0);

    g_autoptr(KvmDomain) domain = kvm_domain_find(action->connection, action->native, error);
    if (!domain)
        return FALSE;

    const char *name = virDomainGetName(domain);
    if (is_linked)
        (void)unlink(g_str_equal(name, journal.new_name) ? journal.before : journal.after);

    *outcome = g_strdup_printf("the VM's name is %s", name);
    return TRUE;
}

static const struct {
    gboolean (*run)(const KvmAction *action, GError **error);
    gboolean has_checks; /* beyond the VM's state, so it ends a dry run itself */
} handlers[GUEST_ACTION_COUNT] = {
    [GUEST_ACTION_START] = {kvm_action_start, .has_checks = TRUE},
    [GUEST_ACTION_SHUTDOWN] = {kvm_action_shutdown},
    [GUEST_ACTION_STOP] = {kvm_action_stop},
    [GUEST_ACTION_REBOOT] = {kvm_action_reboot},
    [GUEST_ACTION_RESET] = {reset_domain},
    [GUEST_ACTION_PAUSE] = {action_pause},
    [GUEST_ACTION_RESUME] = {resume_or_wake_domain},
    [GUEST_ACTION_SAVE] = {kvm_action_save, .has_checks = TRUE},
    [GUEST_ACTION_DISCARD] = {action_discard_managed_save},
    [GUEST_ACTION_DELETE] = {kvm_action_delete, .has_checks = TRUE},
    [GUEST_ACTION_RENAME] = {action_rename, .has_checks = TRUE},
    [GUEST_ACTION_AUTOSTART] = {set_domain_autostart, .has_checks = TRUE},
    [GUEST_ACTION_SENDKEY] = {action_sendkey, .has_checks = TRUE},
    [GUEST_ACTION_NMI] = {action_nmi},
    [GUEST_ACTION_SNAPSHOT] = {kvm_action_snapshot, .has_checks = TRUE},
    [GUEST_ACTION_DEFINE] = {kvm_action_define, .has_checks = TRUE},
    [GUEST_ACTION_ROLLBACK] = {kvm_action_rollback, .has_checks = TRUE},
    [GUEST_ACTION_SNAPSHOT_DELETE] = {kvm_action_snapshot_delete, .has_checks = TRUE},
    [GUEST_ACTION_SNAPSHOT_SET] = {kvm_action_snapshot_edit, .has_checks = TRUE},
};

/* If libvirt refused because another client changed the domain's state first, replaces its
 * error with a clearer one about the new state. */
static void clarify_domain_state_error(const KvmAction *action, GError **error)
{
    g_autoptr(GError) now = NULL;
    if (!g_error_matches(*error, WIRE_ERROR, WIRE_ERROR_STATE) ||
        kvm_action_check_state(action, &now))
        return;
    if (wire_error_code(now) == WIRE_ERROR_STATE ||
        wire_error_code(now) == WIRE_ERROR_NOT_FOUND) {
        g_clear_error(error);
        *error = g_steal_pointer(&now);
    }
}

gboolean kvm_run_action(const GuestSettings *settings, const char *native, GuestAction which,
                        const json_t *params, const Job *job, json_t **result, GError **error)
{
    if ((unsigned)which >= GUEST_ACTION_COUNT || !handlers[which].run)
        return wire_fail(error, WIRE_ERROR_METHOD, "VMs do not support the action '%s'",
                         guest_action_name(which));

    g_autoptr(GError) failure = NULL;
    (void)kvm_events_start();
    g_auto(KvmAction) action = {.kind = which,
                                .native = native,
                                .params = params,
                                .job = job,
                                .settings = settings,
                                .result = result};
    if (!kvm_action_open_domain(&action, error) || !kvm_action_check_state(&action, error))
        return FALSE;

    if (!handlers[which].has_checks && !job_may_act(job, error))
        return FALSE;

    if (which == GUEST_ACTION_SHUTDOWN || which == GUEST_ACTION_STOP)
        kvm_damage_store_marks(&action);

    if (handlers[which].run(&action, &failure))
        return TRUE;
    clarify_domain_state_error(&action, &failure);
    return wire_pass(error, &failure);
}

/* ---- recovery ---- */

static gboolean (*const recoveries[GUEST_ACTION_COUNT])(const KvmAction *, char **,
                                                        GError **) = {
    [GUEST_ACTION_DELETE] = kvm_recover_interrupted_delete,
    [GUEST_ACTION_RENAME] = recover_rename,
    [GUEST_ACTION_SAVE] = kvm_save_recover_interrupted,
    [GUEST_ACTION_SNAPSHOT] = kvm_snapshot_recover,
    [GUEST_ACTION_ROLLBACK] = kvm_snapshot_recover,
    [GUEST_ACTION_SNAPSHOT_DELETE] = kvm_snapshot_recover,
};

gboolean kvm_recover_interrupted_action(const GuestSettings *settings, const char *native,
                                        GuestAction which, const json_t *note, const Job *job,
                                        char **outcome, GError **error)
{
    if ((unsigned)which >= GUEST_ACTION_COUNT || !recoveries[which])
        return wire_fail(error, WIRE_ERROR_INTERNAL,
                         "cannot recover the interrupted task: its action has no recovery "
                         "procedure for VMs");

    (void)kvm_events_start();
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, error);
    if (!connection)
        return FALSE;

    g_auto(KvmAction) action = {.kind = which,
                                .connection = connection,
                                .native = native,
                                .name = g_strdup(wire_get_string(note, "name", native)),
                                .params = note,
                                .job = job,
                                .settings = settings};
    g_autofree char *text = NULL;
    if (!kvm_domain_find_optional(connection, native, &action.domain, error) ||
        !recoveries[which](&action, &text, error))
        return FALSE;

    if (outcome)
        *outcome = g_steal_pointer(&text);
    return TRUE;
}
