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
    /* If true, an aggregation emits a result for each input row. If false, it may combine all updates of one
     * GROUP BY group between two calls of sql_flow_flush() into one result. */
    bool wants_every_change;
    /* Asks whether the query may continue; returning false aborts the query. Is called before each step of
     * processing that can be slow, because one input row can cause millions of steps. May be NULL. */
    bool (*goes_on)(struct sql_flow_output *o, struct sql_error *e);
    /* Is called between two steps of a long loop, such as the loop over a row's matches in a join. Returning
     * true makes the query stop there, until sql_flow_resume() is called. If the callback is NULL, the query
     * never pauses. */
    bool (*should_pause)(struct sql_flow_output *o);
    /* Is called when the query's state is saved while an input row is only partly processed. Appends to `out`
     * what the caller will need to know about that row after a restart. sql_flow_stored_cause() then returns
     * these bytes. May be NULL. */
    void (*pack_cause)(struct sql_flow_output *o, struct bytes *out);
    /* Returns the monotonic time. An aggregation delays the results of updated groups until sql_flow_flush().
     * With this clock, it delays only as many groups as it can emit in about a second. If the callback is
     * NULL, there is no such limit. */
    int64_t (*monotonic_ms)(struct sql_flow_output *o);
    /* An aggregation delays the results of only a few GROUP BY groups until the next flush, even if it has
     * measured that it could emit many more in time. Set after a query's restart. */
    bool is_cautious;
};

struct sql_flow;
struct sql_flow *sql_flow_new(const struct sql_plan *plan, struct sql_cache *rows,
                              struct sql_flow_output *output, struct sql_error *e);
void sql_flow_drop(struct sql_flow *f); /* Frees the flow. `f` may be NULL. */

struct sql_arrival {
    int input;
    const struct sql_value *row; /* the record's column values, from sql_decode() */
    bool is_tombstone, has_no_key;
};
/* Passes one input row through the query's operators. The caller resets the context's scratch arena between
 * two calls. But if the query has paused in the middle of the row (sql_flow_has_work()), that arena and the
 * row must stay valid until sql_flow_resume() has finished the row. */
bool sql_flow_push(struct sql_flow *f, const struct sql_arrival *arrival, struct sql_error *e);
/* Brings the query's output and stored state up to date, so that the caller can commit. In this order, the
 * function:
 * 1. advances the stream time for input partitions that have become idle, and closes the windows that have
 *    ended by then. This is skipped if the query is paused in the middle of a long loop
 *    (sql_flow_has_work()), and may itself pause;
 * 2. emits the aggregates' results that were delayed in order to combine several updates;
 * 3. sends all changed state, including the position in a paused loop, to the cache's `send` callback. */
bool sql_flow_flush(struct sql_flow *f, struct sql_error *e);

bool sql_flow_has_work(const struct sql_flow *f);
/* Continues the processing that the `should_pause` callback has paused, for at least one step. */
bool sql_flow_resume(struct sql_flow *f, struct sql_error *e);
/* After a restart in the middle of an input row: returns the bytes about that row which the `pack_cause`
 * callback stored in the query's state. The bytes last as long as the flow. */
struct slice sql_flow_stored_cause(const struct sql_flow *f);

/* Tells the flow how many partitions its input stream has. Windows then also stay open for partitions that
 * haven't had a row yet, until those partitions count as idle by the context's `now_ms`. So call
 * sql_flow_flush() now and then, even if no rows arrive. */
void sql_flow_expect_partitions(struct sql_flow *f, int32_t partitions);
