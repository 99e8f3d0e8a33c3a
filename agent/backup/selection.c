#include "agent/backup/selection.h"

#include "agent/core/test_guests.h"
#include "agent/store/sites.h"
#include "backend/base/text.h"
#include "backend/wire/params/results.h"

#include <string.h>

/* Returns whether the guest matches word as a name, tag or pool. */
typedef gboolean (*MatchFunction)(const ClusterGuestItem *guest, const char *word);

static gboolean name_matches(const ClusterGuestItem *guest, const char *word)
{
    const char *id = guest->id, *number = strchr(id, '/');
    return g_str_equal(word, id) || (number && g_str_equal(word, number + 1)) ||
           g_str_equal(word, guest->name);
}

static gboolean has_tag(const ClusterGuestItem *guest, const char *word)
{
    return wire_strings_contain(guest->tags, word);
}

static gboolean is_in_resource_pool(const ClusterGuestItem *guest, const char *word)
{
    return g_strcmp0(guest->pool, word) == 0;
}

static gboolean is_on_node(const ClusterGuestItem *guest, const char *node)
{
    return !node || g_str_equal(node, guest->node);
}

static gboolean matches_any(const ClusterGuestItem *guest, MatchFunction matches,
                            WireStrings list)
{
    STRINGS_EACH (word, list)
        if (matches(guest, word))
            return TRUE;
    return FALSE;
}

static gboolean any_guest_matches(const json_t *guests, const char *node, MatchFunction matches,
                                  const char *word)
{
    WIRE_EACH (cluster_guest_item, guest, guests)
        if (is_on_node(&guest, node) && matches(&guest, word))
            return TRUE;
    return FALSE;
}

const char *backup_selection_find_unknown_guest(const BackupAllParams *params,
                                                const json_t *guests)
{
    STRINGS_EACH (word, params->guests)
        if (!any_guest_matches(guests, NULL, name_matches, word))
            return word;
    return NULL;
}

gboolean backup_selection_skips(const json_t *guest)
{
    const ClusterGuestItem item = cluster_guest_item(guest);
    if (item.site_state && !g_str_equal(item.site_state, SITE_MARK_PROTECTED))
        return TRUE;
    return test_guest_has_name(item.name);
}

static gboolean passes_filters(const BackupAllParams *params, const json_t *guest)
{
    const ClusterGuestItem item = cluster_guest_item(guest);
    if (test_guest_has_name(item.name))
        return FALSE;

    if (params->site && g_strcmp0(item.site, params->site) != 0)
        return FALSE;
    if (params->pools.count && !matches_any(&item, is_in_resource_pool, params->pools))
        return FALSE;
    if (params->guests.count && !matches_any(&item, name_matches, params->guests))
        return FALSE;
    if (params->tags.count && !matches_any(&item, has_tag, params->tags))
        return FALSE;
    return !matches_any(&item, name_matches, params->except);
}

gboolean backup_selection_includes(const BackupAllParams *params, const json_t *guest)
{
    return !backup_selection_skips(guest) && passes_filters(params, guest);
}

static void append_words_with_prefix(GString *text, const char *before, WireStrings list)
{
    STRINGS_EACH (word, list)
        g_string_append_printf(text, "%s%s", EACH_INDEX(word) ? " " : before, word);
}

char *backup_selection_describe(const BackupAllParams *params)
{
    GString *text = g_string_new(params->guests.count ? "" : "all");
    append_words_with_prefix(text, "", params->guests);
    append_words_with_prefix(text, " in the pool ", params->pools);
    append_words_with_prefix(text, " with the tag ", params->tags);
    if (params->site)
        g_string_append_printf(text, " that site %s protects", params->site);
    append_words_with_prefix(text, " but ", params->except);
    return g_string_free(text, FALSE);
}

static void append_filters_matching_no_guest(GString *text, const char *noun, WireStrings list,
                                             MatchFunction matches, const json_t *guests,
                                             const char *node)
{
    STRINGS_EACH (word, list)
        if (!any_guest_matches(guests, node, matches, word))
            text_append_item(text, ", ", "%s'%s'", noun, word);
}

char *backup_selection_find_error(const BackupAllParams *params, const json_t *guests,
                                  const char *node)
{
    g_autoptr(GString) missing = g_string_new(NULL);
    append_filters_matching_no_guest(missing, "", params->guests, name_matches, guests, node);
    if (missing->len)
        return g_strdup_printf("%s has no guest %s (renamed, %s?)", node ? node : "the cluster",
                               missing->str, node ? "migrated or deleted" : "or deleted");

    if (params->guests.count + params->tags.count + params->pools.count == 0)
        return NULL;
    WIRE_EACH (cluster_guest_item, guest, guests)
        if (is_on_node(&guest, node) && passes_filters(params, guest.json))
            return NULL;

    g_autofree char *choice = backup_selection_describe(params);
    return g_strdup_printf("the selection '%s' matches no guest of %s", choice,
                           node ? node : "the cluster");
}

char *backup_selection_describe_unmatched(const BackupAllParams *params, const json_t *guests)
{
    GString *text = g_string_new(NULL);
    append_filters_matching_no_guest(text, "tag ", params->tags, has_tag, guests, NULL);
    append_filters_matching_no_guest(text, "pool ", params->pools, is_in_resource_pool, guests,
                                     NULL);
    append_filters_matching_no_guest(text, "exception ", params->except, name_matches, guests,
                                     NULL);
    return g_string_free(text, text->len == 0);
}
