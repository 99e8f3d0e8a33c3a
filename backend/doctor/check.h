/* doctor/check - helpers for defining checks, private to this folder. */
#pragma once

#include "backend/base/each.h"
#include "backend/doctor/kinds.h"
#include "backend/wire/message.h"

typedef struct DoctorCheckup DoctorCheckup;

typedef struct {
    ProblemType type; /* what it finds */
    /* judge() is called when all the fact sources named in `needs` (space-separated) are
     * available. */
    const char *needs;
    void (*judge)(DoctorCheckup *checkup);
    /* judge() finds faults, so the agent runs it periodically. The other rows give advice, or
     * repeat an alarm, and run when somebody asks the doctor. */
    gboolean periodic;
} Check;

struct DoctorCheckup {
    const json_t *facts;
    const char *node;
    gint64 now;
    const ProblemKind *kind; /* of the next finding */
    gboolean gives_advice;   /* a warning of that kind is no fault */
    json_t *findings;
    gboolean periodic; /* run only the periodic checks */
};

#define CALL(...) ((const char *const[]){__VA_ARGS__, NULL})

typedef enum { WARNING, ERROR } Severity;

/* Adds a finding for the current check, or finds the existing one with the same id. object is
 * NULL if the check has none. Returns the finding, borrowed, for the functions below. */
json_t *doctor_add_finding(DoctorCheckup *checkup, Severity severity, const char *object,
                           const char *format, ...) G_GNUC_PRINTF(4, 5);
/* Overrides the check's remedy command. {object} becomes argument, shell-quoted if needed. An
 * argument that would be read as an option leaves the finding without a command. */
void doctor_set_remedy_command(const DoctorCheckup *checkup, json_t *finding,
                               const char *command, const char *argument);
/* Overrides the check's call, which may be NULL. */
void doctor_set_remedy_call(const DoctorCheckup *checkup, json_t *finding,
                            const char *const *call, const char *object);
/* Returns the word as one argument of a shell command. The caller frees it. */
char *doctor_quote_argument(const char *word);
void doctor_add_finding_causes(const DoctorCheckup *checkup, json_t *finding,
                               const char *causes, const char *object);

/* Returns the JSON facts that the collector named `source` gathered, or only their key
 * `member`; NULL if missing. */
json_t *doctor_get_collected_data(const DoctorCheckup *checkup, const char *source,
                                  const char *member);
gboolean doctor_node_is_in_cluster(const DoctorCheckup *checkup);

/* Returns the package with the tools for a storage kind, or NULL. */
const char *doctor_missing_package_for_storage(const DoctorCheckup *checkup, const char *kind);
/* Compares a StorageItem and a FileSystemItem by type and size, since either may be a bind
 * mount. Among equal file systems, the path decides. */
gboolean doctor_storage_is_on_mount(const DoctorCheckup *checkup, const json_t *storage,
                                    const json_t *mount);
void doctor_evaluate_alarms(DoctorCheckup *checkup);
/* Adds the finding for an alarm of the inventory, and returns it borrowed. */
json_t *doctor_add_alarm_finding(DoctorCheckup *checkup, const json_t *item);

/* The tables of checks, each terminated by PROBLEM_NONE. */
extern const Check doctor_checks_cluster[], doctor_checks_guests[], doctor_checks_machine[];
