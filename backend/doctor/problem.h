/* doctor/problem - makes the records of a node's list of problems. Pure.
 *
 * A problem is a ProblemItem of the method problem.list: a finding (doctor.h) with a key and a
 * start. Each alarm is one problem, even where the doctor shows several as one finding.
 *
 * facts are as in doctor.h. Only "name" is required; other sources add causes. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Alarms that two nodes raise about each other, as patterns for problem_key_matches(). */
#define PROBLEMS_OF_TWO_NODES                                                                  \
    "cluster/link/ cluster/clock/ cluster/text/ cluster/version/ cluster/protocol/"

/* Both return a new problem. alarm: an AlarmItem. since: seconds since 1970. */
json_t *problem_from_alarm(const json_t *facts, const json_t *alarm);
json_t *problem_from_finding(const json_t *facts, const json_t *finding, gint64 since);

/* Whether the key is among the space-separated patterns; one that ends in / is a prefix. */
gboolean problem_key_matches(const char *key, const char *patterns);
