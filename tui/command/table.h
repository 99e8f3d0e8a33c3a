/* command/table - the commands: one row each, with its function. */
#pragma once

#include "backend/wire/method.h"
#include "backend/wire/object.h"

typedef struct Act Act;
/* FALSE with an error, or TRUE with the exit status in the Act. */
typedef gboolean ActFunction(const Act *act, GError **error);

typedef struct {
    const char *key;
    const char *heading;
    enum {
        AS_TEXT,
        AS_BYTES,
        AS_RATE,
        AS_PERCENT,
        AS_WHEN,
        AS_SINCE,
        AS_SECONDS,
        AS_YES,
        AS_TITLE,      /* of a method: the title of the row's call */
        AS_PARAMETERS, /* of that call: name=value */
        AS_USE,        /* of an image's content: the option that takes such an image */
    } as;
} CommandColumn;

typedef struct {
    const char *noun;
    const char *verb; /* NULL: the noun stands alone */
    ActFunction *run;
    const char *method; /* gives it parameters, role and help; may be NULL */
    const char *key;    /* of the array or text in the result */
    const CommandColumn *columns;
    ObjectKind object;   /* of what it shows: for units */
    const char *help;    /* one line without a full stop; default: the method's */
    const char *without; /* parameters of the method that it does not take: "a|b", or "*" */
    const char *also;    /* a second method whose parameters it takes */
    const WireParameter *own; /* see own.h */
    const char *optional; /* the option whose value may also follow the arguments, as a word */
    bool confirms;        /* it asks, unless --yes is given */
    bool attended;        /* it does more after its task has begun, so it always waits */
    bool lengthy;         /* a dialog of the console shows how far its tasks are */
    bool unconnected;     /* it connects by itself, and -H names no node for it */
    bool several;         /* it takes several guests, tags and pools */
    const char *needless; /* guests of a tag or a pool in this state are left alone */
    const char *creates; /* the member of the task's result, or the parameter, that is the id */
    const char
        *loses; /* what is lost by it, so a person is asked first; default: the method's */
    /* Filled in by command_table(): */
    const WireParameter *parameters; /* all of them; never NULL */
    bool at_node;                    /* its parameter `node` says which node is asked */
    bool takes_over;  /* it is sent to that node, although another one has the guest */
    const char *type; /* of the nouns vm and ct: the only guests that it is for */
} Command;

/* Ended by one without a noun. */
const Command *command_table(void);
/* "guest start"; caller frees. */
char *command_name(const Command *command);
/* Whether --no-wait has an effect. */
gboolean command_can_detach(const Command *command);
/* NULL when it has none. */
const WireMethod *command_method(const Command *command);
/* NULL when there is none. verb may be NULL. */
const Command *command_find(const char *noun, const char *verb);
