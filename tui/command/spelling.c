#include "tui/command/spelling.h"

#include "backend/base/each.h"
#include "backend/base/text.h"

#include <string.h>

enum { VERBS_LISTED = 8 };

const char *const spelling_common_verbs[] = {"ls", "show", "add", "set", "rm", NULL};

/* Synonyms of each of spelling_common_verbs, in the same order. They also apply to the last
 * part of a verb, as in nic-rm. */
static const char *const synonyms[] = {"ls|list", "show|info|status|get|describe|inspect",
                                       "add|create", "set|change|modify",
                                       "rm|remove|delete|del|destroy"};

/* Maps a noun and a verb (the first of its synonyms) to the command that they stand for. */
static const struct {
    const char *noun, *verb, *its_noun, *its_verb;
} aliases[] = {
    {"node", "add", "cluster", "join"},
    {"node", "set", "node", "time"},
    {"node", "rm", "cluster", "remove"},
    {"node", "key-ls", "node", "keys"},
    {"node", "journal", "node", "log"},
    {"node", "logs", "node", "log"},
    {"node", "halt", "node", "shutdown"},
    {"node", "poweroff", "node", "shutdown"},
    {"guest", "restart", "guest", "reboot"},
    {"guest", "halt", "guest", "shutdown"},
    {"guest", "poweroff", "guest", "shutdown"},
    {"guest", "suspend", "guest", "pause"},
    {"guest", "move", "guest", "migrate"},
    {"guest", "config", "guest", "fields"},
    {"guest", "enter", "guest", "shell"},
    {"guest", "disk-ls", "guest", "disks"},
    {"guest", "snapshot-ls", "guest", "snapshots"},
    {"guest", "snapshot-add", "guest", "snapshot"},
    {"task", "logs", "task", "log"},
    {"image", "add", "image", "get"},
    {"image", "download", "image", "get"},
    {"image", "upload", "image", "put"},
    {"backup", "add", "backup", "run"},
    {"backup", "job-ls", "backup", "jobs"},
    {"backup", "job-show", "schedule", "show"},
    {"backup", "job-run", "schedule", "run"},
    {"backup", "job-rm", "schedule", "remove"},
    {"snapshot", "job-ls", "snapshot", "jobs"},
    {"snapshot", "job-show", "schedule", "show"},
    {"snapshot", "add", "guest", "snapshot"},
    {"snapshot", "set", "guest", "snapshot-set"},
    {"snapshot", "rm", "guest", "snapshot-delete"},
    {"snapshot", "rollback", "guest", "rollback"},
    {"cluster", "ls", "cluster", "nodes"},
    {"cluster", "add", "cluster", "join"},
    {"cluster", "set", "cluster", "settings"},
    {"link", "add", "network", "add"},
    {"link", "set", "network", "set"},
    {"link", "rm", "network", "remove"},
    {"role", "add", "role", "set"},
};

/* Maps other tools' nouns to ours. Only suggested, since each could be a node's name. */
static const char *const foreign_nouns[][2] = {
    {"container", "ct"},  {"containers", "ct"}, {"lxc", "ct"},         {"pct", "ct"},
    {"qm", "vm"},         {"host", "node"},     {"iso", "image"},      {"job", "schedule"},
    {"jobs", "schedule"}, {"disk", "volume"},   {"bridge", "network"}, {"template", "image"},
};

static gboolean list_contains(const char *list, const char *word)
{
    g_auto(GStrv) words = g_strsplit(list, "|", -1);
    return word && g_strv_contains((const char *const *)words, word);
}

static char *canonical_verb(const char *verb)
{
    g_autofree char *form = g_strdelimit(g_ascii_strdown(verb, -1), "_", '-');
    const char *dash = strrchr(form, '-'), *last = dash ? dash + 1 : form;
    for (size_t i = 0; i < G_N_ELEMENTS(synonyms); i++)
        if (list_contains(synonyms[i], last))
            return g_strdup_printf("%.*s%s", (int)(last - form), form,
                                   spelling_common_verbs[i]);
    return g_steal_pointer(&form);
}

gboolean command_verbs_are_synonyms(const char *verb, const char *other)
{
    g_autofree char *form = canonical_verb(verb), *other_form = canonical_verb(other);
    return g_str_equal(form, other_form);
}

static const Command *first_command_for_noun(const char *noun)
{
    const Command *command = command_table();
    while (command->noun && strcmp(command->noun, noun) != 0)
        command++;
    return command;
}

gboolean command_is_command_noun(const char *word)
{
    return first_command_for_noun(word)->noun != NULL;
}

const Command *command_find_command_or_alias(const char *noun, const char *verb)
{
    const Command *first = first_command_for_noun(noun), *found = command_find(noun, verb);
    if (found || !verb || !first->noun)
        return found;

    g_autofree char *form = canonical_verb(verb);
    for (size_t i = 0; i < G_N_ELEMENTS(aliases); i++)
        if (g_str_equal(aliases[i].noun, first->type ? "guest" : noun) &&
            g_str_equal(aliases[i].verb, form))
            return command_find(first->type ? noun : aliases[i].its_noun, aliases[i].its_verb);

    for (const Command *command = first; g_strcmp0(command->noun, noun) == 0; command++)
        if (command_verbs_are_synonyms(command->verb, verb))
            return command;
    return NULL;
}

const Command *command_find_command_for_argv(char *const *words)
{
    const Command *command = command_find_command_or_alias(words[0], words[1]);
    const Command *list = command_find_command_or_alias(words[0], "ls");
    if (!command || !list || g_strcmp0(words[1], "status") != 0)
        return command;

    const gboolean has_arguments = words[2] && (words[3] || !g_str_equal(words[2], "--json"));
    if (has_arguments)
        return command;

    for (const WireParameter *row = command->parameters; row && row->name; row++)
        if (row->required)
            return list;
    return command;
}

gboolean command_add_did_you_mean_hint(GError **error, const char *suggestion)
{
    if (suggestion && error && *error)
        text_set_printf(&(*error)->message, "%s. Did you mean %s?", (*error)->message,
                        suggestion);
    return FALSE;
}

static const char *guess_command_noun(const char *word)
{
    g_autoptr(GPtrArray) nouns = g_ptr_array_new();
    for (size_t i = 0; i < G_N_ELEMENTS(foreign_nouns); i++)
        if (g_str_equal(word, foreign_nouns[i][0]))
            return foreign_nouns[i][1];

    for (const Command *command = command_table(); command->noun; command++)
        g_ptr_array_add(nouns, (gpointer)(gintptr)command->noun);
    return match_nearest_spelling(word, nouns);
}

/* Returns the VERBs of the commands `gantry NOUN VERB`; free with g_ptr_array_unref(). */
static GPtrArray *list_subcommand_names(const char *noun)
{
    GPtrArray *verbs = g_ptr_array_new_null_terminated(0, g_free, TRUE);
    for (const Command *c = first_command_for_noun(noun);
         g_strcmp0(c->noun, noun) == 0 && c->verb; c++)
        g_ptr_array_add(verbs, g_strdup(c->verb));
    return verbs;
}

static const Command *guess_mistyped_subcommand(const char *noun, const char *word)
{
    g_autoptr(GPtrArray) verbs = list_subcommand_names(noun);
    if (!word && !command_find(noun, NULL))
        word = "ls";
    if (!word || command_find_command_or_alias(noun, word))
        return command_find_command_or_alias(noun, word);

    for (size_t i = 0; i < G_N_ELEMENTS(synonyms); i++) {
        g_auto(GStrv) words = g_strsplit(synonyms[i], "|", -1);
        for (char **synonym = words; *synonym && command_find_command_or_alias(noun, *synonym);
             synonym++)
            g_ptr_array_add(verbs, g_strdup(*synonym));
    }
    return command_find_command_or_alias(noun, match_nearest_spelling(word, verbs));
}

/* Detects a node name without -H: "node1 guest ls". */
static gboolean argv_starts_with_bare_hostname(char *const *words)
{
    return words[1] && words[2] && !command_is_command_noun(words[0]) &&
           command_find_command_or_alias(words[1], words[2]);
}

gboolean command_argv_looks_mistyped(char *const *words)
{
    static const char verbs[] =
        "ls|list|show|add|create|set|rm|remove|delete|start|stop|shutdown|reboot|"
        "restart|destroy|migrate|clone|snapshot|rollback";

    if (list_contains(verbs, words[0]) || list_contains(verbs, words[1]))
        return TRUE;
    if (argv_starts_with_bare_hostname(words))
        return TRUE;

    const char *noun = guess_command_noun(words[0]);
    return noun && words[1] && command_find(noun, words[1]);
}

gboolean command_word_resembles_noun(const char *word)
{
    return word[strspn(word, G_CSET_a_2_z G_CSET_A_2_Z)] == '\0' && guess_command_noun(word);
}

/* Guesses the command for arguments that do not begin with a noun: "iso ls", "nic ls",
 * "list storage", "start web". */
static const Command *guess_command(const char *word, const char *next)
{
    const char *noun = guess_command_noun(word);
    g_autofree char *joined = g_strjoin("-", word, next, NULL);
    const Command *meant = noun && next ? command_find_command_or_alias(noun, next) : NULL;
    if (!meant)
        meant = command_find_command_or_alias("guest", joined);
    return meant ? meant
                 : command_find_command_or_alias(
                       next && command_is_command_noun(next) ? next : "guest", word);
}

char *command_explain_unknown_command(char *const *words)
{
    const char *verb = words[1];
    gboolean known = command_is_command_noun(words[0]);
    g_autofree char *mistake = known ? g_strdup_printf("%s has no verb '%s'", words[0], verb)
                                     : g_strdup_printf("there is no command '%s'", words[0]);
    if (argv_starts_with_bare_hostname(words))
        return g_strdup_printf("%s. Did you mean -H %s %s %s?", mistake, words[0], verb,
                               words[2]);

    const Command *meant = known ? NULL : guess_command(words[0], verb);
    const char *noun = known ? words[0] : guess_command_noun(words[0]);
    if (!meant && noun)
        meant = guess_mistyped_subcommand(noun, verb);
    if (!meant && known && first_command_for_noun(noun)->type)
        meant = command_find_command_or_alias("guest", verb);
    if (!meant && known)
        meant = command_find("guest", noun); /* "snapshot web before" */

    const gboolean has_noun = noun || (verb && command_is_command_noun(verb));
    if (meant && !has_noun && g_str_equal(meant->noun, "guest") &&
        list_contains("reboot|shutdown", meant->verb))
        return g_strdup_printf("%s. Did you mean guest %s or node %s?", mistake, meant->verb,
                               meant->verb);
    if (meant)
        return g_strdup_printf("%s. Did you mean %s%s%s?", mistake, meant->noun,
                               meant->verb ? " " : "", meant->verb ? meant->verb : "");

    g_autoptr(GPtrArray) verbs = list_subcommand_names(words[0]);
    if (!known || verbs->len > VERBS_LISTED)
        return g_strdup_printf("%s; see gantry help%s%s", mistake, noun ? " " : "",
                               noun ? noun : "");
    g_autofree char *list = g_strjoinv(", ", (char **)verbs->pdata);
    return g_strdup_printf("%s; it has %s", mistake, list);
}
