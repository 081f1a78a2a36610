#include "broker/services/backup/draft.h"
#include "base/check.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "broker/services/backup/pages.h"
#include "bucket/sweep/history.h"
#include "config/topic_config.h"
#include "metadata/kinds/tiers.h"
#include "metadata/topic_name.h"
#include "proto/order.h"
#include <stdlib.h>

enum { BASES_TRIED_MAX = 4, PAGE_FAILURES_MAX = 3, WRITES_TRIED_MAX = 3 };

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

    each (e, d->entries) {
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
    const enum lifetime lifetime = lifetime_of(&settings, topic_is_tiered(p->image, t->name));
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
        e->lifetime = lifetime;
        e->keeps_records = keeps_records;
        e->lost_tier_end = 0;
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
    each (lost_tier, d->lost_tiers) {
        struct draft_entry *e = draft_find(d, lost_tier->topic, lost_tier->index);

        if (e)
            e->lost_tier_end = lost_tier->end;
    }
}

bool draft_entry_lacks_tiered_records(const struct draft_entry *e, const struct image *image)
{
    const struct image_tier *tier =
        e->lost_tier_end ? image_tier(image, e->series.saved.topic, e->series.saved.index) : NULL;

    return tier && tier->start < min(e->lost_tier_end, tier->end);
}

static bool has_records_of_cut(const struct draft_entry *e)
{
    return e->keeps_records && !e->has_failed && series_is_complete(&e->series);
}

bool draft_entry_is_stale(const struct draft_entry *e, const struct image *image)
{
    return e->step != CUT_HOLD &&
           ((e->keeps_records && !has_records_of_cut(e)) || draft_entry_lacks_tiered_records(e, image));
}

/* ---- damage ---- */

/* Returns how many series it has given up. */
static int give_up_damaged(struct draft *d, const struct backup_damage *damage)
{
    int n_pages = 0, n_series = 0;

    each (page, d->pages)
        if (!damage_has_object(damage, &page->ref.id))
            d->pages.v[n_pages++] = *page;
    for (struct draft_entry *e = d->entries.v; e && e < d->entries.v + d->entries.n; e++) {
        if (n_pages < d->pages.n) /* no audit knows the renewals */
            draft_drop_renewal(d, e);
        if (series_has_runs(&e->series) && damage_has_series(damage, e->series.saved.series)) {
            series_begin_base(&e->series, &d->source);
            n_series++;
        }
    }
    if (d->snapshot.n > 0 && damage_has_object(damage, &d->snapshot.v[0].id))
        d->snapshot.n = 0;
    /* Points that were written after the audit have the same losses. */
    d->is_broken |= n_series > 0 || (damage->point && damage->point >= point_number(&d->last_complete));
    d->pages.n = n_pages;
    return n_series;
}

static void heed_damage(struct draft *d, struct bucket_call *c, const struct backup_damage *damage)
{
    const int n = damage->why.len > 0 ? give_up_damaged(d, damage) : 0;

    if (n > 0)
        TRACE(bucket_io(c->bucket), backup_lost_objects, n, STR(damage->why));
    d->lost_tiers.n = 0;
    each_value (tier, damage->tiers)
        *vector_add(d->heap, &d->lost_tiers) = tier;
}

/* No point can be published over a lost page, so the draft doesn't wait for the next sweep to say which
 * series had runs there. */
static enum err give_up_lost_pages(struct draft *d, struct bucket_call *c, const struct restore_point *base,
                                   struct arena *a)
{
    struct backup_damage damage = {0};
    struct audit audit;
    const enum err err = audit_point(c, NULL, base, NULL, 0, a, &audit);

    if (err)
        return err;
    damage_add_point(&damage, a, base, &audit);
    heed_damage(d, c, &damage);
    return E_OK;
}

/* ---- opening ---- */

void draft_close(struct draft *d)
{
    each (entry, d->entries)
        draft_drop_renewal(d, entry);
    vector_drop(d->heap, &d->entries);
    vector_drop(d->heap, &d->pages);
    vector_drop(d->heap, &d->snapshot);
    vector_drop(d->heap, &d->new_runs);
    vector_drop(d->heap, &d->lost_tiers);
    vector_drop(d->heap, &d->names);
    *d = (struct draft){.heap = d->heap, .n_page_failures = d->n_page_failures};
}

/* Reads the newest of these points that can be read. out->id.kind is 0 if there is none. */
static enum err read_newest(struct bucket_call *c, const struct object_id *v, int n, struct arena *a,
                            struct restore_point *out)
{
    *out = (struct restore_point){0};
    for (int i = 1; i <= n && i <= BASES_TRIED_MAX; i++) {
        const enum err err = point_read(c, &v[n - i], a, out);

        if (!object_is_lost(err) && err != E_UNSUPPORTED_VERSION)
            return err ?: point_read_receipt(c, a, out);
        TRACE(bucket_io(c->bucket), backup_point_unusable, c->why);
    }
    return E_OK;
}

static void continue_base(struct draft *d, const struct restore_point *base)
{
    d->is_broken |= base->receipt.is_broken;
    d->renewal_credit = base->receipt.renewal_credit;
    d->names.known_from = base->receipt.names.known_from;
    for (int i = 0; i < base->receipt.names.n; i++)
        *vector_add(d->heap, &d->names) = base->receipt.names.v[i];
    if (base->generation != d->generation)
        return;
    d->base = base->id;
    each (partition, base->partitions)
        vector_add(d->heap, &d->entries)->series = series_from_point(partition, d->last_complete.stamp.ms);
    for (int i = 0; i < base->pages.n; i++)
        *vector_add(d->heap, &d->pages) = base->pages.v[i];
}

/* The points after `readable` can't be read now. One may be the last complete point, which must not expire.
 * Their receipts tell. */
static enum err heed_unreadable_points(struct draft *d, struct bucket_call *c, const struct point_ids *points,
                                       const struct object_id *readable)
{
    struct point_summary summary;

    for (int i = points->n;
         i-- > 0 && !object_id_eq(&points->v[i], readable) && point_number(&points->v[i]) >= d->lineage;) {
        const enum err err = point_read_summary(c, &points->v[i], &summary);

        if (err)
            return err;
        d->lineage = min(max(d->lineage, summary.lineage), point_number(&points->v[i]));
        if (summary.is_known ? !summary.is_partial : !d->last_complete.kind) { /* in doubt, keep one */
            d->last_complete = points->v[i];
            d->is_broken = true;
            break;
        }
    }
    return E_OK;
}

/* A list has no checksum. If it has left out the newest point, partial points would name an older one as the
 * last complete point. */
static enum err check_listed(struct bucket_call *c, const struct point_ids *points)
{
    struct object_id id = points->last_receipt;

    if (!id.kind || (points->n > 0 && point_ids_compare(&id, &points->v[points->n - 1]) <= 0))
        return E_OK;
    id.kind = OBJECT_POINT;
    const enum err err = object_check_exists(c, &id);
    if (!err)
        return bucket_fail(c, E_IO, "the bucket has restore point %u, but doesn't list it",
                           point_number(&id));
    return object_is_lost(err) ? E_OK : err;
}

static enum err find_base(struct draft *d, struct bucket_call *c, const struct image *image, struct arena *a)
{
    struct restore_point point, draft = {0};
    struct point_ids points, drafts;
    enum err err;

    if ((err = drafts_list(c, a, &drafts)) || (err = points_list(c, a, &points)) ||
        (err = check_listed(c, &points)) || (err = read_newest(c, points.v, points.n, a, &point)))
        return err;
    if (points.n > 0)
        d->newest = d->newest_point = points.v[points.n - 1];
    d->lineage = point.lineage;
    d->has_foreign_disks = disks_are_foreign(&point.receipt.disks, image, a);
    d->last_complete = point_is_partial(&point) ? point.last_complete : point.id;
    if ((err = heed_unreadable_points(d, c, &points, &point.id)))
        return err;
    if (drafts.n > 0 && (points.n == 0 || point_ids_compare(&drafts.v[drafts.n - 1], &d->newest) > 0)) {
        d->newest = drafts.v[drafts.n - 1];
        if ((err = read_newest(c, &d->newest, 1, a, &draft)))
            return err;
    }
    /* A later point gets a higher number, even if the list has left a point out. Otherwise the later one
     * would expire first. */
    if (point_number(&points.last_receipt) > point_number(&d->newest))
        d->newest = points.last_receipt;
    const struct restore_point *base = draft.id.kind ? &draft : &point;
    continue_base(d, base);
    return d->base.kind && d->n_page_failures >= PAGE_FAILURES_MAX ? give_up_lost_pages(d, c, base, a) : E_OK;
}

enum err draft_open(struct draft *d, struct bucket_call *c, int32_t generation, const struct image *image,
                    struct object_stamp now)
{
    enum err err = d->base.kind && d->generation == generation ? object_check_exists(c, &d->base) : E_NOENT;
    struct backup_damage damage;
    struct arena a;

    arena_init(&a, d->heap, SIZE_MAX);
    if (object_is_lost(err)) {
        draft_close(d);
        d->generation = generation;
        io_random(bucket_io(c->bucket), &d->source.last_id, sizeof(d->source.last_id));
        if ((err = find_base(d, c, image, &a)))
            draft_close(d);
    }
    d->source.now_ms = now.ms;
    if (!err && !(err = damage_read(c, now.cluster, &a, &damage)))
        heed_damage(d, c, &damage);
    arena_drop(&a);
    return err;
}

/* True if another cluster with this id has written the newest point, or this one before its metadata went
 * back in time. A small cluster may soon pass the stamp of the one before it, but it has other disks. */
static bool follows_a_fork(const struct draft *d, const struct image *image)
{
    return d->newest_point.kind && (d->has_foreign_disks || !stamp_fits_image(d->newest_point.stamp, image));
}

struct complete_point draft_complete_point(const struct draft *d, const struct image *image)
{
    if (!d->last_complete.kind || follows_a_fork(d, image))
        return (struct complete_point){.state = POINT_UNKNOWN};
    return (struct complete_point){d->is_broken ? POINT_BROKEN : POINT_KNOWN, d->last_complete.stamp.ms,
                                   point_number(&d->last_complete)};
}

/* ---- publishing ---- */

static enum err write_snapshot(struct draft *d, struct bucket_call *c, const struct publication *p,
                               struct arena *a)
{
    const uint64_t hash = image_hash(p->metadata->image, d->heap);
    struct snapshot_parts parts;

    if (d->snapshot.n > 0 && hash == d->snapshot_hash)
        return E_OK;
    const enum err err = bucket_snapshot_write(c, p->stamp, p->metadata->image, a, &parts);
    d->snapshot_hash = hash;
    d->snapshot.n = 0;
    each_value (part, parts)
        *vector_add(d->heap, &d->snapshot) = part;
    return err;
}

/* A partition that wasn't marked may name a catalog that is gone. So one that lacks the cut's records gets
 * the image's catalog, and one in a draft gets none. */
static struct point_partition save_entry(const struct draft_entry *e, const struct publication *p)
{
    const struct image *image = p->metadata->image;
    const struct series *s = &e->series;
    struct point_partition saved = s->saved;

    if (p->kind == OBJECT_DRAFT)
        saved = series_join_tier(s, NULL);
    else if (!has_records_of_cut(e))
        saved = series_join_tier(s, image_tier(image, saved.topic, saved.index));
    if (saved.runs_from == saved.end)
        saved.series = saved.base_ms = saved.bytes = saved.n_runs = 0;
    saved.is_stale = p->kind == OBJECT_POINT && draft_entry_is_stale(e, image);
    ASSERT(!saved.is_stale || p->partial_why[0]);
    return saved;
}

static struct restore_point make_point(const struct draft *d, const struct publication *p, struct arena *a)
{
    struct restore_point point = {.previous = d->newest_point,
                                  .cluster_id = SLICE(p->cluster_id),
                                  .topic_defaults = topic_defaults_text(p->metadata->config, a),
                                  .generation = d->generation,
                                  .snapshot = d->snapshot,
                                  .pages = {.v = d->pages.v, .n = d->pages.n},
                                  .receipt = {.is_broken = d->is_broken,
                                              .renewal_credit = d->renewal_credit,
                                              .disks = disk_hashes_of(p->metadata->image, a)}};

    point.partitions.v = arena_array(a, *point.partitions.v, d->entries.n);
    each (entry, d->entries)
        if (entry->step != CUT_HOLD)
            point.partitions.v[point.partitions.n++] = save_entry(entry, p);
    return point;
}

/* Counts the point's topics and tiered bytes, and adds the topics to the names. */
static void describe_point(struct draft *d, const struct image *image, struct restore_point *point)
{
    struct point_summary *summary = &point->receipt.summary;

    *summary = (struct point_summary){0};
    each (p, point->partitions) {
        const struct image_tier *tier = p->catalog.id.kind ? image_tier(image, p->topic, p->index) : NULL;

        if (tier && tier->bytes > 0)
            summary->tiered_bytes += min(tier->bytes, INT64_MAX - summary->tiered_bytes);
        if (p->index > 0)
            continue;
        const struct slice name = image_topic_by_id(image, p->topic)->name;
        summary->n_topics += !topic_is_internal(name);
        *vector_add(d->heap, &d->names) = topic_name_of(name, p->topic, point_number(&point->id));
    }
    topic_names_settle(&d->names, point_number(&point->id));
}

static void begin_lineage(struct draft *d, struct io *io, uint32_t first_point)
{
    TRACE(io, backup_new_lineage, point_number(&d->newest_point), first_point);
    d->lineage = first_point;
    d->last_complete = (struct object_id){0};
    d->is_broken = d->has_foreign_disks = false;
    d->names.n = d->names.known_from = 0;
}

static enum err write_point(struct draft *d, struct bucket_call *c, const struct publication *p,
                            struct arena *a)
{
    struct io *io = bucket_io(c->bucket);
    const bool is_point = p->kind == OBJECT_POINT;
    struct restore_point point = make_point(d, p, a);
    enum err err = E_IO;

    for (int i = 0; i < WRITES_TRIED_MAX && err == E_IO; i++) {
        point.id = point_id_after(io, p->stamp, d->newest.kind ? &d->newest : NULL);
        point.id.kind = p->kind;
        d->base = d->newest = point.id;
        if (is_point && i == 0 && follows_a_fork(d, p->metadata->image))
            begin_lineage(d, io, point_number(&point.id));
        if (is_point) {
            point.lineage = d->lineage;
            point.partial_why = SLICE(p->partial_why);
            point.last_complete = point_is_partial(&point) ? d->last_complete : (struct object_id){0};
            point.receipt.is_broken = d->is_broken && point_is_partial(&point);
            describe_point(d, p->metadata->image, &point);
        }
        point.receipt.names = d->names;
        err = point_write(c, &point, p->deadline);
    }
    if (is_point)
        d->newest_point = point.id;
    if (is_point && !point_is_partial(&point))
        d->last_complete = point.id;
    d->is_broken = point.receipt.is_broken;
    return err;
}

enum err draft_publish(struct draft *d, struct bucket_call *c, const struct publication *p)
{
    enum err err = draft_write_pages(d, c, p->stamp);
    struct arena a;

    d->n_page_failures += object_is_lost(err);
    arena_init(&a, d->heap, SIZE_MAX);
    if (!err && p->kind == OBJECT_POINT)
        err = write_snapshot(d, c, p, &a);
    err = err ?: write_point(d, c, p, &a);
    arena_drop(&a);
    if (err)
        draft_close(d);
    else
        d->n_page_failures = 0;
    return err;
}
