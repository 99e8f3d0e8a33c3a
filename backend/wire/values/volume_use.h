/* values/volume_use - whether a guest needs a volume. In a row of volume.list, `users` is null
 * if none does, and absent if that was not examined. A struct reads both alike. */
#pragma once

#include <jansson.h>

typedef enum { VOLUME_NOT_EXAMINED, VOLUME_UNUSED, VOLUME_IN_USE } VolumeUse;

static inline VolumeUse volume_get_use(const json_t *row)
{
    const json_t *users = json_object_get(row, "users");
    if (!users)
        return VOLUME_NOT_EXAMINED;
    return json_is_null(users) ? VOLUME_UNUSED : VOLUME_IN_USE;
}
