#include "agent/guest/inventory/mappings.h"

#include "agent/rpc/audit.h"
#include "agent/rpc/handlers.h"
#include "agent/store/document.h"
#include "agent/task/manager.h"
#include "backend/guest/passthrough.h"
#include "backend/wire/params/mapping.h"

#define FOLDER "mapping"

enum { PROBE_DEADLINE = 10000 /* ms */ };

#define MAPPING(X) X(STRING, kind) X(STRING, comment) X(JSON, nodes)
WIRE_STRUCT(Mapping, mapping_of, MAPPING)

#define NODE_SOURCE(X) X(STRING, kind) X(STRING, source) X(STRING, id)
WIRE_STRUCT(NodeSource, node_source, NODE_SOURCE)

json_t *mappings_for_this_node(const Agent *agent)
{
    g_autoptr(json_t) all = document_read_all_in_folder(agent->store, FOLDER);
    json_t *here = json_object();
    JSON_MEMBERS (name, document, all) {
        const Mapping mapping = mapping_of(document);
        NodeSource entry = node_source(json_object_get(mapping.nodes, agent->node));
        entry.kind = mapping.kind;
        json_object_set_new(here, name, node_source_json(&entry));
    }
    return here;
}

static void on_device_mapping_changed(const char *path, const StoreDocument *document,
                                      guint64 revision, gpointer agent)
{
    task_manager_reload_settings(((Agent *)agent)->tasks);
}

void mappings_watch_store_for_changes(Agent *agent)
{
    (void)store_watch(agent->store, FOLDER, on_device_mapping_changed, agent, NULL);
}

static void serve_mapping_list(Request *request)
{
    g_autoptr(json_t) all = document_read_all_in_folder(request->agent->store, FOLDER);
    json_t *rows = json_array();
    JSON_MEMBERS (name, document, all) {
        const Mapping mapping = mapping_of(document);
        JSON_MEMBERS (node, entry, json_object_get(document, "nodes"))
            json_array_append_new(rows, json_pack("{s:s,s:s,s:s*,s:s*,s:s}", "mapping", name,
                                                  "node", node, "kind", mapping.kind, "source",
                                                  node_source(entry).source, "comment",
                                                  WIRE_OR(mapping, comment, "")));
    }

    request_reply_with_result(request, json_pack("{s:o}", "mappings", rows));
}

/* ---- adding and removing ---- */

/* on_device_found() has added the device's kind, source and id to the request's parameters. */
static StoreTransaction *build_device_mapping_add_transaction(const Store *store, gpointer user,
                                                              GError **error)
{
    const Request *request = user;
    const char *node = request->agent->node;
    const NodeSource found = node_source(request->params);
    g_autofree char *path = g_strconcat(FOLDER "/", request->object, NULL);
    g_autoptr(json_t) document = document_read(store, path, NULL);
    Mapping mapping = mapping_of(document);
    g_autoptr(json_t) nodes =
        json_is_object(mapping.nodes) ? json_deep_copy(mapping.nodes) : json_object();
    json_object_set_new(
        nodes, node, node_source_json(&(NodeSource){.source = found.source, .id = found.id}));

    if (mapping.kind && g_strcmp0(mapping.kind, found.kind) != 0)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "source",
                                    "mapping %s is of kind %s, but %s is of kind %s: choose "
                                    "another name, or remove the mapping first",
                                    request->object, mapping.kind, found.source, found.kind);

    const Mapping changes = {found.kind, mapping_add_params(request->params).comment, nodes};
    (void)json_object_update_new(document, mapping_of_json(&changes));
    return document_replace(store, path, document);
}

static gpointer find_host_device(gpointer source, GError **error)
{
    g_auto(HostDevice) found = {0};
    return host_device_find("", json_string_value(source), &found, error)
               ? node_source_json(&(NodeSource){found.kind, found.source, found.id})
               : NULL;
}

static void on_device_found(gpointer entry, const GError *error, gpointer user)
{
    Request *request = user;
    if (!entry) {
        request_fail(request, g_error_copy(error));
        return;
    }
    (void)json_object_update_new(request->params, entry);
    audit_and_commit_document_change(request, build_device_mapping_add_transaction,
                                     request_answer_on_store_commit);
}

static void serve_mapping_add(Request *request)
{
    const MappingAddParams params = mapping_add_params(request->params);
    request->object = g_strdup(params.mapping);

    if (!request_caller_is_root(request))
        request_refuse(request, WIRE_ERROR_NOT_ALLOWED, NULL,
                       "only root may add a mapping, since it gives guests access to the "
                       "node's resources");
    else if (!g_regex_match_simple("^[A-Za-z][A-Za-z0-9_-]*$", params.mapping, 0, 0))
        request_refuse(request, WIRE_ERROR_PARAMS, "mapping",
                       "a mapping name must begin with a letter and contain only letters, "
                       "digits, '-' and '_'");
    else
        worker_submit_json_in_out(request->agent->workers, "the source of a mapping",
                                  PROBE_DEADLINE, find_host_device, json_string(params.source),
                                  on_device_found, request);
}

static StoreTransaction *build_mapping_removal_transaction(const Store *store, gpointer user,
                                                           GError **error)
{
    const Request *request = user;
    const char *node = mapping_remove_params(request->params).node;
    g_autofree char *path = g_strconcat(FOLDER "/", request->object, NULL);
    g_autoptr(json_t) document = document_read(store, path, NULL);
    json_t *nodes = json_object_get(document, "nodes");
    if (!nodes || (node && json_object_del(nodes, node) != 0))
        return wire_fail_field_null(
            error, WIRE_ERROR_NOT_FOUND, "mapping",
            "there is no mapping %s%s%s: 'gantry mapping ls' lists them", request->object,
            node ? " on " : "", node ? node : "");

    return document_replace(store, path, node && json_object_size(nodes) > 0 ? document : NULL);
}

static void serve_device_mapping_remove(Request *request)
{
    request->object = g_strdup(mapping_remove_params(request->params).mapping);
    audit_commit_change_and_reply(request);
}

/* ---- devices available for mapping ---- */

static void add_completion(json_t *offers, const char *value, const char *note)
{
    json_array_append_new(offers, json_pack("{s:s*,s:s*}", "value", value, "note", note));
}

static gpointer list_host_devices(gpointer data, GError **error)
{
    const GuestSettings settings = {.libvirt_uri = wire_get_string(data, "uri", NULL),
                                    .mappings = json_object_get(data, "mappings")};
    json_t *devices = guest_passthrough_list_host_devices(&settings), *offers = json_array();
    JSON_MEMBERS (name, mapping, json_object_get(data, "mappings")) {
        const NodeSource entry = node_source(mapping);
        if (entry.source)
            add_completion(offers, name, entry.source);
    }

    JSON_EACH (one, devices) {
        json_object_set(one, "node", json_object_get(data, "node"));
        if (!json_object_get(one, "used_by"))
            add_completion(offers, node_source(one).source,
                           wire_get_string(one, "description", NULL));
    }
    return json_pack("{s:o,s:{s:o}}", "devices", devices, "offers", "source", offers);
}

static void serve_host_devices_list(Request *request)
{
    const Agent *agent = request->agent;
    request_serve_in_worker(request, "the node's devices", PROBE_DEADLINE, list_host_devices,
                            json_pack("{s:s,s:s*,s:o}", "node", agent->node, "uri",
                                      agent->config->libvirt_uri, "mappings",
                                      mappings_for_this_node(agent)),
                            wire_json_free);
}

const HandlerRow handlers_mapping[] = {
    {"mapping.list", serve_mapping_list},
    {"mapping.add", serve_mapping_add},
    {"mapping.remove", serve_device_mapping_remove, .build = build_mapping_removal_transaction},
    {"node.devices", serve_host_devices_list},
    {NULL, NULL},
};
