#include "tui/app/form/access_form.h"

#include "backend/wire/message.h"
#include "tui/widget/choices.h"

/* Returns the entry of the form's list of pools, or NULL if there is no such pool. */
static const json_t *find_pool(const PendingAction *pending, const char *name)
{
    return wire_array_find(json_object_get(pending->offers, "pool"), "value", name);
}

static void describe_pool(const PendingAction *pending, const char *name, GString *out)
{
    const json_t *pool = find_pool(pending, name);
    if (choice_offer(pool).shows_cluster) {
        g_string_append_printf(out, "Sees the whole cluster, because %s is not private.", name);
        return;
    }

    g_string_append_printf(out, "Sees only the guests of %s, with their tasks and backups.",
                           name);
    if (!pool && pending->action == action_find("user.add"))
        g_string_append(out, " Creates that pool.");
}

void access_form_describe(const PendingAction *pending, const json_t *texts, GString *out)
{
    const char *pool = wire_get_string(texts, "pool", "");
    const char *guests = wire_get_string(texts, "guests", "");
    if (!*guests)
        guests = wire_get_string(texts, "guest", "");

    if (!*wire_get_string(texts, "role", ""))
        g_string_append(out, "Sees nothing without a role.");
    else if (*pool && *guests)
        g_string_append(out, "Choose either a pool or guests.");
    else if (*pool)
        describe_pool(pending, pool, out);
    else if (*guests)
        g_string_append_printf(out, "Sees only %s, with their tasks and backups.", guests);
    else
        g_string_append(out, "Sees the whole cluster, and has the role on every guest.");
}
