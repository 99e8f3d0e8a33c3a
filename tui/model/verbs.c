#include "tui/model/verbs.h"

#include "tui/model/units.h"

#include <math.h>
#include <string.h>

const WireVerb *verb_of(const char *method)
{
    static const WireVerb none = {NULL, NULL, NULL};
    const WireMethod *row = method ? wire_method_find(method) : NULL;
    return row ? &row->verb : &none;
}

const char *verb_plain(const char *method, char *buffer, size_t size)
{
    const char *plain = verb_of(method)->plain;
    g_strlcpy(buffer, plain ? plain : method ? method : "?", size);
    return plain ? buffer : g_strdelimit(buffer, "._", ' ');
}

bool task_is_whole(const ModelObject *object, gpointer model)
{
    const ModelTask *task = (const ModelTask *)object;
    if (!verb_of(task->method)->receives)
        return true;
    const GPtrArray *all = model_objects(model, OBJECT_TASK);
    for (guint i = 0; i < all->len; i++) {
        const ModelTask *other = all->pdata[i];
        bool ended = !isnan(other->ended) && other->ended < task->created;
        if (!ended && g_strcmp0(other->object, task->object) == 0 &&
            verb_of(other->method)->sends)
            return false;
    }
    return true;
}

void task_say_what(const ModelTask *task, char *buffer, size_t size)
{
    const char *object = task->object ? task->object : "";
    const char *name = task->name && strcmp(task->name, object) != 0 ? task->name : "";
    (void)verb_plain(task->method, buffer, size);
    if (*object) {
        g_strlcat(buffer, " ", size);
        g_strlcat(buffer, object, size);
    }
    if (*name) {
        g_strlcat(buffer, " ", size);
        g_strlcat(buffer, name, size);
    }
}

void task_say_how(const ModelTask *task, char *buffer, size_t size)
{
    const char *state = task->state ? task->state : "";
    char took[16];
    if (task->error && !isnan(task->ended)) {
        g_strlcpy(buffer, task->error, size);
    } else if (!isnan(task->ended)) {
        units_duration(task->ended - task->started, took, sizeof took);
        g_snprintf(buffer, size, "%s in %s%s%s", state, took,
                   task->warning ? ". Warning: " : "", task->warning ? task->warning : "");
    } else if (task->progress >= 0) {
        g_snprintf(buffer, size, "%.0f%%  %s", task->progress, task->doing ? task->doing : "");
    } else {
        g_strlcpy(buffer, task->doing ? task->doing : state, size);
    }
}
