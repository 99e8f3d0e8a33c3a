/* The pure parts of the KVM driver: domain XML, rates, keys, image headers. The
 * two samples are what libvirt 9.0 says of one domain right after its start. */
#include "backend/guest/backup/backup.h"
#include "backend/guest/backup/restore.h"
#include "backend/guest/file.h"
#include "backend/guest/kvm/keys.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/observe/metrics.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/spec/spec.h"

#include "backend/wire/message.h"

#include <glib/gstdio.h>
#include <math.h>
#include <string.h>

#define TEST_URI  "test:///default"
#define TEST_UUID "6a1b0e9a-0000-4000-8000-0123456789ab"

static char *sample_text(const char *name)
{
    const char *root = g_getenv("SOURCE_ROOT");
    g_autofree char *path = g_build_filename(root ? root : ".", "tests/unit/data", name, NULL);
    g_autoptr(GError) error = NULL;
    char *text;
    g_assert_true(g_file_get_contents(path, &text, NULL, &error));
    return text;
}

static KvmXml *parse(const char *text)
{
    g_autoptr(GError) error = NULL;
    KvmXml *xml = kvm_xml_parse(text, strlen(text), &error);
    g_assert_no_error(error);
    return xml;
}

static KvmXml *sample(const char *name)
{
    g_autofree char *text = sample_text(name);
    return parse(text);
}

static void test_brief(void)
{
    g_autoptr(KvmXml) live = sample("domain_live.xml");
    KvmXmlSummary brief = kvm_xml_summary(live);
    g_assert_cmpint(brief.vcpus, ==, 2);
    g_assert_cmpuint(brief.memory_max, ==, 256u << 20);
    g_assert_false(brief.agent);

    g_autoptr(KvmXml) with_agent =
        parse("<domain><vcpu>3</vcpu><memory unit='GB'>2</memory><devices><channel>"
              "<target name='org.qemu.guest_agent.0' state='connected'/></channel></devices>"
              "</domain>");
    brief = kvm_xml_summary(with_agent);
    g_assert_cmpint(brief.vcpus, ==, 3);
    g_assert_cmpuint(brief.memory_max, ==, 2000000000u);
    g_assert_true(brief.agent);
}

static void test_hardware(void)
{
    g_autoptr(KvmXml) live = sample("domain_live.xml");
    g_autoptr(json_t) all = kvm_xml_describe_hardware(live);
    g_assert_cmpstr(wire_get_string(all, "title", NULL), ==, "A title");
    g_assert_cmpstr(wire_get_string(all, "description", NULL), ==, "Two <lines>\nof text");
    g_assert_cmpint(wire_get_integer(all, "vcpus", 0), ==, 2);
    g_assert_cmpint(wire_get_integer(all, "vcpus_max", 0), ==, 4);
    g_assert_cmpstr(wire_get_string(all, "firmware", NULL), ==, "bios");
    g_assert_cmpint(wire_get_integer(json_object_get(all, "topology"), "cores", 0), ==, 2);

    const json_t *disks = json_object_get(all, "disks"), *disk = json_array_get(disks, 0);
    g_assert_cmpint(json_array_size(disks), ==, 2);
    g_assert_cmpstr(wire_get_string(disk, "source", NULL), ==, "/srv/local/im/over.qcow2");
    g_assert_cmpstr(wire_get_string(disk, "cache", NULL), ==, "none");

    const json_t *backing = json_object_get(disk, "backing");
    g_assert_cmpint(json_array_size(backing), ==, 1);
    g_assert_cmpstr(wire_get_string(json_array_get(backing, 0), "source", NULL), ==,
                    "/srv/local/im/base.qcow2");

    const json_t *nic = json_array_get(json_object_get(all, "nics"), 0);
    g_assert_cmpstr(wire_get_string(nic, "mac", NULL), ==, "52:54:00:aa:bb:01");
    g_assert_cmpstr(wire_get_string(nic, "source", NULL), ==, "vmbr0");

    const json_t *graphics = json_array_get(json_object_get(all, "graphics"), 0);
    g_assert_cmpint(wire_get_integer(graphics, "port", 0), ==, 5900);
}

static void test_disks(void)
{
    g_autoptr(KvmXml) live = sample("domain_live.xml");
    g_autoptr(GuestSpec) spec = kvm_spec_read(live);
    const GuestDiskSpec *first = spec->disks, *second = first->next;
    g_assert_null(second->next);
    g_assert_cmpstr(first->name, ==, "vda");
    g_assert_false(first->readonly);
    g_assert_nonnull(first->backing);
    g_assert_null(first->backing->backing);

    g_assert_cmpstr(second->device, ==, "cdrom");
    g_assert_true(second->readonly);
    g_assert_null(second->source);
}

static void test_differ(void)
{
    g_autoptr(KvmXml) live = sample("domain_live.xml"), saved = sample("domain_saved.xml");
    g_assert_false(kvm_xml_differ(live, saved));

    static const struct {
        const char *from, *to;
    } edits[] = {
        {"current='2'", "current='3'"},
        {"over.qcow2", "other.qcow2"},
        {"bridge='vmbr0'", "bridge='vmbr1'"},
        {"<title>A title</title>", "<title>Another</title>"},
        {"<readonly/>", ""},
        {"</interface>", "<link state='down'/></interface>"},
        {"threads='2'", "threads='1'"},
        {"cache='none'", "cache='writeback'"},
        {"autoport='yes'", "autoport='no'"},
        {"type='vga'", "type='cirrus'"},
    };

    g_autofree char *text = sample_text("domain_saved.xml");
    for (size_t i = 0; i < G_N_ELEMENTS(edits); i++) {
        g_autoptr(GString) edited = g_string_new(text);
        g_assert_cmpuint(g_string_replace(edited, edits[i].from, edits[i].to, 1), ==, 1);
        g_autoptr(KvmXml) other = parse(edited->str);
        g_assert_true(kvm_xml_differ(live, other));
    }

    g_autoptr(GString) plugged = g_string_new(text);
    (void)g_string_replace(plugged, "</interface>", "<link state='up'/></interface>", 1);
    g_autoptr(KvmXml) same = parse(plugged->str);
    g_assert_false(kvm_xml_differ(live, same));
}

static void test_ejected(void)
{
    static const char saved[] =
        "<domain><devices><disk type='file' device='cdrom'><driver name='qemu' type='raw'/>"
        "<target dev='sda' bus='sata'/></disk></devices></domain>";
    static const char ejected[] =
        "<domain><devices><disk type='file' device='cdrom'><driver name='qemu'/>"
        "<source index='5'/><target dev='sda' bus='sata' tray='open'/></disk></devices>"
        "</domain>";
    static const char inserted[] =
        "<domain><devices><disk type='file' device='cdrom'><driver name='qemu' type='raw'/>"
        "<source file='/a.iso' index='5'/><target dev='sda' bus='sata'/></disk></devices>"
        "</domain>";
    g_autoptr(KvmXml) a = parse(saved), b = parse(ejected), c = parse(inserted);
    g_assert_false(kvm_xml_differ(b, a));
    g_assert_true(kvm_xml_differ(c, a));
}

static void test_cpu_differs(void)
{
    static const char started[] =
        "<domain><cpu mode='custom' match='exact' check='none'>"
        "<model fallback='forbid'>qemu64</model><feature policy='disable' name='svm'/>"
        "<feature policy='require' name='added'/></cpu></domain>";
    static const struct {
        const char *cpu;
        gboolean exact, differs;
    } saved[] = {
        {"<cpu mode='custom'><model fallback='allow'>qemu64</model>"
         "<feature policy='disable' name='svm'/></cpu>",
         TRUE, FALSE},
        {"<cpu mode='custom' match='exact'><model>qemu64</model></cpu>", TRUE, FALSE},
        {"<cpu mode='custom'><model>EPYC</model></cpu>", TRUE, TRUE},
        {"<cpu mode='custom'><model>qemu64</model><feature name='svm'/></cpu>", TRUE, TRUE},
        {"<cpu mode='custom'><model>qemu64</model><feature name='aes'/></cpu>", TRUE, TRUE},
        {"<cpu mode='custom' match='minimum'><model>EPYC</model></cpu>", FALSE, TRUE},
        {"<cpu mode='custom'><model>qemu64</model>"
         "<feature policy='optional' name='aes'/></cpu>",
         FALSE, TRUE},
        {"<cpu mode='host-model'/>", FALSE, TRUE},
        {"", FALSE, TRUE},
    };

    g_autoptr(KvmXml) live = parse(started);
    for (size_t i = 0; i < G_N_ELEMENTS(saved); i++) {
        g_autofree char *text = g_strdup_printf("<domain>%s</domain>", saved[i].cpu);
        g_autoptr(KvmXml) other = parse(text);
        g_assert_cmpint(kvm_xml_has_exact_cpu_model(other), ==, saved[i].exact);
        g_assert_cmpint(kvm_xml_cpu_differs(live, other), ==, saved[i].differs);
    }

    g_autoptr(KvmXml) passed = parse("<domain><cpu mode='host-passthrough'/></domain>");
    g_autoptr(KvmXml) exact =
        parse("<domain><cpu mode='custom'><model>qemu64</model></cpu></domain>");
    g_assert_true(kvm_xml_cpu_differs(passed, exact));
}

static void check_refused(const char *text, WireErrorCode code)
{
    g_autoptr(GError) error = NULL;
    g_assert_null(kvm_xml_parse(text, strlen(text), &error));
    g_assert_error(error, WIRE_ERROR, (int)code);
}

static void test_hostile_xml(void)
{
    check_refused("", WIRE_ERROR_PARSE);
    check_refused("<network/>", WIRE_ERROR_PARSE);
    check_refused("<domain>", WIRE_ERROR_PARSE);
    check_refused("<!DOCTYPE domain [<!ENTITY a SYSTEM 'file:///etc/passwd'>]>"
                  "<domain><name>&a;</name></domain>",
                  WIRE_ERROR_PARSE);
    check_refused("<!DOCTYPE domain [<!ENTITY a 'aaaaaaaaaa'><!ENTITY b '&a;&a;&a;&a;'>]>"
                  "<domain><name>&b;</name></domain>",
                  WIRE_ERROR_PARSE);

    g_autofree char *large = g_strnfill(KVM_XML_MAX + 1, ' ');
    check_refused(large, WIRE_ERROR_LIMIT);

    g_autoptr(GString) deep = g_string_new("<domain>");
    for (int i = 0; i < 2000; i++)
        g_string_append(deep, "<a>");
    check_refused(deep->str, WIRE_ERROR_PARSE);

    g_autoptr(KvmXml) odd = parse("<domain><vcpu>-1</vcpu><memory>99999999999999999999</memory>"
                                  "<devices><disk/><interface/><channel/></devices></domain>");
    KvmXmlSummary brief = kvm_xml_summary(odd);
    g_assert_cmpint(brief.vcpus, ==, 0);
    g_assert_cmpuint(brief.memory_max, ==, 0);
    json_decref(kvm_xml_describe_hardware(odd));
    g_assert_false(kvm_xml_differ(odd, odd));
}

static void test_rates(void)
{
    KvmCounter counter = {0};
    g_assert_true(isnan(kvm_counter_rate(&counter, 100, 1000000)));
    g_assert_cmpfloat(kvm_counter_rate(&counter, 150, 1500000), ==, 100);
    g_assert_cmpfloat(kvm_counter_rate(&counter, 150, 2500000), ==, 0);
    g_assert_true(isnan(kvm_counter_rate(&counter, 10, 3500000)));
    g_assert_cmpfloat(kvm_counter_rate(&counter, 30, 4500000), ==, 20);
    g_assert_true(isnan(kvm_counter_rate(&counter, 40, 4500000)));
}

static virTypedParameter value(const char *field, unsigned long long number)
{
    virTypedParameter parameter = {.type = VIR_TYPED_PARAM_ULLONG, .value.ul = number};
    g_strlcpy(parameter.field, field, sizeof parameter.field);
    return parameter;
}

static const unsigned char uuid[VIR_UUID_BUFLEN] = {
    0x12, 0x34, 0x56, 0x78, 0x9a, 0xbc, 0xde, 0xf0, 1, 2, 3, 4, 5, 6, 7, 0xff};

/* One turn with the domain above, at that second. */
static KvmMetricsBatch *turn(KvmMetrics *metrics, int second, guint64 base, gboolean *changed)
{
    virTypedParameter parameters[] = {
        value("cpu.time", base * 1000000000),
        value("vcpu.current", 2),
        value("vcpu.0.time", base * 500000000),
        value("vcpu.1.time", base * 250000000),
        value("vcpu.1.wait", 7),
        value("vcpu.1.delay", base * 750000000),
        value("block.1.wr.times", base * 300000000),
        value("block.1.fl.times", base * 100000000),
        value("block.1.fl.reqs", base),
        value("balloon.maximum", 1000),
        value("balloon.available", 900),
        value("balloon.usable", 600),
        value("balloon.unused", 500),
        value("balloon.rss", 1234),
        value("block.count", 2),
        value("block.0.rd.bytes", base * 10),
        value("block.1.rd.bytes", base * 20),
        value("block.0.wr.bytes", base * 5),
        value("block.0.rd.reqs", base),
        value("block.1.wr.reqs", base * 2),
        value("net.0.rx.bytes", base * 100),
        value("net.12.tx.bytes", base * 200),
        value("net.x.tx.bytes", 1u << 31),
    };
    kvm_metrics_begin_round(metrics, (gint64)second * 1000000);
    *changed =
        kvm_metrics_add_domain_sample(metrics, uuid, parameters, G_N_ELEMENTS(parameters));
    return kvm_metrics_finish_batch(metrics);
}

static void test_figures(void)
{
    KvmMetrics *metrics = kvm_metrics_new();
    gboolean changed;
    KvmMetricsBatch *first = turn(metrics, 1, 10, &changed);
    g_assert_false(changed);
    g_assert_true(isnan(first->figures[0].cpu));
    g_assert_true(isnan(first->figures[0].vcpu[1]));
    g_assert_cmpfloat(first->figures[0].memory_rss, ==, 1234 * 1024);
    kvm_metrics_batch_free(first);

    KvmMetricsBatch *second = turn(metrics, 3, 12, &changed);
    const GuestMetrics *f = &second->figures[0];
    g_assert_cmpuint(second->count, ==, 1);
    g_assert_cmpstr(f->native, ==, "12345678-9abc-def0-0102-0304050607ff");
    g_assert_cmpfloat_with_epsilon(f->cpu, 100, 1e-9);
    g_assert_cmpint(f->vcpu_count, ==, 2);
    g_assert_cmpfloat_with_epsilon(f->vcpu[0], 50, 1e-9);
    g_assert_cmpfloat_with_epsilon(f->vcpu[1], 25, 1e-9);
    g_assert_cmpfloat(f->memory_used, ==, 300 * 1024);
    g_assert_cmpfloat(f->disk_read, ==, 30);
    g_assert_cmpfloat(f->disk_write, ==, 5);
    g_assert_cmpfloat(f->disk_operations, ==, 3);
    g_assert_cmpfloat_with_epsilon(f->waits.cpu_wait, 50, 1e-9);
    g_assert_cmpfloat_with_epsilon(f->waits.disk_wait, 40, 1e-9);
    g_assert_cmpfloat_with_epsilon(f->waits.disk_latency, 100, 1e-9);
    g_assert_true(isnan(f->waits.memory_short));
    g_assert_cmpfloat(f->net_in, ==, 100);
    g_assert_cmpfloat(f->net_out, ==, 200);
    kvm_metrics_batch_free(second);

    /* A restart: every counter begins anew. */
    KvmMetricsBatch *third = turn(metrics, 4, 1, &changed);
    g_assert_true(isnan(third->figures[0].cpu));
    g_assert_true(isnan(third->figures[0].disk_read));
    g_assert_true(isnan(third->figures[0].vcpu[0]));
    kvm_metrics_batch_free(third);
    kvm_metrics_free(metrics);
}

static double memory_used_at(guint64 size)
{
    virTypedParameter parameters[] = {
        value("balloon.current", size),
        value("balloon.available", 900),
        value("balloon.usable", 200),
    };
    KvmMetrics *metrics = kvm_metrics_new();
    kvm_metrics_begin_round(metrics, 1);
    (void)kvm_metrics_add_domain_sample(metrics, uuid, parameters, G_N_ELEMENTS(parameters));
    KvmMetricsBatch *batch = kvm_metrics_finish_batch(metrics);
    const double used = batch->figures[0].memory_used;

    kvm_metrics_batch_free(batch);
    kvm_metrics_free(metrics);
    return used / 1024;
}

static void test_balloon_is_not_used_memory(void)
{
    g_assert_cmpfloat(memory_used_at(1000), ==, 700);
    g_assert_cmpfloat(memory_used_at(500), ==, 300);
    /* The guest's figures are from before the balloon grew. */
    g_assert_cmpfloat(memory_used_at(100), ==, 700);
}

/* Devices that tell nothing are unknown; no devices have done nothing. */
static void test_figures_without_devices(void)
{
    for (guint64 count = 0; count < 2; count++) {
        KvmMetrics *metrics = kvm_metrics_new();
        virTypedParameter parameters[] = {value("net.count", count),
                                          value("block.count", count)};

        kvm_metrics_begin_round(metrics, 1);
        (void)kvm_metrics_add_domain_sample(metrics, uuid, parameters,
                                            G_N_ELEMENTS(parameters));
        KvmMetricsBatch *batch = kvm_metrics_finish_batch(metrics);
        const GuestMetrics *f = &batch->figures[0];
        const double sum = f->net_in_total + f->net_out_total + f->disk_read_total;
        g_assert_true(count ? isnan(f->net_in_total) && isnan(f->disk_read_total) : sum == 0);

        kvm_metrics_batch_free(batch);
        kvm_metrics_free(metrics);
    }
}

/* A turn that leaves the processors out. */
static KvmMetricsBatch *short_turn(KvmMetrics *metrics, int second, guint64 nanoseconds)
{
    virTypedParameter parameters[] = {value("cpu.time", nanoseconds)};
    kvm_metrics_begin_round(metrics, (gint64)second * 1000000);
    g_assert_false(kvm_metrics_add_domain_sample(metrics, uuid, parameters, 1));
    return kvm_metrics_finish_batch(metrics);
}

static void test_figures_slow(void)
{
    KvmMetrics *metrics = kvm_metrics_new();
    gboolean changed;
    kvm_metrics_batch_free(turn(metrics, 1, 10, &changed));
    kvm_metrics_batch_free(turn(metrics, 3, 12, &changed));

    KvmMetricsBatch *batch = short_turn(metrics, 4, 13 * G_GUINT64_CONSTANT(1000000000));
    g_assert_cmpfloat_with_epsilon(batch->figures[0].cpu, 100, 1e-9);
    g_assert_cmpint(batch->figures[0].vcpu_count, ==, 2);
    g_assert_cmpfloat_with_epsilon(batch->figures[0].vcpu[1], 25, 1e-9);
    kvm_metrics_batch_free(batch);

    batch = turn(metrics, 5, 16, &changed); /* the average since second 3 */
    g_assert_cmpfloat_with_epsilon(batch->figures[0].vcpu[0], 100, 1e-9);
    kvm_metrics_batch_free(batch);

    batch = short_turn(metrics, 6, 1); /* it began anew */
    g_assert_cmpint(batch->figures[0].vcpu_count, ==, 0);
    g_assert_null(batch->figures[0].vcpu);
    kvm_metrics_batch_free(batch);

    kvm_metrics_free(metrics);
}

static void test_figures_forget_and_notice(void)
{
    KvmMetrics *metrics = kvm_metrics_new();
    gboolean changed;
    kvm_metrics_batch_free(turn(metrics, 1, 1, &changed));

    kvm_metrics_begin_round(metrics, 2000000);
    virTypedParameter hotplug[] = {value("vcpu.current", 3)};
    g_assert_true(kvm_metrics_add_domain_sample(metrics, uuid, hotplug, 1));
    KvmMetricsBatch *batch = kvm_metrics_finish_batch(metrics);
    g_assert_true(isnan(batch->figures[0].cpu));
    g_assert_true(isnan(batch->figures[0].memory_used));
    g_assert_cmpint(batch->figures[0].vcpu_count, ==, 0);
    kvm_metrics_batch_free(batch);

    kvm_metrics_begin_round(metrics, 3000000);
    KvmMetricsBatch *empty = kvm_metrics_finish_batch(metrics);
    g_assert_cmpuint(empty->count, ==, 0);
    kvm_metrics_batch_free(empty);

    /* After a turn without it, its counters start anew. */
    KvmMetricsBatch *again = turn(metrics, 4, 9, &changed);
    g_assert_true(isnan(again->figures[0].cpu));
    kvm_metrics_batch_free(again);

    kvm_metrics_free(metrics);
}

static void test_states(void)
{
    g_assert_cmpint(kvm_state_from_libvirt(VIR_DOMAIN_RUNNING, 1, FALSE), ==,
                    GUEST_STATE_RUNNING);
    g_assert_cmpint(
        kvm_state_from_libvirt(VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_STARTING_UP, FALSE), ==,
        GUEST_STATE_STARTING);
    g_assert_cmpint(kvm_state_from_libvirt(VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_SAVED, TRUE),
                    ==, GUEST_STATE_SAVED);
    g_assert_cmpint(
        kvm_state_from_libvirt(VIR_DOMAIN_SHUTOFF, VIR_DOMAIN_SHUTOFF_CRASHED, FALSE), ==,
        GUEST_STATE_CRASHED);
    g_assert_cmpint(kvm_state_from_libvirt(77, 77, FALSE), ==, GUEST_STATE_UNKNOWN);

    g_assert_cmpstr(kvm_state_reason(VIR_DOMAIN_PAUSED, VIR_DOMAIN_PAUSED_IOERROR), ==,
                    "disk error");
    g_assert_null(kvm_state_reason(VIR_DOMAIN_PAUSED, -1));
    g_assert_null(kvm_state_reason(VIR_DOMAIN_RUNNING, 12345));
}

static void test_keys(void)
{
    unsigned code = 0;
    g_assert_true(kvm_keycode_from_name("KEY_DELETE", &code));
    g_assert_cmpuint(code, ==, 111);

    g_assert_true(kvm_keycode_from_name("KEY_F12", &code));
    g_assert_cmpuint(code, ==, 88);

    g_assert_false(kvm_keycode_from_name("KEY_", &code));
    g_assert_false(kvm_keycode_from_name("DELETE", &code));
    g_assert_cmpuint(code, ==, 88);
}

static void test_file_remove(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *directory = g_dir_make_tmp("gantry-kvm-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "disk", NULL);
    GuestFile file, other;
    g_assert_true(g_file_set_contents(path, "x", 1, NULL));
    g_assert_true(guest_file_get_inode(path, &file, NULL));

    other = file;
    other.inode++;
    g_assert_false(guest_file_remove_if_same_inode(path, other, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_CONFLICT);
    g_clear_error(&error);

    g_assert_true(guest_file_remove_if_same_inode(path, file, &error));
    g_assert_false(g_file_test(path, G_FILE_TEST_EXISTS));

    g_assert_true(guest_file_remove_if_same_inode(path, file, &error));
    g_assert_no_error(error);

    g_assert_cmpint(g_rmdir(directory), ==, 0);
    g_assert_true(guest_file_remove_if_same_inode(path, file, &error));
}

static void test_restore_firmware(void)
{
    static const struct {
        const char *os, *privilege;
    } cases[] = {
        {"<nvram>/var/lib/libvirt/qemu/nvram/a.fd</nvram>", NULL},
        {"<nvram template='/usr/share/OVMF/OVMF_VARS.fd'/>", NULL},
        {"<nvram>/srv/a.fd</nvram>", "nvram"},
        {"<nvram type='file'><source file='/srv/a.fd'/></nvram>", "nvram"},
        {"<nvram>/var/lib/libvirt/<!-- -->images/a.raw</nvram>", "nvram"},
        {"</os><os><nvram>/var/lib/libvirt/images/a.raw</nvram>", "nvram"},
        {"<x:nvram xmlns:x='urn:x'/><nvram>/var/lib/libvirt/images/a.raw</nvram>", "nvram"},
        {"<loader readonly='yes' type='pflash'>/srv/a.fd</loader>", NULL},
        {"<loader type='rom'>/srv/a.fd</loader>", NULL},
        {"<loader secure='yes' type='pflash'/>", NULL},
        {"<loader type='pflash'>/srv/a.fd</loader>", "a writable loader"},
        {"<loader readonly='no' type='pflash'>/srv/a.fd</loader>", "a writable loader"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strdup_printf("<domain><os>%s</os></domain>", cases[i].os);
        g_autofree char *privilege = guest_restorer_kvm.find_privilege(text);
        g_assert_cmpstr(privilege, ==, cases[i].privilege);
    }
}

/* Defines a stopped VM in libvirt's test driver. */
static KvmDomain *define_test_domain(const char *metadata)
{
    g_autoptr(KvmConnection) connection = kvm_connect(TEST_URI, NULL);
    g_autofree char *text =
        g_strdup_printf("<domain type='test'><name>web</name><uuid>" TEST_UUID "</uuid>"
                        "<metadata>%s</metadata><memory>65536</memory>"
                        "<os><type>hvm</type></os></domain>",
                        metadata);
    KvmDomain *domain = virDomainDefineXML(connection, text);
    g_assert_nonnull(domain);
    return domain;
}

static void test_pending_rollback(void)
{
    const GuestSettings settings = {.libvirt_uri = TEST_URI};
    g_autoptr(KvmDomain) domain =
        define_test_domain("<g:snapshots xmlns:g='urn:gantry:snapshots:1'>"
                           "<snapshot name='one' state='rolling-back'/></g:snapshots>");
    g_autoptr(GError) clone = NULL, backup = NULL;

    g_assert_false(kvm_clone(&settings, TEST_UUID, NULL, NULL, NULL, NULL, &clone));
    g_assert_error(clone, WIRE_ERROR, WIRE_ERROR_STATE);
    g_assert_true(
        g_str_has_prefix(clone->message, "cannot clone vm web: its rollback to 'one'"));

    g_assert_false(guest_saver_kvm.save(&settings, TEST_UUID, &(GuestBackup){0}, &backup));
    g_assert_error(backup, WIRE_ERROR, WIRE_ERROR_STATE);
}

static void test_spare_declaration(void)
{
    g_autoptr(KvmDomain) domain =
        define_test_domain("<g:snapshots xmlns:g='urn:gantry:snapshots:1' "
                           "xmlns:gantry='urn:gantry:snapshots:1'>"
                           "<snapshot name='one' state='made'/></g:snapshots>");
    g_autoptr(GError) error = NULL;

    g_autoptr(KvmXml) record = kvm_snapshots_load(domain, &error);
    g_assert_no_error(error);
    g_assert_null(kvm_xml_root(record)->nsDef);

    g_assert_true(kvm_snapshots_write_metadata(domain, record, &error));

    g_autoptr(KvmXml) stored = kvm_snapshots_load(domain, &error);
    g_assert_no_error(error);
    g_assert_nonnull(kvm_snapshot_find(stored, "one"));
}

static void test_destroy_timeout(void)
{
    g_autoptr(KvmDomain) domain = define_test_domain("");
    g_autoptr(GError) error = NULL;
    /* The test driver never times out, so change the code of its refusal. */
    g_assert_cmpint(virDomainDestroy(domain), <, 0);
    virGetLastError()->code = VIR_ERR_OPERATION_TIMEOUT;
    g_autofree char *reason = g_strdup(virGetLastErrorMessage());

    g_assert_false(kvm_fail_cannot_destroy(&error, domain, "can't be stopped"));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_TIMEOUT);
    g_assert_true(g_str_has_suffix(error->message, reason));
}

#define RECORD_BEGIN "<gantry:snapshots xmlns:gantry='urn:gantry:snapshots:1'>"
#define RECORD_END   "</gantry:snapshots>"

static void test_settings_leave_out_snapshots(void)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse_settings(
        "<domain><metadata>" RECORD_BEGIN "<gantry:snapshot/>" RECORD_END "<other/></metadata>"
        "<description>what? yes!</description><vcpu>3</vcpu></domain>",
        NULL);

    g_assert_null(kvm_edit_find_element(kvm_xml_root(xml), "metadata/snapshots"));
    g_assert_nonnull(kvm_edit_find_element(kvm_xml_root(xml), "metadata/other"));
    g_assert_cmpint(kvm_xml_summary(xml).vcpus, ==, 3);
}

static void test_settings_hide_nothing_else(void)
{
    static const char *const texts[] = {
        "<domain><!--" RECORD_BEGIN "--><vcpu>3</vcpu><!--" RECORD_END "--></domain>",
        "<domain><?a " RECORD_BEGIN "?><vcpu>3</vcpu><?a " RECORD_END "?></domain>",
        "<domain><a><![CDATA[" RECORD_BEGIN "]]></a><vcpu>3</vcpu><a><![CDATA[" RECORD_END
        "]]></a></domain>",
        "<domain><gantry:snapshots /><vcpu>3</vcpu>" RECORD_BEGIN RECORD_END "</domain>",
        "<domain><gantry:snapshots2 /><vcpu>3</vcpu>" RECORD_BEGIN RECORD_END "</domain>",
        "<domain>" RECORD_BEGIN RECORD_BEGIN RECORD_END RECORD_END "<vcpu>3</vcpu></domain>",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        g_autoptr(KvmXml) xml = kvm_xml_parse_settings(texts[i], NULL);
        g_assert_cmpint(kvm_xml_summary(xml).vcpus, ==, 3);
    }
}

static gpointer take_thread_connection(gpointer unused)
{
    return kvm_thread_connection(TEST_URI, NULL);
}

static void test_thread_connection(void)
{
    g_autoptr(KvmConnection) first = take_thread_connection(NULL);
    g_autoptr(KvmConnection) second = take_thread_connection(NULL);
    g_autoptr(KvmConnection) other =
        g_thread_join(g_thread_new("other", take_thread_connection, NULL));

    g_assert_nonnull(first);
    g_assert_true(second == first);
    g_assert_true(other != first);
    g_assert_cmpint(virConnectIsAlive(other), ==, 1);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/kvm/xml/brief", test_brief);
    g_test_add_func("/kvm/xml/hardware", test_hardware);
    g_test_add_func("/kvm/xml/disks", test_disks);
    g_test_add_func("/kvm/xml/differ", test_differ);
    g_test_add_func("/kvm/xml/ejected", test_ejected);
    g_test_add_func("/kvm/xml/cpu-differs", test_cpu_differs);
    g_test_add_func("/kvm/xml/hostile", test_hostile_xml);
    g_test_add_func("/kvm/xml/settings", test_settings_leave_out_snapshots);
    g_test_add_func("/kvm/xml/settings-hide-nothing", test_settings_hide_nothing_else);
    g_test_add_func("/kvm/thread-connection", test_thread_connection);
    g_test_add_func("/kvm/figures/rates", test_rates);
    g_test_add_func("/kvm/figures/turns", test_figures);
    g_test_add_func("/kvm/balloon-is-not-used-memory", test_balloon_is_not_used_memory);
    g_test_add_func("/kvm/figures/turns-without-devices", test_figures_without_devices);
    g_test_add_func("/kvm/figures/slow", test_figures_slow);
    g_test_add_func("/kvm/figures/forget", test_figures_forget_and_notice);
    g_test_add_func("/kvm/state", test_states);
    g_test_add_func("/kvm/keys", test_keys);
    g_test_add_func("/kvm/image/remove", test_file_remove);
    g_test_add_func("/kvm/restore/firmware", test_restore_firmware);
    g_test_add_func("/kvm/pending-rollback", test_pending_rollback);
    g_test_add_func("/kvm/spare-declaration", test_spare_declaration);
    g_test_add_func("/kvm/destroy-timeout", test_destroy_timeout);
    return g_test_run();
}
