/* A one-time query is a tree of steps, each of which pulls rows from its inputs. A step that must remember rows gives them to SQLite as
 * packed values, with a statement of its own. So neither the result nor the cost depends on SQLite's types or its choice of a plan.
 *
 * Memory: all steps share one row. A step sets its own slots, and their values last until it is asked for its next row. It sets the
 *         slots of an input only after that input has ended. What grows with the topics is in SQLite's files.
 * Order:  build the tree; once_complete(); once_start(); once_next() until it is false; once_stop(). Only the steps of a correlated
 *         subquery start again, and those that read a topic in slices.
 * Errors: the first one stays in the query's database, and no step has a row after it. */
#pragma once
#include "sql/once/database.h"
#include "sql/once/query.h"

struct once_slot {
    const struct sql_type *type;
    /* One of these two sets it. */
    const struct once_step *producer;
    struct once_subquery *subquery;
    bool is_key;
    bool is_needed;
};
struct once_slots {
    VECTOR(int);
};

/* Records or expressions that have failed without failing the query. */
struct once_misfits {
    int64_t count;
    struct sql_error first;
};

/* What the rows of a topic lack. */
struct once_losses {
    struct once_misfits skipped;    /* records that don't fit */
    struct once_misfits incomplete; /* records with a field that no column has */
};

struct once_query {
    struct sql_context context; /* first, for its callback */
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
        unsigned differing; /* the rules that have made a difference */
        struct slice places[SQL_KSQL_RULES];
    } standard; /* standard.h */
    struct sql_progress progress;
    int64_t progress_due_ms;
    unsigned calls; /* of once_next() */
};

/* An expression, with all that a step must know about it. */
struct once_term {
    const struct sql_expression *expression;
    int slot;                                  /* if the expression is just that; else -1 */
    const struct sql_type *cast;               /* NULL: it keeps its type */
    VECTOR(struct once_subquery *) subqueries; /* they run before the expression */
    struct once_slots reads;                   /* without the slots of outer queries */
    bool is_correlated;                        /* it reads those too */

    /* As a key: */
    bool is_descending;
    bool null_is_largest;
    bool rejects_null, rejects_failure; /* such a row has no key */
};
struct once_terms {
    VECTOR(struct once_term);
};

struct once_subquery {
    const struct sql_node *node;
    struct once_step *step;
    struct once_term column, sought; /* `sought` IN (SELECT `column` …) */
    struct once_slots parameters;    /* what it reads of outer queries */
    int slot;                        /* for its result */
    bool is_complete;
    struct once_results *results;
};

struct once_kind {
    const char *name;
    size_t size;       /* of the struct that begins with the step */
    bool hides_inputs; /* its rows have only its own slots */
    bool (*next)(struct once_step *s);
    /* These may be NULL. */
    void (*complete)(struct once_step *s); /* comes when it is known which of its slots are needed */
    void (*start)(struct once_step *s);    /* NULL: it just starts the left input */
    void (*stop)(struct once_step *s);     /* may come at any time, and more than once */
    void (*describe)(const struct once_step *s, struct bytes *out);
};

struct once_step {
    const struct once_kind *kind;
    struct once_query *query;
    struct once_input {
        struct once_step *step;    /* NULL: none */
        struct once_terms keys;    /* the expressions that sort or match this input's rows */
        struct once_slots carried; /* those of its slots that `terms` or later steps need */
    } left, right;
    struct once_terms terms;
    struct once_slots slots;
    bool has_correlated_term;
    struct arena values; /* once_next() resets it */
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
struct once_slots once_need_slots(struct once_query *q, struct once_slots slots); /* returns them */
struct once_term once_slot_term(struct once_query *q, int slot);
const struct sql_type *once_term_type(const struct once_term *term);
void once_add_term(struct once_step *s, struct once_terms *list, const struct once_term *term);
bool once_is_correlated(const struct once_step *s);
bool once_provides(const struct once_step *s, const struct once_term *term); /* all that the term reads */
/* Finds out what each step must decode, compute and carry. Mark the slots of the result as needed before. */
void once_complete(struct once_step *s);

/* ---- running ---- */

void once_start(struct once_step *s);
bool once_next(struct once_step *s);
void once_stop(struct once_step *s); /* with its inputs; NULL is fine */

bool once_goes_on(struct once_query *q);                  /* false: it is interrupted, or has failed */
bool once_tick(struct once_query *q);                     /* the same, and it reports the progress */
bool once_check_size(struct once_query *q, size_t bytes); /* of what one step holds for one row */
bool once_fail(struct once_query *q, struct slice place, const char *message);
void once_count_misfit(struct once_misfits *m, const struct sql_error *why);
struct once_database *once_database(struct once_query *q); /* opens it at the first use */

/* False: the expression has failed, which is counted, and its value is NULL. */
bool once_evaluate(struct once_query *q, const struct once_term *term, struct arena *a,
                   struct sql_value *out);
bool once_terms_hold(struct once_step *s);
void once_subquery_run(struct once_subquery *subquery, struct arena *a);
/* The latest; INT64_MIN: all are NULL. */
int64_t once_row_time(const struct once_query *q, const struct once_slots *times);

/* Into s->key; false: a term rejects the row. */
bool once_pack_key(struct once_step *s, const struct once_terms *keys);
struct slice once_pack_slots(struct once_query *q, const struct once_slots *slots);
bool once_unpack(struct once_query *q, struct arena *a, struct slice *rest, const struct sql_type *type,
                 struct sql_value *out);
bool once_unpack_slots(struct once_step *s, const struct once_slots *slots, struct slice packed);

/* ---- the kinds of steps; scan.h has one more ---- */

extern const struct once_kind once_single_row;
extern const struct once_kind once_filter;  /* passes the rows for which all terms hold */
extern const struct once_kind once_compute; /* has a slot for each term */

/* Repeats each row for the results of table functions, side by side. Adding a call returns its slot. */
struct once_step *once_explode_new(struct once_query *q);
int once_explode_add(struct once_step *s, const struct once_call *call);
/* Repeats each row for its tumbling or hopping windows. Its two slots are their bounds. */
struct once_step *once_windows_new(struct once_step *input, const struct sql_window *window,
                                   struct once_slots times);
struct once_step *once_limit_new(struct once_step *input, int64_t offset, int64_t limit);

/* The slots of these two get the values of their first keys. The sort is stable. SQL_SINGLE means DISTINCT. */
struct once_step *once_sort_new(struct once_step *input, int64_t limit);
struct once_step *once_combine_new(struct once_step *left, struct once_step *right, enum sql_combination how);
/* Registers the virtual table through which SQLite reads the rows of a step's inputs. */
int once_register_inputs(sqlite3 *connection);

/* Pairs the rows whose keys are equal, and for which all terms hold. */
extern const struct once_kind once_join;
struct once_pairing {
    bool keeps_left, keeps_right; /* even without a partner */
    struct sql_within within;
    struct once_slots left_times, right_times;
};
struct once_step *once_join_new(struct once_step *left, struct once_step *right,
                                const struct once_pairing *pairing);
const struct once_pairing *once_join_pairing(const struct once_step *s);
/* Joins a single row with the input. So the input runs only once, however often the result starts. */
struct once_step *once_store_new(struct once_step *input);

/* Its slots are the keys, the bounds of a session if `gap_ms` isn't 0, and the aggregates. A key that is a slot stays in it. */
struct once_step *once_group_new(struct once_step *input, const struct once_terms *keys, int64_t gap_ms,
                                 struct once_slots times);
int once_group_add(struct once_step *s, const struct once_call *call);

/* A call with OVER, whose result is the step's slot. */
struct once_step *once_over_new(struct once_step *input, const struct sql_node *node,
                                const struct once_call *call, const struct once_terms *partition,
                                const struct once_terms *order, struct sql_error *e);
