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

enum {
    BASES_TRIED_MAX = 4, /* if this many of the newest points can't be read, the backup starts from nothing */
    PAGE_FAILURES_MAX = 3, /* see draft.n_page_failures */
    WRITES_TRIED_MAX = 3,  /* for a point, each time under a new id */
};

/* ---- entries ---- */

static int compare_entries(const void *a, const void *b)
{
    const struct point_partition *x = &((const struct draft_entry *)a)->chain.saved;
    const struct point_partition *y = &((const struct draft_entry *)b)->chain.saved;
    const int order = compare_uuids(&x->topic, &y->topic);

    return order ? order : (x->index > y->index) - (x->index < y->index);
}

struct draft_entry *draft_find(const struct draft *d, struct uuid topic, int32_t index)
{
    const struct draft_entry key = {.chain.saved = {.topic = topic, .index = index}};

    if (d->entries.n == 0)
        return NULL;
    return bsearch(&key, d->entries.v, (size_t)d->entries.n, sizeof(key), compare_entries);
}

void draft_drop_renewal(struct draft *d, struct draft_entry *entry)
{
    heap_free(d->heap, entry->renewal);
    entry->renewal = NULL;
}

/* Removes the entries of the partitions that were deleted, or whose topic a restore is filling. */
static void drop_deleted_entries(struct draft *d, const struct published *p)
{
    int n = 0;

    each (entry, d->entries) {
        const struct image_topic *t = image_topic_by_id(p->image, entry->chain.saved.topic);
        const bool exists = t && image_partition(t, entry->chain.saved.index);

        if (exists && !topic_is_being_restored(p->config, p->image, t->name))
            d->entries.v[n++] = *entry;
        else
            draft_drop_renewal(d, entry);
    }
    d->entries.n = n;
}

/* Copies the metadata of the topic's partitions into their entries. A new partition's entry is appended, so
 * only the first `n_sorted` entries are in order, and only they are searched. */
static void follow_topic(struct draft *d, int n_sorted, const struct published *p,
                         const struct image_topic *t)
{
    const bool keeps_records = setting_bool(settings_of(p->config, p->image, t->name), T_backup_enable);
    const int32_t min_isr =
        (int32_t)setting_int(settings_of(p->config, p->image, t->name), T_min_insync_replicas);
    const enum cut_step step = cut_step_of(t->name);
    const struct image_partition *ip;
    struct log_config settings;

    topic_log_config(p->config, p->image, t->name, &settings);
    const enum lifetime lifetime = lifetime_of(&settings, topic_is_tiered(p->image, t->name));
    for (struct image_partitions it = image_partitions_from(t, 0); (ip = image_partitions_next(&it));) {
        const struct draft sorted = {.entries = {.v = d->entries.v, .n = n_sorted}};
        struct draft_entry *entry = draft_find(&sorted, t->id, partition_index(ip));

        if (!entry) {
            entry = vector_add(d->heap, &d->entries);
            entry->chain = (struct chain){.saved = {.topic = t->id, .index = partition_index(ip)}};
        }
        entry->leader = ip->leader;
        entry->leader_epoch = ip->leader_epoch;
        entry->step = step;
        entry->lifetime = lifetime;
        entry->can_commit = partition_can_commit(t, ip, min_isr);
        entry->keeps_records = keeps_records;
        entry->lost_tier_end = 0;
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
        struct draft_entry *entry = draft_find(d, lost_tier->topic, lost_tier->index);

        if (entry)
            entry->lost_tier_end = lost_tier->end;
    }
}

bool draft_entry_lacks_tiered_records(const struct draft_entry *entry, const struct image *image)
{
    if (entry->lost_tier_end == 0)
        return false;

    /* The loss is over once retention or DeleteRecords has raised the start beyond the lost records. */
    const struct image_tier *tier = image_tier(image, entry->chain.saved.topic, entry->chain.saved.index);
    return tier && tier->start < min(entry->lost_tier_end, tier->end);
}

/* Returns true if the bucket has all of the partition's records up to the offsets of the cut. */
static bool has_records_of_cut(const struct draft_entry *entry)
{
    return entry->keeps_records && !entry->has_failed && chain_is_complete(&entry->chain);
}

bool draft_entry_is_stale(const struct draft_entry *entry, const struct image *image)
{
    if (entry->step == CUT_HOLD) /* no point includes the partitions of __transaction_state */
        return false;
    if (entry->keeps_records && !has_records_of_cut(entry))
        return true;
    return draft_entry_lacks_tiered_records(entry, image);
}

/* ---- damage ---- */

/* Makes the draft forget the pages, the chains and the snapshot that `damage` names, so that they are
 * uploaded again. Returns how many chains start over. */
static int give_up_damaged(struct draft *d, const struct backup_damage *damage)
{
    int n_intact_pages = 0;

    each (page, d->pages)
        if (!damage_has_object(damage, &page->ref.id))
            d->pages.v[n_intact_pages++] = *page;
    const bool has_lost_pages = n_intact_pages < d->pages.n;
    d->pages.n = n_intact_pages;

    int n_given_up = 0;
    each (entry, d->entries) {
        /* A lost page may have listed runs of a renewal. No audit would tell, because no point names the
         * renewals. */
        if (has_lost_pages)
            draft_drop_renewal(d, entry);
        if (chain_has_runs(&entry->chain) && damage_has_chain(damage, entry->chain.saved.chain)) {
            chain_begin_base(&entry->chain, &d->source);
            n_given_up++;
        }
    }
    if (d->snapshot.n > 0 && damage_has_object(damage, &d->snapshot.v[0].id))
        d->snapshot.n = 0;

    /* The last usable point is broken if the audit names it. A point that was written after the audit is
     * broken too if it continues a damaged chain. */
    const bool names_last_usable = damage->point && damage->point >= point_number(&d->last.usable);
    if (names_last_usable || n_given_up > 0)
        d->is_broken = true;
    return n_given_up;
}

/* Applies a report of damage to the draft. The report's tiered partitions replace those that were known. */
static void heed_damage(struct draft *d, struct bucket_call *c, const struct backup_damage *damage)
{
    if (damage->why.len > 0) {
        const int n_given_up = give_up_damaged(d, damage);

        if (n_given_up > 0)
            TRACE(bucket_io(c->bucket), backup_lost_objects, n_given_up, STR(damage->why));
    }
    d->lost_tiers.n = 0;
    each_value (tier, damage->tiers)
        *vector_add(d->heap, &d->lost_tiers) = tier;
}

/* Audits the pages of `base`, and gives up the chains that had runs in a lost page. Each publication that
 * reads a lost page fails, so the draft doesn't wait for the next sweep's audit. */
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

/* Reads the newest readable one of the `n` points or drafts `ids`, with its receipt. If none of the last few
 * is readable, out->id.kind is 0. */
static enum err read_newest(struct bucket_call *c, const struct object_id *ids, int n, struct arena *a,
                            struct restore_point *out)
{
    *out = (struct restore_point){0};
    for (int i = 1; i <= n && i <= BASES_TRIED_MAX; i++) {
        const enum err err = point_read(c, &ids[n - i], a, out);

        if (!err)
            return point_read_receipt(c, a, out);
        if (!object_is_lost(err) && err != E_UNSUPPORTED_VERSION)
            return err;
        TRACE(bucket_io(c->bucket), backup_point_unusable, c->why);
    }
    return E_OK;
}

/* Loads the draft from the point or draft `base`. If backup.generation has changed since, the draft takes
 * only the state in the receipt, and all partitions are uploaded again. */
static void continue_base(struct draft *d, const struct restore_point *base)
{
    d->is_broken |= base->receipt.is_broken;
    d->renewal_credit = base->receipt.renewal_credit;
    d->names.known_from = base->receipt.names.known_from;
    each_value (name, base->receipt.names)
        *vector_add(d->heap, &d->names) = name;
    if (base->generation != d->generation)
        return;
    d->base = base->id;
    each (partition, base->partitions)
        vector_add(d->heap, &d->entries)->chain = chain_from_point(partition, d->last.complete.stamp.ms);
    each_value (page, base->pages)
        *vector_add(d->heap, &d->pages) = page;
}

/* Looks for the last usable and the last complete point among the points that are newer than `readable`, which
 * can't be read now. Their receipts tell what they are. The draft must know those two points even if they are
 * damaged, because they must not expire. */
static enum err heed_unreadable_points(struct draft *d, struct bucket_call *c, const struct point_ids *points,
                                       const struct object_id *readable)
{
    for (int i = points->n - 1; i >= 0; i--) {
        const struct object_id *id = &points->v[i];
        struct point_summary summary;

        if (object_id_eq(id, readable) || point_number(id) < d->lineage)
            break;
        const enum err err = point_read_summary(c, id, &summary);
        if (err)
            return err;
        d->lineage = min(max(d->lineage, summary.lineage), point_number(id));

        /* Without a summary, the point counts as complete if no other complete point is known. */
        const bool counts_as_complete = summary.is_known ? !summary.is_partial : !d->last.usable.kind;
        const bool counts_as_usable = counts_as_complete || summary.is_nearly_complete;
        if (counts_as_usable && point_ids_compare(id, &d->last.usable) > 0) {
            d->last.usable = *id;
            d->is_broken = true;
        }
        if (counts_as_complete) {
            d->last.complete = *id;
            break;
        }
    }
    return E_OK;
}

/* Returns an error if the newest receipt belongs to a point that exists, but that the listing has left out. A
 * listing has no checksum. Without this check, later partial points would name an older point as the last
 * complete one. */
static enum err check_listed(struct bucket_call *c, const struct point_ids *points)
{
    struct object_id id = points->last_receipt;
    const bool is_covered_by_listing =
        points->n > 0 && point_ids_compare(&id, &points->v[points->n - 1]) <= 0;

    if (!id.kind || is_covered_by_listing)
        return E_OK;
    id.kind = OBJECT_POINT; /* a point has the same id as its receipt, except for the kind */
    const enum err err = object_check_exists(c, &id);
    if (!err)
        return bucket_fail(c, E_IO, "the bucket has restore point %u, but doesn't list it",
                           point_number(&id));
    return object_is_lost(err) ? E_OK : err;
}

/* Reads the newest readable restore point into *point, and takes from the points what the next point must
 * hand on: the lineage, and the last usable and complete points. */
static enum err read_last_point(struct draft *d, struct bucket_call *c, const struct point_ids *points,
                                const struct image *image, struct arena *a, struct restore_point *point)
{
    enum err err = check_listed(c, points);

    if (err)
        return err;
    err = read_newest(c, points->v, points->n, a, point);
    if (err)
        return err;
    if (points->n > 0) {
        d->newest_point = points->v[points->n - 1];
        d->newest = d->newest_point;
    }
    d->lineage = point->lineage;
    d->has_foreign_disks = disks_are_foreign(&point->receipt.disks, image, a);
    err = point_find_last(c, point, &d->last);
    if (err)
        return err;
    return heed_unreadable_points(d, c, points, &point->id);
}

/* Loads the closed draft from the bucket: from the newest draft if that is newer than all points, and
 * otherwise from the newest readable point. */
static enum err find_base(struct draft *d, struct bucket_call *c, const struct image *image, struct arena *a)
{
    struct point_ids drafts;
    struct point_ids points;
    struct restore_point point;
    enum err err = drafts_list(c, a, &drafts);

    if (!err)
        err = points_list(c, a, &points);
    if (!err)
        err = read_last_point(d, c, &points, image, a, &point);
    if (err)
        return err;

    struct restore_point draft = {0};
    const struct object_id *newest_draft = drafts.n > 0 ? &drafts.v[drafts.n - 1] : NULL;
    const bool is_draft_newer = newest_draft && point_ids_compare(newest_draft, &d->newest) > 0;
    const bool has_only_drafts = newest_draft && points.n == 0;
    if (is_draft_newer || has_only_drafts) {
        d->newest = *newest_draft;
        err = read_newest(c, &d->newest, 1, a, &draft);
        if (err)
            return err;
    }
    /* The next point must get a higher number than all earlier points, even those that the listing has left
     * out, and those whose receipt may still appear. Otherwise the next point would expire first. */
    each (unconfirmed, points.unconfirmed)
        if (point_number(unconfirmed) > point_number(&d->newest))
            d->newest = *unconfirmed;
    if (point_number(&points.last_receipt) > point_number(&d->newest))
        d->newest = points.last_receipt;

    const struct restore_point *base = draft.id.kind ? &draft : &point;
    continue_base(d, base);
    if (d->base.kind && d->n_page_failures >= PAGE_FAILURES_MAX)
        return give_up_lost_pages(d, c, base, a);
    return E_OK;
}

/* Returns E_OK if the draft in memory can be continued. That needs its base, because only the base keeps the
 * sweep from removing the draft's objects. Returns an error for which object_is_lost() is true if the draft
 * must be loaded anew. */
static enum err check_base(const struct draft *d, struct bucket_call *c, int32_t generation)
{
    if (!d->base.kind || d->generation != generation)
        return E_NOENT;
    return object_check_exists(c, &d->base);
}

enum err draft_open(struct draft *d, struct bucket_call *c, int32_t generation, const struct image *image,
                    struct object_stamp now)
{
    enum err err = check_base(d, c, generation);
    struct arena a;

    arena_init(&a, d->heap, SIZE_MAX);
    if (object_is_lost(err)) {
        draft_close(d);
        d->generation = generation;
        /* The ids of new chains count up from a random number, so that no earlier chain has the same id. */
        io_random(bucket_io(c->bucket), &d->source.last_id, sizeof(d->source.last_id));
        err = find_base(d, c, image, &a);
        if (err)
            draft_close(d);
    }
    d->source.now_ms = now.ms;

    /* The audit's report comes last, because only it lists tiered partitions. */
    static const enum damage_finder FINDERS[] = {FOUND_BY_VERIFY, FOUND_BY_AUDIT};
    for (size_t i = 0; i < sizeof(FINDERS) / sizeof(*FINDERS) && !err; i++) {
        struct backup_damage damage;

        err = damage_read(c, FINDERS[i], now.cluster, &a, &damage);
        if (!err)
            heed_damage(d, c, &damage);
    }
    arena_drop(&a);
    return err;
}

/* Returns true if the newest point doesn't belong to this cluster's history. Either another cluster with the
 * same id has written that point, or this cluster did before its metadata went back in time. The point's
 * stamp usually shows that. But a new cluster's metadata log may soon pass the stamp of a small predecessor,
 * so the disks are compared too. */
static bool follows_a_fork(const struct draft *d, const struct image *image)
{
    if (!d->newest_point.kind)
        return false;
    return d->has_foreign_disks || !stamp_fits_image(d->newest_point.stamp, image);
}

struct complete_point draft_complete_point(const struct draft *d, const struct image *image)
{
    if (!d->last.usable.kind || follows_a_fork(d, image))
        return (struct complete_point){.state = POINT_UNKNOWN};
    return (struct complete_point){d->is_broken ? POINT_BROKEN : POINT_KNOWN, d->last.usable.stamp.ms,
                                   point_number(&d->last.usable)};
}

/* ---- publishing ---- */

/* Uploads the point's metadata. If the metadata hasn't changed since the last point, both points share one
 * snapshot. */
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

/* Returns the partition as the publication stores it. The catalog in chain->saved dates from the last time
 * that the leader has reported the partition's offsets, and the sweep may have removed that catalog since. So
 * a partition that lacks the records of this cut gets the image's catalog, and a partition in a draft gets no
 * catalog. */
static struct point_partition save_entry(const struct draft_entry *entry, const struct publication *p)
{
    const struct image *image = p->metadata->image;
    const struct chain *chain = &entry->chain;
    struct point_partition saved = chain->saved;

    if (p->kind == OBJECT_DRAFT)
        saved = chain_join_tier(chain, NULL);
    else if (!has_records_of_cut(entry))
        saved = chain_join_tier(chain, image_tier(image, saved.topic, saved.index));
    if (saved.runs_from == saved.end) { /* A partition without runs has no chain. */
        saved.chain = 0;
        saved.base_ms = 0;
        saved.bytes = 0;
        saved.n_runs = 0;
    }
    saved.is_stale = p->kind == OBJECT_POINT && draft_entry_is_stale(entry, image);
    ASSERT(!saved.is_stale || p->partial_why[0]);
    return saved;
}

/* Returns the fields that a point and a draft have in common, without an id. The result refers to the draft's
 * memory. */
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
        if (entry->step != CUT_HOLD) /* __transaction_state isn't restored */
            point.partitions.v[point.partitions.n++] = save_entry(entry, p);
    return point;
}

/* Fills in the summary of the point's receipt, and adds the point's topics to d->names. */
static void describe_point(struct draft *d, const struct image *image, struct restore_point *point)
{
    struct point_summary *summary = &point->receipt.summary;

    *summary = (struct point_summary){0};
    each (p, point->partitions) {
        const struct image_tier *tier = p->catalog.id.kind ? image_tier(image, p->topic, p->index) : NULL;

        if (tier && tier->bytes > 0)
            summary->tiered_bytes += min(tier->bytes, INT64_MAX - summary->tiered_bytes);
        if (p->index > 0)
            continue; /* each topic counts once, with its partition 0 */
        const struct slice name = image_topic_by_id(image, p->topic)->name;
        summary->n_topics += !topic_is_internal(name);
        *vector_add(d->heap, &d->names) = topic_name_of(name, p->topic, point_number(&point->id));
    }
    topic_names_settle(&d->names, point_number(&point->id));
}

/* Makes the point with the number `first_point` the first of a new lineage (bucket/format/point.h), which
 * takes over nothing that is known about the earlier points. */
static void begin_lineage(struct draft *d, struct io *io, uint32_t first_point)
{
    TRACE(io, backup_new_lineage, point_number(&d->newest_point), first_point);
    d->lineage = first_point;
    d->last = (struct last_points){0};
    d->is_broken = false;
    d->has_foreign_disks = false;
    d->names.n = 0;
    d->names.known_from = 0;
}

/* Returns true if a partition was skipped that hasn't been uploaded whole. After a loss of objects, that partition may
 * lack all its records in the bucket, and not only the newest ones. */
static bool has_skipped_partition_without_backup(const struct draft *d)
{
    each (entry, d->entries) {
        const bool is_uploaded = chain_has_runs(&entry->chain) && entry->chain.has_caught_up;

        if (entry->is_skipped && !is_uploaded)
            return true;
    }
    return false;
}

/* Fills in the fields that only a restore point has, and a draft hasn't. The point must have its id. */
static void add_fields_of_point(struct draft *d, const struct publication *p, struct restore_point *point)
{
    point->lineage = d->lineage;
    point->partial_why = SLICE(p->partial_why);
    if (point_is_partial(point))
        point->last_complete = point_is_nearly_complete(point) ? d->last.complete : d->last.usable;
    /* A new usable point replaces the point whose objects were lost, so the alert about that loss ends. But the
     * alert goes on while a skipped partition, such as one without a leader, hasn't been uploaded again. */
    const bool replaces_losses = point_is_usable(point) && !has_skipped_partition_without_backup(d);

    point->receipt.is_broken = d->is_broken && !replaces_losses;
    describe_point(d, p->metadata->image, point);
}

/* Uploads the object of the point or the draft, and its receipt. A request for such an object is never
 * repeated (point_write()), so after E_IO the next try gets a new id. The draft is updated as if the upload
 * had succeeded, because the caller closes the draft after an error. */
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
        d->newest = point.id;
        d->base = point.id;
        if (is_point && i == 0 && follows_a_fork(d, p->metadata->image))
            begin_lineage(d, io, point_number(&point.id));
        if (is_point)
            add_fields_of_point(d, p, &point);
        point.receipt.names = d->names;
        err = point_write(c, &point, p->deadline);
    }
    if (is_point)
        d->newest_point = point.id;
    if (is_point && point_is_usable(&point))
        d->last.usable = point.id;
    if (is_point && !point_is_partial(&point))
        d->last.complete = point.id;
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
    if (!err)
        err = write_point(d, c, p, &a);
    arena_drop(&a);
    if (err)
        draft_close(d);
    else
        d->n_page_failures = 0;
    return err;
}
