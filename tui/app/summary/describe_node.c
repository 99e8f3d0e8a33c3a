#include "tui/app/summary/describe_node.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/model/units.h"

#include <math.h>

enum { CORES_A_LINE = 3, CORE_BAR = 8, USE_BAR = 10 };

static void show_node_cpu_details(Page *page, const json_t *reply)
{
    const NodeShowResult node = node_show_result(reply);
    const gint64 threads = node_item(reply).cpus;

    page_add_section_heading(page, "Processor");
    page_add_label_and_value(page, "Model", node.cpu_model);
    if (node.sockets && node.physical_cores && threads)
        page_add_field_printf(page, "Made of", "sockets %d, cores %d, threads %d",
                              (int)node.sockets, (int)node.physical_cores, (int)threads);
    if (node.given.iowait)
        page_add_field_printf(page, "I/O wait", "%.1f%%", node.iowait);

    g_autoptr(GString) line = g_string_new(NULL);
    JSON_EACH (core, node.cores) {
        size_t i = EACH_INDEX(core);
        g_autofree char *bar = page_format_usage_bar(
            page, CORE_BAR, json_is_number(core) ? json_number_value(core) : NAN);
        g_string_append_printf(line, "%3zu  %-*s  ", i, CORE_BAR + 5, bar ? bar : "-");
        if ((i + 1) % CORES_A_LINE == 0 || i + 1 == json_array_size(node.cores)) {
            page_add_line(page, ROLE_TEXT, line->str);
            g_string_truncate(line, 0);
        }
    }
}

static void add_number(TextTable *table, void (*format)(double, char *, size_t), double number)
{
    char text[UNITS_MAX];
    text_table_add_cell(table, g_strdup(units_apply_formatter(format, number, text)));
}

static void show_disk_table(Page *page, const json_t *reply)
{
    static const char *const titles[] = {"Disk",   ">Size", ">Read/s", ">Write/s", ">Ops/s",
                                         ">Busy%", "Kind",  "Model",   "Serial",   NULL};
    TextTable *table = text_table_new(titles);
    page_add_section_heading(page, "Disks");

    const NodeShowResult node = node_show_result(reply);
    WIRE_EACH (block_device_item, disk, node.disks) {
        const DiskRateItem rates =
            disk_rate_item(wire_array_find(node.disk_rates, "name", disk.name));
        text_table_add_cell(table, g_strdup(disk.name));
        add_number(table, units_format_bytes, UNITS_KNOWN(disk, size));
        add_number(table, units_format_byte_rate, UNITS_KNOWN(rates, read));
        add_number(table, units_format_byte_rate, UNITS_KNOWN(rates, write));
        add_number(table, units_format_number, UNITS_KNOWN(rates, ops));
        add_number(table, units_format_percent, UNITS_KNOWN(rates, busy));
        text_table_add_cell(table, g_strconcat(disk.rotational ? "rotating" : "solid",
                                               disk.removable ? ", removable" : "",
                                               disk.read_only ? ", read only" : "", NULL));
        text_table_add_cell(table, g_strdup(disk.model));
        text_table_add_cell(table, g_strdup(disk.serial));
    }
    page_add_table(page, table);
}

static char *describe_state(const FileSystemItem *one)
{
    if (one->given.silent)
        return g_strdup_printf("no answer for %s", UNITS_DURATION((double)one->silent));
    return one->read_only ? g_strdup("read only") : NULL;
}

static void show_filesystem_table(Page *page, const json_t *node)
{
    static const char *const titles[] = {"Use",   ">Size", ">Free",  "Type",
                                         "State", "Path",  "Source", NULL};
    TextTable *table = text_table_new(titles);
    page_add_section_heading(page, "File systems");

    WIRE_EACH (file_system_item, one, node_show_result(node).filesystems) {
        const double use =
            one.total > 0 ? 100 * UNITS_KNOWN(one, used) / (double)one.total : NAN;
        text_table_add_cell(table, page_format_usage_bar(page, USE_BAR, use));
        add_number(table, units_format_bytes, UNITS_KNOWN(one, total));
        add_number(table, units_format_bytes, UNITS_KNOWN(one, available));
        text_table_add_cell(table, g_strdup(one.type));
        text_table_add_cell(table, describe_state(&one));
        text_table_add_cell(table, g_strdup(one.path));
        text_table_add_cell(table, g_strdup(one.source));
    }
    page_add_table(page, table);
}

static void show_driver(Page *page, DriverItem driver)
{
    const char *state = WIRE_OR(driver, state, "-");
    g_autofree char *since = page_format_timestamp(driver.since);
    g_autofree char *label = g_strdup_printf("Driver %s", WIRE_OR(driver, name, "?"));
    g_autofree char *text =
        g_strdup_printf("%s since %s%s%s", state, since ? since : "-",
                        driver.reason ? ": " : "", WIRE_OR(driver, reason, ""));
    page_add_styled_field(page, g_str_equal(state, "ok") ? ROLE_TEXT : ROLE_WARNING, label,
                          text);
}

static void show_software_versions(Page *page, const json_t *reply)
{
    const NodeItem node = node_item(reply);
    const NodeShowResult details = node_show_result(reply);

    page_add_section_heading(page, "Programs");
    page_add_label_and_value(page, "System", details.system);
    page_add_label_and_value(page, "Kernel", node.kernel);
    page_add_label_and_value(page, "Agent", node.agent);
    page_add_label_and_value(page, "libvirt", node.libvirt);
    page_add_label_and_value(page, "QEMU", node.qemu);
    page_add_label_and_value(page, "LXC", node.lxc);
    page_add_styled_field(page, node.kvm ? ROLE_TEXT : ROLE_WARNING, "KVM",
                          node.kvm ? "available" : node.kvm_reason);

    WIRE_EACH (driver_item, driver, details.drivers)
        show_driver(page, driver);

    page_add_field_printf(
        page, "Clock", "%s%s%s",
        details.time_synchronised ? "synchronised" : "not known to be synchronised",
        details.time_source ? ", says " : "", WIRE_OR(details, time_source, ""));
    if (node.given.updates)
        page_add_field_printf(page, "Updates", "%d available", (int)node.updates);
}

void describe_node_hardware(Page *page, const json_t *node)
{
    show_node_cpu_details(page, node);
    show_disk_table(page, node);
    show_filesystem_table(page, node);
    show_software_versions(page, node);
}
