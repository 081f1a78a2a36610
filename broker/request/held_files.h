/* Keeps consumers from using up the broker's file descriptors. Records are sent directly from their segment
 * files, so those files stay open while a fetch waits, and until the client has read the response. This
 * module counts such files in the account of the request's user. A file that is held twice counts twice.
 *
 * Loop:   any loop, while the request lasts. When the request ends, the files that are still counted are
 *         subtracted.
 * Always: 1. all consumers together may hold an eighth of the descriptors, which base/fairness/growth.h
 *            divides among users
 *         2. a fetch's first file may use the reserve that growth.h keeps for existing items. So near the
 *            limit, fetches return fewer partitions, but go on
 *         3. a first file is refused only to a logged-in user who isn't a super user. Without logins, all
 *            clients are one user, so one client could otherwise stop all the others */
#pragma once
#include "base/fairness/account.h"
#include <stdatomic.h>

struct request;

struct held_files {
    /* The account of the request's user; NULL until request_held_files() is called. */
    struct account *account;
    size_t max;
    struct accounts *accounts;
    _Atomic int n;
};

/* Returns the counter of the segment files that the request holds open. Call it on the request's event
 * loop. */
struct held_files *request_held_files(struct request *r);
/* Returns true if the request may hold one more file open. `is_first` says that the file would be the
 * request's first. `h` is NULL for a reader that has no limit. */
bool held_files_may_add(const struct held_files *h, bool is_first);
/* Counts `n` more open files; a negative `n` releases files. */
void held_files_add(struct held_files *h, int n);
