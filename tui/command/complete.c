#include "tui/command/complete.h"

#include "backend/wire/message.h"
#include "tui/command/arguments.h"
#include "tui/command/table.h"
#include "tui/connection/connection.h"
#include "tui/model/parameter.h"
#include "tui/screen/text.h"

#include <stdio.h>
#include <string.h>

static void offer(const char *prefix, const char *word)
{
    if (word && g_str_has_prefix(word, prefix))
        puts(word);
}

/* ---- from the agent ---- */

/* Who lists the objects that a parameter names. */
typedef struct {
    const char *method;
    const char
        *member; /* of the answer; NULL: the parameter's name, and the list has strings */
    const char *keys[2]; /* of each object: the words that name it */
    const char *type;    /* only objects of this type; may be NULL */
} Source;

static const Source sources[WIRE_NAMES_COUNT] = {
    [WIRE_NAMES_GUEST] = {"guest.list", "guests", {"id", "name"}},
    [WIRE_NAMES_TASK] = {"task.list", "tasks", {"id"}},
    [WIRE_NAMES_NODE] = {"cluster.nodes", "nodes", {"name"}},
    [WIRE_NAMES_STORAGE] = {"storage.list", "storages", {"id"}},
    [WIRE_NAMES_BRIDGE] = {"link.list", "links", {"id"}, "bridge"},
    [WIRE_NAMES_POOL] = {"pool.list", "pools", {"pool"}},
    [WIRE_NAMES_MEDIUM] = {"guest.media"},
};

typedef struct {
    Connection *connection;
    const char *prefix;
    const WireParameter *parameter;
    const Source *source;
    gboolean done;
} Ask;

/* Leaves out a word that a shell would take apart. */
static void offer_value(const char *prefix, const json_t *value)
{
    g_autofree char *word = text_clean(json_is_string(value) ? json_string_value(value) : "");
    if (*word && !strpbrk(word, " \t\n'\"\\$`;&|<>(){}*?!"))
        offer(prefix, word);
}

static void on_list(const json_t *result, const GError *error, gpointer user)
{
    Ask *ask = user;
    const Source *source = ask->source;
    size_t index;
    const json_t *object;
    ask->done = TRUE;
    json_array_foreach(
        json_object_get(result, source->member ? source->member : ask->parameter->name), index,
        object)
    {
        if (source->type && strcmp(wire_get_string(object, "type", ""), source->type) != 0)
            continue;
        offer_value(ask->prefix, object);
        for (size_t i = 0; i < G_N_ELEMENTS(source->keys) && source->keys[i]; i++)
            offer_value(ask->prefix, json_object_get(object, source->keys[i]));
    }
}

static void on_changed(Connection *connection, gpointer user)
{
    Ask *ask = user;
    if (connection_state(connection) == CONNECTION_CONNECTED)
        rpc_call(connection_rpc(connection), ask->source->method, NULL, COMPLETE_DEADLINE,
                 on_list, ask);
    else if (connection_state(connection) != CONNECTION_CONNECTING)
        ask->done = TRUE; /* not reached, or it would ask something */
}

static gboolean on_late(gpointer user)
{
    ((Ask *)user)->done = TRUE;
    return G_SOURCE_CONTINUE;
}

static void offer_objects(const CommandOptions *options, const char *prefix,
                          const WireParameter *parameter)
{
    static const ConnectionEvents events = {.changed = on_changed};
    const char *text = options->targets->len ? g_ptr_array_index(options->targets, 0) : "local";
    g_autoptr(Target) target = target_parse(text, NULL);
    Ask ask = {.prefix = prefix,
               .parameter = parameter,
               .source = &sources[wire_parameter_names(parameter)]};
    if (!target || !ask.source->method)
        return;
    guint timer = g_timeout_add(COMPLETE_DEADLINE, on_late, &ask);
    ask.connection =
        connection_new(target,
                       &(ConnectionOptions){
                           .ssh_config = options->ssh_config, .once = TRUE, .unattended = TRUE},
                       &events, &ask);
    while (!ask.done)
        g_main_context_iteration(NULL, TRUE);
    g_source_remove(timer);
    connection_close(ask.connection);
}

/* ---- from the tables ---- */

static void offer_nouns(const char *prefix)
{
    const char *last = "";
    for (const Command *c = command_table(); c->noun; c++) {
        if (strcmp(c->noun, last) != 0)
            offer(prefix, c->noun);
        last = c->noun;
    }
    offer(prefix, "help");
    offer(prefix, "version");
}

static void offer_verbs(const char *prefix, const char *noun)
{
    for (const Command *c = command_table(); c->noun; c++)
        if (strcmp(c->noun, noun) == 0)
            offer(prefix, c->verb);
}

static void offer_options(const char *prefix, const Command *command)
{
    for (const WireParameter *p = command->parameters; p && p->name; p++) {
        if (arguments_is_positional(p))
            continue;
        g_autofree char *option = g_strconcat("--", p->name, NULL);
        offer(prefix, g_strdelimit(option, "_", '-'));
    }
    if (command->method && command_method(command)->task && !command->attended)
        offer(prefix, "--no-wait");
    offer(prefix, "--help");
}

static void offer_values(const CommandOptions *options, const char *prefix,
                         const WireParameter *p)
{
    static const char *const switches[] = {"on", "off"};
    for (size_t i = 0; p->type == WIRE_TYPE_BOOLEAN && i < G_N_ELEMENTS(switches); i++)
        offer(prefix, switches[i]);
    g_auto(GStrv) choices = g_strsplit(p->choices ? p->choices : "", "|", -1);
    for (char **choice = choices; *choice; choice++)
        offer(prefix, *choice);
    g_autoptr(json_t) files = p->names == WIRE_NAMES_FILE ? parameter_find_files(prefix) : NULL;
    for (size_t i = 0; i < json_array_size(files); i++)
        offer_value(prefix, json_array_get(files, i));
    offer_objects(options, prefix, p);
}

/* The parameter that the word after these would be, or NULL. */
static const WireParameter *next_parameter(const Command *command, GPtrArray *words, guint from)
{
    const WireParameter *p = command->parameters;
    for (guint i = from; p && p->name; i++) {
        while (p->name && !arguments_is_positional(p))
            p++;
        if (!p->name || i + 1 >= words->len)
            break;
        if (((const char *)words->pdata[i])[0] != '-' && p->type != WIRE_TYPE_STRINGS)
            p++;
    }
    return p && p->name ? p : NULL;
}

static void complete_command(const CommandOptions *options, GPtrArray *words)
{
    const char *prefix = words->pdata[words->len - 1];
    const Command *command = command_find(words->pdata[0], words->pdata[1]);
    if (!command)
        return;
    if (prefix[0] == '-') {
        offer_options(prefix, command);
        return;
    }
    /* bash makes three words of --option=value, and two of --option= */
    guint last = words->len - 1;
    gboolean equals = g_str_equal(prefix, "=");
    const char *before =
        words->pdata[last - (g_str_equal(words->pdata[last - 1], "=") ? 2 : 1)];
    for (const WireParameter *p = command->parameters; p && p->name; p++) {
        g_autofree char *option = g_strconcat("--", p->name, NULL);
        if (p->type != WIRE_TYPE_BOOLEAN &&
            strcmp(g_strdelimit(option, "_", '-'), before) == 0) {
            offer_values(options, equals ? "" : prefix, p);
            return;
        }
    }
    const WireParameter *p = next_parameter(command, words, 2);
    if (p)
        offer_values(options, prefix, p);
}

int complete_run(char *const *words)
{
    g_autoptr(GPtrArray) targets = g_ptr_array_new();
    g_autoptr(GPtrArray) plain = g_ptr_array_new();
    CommandOptions options = {.targets = targets};
    for (; *words; words++) {
        gboolean host = g_str_equal(*words, "-H") || g_str_equal(*words, "--host");
        gboolean config = g_str_equal(*words, "-F") || g_str_equal(*words, "--ssh-config");
        gboolean value = host || config || g_str_equal(*words, "-o");
        if (!value || !words[1]) {
            g_ptr_array_add(plain, *words);
            continue;
        }
        words++;
        if (host)
            g_ptr_array_add(targets, *words);
        if (config)
            options.ssh_config = *words;
    }
    if (plain->len == 0)
        return 0;
    if (plain->len == 1)
        offer_nouns(plain->pdata[0]);
    else if (plain->len == 2)
        offer_verbs(plain->pdata[1], plain->pdata[0]);
    else
        complete_command(&options, plain);
    return 0;
}
