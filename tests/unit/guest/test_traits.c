/* Whether the container at a path is the one that was there before. */
#include "backend/guest/spec/traits.h"

#define SAME   GUEST_MATCH_SAME
#define OTHER  GUEST_MATCH_OTHER
#define UNSURE GUEST_MATCH_UNSURE

typedef struct {
    const char *name;
    GuestMatch expected;
    GuestTraits known, seen; /* UUID, root, its stamp, the directory's stamp */
    gboolean was_absent;
} Case;

static const Case cases[] = {
    {"first-sight", SAME, {0}, {"u", "/a", "r", "d"}},
    {"uuid-kept", SAME, {"u", "/a", "r", "d"}, {"u", "/b", "R", "D"}, TRUE},
    {"uuid-lost", SAME, {"u", "/a", "r", "d"}, {NULL, "/a", "r", "d"}},
    {"uuid-lost-unmounted", SAME, {"u", "/a", NULL, "d"}, {NULL, "/a", NULL, "d"}, TRUE},
    {"uuid-lost-old-record", SAME, {"u", "/a"}, {NULL, "/a", "r", "d"}},
    {"uuid-gained", SAME, {NULL, "/a", "r", "d"}, {"u", "/a", "r", "d"}},
    {"redefined-on-its-root", SAME, {"u", "/a", "r", "d"}, {NULL, "/a", "r", "D"}, TRUE},
    {"root-moved", SAME, {NULL, "/a", "r", "d"}, {NULL, "/b", "R", "d"}},
    {"recreated", OTHER, {"u", "/a", "r", "d"}, {NULL, "/b", "R", "D"}},
    {"recreated-in-place", OTHER, {NULL, "/a", "r", "d"}, {NULL, "/a", "R", "D"}},
    {"recreated-old-record", OTHER, {"u", "/a"}, {NULL, "/b", "R", "D"}},
    {"recreated-without-root", OTHER, {NULL, "/a", "r", "d"}, {NULL, "", NULL, "D"}},
    {"other-uuid", OTHER, {"u", "/a", NULL, "d"}, {"U", "/a", NULL, "D"}},
    {"uuid-edited", UNSURE, {"u", "/a", "r", "d"}, {"U", "/a", "r", "d"}},
    {"uuid-and-root-lost", UNSURE, {"u", "/a", "r", "d"}, {NULL, "/a", "R", "d"}},
    {"root-on-server", UNSURE, {"u", "/a", NULL, "d"}, {NULL, "/a", NULL, "D"}},
    {"emptied-and-refilled", UNSURE, {NULL, "/a", "r", "d"}, {NULL, "/a", "R", "d"}, TRUE},
    {"back-without-stamps", UNSURE, {NULL, "/a"}, {NULL, "/a"}, TRUE},
    {"copied", UNSURE, {NULL, "/a", "r", "d"}, {NULL, "/a", "R", "D", .copied = true}},
    {"copied-bare", UNSURE, {"u", "/a", "r", "d"}, {NULL, "/a", "R", "D", .copied = true}},
};

static void test_case(gconstpointer data)
{
    const Case *one = data;
    g_assert_cmpint(guest_traits_compare(&one->known, &one->seen, one->was_absent), ==,
                    one->expected);
    g_assert_cmpint(guest_traits_compare(&one->seen, &one->seen, FALSE), ==, SAME);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    for (gsize i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *path = g_strconcat("/traits/", cases[i].name, NULL);
        g_test_add_data_func(path, &cases[i], test_case);
    }
    return g_test_run();
}
