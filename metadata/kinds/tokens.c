/* The delegation tokens in an image. */
#include "metadata/kinds/kinds.h"
#include "proto/records/DelegationTokenRecord.h"

/* Packs the token's list of renewers and its texts, and returns a copy of the record that points to them.
 * While the packer only measures, the result is of no use. */
static struct DelegationTokenRecord token_pack(struct packer *p, const struct DelegationTokenRecord *r)
{
    struct DelegationTokenRecord copy = *r;

    copy.renewers.v =
        pack(p, r->renewers.v, (size_t)r->renewers.n * sizeof(struct slice), alignof(struct slice));
    for (int i = 0; i < r->renewers.n; i++) {
        struct slice renewer = pack_slice(p, r->renewers.v[i]);

        if (p->to)
            copy.renewers.v[i] = renewer;
    }
    copy.token_id = pack_slice(p, r->token_id);
    copy.owner = pack_slice(p, r->owner);
    copy.requester = pack_slice(p, r->requester);
    return copy;
}

size_t image_token_bytes(const struct DelegationTokenRecord *r)
{
    struct packer p = {.len = sizeof(struct image_token)};

    (void)token_pack(&p, r);
    return p.len;
}

struct DelegationTokenRecord image_token_copy(const struct DelegationTokenRecord *r, struct arena *a)
{
    return token_pack(&(struct packer){.to = arena_alloc(a, image_token_bytes(r))}, r);
}

static struct slice token_key(const struct pval *v)
{
    return ((const struct image_token *)v)->token.token_id;
}

static size_t token_size(const struct pval *v)
{
    return image_token_bytes(&((const struct image_token *)v)->token);
}

static struct metadata_amount token_amount(const struct image_token *t)
{
    return (struct metadata_amount){.bytes = token_size(&t->ref)};
}

static struct meta_record token_record(const struct pval *v)
{
    return (struct meta_record){.type = RECORD_TOKEN, .token = ((const struct image_token *)v)->token};
}

const struct image_kind token_kind = {.map = {.key = token_key, .size = token_size}, .record = token_record};

const struct image_token *image_token(const struct image *i, struct slice id)
{
    return (const struct image_token *)pmap_get(&i->tokens, id);
}

/* ---- records ---- */

const char *refuse_token(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return r->token.token_id.len > 0 ? NULL : "a delegation token has no id";
}

/* Removes the token, if it exists, and takes its memory off its requester's account. */
static void remove_token(struct image *i, struct free_list *fl, struct slice id)
{
    const struct image_token *t = image_token(i, id);

    if (t)
        owner_subtract(i, fl, principal_split(t->token.requester).name, token_amount(t));
    (void)pmap_remove(&i->tokens, fl, id);
}

void replay_token(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    struct image_token *t = heap_alloc(fl->heap, image_token_bytes(&r->token));

    t->ref.refs = 1;
    t->token = token_pack(&(struct packer){.to = (uint8_t *)t, .len = sizeof(*t)}, &r->token);
    remove_token(i, fl, t->token.token_id); /* a renewal replaces the token */
    owner_add(i, fl, principal_split(t->token.requester).name, token_amount(t));
    pmap_put(&i->tokens, fl, &t->ref);
}

const char *refuse_remove_token(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return NULL; /* Kafka's controller may remove a token twice */
}

void replay_remove_token(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    remove_token(i, fl, r->remove_token.token_id);
}
