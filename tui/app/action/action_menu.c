/* The menu of actions for the selection: the common ones under headings, and all of them in a
 * searchable list. */
#include "tui/app/action/action_menu.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/action/call.h"
#include "tui/app/action/search.h"
#include "tui/app/topics.h"
#include "tui/app/user_commands.h"
#include "tui/model/match.h"

#include <string.h>

enum { ID_OWN = 1 << 16, ID_TOPIC = 1 << 20, ID_MORE = -1 };
enum { SHORT_LIST = 10, SEARCH_FROM = 3 /* bytes */, DEADLINE = 10000 /* ms */ };

static const ActionGroup groups[] = {
    {"Power",
     {"guest.start", "guest.shutdown", "guest.reboot", "guest.pause", "guest.resume",
      "guest.stop", "guest.autostart", "guest.turn"}},
    {"Connect", {"console", "shell", "guest.view", "guest.display"}},
    {"Protect",
     {"guest.snapshot", "guest.rollback", "guest.backup", "guest.restore", "ha.add",
      "guest.protect"}},
    {"Change",
     {"guest.configure", "guest.disk_resize", "guest.disk_add", "guest.migrate", "guest.clone",
      "guest.rename", "guest.tags", "guest.delete.disks"}},
    {"Application", {"guest.update"}},
    {"Guests",
     {"node.guests.start", "node.guests.shutdown", "node.drain", "node.undrain",
      "guest.recover"}},
    {"Node", {"syslog", "node.rename", "node.time", "node.key.add"}},
    {"Updates", {"node.refresh", "node.upgrade", "node.upgrade.all"}},
    {"Power", {"node.reboot", "node.shutdown"}},
    {"Members",
     {"cluster.create", "cluster.join", "cluster.enter", "cluster.leave", "cluster.remove"}},
    {"Quorum", {"cluster.expected", "cluster.device.add", "cluster.link.add"}},
    {NULL, {NULL}},
};

const ActionGroup *action_get_menu_groups(void)
{
    return groups;
}

/* The menu's targets are fixed when it opens, since rows may then appear, disappear or move. */
typedef struct {
    Console *console;
    GArray *subjects;
    char *title;
    char *typed; /* the text in the search field; may be NULL */
    /* The console does not cache a guest's protection flag: opening the menu queries it. */
    bool is_protected;
    ClusterCall *query;
    Overlay *overlay;
} Menu;

static void menu_clear(gpointer user)
{
    Menu *menu = user;
    g_array_unref(menu->subjects);
    g_free(menu->title);
    g_free(menu->typed);
}

static void menu_unref(gpointer user)
{
    g_rc_box_release_full(user, menu_clear);
}

static void on_menu_closed(gpointer user)
{
    cluster_call_cancel(&((Menu *)user)->query);
    menu_unref(user);
}

static bool is_action_in_menu(const Action *action, const GPtrArray *targets)
{
    if (action->command == DO_MENU ||
        (action->command == DO_OPEN && !(action->needs & RUN_TAKES)) ||
        (action_opens_object(action) && targets->len > 1))
        return false;
    PTR_EACH (const ModelObject, target, targets)
        if (action_applies_to(action, target))
            return true;
    return targets->len == 0 && action->where & IN_CLUSTER;
}

static PickerItem *add_action_to_menu(Console *console, GPtrArray *items, const Action *action,
                                      const GPtrArray *targets)
{
    PickerItem *item =
        picker_add(items, (int)(action - actions()), action->label, action->help);
    item->refusal =
        action->command == DO_RUN
            ? console_action_refusal(console, action, targets)
            : action_refusal_if_no_target_allowed(action, console_inventory(console), targets,
                                                  console->options->readonly);

    const char *text = KEY_TEXT(console, action);
    (void)key_parse_keystroke_name(action->menu ? action->menu : text, &item->key);

    /* Also show how to run the action from the guest list, where the letter's meaning may
     * differ. */
    if (!item->key || !(action->where & ON_GUEST))
        return item;
    const char *menu = KEY_TEXT(console, action_find("menu"));
    text_replace_owned(&item->note,
                       *text ? g_strdup_printf("%s (from the list: %s)", action->help, text)
                             : g_strdup_printf("%s (from the list: %s, then %s)", action->help,
                                               menu, action->menu));
    return item;
}

/* Returns the opposite action (ha.remove for ha.add) if `action` is in effect for the guest. */
static const Action *find_opposite_action(const Menu *menu, const Action *action,
                                          const GPtrArray *targets)
{
    const ModelGuest *guest = targets->len == 1 ? targets->pdata[0] : NULL;
    if (!guest || guest->base.kind != OBJECT_GUEST)
        return NULL;

    const struct {
        const char *on, *off;
        bool in_effect;
    } pairs[] = {{"guest.protect", "guest.protect.off", menu->is_protected},
                 {"guest.autostart", "guest.autostart.off", guest->autostart == TRUE},
                 {"ha.add", "ha.remove", guest->ha != NULL}};
    for (size_t i = 0; i < G_N_ELEMENTS(pairs); i++)
        if (pairs[i].in_effect && g_str_equal(action->name, pairs[i].on))
            return action_find(pairs[i].off);
    return NULL;
}

/* If the action is already in effect, its opposite replaces it in the menu group, and the
 * action moves under "more actions". A harmless opposite without a key also takes its key. */
static PickerItem *add_action_or_its_opposite(const Menu *menu, GPtrArray *items,
                                              const Action *action, const GPtrArray *targets)
{
    const Action *opposite = find_opposite_action(menu, action, targets);
    PickerItem *item =
        add_action_to_menu(menu->console, items, opposite ? opposite : action, targets);
    if (opposite && !item->key && !action_is_dangerous(opposite))
        (void)key_parse_keystroke_name(action->menu, &item->key);
    return item;
}

static void add_user_defined_commands(const Console *console, GPtrArray *items,
                                      const GPtrArray *targets)
{
    const ConsoleCommand *all = console->options->commands;
    const ModelObject *object = targets->len ? targets->pdata[0] : NULL;
    guint shown = 0;
    for (int i = 0; object && all && all[i].name; i++) {
        if (!console_user_command_applies(&all[i], 1u << object->kind))
            continue;

        g_autofree char *words = g_strjoinv(" ", all[i].command);
        PickerItem *item = picker_add(items, ID_OWN + i, all[i].name, words);
        item->refusal = console->options->readonly ? g_strdup(CONSOLE_READONLY) : NULL;
        item->group = shown++ < ACTION_GROUP_MAX ? "Your own" : NULL;
        if (all[i].key)
            (void)key_parse_keystroke_name(all[i].key, &item->key);
    }
}

static bool menu_contains_action(const GPtrArray *items, guint index)
{
    PTR_EACH (const PickerItem, item, items)
        if (item->id == (int)index)
            return true;
    return false;
}

/* On a tab of a guest or node, the menu is that of the guest or node. This adds the selected
 * row's actions that the menu does not list yet. They get no shortcut, because the tab's keys
 * mean something else in the menu. */
static void add_row_actions(Console *console, GPtrArray *items, const GPtrArray *targets)
{
    const View *view = console_current_view(console);
    for (const Action *action = actions(); view->class->row_has && action->name; action++) {
        const int id = (int)(action - actions());
        if (menu_contains_action(items, (guint)id) || !view->class->row_has(view->self, action))
            continue;
        if (!action->where)
            picker_add(items, id, action->label, action->help)->group = "This row";
        else if (is_action_in_menu(action, targets))
            add_action_to_menu(console, items, action, targets)->group = "This row";
    }
}

/* Only an application container has an image to update. */
static bool is_rare_here(const Action *action, const GPtrArray *targets)
{
    if (action != action_find("guest.update"))
        return false;
    return targets->len != 1 || !((const ModelGuest *)targets->pdata[0])->image;
}

/* Returns the grouped actions, the rare (ungrouped) ones, and the user-defined commands. */
static GPtrArray *list_all_menu_actions(const char *typed, gpointer user)
{
    const Menu *menu = user;
    Console *console = menu->console;
    GPtrArray *items = picker_items_new();
    g_autoptr(GPtrArray) targets =
        inventory_refs_resolve(menu->subjects, console_inventory(console));

    for (const ActionGroup *group = groups; group->title; group++)
        for (guint i = 0; i < ACTION_GROUP_MAX && group->actions[i]; i++) {
            const Action *action = action_find(group->actions[i]);
            if (!action || !is_action_in_menu(action, targets) || is_rare_here(action, targets))
                continue;
            PickerItem *item = add_action_or_its_opposite(menu, items, action, targets);
            item->group = group->title;
            /* Standalone-node actions do not apply to a cluster member, so list them with the
             * rare ones. */
            if (action->needs & RUN_ALONE && item->refusal)
                g_ptr_array_remove_index(items, items->len - 1);
        }

    if (targets->len == 1)
        add_row_actions(console, items, targets);
    for (guint i = 0; i < action_count(); i++)
        if (is_action_in_menu(&actions()[i], targets) && !menu_contains_action(items, i))
            (void)add_action_to_menu(console, items, &actions()[i], targets);

    add_user_defined_commands(console, items, targets);
    return items;
}

static GPtrArray *list_menu_actions_with_more_row(const char *typed, gpointer user)
{
    GPtrArray *items = list_all_menu_actions(typed, user);
    guint rare = 0;
    PTR_EACH (const PickerItem, item, items)
        rare += !item->group;

    g_autofree char *label = g_strdup_printf("%u more actions", rare);
    PickerItem *more = picker_add(items, ID_MORE, label, "list and search all actions");
    more->group = "More";
    more->key = '/';
    return items;
}

/* Returns the item's sort rank. With nothing typed, actions that were not on the menu's first
 * page come first. Otherwise those with the typed words in their label come first, common ones
 * before rare ones. Destructive actions always come last. */
static int menu_item_sort_rank(const PickerItem *item, const char *typed)
{
    if (item->id < ID_OWN && action_is_dangerous(&actions()[item->id]))
        return 4 + !item->group;
    return *typed ? 2 * (match_words(typed, item->label) < MATCH_BEGINS) + !item->group
                  : item->group != NULL;
}

static int compare_menu_items(gconstpointer a, gconstpointer b, gpointer typed)
{
    return menu_item_sort_rank(*(PickerItem *const *)a, typed) -
           menu_item_sort_rank(*(PickerItem *const *)b, typed);
}

static int compare_scores(gconstpointer a, gconstpointer b, gpointer words)
{
    return search_score_action(*(const Action *const *)b, words) -
           search_score_action(*(const Action *const *)a, words);
}

/* Appends the help topics whose search score for `words` is between `least` and `most`. */
static void add_matching_help_topics(GPtrArray *items, char *const *words, int least, int most)
{
    for (const Topic *topic = help_topics_get_all(); topic->title; topic++) {
        const int score = search_score_view_by_title(topic->title, topic->synonyms, words);
        if (score >= least && score <= most)
            (void)picker_add(items, ID_TOPIC + (int)(topic - help_topics_get_all()),
                             topic->title, topic->answer);
    }
}

/* `applies` says whether the action applies to the selected objects. */
static bool is_action_searchable(const Action *action, bool applies)
{
    if (applies)
        return action->params || action_operates_on_objects(action);
    return action_operates_on_objects(action) && !(action->where & ~(unsigned)IN_ANY);
}

/* Appends further menu items that match the typed words: tabs and forms of the selected
 * objects, actions that need no selection or are on another page, and help topics. */
static void add_matching_actions_and_topics(const Menu *menu, GPtrArray *items,
                                            const char *typed)
{
    g_auto(GStrv) words = g_strsplit(typed, " ", -1);
    g_autoptr(GPtrArray) targets =
        inventory_refs_resolve(menu->subjects, console_inventory(menu->console)),
                         own = g_ptr_array_new(), others = g_ptr_array_new();

    for (const Action *action = actions(); action->name; action++) {
        if (action->retired || menu_contains_action(items, (guint)(action - actions())))
            continue;

        const bool applies = targets->len && action_applies_to(action, targets->pdata[0]);
        if (is_action_searchable(action, applies) && search_score_action(action, words))
            g_ptr_array_add(applies ? own : others, (gpointer)(gintptr)action);
    }
    g_ptr_array_sort_with_data(own, compare_scores, words);
    g_ptr_array_sort_with_data(others, compare_scores, words);

    PTR_EACH (const Action, action, own)
        (void)add_action_to_menu(menu->console, items, action, targets);
    const int best = others->len ? search_score_action(others->pdata[0], words) : 0;
    add_matching_help_topics(items, words, best + 1, G_MAXINT);
    PTR_EACH (const Action, action, others)
        (void)picker_add(items, (int)(action - actions()), action->label, action->help);
    add_matching_help_topics(items, words, 1, best);
}

static GPtrArray *list_menu_items_matching_text(const char *typed, gpointer user)
{
    Menu *menu = user;
    GPtrArray *items = list_all_menu_actions(typed, menu);
    text_replace_with_copy(&menu->typed, typed);

    for (guint i = items->len; i-- > 0;) {
        const PickerItem *item = items->pdata[i];
        g_autofree char *text = g_strconcat(
            item->label, " ", item->id < ID_OWN ? actions()[item->id].synonyms : NULL, NULL);
        if (match_words(typed, text) < MATCH_BEGINS)
            g_ptr_array_remove_index(items, i);
    }

    g_ptr_array_sort_with_data(items, compare_menu_items, menu->typed);
    if (strlen(typed) >= SEARCH_FROM)
        add_matching_actions_and_topics(menu, items, typed);
    return items;
}

void console_show_help_topic(Console *console, const Topic *topic)
{
    g_autofree char *text = g_strdup_printf("%s\n\nSee %s.md in /usr/share/doc/gantry/docs.",
                                            topic->answer, topic->page);
    console_show_error(console, topic->title, text);
}

static bool on_menu_picked(const PickerItem *item, gpointer user);

static PickerSetup make_picker_setup(Menu *menu, GPtrArray *(*items)(const char *, gpointer))
{
    return (PickerSetup){.title = menu->title,
                         .search = items == list_menu_items_matching_text,
                         .items = items,
                         .chosen = on_menu_picked,
                         .user = g_rc_box_acquire(menu),
                         .free_user = menu_unref};
}

static bool on_menu_picked(const PickerItem *item, gpointer user)
{
    Menu *menu = user;
    Console *console = menu->console;
    if (item->id == ID_MORE) {
        PickerSetup setup = make_picker_setup(menu, list_menu_items_matching_text);
        console_push_overlay(console, picker_new(&setup));
        return true;
    }

    g_autoptr(GPtrArray) targets =
        inventory_refs_resolve(menu->subjects, console_inventory(console));
    const Action *action = item->id < ID_OWN ? &actions()[item->id] : NULL;
    if (targets->len < menu->subjects->len) {
        console_notify(console, ROLE_WARNING, "%u of %u selected objects no longer exist",
                       menu->subjects->len - targets->len, menu->subjects->len);
        return true;
    }

    if (item->refusal && action) {
        console_show_refusal(console, action, NULL, item->refusal);
        console_show_message_in_dialog(console);
        return false;
    }

    if (action && menu->typed && match_words(menu->typed, action->label) < MATCH_BEGINS)
        text_replace_with_copy(&console->field_search, menu->typed);
    if (action)
        console_dispatch_action(console, action, targets);
    else if (item->id >= ID_TOPIC)
        console_show_help_topic(console, &help_topics_get_all()[item->id - ID_TOPIC]);
    else
        console_user_command_run(console, &console->options->commands[item->id - ID_OWN],
                                 targets);
    return true;
}

static char *format_menu_title(const Console *console, const GPtrArray *targets)
{
    if (targets->len != 1)
        return targets->len ? g_strdup_printf("%u marked", targets->len) : g_strdup("Cluster");
    const ModelObject *object = targets->pdata[0];
    const char *name = model_object_display_name(console_inventory(console), object);
    return object->kind == OBJECT_GUEST
               ? g_strdup_printf("%s %s", model_object_get_id(object), name)
               : g_strdup(name);
}

static void on_guest_details(const json_t *result, const GError *error, gpointer user)
{
    Menu *menu = user;
    menu->query = NULL;
    menu->is_protected = guest_show_result(result).protection;
    if (!menu->is_protected || !menu->console->screen)
        return;

    picker_reload(menu->overlay);
    console_queue_redraw(menu->console);
}

void console_open_action_menu(Console *console)
{
    static const char *const keys[] = {"Enter", "choose", "/", "search all actions",
                                       "Esc",   "leave",  NULL};
    g_autoptr(GPtrArray) targets = console_selected_objects(console);
    if (targets->len == 0 && !(console_get_keybinding_context(console) & IN_CLUSTER))
        return;

    Menu *menu = g_rc_box_new(Menu);
    *menu = (Menu){console, inventory_refs_from_objects(targets),
                   format_menu_title(console, targets)};

    g_autoptr(GPtrArray) items = list_all_menu_actions("", menu);
    bool grouped = items->len > SHORT_LIST && ((const PickerItem *)items->pdata[0])->group &&
                   screen_rows(console->screen) >= 22 && screen_columns(console->screen) >= 72;
    PickerSetup setup = make_picker_setup(menu, grouped ? list_menu_actions_with_more_row
                                                        : list_all_menu_actions);
    setup.free_user = on_menu_closed;
    setup.grouped = grouped;
    setup.keys = grouped ? keys : NULL;
    menu->overlay = picker_new(&setup);
    console_push_overlay(console, menu->overlay);

    const ModelObject *only = targets->len == 1 ? targets->pdata[0] : NULL;
    if (only && only->kind == OBJECT_GUEST)
        menu->query = cluster_call(console_current_cluster(console), only->node, "guest.show",
                                   json_pack("{s:s}", "guest", model_object_get_id(only)),
                                   DEADLINE, on_guest_details, menu);
    menu_unref(menu);
}
