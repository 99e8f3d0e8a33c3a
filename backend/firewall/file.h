/* firewall/file - the rules of the cluster, a node or a guest, in the form of Proxmox VE's .fw
 * files (pve-firewall(8)). Pure.
 *
 *     [OPTIONS]            enable: 1
 *     [ALIASES]            office 192.0.2.0/24 # a comment
 *     [IPSET admins]       office
 *                          !192.0.2.7
 *     [RULES]              IN SSH(ACCEPT) -source +admins
 *                          |GROUP web -i net0
 *     [group web]          IN ACCEPT -p tcp -dport 80,443
 *
 * That text is also how rules are stored. Each line is checked by itself here; whether the
 * names in it lead anywhere is for policy.h. Printing and reading again gives the same file,
 * with its comments. Names ignore case.
 */
#pragma once

#include <glib.h>

#define FIREWALL_FILE_MAX (512u << 10) /* bytes */

typedef enum { FIREWALL_CLUSTER, FIREWALL_NODE, FIREWALL_GUEST } FirewallScope;

typedef enum {
    FIREWALL_OPTIONS,
    FIREWALL_ALIASES,
    FIREWALL_IPSET,
    FIREWALL_RULES,
    FIREWALL_GROUP,
    FIREWALL_SECTION_KINDS
} FirewallSectionKind;

/* Texts belong to the file, and are NULL when they are not given. */
typedef struct {
    /* An option's or alias's name and value. An entry of an IP set has only a name. */
    const char *name, *value;
    /* A rule. type: in, out, forward or group. action: ACCEPT, DROP, REJECT, or a group. */
    const char *type, *action, *macro, *iface, *source, *dest, *proto, *dport, *sport, *log,
        *icmp_type;
    gboolean off;        /* a rule is disabled (|), or an entry excluded (!) */
    const char *comment; /* at its end */
    const char *above;   /* whole lines of comment, each with its newline */
} FirewallLine;

typedef struct {
    FirewallSectionKind kind;
    const char *name; /* of an IP set or a group */
    const char *comment, *above;
    GArray *lines; /* of FirewallLine */
} FirewallSection;

typedef struct {
    FirewallScope scope;
    GPtrArray *sections;
    const char *below; /* lines of comment at its end */
    GStringChunk *texts;
} FirewallFile;

/* Parses the text (may be NULL), skipping invalid lines. problems (may be NULL) gets a message
 * for each, to be freed with g_free(). Never fails. */
FirewallFile *firewall_file_parse(const char *text, FirewallScope scope, GPtrArray *problems);
/* The caller frees it. */
char *firewall_file_print(const FirewallFile *file);
void firewall_file_free(FirewallFile *file);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FirewallFile, firewall_file_free)

/* Appends a message for each invalid line of a guest's file. */
void firewall_file_review(const char *text, GPtrArray *sentences);

/* A copy that lives as long as the file; NULL for NULL and "". */
const char *firewall_file_keep(FirewallFile *file, const char *text);
/* The same for a comment, which becomes one line. */
const char *firewall_file_keep_comment(FirewallFile *file, const char *text);

/* name: NULL for a kind that has none. file may be NULL. NULL: there is none. */
FirewallSection *firewall_section_find(const FirewallFile *file, FirewallSectionKind kind,
                                       const char *name);
/* Finds or makes it. WIRE_ERROR_PARAMS for a wrong name, or a kind that the scope lacks. */
FirewallSection *firewall_section_open(FirewallFile *file, FirewallSectionKind kind,
                                       const char *name, GError **error);

/* Iterates over a section's lines; section may be NULL. Changing the section invalidates line
 * pointers. */
/* NOLINTBEGIN(bugprone-macro-parentheses) */
#define FIREWALL_EACH_LINE(line, section)                                                      \
    for (FirewallLine *line = firewall_line_at(section, 0); line;                              \
         line = firewall_line_at(section, firewall_line_index(section, line) + 1))
/* NOLINTEND(bugprone-macro-parentheses) */
FirewallLine *firewall_line_at(const FirewallSection *section, gint64 index);
guint firewall_line_index(const FirewallSection *section, const FirewallLine *line);
FirewallLine *firewall_line_find(const FirewallSection *section, const char *name);

/* Reads one line as it would stand in that section, and does not add it. WIRE_ERROR_PARAMS. */
gboolean firewall_line_parse(FirewallFile *file, FirewallSectionKind kind, const char *text,
                             FirewallLine *line, GError **error);
/* A rule without its comment and its |. The caller frees it. */
char *firewall_rule_print(const FirewallLine *rule);

/* ---- options (options.c) ---- */

typedef struct {
    const char *name;
    unsigned scopes;      /* bits, by FirewallScope */
    const char *values;   /* a regular expression */
    const char *expected; /* the same in words */
    const char *fallback; /* NULL: none */
    const char *help;
} FirewallOption;

/* Ended by one without a name. */
extern const FirewallOption firewall_options[];

/* As the file has it, else the default, which may be NULL. file may be NULL. */
const char *firewall_option(const FirewallFile *file, FirewallScope scope, const char *name);
gboolean firewall_option_is_on(const FirewallFile *file, FirewallScope scope, const char *name);
/* value: NULL or "" removes it. WIRE_ERROR_PARAMS. */
gboolean firewall_option_set(FirewallFile *file, const char *name, const char *value,
                             GError **error);
/* An Ethernet type of layer2_protocols; -1: there is no such one. */
int firewall_ethertype(const char *name);
