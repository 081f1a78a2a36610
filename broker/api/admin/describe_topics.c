/* DescribeTopicPartitions: topics sorted by name, with a limited number of partitions in each response. A
 * cursor says where the next response starts. The response is encoded in steps (request/long_response.h). */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/node/node.h"
#include "broker/request/long_response.h"
#include "metadata/topic_name.h"
#include "proto/order.h"
#include "proto/schema/DescribeTopicPartitions.h"
#include <stdlib.h>

typedef struct DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponseTopic topic_result;
typedef struct DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponsePartition partition_result;

enum stage { ADD_ALL, ADD_NAMED, ADD_REFUSED, ADD_INVALID };

struct page {
    const struct image *image;
    struct cluster_view cluster;
    enum stage stage;
    int32_t at;               /* index into the names or the request's topics */
    struct image_topics walk; /* all topics */
    bool in_topic;
    struct image_partitions partitions;                         /* the rest of the current topic */
    int32_t n_partitions;                                       /* how many of them go into this response */
    const struct DescribeTopicPartitionsRequest_Cursor *cursor; /* NULL for the first page */
    struct slice *names;                                        /* the requested topics, sorted and unique */
    int32_t n_names;
    int32_t left; /* partitions that still fit into this response */
};

/* ---- the request ---- */

/* Collects the requested names from the cursor on, sorted and without duplicates. */
static void collect_requested_names(struct request *r, struct page *p)
{
    const struct DescribeTopicPartitionsRequest *in = r->in;
    int32_t n = 0;

    p->names = arena_array(&r->arena, *p->names, in->topics.n);
    each (topic, in->topics)
        if (!p->cursor || slice_cmp(topic->name, p->cursor->topic_name) >= 0)
            p->names[n++] = topic->name;
    qsort(p->names, (size_t)n, sizeof(*p->names), compare_slices);
    for (int32_t i = 0; i < n; i++)
        if (i == 0 || !slice_eq(p->names[i], p->names[p->n_names - 1]))
            p->names[p->n_names++] = p->names[i];
}

/* If the request names topics, its cursor must name one of them. */
static bool is_cursor_valid(const struct request *r, const struct page *p)
{
    const struct DescribeTopicPartitionsRequest *in = r->in;

    if (!p->cursor)
        return true;
    if (in->topics.n > 0 && (p->n_names == 0 || !slice_eq(p->names[0], p->cursor->topic_name)))
        return false;
    return p->cursor->partition_index >= 0;
}

/* ---- the response ---- */

/* Adds the next partition of the current topic, or ends the topic. */
static void add_partition(struct long_response *to, struct page *p)
{
    const struct partition_view_rules rules = {.no_listener = E_LISTENER_NOT_FOUND};
    struct partition_view view;
    partition_result result;

    if (p->n_partitions == 0) {
        p->in_topic = false;
        long_close(to);
        return;
    }
    p->n_partitions--;
    const struct image_partition *ip = image_partitions_next(&p->partitions);
    const struct ids elr = {ip->ids + ip->n_replicas + ip->n_isr + ip->n_removing + ip->n_adding, ip->n_elr};
    const struct ids last = {elr.v + elr.n, ip->n_last_elr};

    /* This API has no error for a partition, so view.err is ignored. The leader is -1 then. */
    partition_view_init(&view, &p->cluster, long_scratch(to), ip, &rules);
    proto_defaults(&DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponsePartition_type, &result);
    result.partition_index = partition_index(ip);
    result.leader_id = view.leader;
    result.leader_epoch = ip->leader_epoch;
    IDS_LEND(result.replica_nodes, view.replicas);
    IDS_LEND(result.isr_nodes, view.isr);
    IDS_LEND(result.eligible_leader_replicas, elr);
    IDS_LEND(result.last_known_elr, last);
    IDS_LEND(result.offline_replicas, view.offline);
    long_add(to, &DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponsePartition_type, &result);
}

static void set_next_cursor(struct request *r, struct slice topic, int32_t partition)
{
    struct DescribeTopicPartitionsResponse *out = r->out;

    out->next_cursor = proto_new(&DescribeTopicPartitionsResponse_Cursor_type, &r->arena, 1);
    out->next_cursor->topic_name = topic;
    out->next_cursor->partition_index = partition;
}

/* Adds a topic without partitions. If `operations` is 0, no authorized operations are sent. */
static void add_topic_error(struct long_response *to, struct slice name, enum err err, int32_t operations)
{
    topic_result result;

    proto_defaults(&DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponseTopic_type, &result);
    result.name = name;
    result.error_code = err_wire(err);
    result.is_internal = operations && topic_is_internal(name);
    if (operations)
        result.topic_authorized_operations = operations;
    long_add(to, &DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponseTopic_type, &result);
}

/* Begins a topic, whose partitions follow in the next steps. Returns false if the response ends inside this
 * topic. */
static bool begin_topic(struct long_response *to, struct request *r, struct page *p,
                        const struct image_topic *t)
{
    bool at_cursor = p->cursor && slice_eq(p->cursor->topic_name, t->name);
    int32_t first = at_cursor ? p->cursor->partition_index : 0;
    int32_t count = (int32_t)t->partitions.count;
    int32_t n = first < count ? min(count - first, p->left) : 0;
    topic_result result;

    proto_defaults(&DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponseTopic_type, &result);
    result.name = t->name;
    result.topic_id = t->id;
    result.is_internal = topic_is_internal(t->name);
    result.topic_authorized_operations = authorized_operations(r, RES_TOPIC, t->name);
    result.partitions.v = (void *)PROTO_ELSEWHERE;
    result.partitions.n = n;
    long_open(to, &DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponseTopic_type, &result);
    p->in_topic = true;
    p->partitions = image_partitions_from(t, first);
    p->n_partitions = n;
    p->left -= n;
    if (first + n >= count)
        return true;
    set_next_cursor(r, t->name, first + n);
    return false;
}

/* Each of the next four functions adds one element, and returns false after its last one. */
static bool add_next_of_all(struct long_response *to, struct request *r, struct page *p)
{
    const struct image_topic *t = image_topics_next(&p->walk);

    if (!t)
        return false;
    if (!authorize(r, OP_DESCRIBE, RES_TOPIC, t->name))
        return true;
    if (p->left > 0)
        return begin_topic(to, r, p, t);
    set_next_cursor(r, t->name, 0);
    return false;
}

static bool add_next_named(struct long_response *to, struct request *r, struct page *p)
{
    if (p->at == p->n_names)
        return false;
    const struct slice name = p->names[p->at++];
    const struct image_topic *t = image_topic_by_name(p->image, name);

    if (!authorize(r, OP_DESCRIBE, RES_TOPIC, name))
        return true;
    if (p->left == 0) {
        set_next_cursor(r, name, 0);
        return false;
    }
    if (t)
        return begin_topic(to, r, p, t);
    add_topic_error(to, name, topic_name_ok(name) ? E_UNKNOWN_TOPIC_OR_PARTITION : E_INVALID_TOPIC_EXCEPTION,
                    authorized_operations(r, RES_TOPIC, name));
    return true;
}

/* Topics that the client may not describe come last, whatever the limit is. */
static bool add_next_refused(struct long_response *to, struct request *r, struct page *p)
{
    if (p->at == p->n_names)
        return false;
    if (!authorize(r, OP_DESCRIBE, RES_TOPIC, p->names[p->at]))
        add_topic_error(to, p->names[p->at], E_TOPIC_AUTHORIZATION_FAILED, 0);
    p->at++;
    return true;
}

/* For an invalid cursor, lists only the requested topics, each with INVALID_REQUEST, as in Kafka. */
static bool add_next_invalid(struct long_response *to, struct request *r, struct page *p)
{
    const struct DescribeTopicPartitionsRequest *in = r->in;

    if (p->at == in->topics.n)
        return false;
    add_topic_error(to, in->topics.v[p->at++].name, E_INVALID_REQUEST, 0);
    return true;
}

/* Adds the next topic or partition. Returns false when the response is complete. */
static bool add_next_element(struct long_response *to, struct request *r, void *state)
{
    struct page *p = state;

    if (p->in_topic) {
        add_partition(to, p);
        return true;
    }
    switch (p->stage) {
    case ADD_ALL:
        if (!add_next_of_all(to, r, p))
            p->stage = ADD_REFUSED; /* no topic was named */
        return true;
    case ADD_NAMED:
        if (!add_next_named(to, r, p)) {
            p->stage = ADD_REFUSED;
            p->at = 0;
        }
        return true;
    case ADD_REFUSED:
        return add_next_refused(to, r, p);
    case ADD_INVALID:
        return add_next_invalid(to, r, p);
    }
    return false;
}

static int32_t partitions_max(const struct request *r)
{
    const struct DescribeTopicPartitionsRequest *in = r->in;
    const int64_t limit = config_int(r->net->config, C_max_request_partition_size_limit);

    return (int32_t)max(min(in->response_partition_limit, limit), 1);
}

static void begin_response(struct request *r, struct long_plan *plan)
{
    const struct DescribeTopicPartitionsRequest *in = r->in;
    struct DescribeTopicPartitionsResponse *out = r->out;
    struct page *p = arena_alloc(&r->arena, sizeof(*p));

    p->image = r->net->image;
    p->cursor = in->cursor;
    p->left = partitions_max(r);
    p->walk = image_topics_from(p->image, p->cursor ? p->cursor->topic_name : SLICE_NULL);
    collect_requested_names(r, p);
    if (is_cursor_valid(r, p))
        p->stage = in->topics.n > 0 ? ADD_NAMED : ADD_ALL;
    else
        p->stage = ADD_INVALID;
    cluster_view_init(&p->cluster, r);
    *plan = (struct long_plan){.array = &out->topics, .step = add_next_element, .state = p};
}

void describe_topic_partitions(struct request *r)
{
    request_respond_long(r, begin_response);
}
