/* spec/xml - parses libvirt's domain XML. Pure.
 *
 * The text comes from libvirt's daemon, but parts of it were written by whoever defined the
 * domain, so it is read with care: at most KVM_XML_MAX bytes, no document type (hence no
 * entities but the five of XML), no network, nesting as libxml2 limits it. Elements that are
 * not known are skipped. Invalid numbers count as absent.
 *
 * Format: https://libvirt.org/formatdomain.html */
#pragma once

#include <glib.h>
#include <jansson.h>
#include <libxml/tree.h>

#define KVM_XML_MAX (4u << 20)

typedef xmlDoc KvmXml;

/* Fails with WIRE_ERROR_PARSE if the text is not a domain's XML. */
KvmXml *kvm_xml_parse(const char *text, size_t length, GError **error);
/* Like kvm_xml_parse(), but may leave out the snapshots' record, which has a whole definition
 * for each snapshot. The result must never be defined. */
KvmXml *kvm_xml_parse_settings(const char *text, GError **error);
/* Parses any other libvirt document. Returns NULL if the text is NULL, too long or not XML. */
KvmXml *kvm_xml_parse_with_any_root(const char *text);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(KvmXml, xmlFreeDoc)

/* The values that a GuestSummary needs. */
typedef struct {
    int vcpus;          /* current vCPUs; 0: unknown */
    guint64 memory_max; /* bytes; 0: not known */
    gboolean agent;     /* the guest agent's channel is connected */
} KvmXmlSummary;

KvmXmlSummary kvm_xml_summary(const KvmXml *xml);

/* The hardware part of kvm_describe(): a new object, see observe/describe.h. */
json_t *kvm_xml_describe_hardware(const KvmXml *xml);

/* Returns whether a domain's live and persistent definitions differ in a configured value.
 * Ignores what libvirt fills in at run time (identifiers, aliases, labels, ports, generated
 * paths, video memory, the expanded CPU), and currentMemory, which is the balloon size in the
 * live definition. */
gboolean kvm_xml_differ(const KvmXml *live, const KvmXml *saved);

/* Compare the CPU. An exact CPU (mode custom, no optional features) is started unchanged, and
 * the live definition with VIR_DOMAIN_XML_MIGRATABLE shows what it was started with.
 * kvm_xml_cpu_differs() returns whether the persistent model or features differ from that;
 * removed features are not detected, since libvirt may add some itself. Other CPUs are resolved
 * against the host at start, so a change between them is not detected. */
gboolean kvm_xml_has_exact_cpu_model(const KvmXml *saved);
gboolean kvm_xml_cpu_differs(const KvmXml *migratable, const KvmXml *saved);

/* The path (edit.h) of the guest agent's channel. */
#define KVM_AGENT_CHANNEL "devices/channel[target@name=org.qemu.guest_agent.0]"

/* The device alias that marks a CD as the VM's own cloud-init seed. */
#define KVM_SEED_ALIAS KVM_ALIAS_PREFIX "cloudinit"
/* libvirt preserves user-defined device aliases with this prefix. */
#define KVM_ALIAS_PREFIX "ua-"

/* Returns the NVRAM path of the named domain, or NULL if it has none. With firmware
 * auto-selection this is libvirt's default path, which the persistent definition omits. The
 * caller frees it. */
char *kvm_xml_nvram_path(const KvmXml *xml, const char *name);
/* Returns the possible paths of the NVRAM file, existing or not. Never NULL. */
GStrv kvm_xml_possible_nvram_paths(const KvmXml *xml, const char *name);
/* Returns the path (g_free) of the domain's emulated TPM state, which libvirt derives from the
 * UUID; NULL if it has no such TPM. */
char *kvm_xml_tpm_path(const KvmXml *xml);

/* Low-level accessors: the first child element with this name, the next sibling with the same
 * name, an attribute, the text content. Return NULL if absent or if node is NULL. Results are
 * borrowed from the document. */
xmlNode *kvm_xml_child(const xmlNode *node, const char *name);
xmlNode *kvm_xml_next_same_name_sibling(const xmlNode *node);
const char *kvm_xml_attribute(const xmlNode *node, const char *name);
const char *kvm_xml_get_element_text(const xmlNode *node);
xmlNode *kvm_xml_root(const KvmXml *xml);
/* Whether the node, which may be NULL, has the attribute with this value. */
gboolean kvm_xml_has_attribute(const xmlNode *node, const char *name, const char *value);

/* Parses text as a number. Returns FALSE if it is absent or not a number. */
gboolean kvm_xml_parse_number(const char *text, guint64 *out);
/* Converts an element like <memory unit='KiB'>N</memory> to bytes; FALSE if absent. */
gboolean kvm_xml_get_size_in_bytes(const xmlNode *node, guint64 *out);
