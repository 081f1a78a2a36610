/* Compares the catalogs in the bucket with those of an image. */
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

/* One that is lost stays without offsets. */
static enum err describe(struct bucket_call *c, struct forgotten_tier *f)
{
    struct tier_catalog x;
    struct object_ref ref;
    struct arena a;
    enum err err = object_find_ref(c, &f->catalog.id, &ref);

    arena_init(&a, c->heap, SIZE_MAX);
    if (!err && !(err = tier_catalog_read(c, &ref, &a, &x)))
        *f = (struct forgotten_tier){.topic = x.topic,
                                     .partition = x.partition,
                                     .last_epoch = x.epochs.n ? x.epochs.v[x.epochs.n - 1].epoch : -1,
                                     .start = x.start,
                                     .end = x.end,
                                     .bytes = tier_catalog_bytes(&x),
                                     .catalog = ref,
                                     .last_pack = x.tail.n ? x.tail.v[x.tail.n - 1].index.id : ref.id};
    arena_drop(&a);
    return object_is_lost(err) ? E_OK : err;
}

static int compare_partitions(const struct forgotten_tier *x, const struct forgotten_tier *y)
{
    const int order = compare_uuids(&x->topic, &y->topic);

    return order ? order : compare_int32s(&x->partition, &y->partition);
}

static int compare_newest_first(const void *a, const void *b)
{
    const struct forgotten_tier *x = a, *y = b;
    const int64_t lead = x->end != y->end ? x->end - y->end : x->start - y->start;
    const int order = compare_partitions(x, y);

    return order ? order : (lead < 0) - (lead > 0);
}

static bool is_named_by(const struct image_tier *tier, const struct forgotten_tier *f)
{
    struct object_ref ref;

    return tier && object_ref_decode(tier->catalog, &ref) && object_id_eq(&ref.id, &f->catalog.id);
}

/* Returns the newest catalog with the records just before `offset`. NULL: there is none, or it was trimmed
 * later. An earlier join also shares its last pack with a shorter catalog, but has the stamp of no
 * cluster. */
static const struct forgotten_tier *find_older(const struct forgotten_tier *v, int n, int64_t offset)
{
    int at = 0;

    while (at < n && v[at].start >= offset)
        at++;
    if (at == n || v[at].end < offset)
        return NULL;
    for (int i = 0; i < at; i++)
        if (object_id_eq(&v[i].last_pack, &v[at].last_pack) &&
            v[i].catalog.id.stamp.cluster == v[at].catalog.id.stamp.cluster)
            return NULL;
    return &v[at];
}

/* `v` has the catalogs of one partition, the newest first. Returns false if they add nothing to the image. */
static bool choose_catalog(const struct image *image, const struct forgotten_tier *v, int n,
                           struct forgotten_tier *out)
{
    const struct image_tier *tier = image_tier(image, v->topic, v->partition);
    const struct forgotten_tier *older = tier && tier->is_first_start ? find_older(v, n, tier->start) : NULL;
    bool is_lost = tier && tier->catalog.len > 0;

    for (int i = 0; i < n; i++)
        is_lost &= !is_named_by(tier, &v[i]);
    *out = *v;
    out->known_start = tier ? tier->start : 0;
    out->known_end = tier ? tier->end : 0;
    if (older && older != v)
        out->older = older->catalog;
    out->start = older ? older->start : max(v->start, out->known_start);
    return out->start < out->end &&
           (out->end > out->known_end || ((is_lost || older) && out->end == out->known_end));
}

/* ---- forks: if the logs have gone back too, producers may have used the same offsets again ---- */

static bool take_run(void *out, const struct run *run)
{
    *(struct run *)out = *run;
    return false;
}

/* *digest is that of the batch with `offset`; 0: there is none. */
static enum err read_digest(struct bucket_call *c, const struct run *run, int64_t offset, struct arena *a,
                            uint32_t *digest)
{
    struct bytes batches = {.heap = c->heap};
    struct run_index index;
    struct batch_view v;
    enum err err = run_read_index(c, run, a, &index);

    *digest = 0;
    each (block, index.blocks)
        if (block->first <= offset && offset < block->end)
            err = run_read_blocks(c, block, 1, &batches);
    for (struct slice rest = bytes_slice(&batches); !err && rest.len > 0 && !batch_next(&rest, &v);)
        if (v.base_offset <= offset && offset <= v.last_offset)
            *digest = batch_digest(&v);
    bytes_drop(&batches);
    return err;
}

/* Compares the last record that both have. Their packs also differ after an upload that was repeated. */
static enum err check_for_fork(struct bucket_call *c, const struct tier_catalog *known,
                               struct forgotten_tier *f)
{
    const int64_t last = min(known->end, f->end) - 1;
    struct tier_catalog other;
    struct run runs[2] = {0};
    uint32_t digests[2];
    struct arena a;
    enum err err;

    if (last < max(known->start, f->start))
        return E_OK;
    arena_init(&a, c->heap, SIZE_MAX);
    if (!(err = tier_catalog_walk(c, known, last, take_run, &runs[0])) &&
        !object_id_eq(&runs[0].index.id, &f->last_pack) &&
        !(err = tier_catalog_read(c, &f->catalog, &a, &other)) &&
        !(err = tier_catalog_walk(c, &other, last, take_run, &runs[1])) &&
        !object_id_eq(&runs[0].index.id, &runs[1].index.id) &&
        !(err = read_digest(c, &runs[0], last, &a, &digests[0])) &&
        !(err = read_digest(c, &runs[1], last, &a, &digests[1])))
        f->has_forked = digests[0] != digests[1];
    arena_drop(&a);
    return object_is_lost(err) ? E_OK : err;
}

/* Replaces *out by the longest catalog that contradicts the image's, if there is one. */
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
    for (int first = 0, end = 0; first < l.all.n; first = end) {
        struct forgotten_tier chosen;

        while (end < l.all.n && compare_partitions(&l.all.v[first], &l.all.v[end]) == 0)
            end++;
        const bool adds_records = choose_catalog(image, l.all.v + first, end - first, &chosen);
        if ((err = find_fork(c, image, l.all.v + first, end - first, &chosen)))
            return err;
        if (adds_records || chosen.has_forked)
            *vector_add(a, out) = chosen;
    }
    return E_OK;
}

/* ---- joining two catalogs ---- */

struct join {
    struct bucket_call *call;
    struct object_stamp stamp;
    struct arena arena;
    struct runs runs;
    enum err err;
};

/* Two leaders may have divided the same records into different runs. */
static enum err add_rest_of_run(struct join *j, const struct run *run, int64_t from)
{
    struct bytes batches = {.heap = j->call->heap};
    struct run_index index;
    struct batch_view v;
    enum err err = run_read_index(j->call, run, &j->arena, &index);

    if (!err && !(err = run_read_blocks(j->call, index.blocks.v, index.blocks.n, &batches))) {
        struct pack_writer *pack = pack_writer_new(j->call->heap);

        pack_begin_run(pack, index.topic, index.partition, 0, from);
        for (struct slice rest = bytes_slice(&batches); !batch_next(&rest, &v);)
            if (v.last_offset >= from)
                pack_add_batches(pack, slice_of(v.p, v.len));
        for (int i = 0; i < index.aborted.n; i++)
            if (index.aborted.v[i].last >= from)
                pack_add_aborted(pack, &index.aborted.v[i]);
        pack_end_run(pack, run->end);
        err = pack_upload(j->call, pack, j->stamp, &j->arena, &j->runs);
        pack_writer_drop(pack);
    }
    bytes_drop(&batches);
    return err;
}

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

static enum err join_catalogs(struct join *j, struct forgotten_tier *f)
{
    struct tier_catalog x, newer;
    enum err err;

    if ((err = tier_catalog_read(j->call, &f->older, &j->arena, &x)) ||
        (err = tier_catalog_read(j->call, &f->catalog, &j->arena, &newer)) ||
        (err = tier_catalog_walk(j->call, &x, 0, add_run, j)) ||
        (err = tier_catalog_walk(j->call, &newer, x.end, add_run, j)) || (err = j->err))
        return err;
    for (int i = 0; i < newer.epochs.n; i++)
        if (newer.epochs.v[i].start >= x.end &&
            (x.epochs.n == 0 || newer.epochs.v[i].epoch > x.epochs.v[x.epochs.n - 1].epoch))
            *vector_add(&j->arena, &x.epochs) = newer.epochs.v[i];
    x.end = newer.end;
    x.pages.n = 0;
    x.tail = j->runs;
    x.producers = newer.producers;
    f->bytes = tier_catalog_bytes(&x);
    return tier_catalog_write(j->call, j->stamp, &j->arena, &x, &f->catalog);
}

enum err forgotten_tier_join(struct bucket_call *c, struct forgotten_tier *f)
{
    struct join j = {.call = c, .stamp.ms = io_wall_ms(bucket_io(c->bucket))};

    arena_init(&j.arena, c->heap, SIZE_MAX);
    const enum err err = f->older.id.kind ? join_catalogs(&j, f) : E_OK;
    arena_drop(&j.arena);
    return err;
}

/* ---- checking the packs ---- */

struct pack_check {
    struct bucket_call *call;
    struct bytes index;
    enum err err;
};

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
    if (!err)
        err = tier_catalog_walk(c, &catalog, f->start < f->known_start ? f->start : f->known_end, check_pack,
                                &check);
    arena_drop(&a);
    bytes_drop(&check.index);
    return err ? err : check.err;
}
