#include "backend/formats/ovf/xml.h"

#include "backend/base/error.h"

#include <libxml/parser.h>
#include <string.h>

/* ---- parsing the document ---- */

static void reject_xml_doctype(void *parser, const xmlChar *name, const xmlChar *external,
                               const xmlChar *system)
{
    *(gboolean *)((xmlParserCtxt *)parser)->_private = TRUE;
    xmlStopParser(parser);
}

/* libxml2 takes the encoding from the byte order mark and the declaration. An editor that saves
 * as UTF-8 adds the mark and leaves the declaration, which libxml2 would prefer. */
static OvfXml *parse_document(const char *name, const char *bytes, size_t length,
                              GError **error)
{
    const gboolean is_marked = length >= 3 && memcmp(bytes, "\xef\xbb\xbf", 3) == 0;
    gboolean has_type = FALSE;
    xmlParserCtxt *parser = xmlNewParserCtxt();
    parser->_private = &has_type;
    parser->sax->internalSubset = reject_xml_doctype;
    g_autoptr(OvfXml) xml = xmlCtxtReadMemory(
        parser, bytes, (int)length, NULL, NULL,
        XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING | XML_PARSE_NOCDATA |
            XML_PARSE_NODICT | (is_marked ? XML_PARSE_IGNORE_ENC : 0));

    const xmlError *last = xmlCtxtGetLastError(parser);
    g_autofree char *reason = g_strdup(last && last->message ? last->message : "it is empty");
    char *advice = strstr(reason, "use XML_PARSE_HUGE"); /* not meant for users */
    if (advice)
        *advice = '\0';
    const int line = last ? last->line : 1;
    xmlFreeParserCtxt(parser);

    if (has_type)
        return wire_fail_null(
            error, WIRE_ERROR_PARSE,
            "%s is refused: it has a DOCTYPE, whose entities could name files "
            "of this node. Delete the DOCTYPE, and the .mf file that would no longer match",
            name);
    if (!xml)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "%s is not valid XML, in line %d: %s",
                              name, line, g_strchomp(reason));
    return g_steal_pointer(&xml);
}

static void strip_text_nodes(xmlNode *node)
{
    for (; node; node = node->next) {
        if (node->type == XML_TEXT_NODE && node->content)
            (void)g_strstrip((char *)node->content);
        if (node->type != XML_ELEMENT_NODE)
            continue;
        for (xmlAttr *attribute = node->properties; attribute; attribute = attribute->next)
            strip_text_nodes(attribute->children);
        strip_text_nodes(node->children);
    }
}

OvfXml *ovf_xml_parse(const char *name, const char *bytes, size_t length, GError **error)
{
    OvfXml *xml = parse_document(name, bytes, length, error);
    if (xml)
        strip_text_nodes(xml->children);
    return xml;
}

/* ---- elements ---- */

gboolean ovf_equal_nocase(const char *text, const char *word)
{
    return text && g_ascii_strcasecmp(text, word) == 0;
}

/* libxml2 leaves an undeclared namespace prefix in the name. */
static const char *xml_local_name(const char *name)
{
    const char *colon = strrchr(name, ':');
    return colon ? colon + 1 : name;
}

static const char *first_nonempty_text(const xmlNode *node)
{
    for (; node; node = node->next)
        if (node->type == XML_TEXT_NODE && node->content && *node->content)
            return (const char *)node->content;
    return NULL;
}

const char *ovf_xml_attribute(const xmlNode *node, const char *name)
{
    for (const xmlAttr *one = node ? node->properties : NULL; one; one = one->next)
        if (ovf_equal_nocase(xml_local_name((const char *)one->name), name))
            return first_nonempty_text(one->children);
    return NULL;
}

const char *ovf_xml_get_element_name(const xmlNode *node)
{
    const char *name = node ? xml_local_name((const char *)node->name) : "";
    const char *type = ovf_equal_nocase(name, "Section") || ovf_equal_nocase(name, "Content")
                           ? ovf_xml_attribute(node, "type")
                           : NULL;
    return type ? xml_local_name(type) : name;
}

gboolean ovf_xml_has_name(const xmlNode *node, const char *name)
{
    if (!node || node->type != XML_ELEMENT_NODE)
        return FALSE;
    const char *own = ovf_xml_get_element_name(node);
    return !name || (g_ascii_strncasecmp(own, name, strlen(name)) == 0 &&
                     (!own[strlen(name)] || ovf_equal_nocase(own + strlen(name), "_Type")));
}

static const xmlNode *find_sibling_element_by_name(const xmlNode *node, const char *name)
{
    while (node && !ovf_xml_has_name(node, name))
        node = node->next;
    return node;
}

const xmlNode *ovf_xml_child(const xmlNode *node, const char *name)
{
    return node ? find_sibling_element_by_name(node->children, name) : NULL;
}

const xmlNode *ovf_xml_next_sibling(const xmlNode *node, const char *name)
{
    return node ? find_sibling_element_by_name(node->next, name) : NULL;
}

const xmlNode *ovf_xml_find(const xmlNode *node, const char *name, const char *attribute,
                            const char *value)
{
    OVF_EACH (one, node, name)
        if (value && g_strcmp0(ovf_xml_attribute(one, attribute), value) == 0)
            return one;
    return NULL;
}

const char *ovf_xml_text(const xmlNode *node, const char *child)
{
    const xmlNode *found = ovf_xml_child(node, child);
    return found ? first_nonempty_text(found->children) : NULL;
}

/* ---- numbers ---- */

guint64 ovf_parse_number(const char *text)
{
    guint64 number = 0;
    if (text)
        (void)g_ascii_string_to_unsigned(text, 10, 0, G_MAXINT64, &number, NULL);
    return number;
}

/* Multiplies by "byte", "GigaBytes", "MB", "1024" or "2^20". In OVF, kilo always means 1024. */
static gboolean multiply_by_unit(guint64 *bytes, char *factor)
{
    static const char *const prefixes[] = {"kilo", "mega", "giga", "tera"};
    g_auto(GStrv) power = g_strsplit(g_strstrip(factor), "^", 2);
    guint64 base = 1024, exponent = 0;
    gboolean known = g_regex_match_simple("^(b|bytes?)$", factor, G_REGEX_CASELESS, 0);

    for (size_t i = 0; i < G_N_ELEMENTS(prefixes) && !known; i++) {
        g_autofree char *form =
            g_strdup_printf("^(%s ?bytes?|%ci?b)$", prefixes[i], *prefixes[i]);
        known = g_regex_match_simple(form, factor, G_REGEX_CASELESS, 0);
        exponent = i + 1;
    }

    if (!known) {
        exponent = 1;
        if (!power[0] || !(base = ovf_parse_number(g_strstrip(power[0]))) ||
            (power[1] &&
             !g_ascii_string_to_unsigned(g_strstrip(power[1]), 10, 0, 63, &exponent, NULL)))
            return FALSE;
    }

    while (exponent-- > 0)
        if (!g_uint64_checked_mul(bytes, *bytes, base))
            return FALSE;
    return *bytes <= G_MAXINT64;
}

gboolean ovf_convert_quantity_to_bytes(const char *quantity, const char *units, guint64 *bytes)
{
    guint64 product;
    g_auto(GStrv) factors = g_strsplit(units, "*", 8);
    if (!quantity || !g_ascii_string_to_unsigned(quantity, 10, 0, G_MAXINT64, &product, NULL))
        return FALSE;

    for (char **factor = factors; *factor; factor++)
        if (!multiply_by_unit(&product, *factor))
            return FALSE;
    *bytes = product;
    return TRUE;
}
