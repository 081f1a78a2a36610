/* Runs a plan: rows go in, and changes of the result come out. It knows no cluster.
 *
 * State:  the table `state(key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID`, behind a cache. Keys that begin with '#' are the caller's.
 * Always: after sql_flow_flush() that table has all state, so a new flow on it continues exactly. No row can stop a flow: it fails only
 *         if SQLite or a callback does, and must then be dropped. */
#pragma once
#include "sql/flow/plan.h"
#include "sql/formats/codec.h"
#include <sqlite3.h>

#define SQL_STATE_SCHEMA "CREATE TABLE state(key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID"

struct sql_flow_output {
    bool (*change)(struct sql_flow_output *o, const struct sql_change *change, struct sql_error *e);
    /* An expression has failed. As in ksqlDB, a column is then NULL, and a condition or a term of GROUP BY drops the row. */
    void (*problem)(struct sql_flow_output *o, const struct sql_error *why);
    void (*late)(struct sql_flow_output *o); /* a row came after the grace period */
    bool wants_every_change; /* otherwise the changes of a group between two flushes may come as one */
    /* Comes before each step that can be slow, because one row can cause millions of them. NULL: the flow always goes on. */
    bool (*goes_on)(struct sql_flow_output *o, struct sql_error *e);
};

struct sql_flow;
struct sql_flow *sql_flow_new(const struct sql_plan *plan, sqlite3 *db, struct sql_flow_output *output,
                              struct sql_error *e);
void sql_flow_drop(struct sql_flow *f); /* NULL is fine */

struct sql_arrival {
    int input;
    const struct sql_value *row; /* from sql_decode() */
    bool is_tombstone, has_no_key;
};
/* The caller resets the context's scratch arena between two calls. */
bool sql_flow_push(struct sql_flow *f, const struct sql_arrival *arrival, struct sql_error *e);
bool sql_flow_flush(struct sql_flow *f, struct sql_error *e);

/* Says that a stream has this many partitions. Windows then also wait for those that haven't had a row yet. They wait until a partition
 * has been idle by the context's `now_ms`, so flush now and then even if nothing arrives. */
void sql_flow_expect_partitions(struct sql_flow *f, int32_t partitions);
