/* spec/cloud_init - what a VM is told at its first start: the files of cloud-init's seed.
 *
 * The data source is NoCloud: a CD named "cidata" with meta-data, user-data and network-config.
 * The files are JSON, which is YAML too, so no text of anybody's can break out of its place.
 * A VM's own user data is passed on as it is. Gantry's settings are then in vendor-data, so
 * they hold for each key that the user data does not have. Format:
 * https://cloudinit.readthedocs.io/en/latest/reference/datasources/nocloud.html
 *
 * Pure: a spec in, texts out.
 */
#pragma once

#include "backend/guest/spec/spec.h"

#define CLOUD_INIT_VOLUME "cidata"

/* The files by their paths, a new object of strings. The password is a hash. The
 * guest's name becomes its host name.
 *
 * cloud-init sets a system up once for each instance. So the instance is a digest of all that
 * the files say: it changes with the settings, and is another one for each guest. */
json_t *cloud_init_files(const GuestSpec *spec, const char *native);

/* The files that the spec replaces by snippets, a new object: {"user-data":
 * "local:snippets/a.yaml"}. In cloud_init_files() such a file has that name as its text. */
json_t *cloud_init_snippets(const GuestSpec *spec);
/* The files with the snippets' own texts, which are an object of the same keys. */
json_t *cloud_init_files_with(const GuestSpec *spec, const char *native, const json_t *texts);

/* With `config_drive` the seed is OpenStack's instead, which Windows and Ignition read. This
 * takes over what cloud_init_files_with() gave, and returns the files of the spec's kind of
 * seed. */
json_t *cloud_init_arrange(const GuestSpec *spec, json_t *files);
/* The name of the seed's file system. */
const char *cloud_init_label(const GuestSpec *spec);
