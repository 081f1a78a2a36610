/* Runs a plan: rows go in, and changes of the result come out. It knows no cluster.
 *
 * State:  the rows of a cache (cache.h). Keys that begin with '#' are the caller's.
 * Work:   one row can cause millions of results, and so can a window that closes. The flow does such work in steps, and the caller may
 *         pause it between any two. The flow then has *unfinished work*, which is part of its state. It takes no row until
 *         sql_flow_resume() has finished that work.
 * Always: after sql_flow_flush() the cache has sent all state, so a new flow of the same plan continues exactly. No row can stop a flow: it
 *         fails only if SQLite or a callback does, and must then be dropped, with its cache. */
#pragma once
#include "sql/flow/cache.h"
#include "sql/flow/plan.h"
#include "sql/formats/codec.h"

struct sql_flow_output {
    bool (*change)(struct sql_flow_output *o, const struct sql_change *change, struct sql_error *e);
    /* An expression has failed. As in ksqlDB, a column is then NULL, and a condition or a term of GROUP BY drops the row. */
    void (*problem)(struct sql_flow_output *o, const struct sql_error *why);
    void (*late)(struct sql_flow_output *o); /* a row came after the grace period */
    bool wants_every_change; /* otherwise the changes of a group between two flushes may come as one */
    /* Comes before each step that can be slow, because one row can cause millions of them. NULL: the flow always goes on. */
    bool (*goes_on)(struct sql_flow_output *o, struct sql_error *e);
    /* Comes between two steps of work. NULL: the flow never pauses. */
    bool (*should_pause)(struct sql_flow_output *o);
    /* Adds what the caller must know about the current row after a restart. The flow stores it with unfinished work. NULL: nothing. */
    void (*pack_cause)(struct sql_flow_output *o, struct bytes *out);
    /* With this clock, the flow combines only as many groups as a flush can emit in about a second. NULL: any number. */
    int64_t (*monotonic_ms)(struct sql_flow_output *o);
    bool is_cautious; /* it combines only a few groups, however fast earlier ones were */
};

struct sql_flow;
struct sql_flow *sql_flow_new(const struct sql_plan *plan, struct sql_cache *rows,
                              struct sql_flow_output *output, struct sql_error *e);
void sql_flow_drop(struct sql_flow *f); /* NULL is fine */

struct sql_arrival {
    int input;
    const struct sql_value *row; /* from sql_decode() */
    bool is_tombstone, has_no_key;
};
/* The caller resets the context's scratch arena between two calls. But while the flow has unfinished work, that arena and the row must stay. */
bool sql_flow_push(struct sql_flow *f, const struct sql_arrival *arrival, struct sql_error *e);
/* Unless the flow has unfinished work, it first closes the windows of idle partitions. That may leave unfinished work. */
bool sql_flow_flush(struct sql_flow *f, struct sql_error *e);

bool sql_flow_has_work(const struct sql_flow *f);
bool sql_flow_resume(struct sql_flow *f, struct sql_error *e); /* does at least one step */
/* What `pack_cause` has given for the unfinished work that a new flow has found. The bytes last as long as the flow. */
struct slice sql_flow_stored_cause(const struct sql_flow *f);

/* Says that a stream has this many partitions. Windows then also wait for those that haven't had a row yet. They wait until a partition
 * has been idle by the context's `now_ms`, so flush now and then even if nothing arrives. */
void sql_flow_expect_partitions(struct sql_flow *f, int32_t partitions);
