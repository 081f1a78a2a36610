/* AlterReplicaLogDirs: moves replicas of this broker to other log directories (storage/directory_moves.h). If
 * the broker doesn't have the replica yet, it responds with an error, but will create the replica in that
 * directory. As in Kafka, the response has each topic and partition once, and the last directory that is
 * named for a partition counts. */
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/data/storage/move_requests.h"
#include "proto/schema/AlterReplicaLogDirs.h"

/* While a replica moves, its new directory has a suffix of SUFFIX_BYTES, and that name must still fit the
 * file system's limit. */
enum { NAME_MAX_BYTES = 255, SUFFIX_BYTES = 40, DIR_UNKNOWN = -1 };

struct moved_topic {
    struct slice name;
    struct map parts; /* index → struct moved_part */
};

struct moved_part {
    struct scatter_item item;
    struct move_request move;
    struct shard *shard;
    struct msg call;
    struct AlterReplicaLogDirsResponse_AlterReplicaLogDirPartitionResult *out;
};

static void on_move_begun(struct msg *call)
{
    struct moved_part *part = container_of(call, struct moved_part, call);

    part->item.err = part->move.err;
    shard_release(part->shard);
}

static void request_replica_move(struct shard *shard, struct scatter_item *it)
{
    struct moved_part *part = container_of(it, struct moved_part, item);

    part->shard = shard;
    part->move.id = it->id;
    shard_hold(shard);
    directory_move_request(shard->owner->store, &part->move,
                           call_begin(shard->owner->loop, &part->call, on_move_begun));
}

static void respond_with_results(struct scatter *s)
{
    scatter_each (it, s) {
        container_of(it, struct moved_part, item)->out->error_code = err_wire(it->err);
    }
    request_respond(s->request);
}

static int find_log_dir_index(const struct request *r, struct slice path)
{
    const int dir = config_find_log_dir(r->net->config, path);

    return dir < 0 ? DIR_UNKNOWN : dir;
}

/* Makes the checks that don't need the partition's loop, and finds that loop. The topic needn't exist yet. */
static enum err part_check(const struct request *r, struct slice name, bool allowed, struct moved_part *part)
{
    const struct image_topic *topic = image_topic_by_name(r->net->image, name);

    if (!allowed)
        return E_CLUSTER_AUTHORIZATION_FAILED;
    if (name.len + SUFFIX_BYTES + 2 > NAME_MAX_BYTES)
        return E_INVALID_TOPIC_EXCEPTION;
    if (part->move.dir == DIR_UNKNOWN)
        return E_LOG_DIR_NOT_FOUND;
    if (topic)
        part->item.id.topic_id = topic->id;
    part->item.owner = partition_loop(r->net->node, name, part->item.id.index);
    return E_OK;
}

/* Adds the partitions of `in` to `topics`, which maps a name to its struct moved_topic. A partition that is
 * there already is replaced, so the last directory counts. */
static void collect_partitions(struct request *r, struct map *topics,
                               const struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic *in, int dir)
{
    struct moved_part *parts = arena_array(&r->arena, struct moved_part, in->partitions.n);
    struct moved_topic *topic = map_get(topics, in->name);

    if (!topic && in->partitions.n > 0) {
        topic = arena_alloc(&r->arena, sizeof(*topic));
        topic->name = in->name;
        map_init(&topic->parts, topics->heap, topics->seed);
        (void)map_put(topics, topic->name, topic);
    }
    for (int32_t i = 0; i < in->partitions.n; i++) {
        const int32_t *index = &in->partitions.v[i];

        parts[i].item.id.index = *index;
        parts[i].move = (struct move_request){.topic = in->name, .dir = dir};
        (void)map_put(&topic->parts, slice_of(index, sizeof(*index)), &parts[i]);
    }
}

static void add_topic_partitions(struct scatter *s, const struct moved_topic *topic, bool allowed,
                                 struct AlterReplicaLogDirsResponse_AlterReplicaLogDirTopicResult *out)
{
    struct request *r = s->request;
    int32_t at = 0;

    out->topic_name = topic->name;
    PROTO_ARRAY_NEW(&r->arena, AlterReplicaLogDirsResponse_AlterReplicaLogDirPartitionResult, out->partitions,
                    (int32_t)topic->parts.count);
    map_each (struct moved_part, part, &topic->parts) {
        enum err err = part_check(r, topic->name, allowed, part);

        part->out = &out->partitions.v[at++];
        part->out->partition_index = part->item.id.index;
        part->out->error_code = err_wire(err);
        if (!err)
            scatter_add(s, &part->item);
    }
}

void alter_replica_log_dirs(struct request *r)
{
    const struct AlterReplicaLogDirsRequest *in = r->in;
    struct AlterReplicaLogDirsResponse *out = r->out;
    struct scatter *s = scatter_new(r, request_replica_move, shard_release, respond_with_results);
    bool allowed = authorize(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME);
    struct map topics;
    int32_t at = 0;

    request_map_init(r, &topics);
    each (requested, in->dirs) {
        const int dir = find_log_dir_index(r, requested->path);

        each (topic, requested->topics)
            collect_partitions(r, &topics, topic, dir);
    }
    PROTO_ARRAY_NEW(&r->arena, AlterReplicaLogDirsResponse_AlterReplicaLogDirTopicResult, out->results,
                    (int32_t)topics.count);
    map_each (struct moved_topic, topic, &topics) {
        add_topic_partitions(s, topic, allowed, &out->results.v[at++]);
        map_drop(&topic->parts);
    }
    map_drop(&topics);
    scatter_send(s);
}
