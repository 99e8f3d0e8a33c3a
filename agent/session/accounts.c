#include "agent/session/accounts.h"

#include "agent/core/helper.h"
#include "agent/rpc/identity.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/wire/message.h"
#include "backend/wire/params/user.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOGIN_SHELL ACCOUNTS_HOME "/." ACCOUNTS_SHELL_NAME
#define AT_JOBS     "/var/spool/cron/atjobs"

enum { SECONDS = 60, ENTRY_MAX = 1 << 20, KEYS_MAX = 1 << 20, JOB_MAX = 64 << 20 };

gboolean accounts_check_name_usable(const char *name, GError **error)
{
    g_autofree char *buffer = g_malloc(ENTRY_MAX);
    struct passwd user, *found_user = NULL;
    struct group group, *found_group = NULL;

    /* Fail if the lookup fails: a new local account could shadow one in a down directory
     * service. */
    const int problem = getpwnam_r(name, &user, buffer, ENTRY_MAX, &found_user);
    if (problem != 0 && problem != ENOENT)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "%s cannot look up the name %s: %s",
                         g_get_host_name(), name, g_strerror(problem));
    if (found_user)
        return identity_is_gantry_made_account(found_user) ||
               wire_fail_remedy(error, REMEDY("role.set"), WIRE_ERROR_STATE, "user",
                                "%s already has an account %s, which Gantry did not create and "
                                "does not change: give it a role with 'gantry role set', or "
                                "choose another name",
                                g_get_host_name(), name);

    (void)getgrnam_r(name, &group, buffer, ENTRY_MAX, &found_group);
    return !found_group ||
           wire_fail_field(error, WIRE_ERROR_STATE, "user",
                           "%s has a group %s, which a new account must not be named after: "
                           "choose another name",
                           g_get_host_name(), name);
}

static gboolean create_login_shell_symlink(const char *program, GError **error)
{
    g_autofree char *present = g_file_read_link(LOGIN_SHELL, NULL);
    if (access(program, X_OK) < 0)
        return wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE, "cannot use %s as a login shell",
                               program);
    if (g_strcmp0(present, program) == 0)
        return TRUE;

    (void)unlink(LOGIN_SHELL);
    return (g_mkdir_with_parents(ACCOUNTS_HOME, 0755) == 0 &&
            symlink(program, LOGIN_SHELL) == 0) ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create " LOGIN_SHELL);
}

/* Writes authorized_keys, or removes it if text is NULL. Works with the user's rights, since a
 * user with a shell can put links into the home directory. */
static gboolean write_authorized_keys(const struct passwd *account, const char *text,
                                      GError **error)
{
    g_autofree char *folder = g_build_filename(account->pw_dir, ".ssh", NULL);
    g_autofree char *path = g_build_filename(folder, "authorized_keys", NULL);
    g_autofree char *second = g_strconcat(path, "2", NULL); /* sshd reads this file too */

    gboolean done =
        (setgroups(0, NULL) == 0 && setegid(account->pw_gid) == 0 &&
         seteuid(account->pw_uid) == 0) ||
        wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot switch to the user's account");

    if (done && text) {
        g_autoptr(GString) present = io_read_file(AT_FDCWD, path, KEYS_MAX);
        (void)mkdir(folder, 0700);
        (void)unlink(second);
        done = (present && g_str_equal(present->str, text)) ||
               io_replace_path(path, text, -1, 0600, error);
    } else if (done) {
        (void)unlink(path);
        (void)rmdir(folder);
    }

    if (seteuid(0) < 0 || setegid(0) < 0)
        g_error("cannot switch back to root: %s", g_strerror(errno));
    return done;
}

static gboolean kill_user_processes(uid_t uid, GError **error)
{
    g_autofree char *line = g_strdup_printf("\nUid:\t%u\t", (unsigned)uid);
    g_autoptr(GPtrArray) names = directory_list("/proc", error);
    PTR_EACH (const char, name, names) {
        const pid_t pid = (pid_t)g_ascii_strtoll(name, NULL, 10);
        g_autofree char *status = pid > 1 ? io_read_text("/proc/%s/status", name) : NULL;
        if (status && strstr(status, line))
            (void)kill(pid, SIGKILL);
    }

    /* The killed user@.service would remain as a failed unit. `stop` waits until it has failed,
     * so that reset-failed can clear it. */
    g_autofree char *unit = g_strdup_printf("user@%u.service", (unsigned)uid);
    if (g_file_test("/run/systemd/system", G_FILE_TEST_IS_DIR)) {
        (void)program_run((const char *[]){"systemctl", "stop", unit, NULL}, SECONDS, NULL,
                          NULL);
        (void)program_run((const char *[]){"systemctl", "reset-failed", unit, NULL}, SECONDS,
                          NULL, NULL);
    }
    return names != NULL;
}

/* Moves a crontab or an at job, if it exists, into root's directory `quarantine`. */
static gboolean quarantine_cron_job(const char *path, const char *quarantine, const char *name,
                                    GError **error)
{
    g_autoptr(GString) text = io_read_file(AT_FDCWD, path, JOB_MAX);
    g_autofree char *copy = g_strconcat(quarantine, "/removed-job-", name, NULL);
    if (!text && errno == ENOENT)
        return TRUE;
    if (!text)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot read %s", path);

    (void)mkdir(quarantine, 0700);
    if (!io_replace_path(copy, text->str, (gssize)text->len, 0600, error))
        return FALSE;
    if (unlink(path) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot remove %s", path);
    return TRUE;
}

/* Removes an empty home directory, and turns any other into root's directory `quarantine`. */
static gboolean quarantine_home(const char *home, const char *quarantine, GError **error)
{
    if (rmdir(home) == 0 || errno == ENOENT)
        return TRUE;
    if (lchown(home, 0, 0) < 0 || chmod(home, 0700) < 0 || rename(home, quarantine) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot rename %s", home);
    return TRUE;
}

static gboolean quarantine_files(const struct passwd *account, const char *quarantine,
                                 GError **error)
{
    if (!quarantine_home(account->pw_dir, quarantine, error))
        return FALSE;

    g_autofree char *crontab = g_strconcat("/var/spool/cron/crontabs/", account->pw_name, NULL);
    if (!quarantine_cron_job(crontab, quarantine, "crontab", error))
        return FALSE;

    g_autoptr(GPtrArray) names = directory_list(AT_JOBS, error);
    if (!names)
        return FALSE;
    PTR_EACH (const char, name, names) {
        struct stat status;
        g_autofree char *job = g_build_filename(AT_JOBS, name, NULL);
        if (lstat(job, &status) < 0 || status.st_uid != account->pw_uid)
            continue;
        if (!quarantine_cron_job(job, quarantine, name, error))
            return FALSE;
    }
    return TRUE;
}

/* Ends whatever the user may have left running or scheduled from a shell. Scheduled jobs and a
 * non-empty home directory, which may hold systemd user units, are set aside for root. */
static gboolean kill_user_and_quarantine_files(const struct passwd *account, GError **error)
{
    g_autofree char *linger = g_strconcat("/var/lib/systemd/linger/", account->pw_name, NULL);
    g_autofree char *quarantine = g_strdup_printf("%s~removed-%" G_GINT64_FORMAT,
                                                  account->pw_dir, wire_now_unix_seconds());

    (void)kill_user_processes(account->pw_uid, NULL);
    (void)unlink(linger);
    (void)write_authorized_keys(account, NULL, NULL);
    const gboolean moved = quarantine_files(account, quarantine, error);

    /* Kill again: a login or cron job may have started meanwhile. */
    const gboolean killed = kill_user_processes(account->pw_uid, moved ? error : NULL);
    return moved && killed;
}

/* Returns the path (g_free) of root's copy of the user document last applied to the account. */
static char *path_of_last_applied_user_document(const char *name)
{
    return g_strconcat(ACCOUNTS_HOME "/.", name, ".json", NULL);
}

/* Revoking a key or the shell kills the user's processes: sshd checks keys only at login. */
static gboolean apply_ssh_keys(const struct passwd *account, UserAddParams user,
                               UserAddParams before, GError **error)
{
    /* The forced command also rules out sshd's internal SFTP server, which needs no shell. */
    g_autoptr(GString) keys = g_string_new("# Managed by Gantry: use 'gantry user set'.\n");
    STRINGS_EACH (key, user.sshkeys)
        g_string_append_printf(
            keys, "%s%s\n",
            user.shell ? "" : "restrict,pty,command=\"" ACCOUNTS_SHELL_NAME "\" ", key);
    if (!write_authorized_keys(account, keys->str, error))
        return FALSE;

    gboolean revokes = before.shell && !user.shell;
    STRINGS_EACH (key, before.sshkeys)
        revokes |= !wire_strings_contain(user.sshkeys, key);
    if (revokes)
        return kill_user_processes(account->pw_uid, error);
    return TRUE;
}

static gboolean add_account(const char *name, const char *group, GError **error)
{
    g_autofree char *home = g_build_filename(ACCOUNTS_HOME, name, NULL);
    /* Set the password to "*". sshd treats the default, "!", as a locked account, and refuses
     * even keys once a password has expired. */
    /* clang-format off */
    const char *add[] = {
        "useradd", "--no-create-home", "--no-user-group", "--no-log-init",
        "--home-dir", home, "--gid", group, "--shell", (LOGIN_SHELL), "--password", "*",
        ("-KUID_MIN=" G_STRINGIFY(ACCOUNTS_FIRST_ID)),
        ("-KUID_MAX=" G_STRINGIFY(ACCOUNTS_LAST_ID)),
        "-KSUB_UID_COUNT=0", "-KSUB_GID_COUNT=0", "-KPASS_MAX_DAYS=-1", "--", name, NULL};
    /* clang-format on */
    return program_run(add, SECONDS, NULL, error);
}

static gboolean create_or_update_unix_account(const char *name, const json_t *wanted,
                                              const json_t *request, GError **error)
{
    g_autofree char *path = path_of_last_applied_user_document(name);
    g_autoptr(json_t) record = json_load_file(path, 0, NULL);
    const UserAddParams user = user_add_params(wanted), before = user_add_params(record);
    const char *shell = user.shell ? "/bin/bash" : LOGIN_SHELL;
    const char *change[] = {"usermod", "--shell", shell, "--", name, NULL};

    if (!accounts_check_name_usable(name, error))
        return FALSE;
    if (!create_login_shell_symlink(wire_get_string(request, "program", ""), error))
        return FALSE;

    if (!getpwnam(name) &&
        !add_account(name, wire_get_string(request, "group", "gantry"), error))
        return FALSE;
    const struct passwd *account = getpwnam(name);
    if (!account || !identity_is_gantry_made_account(account))
        return wire_fail(error, WIRE_ERROR_FAILED, "useradd has not created the account");

    if (!g_str_equal(account->pw_shell, shell) && !program_run(change, SECONDS, NULL, error))
        return FALSE;
    if (before.shell && !user.shell && !kill_user_and_quarantine_files(account, error))
        return FALSE;

    if ((mkdir(account->pw_dir, 0700) < 0 && errno != EEXIST) ||
        lchown(account->pw_dir, account->pw_uid, account->pw_gid) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", account->pw_dir);
    if (!apply_ssh_keys(account, user, before, error))
        return FALSE;

    if (json_equal(record, wanted))
        return TRUE;
    g_autofree char *text = json_dumps(wanted, JSON_COMPACT);
    return io_replace_path(path, text, -1, 0600, error);
}

/* Kills processes and quarantines files first, since a later account may get the same UID. */
static gboolean remove_account(const char *name, GError **error)
{
    g_autofree char *record = path_of_last_applied_user_document(name);
    const struct passwd *account = getpwnam(name);
    if (!account || !identity_is_gantry_made_account(account))
        return TRUE;

    if (!kill_user_and_quarantine_files(account, error))
        return FALSE;
    (void)unlink(record);
    return program_run((const char *[]){"userdel", "--force", "--", name, NULL}, SECONDS, NULL,
                       error);
}

static json_t *sync_unix_accounts(const json_t *request, GError **error)
{
    g_autoptr(json_t) users = json_copy(json_object_get(request, "users"));
    g_autofree char *local = io_read_text("/etc/passwd");
    json_t *problems = json_object();
    (void)program_reset_umask();

    SPLIT_EACH (line, local, "\n")
        if (strstr(line, ":" ACCOUNTS_HOME "/"))
            (void)json_object_update_missing_new(
                users, json_pack("{s:n}", g_strdelimit(line, ":", '\0')));

    JSON_MEMBERS (name, user, users) {
        g_autoptr(GError) failure = NULL;
        gboolean done;
        if (json_is_null(user))
            done = remove_account(name, &failure);
        else
            done = create_or_update_unix_account(name, user, request, &failure);
        if (!done)
            wire_set_nonempty_string(problems, name, failure->message);
    }
    return problems;
}

int accounts_main(int argc, char **argv)
{
    return helper_process_answer_stdin_request(sync_unix_accounts);
}

gboolean accounts_parse_allowed_ssh_command(int argc, char **argv, char **stream)
{
    static const char prefix[] = "gantryd bridge --stream ";
    const char *command = argc == 3 ? argv[2] : NULL; /* after -c */
    if (g_strcmp0(command, ACCOUNTS_SHELL_NAME) == 0)
        command = g_getenv("SSH_ORIGINAL_COMMAND");

    if (command && g_str_has_prefix(command, prefix))
        *stream = g_strdup(command + strlen(prefix));
    if (*stream || g_strcmp0(command, "gantryd bridge") == 0)
        return TRUE;

    g_printerr("This account has no shell. Run 'gantry %s@%s' on your own machine.\n",
               g_get_user_name(), g_get_host_name());
    return FALSE;
}
