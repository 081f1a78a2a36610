/* What the planner hands to the operators. A row passes the joins, WHERE, then either the grouping or PARTITION BY and the table
 * functions, and at last SELECT.
 *
 * A row has the slots of each input, each followed by one for the key of its join, and then those of the computed values.
 * The grouping makes rows of its own: the bounds of the window, the terms of GROUP BY, and the aggregates. */
#pragma once
#include "sql/flow/plan.h"

enum { SQL_INPUTS_MAX = 32 };
enum { SQL_LEFT, SQL_RIGHT, SQL_SIDES };
enum { SQL_GROUP_START, SQL_GROUP_END, SQL_GROUP_TERMS }; /* slots */

struct sql_slots {
    VECTOR(int);
};

struct sql_term {
    const struct sql_node *node;
    const struct sql_expression *value;
    int slot;         /* PARTITION BY puts it there */
    bool reads_value; /* so it is NULL for a tombstone */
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

/* Join n has input n + 1 on its right, and all earlier inputs on its left. */
struct sql_join {
    enum sql_join_method { SQL_STREAM_TABLE, SQL_STREAM_STREAM, SQL_TABLE_TABLE, SQL_FOREIGN_KEY } method;
    int number;
    struct sql_join_side {
        struct sql_term on;
        bool is_outer;           /* a row without a partner gives a result too */
        int64_t reach_ms;        /* a partner may be this much later */
        struct sql_slots stored; /* what later steps read */
    } sides[SQL_SIDES];
    int key_slot;
    struct sql_slots left_key;
    /* The key of a table that a stream joins on something else; otherwise empty. */
    struct sql_slots indexed_key;
    int64_t grace_ms;
    bool awaits_partner; /* an outer result comes only after the grace period */
};

struct sql_projection {
    const struct sql_expression *value;
    const struct sql_expression *key; /* its value in a tombstone; NULL: it is no part of the key */
};

struct sql_steps {
    enum sql_purpose purpose;
    VECTOR(struct sql_field) slots;
    int first_slots[SQL_INPUTS_MAX];
    enum sql_window_kind input_window;

    VECTOR(struct sql_join) joins;
    bool reads_table;           /* the joins give a table */
    struct sql_slots input_key; /* the key that the joins give */
    const struct sql_expression *where;

    struct sql_terms partition_by;
    bool drops_key; /* PARTITION BY NULL */
    struct sql_planned_calls table_functions;

    bool is_grouped;
    struct sql_terms group_by;
    struct sql_planned_calls aggregates;
    int n_arguments;          /* of all aggregates */
    struct sql_window window; /* its grace period is set */
    const struct sql_expression *having;

    VECTOR(struct sql_projection) columns;
};
