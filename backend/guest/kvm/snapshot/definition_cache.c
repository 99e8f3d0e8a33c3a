#include "backend/guest/kvm/snapshot/definition_cache.h"

#include "backend/base/io.h"
#include "backend/guest/kvm/observe/files.h"
#include "backend/guest/kvm/spec/xml.h"

#include <fcntl.h>
#include <string.h>

enum { LARGE = 32 << 10 /* bytes: about four snapshots */ };

typedef struct {
    char native[VIR_UUID_STRING_BUFLEN];
    char *path, *text;
} Entry;

G_LOCK_DEFINE_STATIC(last);
static Entry *last;

static void entry_clear(gpointer data)
{
    Entry *entry = data;
    g_free(entry->path);
    g_free(entry->text);
}

static void entry_unref(Entry *entry)
{
    if (entry)
        g_atomic_rc_box_release_full(entry, entry_clear);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Entry, entry_unref)

static Entry *find_entry(const char *native)
{
    G_LOCK(last);
    Entry *entry =
        last && g_str_equal(last->native, native) ? g_atomic_rc_box_acquire(last) : NULL;
    G_UNLOCK(last);
    return entry;
}

/* Takes the entry, which may be NULL. */
static void replace_entry(Entry *entry)
{
    G_LOCK(last);
    entry_unref(last);
    last = entry;
    G_UNLOCK(last);
}

/* The file begins with a comment. */
static gboolean is_current(const Entry *entry)
{
    g_autoptr(GString) file = io_read_file(AT_FDCWD, entry->path, KVM_XML_MAX);
    return file && g_str_has_suffix(file->str, entry->text);
}

static void remember(KvmDomain *domain, const char *native, const char *text)
{
    g_autofree char *uri = virConnectGetURI(virDomainGetConnect(domain));
    g_auto(GStrv) directories = uri ? kvm_find_directories(uri) : NULL;
    if (!directories)
        return;

    Entry *entry = g_atomic_rc_box_new(Entry);
    g_strlcpy(entry->native, native, sizeof entry->native);
    entry->path = g_strdup_printf("%s/%s.xml", directories[KVM_DIR_DEFINITIONS],
                                  virDomainGetName(domain));
    entry->text = g_strdup(text);
    replace_entry(entry);
}

char *kvm_definition_cache_read(KvmDomain *domain)
{
    char native[VIR_UUID_STRING_BUFLEN];
    if (virDomainGetUUIDString(domain, native) < 0)
        return NULL;

    g_autoptr(Entry) entry = find_entry(native);
    if (entry && is_current(entry))
        return g_strdup(entry->text);
    if (entry)
        replace_entry(NULL);

    char *text = virDomainGetXMLDesc(domain, VIR_DOMAIN_XML_INACTIVE);
    if (text && strlen(text) >= LARGE)
        remember(domain, native, text);
    return text;
}
