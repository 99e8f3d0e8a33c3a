/* doctor/check - what the files of this folder write their rows with. For them only. */
#pragma once

#include "backend/base/each.h"
#include "backend/wire/message.h"

typedef struct Exam Exam;

/* In remedy, command, run_on and causes, {node} and {object} stand for those of the finding. */
typedef struct {
    const char *name; /* part of ids, and of stored acceptances: it never changes */
    /* Either a judge, which is called when all these sources (with blanks between) are there,
     */
    const char *needs;
    void (*judge)(Exam *exam);
    /* or the keys of the alarms that it stands for, with blanks; one that ends in / is a
     * prefix. The first row that has a key gets the alarm. */
    const char *alarms;
    enum {
        ABOUT_NODE,        /* CHECK@NODE */
        ABOUT_NODE_OBJECT, /* CHECK:OBJECT@NODE */
        ABOUT_CLUSTER,     /* CHECK */
        ABOUT_OBJECT,      /* CHECK:OBJECT */
    } about;
    const char *remedy, *command, *run_on;
    const char *causes; /* with blanks between */
} Check;

struct Exam {
    const json_t *facts;
    const char *node;
    gint64 now;
    const Check *check; /* that runs */
    json_t *findings;
};

#define HERE "{node}" /* for run_on */

typedef enum { WARNING, ERROR } Severity;

/* Adds a finding of the check that runs; object is NULL where its row has none. Returns it,
 * borrowed, for the functions below; one with that id may have been there already. */
json_t *exam_find(Exam *exam, Severity severity, const char *object, const char *format, ...)
    G_GNUC_PRINTF(4, 5);
/* Another command than the row's: {object} is the argument, quoted where a shell needs that. */
void exam_set_command(const Exam *exam, json_t *finding, const char *command,
                      const char *argument);
void exam_add_causes(const Exam *exam, json_t *finding, const char *causes, const char *object);

/* A source, or one of its members; NULL when it is not there. */
json_t *exam_fact(const Exam *exam, const char *source, const char *member);
gboolean exam_is_in_cluster(const Exam *exam);
/* Whether a string member has that value. */
gboolean member_is(const json_t *object, const char *member, const char *value);

/* The package of the programs that a kind of storage needs; NULL: none. */
const char *doctor_storage_package(const Exam *exam, const char *kind);
/* Turns each alarm into a finding. */
void doctor_judge_alarms(Exam *exam);

/* Each ended by a row without a name. */
extern const Check doctor_checks_alarms[], doctor_checks_cluster[], doctor_checks_guests[],
    doctor_checks_machine[];
