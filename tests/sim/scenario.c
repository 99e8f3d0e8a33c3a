/* scenario FILE...: reads scenarios (scenarios/README.md), prints what happens, and checks what
 * they expect. Exit status: 0, 1 when something else happened, 2 for a faulty file. */
#include "tests/sim/scenario.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MIB (G_GINT64_CONSTANT(1) << 20)

/* One command while it is run. */
typedef struct {
    Scenario *scenario;
    const char *file;
    guint line;
    char **words;  /* the arguments; those that have been read are empty */
    char *refusal; /* why the cluster refuses it */
    gboolean failed;
} Command;

G_GNUC_NORETURN static void reject(const Command *command, const char *what, const char *word)
{
    fprintf(stderr, "%s:%u: %s: %s\n", command->file, command->line, what, word);
    fflush(stdout);
    _Exit(2);
}

/* ---- arguments: each is read once, and stays valid ---- */

static const char *take(char **word, gsize from)
{
    const char *text = g_intern_string(*word + from);
    **word = '\0';
    return text;
}

/* The next one that is no option; NULL: there is none. */
static const char *next_word(const Command *command)
{
    for (char **word = command->words; *word; word++)
        if (**word && !strchr(*word, '='))
            return take(word, 0);
    return NULL;
}

static const char *word_of(const Command *command, const char *what)
{
    const char *word = next_word(command);
    if (!word)
        reject(command, "missing", what);
    return word;
}

static const char *option_of(const Command *command, const char *name)
{
    for (char **word = command->words; *word; word++)
        if (g_str_has_prefix(*word, name) && (*word)[strlen(name)] == '=')
            return take(word, strlen(name) + 1);
    return NULL;
}

/* Its index among the words, which have | between them. */
static guint choice_of(const Command *command, const char *word, const char *choices)
{
    g_auto(GStrv) all = g_strsplit(choices, "|", -1);
    for (guint i = 0; all[i]; i++)
        if (g_str_equal(all[i], word))
            return i;
    reject(command, word, choices);
}

static gboolean flag_of(const Command *command, const char *name, gboolean usual)
{
    const char *text = option_of(command, name);
    return text ? choice_of(command, text, "no|yes") == 1 : usual;
}

/* M and G multiply it. */
static double number_of(const Command *command, const char *text, double usual)
{
    char *end = NULL;
    if (!text)
        return usual;

    double value = g_ascii_strtod(text, &end);
    const gboolean is_number = end != text && value >= 0 && value < 1e15;
    const gboolean bad_unit = *end && (!strchr("MG", *end) || end[1] || value > 1e6);
    if (!is_number || bad_unit)
        reject(command, "no number", text);

    return value * (double)(*end == 'G' ? 1024 * MIB : *end == 'M' ? MIB : 1);
}

static guint count_of(const Command *command, const char *text, guint usual)
{
    double value = number_of(command, text, usual);
    if (value > G_MAXINT)
        reject(command, "too large", text);
    return (guint)value;
}

static guint node_named(const Command *command, const char *name)
{
    for (guint i = 0; i < command->scenario->count; i++)
        if (g_str_equal(command->scenario->nodes[i].name, name))
            return i;
    reject(command, "no such node", name);
}

static guint node_of(const Command *command)
{
    return node_named(command, word_of(command, "a node"));
}

static ScenarioGuest *guest_named(const Command *command, const char *name)
{
    ScenarioGuest *guest = scenario_guest(command->scenario, name);
    if (!guest)
        reject(command, "no such guest", name);
    return guest;
}

static ScenarioGuest *guest_of(const Command *command)
{
    return guest_named(command, word_of(command, "a guest"));
}

/* node1:2,node2. priorities may be NULL. */
static guint32 nodes_of(const Command *command, const char *text, int *priorities)
{
    g_auto(GStrv) items = g_strsplit(text ? text : "", ",", -1);
    guint32 nodes = 0;

    for (char **item = items; *item; item++) {
        int priority = 0;
        g_autofree char *name = placement_rule_parse_node(*item, &priority);
        guint node = node_named(command, name ? name : *item);
        nodes |= 1U << node;
        if (priorities)
            priorities[node] = priority;
    }
    return nodes;
}

/* 2, or 2@node1,node2 */
static void read_fault(const Command *command, const char *name, ScenarioFault *fault)
{
    const char *text = option_of(command, name);
    if (!text)
        return;
    g_auto(GStrv) halves = g_strsplit(text, "@", 2);
    fault->count = count_of(command, halves[0], 0);
    fault->nodes = halves[0] && halves[1] ? nodes_of(command, halves[1], NULL) : G_MAXUINT32;
}

/* ---- what there is ---- */

static void do_node(Command *command)
{
    Scenario *scenario = command->scenario;
    const char *name = word_of(command, "a name");
    if (scenario->count == PLACEMENT_NODES_MAX)
        reject(command, "too many nodes", name);
    scenario->nodes[scenario->count++] = (ScenarioNode){
        .name = g_strdup(name),
        .memory = (gint64)number_of(command, option_of(command, "memory"), 65536.0 * MIB),
        .cpus = number_of(command, option_of(command, "cpus"), 16),
        .on = TRUE,
        .linked = TRUE};
}

static void read_settings(const Command *command, ScenarioGuest *guest)
{
    const char *lacks = option_of(command, "not-on");
    gboolean was_ha = guest->ha;

    guest->memory =
        (gint64)number_of(command, option_of(command, "memory"), (double)guest->memory);
    guest->cpu = number_of(command, option_of(command, "cpu"), guest->cpu);
    guest->ha = flag_of(command, "ha", guest->ha);
    guest->wanted = guest->ha && !was_ha ? guest->runs : guest->wanted;
    guest->priority =
        (int)count_of(command, option_of(command, "priority"), (guint)guest->priority);
    guest->restarts = count_of(command, option_of(command, "restarts"), guest->restarts);
    guest->moves = count_of(command, option_of(command, "moves"), guest->moves);
    guest->lacks = lacks ? nodes_of(command, lacks, NULL) : guest->lacks;

    read_fault(command, "bad-starts", &guest->bad_starts);
    read_fault(command, "bad-migrations", &guest->bad_migrations);
}

static void do_guest(Command *command)
{
    const char *name = word_of(command, "a name");
    if (scenario_guest(command->scenario, name))
        reject(command, "there is such a guest already", name);

    ScenarioGuest *guest = g_new(ScenarioGuest, 1);
    *guest = (ScenarioGuest){.name = g_strdup(name),
                             .number = command->scenario->next_number++,
                             .memory = 1024 * MIB,
                             .drained_from = PLACEMENT_NONE,
                             .ha = TRUE,
                             .restarts = 1,
                             .moves = 1};
    g_ptr_array_add(command->scenario->guests, guest);

    guest->node = node_of(command);
    read_settings(command, guest);
    guest->wanted = flag_of(command, "running", TRUE);
    guest->runs = guest->wanted && !guest->ha && command->scenario->nodes[guest->node].on;
}

static void do_set(Command *command)
{
    read_settings(command, guest_of(command));
}

static void do_delete(Command *command)
{
    g_ptr_array_remove(command->scenario->guests, guest_of(command));
}

static void do_rule(Command *command)
{
    GPtrArray *rules = command->scenario->rules;
    ScenarioRule *rule = g_new0(ScenarioRule, 1);
    g_ptr_array_add(rules, rule);
    rule->rule.name = g_strdup(word_of(command, "a name"));

    const char *kind = word_of(command, "a kind");
    if (!placement_rule_kind_from_name(kind, &rule->rule.kind))
        reject(command, "no such kind of rule", kind);

    rule->guests = g_strsplit(word_of(command, "guests"), ",", -1);
    for (char **name = rule->guests; *name; name++)
        (void)guest_named(command, *name);
    if (placement_rule_kind_has_nodes(rule->rule.kind)) {
        rule->rule.nodes = nodes_of(command, word_of(command, "nodes"), rule->rule.priorities);
        rule->rule.failback = flag_of(command, "failback", TRUE);
    }

    command->refusal = scenario_check_rule(command->scenario, rule->rule.name);
    if (command->refusal)
        g_ptr_array_remove(rules, rule);
}

static void do_unrule(Command *command)
{
    GPtrArray *rules = command->scenario->rules;
    const char *name = word_of(command, "a rule");
    for (guint i = 0; i < rules->len; i++)
        if (g_str_equal(((const ScenarioRule *)rules->pdata[i])->rule.name, name)) {
            g_ptr_array_remove_index(rules, i);
            return;
        }

    reject(command, "no such rule", name);
}

static void do_policy(Command *command)
{
    command->scenario->policy =
        choice_of(command, word_of(command, "a policy"), "conditional|freeze|failover|migrate");
}

/* ---- what happens ---- */

static gboolean is_on(const Command *command)
{
    return choice_of(command, word_of(command, "on or off"), "off|on") == 1;
}

static void do_power(Command *command)
{
    guint node = node_of(command);
    scenario_power(command->scenario, node, is_on(command));
}

static void do_network(Command *command)
{
    guint node = node_of(command);
    command->scenario->nodes[node].linked = is_on(command);
}

static void do_shutdown(Command *command)
{
    scenario_shut_down(command->scenario, node_of(command), FALSE);
}

static void do_reboot(Command *command)
{
    scenario_shut_down(command->scenario, node_of(command), TRUE);
}

static void do_wait(Command *command)
{
    command->scenario->now += count_of(command, word_of(command, "minutes"), 0);
}

static void do_start(Command *command)
{
    ScenarioGuest *guest = guest_of(command);
    guest->wanted = TRUE;
    guest->failures = guest->moved = guest->tried = 0;
    guest->runs |= !guest->ha && command->scenario->nodes[guest->node].on;
}

static void do_stop(Command *command)
{
    ScenarioGuest *guest = guest_of(command);
    guest->wanted = guest->runs = FALSE;
}

static void do_crash(Command *command)
{
    guest_of(command)->runs = FALSE;
}

static void do_migrate(Command *command)
{
    ScenarioGuest *guest = guest_of(command);
    command->refusal = scenario_migrate(command->scenario, guest, node_of(command));
}

static void do_move(Command *command)
{
    const ScenarioGuest *guest = guest_of(command);
    command->refusal = scenario_move_group(command->scenario, guest, node_of(command));
}

static void do_drain(Command *command)
{
    command->refusal = scenario_drain(command->scenario, node_of(command), FALSE);
}

static void do_undrain(Command *command)
{
    command->refusal = scenario_undrain(command->scenario, node_of(command));
}

static void do_balance(Command *command)
{
    const char *by = option_of(command, "by");
    double tolerance = number_of(command, option_of(command, "tolerance"), 10) / 100;
    command->refusal = scenario_balance(command->scenario,
                                        by && choice_of(command, by, "memory|cpu"), tolerance);
}

static gboolean has_majority(Command *command)
{
    for (guint node = 0; node < command->scenario->count; node++)
        if (scenario_is_member(command->scenario, node))
            return TRUE;
    command->refusal = g_strdup("there is no majority");
    return FALSE;
}

static void do_freeze(Command *command)
{
    Scenario *scenario = command->scenario;
    guint minutes = count_of(command, next_word(command), 30);
    for (guint i = 0; i < scenario->guests->len; i++) {
        const ScenarioGuest *guest = scenario->guests->pdata[i];
        if (guest->ha && !scenario_is_member(scenario, guest->node)) {
            command->refusal =
                g_strdup_printf("%s is not seen", scenario->nodes[guest->node].name);
            return;
        }
    }

    scenario->frozen_until = scenario->now + minutes;
    scenario_settle(scenario); /* the command returns when all nodes have confirmed */
}

static void do_thaw(Command *command)
{
    if (command->scenario->now >= command->scenario->frozen_until)
        command->refusal = g_strdup("it is not frozen");
    else if (has_majority(command))
        command->scenario->frozen_until = 0;
}

/* ---- what is expected ---- */

G_GNUC_PRINTF(2, 3)
static void complain(Command *command, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    printf("%s:%u: FAILED: %s\n", command->file, command->line, text);
    command->failed = TRUE;
}

static void do_expect(Command *command)
{
    const ScenarioGuest *guest = guest_of(command);
    guint32 nodes = nodes_of(command, word_of(command, "nodes"), NULL);
    const char *wanted = next_word(command), *state = scenario_state(command->scenario, guest);
    if (!(nodes & 1U << guest->node) || !g_str_equal(state, wanted ? wanted : "running"))
        complain(command, "%s is %s on %s", guest->name, state,
                 command->scenario->nodes[guest->node].name);
}

static void do_migrations(Command *command)
{
    if (count_of(command, word_of(command, "a number"), 0) != command->scenario->migrations)
        complain(command, "there were %u migrations", command->scenario->migrations);
    command->scenario->migrations = 0;
}

/* ---- files ---- */

static const struct {
    const char *name;
    void (*run)(Command *command);
} commands[] = {
    {"node", do_node},         {"guest", do_guest},     {"set", do_set},
    {"delete", do_delete},     {"rule", do_rule},       {"unrule", do_unrule},
    {"policy", do_policy},     {"power", do_power},     {"network", do_network},
    {"shutdown", do_shutdown}, {"reboot", do_reboot},   {"wait", do_wait},
    {"start", do_start},       {"stop", do_stop},       {"crash", do_crash},
    {"migrate", do_migrate},   {"move", do_move},       {"drain", do_drain},
    {"undrain", do_undrain},   {"balance", do_balance}, {"freeze", do_freeze},
    {"thaw", do_thaw},         {"expect", do_expect},   {"migrations", do_migrations}};

/* "COMMAND ARGUMENTS", and after a ! the words of the refusal that is expected. */
static void run_command(Command *command, char *text)
{
    char *mark = strchr(text, '!');
    if (mark)
        *mark = '\0';
    g_auto(GStrv) words = command->words = g_strsplit_set(text, " \t", -1);
    const char *name = word_of(command, "a command"),
               *expected = mark ? g_strstrip(mark + 1) : NULL;

    gsize index = 0;
    while (index < G_N_ELEMENTS(commands) && !g_str_equal(commands[index].name, name))
        index++;
    if (index == G_N_ELEMENTS(commands))
        reject(command, "no such command", name);

    commands[index].run(command);
    for (char **word = words; *word; word++)
        if (**word)
            reject(command, "not understood", *word);

    g_autofree char *refusal = g_steal_pointer(&command->refusal);
    if (refusal)
        printf("  refused: %s\n", refusal);
    if (refusal ? !expected || !strstr(refusal, expected) : expected != NULL)
        complain(command, "%s was %srefused", name, refusal ? "" : "not ");
}

static void free_guest(gpointer data)
{
    g_free(((ScenarioGuest *)data)->name);
    g_free(data);
}

static void free_rule(gpointer data)
{
    ScenarioRule *rule = data;
    g_free(rule->rule.name);
    g_strfreev(rule->guests);
    g_free(rule);
}

static gboolean run_file(const char *file, const char *text)
{
    g_autoptr(GPtrArray) guests = g_ptr_array_new_with_free_func(free_guest);
    g_autoptr(GPtrArray) rules = g_ptr_array_new_with_free_func(free_rule);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    Scenario scenario = {.guests = guests, .rules = rules, .next_number = 100};
    Command command = {&scenario, file};

    for (char **line = lines; *line; line++) {
        command.line++;
        (*line)[strcspn(*line, "#")] = '\0';
        if (!*g_strstrip(*line))
            continue;

        g_auto(GStrv) parts = g_strsplit(*line, ";", -1);
        puts(*line);
        for (char **part = parts; *part; part++)
            run_command(&command, *part);
        scenario_settle(&scenario);
    }

    if (scenario.ran_twice)
        complain(&command, "a guest was given away while it ran");
    for (guint i = 0; i < guests->len; i++) {
        const ScenarioGuest *guest = guests->pdata[i];
        printf("= %s %s %s\n", guest->name, scenario.nodes[guest->node].name,
               scenario_state(&scenario, guest));
    }

    for (guint i = 0; i < scenario.count; i++)
        g_free(scenario.nodes[i].name);
    placement_rules_free(scenario.built);
    return !command.failed;
}

int main(int argc, char **argv)
{
    int status = argc > 1 ? 0 : 2;
    if (status)
        fprintf(stderr, "usage: scenario FILE...\n");

    for (int i = 1; i < argc; i++) {
        g_autofree char *text = NULL;
        g_autoptr(GError) error = NULL;
        if (!g_file_get_contents(argv[i], &text, NULL, &error)) {
            fprintf(stderr, "%s\n", error->message);
            return 2;
        }
        status = run_file(argv[i], text) ? status : 1;
    }
    return status;
}
