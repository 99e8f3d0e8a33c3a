#include "backend/storage/filesystem/mount_users.h"

#include "backend/base/io.h"
#include "backend/base/lock.h"

#include <unistd.h>

enum { START_SECONDS = 120 };

G_LOCK_DEFINE_STATIC(joined);
static GHashTable *joined; /* path -> descriptor of STATE.users; NULL until the first */

static int lock_state_file(const char *state, const char *suffix, int operation)
{
    g_autofree char *file = g_strconcat(state, suffix, NULL);
    return lock_file(file, operation);
}

MountLock mount_lock(const char *path, int flags)
{
    g_autofree char *directory = g_path_get_dirname(path), *name = g_path_get_basename(path);
    char *state = g_strconcat(directory, "/.", name, NULL);
    return (MountLock){state, lock_state_file(state, ".lock", LOCK_EX | flags)};
}

void mount_unlock(MountLock *volume)
{
    io_close(&volume->lock);
    g_free(volume->state);
}

/* ---- this process ---- */

int mount_users_join(const MountLock *volume)
{
    if (volume->lock < 0)
        return -1;
    return lock_state_file(volume->state, ".users", LOCK_SH);
}

static void close_descriptor(gpointer descriptor)
{
    (void)close(GPOINTER_TO_INT(descriptor));
}

void mount_users_keep(const char *path, int descriptor)
{
    G_LOCK(joined);
    if (!joined)
        joined = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, close_descriptor);
    g_hash_table_insert(joined, g_strdup(path), GINT_TO_POINTER(descriptor));
    G_UNLOCK(joined);
}

void mount_users_leave(const char *path)
{
    G_LOCK(joined);
    if (joined)
        g_hash_table_remove(joined, path);
    G_UNLOCK(joined);
}

gboolean mount_users_has_joined(const char *path)
{
    G_LOCK(joined);
    const gboolean found = joined && g_hash_table_contains(joined, path);
    G_UNLOCK(joined);
    return found;
}

GStrv mount_users_list_joined(void)
{
    G_LOCK(joined);
    g_autofree gpointer *keys = joined ? g_hash_table_get_keys_as_array(joined, NULL) : NULL;
    GStrv paths = keys ? g_strdupv((GStrv)keys) : g_new0(char *, 1);
    G_UNLOCK(joined);
    return paths;
}

/* ---- all users ---- */

void mount_users_set_starting(const MountLock *volume, gboolean starting)
{
    g_autofree char *file = g_strconcat(volume->state, ".starting", NULL);
    g_autofree char *session = g_strdup_printf(" %d", (int)getsid(0));
    if (starting) {
        const gint64 deadline = g_get_monotonic_time() + START_SECONDS * G_TIME_SPAN_SECOND;
        g_autofree char *mark = g_strdup_printf("%" G_GINT64_FORMAT "%s", deadline, session);
        (void)io_replace_path(file, mark, -1, 0644, NULL);
        return;
    }

    /* LXC runs the post-stop hook after the container counts as stopped, so the mark may be
     * that of its next start. The hooks of one run are in the session of its monitor. */
    g_autofree char *mark = io_read_text("%s", file);
    if (mark && g_str_has_suffix(mark, session))
        (void)unlink(file);
}

gboolean mount_users_exist(const MountLock *volume)
{
    g_auto(Descriptor) users = lock_state_file(volume->state, ".users", LOCK_EX | LOCK_NB);
    if (users < 0)
        return TRUE;

    g_autofree char *deadline = io_read_text("%s.starting", volume->state);
    return deadline && g_ascii_strtoll(deadline, NULL, 10) > g_get_monotonic_time();
}
