/* values/jobs - a job is a schedule of one of these methods. */
#pragma once

#define SCHEDULE_BACKUP_METHOD   "backup.all"
#define SCHEDULE_SNAPSHOT_METHOD "snapshot.all"
