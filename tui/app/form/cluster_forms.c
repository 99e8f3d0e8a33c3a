#include "tui/app/form/cluster_forms.h"

#include "backend/wire/message.h"
#include "backend/wire/params/ha.h"
#include "tui/app/action/action.h"

#define ADDRESS(name, needed, text, words)                                                     \
    {                                                                                          \
        name, WIRE_TYPE_STRING, needed, 1, 253, .label = (text), .help = "" words              \
    }
#define NAME(words)                                                                            \
    {                                                                                          \
        "name", WIRE_TYPE_STRING, true, 1, 32, .label = "Name", .help = (words)                \
    }
#define LINK                                                                                   \
    {                                                                                          \
        "link", WIRE_TYPE_INTEGER, true, 0, 7,                                                 \
            .label = "Link",                                                                   \
            .help = "the number of the link, as the cluster's status shows it"                 \
    }

const WireParameter cluster_form_create[] = {
    NAME("the cluster's name: letters, digits, dots and dashes"),
    ADDRESS("link0", false, "Address on link 0",
            "where the other nodes reach this one" BY_DEFAULT("chosen from its networks")),
    ADDRESS("link1", false, "Address on link 1",
            "a fallback if the first link fails" BY_DEFAULT("chosen from its networks")),
    {.name = NULL}};

const WireParameter cluster_form_join[] = {
    {"nodes", WIRE_TYPE_STRINGS, true, 1, 31, .label = "Nodes",
     .help = "the joining machines, as SSH targets: node2, root@192.0.2.13"},
    ADDRESS("link0", false, "Address on link 0",
            "only if a single node joins" BY_DEFAULT("chosen from its networks")),
    ADDRESS("link1", false, "Address on link 1",
            "only if a single node joins" BY_DEFAULT("chosen from its networks")),
    {.name = NULL}};

const WireParameter cluster_form_enter[] = {
    ADDRESS("host", true, "Member", "any node of that cluster, as an SSH target"),
    {.name = NULL}};

/* The form has no field for the invitation code: the command prompts for it, to keep it out of
 * its arguments. */
const WireParameter cluster_form_code[] = {
    ADDRESS("host", true, "Member", "the address that is shown with the code"),
    ADDRESS("link0", false, "Address on link 0",
            "this machine's address" BY_DEFAULT("chosen from its networks")),
    ADDRESS("link1", false, "Address on link 1",
            "this machine's address" BY_DEFAULT("chosen from its networks")),
    {.name = NULL}};

/* The form asks for the password twice; a program passes it once. */
const WireParameter node_form_password[] = {
    {"password", WIRE_TYPE_STRING, true, 1, 1024, .secret = true, .label = "New password",
     .help = "at least 8 characters"},
    {"again", WIRE_TYPE_STRING, true, 1, 1024, .secret = true, .label = "Once more",
     .help = "repeat the password"},
    {.name = NULL}};

const WireParameter cluster_form_expected[] = {
    {"votes", WIRE_TYPE_INTEGER, true, 1, 8192, .label = "Votes",
     .help = "the expected votes: the total of the remaining nodes"},
    {"confirm", WIRE_TYPE_STRINGS, true, 1, 32, .label = "Nodes that are off",
     .help = "the names of all missing nodes. If one of them still runs, its guests may run "
             "twice and destroy their disks"},
    {.name = NULL}};

const WireParameter cluster_form_address[] = {
    LINK,
    ADDRESS("address", true, "New address", "the node must have this address already"),
    {.name = NULL}};

const WireParameter cluster_form_link_add[] = {
    {"addresses", WIRE_TYPE_STRINGS, true, 1, 32, .label = "Addresses",
     .help = "each node's address on the new link: node1=192.0.2.1 node2=192.0.2.2"},
    {.name = NULL}};

const WireParameter cluster_form_link_remove[] = {LINK, {.name = NULL}};

const WireParameter cluster_form_device[] = {
    ADDRESS("host", true, "Machine",
            "the SSH target of a machine outside the cluster that runs corosync-qnetd"),
    ADDRESS("address", false, "Address",
            "where the nodes reach it" BY_DEFAULT("chosen from its networks")),
    {"algorithm", WIRE_TYPE_STRING, false, .choices = "ffsplit|lms", .label = "Algorithm",
     .initial = "ffsplit",
     .help = "who gets the vote: one half (ffsplit), or the last node left (lms)"},
    {.name = NULL}};

const WireParameter cluster_form_rename[] = {NAME("the cluster's new name"), {.name = NULL}};

const WireParameter cluster_form_ha[] = {
    {"guest", WIRE_TYPE_STRING, true, 1, 256, .names = WIRE_NAMES_GUEST,
     .help = "the guest to restart elsewhere if its node fails"},
    {"prefer", WIRE_TYPE_STRING, false, 1, 63, .label = "Preferred node",
     .names = WIRE_NAMES_NODE,
     .help = "a rule migrates it there now, and back after a failover" BY_DEFAULT("none")},
    {"priority", WIRE_TYPE_INTEGER, false, -1000, 1000,
     .help = "after a node fails, higher priorities start first" BY_DEFAULT("0")},
    {"restarts", WIRE_TYPE_INTEGER, false, 0, 100,
     .help = "how many times to retry a failed start on the same node" BY_DEFAULT("1")},
    {"moves", WIRE_TYPE_INTEGER, false, 0, 100,
     .help = "how many times to try another node after that" BY_DEFAULT("1")},
    {"comment", WIRE_TYPE_STRING, false, 0, 4096, .help = "a free-text comment"},
    {.name = NULL}};

json_t *cluster_form_preferred_node_rule(const char *guest, const char *name)
{
    g_autofree char *rule = g_strdup_printf("prefer-%.56s", name ? name : guest);
    return json_pack("{s:s,s:s,s:[s]}", "name",
                     g_strcanon(rule, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "._", '-'),
                     "kind", "prefer", "guests", guest);
}

const char *cluster_form_build_affinity_call(const json_t *params, const char *name,
                                             json_t **next)
{
    const char *node = wire_get_string(params, "prefer", NULL);
    if (!node)
        return NULL;
    *next = cluster_form_preferred_node_rule(ha_add_params(params).guest, name);
    json_object_set_new(*next, "nodes", json_pack("[s]", node));
    return "rule.add";
}

/* Presets a cluster form. For a new link: "node1= node2=", so that only the addresses remain to
 * be typed. For the expected votes: one for each remaining node. */
void cluster_form_fill_presets(const WireParameter *form, const Model *model, json_t *preset)
{
    const ModelNode *member = action_choose_node_to_query(model, NULL);
    g_autoptr(GString) text = g_string_new(NULL);

    if (form == cluster_form_expected && member && member->members > 0 &&
        !json_object_get(preset, "votes"))
        wire_set_integer(preset, "votes", member->members);

    if (form != cluster_form_link_add || !member)
        return;
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
        if (node->lost || g_strcmp0(node->cluster, member->cluster) == 0)
            text_append_item(text, " ", "%s=", node->name);
    wire_set_string(preset, "addresses", text->str);
}
