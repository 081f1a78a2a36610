/* What the implementations of SQL's built-in functions share: the struct for a row of functions.def, and
 * helpers that build a function's result.
 *
 * Always: a function's arguments have the types of its signature. An argument can be NULL only where the
 *         signature has a question mark.
 *         Once a computation has failed, its result is ignored. So a function may go on without checking for
 *         a failure. */
#pragma once
#include "base/containers/map.h"
#include "base/text/text.h"
#include "sql/functions/function.h"
#include "sql/functions/time_pattern.h"
#include "sql/types/decimal.h"
#include <locale.h>

enum {
    SQL_ITEMS_MAX = SQL_VALUE_BYTES_MAX / sizeof(struct sql_value),
    SQL_STEP_WORK = 16, /* the estimated cost of appending a piece of text, or of comparing two values */
};

/* One call of a function, for one row. */
struct sql_computation {
    const struct sql_call *call;
    struct sql_bound *bound;
    struct sql_function_cache *cache;
    const struct sql_value *v; /* the arguments */
    int n;
    int variant;
    struct arena *arena; /* memory for the result */
    struct bytes *text;  /* a buffer for building the result's text; it is empty when the call begins */
    VECTOR(struct sql_value) items;
    size_t items_size;
    struct sql_error *error;
    bool failed;
};

/* sql_give_error(), sql_pass_error() and sql_give_overflow() fail the current call of a SQL function, and
 * return SQL's NULL. Only the first failure is kept. Its message is prefixed with the SQL function's name. */
struct sql_value sql_give_error(struct sql_computation *c, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Fails the current call of a SQL function with the message that is already in `c->error`, and returns SQL's
 * NULL. */
struct sql_value sql_pass_error(struct sql_computation *c);
struct sql_value sql_give_overflow(struct sql_computation *c);
/* sql_check_size() fails the current call of a SQL function if `bytes` is too large for a result.
 * sql_add_bytes(), sql_add_character() and sql_add_item() append to the text or the items of the result, and
 * likewise fail the call if the result gets too large. */
bool sql_check_size(struct sql_computation *c, size_t bytes);
void sql_add_bytes(struct sql_computation *c, struct slice text);
void sql_add_character(struct sql_computation *c, uint32_t character);
void sql_add_item(struct sql_computation *c, struct sql_value item);
/* Moves the text that was appended to c->text so far into the arena, and returns that text. */
struct slice sql_finish_text(struct sql_computation *c);
/* sql_give_text() returns the text that was appended to c->text, and sql_give_items() returns the items that
 * sql_add_item() has appended. The value has the SQL function's result type. */
struct sql_value sql_give_text(struct sql_computation *c);
struct sql_value sql_give_items(struct sql_computation *c);
/* Returns the items that sql_add_item() has appended, which are keys and values in turn, as a MAP. A repeated
 * key keeps its first position, and gets its last value. */
struct sql_value sql_give_map(struct sql_computation *c);
/* Returns `number` as a value of the result's type; for a DECIMAL, `number` is the unscaled value. Fails the
 * call if the number doesn't fit. */
struct sql_value sql_give_exact(struct sql_computation *c, __int128 number);

/* Returns the arguments after the first as one ARRAY. If the query has passed a single ARRAY in their place,
 * returns that ARRAY. */
struct sql_value sql_later_arguments(const struct sql_computation *c);
uint64_t sql_next_random(struct sql_computation *c);
/* Returns the position of `word` in the blank-separated list `words`, ignoring case. Returns -1 if the word
 * isn't in the list. */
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

/* The implementation of an aggregate function. Each callback may fail, and then leaves `state` unchanged. */
struct sql_aggregator {
    void (*add)(struct sql_computation *c, struct bytes *state, int64_t sequence);
    /* Removes a row that was added earlier from the aggregate's state. NULL if the aggregate can't do
     * that. */
    void (*retract)(struct sql_computation *c, struct bytes *state);
    void (*merge)(struct sql_computation *c, struct bytes *state, struct slice later);
    struct sql_value (*result)(struct sql_computation *c, struct slice state);
};

/* Returns the number of values in a state of COLLECT_SET. */
struct sql_value sql_set_size(struct sql_computation *c, struct slice state);

typedef struct sql_value sql_scalar(struct sql_computation *c);
typedef bool sql_preparation(struct sql_call *call, struct sql_error *e);

struct sql_builtin {
    struct sql_function function;
    const char *signature;
    sql_scalar *scalar;
    const struct sql_aggregator *aggregator;
    /* Makes the checks and chooses the types that the signature can't express, once for each call in a
     * query. */
    sql_preparation *prepare;
    int variant; /* distinguishes SQL functions that share one C function */
    double (*math)(double x);
};

/* Values of `variant`. Other functions use an enum sql_kind or an enum sql_rounding as their variant. */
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

/* What is prepared once for a function call in a query, and used for each row. `sql_call.bound` points to
 * it. */
struct sql_bound {
    const struct sql_builtin *builtin;
    struct sql_parameter {
        struct slice name;
        bool takes_null;
    } * parameters; /* one for each argument */
    /* How many values an aggregate such as TOPK keeps; 0 if it keeps one value, and returns no array. */
    int limit;
    int64_t fraction; /* the fraction that a percentile asks for, in units of 10^-18 */
    /* A cache for the time pattern or regular expression that this call has compiled last: its memory, its
     * text, and its compiled form. */
    struct arena compiled;
    struct slice source;
    const struct sql_time_pattern *pattern;
    struct regex *regex;
};

struct sql_function_cache {
    struct bytes text;
    VECTOR(struct sql_bound *) calls;
    struct sql_time_zones zones;
    struct regex_matcher *matcher; /* NULL until it is first needed */
    locale_t unicode;              /* NULL until it is first needed */
    int n_patterns;                /* the number of the query's time patterns and regular expressions */
    uint64_t n_random;
    size_t work; /* roughly the nanoseconds that the latest function call took; see sql_call_work() */
};

/* Matches a call against the function's signature. Sets the types of the call's arguments and of its result,
 * and the call's parameters. */
bool sql_signature_match(const char *signature, struct sql_call *call, struct sql_error *e);

/* The five sql_read_…() functions below parse an argument of a SQL function, and fail the call if the
 * argument is invalid. For a constant argument they also run when the query is compiled, so that a mistake
 * shows before the first row. */
/* Compiles a regular expression into c->bound->regex. */
bool sql_read_regex(struct sql_computation *c, struct slice text);
/* Compiles a time pattern into c->bound->pattern. */
bool sql_read_pattern(struct sql_computation *c, struct slice text);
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
