/* node/password - root's password, and the task node.password.
 *
 * The password is a secret parameter (agent/task/secrets.h) and reaches chpasswd through its
 * standard input, so PAM's rules and its choice of hash apply. No message repeats it. */
#pragma once

/* Returns "set", "locked" (no password login) or "empty"; NULL if unknown. Blocks. */
const char *root_password_state(void);
