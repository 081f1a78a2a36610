/* Records an event for `weir events` (broker/events) when a user makes a change that doesn't pass through the
 * controller: deletes records, groups or offsets, sets a group's offsets, or aborts a transaction. For
 * example:
 *
 *       ann (192.0.2.8, client adminclient-1) deleted records: orders-0 before offset 500
 *
 * The audit log has what a user was allowed to try. An event is made from the response instead, so the event
 * has what took effect, and needs no authorizer.
 *
 * `weir consumer-groups --reset-offsets` sends the same OffsetCommit as a consumer that assigns partitions to
 * itself: neither is a member of the group. But the consumer goes on committing. So a commit from a
 * non-member is "routine", and causes no event, if the previous such commit on the same connection was for
 * the same group and is at most ROUTINE_COMMIT_MINUTES old.
 *
 * Loop:   the request's loop.
 * Memory: a request causes at most REQUEST_EVENTS_MAX events, plus one event that says that there were
 *         more. */
#pragma once
#include "base/mem.h"

struct request;

enum { ROUTINE_COMMIT_MINUTES = 15, REQUEST_EVENTS_MAX = 1000 };

/* A hash of the id of the group for which a connection has last committed, and loop_now() at that time. */
struct last_commit {
    uint64_t group;
    int64_t at;
};
/* Returns true if `r`, an OffsetCommit, comes from a member of the group, or is routine after `last`. A
 * routine commit becomes the new `last`. */
bool commit_is_routine(const struct request *r, struct last_commit *last);
/* Returns what `last` must become after `r`, an OffsetCommit that wasn't routine. */
struct last_commit last_commit_of(const struct request *r);

/* Records the events for the changes that the request has made, if any. Call it for each request, when the
 * response is complete. */
void change_events_on_response(const struct request *r);
