#include "log/damage/live_keys.h"
#include "base/compression/codec.h"
#include "base/crypto/siphash.h"
#include "log/clean/batch.h"
#include "log/producers/marker.h"
#include <stdlib.h>

enum {
    RECORDS_MIN = 16,
    RECORD_BYTES = 3 * sizeof(struct key_record) /* a vector doubles, and sorting may copy it */
};

void live_keys_init(struct live_keys *k, struct heap *heap, int64_t bytes, const uint64_t secret[2])
{
    *k = (struct live_keys){.heap = heap,
                            .secret = {secret[0], secret[1]},
                            .mask = UINT64_MAX,
                            .n_max = RECORDS_MIN + bytes / RECORD_BYTES};
}

void live_keys_drop(struct live_keys *k)
{
    if (!k->heap)
        return;
    for (int i = 0; i < k->open.n; i++)
        vector_drop(k->heap, &k->open.v[i]);
    vector_drop(k->heap, &k->open);
    vector_drop(k->heap, &k->committed);
    k->n = 0;
}

static bool is_in_pass(const struct live_keys *k, uint64_t key)
{
    return (key & ~k->mask) == k->first;
}

static int compare_key_and_offset(const void *a, const void *b)
{
    const struct key_record *x = a, *y = b;

    if (x->key != y->key)
        return x->key < y->key ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

static void keep_newest(struct live_keys *k, struct key_records *records)
{
    const struct key_record *v = records->v;
    int kept = 0;

    if (records->n > 1)
        qsort(records->v, (size_t)records->n, sizeof(*v), compare_key_and_offset);
    for (int i = 0; i < records->n; i++)
        if (is_in_pass(k, v[i].key) && (i + 1 == records->n || v[i + 1].key != v[i].key))
            records->v[kept++] = v[i];
    k->n -= records->n - kept;
    records->n = kept;
}

static void make_room(struct live_keys *k)
{
    for (;; k->mask >>= 1) {
        keep_newest(k, &k->committed);
        for (int i = 0; i < k->open.n; i++)
            keep_newest(k, &k->open.v[i]);
        if (k->n - k->open.n <= k->n_max / 4 * 3 || k->mask == 1)
            return;
    }
}

static void add_record(struct live_keys *k, struct key_records *to, const struct record *r,
                       enum keys_side side)
{
    uint64_t hash[2], content = 0;

    siphash_128(k->secret, r->key, hash);
    if (!is_in_pass(k, hash[0]))
        return;
    if (r->value.p) {
        const uint64_t salt[2] = {hash[1] ^ crc32c(0, r->headers.p, r->headers.len), (uint64_t)r->offset};
        uint64_t value_hash[2];

        siphash_128(salt, r->value, value_hash);
        content = value_hash[0] | 1;
    } else if (side == KEYS_MISSED) {
        content = hash[1] | 1;
    }
    *vector_add(k->heap, to) =
        (struct key_record){(hash[0] & ~UINT64_C(1)) | (side == KEYS_OWN), r->offset, content};
    /* No range is small enough if many transactions have the same key. So each may have one record more. */
    if (++k->n - k->open.n >= k->n_max)
        make_room(k);
}

static struct key_records *find_transaction(struct live_keys *k, int64_t producer_id, bool is_own)
{
    for (int i = 0; i < k->open.n; i++)
        if (k->open.v[i].producer_id == producer_id && k->open.v[i].is_own == is_own)
            return &k->open.v[i];
    return NULL;
}

static struct key_records *find_or_add_transaction(struct live_keys *k, int64_t producer_id, bool is_own)
{
    struct key_records *transaction = find_transaction(k, producer_id, is_own);

    if (!transaction) {
        transaction = vector_add(k->heap, &k->open);
        *transaction =
            (struct key_records){.producer_id = producer_id, .is_own = is_own, .n_gaps = k->n_gaps};
    }
    return transaction;
}

static bool may_have_ended(const struct live_keys *k, const struct key_records *transaction)
{
    return transaction->is_own && !transaction->is_in_both && transaction->n_gaps < k->n_gaps;
}

static void note_marker(struct live_keys *k, const struct marker *m, bool is_own)
{
    const struct key_records *own = find_transaction(k, m->producer_id, true);

    k->lacks_marker |= own && !is_own;
    k->may_lack_marker |= own && m->commit && may_have_ended(k, own);
}

static void note_other_batch(struct live_keys *k, int64_t producer_id)
{
    struct key_records *own = find_transaction(k, producer_id, true);

    if (own && own->n_gaps == k->n_gaps)
        own->is_in_both = true;
}

static void end_transaction(struct live_keys *k, struct key_records *transaction, bool commit)
{
    for (int i = 0; commit && i < transaction->n; i++)
        *vector_add(k->heap, &k->committed) = transaction->v[i];
    k->n -= commit ? 0 : transaction->n;
    vector_drop(k->heap, transaction);
    *transaction = k->open.v[--k->open.n];
}

/* Records that can't be parsed don't count. Nothing compacts their batch, so its CRC is compared. */
void live_keys_add(struct live_keys *k, struct codec_cache *codecs, const struct batch_view *v,
                   enum keys_side side)
{
    const bool is_own = side == KEYS_OWN;
    struct key_records *to = &k->committed;
    struct record_iter it;
    struct record r;
    struct marker m;

    if (v->attributes & BATCH_CONTROL) {
        if (marker_read(v, &m)) {
            note_marker(k, &m, is_own);
            end_transaction(k, find_or_add_transaction(k, m.producer_id, is_own), m.commit);
        }
        return;
    }
    if (v->attributes & BATCH_TRANSACTIONAL && !is_own)
        note_other_batch(k, v->producer_id);
    if (v->attributes & BATCH_TRANSACTIONAL)
        to = find_or_add_transaction(k, v->producer_id, is_own);
    record_iter_open(&it, k->heap, codecs, v, CLEAN_RECORD_MAX);
    while (!record_next(&it, &r))
        if (r.key.p)
            add_record(k, to, &r, side);
    record_iter_close(&it);
}

enum live_keys_result live_keys_end_pass(struct live_keys *k, int64_t from)
{
    uint64_t unpaired = 0;

    keep_newest(k, &k->committed);
    for (int i = 0; i < k->committed.n; i++)
        if (k->committed.v[i].offset >= from)
            unpaired ^= k->committed.v[i].content;
    for (int i = 0; i < k->open.n; i++) {
        struct key_records *open = &k->open.v[i];

        k->may_lack_marker |= may_have_ended(k, open);
        keep_newest(k, open);
        for (int n = 0; n < open->n; n++) /* so that it pairs with no committed record */
            unpaired ^= open->v[n].content + (open->v[n].key | 1);
    }
    live_keys_drop(k);
    if (unpaired || k->lacks_marker)
        return KEYS_DIFFER;
    if ((k->first | k->mask) == UINT64_MAX)
        return k->may_lack_marker ? KEYS_SUSPECTED : KEYS_EQUAL;
    k->first += k->mask + 1;
    return KEYS_NEED_PASS;
}
