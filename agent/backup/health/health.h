/* health/health - judges the guests by the backups that they should have. Reads no storage. */
#pragma once

#include "agent/schedule/schedules.h"

/* A guest's newest finished backup on one storage.
 * damaged: it does not count as good. unreadable: only because its storage failed a read. */
#define NEWEST_BACKUP(X)                                                                       \
    X(TEXT, guest) X(INTEGER, time) X(BOOLEAN, damaged) X(BOOLEAN, unreadable)
WIRE_STRUCT(NewestBackup, newest_backup, NEWEST_BACKUP)

/* The last successful listing of a storage, which began at `time`, in seconds since 1970.
 * newest: a NewestBackup by guest ID. good: the time of the newest undamaged one, likewise.
 * good_days, bad_days: masks (days.h) of the undamaged and the damaged ones, likewise.
 * other_writers: another cluster that saves a guest in the same group, likewise.
 * origins: what the next survey need not read again from manifests, by backup.
 * cpu: the processor time of the listing, in microseconds.
 * backups: how many there are of any cluster, without vzdump archives. marked, rewritten: of
 * those, as in AuditStats. lost, archived: the marked ones of this cluster, by their cause.
 * hazard: from storage_s3_find_hazard(). small_chunks: the backups of VMs that have them, in a
 * directory that a Proxmox Backup Server uses. */
#define BACKUP_SURVEY(X)                                                                       \
    X(INTEGER, time)                                                                           \
    X(JSON, newest)                                                                            \
    X(JSON, good)                                                                              \
    X(JSON, good_days)                                                                         \
    X(JSON, bad_days)                                                                          \
    X(JSON, other_writers)                                                                     \
    X(JSON, origins)                                                                           \
    X(INTEGER, cpu)                                                                            \
    X(INTEGER, backups)                                                                        \
    X(INTEGER, small_chunks)                                                                   \
    X(INTEGER, marked)                                                                         \
    X(INTEGER, rewritten) X(INTEGER, lost) X(INTEGER, archived) X(STRING, hazard)
WIRE_STRUCT(BackupSurvey, backup_survey, BACKUP_SURVEY)

/* guests: their IDs, as an array. */
#define BACKUP_PROBLEM(X) X(TEXT, object) X(TEXT, text) X(JSON, guests)
WIRE_STRUCT(BackupProblem, backup_problem, BACKUP_PROBLEM)

/* Returns a new object with a BackupProblem for each alarm key that applies to this node's
 * guests and storages:
 *
 *    backup-damaged/STORAGE   a guest's newest backup is there, and is damaged or unreadable;
 *                             or an audit has found that of any backup there
 *    backup-tampered/STORAGE  an audit has found objects overwritten or hidden
 *    backup-expiring/STORAGE  a rule of the bucket will delete or archive backups
 *    backup-chunks/STORAGE    backups stop the garbage collection of a Proxmox Backup Server
 *    backup-unaudited/STORAGE several audits in a row did not finish
 *    backup-writers/STORAGE   another cluster writes to a guest's group there
 *    backup-stale/JOB         a guest has no backup from the job's last run or later
 *
 * A run that fails or is missed has the schedule's own alarm. surveys: a BackupSurvey by
 * storage. before: the previous result, which stands wherever the surveys are too old to judge.
 */
json_t *backup_health_find_problems(const Agent *agent, const json_t *surveys,
                                    const json_t *before);

/* Returns the text (g_free) of backup-tampered/STORAGE. */
char *backup_health_describe_tampering(const char *storage);

/* Whether a scheduled verify of the storage has sent, or is about to send, the damage that this
 * node noticed at that time, in seconds since 1970. */
gboolean backup_health_schedule_reports_damage(const Agent *agent, const char *storage,
                                               gint64 noticed);

/* A ScheduleIsCommon. */
gboolean backup_health_verifies_shared_storage(const Agent *agent, const char *name);

/* Ends the alarm of each failed job whose guests on this node have since been saved on the
 * job's storage. A backup elsewhere does not count, or one job would hide another's failures.
 */
void backup_health_settle_failed_jobs(const Agent *agent, const json_t *surveys);

/* Whether the present holder of the guest ID existed at that time, in seconds since 1970. */
gboolean backup_health_guest_existed_at(const Agent *agent, const char *id, gint64 time);

/* A ScheduleReview that names the guests that a backup job's run has not reached. */
char *backup_health_review_run(const Agent *agent, const ScheduleDocument *schedule,
                               const json_t *runs, gint64 due);
