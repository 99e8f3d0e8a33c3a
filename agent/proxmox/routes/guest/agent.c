/* The QEMU guest agent: /nodes/{node}/qemu/{vmid}/agent. Its protocol encodes bytes in base64,
 * while Proxmox's clients use plain text. */
#include "agent/proxmox/routes/route.h"

#include <string.h>

enum { READ_MAX = 1 << 20 /* bytes */ };

/* The guest agent's results of exec-status and file-read. */
#define EXEC_OUTPUT(X) X(STRING, out, "out-data") X(STRING, err, "err-data")
FOREIGN_STRUCT(ExecOutput, exec_output, EXEC_OUTPUT)
#define FILE_PIECE(X) X(STRING, data, "buf-b64") X(INTEGER, count) X(BOOLEAN, eof)
FOREIGN_STRUCT(FilePiece, file_piece, FILE_PIECE)

static json_t *query_info(const ProxmoxCall *call, GError **error)
{
    return proxmox_call_gantryd(call, "guest.agent_info",
                                json_pack("{s:s,s:s}", "guest", call->guest, "command",
                                          strrchr(call->row->path, '/') + 1),
                                error);
}

/* Takes ownership of arguments. Returns a new reference to the guest agent's result. */
static json_t *run_guest_agent_command(const ProxmoxCall *call, const char *command,
                                       json_t *arguments, GError **error)
{
    g_autofree char *text = json_dumps(arguments, JSON_COMPACT);
    json_decref(arguments);
    json_t *params = json_pack("{s:s,s:s,s:s*}", "guest", call->guest, "command", command,
                               "arguments", text);
    return proxmox_rpc_get_result_field(call, "guest.agent", params, "result", error);
}

static json_t *encode_base64(const char *text)
{
    g_autofree char *encoded =
        text ? g_base64_encode((const guchar *)text, strlen(text)) : NULL;
    return encoded ? json_string(encoded) : NULL;
}

static void set_json_key_from_base64(json_t *made, const char *theirs, const char *encoded)
{
    gsize length = 0;
    g_autofree guchar *bytes = encoded ? g_base64_decode(encoded, &length) : NULL;
    g_autofree char *text =
        bytes ? g_utf8_make_valid((const char *)bytes, (gssize)length) : NULL;
    if (text)
        json_object_set_new(made, theirs, json_string(text));
}

static json_t *exec_via_guest_agent(const ProxmoxCall *call, GError **error)
{
    const json_t *argv = call->args.argv.items;
    json_t *rest = json_deep_copy(argv);
    json_array_remove(rest, 0);
    return run_guest_agent_command(
        call, "exec",
        json_pack("{s:O,s:o,s:b,s:o*}", "path", json_array_get(argv, 0), "arg", rest,
                  "capture-output", TRUE, "input-data", encode_base64(call->args.input_data)),
        error);
}

static json_t *show_exec_status(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField fields[] = {{"exited", "exited", PROXMOX_BIT},
                                          {"exitcode", "exitcode"},
                                          {"signal", "signal"},
                                          {"out-truncated", "out-truncated", PROXMOX_FLAG},
                                          {"err-truncated", "err-truncated", PROXMOX_FLAG},
                                          PROXMOX_FIELDS_END};

    g_autoptr(json_t) status = run_guest_agent_command(
        call, "exec-status", json_pack("{s:I}", "pid", (json_int_t)call->args.pid), error);

    json_t *made = proxmox_object_from_gantry(status, fields);
    const ExecOutput output = exec_output(status);
    set_json_key_from_base64(made, "out-data", output.out);
    set_json_key_from_base64(made, "err-data", output.err);
    return made;
}

static gboolean file_seek(const ProxmoxCall *call, json_t *handle, GError **error)
{
    json_int_t offset = call->args.offset;
    if (!offset)
        return TRUE;
    json_t *arguments =
        json_pack("{s:O,s:I,s:s}", "handle", handle, "offset", offset, "whence", "set");
    g_autoptr(json_t) moved = run_guest_agent_command(call, "file-seek", arguments, error);
    return moved != NULL;
}

/* Opens a file in the guest, seeks to the API call's offset, runs one guest agent command on
 * the file, and closes it. Takes ownership of arguments. */
static json_t *run_guest_agent_file_command(const ProxmoxCall *call, const char *mode,
                                            const char *command, json_t *arguments,
                                            GError **error)
{
    g_autoptr(json_t) given = arguments;
    g_autoptr(json_t) handle = run_guest_agent_command(
        call, "file-open", json_pack("{s:s,s:s}", "path", call->args.file, "mode", mode),
        error);
    if (!handle)
        return NULL;

    json_object_set(given, "handle", handle);
    g_autoptr(json_t) result = NULL;
    if (file_seek(call, handle, error))
        result = run_guest_agent_command(call, command, json_incref(given), error);

    g_autoptr(json_t) closed = run_guest_agent_command(
        call, "file-close", json_pack("{s:O}", "handle", handle), result ? error : NULL);
    return closed ? json_incref(result) : NULL;
}

static json_t *file_read(const ProxmoxCall *call, GError **error)
{
    json_int_t count = WIRE_OR(call->args, count, READ_MAX);
    g_autoptr(json_t) piece = run_guest_agent_file_command(
        call, "rb", "file-read", json_pack("{s:I}", "count", count), error);
    const FilePiece read = file_piece(piece);
    if (!piece)
        return NULL;

    json_t *made = json_pack("{s:s,s:I}", "content", "", "bytes-read", (json_int_t)read.count);
    if (WIRE_OR(call->args, decode, TRUE))
        set_json_key_from_base64(made, "content", read.data);
    else
        json_object_set_new(made, "content", json_string(WIRE_OR(read, data, "")));
    if (!read.eof)
        wire_set_integer(made, "truncated", 1);
    return made;
}

static json_t *file_write(const ProxmoxCall *call, GError **error)
{
    json_t *content = WIRE_OR(call->args, encode, TRUE) ? encode_base64(call->args.content)
                                                        : json_string(call->args.content);
    json_decref(run_guest_agent_file_command(call, "wb", "file-write",
                                             json_pack("{s:o}", "buf-b64", content), error));
    return NULL;
}

static json_t *set_password(const ProxmoxCall *call, GError **error)
{
    json_t *result = run_guest_agent_command(
        call, "set-user-password",
        json_pack("{s:s,s:o,s:b}", "username", call->args.username, "password",
                  encode_base64(call->args.password), "crypted", call->args.crypted),
        error);
    return result ? json_pack("{s:o}", "result", result) : NULL;
}

static json_t *run_agent_command_named_in_url(const ProxmoxCall *call, GError **error)
{
    json_t *result =
        run_guest_agent_command(call, strrchr(call->row->path, '/') + 1, json_object(), error);
    return result ? json_pack("{s:o}", "result", result) : NULL;
}

/* The older form of the call passes the command as a parameter instead of in the path. */
static json_t *run_command_from_param(const ProxmoxCall *call, GError **error)
{
    ProxmoxCall named = *call;
    for (named.row = proxmox_rows_agent; named.row->verb; named.row++)
        if (named.row->answer != run_command_from_param && !named.row->parameters &&
            g_str_equal(strrchr(named.row->path, '/') + 1, call->args.command))
            return named.row->answer(&named, error);
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "command",
                                "Gantry does not support the guest agent command '%s'",
                                call->args.command);
}

static json_t *serve_guest_agent_shutdown(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) upid = proxmox_run_guest_action(call, "guest.shutdown", error);
    return upid ? json_pack("{s:{}}", "result") : NULL;
}

static const ProxmoxParameter name_parameters[] = {{"command", PROXMOX_STRING, TRUE, .max = 64},
                                                   PROXMOX_END};
static const ProxmoxParameter exec_parameters[] = {
    {"command", PROXMOX_ARRAY, TRUE}, {"input-data", PROXMOX_STRING}, PROXMOX_END};
static const ProxmoxParameter status_parameters[] = {{"pid", PROXMOX_INTEGER, TRUE},
                                                     PROXMOX_END};
static const ProxmoxParameter read_parameters[] = {
    {"file", PROXMOX_STRING, TRUE},
    {"count", PROXMOX_INTEGER, .min = 1, .max = READ_MAX},
    {"offset", PROXMOX_INTEGER, .max = G_MAXINT64},
    {"decode", PROXMOX_BOOLEAN},
    PROXMOX_END};
static const ProxmoxParameter write_parameters[] = {{"file", PROXMOX_STRING, TRUE},
                                                    {"content", PROXMOX_STRING, TRUE},
                                                    {"encode", PROXMOX_BOOLEAN},
                                                    PROXMOX_END};
static const ProxmoxParameter password_parameters[] = {{"username", PROXMOX_STRING, TRUE},
                                                       {"password", PROXMOX_STRING, TRUE},
                                                       {"crypted", PROXMOX_BOOLEAN},
                                                       PROXMOX_END};

#define AGENT(verb, command, parameters, function, text)                                       \
    {                                                                                          \
        verb, VM_PATH "/agent/" command, parameters, .answer = (function), .help = (text),     \
                                                     .needs = PROXMOX_RUNNING                  \
    }

const ProxmoxRoute proxmox_rows_agent[] = {
    AGENT("POST", "ping", NULL, query_info, "whether a VM's agent answers"),
    AGENT("GET", "info", NULL, query_info, "what a VM's agent can do"),
    AGENT("GET", "get-osinfo", NULL, query_info, "the system in a VM"),
    AGENT("GET", "get-host-name", NULL, query_info, "the host name in a VM"),
    AGENT("GET", "get-fsinfo", NULL, query_info, "the file systems in a VM"),
    AGENT("GET", "get-time", NULL, query_info, "the time in a VM"),
    AGENT("GET", "network-get-interfaces", NULL, query_info, "the network interfaces in a VM"),
    AGENT("GET", "get-users", NULL, query_info, "who is logged in to a VM"),
    AGENT("GET", "get-timezone", NULL, query_info, "the time zone in a VM"),
    AGENT("GET", "get-vcpus", NULL, query_info, "the processors in a VM"),
    AGENT("GET", "get-memory-blocks", NULL, query_info, "the blocks of memory in a VM"),
    AGENT("GET", "get-memory-block-info", NULL, query_info, "the size of a VM's memory blocks"),
    AGENT("POST", "fsfreeze-status", NULL, query_info,
          "whether a VM's file systems are frozen"),
    AGENT("POST", "fsfreeze-freeze", NULL, run_agent_command_named_in_url,
          "freezes a VM's file systems"),
    AGENT("POST", "fsfreeze-thaw", NULL, run_agent_command_named_in_url,
          "thaws a VM's file systems"),
    AGENT("POST", "fstrim", NULL, run_agent_command_named_in_url,
          "discards the free blocks of a VM's file systems"),
    AGENT("POST", "shutdown", NULL, serve_guest_agent_shutdown, "asks a VM to shut down"),
    {"POST", VM_PATH "/agent", name_parameters, .answer = run_command_from_param,
     .help = "one of the agent's commands that take no parameters", .needs = PROXMOX_RUNNING},
    AGENT("POST", "exec", exec_parameters, exec_via_guest_agent, "starts a program in a VM"),
    AGENT("GET", "exec-status", status_parameters, show_exec_status,
          "the status of a program started with exec"),
    AGENT("GET", "file-read", read_parameters, file_read, "up to 1 MiB of a file in a VM"),
    AGENT("POST", "file-write", write_parameters, file_write, "writes a file in a VM"),
    AGENT("POST", "set-user-password", password_parameters, set_password,
          "sets a password in a VM"),
    {.verb = NULL},
};
