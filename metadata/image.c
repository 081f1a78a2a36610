/* Creates, shares and frees images. The files in kinds/ handle their contents. */
#include "metadata/image.h"
#include "base/check.h"
#include "metadata/kinds/kinds.h"

const struct image_kind *const IMAGE_KINDS[IMAGE_MAPS] = {
#define KIND(name, map) &name##_kind,
#include "metadata/kinds/kinds.def"
};

struct image *image_new(struct free_list *fl)
{
    struct image *i = heap_alloc(fl->heap, sizeof(*i));

    i->refs = 1;
    i->offset = -1;
    for (int m = 0; m < IMAGE_MAPS; m++)
        i->maps[m].kind = &IMAGE_KINDS[m]->map;
    return i;
}

struct image *image_ref(struct image *i)
{
    ASSERT(i->sealed && i->refs > 0);
    i->refs++;
    return i;
}

/* Releases the image's maps, and the image from before its open transaction. */
static void content_drop(struct image *i, struct free_list *fl)
{
    for (int m = 0; m < IMAGE_MAPS; m++)
        pmap_drop(&i->maps[m], fl);
    if (i->before)
        image_unref(i->before, fl);
}

/* Overwrites `i` with a draft that shares all maps with `base`. What `i` has held before isn't released. */
static void content_share(struct image *i, const struct image *base)
{
    *i = *base;
    i->refs = 1;
    i->sealed = false;
    for (int m = 0; m < IMAGE_MAPS; m++)
        i->maps[m] = pmap_ref(&base->maps[m]);
    if (base->before)
        i->before = image_ref(base->before);
}

void image_unref(struct image *i, struct free_list *fl)
{
    ASSERT(i->refs > 0);
    if (--i->refs > 0)
        return;
    content_drop(i, fl);
    heap_free(fl->heap, i);
}

struct image *image_draft(const struct image *base, struct free_list *fl)
{
    struct image *i = heap_alloc(fl->heap, sizeof(*i));

    ASSERT(base->sealed);
    content_share(i, base);
    return i;
}

void image_roll_back(struct image *draft, const struct image *base, struct free_list *fl)
{
    /* The old contents are released last, because they may hold the only reference to `base`. */
    struct image was = *draft;

    ASSERT(!draft->sealed && draft->refs == 1);
    content_share(draft, base);
    draft->offset = was.offset;
    draft->epoch = was.epoch;
    draft->append_ms = was.append_ms;
    draft->opening = was.opening;
    content_drop(&was, fl);
}

void image_seal(struct image *draft)
{
    draft->sealed = true;
}
