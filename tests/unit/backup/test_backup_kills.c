/* Whoever writes, deletes, cleans, checks or reads backups is killed at random moments, while
 * others do the same: no backup that was said to be good is ever unreadable for a reader that
 * shares no code with the writer (tests/lib/datastore.py).
 *
 * KILLS=100 SEED=7 test-backup-kills: more of them, other ones. */
#include "backend/backup/backup.h"
#include "backend/backup/chunk_writer.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/backup/prune.h"

#include <fcntl.h>
#include <glib-unix.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    KILLS = 10,
    WORKERS = 4,
    CHUNKS = 12,
    LENGTH = 65536,
    KEPT = 2,
    ACTS = 1,
    CHECK_EVERY = 10,
    MOMENT_US = 100000
};

typedef struct {
    const char *path;
    GRand *random;
    int told; /* "+NAME" of a finished backup, "-NAME" of one that is about to be deleted */
} Worker;

static void tell(const Worker *worker, char sign, const char *name)
{
    g_autofree char *line = g_strdup_printf("%c%s\n", sign, name);
    g_assert_cmpint(write(worker->told, line, strlen(line)), ==, strlen(line));
}

static BackupStore *open_store(const Worker *worker)
{
    BackupStore *store = datastore_open(worker->path, FALSE, NULL);
    g_assert_nonnull(store);
    return store;
}

/* Some chunks are those of earlier backups, of other guests, too. */
static void save(const Worker *worker, const char *group)
{
    g_autoptr(BackupStore) store = open_store(worker);
    g_autoptr(BackupWriter) writer = backup_writer_new(store, group, NULL, NULL);
    g_assert_nonnull(writer);

    g_autoptr(ChunkWriter) packer = chunk_writer_new(writer->session, 2);
    g_autoptr(BackupIndex) index = backup_index_new_dynamic();
    for (guint i = 0; i < CHUNKS; i++) {
        guint8 *buffer = chunk_writer_acquire_buffer(packer, NULL);
        g_assert_nonnull(buffer);
        memset(buffer, g_rand_int_range(worker->random, 0, 40), LENGTH);
        chunk_writer_append_chunk(packer, index, buffer, LENGTH, FALSE);
    }

    g_assert_true(chunk_writer_flush(packer, NULL));
    g_assert_true(backup_writer_add_index(writer, "root.ppxar.didx", index, NULL));
    g_assert_true(backup_writer_finish(writer, NULL, NULL));

    tell(worker, '+', backup_writer_get_backup_name(writer));
}

static void save_vm(const Worker *worker)
{
    save(worker, "vm/100");
}

static void save_container(const Worker *worker)
{
    save(worker, "ct/200");
}

static void prune_group(const Worker *worker, BackupStore *store, const char *group)
{
    g_autoptr(GPtrArray) all = backup_list(store, group, NULL);
    g_autofree const char **reason = g_new0(const char *, all->len + 1);
    prune_select_kept(&(PruneKeep){.last = KEPT}, all, reason);

    for (guint i = 0; i < all->len; i++) {
        const Backup *backup = all->pdata[i];
        if (reason[i])
            continue;
        tell(worker, '-', backup->name);
        g_assert_true(store->ops->remove(store, backup->name, NULL));
    }
}

static void prune_and_clean(const Worker *worker)
{
    CollectStats stats;
    g_autoptr(BackupStore) store = open_store(worker);
    prune_group(worker, store, "vm/100");
    prune_group(worker, store, "ct/200");
    g_assert_true(store->ops->gc(store, (CollectOptions){.wait = TRUE}, NULL, &stats, NULL));
}

/* What is found good must be: it reads all, as a restore does. */
static void verify(const Worker *worker)
{
    VerifyStats stats;
    g_autoptr(BackupStore) store = open_store(worker);
    g_assert_true(store->ops->verify(store, "node1", NULL, &stats, NULL));
    g_assert_cmpuint(stats.damaged_backups, ==, 0);
}

static pid_t start(void (*act)(const Worker *worker), const char *path, int told, guint32 seed)
{
    pid_t process = fork();
    g_assert_cmpint(process, >=, 0);
    if (process)
        return process;

    const Worker worker = {path, g_rand_new_with_seed(seed), told};
    for (int i = 0; i < ACTS; i++)
        act(&worker);
    _exit(0);
}

/* Kills one of the workers at a random moment; the others come to their end. */
static void run_round(const char *path, int told, GRand *random)
{
    static void (*const acts[WORKERS])(const Worker *) = {save_vm, save_container,
                                                          prune_and_clean, verify};
    pid_t processes[WORKERS];
    for (int i = 0; i < WORKERS; i++)
        processes[i] = start(acts[i], path, told, g_rand_int(random));

    int victim = g_rand_int_range(random, 0, WORKERS);
    g_usleep((gulong)g_rand_int_range(random, 0, MOMENT_US));
    (void)kill(processes[victim], SIGKILL);

    for (int i = 0; i < WORKERS; i++) {
        int status;
        g_assert_cmpint(waitpid(processes[i], &status, 0), ==, processes[i]);
        if (i != victim)
            g_assert_cmpint(status, ==, 0);
    }
}

static void take_told(int told, GHashTable *good)
{
    char piece[65536];
    ssize_t got = read(told, piece, sizeof piece - 1);
    piece[MAX(got, 0)] = '\0';

    g_auto(GStrv) lines = g_strsplit(piece, "\n", 0);
    for (char **line = lines; *line; line++) {
        if (**line == '+')
            g_hash_table_add(good, g_strdup(*line + 1));
        else if (**line == '-')
            g_hash_table_remove(good, *line + 1);
    }
}

static void check(const char *path, GHashTable *good)
{
    g_autofree char *program =
        g_build_filename(g_getenv("SOURCE_ROOT"), "tests/lib/datastore.py", NULL);
    const char *words[] = {"python3", program, "check", path, NULL};
    g_autofree char *output = NULL;
    int status;
    g_assert_true(g_spawn_sync(NULL, (char **)(gintptr)words, NULL, G_SPAWN_SEARCH_PATH, NULL,
                               NULL, &output, NULL, &status, NULL));
    g_assert_cmpint(status, ==, 0);

    GHashTableIter iterator;
    gpointer name;
    g_hash_table_iter_init(&iterator, good);
    while (g_hash_table_iter_next(&iterator, &name, NULL))
        g_assert_nonnull(strstr(output, name));
}

static guint number_of(const char *variable, guint otherwise)
{
    const char *text = g_getenv(variable);
    return text ? (guint)g_ascii_strtoull(text, NULL, 10) : otherwise;
}

static void test_kills(void)
{
    int told[2];
    /* In memory: each backup waits for its disk, and that of a busy machine takes minutes. */
    g_autofree char *path = g_mkdtemp(g_strdup("/dev/shm/gantry-kills-XXXXXX"));
    g_autoptr(GHashTable) good = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GRand *random = g_rand_new_with_seed(number_of("SEED", 1));
    g_assert_nonnull(path);
    g_assert_true(g_unix_open_pipe(told, FD_CLOEXEC, NULL));
    g_assert_true(g_unix_set_fd_nonblocking(told[0], TRUE, NULL));
    backup_store_close(datastore_open(path, TRUE, NULL));

    guint kills = number_of("KILLS", KILLS);
    for (guint i = 1; i <= kills; i++) {
        run_round(path, told[1], random);
        take_told(told[0], good);
        if (i % CHECK_EVERY == 0 || i == kills)
            check(path, good);
    }
    g_assert_cmpuint(g_hash_table_size(good), >, 0);

    g_rand_free(random);
    const char *words[] = {"rm", "-rf", path, NULL};
    g_assert_true(g_spawn_sync(NULL, (char **)(gintptr)words, NULL, G_SPAWN_SEARCH_PATH, NULL,
                               NULL, NULL, NULL, NULL, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/backup/kills", test_kills);
    return g_test_run();
}
