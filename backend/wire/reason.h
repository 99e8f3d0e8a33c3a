/* wire/reason - reads an error's reason from JSON.
 *
 * A stored task may have an error without a reason. The texts of those errors cannot change, so
 * this module, and no other, recognizes them by field and wording. */
#pragma once

#include "backend/base/error_reason.h"

#include <jansson.h>

/* data has "code", and may have "field" and "reason". message may be NULL. */
WireReason wire_reason_read(const json_t *data, const char *message);
/* task: as task.show returns it. */
WireReason wire_reason_of_task(const json_t *task);

/* Returns a new error from the "error" of a JSON-RPC response. */
GError *wire_error_from_json(const json_t *error);
