/* A *flow* executes the plan of a push query or a persistent query, like a topology of Kafka Streams: input
 * rows go in, and changes of the result come out. A flow never talks to the cluster.
 *
 * State:  the flow keeps its state as rows of a cache (cache.h). Keys that begin with '#' are reserved for
 *         the flow's caller.
 * Work:   one input row can cause millions of results, and so can a window that closes. The flow does such
 *         work in steps, and the caller may pause the flow between any two steps. A paused flow has
 *         *unfinished work*, which is part of its state. The flow accepts no further row until
 *         sql_flow_resume() has finished that work.
 * Always: after sql_flow_flush(), the cache has sent all state, so a new flow with the same plan continues
 *         exactly there. No input row can make a flow fail. A flow fails only if SQLite or a callback fails,
 *         and must then be dropped, together with its cache. */
#pragma once
#include "sql/flow/cache.h"
#include "sql/flow/plan.h"
#include "sql/formats/codec.h"

struct sql_flow_output {
    bool (*change)(struct sql_flow_output *o, const struct sql_change *change, struct sql_error *e);
    /* Is called when an expression has failed. As in ksqlDB, a failed column becomes NULL, and a failed
     * condition or GROUP BY term drops the row. */
    void (*problem)(struct sql_flow_output *o, const struct sql_error *why);
    void (*late)(struct sql_flow_output *o); /* is called when a row has come after the grace period */
    /* If false, several changes of one group between two flushes may be combined into one change. */
    bool wants_every_change;
    /* Is called before each step that can be slow, because one row can cause millions of steps. Returning
     * false aborts the flow. May be NULL. */
    bool (*goes_on)(struct sql_flow_output *o, struct sql_error *e);
    /* Is called between two steps of work. Returning true pauses the flow. If the callback is NULL, the flow
     * never pauses. */
    bool (*should_pause)(struct sql_flow_output *o);
    /* Appends to `out` what the caller will need to know about the current input row after a restart. The
     * flow stores these bytes with its unfinished work. May be NULL. */
    void (*pack_cause)(struct sql_flow_output *o, struct bytes *out);
    /* An optional clock. With it, the flow holds back the changes of only as many groups as one flush can
     * emit in about a second. If NULL, there is no such limit. */
    int64_t (*monotonic_ms)(struct sql_flow_output *o);
    /* The flow holds back the changes of only a few groups, however quickly earlier groups were emitted. */
    bool is_cautious;
};

struct sql_flow;
struct sql_flow *sql_flow_new(const struct sql_plan *plan, struct sql_cache *rows,
                              struct sql_flow_output *output, struct sql_error *e);
void sql_flow_drop(struct sql_flow *f); /* `f` may be NULL */

struct sql_arrival {
    int input;
    const struct sql_value *row; /* from sql_decode() */
    bool is_tombstone, has_no_key;
};
/* Processes one input row. The caller resets the context's scratch arena between two calls. But while the
 * flow has unfinished work (sql_flow_has_work()), that arena and the row must stay valid. */
bool sql_flow_push(struct sql_flow *f, const struct sql_arrival *arrival, struct sql_error *e);
/* Emits the changes that were held back, and has the cache send all changed state. Unless the flow has
 * unfinished work, the function first closes the windows that only idle partitions kept open. Closing them
 * may leave unfinished work. */
bool sql_flow_flush(struct sql_flow *f, struct sql_error *e);

bool sql_flow_has_work(const struct sql_flow *f);
/* Continues the flow's unfinished work, for at least one step. */
bool sql_flow_resume(struct sql_flow *f, struct sql_error *e);
/* For a new flow that has found unfinished work in its state: returns the bytes that the `pack_cause`
 * callback stored with that work. The bytes last as long as the flow. */
struct slice sql_flow_stored_cause(const struct sql_flow *f);

/* Tells the flow how many partitions its input stream has. Windows then also stay open for partitions that
 * haven't had a row yet, until those partitions count as idle by the context's `now_ms`. So call
 * sql_flow_flush() now and then, even if no rows arrive. */
void sql_flow_expect_partitions(struct sql_flow *f, int32_t partitions);
