#include "backend/ha/keeper.h"

#include "agent/ha/keeper/fence.h"
#include "agent/ha/keeper/private.h"
#include "agent/ha/keeper_protocol.h"
#include "backend/base/socket.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    CLIENTS = 16,
    PRIORITY = 50,
    RESCAN = 200 /* ms, while waiting for a guest to start or stop */,
    FEEDING = 1 /* seconds between feeds of a watchdog that stays armed */,
    SETTLING = 15 /* seconds */
};

static const char NOT_LISTED[] =
    "the node is not listed in corosync.conf, so it gets no lease. Check its name against "
    "'gantry cluster status' on another node";

/* State that must outlive this process, kept in a mapped file. It only grows: fields that
 * the previous keeper lacked are 0. */
typedef struct {
    guint32 session, is_held; /* is_held: the node has an HA lease, even one that is ending */
    gint64 begin;
    guint32 seconds, is_armed;
    guint64 sole; /* member list version in which this node is sole voter; 0: none */
    gint64 hold;
} LeaseRecord;

typedef struct {
    Lease lease;
    HaLeaseTransport net;
    Fence *fence;
    HaSyncfsProcess flush;
    json_t *told; /* last request from the agent (keeper.h), as a KeeperRequest */
    GPtrArray *guests;
    LeaseRecord *record;
    int listener, clients[CLIENTS];
    gboolean needed, is_settled, is_awaiting; /* is_awaiting: a guest is due to start or stop */
    gboolean has_processes; /* whether any guest had a process at the last scan */
    gint64 listed;          /* when the member list was last applied and its keys derived */
    gint64 scanned;
    sigset_t signals; /* signal mask during ppoll() */
} Keeper;

static volatile sig_atomic_t is_ended; /* set by SIGTERM */

static gint64 clock_now(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return now.tv_sec * G_GINT64_CONSTANT(1000000) + now.tv_nsec / 1000;
}

static void save_last_gantryd_request(const Keeper *keeper)
{
    g_autofree char *text = json_dumps(keeper->told, JSON_COMPACT);
    int file =
        open(KEEPER_DIRECTORY "/told.new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    size_t length = text ? strlen(text) : 0;
    gboolean ok = file >= 0 && write(file, text, length) == (ssize_t)length;
    io_close(&file);
    if (!ok || rename(KEEPER_DIRECTORY "/told.new", KEEPER_TOLD) < 0)
        (void)fprintf(stderr, "writing %s: %s\n", KEEPER_TOLD, g_strerror(errno));
}

/* ---- the guests ---- */

/* Calls keeper_find_or_kill_guest_procs(), and saves the guests' cgroups for a restarted
 * keeper. */
static guint scan_guests(Keeper *keeper, gboolean kills_all)
{
    keeper->scanned = clock_now();
    guint count = keeper_find_or_kill_guest_procs(keeper->guests, kills_all, keeper->scanned);
    g_autoptr(json_t) cgroups = json_object();

    keeper->has_processes = count > 0;
    keeper->is_awaiting = count > 0 && !keeper->needed && keeper->lease.phase == LEASE_HELD;
    PTR_EACH (const KeeperGuest, guest, keeper->guests) {
        keeper->is_awaiting |=
            guest->begins > 0 || (guest->is_alive && (guest->is_stray || !guest->runs));
        if (guest->cgroup)
            json_object_set_new(cgroups, guest->native,
                                json_pack("{s:s,s:I}", "path", guest->cgroup, "inode",
                                          (json_int_t)guest->inode));
    }

    if (!json_equal(cgroups, keeper_request(keeper->told).cgroups)) {
        json_object_set(keeper->told, "cgroups", cgroups);
        save_last_gantryd_request(keeper);
    }
    return count;
}

/* ---- the lease ---- */

static gboolean holds_no_lease(const Keeper *keeper)
{
    return keeper->lease.phase == LEASE_REST || keeper->lease.phase == LEASE_SEEK;
}

/* Rejects a lease that the watchdog cannot enforce. No guest has started under a new lease, and
 * a failed change of the lease time leaves the old lease valid, so neither case kills
 * guests. */
static void reject_unenforceable_ha_lease(Lease *lease, LeasePhase phase, gint64 time,
                                          gint64 begin)
{
    lease->is_backed = FALSE;
    if (phase != LEASE_HELD) {
        lease->phase = LEASE_REST;
    } else if (lease->time != time) {
        lease->time = time;
        lease->begin = begin;
        lease->is_pinned = TRUE;
    } else {
        lease->phase = LEASE_ENDING;
    }
}

/* Tells the next keeper which devices may be armed. */
static void save_watchdog_paths(Keeper *keeper)
{
    const KeeperRequest told = keeper_request(keeper->told);
    const char *primary = fence_get_primary_path(keeper->fence);
    g_autoptr(json_t) paths = fence_list_paths(keeper->fence);
    if (g_strcmp0(told.device, primary) == 0 && json_equal(told.devices.items, paths))
        return;

    wire_set_string(keeper->told, "device", primary);
    json_object_set(keeper->told, "devices", paths);
    save_last_gantryd_request(keeper);
}

static void run_ha_lease_state_machine(Keeper *keeper, LeaseEvent event)
{
    LeaseActions actions;
    Lease *lease = &keeper->lease;
    LeasePhase before = lease->phase;
    gint64 time = lease->time, begin = lease->begin;

    event.now = clock_now();
    lease_handle_event(lease, &event, &actions);
    if (actions.feed && !fence_feed(keeper->fence, actions.feed))
        reject_unenforceable_ha_lease(lease, before, time, begin);

    for (guint node = 0; actions.ask && node < keeper->net.count; node++)
        if (node != keeper->net.own)
            ha_lease_transport_send(&keeper->net, node, &actions.question);
    if (actions.reply)
        ha_lease_transport_send(&keeper->net, actions.to, &actions.answer);

    fence_disarm_unneeded(keeper->fence, !holds_no_lease(keeper));
    if (actions.feed)
        save_watchdog_paths(keeper);

    *keeper->record = (LeaseRecord){lease->session,
                                    !holds_no_lease(keeper),
                                    lease->begin,
                                    (guint32)(lease->time / LEASE_S(1)),
                                    fence_is_armed(keeper->fence),
                                    lease->is_sole ? lease->voters.version : 0,
                                    lease->hold};

    if (before != keeper->lease.phase && keeper->lease.phase == LEASE_ENDING)
        (void)fprintf(stderr,
                      "the lease expired: stopping the guests under high availability\n");
    else if (before != keeper->lease.phase && keeper->lease.phase == LEASE_HELD)
        (void)fprintf(stderr, "this node holds a lease\n");
}

static void inherit_watchdogs(Keeper *keeper)
{
    const KeeperRequest told = keeper_request(keeper->told);
    const KeeperMembers members = keeper_members(told.members);

    STRINGS_EACH (path, told.devices)
        fence_inherit(keeper->fence, path, FALSE);

    if (told.device)
        fence_inherit(keeper->fence, told.device, TRUE);
    else if (!told.given.devices) /* the previous keeper has saved none */
        fence_inherit(keeper->fence, WIRE_OR(members, watchdog, "/dev/watchdog"), TRUE);
}

/* A node without a working watchdog requests no lease, so that the others take over its guests.
 * A node holding a lease keeps it, and the watchdog, until no guest has a process here. */
static void update_whether_lease_is_needed(Keeper *keeper)
{
    const KeeperMembers members = keeper_members(keeper_request(keeper->told).members);
    fence_choose_devices(keeper->fence, members.watchdog);
    save_watchdog_paths(keeper);

    gboolean need = keeper->needed || keeper->has_processes;
    if (holds_no_lease(keeper))
        need = fence_check_usable(keeper->fence, keeper->lease.times.wanted) && keeper->needed;

    run_ha_lease_state_machine(keeper, (LeaseEvent){.kind = LEASE_NEED, .need = need});
    if (keeper->lease.phase != LEASE_ENDING)
        ha_syncfs_process_set_directories(&keeper->flush,
                                          json_object_get(keeper->told, "paths"));
}

/* Releases memory a while after a new member list, because deriving all nodes' keys uses most
 * of it. Calling scan_guests() then pages back in the code needed to kill the guests. */
static void trim_memory_after_member_change(Keeper *keeper)
{
    if (keeper->is_settled || clock_now() < keeper->listed + LEASE_S(SETTLING))
        return;
    keeper->is_settled = TRUE;
    keeper_drop_readonly_elf_pages();
    (void)scan_guests(keeper, FALSE);
}

static void kill_guests(Keeper *keeper)
{
    if (scan_guests(keeper, TRUE) > 0 || !ha_syncfs_start_or_poll(&keeper->flush))
        return;
    run_ha_lease_state_machine(keeper, (LeaseEvent){.kind = LEASE_ENDED});
    update_whether_lease_is_needed(keeper);
}

static void rescan_guests_if_due(Keeper *keeper)
{
    if (!keeper->is_awaiting || clock_now() < keeper->scanned + LEASE_MS(RESCAN))
        return;
    (void)scan_guests(keeper, FALSE);
    if (keeper->lease.run)
        update_whether_lease_is_needed(keeper);
}

/* ---- input from the agent ---- */

static int peer_index(const HaLeaseTransport *net, const char *name)
{
    for (guint i = 0; i < net->count; i++)
        if (g_strcmp0(net->peers[i].name, name) == 0)
            return (int)i;
    return -1;
}

/* Returns the lease times sent by the agent. For *before, see lease_init(). */
static LeaseTimes configured_ha_lease_durations(const Keeper *keeper, gint64 *before)
{
    const KeeperTimes times = keeper_times(keeper_request(keeper->told).lease);

    *before = LEASE_S(WIRE_OR(times, before, 10));
    return (LeaseTimes){LEASE_S(WIRE_OR(times, wanted, 10)), LEASE_S(WIRE_OR(times, usual, 10)),
                        LEASE_S(WIRE_OR(times, allowed, 10))};
}

static void apply_ha_lease_durations(Keeper *keeper)
{
    gint64 before;
    const LeaseTimes times = configured_ha_lease_durations(keeper, &before);
    /* A watchdog that refused the previous timeout may accept this one. */
    if (times.wanted != keeper->lease.times.wanted)
        fence_forget_failures(keeper->fence);
    lease_set_durations(&keeper->lease, &times, clock_now());
}

static void apply_cluster_member_list(Keeper *keeper, KeeperMembers members)
{
    int indexes[LEASE_NODES_MAX];
    char *names[LEASE_NODES_MAX];
    guint count = keeper->net.count;
    guint64 run;
    for (guint i = 0; i < count; i++)
        names[i] = g_strdup(keeper->net.peers[i].name);

    gint64 now = clock_now();
    if (!ha_lease_transport_set_peers(&keeper->net, members.json))
        (void)fprintf(stderr, "cannot use the list of the cluster's nodes: %s\n",
                      keeper->net.count ? "its key is invalid" : NOT_LISTED);
    if (!ha_lease_transport_open_sockets(&keeper->net))
        (void)fprintf(stderr, "cannot listen on UDP port %d, and keeps trying: %s\n",
                      (int)members.port, g_strerror(errno));

    const LeaseVoters voters = {(guint64)members.version, keeper->net.count, keeper->net.own,
                                keeper->net.count == 2 && members.pair};
    for (guint i = 0; i < keeper->net.count; i++) {
        indexes[i] = -1;
        for (guint j = 0; j < count; j++)
            if (g_strcmp0(names[j], keeper->net.peers[i].name) == 0)
                indexes[i] = (int)j;
    }
    for (guint i = 0; i < count; i++)
        g_free(names[i]);

    keeper->listed = now;
    keeper->is_settled = FALSE;
    if (keeper->lease.run) {
        lease_set_voters(&keeper->lease, &voters, indexes, now);
        return;
    }

    if (getrandom(&run, sizeof run, 0) != sizeof run)
        run = (guint64)now;
    gint64 before;
    const LeaseTimes times = configured_ha_lease_durations(keeper, &before);
    const LeaseRecord *record = keeper->record;
    lease_init(&keeper->lease, &voters, run | 1, &times, before, now);

    if (record->is_armed || record->is_held)
        inherit_watchdogs(keeper);
    keeper->lease.is_sole = voters.is_pair && record->sole && record->sole == voters.version;
    keeper->lease.hold = record->hold;
    if (record->session)
        keeper->lease.session = record->session;
    if (record->is_held)
        lease_resume_on_keeper_restart(&keeper->lease, record->session, record->begin,
                                       record->seconds ? LEASE_S(record->seconds)
                                                       : times.wanted);
}

static KeeperGuest *find_guest(const Keeper *keeper, const char *native)
{
    for (guint i = 0; i < keeper->guests->len; i++)
        if (g_strcmp0(((KeeperGuest *)keeper->guests->pdata[i])->native, native) == 0)
            return keeper->guests->pdata[i];
    return NULL;
}

static void replace_guest_list(Keeper *keeper, const json_t *list)
{
    GPtrArray *guests = g_ptr_array_new_with_free_func(keeper_guest_free);
    WIRE_EACH (keeper_listed_guest, item, list) {
        KeeperGuest *guest = keeper_guest_new(item.native);
        const KeeperCgroup cgroup =
            keeper_cgroup(json_object_get(keeper_request(keeper->told).cgroups, guest->native));

        guest->is_container = g_str_equal(item.kind, "ct");
        guest->session = (guint)item.session;
        guest->runs = WIRE_OR(item, runs, TRUE);
        guest->is_stray = item.stray;
        guest->cgroup = g_strdup(cgroup.path);
        guest->inode = (guint64)cgroup.inode;

        KeeperGuest *known = find_guest(keeper, guest->native);
        if (known) {
            guest->begins = known->begins;
            guest->process = known->process;
            known->process = -1;
        }
        g_ptr_array_add(guests, guest);
    }

    g_ptr_array_unref(keeper->guests);
    keeper->guests = guests;
}

static void set_nodes_with_watched_leases(Keeper *keeper, const json_t *names)
{
    guint32 nodes = 0;
    JSON_EACH (name, names) {
        int index = peer_index(&keeper->net, json_string_value(name));
        if (index >= 0 && (guint)index != keeper->net.own)
            nodes |= 1U << index;
    }
    run_ha_lease_state_machine(keeper, (LeaseEvent){.kind = LEASE_WATCH, .nodes = nodes});
}

/* Stores the value and returns TRUE if it has changed, so that the agent can send its full
 * state each time. */
static gboolean store_value_if_changed(Keeper *keeper, const json_t *request, const char *key)
{
    json_t *value = json_object_get(request, key);
    if (!value || json_equal(value, json_object_get(keeper->told, key)))
        return FALSE;
    json_object_set(keeper->told, key, value);
    return TRUE;
}

static void apply_ha_settings_from_agent(Keeper *keeper, const json_t *request)
{
    gboolean members = store_value_if_changed(keeper, request, "members");
    gboolean guests = store_value_if_changed(keeper, request, "guests");
    gboolean need = store_value_if_changed(keeper, request, "need");
    gboolean watch = store_value_if_changed(keeper, request, "watch");
    gboolean times = store_value_if_changed(keeper, request, "lease");
    gboolean paths = store_value_if_changed(keeper, request, "paths");
    (void)store_value_if_changed(keeper, request, "cgroups");
    (void)store_value_if_changed(keeper, request, "device");
    (void)store_value_if_changed(keeper, request, "devices");

    const KeeperRequest update = keeper_request(request);

    if (members)
        apply_cluster_member_list(keeper, keeper_members(update.members));
    if (guests)
        replace_guest_list(keeper, update.guests);
    if (need)
        keeper->needed = update.need;

    if (members || guests || need || watch || times || paths)
        save_last_gantryd_request(keeper);
    if (guests || need)
        (void)scan_guests(keeper, FALSE);

    if (!keeper->lease.run)
        return;
    apply_ha_lease_durations(keeper);
    update_whether_lease_is_needed(keeper);
    if (members || watch)
        set_nodes_with_watched_leases(keeper, keeper_request(keeper->told).watch);
}

/* Applies the agent's one-time permissions for this node to be sole voter or to renew its own
 * lease without quorum. They are not saved with the last request (keeper->told), so a restart
 * does not replay them; their effect is saved in LeaseRecord. */
static void apply_quorum_overrides_to_lease(Keeper *keeper, KeeperRequest request)
{
    if (!keeper->lease.run)
        return;
    if (request.sole > 0 && (guint64)request.sole == keeper->lease.voters.version)
        run_ha_lease_state_machine(keeper, (LeaseEvent){.kind = LEASE_SOLE});
    if (request.given.hold && request.hold >= 0)
        run_ha_lease_state_machine(keeper,
                                   (LeaseEvent){.kind = LEASE_HOLD, .until = request.hold});
}

/* ---- answers to the agent ---- */

/* An HA guest may start only under the lease with which this node claimed it. Guests that are
 * not in this process's list of HA guests may always start. */
static gboolean may_start_guest(Keeper *keeper, const char *native)
{
    KeeperGuest *guest = find_guest(keeper, native);
    gint64 now = clock_now();
    if (!guest)
        return TRUE;
    if (!lease_is_held(&keeper->lease, now) || guest->session != keeper->lease.session)
        return FALSE;

    guest->begins = now;
    keeper->is_awaiting = TRUE;
    ha_syncfs_process_restart(&keeper->flush); /* the guest's storage may be newly mounted */
    return TRUE;
}

static json_t *list_guests_with_stray_processes(const Keeper *keeper)
{
    json_t *natives = json_array();
    PTR_EACH (const KeeperGuest, guest, keeper->guests)
        if (guest->is_alive && !guest->runs)
            json_array_append_new(natives, json_string(guest->native));
    return natives;
}

static json_t *ha_lease_status_to_json(const Lease *lease, gint64 now)
{
    const LeaseStatus status = lease_get_ha_status(lease, now);
    return json_pack("{s:I,s:b,s:b,s:b,s:b,s:I,s:I}", "version",
                     (json_int_t)lease->voters.version, "settled", status.is_settled, "paired",
                     status.is_paired, "unanswered", status.is_unanswered, "sole",
                     status.is_sole, "hold", (json_int_t)status.hold, "time",
                     (json_int_t)status.time);
}

static const char *find_trouble(const Keeper *keeper)
{
    if (!keeper->lease.run)
        return NULL;
    if (keeper->needed && !keeper->net.count)
        return NOT_LISTED;
    return fence_get_trouble(keeper->fence);
}

static json_t *build_reply(Keeper *keeper, const json_t *request)
{
    json_t *out = json_object();
    const char *native = keeper_request(request).may;
    for (guint node = 0; node < keeper->net.count; node++)
        if (lease_node_fenced_time(&keeper->lease, node))
            wire_set_integer(out, keeper->net.peers[node].name,
                             lease_node_fenced_time(&keeper->lease, node));
    const Lease *lease = &keeper->lease;
    gint64 now = clock_now();
    json_t *reply =
        json_pack("{s:o,s:o}", "out", out, "standing", ha_lease_status_to_json(lease, now));

    wire_set_boolean(reply, "held", lease_is_held(lease, now));
    wire_set_boolean(reply, "calm", lease_is_in_steady_state(lease, now));
    wire_set_boolean(reply, "idle", holds_no_lease(keeper));
    wire_set_boolean(reply, "pinned", lease->is_pinned);
    wire_set_integer(reply, "session", (int)lease->session);
    wire_set_integer(reply, "lease", lease->time / LEASE_S(1));
    wire_set_integer(reply, "longest", lease_max_duration(lease, now) / LEASE_S(1));
    wire_set_string(reply, "trouble", find_trouble(keeper));

    if (native) {
        wire_set_boolean(reply, "may", may_start_guest(keeper, native));
        wire_set_boolean(reply, "known", find_guest(keeper, native) != NULL);
    } else {
        json_object_set_new(reply, "lingering", list_guests_with_stray_processes(keeper));
        json_object_set_new(reply, "watchdogs", fence_describe(keeper->fence));
    }
    return reply;
}

static void serve_client(Keeper *keeper, int *client)
{
    ssize_t size = recv(*client, NULL, 0, MSG_DONTWAIT | MSG_PEEK | MSG_TRUNC);
    g_autofree char *packet = g_malloc((gsize)CLAMP(size, 1, KEEPER_PACKET_MAX));
    if (size > 0)
        size = recv(*client, packet, (gsize)MIN(size, KEEPER_PACKET_MAX), MSG_DONTWAIT);
    if (size < 0 && (errno == EAGAIN || errno == EINTR))
        return;

    g_autoptr(json_t) request = size > 0 ? json_loadb(packet, (size_t)size, 0, NULL) : NULL;
    if (!json_is_object(request)) {
        io_close(client);
        return;
    }

    apply_ha_settings_from_agent(keeper, request);
    apply_quorum_overrides_to_lease(keeper, keeper_request(request));

    g_autoptr(json_t) reply = build_reply(keeper, request);
    g_autofree char *text = json_dumps(reply, JSON_COMPACT);
    (void)send(*client, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL);
}

static void accept_client(Keeper *keeper)
{
    int client = accept4(keeper->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    for (guint i = 0; client >= 0 && i < CLIENTS; i++)
        if (keeper->clients[i] < 0) {
            keeper->clients[i] = client;
            return;
        }
    io_close(&client);
}

/* ---- the main loop ---- */

static void receive_messages(Keeper *keeper, guint link)
{
    LeaseMessage message;
    guint from;
    while (keeper->net.sockets[link] >= 0 &&
           ha_lease_transport_receive(&keeper->net, link, &from, &message))
        if (from < LEASE_NODES_MAX)
            run_ha_lease_state_machine(
                keeper, (LeaseEvent){.kind = LEASE_HEARD, .from = from, .message = &message});
}

static int poll_timeout(const Keeper *keeper)
{
    gint64 next = keeper->lease.run ? lease_next_wakeup(&keeper->lease) : G_MAXINT64;
    if (keeper->is_awaiting)
        next = MIN(next, keeper->scanned + LEASE_MS(RESCAN));
    if (!keeper->is_settled)
        next = MIN(next, keeper->listed + LEASE_S(SETTLING));
    if (fence_is_armed(keeper->fence))
        next = MIN(next, clock_now() + LEASE_S(FEEDING));

    if (next == G_MAXINT64)
        return -1;
    return (int)CLAMP((next - clock_now()) / 1000 + 1, 1, 60000);
}

static void run_loop_once(Keeper *keeper)
{
    struct pollfd waits[1 + CLIENTS + COROSYNC_LINKS_MAX] = {{keeper->listener, POLLIN, 0}};
    (void)ha_lease_transport_open_sockets(&keeper->net);
    for (guint i = 0; i < CLIENTS; i++)
        waits[1 + i] = (struct pollfd){keeper->clients[i], POLLIN, 0};
    for (guint i = 0; i < COROSYNC_LINKS_MAX; i++)
        waits[1 + CLIENTS + i] = (struct pollfd){keeper->net.sockets[i], POLLIN, 0};

    int wait = poll_timeout(keeper);
    const struct timespec span = {wait / 1000, wait % 1000 * 1000000L};
    /* SIGTERM is unblocked only here, so that it cannot be missed. */
    int ready = ppoll(waits, G_N_ELEMENTS(waits), wait < 0 ? NULL : &span, &keeper->signals);

    if (keeper->lease.run)
        run_ha_lease_state_machine(keeper, (LeaseEvent){.kind = LEASE_TICK});
    for (guint i = 0; ready > 0 && i < COROSYNC_LINKS_MAX; i++)
        if (waits[1 + CLIENTS + i].revents)
            receive_messages(keeper, i);
    for (guint i = 0; ready > 0 && i < CLIENTS; i++)
        if (waits[1 + i].revents)
            serve_client(keeper, &keeper->clients[i]);
    if (ready > 0 && waits[0].revents)
        accept_client(keeper);

    if (keeper->lease.phase == LEASE_ENDING)
        kill_guests(keeper);
    trim_memory_after_member_change(keeper);
    rescan_guests_if_due(keeper);
}

/* ---- startup ---- */

static int listen_at(const char *path)
{
    (void)unlink(path);
    return socket_listen(path, SOCK_SEQPACKET | SOCK_NONBLOCK, CLIENTS);
}

static LeaseRecord *mmap_lease_record(void)
{
    g_auto(Descriptor) file =
        open(KEEPER_DIRECTORY "/lease", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    void *record = MAP_FAILED;
    if (file >= 0 && ftruncate(file, sizeof(LeaseRecord)) == 0)
        record = mmap(NULL, sizeof(LeaseRecord), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    return record == MAP_FAILED ? NULL : record;
}

static void set_realtime_priority(void)
{
    const struct sched_param priority = {.sched_priority = PRIORITY};
    keeper_mlock_process_memory();
    if (sched_setscheduler(0, SCHED_RR, &priority) < 0)
        (void)fprintf(stderr, "cannot set real-time priority: %s\n", g_strerror(errno));
}

static void on_sigterm(int number)
{
    is_ended = 1;
}

static void install_sigterm_handler(Keeper *keeper)
{
    const struct sigaction action = {.sa_handler = on_sigterm};
    sigset_t blocked;
    (void)sigemptyset(&blocked);
    (void)sigaddset(&blocked, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &blocked, &keeper->signals);
    (void)sigdelset(&keeper->signals, SIGTERM);
    (void)sigaction(SIGTERM, &action, NULL);
}

int main(void)
{
    Keeper keeper = {.guests = g_ptr_array_new_with_free_func(keeper_guest_free),
                     .told = json_object(),
                     .fence = fence_new(""),
                     .listed = clock_now()};

    (void)signal(SIGPIPE, SIG_IGN); /* raised when journald restarts */
    umask(0077);
    ha_lease_transport_init(&keeper.net);
    for (guint i = 0; i < CLIENTS; i++)
        keeper.clients[i] = -1;

    if (mkdir(KEEPER_DIRECTORY, 0700) < 0 && errno != EEXIST) {
        (void)fprintf(stderr, "cannot create %s: %s\n", KEEPER_DIRECTORY, g_strerror(errno));
        return 1;
    }
    keeper.record = mmap_lease_record();
    keeper.listener = listen_at(KEEPER_SOCKET);
    if (!keeper.record || keeper.listener < 0) {
        (void)fprintf(stderr, "cannot create the files in %s: %s\n", KEEPER_DIRECTORY,
                      g_strerror(errno));
        return 1;
    }

    set_realtime_priority();
    g_autoptr(json_t) told = json_load_file(KEEPER_TOLD, 0, NULL);
    if (json_is_object(told))
        apply_ha_settings_from_agent(&keeper, told);

    install_sigterm_handler(&keeper);
    while (!is_ended)
        run_loop_once(&keeper);

    /* At machine shutdown the guests have already stopped, so disarm the watchdog. Otherwise it
     * stays armed until this daemon is restarted. */
    if (scan_guests(&keeper, FALSE) == 0 && keeper.lease.phase != LEASE_ENDING)
        fence_disarm_unneeded(keeper.fence, FALSE);

    ha_syncfs_process_set_directories(&keeper.flush, NULL);
    ha_lease_transport_clear(&keeper.net);
    g_ptr_array_unref(keeper.guests);
    json_decref(keeper.told);
    fence_free(keeper.fence);
    return 0;
}
