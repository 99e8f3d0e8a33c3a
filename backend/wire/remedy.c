#include "backend/wire/remedy.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"

json_t *remedy_copy_from(const json_t *holder)
{
    const json_t *remedy = json_object_get(holder, REMEDY_MEMBER);
    return json_is_object(remedy) ? json_deep_copy(remedy) : NULL;
}

void wire_error_set_with_remedy(GError **error, json_t *remedy, WireErrorCode code,
                                const char *field, const char *format, ...)
{
    g_autofree char *message = TEXT_FROM_ARGUMENTS(format);

    wire_error_set_field(error, code, field, "%s", message);
    wire_error_take_remedy(error, remedy);
}
