/* The command palette: finds any view, action or object by word prefixes. Actions are offered
 * alone ("start", for the selection) and with an object ("start web1"). */
#include "tui/app/console_private.h"

#include "tui/app/page/sections.h"
#include "tui/model/match.h"

#include <string.h>

enum { SHOWN = 60, ID_OWN = 1 << 16, ID_OBJECT = 1 << 20, ID_TAB = 1 << 21 };

/* Matches are listed in this order, so that pressing Enter too early does no harm. */
typedef enum { HIT_EXACT, HIT_PLACE, HIT_OBJECT, HIT_ACT, HIT_DANGER, HIT_RELATED } HitGroup;

typedef struct {
    HitGroup group;
    Match match;
    int id; /* of an action, of a command (from ID_OWN on), ID_OBJECT, or of a tab */
    ModelObject *object; /* the target, or NULL */
    bool by_synonym;
} Hit;

typedef struct {
    Console *console;
    GArray *targets;  /* Subject: default targets of actions, fixed on opening */
    GArray *subjects; /* of the items shown, by index in data */
} Palette;

static gint compare_hits(gconstpointer a, gconstpointer b)
{
    const Hit *x = a, *y = b;
    if (x->group != y->group)
        return x->group < y->group ? -1 : 1;
    return x->match == y->match ? 0 : x->match > y->match ? -1 : 1;
}

static Match match_object(const Model *model, const char *typed, const ModelObject *object)
{
    const ModelNode *node = model_node(model, object->node);
    const char *other = object->kind == OBJECT_NODE    ? "node"
                        : object->kind == OBJECT_GUEST ? model_object_name(model, object)
                        : node                         ? node->name
                                                       : "";
    g_autofree char *text =
        g_strdup_printf("%s %s",
                        object->kind == OBJECT_NODE ? model_object_name(model, object)
                                                    : model_object_id(object),
                        other);
    return match_words(typed, text);
}

static void offer_objects(GArray *hits, const Model *model, const char *typed,
                          const Action *action, HitGroup group)
{
    static const ObjectKind kinds[] = {OBJECT_NODE, OBJECT_GUEST, OBJECT_STORAGE};
    for (size_t k = 0; k < G_N_ELEMENTS(kinds); k++) {
        const GPtrArray *objects = model_objects(model, kinds[k]);
        for (guint i = 0; i < objects->len; i++) {
            Hit hit = {group, match_object(model, typed, objects->pdata[i]),
                       action ? (int)(action - actions()) : ID_OBJECT, objects->pdata[i]};
            if (hit.match != MATCH_NONE &&
                (!action || action_applies_to(action, objects->pdata[i])))
                g_array_append_val(hits, hit);
        }
    }
}

/* Actions that only move within a table have keys, and are not offered by name. */
static bool is_offered(const Action *action, unsigned where, const char *typed)
{
    bool of_page = !(action->where & ~(unsigned)ON_STORAGE); /* list_page_do() opens the page */
    bool here = action->where & where || ((action->command == DO_RUN || of_page) && *typed);
    return here && !action->retired && action->command != DO_PALETTE &&
           action->command != DO_BACK && (action->command < DO_UP || action->command > DO_LAST);
}

static HitGroup group_of(const Action *action)
{
    return action_is_dangerous(action)   ? HIT_DANGER
           : action_is_operation(action) ? HIT_ACT
                                         : HIT_PLACE;
}

static void offer_actions(GArray *hits, Console *console, const char *typed)
{
    unsigned where = console_where(console);
    for (guint i = 0; i < action_count(); i++) {
        const Action *action = &actions()[i];
        if (!is_offered(action, where, typed))
            continue;
        Hit hit = {group_of(action), match_words(typed, action->label), (int)i, NULL};
        g_autofree char *text = g_strconcat(action->label, " ", action->synonyms, NULL);
        if (hit.match == MATCH_WHOLE && hit.group != HIT_DANGER)
            hit.group = HIT_EXACT;
        hit.by_synonym = hit.match < MATCH_BEGINS;
        if (hit.by_synonym)
            hit.match = match_words(typed, text);
        if (hit.match >= MATCH_BEGINS)
            g_array_append_val(hits, hit);
    }
}

/* Offers, by name, the tabs that no action opens. */
static void offer_tabs(GArray *hits, const char *typed)
{
    for (const SectionRow *row = section_rows(); row->view; row++) {
        g_autofree char *action = g_strconcat("view.", row->view->name, NULL);
        if (!row->tab || action_find(action))
            continue;
        g_autofree char *text = g_strconcat(row->tab, " ", row->synonyms, NULL);
        Hit hit = {match_words(typed, row->tab) == MATCH_WHOLE ? HIT_EXACT : HIT_PLACE,
                   match_words(typed, text), ID_TAB + (int)(row - section_rows()), NULL,
                   match_words(typed, row->tab) < MATCH_BEGINS};
        if (hit.match >= MATCH_BEGINS)
            g_array_append_val(hits, hit);
    }
}

static void offer_user_commands(GArray *hits, Console *console, const char *typed)
{
    const ConsoleCommand *all = console->options->commands;
    unsigned where = console_where(console);
    for (int i = 0; all && all[i].name; i++) {
        Hit hit = {all[i].dangerous ? HIT_DANGER : HIT_ACT, match_words(typed, all[i].name),
                   ID_OWN + i, NULL};
        if (hit.match >= MATCH_BEGINS && console_user_command_fits(&all[i], where))
            g_array_append_val(hits, hit);
    }
}

/* Matches input such as "start web1": a prefix of an action, then an object. */
static void offer_object_actions(GArray *hits, const Model *model, const char *typed)
{
    const char *space = strchr(typed, ' ');
    if (!space || !space[1] || space == typed)
        return;
    for (guint i = 0; i < action_count(); i++) {
        const Action *action = &actions()[i];
        if ((action_is_operation(action) || action_opens_object(action)) &&
            g_ascii_strncasecmp(action->label, typed, (gsize)(space - typed)) == 0)
            offer_objects(hits, model, space + 1, action,
                          action_is_dangerous(action) ? HIT_DANGER : HIT_OBJECT);
    }
}

static char *refusal_of_run(const Palette *palette, const Action *action)
{
    g_autoptr(GPtrArray) targets =
        subjects_find(palette->targets, console_model(palette->console));
    return console_run_refusal(palette->console, action, targets);
}

static void add_item(const Palette *palette, GPtrArray *items, const Hit *hit)
{
    Console *console = palette->console;
    Model *model = console_model(console);
    g_autofree char *named = NULL;
    const ModelNode *node = hit->object ? model_node(model, hit->object->node) : NULL;
    if (hit->object)
        named = g_strdup_printf(
            "%s %s", model_object_id(hit->object),
            hit->object->kind == OBJECT_GUEST ? model_object_name(model, hit->object) : "");
    if (hit->id >= ID_TAB) {
        const SectionRow *row = &section_rows()[hit->id - ID_TAB];
        g_autofree char *place = g_strdup_printf("a tab of %s", section_title(row->section));
        picker_add(items, hit->id, row->tab, place)->data =
            GUINT_TO_POINTER(palette->subjects->len);
    } else if (hit->id >= ID_OWN && hit->id < ID_OBJECT) {
        const ConsoleCommand *own = &console->options->commands[hit->id - ID_OWN];
        g_autofree char *words = g_strjoinv(" ", own->command);
        PickerItem *item = picker_add(items, hit->id, own->name, words);
        item->data = GUINT_TO_POINTER(palette->subjects->len);
        item->refusal = console->options->readonly ? g_strdup(CONSOLE_READONLY) : NULL;
    } else if (hit->id == ID_OBJECT) {
        PickerItem *item = picker_add(items, hit->id, named, node ? node->name : "");
        item->data = GUINT_TO_POINTER(palette->subjects->len);
    } else {
        const Action *action = &actions()[hit->id];
        g_autofree char *label = g_strconcat(action->label, named ? " " : "", named, NULL);
        PickerItem *item = picker_add(items, hit->id, label, action->help);
        item->data = GUINT_TO_POINTER(palette->subjects->len);
        if (hit->object)
            item->refusal =
                action_refusal(action, model, hit->object, console->options->readonly);
        else if (action->needs & ~RUN_TRAITS)
            item->refusal = refusal_of_run(palette, action);
    }
    Subject subject = {0};
    if (hit->object)
        subject_set(&subject, hit->object);
    g_array_append_val(palette->subjects, subject);
}

/* If an action on the selected object has the typed word in its name, ranks the matches by
 * synonym last. */
static void put_related_last(GArray *hits, unsigned where)
{
    unsigned kinds = where & ((1u << OBJECT_KIND_COUNT) - 1);
    bool named = false;
    for (guint i = 0; i < hits->len; i++) {
        const Hit *hit = &g_array_index(hits, Hit, i);
        named |= hit->id < ID_OWN && !hit->by_synonym && actions()[hit->id].where & kinds;
    }
    for (guint i = 0; named && i < hits->len; i++)
        if (g_array_index(hits, Hit, i).by_synonym)
            g_array_index(hits, Hit, i).group = HIT_RELATED;
}

static GPtrArray *palette_items(const char *typed, gpointer user)
{
    Palette *palette = user;
    g_autoptr(GArray) hits = g_array_new(FALSE, FALSE, sizeof(Hit));
    GPtrArray *items = picker_items_new();
    Model *model = console_model(palette->console);
    offer_actions(hits, palette->console, typed);
    offer_tabs(hits, typed);
    offer_user_commands(hits, palette->console, typed);
    if (*typed) {
        offer_objects(hits, model, typed, NULL, HIT_OBJECT);
        offer_object_actions(hits, model, typed);
    }
    put_related_last(hits, console_where(palette->console));
    g_array_sort(hits, compare_hits);
    g_array_set_size(palette->subjects, 0);
    for (guint i = 0; i < hits->len && i < SHOWN; i++)
        add_item(palette, items, &g_array_index(hits, Hit, i));
    return items;
}

static bool palette_picked(PickerWhat what, const PickerItem *item, gpointer user)
{
    const Palette *palette = user;
    Console *console = palette->console;
    if (what != PICKER_CHOSEN || !item)
        return true;
    const Action *action = item->id < ID_OWN ? &actions()[item->id] : NULL;
    if (item->refusal && action) {
        console_refuse(console, action, NULL, item->refusal);
        return false;
    }
    const Subject *subject =
        &g_array_index(palette->subjects, Subject, GPOINTER_TO_UINT(item->data));
    g_autoptr(GPtrArray) targets = subjects_find(palette->targets, console_model(console));
    if (*subject->id) {
        ModelObject *object = subject_find(subject, console_model(console));
        g_ptr_array_set_size(targets, 0);
        if (object)
            g_ptr_array_add(targets, object);
    }
    if (action)
        console_do(console, action, targets);
    else if (item->id >= ID_TAB)
        console_open(console, section_rows()[item->id - ID_TAB].view, NULL);
    else if (item->id < ID_OBJECT)
        console_user_command_run(console, &console->options->commands[item->id - ID_OWN],
                                 targets);
    else if (targets->len)
        console_open_object(console, targets->pdata[0]);
    return true;
}

static void palette_free(gpointer user)
{
    Palette *palette = user;
    g_array_unref(palette->targets);
    g_array_unref(palette->subjects);
    g_free(palette);
}

void console_palette(Console *console)
{
    Palette *palette = g_new0(Palette, 1);
    g_autoptr(GPtrArray) targets = console_targets(console);
    palette->console = console;
    palette->targets = subjects_from(targets);
    palette->subjects = g_array_new(FALSE, TRUE, sizeof(Subject));
    PickerSetup setup = {.title = "Command",
                         .search = true,
                         .items = palette_items,
                         .picked = palette_picked,
                         .user = palette,
                         .free_user = palette_free};
    console_push(console, picker_new(&setup));
}
