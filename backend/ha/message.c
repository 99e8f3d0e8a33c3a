#include "backend/ha/message.h"

#include "backend/base/bytes.h"

enum { TYPE_REQUEST = 1, TYPE_REPLY = 2 };

void ha_message_write(const LeaseMessage *message, guint8 bytes[HA_MESSAGE_SIZE])
{
    bytes[0] = message->is_answer ? TYPE_REPLY : TYPE_REQUEST;
    bytes[1] = message->renewed ? 1 : 0;
    bytes_put_be(bytes + 2, 8, message->version);
    bytes_put_be(bytes + 10, 8, message->run);
    bytes_put_be(bytes + 18, 8, (guint64)message->at);
    bytes_put_be(bytes + 26, 8, (guint64)message->time);
    bytes_put_be(bytes + 34, 4, message->out);
    bytes[38] = message->is_settled ? 1 : 0;
}

gboolean ha_message_read(const guint8 *bytes, gsize size, LeaseMessage *message)
{
    if (size < HA_MESSAGE_SIZE || (bytes[0] != TYPE_REQUEST && bytes[0] != TYPE_REPLY))
        return FALSE;

    message->version = bytes_get_be(bytes + 2, 8);
    message->run = bytes_get_be(bytes + 10, 8);
    message->at = (gint64)bytes_get_be(bytes + 18, 8);
    message->time = (gint64)bytes_get_be(bytes + 26, 8);
    message->out = (guint32)bytes_get_be(bytes + 34, 4);
    message->is_answer = bytes[0] == TYPE_REPLY;
    message->renewed = bytes[1] == 1;
    message->is_settled = bytes[38] == 1;

    /* Bound the times, so that a value from the network cannot create an endless lease. */
    return message->time >= 0 && message->time <= LEASE_LONGEST && message->at >= 0;
}
