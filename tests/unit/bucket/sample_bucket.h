/* A simulated bucket with sample objects, for unit tests and for the fuzzer. */
#pragma once
#include "base/check.h"
#include "bucket/format/encoding.h"
#include "bucket/format/point.h"
#include "bucket/format/snapshot.h"
#include "proto/batch.h"
#include "tests/check.h"
#include "tests/sim/bucket/s3_server.h"

#define CLUSTER "one"
static const struct uuid TOPIC_ID = {{7}};

static struct sample_bucket {
    struct sim *sim;
    struct io *io;
    struct s3_server *server;
    struct config *config;
    struct bucket_call call;
    struct arena arena;
    struct bytes bytes;
    struct free_list free_list;
    struct image *image; /* a draft, which tests change */
    void (*body)(void);
} w;

static inline void run_body(struct loop *loop, void *arg)
{
    const size_t used = heap_used(w.call.heap);

    arena_init(&w.arena, w.call.heap, SIZE_MAX);
    free_list_init(&w.free_list, w.call.heap);
    w.bytes.heap = w.call.heap;
    w.image = image_new(&w.free_list);
    w.image->epoch = 3;
    w.image->offset = 100;
    w.image->opening = (struct epoch_opening){3, 50, 1234};
    w.body();
    image_unref(w.image, &w.free_list);
    free_list_drain(&w.free_list);
    bytes_drop(&w.bytes);
    arena_drop(&w.arena);
    ASSERT(heap_used(w.call.heap) == used);
}

static inline const char *no_variable(void *arg, const char *name)
{
    return NULL;
}

/* Runs `body` where it may wait. It must free what it allocates. */
static inline void with_bucket(void (*body)(void))
{
    static const char *const SETS[] = {S3_SERVER_SETTINGS, "process.roles=broker", "node.id=1",
                                       "controller.listener.names=CONTROLLER",
                                       "controller.quorum.voters=2@localhost:9093"};
    const struct config_load from = {.world = &(struct config_world){.env = no_variable},
                                     .sets = SETS,
                                     .n_sets = sizeof(SETS) / sizeof(*SETS)};

    w = (struct sample_bucket){.sim = sim_new(1), .call.heap = heap_new(true), .body = body};
    w.server = s3_server_new(w.sim);
    w.io = sim_node(w.sim, 1);
    ASSERT(!config_load(w.call.heap, &from, &(struct bytes){.heap = w.call.heap}, &w.config));
    w.call.bucket = bucket_open(w.io, w.config, CLUSTER, w.call.why);
    ASSERT(sim_call(w.sim, w.io, LOOP_DISK, run_body, NULL));
    bucket_close(w.call.bucket);
    sim_drop(w.sim);
    s3_server_drop(w.server);
    heap_drop(w.call.heap);
}

#define BUCKET_TEST(group, name)                                                                             \
    static void name(void);                                                                                  \
    TEST(group, name)                                                                                        \
    {                                                                                                        \
        with_bucket(name);                                                                                   \
    }                                                                                                        \
    static void name(void)

static inline struct object_stamp stamp(void)
{
    return object_stamp_now(w.io, CLUSTER, w.image);
}

static inline const char *key_of(const struct object_id *id)
{
    return arena_printf(&w.arena, CLUSTER "/%s", object_name(id, (char[BUCKET_NAME_MAX]){0}));
}

/* Null: there is no such object. */
static inline struct slice stored(const struct object_id *id)
{
    const struct s3_object *o = s3_server_find(w.server, key_of(id));

    return o ? o->content : SLICE_NULL;
}

/* One record, whose timestamp is its offset. */
static inline struct slice sample_batch(int64_t offset, size_t len)
{
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.base_offset = offset;
    spec.v = &(struct batch_record){.timestamp = offset, .value = slice_of(arena_alloc(&w.arena, len), len)};
    spec.n = 1;
    w.bytes.len = 0;
    batch_build(NULL, &spec, &w.bytes);
    return bytes_slice(&w.bytes);
}

/* A pack with one run of chain 9. */
static inline struct run sample_run(int64_t first, int64_t end, size_t record_len)
{
    struct pack_writer *pack = pack_writer_new(w.call.heap);
    struct runs runs = {0};

    pack_begin_run(pack, TOPIC_ID, 0, 9, first);
    for (int64_t offset = first; offset < end; offset++)
        pack_add_batches(pack, sample_batch(offset, record_len));
    for (int i = 0; i < 2; i++)
        pack_add_aborted(pack, &(struct aborted){5, first, end, end + 1});
    pack_end_run(pack, end);
    ASSERT(!pack_upload(&w.call, pack, stamp(), &w.arena, &runs));
    pack_writer_drop(pack);
    return runs.v[0];
}

/* Offsets 0 and 1 are in a page of the catalog, 2 and 3 in its tail, and 4 and 5 in a page of the point. */
struct sample {
    struct run runs[3];
    struct tier_catalog catalog;
    struct object_ref catalog_ref;
    struct restore_point point; /* not written yet */
};

static inline struct sample sample_objects(void)
{
    struct sample s = {.catalog = {.topic = TOPIC_ID, .end = 4, .producers = SLICE("p")},
                       .point = {.id = point_id_after(w.io, stamp(), NULL), .cluster_id = SLICE(CLUSTER)}};
    struct image *empty = image_new(&w.free_list);

    for (int i = 0; i < 3; i++)
        s.runs[i] = sample_run(2 * i, 2 * i + 2, 1);
    ASSERT(!page_write(&w.call, stamp(), &s.runs[0], 1, vector_add(&w.arena, &s.catalog.pages)));
    *vector_add(&w.arena, &s.catalog.tail) = s.runs[1];
    *vector_add(&w.arena, &s.catalog.epochs) = (struct epoch_row){1, 0};
    ASSERT(!tier_catalog_write(&w.call, stamp(), &w.arena, &s.catalog, &s.catalog_ref));
    ASSERT(!page_write(&w.call, stamp(), &s.runs[2], 1, vector_add(&w.arena, &s.point.pages)));
    *vector_add(&w.arena, &s.point.partitions) = (struct point_partition){
        .topic = TOPIC_ID, .runs_from = 4, .end = 6, .catalog = s.catalog_ref, .chain = 9};
    image_seal(empty);
    ASSERT(!bucket_snapshot_write(&w.call, stamp(), empty, &w.arena, &s.point.snapshot));
    image_unref(empty, &w.free_list);
    return s;
}
