/* ha/marks - the files of a node that say, beside its keeper, whether a guest may start. The
 * agent writes them (agent/ha/roll.h, agent/ha/gate.h); whoever starts a guest reads them. */
#pragma once

#include <glib.h>

#define HA_ROLL      "/var/lib/gantry/ha-guests"
#define HA_GATE_OPEN 600 /* s */

/* Whether the guest is under high availability, by the file; and by its text. */
gboolean ha_roll_has(const char *native);
gboolean ha_roll_text_has(const char *text, const char *line);

/* The file by which a person lets a guest start for HA_GATE_OPEN. The caller frees it. */
char *ha_gate_mark(const char *native);
gboolean ha_gate_is_open(const char *native);
