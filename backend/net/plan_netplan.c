/* Moves a device's addresses and routes to a new bridge in /etc/netplan; see netplan(5).
 *
 * A later file cannot remove what an earlier one sets. So those keys are cut from each
 * FILE.yaml that has them, and pasted into FILE_BRIDGE.yaml, which netplan reads next. libyaml
 * only locates them: the rest of the text stays as it is. */
#include "backend/net/plan_private.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/net/files.h"

#include <string.h>
#include <yaml.h>

#define CLOUD_INIT "/etc/cloud/cloud.cfg.d"
#define MOVED_KEYS                                                                             \
    "^((optional-)?addresses|gateway[46]|routes|routing-policy|nameservers|dhcp.*|accept-ra|"  \
    "ra-overrides|ipv6-.*|link-local|critical)$"

typedef struct {
    const char *path, *text;
    yaml_document_t document;
} Source;

static yaml_node_t *yaml_node_at(Source *source, int index)
{
    return yaml_document_get_node(&source->document, index);
}

static const char *yaml_scalar_text(const yaml_node_t *node)
{
    return node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : "";
}

static yaml_node_t *find_yaml_mapping_value(Source *source, const yaml_node_t *map,
                                            const char *key)
{
    if (!map || map->type != YAML_MAPPING_NODE)
        return NULL;
    for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start;
         pair < map->data.mapping.pairs.top; pair++)
        if (g_str_equal(yaml_scalar_text(yaml_node_at(source, pair->key)), key))
            return yaml_node_at(source, pair->value);
    return NULL;
}

static const yaml_node_t *find_device(Source *source, const char *id)
{
    static const char *const types[] = {"ethernets", "bonds", "vlans"};
    const yaml_node_t *network = find_yaml_mapping_value(
        source, yaml_document_get_root_node(&source->document), "network");

    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        const yaml_node_t *device = find_yaml_mapping_value(
            source, find_yaml_mapping_value(source, network, types[i]), id);
        if (device && device->type == YAML_MAPPING_NODE)
            return device;
    }
    return NULL;
}

/* A libyaml mark's column counts characters, not bytes, and not a byte order mark. */
static const char *text_at_yaml_mark(const Source *source, yaml_mark_t mark)
{
    const char *at = text_skip_bom(source->text);
    for (size_t line = 0; line < mark.line && *at; at++)
        line += *at == '\n';
    for (size_t column = 0; column < mark.column && *at; column++)
        at = g_utf8_next_char(at);
    return at;
}

/* Appends the text of each of the device's keys to `kept` or `moved`. In block style, a key's
 * text includes the comments up to the next key. Returns where the last key's text ends. */
static const char *split_netplan_keys_kept_or_moved(Source *source, const yaml_node_t *device,
                                                    const char *separator, GString *kept,
                                                    GString *moved)
{
    gboolean is_flow = device->data.mapping.style == YAML_FLOW_MAPPING_STYLE;
    const yaml_node_pair_t *top = device->data.mapping.pairs.top;
    const char *end = NULL;

    for (const yaml_node_pair_t *pair = device->data.mapping.pairs.start; pair < top; pair++) {
        const yaml_node_t *key = yaml_node_at(source, pair->key);
        const char *start = text_at_yaml_mark(source, key->start_mark);
        end = text_at_yaml_mark(source, is_flow ? yaml_node_at(source, pair->value)->end_mark
                                        : pair + 1 < top
                                            ? yaml_node_at(source, pair[1].key)->start_mark
                                            : device->end_mark);
        g_autofree char *text = g_strchomp(g_strndup(start, (gsize)MAX(end - start, 0)));

        /* Comments after the last key belong to what follows. */
        for (char *last; pair + 1 == top && (last = strrchr(text, '\n')) &&
                         last[strspn(last, "\n \t")] == '#';
             g_strchomp(text))
            *last = '\0';

        const gboolean moves = g_regex_match_simple(MOVED_KEYS, yaml_scalar_text(key), 0, 0);
        text_append_item(moves ? moved : kept, separator, "%s", text);
        end = start + strlen(text);
    }

    return is_flow ? text_at_yaml_mark(source, device->end_mark) : end;
}

/* A NIC that is added later would join the bridge if it matched too, and connect two networks.
 * Returns the YAML that prevents this, which the caller frees. */
static char *build_yaml_to_match_only_one_nic(NetPlan *plan, Source *source,
                                              const yaml_node_t *device, const char *id,
                                              int indent)
{
    const yaml_node_t *match = find_yaml_mapping_value(source, device, "match"),
                      *name = find_yaml_mapping_value(source, match, "name");
    const char *nic = net_config_value(plan->after, plan->network, NULL, "bridge-ports");
    if (!match || find_yaml_mapping_value(source, match, "macaddress") ||
        find_yaml_mapping_value(source, device, "set-name") ||
        (name && !strpbrk(yaml_scalar_text(name), "*?[")))
        return g_strdup("");
    net_plan_warn(
        plan,
        "The netplan device %s will match only %s: a NIC that you add later needs its own.", id,
        nic);
    return g_strdup_printf("%*sethernets: {\"%s\": {match: {name: \"%s\"}}}\n", indent, "", id,
                           nic);
}

/* is_first: no earlier call has defined the bridge in a netplan file. */
static gboolean move_netplan_settings_to_bridge(NetPlan *plan, Source *source,
                                                const yaml_node_t *device, const char *id,
                                                gboolean is_first, GError **error)
{
    gboolean is_flow = device->data.mapping.style == YAML_FLOW_MAPPING_STYLE;
    int column = is_flow ? 6 : (int)device->start_mark.column;
    const char *start = text_at_yaml_mark(source, device->start_mark),
               *open = is_flow ? "{" : "", *close = is_flow ? "}" : "";
    g_autofree char *separator =
        is_flow ? g_strdup(", ") : g_strdup_printf("\n%*s", column, "");
    g_autofree char *path =
        g_strdup_printf("%.*s_%s.yaml", (int)(strlen(source->path) - strlen(".yaml")),
                        source->path, plan->network);
    g_autoptr(GString) kept = g_string_new(NULL), moved = g_string_new(NULL);

    if (g_regex_match_simple("^[^#\\n]*[:-] +&\\w", source->text,
                             G_REGEX_MULTILINE | G_REGEX_RAW, 0))
        return wire_fail(
            error, WIRE_ERROR_CONFIG,
            "cannot edit %s, which uses YAML anchors: add the bridge there yourself",
            source->path);
    if (g_file_test(path, G_FILE_TEST_EXISTS))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s exists already: choose another name for the bridge", path);

    const char *mtu = net_config_value(plan->after, plan->network, NULL, "mtu");
    if (is_first)
        g_string_append_printf(
            moved, "interfaces: [\"%s\"]%smacaddress: \"%s\"%sparameters: {stp: false}", id,
            separator, net_config_value(plan->after, plan->network, NULL, "hwaddress"),
            separator);
    if (is_first && mtu)
        text_append_item(moved, separator, "mtu: %s", mtu);

    const char *end = split_netplan_keys_kept_or_moved(source, device, separator, kept, moved);
    if (!moved->len)
        return TRUE;
    if (is_first && mtu && !find_yaml_mapping_value(source, device, "mtu"))
        text_append_item(kept, separator, "mtu: %s", mtu);

    g_autofree char *match =
        build_yaml_to_match_only_one_nic(plan, source, device, id, column / 3);
    g_autofree char *port =
        g_strdup_printf("%.*s%s%s%s%s", (int)(start - source->text), source->text, open,
                        kept->len ? kept->str : "dhcp4: false", close, end);
    g_autofree char *bridge = g_strdup_printf(
        "network:\n%s%*sbridges:\n%*s\"%s\":\n%*s%s%s%s\n", match, column / 3, "",
        column * 2 / 3, "", plan->network, column, "", open, moved->str, close);

    net_plan_add_file(plan, source->path, port, 0600);
    net_plan_add_file(plan, path, bridge, 0600);

    if (g_str_has_suffix(source->path, "/50-cloud-init.yaml") &&
        g_file_test(CLOUD_INIT, G_FILE_TEST_IS_DIR)) {
        net_plan_add_file(plan, CLOUD_INIT "/99-gantry-network.cfg",
                          "network: {config: disabled}\n", NET_FILE_MODE);
        net_plan_warn(
            plan,
            "cloud-init will no longer configure the network, since it would overwrite %s.",
            source->path);
    }
    return TRUE;
}

static gboolean move_netplan_device_keys_to_bridge(NetPlan *plan, const char *path,
                                                   const char *id, gboolean *found,
                                                   GError **error)
{
    g_autofree char *text = net_file_read(path, error);
    Source source = {path, text};
    yaml_parser_t parser;
    if (!text)
        return FALSE;

    (void)yaml_parser_initialize(&parser);
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));
    gboolean ok = yaml_parser_load(&parser, &source.document);
    if (!ok)
        wire_error_set(error, WIRE_ERROR_CONFIG, "%s, line %zu: %s", path,
                       parser.problem_mark.line + 1, parser.problem);
    yaml_parser_delete(&parser);
    if (!ok)
        return FALSE;

    const yaml_node_t *device = find_device(&source, id);
    if (device) {
        ok = move_netplan_settings_to_bridge(plan, &source, device, id, !*found, error);
        *found = TRUE;
    }
    yaml_document_delete(&source.document);
    return ok;
}

gboolean net_plan_add_netplan_bridge(NetPlan *plan, const char *id, GError **error)
{
    gboolean found = FALSE;
    g_auto(GStrv) files = net_file_list_matching_paths("/etc/netplan/*.yaml");
    for (char **file = files; *file; file++)
        if (!move_netplan_device_keys_to_bridge(plan, *file, id, &found, error))
            return FALSE;
    return found ||
           wire_fail(
               error, WIRE_ERROR_NOT_FOUND,
               "no file in /etc/netplan defines %s: define it there, and run 'netplan apply'",
               id);
}
