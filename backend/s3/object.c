#include "backend/s3/object.h"

#include "backend/s3/private.h"

#include <string.h>

/* Servers disagree on the status and the code for a locked version, so after a refusal the lock
 * itself is read. Returns an empty reply if that fails. */
static S3Reply inspect_refused(const S3Context *context, const S3Request *refused, long status)
{
    const S3Request request = {
        .method = "HEAD", .key = refused->key, .version = refused->version};
    S3Reply reply = {0};
    if (status < 400 || status >= 500)
        return reply;

    if (!s3_send(context, &request, &reply, NULL))
        s3_reply_clear(&reply);
    return reply;
}

gboolean s3_delete_version(const S3Context *context, const char *key, const char *version,
                           GError **error)
{
    const S3Request request = {.method = "DELETE", .key = key, .version = version};
    g_auto(S3Reply) reply = {0};
    g_autoptr(GError) failure = NULL;
    if (s3_send(context, &request, &reply, &failure))
        return TRUE;
    if (wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return TRUE;

    g_auto(S3Reply) state = inspect_refused(context, &request, reply.status);
    if (state.legal_hold)
        return wire_fail_field(error, WIRE_ERROR_STATE, "lock_days",
                               "it is under a legal hold");

    /* The lock may have ended in the second of the refusal. */
    if (!state.locked_until || state.locked_until + 1 < reply.date)
        return wire_pass(error, &failure);

    g_autofree char *until = s3_time_format(state.locked_until);
    return wire_fail_field(error, WIRE_ERROR_STATE, "lock_days", "it is locked until %s",
                           until);
}

gboolean s3_delete_object(const S3Context *context, const S3Object *object, GError **error)
{
    for (guint i = object->versions->len; i-- > 0;) {
        const S3Version *version = object->versions->pdata[i];
        if (!s3_delete_version(context, object->key, version->id, error))
            return FALSE;
    }

    PTR_EACH (const S3Version, marker, object->markers)
        if (!s3_delete_version(context, object->key, marker->id, error))
            return FALSE;
    return TRUE;
}

gboolean s3_hide_key(const S3Context *context, const char *key, GError **error)
{
    return s3_delete_version(context, key, NULL, error);
}

gboolean s3_extend_lock(const S3Context *context, const char *key, const char *version,
                        gint64 until, GError **error)
{
    g_autofree char *date = s3_time_format(until);
    char *text = g_strdup_printf("<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
                                 "<Mode>COMPLIANCE</Mode>"
                                 "<RetainUntilDate>%s</RetainUntilDate></Retention>",
                                 date);
    g_autoptr(GBytes) body = g_bytes_new_take(text, strlen(text));
    const S3Request request = {
        .method = "PUT", .key = key, .query = "retention=", .version = version, .body = body};
    g_auto(S3Reply) reply = {0};
    g_autoptr(GError) failure = NULL;
    if (s3_send(context, &request, &reply, &failure))
        return TRUE;

    g_auto(S3Reply) state = inspect_refused(context, &request, reply.status);
    if (state.locked_until >= until && state.is_compliant)
        return TRUE;
    return wire_pass_prefix(error, &failure, "cannot extend a lock: ");
}

gboolean s3_check_object_lock(const S3Context *context, GError **error)
{
    const S3Request request = {.method = "GET", .query = "object-lock="};
    g_auto(S3Reply) reply = {0};
    g_autoptr(GError) failure = NULL;
    if (!s3_send(context, &request, &reply, &failure)) {
        const gboolean is_absent = reply.status == 404 || reply.status == 501;
        if (!is_absent || wire_error_get_field_name(failure))
            return wire_pass(error, &failure);
    }

    g_autoptr(json_t) document = s3_xml_parse(reply.body);
    if (g_str_equal(wire_get_string(document, "ObjectLockEnabled", ""), "Enabled"))
        return TRUE;

    return wire_fail_field(
        error, WIRE_ERROR_UNAVAILABLE, "lock_days",
        "the bucket %s has no Object Lock: create one that has, or do without "
        "--lock-days",
        context->client->bucket);
}
