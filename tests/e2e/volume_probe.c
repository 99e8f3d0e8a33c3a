/* volume-probe - sends a volume to standard output, or receives one from standard input.
 *
 *   volume-probe CATALOG send STORAGE VOLUME KIND FORMAT [history | SNAPSHOT [BASE]]
 *   volume-probe CATALOG receive STORAGE NAME FORMAT
 *   volume-probe CATALOG increment STORAGE VOLUME
 *
 * CATALOG is JSON, as tasks have it in their settings.
 */
#include "backend/storage/handle.h"
#include "backend/storage/transfer.h"
#include "backend/wire/message.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static gboolean run(const json_t *catalog, int argc, char **argv, GError **error)
{
    StorageChannel channel = {.descriptor = STDIN_FILENO, .what = argv[2]};
    g_auto(VolumeHandle) volume = {0};

    if (g_str_equal(argv[0], "receive")) {
        StorageConfig storage;
        VolumeSpec spec = {.name = argv[2]};
        const StorageDriver *driver = storage_config_find(catalog, argv[1], &storage, error);
        if (!driver || argc != 4)
            return FALSE;
        if (!storage_format_from_name(argv[3], &spec.format))
            return FALSE;
        return storage_receive(driver, &storage, &spec, &channel, error);
    }

    if (!volume_handle_open(catalog, argv[1], argv[2], &volume, error))
        return FALSE;
    if (g_str_equal(argv[0], "increment"))
        return storage_receive_increment(&volume, &channel, error);

    if (argc < 5)
        return FALSE;
    StorageSendOptions options = {.kind = argv[3],
                                  .history = g_strcmp0(argv[5], "history") == 0};
    options.snapshot = options.history ? NULL : argv[5];
    options.base = argc > 6 ? argv[6] : NULL;
    if (!storage_format_from_name(argv[4], &options.format))
        return FALSE;

    channel.descriptor = STDOUT_FILENO;
    return storage_send_volume(&volume, &options, &channel, error);
}

int main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) catalog = argc > 4 ? json_loads(argv[1], 0, NULL) : NULL;
    (void)signal(SIGPIPE, SIG_IGN);
    if (catalog && run(catalog, argc - 2, argv + 2, &error))
        return 0;

    (void)fprintf(stderr, "%s\n", error ? error->message : "see the head of volume_probe.c");
    return 1;
}
