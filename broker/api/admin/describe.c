/* DescribeProducers and DescribeLogDirs: the state of partitions, collected from the serving loops. */
#include "base/call.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/storage/kept_logs.h"
#include "broker/data/storage/store.h"
#include "metadata/features.h"
#include "metadata/kinds/partition_sets.h"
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

/* The request's loop lists the requested replicas. The loops that own those replicas are then called twice: first
 * to load the logs whose size isn't known yet, and then to describe the replicas. */

/* The request's loop lists this many replicas in each element of request_for_each(). */
enum { REPLICAS_PER_ELEMENT = 4 };

struct replica_part {
    struct scatter_item item; /* after the second call, item.err is E_OK if the fields below have a result */
    struct slice topic;
    struct replica_location at;
    struct traffic traffic;
};

/* One row of the response. A replica that is being moved to another directory has two rows. */
struct replica_row {
    const struct replica_part *part;
    int32_t dir;
    bool is_future; /* the replica is being moved to this directory */
};

struct log_dirs_call {
    struct scatter *scatter;
    bool with_traffic;
    struct DescribeLogDirsResponse_DescribeLogDirsResult *results;
    int32_t n_parts;
    int32_t n_elements;
    /* The topic of the replica that was listed last, and the number after that replica's. */
    struct slice topic;
    int32_t next_index;
};

struct log_dirs_shard {
    struct msg loaded;
    struct shard *shard;
    bool is_loading; /* a replica's size isn't known yet */
};

static void describe_replica(struct shard *shard, struct scatter_item *item);
static void finish_describing(struct shard *shard);
static void respond_log_dirs(struct scatter *s);

/* Adds the partition to the request's work, if this broker has a replica of it. `p` may be NULL. */
static void list_replica(struct log_dirs_call *c, const struct image_topic *t,
                         const struct image_partition *p)
{
    struct request *r = c->scatter->request;

    if (!p)
        return;
    if (!slice_eq(c->topic, t->name))
        c->topic = arena_copy(&r->arena, t->name);
    c->next_index = partition_index(p) + 1;
    if (!ids_has(partition_replicas(p), r->net->node->id))
        return;
    struct replica_part *part = arena_alloc(&r->arena, sizeof(*part));

    part->topic = c->topic;
    part->item.id.index = partition_index(p);
    scatter_set_destination(r, &part->item, t);
    scatter_add(c->scatter, &part->item);
    c->n_parts++;
}

/* Lists the broker's next few replicas. The last element lists all that are left, because topics may have been
 * created since the elements were counted. */
static void list_next_replicas(struct request *r, int32_t element, void *state)
{
    struct log_dirs_call *c = state;
    struct set_partitions own = set_partitions_from(r->net->image, r->net->node->id, c->topic, c->next_index);
    const int32_t limit = element == c->n_elements - 1 ? INT32_MAX : REPLICAS_PER_ELEMENT;
    const struct image_partition *p;

    for (int32_t n = 0; n < limit && (p = set_partitions_next(&own)); n++)
        list_replica(c, own.topic, p);
}

static void list_named_replicas(struct log_dirs_call *c)
{
    const struct request *r = c->scatter->request;
    const struct DescribeLogDirsRequest *in = r->in;

    each (named, in->topics) {
        const struct image_topic *t = image_topic_by_name(r->net->image, named->topic);

        for (int32_t i = 0; t && i < named->partitions.n; i++)
            list_replica(c, t, image_partition(t, named->partitions.v[i]));
    }
}

/* All loops are called, because the first loop reports the directories' space. */
static void load_listed_replicas(void *state)
{
    scatter_send_to_all(((struct log_dirs_call *)state)->scatter);
}

/* Returns the item's topic, or NULL if this broker has no such replica by the metadata of the shard's loop. That
 * metadata may be older or newer than the metadata from which the replica was listed. */
static const struct image_topic *find_topic_of_replica(const struct shard *shard,
                                                       const struct scatter_item *item)
{
    const struct image_topic *t = image_topic_by_id(shard->owner->image, item->id.topic_id);
    const struct image_partition *p = t ? image_partition(t, item->id.index) : NULL;
    const bool is_own = p && ids_has(partition_replicas(p), shard->owner->node->id) &&
                        partition_loop(shard->owner->node, t->name, item->id.index) == shard->owner;

    return is_own ? t : NULL;
}

static void load_replica(struct shard *shard, struct scatter_item *item)
{
    struct log_dirs_shard *state = shard->state;
    const struct image_topic *t = find_topic_of_replica(shard, item);

    if (t)
        state->is_loading |= store_load_for_locate(shard->owner->store, t, item->id.index);
}

static void on_replicas_loaded(struct msg *call)
{
    shard_return(container_of(call, struct log_dirs_shard, loaded)->shard);
}

static void await_replica_loads(struct shard *shard)
{
    struct log_dirs_shard *state = shard->state;

    state->shard = shard;
    if (state->is_loading)
        store_await_loads(shard->owner->store,
                          call_begin(shard->owner->loop, &state->loaded, on_replicas_loaded));
    else
        shard_return(shard);
}

static void describe_loaded_replicas(struct scatter *s)
{
    s->visit = describe_replica;
    s->finish = finish_describing;
    s->done = respond_log_dirs;
    scatter_send(s);
}

/* Describes a replica, leader or not. A replica that was never used has no directory yet, and size 0. */
static void describe_replica(struct shard *shard, struct scatter_item *item)
{
    const struct log_dirs_call *c = shard->scatter->state;
    struct replica_part *part = container_of(item, struct replica_part, item);
    const struct image_topic *t = find_topic_of_replica(shard, item);

    if (!t || !store_locate(shard->owner->store, t, item->id.index, &part->at)) {
        item->err = E_REPLICA_NOT_AVAILABLE;
        return;
    }
    struct partition *p = c->with_traffic ? partition_find_loaded(shard->owner->partitions, &item->id) : NULL;

    if (p)
        part->traffic = partition_traffic(p);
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

static void finish_describing(struct shard *shard)
{
    if (shard->owner->index == 0)
        add_space(shard->owner, shard->scatter->state);
    shard_return(shard);
}

static int compare_rows(const void *a, const void *b)
{
    const struct replica_row *x = a, *y = b;

    if (x->dir != y->dir)
        return x->dir < y->dir ? -1 : 1;
    const int by_topic = slice_cmp(x->part->topic, y->part->topic);
    const int32_t i = x->part->item.id.index, j = y->part->item.id.index;

    return by_topic ? by_topic : (i > j) - (i < j);
}

/* Fills the result for one directory from its `n` rows, which are sorted by topic and partition. */
static void fill_dir_result(struct request *r, const struct replica_row *rows, int32_t n,
                            struct DescribeLogDirsResponse_DescribeLogDirsResult *out)
{
    struct DescribeLogDirsResponse_DescribeLogDirsTopic *topic = NULL;
    struct DescribeLogDirsResponse_DescribeLogDirsPartition *next =
        proto_new(&DescribeLogDirsResponse_DescribeLogDirsPartition_type, &r->arena, n);

    out->topics.v = proto_new(&DescribeLogDirsResponse_DescribeLogDirsTopic_type, &r->arena, n);
    for (const struct replica_row *row = rows; row < rows + n; row++) {
        const struct replica_part *part = row->part;

        if (row > rows && compare_rows(row - 1, row) == 0) /* the request has named the partition twice */
            continue;
        if (!topic || !slice_eq(topic->name, part->topic)) {
            topic = &out->topics.v[out->topics.n++];
            topic->name = part->topic;
            topic->partitions.v = next;
        }
        struct DescribeLogDirsResponse_DescribeLogDirsPartition *p = next++;
        const struct traffic traffic = row->is_future ? (struct traffic){0} : part->traffic;

        topic->partitions.n++;
        p->partition_index = part->item.id.index;
        p->partition_size = row->is_future ? part->at.future_size : part->at.size;
        p->offset_lag = row->is_future ? max(part->at.future_lag, 0) : 0;
        p->is_future_key = row->is_future;
        p->bytes_per_second = traffic.bytes_per_s;
        p->growth = traffic.growth;
        p->measured = traffic.measured;
    }
}

/* Groups the replicas that the loops have described by directory. */
static void respond_log_dirs(struct scatter *s)
{
    struct request *r = s->request;
    struct log_dirs_call *c = s->state;
    struct replica_row *rows = arena_array(&r->arena, *rows, 2 * c->n_parts);
    int32_t n = 0;

    scatter_each (item, s) {
        const struct replica_part *part = container_of(item, struct replica_part, item);

        if (item->err)
            continue;
        rows[n++] = (struct replica_row){part, part->at.dir, .is_future = false};
        if (part->at.future_dir >= 0)
            rows[n++] = (struct replica_row){part, part->at.future_dir, .is_future = true};
    }
    qsort(rows, (size_t)n, sizeof(*rows), compare_rows);
    for (int32_t from = 0, to; from < n; from = to) {
        for (to = from; to < n && rows[to].dir == rows[from].dir; to++)
            ;
        fill_dir_result(r, rows + from, to - from, &c->results[rows[from].dir]);
    }
    request_respond(r);
}

void describe_log_dirs(struct request *r)
{
    const struct DescribeLogDirsRequest *in = r->in;
    struct DescribeLogDirsResponse *out = r->out;
    struct config_list dirs = config_log_dirs(r->net->node->config);
    struct scatter *s = scatter_new(r, load_replica, await_replica_loads, describe_loaded_replicas);
    struct log_dirs_call *c = arena_alloc(&r->arena, sizeof(*c));

    if (!authorize(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    s->state = c;
    s->uses_no_logs = true;
    s->shard_state_bytes = sizeof(struct log_dirs_shard);
    c->scatter = s;
    c->with_traffic = in->with_traffic;
    PROTO_ARRAY_NEW(&r->arena, DescribeLogDirsResponse_DescribeLogDirsResult, out->results, dirs.n);
    c->results = out->results.v;
    for (int i = 0; i < dirs.n; i++)
        out->results.v[i].log_dir = SLICE(dirs.v[i]);
    if (in->topics.n >= 0) {
        list_named_replicas(c);
        load_listed_replicas(c);
        return;
    }
    /* A null list stands for all partitions. */
    c->n_elements = (int32_t)(partition_set_size(r->net->image, r->net->node->id) / REPLICAS_PER_ELEMENT + 1);
    request_for_each(r, c->n_elements, c, list_next_replicas, load_listed_replicas);
}
