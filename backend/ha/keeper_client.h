/* ha/keeper_client - how the agent, and who starts a guest, speak to the keeper (keeper.h).
 *
 * The agent's questions never wait for the keeper: it may be stopped. */
#pragma once

#include <glib.h>
#include <jansson.h>

typedef struct KeeperClient KeeperClient;

/* answer: as keeper.h has it, borrowed; NULL: the keeper does not run. */
typedef void (*KeeperAnswered)(const json_t *answer, gpointer user);

KeeperClient *keeper_client_new(KeeperAnswered answered, gpointer user);
void keeper_client_free(KeeperClient *client);
/* Steals the question. FALSE, and nothing is asked: the last one has not been answered. */
gboolean keeper_client_ask(KeeperClient *client, json_t *question);

/* Whether a guest may start now. WIRE_ERROR_STATE when it runs under high availability and this
 * node may not run it. Blocks for some seconds at most: for tasks. */
gboolean keeper_lets_start(const char *native, GError **error);
