/* Builds the response to a Fetch from the active partitions of its session, which are those that may have
 * something new for the reader (fetch_session.h).
 * Loop: the request's loop, and not while other loops are reading the partitions (a "sweep", see
 *       fetch_set.h). */
#pragma once
#include "broker/api/records/fetch_session.h"

struct fetch_division {
    /* `bytes` is the records that the response will have, all of which are in the page cache. Of those,
     * `throttled_bytes` count against the replication throttle, and `backlog_bytes` against the balancer's
     * throttle. */
    int64_t bytes, throttled_bytes, backlog_bytes;
    /* True if the thread pool is reading more records from the disk. */
    bool has_cold;
};

/* Divides the request's max.bytes among the partitions, in the session's order, and sets each partition's
 * records->len. A partition whose records aren't in the page cache gets no bytes for now, and the thread pool
 * reads its records from the disk. If `skips_cold` is set, later partitions may use that partition's share of
 * max.bytes meanwhile. */
struct fetch_division fetch_divide_max_bytes(struct fetch_session *session, int64_t max_bytes,
                                             bool skips_cold);
/* Fills the response r->out. If `has_records` is set, the response has the records that the last
 * fetch_divide_max_bytes() has assigned to each partition. */
void fetch_build_response(struct request *r, struct fetch_session *session, const struct fetch_reader *reader,
                          bool has_records);
