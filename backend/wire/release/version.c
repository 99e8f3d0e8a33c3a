#include "backend/wire/release/version.h"

#include "backend/base/error.h"
#include "config.h"

#include <string.h>

gboolean wire_version_is_older(const char *version)
{
    return version && g_ascii_isdigit(*version) && strverscmp(version, GANTRY_VERSION) < 0;
}

gboolean wire_version_is_too_old(const char *version)
{
    return wire_version_is_older(version) && strverscmp(version, WIRE_OLDEST_MEMBER) < 0;
}

void wire_version_add_upgrade_hint(GError *error, const char *node, const char *version)
{
    if (!error)
        return;

    const WireErrorCode code = wire_error_code(error);
    if ((code != WIRE_ERROR_METHOD && code != WIRE_ERROR_PARAMS) ||
        !wire_version_is_older(version))
        return;

    g_autofree char *message = error->message;
    error->message =
        g_strdup_printf("%s (%s runs Gantry %s; upgrade it to use the features of %s)", message,
                        node, version, GANTRY_VERSION);
}
