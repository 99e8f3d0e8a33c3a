/* The readers of OVA, OVF, VMX and their disks against qemu-img, tar and tests/lib/vmware.py,
 * which share no code with them; and the writer of OVAs against the same. */
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/formats/efi_boot.h"
#include "backend/formats/foreign_vm.h"
#include "backend/formats/format.h"
#include "backend/formats/ovf/ova.h"
#include "backend/formats/ovf/ova_write.h"
#include "backend/formats/ovf/package.h"
#include "backend/formats/ovf/xml.h"
#include "backend/storage/image/uefi_store.h"
#include "backend/storage/tree/tree.h"

#include <fcntl.h>
#include <locale.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* More than one table of each format, and no whole grain in the end. */
enum { MIB = 1 << 20, SIZE = 34 * MIB + 1536 };

/* In the test's directory. $0 is the program in Python. */
static void shell(const char *script)
{
    g_autofree char *program =
        g_build_filename(g_getenv("SOURCE_ROOT"), "tests/lib/vmware.py", NULL);
    g_autofree char *all = g_strconcat(
        "to() { f=$1 o=$2; shift 2; qemu-img convert -f raw -O $f -o $o image \"$@\"; }; ",
        script, NULL);
    const char *argv[] = {"sh", "-ec", all, program, NULL};
    int status;

    g_assert_true(g_spawn_sync(NULL, (char **)(gintptr)argv, NULL, G_SPAWN_SEARCH_PATH, NULL,
                               NULL, NULL, NULL, &status, NULL));
    g_assert_cmpint(status, ==, 0);
}

static void write_file(const char *name, const char *text)
{
    g_assert_true(g_file_set_contents(name, text, -1, NULL));
}

static void make_image(void)
{
    static const size_t runs[][2] = {
        {0, 3000}, {MIB - 512, 2 * MIB + 70000}, {32 * MIB - 9000, 20000}, {SIZE - 5000, 5000}};

    int file = open("image", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    for (size_t i = 0; i < G_N_ELEMENTS(runs); i++) {
        g_autofree guint8 *data = g_malloc(runs[i][1]);
        for (size_t at = 0; at < runs[i][1]; at++)
            data[at] = at / 4096 % 5 ? (guint8)(at * 7 + at / 4099) : (guint8)g_test_rand_int();
        data[0] = data[511] = 1; /* no signature of any kind */
        g_assert_true(io_write_all_at(file, data, runs[i][1], (off_t)runs[i][0]));
    }
    (void)close(file);

    shell("to vmdk subformat=streamOptimized stream.vmdk; ln image image.img; ln image "
          "image-flat.vmdk");
}

/* ---- disks ---- */

static gboolean write_to(gpointer file, guint64 offset, const void *data, size_t length,
                         GError **error)
{
    g_autofree void *zeros = data ? NULL : g_malloc0(length);
    g_assert_true(io_write_all_at(*(int *)file, data ? data : zeros, length, (off_t)offset));
    return TRUE;
}

/* Into the file "copy". */
static gboolean copy_part(ForeignDisk *disk, ForeignLayers part, GError **error)
{
    int file = open("copy",
                    O_WRONLY | O_CREAT | O_CLOEXEC | (part == FOREIGN_TOP ? 0 : O_TRUNC), 0600);
    g_assert_cmpint(ftruncate(file, (off_t)disk->size), ==, 0);
    gboolean ok =
        foreign_disk_copy_data_to_sink(disk, part, &(ForeignSink){write_to, &file}, error);
    (void)close(file);
    return ok;
}

static RestoreSource *open_source(const char *name, const char *id, GError **error)
{
    g_autoptr(ImportFile) file = import_file_new_for_path(name, error);
    if (!file)
        return NULL;

    const ImportFormat *format = import_format_detect(file, error);
    if (!format)
        return NULL;
    return format->open(&(ImportSourceRef){file}, id, NULL, error);
}

/* Its first disk. */
static gboolean copy(const char *name, GError **error)
{
    g_autoptr(RestoreSource) source = open_source(name, NULL, error);
    ImportOrigin *package = source ? ((ForeignVm *)source)->package : NULL;
    return source &&
           copy_part(foreign_vm_find_disk(source, source->spec->disks), FOREIGN_WHOLE, error) &&
           (!package || ovf_package_verify(package, NULL, error));
}

static void assert_copy_is(const char *expected)
{
    g_autoptr(GMappedFile) one = g_mapped_file_new(expected, FALSE, NULL);
    g_autoptr(GMappedFile) other = g_mapped_file_new("copy", FALSE, NULL);
    const size_t length = g_mapped_file_get_length(one);
    g_assert_cmpuint(g_mapped_file_get_length(other), >=, length);
    g_assert_true(memcmp(g_mapped_file_get_contents(one), g_mapped_file_get_contents(other),
                         length) == 0);
}

static void assert_copies(const char *script, const char *name)
{
    g_autoptr(GError) error = NULL;
    g_test_message("%s", name);
    shell(script);
    (void)copy(name, &error);
    g_assert_no_error(error);
    assert_copy_is("image");
}

static void assert_refused(const char *script, const char *name, const char *words)
{
    g_autoptr(GError) error = NULL;
    shell(script);
    if (copy(name, &error) || !strstr(error->message, words))
        g_error("%s: no '%s' in: %s", name, words, error ? error->message : "its success");
}

static void test_formats(void)
{
    static const char *const cases[][2] = {
        {":", "image"},
        {":", "stream.vmdk"},
        {"to vmdk subformat=monolithicSparse a.vmdk; mv a.vmdk renamed.vmdk", "renamed.vmdk"},
        {"to vmdk subformat=monolithicFlat 'a b.vmdk'", "a b.vmdk"},
        {"to vmdk subformat=twoGbMaxExtentSparse split.vmdk", "split.vmdk"},
        {"head -c 2097152 image >p1.vmdk; tail -c +$((31 * 1048576 - 511)) image >p3.vmdk; "
         "tail -c +2097153 image | head -c 2097152 >p2.vmdk; printf 'CREATETYPE = "
         "\"custom\"\\r\\n"
         "RW 4096 FLAT \"P1.VMDK\" 0\\r\\nRW 4096 VMFS \"p2.vmdk\"\\r\\nRW 55296 ZERO\\r\\n"
         "RW 6147 FLAT \".\\\\p3.vmdk\" 1\\r\\n' >parts.vmdk",
         "parts.vmdk"},
        {"to qcow2 compat=1.1 -c a.qcow2", "a.qcow2"},
        {"to vpc force_size a.vhd", "a.vhd"},
        {"to vpc subformat=fixed,force_size fixed.vhd", "fixed.vhd"},
        {"to vdi static=off a.vdi", "a.vdi"},
        {"to vhdx block_size=1M a.vhdx", "a.vhdx"},
        {"gzip -k stream.vmdk", "stream.vmdk.gz"},
        {"zstd -q image", "image.zst"},
        {"gzip -k a.qcow2", "a.qcow2.gz"},
        {"(gzip -1 <image; echo signature) >signed.img.gz", "signed.img.gz"},
        {"(cat a.qcow2.gz; echo signature) >signed.qcow2.gz", "signed.qcow2.gz"},
        {"gzip -1k renamed.vmdk", "renamed.vmdk.gz"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        assert_copies(cases[i][0], cases[i][1]);
}

static void test_snapshots(void)
{
    shell("head -c 3145728 image >base-flat.vmdk; printf '# Disk "
          "DescriptorFile\\nversion=1\\nCID=12\\n"
          "parentCID=ffffffff\\ncreateType=\"vmfs\"\\nRW 6144 VMFS \"base-flat.vmdk\"\\n' "
          ">base.vmdk; "
          "$0 cowd base.vmdk one 3; $0 sesparse one.vmdk two 17; "
          "qemu-img create -q -f vmdk -o zeroed_grain=on -F vmdk -b two.vmdk three.vmdk; "
          "qemu-io -c 'write -q -P 7 1M 70k' -c 'write -q -z 2M 128k' three.vmdk");

    static const char *const layers[] = {"one.vmdk", "two.vmdk", "three.vmdk"};
    for (guint i = 0; i < G_N_ELEMENTS(layers); i++) {
        g_autofree char *script = g_strdup_printf("qemu-img convert %s expected", layers[i]);
        g_autoptr(ImportFile) file = import_file_new_for_path(layers[i], NULL);
        g_autoptr(GError) error = NULL;
        g_autoptr(ForeignDisk) disk = foreign_disk_open(file, 0, NULL, &error);
        g_assert_no_error(error);
        g_assert_cmpuint(disk->layers, ==, i + 2);

        g_assert_true(copy_part(disk, FOREIGN_BELOW, NULL));
        assert_copy_is(i ? "expected" : "base-flat.vmdk");

        shell(script);
        g_assert_true(copy_part(disk, FOREIGN_TOP, NULL));
        assert_copy_is("expected");

        g_assert_true(copy_part(disk, FOREIGN_WHOLE, NULL));
        assert_copy_is("expected");
    }

    assert_refused("printf '\\1' | dd of=two-delta.vmdk bs=1 seek=536 conv=notrunc status=none",
                   "two.vmdk", "shut the VM down properly");
    assert_refused("sed -i s/CID=12/CID=13/ base.vmdk", "one.vmdk",
                   "base.vmdk was changed after its snapshot one.vmdk");
    assert_refused("rm base.vmdk", "one.vmdk", "there is no file base.vmdk");
    assert_refused(":", "one-delta.vmdk", "use the small .vmdk file");
}

static void test_bad_disks(void)
{
#define DESCRIPTOR(lines) "printf 'createType=\"vmfs\"\\nCID=1\\n" lines "\\n' \"$PWD\" >bad"
    static const char *const cases[][2] = {
        {DESCRIPTOR("RW 1 FLAT \"%s/image\" 0"), "is outside of"},
        {"mkdir -p sub; " DESCRIPTOR("RW 1 FLAT \"sub/../../image\" 0"), "is outside of"},
        {DESCRIPTOR("RW 1 FLAT \"C:\\\\image\" 0"), "is outside of"},
        {"ln -sf \"$PWD/image\" link; " DESCRIPTOR("RW 1 FLAT \"link\" 0"),
         "is a link that leads"},
        {"mkfifo fifo; " DESCRIPTOR("RW 1 FLAT \"fifo\" 0"), "is not a regular file"},
        {DESCRIPTOR("RW 1 ZERO\\nparentFileNameHint=\"%s/image\""), "is outside of"},
        {DESCRIPTOR(
             "RW 1 ZERO\\nparentCID=1\\nparentFileNameHint=\"bad.vmdk\"") "; cp bad bad.vmdk",
         "63 snapshots"},
        {DESCRIPTOR("RW 1 VMFSRDM \"image\""), "vmkfstools"},
        {DESCRIPTOR("RW 999999 FLAT \"image-flat.vmdk\" 0"), "image-flat.vmdk is cut short"},
        {"mkdir .ssh; cp image .ssh/a.vmdk; " DESCRIPTOR("RW 1 FLAT \".ssh/a.vmdk\" 0"),
         "is hidden"},
        {"ln -s .ssh/a.vmdk key.vmdk; " DESCRIPTOR("RW 1 FLAT \"key.vmdk\" 0"), "is hidden"},
        {DESCRIPTOR("RW 1 FLAT \"image\" 0"), "does not look like a disk image"},
        {"ln -s image diary.vmdk; " DESCRIPTOR("RW 1 FLAT \"diary.vmdk\" 0"),
         "does not look like a disk image"},
        {DESCRIPTOR("RW 1 FLAT \"image.img\" 0"), "not a .vmdk file in the same folder"},
        {"ln image sub/b.vmdk; " DESCRIPTOR("RW 1 FLAT \"sub/b.vmdk\" 0"),
         "not a .vmdk file in the same folder"},
        {DESCRIPTOR("RW 1 ZERO\\nparentFileNameHint=\"image.img\""), "not a .vmdk file"},
        {DESCRIPTOR("RW 1 "
                    "ZERO\\nparentCID=ffffffff\\nddb.uuid.parent=\"00000000-0000-4000-0000-"
                    "000000000000\""),
         "VBoxManage clonemedium"},
        {DESCRIPTOR("RW 999999999999999 ZERO"), "64 TiB"},
        {"qemu-img create -q -f qcow2 -F raw -b \"$PWD/image\" bad", "depends on another file"},
        {"qemu-img create -q -f qcow2 -o data_file=\"$PWD/data\" bad 1M",
         "depends on another file"},
        {"qemu-img create -q -f qcow2 -F raw -b \"$PWD/image\" q; gzip <q >bad",
         "another file"},
        {"to qcow2 compat=1.1 q; head -c -70000 q >bad", "cut short"},
        {"to vmdk subformat=monolithicSparse q; head -c -70000 q >bad", "cut short"},
        {"head -c -70000 stream.vmdk >bad", "cut short"},
        {"head -c 65536 stream.vmdk >bad", "cut short"},
        {"gzip <stream.vmdk | head -c -9 >bad", "cut short"},
        {"(gzip <stream.vmdk; yes | head -c 8M) >bad", "trailing garbage"},
        {"cp stream.vmdk bad; echo xyz | dd of=bad bs=1 seek=65700 conv=notrunc status=none",
         "is damaged"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        assert_refused(cases[i][0], "bad", cases[i][1]);
}

/* ---- packages ---- */

#define MANIFEST(sum, files)                                                                   \
    sum "sum --tag " files " | sed 's/ (/(/; s/ = /= /; s/$/\\r/' >vm.mf; "

static void test_packages(void)
{
    static const char *const cases[][2] = {
        {"$0 ovf vm.ovf stream.vmdk; " MANIFEST(
             "sha256", "vm.ovf stream.vmdk") "tar cf a.ova "
                                             "--format=ustar vm.ovf vm.mf stream.vmdk",
         "a.ova"},
        {":", "vm.ovf"},
        {"d=$(printf 'long %0100d' 1); mkdir -p \"$d/my disks\"; cp stream.vmdk \"$d/my "
         "disks\"; "
         "$0 ovf \"$d/VM.OVF\" 'my%20disks/Stream.vmdk'; tar cf gnu.ova --format=gnu \"./$d\"; "
         "tar cf pax.ova --format=pax \"$d\"",
         "gnu.ova"},
        {":", "pax.ova"},
        {"gzip <stream.vmdk | split -b 100000 -d -a 9 - d.vmdk.gz.; $0 ovf vm.ovf "
         "d.vmdk.gz; " MANIFEST(
             "sha1", "vm.ovf d.vmdk.gz.0*") "tar cf chunks.ova d.vmdk.gz.0* vm.ovf vm.mf",
         "chunks.ova"},
        {"to qcow2 compat=1.1 d.img; $0 ovf vm.ovf d.img; " MANIFEST(
             "sha512", "vm.ovf d.img") "tar cf qcow2.ova vm.ovf d.img vm.mf",
         "qcow2.ova"},
        {"$0 ovf x.ovf stream.vmdk; sed 's/UTF-8/UTF-16/' x.ovf | iconv -t UTF-16 >wide.ovf",
         "wide.ovf"},
        {"iconv -t UTF-16 x.ovf >marked.ovf", "marked.ovf"},
        {"sed 's/UTF-8\"?>/ISO-8859-1\"?><!-- \xe9 -->/' x.ovf >latin.ovf", "latin.ovf"},
        {"ln -f stream.vmdk \u00e9.vmdk; $0 ovf y.ovf \u00e9.vmdk; "
         "sed '1s/^/\ufeff/; s/UTF-8/ISO-8859-1/' y.ovf >resaved.ovf",
         "resaved.ovf"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        assert_copies(cases[i][0], cases[i][1]);
}

static void test_bad_packages(void)
{
#define PACK "tar cf bad vm.ovf "
    static const char *const cases[][2] = {
        {"cp image raw; $0 ovf vm.ovf raw; " MANIFEST(
             "sha256", "vm.ovf raw") "echo x | dd of=raw "
                                     "bs=1M seek=20 conv=notrunc status=none; " PACK
                                     "vm.mf raw",
         "raw does not have the checksum that vm.mf lists"},
        {"echo >>vm.ovf; " PACK "vm.mf", "vm.ovf does not have the checksum"},
        {"echo 'MD5(raw)= 00' >vm.mf; " PACK "vm.mf", "not a SHA checksum"},
        {"rm vm.mf; " PACK, "there is no file raw in bad"},
        {PACK "raw; truncate -s 1M bad", "bad is cut short"},
        {PACK "--sparse raw", "tar --sparse"},
        {PACK "-P --transform s,raw,../raw, raw", "leads out of it"},
        {"ln -sf \"$PWD/image\" raw; " PACK "raw", "is a link"},
        {"tar cf bad stream.vmdk -H pax --pax-option comment:=$(printf %070000d 0)",
         "tar header of more than 64 KiB"},
        {"tar czf bad vm.ovf", "unpack it with 'tar xf'"},
        {"tar cf bad stream.vmdk", "without an .ovf file"},
        {"$0 ovf bad \"$PWD/image\"", "is outside of"},
        {"$0 ovf bad image", "does not look like a disk image"},
        {"mkdir -p images .cache; ln image .cache/a.img; $0 ovf bad .cache/a.img", "is hidden"},
        {"ln image images/vm-100-disk-0.raw; $0 ovf bad images/vm*", "a guest's volume"},
        {"$0 ovf bad ../image", "is outside of"},
        {"$0 ovf bad https://example.invalid/image", "is outside of"},
        {"$0 ovf bad image; sed -i \"1a<!DOCTYPE e [<!ENTITY x SYSTEM '$PWD/vm.ovf'>]>\" bad",
         "it has a DOCTYPE"},
        {"$0 ovf bad image; sed -i 's/<Disk /&parentRef=\"a\" /' bad", "without snapshots"},
        {"$0 ovf bad image.img; sed -i 's/2^20</2^63</' bad", "size of memory"},
        {"$0 ovf x image; head -c 900 x >bad", "not valid XML"},
        {"$0 ovf bad image; yes '' | head -c 5M >>bad", "may have 4096 KiB"},
        {"(echo '<Envelope>'; yes '<a>' | head -n 999; yes '</a>' | head -n 999; "
         "echo '</Envelope>') >bad",
         "not valid XML"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        assert_refused(cases[i][0], "bad", cases[i][1]);
}

/* ---- hardware ---- */

/* Its spec as JSON with ' for ", and then its sentences. */
static char *describe(const RestoreSource *source)
{
    g_autoptr(json_t) spec = guest_spec_to_json(source->spec);
    g_autofree char *json = json_dumps(spec, JSON_COMPACT | JSON_SORT_KEYS);
    GString *text = g_string_new(g_strdelimit(json, "\"", '\''));
    for (const GuestDiskSpec *disk = source->spec->disks; disk; disk = disk->next)
        g_string_append_printf(text, " %s=%s", disk->label,
                               disk->cdrom ? "cd"
                                           : restore_source_get_disk_file_name(source, disk));

    for (guint i = 0; i < source->changes->len; i++)
        g_string_append_printf(text, "\n%s.", (char *)source->changes->pdata[i]);
    for (guint i = 0; i < source->warnings->len; i++)
        g_string_append_printf(text, "\n%s.", (char *)source->warnings->pdata[i]);
    for (guint i = 0; i < source->refusals->len; i++)
        g_string_append_printf(text, "\n%s.", (char *)source->refusals->pdata[i]);
    return g_string_free(text, FALSE);
}

/* expected: texts with | between them. */
static void assert_has(const char *name, const char *id, const char *expected)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(RestoreSource) source = open_source(name, id, &error);
    g_assert_no_error(error);

    g_autofree char *text = describe(source);
    g_auto(GStrv) parts = g_strsplit(expected, "|", -1);
    for (char **part = parts; *part; part++)
        if (!strstr(text, *part))
            g_error("no %s in: %s", *part, text);
}

static void test_ovf(void)
{
    shell("$0 ovf two.ovf stream.vmdk image.img");
    assert_has("two.ovf", NULL,
               "'name':'web server'|'notes':'Ask Jos\xc3\xa9 & Co.'|'memory':134217728|"
               "'ostype':'l26'|'scsi_controller':'vmpvscsi'|scsi0=stream.vmdk scsi1=image|"
               "'boot':['scsi0','scsi1']|'uuid':'422c5082-d330-cc0e-c38c-a86cd7c15879'|"
               "'bridge':'VM Network'|'mac':'00:50:56:8a:12:34','model':'vmxnet3'|"
               "devices are left out: sound.|settings are left out: cpuHotAddEnabled.");
    write_file(
        "box.ovf",
        "<o:Envelope xmlns:o='http://schemas.dmtf.org/ovf/envelope/2'><o:References><o:File "
        "o:id='f' o:href='image.img'/></o:References><o:DiskSection><o:Disk o:diskId='d' "
        "o:fileRef='f'/>"
        "<o:Disk o:diskId='e' o:capacity='${size}' o:capacityAllocationUnits='GigaBytes'/>"
        "</o:DiskSection><o:DeploymentOptionSection><o:Configuration "
        "o:id='s'/><o:Configuration "
        "o:id='m' o:default='true'/></o:DeploymentOptionSection><o:VirtualSystemCollection>"
        "<o:VirtualSystem o:id='first'/><o:VirtualSystem "
        "o:id='box'><o:ProductSection><o:Property "
        "o:key='size' "
        "o:value='3'/></o:ProductSection><o:OperatingSystemSection><v:OSType>Windows7_64"
        "</v:OSType></o:OperatingSystemSection><o:VirtualHardwareSection>"
        "<Item><InstanceID>1</InstanceID><ResourceType>4</"
        "ResourceType><AllocationUnits>MegaBytes"
        "</AllocationUnits><VirtualQuantity>1</VirtualQuantity></Item>"
        "<Item o:configuration='m l'><InstanceID>1</InstanceID><ResourceType>4</ResourceType>"
        "<VirtualQuantity>512</VirtualQuantity></Item>"
        "<Item o:configuration='s'><ResourceType>4</ResourceType><VirtualQuantity>64"
        "</VirtualQuantity></Item>"
        "<Item><InstanceID>2</InstanceID><ResourceType>20</ResourceType><ResourceSubType>AHCI"
        "</ResourceSubType></Item>"
        "<StorageItem><Parent>2</Parent><ResourceType>17</ResourceType><HostResource>/disk/d"
        "</HostResource></StorageItem>"
        "<StorageItem><Parent>2</Parent><ResourceType>17</ResourceType><HostResource>/disk/e"
        "</HostResource><AddressOnParent>1</AddressOnParent></StorageItem>"
        "<EthernetPortItem><ResourceType>10</ResourceType><DefaultPortVID>20</DefaultPortVID>"
        "</EthernetPortItem></o:VirtualHardwareSection>"
        "<v:Machine uuid='{73ddb494-e4f8-499a-bd14-43afc51caae4}'><Hardware><Firmware "
        "type='EFI'/>"
        "<Network><Adapter slot='0' enabled='false'/><Adapter slot='1' enabled='true' "
        "MACAddress='080027FAE441' type='82540EM'/></Network></Hardware></v:Machine>"
        "</o:VirtualSystem></o:VirtualSystemCollection></o:Envelope>");
    assert_has(
        "box.ovf", "2",
        "'name':'box'|'memory':536870912|'ostype':'win10'|'bios':'ovmf'|'localtime':true|"
        "sata0=image.img sata1=an empty disk|'size':3221225472|'uuid':'73ddb494-e4f8-|"
        "'mac':'08:00:27:fa:e4:41','model':'e1000','vlan':20|the default one, 'm'|"
        "settings are left out: size.|its UEFI variables are left out");
    shell("sed \"s|<o:OperatingSystemSection>.*</v:OSType>|<o:OperatingSystemSection "
          "o:id='81'>|\" box.ovf >solaris.ovf");
    assert_has("solaris.ovf", "2", "'ostype':'other'");
}

static void test_left_out(void)
{
    shell("$0 ovf less.ovf stream.vmdk image.img; sed -i 's/ovf:id=.file1./& "
          "ovf:size=\"99999999\"/; "
          "s,>ovf:/disk/vmdisk2<,>ovf:/disk/vmdisk1<,; "
          "s,</VirtualSystem>,<VirtualHardwareSection/>&,' less.ovf; "
          "to qcow2 compat=1.1 inner.qcow2; qemu-img snapshot -c one inner.qcow2; "
          "printf 'createType=\"vmfs\"\\nRW 9 FLAT \"image-flat.vmdk\" 0\\n"
          "ddb.uuid.parent=\"00000000-0000-0000-0000-000000000000\"\\n' >other.vmdk");
    assert_has(
        "less.ovf", NULL,
        "the disk image.img is left out|stream.vmdk may be cut short|hardware for several");
    assert_has("inner.qcow2", NULL, "the snapshots of the disk are left out");
    assert_has("other.vmdk", NULL, "other.vmdk takes data from image-flat.vmdk");
}

static void test_doubts(void)
{
#define GPT(file, at, kind)                                                                    \
    "truncate -s 1M " file "; printf 'EFI PART' | dd of=" file " bs=1 seek=" at                \
    " conv=notrunc status=none; printf '" kind "' | dd of=" file                               \
    " bs=1 seek=1024 conv=notrunc status=none; "
#define ESP "\\50\\163\\52\\301\\37\\370\\322\\21\\272\\113\\0\\240\\311\\76\\311\\73"
    static const char *const cases[][3] = {
        {GPT("efi.img", "512", ESP) "$0 ovf efi.ovf efi.img", "efi.ovf",
         "'bios':'ovmf'|it gets UEFI"},
        {"sed 's/key=.cpuHotAddEnabled. vmw:value=.true./key=\"firmware\" vmw:value=\"bios\"/' "
         "efi.ovf >bios.ovf",
         "bios.ovf", "'bios':'seabios'"},
        {"qemu-img convert -f raw -O qcow2 efi.img RHEL-7.1.qcow2", "RHEL-7.1.qcow2",
         "'bios':'ovmf'|'name':'RHEL-7.1'|.ovf file next to"},
        {"gzip RHEL-7.1.qcow2", "RHEL-7.1.qcow2.gz", "'name':'RHEL-7.1'|cannot be inspected"},
        {GPT("4kn.img", "4096", ""), "4kn.img", "formatted for 4 KiB sectors"},
        {"head -c 600K image >cut.img; $0 ovf cut.ovf cut.img", "cut.ovf",
         "cut.img may be cut short"},
        {"cp cut.img cut.vhd", "cut.vhd", "not have the format that its name says"},
        {"cp cut.img cut-f001.vmdk", "cut-f001.vmdk", "one piece of a split disk"},
        {"sed 's,<Item>.*adapter 1.*,&\\n&,' efi.ovf | sed '0,/adapter 1/{/adapter "
         "1/{s//adapter 2/; "
         "s/VM Network/LAN/; s/ID>4/ID>9/}}' >cards.ovf",
         "cards.ovf", "'bridge':'LAN','index':1"},
        {"sed 's,<rasd:Connection>LAN,<rasd:AddressOnParent>7</rasd:AddressOnParent>&,; "
         "s,<rasd:Connection>VM,<rasd:AddressOnParent>8</rasd:AddressOnParent>&,' cards.ovf "
         ">slots.ovf",
         "slots.ovf", "'bridge':'VM Network','index':1"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        shell(cases[i][0]);
        assert_has(cases[i][1], NULL, cases[i][2]);
    }
}

static void test_old_disks(void)
{
#define GUID "1b4e28ba-2fa1-11d2-883f-0016d3cca427"
    static const char *const cases[][3] = {
        {"mkdir old; to vmdk subformat=monolithicFlat old/a+.vmdk; cd old; "
         "qemu-img create -q -f vmdk -F vmdk -b a+.vmdk a+-000001.vmdk",
         "old/a+.vmdk", "a+.vmdk has snapshots beside it|import the .vmx file"},
        {":", "old/a+-flat.vmdk", "has snapshots beside it"},
        {"cd old; qemu-img create -q -f vmdk -F vmdk -b a+-000001.vmdk a+-000002.vmdk",
         "old/a+-000001.vmdk", "may not be the newest"},
        {"to vhdx block_size=1M old/b.vhdx; touch old/b_" GUID ".avhdx", "old/b.vhdx",
         "checkpoints in Hyper-V"},
        {"to qcow2 compat=1.1 old/c.qcow2; touch old/c.1767225600", "old/c.qcow2",
         "qemu-img convert"},
        {"mkdir -p box/Snapshots; to vdi static=off box/d.vdi; touch 'box/Snapshots/{" GUID
         "}.vdi'",
         "box/d.vdi", "an OVA in VirtualBox"},
        {"mkdir loop; to vdi static=off loop/e.vdi; ln -s Snapshots loop/Snapshots",
         "loop/e.vdi", "Snapshots cannot be listed"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        shell(cases[i][0]);
        assert_has(cases[i][1], NULL, cases[i][2]);
    }

    g_autoptr(RestoreSource) newest = open_source("old/a+-000002.vmdk", NULL, NULL);
    g_assert_cmpuint(newest->refusals->len, ==, 0);
    g_assert_cmpuint(newest->warnings->len, ==, 1); /* that its snapshots are left out */
}

static GStrv refuse_listing(ImportOrigin *origin, const char *folder, GError **error)
{
    return wire_fail_null(error, WIRE_ERROR_FAILED, "no listing");
}

/* File modes would not stop root. */
static void test_unlistable_folder(void)
{
    static ImportOriginOps ops;
    g_autoptr(ImportFile) file = import_file_new_for_path("stream.vmdk", NULL);
    ops = *file->origin->ops;
    ops.list = refuse_listing;
    file->origin->ops = &ops;

    const ImportFormat *format = import_format_detect(file, NULL);
    g_autoptr(RestoreSource) source = format->open(&(ImportSourceRef){file}, NULL, NULL, NULL);
    g_assert_nonnull(source);
    g_assert_cmpuint(source->warnings->len, >, 0);
    g_assert_nonnull(strstr(source->warnings->pdata[0], "no listing"));
}

static void test_in_use(void)
{
    g_autoptr(GError) error = NULL;
    assert_refused("to vmdk subformat=monolithicFlat busy.vmdk; touch busy.vmdk.lck",
                   "busy.vmdk", "remove busy.vmdk.lck");
    g_assert_cmpint(unlink("busy.vmdk.lck"), ==, 0);

    /* It answers once it has the image open, and ends with its input. */
    const char *argv[] = {"qemu-io", "-f", "raw", "busy-flat.vmdk", NULL};
    GPid qemu;
    int input, output;
    char prompt;
    g_assert_true(g_spawn_async_with_pipes(NULL, (char **)(gintptr)argv, NULL,
                                           G_SPAWN_SEARCH_PATH | G_SPAWN_DO_NOT_REAP_CHILD,
                                           NULL, NULL, &qemu, &input, &output, NULL, NULL));
    g_assert_true(io_read_all(output, &prompt, 1));
    assert_refused(":", "busy.vmdk", "busy-flat.vmdk is in use");

    (void)close(input);
    g_assert_cmpint(waitpid(qemu, NULL, 0), ==, qemu);
    (void)close(output);

    g_autoptr(ImportFile) file = import_file_new_for_path("busy.vmdk", NULL);
    g_autoptr(ForeignDisk) disk = foreign_disk_open(file, 0, NULL, NULL);
    g_assert_true(import_origin_check_unchanged(file->origin, NULL));

    shell("touch -d tomorrow busy-flat.vmdk");
    g_assert_true(copy_part(disk, FOREIGN_WHOLE, NULL));
    g_assert_false(import_origin_check_unchanged(file->origin, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_CONFLICT);
}

static void test_units(void)
{
    static const char *const good[] = {
        "byte * 2^20", "byte*1024*1024",  "byte * 2 ^ 20", "MegaBytes",
        "MB",          "KiloBytes * 1024"};
    static const char *const bad[] = {"hertz * 10^6", "byte * 2^64", "byte * ", "TB*TB"};
    guint64 bytes;

    for (size_t i = 0; i < G_N_ELEMENTS(good); i++) {
        g_assert_true(ovf_convert_quantity_to_bytes("3", good[i], &bytes));
        g_assert_cmpuint(bytes, ==, 3 << 20);
    }

    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++)
        g_assert_false(ovf_convert_quantity_to_bytes("3", bad[i], &bytes));
}

static void assert_notes_decoded(const char *encoding, const char *bytes, const char *notes)
{
    g_autofree char *text = g_strdup_printf(
        ".encoding = \"%s\"\nvirtualHW.version = \"19\"\nmemsize = 256\nannotation = \"%s\"\n",
        encoding, bytes);
    g_autofree char *member = g_strdup_printf("'notes':'%s'", notes);
    write_file("coded.vmx", text);
    assert_has("coded.vmx", NULL, member);
}

static void test_vmx(void)
{
    assert_notes_decoded("windows-949-2000", "\xc7\xd1", "\ud55c");
    assert_notes_decoded("Shift_JIS", "~\x87\x40", "~\u2460");

    shell("ln -f stream.vmdk '\xe2\x82\xac disk.vmdk'");
    write_file(
        "a.vmx",
        "#!/usr/bin/vmware\r\n.encoding = \"windows-1252\"\r\nVIRTUALHW.VERSION = \"19\"\r\n"
        "displayname = \"caf\xe9\"\r\nannotation = \"a|0A|22b|22\"\r\nmemsize=256\r\n"
        "numvcpus = \"12\"\r\nguestOS = \"rhel9-64\"\r\nscsi0.virtualDev = \"pvscsi\"\r\n"
        "scsi0:10.present = \"TRUE\"\r\nscsi0:10.fileName = \"image.img\"\r\n"
        "SCSI0:2.Present = \"true\"\r\nscsi0:2.FILENAME = \"\x80 DISK.vmdk\"\r\n"
        "scsi0:3.present = \"FALSE\"\r\nscsi0:3.fileName = \"gone.vmdk\"\r\n"
        "ide1:0.present = \"TRUE\"\r\nide1:0.deviceType = \"cdrom-image\"\r\n"
        "ide1:0.fileName = \"/vmfs/a.iso\"\r\nbios.bootOrder = \"ethernet1,hdd\"\r\n"
        "bios.hddOrder = \"scsi0:10\"\r\nethernet1.present = \"TRUE\"\r\n"
        "ethernet1.addressType = \"static\"\r\nethernet1.address = \"00:50:56:00:00:0A\"\r\n"
        "ethernet1.generatedAddress = \"00:0c:29:00:00:01\"\r\nsound.present = \"TRUE\"\r\n"
        "uuid.bios = \"56 4d 6c 27 96 ea 12 07-6f 0b b1 1d 81 46 9b 0b\"\r\n"
        "vhv.enable = \"TRUE\"\r\nscsi0.pciSlotNumber = \"160\"\r\n");
    assert_has(
        "a.vmx", NULL,
        "'name':'caf\xc3\xa9'|'notes':'a\\n\\'b\\''|'memory':268435456|'cores':12|"
        "'sockets':1|scsi0=\xe2\x82\xac disk.vmdk scsi1=image.img sata0=cd|"
        "'boot':['net0','scsi1','scsi0','sata0']|'mac':'00:50:56:00:00:0a','model':'pcnet'|"
        "'uuid':'276c4d56-ea96-0712-6f0b-b11d81469b0b'|'volume':'/vmfs/a.iso'|"
        "devices are left out: sound.|settings are left out: vhv.enable.");
    assert_refused("sed s/image.img/gone.vmdk/ a.vmx >b.vmx", "b.vmx",
                   "into the folder of b.vmx");
    assert_refused("sed /encoding/d a.vmx >b.vmx", "b.vmx", "b.vmx is not UTF-8, in line 3");
    assert_refused("sed s/windows-1252/runes/ a.vmx >b.vmx", "b.vmx", "unknown encoding runes");
    assert_refused("mkdir a.vmx.lck", "a.vmx", "is in use");
    assert_refused("rmdir a.vmx.lck; echo \"scsi0:10.fileName = $PWD/image\" >>a.vmx", "a.vmx",
                   "is outside of");
}

static void test_vmx_iso(void)
{
    static const struct {
        const char *path;
        gboolean found;
    } cases[] = {{"seed.iso", TRUE},
                 {"C:\\VMs\\web\\seed.iso", TRUE},
                 {"/vmfs/volumes/a/web/seed.iso", TRUE},
                 {"gone.iso", FALSE}};

    write_file("seed.iso", "data");
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text =
            g_strconcat("memSize=64\nide1:0.present=TRUE\nide1:0.deviceType=cdrom-image\n"
                        "scsi0:0.present=TRUE\nscsi0:0.fileName=stream.vmdk\nide1:0.fileName=",
                        cases[i].path, NULL);
        write_file("cd.vmx", text);

        g_autoptr(RestoreSource) source = open_source("cd.vmx", NULL, NULL);
        const ImportFile *iso = foreign_vm_find_iso(source, source->spec->disks->next);
        g_assert_cmpint(iso != NULL, ==, cases[i].found);
    }
}

static void test_controllers(void)
{
    static const char *const cases[][2] = {
        {"scsi0.virtualDev=lsisas1068", "scsi0=|'scsi_controller':'lsisas1068'"},
        {"scsi0.virtualDev=lsisas1068\nguestOS=windows7-64", "ide0=|'machine':'pc'"},
        {"scsi0.virtualDev=lsilogic\nsata0.present=TRUE",
         "sata0=|can't stay on LSI Logic Parallel"},
        {"scsi0.virtualDev=buslogic\nsata0.present=TRUE\nguestOS=winxppro",
         "ide0=|'localtime':true"},
        {"scsi0.virtualDev=pvscsi\nfirmware=efi\nuefi.secureBoot.enabled=TRUE",
         "sata0=|'bios':'ovmf'|'secureboot':true"},
        {"scsi0.virtualDev=pvscsi\nnvme0:0.present=TRUE\nnvme0:0.fileName=image.img",
         "scsi1=image"},
        {"ide0:0.present=TRUE\nide0:0.fileName=image.img\nguestOS=windows7srv-64",
         "ide0=image.img ide1=stream.vmdk|boots from ide0 (ide0:0), which is a guess|older "
         "Windows"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text =
            g_strconcat("memSize=64\nscsi0:0.present=TRUE\nscsi0:0.fileName=stream.vmdk\n",
                        cases[i][0], NULL);
        write_file("c.vmx", text);
        assert_has("c.vmx", NULL, cases[i][1]);
    }
}

static GBytes *load(const char *path)
{
    g_autoptr(GMappedFile) file = g_mapped_file_new(path, FALSE, NULL);
    return g_mapped_file_get_bytes(file);
}

static gboolean has_bytes(GBytes *bytes, const char *wanted, size_t length)
{
    return memmem(g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes), wanted, length) !=
           NULL;
}

static void test_variables(void)
{
    shell("$0 nvram nvram");
    g_autoptr(GBytes) vmware = load("nvram"), taken = efi_boot_read_variables(vmware);
    g_autoptr(GBytes) defaults = load("/usr/share/OVMF/OVMF_VARS_4M.ms.fd");
    g_autoptr(GBytes) ovmf = efi_boot_write_variables(defaults, taken),
                      again = efi_boot_read_variables(ovmf);

    /* The entry begins at its partition, and is the only one in the order. */
    g_assert_true(has_bytes(taken, "l\0a\0b\0\0\0\4\1\x2a\0", 12));
    g_assert_true(has_bytes(taken, "e\0r\0\0\0\4\0", 8));
    g_assert_false(has_bytes(taken, "e\0r\0\0\0\4\0\0\0", 10));
    g_assert_false(has_bytes(taken, "V\0i\0r\0", 6));
    g_assert_true(g_bytes_equal(taken, again));

    /* An entry that names only a file survives an export, too. */
    g_autoptr(GBytes) none = efi_boot_read_variables(defaults),
                      entry = efi_boot_entry_new("\\A.EFI");
    g_autoptr(GBytes) with_entry = efi_boot_write_variables(defaults, entry);
    g_autoptr(GBytes) exported = efi_boot_read_variables(with_entry);
    g_assert_false(efi_boot_has_entry(none));
    g_assert_true(efi_boot_has_entry(exported));
    g_assert_true(g_bytes_equal(entry, exported));
}

static void test_variable_space(void)
{
    enum { LARGE = 100 << 10 };
    g_autofree guint8 *data = g_malloc0((gsize)3 * LARGE);
    UefiVariable variable = {.guid = (const guint8 *)UEFI_GLOBAL_GUID,
                             .name = (const guint8 *)"A\0\0",
                             .name_length = 4,
                             .data = data,
                             .length = LARGE};

    /* The store has room for two such values, so the space of the old ones is reused. */
    g_autoptr(GBytes) store = load("/usr/share/OVMF/OVMF_VARS_4M.ms.fd");
    for (int i = 0; i < 4; i++) {
        g_autoptr(GBytes) old = store;
        store = uefi_store_set(old, &variable, 1);
        g_assert_nonnull(store);
    }

    variable.length = (size_t)3 * LARGE;
    g_assert_null(uefi_store_set(store, &variable, 1));

    /* What follows a damaged slot would be lost. */
    const gsize size = g_bytes_get_size(store);
    guint8 *bytes = g_memdup2(g_bytes_get_data(store, NULL), size);
    *(guint8 *)memmem(bytes, size, "\xaa\x55\x3f", 3) = 0;
    g_autoptr(GBytes) damaged = g_bytes_new_take(bytes, size);
    g_assert_null(uefi_store_set(damaged, NULL, 0));
}

/* ---- export ---- */

static void test_export(void)
{
    static const char json[] =
        "{\"name\":\"a<b>\",\"memory\":268435456,\"sockets\":2,\"cores\":2,\"threads\":2,"
        "\"bios\":\"ovmf\",\"ostype\":\"l26\",\"notes\":\"x & y\",\"tags\":[\"prod\"],"
        "\"tpm\":true,\"onboot\":true,\"protection\":true,"
        "\"uuid\":\"276c4d56-ea96-0712-6f0b-b11d81469b0b\",\"boot\":[\"sda\",\"vda\"],"
        "\"disks\":[{\"name\":\"sda\",\"cdrom\":true,\"bus\":\"sata\"},{\"name\":\"vda\","
        "\"bus\":"
        "\"virtio\",\"serial\":\"S1\"}],\"nics\":[{\"bridge\":\"vmbr1\",\"model\":\"virtio\","
        "\"mac\":\"52:54:00:00:00:01\",\"vlan\":7}]}";

    g_autoptr(json_t) object = json_loads(json, 0, NULL);
    g_autoptr(GuestSpec) spec = guest_spec_from_json(GUEST_KIND_VM, object, NULL);
    g_autoptr(ImportFile) image = import_file_new_for_path("image", NULL);
    g_autoptr(GHashTable) contents = g_hash_table_new(NULL, NULL);
    int file = open("out.ova", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    guint64 size = 0;
    g_hash_table_insert(contents, guest_spec_disk(spec, "vda"), image);

    g_assert_true(ova_write(spec, contents, NULL, "[RULES]\n# <a> \"b\"\n",
                            &(OvaOutput){write_to, &file}, &size, NULL));
    g_assert_cmpuint(size, ==, (guint64)lseek(file, 0, SEEK_END));
    (void)close(file);

    shell("mkdir out; cd out; [ \"$(tar xvf ../out.ova | xargs)\" = "
          "'a_b_.ovf a_b_.mf a_b_-disk1.vmdk' ]; sed 's/(/ (/; s/=/ =/' *.mf | sha256sum "
          "--quiet -c; "
          "qemu-img compare -q *.vmdk ../image; grep -q \"size=.$(stat -c%s *.vmdk)\" *.ovf; "
          "grep -q 564d6c27-96ea-1207 *.ovf; sed '/<gantry:Spec/d' *.ovf >plain.ovf");

    assert_copies(":", "out.ova");
    assert_has(
        "out.ova", NULL,
        "'name':'a<b>'|'sockets':2|'cores':2|'threads':2|'bios':'ovmf'|'notes':'x & y'|"
        "'tags':['prod']|'uuid':'276c4d56-ea96-0712-|'boot':['sata0','virtio0']|'serial':'S1'|"
        "'bridge':'vmbr1'|'mac':'52:54:00:00:00:01','model':'virtio','vlan':7|'tpm':true|"
        "its TPM starts empty|'onboot':true|'protection':true");

    g_autoptr(RestoreSource) back = open_source("out.ova", NULL, NULL);
    g_assert_cmpstr(back->firewall, ==, "[RULES]\n# <a> \"b\"\n");

    assert_has("out/plain.ovf", NULL,
               "'cores':4|sata0=a_b_-disk1.vmdk sata1=cd|'model':'e1000'");
    assert_refused("head -c -1536 out/*.vmdk >bad", "bad", "cut short");
}

static void test_large_member(void)
{
    guint8 head[OVA_BLOCK];
    ova_write_tar_header(head, "large", G_GUINT64_CONSTANT(9) << 30, 0);
    g_assert_true(g_file_set_contents("large.tar", (char *)head, sizeof head, NULL));
    shell("truncate -s +$((9 * 1024 * 1024 + 10))K large.tar; tar tvf large.tar | grep -q "
          "9663676416");

    g_autoptr(ImportFile) archive = import_file_new_for_path("large.tar", NULL);
    g_autoptr(ImportOrigin) ova = ova_open(archive, NULL);
    g_autoptr(ImportFile) member = import_origin_open_file(ova, "large", NULL);
    g_assert_cmpuint(member->size, ==, G_GUINT64_CONSTANT(9) << 30);
}

/* macOS writes decomposed names, and so do its OVF files. */
static void test_member_name_keeps_its_bytes(void)
{
    shell("touch 'u\xcc\x88'; LC_ALL=C.UTF-8 tar cf names.tar -H pax 'u\xcc\x88'");
    g_assert_nonnull(setlocale(LC_CTYPE, "C.UTF-8"));

    g_autoptr(ImportFile) archive = import_file_new_for_path("names.tar", NULL);
    g_autoptr(ImportOrigin) ova = ova_open(archive, NULL);
    g_autoptr(ImportFile) member = import_origin_open_file(ova, "u\xcc\x88", NULL);
    g_assert_nonnull(member);

    (void)setlocale(LC_CTYPE, "C");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_autofree char *directory = g_dir_make_tmp("gantry-foreign-XXXXXX", NULL);
    g_assert_cmpint(chdir(directory), ==, 0);
    make_image();

    g_test_add_func("/foreign/formats", test_formats);
    g_test_add_func("/foreign/snapshots", test_snapshots);
    g_test_add_func("/foreign/bad-disks", test_bad_disks);
    g_test_add_func("/foreign/packages", test_packages);
    g_test_add_func("/foreign/bad-packages", test_bad_packages);
    g_test_add_func("/foreign/member-name", test_member_name_keeps_its_bytes);
    g_test_add_func("/foreign/ovf", test_ovf);
    g_test_add_func("/foreign/left-out", test_left_out);
    g_test_add_func("/foreign/doubts", test_doubts);
    g_test_add_func("/foreign/old-disks", test_old_disks);
    g_test_add_func("/foreign/in-use", test_in_use);
    g_test_add_func("/foreign/unlistable-folder", test_unlistable_folder);
    g_test_add_func("/foreign/units", test_units);
    g_test_add_func("/foreign/vmx", test_vmx);
    g_test_add_func("/foreign/controllers", test_controllers);
    g_test_add_func("/foreign/vmx-iso", test_vmx_iso);
    g_test_add_func("/foreign/variables", test_variables);
    g_test_add_func("/foreign/variable-space", test_variable_space);
    g_test_add_func("/foreign/export", test_export);
    g_test_add_func("/foreign/large-member", test_large_member);

    const int status = g_test_run();
    (void)dir_tree_remove(directory, NULL);
    return status;
}
