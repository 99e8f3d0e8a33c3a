/* rpc/handlers - binds a row of the method table to the function that serves it.
 *
 * A noun's methods.c ends with a table handlers_NAME[], ended by a row without a method, and
 * has a line in agent/tables.c. A long task needs no handler: see task/start.h.
 */
#pragma once

#include "agent/rpc/request.h"

typedef struct {
    const char *method;
    RequestHandler handle;
} HandlerRow;
