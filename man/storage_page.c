/* The tables of gantry-storage(7): the kinds, and what each can do. */
#include "backend/storage/driver.h"
#include "backend/wire/message.h"
#include "man/page.h"

#include <stdio.h>

static void print_kinds(void)
{
    puts(".Bl -tag -width Ds");
    for (const StorageDriver *const *driver = storage_drivers; *driver; driver++) {
        g_auto(GStrv) names = g_strsplit((*driver)->parameters, " ", -1);
        printf(".It Cm %s\n", (*driver)->kind);
        page_print_text((*driver)->label);
        puts(".br\nParameters:");
        for (size_t i = 0; names[i]; i++)
            printf(".Cm %s%s\n", names[i], names[i + 1] ? " ," : " .");
    }
    puts(".El");
}

static void print_acts(const json_t *acts)
{
    size_t index;
    const json_t *act;
    json_array_foreach(acts, index, act)
        printf("%s%s", index ? ", " : "", json_string_value(act));
    puts(json_array_size(acts) ? "." : "nothing.");
}

static void print_matrix(void)
{
    g_autoptr(json_t) table = storage_drivers_list_capabilities();
    size_t index;
    const json_t *row;

    puts(".Bl -tag -width Ds");
    json_array_foreach(table, index, row)
    {
        printf(".It Cm %s , No %s\n", json_string_value(json_object_get(row, "kind")),
               json_string_value(json_object_get(row, "format")));
        puts("While the guest is off:");
        print_acts(json_object_get(row, "stopped"));
        puts("While it runs:");
        print_acts(json_object_get(row, "running"));
    }
    puts(".El");
}

int main(int argc, char **argv)
{
    static const PageTable tables[] = {
        {"@KINDS@\n", print_kinds}, {"@MATRIX@\n", print_matrix}, {NULL, NULL}};
    return page_main(argc, argv, tables);
}
