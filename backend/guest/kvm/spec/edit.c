#include "backend/guest/kvm/spec/edit.h"

#include "backend/base/text.h"

/* Resolves one step of a path: NAME, or NAME[CHILD@ATTRIBUTE=VALUE] where CHILD may be
 * empty. */
static xmlNode *resolve_path_step(xmlNode *node, const char *text, gboolean make)
{
    g_auto(GStrv) part = g_strsplit_set(text, "[@=]", 5);
    xmlNode *child = kvm_xml_child(node, part[0]);
    while (child && part[1] &&
           !kvm_xml_has_attribute(kvm_edit_find_element(child, part[1]), part[2], part[3]))
        child = kvm_xml_next_same_name_sibling(child);
    if (child || !make)
        return child;

    child = xmlNewChild(node, NULL, BAD_CAST part[0], NULL);
    if (part[1])
        kvm_edit_set_attr(kvm_edit_ensure_element(child, part[1]), part[2], part[3]);
    return child;
}

static xmlNode *resolve_path(xmlNode *node, const char *path, gboolean make)
{
    g_auto(GStrv) steps = g_strsplit(path, "/", -1);
    for (char **text = steps; node && *text; text++)
        node = resolve_path_step(node, *text, make);
    return node;
}

xmlNode *kvm_edit_find_element(const xmlNode *node, const char *path)
{
    return resolve_path((xmlNode *)(gintptr)node, path, FALSE);
}

const char *kvm_xml_text_at(const xmlNode *node, const char *path)
{
    return kvm_xml_get_element_text(kvm_edit_find_element(node, path));
}

const char *kvm_xml_attribute_at(const xmlNode *node, const char *path, const char *name)
{
    return kvm_xml_attribute(kvm_edit_find_element(node, path), name);
}

xmlNode *kvm_edit_find_in_namespace(const xmlNode *node, const char *path, const char *uri)
{
    XML_EACH (one, node, path)
        if (one->ns && xmlStrEqual(one->ns->href, BAD_CAST uri))
            return one;
    return NULL;
}

xmlNode *kvm_edit_ensure_element(xmlNode *node, const char *path)
{
    return resolve_path(node, path, TRUE);
}

xmlNode *kvm_edit_find_element_by_attr(const xmlNode *node, const char *path, const char *below,
                                       const char *attribute, const char *value)
{
    XML_EACH (one, node, path)
        if (kvm_xml_has_attribute(kvm_edit_find_element(one, below), attribute, value))
            return one;
    return NULL;
}

void kvm_edit_remove_xml_node(xmlNode *node)
{
    xmlUnlinkNode(node);
    xmlFreeNode(node);
}

void kvm_edit_remove_element_if_empty(xmlNode *node)
{
    if (!xmlFirstElementChild(node))
        kvm_edit_remove_xml_node(node);
}

void kvm_edit_set_attr(xmlNode *node, const char *name, const char *value)
{
    if (value)
        (void)xmlSetProp(node, BAD_CAST name, BAD_CAST value);
    else
        (void)xmlUnsetProp(node, BAD_CAST name);
}

const char *kvm_format_decimal(char buffer[24], gint64 number)
{
    g_snprintf(buffer, 24, "%" G_GINT64_FORMAT, number);
    return buffer;
}

xmlNode *kvm_edit_add_element(xmlNode *node, const char *name, ...)
{
    va_list arguments;
    xmlNode *child = xmlNewChild(node, NULL, BAD_CAST name, NULL);
    va_start(arguments, name);
    for (const char *key; (key = va_arg(arguments, const char *));) {
        const char *value = va_arg(arguments, const char *);
        if (value)
            kvm_edit_set_attr(child, key, value);
    }
    va_end(arguments);
    return child;
}

void kvm_edit_set_text(xmlNode *node, const char *path, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    xmlNode *element = kvm_edit_ensure_element(node, path);
    xmlNodeSetContent(element,
                      BAD_CAST ""); /* just empty it: this call would not escape text */
    xmlNodeAddContent(element, BAD_CAST text);
}

void kvm_edit_remove_children(xmlNode *node, const char *name, const char *attribute,
                              const char *value)
{
    xmlNode *next = kvm_xml_child(node, name);
    while (next) {
        xmlNode *child = next;
        next = kvm_xml_next_same_name_sibling(child);
        if (!attribute || kvm_xml_has_attribute(child, attribute, value))
            kvm_edit_remove_xml_node(child);
    }
}

char *kvm_edit_print_element(xmlNode *node)
{
    xmlBuffer *buffer = xmlBufferCreate();
    (void)xmlNodeDump(buffer, node->doc, node, 0, 0);
    char *text = g_strdup((const char *)xmlBufferContent(buffer));
    xmlBufferFree(buffer);
    return text;
}

char *kvm_edit_serialize_xml(KvmXml *xml)
{
    xmlChar *text = NULL;
    int size = 0;
    xmlDocDumpFormatMemoryEnc(xml, &text, &size, "UTF-8", 1);
    char *copy = g_strndup((const char *)text, (gsize)size);
    xmlFree(text);
    return copy;
}
