/* QEMU arguments that bypass libvirt: the fields `args` and `smbios_uuid`. See spec.h.
 *
 * The arguments go into <qemu:commandline>, some of them adapted, and the original text into
 * the metadata. That text is valid as long as it still produces these arguments. */
#include "backend/guest/kvm/spec/fields.h"

#include "backend/guest/spec/list_syntax.h"

#include <string.h>

#define QEMU_URI    "http://libvirt.org/schemas/domain/qemu/1.0"
#define ARGS_URI    "urn:gantry:args:1"
#define UUID_OPTION "type=1,uuid="
#define FW_CFG      "sysinfo[@type=fwcfg]"

/* libvirt assigns root bus slots bottom-up, and reserves the top ones for the chipset. */
enum { SLOT_FIRST = 0x19, SLOT_LAST = 0x10 };

typedef struct {
    GPtrArray *words; /* NULL-terminated */
    GPtrArray *files; /* QEMU fw_cfg files, as alternating names and paths */
    int slot;
} ExtraArgs;

static void extra_args_clear(ExtraArgs *plan)
{
    g_ptr_array_unref(plan->words);
    g_ptr_array_unref(plan->files);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ExtraArgs, extra_args_clear)

/* Turns a -fw_cfg file option into a libvirt entry. QEMU does not run as root, and AppArmor
 * lets it open only the files that libvirt knows of. */
static gboolean parse_fw_cfg_file(ExtraArgs *plan, const char *value)
{
    g_auto(GStrv) parts = g_regex_split_simple(
        "^(?:name=)?(opt/(?!ovmf/|org\\.qemu/)[^,]+),file=(/[^,]+)$", value, G_REGEX_RAW, 0);
    if (g_strv_length(parts) < 3)
        return FALSE;
    g_ptr_array_add(plan->files, g_strdup(parts[1]));
    g_ptr_array_add(plan->files, g_strdup(parts[2]));
    return TRUE;
}

/* Adapts a -device argument. libvirt passes its devices as JSON, which QEMU creates after all
 * others, so a user's device would take the first slot from libvirt's, or find no USB
 * controller. A device without options can be passed as JSON too; only QEMU knows the types of
 * options. */
static char *adapt_qemu_device_arg_for_libvirt(ExtraArgs *plan, const char *value)
{
    static const char pci[] =
        "^(driver=)?([\\w-]+-pci|virtio-(9p|balloon|blk|gpu|keyboard|mouse|net|rng|scsi|serial|"
        "tablet|vga)|e1000e?|rtl8139|vmxnet3|(ich9-)?intel-hda|AC97|ES1370|nvme|ivshmem-\\w+|"
        "(qemu|nec-usb)-xhci|usb-ehci|(ich9-)?ahci|VGA|qxl(-vga)?|pvscsi|megasas|lsi53c895a|"
        "i6300esb|pcie-root-port|pci-bridge|pci-serial),(?!(.*,)?(addr|bus)=)";
    if (g_regex_match_simple("^[\\w.-]+$", value, G_REGEX_RAW, 0))
        return g_strdup_printf("{\"driver\":\"%s\"}", value);
    return plan->slot >= SLOT_LAST && g_regex_match_simple(pci, value, G_REGEX_RAW, 0)
               ? g_strdup_printf("%s,addr=0x%x", value, plan->slot--)
               : g_strdup(value);
}

/* args may be NULL. */
static ExtraArgs parse_extra_args(const char *args)
{
    ExtraArgs plan = {g_ptr_array_new_with_free_func(g_free),
                      g_ptr_array_new_with_free_func(g_free), SLOT_FIRST};
    g_auto(GStrv) words = guest_args_split(args ? args : "");
    for (char **word = words; word && *word; word++) {
        if (word[1] && g_str_equal(*word, "-fw_cfg") && parse_fw_cfg_file(&plan, word[1])) {
            word++;
            continue;
        }
        g_ptr_array_add(plan.words, g_strdup(*word));
        if (word[1] && g_str_equal(*word, "-device"))
            g_ptr_array_add(plan.words, adapt_qemu_device_arg_for_libvirt(&plan, *++word));
    }

    g_ptr_array_add(plan.words, NULL);
    return plan;
}

static gboolean is_uuid_option(char *const *words)
{
    return words[0] && words[1] && g_str_equal(words[0], "-smbios") &&
           g_str_has_prefix(words[1], UUID_OPTION) &&
           g_uuid_string_is_valid(words[1] + strlen(UUID_OPTION));
}

static gboolean extra_args_match_argv(const ExtraArgs *plan, char *const *words)
{
    return g_strv_equal((const char *const *)plan->words->pdata, (const char *const *)words);
}

void kvm_read_extra_qemu_args(xmlNode *domain, GuestSpec *spec)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    XML_EACH (one, domain, "commandline/arg")
        if (kvm_xml_attribute(one, "value"))
            g_strv_builder_add(builder, kvm_xml_attribute(one, "value"));
    g_auto(GStrv) all = g_strv_builder_end(builder);

    char **words = all;
    const char *given =
        kvm_xml_get_element_text(kvm_edit_find_in_namespace(domain, "metadata/args", ARGS_URI));
    g_auto(ExtraArgs) plan = parse_extra_args(given);
    if (!extra_args_match_argv(&plan, words) && is_uuid_option(words)) {
        spec->smbios_uuid = guest_spec_strdup(spec, words[1] + strlen(UUID_OPTION));
        words += 2;
    }

    if (extra_args_match_argv(&plan, words))
        spec->args = guest_spec_strdup(spec, given);
    else if (*words)
        spec->args = guest_spec_own_pointer(spec, guest_args_join(words));
}

static xmlNode *add_namespaced_element(xmlNode *parent, const char *name, const char *uri,
                                       const char *prefix)
{
    xmlNode *element = kvm_edit_add_element(parent, name, NULL);
    xmlNs *space = xmlSearchNsByHref(parent->doc, parent, BAD_CAST uri);
    xmlSetNs(element, space ? space : xmlNewNs(element, BAD_CAST uri, BAD_CAST prefix));
    return element;
}

xmlNode *kvm_add_qemu_ns_element(xmlNode *domain, const char *name)
{
    return add_namespaced_element(domain, name, QEMU_URI, "qemu");
}

static void write_fw_cfg_entries(xmlNode *domain, const ExtraArgs *old, const ExtraArgs *plan)
{
    for (guint i = 0; i < old->files->len; i += 2)
        kvm_edit_remove_children(kvm_edit_find_element(domain, FW_CFG), "entry", "name",
                                 old->files->pdata[i]);
    for (guint i = 0; i < plan->files->len; i += 2)
        (void)kvm_edit_add_element(kvm_edit_ensure_element(domain, FW_CFG), "entry", "name",
                                   plan->files->pdata[i], "file", plan->files->pdata[i + 1],
                                   NULL);
    kvm_edit_remove_element_if_empty(kvm_edit_find_element(domain, FW_CFG));
}

/* Writes <qemu:commandline>. libvirt rejects an SMBIOS UUID that differs from the domain's, but
 * QEMU uses the last one on its command line. */
static void write_qemu_commandline_xml(xmlNode *domain, const char *uuid, const ExtraArgs *plan)
{
    xmlNode *line = kvm_edit_find_element(domain, "commandline");
    g_autofree char *option = g_strconcat(UUID_OPTION, uuid, NULL);
    if (!line)
        line = kvm_add_qemu_ns_element(domain, "commandline");

    kvm_edit_remove_children(line, "arg", NULL, NULL);
    if (uuid) {
        (void)kvm_edit_add_element(line, "arg", "value", "-smbios", NULL);
        (void)kvm_edit_add_element(line, "arg", "value", option, NULL);
    }
    for (char **word = (char **)plan->words->pdata; *word; word++)
        (void)kvm_edit_add_element(line, "arg", "value", *word, NULL);

    /* The schema requires <env> elements after the <arg> elements. */
    xmlNode *variable = xmlFirstElementChild(line);
    for (; kvm_edit_find_element(line, "arg") && xmlStrEqual(variable->name, BAD_CAST "env");
         variable = xmlFirstElementChild(line)) {
        xmlUnlinkNode(variable);
        (void)xmlAddChild(line, variable);
    }

    kvm_edit_remove_element_if_empty(line);
}

void kvm_args_write(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    /* Drop smbios_uuid in a clone, which must look like a different machine to the guest OS
     * too. */
    gboolean is_copy = old->uuid && g_strcmp0(old->uuid, spec->uuid) != 0;
    const char *uuid = is_copy ? NULL : spec->smbios_uuid;
    if (g_strcmp0(old->args, spec->args) == 0 && g_strcmp0(old->smbios_uuid, uuid) == 0)
        return;

    xmlNode *given = kvm_edit_find_in_namespace(domain, "metadata/args", ARGS_URI);
    g_auto(ExtraArgs) before = parse_extra_args(kvm_xml_get_element_text(given));
    g_auto(ExtraArgs) plan = parse_extra_args(spec->args);
    write_fw_cfg_entries(domain, &before, &plan);
    write_qemu_commandline_xml(domain, uuid, &plan);

    kvm_edit_remove_xml_node(given);
    if (spec->args)
        xmlNodeAddContent(add_namespaced_element(kvm_edit_ensure_element(domain, "metadata"),
                                                 "args", ARGS_URI, "given"),
                          BAD_CAST spec->args);
}
