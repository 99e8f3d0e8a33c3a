/* The mount table and fstab, above all where libmount by itself would change or skip a line. */
#include "backend/base/mounts.h"

static void test_fields(void)
{
    g_autoptr(GPtrArray) mounts = mounts_parse(
        "not a mount\n"
        "27 1 254:0 / /dev/root_ rw shared:1 - ext4 /dev/root rw,errors=remount-ro\n"
        "28 broken\n"
        "29 27 0:300 /a//deleted /b\\040(deleted) ro,nosuid - tmpfs  ro\n"
        "30 27 8:1 / /\xff rw - ext4 none rw,emergency_ro");
    g_assert_cmpuint(mounts->len, ==, 3);

    const Mount *root = mounts->pdata[0];
    g_assert_cmpuint(root->id, ==, 27);
    g_assert_cmpstr(root->path, ==, "/dev/root_");
    g_assert_cmpstr(root->type, ==, "ext4");
    g_assert_cmpstr(root->source, ==, "/dev/root");
    g_assert_cmpstr(root->options, ==, "rw,errors=remount-ro");
    g_assert_false(root->read_only);
    g_assert_false(root->read_only_after_error);

    const Mount *deleted = mounts->pdata[1];
    g_assert_cmpstr(deleted->device, ==, "0:300");
    g_assert_cmpstr(deleted->root, ==, "/a//deleted");
    g_assert_cmpstr(deleted->path, ==, "/b (deleted)");
    g_assert_cmpstr(deleted->source, ==, "");
    g_assert_true(deleted->read_only);
    g_assert_false(deleted->read_only_after_error);

    const Mount *failed = mounts->pdata[2];
    g_assert_cmpstr(failed->path, ==, "/\xff");
    g_assert_cmpstr(failed->source, ==, "none");
    g_assert_true(failed->read_only_after_error);
}

static void test_fstab(void)
{
    static const char *const cases[][2] = {
        {NULL, ""},
        {"# /dev/sda\n\n #a b c\nalone\n", ""},
        {" LABEL=\"a\"\t/b\\040c/ xfs ro,nofail 0 2", "LABEL=\"a\"|/b c/|xfs|ro,nofail;"},
        {"/dev/root /a \r\n", "/dev/root|/a|auto|;"},
        {"/dev/sdb /a xfs defaults # data", "/dev/sdb|/a|xfs|defaults;"},
        {"1 2 3\n/dev/sdb none swap", "1|2|3|;/dev/sdb|none|swap|;"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GPtrArray) entries = mounts_parse_fstab(cases[i][0]);
        g_autoptr(GString) found = g_string_new(NULL);
        PTR_EACH (const FstabEntry, entry, entries)
            g_string_append_printf(found, "%s|%s|%s|%s;", entry->source, entry->path,
                                   entry->type, entry->options);
        g_assert_cmpstr(found->str, ==, cases[i][1]);
    }
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/mounts/fields", test_fields);
    g_test_add_func("/mounts/fstab", test_fstab);
    return g_test_run();
}
