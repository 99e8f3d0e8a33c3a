/* The rows and texts made from the firewall's results, in which an absent member is not 0. */
#include "backend/wire/message.h"
#include "tui/model/firewall.h"

/* text: JSON with single quotes. */
static json_t *parse(const char *text)
{
    g_autofree char *quoted = g_strdelimit(g_strdup(text), "'", '"');
    json_t *json = json_loads(quoted, 0, NULL);
    g_assert_nonnull(json);
    return json;
}

static void assert_json(const json_t *got, const char *text)
{
    g_autoptr(json_t) wanted = parse(text);
    g_autofree char *a = json_dumps(got, JSON_SORT_KEYS);
    g_autofree char *b = json_dumps(wanted, JSON_SORT_KEYS);
    g_assert_cmpstr(a, ==, b);
}

static void test_hits(void)
{
    g_autoptr(json_t) listed =
        parse("{'digest':'a','rules':[{'hits':2},{},{}],'policies':[{'hits':1}]}");
    g_autoptr(json_t) same =
        parse("{'digest':'a','rules':[{'hits':3},{'hits':0},{}],'policies':[{'hits':4}]}");
    g_autoptr(json_t) other = parse("{'digest':'b','rules':[{'hits':100}]}");

    firewall_sum_hit_counts(listed, same);
    firewall_sum_hit_counts(listed, other);
    firewall_sum_hit_counts(listed, NULL);
    assert_json(listed,
                "{'digest':'a','rules':[{'hits':5},{'hits':0},{}],'policies':[{'hits':5}]}");
}

static void test_rule_rows(void)
{
    g_autoptr(json_t) listed = parse(
        "{'target':'t','digest':'d','rules':[{'rule':'A','enabled':false},"
        "{'rule':'B','enabled':true,'problem':'p'}],'policies':[{'rule':'C','note':'drops'}]}");
    g_autoptr(json_t) rows = json_array();

    firewall_add_rule_rows(listed, rows);
    assert_json(
        rows,
        "[{'rule':'A','enabled':false,'state':'off','shown':'A','target':'t','digest':'d'},"
        "{'rule':'B','enabled':true,'problem':'p','state':'broken','shown':'B','target':'t','"
        "digest':'d'},"
        "{'rule':'C','note':'drops','state':'on','shown':'C "
        "(drops)','target':'t','digest':'d'}]");
}

static void test_name_rows(void)
{
    g_autoptr(json_t) listed = parse(
        "{'aliases':[{'name':'a','address':'192.0.2.1'}],"
        "'ipsets':[{'name':'s','entries':[{'address':'a','excluded':true,'comment':'c'}]}],"
        "'groups':[{'name':'g','comment':'web','rules':2}]}");
    g_autoptr(json_t) rows = json_array();

    firewall_add_alias_ipset_group_rows(listed, rows);
    assert_json(
        rows, "[{'kind':'alias','name':'a','address':'192.0.2.1'},{'kind':'ipset','name':'s'},"
              "{'kind':'entry','name':'s','address':'!a','comment':'c'},"
              "{'kind':'group','name':'g','comment':'web'}]");
}

static void test_verdict(void)
{
    g_autoptr(json_t) checked = parse(
        "{'verdict':'DROP','target':'vm/100','pos':0,'rule':'IN DROP',"
        "'source':'192.0.2.1','dest':'192.0.2.2','steps':[{'at':'node/a','direction':'out',"
        "'verdict':'ACCEPT','target':'cluster','pos':null,'rule':'policy_out ACCEPT'}]}");

    g_autofree char *text = firewall_verdict_text(checked);
    g_assert_cmpstr(text, ==,
                    "DROP by rule 0 of vm/100: IN DROP\n"
                    "  from 192.0.2.1 to 192.0.2.2\n"
                    "  node/a out: ACCEPT, cluster: policy_out ACCEPT\n");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/firewall/hits", test_hits);
    g_test_add_func("/firewall/rule-rows", test_rule_rows);
    g_test_add_func("/firewall/name-rows", test_name_rows);
    g_test_add_func("/firewall/verdict", test_verdict);
    return g_test_run();
}
