/* action/answers - dialogs for method results that the user must read: Action.shows. */
#pragma once

#include <glib.h>
#include <jansson.h>

struct Console;

/* Of token.add: the secret, which is not shown again. */
void answers_show_token(struct Console *console, const json_t *result);
/* Of backup.key_create and backup.key_export: the key file. */
void answers_show_key(struct Console *console, const json_t *result);
/* Of backup.prune: which backups go, and why. */
void answers_show_pruned(struct Console *console, const json_t *result);
/* Action.victims of backup.prune. */
guint answers_list_pruned(const json_t *preview, GString *text);
/* Of backup.restore_settings. */
void answers_show_report(struct Console *console, const json_t *result);
/* For firewall changes, and for firewall.check. The first confirms a change to node rules over
 * a new connection. The firewall view implements both. */
void firewall_show_changed(struct Console *console, const json_t *result);
void firewall_show_verdict(struct Console *console, const json_t *result);
/* Of ha.preview for one node. */
void answers_show_loss(struct Console *console, const json_t *result);
