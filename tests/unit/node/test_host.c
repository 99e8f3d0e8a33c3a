/* Preparing a host, in a directory: a real kernel's limits are the whole machine's. The
 * end-to-end test node_limits has a kernel of its own. */
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/net/files.h"
#include "backend/node/buses.h"
#include "backend/node/host.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <unistd.h>

#define INOTIFY "/proc/sys/fs/inotify/max_user_instances"

static void put(const char *root, const char *name, const char *text)
{
    g_autofree char *path = g_strconcat(root, name, NULL);
    NetFile *file = net_file_new(path, text);
    g_assert_true(net_file_install(file, NULL));
    net_file_free(file);
}

static size_t count_unprepared(const char *root)
{
    g_autoptr(json_t) faults = host_list_unprepared(root);
    return json_object_size(faults);
}

static void test_limits(void)
{
    static const struct {
        const char *before, *after;
    } cases[] = {{"1024", "65536\n"}, {"512", "512"}, {"2048", "2048"}, {"999999", "999999"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *root = g_dir_make_tmp("host-XXXXXX", NULL);
        g_assert_nonnull(root);
        put(root, INOTIFY, cases[i].before);

        /* The other fault is networkd's file. */
        const gboolean stays = g_str_equal(cases[i].before, cases[i].after);
        g_assert_cmpuint(count_unprepared(root), ==, stays ? 1 : 2);
        g_assert_true(host_prepare(root, NULL));
        g_assert_cmpuint(count_unprepared(root), ==, 0);

        g_autofree char *value = io_read_text("%s%s", root, INOTIFY);
        g_assert_cmpstr(value, ==, cases[i].after);
        g_assert_true(dir_tree_remove(root, NULL));
    }
}

static void test_key_quotas(void)
{
    g_autofree char *root = g_dir_make_tmp("host-XXXXXX", NULL);
    g_assert_nonnull(root);
    put(root, "/proc/key-users",
        "    0:    10 9/9 3/1000000 120/25000000\n100000:   197 196/196 195/200 2800/20000\n");

    g_autoptr(json_t) quotas = host_list_key_quotas(root);
    const json_t *row = wire_array_find(quotas, "limit", "kernel.keys.maxkeys");
    g_assert_cmpuint(json_array_size(quotas), ==, 4);
    g_assert_cmpint(wire_get_integer(row, "user", 0), ==, 100000);
    g_assert_cmpint(wire_get_integer(row, "used", 0), ==, 195);
    g_assert_cmpint(wire_get_integer(row, "quota", 0), ==, 200);
    g_assert_true(dir_tree_remove(root, NULL));
}

static void put_device(const char *root, const char *device, const char *attributes)
{
    SPLIT_EACH (attribute, attributes, " ") {
        g_auto(GStrv) halves = g_strsplit(attribute, "=", 2);
        g_autofree char *name = g_strdup_printf("/sys/bus/%s/%s", device, halves[0]);
        put(root, name, halves[1]);
    }
}

static void assert_json(const json_t *found, const char *expected)
{
    g_autofree char *text = json_dumps(found, JSON_COMPACT | JSON_SORT_KEYS);
    g_assert_cmpstr(g_strdelimit(text, "\"", '\''), ==, expected);
}

static void test_buses(void)
{
    g_autofree char *root = g_dir_make_tmp("buses-XXXXXX", NULL);
    g_assert_nonnull(root);
    g_autoptr(json_t) none = node_buses_list_usb(root, NULL);
    assert_json(none, "[]");

    put(root, "/usr/share/misc/pci.ids",
        "#\n1111  One\n\t0001  First\n2222  Two\n# a note\n\t0002  Second\n");
    put_device(root, "pci/devices/0000:01:00.0", "class=0x020000 vendor=0x1111 device=0x0002");
    put_device(root, "pci/devices/0000:02:00.0", "class=0x030000 vendor=0x2222 device=0x0002");
    g_autofree char *link =
        g_strconcat(root, "/sys/bus/pci/devices/0000:02:00.0/iommu_group", NULL);
    g_assert_cmpint(symlink("../iommu_groups/7", link), ==, 0);
    g_autoptr(json_t) pci = node_buses_list_pci(root, NULL);
    assert_json(pci, "[{'class':'0x020000','device':'0x0002','id':'0000:01:00.0',"
                     "'iommugroup':-1,'vendor':'0x1111','vendor_name':'One'},"
                     "{'class':'0x030000','device':'0x0002','device_name':'Second',"
                     "'id':'0000:02:00.0','iommugroup':7,'vendor':'0x2222',"
                     "'vendor_name':'Two'}]");

    put_device(root, "usb/devices/usb1", "devpath=0 bDeviceClass=09");
    put_device(root, "usb/devices/1-2.3:1.0", "bInterfaceClass=03");
    put_device(root, "usb/devices/1-2.3",
               "devpath=2.3 busnum=1 devnum=10 bDeviceClass=e0 idVendor=046d idProduct=c52b "
               "speed=12 product=Receiver serial=hidden");
    g_autoptr(json_t) usb = node_buses_list_usb(root, NULL);
    assert_json(usb, "[{'busnum':1,'class':224,'devnum':10,'level':2,'port':2,'prodid':'c52b',"
                     "'product':'Receiver','speed':'12','usbpath':'2.3','vendid':'046d'},"
                     "{'class':9,'level':0,'port':0}]");
    g_assert_true(dir_tree_remove(root, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/host/limits", test_limits);
    g_test_add_func("/host/key-quotas", test_key_quotas);
    g_test_add_func("/host/buses", test_buses);
    return g_test_run();
}
