/* What the files of the planner for push queries and persistent queries share while they plan one query. */
#pragma once
#include "sql/flow/steps.h"

/* One column of the rows' key, as the key is after the steps that have been planned so far. */
struct sql_key_column {
    int slot;
    const struct sql_type *type;
    /* The expressions with which SELECT can name this key column, the preferred one first. */
    struct sql_nodes names;
};

struct sql_planner {
    struct arena *arena;
    struct sql_error *error;
    const struct sql_select *select;
    struct sql_plan *plan;
    struct sql_steps *steps;
    /* The columns that ON, WHERE, the new keys, and the arguments of aggregates and table functions may
     * name. */
    struct sql_scope inputs;
    struct sql_scope results; /* the columns that SELECT and HAVING may name */
    VECTOR(struct sql_key_column) key;
    struct sql_nodes joined_on; /* the expressions that the joins have made equal to the key */
};

/* plan.c */
int sql_planner_add_slot(struct sql_planner *p, const struct sql_type *type);
void sql_planner_add_key(struct sql_planner *p, int slot, const struct sql_type *type,
                         const struct sql_node *name);
struct sql_slots sql_planner_key_slots(const struct sql_planner *p);
/* Returns the slots (indexes into the query's row) that the expression reads, in rising order. */
struct sql_slots sql_planner_slots_read(const struct sql_planner *p, const struct sql_expression *x);
const struct sql_node *sql_planner_column(const struct sql_planner *p, const char *qualifier,
                                          const char *name);
/* Returns the index of the expression in `nodes` that equals `node`, or -1. */
int sql_planner_find(const struct sql_planner *p, const struct sql_nodes *nodes, const struct sql_node *node);
int sql_plan_input_of(const struct sql_plan *plan, int slot);
int64_t sql_default_grace_ms(int64_t window_ms);

bool sql_plan_from(struct sql_planner *p, struct sql_resolver *resolver); /* plan_from.c */
bool sql_plan_columns(struct sql_planner *p);                             /* plan_columns.c */
const char *sql_plan_layout(const struct sql_planner *p);                 /* describe.c */
