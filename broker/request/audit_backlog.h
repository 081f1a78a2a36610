/* Slows down a user whose changes cause audit lines faster than the audit log is written. Each line that
 * isn't written yet counts in its user's account. A request is "admitted" if its user doesn't have too many
 * such lines. So the memory for lines is bounded, no line is dropped, and no loop waits for the log.
 *
 * Loop:   the loop of `net`.
 * Always: 1. once request_may_change() has admitted a request, all the request's lines are logged
 *         2. a request of an AUDITED API must be admitted before its handler runs, and again before each step
 *            of request_for_each(). While the request waits, its connection isn't read
 *         3. a request inside an Envelope is refused instead of waiting, because other users' requests follow
 *            on that connection
 *         4. a super user waits only for its own lines */
#pragma once
#include "base/io.h"

enum { AUDIT_USER_LINES_MAX = 16384 };

struct account;
struct net;
struct request;

struct audit_backlog {
    /* The unwritten audit lines that count in users' accounts, in the order of the log. */
    struct list charges;
    /* Requests that wait until their user has fewer unwritten audit lines; linked by net_request.turn. */
    struct list waiting;
    struct timer check; /* runs while `charges` or `waiting` has entries */
};

void audit_backlog_init(struct audit_backlog *b);
/* Stops tracking unwritten audit lines. Call it after the event loop's last request has ended. */
void audit_backlog_stop(struct audit_backlog *b);
/* Returns true if `user` may cause more audit lines. Returns false, and says so in the node's log, if the
 * user has too many lines that aren't written yet. */
bool audit_backlog_admits(struct net *net, struct account *user, const struct addr *peer);
/* Counts one unwritten audit line for `user`. Call it after the line was logged. */
void audit_backlog_add_line(struct net *net, struct account *user);
void audit_backlog_wait(struct request *r, void (*on_admitted)(struct request *r));
