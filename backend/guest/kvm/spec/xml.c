#include "backend/guest/kvm/spec/xml.h"

#include "backend/base/error.h"
#include "backend/base/size.h"
#include "backend/guest/kvm/spec/edit.h"

#include <libxml/parser.h>
#include <string.h>

KvmXml *kvm_xml_parse(const char *text, size_t length, GError **error)
{
    if (length > KVM_XML_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT, "the domain's XML is over %u MiB",
                              KVM_XML_MAX >> 20);

    xmlDoc *xml = xmlReadMemory(text, (int)length, NULL, NULL,
                                XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING |
                                    XML_PARSE_NOBLANKS | XML_PARSE_NOCDATA | XML_PARSE_COMPACT);
    const xmlNode *root = xml ? xmlDocGetRootElement(xml) : NULL;
    if (!root || xml->intSubset || xml->extSubset ||
        strcmp((const char *)root->name, "domain") != 0) {
        wire_error_set(error, WIRE_ERROR_PARSE, "not the XML of a libvirt domain");
        xmlFreeDoc(xml);
        return NULL;
    }
    return xml;
}

/* Whether it has a comment, a CDATA section or a processing instruction. */
static gboolean has_declaration(const char *text)
{
    for (const char *at = text; (at = strpbrk(at, "!?")); at++)
        if (at > text && at[-1] == '<')
            return TRUE;
    return FALSE;
}

/* Finds the snapshots' record by its text. Without declarations every '<' begins a tag, so the
 * only two tags of this name belong together. */
static gboolean find_snapshots_record(const char *text, const char **begin, const char **end)
{
    static const char start_tag[] = "<gantry:snapshots", end_tag[] = "</gantry:snapshots>";
    const char *first = strstr(text, start_tag);
    if (!first || first[strlen(start_tag)] != ' ' || strstr(first + 1, start_tag))
        return FALSE;

    const char *last = strstr(first, end_tag);
    if (!last || has_declaration(text))
        return FALSE;

    *begin = first;
    *end = last + strlen(end_tag);
    return TRUE;
}

KvmXml *kvm_xml_parse_settings(const char *text, GError **error)
{
    const size_t length = strlen(text);
    const char *begin, *end;
    if (length > KVM_XML_MAX || !find_snapshots_record(text, &begin, &end))
        return kvm_xml_parse(text, length, error);

    g_autoptr(GString) rest = g_string_new_len(text, begin - text);
    g_string_append(rest, end);
    return kvm_xml_parse(rest->str, rest->len, error);
}

KvmXml *kvm_xml_parse_with_any_root(const char *text)
{
    return text && strlen(text) <= KVM_XML_MAX
               ? xmlReadMemory(text, (int)strlen(text), NULL, NULL,
                               XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING |
                                   XML_PARSE_NOBLANKS)
               : NULL;
}

xmlNode *kvm_xml_root(const KvmXml *xml)
{
    return xmlDocGetRootElement(xml);
}

static xmlNode *find_sibling_element_by_name(xmlNode *node, const char *name)
{
    for (; node; node = node->next)
        if (node->type == XML_ELEMENT_NODE && strcmp((const char *)node->name, name) == 0)
            return node;
    return NULL;
}

xmlNode *kvm_xml_child(const xmlNode *node, const char *name)
{
    return node ? find_sibling_element_by_name(node->children, name) : NULL;
}

xmlNode *kvm_xml_next_same_name_sibling(const xmlNode *node)
{
    return node ? find_sibling_element_by_name(node->next, (const char *)node->name) : NULL;
}

/* Returns the content of a single text node, else NULL. Entities are never expanded. */
static const char *get_text_if_sole_xml_child(const xmlNode *child)
{
    if (!child || child->type != XML_TEXT_NODE || child->next)
        return NULL;
    return (const char *)child->content;
}

const char *kvm_xml_attribute(const xmlNode *node, const char *name)
{
    for (const xmlAttr *attribute = node ? node->properties : NULL; attribute;
         attribute = attribute->next)
        if (strcmp((const char *)attribute->name, name) == 0)
            return get_text_if_sole_xml_child(attribute->children);
    return NULL;
}

gboolean kvm_xml_has_attribute(const xmlNode *node, const char *name, const char *value)
{
    return g_strcmp0(kvm_xml_attribute(node, name), value) == 0;
}

const char *kvm_xml_get_element_text(const xmlNode *node)
{
    return node ? get_text_if_sole_xml_child(node->children) : NULL;
}

gboolean kvm_xml_parse_number(const char *text, guint64 *out)
{
    return text && g_ascii_string_to_unsigned(text, 10, 0, G_MAXUINT64, out, NULL);
}

gboolean kvm_xml_get_size_in_bytes(const xmlNode *node, guint64 *out)
{
    const char *unit = kvm_xml_attribute(node, "unit");
    guint64 value, factor = unit && *unit ? size_unit_multiplier(unit, SIZE_SI) : 0;
    return kvm_xml_parse_number(kvm_xml_get_element_text(node), &value) &&
           g_uint64_checked_mul(out, value, factor ? factor : 1024);
}

KvmXmlSummary kvm_xml_summary(const KvmXml *xml)
{
    KvmXmlSummary brief = {0};
    const xmlNode *root = kvm_xml_root(xml);
    const xmlNode *vcpu = kvm_xml_child(root, "vcpu");
    guint64 count;
    if ((kvm_xml_parse_number(kvm_xml_attribute(vcpu, "current"), &count) ||
         kvm_xml_parse_number(kvm_xml_get_element_text(vcpu), &count)) &&
        count <= G_MAXUINT16)
        brief.vcpus = (int)count;

    (void)kvm_xml_get_size_in_bytes(kvm_xml_child(root, "memory"), &brief.memory_max);
    brief.agent = kvm_xml_has_attribute(
        kvm_edit_find_element(root, KVM_AGENT_CHANNEL "/target"), "state", "connected");
    return brief;
}

GStrv kvm_xml_possible_nvram_paths(const KvmXml *xml, const char *name)
{
    static const char *const endings[] = {"_VARS.fd", "_VARS.qcow2"};
    const xmlNode *os = kvm_xml_child(kvm_xml_root(xml), "os");
    const char *path = kvm_xml_text_at(os, "nvram");

    GStrv paths = g_new0(char *, G_N_ELEMENTS(endings) + 1);
    if (path)
        paths[0] = g_strdup(path);
    else if (kvm_xml_has_attribute(os, "firmware", "efi"))
        for (size_t i = 0; i < G_N_ELEMENTS(endings); i++)
            paths[i] = g_strconcat("/var/lib/libvirt/qemu/nvram/", name, endings[i], NULL);
    return paths;
}

char *kvm_xml_nvram_path(const KvmXml *xml, const char *name)
{
    g_auto(GStrv) paths = kvm_xml_possible_nvram_paths(xml, name);
    /* If there is only one candidate, the definition names that path explicitly, so return it
     * even if the file is missing. */
    for (char **path = paths; *path; path++)
        if (!paths[1] || g_file_test(*path, G_FILE_TEST_EXISTS))
            return g_strdup(*path);
    return NULL;
}

char *kvm_xml_tpm_path(const KvmXml *xml)
{
    const xmlNode *backend = kvm_edit_find_element(kvm_xml_root(xml), "devices/tpm/backend");
    const char *uuid = kvm_xml_text_at(kvm_xml_root(xml), "uuid");
    gboolean old = kvm_xml_has_attribute(backend, "version", "1.2");
    if (!uuid || !kvm_xml_has_attribute(backend, "type", "emulator"))
        return NULL;
    return g_build_filename("/var/lib/libvirt/swtpm", uuid,
                            old ? "tpm1.2/tpm-00.permall" : "tpm2/tpm2-00.permall", NULL);
}
