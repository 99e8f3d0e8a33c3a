#include "agent/storage/owner.h"

#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "backend/wire/message.h"
#include "backend/wire/vocabulary.h"

#include <string.h>

void volume_note_owner(const Agent *agent, json_t *volume)
{
    g_autofree char *name = g_path_get_basename(wire_get_string(volume, "name", ""));
    g_auto(GStrv) words = g_strsplit(name, "-", 3);
    guint64 number = 0;
    GuestKind kind;
    if (g_strv_length(words) < 3 || !guest_kind_from_name(words[0], &kind) ||
        !g_ascii_string_to_unsigned(words[1], 10, 1, G_MAXINT, &number, NULL))
        return;
    json_object_set_new(volume, "owner", json_sprintf("%s/%s", words[0], words[1]));
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%" G_GUINT64_FORMAT, number);
    const StoreDocument *document = agent->store ? store_get(agent->store, path) : NULL;
    g_autoptr(json_t) guest = document ? document_parse(document->content) : NULL;
    if (agent->store)
        json_object_set_new(
            volume, "orphan",
            json_boolean(strcmp(wire_get_string(guest, "kind", ""), words[0]) != 0));
}
