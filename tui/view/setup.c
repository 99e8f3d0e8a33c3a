/* What a new machine needs, in that order: a name, a network, the time, keys, a storage, a
 * cluster. Shows what there is; Enter changes it, by the same acts as everywhere. */
#include "tui/app/console_private.h"

#include "backend/wire/message.h"
#include "tui/screen/text.h"
#include "tui/view/answer.h"
#include "tui/view/list.h"

#include <string.h>

enum { LABEL = 16 };

typedef struct {
    Console *console;
    guint node;
    List list;
    Answer answer; /* of node.setup */
} SetupView;

/* ---- what there is ---- */

static char *say_name(const SetupView *view)
{
    return g_strdup(wire_get_string(view->answer.value, "name", NULL));
}

static char *say_zone(const SetupView *view)
{
    return g_strdup(wire_get_string(view->answer.value, "zone", NULL));
}

static char *say_keys(const SetupView *view)
{
    const json_t *keys = json_object_get(view->answer.value, "keys");
    g_autoptr(GString) text = g_string_new(NULL);
    size_t index;
    const json_t *key;
    if (!keys)
        return NULL;
    json_array_foreach(keys, index, key)
    {
        const char *comment = wire_get_string(key, "comment", "");
        g_string_append_printf(text, "%s%s", index ? ", " : "",
                               *comment ? comment : wire_get_string(key, "print", ""));
    }
    return g_strdup(text->len ? text->str : "nobody comes in as root by a key yet");
}

static gboolean is_for_others(const char *address)
{
    return *address && !g_str_has_prefix(address, "127.") &&
           !g_str_has_prefix(address, "::1") && !g_str_has_prefix(address, "fe80");
}

/* The addresses by which others can reach it: "vmbr0 192.0.2.10/24". */
static char *say_networks(const SetupView *view)
{
    const GPtrArray *links = model_objects(console_model(view->console), OBJECT_LINK);
    g_autoptr(GString) text = g_string_new(NULL);
    for (guint i = 0; i < links->len; i++) {
        const ModelLink *link = links->pdata[i];
        g_auto(GStrv) words = g_strsplit_set(
            link->base.node == view->node && link->addresses ? link->addresses : "", " ,", -1);
        for (char **word = words; *word; word++)
            if (is_for_others(*word))
                g_string_append_printf(text, "%s%s %s", text->len ? ", " : "", link->base.id,
                                       *word);
    }
    return g_strdup(text->len ? text->str : "no address yet");
}

/* libvirt, LXC and Docker make these for themselves; other machines do not reach them. */
static gboolean is_private(const ModelLink *link)
{
    return g_regex_match_simple("^(virbr|lxcbr|docker)", link->base.id, G_REGEX_RAW, 0);
}

static char *say_bridges(const SetupView *view)
{
    const GPtrArray *links = model_objects(console_model(view->console), OBJECT_LINK);
    g_autoptr(GString) text = g_string_new(NULL);
    for (guint i = 0; i < links->len; i++) {
        const ModelLink *link = links->pdata[i];
        if (link->base.node == view->node && g_strcmp0(link->type, "bridge") == 0 &&
            !is_private(link))
            g_string_append_printf(text, "%s%s", text->len ? ", " : "", link->base.id);
    }
    return g_strdup(text->len ? text->str : "none yet: guests need one to join your network");
}

static char *say_storages(const SetupView *view)
{
    const GPtrArray *storages = model_objects(console_model(view->console), OBJECT_STORAGE);
    g_autoptr(GString) text = g_string_new(NULL);
    for (guint i = 0; i < storages->len; i++) {
        const ModelObject *storage = storages->pdata[i];
        if (storage->node == view->node)
            g_string_append_printf(text, "%s%s", text->len ? ", " : "", storage->id);
    }
    return g_strdup(text->len ? text->str : "none yet");
}

static char *say_cluster(const SetupView *view)
{
    const ModelNode *node = model_node(console_model(view->console), view->node);
    return g_strdup(node && node->cluster ? node->cluster : "none: this machine stands alone");
}

static const struct {
    const char *label, *action;
    char *(*say)(const SetupView *view); /* NULL: the action says it all */
} steps[] = {
    {"Host name", "node.rename", say_name},
    {"Network", "network.set", say_networks},
    {"", "view.links", NULL},
    {"Time zone", "node.time", say_zone},
    {"SSH keys", "node.key.add", say_keys},
    {"", "node.key.remove", NULL},
    {"Bridge", "network.bridge", say_bridges},
    {"Storage", "storage.add", say_storages},
    {"Cluster", "cluster.create", say_cluster},
    {"", "cluster.enter", NULL},
    {"Shell", "shell", NULL},
};

static void setup_tick(gpointer data)
{
    SetupView *view = data;
    const ModelNode *node = model_node(console_model(view->console), view->node);
    if (node && node->connection == MODEL_CONNECTION_UP)
        answer_refresh(&view->answer, view->node, "node.setup");
}

/* Of the node that is chosen, or else of the one that the console was started with. */
static gpointer setup_open(Console *console, const Subject *subject)
{
    SetupView *view = g_new0(SetupView, 1);
    view->console = view->answer.console = console;
    view->node = subject ? subject->node : 0;
    setup_tick(view);
    return view;
}

static void setup_close(gpointer data)
{
    SetupView *view = data;
    answer_clear(&view->answer);
    g_free(view);
}

/* ---- the page ---- */

static ModelObject *setup_object(gpointer data)
{
    const SetupView *view = data;
    ModelNode *node = model_node(console_model(view->console), view->node);
    return node ? &node->base : NULL;
}

/* How good a guess it is that this link is the network that a person means: a bridge with an
 * address before a port with one, and that before a port without. A new bridge is not made of a
 * bridge. */
static int worth_of(const ModelLink *link, const Action *action)
{
    gboolean bridge = g_strcmp0(link->type, "bridge") == 0;
    gboolean port =
        g_strcmp0(link->type, "physical") == 0 || g_strcmp0(link->type, "bond") == 0;
    gboolean reached = link->addresses && is_for_others(link->addresses);
    if (link->master || is_private(link) || (bridge && action == action_find("network.bridge")))
        return 0;
    return (bridge || port) + 2 * reached + (bridge && reached);
}

/* What a step is about: the node, or its network. */
static ModelObject *object_of(SetupView *view, const Action *action)
{
    const GPtrArray *links = model_objects(console_model(view->console), OBJECT_LINK);
    ModelLink *best = NULL;
    if (!(action->where & ON_LINK))
        return setup_object(view);
    for (guint i = 0; i < links->len; i++) {
        ModelLink *link = links->pdata[i];
        if (link->base.node == view->node &&
            worth_of(link, action) > (best ? worth_of(best, action) : 0))
            best = link;
    }
    return best ? &best->base : NULL;
}

/* What Enter would do, or why it can't. */
static void draw_step(SetupView *view, Screen *screen, int row, Box box)
{
    const Action *action = action_find(steps[view->list.at].action);
    g_autofree char *refusal =
        action_refusal(action, console_model(view->console), object_of(view, action),
                       view->console->options->readonly);
    g_autofree char *text = refusal
                                ? g_strdup_printf("Can't %s now: %s", action->label, refusal)
                                : g_strdup_printf("Enter: %s", action->help);
    g_auto(GStrv) lines = text_wrap(text, box.columns - 4);
    for (char **line = lines; *line && row < box.row + box.rows; line++)
        draw_text(screen, row++, 3, box.columns - 4, refusal ? ROLE_WARNING : ROLE_DIM, *line);
}

static void setup_draw(gpointer data, Screen *screen, Box box)
{
    SetupView *view = data;
    int row = box.row;
    if (!view->answer.asked)
        setup_tick(view);
    list_settle(&view->list, G_N_ELEMENTS(steps), (int)G_N_ELEMENTS(steps));
    for (guint i = 0; i < G_N_ELEMENTS(steps); i++, row++) {
        const Action *action = action_find(steps[i].action);
        g_autofree char *value =
            steps[i].say ? steps[i].say(view)
                         : g_strdup(action->command == DO_VIEW ? action->help : action->label);
        Role role = list_draw_cursor(&view->list, screen, row, i);
        draw_field(screen, row, 3, LABEL, role, ALIGN_LEFT, steps[i].label);
        draw_text(screen, row, 4 + LABEL, box.columns - LABEL - 5,
                  steps[i].say ? ROLE_TEXT : role, value ? value : "-");
    }
    draw_step(view, screen, row + 1, box);
    if (view->answer.trouble)
        draw_text(screen, row + 4, 3, box.columns - 4, ROLE_WARNING, view->answer.trouble);
}

static bool setup_key(gpointer data, Key key)
{
    SetupView *view = data;
    const Action *action = action_find(steps[view->list.at].action);
    g_autoptr(GPtrArray) targets = g_ptr_array_new();
    if (key != K_ENTER)
        return list_key(&view->list, G_N_ELEMENTS(steps), key);
    if (object_of(view, action))
        g_ptr_array_add(targets, object_of(view, action));
    view->answer.asked = 0; /* what it changes is seen soon */
    console_do(view->console, action, targets);
    return true;
}

static void setup_describe(gpointer data, GString *out)
{
    const SetupView *view = data;
    const ModelNode *node = model_node(console_model(view->console), view->node);
    g_string_append_printf(out, " %s", node ? node->name : "");
}

static const char *const setup_keys[] = {"Enter", "change", NULL};

const ViewClass view_setup = {.name = "setup",
                              .title = "Set up",
                              .open = setup_open,
                              .close = setup_close,
                              .draw = setup_draw,
                              .key = setup_key,
                              .keys = setup_keys,
                              .tick = setup_tick,
                              .object = setup_object,
                              .describe = setup_describe};
