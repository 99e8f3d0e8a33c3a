/* install/image/system - the Debian system that the image boots, and that it installs.
 *
 * It holds no key, no machine ID, and no name, address or disk of the machine that built it. */
#pragma once

#include "tui/command/install/image/workspace.h"
#include "tui/command/install/packages.h"

#define SYSTEM_SUITE        "trixie"
#define SYSTEM_ARCHITECTURE "amd64"

/* Makes the workspace's root/, and its initrd as root/boot/live.img. mirror is a URL, or NULL
 * for Debian's archive with the security updates. Needs root's rights, and takes minutes. */
gboolean system_build(Workspace *workspace, const Packages *packages, const char *mirror,
                      GError **error);
