/* SQL's built-in scalar, aggregate and table functions. Each function is a row of functions.def, from which
 * docs/sql-functions.md is generated too. To *bind* a call is to check its arguments' types, and to prepare
 * it for use.
 *
 * Order:  bind a call once, and then run it for each row.
 * Always: an error message never contains a row's data, because the message may go to the processing log. */
#pragma once
#include "sql/types/value.h"

/* What the expressions of one query share. Only one thread at a time may use a context. */
struct sql_context {
    struct heap *heap;
    struct arena *arena;  /* lasts as long as the query */
    struct arena scratch; /* holds the computed values of expressions; the query resets it between rows */
    /* The wall-clock time: a continuous query keeps it current, and a one-time query keeps it fixed. */
    int64_t now_ms;
    /* This is a one-time query, so NOW() is a constant, and aggregates' states may be larger; set it before
     * compiling. */
    bool runs_once;
    /* Set this before compiling a persistent query that weir 0.3.0 has created. Sums and quotients of
     * DECIMALs then keep ksqlDB's types. Those types overflow easily, but the query's topic already uses
     * them. */
    bool has_narrow_types;
    /* This is a persistent query, so consumers of its topic depend on its types. */
    bool writes_topic;
    uint64_t seed;                    /* a random number */
    struct sql_function_cache *cache; /* compiled patterns and time zones */
    /* If this callback is set, a CAST, an argument or an item that fails inside an expression gives NULL, as
     * in ksqlDB, and the error is passed to the callback. */
    void (*report)(struct sql_context *c, const struct sql_error *e);
    void *reporter; /* user data for `report` */
    /* A bit for each of ksqlDB's deviations from standard SQL (enum sql_ksql_rule). Evaluating an expression
     * sets the bits of the deviations that may have changed its result. */
    unsigned met_rules;
    /* The effort that compiling has spent on folding constants, and on finding common types. */
    size_t folding_work, typing_work;
};
void sql_context_init(struct sql_context *c, struct arena *a, int64_t now_ms, uint64_t seed);
void sql_context_drop(struct sql_context *c);

enum sql_function_kind {
    SQL_FUNCTION_SCALAR,
    SQL_FUNCTION_AGGREGATE,
    /* Is called like a scalar function, and returns its rows as an ARRAY, or NULL for no rows. */
    SQL_FUNCTION_TABLE,
    SQL_FUNCTION_LAMBDA, /* TRANSFORM, FILTER and REDUCE, which are implemented in expression/ */
    SQL_FUNCTION_WINDOW, /* RANK and the other window functions, which are implemented in once/ */
};

struct sql_function {
    const char *name;
    enum sql_function_kind kind;
    const char *category, *usage, *description;
    /* The function's first argument is a word such as DAYS, which the implementation gets as a BIGINT of
     * milliseconds. */
    bool takes_unit;
    /* The function is an aggregate that needs all its values sorted, and so has no running state. */
    bool is_percentile;
};
/* Returns the built-in function with this name, which must be in upper case. Returns NULL if there is no such
 * function. */
const struct sql_function *sql_function_find(const char *name);
/* Returns the built-in function at this index, for listing all functions. Returns NULL if `index` is past the
 * last function. */
const struct sql_function *sql_function_at(int index);

struct sql_call {
    /* The caller sets the fields from here to `n_arguments`, and zeroes the others. */
    const struct sql_function *function;
    struct sql_context *context;
    struct slice place;
    struct sql_argument {
        /* sql_call_bind() may change this type; the caller must then cast each value to the new type. */
        const struct sql_type *type;
        /* The argument's value if it is constant; NULL if it depends on the row. */
        const struct sql_value *constant;
        struct slice place;
    } * arguments;
    int n_arguments;

    const struct sql_type *type; /* the result's type; an ARRAY for a table function */
    /* The aggregate can remove a row again, which it must to aggregate a table. */
    bool can_retract;
    bool is_volatile; /* the result may differ between calls, even if the arguments are constant */
    void *bound;      /* private data of the function's implementation */
};
/* Prepares ("binds") a call of a SQL function once for a query: checks the arguments' types, and sets the
 * result's type. COUNT(*) is passed as a call without arguments. Calls of the kinds SQL_FUNCTION_LAMBDA and
 * SQL_FUNCTION_WINDOW can't be bound. */
bool sql_call_bind(struct sql_call *call, struct sql_error *e);
/* Runs a call that sql_call_bind() has prepared, on one row's arguments. The result is in the context's
 * scratch arena, or points into the arguments. */
bool sql_call_run(const struct sql_call *call, const struct sql_value *arguments, struct sql_value *out,
                  struct sql_error *e);

/* Returns roughly how many nanoseconds the context's latest function call took, even if that call failed. The
 * time to read each argument once isn't included. */
size_t sql_call_work(const struct sql_context *c);

/* The state of an aggregate is a string of bytes without pointers, so it can be stored as it is. A new state
 * is empty. A call that fails leaves the state unchanged. Bytes that are no valid state give an error. */
enum { SQL_STATE_BYTES_MAX = 900 * 1000 }; /* a stored state must fit into one Kafka record */
/* Adds one row to an aggregate's state. `sequence` must rise from row to row of a query; LATEST_BY_OFFSET
 * needs it when session windows merge. */
bool sql_aggregate_add(const struct sql_call *call, struct bytes *state, const struct sql_value *arguments,
                       int64_t sequence, struct sql_error *e);
bool sql_aggregate_retract(const struct sql_call *call, struct bytes *state,
                           const struct sql_value *arguments, struct sql_error *e);
bool sql_aggregate_merge(const struct sql_call *call, struct bytes *state, struct slice later,
                         struct sql_error *e);
/* Computes the aggregate's value from its state. The value is in the context's scratch arena, and doesn't
 * point into the state. */
bool sql_aggregate_result(const struct sql_call *call, struct slice state, struct sql_value *out,
                          struct sql_error *e);

/* Says where a percentile lies among `count` sorted values (count >= 1). The caller sorts the values, and
 * takes the value at `index`, counted from 0. If `weight` isn't 0, the values are DOUBLEs, and the percentile
 * lies that fraction of the way to the next value. */
struct sql_rank {
    int64_t index;
    double weight;
};
struct sql_rank sql_percentile_rank(const struct sql_call *call, int64_t count);
