#include "backend/wire/vocabulary.h"

#include <glib.h>
#include <string.h>

static const char *const kind_names[] = {"vm", "ct"};

static const char *const state_names[GUEST_STATE_COUNT] = {
    [GUEST_STATE_UNKNOWN] = "unknown",   [GUEST_STATE_STOPPED] = "stopped",
    [GUEST_STATE_RUNNING] = "running",   [GUEST_STATE_PAUSED] = "paused",
    [GUEST_STATE_STARTING] = "starting", [GUEST_STATE_STOPPING] = "stopping",
    [GUEST_STATE_SAVED] = "saved",       [GUEST_STATE_CRASHED] = "crashed",
    [GUEST_STATE_TEMPLATE] = "template",
};

static const char *const role_names[] = {"none", "viewer", "operator", "admin", "peer"};

#define IN(state) (1u << GUEST_STATE_##state)
/* An unknown state permits every action: the driver will report any error. */
#define ANY      (~0u)
#define ACTIVE   (IN(UNKNOWN) | IN(RUNNING) | IN(PAUSED) | IN(STARTING) | IN(STOPPING))
#define INACTIVE (IN(UNKNOWN) | IN(STOPPED) | IN(SAVED) | IN(CRASHED))
#define USABLE   (ANY & ~IN(TEMPLATE))
#define ALIVE    (IN(UNKNOWN) | IN(RUNNING))

static const struct {
    const char *name;
    const char *participle;
    unsigned states; /* bit mask of the guest states that allow the action */
    bool containers; /* exists for containers too */
} actions[GUEST_ACTION_COUNT] = {
    [GUEST_ACTION_START] = {"start", "started", INACTIVE, true},
    [GUEST_ACTION_SHUTDOWN] = {"shutdown", "shut down", ALIVE | IN(STARTING) | IN(STOPPING),
                               true},
    [GUEST_ACTION_STOP] = {"stop", "stopped", ACTIVE | IN(CRASHED), true},
    [GUEST_ACTION_REBOOT] = {"reboot", "rebooted", ALIVE, true},
    [GUEST_ACTION_RESET] = {"reset", "reset", ACTIVE | IN(CRASHED), false},
    [GUEST_ACTION_PAUSE] = {"pause", "paused", ALIVE, true},
    [GUEST_ACTION_RESUME] = {"resume", "resumed", IN(UNKNOWN) | IN(PAUSED), true},
    [GUEST_ACTION_SAVE] = {"save", "saved", ALIVE | IN(PAUSED), false},
    [GUEST_ACTION_DISCARD] = {"discard", "discarded", IN(UNKNOWN) | IN(SAVED), false},
    [GUEST_ACTION_DELETE] = {"delete", "deleted", INACTIVE | IN(TEMPLATE), true},
    [GUEST_ACTION_RENAME] = {"rename", "renamed", INACTIVE | IN(TEMPLATE), true},
    [GUEST_ACTION_AUTOSTART] = {"autostart", "set to start by itself", USABLE, true},
    [GUEST_ACTION_SENDKEY] = {"sendkey", "sent keys", ALIVE, false},
    [GUEST_ACTION_NMI] = {"nmi", "sent an NMI", ALIVE, false},
    [GUEST_ACTION_CONSOLE] = {"console", "opened", ACTIVE, true},
    [GUEST_ACTION_EXEC] = {"exec", "entered", ALIVE, true},
    [GUEST_ACTION_MIGRATE] = {"migrate", "moved",
                              ALIVE | IN(PAUSED) | IN(STOPPED) | IN(TEMPLATE), true},
    [GUEST_ACTION_SNAPSHOT] = {"snapshot", "snapshotted",
                               ALIVE | IN(PAUSED) | IN(STOPPED) | IN(CRASHED), true},
    [GUEST_ACTION_ROLLBACK] = {"rollback", "rolled back", USABLE, true},
    [GUEST_ACTION_CLONE] = {"clone", "cloned",
                            ALIVE | IN(PAUSED) | IN(STOPPED) | IN(CRASHED) | IN(TEMPLATE),
                            true},
    [GUEST_ACTION_CONFIGURE] = {"configure", "configured", ANY, true},
    [GUEST_ACTION_DISK] = {"disk", "given other disks",
                           ALIVE | IN(PAUSED) | IN(STOPPED) | IN(CRASHED), true},
    [GUEST_ACTION_TEMPLATE] = {"template", "made a template",
                               IN(UNKNOWN) | IN(STOPPED) | IN(TEMPLATE), true},
    [GUEST_ACTION_DEFINE] = {"define", "defined anew", ANY & ~IN(SAVED), true},
    [GUEST_ACTION_SNAPSHOT_DELETE] = {"snapshot_delete", "freed of a snapshot", ANY, true},
    [GUEST_ACTION_SNAPSHOT_SET] = {"snapshot_set", "given a snapshot's description", ANY, true},
};

/* Returns the index of name, which may be NULL, or -1. */
static int find_name_index(const char *const *names, size_t count, const char *name)
{
    for (size_t i = 0; name && i < count; i++)
        if (strcmp(names[i], name) == 0)
            return (int)i;
    return -1;
}

const char *guest_kind_name(GuestKind kind)
{
    return kind_names[kind == GUEST_KIND_CT];
}

const char *guest_state_name(GuestState state)
{
    return state_names[(unsigned)state < GUEST_STATE_COUNT ? state : GUEST_STATE_UNKNOWN];
}

bool guest_state_is_active(GuestState state)
{
    return state == GUEST_STATE_RUNNING || state == GUEST_STATE_PAUSED ||
           state == GUEST_STATE_STARTING || state == GUEST_STATE_STOPPING;
}

const char *guest_action_name(GuestAction action)
{
    return (unsigned)action < GUEST_ACTION_COUNT ? actions[action].name : "?";
}

const char *guest_action_participle(GuestAction action)
{
    return (unsigned)action < GUEST_ACTION_COUNT ? actions[action].participle : "?";
}

const char *wire_role_name(WireRole role)
{
    return role_names[(unsigned)role < G_N_ELEMENTS(role_names) ? role : WIRE_ROLE_NONE];
}

bool wire_role_permits(WireRole has, WireRole needed)
{
    if (has == WIRE_ROLE_PEER || needed == WIRE_ROLE_PEER)
        return has == WIRE_ROLE_PEER &&
               (needed == WIRE_ROLE_PEER || needed <= WIRE_ROLE_VIEWER);
    return has >= needed;
}

bool guest_kind_from_name(const char *name, GuestKind *out)
{
    int found = find_name_index(kind_names, G_N_ELEMENTS(kind_names), name);
    if (found >= 0)
        *out = (GuestKind)found;
    return found >= 0;
}

bool guest_state_from_name(const char *name, GuestState *out)
{
    int found = find_name_index(state_names, G_N_ELEMENTS(state_names), name);
    if (found >= 0)
        *out = (GuestState)found;
    return found >= 0;
}

bool guest_action_from_name(const char *name, GuestAction *out)
{
    for (int i = 0; name && i < GUEST_ACTION_COUNT; i++) {
        if (strcmp(actions[i].name, name) == 0) {
            *out = (GuestAction)i;
            return true;
        }
    }
    return false;
}

bool wire_role_from_name(const char *name, WireRole *out)
{
    int found = find_name_index(role_names, G_N_ELEMENTS(role_names), name);
    if (found >= 0)
        *out = (WireRole)found;
    return found >= 0;
}

const char *guest_action_refusal(GuestKind kind, GuestState state, GuestAction action)
{
    static const char *const because[GUEST_STATE_COUNT] = {
        [GUEST_STATE_UNKNOWN] = "is in an unknown state",
        [GUEST_STATE_STOPPED] = "is not running",
        [GUEST_STATE_RUNNING] = "is running",
        [GUEST_STATE_PAUSED] = "is paused",
        [GUEST_STATE_STARTING] = "is starting",
        [GUEST_STATE_STOPPING] = "is shutting down",
        [GUEST_STATE_SAVED] = "is not running, its memory is saved on disk",
        [GUEST_STATE_CRASHED] = "has crashed",
        [GUEST_STATE_TEMPLATE] = "is a template: clone it, or see guest template --off",
    };

    if ((unsigned)action >= GUEST_ACTION_COUNT || (unsigned)state >= GUEST_STATE_COUNT)
        return "is not known here";
    if (kind == GUEST_KIND_CT && !actions[action].containers)
        return "is a container, only VMs can do that";
    if (actions[action].states & (1u << state))
        return NULL;

    if (action == GUEST_ACTION_RESUME)
        return "is not paused";
    if (action == GUEST_ACTION_DISCARD)
        return "has no saved memory";
    return because[state];
}

bool guest_id_parse(const char *text, GuestKind *kind, int *number)
{
    if (!text || !(g_str_has_prefix(text, "vm/") || g_str_has_prefix(text, "ct/")))
        return false;

    guint64 value;
    if (!g_ascii_string_to_unsigned(text + 3, 10, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX, &value,
                                    NULL))
        return false;

    *kind = g_str_has_prefix(text, "vm/") ? GUEST_KIND_VM : GUEST_KIND_CT;
    *number = (int)value;
    return true;
}
