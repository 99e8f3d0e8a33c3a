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

typedef enum { QM = 1, PCT = 2, PVESM = 4 } Program;

/* Each prints what the call answered. */
typedef void (*Print)(const json_t *data);

typedef struct {
    unsigned programs;
    const char *word, *verb;
    const char *arguments; /* the names of the words that follow, with blanks between */
    const char *path;      /* from the node; the arguments that it lacks are parameters */
    Print print;           /* NULL: nothing but a task's log */
} Form;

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

static void print_snapshots(const json_t *data)
{
    for (size_t i = 0; i < json_array_size(data); i++) {
        const json_t *snapshot = json_array_get(data, i);
        gint64 seconds = whole(snapshot, "snaptime", 1);
        g_autoptr(GDateTime) time = seconds ? g_date_time_new_from_unix_local(seconds) : NULL;
        g_autofree char *when = time ? g_date_time_format(time, "%F %T") : g_strdup("");
        (void)printf("`-> %-27s %-23s %s\n", wire_get_string(snapshot, "name", ""), when,
                     wire_get_string(snapshot, "description", "no-description"));
    }
}

/* ---- the forms ---- */

#define GUEST "{kind}/{vmid}"

static const Form forms[] = {
    {QM, "list", "GET", "", "qemu", print_vms},
    {PCT, "list", "GET", "", "lxc", print_containers},
    {QM, "create", "POST", "vmid", "qemu"},
    {PCT, "create", "POST", "vmid ostemplate", "lxc"},
    {QM | PCT, "start", "POST", "vmid", GUEST "/status/start"},
    {QM | PCT, "stop", "POST", "vmid", GUEST "/status/stop"},
    {QM | PCT, "shutdown", "POST", "vmid", GUEST "/status/shutdown"},
    {QM | PCT, "reboot", "POST", "vmid", GUEST "/status/reboot"},
    {QM | PCT, "suspend", "POST", "vmid", GUEST "/status/suspend"},
    {QM | PCT, "resume", "POST", "vmid", GUEST "/status/resume"},
    {QM, "reset", "POST", "vmid", GUEST "/status/reset"},
    {QM, "sendkey", "PUT", "vmid key", GUEST "/sendkey"},
    {QM | PCT, "status", "GET", "vmid", GUEST "/status/current", print_status},
    {QM | PCT, "config", "GET", "vmid", GUEST "/config", print_keys},
    {QM, "set", "POST", "vmid", GUEST "/config"},
    {PCT, "set", "PUT", "vmid", GUEST "/config"},
    {QM | PCT, "resize", "PUT", "vmid disk size", GUEST "/resize"},
    {QM, "move-disk", "POST", "vmid disk storage", GUEST "/move_disk"},
    {PCT, "move-volume", "POST", "vmid volume storage", GUEST "/move_volume"},
    {QM | PCT, "snapshot", "POST", "vmid snapname", GUEST "/snapshot"},
    {QM | PCT, "listsnapshot", "GET", "vmid", GUEST "/snapshot", print_snapshots},
    {QM | PCT, "rollback", "POST", "vmid snapname", GUEST "/snapshot/{snapname}/rollback"},
    {QM | PCT, "delsnapshot", "DELETE", "vmid snapname", GUEST "/snapshot/{snapname}"},
    {QM | PCT, "clone", "POST", "vmid newid", GUEST "/clone"},
    {QM | PCT, "template", "POST", "vmid", GUEST "/template"},
    {QM | PCT, "migrate", "POST", "vmid target", GUEST "/migrate"},
    {QM | PCT, "destroy", "DELETE", "vmid", GUEST},
    {PVESM, "status", "GET", "", "storage", print_storages},
    {PVESM, "list", "GET", "storage", "storage/{storage}/content", print_volumes},
    {PVESM, "path", "GET", "volume", "storage/{storage}/content/{volume}", print_path},
    {PVESM, "free", "DELETE", "volume", "storage/{storage}/content/{volume}"},
};

static const char *name_of(Program program)
{
    return program == QM ? "qm" : program == PCT ? "pct" : "pvesm";
}

static int explain(Program program)
{
    (void)fprintf(stderr, "usage:\n");
    for (const Form *form = forms; form < forms + G_N_ELEMENTS(forms); form++) {
        g_autofree char *arguments = g_ascii_strup(form->arguments, -1);
        if (form->programs & program)
            (void)fprintf(stderr, "  %s %s %s%s[--KEY VALUE ...]\n", name_of(program),
                          form->word, arguments, *arguments ? " " : "");
    }
    if (program == PCT)
        (void)fprintf(stderr, "  pct exec VMID -- PROGRAM ...\n  pct enter VMID\n");
    return USAGE;
}

/* FALSE: the path has no {name}. */
static gboolean fill_in(GString *path, const char *name, const char *value)
{
    g_autofree char *gap = g_strdup_printf("{%s}", name),
                    *escaped = g_uri_escape_string(value, NULL, FALSE);
    return g_string_replace(path, gap, escaped, 1) > 0;
}

/* Puts the form's arguments into path and params. Returns the words after them, or NULL when
 * one is missing. */
static char **take_arguments(const Form *form, char **words, GString *path, json_t *params)
{
    g_auto(GStrv) names = g_strsplit(form->arguments, " ", -1);
    for (char **name = names; *name; name++, words++) {
        if (!*words || !**words || **words == '-')
            return NULL;
        g_autofree char *storage =
            g_strndup(*words, strcspn(*words, ":")); /* of local:iso/x.iso */
        if (!fill_in(path, *name, *words))
            json_object_set_new(params, *name, wire_string(*words));
        (void)fill_in(path, "storage", storage);
    }
    return words;
}

static int run(ApiCommand *command, Program program, const Form *form, char **words)
{
    g_autoptr(json_t) params = json_object();
    g_autoptr(GString) path = g_string_append(g_string_new("/nodes/localhost/"), form->path);
    g_autoptr(GError) error = NULL;
    g_auto(ProxmoxAnswer) answer = {0};
    (void)fill_in(path, "kind", program == QM ? "qemu" : "lxc");
    words = take_arguments(form, words, path, params);
    if (!words)
        return explain(program);
    if (!api_command_options(command, words, params, &error)) {
        (void)fprintf(stderr, "400 %s\n", error->message);
        return FAILED;
    }
    if (!api_command_call(command, form->verb, path->str, params, &answer))
        return FAILED;
    if (form->print)
        form->print(answer.data);
    else if (json_is_string(answer.data))
        return api_command_follow(command, json_string_value(answer.data));
    return 0;
}

static int run_program(Program program, char **words)
{
    for (const Form *form = forms; form < forms + G_N_ELEMENTS(forms); form++) {
        if (!(form->programs & program) || g_strcmp0(form->word, words[0]) != 0)
            continue;
        ApiCommand command;
        api_command_init(&command, name_of(program));
        int status = run(&command, program, form, words + 1);
        api_command_clear(&command);
        return status;
    }
    return explain(program);
}

int api_qm_main(char **words)
{
    return run_program(QM, words);
}

/* A program or a shell in a container, with its terminal, is the console's work. */
static int execute(char **words)
{
    g_autoptr(GPtrArray) arguments = g_ptr_array_new();
    const char *const begin[] = {"gantry", "guest", words[2] ? "exec" : "shell"};
    for (size_t i = 0; i < G_N_ELEMENTS(begin); i++)
        g_ptr_array_add(arguments, (gpointer)(gintptr)begin[i]);
    for (char **word = words + 1; *word; word++)
        if (word - words != 2 || strcmp(*word, "--") != 0)
            g_ptr_array_add(arguments, *word);
    g_ptr_array_add(arguments, NULL);
    (void)execvp(begin[0], (char **)arguments->pdata);
    (void)fprintf(stderr, "pct %s needs the console of Gantry, gantry, on this node\n",
                  words[0]);
    return FAILED;
}

int api_pct_main(char **words)
{
    if (words[0] && words[1] && strcmp(words[0], words[2] ? "exec" : "enter") == 0)
        return execute(words);
    return run_program(PCT, words);
}

/* The version of Proxmox's storage plugins that clients ask for before they use pvesm. */
int api_pvesm_main(char **words)
{
    if (words[0] && strcmp(words[0], "apiinfo") == 0) {
        (void)printf("APIVER 12\nAPIAGE 3\n");
        return 0;
    }
    return run_program(PVESM, words);
}
