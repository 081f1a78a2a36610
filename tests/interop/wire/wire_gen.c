/* Our side of the comparison with Kafka's message classes.
 *   wire_gen make SEED ROUNDS   writes lines: message, version, hex, JSON (with tabs between), of random values
 *   wire_gen check FILE         reads lines: message, version, hex; each must come back byte for byte */
#include "broker/request/request.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/NoOpRecord.h"
#include "proto/records/PartitionChangeRecord.h"
#include "proto/records/PartitionRecord.h"
#include "proto/records/TopicRecord.h"
#include "proto/records/TransactionLog.h"
#include "proto/schema/BalancerStatus.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/Envelope.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/InitializeShareGroupState.h"
#include "proto/schema/KRaftVersionRecord.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "proto/schema/SnapshotHeaderRecord.h"
#include "tests/wire/random.h"
#include <stdlib.h>

struct tool {
    struct heap *heap;
    struct arena arena;
    struct bytes out, json;
};

static void without_ours_in_record(const struct proto_type *t, void *msg)
{
    if (t == &TransactionLogValue_type)
        ((struct TransactionLogValue *)msg)->last_producer_epoch = -1;
    if (t == &TopicRecord_type)
        ((struct TopicRecord *)msg)->owner = SLICE_NULL;
    if (t == &ConfigRecord_type)
        ((struct ConfigRecord *)msg)->owner = SLICE_NULL;
    if (t == &PartitionRecord_type) {
        ((struct PartitionRecord *)msg)->unclean_epoch = 0;
        ((struct PartitionRecord *)msg)->owner = SLICE_NULL;
    }
    if (t == &PartitionChangeRecord_type)
        ((struct PartitionChangeRecord *)msg)->unclean_epoch = 0;
    if (t == &NoOpRecord_type) /* all its fields are ours */
        proto_defaults(t, msg);
    if (t == &KRaftVersionRecord_type) {
        struct KRaftVersionRecord *r = msg;

        r->servers.n = 0;
        r->awaited_node_id = -1;
    }
    if (t == &SnapshotHeaderRecord_type) {
        struct SnapshotHeaderRecord *r = msg;

        r->raft_index = r->configuration_index = 0;
    }
}

static void without_traffic(struct DescribeLogDirsResponse *r)
{
    for (int d = 0; d < r->results.n; d++)
        for (int i = 0; i < r->results.v[d].topics.n; i++)
            for (int k = 0; k < r->results.v[d].topics.v[i].partitions.n; k++) {
                struct DescribeLogDirsResponse_DescribeLogDirsPartition *p =
                    &r->results.v[d].topics.v[i].partitions.v[k];

                p->bytes_per_second = p->growth = p->measured = 0;
            }
}

/* Tagged fields of ours, which Kafka's classes keep but can't name, have their defaults. */
static void without_ours(const struct proto_type *t, void *msg)
{
    if (t == &EnvelopeRequest_type)
        ((struct EnvelopeRequest *)msg)->time_left_ms = -1;
    if (t == &EnvelopeResponse_type)
        ((struct EnvelopeResponse *)msg)->visible_from = 0;
    if (t == &BrokerRegistrationRequest_type)
        ((struct BrokerRegistrationRequest *)msg)->has_read_metadata = false;
    if (t == &BrokerRegistrationResponse_type)
        ((struct BrokerRegistrationResponse *)msg)->previous_epoch_matches = false;
    if (t == &BrokerHeartbeatRequest_type) {
        struct BrokerHeartbeatRequest *r = msg;

        r->heartbeat_interval_ms = 0;
        r->busy = false;
        r->full_log_dirs.n = r->hanging_log_dirs.n = r->damaged_replicas.n = r->unreachable_leaders.n = 0;
        r->unverified_replicas.n = r->logs.n = 0;
    }
    if (t == &DescribeClusterResponse_type) {
        struct DescribeClusterResponse *r = msg;

        for (int i = 0; i < r->brokers.n; i++)
            r->brokers.v[i].broker_epoch = -1;
    }
    if (t == &FetchRequest_type) {
        struct FetchRequest *r = msg;

        r->runs_weir = false;
        r->reports_consumers = false;
        for (int i = 0; i < r->topics.n; i++)
            for (int k = 0; k < r->topics.v[i].partitions.n; k++) {
                r->topics.v[i].partitions.v[k].owes_epoch = false;
                r->topics.v[i].partitions.v[k].synced_offset = -1;
                r->topics.v[i].partitions.v[k].lacks_space = false;
                r->topics.v[i].partitions.v[k].has_consumers = false;
            }
    }
    if (t == &FetchResponse_type) {
        struct FetchResponse *r = msg;

        for (int i = 0; i < r->responses.n; i++)
            for (int k = 0; k < r->responses.v[i].partitions.n; k++) {
                r->responses.v[i].partitions.v[k].copied_below = -1;
                r->responses.v[i].partitions.v[k].purged_below = 0;
                r->responses.v[i].partitions.v[k].has_reached_epoch = false;
            }
    }
    if (t == &DescribeClusterResponse_type)
        ((struct DescribeClusterResponse *)msg)->schema_registry = SLICE_NULL;
    if (t == &BrokerHeartbeatResponse_type) {
        struct BrokerHeartbeatResponse *r = msg;

        r->metadata_max_bytes = r->metadata_offset = r->lease_ms = r->cut_wait = 0;
    }
    if (t == &InitializeShareGroupStateRequest_type)
        ((struct InitializeShareGroupStateRequest *)msg)->owner = SLICE_NULL;
    if (t == &DescribeLogDirsRequest_type)
        ((struct DescribeLogDirsRequest *)msg)->with_traffic = false;
    if (t == &DescribeLogDirsResponse_type)
        without_traffic(msg);
    if (t == &ListPartitionReassignmentsRequest_type)
        ((struct ListPartitionReassignmentsRequest *)msg)->with_balancer = false;
    if (t == &ListPartitionReassignmentsResponse_type)
        ((struct ListPartitionReassignmentsResponse *)msg)->balancer = SLICE("");
    without_ours_in_record(t, msg);
}

static void make_line(struct tool *w, const struct proto_type *t, int version, struct test_random *r)
{
    void *msg = arena_alloc(&w->arena, t->size);

    wire_random(t, version, r, &w->arena, msg);
    without_ours(t, msg);
    w->out.len = w->json.len = 0;
    if (proto_encode(t, version, msg, &w->out, NULL)) {
        fprintf(stderr, "%s version %d can't be written\n", t->name, version);
        exit(1);
    }
    proto_json(t, version, msg, &w->json);
    printf("%s\t%d\t", t->name, version);
    for (size_t i = 0; i < w->out.len; i++)
        printf("%02x", w->out.p[i]);
    printf("\t%.*s\n", STR(w->json));
    arena_reset(&w->arena);
}

/* Ours, which Kafka has no class for. */
static bool ours(const struct proto_type *t)
{
    for (int i = 0; i < proto_apis_n; i++)
        if (t == proto_apis[i].request || t == proto_apis[i].response)
            return proto_apis[i].key >= OWN_API_FIRST;
    for (int i = 0; i < proto_metadata_n; i++)
        if (t == proto_metadata[i].type)
            return proto_metadata[i].key >= OWN_API_FIRST;
    for (int i = 0; i < proto_records_n; i++)
        if (t == proto_records[i].key || t == proto_records[i].value)
            return proto_records[i].type >= OWN_API_FIRST;
    return t == &BalancerStatus_type;
}

static void make(struct tool *w, uint64_t seed, int rounds)
{
    struct test_random r;

    test_random_init(&r, seed);
    for (int i = 0; i < proto_types_n; i++) {
        const struct proto_type *t = proto_types[i];

        for (int v = t->versions.first; v <= t->versions.last && !ours(t); v++) {
            for (int n = 0; n < rounds; n++)
                make_line(w, t, v, &r);
        }
    }
}

static bool comes_back(struct tool *w, const char *name, int version, const char *hex)
{
    const struct proto_type *t = proto_type_find(SLICE(name));
    struct slice in = slice_of(arena_alloc(&w->arena, strlen(hex) / 2 + 1), strlen(hex) / 2);
    void *msg;
    enum err err;

    if (!t) {
        printf("%s: we have no such message\n", name);
        return false;
    }
    for (size_t i = 0; i < in.len; i++) {
        unsigned byte;

        if (sscanf(hex + 2 * i, "%2x", &byte) != 1)
            return false;
        in.p[i] = (uint8_t)byte;
    }
    msg = arena_alloc(&w->arena, t->size);
    w->out.len = 0;
    err = proto_decode(t, version, in, &w->arena, msg);
    if (!err)
        err = proto_encode(t, version, msg, &w->out, NULL);
    if (err || !slice_eq(in, bytes_slice(&w->out)))
        printf("%s version %d: %s\n  %s\n", name, version, err ? err_name(err) : "other bytes", hex);
    return !err && slice_eq(in, bytes_slice(&w->out));
}

static int check(struct tool *w, const char *path)
{
    FILE *f = fopen(path, "r");
    char *line = NULL;
    size_t room = 0;
    int passed = 0, failed = 0;

    if (!f) {
        perror(path);
        return 1;
    }
    while (getline(&line, &room, f) > 0) {
        char *save, *name = strtok_r(line, "\t\n", &save), *version = strtok_r(NULL, "\t\n", &save);
        char *hex = strtok_r(NULL, "\t\n", &save);

        if (name && version && comes_back(w, name, atoi(version), hex ? hex : ""))
            passed++;
        else
            failed++;
        arena_reset(&w->arena);
    }
    free(line);
    fclose(f);
    printf("Kafka's bytes: %d passed, %d failed\n", passed, failed);
    return failed > 0 || passed == 0;
}

int main(int argc, char **argv)
{
    struct tool w = {.heap = heap_new(false)};
    int status = 0;

    arena_init(&w.arena, w.heap, SIZE_MAX);
    bytes_init(&w.out, w.heap);
    bytes_init(&w.json, w.heap);
    if (argc == 4 && strcmp(argv[1], "make") == 0)
        make(&w, strtoull(argv[2], NULL, 10), atoi(argv[3]));
    else if (argc == 3 && strcmp(argv[1], "check") == 0)
        status = check(&w, argv[2]);
    else
        status = 2;
    arena_drop(&w.arena);
    bytes_drop(&w.out);
    bytes_drop(&w.json);
    heap_drop(w.heap);
    return status;
}
