/* guest notes: the notes of a guest in the person's own editor. */
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "tui/command/act.h"
#include "tui/command/ask.h"
#include "tui/screen/edit.h"

#include <stdio.h>
#include <string.h>

enum { NOTES_MAX = 65536 /* bytes */ };

static gboolean put(const Act *act, Connection *connection, const json_t *shown,
                    const char *text, GError **error)
{
    GuestSetParams params = {.guest = wire_get_string(shown, "id", ""),
                             .notes = text,
                             .revision = wire_get_integer(shown, "revision", 0),
                             .given.revision = true};
    g_autoptr(json_t) done =
        act_call(act, connection, act->method->name, guest_set_params_json(&params), error);
    g_autofree char *path = done ? NULL : edit_keep(text, "gantry-notes-XXXXXX.txt");
    if (path)
        g_prefix_error(error, "what you wrote is kept in %s: ", path);
    return done != NULL;
}

gboolean act_guest_notes(const Act *act, GError **error)
{
    Connection *connection = act_find_connection(act, error);
    g_autoptr(json_t) shown =
        act_call(act, connection, "guest.show", act_params(act, act->method), error);
    if (!shown)
        return FALSE;
    const char *before = wire_get_string(shown, "notes", "");
    g_autofree char *text = ask_edit(before, "notes.txt", NOTES_MAX, error);
    if (!text)
        return FALSE;
    /* Editors end a text with a newline. */
    if (!g_str_has_suffix(before, "\n"))
        g_strchomp(text);
    if (strcmp(text, before) == 0) {
        fputs("nothing was changed\n", stderr);
        return TRUE;
    }
    return put(act, connection, shown, text, error);
}
