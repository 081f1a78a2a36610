/* A member of a share group (KIP-932) that consumes one topic. Each poll sends a heartbeat if one is due,
 * fetches from all leaders at once, delivers the records, and acknowledges them. So the member holds no
 * records between two polls, and can simply open new share sessions after any change or error.
 *
 * Loop:   the main thread, in a session with the cluster. A poll resets the session's arena.
 * Errors: permanent errors, such as a missing ACL, end the command by tool_fail(). Temporary errors, such as
 *         a dead broker, are retried for ever, with a warning if they last. A failed acknowledgement isn't
 *         repeated: the broker delivers those records again. */
#pragma once
#include "tools/client/session.h"
#include "tools/console/acquired.h"

struct share_member_options {
    const char *group, *topic;
    struct slice rack; /* may be null */
    bool creates_topic;
    bool limits_strictly; /* share.acquire.mode=record_limit; otherwise a broker rounds up to whole batches */
    int32_t max_records, max_bytes; /* the limits of one fetch */
    struct acquired_reader reader;
};

struct share_member;

/* Connects, and calls tool_fail() if that fails. The member must be closed in either case. */
struct share_member *share_member_open(struct tool *t, const struct share_member_options *options);
/* Asks all leaders together for at most `wanted` records, and delivers them. If there are no records, the
 * call returns after a fraction of a second. */
void share_member_poll(struct share_member *m, int64_t wanted);
/* True while a new member waits for its first partitions, but only for some seconds, and not after an
 * error. */
bool share_member_is_joining(const struct share_member *m);
/* Calls tool_fail() if the member has no partitions, or an error has kept it from fetching since the last
 * successful poll. */
void share_member_fail_if_stalled(struct share_member *m);
/* Closes the share sessions, leaves the group, and frees the member. */
void share_member_close(struct share_member *m);
