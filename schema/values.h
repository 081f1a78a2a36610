/* Converts floats, decimals, dates and times to JSON that people can read, and back, without any rounding.
 *
 * Each value_add_*() appends one JSON value, with quotes if it is a string. If the function returns false, it
 * has appended nothing. The matching value_read_*() parses that JSON value. It returns false for a value of
 * another kind or form, and adds no error message to the work. */
#pragma once
#include "schema/work.h"

/* The cost of converting one floating-point number, and of converting one time, in steps (units of CPU time).
 * The caller should charge that cost to its budget with schema_step() (work.h). */
enum { VALUE_REAL_STEPS = 20, VALUE_TIME_STEPS = 8 };

enum real_width { REAL_FLOAT, REAL_DOUBLE };
/* Appends a floating-point number with the fewest digits that parse back to the same number. Special values
 * become the strings "NaN", "Infinity" and "-Infinity". */
void value_add_real(struct bytes *out, double real, enum real_width width);
/* Reads a floating-point number. Returns false if `d` is no number, or is too large for `width`. */
bool value_read_real(const struct doc *d, enum real_width width, double *out);

/* Appends a date, given in days since 1970, in the form "2024-02-29". Dates and timestamps must be in the
 * years 1 to 9999. */
bool value_add_date(struct bytes *out, int64_t days);
bool value_read_date(const struct doc *d, int64_t *days);

struct value_time {
    int64_t seconds; /* since 1970 for a timestamp, or since midnight for a time of day */
    int32_t nanos;   /* 0 to 999,999,999 */
};
enum time_form {
    TIME_OF_DAY, /* like "13:05:00.250"; the fraction is printed with 0, 3, 6 or 9 digits */
    TIME_LOCAL,  /* like "2024-02-29T13:05:00", without a time zone */
    TIME_UTC     /* like "2024-02-29T13:05:00Z"; reading also accepts an offset such as +01:00 */
};
bool value_add_time(struct bytes *out, struct value_time time, enum time_form form);
bool value_read_time(const struct doc *d, enum time_form form, struct value_time *out);

/* Appends the decimal number unscaled / 10^scale, where `unscaled` is a big-endian integer in two's
 * complement. This function and value_read_decimal() charge their cost to the budget `w` by themselves. */
bool value_add_decimal(struct schema_work *w, struct bytes *out, struct slice unscaled, int32_t scale);
struct value_decimal {
    /* The digits as a big-endian integer in as few bytes as possible, allocated from the arena. */
    struct slice unscaled;
    int32_t scale;
    int64_t precision; /* the number of decimal digits of `unscaled` */
};
/* Reads a decimal from a JSON number, or from a string that contains a number. If `scale` is NULL, the result
 * has the scale in which the number is written. Otherwise the result has the scale *scale, and the function
 * fails if that would lose a digit. */
bool value_read_decimal(struct schema_work *w, const struct doc *d, const int32_t *scale,
                        struct value_decimal *out);
