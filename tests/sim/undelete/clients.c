/* The producers and the groups of the scenario `undelete`. They never learn of a deletion, and just go on. */
#include "proto/bigend.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/SyncGroup.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "tests/sim/transactions/producer.h"
#include "world.h"

enum { TIMEOUT_MS = 2500, BATCH_MAX = 2, VALUE_BYTES = 24, COMMON_KEYS = 3, PRODUCE_BY_ID = 13 };
enum role {
    PLAIN,
    IDEMPOTENT,
    IDEMPOTENT_BY_ID,
    TRANSACTIONAL_V1,
    TRANSACTIONAL_V2,
    COMMITTER,
    ADMIN,
    ROLES
};

void undelete_client_sleep(struct undelete_client *c, int up_to_ms)
{
    caller_sleep(&c->caller, (1 + undelete_below(c->world, up_to_ms)) * NS_PER_MS);
}

const void *undelete_request(struct undelete_client *c, int node, int version, const void *in)
{
    for (int tries = 0; !node || (tries > 0 && tries < 4 && c->world->absent & NODE_BIT(node)); tries++)
        node = 1 + undelete_below(c->world, c->world->n);
    c->caller.ask.timeout = TIMEOUT_MS * NS_PER_MS;
    const void *out = caller_request(&c->caller, node, version, in);

    c->caller.ask.timeout = 0;
    return out;
}

/* ---- what all producers do ---- */

/* A producer's state for one partition of a name. */
struct lane {
    int name, partition;
    int leader;     /* 0: unknown */
    struct uuid id; /* of the topic in which the producer has found that leader */
    int32_t sequence;
    int first, n;         /* the records of the batch that isn't acknowledged yet */
    int n_unanswered;     /* attempts to send them */
    uint64_t may_be_in;   /* the incarnations in which earlier batches were acknowledged */
    uint64_t last_was_in; /* and the last batch */
    bool has_late_batch;  /* an earlier batch may still arrive */
};

struct producer_client {
    struct undelete_client *c;
    struct batch_sender sender;
    const char *transactional_id;
    int version;
    struct lane lanes[NAMES][PARTITIONS_MAX];
};

static struct lane *draw_lane(struct producer_client *p)
{
    const int name = undelete_below(p->c->world, NAMES);
    const struct incarnation *topic = p->c->world->ledger.current[name];
    const int partition = undelete_below(p->c->world, topic ? topic->n_partitions : 1);
    struct lane *lane = &p->lanes[name][partition];

    lane->name = name;
    lane->partition = partition;
    return lane;
}

static bool find_leader(struct producer_client *p, struct lane *lane)
{
    struct undelete_client *c = p->c;

    if (lane->leader)
        return true;
    const bool may_create = c->world->creates_automatically && !c->world->clients_must_end;
    const struct MetadataResponse *out =
        undelete_request(c, 0, 12,
                         WIRE_BUILD(&c->caller.ask, Metadata, .topic = undelete_topic_names[lane->name],
                                    .may_create = may_create));

    if (!out || out->topics.n != 1)
        return false;
    each (partition, out->topics.v->partitions)
        if (partition->partition_index == lane->partition && partition->leader_id > 0) {
            lane->leader = partition->leader_id;
            lane->id = out->topics.v->topic_id;
        }
    return lane->leader > 0;
}

static void make_batch(struct producer_client *p, struct lane *lane, const enum outcome *transaction)
{
    struct undelete_world *w = p->c->world;

    lane->first = w->ledger.records.n;
    lane->n = 1 + undelete_below(w, BATCH_MAX);
    lane->n_unanswered = 0;
    for (int i = 0; i < lane->n; i++)
        *vector_add(&w->ledger.arena, &w->ledger.records) =
            (struct sent_record){.window = {lane->name, STILL, 0},
                                 .partition = lane->partition,
                                 .key = max(undelete_below(w, 2 * COMMON_KEYS) - COMMON_KEYS, -1),
                                 .producer_id = p->sender.id,
                                 .transaction = transaction};
}

static struct ProduceRequest *build_request(struct producer_client *p, const struct lane *lane)
{
    struct wire_request *ask = &p->c->caller.ask;
    struct ProduceRequest *in = wire_produce_in(ask, -1, TIMEOUT_MS - 500);
    struct batch_record records[BATCH_MAX] = {0};

    for (int i = 0; i < lane->n; i++) {
        const int key = p->c->world->ledger.records.v[lane->first + i].key;

        records[i].value = slice_of(arena_alloc(&ask->arena, VALUE_BYTES), VALUE_BYTES);
        put_be32(records[i].value.p, (uint32_t)(lane->first + i));
        records[i].key = key < 0 ? records[i].value : SLICE(arena_printf(&ask->arena, "%d", key));
        records[i].timestamp = io_wall_ms(p->c->caller.io);
    }
    p->sender.sequence = lane->sequence;
    in->transactional_id = p->transactional_id ? SLICE(p->transactional_id) : SLICE_NULL;
    wire_produce_add(ask, in, SLICE(undelete_topic_names[lane->name]), lane->partition,
                     wire_batch(&ask->arena, p->sender.id < 0 ? NULL : &p->sender, records, lane->n));
    if (p->version == PRODUCE_BY_ID)
        in->topic_data.v->topic_id = lane->id;
    return in;
}

static void widen_windows(struct undelete_ledger *l, const struct lane *lane, struct window attempt)
{
    for (struct sent_record *r = &l->records.v[lane->first]; r < &l->records.v[lane->first + lane->n]; r++) {
        r->window.from = min(r->window.from, attempt.from);
        r->window.to = lane->n_unanswered > 0 ? STILL : attempt.to;
    }
}

/* Sends the lane's batch once. Returns the error, and the incarnations that the batch may have reached. */
static enum err send_batch(struct producer_client *p, struct lane *lane, uint64_t *reached)
{
    struct undelete_ledger *l = &p->c->world->ledger;
    const int node = lane->leader;
    struct window attempt = window_open(l, lane->name, node);

    lane->n_unanswered++;
    widen_windows(l, lane, attempt);
    const struct ProduceResponse *out = undelete_request(p->c, node, p->version, build_request(p, lane));
    const struct ProduceResponse_PartitionProduceResponse *result = wire_produce_result(out);

    lane->n_unanswered -= out != NULL;
    attempt.to = out ? l->offset : STILL;
    widen_windows(l, lane, attempt);
    if (out)
        window_close(l, &attempt, node);
    *reached = window_incarnations(l, attempt);
    if (p->version == PRODUCE_BY_ID)
        *reached = UINT64_C(1) << incarnation_by_id(l, lane->id)->number;
    sim_note(
        l->s,
        "CLIENT producer %lld epoch %d sequence %d: record %d to %s-%d on node %d: offset %lld, error %d",
        (long long)p->sender.id, p->sender.epoch, lane->sequence, lane->first,
        undelete_topic_names[lane->name], lane->partition, node, (long long)result->base_offset,
        result->error_code);
    if (result->error_code) {
        lane->leader = 0;
        return err_of_wire(result->error_code);
    }
    SIM_CHECK(*reached, "record %d is acknowledged, but its topic doesn't exist", lane->first);
    for (int i = 0; i < lane->n; i++)
        *vector_add(&l->arena, &l->placements) =
            (struct placement){lane->first + i, result->base_offset + i, *reached, NOT_READ};
    lane->may_be_in |= lane->last_was_in = *reached;
    lane->has_late_batch |= lane->n_unanswered > 0;
    lane->sequence += lane->n;
    lane->n = 0;
    return E_OK;
}

/* ---- producers without transactions ---- */

static void get_producer_id(struct producer_client *p)
{
    for (;; undelete_client_sleep(p->c, 100)) {
        struct InitProducerIdRequest *in = caller_in(&p->c->caller, API_InitProducerId);

        in->transactional_id = SLICE_NULL;
        const struct InitProducerIdResponse *out = undelete_request(p->c, 0, 4, in);

        if (out && !out->error_code) {
            p->sender = (struct batch_sender){.id = out->producer_id, .epoch = out->producer_epoch};
            memset(p->lanes, 0, sizeof(p->lanes));
            return;
        }
    }
}

/* As in Kafka, a producer leaves a gap in its sequence if an earlier batch has reached this incarnation, and
 * the last one another. Batches in the ancestors are no excuse. */
static bool has_left_gap(const struct lane *lane, uint64_t reached)
{
    const bool is_last_here = lane->last_was_in == reached && __builtin_popcountll(reached) == 1;

    return !is_last_here && (lane->has_late_batch || lane->may_be_in & reached);
}

/* Makes one attempt to send the lane's batch. */
static void produce(struct producer_client *p, struct lane *lane)
{
    struct undelete_ledger *l = &p->c->world->ledger;
    const struct uuid known_id = lane->id;
    uint64_t reached;

    if (!find_leader(p, lane))
        return;
    if (p->version == PRODUCE_BY_ID && !uuid_eq(lane->id, known_id)) {
        const struct incarnation *known = incarnation_by_id(l, known_id);

        if (known && incarnation_by_id(l, lane->id) < known) { /* the broker's metadata is old */
            lane->id = known_id;
            lane->leader = 0;
            return;
        }
        /* Some clients begin anew in a topic with another id. An undeleted topic has seen these sequences. */
        *lane = (struct lane){lane->name, lane->partition, lane->leader, .id = lane->id};
    }
    if (lane->n == 0)
        make_batch(p, lane, NULL);
    const enum err err = send_batch(p, lane, &reached);

    if (err == E_OUT_OF_ORDER_SEQUENCE_NUMBER) {
        SIM_CHECK(has_left_gap(lane, reached), "record %d is refused as out of order", lane->first);
        get_producer_id(p);
    } else if (err) {
        SIM_CHECK(reaction_is_retry(react_as(LIBRARY_JAVA, IN_PRODUCE, err_wire(err))),
                  "record %d is refused: %s", lane->first, err_text(err));
    }
}

/* No record may be refused for ever. So in the end, each partition has to take one more batch. */
static void flush_lanes(struct producer_client *p)
{
    struct undelete_ledger *l = &p->c->world->ledger;

    for (int i = 0; i < NAMES * PARTITIONS_MAX; i++) {
        const int name = i % NAMES, partition = i / NAMES;
        struct lane *lane = &p->lanes[name][partition];

        for (lane->last_was_in = 0; !lane->last_was_in; undelete_client_sleep(p->c, 30)) {
            const struct incarnation *topic = l->current[name];

            if (!topic || topic->is_closed || partition >= topic->n_partitions)
                break;
            lane->name = name;
            lane->partition = partition;
            produce(p, lane);
        }
    }
}

static void run_producer(struct undelete_client *c)
{
    struct producer_client p = {
        .c = c, .sender.id = -1, .version = c->number == IDEMPOTENT_BY_ID ? PRODUCE_BY_ID : 11};

    if (c->number != PLAIN)
        get_producer_id(&p);
    for (; !c->world->clients_must_end; undelete_client_sleep(c, 300))
        produce(&p, draw_lane(&p));
    flush_lanes(&p);
}

/* ---- transactional producers ---- */

static bool add_partition(struct producer_client *p, const struct lane *lane)
{
    struct caller *caller = &p->c->caller;
    const int node = caller_coordinator(caller, 1, p->transactional_id);
    int32_t partition = lane->partition;
    struct AddPartitionsToTxnRequest_AddPartitionsToTxnTopic topic = {
        .name = SLICE(undelete_topic_names[lane->name]), .partitions = {&partition, 1}};

    for (int tries = 0; tries < 5; tries++, undelete_client_sleep(p->c, 50)) {
        struct AddPartitionsToTxnRequest *in = caller_in(caller, API_AddPartitionsToTxn);

        in->v3_and_below_transactional_id = SLICE(p->transactional_id);
        in->v3_and_below_producer_id = p->sender.id;
        in->v3_and_below_producer_epoch = p->sender.epoch;
        in->v3_and_below_topics.v = &topic;
        in->v3_and_below_topics.n = 1;
        const struct AddPartitionsToTxnResponse *out = undelete_request(p->c, node, 3, in);

        if (out && !out->results_by_topic_v3_and_below.v->results_by_partition.v->partition_error_code)
            return true;
    }
    return false;
}

/* Writes a few batches. Returns false if the transaction can't be committed. */
static bool write_transaction(struct producer_client *p, const enum outcome *outcome, bool is_v2)
{
    for (int batches = 1 + undelete_below(p->c->world, 3); batches > 0; undelete_client_sleep(p->c, 300)) {
        struct lane *lane = draw_lane(p);
        enum err err = E_CONCURRENT_TRANSACTIONS;
        uint64_t reached;

        if (p->c->world->clients_must_end)
            return false;
        if (!find_leader(p, lane))
            continue;
        if (!is_v2 && !add_partition(p, lane))
            return false;
        make_batch(p, lane, outcome);
        for (int tries = 0; tries < 3 && err && find_leader(p, lane); tries++)
            err = send_batch(p, lane, &reached);
        if (err)
            return false;
        batches--;
    }
    return true;
}

/* A transactional producer may need a restart, so this one begins anew after each error. It also does after a
 * repeated EndTxn, which could end its next transaction. */
static void run_transactions(struct undelete_client *c)
{
    const bool is_v2 = c->number == TRANSACTIONAL_V2;
    struct txn_producer t = {.c = &c->caller, .id = is_v2 ? "payments-2" : "payments-1", .v2 = is_v2};
    struct producer_client p = {.c = c, .transactional_id = t.id, .version = is_v2 ? 12 : 11};

    for (bool must_restart = true; must_restart || !c->world->clients_must_end;) {
        enum outcome *outcome = arena_alloc(&c->world->ledger.arena, sizeof(*outcome));

        if (must_restart)
            txn_producer_begin(&t);
        if (c->world->clients_must_end)
            break;
        for (int i = 0; i < NAMES * PARTITIONS_MAX && (must_restart || is_v2); i++)
            p.lanes[i % NAMES][i / NAMES].sequence = 0;
        p.sender = (struct batch_sender){t.producer_id, t.epoch, .transactional = true};
        t.has_repeated_end = false;
        must_restart = !write_transaction(&p, outcome, is_v2);
        if (must_restart)
            continue;
        const bool commits = undelete_below(c->world, 3) > 0;

        *outcome = commits ? OUTCOME_UNKNOWN : OUTCOME_OPEN_OR_ABORTED;
        const bool has_ended = txn_producer_end(&t, commits) == STEP_OK;

        if (commits && has_ended)
            *outcome = OUTCOME_COMMITTED;
        must_restart = !has_ended || t.has_repeated_end;
    }
}

/* ---- groups ---- */

struct member {
    const char *id; /* NULL: it has to join */
    int32_t generation;
};

static void join_group(struct undelete_client *c, int node, struct member *m)
{
    /* version 0, the two topics, and no user data */
    static const char subscription[] = "\0\0\0\0\0\2\0\6orders\0\7refunds\xff\xff\xff\xff";
    struct JoinGroupRequest_JoinGroupRequestProtocol protocol = {
        SLICE("range"), slice_of(subscription, sizeof(subscription) - 1)};
    struct JoinGroupRequest *join = caller_in(&c->caller, API_JoinGroup);

    join->group_id = SLICE(undelete_group_names[GROUP_WITH_MEMBER]);
    join->session_timeout_ms = 6000;
    join->rebalance_timeout_ms = 500;
    join->protocol_type = SLICE("consumer");
    join->protocols.v = &protocol;
    join->protocols.n = 1;
    const struct JoinGroupResponse *joined = undelete_request(c, node, 3, join);

    if (!joined || joined->error_code)
        return;
    *m = (struct member){arena_str(&c->world->ledger.arena, joined->member_id), joined->generation_id};
    struct SyncGroupRequest *sync = caller_in(&c->caller, API_SyncGroup);

    sync->group_id = SLICE(undelete_group_names[GROUP_WITH_MEMBER]);
    sync->member_id = SLICE(m->id);
    sync->generation_id = m->generation;
    sync->assignments.n = 0;
    (void)undelete_request(c, node, 2, sync);
}

/* Commits the offset after one of the last acknowledged records. */
static void commit_offset(struct undelete_client *c, int node, int group, struct member *m)
{
    struct undelete_ledger *l = &c->world->ledger;
    const struct placement read = l->placements.v[max(l->placements.n - 1 - undelete_below(c->world, 5), 0)];
    const struct sent_record *record = &l->records.v[read.record];
    struct sent_commit *commit = arena_alloc(&l->arena, sizeof(*commit));
    const int index = l->commits.n;

    *commit = (struct sent_commit){window_open(l, record->window.name, node), group, record->partition,
                                   .offset = read.offset + 1};
    if (window_incarnations(l, commit->window) != read.incarnations ||
        __builtin_popcountll(read.incarnations) > 1)
        commit->offset = 0; /* the record may be in another incarnation */
    *vector_add(&l->arena, &l->commits) = commit;
    const struct OffsetCommitResponse *out = undelete_request(
        c, node, 8,
        WIRE_BUILD(&c->caller.ask, OffsetCommit, .group = undelete_group_names[group], .member = m->id,
                   .generation = m->generation, .topic = undelete_topic_names[commit->window.name],
                   .partition = commit->partition, .offset = commit->offset,
                   .metadata = SLICE(arena_printf(&l->arena, "%d", index))));

    if (!out)
        return;
    const enum err err = err_of_wire(out->topics.v->partitions.v->error_code);

    window_close(l, &commit->window, node);
    commit->is_acknowledged = !err;
    sim_note(l->s, "CLIENT commit %d of group %s for %s-%d on node %d: %s", index,
             undelete_group_names[group], undelete_topic_names[commit->window.name], commit->partition, node,
             err_text(err));
    if (err == E_UNKNOWN_MEMBER_ID || err == E_ILLEGAL_GENERATION || err == E_REBALANCE_IN_PROGRESS)
        *m = (struct member){0};
}

static void run_committer(struct undelete_client *c)
{
    struct member members[GROUPS] = {0};

    for (; !c->world->clients_must_end; undelete_client_sleep(c, 400)) {
        const int group = undelete_below(c->world, GROUPS);
        const int node = caller_coordinator(&c->caller, 0, undelete_group_names[group]);

        if (group == GROUP_WITH_MEMBER && !members[group].id)
            join_group(c, node, &members[group]);
        else if (c->world->ledger.placements.n > 0)
            commit_offset(c, node, group, &members[group]);
    }
}

/* ---- all clients ---- */

static void run_client(struct caller *caller)
{
    struct undelete_client *c = container_of(caller, struct undelete_client, caller);

    if (c->number == ADMIN)
        undelete_run_admin(c);
    else if (c->number == COMMITTER)
        run_committer(c);
    else if (c->number >= TRANSACTIONAL_V1)
        run_transactions(c);
    else
        run_producer(c);
    c->world->n_running--;
}

void undelete_clients_start(struct undelete_world *w)
{
    struct io *io = sim_node(w->s, UNDELETE_CLIENTS_NODE);
    struct loop *loop = loop_start(io, LOOP_NET, "clients");

    for (int role = 0; role < ROLES; role++) {
        struct undelete_client *c = arena_alloc(&w->ledger.arena, sizeof(*c));

        *c = (struct undelete_client){.world = w, .number = role};
        *vector_add(&w->ledger.arena, &w->clients) = c;
        caller_start(&c->caller, w->s, io, loop, w->n, run_client);
    }
    w->n_running = ADMIN; /* the administrator never ends */
}

void undelete_clients_drop(struct undelete_world *w)
{
    sim_crash(w->s, UNDELETE_CLIENTS_NODE, SIM_PROCESS);
    each_value (c, w->clients)
        caller_drop(&c->caller);
}
