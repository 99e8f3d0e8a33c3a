#include "tui/model/recovery/sites.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/model/units.h"

#include <math.h>

bool site_holds_guest(const ModelGuest *guest)
{
    return guest->site && g_strcmp0(guest->site_state, "original") == 0;
}

char *site_describe_guest(const ModelGuest *guest)
{
    static const char *const phrases[][2] = {{"protected", "protected by"},
                                             {"leaving", "leaving for"},
                                             {"arriving", "arriving from"},
                                             {"original", "held by"}};
    if (!guest->site)
        return NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(phrases); i++)
        if (g_strcmp0(guest->site_state, phrases[i][0]) == 0)
            return g_strjoin(" ", phrases[i][1], guest->site, NULL);
    return g_strjoin(": ", guest->site, guest->site_state, NULL);
}

char *site_describe_readiness(const SiteItem *site)
{
    if (!site->paired)
        return g_strdup_printf("%s has written no record yet.", site->name);
    if (!site->theirs)
        return g_strdup_printf("%s has no protected guests.", site->name);

    GString *text = g_string_new(NULL);
    g_string_printf(text, "%d of %d guests of %s could start at %s", (int)site->ready,
                    (int)site->theirs, site->name, site->as);
    if (site->given.loss)
        g_string_append_printf(text, ", and would lose up to %s",
                               UNITS_DURATION((double)site->loss));
    return g_string_free(g_string_append_c(text, '.'), FALSE);
}

GStrv site_list_remarks(const json_t *guests, const char *member)
{
    GPtrArray *lines = g_ptr_array_new_with_free_func(g_free);
    WIRE_EACH (site_guest_item, guest, guests)
        STRINGS_EACH (text, wire_strings_from_json(json_object_get(guest.json, member)))
            text_array_add_printf(lines, "%s: %s", WIRE_OR(guest, name, "?"), text);
    return text_array_to_strv(lines);
}

guint site_count_results(const json_t *guests, const char *result)
{
    guint count = 0;
    WIRE_EACH (site_plan_item, guest, guests)
        count += g_str_equal(guest.result, result);
    return count;
}

guint site_count_recoverable(const json_t *guests, bool force)
{
    guint count = site_count_results(guests, "planned");
    if (!force)
        return count;

    /* The agent never forces a restore over an original. */
    WIRE_EACH (site_plan_item, guest, guests)
        count += g_str_equal(guest.result, "blocked") && guest.node && !guest.guest;
    return count;
}

char *site_summarize_results(const json_t *guests)
{
    g_autoptr(json_t) results = json_object();
    WIRE_EACH (site_plan_item, guest, guests)
        wire_set_integer(results, guest.result, wire_get_integer(results, guest.result, 0) + 1);

    GString *text = g_string_new(json_object_size(results) ? NULL : "no guests");
    JSON_MEMBERS (result, count, results)
        text_append_item(text, ", ", "%d %s", (int)json_integer_value(count), result);
    return g_string_free(text, FALSE);
}

char *site_describe_recovery_risk(const char *site, const json_t *plan)
{
    const double wrote = (double)cluster_site_recover_result(plan).wrote;
    GString *text = g_string_new(NULL);

    if (wrote > 0)
        g_string_printf(text, "%s last wrote %s ago (%s).", site,
                        UNITS_DURATION(fdim(wall_clock_seconds(), wrote)),
                        UNITS_TIMESTAMP(wrote));
    else
        g_string_printf(text, "It is not known when %s last wrote.", site);

    g_string_append(text,
                    " If it is cut off but alive, it keeps running its copies until it reads "
                    "this site's record.");
    return g_string_free(text, FALSE);
}
