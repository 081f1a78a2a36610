#include "log/damage/stretch.h"
#include "proto/bigend.h"
#include "tests/check.h"

static const size_t VALUES[] = {100, 300000, 300000, 3 * STRETCH_BYTES, 100, 100, STRETCH_BYTES};

static struct stretch build_segment(struct bytes *to)
{
    struct stretch all = {manifest_row_empty(0), manifest_row_empty(0)};

    for (size_t i = 0; i < sizeof(VALUES) / sizeof(*VALUES); i++) {
        struct batch_record record = {.value = slice_of(heap_alloc(to->heap, VALUES[i]), VALUES[i])};
        const size_t at = to->len;
        struct batch_spec spec;
        struct batch_view v;

        batch_spec_init(&spec);
        spec.v = &record;
        spec.n = 1;
        batch_build(NULL, &spec, to);
        heap_free(to->heap, record.value.p);
        put_be64(to->p + at, i);
        CHECK_OK(batch_view(slice_of(to->p + at, to->len - at), &v));
        manifest_row_add(&all.after, &v);
    }
    return all;
}

/* Reads it as an export does. */
static bool is_confirmed(struct stretch all, const struct bytes *file)
{
    struct survey survey = {.of = all, .seen = all.before};
    struct stretch part = {.after = all.before};
    bool ok = true;

    while (ok && survey.seen.size < all.after.size)
        ok = survey_add(&survey, file->heap,
                        slice_of(file->p + survey.seen.size,
                                 (size_t)min(all.after.size - survey.seen.size, STRETCH_BYTES)));
    for (int i = 0; ok && i < survey.rows.n; i++) {
        part = (struct stretch){part.after, survey.rows.v[i]};
        CHECK(stretch_is_short(&part));
        ok = stretch_has_batches(
            &part, slice_of(file->p + part.before.size, (size_t)(part.after.size - part.before.size)), 0);
    }
    vector_drop(file->heap, &survey.rows);
    return ok && part.after.size == all.after.size;
}

/* A survey divides batches of any size into short stretches. A wrong byte is noticed, also where no CRC of a batch covers it. */
TEST(stretch, only_the_right_bytes_are_confirmed)
{
    struct heap *heap = heap_new(false);
    struct bytes file = {.heap = heap};
    const struct stretch all = build_segment(&file);

    CHECK(!stretch_is_short(&all) && is_confirmed(all, &file));
    for (size_t at = 0; at <= BATCH_HEAD; at++) {
        file.p[at] ^= 1;
        CHECK(!is_confirmed(all, &file));
        file.p[at] ^= 1;
    }
    bytes_drop(&file);
    heap_drop(heap);
}
