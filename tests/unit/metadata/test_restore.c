/* The controller's part of `weir restore`. */
#include "meta_world.h"
#include "proto/restore_codes.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/RestoreMetadata.h"

/* Counts the topics that are created until the memory is full. */
static int fill(struct ctl_world *w, bool restores)
{
    for (int n = 0;; n++) {
        const char *name = arena_printf(&w->arena, "t%d-%d", restores, n);
        struct RestoreMetadataRequest_Topic topic = {
            .name = SLICE(name), .num_partitions = 1, .replication_factor = 1};
        const struct RestoreMetadataRequest in = {
            .point = SLICE("p"), .action = RESTORE_CREATE, .topics = {&topic, 1}};
        const struct CreateTopicsRequest plain = create_one(w, name, 1, 1);
        struct RestoreMetadataResponse out = {0};

        CHECK(n < 10000);
        if (restores)
            ctl_world_call(w, decide_restore, &in, &out, 0);
        if (restores ? out.topics.v[0].refusal.p != NULL : created(w, &plain)->error_code)
            return n;
    }
}

/* The old cluster may have been fuller than one user can make it. But the limit holds. */
TEST(restore, topics_may_use_the_reserved_memory)
{
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    w.rules.memory_max = 1 << 20;
    CHECK(fill(&w, false) > 0);
    CHECK(fill(&w, true) > 0);
    ctl_world_stop(&w);
}
