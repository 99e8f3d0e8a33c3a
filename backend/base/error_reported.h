/* base/error_reported - the code with which an error leaves this process. */
#pragma once

#include "backend/base/error.h"

static inline WireErrorCode wire_error_get_reported_code(const GError *error)
{
    return wire_error_code(error);
}
