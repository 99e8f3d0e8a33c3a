/* guest/lxc/fields - the fields of a container as people know them ("memory", "cores",
 * "bridge"), and what each is in its configuration: a row each, with the name of the parameter
 * of guest.create and guest.configure. A row changes the lines that are its own, of a new
 * configuration as of one that is years old. Pure, but for asking which control groups and
 * CPUs this node has.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

/* Puts the changes into the configuration of the container of that name; all: every field as it
 * will be. */
void lxc_fields_put(GString *config, const char *name, const json_t *changes,
                    const json_t *all);
/* Those that the configuration says: a new object. */
json_t *lxc_fields_read(const char *config);
gboolean lxc_field_known(const char *name);
gboolean lxc_field_is_of_card(const char *name);
/* An address, a gateway or a DNS setting. */
gboolean lxc_field_is_of_network(const char *name);

/* Sets lxc.net.CARD.KEY; the value NULL takes it away. */
void lxc_fields_put_card(GString *config, int card, const char *key, const char *value);
/* Replaces the fields of the network cards by what find() says, whose texts it frees. */
typedef char *(*LxcFieldsFind)(const char *key, gpointer user);
void lxc_fields_read_cards(LxcFieldsFind find, gpointer user, json_t *fields);
