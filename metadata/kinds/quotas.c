/* The client quotas in an image. metadata/quota.c finds the quota that applies to a client. */
#include "base/check.h"
#include "metadata/kinds/kinds.h"

/* A quota's key has one part for each kind of entity, and then the quota's name. So the quotas of the same
 * entities follow each other. A part is its `how` in one byte, the length of the entity's name in two bytes,
 * and that name. */
enum { PART_HEAD_BYTES = 3 };

static size_t quota_key_len(const struct quota_part of[QUOTA_ENTITIES], struct slice name)
{
    size_t len = name.len;

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        len += PART_HEAD_BYTES + of[i].name.len;
    return len;
}

/* Writes a quota's key to `to`, and returns it. Returns a null slice if the key doesn't fit. */
static struct slice quota_key_write(uint8_t *to, size_t capacity, const struct quota_part of[QUOTA_ENTITIES],
                                    struct slice name)
{
    const size_t len = quota_key_len(of, name);
    uint8_t *at = to;

    if (len > capacity)
        return SLICE_NULL;
    for (int i = 0; i < QUOTA_ENTITIES; i++) {
        ASSERT(of[i].name.len <= UINT16_MAX);
        *at++ = (uint8_t)of[i].how;
        put_be16(at, (uint16_t)of[i].name.len);
        at += 2;
        if (of[i].name.len)
            memcpy(at, of[i].name.p, of[i].name.len);
        at += of[i].name.len;
    }
    if (name.len)
        memcpy(at, name.p, name.len);
    return slice_of(to, len);
}

/* Allocates the image's value for a quota. The key follows the struct, and contains all names. So the quota's
 * names point into the key. */
static struct image_quota *quota_make(struct free_list *fl, const struct record_quota *r)
{
    const size_t len = quota_key_len(r->of, r->name);
    struct image_quota *q = heap_alloc(fl->heap, sizeof(*q) + len);

    q->ref.refs = 1;
    q->key = quota_key_write((uint8_t *)(q + 1), len, r->of, r->name);
    q->quota = *r;
    uint8_t *at = q->key.p;

    for (int i = 0; i < QUOTA_ENTITIES; i++) {
        if (r->of[i].name.p)
            q->quota.of[i].name.p = at + PART_HEAD_BYTES;
        at += PART_HEAD_BYTES + r->of[i].name.len;
    }
    q->quota.name.p = at;
    return q;
}

static struct slice quota_key(const struct pval *v)
{
    return ((const struct image_quota *)v)->key;
}

static size_t quota_size(const struct pval *v)
{
    const struct image_quota *q = (const struct image_quota *)v;

    return sizeof(*q) + q->key.len;
}

static struct meta_record quota_record(const struct pval *v)
{
    const struct image_quota *q = (const struct image_quota *)v;

    return (struct meta_record){.type = RECORD_QUOTA, .quota = q->quota};
}

const struct image_kind quota_kind = {.map = {.key = quota_key, .size = quota_size}, .record = quota_record};

/* ---- reading ---- */

static bool quota_matches(const struct image_quota *q, const struct quota_part of[QUOTA_ENTITIES],
                          struct slice name)
{
    for (int i = 0; i < QUOTA_ENTITIES; i++)
        if (q->quota.of[i].how != of[i].how || !slice_eq(q->quota.of[i].name, of[i].name))
            return false;
    return slice_eq(q->quota.name, name);
}

bool image_quota_same_entity(const struct image_quota *a, const struct image_quota *b)
{
    return quota_matches(a, b->quota.of, a->quota.name);
}

const struct image_quota *image_quota(const struct image *i, const struct quota_part of[QUOTA_ENTITIES],
                                      struct slice name)
{
    uint8_t buffer[1024];
    const struct slice key = quota_key_write(buffer, sizeof(buffer), of, name);

    if (key.p)
        return (const struct image_quota *)pmap_get(&i->quotas, key);
    /* The key is too long for the buffer, which is rare. So all quotas are compared. */
    struct image_quotas w = image_quotas_all(i);

    for (const struct image_quota *q; (q = image_quotas_next(&w));)
        if (quota_matches(q, of, name))
            return q;
    return NULL;
}

/* ---- records ---- */

const char *refuse_quota(const struct image *i, const struct meta_record *r, struct arena *a)
{
    bool has_entity = false;

    for (int n = 0; n < QUOTA_ENTITIES; n++) {
        has_entity |= r->quota.of[n].how != QUOTA_ANY;
        if (r->quota.of[n].name.len > UINT16_MAX)
            return arena_printf(a, "a quota names a %s of %zu bytes", quota_entity_name((enum quota_entity)n),
                                r->quota.of[n].name.len);
    }
    if (!has_entity)
        return arena_printf(a, "the quota %.*s is for no user, client or address",
                            STR_HEAD(r->quota.name, SHOWN_BYTES_MAX));
    return NULL;
}

void replay_quota(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    struct image_quota *made = quota_make(fl, &r->quota);

    if (!r->quota.remove) {
        pmap_put(&i->quotas, fl, &made->ref);
        return;
    }
    (void)pmap_remove(&i->quotas, fl, made->key); /* `made` was needed only for its key */
    pval_unref(&quota_kind.map, fl, &made->ref);
}
