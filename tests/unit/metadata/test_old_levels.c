/* The controller writes only what Kafka replays at the cluster's metadata.version. */
#include "tests/unit/metadata/meta_world.h"

/* Writes a record that needs 4.0-IV1, without looking at metadata.version. */
static void decide_carelessly(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    ctl_emit(o, RECORD_CLEAR_ELR, false)->clear_elr.topic_name = SLICE("");
}

TEST(old_levels, a_record_above_the_metadata_version_is_not_written)
{
    struct ctl_world w;
    struct ctl_call call;

    ctl_world_start_empty(&w);
    ctl_world_call(&w, decide_bootstrap, &(struct bootstrap){.features.metadata = METADATA_VERSION_ELR - 1},
                   NULL, 0);
    ctl_world_submit(&w, &call, decide_carelessly, NULL, NULL, 0);
    ctl_world_turns(&w);
    CHECK(call.done && call.err == E_UNSUPPORTED_VERSION && w.n_proposed == 0);
    ctl_world_stop(&w);
}

static void decide_begin(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    ctl_emit(o, RECORD_BEGIN_TRANSACTION, false)->begin_transaction.name = SLICE("left open");
}

/* No record follows an abort in its batch, because Kafka's brokers would then apply the aborted records. */
TEST(old_levels, an_abort_ends_its_batch)
{
    struct ctl_world w;
    struct ctl_call first, second;

    ctl_world_start(&w);
    ctl_world_submit(&w, &first, decide_begin, NULL, NULL, 0);
    (void)ctl_decide_waiting(w.c, 0);
    ctl_world_submit(&w, &second, decide_carelessly, NULL, NULL, 0);
    ctl_world_turns(&w);
    CHECK(w.n_proposed == 3 && w.proposed[1]->base_offset == w.proposed[1]->last_offset);
    ctl_world_settle(&w);
    ctl_world_stop(&w);
}
