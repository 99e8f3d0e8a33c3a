#include "backend/wire/compat.h"

enum { AS_0_1 = 1, AS_0_2 = 2, AS_0_3 = 4 };

static const struct {
    const char *name, *field, *setting;
    guint releases;
} modes[] = {
    {COMPAT_NONE, COMPAT_NONE, COMPAT_NONE, 0},
    {COMPAT_0_3, COMPAT_0_3, COMPAT_0_3, AS_0_3},
    {COMPAT_0_2, COMPAT_0_2, COMPAT_0_2, AS_0_2},
    {COMPAT_0_2 COMPAT_AND_0_3, COMPAT_0_2, COMPAT_0_2, AS_0_2 | AS_0_3},
    {COMPAT_0_1, COMPAT_0_1, COMPAT_0_1, AS_0_1 | AS_0_2},
    {COMPAT_0_1 COMPAT_AND_0_3, COMPAT_0_1, COMPAT_0_1, AS_0_1 | AS_0_2 | AS_0_3},
    {COMPAT_0_1_ONLY, COMPAT_0_1_ONLY, COMPAT_0_1, AS_0_1},
    {COMPAT_0_1_ONLY COMPAT_AND_0_3, COMPAT_0_1_ONLY, COMPAT_0_1, AS_0_1 | AS_0_3},
};

static gint current; /* an index into modes */

static gint find_mode(const char *mode)
{
    for (gint i = 0; i < (gint)G_N_ELEMENTS(modes); i++)
        if (g_strcmp0(mode, modes[i].name) == 0)
            return i;
    return 0;
}

void compat_set_emulated_release(const char *mode)
{
    g_atomic_int_set(&current, find_mode(mode));
}

const char *compat_get_emulated_release(void)
{
    return modes[g_atomic_int_get(&current)].name;
}

const char *compat_mode_of_agent(const char *version, const char *setting, const char *mode)
{
    if (mode)
        return mode;
    if (g_strcmp0(version, "0.1.0") == 0)
        return COMPAT_0_1;
    if (g_strcmp0(version, "0.2.0") == 0)
        return COMPAT_0_2;
    if (g_strcmp0(setting, COMPAT_0_1) == 0)
        return COMPAT_0_1_ONLY;
    return COMPAT_NONE;
}

const char *compat_mode_add_0_3(const char *mode)
{
    const guint wanted = modes[find_mode(mode)].releases | AS_0_3;
    for (size_t i = 0; i < G_N_ELEMENTS(modes); i++)
        if (modes[i].releases == wanted)
            return modes[i].name;
    g_return_val_if_reached(COMPAT_0_3);
}

gboolean compat_mode_has_0_3(const char *mode)
{
    return (modes[find_mode(mode)].releases & AS_0_3) != 0;
}

const char *compat_mode_to_setting(const char *mode)
{
    return modes[find_mode(mode)].setting;
}

const char *compat_mode_to_field(const char *mode)
{
    return modes[find_mode(mode)].field;
}

static guint release_of(CompatDifference difference)
{
    if (difference > COMPAT_ROWS_OF_0_3)
        return AS_0_3;
    if (difference > COMPAT_ROWS_OF_0_2)
        return AS_0_2;
    return AS_0_1;
}

gboolean compat_emulates(CompatDifference difference)
{
    return (modes[g_atomic_int_get(&current)].releases & release_of(difference)) != 0;
}
