/* qm, pct and pvesm: the forms that scripts use, each a call of the API on this node.
 *
 *   qm start 100        pct list        pvesm status
 *
 * What takes time is waited for, and its log is shown, as with the originals.
 */
#include "agent/api/command.h"
#include "agent/api/programs.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { FAILED = 2, USAGE = 255 };

typedef struct Form Form;

/* Each prints what the call answered. */
typedef void (*Print)(const json_t *data);

struct Form {
    const char *word, *verb;
    const char *path;       /* from the node; %s is the first argument */
    const char *parameters; /* of the words that follow it, with blanks between */
    Print print;            /* NULL: nothing but a task's log */
};

/* ---- what is printed ---- */

static gint64 whole(const json_t *row, const char *key, gint64 unit)
{
    return wire_get_integer(row, key, 0) / unit;
}

static void print_vms(const json_t *data)
{
    (void)printf("%10s %-20s %-10s %-10s %12s %-10s\n", "VMID", "NAME", "STATUS", "MEM(MB)",
                 "BOOTDISK(GB)", "PID");
    for (size_t i = 0; i < json_array_size(data); i++) {
        const json_t *vm = json_array_get(data, i);
        (void)printf("%10d %-20s %-10s %-10d %12.2f %-10d\n", (int)whole(vm, "vmid", 1),
                     wire_get_string(vm, "name", ""), wire_get_string(vm, "status", ""),
                     (int)whole(vm, "maxmem", 1 << 20),
                     (double)wire_get_integer(vm, "maxdisk", 0) / (1 << 30),
                     (int)whole(vm, "pid", 1));
    }
}

static void print_containers(const json_t *data)
{
    (void)printf("%-10s %-10s %-12s %-20s\n", "VMID", "Status", "Lock", "Name");
    for (size_t i = 0; i < json_array_size(data); i++) {
        const json_t *container = json_array_get(data, i);
        (void)printf("%-10d %-10s %-12s %-20s\n", (int)whole(container, "vmid", 1),
                     wire_get_string(container, "status", ""),
                     wire_get_string(container, "lock", ""),
                     wire_get_string(container, "name", ""));
    }
}

static void print_status(const json_t *data)
{
    (void)printf("status: %s\n", wire_get_string(data, "status", "unknown"));
}

static void print_keys(const json_t *data)
{
    const char *key;
    json_t *value;
    /* jansson's iteration takes a non-const object but does not change it. */
    json_object_foreach((json_t *)(gintptr)data, key, value)
    {
        if (strcmp(key, "digest") == 0)
            continue;
        if (json_is_integer(value))
            (void)printf("%s: %" JSON_INTEGER_FORMAT "\n", key, json_integer_value(value));
        else if (json_is_string(value))
            (void)printf("%s: %s\n", key, json_string_value(value));
        for (size_t i = 0; i < json_array_size(value); i++)
            (void)printf("%s: %s\n",
                         json_string_value(json_array_get(json_array_get(value, i), 0)),
                         json_string_value(json_array_get(json_array_get(value, i), 1)));
    }
}

static void print_storages(const json_t *data)
{
    (void)printf("%-20s %10s %10s %15s %15s %15s %8s\n", "Name", "Type", "Status", "Total",
                 "Used", "Available", "%");
    for (size_t i = 0; i < json_array_size(data); i++) {
        const json_t *storage = json_array_get(data, i);
        (void)printf(
            "%-20s %10s %10s %15" G_GINT64_FORMAT " %15" G_GINT64_FORMAT " %15" G_GINT64_FORMAT
            " %7.2f%%\n",
            wire_get_string(storage, "storage", ""), wire_get_string(storage, "type", ""),
            whole(storage, "active", 1) ? "active" : "inactive", whole(storage, "total", 1024),
            whole(storage, "used", 1024), whole(storage, "avail", 1024),
            wire_get_number(storage, "used_fraction", 0) * 100);
    }
}

static void print_volumes(const json_t *data)
{
    (void)printf("%-40s %-10s %-10s %15s %s\n", "Volid", "Format", "Type", "Size", "VMID");
    for (size_t i = 0; i < json_array_size(data); i++) {
        const json_t *volume = json_array_get(data, i);
        g_autofree char *owner = whole(volume, "vmid", 1)
                                     ? g_strdup_printf("%d", (int)whole(volume, "vmid", 1))
                                     : g_strdup("");
        (void)printf("%-40s %-10s %-10s %15" G_GINT64_FORMAT " %s\n",
                     wire_get_string(volume, "volid", ""),
                     wire_get_string(volume, "format", ""),
                     wire_get_string(volume, "content", ""), whole(volume, "size", 1), owner);
    }
}

static void print_path(const json_t *data)
{
    (void)printf("%s\n", wire_get_string(data, "path", ""));
}

/* ---- the forms ---- */

#define POWER(kind)                                                                            \
    {"start", "POST", kind "/%s/status/start", NULL, NULL},                                    \
        {"stop", "POST", kind "/%s/status/stop", NULL, NULL},                                  \
        {"shutdown", "POST", kind "/%s/status/shutdown", NULL, NULL},                          \
        {"reboot", "POST", kind "/%s/status/reboot", NULL, NULL},                              \
        {"suspend", "POST", kind "/%s/status/suspend", NULL, NULL},                            \
        {"resume", "POST", kind "/%s/status/resume", NULL, NULL},                              \
        {"status", "GET", kind "/%s/status/current", NULL, print_status},                      \
        {"config", "GET", kind "/%s/config", NULL, print_keys},                                \
        {"set", "PUT", kind "/%s/config", NULL, NULL},                                         \
        {"snapshot", "POST", kind "/%s/snapshot", "snapname", NULL},                           \
        {"clone", "POST", kind "/%s/clone", "newid", NULL},                                    \
        {"template", "POST", kind "/%s/template", NULL, NULL},                                 \
        {"destroy", "DELETE", kind "/%s", NULL, NULL},                                         \
    {                                                                                          \
        "migrate", "POST", kind "/%s/migrate", "target", NULL                                  \
    }

static const Form qm[] = {{"list", "GET", "qemu", NULL, print_vms},
                          POWER("qemu"),
                          {"reset", "POST", "qemu/%s/status/reset", NULL, NULL},
                          {"sendkey", "PUT", "qemu/%s/sendkey", "key", NULL},
                          {.word = NULL}};
static const Form pct[] = {
    {"list", "GET", "lxc", NULL, print_containers}, POWER("lxc"), {.word = NULL}};
static const Form pvesm[] = {{"status", "GET", "storage", NULL, print_storages},
                             {"list", "GET", "storage/%s/content", NULL, print_volumes},
                             {"path", "GET", "storage/%s/content/%s", NULL, print_path},
                             {.word = NULL}};

static int explain(const char *program, const Form *forms)
{
    (void)fprintf(stderr, "usage:\n");
    for (const Form *form = forms; form->word; form++)
        (void)fprintf(stderr, "  %s %s%s%s%s [--KEY VALUE ...]\n", program, form->word,
                      strstr(form->path, "%s") ? " ID" : "", form->parameters ? " " : "",
                      form->parameters ? form->parameters : "");
    return USAGE;
}

/* "storage/%s/content/%s" of local:iso/x.iso names the storage first, and then all of it. */
static char *make_path(const Form *form, const char *id)
{
    g_autofree char *escaped = id ? g_uri_escape_string(id, NULL, FALSE) : NULL;
    g_auto(GStrv) parts = g_strsplit(form->path, "%s", 3);
    const char *colon = id ? strchr(id, ':') : NULL;
    g_autofree char *storage = colon ? g_strndup(id, (gsize)(colon - id)) : g_strdup(id);
    if (!parts[1])
        return g_strdup_printf("/nodes/localhost/%s", parts[0]);
    if (!parts[2])
        return g_strdup_printf("/nodes/localhost/%s%s%s", parts[0], escaped, parts[1]);
    return g_strdup_printf("/nodes/localhost/%s%s%s%s", parts[0], storage, parts[1], escaped);
}

static int run(ApiCommand *command, const Form *form, const char *id, char **words)
{
    g_autoptr(json_t) params = json_object();
    g_autoptr(GError) error = NULL;
    g_auto(ProxmoxAnswer) answer = {0};
    if (form->parameters && *words && **words != '-')
        json_object_set_new(params, form->parameters, wire_string(*words++));
    if (!api_command_options(command, words, params, &error)) {
        (void)fprintf(stderr, "400 %s\n", error->message);
        return FAILED;
    }
    g_autofree char *path = make_path(form, id);
    if (!api_command_call(command, form->verb, path, params, &answer))
        return FAILED;
    if (form->print)
        form->print(answer.data);
    else if (json_is_string(answer.data))
        return api_command_follow(command, json_string_value(answer.data));
    return 0;
}

static int run_program(const char *program, const Form *forms, char **words)
{
    const Form *form = forms;
    while (words[0] && form->word && strcmp(form->word, words[0]) != 0)
        form++;
    gboolean needs_id = form->word && strstr(form->path, "%s");
    if (!words[0] || !form->word || (needs_id && !words[1]))
        return explain(program, forms);
    ApiCommand command;
    api_command_init(&command, program);
    int status = run(&command, form, needs_id ? words[1] : NULL, words + (needs_id ? 2 : 1));
    api_command_clear(&command);
    return status;
}

int api_qm_main(char **words)
{
    return run_program("qm", qm, words);
}

/* A program in a container, with its terminal, is what `gantry guest exec` does. */
static int execute(char **words)
{
    g_autoptr(GPtrArray) arguments = g_ptr_array_new();
    static const char *const begin[] = {"gantry", "guest", "exec"};
    for (size_t i = 0; i < G_N_ELEMENTS(begin); i++)
        g_ptr_array_add(arguments, (gpointer)(gintptr)begin[i]);
    for (char **word = words + 1; *word; word++)
        if (word - words != 2 || strcmp(*word, "--") != 0)
            g_ptr_array_add(arguments, *word);
    g_ptr_array_add(arguments, NULL);
    (void)execvp(begin[0], (char **)arguments->pdata);
    (void)fprintf(stderr, "pct exec needs the console of Gantry, gantry, on this node\n");
    return FAILED;
}

int api_pct_main(char **words)
{
    if (words[0] && strcmp(words[0], "exec") == 0 && words[1] && words[2])
        return execute(words);
    return run_program("pct", pct, words);
}

/* The version of Proxmox's storage plugins that clients ask for before they use pvesm. */
int api_pvesm_main(char **words)
{
    if (words[0] && strcmp(words[0], "apiinfo") == 0) {
        (void)printf("APIVER 12\nAPIAGE 3\n");
        return 0;
    }
    return run_program("pvesm", pvesm, words);
}
