#include "broker/services/backup/draft.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "bucket/format/snapshot.h"
#include "config/topic_config.h"
#include "metadata/kinds/tiers.h"
#include "proto/order.h"
#include <stdlib.h>

enum { BASES_TRIED_MAX = 4, PAGE_FAILURES_MAX = 3, WRITES_TRIED_MAX = 3, SMALL_PAGE_RUNS = 256 };

/* ---- entries ---- */

static int compare_entries(const void *a, const void *b)
{
    const struct point_partition *x = &((const struct draft_entry *)a)->series.saved;
    const struct point_partition *y = &((const struct draft_entry *)b)->series.saved;
    const int order = compare_uuids(&x->topic, &y->topic);

    return order ? order : (x->index > y->index) - (x->index < y->index);
}

struct draft_entry *draft_find(const struct draft *d, struct uuid topic, int32_t index)
{
    const struct draft_entry key = {.series.saved = {.topic = topic, .index = index}};

    return d->entries.n ? bsearch(&key, d->entries.v, (size_t)d->entries.n, sizeof(key), compare_entries)
                        : NULL;
}

void draft_drop_renewal(struct draft *d, struct draft_entry *e)
{
    heap_free(d->heap, e->renewal);
    e->renewal = NULL;
}

static void drop_deleted_entries(struct draft *d, const struct published *p)
{
    int n = 0;

    for (int i = 0; i < d->entries.n; i++) {
        struct draft_entry *e = &d->entries.v[i];
        const struct image_topic *t = image_topic_by_id(p->image, e->series.saved.topic);

        if (t && image_partition(t, e->series.saved.index) &&
            !topic_is_being_restored(p->config, p->image, t->name))
            d->entries.v[n++] = *e;
        else
            draft_drop_renewal(d, e);
    }
    d->entries.n = n;
}

/* Adds new entries after the `n_sorted` old ones. */
static void follow_topic(struct draft *d, int n_sorted, const struct published *p,
                         const struct image_topic *t)
{
    const bool keeps_records = setting_bool(settings_of(p->config, p->image, t->name), T_backup_enable);
    const enum cut_step step = cut_step_of(t->name);
    const struct image_partition *ip;
    struct log_config settings;

    topic_log_config(p->config, p->image, t->name, &settings);
    for (struct image_partitions it = image_partitions_from(t, 0); (ip = image_partitions_next(&it));) {
        const struct draft sorted = {.entries = {.v = d->entries.v, .n = n_sorted}};
        struct draft_entry *e = draft_find(&sorted, t->id, partition_index(ip));

        if (!e) {
            e = vector_add(d->heap, &d->entries);
            e->series = (struct series){.saved = {.topic = t->id, .index = partition_index(ip)}};
        }
        e->leader = ip->leader;
        e->leader_epoch = ip->leader_epoch;
        e->step = step;
        e->is_compacted = settings.cleanup_compact;
        e->keeps_records = keeps_records;
    }
}

void draft_follow_image(struct draft *d, const struct published *p)
{
    const struct image_topic *t;

    drop_deleted_entries(d, p);
    const int n_sorted = d->entries.n;
    for (struct image_topics it = image_topics_from(p->image, SLICE_NULL); (t = image_topics_next(&it));)
        if (!topic_is_being_restored(p->config, p->image, t->name))
            follow_topic(d, n_sorted, p, t);
    if (d->entries.n > n_sorted)
        qsort(d->entries.v, (size_t)d->entries.n, sizeof(*d->entries.v), compare_entries);
}

/* ---- opening ---- */

void draft_close(struct draft *d)
{
    for (int i = 0; i < d->entries.n; i++)
        draft_drop_renewal(d, &d->entries.v[i]);
    vector_drop(d->heap, &d->entries);
    vector_drop(d->heap, &d->pages);
    vector_drop(d->heap, &d->snapshot);
    vector_drop(d->heap, &d->new_runs);
    *d = (struct draft){
        .heap = d->heap, .n_page_failures = d->n_page_failures, .newest_point = d->newest_point};
}

static bool is_unreadable(enum err err)
{
    return err == E_NOENT || err == E_CORRUPT_MESSAGE || err == E_UNSUPPORTED_VERSION;
}

static enum err read_base(struct draft *d, struct bucket_call *c, const struct object_id *id)
{
    struct restore_point point;
    struct arena a;

    arena_init(&a, d->heap, SIZE_MAX);
    const enum err err = point_read(c, id, &a, &point);
    if (!err && point.generation == d->generation) {
        d->base = *id;
        for (int i = 0; i < point.partitions.n; i++)
            vector_add(d->heap, &d->entries)->series = series_from_point(&point.partitions.v[i]);
        for (int i = 0; i < point.pages.n; i++)
            *vector_add(d->heap, &d->pages) = point.pages.v[i];
    }
    arena_drop(&a);
    return err;
}

static enum err find_base(struct draft *d, struct bucket_call *c, struct arena *a)
{
    struct point_ids ids, drafts;
    enum err err;

    if ((err = drafts_list(c, a, &drafts)) || (err = points_list(c, a, &ids)))
        return err;
    d->newest_point = ids.n ? ids.v[ids.n - 1] : (struct object_id){0};
    if (drafts.n > 0 && (ids.n == 0 || point_ids_compare(&drafts.v[drafts.n - 1], &d->newest_point) > 0))
        *vector_add(a, &ids) = drafts.v[drafts.n - 1];
    if (ids.n > 0)
        d->newest = ids.v[ids.n - 1];
    for (int i = 1; i <= ids.n && i <= BASES_TRIED_MAX && d->n_page_failures < PAGE_FAILURES_MAX; i++) {
        if (!is_unreadable(err = read_base(d, c, &ids.v[ids.n - i])))
            return err;
        TRACE(bucket_io(c->bucket), backup_point_unusable, c->why);
    }
    return E_OK;
}

enum err draft_open(struct draft *d, struct bucket_call *c, int32_t generation)
{
    struct io *io = bucket_io(c->bucket);
    enum err err = d->base.kind && d->generation == generation ? object_check_exists(c, &d->base) : E_NOENT;
    struct arena a;

    if (err == E_NOENT) {
        draft_close(d);
        d->generation = generation;
        io_random(io, &d->source.last_id, sizeof(d->source.last_id));
        arena_init(&a, d->heap, SIZE_MAX);
        err = find_base(d, c, &a);
        arena_drop(&a);
    }
    d->source.now_ms = io_wall_ms(io);
    return err;
}

/* ---- pages ---- */

/* Each publication takes a few pages apart, and writes their live runs together with the new ones. */
struct page_merge {
    struct draft *draft;
    struct bucket_call *call;
    struct object_stamp stamp;
    struct map series; /* by id */
    struct runs live;  /* for the next page */
};

int64_t draft_count_runs(const struct draft *d)
{
    int64_t n = d->new_runs.n;

    for (int i = 0; i < d->pages.n; i++)
        n += d->pages.v[i].n_runs;
    return n;
}

static void add_series(struct page_merge *m, struct series *s)
{
    if (s && series_has_runs(s))
        map_put(&m->series, slice_of(&s->saved.series, sizeof(s->saved.series)), s);
}

static void drop_dead_runs(struct page_merge *m, struct runs *runs)
{
    int n = 0;

    for (int i = 0; i < runs->n; i++) {
        struct series *s = map_get(&m->series, slice_of(&runs->v[i].series, sizeof(runs->v[i].series)));

        if (s && !series_drop_run(s, &runs->v[i]))
            runs->v[n++] = runs->v[i];
    }
    runs->n = n;
}

static enum err write_page(struct page_merge *m)
{
    const int n = m->live.n;

    m->live.n = 0;
    return n ? page_write(m->call, m->stamp, m->live.v, n, vector_add(m->draft->heap, &m->draft->pages))
             : E_OK;
}

static enum err keep_runs(struct page_merge *m, const struct runs *runs)
{
    enum err err = E_OK;

    for (int i = 0; i < runs->n && !err; i++) {
        *vector_add(m->draft->heap, &m->live) = runs->v[i];
        if (m->live.n == PAGE_RUNS_MAX)
            err = write_page(m);
    }
    return err;
}

/* Unless it `must_merge`, a page without dead runs stays, and goes to the end of the list. */
static enum err clean_page(struct page_merge *m, int at, bool must_merge)
{
    struct draft *d = m->draft;
    const struct run_page page = d->pages.v[at];
    struct runs runs = {0};
    struct arena a;

    arena_init(&a, d->heap, SIZE_MAX);
    vector_remove(&d->pages, at, 1);
    enum err err = page_read(m->call, &page, &a, &runs);
    drop_dead_runs(m, &runs);
    if (is_unreadable(err)) {
        if (++d->n_page_failures == PAGE_FAILURES_MAX) /* nothing else tells which series it had runs of */
            TRACE(bucket_io(m->call->bucket), backup_point_unusable, m->call->why);
    } else if (!err && (must_merge || runs.n < page.n_runs)) {
        err = keep_runs(m, &runs);
    } else {
        *vector_add(d->heap, &d->pages) = page;
    }
    arena_drop(&a);
    return err;
}

/* Only pages of similar sizes are merged, so a run is rewritten a few times. Returns -1 if there is none. */
static int find_page_to_merge(const struct page_merge *m)
{
    for (int i = 0; i < m->draft->pages.n && m->live.n > 0; i++) {
        const int n = m->draft->pages.v[i].n_runs;

        if (n <= m->live.n + m->live.n / 2 + SMALL_PAGE_RUNS && n + m->live.n <= PAGE_RUNS_MAX)
            return i;
    }
    return -1;
}

static enum err write_pages(struct draft *d, struct bucket_call *c, struct object_stamp stamp)
{
    struct page_merge m = {.draft = d, .call = c, .stamp = stamp};
    /* Cleaning must be faster than pages are added, even if they are half full. */
    const int n_to_clean = 1 + d->new_runs.n / (PAGE_RUNS_MAX / 8);

    map_init(&m.series, d->heap, d->source.last_id);
    for (int i = 0; i < d->entries.n; i++) {
        add_series(&m, &d->entries.v[i].series);
        add_series(&m, d->entries.v[i].renewal);
    }
    drop_dead_runs(&m, &d->new_runs);
    enum err err = keep_runs(&m, &d->new_runs);
    vector_drop(d->heap, &d->new_runs);
    for (int at; !err && (at = find_page_to_merge(&m)) >= 0;)
        err = clean_page(&m, at, true);
    for (int i = 0; !err && i < n_to_clean && i < d->pages.n; i++)
        err = clean_page(&m, 0, false);
    if (!err)
        err = write_page(&m);
    vector_drop(d->heap, &m.live);
    map_drop(&m.series);
    return err;
}

/* ---- publishing ---- */

static enum err write_snapshot(struct draft *d, struct bucket_call *c, const struct publication *p)
{
    const uint64_t hash = image_hash(p->metadata->image, d->heap);
    struct snapshot_parts parts;
    struct arena a;

    if (d->snapshot.n > 0 && hash == d->snapshot_hash)
        return E_OK;
    arena_init(&a, d->heap, SIZE_MAX);
    const enum err err = bucket_snapshot_write(c, p->stamp, p->metadata->image, &a, &parts);
    d->snapshot_hash = hash;
    d->snapshot.n = 0;
    for (int i = 0; i < parts.n; i++)
        *vector_add(d->heap, &d->snapshot) = parts.v[i];
    arena_drop(&a);
    return err;
}

static struct restore_point make_point(const struct draft *d, const struct publication *p, struct arena *a)
{
    struct restore_point point = {.previous = d->newest_point,
                                  .cluster_id = SLICE(p->cluster_id),
                                  .topic_defaults = topic_defaults_text(p->metadata->config, a),
                                  .generation = d->generation,
                                  .snapshot = d->snapshot,
                                  .pages = {.v = d->pages.v, .n = d->pages.n}};

    point.partitions.v = arena_alloc(a, (size_t)d->entries.n * sizeof(*point.partitions.v));
    for (int i = 0; i < d->entries.n; i++) {
        struct point_partition saved = d->entries.v[i].series.saved;

        if (!series_has_runs(&d->entries.v[i].series))
            saved.series = saved.base_ms = 0;
        if (p->kind == OBJECT_DRAFT) { /* a partition that wasn't marked may name a catalog that is gone */
            saved.catalog = (struct object_ref){0};
            saved.start = saved.runs_from;
        }
        if (d->entries.v[i].step != CUT_HOLD)
            point.partitions.v[point.partitions.n++] = saved;
    }
    return point;
}

static enum err write_point(struct draft *d, struct bucket_call *c, const struct publication *p)
{
    struct io *io = bucket_io(c->bucket);
    enum err err = E_IO;
    struct arena a;

    arena_init(&a, d->heap, SIZE_MAX);
    struct restore_point point = make_point(d, p, &a);
    for (int i = 0; i < WRITES_TRIED_MAX && err == E_IO; i++) {
        point.id = point_id_after(io, p->stamp, d->newest.kind ? &d->newest : NULL);
        point.id.kind = p->kind;
        d->base = d->newest = point.id;
        err = point_write(c, &point, p->deadline);
    }
    arena_drop(&a);
    return err;
}

enum err draft_publish(struct draft *d, struct bucket_call *c, const struct publication *p)
{
    enum err err;

    if ((err = write_pages(d, c, p->stamp)) || (p->kind == OBJECT_POINT && (err = write_snapshot(d, c, p))) ||
        (err = write_point(d, c, p))) {
        draft_close(d);
        return err;
    }
    d->n_page_failures = 0;
    if (p->kind == OBJECT_POINT)
        d->newest_point = d->base;
    return E_OK;
}
