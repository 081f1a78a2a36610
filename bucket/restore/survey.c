/* Looks at a point's lists of runs, one page at a time, for what the plan must know: how large and how old
 * each partition is, and whether the bucket still has its objects.
 *
 * For a whole cluster, bucket/audit answers the second question from a list of the bucket. That list takes
 * 3,000 requests at 20 TB. So the plan for one topic first asks for the topic's oldest and newest packs, and
 * needs the list only if one of those is missing. */
#include "bucket/audit/audit.h"
#include "bucket/restore/internal.h"
#include "bucket/store/jobs.h"

enum { SAMPLED_OBJECTS = 200, SAMPLED_CATALOGS = 16 };

struct survey {
    struct restore *restore;
    struct point_choice choice;
    struct restored_partition **partitions; /* beside the point's */
    /* Under io_lock(). */
    uint64_t *n_offsets;                          /* beside the point's partitions */
    struct object_id sample[SAMPLED_OBJECTS + 1]; /* by their times */
    int n_sampled;
    bool is_sample_partial;
};

/* ---- the sample ---- */

static bool is_older(const struct object_id *a, const struct object_id *b)
{
    return a->stamp.ms != b->stamp.ms ? a->stamp.ms < b->stamp.ms : a->random < b->random;
}

/* A full sample loses the object in its middle. */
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

/* Takes the runs of the catalog's first page, and its newest runs. */
static enum err sample_catalog(struct survey *s, const struct point_partition *p)
{
    struct restore *r = s->restore;
    struct tier_catalog catalog;

    arena_reset(&r->scratch);
    const enum err err = restore_read_catalog(&r->source, p, &r->scratch, &catalog);
    if (err)
        return err;
    s->is_sample_partial |= catalog.pages.n > 1;
    catalog.pages.n = at_most(catalog.pages.n, 1);
    return tier_catalog_walk(&r->source, &catalog, p->start, add_to_sample, s);
}

static enum err check_sampled_object(struct bucket_call *c, void *survey, int i)
{
    return object_check_exists(c, &((struct survey *)survey)->sample[i]);
}

static enum err check_sample(struct survey *s)
{
    enum err err = E_OK;

    for (int i = 0, n_catalogs = 0; i < s->choice.n && !err; i++) {
        const struct point_partition *p = point_choice_at(&s->choice, i);

        if (s->n_offsets[p - s->choice.point->partitions.v] < (uint64_t)(p->end - p->runs_from))
            err = E_NOENT; /* a page is lost */
        else if (p->start < p->runs_from && n_catalogs++ < SAMPLED_CATALOGS)
            err = sample_catalog(s, p);
        s->is_sample_partial |= n_catalogs > SAMPLED_CATALOGS;
    }
    return err ?: bucket_for_each(&s->restore->source, s->n_sampled, check_sampled_object, s);
}

/* ---- the pages ---- */

static void count_run(struct survey *s, const struct point_partition *saved, const struct run *run)
{
    const ptrdiff_t index = saved - s->choice.point->partitions.v;
    struct restored_partition *p = s->partitions[index];

    p->saved.bytes += run->bytes;
    p->saved.n_runs += p->saved.n_runs < INT32_MAX;
    s->n_offsets[index] += (uint64_t)(run->end - max(run->first, saved->runs_from));
    if (run->first <= saved->runs_from)
        p->oldest_ms = run->max_timestamp;
    if (s->restore->o.topic)
        add_to_sample(s, run);
}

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

/* The point's own figures are only estimates, and a refusal for lack of space must not rest on those. */
bool restore_survey_point(struct restore *r, struct point_losses *out)
{
    const size_t n_partitions = (size_t)r->point.partitions.n + 1;
    struct survey *s = arena_alloc(&r->point_arena, sizeof(*s));
    int *chosen = arena_array(&r->point_arena, int, n_partitions), n = 0;

    s->restore = r;
    s->partitions = arena_array(&r->point_arena, *s->partitions, n_partitions);
    s->n_offsets = arena_array(&r->point_arena, *s->n_offsets, n_partitions);
    each (topic, r->topics)
        for (int32_t k = 0; k < (*topic)->wanted.num_partitions; k++) {
            struct restored_partition *p = &(*topic)->partitions[k];

            p->saved.bytes = p->saved.n_runs = 0;
            if (p->index_in_point >= 0)
                s->partitions[chosen[n++] = p->index_in_point] = p;
        }
    point_choice_init(&s->choice, &r->source, &r->point, chosen, n);
    enum err err = bucket_for_each(&r->source, s->choice.pages.n, survey_page, s);
    if (!err && r->o.topic && !r->o.skips_damaged)
        err = check_sample(s);
    point_choice_drop(&s->choice);
    if (object_is_lost(err))
        return restore_audit_point(r, out);
    *out = (struct point_losses){.oldest_ms = INT64_MAX};
    r->sampled_objects = s->n_sampled;
    r->needs_audit = s->is_sample_partial && !r->o.skips_damaged;
    return restore_check_bucket(r, &r->source, err);
}

/* ---- the audit ---- */

/* Returns a sentence that names a lost object of the topic, or NULL. */
static const char *find_lost_object(struct restore *r, const struct audit *audit,
                                    const struct image_topic *topic, int64_t *oldest_ms)
{
    const char *why = NULL;
    char name[BUCKET_NAME_MAX];

    for (int32_t i = 0; i < (int32_t)topic->partitions.count; i++) {
        const struct point_partition *p = point_find_partition(&r->point, topic->id, i);
        const struct partition_losses *losses = p ? &audit->partitions[p - r->point.partitions.v] : NULL;
        const struct lost_offsets *lost = !p                               ? NULL
                                          : range_is_lost(&losses->tiered) ? &losses->tiered
                                                                           : &losses->runs;

        if (!lost || !range_is_lost(lost))
            continue;
        if (lost->object.kind == OBJECT_PACK)
            *oldest_ms = min(*oldest_ms, lost->object.stamp.ms);
        if (!why)
            why = arena_printf(
                &r->arena, "%.*s-%d needs %s, which is missing, archived or damaged", STR(topic->name), i,
                lost->object.kind ? arena_printf(&r->scratch, "%s/%s", bucket_url(r->source.bucket),
                                                 object_name(&lost->object, name))
                                  : "an object in pages/");
    }
    return why;
}

static void choose_partitions(const struct restore *r, const struct image_topic *topic, int *chosen, int *n)
{
    for (int32_t i = 0; topic && i < (int32_t)topic->partitions.count; i++) {
        const struct point_partition *p = point_find_partition(&r->point, topic->id, i);

        if (p)
            chosen[(*n)++] = (int)(p - r->point.partitions.v);
    }
}

/* NULL: the restore doesn't need it. */
static const struct image_topic *group_topic(const struct restore *r, size_t i)
{
    return r->o.skips_groups || r->stage > RESTORE_CREATING
               ? NULL
               : image_topic_by_name(r->image, SLICE(GROUP_TOPICS[i]));
}

static void note_losses(struct restore *r, const struct audit *audit, struct point_losses *out)
{
    each_value (t, r->topics) {
        const char *why =
            t->wish == RESTORE_EXCLUDED ? NULL : find_lost_object(r, audit, t->saved, &out->oldest_ms);

        t->lost_object = why ? arena_printf(&r->arena, "%s.", why) : NULL;
        out->why = out->why ?: why;
    }
    for (size_t i = 0; i < sizeof(GROUP_TOPICS) / sizeof(*GROUP_TOPICS); i++) {
        const char *why =
            group_topic(r, i) ? find_lost_object(r, audit, group_topic(r, i), &out->oldest_ms) : NULL;

        out->why = why ?: out->why;
        out->has_groups |= why != NULL;
    }
}

bool restore_audit_point(struct restore *r, struct point_losses *out)
{
    int *chosen = arena_array(&r->point_arena, int, r->point.partitions.n + 1), n = 0;
    struct audit audit;

    *out = (struct point_losses){.oldest_ms = INT64_MAX};
    r->needs_audit = false;
    each_value (topic, r->topics)
        if (topic->wish != RESTORE_EXCLUDED)
            choose_partitions(r, topic->saved, chosen, &n);
    for (size_t i = 0; i < sizeof(GROUP_TOPICS) / sizeof(*GROUP_TOPICS); i++)
        choose_partitions(r, group_topic(r, i), chosen, &n);
    if ((!r->listed.bits &&
         !restore_check_bucket(r, &r->source, audit_list_objects(&r->source, &r->listed))) ||
        !restore_check_bucket(
            r, &r->source,
            audit_point(&r->source, &r->listed, &r->point, chosen, n, &r->point_arena, &audit)))
        return false;
    note_losses(r, &audit, out);
    return true;
}
