/* Acts that ask for much: a form made from the method's row, then the call of a node's agent.
 * What the agent refuses comes back into the form, with everything that was typed. */
#include "tui/app/results.h"

#include "backend/wire/message.h"
#include "tui/app/network_form.h"
#include "tui/widget/method_form.h"

#include <string.h>

enum { DEADLINE = 30000 };

typedef struct {
    Console *console;
    const Action *action;
    char *node;  /* by name: its place may be another's when the person is through */
    char *about; /* "vm/100 web", or the node */
    json_t *params, *offers, *now, *running;
} Asking;

static void asking_free(gpointer data)
{
    Asking *asking = data;
    json_decref(asking->params);
    json_decref(asking->offers);
    json_decref(asking->now);
    json_decref(asking->running);
    g_free(asking->node);
    g_free(asking->about);
    g_free(asking);
}

static void show_form(Asking *asking, const char *problem);

/* What is asked for. */
static const WireMethod *form_of(const Asking *asking)
{
    const Action *action = asking->action;
    return action->form ? action->form : wire_method_find(action->method);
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

static void on_reply(const json_t *result, const GError *error, gpointer user)
{
    Asking *asking = user;
    Console *console = asking->console;
    const char *task = wire_get_string(result, "task", NULL);
    console->pending -= console->pending > 0;
    if (!console->screen) { /* the console is going down */
        asking_free(asking);
        return;
    }
    if (error) {
        show_form(asking, error->message);
        return;
    }
    Result *outcome = result_new(console, asking->action->method, asking->action->label, 1,
                                 wire_get_string(asking->params, "name", ""));
    int node = find_node(console_model(console), asking->node);
    if (task && node >= 0)
        result_follow(outcome, (guint)node, task);
    else
        result_end(outcome, "", NULL);
    asking_free(asking);
}

static void on_answer(json_t *params, gpointer user)
{
    Asking *asking = g_steal_pointer((Asking **)user);
    Console *console = asking->console;
    int node = params ? find_node(console_model(console), asking->node) : -1;
    json_decref(asking->params);
    asking->params = params;
    if (node < 0) {
        console_say(console, params ? ROLE_ERROR : ROLE_TEXT, "%s: %s", asking->action->label,
                    params ? "the node is gone" : "nothing was done");
        asking_free(asking);
        return;
    }
    if (asking->action->form) {
        g_autoptr(GPtrArray) words = method_form_words(asking->action->form, params, true);
        console_run_with(console, asking->action,
                         &model_node(console_model(console), (guint)node)->base, words);
        asking_free(asking);
        return;
    }
    console->pending++;
    (void)cluster_ask(console_cluster(console), (guint)node, asking->action->method,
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

static void show_form(Asking *asking, const char *problem)
{
    const WireMethod *method = form_of(asking);
    g_autofree char *title = g_strdup_printf("%s: %s", asking->action->label, asking->about);
    g_autofree char *words = g_strdelimit(g_strdup(method->name), "_", '-');
    g_strdelimit(words, ".", ' ');
    g_autofree char *command =
        g_strdup_printf("gantry -H %s %s", asking->node, method->words ? method->words : words);
    title[0] = g_ascii_toupper(title[0]);
    console_push(asking->console,
                 method_form_new(&(MethodFormSetup){.method = method,
                                                    .title = title,
                                                    .command = command,
                                                    .given = asking->params,
                                                    .now = asking->now,
                                                    .running = asking->running,
                                                    .offers = asking->offers,
                                                    .problem = problem,
                                                    .assigns = asking->action->form != NULL,
                                                    .chooser = NETWORK_FORM_TYPE,
                                                    .answer = on_answer,
                                                    .look_up = look_up,
                                                    .user = g_memdup2(&asking, sizeof asking),
                                                    .free_user = free_held}));
}

/* ---- what there is to choose from ---- */

static void offer(json_t *offers, const char *parameter, const char *word)
{
    json_t *words = json_object_get(offers, parameter);
    if (!words) {
        words = json_array();
        json_object_set_new(offers, parameter, words);
    }
    json_array_append_new(words, wire_string(word));
}

/* Where a link is of use. What is plugged in already is not free for others. */
static void offer_link(json_t *offers, const ModelLink *link)
{
    static const struct {
        const char *type, *parameters[3];
    } uses[] = {{"physical", {"bridge-ports", "bond-slaves", "vlan-raw-device"}},
                {"veth", {"bridge-ports", "bond-slaves", "vlan-raw-device"}},
                {"bond", {"bridge-ports", "vlan-raw-device"}},
                {"vlan", {"bridge-ports"}},
                {"bridge", {"bridge", "vlan-raw-device"}}};
    for (size_t i = 0; i < G_N_ELEMENTS(uses) && !link->master; i++)
        for (size_t p = 0; p < G_N_ELEMENTS(uses[i].parameters); p++)
            if (g_strcmp0(link->type, uses[i].type) == 0 && uses[i].parameters[p])
                offer(offers, uses[i].parameters[p], link->base.id);
}

/* What the model knows of the node. */
static json_t *offers_of(const Model *model, guint node)
{
    json_t *offers = json_object();
    const GPtrArray *storages = model_objects(model, OBJECT_STORAGE);
    const GPtrArray *links = model_objects(model, OBJECT_LINK);
    for (guint i = 0; i < storages->len; i++) {
        const ModelStorage *storage = storages->pdata[i];
        if (storage->base.node == node && g_strcmp0(storage->type, "pool") != 0)
            offer(offers, "storage", storage->base.id);
    }
    offer(offers, "bridge-ports", "none");
    for (guint i = 0; i < links->len; i++) {
        const ModelLink *link = links->pdata[i];
        if (link->base.node == node)
            offer_link(offers, link);
    }
    offer(offers, "bridge", "none");
    return offers;
}

/* What a guest is set to, where that is to be changed. The agent refuses the change when
 * somebody else was faster: it gets the digest back. */
static void take_fields(Asking *asking, const json_t *result)
{
    json_t *fields = json_object_get(result, "fields");
    if (!fields)
        return;
    json_object_set(fields, "type", json_object_get(result, "type"));
    asking->now = json_incref(fields);
    asking->running = json_incref(json_object_get(result, "pending"));
    const char *name;
    json_t *value;
    json_object_foreach(asking->running, name, value) offer(asking->offers, "revert", name);
    json_object_set(asking->params, "digest", json_object_get(result, "digest"));
}

/* Each card and disk becomes an object of its fields; those of the first card have no prefix.
 */
static void take_devices(Asking *asking, const json_t *result)
{
    json_t *fields = json_object_get(result, "fields"), *value;
    const char *name;
    asking->now =
        json_pack("{s:O?,s:O?}", "type", json_object_get(result, "type"), "net0", fields);
    if (strcmp(wire_get_string(fields, "bridge", ""), "none") != 0)
        offer(asking->offers, "nic", "net0");
    json_object_foreach(fields, name, value)
    {
        g_auto(GStrv) halves = g_strsplit(name, ".", 2);
        if (g_strv_length(halves) != 2)
            continue;
        if (!json_object_get(asking->now, halves[0])) {
            json_object_set_new(asking->now, halves[0], json_object());
            offer(asking->offers, g_str_has_prefix(name, "net") ? "nic" : "disk", halves[0]);
        }
        json_object_set(json_object_get(asking->now, halves[0]), halves[1], value);
    }
}

static void take_snapshots(Asking *asking, const json_t *result)
{
    size_t index;
    const json_t *one;
    json_array_foreach(json_object_get(result, "snapshots"), index, one)
        offer(asking->offers, "snapshot", wire_get_string(one, "name", ""));
}

static void take_network(Asking *asking, const json_t *result)
{
    asking->now = network_form_read(result, wire_get_string(asking->params, "network", ""));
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
        offer(asking->offers, "backup", wire_get_string(one, "id", ""));
}

/* What only an agent knows: the parameter that wants it, and the method that tells. The first
 * that fits counts. */
static const struct {
    const char *parameter, *method;
    void (*take)(Asking *asking, const json_t *result);
    const char *without; /* why there is no form without it; NULL: there is one */
} sources[] = {
    {"snapshot", "guest.snapshots", take_snapshots, "it has no snapshot"},
    {"digest", "guest.fields", take_fields, "it does not say what it is set to"},
    {"image", "guest.media", take_media, NULL},
    {"nic", "guest.fields", take_devices, "it does not say what it is set to"},
    {"ssd", "guest.fields", take_devices, "it does not say what it is set to"},
    {"backup", "backup.list", take_backups, "the node sees no backup for this"},
    {"disk", "guest.disks", take_offers, "it has no disk"},
    {"volume", "guest.disks", take_offers, NULL},
    {"drive", "guest.disks", take_offers, NULL},
    {"iso", "guest.disks", take_offers, NULL},
    {"network", "network.list", take_network,
     "/etc/network/interfaces does not have it: add a network of that name"},
};

static int find_source(const Asking *asking)
{
    for (size_t i = 0; i < G_N_ELEMENTS(sources); i++)
        if (wire_parameter_find(form_of(asking), sources[i].parameter))
            return (int)i;
    return -1;
}

static void on_source(const json_t *result, const GError *error, gpointer user)
{
    Asking *asking = user;
    Console *console = asking->console;
    int source = find_source(asking);
    console->pending -= console->pending > 0;
    if (result)
        sources[source].take(asking, result);
    if (console->screen && (asking->now || !sources[source].without ||
                            json_object_get(asking->offers, sources[source].parameter))) {
        show_form(asking, NULL);
        return;
    }
    if (console->screen)
        console_refuse(console, asking->action, NULL,
                       error ? error->message : sources[source].without);
    asking_free(asking);
}

static gboolean ask_source(Asking *asking, guint node)
{
    int source = find_source(asking);
    if (source < 0)
        return FALSE;
    json_t *params = asking->params ? json_deep_copy(asking->params) : json_object();
    json_object_del(params, "network");
    if (sources[source].take == take_media)
        json_object_clear(params);
    if (sources[source].take == take_backups) { /* they may outlive the guest */
        json_object_set(params, "of", json_object_get(params, "guest"));
        json_object_del(params, "guest");
        json_object_del(asking->params, "guest");
    }
    asking->console->pending++;
    (void)cluster_ask(console_cluster(asking->console), node, sources[source].method, params,
                      DEADLINE, on_source, asking);
    return TRUE;
}

void console_fill_in(Console *console, const Action *action, const GPtrArray *targets)
{
    const ModelObject *object = targets->len ? targets->pdata[0] : NULL;
    const Model *model = console_model(console);
    const ModelNode *node =
        object ? model_node(model, object->node) : action_member(model, NULL);
    bool guest = (action->where & ON_GUEST) != 0, link = (action->needs & RUN_ON_LINK) != 0;
    const ModelObject *about = guest || link ? object : node ? &node->base : NULL;
    g_autofree char *refusal = action_refusal(action, model, about, console->options->readonly);
    if (refusal || !node || ((guest || link) && targets->len > 1)) {
        console_refuse(console, action, NULL,
                       refusal ? refusal
                       : node  ? "one at a time"
                               : "no node is reached");
        return;
    }
    Asking *asking = g_new0(Asking, 1);
    asking->console = console;
    asking->action = action;
    asking->node = g_strdup(node->name);
    asking->offers = offers_of(model, node->base.node);
    for (const WireParameter *row = wire_method_find(action->method)->parameters;
         row && row->name; row++)
        if (row->fresh)
            json_object_del(asking->offers, row->name);
    if (guest || link)
        asking->params =
            json_pack("{s:s}", guest ? "guest" : "network", model_object_id(object));
    asking->about = guest  ? g_strdup_printf("%s %s", model_object_id(object),
                                             model_object_name(model, object))
                    : link ? g_strdup_printf("%s of %s", model_object_id(object), node->name)
                           : g_strdup(node->name);
    if (!ask_source(asking, object ? object->node : node->base.node))
        show_form(asking, NULL);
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
    Asking *asking = g_new0(Asking, 1);
    asking->console = console;
    asking->action = action;
    asking->node = g_strdup(node->name);
    asking->offers = offers_of(model, node->base.node);
    asking->params = name ? json_pack("{s:o}", "name", wire_string(name)) : NULL;
    asking->now = now;
    asking->about = g_strdup(name ? name : node->name);
    show_form(asking, NULL);
}
