#include "tui/app/action/remedy.h"

#include "backend/wire/message.h"
#include "backend/wire/remedy.h"
#include "tui/app/core/core.h"
#include "tui/app/page/sections.h"
#include "tui/model/parameter.h"

/* A remedy opens the action that calls its method. These are the exceptions: methods whose
 * result a view or a tab shows, and those whose usual action needs a list's row. */
typedef struct {
    const char *method;
    const char *view, *action; /* what opens instead; one of them is set */
    const char *unless;        /* a parameter whose effect the view cannot show */
} Place;

static const Place places[] = {
    {"backup.jobs", .view = "backups"},
    {"backup.keys", .view = "backup-keys"},
    {"backup.list", .view = "backup-list"},
    {"ceph.status", .view = "ceph"},
    {"cluster.balance", .view = "balance", .unless = "by"},
    {"cluster.sites", .view = "sites"},
    {"cluster.status", .view = "cluster"},
    {"firewall.status", .view = "firewall"},
    {"guest.updates", .view = "guest-updates"},
    {"ha.list", .view = "ha"},
    {"ha.preview", .view = "preview"},
    {"image.list", .view = "images"},
    {"link.list", .view = "links"},
    {"notify.list", .view = "notifications"},
    {"replica.list", .view = "replicas"},
    {"pool.usage", .view = "pools"},
    {"rule.list", .view = "rules"},
    {"snapshot.jobs", .view = "snapshot-jobs"},
    {"storage.list", .view = "storage"},
    {"task.list", .view = "tasks"},
    {"vnet.addresses", .view = "addresses"},
    {"vnet.forwards", .view = "forwards"},
    {"vnet.list", .view = "vnets"},
    {"volume.list", .view = "volumes"},
    {"zone.list", .view = "zones"},
    {"backup.encrypt", .action = "backup.encrypt.any"},
    {"disk.list", .action = "tab.disks"},
    {"firewall.list", .action = "tab.firewall"},
    {"guest.disks", .action = "tab.hardware"},
    {"guest.logs", .action = "guest.logs"},
    {"guest.pending", .action = "tab.hardware"},
    {"guest.processes", .action = "tab.now"},
    {"guest.snapshots", .action = "tab.snapshots"},
    {"guest.why", .action = "tab.now"},
    {"node.devices", .action = "tab.devices"},
    {"node.services", .action = "tab.services"},
};

/* Returns NULL if the call is no exception. */
static const Place *find_place(const Remedy *call)
{
    for (size_t i = 0; i < G_N_ELEMENTS(places); i++)
        if (g_str_equal(places[i].method, call->method) &&
            !json_object_get(call->params, places[i].unless))
            return &places[i];
    return NULL;
}

/* Of several actions that call the method, returns the one that is named after it, or else the
 * first that is offered outside a list page. Returns NULL if there is neither. */
static const Action *find_action_calling(const char *method)
{
    const Action *first = NULL;
    for (const Action *action = actions(); action->name; action++) {
        if (g_strcmp0(action->method, method) != 0)
            continue;
        if (g_str_equal(action->name, method))
            return action;
        if (!first && action->where)
            first = action;
    }
    return first;
}

/* name may be NULL. Standalone nodes may share a name, so the subject's node comes first. */
static ModelNode *find_node(const Model *model, const char *name, const ModelObject *subject)
{
    ModelNode *own = subject ? model_node_at(model, subject->node) : NULL;
    if (!name || (own && g_str_equal(own->name, name)))
        return own;
    return model_node_by_name(model, name);
}

static void add_object(GPtrArray *targets, const Model *model, const ModelNode *node,
                       ObjectKind kind, const char *id)
{
    if (!node || !id)
        return;

    ModelObject *object = model_find_object(model, node->base.node, kind, id);
    if (object)
        g_ptr_array_add(targets, object);
}

/* Returns false if the action's object is not known. */
static bool find_targets(const CommandLine *line, const Model *model, const Remedy *remedy,
                         const ModelObject *subject)
{
    const unsigned where = line->action->where;
    const char *node_name = wire_get_string(remedy->params, "node", remedy->node);
    ModelNode *node = find_node(model, node_name, subject);

    const bool undoes = g_str_equal(remedy->method, "undo.run");
    const json_t *guest = json_object_get(remedy->params, undoes ? "of" : "guest");
    if (guest) {
        add_object(line->targets, model, node, OBJECT_GUEST, json_string_value(guest));
        JSON_EACH (id, guest)
            add_object(line->targets, model, node, OBJECT_GUEST, json_string_value(id));
        return line->targets->len > 0;
    }

    if (line->action->needs & RUN_ON_LINK) {
        add_object(line->targets, model, node, OBJECT_LINK,
                   wire_get_string(remedy->params, "network", NULL));
        return line->targets->len > 0;
    }

    if (subject && subject->kind == OBJECT_GUEST && where & (ON_GUEST | IN_ANY)) {
        g_ptr_array_add(line->targets, (gpointer)(gintptr)subject);
        return true;
    }

    if (where == ON_GUEST)
        return false;
    if (!node_name && !(where & ON_NODE))
        return true;
    if (!node)
        return false;
    g_ptr_array_add(line->targets, node);
    return true;
}

/* network.set takes a list of NAME=VALUE, and its form has a field for each name. */
static void preset_network_options(const CommandLine *line, const json_t *options)
{
    STRINGS_EACH (option, wire_strings_from_json(options)) {
        g_auto(GStrv) halves = g_strsplit(option, "=", 2);
        if (g_strv_length(halves) != 2)
            continue;

        const WireParameter *row = wire_parameters_find(line->action->form, halves[0]);
        if (row)
            json_object_set_new(line->params, row->name,
                                wire_parameter_from_text(row, halves[1], NULL));
    }
}

static void preset_params(const CommandLine *line, const json_t *params)
{
    if (line->action->needs & RUN_ON_LINK) {
        preset_network_options(line, json_object_get(params, "options"));
        return;
    }

    /* Guest and node are the targets, and the console shows a plan or a form in any case. */
    JSON_MEMBERS (name, value, params)
        if (!parameter_name_in_list(name, "guest node plan"))
            json_object_set(line->params, name, value);
}

CommandLine *remedy_resolve(const Model *model, const json_t *remedy,
                            const ModelObject *subject)
{
    const Remedy call = remedy_of(remedy);
    if (!call.method)
        return NULL;

    g_autoptr(CommandLine) line = g_new(CommandLine, 1);
    *line = (CommandLine){.targets = g_ptr_array_new(), .params = json_object()};

    const Place *place = find_place(&call);
    if (place && place->view) {
        line->view = view_class_find(place->view);
        return g_steal_pointer(&line);
    }

    line->action = place ? action_find(place->action) : find_action_calling(call.method);
    if (!line->action)
        return NULL;
    if (!find_targets(line, model, &call, subject))
        return NULL;

    if (line->action->command != DO_OPEN && line->action != action_find("guest.update.undo"))
        preset_params(line, call.params);
    return g_steal_pointer(&line);
}

bool remedy_is_permitted(const Console *console, const json_t *remedy, const CommandLine *line)
{
    /* Any user may view a list, or the page of a recovery. */
    if (!line->action || line->action->recovery)
        return true;
    if (console->options->readonly && action_operates_on_objects(line->action))
        return false;

    PTR_EACH (const ModelObject, target, line->targets)
        if (action_role_permits(console_inventory(console), target, remedy_of(remedy).method))
            return true;
    return line->targets->len == 0;
}

/* Whether the action only shows something, until the user submits its form or plan. */
static bool only_opens_dialog(const Action *action)
{
    if (action->command == DO_OPEN || action->command == DO_MOVE || action->recovery)
        return true;
    if (action->confirm || action == action_find("cluster.site_show"))
        return true;
    return action_has_form(action) && !action_is_dangerous(action);
}

CommandLine *remedy_resolve_for_error(const Model *model, const json_t *remedy,
                                      const ModelObject *subject)
{
    g_autoptr(CommandLine) line = remedy_resolve(model, remedy, subject);
    if (line && line->action && !only_opens_dialog(line->action))
        return NULL;
    return g_steal_pointer(&line);
}
