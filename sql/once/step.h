/* A one-time query runs as a tree of *steps*, such as scan, filter, join and sort. Each step pulls rows from
 * its input steps.
 * All steps share one row, which is an array of values. A *slot* is an index into that row. A *term* is a
 * compiled expression. To *pack* values is to encode them with sql_value_pack().
 * A step that must remember rows stores them in SQLite as packed values, with a statement of its own. So
 * neither the result nor the cost depends on SQLite's types or on its query planner.
 *
 * Memory: a step sets its own slots, and their values last until the step is asked for its next row. A step
 *         sets the slots of an input only after that input has ended. Data that grows with the topics is kept
 *         in SQLite's files.
 * Order:  build the tree; once_complete(); once_start(); once_next() until it returns false; once_stop(). A
 *         step is started again only if it belongs to a correlated subquery, or reads a topic in slices.
 * Errors: the first error stays in the query's database, and no step returns a row after it. */
#pragma once
#include "sql/once/database.h"
#include "sql/once/query.h"

struct once_slot {
    const struct sql_type *type;
    /* What computes this value of the query's row: either the step `producer`, or `subquery`. */
    const struct once_step *producer;
    struct once_subquery *subquery;
    bool is_key;
    bool is_needed;
};
struct once_slots {
    VECTOR(int);
};

/* Counts the records or expressions that have failed without failing the query, and keeps the first error. */
struct once_misfits {
    int64_t count;
    struct sql_error first;
};

/* Counts the records of a topic whose data is missing from the query's rows, wholly or in part. */
struct once_losses {
    struct once_misfits skipped;    /* records that couldn't be decoded */
    struct once_misfits incomplete; /* records with a field for which there is no column */
};

struct once_query {
    /* Must be the first field, so that the context's callback can find the query. */
    struct sql_context context;
    const struct sql_once *o;
    struct arena *arena;
    VECTOR(struct once_slot) slots;
    VECTOR(struct once_step *) steps;
    VECTOR(struct once_topic *) topics;
    int n_sorts, n_tables;

    struct sql_value *row;
    struct once_database database;
    struct bytes packed; /* the last result of once_pack_slots() */
    struct once_misfits failed_terms;
    struct {
        bool has_aggregates;
        /* A bit for each of ksqlDB's rules that has made the result differ from standard SQL. */
        unsigned differing;
        struct slice places[SQL_KSQL_RULES];
    } standard; /* the state of standard.h */
    struct sql_progress progress;
    int64_t progress_due_ms;
    unsigned calls; /* counts the calls of once_next() */
};

/* A compiled expression, with all that a step must know about it. */
struct once_term {
    const struct sql_expression *expression;
    /* If the expression only reads one value of the row, that value's index; otherwise -1. */
    int slot;
    const struct sql_type *cast; /* the type to which the value is cast; NULL for no cast */
    /* The expression's subqueries, which run before it is evaluated. */
    VECTOR(struct once_subquery *) subqueries;
    /* The indexes of the row's values that the expression reads, except those of outer queries. */
    struct once_slots reads;
    bool is_correlated; /* the expression also reads values of outer queries */

    /* This field and the next three apply if the expression is a key for sorting, grouping or joining. */
    bool is_descending;
    bool null_is_largest;
    /* A row is left without a key if the expression is NULL (`rejects_null`), or if it fails
     * (`rejects_failure`). */
    bool rejects_null, rejects_failure;
};
struct once_terms {
    VECTOR(struct once_term);
};

struct once_subquery {
    const struct sql_node *node;
    struct once_step *step;
    struct once_term column, sought; /* for IN, the two sides of: `sought` IN (SELECT `column` …) */
    /* The row's indexes of the outer queries' values that the subquery reads. */
    struct once_slots parameters;
    int slot; /* the index in the row that gets the subquery's result */
    bool is_complete;
    struct once_results *results;
};

struct once_kind {
    const char *name;
    size_t size; /* the size of this kind's struct, which begins with a struct once_step */
    /* Later steps can read only the values that this step sets, and not those that its input steps set. */
    bool hides_inputs;
    bool (*next)(struct once_step *s);
    /* The callbacks below may be NULL. */
    /* Is called at the end of planning, once it is known which of the step's values are needed by later
     * steps. */
    void (*complete)(struct once_step *s);
    void (*start)(struct once_step *s); /* if NULL, starting the step just starts its left input */
    void (*stop)(struct once_step *s);  /* may be called at any time, and more than once */
    void (*describe)(const struct once_step *s, struct bytes *out);
};

struct once_step {
    const struct once_kind *kind;
    struct once_query *query;
    struct once_input {
        struct once_step *step; /* NULL if there is no input on this side */
        struct once_terms keys; /* the expressions that sort or match this input's rows */
        /* The row's indexes of those values of this input that the step's `terms` or later steps need. */
        struct once_slots carried;
    } left, right;
    struct once_terms terms;
    struct once_slots slots;
    bool has_correlated_term;
    struct arena values; /* memory for the values of the step's current row; once_next() resets it */
    struct bytes key;
};

/* A call of an aggregate, a table function or a window function. */
struct once_call {
    const struct sql_call *bound; /* NULL for a window function */
    struct once_terms arguments;
    bool is_distinct;
    struct slice place;
};

/* ---- building ---- */

void *once_step_new(struct once_query *q, const struct once_kind *kind, struct once_step *input);
int once_slot_new(struct once_query *q, struct once_step *producer, const struct sql_type *type);
bool once_slots_have(const struct once_slots *slots, int slot);
/* Marks the values at these indexes of the query's row as needed, so that they are decoded or computed.
 * Returns `slots`. */
struct once_slots once_need_slots(struct once_query *q, struct once_slots slots);
struct once_term once_slot_term(struct once_query *q, int slot);
const struct sql_type *once_term_type(const struct once_term *term);
void once_add_term(struct once_step *s, struct once_terms *list, const struct once_term *term);
bool once_is_correlated(const struct once_step *s);
/* Returns true if the step `s`, or a step that feeds it, sets every value of the row that the expression
 * `term` reads. */
bool once_provides(const struct once_step *s, const struct once_term *term);
/* Ends the planning of the tree of steps below `s`: finds out which of the row's values each step must
 * decode, compute and pass on. Before the call, mark the values of the query's result with
 * once_need_slots(). */
void once_complete(struct once_step *s);

/* ---- running ---- */

void once_start(struct once_step *s);
bool once_next(struct once_step *s);
void once_stop(struct once_step *s); /* Stops the step and its inputs. `s` may be NULL. */

/* Returns false if the query is interrupted or has failed. */
bool once_goes_on(struct once_query *q);
/* Reports the query's progress to the user if that is due. Returns false if the query is interrupted or has
 * failed. */
bool once_tick(struct once_query *q);
/* Fails the query if `bytes`, which one step holds for one row, is too much. */
bool once_check_size(struct once_query *q, size_t bytes);
bool once_fail(struct once_query *q, struct slice place, const char *message);
void once_count_misfit(struct once_misfits *m, const struct sql_error *why);
/* Returns the query's database, and opens it at the first use. */
struct once_database *once_database(struct once_query *q);

/* Evaluates the expression `term` on the query's current row. If the evaluation fails, the function counts
 * the failure, sets *out to SQL's NULL, and returns false. */
bool once_evaluate(struct once_query *q, const struct once_term *term, struct arena *a,
                   struct sql_value *out);
bool once_terms_hold(struct once_step *s);
void once_subquery_run(struct once_subquery *subquery, struct arena *a);
/* Returns the latest of the timestamps that the current row has at the indexes `times`, or INT64_MIN if all
 * of them are NULL. */
int64_t once_row_time(const struct once_query *q, const struct once_slots *times);

/* Evaluates the expressions `keys` on the current row, and encodes their values into s->key. Returns false if
 * an expression with `rejects_null` is NULL, or an expression with `rejects_failure` fails. */
bool once_pack_key(struct once_step *s, const struct once_terms *keys);
struct slice once_pack_slots(struct once_query *q, const struct once_slots *slots);
bool once_unpack(struct once_query *q, struct arena *a, struct slice *rest, const struct sql_type *type,
                 struct sql_value *out);
bool once_unpack_slots(struct once_step *s, const struct once_slots *slots, struct slice packed);

/* ---- the kinds of steps; scan.h has one more ---- */

extern const struct once_kind once_single_row;
/* A step that passes on only the rows for which all its conditions (`terms`) are true. */
extern const struct once_kind once_filter;
/* A step that evaluates each of its expressions (`terms`), and stores the values in the row. */
extern const struct once_kind once_compute;

/* Creates the step for table functions such as EXPLODE. The step repeats each row once for each result, and
 * puts the results of several functions side by side. once_explode_add() adds a call, and returns the slot of
 * its result. */
struct once_step *once_explode_new(struct once_query *q);
int once_explode_add(struct once_step *s, const struct once_call *call);
/* Creates a step that repeats each row for each tumbling or hopping window that contains the row. The step's
 * two slots get the window's start and end. */
struct once_step *once_windows_new(struct once_step *input, const struct sql_window *window,
                                   struct once_slots times);
struct once_step *once_limit_new(struct once_step *input, int64_t offset, int64_t limit);

/* once_sort_new() creates the step for a stable sort. once_combine_new() creates the step for UNION,
 * INTERSECT or EXCEPT, or for DISTINCT if `how` is SQL_SINGLE. Both steps put the value of their key number i
 * into their slot number i (an index into the query's row). */
struct once_step *once_sort_new(struct once_step *input, int64_t limit);
struct once_step *once_combine_new(struct once_step *left, struct once_step *right, enum sql_combination how);
/* Registers the virtual table through which SQLite reads the rows of a step's inputs. */
int once_register_inputs(sqlite3 *connection);

/* The join step, which pairs the left and right rows whose keys are equal, and for which all the step's terms
 * are true. */
extern const struct once_kind once_join;
struct once_pairing {
    bool keeps_left, keeps_right; /* for an outer join: the side's rows are kept even without a match */
    struct sql_within within;
    struct once_slots left_times, right_times;
};
struct once_step *once_join_new(struct once_step *left, struct once_step *right,
                                const struct once_pairing *pairing);
const struct once_pairing *once_join_pairing(const struct once_step *s);
/* Creates a step that stores the rows of `input`, by joining them with a single row. So `input` runs only
 * once, however often the new step is started. */
struct once_step *once_store_new(struct once_step *input);

/* Creates the step for GROUP BY. The step puts these values into the query's row: the keys, then the bounds
 * of a session window if `gap_ms` isn't 0, and then the aggregates. A key that is just a value of the input
 * row stays at its index (slot). */
struct once_step *once_group_new(struct once_step *input, const struct once_terms *keys, int64_t gap_ms,
                                 struct once_slots times);
int once_group_add(struct once_step *s, const struct once_call *call);

/* Creates the step for one function call with OVER. The step adds one value to the query's row: the call's
 * result. */
struct once_step *once_over_new(struct once_step *input, const struct sql_node *node,
                                const struct once_call *call, const struct once_terms *partition,
                                const struct once_terms *order, struct sql_error *e);
