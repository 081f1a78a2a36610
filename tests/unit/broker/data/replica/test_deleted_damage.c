/* Tests segments that are damaged only among records that DeleteRecords has deleted, on whole nodes. */
#include "base/compression/codec.h"
#include "proto/bigend.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define SEGMENT(digit) "/data/0/t-0/0000000000000000000" #digit ".log"
enum { WAIT_MS = 20000, SEGMENT_BYTES = 4096 };

static bool is_verified(struct three_nodes *w, int i)
{
    const struct ScrubResponse *out = three_nodes_request(w, i, wire_in(&w->requests[i], API_Scrub));

    return out->unverified_replicas == 0;
}

/* t-0 has one segment with four batches, of which the first two are deleted. All nodes are stopped. Returns the size of a batch. */
static int64_t delete_half_and_stop(struct three_nodes *w)
{
    struct uuid topic;

    three_nodes_init(w, 1);
    topic = three_nodes_topic(w, 1, N, "message.timestamp.type", "LogAppendTime");
    for (int i = 0; i < 4; i++)
        three_nodes_produce(w, 0, topic, 0, 1);
    three_nodes_run(w, 1000);
    CHECK_EQ(three_nodes_delete_records(w, 0, 2), 0);
    for (int i = 0; i < N; i++)
        weir_node_stop(w->v[i]);
    for (int i = 0; i < N; i++)
        CHECK(sim_run(w->sim, weir_node_over, w->v[i], 3 * WAIT_MS * NS_PER_MS));
    return three_nodes_replica_size(w, 0, 0) / 4;
}

/* The last batch gets another timestamp and a fitting CRC, so only the segment's checksum shows the change. */
static void replace_last_batch(struct three_nodes *w, int i, int64_t batch_size)
{
    enum { CRC_AT = BATCH_CRC_FROM - 4, FIRST_TIMESTAMP_END = 35 };
    uint8_t bytes[SEGMENT_BYTES], *batch = bytes + 3 * batch_size;
    size_t len;

    CHECK_OK(sim_file_read(w->sim, i + 1, SEGMENT(0), 0, bytes, sizeof(bytes), &len));
    batch[FIRST_TIMESTAMP_END - 1] ^= 1;
    put_be32(batch + CRC_AT, crc32c(0, batch + BATCH_CRC_FROM, (size_t)batch_size - BATCH_CRC_FROM));
    CHECK_OK(sim_file_put(w->sim, i + 1, SEGMENT(0), bytes, len));
}

static void start_all_and_scrub(struct three_nodes *w, int scrubbed)
{
    struct ScrubRequest *in;
    const struct ScrubResponse *out;

    for (int i = 0; i < N; i++)
        weir_node_start(w->v[i]);
    three_nodes_run(w, WAIT_MS);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_dial, w));
    three_nodes_run(w, 1000);
    in = wire_in(&w->requests[scrubbed], API_Scrub);
    *in = (struct ScrubRequest){.action = SCRUB_START, .topic = SLICE("t")};
    out = three_nodes_request(w, scrubbed, in);
    CHECK_EQ(out->error_code, 0);
    three_nodes_run(w, WAIT_MS);
}

/* The node that has the wrong batch: the scrubbed follower itself, or the leader, from which the follower would copy first. */
static const int wrong_nodes[] = {1, 0};

/* A segment that is damaged among its deleted records can't match its checksum. A wrong batch in the segment is replaced all the same. */
TEST_EACH(deleted_damage, hides_no_wrong_batch, wrong_nodes)
{
    struct three_nodes w;
    const int64_t size = delete_half_and_stop(&w);
    uint8_t right[SEGMENT_BYTES], copied[SEGMENT_BYTES];
    size_t len;

    for (int i = *row; i <= 1; i++)
        CHECK_OK(sim_file_flip(w.sim, i + 1, SEGMENT(0), size - 2, 1));
    replace_last_batch(&w, *row, size);
    start_all_and_scrub(&w, 1);
    CHECK_OK(sim_file_read(w.sim, 3, SEGMENT(0), 2 * size, right, sizeof(right), &len));
    for (int i = *row; i <= 1; i++) {
        CHECK(is_verified(&w, i));
        CHECK_OK(sim_file_read(w.sim, i + 1, SEGMENT(2), 0, copied, sizeof(copied), &len));
        CHECK((int64_t)len == 2 * size && memcmp(right, copied, len) == 0);
    }
    three_nodes_drop(&w);
}

/* If all replicas are damaged among their deleted records, none has a better log. They keep their other records, and need no operator. */
TEST(deleted_damage, on_all_replicas_costs_no_record)
{
    struct three_nodes w;
    const int64_t size = delete_half_and_stop(&w);

    for (int i = 0; i < N; i++)
        CHECK_OK(sim_file_flip(w.sim, i + 1, SEGMENT(0), size - 2, 1));
    start_all_and_scrub(&w, 1);
    for (int i = 0; i < N; i++) {
        CHECK(is_verified(&w, i));
        CHECK_EQ(three_nodes_log_count(&w, i, TR_log_first_segment_unconfirmed), 1);
        CHECK_EQ(three_nodes_log_count(&w, i, TR_log_damaged), 0);
        CHECK(three_nodes_replica_size(&w, i, 0) == 4 * size ||
              sim_file_size(w.sim, i + 1, SEGMENT(2)) == 2 * size);
    }
    three_nodes_drop(&w);
}
