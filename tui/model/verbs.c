#include "tui/model/verbs.h"

#include "tui/model/units.h"

#include <math.h>
#include <string.h>

const Verb *verb_of(const char *method)
{
    static const Verb verbs[] = {
        {"guest.start", "start", "Starting", "started"},
        {"guest.shutdown", "shut down", "Shutting down", "shut down"},
        {"guest.stop", "stop", "Stopping", "stopped"},
        {"guest.reboot", "reboot", "Rebooting", "rebooted"},
        {"guest.reset", "reset", "Resetting", "reset"},
        {"guest.pause", "pause", "Pausing", "paused"},
        {"guest.resume", "resume", "Resuming", "resumed"},
        {"guest.save", "save", "Saving", "saved"},
        {"guest.discard", "discard the memory of", "Discarding the memory of", "discarded"},
        {"guest.migrate", "migrate", "Migrating", "migrated", .sends = true},
        {"guest.rename", "rename", "Renaming", "renamed"},
        {"guest.delete", "delete", "Deleting", "deleted"},
        {"guest.create", "create", "Creating", "created"},
        {"guest.template", "change", "Changing", "changed"},
        {"guest.clone", "clone", "Cloning", "cloned"},
        {"guest.disk_add", "add a disk to", "Adding a disk to", "got a disk"},
        {"guest.disk_attach", "attach a disk to", "Attaching a disk to", "got a disk"},
        {"guest.disk_detach", "detach a disk of", "Detaching a disk of", "has a disk less"},
        {"guest.disk_resize", "enlarge a disk of", "Enlarging a disk of", "has a larger disk"},
        {"guest.disk_move", "move a disk of", "Moving a disk of", "has its disk elsewhere"},
        {"guest.insert", "insert a CD into", "Inserting a CD into", "has the CD"},
        {"guest.eject", "eject a CD of", "Ejecting a CD of", "has an empty drive"},
        {"guest.set", "change", "Changing", "changed"},
        {"guest.autostart", "set the start of", "Setting the start of", "changed"},
        {"backup.run", "back up", "Backing up", "backed up"},
        {"backup.restore", "restore", "Restoring", "restored"},
        {"task.cancel", "cancel", "Cancelling", "cancelled"},
        {"node.drain", "drain", "Draining", "drained"},
        {"node.undrain", "undrain", "Undraining", "undrained"},
        {"guest.recover", "recover the guests of", "Recovering the guests of",
         "has its guests elsewhere"},
        {"migration.receive", "receive", "Receiving", "received", .receives = true},
        {NULL, NULL, NULL, NULL},
    };
    const Verb *verb = verbs;
    while (verb->method && g_strcmp0(verb->method, method) != 0)
        verb++;
    return verb;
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
        g_snprintf(buffer, size, "%s in %s", state, took);
    } else if (task->progress >= 0) {
        g_snprintf(buffer, size, "%.0f%%  %s", task->progress, task->doing ? task->doing : "");
    } else {
        g_strlcpy(buffer, task->doing ? task->doing : state, size);
    }
}
