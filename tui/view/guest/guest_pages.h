/* guest/guest_pages - the tabs of a guest's page that allow editing in place. Each is opened
 * with the guest as its subject. */
#pragma once

#include "tui/app/page/view.h"

extern const ViewClass view_guest_hardware, view_guest_snapshots, view_guest_backups;
