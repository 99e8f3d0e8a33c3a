/* guest/kvm/restore - a new VM from a backup: see GuestSaver. */
#pragma once

#include "backend/guest/backup.h"

gboolean kvm_restore(const GuestSettings *settings, const GuestRestore *restore,
                     GError **error);
gboolean kvm_restore_recover(const GuestSettings *settings, const json_t *note, const Job *job,
                             GError **error);
