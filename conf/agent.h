/* conf/agent - the agent's configuration, /etc/gantry/gantryd.yaml.
 *
 * All keys are optional. The table in agent.c defines them, and conf_agent_entries() returns it
 * for generating a reference. The shipped conf/gantryd.yaml lists them all with their defaults.
 *
 * root is always an admin and need not be listed. A user has the highest role that a user or
 * group entry grants, and no role without an entry. */
#pragma once

#include "backend/wire/vocabulary.h"
#include "conf/schema.h"

#define CONF_AGENT_PATH "/etc/gantry/gantryd.yaml"

typedef enum {
    CONF_LOG_ERROR,
    CONF_LOG_WARNING,
    CONF_LOG_NOTICE,
    CONF_LOG_INFO,
    CONF_LOG_DEBUG
} ConfLogLevel;

typedef struct {
    char **users;
    char **groups;
} AgentRole;

typedef struct {
    char *name;
    char *path; /* a directory */
} AgentStorage;

typedef struct {
    char *node;   /* this node's name */
    char *socket; /* where the agent listens */
    char *state;  /* directory of the database, the tasks and the history */
    char *group;  /* Unix group that may open the socket */
    AgentRole roles[WIRE_ROLE_ADMIN + 1]; /* by WireRole; that of NONE is empty */
    char *libvirt_uri;
    char **lxc_paths;
    char **cluster_start; /* commands as argument lists; empty: systemctl */
    char **cluster_stop;
    char **device_start; /* of the quorum device's daemon */
    char **device_stop;
    char **api_start; /* of gantry-api */
    char **api_stop;
    guint cluster_port; /* TCP: where the agents of a cluster reach each other */
    guint ha_lease;     /* seconds */
    char *ha_watchdog;  /* the device */
    AgentStorage *storages;
    guint storage_count;
    guint task_parallel;  /* short tasks that run at once */
    guint task_bulk;      /* concurrent tasks that move much data */
    guint task_patient;   /* concurrent tasks that wait for guests */
    guint task_keep_days; /* how long ended tasks are kept */
    guint session_max;
    guint session_max_per_user; /* except root */
    guint session_changes;      /* store changes per second and user */
    guint session_changes_at_once;
    ConfLogLevel log_level;
    GPtrArray *warnings; /* of char *: the ignored keys, each with its location */
} AgentConfig;

/* Reads and validates the file; errors as in conf/yaml.h. If path is NULL, reads
 * CONF_AGENT_PATH, and uses the defaults if that is missing. An unknown key is a warning. */
AgentConfig *conf_agent_load(const char *path, GError **error);
/* Like conf_agent_load(), for text, but an unknown key is an error. name is the file name in
 * messages. */
AgentConfig *conf_agent_parse(const char *name, const char *text, size_t length,
                              GError **error);
void conf_agent_free(AgentConfig *config);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(AgentConfig, conf_agent_free)

/* The schema of the file. */
const ConfEntry *conf_agent_entries(void);
