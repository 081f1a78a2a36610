#include "broker/services/step/owner.h"

static const char HEADER_KEY[] = "user";

struct account *owner_after_write(struct account *owner, struct account *user)
{
    const bool is_admin_on_owned_item = user && account_rank(user) == USER_SUPER && owner_name(owner).p;

    return !user || is_admin_on_owned_item ? owner : user; /* rules 2 and 3 of owner.h */
}

struct slice owner_name(const struct account *owner)
{
    return owner && account_rank(owner) != USER_SOLE ? account_user(owner) : SLICE_NULL;
}

struct account *owner_after_record(struct accounts *all, struct account *owner, struct slice name)
{
    const bool names_owner = owner && account_user(owner).p && slice_eq(account_user(owner), name);

    if (names_owner || (owner && !name.p))
        return account_ref(owner);
    return account_open(all, name);
}

void step_name_owner(struct step_effects *fx, struct slice name)
{
    struct batch_record *r = &fx->records.v[fx->records.n - 1];
    struct batch_header *header;

    if (!name.p || !r->value.p)
        return;
    header = arena_alloc(&fx->arena, sizeof(*header));
    *header = (struct batch_header){.key = SLICE(HEADER_KEY), .value = arena_copy(&fx->arena, name)};
    r->headers = header;
    r->headers_n = 1;
    allowance_count(fx->allowance, STEP_RECORD_COST * name.len);
}

struct slice owner_of_step_record(const struct batch_record *r)
{
    return r->headers_n > 0 ? r->headers[0].value : SLICE_NULL;
}

struct slice owner_of_log_record(const struct record *r)
{
    struct slice rest = r->headers, key, value;
    bool is_malformed = false;

    while (record_header_next(&rest, &key, &value, &is_malformed))
        if (slice_eq(key, SLICE(HEADER_KEY)))
            return value;
    return SLICE_NULL;
}

/* The list of all items must fit into one response. One user gets less than half of that, because this broker
 * may take over all items of a broker that fails. */
bool list_has_room(const struct accounts *all, const struct account *user, enum account_kind list,
                   size_t bytes, size_t request_max)
{
    const size_t max = request_max / 5 * 3;
    const struct growth g = {.bytes = bytes, .is_new = true, .user = account_growth_user(user, list)};

    return g.user.rank == USER_SOLE ||
           growth_fits(g, account_effective_use(user, list, accounts_used(all, list), max), max);
}

bool owner_has_spare_memory(const struct account *owner, size_t used, size_t max)
{
    const struct growth g = {.bytes = min(account_used(owner, ACCOUNT_GROUPS), max / 4),
                             .is_new = true,
                             .user = account_growth_user(owner, ACCOUNT_GROUPS)};

    return growth_fits(g, account_effective_use(owner, ACCOUNT_GROUPS, used, max), max);
}
