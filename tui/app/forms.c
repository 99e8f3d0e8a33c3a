/* Actions that ask for much: a form made from the method's row, then the call of a node's
 * agent.
 *
 * A mistake never costs what was typed. When the agent refuses the call, or its task fails, the
 * form comes back with the reason. If the person has gone on to something else by then, the
 * console keeps the form as its draft, and the same action on the same object opens it again.
 *
 * Some forms open only when the node has said what there is to choose from. Keys that come
 * meanwhile are kept for the form: in the list below it, they would be acts on guests.
 */
#include "tui/app/results.h"

#include "backend/placement/answer.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "backend/wire/task.h"
#include "tui/app/call.h"
#include "tui/app/network_form.h"
#include "tui/model/parameter.h"
#include "tui/widget/method_form.h"

#include <string.h>

enum { DEADLINE = 30000, HELD_KEYS_MAX = 16384 };

#define WAITS       "The form waits for %s. Esc gives up."
#define NO_SETTINGS "it does not say what it is set to"
#define KEPT        ". The form has kept what you typed"

typedef struct Asking {
    Console *console;
    const Action *action;
    char *node;   /* by name: its place may be another's when the person is through */
    char *about;  /* "vm/100 web", or the node */
    char *guest;  /* the name of the guest that the form is about, or NULL */
    char *reason; /* why the cluster has chosen the node, or NULL */
    json_t *given, *facts, *now, *running, *offers, *known, *typed; /* see MethodFormSetup */
    const struct Source
        *source; /* tells what only the agent knows; NULL: the form needs none */
    const WireParameter *sourced; /* the parameter that needs it */
    GError *problem;
    json_t *params;   /* of the last submission */
    gint64 submitted; /* monotonic */
    GArray *held; /* of Key, typed before the form is open; NULL: the form waits for no node */
    struct Asking *previous; /* of the node that Ctrl-N has left, until this form is open */
} Asking;

static void asking_free(gpointer data)
{
    Asking *asking = data;
    json_t *objects[] = {asking->given,  asking->facts, asking->now,   asking->running,
                         asking->offers, asking->known, asking->typed, asking->params};
    for (size_t i = 0; i < G_N_ELEMENTS(objects); i++)
        json_decref(objects[i]);
    g_clear_error(&asking->problem);
    g_clear_pointer(&asking->held, g_array_unref);
    g_clear_pointer(&asking->previous, asking_free);
    g_free(asking->node);
    g_free(asking->about);
    g_free(asking->guest);
    g_free(asking->reason);
    g_free(asking);
}

void console_drop_draft(Console *console)
{
    g_clear_pointer(&console->draft, asking_free);
}

void console_note_command_done(Console *console, const char *line)
{
    const Asking *draft = console->draft;
    if (!draft || !draft->action->form || !draft->params)
        return;
    g_autoptr(GPtrArray) words = parameter_words(draft->action->form, draft->params, true);
    g_ptr_array_add(words, NULL);
    g_autofree char *own = g_strjoinv(" ", (char **)words->pdata);
    if (g_str_has_suffix(line, own))
        console_drop_draft(console);
}

static void show_form(Asking *asking);
static void on_next_node(json_t *typed, gpointer user);
static void find_source(Asking *asking);
static void ask_source(Asking *asking, guint node);

static const WireParameter *parameters_of(const Action *action)
{
    return action->form ? action->form : wire_method_find(action->method)->parameters;
}

static int find_node(const Model *model, const char *name)
{
    const GPtrArray *nodes = model_objects(model, OBJECT_NODE);
    for (guint i = 0; i < nodes->len; i++) {
        const ModelNode *node = nodes->pdata[i];
        if (g_strcmp0(node->name, name) == 0)
            return (int)((const ModelObject *)nodes->pdata[i])->node;
    }
    return -1;
}

/* Takes the problem over. A form that came back under somebody's fingers would take keys that
 * are meant for something else, so it then becomes the draft. */
static void come_back(Asking *asking, GError *problem)
{
    Console *console = asking->console;
    int node = find_node(console_model(console), asking->node);
    g_clear_error(&asking->problem);
    asking->problem = problem;
    if (console->last_key > asking->submitted || console->overlays->len > 0) {
        console_drop_draft(console);
        console->draft = asking;
    } else if (asking->action->command != DO_FORM) {
        console_say(console, ROLE_ERROR, "Can't %s: %s", asking->action->label,
                    problem->message);
        asking_free(asking);
    } else if (node >= 0 && asking->source && asking->sourced->names == WIRE_NAMES_DIGEST) {
        ask_source(asking, (guint)node); /* the guest may have changed meanwhile */
    } else {
        show_form(asking);
    }
}

static void on_task_end(const json_t *task, const GError *error, gpointer user)
{
    Asking *asking = user;
    Console *console = asking->console;
    GError *problem = NULL;
    if (console->screen && error) { /* the task may still end well, so the form stays away */
        wire_error_set(
            &asking->problem, WIRE_ERROR_FAILED,
            "the connection was lost while the task ran: see whether the task has failed");
        console_drop_draft(console);
        console->draft = asking;
    } else if (console->screen && task_state_of(task) == TASK_FAILED) {
        wire_error_set_field(&problem, WIRE_ERROR_FAILED, wire_get_string(task, "field", NULL),
                             "%s", wire_get_string(task, "error", "the task failed"));
        come_back(asking, problem);
    } else {
        asking_free(asking);
    }
}

/* Whether the asking goes on. If it does not, it is freed or its form is back. */
static bool is_accepted(Asking *asking, const GError *error)
{
    Console *console = asking->console;
    console->pending -= console->pending > 0;
    if (!console->screen) /* the console is going down */
        asking_free(asking);
    else
        g_clear_error(&asking->problem);
    if (console->screen && error) {
        const Action *action = asking->action;
        come_back(asking, g_error_copy(error));
        if (console->draft == asking)
            console_say(console, ROLE_ERROR, "Can't %s: %s" KEPT, action->label,
                        error->message);
    }
    return console->screen && !error;
}

static void on_reply(const json_t *result, const GError *error, gpointer user)
{
    Asking *asking = user;
    Console *console = asking->console;
    const char *task = wire_get_string(result, "task", NULL);
    if (!is_accepted(asking, error))
        return;
    const char *name = wire_get_string(asking->params, "name", asking->guest);
    if (asking->action->shows)
        asking->action->shows(console, result);
    Result *outcome =
        result_new(console, asking->action->method, asking->action->label, 1, name);
    int node = find_node(console_model(console), asking->node);
    if (json_object_size(asking->typed) > 0)
        result_advise(outcome, KEPT);
    if (task && node >= 0)
        result_follow(outcome, (guint)node, task);
    else
        result_end(outcome, "", NULL);
    if (task && node >= 0 && json_object_size(asking->typed) > 0)
        (void)cluster_ask(console_cluster(console), (guint)node, "task.wait",
                          json_pack("{s:s}", "task", task), 0, on_task_end, asking);
    else
        asking_free(asking);
}

/* The command runs in a pane, where it shows the difference and asks. The form is the draft
 * until that command has ended well. */
static void on_planned(const json_t *result, const GError *error, gpointer user)
{
    Asking *asking = user;
    Console *console = asking->console;
    if (!is_accepted(asking, error))
        return;
    int node = find_node(console_model(console), asking->node);
    g_autoptr(GPtrArray) words = parameter_words(asking->action->form, asking->params, true);
    if (node >= 0)
        console_run_with(console, asking->action,
                         &model_node(console_model(console), (guint)node)->base, words);
    wire_error_set(&asking->problem, WIRE_ERROR_FAILED,
                   "This is what you typed last time, for a change that is not complete.");
    console_drop_draft(console);
    console->draft = asking;
}

static void on_answer(json_t *params, json_t *typed, gpointer user)
{
    Asking *asking = g_steal_pointer((Asking **)user);
    Console *console = asking->console;
    const Action *action = asking->action;
    int node = params ? find_node(console_model(console), asking->node) : -1;
    json_decref(asking->params);
    json_decref(asking->typed);
    asking->params = params;
    asking->typed = typed;
    asking->submitted = g_get_monotonic_time();
    if (node < 0) {
        console_say(console, params ? ROLE_ERROR : ROLE_TEXT, "%s: %s", action->label,
                    params ? "the node is gone" : "nothing was done");
        asking_free(asking);
        return;
    }
    console->pending++;
    if (action->form)
        (void)cluster_ask(console_cluster(console), (guint)node, "network.plan",
                          network_form_plan(action->form, params), DEADLINE, on_planned,
                          asking);
    else
        (void)cluster_ask(console_cluster(console), (guint)node, action->method,
                          json_deep_copy(params), DEADLINE, on_reply, asking);
}

/* The form went away, maybe without an answer: the console ends. */
static void free_held(gpointer user)
{
    g_clear_pointer((Asking **)user, asking_free);
    g_free(user);
}

/* The form may be gone when the node answers. */
typedef struct {
    Console *console;
    Overlay *form;
} LookUp;

static void on_offers(const json_t *result, const GError *error, gpointer user)
{
    g_autofree LookUp *asked = user;
    Console *console = asked->console;
    console->pending -= console->pending > 0;
    if (!error && console->screen && g_ptr_array_find(console->overlays, asked->form, NULL)) {
        method_form_offer(asked->form, json_object_get(result, "offers"));
        console_changed(console);
    }
}

static void look_up(Overlay *form, const char *method, json_t *params, gpointer user)
{
    const Asking *asking = *(Asking **)user;
    int node = find_node(console_model(asking->console), asking->node);
    if (node < 0) {
        json_decref(params);
        return;
    }
    LookUp *asked = g_new(LookUp, 1);
    *asked = (LookUp){asking->console, form};
    asking->console->pending++;
    (void)cluster_ask(console_cluster(asking->console), (guint)node, method, params, DEADLINE,
                      on_offers, asked);
}

/* The next node that could run a task which is about no object yet, such as making a guest; or
 * NULL. */
static const ModelNode *find_next_node(const Asking *asking)
{
    const Model *model = console_model(asking->console);
    const GPtrArray *nodes = model_objects(model, OBJECT_NODE);
    const Action *action = asking->action;
    guint at = 0;
    if (!wire_method_find(action->method)->task ||
        action->needs != (RUN_ON_NODE | RUN_AT_NODE) || asking->guest ||
        json_object_size(asking->given) > 0)
        return NULL;
    while (at < nodes->len &&
           g_strcmp0(((const ModelNode *)nodes->pdata[at])->name, asking->node) != 0)
        at++;
    for (guint step = 1; step < nodes->len; step++) {
        const ModelNode *node = nodes->pdata[(at + step) % nodes->len];
        g_autofree char *refusal = action_refusal(action, model, &node->base, false);
        if (!refusal)
            return node;
    }
    return NULL;
}

static void show_form(Asking *asking)
{
    const WireMethod *method = wire_method_find(asking->action->method);
    g_autofree char *title = g_strdup_printf("%s: %s", asking->action->label, asking->about);
    g_autofree char *words = g_strdelimit(g_strdup(method->name), "_", '-');
    g_strdelimit(words, ".", ' ');
    g_autofree char *command =
        g_strdup_printf("gantry -H %s %s", asking->node, method->words ? method->words : words);
    title[0] = g_ascii_toupper(title[0]);
    console_push(asking->console, method_form_new(&(MethodFormSetup){
                                      .parameters = parameters_of(asking->action),
                                      .title = title,
                                      .command = command,
                                      .given = asking->given,
                                      .facts = asking->facts,
                                      .known = asking->known,
                                      .typed = asking->typed,
                                      .now = asking->now,
                                      .running = asking->running,
                                      .offers = asking->offers,
                                      .problem = asking->problem,
                                      .assigns = asking->action->form != NULL,
                                      .chooser = NETWORK_FORM_TYPE,
                                      .answer = on_answer,
                                      .look_up = look_up,
                                      .next_node = find_next_node(asking) ? on_next_node : NULL,
                                      .user = g_memdup2(&asking, sizeof asking),
                                      .free_user = free_held}));
}

/* ---- what there is to choose from ---- */

/* The word is a valid name for the parameter; with offered it is also among its choices, once.
 */
static void know(Asking *asking, const WireParameter *row, const char *word, bool offered)
{
    json_t *known = json_object_get(asking->known, row->name);
    if (!word || !*word || json_is_true(json_object_get(known, word)))
        return;
    json_object_set_new(known, word, json_boolean(offered));
    if (offered)
        parameter_offer(asking->offers, row->name, word);
}

static void know_guest(Asking *asking, const WireParameter *row, const ModelGuest *guest)
{
    const char *id = model_object_id(&guest->base), *number = strchr(id, '/');
    g_auto(GStrv) tags = g_strsplit_set(guest->tags ? guest->tags : "", " ,", -1);
    if (row->names == WIRE_NAMES_POOL) {
        know(asking, row, guest->pool, true);
    } else if (row->names == WIRE_NAMES_TAG) {
        for (char **tag = tags; *tag; tag++)
            know(asking, row, *tag, true);
    } else {
        know(asking, row, id, false);
        know(asking, row, number ? number + 1 : NULL, false);
        know(asking, row, guest->name, true);
    }
}

/* The objects of the model that a parameter may name. Another node's storage is valid, since a
 * backup job runs there too, but the form does not offer it. */
static void know_objects(Asking *asking, const WireParameter *row, const Model *model,
                         guint node)
{
    static const ObjectKind kinds[] = {
        [WIRE_NAMES_GUEST] = OBJECT_GUEST,     [WIRE_NAMES_NODE] = OBJECT_NODE,
        [WIRE_NAMES_STORAGE] = OBJECT_STORAGE, [WIRE_NAMES_BRIDGE] = OBJECT_LINK,
        [WIRE_NAMES_POOL] = OBJECT_GUEST,      [WIRE_NAMES_TAG] = OBJECT_GUEST};
    WireNames names = wire_parameter_names(row);
    if (names == WIRE_NAMES_NOTHING || names == WIRE_NAMES_TASK || names >= G_N_ELEMENTS(kinds))
        return;
    json_object_set_new(asking->known, row->name, json_object());
    const GPtrArray *objects = model_objects(model, kinds[names]);
    for (guint i = 0; i < objects->len; i++) {
        const ModelAny *object = objects->pdata[i];
        bool here = object->base.node == node;
        if (kinds[names] == OBJECT_GUEST)
            know_guest(asking, row, objects->pdata[i]);
        else if (names == WIRE_NAMES_NODE)
            know(asking, row, ((const ModelNode *)objects->pdata[i])->name, true);
        else if (names == WIRE_NAMES_STORAGE)
            know(asking, row, object->base.id,
                 here && g_strcmp0(object->storage.type, "pool") != 0);
        else if (here && g_strcmp0(object->link.type, "bridge") == 0)
            know(asking, row, object->base.id, true);
    }
    if (names == WIRE_NAMES_NODE && row->type == WIRE_TYPE_STRING)
        know(asking, row, "all", true); /* of schedules */
    if (names == WIRE_NAMES_BRIDGE)
        know(asking, row, "none", true);
    /* The model knows only the pools and tags that guests have now. */
    if (names == WIRE_NAMES_POOL || names == WIRE_NAMES_TAG)
        json_object_del(asking->known, row->name);
}

/* Takes `about` over. */
static Asking *asking_new(Console *console, const Action *action, const ModelNode *node,
                          char *about)
{
    const Model *model = console_model(console);
    Asking *asking = g_new(Asking, 1), *draft = console->draft;
    *asking = (Asking){console,
                       action,
                       g_strdup(node->name),
                       about,
                       .given = json_object(),
                       .offers = json_object(),
                       .known = json_object()};
    if (action->form)
        network_form_offer(asking->offers, model, node->base.node);
    for (const WireParameter *row = parameters_of(action); row && row->name; row++)
        know_objects(asking, row, model, node->base.node);
    find_source(asking);
    if (draft && draft->action == action && strcmp(draft->about, about) == 0) {
        asking->typed = g_steal_pointer(&draft->typed);
        asking->problem = g_steal_pointer(&draft->problem);
        console_drop_draft(console);
    }
    return asking;
}

/* What a guest is set to, where that is to be changed. The agent refuses the change when
 * somebody else was faster: it gets the digest back. */
static void take_fields(Asking *asking, const json_t *result)
{
    json_t *fields = json_object_get(result, "fields");
    if (!fields)
        return;
    json_object_set(fields, "type", json_object_get(result, "type"));
    json_decref(asking->now);
    json_decref(asking->running);
    json_object_del(asking->offers, "revert");
    asking->now = json_incref(fields);
    asking->running = json_incref(json_object_get(result, "pending"));
    const char *name;
    json_t *value;
    json_object_foreach(asking->running, name, value)
        parameter_offer(asking->offers, "revert", name);
    json_object_set(asking->given, asking->sourced->name, json_object_get(result, "digest"));
}

/* Each card and disk becomes an object of its fields; those of the first card have no prefix.
 */
static void take_devices(Asking *asking, const json_t *result)
{
    json_t *fields = json_object_get(result, "fields"), *value;
    const char *name;
    asking->now =
        json_pack("{s:O?,s:O?}", "type", json_object_get(result, "type"), "net0", fields);
    bool nics = asking->sourced->names == WIRE_NAMES_NIC;
    if (nics && strcmp(wire_get_string(fields, "bridge", ""), "none") != 0)
        parameter_offer(asking->offers, asking->sourced->name, "net0");
    json_object_foreach(fields, name, value)
    {
        g_auto(GStrv) halves = g_strsplit(name, ".", 2);
        if (g_strv_length(halves) != 2)
            continue;
        if (!json_object_get(asking->now, halves[0])) {
            json_object_set_new(asking->now, halves[0], json_object());
            if (g_str_has_prefix(name, "net") == nics)
                parameter_offer(asking->offers, asking->sourced->name, halves[0]);
        }
        json_object_set(json_object_get(asking->now, halves[0]), halves[1], value);
    }
}

static void take_snapshots(Asking *asking, const json_t *result)
{
    const json_t *snapshots = json_object_get(result, "snapshots");
    for (size_t i = json_array_size(snapshots); i > 0; i--) /* the newest first */
        parameter_offer(asking->offers, asking->sourced->name,
                        wire_get_string(json_array_get(snapshots, i - 1), "name", ""));
}

static void take_network(Asking *asking, const json_t *result)
{
    asking->now =
        network_form_read(result, wire_get_string(asking->given, asking->sourced->name, ""));
}

static void take_offers(Asking *asking, const json_t *result)
{
    (void)json_object_update(asking->offers, json_object_get(result, "offers"));
}

static void take_media(Asking *asking, const json_t *result)
{
    (void)json_object_update(asking->offers, (json_t *)(gintptr)result);
}

static void take_backups(Asking *asking, const json_t *result)
{
    size_t index;
    const json_t *one;
    json_array_foreach(json_object_get(result, "backups"), index, one)
        parameter_offer(asking->offers, asking->sourced->name, wire_get_string(one, "id", ""));
}

/* What only an agent knows, by what a parameter names. The first that fits counts. */
static const struct Source {
    WireNames names;
    const char *method;
    const char *guest; /* the method's parameter for the form's guest; NULL: it takes none */
    void (*take)(Asking *asking, const json_t *result);
    const char *without; /* why there is no form without it; NULL: there is one */
} sources[] = {
    {WIRE_NAMES_SNAPSHOT, "guest.snapshots", "guest", take_snapshots, "it has no snapshot"},
    {WIRE_NAMES_DIGEST, "guest.fields", "guest", take_fields, NO_SETTINGS},
    {WIRE_NAMES_NIC, "guest.fields", "guest", take_devices, NO_SETTINGS},
    {WIRE_NAMES_VM_DISK, "guest.fields", "guest", take_devices, NO_SETTINGS},
    {WIRE_NAMES_BACKUP, "backup.list", "of", take_backups, "the node sees no backup for this"},
    {WIRE_NAMES_DISK, "guest.disks", "guest", take_offers, "it has no disk"},
    {WIRE_NAMES_UNUSED, "guest.disks", "guest", take_offers},
    {WIRE_NAMES_DRIVE, "guest.disks", "guest", take_offers},
    {WIRE_NAMES_MEDIUM, "guest.media", NULL, take_media},
    {WIRE_NAMES_NETWORK, "network.list", NULL, take_network,
     "/etc/network/interfaces does not have it: add a network of that name"},
};

static void find_source(Asking *asking)
{
    for (size_t i = 0; i < G_N_ELEMENTS(sources) && !asking->source; i++)
        for (const WireParameter *row = parameters_of(asking->action); row && row->name; row++)
            if (row->names == sources[i].names) {
                asking->source = &sources[i];
                asking->sourced = row;
            }
}

/* The form can't open for this node. Returns to the node that Ctrl-N has left, if there is one.
 */
static bool fall_back(Asking *asking, const char *why)
{
    Asking *previous = g_steal_pointer(&asking->previous);
    if (!previous)
        return false;
    g_clear_error(&previous->problem);
    wire_error_set(&previous->problem, WIRE_ERROR_FAILED, "The form stays here. %s: %s",
                   asking->node, why);
    show_form(previous);
    return true;
}

static void on_source(const json_t *result, const GError *error, gpointer user)
{
    Asking *asking = user;
    Console *console = asking->console;
    const struct Source *source = asking->source;
    g_autoptr(GArray) held = g_steal_pointer(&asking->held);
    console->pending -= console->pending > 0;
    if (held && console->opening != asking) { /* the person has given up */
        asking_free(asking);
        return;
    }
    if (held)
        console->opening = NULL;
    if (result)
        source->take(asking, result);
    if (console->screen && (asking->now || !source->without ||
                            json_object_get(asking->offers, asking->sourced->name))) {
        g_clear_pointer(&asking->previous, asking_free);
        show_form(asking);
        g_clear_pointer(&console->message, g_free);
        if (asking->reason && held)
            console_say(console, ROLE_TEXT, "%s", asking->reason);
        console->pasting &= !held;
        for (guint i = 0; held && i < held->len; i++)
            console_key(console, g_array_index(held, Key, i));
        return;
    }
    const char *why = error ? error->message : source->without;
    if (console->screen && !fall_back(asking, why))
        console_refuse(console, asking->action, NULL, why);
    asking_free(asking);
}

static void ask_source(Asking *asking, guint node)
{
    json_t *params = json_object();
    if (asking->source->guest)
        json_object_set(params, asking->source->guest, json_object_get(asking->given, "guest"));
    asking->console->pending++;
    (void)cluster_ask(console_cluster(asking->console), node, asking->source->method, params,
                      DEADLINE, on_source, asking);
}

static void open_form(Asking *asking, guint node)
{
    if (!asking->source) {
        show_form(asking);
        return;
    }
    asking->held = g_array_new(FALSE, FALSE, sizeof(Key));
    asking->console->opening = asking;
    ask_source(asking, node);
}

bool console_hold_key(Console *console, Key key)
{
    Asking *asking = console->opening;
    if (!asking || console->overlays->len > 0 || key == K_CTRL('z'))
        return false;
    if (key == K_ESC || key == K_CTRL('c')) {
        console->opening = NULL;
        if (!fall_back(asking, "no answer has come"))
            console_say(console, ROLE_TEXT, "%s: nothing was done", asking->action->label);
        return true;
    }
    /* If no form opens, the rest of a paste must still not reach the table of keys. */
    if (key == K_PASTE_BEGIN || key == K_PASTE_END)
        console->pasting = key == K_PASTE_BEGIN;
    if (key != K_MOUSE && (asking->held->len < HELD_KEYS_MAX || key == K_PASTE_END))
        g_array_append_val(asking->held, key);
    console_say(console, ROLE_TEXT, WAITS, asking->node);
    return true;
}

static void on_next_node(json_t *typed, gpointer user)
{
    Asking *previous = g_steal_pointer((Asking **)user);
    const ModelNode *node = find_next_node(previous);
    json_decref(previous->typed);
    previous->typed = typed;
    if (!node) { /* the others were lost since the form opened */
        show_form(previous);
        return;
    }
    Asking *asking =
        asking_new(previous->console, previous->action, node, g_strdup(node->name));
    json_decref(asking->typed);
    asking->typed = json_incref(typed);
    asking->previous = previous;
    if (asking->source)
        console_say(asking->console, ROLE_TEXT, WAITS, asking->node);
    open_form(asking, node->base.node);
}

/* The form opens on the chosen node if this console can use it, else on the one that was asked.
 */
static void on_placed(const json_t *result, const GError *error, gpointer user)
{
    Asking *waiting = user;
    Console *console = waiting->console;
    const PlacementAnswer placed = placement_answer(result);
    console->pending -= console->pending > 0;
    if (!console->screen || console->opening != waiting) {
        asking_free(waiting);
        return;
    }
    const Model *model = console_model(console);
    int chosen = placed.node ? find_node(model, placed.node) : -1;
    const ModelNode *node = chosen >= 0 ? model_node(model, (guint)chosen) : NULL;
    g_autofree char *refusal =
        node ? action_refusal(waiting->action, model, &node->base, false) : NULL;
    Asking *asking = waiting;
    if (node && !refusal) {
        asking = console->opening =
            asking_new(console, waiting->action, node, g_strdup(node->name));
        asking->held = g_steal_pointer(&waiting->held);
        asking_free(waiting);
    }
    asking->reason =
        error     ? g_strconcat("The cluster has chosen no node: ", error->message, NULL)
        : refusal ? g_strdup_printf("The cluster would choose %s: %s", placed.node, refusal)
                  : g_strdup(placed.reason);
    ask_source(asking, (guint)MAX(find_node(model, asking->node), 0));
}

static void open_placed(Asking *asking, guint node)
{
    asking->held = g_array_new(FALSE, FALSE, sizeof(Key));
    asking->console->opening = asking;
    asking->console->pending++;
    (void)cluster_ask(console_cluster(asking->console), node, "guest.place_new", json_object(),
                      DEADLINE, on_placed, asking);
}

/* What the rows' `when` may ask about a guest. */
static json_t *facts_of(const ModelGuest *guest)
{
    const char *type = guest_kind_name(guest->kind);
    bool runs = guest->state == GUEST_STATE_RUNNING || guest->state == GUEST_STATE_PAUSED;
    return json_pack("{s:s,s:s,s:s}", "type", type, "state", guest_state_name(guest->state),
                     "running", runs ? type : "");
}

void console_fill_in(Console *console, const Action *action, const GPtrArray *targets)
{
    const ModelObject *object = targets->len ? targets->pdata[0] : NULL;
    const Model *model = console_model(console);
    const ModelNode *member = action_member(model, NULL);
    bool places = action->places && member && member->cluster &&
                  !(object && (object->kind == OBJECT_NODE || object->kind == OBJECT_STORAGE ||
                               object->kind == OBJECT_LINK));
    const Asking *draft = console->draft;
    int drafted =
        places && draft && draft->action == action ? find_node(model, draft->node) : -1;
    const ModelNode *node = drafted >= 0        ? model_node(model, (guint)drafted)
                            : object && !places ? model_node(model, object->node)
                                                : member;
    bool guest = (action->where & ON_GUEST) != 0, link = (action->needs & RUN_ON_LINK) != 0;
    const ModelObject *about = guest || link ? object : node ? &node->base : NULL;
    g_autofree char *refusal = action_refusal(action, model, about, console->options->readonly);
    if (refusal || !node || ((guest || link) && (!object || targets->len > 1))) {
        console_refuse(console, action, NULL,
                       refusal ? refusal
                       : node  ? "one at a time"
                               : "no node is reached");
        return;
    }
    const char *id = guest || link ? model_object_id(object) : NULL;
    Asking *asking =
        asking_new(console, action, node,
                   guest  ? g_strdup_printf("%s %s", id, model_object_name(model, object))
                   : link ? g_strdup_printf("%s of %s", id, node->name)
                          : g_strdup(node->name));
    if (guest || link)
        json_object_set_new(asking->given, guest ? "guest" : "network",
                            wire_string(model_object_id(object)));
    if (guest) {
        asking->guest = g_strdup(model_object_name(model, object));
        asking->facts = facts_of((const ModelGuest *)object);
    }
    (places && drafted < 0 ? open_placed : open_form)(asking, node->base.node);
}

void console_fill_in_about(Console *console, const Action *action, const char *name,
                           json_t *now)
{
    const Model *model = console_model(console);
    const ModelNode *node = action_member(model, NULL);
    g_autofree char *refusal =
        action_refusal(action, model, node ? &node->base : NULL, console->options->readonly);
    if (refusal || !node) {
        console_refuse(console, action, name, refusal ? refusal : "no node is reached");
        json_decref(now);
        return;
    }
    Asking *asking = asking_new(console, action, node, g_strdup(name ? name : node->name));
    if (name)
        json_object_set_new(asking->given, "name", wire_string(name));
    asking->now = now;
    show_form(asking);
}

static void on_confirmed(const char *const *answers, gpointer user)
{
    Asking *asking = *(Asking **)user;
    json_t *params = answers ? json_copy(asking->given) : NULL;
    if (params && answers[0] && !json_object_get(params, "confirm") &&
        wire_parameters_find(parameters_of(asking->action), "confirm"))
        json_object_set_new(params, "confirm", wire_string(answers[0]));
    on_answer(params, NULL, user);
}

void console_call(Console *console, const Action *action, const ActionCall *call)
{
    const Model *model = console_model(console);
    const WireMethod *method = wire_method_find(action->method);
    const ModelNode *node = call->node == CALL_ANY_NODE ? action_member(model, NULL)
                                                        : model_node(model, call->node);
    g_autoptr(json_t) given = call->given;
    if (!node || console->options->readonly) {
        console_refuse(console, action, call->name,
                       node ? CONSOLE_READONLY : "no node is reached");
        json_decref(call->now);
        json_decref(call->preset);
        return;
    }
    Asking *asking =
        asking_new(console, action, node, g_strdup(call->name ? call->name : node->name));
    (void)json_object_update(asking->given, given);
    asking->guest = g_strdup(call->name);
    asking->now = call->now;
    (void)json_object_update_new(asking->given, call->preset);
    if (action->command == DO_FORM) {
        open_form(asking, node->base.node);
        return;
    }
    if (action->params)
        (void)json_object_update_new(asking->given, json_loads(action->params, 0, NULL));
    bool typed = method->loses || wire_parameter_find(method, "confirm") ||
                 action->danger == DANGER_NAME;
    if (!typed && !action_is_dangerous(action)) {
        on_answer(json_copy(asking->given), NULL, &asking);
        return;
    }
    g_autofree char *text = g_strdup_printf("%s: %s\n%s", asking->about,
                                            method->loses ? method->loses : action->help,
                                            call->loss ? call->loss : "");
    console_push(console, form_new(&(FormSetup){.title = action->label,
                                                .text = text,
                                                .consent = action->label,
                                                .word = typed ? asking->about : NULL,
                                                .danger = true,
                                                .fields = {{"Type the name"}},
                                                .count = typed,
                                                .answer = on_confirmed,
                                                .user = g_memdup2(&asking, sizeof asking),
                                                .free_user = free_held}));
}
