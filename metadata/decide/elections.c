/* Decides ElectLeaders, and the elections that the controller starts itself:
 *  - of preferred leaders, when a broker leads too few of the partitions that prefer that broker;
 *  - unclean elections, for topics with unclean.leader.election.enable;
 *  - for partitions without a leader, when their logs have been reported, or when a controller has failed in
 *    the middle of a decision;
 *  - of healthier replicas, when a leader is unhealthy. */
#include "base/check.h"
#include "metadata/decide/change.h"
#include "proto/schema/ElectLeaders.h"
#include <stdlib.h>

enum { PREFERRED = 0, UNCLEAN = 1 }; /* the election types of ElectLeaders */

static bool has_preferred_leader(const struct record_partition *p)
{
    return p->leader == p->replicas.v[0];
}

/* Holds an election of the given type in one partition. Returns E_OK if the partition gets another leader,
 * and otherwise the error that ElectLeaders reports. */
static enum err elect_partition_leader(struct changer *c, int32_t index, enum election type)
{
    struct change ch;

    if (!changer_begin_change(c, index, &ch))
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    const bool is_needed = type == ELECT_PREFERRED ? !has_preferred_leader(&ch.old) : ch.old.leader == NOBODY;

    if (!is_needed)
        return E_ELECTION_NOT_NEEDED;
    ch.election = type;
    if (changer_emit_change(c, &ch) && ch.now.leader != ch.old.leader)
        return E_OK;
    return type == ELECT_PREFERRED ? E_PREFERRED_LEADER_NOT_AVAILABLE : E_ELIGIBLE_LEADERS_NOT_AVAILABLE;
}

/* Returns true if every replica is in a log directory that its broker no longer has. While the broker of a
 * replica is away, the result is false, because that broker may still have the records. */
static bool are_all_replicas_lost(const struct image *tip, const struct record_partition *p)
{
    for (int i = 0; i < p->replicas.n; i++) {
        const int32_t id = p->replicas.v[i];

        if (!broker_is_active(tip, id) || directory_is_online(image_broker(tip, id), p->dirs.v[i]))
            return false;
    }
    return true;
}

/* If all replicas of the partition are lost, makes the first replica the leader, with an empty log in another
 * directory. Returns true if that was done. */
static bool restart_with_empty_log(struct changer *c, int32_t index)
{
    struct change ch;

    if (!changer_begin_change(c, index, &ch) || !are_all_replicas_lost(c->tip, &ch.old))
        return false;
    ch.election = ELECT_EMPTY;
    ch.dir_broker = ch.old.replicas.v[0];
    ch.dir = directory_for_new_replica(c->tip, ch.dir_broker);
    return changer_emit_change(c, &ch);
}

/* Holds the election that ElectLeaders asks for in one partition. By asking for an unclean election, the
 * operator accepts the loss of records, even of all records. */
static enum err elect_on_request(struct changer *c, int32_t index, int type)
{
    if (type == PREFERRED)
        return elect_partition_leader(c, index, ELECT_PREFERRED);
    const enum err err = elect_partition_leader(c, index, ELECT_FORCED);
    struct change ch;

    /* The election may have put a reassignment's last missing replica into the ISR. A second change completes
     * that reassignment. */
    if (!err && changer_begin_change(c, index, &ch))
        (void)changer_emit_change(c, &ch);
    if (err == E_ELIGIBLE_LEADERS_NOT_AVAILABLE && restart_with_empty_log(c, index))
        return E_OK;
    return err;
}

/* ---- ElectLeaders ---- */

typedef struct ElectLeadersResponse_ReplicaElectionResult topic_result;
typedef struct ElectLeadersResponse_PartitionResult partition_result;

/* Holds the elections in the partitions that the request lists for one topic, and puts each result into
 * `entry`. */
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
        const int32_t index = requested->partitions.v[i];
        partition_result *p = &entry->partition_result.v[i];
        struct api_error e;

        if (!t) {
            e = api_error(o, E_UNKNOWN_TOPIC_OR_PARTITION, "No such topic as %.*s", QUOTED(requested->topic));
        } else {
            e = api_error_plain(elect_on_request(c, index, req->election_type));
            if (e.err == E_UNKNOWN_TOPIC_OR_PARTITION)
                e = api_error(o, e.err, "No such partition as %.*s-%d", QUOTED(requested->topic), index);
        }
        p->partition_id = index;
        api_error_set(e, &p->error_code, &p->error_message);
    }
}

/* The progress of an ElectLeaders request for all topics. */
struct all_elections {
    struct walk walk;
    int topics; /* how many topics the response has so far */
};

/* Begins a topic's entry in the response, with room for a result for each partition. */
static void begin_topic_result(topic_result *entry, const struct image_topic *t, struct ctl_out *o)
{
    entry->topic = arena_copy(o->arena, t->name);
    PROTO_ARRAY_NEW(o->arena, ElectLeadersResponse_PartitionResult, entry->partition_result,
                    (int32_t)t->partitions.count);
    entry->partition_result.n = 0;
}

/* Holds the requested election in every partition of the cluster, in steps. As in Kafka, the response leaves
 * out the partitions that need no election. */
static void elect_in_all_topics(struct changer *c, const struct ElectLeadersRequest *req,
                                struct ElectLeadersResponse *resp)
{
    struct ctl_out *o = c->out;
    struct all_elections *s = o->state;

    if (!s) {
        s = o->state = arena_alloc(o->arena, sizeof(*s));
        PROTO_ARRAY_NEW(o->arena, ElectLeadersResponse_ReplicaElectionResult, resp->replica_election_results,
                        (int32_t)c->tip->topics.count);
    }
    walk_resume(&s->walk, c->tip, o);
    for (const struct image_partition *p; (p = walk_next(&s->walk));) {
        if (partition_index(p) == 0)
            begin_topic_result(&resp->replica_election_results.v[s->topics++], s->walk.topic, o);
        changer_set_topic(c, s->walk.topic);
        topic_result *entry = &resp->replica_election_results.v[s->topics - 1];
        const enum err err = elect_on_request(c, partition_index(p), req->election_type);

        if (err != E_ELECTION_NOT_NEEDED) {
            partition_result *result = &entry->partition_result.v[entry->partition_result.n++];

            result->partition_id = partition_index(p);
            api_error_set(api_error_plain(err), &result->error_code, &result->error_message);
        }
    }
}

/* Refuses a request with an unknown election type. The error is repeated for each partition, because version
 * 0 of the response has no error code of its own. */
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
    if (req->topic_partitions.n < 0) { /* a null list stands for all topics */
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

/* How many partitions prefer one broker as their leader, and how many of those partitions the broker doesn't
 * lead. */
struct share {
    int32_t id;
    int32_t preferred;
    int32_t missed;
};

/* The progress of decide_balance_leaders() and decide_unclean_leaders() between their steps. */
struct elections {
    struct walk counting, electing;
    struct share *shares; /* one for each registered broker, sorted by id */
    size_t n;
    struct balance_done done;
};

/* Returns the decision's state, which the first step creates. */
static struct elections *get_election_state(const struct image *tip, struct ctl_out *o)
{
    if (o->state)
        return o->state;
    struct elections *s = o->state = arena_alloc(o->arena, sizeof(*s));
    struct image_brokers brokers = image_brokers_all(tip);

    s->shares = arena_array(o->arena, *s->shares, tip->brokers.count);
    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        s->shares[s->n++].id = b->reg.id;
    return s;
}

static int share_compare(const void *id, const void *share)
{
    const int32_t a = *(const int32_t *)id;
    const int32_t b = ((const struct share *)share)->id;

    return (a > b) - (a < b);
}

/* Returns the share of the partition's preferred leader, or NULL if that broker isn't registered. */
static struct share *preferred_leader_share(const struct elections *s, const struct image_partition *p)
{
    return bsearch(&partition_replicas(p).v[0], s->shares, s->n, sizeof(*s->shares), share_compare);
}

/* Continues to count each broker's share. Returns true when all partitions are counted. */
static bool count_leader_shares(struct elections *s, const struct image *tip, struct ctl_out *o)
{
    walk_resume(&s->counting, tip, o);
    for (const struct image_partition *p; (p = walk_next(&s->counting));) {
        struct share *share = preferred_leader_share(s, p);

        if (share) {
            share->preferred++;
            share->missed += p->leader != share->id;
        }
    }
    return s->counting.over;
}

/* Returns true if the partition's preferred leader doesn't lead it, and if other brokers lead more than
 * `percent` of all partitions that prefer that broker. */
static bool out_of_balance(const struct elections *s, const struct image_partition *p, int32_t percent)
{
    const struct share *share = preferred_leader_share(s, p);

    return share && p->leader != share->id &&
           (int64_t)share->missed * 100 > (int64_t)percent * share->preferred;
}

/* Returns true if the partition's preferred leader isn't to get its partitions back yet. Either that broker has
 * only just registered, or it is busy, and would begin to lead long after the old leader has stopped. */
static bool is_preferred_leader_unready(const struct changer *c, const struct image_partition *p,
                                        const struct balance *b)
{
    const int32_t id = partition_replicas(p).v[0];
    const struct image_broker *preferred = image_broker(c->tip, id);
    const bool is_new = b->new_from_epoch > 0 && preferred && preferred->reg.epoch >= b->new_from_epoch;

    return is_new || health_is_busy(c->out->rules->health, id);
}

/* Returns true if the controller is to try an election of this type in the partition. */
static bool is_election_due(const struct elections *s, const struct changer *c,
                            const struct image_partition *p, const struct balance *b, enum election type)
{
    if (type != ELECT_PREFERRED)
        return p->leader == NOBODY;

    /* A leader commits nothing that a witness lacks (election/witnesses.h). Until the leader has released a
     * witness that has left the ISR, it would have to refuse the records that wait. */
    const bool awaits_release = partition_last_elr(p).n > 0;

    return out_of_balance(s, p, b->percent) && !awaits_release && !is_preferred_leader_unready(c, p, b);
}

/* Continues to elect preferred leaders, or unclean leaders, where such an election is due. After b->max new
 * leaders the decision ends, and asks its caller to submit it again. */
static void elect_up_to_limit(struct elections *s, struct changer *c, const struct balance *b,
                              enum election type)
{
    if (type == ELECT_PREFERRED)
        walk_resume(&s->electing, c->tip, c->out);
    else
        walk_resume_set(&s->electing, c->tip, c->out, SET_LEADERLESS);
    for (const struct image_partition *p; (p = walk_next(&s->electing));) {
        if (!is_election_due(s, c, p, b, type))
            continue;
        changer_set_topic(c, s->electing.topic);
        if (type == ELECT_UNCLEAN && !c->unclean_allowed)
            continue;
        if (s->done.elected == b->max) {
            s->done.more = true;
            return;
        }
        if (elect_partition_leader(c, partition_index(p), type) == E_OK)
            s->done.elected++;
    }
}

void decide_balance_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct elections *s = get_election_state(tip, o);
    const bool is_balanced = !s->counting.begun && tip->counts.not_preferred == 0;
    struct changer c;

    if (is_balanced || !count_leader_shares(s, tip, o))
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

/* Returns true if a member of the partition's ISR is unhealthy, or can't reach the leader. This is a quick
 * filter, which needs none of the topic's settings. */
static bool has_unhealthy_member(const struct broker_health *health, const struct image_topic *t,
                                 const struct image_partition *p)
{
    const struct ids isr = partition_isr(p);
    struct meta_record r;

    if (!health_has_problems(health))
        return false;
    partition_record(t, p, &r);
    each_value (id, isr)
        if (health_has_cut(health, id, p->leader) ||
            health_of_replica(health, &r.partition, id, partition_dir_of(p, id)) != HEALTH_GOOD)
            return true;
    return false;
}

/* Adds the change `ch` to the decision's result, if a replica has lost its leadership or has left the ISR
 * because of its health. */
static void count_giving_way(struct changer *c, const struct change *ch, struct gave_way *done)
{
    if (ch->now.replicas.n < ch->old.replicas.n) /* a reassignment has ended, which explains the change */
        return;
    const struct ids left_isr = ids_without(c->out, ch->old.isr, ch->now.isr);
    const bool has_new_leader = ch->now.leader != ch->old.leader;

    if (!has_new_leader && left_isr.n == 0)
        return;
    const int32_t broker = has_new_leader ? ch->old.leader : left_isr.v[0];
    const enum replica_health health = changer_health(c, ch, broker, ch->now.leader);

    if (done->leaders + done->isrs == 0) { /* the result names the first replica that has given way */
        done->broker = broker;
        done->health = health;
    }
    done->for_cuts += health == HEALTH_CUT_OFF;
    done->leaders += has_new_leader;
    done->isrs += left_isr.n > 0;
}

/* Applies the rules for unhealthy replicas to one partition. Every change does that (change.h), so a change
 * that asks for nothing else is enough. */
static void give_way(struct changer *c, int32_t index, struct gave_way *done)
{
    struct change ch;

    c->out->cost++;
    if (!changer_begin_change(c, index, &ch))
        return;
    changer_depose_blocking_leader(c, &ch);
    if (changer_emit_change(c, &ch))
        count_giving_way(c, &ch, done);
}

void decide_give_way(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct walk *w = walk_get_state(o);
    struct changer c;

    /* While all replicas are healthy, only a reassignment can have something to do. A problem that is reported
     * between two steps causes a decision of its own. */
    const bool needs_only_moves = w->begun ? w->is_over_set : !health_has_problems(o->rules->health);

    changer_init(&c, tip, o, false);
    if (needs_only_moves)
        walk_resume_set(w, tip, o, SET_MOVING);
    else
        walk_resume(w, tip, o);
    for (const struct image_partition *p; (p = walk_next(w));) {
        if (p->leader == NOBODY || p->n_replicas == 1)
            continue;
        /* A reassignment that removes replicas may have waited for a repair, so it is tried even if all
         * replicas are healthy. */
        if (p->n_removing == 0 && !has_unhealthy_member(o->rules->health, w->topic, p))
            continue;
        changer_set_topic(&c, w->topic);
        give_way(&c, partition_index(p), out);
    }
    changer_end(&c);
}
