/* Tests what a consumer is told about damage. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/repair/repair.h"
#include "tests/unit/log/manifest_world.h"

static void damage_the_last_offset(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, 10);
    const int64_t last = log_end(w->log) - 1;
    struct serving_loop owner = {.image = &(struct image){0}};
    struct partitions all = {.owner = &owner};
    struct partition p = {.all = &all, .log = w->log, .rep = {.role = ROLE_LEADER, .hw = last}};

    log_note_damage(w->log, (struct offset_range){last, last + 1});
    CHECK_EQ(partition_error_for_consumer(&p, E_CORRUPT_MESSAGE), E_KAFKA_STORAGE_ERROR);
    p.rep.hw++;
    CHECK_EQ(partition_error_for_consumer(&p, E_CORRUPT_MESSAGE), E_CORRUPT_MESSAGE);
}

/* Damage that no replica can repair reaches the application only if it is committed. */
TEST(consumer_errors, uncommitted_damage_is_retried)
{
    run_variants(damage_the_last_offset, 1);
}
