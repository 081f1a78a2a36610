/* AlterReplicaLogDirs: moves replicas of this broker to other log directories (storage/directory_moves.h). If the broker
 * doesn't have the replica yet, it responds with REPLICA_NOT_AVAILABLE and will create the replica in that directory. */
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/storage/move_requests.h"
#include "proto_gen.h"

enum { NAME_MAX_BYTES = 255, SUFFIX_BYTES = 40, DIR_UNKNOWN = -1 };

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

/* The checks that don't need the partition's loop. */
static enum err part_check(const struct request *r, struct slice name, bool allowed, struct moved_part *part)
{
    const struct image_topic *topic = image_topic_by_name(r->net->image, name);

    if (!allowed)
        return E_CLUSTER_AUTHORIZATION_FAILED;
    if (name.len + SUFFIX_BYTES + 2 > NAME_MAX_BYTES)
        return E_INVALID_TOPIC_EXCEPTION;
    if (part->move.dir == DIR_UNKNOWN)
        return E_LOG_DIR_NOT_FOUND;
    if (!topic || !image_partition(topic, part->item.id.index))
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    scatter_set_destination(r, &part->item, topic);
    return E_OK;
}

static void add_topic_partitions(struct scatter *s,
                                 const struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic *in, int dir,
                                 bool allowed,
                                 struct AlterReplicaLogDirsResponse_AlterReplicaLogDirTopicResult *out)
{
    struct request *r = s->request;
    struct moved_part *parts = arena_alloc(&r->arena, (size_t)in->partitions.n * sizeof(*parts));

    out->topic_name = in->name;
    PROTO_ARRAY_NEW(&r->arena, AlterReplicaLogDirsResponse_AlterReplicaLogDirPartitionResult, out->partitions,
                    in->partitions.n);
    for (int32_t i = 0; i < in->partitions.n; i++) {
        struct moved_part *part = &parts[i];
        enum err err;

        part->move.dir = dir;
        part->out = &out->partitions.v[i];
        part->item.id.index = part->out->partition_index = in->partitions.v[i];
        err = part_check(r, in->name, allowed, part);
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
    int32_t n = 0, at = 0;

    for (int32_t i = 0; i < in->dirs.n; i++)
        n += in->dirs.v[i].topics.n;
    PROTO_ARRAY_NEW(&r->arena, AlterReplicaLogDirsResponse_AlterReplicaLogDirTopicResult, out->results, n);
    for (int32_t i = 0; i < in->dirs.n; i++) {
        int dir = find_log_dir_index(r, in->dirs.v[i].path);

        for (int32_t j = 0; j < in->dirs.v[i].topics.n; j++)
            add_topic_partitions(s, &in->dirs.v[i].topics.v[j], dir, allowed, &out->results.v[at++]);
    }
    scatter_send(s);
}
