/* pveconf/config_lxc - a container's raw lxc.* lines and its environment, for config.c. Pure.
 *
 * The lines are read as one list, the key `lxc`: what somebody has written into the native
 * configuration and no field stands for, then the spec's field `lxc`. Only the latter is
 * changed by keys. As in Proxmox, its lines lxc.environment.runtime are the key `env` instead.
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* Puts `lxc`, an array of [key, value], and `env`, with a NUL between two variables, into a
 * guest's keys; or takes out those that it has none of. */
void proxmox_lxc_write(const GuestSpec *spec, json_t *config);
/* Replaces `lxc` and `env` of a request by the key `lxc` in the words of its field, which is
 * empty for no lines. A request's `lxc` has "KEY: VALUE" or "KEY = VALUE" on each line, and its
 * `env` "NAME=VALUE". An error has one of the two as its field. */
gboolean proxmox_lxc_read(const GuestSpec *spec, json_t *keys, GError **error);
