#include "broker/services/telemetry/payload.h"
#include "tests/check.h"
#include "tests/wire/otlp.h"
#include <limits.h>
#include <math.h>

struct payload_world {
    struct heap *heap;
    struct arena arena;
    struct bytes bytes;
    struct slice prefix;
    size_t bytes_max;
    struct samples samples;
};

static void world_init(struct payload_world *w)
{
    *w = (struct payload_world){.heap = heap_new(true), .prefix = SLICE("*"), .bytes_max = 1 << 20};
    arena_init(&w->arena, w->heap, SIZE_MAX);
    bytes_init(&w->bytes, w->heap);
}

static enum err decode(struct payload_world *w, enum codec codec)
{
    struct payload p = {.codec = codec, .bytes_max = w->bytes_max, .requested = {.v = &w->prefix, .n = 1}};
    struct codec_cache *codecs = codec_cache_new(w->heap);
    struct bytes compressed;
    enum err err;

    bytes_init(&compressed, w->heap);
    codec_compress(codecs, codec, INT_MIN, bytes_slice(&w->bytes), &compressed);
    p.bytes = bytes_slice(&compressed);
    err = payload_decode(&p, codecs, &w->arena, &w->samples);
    codec_cache_drop(codecs);
    return err;
}

static const struct {
    struct otlp_metric metric;
    const char *name, *labels;
} NAMES[] = {
    {{"org.apache.kafka.producer.x.total", .kind = OTLP_DELTA}, "producer_x_total", ""},
    {{"x", .kind = OTLP_CUMULATIVE}, "x_total", ""},
    {{"x.total", .kind = OTLP_GAUGE}, "x_total_value", ""},
    {{"total", .kind = OTLP_GAUGE}, "total_value", ""},
    {{"up 1\nweir_heap_bytes", .kind = OTLP_GAUGE}, "up_1_weir_heap_bytes", ""},
    {{"x", .attributes = {"z", "1", "node.id", "2"}, .group_id = "g"},
     "x",
     ",group_id=\"g\",node_id=\"2\",z=\"1\""},
    {{"x", .attributes = {"a.b", "1", "a-b", "2", "empty", ""}}, "x", ",a_b=\"1\""},
    {{"x", .attributes = {"user", "admin", "..name..", "up", "1", "a", "", "a"}}, "x", ""},
    {{"x", .attributes = {"client.instance.id", "a", "job", "weir"}}, "x", ""},
    {{"x", .attributes = {"a", "\"}\n\\\xff"}}, "x", ",a=\"\\\"}\\n\\\\\\\\xff\""},
};

/* Whatever a client sends, names and labels are valid, tell the type, and can't pass for the broker's or another client's. */
TEST_EACH(telemetry_payload, names_and_labels_are_safe, NAMES)
{
    struct payload_world w;

    world_init(&w);
    otlp_add(&w.bytes, &row->metric);
    CHECK_OK(decode(&w, CODEC_NONE));
    CHECK_EQ(w.samples.n, 1);
    CHECK_STR(arena_str(&w.arena, w.samples.v[0].name), arena_printf(&w.arena, "kafka_client_%s", row->name));
    CHECK_STR(arena_str(&w.arena, w.samples.v[0].labels), row->labels);
    CHECK_EQ(w.samples.v[0].is_delta, row->metric.kind == OTLP_DELTA);
    heap_drop(w.heap);
}

/* Points that can't be shown are counted, and the rest of the payload is kept. An average of nothing is no loss, and isn't counted. */
TEST(telemetry_payload, unusable_points_are_dropped_and_counted)
{
    char text[SAMPLE_TEXT_MAX + 2] = "";
    const struct otlp_metric metrics[] = {{"not.requested", .value = 1},
                                          {"a", .kind = OTLP_HISTOGRAM},
                                          {"a", OTLP_DELTA, .value = -1},
                                          {text, .value = 1},
                                          {"a", .attributes = {text, "v"}},
                                          {"a", .attributes = {"k", text}},
                                          {"a", .value = NAN},
                                          {"a", .value = 7}};
    struct payload_world w;

    world_init(&w);
    w.prefix = SLICE("a");
    memset(text, 'a', sizeof(text) - 1);
    for (size_t i = 0; i < sizeof(metrics) / sizeof(metrics[0]); i++)
        otlp_add(&w.bytes, &metrics[i]);
    CHECK_OK(decode(&w, CODEC_NONE));
    CHECK(w.samples.n == 1 && w.samples.v[0].value == 7 && w.samples.dropped == 6);
    heap_drop(w.heap);
}

/* A payload gives at most POINTS_MAX samples. */
TEST(telemetry_payload, points_are_limited)
{
    struct payload_world w;

    world_init(&w);
    for (int i = 0; i < POINTS_MAX + 5; i++)
        otlp_add(&w.bytes, &(struct otlp_metric){.name = "x"});
    CHECK_OK(decode(&w, CODEC_NONE));
    CHECK(w.samples.n == POINTS_MAX && w.samples.dropped == 5);
    heap_drop(w.heap);
}

/* With each codec, the limit applies to the decompressed bytes. */
TEST(telemetry_payload, decompressed_size_is_limited)
{
    struct payload_world w;

    world_init(&w);
    for (int i = 0; i < 100; i++)
        otlp_add(&w.bytes, &(struct otlp_metric){.name = "x"});
    for (enum codec codec = CODEC_NONE; codec <= CODEC_ZSTD; codec++) {
        w.bytes_max = w.bytes.len;
        CHECK_OK(decode(&w, codec));
        CHECK_EQ(w.samples.n, 100);
        w.bytes_max--;
        CHECK_EQ(decode(&w, codec), E_TELEMETRY_TOO_LARGE);
    }
    heap_drop(w.heap);
}

/* An attribute of arrays within arrays isn't followed, so its depth doesn't matter. */
TEST(telemetry_payload, nesting_is_skipped)
{
    static const int fields[] = {2, 1, 1, 1}; /* value, attribute, resource, resource's metrics */
    struct payload_world w;

    world_init(&w);
    for (int i = 0; i < 20001; i++)
        otlp_wrap(&w.bytes, 0, i % 2 ? 1 : 5);
    for (int i = 0; i < 4; i++)
        otlp_wrap(&w.bytes, 0, fields[i]);
    CHECK_OK(decode(&w, CODEC_NONE));
    heap_drop(w.heap);
}

/* Empty messages take two bytes each, and far more memory. Such a payload is refused, wherever the decoder's memory runs out. */
TEST(telemetry_payload, memory_for_decoding_is_limited)
{
    struct payload_world w;
    enum err err = E_OK;

    world_init(&w);
    for (int n = 0; n < 400; n++) {
        w.bytes.len = 0;
        for (int i = 0; i < n; i++)
            otlp_wrap(&w.bytes, w.bytes.len, 1);
        for (int i = 0; i < 3; i++)
            otlp_add(&w.bytes, &(struct otlp_metric){"x", .attributes = {"a", "b"}, .group_id = "g"});
        err = decode(&w, CODEC_NONE);
        CHECK_EQ(w.samples.n, err ? 0 : 3);
    }
    CHECK_EQ(err, E_INVALID_RECORD);
    heap_drop(w.heap);
}
