#include "agent/disk/guests.h"

#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "backend/guest/needs.h"
#include "backend/guest/passthrough.h"
#include "backend/wire/message.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

typedef struct {
    const Agent *agent;
    GRegex *names;
    json_t *guests;
} Search;

static gboolean search_definition(const StoreDocument *document, gpointer user)
{
    const Search *search = user;
    if (!g_str_has_suffix(document->path, "/definition"))
        return TRUE;
    g_autoptr(GBytes) bytes = store_content_bytes(document->content);
    g_autofree char *text = g_strndup(g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes));
    g_autoptr(GMatchInfo) match = NULL;
    if (!text || !g_regex_match(search->names, text, 0, &match))
        return TRUE;
    g_autofree char *path = g_path_get_dirname(document->path);
    g_autoptr(json_t) guest = document_read(search->agent->store, path, NULL);
    const char *node = wire_get_string(guest, "node", "");
    for (; !g_str_equal(node, search->agent->node) && g_match_info_matches(match);
         (void)g_match_info_next(match, NULL)) {
        g_autofree char *name = g_match_info_fetch(match, 0);
        json_array_append_new(
            search->guests,
            json_pack(
                "{s:o,s:o}", "path", wire_string(name), "whom",
                json_sprintf("%s on %s", wire_get_string(guest, "name", "a guest"), node)));
    }
    return TRUE;
}

json_t *disk_guests_elsewhere(const Agent *agent)
{
    g_autoptr(GRegex) names =
        g_regex_new("/dev/disk/by-(id|uuid|partuuid)/[^'\"<\\s,]+", G_REGEX_RAW, 0, NULL);
    Search search = {agent, names, json_array()};
    store_each(agent->store, GUEST_DOCUMENTS_FOLDER, search_definition, &search);
    return search.guests;
}

/* A device node can be at any path, so devices are identified by number. */
static void add_path(json_t *guests, const GuestNeeds *needs, const char *path)
{
    struct stat status;
    if (*path != '/' || guest_needs_avoids(path))
        return;
    gboolean there = stat(path, &status) == 0, block = there && S_ISBLK(status.st_mode);
    if (!block && (there || !g_str_has_prefix(path, "/dev/")))
        return;
    g_autofree char *whom = guest_needs_find(needs, path);
    json_t *guest = json_pack("{s:o,s:o}", "path", wire_string(path), "whom",
                              wire_string(whom ? whom : "a guest"));
    if (block)
        json_object_set_new(
            guest, "number",
            json_sprintf("%u:%u", major(status.st_rdev), minor(status.st_rdev)));
    json_array_append_new(guests, guest);
}

gboolean disk_guests_here(const GuestSettings *settings, json_t *guests, GError **error)
{
    g_autoptr(GuestNeeds) needs = guest_needs_here(settings, NULL, GUEST_KIND_VM, NULL, error);
    if (!needs)
        return FALSE;
    g_autofree char *text = guest_needs_text(needs);
    g_auto(GStrv) paths = g_strsplit(text, "\n", -1);
    for (char **path = paths; *path; path++)
        add_path(guests, needs, *path);
    /* A passed-through controller's disks reappear on the node while its VM is stopped. If
     * libvirt has guests and does not respond, the call above has already failed. */
    g_autoptr(json_t) given = guest_passthrough_given(settings);
    JSON_EACH (one, given)
        json_array_append_new(
            guests, json_pack("{s:O,s:o}", "hardware", json_object_get(one, "source"), "whom",
                              json_sprintf("vm %s", wire_get_string(one, "name", ""))));
    return TRUE;
}
