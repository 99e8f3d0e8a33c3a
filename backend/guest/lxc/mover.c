/* The face of move.h that the agent sees. */
#include "backend/guest/lxc/config.h"
#include "backend/guest/lxc/inspect.h"
#include "backend/guest/lxc/mounts.h"
#include "backend/guest/lxc/move.h"
#include "backend/wire/message.h"

#include <net/if.h>
#include <string.h>

static gboolean check(const GuestSettings *settings, const MoveOffer *offer,
                      const char *storage, MoveVerdict *verdict, GError **error)
{
    return lxc_move_check(settings, offer, verdict, error);
}

/* Its root file system may be on shared storage while its directory is not here yet. */
static gboolean define(const GuestSettings *settings, const char *native,
                       const char *definition, gboolean autostart, GError **error)
{
    gboolean present = g_file_test(native, G_FILE_TEST_IS_DIR);
    if (lxc_move_exists(settings, native, NULL))
        return TRUE;
    if (!present && !lxc_move_make(native, error))
        return FALSE;
    if (lxc_move_define(native, definition, error))
        return TRUE;
    if (!present)
        (void)lxc_move_remove(native, NULL);
    return FALSE;
}

static void lacks(const char *definition, GPtrArray *missing)
{
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(definition);
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        if (mount->entry && !strstr(mount->entry, "optional") &&
            !guest_needs_reaches(NULL, mount->source))
            g_ptr_array_add(missing, g_strdup(mount->source));
    }
    for (int i = 0; i < LXC_INTERFACES_MAX; i++) {
        g_autofree char *key = g_strdup_printf("lxc.net.%d.link", i);
        g_autofree char *link = lxc_config_find(definition, key);
        if (link && *link && !if_nametoindex(link))
            g_ptr_array_add(missing, g_strconcat("the bridge ", link, NULL));
    }
}

static gboolean look(const GuestSettings *settings, const char *native, GuestPresence *presence,
                     GError **error)
{
    *presence = (GuestPresence){0};
    presence->defined = lxc_move_exists(settings, native, &presence->active);
    return TRUE;
}

static gboolean remove_here(const GuestSettings *settings, const char *native, const Job *job,
                            GError **error)
{
    gboolean running = FALSE;
    g_autoptr(json_t) none = json_object(), result = NULL;
    if (!lxc_move_exists(settings, native, &running))
        return TRUE;
    return (!running || guest_driver_lxc.act(settings, native, GUEST_ACT_STOP, none, job,
                                             &result, error)) &&
           lxc_move_hide(native, error);
}

static gboolean take_back(const GuestSettings *settings, const char *native,
                          const char *definition, gboolean autostart, GError **error)
{
    return lxc_move_show(native, error);
}

const GuestMover guest_mover_lxc = {
    .offer = lxc_move_offer,
    .check = check,
    .make = lxc_move_make,
    .clear = lxc_move_remove,
    .define = define,
    .lacks = lacks,
    .look = look,
    .remove = remove_here,
    .take_back = take_back,
    .vacate = lxc_move_vacate,
};
