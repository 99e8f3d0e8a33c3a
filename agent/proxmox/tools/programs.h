/* tools/programs - the Proxmox VE commands that scripts use, as one multi-call binary. Each
 * function takes NULL-terminated arguments and returns the exit status. */
#pragma once

int api_pvesh_main(char **argv);
/* qm, pct and the others. */
int api_tool_main(const char *program, char **argv);
