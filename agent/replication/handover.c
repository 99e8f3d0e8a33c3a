#include "agent/replication/handover.h"

#include "agent/replication/document.h"
#include "backend/base/io.h"
#include "backend/guest/migration/replicated.h"
#include "backend/wire/message.h"

#include <unistd.h>

static char *handover_path(const ReplicaContext *site)
{
    return replica_state_file_path(REPLICA_RUN, site->number, "handover");
}

void replica_handover_save(const ReplicaContext *site, const ReplicaHandover *handover)
{
    g_autofree char *path = handover_path(site);
    g_autoptr(json_t) content = replica_handover_json(handover);
    if (json_dump_file(content, path, JSON_COMPACT) != 0)
        job_warn(site->job, "cannot write %s, so %s has no complete replica until the next run",
                 path, site->own);
}

void replica_handover_void(const ReplicaContext *site)
{
    g_autofree char *path = handover_path(site);
    (void)unlink(path);
}

static json_t *read_unless_void(const ReplicaContext *site)
{
    g_autofree char *path = handover_path(site);
    g_autoptr(json_t) content = json_load_file(path, 0, NULL);
    g_autofree char *token = io_read_text(REPLICA_RUN "/%d.rest", site->number);
    if (!token || g_strcmp0(token, replica_handover(content).token) != 0)
        return NULL;
    return g_steal_pointer(&content);
}

gboolean replica_handover_exists(const ReplicaContext *site)
{
    g_autoptr(json_t) content = read_unless_void(site);
    return content != NULL;
}

json_t *replica_handover_read(const ReplicaContext *site)
{
    /* After a failover the copy is `kept`. */
    const ReplicaCopy copy = replica_document_find_copy(site->document, site->own);
    if (!replica_copy_is_in_state(copy, REPLICA_NEW))
        return NULL;

    g_autoptr(json_t) content = read_unless_void(site);
    if (!content)
        return NULL;

    /* These stamps are this node's, and must never match those of the new source. */
    JSON_EACH (disk, replica_sync_point(replica_handover(content).moment).disks)
        (void)json_object_del(disk, "stamp");
    return g_steal_pointer(&content);
}
