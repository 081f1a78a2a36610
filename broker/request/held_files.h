/* Counts the files that a consumer's request keeps open, in its user's account. Records are sent from their files, so these stay open
 * while a fetch waits, and until the client has read the response. A file counts each time that it is held.
 *
 * Loop:   any, while the request lasts. Its end takes back what is still counted.
 * Always: 1. consumers may hold an eighth of the descriptors, which growth.h divides among users
 *         2. a fetch's first file may use the reserve for existing items. So near the limit, fetches get fewer partitions, but go on
 *         3. only an ordinary user is ever refused a first file. Without logins, one client could stop all others that way */
#pragma once
#include "base/fairness/account.h"
#include <stdatomic.h>

struct request;

struct held_files {
    struct account *account; /* NULL until request_held_files() */
    size_t max;
    struct accounts *accounts;
    _Atomic int n;
};

struct held_files *request_held_files(struct request *r); /* on the request's loop */
/* NULL stands for a reader without a limit. */
bool held_files_may_add(const struct held_files *h, bool is_first);
void held_files_add(struct held_files *h, int n); /* negative: they are released */
