#include "agent/ha/keeper/fence.h"

#include "agent/ha/keeper/watchdog.h"
#include "agent/ha/keeper_protocol.h"
#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/io.h"
#include "backend/base/text.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#define SYSFS   "/sys/class/watchdog"
#define SOFTDOG "Software Watchdog"

enum { ALIAS_MAJOR = 10, ALIAS_MINOR = 130 }; /* /dev/watchdog */

typedef struct {
    const char *identity;
    gboolean is_punctual; /* it resets the machine no later than its timeout */
} KnownDriver;

/* From drivers/watchdog/ of Linux 6.1. */
static const KnownDriver known_drivers[] = {
    {.identity = SOFTDOG, .is_punctual = TRUE},
    {.identity = "HPE iLO2+ HW Watchdog Timer", .is_punctual = TRUE},
    {.identity = "iTCO_wdt"},         /* may count down twice */
    {.identity = "i6300ESB timer"},   /* takes 1024 ticks of 1 kHz for a second */
    {.identity = "SP5100 TCO timer"}, /* counts whole seconds */
};

typedef struct {
    Watchdog watchdog;
    char *identity; /* NULL: unknown */
    gboolean is_chosen, is_punctual;
} FenceDevice;

struct Fence {
    const char *root;
    GPtrArray *devices;           /* of FenceDevice, softdog first */
    FenceDevice *named, *primary; /* each may be NULL */
};

static gboolean is_softdog(const FenceDevice *device)
{
    return g_strcmp0(device->identity, SOFTDOG) == 0;
}

static void fence_device_free(gpointer data)
{
    FenceDevice *device = data;
    watchdog_clear(&device->watchdog);
    g_free(device->identity);
    g_free(device);
}

Fence *fence_new(const char *root)
{
    Fence *fence = g_new0(Fence, 1);
    fence->root = root;
    fence->devices = g_ptr_array_new_with_free_func(fence_device_free);
    return fence;
}

void fence_free(Fence *fence)
{
    PTR_EACH (FenceDevice, device, fence->devices)
        if (device != fence->primary && !is_softdog(device))
            watchdog_disarm(&device->watchdog);

    g_ptr_array_unref(fence->devices);
    g_free(fence);
}

/* ---- choosing ---- */

/* Returns 0 for anything but a character device. */
static dev_t read_device_number(const char *path)
{
    struct stat status;
    if (stat(path, &status) < 0)
        return 0;
    return S_ISCHR(status.st_mode) ? status.st_rdev : 0;
}

/* /dev/watchdog is another name of watchdog0, except for a legacy driver such as IPMI's, beside
 * which there is no watchdog0. */
static dev_t identify_device(const Fence *fence, const char *path)
{
    const dev_t number = read_device_number(path);
    if (number != makedev(ALIAS_MAJOR, ALIAS_MINOR))
        return number;

    g_autofree char *first_path = g_strconcat(fence->root, "/dev/watchdog0", NULL);
    const dev_t first = read_device_number(first_path);
    return first ? first : number;
}

/* A device can be open only once, so all its names must lead to one entry. */
static FenceDevice *find_device(const Fence *fence, const char *path)
{
    const dev_t number = identify_device(fence, path);
    PTR_EACH (FenceDevice, device, fence->devices) {
        if (g_str_equal(device->watchdog.path, path))
            return device;
        if (number && identify_device(fence, device->watchdog.path) == number)
            return device;
    }
    return NULL;
}

static FenceDevice *ensure_device(Fence *fence, const char *path)
{
    FenceDevice *device = find_device(fence, path);
    if (device)
        return device;

    device = g_new0(FenceDevice, 1);
    watchdog_init(&device->watchdog, path);
    g_ptr_array_add(fence->devices, device);
    return device;
}

void fence_inherit(Fence *fence, const char *path, gboolean is_primary)
{
    FenceDevice *device = ensure_device(fence, path);
    device->watchdog.is_armed = TRUE;
    if (is_primary)
        fence->primary = device;
}

static char *read_attribute(const Fence *fence, const char *name, const char *attribute)
{
    char *text = io_read_text("%s" SYSFS "/%s/%s", fence->root, name, attribute);
    return text ? g_strchomp(text) : NULL;
}

static const KnownDriver *find_known_driver(const char *identity)
{
    for (size_t i = 0; i < G_N_ELEMENTS(known_drivers); i++)
        if (g_strcmp0(known_drivers[i].identity, identity) == 0)
            return &known_drivers[i];
    return NULL;
}

static gboolean is_used_unasked(const Fence *fence, const char *name, const KnownDriver *driver)
{
    if (!driver)
        return FALSE;
    if (g_str_equal(driver->identity, SOFTDOG))
        return TRUE;
    if (fence->named)
        return FALSE;

    /* Hardware that cannot be stopped would reset a node whose keeper ends in order. */
    g_autofree char *nowayout = read_attribute(fence, name, "nowayout");
    return g_strcmp0(nowayout, "1") != 0;
}

static void examine_device(Fence *fence, const char *name)
{
    g_autofree char *path = g_strconcat(fence->root, "/dev/", name, NULL);
    g_autofree char *identity = read_attribute(fence, name, "identity");
    const KnownDriver *driver = find_known_driver(identity);

    if (is_used_unasked(fence, name, driver))
        ensure_device(fence, path)->is_chosen = TRUE;

    FenceDevice *device = find_device(fence, path);
    if (!device)
        return;
    device->is_punctual = driver && driver->is_punctual;
    text_replace_with_copy(&device->identity, identity);
}

static gint compare_devices(gconstpointer a, gconstpointer b)
{
    return is_softdog(*(FenceDevice *const *)b) - is_softdog(*(FenceDevice *const *)a);
}

static void drop_unused_devices(Fence *fence)
{
    for (guint i = fence->devices->len; i-- > 0;) {
        const FenceDevice *device = fence->devices->pdata[i];
        if (!device->is_chosen && !device->watchdog.is_armed && device != fence->primary)
            g_ptr_array_remove_index(fence->devices, i);
    }
}

/* Returns the device of IPMI's watchdog, or NULL. Its driver never loads by itself, so loading
 * it counts as naming it. It has no entry in SYSFS, and only /dev/watchdog: see
 * identify_device(). */
static char *find_ipmi_device(const Fence *fence)
{
    g_autofree char *module = g_strconcat(fence->root, "/sys/module/ipmi_watchdog", NULL);
    if (!g_file_test(module, G_FILE_TEST_IS_DIR))
        return NULL;

    g_autofree char *first = g_strconcat(fence->root, "/dev/watchdog0", NULL);
    if (read_device_number(first))
        return NULL;

    g_autofree char *path = g_strconcat(fence->root, "/dev/watchdog", NULL);
    return read_device_number(path) ? g_steal_pointer(&path) : NULL;
}

void fence_choose_devices(Fence *fence, const char *named)
{
    g_autofree char *ipmi = find_ipmi_device(fence);
    if (!named)
        named = ipmi;

    PTR_EACH (FenceDevice, device, fence->devices)
        device->is_chosen = FALSE;

    /* The program behind a FIFO or file owns the machine's devices, and answers for the time.
     */
    const gboolean is_delegated = named && !read_device_number(named);
    fence->named = named ? ensure_device(fence, named) : NULL;
    if (fence->named) {
        fence->named->is_chosen = TRUE;
        fence->named->is_punctual = is_delegated;
    }

    if (!is_delegated) {
        g_autofree char *directory = g_strconcat(fence->root, SYSFS, NULL);
        /* A device that is not listed guards no new lease, and the primary is still fed. */
        g_autoptr(GPtrArray) names = directory_list(directory, NULL);
        PTR_EACH (const char, name, names)
            examine_device(fence, name);
    }

    drop_unused_devices(fence);
    g_ptr_array_sort(fence->devices, compare_devices);
}

static gboolean may_be_primary(const Fence *fence, const FenceDevice *device)
{
    if (fence->named)
        return device == fence->named;
    return device->is_chosen && device->is_punctual;
}

gboolean fence_check_usable(Fence *fence, gint64 span)
{
    PTR_EACH (FenceDevice, device, fence->devices)
        if (device->is_chosen)
            (void)watchdog_check_usable(&device->watchdog, span);

    return fence_get_trouble(fence) == NULL;
}

void fence_forget_failures(Fence *fence)
{
    PTR_EACH (FenceDevice, device, fence->devices)
        device->watchdog.failed = 0;
}

/* ---- feeding ---- */

static gboolean feed_device(const Fence *fence, FenceDevice *device, gint64 span)
{
    if (device != fence->primary && watchdog_failed_recently(&device->watchdog))
        return FALSE;
    return watchdog_feed(&device->watchdog, span);
}

static gboolean feed_primary(Fence *fence, gint64 span)
{
    PTR_EACH (FenceDevice, device, fence->devices) {
        if (!may_be_primary(fence, device))
            continue;
        if (feed_device(fence, device, span)) {
            fence->primary = device;
            return TRUE;
        }
    }

    /* Neither an upgrade nor a wrong ha.watchdog ends the lease that is held. */
    if (!fence->primary || may_be_primary(fence, fence->primary))
        return FALSE;
    return feed_device(fence, fence->primary, span);
}

gboolean fence_feed(Fence *fence, gint64 span)
{
    /* If the primary refuses a new span, the others must keep the old one too. */
    if (!feed_primary(fence, span))
        return FALSE;

    PTR_EACH (FenceDevice, device, fence->devices)
        if (device->is_chosen && device != fence->primary)
            (void)feed_device(fence, device, span);
    return TRUE;
}

void fence_disarm_unneeded(Fence *fence, gboolean has_lease)
{
    if (!has_lease)
        fence->primary = NULL;

    PTR_EACH (FenceDevice, device, fence->devices) {
        const gboolean guards = has_lease && device->is_chosen && !device->watchdog.trouble;
        if (!guards && device != fence->primary)
            watchdog_disarm(&device->watchdog);
    }
}

/* ---- the state ---- */

gboolean fence_is_armed(const Fence *fence)
{
    PTR_EACH (const FenceDevice, device, fence->devices)
        if (device->watchdog.is_armed)
            return TRUE;
    return FALSE;
}

const char *fence_get_trouble(const Fence *fence)
{
    const char *trouble = "no watchdog is known to reset it in time: run 'modprobe softdog', "
                          "or name a device as ha.watchdog in gantryd.yaml";

    PTR_EACH (const FenceDevice, device, fence->devices)
        if (trouble && may_be_primary(fence, device))
            trouble = device->watchdog.trouble;
    return trouble;
}

const char *fence_get_primary_path(const Fence *fence)
{
    return fence->primary ? fence->primary->watchdog.path : NULL;
}

json_t *fence_list_paths(const Fence *fence)
{
    json_t *paths = json_array();
    PTR_EACH (const FenceDevice, device, fence->devices)
        json_array_append_new(paths, json_string(device->watchdog.path));
    return paths;
}

static const char *get_state_name(const Watchdog *watchdog)
{
    if (watchdog->trouble)
        return "failed";
    return watchdog->is_armed ? "armed" : "ready";
}

json_t *fence_describe(const Fence *fence)
{
    json_t *rows = json_array();
    PTR_EACH (const FenceDevice, device, fence->devices) {
        const KeeperWatchdog row = {.device = device->watchdog.path,
                                    .identity = device->identity,
                                    .state = get_state_name(&device->watchdog),
                                    .punctual = device->is_punctual,
                                    .given.punctual = true,
                                    .problem = device->watchdog.trouble};
        json_array_append_new(rows, keeper_watchdog_json(&row));
    }
    return rows;
}
