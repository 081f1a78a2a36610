/* The decisions of `weir cost`, for six brokers in three zones that have run for a month. */
#include "tests/check.h"
#include "tools/health/cost_advice.h"

enum { BROKERS = 6, GB = 1000 * 1000 * 1000 };
#define HOUR_MS (INT64_C(3600) * 1000)
#define DAY_MS  (24 * HOUR_MS)

/* One topic with two partitions of 1 GB: one on the brokers 0 to 2, and one on the brokers 3 to 5. */
struct cost_world {
    struct heap *heap;
    struct arena arena;
    struct view_broker brokers[BROKERS];
    struct view_replica replicas[2][3];
    struct view_partition partitions[2];
    struct cost_row row;
    struct cost_facts facts;
};

static void world_init(struct cost_world *w)
{
    static const char *const zones[] = {"a", "b", "c"};

    *w = (struct cost_world){.heap = heap_new(false),
                             .row = {.name = SLICE("t"), .known_ms = -1, .unread_ms = -1}};
    arena_init(&w->arena, w->heap, SIZE_MAX);
    w->facts = (struct cost_facts){
        .arena = &w->arena,
        .prices = {-1, -1, -1},
        .unread_after_ms = 7 * DAY_MS,
        .view = {
            .brokers = w->brokers, .n_brokers = BROKERS, .partitions = w->partitions, .n_partitions = 2}};
    for (int i = 0; i < BROKERS; i++) {
        w->brokers[i] = (struct view_broker){.id = i, .rack = SLICE(zones[i % 3])};
        w->replicas[i / 3][i % 3] = (struct view_replica){.broker = i, .size = GB};
        *vector_add(&w->arena, &w->facts.brokers) = (struct cost_broker){i, DAY_MS, 30 * DAY_MS};
    }
    for (int i = 0; i < 2; i++)
        w->partitions[i] =
            (struct view_partition){.topic = w->row.name, .id = i, .v = w->replicas[i], .n = 3};
}

/* Returns the topic, with Kafka's default settings. One user causes all its traffic. */
static struct cost_topic *sum_up(struct cost_world *w)
{
    struct map rows;

    map_init(&rows, w->heap, 1);
    cost_sum_add(&rows, &w->arena, &w->row);
    cost_facts_sum_up(&w->facts, &rows, &rows);
    map_drop(&rows);
    struct cost_topic *topic = w->facts.topics.v;

    topic->has_settings = topic->keeps_codec = true;
    topic->retention_ms = 7 * DAY_MS;
    topic->retention_bytes = -1;
    return topic;
}

/* Returns what the advice of that kind saves, or zeros if there is no such advice. */
static struct bill advise_and_drop(struct cost_world *w, const char *kind)
{
    const struct cost_advice_list list = cost_advise(&w->facts, "");
    struct bill saves = {0};

    each (advice, list)
        if (strcmp(advice->kind, kind) == 0)
            saves = advice->saves;
    arena_drop(&w->arena);
    heap_drop(w->heap);
    return saves;
}

static const struct {
    const char *story;
    bool is_unread;
    int restarted; /* as bits of the brokers that have run for an hour */
    int64_t known_ms, unread_ms;
    bool is_compacted;
} READERS[] = {
    {"no read was seen", true, 0, -1, -1, false},
    {"it was read eight days ago", true, 0, 30 * DAY_MS, 8 * DAY_MS, false},
    {"it was read six days ago", false, 0, 30 * DAY_MS, 6 * DAY_MS, false},
    {"it was created yesterday", false, 0, DAY_MS, -1, false},
    {"a broker of the first partition has restarted", false, 1, -1, -1, false},
    {"a broker of the second partition has restarted", false, 1 << 5, -1, -1, false},
    {"it may be an application's state", false, 0, -1, -1, true},
};

/* A topic is called unread only after brokers have watched all its replicas for the whole time. */
TEST_EACH(cost_advice, unread_needs_a_week_of_evidence, READERS)
{
    struct cost_world w;

    world_init(&w);
    w.row.known_ms = row->known_ms;
    w.row.unread_ms = row->unread_ms;
    each (broker, w.facts.brokers)
        if (row->restarted & 1 << broker->id)
            broker->uptime_ms = HOUR_MS;
    sum_up(&w)->is_compacted = row->is_compacted;
    CHECK(advise_and_drop(&w, "unread").disk == (row->is_unread ? 6.0 * GB : 0));
}

static const struct {
    int replicas;
    double share_saved;
} REPLICAS[] = {{1, 0}, {2, 0.5}, {3, 1}};

/* A consumer can read in its own zone only if it is redirected, and that zone has a replica. */
TEST_EACH(cost_advice, zones_save_only_where_replicas_are, REPLICAS)
{
    struct cost_world w;

    world_init(&w);
    w.partitions[0].n = w.partitions[1].n = row->replicas;
    w.row.rates[cost_index(FLOW_CONSUMERS, ZONE_OTHER)] = 1500;
    w.row.rates[cost_index(FLOW_MOVABLE, ZONE_OTHER)] = 1000;
    (void)sum_up(&w);
    CHECK(advise_and_drop(&w, "zones").traffic == row->share_saved * 1000 * COST_MONTH_S);
}

static const struct {
    int64_t retention_ms, retention_bytes;
    double disk_saved;
} RETENTIONS[] = {{DAY_MS, -1, 4.5 * GB}, {-1, -1, 0}, {DAY_MS, GB, 0}};

/* Compression on the leader leaves the producers' bytes as they are, and frees disks only if records expire by age. */
TEST_EACH(cost_advice, compression_promises_only_what_the_leader_can_save, RETENTIONS)
{
    struct cost_world w;

    world_init(&w);
    w.row.rates[cost_index(FLOW_PRODUCERS, ZONE_OTHER)] = 100;
    w.row.rates[cost_index(FLOW_REPLICATION, ZONE_OTHER)] = 200;
    w.row.rates[cost_index(FLOW_CONSUMERS, ZONE_OTHER)] = 400;
    struct cost_topic *topic = sum_up(&w);

    topic->retention_ms = row->retention_ms;
    topic->retention_bytes = row->retention_bytes;
    topic->sample_bytes = 1000;
    topic->sample_compressed = 250;
    const struct bill saves = advise_and_drop(&w, "compression");

    CHECK(saves.traffic == 450.0 * COST_MONTH_S);
    CHECK(saves.disk == row->disk_saved);
}

static const struct {
    struct bill prices;
    bool is_advised;
} PRICES[] = {{{-1, 0.08, 0.023}, true},
              {{-1, 0.01, 0.05}, false},
              {{0.02, 0.01, 0.05}, false},
              {{-1, -1, 0.05}, true}};

/* Tiering isn't advised if the bucket is known to cost more than the disks that it frees. */
TEST_EACH(cost_advice, no_advice_loses_money, PRICES)
{
    struct cost_world w;

    world_init(&w);
    w.facts.prices = row->prices;
    cost_add_old_segments(sum_up(&w), &w.partitions[0], 0.5);
    CHECK_EQ(advise_and_drop(&w, "tiering").disk > 0, row->is_advised);
}

static const struct {
    bool has_bucket, allows_tiers;
} CLUSTERS[] = {{false, false}, {false, true}, {true, false}, {true, true}};

/* The advice to tier a topic asks only for what the cluster lacks. */
TEST_EACH(cost_advice, tiering_names_what_is_missing, CLUSTERS)
{
    struct cost_world w;

    world_init(&w);
    w.facts.has_bucket = row->has_bucket;
    w.facts.allows_tiers = row->allows_tiers;
    w.row.unread_ms = 0;
    cost_add_old_segments(sum_up(&w), &w.partitions[0], 0.5);
    const char *text = cost_advise(&w.facts, "").v[0].text;

    CHECK_EQ(!strstr(text, "bucket.url"), row->has_bucket);
    CHECK_EQ(!strstr(text, "weir.version"), row->allows_tiers);
    (void)advise_and_drop(&w, "tiering");
}
