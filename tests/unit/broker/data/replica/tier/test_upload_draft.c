/* The next catalog of a partition. */
#include "broker/data/replica/tier/upload_draft.h"
#include "tests/check.h"

/* Among very many producers it keeps the latest, and the first, whose transaction is open. */
TEST(upload_draft, producers_are_limited)
{
    enum { PRODUCERS = 3 * CATALOG_PRODUCERS_MAX };
    struct heap *heap = heap_new(false);
    struct bytes batches = {.heap = heap};
    struct batch_spec spec;
    struct tier_draft d;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.value = SLICE("v")};
    spec.n = 1;
    spec.base_sequence = spec.producer_epoch = 0;
    for (int i = 0; i < PRODUCERS; i++) {
        spec.base_offset = spec.producer_id = i;
        spec.attributes = i == 0 ? BATCH_TRANSACTIONAL : 0;
        batch_build(NULL, &spec, &batches);
    }
    tier_draft_init(&d, heap, 1, &(struct image_tier){0}, &(struct outcomes){0});
    tier_draft_begin_run(&d);
    tier_draft_add(&d, bytes_slice(&batches));
    CHECK(d.producers.n < PRODUCERS / 2);
    CHECK(producers_get(&d.producers, 0) && producers_get(&d.producers, PRODUCERS - 1000));
    tier_draft_drop(&d);
    bytes_drop(&batches);
    heap_drop(heap);
}

/* A batch that the catalog has counted already begins no transaction again. No marker would ever end that transaction. */
TEST(upload_draft, an_old_batch_opens_no_transaction)
{
    struct heap *heap = heap_new(false);
    struct bytes batch = {.heap = heap};
    struct batch_spec spec;
    struct tier_draft d;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.value = SLICE("v")};
    spec.n = 1;
    spec.base_sequence = spec.producer_id = spec.producer_epoch = 0;
    spec.attributes = BATCH_TRANSACTIONAL;
    batch_build(NULL, &spec, &batch);
    tier_draft_init(&d, heap, 1, &(struct image_tier){0}, &(struct outcomes){0});
    producers_advance(&d.producers,
                      2); /* as after a rewind, when the catalog's producers are ahead of its records */
    tier_draft_begin_run(&d);
    tier_draft_add(&d, bytes_slice(&batch));
    CHECK_EQ(d.producers.open_n, 0);
    tier_draft_drop(&d);
    bytes_drop(&batch);
    heap_drop(heap);
}
