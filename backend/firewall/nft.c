#include "backend/firewall/nft_private.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <string.h>

#define NAME_CHARACTERS G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-."

enum { NAME_MAX_BYTES = 200 };

struct NftBlock {
    NftRules *rules;
    const char *key, *kind, *head;
    GString *body;
};

struct NftRules {
    GPtrArray *blocks;
    GHashTable *by_key;
    GStringChunk *texts;
    GError *refusal; /* the first error */
};

static void nft_block_free(gpointer data)
{
    NftBlock *block = data;
    g_string_free(block->body, TRUE);
    g_free(block);
}

NftRules *nft_rules_new(void)
{
    NftRules *rules = g_new(NftRules, 1);
    *rules = (NftRules){g_ptr_array_new_with_free_func(nft_block_free),
                        g_hash_table_new(g_str_hash, g_str_equal), g_string_chunk_new(4096)};
    return rules;
}

void nft_rules_free(NftRules *rules)
{
    if (!rules)
        return;

    g_ptr_array_unref(rules->blocks);
    g_hash_table_unref(rules->by_key);
    g_string_chunk_free(rules->texts);
    g_clear_error(&rules->refusal);
    g_free(rules);
}

/* Records the first invalid value as an error. Returns a placeholder that never reaches nft. */
static const char *record_invalid_value_error(NftRules *rules, const char *text,
                                              const char *what)
{
    g_autofree char *shown = g_strescape(text ? text : "", NULL);
    if (!rules->refusal)
        wire_error_set(&rules->refusal, WIRE_ERROR_PARAMS,
                       "'%s' is not %s that nftables accepts", shown, what);
    return "";
}

/* ---- blocks ---- */

const char *nft_family_name(NftFamily family)
{
    return family == NFT_BRIDGE ? "bridge" : "inet";
}

NftFamily nft_table_family_from_key(const char *key)
{
    return g_str_has_prefix(key, "bridge ") ? NFT_BRIDGE : NFT_INET;
}

const char *nft_object_name_from_key(const char *key)
{
    const char *blank = strchr(key, ' ');
    return blank ? blank + 1 : key;
}

static gboolean is_valid_nft_name(const char *text, size_t max)
{
    return text && *text && strlen(text) <= max && !text[strspn(text, NAME_CHARACTERS)];
}

static NftBlock *ensure_chain_or_set(NftRules *rules, NftFamily family, const char *kind,
                                     const char *name, const char *head)
{
    g_autofree char *key = g_strconcat(nft_family_name(family), " ", name, NULL);
    NftBlock *block = g_hash_table_lookup(rules->by_key, key);
    if (block)
        return block;

    if (!is_valid_nft_name(name, NAME_MAX_BYTES) || !g_ascii_isalpha(*name))
        (void)record_invalid_value_error(rules, name, "a name");

    block = g_new(NftBlock, 1);
    *block = (NftBlock){rules, g_string_chunk_insert(rules->texts, key), kind,
                        g_string_chunk_insert_const(rules->texts, head ? head : ""),
                        g_string_new(NULL)};
    g_ptr_array_add(rules->blocks, block);
    g_hash_table_insert(rules->by_key, (gpointer)(gintptr)block->key, block);
    return block;
}

NftBlock *nft_ensure_chain(NftRules *rules, NftFamily family, const char *name,
                           const char *hook)
{
    return ensure_chain_or_set(rules, family, "chain", name, hook);
}

NftBlock *nft_ensure_set(NftRules *rules, NftFamily family, const char *name, const char *type)
{
    return ensure_chain_or_set(rules, family, "set", name, type);
}

NftBlock *nft_ensure_map(NftRules *rules, NftFamily family, const char *name, const char *type)
{
    return ensure_chain_or_set(rules, family, "map", name, type);
}

gboolean nft_has_chain_or_set(const NftRules *rules, NftFamily family, const char *name)
{
    g_autofree char *key = g_strconcat(nft_family_name(family), " ", name, NULL);
    return g_hash_table_contains(rules->by_key, key);
}

void nft_add_line(NftBlock *block, const char *format, ...)
{
    g_autofree char *line = TEXT_FROM_ARGUMENTS(format);
    /* Last injection check: these characters would end the statement or expand a variable. */
    if (strpbrk(line, "\n\r;#\\$"))
        (void)record_invalid_value_error(block->rules, line, "a rule");
    g_string_append_c(g_string_append(block->body, line), '\n');
}

/* ---- values ---- */

const char *nft_format_address(NftRules *rules, const char *text)
{
    int family;
    guint8 bytes[16];
    guint prefix;
    char plain[INET6_ADDRSTRLEN];
    if (!text || !net_address_parse(text, &family, bytes, &prefix) ||
        !inet_ntop(family, bytes, plain, sizeof plain))
        return record_invalid_value_error(rules, text, "an address");

    g_autofree char *value =
        strchr(text, '/') ? g_strdup_printf("%s/%u", plain, prefix) : g_strdup(plain);
    return g_string_chunk_insert(rules->texts, value);
}

const char *nft_format_interface(NftRules *rules, const char *name)
{
    if (!is_valid_nft_name(name, IFNAMSIZ - 1))
        return record_invalid_value_error(rules, name, "an interface's name");
    g_autofree char *value = g_strdup_printf("\"%s\"", name);
    return g_string_chunk_insert(rules->texts, value);
}

const char *nft_format_mac(NftRules *rules, const char *text)
{
    gboolean ok = text && strlen(text) == 17;
    for (size_t i = 0; ok && text[i]; i++)
        ok = i % 3 == 2 ? text[i] == ':' : g_ascii_isxdigit(text[i]);
    return ok ? g_string_chunk_insert(rules->texts, text)
              : record_invalid_value_error(rules, text, "a MAC address");
}

/* ---- output in nft's syntax ---- */

json_t *nft_rules_to_json(const NftRules *rules, GError **error)
{
    if (rules->refusal)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "%s", rules->refusal->message);
    json_t *records = json_object();
    PTR_EACH (const NftBlock, block, rules->blocks)
        json_object_set_new(
            records, block->key,
            nft_record_json(&(NftRecord){block->kind, block->head, block->body->str}));
    return records;
}

void nft_print_command(GString *out, const char *verb, const char *kind, const char *key,
                       const char *suffix)
{
    g_string_append_printf(out, "%s %s %s " NFT_TABLE " %s%s", verb, kind,
                           nft_family_name(nft_table_family_from_key(key)),
                           nft_object_name_from_key(key), suffix);
}

void nft_print_declaration(GString *out, const char *key, NftRecord record)
{
    nft_print_command(out, "add", record.kind, key, "");
    if (*record.head)
        g_string_append_printf(out, " { %s; }", record.head);
    g_string_append_c(out, '\n');
}

static void print_nft_rule(GString *out, char *rule, json_t *counts)
{
    const char *comment = counts ? strstr(rule, " comment \"") : NULL;
    char *counter = comment ? strstr(rule, "counter ") : NULL;
    if (counter) {
        comment += strlen(" comment \"");
        g_autofree char *key = g_strndup(comment, strcspn(comment, "\""));
        g_string_append_len(out, rule, counter - rule);
        g_string_append_printf(out, "counter packets %" G_GINT64_FORMAT " bytes 0",
                               wire_get_integer(counts, key, 0));
        (void)json_object_del(counts, key);
        rule = counter + strlen("counter");
    }

    g_string_append_c(g_string_append(out, rule), '\n');
}

void nft_print_rules_or_elements(GString *out, const char *key, NftRecord record,
                                 json_t *counts)
{
    g_autofree char *body = g_strdup(record.body);
    if (*body && !g_str_equal(record.kind, "chain")) {
        nft_print_command(out, "add", "element", key, " ");
        g_string_append_printf(out, "{ %s }\n", g_strdelimit(g_strchomp(body), "\n", ','));
        return;
    }

    for (char *rule = body, *end; (end = strchr(rule, '\n')); rule = end + 1) {
        *end = '\0';
        nft_print_command(out, "add", "rule", key, " ");
        print_nft_rule(out, rule, counts);
    }
}

char *nft_rules_print(const NftRules *rules, GError **error)
{
    g_autoptr(json_t) records = nft_rules_to_json(rules, error);
    return records ? nft_chains_and_sets_to_script(records) : NULL;
}

char *nft_chains_and_sets_to_script(const json_t *records)
{
    GString *out = g_string_new(NULL);
    gboolean added[NFT_FAMILIES] = {FALSE};

    JSON_MEMBERS (key, value, records) {
        NftFamily family = nft_table_family_from_key(key);
        if (!added[family])
            g_string_append_printf(out, "add table %s " NFT_TABLE "\n",
                                   nft_family_name(family));
        added[family] = TRUE;
        nft_print_declaration(out, key, nft_record(value));
    }

    JSON_MEMBERS (key, value, records)
        nft_print_rules_or_elements(out, key, nft_record(value), NULL);
    return g_string_free(out, FALSE);
}
