/* Walks all actions, those of the pages too, through the console's real dialogs, against an
 * agent that only notes what it is asked. */
#include "backend/base/io.h"
#include "backend/wire/message.h"
#include "tests/unit/tui/terminal.h"
#include "tui/app/action/call.h"
#include "tui/app/action/pending_action.h"
#include "tui/app/action/results.h"
#include "tui/app/console_private.h"
#include "tui/app/user_commands.h"
#include "tui/view/views.h"

#include <glib-unix.h>
#include <glib/gstdio.h>
#include <locale.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { ROWS = 30, COLUMNS = 160 };

typedef struct {
    char *directory, *path;
    int listener, socket;
    guint reading;
    GString *input;
    json_t *calls;       /* the last parameters, by method */
    const char *refused; /* calls about these guests fail; may be NULL */
    TestTerminal *terminal;
    ConsoleOptions options;
    ConsolePrivate priv;
    Console console;
} Fixture;

/* ---- the agent ---- */

static json_t *answer_to(const char *method, gboolean preview)
{
    if (preview)
        return json_pack("{s:[{s:s,s:b}]}", "backups", "id", "vm/100/old", "kept", FALSE);
    if (g_str_equal(method, "hello"))
        return json_pack("{s:i,s:i,s:s,s:s}", "major", WIRE_PROTOCOL_MAJOR, "minor",
                         WIRE_PROTOCOL_MINOR, "node", "node1", "role", "admin");
    /* What could tempt a form to choose a storage. */
    if (g_str_equal(method, "backup.list"))
        return json_pack("{s:[{s:s,s:s,s:s,s:i}]}", "backups", "id", "vm/100/old", "state",
                         "good", "storage", "vault", "time", 1);
    if (g_str_equal(method, "backup.jobs"))
        return json_pack("{s:[{s:s,s:[s]}]}", "jobs", "storage", "vault", "covered", "vm/100");
    if (g_str_equal(method, "guest.fields"))
        return json_pack("{s:s,s:{s:i}}", "type", "vm", "fields", "cores", 1);

    /* One answer does for all: each caller reads its own members. */
    return json_pack("{s:i,s:[{s:s,s:i}]}", "watch", 1, "snapshots", "name", "thing", "created",
                     1);
}

/* Returns the task of the last action.run. Its plan has no obstacles, and loses a snapshot. */
static json_t *end_action(const Fixture *fixture)
{
    const json_t *params = json_object_get(fixture->calls, "action.run");
    json_t *outcomes = json_array();
    JSON_EACH (target, json_object_get(json_object_get(params, "work"), "targets")) {
        json_t *outcome = json_deep_copy(target);
        json_object_set_new(outcome, "result",
                            json_pack("{s:[s],s:[s]}", "discards", "mon", "loses", "mon goes"));
        if (!json_object_get(params, "dry_run") &&
            strstr(fixture->refused, wire_get_string(target, "guest", "?")))
            json_object_set_new(
                outcome, "error",
                json_pack("{s:s,s:s}", "code", "params", "text", "no such tag"));
        json_array_append_new(outcomes, outcome);
    }
    return json_pack("{s:{s:o}}", "result", "targets", outcomes);
}

static gboolean on_request(int socket, GIOCondition condition, gpointer user)
{
    Fixture *fixture = user;
    char piece[4096];
    ssize_t size = read(socket, piece, sizeof piece);
    g_assert_cmpint(size, >, 0);
    g_string_append_len(fixture->input, piece, size);

    for (const char *end; (end = strchr(fixture->input->str, '\n'));) {
        gssize length = end - fixture->input->str + 1;
        g_autoptr(json_t) request = json_loadb(fixture->input->str, (size_t)length, 0, NULL);
        const char *method = wire_get_string(request, "method", "");
        json_t *params = json_object_get(request, "params");
        gboolean preview = wire_get_boolean(params, "preview", FALSE);

        g_autoptr(json_t) reply =
            json_pack("{s:s,s:O,s:o}", "jsonrpc", "2.0", "id", json_object_get(request, "id"),
                      "result", answer_to(method, preview));
        if (g_str_equal(method, "task.wait") && fixture->refused)
            json_object_set_new(reply, "result", end_action(fixture));

        g_autofree char *line = json_dumps(reply, JSON_COMPACT);
        if (!preview) /* which deletes nothing */
            (void)json_object_set(fixture->calls, method, params);
        g_assert_true(io_write_text(socket, line) && io_write_text(socket, "\n"));
        g_string_erase(fixture->input, 0, length);
    }
    return G_SOURCE_CONTINUE;
}

static gboolean on_caller(int listener, GIOCondition condition, gpointer user)
{
    Fixture *fixture = user;
    fixture->socket = accept(listener, NULL, NULL);
    fixture->reading = g_unix_fd_add(fixture->socket, G_IO_IN, on_request, fixture);
    return G_SOURCE_REMOVE;
}

/* ---- the console, with a view that shows nothing and takes every key ---- */

static void draw_nothing(gpointer view, Screen *screen, Box box)
{
}

static bool take_key(gpointer view, Key key)
{
    return true;
}

static bool is_full(gpointer view)
{
    return true;
}

static void on_cluster(Cluster *cluster, guint node, gpointer user)
{
}

static void tell_guest_with_id(Fixture *fixture, const char *id, const char *state)
{
    g_autoptr(json_t) delta =
        json_pack("{s:i,s:i,s:b,s:[{s:s,s:s,s:s,s:s,s:s*}]}", "watch", 1, "seq", 1, "ready",
                  TRUE, "objects", "kind", "guest", "id", id, "name", "thing", "state", state,
                  "image", g_str_has_prefix(id, "ct/") ? "docker://thing" : NULL);
    model_begin_node_inventory_sync(console_inventory(&fixture->console), 0, 1);
    g_assert_cmpint(
        model_apply_inventory_delta(console_inventory(&fixture->console), 0, delta, NULL), ==,
        MODEL_APPLIED);
}

static void tell_guest(Fixture *fixture, const char *state)
{
    tell_guest_with_id(fixture, "vm/100", state);
}

static void on_reply(const json_t *result, const GError *error, gpointer done)
{
    *(bool *)done = true;
}

/* Until the agent has heard and answered all that the console has asked. */
static void settle(Console *console)
{
    bool done = false;
    (void)cluster_call(console_current_cluster(console), 0, "session.ping", NULL, 0, on_reply,
                       &done);
    while (!done || console->pending)
        (void)g_main_context_iteration(NULL, TRUE);
}

static void set_up(Fixture *fixture, gconstpointer data)
{
    static const ViewClass blank = {
        .draw = draw_nothing, .handle_key = take_key, .is_fullscreen = is_full};
    static const ClusterEvents events = {on_cluster, on_cluster};
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    fixture->directory = g_dir_make_tmp("gantry-loss-XXXXXX", NULL);
    fixture->path = g_build_filename(fixture->directory, "socket", NULL);
    fixture->input = g_string_new(NULL);
    fixture->calls = json_object();

    fixture->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    g_strlcpy(address.sun_path, fixture->path, sizeof address.sun_path);
    g_assert_cmpint(bind(fixture->listener, (struct sockaddr *)&address, sizeof address), ==,
                    0);
    g_assert_cmpint(listen(fixture->listener, 1), ==, 0);
    (void)g_unix_fd_add(fixture->listener, G_IO_IN, on_caller, fixture);

    fixture->terminal = test_terminal_new(ROWS, COLUMNS);
    Console *console = &fixture->console;
    *console =
        (Console){.hooks = &console_hooks,
                  .priv = &fixture->priv,
                  .options = &fixture->options,
                  .screen = test_terminal_screen(fixture->terminal, NULL, NULL),
                  .clusters = g_ptr_array_new_with_free_func((GDestroyNotify)cluster_free),
                  .views = {{&blank}},
                  .view_count = 1,
                  .overlays = g_ptr_array_new()};
    fixture->priv.prompts = g_hash_table_new(NULL, NULL);
    console_init_messages(console);
    console_init_results(console);
    console_init_forms(console);

    g_autofree char *target = g_strconcat("unix:", fixture->path, NULL);
    g_ptr_array_add(console->clusters,
                    cluster_new(&(ClusterSetup){"lab", &(ClusterMember){target}, 1, TRUE}, NULL,
                                TRUE, &events, NULL));
    while (model_node_at(console_inventory(console), 0)->connection != MODEL_CONNECTION_UP)
        (void)g_main_context_iteration(NULL, TRUE);
    settle(console);
}

static void tear_down(Fixture *fixture, gconstpointer data)
{
    Console *console = &fixture->console;
    g_clear_handle_id(&console->priv->frame, g_source_remove);
    g_clear_pointer(&console->screen, screen_close);
    g_source_remove(fixture->reading);

    g_ptr_array_unref(console->clusters);
    console_free_results(console);
    console_free_messages(console);
    console_free_forms(console);
    g_ptr_array_unref(console->overlays);
    g_hash_table_unref(console->priv->prompts);

    test_terminal_free(fixture->terminal);
    (void)close(fixture->socket);
    (void)close(fixture->listener);
    g_assert_cmpint(g_unlink(fixture->path) + g_rmdir(fixture->directory), ==, 0);

    json_decref(fixture->calls);
    g_string_free(fixture->input, TRUE);
    g_free(fixture->path);
    g_free(fixture->directory);
}

/* In lower case. */
static char *look(Fixture *fixture)
{
    g_autoptr(GString) text = g_string_new(NULL);
    console_draw(&fixture->console);
    test_terminal_read(fixture->terminal);

    for (int row = 0; row < ROWS; row++) {
        g_autofree char *line = test_terminal_row(fixture->terminal, row);
        g_string_append_printf(text, "%s\n", line);
    }
    return g_ascii_strdown(text->str, -1);
}

static void press(Fixture *fixture, Key key, int times)
{
    for (int i = 0; i < times; i++) {
        console_handle_key(&fixture->console, key);
        settle(&fixture->console);
        g_free(look(fixture));
    }
}

static void type(Fixture *fixture, const char *text)
{
    for (; *text; text++)
        console_handle_key(&fixture->console, *text);
    settle(&fixture->console);
}

/* ---- the walk ---- */

/* All that the call needs, and whatever makes it lose something. */
static json_t *make_given(const WireMethod *method, const Action *action)
{
    json_t *given = json_pack("{s:s*}", "guest", action->where & ON_GUEST ? "vm/100" : NULL);
    for (const WireParameter *row = method->parameters; row && row->name; row++)
        if ((row->required || row->loses) && !g_str_equal(row->name, "confirm"))
            json_object_set_new(
                given, row->name,
                row->type == WIRE_TYPE_BOOLEAN
                    ? json_true()
                    : json_string(row->type == WIRE_TYPE_GUEST ? "vm/100" : "thing"));
    return given;
}

static void begin(Fixture *fixture, const Action *action, json_t *given)
{
    Console *console = &fixture->console;
    static const char *const states[] = {"stopped", "saved"};
    for (size_t i = 0; i < G_N_ELEMENTS(states) && !console->overlays->len; i++) {
        tell_guest(fixture, states[i]);
        g_autoptr(GPtrArray) targets = g_ptr_array_new();
        g_ptr_array_add(targets, model_find_guest_by_id(console_inventory(console), "vm/100"));

        if (action->command == DO_NONE && action->where & ON_GUEST)
            console_run_action(console, action, targets);
        else
            console_begin_action(console, action,
                                 &(ActionCall){.name = "thing", .given = json_incref(given)});
        settle(console);
    }
}

static void check_guarded(Fixture *fixture, const Action *action, json_t *given,
                          const char *loss)
{
    json_object_clear(fixture->calls);
    begin(fixture, action, given);

    press(fixture, K_ENTER, 20);
    press(fixture, K_F1 + 9, 2);
    type(fixture, "y\r\177");
    g_autofree char *screen = look(fixture),
                    *begins = g_ascii_strdown(loss, (gssize)MIN(strlen(loss), 20));
    g_test_message("%s:\n%s", action->name, screen);
    g_assert_null(json_object_get(fixture->calls, action->method));
    g_assert_nonnull(strstr(screen, begins));
    g_assert_nonnull(strstr(screen, "type thing to"));

    type(fixture, "thing\r");
    g_assert_nonnull(json_object_get(fixture->calls, action->method));
    g_assert_cmpuint(fixture->console.overlays->len, ==, 0);
}

static void test_walk(Fixture *fixture, gconstpointer data)
{
    guint count = 0;
    for (const Action *action = actions(); action->name; action++) {
        const WireMethod *method = action->method ? wire_method_find(action->method) : NULL;
        const char *loss = method ? method->loses : NULL;
        for (const WireParameter *row = method ? method->parameters : NULL; row && row->name;
             row++)
            loss = row->loses ? row->loses : loss;
        if (!loss)
            continue;

        g_autoptr(json_t) given = make_given(method, action);
        check_guarded(fixture, action, given, loss);
        count++;
    }

    g_assert_cmpuint(count, >=, 9);
}

/* ---- defaults ---- */

static json_t *make_sample(const WireParameter *row)
{
    if (row->type == WIRE_TYPE_GUEST)
        return json_string("vm/100");
    if (row->type == WIRE_TYPE_BOOLEAN)
        return json_true();
    if (row->choices)
        return json_stringn(row->choices, strcspn(row->choices, "|"));
    return json_string("thing");
}

/* Returns the action's own parameters, and the required ones: the shortest command. */
static json_t *make_required(const WireMethod *method, const Action *action)
{
    json_t *given = action->params ? json_loads(action->params, 0, NULL) : NULL;
    if (!given)
        given = json_object();

    for (const WireParameter *row = method->parameters; row && row->name; row++)
        if (row->required && !g_str_equal(row->name, "confirm") &&
            !json_object_get(given, row->name))
            json_object_set_new(given, row->name, make_sample(row));
    return given;
}

/* Submits the action's dialogs untouched. Returns what the agent was sent (borrowed), or NULL
 * if the action needs more of a node than this agent has. */
static json_t *submit_untouched(Fixture *fixture, const Action *action, json_t *given)
{
    Console *console = &fixture->console;
    static const char *const states[] = {"stopped", "running", "paused", "saved"};
    const char *id = wire_get_string(given, "guest", "vm/100");
    json_object_clear(fixture->calls);

    for (size_t i = 0; i < G_N_ELEMENTS(states); i++) {
        tell_guest_with_id(fixture, id, states[i]);
        g_autoptr(GPtrArray) targets = g_ptr_array_new();
        g_ptr_array_add(targets, model_find_guest_by_id(console_inventory(console), id));

        if (action->command == DO_NONE && action->where & ON_GUEST)
            console_run_action(console, action, targets);
        else
            console_begin_action(console, action,
                                 &(ActionCall){.name = "thing", .given = json_incref(given)});
        settle(console);

        SPLIT_EACH (answer, "|y|\177thing\r", "|") {
            if (!console->overlays->len || json_object_get(fixture->calls, action->method))
                break;
            g_free(look(fixture));
            if (*answer)
                type(fixture, answer);
            else
                press(fixture, K_F1 + 9, 1);
        }

        while (console->overlays->len)
            console_remove_overlay(console, console->overlays->pdata[0]);
        console_discard_draft(console);
        if (json_object_get(fixture->calls, action->method))
            break;
    }
    return json_object_get(fixture->calls, action->method);
}

/* A command sends only what is typed, so the agent applies the row's defaults to `given`. */
static bool check_defaults(Fixture *fixture, const Action *action, json_t *given)
{
    const WireMethod *method = wire_method_find(action->method);
    const json_t *sent = submit_untouched(fixture, action, given);
    if (!sent) {
        g_test_message("%s is not reached", action->name);
        return false;
    }

    g_autoptr(json_t) of_command = json_deep_copy(given);
    wire_method_add_defaults(method, of_command);

    JSON_MEMBERS (name, value, sent) {
        const WireParameter *row = wire_parameter_find(method, name);
        /* These belong to a question that the console shows first. */
        if (!row || row->required || text_is_any(name, "confirm", "discard_newer", "plan"))
            continue;
        if (g_strcmp0(action->field, name) == 0)
            continue;

        if (!json_equal(value, json_object_get(of_command, name))) {
            g_printerr("%s presets %s\n", action->name, name);
            g_test_fail();
        }
    }
    return true;
}

/* Other fields depend on some, such as a guest's type and a storage's kind. */
static void check_defaults_of_each_choice(Fixture *fixture, const Action *action,
                                          const json_t *given)
{
    const WireMethod *method = wire_method_find(action->method);
    for (const WireParameter *row = method->parameters; row && row->name; row++) {
        if (!text_is_any(row->name, "type", "kind", "ostype") || action->command != DO_FORM)
            continue;

        SPLIT_EACH (choice, row->choices, "|") {
            g_autoptr(json_t) variant = json_deep_copy(given);
            wire_set_string(variant, row->name, choice);
            (void)check_defaults(fixture, action, variant);
        }
    }
}

static void test_defaults(Fixture *fixture, gconstpointer data)
{
    guint count = 0;
    for (const Action *action = actions(); action->name; action++) {
        const WireMethod *method = action->method ? wire_method_find(action->method) : NULL;
        if (!method || action->form)
            continue;
        if (action->command != DO_FORM && action->command != DO_NONE)
            continue;

        g_autoptr(json_t) given = make_required(method, action);
        if (action->where & ON_GUEST)
            wire_set_string(given, "guest", action->needs & RUN_ON_CT ? "ct/100" : "vm/100");

        count += check_defaults(fixture, action, given);
        check_defaults_of_each_choice(fixture, action, given);
    }

    g_test_message("%u actions were submitted", count);
    g_assert_cmpuint(count, >=, 200);
}

/* A form shows these texts, and the agent parses them. */
static void test_defaults_are_valid(void)
{
    for (const WireMethod *method = wire_method_get_all(); method->name; method++) {
        for (const WireParameter *row = method->parameters; row && row->name; row++) {
            const char *const texts[] = {row->initial, row->unless.initial};
            for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
                g_autoptr(json_t) value =
                    texts[i] ? wire_parameter_from_text(row, texts[i], NULL) : json_null();
                if (!value)
                    g_test_fail_printf("%s of %s has no valid default", row->name,
                                       method->name);
            }
        }
    }
}

static void test_rollback(Fixture *fixture, gconstpointer data)
{
    tell_guest(fixture, "running");
    fixture->refused = "";
    console_begin_action(
        &fixture->console, action_find("guest.rollback"),
        &(ActionCall){.given = json_pack("{s:s,s:s}", "guest", "vm/100", "snapshot", "thing"),
                      .only = ""});

    /* What is typed before the question is there does not answer it. */
    type(fixture, "thing\r");
    g_autofree char *screen = look(fixture);
    g_assert_null(json_object_get(fixture->calls, "guest.rollback"));
    g_assert_nonnull(strstr(screen, "thing is running: it will be stopped"));
    g_assert_nonnull(strstr(screen, "lost: mon goes"));

    type(fixture, "thing\r");
    g_assert_true(wire_get_boolean(json_object_get(fixture->calls, "guest.rollback"),
                                   "discard_newer", FALSE));
}

static void test_paste(Fixture *fixture, gconstpointer data)
{
    tell_guest(fixture, "stopped");
    console_begin_action(&fixture->console, action_find("guest.snapshot"),
                         &(ActionCall){.given = json_pack("{s:s}", "guest", "vm/100")});
    settle(&fixture->console);

    static const char *const texts[] = {"mon\r", "one\r\rtwo\tthree"};
    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        press(fixture, K_PASTE_BEGIN, 1);
        type(fixture, texts[i]);
        press(fixture, K_PASTE_END, 1);
        press(fixture, i == 0 ? K_TAB : K_F1 + 9, 1);
    }

    const json_t *sent = json_object_get(fixture->calls, "guest.snapshot");
    g_assert_cmpstr(wire_get_string(sent, "name", NULL), ==, "mon");
    g_assert_cmpstr(wire_get_string(sent, "description", NULL), ==, "one two three");
}

/* In a terminal that is too small to show the question. */
static void test_unseen(Fixture *fixture, gconstpointer data)
{
    Console *console = &fixture->console;
    g_autoptr(json_t) given = json_pack("{s:s,s:s}", "guest", "vm/100", "snapshot", "thing");
    g_clear_pointer(&console->screen, screen_close);
    test_terminal_resize(fixture->terminal, SCREEN_ROWS_MIN - 1, COLUMNS);
    console->screen = test_terminal_screen(fixture->terminal, NULL, NULL);

    tell_guest(fixture, "stopped");
    console_begin_action(console, action_find("guest.rollback"),
                         &(ActionCall){.given = json_incref(given), .only = ""});
    settle(console);
    g_assert_cmpuint(console->overlays->len, ==, 1);

    type(fixture, "thing\r");
    g_assert_cmpuint(console->overlays->len, ==, 1);
    g_assert_null(json_object_get(fixture->calls, "guest.rollback"));

    type(fixture, "\033");
    g_assert_cmpuint(console->overlays->len, ==, 0);

    g_autoptr(ActionKeyBindings) keys = action_key_bindings_new(NULL, 0, NULL);
    console->keys = keys;
    type(fixture, ":");
    console->keys = NULL;
    g_assert_cmpuint(console->overlays->len, ==, 0);
}

/* One dialog reopens, for the guests on which the action failed. */
static void test_retry(Fixture *fixture, gconstpointer data)
{
    Console *console = &fixture->console;
    Model *model = console_inventory(console);
    g_autoptr(json_t) delta =
        json_pack("{s:i,s:i,s:b,s:[]}", "watch", 1, "seq", 1, "ready", TRUE, "objects");
    g_autoptr(GPtrArray) targets = g_ptr_array_new();
    SPLIT_EACH (id, "vm/100 vm/101 vm/102", " ")
        json_array_append_new(json_object_get(delta, "objects"),
                              json_pack("{s:s,s:s,s:s,s:s}", "kind", "guest", "id", id, "name",
                                        id + strlen("vm/"), "state", "stopped"));
    model_begin_node_inventory_sync(model, 0, 1);
    g_assert_cmpint(model_apply_inventory_delta(model, 0, delta, NULL), ==, MODEL_APPLIED);
    PTR_EACH (ModelObject, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        g_ptr_array_add(targets, guest);

    fixture->refused = "vm/100 vm/102";
    console_run_action(console, action_find("guest.tags"), targets);
    type(fixture, "web\r\r");
    settle(console); /* for the action's end */
    g_assert_cmpuint(console->overlays->len, ==, 1);
    g_autofree char *screen = look(fixture);
    g_assert_nonnull(strstr(screen, "100: no such tag"));
    g_assert_nonnull(strstr(screen, "applies to 2: 100 102"));
    g_assert_null(strstr(screen, "vm/101"));

    fixture->refused = "";
    type(fixture, "2\r\r");
    settle(console);
    g_assert_cmpuint(console->overlays->len, ==, 0);
}

static Table *view_as_table(gpointer view)
{
    return view;
}

/* Only choosing columns makes them the user's own. */
static void test_saved_layout(Fixture *fixture, gconstpointer data)
{
    static const ViewClass class = {.top = true, .table = view_as_table};
    Console *console = &fixture->console;
    g_autofree char *problem = NULL;
    g_autoptr(GPtrArray) none = g_ptr_array_new();
    Table *table = table_new(console_inventory(console),
                             &(TableSetup){OBJECT_GUEST, .columns = "id name", .sort = "id"});
    console->state = ui_state_load(&problem);
    console->views[0] = (View){&class, table};

    console_dispatch_action(console, action_find("mark"), none);
    g_assert_null(console_get_table_setting(console, OBJECT_GUEST, "sort"));

    console_dispatch_action(console, action_find("reverse"), none);
    g_assert_cmpstr(console_get_table_setting(console, OBJECT_GUEST, "sort"), ==, "-id");
    g_assert_null(console_get_table_setting(console, OBJECT_GUEST, "columns"));

    console_save_table_columns(console, table, true);
    g_assert_cmpstr(console_get_table_setting(console, OBJECT_GUEST, "columns"), ==, "id name");

    console_save_table_columns(console, table, false);
    g_assert_null(console_get_table_setting(console, OBJECT_GUEST, "columns"));

    ui_state_free(console->state);
    table_free(table);
}

/* In a process of its own, because GLib reads XDG_STATE_HOME only once. */
static void test_state_of_two_consoles(void)
{
    if (!g_test_subprocess()) {
        g_test_trap_subprocess(NULL, 0, G_TEST_SUBPROCESS_INHERIT_STDERR);
        g_test_trap_assert_passed();
        return;
    }

    g_autofree char *home = g_dir_make_tmp("gantry-XXXXXX", NULL), *problem = NULL;
    g_autofree char *directory = g_build_filename(home, "gantry", NULL);
    g_autofree char *path = g_build_filename(directory, "state.json", NULL);
    g_setenv("XDG_STATE_HOME", home, TRUE);
    g_assert_cmpstr(g_get_user_state_dir(), ==, home);

    State *first = ui_state_load(&problem), *second = ui_state_load(&problem);
    ui_state_set_and_save_entry(second, "removed", "yes");
    ui_state_set(first, "skin", "terminal");
    g_assert_null(ui_state_save_changes(first));

    ui_state_set(second, "charts", "blocks");
    ui_state_set(second, "removed", NULL);
    g_assert_null(ui_state_save_changes(second));

    State *stored = ui_state_load(&problem);
    g_assert_cmpstr(ui_state_get(stored, "skin"), ==, "terminal");
    g_assert_cmpstr(ui_state_get(stored, "charts"), ==, "blocks");
    g_assert_null(ui_state_get(stored, "removed"));

    ui_state_free(first);
    ui_state_free(second);
    ui_state_free(stored);
    g_assert_true(remove(path) == 0 && remove(directory) == 0 && remove(home) == 0);
}

/* As when the console exits. LeakSanitizer checks that the run is freed. */
static void test_unanswered_command(Fixture *fixture, gconstpointer data)
{
    Console *console = &fixture->console;
    char name[] = "true";
    const ConsoleCommand command = {name, .command = (char *[]){name, NULL}, .dangerous = TRUE};
    tell_guest(fixture, "stopped");
    g_autoptr(GPtrArray) targets =
        object_to_array(&model_find_guest_by_id(console_inventory(console), "vm/100")->base);

    console_user_command_run(console, &command, targets);
    g_assert_cmpuint(console->overlays->len, ==, 1);

    console_remove_overlay(console, console_top_overlay(console));
}

static void test_wrapped_messages(Fixture *fixture, gconstpointer data)
{
    Console *console = &fixture->console;
    ViewClass class = view_messages;
    class.is_fullscreen = is_full;
    gpointer view = class.open(console, NULL);
    console->views[0] = (View){&class, view};
    for (int i = 0; i < ROWS - 1; i++)
        console_notify(console, ROLE_TEXT, "start of %d.%*s end of %d.", i, COLUMNS, "", i);
    g_free(look(fixture));

    table_move_cursor(class.table(view), TABLE_LAST);
    g_autofree char *screen = look(fixture);
    g_assert_nonnull(strstr(screen, "start of 0."));
    g_assert_nonnull(strstr(screen, "end of 0."));

    class.close(view);
}

/* The walk rests on the rows, so a new method must not forget to say it. */
static void test_rows(void)
{
    for (const WireMethod *method = wire_method_get_all(); method->name; method++) {
        g_test_message("%s", method->name);
        if (method->audited &&
            (g_regex_match_simple("(delete|destroy|rollback|prune|discard|wipe)$", method->name,
                                  0, 0) ||
             g_regex_match_simple("^deletes|^erases|data.* is lost", method->help, 0, 0)))
            g_assert_nonnull(method->loses);
    }

    for (const Action *action = actions(); action->name; action++) {
        const WireMethod *method = action->method ? wire_method_find(action->method) : NULL;
        const WireParameter *confirm = method ? wire_parameter_find(method, "confirm") : NULL;
        g_test_message("%s", action->name);
        if (confirm && !action_runs_subcommand(action))
            g_assert_true(action_needs_typed_name(action, NULL) ||
                          (confirm->required && action_has_form(action)));
    }
}

int main(int argc, char **argv)
{
    g_setenv("LC_ALL", "C.UTF-8", TRUE);
    g_setenv("XDG_STATE_HOME", "/nonexistent", TRUE);
    (void)setlocale(LC_ALL, "C.UTF-8");
    g_test_init(&argc, &argv, NULL);
    actions_register();
    views_register();

    g_test_add("/tui-loss/walk", Fixture, NULL, set_up, test_walk, tear_down);
    g_test_add("/tui-loss/defaults", Fixture, NULL, set_up, test_defaults, tear_down);
    g_test_add_func("/tui-loss/valid-defaults", test_defaults_are_valid);
    g_test_add("/tui-loss/rollback", Fixture, NULL, set_up, test_rollback, tear_down);
    g_test_add("/tui-loss/paste", Fixture, NULL, set_up, test_paste, tear_down);
    g_test_add("/tui-loss/unseen", Fixture, NULL, set_up, test_unseen, tear_down);
    g_test_add("/tui-loss/retry", Fixture, NULL, set_up, test_retry, tear_down);
    g_test_add("/tui-loss/saved-layout", Fixture, NULL, set_up, test_saved_layout, tear_down);
    g_test_add("/tui-loss/unanswered-command", Fixture, NULL, set_up, test_unanswered_command,
               tear_down);
    g_test_add("/tui-loss/wrapped-messages", Fixture, NULL, set_up, test_wrapped_messages,
               tear_down);
    g_test_add_func("/tui-loss/rows", test_rows);
    g_test_add_func("/tui-loss/state-of-two-consoles", test_state_of_two_consoles);
    return g_test_run();
}
