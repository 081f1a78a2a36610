#include "bucket/sweep/inspection.h"
#include "metadata/kinds/tiers.h"

static enum err inspect_point(const struct inspection *x, const struct object_id *id, struct arena *a,
                              struct backup_damage *out)
{
    struct restore_point point;
    struct arena scratch;
    struct audit audit = {0};

    if (!id->kind)
        return E_OK;
    arena_init(&scratch, x->call->heap, SIZE_MAX);
    enum err err = point_read(x->call, id, &scratch, &point);
    if (object_is_lost(err))
        memcpy(audit.why, x->call->why, sizeof(audit.why));
    else if (!err)
        err = audit_point(x->call, x->listed, &point, NULL, 0, &scratch, &audit);
    if (audit.why[0]) {
        damage_add_point(out, a, &point, &audit);
        if (object_id_eq(id, &x->last_complete))
            out->point = point_number(id);
    }
    arena_drop(&scratch);
    return object_is_lost(err) ? E_OK : err;
}

/* The tiers are audited as a point that has nothing else. */
static enum err inspect_tiers(const struct inspection *x, struct arena *a, struct backup_damage *out)
{
    struct image_tiers all = image_tiers_all(x->image);
    struct restore_point tiers = {0};
    struct object_ref catalog;
    struct audit audit;

    for (const struct image_tier *t; (t = image_tiers_next(&all));)
        if (t->start < t->end && object_ref_decode(t->catalog, &catalog) && catalog.id.kind)
            *vector_add(a, &tiers.partitions) = (struct point_partition){.topic = t->topic,
                                                                         .index = t->index,
                                                                         .start = t->start,
                                                                         .runs_from = t->end,
                                                                         .end = t->end,
                                                                         .catalog = catalog};
    const enum err err = audit_point(x->call, x->listed, &tiers, NULL, 0, a, &audit);
    for (int i = 0; i < tiers.partitions.n && !err; i++)
        if (range_is_lost(&audit.partitions[i].tiered))
            *vector_add(a, &out->tiers) = (struct lost_tier){
                tiers.partitions.v[i].topic, tiers.partitions.v[i].index, audit.partitions[i].tiered.end};
    if (!err && audit.why[0])
        out->why = arena_copy(a, SLICE(audit.why));
    return err;
}

enum err inspect_roots(const struct inspection *x, struct arena *a, struct backup_damage *out)
{
    enum err err = inspect_tiers(x, a, out) ?: inspect_point(x, &x->last_complete, a, out);

    if (!err && !object_id_eq(&x->newest, &x->last_complete))
        err = inspect_point(x, &x->newest, a, out);
    return err ?: inspect_point(x, &x->without_receipt, a, out) ?: inspect_point(x, &x->draft, a, out);
}
