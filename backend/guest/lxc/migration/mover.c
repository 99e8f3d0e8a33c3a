/* The agent's interface to move.h. */
#include "backend/guest/lxc/migration/move.h"
#include "backend/guest/passthrough.h"
#include "backend/wire/message.h"

/* Its root file system may be on shared storage while its directory is not here yet. */
static gboolean define(const GuestSettings *settings, const char *native,
                       const char *definition, gboolean autostart, GError **error)
{
    gboolean present = g_file_test(native, G_FILE_TEST_IS_DIR);
    if (lxc_move_exists(settings, native, NULL))
        return TRUE;
    if (!present && !lxc_move_make(native, error))
        return FALSE;
    if (lxc_move_define(native, definition, error)) {
        guest_passthrough_arrive(&guest_driver_lxc, settings, native);
        return TRUE;
    }
    if (!present)
        (void)lxc_move_remove(native, NULL);
    return FALSE;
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
    .check = lxc_move_check,
    .make = lxc_move_make,
    .clear = lxc_move_remove,
    .placed = lxc_move_placed,
    .define = define,
    .look = look,
    .remove = remove_here,
    .take_back = take_back,
    .vacate = lxc_move_vacate,
};
