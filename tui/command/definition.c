/* guest edit: a guest's definition in the person's own editor. What has changed is shown before
 * it counts, and who was slower than somebody else is told. */
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "tui/command/act.h"
#include "tui/command/ask.h"

#include "tui/screen/edit.h"

#include <glib/gstdio.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { TEXT_MAX = 1 << 20 /* bytes */ };

/* By diff(1), which every workstation has; without it the question stands alone. */
static void show_difference(const char *before, const char *after)
{
    g_autofree char *old = edit_keep(before, "gantry-before-XXXXXX");
    g_autofree char *new = edit_keep(after, "gantry-after-XXXXXX");
    g_autofree char *text = NULL;
    const char *words[] = {"diff", "-u", "--label", "as it is", "--label", "as you wrote it",
                           old,    new,  NULL};
    if (old && new &&g_spawn_sync(NULL, (char **)(gintptr)words, NULL, G_SPAWN_SEARCH_PATH,
                                  NULL, NULL, &text, NULL, NULL, NULL))
        fputs(text, stdout);
    (void)fflush(stdout);
    if (old)
        (void)g_unlink(old);
    if (new)
        (void)g_unlink(new);
}

static gboolean define(const Act *act, Connection *connection, const json_t *shown,
                       const char *text, GError **error)
{
    GuestDefineParams params = guest_define_params(act->params);
    params.text = text;
    params.digest = wire_get_string(shown, "digest", "");
    g_autoptr(json_t) begun =
        act_call(act, connection, act->method->name, guest_define_params_json(&params), error);
    return act_finish(act, connection, begun, error);
}

gboolean act_guest_edit(const Act *act, GError **error)
{
    GuestDefinitionParams asked = {.guest = guest_define_params(act->params).guest,
                                   .saved = true};
    Connection *connection = act_find_connection(act, error);
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) shown = act_call(act, connection, "guest.definition",
                                       guest_definition_params_json(&asked), error);
    if (!shown)
        return FALSE;
    gboolean xml = strcmp(wire_get_string(shown, "format", ""), "libvirt-xml") == 0;
    const char *before = wire_get_string(shown, "text", "");
    g_autofree char *text = ask_edit(before, xml ? "domain.xml" : "lxc.conf", TEXT_MAX, error);
    if (!text)
        return FALSE;
    if (strcmp(text, before) == 0) {
        fputs("nothing was changed\n", stderr);
        return TRUE;
    }
    show_difference(before, text);
    if (!act_agrees(act, "Shall it be so? [y/N] "))
        wire_error_set(&failure, WIRE_ERROR_CANCELLED, "nothing was changed");
    else if (define(act, connection, shown, text, &failure))
        return TRUE;
    g_autofree char *path = edit_keep(text, xml ? "gantry-XXXXXX.xml" : "gantry-XXXXXX.conf");
    g_propagate_prefixed_error(error, g_steal_pointer(&failure),
                               "what you wrote is kept in %s: ", path ? path : "no file");
    return FALSE;
}
