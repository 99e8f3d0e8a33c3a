/* proxmox/terminal - keeps control characters in notes, names and files from reaching a
 * terminal.
 */
#pragma once

/* From now on, what the program writes to stdout or stderr passes wire_text_clean() if that
 * stream is a terminal. Files and pipes get the text unchanged. Call it first in main(). */
void api_terminal_protect(void);
