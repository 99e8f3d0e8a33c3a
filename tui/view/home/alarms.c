/* Problems that need attention, most severe first: the same list as at the top of the
 * dashboard. */
#include "tui/app/page/list_page.h"

#include "backend/wire/message.h"
#include "tui/app/console_private.h"
#include "tui/view/home/summary.h"

/* The guest, storage or node that an alarm or an event is about; NULL when there is none. */
static const ModelObject *find_cause(const Model *model, const ModelObject *told)
{
    const char *id = told->kind == OBJECT_ALARM   ? ((const ModelAlarm *)told)->object
                     : told->kind == OBJECT_EVENT ? ((const ModelEvent *)told)->object
                                                  : NULL;
    if (!id)
        return told->kind == OBJECT_NODE ? told : NULL;
    const ModelGuest *guest = model_find_guest(model, id);
    const ModelNode *node = model_node_by_name(model, id);
    return guest  ? &guest->base
           : node ? &node->base
                  : model_find(model, told->node, OBJECT_STORAGE, id);
}

static void shape(const ListPage *page, const json_t *answer, json_t *rows)
{
    const Model *model = console_model(list_page_console(page));
    g_autoptr(GPtrArray) troubles = troubles_of(model);
    for (guint i = 0; i < troubles->len; i++) {
        const Trouble *trouble = troubles->pdata[i];
        const ModelObject *told = subject_find(&trouble->about, model);
        const ModelObject *cause = told ? find_cause(model, told) : NULL;
        json_array_append_new(
            rows,
            json_pack("{s:s,s:o,s:o,s:i,s:i,s:o}", "severity",
                      trouble->grave ? "error" : "warning", "text", wire_string(trouble->text),
                      "id", wire_string(trouble->about.id), "teller", (int)trouble->about.node,
                      "kind", (int)trouble->about.kind, "about",
                      wire_string(cause ? model_object_name(model, cause) : NULL)));
    }
}

static void open_cause(ListPage *page, const json_t *row)
{
    Console *console = list_page_console(page);
    Subject subject = {.node = (guint)wire_get_integer(row, "teller", 0),
                       .kind = (ObjectKind)wire_get_integer(row, "kind", 0)};
    g_strlcpy(subject.id, wire_get_string(row, "id", ""), sizeof subject.id);
    const ModelObject *told = subject_find(&subject, console_model(console));
    const ModelObject *cause = told ? find_cause(console_model(console), told) : NULL;
    if (cause)
        console_open_object(console, cause);
}

static const ListSource sources[] = {{.shape = shape}, {0}};

static const ListColumn columns[] = {{"severity", "Severity", LIST_STATE},
                                     {"text", "What is wrong"},
                                     {"about", "About", .detail = true},
                                     {0}};

static const ListAction actions_of_alarms[] = {
    {"Enter", "open", .when = "about", .run = open_cause}, {0}};

static const ListSetup alarms = {.sources = sources,
                                 .columns = columns,
                                 .actions = actions_of_alarms,
                                 .identity = "id teller",
                                 .empty = "Nothing needs attention."};

LIST_VIEW(view_alarms, alarms, .name = "alarms", .title = "Needs attention", .top = true);
