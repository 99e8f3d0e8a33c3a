#include "agent/guest/inventory/renames.h"

#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/task/manager.h"
#include "backend/base/each.h"

static gboolean renames_local_container(const GuestDocuments *documents, const TaskInfo *task,
                                        GuestRenameTarget get_new_path)
{
    const int number = guest_number_in_id(task->object);
    g_autofree char *path = get_new_path(task);
    if (!path || !guest_vmid_claim_find(documents, number))
        return FALSE;

    /* The task may be that of an earlier guest with this number. */
    g_autoptr(json_t) record = guest_documents_read_by_number(documents, number);
    if (task->created < wire_get_number(record, "created", 0))
        return FALSE;

    /* An interrupted task counts as failed even if its recovery has completed the rename. */
    if (task_info_has_ended(task) && task->state != TASK_DONE)
        return !g_file_test(task->native, G_FILE_TEST_EXISTS);
    return TRUE;
}

/* Points the guest's number at the result of its last rename, if it is still at an earlier
 * path. renames: of TaskInfo, newest first. Returns TRUE if the number has moved. */
static gboolean follow_renames(GuestDocuments *documents, const GPtrArray *renames,
                               const char *id, GuestRenameTarget get_new_path)
{
    GuestVmidClaim *owner = guest_vmid_claim_find(documents, guest_number_in_id(id));
    g_autoptr(GPtrArray) former = g_ptr_array_new();
    const TaskInfo *last = NULL;
    PTR_EACH (const TaskInfo, task, renames) {
        if (!g_str_equal(task->object, id))
            continue;
        if (!last)
            last = task;
        g_ptr_array_add(former, task->native);
    }

    /* An unfinished task has announced its rename again: see guest_table_expect_rename(). */
    if (!last || !task_info_has_ended(last))
        return FALSE;
    if (!g_ptr_array_find_with_equal_func(former, owner->native, g_str_equal, NULL))
        return FALSE;

    /* The container may have got its old name back on another node. */
    g_autofree char *path = get_new_path(last);
    if (guest_documents_get_vmid(documents, path))
        return FALSE;
    if (!g_file_test(path, G_FILE_TEST_IS_DIR))
        return FALSE;

    /* A record with any of these paths may still arrive from the other nodes. */
    PTR_EACH (const char, native, former)
        g_ptr_array_add(owner->former_natives, g_strdup(native));

    g_autofree char *name = g_path_get_basename(path);
    guest_vmid_claim_set_uuid_or_path(documents, owner, path, name);
    guest_documents_schedule_flush(documents);
    return TRUE;
}

void guest_renames_recover(GuestTable *table, GuestRenameTarget get_new_path)
{
    const TaskEngine *engine = task_manager_get_engine(table->agent->tasks);
    g_autoptr(GPtrArray) tasks = task_engine_list(engine, G_MAXUINT);
    g_autoptr(GPtrArray) renames = g_ptr_array_new();
    PTR_EACH (TaskInfo, task, tasks)
        if (renames_local_container(table->documents, task, get_new_path))
            g_ptr_array_add(renames, task);

    /* One container may free the path that another has taken. Each moves at most once. */
    gboolean moved;
    do {
        moved = FALSE;
        PTR_EACH (const TaskInfo, task, renames)
            moved |= follow_renames(table->documents, renames, task->object, get_new_path);
    } while (moved);
}
