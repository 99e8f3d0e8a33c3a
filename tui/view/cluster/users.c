/* Access control: accounts, the roles of users and groups, and API tokens. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"

static void mark_as_role_row(const ListPage *page, json_t *row)
{
    wire_set_string(row, "kind", "role");
}

static void add_account_display_fields(const ListPage *page, json_t *row)
{
    wire_set_string(row, "kind", "account");
    wire_set_nonempty_string(row, "who", user_item(row).user);
}

static void add_token_display_fields(const ListPage *page, json_t *row)
{
    const TokenItem token = token_item(row);
    wire_set_string(row, "kind", "token");
    wire_set_string_printf(row, "who", "%s@pam!%s", WIRE_OR(token, user, ""),
                           WIRE_OR(token, name, ""));
}

static void show_access_control_help(const ListPage *page, const json_t *answer, Page *out)
{
    page_add_line(out, ROLE_DIM,
                  "root may do everything. Others log in as Unix users of the group gantry.");
    page_add_line(out, ROLE_DIM,
                  "For a group, make a Unix group on each node and give @NAME a role.");
}

static void show_role_permissions(const ListPage *page, const json_t *row, Page *out)
{
    static const char *const rights[] = {
        [WIRE_ROLE_VIEWER] = "see everything but secrets",
        [WIRE_ROLE_OPERATOR] =
            "start, stop, migrate, snapshot and back up guests, and use their consoles",
        [WIRE_ROLE_ADMIN] = "do everything"};
    const RoleItem grant = role_item(row);
    for (size_t role = 0; role < G_N_ELEMENTS(rights); role++)
        if (rights[role] &&
            g_str_equal(wire_role_name((WireRole)role), WIRE_OR(grant, role, "")))
            page_add_label_and_value(out, "May",
                                     grant.guest  ? "see and use that guest only"
                                     : grant.pool ? "use this role on the pool's guests only"
                                                  : rights[role]);
}

/* Only an admin may list roles; any user may list tokens. */
static const ListSource sources[] = {
    {.method = "role.list", .member = "roles", .amend = mark_as_role_row, .optional = true},
    {.method = "token.list", .member = "tokens", .amend = add_token_display_fields},
    {.method = "user.list",
     .member = "users",
     .amend = add_account_display_fields,
     .optional = true},
    {0}};

static const ListColumn columns[] = {{"who", "Name"},
                                     {"kind", "Kind"},
                                     {"role", "Role"},
                                     {"pool", "On pool"},
                                     {"guest", "On guest"},
                                     {"keys", "Keys", LIST_NUMBER},
                                     {"shell", "Shell"},
                                     {"comment", "Comment"},
                                     {"created", "Created", LIST_WHEN},
                                     {"expires", "Expires", LIST_WHEN},
                                     {0}};

static const ListAction actions_of_users[] = {
    {"Enter", "change", "role.change", "who pool guest", "kind=role", .now = ""},
    {"Enter", "change", "token.set", "name user", "kind=token", .now = ""},
    {"+", "add", "role.set"},
    {"+", "add", "token.add"},
    {"+", "add", "user.add"},
    {"Enter", "change", "user.set", "user", "kind=account", .now = "",
     .only = "sshkeys shell comment"},
    {"-", "remove", "user.remove", "user", "kind=account"},
    {"-", "remove", "role.remove", "who pool guest", "kind=role"},
    {"-", "revoke", "token.remove", "name user", "kind=token"},
    {0}};

static const ListSetup users = {.sources = sources,
                                .columns = columns,
                                .actions = actions_of_users,
                                .identity = "who kind pool guest",
                                .head = show_access_control_help,
                                .detail = show_role_permissions,
                                .empty = "No roles or tokens yet. Press + to give a user a "
                                         "role, or to create a token for a program."};

LIST_VIEW(view_users, users, .name = "users", .title = "Users and tokens", .top = true);
