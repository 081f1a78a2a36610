#include "proto/bigend.h"
#include "proto/records/OffsetCommit.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/Metadata.h"
#include "tests/check.h"

struct world {
    struct heap *heap;
    struct arena arena;
    struct bytes out;
};

static void world_init(struct world *w)
{
    w->heap = heap_new(true);
    arena_init(&w->arena, w->heap, SIZE_MAX);
    bytes_init(&w->out, w->heap);
}

/* Checks a frame's length prefix, and returns the rest. */
static struct slice unframe(struct slice frame)
{
    CHECK(frame.len >= 4);
    CHECK_EQ(get_be32(frame.p), frame.len - 4);
    return slice_of(frame.p + 4, frame.len - 4);
}

/* A request and its header survive a round trip, in both a flexible and a non-flexible version. */
TEST(proto, request_frames_round_trip)
{
    static const int versions[] = {8, 12};
    struct MetadataRequest req, back;
    struct proto_request r;
    struct world w;

    world_init(&w);
    proto_defaults(&MetadataRequest_type, &req);
    req.topics.n = -1;
    for (int i = 0; i < 2; i++) {
        w.out.len = 0;
        CHECK_OK(
            proto_request_frame(proto_api(API_Metadata), versions[i], 77, SLICE("me"), &req, &w.out, NULL));
        CHECK_OK(proto_request_header(unframe(bytes_slice(&w.out)), &r));
        CHECK(r.api->key == API_Metadata && r.version == versions[i] && r.correlation_id == 77);
        CHECK(slice_eq(r.client_id, SLICE("me")));
        CHECK_OK(proto_request_body(&r, &w.arena, &back));
        CHECK(proto_equal(&MetadataRequest_type, &req, &back));
    }
    heap_drop(w.heap);
}

static enum err decode_group_id(struct world *w, struct slice *id)
{
    struct HeartbeatRequest in = {.group_id = *id, .member_id = SLICE("")};
    struct proto_request r;
    enum err err;

    w->out.len = 0;
    CHECK_OK(proto_request_frame(proto_api(API_Heartbeat), 4, 1, SLICE_NULL, &in, &w->out, NULL));
    CHECK_OK(proto_request_header(unframe(bytes_slice(&w->out)), &r));
    err = proto_request_body(&r, &w->arena, &in);
    *id = in.group_id;
    return err;
}

/* Invalid UTF-8 in a request is replaced as in Kafka. A string that becomes too long to be stored makes the request malformed. */
TEST(proto, strings_of_requests_are_repaired)
{
    uint8_t invalid[INT16_MAX / 3 + 1];
    struct slice id = SLICE("z\xfcrich");
    struct world w;

    world_init(&w);
    CHECK_OK(decode_group_id(&w, &id));
    CHECK(slice_eq(id, SLICE("z\xef\xbf\xbdrich")));
    memset(invalid, 0xff, sizeof(invalid));
    CHECK_OK(decode_group_id(&w, &(struct slice){invalid, sizeof(invalid) - 1}));
    CHECK_EQ(decode_group_id(&w, &(struct slice){invalid, sizeof(invalid)}), E_MALFORMED);
    heap_drop(w.heap);
}

/* For an unsupported version, the correlation id and client id are still decoded, so that the broker can respond. An unknown API key is
 * rejected. */
TEST(proto, header_of_an_unsupported_request_is_decoded)
{
    uint8_t frame[] = {0, 18, 0, 99, 0, 0, 0, 7, 0, 1, 'c', 0, 1, 2, 3};
    struct proto_request r;

    CHECK_EQ(proto_request_header(slice_of(frame, sizeof frame), &r), E_UNSUPPORTED_VERSION);
    CHECK(r.api && r.correlation_id == 7 && slice_eq(r.client_id, SLICE("c")));
    frame[1] = 4; /* LeaderAndIsr, which Kafka 4 removed */
    CHECK_EQ(proto_request_header(slice_of(frame, sizeof frame), &r), E_INVALID_REQUEST);
    CHECK_EQ(proto_request_header(slice_of(frame, 3), &r), E_TRUNCATED);
    frame[1] = 18;
    CHECK_EQ(proto_request_header(slice_of(frame, 9), &r), E_TRUNCATED);
}

/* An ApiVersions response survives a round trip, and uses header version 0 even in a flexible version. */
TEST(proto, response_frames_round_trip)
{
    struct ApiVersionsResponse resp, back;
    struct world w;
    int32_t id;

    world_init(&w);
    proto_defaults(&ApiVersionsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w.arena, ApiVersionsResponse_ApiVersion, resp.api_keys, 3);
    CHECK_OK(proto_response_frame(proto_api(API_ApiVersions), 3, 9, &resp, &w.out, NULL));
    CHECK_OK(proto_response_header(unframe(bytes_slice(&w.out)), &id));
    CHECK_EQ(id, 9);
    CHECK_OK(
        proto_decode(&ApiVersionsResponse_type, 3, slice_of(w.out.p + 8, w.out.len - 8), &w.arena, &back));
    CHECK_OK(
        proto_response_body(proto_api(API_ApiVersions), 3, unframe(bytes_slice(&w.out)), &w.arena, &back));
    CHECK(proto_equal(&ApiVersionsResponse_type, &resp, &back));
    heap_drop(w.heap);
}

/* Reinserts the parts that the encoder left out. PROTO_ELSEWHERE parts are filled with the letter 'e'. */
static struct slice join_parts(struct world *w, struct slice out, const struct proto_cuts *cuts)
{
    struct bytes all;
    size_t at = 0;

    bytes_init(&all, w->heap);
    for (int i = 0; i < cuts->n; i++) {
        const struct proto_cut *c = &cuts->v[i];

        bytes_add(&all, out.p + at, c->at - at);
        at = c->at;
        if (c->records.p == PROTO_ELSEWHERE)
            memset(bytes_more(&all, c->records.len), 'e', c->records.len);
        else
            bytes_add(&all, c->records.p, c->records.len);
    }
    bytes_add(&all, out.p + at, out.len - at);
    return bytes_slice(&all);
}

/* When a Fetch response is encoded, large record data and data still on disk aren't copied into the buffer. Inserting them at the reported
 * positions gives a valid response. */
TEST(proto, large_records_are_not_copied)
{
    struct FetchResponse resp, back;
    struct FetchResponse_FetchableTopicResponse *topic;
    struct proto_cuts cuts;
    struct slice whole;
    uint8_t records[300] = {1};
    struct world w;

    world_init(&w);
    cuts = (struct proto_cuts){.arena = &w.arena};
    proto_defaults(&FetchResponse_type, &resp);
    PROTO_ARRAY_NEW(&w.arena, FetchResponse_FetchableTopicResponse, resp.responses, 1);
    topic = &resp.responses.v[0];
    PROTO_ARRAY_NEW(&w.arena, FetchResponse_PartitionData, topic->partitions, 30);
    topic->partitions.v[0].records = slice_of(records, 300);
    topic->partitions.v[1].records = slice_of(PROTO_ELSEWHERE, 5);
    topic->partitions.v[2].records = slice_of(records, 7);
    for (int i = 3; i < 30; i++)
        topic->partitions.v[i].records = slice_of(PROTO_ELSEWHERE, 0);
    CHECK_OK(proto_response_frame(proto_api(API_Fetch), 13, 1, &resp, &w.out, &cuts));
    CHECK_EQ(cuts.n, 29);
    CHECK_EQ(cuts.len, 305);
    CHECK(cuts.v[0].records.p == records);
    whole = join_parts(&w, bytes_slice(&w.out), &cuts);
    CHECK_OK(proto_response_body(proto_api(API_Fetch), 13, unframe(whole), &w.arena, &back));
    topic = &back.responses.v[0];
    CHECK(slice_eq(topic->partitions.v[0].records, slice_of(records, 300)));
    CHECK(slice_eq(topic->partitions.v[1].records, SLICE("eeeee")));
    CHECK_EQ(topic->partitions.v[2].records.len, 7);
    heap_drop(w.heap);
}

/* A __consumer_offsets record, whose key starts with its type and whose value starts with its version, is unchanged by encoding and
 * decoding. An unknown type gives E_UNSUPPORTED_VERSION. */
TEST(proto, consumer_offsets_record_round_trips)
{
    const struct proto_record *rec = proto_record_find(SLICE("__consumer_offsets"), 1), *found;
    struct OffsetCommitKey key = {.group = SLICE("g"), .topic = SLICE("t"), .partition = 3}, key_back;
    struct OffsetCommitValue value, value_back;
    struct bytes k;
    struct world w;

    world_init(&w);
    bytes_init(&k, w.heap);
    proto_defaults(&OffsetCommitValue_type, &value);
    value.offset = 42;
    CHECK_OK(proto_record_key_write(rec, &key, &k));
    CHECK_OK(proto_record_value_write(rec, 3, &value, &w.out));
    CHECK_EQ(get_be16(k.p), 1);
    CHECK_EQ(get_be16(w.out.p), 3);
    CHECK_OK(proto_record_type(SLICE("__consumer_offsets"), bytes_slice(&k), &found));
    CHECK(found == rec);
    CHECK_OK(proto_record_key_read(rec, bytes_slice(&k), &w.arena, &key_back));
    CHECK_OK(proto_record_value_read(rec, bytes_slice(&w.out), &w.arena, &value_back));
    CHECK(proto_equal(&OffsetCommitKey_type, &key, &key_back));
    CHECK(proto_equal(&OffsetCommitValue_type, &value, &value_back));
    k.p[1] = 99;
    CHECK_EQ(proto_record_type(SLICE("__consumer_offsets"), bytes_slice(&k), &found), E_UNSUPPORTED_VERSION);
    heap_drop(w.heap);
}

/* Every supported Kafka API can be looked up by its API key, and its version range matches that of its request and response schemas. */
TEST(proto, the_api_table_is_consistent)
{
    for (int i = 0; i < proto_apis_n; i++) {
        const struct proto_api *a = &proto_apis[i];

        CHECK(proto_api(a->key) == a);
        CHECK(a->request->versions.first == a->version_min && a->response->versions.last == a->version_max);
        CHECK(a->stable_max <= a->version_max && a->listeners != 0);
        CHECK(proto_type_find(SLICE(a->request->name)) == a->request);
    }
    CHECK(proto_api(4) == NULL && proto_api(-1) == NULL);
}
