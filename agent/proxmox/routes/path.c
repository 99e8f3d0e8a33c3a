/* Routing: finds the row for a path, and lists a path's children. */
#include "agent/proxmox/routes/route.h"
#include "backend/base/text.h"

#include <string.h>

enum { SEGMENTS_MAX = 16 };

static const ProxmoxRoute *const tables[] = {proxmox_rows_absent,
                                             proxmox_rows_access,
                                             proxmox_rows_agent,
                                             proxmox_rows_backup,
                                             proxmox_rows_cluster,
                                             proxmox_rows_console,
                                             proxmox_rows_copy,
                                             proxmox_rows_create,
                                             proxmox_rows_disk,
                                             proxmox_rows_firewall,
                                             proxmox_rows_firewall_names,
                                             proxmox_rows_guest,
                                             proxmox_rows_ha,
                                             proxmox_rows_ha_rules,
                                             proxmox_rows_history,
                                             proxmox_rows_image,
                                             proxmox_rows_node,
                                             proxmox_rows_node_disks,
                                             proxmox_rows_pool,
                                             proxmox_rows_replication,
                                             proxmox_rows_sdn,
                                             proxmox_rows_sendkey,
                                             proxmox_rows_service,
                                             proxmox_rows_snapshot,
                                             proxmox_rows_storage,
                                             proxmox_rows_storage_config,
                                             proxmox_rows_task,
                                             proxmox_rows_updates,
                                             proxmox_rows_bulk};

const ProxmoxRoute *proxmox_route_iter_next(const ProxmoxRoute *row, size_t *table)
{
    row = row ? row + 1 : tables[*table];
    while (!row->verb && ++*table < G_N_ELEMENTS(tables))
        row = tables[*table];
    return row->verb ? row : NULL;
}

/* Splits a path into segments and then decodes them, skipping empty ones. Returns NULL if there
 * are too many, or one is not UTF-8. */
static GStrv path_segments(const char *path)
{
    g_autoptr(GPtrArray) segments = g_ptr_array_new_with_free_func(g_free);
    SPLIT_EACH (part, path, "/") {
        if (!*part)
            continue;
        g_autofree char *segment = g_uri_unescape_string(part, NULL);
        if (!segment || !g_utf8_validate(segment, -1, NULL) || segments->len == SEGMENTS_MAX)
            return NULL;
        g_ptr_array_add(segments, g_steal_pointer(&segment));
    }
    return text_array_to_strv(g_steal_pointer(&segments));
}

static gboolean is_placeholder_for_guest_kind(const char *pattern)
{
    return text_is_any(pattern, "{kind}", "{qemu}", "{lxc}");
}

/* {kind} matches either guest kind; {qemu} and {lxc} match only their own. */
static gboolean path_segment_matches_pattern(const char *pattern, const char *segment)
{
    if (*pattern != '{')
        return g_str_equal(pattern, segment);
    return !is_placeholder_for_guest_kind(pattern) ||
           (g_str_equal(segment, "qemu") && !g_str_equal(pattern, "{lxc}")) ||
           (g_str_equal(segment, "lxc") && !g_str_equal(pattern, "{qemu}"));
}

static gboolean path_matches(const char *pattern, char *const *segments, json_t *params)
{
    g_auto(GStrv) parts = g_strsplit(pattern + 1, "/", -1);
    for (char **part = parts; *part && **part; part++, segments++) {
        if (!*segments || !path_segment_matches_pattern(*part, *segments))
            return FALSE;
        if (**part != '{')
            continue;

        g_autofree char *name = g_strndup(*part + 1, strcspn(*part + 1, "*}"));
        if (g_str_has_suffix(*part, "*}")) {
            g_autofree char *joined = g_strjoinv("/", (char **)segments);
            json_object_set_new(params, name, json_string(joined));
            return TRUE;
        }
        json_object_set_new(params, is_placeholder_for_guest_kind(*part) ? "kind" : name,
                            json_string(*segments));
    }
    return !*segments;
}

const ProxmoxRoute *proxmox_route_find(const char *verb, const char *path, json_t *params)
{
    g_auto(GStrv) segments = path_segments(path);
    size_t table = 0;
    for (const ProxmoxRoute *row = NULL;
         segments && (row = proxmox_route_iter_next(row, &table));) {
        json_object_clear(params);
        if (g_str_equal(row->verb, verb) && path_matches(row->path, segments, params))
            return row;
    }
    return NULL;
}

/* ---- listings and usage ---- */

/* Returns the component of the route's path that comes after the prefix `segments`, or NULL if
 * the route is not below that prefix. */
static char *next_route_path_segment(const ProxmoxRoute *row, char *const *segments)
{
    g_auto(GStrv) parts = g_strsplit(row->path + 1, "/", -1);
    guint i = 0;
    for (; segments[i]; i++)
        if (!parts[i] || !*parts[i] || !path_segment_matches_pattern(parts[i], segments[i]))
            return NULL;
    return parts[i] && *parts[i] ? g_strdup(parts[i]) : NULL;
}

GStrv proxmox_api_list_subpaths(const char *path)
{
    static const char *const kinds[] = {"qemu", "lxc"};
    g_auto(GStrv) segments = path_segments(path);
    g_autoptr(json_t) seen = json_object(), variables = json_object();
    gboolean known = FALSE;
    size_t table = 0;

    for (const ProxmoxRoute *row = NULL;
         segments && (row = proxmox_route_iter_next(row, &table));) {
        g_autofree char *segment = next_route_path_segment(row, segments);
        known = known || segment || path_matches(row->path, segments, variables);
        gboolean kind = segment && is_placeholder_for_guest_kind(segment);
        for (size_t i = 0; segment && i < G_N_ELEMENTS(kinds); i++)
            if (!kind || path_segment_matches_pattern(segment, kinds[i]))
                json_object_set_new(seen, kind ? kinds[i] : segment, json_null());
    }
    return known ? proxmox_sorted_keys(seen) : NULL;
}

json_t *proxmox_build_api_path_listing(const ProxmoxCall *call, GError **error)
{
    g_auto(GStrv) segments = proxmox_api_list_subpaths(call->request->path);
    json_t *made = json_array();
    /* Proxmox's listings use "name", "id" or "subdir" as the key, depending on the path. */
    for (char **segment = segments; segment && *segment; segment++)
        json_array_append_new(made, call->guest
                                        ? json_pack("{s:s}", "subdir", *segment)
                                        : json_pack("{s:s,s:s,s:s}", "name", *segment, "id",
                                                    *segment, "subdir", *segment));
    return made;
}

static void append_api_route_usage_text(GString *text, const ProxmoxRoute *row)
{
    static const char *const types[] = {
        [PROXMOX_STRING] = "<string>",   [PROXMOX_INTEGER] = "<integer>",
        [PROXMOX_BOOLEAN] = "<boolean>", [PROXMOX_LIST] = "<list>",
        [PROXMOX_ARRAY] = "<list>",      [PROXMOX_TEXTS] = "<list>",
        [PROXMOX_KEY] = "<string>",
    };
    g_string_append_printf(text, "%s %s", row->verb, row->path);
    for (const ProxmoxParameter *p = row->parameters; p && p->name; p++)
        g_string_append_printf(text, p->required ? " --%s %s" : " [--%s %s]", p->name,
                               p->choices ? p->choices : types[p->type]);
    g_string_append_printf(text, "\n    %s\n", row->help);
}

char *proxmox_api_usage_text(const char *path, const char *verb)
{
    g_auto(GStrv) segments = path_segments(path);
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(json_t) variables = json_object();
    size_t table = 0;

    for (const ProxmoxRoute *row = NULL;
         segments && (row = proxmox_route_iter_next(row, &table));)
        if (path_matches(row->path, segments, variables) &&
            (!verb || g_str_equal(verb, row->verb)))
            append_api_route_usage_text(text, row);
    return text->len > 0 ? g_string_free(g_steal_pointer(&text), FALSE) : NULL;
}
