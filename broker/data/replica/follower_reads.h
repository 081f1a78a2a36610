/* Decides whether a consumer that has a rack reads from the leader or from a follower (KIP-392).
 *
 *     leader ── a follower in the consumer's rack is in sync ──► follower
 *        ▲                                                          │
 *        └──── the follower has left the ISR, or can't fetch ───────┘
 *
 * Loop:   the partition's serving loop.
 * Memory: a loop remembers each redirect for REDIRECT_MEMORY_MS. If it remembers too many, the leader serves
 *         further consumers itself until there is room.
 * Always: 1. No consumer is redirected again and again without getting records. If it comes back to the
 *            leader twice with the offset at which it was redirected, the leader serves it for
 *            REDIRECT_MEMORY_MS. That one rule covers a client that ignores redirects, a follower that the
 *            client can't reach, and a follower that sends the client back. The first time, the consumer gets
 *            nothing: librdkafka may send one more fetch while it moves, and throws that response away.
 *         2. A follower tells its leader whether the partition has consumers there. Only then, and just
 *            after a redirect, does the leader send each high watermark at once. */
#pragma once
#include "broker/data/replica/partitions.h"

enum { REDIRECT_MEMORY_MS = 60000 };

/* One read of a partition by a consumer that has a rack. */
struct consumer_in_rack {
    struct slice rack;
    struct addr peer; /* identifies the consumer's connection */
    int64_t offset;
    bool is_new_request; /* false if the request has waited, and reads again */
    /* True if followers that don't report their consumers (replica.reports_consumers) may get the consumer.
     * Such a follower runs Kafka or weir 0.4.0, and keeps its consumers even when it has left the ISR. */
    bool accepts_any_follower;
};

/* ---- on a leader ---- */

enum { REDIRECT_NONE = -1, REDIRECT_UNDER_WAY = -2 };
/* Returns the follower to which the consumer must be sent, or REDIRECT_NONE if this leader serves the consumer.
 * With REDIRECT_UNDER_WAY, respond at once, with neither records nor a redirect. */
int32_t partition_redirect_consumer(struct partition *p, const struct consumer_in_rack *consumer);
/* Returns true if a consumer was redirected so recently that its follower may not have reported it yet. */
bool partition_has_just_redirected(const struct partition *p);

/* ---- on a follower ---- */

/* Returns false if consumers could miss new records here for long, and so must go back to the leader. */
bool partition_keeps_up_with_leader(const struct partition *p);
void partition_note_consumer(struct partition *p);
bool partition_has_consumers(const struct partition *p);
