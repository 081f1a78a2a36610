/* What a broker tells `weir cost` about the time for which nobody has read a topic. The command advises deleting such topics. */
#include "base/text/text.h"
#include "proto/schema/NodeLoad.h"
#include "tests/unit/broker/services/share/share_world.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { QUIET_MS = 20000 };

/* A broker that reports nothing about the topic t vouches for its whole uptime. */
static int64_t unread_ms(const struct NodeLoadResponse *out)
{
    each (row, out->costs)
        if (row->is_topic && slice_is(row->name, "t") && row->unread_ms >= 0)
            return row->unread_ms;
    return out->uptime_ms;
}

/* A share group reads a topic even while the topic gets no new records, as a consumer does. */
TEST(unread_topics, a_share_group_that_waits_for_records_is_a_reader)
{
    enum { MEMBER = 1 };
    struct share_world w = share_world_new(1, NULL, 0);

    CHECK_STR(share_fetch_next(&w, MEMBER), "");
    node_run(w.node, QUIET_MS);
    CHECK_STR(share_fetch_next(&w, MEMBER), "");
    struct NodeLoadRequest *in = node_in(w.node, 0, API_NodeLoad);

    in->with_cost = true;
    CHECK(unread_ms(node_request(w.node, 0, -1, in)) < QUIET_MS);
    node_world_drop(w.node);
}

static int64_t ask_for_unread_ms(struct three_nodes *w, int i)
{
    struct NodeLoadRequest *in = wire_in(&w->requests[i], API_NodeLoad);

    in->with_cost = true;
    return unread_ms(three_nodes_request(w, i, in));
}

/* A broker vouches for a topic only since it got its replica. The broker that had the replica before may have served readers, and be gone. */
TEST(unread_topics, a_new_replica_vouches_for_no_earlier_time)
{
    struct three_nodes w;

    three_nodes_init(&w, 1);
    three_nodes_produce(&w, 0, three_nodes_topic(&w, 1, 2, "min.insync.replicas", "1"), 0, 1);
    three_nodes_run(&w, QUIET_MS);
    CHECK_EQ(three_nodes_reassign(&w, 0, (struct ids){.v = (int32_t[]){2, 3}, .n = 2}), 0);
    three_nodes_wait_reassigned(&w, 0);
    CHECK(ask_for_unread_ms(&w, 1) >= QUIET_MS);
    CHECK(ask_for_unread_ms(&w, 2) < QUIET_MS);
    three_nodes_drop(&w);
}
