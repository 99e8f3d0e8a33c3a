/* The pure parts of updating a guest's system: what its scripts print, and what follows. */
#include "backend/updates/guest_system.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <string.h>

#define APT guest_system_find_manager("apt-get")

static void test_facts(void)
{
    g_autoptr(json_t) json = guest_system_parse_facts(
        "system debian 13\nboot 1f-77\nstate degraded\nfailed a.service loaded failed\n"
        "failed \033]52;c;x\a.service\nmanager apt-get\nreboot kernel\n",
        FALSE);
    const SystemFacts facts = system_facts(json);
    g_assert_cmpstr(facts.system, ==, "debian 13");
    g_assert_true(guest_system_find_manager(facts.manager) == APT);
    g_assert_cmpstr(wire_strings_get_nth(facts.failed, 0), ==, "a.service");
    g_assert_cmpstr(wire_strings_get_nth(facts.failed, 1), ==, "??52?c?x?.service");
    g_assert_false(facts.is_booting || facts.is_unsound || facts.needs_reboot);

    g_autoptr(json_t) machine =
        guest_system_parse_facts("reboot kernel\nstate starting\n", TRUE);
    g_assert_true(system_facts(machine).needs_reboot && system_facts(machine).is_booting);

    g_autoptr(json_t) counted = guest_system_parse_facts(
        "restarts a.service:0\nrestarts b.service:12\nrestarts getty@tty1.service:3\n", FALSE);
    const SystemFacts looping = system_facts(counted);
    g_assert_cmpuint(looping.restarts.count, ==, 1);
    g_assert_cmpint(guest_system_count_restarts(&looping, "b.service"), ==, 12);
    g_assert_cmpint(guest_system_count_restarts(&looping, "b"), ==, 0);

    g_autoptr(json_t) odd =
        guest_system_parse_facts("system \xff\nreboot libc6\nunsound", FALSE);
    g_assert_null(system_facts(odd).system);
    g_assert_null(guest_system_find_manager(system_facts(odd).manager));
    g_assert_true(system_facts(odd).needs_reboot && system_facts(odd).is_unsound);
}

static void test_detached(void)
{
    static const struct {
        const char *output, *log;
        DetachedState state;
    } rows[] = {{"", "", DETACHED_UNKNOWN},
                {"ended 0", "", DETACHED_UNKNOWN},
                {"running\n", "", DETACHED_RUNNING},
                {"ended 0\nfine\n", "fine\n", DETACHED_SUCCEEDED},
                {"ended 100\nended 0\n", "ended 0\n", DETACHED_FAILED},
                {"ended\nkilled", "killed", DETACHED_FAILED}};

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const char *log = NULL;
        g_assert_cmpint(guest_system_parse_detached(rows[i].output, &log), ==, rows[i].state);
        g_assert_cmpstr(log, ==, rows[i].log);
    }
}

static void test_logs(void)
{
    g_autoptr(json_t) kept = guest_system_parse_kept_files(
        APT, "Configuration file '/etc/a.conf'\n ==> Keeping old config file as default.\n"
             "Configuration file '/etc/b', does not exist on system.\n"
             "Configuration file '/etc/link' (actually '/srv/c')\n");
    g_assert_cmpuint(json_array_size(kept), ==, 2);
    g_assert_true(wire_array_has(kept, "/etc/link"));
    g_assert_true(wire_array_has(kept, "/etc/a.conf"));

    g_assert_true(guest_system_is_locked(APT, "x\nE: Could not get lock /var/lib/dpkg/lock"));
    g_assert_nonnull(
        strstr(guest_system_explain_failure(APT, "W: Failed to fetch x"), "mirror"));
    g_assert_nonnull(strstr(
        guest_system_explain_failure(APT, "E: Failed to fetch x (28: No space left on device)"),
        "full"));
    g_assert_null(guest_system_explain_failure(APT, "a secret"));
}

#define PENDING                                                                                \
    "The following packages have been kept back:\n  vim\n"                                     \
    "Inst tool [1] (2 Debian:13/stable [all])\nRemv old [1]\n"                                 \
    "Inst libc6 [1] (2 Debian-Security:13/stable-security [amd64])\n"                          \
    "adds 1024\nadds 4096\nfrees 3072\nfetches 1024\n"

static void test_survey(void)
{
    g_autoptr(json_t) json = guest_system_parse_survey(APT, "usr 23552\nboot 1\n" PENDING);
    const SystemSurvey survey = system_survey(json);
    g_assert_cmpint(survey.pending, ==, 3);
    g_assert_cmpint(survey.security, ==, 1);
    g_assert_cmpint(survey.held, ==, 1);
    g_assert_cmpint(survey.needs, ==, 0);
    g_assert_true(wire_strings_contain(survey.removed, "old"));
    g_assert_true(wire_array_find(survey.packages, "package", "libc6") ==
                  json_array_get(survey.packages, 0));

    g_autoptr(json_t) full = guest_system_parse_survey(APT, "usr 23551\n" PENDING);
    g_assert_cmpint(system_survey(full).needs, ==, 23 << 20);

    g_autoptr(json_t) kernel = guest_system_parse_survey(
        APT, "usr 999999\nboot 1024\nInst linux-image-6.12 (2 Debian:13/stable [amd64])\n");
    g_assert_cmpint(system_survey(kernel).room, ==, 1 << 20);
}

static void test_flood(void)
{
    g_autofree char *name = g_strnfill(1000, 'x');
    g_autoptr(GString) log = g_string_new("usr 1\n");
    for (int i = 0; i < 1000; i++)
        g_string_append_printf(log, "Inst %d\033\xff%s [1] (2 x [all])\nadds 999999999999\n", i,
                               name);

    g_autoptr(json_t) json = guest_system_parse_survey(APT, log->str);
    const SystemSurvey survey = system_survey(json);
    g_assert_cmpint(survey.pending, ==, 1000);
    g_assert_cmpint(survey.needs, >, 0);
    g_assert_cmpuint(json_array_size(survey.packages), ==, GUEST_SYSTEM_NAMES_MAX);

    const char *first = wire_get_string(json_array_get(survey.packages, 0), "package", "");
    g_assert_true(g_regex_match_simple("^0\\?+x{1,127}$", first, 0, 0));
}

static void test_status(void)
{
    enum { NOW = 1800000000, DAY = 86400 };
    static const struct {
        GuestUpdatesItem known;
        const char *status;
    } rows[] = {{{0}, "unknown"},
                {{.checked = NOW - DAY}, "up to date"},
                {{.checked = NOW - 9 * DAY}, "old answer"},
                {{.checked = NOW + DAY}, "old answer"},
                {{.checked = NOW, .error = "no mirror"}, "unknown"},
                {{.checked = NOW, .held = 1}, "held"},
                {{.checked = NOW, .held = 1, .reboot = true}, "needs reboot"},
                {{.checked = NOW - 9 * DAY, .pending = 1}, "pending"},
                {{.checked = NOW, .failure = "a unit"}, "failed"}};

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(json_t) item = guest_updates_item_json(&rows[i].known);
        guest_updates_set_status(item, NOW);
        g_assert_cmpstr(guest_updates_item(item).status, ==, rows[i].status);
    }
}

/* Replaces *known by an answer with one update. Returns whether that is overdue. */
static gboolean answer_on(json_t **known, int day, const char *old, gboolean security)
{
    json_t *answer = json_pack("{s:i,s:[{s:s,s:s,s:b}]}", "checked", day * 86400, "packages",
                               "package", "libc6", "old", old, "security", security);
    guest_updates_date_packages(answer, *known);
    wire_json_unref_and_set(known, answer);
    return guest_updates_are_overdue(answer);
}

static void test_overdue(void)
{
    g_autoptr(json_t) known = json_object();
    g_assert_false(answer_on(&known, 1, "1", TRUE));
    g_assert_false(answer_on(&known, 7, "1", TRUE));
    g_assert_true(answer_on(&known, 8, "1", TRUE));

    /* The guest has updated itself, and the next update is there already. */
    g_assert_false(answer_on(&known, 9, "2", TRUE));
    g_assert_true(answer_on(&known, 16, "2", TRUE));
    g_assert_false(answer_on(&known, 17, "2", FALSE));
}

static gboolean is_open_at(const char *window, int hour, int minute)
{
    gboolean is_open = FALSE;
    g_assert_true(guest_updates_parse_window(window, 60 * hour + minute, &is_open, NULL));
    return is_open;
}

static void test_window(void)
{
    g_assert_true(is_open_at("4:00-06:00", 4, 0));
    g_assert_false(is_open_at("04:00-06:00", 6, 0));
    g_assert_true(is_open_at("22:00-02:30", 2, 29));
    g_assert_false(is_open_at("22:00-02:30", 12, 0));

    static const char *const wrong[] = {"04:00", "04:00-24:00", "04:00-04:00", "4-6",
                                        "04:00-06:00\n"};
    gboolean is_open = FALSE;
    for (size_t i = 0; i < G_N_ELEMENTS(wrong); i++)
        g_assert_false(guest_updates_parse_window(wrong[i], 0, &is_open, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/guest-system/facts", test_facts);
    g_test_add_func("/guest-system/detached", test_detached);
    g_test_add_func("/guest-system/logs", test_logs);
    g_test_add_func("/guest-system/overdue", test_overdue);
    g_test_add_func("/guest-system/survey", test_survey);
    g_test_add_func("/guest-system/flood", test_flood);
    g_test_add_func("/guest-system/status", test_status);
    g_test_add_func("/guest-system/window", test_window);
    return g_test_run();
}
