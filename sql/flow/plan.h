/* Plans a push query or a persistent query, or refuses it. It is pure.
 *
 * Memory: the plan lies in the context's arena. */
#pragma once
#include "sql/formats/source.h"
#include "sql/types/output.h"

enum sql_purpose { SQL_FOR_CLIENT, SQL_FOR_TOPIC };

struct sql_input {
    const struct sql_source *source;
    const bool *is_used; /* for its decoder, like `demands` */
    const struct sql_demand *demands;
};
struct sql_plan {
    struct sql_context *context;
    const struct sql_select *select;
    VECTOR(struct sql_input) inputs; /* in the order of FROM */
    /* As sql_source_derive() takes it. For a topic the key's columns come first; for a client the order is that of SELECT. */
    struct sql_source result;
    VECTOR(struct sql_result_column) shown; /* the same columns, for a client */
    /* Two plans with the same text here can continue each other's state. It is stored, so it must not change between releases. */
    const char *state_layout;
    const struct sql_steps *steps;
};

const struct sql_plan *sql_plan_query(struct sql_context *context, const struct sql_select *select,
                                      struct sql_resolver *resolver, enum sql_purpose purpose,
                                      struct sql_error *e);
const char *sql_plan_explain(struct arena *a, const struct sql_plan *plan); /* its steps, as lines of text */

/* How long after its start a window of this result may still change, which its topic must outlast. 0: the result is no table with windows. */
int64_t sql_window_lifetime_ms(const struct sql_source *result, const struct sql_select *select);
