/* Goes through a point's lists of runs, one page at a time, and finds out what the plan must know: how large
 * and how old each partition is, and whether the bucket still has the partition's objects.
 *
 * For a whole cluster, bucket/audit answers the second question from a listing of the bucket. That listing
 * takes 3,000 requests at 20 TB. So the plan for one topic first checks only a sample, which is the topic's
 * oldest and newest packs. The plan needs the listing only if one of those packs is missing. */
#include "bucket/audit/audit.h"
#include "bucket/restore/internal.h"
#include "bucket/store/jobs.h"

enum { SAMPLED_OBJECTS = 200, SAMPLED_CATALOGS = 16 };

/* The state that the jobs of restore_survey_point() share. `partitions` and `n_offsets` have the same indexes
 * as the point's partitions. */
struct survey {
    struct restore *restore;
    struct point_choice choice;
    struct restored_partition **partitions;
    /* io_lock() guards the fields from here on. */
    uint64_t *n_offsets;                          /* how many offsets the readable pages list */
    struct object_id sample[SAMPLED_OBJECTS + 1]; /* packs, the oldest first */
    int n_sampled;
    bool is_sample_partial; /* the topic has packs that the sample lacks */
};

/* ---- the sample ---- */

static bool is_older(const struct object_id *a, const struct object_id *b)
{
    return a->stamp.ms != b->stamp.ms ? a->stamp.ms < b->stamp.ms : a->random < b->random;
}

/* Adds the run's pack to the sample. A full sample drops the pack in its middle, and so keeps the oldest and
 * the newest packs. Those are the likeliest to be missing: a lifecycle rule takes the oldest, and a replica
 * of the bucket that lags lacks the newest. */
static bool add_to_sample(void *survey, const struct run *run)
{
    struct survey *s = survey;
    int at = 0;

    for (int high = s->n_sampled; at < high;) {
        const int middle = (at + high) / 2;

        if (is_older(&s->sample[middle], &run->index.id))
            at = middle + 1;
        else
            high = middle;
    }
    if (at < s->n_sampled && object_id_eq(&s->sample[at], &run->index.id))
        return true;
    vector_open_gap(s->sample, sizeof(*s->sample), &s->n_sampled, at);
    s->sample[at] = run->index.id;
    if (s->n_sampled > SAMPLED_OBJECTS) {
        vector_close_gap(s->sample, sizeof(*s->sample), &s->n_sampled, SAMPLED_OBJECTS / 2, 1);
        s->is_sample_partial = true;
    }
    return true;
}

/* Adds the oldest and the newest packs of a tiered partition to the sample: those of the catalog's first
 * page, and those that the catalog lists itself. */
static enum err sample_catalog(struct survey *s, const struct point_partition *p)
{
    struct restore *r = s->restore;
    struct tier_catalog catalog;

    arena_reset(&r->scratch);
    const enum err err = restore_read_catalog(&r->source, p, &r->scratch, &catalog);
    if (err)
        return err;
    s->is_sample_partial |= catalog.pages.n > 1;
    catalog.pages.n = min(catalog.pages.n, 1);
    return tier_catalog_walk(&r->source, &catalog, p->start, add_to_sample, s);
}

static enum err check_sampled_object(struct bucket_call *c, void *survey, int i)
{
    return object_check_exists(c, &((struct survey *)survey)->sample[i]);
}

/* Returns an error for which object_is_lost() is true if a page, a sampled catalog or a sampled pack is
 * lost. */
static enum err check_sample(struct survey *s)
{
    int n_catalogs = 0;

    for (int i = 0; i < s->choice.n; i++) {
        const struct point_partition *p = point_choice_at(&s->choice, i);

        if (s->n_offsets[p - s->choice.point->partitions.v] < (uint64_t)(p->end - p->runs_from))
            return E_NOENT;           /* a page is lost */
        if (p->start >= p->runs_from) /* the partition has no tiered records */
            continue;
        if (n_catalogs == SAMPLED_CATALOGS) {
            s->is_sample_partial = true;
            continue;
        }
        n_catalogs++;
        const enum err err = sample_catalog(s, p);
        if (err)
            return err;
    }
    return bucket_for_each(&s->restore->source, s->n_sampled, check_sampled_object, s);
}

/* ---- the pages ---- */

/* Adds a run to the figures of its partition. The caller holds io_lock(). */
static void count_run(struct survey *s, const struct point_partition *saved, const struct run *run)
{
    const ptrdiff_t index = saved - s->choice.point->partitions.v;
    struct restored_partition *p = s->partitions[index];

    p->saved.bytes += run->bytes;
    p->saved.n_runs += p->saved.n_runs < INT32_MAX;
    s->n_offsets[index] += (uint64_t)(run->end - max(run->first, saved->runs_from));
    if (run->first <= saved->runs_from) /* the partition's first run */
        p->oldest_ms = run->max_timestamp;
    if (s->restore->o.topic)
        add_to_sample(s, run);
}

/* Counts the runs in one page. A lost page is no error here, and shows later as missing offsets. */
static enum err survey_page(struct bucket_call *c, void *survey, int i)
{
    struct survey *s = survey;
    struct runs runs = {0};
    struct arena a;

    arena_init(&a, c->heap, SIZE_MAX);
    const enum err err = page_read(c, s->choice.pages.v[i], &a, &runs);
    io_lock(s->restore->o.io);
    for (int k = 0; k < runs.n && !err; k++) {
        const struct point_partition *p = point_choice_find(&s->choice, &runs.v[k]);

        if (p)
            count_run(s, p, &runs.v[k]);
    }
    io_unlock(s->restore->o.io);
    arena_drop(&a);
    return object_is_lost(err) ? E_OK : err;
}

/* The sizes are added up anew from the runs. The point's own figures are only estimates, and a refusal for
 * lack of space must not rest on those. */
bool restore_survey_point(struct restore *r, struct point_losses *out)
{
    const size_t n_partitions = (size_t)r->point.partitions.n + 1;
    struct survey *s = arena_alloc(&r->point_arena, sizeof(*s));
    int *chosen = arena_array(&r->point_arena, int, n_partitions);
    int n_chosen = 0;

    s->restore = r;
    s->partitions = arena_array(&r->point_arena, *s->partitions, n_partitions);
    s->n_offsets = arena_array(&r->point_arena, *s->n_offsets, n_partitions);
    each_value (topic, r->topics)
        for (int32_t k = 0; k < topic->wanted.num_partitions; k++) {
            struct restored_partition *p = &topic->partitions[k];

            p->saved.bytes = 0;
            p->saved.n_runs = 0;
            if (p->index_in_point >= 0) {
                chosen[n_chosen++] = p->index_in_point;
                s->partitions[p->index_in_point] = p;
            }
        }
    point_choice_init(&s->choice, &r->source, &r->point, chosen, n_chosen);
    enum err err = bucket_for_each(&r->source, s->choice.pages.n, survey_page, s);
    if (!err && r->o.topic && !r->o.skips_damaged)
        err = check_sample(s);
    point_choice_drop(&s->choice);
    if (object_is_lost(err)) /* only an audit can say what exactly is lost */
        return restore_audit_point(r, out);
    *out = (struct point_losses){.oldest_ms = INT64_MAX};
    r->sampled_objects = s->n_sampled;
    r->needs_audit = s->is_sample_partial && !r->o.skips_damaged;
    return restore_check_bucket(r, &r->source, err);
}

/* ---- the audit ---- */

/* Returns the first lost range of the partition, or NULL if the audit has found none. */
static const struct lost_offsets *find_lost_range(const struct restore *r, const struct audit *audit,
                                                  struct uuid topic, int32_t index)
{
    const struct point_partition *p = point_find_partition(&r->point, topic, index);

    if (!p)
        return NULL;
    const struct partition_losses *losses = &audit->partitions[p - r->point.partitions.v];
    if (range_is_lost(&losses->tiered))
        return &losses->tiered;
    return range_is_lost(&losses->runs) ? &losses->runs : NULL;
}

/* Returns a clause that names a lost object of the topic, or NULL if the topic has lost none. Lowers
 * *oldest_ms to the time of each lost pack that the audit names. */
static const char *find_lost_object(struct restore *r, const struct audit *audit,
                                    const struct image_topic *topic, int64_t *oldest_ms)
{
    const char *why = NULL;

    for (int32_t i = 0; i < (int32_t)topic->partitions.count; i++) {
        const struct lost_offsets *lost = find_lost_range(r, audit, topic->id, i);

        if (!lost)
            continue;
        if (lost->object.kind == OBJECT_PACK)
            *oldest_ms = min(*oldest_ms, lost->object.stamp.ms);
        if (why)
            continue;

        const char *object = "an object in pages/";
        char name[BUCKET_NAME_MAX];
        if (lost->object.kind)
            object = arena_printf(&r->scratch, "%s/%s", bucket_url(r->source.bucket),
                                  object_name(&lost->object, name));
        why = arena_printf(&r->arena, "%.*s-%d needs %s, which is missing, archived or damaged",
                           STR(topic->name), i, object);
    }
    return why;
}

/* Appends the indexes that the topic's partitions have in the point to `chosen`. `topic` may be NULL. */
static void choose_partitions(const struct restore *r, const struct image_topic *topic, int *chosen, int *n)
{
    for (int32_t i = 0; topic && i < (int32_t)topic->partitions.count; i++) {
        const struct point_partition *p = point_find_partition(&r->point, topic->id, i);

        if (p)
            chosen[(*n)++] = (int)(p - r->point.partitions.v);
    }
}

/* Returns the point's topic GROUP_TOPICS[i], or NULL if the point lacks that topic or the restore doesn't
 * read it. */
static const struct image_topic *group_topic(const struct restore *r, size_t i)
{
    if (r->o.skips_groups || r->stage > RESTORE_CREATING)
        return NULL;
    return image_topic_by_name(r->image, SLICE(GROUP_TOPICS[i]));
}

/* Puts the result of the audit into the topics' `lost_object`, and into *out. A loss among the groups'
 * offsets takes precedence in out->why, because it fails the whole restore. */
static void note_losses(struct restore *r, const struct audit *audit, struct point_losses *out)
{
    each_value (t, r->topics) {
        t->lost_object = NULL;
        if (t->wish == RESTORE_EXCLUDED)
            continue;
        const char *why = find_lost_object(r, audit, t->saved, &out->oldest_ms);
        if (why) {
            t->lost_object = arena_printf(&r->arena, "%s.", why);
            out->why = out->why ?: why;
        }
    }
    for (size_t i = 0; i < sizeof(GROUP_TOPICS) / sizeof(*GROUP_TOPICS); i++) {
        const struct image_topic *topic = group_topic(r, i);

        if (!topic)
            continue;
        const char *why = find_lost_object(r, audit, topic, &out->oldest_ms);
        if (why) {
            out->why = why;
            out->has_groups = true;
        }
    }
}

bool restore_audit_point(struct restore *r, struct point_losses *out)
{
    int *chosen = arena_array(&r->point_arena, int, r->point.partitions.n + 1);
    int n = 0;

    *out = (struct point_losses){.oldest_ms = INT64_MAX};
    r->needs_audit = false;
    each_value (topic, r->topics)
        if (topic->wish != RESTORE_EXCLUDED)
            choose_partitions(r, topic->saved, chosen, &n);
    for (size_t i = 0; i < sizeof(GROUP_TOPICS) / sizeof(*GROUP_TOPICS); i++)
        choose_partitions(r, group_topic(r, i), chosen, &n);

    struct audit audit;
    enum err err = E_OK;
    if (!r->listed.bits) /* one listing serves for all points that the restore tries */
        err = audit_list_objects(&r->source, &r->listed);
    if (!err)
        err = audit_point(&r->source, &r->listed, &r->point, chosen, n, &r->point_arena, &audit);
    if (err)
        return restore_check_bucket(r, &r->source, err);
    note_losses(r, &audit, out);
    return true;
}
