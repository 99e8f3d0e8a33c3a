/* create/login - tells the person how to get into a guest that has just been created. Pure. */
#pragma once

#include "backend/guest/driver.h"

/* Sentences for the task's result, a new array. params: those of guest.create. */
json_t *guest_login_remarks(const GuestDriver *driver, const GuestSpec *spec, gboolean starts);
