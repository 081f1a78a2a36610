/* What the files of this folder share: the rows of functions.def, and the tools for computing a result.
 *
 * Always: a function's arguments have the types of its signature, and are NULL only where that has a question mark.
 *         Once a computation has failed, its result doesn't count, so a function may go on without checking. */
#pragma once
#include "base/containers/map.h"
#include "base/text/text.h"
#include "sql/functions/function.h"
#include "sql/functions/time_pattern.h"
#include "sql/types/decimal.h"
#include <locale.h>

enum {
    SQL_ITEMS_MAX = SQL_VALUE_BYTES_MAX / sizeof(struct sql_value),
    SQL_STEP_WORK = 16, /* of adding a piece of text, or comparing two values */
};

/* One call of a function, for one row. */
struct sql_computation {
    const struct sql_call *call;
    struct sql_bound *bound;
    struct sql_function_cache *cache;
    const struct sql_value *v; /* the arguments */
    int n;
    int variant;
    struct arena *arena; /* for the result */
    struct bytes *text;  /* begins empty */
    VECTOR(struct sql_value) items;
    size_t items_size;
    struct sql_error *error;
    bool failed;
};

/* These return NULL. The first failure counts, and its message follows the function's name. */
struct sql_value sql_give_error(struct sql_computation *c, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
struct sql_value sql_pass_error(struct sql_computation *c); /* `c->error` is set already */
struct sql_value sql_give_overflow(struct sql_computation *c);
/* These fail if the result gets too large. */
bool sql_check_size(struct sql_computation *c, size_t bytes);
void sql_add_bytes(struct sql_computation *c, struct slice text);
void sql_add_character(struct sql_computation *c, uint32_t character);
void sql_add_item(struct sql_computation *c, struct sql_value item);
struct slice sql_finish_text(struct sql_computation *c); /* moves what was added into the arena */
/* These return a value of the result's type. */
struct sql_value sql_give_text(struct sql_computation *c);
struct sql_value sql_give_items(struct sql_computation *c);
/* Of equal keys, the first position and the last value count. */
struct sql_value sql_give_map(struct sql_computation *c);
/* Unscaled for a DECIMAL; fails if it doesn't fit. */
struct sql_value sql_give_exact(struct sql_computation *c, __int128 number);

/* The arguments after the first as an ARRAY, which the caller may also have passed in their place. */
struct sql_value sql_later_arguments(const struct sql_computation *c);
uint64_t sql_next_random(struct sql_computation *c);
/* The position of a STRING among words that are separated by blanks, in any case. -1: it is none of them. */
int sql_word_index(struct slice word, const char *words);

static inline bool sql_slice_take(struct slice *rest, const char *prefix)
{
    if (!slice_starts_with(*rest, prefix))
        return false;
    *rest = slice_of(rest->p + strlen(prefix), rest->len - strlen(prefix));
    return true;
}

static inline struct slice sql_slice_from(struct slice s, size_t start)
{
    return start ? slice_of(s.p + start, s.len - start) : s;
}

/* Each may fail, and then leaves the state as it was. */
struct sql_aggregator {
    void (*add)(struct sql_computation *c, struct bytes *state, int64_t sequence);
    void (*retract)(struct sql_computation *c, struct bytes *state); /* NULL: it can't */
    void (*merge)(struct sql_computation *c, struct bytes *state, struct slice later);
    struct sql_value (*result)(struct sql_computation *c, struct slice state);
};

struct sql_value sql_set_size(struct sql_computation *c, struct slice state); /* of COLLECT_SET */

typedef struct sql_value sql_scalar(struct sql_computation *c);
typedef bool sql_preparation(struct sql_call *call, struct sql_error *e);

struct sql_builtin {
    struct sql_function function;
    const char *signature;
    sql_scalar *scalar;
    const struct sql_aggregator *aggregator;
    sql_preparation *prepare; /* finishes the binding, where a signature can't say everything */
    int variant;              /* tells functions apart that share their code */
    double (*math)(double x);
};

/* The variants, besides kinds and roundings. */
enum { SQL_SMALLEST = -1, SQL_LARGEST = 1 };
enum { SQL_LEFT = 1, SQL_RIGHT = 2, SQL_KEEP = 4 };
enum { SQL_CONTINUOUS, SQL_DISCRETE };
enum { SQL_LOWER_CASE, SQL_UPPER_CASE, SQL_CAPITALIZED };
enum {
    SQL_URL_SCHEME,
    SQL_URL_HOST,
    SQL_URL_PORT,
    SQL_URL_PATH,
    SQL_URL_QUERY,
    SQL_URL_FRAGMENT,
    SQL_URL_PARTS
};

/* What `bound` of a call points to. */
struct sql_bound {
    const struct sql_builtin *builtin;
    struct sql_parameter {
        struct slice name;
        bool takes_null;
    } * parameters; /* one for each argument */
    int limit;      /* how many values an aggregate such as TOPK keeps. 0: one, and its result is no array */
    int64_t fraction; /* of a percentile, in units of 10^-18 */
    /* The latest pattern or regular expression, and its text. */
    struct arena compiled;
    struct slice source;
    const struct sql_time_pattern *pattern;
    struct regex *regex;
};

struct sql_function_cache {
    struct bytes text;
    VECTOR(struct sql_bound *) calls;
    struct sql_time_zones zones;
    struct regex_matcher *matcher; /* NULL: not needed yet */
    locale_t unicode;              /* likewise */
    int n_patterns;                /* of times, and regular expressions */
    uint64_t n_random;
    size_t work; /* for sql_call_work() */
};

/* Sets the types of the arguments and of the result, and the parameters. */
bool sql_signature_match(const char *signature, struct sql_call *call, struct sql_error *e);

/* These read an argument, or fail. Binding calls them for constants, so that a mistake shows before the first row. */
bool sql_read_regex(struct sql_computation *c, struct slice text);   /* into `c->bound` */
bool sql_read_pattern(struct sql_computation *c, struct slice text); /* likewise */
const struct sql_time_zone *sql_read_zone(struct sql_computation *c, struct slice name);
int64_t sql_read_interval(struct sql_computation *c, struct slice text);
const struct sql_period *sql_read_period(struct sql_computation *c, struct slice name);

sql_preparation sql_prepare_by_offset, sql_prepare_clock, sql_prepare_entries, sql_prepare_percentile,
    sql_prepare_random, sql_prepare_round, sql_prepare_sum, sql_prepare_top;

#define SCALAR(category, name, code, ...)    sql_scalar sql_scalar_##code;
#define TABLE                                SCALAR
#define AGGREGATE(category, name, code, ...) extern const struct sql_aggregator sql_aggregator_##code;
#define EXTERNAL(...)
#define PERCENTILE(...)
#include "sql/functions/functions.def"
#undef SCALAR
#undef TABLE
#undef AGGREGATE
#undef EXTERNAL
#undef PERCENTILE
