/* tools/tool - what qm, pct, pvesm, vzdump and Proxmox's other commands are written with.
 *
 * Each subcommand of the originals is a row: one call of Proxmox's API on this node, a
 * function, or a refusal that says what to do instead. Scripts cut the output with awk and
 * grep, so columns and words are those of Proxmox VE 9. A task is waited for.
 * Whatever fails has said why on standard error.
 */
#pragma once

#include "agent/proxmox/tools/command.h"
#include "backend/formats/pveconf/property.h"
#include "backend/wire/message.h"

#include <stdio.h>

/* Exit statuses. Proxmox has 255 for most failures, but scripts of 0.1.0 know these. */
enum { TOOL_FAILED = 2, TOOL_USAGE = 255 };

typedef struct {
    ApiCommand command;
    const char *program;
    json_t *options; /* and the operands, by their names */
} Tool;

typedef struct {
    const char *programs; /* with | between */
    const char *names;    /* the name, and its aliases after |; "": there are no subcommands */
    /* Their names, with blanks between. [NAME] may be missing; NAME... takes all the rest. */
    const char *operands;
    /* The call. A path without a slash in front is below the node. {NAME} is an operand, and
     * the other operands and options are parameters. */
    const char *verb, *path;
    void (*print)(const json_t *data); /* NULL: nothing */
    const char *implies;               /* KEY=VALUE: one more parameter */
    /* In place of the call; returns the exit status. */
    int (*run)(Tool *tool);
    const char *options; /* of run, with | between; NULL: it passes all of them on */
    /* What follows the first operand is another program's, with its options. */
    gboolean wraps;
    gboolean logs;       /* a task's whole log is shown, as the original shows one */
    gboolean shows;      /* the answer is printed as by pvesh, after --output-format */
    gboolean moves;      /* it removes or replaces volumes, which pct mount may hold */
    const char *instead; /* it is refused, with this advice */
} Subcommand;

/* Each ended by a row without programs. */
extern const Subcommand tool_rows_access[], tool_rows_cluster[], tool_rows_dump[],
    tool_rows_guest[], tool_rows_pct[], tool_rows_qm[], tool_rows_restore[],
    tool_rows_storage[];

#define TOOL_GUEST "{kind}/{vmid}"

/* Borrowed. */
const char *tool_option(const Tool *tool, const char *name, const char *fallback);
gboolean tool_switch(const Tool *tool, const char *name, gboolean fallback);

/* Says it on standard error, and returns TOOL_FAILED. */
int tool_fail(const char *format, ...) G_GNUC_PRINTF(1, 2);

/* A call with a path as in a row. Steals params, and follows a task to its end. A new
 * reference, which may be JSON's null; NULL: it failed. */
json_t *tool_call(Tool *tool, const char *verb, const char *path, json_t *params);
/* The same for its exit status alone. */
int tool_do(Tool *tool, const char *verb, const char *path, json_t *params);
/* A GET whose failure is an answer too: NULL, and nothing is said. */
json_t *tool_peek(Tool *tool, const char *path);
/* Whether the API has such a call. */
gboolean tool_has_call(const Tool *tool, const char *verb, const char *path);
/* As tool_call(), of one of Gantry's methods: for what Proxmox's API has no call for. */
json_t *tool_ask(Tool *tool, const char *method, json_t *params);
/* libvirt's UUID, or LXC's directory, of the guest of the option vmid; and this node's name.
 * NULL: it failed. The caller frees them. */
char *tool_native(Tool *tool);
char *tool_node(Tool *tool);

/* Fails while pct mount holds the volumes of the option vmid. The exit status. */
int tool_check_unmounted(const Tool *tool);

/* After the start of the container of the option vmid: waits a little for its IPv4 addresses.
 * Proxmox's commands take about a second each, and scripts use the network on the next line. */
void tool_await_addresses(Tool *tool);

/* Runs a program with these as its standard input and output (-1: this one's). Steals argv, an
 * array of strings. Its exit status. */
int tool_spawn(json_t *argv, int input, int output);
/* As input: none, so that the rest of a script that is read from there stays. */
enum { TOOL_NO_INPUT = -2 };

/* A new array of the same objects, in the order of a member that is a number or a text. */
json_t *tool_sorted(const json_t *rows, const char *member);
/* A member that is a text or a number; "" without it. The caller frees it. */
char *tool_text(const json_t *row, const char *member);
/* "cur KEY: VALUE", and "new" or "del" for what waits for the next start. */
void tool_print_pending(const json_t *entries);

/* The whole path without links, since /var/lib/vz is one to a storage. Its end need not be
 * there yet. The caller frees it. */
char *tool_real_directory(const char *path);
/* If that real directory is the dump/ of a storage: its path as the storage has it, which the
 * caller frees. Else NULL. */
char *tool_find_dumps(Tool *tool, const char *directory);
/* The dump/ of a storage that is a directory. NULL: it failed. The caller frees it. */
char *tool_dumps_of(Tool *tool, const char *storage);
/* The first of a storage's volumes that is named like vm-100-disk-0, in whatever folder, and in
 * that format or with NULL in any: its volid, borrowed, or NULL. */
const char *tool_find_volume(const json_t *volumes, const char *name, const char *format);
/* Gives the VM of the option vmid a disk under that key, or with NULL as an unused one. The
 * exit status. */
int tool_add_disk(Tool *tool, const char *key, const char *value);
/* Makes the guest of the option vmid from a file of the node, by the options storage, hostname
 * and start. The exit status. */
int tool_import(Tool *tool, const char *file);
