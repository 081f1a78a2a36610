#include "broker/services/step/owner.h"

static const char HEADER_KEY[] = "user";

struct account *owner_after_write(struct account *owner, struct account *user)
{
    return !user || (account_rank(user) == USER_SUPER && owner_name(owner).p) ? owner : user;
}

struct slice owner_name(const struct account *owner)
{
    return owner && account_rank(owner) != USER_SOLE ? account_user(owner) : SLICE_NULL;
}

struct account *owner_after_record(struct accounts *all, struct account *owner, struct slice name)
{
    bool stays = owner && (!name.p || (account_user(owner).p && slice_eq(account_user(owner), name)));

    return stays ? account_ref(owner) : account_open(all, name);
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

/* One user gets less than half of the request, because this broker may take over all items of one that
 * fails. */
bool list_has_room(const struct accounts *all, const struct account *user, enum account_kind list,
                   size_t bytes, size_t request_max)
{
    const size_t max = request_max / 5 * 3;
    const struct growth g = {.bytes = bytes, .is_new = true, .user = account_growth_user(user, list)};

    return g.user.rank == USER_SOLE ||
           growth_fits(g, account_effective_use(user, list, accounts_used(all, list), max), max);
}
