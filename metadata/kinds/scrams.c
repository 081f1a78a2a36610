/* The SCRAM credentials of users in an image. */
#include "base/check.h"
#include "metadata/kinds/kinds.h"

enum { SCRAM_KEY_MAX = 1024 };

/* Builds a key from the user's name and the mechanism. */
static struct slice scram_key_write(uint8_t to[SCRAM_KEY_MAX], struct slice user, int8_t mechanism)
{
    ASSERT(user.len < SCRAM_KEY_MAX);
    if (user.len)
        memcpy(to, user.p, user.len);
    to[user.len] = (uint8_t)mechanism;
    return slice_of(to, user.len + 1);
}

static struct image_scram *scram_make(struct free_list *fl, const struct UserScramCredentialRecord *r)
{
    size_t len = r->name.len + 1 + r->salt.len + r->stored_key.len + r->server_key.len;
    struct image_scram *s = heap_alloc(fl->heap, sizeof(*s) + len);
    struct packer p = {.to = (uint8_t *)s, .len = sizeof(*s)};
    uint8_t key[SCRAM_KEY_MAX];

    s->ref.refs = 1;
    s->key = pack_slice(&p, scram_key_write(key, r->name, r->mechanism));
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
    uint8_t key[SCRAM_KEY_MAX];

    if (user.len >= sizeof(key))
        return NULL;
    return (const struct image_scram *)pmap_get(&i->scrams, scram_key_write(key, user, mechanism));
}

/* ---- records ---- */

const char *refuse_scram(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return r->scram.name.len < SCRAM_KEY_MAX ? NULL : "a user's name is too long";
}

void replay_scram(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    pmap_put(&i->scrams, fl, &scram_make(fl, &r->scram)->ref);
}

const char *refuse_remove_scram(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return r->remove_scram.name.len < SCRAM_KEY_MAX ? NULL : "a user's name is too long";
}

void replay_remove_scram(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    uint8_t key[SCRAM_KEY_MAX];

    (void)pmap_remove(&i->scrams, fl, scram_key_write(key, r->remove_scram.name, r->remove_scram.mechanism));
}
