/* The management network on one page: ports, bond, VLAN, address, DNS, and their test. Apply
 * runs `gantry network setup`, which shows the difference, tests it and asks to keep it. */
#include "tui/view/network/management.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/action/call.h"
#include "tui/model/parameter.h"
#include "tui/view/views.h"

#include <string.h>

enum { DEADLINE = 60000 /* ms */, POLL_SECONDS = 2, TEST_KEY = K_F1 + 4, PORTS_KEY = K_F1 + 5 };

static const char *const parameters[ITEM_APPLY] = {
    [ITEM_PORTS] = "ports",     [ITEM_BOND] = "bond",       [ITEM_VLAN] = "vlan",
    [ITEM_ADDRESS] = "address", [ITEM_GATEWAY] = "gateway", [ITEM_DNS] = "dns",
    [ITEM_SEARCH] = "search"};

/* ---- the fields ---- */

const WireParameter *management_item_parameter(ManagementItem item)
{
    return wire_parameter_find(wire_method_find("network.setup"), parameters[item]);
}

static const char *get_text(const ManagementPage *self, ManagementItem item)
{
    return self->inputs[item].text->str;
}

static const json_t *get_ports(const ManagementPage *self)
{
    return network_management_result(self->now).ports;
}

static bool is_changed(const ManagementPage *self, ManagementItem item)
{
    return !g_str_equal(get_text(self, item),
                        wire_get_string(self->loaded, parameters[item], ""));
}

bool management_is_edited(const ManagementPage *self)
{
    for (ManagementItem item = 0; item < ITEM_APPLY; item++)
        if (is_changed(self, item))
            return true;
    return false;
}

bool management_is_port_ticked(const ManagementPage *self, const char *name)
{
    return parameter_name_in_list(name, get_text(self, ITEM_PORTS));
}

const char *management_explain_disabled(const ManagementPage *self, ManagementItem item)
{
    if (item != ITEM_PORTS && item < ITEM_DNS &&
        network_management_result(self->now).given.refusal)
        return "set by another program";
    if (item == ITEM_BOND && !strchr(get_text(self, ITEM_PORTS), ' '))
        return "none: tick two ports for one";
    if (item == ITEM_GATEWAY && text_is_any(get_text(self, ITEM_ADDRESS), "dhcp", ""))
        return "from DHCP";
    return NULL;
}

static json_t *format_fields(const NetworkManagementResult *now)
{
    json_t *texts = json_object();
    g_autoptr(GString) ports = g_string_new(NULL);
    WIRE_EACH (network_port_item, port, now->ports)
        if (port.management)
            text_append_item(ports, " ", "%s", port.name);

    wire_set_string(texts, "ports", ports->str);
    wire_set_string(texts, "bond", WIRE_OR(*now, bond, "active-backup"));
    wire_set_string(texts, "address", WIRE_OR(*now, address, "dhcp"));
    wire_set_nonempty_string(texts, "gateway", now->gateway);
    if (now->vlan)
        wire_set_string_printf(texts, "vlan", "%d", (int)now->vlan);
    if (!now->dns_from_dhcp) {
        wire_set_nonempty_string(texts, "dns", now->dns);
        wire_set_nonempty_string(texts, "search", now->search);
    }
    return texts;
}

/* Fills the fields if the node's settings have changed. A change on trial does not count, so
 * that what was typed is still there after it has been undone. */
static void load_fields(ManagementPage *self)
{
    if (self->loaded && self->console->pending)
        return;

    const NetworkManagementResult now = network_management_result(self->now);
    g_autoptr(json_t) texts = format_fields(&now);
    if (json_equal(texts, self->loaded))
        return;

    for (ManagementItem item = 0; item < ITEM_APPLY; item++)
        text_input_set_text(&self->inputs[item], wire_get_string(texts, parameters[item], ""));
    if (self->loaded)
        wire_json_unref_and_set(&self->checks, NULL);
    wire_json_unref_and_set(&self->loaded, g_steal_pointer(&texts));
}

static bool must_send(const ManagementPage *self, ManagementItem item)
{
    const NetworkManagementResult now = network_management_result(self->now);
    if (management_explain_disabled(self, item))
        return false;
    if (is_changed(self, item))
        return true;

    if (item == ITEM_PORTS)
        return !now.given.bridge && !now.given.refusal;
    if (item == ITEM_ADDRESS)
        return !now.given.address;
    return item > ITEM_ADDRESS && is_changed(self, ITEM_ADDRESS) && *get_text(self, item);
}

static json_t *build_params(const ManagementPage *self, GError **error)
{
    g_autoptr(json_t) params = json_object();
    for (ManagementItem item = 0; item < ITEM_APPLY; item++) {
        if (!must_send(self, item))
            continue;

        g_autofree char *text = g_strstrip(g_strdup(get_text(self, item)));
        if (item != ITEM_VLAN) {
            const char *empty = item == ITEM_ADDRESS ? "dhcp" : "none";
            wire_set_string(params, parameters[item], *text ? text : empty);
            continue;
        }

        gint64 tag = 0;
        const gint64 max = management_item_parameter(item)->max;
        if (*text && !g_ascii_string_to_signed(text, 10, 0, max, &tag, NULL))
            return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "vlan",
                                        "the VLAN '%s' is not a number from 1 to %d", text,
                                        (int)max);
        wire_set_integer(params, "vlan", tag);
    }
    return g_steal_pointer(&params);
}

/* ---- calls ---- */

static ClusterCall *call_node(ManagementPage *self, const char *method, json_t *params,
                              RpcReply reply)
{
    return cluster_call(console_current_cluster(self->console), self->node, method, params,
                        DEADLINE, reply, self);
}

static void begin_action(const ManagementPage *self, const char *name, json_t *params)
{
    console_begin_action(self->console, action_find(name),
                         &(ActionCall){.node = self->node, .given = params});
}

static void show_problem(ManagementPage *self, const GError *error)
{
    text_replace_with_copy(&self->problem, error->message);
    for (ManagementItem item = 0; item < ITEM_APPLY; item++)
        if (text_is_any(wire_error_get_field_name(error), parameters[item]))
            self->item = item;
    console_queue_redraw(self->console);
}

static void on_read(const json_t *result, const GError *error, gpointer user)
{
    ManagementPage *self = user;
    self->reading = NULL;
    console_queue_redraw(self->console);
    text_replace_with_copy(&self->trouble, error ? error->message : NULL);
    if (error)
        return;

    wire_json_unref_and_set(&self->now, json_deep_copy(result));
    load_fields(self);

    const NetworkManagementResult now = network_management_result(self->now);
    if (self->port >= json_array_size(now.ports))
        self->port = 0;

    /* On a new machine all ports are off, and none would show its cable. */
    if (self->ports_raised || now.given.network || now.given.refusal)
        return;
    self->ports_raised = true;
    if (wire_array_find(now.ports, "state", "down"))
        begin_action(self, "network.ports_up", NULL);
}

static void poll_node(gpointer view)
{
    ManagementPage *self = view;
    if (self->ticks++ % POLL_SECONDS == 0 && !self->reading)
        self->reading = call_node(self, "network.management", NULL, on_read);
}

static void on_planned(const json_t *result, const GError *error, gpointer user)
{
    ManagementPage *self = user;
    self->planning = NULL;
    if (error)
        show_problem(self, error);
    else
        begin_action(self, "network.setup", build_params(self, NULL));
}

/* Asks for the plan first, so that a refusal is shown at its field. */
static void apply(ManagementPage *self)
{
    g_autoptr(GError) error = NULL;
    json_t *params = build_params(self, &error);
    if (!params) {
        show_problem(self, error);
        return;
    }
    self->planning = call_node(self, "network.setup_plan", params, on_planned);
}

static void on_tested(const json_t *result, const GError *error, gpointer user)
{
    ManagementPage *self = user;
    self->testing = NULL;
    if (error) {
        show_problem(self, error);
        return;
    }

    wire_json_unref_and_set(&self->checks, json_deep_copy(network_test_result(result).checks));
    console_queue_redraw(self->console);
}

static void start_test(ManagementPage *self)
{
    wire_json_unref_and_set(&self->checks, NULL);
    if (!self->testing)
        self->testing = call_node(self, "network.test", NULL, on_tested);
}

/* ---- keys ---- */

static void toggle_port(ManagementPage *self)
{
    const NetworkManagementResult now = network_management_result(self->now);
    const NetworkPortItem chosen = network_port_item(json_array_get(now.ports, self->port));
    if (now.given.refusal) {
        text_replace_with_copy(&self->problem, now.refusal);
        return;
    }
    if (chosen.given.network && !chosen.management) {
        text_set_printf(&self->problem,
                        "%s belongs to another network: change or remove %s first", chosen.name,
                        chosen.network);
        return;
    }

    g_autoptr(GString) names = g_string_new(NULL);
    WIRE_EACH (network_port_item, port, now.ports)
        if (management_is_port_ticked(self, port.name) != (port.json == chosen.json))
            text_append_item(names, " ", "%s", port.name);
    text_input_set_text(&self->inputs[ITEM_PORTS], names->str);
}

static void focus_item(ManagementPage *self, ManagementItem item)
{
    if (self->item == ITEM_BOND)
        choices_accept(&self->modes, &self->inputs[ITEM_BOND]);
    self->item = item;
    self->untouched = true;
}

static void step_item(ManagementPage *self, bool forward)
{
    ManagementItem item = self->item;
    do
        item = (item + (forward ? 1 : ITEM_COUNT - 1)) % ITEM_COUNT;
    while (management_explain_disabled(self, item));
    focus_item(self, item);
}

static bool handle_ports_key(ManagementPage *self, Key key)
{
    if (key == K_SPACE || key == K_ENTER)
        toggle_port(self);
    else if (key == K_UP && self->port > 0)
        self->port--;
    else if (key == K_DOWN && self->port + 1 < json_array_size(get_ports(self)))
        self->port++;
    else
        return false;
    return true;
}

static bool handle_button_key(ManagementPage *self, Key key)
{
    if (key == K_LEFT || key == K_RIGHT)
        focus_item(self, key == K_LEFT ? ITEM_APPLY : ITEM_TEST);
    else if (key != K_ENTER && key != K_SPACE)
        return false;
    else if (self->item == ITEM_APPLY)
        apply(self);
    else
        start_test(self);
    return true;
}

static bool handle_bond_key(ManagementPage *self, Key key)
{
    Input *input = &self->inputs[ITEM_BOND];
    const bool chooses = key == K_LEFT || key == K_RIGHT || key == CHOICES_OPEN_KEY ||
                         (key >= K_SPACE && key < KEY_FIRST);
    if (!chooses && !choices_wants_key(&self->modes, input, key))
        return false;

    choices_handle_key(&self->modes, input, key, false);
    return true;
}

static bool handle_text_key(ManagementPage *self, Key key)
{
    Input *input = &self->inputs[self->item];

    /* Nothing can follow "dhcp", so typing replaces it. */
    if (self->untouched && key > K_SPACE && key <= K_BACKSPACE &&
        g_str_equal(input->text->str, "dhcp"))
        text_input_set_text(input, "");
    self->untouched = false;
    return text_input_handle_key(input, key);
}

static bool handle_item_key(ManagementPage *self, Key key)
{
    switch (self->item) {
    case ITEM_PORTS:
        return handle_ports_key(self, key);
    case ITEM_BOND:
        return handle_bond_key(self, key);
    case ITEM_APPLY:
    case ITEM_TEST:
        return handle_button_key(self, key);
    default:
        return handle_text_key(self, key);
    }
}

static bool handle_key(gpointer view, Key key)
{
    ManagementPage *self = view;
    if (!self->now)
        return false;
    if (self->planning)
        return key != K_ESC;

    g_clear_pointer(&self->problem, g_free);
    if (handle_item_key(self, key))
        return true;

    if (key == K_DOWN || key == K_TAB || key == K_ENTER)
        step_item(self, true);
    else if (key == K_UP || key == K_BACK_TAB)
        step_item(self, false);
    else if (key == DIALOG_SUBMIT || key == DIALOG_SUBMIT_TOO)
        apply(self);
    else if (key == TEST_KEY)
        start_test(self);
    else if (key == PORTS_KEY)
        begin_action(self, "network.ports_up", NULL);
    else
        return false;
    return true;
}

static bool handle_click(gpointer view, int row, int column)
{
    ManagementPage *self = view;
    if (self->item == ITEM_BOND &&
        choices_handle_click(&self->modes, &self->inputs[ITEM_BOND], row, column))
        return true;

    for (ManagementItem item = 0; item < ITEM_COUNT; item++) {
        if (!box_contains(self->boxes[item], row, column) ||
            management_explain_disabled(self, item))
            continue;

        focus_item(self, item);
        if (item == ITEM_PORTS)
            self->port = self->top + (guint)(row - self->boxes[item].row);
        return true;
    }
    return false;
}

static bool takes_text(gpointer view)
{
    const ManagementPage *self = view;
    return self->item > ITEM_BOND && self->item < ITEM_APPLY;
}

static const char *const *get_key_hints(gpointer view)
{
    static const char *const keys[] = {"Space", "tick", "F10", "apply", "F5", "test", NULL};
    const ManagementPage *self = view;
    return self->item == ITEM_PORTS ? keys : keys + 2;
}

/* ---- the view ---- */

static void fill_heading(gpointer view, ViewHeading *out)
{
    const ManagementPage *self = view;
    const ModelNode *node = model_node_at(console_inventory(self->console), self->node);
    if (node)
        g_snprintf(out->title, sizeof out->title, "Management network of %s", node->name);

    if (management_is_edited(self)) {
        g_strlcpy(out->note, "not applied", sizeof out->note);
        out->note_role = ROLE_WARNING;
    }
}

static gpointer open_page(Console *console, const InventoryRef *subject)
{
    ManagementPage *self = g_new0(ManagementPage, 1);
    self->console = console;
    self->node = subject ? subject->node : 0;
    for (ManagementItem item = 0; item < ITEM_APPLY; item++)
        text_input_init(&self->inputs[item], "");

    g_auto(GStrv) modes = g_strsplit(management_item_parameter(ITEM_BOND)->choices, "|", -1);
    g_autoptr(json_t) offers = wire_array_from_strv(modes);
    choices_set_from_json(&self->modes, offers, false);
    self->modes.closed = true;

    poll_node(self);
    if (subject && g_str_equal(subject->what, "test")) {
        self->item = ITEM_TEST;
        start_test(self);
    }
    return self;
}

static void close_page(gpointer view)
{
    ManagementPage *self = view;
    cluster_call_cancel(&self->reading);
    cluster_call_cancel(&self->planning);
    cluster_call_cancel(&self->testing);

    for (ManagementItem item = 0; item < ITEM_APPLY; item++)
        text_input_clear(&self->inputs[item]);
    choices_clear(&self->modes);
    json_decref(self->now);
    json_decref(self->loaded);
    json_decref(self->checks);
    g_free(self->trouble);
    g_free(self->problem);
    g_free(self);
}

const ViewClass view_management = {.name = "management",
                                   .title = "Management network",
                                   .open = open_page,
                                   .close = close_page,
                                   .draw = management_draw,
                                   .handle_key = handle_key,
                                   .handle_click = handle_click,
                                   .takes_text = takes_text,
                                   .key_hints = get_key_hints,
                                   .fill_heading = fill_heading,
                                   .tick = poll_node,
                                   .needs = "network.management"};
