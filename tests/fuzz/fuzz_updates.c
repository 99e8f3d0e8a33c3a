/* Bytes as the output of apt, dpkg and ceph. */
#include "backend/updates/apt.h"
#include "backend/updates/health.h"
#include "backend/updates/packages.h"

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size);

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    g_autofree char *text = size ? g_strndup((const char *)data, size) : g_strdup("");
    g_autoptr(json_t) pending = packages_parse_pending(text);

    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    g_auto(AptReport) report;
    apt_report_init(&report);
    for (char **line = lines; *line; line++)
        apt_report_parse_line(&report, *line);

    g_free(packages_format_vital_removals(pending, "6.1.0-9-amd64"));
    (void)packages_has_kernel(pending);
    json_decref(packages_parse_installed(text));
    g_free(health_parse_ceph_problem(text));
    return 0;
}
