/* tools/tool - the framework for qm, pct, pvesm, vzdump and Proxmox's other commands.
 *
 * Each Proxmox subcommand is a row: one API call on this node, a function, or a refusal that
 * names an alternative. Scripts parse the output with awk and grep, so columns and wording
 * match Proxmox VE 9. Tasks are waited for. A function that fails has already printed the
 * reason to standard error. */
#pragma once

#include "agent/proxmox/routes/answers.h"
#include "agent/proxmox/tools/command.h"
#include "backend/formats/pveconf/property.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <stdio.h>

/* Exit statuses, as the manual gives them. Proxmox uses 255 for most failures. */
enum { TOOL_FAILED = 2, TOOL_USAGE = 255 };

typedef struct {
    ApiCommand command;
    const struct Subcommand *row;
    const char *program;
    gboolean is_vm;  /* the program is qm or qmrestore */
    json_t *options; /* command-line options and positional arguments, by name */
} Tool;

typedef struct Subcommand {
    const char *programs; /* separated by | */
    const char *names;    /* NAME|ALIAS|...; "" for a program without subcommands */
    /* Operand names, space-separated. [NAME] is optional; NAME... takes all remaining
     * arguments. */
    const char *operands;
    /* The API call. A path without a leading slash is relative to the node. {NAME} is an
     * operand; the other operands and options become parameters. */
    const char *verb, *path;
    void (*print)(const json_t *data); /* NULL: print nothing */
    const char *implies;               /* KEY=VALUE,...: preset options */
    /* Runs instead of the API call, and may use tool_call_api_and_print_result(); returns the
     * exit status. */
    int (*run)(Tool *tool);
    const char *options; /* options that `run` handles, as A|B; NULL: all go to the API call */
    /* The arguments after the first operand are another program's command line. */
    gboolean wraps;
    gboolean logs;  /* show a task's whole log, as Proxmox does */
    gboolean shows; /* print the result like pvesh, honouring --output-format */
    gboolean moves; /* the subcommand removes or replaces volumes that pct mount may hold */
    const char *instead; /* if set, the subcommand is refused with this advice */
} Subcommand;

/* The subcommand tables. Each ends with an entry whose `programs` is NULL. */
extern const Subcommand tool_rows_access[], tool_rows_cluster[], tool_rows_dump[],
    tool_rows_guest[], tool_rows_pct[], tool_rows_qm[], tool_rows_restore[],
    tool_rows_storage[];

#define TOOL_GUEST "{kind}/{vmid}"

/* Returns an option's value, borrowed. */
const char *tool_get_command_line_option(const Tool *tool, const char *name,
                                         const char *fallback);
gboolean tool_get_bool_cli_option(const Tool *tool, const char *name, gboolean fallback);
/* Returns the option vmid, borrowed, or "". */
const char *tool_get_vmid(const Tool *tool);

/* Prints the message to standard error, and returns TOOL_FAILED. */
int tool_fail_printf(const char *format, ...) G_GNUC_PRINTF(1, 2);
/* Prints the file's name and errno's description to standard error; returns TOOL_FAILED. */
int tool_fail_errno(const char *file);

/* Makes an API call, and waits for any task. path has the syntax of Subcommand.path. Steals
 * params. Returns a new reference, possibly JSON null, or NULL on failure. */
json_t *tool_call_proxmox_api(Tool *tool, const char *verb, const char *path, json_t *params);
/* Makes an API call and waits for any task. Steals params. Returns the exit status. */
int tool_run_api_call_as_command(Tool *tool, const char *verb, const char *path,
                                 json_t *params);
/* Makes the subcommand's API call with all options, prints the result; returns exit status. */
int tool_call_api_and_print_result(Tool *tool);
/* Makes an API GET call. On failure, returns NULL without printing an error. */
json_t *tool_pve_api_get_or_null(Tool *tool, const char *path);
gboolean tool_proxmox_api_route_exists(const Tool *tool, const char *verb, const char *path);
/* Calls a Gantry method that has no Proxmox API call, and waits for its task. Steals params. */
json_t *tool_call_agent_and_wait_for_task(Tool *tool, const char *method, json_t *params);
/* Returns this node's name, or NULL on failure. The caller frees it. */
char *tool_query_local_pve_node_name(Tool *tool);

/* Fails while pct mount holds the volumes of the container `vmid`. Returns the exit status. */
int tool_check_no_active_pct_mount(const Tool *tool);

/* Waits briefly for the IPv4 addresses of the just-started container `vmid`. Proxmox's commands
 * take about a second each, and scripts use the network on the next line. */
void tool_await_guest_ip_addresses(Tool *tool);

/* Runs a program with the given standard input and output (-1: inherit), and returns its exit
 * status. Steals argv, an array of strings. */
int tool_spawn(json_t *argv, int input, int output);
/* As the `input` of tool_spawn(): gives the program no standard input, so that it cannot
 * consume a shell script that is being read from there. */
enum { TOOL_NO_INPUT = -2 };

/* Returns a new array of the same objects, sorted by a numeric or string member. */
json_t *tool_sort_json_by_member(const json_t *rows, const char *member);
/* Returns a string or numeric member as text, or "" if it is missing. The caller frees it. */
char *tool_json_member_to_string(const json_t *row, const char *member);
/* Prints "cur KEY: VALUE", and "new" or "del" for changes pending until the next start. */
void tool_print_pending_guest_config(const json_t *entries);

/* Returns the absolute path with symlinks resolved, since /var/lib/vz links to a storage. Its
 * end need not exist yet. The caller frees it. */
char *tool_realpath_allow_missing(const char *path);
/* If the resolved directory is a storage's dump/, returns its path as the storage spells it,
 * which the caller frees. Otherwise returns NULL. */
char *tool_find_vzdump_directory(Tool *tool, const char *directory);
/* Finds the first volume with a name like vm-100-disk-0, in any directory, and in that format
 * (NULL: any). Returns its volid, borrowed, or NULL. */
const char *tool_find_pve_volid_by_name(const json_t *volumes, const char *name,
                                        const char *format);
/* Whether a VM's config (may be NULL) has a disk of that name in the option storage. The volume
 * may be missing; its name is taken all the same. */
gboolean tool_config_refers_to_volume(const Tool *tool, const json_t *config, const char *name);
/* Adds a disk to the VM in the option vmid under key, or as unused if key is NULL. Returns the
 * exit status. */
int tool_qm_add_disk_to_vm(Tool *tool, const char *key, const char *value);
/* Creates the guest in the option vmid from a file on the node, using the options storage,
 * hostname and start. Returns the exit status. */
int tool_import_pve_guest_file(Tool *tool, const char *file);
