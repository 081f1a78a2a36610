/* The plan has three steps. count_roots() adds up how many bytes of each pack belong to the topic.
 * spare_tiers() exempts the packs that a tiered partition still uses. A listing of the packs then tells their
 * sizes, and judge_pack() chooses those that the topic fills completely. */
#include "bucket/sweep/discard.h"
#include "bucket/format/encoding.h"
#include "bucket/store/jobs.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/kinds/tiers.h"

enum { POINTS_SAMPLED = 16 }; /* the plan reads at most this many restore points */

/* How much of one pack belongs to the topic. Several roots may list the same run, so each root has its own
 * sum, and the sums of different roots are never added. */
struct pack_use {
    uint64_t key;       /* the pack's object_key() */
    int root;           /* the number of the last root that has added to `bytes` */
    int64_t bytes;      /* the topic's runs and their indexes, as that root lists them */
    int64_t most_bytes; /* the highest `bytes` of any root */
    bool is_spared;
};

/* The state of discard_plan(). */
struct planner {
    struct bucket_call *call;
    const struct image *image;
    struct slice name;
    struct arena *arena;
    struct map packs; /* from an object_key() to a struct pack_use */
    int root;         /* the number of the point, draft or catalog that is being read */
    struct discard *result;
};

static struct pack_use *find_pack(const struct planner *p, const struct object_id *id)
{
    const uint64_t key = object_key(id);

    return map_get(&p->packs, slice_of(&key, sizeof(key)));
}

/* Adds a run of the topic to the sum of the run's pack. */
static bool count_run(void *planner, const struct run *run)
{
    struct planner *p = planner;
    struct pack_use *use = find_pack(p, &run->index.id);

    if (!use) {
        use = arena_alloc(p->arena, sizeof(*use));
        use->key = object_key(&run->index.id);
        map_put(&p->packs, slice_of(&use->key, sizeof(use->key)), use);
    }
    if (use->root != p->root)
        use->bytes = 0;
    use->bytes += (int64_t)run->bytes + run->index.len;
    use->root = p->root;
    use->most_bytes = max(use->most_bytes, use->bytes);
    return true;
}

static bool spare_run(void *planner, const struct run *run)
{
    struct pack_use *use = find_pack(planner, &run->index.id);

    if (use)
        use->is_spared = true;
    return true;
}

/* Calls visit() for all runs of a catalog, which counts as a root of its own. */
static enum err walk_catalog(struct planner *p, const struct object_ref *ref, run_fn visit)
{
    struct tier_catalog catalog;
    struct arena a;

    p->root++;
    arena_init(&a, p->call->heap, SIZE_MAX);
    enum err err = tier_catalog_read(p->call, ref, &a, &catalog);
    if (!err)
        err = tier_catalog_walk(p->call, &catalog, 0, visit, p);
    arena_drop(&a);
    return err;
}

static enum err unless_lost(enum err err)
{
    return object_is_lost(err) ? E_OK : err;
}

/* Counts the backed-up and the tiered runs of the chosen partitions of a point or a draft. A lost page or
 * catalog is skipped, which only means that fewer packs are removed. */
static enum err count_partitions(struct planner *p, const struct restore_point *root, const int *chosen,
                                 int n)
{
    struct point_choice choice;
    struct runs runs = {0};
    enum err err = E_OK;
    struct arena a;

    p->root++;
    arena_init(&a, p->call->heap, SIZE_MAX);
    point_choice_init(&choice, p->call, root, chosen, n);
    for (int i = 0; i < choice.pages.n && !err; i++) {
        runs.n = 0;
        err = unless_lost(page_read(p->call, choice.pages.v[i], &a, &runs));
        each (run, runs)
            if (point_choice_find(&choice, run))
                count_run(p, run);
    }
    for (int i = 0; i < n && !err; i++) {
        const struct object_ref *catalog = &root->partitions.v[chosen[i]].catalog;

        if (catalog->id.kind)
            err = unless_lost(walk_catalog(p, catalog, count_run));
    }
    point_choice_drop(&choice);
    arena_drop(&a);
    return err;
}

/* Returns true if the records of the topic with this id are to be discarded. `names` is the metadata of a
 * restore point, or NULL, and gives the name of a topic that is deleted by now. A deleted topic that `names`
 * lacks too exists only in a draft. Nobody can restore such a topic, so it is discarded whatever its name
 * was. */
static bool is_discarded(const struct planner *p, const struct image *names, struct uuid id)
{
    const struct image_topic *topic = image_topic_by_id(p->image, id);

    if (!topic && names)
        topic = image_topic_by_id(names, id);
    return !topic || slice_eq(topic->name, p->name);
}

/* Counts the topic's runs in the point or draft `id`. The topics' names come from the snapshot of the point
 * `point_id`. For a point, that is the point itself. For a draft, it is the newest point, or NULL if there is
 * none. */
static enum err count_root(struct planner *p, const struct object_id *id, const struct object_id *point_id)
{
    struct restore_point root;
    struct image *names = NULL;
    VECTOR(int) chosen = {0};
    struct free_list fl;
    struct arena a;

    arena_init(&a, p->call->heap, SIZE_MAX);
    free_list_init(&fl, p->call->heap);
    enum err err = point_read(p->call, id, &a, &root);
    if (!err)
        err = point_read_receipt(p->call, &a, &root);
    if (!err && point_id) {
        struct restore_point point;

        err = point_read(p->call, point_id, &a, &point);
        if (!err)
            err = bucket_snapshot_read(p->call, &point.snapshot, &fl, &names);
    }
    for (int i = 0; i < root.partitions.n && !err; i++)
        if (is_discarded(p, names, root.partitions.v[i].topic))
            *vector_add(&a, &chosen) = i;
    if (chosen.n > 0)
        err = count_partitions(p, &root, chosen.v, chosen.n);
    if (names)
        image_unref(names, &fl);
    free_list_drain(&fl);
    arena_drop(&a);
    return unless_lost(err);
}

/* Counts the topic's runs in the newest draft, and in some restore points that are evenly spread up to the
 * last point that has the topic. */
static enum err count_roots(struct planner *p)
{
    struct point_ids drafts;
    struct point_ids points;
    struct topic_search found;
    enum err err = drafts_list(p->call, p->arena, &drafts);

    if (err)
        return err;
    err = points_list(p->call, p->arena, &points);
    if (err)
        return err;
    err = points_find_topic(p->call, &points, p->name, &found);
    if (err)
        return err;

    /* The draft counts only if it is newer than all points. An older draft may have a topic that the newest
     * point lacks, but that the points in between can restore. is_discarded() would discard that topic
     * too. */
    if (drafts.n > 0) {
        const struct object_id *draft = &drafts.v[drafts.n - 1];
        const struct object_id *newest = points.n > 0 ? &points.v[points.n - 1] : NULL;

        if (!newest || point_ids_compare(draft, newest) > 0)
            err = count_root(p, draft, newest);
    }

    const int last = found.newest >= 0 ? found.newest : found.n_unknown - 1;
    const int stride = last / POINTS_SAMPLED + 1;
    for (int at = last; at >= 0 && !err; at -= stride)
        err = count_root(p, &points.v[at], &points.v[at]);
    return err;
}

/* Exempts the packs that the cluster's tiered partitions use. Here even a lost object ends the plan, because
 * a catalog that can't be read may need one of the packs. */
static enum err spare_tiers(struct planner *p)
{
    struct image_tiers all = image_tiers_all(p->image);
    struct object_ref ref;
    enum err err = E_OK;

    for (const struct image_tier *t; !err && (t = image_tiers_next(&all));)
        if (object_ref_decode(t->catalog, &ref) && ref.id.kind)
            err = walk_catalog(p, &ref, spare_run);
    return err;
}

/* Spares the tiered records of a topic that can still be undeleted, or else the topic would come back without
 * them. */
static enum err spare_deleted_tier(void *planner, const struct image_deleted_topic *topic,
                                   struct slice catalog)
{
    struct planner *p = planner;
    struct object_ref ref;

    if (slice_eq(topic->name, p->name))
        return bucket_fail(
            p->call, E_BUSY,
            "the deleted topic %.*s can still be undeleted, which needs its tiered records; give "
            "that up first with `weir topics purge %.*s`",
            STR(topic->name), STR(topic->name));
    if (!object_ref_decode(catalog, &ref) || !ref.id.kind)
        return E_OK;
    return unless_lost(walk_catalog(p, &ref, spare_run));
}

/* Chooses a listed pack for removal if the topic's runs and the header make up the pack's whole size. */
static bool judge_pack(void *planner, const char *name, int64_t size)
{
    struct planner *p = planner;
    struct object_id id;

    if (!object_name_parse(name, &id))
        return true;
    struct pack_use *use = find_pack(p, &id);
    if (!use || use->is_spared)
        return true;
    use->is_spared = true; /* a listing may repeat a name, and the pack must count only once */
    if (OBJECT_HEADER_BYTES + use->most_bytes == size) {
        *vector_add(p->arena, &p->result->packs) = id;
        p->result->bytes += size;
    } else {
        p->result->shared_bytes += use->most_bytes;
    }
    return true;
}

enum err discard_plan(struct bucket_call *c, const struct image *image, struct slice name, struct arena *a,
                      struct discard *out)
{
    struct planner p = {.call = c, .image = image, .name = name, .arena = a, .result = out};
    uint64_t seed;

    *out = (struct discard){0};
    io_random(bucket_io(c->bucket), &seed, sizeof(seed));
    map_init(&p.packs, c->heap, seed);
    enum err err = count_roots(&p);
    if (!err)
        err = spare_tiers(&p);
    if (!err)
        err = deleted_topics_visit_catalogs(image, c->heap, spare_deleted_tier, &p);
    if (!err)
        err = bucket_list(c, object_folder(OBJECT_PACK), judge_pack, &p);
    map_drop(&p.packs);
    return err;
}

static enum err remove_pack(struct bucket_call *c, void *discard, int i)
{
    const struct discard *d = discard;
    char name[BUCKET_NAME_MAX];

    return bucket_remove(c, object_name(&d->packs.v[i], name));
}

enum err discard_run(struct bucket_call *c, const struct discard *d)
{
    return bucket_for_each(c, d->packs.n, remove_pack, (void *)d);
}
