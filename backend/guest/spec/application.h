/* spec/application - the application of a container from an OCI image. Pure.
 *
 * The image's defaults (oci_config) and the user's fields are kept apart, so that a new image
 * changes only the former. They are merged at each start, by Docker's rules. Both may come from
 * a backup, and are untrusted.
 *
 * Format of oci_config: the object "config" in the OCI image specification's config.md. */
#pragma once

#include "backend/guest/spec/spec.h"

/* The limit of the user's variables together, and of oci_config. */
enum { GUEST_APPLICATION_BYTES_MAX = 32768 };

/* FALSE for a container with an init of its own, as all of release 0.3.0 have. spec may be
 * NULL. */
gboolean guest_is_application(const GuestSpec *spec);

/* A GuestFieldFilter for the user's and the image's fields. */
gboolean guest_application_has_field(const char *name);

/* What runs. No member is NULL, but the command may be empty. */
typedef struct {
    GStrv command;
    json_t *variables; /* see backend/wire/values/variables.h */
    char *user, *directory;
    int stop_signal;
    gboolean closes_input; /* even a shell gets none: oci_config has "OpenStdin": false */
} GuestLaunch;

GuestLaunch guest_application_resolve(const GuestSpec *spec);
void guest_launch_clear(GuestLaunch *launch);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestLaunch, guest_launch_clear)

/* Returns the number of SIGTERM, term, 15 or SIGRTMIN+3; 0 if there is no such signal. */
int guest_application_parse_signal(const char *text);

/* Checks the variables and commands among flat fields (fields.h), without quoting them. */
gboolean guest_application_check_fields(const json_t *fields, GError **error);
/* Fails with WIRE_ERROR_PARAMS if a container that is no application has the user's fields. */
gboolean guest_application_check_applies(const GuestSpec *spec, GError **error);

/* Replaces env_file, env and unset_env among flat fields by the whole new list `env`, which
 * starts from the spec's. Fails for the removal of a variable that is not set. */
gboolean guest_application_merge_variables(const GuestSpec *spec, json_t *fields,
                                           GError **error);

/* Replaces the secrets among flat fields by GUEST_PASSWORD_HIDDEN; variables keep their names.
 */
void guest_application_hide_secrets(json_t *fields);
/* Puts old's values in the place of those. old may be NULL. */
void guest_application_restore_secrets(GuestSpec *spec, const GuestSpec *old);
/* Hides the user's values and arguments, from four bytes on, in an application's output. */
void guest_application_mask_output(const GuestSpec *spec, GString *text);
