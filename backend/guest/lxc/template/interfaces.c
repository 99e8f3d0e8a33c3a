#include "backend/guest/lxc/template/interfaces.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/io.h"
#include "backend/base/text.h"

#include <fnmatch.h>
#include <string.h>

#define MARK "\n# Gantry writes the lines above. Add your own below.\n"

void lxc_interfaces_cut_to_own(char *text)
{
    char *mark = strstr(text, MARK);

    if (mark)
        *mark = '\0';
}

static GStrv split_words(const char *line)
{
    g_autofree char *stripped = g_strstrip(g_strdup(line));

    return g_regex_split_simple("\\s+", stripped, G_REGEX_RAW, 0);
}

typedef struct {
    const LxcRootfs *root;
    const char *own;
    gboolean is_template;
    const Job *job;
} Merge;

/* A template's eth0 is dropped even if the container has no address there. */
static gboolean is_own_interface(const Merge *merge, const char *name)
{
    if (merge->is_template && text_is_any(name, "eth0"))
        return TRUE;

    g_autofree char *stanza = g_strdup_printf("\niface %s ", name);
    return strstr(merge->own, stanza) != NULL;
}

static gboolean file_has_own_interface(const Merge *merge, const char *path)
{
    g_autofree char *text = lxc_rootfs_read_file(merge->root, path, NULL);

    SPLIT_EACH (line, text, "\n") {
        g_auto(GStrv) words = split_words(line);
        if (!text_is_any(words[0], "iface") || !words[1] || g_str_equal(words[1], "lo"))
            continue;
        if (is_own_interface(merge, words[1]))
            return TRUE;
    }
    return FALSE;
}

static gboolean may_keep_source(const Merge *merge, const char *keyword, const char *argument)
{
    g_autofree char *whole = g_canonicalize_filename(argument, "/etc/network");
    g_autofree char *pattern =
        g_strconcat(whole, g_str_equal(keyword, "source") ? "" : "/*", NULL);
    g_autofree char *directory = g_path_get_dirname(pattern);
    g_auto(Descriptor) opened = lxc_rootfs_open_directory(merge->root, directory);
    if (opened < 0)
        return TRUE;

    g_autofree char *on_node = g_strdup_printf("/proc/self/fd/%d", opened);
    g_autoptr(GPtrArray) names = directory_list(on_node, NULL); /* in doubt, the line is kept */
    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(directory, name, NULL);
        if (fnmatch(pattern, path, 0) != 0 || !file_has_own_interface(merge, path))
            continue;

        job_warn(merge->job,
                 "the container's /" LXC_INTERFACES
                 " no longer includes %s, because %s configures "
                 "an interface that Gantry sets up",
                 argument, path);
        return FALSE;
    }
    return TRUE;
}

/* For a line such as "auto eth0 br0". */
static void append_other_names(const Merge *merge, char **words, GString *kept)
{
    g_autoptr(GString) names = g_string_new(NULL);

    for (char **name = words + 1; *name; name++)
        if (!is_own_interface(merge, *name))
            g_string_append_printf(names, " %s", *name);
    if (names->len)
        g_string_append_printf(kept, "%s%s\n", words[0], names->str);
}

/* See interfaces(5): a line without a keyword belongs to the stanza before it. */
static void append_other_stanzas(const Merge *merge, const char *text, GString *kept)
{
    gboolean keeps = !merge->is_template;

    SPLIT_EACH (line, text, "\n") {
        g_auto(GStrv) words = split_words(line);
        const char *keyword = words[0] && words[1] ? words[0] : "";
        if (g_str_equal(keyword, "auto") || g_str_has_prefix(keyword, "allow-")) {
            append_other_names(merge, words, kept);
            continue;
        }

        if (text_is_any(keyword, "iface", "mapping"))
            keeps = !is_own_interface(merge, words[1]);
        else if (text_is_any(keyword, "source", "source-directory"))
            keeps = may_keep_source(merge, keyword, words[1]);
        if (keeps)
            g_string_append_printf(kept, "%s\n", line);
    }
}

char *lxc_interfaces_merge(const LxcRootfs *root, const char *own, gboolean is_template,
                           const Job *job)
{
    g_autofree char *present = lxc_rootfs_read_file(root, LXC_INTERFACES, NULL);
    const char *mark = present ? strstr(present, MARK) : NULL;
    if (!mark && !is_template)
        return g_strdup(own);

    const Merge merge = {.root = root, .own = own, .is_template = is_template, .job = job};
    g_autoptr(GString) kept = g_string_new(NULL);
    append_other_stanzas(&merge, mark ? mark + strlen(MARK) : present, kept);

    const char *others = g_strstrip(kept->str);
    return *others ? g_strconcat(own, MARK, others, "\n", NULL) : g_strdup(own);
}
