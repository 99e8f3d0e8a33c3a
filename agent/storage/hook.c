#include "agent/storage/hook.h"

#include "backend/base/io.h"
#include "backend/guest/driver.h"
#include "backend/guest/host_lvm.h"
#include "backend/guest/spec/spec.h"
#include "backend/storage/device.h"

#include <stdio.h>
#include <unistd.h>

enum { XML_MAX = 1 << 24 };

/* libvirt also runs `release` after a `prepare` that has failed. */
int storage_hook_main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    gboolean prepares = argc > 1 && g_str_equal(argv[1], "prepare");
    g_autoptr(GString) xml = io_read_to_end(STDIN_FILENO, XML_MAX);
    g_autoptr(GuestSpec) spec =
        xml ? guest_driver_of(GUEST_KIND_VM)->read_spec(xml->str, NULL) : NULL;

    if (spec && prepares)
        host_lvm_deactivate_guest_vgs(spec, NULL, NULL);
    for (const GuestDiskSpec *disk = spec ? spec->disks : NULL; disk; disk = disk->next) {
        if (!prepares) {
            storage_device_release(disk->address.path);
        } else if (!storage_device_acquire_for_qemu(disk->address.path, &error)) {
            (void)fprintf(stderr, "gantry: %s\n", error->message);
            return 1;
        }
    }
    return 0;
}
