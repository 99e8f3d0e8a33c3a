#include "tui/command/help.h"

#include "backend/base/each.h"
#include "backend/base/text.h"
#include "tui/command/arguments.h"
#include "tui/command/output.h"
#include "tui/command/spelling.h"
#include "tui/screen/text.h"

#include <string.h>
#include <unistd.h>

enum { WIDTH = 80, MIN_WIDTH = 40, VERB_COLUMN = 20, OPTION_COLUMN = 26 };

#define OPTIONS "Options"
#define COMMON  "Common options"

char *help_overview(void)
{
    return g_strdup(
        "usage: gantry [-H NODE] NOUN VERB [ARGUMENTS] [--json]   run one command\n"
        "       gantry [NODE...]                                  open the console\n"
        "\n"
        "Nouns:\n"
        "  guests       guest  vm  ct  pool  mapping  ha  rule  import  export\n"
        "  their data   storage  disk  ceph  volume  image  snapshot  backup  replica\n"
        "  machines     install  installer  node  cluster  network  link  vnet  zone\n"
        "  activity     task  schedule  event  problem  alarm  notify  audit  doctor\n"
        "  mistakes     undo  redo\n"
        "  access       user  role  token  whoami  api  firewall\n"
        "Verbs: ls, show, add (or create), set, rm, and each noun's own.\n"
        "\n"
        "Examples:\n"
        "  gantry -H root@node1 guest ls\n"
        "  gantry vm create web --image debian-13 --memory 4G --start\n"
        "  gantry guest shutdown web db tag:test\n"
        "  gantry guest migrate web node2\n"
        "  gantry backup run web\n"
        "\n"
        "gantry help NOUN         its verbs; 'all' for every command\n"
        "gantry help NOUN VERB    a command's options, and an example\n"
        "gantry help options      connecting, the console's options, exit statuses\n");
}

char *help_global_options_text(void)
{
    return g_strdup(
        "usage: gantry [OPTIONS] NOUN VERB [ARGUMENTS]\n       gantry [OPTIONS] "
        "[TARGET...]\n\nTARGET is node, user@host:port, ssh://user@host:port, unix:/path or "
        "local; for\nthe console also a cluster of clusters.yaml. Put a target that looks like "
        "a\ncommand after --.\n\n  -H, --host TARGET        the node, may be repeated; "
        "default: this machine\n  -o, --output FORMAT      table, json or yaml; --json is "
        "short for -o json\n"
        "      --accept REASON      go on despite the obstacle that a refusal named\n"
        "      --wide               all of the doctor's findings, and all of a plan\n"
        "  -F, --ssh-config FILE    read instead of ~/.ssh/config\n      "
        "--version            print the version\nThe console:\n      --view NAME          the "
        "first view: guests, tasks, setup ...\n      --idle MINUTES       exit after this long "
        "without input\n      --readonly           change nothing\n      --ascii              "
        "draw with ASCII only\n      --mouse              enable the mouse\n      --plain      "
        "        print the dashboard once, as text\n      --own-screen         show the status "
        "page for a node's local console\nExit status: 0 done, 1 failed, 2 usage, 3 not "
        "allowed, 4 not reachable,\n5 not found.\n");
}

/* Appends a term, and its explanation starting at `column`. */
static void append_term_and_explanation(GString *text, const char *term, int column,
                                        const char *explanation)
{
    const int width = CLAMP(output_terminal_width(STDOUT_FILENO, WIDTH), MIN_WIDTH, WIDTH);
    g_auto(GStrv) lines = text_wrap(explanation, width - column);
    int used = (int)strlen(term);
    g_string_append(text, term);
    if (used > 0 && used + 2 > column) {
        g_string_append_c(text, '\n');
        used = 0;
    }

    for (char **line = lines; *line; line++, used = 0)
        g_string_append_printf(text, "%*s%s\n", column - used, "", *line);
}

/* ---- a noun ---- */

/* An alias for a command of another noun says what it does, since that one is not in sight. */
static void append_verb(GString *text, const char *noun, const char *verb)
{
    const Command *command = command_find_command_or_alias(noun, verb);
    if (!command)
        return;

    g_autofree char *term = g_strconcat("  ", verb, NULL), *name = command_name(command);
    g_autofree char *explanation = NULL;
    if (!g_str_equal(command->noun, noun))
        explanation = g_strdup_printf("%s (the same as %s)", command->help, name);
    else if (command_verbs_are_synonyms(command->verb, verb))
        explanation = g_strdup(command->help);
    else
        explanation = g_strconcat("the same as ", name, NULL);

    append_term_and_explanation(text, term, VERB_COLUMN, explanation);
}

static gboolean is_common_verb(const char *verb)
{
    for (const char *const *common = spelling_common_verbs; *common; common++)
        if (command_verbs_are_synonyms(verb, *common))
            return TRUE;
    return FALSE;
}

static void append_ungrouped_verbs(GString *text, const Command *first)
{
    const char *noun = first->noun;
    g_string_append_c(text, '\n');
    for (const char *const *verb = spelling_common_verbs; *verb; verb++)
        if (!command_find(noun, NULL)) /* else the word would be that command's argument */
            append_verb(text, noun, *verb);

    for (const Command *c = first; g_strcmp0(c->noun, noun) == 0 && c->verb; c++)
        if (command_find(noun, NULL) || !is_common_verb(c->verb))
            append_verb(text, noun, c->verb);
}

static void append_verbs_of_noun(GString *text, const Command *first)
{
    const char *noun = first->noun;
    g_string_append_printf(text, "%susage: gantry %s VERB [ARGUMENTS]\n", text->len ? "\n" : "",
                           noun);
    if (!command_get_group(noun, 0))
        append_ungrouped_verbs(text, first);

    const CommandGroup *group;
    for (guint i = 0; (group = command_get_group(noun, i)); i++) {
        g_autoptr(GString) verbs = g_string_new(NULL);
        SPLIT_EACH (verb, group->verbs, " ")
            append_verb(verbs, noun, verb);
        if (verbs->len) /* a container has no CD drives */
            g_string_append_printf(text, "\n%s:\n%s", group->heading, verbs->str);
    }

    if (g_str_equal(noun, "image"))
        g_string_append(text, "\nAn image is what a guest is made from: a VM's disk (--image), "
                              "an ISO (--iso) or\na container's template (--template). rm "
                              "takes a name that 'image stored' lists.\n");
}

static void append_verbless_command(GString *text, const Command *command)
{
    g_autofree char *arguments = help_positional_synopsis(command);
    g_string_append_printf(text, "%susage: gantry %s%s%s\n\n", text->len ? "\n" : "",
                           command->noun, *arguments ? " " : "", arguments);
    append_term_and_explanation(text, "", 2, command->help);
}

char *help_for_noun(const char *noun)
{
    GString *text = g_string_new(NULL);
    const char *last = "";
    for (const Command *c = command_table(); c->noun; last = c->noun, c++) {
        if (strcmp(c->noun, last) == 0 || (noun ? strcmp(c->noun, noun) != 0 : c->type != NULL))
            continue;

        const Command *alone = command_find(c->noun, NULL);
        if (alone)
            append_verbless_command(text, alone);
        if (c->verb)
            append_verbs_of_noun(text, c);
    }
    return g_string_free(text, FALSE);
}

/* ---- a command ---- */

static char *name_to_metavar(const char *name)
{
    return g_strdelimit(g_ascii_strup(name, -1), "_", '-');
}

/* Value placeholders by parameter name, for when neither the type nor the kind of object
 * determines one. */
static const char *const value_names[][2] = {
    {"SECONDS", "timeout|^(delay|step|grace|ha_lease|since)$"},
    {"DAYS", "days"},
    {"MIB/S", "bandwidth"},
    {"ADDRESS", "^(address6?|gateway6?|link[01]|nameserver6?|dest|mailto|open)$"},
    {"ADDRESS", "^(allow_from|(routed_)?addresses|dns|portals)$"},
    {"TIME", "^(at|until|every)$"},
    {"USER", "^(run_as|admin)$"},
    {"VALUE", "^(by|live|what|aio)$"},
    {"BACKUP", "^only$"},
    {"NAME=VALUE", "^env$"},
    {"TEXT", "^(notes|description|comment|text|search)$"},
    {"URL", "^(url|ping)$"},
    {"TAG", "tags$"},
    {"DISK", "^(disks|exclude_disks|wipe|old)$"},
    {"DEVICE", "^boot$"},
    {"SETTING", "^(unset|revert|keep|stated|items)$"},
    {"GUEST", "^(guests|except|named)$"},
    {"NODE", "^(targets|beside|nodes)$"},
    {"NAME", "^(confirm|namespace|user|label|searchdomain|as|rename|unset_env)$"},
    {"TYPE", "^(cpu|ostype|vga|bios|machine)$"},
    {"MODE", "^(cache|bond|ha_shutdown)$"},
    {"WHEN", "^(notify|reboot|restart)$"},
    {"ACTION", "^then$"},
    {"FILE", "^(config|answers)$"},
    {"KEY=VALUE", "^(with|also|places|set)$"},
    {"JSON", "^params$"},
};

static char *value_placeholder(const WireParameter *p)
{
    WireNames names = wire_parameter_get_object_kind(p);
    if (p->type == WIRE_TYPE_BYTES)
        return g_strdup("SIZE");
    if (p->type == WIRE_TYPE_OBJECT)
        return g_strdup("FILE");
    if (g_strcmp0(p->unit, "days") == 0)
        return g_strdup("DAYS");
    for (size_t i = 0; i < G_N_ELEMENTS(value_names); i++)
        if (g_regex_match_simple(value_names[i][1], p->name, 0, 0))
            return g_strdup(value_names[i][0]);
    if (p->type == WIRE_TYPE_INTEGER && g_strcmp0(p->unit, "s") == 0)
        return g_strdup("SECONDS");
    if (p->type == WIRE_TYPE_INTEGER)
        return p->unit ? name_to_metavar(p->unit) : g_strdup("N");

    if (names != WIRE_NAMES_NOTHING && names <= WIRE_NAMES_FILE)
        return name_to_metavar(wire_object_kind_display_name(names));
    if (text_is_any(p->name, "from", "to"))
        return g_strdup(p->type == WIRE_TYPE_STRINGS ? "ADDRESS" : "FILE");

    const char *word = strrchr(p->name, '_');
    return name_to_metavar(word ? word + 1 : p->name);
}

char *help_format_value_placeholder(const WireParameter *parameter)
{
    g_autofree char *item = value_placeholder(parameter);
    return g_strconcat(item, parameter->type == WIRE_TYPE_STRINGS ? ",..." : "", NULL);
}

char *help_positional_synopsis(const Command *command)
{
    GString *text = g_string_new(NULL);
    for (const WireParameter *p = command->parameters; p->name; p++) {
        g_autofree char *name = name_to_metavar(p->name);
        gboolean many =
            p->type == WIRE_TYPE_STRINGS || (p->type == WIRE_TYPE_GUEST && command->several);
        if (arguments_is_positional(p))
            text_append_item(text, " ", "%s%s", name, many ? "..." : "");
    }

    if (command->optional) {
        g_autofree char *name =
            value_placeholder(wire_parameters_find(command->parameters, command->optional));
        text_append_item(text, " ", "[%s]", name);
    }
    return g_string_free(text, FALSE);
}

static void append_choices_with_separator(GString *text, const char *before, const char *words,
                                          const char *between)
{
    g_auto(GStrv) each = g_strsplit(words, "|", -1);
    g_autofree char *joined = g_strjoinv(between, each);
    g_string_append_printf(text, "%s%s", before, joined);
}

static const char *spell_default(const char *value)
{
    if (g_str_equal(value, "false"))
        return "no";
    return g_str_equal(value, "true") ? "yes" : value;
}

/* "ostype=win10|win11" becomes "for win10 and win11", but a switch's value needs its name. */
static void append_condition(GString *text, const char *condition)
{
    if (g_str_has_suffix(condition, "=no"))
        g_string_append_printf(text, " with --%s", condition);
    else
        append_choices_with_separator(text, " for ", strchr(condition, '=') + 1, " and ");
}

/* A condition on a parameter that the command lacks never holds. condition may be NULL. */
static gboolean has_condition_parameter(const Command *command, const char *condition)
{
    if (!condition)
        return FALSE;

    g_autofree char *name = g_strndup(condition, strcspn(condition, "="));
    return wire_parameters_find(command->parameters, name) != NULL;
}

char *help_for_parameter(const Command *command, const WireParameter *p)
{
    const char *stated = strstr(p->help, "; default: ");
    GString *text = g_string_new_len(p->help, stated ? stated - p->help : -1);
    if (p->type == WIRE_TYPE_GUEST && p->required && command->several)
        g_string_append(text, "; or tag:TAG or pool:POOL for all matching guests");
    if (p->choices)
        append_choices_with_separator(
            text, p->type == WIRE_TYPE_STRINGS ? "; any of " : "; one of ", p->choices, ", ");
    if (p->type == WIRE_TYPE_BOOLEAN && p->required)
        g_string_append(text, "; on or off");
    if (p->when && g_str_has_prefix(p->when, "kind="))
        append_choices_with_separator(text, "; only for ", strchr(p->when, '=') + 1, ", ");
    else if (p->when && g_str_has_prefix(p->when, "type=") && !command->type)
        g_string_append(text,
                        g_str_equal(p->when, "type=vm") ? "; VMs only" : "; containers only");

    /* A set command leaves omitted options unchanged, so it has no defaults. */
    gboolean fills = !p->required && !(command->verb && g_str_has_suffix(command->verb, "set"));
    if (stated)
        g_string_append(text, stated);
    else if (fills && p->initial)
        g_string_append_printf(text, "; default: %s", spell_default(p->initial));

    /* The other conditions are about a VM's system. */
    const gboolean applies =
        g_strcmp0(command->type, "ct") != 0 || g_strcmp0(p->when, "type=ct") == 0;
    if (fills && applies && has_condition_parameter(command, p->unless.when)) {
        gboolean beside = stated || p->initial;
        g_string_append_printf(text, "%s%s",
                               beside ? " (" : "; default: ", spell_default(p->unless.initial));
        append_condition(text, p->unless.when);
        g_string_append(text, beside ? ")" : "");
    }
    return g_string_free(text, FALSE);
}

static void append_parameter(GString *text, const Command *command, const WireParameter *p)
{
    g_autofree char *explanation = help_for_parameter(command, p);
    g_autofree char *value = help_format_value_placeholder(p),
                    *argument = name_to_metavar(p->name);
    g_autofree char *option = g_strdelimit(g_strdup(p->name), "_", '-');

    g_autoptr(GString) term = g_string_new("  ");
    if (arguments_get_short_option(p))
        g_string_append_printf(term, "-%c, ", arguments_get_short_option(p));
    if (arguments_is_positional(p))
        g_string_append(term, argument);
    else if (p->type == WIRE_TYPE_BOOLEAN)
        g_string_append_printf(term, "--%s%s", option,
                               g_strcmp0(p->initial, "true") == 0 ? "[=no]" : "");
    else
        g_string_append_printf(term, "--%s %s", option, value);

    append_term_and_explanation(text, term->str, OPTION_COLUMN, explanation);
}

/* Returns each parameter's heading: its form page, if it has one. */
static GPtrArray *get_help_heading_per_parameter(const Command *command)
{
    GPtrArray *headings = g_ptr_array_new_with_free_func(g_free);
    const char *page = OPTIONS;

    for (const WireParameter *p = command->parameters; p->name; p++) {
        page = p->page ? p->page : page;
        const char *heading = p->label ? page : OPTIONS;
        if (arguments_is_positional(p))
            heading = "Arguments";
        else if (g_str_equal(p->name, "yes") ||
                 (command->at_node && g_str_equal(p->name, "node")))
            heading = COMMON;
        g_ptr_array_add(headings, g_strdup(heading));
    }
    return headings;
}

static void append_parameter_group(GString *text, const Command *command,
                                   const GPtrArray *headings, const char *heading)
{
    gboolean begun = g_str_equal(heading, COMMON);
    for (guint i = 0; i < headings->len; i++) {
        if (!g_str_equal(headings->pdata[i], heading))
            continue;

        if (!begun)
            g_string_append_printf(text, "\n%s:\n", heading);
        begun = TRUE;
        append_parameter(text, command, &command->parameters[i]);
    }
}

char *help_for_command(const Command *command)
{
    const WireMethod *method = command_find_rpc_method(command);
    g_autofree char *name = command_name(command),
                    *arguments = help_positional_synopsis(command);
    g_autofree char *summary = g_strconcat(command->help, ".", NULL);
    g_autoptr(GPtrArray) headings = get_help_heading_per_parameter(command);
    g_auto(GStrv) examples = help_examples(command);

    GString *text = g_string_new(NULL);
    g_string_append_printf(text, "usage: gantry %s %s%s[OPTIONS]\n\n", name, arguments,
                           *arguments ? " " : "");
    *summary = g_ascii_toupper(*summary);
    append_term_and_explanation(text, "", 0, summary);
    if (method)
        g_string_append_printf(text, "Needs the role %s.\n", wire_role_name(method->role));

    append_parameter_group(text, command, headings, "Arguments");
    for (guint i = 0, first = 0; i < headings->len; i++)
        if (g_ptr_array_find_with_equal_func(headings, headings->pdata[i], g_str_equal,
                                             &first) &&
            first == i && !arguments_is_positional(&command->parameters[i]) &&
            !g_str_equal(headings->pdata[i], COMMON))
            append_parameter_group(text, command, headings, headings->pdata[i]);

    g_string_append(text, "\n" COMMON ":\n");
    append_parameter_group(text, command, headings, COMMON);
    if (command_can_detach(command))
        append_term_and_explanation(text, "  --no-wait", OPTION_COLUMN,
                                    "print the task's identifier, do not wait");
    append_term_and_explanation(text, "  --json", OPTION_COLUMN, "print the result as JSON");

    for (char **example = examples; *example; example++)
        g_string_append_printf(text, "%s  gantry %s\n",
                               example == examples ? "\nExample:\n" : "", *example);

    /* This is also what `gantry help NOUN` prints, if the noun alone is a command. */
    const Command *first = command_table();
    while (!g_str_equal(first->noun, command->noun))
        first++;
    if (!command->verb && first->verb)
        append_verbs_of_noun(text, first);
    return g_string_free(text, FALSE);
}
