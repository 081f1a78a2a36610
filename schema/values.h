/* Numbers, dates and times as JSON that people can read, and back. Nothing is rounded on the way.
 * Always: value_add_*() appends one JSON value, with its quotes; if it returns false, it has appended nothing. value_read_*() accepts
 *         that value. It returns false for a value of another kind or form, and adds no problem to the work. */
#pragma once
#include "schema/work.h"

enum { VALUE_REAL_STEPS = 20, VALUE_TIME_STEPS = 8 }; /* what the caller should pay for one value */

enum real_width { REAL_FLOAT, REAL_DOUBLE };
/* The fewest digits that give the same number again, or the string "NaN", "Infinity" or "-Infinity". */
void value_add_real(struct bytes *out, double real, enum real_width width);
bool value_read_real(const struct doc *d, enum real_width width, double *out); /* false also if too large */

/* "2024-02-29". Dates and timestamps lie in the years 1 to 9999. */
bool value_add_date(struct bytes *out, int64_t days);
bool value_read_date(const struct doc *d, int64_t *days);

struct value_time {
    int64_t seconds; /* since 1970, or since midnight */
    int32_t nanos;   /* 0 to 999,999,999 */
};
enum time_form {
    TIME_OF_DAY, /* "13:05:00.250"; a fraction is printed with 0, 3, 6 or 9 digits */
    TIME_LOCAL,  /* "2024-02-29T13:05:00" */
    TIME_UTC     /* "2024-02-29T13:05:00Z"; an offset such as +01:00 is read too */
};
bool value_add_time(struct bytes *out, struct value_time time, enum time_form form);
bool value_read_time(const struct doc *d, enum time_form form, struct value_time *out);

/* A decimal is unscaled / 10^scale, where `unscaled` is a big-endian integer in two's complement. These two pay their own steps. */
bool value_add_decimal(struct schema_work *w, struct bytes *out, struct slice unscaled, int32_t scale);
struct value_decimal {
    struct slice unscaled; /* as short as possible, in the arena */
    int32_t scale;
    int64_t precision; /* the digits of `unscaled` */
};
/* Reads a number, or a string with one. `scale` NULL: the scale is as written. Otherwise it fails if that scale would lose a digit. */
bool value_read_decimal(struct schema_work *w, const struct doc *d, const int32_t *scale,
                        struct value_decimal *out);
