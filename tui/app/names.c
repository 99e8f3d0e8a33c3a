#include "tui/app/names.h"

#include "tui/app/action/action.h"
#include "tui/model/fields.h"
#include "tui/screen/skin.h"

static bool is_action_name(const char *name)
{
    return action_find(name) != NULL;
}

static bool is_keystroke_name(const char *text)
{
    Key key;
    return key_parse_keystroke_name(text, &key);
}

static bool is_builtin_skin_name(const char *name)
{
    g_autoptr(Skin) skin = skin_load_builtin(name);
    return skin != NULL;
}

static bool is_skin_role_name(const char *name)
{
    Role role;
    return skin_role_from_name(name, &role);
}

static bool is_valid_skin_style(const char *text)
{
    SkinStyle style;
    return skin_style_parse(text, &style, NULL);
}

bool console_view_object_kind(const char *view, ObjectKind *out)
{
    static const char *const views[OBJECT_KIND_COUNT] = {
        [OBJECT_NODE] = "nodes",  [OBJECT_GUEST] = "guests", [OBJECT_STORAGE] = "storage",
        [OBJECT_LINK] = "links",  [OBJECT_TASK] = "tasks",   [OBJECT_EVENT] = "events",
        [OBJECT_ALARM] = "alarms"};

    for (ObjectKind kind = 0; kind < OBJECT_KIND_COUNT; kind++)
        if (g_strcmp0(views[kind], view) == 0) {
            *out = kind;
            return true;
        }
    return false;
}

static bool is_view_name(const char *name)
{
    ObjectKind kind;
    return console_view_object_kind(name, &kind);
}

static bool view_has_column(const char *view, const char *name)
{
    ObjectKind kind;
    return console_view_object_kind(view, &kind) && model_find_field_index(kind, name) >= 0;
}

const ConsoleNames *console_get_settings_validators(void)
{
    static const ConsoleNames names = {.action = is_action_name,
                                       .key = is_keystroke_name,
                                       .skin = is_builtin_skin_name,
                                       .role = is_skin_role_name,
                                       .style = is_valid_skin_style,
                                       .view = is_view_name,
                                       .column = view_has_column};
    return &names;
}
