/* guest create, and guest edit and guest notes, which open a guest's definition or notes in the
 * user's editor. Changes to a definition are shown before they are applied, and a concurrent
 * change by somebody else is reported. */
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/output.h"
#include "tui/connection/local.h"
#include "tui/prompt/ask.h"
#include "tui/screen/edit.h"

#include <glib/gstdio.h>
#include <string.h>

enum { TEXT_MAX = 1 << 20, NOTES_MAX = 65536 /* bytes */, DIFF_SECONDS = 60 };

/* Creates the guest on the named node, or on the one that the cluster chooses. */
gboolean command_guest_create(const CommandContext *cmd, GError **error)
{
    if (!create_arguments(cmd->params).any_node)
        return command_run_method(cmd, error);
    if (node_arguments(cmd->params).node)
        return wire_fail(error, WIRE_ERROR_PARAMS, "--node and --any-node exclude each other");
    Connection *connection = command_find_connection(cmd, error);
    if (!connection || !connection_peer(connection)->peers)
        return connection && command_run_method(cmd, error);

    json_t *needs = command_params_for_method(cmd, wire_method_find("guest.place_new"));
    g_autoptr(json_t) result =
        command_send_rpc(cmd, connection, "guest.place_new", needs, error);
    const GuestPlaceNewResult placed = guest_place_new_result(result);
    if (!result)
        return FALSE;
    if (!placed.node)
        return wire_fail(error, WIRE_ERROR_STATE, "nothing was created: %s", placed.reason);
    command_print_notice("%s", placed.reason ? placed.reason : placed.node);
    return client_select_node(cmd->client, placed.node, error) &&
           command_run_method(cmd, error);
}

/* Uses diff(1), which every workstation has. Without it, the prompt appears without a diff. */
static void print_diff_of_edits(const char *before, const char *after)
{
    g_autofree char *old = edit_save_draft(before, "gantry-before-XXXXXX");
    g_autofree char *new = edit_save_draft(after, "gantry-after-XXXXXX");
    const char *words[] = {"diff",   "-u", "--label", "current", "--label",
                           "edited", old,  new,       NULL};

    g_autofree char *text = NULL, *messages = NULL;
    if (old && new)
        text = local_run_program(words, DIFF_SECONDS, NULL, &messages, NULL);
    if (messages && *messages)
        command_print_notice("%s", messages);
    if (text)
        (void)output_print(text);

    if (old)
        (void)g_unlink(old);
    if (new)
        (void)g_unlink(new);
}

static gboolean define_guest(const CommandContext *cmd, Connection *connection,
                             const json_t *shown, const char *text, GError **error)
{
    GuestDefineParams params = guest_define_params(cmd->params);
    params.text = text;
    params.digest = guest_definition_result(shown).digest;
    g_autoptr(json_t) begun = command_send_rpc(cmd, connection, cmd->method->name,
                                               guest_define_params_json(&params), error);
    return command_await_and_print_result(cmd, connection, begun, error);
}

/* Saves the edited text so that it is not lost, and adds its path to the error. Returns
 * FALSE. */
static gboolean save_edits_and_fail(const char *text, const char *name, GError **error)
{
    g_autofree char *path = edit_save_draft(text, name);
    return wire_fail_prefix(error, "the edited text is kept in %s: ", path ? path : "no file");
}

gboolean command_guest_edit(const CommandContext *cmd, GError **error)
{
    GuestDefinitionParams params = {.guest = guest_define_params(cmd->params).guest,
                                    .saved = true};
    Connection *connection = command_find_connection(cmd, error);
    g_autoptr(json_t) shown = command_send_rpc(cmd, connection, "guest.definition",
                                               guest_definition_params_json(&params), error);
    if (!shown)
        return FALSE;

    const GuestDefinitionResult definition = guest_definition_result(shown);
    gboolean xml = strcmp(definition.format, "libvirt-xml") == 0;
    const char *before = definition.text;
    g_autofree char *text =
        ask_in_editor(before, xml ? "domain.xml" : "lxc.conf", TEXT_MAX, error);
    if (!text || command_report_if_unchanged(before, text))
        return text != NULL;

    print_diff_of_edits(before, text);
    if (!command_ask_yes_no(cmd, "Apply these changes?", 0))
        wire_error_set(error, WIRE_ERROR_CANCELLED, "nothing was changed");
    else if (define_guest(cmd, connection, shown, text, error))
        return TRUE;
    return save_edits_and_fail(text, xml ? "gantry-XXXXXX.xml" : "gantry-XXXXXX.conf", error);
}

gboolean command_guest_notes(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    g_autoptr(json_t) shown = command_send_rpc(
        cmd, connection, "guest.show", command_params_for_method(cmd, cmd->method), error);
    if (!shown)
        return FALSE;

    const GuestShowResult guest = guest_show_result(shown);
    g_autofree char *text = ask_in_editor(guest.notes, "notes.txt", NOTES_MAX, error);
    if (!text)
        return FALSE;

    /* Strip the final newline that editors add. */
    if (!g_str_has_suffix(guest.notes, "\n"))
        g_strchomp(text);
    if (command_report_if_unchanged(guest.notes, text))
        return TRUE;

    GuestSetParams params = {
        .guest = guest.id, .notes = text, .revision = guest.revision, .given.revision = true};
    g_autoptr(json_t) done = command_send_rpc(cmd, connection, cmd->method->name,
                                              guest_set_params_json(&params), error);
    if (!done)
        return save_edits_and_fail(text, "gantry-notes-XXXXXX.txt", error);
    return TRUE;
}
