/* Decides ElectLeaders, and the elections that the controller starts itself:
 *  - of preferred leaders, when a broker leads too few of the partitions that prefer it;
 *  - unclean ones, for topics with unclean.leader.election.enable;
 *  - of partitions that have no leader, when their logs have been reported or a controller has failed in the
 *    middle of a decision;
 *  - of healthier replicas, when a leader is unhealthy. */
#include "base/check.h"
#include "metadata/decide/change.h"
#include "proto/schema/ElectLeaders.h"
#include <stdlib.h>

enum { PREFERRED = 0, UNCLEAN = 1 };

static bool has_preferred_leader(const struct record_partition *p)
{
    return p->leader == p->replicas.v[0];
}

static enum err elect_partition_leader(struct changer *c, int32_t index, enum election type)
{
    struct change ch;

    if (!changer_begin_change(c, index, &ch))
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (type == ELECT_PREFERRED ? has_preferred_leader(&ch.old) : ch.old.leader != NOBODY)
        return E_ELECTION_NOT_NEEDED;
    ch.election = type;
    if (changer_emit_change(c, &ch) && ch.now.leader != ch.old.leader)
        return E_OK;
    return type == ELECT_PREFERRED ? E_PREFERRED_LEADER_NOT_AVAILABLE : E_ELIGIBLE_LEADERS_NOT_AVAILABLE;
}

/* A requested unclean election may lose records. If every replica is in a directory that its broker no longer
 * has, the first replica begins again, empty, in another directory. That isn't done while the broker of a
 * replica is away, because it may have the records. */
static enum err elect_on_request(struct changer *c, int32_t index, int type)
{
    enum err err = elect_partition_leader(c, index, type == PREFERRED ? ELECT_PREFERRED : ELECT_FORCED);
    struct change ch;

    /* The election may have put a reassignment's last missing replica into the ISR. A second change completes
     * that reassignment. */
    if (!err && type != PREFERRED && changer_begin_change(c, index, &ch))
        (void)changer_emit_change(c, &ch);
    if (err != E_ELIGIBLE_LEADERS_NOT_AVAILABLE || !changer_begin_change(c, index, &ch))
        return err;
    for (int i = 0; i < ch.old.replicas.n; i++)
        if (!broker_is_active(c->tip, ch.old.replicas.v[i]) ||
            directory_is_online(image_broker(c->tip, ch.old.replicas.v[i]), ch.old.dirs.v[i]))
            return err;
    ch.election = ELECT_EMPTY;
    ch.dir_broker = ch.old.replicas.v[0];
    ch.dir = directory_for_new_replica(c->tip, ch.dir_broker);
    return changer_emit_change(c, &ch) ? E_OK : err;
}

/* ---- ElectLeaders ---- */

typedef struct ElectLeadersResponse_ReplicaElectionResult topic_result;
typedef struct ElectLeadersResponse_PartitionResult partition_result;

static void elect_in_topic(struct changer *c, const struct ElectLeadersRequest *req,
                           const struct ElectLeadersRequest_TopicPartitions *requested, topic_result *entry)
{
    const struct image_topic *t = image_topic_by_name(c->tip, requested->topic);
    struct ctl_out *o = c->out;

    entry->topic = requested->topic;
    PROTO_ARRAY_NEW(o->arena, ElectLeadersResponse_PartitionResult, entry->partition_result,
                    requested->partitions.n);
    if (t)
        changer_set_topic(c, t);
    for (int i = 0; i < requested->partitions.n; i++) {
        int32_t index = requested->partitions.v[i];
        partition_result *p = &entry->partition_result.v[i];
        enum err err = t ? elect_on_request(c, index, req->election_type) : E_UNKNOWN_TOPIC_OR_PARTITION;
        struct api_error e = api_error_plain(err);

        if (!t)
            e = api_error(o, err, "No such topic as %.*s", QUOTED(requested->topic));
        else if (err == E_UNKNOWN_TOPIC_OR_PARTITION)
            e = api_error(o, err, "No such partition as %.*s-%d", QUOTED(requested->topic), index);
        p->partition_id = index;
        api_error_set(e, &p->error_code, &p->error_message);
    }
}

struct all_elections {
    struct walk walk;
    int topics; /* in the response so far */
};

/* Elects in all topics. The response leaves out partitions that need no election. */
static void elect_in_all_topics(struct changer *c, const struct ElectLeadersRequest *req,
                                struct ElectLeadersResponse *resp)
{
    struct ctl_out *o = c->out;
    struct all_elections *s = o->state;
    const struct image_partition *p;

    if (!s) {
        s = o->state = arena_alloc(o->arena, sizeof(*s));
        PROTO_ARRAY_NEW(o->arena, ElectLeadersResponse_ReplicaElectionResult, resp->replica_election_results,
                        (int32_t)c->tip->topics.count);
    }
    walk_resume(&s->walk, c->tip, o);
    while ((p = walk_next(&s->walk))) {
        topic_result *entry;
        enum err err;

        if (partition_index(p) == 0) {
            entry = &resp->replica_election_results.v[s->topics++];
            entry->topic = arena_copy(o->arena, s->walk.topic->name);
            PROTO_ARRAY_NEW(o->arena, ElectLeadersResponse_PartitionResult, entry->partition_result,
                            (int32_t)s->walk.topic->partitions.count);
            entry->partition_result.n = 0;
        }
        entry = &resp->replica_election_results.v[s->topics - 1];
        changer_set_topic(c, s->walk.topic);
        err = elect_on_request(c, partition_index(p), req->election_type);
        if (err != E_ELECTION_NOT_NEEDED) {
            partition_result *result = &entry->partition_result.v[entry->partition_result.n++];

            result->partition_id = partition_index(p);
            api_error_set(api_error_plain(err), &result->error_code, &result->error_message);
        }
    }
}

static void refuse_all(const struct ElectLeadersRequest *req, struct ElectLeadersResponse *resp,
                       struct ctl_out *o)
{
    struct api_error e = api_error(o, E_INVALID_REQUEST, "Unknown election type %d", req->election_type);
    int n = max(req->topic_partitions.n, 0);

    resp->error_code = err_wire(e.err);
    PROTO_ARRAY_NEW(o->arena, ElectLeadersResponse_ReplicaElectionResult, resp->replica_election_results, n);
    for (int i = 0; i < n; i++) {
        const struct ElectLeadersRequest_TopicPartitions *requested = &req->topic_partitions.v[i];
        topic_result *entry = &resp->replica_election_results.v[i];

        entry->topic = requested->topic;
        PROTO_ARRAY_NEW(o->arena, ElectLeadersResponse_PartitionResult, entry->partition_result,
                        requested->partitions.n);
        for (int j = 0; j < requested->partitions.n; j++) {
            entry->partition_result.v[j].partition_id = requested->partitions.v[j];
            api_error_set(e, &entry->partition_result.v[j].error_code,
                          &entry->partition_result.v[j].error_message);
        }
    }
}

void decide_elect_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct ElectLeadersRequest *req = in;
    struct ElectLeadersResponse *resp = out;
    struct changer c;

    if (req->election_type != PREFERRED && req->election_type != UNCLEAN) {
        refuse_all(req, resp, o);
        return;
    }
    changer_init(&c, tip, o, true);
    if (req->topic_partitions.n < 0) {
        elect_in_all_topics(&c, req, resp);
    } else {
        PROTO_ARRAY_NEW(o->arena, ElectLeadersResponse_ReplicaElectionResult, resp->replica_election_results,
                        req->topic_partitions.n);
        for (int i = 0; i < req->topic_partitions.n; i++)
            elect_in_topic(&c, req, &req->topic_partitions.v[i], &resp->replica_election_results.v[i]);
    }
    changer_end(&c);
}

/* ---- elections that the controller starts ---- */

/* How many partitions prefer a broker as their leader, and how many of these it doesn't lead. */
struct share {
    int32_t id;
    int32_t preferred;
    int32_t missed;
};

/* Kept between the steps of an election. */
struct elections {
    struct walk counting, electing;
    struct share *shares; /* of the registered brokers, by id */
    size_t n;
    struct balance_done done;
};

static struct elections *get_election_state(const struct image *tip, struct ctl_out *o)
{
    struct image_brokers brokers = image_brokers_all(tip);
    const struct image_broker *b;
    struct elections *s = o->state;

    if (s)
        return s;
    s = o->state = arena_alloc(o->arena, sizeof(*s));
    s->shares = arena_array(o->arena, *s->shares, tip->brokers.count);
    while ((b = image_brokers_next(&brokers)))
        s->shares[s->n++].id = b->reg.id;
    return s;
}

static int share_compare(const void *id, const void *share)
{
    int32_t a = *(const int32_t *)id, b = ((const struct share *)share)->id;

    return (a > b) - (a < b);
}

/* Returns the share of the partition's preferred leader. NULL: that broker isn't registered. */
static struct share *preferred_leader_share(const struct elections *s, const struct image_partition *p)
{
    return bsearch(&partition_replicas(p).v[0], s->shares, s->n, sizeof(*s->shares), share_compare);
}

/* true: all partitions are counted. */
static bool count_leader_shares(struct elections *s, const struct image *tip, struct ctl_out *o)
{
    const struct image_partition *p;

    walk_resume(&s->counting, tip, o);
    while ((p = walk_next(&s->counting))) {
        struct share *share = preferred_leader_share(s, p);

        if (share) {
            share->preferred++;
            share->missed += p->leader != share->id;
        }
    }
    return s->counting.over;
}

static bool out_of_balance(const struct elections *s, const struct image_partition *p, int32_t percent)
{
    const struct share *share = preferred_leader_share(s, p);

    return share && p->leader != share->id &&
           (int64_t)share->missed * 100 > (int64_t)percent * share->preferred;
}

static bool prefers_new_broker(const struct image *tip, const struct image_partition *p,
                               const struct balance *b)
{
    const struct image_broker *preferred = image_broker(tip, partition_replicas(p).v[0]);

    return b->new_from_epoch > 0 && preferred && preferred->reg.epoch >= b->new_from_epoch;
}

/* Elects at most b->max leaders: preferred leaders of unbalanced brokers, or unclean leaders. */
static void elect_up_to_limit(struct elections *s, struct changer *c, const struct balance *b,
                              enum election type)
{
    const struct image_partition *p;

    walk_resume(&s->electing, c->tip, c->out);
    while ((p = walk_next(&s->electing))) {
        if (type == ELECT_PREFERRED ? !out_of_balance(s, p, b->percent) || prefers_new_broker(c->tip, p, b)
                                    : p->leader != NOBODY)
            continue;
        changer_set_topic(c, s->electing.topic);
        if (type == ELECT_UNCLEAN && !c->unclean_allowed)
            continue;
        if (s->done.elected == b->max) {
            s->done.more = true;
            return;
        }
        s->done.elected += !elect_partition_leader(c, partition_index(p), type);
    }
}

void decide_balance_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct elections *s = get_election_state(tip, o);
    struct changer c;

    if (!count_leader_shares(s, tip, o))
        return;
    changer_init(&c, tip, o, false);
    elect_up_to_limit(s, &c, in, ELECT_PREFERRED);
    changer_end(&c);
    *(struct balance_done *)out = s->done;
}

void decide_unclean_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct elections *s = get_election_state(tip, o);
    struct changer c;

    changer_init(&c, tip, o, false);
    elect_up_to_limit(s, &c, in, ELECT_UNCLEAN);
    changer_end(&c);
    *(struct balance_done *)out = s->done;
}

void decide_stranded_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct balance_done *done = out;
    int before = o->records.n;
    struct changer c;

    changer_init(&c, tip, o, false);
    (void)changer_walk(&c, walk_get_state(o), WALK_NO_LEADER); /* o->more says whether there is more to do */
    changer_end(&c);
    done->elected += o->records.n - before;
    done->timed_out += c.timed_out;
}

/* ---- unhealthy replicas give way ---- */

/* A quick filter, which needs none of the topic's settings. */
static bool has_unhealthy_member(const struct broker_health *a, const struct image_topic *t,
                                 const struct image_partition *p)
{
    struct ids isr = partition_isr(p);
    struct meta_record r;

    if (!health_has_problems(a))
        return false;
    partition_record(t, p, &r);
    each_value (id, isr)
        if (health_has_cut(a, id, p->leader) ||
            health_of_replica(a, &r.partition, id, partition_dir_of(p, id)) != HEALTH_GOOD)
            return true;
    return false;
}

static void give_way(struct changer *c, int32_t index, struct gave_way *done)
{
    struct change ch;
    struct ids left;
    bool moved;
    int32_t broker;
    enum replica_health health;

    c->out->cost++;
    if (!changer_begin_change(c, index, &ch))
        return;
    changer_depose_blocking_leader(c, &ch);
    if (!changer_emit_change(c, &ch))
        return;
    if (ch.now.replicas.n < ch.old.replicas.n) /* a reassignment has ended */
        return;
    left = ids_without(c->out, ch.old.isr, ch.now.isr);
    moved = ch.now.leader != ch.old.leader;
    if (!moved && left.n == 0)
        return;
    broker = moved ? ch.old.leader : left.v[0];
    health = changer_health(c, &ch, broker, ch.now.leader);
    if (done->leaders + done->isrs == 0) {
        done->broker = broker;
        done->health = health;
    }
    done->for_cuts += health == HEALTH_CUT_OFF;
    done->leaders += moved;
    done->isrs += left.n > 0;
}

void decide_give_way(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct walk *w = walk_get_state(o);
    const struct image_partition *p;
    struct changer c;

    changer_init(&c, tip, o, false);
    walk_resume(w, tip, o);
    while ((p = walk_next(w))) {
        if (p->leader == NOBODY || p->n_replicas == 1 ||
            (p->n_removing == 0 && !has_unhealthy_member(o->rules->health, w->topic, p)))
            continue;
        changer_set_topic(&c, w->topic);
        give_way(&c, partition_index(p), out);
    }
    changer_end(&c);
}
