/* Rows of action.c's table: the actions of list pages (view/list_page.h). */

/* Needs nothing to be selected. */
#define ANYWHERE(id, words, call, text, ...)                                                   \
    {                                                                                          \
        .name = id, .label = words, .where = IN_ANY, .command = DO_FORM, .act = -1,            \
        .method = call, .help = text, .needs = RUN_ON_NODE | RUN_AT_NODE, __VA_ARGS__          \
    }
/* Needs a page's row, which gives some of the parameters or all. */
#define OF_ROW(id, words, does, call, text, ...)                                               \
    {                                                                                          \
        .name = id, .label = words, .command = DO_##does, .act = -1, .method = call,           \
        .help = text, __VA_ARGS__                                                              \
    }

OF_ROW("pool.set", "change a pool", FORM, "pool.add", "change the pool's comment"),
OF_ROW("pool.remove", "remove a pool", NONE, "pool.remove", "remove a pool that has no guests",
       .danger = DANGER_ASK),
