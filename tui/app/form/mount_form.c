#include "tui/app/form/mount_form.h"

#include "backend/base/each.h"
#include "backend/wire/message.h"

const WireParameter mount_form[] = {{"source", WIRE_TYPE_STRING, true, 1, 4096,
                                     .label = "Source",
                                     .help = "its path on the node, or the name of a mapping"},
                                    {"target", WIRE_TYPE_STRING, false, 1, 4096,
                                     .label = "Target", .help = "its path in the container"},
                                    {"readonly", WIRE_TYPE_BOOLEAN, false, .label = "Read-only",
                                     .help = "the guest cannot write to it"},
                                    {.name = NULL}};

void mount_form_apply_fields_to_spec(json_t *params)
{
    const MountFields fields = mount_fields(params);
    json_t *spec = json_deep_copy(fields.spec);
    json_t *disk = json_array_get(json_object_get(spec, "disks"), (size_t)fields.disk);
    const MountDisk old = mount_disk(disk);

    if (!g_str_equal(fields.source, WIRE_OR(old, mapping, old.volume))) {
        SPLIT_EACH (member, "volume mapping size format", " ")
            json_object_del(disk, member);
        wire_set_string(disk, *fields.source == '/' ? "volume" : "mapping", fields.source);
    }
    if (fields.target && g_strcmp0(fields.target, old.path) != 0) {
        json_object_del(disk, "name");
        wire_set_string(disk, "path", fields.target);
    }
    wire_set_boolean(disk, "readonly", fields.readonly);

    json_object_set_new(params, "spec", spec);
}
