/* create/login - tells the user how to log in to a newly created guest. Pure. */
#pragma once

#include "backend/guest/driver.h"

/* Sentences for the task's result, a new array. params: those of guest.create. */
json_t *guest_login_remarks(const GuestDriver *driver, const GuestSpec *spec, gboolean starts);
