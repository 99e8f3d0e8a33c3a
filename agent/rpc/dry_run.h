/* rpc/dry_run - a call that runs its own checks, and stops before its first change.
 *
 * A call with `dry_run` is authorized like any other, and leaves no audit entry. It fails as
 * the real call's checks would. Otherwise its reply, or the result of its task, is a Plan
 * (backend/wire/action/plan.h).
 *
 * Only code that knows of dry runs gets one: a handler whose row has `has_dry_run`, and the
 * run() of a TaskKind that has it. Both test the caller's `is_dry_run`, or call
 * job_may_act(). Such a task meets other tasks' locks, but holds none, and nothing lists it.
 * The calls that a dry run makes are dry runs too. */
#pragma once

#include "agent/rpc/request.h"
#include "agent/store/document.h"

/* Replies with a plan that says that the rest of the call's checks have not run. */
void dry_run_reply_unchecked(Request *request);
/* Adds to the "unchecked" of a dry run's reply: what only the real call can find out. */
void dry_run_note_unchecked(const Request *request, const char *format, ...)
    G_GNUC_PRINTF(2, 3);
/* Gives a dry run the parameter `confirm` that it lacks, since people confirm only after they
 * have read the plan. The word is the name of its guest, volume or storage. */
void dry_run_fill_confirmation(Request *request);

/* ---- changes of documents ---- */

/* Like document_commit_change(), but a dry run drops what build has written. It commits an
 * empty transaction instead, and so fails without a majority, as the real call would. */
void dry_run_commit_or_drop(Request *request, DocumentBuild build, StoreDone done,
                            gpointer user);
/* The same, with the request as user data. A dry run then replies, and does not call done. */
void dry_run_commit_or_reply(Request *request, DocumentBuild build, StoreDone done);
/* Ends a dry run whose real call would go on to change the store in another way. */
void dry_run_reply_if_store_works(Request *request);

/* documents: by path, those that would be written; null for one that would go. It is borrowed,
 * and NULL on an error. They may hold secrets. */
typedef void (*DryRunPredicted)(json_t *documents, const GError *error, gpointer user);
/* Runs the handler on a copy of an authorized dry run, to learn what it would commit. It needs
 * no majority. done may be called before this returns. */
void dry_run_predict_documents(const Request *request, DryRunPredicted done, gpointer user);
/* Whether the request is such a copy, of whose reply nobody reads more than the error. */
gboolean dry_run_is_prediction(const Request *request);
