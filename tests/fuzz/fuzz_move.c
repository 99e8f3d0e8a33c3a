/* What the agent of another node sends of a move: offers, verdicts, records of files, the
 * letters that its rsync asks for, and what its libvirt says to the one here. */
#include "agent/migration/file.h"
#include "agent/migration/libvirt_calls.h"
#include "agent/migration/rsync.h"
#include "backend/guest/migration/migration.h"
#include "backend/wire/message.h"

#include <stdint.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_record(const uint8_t *data, size_t size)
{
    guint8 head[MIGRATION_RECORD_HEAD], again[MIGRATION_RECORD_HEAD];
    MigrationRecord record;
    if (size < sizeof head)
        return;

    memcpy(head, data, sizeof head);
    if (!migration_file_header_parse(head, 0, &record, NULL))
        return;

    migration_file_header_write(&record, again);
    if (memcmp(head, again, sizeof head) != 0 || record.length > MIGRATION_RECORD_MAX)
        __builtin_trap();
}

/* What is taken is written and taken again. */
static void try_offer(const char *text, size_t size)
{
    g_autoptr(MigrationOffer) offer = migration_offer_parse(text, size, NULL);
    if (!offer)
        return;

    g_autofree char *written = migration_offer_serialize(offer);
    g_autoptr(MigrationOffer) again = migration_offer_parse(written, strlen(written), NULL);
    if (!again || again->disks->len != offer->disks->len)
        __builtin_trap();
}

/* However the bytes come, the same calls wait. */
static void try_calls(const uint8_t *data, size_t size)
{
    LibvirtCalls whole = {0}, one_by_one = {0};
    libvirt_calls_track(&whole, TRUE, data, size);
    libvirt_calls_track(&whole, FALSE, data, size / 2);

    for (size_t i = 0; i < size; i++)
        libvirt_calls_track(&one_by_one, TRUE, data + i, 1);
    for (size_t i = 0; i < size / 2; i++)
        libvirt_calls_track(&one_by_one, FALSE, data + i, 1);

    if (libvirt_calls_count_pending(&whole) != libvirt_calls_count_pending(&one_by_one))
        __builtin_trap();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *text = (const char *)data;
    g_autoptr(json_t) json = json_loadb(text, size, 0, NULL);
    g_autoptr(MigrationVerdict) verdict G_GNUC_UNUSED =
        json ? migration_verdict_parse(json, NULL) : NULL;

    g_autofree char *word = g_strndup(text, size);
    (void)migration_rsync_options_valid(word);

    try_record(data, size);
    try_offer(text, size);
    try_calls(data, size);
    return 0;
}
