/* guest/guest_pages - the tabs of a guest's page in which things are changed where they are
 * shown. Each is opened with the guest as its subject. */
#pragma once

#include "tui/app/page/view.h"

extern const ViewClass view_guest_hardware, view_guest_snapshots, view_guest_backups;
