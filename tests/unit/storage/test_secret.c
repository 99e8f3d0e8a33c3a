/* Secrets of storages, as the nodes of a cluster pass them on. */
#include "backend/base/error.h"
#include "backend/storage/secret.h"
#include "backend/wire/message.h"

#include <glib/gstdio.h>
#include <string.h>

static const char *const members[] = {"a", "b", "c", NULL};

static SecretKey *key_new(void)
{
    g_autofree char *directory = g_dir_make_tmp("gantry-secret-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "key", NULL);
    g_autoptr(SecretKey) made = secret_key_load(path, NULL);
    SecretKey *read = secret_key_load(path, NULL);
    GStatBuf status;
    g_assert_cmpint(g_stat(path, &status), ==, 0);
    g_assert_cmpint(status.st_mode & 0777, ==, 0400);

    g_autoptr(json_t) sealed = secret_seal(made, "a", "same", NULL);
    g_autofree char *text = secret_unseal(read, sealed);
    g_assert_cmpstr(text, ==, "same");

    g_assert_cmpint(g_unlink(path), ==, 0);
    g_assert_cmpint(g_rmdir(directory), ==, 0);
    return read;
}

static void assert_opens(const SecretKey *key, const json_t *sealed, const char *expected)
{
    g_autofree char *text = secret_unseal(key, sealed);
    g_assert_cmpstr(text, ==, expected);
}

/* Else the nodes would write to the store without end. */
static void assert_settled(const SecretKey *key, const char *node, json_t *sealed)
{
    g_autoptr(json_t) before = json_deep_copy(sealed);
    secret_share_with_members(key, node, members, sealed);
    g_assert_true(json_equal(before, sealed));
}

static void test_passed_on(void)
{
    g_autoptr(SecretKey) a = key_new(), b = key_new(), c = key_new();
    g_autoptr(json_t) sealed = secret_seal(a, "a", "pass word", NULL);
    g_autofree char *stored = json_dumps(sealed, 0);
    g_assert_null(strstr(stored, "pass word"));

    secret_share_with_members(b, "b", members, sealed);
    assert_opens(b, sealed, NULL);
    assert_settled(b, "b", sealed);

    secret_share_with_members(a, "a", members, sealed);
    assert_opens(b, sealed, "pass word");

    /* The first node is not needed any more. */
    secret_share_with_members(c, "c", members, sealed);
    secret_share_with_members(b, "b", members, sealed);
    assert_opens(c, sealed, "pass word");
    assert_settled(a, "a", sealed);

    g_autoptr(json_t) changed = secret_seal(b, "b", "another", sealed);
    assert_opens(c, changed, "another");
}

static void test_members_change(void)
{
    g_autoptr(SecretKey) a = key_new(), b = key_new(), reinstalled = key_new();
    g_autoptr(json_t) sealed = secret_seal(a, "a", "word", NULL);
    assert_settled(reinstalled, "a", sealed); /* the only box is not given up */

    secret_share_with_members(b, "b", members, sealed);
    secret_share_with_members(a, "a", NULL, sealed);

    secret_share_with_members(reinstalled, "a", members, sealed);
    secret_share_with_members(b, "b", members, sealed);
    assert_opens(reinstalled, sealed, "word");
    assert_opens(a, sealed, NULL);

    /* b is renamed, and a is removed. */
    secret_share_with_members(b, "c", (const char *const[]){"c", NULL}, sealed);
    g_assert_true(secret_is_sealed_for(sealed, "c"));
    assert_opens(reinstalled, sealed, NULL);

    secret_share_with_members(a, "stranger", members, sealed);
    assert_settled(b, "c", sealed);
    assert_opens(a, sealed, NULL);
}

static void test_damaged(void)
{
    g_autoptr(SecretKey) key = key_new();
    g_autoptr(json_t) sealed = secret_seal(key, "a", "word", NULL);
    json_t *entries = json_object_get(sealed, "sealed"), *own = json_object_get(entries, "a");

    json_object_set_new(entries, "b", json_pack("{s:s}", "to", "c2hvcnQ="));
    json_object_set_new(entries, "c", json_integer(1));
    assert_settled(key, "a", sealed);

    g_autofree char *box = g_strdup(wire_get_string(own, "box", ""));
    box[50] = box[50] == 'A' ? 'B' : 'A';
    json_object_set_new(own, "box", json_string(box));
    assert_opens(key, sealed, NULL);

    g_autoptr(GError) error = NULL;
    g_assert_null(secret_key_load("/dev/null", &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_STORAGE);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/secret/passed-on", test_passed_on);
    g_test_add_func("/secret/members-change", test_members_change);
    g_test_add_func("/secret/damaged", test_damaged);
    return g_test_run();
}
