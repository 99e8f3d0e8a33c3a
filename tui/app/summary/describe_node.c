#include "tui/app/summary/describe_node.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/model/units.h"

#include <math.h>

enum { CORES_A_LINE = 3, CORE_BAR = 8, USE_BAR = 10 };

static void show_node_cpu_details(Page *page, const json_t *node)
{
    const json_t *cores = json_object_get(node, "cores");
    g_autofree char *model = page_format_value(node, "cpu_model");
    double sockets = page_json_number_or_nan(node, "sockets"),
           real = page_json_number_or_nan(node, "physical_cores");
    double threads = page_json_number_or_nan(node, "cpus"),
           waits = page_json_number_or_nan(node, "iowait");

    page_add_section_heading(page, "Processor");
    page_add_label_and_value(page, "Model", model);
    if (!isnan(sockets) && !isnan(real) && !isnan(threads))
        page_add_field_printf(page, "Made of", "sockets %.0f, cores %.0f, threads %.0f",
                              sockets, real, threads);
    if (!isnan(waits))
        page_add_field_printf(page, "I/O wait", "%.1f%%", waits);

    g_autoptr(GString) line = g_string_new(NULL);
    JSON_EACH (core, cores) {
        size_t i = EACH_INDEX(core);
        g_autofree char *bar = page_format_usage_bar(
            page, CORE_BAR, json_is_number(core) ? json_number_value(core) : NAN);
        g_string_append_printf(line, "%3zu  %-*s  ", i, CORE_BAR + 5, bar ? bar : "-");
        if ((i + 1) % CORES_A_LINE == 0 || i + 1 == json_array_size(cores)) {
            page_add_line(page, ROLE_TEXT, line->str);
            g_string_truncate(line, 0);
        }
    }
}

static char *format_rate(const json_t *rates, const char *key)
{
    char text[32];
    units_format_byte_rate(page_json_number_or_nan(rates, key), text, sizeof text);
    return g_strcmp0(text, "-") == 0 ? NULL : g_strdup(text);
}

static void show_disk_table(Page *page, const json_t *node)
{
    static const char *const titles[] = {"Disk",   ">Size", ">Read/s", ">Write/s", ">Ops/s",
                                         ">Busy%", "Kind",  "Model",   "Serial",   NULL};
    TextTable *table = text_table_new(titles);
    page_add_section_heading(page, "Disks");

    JSON_EACH (disk, json_object_get(node, "disks")) {
        const json_t *rates = wire_array_find(json_object_get(node, "disk_rates"), "name",
                                              wire_get_string(disk, "name", NULL));
        text_table_add_cell(table, page_format_value(disk, "name"));
        text_table_add_cell(table, page_format_bytes(disk, "size"));
        text_table_add_cell(table, format_rate(rates, "read"));
        text_table_add_cell(table, format_rate(rates, "write"));
        text_table_add_cells_from_json(table, rates, "ops busy");
        text_table_add_cell(
            table,
            g_strconcat(
                json_is_true(json_object_get(disk, "rotational")) ? "rotating" : "solid",
                json_is_true(json_object_get(disk, "removable")) ? ", removable" : "",
                json_is_true(json_object_get(disk, "read_only")) ? ", read only" : "", NULL));
        text_table_add_cells_from_json(table, disk, "model serial");
    }
    page_add_table(page, table);
}

static void show_filesystem_table(Page *page, const json_t *node)
{
    static const char *const titles[] = {"Use",   ">Size", ">Free",  "Type",
                                         "State", "Path",  "Source", NULL};
    TextTable *table = text_table_new(titles);
    page_add_section_heading(page, "File systems");

    JSON_EACH (one, node_show_result(node).filesystems) {
        double total = page_json_number_or_nan(one, "total"),
               used = page_json_number_or_nan(one, "used");
        double since = page_json_number_or_nan(one, "silent");
        text_table_add_cell(
            table, page_format_usage_bar(page, USE_BAR, total > 0 ? 100 * used / total : NAN));
        text_table_add_cell(table, page_format_bytes(one, "total"));
        text_table_add_cell(table, page_format_bytes(one, "available"));
        text_table_add_cell(table, page_format_value(one, "type"));
        text_table_add_cell(
            table, !isnan(since) ? g_strdup_printf("no answer for %s", UNITS_DURATION(since))
                   : json_is_true(json_object_get(one, "read_only")) ? g_strdup("read only")
                                                                     : NULL);
        text_table_add_cells_from_json(table, one, "path source");
    }
    page_add_table(page, table);
}

static void show_software_versions(Page *page, const json_t *node)
{
    static const struct {
        const char *key, *label;
    } words[] = {{"system", "System"},   {"kernel", "Kernel"}, {"agent", "Agent"},
                 {"libvirt", "libvirt"}, {"qemu", "QEMU"},     {"lxc", "LXC"}};

    page_add_section_heading(page, "Programs");
    for (size_t w = 0; w < G_N_ELEMENTS(words); w++) {
        g_autofree char *word = page_format_value(node, words[w].key);
        page_add_label_and_value(page, words[w].label, word);
    }

    g_autofree char *reason = page_format_value(node, "kvm_reason");
    bool kvm = node_item(node).kvm;
    page_add_styled_field(page, kvm ? ROLE_TEXT : ROLE_WARNING, "KVM",
                          kvm ? "available" : reason);

    JSON_EACH (driver, node_item(node).drivers) {
        const char *state = wire_get_string(driver, "state", "-");
        const char *cause = wire_get_string(driver, "reason", NULL);
        g_autofree char *since = page_format_json_timestamp(driver, "since");
        g_autofree char *label =
            g_strdup_printf("Driver %s", wire_get_string(driver, "name", "?"));
        g_autofree char *text = g_strdup_printf("%s since %s%s%s", state, since ? since : "-",
                                                cause ? ": " : "", cause ? cause : "");
        page_add_styled_field(page, g_str_equal(state, "ok") ? ROLE_TEXT : ROLE_WARNING, label,
                              text);
    }

    g_autofree char *source = page_format_value(node, "time_source");
    page_add_field_printf(page, "Clock", "%s%s%s",
                          json_is_true(json_object_get(node, "time_synchronised"))
                              ? "synchronised"
                              : "not known to be synchronised",
                          source ? ", says " : "", source ? source : "");

    double updates = page_json_number_or_nan(node, "updates");
    if (!isnan(updates))
        page_add_field_printf(page, "Updates", "%.0f available", updates);
}

void describe_node_hardware(Page *page, const json_t *node)
{
    show_node_cpu_details(page, node);
    show_disk_table(page, node);
    show_filesystem_table(page, node);
    show_software_versions(page, node);
}
