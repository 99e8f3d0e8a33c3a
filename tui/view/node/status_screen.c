/* The status screen on the machine's local console, shown before login.
 *
 * Accepts only the scrolling keys and Enter, which exits so that the system's login prompt can
 * follow. Shows counts and states, never guest names or alarm texts: those require a login. */
#include "backend/wire/params/results.h"
#include "tui/app/page/page.h"
#include "tui/cluster/cluster.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/view/node/machine.h"
#include "tui/view/views.h"
#include "tui/widget/panel.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "config.h"

#include <glib-unix.h>
#include <limits.h>
#include <signal.h>
#include <unistd.h>

enum {
    ADDRESSES_MAX = 6,
    LINKS_MAX = 4,
    REPAINT = 60 /* s */,
    DEADLINE = 20000 /* ms */,
    BOOT_SECONDS = 120, /* of the monotonic clock, which begins at the boot */
    BORDERS = 2,
    ACCESS_ROWS = 6 /* up to the first host key */
};

typedef struct {
    GMainLoop *loop;
    Cluster *cluster;
    Screen *screen;
    Pager *pager;    /* of the addresses and keys, which scroll */
    char *model;     /* vendor and product, or NULL */
    char *processor; /* NULL until the agent has told it */
    ClusterCall *call, *setup_call;
    gboolean asked_for_setup;  /* since the last full repaint */
    gboolean root_is_shut_out; /* of SSH, as far as the agent knows */
    char *system;              /* "Debian GNU/Linux 13 (trixie)", or NULL */
    GArray *keys;              /* machine.h: SshKey */
    gint64 painted;            /* monotonic time of the last full repaint */
    gboolean login;            /* the user wants to log in */
} StatusScreen;

/* ---- content ---- */

static void add_remote_access_section(Page *page, const StatusScreen *self)
{
    g_autoptr(GArray) addresses = machine_list_own_ip_addresses();
    if (addresses->len == 0) {
        page_add_styled_field(page, ROLE_WARNING, "Address",
                              "none yet: log in here to set up its network");
    } else if (self->root_is_shut_out) {
        page_add_styled_field(page, ROLE_WARNING, "SSH",
                              "not for root yet: log in here, and see SSH login in Set up");
    } else {
        const MachineAddress *first = &g_array_index(addresses, MachineAddress, 0);
        g_autofree char *command = g_strconcat("gantry root@", first->text, NULL);
        page_add_styled_field(page, ROLE_ACCENT, "Console", command);
        page_add_field_printf(page, "Shell", "ssh root@%s", first->text);
    }

    for (guint i = 0; i < MIN(addresses->len, ADDRESSES_MAX); i++) {
        const MachineAddress *address = &g_array_index(addresses, MachineAddress, i);
        page_add_field_printf(page, i ? "" : "Addresses", "%s on %s", address->text,
                              address->link);
    }
    if (addresses->len > ADDRESSES_MAX)
        page_add_field_printf(page, "", "and %u more", addresses->len - ADDRESSES_MAX);

    ARRAY_EACH (const SshKey, key, self->keys)
        page_add_field_printf(page, EACH_INDEX(key) ? "" : "Host keys", "%-8s%s", key->type,
                              key->print);
}

/* Returns a string of the firmware's (g_free), or NULL. */
static char *read_firmware_string(const char *path)
{
    char *text = NULL;
    if (!g_file_get_contents(path, &text, NULL, NULL))
        return NULL;
    return g_strstrip(text);
}

static char *read_machine_model(void)
{
    g_autofree char *vendor = read_firmware_string("/sys/class/dmi/id/sys_vendor");
    if (!vendor)
        return read_firmware_string("/sys/firmware/devicetree/base/model");

    g_autofree char *product = read_firmware_string("/sys/class/dmi/id/product_name");
    return g_strjoin(" ", vendor, product, NULL);
}

/* Names the network ports that have a link, and counts the others. */
static void add_links(Page *page, const Model *model)
{
    g_autoptr(GString) text = g_string_new(NULL);
    guint up = 0, down = 0;

    PTR_EACH (const ModelLink, link, model_get_objects_of_kind(model, OBJECT_LINK)) {
        if (g_strcmp0(link->type, "physical") != 0)
            continue;
        if (g_strcmp0(link->state, "up") != 0) {
            down++;
            continue;
        }
        if (up++ >= LINKS_MAX)
            continue;

        if (link->speed >= 1000)
            text_append_item(text, ", ", "%s %g Gbit/s", link->base.id, link->speed / 1000.0);
        else if (link->speed > 0)
            text_append_item(text, ", ", "%s %d Mbit/s", link->base.id, link->speed);
        else
            text_append_item(text, ", ", "%s up", link->base.id);
    }

    if (up > LINKS_MAX)
        text_append_item(text, ", ", "%u more", up - LINKS_MAX);
    if (down)
        text_append_item(text, "; ", "%u port%s without a link", down, down == 1 ? "" : "s");
    page_add_styled_field(page, down && !up ? ROLE_ERROR : ROLE_TEXT, "Link",
                          text->len ? text->str : "no physical port");
}

static void add_machine_section(Page *page, const StatusScreen *self, const Model *model)
{
    const ModelNode *node = model_node_at(model, 0);

    page_add_label_and_value(page, "Model", self->model);
    page_add_label_and_value(page, "CPU", self->processor);
    if (!node->ready || model_object_is_stale(model, &node->base, NULL))
        return;

    /* A percentage rarely changes, and every redraw may go over a slow serial line. */
    g_autofree char *bar =
        page_format_usage_bar(page, 20, 100 * (double)node->mem_used / node->mem_total);
    if (bar)
        page_add_field_printf(page, "Memory", "%s of %s", bar, UNITS_BYTES(node->mem_total));
    add_links(page, model);
}

static void add_gantryd_status(Page *page, const ModelNode *node)
{
    gboolean up = node->connection == MODEL_CONNECTION_UP && !model_node_is_unresponsive(node);
    if (up ? !node->ready : node->connection == MODEL_CONNECTION_CONNECTING && !node->trouble) {
        page_add_styled_field(page, ROLE_DIM, "Agent", "waiting for its reply");
        return;
    }
    if (!up && g_get_monotonic_time() < (gint64)BOOT_SECONDS * G_USEC_PER_SEC) {
        page_add_styled_field(page, ROLE_DIM, "Agent", "starting");
        return;
    }
    if (!up) {
        page_add_styled_field(
            page, ROLE_ERROR, "Agent",
            "gantryd does not answer, so guest and cluster state are unknown. Running "
            "guests keep running. Log in and type: systemctl restart gantryd");
        return;
    }

    page_add_label_and_value(page, "Up for",
                             UNITS_DURATION(wall_clock_seconds() - (double)node->boot));
    /* Show the guest drivers that have a problem, such as libvirt. */
    if (node->drivers)
        page_add_styled_field(page, ROLE_WARNING, "Drivers", node->drivers);
}

static void add_cluster_status(Page *page, const ModelNode *node)
{
    if (!node->cluster) {
        page_add_label_and_value(page, "Cluster", "none: standalone node");
        return;
    }
    gboolean whole = node->quorate == TRUE && node->members == node->cluster_size;
    g_autofree char *text = g_strdup_printf("%s: %s, %d of %d nodes online", node->cluster,
                                            node->quorate == TRUE ? "quorate" : "not quorate",
                                            node->members, node->cluster_size);
    page_add_styled_field(page,
                          whole                   ? ROLE_RUNNING
                          : node->quorate == TRUE ? ROLE_WARNING
                                                  : ROLE_ERROR,
                          "Cluster", text);
}

static void add_storage_status(Page *page, const Model *model)
{
    const GPtrArray *storages = model_get_objects_of_kind(model, OBJECT_STORAGE);
    guint unavailable = 0;
    PTR_EACH (const ModelStorage, storage, storages)
        unavailable += g_strcmp0(storage->state, "available") != 0;

    if (unavailable)
        page_add_styled_field(page, ROLE_WARNING, "Storages",
                              unavailable == storages->len ? "none of them can be used"
                                                           : "some of them can't be used");
    else if (storages->len)
        page_add_field_printf(page, "Storages", "%u, all of them can be used", storages->len);
    else
        page_add_label_and_value(page, "Storages", "none yet");
}

static void add_status_section(Page *page, const Model *model)
{
    const ModelNode *node = model_node_at(model, 0);
    add_gantryd_status(page, node);
    if (node->connection != MODEL_CONNECTION_UP || !node->ready)
        return;

    const ModelCounts counts = model_count_cluster_objects(model);
    add_cluster_status(page, node);
    g_autofree char *other = counts.other ? g_strdup_printf(", %u other", counts.other) : NULL;
    page_add_field_printf(page, "Guests", "%u: %u running, %u stopped%s", counts.guests,
                          counts.running, counts.stopped, other ? other : "");
    add_storage_status(page, model);

    if (counts.alarms) {
        g_autofree char *text =
            g_strdup_printf("%u: log in to see what is wrong", counts.alarms);
        page_add_styled_field(page, counts.errors ? ROLE_ERROR : ROLE_WARNING, "Alarms", text);
    } else {
        page_add_styled_field(page, ROLE_RUNNING, "Alarms", "none");
    }
}

/* ---- drawing ---- */

static void draw_title(Screen *screen, const char *system)
{
    char clock[16], host[HOST_NAME_MAX + 1] = "";
    int columns = screen_columns(screen);
    (void)gethostname(host, sizeof host - 1);

    draw_blank_box(screen, (Box){0, 0, 1, columns}, ROLE_STATUS);
    int column = 1 + draw_text(screen, 0, 1, columns - 10, ROLE_TITLE, host);
    draw_printf(screen, 0, column, columns - column - 10, ROLE_STATUS, "   Gantry %s%s%s",
                GANTRY_VERSION, system ? " on " : "", system ? system : "");

    units_format_time_of_day(wall_clock_seconds(), FALSE, clock, sizeof clock);
    draw_text(screen, 0, columns - 6, 5, ROLE_STATUS, clock);
}

static void draw_press_enter_to_log_in(Screen *screen)
{
    int row = screen_rows(screen) - 1, columns = screen_columns(screen);
    draw_blank_box(screen, (Box){row, 0, 1, columns}, ROLE_KEYS);
    int column = 1 + draw_text(screen, row, 1, columns - 1, ROLE_ACCENT, "Enter");
    draw_text(screen, row, column, columns - column, ROLE_KEYS,
              " log in: then the machine can be set up and managed here");
}

/* Reloads the host keys, which may have been generated since, and repaints everything: only a
 * full repaint removes kernel messages written over this page. */
static void reload_host_info_and_repaint(StatusScreen *self)
{
    self->painted = g_get_monotonic_time();
    self->asked_for_setup = FALSE;
    text_replace_owned(&self->system, g_get_os_info(G_OS_INFO_KEY_PRETTY_NAME));
    g_clear_pointer(&self->keys, g_array_unref);
    self->keys = machine_ssh_host_keys("/etc/ssh");
    screen_repaint(self->screen);
}

/* Returns the height of a panel for the page's labelled values, of which the long ones wrap. */
static int measure_panel(const Page *page, int columns)
{
    int rows = BORDERS;
    SPLIT_EACH (line, page_get_plain_text(page), "\n") {
        if (strlen(line) <= PAGE_LABEL)
            continue;
        g_auto(GStrv) wrapped =
            text_wrap(line + PAGE_LABEL + 1, MAX(columns - BORDERS - PAGE_LABEL - 2, 1));
        rows += (int)g_strv_length(wrapped);
    }
    return rows;
}

static void draw_page(Screen *screen, Box box, const char *title, const Page *page,
                      Pager *pager)
{
    if (box.rows <= BORDERS)
        return;

    page_load_into_pager(page, pager);
    pager_draw(pager, screen, panel_inner_box(box));
    panel_draw(screen, box,
               &(Panel){.title = title,
                        .foot = pager_count_lines_below_view(pager) ? "more: Down" : NULL,
                        .focused = true});
}

/* The addresses get the rows that the other panels leave. A low screen omits the machine. */
static void draw_panels(const StatusScreen *self)
{
    const Model *model = cluster_get_inventory_model(self->cluster);
    Screen *screen = self->screen;
    g_autoptr(Page) machine = page_new(screen_glyphs(screen));
    g_autoptr(Page) access = page_new(screen_glyphs(screen));
    g_autoptr(Page) status = page_new(screen_glyphs(screen));

    add_machine_section(machine, self, model);
    add_remote_access_section(access, self);
    add_status_section(status, model);

    const int columns = screen_columns(screen);
    const int status_rows = measure_panel(status, columns);
    const int above = screen_rows(screen) - 2 - status_rows;
    int machine_rows = measure_panel(machine, columns);
    if (above - machine_rows < ACCESS_ROWS)
        machine_rows = 0;

    g_autoptr(Pager) fixed = pager_new(false);
    draw_page(screen, (Box){1, 0, machine_rows, columns}, "This machine", machine, fixed);
    draw_page(screen, (Box){1 + machine_rows, 0, above - machine_rows, columns},
              "Reach it from another machine", access, self->pager);
    draw_page(screen, (Box){1 + above, 0, status_rows, columns}, "Status", status, fixed);
}

static void draw_screen(gpointer user)
{
    StatusScreen *self = user;
    if (!self->keys ||
        g_get_monotonic_time() - self->painted > (gint64)REPAINT * G_USEC_PER_SEC)
        reload_host_info_and_repaint(self);
    if (!screen_begin_frame(self->screen))
        return;

    draw_title(self->screen, self->system);
    draw_panels(self);
    draw_press_enter_to_log_in(self->screen);
    screen_end_frame(self->screen);
}

/* ---- events ---- */

/* Allows only the pager's scroll keys: a user who has not logged in must get no input line. */
static gboolean is_scroll_key(Key key)
{
    return key == K_UP || key == K_DOWN || key == K_PAGE_UP || key == K_PAGE_DOWN ||
           key == K_HOME || key == K_END;
}

static void on_input(gpointer user)
{
    StatusScreen *self = user;
    for (Key key; !self->login && (key = screen_read_key(self->screen)) != KEY_NOTHING;) {
        self->login = key == K_ENTER;
        if (is_scroll_key(key))
            (void)pager_handle_key(self->pager, key);
    }

    if (self->login)
        g_main_loop_quit(self->loop);
    else
        draw_screen(self);
}

static void on_terminal_lost(gpointer user)
{
    g_main_loop_quit(((const StatusScreen *)user)->loop);
}

static gboolean on_signal(gpointer user)
{
    on_terminal_lost(user);
    return G_SOURCE_CONTINUE;
}

static void on_node_shown(const json_t *result, const GError *error, gpointer user)
{
    StatusScreen *self = user;
    self->call = NULL;
    if (error)
        return;

    const int threads = (int)node_item(result).cpus;
    const char *name = node_show_result(result).cpu_model;
    g_autoptr(GString) text = g_string_new(name);
    if (threads > 0)
        text_append_item(text, ", ", "%d thread%s", threads, threads == 1 ? "" : "s");
    text_replace_with_copy(&self->processor, text->str);
}

static void ask_for_processor(StatusScreen *self)
{
    const ModelNode *node = model_node_at(cluster_get_inventory_model(self->cluster), 0);
    /* The agent learns the processor together with the kernel's release. */
    if (self->processor || self->call || node->connection != MODEL_CONNECTION_UP ||
        !node->kernel)
        return;

    self->call =
        cluster_call(self->cluster, 0, "node.show", NULL, DEADLINE, on_node_shown, self);
}

static void on_setup_shown(const json_t *setup, const GError *error, gpointer user)
{
    StatusScreen *self = user;
    self->setup_call = NULL;
    const NodeSetupResult machine = node_setup_result(setup);
    if (error || !machine.given.ssh_password)
        return;

    const gboolean by_password = machine.ssh_password && text_is_any(machine.password, "set");
    const json_t *keys = machine.keys;
    self->root_is_shut_out = !by_password && keys && json_array_size(keys) == 0;
}

static void ask_for_setup(StatusScreen *self)
{
    const ModelNode *node = model_node_at(cluster_get_inventory_model(self->cluster), 0);
    if (self->asked_for_setup || self->setup_call || node->connection != MODEL_CONNECTION_UP)
        return;

    self->asked_for_setup = TRUE;
    self->setup_call =
        cluster_call(self->cluster, 0, "node.setup", NULL, DEADLINE, on_setup_shown, self);
}

static gboolean on_tick(gpointer user)
{
    ask_for_processor(user);
    ask_for_setup(user);
    draw_screen(user);
    return G_SOURCE_CONTINUE;
}

/* Redraws at once when the connection to the agent changes. Metrics are redrawn only by the
 * one-second timer. */
static void on_cluster_changed(Cluster *cluster, guint node, gpointer user)
{
    StatusScreen *self = user;
    if (self->cluster && self->screen)
        draw_screen(self);
}

/* The connection to the local agent never prompts. */
static void on_connection_prompt_noop(Cluster *cluster, guint node, gpointer user)
{
}

static void run_main_loop(StatusScreen *self)
{
    guint sources[] = {
        g_unix_signal_add(SIGTERM, on_signal, self), g_unix_signal_add(SIGHUP, on_signal, self),
        g_unix_signal_add(SIGINT, on_signal, self), g_timeout_add_seconds(1, on_tick, self)};
    draw_screen(self);
    g_main_loop_run(self->loop);
    for (size_t i = 0; i < G_N_ELEMENTS(sources); i++)
        (void)g_source_remove(sources[i]);
}

gboolean console_run_status_screen(gboolean ascii, GError **error)
{
    static const ScreenEvents screen_events = {.input = on_input,
                                               .resized = draw_screen,
                                               .ready = draw_screen,
                                               .lost = on_terminal_lost};
    static const ClusterEvents cluster_events = {on_connection_prompt_noop, on_cluster_changed};
    static const ClusterMember local = {"local", NULL};
    static const ClusterSetup setup = {
        .name = "local", .targets = &local, .target_count = 1, .alone = TRUE};
    const ScreenOptions options = {
        .input = STDIN_FILENO, .output = STDOUT_FILENO, .ascii = ascii};
    StatusScreen self = {.loop = g_main_loop_new(NULL, FALSE),
                         .pager = pager_new(false),
                         .model = read_machine_model()};

    self.cluster = cluster_new(&setup, NULL, FALSE, &cluster_events, &self);
    self.screen = screen_open(&options, &screen_events, &self, error);
    if (self.screen)
        run_main_loop(&self);

    gboolean opened = self.screen != NULL;
    screen_close(g_steal_pointer(&self.screen));
    cluster_call_cancel(&self.call);
    cluster_call_cancel(&self.setup_call);
    cluster_free(g_steal_pointer(&self.cluster));
    pager_free(self.pager);
    g_clear_pointer(&self.keys, g_array_unref);
    g_free(self.system);
    g_free(self.model);
    g_free(self.processor);
    g_main_loop_unref(self.loop);

    if (opened && !self.login)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "the status screen exited before anyone logged in");
    return self.login;
}
