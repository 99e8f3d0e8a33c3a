/* ceph/status - a Ceph cluster's state, as the result of the method ceph.status.
 *
 * A Ceph user with few capabilities, or a cluster without a manager, yields a result without
 * the figures that only the manager has. */
#pragma once

#include "backend/ceph/tool.h"
#include "backend/wire/params/results.h"

/* The output of Ceph's commands, borrowed. All but status may be NULL. */
typedef struct {
    const json_t *status;   /* status */
    const json_t *monitors; /* mon dump */
    const json_t *tree;     /* output of `ceph osd df tree` or `ceph osd tree` */
    const json_t *metadata; /* osd metadata */
    const json_t *usage;    /* df */
    const json_t *pools;    /* osd pool ls detail */
} CephReports;

/* Returns a new CephStatusResult. Pure. */
json_t *ceph_status_parse(const CephReports *reports);
/* Returns a new array of CephOsdItem, by host. Pure. */
json_t *ceph_status_parse_osds(const json_t *tree, const json_t *metadata);
/* Returns the node that has the fault of a health check, borrowed from osds (CephOsdItem); NULL
 * if the fault is not that of a single node. Pure. */
const char *ceph_status_find_faulty_node(const char *check, const json_t *osds);
/* Filters space-separated names, keeping the monitors in `mon dump`. Pure. Free with
 * g_free(). */
char *ceph_filter_nodes_with_monitor(const json_t *dump, const char *names);

/* A member of a status whose pools may have risks that could not be read. */
#define CEPH_RISKS_UNKNOWN "risks_unknown"

/* Returns a new CephStatusResult, or NULL if Ceph does not answer. A brief one has no
 * monitors and pools, and OSDs only while one is down. Blocks. */
json_t *ceph_status_read(const CephAccess *access, gboolean brief, GError **error);
/* Adds pools to a brief status, with only their names and risks; none on failure. Blocks. */
void ceph_status_add_pool_risks(json_t *status, const CephAccess *access);

/* `ceph osd dump`, and an item of its `osds`. up_from is 0 until the OSD first runs. */
#define CEPH_OSD_MAP(X) X(JSON, osds) X(JSON, crush_node_flags)
WIRE_STRUCT(CephOsdMap, ceph_osd_map, CEPH_OSD_MAP)
#define CEPH_OSD_ENTRY(X) X(INTEGER, osd) X(TEXT, uuid) X(INTEGER, up) X(INTEGER, up_from)
WIRE_STRUCT(CephOsdEntry, ceph_osd_entry, CEPH_OSD_ENTRY)
