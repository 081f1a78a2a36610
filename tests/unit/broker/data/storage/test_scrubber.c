/* Tests of the search for damage, on a whole node with one serving loop. */
#include "broker/data/storage/store_internal.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tests/unit/broker/support/node_world.h"

#define SEGMENT "/data/0/t-3/00000000000000000000.log"

enum { PARTITIONS = 4, BATCHES = 10, BATCH_BYTES = 50000 };
enum { INTERVAL_MS = 40000 };

/* Starts a node whose partitions have records, and aren't loaded. `set` is another setting. */
static struct node_world *begin(const char *set)
{
    const char *const sets[] = {"num.serving.threads=1", "log.scrub.interval.ms=40000", set};
    struct node_world *w = node_world_new(1, 1, sets, set ? 3 : 2);

    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    for (int i = 0; i < PARTITIONS * BATCHES; i++) {
        struct node_batch b = {.producer_id = -1, .n = 1, .first = i / PARTITIONS, .fill = BATCH_BYTES};

        CHECK_EQ(node_produce(w, "t", i % PARTITIONS, &b)->error_code, 0);
    }
    node_world_stop(w);
    CHECK_EQ(sim_file_size(w->sim, 1, "/data/0/weir-scrub-checkpoint-0"), -1);
    node_world_start(w);
    return w;
}

static struct store *store_of(const struct node_world *w)
{
    return w->whole->node->serving->v[0]->store;
}

static struct scrub_numbers numbers(const struct node_world *w)
{
    return store_scrub_numbers(store_of(w));
}

static int partitions_scrubbed(const struct node_world *w)
{
    return (int)(numbers(w).bytes / (BATCHES * BATCH_BYTES));
}

/* Damage in a partition that nobody reads is found within the interval. */
TEST(scrubber, finds_damage_that_nobody_reads)
{
    struct node_world *w = begin(NULL);

    CHECK_OK(sim_file_flip(w->sim, 1, SEGMENT, 3 * BATCH_BYTES / 2, 1));
    node_run(w, INTERVAL_MS);
    CHECK(ranges_contain(log_damage(store_find(store_of(w), SLICE("t"), 3)->open->log), 1));
    node_world_drop(w);
}

static bool is_damage_known(const struct node_world *w)
{
    const struct open_log *o = store_find(store_of(w), SLICE("t"), 3)->open;

    return o && log_damage(o->log)->n > 0;
}

/* After a crash, damage in the synced part of an active segment is found at once. */
TEST(scrubber, begins_with_the_active_segments_after_a_crash)
{
    struct node_world *w = begin(NULL);

    node_world_crash(w, SIM_PROCESS);
    CHECK_OK(sim_file_flip(w->sim, 1, SEGMENT, 3 * BATCH_BYTES / 2, 1));
    node_world_start(w);
    CHECK_EQ(node_offset(w, "t", 3, -1), BATCHES);
    node_run(w, 500);
    CHECK(is_damage_known(w));
    node_world_drop(w);
}

/* A fetch isn't checked. But if a consumer still asks for the same offset a second later, the damage that stops it is found. */
TEST(scrubber, is_not_needed_for_a_batch_that_is_fetched_again)
{
    struct node_world *w = begin(NULL);

    CHECK_OK(sim_file_flip(w->sim, 1, SEGMENT, 3 * BATCH_BYTES / 2, 1));
    for (int i = 0; i < 2; i++) {
        node_run(w, 1000);
        (void)node_request(w, 0, 12, node_fetch_in(w, 0, "t", 3, 1, 0, 0));
        CHECK_EQ(is_damage_known(w), i == 1);
    }
    node_world_drop(w);
}

/* A start sets off no burst: the logs are read once in each interval, evenly spread. */
TEST(scrubber, spreads_each_pass_over_the_interval)
{
    struct node_world *w = begin(NULL);

    CHECK_EQ(numbers(w).bytes, 0);
    node_run(w, INTERVAL_MS + INTERVAL_MS / PARTITIONS / 2);
    for (int i = 1; i <= PARTITIONS + 1; i++) {
        CHECK_EQ(partitions_scrubbed(w), PARTITIONS + i);
        node_run(w, INTERVAL_MS / PARTITIONS);
    }
    node_world_drop(w);
}

/* A node that is restarted again and again still completes its pass, and then waits for the next one. */
TEST(scrubber, continues_after_a_restart)
{
    struct node_world *w = begin(NULL);
    int scrubbed = 0;

    for (int i = 0; i < PARTITIONS + 1; i++) {
        node_run(w, 2000);
        scrubbed += partitions_scrubbed(w);
        node_world_stop(w);
        node_world_start(w);
    }
    CHECK(scrubbed == PARTITIONS && numbers(w).completed_ms > 0);
    node_world_drop(w);
}

/* The limit on the rate wins over the interval. */
TEST(scrubber, keeps_below_the_rate)
{
    struct node_world *w = begin("log.scrub.io.max.bytes.per.second=10000");

    node_run(w, INTERVAL_MS);
    CHECK(numbers(w).bytes > 0 && numbers(w).bytes <= 10000 * (INTERVAL_MS / 1000) + BATCH_BYTES);
    node_world_drop(w);
}

/* A topic may be deleted in the middle of a pass, which then ends. */
TEST(scrubber, forgets_deleted_partitions)
{
    struct node_world *w = begin("log.scrub.io.max.bytes.per.second=100000");

    node_run(w, 3000);
    CHECK(numbers(w).bytes > 0 && partitions_scrubbed(w) == 0);
    CHECK_EQ(node_delete_topic(w, "t"), 0);
    node_run(w, INTERVAL_MS);
    CHECK(numbers(w).completed_ms > 0 && partitions_scrubbed(w) == 0);
    node_world_drop(w);
}

static const struct ScrubResponse *send_scrub(struct node_world *w, enum scrub_action action)
{
    struct ScrubRequest *in = node_in(w, 0, API_Scrub);

    in->action = (int8_t)action;
    return node_request(w, 0, -1, in);
}

/* A request loads the partitions that it needs. Repeating it adds no work, and it works while the regular pass is turned off. */
TEST(scrubber, repeated_requests_add_no_work)
{
    struct node_world *w = begin("log.scrub.interval.ms=0");
    const struct ScrubResponse *out;

    CHECK_OK(sim_file_flip(w->sim, 1, SEGMENT, 3 * BATCH_BYTES / 2, 1));
    sim_disk_slow(w->sim, 1, "/data/0/t-", 100 * NS_PER_MS, SIM_FOREVER);
    for (int i = 0; i < 10; i++)
        CHECK_EQ(send_scrub(w, SCRUB_START)->partitions_left, PARTITIONS);
    node_run(w, 3 * INTERVAL_MS);
    out = send_scrub(w, SCRUB_STATUS);
    CHECK(out->partitions_left == 0 && partitions_scrubbed(w) == PARTITIONS && out->findings.n == 1);
    CHECK(out->findings.v[0].partition == 3 && out->findings.v[0].outcome == SCRUB_LOST);
    CHECK(out->findings.v[0].first_offset == 1 && out->findings.v[0].last_offset == 1);
    node_world_drop(w);
}

/* The search for missing first segments reads only one batch of an intact log. */
TEST(scrubber, checks_a_start_without_reading_the_log)
{
    struct node_world *w = begin("log.scrub.interval.ms=0");

    CHECK_EQ(send_scrub(w, SCRUB_CHECK_STARTS)->starts_left, PARTITIONS);
    node_run(w, 5000);
    CHECK_EQ(send_scrub(w, SCRUB_STATUS)->starts_left, 0);
    CHECK_EQ(numbers(w).bytes / BATCH_BYTES, PARTITIONS);
    node_world_drop(w);
}

static const struct ScrubResponse *scrub_now(struct node_world *w)
{
    (void)send_scrub(w, SCRUB_START);
    node_run(w, 5000);
    return send_scrub(w, SCRUB_STATUS);
}

/* A bad sector costs only the offsets of its batch, and the directory stays online. */
TEST(scrubber, takes_a_bad_sector_for_damage)
{
    struct node_world *w = begin("log.scrub.interval.ms=0");
    const struct ScrubResponse *out;

    CHECK_OK(sim_file_spoil(w->sim, 1, SEGMENT, 3 * BATCH_BYTES / 2, 1));
    sim_cache_drop(w->sim, 1, "/data/0");
    out = scrub_now(w);
    CHECK(out->offline_log_dirs == 0 && out->findings.n == 1 && out->findings.v[0].outcome == SCRUB_LOST);
    CHECK(out->findings.v[0].first_offset == 1 && out->findings.v[0].last_offset == 1);
    node_world_drop(w);
}

/* Many bad sectors in a row mean that the disk has failed. */
TEST(scrubber, takes_many_bad_sectors_for_a_failed_disk)
{
    struct node_world *w = begin("log.scrub.interval.ms=0");

    (void)scrub_now(w); /* loads the log, so that the scrub is what meets them */
    CHECK_OK(sim_file_spoil(w->sim, 1, SEGMENT, 2 * BATCH_BYTES, 2 * BATCH_BYTES));
    sim_cache_drop(w->sim, 1, "/data/0");
    (void)send_scrub(w, SCRUB_START);
    node_run(w, 5000);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_dir_failed), 1);
    node_world_drop(w);
}

/* A batch that only the page cache still has is written back, so the only replica loses nothing. */
TEST(scrubber, restores_a_batch_from_the_page_cache)
{
    struct node_world *w = begin("log.scrub.interval.ms=0");
    const struct ScrubResponse *out;

    CHECK_OK(sim_file_spoil(w->sim, 1, SEGMENT, 3 * BATCH_BYTES / 2, 1));
    out = scrub_now(w);
    CHECK(out->findings.n == 1 && out->findings.v[0].outcome == SCRUB_REPAIRED);
    sim_cache_drop(w->sim, 1, "/data/0");
    CHECK_EQ(scrub_now(w)->findings.n, 0);
    node_world_drop(w);
}

/* A scrub that reads without a pause doesn't keep retention from deleting segments of the same log. */
TEST(scrubber, gives_way_to_retention)
{
    static const struct node_setting small = {"internal.segment.bytes", "60000"};
    struct node_world *w = begin("log.scrub.io.max.bytes.per.second=9223372036854775807");
    struct ScrubRequest *start;

    CHECK_EQ(node_topic(w, "u", 1, &small, 1), 0);
    for (int i = 0; i < 100; i++)
        CHECK_EQ(node_produce(w, "u", 0, &(struct node_batch){.producer_id = -1, .n = 1, .fill = BATCH_BYTES})
                     ->error_code,
                 0);
    sim_disk_slow(w->sim, 1, "/data/0/u-0", 100 * NS_PER_MS, SIM_FOREVER);
    start = node_in(w, 0, API_Scrub);
    start->action = SCRUB_START;
    start->topic = SLICE("u");
    (void)node_request(w, 0, -1, start);
    (void)node_request(w, 0, -1, WIRE_BUILD(&w->requests[0], DeleteRecords, .topic = "u", .before = 1));
    node_run(w, 3000);
    CHECK_EQ(sim_file_size(w->sim, 1, "/data/0/u-0/00000000000000000000.log"), -1);
    CHECK_EQ(send_scrub(w, SCRUB_STATUS)->partitions_left, 1);
    node_world_drop(w);
}

/* A pass in time keeps its even pace. A late one hurries, but never to more than twice that pace. */
TEST(scrubber, a_late_pass_goes_at_most_twice_as_fast)
{
    struct scrub_pace pace = {
        .interval_ms = 1000000, .time_left_ms = 500000, .bytes = 1000000, .bytes_left = 499000};

    CHECK_EQ((scrub_pause_ns(&pace, 1000) + NS_PER_MS / 2) / NS_PER_MS, 1000);
    pace.time_left_ms = 0;
    CHECK_EQ((scrub_pause_ns(&pace, 1000) + NS_PER_MS / 2) / NS_PER_MS, 500);
}
