/* vmx/text - parses VMware's settings files: a .vmx, or a VMDK descriptor. Pure.
 *
 *     scsi0:0.fileName = "web.vmdk"
 *
 * Keys are case-insensitive, and the last duplicate wins. Quotes are optional, |22 stands for
 * the byte 0x22, and the key `.encoding` or `encoding` names the file's character set.
 */
#pragma once

#include <glib.h>

#define VMX_TEXT_MAX (1u << 20) /* bytes */

typedef struct {
    char *key; /* in its original case */
    char *value;
    gboolean was_read; /* the importer has looked this setting up */
} VmxSetting;

/* All strings are valid UTF-8. */
typedef struct {
    GPtrArray *settings; /* of VmxSetting, in the file's order */
    GPtrArray *lines;    /* lines that are neither settings nor comments */
    GHashTable *by_key;  /* private */
} VmxText;

/* Parses up to the first NUL. Fails like text_file_decode() if the bytes are not in the
 * encoding that they declare. name is for that message. */
VmxText *vmx_text_parse(const char *name, const char *bytes, size_t length, GError **error);
/* For bytes that may be anything, of which only what is ASCII matters. Never NULL. */
VmxText *vmx_text_parse_head(const char *bytes, size_t length);
void vmx_text_free(VmxText *text);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VmxText, vmx_text_free)

/* Returns the value of DEVICE.KEY, or of KEY if device is NULL; NULL if absent or empty. */
const char *vmx_text_get(VmxText *text, const char *device, const char *key);
gboolean vmx_text_equals(VmxText *text, const char *device, const char *key, const char *value);
gboolean vmx_text_is_true(VmxText *text, const char *device, const char *key);
