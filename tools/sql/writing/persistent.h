/* Persistent queries: CREATE STREAM|TABLE … AS SELECT. Each is a continuous query whose results go to a topic (sink.h), in one transaction
 * with its positions and the changes of its state (store.h). The topic of its results identifies it.
 *
 * Order:  add, run, clear.
 * Always: after a retriable error, all queries are closed and opened again. That is also how they start. */
#pragma once
#include "tools/sql/tables/database.h"

struct sql_persistent_queries {
    /* The caller sets these fields, and zeroes the vector. */
    const struct sql_session *session;
    const char *state_dir; /* NULL: temporary files */
    struct sql_output *output;

    VECTOR(struct persistent_query *);
};

/* Checks a statement, and declares its result for the statements after it. It changes nothing in the cluster, and borrows the text. */
bool sql_persistent_add(struct sql_persistent_queries *all, struct slice text, struct sql_error *e);
/* Creates the topics, and runs the queries until they are interrupted or one of them can't go on. True: there are no queries. */
bool sql_persistent_run(struct sql_persistent_queries *all, struct sql_error *e);
void sql_persistent_clear(struct sql_persistent_queries *all); /* also forgets their declarations */
