/* The layouts are at the top of the files in bucket/format. */
#include "objects.h"
#include "base/text/text.h"
#include "proto/bigend.h"

enum { ID_BYTES = 37, NAME_DIGITS = 2 * (ID_BYTES + 4), HEADER_BYTES = 8, SEAL_BYTES = 8 };

struct stored_object *stored_object_named(struct stored_objects *all, const char *key)
{
    struct arena *a = &all->history->arena;
    uint8_t id[ID_BYTES];

    if (strlen(key) < NAME_DIGITS)
        return NULL;
    const uint8_t *hex = (const uint8_t *)key + strlen(key) - NAME_DIGITS;

    for (int i = 0; i < ID_BYTES; i++)
        id[i] = (uint8_t)(hex_digit(hex[2 * i]) * 16 + hex_digit(hex[2 * i + 1]));
    struct stored_object *o = map_get(&all->by_id, slice_of(id, ID_BYTES));

    if (o)
        return o;
    *vector_add(a, all) = o = arena_alloc(a, sizeof(*o));
    *o = (struct stored_object){
        .key = arena_str(a, SLICE(key)), .kind = id[0], .stamp_ms = (int64_t)get_be64(id + 1)};
    (void)map_put(&all->by_id, arena_copy(a, slice_of(id, ID_BYTES)), o);
    return o;
}

struct stored_object *stored_point_of_receipt(struct stored_objects *all, const struct stored_object *receipt)
{
    const char *id = receipt->key + strlen(receipt->key) - NAME_DIGITS + 2; /* after the kind */

    for (int i = all->n; i-- > 0;)
        if (all->v[i]->kind == STORED_POINT &&
            memmem(all->v[i]->key, strlen(all->v[i]->key), id, 2 * (ID_BYTES - 1)))
            return all->v[i];
    return NULL;
}

/* ---- documents ---- */

struct document {
    struct stored_objects *all;
    struct stored_root *root;
    struct slice rest;
    int version;
    struct stored_object *catalog, *page; /* that it is, or that lead to it */
};

static struct slice take(struct document *d, int64_t len)
{
    struct slice taken = slice_of(d->rest.p, (size_t)len);

    SIM_CHECK(taken.len <= d->rest.len, "%s leads to a document that ends early", d->root->name);
    d->rest = slice_of(d->rest.p + len, d->rest.len - taken.len);
    return taken;
}

static int64_t take32(struct document *d)
{
    return get_be32(take(d, 4).p);
}

static int64_t take64(struct document *d)
{
    return (int64_t)get_be64(take(d, 8).p);
}

/* Returns the bytes that a reference leads to; p is NULL if it names no object. */
static struct slice follow(struct document *d)
{
    const struct slice id = take(d, ID_BYTES);
    const size_t at = (size_t)take32(d), len = (size_t)take32(d);
    const uint64_t checksum = (uint64_t)take64(d);
    struct stored_object *o = map_get(&d->all->by_id, id);

    if (!id.p[0])
        return (struct slice){0};
    SIM_CHECK(o, "%s needs an object of kind %d that was never written", d->root->name, id.p[0]);
    SIM_CHECK(at + len <= o->content.len && xxh3_64(slice_of(o->content.p + at, len)) == checksum,
              "%s needs other bytes than %s has", d->root->name, o->key);
    *vector_add(&d->all->history->arena, &d->root->objects) = o;
    return slice_of(o->content.p + at, len);
}

static struct stored_object *last_followed(const struct document *d)
{
    return d->root->objects.v[d->root->objects.n - 1];
}

static struct document open_document(const struct document *from, struct slice bytes)
{
    struct document d = {from->all, from->root, .rest = bytes, .catalog = from->catalog};
    struct bytes plain;

    d.version = take(&d, 1).p[0];
    const enum codec codec = take(&d, 1).p[0];

    if (codec == CODEC_NONE)
        return d;
    bytes_init(&plain, d.all->history->arena.heap);
    struct codec_stream *stream = codec_open(d.all->codecs, codec, d.rest);

    for (struct slice piece; codec_next(stream, &piece) == E_OK && piece.len > 0;)
        bytes_add(&plain, piece.p, piece.len);
    codec_close(stream);
    d.rest = arena_copy(&d.all->history->arena, bytes_slice(&plain));
    bytes_drop(&plain);
    return d;
}

/* ---- runs, pages, catalogs and points ---- */

static void read_runs(struct document *d, struct stored_runs *out)
{
    for (int64_t n = take32(d); n > 0; n--) {
        struct stored_run *run = vector_add(&d->all->history->arena, out);

        run->first = take64(d);
        run->end = take64(d);
        (void)take64(d);
        run->batches.len = (size_t)take32(d);
        run->series = (uint64_t)take64(d);
        run->batches.p = follow(d).p - run->batches.len; /* they end where the index begins */
        run->catalog = d->catalog;
        run->page = d->page;
        run->pack = last_followed(d);
    }
}

static void read_pages(struct document *d, struct stored_runs *out)
{
    for (int64_t n = take32(d); n > 0; n--) {
        struct document page = open_document(d, follow(d));

        page.page = last_followed(d);
        read_runs(&page, out);
        (void)take(d, 4 * 8 + 4);
    }
}

static void read_catalog(struct document *d, struct stored_runs *out)
{
    const struct slice bytes = follow(d);

    if (!bytes.p)
        return;
    struct document catalog = open_document(d, bytes);

    catalog.catalog = last_followed(d);
    (void)take(&catalog, 16 + 4 + 8 + 8);
    read_pages(&catalog, out);
    read_runs(&catalog, out);
}

struct stored_root stored_catalog_read(struct stored_objects *all, const char *name, struct slice ref)
{
    struct stored_root root = {.name = name};

    if (ref.len > 0)
        read_catalog(&(struct document){all, &root, .rest = ref}, &root.runs);
    return root;
}

static void read_version_2(struct document *d)
{
    struct stored_root *root = d->root;

    root->lineage = take32(d);
    const struct slice why = take(d, take32(d));

    root->is_partial = why.len > 0;
    root->needs_request =
        root->is_partial &&
        !slice_eq(why, SLICE("some partitions couldn't commit, and nothing else is missing"));
    (void)take(d, ID_BYTES);
    for (int64_t n = take32(d); n > 0; n--) {
        const int64_t at = take32(d);

        SIM_CHECK(root->is_partial && at < root->partitions.n, "%s can't have that stale partition",
                  root->name);
        root->partitions.v[at].is_stale = true;
    }
    for (int64_t n = take32(d); n > 0; n--)
        (void)follow(d);
}

struct stored_root stored_point_read(struct stored_objects *all, const char *name,
                                     const struct stored_object *point)
{
    struct stored_root root = {.name = name};
    struct document d = {all, &root, .rest = point->content};

    (void)take(&d, HEADER_BYTES);
    d = open_document(&d, take(&d, (int64_t)d.rest.len - SEAL_BYTES));
    (void)take(&d, ID_BYTES);
    (void)take(&d, take32(&d));
    (void)take(&d, take32(&d));
    (void)take32(&d);
    (void)follow(&d);
    for (int64_t n = take32(&d); n > 0; n--) {
        struct stored_partition *p = vector_add(&all->history->arena, &root.partitions);

        memcpy(&p->topic, take(&d, sizeof(p->topic)).p, sizeof(p->topic));
        p->index = (int)take32(&d);
        p->start = take64(&d);
        p->runs_from = take64(&d);
        p->end = take64(&d);
        read_catalog(&d, &p->tiered);
        p->series = (uint64_t)take64(&d);
        (void)take(&d, 2 * 8 + 2 * 4);
    }
    read_pages(&d, &root.runs);
    if (d.version >= 2)
        read_version_2(&d);
    return root;
}

static const struct stored_run *find_run(const struct stored_runs *runs, uint64_t series, int64_t offset)
{
    for (int i = 0; i < runs->n; i++)
        if (runs->v[i].series == series && runs->v[i].first <= offset && offset < runs->v[i].end)
            return &runs->v[i];
    return NULL;
}

int64_t stored_runs_read(const struct stored_runs *runs, uint64_t series, int64_t first, int64_t end,
                         struct arena *a, struct stored_batches *out)
{
    struct batch_view v;

    for (const struct stored_run *run; first < end && (run = find_run(runs, series, first)); first = run->end)
        for (struct slice rest = run->batches; batch_next(&rest, &v) == E_OK;)
            if (v.last_offset >= first && v.base_offset < end)
                *vector_add(a, out) = v;
    return min(first, end);
}
