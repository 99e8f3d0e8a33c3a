/* The actions of a list page: which apply to the selected row, their keys and menu, and the
 * call. */
#include "tui/app/page/list_page_private.h"

#include "backend/wire/message.h"
#include "tui/app/page/sections.h"

#include <string.h>

enum { DEADLINE = 30000 /* ms */ };

static bool is_page_action_defined(const ListAction *entry)
{
    return entry && (entry->action || entry->run || entry->opens);
}

/* Returns key if it is bound to the list action, else 0. If key is 0, returns the first
 * binding. */
static Key find_hotkey_of_list_action(const ListAction *entry, Key key)
{
    Key parsed;
    SPLIT_EACH (name, entry->keys, " ")
        if (key_parse_keystroke_name(name, &parsed) && (!key || parsed == key))
            return parsed;
    return 0;
}

/* ---- the call ---- */

/* Starts a list action on a row. Takes ownership of `now`, the current values for its form. */
static void begin_row_action(ListPage *page, const ListAction *entry, const json_t *row,
                             json_t *now)
{
    const Action *action = action_find(entry->action);
    g_autofree char *name = list_row_format_name(page, row);
    json_t *given = list_action_build_params(page, entry, action, row);
    JSON_MEMBERS (parameter, value, entry->whole ? given : NULL)
        json_object_del(now, parameter);

    g_autofree char *loss = entry->loss ? entry->loss(page, row) : NULL;
    g_autofree char *notice =
        page->setup->notice
            ? g_strconcat(name, ": ", wire_get_string(row, page->setup->notice, ""), NULL)
            : NULL;

    console_begin_action(page->console, action,
                         &(ActionCall){.node = list_page_get_node_for_row(page, row),
                                       .name = name,
                                       .given = given,
                                       .now = entry->whole ? NULL : now,
                                       .preset = entry->whole ? now : NULL,
                                       .loss = loss,
                                       .notice = notice,
                                       .only = entry->only});
}

typedef struct {
    Overlay overlay;
    ListPage *page;
    const ListAction *entry;
    json_t *row;
    ClusterCall *ask;
    GArray *held; /* of Key: keys typed before the form opens */
} FormPrefillQuery;

static void draw_form_loading_notice(Overlay *overlay, Screen *screen)
{
    draw_padded_text(screen, screen_rows(screen) - 1, 1, screen_columns(screen) - 2,
                     ROLE_ACCENT, ALIGN_LEFT, "Waiting for the current values. Esc cancels.");
}

static bool buffer_key_while_form_loads(Overlay *overlay, Key key)
{
    g_array_append_val(((FormPrefillQuery *)overlay)->held, key);
    return key != K_ESC && key != K_CTRL('c');
}

static void form_prefill_query_free(Overlay *overlay)
{
    FormPrefillQuery *lookup = (FormPrefillQuery *)overlay;
    cluster_call_cancel(&lookup->ask);
    json_decref(lookup->row);
    g_array_unref(lookup->held);
    g_free(lookup);
}

static void on_current_values_reply(const json_t *result, const GError *error, gpointer user)
{
    FormPrefillQuery *lookup = user;
    ListPage *page = lookup->page;
    Console *console = page->console;
    const ListAction *entry = lookup->entry;
    g_autoptr(json_t) row = json_incref(lookup->row);
    g_autoptr(GArray) held = g_array_ref(lookup->held);
    g_autofree char *name = list_row_format_name(page, row);

    lookup->ask = NULL;
    console_remove_overlay(console, &lookup->overlay);

    if (error)
        console_show_refusal(console, action_find(entry->action), name, error->message);
    else
        begin_row_action(page, entry, row,
                         json_deep_copy(entry->now && *entry->now
                                            ? json_object_get(result, entry->now)
                                            : result));

    for (guint i = 0; i < held->len && console->overlays->len; i++)
        console_handle_key(console, g_array_index(held, Key, i));
}

/* Fetches the current values. An invisible dialog buffers keys meanwhile, since in the list
 * they would trigger other actions. */
static void fetch_form_prefill_values(ListPage *page, const ListAction *entry,
                                      const json_t *row)
{
    static const OverlayClass class = {.draw = draw_form_loading_notice,
                                       .handle_key = buffer_key_while_form_loads,
                                       .free = form_prefill_query_free,
                                       .takes_text = true};

    const ModelNode *member =
        action_choose_node_to_query(console_inventory(page->console), NULL);
    guint node = list_page_get_node_for_row(page, row);
    FormPrefillQuery *lookup = g_new(FormPrefillQuery, 1);
    *lookup = (FormPrefillQuery){.overlay.class = &class,
                                 .page = page,
                                 .entry = entry,
                                 .row = json_deep_copy(row),
                                 .held = g_array_new(FALSE, FALSE, sizeof(Key))};
    if (node == CALL_ANY_NODE)
        node = member ? member->base.node : 0;

    lookup->ask =
        cluster_call(console_current_cluster(page->console), node, entry->now_method,
                     list_action_build_params(page, entry, action_find(entry->action), row),
                     DEADLINE, on_current_values_reply, lookup);
    console_push_overlay(page->console, &lookup->overlay);
}

static void run_page_action(ListPage *page, const ListAction *entry, const json_t *selected)
{
    g_autoptr(json_t) row = json_deep_copy(selected); /* the rows may be rebuilt meanwhile */
    if (entry->run) {
        entry->run(page, row);
    } else if (entry->begin) {
        entry->begin(page, row, entry->action);
    } else if (entry->opens) {
        console_open_view(page->console, entry->opens,
                          entry->opens->top ? NULL : &page->subject);
    } else if (!entry->given) {
        g_autoptr(GPtrArray) targets = console_selected_objects(page->console);
        const char *name = page->setup->node ? wire_get_string(row, page->setup->node, "") : "";
        ModelNode *node =
            *name ? model_node_by_name(console_inventory(page->console), name) : NULL;
        const Action *action = action_find(entry->action);
        if (*name && !node && action->needs & RUN_ON_NODE) {
            g_autofree char *reason =
                g_strdup_printf("this console is not connected to %s", name);
            console_show_refusal(page->console, action, NULL, reason);
            return;
        }

        if (node)
            g_ptr_array_add(targets, node);
        if (page->setup->table && row && action_opens_object(action)) { /* ignore marked rows */
            g_ptr_array_set_size(targets, 0);
            g_ptr_array_add(targets, table_object_at_cursor(page->table));
        }
        console_dispatch_action(page->console, action, targets);
    } else if (entry->now_method) {
        fetch_form_prefill_values(page, entry, row);
    } else {
        begin_row_action(
            page, entry, row,
            entry->now ? json_deep_copy(*entry->now ? json_object_get(row, entry->now) : row)
                       : NULL);
    }
}

/* ---- marks ---- */

bool list_actions_take_marks(const ListSetup *setup)
{
    for (const ListAction *entry = setup->actions; is_page_action_defined(entry); entry++)
        if (list_action_takes_marks(entry))
            return true;
    return setup->guest != NULL;
}

static bool has_marked_records(const ListPage *page)
{
    return !page->setup->table && table_marked_count(page->table, NULL);
}

/* Returns the first marked row that the action applies to, or else the first marked row, or
 * else `cursor`. Enter is always for the row at the cursor. */
static const json_t *choose_row(const ListPage *page, const ListAction *entry,
                                const json_t *cursor, Key key)
{
    if (key == K_ENTER || !has_marked_records(page))
        return cursor;

    g_autoptr(json_t) marked = table_selected_records(page->table);
    JSON_EACH (row, marked)
        if (list_action_applies_to_row(entry, row))
            return row;
    return json_array_get(marked, 0);
}

static bool applies_to_selection(const ListPage *page, const ListAction *entry,
                                 const json_t *cursor, Key key)
{
    return list_action_applies_to_row(entry, choose_row(page, entry, cursor, key));
}

/* An action uses up the marks, since another row may inherit a marked one's identity. */
static void run_on_selection(ListPage *page, const ListAction *entry, const json_t *cursor,
                             Key key)
{
    if (entry->run_marked && table_marked_count(page->table, NULL) > 1) {
        g_autoptr(json_t) marked = table_selected_records(page->table);
        entry->run_marked(page, marked);
        return;
    }

    const bool needs_row = entry->given || (entry->when && (entry->run || entry->begin));
    const json_t *row = choose_row(page, entry, cursor, key);
    if (key == K_ENTER || !needs_row || !has_marked_records(page)) {
        run_page_action(page, entry, row);
        return;
    }

    guint hidden = 0;
    if (table_marked_count(page->table, &hidden) == 1 && !hidden) {
        table_clear_marks(page->table);
        run_page_action(page, entry, row);
    } else if (list_action_takes_marks(entry)) {
        list_bulk_begin(page, entry);
    } else {
        console_notify(page->console, ROLE_WARNING,
                       "This works on one visible row: select only one.");
    }
}

/* ---- actions that are chosen outside the page ---- */

/* Returns whether the page's ListAction adds row parameters or a handler to this action. */
static bool page_action_overrides_global(const ListAction *entry, const Action *action)
{
    return (entry->given || ((entry->run || entry->begin) && !action->where)) &&
           g_strcmp0(entry->action, action->name) == 0;
}

bool list_page_handle_action(gpointer data, const Action *action)
{
    ListPage *page = data;
    const json_t *row = list_rows_get_at_cursor(page);
    for (const ListAction *entry = page->setup->actions; is_page_action_defined(entry); entry++)
        if (page_action_overrides_global(entry, action) &&
            applies_to_selection(page, entry, row, 0)) {
            run_on_selection(page, entry, row, 0);
            return true;
        }
    return false;
}

bool list_page_row_has_action(gpointer data, const Action *action)
{
    ListPage *page = data;
    for (const ListAction *entry = page->setup->actions; is_page_action_defined(entry); entry++)
        if ((entry->given || entry->when) && page_action_overrides_global(entry, action) &&
            applies_to_selection(page, entry, list_rows_get_at_cursor(page), 0))
            return true;
    return false;
}

static const ListAction *find_page_action(const ViewClass *class, const Action *action)
{
    for (const ListAction *entry = class->list ? class->list->actions : NULL;
         is_page_action_defined(entry); entry++)
        if (page_action_overrides_global(entry, action))
            return entry;
    return NULL;
}

static const ViewClass *find_page_with_action(const Action *action)
{
    const SectionRow *row = section_list_all_ui_views();
    while (row->view && !find_page_action(row->view, action))
        row++;
    return row->view;
}

static const ListAction *find_firewall_page_action(const Action *action,
                                                   const ModelObject *object)
{
    const bool has_rules =
        object && (object->kind == OBJECT_GUEST || object->kind == OBJECT_NODE);
    return has_rules && !g_str_equal(action->name, "firewall.restrict")
               ? find_page_action(view_registry_get()->guest_firewall, action)
               : NULL;
}

bool list_page_action_applies_to(const Action *action, const ModelObject *object)
{
    const ViewClass *page = action->where ? NULL : find_page_with_action(action);
    return page &&
           (find_firewall_page_action(action, object) ||
            (object->kind == OBJECT_NODE ? page->list->about_node : page->list->guest != NULL));
}

/* Returns whether a page's own action would reach these targets: those of its marked records,
 * or else the object at its cursor. */
static bool is_selection_of_page(Console *console, const GPtrArray *targets)
{
    g_autoptr(GPtrArray) own = NULL;
    if (table_has_objects(console_current_table(console)))
        own = object_to_array(console_current_object(console));
    else
        own = console_selected_objects(console);

    if (own->len != targets->len)
        return false;
    return !own->len || memcmp(own->pdata, targets->pdata, own->len * sizeof(gpointer)) == 0;
}

bool list_page_dispatch_action(Console *console, const Action *action, const GPtrArray *targets)
{
    const View *view = console_current_view(console);
    const ModelObject *first = targets->len ? targets->pdata[0] : NULL;
    if (view->class->handle_action && is_selection_of_page(console, targets) &&
        view->class->handle_action(view->self, action))
        return true;

    const ViewClass *page = find_page_with_action(action);
    if (!page || action->where & ~(unsigned)ON_STORAGE)
        return false;
    const ListAction *of_firewall = find_firewall_page_action(action, first);
    if (targets->len > 1 && (action->where || of_firewall || page->list->about_node)) {
        console_show_refusal(console, action, NULL, "select only one");
        return true;
    }

    if (of_firewall) {
        console_open_tab(console, first, "Firewall");
        if (list_action_applies_to_row(of_firewall, NULL))
            (void)console_current_view(console)->class->handle_action(
                console_current_view(console)->self, action);
        return true;
    }

    if (page->list->about_node) {
        if (!first &&
            model_get_objects_of_kind(console_inventory(console), OBJECT_NODE)->len > 1) {
            console_choose_node(console, action);
            return true;
        }
        console_open_view(console, page, &(InventoryRef){.node = first ? first->node : 0});
    } else if (!find_page_action(view->class, action)) {
        console_open_view(console, page, NULL);
        if (first && first->kind == OBJECT_GUEST && page->list->guest)
            list_page_set_filter(console_current_view(console)->self,
                                 model_object_get_id(first));
    }

    view = console_current_view(console);
    Table *table = view->class->table(view->self);
    if ((list_action_applies_to_row(find_page_action(view->class, action), NULL) ||
         (table && first && table_select(table, first))) &&
        view->class->handle_action(view->self, action))
        return true;

    char name[32];
    Key key = find_hotkey_of_list_action(find_page_action(view->class, action), 0);
    console_notify(console, ROLE_TEXT, "To %s, select its row and press %s.", action->label,
                   key_format_keystroke_name(key ? key : 'a', name, sizeof name));
    return true;
}

bool list_page_dispatch_for_node(Console *console, const Action *action, ModelObject *node)
{
    if (!list_page_action_applies_to(action, node))
        return false;

    g_autoptr(GPtrArray) targets = object_to_array(node);
    return list_page_dispatch_action(console, action, targets);
}

/* ---- the menu ---- */

/* A page's action menu. It acts on the list row that was selected when it opened. */
typedef struct {
    ListPage *page;
    json_t *row;
    Key key; /* list only the actions bound to this key; 0: all */
} Menu;

static void menu_free(gpointer user)
{
    Menu *menu = user;
    json_decref(menu->row);
    g_free(menu);
}

static char *explain_action_refusal(const ListPage *page, const Action *action)
{
    const ModelNode *node = action_choose_node_to_query(console_inventory(page->console), NULL);
    const WireMethod *method = action->method ? wire_method_find(action->method) : NULL;
    if (method && page->console->options->readonly)
        return g_strdup(CONSOLE_READONLY);

    char *denied = node ? action_refusal_for_missing_role(node, method) : NULL;
    if (denied)
        return denied;

    const Model *model = console_inventory(page->console);
    const ModelObject *guest = page->subject.kind == OBJECT_GUEST && action->where & ON_GUEST
                                   ? inventory_ref_resolve(&page->subject, model)
                                   : NULL;
    return guest ? action_refusal(action, model, guest, false) : NULL;
}

static GPtrArray *list_menu_items(const char *typed, gpointer user)
{
    const Menu *menu = user;
    const ListAction *all = menu->page->setup->actions;
    GPtrArray *items = picker_items_new();

    for (const ListAction *entry = all; is_page_action_defined(entry); entry++) {
        if (!applies_to_selection(menu->page, entry, menu->row, menu->key) ||
            (menu->key && !find_hotkey_of_list_action(entry, menu->key)))
            continue;

        const Action *action = entry->action ? action_find(entry->action) : NULL;
        /* An action with two keys has two entries. Keep only the last, which has the letter
         * key. */
        const PickerItem *last = items->len ? items->pdata[items->len - 1] : NULL;
        if (action && last && g_strcmp0(all[last->id].action, entry->action) == 0)
            g_ptr_array_remove_index(items, items->len - 1);

        PickerItem *item =
            picker_add(items, (int)(entry - all), action ? action->label : entry->label,
                       action ? action->help : NULL);
        Key key = menu->key ? 0 : find_hotkey_of_list_action(entry, 0);
        item->refusal = action ? explain_action_refusal(menu->page, action) : NULL;
        item->key = key == K_ENTER ? 0 : key;
        for (guint i = 0; i + 1 < items->len; i++)
            if (((const PickerItem *)items->pdata[i])->key == key)
                item->key = 0;
    }
    return items;
}

static bool on_menu_picked(const PickerItem *item, gpointer user)
{
    const Menu *menu = user;
    run_on_selection(menu->page, &menu->page->setup->actions[item->id], menu->row, menu->key);
    return true;
}

/* first: the first action bound to `key`; its label is the menu's title. */
static void open_menu(ListPage *page, const json_t *row, Key key, const ListAction *first)
{
    g_autofree char *title = key && first->label ? g_strdup(first->label)
                             : row               ? list_row_format_name(page, row)
                                                 : g_strdup("Actions");
    if (key != K_ENTER && has_marked_records(page))
        text_set_printf(&title, "%u marked", table_marked_count(page->table, NULL));

    Menu *menu = g_new(Menu, 1);
    *menu = (Menu){page, json_deep_copy(row), key};
    if (key)
        *title = g_ascii_toupper(*title);
    console_push_overlay(page->console, picker_new(&(PickerSetup){.title = title,
                                                                  .items = list_menu_items,
                                                                  .chosen = on_menu_picked,
                                                                  .user = menu,
                                                                  .free_user = menu_free}));
}

/* ---- keys ---- */

/* Returns whether the list shows its own action menu. A selected object's menu is used instead:
 * it has all the list's actions and calls back through list_page_handle_action(). */
static bool list_page_has_own_menu(ListPage *page)
{
    const json_t *row = list_rows_get_at_cursor(page);
    if (console_get_keybinding_context(page->console) & ~(unsigned)(IN_ANY | IN_TABLE))
        return false;

    for (const ListAction *entry = page->setup->actions; is_page_action_defined(entry); entry++)
        if (entry->action && list_action_applies_to_row(entry, row))
            return true;
    return false;
}

/* A key of the page that does not apply to the row does nothing, unless the table has it too.
 */
bool list_actions_handle_key(ListPage *page, Key key)
{
    const json_t *row = list_rows_get_at_cursor(page);
    const ListAction *first = NULL;
    guint count = 0;
    bool known = false;
    for (const ListAction *entry = page->setup->actions; is_page_action_defined(entry);
         entry++) {
        if (!find_hotkey_of_list_action(entry, key))
            continue;
        known = true;
        if (applies_to_selection(page, entry, row, key) && count++ == 0)
            first = entry;
    }

    if (count == 1)
        run_on_selection(page, first, row, key);
    else if (count > 1)
        open_menu(page, row, key, first);
    else if (action_for_key(page->console->keys, key, ON_GUEST) == action_find("menu") &&
             list_page_has_own_menu(page))
        open_menu(page, row, 0, NULL);
    else
        return known && key != K_ENTER && !action_for_key(page->console->keys, key, IN_TABLE);
    return true;
}

static void add_key_hint(const ListPage *page, const char *key, const char *label)
{
    for (guint i = 0; i < page->keys->len; i += 2)
        if (strcmp(page->keys->pdata[i], key) == 0)
            return;
    g_ptr_array_add(page->keys, g_strdup(key));
    g_ptr_array_add(page->keys, g_strdup(label));
}

const char *const *list_page_build_key_hints(gpointer data)
{
    ListPage *page = data;
    const json_t *row = list_rows_get_at_cursor(page);
    bool enters = false;
    char name[32];
    g_ptr_array_set_size(page->keys, 0);

    for (const ListAction *entry = page->setup->actions; is_page_action_defined(entry); entry++)
        enters |= find_hotkey_of_list_action(entry, K_ENTER) &&
                  list_action_applies_to_row(entry, row);
    if (row && !enters && !page->setup->plain)
        add_key_hint(page, "Enter", "details");

    for (const ListAction *entry = page->setup->actions; is_page_action_defined(entry); entry++)
        if (entry->label && entry->keys &&
            applies_to_selection(page, entry, row, find_hotkey_of_list_action(entry, 0)))
            add_key_hint(page,
                         key_format_keystroke_name(find_hotkey_of_list_action(entry, 0), name,
                                                   sizeof name),
                         entry->label);

    if (list_page_has_own_menu(page) &&
        *action_key_text(page->console->keys, action_find("menu"), name, sizeof name))
        add_key_hint(page, name, "actions");
    g_ptr_array_add(page->keys, NULL);
    return (const char *const *)page->keys->pdata;
}
