/* Cloning and templates: clone, template. */
#include "agent/proxmox/routes/route.h"

#include <string.h>

/* Returns the default name of a clone. Names are unique in Gantry, so a further copy gets its
 * VMID appended. The caller frees it. */
static char *default_clone_name(const ProxmoxCall *call, GuestItem guest)
{
    g_autofree char *name = g_strdup_printf("Copy-of-%s", WIRE_OR(guest, name, ""));
    g_autoptr(json_t) guests = proxmox_rpc_get_result_field(
        call, "guest.list", json_pack("{s:[s]}", "fields", "name"), "guests", NULL);
    return wire_array_find(guests, "name", name)
               ? g_strdup_printf("%s-%d", name, (int)call->args.newid)
               : g_steal_pointer(&name);
}

/* A clone for another node is created here and then migrated, so anything that would strand it
 * is refused first: an unreachable target, or linked disks that the target cannot access. */
static gboolean check_target_node(const ProxmoxCall *call, const char *target,
                                  gboolean full_clone, GError **error)
{
    const ProxmoxCall there = proxmox_call_on_node(call, target);
    g_auto(ProxmoxGuest) guest = {0};
    g_autoptr(json_t) storages =
        proxmox_rpc_get_result_field(&there, "storage.list", NULL, "storages", error);
    if (!storages || full_clone)
        return storages != NULL;

    if (!proxmox_guest_read(call, &guest, error))
        return FALSE;
    for (const GuestDiskSpec *disk = guest.spec->disks; disk; disk = disk->next) {
        if (!disk->volume || disk->cdrom || *disk->volume == '/')
            continue;

        g_autofree char *name = g_strndup(disk->volume, strcspn(disk->volume, ":"));
        if (!storage_item(wire_array_find(storages, "id", name)).shared)
            return wire_fail(error, WIRE_ERROR_STATE,
                             "can't make a linked clone on node '%s': %s uses local "
                             "storage '%s'; use --full 1, or move its disks to a storage "
                             "that both nodes share",
                             target, call->guest, name);
    }
    return TRUE;
}

/* Uses Proxmox's defaults: a linked clone of a template, a full clone of any other guest. The
 * clone's name is derived from the original's, and its tags are copied. */
static json_t *clone_guest(const ProxmoxCall *call, GError **error)
{
    const char *target = WIRE_OR(call->args, target, call->node);
    const char *name = call->kind == GUEST_KIND_CT ? call->args.hostname : call->args.name;
    const int number = (int)call->args.newid;
    g_autoptr(json_t) guest = proxmox_call_gantryd_for_guest(call, "guest.show", error);
    const GuestItem item = guest_item(guest);
    if (!guest)
        return NULL;

    g_autofree char *wanted = name ? g_strdup(name) : default_clone_name(call, item);
    gboolean full_clone =
        WIRE_OR(call->args, full,
                call->kind == GUEST_KIND_CT || g_strcmp0(item.state, "template") != 0);
    if (strcmp(target, call->node) != 0 && !check_target_node(call, target, full_clone, error))
        return NULL;

    g_autofree char *own = proxmox_guest_unique_name(call, wanted, number);
    json_t *params =
        json_pack("{s:s,s:i,s:s,s:s*}", "guest", call->guest, "number", number, "name", own,
                  "hostname", g_str_equal(own, wanted) ? NULL : wanted);
    if (!full_clone)
        wire_set_boolean(params, "linked", TRUE);
    proxmox_copy_param(params, "snapshot", call, "snapname");
    proxmox_copy_param(params, "format", call, "format");
    proxmox_copy_param(params, "storage", call, "storage");

    g_autofree char *made = g_strdup_printf("%s/%d", guest_kind_name(call->kind), number);
    g_autoptr(json_t) steps = json_array(), metadata = json_object();
    proxmox_copy_param(metadata, "notes", call, "description");
    if (item.tags.count > 0)
        json_object_set_new(metadata, "tags", json_deep_copy(item.tags.items));
    proxmox_copy_param(metadata, "pool", call, "pool");

    proxmox_steps_append_agent_call(steps, NULL, "guest.clone", params);
    wire_set_nonempty_string(json_array_get(steps, 0), "makes", made);
    if (json_object_size(metadata) > 0)
        proxmox_steps_append_agent_call(steps, made, "guest.set", json_incref(metadata));
    if (strcmp(target, call->node) != 0)
        proxmox_steps_append_agent_call(
            steps, made, "guest.migrate",
            json_pack("{s:s,s:b}", "node", target, "with_disks", full_clone));
    return proxmox_start_task_sequence(call, steps, "guest.clone", error);
}

/* Returns a task for a VM; for a container it waits until the conversion is done. */
static json_t *convert_to_template(const ProxmoxCall *call, GError **error)
{
    if (call->kind == GUEST_KIND_VM)
        return proxmox_run_guest_action(call, "guest.template", error);
    json_decref(proxmox_rpc_and_wait(call, "guest.template",
                                     json_pack("{s:s}", "guest", call->guest), error));
    return NULL;
}

/* bwlimit is ignored: a clone is limited by its storage's own limit. */
#define CLONE(name)                                                                            \
    PROXMOX_VMID("newid", TRUE), {(name), PROXMOX_STRING, .min = 1, .max = 63},                \
        {"full", PROXMOX_BOOLEAN}, {"pool", PROXMOX_STRING}, {"description", PROXMOX_STRING},  \
        {"storage", PROXMOX_STRING, .min = 1, .max = 64},                                      \
        {"bwlimit", PROXMOX_STRING, .ignored = TRUE},                                          \
        {"snapname", PROXMOX_STRING, .min = 1, .max = 40},                                     \
        PROXMOX_ONE("target", PROXMOX_STRING, .min = 1, .max = 63)
static const ProxmoxParameter vm_parameters[] = {
    CLONE("name"), {"format", PROXMOX_STRING, .choices = "qcow2|raw"}, PROXMOX_END};
static const ProxmoxParameter ct_parameters[] = {CLONE("hostname"), PROXMOX_END};

static const ProxmoxParameter template_parameters[] = {
    {"disk", PROXMOX_STRING, .refused = TRUE}, PROXMOX_END};

const ProxmoxRoute proxmox_rows_copy[] = {
    {"POST", VM_PATH "/clone", vm_parameters, .answer = clone_guest, .help = "clones a VM"},
    {"POST", CT_PATH "/clone", ct_parameters, .answer = clone_guest,
     .help = "clones a container"},
    {"POST", GUEST_PATH "/template", template_parameters, .answer = convert_to_template,
     .help = "makes a guest a template, which never starts"},
    {.verb = NULL},
};
