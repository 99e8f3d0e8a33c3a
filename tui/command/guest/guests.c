#include "tui/command/guest/guests.h"

#include "backend/base/text.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "tui/command/action/run_action.h"
#include "tui/command/extra_parameters.h"
#include "tui/command/guest/effects.h"
#include "tui/command/guest/names.h"
#include "tui/command/guest/undo.h"
#include "tui/command/guest/updates.h"
#include "tui/command/plan.h"
#include "tui/command/spelling.h"

/* Member added to a guest's JSON: the client's index of the node that reported the guest. */
#define ANSWERED_BY "(answered by)"

static gboolean is_tag_or_pool(const char *word)
{
    return g_str_has_prefix(word, GUESTS_TAG) || g_str_has_prefix(word, GUESTS_POOL);
}

static gboolean matches_guest_type(const CommandContext *cmd, ClusterGuestItem guest)
{
    return !cmd->command->type || g_str_has_prefix(WIRE_OR(guest, id, ""), cmd->command->type);
}

gboolean guests_match_filter(const CommandContext *cmd, const json_t *guest)
{
    GroupArguments groups = group_arguments(cmd->params);
    if (!matches_guest_type(cmd, cluster_guest_item(guest)))
        return FALSE;
    if (!groups.given.tag && !groups.given.pool)
        return TRUE;

    const Selection selection = {
        .mode = SELECTION_ADDS_UP, .tags = groups.tag, .pools = groups.pool};
    return selection_includes(&selection, selection_guest_from_json(guest));
}

static gboolean guest_matches_selector(ClusterGuestItem guest, const char *word,
                                       gboolean any_case)
{
    if (!any_case || is_tag_or_pool(word))
        return selection_word_includes(selection_guest_from_json(guest.json), word);

    g_autofree char *typed = wire_normalize_and_casefold_name(word);
    g_autofree char *name = wire_normalize_and_casefold_name(WIRE_OR(guest, name, ""));
    return typed && g_strcmp0(typed, name) == 0;
}

/* Returns a new array of the guests that match a command-line argument. */
static json_t *find_guests(const CommandContext *cmd, const json_t *guests, const char *word)
{
    json_t *found = json_array();
    for (int any_case = 0; any_case < 2 && json_array_size(found) == 0; any_case++)
        JSON_EACH (guest, guests)
            if (matches_guest_type(cmd, cluster_guest_item(guest)) &&
                guest_matches_selector(cluster_guest_item(guest), word, any_case))
                json_array_append(found, guest);
    return found;
}

static gboolean all_named_guests_found(const CommandContext *cmd, const json_t *guests)
{
    PTR_EACH (const char, word, cmd->guests) {
        g_autoptr(json_t) found = find_guests(cmd, guests, word);
        if (is_tag_or_pool(word) || json_array_size(found) == 0)
            return FALSE;
    }
    return TRUE;
}

/* Adds the guests of the nodes from index `from` on, and collects failing nodes' errors. */
static void collect_guests_from_nodes(const CommandContext *cmd, guint from, json_t *guests,
                                      GPtrArray *failures)
{
    for (guint i = from; i < client_node_count(cmd->client); i++) {
        GError *failure = NULL;
        g_autoptr(json_t) answer =
            command_call_node(cmd, i, "guest.list", json_object(), &failure);
        JSON_EACH (guest, guest_list_result(answer).guests) {
            wire_set_integer(guest, ANSWERED_BY, i);
            json_array_append(guests, guest);
        }
        if (failure)
            g_ptr_array_add(failures, failure);
    }
}

/* Asks the given nodes, then the owners of the named guests, and all nodes only if need be. */
static gboolean collect_candidates(const CommandContext *cmd, json_t *guests,
                                   GPtrArray *failures, GError **error)
{
    collect_guests_from_nodes(cmd, 0, guests, failures);
    if (all_named_guests_found(cmd, guests))
        return TRUE;

    guint asked = client_node_count(cmd->client);
    g_autoptr(json_t) words = wire_array_from_ptr_array(cmd->guests);
    if (!command_connect_to_owners(cmd, words, error))
        return FALSE;
    collect_guests_from_nodes(cmd, asked, guests, failures);
    if (all_named_guests_found(cmd, guests))
        return TRUE;

    asked = client_node_count(cmd->client);
    if (!client_connect_other_nodes(cmd->client, error))
        return FALSE;
    collect_guests_from_nodes(cmd, asked, guests, failures);
    return TRUE;
}

/* Returns all guests that the cluster has on record, including those of lost nodes, or NULL. */
static json_t *list_cluster_guests(const CommandContext *cmd)
{
    g_autoptr(json_t) answer = command_call_node(cmd, 0, "cluster.guests", json_object(), NULL);
    return json_deep_copy(cluster_guests_result(answer).guests);
}

void guests_suggest_name(const CommandContext *cmd, const char *word, GError **error)
{
    g_autoptr(json_t) guests = list_cluster_guests(cmd);
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    WIRE_EACH (cluster_guest_item, guest, guests) {
        if (!matches_guest_type(cmd, guest) && command_id_or_name_matches(guest.json, word)) {
            g_autofree char *other =
                g_strdup_printf("%s, with the noun guest", WIRE_OR(guest, id, ""));
            command_add_did_you_mean_hint(error, other);
            return;
        }
        if (matches_guest_type(cmd, guest))
            g_ptr_array_add(names, g_strdup(WIRE_OR(guest, name, "")));
    }

    const char *nearest = match_nearest_spelling(word, names);
    command_add_did_you_mean_hint(error, g_strcmp0(nearest, word) != 0 ? nearest : NULL);
}

static gboolean fail_no_unique_guest(const CommandContext *cmd, const char *word, size_t count,
                                     const GPtrArray *failures, GError **error)
{
    const char *type = cmd->command->type, *noun = !type                     ? "guest"
                                                   : g_str_equal(type, "vm") ? "VM"
                                                                             : "container";

    if (count > 1)
        return wire_fail(
            error, WIRE_ERROR_AMBIGUOUS,
            "%zu guests are called %s: give the id, as in gantry guest ls, or one node with -H",
            count, word);
    if (failures->len > 0) {
        g_propagate_error(error, g_error_copy(failures->pdata[0]));
        return FALSE;
    }
    if (is_tag_or_pool(word))
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "no %s has %s", noun, word);

    wire_error_set(error, WIRE_ERROR_NOT_FOUND, "there is no %s %s", noun, word);
    guests_suggest_name(cmd, word, error);
    return FALSE;
}

static void selected_guest_clear(gpointer data)
{
    SelectedGuest *guest = data;
    g_free(guest->id);
    g_free(guest->name);
    g_free(guest->node);
    g_free(guest->state);
    json_decref(guest->calls);
}

static void add_guest_to_selection(const CommandContext *cmd, GArray *selected,
                                   const json_t *object, gboolean named)
{
    const ClusterGuestItem item = cluster_guest_item(object);
    gint64 node = wire_get_integer(object, ANSWERED_BY, -1);
    const char *id = WIRE_OR(item, id, "");
    Connection *connection =
        node < 0 ? NULL : client_node_at(cmd->client, (guint)node)->connection;

    ARRAY_EACH (SelectedGuest, there, selected) {
        if (there->connection == connection && g_str_equal(there->id, id)) {
            there->named |= named;
            return;
        }
    }

    SelectedGuest guest = {g_strdup(id),
                           wire_text_sanitize(WIRE_OR(item, name, id), -1, FALSE),
                           g_strdup(WIRE_OR(item, node, NULL)),
                           g_strdup(item.state),
                           connection,
                           named};
    g_array_append_val(selected, guest);
}

static gboolean command_targets_single_guest(const CommandContext *cmd)
{
    return cmd->guests->len == 1 && !is_tag_or_pool(cmd->guests->pdata[0]);
}

GArray *guests_resolve_selectors(const CommandContext *cmd, GError **error)
{
    g_autoptr(GArray) selected = g_array_new(FALSE, FALSE, sizeof(SelectedGuest));
    g_autoptr(GPtrArray) failures =
        g_ptr_array_new_with_free_func((GDestroyNotify)g_error_free);
    g_autoptr(json_t) guests = json_array();

    gboolean groups = FALSE;
    g_array_set_clear_func(selected, selected_guest_clear);

    if (!command_targets_single_guest(cmd) && !cmd->command->several)
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "%s %s is for one guest, not for a tag or a pool",
                              cmd->command->noun, cmd->command->verb);

    /* The agent resolves a single guest's name. */
    if (command_targets_single_guest(cmd) && !cmd->command->type) {
        g_autoptr(json_t) word = json_pack("{s:s}", "id", (const char *)cmd->guests->pdata[0]);
        add_guest_to_selection(cmd, selected, word, TRUE);
        return g_steal_pointer(&selected);
    }

    if (!collect_candidates(cmd, guests, failures, error))
        return NULL;

    PTR_EACH (const char, word, cmd->guests) {
        g_autoptr(json_t) listed = find_guests(cmd, guests, word);
        g_autoptr(json_t) recorded =
            json_array_size(listed) || is_tag_or_pool(word) ? NULL : list_cluster_guests(cmd);
        g_autoptr(json_t) found =
            recorded ? find_guests(cmd, recorded, word) : json_incref(listed);
        size_t count = json_array_size(found);
        if (count == 0 || (count > 1 && !is_tag_or_pool(word))) {
            fail_no_unique_guest(cmd, word, count, failures, error);
            return NULL;
        }

        JSON_EACH (guest, found)
            add_guest_to_selection(cmd, selected, guest, !is_tag_or_pool(word));
        groups |= is_tag_or_pool(word);
    }

    for (guint i = 0; groups && i < failures->len; i++) {
        g_prefix_error((GError **)&failures->pdata[i], "skipping the guests of a node: ");
        *cmd->status = command_report_error(failures->pdata[i]);
    }
    return g_steal_pointer(&selected);
}

GArray *guests_select_one(const CommandContext *cmd, gboolean looks_up, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return NULL;

    const GuestShowParams query = {.guest = guest_show_params(cmd->params).guest,
                                   .brief = true};
    g_autoptr(json_t) guest = looks_up ? command_send_rpc(cmd, connection, "guest.show",
                                                          guest_show_params_json(&query), error)
                                       : json_pack("{s:s}", "id", query.guest);
    if (!guest)
        return NULL;

    GArray *selected = g_array_new(FALSE, FALSE, sizeof(SelectedGuest));
    g_array_set_clear_func(selected, selected_guest_clear);
    add_guest_to_selection(cmd, selected, guest, TRUE);
    g_array_index(selected, SelectedGuest, 0).connection = connection;
    return selected;
}

/* ---- running ---- */

/* Returns a copy of the command for one guest. The caller unrefs its params. */
static CommandContext copy_command_context_for_guest(const CommandContext *cmd,
                                                     const SelectedGuest *guest)
{
    CommandContext one = *cmd;
    one.params = json_copy(cmd->params);
    one.connection = guest->connection;
    wire_set_string(one.params, "guest", guest->id);
    return one;
}

static void report_error(const CommandContext *cmd, const SelectedGuest *guest, GError **error)
{
    g_prefix_error(error, "%s: ", guest->name);
    *cmd->status = command_report_error(*error);
}

/* For a command that is no action. */
static void query_each(const CommandContext *cmd, const GArray *guests)
{
    ARRAY_EACH (const SelectedGuest, guest, guests) {
        if (command_is_human_output(cmd))
            command_print_line(cmd, "%s%s %s:", EACH_INDEX(guest) ? "\n" : "", guest->id,
                               guest->name);

        CommandContext one = copy_command_context_for_guest(cmd, guest);
        g_autoptr(json_t) params = one.params;
        g_autoptr(GError) failure = NULL;
        if (plan_run_command(&one, &failure))
            continue;

        report_error(cmd, guest, &failure);
        if (wire_error_code(failure) == WIRE_ERROR_CANCELLED)
            return;
    }
}

/* Another node answers for a guest whose own is lost. Drops the guests for which none does. */
static void find_connections(const CommandContext *cmd, GArray *guests)
{
    for (guint i = 0; i < guests->len; i++) {
        SelectedGuest *guest = &g_array_index(guests, SelectedGuest, i);
        CommandContext one = copy_command_context_for_guest(cmd, guest);
        g_autoptr(json_t) params = one.params;
        g_autoptr(GError) failure = NULL;
        guest->connection = command_find_connection(&one, &failure);
        if (guest->connection)
            continue;

        report_error(cmd, guest, &failure);
        g_array_remove_index(guests, i--);
    }
}

static void warn_of_effects(const CommandContext *cmd, const GArray *guests)
{
    g_autoptr(GArray) questions = client_calls_new();
    ARRAY_EACH (const SelectedGuest, guest, guests) {
        g_autoptr(json_t) params = command_params_for_method(cmd, cmd->method);
        wire_set_string(params, "guest", guest->id);
        command_add_effects_question(questions, guest->connection, cmd->method->name, params);
    }
    command_warn_of_all_effects(cmd, questions);
}

static gboolean change_all(const CommandContext *cmd, GArray *guests, GError **error)
{
    find_connections(cmd, guests);
    if (guests->len == 0)
        return TRUE;
    if (cmd->command->run == command_guest_set)
        return guests_set(cmd, guests, error);
    if (cmd->command->run == command_guest_update)
        return guests_update(cmd, guests, error);

    g_autoptr(json_t) calls = json_array();
    command_add_action_call(calls, cmd->method->name,
                            command_params_for_method(cmd, cmd->method));
    const CommandAction action = {guests, calls};
    if (plan_wants_dry_run(cmd))
        return command_plan_action(cmd, &action, error);

    warn_of_effects(cmd, guests);
    command_run_action(cmd, &action);
    return TRUE;
}

/* Each guest's undo has a plan and a question of its own. */
static gboolean is_one_action(const CommandContext *cmd)
{
    if (cmd->command->run == command_guest_update)
        return !wire_get_boolean(cmd->params, "undo", FALSE);
    return cmd->command->plan == PLAN_DRY_RUN;
}

static void drop_needless(const CommandContext *cmd, GArray *guests)
{
    const char *needless = cmd->command->needless;
    for (guint i = 0; needless && i < guests->len; i++) {
        const SelectedGuest *guest = &g_array_index(guests, SelectedGuest, i);
        if (guest->named || g_strcmp0(guest->state, needless) != 0)
            continue;

        command_print_notice("%s is %s already", guest->name, needless);
        g_array_remove_index(guests, i--);
    }
}

char *guests_join_names(const GArray *guests)
{
    GString *names = g_string_new(NULL);
    ARRAY_EACH (const SelectedGuest, guest, guests)
        text_append_item(names, ", ", "%s", guest->name);
    return g_string_free(names, FALSE);
}

gboolean guests_run_command_on_each(const CommandContext *cmd, GError **error)
{
    g_autoptr(GArray) guests = guests_resolve_selectors(cmd, error);
    if (!guests)
        return FALSE;

    drop_needless(cmd, guests);
    g_autofree char *names = guests_join_names(guests);
    if (guests->len > 0 && !command_confirm_data_loss(cmd, names, error))
        return FALSE;

    if (command_targets_single_guest(cmd)) {
        CommandContext one =
            copy_command_context_for_guest(cmd, &g_array_index(guests, SelectedGuest, 0));
        g_autoptr(json_t) params = one.params;
        return plan_run_command(&one, error);
    }

    g_autoptr(json_t) results = json_array();
    CommandContext all = *cmd;
    all.results = results;
    if (!is_one_action(cmd))
        query_each(&all, guests);
    else if (!change_all(&all, guests, error))
        return FALSE;

    return command_is_human_output(cmd) || command_print_result(cmd, results);
}
