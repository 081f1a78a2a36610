/* The scalar, aggregate and table functions. Each is a row of functions.def, which also gives docs/sql-functions.md.
 *
 * Order:  bind a call once, and then use it for each row.
 * Always: an error's message never has a value, because it may go to the processing log. */
#pragma once
#include "sql/types/value.h"

/* What the expressions of one query share. One thread at a time uses it. */
struct sql_context {
    struct heap *heap;
    struct arena *arena;  /* lasts as long as the query */
    struct arena scratch; /* has the values of expressions; the query resets it between rows */
    int64_t now_ms;       /* the query keeps it current, or fixed if it runs once */
    bool runs_once;       /* set it before compiling: NOW() is a constant then, and states may be larger */
    /* Set it before compiling a persistent query that 0.3.0 has created. Its sums and quotients of DECIMALs keep ksqlDB's types, which
     * its topic has, and which overflow easily. */
    bool has_narrow_types;
    bool writes_topic;                /* it is a persistent query, so consumers depend on its types */
    uint64_t seed;                    /* random */
    struct sql_function_cache *cache; /* compiled patterns and time zones */
    /* If it is set, a CAST, an argument or an item that fails inside an expression is reported here and gives NULL, as in ksqlDB. */
    void (*report)(struct sql_context *c, const struct sql_error *e);
    void *reporter; /* for `report` */
    /* Evaluations set the bit of each enum sql_ksql_rule that may have changed their value. */
    unsigned met_rules;
    size_t folding_work, typing_work; /* spent on constants and on common types while compiling */
};
void sql_context_init(struct sql_context *c, struct arena *a, int64_t now_ms, uint64_t seed);
void sql_context_drop(struct sql_context *c);

enum sql_function_kind {
    SQL_FUNCTION_SCALAR,
    SQL_FUNCTION_AGGREGATE,
    SQL_FUNCTION_TABLE,  /* it is called like a scalar, and returns its rows as an ARRAY, or NULL for none */
    SQL_FUNCTION_LAMBDA, /* TRANSFORM, FILTER and REDUCE, which expression/ carries out */
    SQL_FUNCTION_WINDOW, /* RANK and its kin, which once/ carries out */
};

struct sql_function {
    const char *name;
    enum sql_function_kind kind;
    const char *category, *usage, *description;
    /* Its first argument is a word such as DAYS, which it gets as a BIGINT of milliseconds. */
    bool takes_unit;
    bool is_percentile; /* an aggregate that needs all its values in order, and so has no state */
};
const struct sql_function *sql_function_find(const char *name); /* in upper case; NULL: there is none */
const struct sql_function *sql_function_at(int index);          /* NULL: past the last */

struct sql_call {
    /* The caller sets these fields, and zeroes the others. */
    const struct sql_function *function;
    struct sql_context *context;
    struct slice place;
    struct sql_argument {
        const struct sql_type *type; /* binding may change it: the caller then casts each value to that */
        const struct sql_value *constant; /* NULL: it depends on the row */
        struct slice place;
    } * arguments;
    int n_arguments;

    const struct sql_type *type; /* of the result; for a table function, an ARRAY */
    bool can_retract;            /* the aggregate works on a table */
    bool is_volatile;            /* it can't be replaced by its result, even if its arguments are constant */
    void *bound;                 /* the function's own */
};
/* COUNT(*) has no arguments. Calls of the kinds LAMBDA and WINDOW can't be bound. */
bool sql_call_bind(struct sql_call *call, struct sql_error *e);
/* The result lies in the context's scratch arena, or points into the arguments. */
bool sql_call_run(const struct sql_call *call, const struct sql_value *arguments, struct sql_value *out,
                  struct sql_error *e);

/* Roughly the nanoseconds that the context's latest call took, even if it failed, besides reading its arguments once. */
size_t sql_call_work(const struct sql_context *c);

/* The state of an aggregate is bytes without pointers, which can be stored as they are. It begins empty. A call that fails leaves it
 * unchanged. Bytes that aren't such a state give an error. */
enum { SQL_STATE_BYTES_MAX = 900 * 1000 }; /* a stored row must fit into a record */
/* `sequence` rises from row to row of a query, for LATEST_BY_OFFSET when sessions merge. */
bool sql_aggregate_add(const struct sql_call *call, struct bytes *state, const struct sql_value *arguments,
                       int64_t sequence, struct sql_error *e);
bool sql_aggregate_retract(const struct sql_call *call, struct bytes *state,
                           const struct sql_value *arguments, struct sql_error *e);
bool sql_aggregate_merge(const struct sql_call *call, struct bytes *state, struct slice later,
                         struct sql_error *e);
/* The result lies in the context's scratch arena, and doesn't point into the state. */
bool sql_aggregate_result(const struct sql_call *call, struct slice state, struct sql_value *out,
                          struct sql_error *e);

/* A percentile of `count` values, which is at least 1. The caller sorts them, and fetches the one at `index`, counted from 0. If `weight`
 * isn't 0, the values are DOUBLEs, and the result lies that part of the way to the next one. */
struct sql_rank {
    int64_t index;
    double weight;
};
struct sql_rank sql_percentile_rank(const struct sql_call *call, int64_t count);
