#include "tui/view/backup/file_text.h"

#include "backend/wire/action/diff.h"
#include "backend/wire/message.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "tui/app/core/core.h"
#include "tui/model/file_query.h"
#include "tui/model/units.h"
#include "tui/view/backup/files.h"
#include "tui/widget/panel.h"

enum { DEADLINE = 60000 /* ms */ };

/* What a version's call has brought. */
#define FETCHED(X) X(STRING, text) X(STRING, trouble)
WIRE_STRUCT(Fetched, fetched_of, FETCHED)

struct FileText {
    Console *console;
    InventoryRef guest;
    json_t *before, *after; /* FileRow; each may be NULL */
    json_t *fetched;        /* backup, or "" for the present -> Fetched */
    ClusterCall *call;
    char *asked; /* the key that the call is for */
    Pager *pager;
    char *notice; /* shown in place of the pager; may be NULL */
};

FileText *file_text_new(Console *console, const InventoryRef *guest)
{
    FileText *pane = g_new(FileText, 1);
    *pane = (FileText){console, *guest, .fetched = json_object(), .pager = pager_new(false)};
    return pane;
}

void file_text_free(FileText *pane)
{
    cluster_call_cancel(&pane->call);
    json_decref(pane->before);
    json_decref(pane->after);
    json_decref(pane->fetched);
    pager_free(pane->pager);
    g_free(pane->asked);
    g_free(pane->notice);
    g_free(pane);
}

Pager *file_text_get_pager(const FileText *pane)
{
    return pane->pager;
}

/* ---- fetching ---- */

static const char *get_key(const json_t *version)
{
    const FileRow file = file_row(version);
    return WIRE_OR(file, backup, "");
}

static Fetched get_fetched(const FileText *pane, const json_t *version)
{
    return fetched_of(json_object_get(pane->fetched, get_key(version)));
}

static void update(FileText *pane);

static void on_text(const json_t *result, const GError *error, gpointer user)
{
    FileText *pane = user;
    const BackupReadResult answer = backup_read_result(result);
    const Fetched fetched = {answer.text, error ? error->message : NULL};
    pane->call = NULL;
    if (!answer.waiting)
        (void)json_object_set_new(pane->fetched, pane->asked, fetched_of_json(&fetched));

    update(pane);
    console_queue_redraw(pane->console);
}

static void fetch(FileText *pane, const json_t *version)
{
    const ModelObject *guest =
        inventory_ref_resolve(&pane->guest, console_inventory(pane->console));
    if (pane->call || !guest)
        return;

    const FileRow file = file_row(version);
    const BackupReadParams saved = {
        .backup = file.backup, .path = file.path, .storage = file.storage, .once = true};
    json_t *params =
        file.backup ? backup_read_params_json(&saved)
                    : guest_read_params_json(&(GuestReadParams){pane->guest.id, file.path});

    text_replace_with_copy(&pane->asked, get_key(version));
    pane->call = cluster_call(
        console_current_cluster(pane->console), backup_file_choose_node(pane->console, guest),
        file.backup ? "backup.read" : "guest.read", params, DEADLINE, on_text, pane);
}

/* Returns the text, borrowed; or NULL, and then sets the notice. */
static const char *need_text(FileText *pane, const json_t *version)
{
    const FileRow file = file_row(version);
    if (file.target) {
        text_set_printf(&pane->notice, "A link to %s", file.target);
        return NULL;
    }
    if (!g_str_equal(file.type, "file")) {
        text_set_printf(&pane->notice, "A %s has no text.", file.type);
        return NULL;
    }

    const Fetched fetched = get_fetched(pane, version);
    if (!fetched.json) {
        text_replace_with_copy(&pane->notice, "Reading it.");
        fetch(pane, version);
    } else if (fetched.trouble) {
        text_set_printf(&pane->notice, "No text: %s.", fetched.trouble);
    }
    return fetched.trouble ? NULL : fetched.text;
}

/* ---- showing ---- */

static void load_changes(FileText *pane, const char *before, const char *after)
{
    g_autofree char *lines = diff_texts_in_hunks(before, after);
    if (!*lines)
        text_replace_with_copy(&pane->notice, "The texts have the same lines.");

    SPLIT_EACH (line, lines, "\n") {
        const Role role = *line == '-'   ? ROLE_ERROR
                          : *line == '+' ? ROLE_RUNNING
                          : *line == '@' ? ROLE_DIM
                                         : ROLE_TEXT;
        if (*line)
            pager_add_line(pane->pager, line, &(PagerStyle){.role = (guint8)role, .hang = 1});
    }
}

static void update(FileText *pane)
{
    g_clear_pointer(&pane->notice, g_free);
    pager_free(pane->pager);
    pane->pager = pager_new(false);
    if (!pane->after)
        return;

    const char *after = need_text(pane, pane->after);
    if (!after)
        return;

    if (!pane->before) {
        pager_set_text(pane->pager, after);
        if (!*after)
            text_replace_with_copy(&pane->notice, "It is empty.");
        return;
    }

    const char *before = need_text(pane, pane->before);
    if (before)
        load_changes(pane, before, after);
}

static bool is_same_version(const json_t *one, const json_t *other)
{
    return one && other ? g_str_equal(get_key(one), get_key(other)) : one == other;
}

void file_text_show(FileText *pane, const json_t *before, const json_t *after)
{
    if (is_same_version(pane->before, before) && is_same_version(pane->after, after))
        return;

    wire_json_unref_and_set(&pane->before, json_deep_copy(before));
    wire_json_unref_and_set(&pane->after, json_deep_copy(after));
    update(pane);
}

void file_text_forget_present(FileText *pane)
{
    cluster_call_cancel(&pane->call);
    (void)json_object_del(pane->fetched, "");
    wire_json_unref_and_set(&pane->before, NULL);
    wire_json_unref_and_set(&pane->after, NULL);
    update(pane);
}

char *file_text_name_version(const json_t *version)
{
    const FileRow file = file_row(version);
    if (!file.backup)
        return g_strdup("now");

    return g_strdup_printf("%s:%02d", UNITS_MINUTE((double)file.time), (int)(file.time % 60));
}

void file_text_draw(FileText *pane, Screen *screen, Box box, bool focused)
{
    g_autofree char *from = file_text_name_version(pane->before);
    g_autofree char *to = file_text_name_version(pane->after);
    g_autofree char *title = pane->before ? g_strdup_printf("Changes from %s to %s", from, to)
                                          : g_strdup_printf("Text as of %s", to);

    Box inside = panel_inner_box(box);
    inside.column++;
    inside.columns -= 2;
    if (pane->notice)
        panel_draw_placeholder(screen, inside, pane->notice);
    else
        pager_draw(pane->pager, screen, inside);

    const guint below = pane->notice ? 0 : pager_count_lines_below_view(pane->pager);
    g_autofree char *foot = below ? g_strdup_printf("%u more", below) : NULL;
    (void)panel_draw(screen, box, &(Panel){.title = title, .foot = foot, .focused = focused});
}
