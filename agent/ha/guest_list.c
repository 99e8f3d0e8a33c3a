#include "agent/ha/guest_list.h"
#include "agent/guest/inventory/guests.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <string.h>

#define HELD "held "

enum { DEADLINE = 20000 /* ms */ };

struct HaGuestList {
    Agent *agent;
    char *written, *writing; /* the file's content, and that being written or NULL */
    char *wished;
};

static gpointer write_ha_guest_list_file(gpointer text, GError **error)
{
    (void)io_replace_path(HA_ROLL, text, -1, 0600, error);
    return NULL;
}

static void write_if_changed(HaGuestList *list);

static void on_guest_list_written(gpointer result, const GError *error, gpointer user)
{
    HaGuestList *list = user;
    g_autofree char *text = g_steal_pointer(&list->writing);
    if (error) {
        g_warning("cannot write the list of guests under high availability: %s",
                  error->message);
        return;
    }

    text_replace_with_copy(&list->written, text);
    write_if_changed(list);
}

static void write_if_changed(HaGuestList *list)
{
    if (list->writing || g_strcmp0(list->wished, list->written) == 0)
        return;
    list->writing = g_strdup(list->wished);
    worker_submit(list->agent->workers, &(WorkerJob){.key = "ha",
                                                     .deadline = DEADLINE,
                                                     .run = write_ha_guest_list_file,
                                                     .data = g_strdup(list->wished),
                                                     .free_data = g_free,
                                                     .done = on_guest_list_written,
                                                     .user = list});
}

void ha_guest_list_replace(HaGuestList *list, GPtrArray *lines)
{
    GString *text = g_string_new(NULL);
    g_ptr_array_sort(lines, wire_compare_strings);
    PTR_EACH (const char, line, lines)
        g_string_append_printf(text, "%s\n", line);
    text_replace_owned(&list->wished, g_string_free(text, FALSE));
    write_if_changed(list);
}

gboolean ha_guest_list_contains(const HaGuestList *list, const char *native)
{
    return list->written && ha_guest_list_text_has_line(list->written, native);
}

gboolean ha_guest_list_is_written(const HaGuestList *list)
{
    return !list->writing && g_strcmp0(list->wished, list->written) == 0;
}

GStrv ha_guest_list_get_saved_entries(const HaGuestList *list)
{
    return g_strsplit(list->written, "\n", -1);
}

char *ha_guest_list_format_held(int number, const char *native)
{
    return g_strdup_printf(HELD "%d %s", number, native);
}

static void recall_if_held(GuestTable *guests, const char *line)
{
    if (!g_str_has_prefix(line, HELD))
        return;

    char *rest;
    const gint64 number = g_ascii_strtoll(line + strlen(HELD), &rest, 10);
    if (number >= GUEST_NUMBER_MIN && number <= GUEST_NUMBER_MAX &&
        g_str_has_prefix(rest, " /"))
        guest_table_recall_held(guests, (int)number, rest + 1);
}

HaGuestList *ha_guest_list_new(Agent *agent)
{
    HaGuestList *list = g_new0(HaGuestList, 1);
    list->agent = agent;
    if (!g_file_get_contents(HA_ROLL, &list->written, NULL, NULL))
        list->written = g_strdup("");

    SPLIT_EACH (line, list->written, "\n")
        recall_if_held(agent->guests, line);
    return list;
}

void ha_guest_list_free(HaGuestList *list)
{
    g_free(list->written);
    g_free(list->writing);
    g_free(list->wished);
    g_free(list);
}
