/* Limits on the memory and time that a client's batches cost a log after they are appended. */
#include "log/log_internal.h"
#include "tests/unit/log/log_world.h"

static struct log_world world;

static void in_world(void (*fn)(struct loop *loop, void *arg))
{
    struct sim *s = sim_new(1);

    world = (struct log_world){.io = sim_node(s, 1)};
    log_config_init(&world.config);
    CHECK(sim_call(s, world.io, LOOP_DISK, fn, &world));
    sim_drop(s);
}

static void append(struct log_world *w, int64_t producer_id, int64_t timestamp)
{
    struct batch_record record = {.timestamp = timestamp, .value = SLICE("v")};
    struct batch_spec spec;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.producer_id = producer_id;
    spec.producer_epoch = 0;
    spec.base_sequence = 0;
    spec.v = &record;
    spec.n = 1;
    bytes_init(&batch, io_heap(w->io));
    batch_build(NULL, &spec, &batch);
    CHECK_OK(
        log_append(w->log, &(struct log_append){.bytes = bytes_slice(&batch), .origin = LOG_FROM_CLIENT}));
    bytes_drop(&batch);
}

static void invent_producers(struct loop *loop, void *arg)
{
    struct log_world *w = arg;

    (void)loop;
    CHECK_OK(world_start(w, w->io));
    w->env->config.producers_bytes_max = 300 * sizeof(struct producer);
    for (int id = 0; id < 2000; id++) {
        append(w, id, 2000 - id);
        CHECK(w->log->producers.room < 330);
        CHECK(producers_get(&w->log->producers, id > 20 ? id - 20 : 0));
    }
    CHECK_OK(world_stop(w));
}

/* The logs of a loop keep their producers within a limit, by forgetting those that wrote longest ago. */
TEST(log_limits, invented_producers_take_limited_memory)
{
    in_world(invent_producers);
}

/* One partition has a limited number of producers, also when it is recovered, and keeps those with an open transaction. */
TEST(log_limits, a_partition_has_limited_producers)
{
    struct heap *h = heap_new(true);
    struct producers p;

    producers_init(&p, h, 1);
    for (int64_t id = 0; id < 2 * PRODUCERS_MAX; id++)
        producers_apply(
            &p, &(struct producer_batch){
                    .producer_id = id, .base_offset = id, .last_offset = id, .transactional = id == 0});
    CHECK(p.room <= PRODUCERS_MAX * 3 / 2);
    CHECK(producers_get(&p, 0) && !producers_get(&p, 1) && producers_get(&p, 2 * PRODUCERS_MAX - 1));
    heap_drop(h);
}

static void search_in_steps(struct loop *loop, void *arg)
{
    enum { LARGEST = 3000, BATCHES = 70000 };
    struct log_world *w = arg;
    struct log_search s = {.largest = true, .up_to = BATCHES - 1, .short_on = loop};
    enum err err;
    int steps = 1;

    CHECK_OK(world_start(w, w->io));
    for (int i = 0; i < BATCHES; i++)
        append(w, -1, i == LARGEST ? 7 : i == BATCHES - 1 ? 9 : 5);
    while ((err = log_search(w->log, &s)) == E_BUSY) {
        steps++;
        if (s.batch.file)
            CHECK_OK(log_search_batch(&s, io_heap(w->io), w->codecs));
    }
    CHECK_OK(err);
    CHECK(steps > 2 && s.found.offset == LARGEST && s.found.timestamp == 7);
    CHECK_OK(world_stop(w));
}

/* A search that must read the headers of a whole segment goes in steps. */
TEST(log_limits, a_long_search_goes_in_steps)
{
    in_world(search_in_steps);
}
