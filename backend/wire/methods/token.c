/* Methods: API tokens, with which programs log in to Proxmox's API. */
#include "backend/wire/methods/table.h"

#define TOKEN_NAME                                                                             \
    ROW("name", WIRE_TYPE_STRING, true, 1, 64, .help = "the token's name"),                    \
        ROW("user", WIRE_TYPE_STRING, false, 1, 64,                                            \
            .help = "the token's owner" BY_DEFAULT("you"))

static const WireParameter add_parameters[] = {
    TOKEN_NAME,
    {"role", WIRE_TYPE_STRING, false, .choices = "viewer|operator|admin",
     .help = "the token's role, never above its user's" BY_DEFAULT("viewer")},
    {"days", WIRE_TYPE_INTEGER, false, 1, 36500,
     .help = "days until the token expires" BY_DEFAULT("never")},
    END_OF_PARAMETERS};

static const WireParameter set_parameters[] = {
    TOKEN_NAME,
    {"role", WIRE_TYPE_STRING, false, .choices = "viewer|operator|admin",
     .help = "the token's role, never above its user's"},
    {"days", WIRE_TYPE_INTEGER, false, 0, 36500,
     .help = "days from now until the token expires; 0: never"},
    END_OF_PARAMETERS};

FIELDS(token_fields, FIELD("user", STRING, "its user", "USER"),
       FIELD("name", STRING, "its name", "TOKEN"),
       FIELD("role", STRING, "its highest role", "ROLE"),
       FIELD("created", INTEGER, "when it was created", "CREATED", AS_WHEN),
       FIELD("expires", INTEGER, "when it expires", "EXPIRES", AS_WHEN),
       FIELD("parent", STRING, "the token that created it"));

const WireMethod wire_methods_token[] = {
    READ_STORE(
        "token.list", NULL, "your tokens, and those of others if you are an admin",
        "tokens: user, name, role, created, expires, and parent: the token that created it",
        LISTS({"tokens", "token", token_fields})),
    STORED_COMMAND(
        "token.add", VIEWER, add_parameters, "creates an API token for a program", "token",
        RETURNS(FIELD("token", TEXT, "USER@pam!NAME=SECRET, which is not shown again"))),
    STORED_COMMAND("token.set", VIEWER, set_parameters,
                   "changes a token's role or expiry; its secret stays", "an empty object"),
    STORED_COMMAND("token.remove", VIEWER, PARAMETERS(TOKEN_NAME),
                   "revokes a token immediately, and the tokens that it has created",
                   "an empty object"),
    {.name = NULL},
};
