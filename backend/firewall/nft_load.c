/* Changes the loaded rules to the desired ones in one transaction: see nft.h.
 *
 *  The record lists the loaded rules by part, and has a random stamp. Each family's table has
 *  the same stamp as a rule comment. The record is written before the transaction, so after a
 *  kill between the two the stamps differ, and the next load replaces everything.
 */
#include "backend/firewall/nft_private.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/program.h"
#include "backend/net/files.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORD_FILE  NFT_DIRECTORY "/loaded.json"
#define FLUSHED_FILE NFT_DIRECTORY "/flushed"

/* Beyond FEW chains, reading all counters at once is faster than reading each chain's. */
enum { NFT_SECONDS = 120, FEW = 16 };

#define RECORD(X) X(STRING, stamp) X(JSON, parts)
WIRE_STRUCT(Record, record_of, RECORD)

static gboolean run_nft(const char *option, const char *commands, GError **error)
{
    const char *const argv[] = {"nft", option, "/dev/stdin", NULL};
    return program_run_with_input(argv, commands, NFT_SECONDS, NULL, error);
}

gboolean nft_check_kernel_accepts_rule(NftFamily family, const char *hook, const char *rule,
                                       GError **error)
{
    g_autoptr(NftRules) rules = nft_rules_new();
    nft_add_line(nft_ensure_chain(rules, family, "probe", hook), "%s", rule);
    g_autofree char *commands = nft_rules_print(rules, error);
    return commands && run_nft("-cf", commands, error);
}

/* ---- the record of loaded rules ---- */

static gboolean family_has_chains_or_sets(const json_t *blocks, NftFamily family)
{
    JSON_MEMBERS (key, unused, blocks)
        if (nft_table_family_from_key(key) == family)
            return TRUE;
    return FALSE;
}

/* Returns a new object with the nftables chains and sets of all parts of `record`, plus a chain
 * for each family that holds the record's random stamp. */
static json_t *collect_all_chains_and_sets(const json_t *record)
{
    const Record saved = record_of(record);
    json_t *blocks = json_object();
    JSON_MEMBERS (name, part, saved.parts)
        (void)json_object_update(blocks, part);

    for (NftFamily family = 0; family < NFT_FAMILIES; family++) {
        g_autofree char *key = g_strconcat(nft_family_name(family), " " NFT_STAMP_CHAIN, NULL);
        g_autofree char *rule =
            g_strdup_printf("counter comment \"%s\"\n", WIRE_OR(saved, stamp, ""));
        if (family_has_chains_or_sets(blocks, family))
            json_object_set_new(blocks, key, nft_record_json(&(NftRecord){"chain", "", rule}));
    }
    return blocks;
}

static gboolean is_saved_ruleset_still_loaded(const json_t *record, const json_t *blocks)
{
    const Record saved = record_of(record);

    for (NftFamily family = 0; family < NFT_FAMILIES; family++) {
        if (!family_has_chains_or_sets(blocks, family))
            continue;
        g_autoptr(json_t) stamps = nft_read_counters(family, NFT_STAMP_CHAIN, NULL);
        if (!json_object_get(stamps, WIRE_OR(saved, stamp, "")))
            return FALSE;
    }
    return TRUE;
}

/* ---- building the transaction ---- */

static void append_nft_command_for_table(GString *out, const char *verb, NftFamily family)
{
    g_string_append_printf(out, "%s table %s " NFT_TABLE "\n", verb, nft_family_name(family));
}

/* A chain or set cannot be updated in place if its type or hook changes. */
static gboolean can_update_ruleset_in_place(const json_t *old, const json_t *blocks)
{
    JSON_MEMBERS (key, block, blocks) {
        const NftRecord before = nft_record(json_object_get(old, key)),
                        after = nft_record(block);
        if (before.json && (g_strcmp0(before.kind, after.kind) != 0 ||
                            g_strcmp0(before.head, after.head) != 0))
            return FALSE;
    }
    return TRUE;
}

static void print_changed_chain_and_set_bodies(GString *out, const json_t *changed)
{
    json_t *all[NFT_FAMILIES] = {NULL};
    for (NftFamily family = 0; json_object_size(changed) > FEW && family < NFT_FAMILIES;
         family++)
        all[family] = nft_read_counters(family, NULL, NULL);

    JSON_MEMBERS (key, block, changed) {
        const NftRecord record = nft_record(block);
        NftFamily family = nft_table_family_from_key(key);
        g_autoptr(json_t) counts = json_incref(all[family]);
        if (!counts && strstr(record.body, " comment \""))
            counts = nft_read_counters(family, nft_object_name_from_key(key), NULL);
        nft_print_rules_or_elements(out, key, record, counts);
    }

    for (NftFamily family = 0; family < NFT_FAMILIES; family++)
        json_decref(all[family]);
}

/* Obsolete chains, sets and maps are flushed first, and deleted last, once unreferenced. */
static void print_nft_update_commands(GString *out, const json_t *old, const json_t *blocks)
{
    g_autoptr(json_t) changed = json_object();

    JSON_MEMBERS (key, block, old)
        if (!json_equal(block, json_object_get(blocks, key)))
            nft_print_command(out, "flush", nft_record(block).kind, key, "\n");

    JSON_MEMBERS (key, block, blocks) {
        if (!json_object_get(old, key))
            nft_print_declaration(out, key, nft_record(block));
        if (!json_equal(block, json_object_get(old, key)))
            json_object_set(changed, key, block);
    }
    print_changed_chain_and_set_bodies(out, changed);

    JSON_MEMBERS (key, block, old)
        if (!json_object_get(blocks, key))
            nft_print_command(out, "delete", nft_record(block).kind, key, "\n");
}

static char *print_transaction(const json_t *old, const json_t *blocks, gboolean whole)
{
    GString *out = g_string_new(NULL);
    for (NftFamily family = 0; family < NFT_FAMILIES; family++) {
        g_autoptr(json_t) stamps =
            whole ? nft_read_counters(family, NFT_STAMP_CHAIN, NULL) : NULL;
        if (whole && (family_has_chains_or_sets(old, family) || json_object_size(stamps))) {
            append_nft_command_for_table(out, "add", family);
            append_nft_command_for_table(out, "delete", family);
        }
        if (family_has_chains_or_sets(blocks, family))
            append_nft_command_for_table(out, "add", family);
    }

    print_nft_update_commands(out, whole ? NULL : old, blocks);

    for (NftFamily family = 0; !whole && family < NFT_FAMILIES; family++)
        if (family_has_chains_or_sets(old, family) &&
            !family_has_chains_or_sets(blocks, family))
            append_nft_command_for_table(out, "delete", family);
    return g_string_free(out, FALSE);
}

/* Loads the nftables ruleset, replacing the chains and sets that `part` owns ("firewall",
 * "vnet"; NULL: none) with those in `records`. */
static gboolean load_nft_ruleset(const char *part, json_t *records, GError **error)
{
    if (json_object_size(records))
        (void)mkdir(NFT_DIRECTORY, 0700);
    g_auto(Descriptor) lock = lock_directory(NFT_DIRECTORY, LOCK_EX);
    if (lock < 0 && errno == ENOENT && !json_object_size(records))
        return TRUE;
    if (lock < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot lock " NFT_DIRECTORY);

    g_autoptr(json_t) before = net_state_file_read(RECORD_FILE),
                      old = collect_all_chains_and_sets(before);
    g_autoptr(json_t) parts = json_object();
    (void)json_object_update(parts, json_object_get(before, "parts"));
    if (json_object_size(records))
        json_object_set(parts, part, records);
    else if (part)
        (void)json_object_del(parts, part);

    gboolean intact = before && is_saved_ruleset_still_loaded(before, old);
    if (intact && json_equal(parts, record_of(before).parts))
        return TRUE;
    if (!before && !json_object_size(parts))
        return TRUE;

    g_autofree char *stamp = g_uuid_string_random();
    g_autoptr(json_t) after = record_of_json(&(Record){stamp, parts});
    g_autoptr(json_t) blocks = collect_all_chains_and_sets(after);
    g_autofree char *commands =
        print_transaction(old, blocks, !intact || !can_update_ruleset_in_place(old, blocks));

    if (json_object_size(parts) && !net_state_file_write(RECORD_FILE, after, error))
        return FALSE;
    if (!run_nft("-f", commands, error)) {
        (void)net_state_file_write(RECORD_FILE, before, NULL);
        return FALSE;
    }

    if (before && !intact)
        (void)io_replace_file(AT_FDCWD, FLUSHED_FILE, "", 0, 0600, FALSE);
    if (json_object_size(parts))
        return TRUE;
    return net_state_file_write(RECORD_FILE, NULL, error);
}

gboolean nft_load(const char *part, const NftRules *rules, GError **error)
{
    g_autoptr(json_t) records = nft_rules_to_json(rules, error);
    return records && load_nft_ruleset(part, records, error);
}

gboolean nft_repair(GError **error)
{
    return load_nft_ruleset(NULL, NULL, error);
}

gboolean nft_test_and_clear_repaired_flag(void)
{
    return unlink(FLUSHED_FILE) == 0;
}

char *nft_print_loaded_rules(const char *part)
{
    g_autoptr(json_t) record = json_load_file(RECORD_FILE, 0, NULL);
    return nft_chains_and_sets_to_script(json_object_get(record_of(record).parts, part));
}
