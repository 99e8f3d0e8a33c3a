#include "backend/import/browse/guestfs.h"

#include "backend/base/error.h"

#include <dlfcn.h>
#include <string.h>

#define GUESTFS_SYMBOL(result, name, ...) {"guestfs_" #name, offsetof(GuestfsLibrary, name)},

gboolean guestfs_load(GuestfsLibrary *library, GError **error)
{
    static const struct {
        const char *name;
        size_t offset;
    } symbols[] = {GUESTFS_FUNCTIONS(GUESTFS_SYMBOL)};
    void *handle = dlopen("libguestfs.so.0", RTLD_NOW | RTLD_LOCAL);
    for (size_t i = 0; i < G_N_ELEMENTS(symbols); i++) {
        void *function = handle ? dlsym(handle, symbols[i].name) : NULL;
        if (!function)
            return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                             "a VM's files are read with libguestfs, which is not installed on "
                             "%s: run 'apt install guestfish libguestfs-xfs' there",
                             g_get_host_name());
        memcpy((char *)library + symbols[i].offset, (const void *)&function, sizeof function);
    }
    return TRUE;
}
