/* Counts the audit lines that aren't written yet in their users' accounts, and slows a user who has too many. So the memory for lines is
 * bounded, no line is dropped, and no loop waits for the log.
 *
 * Loop:   that of `net`.
 * Always: 1. once request_may_change() has admitted a request, all its lines are logged
 *         2. a request of an AUDITED API must be admitted before its handler runs, and again before each step of request_for_each().
 *            While it waits, its connection isn't read
 *         3. inside an Envelope it is refused instead, because other users' requests follow on that connection
 *         4. a super user waits only for its own lines */
#pragma once
#include "base/io.h"

enum { AUDIT_USER_LINES_MAX = 16384 };

struct account;
struct net;
struct request;

struct audit_backlog {
    struct list charges; /* in the order of their lines */
    struct list waiting; /* net_request.turn */
    struct timer check;  /* runs while either list has entries */
};

void audit_backlog_init(struct audit_backlog *b);
void audit_backlog_stop(struct audit_backlog *b); /* after the loop's last request */
/* False: the user has too many lines waiting, and the log says so. */
bool audit_backlog_admits(struct net *net, struct account *user, const struct addr *peer);
void audit_backlog_add_line(struct net *net, struct account *user); /* call it after the line was logged */
void audit_backlog_wait(struct request *r, void (*on_admitted)(struct request *r));
