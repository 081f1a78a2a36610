/* The finalized feature levels in an image. Level 0 isn't stored. */
#include "metadata/features.h"
#include "metadata/kinds/kinds.h"
#include "proto/records/FeatureLevelRecord.h"

static struct image_feature *feature_make(struct free_list *fl, const struct FeatureLevelRecord *r)
{
    struct image_feature *f = heap_alloc(fl->heap, sizeof(*f) + r->name.len);
    struct packer p = {.to = (uint8_t *)f, .len = sizeof(*f)};

    f->ref.refs = 1;
    f->level = r->feature_level;
    f->name = pack_slice(&p, r->name);
    return f;
}

static struct slice feature_key(const struct pval *v)
{
    return ((const struct image_feature *)v)->name;
}

static struct meta_record feature_record(const struct pval *v)
{
    const struct image_feature *f = (const struct image_feature *)v;

    return (struct meta_record){.type = RECORD_FEATURE,
                                .feature = {.name = f->name, .feature_level = f->level}};
}

const struct image_kind feature_kind = {.map = {.key = feature_key}, .record = feature_record};

/* ---- reading ---- */

int16_t image_feature_slice(const struct image *i, struct slice name)
{
    const struct image_feature *f = (const struct image_feature *)pmap_get(&i->features, name);

    return f ? f->level : 0;
}

int16_t image_feature(const struct image *i, const char *name)
{
    return image_feature_slice(i, SLICE(name));
}

const struct image_feature *image_unsupported_feature(const struct image *i)
{
    struct image_features w = image_features_all(i);

    for (const struct image_feature *f; (f = image_features_next(&w));) {
        const struct feature_row *row = feature_find(f->name);

        if (!row || f->level < row->min || f->level > row->max)
            return f;
    }
    return NULL;
}

/* ---- records ---- */

const char *refuse_feature(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return r->feature.name.len ? NULL : "a feature has no name";
}

void replay_feature(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    if (r->feature.feature_level)
        pmap_put(&i->features, fl, &feature_make(fl, &r->feature)->ref);
    else
        (void)pmap_remove(&i->features, fl, r->feature.name);
}
