/* A point or a draft is an object with one document, in the terms of encoding.h and catalog.c:
 *
 *     point      id of the previous one, list of the bytes of the cluster's id, the same of the topics' defaults, generation 4,
 *                ref of the snapshot, list of partitions, list of summaries
 *     partition  topic id 16, index 4, start 8, runs from 8, end 8, ref of the catalog, series 8, time of the base 8, bytes 8,
 *                number of runs 4, last digest 4
 *
 * Only the name of a receipt matters. Its document is empty. */
#include "bucket/format/point.h"
#include "base/check.h"
#include "bucket/format/encoding.h"
#include "proto/order.h"
#include <stdlib.h>

enum { PARTITION_BYTES = 76 + OBJECT_REF_BYTES, POINTS_MAX = 1 << 20 };

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

struct object_id point_id_after(struct io *io, struct object_stamp stamp, const struct object_id *newest)
{
    const uint64_t last = newest ? point_number(newest) : 0;
    struct object_id id = object_id_new(io, OBJECT_POINT, stamp);

    id.random |= (last + (last < UINT32_MAX)) << 32;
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
    encode_int(to, 8, p->series);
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
    p->series = decode_int(d, 8);
    p->base_ms = decode_natural(d, 8);
    p->bytes = decode_natural(d, 8);
    p->n_runs = (int32_t)decode_natural(d, 4);
    p->last_digest = (uint32_t)decode_int(d, 4);
    decode_require(d, p->start <= p->runs_from && p->runs_from <= p->end);
    decode_require(d, p->catalog.id.kind ? p->catalog.id.kind == OBJECT_CATALOG : p->runs_from == p->start);
}

static void decode_point(struct decoder *d, void *out)
{
    struct restore_point *x = out;
    int64_t bytes = 0;

    x->previous = decode_id(d);
    x->cluster_id = decode_slice(d);
    x->topic_defaults = decode_slice(d);
    x->generation = (int32_t)decode_natural(d, 4);
    x->snapshot = decode_ref(d);
    decode_require(d, x->snapshot.id.kind == OBJECT_SNAPSHOT || x->id.kind == OBJECT_DRAFT);
    decode_vector(d, &x->partitions, PARTITION_BYTES);
    for (int i = 0; i < x->partitions.n; i++) {
        struct point_partition *p = &x->partitions.v[i];

        decode_partition(d, p);
        decode_require(d, i == 0 || compare_partitions(p - 1, p) < 0);
        decode_require(d, !__builtin_add_overflow(bytes, p->bytes, &bytes));
    }
    decode_vector(d, &x->pages, PAGE_SUMMARY_BYTES);
    for (int i = 0; i < x->pages.n; i++)
        x->pages.v[i] = decode_page_summary(d);
}

/* Invariants 2 and 3 of encoding.h. No name has a time before 1970. */
static void assert_listable(const struct object_id *id)
{
    char name[BUCKET_NAME_MAX];
    struct object_id listed;

    ASSERT(id->kind == OBJECT_POINT || id->kind == OBJECT_DRAFT);
    ASSERT(id->stamp.ms < 0 ||
           (object_name_parse(object_name(id, name), &listed) && object_id_eq(id, &listed)));
}

static enum err write_once(struct bucket_call *c, const struct restore_point *point)
{
    struct bytes b = {.heap = c->heap};
    char name[BUCKET_NAME_MAX];

    encode_id(&b, &point->previous);
    encode_slice(&b, point->cluster_id);
    encode_slice(&b, point->topic_defaults);
    encode_int(&b, 4, point->generation);
    encode_ref(&b, &point->snapshot);
    encode_int(&b, 4, point->partitions.n);
    for (int i = 0; i < point->partitions.n; i++)
        encode_partition(&b, &point->partitions.v[i]);
    encode_pages(&b, point->pages.v, point->pages.n);
    enum err err = document_check(c, bytes_slice(&b), decode_point, &(struct restore_point){.id = point->id});
    c->never_repeats = true; /* a late copy would bring an expired point back */
    if (!err)
        err = sealed_write(c, object_name(&point->id, name), point->id.kind, bytes_slice(&b));
    c->never_repeats = false;
    bytes_drop(&b);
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
    const struct object_id receipt = point_receipt(&point->id);
    char name[BUCKET_NAME_MAX];
    enum err err;

    assert_listable(&point->id);
    if ((err = check_deadline(c, deadline)) || (err = write_once(c, point)) ||
        (err = check_deadline(c, deadline)))
        return err;
    return sealed_write(c, object_name(&receipt, name), OBJECT_RECEIPT, SLICE(""));
}

enum err point_read(struct bucket_call *c, const struct object_id *id, struct arena *a,
                    struct restore_point *out)
{
    struct restore_point x = {.id = *id};
    char name[BUCKET_NAME_MAX];
    const enum err err = sealed_read(c, object_name(id, name), a, decode_point, &x);

    *out = err ? (struct restore_point){0} : x;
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

int point_ids_compare(const void *a, const void *b)
{
    const struct object_id *x = a, *y = b;

    if (point_number(x) == point_number(y) && x->stamp.ms != y->stamp.ms)
        return COMPARE(x->stamp.ms, y->stamp.ms);
    return COMPARE(x->random, y->random);
}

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
    for (int i = 0; i < l.ids.n; i++)
        if (i == 0 || !object_id_eq(&l.ids.v[i], &out->v[out->n - 1]))
            out->v[out->n++] = l.ids.v[i];
    return E_OK;
}

/* Moves the ids without a receipt to `unconfirmed`. A list may leave out a receipt, so the others are asked for. */
static enum err sort_out_unconfirmed(struct bucket_call *c, const struct point_ids *listed, struct arena *a,
                                     struct point_ids *ids)
{
    int n = 0;

    for (int i = 0; i < ids->n; i++) {
        const struct object_id receipt = point_receipt(&ids->v[i]);
        const bool is_listed = listed->n > 0 && bsearch(&receipt, listed->v, (size_t)listed->n,
                                                        sizeof(receipt), point_ids_compare);
        const enum err err = is_listed ? E_OK : object_check_exists(c, &receipt);

        if (err == E_NOENT)
            *vector_add(a, &ids->unconfirmed) = ids->v[i];
        else if (err)
            return err;
        else
            ids->v[n++] = ids->v[i];
    }
    ids->n = n;
    return E_OK;
}

enum err points_list(struct bucket_call *c, struct arena *a, struct point_ids *out)
{
    struct point_ids receipts;
    enum err err;

    if ((err = list_kind(c, OBJECT_POINT, a, out)) || (err = list_kind(c, OBJECT_RECEIPT, a, &receipts)))
        return err;
    return sort_out_unconfirmed(c, &receipts, a, out);
}

enum err drafts_list(struct bucket_call *c, struct arena *a, struct point_ids *out)
{
    return list_kind(c, OBJECT_DRAFT, a, out) ?: sort_out_unconfirmed(c, &(struct point_ids){0}, a, out);
}

/* ---- the runs of each partition ---- */

static int compare_runs(const void *a, const void *b)
{
    const struct run *x = a, *y = b;

    return x->series != y->series ? COMPARE(x->series, y->series) : COMPARE(x->end, y->end);
}

/* Returns the index of the first run that is of this series and ends after `offset`, or would follow such a one. */
static int find_run(const struct runs *sorted, uint64_t series, int64_t offset)
{
    const struct run key = {.series = series, .end = offset};
    int low = 0, high = sorted->n;

    while (low < high) {
        const int middle = low + (high - low) / 2;

        if (compare_runs(&sorted->v[middle], &key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct runs *point_assign_runs(const struct restore_point *point, struct runs all, struct arena *a)
{
    struct runs *each = arena_alloc(a, (size_t)point->partitions.n * sizeof(*each));
    struct runs kept = {.v = all.v};

    if (all.n == 0)
        return each;
    qsort(all.v, (size_t)all.n, sizeof(*all.v), compare_runs);
    for (int i = 0; i < all.n; i++)
        if (all.v[i].first < all.v[i].end && (kept.n == 0 || compare_runs(&kept.v[kept.n - 1], &all.v[i])))
            kept.v[kept.n++] = all.v[i];
    for (int i = 0; i < point->partitions.n; i++) {
        const struct point_partition *p = &point->partitions.v[i];
        const int from = find_run(&kept, p->series, p->runs_from),
                  n = find_run(&kept, p->series, p->end) - from;

        each[i] = (struct runs){.v = kept.v + from, .n = n, .capacity = n};
    }
    return each;
}

static bool runs_are_complete(const struct point_partition *p, const struct runs *runs)
{
    int64_t next = p->runs_from;

    for (int i = 0; i < runs->n; next = runs->v[i++].end)
        if (runs->v[i].first > next || (i > 0 && runs->v[i].first < next))
            return false;
    return next == p->end;
}

enum err point_read_runs(struct bucket_call *c, const struct restore_point *point, struct arena *a,
                         struct runs **out)
{
    struct runs all = {0};
    enum err err;

    for (int i = 0; i < point->pages.n; i++) {
        if ((err = page_read(c, &point->pages.v[i], a, &all)))
            return err;
        if (all.n > POINT_RUNS_MAX)
            return object_fail_damaged(c, &point->id, "it has too many parts");
    }
    *out = point_assign_runs(point, all, a);
    for (int i = 0; i < point->partitions.n; i++)
        if (!runs_are_complete(&point->partitions.v[i], &(*out)[i]))
            return object_fail_damaged(c, &point->id, "the offsets of a partition have a gap");
    return E_OK;
}
