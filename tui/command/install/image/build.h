/* install/image/build - `gantry installer build`, which makes the installer's image. */
#pragma once

#include "backend/wire/struct.h"
#include "tui/command/table.h"

/* clang-format off */
#define INSTALLER_BUILD(X) \
    X(STRING, file, true, 1, 4096, .help = "the image to create") \
    X(STRING, packages, false, 1, 4096, \
      .help = "the directory of the .deb files for Debian 13; default: the current one, or " \
              "~/.local/share/gantry/packages") \
    X(STRING, mirror, false, 1, 1024, \
      .help = "the URL of the only Debian mirror to build from; default: deb.debian.org, with security updates") \
    X(STRING, from, false, 1, 4096, \
      .help = "copy this image, without its answers and kernel options, instead of building one") \
    X(STRING, answers, false, 1, 4096, .help = "a YAML file by which the image installs unattended") \
    X(STRING, kernel_options, false, 1, 1024, \
      .help = "more words for the kernel of the installer and of the installed node")
WIRE_STRUCT(InstallerBuildArguments, installer_build_arguments, INSTALLER_BUILD)
/* clang-format on */

CommandFunction command_installer_build;
