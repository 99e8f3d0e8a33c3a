/* template/survey - what a container would leave behind in its root, if that were replaced. */
#pragma once

#include "backend/guest/spec/spec.h"

/* See GuestRootOps.survey. */
json_t *lxc_survey_root(const GuestSpec *spec, WireStrings data_paths, GError **error);
