#include "application.h"

#include "protocol.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { GROUPS_MAX = 1024 };

/* ---- settings ---- */

typedef struct {
    char *begin, *end;
} Entries;

/* Returns the key's next value and moves past it, or returns NULL. */
static char *take_value(Entries *entries, const char *key)
{
    const size_t length = strlen(key);
    while (entries->begin < entries->end) {
        char *entry = entries->begin;
        entries->begin += strlen(entry) + 1;
        if (strncmp(entry, key, length) == 0 && entry[length] == '=')
            return entry + length + 1;
    }
    return NULL;
}

static const char *find_value(Entries entries, const char *key)
{
    const char *value = take_value(&entries, key);
    return value ? value : "";
}

static char **list_values(Entries entries, const char *key)
{
    size_t count = 0;
    for (Entries rest = entries; take_value(&rest, key);)
        count++;

    char **values = calloc(count + 1, sizeof *values);
    if (!values)
        err(STATUS_SETUP, "cannot read " INIT_SETTINGS);

    for (size_t i = 0; i < count; i++)
        values[i] = take_value(&entries, key);
    return values;
}

const Application *application_read(void)
{
    static Application application;

    const int file = open(INIT_SETTINGS, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        err(STATUS_SETUP, "cannot open " INIT_SETTINGS);

    const size_t size = (size_t)lseek(file, 0, SEEK_END);
    char *text = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE, file, 0);
    if (text == MAP_FAILED)
        err(STATUS_SETUP, "cannot read " INIT_SETTINGS);
    close(file);
    text[size - 1] = '\0';

    const Entries entries = {.begin = text, .end = text + size};
    application = (Application){
        .arguments = list_values(entries, "argument"),
        .variables = list_values(entries, "variable"),
        .overrides = list_values(entries, "override"),
        .network = list_values(entries, "network"),
        .user = find_value(entries, "user"),
        .directory = find_value(entries, "directory"),
        .restart = find_value(entries, "restart"),
        .input = find_value(entries, "input"),
        .stop_signal = (int)strtol(find_value(entries, "signal"), NULL, 10),
        .script_signal = (int)strtol(find_value(entries, "script_signal"), NULL, 10),
    };
    return &application;
}

const Application *application_apply_script(const Application *settings, char **words)
{
    static Application application;
    application = *settings;

    size_t count = 0;
    while (words[count] && strchr(words[count], '='))
        count++;

    application.variables = calloc(count + 1, sizeof *words);
    if (!application.variables)
        err(STATUS_SETUP, "cannot take the variables of /" INIT_SCRIPT);
    memcpy(application.variables, words, count * sizeof *words);

    /* Below process 1, the user's command may be what has run the script. */
    if (settings->script_signal || getpid() != 1) {
        application.arguments = words + count;
        application.stop_signal = settings->script_signal;
        application.input = "";
    }
    return &application;
}

static void export_variables(char **variables)
{
    for (char **variable = variables; *variable; variable++)
        if (putenv(*variable) != 0)
            err(STATUS_SETUP, "cannot set the environment");
}

void application_export_variables(const Application *application)
{
    export_variables(application->variables);
    export_variables(application->overrides);
}

/* ---- the user: getpwnam() would load the image's libraries, so the files are read ---- */

static bool parse_id(const char *text, id_t *id)
{
    const size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > 9 || text[digits])
        return false;

    *id = (id_t)strtoul(text, NULL, 10);
    return true;
}

/* A number needs no entry in /etc/passwd. */
static struct passwd find_user(const char *name)
{
    id_t id = 0;
    const bool is_number = parse_id(name, &id);

    FILE *file = fopen("/etc/passwd", "re");
    const struct passwd *entry = NULL;
    while (file && (entry = fgetpwent(file)))
        if (is_number ? entry->pw_uid == id : strcmp(entry->pw_name, name) == 0)
            break;
    if (file)
        (void)fclose(file);

    if (entry)
        return *entry;
    if (!is_number && strcmp(name, "root") != 0)
        errx(STATUS_SETUP, "the container's /etc/passwd has no user '%s'", name);
    return (struct passwd){.pw_uid = id};
}

static gid_t find_group(const char *name)
{
    id_t id = 0;
    if (parse_id(name, &id) || strcmp(name, "root") == 0)
        return id;

    FILE *file = fopen("/etc/group", "re");
    for (const struct group *entry; file && (entry = fgetgrent(file));) {
        if (strcmp(entry->gr_name, name) == 0) {
            (void)fclose(file);
            return entry->gr_gid;
        }
    }
    errx(STATUS_SETUP, "the container's /etc/group has no group '%s'", name);
}

/* member: the user whose other groups are joined too, or NULL. */
static void set_groups(gid_t primary, const char *member)
{
    gid_t groups[GROUPS_MAX] = {primary};
    size_t count = 1;

    FILE *file = member ? fopen("/etc/group", "re") : NULL;
    for (const struct group *entry; file && (entry = fgetgrent(file));)
        for (char **name = entry->gr_mem; *name && count < GROUPS_MAX; name++)
            if (strcmp(*name, member) == 0 && entry->gr_gid != primary)
                groups[count++] = entry->gr_gid;
    if (file)
        (void)fclose(file);

    if (setgroups(count, groups) < 0)
        err(STATUS_SETUP, "cannot join the user's groups");
    if (setgid(primary) < 0)
        err(STATUS_SETUP, "cannot change to the group %u", primary);
}

static void become_user(const char *setting)
{
    char name[LOGIN_NAME_MAX];
    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(setting, ":"), setting);
    const struct passwd user = find_user(*name ? name : "0");
    (void)setenv("HOME", user.pw_dir ? user.pw_dir : "/", true);

    /* Images link their log files to /dev/stdout, which opens the console again. */
    (void)!fchown(STDOUT_FILENO, user.pw_uid, (gid_t)-1);

    const char *colon = strchr(setting, ':');
    if (colon && colon[1])
        set_groups(find_group(colon + 1), NULL);
    else
        set_groups(user.pw_gid, user.pw_name);

    if (setuid(user.pw_uid) < 0)
        err(STATUS_SETUP, "cannot change to the user %u", user.pw_uid);
}

/* ---- running ---- */

static void enter_directory(const char *path)
{
    char parent[PATH_MAX];
    for (const char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        (void)snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
        (void)mkdir(parent, 0755);
    }
    (void)mkdir(path, 0755);

    if (chdir(path) < 0)
        err(STATUS_SETUP, "cannot enter the directory %s", path);
}

/* Never the console, on which a shell would serve operators without a login. A FIFO that is
 * open for writing too has no end. */
static void open_input(bool stays_open)
{
    static const char fifo[] = INIT_DIRECTORY "/input";
    if (stays_open)
        (void)mkfifo(fifo, 0600);

    const int input = open(stays_open ? fifo : "/dev/null", O_RDWR | O_CLOEXEC);
    if (input < 0)
        err(STATUS_SETUP, "cannot open the application's input");
    (void)dup2(input, STDIN_FILENO);
}

void execute(char *const *arguments)
{
    if (!arguments[0])
        errx(STATUS_NOT_FOUND, "there is no command to run");

    for (int number = 1; number < NSIG; number++)
        (void)signal(number, SIG_DFL);

    sigset_t none;
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);

    (void)execvp(arguments[0], arguments);
    const int code = errno;
    dprintf(STDERR_FILENO, "%s: %s\n", arguments[0], strerror(code));
    _exit(code == ENOENT ? STATUS_NOT_FOUND : STATUS_CANNOT_RUN);
}

void application_execute(const Application *application)
{
    open_input(strcmp(application->input, "open") == 0);
    enter_directory(application->directory);
    become_user(application->user);

    (void)setenv("TERM", "xterm", false);
    application_export_variables(application);
    execute(application->arguments);
}
