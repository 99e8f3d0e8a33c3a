#include "agent/proxmox/pvefs/listing.h"

#include "agent/proxmox/pvefs/caller.h"
#include "agent/proxmox/pvefs/pvefs.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

enum { LISTING_US = 60 * G_USEC_PER_SEC, TEXTS_MAX = 16384 };

static GMutex lock;
static struct {
    pid_t lister;
    gint64 begun; /* monotonic */
    char *node;
    GStrv nodes;
    json_t *sizes; /* from guest.sizes */
} last;
static json_t *texts; /* by "ID REVISION" */

void pvefs_listing_begin(const char *node)
{
    const pid_t caller = fuse_get_context()->pid;
    if (!pvefs_caller_has_process_name(caller, "ls") &&
        !pvefs_caller_has_process_name(caller, "du"))
        return;

    json_t *sizes = pvefs_read_guest_sizes(node);
    GStrv nodes = pvefs_list_nodes(FALSE, NULL);

    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&lock);
    g_strfreev(last.nodes);
    last.nodes = nodes;
    last.lister = caller;
    last.begun = g_get_monotonic_time();
    text_replace_with_copy(&last.node, node);
    wire_json_unref_and_set(&last.sizes, sizes);
}

/* Call with the lock held. */
static gboolean is_caller_listing(void)
{
    return last.nodes && last.lister == fuse_get_context()->pid &&
           g_get_monotonic_time() - last.begun < LISTING_US;
}

GStrv pvefs_listing_nodes(GError **error)
{
    g_mutex_lock(&lock);
    GStrv nodes = is_caller_listing() ? g_strdupv(last.nodes) : NULL;
    g_mutex_unlock(&lock);

    if (nodes)
        return nodes;
    return pvefs_list_nodes(FALSE, error);
}

/* Returns the guest's key in `texts` (g_free), or NULL if its revision is not known. */
static char *make_key(const PvefsGuest *guest)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&lock);
    if (guest->rules || !is_caller_listing() || !g_str_equal(guest->node, last.node))
        return NULL;

    g_autofree char *id = g_strdup_printf("%s/%d", guest_kind_name(guest->kind), guest->number);
    const char *revision = wire_get_string(json_object_get(last.sizes, id), "revision", NULL);
    return revision ? g_strconcat(id, " ", revision, NULL) : NULL;
}

static char *recall_text(const char *key)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&lock);
    return g_strdup(wire_get_string(texts, key, NULL));
}

static void keep_text(const char *key, const char *text)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&lock);
    if (!texts || json_object_size(texts) >= TEXTS_MAX)
        wire_json_unref_and_set(&texts, json_object());
    wire_set_string(texts, key, text);
}

char *pvefs_listing_read_config(const PvefsGuest *guest, GError **error)
{
    g_autofree char *key = make_key(guest);
    if (!key)
        return pvefs_config_read(guest, error);

    char *text = recall_text(key);
    if (text)
        return text;

    /* An unused volume can be deleted without any change to its guest. */
    text = pvefs_config_read(guest, error);
    if (text && !strstr(text, "\nunused"))
        keep_text(key, text);
    return text;
}
