/* A point or a draft is an object with one document, in the terms of encoding.h and catalog.c:
 *
 *     point      id of the previous one, list of the bytes of the cluster's id, the same of the topics' defaults, generation 4,
 *                ref of the snapshot, list of partitions, list of summaries
 *     partition  topic id 16, index 4, start 8, runs from 8, end 8, ref of the catalog, chain 8, time of the base 8, bytes 8,
 *                number of runs 4, last digest 4
 *
 * Version 2 adds these fields at the end:
 *
 *     lineage 4, list of the bytes of why it is partial, id of the last complete point, list of the positions 4 of the stale
 *     partitions, list of the refs of the snapshot's further parts
 *
 * A point has version 2 only if it needs that. A release refuses a point whose version it doesn't know, and
 * its sweeper removes nothing while such a point hasn't expired. */
#include "bucket/format/point.h"
#include "base/check.h"
#include "bucket/format/encoding.h"
#include "proto/order.h"
#include <stdckdint.h>
#include <stdlib.h>

enum { PARTITION_BYTES = 76 + OBJECT_REF_BYTES, POINTS_MAX = 1 << 20 };

struct object_id point_id_after(struct io *io, struct object_stamp stamp, const struct object_id *newest)
{
    const uint64_t last = newest ? point_number(newest) : 0;
    struct object_id id = object_id_new(io, OBJECT_POINT, stamp);

    const uint64_t number = min(last + 1, (uint64_t)UINT32_MAX);
    id.random |= number << 32;
    return id;
}

static int compare_partitions(const void *a, const void *b)
{
    const struct point_partition *x = a, *y = b;
    const int order = compare_uuids(&x->topic, &y->topic);

    return order ? order : COMPARE(x->index, y->index);
}

struct point_partition *point_find_partition(const struct restore_point *point, struct uuid topic,
                                             int32_t index)
{
    const struct point_partition key = {.topic = topic, .index = index};

    if (point->partitions.n == 0)
        return NULL;
    return bsearch(&key, point->partitions.v, (size_t)point->partitions.n, sizeof(key), compare_partitions);
}

static void encode_partition(struct bytes *to, const struct point_partition *p)
{
    bytes_add(to, p->topic.b, sizeof(p->topic.b));
    encode_int(to, 4, p->index);
    encode_int(to, 8, p->start);
    encode_int(to, 8, p->runs_from);
    encode_int(to, 8, p->end);
    encode_ref(to, &p->catalog);
    encode_int(to, 8, p->chain);
    encode_int(to, 8, p->base_ms);
    encode_int(to, 8, p->bytes);
    encode_int(to, 4, p->n_runs);
    encode_int(to, 4, p->last_digest);
}

static void decode_partition(struct decoder *d, struct point_partition *p)
{
    p->topic = decode_uuid(d);
    p->index = (int32_t)decode_natural(d, 4);
    p->start = decode_natural(d, 8);
    p->runs_from = decode_natural(d, 8);
    p->end = decode_natural(d, 8);
    p->catalog = decode_ref(d);
    p->chain = decode_int(d, 8);
    p->base_ms = decode_natural(d, 8);
    p->bytes = decode_natural(d, 8);
    p->n_runs = (int32_t)decode_natural(d, 4);
    p->last_digest = (uint32_t)decode_int(d, 4);
    decode_require(d, p->start <= p->runs_from && p->runs_from <= p->end);
    if (p->catalog.id.kind)
        decode_require(d, p->catalog.id.kind == OBJECT_CATALOG);
    else
        decode_require(d, p->runs_from == p->start); /* the partition has no tiered records */
}

/* Appends the fields that version 2 adds. */
static void encode_version_2(struct bytes *to, const struct restore_point *point)
{
    int n_stale = 0;

    encode_int(to, 4, point->lineage);
    encode_slice(to, point->partial_why);
    encode_id(to, &point->last_complete);
    each (partition, point->partitions)
        n_stale += partition->is_stale;
    encode_int(to, 4, n_stale);
    for (int i = 0; i < point->partitions.n; i++)
        if (point->partitions.v[i].is_stale)
            encode_int(to, 4, i);
    encode_int(to, 4, max(point->snapshot.n - 1, 0)); /* the snapshot's first part is a field of version 1 */
    for (int i = 1; i < point->snapshot.n; i++)
        encode_ref(to, &point->snapshot.v[i]);
}

/* Decodes the fields that version 2 adds. The point's partitions are already decoded. */
static void decode_version_2(struct decoder *d, struct restore_point *point)
{
    point->lineage = (uint32_t)decode_int(d, 4);
    decode_require(d, point->lineage <= point_number(&point->id));
    point->partial_why = decode_slice(d);
    /* The reason reaches the operator's terminal, so it must be printable. */
    for (size_t i = 0; i < point->partial_why.len; i++)
        decode_require(d, point->partial_why.p[i] >= ' ' && point->partial_why.p[i] <= '~');
    point->last_complete = decode_id(d);
    decode_require(d, !point->last_complete.kind || point->last_complete.kind == OBJECT_POINT);
    for (int left = decode_count(d, 4); left > 0 && !d->failed; left--) {
        const int64_t at = decode_natural(d, 4);

        decode_require(d, at < point->partitions.n && point_is_partial(point));
        if (!d->failed)
            point->partitions.v[at].is_stale = true;
    }
    for (int left = decode_count(d, OBJECT_REF_BYTES); left > 0 && !d->failed; left--)
        *vector_add(d->arena, &point->snapshot) = decode_ref(d);
}

static void decode_point(struct decoder *d, void *out)
{
    struct restore_point *point = out;
    int64_t bytes = 0;

    point->previous = decode_id(d);
    point->cluster_id = decode_slice(d);
    point->topic_defaults = decode_slice(d);
    point->generation = (int32_t)decode_natural(d, 4);
    const struct object_ref snapshot = decode_ref(d);
    if (snapshot.id.kind || point->id.kind != OBJECT_DRAFT) /* only a draft may lack the snapshot */
        *vector_add(d->arena, &point->snapshot) = snapshot;
    decode_vector(d, &point->partitions, PARTITION_BYTES);
    for (int i = 0; i < point->partitions.n; i++) {
        struct point_partition *p = &point->partitions.v[i];

        decode_partition(d, p);
        decode_require(d, i == 0 || compare_partitions(p - 1, p) < 0); /* for point_find_partition() */
        decode_require(d, !ckd_add(&bytes, bytes, p->bytes));          /* readers add these up */
    }
    decode_vector(d, &point->pages, PAGE_SUMMARY_BYTES);
    each (page, point->pages)
        *page = decode_page_summary(d);
    if (d->version > FORMAT_VERSION)
        decode_version_2(d, point);
    each (part, point->snapshot)
        decode_require(d, part->id.kind == OBJECT_SNAPSHOT);
}

/* Asserts that a listing will show the point under this id (invariants 2 and 3 of encoding.h). A time before
 * 1970 has no valid name, but it comes from a wrong clock and not from a bug, so it is exempt. */
static void assert_listable(const struct object_id *id)
{
    char name[BUCKET_NAME_MAX];
    struct object_id listed;

    ASSERT(id->kind == OBJECT_POINT || id->kind == OBJECT_DRAFT);
    if (id->stamp.ms >= 0)
        ASSERT(object_name_parse(object_name(id, name), &listed) && object_id_eq(id, &listed));
}

/* Encodes the point, and uploads it with a single request that is never retried. */
static enum err write_once(struct bucket_call *c, const struct restore_point *point)
{
    struct bytes fields = {.heap = c->heap};
    struct bytes object = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];
    int version = FORMAT_VERSION;

    encode_id(&fields, &point->previous);
    encode_slice(&fields, point->cluster_id);
    encode_slice(&fields, point->topic_defaults);
    encode_int(&fields, 4, point->generation);
    encode_ref(&fields, point->snapshot.n > 0 ? point->snapshot.v : &(struct object_ref){0});
    encode_int(&fields, 4, point->partitions.n);
    each (partition, point->partitions)
        encode_partition(&fields, partition);
    encode_pages(&fields, point->pages.v, point->pages.n);
    const bool has_fields_of_version_2 = point->lineage || point_is_partial(point) || point->snapshot.n > 1;
    if (has_fields_of_version_2 || fields.len > DOCUMENT_BYTES_MAX) {
        version = 2;
        encode_version_2(&fields, point);
    }
    enum err err = document_check(c, version, bytes_slice(&fields), decode_point,
                                  &(struct restore_point){.id = point->id});
    encode_header(&object, point->id.kind);
    document_encode(version, bytes_slice(&fields), &object);
    /* After a retry, the first request could still arrive at any time, and bring an expired point back. */
    c->never_repeats = true;
    if (!err)
        err = put_sealed(c, object_name(&point->id, name), &object);
    c->never_repeats = false;
    bytes_drop(&object);
    bytes_drop(&fields);
    return err;
}

static enum err check_deadline(struct bucket_call *c, int64_t deadline)
{
    if (io_clock(bucket_io(c->bucket)) > deadline)
        return bucket_fail(c, E_TIMEOUT, "the upload has taken more than half of bucket.grace.ms");
    return E_OK;
}

enum err point_write(struct bucket_call *c, const struct restore_point *point, int64_t deadline)
{
    assert_listable(&point->id);
    enum err err = check_deadline(c, deadline);
    if (!err)
        err = write_once(c, point);
    /* A point that has arrived after the deadline gets no receipt, because the sweep may already have removed
     * objects that the point needs. */
    if (!err)
        err = check_deadline(c, deadline);
    if (!err)
        err = receipt_write(c, point);
    return err;
}

enum err point_read(struct bucket_call *c, const struct object_id *id, struct arena *a,
                    struct restore_point *out)
{
    struct restore_point point = {.id = *id};
    char name[BUCKET_NAME_MAX];
    const enum err err = sealed_read(c, object_name(id, name), a, decode_point, &point);

    *out = err ? (struct restore_point){0} : point;
    return err;
}

enum err point_find_last(struct bucket_call *c, const struct restore_point *newest, struct last_points *out)
{
    struct restore_point usable;
    struct arena a;

    out->usable = point_is_usable(newest) ? newest->id : newest->last_complete;
    out->complete = point_is_partial(newest) ? newest->last_complete : newest->id;
    if (point_is_usable(newest) || !out->usable.kind)
        return E_OK;

    /* The last usable point may be only nearly complete, and then names the last complete point. */
    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = point_read(c, &out->usable, &a, &usable);
    if (point_is_partial(&usable))
        out->complete = usable.last_complete;
    arena_drop(&a);
    if (object_is_lost(err) || err == E_UNSUPPORTED_VERSION) {
        struct point_summary summary;

        err = point_read_summary(c, &out->usable, &summary);
        if (!summary.is_known || summary.is_partial)
            out->complete = (struct object_id){0};
    }
    return err;
}

/* ---- the list ---- */

struct listing {
    struct arena *arena;
    enum object_kind kind;
    struct point_ids ids;
};

static bool add_listed(void *arg, const char *name, int64_t size)
{
    struct listing *l = arg;
    struct object_id id;

    (void)size;
    if (object_name_parse(name, &id) && id.kind == l->kind)
        *vector_add(l->arena, &l->ids) = id;
    return l->ids.n < POINTS_MAX;
}

/* The upper half of `random` is the point's number. Points with the same number are ordered by their
 * times. */
int point_ids_compare(const void *a, const void *b)
{
    const struct object_id *x = a, *y = b;

    if (point_number(x) == point_number(y) && x->stamp.ms != y->stamp.ms)
        return COMPARE(x->stamp.ms, y->stamp.ms);
    return COMPARE(x->random, y->random);
}

/* Lists the ids of all objects of one kind, sorted, the oldest first. */
static enum err list_kind(struct bucket_call *c, enum object_kind kind, struct arena *a,
                          struct point_ids *out)
{
    struct listing l = {.arena = a, .kind = kind};
    const enum err err = bucket_list(c, object_folder(kind), add_listed, &l);

    *out = (struct point_ids){.v = l.ids.v, .capacity = l.ids.capacity};
    if (err || l.ids.n == 0)
        return err;
    if (l.ids.n >= POINTS_MAX)
        return bucket_fail(c, E_IO, "the folder %s has %d objects or more", object_folder(kind), POINTS_MAX);
    qsort(l.ids.v, (size_t)l.ids.n, sizeof(*l.ids.v), point_ids_compare);
    /* A listing may repeat a name. `out` shares the listing's array, so the duplicates are dropped in
     * place. */
    for (int i = 0; i < l.ids.n; i++)
        if (i == 0 || !object_id_eq(&l.ids.v[i], &out->v[out->n - 1]))
            out->v[out->n++] = l.ids.v[i];
    return E_OK;
}

/* Moves the ids that have no receipt from `ids` to ids->unconfirmed. `listed` has the receipts that a listing
 * has shown. A listing may leave out an object, so every other receipt is looked up with a request of its
 * own. */
static enum err sort_out_unconfirmed(struct bucket_call *c, const struct point_ids *listed, struct arena *a,
                                     struct point_ids *ids)
{
    int n = 0;

    each (id, *ids) {
        const struct object_id receipt = point_receipt(id);
        const bool is_listed = listed->n > 0 && bsearch(&receipt, listed->v, (size_t)listed->n,
                                                        sizeof(receipt), point_ids_compare);
        enum err err = E_OK;

        if (!is_listed)
            err = object_check_exists(c, &receipt);
        if (err == E_NOENT)
            *vector_add(a, &ids->unconfirmed) = *id;
        else if (err && !object_is_lost(err)) /* an archived receipt can't be read, but still counts */
            return err;
        else
            ids->v[n++] = *id;
    }
    ids->n = n;
    if (listed->n > 0)
        ids->last_receipt = listed->v[listed->n - 1];
    return E_OK;
}

enum err points_list(struct bucket_call *c, struct arena *a, struct point_ids *out)
{
    struct point_ids receipts;
    enum err err = list_kind(c, OBJECT_POINT, a, out);

    if (!err)
        err = list_kind(c, OBJECT_RECEIPT, a, &receipts);
    if (!err)
        err = sort_out_unconfirmed(c, &receipts, a, out);
    return err;
}

enum err drafts_list(struct bucket_call *c, struct arena *a, struct point_ids *out)
{
    const enum err err = list_kind(c, OBJECT_DRAFT, a, out);

    if (err)
        return err;
    /* Drafts are few, so looking up each draft's receipt costs less than listing all receipts. */
    return sort_out_unconfirmed(c, &(struct point_ids){0}, a, out);
}
