#include "bucket/sweep/inspection.h"
#include "metadata/kinds/tiers.h"

/* Audits one restore point or draft, and adds what it has lost to `out`. The point's own object may be what
 * is lost. */
static enum err inspect_point(const struct inspection *inspection, const struct object_id *id,
                              struct arena *a, struct backup_damage *out)
{
    struct restore_point point;
    struct arena scratch;
    struct audit audit = {0};

    if (!id->kind)
        return E_OK;
    arena_init(&scratch, inspection->call->heap, SIZE_MAX);
    enum err err = point_read(inspection->call, id, &scratch, &point);
    if (object_is_lost(err))
        memcpy(audit.why, inspection->call->why, sizeof(audit.why));
    else if (!err)
        err = audit_point(inspection->call, inspection->listed, &point, NULL, 0, &scratch, &audit);
    if (audit.why[0]) {
        damage_add_point(out, a, &point, &audit);
        if (object_id_eq(id, &inspection->last_usable))
            out->point = point_number(id);
    }
    arena_drop(&scratch);
    return object_is_lost(err) ? E_OK : err;
}

/* Audits the tiered partitions that the metadata names. They are put into a made-up restore point that has
 * only tiered records, so that audit_point() can do the work. */
static enum err inspect_tiers(const struct inspection *inspection, struct arena *a, struct backup_damage *out)
{
    struct image_tiers all = image_tiers_all(inspection->image);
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
    const enum err err = audit_point(inspection->call, inspection->listed, &tiers, NULL, 0, a, &audit);
    if (err)
        return err;
    for (int i = 0; i < tiers.partitions.n; i++) {
        const struct point_partition *p = &tiers.partitions.v[i];
        const struct lost_offsets *lost = &audit.partitions[i].tiered;

        if (range_is_lost(lost))
            *vector_add(a, &out->tiers) = (struct lost_tier){p->topic, p->index, lost->end};
    }
    if (audit.why[0])
        out->why = arena_copy(a, SLICE(audit.why));
    return E_OK;
}

enum err inspect_roots(const struct inspection *inspection, struct arena *a, struct backup_damage *out)
{
    enum err err = inspect_tiers(inspection, a, out);

    if (!err)
        err = inspect_point(inspection, &inspection->last_usable, a, out);
    if (!err && !object_id_eq(&inspection->newest, &inspection->last_usable))
        err = inspect_point(inspection, &inspection->newest, a, out);
    if (!err)
        err = inspect_point(inspection, &inspection->without_receipt, a, out);
    if (!err)
        err = inspect_point(inspection, &inspection->draft, a, out);
    return err;
}
