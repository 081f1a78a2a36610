/* Restores tiered records, which stay in the bucket. Their objects are copied into the target cluster's own
 * folder. Then each partition gets a new catalog, and a tier record in the metadata, and its replicas' logs
 * begin at the end of the tiered records. The sweeper removes nothing meanwhile, because the topic has
 * restore.point. */
#include "metadata/kinds/tiers.h"
#include "base/text/units.h"
#include "bucket/restore/internal.h"
#include "bucket/store/jobs.h"
#include "proto/schema/AlterTier.h"

/* A "lane" is one thread's work on one partition. If a partition has `n` lanes, each lane copies every n-th
 * run, and the lane with the index 0 also writes the catalog. */
struct lane {
    const struct restore *restore;
    struct restored_partition *partition;
    int index, n, runs_seen;
    struct bucket_call from, to; /* the source's folder, and the target cluster's folder */
    struct arena arena;
    const struct bucket_call *failed; /* `from` or `to`, whichever explains `err` */
    enum err err;
    struct AlterTierRequest_Change change; /* what the controller is told of the partition */
    uint8_t catalog[OBJECT_REF_BYTES];     /* the bytes of change.catalog */
};

typedef bool (*partition_filter)(const struct restored_partition *p);

/* Keeps the lane's first error, which came from the call `c`. Returns true if the lane has had no error. */
static bool check_lane(struct lane *l, const struct bucket_call *c, enum err err)
{
    if (err && !l->err) {
        l->err = err;
        l->failed = c;
    }
    return !l->err;
}

/* Gives one lane to each of the next partitions that wants() accepts, from the index *at in r->partitions on.
 * Returns the number of lanes, and advances *at. */
static int assign_lanes(const struct restore *r, int *at, partition_filter wants,
                        struct lane lanes[BUCKET_JOBS_AT_ONCE])
{
    int n = 0;

    for (; *at < r->partitions.n && n < BUCKET_JOBS_AT_ONCE && !r->err; ++*at)
        if (wants(r->partitions.v[*at]))
            lanes[n++] = (struct lane){
                .restore = r, .partition = r->partitions.v[*at], .from = r->source, .to.heap = r->heap};
    return n;
}

static void fail_for_room(struct restore *r, struct restored_topic *t)
{
    restore_fail_topic(r, t, E_IO,
                       "This cluster's bucket is full. Give it room for a copy of the topic's tiered "
                       "records, which have %s.",
                       text_of_bytes(&r->scratch, t->tiered_bytes));
}

/* Runs the lanes in parallel. A lane keeps its error instead of returning it, because an error of a job would
 * cancel all lanes, but a lost object or a full bucket fails only one topic. */
static bool run_lanes(struct restore *r, bucket_job_fn work, struct lane *lanes, int n)
{
    for (int i = 0; i < n; i++)
        arena_init(&lanes[i].arena, r->heap, SIZE_MAX);
    (void)bucket_for_each(&r->source, n, work, lanes);
    for (int i = 0; i < n; i++) {
        if (lanes[i].err && lanes[i].failed->is_full)
            fail_for_room(r, lanes[i].partition->topic);
        else
            restore_check_read(r, lanes[i].partition->topic, lanes[i].failed, lanes[i].err);
        arena_drop(&lanes[i].arena);
    }
    return !r->err;
}

enum err restore_read_catalog(struct bucket_call *c, const struct point_partition *p, struct arena *a,
                              struct tier_catalog *out)
{
    const enum err err = tier_catalog_read(c, &p->catalog, a, out);

    if (err)
        return err;
    if (out->start > p->start || out->end < p->runs_from || out->end > p->end)
        return bucket_fail(c, E_CORRUPT_MESSAGE,
                           "The point has a catalog with other offsets than its partition.");
    return E_OK;
}

/* Reads the catalog to copy. With --skip-damaged, the catalog's runs are replaced by p->tiered_runs, which
 * has only the intact runs, and empty runs in the holes. */
static enum err read_usable_catalog(const struct restore *r, struct bucket_call *c,
                                    const struct restored_partition *p, struct arena *a,
                                    struct tier_catalog *out)
{
    const enum err err = restore_read_catalog(c, &p->saved, a, out);

    if (err || !r->o.skips_damaged)
        return err;
    out->pages.n = 0;
    out->tail.n = 0;
    each_value (tiered_run, p->tiered_runs)
        *vector_add(a, &out->tail) = tiered_run;
    out->start = p->saved.start;
    return E_OK;
}

/* ---- the plan ---- */

/* A point of weir 0.3.0 names no catalog for a topic with backup.enable=false, but its snapshot does. The
 * sweeper hasn't kept that catalog for the point, so it may be gone. */
void restore_adopt_tiers(struct restore *r)
{
    if (r->point.receipt.summary.is_known) /* a later release has written it */
        return;
    for (struct point_partition *p = r->point.partitions.v; p < r->point.partitions.v + r->point.partitions.n;
         p++) {
        const struct image_topic *topic = image_topic_by_id(r->image, p->topic);
        const struct image_tier *tier = image_tier(r->image, p->topic, p->index);
        struct object_ref catalog;

        if (!topic || !tier || r->err || p->start < p->end ||
            (r->o.topic && !slice_is(topic->name, r->o.topic)) ||
            !slice_is_caseless(slice_trim(image_config(r->image, CONFIG_TOPIC, topic->name, "backup.enable")),
                               "false") ||
            !object_ref_decode(tier->catalog, &catalog) || catalog.id.kind != OBJECT_CATALOG)
            continue;
        const enum err err = object_check_exists(&r->source, &catalog.id);
        if (!object_is_lost(err) && restore_check_bucket(r, &r->source, err))
            *p = (struct point_partition){.topic = p->topic,
                                          .index = p->index,
                                          .start = tier->start,
                                          .runs_from = tier->end,
                                          .end = tier->end,
                                          .catalog = catalog};
    }
}

/* Takes the size and the age of the partition's tiered records from the point's metadata, which saves reading
 * the catalog. That works only if the metadata describes the same catalog and offsets as the point. They
 * differ if a segment was tiered or has expired during the cut. */
static void measure_by_snapshot(const struct restore *r, struct restored_partition *p)
{
    const struct image_tier *tier = image_tier(r->image, p->saved.topic, p->saved.index);
    struct object_ref ref;

    if (!tier || !object_ref_decode(tier->catalog, &ref) || !object_id_eq(&ref.id, &p->saved.catalog.id))
        return;
    const bool knows_oldest_run = tier->oldest_end > p->saved.start && tier->oldest_bytes != 0;
    const bool has_fitting_end = tier->end >= p->saved.runs_from && tier->end <= p->saved.end;
    if (!knows_oldest_run || !has_fitting_end)
        return;
    p->tiered_end = tier->end;
    p->tiered_bytes = tier->bytes;
    p->oldest_ms = tier->oldest_timestamp;
}

static bool is_unmeasured(const struct restored_partition *p)
{
    return has_catalog(p) && p->tiered_bytes == 0;
}

static bool note_oldest_run(void *partition, const struct run *run)
{
    ((struct restored_partition *)partition)->oldest_ms = run->max_timestamp;
    return false;
}

/* Takes the size and the age of one partition's tiered records from its catalog. */
static enum err measure_tier(struct bucket_call *unused, void *lanes, int i)
{
    struct lane *l = (struct lane *)lanes + i;
    struct restored_partition *p = l->partition;
    struct tier_catalog catalog;

    if (!check_lane(l, &l->from, restore_read_catalog(&l->from, &p->saved, &l->arena, &catalog)))
        return E_OK;
    p->tiered_end = catalog.end;
    p->tiered_bytes = tier_catalog_bytes(&catalog);
    const enum err err = tier_catalog_walk(&l->from, &catalog, p->saved.start, note_oldest_run, p);
    const bool skips_loss = object_is_lost(err) && l->restore->o.skips_damaged;
    if (!skips_loss)
        check_lane(l, &l->from, err);
    return E_OK;
}

/* Measures the tiered records. That includes the topics that this command only creates and doesn't fill,
 * because a topic's settings depend on the age of its oldest records. */
bool restore_plan_tiers(struct restore *r)
{
    struct lane *lanes = arena_array(&r->arena, struct lane, BUCKET_JOBS_AT_ONCE);

    each_value (topic, r->topics)
        if (topic->is_planned || r->stage <= RESTORE_CREATING)
            restore_add_partitions(r, topic, &r->partitions);
    each_value (partition, r->partitions)
        if (has_catalog(partition))
            measure_by_snapshot(r, partition);
    for (int at = 0, n; (n = assign_lanes(r, &at, is_unmeasured, lanes)) > 0;)
        run_lanes(r, measure_tier, lanes, n);
    r->partitions = (struct partition_list){0};
    return !r->err;
}

/* ---- the copy ---- */

/* Copies the object of `ref` into the target's folder, unless that folder has it already. That is so after an
 * interruption, and if the folder is the source's own. Only the bytes of `ref` are checked in the copy, which
 * are a whole page, or the index at a pack's end. Checking the records too would download them all while the
 * clients wait. */
static bool copy_object(struct lane *l, const struct object_ref *ref)
{
    struct bytes bytes = {.heap = l->to.heap};
    char name[BUCKET_NAME_MAX];
    enum err err = object_read(&l->to, ref, &bytes);

    /* The source is read first, so that a loss in the source isn't blamed on the target. */
    if (object_is_lost(err) && check_lane(l, &l->from, object_read(&l->from, ref, &bytes))) {
        err = bucket_copy(&l->to, l->from.bucket, object_name(&ref->id, name));
        if (!err)
            err = object_read(&l->to, ref, &bytes);
    }
    bytes_drop(&bytes);
    return check_lane(l, &l->to, err);
}

/* Uploads an empty run for each hole in p->tiered_runs, because the runs of a catalog must have no gap. */
static void fill_holes(struct restore *r, struct restored_partition *p)
{
    const struct object_stamp stamp = {.ms = io_wall_ms(r->o.io)};
    const struct runs intact = p->tiered_runs;
    struct bucket_call call = {.bucket = r->folder, .heap = r->heap};
    struct pack_writer *pack = pack_writer_new(r->heap);

    p->tiered_runs = (struct runs){0};
    /* Turn `i` fills the gap before the run `i`, and the last turn fills the gap after the last run. */
    for (int i = 0; i <= intact.n && !r->err; i++) {
        const int64_t first = i > 0 ? intact.v[i - 1].end : p->saved.start;
        const int64_t end = i < intact.n ? intact.v[i].first : p->tiered_end;

        if (first < end) {
            pack_begin_run(pack, p->topic->wanted.topic_id, p->saved.index, 0, first);
            pack_end_run(pack, end);
            restore_check_bucket(r, &call, pack_upload(&call, pack, stamp, &r->lists, &p->tiered_runs));
        }
        if (i < intact.n)
            *vector_add(&r->lists, &p->tiered_runs) = intact.v[i];
    }
    pack_writer_drop(pack);
}

/* Copies the run's pack if that is this lane's turn. Every lane sees all runs, and gathers from them the
 * figures that the controller needs. */
static bool copy_run(void *lane, const struct run *run)
{
    struct lane *l = lane;

    if (l->runs_seen == 0)
        l->change =
            (struct AlterTierRequest_Change){.oldest_end = run->end,
                                             .oldest_bytes = run->bytes,
                                             .oldest_timestamp = run->bytes > 0 ? run->max_timestamp : 0,
                                             .max_timestamp = -1};
    l->change.max_timestamp = max(l->change.max_timestamp, run->max_timestamp);

    const bool is_own_turn = l->runs_seen % l->n == l->index;
    l->runs_seen++;
    return !is_own_turn || copy_object(l, &run->index);
}

/* Copies the catalog's pages, writes the partition's new catalog, and completes l->change. */
static void write_catalog(struct lane *l, struct tier_catalog *catalog)
{
    const struct object_stamp stamp = {.ms = io_wall_ms(l->restore->o.io)};
    struct AlterTierRequest_Change *change = &l->change;
    struct object_ref ref;

    each (page, catalog->pages)
        if (!copy_object(l, &page->ref))
            return;
    change->topic_id = l->partition->topic->wanted.topic_id;
    catalog->topic = change->topic_id;
    /* The old producers are left out, because live producers may have the same ids. Nothing is lost, because
     * all tiered transactions are decided. */
    catalog->producers = SLICE("");
    if (!check_lane(l, &l->to, tier_catalog_write(&l->to, stamp, &l->arena, catalog, &ref)))
        return;
    object_ref_encode(&ref, l->catalog);
    change->partition_id = l->partition->saved.index;
    change->start = l->partition->saved.start;
    change->end = catalog->end;
    change->bytes = tier_catalog_bytes(catalog);
    change->last_epoch = catalog->epochs.n > 0 ? catalog->epochs.v[catalog->epochs.n - 1].epoch : -1;
    change->catalog = slice_of(l->catalog, sizeof(l->catalog));
    change->old_catalog = SLICE("");
}

static enum err copy_tier(struct bucket_call *unused, void *lanes, int i)
{
    struct lane *l = (struct lane *)lanes + i;
    struct tier_catalog catalog;

    l->to.bucket = l->restore->folder;
    if (!check_lane(l, &l->from,
                    read_usable_catalog(l->restore, &l->from, l->partition, &l->arena, &catalog)))
        return E_OK;
    if (!check_lane(l, &l->from, tier_catalog_walk(&l->from, &catalog, 0, copy_run, l)))
        return E_OK;
    if (l->index == 0)
        write_catalog(l, &catalog);
    return E_OK;
}

/* The first lanes belong to one partition each. This function divides the spare lanes among those partitions
 * that have more than one pack. Returns the new number of lanes. */
static int spread_lanes(struct lane lanes[BUCKET_JOBS_AT_ONCE], int n_partitions)
{
    int n = n_partitions;

    for (int i = 0; i < n_partitions; i++) {
        lanes[i].n = lanes[i].partition->tiered_bytes > PACK_BYTES ? BUCKET_JOBS_AT_ONCE / n_partitions : 1;
        for (int k = 1; k < lanes[i].n; k++) {
            lanes[n] = lanes[i];
            lanes[n++].index = k;
        }
    }
    return n;
}

/* Tells the controller of the new catalogs of the partitions whose topics haven't failed. */
static void send_tiers(struct restore *r, const struct lane *all, int n_all)
{
    const struct lane *lanes[BUCKET_JOBS_AT_ONCE]; /* a lane can't move, because its change points into it */
    struct AlterTierRequest in = {.broker_id = -1};
    int n = 0;

    for (int i = 0; i < n_all; i++)
        if (!has_failed(all[i].partition->topic))
            lanes[n++] = &all[i];
    arena_reset(&r->scratch);
    PROTO_ARRAY_NEW(&r->scratch, AlterTierRequest_Change, in.changes, n);
    for (int i = 0; i < n; i++) {
        ASSERT(!r->err && lanes[i]->change.catalog.len == OBJECT_REF_BYTES); /* invariant 6 */
        in.changes.v[i] = lanes[i]->change;
    }
    const struct AlterTierResponse *out = restore_ask(r, API_AlterTier, &in, E_OK);
    for (int i = 0; out && i < min(n, out->results.n); i++) {
        const enum err err = err_of_wire(out->results.v[i]);

        /* E_INVALID_UPDATE_VERSION says that an earlier command has installed its catalog already. */
        if (err && err != E_INVALID_UPDATE_VERSION)
            restore_fail_topic(r, lanes[i]->partition->topic, err,
                               "The controller refuses the tiered records of %.*s: %s.",
                               STR(lanes[i]->partition->topic->wanted.name), err_text(err));
        restore_count_bytes(r, lanes[i]->partition->tiered_bytes);
    }
}

/* Returns true if the partition should have tiered records, and its leader doesn't show them yet. */
static bool lacks_tier(const struct restored_partition *p)
{
    if (!is_being_filled(p->topic) || !p->topic->is_tiered)
        return false;
    return !p->is_complete && p->next < p->tiered_end;
}

bool restore_install_tiers(struct restore *r)
{
    struct lane *lanes = arena_array(&r->lists, struct lane, BUCKET_JOBS_AT_ONCE);
    char why[BUCKET_WHY_MAX];

    each_value (p, r->partitions)
        if (r->is_folder_full && lacks_tier(p))
            fail_for_room(r, p->topic);
    for (int at = 0, n; (n = assign_lanes(r, &at, lacks_tier, lanes)) > 0;) {
        if (!r->folder)
            r->folder = r->o.host.open_folder(r->o.host.arg, r->bucket_url, r->cluster_id, why);
        if (!r->folder)
            return restore_fail(r, E_INVALID_CONFIG, "%s", why);
        for (int i = 0; i < n && r->o.skips_damaged; i++)
            fill_holes(r, lanes[i].partition);
        if (!r->err && run_lanes(r, copy_tier, lanes, spread_lanes(lanes, n)))
            send_tiers(r, lanes, n);
    }
    return !r->err;
}

void restore_set_folder_full(struct restore *r)
{
    r->is_folder_full = true;
}
