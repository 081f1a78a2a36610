/* Values: how they compare, convert, print and are stored.
 *
 * Memory: a value owns nothing. Its bytes and items lie in a record or an arena, and never change.
 * Always: a value that isn't NULL has the kind of its type, and a decimal has its type's scale. A STRING is valid UTF-8. The keys of a
 *         MAP differ from each other. A zeroed value is NULL. */
#pragma once
#include "base/text/json.h"
#include "sql/common/error.h"
#include "sql/types/type.h"

enum {
    SQL_DECIMAL_DIGITS = 38,        /* a type may allow more, but a value with more is an error */
    SQL_VALUE_BYTES_MAX = 32 << 20, /* no expression makes a larger value */
};

/* The rules of ksqlDB that surprise a user of standard SQL. once/standard.h tells that user when one of them changes a result. */
enum sql_ksql_rule {
    SQL_KSQL_NONE,
    SQL_KSQL_NULL_IS_FALSE, /* a comparison with NULL is FALSE, so its NOT is TRUE */
    SQL_KSQL_TIME_IS_TEXT,  /* = compares two texts of times letter by letter */
    SQL_KSQL_EMPTY_IS_ZERO, /* a mean or a deviation of too few values is 0 */
    SQL_KSQL_STDDEV_IS_VARIANCE,
    SQL_KSQL_RULES
};

struct sql_value {
    enum sql_kind kind;
    union {
        int32_t scale; /* DECIMAL */
        enum sql_ksql_rule
            rule; /* DOUBLE: an aggregate has this value only by that rule. It isn't compared or stored */
    };
    union {
        /* INTEGER and BIGINT. BOOLEAN: 0 or 1. DATE: days since 1970. TIME, TIMESTAMP: milliseconds since midnight or 1970, in UTC. */
        int64_t integer;
        double real;
        __int128 unscaled;
        struct slice bytes; /* STRING, BYTES */
        struct {
            const struct sql_value
                *v; /* ARRAY: its elements. STRUCT: its fields. MAP: key, value, key, value… */
            int n;  /* of `v`, so twice the entries of a MAP */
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
/* About the bytes that a copy takes. It stops counting soon after SQL_VALUE_BYTES_MAX. */
size_t sql_value_size(const struct sql_value *value);
/* The same for its text. */
size_t sql_value_text_size(const struct sql_value *value, const struct sql_type *type);
/* Makes a MAP of `n` keys and values, in place. A key that comes again keeps its first place, and gets its last value. */
struct sql_value sql_value_map(struct heap *heap, struct sql_value *items, int n);
/* A total order of the values of one type. NULL comes first, NaN last, and the order of a MAP's entries doesn't count.
 * INTEGER, BIGINT and any DECIMAL also compare with each other. */
int sql_value_compare(const struct sql_value *x, const struct sql_value *y);

/* CAST. It fails if the value doesn't fit, with a message that doesn't have the value. `out` may be `value`. */
bool sql_can_cast(const struct sql_type *from, const struct sql_type *to);
bool sql_value_cast(struct arena *a, const struct sql_value *value, const struct sql_type *from,
                    const struct sql_type *to, struct sql_value *out, struct sql_error *e);

/* Reads any beginning of true, false, yes or no, in any case. */
bool sql_boolean_parse(struct slice text, bool *out);

/* Appends the value as CAST(… AS STRING) gives it. NULL is "null", and BYTES are in base64. */
void sql_value_print(struct bytes *out, const struct sql_value *value, const struct sql_type *type);
/* Writes the value as ksqlDB's REST API does: times as ISO 8601, BYTES in base64. `name` is as in base/text/json.h. */
void sql_value_print_json(struct json *j, const char *name, const struct sql_value *value,
                          const struct sql_type *type);

/* Appends the stored form. For values of one type it is equal if they are, sorts bytewise as they compare, and is no prefix of another. */
void sql_value_pack(struct bytes *out, const struct sql_value *value);
/* Takes one value from `rest`, and may point into it. False: the bytes aren't a value of that type. */
bool sql_value_unpack(struct arena *a, struct slice *rest, const struct sql_type *type,
                      struct sql_value *out);
