/* A destroyed header hides the batches behind it, which may be the last copy. The checkpoint still leads to some of them. */
#include "log/read.h"
#include "tests/unit/log/manifest_world.h"

enum { LOSES_MANIFEST = 1, IS_KILLED = 2, LOSES_LAST_HEADER = 4, VARIANTS = 8 };
enum { CHECKPOINTED = 4, LENGTH_AT = 8 };

static void check_readable_from(struct log_world *w, int first)
{
    const struct log_limits limits = {.up_to = w->base[w->n], .min_one = true};
    struct log_range range;

    CHECK_EQ(log_end(w->log), w->base[w->n]);
    for (int i = first; i < w->n; i++) {
        CHECK_OK(world_read(w->log, w->base[i], &limits, &range));
        CHECK_EQ(range.base_offset, w->base[i]);
        log_range_drop(&range);
    }
}

static void destroy_a_header(struct run *r, struct log_world *w)
{
    w->config.segment_bytes = w->config.index_interval_bytes = 1 << 20;
    run_checkpoint_at(r, CHECKPOINTED);
    if (r->variant & IS_KILLED) {
        run_append_until(r, CHECKPOINTED + 2);
        world_drop(w);
    } else {
        CHECK_OK(world_stop(w));
    }
    if (r->variant & LOSES_MANIFEST)
        CHECK_OK(manifest_remove_before(w->io, DIR, INT64_MAX));
    run_flip(r, r->variant & LOSES_LAST_HEADER ? CHECKPOINTED - 1 : 1, LENGTH_AT, 0x40);
    CHECK_OK(world_start(w, w->io));
    for (int starts = 0; starts < 2; starts++) {
        check_readable_from(w, r->variant & LOSES_LAST_HEADER ? CHECKPOINTED : CHECKPOINTED - 1);
        CHECK_OK(world_checkpoint(w));
        world_kill_and_start(w);
    }
}

TEST(hidden_batches, the_checkpoint_leads_past_a_destroyed_header)
{
    run_variants(destroy_a_header, VARIANTS);
}

static void put_the_checkpoint_back(struct run *r, struct log_world *w)
{
    static const char point[] = "0\n1\nevents 0 1\n";

    w->config.segment_bytes = w->config.index_interval_bytes = 1 << 20;
    run_append_until(r, CHECKPOINTED);
    CHECK_OK(world_stop(w));
    CHECK_OK(manifest_remove_before(w->io, DIR, INT64_MAX));
    CHECK_OK(sim_file_remove(r->sim, 1, WORLD_DIR "/" MANIFEST_CHECKPOINT));
    CHECK_OK(sim_file_put(r->sim, 1, WORLD_DIR "/" CHECKPOINT_RECOVERY, point, strlen(point)));
    run_flip(r, 0, LENGTH_AT, 0x40);
    CHECK_OK(world_start(w, w->io));
    CHECK_EQ(log_end(w->log), 1);
    CHECK(world_has_set_aside(w, SET_ASIDE_UNCONFIRMED));
}

TEST(hidden_batches, the_rest_is_set_aside_even_after_a_clean_stop)
{
    run_variants(put_the_checkpoint_back, 1);
}
