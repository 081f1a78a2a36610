/* Freeing a log's space needs no space. */
#include "log/damage/scrub.h"
#include "tests/check.h"
#include "tests/unit/log/manifest_world.h"

static void empty_on_full_disk(struct run *r, struct log_world *w)
{
    int64_t end;
    int removed;

    w->idempotent = true;
    run_append_until(r, BATCHES);
    end = log_end(w->log);
    sim_disk_limit(r->sim, 1, 0);
    if (r->variant == 0)
        w->config.retention_bytes = 0;
    else
        CHECK_OK(log_start_set(w->log, end, end));
    CHECK_OK(log_apply_retention(w->log, WORLD_T0, end, &removed));
    CHECK_EQ(log_size(w->log), 0);
    sim_disk_limit(r->sim, 1, -1);
    world_kill_and_start(w);
    CHECK(log_start(w->log) == end && log_end(w->log) == end && log_damage(w->log)->n == 0);
}

/* Retention and DeleteRecords also remove the active segment without a free byte, and the log keeps its end offset. */
TEST(freeing_space, the_active_segment_goes_too)
{
    run_variants(empty_on_full_disk, 2);
}

static void delete_without_room_for_a_name(struct run *r, struct log_world *w)
{
    run_checkpoint_at(r, BATCHES);
    CHECK_OK(log_release_files(w->log));
    sim_fail_at(r->sim, 1, 1, SIM_FULL);
    CHECK_OK(log_delete(w->log, WORLD_T0));
    w->log = NULL;
    CHECK_EQ(sim_file_size(r->sim, 1, run_path_of(r, 0, ".log")), -1);
}

/* A log is deleted even if the full disk at first refuses to rename its directory. */
TEST(freeing_space, a_deletion_needs_no_room_for_a_name)
{
    run_variants(delete_without_room_for_a_name, 1);
}

static void lose_records_around_a_gap(struct run *r, struct log_world *w)
{
    int64_t end;

    run_append_until(r, BATCHES);
    end = log_end(w->log);
    CHECK_OK(log_skip_to(w->log, end + 10, WORLD_T0));
    CHECK_OK(log_skip_to(w->log, end + 20, WORLD_T0));
    log_note_damage(w->log, (struct offset_range){end + 10, end + 12});
    log_note_damage(w->log, (struct offset_range){1, end});
    CHECK(range_is_empty(log_missing_start(w->log)));
    log_note_damage(w->log, (struct offset_range){0, 1});
    CHECK_EQ(log_missing_start(w->log).end, end + 12);
}

/* A missing start reaches across offsets that never had a batch, but never across a readable one. */
TEST(freeing_space, a_missing_start_ends_at_the_first_readable_batch)
{
    run_variants(lose_records_around_a_gap, 1);
}
