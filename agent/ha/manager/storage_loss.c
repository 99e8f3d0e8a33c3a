/* Relocates a guest whose storage has failed on this node, but works on another.
 *
 * The storage's state is only a hint. The guest is left alone unless a read of its own disks
 * fails too (ha/disk_check.h).
 *
 * The guest is stopped and then counts as one that cannot start here, so the planner reassigns
 * it only once its processes are gone. If the storage has failed everywhere, it keeps running.
 */
#include "agent/core/events.h"
#include "agent/core/helper.h"
#include "agent/guest/inventory/settings.h"
#include "agent/ha/disk_check.h"
#include "agent/ha/manager/private.h"
#include "agent/storage/catalog.h"
#include "agent/storage/storages.h"
#include "backend/base/each.h"
#include "backend/guest/spec/spec.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"

/* SUSPECT_SECONDS gives the other nodes a few polls to notice the same storage failure. */
enum { SUSPECT_SECONDS = 3 * STORAGE_EVERY, HUNG_SECONDS = 150 };

/* A guest's disks on failed storages. */
typedef struct {
    json_t *paths;    /* a container's mount points */
    json_t *writable; /* those of them that it may write to */
    gboolean has_network_disk;
} Suspects;

static void add_suspect(Suspects *suspects, const GuestDiskSpec *disk)
{
    if (disk->path)
        wire_array_add(suspects->paths, disk->path);
    if (disk->path && !disk->readonly)
        wire_array_add(suspects->writable, disk->path);
    suspects->has_network_disk |= disk->address.kind == STORAGE_AT_NETWORK;
}

/* Returns a storage that has failed here and has a disk of the guest, or NULL. CD images do not
 * count. Adds those disks to suspects, if given. */
static char *find_failed_storage_of_guest(const HaEntry *entry, Suspects *suspects)
{
    const Agent *agent = entry->manager->agent;
    const json_t *faults =
        ha_statuses_get_storage_faults(entry->manager->placer.statuses, agent->node);
    const char *lost = NULL;
    if (!json_object_size(faults) || !ha_entry_is_local(entry))
        return NULL;

    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    g_autoptr(GuestSpec) spec = ha_read_guest_spec(
        entry->manager->agent->store, entry->document->kind, entry->document->number);
    for (const GuestDiskSpec *disk = spec ? spec->disks : NULL; disk; disk = disk->next) {
        g_autofree char *volume = NULL;
        const char *storage = disk->own && !disk->seed && disk->source
                                  ? storage_name_for_location(catalog, disk->source, &volume)
                                  : NULL;
        if (!storage || !json_object_get(faults, storage))
            continue;

        lost = storage;
        if (suspects)
            add_suspect(suspects, disk);
    }
    return g_strdup(lost);
}

/* The other node must have published the state of its storages. */
static gboolean can_run_elsewhere(const HaEntry *entry, const HaView *view)
{
    const HaGuest guest = ha_view_build_guest_state(entry);
    const guint node = placement_choose_node(&view->cluster, &guest.needs).node;
    return view->leased && !view->frozen && guest.moved < guest.moves &&
           node != PLACEMENT_NONE &&
           ha_statuses_get_storage_faults(entry->manager->placer.statuses,
                                          ha_members_name_at(entry->manager->members, node));
}

typedef struct {
    HaManager *manager;
    int number, pid;
    gint64 deadline;
} DiskCheck;

static void on_disks_checked(gpointer result, const GError *error, gpointer user)
{
    g_autofree DiskCheck *check = user;
    g_autoptr(json_t) answer = result;
    Agent *agent = check->manager->agent;
    HaEntry *entry = ha_manager_find_guest_entry(check->manager, check->number);
    if (!entry)
        return;

    const HaGuestDocument *document = entry->document;
    const Guest *guest = ha_entry_find_local_guest(entry);
    const char *lost = wire_get_string(answer, "lost", NULL);
    entry->storage.is_checking = FALSE;
    if (error)
        g_warning("cannot check whether %s can still access its disks: %s", document->id,
                  error->message);

    if (entry->storage.deadline != check->deadline)
        return; /* the storage has recovered meanwhile */
    entry->storage.deadline = 0;
    if (!lost || !guest || guest->summary->pid != check->pid)
        return;

    if (!entry->storage.is_evicted)
        event_log_add(agent->events, EVENT_ERROR, document->id, "ha",
                      "%s is stopped to restart on another node: storage %s has failed on %s, "
                      "and the guest cannot use its disk (%s)",
                      document->name, entry->storage.name, agent->node, lost);
    entry->storage.is_evicted = TRUE;
    request_dispatch_as_agent(agent, "ha", "guest.stop",
                              json_pack("{s:s}", "guest", document->id), NULL, NULL);
}

static void check_disks(HaEntry *entry, const Guest *guest)
{
    const int pid = guest->summary->pid;
    g_autoptr(json_t) paths = json_array(), writable = json_array();
    g_autofree char *key = g_strconcat("the disks of ", entry->document->id, NULL);
    Suspects suspects = {paths, writable};
    g_free(find_failed_storage_of_guest(entry, &suspects));

    const GuestSettings here = agent_get_guest_settings(entry->manager->agent);
    g_autoptr(json_t) settings = guest_task_settings_to_json(&here);
    HaDiskCheck order = {pid, wire_strings_from_json(paths), HUNG_SECONDS,
                         wire_strings_from_json(writable)};
    if (suspects.has_network_disk && guest->driver->read_network_disks) {
        order.driver = guest->driver->name;
        order.native = guest->summary->native;
        order.settings = settings;
    }

    DiskCheck *check = g_new(DiskCheck, 1);
    *check = (DiskCheck){entry->manager, entry->document->number, pid, entry->storage.deadline};
    entry->storage.is_checking = TRUE;
    helper_process_call_async(entry->manager->agent->workers,
                              (HelperCall){"disk-check", NULL, ha_disk_check_json(&order)}, key,
                              2 * HUNG_SECONDS * 1000, on_disks_checked, check);
}

void ha_storage_check_guest_for_disk_loss(HaEntry *entry, const HaView *view)
{
    const Guest *guest = ha_entry_find_local_guest(entry);
    text_replace_owned(&entry->storage.name, find_failed_storage_of_guest(entry, NULL));
    if (!entry->storage.name)
        entry->storage.is_evicted = FALSE;

    /* Run the timer for the disk read test only while the guest could be relocated: a failed
     * storage does not recover on all nodes at the same time. */
    const gboolean runs = guest && ha_guest_is_active(guest);
    const gboolean should_run_here = entry->document->wanted && !*entry->document->to;
    if (!entry->storage.name || !should_run_here || !runs || !can_run_elsewhere(entry, view))
        entry->storage.deadline = 0;
    else if (!entry->storage.deadline)
        entry->storage.deadline = ha_clock_now() + SUSPECT_SECONDS * G_TIME_SPAN_SECOND;
    else if (ha_clock_now() >= entry->storage.deadline && !entry->storage.is_checking)
        check_disks(entry, guest);
}
