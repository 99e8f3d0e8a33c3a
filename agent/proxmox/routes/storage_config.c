/* The definitions of storages: /storage. */
#include "agent/proxmox/routes/route.h"
#include "backend/wire/storage_kinds.h"

#define KIND(name, words, theirs, content) {theirs, #name},
static const char *const kinds[][2] = {WIRE_STORAGE_KINDS(KIND)};

#define ALWAYS_SHARED "nfs|cifs|iscsi|rbd|pbs|s3"

/* Snippets need no content type of their own; they count as import. */
static const char *const contents[][2] = {{"vztmpl", "template"}, {"snippets", "import"}};

/* A backup server uses a token to log in. */
static const char *const of_backup_server[][2] = {{"user", "token"}, {"password", "secret"}};

static const char *look_up_word_in_pairs(const char *const (*pairs)[2], size_t count,
                                         const char *word)
{
    for (size_t i = 0; i < count; i++)
        if (g_str_equal(pairs[i][0], word))
            return pairs[i][1];
    return word;
}
#define TRANSLATE(pairs, word) look_up_word_in_pairs(pairs, G_N_ELEMENTS(pairs), word)

/* Converts a parameter's value for storage.add. Returns a new reference. */
static json_t *convert_proxmox_storage_value(const char *ours, json_t *value)
{
    if (g_str_equal(ours, "key")) {
        g_auto(GStrv) parts =
            g_regex_split_simple("\\bkey\\s*=\\s*(\\S+)", json_string_value(value), 0, 0);
        return g_strv_length(parts) > 1 ? json_string(parts[1]) : json_incref(value);
    }
    if (!g_str_equal(ours, "content"))
        return json_incref(value);

    json_t *list = json_array();
    JSON_EACH (word, value) {
        const char *content = TRANSLATE(contents, json_string_value(word));
        if (!wire_array_has(list, content))
            json_array_append_new(list, json_string(content));
    }
    return list;
}

static const char *to_gantry_parameter_name(const json_t *settings,
                                            const ProxmoxParameter *parameter)
{
    return g_str_equal(settings_reply(settings).kind, "pbs")
               ? TRANSLATE(of_backup_server, parameter->maps_to)
               : parameter->maps_to;
}

/* Proxmox's reply has no place for them: they go to the command's standard error, or to the API
 * server's log. */
static void print_warnings(const json_t *reply)
{
    JSON_EACH (warning, json_object_get(reply, "warnings"))
        (void)fprintf(stderr, "WARN: %s\n", json_string_value(warning));
}

/* Applies the call's parameters to settings, which must have a kind, and stores them. */
static json_t *save_definition(const ProxmoxCall *call, json_t *settings, GError **error)
{
    const char *rules = WIRE_OR(call->args, prune_backups, "keep-all=1");
    if (!g_str_equal(rules, "keep-all=1"))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "prune-backups",
                                    "a storage keeps all backups: give '--prune-backups %s' to "
                                    "vzdump or to the backup job instead",
                                    rules);

    STRINGS_EACH (name, call->args.deletions) {
        const ProxmoxParameter *parameter = proxmox_parameter_find(call->row->parameters, name);
        if (!parameter)
            return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "delete",
                                        "a storage has no option '%s'", name);
        if (parameter->maps_to)
            (void)json_object_del(settings, to_gantry_parameter_name(settings, parameter));
    }

    for (const ProxmoxParameter *p = call->row->parameters; p->name; p++) {
        json_t *value = json_object_get(call->params, p->name);
        if (!value || !p->maps_to)
            continue;
        if (json_is_false(value) || (json_is_array(value) && !json_array_size(value)))
            (void)json_object_del(settings, p->maps_to);
        else
            json_object_set_new(settings, to_gantry_parameter_name(settings, p),
                                convert_proxmox_storage_value(p->maps_to, value));
    }

    const SettingsReply definition = settings_reply(settings);
    /* Drop `shared` for storage kinds that are always shared; scripts pass it anyway. */
    if (proxmox_word_is_one_of(definition.kind, ALWAYS_SHARED))
        (void)json_object_del(settings, "shared");
    if (!proxmox_word_is_one_of(definition.kind, "dir|nfs|cifs") &&
        g_str_equal(definition.format, "raw")) /* the only format of such storage */
        (void)json_object_del(settings, "format");

    proxmox_copy_param(settings, "storage", call, "storage");
    g_autoptr(json_t) done =
        proxmox_call_gantryd(call, "storage.add", json_incref(settings), error);
    if (!done)
        return NULL;

    print_warnings(done);
    const char *type = definition.kind;
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        type = g_str_equal(kinds[i][1], type) ? kinds[i][0] : type;
    return json_pack("{s:s,s:s}", "storage", call->args.storage, "type", type);
}

static json_t *read_settings(const ProxmoxCall *call, GError **error)
{
    return proxmox_call_gantryd(call, "storage.settings",
                                json_pack("{s:s}", "storage", call->args.storage), error);
}

static json_t *add_storage(const ProxmoxCall *call, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) there = read_settings(call, &failure);
    if (there)
        return wire_fail_null(error, WIRE_ERROR_FAILED, "storage ID '%s' already defined",
                              call->args.storage);
    if (wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass_null(error, &failure);

    g_autoptr(json_t) settings = json_pack("{s:s}", "kind", TRANSLATE(kinds, call->args.type));
    return save_definition(call, settings, error);
}

static json_t *update_storage_definition(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) settings = read_settings(call, error);
    if (!settings)
        return NULL;
    return save_definition(call, settings, error);
}

static json_t *remove_storage(const ProxmoxCall *call, GError **error)
{
    const char *name = call->args.storage;
    g_autoptr(json_t) done =
        proxmox_call_gantryd(call, "storage.remove",
                             json_pack("{s:s,s:s}", "storage", name, "confirm", name), error);
    print_warnings(done);
    return NULL;
}

#define TEXT(theirs, ours) {theirs, PROXMOX_STRING, .min = 1, .maps_to = (ours)},
#define SAME(name)         TEXT(name, name)
#define LIST(theirs, ours) {theirs, PROXMOX_LIST, .maps_to = (ours)},
#define FLAG(theirs, ours) {theirs, PROXMOX_BOOLEAN, .maps_to = (ours)},
/* Ignored: directories are created on demand, and volumes are sparse wherever possible. */
#define IGNORED(name) {name, PROXMOX_BOOLEAN, .ignored = TRUE},
#define REFUSED(name) {name, PROXMOX_BOOLEAN, .refused = TRUE},
#define LACKING(name) {name, PROXMOX_STRING, .refused = TRUE},

/* clang-format off */
#define SETTINGS                                                                               \
    SAME("path") SAME("server") SAME("export") SAME("share") SAME("target") SAME("base")       \
    SAME("pool") SAME("password") SAME("domain") SAME("options") SAME("datastore")             \
    SAME("namespace") SAME("fingerprint") SAME("format")                                       \
    TEXT("subdir", "subdirectory") TEXT("thinpool", "pool") TEXT("vgname", "group")            \
    TEXT("username", "user") TEXT("smbversion", "smb_version") TEXT("keyring", "key")          \
    LIST("content", "content") LIST("nodes", "nodes") LIST("portal", "portals")                \
    FLAG("shared", "shared") FLAG("is_mountpoint", "mountpoint")                               \
    IGNORED("mkdir") IGNORED("create-base-path") IGNORED("create-subdirs") IGNORED("sparse")               \
    REFUSED("disable") REFUSED("krbd") REFUSED("saferemove")                                   \
    REFUSED("fuse") REFUSED("nocow") REFUSED("nowritecache")                                   \
    REFUSED("skip-cert-verification") REFUSED("snapshot-as-volume-chain")                      \
    REFUSED("tagged_only") LACKING("authsupported") LACKING("blocksize") LACKING("bwlimit")    \
    LACKING("comstar_hg") LACKING("comstar_tg") LACKING("content-dirs") LACKING("data-pool")   \
    LACKING("encryption-key")                   LACKING("fs-name") LACKING("iscsiprovider")    \
    LACKING("lio_tpg") LACKING("master-pubkey") LACKING("max-protected-backups")               \
    LACKING("monhost") LACKING("mountpoint") LACKING("port") LACKING("preallocation")          \
    LACKING("saferemove-stepsize") LACKING("saferemove_throughput") LACKING("zfs-base-path")   \
    {"prune-backups", PROXMOX_STRING, .max = 256},
/* clang-format on */

#define TYPE(name, words, theirs, content) "|" theirs
static const char types[] = WIRE_STORAGE_KINDS(TYPE);

static const ProxmoxParameter add_parameters[] = {
    {"storage", PROXMOX_STRING, TRUE, .min = 1, .max = 64},
    {"type", PROXMOX_STRING, TRUE, .choices = types + 1},
    SETTINGS PROXMOX_END};
static const ProxmoxParameter change_parameters[] = {
    {"delete", PROXMOX_LIST},
    {"digest", PROXMOX_STRING, .ignored = TRUE},
    SETTINGS PROXMOX_END};

/* ---- reading ---- */

json_t *proxmox_storage_content_types(const json_t *definition)
{
    g_autoptr(json_t) words = json_array();
    JSON_EACH (word, json_object_get(definition, "content")) {
        if (g_strcmp0(json_string_value(word), "template") != 0)
            json_array_append(words, word);
        for (size_t i = 0; i < G_N_ELEMENTS(contents); i++)
            if (g_strcmp0(json_string_value(word), contents[i][1]) == 0)
                json_array_append_new(words, json_string(contents[i][0]));
    }
    return proxmox_join_string_array(words, ",");
}

/* Returns a storage's configuration. listed: the result of storage.list, in which a libvirt
 * pool has only a status, and another node's storage only a definition. */
static json_t *storage_config_to_proxmox_json(const json_t *listed, const char *name)
{
    static const ProxmoxField fields[] = {
        {"storage", "storage"}, {"type", "type"}, {"content", "content"}, PROXMOX_FIELDS_END};

    const StorageListReply reply = storage_list_reply(listed);
    const json_t *all = reply.definitions, *settings = json_object_get(all, name);
    const SettingsReply definition = settings_reply(settings);
    const StorageItem measured = storage_item(wire_array_find(reply.storages, "id", name));
    const char *kind = WIRE_OR(definition, kind, WIRE_OR(measured, type, ""));

    g_autoptr(json_t) bare = json_pack("{s:s,s:s}", "id", name, "type", kind);
    g_autoptr(json_t) full = proxmox_storage_json(bare, all, NULL);
    json_t *made = proxmox_object_from_gantry(full, fields);
    wire_set_integer(made, "shared", proxmox_word_is_one_of(kind, ALWAYS_SHARED));
    wire_set_nonempty_string(made, "path", measured.path);

    for (const ProxmoxParameter *p = change_parameters; p->name; p++) {
        json_t *value = p->maps_to
                            ? json_object_get(settings, to_gantry_parameter_name(settings, p))
                            : NULL;
        if (!value ||
            proxmox_word_is_one_of(p->name, g_str_equal(kind, "lvmthin") ? "content|pool"
                                                                         : "content|thinpool"))
            continue;
        (void)json_object_set_new(made, p->name,
                                  json_is_array(value) ? proxmox_join_string_array(value, ",")
                                  : json_is_boolean(value) ? json_integer(json_is_true(value))
                                                           : json_incref(value));
    }
    return made;
}

static json_t *list_storages(const ProxmoxCall *call, GError **error)
{
    const char *wanted = call->args.type;
    g_autoptr(json_t) listed = proxmox_call_gantryd(call, "storage.list", NULL, error),
                      names = json_object();
    json_t *made = listed ? json_array() : NULL;
    WIRE_EACH (storage_item, storage, storage_list_reply(listed).storages)
        json_object_set(names, WIRE_OR(storage, id, ""), storage.json);
    (void)json_object_update(names, json_object_get(listed, "definitions"));

    JSON_MEMBERS (name, unused, names) {
        g_autoptr(json_t) one = storage_config_to_proxmox_json(listed, name);
        if (!wanted || g_str_equal(wanted, pve_storage(one).type))
            json_array_append(made, one);
    }
    return made;
}

static json_t *show_storage(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = list_storages(call, error);
    return proxmox_storage_find(call, all, error);
}

static const ProxmoxParameter list_parameters[] = {{"type", PROXMOX_STRING, .max = 32},
                                                   PROXMOX_END};

const ProxmoxRoute proxmox_rows_storage_config[] = {
    {"GET", "/storage", list_parameters, .answer = list_storages, .help = "the storages"},
    {"GET", "/storage/{storage}", .answer = show_storage, .help = "a storage"},
    {"POST", "/storage", add_parameters, .answer = add_storage, .help = "adds a storage"},
    {"PUT", "/storage/{storage}", change_parameters, .answer = update_storage_definition,
     .help = "changes a storage"},
    {"DELETE", "/storage/{storage}", .answer = remove_storage,
     .help = "removes a storage, and keeps its data"},
    {.verb = NULL},
};
