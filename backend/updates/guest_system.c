#include "backend/updates/guest_system.h"

#include "backend/base/error.h"
#include "backend/guest/inside/script.h"
#include "backend/updates/packages.h"
#include "backend/wire/params/results.h"

#include <string.h>

enum {
    NAME_MAX_BYTES = 128,
    SPARE_KIB = 16 << 10,
    KERNEL_KIB = 100 << 10,         /* with its initramfs */
    ANSWER_SECONDS = 8 * 24 * 3600, /* a weekly schedule keeps it fresh */
    OVERDUE_SECONDS = 156 * 3600,   /* a week, by two runs of such a schedule */
    CLOCK_SECONDS = 3600,
};

#define ENVIRONMENT "export LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin; "

/* ---- the package managers ---- */

/* needrestart would restart the unit in which apt runs; the facts find old libraries instead.
 * ucf needs no variable, and with UCF_FORCE_CONFFOLD it keeps unchanged files too. */
#define UNATTENDED                                                                             \
    "export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none "                     \
    "APT_LISTBUGS_FRONTEND=none NEEDRESTART_MODE=l; "
#define CONFIGURE "dpkg --force-confdef --force-confold --configure -a"

/* `dpkg --audit` also reports harmless faults, such as a package without checksums. */
#define APT_FACTS                                                                              \
    "if dpkg-query -W -f '${db:Status-Abbrev}\\n' | grep -qE '^.[HUFWt]|^..R'; then "          \
    "echo unsound; grep -q \":$(stat -c %i /var/lib/dpkg/lock-frontend) \" /proc/locks && "    \
    "echo installing; fi; "                                                                    \
    "[ -e /run/reboot-required ] && { grep . /run/reboot-required.pkgs || echo unnamed; } | "  \
    "sed 's/^linux-.*/kernel/; s/^/reboot /'; "                                                \
    "find /boot -name 'vmlinuz-*' -newerct \"@$(sed -n 's/^btime //p' /proc/stat)\" "          \
    "-printf 'reboot kernel\\n'"

/* apt exits with 0 without a mirror. Before 2.1.16 it ignores the option, and warns. */
#define APT_REFRESH                                                                            \
    "said=$(apt-get -q -o APT::Update::Error-Mode=any update 2>&1); status=$?; "               \
    "printf '%s\\n' \"$said\" | grep -vE '^(Hit|Get|Ign):|^Reading '; "                        \
    "[ $status = 0 ] || exit 1; "                                                              \
    "case $said in *'W: Failed to fetch'* | *'W: Some index'*) exit 1;; esac; "                \
    "apt-get indextargets | grep -q . || { echo 'it has no sources'; exit 1; }"

/* The plan names only the newest version's archive, which hides a security update below it. */
#define APT_SURVEY                                                                             \
    "plan=$(apt-get -s dist-upgrade) || exit; printf '%s\\n' \"$plan\"; "                      \
    "new=$(printf '%s\\n' \"$plan\" | "                                                        \
    "sed -n 's/^Inst \\([^ ]*\\) [^(]*(\\([^ ]*\\).*/\\1=\\2/p'); "                            \
    "[ -n \"$new\" ] || exit 0; names=$(printf '%s\\n' \"$new\" | cut -d= -f1); "              \
    "apt-cache show $new | awk '/^Installed-Size:/ { print \"adds\", $2 } "                    \
    "/^Size:/ { print \"fetches\", int($2 / 1024) }'; "                                        \
    "dpkg-query -W -f 'frees ${Installed-Size}\\n' $names 2>/dev/null; "                       \
    "apt-cache madison $names | grep -e '-security.*Packages$' | "                             \
    "while read -r name _ fixed _; do "                                                        \
    "old=$(dpkg-query -W -f '${Version}\\n' $name 2>/dev/null | head -n 1); "                  \
    "dpkg --compare-versions \"$old\" lt-nl $fixed && echo security $name; done"

/* After an interrupted dpkg, apt downloads nothing until the installation has repaired that.
 * Only the check takes dpkg's lock. A downgrade is what a pin in the guest asks for. */
#define APT_DOWNLOAD                                                                           \
    "ls /var/lib/dpkg/updates | grep -q . || "                                                 \
    "{ apt-get -qy --allow-downgrades -d dist-upgrade && apt-get -q check; }"

/* apt can wait for dpkg's lock, but not for that of its downloads. Its output goes to a file,
 * since a daemon that a package starts would keep a pipe open. */
#define APT_INSTALL                                                                            \
    "said=${0%/*}/said; for try in $(seq 200); do " CONFIGURE "; "                             \
    "apt-get -qy --allow-downgrades -o Dpkg::Use-Pty=0 -o APT::Get::Remove=$may_remove "       \
    "-o APT::Keep-Downloaded-Packages=false -o Dpkg::Options::=--force-confdef "               \
    "-o Dpkg::Options::=--force-confold dist-upgrade >$said 2>&1; status=$?; "                 \
    "grep -q '^E: Could not get lock' $said || break; sleep 3; done; cat $said; "              \
    "[ $status = 0 ] || { " CONFIGURE "; exit 1; }; "                                          \
    "find /etc -name '*.ucf-dist' -cnewer $0 | "                                               \
    "sed \"s/\\(.*\\).ucf-dist$/Configuration file '\\1'/\""

static const PackageManager managers[] = {
    {.program = "apt-get",
     .facts = APT_FACTS,
     .refresh = APT_REFRESH,
     .survey = APT_SURVEY,
     .download = UNATTENDED APT_DOWNLOAD,
     .install = UNATTENDED APT_INSTALL,
     .repair = "dpkg --configure -a",
     .parse_pending = packages_parse_pending,
     .kept = "^Configuration file '([^']*)'(?: \\(actually .*)?$",
     .locked = "^E: Could not get lock"},
};

const PackageManager *guest_system_find_manager(const char *program)
{
    for (size_t i = 0; i < G_N_ELEMENTS(managers); i++)
        if (g_strcmp0(managers[i].program, program) == 0)
            return &managers[i];
    return NULL;
}

/* ---- reading a guest's lines ---- */

/* Returns what may be stored and shown of a name (g_free), or NULL for NULL. */
static char *filter_name(const char *name)
{
    if (!name)
        return NULL;
    return g_strcanon(g_strndup(name, NAME_MAX_BYTES),
                      G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "+-.:~_@/", '?');
}

static void add_name(json_t *names, const char *name)
{
    g_autofree char *plain = filter_name(name);
    if (json_array_size(names) < GUEST_SYSTEM_NAMES_MAX && !wire_array_has(names, plain))
        wire_array_add(names, plain);
}

/* Returns a new array with the first group of each match. */
static GPtrArray *find_all(const char *pattern, const char *text)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_RAW | G_REGEX_MULTILINE, 0, NULL);
    GPtrArray *found = g_ptr_array_new_with_free_func(g_free);

    g_autoptr(GMatchInfo) match = NULL;
    (void)g_regex_match(regex, text, 0, &match);
    for (; g_match_info_matches(match); (void)g_match_info_next(match, NULL))
        g_ptr_array_add(found, g_match_info_fetch(match, 1));
    return found;
}

/* Returns the first of find_all() (g_free), or NULL. */
static char *find_first(const char *pattern, const char *text)
{
    g_autoptr(GPtrArray) found = find_all(pattern, text);
    return found->len ? g_strdup(found->pdata[0]) : NULL;
}

static json_t *find_names(const char *pattern, const char *text)
{
    g_autoptr(GPtrArray) found = find_all(pattern, text);
    json_t *names = json_array();
    PTR_EACH (const char, name, found)
        add_name(names, name);
    return names;
}

static gboolean has_line(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW | G_REGEX_MULTILINE, 0);
}

/* ---- facts ---- */

GStrv guest_system_build_facts_command(void)
{
    g_autoptr(GString) script = g_string_new(
        GUEST_SCRIPT_MARK ENVIRONMENT
        "exec 2>/dev/null; (. /etc/os-release; echo system $ID $VERSION_ID); "
        "echo boot $(cat /proc/sys/kernel/random/boot_id)-$(cut -d' ' -f22 /proc/1/stat); "
        "if [ -d /run/systemd/system ]; then echo state $(systemctl is-system-running); "
        "systemctl list-units --plain --no-legend --state=failed,auto-restart | "
        "sed 's/^/failed /'; systemctl show -p Id -p NRestarts '*.service' | "
        "awk -F= '/^Id=/ {i = $2} /^NR/ {n = $2} i && n != \"\" {print \"restarts\", i \":\" "
        "n; "
        "i = n = \"\"} !NF {i = n = \"\"}'; elif [ \"$(cat /proc/1/comm)\" = systemd ]; then "
        "echo state starting; fi; "
        "grep -qE ' /(usr/)?lib[^ ]*[.]so[^ ]* [(]deleted[)]$' /proc/[0-9]*/maps && "
        "echo reboot library; ");

    for (size_t i = 0; i < G_N_ELEMENTS(managers); i++)
        g_string_append_printf(script,
                               "if command -v %s >/dev/null; then echo manager %s; %s; exit 0; "
                               "fi; ",
                               managers[i].program, managers[i].program, managers[i].facts);
    return g_strdupv((char *[]){(char[]){"/bin/sh"}, (char[]){"-c"}, script->str, NULL});
}

json_t *guest_system_parse_facts(const char *output, gboolean has_own_kernel)
{
    g_autofree char *system =
        find_first("^system ([A-Za-z0-9_.-]{1,32}( [A-Za-z0-9_.-]{1,16})?)$", output);
    g_autofree char *manager = find_first("^manager ([a-z0-9-]{1,32})$", output);
    g_autofree char *boot = find_first("^boot ([a-z0-9-]{1,64})$", output);
    g_autoptr(json_t) failed = find_names("^failed (\\S+)", output);

    /* A getty is restarted at each logout. */
    g_autoptr(json_t) restarts =
        find_names("^restarts (?!\\S*getty)(\\S+:[1-9][0-9]*)$", output);

    /* systemd says nothing, or "offline", until it listens. */
    const SystemFacts facts = {
        .system = system,
        .manager = manager,
        .boot = boot,
        .is_booting = has_line("^state( initializing| starting| stopping| offline)?$", output),
        .is_installing = has_line("^installing$", output),
        .is_unsound = has_line("^unsound$", output),
        .needs_reboot = has_line(has_own_kernel ? "^reboot " : "^reboot (?!kernel$)", output),
        .failed = wire_strings_from_json(failed),
        .restarts = wire_strings_from_json(restarts)};
    return system_facts_json(&facts);
}

gint64 guest_system_count_restarts(const SystemFacts *facts, const char *unit)
{
    g_autofree char *prefix = g_strconcat(unit, ":", NULL);
    STRINGS_EACH (count, facts->restarts)
        if (g_str_has_prefix(count, prefix))
            return g_ascii_strtoll(count + strlen(prefix), NULL, 10);
    return 0;
}

/* ---- long scripts ---- */

/* The script holds the lock while it runs. A second start of it finds `begun`, and ends. /run
 * is in memory, so a full disk loses no result. The subshell outlives the unit's main process,
 * which systemd ends when any of the others is killed for lack of memory. */
#define WORKER                                                                                 \
    ENVIRONMENT "(cd \"${0%%/*}\" || exit; exec 9>>lock; flock 9; mkdir begun || exit; "       \
                "umask 022; (cd /; %s) </dev/null >log 2>&1 9>&-; echo $? >status); exit 0"

/* systemd ends all processes of the guest agent's unit when it restarts that. */
#define STARTER                                                                                \
    GUEST_SCRIPT_MARK ENVIRONMENT                                                              \
        "exec 2>/dev/null; d=/run/gantry-update/$1; if [ ! -d $d/begun ]; then "               \
        "find /run/gantry-update -mindepth 1 -maxdepth 1 -mmin +1440 -exec rm -r {} +; "       \
        "umask 077; mkdir -p $d; "                                                             \
        "[ -e $d/run ] || { printf '%s\\n' \"$2\" >$d/new && mv $d/new $d/run; } || exit; "    \
        "if [ -d /run/systemd/system ]; then systemd-run --quiet --collect "                   \
        "-p KillMode=process -p IgnoreSIGPIPE=no /bin/sh $d/run || exit; "                     \
        "else setsid /bin/sh $d/run </dev/null >/dev/null & fi; "                              \
        "for i in 1 1 1 2 5 9 9 9; do [ -d $d/begun ] || sleep 0.$i; done; fi; "               \
        "[ -d $d/begun ] || exit; exec 9>>$d/lock; "                                           \
        "flock -w 5 9 || { echo running; exit; }; "                                            \
        "echo ended $(cat $d/status); tail -c 3000000 $d/log"

GStrv guest_system_build_detached_command(const char *token, const char *script)
{
    g_autofree char *worker = g_strdup_printf(WORKER, script);
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    g_strv_builder_add_many(words, "/bin/sh", "-c", STARTER, "sh", token, worker, NULL);
    return g_strv_builder_end(words);
}

DetachedState guest_system_parse_detached(const char *output, const char **log)
{
    const char *end = strchr(output, '\n');
    *log = end ? end + 1 : "";

    if (g_str_has_prefix(output, "running\n"))
        return DETACHED_RUNNING;
    if (g_str_has_prefix(output, "ended 0\n"))
        return DETACHED_SUCCEEDED;

    /* One that was killed has no status. */
    return end && g_str_has_prefix(output, "ended") ? DETACHED_FAILED : DETACHED_UNKNOWN;
}

char *guest_system_build_install_script(const PackageManager *manager, gboolean may_remove)
{
    return g_strdup_printf("may_remove=%s; %s", may_remove ? "true" : "false",
                           manager->install);
}

gboolean guest_system_is_locked(const PackageManager *manager, const char *log)
{
    return has_line(manager->locked, log);
}

const char *guest_system_explain_failure(const PackageManager *manager, const char *log)
{
    if (guest_system_is_locked(manager, log))
        return "another program in it holds the lock of its packages: wait for that to end";
    if (has_line("No space left|Disk quota exceeded|enough free space", log))
        return "its disk is full: free some space, or enlarge the disk";
    if (has_line("^E: Repository .* changed its ", log))
        return "one of its sources has changed its name: if that is right, run 'apt-get update "
               "--allow-releaseinfo-change' in it";
    if (has_line("^it has no sources$", log))
        return "it has no sources of packages: give it a mirror";
    if (has_line("Failed to fetch|Release file|is not signed", log))
        return "a mirror is unreachable or unusable: check its network and its sources";
    return NULL;
}

json_t *guest_system_parse_kept_files(const PackageManager *manager, const char *log)
{
    return find_names(manager->kept, log);
}

/* ---- the survey ---- */

char *guest_system_build_survey_script(const PackageManager *manager)
{
    return g_strdup_printf("for place in usr boot; do "
                           "df -Pk /$place | awk -v p=$place 'NR == 2 { print p, $4 }'; done; "
                           "%s; exit 0",
                           manager->survey);
}

typedef struct {
    gint64 sum, largest; /* KiB */
    guint count;
} Sizes;

static Sizes read_sizes(const char *word, const char *log)
{
    g_autofree char *pattern = g_strdup_printf("^%s (\\d{1,12})$", word);
    g_autoptr(GPtrArray) found = find_all(pattern, log);

    Sizes sizes = {.count = found->len};
    PTR_EACH (const char, text, found) {
        const gint64 size = g_ascii_strtoll(text, NULL, 10);
        sizes.sum = MIN(sizes.sum + size, G_MAXINT64 >> 12);
        sizes.largest = MAX(sizes.largest, size);
    }
    return sizes;
}

static void check_room(SystemSurvey *survey, Sizes room, gint64 needed)
{
    if (room.count == 0 || room.largest >= needed)
        return;

    survey->needs = needed << 10;
    survey->room = room.largest << 10;
}

/* A package's old files stay until all of its new ones are unpacked. */
static gint64 estimate_space(const char *log)
{
    const Sizes added = read_sizes("adds", log);
    const gint64 growth = MAX(added.sum - read_sizes("frees", log).sum, 0);
    return growth + added.largest + read_sizes("fetches", log).sum + SPARE_KIB;
}

static void add_packages(json_t *packages, const json_t *all, gboolean security)
{
    WIRE_EACH (package_change, change, all) {
        if (change.security != security || json_array_size(packages) >= GUEST_SYSTEM_NAMES_MAX)
            continue;

        g_autofree char *name = filter_name(change.package), *old = filter_name(change.old),
                        *new = filter_name(change.new);
        const PackageChange plain = {name, old, new, .security = security};
        (void)json_array_append_new(packages, package_change_json(&plain));
    }
}

/* Marks the packages that the survey has named. Returns how many are security updates. */
static gint64 mark_security_updates(const json_t *all, const char *log)
{
    g_autoptr(GPtrArray) named = find_all("^security (\\S+)$", log);
    gint64 count = 0;
    JSON_EACH (package, all) {
        if (g_ptr_array_find_with_equal_func(named, package_change(package).package,
                                             g_str_equal, NULL))
            wire_set_boolean(package, "security", TRUE);
        count += package_change(package).security;
    }
    return count;
}

json_t *guest_system_parse_survey(const PackageManager *manager, const char *log)
{
    g_autofree char *text = g_utf8_make_valid(log, -1);
    g_autoptr(json_t) pending = manager->parse_pending(text);
    const json_t *all = json_object_get(pending, "packages");
    const gint64 security = mark_security_updates(all, text);

    g_autoptr(json_t) packages = json_array();
    add_packages(packages, all, TRUE);
    add_packages(packages, all, FALSE);

    g_autoptr(json_t) removed = json_array();
    WIRE_EACH (package_change, change, all)
        if (!change.new)
            add_name(removed, change.package);

    SystemSurvey survey = {.pending = (gint64)json_array_size(all),
                           .security = security,
                           .held = (gint64)json_array_size(json_object_get(pending, "held")),
                           .packages = packages,
                           .removed = wire_strings_from_json(removed)};
    if (packages_has_kernel(pending))
        check_room(&survey, read_sizes("boot", text), KERNEL_KIB);
    if (survey.pending)
        check_room(&survey, read_sizes("usr", text), estimate_space(text));
    return system_survey_json(&survey);
}

/* ---- what is known of a guest ---- */

static const char *choose_status(const GuestUpdatesItem *item, gint64 now)
{
    if (item->failure)
        return "failed";
    if (item->error || !item->checked)
        return "unknown";
    if (item->pending)
        return "pending";
    if (now - item->checked > ANSWER_SECONDS || item->checked - now > CLOCK_SECONDS)
        return "old answer";
    if (item->reboot)
        return "needs reboot";
    return item->held ? "held" : "up to date";
}

void guest_updates_set_status(json_t *json, gint64 now)
{
    const GuestUpdatesItem item = guest_updates_item(json);
    wire_set_string(json, "status", choose_status(&item, now));

    if (item.failure)
        wire_set_string(json, "reason", item.failure);
    else if (item.error)
        wire_set_string(json, "reason", item.error);
    else if (!item.checked)
        wire_set_string(json, "reason", "it has not been asked yet");
}

static gint64 find_time_since_pending(const PackageChange *change, const json_t *earlier)
{
    const json_t *known =
        wire_array_find(guest_updates_item(earlier).packages, "package", change->package);
    if (g_strcmp0(package_change(known).old, change->old) != 0)
        return 0;
    return wire_get_integer(known, "since", 0);
}

void guest_updates_date_packages(json_t *answer, const json_t *earlier)
{
    const GuestUpdatesItem item = guest_updates_item(answer);
    gint64 oldest = G_MAXINT64;
    JSON_EACH (package, item.packages) {
        const PackageChange change = package_change(package);
        if (!change.security)
            continue;

        const gint64 known = find_time_since_pending(&change, earlier);
        const gint64 since = known ? known : item.checked;
        wire_set_integer(package, "since", since);
        oldest = MIN(oldest, since);
    }

    (void)json_object_del(answer, "security_since");
    if (oldest != G_MAXINT64)
        wire_set_integer(answer, "security_since", oldest);
}

gboolean guest_updates_are_overdue(const json_t *json)
{
    const GuestUpdatesItem item = guest_updates_item(json);
    return item.security_since && item.checked - item.security_since >= OVERDUE_SECONDS;
}

char *guest_updates_format_count(const json_t *json)
{
    const GuestUpdatesItem item = guest_updates_item(json);
    if (!item.pending)
        return NULL;
    if (!item.security)
        return g_strdup_printf("%d", (int)item.pending);
    return g_strdup_printf("%d (%d security)", (int)item.pending, (int)item.security);
}

static int read_minute(const GMatchInfo *match, int group)
{
    g_autofree char *hour = g_match_info_fetch(match, group);
    g_autofree char *minute = g_match_info_fetch(match, group + 1);
    return (int)(60 * g_ascii_strtoll(hour, NULL, 10) + g_ascii_strtoll(minute, NULL, 10));
}

#define TIME_OF_DAY "([01]?\\d|2[0-3]):([0-5]\\d)"

gboolean guest_updates_parse_window(const char *window, int minute, gboolean *is_open,
                                    GError **error)
{
    g_autoptr(GRegex) form =
        g_regex_new("^" TIME_OF_DAY "-" TIME_OF_DAY "\\z", G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(form, window, 0, &match))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "window",
                               "'%s' is not a window: write two times, such as 04:00-06:00",
                               window);

    const int from = read_minute(match, 1), until = read_minute(match, 3);
    if (from == until)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "window",
                               "the window %s is empty: leave it out to allow any time",
                               window);

    *is_open =
        from < until ? minute >= from && minute < until : minute >= from || minute < until;
    return TRUE;
}
