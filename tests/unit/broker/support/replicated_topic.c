#include "tests/unit/broker/support/replicated_topic.h"
#include "proto/batch.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "tests/sim/clients/produce_request.h"
#include <stdio.h>

enum { VALUE = 100 };

struct uuid three_nodes_topic(struct three_nodes *w, int partitions, int n, const char *setting,
                              const char *value)
{
    struct CreateTopicsRequest *in =
        WIRE_BUILD(&w->requests[0], CreateTopics, .topic = "t", .partitions = partitions,
                   .brokers = {(const int32_t[N]){1, 2, 3}, n});
    const struct CreateTopicsResponse *out;

    add_topic_setting(&w->requests[0].arena, in, setting, value);
    out = three_nodes_request(w, 0, in);
    CHECK_EQ(out->topics.v[0].error_code, 0);
    return out->topics.v[0].topic_id;
}

void three_nodes_set(struct three_nodes *w, const char *name, const char *value)
{
    const void *in = WIRE_BUILD(&w->requests[0], IncrementalAlterConfigs, .type = CONFIG_TOPIC,
                                .resource = "t", .name = name, .value = value);
    const struct IncrementalAlterConfigsResponse *out = three_nodes_request(w, 0, in);

    CHECK_EQ(out->responses.v[0].error_code, 0);
}

struct ProduceRequest *three_nodes_produce_in(struct three_nodes *w, int i, struct uuid topic,
                                              int32_t partition, int16_t acks, int n)
{
    struct ProduceRequest *in = wire_produce_in(&w->requests[i], acks, 0);
    struct arena *a = &w->requests[i].arena;
    struct batch_record *records = arena_array(a, struct batch_record, n);
    uint8_t *value = arena_alloc(a, VALUE);

    memset(value, 'v', VALUE);
    for (int k = 0; k < n; k++)
        records[k] = (struct batch_record){.key = SLICE("k"), .value = slice_of(value, VALUE)};
    wire_produce_add(&w->requests[i], in, SLICE(""), partition, wire_batch(a, NULL, records, n));
    in->topic_data.v[0].topic_id = topic;
    return in;
}

void three_nodes_produce(struct three_nodes *w, int i, struct uuid topic, int32_t partition, int n)
{
    const struct ProduceResponse *out =
        three_nodes_request(w, i, three_nodes_produce_in(w, i, topic, partition, 1, n));

    CHECK_EQ(out->responses.v[0].partition_responses.v[0].error_code, 0);
}

enum err three_nodes_produce_error(const struct three_nodes *w, int i)
{
    const struct ProduceResponse *out = w->requests[i].out;

    CHECK_OK(w->requests[i].err);
    return err_of_wire(out->responses.v[0].partition_responses.v[0].error_code);
}

int16_t three_nodes_delete_records(struct three_nodes *w, int i, int64_t before)
{
    const void *in =
        WIRE_BUILD(&w->requests[i], DeleteRecords, .topic = "t", .before = before, .timeout_ms = 20000);
    const struct DeleteRecordsResponse *out = three_nodes_request(w, i, in);

    return out->topics.v[0].partitions.v[0].error_code;
}

int16_t three_nodes_reassign_at(struct three_nodes *w, int i, int32_t partition, struct ids brokers)
{
    const void *in = WIRE_BUILD(&w->requests[i], AlterPartitionReassignments, .topic = "t",
                                .partition = partition, .brokers = brokers);
    const struct AlterPartitionReassignmentsResponse *out = three_nodes_request(w, i, in);

    CHECK_EQ(out->error_code, 0);
    return out->responses.v[0].partitions.v[0].error_code;
}

int16_t three_nodes_reassign(struct three_nodes *w, int32_t partition, struct ids brokers)
{
    return three_nodes_reassign_at(w, 0, partition, brokers);
}

int64_t three_nodes_replica_size(const struct three_nodes *w, int i, int32_t partition)
{
    char path[64];

    snprintf(path, sizeof(path), "/data/0/t-%d/00000000000000000000.log", partition);
    return sim_file_size(w->sim, i + 1, path);
}

struct reassigning {
    const struct three_nodes *w;
    int32_t partition;
};

/* True if no running node shows the partition as being reassigned. */
static bool is_reassigned(void *arg)
{
    const struct reassigning *r = arg;

    for (int i = 0; i < N; i++) {
        const struct control *c = weir_node_control(r->w->v[i]);
        const struct image_topic *t = c ? image_topic_by_name(control_image(c), SLICE("t")) : NULL;
        const struct image_partition *p = t ? image_partition(t, r->partition) : NULL;

        if (p && p->n_adding + p->n_removing > 0)
            return false;
    }
    return true;
}

void three_nodes_wait_reassigned(struct three_nodes *w, int32_t partition)
{
    struct reassigning r = {w, partition};

    CHECK(sim_run(w->sim, is_reassigned, &r, 30000 * NS_PER_MS));
    three_nodes_run(w, 100); /* the loops of the partitions get the new metadata a little later */
}

struct search {
    const char *part;
    char path[200];
};

static void note_match(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct search *s = arg;

    if (strstr(path, s->part))
        (void)snprintf(s->path, sizeof(s->path), "%s", path);
}

void weir_node_remove_files(struct weir_node *node, const char *part)
{
    for (;;) {
        struct search s = {.part = part};

        sim_files(node->s, node->id, "/data/0", note_match, &s);
        if (!s.path[0])
            return;
        CHECK_OK(sim_file_remove(node->s, node->id, s.path));
    }
}

void three_nodes_remove_files(struct three_nodes *w, int i, const char *part)
{
    weir_node_remove_files(w->v[i], part);
}
