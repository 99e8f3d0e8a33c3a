/* The keeper: writes that killed guests left in the cache, and the bytes of its messages. */
#include "agent/ha/keeper/private.h"
#include "backend/ha/message.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/vfs.h>

/* ---- a file system of the test's own, which the keeper's child sees too ---- */

typedef struct {
    gint kind;
    gint is_reached; /* its server */
    gint tries;      /* of syncfs() */
} FileSystem;

static FileSystem *system_under_test;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
int __wrap_syncfs(int directory);
int __wrap_fstatfs64(int directory, struct statfs *found);

int __wrap_syncfs(int directory)
{
    g_atomic_int_inc(&system_under_test->tries);
    errno = EIO;
    return g_atomic_int_get(&system_under_test->is_reached) ? 0 : -1;
}

int __wrap_fstatfs64(int directory, struct statfs *found)
{
    *found = (struct statfs){.f_type = system_under_test->kind};
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void prepare(HaSyncfsProcess *flush, gint kind)
{
    g_autoptr(json_t) paths = json_pack("[s]", "/");
    *system_under_test = (FileSystem){.kind = kind};
    ha_syncfs_process_set_directories(flush, paths);
}

static void await_flush(HaSyncfsProcess *flush)
{
    gint64 deadline = g_get_monotonic_time() + G_TIME_SPAN_MINUTE;
    while (!ha_syncfs_start_or_poll(flush)) {
        g_assert_cmpint(g_get_monotonic_time(), <, deadline);
        g_usleep(1000);
    }
}

static void test_flush_waits_for_server(void)
{
    HaSyncfsProcess flush = {0};
    gint64 deadline = g_get_monotonic_time() + G_TIME_SPAN_MINUTE;
    prepare(&flush, NFS_SUPER_MAGIC);

    while (g_atomic_int_get(&system_under_test->tries) < 2) {
        g_assert_false(ha_syncfs_start_or_poll(&flush));
        g_assert_cmpint(g_get_monotonic_time(), <, deadline);
        g_usleep(1000);
    }

    g_atomic_int_set(&system_under_test->is_reached, TRUE);
    await_flush(&flush);

    ha_syncfs_process_set_directories(&flush, NULL);
}

static void test_flush_passes_over_local_disks(void)
{
    HaSyncfsProcess flush = {0};
    prepare(&flush, EXT4_SUPER_MAGIC);
    await_flush(&flush);
    g_assert_cmpint(g_atomic_int_get(&system_under_test->tries), ==, 0);
    ha_syncfs_process_set_directories(&flush, NULL);
}

/* ---- messages ---- */

static void test_short_message_is_dropped(void)
{
    const LeaseMessage sent = {.at = 7, .is_answer = TRUE, .renewed = TRUE, .is_settled = TRUE};
    LeaseMessage read;
    guint8 bytes[HA_MESSAGE_SIZE];
    ha_message_write(&sent, bytes);

    g_assert_true(ha_message_read(bytes, sizeof bytes, &read));
    g_assert_true(read.is_settled);

    g_assert_false(ha_message_read(bytes, sizeof bytes - 1, &read));
}

/* A keeper that forgot the other members would be a majority by itself. */
static void test_port_taken(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    const int other = socket(AF_INET, SOCK_DGRAM, 0);
    g_assert_cmpint(bind(other, (struct sockaddr *)&address, size), ==, 0);
    g_assert_cmpint(getsockname(other, (struct sockaddr *)&address, &size), ==, 0);

    static const guchar key[256] = {1};
    g_autofree char *authkey = g_base64_encode(key, sizeof key);
    g_autoptr(json_t) members = json_pack(
        "{s:i,s:s,s:s,s:[{s:i,s:s,s:[s]},{s:i,s:s,s:[s]}]}", "port", ntohs(address.sin_port),
        "own", "a", "authkey", authkey, "nodes", "id", 1, "name", "a", "addresses", "127.0.0.1",
        "id", 2, "name", "b", "addresses", "127.0.0.2");
    HaLeaseTransport net;
    ha_lease_transport_init(&net);
    g_assert_true(ha_lease_transport_set_peers(&net, members));

    g_assert_false(ha_lease_transport_open_sockets(&net));
    g_assert_cmpuint(net.count, ==, 2);

    (void)close(other);
    g_assert_true(ha_lease_transport_open_sockets(&net));
    g_assert_cmpint(net.sockets[0], >=, 0);

    ha_lease_transport_clear(&net);
}

/* ---- the lease ---- */

static gboolean is_held_after(Lease *lease, LeaseEvent event)
{
    LeaseActions actions;
    lease_handle_event(lease, &event, &actions);
    return lease_is_held(lease, event.now);
}

/* The keeper has no voters if its node is not in the member list. */
static void test_unlisted_node_holds_no_lease(void)
{
    const LeaseVoters none = {.version = 1}, alone = {.version = 1, .count = 1};
    const LeaseTimes times = {LEASE_S(10), LEASE_S(10), LEASE_S(10)};
    const int previous[] = {-1};
    gint64 now = LEASE_S(100);
    Lease lease;
    lease_init(&lease, &none, 1, &times, 0, now);

    g_assert_false(
        is_held_after(&lease, (LeaseEvent){.kind = LEASE_NEED, .now = now, .need = TRUE}));
    g_assert_false(
        is_held_after(&lease, (LeaseEvent){.kind = LEASE_HOLD, .now = now, .until = 2 * now}));

    lease_set_voters(&lease, &alone, previous, now);
    g_assert_true(is_held_after(&lease, (LeaseEvent){.kind = LEASE_TICK, .now = now}));

    lease_set_voters(&lease, &none, previous, now);
    for (const gint64 end = now + times.wanted; now < end; now += LEASE_EVERY)
        (void)is_held_after(&lease, (LeaseEvent){.kind = LEASE_TICK, .now = now});
    g_assert_cmpint(lease.phase, ==, LEASE_ENDING);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    system_under_test = mmap(NULL, sizeof *system_under_test, PROT_READ | PROT_WRITE,
                             MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    g_assert_true(system_under_test != MAP_FAILED);

    g_test_add_func("/flush/waits-for-server", test_flush_waits_for_server);
    g_test_add_func("/flush/passes-over-local-disks", test_flush_passes_over_local_disks);
    g_test_add_func("/message/short-is-dropped", test_short_message_is_dropped);
    g_test_add_func("/keeper/port-taken", test_port_taken);
    g_test_add_func("/lease/unlisted-node", test_unlisted_node_holds_no_lease);
    return g_test_run();
}
