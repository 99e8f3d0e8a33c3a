/* store/schedule_record - the documents schedule/NAME and schedule/NAME/NODE, which
 * agent/schedule/schedules.h explains. Times are in seconds since 1970, except `asked`. */
#pragma once

#include "backend/wire/struct.h"

/* clang-format off */
#define SCHEDULE_DOCUMENT(X)                                                                   \
    X(TEXT, when) X(TEXT, typed) X(TEXT, method) X(JSON, params) X(STRING, node)               \
    X(BOOLEAN, off) X(STRING, owner) X(JSON, caller) X(INTEGER, since) X(INTEGER, asked)       \
    X(TEXT, notify) X(STRING, ping) X(INTEGER, grace) X(JSON, mailto) X(TEXT, meant)
/* clang-format on */
WIRE_STRUCT(ScheduleDocument, schedule_document, SCHEDULE_DOCUMENT)

/* clang-format off */
#define SCHEDULE_RUN(X)                                                                        \
    X(INTEGER, began) X(INTEGER, due) X(INTEGER, asked) X(TEXT, state) X(TEXT, task)           \
    X(INTEGER, ended) X(STRING, error) X(STRINGS, guests) X(STRING, code) X(BOOLEAN, made_up) \
    X(BOOLEAN, skipped)
/* clang-format on */
WIRE_STRUCT(ScheduleRun, schedule_run, SCHEDULE_RUN)
