/* Validates a new guest and assigns its identifiers before the creation task starts: see
 * create.h. */
#include "agent/guest/create/create.h"
#include "agent/guest/create/first_listing.h"
#include "agent/guest/inventory/facts.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/pools.h"
#include "agent/guest/inventory/references.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/inventory/task_target.h"
#include "agent/guest/rules/bridge.h"
#include "agent/guest/rules/names.h"
#include "agent/guest/rules/tenant.h"
#include "agent/guest/steps/metadata.h"
#include "agent/guest/steps/params.h"
#include "agent/storage/catalog.h"
#include "agent/storage/images.h"
#include "agent/storage/query.h"
#include "agent/task/manager.h"
#include "agent/task/start.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/guest/driver.h"
#include "backend/guest/spec/fields.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"

enum { LIST_SECONDS = 15, LIST_DEADLINE = 20000 /* ms */, FLUSH_SECONDS = 10 };

/* Parameters added by guest_create_serve_with_spec(). */
#define ADDED(X) X(STRING, native) X(INTEGER, preferred_number)
WIRE_STRUCT(Added, added, ADDED)

typedef struct {
    Request *request;
    GuestKind kind;
    json_t *params; /* with all defaults */
    int number;     /* the requested number; 0: any */
    char *name, *native, *object;
    GError *refusal; /* while its claim is being withdrawn */
} CreateRequest;

static void guest_creation_request_free(CreateRequest *create)
{
    json_decref(create->params);
    g_free(create->name);
    g_free(create->native);
    g_free(create->object);
    g_free(create);
}

static void fail_guest_create_request(CreateRequest *create, GError *error)
{
    request_fail(create->request, error);
    guest_creation_request_free(create);
}

/* ---- synchronous checks ---- */

static gboolean check_root_disk_params(GuestKind kind, GuestCreateParams params, GError **error)
{
    if (params.disk > 0 && params.disk < 1 << 20)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "disk",
                               "a disk of %d bytes is too small: give its unit, as in %dG",
                               (int)params.disk, (int)params.disk);
    return guest_driver_of(kind)->volume_format != STORAGE_TREE || params.template ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, "template",
                           "a %s is made from a template: name one, as STORAGE:VOLUME",
                           guest_driver_of(kind)->noun);
}

static gboolean prepare_create_params(CreateRequest *create, GError **error)
{
    json_t *params = create->params;
    const GuestCreateParams requested = guest_create_params(params);
    if (requested.press_key && !guest_driver_of(create->kind)->firmware)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "press_key",
                               "a container boots from no CD: leave out --press-key");
    if (!guest_bridge_resolve(params, error))
        return FALSE;

    if (requested.pool) {
        if (!resource_pool_check_exists(create->request->agent->store, requested.pool, error))
            return FALSE;
        guest_metadata_set_pool_in_params(params, requested.pool);
    }
    if (requested.tags.count &&
        !guest_metadata_set_tags_in_params(params, requested.tags, error))
        return FALSE;

    wire_method_add_defaults(create->request->method, params);
    const GuestCreateParams with_defaults = guest_create_params(params);
    if (!check_root_disk_params(create->kind, with_defaults, error))
        return FALSE;
    return guest_configure_prepare_params(params, error);
}

/* A VM's UUID is its native identifier, so no guest of the cluster may have it. */
static gboolean use_requested_uuid_if_free(CreateRequest *create, const char *uuid,
                                           GError **error)
{
    const GuestTable *table = create->request->agent->guests;
    g_autoptr(json_t) all = guest_table_list_cluster_guests(table, NULL);
    create->native = g_ascii_strdown(uuid, -1);
    gboolean taken = guest_table_find_by_uuid_or_path(table, create->native) != NULL;
    WIRE_EACH (added, guest, all)
        taken |= g_strcmp0(guest.native, create->native) == 0;

    if (taken || !guest_driver_of(create->kind)->native_is_unique)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "uuid", "uuid: %s; leave it out to get a new one",
            taken ? "another guest has it" : "a container's UUID cannot be chosen");
    return TRUE;
}

static gboolean prepare_creation_from_spec(CreateRequest *create, GError **error)
{
    static const char *const beside[] = {"type",    "name",     "number", "start",
                                         "storage", "password", "spec",   NULL};
    JSON_MEMBERS (key, unused, create->params)
        if (!g_strv_contains(beside, key) && wire_parameter_find(create->request->method, key))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, key,
                "'%s' cannot be given together with the parameter 'spec': put it into the spec",
                key);

    g_autoptr(GuestSpec) spec = guest_configure_prepare_spec(
        create->request->agent, NULL, create->kind, create->params, error);
    if (!spec)
        return FALSE;
    if (guest_metadata_has_template_flag(create->params) &&
        guest_create_params(create->params).start)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "start",
                               "a template cannot be started");

    wire_set_boolean(create->params, "onboot", spec->onboot);
    return !spec->uuid || use_requested_uuid_if_free(create, spec->uuid, error);
}

static gboolean ensure_vm_uuid_or_container_path(CreateRequest *create, GError **error)
{
    const GuestSettings settings = {
        .lxc_paths = (const char *const *)create->request->agent->config->lxc_paths};
    if (!create->native)
        create->native =
            guest_driver_of(create->kind)->generate_native_id(&settings, create->name, error);
    return create->native != NULL;
}

/* ---- assigning identifiers and starting the task ---- */

static void on_create_submitted(const char *id, const GError *error, gpointer user)
{
    CreateRequest *create = user;
    if (error && !create->request->caller->is_dry_run)
        guest_table_remove_records(create->request->agent->guests, create->object);
    task_start_reply_with_task_id(id, error, create->request);
    guest_creation_request_free(create);
}

static void submit_creation(CreateRequest *create)
{
    Request *request = create->request;
    request->object = g_strdup(create->object);
    const GuestTenant tenant = guest_tenant(request->params);
    if (tenant.tenant_pool)
        guest_metadata_set_pool_in_params(create->params, tenant.tenant_pool);
    guest_references_note_new(request, create->object, create->name, create->params);

    task_engine_submit(task_manager_get_engine(request->agent->tasks),
                       &(TaskSubmission){.method = request->method->name,
                                         .object = create->object,
                                         .name = create->name,
                                         .native = create->native,
                                         .params = create->params,
                                         .caller = request->caller},
                       on_create_submitted, create);
}

static void on_claim_withdrawn(gpointer user)
{
    CreateRequest *create = user;
    fail_guest_create_request(create, create->refusal);
}

/* Another creation may have been stored first, with the same number or name. */
static gboolean check_claim(const CreateRequest *create, int number, GError **error)
{
    if (create->number && create->number != number) {
        guest_set_error_number_in_use(create->number, error);
        return FALSE;
    }
    return guest_name_check_unused(create->request, create->object, create->name, error);
}

static void on_guest_number_claimed(int number, const GError *error, gpointer user)
{
    CreateRequest *create = user;
    Request *request = create->request;
    if (error) {
        fail_guest_create_request(create, g_error_copy(error));
        return;
    }

    create->object = g_strdup_printf("%s/%d", guest_kind_name(create->kind), number);
    if (!check_claim(create, number, &create->refusal)) {
        guest_table_remove_records(request->agent->guests, create->object);
        store_flush(request->agent->store, FLUSH_SECONDS, on_claim_withdrawn, create);
        return;
    }

    submit_creation(create);
}

static gboolean prepare_guest_create_request(CreateRequest *create, GError **error)
{
    GuestCreateParams params = guest_create_params(create->request->params);
    (void)guest_kind_from_name(params.type, &create->kind);
    if (!guest_check_name(create->name, error))
        return FALSE;

    if (params.spec && !prepare_creation_from_spec(create, error))
        return FALSE;
    if (!params.spec && !prepare_create_params(create, error))
        return FALSE;

    g_autoptr(GuestSpec) spec = guest_create_build_spec(create->kind, create->params, error);
    return spec != NULL;
}

/* A dry run claims nothing. Unless a number is known, its guest has one that stands for any. */
static gboolean plan_guest_identity(CreateRequest *create, int number, GError **error)
{
    if (!guest_table_check_claim(create->request->agent->guests, create->kind, number,
                                 create->native, create->name, error))
        return FALSE;

    create->object = g_strdup_printf("%s/%d", guest_kind_name(create->kind),
                                     number ? number : GUEST_NUMBER_MAX);
    submit_creation(create);
    return TRUE;
}

static gboolean claim_guest_identity(CreateRequest *create, int first_number, GError **error)
{
    if (!guest_name_check_unused(create->request, NULL, create->name, error))
        return FALSE;
    if (!ensure_vm_uuid_or_container_path(create, error))
        return FALSE;

    if (create->request->caller->is_dry_run)
        return plan_guest_identity(create, first_number, error);
    return guest_table_claim_number(create->request->agent->guests, create->kind, first_number,
                                    create->native, create->name, on_guest_number_claimed,
                                    create, error);
}

/* Takes ownership of params. */
static void begin_guest_creation(Request *request, json_t *params,
                                 gboolean (*prepare)(CreateRequest *, GError **))
{
    if (guest_first_listing_defer(request)) {
        json_decref(params);
        return;
    }

    const GuestCreateParams requested = guest_create_params(params);
    CreateRequest *create = g_new0(CreateRequest, 1);
    create->request = request;
    create->params = params;
    create->name = g_strdup(WIRE_OR(requested, name, ""));
    create->number = (int)guest_create_params(request->params).number;
    int first = create->number ? create->number : (int)added(params).preferred_number;

    GError *error = NULL;
    if (!prepare(create, &error) || !claim_guest_identity(create, first, &error))
        fail_guest_create_request(create, error);
}

void guest_create_serve_request(Request *request)
{
    begin_guest_creation(request, json_copy(request->params), prepare_guest_create_request);
}

/* Guests created by other tools may have names that are not valid host names. */
static gboolean check_foreign_name(const char *name, GError **error)
{
    if (g_regex_match_simple("^\\w[\\w .+-]{0,127}$", name, G_REGEX_DOLLAR_ENDONLY, 0))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                           "'%s' can't be a guest's name: choose another", name);
}

static gboolean prepare_name_and_uuid_or_path(CreateRequest *create, GError **error)
{
    (void)guest_kind_from_name(guest_create_params(create->params).type, &create->kind);
    create->native = g_strdup(added(create->params).native);
    return check_foreign_name(create->name, error);
}

void guest_create_serve_with_spec(Request *request, json_t *params)
{
    begin_guest_creation(request, params, prepare_name_and_uuid_or_path);
}

/* Checks the parameters of a clone, and adds what the task needs of the source. */
static gboolean prepare_clone_params(const Agent *agent, const Guest *source, json_t *given,
                                     GError **error)
{
    const GuestCloneParams params = guest_clone_params(given);

    if (!guest_check_action_allowed(source, GUEST_ACTION_CLONE, error))
        return FALSE;
    if (!guest_check_name(params.name, error))
        return FALSE;
    if (params.hostname && !guest_check_name(params.hostname, error))
        return FALSE;
    if (!guest_fields_check(given, error))
        return FALSE;

    if (params.linked && !source->template)
        return wire_fail_reason(
            error, WIRE_REASON_CANNOT_LINK, WIRE_ERROR_STATE, "linked",
            "%s %s is not a template, so it could modify the base of a linked clone: convert "
            "it with 'gantry guest template', or make a full clone",
            source->id, source->summary->name);
    if (params.linked && params.snapshot)
        return wire_fail_reason(error, WIRE_REASON_CANNOT_LINK, WIRE_ERROR_PARAMS, "linked",
                                "a linked clone uses the template's current state: make a full "
                                "clone of the snapshot instead");

    wire_set_boolean(given, "live",
                     !params.snapshot && guest_state_is_active(source->summary->state));
    json_object_set_new(given, "guest", json_string(source->id));
    json_object_set_new(given, "facts", guest_gather_facts(agent, source));
    wire_set_string(given, "source", source->summary->native);
    return TRUE;
}

/* Prepares a clone task, whose object is the new guest and which also locks the source. */
static gboolean prepare_clone(CreateRequest *create, GError **error)
{
    const Agent *agent = create->request->agent;
    const Guest *source =
        guest_table_resolve(agent->guests, guest_clone_params(create->params).guest, error);
    if (!source)
        return FALSE;

    create->kind = source->summary->kind;
    return prepare_clone_params(agent, source, create->params, error);
}

void guest_clone_serve(Request *request)
{
    const char *target = guest_clone_params(request->params).target;
    if (target && !g_str_equal(target, request->agent->node))
        task_start_with_method_override(request, "guest.clone_to");
    else
        begin_guest_creation(request, json_copy(request->params), prepare_clone);
}

void guest_create_on_ended(Agent *agent, const TaskInfo *info)
{
    if (info->state != TASK_DONE && !guest_table_find(agent->guests, info->object))
        guest_table_remove_records(agent->guests, info->object);
    guest_metadata_on_task_ended(agent, info);
}

/* ---- guest.media: the images, ISOs and templates that a new guest can use ---- */

/* Adds the entries of the image lists, which can be chosen too and are downloaded first. */
static void add_downloadable_images(json_t *media, const json_t *images)
{
    static const struct {
        const char *content, *parameter;
    } kinds[] = {{"import", "image"}, {"iso", "iso"}, {"template", "template"}};
    JSON_EACH (image, images)
        for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
            if (g_str_equal(wire_get_string(image, "content", ""), kinds[i].content))
                json_array_append(json_object_get(media, kinds[i].parameter),
                                  json_object_get(image, "name"));
}

static gpointer run_list_media(gpointer catalog, GError **error)
{
    json_t *media = storage_run_query("media", "of this node", catalog, LIST_SECONDS, error);
    if (!media)
        return NULL;
    g_autoptr(json_t) images = images_read_catalog(NULL);
    add_downloadable_images(media, images);
    return media;
}

void guest_media_serve(Request *request)
{
    request_serve_in_worker(request, "media of all storages", LIST_DEADLINE, run_list_media,
                            storage_catalog_build(request->agent), wire_json_free);
}
