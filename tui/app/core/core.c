#include "tui/app/core/core.h"

#include "backend/base/each.h"
#include "tui/app/console_private.h"
#include "tui/app/page/list_page.h"
#include "tui/model/parameter.h"

#include <string.h>

Cluster *console_current_cluster(const Console *console)
{
    return console->clusters->pdata[console->cluster];
}

Model *console_inventory(const Console *console)
{
    return cluster_get_inventory_model(console_current_cluster(console));
}

/* Returns the name that the user gave the cluster. Otherwise prefers the cluster's own name to
 * that of the node used to connect. */
const char *console_cluster_display_name(const Console *console)
{
    const ClusterSetup *setup = &console->options->clusters[console->cluster];
    const ModelNode *node = action_choose_node_to_query(console_inventory(console), NULL);
    if (node && node->cluster && strcmp(setup->targets[0].target, setup->name) == 0)
        return node->cluster;
    return cluster_name(console_current_cluster(console));
}

View *console_current_view(Console *console)
{
    return &console->views[console->view_count - 1];
}

Table *console_current_table(Console *console)
{
    const View *view = console_current_view(console);
    return view->class->table ? view->class->table(view->self) : NULL;
}

const char *const *console_view_key_hints(Console *console)
{
    const View *view = console_current_view(console);
    return view->class->key_hints ? view->class->key_hints(view->self) : view->class->keys;
}

static gboolean on_redraw_due(gpointer user)
{
    Console *console = user;
    console->priv->frame = 0;
    console->hooks->draw(console);
    return G_SOURCE_REMOVE;
}

void console_queue_redraw(Console *console)
{
    if (console->priv->frame || !console->screen)
        return;
    gint64 since = (g_get_monotonic_time() - console->priv->last_frame) / 1000;
    console->priv->frame =
        since >= CONSOLE_FRAME
            ? g_idle_add(on_redraw_due, console)
            : g_timeout_add((guint)(CONSOLE_FRAME - since), on_redraw_due, console);
}

void console_queue_urgent_redraw(Console *console)
{
    g_clear_handle_id(&console->priv->frame, g_source_remove);
    if (console->screen)
        console->priv->frame = g_idle_add(on_redraw_due, console);
}

Overlay *console_top_overlay(const Console *console)
{
    return console->overlays->len ? console->overlays->pdata[console->overlays->len - 1] : NULL;
}

void console_push_overlay(Console *console, Overlay *overlay)
{
    g_ptr_array_add(console->overlays, overlay);
    console_queue_redraw(console);
}

void console_remove_overlay(Console *console, const Overlay *overlay)
{
    guint at;
    if (!g_ptr_array_find(console->overlays, overlay, &at))
        return;

    Overlay *found = g_ptr_array_remove_index(console->overlays, at);
    HASH_EACH (const Overlay, prompt, console->priv->prompts)
        if (prompt == overlay)
            HASH_REMOVE(prompt);
    found->class->free(found);
    console_queue_redraw(console);
}

void console_handle_key(Console *console, Key key)
{
    console->hooks->handle_key(console, key);
}

void console_dispatch_action(Console *console, const Action *action, GPtrArray *targets)
{
    console->hooks->dispatch_action(console, action, targets);
}

static bool may_ask(const Console *console, const ModelNode *node, const char *name)
{
    const WireMethod *method = wire_method_find(name);
    g_autofree char *refusal = action_refusal_for_missing_role(node, method);
    if (refusal)
        return false;

    const Connection *connection =
        cluster_get_node_connection(console_current_cluster(console), node->base.node);
    const RpcPeer *peer = connection ? connection_peer(connection) : NULL;
    if (!peer || !peer->read_methods || method->role > WIRE_ROLE_VIEWER)
        return true;
    return parameter_name_in_list(method->name, peer->read_methods);
}

bool view_is_permitted(const ViewClass *view, const Console *console)
{
    const ModelNode *node = action_choose_node_to_query(console_inventory(console), NULL);
    if (!node)
        return true;
    if (view->needs)
        return may_ask(console, node, view->needs);

    const ListSource *source = view->list ? view->list->sources : NULL;
    for (; source && (source->method || source->shape); source++)
        if (source->method && !source->optional && !source->privileged)
            return may_ask(console, node, source->method);
    return true;
}
