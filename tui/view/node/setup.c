/* The setup steps of a new machine, in order: keyboard, host name, network, time, password and
 * keys, updates, disks and storage, cluster. Each row shows the current value and whether the
 * step is done; Enter changes it with the console's usual actions. The installer's page has the
 * first of these steps, and then installs. A node's tab Settings has their values alone. */
#include "tui/view/list_view.h"

#include "backend/net/private_bridge.h"
#include "backend/wire/params/results.h"
#include "tui/app/action/run.h"
#include "tui/view/views.h"

enum { SOURCE_SETUP, SOURCE_NETWORK, SOURCE_DISKS };

/* ---- current values ---- */

static gboolean is_external_address(const char *address)
{
    return *address && !g_str_has_prefix(address, "127.") &&
           !g_str_has_prefix(address, "::1") && !g_str_has_prefix(address, "fe80");
}

/* These return NULL if there is nothing to list.
 *
 * Formats the addresses at which other hosts can reach the node: "vmbr0 192.0.2.10/24". */
static char *describe_node_addresses(const Model *model, guint node)
{
    g_autoptr(GString) text = g_string_new(NULL);
    PTR_EACH (const ModelLink, link, model_get_objects_of_kind(model, OBJECT_LINK)) {
        g_auto(GStrv) words = g_strsplit_set(
            link->base.node == node && link->addresses ? link->addresses : "", " ,", -1);
        for (char **word = words; *word; word++)
            if (is_external_address(*word) && !net_is_third_party_nat_bridge(link->base.id))
                text_append_item(text, ", ", "%s %s", link->base.id, *word);
    }
    return text->len ? g_strdup(text->str) : NULL;
}

static char *describe_bridges(const Model *model, guint node)
{
    g_autoptr(GString) text = g_string_new(NULL);
    PTR_EACH (const ModelLink, link, model_get_objects_of_kind(model, OBJECT_LINK))
        if (link->base.node == node && g_strcmp0(link->type, "bridge") == 0 &&
            !net_is_third_party_nat_bridge(link->base.id))
            text_append_item(text, ", ", "%s", link->base.id);
    return text->len ? g_strdup(text->str) : NULL;
}

static char *describe_storages(const Model *model, guint node)
{
    g_autoptr(GString) text = g_string_new(NULL);
    PTR_EACH (const ModelObject, storage, model_get_objects_of_kind(model, OBJECT_STORAGE))
        if (storage->node == node)
            text_append_item(text, ", ", "%s", storage->id);
    return text->len ? g_strdup(text->str) : NULL;
}

/* ---- the steps ---- */

typedef enum { STEP_UNKNOWN, STEP_OPTIONAL, STEP_TO_DO, STEP_NEXT, STEP_DONE } StepState;

typedef struct {
    const char *step, *label, *help;
    const char *value; /* NULL while it is unknown, which also hides the state */
    StepState state;
} Step;

/* Returns the new row, borrowed. The first step that is to do becomes the next one. */
static json_t *add_step(json_t *rows, Step step)
{
    static const struct {
        const char *word;
        Role role;
    } marks[] = {[STEP_UNKNOWN] = {"", ROLE_DIM},
                 [STEP_OPTIONAL] = {"optional", ROLE_DIM},
                 [STEP_TO_DO] = {"to do", ROLE_WARNING},
                 [STEP_NEXT] = {"next", ROLE_ACCENT},
                 [STEP_DONE] = {"done", ROLE_RUNNING}};

    if (!step.value)
        step.state = STEP_UNKNOWN;
    if (step.state == STEP_TO_DO && !wire_array_find(rows, "state", "next"))
        step.state = STEP_NEXT;

    json_t *mark = json_array();
    table_add_span(mark, marks[step.state].role, marks[step.state].word);

    json_t *row = json_pack("{s:s,s:s,s:o,s:s,s:s,s:o}", "step", step.step, "label", step.label,
                            "value", wire_json_string_new(step.value), "help", step.help,
                            "state", marks[step.state].word, "mark", mark);
    json_array_append_new(rows, row);
    return row;
}

static StepState done_if(bool done)
{
    return done ? STEP_DONE : STEP_TO_DO;
}

static void add_keyboard_step(json_t *rows, const json_t *setup)
{
    const char *layout = node_setup_result(setup).layout;
    const char *variant = node_setup_result(setup).variant;
    g_autofree char *value = g_strjoin(" ", layout ? layout : "not set: us", variant, NULL);

    json_t *row = add_step(
        rows, (Step){.step = "keyboard",
                     .label = "Keyboard",
                     .value = setup ? value : NULL,
                     .state = layout ? STEP_DONE : STEP_OPTIONAL,
                     .help = "Enter sets the keyboard layout of the machine's local console."});
    wire_set_nonempty_string(row, "layout", layout);
    wire_set_nonempty_string(row, "variant", variant);
}

static void add_name_step(json_t *rows, const json_t *setup)
{
    const char *name = node_setup_result(setup).name;
    const bool preset = text_is_any(name, "localhost", "debian", "gantry");

    json_t *row = add_step(
        rows, (Step){.step = "name",
                     .label = "Host name",
                     .value = name,
                     .state = done_if(!preset),
                     .help = "Enter renames the machine. Do that before it joins a cluster."});
    wire_set_nonempty_string(row, "name", name);
}

static void add_network_step(json_t *rows, const ListPage *page)
{
    const NetworkManagementResult network =
        network_management_result(list_page_get_query_reply(page, SOURCE_NETWORK));
    g_autofree char *addresses = describe_node_addresses(
        list_page_get_inventory_model(page), list_page_get_inventory_ref(page)->node);
    const bool lacks_dns = network.json && !*WIRE_OR(network, dns, "");
    g_autofree char *value = g_strconcat(addresses, lacks_dns ? "; no DNS server" : "", NULL);

    (void)add_step(
        rows,
        (Step){.step = "network",
               .label = "Network",
               .value = addresses ? value : "no address yet",
               .state = done_if(addresses && !lacks_dns),
               .help = "Enter sets the ports, bond, VLAN, address and DNS, and tests them."});
}

static void add_time_step(json_t *rows, const json_t *setup)
{
    const char *zone = node_setup_result(setup).zone;

    json_t *row = add_step(
        rows, (Step){.step = "time",
                     .label = "Time zone",
                     .value = zone,
                     .state = text_is_any(zone, "UTC", "Etc/UTC") ? STEP_OPTIONAL : STEP_DONE,
                     .help = "Enter sets the time zone and the time servers."});
    wire_set_nonempty_string(row, "zone", zone);
}

static void add_password_step(json_t *rows, const json_t *setup)
{
    Step step = {.step = "password",
                 .label = "Password",
                 .value = node_setup_result(setup).password,
                 .state = STEP_TO_DO,
                 .help = "Enter sets root's password."};

    if (text_is_any(step.value, "locked"))
        step.value = "none: root cannot log in at this screen";
    else if (text_is_any(step.value, "empty"))
        step.value = "empty: anybody can log in as root";
    else
        step.state = STEP_DONE;
    (void)add_step(rows, step);
}

static void add_key_steps(json_t *rows, const json_t *keys)
{
    if (json_array_size(keys) == 0)
        (void)add_step(rows, (Step){.step = "key",
                                    .label = "SSH key",
                                    .value = keys ? "none yet" : NULL,
                                    .state = STEP_OPTIONAL,
                                    .help = "Enter lets a public key log in as root."});

    WIRE_EACH (root_key_item, key, keys) {
        json_t *row = add_step(
            rows,
            (Step){
                .step = "key",
                .label = "SSH key",
                .value = *key.comment ? key.comment : key.print,
                .state = STEP_DONE,
                .help =
                    "This key may log in as root. Enter adds another, or removes this one."});
        wire_set_string(row, "print", key.print);
    }
}

static void add_ssh_password_step(json_t *rows, const json_t *setup)
{
    const NodeSetupResult machine = node_setup_result(setup);
    if (!machine.given.ssh_password)
        return;

    const bool has_keys = json_array_size(machine.keys) > 0;
    Step step = {.step = "ssh",
                 .label = "SSH login",
                 .value = has_keys ? "by key only" : "none: add a key, or allow the password",
                 .state = done_if(has_keys || machine.ssh_password),
                 .help = "Enter sets whether root's password logs in over SSH."};
    if (machine.ssh_password)
        step.value = has_keys ? "by key or password" : "by password";
    (void)add_step(rows, step);
}

static void add_updates_step(json_t *rows, const ModelNode *node, const json_t *setup)
{
    const NodeSetupResult machine = node_setup_result(setup);
    /* Without package lists, apt finds no updates. */
    const bool has_lists = WIRE_OR(machine, package_lists, true);
    const int count = node && has_lists ? node->updates : -1;
    g_autofree char *number = g_strdup_printf("%d to install", count);
    Step step = {.step = "updates",
                 .label = "Updates",
                 .value = number,
                 .state = done_if(count == 0),
                 .help = "Enter lists the updates, and installs them."};

    if (count < 0)
        step.value = "not checked yet";
    else if (count == 0)
        step.value = setup ? "none to install" : NULL;
    (void)add_step(rows, step);
}

static void add_bridge_step(json_t *rows, const Model *model, guint node)
{
    g_autofree char *bridges = describe_bridges(model, node);
    (void)add_step(
        rows,
        (Step){.step = "bridge",
               .label = "Bridge",
               .value = bridges ? bridges : "none yet: guests need one to join your network",
               .state = done_if(bridges != NULL),
               .help = "Enter puts the network card into a new bridge, for guests."});
}

static void add_disks_step(json_t *rows, const json_t *reply)
{
    guint used = 0, unused = 0, failing = 0;
    WIRE_EACH (disk_item, disk, disk_list_result(reply).disks) {
        if (g_str_equal(disk.health, "failing"))
            failing++;
        else if (disk.unused)
            unused++;
        else
            used++;
    }

    g_autoptr(GString) value = g_string_new(NULL);
    StepState state = unused ? STEP_OPTIONAL : STEP_DONE;
    g_string_printf(value, "%u in use, %u unused", used, unused);
    if (failing) {
        text_append_item(value, ", ", "%u failing", failing);
        state = STEP_TO_DO;
    }

    (void)add_step(
        rows, (Step){.step = "disks",
                     .label = "Disks",
                     .value = reply ? value->str : NULL,
                     .state = state,
                     .help = "Enter lists the disks, and makes a storage of unused ones."});
}

static void add_storage_step(json_t *rows, const Model *model, guint node)
{
    g_autofree char *storages = describe_storages(model, node);
    (void)add_step(rows, (Step){.step = "storage",
                                .label = "Storage",
                                .value = storages ? storages : "none yet",
                                .state = done_if(storages != NULL),
                                .help = "Enter adds storage for disks, images and backups."});
}

static void add_cluster_step(json_t *rows, const ModelNode *node)
{
    if (!node || !node->cluster) {
        (void)add_step(rows, (Step){.step = "alone",
                                    .label = "Cluster",
                                    .value = "none: standalone node",
                                    .state = STEP_OPTIONAL,
                                    .help = "Enter creates a cluster, or joins one."});
        return;
    }

    /* A node that joins has the cluster's name before it is a member. */
    const bool quorate = node->quorate == TRUE;
    g_autofree char *value = g_strconcat(node->cluster, quorate ? "" : ": not quorate", NULL);
    (void)add_step(rows,
                   (Step){.step = "member",
                          .label = "Cluster",
                          .value = value,
                          .state = done_if(quorate),
                          .help = "Enter invites a machine by a code, or adds one by SSH."});
}

static void add_test_step(json_t *rows)
{
    (void)add_step(rows,
                   (Step){.step = "test",
                          .label = "Self-test",
                          .value = "boot, snapshot, backup, migration",
                          .state = STEP_OPTIONAL,
                          .help = "Enter tries each node and storage with small guests."});
}

static void add_install_step(json_t *rows)
{
    (void)add_step(
        rows,
        (Step){.step = "install",
               .label = "Install",
               .value = "on one disk, or on a mirror of two",
               .state = STEP_TO_DO,
               .help =
                   "Enter lists the disks. Nothing is written before you confirm the plan."});
}

/* Builds the rows even without a reply, since only an admin may read the host name, the time
 * zone and the SSH keys. */
static void add_machine_steps(const ListPage *page, json_t *rows)
{
    const json_t *setup = list_page_get_query_reply(page, SOURCE_SETUP);

    add_keyboard_step(rows, setup);
    add_name_step(rows, setup);
    add_network_step(rows, page);
    add_bridge_step(rows, list_page_get_inventory_model(page),
                    list_page_get_inventory_ref(page)->node);
    add_time_step(rows, setup);
    add_password_step(rows, setup);
    add_key_steps(rows, node_setup_result(setup).keys);
    add_ssh_password_step(rows, setup);
}

static void add_repair_step(json_t *rows, const char *tools)
{
    (void)add_step(rows, (Step){.step = "repair",
                                .label = "Repair",
                                .value = tools,
                                .help = "Enter lists the troubleshooting tools."});
}

static void node_setup_steps_to_rows(const ListPage *page, const json_t *nothing, json_t *rows)
{
    const Model *model = list_page_get_inventory_model(page);
    const guint node = list_page_get_inventory_ref(page)->node;

    add_machine_steps(page, rows);
    add_updates_step(rows, model_node_at(model, node),
                     list_page_get_query_reply(page, SOURCE_SETUP));
    add_disks_step(rows, list_page_get_query_reply(page, SOURCE_DISKS));
    add_storage_step(rows, model, node);
    add_cluster_step(rows, model_node_at(model, node));
    add_test_step(rows);
    add_repair_step(rows, "network, services, log, problems, power");
}

/* The medium keeps nothing, so the other steps come after the restart. */
static void installer_steps_to_rows(const ListPage *page, const json_t *nothing, json_t *rows)
{
    add_machine_steps(page, rows);
    add_install_step(rows);

    const char *before = "";
    guint number = 0;
    JSON_EACH (row, rows) {
        const char *step = wire_get_string(row, "step", "");
        if (!g_str_equal(step, before))
            wire_set_string_printf(row, "number", "%u", ++number);
        before = step;
    }

    add_repair_step(rows, "an installed node's system, GRUB or password");
}

/* ---- changes ---- */

/* Ranks a network link as the action's default: a bridge with an address ranks above a NIC or
 * bond with one, and that above one without. A bridge cannot be the port of a new bridge. */
static int link_preference_score(const ModelLink *link, const Action *action)
{
    gboolean bridge = g_strcmp0(link->type, "bridge") == 0;
    gboolean port = text_is_any(link->type, "physical", "bond");
    gboolean reached = link->addresses && is_external_address(link->addresses);
    if (link->master || net_is_third_party_nat_bridge(link->base.id) ||
        (bridge && action == action_find("network.bridge")))
        return 0;
    return (bridge || port) + 2 * reached + (bridge && reached);
}

static void pick_interface_and_run_action(ListPage *page, const char *name)
{
    Console *console = list_page_get_console(page);
    const Action *action = action_find(name);

    ModelLink *best = NULL;
    PTR_EACH (ModelLink, link,
              model_get_objects_of_kind(console_inventory(console), OBJECT_LINK))
        if (link->base.node == list_page_get_inventory_ref(page)->node &&
            link_preference_score(link, action) >
                (best ? link_preference_score(best, action) : 0))
            best = link;
    if (!best) {
        console_show_refusal(console, action, NULL,
                             "no network card is free; 5 lists them all");
        return;
    }

    g_autoptr(GPtrArray) targets = object_to_array(&best->base);
    console_run_action(console, action, targets);
}

static void begin_network_change_action(ListPage *page, const json_t *row)
{
    console_open_view(list_page_get_console(page), &view_management,
                      list_page_get_inventory_ref(page));
}

static void create_bridge(ListPage *page, const json_t *row)
{
    pick_interface_and_run_action(page, "network.bridge");
}

static const ListSource sources[] = {
    [SOURCE_SETUP] = {.method = "node.setup", .ask = LIST_ASK_SUBJECT},
    [SOURCE_NETWORK] = {.method = "network.management",
                        .ask = LIST_ASK_SUBJECT,
                        .optional = true},
    [SOURCE_DISKS] = {.method = "disk.list",
                      .ask = LIST_ASK_SUBJECT,
                      .optional = true,
                      .slow = true},
    {.shape = node_setup_steps_to_rows},
    {0}};

static const ListColumn columns[] = {{"label", ""},
                                     {"value", ""},
                                     {"mark", "", LIST_SPANS, .rank = COLUMN_ESSENTIAL},
                                     {"help", "", .detail = true},
                                     {"print", "Fingerprint", .detail = true},
                                     {0}};

static const ListAction steps[] = {
    {"Enter", "change", "node.keyboard", "", "step=keyboard", .now = "", .whole = true},
    {"Enter", "change", "node.password", .when = "step=password"},
    {"Enter", "change", "node.rename", .when = "step=name"},
    {"Enter", "change", "network.setup", .when = "step=network",
     .run = begin_network_change_action},
    {NULL, NULL, "network.ports_up", "", .when = "step=network"},
    {"Enter", "change", "node.time", "", "step=time", .now = ""},
    {"Enter +", "add a key", "node.key.add", .when = "step=key"},
    {"- Enter", "remove", "node.key.revoke", "key=print", "print"},
    {"Enter", "change", "node.ssh_password", .when = "step=ssh"},
    {"Enter", "open", .when = "step=updates", .opens = &view_node_updates},
    {"Enter +", "add a bridge", .when = "step=bridge", .run = create_bridge},
    {"Enter", "open", .when = "step=disks", .opens = &view_node_disks},
    {"Enter +", "add a storage", "storage.add", .when = "step=storage"},
    {"Enter +", "create or join", "cluster.create", .when = "step=alone"},
    {"Enter +", "create or join", "cluster.enter.code", .when = "step=alone"},
    {"Enter +", "create or join", "cluster.enter", .when = "step=alone"},
    {"Enter +", "add a node", "cluster.invite", .when = "step=member"},
    {"Enter +", "add a node", "cluster.join", .when = "step=member"},
    {"Enter", NULL, "cluster.invite.withdraw", .when = "step=member"},
    {"Enter", "test", "cluster.test", .when = "step=test"},
    {"Enter", "choose disks", "installer.run", .when = "step=install"},
    {"Enter", "open", .when = "step=repair", .opens = &view_repair},
    {0}};

static const ListSetup setup = {.sources = sources,
                                .columns = columns,
                                .actions = steps,
                                .identity = "step print",
                                .name = "value",
                                .pauses = true,
                                .about_node = true};

LIST_VIEW(view_setup, setup, .name = "setup", .title = "Set up");

static void settings_to_rows(const ListPage *page, const json_t *nothing, json_t *rows)
{
    add_machine_steps(page, rows);
    add_cluster_step(rows, model_node_at(list_page_get_inventory_model(page),
                                         list_page_get_inventory_ref(page)->node));
}

static const ListSource settings_sources[] = {
    [SOURCE_SETUP] = {.method = "node.setup", .ask = LIST_ASK_SUBJECT},
    [SOURCE_NETWORK] = {.method = "network.management",
                        .ask = LIST_ASK_SUBJECT,
                        .optional = true},
    {.shape = settings_to_rows},
    {0}};

static const ListColumn settings_columns[] = {{"label", ""},
                                              {"value", ""},
                                              {"help", "", .detail = true},
                                              {"print", "Fingerprint", .detail = true},
                                              {0}};

static const ListSetup settings = {.sources = settings_sources,
                                   .columns = settings_columns,
                                   .actions = steps,
                                   .identity = "step print",
                                   .name = "value",
                                   .pauses = true,
                                   .about_node = true};

LIST_VIEW(view_node_settings, settings, .name = "node-settings", .title = "Settings");

static const ListSource installer_sources[] = {
    [SOURCE_SETUP] = {.method = "node.setup", .ask = LIST_ASK_SUBJECT},
    [SOURCE_NETWORK] = {.method = "network.management",
                        .ask = LIST_ASK_SUBJECT,
                        .optional = true},
    {.shape = installer_steps_to_rows},
    {0}};

static const ListColumn installer_columns[] = {
    {"number", ""},
    {"label", "", .rank = COLUMN_ESSENTIAL},
    {"value", ""},
    {"mark", "", LIST_SPANS, .rank = COLUMN_ESSENTIAL},
    {"help", "", .detail = true},
    {"print", "Fingerprint", .detail = true},
    {0}};

static const ListSetup installer = {.sources = installer_sources,
                                    .columns = installer_columns,
                                    .actions = steps,
                                    .identity = "step print",
                                    .name = "value",
                                    .pauses = true,
                                    .about_node = true};

LIST_VIEW(view_installer, installer, .name = "installer", .title = "Install");
