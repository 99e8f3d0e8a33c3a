#include "agent/guest/steps/params.h"

#include "agent/guest/steps/metadata.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/guest/spec/fields.h"
#include "backend/guest/spec/health_check.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"

#include <crypt.h>
#include <errno.h>
#include <string.h>

/* The parameter that guest_configure_prepare_spec() adds. */
#define ADDED(X) X(STRINGS, attached)
WIRE_STRUCT(Added, added, ADDED)

/* Returns the password's hash as a new value, or NULL. Only the hash is written to disk; every
 * cloud-init release supports SHA-512. Clients may send back the asterisks that they read, or a
 * hash; both are returned unchanged.
 *
 * uuid: the guest's UUID, or NULL. It determines the salt, so that a client that sends the
 * password with every change does not make cloud-init reconfigure the guest each time. */
static json_t *hash_password(const char *password, const char *uuid, GError **error)
{
    if (g_str_equal(password, GUEST_PASSWORD_HIDDEN) ||
        g_regex_match_simple("^\\$[56y](\\$[./=A-Za-z0-9]+){1,2}\\$[./A-Za-z0-9]{43,86}$",
                             password, G_REGEX_DOLLAR_ENDONLY, 0))
        return json_string(password);

    char salt[CRYPT_GENSALT_OUTPUT_SIZE];
    g_autofree struct crypt_data *data = g_new0(struct crypt_data, 1);
    guint8 bytes[32];
    gsize count = sizeof bytes;
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);
    g_checksum_update(sum, (const guchar *)(uuid ? uuid : ""), -1);
    g_checksum_get_digest(sum, bytes, &count);

    json_t *hash = crypt_gensalt_rn("$6$", 0, uuid ? (const char *)bytes : NULL,
                                    uuid ? (int)count : 0, salt, sizeof salt)
                       ? json_string(crypt_rn(password, salt, data, sizeof *data))
                       : NULL;
    if (!hash)
        wire_error_set_field(error, WIRE_ERROR_FAILED, "password",
                             "the password can't be hashed: %s", g_strerror(errno));
    explicit_bzero(data, sizeof *data);
    return hash;
}

gboolean guest_configure_prepare_params(json_t *params, GError **error)
{
    const char *password = guest_configure_params(params).password;
    const char *uuid = wire_get_string(guest_change_params(params).spec, "uuid", NULL);
    return guest_fields_check(params, error) &&
           (!password ||
            json_object_set_new(params, "password", hash_password(password, uuid, error)) == 0);
}

GuestSpec *guest_configure_prepare_spec(const Agent *agent, const Guest *guest, GuestKind kind,
                                        json_t *params, GError **error)
{
    GuestChangeParams given = guest_change_params(params);
    g_autoptr(GuestSpec) spec = guest_spec_from_json(kind, given.spec, error);
    if (!spec || !guest_metadata_extract(agent, guest, spec, params, error))
        return NULL;

    const char *password = given.password ? given.password : spec->password;
    if (password && !*password)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "password",
                                    "the password is empty");
    if (password && !(spec->password = json_string_value(guest_spec_own_json_ref(
                          spec, hash_password(password, spec->uuid, error)))))
        return NULL;

    json_t *attached = json_array(); /* for guest_list_name_and_volumes_to_lock() */
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->volume && !disk->cdrom && !disk->name)
            wire_array_add(attached, disk->volume);
    json_object_set_new(params, "attached", attached);
    (void)json_object_del(params, "password");
    json_object_set_new(params, "spec", guest_spec_to_json(spec));
    return g_steal_pointer(&spec);
}

const WireParameter *guest_configure_find_field(const char *name)
{
    static const char *const others[] = {"guest", "digest", "revert", "unset",
                                         "seed",  "disk",   "bus",    NULL};
    const WireParameter *row = wire_parameter_find(wire_method_find("guest.configure"), name);
    if (!row)
        row = wire_parameter_find(wire_method_find("guest.nic_add"), name);
    if (!row)
        row = wire_parameter_find(wire_method_find("guest.disk_set"), name);
    return g_strv_contains(others, name) ? NULL : row;
}

json_t *guest_configure_extract_fields(const json_t *params, const char *prefix)
{
    json_t *fields = json_object();
    JSON_MEMBERS (parameter, value, params) {
        g_autofree char *name = g_strconcat(prefix, parameter, NULL);
        if (guest_configure_find_field(parameter))
            json_object_set(fields, name, value);
    }
    return fields;
}

gboolean guest_check_name(const char *name, GError **error)
{
    if (g_regex_match_simple("^(?=.*[A-Za-z])[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$", name, 0,
                             0))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                           "'%s' can't be a guest's name: it is also the host name, so use "
                           "only letters, digits, '-' and '.', with at least one letter",
                           name);
}

/* Locks the name and attached volumes: libvirt and LXC learn the name only late in the task. */
void guest_list_name_and_volumes_to_lock(const TaskInfo *info, GPtrArray *objects)
{
    const char *name = guest_create_params(info->params).name;
    const char *volume = guest_disk_attach_params(info->params).volume;

    if (name)
        text_array_add_printf(objects, "the name %s", name);
    if (volume)
        g_ptr_array_add(objects, g_strdup(volume));
    STRINGS_EACH (attached, added(info->params).attached)
        g_ptr_array_add(objects, g_strdup(attached));
}
