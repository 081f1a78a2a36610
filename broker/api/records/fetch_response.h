/* Makes the response to a Fetch from the active parts of its session. Loop: the request's, and not during a pass. */
#pragma once
#include "broker/api/records/fetch_session.h"

struct fetch_division {
    int64_t bytes, throttled_bytes, backlog_bytes; /* to send, all of them in memory */
    bool has_cold;                                 /* the pool is reading more */
};

/* Divides max.bytes among the parts in their order, and sets each one's records->len. A part whose share isn't in memory gets none, and
 * the pool reads it. With `skips_cold`, the parts behind it may use that share meanwhile. */
struct fetch_division fetch_divide_max_bytes(struct fetch_session *session, int64_t max_bytes,
                                             bool skips_cold);
/* Fills r->out. With `has_records`, it has what the last fetch_divide_max_bytes() has assigned. */
void fetch_build_response(struct request *r, struct fetch_session *session, const struct fetch_reader *reader,
                          bool has_records);
