/* The steps of a continuous query, which the planner hands to the operators. A row passes the joins, then
 * WHERE, then either GROUP BY or else PARTITION BY and the table functions, and at last SELECT.
 *
 * A row is an array of values, and a *slot* is an index into that array. A row has the slots of each input,
 * each followed by one slot for the key of that input's join. Then come the slots of computed values.
 * GROUP BY makes rows of another layout: the window's start and end, the GROUP BY terms, and the
 * aggregates. */
#pragma once
#include "sql/flow/plan.h"

enum { SQL_INPUTS_MAX = 32 };
enum { SQL_LEFT, SQL_RIGHT, SQL_SIDES };
/* Indexes into a row that GROUP BY makes: the window's start, its end, and the first GROUP BY term. */
enum { SQL_GROUP_START, SQL_GROUP_END, SQL_GROUP_TERMS };

struct sql_slots {
    VECTOR(int);
};

struct sql_term {
    const struct sql_node *node;
    const struct sql_expression *value;
    int slot;         /* the index in the row at which PARTITION BY stores the term's value */
    bool reads_value; /* the term reads a column of the record's value, so the term is NULL for a tombstone */
};
struct sql_terms {
    VECTOR(struct sql_term);
};

struct sql_planned_call {
    const struct sql_node *node;
    const struct sql_compiled_call *compiled;
    int slot;
};
struct sql_planned_calls {
    VECTOR(struct sql_planned_call);
};

/* One join of a query. Join number n has input n + 1 on its right side, and the joined earlier inputs on its
 * left side. */
struct sql_join {
    enum sql_join_method { SQL_STREAM_TABLE, SQL_STREAM_STREAM, SQL_TABLE_TABLE, SQL_FOREIGN_KEY } method;
    int number;
    struct sql_join_side {
        struct sql_term on;
        /* A row of this side gives a result even if no row of the other side matches. */
        bool is_outer;
        /* A matching row of the other side may be up to this much later than this side's row. */
        int64_t reach_ms;
        /* The slots (indexes into the row) of this side's values that the join keeps in its state, because
         * later steps read them. */
        struct sql_slots stored;
    } sides[SQL_SIDES];
    int key_slot;
    struct sql_slots left_key;
    /* If a stream is joined with a table on something other than the table's key: the slots (indexes into the
     * row) of that table's key columns. Otherwise empty. */
    struct sql_slots indexed_key;
    int64_t grace_ms;
    bool awaits_partner; /* an outer join emits a row without a match only after the grace period */
};

struct sql_projection {
    const struct sql_expression *value;
    /* Computes the column for a tombstone; NULL if the column is no part of the key. */
    const struct sql_expression *key;
};

struct sql_steps {
    enum sql_purpose purpose;
    VECTOR(struct sql_field) slots;
    int first_slots[SQL_INPUTS_MAX];
    enum sql_window_kind input_window;

    VECTOR(struct sql_join) joins;
    bool reads_table; /* the rows that come out of the joins form a table, and not a stream */
    /* The slots (indexes into the row) of the key columns of the rows that come out of the joins. */
    struct sql_slots input_key;
    const struct sql_expression *where;

    struct sql_terms partition_by;
    bool drops_key; /* the query has PARTITION BY NULL */
    struct sql_planned_calls table_functions;

    bool is_grouped;
    struct sql_terms group_by;
    struct sql_planned_calls aggregates;
    int n_arguments;          /* the number of arguments of all aggregates together */
    struct sql_window window; /* the WINDOW clause, with `grace_ms` filled in even if the query names none */
    const struct sql_expression *having;

    VECTOR(struct sql_projection) columns;
};
