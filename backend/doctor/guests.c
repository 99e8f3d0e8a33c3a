/* Checks of this node's guests and their backups. */
#include "backend/base/text.h"
#include "backend/doctor/check.h"

#include "backend/base/size.h"
#include "backend/wire/params/results.h"

enum { DAY = 86400, BACKUP_AGE_MIN = 2 * DAY };

/* The finding's id includes the guest's name, so that an accepted finding does not carry over
 * to a later guest with the same number. */
static json_t *add_guest_finding(DoctorCheckup *checkup, Severity severity, GuestItem guest,
                                 const char *what, const char *command)
{
    const char *id = WIRE_OR(guest, id, "?"), *name = WIRE_OR(guest, name, "");
    g_autofree char *object = g_strconcat(id, "/", name, NULL);

    json_t *finding = doctor_add_finding(checkup, severity, object, "%s %s %s", id, name, what);
    json_object_set_new(finding, "node", json_string(checkup->node));
    wire_set_string(finding, "object", id);
    doctor_set_remedy_command(checkup, finding, command, id);
    doctor_set_remedy_call(checkup, finding, checkup->kind->call, id);
    return finding;
}

static gboolean lacks_backup_job(const DoctorCheckup *checkup, GuestItem guest)
{
    return wire_array_find(doctor_get_collected_data(checkup, "jobs", "uncovered"), "id",
                           WIRE_OR(guest, id, "")) != NULL;
}

static void check_backup_coverage(DoctorCheckup *checkup)
{
    gboolean has_jobs = json_array_size(doctor_get_collected_data(checkup, "jobs", "jobs")) > 0;
    WIRE_EACH (guest_item, guest, doctor_get_collected_data(checkup, "guests", NULL)) {
        if (!lacks_backup_job(checkup, guest) || g_strcmp0(guest.state, "template") == 0)
            continue;

        /* If there is no backup job yet, suggest one for all guests. Otherwise suggest one for
         * this guest: only the user knows which existing job to extend. */
        g_autofree char *name =
            g_strcanon(g_strdup(WIRE_OR(guest, id, "")), G_CSET_a_2_z G_CSET_DIGITS, '-');
        g_autofree char *command =
            g_strdup_printf("gantry backup job-add %s 02:30 --keep-daily 7%s",
                            has_jobs ? name : "nightly", has_jobs ? " --guests {object}" : "");

        json_t *finding =
            add_guest_finding(checkup, WARNING, guest, "is in no backup job", command);
        if (has_jobs)
            doctor_set_remedy_call(checkup, finding,
                                   CALL("backup.job_add", "name", name, "when", "02:30",
                                        "keep_daily", "7", "guests", "{object}"),
                                   guest.id);
    }
}

/* Twice the interval of the least frequent backup job, so that one late run is tolerated. */
static gint64 max_acceptable_backup_age(const DoctorCheckup *checkup)
{
    gint64 age = BACKUP_AGE_MIN;
    WIRE_EACH (backup_job_item, job, doctor_get_collected_data(checkup, "jobs", "jobs"))
        if (job.next > 0 && job.last > 0)
            age = MAX(age, 2 * (job.next - job.last));
    return age;
}

/* Maps each guest's ID and name to the time of its newest backup in that state. */
static json_t *newest_backup_times(const DoctorCheckup *checkup, const char *state)
{
    json_t *newest = json_object();
    WIRE_EACH (backup_item, backup, doctor_get_collected_data(checkup, "backups", "backups")) {
        if (backup.other_cluster)
            continue;

        g_autofree char *key =
            g_strconcat(backup.guest, "/", WIRE_OR(backup, current_name, backup.name), NULL);
        if (g_str_equal(backup.state, state) && backup.time > wire_get_integer(newest, key, 0))
            wire_set_integer(newest, key, backup.time);
    }
    return newest;
}

static void check_backup_age(DoctorCheckup *checkup)
{
    g_autoptr(json_t) newest = newest_backup_times(checkup, "good");
    g_autoptr(json_t) damaged = newest_backup_times(checkup, "damaged");
    g_autoptr(json_t) partial = newest_backup_times(checkup, "partial");
    gint64 allowed = max_acceptable_backup_age(checkup);
    WIRE_EACH (guest_item, guest, doctor_get_collected_data(checkup, "guests", NULL)) {
        g_autofree char *key =
            g_strconcat(WIRE_OR(guest, id, ""), "/", WIRE_OR(guest, name, ""), NULL);
        gint64 time = wire_get_integer(newest, key, 0);
        if (lacks_backup_job(checkup, guest) || g_strcmp0(guest.state, "template") == 0 ||
            (time && checkup->now - time <= allowed))
            continue;

        g_autofree char *what = NULL;
        if (time)
            what = g_strdup_printf("was last backed up %d days ago",
                                   (int)((checkup->now - time) / DAY));
        else if (json_object_get(partial, key))
            what = g_strdup_printf("has no whole backup in the storages of %s", checkup->node);
        else if (json_object_get(damaged, key))
            what = g_strdup_printf("has only damaged backups in the storages of %s",
                                   checkup->node);
        else
            what = g_strdup_printf("has no backup yet in the storages of %s", checkup->node);
        json_t *finding =
            add_guest_finding(checkup, WARNING, guest, what, "gantry backup run {object}");
        WIRE_EACH (backup_job_item, job, doctor_get_collected_data(checkup, "jobs", "jobs"))
            doctor_add_finding_causes(checkup, finding, "schedule:{object}@{node}", job.name);
        JSON_MEMBERS (storage, why, doctor_get_collected_data(checkup, "backups", "silent"))
            doctor_add_finding_causes(checkup, finding, "storage-offline:{object}@{node}",
                                      storage);
    }
}

static void check_crashed_guests(DoctorCheckup *checkup)
{
    WIRE_EACH (guest_item, guest, doctor_get_collected_data(checkup, "guests", NULL))
        if (g_strcmp0(guest.state, "crashed") == 0)
            doctor_add_finding_causes(checkup,
                                      add_guest_finding(checkup, ERROR, guest, "has crashed",
                                                        "gantry guest start {object}"),
                                      "ha-guest:{object}", WIRE_OR(guest, id, ""));
}

static void check_privileged_nesting(DoctorCheckup *checkup)
{
    WIRE_EACH (guest_item, guest, doctor_get_collected_data(checkup, "guests", NULL))
        if (guest.privileged && guest.nesting)
            add_guest_finding(
                checkup, WARNING, guest,
                "is privileged and has nesting, so its root can change the node's "
                "kernel settings",
                "gantry guest set {object} nesting=no");
}

/* Checks for memory overcommit. Only VMs count: a container's limit is not a reservation, and
 * one without a limit may use all memory. */
static void check_memory_overcommit(DoctorCheckup *checkup)
{
    double total = json_number_value(doctor_get_collected_data(checkup, "node", "mem_total")),
           assigned = 0;
    GuestItem largest = {0};

    WIRE_EACH (guest_item, guest, doctor_get_collected_data(checkup, "guests", NULL)) {
        if (g_strcmp0(guest.type, "vm") != 0 ||
            !(text_is_any(guest.state, "running", "paused") || guest.autostart))
            continue;
        assigned += (double)guest.mem_max;
        if (guest.mem_max > largest.mem_max)
            largest = guest;
    }
    if (total <= 0 || assigned <= total)
        return;

    g_autofree char *assigned_text = size_format((guint64)assigned);
    g_autofree char *total_text = size_format((guint64)total);
    doctor_add_finding(
        checkup, WARNING, NULL,
        "the VMs that run or start with %s have %s of memory, but the node has %s: the "
        "kernel kills a VM if they use it all. The largest is %s %s",
        checkup->node, assigned_text, total_text, WIRE_OR(largest, id, "?"),
        WIRE_OR(largest, name, ""));
}

static void check_address_conflicts(DoctorCheckup *checkup)
{
    JSON_EACH (conflict, doctor_get_collected_data(checkup, "conflicts", NULL)) {
        g_autofree char *what =
            g_strdup_printf("has the same address as %s: %s",
                            wire_get_string(conflict, "other", "another guest"),
                            wire_get_string(conflict, "address", "?"));
        add_guest_finding(checkup, WARNING, guest_item(conflict), what,
                          "gantry guest nic-set {object}");
    }
}

const Check doctor_checks_guests[] = {
    {PROBLEM_SAME_ADDRESS, "conflicts", check_address_conflicts, .periodic = TRUE},
    {PROBLEM_NO_BACKUP, "guests jobs", check_backup_coverage},
    {PROBLEM_OLD_BACKUP, "guests jobs backups", check_backup_age},
    {PROBLEM_FOUND_CRASHED, "guests", check_crashed_guests},
    {PROBLEM_PRIVILEGED_NESTING, "guests", check_privileged_nesting},
    {PROBLEM_OVERCOMMITTED, "node guests", check_memory_overcommit},
    {PROBLEM_NONE}};
