/* The doctor's judgement of facts that a lab cannot have, and the joining of several nodes. */
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/doctor/doctor.h"
#include "backend/doctor/kinds.h"
#include "backend/wire/message.h"
#include "tui/model/findings.h"

#include <string.h>

/* JSON with ' for ". */
static json_t *parse(const char *text)
{
    g_autofree char *json = g_strdelimit(g_strdup(text), "'", '"');
    json_t *value = json_loads(json, 0, NULL);
    g_assert_nonnull(value);
    return value;
}

/* Takes the answers so far, or NULL. */
static json_t *with_node(json_t *answers, const char *node, const char *text,
                         const char *accepted)
{
    g_autoptr(json_t) facts = parse(text);
    json_object_update_new(facts, json_pack("{s:s,s:i}", "name", node, "now", 100 * 86400));
    answers = answers ? answers : json_array();
    json_array_append_new(answers, json_pack("{s:s,s:s,s:o,s:o}", "node", node, "cluster", "c",
                                             "findings", doctor_evaluate(facts), "accepted",
                                             parse(accepted)));
    return answers;
}

/* Takes the answers. Each finding's member, with blanks between; a ~ marks the accepted. */
static void expect(json_t *answers, const char *member, const char *expected)
{
    g_autoptr(json_t) findings = findings_merge(answers);
    g_autoptr(GString) found = g_string_new(NULL);
    JSON_EACH (finding, findings)
        g_string_append_printf(found, "%s%s%s", found->len ? " " : "",
                               json_is_null(json_object_get(finding, "accepted")) ? "" : "~",
                               wire_get_string(finding, member, "-"));
    g_assert_cmpstr(found->str, ==, expected);
    json_decref(answers);
}

#define WEB "'guests':[{'id':'vm/1','name':'web','type':'vm','state':'running'}],"
#define BACKUP                                                                                 \
    "'backups':{'backups':[{'guest':'vm/1','name':'web','state':'good','time':7776000}]}"

#define LOOPBACK "'address':{'name':'a','loopback':'127.0.1.1'}"

static void test_checks(void)
{
    static const char *const cases[][3] = {
        {"{}", "id", ""},
        {"{'kvm':{'reason':null},'clock':{'synchronised':true}}", "id", ""},
        {"{'host':{},'keys':[{'user':9,'limit':'k','used':179,'quota':200}]}", "id", ""},
        {"{'host':{'k':'low'},'keys':[{'user':9,'limit':'k','used':180,'quota':200}]}", "id",
         "host-setting:k@a key-quota:k@a"},
        {"{'kvm':{'reason':'off'}}", "id", "no-kvm@a"},
        {"{'clock':{'synchronised':false}}", "command", "apt install chrony"},
        {"{'clock':{'synchronised':false,'source':'timesyncd'}}", "remedy",
         "configure timesyncd with a reachable time server"},
        {"{'updates':{'security':2,'reboot_needed':true}}", "id",
         "security-updates@a reboot@a"},
        {"{'cluster':{'nodes':[{'name':'a','agent':'0.10.0'},{'name':'b','agent':'0.9.0'},"
         "{'name':'c','agent':'0.10.0'}]}}",
         "text", "b runs Gantry 0.9.0, and a runs 0.10.0"},
        {"{'cluster':{'nodes':[{'agent':'1'},{'agent':'1'}],'device':{}}}", "id", ""},
        {"{" LOOPBACK "}", "id", ""},
        {"{" LOOPBACK ",'cluster':{'nodes':[{'name':'a','addresses':['10.0.0.1']}]}}", "id",
         ""},
        {"{" LOOPBACK ",'cluster':{'nodes':[{'name':'a','addresses':[null,'a.example']}]},"
         "'links':[{'addresses':['10.0.0.1/24']}]}",
         "command", "sed -i 's/^127[.]0[.]1[.]1\\b/10.0.0.1/' /etc/hosts"},
        {"{'node':{'root_total':100,'root_used':98}}", "id", "space:/@a"},
        {"{'node':{'filesystems':[{'path':'/mnt/a b;','silent':9}]}}", "command",
         "umount -fl '/mnt/a b;'"},
        {"{'node':{'filesystems':[{'path':'/{node} $','silent':9}]}}", "id",
         "hung-mount:/_node___@a"},
        {"{" WEB "'jobs':{'jobs':[{}]}," BACKUP "}", "text",
         "vm/1 web was last backed up 10 days ago"},
        {"{" WEB "'jobs':{'jobs':[{'last':7776000,'next':8380800}]}," BACKUP "}", "id", ""},
        {"{'guests':[{'id':'vm/1','name':'web','state':'crashed'}]}", "id", "crashed:vm/1/web"},
        {"{'ha':{'guests':[{}]},'losses':{'nodes':[{'node':'a','borne':'no'}]}}", "id",
         "ha-capacity@a"},
        {"{'alarms':[{'id':'later/x','text':'t'},{'id':'later/y','text':'u'}]}", "id",
         "alarm:later/x@a alarm:later/y@a"},
        {"{'alarms':[{'id':'disk/sda','object':'a'},{'id':'disk-pool/zfs/tank','object':'a'}]}",
         "id", "disk:sda@a pool:zfs/tank@a"},
        {"{'node':{'filesystems':[{'path':'/x','type':'ext4','total':9},"
         "{'path':'/y','type':'ext4','total':9}]},"
         "'storages':[{'id':'x','path':'/x','filesystem':'ext4','total':9},"
         "{'id':'y','path':'/y/s','filesystem':'ext4','total':9}],"
         "'alarms':[{'id':'space//x','object':'/x'},{'id':'full/x','object':'x'},"
         "{'id':'full/y','object':'y'}]}",
         "id", "space:/x@a storage-full:y@a"},
        {"{'alarms':[{'id':'left-off','remedy_call':{'method':'guest.start',"
         "'params':{'guest':['ct/1','vm/2']}}}]}",
         "command", "gantry guest start ct/1 vm/2"},
        {"{'alarms':[{'id':'oom/ct/1','remedy_call':{'method':'guest.configure',"
         "'params':{'guest':'ct/1','memory':67108864}}}]}",
         "command", "gantry guest set ct/1 --memory 64M"},
        {"{'alarms':[{'id':'frozen/ct/1','object':'ct/1'}]}", "command",
         "gantry guest resume ct/1"},
        {"{'alarms':[{'id':'frozen/ct/1','object':'ct/1'}]}", "remedy", "resume it"},
        {"{'alarms':[{'id':'path/link/1','object':'b'}]}", "id", "path:link/1@a"},
        {"{" WEB "'failed':{'jobs':'no store'}}", "text",
         "a could not check no-backup, old-backup: no store"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++)
        expect(with_node(NULL, "a", cases[i][0], "[]"), cases[i][1], cases[i][2]);
}

#define DOWN "{'id':'cluster/node/c','object':'c','severity':'error'}"
#define ZFS                                                                                    \
    "{'programs':{'zfs':'zfsutils-linux'},'storages':[{'id':'tank','type':'zfs'}],"            \
    "'alarms':[{'id':'storage/tank','object':'tank','severity':'error'}]}"

static void test_once(void)
{
    json_t *answers = with_node(NULL, "a", "{'alarms':[" DOWN "]}", "[]");
    g_autoptr(GError) error = NULL;
    wire_error_set(&error, WIRE_ERROR_UNREACHABLE, "no route");
    json_array_append_new(answers, findings_from_node_error("c", error));
    expect(with_node(answers, "b", "{'alarms':[" DOWN "]}", "[]"), "id", "node-down:c");

    answers = with_node(NULL, "a", "{'alarms':[" DOWN "]}", "[]");
    expect(with_node(answers, "c",
                     "{'units':['corosync.service'],'alarms':[{'id':'cluster/corosync'}]}",
                     "[]"),
           "id", "corosync@c");
    expect(with_node(NULL, "a", ZFS, "[]"), "id", "package:zfsutils-linux@a");

    static const char full[] =
        "{'storages':[{'id':'nas','shared':true},{'id':'own'}],'alarms':["
        "{'id':'full/nas','object':'nas'},{'id':'full/own','object':'own'}]}";
    expect(with_node(with_node(NULL, "a", full, "[]"), "b", full, "[]"), "id",
           "storage-full:nas storage-full:own@a storage-full:own@b");
}

static void test_accepted(void)
{
    expect(with_node(NULL, "a", "{'units':['x','y']}", "[{'finding':'unit:x@a'}]"), "id",
           "~unit:x@a unit:y@a");
    expect(with_node(NULL, "a", "{'units':['x','y']}", "[{'finding':'unit'}]"), "id",
           "~unit:x@a ~unit:y@a");
    /* A warning that has become an error counts again. */
    expect(with_node(NULL, "a", "{'node':{'root_total':100,'root_used':98}}",
                     "[{'finding':'space','severity':'warning'}]"),
           "id", "space:/@a");
    /* An accepted cause hides nothing. */
    expect(with_node(NULL, "a", ZFS, "[{'finding':'package','severity':'error'}]"), "id",
           "storage-offline:tank@a ~package:zfsutils-linux@a");
}

static void test_kinds(void)
{
    for (ProblemType type = PROBLEM_NONE + 1; type < PROBLEM_TYPE_COUNT; type++) {
        const ProblemKind *kind = problem_kind_get(type);
        g_assert_cmpstr(kind->code, !=, "alarm");
        g_assert_cmpuint(strlen(kind->cause), <=, 28);
        if (!kind->key)
            continue;

        /* No earlier row takes its keys. */
        g_autofree char *key = problem_format_key(type, "ct/1");
        g_autofree char *subject = NULL;
        g_assert_cmpint(problem_parse_key(key, &subject), ==, type);
        g_assert_cmpstr(subject, ==, strchr(kind->key, '*') ? "ct/1" : NULL);
    }
}

/* Each kind that 0.5.0 called "alarm", by each name under which it could be accepted. */
static void test_stored_acceptances(void)
{
    for (ProblemType type = PROBLEM_NONE + 1; type < PROBLEM_TYPE_COUNT; type++) {
        const ProblemKind *kind = problem_kind_get(type);
        if (!kind->was_alarm)
            continue;

        g_autofree char *key = problem_format_key(type, "s:x");
        g_autofree char *facts = g_strdup_printf("{'alarms':[{'id':'%s'}]}", key);
        g_autofree char *covered = g_strconcat("~", kind->code, NULL);
        g_strdelimit(key, ":", '_');
        g_autofree char *names = g_strdup_printf("alarm alarm:%s alarm:%s@a", key, key);
        SPLIT_EACH (name, names, " ") {
            g_autofree char *accepted = g_strdup_printf("[{'finding':'%s'}]", name);
            expect(with_node(NULL, "a", facts, accepted), "check", covered);
        }

        g_autofree char *elsewhere = g_strdup_printf("[{'finding':'alarm:%s@b'}]", key);
        expect(with_node(NULL, "a", facts, elsewhere), "check", kind->code);
    }

    expect(with_node(NULL, "a", "{'alarms':[{'id':'ha'}]}", "[{'finding':'alarm'}]"), "id",
           "ha-node@a");
}

/* Node b answers as 0.5.0 does. */
static void test_accepted_in_mixed_cluster(void)
{
    json_t *answers = with_node(NULL, "a", "{'alarms':[{'id':'san/x'},{'id':'san/y'}]}",
                                "[{'finding':'alarm:san/x'}]");
    json_array_append_new(answers, parse("{'node':'b','cluster':'c','accepted':[],'findings':"
                                         "[{'id':'alarm:san/x@b','check':'alarm'}]}"));
    expect(answers, "id", "~san-paths:x@a san-paths:y@a ~alarm:san/x@b");
}

static void test_apart(void)
{
    json_t *answers = with_node(NULL, "a", "{'recipients':{}}", "[{'finding':'no-recipient'}]");
    with_node(answers, "b", "{'recipients':{}}", "[]");
    json_object_del(json_array_get(answers, 1), "cluster");
    expect(answers, "id", "~no-recipient no-recipient");
}

#define JOB_FAILED(text) "{'alarms':[{'id':'schedule/x','object':'x','text':'" text "'}]}"

static void test_fold_nodes(void)
{
    g_autoptr(json_t) answers = with_node(NULL, "a", JOB_FAILED("no hook"), "[]");
    with_node(answers, "b", JOB_FAILED("full"), "[]");
    with_node(answers, "c", JOB_FAILED("no hook"), "[]");

    g_autoptr(json_t) findings = findings_merge(answers);
    g_autoptr(json_t) rows = findings_fold_nodes(findings);
    g_assert_cmpuint(json_array_size(rows), ==, 2);
    g_assert_cmpstr(wire_get_string(json_array_get(rows, 0), "text", ""), ==,
                    "no hook; also on c");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/doctor/checks", test_checks);
    g_test_add_func("/doctor/once", test_once);
    g_test_add_func("/doctor/accepted", test_accepted);
    g_test_add_func("/doctor/kinds", test_kinds);
    g_test_add_func("/doctor/stored-acceptances", test_stored_acceptances);
    g_test_add_func("/doctor/mixed-cluster", test_accepted_in_mixed_cluster);
    g_test_add_func("/doctor/apart", test_apart);
    g_test_add_func("/doctor/fold-nodes", test_fold_nodes);
    return g_test_run();
}
