#include "tui/app/action/remedy.h"

#include "backend/wire/message.h"
#include "backend/wire/remedy.h"
#include "tui/app/console_private.h"
#include "tui/app/page/sections.h"
#include "tui/model/parameter.h"

/* Methods whose result a view or a tab shows, and those whose usual action needs a list's row.
 */
static const struct {
    const char *method, *view, *action;
    const char *unless; /* a parameter whose effect the view cannot show */
} places[] = {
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

static const ViewClass *find_view(const Remedy *call)
{
    for (size_t i = 0; i < G_N_ELEMENTS(places); i++)
        if (places[i].view && g_str_equal(places[i].method, call->method) &&
            !json_object_get(call->params, places[i].unless))
            return view_class_find(places[i].view);
    return NULL;
}

static const Action *find_action(const char *method)
{
    for (size_t i = 0; i < G_N_ELEMENTS(places); i++)
        if (places[i].action && g_str_equal(places[i].method, method))
            return action_find(places[i].action);

    const Action *namesake = action_find(method);
    if (namesake && g_strcmp0(namesake->method, method) == 0)
        return namesake;

    for (const Action *action = actions(); action->name; action++)
        if (action->where && g_strcmp0(action->method, method) == 0)
            return action;
    return NULL;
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
    *line = (CommandLine){
        .view = find_view(&call), .targets = g_ptr_array_new(), .params = json_object()};
    if (line->view)
        return g_steal_pointer(&line);

    line->action = find_action(call.method);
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

/* ---- the key ---- */

static CommandLine *resolve_for_selection(Console *console, const json_t *remedy)
{
    if (!remedy || !console->view_count)
        return NULL;

    g_autoptr(GPtrArray) selected = console_selected_objects(console);
    const ModelObject *subject = selected->len == 1 ? selected->pdata[0] : NULL;
    return remedy_resolve_for_error(console_inventory(console), remedy, subject);
}

void console_offer_remedy(Console *console, const json_t *remedy, const InventoryRef *task)
{
    wire_json_unref_and_set(&console->remedy, json_deep_copy(remedy));
    console->remedy_task = task ? *task : (InventoryRef){0};

    g_autoptr(CommandLine) line = resolve_for_selection(console, remedy);
    if (line)
        console->remedy_label = line->action ? line->action->label : line->view->title;
    else
        console->remedy_label = *console->remedy_task.id ? "its log" : NULL;
}

bool console_handle_suggested_fix_key(Console *console, Key key)
{
    g_autoptr(json_t) remedy = g_steal_pointer(&console->remedy);
    const bool offered = console->remedy_label != NULL;
    console->remedy_label = NULL;
    if (!offered || key != REMEDY_KEY)
        return false;

    g_autoptr(CommandLine) line = resolve_for_selection(console, remedy);
    if (line)
        command_line_run(console, line, false);
    else if (*console->remedy_task.id)
        console_open_view(console, view_registry_get()->of_object[OBJECT_TASK],
                          &console->remedy_task);
    return true;
}
