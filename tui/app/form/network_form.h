/* form/network_form - what a person is asked of a network: a bridge, VLAN, bond or VXLAN.
 *
 * The agent takes options as interfaces(5) has them. These rows name the usual ones, for each
 * type of network, as a method's row does it for other forms; the answers become NAME=VALUE
 * words of `gantry network add` and `set`, which take all options.
 */
#pragma once

#include "backend/wire/method.h"
#include "tui/model/model.h"

extern const WireParameter network_form_add[], network_form_set[];

/* The field that only chooses which of the others there are. */
#define NETWORK_FORM_TYPE "type"

/* Adds the links of that node to the choices of the fields. */
void network_form_offer(json_t *offers, const Model *model, guint node);
/* What the fields are now, from network.list's answer, with its type; a new object. NULL: the
 * files have no such network. */
json_t *network_form_read(const json_t *listed, const char *network);
/* Whether it is one of these two. */
bool network_form_is(const WireParameter *form);
