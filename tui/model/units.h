/* model/units - formats numbers for display: at most three significant digits, binary units,
 * "-" for unknown values. */
#pragma once

#include <glib.h>
#include <math.h>
#include <stddef.h>

void units_format_bytes(double bytes, char *buffer, size_t size); /* "11.8 GiB", "1 MiB" */
void units_format_byte_rate(double bytes, char *buffer,
                            size_t size); /* like units_format_bytes(); zero is "0" */
void units_format_percent(double percent, char *buffer, size_t size); /* "44", "0.4" */
void units_format_number(double number, char *buffer, size_t size);   /* "2.10" */
void units_format_duration(double seconds, char *buffer,
                           size_t size); /* "43s", "12m", "5h", "41d" */
void units_format_time_of_day(double when, gboolean seconds, char *buffer,
                              size_t size); /* "14:02" local */
/* "14:02:11" for today, "22 Nov 14:02" for earlier days. */
void units_format_timestamp(double when, char *buffer, size_t size);
/* Likewise, but "14:02" for today. */
void units_format_minute(double when, char *buffer, size_t size);

/* Expression forms of the formatters. The text lasts until the end of the enclosing block. */
#define UNITS_MAX 32
#define UNITS_BYTES(value)                                                                     \
    units_apply_formatter(units_format_bytes, value, (char[UNITS_MAX]){0})
#define UNITS_PERCENT(value)                                                                   \
    units_apply_formatter(units_format_percent, value, (char[UNITS_MAX]){0})
#define UNITS_DURATION(value)                                                                  \
    units_apply_formatter(units_format_duration, value, (char[UNITS_MAX]){0})
#define UNITS_TIMESTAMP(value)                                                                 \
    units_apply_formatter(units_format_timestamp, value, (char[UNITS_MAX]){0})
#define UNITS_MINUTE(value)                                                                    \
    units_apply_formatter(units_format_minute, value, (char[UNITS_MAX]){0})
const char *units_apply_formatter(void (*format)(double, char *, size_t), double value,
                                  char *buffer);

/* A number of a struct (backend/wire/struct.h), or NAN if it is unknown. */
#define UNITS_KNOWN(value, member) ((value).given.member ? (double)(value).member : NAN)

/* Returns the seconds since 1970, with their fraction. */
double wall_clock_seconds(void);
