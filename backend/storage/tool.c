#include "backend/storage/tool.h"

#include "backend/proc/program.h"
#include "backend/storage/copy.h"
#include "backend/wire/error.h"

#include <string.h>
#include <unistd.h>

enum { DEVICE_LOOKS = 200, DEVICE_PAUSE = 50000 /* microseconds */ };

/* Takes failure. */
static void explain(const StoragePlace *place, const StorageToolWord *known, GError *failure,
                    GError **error)
{
    for (; known->words; known++)
        if (strstr(failure->message, known->words)) {
            wire_error_set(error, known->code, "storage %s: %s (%s)", place->name,
                           known->meaning, failure->message);
            g_error_free(failure);
            return;
        }
    g_propagate_prefixed_error(error, failure, "storage %s: ", place->name);
}

gboolean storage_tool_run(const StoragePlace *place, const StorageToolWord *known,
                          const char *const *words, guint seconds, char **said, GError **error)
{
    return storage_tool_feed(place, known, words, NULL, seconds, said, error);
}

gboolean storage_tool_feed(const StoragePlace *place, const StorageToolWord *known,
                           const char *const *words, const char *input, guint seconds,
                           char **said, GError **error)
{
    GError *failure = NULL;
    if (program_feed(words, input, seconds, said, &failure))
        return TRUE;
    explain(place, known, failure, error);
    return FALSE;
}

gboolean storage_tool_check_name(const StoragePlace *place, const char *volume, GError **error)
{
    size_t length = strlen(volume);
    if (length > 0 && length <= 100 && g_ascii_isalnum(*volume) &&
        strspn(volume, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_.") == length)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_PARAMS, "storage %s has no volume '%s'", place->name,
                     volume);
}

char *storage_tool_part(const char *volume)
{
    return g_strconcat(volume, ".", g_get_host_name(), STORAGE_TOOL_PART, NULL);
}

gboolean storage_tool_await_device(const char *device, GError **error)
{
    for (int i = 0; i < DEVICE_LOOKS; i++) {
        if (access(device, W_OK) == 0)
            return TRUE;
        g_usleep(DEVICE_PAUSE);
    }
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "the device %s does not come: is udev running?", device);
}

gboolean storage_tool_fill(const StoragePlace *place, const char *device,
                           StorageCopyTarget kind, const StorageAddress *from,
                           const char *snapshot, const Job *job, GError **error)
{
    const StorageAddress to = {STORAGE_AT_BLOCK, (char *)(gintptr)device, NULL, STORAGE_RAW};
    return storage_tool_await_device(device, error) &&
           storage_copy_image(place, from, snapshot, &to, kind, job, error);
}

gboolean storage_tool_size(const StorageAddress *from, const StorageWish *wish, guint64 *size,
                           GError **error)
{
    guint64 found = 0;
    if (!storage_image_size(from, &found, error))
        return FALSE;
    *size = MAX(found, wish->size);
    return TRUE;
}
