/* The stamps in batches of the metadata. */
#include "quorum/stamp.h"
#include "tests/unit/quorum/quorum_world.h"

/* The stamps of a log and of a snapshot have their golden values, and leave the CRC valid. */
TEST(stamp, the_format_stays)
{
    struct heap *h = heap_new(false);
    struct batch_view v;
    struct bytes batch;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    bytes_init(&batch, h);
    barrier_write_batch(&(struct batch_place){.base_offset = 7, .epoch = 3}, 1, &(struct voters){0}, &a,
                        &batch);
    stamp_log_batches(bytes_slice(&batch), "ours");
    CHECK_OK(batch_view(bytes_slice(&batch), &v));
    CHECK_EQ(v.base_sequence, 0x69e2351d);
    stamp_snapshot_batches(bytes_slice(&batch), "ours", (struct snapshot_id){100, 5}, 61);
    CHECK_OK(batch_view(bytes_slice(&batch), &v));
    CHECK_EQ(v.base_sequence, 0x4a3cd645);
    CHECK(batch_crc_ok(&v));
    bytes_drop(&batch);
    arena_drop(&a);
    heap_drop(h);
}
