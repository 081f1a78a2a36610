/* DescribeProducers and DescribeLogDirs: the state of partitions, collected from the serving loops. */
#include "base/call.h"
#include "base/containers/vector.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/storage/kept_logs.h"
#include "broker/data/storage/store.h"
#include "metadata/features.h"
#include "metadata/topic_name.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/DescribeProducers.h"
#include <stdlib.h>

/* ---- DescribeProducers ---- */

struct producers_part {
    struct scatter_item item;
    struct DescribeProducersResponse_PartitionResponse *out;
};

static void describe_partition_producers(struct shard *shard, struct scatter_item *it)
{
    struct DescribeProducersResponse_PartitionResponse *to =
        container_of(it, struct producers_part, item)->out;
    struct partition *p;
    enum err err = partition_find_replica(shard->owner->partitions, &it->id, &p);

    to->error_code = err_wire(err);
    if (err)
        return;
    const struct producers *all = partition_producers(p);

    PROTO_ARRAY_NEW(&shard->arena, DescribeProducersResponse_ProducerState, to->active_producers,
                    (int32_t)all->n);
    for (int32_t i = 0; i < to->active_producers.n; i++) {
        struct DescribeProducersResponse_ProducerState *out = &to->active_producers.v[i];
        const struct producer *row = &all->rows[i];

        out->producer_id = row->id;
        out->producer_epoch = row->epoch;
        out->last_sequence = producer_last_sequence(row);
        out->last_timestamp = row->last_timestamp;
        out->coordinator_epoch = row->coordinator_epoch;
        out->current_txn_start_offset = row->txn_first;
    }
}

static void on_producers_described(struct scatter *s)
{
    request_respond(s->request);
}

void describe_producers(struct request *r)
{
    const struct DescribeProducersRequest *in = r->in;
    struct DescribeProducersResponse *out = r->out;
    struct scatter *s = scatter_new(r, describe_partition_producers, shard_return, on_producers_described);

    PROTO_ARRAY_NEW(&r->arena, DescribeProducersResponse_TopicResponse, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        const struct DescribeProducersRequest_TopicRequest *t = &in->topics.v[i];
        struct producers_part *parts = arena_array(&r->arena, struct producers_part, t->partition_indexes.n);
        bool valid = topic_name_ok(t->name);
        struct named_topic topic = valid ? topic_resolve(r, t->name, OP_READ) : (struct named_topic){0};

        out->topics.v[i].name = t->name;
        PROTO_ARRAY_NEW(&r->arena, DescribeProducersResponse_PartitionResponse, out->topics.v[i].partitions,
                        t->partition_indexes.n);
        for (int32_t j = 0; j < t->partition_indexes.n; j++) {
            struct producers_part *p = &parts[j];
            enum err err = E_INVALID_TOPIC_EXCEPTION;

            p->out = &out->topics.v[i].partitions.v[j];
            p->item.id.index = p->out->partition_index = t->partition_indexes.v[j];
            if (valid)
                err = partition_resolve_replica(r, topic, &p->item);
            p->out->error_code = err_wire(err);
            if (!err)
                scatter_add(s, &p->item);
        }
    }
    scatter_send(s);
}

/* ---- DescribeLogDirs ---- */

/* A loop visits this many partitions in one step, because the balancer asks for all partitions again and
 * again. */
enum { STEP_PARTITIONS = 2000 };

struct replica_info {
    struct slice topic;
    int32_t index;
    int32_t dir;
    int64_t size;
    int64_t lag; /* records that aren't copied yet, if `future` */
    bool future; /* the replica is being moved to this directory */
    struct traffic traffic;
};

/* The results of one loop. */
struct found_list {
    struct shard *shard;
    struct msg next_step;
    struct slice topic; /* with `index`, the partition at which the next step begins */
    int32_t index;
    bool loading; /* a replica's size isn't known yet */
    VECTOR(struct replica_info) replica_info;
};

struct log_dirs_call {
    const struct DescribeLogDirsRequest *in;
    bool with_traffic;
    struct DescribeLogDirsResponse_DescribeLogDirsResult *results;
};

typedef struct DescribeLogDirsRequest_DescribableLogDirTopic requested_topic;

static int compare_partitions(const void *a, const void *b)
{
    const requested_topic *x = a, *y = b;
    int32_t i = x->partitions.v[0], j = y->partitions.v[0];

    return i != j ? (i > j) - (i < j) : slice_cmp(x->topic, y->topic);
}

/* Returns a copy of the request that is_partition_requested() can search: one entry for each requested
 * partition that exists, sorted. */
static const struct DescribeLogDirsRequest *sorted_request_copy(struct request *r)
{
    const struct DescribeLogDirsRequest *in = r->in;
    size_t n = 0;

    if (in->topics.n <= 0)
        return in;
    each (topic, in->topics)
        n += (size_t)topic->partitions.n;
    struct DescribeLogDirsRequest *sorted = arena_alloc(&r->arena, sizeof(*sorted));

    sorted->topics.v = arena_array(&r->arena, requested_topic, n + 1);
    each (t, in->topics) {
        const struct image_topic *topic = image_topic_by_name(r->net->image, t->topic);

        for (int32_t j = 0; topic && j < t->partitions.n; j++)
            if (image_partition(topic, t->partitions.v[j]))
                sorted->topics.v[sorted->topics.n++] =
                    (requested_topic){.topic = t->topic, .partitions = {&t->partitions.v[j], 1}};
    }
    qsort(sorted->topics.v, (size_t)sorted->topics.n, sizeof(requested_topic), compare_partitions);
    return sorted;
}

static bool is_partition_requested(const struct DescribeLogDirsRequest *in, struct slice topic, int32_t index)
{
    const requested_topic key = {.topic = topic, .partitions = {&index, 1}};

    if (in->topics.n <= 0)
        return in->topics.n < 0; /* null means all partitions, and an empty list none */
    return bsearch(&key, in->topics.v, (size_t)in->topics.n, sizeof(key), compare_partitions) != NULL;
}

static struct traffic find_traffic(const struct shard *shard, const struct image_topic *t, int32_t index)
{
    const struct log_dirs_call *c = shard->scatter->state;
    struct partition *p =
        partition_find_loaded(shard->owner->partitions, &(struct partition_id){t->id, index});

    return p && c->with_traffic ? partition_traffic(p) : (struct traffic){0};
}

/* Adds a replica, leader or not. A replica that was never used has no directory yet, and size 0. */
static void add_replica(struct store *st, const struct image_topic *t, int32_t index, struct found_list *list)
{
    struct replica_location at;

    if (!store_locate(st, t, index, &at))
        return;
    const struct slice topic = arena_copy(&list->shard->arena, t->name);

    *vector_add(&list->shard->arena, &list->replica_info) =
        (struct replica_info){.topic = topic,
                              .index = index,
                              .dir = at.dir,
                              .size = at.size,
                              .traffic = find_traffic(list->shard, t, index)};
    if (at.future_dir >= 0)
        *vector_add(&list->shard->arena, &list->replica_info) = (struct replica_info){.topic = topic,
                                                                                      .index = index,
                                                                                      .dir = at.future_dir,
                                                                                      .size = at.future_size,
                                                                                      .lag = at.future_lag,
                                                                                      .future = true};
}

static void load_replica(struct store *st, const struct image_topic *t, int32_t index,
                         struct found_list *list)
{
    list->loading |= store_load_for_locate(st, t, index);
}

/* Calls `visit` for the requested replicas of this loop, one step at a time. Returns true after the last
 * replica; the next call then begins with the first again. */
static bool visit_replicas(struct found_list *list, void (*visit)(struct store *, const struct image_topic *,
                                                                  int32_t, struct found_list *))
{
    const struct log_dirs_call *c = list->shard->scatter->state;
    struct serving_loop *owner = list->shard->owner;
    struct image_topics topics = image_topics_from(owner->image, list->topic);
    const struct image_topic *t;
    const struct image_partition *p;
    int seen = 0;

    while ((t = image_topics_next(&topics))) {
        struct image_partitions all =
            image_partitions_from(t, slice_eq(t->name, list->topic) ? list->index : 0);

        while ((p = image_partitions_next(&all))) {
            if (seen++ == STEP_PARTITIONS) {
                list->topic = arena_copy(&list->shard->arena, t->name);
                list->index = partition_index(p);
                return false;
            }
            if (ids_has(partition_replicas(p), owner->node->id) &&
                partition_loop(owner->node, t->name, partition_index(p)) == owner &&
                is_partition_requested(c->in, t->name, partition_index(p)))
                visit(owner->store, t, partition_index(p), list);
        }
    }
    list->topic = SLICE_NULL;
    return true;
}

/* Adds the total and free space of each directory. Only the first serving loop does this. */
static void add_space(const struct serving_loop *owner, struct log_dirs_call *c)
{
    struct config_list dirs = config_log_dirs(owner->node->config);

    for (int i = 0; i < dirs.n; i++) {
        struct DescribeLogDirsResponse_DescribeLogDirsResult *out = &c->results[i];
        int64_t bytes_free, bytes;
        enum err err = store_dir_is_offline(owner->store, i)
                           ? E_KAFKA_STORAGE_ERROR
                           : usable_space(owner->node, dirs.v[i], &bytes_free, &bytes);
        out->error_code = err_wire(err);
        if (err)
            continue;
        out->total_bytes = bytes;
        out->usable_bytes = bytes_free;
        out->is_cordoned = image_feature(owner->image, FEATURE_METADATA) >= METADATA_VERSION_CORDONED &&
                           config_is_cordoned(owner->config, i);
    }
}

static void describe_loaded_replicas(struct msg *call)
{
    struct found_list *list = container_of(call, struct found_list, next_step);
    struct shard *shard = list->shard;

    if (!visit_replicas(list, add_replica)) {
        loop_post(shard->owner->loop, call, describe_loaded_replicas);
        return;
    }
    if (shard->owner->index == 0)
        add_space(shard->owner, shard->scatter->state);
    shard_return(shard);
}

/* The first of a loop's two walks over its replicas: loads those whose size isn't known yet.
 * describe_loaded_replicas() makes the second walk. */
static void load_replicas(struct msg *call)
{
    struct found_list *list = container_of(call, struct found_list, next_step);
    struct serving_loop *owner = list->shard->owner;

    if (!visit_replicas(list, load_replica))
        loop_post(owner->loop, call, load_replicas);
    else if (list->loading)
        store_await_loads(owner->store, call);
    else
        loop_return(call);
}

static void describe_loop_replicas(struct shard *shard)
{
    struct found_list *list = shard->state;

    list->shard = shard;
    load_replicas(call_begin(shard->owner->loop, &list->next_step, describe_loaded_replicas));
}

static int compare_locations(const void *a, const void *b)
{
    const struct replica_info *x = a, *y = b;

    if (x->dir != y->dir)
        return x->dir < y->dir ? -1 : 1;
    const int by_topic = slice_cmp(x->topic, y->topic);

    return by_topic ? by_topic : (x->index > y->index) - (x->index < y->index);
}

/* Fills the result for one directory from its `n` replicas, which are sorted by topic and partition. */
static void fill_dir_result(struct request *r, const struct replica_info *all, int32_t n,
                            struct DescribeLogDirsResponse_DescribeLogDirsResult *out)
{
    struct DescribeLogDirsResponse_DescribeLogDirsTopic *topic = NULL;
    struct DescribeLogDirsResponse_DescribeLogDirsPartition *p =
        proto_new(&DescribeLogDirsResponse_DescribeLogDirsPartition_type, &r->arena, n);

    out->topics.v = proto_new(&DescribeLogDirsResponse_DescribeLogDirsTopic_type, &r->arena, n);
    for (int32_t i = 0; i < n; i++, p++) {
        if (!topic || !slice_eq(topic->name, all[i].topic)) {
            topic = &out->topics.v[out->topics.n++];
            topic->name = arena_copy(&r->arena, all[i].topic);
            topic->partitions.v = p;
        }
        topic->partitions.n++;
        p->partition_index = all[i].index;
        p->partition_size = all[i].size;
        p->offset_lag = max(all[i].lag, 0);
        p->is_future_key = all[i].future;
        p->bytes_per_second = all[i].traffic.bytes_per_s;
        p->growth = all[i].traffic.growth;
        p->measured = all[i].traffic.measured;
    }
}

/* Merges the replicas that the loops have found, and groups them by directory. */
static void respond_log_dirs(struct scatter *s)
{
    struct request *r = s->request;
    struct log_dirs_call *c = s->state;
    int32_t n = 0;

    scatter_each_shard (shard, s)
        n += ((const struct found_list *)shard->state)->replica_info.n;
    struct replica_info *all = arena_array(&r->arena, *all, n);
    int32_t at = 0;

    scatter_each_shard (shard, s) {
        const struct found_list *list = shard->state;

        each_value (replica, list->replica_info)
            all[at++] = replica;
    }
    qsort(all, (size_t)n, sizeof(*all), compare_locations);
    for (int32_t from = 0, to; from < n; from = to) {
        for (to = from; to < n && all[to].dir == all[from].dir; to++)
            ;
        fill_dir_result(r, all + from, to - from, &c->results[all[from].dir]);
    }
    request_respond(r);
}

void describe_log_dirs(struct request *r)
{
    struct DescribeLogDirsResponse *out = r->out;
    struct config_list dirs = config_log_dirs(r->net->node->config);
    struct scatter *s = scatter_new(r, NULL, describe_loop_replicas, respond_log_dirs);
    struct log_dirs_call *c = arena_alloc(&r->arena, sizeof(*c));

    if (!authorize(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    s->state = c;
    c->in = sorted_request_copy(r);
    c->with_traffic = ((const struct DescribeLogDirsRequest *)r->in)->with_traffic;
    s->shard_state_bytes = sizeof(struct found_list);
    PROTO_ARRAY_NEW(&r->arena, DescribeLogDirsResponse_DescribeLogDirsResult, out->results, dirs.n);
    c->results = out->results.v;
    for (int i = 0; i < dirs.n; i++)
        out->results.v[i].log_dir = SLICE(dirs.v[i]);
    scatter_send_to_all(s);
}
