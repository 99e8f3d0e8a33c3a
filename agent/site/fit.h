/* site/fit - the method site.fit: what this node lacks for the other site's guests, by the
 * rules of their restores (remap.h and untrusted.h in backup/recovery/) and of admission. It
 * changes nothing. */
#pragma once

#include "agent/rpc/request.h"
#include "backend/wire/struct.h"

/* found: a SiteFound (backups.h). original: the ID of the guest that it is restored over. */
#define SITE_NEWCOMER(X) X(JSON, found) X(STRING, original)
WIRE_STRUCT(SiteNewcomer, site_newcomer, SITE_NEWCOMER)

/* memory: bytes. space: the bytes that its disks need, by storage. */
#define SITE_FIT(X) X(STRINGS, obstacles) X(STRINGS, warnings) X(INTEGER, memory) X(JSON, space)
WIRE_STRUCT(SiteFit, site_fit, SITE_FIT)

/* guests: a SiteFit by key. memory: the node's free bytes. space: those of each storage whose
 * size is known. shared: the storages that other nodes have too. */
#define SITE_ROOM(X) X(JSON, guests) X(INTEGER, memory) X(JSON, space) X(STRINGS, shared)
WIRE_STRUCT(SiteRoom, site_room, SITE_ROOM)

/* The parameter `guests` has a SiteNewcomer by key. Replies with a SiteRoom. */
void site_serve_fit(Request *request);
