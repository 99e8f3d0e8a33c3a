/* SSH prompts: an unknown host key, a password, or any other server prompt.
 *
 *  They arrive unexpectedly, so they must not capture a key meant for something else. While the
 *  user types into a filter, a dialog or a guest, a pending prompt is only announced in the
 *  status line. Prompts then open one at a time, and ignore keys for a moment after they are
 *  drawn (widget/form.h).
 */
#include "tui/app/console_private.h"

typedef struct {
    Console *console;
    Cluster *cluster;
    guint node;
} Question;

/* Prompts are keyed by node, since its connection may be replaced by one on another route while
 * a prompt is open. */
static gpointer hash_key_for_node_prompt(const Console *console, const Cluster *cluster,
                                         guint node)
{
    guint index = 0;
    (void)g_ptr_array_find(console->clusters, cluster, &index);
    return GUINT_TO_POINTER((index * MODEL_NODES_MAX + node) + 1);
}

static const Prompt *pending_prompt_of_node(const Cluster *cluster, guint node)
{
    Connection *connection = cluster_get_node_connection(cluster, node);
    return connection ? connection_pending_prompt(connection) : NULL;
}

static void on_prompt_answered(const char *const *answers, gpointer user)
{
    const Question *question = user;
    g_hash_table_remove(
        question->console->priv->prompts,
        hash_key_for_node_prompt(question->console, question->cluster, question->node));
    if (pending_prompt_of_node(question->cluster, question->node))
        connection_answer_prompt(cluster_get_node_connection(question->cluster, question->node),
                                 answers);
}

static gboolean on_redraw_timer(gpointer user)
{
    Console *console = user;
    console->priv->waking = 0;
    console_queue_urgent_redraw(console);
    return G_SOURCE_REMOVE;
}

static void show_prompt(Console *console, Cluster *cluster, guint node, const Prompt *prompt)
{
    Question *question = g_new(Question, 1);
    *question = (Question){console, cluster, node};
    FormSetup form = {.title = prompt->title,
                      .text = prompt->instruction,
                      .consent = "answer",
                      .danger = prompt->kind == PROMPT_HOST_KEY,
                      .uncalled = true,
                      .answer = on_prompt_answered,
                      .user = question,
                      .free_user = g_free};
    form.count = MIN(prompt->count, FORM_FIELDS_MAX);
    for (guint i = 0; i < form.count; i++)
        form.fields[i] = (FormField){prompt->fields[i].label, NULL, !prompt->fields[i].echo};

    Overlay *overlay = form_new(&form);
    console_push_overlay(console, overlay);
    g_hash_table_insert(console->priv->prompts,
                        hash_key_for_node_prompt(console, cluster, node), overlay);
    if (!console->priv->waking)
        console->priv->waking =
            g_timeout_add(CONSOLE_FRAME + FORM_PAUSE, on_redraw_timer, console);
}

/* Returns the first prompt that has not been shown yet, or NULL. */
static const Prompt *find_pending_prompt(const Console *console, Cluster **cluster, guint *node)
{
    for (guint i = 0; i < console->clusters->len; i++) {
        *cluster = console->clusters->pdata[i];
        for (*node = 0; *cluster && *node < cluster_member_count(*cluster); ++*node) {
            const Prompt *prompt = pending_prompt_of_node(*cluster, *node);
            if (prompt &&
                !g_hash_table_contains(console->priv->prompts,
                                       hash_key_for_node_prompt(console, *cluster, *node)))
                return prompt;
        }
    }
    return NULL;
}

const char *console_pending_prompt_title(const Console *console)
{
    Cluster *cluster;
    guint node;
    const Prompt *prompt = find_pending_prompt(console, &cluster, &node);
    return prompt ? prompt->title : NULL;
}

void console_show_next_prompt(Console *console)
{
    Cluster *cluster;
    guint node;
    if (console->overlays->len || console->filtering || console->pasting ||
        console_current_view(console)->class->whole)
        return;

    const Prompt *prompt = find_pending_prompt(console, &cluster, &node);
    if (prompt)
        show_prompt(console, cluster, node, prompt);
}

void console_on_prompt(Cluster *cluster, guint node, gpointer user)
{
    Console *console = user;
    gpointer key = hash_key_for_node_prompt(console, cluster, node);
    console_remove_overlay(console, g_hash_table_lookup(console->priv->prompts, key));
    console_show_next_prompt(console);
    console_queue_redraw(console);
}
