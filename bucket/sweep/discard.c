#include "bucket/sweep/discard.h"
#include "bucket/format/encoding.h"
#include "bucket/store/jobs.h"
#include "metadata/kinds/tiers.h"

enum { POINTS_SAMPLED = 16 };

struct pack_use {
    uint64_t key;
    int root;           /* the last one that has added to `bytes` */
    int64_t bytes;      /* of the topic's runs and their indexes, by that root */
    int64_t most_bytes; /* by any one root */
    bool is_spared;
};

struct planner {
    struct bucket_call *call;
    const struct image *image;
    struct slice name;
    struct arena *arena;
    struct map packs; /* struct pack_use, by key */
    int root;         /* counts the points, drafts and catalogs that were read */
    struct discard *result;
};

static struct pack_use *find_pack(const struct planner *p, const struct object_id *id)
{
    const uint64_t key = object_key(id);

    return map_get(&p->packs, slice_of(&key, sizeof(key)));
}

static bool count_run(void *planner, const struct run *run)
{
    struct planner *p = planner;
    struct pack_use *use = find_pack(p, &run->index.id);

    if (!use) {
        use = arena_alloc(p->arena, sizeof(*use));
        use->key = object_key(&run->index.id);
        map_put(&p->packs, slice_of(&use->key, sizeof(use->key)), use);
    }
    use->bytes = (use->root == p->root ? use->bytes : 0) + run->bytes + run->index.len;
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

static enum err walk_catalog(struct planner *p, const struct object_ref *ref, run_fn visit)
{
    struct tier_catalog catalog;
    struct arena a;

    p->root++;
    arena_init(&a, p->call->heap, SIZE_MAX);
    const enum err err =
        tier_catalog_read(p->call, ref, &a, &catalog) ?: tier_catalog_walk(p->call, &catalog, 0, visit, p);
    arena_drop(&a);
    return err;
}

static enum err unless_lost(enum err err)
{
    return object_is_lost(err) ? E_OK : err;
}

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
    for (int i = 0; i < choice.pages.n && !err; i++, runs.n = 0) {
        err = unless_lost(page_read(p->call, choice.pages.v[i], &a, &runs));
        each (run, runs)
            if (point_choice_find(&choice, run))
                count_run(p, run);
    }
    for (int i = 0; i < n && !err; i++)
        if (root->partitions.v[chosen[i]].catalog.id.kind)
            err = unless_lost(walk_catalog(p, &root->partitions.v[chosen[i]].catalog, count_run));
    point_choice_drop(&choice);
    arena_drop(&a);
    return err;
}

/* `names` is the metadata of a point. A deleted topic that it doesn't know is only in a draft, from which
 * nobody can restore it. */
static bool is_discarded(const struct planner *p, const struct image *names, struct uuid topic)
{
    const struct image_topic *now = image_topic_by_id(p->image, topic);
    const struct image_topic *t = now ?: names ? image_topic_by_id(names, topic) : NULL;

    return !t || slice_eq(t->name, p->name);
}

/* For a draft, `point_id` is the newest point, or NULL. The draft must be newer than that point: an older
 * draft may have a topic that the newest point lacks, and that the points in between can restore. */
static enum err count_root(struct planner *p, const struct object_id *id, const struct object_id *point_id)
{
    struct restore_point root, point;
    struct image *names = NULL;
    VECTOR(int) chosen = {0};
    struct free_list fl;
    struct arena a;

    arena_init(&a, p->call->heap, SIZE_MAX);
    free_list_init(&fl, p->call->heap);
    enum err err = point_read(p->call, id, &a, &root) ?: point_read_receipt(p->call, &a, &root);
    if (!err && point_id)
        err = point_read(p->call, point_id, &a, &point)
                  ?: bucket_snapshot_read(p->call, &point.snapshot, &fl, &names);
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

static enum err count_roots(struct planner *p)
{
    struct point_ids points, drafts;
    struct topic_search found;
    enum err err;

    if ((err = drafts_list(p->call, p->arena, &drafts)) || (err = points_list(p->call, p->arena, &points)) ||
        (err = points_find_topic(p->call, &points, p->name, &found)))
        return err;
    const struct object_id *newest = points.n > 0 ? &points.v[points.n - 1] : NULL;
    if (drafts.n > 0 && (!newest || point_ids_compare(&drafts.v[drafts.n - 1], newest) > 0))
        err = count_root(p, &drafts.v[drafts.n - 1], newest);
    const int last = found.newest >= 0 ? found.newest : found.n_unknown - 1;
    for (int at = last; at >= 0 && !err; at -= last / POINTS_SAMPLED + 1)
        err = count_root(p, &points.v[at], &points.v[at]);
    return err;
}

/* Any error ends the plan, because a catalog that can't be read may need one of the packs. */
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

static bool judge_pack(void *planner, const char *name, int64_t size)
{
    struct planner *p = planner;
    struct object_id id;
    struct pack_use *use = object_name_parse(name, &id) ? find_pack(p, &id) : NULL;

    if (!use || use->is_spared)
        return true;
    use->is_spared = true; /* a name may come twice */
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
    const enum err err = count_roots(&p) ?: spare_tiers(&p) ?: bucket_list(c, object_folder(OBJECT_PACK), judge_pack, &p);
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
