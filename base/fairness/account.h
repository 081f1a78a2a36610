/* What each user holds on one node. growth.h has the rule that limits it.
 *
 * A user is the name of a principal, as for quotas. A client with a delegation token is the token's owner, and a forwarded request is
 * its client's. A service may name another user who pays (metadata/payer.h). All clients without a login are the user ANONYMOUS.
 *
 * Loop:   any. Opening an account, its last release and a look at all accounts take the node's lock; all else is atomic.
 * Memory: an account exists while something refers to it: a connection, a request, or state that it pays for. All of these are
 *         limited, so the number of accounts is too.
 * Always: 1. a user has at most one account, and no two users share one
 *         2. what has no known owner, and what the node does for itself, is in the common account. No client has that account
 *         3. whoever has charged an account holds a reference until it has taken the charge back */
#pragma once
#include "base/fairness/growth.h"
#include "base/mem.h"

#define ANONYMOUS_USER "ANONYMOUS"

enum account_kind {
    ACCOUNT_GROUPS, /* bytes, as are the next four */
    ACCOUNT_TRANSACTIONS,
    ACCOUNT_SHARE_FETCHES,
    ACCOUNT_METADATA,
    ACCOUNT_SCHEMAS,
    ACCOUNT_GROUP_LIST, /* bytes that its groups take in a request that lists them */
    ACCOUNT_TRANSACTION_LIST,
    ACCOUNT_CONNECTIONS,
    ACCOUNT_FILES,     /* that its fetches keep open */
    ACCOUNT_LOG_LINES, /* of the audit log that aren't written yet */
    ACCOUNT_KINDS
};

enum { STORED_KINDS = ACCOUNT_SCHEMAS + 1 }; /* the first of enum account_kind */
const char *stored_kind_name(int kind);      /* such as "groups"; any number is fine */

struct account;
struct accounts;
struct io;

struct accounts *accounts_new(struct heap *heap, struct io *io, uint64_t seed); /* io NULL: for one thread */
void accounts_free(struct accounts *all); /* all references must be released */
size_t accounts_used(const struct accounts *all, enum account_kind kind); /* the sum of all accounts */
/* Calls `visit` for every account, the common one first. It runs under the lock, so it may only read and copy. */
void accounts_each(struct accounts *all, void (*visit)(const struct account *a, void *arg), void *arg);

struct account *account_open(struct accounts *all, struct slice user); /* a reference; null: the common one */
struct account *account_ref(struct account *a);
void account_unref(struct account *a);              /* NULL is fine */
struct slice account_user(const struct account *a); /* null: the common account */
void account_set_super(struct account *a, bool is_super);
/* USER_SOLE until the node has seen a user who has logged in. From then on, the common account ranks as a super user. */
enum user_rank account_rank(const struct account *a);

void account_charge(struct account *a, enum account_kind kind, int64_t amount); /* negative: takes it back */
size_t account_used(const struct account *a, enum account_kind kind);
struct growth_user account_growth_user(const struct account *a, enum account_kind kind);
/* Returns how much of `used` counts when `a` wants to grow. After a failover, one user may have more than growth.h lets it take.
 * It then counts with 3/4 of `max` for the others, so that they keep their room. Only for kinds that are counted in bytes. */
size_t account_effective_use(const struct account *a, enum account_kind kind, size_t used, size_t max);
/* Charges the blocks of a child heap to `a`, those that it has and later ones, and no longer to an earlier account. No other thread may
 * use the heap during the call. */
void account_charge_heap(struct account *a, enum account_kind kind, struct heap *part);

/* Tells users apart for turns, and for what lasts no longer than a client runs. There, each address without a login is a user. */
struct slice user_or_address(struct slice user, const uint8_t ip[16]);
