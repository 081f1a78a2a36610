/* The SCRAM credentials of users in an image. */
#include "metadata/kinds/kinds.h"
#include "proto/records/UserScramCredentialRecord.h"

/* Builds a key from the user's name and the mechanism. */
static struct slice pack_key(struct packer *p, struct slice user, int8_t mechanism)
{
    const void *key = pack(p, user.p, user.len, 1);

    (void)pack(p, &mechanism, 1, 1);
    return slice_of(key, user.len + 1);
}

static struct image_scram *scram_make(struct free_list *fl, const struct UserScramCredentialRecord *r)
{
    size_t len = r->name.len + 1 + r->salt.len + r->stored_key.len + r->server_key.len;
    struct image_scram *s = heap_alloc(fl->heap, sizeof(*s) + len);
    struct packer p = {.to = (uint8_t *)s, .len = sizeof(*s)};

    s->ref.refs = 1;
    s->key = pack_key(&p, r->name, r->mechanism);
    s->scram = (struct UserScramCredentialRecord){.name = slice_of(s->key.p, r->name.len),
                                                  .mechanism = r->mechanism,
                                                  .iterations = r->iterations,
                                                  .salt = pack_slice(&p, r->salt),
                                                  .stored_key = pack_slice(&p, r->stored_key),
                                                  .server_key = pack_slice(&p, r->server_key)};
    return s;
}

static struct slice scram_key(const struct pval *v)
{
    return ((const struct image_scram *)v)->key;
}

static size_t scram_size(const struct pval *v)
{
    const struct image_scram *s = (const struct image_scram *)v;

    return sizeof(*s) + s->key.len + s->scram.salt.len + s->scram.stored_key.len + s->scram.server_key.len;
}

static struct meta_record scram_record(const struct pval *v)
{
    const struct image_scram *s = (const struct image_scram *)v;

    return (struct meta_record){.type = RECORD_SCRAM, .scram = s->scram};
}

const struct image_kind scram_kind = {.map = {.key = scram_key, .size = scram_size}, .record = scram_record};

/* ---- reading ---- */

const struct image_scram *image_scram(const struct image *i, struct slice user, int8_t mechanism)
{
    uint8_t key[1024];

    if (user.len < sizeof(key))
        return (const struct image_scram *)pmap_get(&i->scrams,
                                                    pack_key(&(struct packer){.to = key}, user, mechanism));
    /* The key is too long for the buffer. Only Kafka's controllers accept such a long name. All keys that
     * begin with the name follow each other, so those keys are compared. */
    struct image_scrams w = {.it = pmap_from(&i->scrams, user)};

    for (const struct image_scram *s; (s = image_scrams_next(&w));) {
        if (!key_has_prefix(s->key, user))
            break;
        if (s->scram.name.len == user.len && s->scram.mechanism == mechanism)
            return s;
    }
    return NULL;
}

/* ---- records ---- */

const char *refuse_scram(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return NULL;
}

void replay_scram(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    pmap_put(&i->scrams, fl, &scram_make(fl, &r->scram)->ref);
}

const char *refuse_remove_scram(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return NULL;
}

void replay_remove_scram(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    const struct image_scram *s = image_scram(i, r->remove_scram.name, r->remove_scram.mechanism);

    if (s)
        image_remove_existing(&i->scrams, fl, s->key);
}
