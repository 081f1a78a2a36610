#include "broker/api/group_scatter.h"
#include "broker/api/cluster.h"
#include "broker/api/partition_call.h"
#include "broker/coordinator/transaction_check.h"
#include "metadata/features.h"
#include "proto_gen.h"

struct group_scatter {
    void (*done)(struct request *r);
    struct frame_release release; /* for a member that waits for others */
};

/* The transaction of an offset commit. Its coordinator must know that the transaction writes to the group's partition, because it
 * ends the transaction only in partitions that it knows.
 *
 *     partition_verify() ─► transaction_check_start() ─► coordinator ─► group_coordinator_call() */
struct group_transaction {
    struct group_part *part;
    struct group_producer producer;
    struct verification_wait verify;
    struct transaction_check check;
    struct transaction_check_partition partition;
};

/* For clients of transaction.version 2 the broker adds the group's partition to the transaction. Older
 * clients add it themselves, and the broker verifies that. */
static void transaction_init(struct group_part *p, struct request *r)
{
    const struct TxnOffsetCommitRequest *in = r->in;
    struct group_transaction *t = arena_alloc(&r->arena, sizeof(*t));
    bool add = r->version >= 5;

    p->call.request.api = API_OffsetCommit;
    p->call.request.version = 8;
    p->call.request.producer = &t->producer;
    t->producer = (struct group_producer){.id = in->producer_id, .epoch = in->producer_epoch};
    if (!add && !config_bool(r->net->config, C_transaction_partition_verification_enable))
        return;
    p->transaction = t;
    t->part = p;
    t->verify = (struct verification_wait){
        .producer_id = in->producer_id, .producer_epoch = in->producer_epoch, .sequence = -1, .add = add};
    t->check = (struct transaction_check){.transactional_id = in->transactional_id,
                                          .producer_id = in->producer_id,
                                          .producer_epoch = in->producer_epoch,
                                          .add = add,
                                          .old_client = r->version < 4,
                                          .partitions = &t->partition,
                                          .partitions_n = 1,
                                          .net = r->net};
}

static void part_init(struct group_part *p, struct request *r, const void *in, void *out)
{
    p->call.request = (struct group_request){.api = r->handler->key,
                                             .version = r->version,
                                             .client_id = r->client_id,
                                             .in = in,
                                             .out = out,
                                             .arena = &r->arena};
    list_init(&p->call.request.link);
    if (r->handler->key == API_TxnOffsetCommit)
        transaction_init(p, r);
    if (r->handler->key == API_JoinGroup || r->handler->key == API_ConsumerGroupHeartbeat) {
        p->call.request.client_host = SLICE(arena_printf(&r->arena, "/%s", peer_ip_text(r)));
        io_random(r->net->node->io, &p->call.request.random, sizeof(p->call.request.random));
    }
}

void group_request_refuse(struct request *r, const void *in, void *out, enum err err)
{
    struct group_part p = {0};

    part_init(&p, r, in, out);
    group_refuse(&p.call.request, err);
}

bool consumer_protocol_on(const struct request *r)
{
    struct config_list protocols = config_list(r->net->config, C_group_coordinator_rebalance_protocols);

    for (int i = 0; i < protocols.n; i++)
        if (strcmp(protocols.v[i], "consumer") == 0)
            return image_feature(r->net->image, FEATURE_GROUP) > 0;
    return false;
}

/* ---- on the DISK loop ---- */

/* authorize() is for the NET loop: it uses that loop's image. */
static bool may_describe(const struct group_call *call, struct slice topic)
{
    const struct group_part *p = container_of(call, const struct group_part, call);
    const struct request *r = p->shard->scatter->request;
    const struct disk_loop *disk = p->shard->disk;
    const struct acl_question q = {
        .who = *r->principal, .ip = r->peer->ip, .operation = OP_DESCRIBE, .type = RES_TOPIC, .name = topic};

    return !disk->node->authorizer || authorizer_allows(disk->node->authorizer, disk->image, &q);
}

static void part_answered(struct group_call *call)
{
    shard_release(container_of(call, struct group_part, call)->shard);
}

/* Translates errors of transaction coordinators and partitions into those that clients of a group coordinator know. */
static enum err transaction_err(enum err err)
{
    switch (err) {
    case E_NETWORK_EXCEPTION:
        return E_COORDINATOR_LOAD_IN_PROGRESS;
    case E_NOT_ENOUGH_REPLICAS:
    case E_UNKNOWN_TOPIC_OR_PARTITION:
        return E_COORDINATOR_NOT_AVAILABLE;
    case E_NOT_LEADER_OR_FOLLOWER:
    case E_KAFKA_STORAGE_ERROR:
    case E_UNKNOWN_TOPIC_ID:
        return E_NOT_COORDINATOR;
    default:
        return err;
    }
}

static void transaction_verified(struct verification_wait *w, enum err err)
{
    struct group_part *p = container_of(w, struct group_transaction, verify)->part;

    if (!err) {
        group_coordinator_call(p->shard->disk->groups, p->item.partition, &p->call);
        return;
    }
    group_refuse(&p->call.request, transaction_err(err));
    part_answered(&p->call);
}

static void check_done(struct transaction_check *c)
{
    shard_release(container_of(c, struct group_transaction, check)->part->shard);
}

static void transaction_verify(struct group_part *part)
{
    struct group_transaction *t = part->transaction;
    struct partitions *ps = part->shard->disk->partitions;
    struct partition *p;
    enum err err = partition_find(ps, &part->item.topic_id, part->item.partition, &p);

    t->verify.done = transaction_verified;
    if (err) {
        transaction_verified(&t->verify, err);
    } else if (partition_verify(ps, p, &t->verify)) {
        shard_hold(part->shard); /* the answer may come after the wait has ended */
        t->partition = (struct transaction_check_partition){.topic = SLICE("__consumer_offsets"),
                                                            .topic_id = part->item.topic_id,
                                                            .partition = part->item.partition,
                                                            .question = t->verify.question};
        t->check.disk = part->shard->disk;
        t->check.done = check_done;
        transaction_check_start(&t->check);
    }
}

static void part_visit(struct shard *shard, struct scatter_item *it)
{
    struct group_part *p = container_of(it, struct group_part, item);

    shard_hold(shard);
    p->shard = shard;
    p->call.request.arena = &shard->arena;
    p->call.answered = part_answered;
    p->call.may_describe = may_describe;
    if (p->transaction)
        transaction_verify(p);
    else
        group_coordinator_call(shard->disk->groups, it->partition, &p->call);
}

/* A member may wait long for the others. The group has copied what it needs of its request. */
static void parts_visited(struct shard *shard)
{
    struct group_scatter *g = shard->scatter->state;
    struct request *r = shard->scatter->request;

    if (shard->holds > 1 && (r->handler->key == API_JoinGroup || r->handler->key == API_SyncGroup))
        request_release_frame(r, &g->release, true);
    shard_release(shard);
}

/* ---- on the NET loop ---- */

static void groups_done(struct scatter *s)
{
    const struct group_scatter *g = s->state;

    g->done(s->request);
}

struct scatter *group_scatter_new(struct request *r, void (*done)(struct request *r))
{
    struct scatter *s = scatter_new(r, part_visit, parts_visited, groups_done);
    struct group_scatter *g = arena_alloc(&r->arena, sizeof(*g));

    g->done = done;
    s->state = g;
    return s;
}

struct scatter *group_ask_all(struct request *r, void (*done)(struct request *r))
{
    const struct image_topic *topic = image_topic_by_name(r->net->image, SLICE("__consumer_offsets"));
    struct scatter *s = group_scatter_new(r, done);

    for (int32_t i = 0; topic && i < (int32_t)topic->partitions.count; i++) {
        struct scatter_item item = {.partition = i};
        struct group_part *p;

        if (!coordinator_resolve(r, topic, &item))
            continue;
        p = arena_alloc(&r->arena, sizeof(*p));
        p->item = item;
        part_init(p, r, r->in, proto_new(r->handler->out, &r->arena, 1));
        scatter_add(s, &p->item);
    }
    scatter_go(s);
    return s;
}

void group_ask(struct scatter *s, struct slice group, const void *in, void *out)
{
    struct request *r = s->request;
    const struct image_topic *topic = image_topic_by_name(r->net->image, SLICE("__consumer_offsets"));
    struct group_part *p = arena_alloc(&r->arena, sizeof(*p));

    part_init(p, r, in, out);
    if (topic)
        p->item.partition = group_partition(group, (int32_t)topic->partitions.count);
    if (!coordinator_resolve(r, topic, &p->item)) {
        group_refuse(&p->call.request, E_NOT_COORDINATOR);
        return;
    }
    if (p->transaction)
        p->transaction->partition = (struct transaction_check_partition){.topic = SLICE("__consumer_offsets"),
                                                                         .partition = p->item.partition};
    scatter_add(s, &p->item);
}
