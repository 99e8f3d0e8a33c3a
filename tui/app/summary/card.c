#include "tui/app/summary/card.h"

#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/issue_list.h"
#include "tui/app/page/tabbed.h"
#include "tui/app/summary/guest_details.h"
#include "tui/model/recovery/sites.h"
#include "tui/model/task_text.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/widget/cell.h"
#include "tui/widget/panel.h"
#include "tui/widget/tags.h"

#include <math.h>

enum {
    REST = 150,       /* ms that the cursor must stay on a guest before its node is asked */
    LABEL = 10,       /* columns */
    DEADLINE = 20000, /* ms */
    ASK_AGAIN = 20,   /* s */
    SMALL_CARD = 7,   /* rows */
    FULL_CARD = 12,
    WEEK = 7,
    BAR = 2 * WEEK - 1, /* as wide as the week */
    SHORT_BAR = 5,
    FULL_BAR_FROM = 52, /* columns */
    AROUND_HEADING = 8,
    ESSENTIAL_LINES = 3, /* disk, backup and change */
};

struct Card {
    Console *console;
    InventoryRef subject;
    guint resting; /* source, or 0 */
    GuestDetails *details;

    /* The guest's last change. */
    ClusterCall *call;
    json_t *changes; /* an array of at most one; NULL: unknown */
    gint64 asked;    /* monotonic; 0: not yet */
    gint64 message;  /* console->message_until at that time, to notice the user's own actions */
};

/* Writes lines from the top of a box; whatever falls outside is dropped. */
typedef struct {
    Screen *screen;
    Box box;
    int row, column;
} Pen;

/* ---- facts ---- */

GuestUsage guest_compute_usage(const Model *model, const ModelGuest *guest)
{
    const ModelNode *node = model_node_at(model, guest->base.node);
    const int cores = guest->vcpus > 0 ? guest->vcpus : node->cpus;
    const double memory = guest->mem_max > 0 ? guest->mem_max : node->mem_total;
    const double disk =
        guest->disk_size > 0 ? 100.0 * guest->disk_used / guest->disk_size : NAN;

    return (GuestUsage){
        .cpu = (double)guest->cpu / MAX(cores, 1),
        .memory = 100.0 * guest->mem_used / memory,
        .disk = disk,
        .disk_is_short = guest->kind != GUEST_KIND_VM && disk >= 90,
    };
}

char *guest_describe_failure(const Model *model, const ModelObject *guest)
{
    const ModelTask *last = task_find_newest(model, guest);
    if (!last || g_strcmp0(last->state, "failed") != 0)
        return NULL;

    g_autofree char *title = task_title(last);
    return g_strjoin(": ", title, last->error, NULL);
}

/* ---- the pen ---- */

static int count_free_lines(const Pen *pen)
{
    return pen->box.row + pen->box.rows - pen->row - 1;
}

static Box get_rest_of_line(const Pen *pen)
{
    const int columns = pen->box.column + pen->box.columns - pen->column;
    return (Box){pen->row, pen->column, 1, count_free_lines(pen) < 0 ? 0 : columns};
}

G_GNUC_PRINTF(3, 4) static void put(Pen *pen, Role role, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    pen->column += draw_text(pen->screen, pen->row, pen->column, get_rest_of_line(pen).columns,
                             role, text);
}

static void put_glyph(Pen *pen, Role role, Glyph glyph)
{
    put(pen, role, "%s ", glyph_text(glyph, screen_glyphs(pen->screen)));
}

static void put_bar(Pen *pen, Role role, double percent, bool warns)
{
    const int width = pen->box.columns < FULL_BAR_FROM ? SHORT_BAR : BAR;
    Box box = get_rest_of_line(pen);
    box.columns = MIN(box.columns, width);

    gauge_draw_in_role(pen->screen, box, role, percent);
    if (!warns && percent >= 90)
        draw_set_box_style(pen->screen, box, role);
    pen->column += width + 2;
}

/* label may be NULL. */
static void begin_line(Pen *pen, const char *label)
{
    pen->row++;
    pen->column = pen->box.column;
    if (label)
        put(pen, ROLE_DIM, "%-*s", LABEL, label);
}

/* ---- lines ---- */

/* Leaves room for the essential lines. Returns 1 if the problem did not fit whole, else 0. */
static guint put_problem(Pen *pen, Role role, const char *text)
{
    g_auto(GStrv) lines = text_wrap(text, pen->box.columns - 2);

    for (char **line = lines; *line; line++) {
        if (count_free_lines(pen) <= ESSENTIAL_LINES)
            return 1;

        begin_line(pen, NULL);
        if (line == lines)
            put_glyph(pen, role, role == ROLE_ERROR ? GLYPH_FAILED : GLYPH_ATTENTION);
        pen->column = pen->box.column + 2;
        put(pen, role, "%s", *line);
    }
    return 0;
}

static guint put_issue(Pen *pen, const json_t *issue)
{
    const Issue line = issue_of(issue);
    g_autofree char *text = g_strjoin(": ", line.cause, line.remedy, NULL);
    return put_problem(pen, issue_list_choose_role(issue), text);
}

/* Returns the number of problems that did not fit. */
static guint put_problems(Pen *pen, Console *console, const ModelGuest *guest)
{
    const Model *model = console_inventory(console);
    guint cut = 0;
    JSON_EACH (issue, issue_list_get_issues_of_guest(console->attention, &guest->base))
        cut += put_issue(pen, issue);

    g_autofree char *failure = guest_describe_failure(model, &guest->base);
    if (failure)
        cut += put_problem(pen, ROLE_WARNING, failure);
    if (guest->pending == TRUE)
        cut += put_problem(pen, ROLE_WARNING, "Changes are pending until its next start");
    return cut;
}

static void put_stop(Pen *pen, const ModelGuest *guest)
{
    g_autofree char *time = g_strchug(g_strdup(UNITS_MINUTE((double)guest->stopped)));

    begin_line(pen, "State");
    put(pen, ROLE_TEXT, "off since %s", time);
    if (guest->stop_cause)
        put(pen, ROLE_TEXT, ", %s", guest->stop_cause);
}

static void put_cpu(Pen *pen, const ModelGuest *guest, double percent, bool active)
{
    begin_line(pen, "CPU");
    if (active && !isnan(percent)) {
        put_bar(pen, ROLE_CHART_CPU, percent, true);
        put(pen, ROLE_TEXT, "%s%% of ", UNITS_PERCENT(percent));
    }

    if (guest->vcpus > 0)
        put(pen, ROLE_TEXT, "%d core%s", guest->vcpus, guest->vcpus == 1 ? "" : "s");
    else
        put(pen, ROLE_TEXT, "the node's cores");
}

static void put_memory(Pen *pen, const ModelGuest *guest, double percent, bool active)
{
    begin_line(pen, "Memory");
    if (active && !isnan(percent)) {
        put_bar(pen, ROLE_CHART_MEMORY, percent, true);
        put(pen, ROLE_TEXT, "%s of ", UNITS_BYTES(guest->mem_used));
    }
    put(pen, ROLE_TEXT, "%s", guest->mem_max > 0 ? UNITS_BYTES(guest->mem_max) : "the node's");
}

static void put_disk(Pen *pen, const ModelGuest *guest, const GuestUsage *usage)
{
    begin_line(pen, "Disk");
    if (isnan(guest->disk_used)) {
        put(pen, ROLE_DIM, "not measured");
    } else if (isnan(usage->disk)) {
        put(pen, ROLE_TEXT, "%s", UNITS_BYTES(guest->disk_used));
        put(pen, ROLE_DIM, ", no limit");
    } else {
        put_bar(pen, ROLE_CHART_DISK, usage->disk, usage->disk_is_short);
        put(pen, ROLE_TEXT, "%s of %s", UNITS_BYTES(guest->disk_used),
            UNITS_BYTES(guest->disk_size));
    }
}

static void put_week(Pen *pen, const char *days)
{
    const size_t count = strlen(days);

    for (const char *day = days + count - MIN(count, WEEK); *day; day++) {
        if (*day == 's')
            put_glyph(pen, ROLE_RUNNING, GLYPH_DONE);
        else if (*day == '-')
            put_glyph(pen, ROLE_DIM, GLYPH_BAR_EMPTY);
        else
            put_glyph(pen, ROLE_ERROR, GLYPH_FAILED);
    }
    pen->column++;
}

static void put_backups(Pen *pen, const ModelGuest *guest)
{
    const gint64 newest =
        guest->backup_days ? guest->last_backup : MAX(guest->last_backup, guest->backup);

    begin_line(pen, "Backups");
    if (guest->backup_days)
        put_week(pen, guest->backup_days);

    if (newest < 0)
        put(pen, ROLE_DIM, "-");
    else if (newest == 0)
        put(pen, ROLE_WARNING, "never");
    else
        put(pen, ROLE_TEXT, "%s ago",
            UNITS_DURATION(fdim(wall_clock_seconds(), (double)newest)));

    if (newest > 0 && guest->backup_storage)
        put(pen, ROLE_TEXT, " on %s", guest->backup_storage);
}

static void put_last_change(Pen *pen, const json_t *changes)
{
    const json_t *change = json_array_get(changes, 0);

    begin_line(pen, "Changed");
    if (!change) {
        put(pen, ROLE_DIM, "%s", changes ? "nothing recorded" : "-");
        return;
    }

    const GuestHistoryItem item = guest_history_item(change);
    const double age = fdim(wall_clock_seconds(), item.time);
    put(pen, ROLE_TEXT, "%s ago", UNITS_DURATION(age));
    if (item.user)
        put(pen, ROLE_TEXT, " by %s", item.user);
    put(pen, ROLE_TEXT, ": %s", item.text);
}

/* Shows whole addresses only, and counts the others. */
static void put_addresses(Pen *pen, const ModelGuest *guest)
{
    guint shown = 0, omitted = 0;

    begin_line(pen, "Addresses");
    SPLIT_EACH (address, guest->addresses ? guest->addresses : "", " ") {
        const int length = (int)strcspn(address, "/");
        if (g_str_has_prefix(address, "fe80:"))
            continue;
        if (length > get_rest_of_line(pen).columns) {
            omitted++;
            continue;
        }
        put(pen, ROLE_TEXT, "%.*s", length, address);
        pen->column += 2;
        shown++;
    }

    if (omitted)
        put(pen, ROLE_DIM, "+%u", omitted);
    else if (!shown)
        put(pen, ROLE_DIM, "-");
}

static void put_site(Pen *pen, const ModelGuest *guest)
{
    g_autofree char *text = site_describe_guest(guest);
    if (!text)
        return;

    begin_line(pen, "Site");
    put(pen, site_holds_guest(guest) ? ROLE_WARNING : ROLE_TEXT, "%s", text);
}

static void put_settings(Pen *pen, const ModelGuest *guest)
{
    if (guest->ha) {
        begin_line(pen, "HA");
        put(pen, g_str_equal(guest->ha, "protected") ? ROLE_TEXT : ROLE_WARNING, "%s",
            guest->ha);
    } else if (guest->autostart != MODEL_UNKNOWN) {
        begin_line(pen, "Starts");
        put(pen, ROLE_TEXT, "%s", guest->autostart ? "with its node" : "by hand");
    }

    if (guest->replica > 0) {
        begin_line(pen, "Replica");
        put(pen, ROLE_TEXT, "%s ago",
            UNITS_DURATION(fdim(wall_clock_seconds(), (double)guest->replica)));
    }
    if (guest->tags && count_free_lines(pen) > 0) {
        begin_line(pen, "Tags");
        tags_draw(pen->screen, get_rest_of_line(pen), guest->tags, false);
    }
    if (guest->pool) {
        begin_line(pen, "Pool");
        put(pen, ROLE_TEXT, "%s", guest->pool);
    }
}

/* ---- nodes and storages ---- */

static guint put_problems_of_object(Pen *pen, IssueList *attention, const ModelObject *object)
{
    guint cut = 0;
    JSON_EACH (issue, issue_list_get_issues(attention))
        if (issue_is_error_or_warning(issue) &&
            issue_list_find_affected_object(attention, issue) == object)
            cut += put_issue(pen, issue);
    return cut;
}

static void put_space(Pen *pen, const char *label, Role role, double used, double total)
{
    if (!(total > 0) || isnan(used))
        return;

    begin_line(pen, label);
    put_bar(pen, role, 100 * used / total, true);
    put(pen, ROLE_TEXT, "%s free of %s", UNITS_BYTES(fmax(total - used, 0)),
        UNITS_BYTES(total));
}

static void put_node(Pen *pen, const ModelNode *node)
{
    if (node->connection != MODEL_CONNECTION_UP) {
        begin_line(pen, "Guests");
        put(pen, ROLE_TEXT, "%d in an unknown state; %d were running", node->guests,
            node->running);
        return;
    }

    begin_line(pen, "CPU");
    put_bar(pen, ROLE_CHART_CPU, node->cpu, true);
    put(pen, ROLE_TEXT, "%s%% of %d threads", UNITS_PERCENT(node->cpu), node->cpus);
    put_space(pen, "Memory", ROLE_CHART_MEMORY, node->mem_used, node->mem_total);

    const double promised = model_node_promised_memory(node);
    if (!isnan(promised)) {
        begin_line(pen, "Promised");
        put(pen, promised > node->mem_total ? ROLE_WARNING : ROLE_TEXT, "%s to running guests",
            UNITS_BYTES(promised));
    }
    put_space(pen, "Root", ROLE_CHART_DISK, node->root_used, node->root_total);

    begin_line(pen, "Guests");
    put(pen, ROLE_TEXT, "%d, %d of them running", node->guests, node->running);
    if (node->boot > 0) {
        begin_line(pen, "Up for");
        put(pen, ROLE_TEXT, "%s", UNITS_DURATION(wall_clock_seconds() - (double)node->boot));
    }
    if (node->updates > 0) {
        begin_line(pen, "Updates");
        put(pen, ROLE_TEXT, "%d available", node->updates);
    }
}

static void put_storage(Pen *pen, const ModelStorage *storage)
{
    put_space(pen, "Space", ROLE_CHART_DISK, storage->used, storage->total);
    if (storage->full_at > 0) {
        begin_line(pen, "Full in");
        put(pen, ROLE_WARNING, "%s",
            UNITS_DURATION(fdim((double)storage->full_at, wall_clock_seconds())));
    }

    begin_line(pen, "Type");
    put(pen, ROLE_TEXT, "%s%s", storage->type ? storage->type : "-",
        storage->shared == TRUE ? ", shared" : "");
    if (storage->path) {
        begin_line(pen, "Path");
        put(pen, ROLE_TEXT, "%s", storage->path);
    }
}

/* ---- the card ---- */

static gboolean on_cursor_rested(gpointer user)
{
    Card *card = user;
    card->resting = 0;
    console_queue_redraw(card->console);
    return G_SOURCE_REMOVE;
}

static void on_history(const json_t *result, const GError *error, gpointer user)
{
    Card *card = user;
    card->call = NULL;
    if (error)
        return;

    wire_json_unref_and_set(&card->changes,
                            json_deep_copy(guest_history_result(result).history));
    console_queue_redraw(card->console);
}

static void ask_for_last_change(Card *card, const ModelGuest *guest)
{
    const Console *console = card->console;
    const gint64 now = g_get_monotonic_time();
    const bool recent = card->asked && now - card->asked < (gint64)ASK_AGAIN * G_USEC_PER_SEC;

    if (card->call || (recent && card->message == console->message_until))
        return;
    if (!is_owning_node_connected(console_inventory(console), &guest->base))
        return;

    json_t *params =
        json_pack("{s:s,s:s,s:i}", "guest", card->subject.id, "kind", "change", "limit", 1);
    card->asked = now;
    card->message = console->message_until;
    card->call = cluster_call(console_current_cluster(console), guest->base.node,
                              "guest.history", params, DEADLINE, on_history, card);
}

static void forget_guest(Card *card)
{
    g_clear_handle_id(&card->resting, g_source_remove);
    cluster_call_cancel(&card->call);
    g_clear_pointer(&card->changes, json_decref);
    card->asked = 0;
}

/* Asks the guest's node for what its watch does not report. */
static void follow_guest(Card *card, const ModelGuest *guest)
{
    if (inventory_ref_resolve_same_identity(&card->subject, console_inventory(card->console)) !=
        &guest->base) {
        card->subject = inventory_ref_from_object(&guest->base);
        forget_guest(card);
        card->resting = g_timeout_add(REST, on_cursor_rested, card);
    }
    if (card->resting)
        return;

    ask_for_last_change(card, guest);
    if (!guest->backup_days)
        guest_details_query_last_backup_and_sync(card->details, &guest->base);
}

Card *card_new(Console *console)
{
    Card *card = g_new(Card, 1);
    *card = (Card){.console = console, .details = guest_details_new(console)};
    return card;
}

void card_free(Card *card)
{
    forget_guest(card);
    guest_details_free(card->details);
    g_free(card);
}

/* Returns the number of problems that did not fit. */
static guint put_guest(Pen *pen, Card *card, const ModelGuest *guest)
{
    const Model *model = console_inventory(card->console);
    const GuestUsage usage = guest_compute_usage(model, guest);
    const GuestState state = cell_get_shown_guest_state(model, guest);

    follow_guest(card, guest);
    if (guest->image) {
        begin_line(pen, "Image");
        put(pen, ROLE_TEXT, "%s", guest->image);
    }
    const guint cut = put_problems(pen, card->console, guest);
    if (guest->stopped > 0 && state != GUEST_STATE_UNKNOWN && !guest_state_is_active(state))
        put_stop(pen, guest);

    /* The tree has bars for these two, so they give way to the addresses. */
    const int spare =
        state == GUEST_STATE_UNKNOWN ? 0 : count_free_lines(pen) - ESSENTIAL_LINES - 1;
    if (spare >= 2)
        put_cpu(pen, guest, usage.cpu, guest_state_is_active(state));
    if (spare >= 1)
        put_memory(pen, guest, usage.memory, guest_state_is_active(state));

    put_disk(pen, guest, &usage);
    put_backups(pen, guest);
    put_last_change(pen, card->changes);
    put_addresses(pen, guest);
    put_site(pen, guest);
    put_settings(pen, guest);
    return cut;
}

int card_choose_rows(int rows)
{
    return rows >= 3 * SMALL_CARD ? MIN(rows / 3, FULL_CARD) : 0;
}

void card_draw(Card *card, const ModelObject *object, const char *foot, Box box)
{
    Pen pen = {
        .screen = card->console->screen,
        .box = {box.row + 1, box.column + 2, box.rows - 2, box.columns - 4},
        .row = box.row,
    };

    if (object->kind == OBJECT_GUEST) {
        if (put_guest(&pen, card, (const ModelGuest *)object))
            foot = "Settings has all its problems";
    } else {
        if (put_problems_of_object(&pen, card->console->attention, object))
            foot = "Problems has more";
        if (object->kind == OBJECT_NODE)
            put_node(&pen, (const ModelNode *)object);
        else
            put_storage(&pen, (const ModelStorage *)object);
    }

    ViewHeading heading = {0};
    fill_object_heading(card->console, object, &heading);
    if (text_display_width(heading.title, true) + text_display_width(heading.note, true) >
        box.columns - AROUND_HEADING)
        g_strlcpy(heading.title,
                  model_object_display_name(console_inventory(card->console), object),
                  sizeof heading.title);
    panel_draw(pen.screen, box,
               &(Panel){.title = heading.title,
                        .note = heading.note,
                        .note_role = heading.note_role,
                        .foot = foot});
}
