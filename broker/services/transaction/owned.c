/* Decides ListOwned and RemoveOwned for transactional ids. */
#include "broker/services/step/owned_items.h"
#include "broker/services/transaction/transaction_internal.h"
#include "proto/schema/ListOwned.h"

static bool is_owned_by(const struct transaction *t, struct slice user)
{
    return slice_eq(account_user(t->owner), user);
}

static int64_t last_used_ms(const struct transaction *t)
{
    return is_idle(t->state.transaction_status) ? t->state.transaction_last_update_timestamp_ms
                                                : OWNED_IN_USE;
}

void transactions_list_owned(struct step *s, struct step_request *r)
{
    struct owned_page *page = r->out;
    const struct transaction *t;

    while (!owned_page_is_full(page) && (t = map_next(&s->ts->by_id, &page->at))) {
        page->visits++;
        if (is_owned_by(t, page->user))
            owned_page_add(page, r->arena,
                           (struct ListOwnedResponse_Item){
                               .name = t->id,
                               .detail = SLICE(transaction_state_name(t->state.transaction_status)),
                               .bytes = (int64_t)transaction_size(t),
                               .last_used_ms = last_used_ms(t)});
    }
    transaction_respond_now(s, r, E_OK);
}

/* Removing an id is an early expiry. An idle id owes no markers, so no transaction is left hanging. The id's
 * producer can begin no further transaction, because the coordinator no longer knows its producer id. */
void transactions_remove_owned(struct step *s, struct step_request *r)
{
    const struct owned_removal *in = r->in;
    const struct transaction *t = transaction_find(s->ts, in->name);
    bool removes = t && is_owned_by(t, in->user) && owned_is_idle(last_used_ms(t), in->idle_since_ms);

    if (removes)
        transaction_add_record(s, t->id, NULL);
    transaction_respond(s, r, removes ? E_OK : E_RESOURCE_NOT_FOUND);
}
