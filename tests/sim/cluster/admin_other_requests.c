/* Sends requests about leaders, replicas, features and brokers, and checks the responses. Some, such as AlterPartition, are normally
 * sent only by brokers; here a client sends them in a broker's name. */
#include "admin_client_internal.h"
#include "proto/schema/AlterPartition.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/UnregisterBroker.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/sim/scenario.h"
#include <stdio.h>

enum { PREFERRED, UNCLEAN, UPGRADE = 1, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE, MOVE_MAX = 4 };

static const struct model_topic *own_topic(const struct admin_client *a)
{
    char name[MODEL_NAME];

    owned_name(a, a->at, name);
    return model_topic(metadata_check_model(a->c->history), name);
}

/* Chooses an existing topic of this client, and a partition of it. */
static const struct model_topic *pick_part(struct admin_client *a)
{
    const struct model_topic *t = admin_client_pick_topic(a, OWN_SURE) ? own_topic(a) : NULL;

    a->part = t ? (int)sim_below(a->c->s, (uint64_t)t->n_parts) : 0;
    return t;
}

static const struct model_part *now_of(const struct model_topic *t, int part)
{
    return &t->part[part][t->n_part[part] - 1];
}

static int any_broker(const struct admin_client *a)
{
    uint32_t among = a->c->brokers;

    for (int n = (int)sim_below(a->c->s, (uint64_t)a->c->n_brokers); n > 0; n--)
        among &= among - 1;
    return __builtin_ctz(among);
}

/* ---- leaders ---- */

static void elect(struct admin_client *a)
{
    char name[MODEL_NAME];
    const struct model_topic *t = pick_part(a);

    if (!t)
        return;
    a->target = sim_below(a->c->s, 3) ? PREFERRED : UNCLEAN;
    owned_name(a, a->at, name);
    admin_client_send(a, REQ_ELECT, 2,
                      WIRE_BUILD(&a->ask, ElectLeaders, .topic = name, .partition = a->part,
                                 .is_unclean = a->target == UNCLEAN, .timeout_ms = TIMEOUT_MS));
}

static void elected(struct admin_client *a)
{
    const struct ElectLeadersResponse *out = a->ask.out;
    int16_t code = out->error_code;

    if (code == 0) {
        SIM_CHECK(out->replica_election_results.n == 1 &&
                      out->replica_election_results.v[0].partition_result.n == 1,
                  "the response has the wrong number of entries");
        code = out->replica_election_results.v[0].partition_result.v[0].error_code;
    }
    if (code == err_wire(E_ELECTION_NOT_NEEDED) || code == err_wire(E_PREFERRED_LEADER_NOT_AVAILABLE))
        return;
    admin_client_check_error(a, code, E_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    if (!admin_client_succeeded(a, code))
        return;
    SIM_CHECK(a->target == UNCLEAN || model_elected(own_topic(a), a->part, a->since),
              "client %d: an election of topic %d-%d was acknowledged but isn't in the log", a->number, a->at,
              a->part);
    a->c->tally.elections++;
}

/* ---- replicas ---- */

static void move(struct admin_client *a)
{
    char name[MODEL_NAME];
    int32_t brokers[MOVE_MAX];
    const struct model_topic *t = pick_part(a);
    int most = min(a->c->n_brokers, MOVE_MAX), n = (int)sim_below(a->c->s, (uint64_t)most + 1);

    if (!t)
        return;
    a->targets = 0;
    for (int i = 0; i < n; i++) {
        do
            brokers[i] = any_broker(a);
        while (a->targets >> brokers[i] & 1);
        a->targets |= 1u << brokers[i];
    }
    owned_name(a, a->at, name);
    admin_client_send(a, REQ_MOVE, 1,
                      WIRE_BUILD(&a->ask, AlterPartitionReassignments, .topic = name, .partition = a->part,
                                 .brokers = {brokers, n}, .timeout_ms = TIMEOUT_MS));
}

static void moved(struct admin_client *a)
{
    const struct AlterPartitionReassignmentsResponse *out = a->ask.out;
    int16_t code = out->error_code;

    if (code == 0) {
        SIM_CHECK(out->responses.n == 1 && out->responses.v[0].partitions.n == 1,
                  "the response has the wrong number of entries");
        code = out->responses.v[0].partitions.v[0].error_code;
    }
    if (code == err_wire(E_INVALID_REPLICA_ASSIGNMENT)) /* a target broker isn't registered */
        return;
    admin_client_check_error(a, code, E_NO_REASSIGNMENT_IN_PROGRESS);
    if (!admin_client_succeeded(a, code))
        return;
    SIM_CHECK(model_replicated(own_topic(a), a->part, a->targets, a->since),
              "client %d: the move of topic %d-%d to %x was acknowledged but isn't in the log", a->number,
              a->at, a->part, a->targets);
    a->c->tally.moves++;
}

/* ---- features ---- */

static void feature(struct admin_client *a)
{
    int upgrade_type = UPGRADE;

    a->target = (int)sim_below(a->c->s, 3) > 0;
    const bool validate_only = sim_below(a->c->s, 4) == 0;
    if (!a->target)
        upgrade_type = a->c->spared || sim_below(a->c->s, 2) ? SAFE_DOWNGRADE : UNSAFE_DOWNGRADE;
    a->part = validate_only;
    admin_client_send(a, REQ_FEATURE, 2,
                      WIRE_BUILD(&a->ask, UpdateFeatures, .feature = MODEL_ELR, .level = a->target,
                                 .upgrade_type = upgrade_type, .timeout_ms = TIMEOUT_MS,
                                 .validate_only = validate_only));
}

static void check_feature_response(struct admin_client *a)
{
    const struct UpdateFeaturesResponse *out = a->ask.out;

    admin_client_check_error(a, out->error_code, E_INVALID_UPDATE_VERSION);
    if (!admin_client_succeeded(a, out->error_code) || a->part)
        return;
    SIM_CHECK(model_level(metadata_check_model(a->c->history), MODEL_ELR, a->target, a->since),
              "client %d: " MODEL_ELR " = %d was acknowledged but isn't in the log", a->number, a->target);
    a->c->tally.levels++;
}

/* ---- brokers ---- */

static void unregister(struct admin_client *a)
{
    struct UnregisterBrokerRequest *in = wire_in(&a->ask, API_UnregisterBroker);

    if (sim_below(a->c->s, 6)) /* rarely, because a live broker registers again at once */
        return;
    a->target = any_broker(a);
    if (a->target == a->c->spared)
        return;
    in->broker_id = a->target;
    admin_client_send(a, REQ_UNREGISTER, 0, in);
}

static void unregistered(struct admin_client *a)
{
    const struct UnregisterBrokerResponse *out = a->ask.out;

    admin_client_check_error(a, out->error_code, E_BROKER_ID_NOT_REGISTERED);
    if (!admin_client_succeeded(a, out->error_code))
        return;
    SIM_CHECK(metadata_check_model(a->c->history)->brokers[a->target].removed_at > a->since,
              "client %d: unregistering broker %d was acknowledged but isn't in the log", a->number,
              a->target);
    a->c->tally.removals++;
}

/* Proposes an ISR of the leader and random replicas, which may be fenced. */
static void in_sync(struct admin_client *a)
{
    struct AlterPartitionRequest *in = wire_in(&a->ask, API_AlterPartition);
    struct AlterPartitionRequest_PartitionData *d;
    struct arena *m = &a->ask.arena;
    const struct model_topic *t = pick_part(a);
    const struct model_part *p = t ? now_of(t, a->part) : NULL;
    bool all = sim_below(a->c->s, 2);

    if (!p || p->leader < 0)
        return;
    in->broker_id = p->leader;
    in->broker_epoch = metadata_check_model(a->c->history)->brokers[p->leader].epoch;
    PROTO_ARRAY_NEW(m, AlterPartitionRequest_TopicData, in->topics, 1);
    in->topics.v[0].topic_id = t->id;
    PROTO_ARRAY_NEW(m, AlterPartitionRequest_PartitionData, in->topics.v[0].partitions, 1);
    d = &in->topics.v[0].partitions.v[0];
    d->partition_index = a->part;
    d->leader_epoch = p->leader_epoch;
    d->partition_epoch = p->partition_epoch;
    d->new_isr.v = arena_array(m, int32_t, MODEL_NODES);
    d->new_isr.n = 0;
    for (int i = 1; i < MODEL_NODES; i++)
        if (p->replicas >> i & 1 && (i == p->leader || all || sim_below(a->c->s, 2)))
            d->new_isr.v[d->new_isr.n++] = i;
    admin_client_send(a, REQ_ISR, 2, in);
}

static void check_isr_response(struct admin_client *a)
{
    const struct AlterPartitionResponse *out = a->ask.out;
    int16_t code = out->error_code;

    if (code == 0 && out->topics.n == 1 && out->topics.v[0].partitions.n == 1)
        code = out->topics.v[0].partitions.v[0].error_code;
    a->c->tally.isrs +=
        admin_client_succeeded(a, code); /* committed_metadata.c checks the resulting records */
}

static void send_stale_heartbeat(struct admin_client *a)
{
    struct BrokerHeartbeatRequest *in = wire_in(&a->ask, API_BrokerHeartbeat);
    const struct model_broker *b;

    a->target = any_broker(a);
    b = &metadata_check_model(a->c->history)->brokers[a->target];
    if (b->epoch == 0)
        return;
    in->broker_id = a->target;
    in->broker_epoch = b->epoch - 1;
    in->want_fence = sim_below(a->c->s, 2);
    in->want_shut_down = sim_below(a->c->s, 2);
    admin_client_send(a, REQ_STALE_BEAT, 1, in);
}

static void check_stale_heartbeat(struct admin_client *a)
{
    const struct BrokerHeartbeatResponse *out = a->ask.out;

    SIM_CHECK(out->error_code != 0, "node %d accepts a heartbeat of broker %d with a stale epoch", a->broker,
              a->target);
    admin_client_check_error(a, out->error_code, E_STALE_BROKER_EPOCH);
    (void)admin_client_succeeded(a, out->error_code);
    a->c->tally.stale_beats += out->error_code == err_wire(E_STALE_BROKER_EPOCH);
}

/* ---- dispatch ---- */

void admin_client_send_other(struct admin_client *a)
{
    static void (*const asks[])(struct admin_client * a) = {
        elect,   elect,   move,    move,    feature, unregister, send_stale_heartbeat,
        in_sync, in_sync, in_sync, in_sync, in_sync};
    enum { FORWARDED = 6, ALL = sizeof(asks) / sizeof(asks[0]) };

    asks[sim_below(a->c->s, a->direct ? ALL : FORWARDED)](a);
}

void admin_client_check_other(struct admin_client *a)
{
    static void (*const checks[REQUEST_KINDS])(struct admin_client *
                                               a) = {[REQ_ELECT] = elected,
                                                     [REQ_MOVE] = moved,
                                                     [REQ_FEATURE] = check_feature_response,
                                                     [REQ_UNREGISTER] = unregistered,
                                                     [REQ_ISR] = check_isr_response,
                                                     [REQ_STALE_BEAT] = check_stale_heartbeat};

    checks[a->request_kind](a);
}
