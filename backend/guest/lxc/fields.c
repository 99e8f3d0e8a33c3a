#include "backend/guest/lxc/fields.h"

#include "backend/guest/fields.h"
#include "backend/guest/lxc/cgroup.h"
#include "backend/guest/lxc/config.h"
#include "backend/guest/lxc/cpuset.h"
#include "backend/wire/message.h"

#include <string.h>
#include <unistd.h>

enum { PERIOD = 100000 /* microseconds, of a limit of processors */ };

typedef struct {
    const char *name;
    void (*put)(GString *config, const json_t *fields, const json_t *value);
    json_t *(*read)(const char *value);
    const char *v1, *v2; /* the key that it stands in */
} LxcField;

/* On the line that sets it already, or on a new one. */
static void line(GString *config, const char *key, const char *format, ...) G_GNUC_PRINTF(3, 4);
static void line(GString *config, const char *key, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    g_autofree char *value = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    g_autofree char *text = lxc_config_set(config->str, key, value);
    g_string_assign(config, text);
}

static gint64 number_of(const json_t *value)
{
    return (gint64)json_integer_value(value);
}

/* Of version 1 there is a limit of memory and swap together: it goes up and down with this. */
static void shift_sum(GString *config, const char *memory_key, gint64 memory)
{
    static const char key[] = "lxc.cgroup.memory.memsw.limit_in_bytes";
    g_autofree char *sum = lxc_config_find(config->str, key);
    g_autofree char *before = lxc_config_find(config->str, memory_key);
    gint64 swap = (gint64)lxc_cgroup_parse_size(sum) - (gint64)lxc_cgroup_parse_size(before);
    if (sum && before)
        line(config, key, "%" G_GINT64_FORMAT, memory + MAX(swap, 0));
}

static void put_memory(GString *config, const json_t *fields, const json_t *value)
{
    gboolean first = lxc_cgroup_is_v1("memory");
    const char *key = first ? "lxc.cgroup.memory.limit_in_bytes" : "lxc.cgroup2.memory.max";
    if (first)
        shift_sum(config, key, number_of(value));
    line(config, key, "%" G_GINT64_FORMAT, number_of(value));
}

/* Version 1 counts memory and swap together, where the kernel counts swap at all. */
static void put_swap(GString *config, const json_t *fields, const json_t *value)
{
    gint64 memory = wire_get_integer(fields, "memory", 0);
    if (!lxc_cgroup_is_v1("memory"))
        line(config, "lxc.cgroup2.memory.swap.max", "%" G_GINT64_FORMAT, number_of(value));
    else if (access("/sys/fs/cgroup/memory/memory.memsw.limit_in_bytes", F_OK) == 0)
        line(config, "lxc.cgroup.memory.memsw.limit_in_bytes", "%" G_GINT64_FORMAT,
             memory + number_of(value));
}

static void put_cpulimit(GString *config, const json_t *fields, const json_t *value)
{
    gint64 quota = number_of(value) * PERIOD;
    const char *key =
        lxc_cgroup_is_v1("cpu") ? "lxc.cgroup.cpu.cfs_quota_us" : "lxc.cgroup2.cpu.max";
    g_autofree char *now = lxc_config_find(config->str, key);
    if (!quota && !now)
        return;
    if (lxc_cgroup_is_v1("cpu"))
        line(config, "lxc.cgroup.cpu.cfs_quota_us", "%" G_GINT64_FORMAT, quota ? quota : -1);
    else if (!quota)
        line(config, "lxc.cgroup2.cpu.max", "max %d", PERIOD);
    else
        line(config, "lxc.cgroup2.cpu.max", "%" G_GINT64_FORMAT " %d", quota, PERIOD);
}

static void put_cpuunits(GString *config, const json_t *fields, const json_t *value)
{
    const char *key =
        lxc_cgroup_is_v1("cpu") ? "lxc.cgroup.cpu.shares" : "lxc.cgroup2.cpu.weight";
    g_autofree char *now = lxc_config_find(config->str, key);
    if (number_of(value) == 100 && !now)
        return;
    if (lxc_cgroup_is_v1("cpu"))
        line(config, "lxc.cgroup.cpu.shares", "%" G_GINT64_FORMAT,
             MAX(2, number_of(value) * 1024 / 100));
    else
        line(config, "lxc.cgroup2.cpu.weight", "%" G_GINT64_FORMAT, number_of(value));
}

static void put_onboot(GString *config, const json_t *fields, const json_t *value)
{
    line(config, "lxc.start.auto", "%d", json_is_true(value));
}

static void put_nesting(GString *config, const json_t *fields, const json_t *value)
{
    line(config, "lxc.apparmor.profile", "generated");
    line(config, "lxc.apparmor.allow_nesting", "%d", json_is_true(value));
}

/* ---- what a configuration says ---- */

static json_t *read_bytes(const char *value)
{
    guint64 bytes = lxc_cgroup_parse_size(value);
    return bytes ? json_integer((json_int_t)bytes) : NULL;
}

static json_t *read_number(const char *value)
{
    gint64 number;
    return g_ascii_string_to_signed(value, 10, 0, G_MAXINT64, &number, NULL)
               ? json_integer(number)
               : NULL;
}

static json_t *read_text(const char *value)
{
    return wire_string(value);
}

static json_t *read_switch(const char *value)
{
    return json_boolean(strcmp(value, "1") == 0);
}

static json_t *read_quota(const char *value)
{
    gint64 quota = g_ascii_strtoll(value, NULL, 10);
    return json_integer(MAX(quota, 0) / PERIOD);
}

static json_t *read_shares(const char *value)
{
    return json_integer((g_ascii_strtoll(value, NULL, 10) * 100 + 512) / 1024);
}

/* In the order in which they are put. Of two keys the one of this node's control groups counts.
 */
static const LxcField rows[] = {
    {"memory", put_memory, read_bytes, "lxc.cgroup.memory.limit_in_bytes",
     "lxc.cgroup2.memory.max"},
    {"swap", put_swap, read_bytes, NULL, "lxc.cgroup2.memory.swap.max"},
    {"cpulimit", put_cpulimit, read_quota, "lxc.cgroup.cpu.cfs_quota_us",
     "lxc.cgroup2.cpu.max"},
    {"cpuunits", put_cpuunits, read_shares, "lxc.cgroup.cpu.shares", NULL},
    {"cpuunits", NULL, read_number, NULL, "lxc.cgroup2.cpu.weight"},
    {"onboot", put_onboot, read_switch, "lxc.start.auto", "lxc.start.auto"},
    {"nesting", put_nesting, read_switch, "lxc.apparmor.allow_nesting",
     "lxc.apparmor.allow_nesting"},
};

/* ---- network cards ---- */

/* The key stands behind lxc.net.NUMBER. */
static const struct {
    const char *name, *key;
    json_t *(*read)(const char *value);
} card_rows[] = {
    {"bridge", "link", read_text},
    {"mac", "hwaddr", read_text},
    {"mtu", "mtu", read_number},
    {"vlan", "veth.vlan.id", read_number},
};

static void drop_lines(GString *config, const char *prefix)
{
    g_auto(GStrv) lines = g_strsplit(config->str, "\n", -1);
    g_string_truncate(config, 0);
    for (char **one = lines; *one; one++)
        if (!g_str_has_prefix(*one + strspn(*one, " \t"), prefix))
            g_string_append_printf(config, one[1] ? "%s\n" : "%s", *one);
}

void lxc_fields_put_card(GString *config, int card, const char *key, const char *value)
{
    g_autofree char *whole = g_strdup_printf("lxc.net.%d.%s", card, key);
    if (value)
        line(config, whole, "%s", value);
    else
        drop_lines(config, whole);
}

static void make_card(GString *config, int card)
{
    g_autofree char *key = g_strdup_printf("lxc.net.%d.link", card);
    g_autofree char *link = lxc_config_find(config->str, key);
    g_autofree char *name = g_strdup_printf("eth%d", card), *mac = guest_mac_new();
    if (link)
        return;
    lxc_fields_put_card(config, card, "type", "veth");
    lxc_fields_put_card(config, card, "flags", "up");
    lxc_fields_put_card(config, card, "name", name);
    lxc_fields_put_card(config, card, "hwaddr", mac);
}

static void put_card(GString *config, int card, const json_t *changes)
{
    if (guest_fields_remove_card(changes, card)) {
        lxc_fields_put_card(config, card, "", NULL);
        if (card == 0)
            lxc_fields_put_card(config, card, "type", "empty");
        return;
    }
    if (json_object_get(changes, guest_field_of_card(card, "bridge")))
        make_card(config, card);
    for (size_t i = 0; i < G_N_ELEMENTS(card_rows); i++) {
        const json_t *value =
            json_object_get(changes, guest_field_of_card(card, card_rows[i].name));
        g_autofree char *text = json_is_integer(value) ? json_dumps(value, JSON_ENCODE_ANY)
                                                       : g_strdup(json_string_value(value));
        if (value)
            lxc_fields_put_card(config, card, card_rows[i].key, text);
    }
}

void lxc_fields_read_cards(LxcFieldsFind find, gpointer user, json_t *fields)
{
    for (int card = 0; card < GUEST_CARDS_MAX; card++)
        for (size_t i = 0; i < G_N_ELEMENTS(card_rows); i++) {
            const char *name = guest_field_of_card(card, card_rows[i].name);
            g_autofree char *key = g_strdup_printf("lxc.net.%d.%s", card, card_rows[i].key);
            gboolean there =
                i == 0 || json_object_get(fields, guest_field_of_card(card, "bridge"));
            g_autofree char *value = there ? find(key, user) : NULL;
            (void)json_object_del(fields, name);
            if (value && *value && strcmp(value, "0") != 0)
                json_object_set_new(fields, name, card_rows[i].read(value));
        }
    if (!json_object_get(fields, "bridge"))
        json_object_set_new(fields, "bridge", json_string("none"));
}

/* ---- what the system inside was told ---- */

/* A comment, in JSON. */
#define INSIDE "gantry.inside"

gboolean lxc_field_is_of_network(const char *name)
{
    return guest_field_is_address(name) || strcmp(guest_field_base(name), "nameserver") == 0 ||
           strcmp(guest_field_base(name), "searchdomain") == 0;
}

static json_t *read_inside(const char *config)
{
    g_autofree char *text = lxc_comment_find(config, INSIDE);
    g_autoptr(json_t) inside = text ? json_loads(text, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    return json_is_object(inside) ? json_incref(inside) : json_object();
}

static void put_inside(GString *config, const json_t *changes)
{
    g_autoptr(json_t) inside = read_inside(config->str);
    const char *name;
    json_t *value;
    void *next;
    guest_fields_merge(inside, changes);
    json_object_foreach_safe(inside, next, name, value)
    {
        if (!lxc_field_is_of_network(name) ||
            (guest_field_is_address(name) &&
             guest_fields_remove_card(changes, guest_field_card(name))))
            (void)json_object_del(inside, name);
    }
    g_autofree char *text = json_dumps(inside, JSON_SORT_KEYS);
    lxc_comment_set(config, INSIDE, json_object_size(inside) > 0 ? text : NULL);
}

/* ---- all of them ---- */

void lxc_fields_put(GString *config, const char *name, const json_t *changes, const json_t *all)
{
    int cores = (int)wire_get_integer(changes, "cores", 0);
    if (cores > 0) {
        LxcCpus cpus;
        lxc_cpus_read(&cpus, name);
        lxc_cpuset_assign(config, cores, &cpus);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const json_t *value = json_object_get(changes, rows[i].name);
        if (value && rows[i].put)
            rows[i].put(config, all, value);
    }
    for (int card = 0; card < GUEST_CARDS_MAX; card++)
        put_card(config, card, changes);
    put_inside(config, changes);
}

static char *find_in_text(const char *key, gpointer config)
{
    return lxc_config_find(config, key);
}

json_t *lxc_fields_read(const char *config)
{
    json_t *fields = json_object();
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const char *key = lxc_cgroup_is_v1("memory") ? rows[i].v1 : rows[i].v2;
        g_autofree char *value = key ? lxc_config_find(config, key) : NULL;
        json_t *read = value && *value ? rows[i].read(value) : NULL;
        if (read)
            json_object_set_new(fields, rows[i].name, read);
    }
    int cores = lxc_cpuset_cores(config);
    if (cores > 0)
        json_object_set_new(fields, "cores", json_integer(cores));
    lxc_fields_read_cards(find_in_text, (gpointer)(gintptr)config, fields);
    (void)json_object_update_missing_new(fields, read_inside(config));
    return fields;
}

gboolean lxc_field_is_of_card(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(card_rows); i++)
        if (strcmp(card_rows[i].name, guest_field_base(name)) == 0)
            return TRUE;
    return guest_field_is_address(name);
}

gboolean lxc_field_known(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++)
        if (strcmp(rows[i].name, name) == 0)
            return TRUE;
    return lxc_field_is_of_card(name) || lxc_field_is_of_network(name) ||
           strcmp(name, "cores") == 0 || strcmp(name, "password") == 0 ||
           strcmp(name, "sshkeys") == 0;
}
