/* ha/message - encodes a LeaseMessage for an encrypted datagram (peer/datagram).
 *
 * The columns are offset, size in bytes, and content:
 *
 *      0   1   2 for a reply, 1 for a request
 *      1   1   1: renewed
 *      2   8   version of corosync.conf, big-endian like all that follow
 *     10   8   run: random number drawn when the requester started
 *     18   8   at: time of the request
 *     26   8   time: lease duration
 *     34   4   out: bitmask of nodes whose grant from the sender has expired
 *     38   1   1: is_settled */
#pragma once

#include "backend/ha/lease.h"

#define HA_MESSAGE_SIZE 39

void ha_message_write(const LeaseMessage *message, guint8 bytes[HA_MESSAGE_SIZE]);
/* Decodes a message. Returns FALSE if it is invalid or of a newer type. Unknown trailing bytes
 * are ignored. */
gboolean ha_message_read(const guint8 *bytes, gsize size, LeaseMessage *message);
