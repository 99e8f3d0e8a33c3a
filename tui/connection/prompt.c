#include "tui/connection/prompt.h"

#include <string.h>

struct PromptThreadHandoff {
    GMutex mutex;
    GCond answered;
    Prompt *prompt; /* the pending prompt */
    char **answers;
    gboolean done; /* the pending prompt was answered or cancelled */
    gboolean shut;
};

Prompt *prompt_new(PromptKind kind, const char *title, const char *instruction)
{
    Prompt *prompt = g_new0(Prompt, 1);
    prompt->kind = kind;
    prompt->title = g_utf8_make_valid(title, -1);
    prompt->instruction = g_utf8_make_valid(instruction ? instruction : "", -1);
    return prompt;
}

void prompt_add_field(Prompt *prompt, const char *label, gboolean echo)
{
    if (prompt->count >= PROMPT_FIELDS_MAX)
        return;
    PromptField *field = &prompt->fields[prompt->count++];
    field->label = g_utf8_make_valid(label ? label : "", -1);
    field->echo = echo;
}

void prompt_free(Prompt *prompt)
{
    if (!prompt)
        return;

    for (guint i = 0; i < prompt->count; i++)
        g_free(prompt->fields[i].label);
    g_free(prompt->title);
    g_free(prompt->instruction);
    g_free(prompt);
}

void prompt_answers_free(char **answers)
{
    for (char **answer = answers; answer && *answer; answer++)
        explicit_bzero(*answer, strlen(*answer));
    g_strfreev(answers);
}

PromptThreadHandoff *prompt_thread_handoff_new(void)
{
    PromptThreadHandoff *box = g_new0(PromptThreadHandoff, 1);
    g_mutex_init(&box->mutex);
    g_cond_init(&box->answered);
    return box;
}

void prompt_thread_handoff_free(PromptThreadHandoff *box)
{
    if (!box)
        return;

    prompt_free(box->prompt);
    prompt_answers_free(box->answers);
    g_mutex_clear(&box->mutex);
    g_cond_clear(&box->answered);
    g_free(box);
}

char **prompt_thread_handoff_ask_and_wait(PromptThreadHandoff *box, Prompt *prompt,
                                          void (*posted)(gpointer user), gpointer user)
{
    g_mutex_lock(&box->mutex);
    g_clear_pointer(&box->prompt, prompt_free);
    box->prompt = prompt;
    box->done = box->shut;
    g_mutex_unlock(&box->mutex);
    posted(user);

    g_mutex_lock(&box->mutex);
    while (!box->done)
        g_cond_wait(&box->answered, &box->mutex);
    g_clear_pointer(&box->prompt, prompt_free);
    char **answers = g_steal_pointer(&box->answers);
    g_mutex_unlock(&box->mutex);
    posted(user);
    return answers;
}

const Prompt *prompt_thread_handoff_peek(PromptThreadHandoff *box)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&box->mutex);
    return box->done ? NULL : box->prompt;
}

void prompt_thread_handoff_answer(PromptThreadHandoff *box, const char *const *answers)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&box->mutex);
    if (!box->prompt || box->done)
        return;

    /* If there are fewer answers than prompt fields, the rest get empty strings. */
    box->answers = answers ? g_new0(char *, box->prompt->count + 1) : NULL;
    for (guint i = 0; answers && i < box->prompt->count; i++)
        box->answers[i] = g_strdup(*answers ? *answers++ : "");

    box->done = TRUE;
    g_cond_signal(&box->answered);
}

void prompt_thread_handoff_cancel(PromptThreadHandoff *box)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&box->mutex);
    box->shut = TRUE;
    box->done = TRUE;
    g_cond_signal(&box->answered);
}
