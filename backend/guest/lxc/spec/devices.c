#include "backend/guest/lxc/spec/devices.h"

#include "backend/base/each.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/mounts.h"

#include <string.h>

#define FUSE_ENTRY "/dev/fuse dev/fuse none bind,create=file,optional 0 0"

/* Both keys are written, so that the container can migrate between cgroup v1 and v2. */
static const char *const rule_keys[] = {"lxc.cgroup.devices.allow", "lxc.cgroup2.devices.allow",
                                        NULL};

char *lxc_mount_entry_option(const char *entry, const char *prefix)
{
    g_auto(GStrv) fields = lxc_config_split_value(entry);
    SPLIT_EACH (option, g_strv_length(fields) > 3 ? fields[3] : "", ",")
        if (g_str_has_prefix(option, prefix))
            return g_uri_unescape_string(option + strlen(prefix), NULL);
    return NULL;
}

gboolean lxc_mount_entry_has_flag(const char *entry, const char *flag)
{
    g_auto(GStrv) fields = lxc_config_split_value(entry);
    g_auto(GStrv) options = g_strsplit(g_strv_length(fields) > 3 ? fields[3] : "", ",", -1);
    return g_strv_contains((const char *const *)options, flag);
}

gboolean lxc_mount_entry_is_device(const char *entry)
{
    g_autofree char *created = lxc_mount_entry_option(entry, "create=");
    return g_str_has_prefix(entry, "/dev/") && g_strcmp0(created, "file") == 0;
}

static gboolean is_fuse(const char *entry)
{
    return g_regex_match_simple("^/dev/fuse\\s+dev/fuse\\s(?!.*x-name=)", entry, G_REGEX_RAW,
                                0);
}

static gint64 parse_number_option(const char *entry, const char *prefix)
{
    g_autofree char *text = lxc_mount_entry_option(entry, prefix);
    return text ? CLAMP(g_ascii_strtoll(text, NULL, 10), 0, G_MAXINT32) : 0;
}

/* Returns NULL if the entry is not a device. */
static GuestDeviceSpec *parse_device_entry(const char *entry, GuestSpec *spec)
{
    if (!lxc_mount_entry_is_device(entry) || is_fuse(entry))
        return NULL;

    g_auto(GStrv) fields = lxc_config_split_value(entry);
    g_autofree char *inside = g_strcompress(fields[1]);
    const char *name = guest_spec_own_pointer(spec, lxc_mount_entry_option(entry, "x-name="));
    name = guest_spec_find_device(spec, name) ? NULL : name;

    GuestDeviceSpec *device = guest_spec_add_device(spec);
    *device = (GuestDeviceSpec){
        .name = name,
        .kind = "device",
        .source = guest_spec_own_pointer(spec, g_strcompress(fields[0])),
        .target =
            guest_spec_own_pointer(spec, g_strconcat("/", inside + strspn(inside, "/"), NULL)),
        .mapping = guest_spec_own_pointer(spec, lxc_mount_entry_option(entry, "x-mapping=")),
        .id = guest_spec_own_pointer(spec, lxc_mount_entry_option(entry, "x-id=")),
        .mode = guest_spec_own_pointer(spec, lxc_mount_entry_option(entry, "x-mode=")),
        .uid = parse_number_option(entry, "x-uid="),
        .gid = parse_number_option(entry, "x-gid="),
        .readonly = parse_number_option(entry, "x-readonly=") > 0,
        .optional = lxc_mount_entry_has_flag(entry, "optional"),
        .located = true};
    return device;
}

void lxc_devices_read(char *const *entries, GuestSpec *spec)
{
    spec->devices = NULL;
    GUEST_UNSET(spec, fuse);
    for (; *entries; entries++)
        if (!parse_device_entry(*entries, spec) && is_fuse(*entries))
            GUEST_SET(spec, fuse, true);
    guest_spec_name_devices(spec);
}

static char *format_cgroup_rule(const GuestDeviceSpec *device)
{
    return device->id ? g_strconcat(device->id, device->readonly ? " rm" : " rwm", NULL) : NULL;
}

gboolean lxc_is_device_cgroup_rule(const GuestSpec *spec, const char *key, const char *value)
{
    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next) {
        g_autofree char *rule = format_cgroup_rule(device);
        if (g_strv_contains(rule_keys, key) && g_strcmp0(rule, value) == 0)
            return TRUE;
    }
    return FALSE;
}

/* ---- writing ---- */

static void append_option(GString *entry, const char *prefix, const char *value)
{
    if (value)
        g_string_append_uri_escaped(g_string_append(entry, prefix), value, ":", FALSE);
}

static void add_device_to_config(GString *config, const GuestSpec *spec,
                                 const GuestDeviceSpec *device)
{
    g_autofree char *from = lxc_mounts_escape_path(device->source),
                    *rule = format_cgroup_rule(device);
    g_autofree char *to = lxc_mounts_escape_path(device->target + 1);

    g_autoptr(GString) entry = g_string_new(NULL);
    g_string_printf(entry, "%s %s none bind,create=file%s", from, to,
                    device->optional ? ",optional" : "");
    append_option(entry, ",x-name=", device->name);
    append_option(entry, ",x-mapping=", device->mapping);
    append_option(entry, ",x-id=", device->id);
    append_option(entry, ",x-mode=", device->mode);
    if (device->uid || device->gid)
        g_string_append_printf(entry, ",x-uid=%d,x-gid=%d", (int)device->uid, (int)device->gid);
    append_option(entry, ",x-readonly=", device->readonly ? "1" : NULL);
    lxc_config_add(config, LXC_MOUNT_KEY, g_string_append(entry, " 0 0")->str);

    /* Add allow rules only if the configuration restricts devices, as common.conf does. */
    gboolean listed = !spec->unprivileged && (strstr(config->str, "/common.conf\n") ||
                                              strstr(config->str, ".devices.deny"));
    for (const char *const *key = rule_keys; rule && listed && *key; key++)
        lxc_config_add(config, *key, rule);
}

static void remove_device(GString *config, const char *entry, const GuestDeviceSpec *device)
{
    g_autofree char *rule = format_cgroup_rule(device);
    lxc_config_remove_key(config, LXC_MOUNT_KEY, entry);
    for (const char *const *key = rule_keys; rule && *key; key++)
        lxc_config_remove_key(config, *key, rule);
}

void lxc_devices_write(GString *config, const GuestSpec *old, const GuestSpec *spec)
{
    g_auto(GStrv) entries = lxc_config_find_all(config->str, LXC_MOUNT_KEY);
    g_autoptr(GuestSpec) there = guest_spec_new(GUEST_KIND_CT);
    lxc_devices_read(entries, there);

    const GuestDeviceSpec *before = there->devices;
    for (char **entry = entries; *entry; entry++) {
        if (is_fuse(*entry) && !spec->fuse)
            lxc_config_remove_key(config, LXC_MOUNT_KEY, *entry);
        if (!before || !lxc_mount_entry_is_device(*entry) || is_fuse(*entry))
            continue;
        if (guest_device_differs(before, guest_spec_find_device(spec, before->name)))
            remove_device(config, *entry, before);
        before = before->next;
    }

    if (spec->fuse && !old->fuse)
        lxc_config_add(config, LXC_MOUNT_KEY, FUSE_ENTRY);
    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next)
        if (guest_device_differs(guest_spec_find_device(there, device->name), device))
            add_device_to_config(config, spec, device);
}
