/* vmx/text - VMware's files of settings, a .vmx and a VMDK's descriptor. Pure.
 *
 *     scsi0:0.fileName = "web.vmdk"
 *
 * Keys have no letter case, and of two the later counts. Quotes are optional, |22 stands for
 * the byte 0x22, and the key `.encoding` or `encoding` names the file's character set.
 */
#pragma once

#include <glib.h>

#define VMX_TEXT_MAX (1u << 20) /* bytes */

typedef struct {
    char *key; /* as it is written */
    char *value;
    gboolean asked; /* a getter has read it */
} VmxSetting;

/* All texts are valid UTF-8. */
typedef struct {
    GPtrArray *settings; /* of VmxSetting, in the file's order */
    GPtrArray *lines;    /* that are neither settings nor comments */
    GHashTable *by_key;  /* private */
} VmxText;

/* It ends at a NUL. NULL: the bytes are no text. */
VmxText *vmx_text_parse(const char *bytes, size_t length);
void vmx_text_free(VmxText *text);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VmxText, vmx_text_free)

/* Of the key DEVICE.KEY, or of KEY where device is NULL. NULL: it is absent or empty. */
const char *vmx_text_get(VmxText *text, const char *device, const char *key);
gboolean vmx_text_is(VmxText *text, const char *device, const char *key, const char *value);
gboolean vmx_text_is_true(VmxText *text, const char *device, const char *key);
