/* guest set: a guest's words (guest.set) and its fields (guest.configure) by one command. The
 * difference of the fields comes first, and somebody at a terminal is asked. */
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "tui/command/act.h"
#include "tui/command/ask.h"
#include "tui/screen/text.h"

#include <stdio.h>
#include <unistd.h>

enum { ANSWER_DEADLINE = 30000 /* ms */ };

/* Those of the arguments that the method has, a new object; the guest is among them. */
static json_t *params_for(const Act *act, const WireMethod *method)
{
    json_t *params = json_object();
    for (const WireParameter *row = method->parameters; row->name; row++)
        (void)json_object_set(params, row->name,
                              json_object_get(act->arguments->params, row->name));
    return params;
}

static void show_difference(const WireMethod *method, const json_t *before,
                            const json_t *params)
{
    for (const WireParameter *row = method->parameters; row->name; row++) {
        g_autofree char *new = wire_parameter_to_text(row, json_object_get(params, row->name));
        g_autofree char *old = wire_parameter_to_text(row, json_object_get(before, row->name));
        g_autofree char *clean = text_clean(old ? old : "");
        if (new && row->label && g_strcmp0(new, old) != 0)
            fprintf(stderr, "%s: %s%s%s\n", row->name, clean, old ? " -> " : "",
                    row->secret ? "a new one" : new);
    }
}

static gboolean agree(const Act *act, GError **error)
{
    if (wire_get_boolean(act->arguments->params, "yes", FALSE) || !isatty(STDIN_FILENO))
        return TRUE;
    g_autofree char *answer = ask_line("Change it? [y/N] ");
    if (answer && g_ascii_tolower(*answer) == 'y')
        return TRUE;
    return wire_fail(error, WIRE_ERROR_CANCELLED, "nothing was changed");
}

/* Somebody else may change the guest while the question stands: the digest tells. */
static gboolean configure(const Act *act, Connection *connection, const WireMethod *method,
                          json_t *params, GError **error)
{
    g_autoptr(json_t) shown = client_call(
        act->client, connection, "guest.fields",
        json_pack("{s:O}", "guest", json_object_get(params, "guest")), ANSWER_DEADLINE, error);
    if (!shown)
        return FALSE;
    show_difference(method, json_object_get(shown, "fields"), params);
    if (!json_object_get(params, "digest") && isatty(STDIN_FILENO))
        json_object_set(params, "digest", json_object_get(shown, "digest"));
    g_autoptr(json_t) begun = agree(act, error)
                                  ? client_call(act->client, connection, method->name,
                                                json_incref(params), ANSWER_DEADLINE, error)
                                  : NULL;
    return begun &&
           act_follow_task(act, connection, wire_get_string(begun, "task", ""), NULL, error);
}

gboolean act_guest_set(const Act *act, GError **error)
{
    const WireMethod *hardware = wire_method_find("guest.configure");
    g_autoptr(json_t) words = params_for(act, wire_method_find(act->method->name));
    g_autoptr(json_t) fields = params_for(act, hardware);
    gboolean configures = json_object_size(fields) > 1;
    Connection *connection = act_find_connection(act, error);
    if (!connection || (configures && !configure(act, connection, hardware, fields, error)))
        return FALSE;
    if (configures && json_object_size(words) == 1)
        return TRUE;
    g_autoptr(json_t) done = client_call(act->client, connection, act->method->name,
                                         json_incref(words), ANSWER_DEADLINE, error);
    return done && (configures || act->options->format == OUTPUT_TABLE || act_print(act, done));
}
