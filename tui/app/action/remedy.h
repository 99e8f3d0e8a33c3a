/* action/remedy - opens a remedy (backend/wire/remedy.h) as an action or a view of the console.
 */
#pragma once

#include "tui/app/action/command_line.h"

/* Returns NULL if remedy is NULL, if the console has nothing for its method, or if its object
 * is gone. subject: the object that the problem is about, or NULL; it stands in for a guest or
 * node that the remedy does not name. Pure. */
CommandLine *remedy_resolve(const Model *model, const json_t *remedy,
                            const ModelObject *subject);

/* Whether the user may carry out the remedy that remedy_resolve() has made `line` of. */
bool remedy_is_permitted(const Console *console, const json_t *remedy, const CommandLine *line);

/* Like remedy_resolve(), for an error's remedy. Any user can cause an error, so the result only
 * opens a list, a plan, or the form of an action that neither stops nor deletes. */
CommandLine *remedy_resolve_for_error(const Model *model, const json_t *remedy,
                                      const ModelObject *subject);
