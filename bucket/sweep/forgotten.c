/* Compares the catalogs in the bucket with the catalogs that the metadata names. Each catalog in the bucket
 * is first described as a struct forgotten_tier, and then at most one of those is chosen for each
 * partition. */
#include "bucket/sweep/forgotten.h"
#include "log/manifest.h"
#include "metadata/kinds/tiers.h"
#include "proto/batch.h"
#include "proto/order.h"
#include <stdlib.h>

enum { CATALOGS_MAX = 1 << 23 };

struct listing {
    struct arena *arena;
    struct forgotten_tiers all;
};

static bool add_catalog(void *arg, const char *name, int64_t size)
{
    struct listing *l = arg;
    struct object_id id;

    if (object_name_parse(name, &id))
        vector_add(l->arena, &l->all)->catalog.id = id;
    return l->all.n < CATALOGS_MAX;
}

/* Reads the catalog whose id is in f->catalog, and fills the other fields of *f. For a lost catalog, *f stays
 * empty, so that it is never chosen. */
static enum err describe(struct bucket_call *c, struct forgotten_tier *f)
{
    struct tier_catalog catalog;
    struct object_ref ref;
    struct arena a;
    enum err err = object_find_ref(c, &f->catalog.id, &ref);

    arena_init(&a, c->heap, SIZE_MAX);
    if (!err)
        err = tier_catalog_read(c, &ref, &a, &catalog);
    if (!err) {
        const int32_t last_epoch = catalog.epochs.n ? catalog.epochs.v[catalog.epochs.n - 1].epoch : -1;
        /* Without a run in the tail, the catalog's own id stands in, which equals no pack's id. */
        const struct object_id last_pack =
            catalog.tail.n ? catalog.tail.v[catalog.tail.n - 1].index.id : ref.id;

        *f = (struct forgotten_tier){.topic = catalog.topic,
                                     .partition = catalog.partition,
                                     .last_epoch = last_epoch,
                                     .start = catalog.start,
                                     .end = catalog.end,
                                     .bytes = tier_catalog_bytes(&catalog),
                                     .catalog = ref,
                                     .last_pack = last_pack};
    }
    arena_drop(&a);
    return object_is_lost(err) ? E_OK : err;
}

static int compare_partitions(const struct forgotten_tier *x, const struct forgotten_tier *y)
{
    const int order = compare_uuids(&x->topic, &y->topic);

    return order ? order : compare_int32s(&x->partition, &y->partition);
}

/* Orders catalogs by partition, and within a partition the newest first. Uploads raise a catalog's end, and
 * trims raise its start, so the newer catalog has the higher offsets. */
static int compare_newest_first(const void *a, const void *b)
{
    const struct forgotten_tier *x = a, *y = b;
    const int order = compare_partitions(x, y);

    if (order)
        return order;
    if (x->end != y->end)
        return x->end > y->end ? -1 : 1;
    return (x->start < y->start) - (x->start > y->start);
}

static bool is_named_by(const struct image_tier *tier, const struct forgotten_tier *f)
{
    struct object_ref ref;

    return tier && object_ref_decode(tier->catalog, &ref) && object_id_eq(&ref.id, &f->catalog.id);
}

/* Returns the newest catalog that has the records just before `offset`. `v` has the catalogs of one
 * partition, the newest first. Returns NULL if there is no such catalog, or if those records were deleted on
 * purpose. */
static const struct forgotten_tier *find_older(const struct forgotten_tier *v, int n, int64_t offset)
{
    int at = 0;

    while (at < n && v[at].start >= offset)
        at++;
    if (at == n || v[at].end < offset)
        return NULL;
    /* A catalog with the same last pack and a later start is a trimmed version of v[at]. The exception is a
     * v[at] that forgotten_tier_join() has written. Such a catalog also shares its last pack with a shorter
     * catalog, but its stamp names no cluster. */
    for (int i = 0; i < at; i++)
        if (object_id_eq(&v[i].last_pack, &v[at].last_pack) &&
            v[i].catalog.id.stamp.cluster == v[at].catalog.id.stamp.cluster)
            return NULL;
    return &v[at];
}

/* Returns true if the metadata names a catalog for the partition, but none of the readable catalogs `v` is
 * that one. */
static bool is_catalog_lost(const struct image_tier *tier, const struct forgotten_tier *v, int n)
{
    if (!tier || tier->catalog.len == 0)
        return false;
    for (int i = 0; i < n; i++)
        if (is_named_by(tier, &v[i]))
            return false;
    return true;
}

/* Sets *out to the catalog that the partition should get. `v` has the catalogs of that partition, the newest
 * first. Returns false if *out adds no records to those that the metadata knows. */
static bool choose_catalog(const struct image *image, const struct forgotten_tier *v, int n,
                           struct forgotten_tier *out)
{
    const struct image_tier *tier = image_tier(image, v->topic, v->partition);
    const struct forgotten_tier *older = NULL;

    *out = v[0];
    out->known_start = tier ? tier->start : 0;
    out->known_end = tier ? tier->end : 0;
    /* If the tier's start has never moved, the records before that start may be forgotten, and not
     * deleted. */
    if (tier && tier->is_first_start)
        older = find_older(v, n, tier->start);
    if (older && older != &v[0])
        out->older = older->catalog;
    out->start = older ? older->start : max(v->start, out->known_start);

    if (out->start >= out->end || out->end < out->known_end)
        return false;
    const bool reaches_further = out->end > out->known_end;
    return reaches_further || older || is_catalog_lost(tier, v, n);
}

/* ---- forks: if the logs have gone back too, producers may have used the same offsets again ---- */

/* Ends a walk of a catalog at the first run, and copies that run to *out. */
static bool take_run(void *out, const struct run *run)
{
    *(struct run *)out = *run;
    return false;
}

/* Sets *digest to the batch_digest() of the run's batch that contains `offset`, or to 0 if no batch does. */
static enum err read_digest(struct bucket_call *c, const struct run *run, int64_t offset, struct arena *a,
                            uint32_t *digest)
{
    struct bytes batches = {.heap = c->heap};
    struct run_index index;
    enum err err = run_read_index(c, run, a, &index);

    *digest = 0;
    each (block, index.blocks)
        if (block->first <= offset && offset < block->end)
            err = run_read_blocks(c, block, 1, &batches);

    struct slice rest = bytes_slice(&batches);
    struct batch_view batch;
    while (!err && rest.len > 0 && batch_next(&rest, &batch) == E_OK)
        if (batch.base_offset <= offset && offset <= batch.last_offset)
            *digest = batch_digest(&batch);
    bytes_drop(&batches);
    return err;
}

/* Sets f->has_forked if the catalogs `known` and f->catalog have different batches at `offset`. If both have
 * that offset in the same pack, no download is needed. But different packs prove nothing, because a repeated
 * upload also puts the same batches into another pack. */
static enum err compare_batches_at(struct bucket_call *c, const struct tier_catalog *known,
                                   struct forgotten_tier *f, int64_t offset, struct arena *a)
{
    struct run known_run = {0};
    enum err err = tier_catalog_walk(c, known, offset, take_run, &known_run);

    if (err || object_id_eq(&known_run.index.id, &f->last_pack))
        return err;

    struct tier_catalog other;
    struct run other_run = {0};
    err = tier_catalog_read(c, &f->catalog, a, &other);
    if (!err)
        err = tier_catalog_walk(c, &other, offset, take_run, &other_run);
    if (err || object_id_eq(&known_run.index.id, &other_run.index.id))
        return err;

    uint32_t known_digest;
    err = read_digest(c, &known_run, offset, a, &known_digest);
    if (err)
        return err;
    uint32_t other_digest;
    err = read_digest(c, &other_run, offset, a, &other_digest);
    if (!err)
        f->has_forked = known_digest != other_digest;
    return err;
}

/* Sets f->has_forked if f->catalog contradicts the metadata's catalog `known`, at the last offset that both
 * have. A lost object is no error, and proves no fork. */
static enum err check_for_fork(struct bucket_call *c, const struct tier_catalog *known,
                               struct forgotten_tier *f)
{
    const int64_t last = min(known->end, f->end) - 1;
    struct arena a;

    if (last < max(known->start, f->start))
        return E_OK;
    arena_init(&a, c->heap, SIZE_MAX);
    const enum err err = compare_batches_at(c, known, f, last, &a);
    arena_drop(&a);
    return object_is_lost(err) ? E_OK : err;
}

/* Replaces *out with the newest of the catalogs `v` that contradicts the metadata's catalog, if there is such
 * a catalog. */
static enum err find_fork(struct bucket_call *c, const struct image *image, const struct forgotten_tier *v,
                          int n, struct forgotten_tier *out)
{
    const struct image_tier *tier = image_tier(image, v->topic, v->partition);
    struct tier_catalog known;
    struct object_ref ref;
    struct arena a;

    if (!tier || !object_ref_decode(tier->catalog, &ref) || !ref.id.kind)
        return E_OK;
    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = tier_catalog_read(c, &ref, &a, &known);
    for (int i = 0; i < n && !err && !out->has_forked; i++) {
        struct forgotten_tier f = v[i];

        f.known_start = tier->start;
        f.known_end = tier->end;
        err = check_for_fork(c, &known, &f);
        if (f.has_forked)
            *out = f;
    }
    arena_drop(&a);
    return object_is_lost(err) ? E_OK : err;
}

/* ---- the search ---- */

enum err forgotten_tiers_find(struct bucket_call *c, const struct image *image, struct arena *a,
                              struct forgotten_tiers *out)
{
    struct listing l = {.arena = a};
    enum err err = bucket_list(c, object_folder(OBJECT_CATALOG), add_catalog, &l);

    *out = (struct forgotten_tiers){0};
    if (l.all.n >= CATALOGS_MAX)
        return bucket_fail(c, E_IO, "the bucket has %d catalogs or more", CATALOGS_MAX);
    for (int i = 0; i < l.all.n && !err; i++)
        err = describe(c, &l.all.v[i]);
    if (err || l.all.n == 0)
        return err;
    qsort(l.all.v, (size_t)l.all.n, sizeof(*l.all.v), compare_newest_first);
    /* Each turn handles the catalogs of one partition, which are those from `first` to `end`. */
    for (int first = 0, end = 0; first < l.all.n; first = end) {
        struct forgotten_tier chosen;

        while (end < l.all.n && compare_partitions(&l.all.v[first], &l.all.v[end]) == 0)
            end++;
        const bool adds_records = choose_catalog(image, l.all.v + first, end - first, &chosen);
        err = find_fork(c, image, l.all.v + first, end - first, &chosen);
        if (err)
            return err;
        if (adds_records || chosen.has_forked)
            *vector_add(a, out) = chosen;
    }
    return E_OK;
}

/* ---- joining two catalogs ---- */

/* The state of forgotten_tier_join(). */
struct join {
    struct bucket_call *call;
    struct object_stamp stamp;
    struct arena arena;
    struct runs runs; /* the runs of the joined catalog so far */
    enum err err;     /* the error with which add_run() has stopped a walk */
};

/* Uploads the run's batches from the offset `from` on as a new pack, and adds that pack's run to the joined
 * catalog. */
static enum err add_rest_of_run(struct join *j, const struct run *run, int64_t from)
{
    struct bytes batches = {.heap = j->call->heap};
    struct run_index index;
    enum err err = run_read_index(j->call, run, &j->arena, &index);

    if (!err)
        err = run_read_blocks(j->call, index.blocks.v, index.blocks.n, &batches);
    if (!err) {
        struct pack_writer *pack = pack_writer_new(j->call->heap);
        struct slice rest = bytes_slice(&batches);
        struct batch_view batch;

        pack_begin_run(pack, index.topic, index.partition, 0, from);
        while (batch_next(&rest, &batch) == E_OK)
            if (batch.last_offset >= from)
                pack_add_batches(pack, slice_of(batch.p, batch.len));
        each (aborted, index.aborted)
            if (aborted->last >= from)
                pack_add_aborted(pack, aborted);
        pack_end_run(pack, run->end);
        err = pack_upload(j->call, pack, j->stamp, &j->arena, &j->runs);
        pack_writer_drop(pack);
    }
    bytes_drop(&batches);
    return err;
}

/* Adds a run to the joined catalog. Two leaders may have divided the same records into different runs, so the
 * newer catalog's first run may overlap the older catalog's last run. The runs of a catalog must not overlap,
 * so only the rest of such a run is added. */
static bool add_run(void *arg, const struct run *run)
{
    struct join *j = arg;
    const int64_t end = j->runs.n > 0 ? j->runs.v[j->runs.n - 1].end : 0;

    if (run->first < end)
        j->err = add_rest_of_run(j, run, end);
    else
        *vector_add(&j->arena, &j->runs) = *run;
    return !j->err;
}

/* Uploads a catalog with all records of f->older, followed by the further records of f->catalog. */
static enum err join_catalogs(struct join *j, struct forgotten_tier *f)
{
    struct tier_catalog joined; /* begins as the older catalog */
    struct tier_catalog newer;
    enum err err = tier_catalog_read(j->call, &f->older, &j->arena, &joined);

    if (err)
        return err;
    err = tier_catalog_read(j->call, &f->catalog, &j->arena, &newer);
    if (!err)
        err = tier_catalog_walk(j->call, &joined, 0, add_run, j);
    if (!err)
        err = tier_catalog_walk(j->call, &newer, joined.end, add_run, j);
    if (!err)
        err = j->err;
    if (err)
        return err;

    each (row, newer.epochs) {
        const bool is_new_epoch =
            joined.epochs.n == 0 || row->epoch > joined.epochs.v[joined.epochs.n - 1].epoch;

        if (row->start >= joined.end && is_new_epoch)
            *vector_add(&j->arena, &joined.epochs) = *row;
    }
    joined.end = newer.end;
    joined.pages.n = 0; /* tier_catalog_write() makes new pages from the tail */
    joined.tail = j->runs;
    joined.producers = newer.producers;
    f->bytes = tier_catalog_bytes(&joined);
    return tier_catalog_write(j->call, j->stamp, &j->arena, &joined, &f->catalog);
}

enum err forgotten_tier_join(struct bucket_call *c, struct forgotten_tier *f)
{
    /* The stamp names no cluster, and no position in the metadata log. So the new objects add nothing to the
     * sweeper's history (history.h). */
    struct join j = {.call = c, .stamp.ms = io_wall_ms(bucket_io(c->bucket))};

    if (!f->older.id.kind)
        return E_OK;
    arena_init(&j.arena, c->heap, SIZE_MAX);
    const enum err err = join_catalogs(&j, f);
    arena_drop(&j.arena);
    return err;
}

/* ---- checking the packs ---- */

struct pack_check {
    struct bucket_call *call;
    struct bytes index;
    enum err err;
};

/* Checks that a run's pack exists, by downloading only the run's index. */
static bool check_pack(void *arg, const struct run *run)
{
    struct pack_check *check = arg;

    check->err = object_read(check->call, &run->index, &check->index);
    return !check->err;
}

enum err forgotten_tier_check(struct bucket_call *c, const struct forgotten_tier *f)
{
    struct pack_check check = {.call = c, .index.heap = c->heap};
    struct tier_catalog catalog;
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    enum err err = tier_catalog_read(c, &f->catalog, &a, &catalog);
    const bool adds_earlier_records = f->start < f->known_start;
    if (!err)
        err = tier_catalog_walk(c, &catalog, adds_earlier_records ? f->start : f->known_end, check_pack,
                                &check);
    arena_drop(&a);
    bytes_drop(&check.index);
    return err ? err : check.err;
}
