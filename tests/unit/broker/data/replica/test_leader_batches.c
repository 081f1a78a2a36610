/* Tests of what a follower takes from its leader's response. */
#include "broker/data/replica/leader_batches.h"
#include "proto/bigend.h"
#include "tests/check.h"

enum { BATCHES = 3 };

struct response {
    int32_t last_epoch; /* of the follower, whose log ends at offset 10. The leader has epoch 5 */
    int64_t hw;
    int64_t base[BATCHES]; /* of batches with one offset */
    int32_t epoch[BATCHES];
    size_t n_taken;
};

static const struct response responses[] = {
    {5, 10, {10, 11, 12}, {5, 5, 5}, 3},  {5, 10, {11, 12, 13}, {5, 5, 5}, 0},
    {5, 10, {10, 11, 13}, {5, 5, 5}, 2},  {5, 10, {10, 11, 12}, {5, 4, 5}, 1},
    {5, 10, {10, 11, 12}, {-1, 5, 5}, 0}, {5, 99, {20, 30, 40}, {5, 5, 5}, 3},
    {2, 10, {20, 30, 31}, {2, 3, 5}, 3},  {2, 99, {10, 11, 12}, {2, 6, 6}, 1},
    {2, 99, {10, 11, 12}, {1, 2, 2}, 0}};

/* At the tail a follower takes only the next offset in the leader's epoch. Elsewhere it takes gaps, and epochs that rise up to the leader's. */
TEST_EACH(leader_batches, follower_stops_before_an_impossible_batch, responses)
{
    const struct follower_position at = {
        .end = 10, .last_epoch = row->last_epoch, .leader_epoch = 5, .leader_hw = row->hw};
    uint8_t heads[BATCHES][BATCH_HEAD] = {0};

    for (int i = 0; i < BATCHES; i++) {
        put_be64(heads[i], (uint64_t)row->base[i]);
        put_be32(heads[i] + 8, BATCH_HEAD - BATCH_PREFIX);
        put_be32(heads[i] + BATCH_PREFIX, (uint32_t)row->epoch[i]);
        heads[i][BATCH_MAGIC_AT] = 2;
    }
    CHECK_EQ(batches_from_leader(slice_of(heads, sizeof(heads)), &at).len, row->n_taken * BATCH_HEAD);
}
