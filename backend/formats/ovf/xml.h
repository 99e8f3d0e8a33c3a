/* ovf/xml - reading the XML of an OVF descriptor. Pure.
 *
 * Makers use any prefix and namespace, and several versions of the standard, so elements and
 * attributes go by their local names alone, in any letter case. <Section xsi:type="X_Type"> of
 * OVF 0.9 counts as <X>.
 *
 * A document type is refused before it is read, and with it all entities. libxml2 limits the
 * nesting to 256. Texts are without the white space around them, and borrowed from the
 * document.
 */
#pragma once

#include <glib.h>
#include <libxml/tree.h>

#define OVF_XML_MAX (4u << 20) /* bytes */

typedef xmlDoc OvfXml;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(OvfXml, xmlFreeDoc)

/* name: for errors. WIRE_ERROR_PARSE. */
OvfXml *ovf_xml_parse(const char *name, const char *bytes, size_t length, GError **error);

/* All of these take a NULL node. A name NULL stands for any. */
const char *ovf_xml_name(const xmlNode *node);
gboolean ovf_xml_is(const xmlNode *node, const char *name);
const xmlNode *ovf_xml_child(const xmlNode *node, const char *name);
const xmlNode *ovf_xml_next(const xmlNode *node, const char *name);
/* NOLINTBEGIN(bugprone-macro-parentheses): item is declared here */
#define OVF_EACH(item, node, name)                                                             \
    for (const xmlNode *item = ovf_xml_child(node, name); item; item = ovf_xml_next(item, name))
/* NOLINTEND(bugprone-macro-parentheses) */
/* The first child of that name whose attribute has that value, which may be NULL. */
const xmlNode *ovf_xml_find(const xmlNode *node, const char *name, const char *attribute,
                            const char *value);

/* NULL when it is absent or empty. */
const char *ovf_xml_attribute(const xmlNode *node, const char *name);
/* The same of the text of a child. */
const char *ovf_xml_text(const xmlNode *node, const char *child);

/* Whether a text, which may be NULL, is that word in any letter case. */
gboolean ovf_is_word(const char *text, const char *word);
/* 0 for what is no number. */
guint64 ovf_number(const char *text);
/* A quantity in units such as "byte * 2^20" or "MegaBytes". FALSE: they are no size. */
gboolean ovf_bytes(const char *quantity, const char *units, guint64 *bytes);
