#include "backend/guest/lxc/observe/describe.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/backup/snapshots.h"
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/network/nics.h"
#include "backend/guest/lxc/observe/inspect.h"
#include "backend/guest/lxc/process.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/wire/message.h"

#include <string.h>

enum { PROCESSES_MAX = 4096, COMMENT_MAX = 4096 };

static void set_json_member_or_null(json_t *object, const char *key, json_t *value)
{
    (void)json_object_set_new(object, key, value ? value : json_null());
}

/* Sets `key` of the JSON object to value, or to null if value is 0. */
static void set_integer_or_null(json_t *object, const char *key, guint64 value)
{
    set_json_member_or_null(object, key, value ? json_integer((json_int_t)value) : NULL);
}

static json_t *counter_or_null(guint64 value)
{
    return value == LXC_COUNTER_UNKNOWN ? json_null() : json_integer((json_int_t)value);
}

static void copy_config_item_to_json(json_t *object, const char *key, LxcHandle *handle,
                                     const char *item)
{
    g_autofree char *value = lxc_get_config_item(handle, item);
    wire_set_string(object, key, value);
}

static void copy_config_integer_to_json(json_t *object, const char *key, LxcHandle *handle,
                                        const char *item)
{
    g_autofree char *value = lxc_get_config_item(handle, item);
    gint64 number;
    gboolean is =
        value && g_ascii_string_to_signed(value, 10, G_MININT64, G_MAXINT64, &number, NULL);
    set_json_member_or_null(object, key, is ? json_integer(number) : NULL);
}

/* ---- configuration ---- */

/* Reads the backing type from the file, since liblxc strips it from a path such as
 * "overlay:LOWER:UPPER". */
static void describe_rootfs(json_t *object, const char *native, LxcHandle *handle)
{
    g_autofree char *path = lxc_get_config_item(handle, "lxc.rootfs.path");
    g_autofree char *text = lxc_config_load(native, NULL);
    g_autofree char *written = text ? lxc_config_find(text, "lxc.rootfs.path") : NULL;
    const char *colon = written && *written != '/' ? strchr(written, ':') : NULL;
    g_autofree char *backing = colon ? g_strndup(written, (gsize)(colon - written)) : NULL;

    wire_set_string(object, "rootfs_path", path);
    wire_set_string(object, "rootfs_backing", backing ? backing : path ? "dir" : NULL);
}

static json_t *describe_idmap(const char *text)
{
    json_t *array = json_array();
    SPLIT_EACH (line, text, "\n") {
        g_auto(GStrv) words = g_strsplit(g_strstrip(line), " ", -1);
        if (g_strv_length(words) != 4)
            continue;

        (void)json_array_append_new(
            array, json_pack("{s:o, s:I, s:I, s:I}", "type", wire_json_string_new(words[0]),
                             "inside", (json_int_t)g_ascii_strtoll(words[1], NULL, 10),
                             "outside", (json_int_t)g_ascii_strtoll(words[2], NULL, 10),
                             "count", (json_int_t)g_ascii_strtoll(words[3], NULL, 10)));
    }
    return array;
}

static json_t *describe_mounts(LxcHandle *handle)
{
    json_t *array = json_array();
    g_autofree char *text = lxc_get_config_item(handle, "lxc.mount.entry");
    SPLIT_EACH (line, text, "\n") {
        g_auto(GStrv) words = lxc_config_split_value(g_strstrip(line));
        if (g_strv_length(words) < 4)
            continue;

        (void)json_array_append_new(
            array,
            json_pack("{s:o, s:o, s:o, s:o}", "source", wire_json_string_new(words[0]),
                      "target", wire_json_string_new(words[1]), "type",
                      wire_json_string_new(words[2]), "options",
                      wire_json_string_new(lxc_mounts_has_password(words[3]) ? WIRE_REDACTED
                                                                             : words[3])));
    }
    return array;
}

/* Returns 0 if there is no limit. */
static guint64 read_cgroup_limit(LxcHandle *handle, const char *controller, const char *v1,
                                 const char *v2)
{
    g_autofree char *value = lxc_inspect_cgroup_limit(handle, controller, v1, v2);
    return lxc_cgroup_parse_size(value);
}

static void describe_cgroup_limits(json_t *object, LxcHandle *handle)
{
    gboolean v1 = lxc_cgroup_is_v1("memory");
    guint64 memory = lxc_inspect_memory_limit(handle);
    guint64 swap =
        read_cgroup_limit(handle, "memory", "memory.memsw.limit_in_bytes", "memory.swap.max");

    wire_set_string(object, "cgroup", v1 ? "v1" : "v2");
    set_integer_or_null(object, "memory_max", memory);
    /* cgroup v1 limits the sum of memory and swap. */
    if (v1 && swap && swap >= memory)
        wire_set_integer(object, "swap_max", (gint64)(swap - memory));
    else
        set_integer_or_null(object, "swap_max", swap);

    wire_set_integer(object, "vcpus", lxc_inspect_cpu_count(handle));
    double quota = lxc_inspect_cpu_quota(handle);
    set_json_member_or_null(object, "cpu_quota", quota > 0 ? json_real(quota) : NULL);
    set_integer_or_null(object, lxc_cgroup_is_v1("cpu") ? "cpu_shares" : "cpu_weight",
                        read_cgroup_limit(handle, "cpu", "cpu.shares", "cpu.weight"));
    g_autofree char *cpuset =
        lxc_inspect_cgroup_limit(handle, "cpuset", "cpuset.cpus", "cpuset.cpus");
    wire_set_string(object, "cpuset", cpuset);

    set_integer_or_null(object, "processes_max",
                        read_cgroup_limit(handle, "pids", "pids.max", "pids.max"));
}

static void add_container_config_to_json(json_t *object, const char *native, LxcHandle *handle)
{
    copy_config_item_to_json(object, "arch", handle, "lxc.arch");
    copy_config_item_to_json(object, "hostname", handle, "lxc.uts.name");
    describe_rootfs(object, native, handle);

    g_autofree char *map = lxc_get_config_item(handle, "lxc.idmap");
    wire_set_boolean(object, "privileged", !map);
    set_json_member_or_null(object, "idmap", describe_idmap(map));

    g_autofree char *autostart = lxc_get_config_item(handle, "lxc.start.auto");
    wire_set_boolean(object, "autostart", g_strcmp0(autostart, "1") == 0);
    copy_config_integer_to_json(object, "autostart_delay", handle, "lxc.start.delay");
    copy_config_integer_to_json(object, "autostart_order", handle, "lxc.start.order");

    g_autofree char *groups = lxc_get_config_item(handle, "lxc.group");
    g_auto(GStrv) list = g_strsplit(groups ? groups : "", "\n", -1);
    set_json_member_or_null(object, "groups", wire_array_from_strv(list));

    describe_cgroup_limits(object, handle);
    set_json_member_or_null(object, "mounts", describe_mounts(handle));
}

/* ---- network ---- */

static json_t *host_interface_name(LxcHandle *handle, int index,
                                   const LxcInspection *inspection)
{
    if (inspection->init <= 0)
        return json_null();

    g_autoptr(GuestSpec) changed = guest_spec_new(GUEST_KIND_CT);
    lxc_nics_merge_hotplugged(inspection->summary->native, inspection->init, changed);
    const GuestNicSpec *nic = guest_spec_nic(changed, index);
    if (nic)
        return wire_json_string_new(nic->tap);

    g_autofree char *key = g_strdup_printf("lxc.net.%d.veth.pair", index);
    g_autofree char *name = handle->get_running_config_item(handle, key);
    return wire_json_string_new(name);
}

static void add_interface_state(json_t *object, const GArray *interfaces, const char *name)
{
    ARRAY_EACH (const LxcNetInterface, live, interfaces) {
        if (strcmp(live->name, name) != 0)
            continue;

        if (*live->mac)
            set_json_member_or_null(object, "mac", json_string(live->mac));
        wire_set_boolean(object, "up", live->up);
        wire_set_integer(object, "mtu", live->mtu);
        set_json_member_or_null(object, "addresses", wire_array_from_strv(live->addresses));
        wire_set_integer(object, "bytes_in", (json_int_t)live->in);
        wire_set_integer(object, "bytes_out", (json_int_t)live->out);
    }
}

static json_t *describe_networks(LxcHandle *handle, const LxcInspection *inspection)
{
    static const char *const configured[] = {"ipv4.address", "ipv6.address"};
    json_t *array = json_array();
    g_autoptr(GArray) live = inspection->net ? lxc_net_interfaces(inspection->net) : NULL;
    g_auto(GStrv) names = lxc_inspect_interfaces(handle);
    char **name = names;

    for (int i = 0; i < GUEST_NICS_MAX; i++) {
        g_autofree char *type = lxc_inspect_get_nic_setting(handle, i, "type");
        if (!type)
            continue;

        gboolean has_interface = !text_is_any(type, "empty", "none");
        const char *inside = has_interface && *name ? *name++ : NULL;
        g_autofree char *link = lxc_inspect_get_nic_setting(handle, i, "link"),
                        *mac = lxc_inspect_get_nic_setting(handle, i, "hwaddr");

        json_t *addresses = json_array();
        for (gsize k = 0; k < G_N_ELEMENTS(configured); k++) {
            g_autofree char *text = lxc_inspect_get_nic_setting(handle, i, configured[k]);
            SPLIT_EACH (line, text, "\n")
                wire_array_add(addresses, line);
        }

        json_t *object =
            json_pack("{s:o, s:o, s:o, s:o, s:n, s:n, s:n, s:o, s:o, s:n, s:n}", "name",
                      wire_json_string_new(inside), "type", wire_json_string_new(type), "link",
                      wire_json_string_new(link), "mac", wire_json_string_new(mac), "up", "mtu",
                      "addresses", "configured_addresses", addresses, "host_interface",
                      host_interface_name(handle, i, inspection), "bytes_in", "bytes_out");
        if (inside)
            add_interface_state(object, live, inside);
        (void)json_array_append_new(array, object);
    }
    return array;
}

/* ---- processes ---- */

static void count_processes(json_t *object, pid_t init)
{
    g_autofree char *directory = init > 0 ? lxc_cgroup_directory(init, "freezer") : NULL;
    g_autoptr(GArray) pids = lxc_process_list(directory, PROCESSES_MAX);
    wire_set_integer(object, "processes_count", pids->len);
}

/* ---- snapshots ---- */

static json_t *read_comment(const char *path)
{
    char text[COMMENT_MAX];
    FILE *file = path ? fopen(path, "re") : NULL;
    if (!file)
        return json_null();

    gsize length = fread(text, 1, sizeof text - 1, file);
    (void)fclose(file);
    text[length] = '\0';
    return wire_json_string_new(g_strstrip(text));
}

/* liblxc writes the time as 2026:11:23 06:44:12, local. */
static json_t *parse_snapshot_time(const char *text)
{
    if (!text || strlen(text) < 19)
        return json_null();

    g_autofree char *standard = g_strndup(text, 19);
    standard[4] = standard[7] = '-';
    standard[10] = 'T';

    g_autoptr(GTimeZone) here = g_time_zone_new_local();
    g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(standard, here);
    return time ? json_integer(g_date_time_to_unix(time)) : json_null();
}

static json_t *describe_snapshot(const char *native, const char *name)
{
    g_autofree char *place = g_build_filename(native, "snaps", name, NULL);
    g_autofree char *comment = g_build_filename(place, "comment", NULL);
    g_autofree char *time = io_read_text("%s/ts", place);
    g_autofree char *parent = lxc_snapshot_parent(place);
    g_autofree char *current = lxc_snapshot_parent(native);

    json_t *snapshot = json_object();
    wire_set_string(snapshot, "name", name);
    json_object_set_new(snapshot, "created", parse_snapshot_time(time));
    json_object_set_new(snapshot, "description", read_comment(comment));
    wire_set_nonempty_string(snapshot, "parent", parent);
    wire_set_boolean(snapshot, "current", g_strcmp0(current, name) == 0);
    guest_snapshot_decode_marks(snapshot);
    return snapshot;
}

json_t *lxc_list_snapshots(const GuestSettings *settings, const char *native, GError **error)
{
    if (!lxc_check_container_path(settings, native, error))
        return NULL;

    g_autoptr(GPtrArray) names = lxc_snapshot_names(native, error);
    if (!names)
        return NULL;

    json_t *snapshots = json_array();
    PTR_EACH (const char, name, names) {
        g_autofree char *config = g_build_filename(native, "snaps", name, "config", NULL);
        const gboolean is_whole = g_file_test(config, G_FILE_TEST_EXISTS);

        json_t *snapshot = describe_snapshot(native, name);
        wire_set_string(snapshot, "state", is_whole ? "disks" : GUEST_SNAPSHOT_INCOMPLETE);
        json_array_append_new(snapshots, snapshot);
    }
    return snapshots;
}

static json_t *describe_snapshots(const char *native, LxcHandle *handle)
{
    json_t *array = json_array();
    struct lxc_snapshot *list = NULL;
    int count = handle->snapshot_list(handle, &list);
    for (int i = 0; i < count; i++) {
        json_array_append_new(array, describe_snapshot(native, list[i].name));
        list[i].free(&list[i]);
    }
    free(list); /* allocated by liblxc */
    return array;
}

/* ---- the whole description ---- */

/* Returns NULL if the kernel does not account for swap. */
static json_t *read_swap_usage(pid_t init)
{
    gboolean v1 = lxc_cgroup_is_v1("memory");
    g_autofree char *group = lxc_cgroup_directory(init, "memory");
    g_autofree char *text =
        group ? io_read_text("%s/%s", group, v1 ? "memory.stat" : "memory.swap.current") : NULL;
    if (!text)
        return NULL;
    return counter_or_null(v1 ? lxc_cgroup_find_value(text, "total_swap")
                              : lxc_cgroup_parse_number(text));
}

static void add_container_status_fields(json_t *object, const LxcInspection *inspection)
{
    const GuestSummary *summary = inspection->summary;
    set_json_member_or_null(object, "kind", json_string(guest_kind_name(summary->kind)));
    wire_set_string(object, "native", summary->native);
    wire_set_string(object, "name", summary->name);
    set_json_member_or_null(object, "state", json_string(guest_state_name(summary->state)));
    wire_set_string(object, "reason", summary->reason);

    set_integer_or_null(object, "started", (guint64)summary->started);
    const gint64 uptime = MAX(wire_now_unix_seconds() - summary->started, 0);
    set_json_member_or_null(object, "uptime", summary->started ? json_integer(uptime) : NULL);
    set_integer_or_null(object, "init_pid", (guint64)inspection->init);
    set_integer_or_null(object, "monitor_pid", (guint64)inspection->monitor);

    LxcCounters counters = {.memory = LXC_COUNTER_UNKNOWN, .rss = LXC_COUNTER_UNKNOWN};
    if (inspection->cgroup)
        lxc_cgroup_read(inspection->cgroup, &counters);
    if (counters.memory != LXC_COUNTER_UNKNOWN && counters.cache != LXC_COUNTER_UNKNOWN)
        counters.memory -= MIN(counters.cache, counters.memory);
    set_json_member_or_null(object, "memory_used", counter_or_null(counters.memory));
    set_json_member_or_null(object, "swap_used",
                            inspection->init ? read_swap_usage(inspection->init)
                                             : json_integer(0));
    set_json_member_or_null(object, "memory_rss", counter_or_null(counters.rss));
}

json_t *lxc_describe(const GuestSettings *settings, const char *native, GError **error)
{
    if (!lxc_check_container_path(settings, native, error))
        return NULL;
    g_autoptr(LxcInspection) inspection = lxc_inspect(native, error);
    if (!inspection)
        return NULL;
    g_autoptr(LxcHandle) handle = lxc_open_container_handle(native, error);
    if (!handle)
        return NULL;

    json_t *object = json_object();
    add_container_status_fields(object, inspection);
    wire_set_string(object, "lxcpath", handle->config_path);
    wire_set_string_printf(object, "config_file", "%s/config", native);
    add_container_config_to_json(object, native, handle);
    set_json_member_or_null(object, "networks", describe_networks(handle, inspection));
    count_processes(object, inspection->init);
    set_json_member_or_null(object, "snapshots", describe_snapshots(native, handle));
    set_json_member_or_null(object, "definition_format", json_string("lxc"));
    return object;
}

/* Ignores `saved`: a container has only one definition. */
char *lxc_get_definition(const GuestSettings *settings, const char *native, gboolean saved,
                         GError **error)
{
    if (!lxc_check_container_path(settings, native, error))
        return NULL;
    char *text = lxc_config_load(native, error);
    if (!text && error && wire_error_code(*error) != WIRE_ERROR_NOT_FOUND)
        g_prefix_error(error, "container '%s': ", lxc_native_name(native));
    return text;
}
