/* init/application - the application's settings, and how a process becomes it.
 *
 * Failures are printed, and end the process with Docker's statuses: 125 for a setting, 126 for
 * a program that cannot run, and 127 for one that is missing. */
#pragma once

#include <stdnoreturn.h>

enum { STATUS_SETUP = 125, STATUS_CANNOT_RUN = 126, STATUS_NOT_FOUND = 127 };

/* See INIT_SETTINGS. Lists end with NULL. The memory lasts as long as the process. */
typedef struct {
    char **arguments, **variables, **overrides, **network;
    const char *user, *directory, *restart, *input;
    int stop_signal, script_signal;
} Application;

const Application *application_read(void);

/* Returns the application with the words after INIT_FROM_SCRIPT in place of the image's values.
 */
const Application *application_apply_script(const Application *settings, char **words);

void application_export_variables(const Application *application);

/* Takes the application's input, directory, user and variables, and runs its command. */
noreturn void application_execute(const Application *application);

/* Looks the program up in PATH, and runs it with no signal blocked or ignored. */
noreturn void execute(char *const *arguments);
