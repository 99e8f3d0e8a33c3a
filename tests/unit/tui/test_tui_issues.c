/* The list of issues, the sentences that their remedies and the palette use, and the firewall's
 * form. */
#include "backend/doctor/check.h"
#include "backend/doctor/problem.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"
#include "tui/app/action/command_line.h"
#include "tui/app/action/remedy.h"
#include "tui/app/form/firewall_form.h"
#include "tui/model/alarm_groups.h"
#include "tui/model/issues.h"
#include "tui/view/views.h"

#include <math.h>

#define GUEST(id, name, more)                                                                  \
    "{'kind':'guest','id':'" id "','name':'" name "','state':'running'" more "}"
#define ALARM(id, object, text)                                                                \
    "{'kind':'alarm','id':'" id "','severity':'error','since':5,'object':'" object             \
    "','text':'" text "'}"
#define TASK(id, state, time)                                                                  \
    "{'kind':'task','id':'" id "','method':'guest.start','name':'db','state':'" state          \
    "','error':'no disk','created':" time ",'ended':" time "}"

static json_t *parse(const char *text)
{
    g_autofree char *quoted = g_strdelimit(g_strdup(text), "'", '"');
    json_t *value = json_loads(quoted, 0, NULL);
    g_assert_nonnull(value);
    return value;
}

/* Replaces the node's objects, as after a reconnection. */
static void report(Model *model, guint node, const char *objects)
{
    g_autofree char *text = g_strdup_printf("{'watch':1,'seq':1,'ready':true,'objects':[{'kind'"
                                            ":'node','cluster':'lab','quorate':true},%s]}",
                                            objects);
    g_autoptr(json_t) delta = parse(text);
    model_begin_node_inventory_sync(model, node, 1);
    g_assert_cmpint(model_apply_inventory_delta(model, node, delta, NULL), ==, MODEL_APPLIED);
}

static Model *make_cluster(void)
{
    static const char *const names[] = {"node1", "node2", "node3"};
    Model *model = model_inventory_new();
    for (guint i = 0; i < G_N_ELEMENTS(names); i++) {
        model_node_apply_hello(model, model_add_cluster_node(model, names[i], NULL), names[i],
                               "0.5.0", WIRE_ROLE_ADMIN);
        model_node_set_connection_state(model, i, MODEL_CONNECTION_UP, NULL);
    }

    report(model, 0, GUEST("vm/100", "web1", ",'tags':['prod'],'cpu':50"));
    report(model, 1, GUEST("vm/101", "web2", ",'tags':['preprod']"));
    report(model, 2, GUEST("vm/102", "db", ",'tags':['prod']"));
    return model;
}

static void check_issues(const Model *model, IssueContext context, const char *expected)
{
    g_autoptr(json_t) issues = issues_collect(model, &context, NULL);
    g_autoptr(GString) text = g_string_new(NULL);
    JSON_EACH (issue, issues)
        g_string_append_printf(text, "%s|%s\n", wire_get_string(issue, "text", ""),
                               wire_get_string(issue, "command", ""));
    g_assert_cmpstr(text->str, ==, expected);
}

static void test_one_line_for_a_cause(void)
{
    g_autoptr(Model) model = make_cluster();
    check_issues(model, (IssueContext){0}, "");
    for (guint i = 0; i < 2; i++)
        report(model, i,
               ALARM("notify/ops", "ops",
                     "mail fails") ",{'kind':'task','id':'a','method':"
                                   "'notify.send','owner':'notifier','name':'ops','state':'"
                                   "failed','error':'no MTA','ended':9}");
    check_issues(model, (IssueContext){0}, "mail fails|gantry notify show ops\n");

    model_node_set_connection_state(model, 2, MODEL_CONNECTION_DOWN, "no route");
    report(model, 0, ALARM("cluster/node/node3", "node3", "node3 is not seen"));
    report(model, 1, ALARM("replica/101/node3", "vm/101", "no replication to node3"));
    check_issues(model, (IssueContext){0},
                 "node3 is lost, with 1 guest: db|gantry guest recover node3 --plan\n");
}

/* The minority's alarms blame the healthy nodes. */
static void test_isolated_node(void)
{
#define FAILOVER                                                                               \
    "{'kind':'task','id':'a','owner':'ha','outcome':'db "                                      \
    "started','state':'done','created':2e9}"
    g_autoptr(Model) model = make_cluster();
    report(model, 0, ALARM("cluster/node/node3", "node3", "node3 is not seen") "," FAILOVER);
    report(model, 1, ALARM("cluster/node/node3", "node3", "node3 is not seen"));
    report(model, 2, ALARM("cluster/quorum", "lab", "not quorate: start node1"));
    model_node_at(model, 2)->quorate = FALSE;
    check_issues(
        model, (IssueContext){0},
        "node3 is cut off from the cluster's majority: check its cluster network. node1: "
        "db started.|gantry cluster status\n");

    report(model, 2, ALARM("cluster/corosync", "node3", "corosync does not run on node3"));
    model_node_at(model, 2)->quorate = FALSE;
    check_issues(model, (IssueContext){0},
                 "corosync does not run on node3|gantry cluster restart --node node3\n");
}

static void test_ordered_downtime(void)
{
#define LOST "node3 is lost; no running guest is left there|gantry guest recover node3 --plan\n"
    static const struct {
        const char *title;
        int age; /* seconds */
        const char *expected;
    } cases[] = {{"Reboot node3", 30, "node3 is down as ordered: Reboot node3, by anna|\n"},
                 {"Reboot node3", 3600, LOST}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(Model) model = make_cluster();
        const double time = (double)(wire_now_unix_seconds() - cases[i].age);
        g_autofree char *task =
            g_strdup_printf("{'kind':'task','id':'a','method':'node.reboot','owner':'anna',"
                            "'state':'done','title':'%s','created':%.0f,'ended':%.0f}",
                            cases[i].title, time, time);
        report(model, 2, task);

        model_node_apply_hello(model, 2, "node3", "0.5.0", WIRE_ROLE_ADMIN);
        model_node_set_connection_state(model, 2, MODEL_CONNECTION_DOWN, "no route");
        report(model, 0, ALARM("cluster/node/node3", "node3", "node3 is not seen"));
        check_issues(model, (IssueContext){0}, cases[i].expected);
    }
}

static void test_codes_decide(void)
{
    g_autoptr(Model) model = make_cluster();
    const IssueContext context = {.visited = 1, .opened = 9};

    report(
        model, 0,
        "{'kind':'event','id':'a','time':5,'severity':'error','code':'task-failed','text':'x'},"
        "{'kind':'event','id':'b','time':6,'severity':'error','code':'other','text':'Could not "
        "y'},"
        "{'kind':'event','id':'c','time':7,'severity':'error','text':'Could not z'}");
    check_issues(model, context, "Earlier: Could not y|\n");

    model_node_set_connection_state(model, 2, MODEL_CONNECTION_DOWN, "no host firewall");
    check_issues(model, (IssueContext){0}, "node3 is unreachable: no host firewall|\n");
    model_node_at(model, 2)->silent_part = MODEL_SILENT_SSH;
    check_issues(model, (IssueContext){0},
                 "node3 is unreachable: no host firewall|gantry firewall ls node3\n");
}

/* Returns "NAME|CAUSE|FINDING" for each line. */
static char *describe_columns(const json_t *issues)
{
    GString *text = g_string_new(NULL);
    JSON_EACH (issue, issues)
        g_string_append_printf(text, "%s|%s|%s\n", wire_get_string(issue, "name", ""),
                               wire_get_string(issue, "cause", ""),
                               wire_get_string(issue, "finding", ""));
    return g_string_free(text, FALSE);
}

static void test_listed_problems(void)
{
#define OFFLINE(node)                                                                          \
    "{'key':'storage/nas','id':'storage-offline:nas@" node                                     \
    "','object':'nas','shared':'storage/nas'}"
    g_autoptr(Model) model = make_cluster();
    g_autoptr(json_t) first =
        parse("[" OFFLINE("node1") ",{'key':'full/local','id':'a','object':'local'}]");
    g_autoptr(json_t) second = parse("[" OFFLINE(
        "node2") ",{'key':'needs/read-only/nas','id':'b','object':'node2','guests':['vm/"
                 "101'],'causes':['storage-offline:nas@node2']}]");
    g_autoptr(json_t) third =
        parse("[7,{'key':'new','id':'c','object':'vm/102','cause':'odd','causes':['c']}]");
    json_t *lists[] = {first, second, third};
    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++)
        JSON_EACH (problem, lists[i])
            problem_complete(problem);

    g_autoptr(json_t) by_guest = json_object();
    g_autoptr(json_t) issues =
        issues_collect(model, &(IssueContext){.problems = lists}, by_guest);
    g_autofree char *lines = describe_columns(issues);
    g_assert_cmpstr(lines, ==,
                    "nas|storage unavailable|storage-offline:nas\ndb|odd|c\n"
                    "local@node1|storage nearly full|a\n");

    g_autofree char *own = describe_columns(
        issues_of_guest(by_guest, &model_find_guest_by_id(model, "vm/101")->base));
    g_assert_cmpstr(own, ==, "node2|cannot write|b\n");
    g_assert_null(issues_of_guest(by_guest, &model_find_guest_by_id(model, "vm/100")->base));
}

static void test_hung_agent(void)
{
    g_autoptr(Model) model = make_cluster();
    report(model, 0, ALARM("cluster/agent/node3", "node3", "x"));
    model_node_at(model, 2)->heard = 1;

    g_autoptr(json_t) issues = issues_collect(model, &(IssueContext){0}, NULL);
    g_autofree char *lines = describe_columns(issues);
    g_assert_cmpstr(lines, ==, "node3|agent does not answer|\n");
}

/* Returns the rows of problem.list that node1 has for a start that failed at time 1000. */
static json_t *list_failed_start(void)
{
    g_autoptr(json_t) task = parse(TASK("a", "failed", "1000"));
    wire_set_string(task, "node", "node1");
    wire_set_string(task, "title", "Start db");
    return json_pack("[o]", problem_from_task(task, 1000));
}

static void test_failed_tasks(void)
{
    const char *line = "Could not start db: no disk|gantry task log a\n";
    g_autoptr(Model) model = make_cluster();
    g_autoptr(json_t) seen = parse("{'a':true}"), listed = list_failed_start();
    json_t *const problems[] = {listed, NULL, NULL};

    report(model, 0, TASK("a", "failed", "1000"));
    check_issues(model, (IssueContext){.opened = 40000, .problems = problems}, line);
    check_issues(model, (IssueContext){.opened = 900, .problems = problems, .seen = seen}, "");

    g_autoptr(json_t) issues =
        issues_collect(model, &(IssueContext){.problems = problems}, NULL);
    g_assert_cmpstr(wire_get_string(json_array_get(issues, 0), "node", ""), ==, "node1");

    report(model, 1, TASK("b", "done", "1100"));
    check_issues(model, (IssueContext){.opened = 40000, .problems = problems}, "");
}

static void test_full_disk(void)
{
    g_autoptr(Model) model = make_cluster();
    report(model, 0,
           ALARM("local", "node1", "no space") "," ALARM("space//var", "/var", "/var is full"));
    check_issues(model, (IssueContext){0}, "/var is full|du -xh -d 2 /var | sort -h | tail\n");
}

#define STORAGE(used)                                                                          \
    "{'kind':'storage','id':'local','path':'/var/lib/images','total':100,'used':" used "}"
#define FULL(mount) "," ALARM("space/" mount, mount, "full")

static bool leads_to_storage(const char *objects, const char *key)
{
    g_autoptr(Model) model = make_cluster();
    report(model, 0, objects);
    const ModelObject *alarm = model_find_object(model, 0, OBJECT_ALARM, key);
    return alarm_find_full_storage(model, (const ModelAlarm *)alarm) != NULL;
}

static void test_storage_of_full_mount(void)
{
    g_assert_true(leads_to_storage(STORAGE("96") FULL("/"), "space//"));
    g_assert_true(leads_to_storage(STORAGE("96") FULL("/srv/bound"), "space//srv/bound"));
    g_assert_false(leads_to_storage(STORAGE("20") FULL("/"), "space//"));
    g_assert_false(leads_to_storage(STORAGE("96") FULL("/var") FULL("/boot"), "space//boot"));
}

static void test_dead_link(void)
{
    g_autoptr(Model) model = make_cluster();
    report(model, 0,
           ALARM("cluster/link/node2/1", "node2", "to node2") "," ALARM("cluster/link/node3/1",
                                                                        "node3", "to node3"));
    report(model, 1, ALARM("cluster/link/node1/1", "node1", "to node1"));
    check_issues(model, (IssueContext){0}, "to node1|gantry cluster status\n");

    report(model, 0, ALARM("cluster/link/node2/1", "node2", "to node2"));
    check_issues(model, (IssueContext){0}, "to node2|gantry cluster status\n");
}

static void test_reused_number(void)
{
    g_autoptr(Model) model = make_cluster();
    InventoryRef shown = {0};
    report(model, 0, GUEST("vm/100", "web1", ",'native':'a'"));
    shown = inventory_ref_from_object(&model_find_guest_by_id(model, "vm/100")->base);
    g_assert_nonnull(inventory_ref_resolve_same_identity(&shown, model));

    report(model, 0, GUEST("vm/100", "web1", ",'native':'b'"));
    g_assert_null(inventory_ref_resolve_same_identity(&shown, model));
}

static void test_reconnection(void)
{
    g_autoptr(Model) model = make_cluster();
    report(model, 0,
           GUEST("vm/100", "web1", "") ",{'kind':'event','id':'a','time':7,'text':'x'}");
    g_assert_true(isnan(model_find_guest_by_id(model, "vm/100")->cpu));
    report(model, 0, "{'kind':'event','id':'1','time':7.1,'text':'x'}");
    g_assert_cmpuint(model_get_objects_of_kind(model, OBJECT_EVENT)->len, ==, 1);
}

static void test_sentences(void)
{
    static const char *const cases[][2] = {
        {"snapshot tag:prod pre-patch", "guest.snapshot web1 db {'name':'pre-patch'}"},
        {"shutdown web", "guest.shutdown web1 web2 {}"},
        {"Shut down web2 102", "guest.shutdown web2 db {}"},
        {"poweroff", "guest.shutdown db {}"},
        {"restart all", "guest.reboot web1 web2 db {}"},
        {"reboot node2", "node.reboot node2 {}"},
        {"qm start 100", "guest.start web1 {}"},
        {"qm set 100 --memory 4096", "guest.configure web1 {'memory':4294967296}"},
        {"migrate node:node1 to node2", "guest.migrate web1 {'node':'node2'}"},
        {"tag web blue -red", "guest.tags web1 web2 {'tags':'blue -red'}"},
        {"create vm", "guest.create db {'type':'vm'}"},
        {"replica add", "replica.add db {}"},
        {"maintenance node3", "node.drain node3 {}"},
        {"gantry guest recover node3 --plan", "guest.recover node3 {}"},
        {"gantry guest set vm/100 nesting=no", "guest.configure web1 {'nesting':false}"},
        {"gantry backup run vm/101", "guest.backup web2 {}"},
        {"gantry schedule run night", "schedule.run {'name':'night'}"},
        {"gantry node restart libvirtd --node node2",
         "node.restart node2 {'service':'libvirtd'}"},
        {"gantry backup job-add n 02:30 --keep-daily 7",
         "backup.job.add db {'name':'n','when':'02:30','keep_daily':7}"},
        /* None of these may fall back to the selected guest. */
        {"shutdown wbe"},
        {"snapshot wbe"},
        {"stop tag:none"},
        {"stop tag:"},
        {"stop web1 wbe"},
        {"stop --bogus"},
        {"stop ''"},
        {"stop -"},
        {"stop '"},
        {"clone web copy"},
        {"migrate db node9"},
        {"gantry"},
        {""},
    };

    g_autoptr(Model) model = make_cluster();
    g_autoptr(GPtrArray) selected = g_ptr_array_new();
    g_ptr_array_add(selected, model_find_guest_by_id(model, "vm/102"));

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(CommandLine) sentence = command_line_parse(model, cases[i][0], selected);
        g_autoptr(GString) text = g_string_new(sentence ? sentence->action->name : NULL);
        g_autofree char *params = sentence ? json_dumps(sentence->params, JSON_COMPACT) : NULL;
        for (guint k = 0; sentence && k < sentence->targets->len; k++)
            g_string_append_printf(
                text, " %s", model_object_display_name(model, sentence->targets->pdata[k]));
        if (params)
            g_string_append_printf(text, " %s", g_strdelimit(params, "\"", '\''));

        if (g_strcmp0(sentence ? text->str : NULL, cases[i][1]) != 0)
            g_test_fail_printf("'%s' gives '%s'", cases[i][0], text->str);
    }
}

/* Returns "ACTION TARGETS PARAMS", a view's name, or "". */
static char *describe_remedy(const Model *model, const json_t *remedy,
                             const ModelObject *subject)
{
    g_autoptr(CommandLine) line = remedy_resolve(model, remedy, subject);
    if (!line)
        return g_strdup("");
    if (line->view)
        return g_strdup(line->view->name);

    GString *text = g_string_new(line->action->name);
    PTR_EACH (const ModelObject, target, line->targets)
        g_string_append_printf(text, " %s", model_object_display_name(model, target));
    g_autofree char *params = json_dumps(line->params, JSON_COMPACT);
    g_string_append_printf(text, " %s", g_strdelimit(params, "\"", '\''));
    return g_string_free(text, FALSE);
}

static void test_remedies(void)
{
    static const struct {
        const char *expected, *words[8];
    } cases[] = {
        {"guest.disk_move web1 {}", {"guest.disk_move"}},
        {"guest.configure db {'nesting':false}",
         {"guest.configure", "guest", "vm/102", "nesting", "no", "node", "node3"}},
        {"network.set br0 {'bridge-vlan-aware':true}",
         {"network.set", "network", "br0", "options", "bridge-vlan-aware=yes"}},
        {"guest.backup web1 {'format':'vzdump'}", {"backup.run", "format", "vzdump"}},
        {"node.time node2 {'servers':['a.org']}",
         {"node.time", "servers", "a.org", "node", "node2"}},
        {"node.drain node2 {}", {"node.drain", "node", "node2"}},
        {"storage.drain {'storage':'old'}", {"storage.drain", "storage", "old"}},
        {"tab.disks node1 {}", {"disk.list"}},
        {"replicas", {"replica.list"}},
        {"cluster.site_show {'site':'berlin'}", {"cluster.site_show", "site", "berlin"}},
        {"cluster.site_sync {'site':'berlin'}", {"cluster.site_sync", "site", "berlin"}},
        {"cluster.site_set {'site':'berlin'}", {"cluster.site_set", "site", "berlin"}},
        {"cluster.site_recover {'site':'berlin'}",
         {"cluster.site_recover", "site", "berlin", "plan", "yes"}},
        /* A value is never a pattern, and the subject never replaces an object that is gone. */
        {"", {"guest.start", "guest", "all"}},
        {"", {"guest.start", "guest", "web"}},
        {"", {"guest.start", "guest", "vm/999"}},
        {"", {"node.drain", "node", "node9"}},
    };
    g_autoptr(Model) model = make_cluster();
    report(model, 0, GUEST("vm/100", "web1", "") ",{'kind':'link','id':'br0'}");
    const ModelObject *subject = &model_find_guest_by_id(model, "vm/100")->base;

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) remedy = remedy_new(cases[i].words);
        g_autofree char *text = describe_remedy(model, remedy, subject);
        g_assert_cmpstr(text, ==, cases[i].expected);
    }
}

static void test_remedies_of_errors_run_nothing(void)
{
    g_autoptr(Model) model = make_cluster();
    const ModelObject *subject = &model_find_guest_by_id(model, "vm/100")->base;

    SPLIT_EACH (method, "guest.start guest.stop guest.delete schedule.run cluster.restart",
                " ") {
        g_autoptr(json_t) remedy = REMEDY(method);
        g_autoptr(CommandLine) of_alarm = remedy_resolve(model, remedy, subject);
        g_autoptr(CommandLine) of_error = remedy_resolve_for_error(model, remedy, subject);
        g_assert_nonnull(of_alarm);
        g_assert_null(of_error);
    }
}

/* Each check's call opens what its command does when it is typed. */
static void test_remedies_of_checks(void)
{
    g_autoptr(Model) model = make_cluster();

    for (ProblemType type = PROBLEM_NONE; type < PROBLEM_TYPE_COUNT; type++) {
        const ProblemKind *kind = problem_kind_get(type);
        if (!kind->call)
            continue;

        const bool of_guest =
            g_strv_contains(kind->call, "guest") || g_strv_contains(kind->call, "of");
        g_autoptr(json_t) findings = json_array();
        DoctorCheckup checkup = {.node = "node1", .kind = kind, .findings = findings};
        const json_t *finding =
            doctor_add_finding(&checkup, WARNING, of_guest ? "vm/100" : "node2", "text");
        g_autoptr(CommandLine) called =
            remedy_resolve(model, json_object_get(finding, REMEDY_MEMBER), NULL);
        g_test_message("%s", kind->code);
        g_assert_nonnull(called);

        g_autoptr(CommandLine) typed =
            command_line_parse(model, wire_get_string(finding, "command", ""), NULL);
        if (!typed)
            continue;
        g_assert_true(called->action == typed->action);
        g_assert_true(called->view == typed->view);
        g_assert_true(typed->view || json_equal(called->params, typed->params));
        g_assert_cmpmem(called->targets->pdata, called->targets->len * sizeof(gpointer),
                        typed->targets->pdata, typed->targets->len * sizeof(gpointer));
    }
}

/* A value stays one word of the doctor's command, and is never an option. */
static void test_planted_commands(void)
{
    g_autoptr(Model) model = make_cluster();

    report(model, 0, ALARM("schedule/a", "a --node node2", "x"));
    check_issues(model, (IssueContext){0}, "x|gantry schedule run 'a --node node2'\n");

    report(model, 0, ALARM("schedule/a", "-Hnode2", "x"));
    check_issues(model, (IssueContext){0}, "x|\n");
}

static void test_reworded_commands(void)
{
    static const char *const cases[][2] = {
        {"run 'gantry node undrain node2' first", "run ':undrain node2' first"},
        {"'gantry guest nic-set' or 'gantry rule ls'",
         "':change a network interface' or ':rules'"},
        {"'gantry volume delete local:a' deletes it", "':delete a volume' deletes it"},
        {"see 'gantry backup ls'", "see ':Backups'"},
        {"'gantry guest template gone --off' undoes it"},
        {"'gantry guest spec web1', or 'gantry "},
        {""},
    };
    g_autoptr(Model) model = make_cluster();
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = command_line_reword_for_palette(model, cases[i][0]);
        g_assert_cmpstr(text, ==, cases[i][cases[i][1] != NULL]);
    }
}

static void test_firewall_form(void)
{
    static const char *const cases[][2] = {
        {"{'macro':'HTTPS','source':'+office'}", "IN HTTPS(ACCEPT) -source +office"},
        {"{'direction':'OUT','action':'DROP','dport':'80, 443'}",
         "OUT DROP -p tcp -dport 80,443"},
        {"{'source':'a #b -dest c','proto':'udp'}", "IN ACCEPT -source a,?b,-dest,c -p udp"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) typed = parse(cases[i][0]),
                          read = firewall_form_parse_rule(cases[i][1]);
        firewall_form_compose_rule(typed);
        firewall_form_compose_rule(read);
        g_assert_cmpstr(wire_get_string(typed, "rule", NULL), ==, cases[i][1]);
        g_assert_cmpstr(wire_get_string(read, "rule", NULL), ==, cases[i][1]);
    }

    g_assert_null(firewall_form_parse_rule("GROUP servers"));
    g_assert_null(firewall_form_parse_rule("IN ACCEPT -p icmp -icmp-type echo-request"));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    actions_register();
    views_register();

    g_test_add_func("/tui-issues/one-line", test_one_line_for_a_cause);
    g_test_add_func("/tui-issues/isolated-node", test_isolated_node);
    g_test_add_func("/tui-issues/ordered-downtime", test_ordered_downtime);
    g_test_add_func("/tui-issues/listed", test_listed_problems);
    g_test_add_func("/tui-issues/planted-commands", test_planted_commands);
    g_test_add_func("/issues/codes", test_codes_decide);
    g_test_add_func("/remedies/resolved", test_remedies);
    g_test_add_func("/remedies/of-errors", test_remedies_of_errors_run_nothing);
    g_test_add_func("/remedies/of-checks", test_remedies_of_checks);
    g_test_add_func("/tui-issues/reworded", test_reworded_commands);
    g_test_add_func("/tui-issues/failed-tasks", test_failed_tasks);
    g_test_add_func("/tui-issues/full-disk", test_full_disk);
    g_test_add_func("/tui-issues/hung-agent", test_hung_agent);
    g_test_add_func("/tui-issues/reused-number", test_reused_number);
    g_test_add_func("/tui-issues/reconnection", test_reconnection);
    g_test_add_func("/tui-issues/firewall-form", test_firewall_form);
    g_test_add_func("/tui-issues/sentences", test_sentences);
    g_test_add_func("/issues/dead-link", test_dead_link);
    g_test_add_func("/issues/full-mount", test_storage_of_full_mount);
    return g_test_run();
}
