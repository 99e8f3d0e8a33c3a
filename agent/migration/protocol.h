/* migration/protocol - the messages and records of a migration, as structs. incoming/incoming.h
 * says what the commands do; the offer and the verdict are in
 * backend/guest/migration/migration.h. */
#pragma once

#include "backend/wire/struct.h"

/* clang-format off */
/* A command from a migration's source node to its target node, one per line. The command "tree"
 * uses the fields extras, limit and last; "commit" uses the field run. */
#define MIGRATION_COMMAND(X)                                                                   \
    X(STRING, do_) X(STRING, target) X(JSON, extras) X(INTEGER, limit) X(BOOLEAN, last)        \
    X(BOOLEAN, run)
WIRE_STRUCT(MigrationCommand, migration_command, MIGRATION_COMMAND)

/* A command that transfers data gets two replies: `socket` before, and `warnings` after. */
#define MIGRATION_REPLY(X) X(STRING, socket) X(STRINGS, warnings) X(STRINGS, shortfalls)
WIRE_STRUCT(MigrationReply, migration_reply, MIGRATION_REPLY)

/* The result of migration.receive. */
#define MIGRATION_RECEIPT(X) X(STRING, task) X(INTEGER, number)
WIRE_STRUCT(MigrationReceipt, migration_receipt, MIGRATION_RECEIPT)

/* The result of migration.outcome. */
#define MIGRATION_OUTCOME(X)                                                                   \
    X(BOOLEAN, working) X(BOOLEAN, defined) X(BOOLEAN, active) X(BOOLEAN, paused)            \
    X(BOOLEAN, busy) X(BOOLEAN, withdrawn)
WIRE_STRUCT(MigrationOutcome, migration_outcome, MIGRATION_OUTCOME)

/* Fields that the agent adds to the parameters of guest.migrate and guest.plan. managed: the
 * guest is under HA, so both nodes need a lease for it, and if one fails, the manager
 * (agent/ha) decides its owner. pace: bytes per second of the last migration, or 0. document:
 * the guest's tags and notes. replica: as in agent/replication/document.h, if the target has
 * one. any_link: no link was asked for, so the migration network comes first. */
#define MIGRATION_CONTEXT(X) X(BOOLEAN, managed) X(NUMBER, pace) X(JSON, document) X(JSON, replica) \
    X(BOOLEAN, any_link)
WIRE_STRUCT(MigrationContext, migration_context, MIGRATION_CONTEXT)

/* The result of guest.plan. fills_replica: snapshots would be added to the target's replica;
 * only snapshots.h sees that. */
#define MIGRATION_PLAN(X)                                                                      \
    X(STRING, guest) X(STRING, name) X(STRING, from) X(STRING, node) X(STRING, mode)           \
    X(INTEGER, disk_bytes) X(INTEGER, memory_bytes) X(INTEGER, seconds) X(JSON, obstacles)     \
    X(JSON, disks) X(JSON, kept) X(BOOLEAN, fills_replica)
WIRE_STRUCT(MigrationPlan, migration_plan, MIGRATION_PLAN)

/* The result of guest.migrate. */
#define MIGRATION_RESULT(X)                                                                    \
    X(STRING, node) X(INTEGER, number) X(INTEGER, ms) X(INTEGER, downtime_ms) X(INTEGER, bytes) \
    X(JSON, kept) X(STRING, detour)
WIRE_STRUCT(MigrationResult, migration_result, MIGRATION_RESULT)

/* An item of `kept` in a migration's plan or result: a copied volume that stays here too.
 * unchecked: it stays because the search for its other users failed. */
#define MIGRATION_KEPT(X) X(STRING, path) X(STRING, why) X(BOOLEAN, unchecked)
WIRE_STRUCT(MigrationKept, migration_kept, MIGRATION_KEPT)
/* clang-format on */
