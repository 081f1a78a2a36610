/* Counts the resources that each user holds on one node, such as memory for groups, connections and open
 * files. With these counts, the rule in growth.h keeps one user from taking what all users share.
 *
 * An "account" has one user's counts. To "charge" an account means to add to one of its counts. A user is the
 * name of a principal, as for Kafka's quotas. A client with a delegation token counts as the token's owner,
 * and a forwarded request counts for the original client. A service may name another user to be charged
 * (metadata/payer.h). All clients without a login are the user ANONYMOUS.
 *
 * Loop:   any. Opening an account, releasing its last reference, and visiting all accounts take the node's
 *         lock. All other operations are atomic.
 * Memory: an account exists while something refers to it: a connection, a request, or state that is charged
 *         to it. All of these are limited, so the number of accounts is limited too.
 * Always: 1. A user has at most one account, and no two users share an account.
 *         2. State without a known owner, and the node's own work, are charged to the "common account".
 *            No client has that account.
 *         3. Code that has charged an account holds a reference until it has undone the charge. */
#pragma once
#include "base/fairness/growth.h"
#include "base/mem.h"

#define ANONYMOUS_USER "ANONYMOUS"

enum account_kind {
    ACCOUNT_GROUPS, /* bytes of memory for the user's groups. The next four kinds count bytes too. */
    ACCOUNT_TRANSACTIONS,
    ACCOUNT_SHARE_FETCHES,
    ACCOUNT_METADATA,
    ACCOUNT_SCHEMAS,
    /* The memory that the user's groups would take in a request that lists all groups, such as ListGroups. It
     * is limited so that the list still fits into one response. */
    ACCOUNT_GROUP_LIST,
    ACCOUNT_TRANSACTION_LIST,
    ACCOUNT_CONNECTIONS,
    ACCOUNT_FILES,     /* files that the user's Fetch requests keep open */
    ACCOUNT_LOG_LINES, /* the user's lines for the audit log that aren't written yet */
    ACCOUNT_KINDS
};

/* The number of account kinds that count the bytes of stored state. They come first in enum account_kind. */
enum { STORED_KINDS = ACCOUNT_SCHEMAS + 1 };
/* Returns the name of an account kind that is below STORED_KINDS, such as "groups". It is safe to pass any
 * number. */
const char *stored_kind_name(int kind);

struct account;
struct accounts;
struct io;

/* Creates the table of a node's accounts. If `io` is NULL, the table takes no lock, and only one thread may
 * use it. */
struct accounts *accounts_new(struct heap *heap, struct io *io, uint64_t seed);
/* Frees the table. All references to its accounts must have been released. */
void accounts_free(struct accounts *all);
/* Returns the sum of the counts of this kind over all users' accounts. */
size_t accounts_used(const struct accounts *all, enum account_kind kind);
/* Calls `visit` for every account, beginning with the common account, which belongs to no user. `visit` runs
 * under the node's lock, so it may only read and copy. */
void accounts_each(struct accounts *all, void (*visit)(const struct account *a, void *arg), void *arg);

/* Returns a new reference to the user's account, which counts the memory and other resources that the user
 * holds on this node. A null `user` gives the common account, which belongs to no user. */
struct account *account_open(struct accounts *all, struct slice user);
struct account *account_ref(struct account *a);
/* Releases a reference to the account. `a` may be NULL. */
void account_unref(struct account *a);
/* Returns the name of the account's user, or a null slice for the common account, which belongs to no
 * user. */
struct slice account_user(const struct account *a);
void account_set_super(struct account *a, bool is_super);
/* Returns the account's rank, which selects the rules by which growth.h limits the account's memory. Every
 * account has the rank USER_SOLE, as if there were only one user, until the node has seen a user who has
 * logged in. From then on an account is USER_ORDINARY or USER_SUPER, and the common account (the node's own)
 * is USER_SUPER. */
enum user_rank account_rank(const struct account *a);

/* Adds `amount` to the account's count of this kind. A negative amount undoes an earlier charge. */
void account_charge(struct account *a, enum account_kind kind, int64_t amount);
size_t account_used(const struct account *a, enum account_kind kind);
struct growth_user account_growth_user(const struct account *a, enum account_kind kind);
/* Returns how many bytes all users together count as holding when the account `a` asks for more memory. Pass
 * the result to growth_fits(). Usually the result is `used`, the real total. But after a failover, one other
 * user may hold more than growth.h would have let that user take, which is about 9/10 of the limit `max`.
 * That user then counts as holding only 3/4 of `max`, so that the remaining users can still grow. Use this
 * only for kinds that are counted in bytes. */
size_t account_effective_use(const struct account *a, enum account_kind kind, size_t used, size_t max);
/* Charges all present and future allocations of the child heap `part` to the account `a`. An account that was
 * charged for this heap before is no longer charged. No other thread may use the heap during the call. */
void account_charge_heap(struct account *a, enum account_kind kind, struct heap *part);

/* Returns the key by which clients are told apart for fair queueing, and for resources that last only while a
 * client runs. The key is the user's name, or the IP address if the client has no login. So anonymous clients
 * on different machines count as different users. */
struct slice user_or_address(struct slice user, const uint8_t ip[16]);
