/* Turns the SELECT of a push query or a persistent query into a plan that flow.h can execute, or refuses the
 * query with an error. The planner itself does no I/O.
 *
 * Memory: the plan is allocated in the arena of the `struct sql_context`. */
#pragma once
#include "sql/formats/source.h"
#include "sql/types/output.h"

enum sql_purpose { SQL_FOR_CLIENT, SQL_FOR_TOPIC };

struct sql_input {
    const struct sql_source *source;
    /* For each column and pseudo column of this input, whether the query reads it. This array and `demands`
     * are passed to the decoder of the input's records. */
    const bool *is_used;
    const struct sql_demand *demands;
};
struct sql_plan {
    struct sql_context *context;
    const struct sql_select *select;
    VECTOR(struct sql_input) inputs; /* in the order of FROM */
    /* Describes the query's result, in the form that sql_source_derive() takes. If the result goes to a
     * topic, the key's columns come first. If it goes to a client, the columns have the order of SELECT. */
    struct sql_source result;
    /* The columns of `result`, in the form in which a client gets them. */
    VECTOR(struct sql_result_column) shown;
    /* A text that describes the layout of the query's state. Two plans with the same text can continue each
     * other's state. The text is stored, so it must not change between releases. */
    const char *state_layout;
    const struct sql_steps *steps;
};

const struct sql_plan *sql_plan_query(struct sql_context *context, const struct sql_select *select,
                                      struct sql_resolver *resolver, enum sql_purpose purpose,
                                      struct sql_error *e);
/* Returns the plan's steps as lines of text. */
const char *sql_plan_explain(struct arena *a, const struct sql_plan *plan);

/* Returns how long after its start a window of this result may still change. The result's topic must retain
 * records for longer than that. Returns 0 if the result isn't a windowed table. */
int64_t sql_window_lifetime_ms(const struct sql_source *result, const struct sql_select *select);
