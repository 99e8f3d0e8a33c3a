#include "tui/connection/ssh/agent.h"

#include "backend/base/socket.h"
#include "backend/base/text.h"
#include "tui/connection/ssh/encoding.h"

#include <unistd.h>

enum {
    REQUEST_IDENTITIES = 11,
    IDENTITIES_ANSWER = 12,
    SIGN_REQUEST = 13,
    MESSAGE_MAX = 256 * 1024,
    KEYS_MAX = 1024
};

struct Agent {
    GPtrArray *keys; /* of AgentKey */
    int real;
    int pair[2]; /* socket pair: libssh's end, then ours; created when a key is chosen */
    GThread *thread;
    GMutex mutex;
    char *shown;            /* under mutex: the offered key or certificate, in base64 */
    const AgentKey *signer; /* under mutex: the SSH agent's key that signs for `shown` */
};

/* ---- the agent that libssh sees ---- */

/* Answers an identities request, listing only the chosen key. */
static gboolean answer_ssh_identities_request(Agent *agent)
{
    static const guint8 head[] = {IDENTITIES_ANSWER, 0, 0, 0, 1}; /* the number of keys: 1 */
    g_autoptr(GByteArray) answer = g_byte_array_append(g_byte_array_new(), head, sizeof head);

    g_mutex_lock(&agent->mutex);
    append_ssh_string_from_base64(answer, agent->shown);
    g_mutex_unlock(&agent->mutex);
    put_string(answer, "", 0);
    return send_ssh_encoded_string(agent->pair[1], answer->data, answer->len);
}

/* Forwards a request, which must not be empty, to the real ssh-agent, and relays its reply. */
static gboolean forward_request(Agent *agent, Reader request)
{
    const guint8 type = (guint8)read_uint(&request, 1);
    g_autoptr(GByteArray) message = g_byte_array_append(g_byte_array_new(), &type, 1);

    /* Put the plain key into a sign request, since that key also signs for its certificate. */
    Reader after_key = request, answer;
    if (type == SIGN_REQUEST && read_ssh_string(&after_key).at) {
        g_mutex_lock(&agent->mutex);
        append_ssh_string_from_base64(message, agent->signer->text);
        g_mutex_unlock(&agent->mutex);
        request = after_key;
    }
    g_byte_array_append(message, request.at, (guint)request.left);

    if (!send_ssh_encoded_string(agent->real, message->data, message->len))
        return FALSE;
    g_autofree guint8 *buffer = receive_string(agent->real, MESSAGE_MAX, &answer);
    return buffer && answer.left &&
           send_ssh_encoded_string(agent->pair[1], answer.at, answer.left);
}

static gpointer ssh_agent_proxy_thread(gpointer user)
{
    Agent *agent = user;
    for (;;) {
        Reader request;
        g_autofree guint8 *buffer = receive_string(agent->pair[1], MESSAGE_MAX, &request);
        if (!buffer || !request.left)
            return NULL;

        if (!(*buffer == REQUEST_IDENTITIES ? answer_ssh_identities_request(agent)
                                            : forward_request(agent, request)))
            return NULL;
    }
}

void ssh_agent_select_key(Agent *agent, ssh_session session, const AgentKey *key,
                          const char *certificate)
{
    g_mutex_lock(&agent->mutex);
    agent->signer = key;
    text_replace_with_copy(&agent->shown, certificate ? certificate : key->text);
    g_mutex_unlock(&agent->mutex);

    if (agent->thread || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, agent->pair) != 0)
        return;
    agent->thread = g_thread_new("agent", ssh_agent_proxy_thread, agent);
    (void)ssh_set_agent_socket(session, agent->pair[0]); /* the session closes it */
}

/* ---- the real agent ---- */

static void ssh_agent_key_free(gpointer data)
{
    AgentKey *key = data;
    g_free(key->text);
    g_free(key->comment);
    g_free(key);
}

static void fetch_ssh_agent_keys(Agent *agent)
{
    Reader answer;
    if (!send_ssh_encoded_string(agent->real, &(guint8){REQUEST_IDENTITIES}, 1))
        return;

    g_autofree guint8 *buffer = receive_string(agent->real, MESSAGE_MAX, &answer);
    if (!buffer || read_uint(&answer, 1) != IDENTITIES_ANSWER)
        return;

    (void)read_uint(&answer, 4); /* the number of keys */
    while (agent->keys->len < KEYS_MAX) {
        Reader blob = read_ssh_string(&answer), comment = read_ssh_string(&answer);
        if (!blob.at)
            return;
        AgentKey *key = g_new(AgentKey, 1);
        key->text = g_base64_encode(blob.at, blob.left);
        key->comment =
            g_utf8_make_valid(comment.at ? (const char *)comment.at : "", (gssize)comment.left);
        g_ptr_array_add(agent->keys, key);
    }
}

Agent *ssh_agent_new(const char *path)
{
    int real = socket_connect(path, SOCK_STREAM, 0);
    if (real < 0)
        return NULL;

    Agent *agent = g_new0(Agent, 1);
    agent->keys = g_ptr_array_new_with_free_func(ssh_agent_key_free);
    agent->real = real;
    g_mutex_init(&agent->mutex);
    fetch_ssh_agent_keys(agent);
    return agent;
}

void ssh_agent_free(Agent *agent)
{
    if (!agent)
        return;

    if (agent->thread) {
        (void)shutdown(agent->pair[1], SHUT_RDWR);
        (void)shutdown(agent->real, SHUT_RDWR);
        (void)g_thread_join(agent->thread);
        close(agent->pair[1]);
    }

    close(agent->real);
    g_ptr_array_unref(agent->keys);
    g_free(agent->shown);
    g_mutex_clear(&agent->mutex);
    g_free(agent);
}

const GPtrArray *ssh_agent_get_keys(const Agent *agent)
{
    return agent ? agent->keys : NULL;
}
