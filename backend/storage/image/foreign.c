#include "backend/storage/image/foreign.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/storage/image/image.h"
#include "backend/wire/message.h"

#include <string.h>

enum {
    CHECK_SECONDS = 600,  /* timeout for reading an image's tables */
    CHECK_UNFINISHED = 1, /* exit statuses of qemu-img check */
    CHECK_CORRUPT = 2,
    CHECK_LEAKS = 3,       /* leaks only waste space */
    CHECK_UNSUPPORTED = 63 /* qemu-img cannot check this image format */
};

/* Returns the source argument for qemu-img. A VHD needs force_size_calc, or qemu-img may take
 * its size from its geometry and drop its end. */
static char *format_qemu_img_source_argument(const char *path, const char *format)
{
    if (!g_str_equal(format, "vpc"))
        return g_strdup(path);
    g_autoptr(json_t) options =
        json_pack("{s:s,s:{s:s,s:o}}", "force_size_calc", "current_size", "file", "driver",
                  "file", "filename", wire_json_string_new(path));
    g_autofree char *text = json_dumps(options, JSON_COMPACT);
    return g_strconcat("json:", text, NULL);
}

static gboolean is_self_contained_image(const json_t *info, const char *path)
{
    const json_t *data = json_object_get(json_object_get(info, "format-specific"), "data");
    JSON_EACH (extent, json_object_get(data, "extents"))
        if (!g_str_equal(wire_get_string(extent, "filename", ""), path))
            return FALSE;
    return !json_object_get(info, "backing-filename") && !json_object_get(data, "data-file");
}

/* Detects a truncated image: a copy would silently read the missing data as zeros. */
static gboolean check_not_truncated(const char *path, const char *format, GError **error)
{
    const char *argv[] = {"qemu-img", "check", "-U", "-q", "-f", format, path, NULL};
    g_autoptr(GError) failure = NULL;
    int status = 0;

    if (g_str_equal(format, "raw") ||
        program_run_with_status(argv, NULL, CHECK_SECONDS, &status, &failure) ||
        status == CHECK_LEAKS || status == CHECK_UNSUPPORTED)
        return TRUE;

    if (status == CHECK_UNFINISHED || status == CHECK_CORRUPT)
        return wire_fail(
            error, WIRE_ERROR_PARAMS,
            "it is damaged or cut short; get it again, or see what 'qemu-img check' says");
    return wire_pass_prefix(error, &failure, "it could not be checked: ");
}

gboolean storage_foreign_image_has_dirty_log(const char *messages)
{
    return strstr(messages, "log that needs to be replayed") ||
           strstr(messages, "qemu-img check -r");
}

gboolean storage_foreign_image_check(const char *path, const char *format, guint64 *size,
                                     GError **error)
{
    g_autofree char *source = format_qemu_img_source_argument(path, format), *output = NULL;
    const char *argv[] = {"qemu-img", "info", "-U",   "--output=json",
                          "-f",       format, source, NULL};
    g_autoptr(GError) failure = NULL;

    if (!program_run(argv, CHECK_SECONDS, &output, &failure)) {
        if (storage_foreign_image_has_dirty_log(failure->message))
            return wire_fail(error, WIRE_ERROR_FAILED, "it " STORAGE_FOREIGN_PENDING_LOG);
        if (wire_error_code(failure) == WIRE_ERROR_FAILED)
            g_prefix_error(&failure, "it is damaged or cut short: ");
        return wire_pass(error, &failure);
    }

    g_autoptr(json_t) info = json_loads(output, 0, NULL);
    if (!is_self_contained_image(info, path))
        return wire_fail(error, WIRE_ERROR_PARAMS, STORAGE_IMAGE_DEPENDENT);
    if (!check_not_truncated(path, format, error))
        return FALSE;

    *size = (guint64)wire_get_integer(info, "virtual-size", 0);
    return TRUE;
}

gboolean storage_foreign_image_convert(const char *path, const char *format, const char *to,
                                       const Job *job, GError **error)
{
    g_autofree char *source = format_qemu_img_source_argument(path, format);
    const char *argv[] = {"qemu-img", "convert", "-p",   "-f", format,
                          "-O",       "qcow2",   source, to,   NULL};
    return program_run_with_progress(argv, job, "converting the image", error);
}
