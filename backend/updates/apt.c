#include "backend/updates/apt.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/base/size.h"
#include "backend/base/subprocess.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { POLL_US = 50000, PIECE = 16384, LINE_MAX_BYTES = 4096, ERRORS_MAX = 1000 };

/* ---- the output ---- */

void apt_report_init(AptReport *report)
{
    *report = (AptReport){.errors = g_string_new(NULL), .kept = json_array()};
}

void apt_report_clear(AptReport *report)
{
    g_string_free(report->errors, TRUE);
    json_decref(report->kept);
    g_free(report->file);
}

static const char *skip_prefix(const char *line, const char *prefix)
{
    return g_str_has_prefix(line, prefix) ? line + strlen(prefix) : NULL;
}

/* Parses "1,204 kB of additional disk space will be used." */
static guint64 parse_space_needed(const char *text)
{
    const char *end = strstr(text, " of additional");
    g_autoptr(GString) size = g_string_new_len(text, end ? end - text : 0);
    guint64 bytes = 0;
    (void)g_string_replace(size, ",", "", 0);
    return size_parse(size->str, SIZE_SI, &bytes) ? bytes : 0;
}

static void add_error(AptReport *report, const char *text)
{
    int length = (int)MIN(strlen(text), ERRORS_MAX);
    while (length > 0 && strchr(".: ", text[length - 1]))
        length--;
    if (report->errors->len < ERRORS_MAX)
        text_append_item(report->errors, "; ", "%.*s", length, text);
}

void apt_report_parse_line(AptReport *report, const char *line)
{
    const char *rest;
    if ((rest = skip_prefix(line, "Configuration file '"))) {
        text_replace_owned(&report->file, g_strndup(rest, strcspn(rest, "'")));
    } else if (report->file && (skip_prefix(line, " ==> Keeping old config file") ||
                                skip_prefix(line, " ==> Using current old file"))) {
        wire_array_add(report->kept, report->file);
    } else if ((rest = skip_prefix(line, "After this operation, "))) {
        report->grows = parse_space_needed(rest);
    } else if ((rest = skip_prefix(line, "E: ")) ||
               (rest = skip_prefix(line, "dpkg: error "))) {
        if (!skip_prefix(rest, "Some index files failed")) /* already reported individually */
            add_error(report, rest);
    }
}

/* ---- the process ---- */

typedef struct {
    int file;
    off_t offset;
    GString *line; /* the incomplete last line */
    const Job *job;
    AptReport *report;
} Output;

static void process_output_line(Output *output)
{
    g_autofree char *line = g_utf8_make_valid(output->line->str, (gssize)output->line->len);
    g_string_truncate(output->line, 0);
    /* "Reading database" is a progress bar of twenty lines. */
    if (!*g_strchomp(line) || skip_prefix(line, "(Reading database ..."))
        return;
    job_log(output->job, "%s", line);
    apt_report_parse_line(output->report, line);
}

static void read_output(Output *output)
{
    char piece[PIECE];
    ssize_t got;

    while ((got = io_pread_up_to(output->file, piece, sizeof piece, output->offset)) > 0) {
        output->offset += got;
        for (ssize_t i = 0; i < got; i++)
            if (piece[i] == '\n' || piece[i] == '\r')
                process_output_line(output);
            else if (output->line->len < LINE_MAX_BYTES)
                g_string_append_c(output->line, piece[i]);
    }
}

/* Omits the GANTRY_ variables, by which a dead task's leftover processes are found and killed:
 * neither dpkg nor a daemon that it restarted may be killed. */
static GStrv make_environment(void)
{
    static const char *const fixed[][2] = {
        {"LC_ALL", "C"},
        {"PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
        {"DEBIAN_FRONTEND", "noninteractive"},
        {"APT_LISTCHANGES_FRONTEND", "none"},
        {"UCF_FORCE_CONFFOLD", "1"},
        {"NEEDRESTART_MODE", "l"}};

    g_auto(GStrv) names = g_listenv();
    GStrv environment = g_get_environ();
    for (char **name = names; *name; name++)
        if (g_str_has_prefix(*name, "GANTRY_"))
            environment = g_environ_unsetenv(environment, *name);

    for (size_t i = 0; i < G_N_ELEMENTS(fixed); i++)
        environment = g_environ_setenv(environment, fixed[i][0], fixed[i][1], TRUE);
    return environment;
}

/* Runs between fork and exec. Package scripts need a login shell's process state, not a
 * task's. */
static void set_up_apt_process(void)
{
    (void)setsid();
    (void)program_reset_umask();
    (void)signal(SIGPIPE, SIG_DFL);
    (void)signal(SIGHUP, SIG_DFL);
}

/* Logs the output until the process exits. Returns its wait() status. */
static int wait_for_apt(const AptCall *call, GPid process, Output *output)
{
    int status = -1;
    gboolean asked = FALSE;

    while (waitpid(process, &status, WNOHANG) == 0) {
        read_output(output);
        if (!job_may_continue(output->job, NULL) && !asked) {
            asked = TRUE;
            if (call->harmless)
                (void)kill(-process, SIGKILL);
            else
                job_log(output->job, "dpkg is not interrupted: the installation continues");
        }
        g_usleep(POLL_US);
    }

    read_output(output);
    process_output_line(output);
    return status;
}

gboolean apt_run(const AptCall *call, const Job *job, AptReport *report, GError **error)
{
    g_autoptr(GString) line = g_string_new(NULL);
    g_auto(Descriptor) file = memfd_create("apt", MFD_CLOEXEC);
    g_auto(GStrv) environment = make_environment();
    Subprocess child = {.errors = SUBPROCESS_ERRORS_TO_OUTPUT,
                        .environment = (const char *const *)environment,
                        .set_up = set_up_apt_process};
    if (file < 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "out of memory for the output of %s",
                         call->words[0]);
    (void)fcntl(file, F_SETFL, O_APPEND);

    g_string_truncate(report->errors, 0);
    job_report_progress(job, -1, call->doing);
    if (!subprocess_start(&child, call->words, SUBPROCESS_NULL, file, error))
        return FALSE;

    int status = wait_for_apt(
        call, child.pid, &(Output){.file = file, .line = line, .job = job, .report = report});
    if (status == 0)
        return TRUE;

    if (call->harmless && !job_may_continue(job, error))
        return FALSE;
    if (report->errors->len)
        return wire_fail(error, WIRE_ERROR_FAILED, "%s", report->errors->str);
    return wire_fail(error, WIRE_ERROR_FAILED, "%s %s: see the task's log", call->words[0],
                     WIFSIGNALED(status) ? "was killed" : "failed");
}

/* ---- locks and unfinished dpkg runs ---- */

gboolean apt_check_unlocked(GError **error)
{
    static const char *const paths[] = {"/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock",
                                        "/var/lib/apt/lists/lock",
                                        "/var/cache/apt/archives/lock"};

    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
        g_auto(Descriptor) file = open(paths[i], O_RDONLY | O_CLOEXEC);
        if (file < 0 || fcntl(file, F_GETLK, &lock) != 0 || lock.l_type == F_UNLCK)
            continue;

        g_autofree char *path = g_strdup_printf("/proc/%d/comm", (int)lock.l_pid);
        g_autofree char *name = proc_read_attribute_file(AT_FDCWD, path);
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "the package system is locked: %s (process %d) holds %s. Try again "
                         "when it has ended",
                         name ? name : "another program", (int)lock.l_pid, paths[i]);
    }
    return TRUE;
}

gboolean apt_has_dpkg_journal(void)
{
    g_autoptr(GPtrArray) names = directory_list("/var/lib/dpkg/updates", NULL);
    if (!names)
        return TRUE; /* an unreadable journal may have entries */

    PTR_EACH (const char, name, names)
        if (strspn(name, "0123456789") == strlen(name))
            return TRUE;
    return FALSE;
}
