#include "base/fairness/account.h"
#include "base/check.h"
#include "base/containers/map.h"
#include "base/io.h"

struct account {
    struct accounts *all;
    struct slice user;
    /* This becomes 0 only under the lock, so account_open() never finds an account that is being freed. */
    _Atomic int64_t references;
    atomic_bool is_super;
    struct usage used[ACCOUNT_KINDS];
};

struct accounts {
    struct heap *heap;
    struct io *io;
    struct map by_user; /* protected by the lock */
    struct account common;
    atomic_bool has_logins;
    /* For each kind, the last account that held more than all others together, or NULL. The pointer doesn't
     * count as a reference, so follow it only under the lock. */
    _Atomic(struct account *) dominant[ACCOUNT_KINDS];
    struct usage used[ACCOUNT_KINDS];
};

static void lock_accounts(struct accounts *all)
{
    if (all->io)
        io_lock(all->io);
}

static void unlock_accounts(struct accounts *all)
{
    if (all->io)
        io_unlock(all->io);
}

static void account_init(struct account *a, struct accounts *all, struct slice user)
{
    a->all = all;
    a->user = heap_copy(all->heap, user);
    for (int kind = 0; kind < ACCOUNT_KINDS; kind++)
        a->used[kind].total = &all->used[kind];
}

struct accounts *accounts_new(struct heap *heap, struct io *io, uint64_t seed)
{
    struct accounts *all = heap_alloc(heap, sizeof(*all));

    all->heap = heap;
    all->io = io;
    map_init(&all->by_user, heap, seed);
    account_init(&all->common, all, SLICE_NULL);
    account_set_super(account_ref(&all->common), true);
    return all;
}

void accounts_free(struct accounts *all)
{
    ASSERT(all->by_user.count == 0 && all->common.references == 1);
    map_drop(&all->by_user);
    heap_free(all->heap, all);
}

size_t accounts_used(const struct accounts *all, enum account_kind kind)
{
    return usage_amount(&all->used[kind]);
}

void accounts_each(struct accounts *all, void (*visit)(const struct account *a, void *arg), void *arg)
{
    lock_accounts(all);
    visit(&all->common, arg);
    map_each (struct account, a, &all->by_user)
        visit(a, arg);
    unlock_accounts(all);
}

struct account *account_open(struct accounts *all, struct slice user)
{
    if (!user.p)
        return account_ref(&all->common);
    lock_accounts(all);
    struct account *a = map_get(&all->by_user, user);
    if (!a) {
        a = heap_alloc(all->heap, sizeof(*a));
        account_init(a, all, user);
        map_put(&all->by_user, a->user, a);
        if (!slice_eq(user, SLICE(ANONYMOUS_USER)))
            all->has_logins = true;
    }
    account_ref(a);
    unlock_accounts(all);
    return a;
}

struct account *account_ref(struct account *a)
{
    a->references++;
    return a;
}

void account_unref(struct account *a)
{
    if (!a)
        return;
    /* Only the last reference needs the lock. A failed exchange loads the current count into `n`. */
    for (int64_t n = a->references; n > 1;)
        if (atomic_compare_exchange_weak(&a->references, &n, n - 1))
            return;

    struct accounts *all = a->all;

    lock_accounts(all);
    if (--a->references == 0) {
        for (int kind = 0; kind < ACCOUNT_KINDS; kind++) {
            ASSERT(a->used[kind].amount == 0);
            atomic_compare_exchange_strong(&all->dominant[kind], &(struct account *){a}, NULL);
        }
        map_remove(&all->by_user, a->user);
        heap_free(all->heap, a->user.p);
        heap_free(all->heap, a);
    }
    unlock_accounts(all);
}

struct slice account_user(const struct account *a)
{
    return a->user;
}

void account_set_super(struct account *a, bool is_super)
{
    a->is_super = is_super;
}

enum user_rank account_rank(const struct account *a)
{
    if (!a->all->has_logins)
        return USER_SOLE;
    return a->is_super ? USER_SUPER : USER_ORDINARY;
}

void account_charge(struct account *a, enum account_kind kind, int64_t amount)
{
    usage_add(&a->used[kind], amount);

    /* account_effective_use() needs to know the user who holds more than half of a kind of memory. */
    const bool counts_bytes = kind < ACCOUNT_CONNECTIONS;

    if (counts_bytes && a->all->dominant[kind] != a &&
        account_used(a, kind) > accounts_used(a->all, kind) / 2)
        a->all->dominant[kind] = a;
}

size_t account_used(const struct account *a, enum account_kind kind)
{
    return usage_amount(&a->used[kind]);
}

struct growth_user account_growth_user(const struct account *a, enum account_kind kind)
{
    return (struct growth_user){.rank = account_rank(a), .bytes = account_used(a, kind)};
}

size_t account_effective_use(const struct account *a, enum account_kind kind, size_t used, size_t max)
{
    const size_t reachable = max / 10 * 9; /* the most that an ordinary user's requests can take */
    size_t held = 0;                       /* by the dominant user, if that is another, ordinary user */

    if (used <= reachable)
        return used;
    lock_accounts(a->all);
    const struct account *other = a->all->dominant[kind];
    if (other && other != a && account_rank(other) == USER_ORDINARY)
        held = account_used(other, kind);
    unlock_accounts(a->all);
    if (held <= reachable)
        return used;
    return growth_between(held, used) + max / 4 * 3;
}

void account_charge_heap(struct account *a, enum account_kind kind, struct heap *part)
{
    heap_count_in(part, &a->used[kind]);
}

struct slice user_or_address(struct slice user, const uint8_t ip[16])
{
    return !user.p || slice_eq(user, SLICE(ANONYMOUS_USER)) ? slice_of(ip, 16) : user;
}

const char *stored_kind_name(int kind)
{
    static const char *const names[STORED_KINDS] = {[ACCOUNT_GROUPS] = "groups",
                                                    [ACCOUNT_TRANSACTIONS] = "transactions",
                                                    [ACCOUNT_SHARE_FETCHES] = "share sessions",
                                                    [ACCOUNT_SCHEMAS] = "schemas",
                                                    [ACCOUNT_METADATA] = "metadata"};

    return kind >= 0 && kind < STORED_KINDS ? names[kind] : "other state";
}
