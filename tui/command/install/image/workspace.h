/* install/image/workspace - the temporary directory of one build, and the tools that run on it.
 *
 * Names are relative to that directory. Tools print to standard error, and get nothing of the
 * environment but PATH, TERM and the proxy. A signal ends a tool with WIRE_ERROR_CANCELLED. */
#pragma once

#include "tui/command/client.h"

#define TOOL(...) ((const char *const[]){__VA_ARGS__, NULL})

typedef struct Workspace Workspace;

/* The client is borrowed. */
Workspace *workspace_new(Client *client, GError **error);
/* Removes the directory. */
void workspace_free(Workspace *workspace);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Workspace, workspace_free)

/* Returns the absolute path, which the workspace owns. It adds nothing that needs quoting. */
const char *workspace_path(Workspace *workspace, const char *name);
/* Like workspace_path(), for the one file that matches a glob(7) pattern; else fails. */
const char *workspace_find(Workspace *workspace, const char *pattern, GError **error);

/* These create missing directories. A text that begins with "#!" becomes executable. */
gboolean workspace_write(Workspace *workspace, const char *name, const char *text,
                         GError **error);
gboolean workspace_write_bytes(Workspace *workspace, const char *name, GBytes *bytes,
                               GError **error);
/* Copies the one file or directory that matches the pattern. */
gboolean workspace_copy(Workspace *workspace, const char *pattern, const char *name,
                        GError **error);
/* Removes all files and directories that match, if any. */
gboolean workspace_remove(Workspace *workspace, const char *pattern, GError **error);

gboolean workspace_run(Workspace *workspace, const char *const *argv, GError **error);
/* Like workspace_run(), in namespaces that no mount or process of the tool outlives. Unless
 * root is NULL, it names the tool's root directory. Needs root's rights. */
gboolean workspace_run_isolated(Workspace *workspace, const char *root, const char *const *argv,
                                GError **error);
