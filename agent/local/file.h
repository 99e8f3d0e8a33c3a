/* local/file - what the parts of agent/local share. */
#pragma once

#include "agent/local/database.h"

struct Local {
    Database *database;
    guint audited; /* entries added since it was opened */
};

/* Enforces the limits of the audit log alone. */
void local_trim_audit(Local *local);
