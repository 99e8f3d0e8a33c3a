/* The keys that pass words on to LXC, QEMU or a program: lxc.*, args, hookscript; and
 * those of rarer hardware. */
#include "backend/base/error.h"
#include "backend/formats/pveconf/config.h"
#include "backend/guest/backup/restore.h"
#include "backend/guest/hookscript.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/raw.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/spec/check.h"
#include "backend/guest/spec/cloud_init.h"
#include "backend/guest/spec/list_syntax.h"
#include "backend/wire/message.h"
#include "tests/unit/proxmox/proxmox_node.h"

#include <glib/gstdio.h>
#include <string.h>

#define UUID  "6a1b0e9a-0000-4000-8000-0123456789ab"
#define OTHER "6a1b0e9a-0000-4000-8000-00000000000f"

/* An empty value deletes the key. */
static GuestSpec *set(const GuestSpec *old, const char *key, const char *value)
{
    g_autoptr(json_t) keys = json_pack("{s:s}", key, value);
    return configure(old->kind, old, keys);
}

static GuestSpec *new_container(void)
{
    g_autoptr(json_t) keys =
        json_pack("{s:s,s:s,s:s}", "hostname", "web", "rootfs", "local:1", "unprivileged", "1");
    return configure(GUEST_KIND_CT, NULL, keys);
}

static GuestSpec *new_vm(void)
{
    g_autoptr(json_t) keys = json_pack("{s:s,s:s}", "name", "web", "smbios1", "uuid=" UUID);
    return configure(GUEST_KIND_VM, NULL, keys);
}

static void assert_key(const GuestSpec *spec, const char *key, const char *value)
{
    g_autoptr(json_t) config = proxmox_config_from_spec(spec);
    g_assert_cmpstr(wire_get_string(config, key, NULL), ==, value);
}

static void assert_has(const GuestSpec *spec, const char *text)
{
    if (!strstr(spec->definition, text))
        g_error("no %s in %s", text, spec->definition);
}

static void test_words(void)
{
    static const char *const cases[][2] = {
        {" -cpu  host ", "-cpu|host"},
        {"-device a,osk=\"b c(d)\" ''", "-device|a,osk=b c(d)|"},
        {"'a\\b' a\\ b \"a\\\"b\" #c $HOME", "a\\b|a b|a\"b|#c|$HOME"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(GStrv) words = guest_args_split(cases[i][0]);
        g_autofree char *found = g_strjoinv("|", words), *joined = guest_args_join(words);
        g_auto(GStrv) again = guest_args_split(joined);
        g_assert_cmpstr(found, ==, cases[i][1]);
        g_assert_cmpstrv(words, again);
    }

    g_assert_null(guest_args_split("a \"b"));
    g_assert_null(guest_args_split("a\\"));

    g_autofree char *vlans = guest_vlans_normalize("30;4094;10-12;13,4093;5");
    g_assert_cmpstr(vlans, ==, "5,10-13,30,4093-4094");
    g_assert_null(guest_vlans_normalize("5-3"));
    g_assert_null(guest_vlans_normalize("0"));
}

static void test_lines(void)
{
    g_autoptr(GuestSpec) plain = new_container();
    g_autoptr(GuestSpec) raw = set(plain, "lxc",
                                   "lxc.idmap: u 0 100000 44\n\nlxc.cap.drop:\n# why\n"
                                   "lxc.cgroup2.devices.allow=c 10:200 rwm\n"
                                   "lxc.mount.entry: /dev/a dev/a none bind,create=file\n");
    g_autoptr(GuestSpec) later = set(raw, "memory", "64"), gone = set(raw, "lxc", "");

    g_auto(GStrv) maps = lxc_config_find_all(later->definition, "lxc.idmap");
    g_auto(GStrv) rules = lxc_config_find_all(later->definition, "lxc.cgroup2.devices.allow");
    g_assert_cmpstrv(maps, ((const char *[]){"u 0 100000 44", NULL}));
    g_assert_cmpstrv(rules, ((const char *[]){"a", "c 10:200 rwm", NULL}));
    g_assert_true(later->unprivileged && !later->devices);
    g_assert_true(g_str_has_suffix(later->definition, "create=file\n# gantry.raw end\n"));
    g_assert_cmpstr(later->lxc, ==, raw->lxc);
    g_assert_null(strstr(later->remembered, "cap.drop"));

    g_assert_true(!strstr(gone->definition, "gantry.raw") &&
                  !strstr(gone->definition, "allow ="));
    assert_has(gone, "\nlxc.idmap = u 0 100000 65536\nlxc.idmap = g 0 100000 65536\n");
}

static void assert_lines(const GuestSpec *spec, const char *lines)
{
    g_autoptr(json_t) config = proxmox_config_from_spec(spec);
    g_autoptr(json_t) both = json_pack("{s:O*,s:O*}", "env", json_object_get(config, "env"),
                                       "lxc", json_object_get(config, "lxc"));
    g_autofree char *text = proxmox_config_keys_to_text(both);
    g_assert_cmpstr(text, ==, lines);
}

/* It shares a field with the raw lines, and neither key changes the other. */
static void test_environment(void)
{
    static const char *const refused[] = {"A", "A-B=c", "A=b\rlxc.hook.mount = /a", "A=b "};
    g_autoptr(GuestSpec) plain = new_container(), two = set(plain, "env", "A=b = c\nWORD=");
    g_autoptr(GuestSpec) both = set(two, "lxc", "lxc.environment: OWN=1");
    g_autoptr(GuestSpec) no_env = set(both, "env", ""), no_lines = set(both, "lxc", "");

    g_autoptr(json_t) config = proxmox_config_from_spec(both);
    const json_t *env = json_object_get(config, "env");
    g_assert_cmpmem(json_string_value(env), json_string_length(env), "A=b = c\0WORD=", 13);

    g_auto(GStrv) native = lxc_config_find_all(both->definition, "lxc.environment");
    g_assert_cmpstrv(native, ((const char *[]){"OWN=1", "A=b = c", "WORD=", NULL}));
    g_assert_null(strstr(both->remembered, "WORD"));

    assert_lines(no_env, "lxc.environment: OWN=1\n");
    assert_lines(no_lines,
                 "lxc.environment.runtime: A=b = c\nlxc.environment.runtime: WORD=\n");
    g_assert_null(strstr(no_env->definition, "runtime"));

    for (size_t i = 0; i < G_N_ELEMENTS(refused); i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(json_t) keys = json_pack("{s:s}", "env", refused[i]);
        g_assert_false(proxmox_config_apply_to_spec(plain, keys, NULL, &error));
        g_assert_cmpstr(wire_error_get_field_name(error), ==, "env");
    }
}

/* What somebody has written into the configuration is in the list, and stays where it is. */
static void test_native_lines(void)
{
    g_autoptr(GuestSpec) plain = new_container();
    g_autofree char *text = g_strconcat(plain->definition, "lxc.tty.max = 3\n", NULL);
    g_autoptr(GuestSpec) edited = lxc_spec_read(text);
    g_autoptr(GError) error = NULL;
    copy_stored(edited, plain);

    g_autoptr(GuestSpec) more = set(edited, "lxc", "lxc.tty.max: 3\nlxc.cap.drop: mknod");
    g_assert_cmpstr(more->lxc, ==, "lxc.cap.drop = mknod");

    g_autoptr(json_t) without = json_pack("{s:s}", "lxc", "lxc.cap.drop: mknod");
    g_assert_false(proxmox_config_apply_to_spec(more, without, NULL, &error));
    g_assert_nonnull(strstr(error->message, "guest edit"));
}

static void test_bad_lines(void)
{
    static const char *const cases[] = {"memory: 5", "lxc.cap.drop", "lxc.rootfs.path: /",
                                        "lxc.cap.drop: a\rlxc.hook.mount = /a"};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestSpec) spec = new_container();
        g_autoptr(GError) error = NULL;
        g_autoptr(json_t) keys = json_pack("{s:s}", "lxc", cases[i]);
        g_assert_false(proxmox_config_apply_to_spec(spec, keys, NULL, &error));
        g_assert_cmpstr(wire_error_get_field_name(error), ==, "lxc");
    }

    const GuestSpec volume = {.lxc = "lxc.mount.entry = /a/ct-100-disk-1 a none bind"};
    g_assert_false(lxc_raw_validate_config_lines("", NULL, &volume, NULL, NULL));
}

static void test_device(void)
{
    g_autoptr(GuestSpec) plain = new_container();
    g_autoptr(GuestSpec) card = set(plain, "dev0", "/dev/dri/card0,gid=44,mode=0666,uid=1000");
    g_autoptr(GuestSpec) usual = set(card, "dev0", "/dev/dri/card0");
    g_autoptr(GuestSpec) sealed = set(card, "dev0", "/dev/dri/card0,deny-write=1");

    assert_key(card, "dev0", "/dev/dri/card0,gid=44,mode=0666,uid=1000");
    assert_has(card, "x-mode=0666,x-uid=1000,x-gid=44");
    assert_key(usual, "dev0", "/dev/dri/card0");
    assert_has(usual, "x-mode=0660 ");
    assert_key(sealed, "dev0", "/dev/dri/card0,deny-write=1");
    g_assert_true(sealed->devices->readonly);
}

static void test_args(void)
{
    static const char args[] = "-fw_cfg name=opt/com.coreos/config,file=/a.ign -name \"a <b>\" "
                               "-device usb-kbd -device e1000,id=a -device e1000,addr=9 "
                               "-device isa-applesmc,osk=a";
    g_autoptr(GuestSpec) plain = new_vm(), with = set(plain, "args", args);
    g_autoptr(GuestSpec) gone = set(with, "args", "");
    assert_key(with, "args", args);
    assert_has(with, "<entry name=\"opt/com.coreos/config\" file=\"/a.ign\"/>");
    assert_has(with, "<qemu:arg value=\"a &lt;b&gt;\"/>");
    assert_has(with, "\"{&quot;driver&quot;:&quot;usb-kbd&quot;}\"");
    assert_has(with, "\"e1000,id=a,addr=0x19\"");
    assert_has(with, "\"e1000,addr=9\"");
    assert_has(with, "\"isa-applesmc,osk=a\"");
    g_assert_null(strstr(with->remembered, "applesmc"));
    g_assert_true(!strstr(gone->definition, "commandline") &&
                  !strstr(gone->definition, "a.ign"));

    g_autoptr(GString) text = g_string_new(with->definition);
    (void)g_string_replace(text, "\"e1000,addr=9", "\"nvme", 1);
    g_autoptr(GuestSpec) edited = kvm_spec_parse(text->str, NULL);
    g_assert_true(g_pattern_match_simple("-name 'a <b>' * -device nvme *", edited->args));
}

static void test_uuid(void)
{
    g_autoptr(GuestSpec) plain = new_vm(), other = set(plain, "smbios1", "uuid=" OTHER);
    g_autoptr(GuestSpec) both = set(other, "args", "-S"),
                         back = set(other, "smbios1", "uuid=" UUID);
    g_assert_cmpstr(other->uuid, ==, UUID);
    assert_key(both, "smbios1", "uuid=" OTHER);
    assert_key(both, "args", "-S");
    assert_has(both, "type=1,uuid=" OTHER);
    g_assert_null(strstr(back->definition, OTHER));

    g_autoptr(GuestSpec) copy = guest_spec_copy(both);
    g_autoptr(KvmXml) xml = kvm_xml_parse(both->definition, strlen(both->definition), NULL);
    copy->uuid = "6a1b0e9a-0000-4000-8000-000000000001";
    kvm_spec_write(xml, both, copy);
    g_autoptr(GuestSpec) clone = kvm_spec_read(xml);
    g_assert_true(!clone->smbios_uuid && g_str_equal(clone->args, "-S"));
}

static void test_hardware(void)
{
    static const char *const cases[][3] = {
        {"vga", "vmware,memory=64", "type=\"vmvga\" vram=\"65536\""},
        {"vga", "qxl,memory=32", "vgamem=\"32768\" ram=\"131072\""},
        {"audio0", "device=AC97,driver=spice", "<sound model=\"ac97\""},
        {"cpu", "host,flags=+hv-evmcs", "<evmcs state=\"on\""},
        {"cpu", "host,hv-vendor-id=amd", "<vendor_id state=\"on\" value=\"amd\""},
        {"machine", "q35,viommu=intel", "<ioapic driver=\"qemu\""},
        {"hostpci0", "0000:01:00.0,x-vga=1", "<qemu:property name=\"x-vga\""},
        {"hostpci0", "0000:01:00.0,romfile=a.rom", "<rom file=\"/usr/share/kvm/a.rom\""},
        {"usb0", "spice,usb3=1", "spice"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GuestSpec) plain = new_vm(), with = set(plain, cases[i][0], cases[i][1]);
        g_autoptr(GuestSpec) gone = set(with, cases[i][0], "");
        assert_key(with, cases[i][0], cases[i][1]);
        assert_has(with, cases[i][2]);
        g_assert_null(strstr(gone->definition, cases[i][2]));
    }
}

static void test_config_drive(void)
{
    g_autoptr(json_t) keys = json_pack(
        "{s:s,s:s,s:s,s:s,s:s}", "name", "web", "citype", "configdrive2", "ciuser", "anna",
        "net0", "virtio,bridge=vmbr0", "ipconfig0", "ip=192.0.2.5/26,gw=192.0.2.1,ip6=auto");
    g_autoptr(GuestSpec) spec = configure(GUEST_KIND_VM, NULL, keys);

    g_autoptr(json_t) files = cloud_init_render(spec, UUID);
    g_autoptr(json_t) network =
        json_loads(wire_get_string(files, "openstack/latest/network_data.json", ""), 0, NULL);
    const char *mask, *gateway, *second;
    g_assert_cmpint(json_unpack(network, "{s:[{s:s,s:[{s:s}]},{s:s}]}", "networks", "netmask",
                                &mask, "routes", "gateway", &gateway, "type", &second),
                    ==, 0);
    g_assert_cmpstr(mask, ==, "255.255.255.192");
    g_assert_cmpstr(gateway, ==, "192.0.2.1");
    g_assert_cmpstr(second, ==, "ipv6_slaac");

    g_assert_nonnull(
        strstr(wire_get_string(files, "openstack/latest/meta_data.json", ""), "\"uuid\""));
    g_assert_nonnull(strstr(wire_get_string(files, "openstack/latest/user_data", ""), "anna"));
    g_assert_cmpstr(cloud_init_volume_label(spec), ==, "config-2");
}

static void test_trust(void)
{
    static const struct {
        GuestKind kind;
        const char *key, *value;
        gboolean reaches;
    } cases[] = {{GUEST_KIND_VM, "args", "-S", TRUE},
                 {GUEST_KIND_VM, "args", "-fw_cfg opt/a,file=/etc/shadow", TRUE},
                 {GUEST_KIND_VM, "hookscript", "local:snippets/a", TRUE},
                 {GUEST_KIND_VM, "smbios1", "uuid=" OTHER, FALSE},
                 {GUEST_KIND_CT, "hookscript", "local:snippets/a", TRUE},
                 {GUEST_KIND_CT, "lxc", "lxc.hook.mount: /a", TRUE},
                 {GUEST_KIND_CT, "lxc", "lxc.cap.drop: mknod", TRUE},
                 {GUEST_KIND_CT, "memory", "64", FALSE}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        gboolean vm = cases[i].kind == GUEST_KIND_VM;
        g_autoptr(GuestSpec) plain = vm ? new_vm() : new_container();
        g_autoptr(GuestSpec) spec = set(plain, cases[i].key, cases[i].value);
        g_autofree char *what =
            (vm ? &guest_restorer_kvm : &guest_restorer_lxc)->find_privilege(spec->definition);
        g_assert_cmpint(what != NULL, ==, cases[i].reaches);
    }
}

static void test_hooked(void)
{
    g_autoptr(GuestSpec) vm = new_vm();
    g_autoptr(GuestSpec) script = set(vm, "hookscript", "local:snippets/a");

    const GuestDriver *driver = guest_driver_of(GUEST_KIND_VM);
    g_assert_cmpint(guest_hookscript_max_start_delay(driver, vm->definition), ==, 0);
    g_assert_cmpint(guest_hookscript_max_start_delay(driver, script->definition), >,
                    GUEST_HOOKSCRIPT_SECONDS);
}

static GError *run_script(const char *text, guint seconds)
{
    g_autofree char *directory = g_dir_make_tmp("hookscript-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "hook", NULL);
    GError *error = NULL;
    g_assert_true(g_file_set_contents(path, text, -1, NULL) && g_chmod(path, 0700) == 0);

    (void)guest_hookscript_run(path, 101, "pre-start", seconds, NULL, &error);

    g_assert_true(g_unlink(path) == 0 && g_rmdir(directory) == 0);
    return error;
}

static void test_script(void)
{
    g_autoptr(GError) failed =
        run_script("#!/bin/sh\necho no GPU for \"$@\" >&2; exit 3\n", 600);
    g_autoptr(GError) late = run_script("#!/bin/sh\nexec yes\n", 1);
    /* Its child keeps the output open until that is closed. */
    g_autoptr(GError) none = run_script("#!/bin/sh\nyes &\n", 600);
    g_assert_true(
        g_str_has_suffix(failed->message, "(exit status 3): no GPU for 101 pre-start"));
    g_assert_error(late, WIRE_ERROR, WIRE_ERROR_TIMEOUT);
    g_assert_no_error(none);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/proxmox-raw/words", test_words);
    g_test_add_func("/proxmox-raw/lines", test_lines);
    g_test_add_func("/proxmox-raw/environment", test_environment);
    g_test_add_func("/proxmox-raw/native-lines", test_native_lines);
    g_test_add_func("/proxmox-raw/bad-lines", test_bad_lines);
    g_test_add_func("/proxmox-raw/device", test_device);
    g_test_add_func("/proxmox-raw/args", test_args);
    g_test_add_func("/proxmox-raw/uuid", test_uuid);
    g_test_add_func("/proxmox-raw/hardware", test_hardware);
    g_test_add_func("/proxmox-raw/config-drive", test_config_drive);
    g_test_add_func("/proxmox-raw/trust", test_trust);
    g_test_add_func("/proxmox-raw/hooked", test_hooked);
    g_test_add_func("/proxmox-raw/script", test_script);
    return g_test_run();
}
