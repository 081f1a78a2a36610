/* The format of the messages between voters, proto/quorum.proto: its bytes, its limits, and voters of a later version. */
#include "base/trace.h"
#include "newer.pb-c.h"
#include "quorum/messages.h"
#include "tests/unit/quorum/voters_world.h"

#define BYTES(text)                                                                                          \
    {                                                                                                        \
        (uint8_t *)(text), sizeof(text) - 1                                                                  \
    }
#define HEADER "\x08\x09\x10\x02\x18\x03" /* epoch 9, sender 2, receiver 3 */

static ProtobufCBinaryData two_entries[] = {{2, (uint8_t *)"xy"}, {1, (uint8_t *)"z"}};

/* Written by hand from the rules of protobuf. Released versions send these bytes, so a row never changes. */
static const struct {
    Quorum__Message message;
    struct slice bytes;
} golden[] = {
    {MESSAGE_APPEND(.previous_index = 300, .previous_epoch = 8, .commit_index = 7, .round = 6, .n_entries = 2,
                    .entries = two_entries),
     BYTES(HEADER "\x22\x10\x08\xac\x02\x10\x08\x18\x07\x20\x06\x2a\x02xy\x2a\x01z")},
    {MESSAGE_APPEND(), BYTES(HEADER "\x22\x00")},
    {MESSAGE_APPEND_RESULT(.last_index = 5, .rejected_index = 6, .round = 7, .on_reserve = true),
     BYTES(HEADER "\x2a\x08\x08\x05\x10\x06\x18\x07\x20\x01")},
    {MESSAGE_VOTE(.last_index = 5, .last_epoch = 4, .pre_vote = true),
     BYTES(HEADER "\x32\x06\x08\x05\x10\x04\x18\x01")},
    {MESSAGE_VOTE(.disrupt_leader = true), BYTES(HEADER "\x32\x02\x20\x01")},
    {MESSAGE_VOTE_RESULT(.granted = true), BYTES(HEADER "\x3a\x02\x08\x01")},
    {MESSAGE_VOTE_RESULT(.pre_vote = true), BYTES(HEADER "\x3a\x02\x10\x01")},
    {MESSAGE_INSTALL_SNAPSHOT(.last_index = 5, .last_epoch = 4, .end_offset = INT64_C(1) << 35),
     BYTES(HEADER "\x42\x0b\x08\x05\x10\x04\x18\x80\x80\x80\x80\x80\x01")},
    {MESSAGE_TIMEOUT_NOW(.last_index = 5, .last_epoch = 4), BYTES(HEADER "\x4a\x04\x08\x05\x10\x04")},
    {MESSAGE_REMOVED(.voters_index = 5), BYTES(HEADER "\x52\x02\x08\x05")},
    {MESSAGE_EMPTY_DISK(.wants_response = true), BYTES(HEADER "\x5a\x02\x08\x01")},
    {MESSAGE_TAKEOVER_STATUS(.end_offset = 5, .last_epoch = 4, .has_voted = true, .voted = 2, .leads = true),
     BYTES(HEADER "\x62\x0a\x08\x05\x10\x04\x18\x01\x20\x02\x28\x01")},
    {MESSAGE_TAKEOVER_STATUS(.blocked = true, .snapshot_source = 2, .snapshot_offset = 3,
                             .snapshot_position = 4),
     BYTES(HEADER "\x62\x08\x30\x01\x38\x02\x40\x03\x48\x04")},
    {MESSAGE_TAKEOVER_LOG(.end_offset = 5, .last_epoch = 4, .batches = {1, (uint8_t *)"z"},
                          .diverging_epoch = 3, .diverging_offset = 2),
     BYTES(HEADER "\x6a\x0b\x08\x05\x10\x04\x1a\x01z\x20\x03\x28\x02")},
    {MESSAGE_TAKEOVER_SNAPSHOT(.end_offset = 5, .last_epoch = 4, .position = 2, .size = 3,
                               .piece = {1, (uint8_t *)"z"}, .ends_takeover = true),
     BYTES(HEADER "\x72\x0d\x08\x05\x10\x04\x18\x02\x20\x03\x2a\x01z\x30\x01")},
};

static bool is_encoded_as(struct heap *h, const Quorum__Message *m, struct slice expected)
{
    struct bytes bytes;

    bytes_init(&bytes, h);
    protobuf_encode(&m->base, &bytes);
    return slice_eq(bytes_slice(&bytes), expected);
}

/* Each kind of Raft message encodes to its golden bytes, which no release may change, and decodes from them without loss. */
TEST_EACH(message_format, each_kind_keeps_its_bytes, golden)
{
    struct heap *h = heap_new(true);
    Quorum__Message m = row->message;
    const Quorum__Message *decoded;
    struct arena a;

    m.epoch = 9;
    m.sender = 2;
    m.receiver = 3;
    CHECK(is_encoded_as(h, &m, row->bytes));
    arena_init(&a, h, SIZE_MAX);
    decoded = message_decode(row->bytes, m.epoch, &a);
    CHECK(decoded && decoded->kind_case == m.kind_case && is_encoded_as(h, decoded, row->bytes));
    heap_drop(h);
}

/* ---- hostile bytes ---- */

enum { FLOOD_BYTES = 1 << 21 };

static const struct {
    struct slice start, field; /* the field is repeated until it fills FLOOD_BYTES */
} floods[] = {
    {BYTES(HEADER "\x22\x80\x80\x80\x01"), BYTES("\x2a\x00")}, /* empty entries in an append */
    {BYTES(HEADER), BYTES("\x78\x01")},                        /* unknown numbers */
    {BYTES(HEADER), BYTES("\x22\x00")},                        /* appends that replace each other */
    {BYTES(HEADER), BYTES("\x7b")},                            /* unknown groups inside each other */
};

/* A message with a million tiny fields is refused before it takes much more memory than its own bytes. */
TEST_EACH(message_format, decoding_takes_bounded_memory, floods)
{
    struct heap *h = heap_new(true);
    struct bytes bytes;
    struct arena a;

    bytes_init(&bytes, h);
    bytes_add(&bytes, row->start.p, row->start.len);
    for (size_t len = 0; len < FLOOD_BYTES; len += row->field.len)
        bytes_add(&bytes, row->field.p, row->field.len);
    arena_init(&a, h, SIZE_MAX);
    CHECK(message_decode(bytes_slice(&bytes), 9, &a) == NULL);
    CHECK(arena_size(&a) < 2 * FLOOD_BYTES);
    heap_drop(h);
}

/* An unknown field is skipped without being parsed, so messages nested in it can't exhaust the stack. */
TEST(message_format, a_deep_unknown_field_is_skipped)
{
    enum { DEPTH = 200000, LEVEL = 4 /* bytes: the number 15, and a length of three bytes */ };
    static const struct slice heartbeat = BYTES(HEADER "\x22\x00");
    struct heap *h = heap_new(true);
    const Quorum__Message *m;
    struct bytes bytes;
    struct arena a;

    bytes_init(&bytes, h);
    bytes_add(&bytes, heartbeat.p, heartbeat.len);
    for (int len = (DEPTH - 1) * LEVEL; len >= 0; len -= LEVEL)
        bytes_add(&bytes,
                  (uint8_t[]){0x7a, (uint8_t)(len | 0x80), (uint8_t)(len >> 7 | 0x80), (uint8_t)(len >> 14)},
                  LEVEL);
    arena_init(&a, h, SIZE_MAX);
    m = message_decode(bytes_slice(&bytes), 9, &a);
    CHECK(m && m->kind_case == QUORUM__MESSAGE__KIND_APPEND);
    heap_drop(h);
}

/* ---- a voter of a later version ---- */

enum { NEWER = 1 }; /* the node that speaks newer.proto */

static int newer_sent[NEWER__MESSAGE__KIND_EMPTY_DISK + 1],
    newer_received[NEWER__MESSAGE__KIND_EMPTY_DISK + 1]; /* by kind */

/* Node NEWER decodes each message with newer.proto. It adds the new field to each message that it sends, and first sends a message of
 * the new kind. That message has a later epoch, which would start an election if the receiver acted on it. */
static bool speaks_newer(struct vworld *w, int from, int to, struct slice bytes)
{
    Newer__Message *m = protobuf_decode(&newer__message__descriptor, bytes, &w->decoded), new_kind;
    Newer__DiskUsage usage = NEWER__DISK_USAGE__INIT;

    CHECK(m && m->sent_ms == 0);
    newer_received[m->kind_case] += to == NEWER;
    if (from != NEWER)
        return false;
    newer_sent[m->kind_case]++;
    m->sent_ms = INT64_MAX;
    if (m->kind_case == NEWER__MESSAGE__KIND_APPEND)
        m->append->sent_ms = m->sent_ms;
    if (m->kind_case == NEWER__MESSAGE__KIND_APPEND_RESULT)
        m->append_result->sent_ms = m->sent_ms;
    usage.directory = "meta";
    usage.used = 0.5;
    new_kind = *m;
    new_kind.epoch += 5;
    new_kind.kind_case = NEWER__MESSAGE__KIND_DISK_USAGE;
    new_kind.disk_usage = &usage;
    w->loses = NULL;
    vworld_send(w, from, to, &new_kind.base);
    vworld_send(w, from, to, &m->base);
    w->loses = speaks_newer;
    return true;
}

/* A voter that knows one more field and one more kind of message forms a majority with an older voter, as leader and as follower. The
 * older voter ignores what it doesn't know, and finds no message invalid. */
TEST(message_format, a_newer_voter_works_with_an_older_one)
{
    enum { OLDER = 2, SEEDS = 6 };

    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct vworld w;
        int32_t epoch;

        vworld_init(&w, 3, seed);
        w.loses = speaks_newer;
        w.isolated[3] = true; /* so every election and every commit needs both */
        vworld_restart_all(&w);
        epoch = vworld_leader(&w)->epoch;
        vworld_write(&w, 20);
        CHECK_EQ(vworld_leader(&w)->epoch, epoch);
        w.isolated[3] = false;
        vworld_agree(&w);
        CHECK_EQ(trace_count(io_trace(w.nodes[OLDER].io), TR_quorum_message_bad), 0);
        vworld_drop(&w);
    }
    for (int kind = NEWER__MESSAGE__KIND_APPEND; kind <= NEWER__MESSAGE__KIND_VOTE_RESULT; kind++)
        CHECK(newer_sent[kind] > 0 && newer_received[kind] > 0);
}
