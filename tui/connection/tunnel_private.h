/* connection/tunnel_private - what the files of a tunnel share. Runs in its thread
 * unless it says otherwise. */
#pragma once

#include "tui/connection/host_certificate.h"
#include "tui/connection/ssh_config.h"
#include "tui/connection/tunnel.h"

#include <libssh/libssh.h>

struct Tunnel {
    gint references; /* atomic: owner and thread */
    Target *target;
    char *config_file;
    gboolean unattended; /* nobody can be asked */
    PromptBox *box;

    /* Of the owner's thread. */
    GMainContext *context;
    TunnelEvents events;
    gpointer user;
    gboolean closed;
    guint last_channel;

    /* Between the threads. */
    int wake; /* eventfd */
    GMutex mutex;
    GQueue requests; /* under mutex, of TunnelRequest */
    gboolean stop;   /* atomic */
    gboolean ready;  /* under mutex */
    gboolean over;   /* under mutex */
    int cancel;      /* under mutex: dup of the transport, to shut down; or -1 */

    /* Of the thread. */
    int given;   /* descriptor to use instead of dialling, or -1 */
    Tunnel *via; /* whose session leads to the host, or NULL */
    SshConfig *config;
    const char *host; /* the config's, as are the others */
    int port;
    const char *login;
    int patience;                 /* s for an address, and for the SSH server to answer */
    GPtrArray *known;             /* known_hosts.h: what is known of the host's keys */
    GPtrArray *known_bare;        /* of those at port 22, where the host is at another */
    char *known_name;             /* under which name */
    HostCertificate *certificate; /* the host's, or NULL */
    enum { CERTIFICATE_UNASKED, CERTIFICATE_WANTED, CERTIFICATE_ASKED } certificate_state;
    GHashTable *offered; /* fingerprints of keys that the server has seen */
    GPid proxy;          /* the program that we go through, or 0 */
    ssh_session session;
    GPtrArray *channels;               /* of TunnelChannel */
    gboolean more;                     /* a channel has had its share and could go on */
    gboolean lost;                     /* the peer was given up */
    struct ssh_counter_struct packets; /* that libssh has taken and sent */
};

typedef enum { REQUEST_COMMAND, REQUEST_SHELL, REQUEST_HOST, REQUEST_RESIZE } RequestKind;

typedef struct {
    RequestKind kind;
    guint channel;
    int descriptor; /* the thread's end of the pair, or -1 */
    char *text;     /* command, TERM or host */
    int a, b;       /* rows and columns, or port */
} TunnelRequest;

void tunnel_request_free(TunnelRequest *request);

/* Names the transport, so that closing the tunnel can shut it down while the
 * thread waits in it. FALSE when the tunnel is already being closed. */
gboolean tunnel_set_cancel(Tunnel *tunnel, int descriptor);
gboolean tunnel_stopping(Tunnel *tunnel);
Tunnel *tunnel_ref(Tunnel *tunnel);
void tunnel_unref(Tunnel *tunnel);
/* Tells the owner that a channel is over. */
void tunnel_post_channel(Tunnel *tunnel, guint channel, int exit_status, const char *reason);
/* Asks the person; NULL when cancelled, or nobody is there. Takes the prompt. */
char **tunnel_ask(Tunnel *tunnel, Prompt *prompt);
/* Tells the person of something that does not keep the connection from being made. */
void tunnel_warn(Tunnel *tunnel, const char *format, ...) G_GNUC_PRINTF(2, 3);

/* dial.c: a stream to the SSH server, close-on-exec; -1 and an error. */
int tunnel_dial(Tunnel *tunnel, GError **error);
/* tunnel_hostkey.c: reads what is known of the host's keys. */
gboolean tunnel_recall_host_keys(Tunnel *tunnel, GError **error);
/* For CERTIFICATE_WANTED, over a stream to the server that serves nothing else. */
void tunnel_fetch_certificate(Tunnel *tunnel, int descriptor);
/* Lets the session ask for a key that is known or certified. */
void tunnel_prefer_host_keys(Tunnel *tunnel);
/* A failure with CERTIFICATE_WANTED is not final: the certificate may vouch for the key. */
gboolean tunnel_check_host_key(Tunnel *tunnel, GError **error);
/* tunnel_auth.c. *again: the server has closed the connection and was not shown all keys yet.
 */
gboolean tunnel_authenticate(Tunnel *tunnel, gboolean *again, GError **error);
/* tunnel_pump.c: until the session is lost (error) or the tunnel stops. */
void tunnel_pump(Tunnel *tunnel, GError **error);
