/* tools/programs - Proxmox VE's commands that scripts use. One program, which is each of them
 * by the name that it is called by. Each takes its arguments, ended by NULL, and returns the
 * exit status. */
#pragma once

int api_pvesh_main(char **argv);
/* qm, pct and the others. */
int api_tool_main(const char *program, char **argv);
