/* base/error_quote - the guest's output that an error carries; wire/quote.h describes it.
 *
 * It survives g_error_copy() and g_prefix_error(), and is stored with a task that fails. */
#pragma once

#include "backend/base/error.h"

#include <jansson.h>

/* Steals quote, which may be NULL. Does nothing else unless *error is set and in WIRE_ERROR. */
void wire_error_take_quote(GError **error, json_t *quote);

/* Returns the quote, owned by the error, or NULL. error may be NULL. */
json_t *wire_error_get_quote(const GError *error);
