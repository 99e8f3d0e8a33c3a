/* A migration that has been released is never edited: databases have already run it. */
#include "agent/local/database.h"
#include "backend/store/disk.h"

/* released: the first digits of each one's SHA-256. Later migrations may follow. */
static void assert_unchanged(const char *const *migrations, const char *const *released)
{
    for (gsize i = 0; released[i]; i++) {
        g_assert_nonnull(migrations[i]);
        g_autofree char *sum =
            g_compute_checksum_for_string(G_CHECKSUM_SHA256, migrations[i], -1);
        sum[strlen(released[i])] = '\0';
        g_assert_cmpstr(sum, ==, released[i]);
    }
}

/* The preview had another second one, whose files store_repair converts. */
static void test_store(void)
{
    static const char *const released[] = {"478476bbd01690f9", "25b9c73c4d5fca8c", NULL};
    assert_unchanged(store_migrations, released);
}

static void test_local(void)
{
    static const char *const released[] = {"01dc0aa13c2812fa", "66d90dc8cc697475", NULL};
    assert_unchanged(local_migrations, released);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/migrations/store", test_store);
    g_test_add_func("/migrations/local", test_local);
    return g_test_run();
}
