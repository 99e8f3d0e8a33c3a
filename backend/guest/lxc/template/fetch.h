/* template/fetch - runs skopeo, to copy an image from a registry or an archive into an OCI
 * image layout. Private to image.c. All functions block. */
#pragma once

#include "backend/base/job.h"

#define LXC_FETCH_LAYOUT "layout"                  /* in the scratch directory */
#define LXC_FETCH_IMAGE  LXC_FETCH_LAYOUT ":image" /* as umoci names it */

typedef struct {
    const char *template;
    const char *scratch; /* an empty directory; NULL: only ask a registry about the image */
    guint64 limit;       /* bytes in scratch, beyond which it fails with WIRE_ERROR_LIMIT */
    const Job *job;

    char *digest;  /* the results */
    char *details; /* the image's configuration, as JSON text */
} LxcFetch;

void lxc_fetch_clear(LxcFetch *fetch);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(LxcFetch, lxc_fetch_clear)

gboolean lxc_fetch_is_from_registry(const char *template);
/* Returns skopeo's name for the format of an archive, or NULL if it holds no image. */
const char *lxc_fetch_detect_archive(const char *path);

/* On success the layout has only directories and regular files. A registry that is silent, at
 * first or later, gives WIRE_ERROR_TIMEOUT. */
gboolean lxc_fetch_run(LxcFetch *fetch, GError **error);
