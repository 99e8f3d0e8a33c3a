/* action/command_line - parses a line of text into an action, its targets and its parameters.
 *
 *    snapshot tag:prod pre-patch        shutdown web        migrate db1 to node2
 *    qm start 100                       gantry node restart libvirtd --node node1
 *
 * The verb is an action's label or name, its command, or Proxmox VE's word for it. Guests are
 * given as names, numbers, terms of model/filter.h, "all", or name prefixes. The rest is as on
 * the command line. A setting may also be written as "memory 4G". Text with an unrecognized
 * word is not a command; command_line_find_mistake() names that word.
 *
 * Only what the user has typed may be parsed and run; remedies are data (remedy.h). */
#pragma once

#include "tui/app/page/view.h"

typedef struct CommandLine {
    const Action *action; /* NULL for a listing command, which opens `view` instead */
    const ViewClass *view;
    GPtrArray *targets; /* guests, or one node; valid until the cluster Model changes */
    json_t *params;
    bool bare;    /* the command line has only a verb, without arguments */
    char *unused; /* the words after a listing command, which its view ignores; or NULL */
    char *doubt;  /* why a typed size or name is probably not what was meant, or NULL */
} CommandLine;

typedef enum {
    MISTAKE_VERB,    /* the text begins with no verb */
    MISTAKE_GUEST,   /* the word selects no guest */
    MISTAKE_SEVERAL, /* it selects several, and the action takes one or loses data */
    MISTAKE_WORD,    /* the action has no use for it */
    MISTAKE_OPTION,  /* it names a parameter that cannot be typed here, or lacks its value */
    MISTAKE_VALUE,   /* it is no valid value of `row` */
} MistakeKind;

/* Where the parser gave up. The indexes count the words of command_line_split(). */
typedef struct {
    MistakeKind kind;
    const Action *action;                  /* NULL for MISTAKE_VERB */
    const WireParameter *parameters, *row; /* each may be NULL */
    guint word;
    guint first, count; /* the word, with the name or value that belongs to it */
} CommandMistake;

/* Splits as a shell does, without comments. Returns NULL for no words or an open quote. */
char **command_line_split(const char *text);
/* Parses a command typed in the console; returns NULL if it is invalid. selected: the objects
 * to act on by default, or NULL. Pure. */
CommandLine *command_line_parse(const Model *model, const char *text,
                                const GPtrArray *selected);
/* Returns false if the text is a valid command, or cannot be split into words. Pure. */
bool command_line_find_mistake(const Model *model, const char *text, const GPtrArray *selected,
                               CommandMistake *mistake);
/* Appends each word that can begin a command to `verbs`, which owns them. */
void command_line_list_verbs(GPtrArray *verbs);
/* Returns whether any of the command's values may be a secret. */
bool command_line_has_secret(const CommandLine *sentence);
/* Returns the message with each quoted command that the console has replaced by what to type in
 * the palette: 'gantry node undrain node2' becomes ':undrain node2'. The caller frees it. */
char *command_line_reword_for_palette(const Model *model, const char *message);
void command_line_free(CommandLine *sentence);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CommandLine, command_line_free)

/* Returns the equivalent commands, one line for each guest, or NULL. The caller frees them. */
char *command_line_format(const CommandLine *sentence, const Model *model);
/* Runs the parsed command with its usual confirmation. at_once: an action on guests skips its
 * form if the command supplies all required values. */
void command_line_run(Console *console, const CommandLine *sentence, bool at_once);
