#include "backend/ha/message.h"

#include <string.h>

enum { QUESTION = 1, ANSWER = 2, SHORTEST = 38 };

static guint8 *put_be64(guint8 *at, guint64 value)
{
    value = GUINT64_TO_BE(value);
    memcpy(at, &value, sizeof value);
    return at + sizeof value;
}

static guint64 get_be64(const guint8 **at)
{
    guint64 value;
    memcpy(&value, *at, sizeof value);
    *at += sizeof value;
    return GUINT64_FROM_BE(value);
}

void ha_message_write(const LeaseMessage *message, guint8 bytes[HA_MESSAGE_SIZE])
{
    guint32 out = GUINT32_TO_BE(message->out);
    bytes[0] = message->is_answer ? ANSWER : QUESTION;
    bytes[1] = message->renewed ? 1 : 0;
    guint8 *at = put_be64(bytes + 2, message->version);
    at = put_be64(at, message->run);
    at = put_be64(at, (guint64)message->at);
    at = put_be64(at, (guint64)message->time);
    memcpy(at, &out, sizeof out);
    bytes[SHORTEST] = message->is_settled ? 1 : 0;
}

gboolean ha_message_read(const guint8 *bytes, gsize size, LeaseMessage *message)
{
    if (size < SHORTEST || (bytes[0] != QUESTION && bytes[0] != ANSWER))
        return FALSE;
    const guint8 *at = bytes + 2;
    guint32 out;
    message->version = get_be64(&at);
    message->run = get_be64(&at);
    message->at = (gint64)get_be64(&at);
    message->time = (gint64)get_be64(&at);
    memcpy(&out, at, sizeof out);
    message->out = GUINT32_FROM_BE(out);
    message->is_answer = bytes[0] == ANSWER;
    message->renewed = bytes[1] == 1;
    message->is_settled = size > SHORTEST && bytes[SHORTEST] == 1;
    /* Bound the times, so that a value from the network cannot create an endless lease. */
    return message->time >= 0 && message->time <= LEASE_LONGEST && message->at >= 0;
}
