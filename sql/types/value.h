/* SQL values, and how they are compared, cast, printed and encoded for storage.
 *
 * Memory: a value owns no memory. Its bytes and items lie in a record or an arena, and never change.
 * Always: a value that isn't NULL has the kind of its type, and a decimal has its type's scale. A STRING is
 *         valid UTF-8. The keys of a MAP differ from each other. A zeroed value is NULL. */
#pragma once
#include "base/text/json.h"
#include "sql/common/error.h"
#include "sql/types/type.h"

enum {
    /* The most digits that a DECIMAL value can have. A DECIMAL type may allow more digits, but a value with
     * more is an error. */
    SQL_DECIMAL_DIGITS = 38,
    SQL_VALUE_BYTES_MAX = 32 << 20, /* no expression makes a larger value */
};

/* The rules of ksqlDB that surprise a user of standard SQL. once/standard.h tells the user when one of these
 * rules has changed a result. */
enum sql_ksql_rule {
    SQL_KSQL_NONE,
    SQL_KSQL_NULL_IS_FALSE, /* a comparison with NULL is FALSE, so its NOT is TRUE */
    SQL_KSQL_TIME_IS_TEXT,  /* = compares two strings that hold times letter by letter, and not as times */
    SQL_KSQL_EMPTY_IS_ZERO, /* a mean or a deviation of too few values is 0 */
    SQL_KSQL_STDDEV_IS_VARIANCE,
    SQL_KSQL_RULES
};

struct sql_value {
    enum sql_kind kind;
    union {
        int32_t scale; /* for a DECIMAL: the number of digits after the point */
        /* For a DOUBLE that is an aggregate's result: the deviation of ksqlDB from standard SQL that has led
         * to this value, if any. The field is neither compared nor stored. */
        enum sql_ksql_rule rule;
    };
    union {
        /* The value of an INTEGER or BIGINT. For a BOOLEAN, 0 or 1. For a DATE, days since 1970. For a TIME,
         * milliseconds since midnight. For a TIMESTAMP, milliseconds since 1970 in UTC. */
        int64_t integer;
        double real;
        __int128 unscaled;
        struct slice bytes; /* the value of a STRING or BYTES */
        struct {
            /* An ARRAY's elements, a STRUCT's fields, or a MAP's key, value, key, value… */
            const struct sql_value *v;
            int n; /* the length of `v`; for a MAP, twice the number of entries */
        } items;
    };
};

#define SQL_NULL_VALUE                     ((struct sql_value){0})
#define SQL_INTEGER_VALUE(of_kind, number) ((struct sql_value){.kind = (of_kind), .integer = (number)})
#define SQL_DOUBLE_VALUE(number)           ((struct sql_value){.kind = SQL_DOUBLE, .real = (number)})
#define SQL_BYTES_VALUE(of_kind, slice)    ((struct sql_value){.kind = (of_kind), .bytes = (slice)})
#define SQL_ITEMS_VALUE(of_kind, values, count)                                                              \
    ((struct sql_value){.kind = (of_kind), .items = {(values), (count)}})

struct sql_value sql_value_copy(struct arena *a, const struct sql_value *value);
/* Returns roughly how many bytes a copy of the value takes. Counting stops soon after SQL_VALUE_BYTES_MAX. */
size_t sql_value_size(const struct sql_value *value);
/* Returns roughly how many bytes the value takes as text. Counting stops soon after SQL_VALUE_BYTES_MAX. */
size_t sql_value_text_size(const struct sql_value *value, const struct sql_type *type);
/* Makes a MAP from `n` items, which are keys and values in turn, reusing the array `items`. A repeated key
 * keeps its first position, and gets its last value. */
struct sql_value sql_value_map(struct heap *heap, struct sql_value *items, int n);
/* Compares two values of one type, in a total order. NULL comes first, NaN last, and the order of a MAP's
 * entries doesn't matter. INTEGER, BIGINT and any DECIMAL can also be compared with each other. */
int sql_value_compare(const struct sql_value *x, const struct sql_value *y);

/* SQL's CAST. sql_can_cast() tells whether the types allow a cast. sql_value_cast() fails if the value
 * doesn't fit, with a message that doesn't contain the value. `out` may point to `value`. */
bool sql_can_cast(const struct sql_type *from, const struct sql_type *to);
bool sql_value_cast(struct arena *a, const struct sql_value *value, const struct sql_type *from,
                    const struct sql_type *to, struct sql_value *out, struct sql_error *e);

/* Parses true, false, yes or no, or any prefix of these words, ignoring case. */
bool sql_boolean_parse(struct slice text, bool *out);

/* Appends the value as CAST(… AS STRING) gives it. NULL is "null", and BYTES are in base64. */
void sql_value_print(struct bytes *out, const struct sql_value *value, const struct sql_type *type);
/* Writes the value as ksqlDB's REST API does: times as ISO 8601, BYTES in base64. `name` is the JSON member's
 * name, as in base/text/json.h. */
void sql_value_print_json(struct json *j, const char *name, const struct sql_value *value,
                          const struct sql_type *type);

/* Appends the value's encoding for storage. Two values of one type have equal encodings if they are equal,
 * and their encodings sort bytewise as the values compare. No encoding is a prefix of another of that
 * type. */
void sql_value_pack(struct bytes *out, const struct sql_value *value);
/* Decodes one value that sql_value_pack() has written, and removes it from the front of `rest`. The value may
 * point into `rest`. Returns false if the bytes are no value of this type. */
bool sql_value_unpack(struct arena *a, struct slice *rest, const struct sql_type *type,
                      struct sql_value *out);
