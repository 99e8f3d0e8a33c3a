/* backup/choice - which guests a backup job is about. Pure.
 *
 * All guests are, also new ones, but for those of "except"; with "guests" only these, with
 * "tags" only those that have one of the tags. A guest is named as vm/100, 100 or by its name.
 */
#pragma once

#include "backend/wire/params/backup.h"

/* guest: an object with id, name and tags. */
gboolean backup_choice_takes(const BackupAllParams *params, const json_t *guest);
/* The choice in words: "all", "web db", "all but db", "with the tag prod". Caller frees. */
char *backup_choice_words(const BackupAllParams *params);
/* The first word of the parameter `guests` that names none of these guests, or NULL. */
const char *backup_choice_find_unknown(const BackupAllParams *params, const json_t *guests);
/* Why the choice does not do what it says among these guests, the cluster's: it names a guest
 * that is not there, or not on `node` (NULL: any), or it has filters that no guest passes.
 * NULL: it is sound, or COMPAT_STALE_SELECTION applies, and the next function names such
 * guests. Caller frees. */
char *backup_choice_problem(const BackupAllParams *params, const json_t *guests,
                            const char *node);
/* The words of "tags", "pools" and "except" that match none of them: "tag prdo, pool shpo".
 * NULL: each matches. Caller frees. */
char *backup_choice_unmatched(const BackupAllParams *params, const json_t *guests);
