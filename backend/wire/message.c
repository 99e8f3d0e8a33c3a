#include "backend/wire/message.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/reason.h"
#include "backend/wire/remedy.h"

#include <string.h>

/* jansson's depth limit is not configurable, so check the depth before parsing. */
static gboolean json_depth_is_within_limit(const char *line, size_t length)
{
    int depth = 0;
    gboolean in_string = FALSE;
    for (size_t i = 0; i < length; i++) {
        char c = line[i];
        if (in_string) {
            if (c == '\\')
                i++;
            else if (c == '"')
                in_string = FALSE;
        } else if (c == '"') {
            in_string = TRUE;
        } else if (c == '{' || c == '[') {
            if (++depth > WIRE_DEPTH_MAX)
                return FALSE;
        } else if (c == '}' || c == ']') {
            depth--;
        }
    }
    return TRUE;
}

static gboolean classify_message(WireMessage *message, GError **error)
{
    json_t *root = message->root;
    const json_t *id = json_object_get(root, "id");
    json_t *result = json_object_get(root, "result");
    json_t *failure = json_object_get(root, "error");

    if (!json_is_object(root) || g_strcmp0(wire_get_string(root, "jsonrpc", NULL), "2.0") != 0)
        return wire_fail(error, WIRE_ERROR_PARSE, "not a JSON-RPC 2.0 message");
    if (id && !json_is_null(id) && (!json_is_integer(id) || json_integer_value(id) <= 0))
        return wire_fail_field(error, WIRE_ERROR_PARSE, "id",
                               "the id is not a positive integer");
    message->id = json_is_integer(id) ? json_integer_value(id) : 0;
    message->method = wire_get_string(root, "method", NULL);
    if (message->method) {
        message->params = json_object_get(root, "params");
        if (!message->params) {
            message->params = json_object();
            json_object_set_new(root, "params", message->params);
        }
        if (!json_is_object(message->params))
            return wire_fail_field(error, WIRE_ERROR_PARSE, "params",
                                   "params is not an object");
        message->kind = message->id ? WIRE_REQUEST : WIRE_NOTIFICATION;
    } else if (json_is_object(failure)) {
        message->kind = WIRE_FAILURE;
        message->error = wire_error_from_json(failure);
    } else if (result && message->id) {
        message->kind = WIRE_RESPONSE;
        message->result = result;
    } else {
        return wire_fail(error, WIRE_ERROR_PARSE,
                         "neither a request nor a response: no method, result or error");
    }
    return TRUE;
}

WireMessage *wire_message_parse(const char *line, size_t length, GError **error)
{
    if (length > WIRE_MESSAGE_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT, "a message is larger than %u MiB",
                              WIRE_MESSAGE_MAX >> 20);
    if (!json_depth_is_within_limit(line, length))
        return wire_fail_null(error, WIRE_ERROR_PARSE, "a message is nested deeper than %d",
                              WIRE_DEPTH_MAX);

    json_error_t where;
    g_autoptr(WireMessage) message = g_new0(WireMessage, 1);
    message->root = json_loadb(line, length, JSON_REJECT_DUPLICATES, &where);
    if (!message->root)
        return wire_fail_null(error, WIRE_ERROR_PARSE, "not JSON: %s at byte %d", where.text,
                              where.position);
    return classify_message(message, error) ? g_steal_pointer(&message) : NULL;
}

void wire_message_free(WireMessage *message)
{
    if (!message)
        return;
    json_decref(message->root);
    g_clear_error(&message->error);
    g_free(message);
}

json_t *wire_message_get_result(const WireMessage *message, GError **error)
{
    if (message->kind == WIRE_RESPONSE)
        return json_incref(message->result);
    if (!message->error)
        return wire_fail_null(error, WIRE_ERROR_PARSE,
                              "expected a response, received a request");
    g_propagate_error(error, g_error_copy(message->error));
    return NULL;
}

json_t *wire_hello_params_new(const char *client, json_t *more)
{
    json_t *hello = json_pack("{s:i,s:i,s:s}", "major", WIRE_PROTOCOL_MAJOR, "minor",
                              WIRE_PROTOCOL_MINOR, "client", client);
    (void)json_object_update_new(hello, more);
    return hello;
}

static char *serialize_and_unref(json_t *root)
{
    char *line = json_dumps(root, WIRE_DUMP);
    json_decref(root);
    return line;
}

char *wire_message_format_request(gint64 id, const char *method, json_t *params)
{
    return serialize_and_unref(
        json_pack("{s:s,s:o*,s:o*,s:o}", "jsonrpc", "2.0", "id", id ? json_integer(id) : NULL,
                  "method", json_string(method), "params", params ? params : json_object()));
}

char *wire_message_format_notification(const char *method, json_t *params)
{
    return wire_message_format_request(0, method, params);
}

char *wire_message_format_response(gint64 id, json_t *result)
{
    return serialize_and_unref(json_pack("{s:s,s:o*,s:o?}", "jsonrpc", "2.0", "id",
                                         id ? json_integer(id) : NULL, "result", result));
}

/* Maps to the error codes that JSON-RPC reserves; all other errors are -32000. */
static int jsonrpc_error_code(WireErrorCode code)
{
    switch (code) {
    case WIRE_ERROR_PARSE:
        return -32700;
    case WIRE_ERROR_METHOD:
        return -32601;
    case WIRE_ERROR_PARAMS:
        return -32602;
    case WIRE_ERROR_INTERNAL:
        return -32603;
    default:
        return -32000;
    }
}

char *wire_message_serialize_error(gint64 id, const GError *error)
{
    WireErrorCode code = wire_error_code(error);
    const char *field = wire_error_get_field_name(error);

    json_t *data =
        json_pack("{s:s,s:o*,s:s,s:s*,s:O*}", "code", wire_error_name(code), "field",
                  field ? wire_json_string_new(field) : NULL, "reason",
                  wire_reason_name(wire_error_reason(error)), "task",
                  wire_error_get_holder(error), REMEDY_MEMBER, wire_error_get_remedy(error));
    json_t *failure = json_pack("{s:i,s:o,s:o}", "code", jsonrpc_error_code(code), "message",
                                wire_json_string_new(error->message), "data", data);
    return serialize_and_unref(json_pack("{s:s,s:o?,s:o}", "jsonrpc", "2.0", "id",
                                         id ? json_integer(id) : NULL, "error", failure));
}

const char *wire_get_string(const json_t *object, const char *key, const char *fallback)
{
    const char *value = json_string_value(json_object_get(object, key));
    return value ? value : fallback;
}

gint64 wire_get_integer(const json_t *object, const char *key, gint64 fallback)
{
    const json_t *value = json_object_get(object, key);
    return json_is_integer(value) ? json_integer_value(value) : fallback;
}

double wire_get_number(const json_t *object, const char *key, double fallback)
{
    const json_t *value = json_object_get(object, key);
    return json_is_number(value) ? json_number_value(value) : fallback;
}

gboolean wire_get_boolean(const json_t *object, const char *key, gboolean fallback)
{
    const json_t *value = json_object_get(object, key);
    return json_is_boolean(value) ? json_is_true(value) : fallback;
}

void wire_json_free(gpointer json)
{
    json_decref(json);
}

json_t *wire_json_string_new(const char *text)
{
    if (!text)
        return json_null();
    json_t *value = json_string(text);
    if (value)
        return value;

    g_autofree char *valid = g_utf8_make_valid(text, -1);
    return json_string(valid);
}

char *wire_normalize_and_casefold_name(const char *name)
{
    /* Case folding may decompose a letter again, so normalize a second time. */
    g_autofree char *whole = g_utf8_normalize(name, -1, G_NORMALIZE_ALL_COMPOSE);
    g_autofree char *folded = whole ? g_utf8_casefold(whole, -1) : NULL;
    return folded ? g_utf8_normalize(folded, -1, G_NORMALIZE_ALL_COMPOSE) : NULL;
}

gboolean wire_array_has(const json_t *array, const char *text)
{
    JSON_EACH (item, array)
        if (json_is_string(item) && g_strcmp0(json_string_value(item), text) == 0)
            return TRUE;
    return FALSE;
}

json_t *wire_array_find(const json_t *array, const char *member, const char *text)
{
    JSON_EACH (item, array)
        if (text && g_strcmp0(wire_get_string(item, member, NULL), text) == 0)
            return item;
    return NULL;
}

json_t *wire_array_from_ptr_array(const GPtrArray *texts)
{
    json_t *array = json_array();
    PTR_EACH (const char, text, texts)
        json_array_append_new(array, wire_json_string_new(text));
    return array;
}

void wire_set_string(json_t *object, const char *key, const char *text)
{
    (void)json_object_set_new(object, key, wire_json_string_new(text));
}

void wire_set_string_printf(json_t *object, const char *key, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    wire_set_string(object, key, text);
}

void wire_set_integer(json_t *object, const char *key, gint64 value)
{
    (void)json_object_set_new(object, key, json_integer(value));
}

void wire_set_boolean(json_t *object, const char *key, bool value)
{
    (void)json_object_set_new(object, key, json_boolean(value));
}

void wire_array_add(json_t *array, const char *text)
{
    (void)json_array_append_new(array, wire_json_string_new(text));
}

void wire_array_add_printf(json_t *array, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    wire_array_add(array, text);
}

void wire_set_nonempty_string(json_t *object, const char *key, const char *text)
{
    if (text && *text)
        (void)json_object_set_new(object, key, wire_json_string_new(text));
}

json_t *wire_array_from_strv(char *const *texts)
{
    json_t *array = json_array();
    for (; texts && *texts; texts++)
        (void)json_array_append_new(array, wire_json_string_new(*texts));
    return array;
}

int wire_compare_strings(gconstpointer a, gconstpointer b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

gint64 wire_now_unix_seconds(void)
{
    return g_get_real_time() / G_USEC_PER_SEC;
}

void wire_json_unref_and_set(json_t **slot, json_t *value)
{
    json_decref(*slot);
    *slot = value;
}
