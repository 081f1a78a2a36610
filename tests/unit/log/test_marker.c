/* Tests of encoding and decoding transaction markers. */
#include "log/producers/marker.h"
#include "proto/bigend.h"
#include "tests/check.h"

static const int64_t NOW = 1700000000123;

/* What Kafka 4.3.1 writes for producer 4711, epoch 3, coordinator epoch 7. */
static const struct {
    bool commit;
    const char *hex;
} golden[] = {
    {true, "000000000000000000000042ffffffff02ed0e0fdf0030000000000000018bcfe5687b0000018bcfe5687b"
           "00000000000012670003ffffffff000000012000000008000000010c00000000000700"},
    {false, "000000000000000000000042ffffffff021930d9970030000000000000018bcfe5687b0000018bcfe5687b"
            "00000000000012670003ffffffff000000012000000008000000000c00000000000700"},
};

static struct marker marker_of(bool commit)
{
    return (struct marker){
        .producer_id = 4711, .producer_epoch = 3, .coordinator_epoch = 7, .commit = commit};
}

/* A transaction marker is encoded exactly as Kafka encodes it, and decodes to the same values. */
TEST(marker, is_written_as_kafka_does)
{
    struct heap *h = heap_new(true);
    struct marker m, back;
    struct batch_view v;
    struct bytes b;
    char hex[256];

    bytes_init(&b, h);
    for (int i = 0; i < 2; i++) {
        m = marker_of(golden[i].commit);
        b.len = 0;
        marker_build(&m, NOW, &b);
        CHECK(2 * b.len < sizeof(hex));
        for (size_t at = 0; at < b.len; at++)
            snprintf(hex + 2 * at, 3, "%02x", b.p[at]);
        CHECK_STR(hex, golden[i].hex);
        CHECK_OK(batch_view(bytes_slice(&b), &v));
        CHECK(marker_read(&v, &back));
        CHECK_EQ(back.producer_id, 4711);
        CHECK_EQ(back.producer_epoch, 3);
        CHECK_EQ(back.coordinator_epoch, 7);
        CHECK_EQ(back.commit, golden[i].commit);
    }
    bytes_drop(&b);
    heap_drop(h);
}

/* marker_read() rejects control batches of other types, such as those of the metadata quorum. */
TEST(marker, other_control_batches_are_not_markers)
{
    struct heap *h = heap_new(true);
    struct marker m = marker_of(true);
    struct batch_view v;
    struct bytes b;

    bytes_init(&b, h);
    marker_build(&m, NOW, &b);
    put_be16(b.p + BATCH_HEAD + 7, 2); /* control type 2: leader change */
    CHECK_OK(batch_view(bytes_slice(&b), &v));
    CHECK(!marker_read(&v, &m));
    bytes_drop(&b);
    heap_drop(h);
}
