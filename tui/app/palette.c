/* The command palette: finds any view, action or object by word prefixes. Actions are offered
 * alone ("start", for the selection) and with an object ("start web1"). Text that parses as a
 * command line (action/command_line.h) is shown with what it will do. */
#include "tui/app/console_private.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/action/command_line.h"
#include "tui/app/action/correction.h"
#include "tui/app/action/search.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/sections.h"
#include "tui/app/palette_history.h"
#include "tui/app/user_commands.h"
#include "tui/model/catalog.h"
#include "tui/model/match.h"
#include "tui/model/parameter.h"

#include <string.h>

enum {
    SHOWN = 60,
    NAMED_SCORE = 3, /* for the name of an object, as for a word of a label */
    FEW = 8, /* a search with fewer literal matches than this also lists similar actions */
    ID_OWN = 1 << 16,
    ID_OBJECT = 1 << 20,
    ID_SENTENCE,
    ID_BACKUPS,
    ID_TAB = 1 << 21,
    ID_TOPIC = 1 << 22
};
enum { SEARCH_FROM = 3 /* bytes */, SEARCH_PAUSE = 250, SEARCH_DEADLINE = 10000 /* ms */ };
enum { NODE_CHECK_INTERVAL = 200 /* ms */ };

/* The palette ranks matches in this enum's order, so that an early Enter does no harm. */
typedef enum {
    HIT_USUAL, /* see search_find_action_by_keyword() */
    HIT_EXACT,
    HIT_SENTENCE,
    HIT_PLACE,
    HIT_OBJECT,
    HIT_ACT,
    HIT_DANGER,
    HIT_RELATED,
    HIT_ELSEWHERE, /* an action that needs a guest or node, while none is selected */
    HIT_KEYWORD,   /* matches only a synonym or mid-word, while other results match by name */
    HIT_TOPIC,
    HIT_SIMILAR,
    HIT_PARTIAL /* matches only some of the search words */
} HitGroup;

typedef struct {
    HitGroup group;
    Match match;
    int id; /* ID of the matched action, user command (>= ID_OWN), tab or topic; or ID_OBJECT */
    ModelObject *object; /* the target, or NULL */
    bool by_synonym;
    int score; /* see add_loosely_matching_actions() */
    /* The note or MAC address in which a node found the search text, or NULL. */
    const char *found;
    bool asks; /* several objects match, so the action asks which of them is meant */
} Hit;

typedef struct {
    InventoryRef object;
    bool asks; /* see Hit */
} Subject;

typedef struct {
    Console *console;
    Model *model;
    /* Of InventoryRef: what actions apply to by default; see adopt_late_selection(). */
    GArray *targets;
    GPtrArray *selected; /* `targets` resolved to objects; valid only while building items */
    GArray *subjects;    /* of Subject: what each listed item refers to, by its `data` */
    bool partial;        /* the listed actions match only some of the search words */
    /* The input parsed as a command and the objects it acts on, or NULL. */
    CommandLine *sentence;
    const Action *action; /* if set, the palette lists only targets for this action */
    /* Only agents know notes and MAC addresses. They are asked in turn once typing pauses. */
    Overlay *picker;
    char *query;
    char **history;
    json_t *found; /* rows of cluster.guests; "teller" is the index of the node that sent one */
    guint pause, next_node;
    ClusterCall *ask;
    guint node_timer;
    guint node_states; /* hash_node_states() when the items were listed */
} Palette;

static gint compare_hits(gconstpointer a, gconstpointer b)
{
    const Hit *x = a, *y = b;
    if (x->group != y->group)
        return x->group < y->group ? -1 : 1;
    return x->match == y->match ? y->score - x->score : x->match > y->match ? -1 : 1;
}

typedef struct {
    const char *typed;
    const Action *action; /* if set, only its targets count */
    GArray *hits;
    guint found[MATCH_WHOLE + 1];
} ObjectSearch;

/* Allocates nothing for a miss, since it runs for every guest on each keystroke. */
static void match_object(ObjectSearch *search, ModelObject *object, const char *const *texts,
                         size_t count)
{
    const Match match = match_words_in_texts(search->typed, texts, count);
    if (match == MATCH_NONE || search->found[match] >= SHOWN)
        return;
    if (search->action && !action_applies_to(search->action, object))
        return;

    const Hit hit = {.group = match == MATCH_INSIDE ? HIT_KEYWORD : HIT_OBJECT,
                     .match = match,
                     .id = search->action ? (int)(search->action - actions()) : ID_OBJECT,
                     .object = object};
    search->found[match]++;
    g_array_append_val(search->hits, hit);
}

/* Returns the nodes, guests and storages matching `typed`, at most SHOWN per match quality. */
static GArray *search_nodes_guests_and_storages(const Palette *palette, const char *typed)
{
    const Model *model = palette->model;
    ObjectSearch search = {.typed = typed,
                           .action = palette->action,
                           .hits = g_array_new(FALSE, FALSE, sizeof(Hit))};

    PTR_EACH (ModelObject, node, model_get_objects_of_kind(model, OBJECT_NODE)) {
        const char *texts[] = {model_object_display_name(model, node), "node"};
        match_object(&search, node, texts, G_N_ELEMENTS(texts));
    }

    const guint64 letters = match_get_letters(typed);
    ARRAY_EACH (const CatalogEntry, entry, catalog_list_guests(model))
        if ((entry->letters & letters) == letters)
            match_object(&search, entry->guest, entry->texts, CATALOG_TEXTS);

    PTR_EACH (ModelObject, storage, model_get_objects_of_kind(model, OBJECT_STORAGE)) {
        const ModelNode *node = model_node_at(model, storage->node);
        const char *texts[] = {model_object_display_name(model, storage),
                               node ? node->name : NULL};
        match_object(&search, storage, texts, G_N_ELEMENTS(texts));
    }
    return search.hits;
}

static bool must_prompt_for_guest_or_node(const Action *action, unsigned where)
{
    return !(action->where & where) &&
           (action->where & ON_GUEST ||
            (action->where & ON_NODE && action->command != DO_RUN)) &&
           action->command != DO_MENU;
}

/* Cursor movement actions are available only as keys, not in the palette. */
static bool is_action_in_palette(const Action *action, unsigned where, const char *typed)
{
    const bool moves_cursor = action->command >= DO_UP && action->command <= DO_LAST;
    if (action->retired || action->command == DO_PALETTE || action->command == DO_BACK ||
        moves_cursor)
        return false;
    if (action->where & where)
        return true;
    if (!*typed)
        return false;

    /* list_page_dispatch_action() opens the page. */
    const bool of_page = !(action->where & ~(unsigned)ON_STORAGE);
    return action->command == DO_RUN || of_page || must_prompt_for_guest_or_node(action, where);
}

static void add_actions_matching_search(GArray *hits, Console *console, const char *typed)
{
    unsigned where = console_get_keybinding_context(console);
    for (guint i = 0; i < action_count(); i++) {
        const Action *action = &actions()[i];
        if (!is_action_in_palette(action, where, typed))
            continue;

        Hit hit = {HIT_PLACE, match_words(typed, action->label), (int)i};
        g_autofree char *text = g_strconcat(action->label, " ", action->synonyms, NULL);
        if (hit.match == MATCH_WHOLE && !action_is_dangerous(action))
            hit.group = HIT_EXACT;
        else if (must_prompt_for_guest_or_node(action, where) ||
                 (where & ON_GUEST && !(action->where & ~(unsigned)ON_NODE)))
            hit.group = HIT_ELSEWHERE;
        else if (action_is_dangerous(action))
            hit.group = HIT_DANGER;
        else if (action_operates_on_objects(action))
            hit.group = HIT_ACT;

        hit.by_synonym = hit.match < MATCH_BEGINS;
        if (hit.by_synonym)
            hit.match = match_words(typed, text);
        if (hit.match >= MATCH_BEGINS)
            g_array_append_val(hits, hit);
    }
}

/* Adds the tabs matching the typed text to the palette, except those that an action opens. */
static void add_tabs_matching_search(GArray *hits, const char *typed)
{
    for (const SectionRow *row = section_list_all_ui_views(); row->view; row++) {
        g_autofree char *action = g_strconcat("view.", row->view->name, NULL);
        if (!row->tab || action_find(action))
            continue;

        g_autofree char *text = g_strconcat(row->tab, " ", row->synonyms, NULL);
        Hit hit = {match_words(typed, row->tab) == MATCH_WHOLE ? HIT_EXACT : HIT_PLACE,
                   match_words(typed, text), ID_TAB + (int)(row - section_list_all_ui_views()),
                   NULL, match_words(typed, row->tab) < MATCH_BEGINS};
        if (hit.match >= MATCH_BEGINS)
            g_array_append_val(hits, hit);
    }
}

static void add_help_topic_hits(GArray *hits, const char *typed, HitGroup group)
{
    g_auto(GStrv) words = g_strsplit(typed, " ", -1);
    for (const Topic *topic = help_topics_get_all();
         topic->title && strlen(typed) >= SEARCH_FROM; topic++) {
        Hit hit = {.group = group,
                   .id = ID_TOPIC + (int)(topic - help_topics_get_all()),
                   .score =
                       2 * search_score_view_by_title(topic->title, topic->synonyms, words)};
        if (hit.score)
            g_array_append_val(hits, hit);
    }
}

static void add_matching_user_commands(GArray *hits, Console *console, const char *typed)
{
    const ConsoleCommand *all = console->options->commands;
    unsigned where = console_get_keybinding_context(console);
    for (int i = 0; all && all[i].name; i++) {
        Hit hit = {all[i].dangerous ? HIT_DANGER : HIT_ACT, match_words(typed, all[i].name),
                   ID_OWN + i, NULL};
        if (hit.match >= MATCH_BEGINS && console_user_command_applies(&all[i], where))
            g_array_append_val(hits, hit);
    }
}

/* Adds one hit, however many of the objects the action applies to. */
static void offer_action_once(GArray *hits, const Action *action, const GArray *objects)
{
    Hit best = {0};
    guint count = 0, whole = 0;
    ARRAY_EACH (const Hit, hit, objects) {
        if (!action_applies_to(action, hit->object))
            continue;
        count++;
        whole += hit->match == MATCH_WHOLE;
        if (hit->match > best.match)
            best = *hit;
    }
    if (!count)
        return;

    best.id = (int)(action - actions());
    best.group = action_is_dangerous(action) ? HIT_DANGER : HIT_OBJECT;
    best.asks = count > 1 && whole != 1;
    if (best.asks)
        best.object = NULL;
    g_array_append_val(hits, best);
}

/* Matches input such as "start web1": a prefix of an action, then an object. */
static void offer_object_actions(GArray *hits, Palette *palette, const char *typed)
{
    const char *space = strchr(typed, ' ');
    g_autoptr(GArray) objects = NULL;
    if (!space || !space[1] || space == typed ||
        parameter_name_in_list(space + 1, "node vm ct"))
        return;

    for (const Action *action = actions(); action->name; action++) {
        if (!(action_operates_on_objects(action) || action_opens_object(action)) ||
            g_ascii_strncasecmp(action->label, typed, (gsize)(space - typed)) != 0)
            continue;
        objects = objects ? objects : search_nodes_guests_and_storages(palette, space + 1);
        offer_action_once(hits, action, objects);
    }
}

static bool has_search_hit(const GArray *hits, int id)
{
    ARRAY_EACH (const Hit, hit, hits)
        if (hit->id == id)
            return true;
    return false;
}

/* Offers the other actions that match all the words loosely, by synonym, help or form field:
 * "increase memory", "web1 firewall". A mistyped name still matches nothing. */
static void add_loosely_matching_actions(GArray *hits, Console *console, const char *typed,
                                         HitGroup group)
{
    g_auto(GStrv) words = g_strsplit(typed, " ", -1);
    ModelObject *object = search_take_guest_or_node(console_inventory(console), words);
    unsigned where = console_get_keybinding_context(console);

    for (const Action *action = actions(); action->name; action++) {
        Hit hit = {.group = group, .id = (int)(action - actions()), .object = object};
        if (is_action_in_palette(action, where, typed) &&
            (!object || action_applies_to(action, object) ||
             list_page_action_applies_to(action, object)))
            hit.score = 2 * search_score_action(action, words);
        if (!hit.score || has_search_hit(hits, hit.id))
            continue;

        /* In a guest list, prefer actions on the selected guest, and those that create one. */
        const bool on_guests = where & ON_GUEST && (action->where & ON_GUEST || action->places);
        hit.score += 4 * on_guests - (action_is_dangerous(action) || action->places);
        g_array_append_val(hits, hit);
    }
}

/* Fallback search: adds actions and tabs that match only some of the words. An unmatched word
 * may be a mistyped name, so actions that would run at once on a page's row are left out, and
 * the remaining ones are not applied to the selection. */
static void add_partial_match_hits(GArray *hits, Console *console, const char *typed)
{
    g_auto(GStrv) words = g_strsplit(typed, " ", -1);
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(Hit));
    const unsigned where = console_get_keybinding_context(console);
    ModelObject *object = search_take_guest_or_node(console_inventory(console), words);

    for (const SectionRow *row = section_list_all_ui_views(); row->view; row++) {
        Hit hit = {HIT_PARTIAL, .id = ID_TAB + (int)(row - section_list_all_ui_views())};
        if (row->tab)
            hit.score = search_score_partial_match(
                &(Action){.label = row->tab, .synonyms = row->synonyms}, words);
        g_array_append_val(all, hit);
    }

    for (const Action *action = actions(); action->name; action++) {
        Hit hit = {HIT_PARTIAL, .id = (int)(action - actions())};
        if (is_action_in_palette(action, where, typed) &&
            (action->command != DO_NONE || action->where & ON_GUEST))
            hit.score = search_score_partial_match(action, words);
        if (hit.score && object && action_applies_to(action, object)) {
            hit.object = object;
            hit.score += NAMED_SCORE;
        }
        g_array_append_val(all, hit);
    }

    g_array_sort(all, compare_hits);
    for (guint i = 0; i < FEW && g_array_index(all, Hit, i).score; i++)
        g_array_append_val(hits, g_array_index(all, Hit, i));
}

/* Adds the typed command line to the results, or promotes an identical result. It ranks below
 * actions whose label matches the text: "restore a lost" is the start of a label, not a command
 * for a guest named "app". */
static void add_typed_command_to_results(GArray *hits, const CommandLine *sentence)
{
    Hit own = {HIT_SENTENCE, MATCH_WHOLE, ID_SENTENCE};
    const ModelObject *only =
        sentence->targets->len == 1 && !sentence->bare ? sentence->targets->pdata[0] : NULL;

    ARRAY_EACH (Hit, hit, hits) {
        if (hit->id >= ID_OWN || hit->asks)
            continue;
        if (&actions()[hit->id] == sentence->action && hit->object == only &&
            (only || sentence->bare) && !json_object_size(sentence->params)) {
            hit->group = MIN(hit->group, HIT_SENTENCE);
            return;
        }
        if (!hit->object && !hit->by_synonym && !sentence->bare)
            own.group = HIT_ELSEWHERE;
    }

    g_array_append_val(hits, own);
}

static void mark_unused_words(PickerItem *item, const char *words)
{
    if (!words || !*words)
        return;
    item->unused = g_strdup(words);
    text_set_printf(&item->note, "ignores \"%s\"", words);
}

static void mark_partial_match(const Palette *palette, PickerItem *item, const Hit *hit)
{
    g_auto(GStrv) words = g_strsplit(palette->query, " ", -1);
    if (hit->object)
        (void)search_take_guest_or_node(palette->model, words);

    Action tab = {.label = item->label};
    if (hit->id >= ID_TAB)
        tab.synonyms = section_list_all_ui_views()[hit->id - ID_TAB].synonyms;
    g_autofree char *unused =
        search_list_unused_words(hit->id >= ID_TAB ? &tab : &actions()[hit->id], words);
    mark_unused_words(item, unused);
}

static void add_typed_command_to_palette(const Palette *palette, GPtrArray *items)
{
    const CommandLine *sentence = palette->sentence;
    g_assert(sentence);
    const Action *action = sentence->action;
    const Model *model = palette->model;
    if (!action) {
        PickerItem *item =
            picker_add(items, ID_SENTENCE, sentence->view->title, "open this list");
        mark_unused_words(item, sentence->unused);
        return;
    }

    g_autoptr(GPtrArray) able = g_ptr_array_new();
    g_autoptr(GString) label = g_string_new(action->label);
    g_autofree char *names = action_describe_targets(action, model, sentence->targets, able);
    JSON_MEMBERS (name, value, sentence->params) {
        const WireParameter *row =
            action->form ? wire_parameters_find(action->form, name)
                         : wire_parameter_find(wire_method_find(action->method), name);
        g_autofree char *text = wire_parameter_to_text(row ? row : &(WireParameter){0}, value);
        g_string_append_printf(
            label, row && !row->required && !action->field ? " %s=%s" : " %.0s\"%s\"", name,
            text);
    }
    if (sentence->targets->len > 1)
        g_string_append_printf(label, ": %u guest%s", able->len, able->len == 1 ? "" : "s");
    else if (sentence->targets->len && !(action->where & IN_ANY))
        g_string_append_printf(label, ": %s",
                               model_object_display_name(model, sentence->targets->pdata[0]));

    PickerItem *item = picker_add(items, ID_SENTENCE, label->str,
                                  sentence->targets->len > 1 ? names : action->help);
    if (sentence->doubt)
        text_replace_owned(&item->note,
                           g_strconcat("Warning: ", sentence->doubt, "; ", item->note, NULL));
    if (!able->len || palette->console->options->readonly)
        item->refusal = action_refusal_if_no_target_allowed(
            action, model, sentence->targets, palette->console->options->readonly);
}

/* Objects may disappear while a typed command line that names them is on the screen. */
static void on_inventory_changed(ModelChange change, ModelObject *object, guint64 fields,
                                 gpointer user)
{
    const Palette *palette = user;
    if (change == MODEL_GONE && palette->sentence)
        g_ptr_array_remove(palette->sentence->targets, object);
}

static char *refusal_for_selection(const Palette *palette, const Action *action)
{
    if (action->needs & ~RUN_TRAITS)
        return console_action_refusal(palette->console, action, palette->selected);
    return action->where & ON_GUEST && action->command != DO_MENU
               ? action_refusal_if_no_target_allowed(action, palette->model, palette->selected,
                                                     palette->console->options->readonly)
               : NULL;
}

static void add_picker_item_for_search_hit(const Palette *palette, GPtrArray *items,
                                           const Hit *hit)
{
    Console *console = palette->console;
    Model *model = console_inventory(console);
    g_autofree char *named = NULL;
    const ModelNode *node = hit->object ? model_node_at(model, hit->object->node) : NULL;
    if (hit->object)
        named = g_strdup_printf("%s %s", model_object_get_id(hit->object),
                                hit->object->kind == OBJECT_GUEST
                                    ? model_object_display_name(model, hit->object)
                                    : "");

    PickerItem *item = NULL;
    if (hit->id == ID_SENTENCE) {
        add_typed_command_to_palette(palette, items);
    } else if (hit->id >= ID_TOPIC) {
        const Topic *topic = &help_topics_get_all()[hit->id - ID_TOPIC];
        item = picker_add(items, hit->id, topic->title, topic->answer);
    } else if (hit->id >= ID_TAB) {
        const SectionRow *row = &section_list_all_ui_views()[hit->id - ID_TAB];
        g_autofree char *place = g_strdup_printf("a tab of %s", section_title(row->section));
        item = picker_add(items, hit->id, row->tab, place);
    } else if (hit->id >= ID_OWN && hit->id < ID_OBJECT) {
        const ConsoleCommand *own = &console->options->commands[hit->id - ID_OWN];
        g_autofree char *words = g_strjoinv(" ", own->command);
        item = picker_add(items, hit->id, own->name, words);
        item->refusal = console->options->readonly ? g_strdup(CONSOLE_READONLY) : NULL;
    } else if (hit->id == ID_OBJECT) {
        const ModelGuest *guest = hit->object && hit->object->kind == OBJECT_GUEST
                                      ? (const ModelGuest *)hit->object
                                      : NULL;
        const char *addresses = guest && guest->addresses ? guest->addresses : "";
        const char *tags = guest && guest->tags ? guest->tags : "";
        g_autofree char *note = g_strdup_printf("%s\t%s\t%s", node ? node->name : "",
                                                hit->found ? hit->found : addresses, tags);
        item = picker_add(items, hit->id, named, g_strchomp(note));
    } else if (hit->asks) {
        item = picker_add(items, hit->id, actions()[hit->id].label,
                          "choose one of those that match");
    } else {
        const Action *action = &actions()[hit->id];
        g_autofree char *label = g_strconcat(action->label, named ? " " : "", named, NULL);
        item = picker_add(items, hit->id, label, action->help);
        if (hit->object && action->where)
            item->refusal =
                action_refusal(action, model, hit->object, console->options->readonly);
        else if (!hit->object && !palette->partial &&
                 !must_prompt_for_guest_or_node(action,
                                                console_get_keybinding_context(console)))
            item->refusal = refusal_for_selection(palette, action);
    }

    if (item)
        item->data = GUINT_TO_POINTER(palette->subjects->len);
    if (item && hit->group == HIT_PARTIAL)
        mark_partial_match(palette, item, hit);
    const Subject subject = {.object = inventory_ref_from_object(hit->object),
                             .asks = hit->asks};
    g_array_append_val(palette->subjects, subject);
}

/* Ranks matches by name above those by synonym. The exception is a synonym of an action on the
 * selected object, if no such action matches by name: on a guest, "password" is the guest's. */
static void demote_synonym_hits(GArray *hits, unsigned kinds)
{
    bool named = false, named_here = false;
    ARRAY_EACH (const Hit, hit, hits) {
        named |= hit->id != ID_OBJECT && !hit->by_synonym;
        named_here |= hit->id < ID_OWN && !hit->by_synonym && actions()[hit->id].where & kinds;
    }

    ARRAY_EACH (Hit, hit, hits) {
        const bool here = hit->id < ID_OWN && actions()[hit->id].where & kinds;
        if (named && hit->by_synonym && (named_here || !here))
            hit->group = here ? HIT_RELATED : HIT_KEYWORD;
    }
}

static void rank_keyword_action_higher(GArray *hits, const char *typed, unsigned kinds)
{
    const Action *action = search_find_action_by_keyword(typed, kinds);
    if (!action)
        return;

    const Hit usual = {HIT_USUAL, .id = (int)(action - actions())};
    for (guint i = hits->len; i-- > 0;) {
        const Hit *hit = &g_array_index(hits, Hit, i);
        if (hit->id == ID_OBJECT && hit->match == MATCH_WHOLE)
            return; /* an object with exactly this name outranks the keyword's action */
        if (hit->id == usual.id && !hit->object)
            g_array_remove_index(hits, i);
    }
    g_array_append_val(hits, usual);
}

/* Stores the guests that one node found for the palette's search, and queries the next node;
 * call it with a NULL result to start. */
static void continue_guest_search_on_next_node(const json_t *result, const GError *error,
                                               gpointer user)
{
    Palette *palette = user;
    const ModelNode *member = action_choose_node_to_query(palette->model, NULL);
    const json_t *rows = cluster_guests_result(result).guests;
    palette->ask = NULL;

    for (size_t i = 0; i < MIN(json_array_size(rows), SHOWN); i++) {
        json_t *row = json_copy(json_array_get(rows, i));
        wire_set_integer(row, "teller", palette->next_node - 1);
        json_array_append_new(palette->found, row);
    }

    while (!palette->ask && palette->next_node < model_node_count(palette->model)) {
        const ModelNode *node = model_node_at(palette->model, palette->next_node++);
        if (node && node->connection == MODEL_CONNECTION_UP &&
            (!node->cluster || node == member))
            palette->ask = cluster_call(
                console_current_cluster(palette->console), node->base.node, "cluster.guests",
                json_pack("{s:o}", "search", wire_json_string_new(palette->query)),
                SEARCH_DEADLINE, continue_guest_search_on_next_node, palette);
    }

    if (json_array_size(rows)) {
        picker_reload(palette->picker);
        console_queue_redraw(palette->console);
    }
}

static gboolean on_typing_paused(gpointer user)
{
    Palette *palette = user;
    palette->pause = palette->next_node = 0;
    continue_guest_search_on_next_node(NULL, NULL, palette);
    return G_SOURCE_REMOVE;
}

static bool has_object_hit(const GArray *hits, const ModelObject *object)
{
    ARRAY_EACH (const Hit, hit, hits)
        if (hit->id == ID_OBJECT && hit->object == object)
            return true;
    return false;
}

/* Appends the search results from the nodes last, so that a late reply moves no other line. */
static void append_remote_guest_search_hits(Palette *palette, GArray *hits, const char *typed)
{
    if (g_strcmp0(typed, palette->query) != 0) {
        text_replace_with_copy(&palette->query, typed);
        wire_json_unref_and_set(&palette->found, json_array());
        cluster_call_cancel(&palette->ask);
        g_clear_handle_id(&palette->pause, g_source_remove);
        if (strlen(typed) >= SEARCH_FROM && !palette->sentence && !palette->action &&
            hits->len < SHOWN)
            palette->pause = g_timeout_add(SEARCH_PAUSE, on_typing_paused, palette);
    }

    WIRE_EACH (cluster_guest_item, row, palette->found) {
        Hit hit = {.id = ID_OBJECT,
                   .object = model_find_object(palette->model,
                                               (guint)wire_get_integer(row.json, "teller", 0),
                                               OBJECT_GUEST, row.id),
                   .found = row.match};
        if (hit.object && hit.found && !has_object_hit(hits, hit.object))
            g_array_append_val(hits, hit);
    }
}

/* For text that nothing matches in full: its correction, or else the partial matches. */
static void add_near_misses(const Palette *palette, GPtrArray *items)
{
    g_autoptr(Correction) correction =
        correction_find(palette->model, palette->query, palette->selected);
    g_autoptr(GArray) hits = g_array_new(FALSE, FALSE, sizeof(Hit));
    const int id =
        correction && correction->action ? (int)(correction->action - actions()) : ID_OBJECT;

    if (correction) {
        PickerItem *item =
            picker_add(items, id, correction->text ? correction->text : actions()[id].label,
                       correction->reason);
        item->unused = g_strdup(correction->word);
        item->correction = g_strdup(correction->text);
        item->data = GUINT_TO_POINTER(palette->subjects->len);
        g_array_set_size(palette->subjects, palette->subjects->len + 1);
        if (correction->text && correction->action)
            return;
    }

    add_partial_match_hits(hits, palette->console, palette->query);
    ARRAY_EACH (const Hit, hit, hits)
        if (hit->id != id || hit->object)
            add_picker_item_for_search_hit(palette, items, hit);
}

/* A word that names nothing may be a deleted guest. */
static void add_search_of_backups(const Palette *palette, GPtrArray *items)
{
    if (strlen(palette->query) < SEARCH_FROM || strchr(palette->query, ' '))
        return;

    g_autofree char *label = g_strdup_printf("search the backups for %s", palette->query);
    PickerItem *item = picker_add(items, ID_BACKUPS, label, "also those of deleted guests");
    item->data = GUINT_TO_POINTER(palette->subjects->len);
    g_array_set_size(palette->subjects, palette->subjects->len + 1);
}

static guint hash_node_states(const Model *model)
{
    guint hash = 0;
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE)) {
        hash = hash * 3 + (node->connection == MODEL_CONNECTION_UP);
        hash = hash * 3 + (node->ready != FALSE);
        hash = hash * 3 + (node->quorate == TRUE);
    }
    return hash;
}

/* Refusals depend on the nodes. Other changes are ignored, so that the lines stay in place. */
static gboolean reload_if_nodes_changed(gpointer user)
{
    const Palette *palette = user;
    if (palette->console->screen && palette->node_states != hash_node_states(palette->model)) {
        picker_reload(palette->picker);
        console_queue_redraw(palette->console);
    }
    return G_SOURCE_CONTINUE;
}

/* A list that is still loading has nothing selected, or only a node's heading. Any other
 * selection is kept: an action must not pass to the neighbour of a guest that has vanished. */
static void adopt_late_selection(Palette *palette)
{
    const GArray *targets = palette->targets;
    if (targets->len && g_array_index(targets, InventoryRef, 0).kind != OBJECT_NODE)
        return;

    g_autoptr(GPtrArray) selected = console_selected_objects(palette->console);
    if (!selected->len)
        return;

    const ModelObject *first = selected->pdata[0];
    if (targets->len && first->kind != OBJECT_GUEST)
        return;

    g_array_unref(palette->targets);
    palette->targets = inventory_refs_from_objects(selected);
}

static GPtrArray *list_palette_items(const char *typed, gpointer user)
{
    Palette *palette = user;
    palette->node_states = hash_node_states(palette->model);
    adopt_late_selection(palette);

    g_autoptr(GArray) hits = *typed || palette->action
                                 ? search_nodes_guests_and_storages(palette, typed)
                                 : g_array_new(FALSE, FALSE, sizeof(Hit));
    g_autoptr(GPtrArray) selected = inventory_refs_resolve(palette->targets, palette->model);
    GPtrArray *items = picker_items_new();
    palette->selected = selected;
    g_clear_pointer(&palette->sentence, command_line_free);
    if (!palette->action) {
        add_actions_matching_search(hits, palette->console, typed);
        add_tabs_matching_search(hits, typed);
        add_matching_user_commands(hits, palette->console, typed);
        offer_object_actions(hits, palette, typed);
        unsigned kinds =
            console_get_keybinding_context(palette->console) & ((1u << OBJECT_KIND_COUNT) - 1);
        demote_synonym_hits(hits, kinds);
        rank_keyword_action_higher(hits, typed, kinds);
        palette->sentence = command_line_parse(palette->model, typed, selected);
    }
    if (palette->sentence)
        add_typed_command_to_results(hits, palette->sentence);
    const bool literal = hits->len > 0;
    if (!palette->action && (!literal || (hits->len < FEW && strlen(typed) >= SEARCH_FROM)))
        add_loosely_matching_actions(hits, palette->console, typed,
                                     literal ? HIT_SIMILAR : HIT_RELATED);
    if (!palette->action) /* with no literal match, help topics rank as related actions */
        add_help_topic_hits(hits, typed, literal ? HIT_TOPIC : HIT_RELATED);
    g_array_sort(hits, compare_hits);
    palette->partial = !hits->len && !palette->action;
    append_remote_guest_search_hits(palette, hits, typed);
    g_array_set_size(palette->subjects, 0);
    for (guint i = 0; i < hits->len && i < SHOWN; i++)
        add_picker_item_for_search_hit(palette, items, &g_array_index(hits, Hit, i));
    if (palette->partial) {
        add_near_misses(palette, items);
        add_search_of_backups(palette, items);
    }
    palette->selected = NULL;
    return items;
}

static GPtrArray *get_objects_palette_item_acts_on(const Palette *palette,
                                                   const PickerItem *item)
{
    const InventoryRef *subject =
        &g_array_index(palette->subjects, Subject, GPOINTER_TO_UINT(item->data)).object;
    g_autoptr(GArray) own = inventory_ref_wrap_in_array(subject);
    if (palette->partial && !*subject->id)
        return g_ptr_array_new();
    return inventory_refs_resolve(*subject->id ? own : palette->targets, palette->model);
}

/* A word that was not understood may be anything, such as a mistyped option with a password. */
static void remember_query(const Palette *palette)
{
    const CommandLine *sentence = palette->sentence;
    if (palette->action || palette->partial)
        return;
    if (sentence && (sentence->unused || command_line_has_secret(sentence)))
        return;
    palette_history_add(palette->console->state, palette->query);
}

static void search_backups(Console *console, const char *word)
{
    const ViewClass *backups = view_class_find("backup-list");

    console_open_view(console, backups, NULL);
    list_page_set_filter(console_get_view(console, backups), word);
}

/* Esc leads from a guest to its row in the tree. */
static void open_found_object(Console *console, const ModelObject *object)
{
    if (object->kind == OBJECT_GUEST)
        console_open_tree(console);
    console_open_object(console, object);
}

static void open_palette(Console *console, const Action *action, const char *typed);

static bool on_command_palette_picked(const PickerItem *item, gpointer user)
{
    const Palette *palette = user;
    Console *console = palette->console;
    const Action *action = item->id == ID_SENTENCE ? palette->sentence->action
                           : item->id < ID_OWN     ? &actions()[item->id]
                                                   : NULL;
    g_autoptr(GPtrArray) targets = get_objects_palette_item_acts_on(palette, item);
    remember_query(palette);

    if (item->refusal && action) {
        console_show_refusal(console, action, NULL, item->refusal);
        return false;
    }

    const ModelObject *first = targets->len ? targets->pdata[0] : NULL;
    if (action && item->id != ID_SENTENCE &&
        match_words(palette->query, action->label) < MATCH_BEGINS)
        text_replace_with_copy(&console->field_search, palette->query);

    if (item->id == ID_SENTENCE)
        command_line_run(console, palette->sentence, true);
    else if (g_array_index(palette->subjects, Subject, GPOINTER_TO_UINT(item->data)).asks)
        open_palette(console, action, strchr(palette->query, ' ') + 1);
    else if (action &&
             must_prompt_for_guest_or_node(action, IN_ANY | (first ? 1u << first->kind : 0)))
        open_palette(console, action, NULL);
    else if (action)
        console_dispatch_action(console, action, targets);
    else if (item->id >= ID_TOPIC)
        console_show_help_topic(console, &help_topics_get_all()[item->id - ID_TOPIC]);
    else if (item->id >= ID_TAB)
        console_open_view(console, section_list_all_ui_views()[item->id - ID_TAB].view, NULL);
    else if (item->id < ID_OBJECT)
        console_user_command_run(console, &console->options->commands[item->id - ID_OWN],
                                 targets);
    else if (item->id == ID_BACKUPS)
        search_backups(console, palette->query);
    else if (first)
        open_found_object(console, first);
    return true;
}

static char *get_palette_item_clipboard_text(const PickerItem *item, gpointer user)
{
    const Palette *palette = user;
    const Model *model = palette->model;
    g_autoptr(GPtrArray) targets = get_objects_palette_item_acts_on(palette, item);
    g_autoptr(json_t) params = json_object();

    if (item->id == ID_SENTENCE)
        return command_line_format(palette->sentence, model);
    if (item->id == ID_OBJECT && targets->len)
        return console_text_to_copy(model, targets->pdata[0]);
    return item->id < ID_OWN
               ? command_line_format(
                     &(CommandLine){&actions()[item->id], NULL, targets, params}, model)
               : NULL;
}

static void palette_free(gpointer user)
{
    Palette *palette = user;
    model_remove_change_listener(palette->model, on_inventory_changed, palette);
    g_clear_pointer(&palette->sentence, command_line_free);
    g_array_unref(palette->targets);
    g_array_unref(palette->subjects);
    cluster_call_cancel(&palette->ask);
    g_clear_handle_id(&palette->pause, g_source_remove);
    g_clear_handle_id(&palette->node_timer, g_source_remove);
    json_decref(palette->found);
    g_free(palette->query);
    g_strfreev(palette->history);
    g_free(palette);
}

static void open_palette(Console *console, const Action *action, const char *typed)
{
    static const char *const keys[] = {
        "Enter", "choose", "Up", "history", "Ctrl-Y", "copy the command", "Esc", "leave", NULL};

    Palette *palette = g_new0(Palette, 1);
    g_autoptr(GPtrArray) targets = console_selected_objects(console);
    palette->console = console;
    palette->targets = inventory_refs_from_objects(targets);
    palette->subjects = g_array_new(FALSE, TRUE, sizeof(Subject));
    palette->history = palette_history_load(console->state);
    palette->action = action;
    palette->model = console_inventory(console);
    model_add_change_listener(palette->model, on_inventory_changed, palette);

    PickerSetup setup = {.title = !action                    ? "Command"
                                  : action->where & ON_GUEST ? "Which guest"
                                                             : "Which node",
                         .keys = action ? NULL : keys,
                         .typed = typed,
                         .history = action ? NULL : palette->history,
                         .copy = get_palette_item_clipboard_text,
                         .search = true,
                         .items = list_palette_items,
                         .chosen = on_command_palette_picked,
                         .user = palette,
                         .free_user = palette_free};

    palette->picker = picker_new(&setup);
    palette->node_timer = g_timeout_add(NODE_CHECK_INTERVAL, reload_if_nodes_changed, palette);
    console_push_overlay(console, palette->picker);
}

void console_open_palette(Console *console)
{
    open_palette(console, NULL, NULL);
}
