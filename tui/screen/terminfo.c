/* This is a separate file because term.h defines common words as macros. */
#include "tui/screen/private.h"

#include "backend/base/error.h"

#include <term.h>

bool screen_check_term(const char *term, int output, GError **error)
{
    if (!*term)
        return wire_fail(
            error, WIRE_ERROR_UNAVAILABLE,
            "TERM is not set: set it to the terminal's type, e.g. TERM=xterm-256color");

    int found = 0;
    if (setupterm(term, output, &found) != OK)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         found < 0
                             ? "there is no terminfo database: install ncurses-base"
                             : "the terminal '%s' is not known here: install ncurses-term, or "
                               "set TERM to a similar type, e.g. xterm or vt100",
                         term);

    const char *cup = tigetstr("cup");
    bool capable = cup && cup != (const char *)-1;
    (void)del_curterm(cur_term);
    if (!capable)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "a terminal of type '%s' cannot place the cursor; use --plain", term);
    return true;
}
