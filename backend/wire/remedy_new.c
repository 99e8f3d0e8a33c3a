/* Apart from remedy.c, so that gantry-keeper, which locks its memory and only passes remedies
 * on, does not link the table of methods. */
#include "backend/wire/message.h"
#include "backend/wire/method.h"
#include "backend/wire/remedy.h"

json_t *remedy_new(const char *const *words)
{
    const WireMethod *method = wire_method_find(words[0]);
    if (!method)
        return NULL;

    g_autoptr(json_t) params = json_object();
    const char *node = NULL;
    for (const char *const *pair = words + 1; pair[0]; pair += 2) {
        const char *name = pair[0], *text = pair[1];
        const WireParameter *row = wire_parameter_find(method, name);
        if (!row && g_str_equal(name, "node")) {
            node = text;
            continue;
        }
        if (!row || !text)
            return NULL;

        json_t *value = wire_parameter_from_text(row, text, NULL);
        if (!value)
            return NULL;
        json_object_set_new(params, name, value);
    }

    return json_pack("{s:s,s:O,s:s*}", "method", method->name, "params", params, "node", node);
}
