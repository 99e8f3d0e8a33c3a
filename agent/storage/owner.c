#include "agent/storage/owner.h"

#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "backend/wire/message.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>

void volume_add_owner(const Agent *agent, json_t *volume)
{
    GuestKind kind;
    int number = volume_name_owner(wire_get_string(volume, "name", ""), &kind);
    if (!number)
        return;
    const char *word = guest_kind_name(kind);
    json_object_set_new(volume, "owner", json_sprintf("%s/%d", word, number));
    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", number);
    const StoreDocument *document = agent->store ? store_get(agent->store, path) : NULL;
    g_autoptr(json_t) guest = document ? document_parse(document->content) : NULL;
    if (agent->store)
        json_object_set_new(
            volume, "orphan",
            json_boolean(strcmp(wire_get_string(guest, "kind", ""), word) != 0));
}
