#include "metadata/decide/change.h"
#include "base/check.h"
#include "base/text/text.h"
#include "metadata/balancing.h"
#include "metadata/election/reported_logs.h"
#include "metadata/election/witnesses.h"
#include "metadata/invariant.h"
#include "proto/records/ConfigRecord.h"
#include <stdio.h>

/* ---- lists of brokers ---- */

struct ids ids_without(struct ctl_out *o, struct ids from, struct ids gone)
{
    return ids_except(o->work, from, gone);
}

static struct ids single_id(struct ctl_out *o, int32_t id)
{
    return ids_copy(o->work, (struct ids){&id, 1});
}

/* ---- directories ---- */

bool directories_recorded(const struct image *i)
{
    return image_feature(i, FEATURE_METADATA) >= METADATA_VERSION_DIRECTORIES;
}

struct uuid directory_for_new_replica(const struct image *tip, int32_t broker)
{
    const struct image_broker *b = image_broker(tip, broker);

    if (b && b->reg.dirs.n == 1)
        return b->reg.dirs.v[0];
    return directories_recorded(tip) ? DIR_UNASSIGNED : (struct uuid){{0}};
}

bool directory_is_online(const struct image_broker *b, struct uuid dir)
{
    if (directory_is_reserved(&dir))
        return !uuid_eq(dir, DIR_LOST);
    return b->reg.dirs.n == 0 || uuids_have(b->reg.dirs, dir);
}

/* ---- settings of a topic ---- */

/* Returns a topic's setting from the first source that has it: the topic, this node's dynamic settings, the
 * default of all brokers, this node's static settings, Kafka's default. */
static struct slice topic_setting(const struct image *tip, const struct ctl_rules *rules, struct slice topic,
                                  const char *name)
{
    char id[16];
    int len = snprintf(id, sizeof(id), "%d", rules->node_id);
    struct slice v = image_config(tip, CONFIG_TOPIC, topic, name);

    if (!v.p)
        v = image_config(tip, CONFIG_BROKER, slice_of(id, (size_t)len), name);
    if (!v.p)
        v = image_config(tip, CONFIG_BROKER, SLICE(""), name);
    return v.p ? v : rules->fallback(rules->arg, CONFIG_TOPIC, SLICE(name));
}

static int parse_int_or(struct slice s, int otherwise)
{
    int64_t v;

    return slice_int(slice_trim(s), 0, INT32_MAX, &v) ? (int)v : otherwise;
}

/* ---- throttles of reassignments ---- */

static const char *const throttles[] = {"leader.replication.throttled.replicas",
                                        "follower.replication.throttled.replicas"};

/* Returns true if the setting is a list of replicas, as tools set it for a reassignment. "*" was set by an
 * operator, and stays. */
static bool is_replica_list(const struct changer *c, const char *setting)
{
    struct slice v = slice_trim(image_config(c->tip, CONFIG_TOPIC, c->topic->name, setting));

    return v.len > 0 && !slice_eq(v, SLICE("*"));
}

static bool is_moved_by_operator(const struct changer *c, const struct record_partition *p)
{
    return partition_is_reassigning(p) && !own_move_find(c->tip, p);
}

static int count_throttled_reassignments(const struct changer *c)
{
    struct image_partitions w = image_partitions_from(c->topic, 0);
    const struct image_partition *p;
    int n = 0;

    if (!is_replica_list(c, throttles[0]) && !is_replica_list(c, throttles[1]))
        return 0;
    while ((p = image_partitions_next(&w))) {
        struct meta_record r;

        if (p->n_adding + p->n_removing == 0)
            continue;
        partition_record(c->topic, p, &r);
        n += is_moved_by_operator(c, &r.partition);
    }
    return n;
}

bool partition_is_reassigning(const struct record_partition *p)
{
    return p->adding.n + p->removing.n > 0;
}

/* When the operator's last move in a topic ends, the controller removes the throttles, because the tool that
 * set them may have exited. */
static void remove_finished_throttles(struct changer *c, const struct change *ch)
{
    if (is_moved_by_operator(c, &ch->old) == is_moved_by_operator(c, &ch->now))
        return;
    c->moving += is_moved_by_operator(c, &ch->now) ? 1 : -1;
    for (int i = 0; i < 2 && c->moving == 0; i++)
        if (is_replica_list(c, throttles[i]))
            ctl_emit(c->out, RECORD_CONFIG, false)->config =
                (struct ConfigRecord){.resource_type = CONFIG_TOPIC,
                                      .resource_name = c->topic->name,
                                      .name = SLICE(throttles[i]),
                                      .value = SLICE_NULL};
}

/* ---- the topic ---- */

void changer_set_topic(struct changer *c, const struct image_topic *t)
{
    if (c->topic == t)
        return;
    c->topic = t;
    c->min_isr = parse_int_or(topic_setting(c->tip, c->out->rules, t->name, SETTING_MIN_ISR), 1);
    c->unclean_allowed =
        slice_is_true(topic_setting(c->tip, c->out->rules, t->name, "unclean.leader.election.enable"));
    c->moving = count_throttled_reassignments(c);
    c->durable = slice_is_true(topic_setting(c->tip, c->out->rules, t->name, "log.durable"));
}

static bool has_lost_records(const struct changer *c, int32_t id)
{
    return id == c->unregistered || (id == c->unclean && (!c->durable || c->has_lost_disk));
}

/* ---- starting a change ---- */

struct seen {
    uint8_t key[PARTITION_KEY_BYTES];
    struct record_partition now;
};

void changer_init(struct changer *c, const struct image *tip, struct ctl_out *o, bool remembers)
{
    *c = (struct changer){.tip = tip,
                          .out = o,
                          .removed = NOBODY,
                          .added = NOBODY,
                          .unclean = NOBODY,
                          .unregistered = NOBODY,
                          .elr = image_feature(tip, FEATURE_ELR) > 0,
                          .remembers = remembers};
    if (remembers)
        map_init(&c->seen, o->work->heap, ctl_random(o));
}

void changer_end(struct changer *c)
{
    if (c->remembers)
        map_drop(&c->seen);
}

static void remember_state(struct changer *c, const struct record_partition *now)
{
    struct seen *s;

    if (!c->remembers)
        return;
    s = arena_alloc(c->out->work, sizeof(*s));
    s->now = *now;
    (void)map_put(&c->seen, partition_key_write(s->key, now->topic, now->index), s);
}

/* The replicas that `list` names, each once. */
static struct ids replicas_among(struct ctl_out *o, const struct record_partition *p, struct ids list)
{
    return ids_without(o, p->replicas, ids_without(o, p->replicas, list));
}

/* Kafka copies partitions from ZooKeeper unchecked, and may derive two records of one batch from the same
 * state. This writes a record that makes the lists agree again. The leader joins the ISR, because it has
 * every committed record. */
static void repair_lists(struct changer *c, struct record_partition *p)
{
    struct record_partition_change r = partition_unchanged(p->topic, p->index);
    struct ids followers = ids_without(c->out, p->replicas, (struct ids){&p->leader, 1});

    r.isr = ids_without(c->out, p->replicas, ids_without(c->out, followers, p->isr));
    r.adding = replicas_among(c->out, p, p->adding);
    r.removing = replicas_among(c->out, p, p->removing);
    if (p->elr.n > 0)
        r.elr = ids_without(c->out, replicas_among(c->out, p, p->elr), r.isr);
    if (r.isr.n > 1)
        r.recovering = false;
    partition_merge(p, &r);
    ctl_emit(c->out, RECORD_PARTITION_CHANGE, false)->partition_change = r;
    remember_state(c, p);
}

/* Initializes `ch` with the partition's state, including earlier changes of this decision. */
static void change_begin(struct changer *c, const struct image_partition *p, struct change *ch)
{
    struct meta_record r;
    const struct seen *seen = NULL;
    uint8_t key[PARTITION_KEY_BYTES];

    partition_record(c->topic, p, &r);
    if (c->remembers)
        seen = map_get(&c->seen, partition_key_write(key, c->topic->id, partition_index(p)));
    *ch = (struct change){.old = seen ? seen->now : r.partition, .dir_broker = NOBODY, .emptied = NOBODY};
    if (partition_list_fault(&ch->old))
        repair_lists(c, &ch->old);
    ch->election = c->unclean_allowed ? ELECT_UNCLEAN : ELECT_ONLINE;
    ch->replicas = ch->old.replicas;
    ch->isr = ch->old.isr;
    ch->removing = ch->old.removing;
    ch->adding = ch->old.adding;
    ch->recovering = ch->old.recovering;
}

/* Returns false if the topic has no such partition. */
bool changer_begin_change(struct changer *c, int32_t index, struct change *ch)
{
    const struct image_partition *p = index < 0 ? NULL : image_partition(c->topic, index);

    if (p)
        change_begin(c, p, ch);
    return p != NULL;
}

/* ---- the new state ---- */

/* As the leader computes it. */
static int effective_min_isr(const struct changer *c, const struct change *ch)
{
    return min(c->min_isr, ch->replicas.n);
}

static bool has_online_directory(const struct change *ch, const struct image_broker *b)
{
    if (b->reg.id == ch->dir_broker)
        return directory_is_online(b, ch->dir);
    for (int i = 0; i < ch->old.replicas.n; i++)
        if (ch->old.replicas.v[i] == b->reg.id)
            return directory_is_online(b, ch->old.dirs.v[i]);
    return true; /* a new replica: its broker hasn't reported the directory yet */
}

/* One whole replica beside damaged ones isn't enough: its disk may be the next to fail. An unverified new
 * replica blocks the removal by itself: no old one is given up for it. */
static bool are_enough_whole(const struct changer *c, const struct change *ch, struct ids staying,
                             bool must_be_verified)
{
    const struct broker_health *a = c->out->rules->health;
    int whole = 0;

    for (const int32_t *id = staying.v; id < staying.v + staying.n; id++) {
        const bool is_unverified = must_be_verified && health_is_unverified(a, &ch->old, *id);

        if (is_unverified && ids_has(ch->old.adding, *id))
            return false;
        whole += health_is_whole(a, &ch->old, *id) && !is_unverified;
    }
    return whole == staying.n || (whole >= 2 && whole >= c->min_isr);
}

/* A removed replica keeps its files unless it is online (broker/data/replica/follow_metadata.c). A broker
 * that is being fenced still counts as online, because it may learn of the removal before it learns of the
 * fencing. */
static bool is_online(const struct changer *c, const struct change *ch, int32_t id)
{
    return broker_is_active(c->tip, id) && has_online_directory(ch, image_broker(c->tip, id));
}

bool changer_may_remove(const struct changer *c, const struct change *ch, struct ids gone)
{
    const struct ids staying = ids_without(c->out, ch->isr, gone);
    const bool is_enough = staying.n >= c->min_isr || staying.n == ids_without(c->out, ch->replicas, gone).n;

    for (int i = 0; i < gone.n; i++) {
        const bool is_witness = is_witness_of(&ch->old, gone.v[i]);
        const bool may_have_only_copy = is_witness || !ids_has(ch->old.adding, gone.v[i]);

        if (is_witness && !is_enough)
            return false;
        if (may_have_only_copy && image_broker(c->tip, gone.v[i]) &&
            !are_enough_whole(c, ch, staying, ids_has(ch->isr, gone.v[i]) || is_online(c, ch, gone.v[i])))
            return false;
    }
    return staying.n > 0 && (ch->is_proposal || is_witness_of(&ch->old, staying.v[0]));
}

/* Nobody has asked for a move of the balancer. So it doesn't give up a member of the ISR for a worse one,
 * even if enough others stay. */
static bool is_bad_exchange(const struct changer *c, const struct change *ch)
{
    const struct broker_health *a = c->out->rules->health;

    if (!ids_equal(ch->adding, ch->old.adding) || !ids_equal(ch->removing, ch->old.removing) ||
        !own_move_find(c->tip, &ch->old))
        return false;
    const int32_t from = ch->removing.v[0], to = ch->adding.v[0];
    bool is_worse = !health_is_whole(a, &ch->old, to);
    each_value (id, ch->isr) /* each may lead next, and then rule 2 applies */
        is_worse |= changer_health(c, ch, to, id) > changer_health(c, ch, id, NOBODY);
    return is_worse && ids_has(ch->isr, from);
}

/* A reassignment is complete when all added replicas are in sync. If it reduces the number of replicas, all
 * remaining ones must be in sync, because the removed ones may be most of the ISR. */
static void complete_reassignment(struct changer *c, struct change *ch)
{
    struct ids isr, replicas, awaited;

    if (ch->removing.n == 0 && ch->adding.n == 0)
        return;
    isr = ids_without(c->out, ch->isr, ch->removing);
    replicas = ids_without(c->out, ch->replicas, ch->removing);
    /* If the target of a reassignment has changed, a replica may be in both lists. */
    awaited = ch->adding.n < ch->removing.n ? replicas : ids_without(c->out, ch->adding, ch->removing);
    if (!ids_is_subset(awaited, isr) || !changer_may_remove(c, ch, ch->removing) || is_bad_exchange(c, ch))
        return;
    ch->isr = isr;
    ch->replicas = replicas;
    ch->removing = ch->adding = (struct ids){0};
}

/* The new ELR. While the ISR is smaller than min.insync.replicas, no write with acks=all succeeds. So a
 * replica that leaves the ISR then has every acknowledged record, and stays eligible. Unlike Kafka's, the ELR
 * contains only current replicas. With the feature off, an ELR remains only where the ISR was empty when the
 * feature was turned off, until one of its replicas leads. */
static struct ids compute_elr(struct changer *c, const struct change *ch)
{
    int32_t *v;
    int n = 0;

    if (c->elr ? ch->isr.n >= effective_min_isr(c, ch) : ch->old.isr.n > 0 || ch->isr.n > 0)
        return (struct ids){0};
    v = arena_array(c->out->work, *v, ch->old.elr.n + ch->old.isr.n + 1);
    for (int i = 0; i < ch->old.elr.n + ch->old.isr.n; i++) {
        int32_t id = i < ch->old.elr.n ? ch->old.elr.v[i] : ch->old.isr.v[i - ch->old.elr.n];
        int at = n;

        if (ids_has(ch->isr, id) || ids_has((struct ids){v, n}, id) || has_lost_records(c, id) ||
            id == ch->emptied || !ids_has(ch->replicas, id) || !is_witness_of(&ch->old, id))
            continue;
        for (; at > 0 && v[at - 1] > id; at--)
            v[at] = v[at - 1];
        v[at] = id;
        n++;
    }
    return (struct ids){v, n};
}

static bool replica_available(const struct changer *c, const struct change *ch, int32_t id)
{
    const struct image_broker *b = image_broker(c->tip, id);

    if (!b || id == c->removed || id == c->unclean)
        return false;
    if (id != c->added && (b->reg.fenced || b->reg.in_controlled_shutdown))
        return false;
    return has_online_directory(ch, b);
}

static struct uuid replica_directory(const struct changer *c, const struct change *ch, int32_t id)
{
    if (id == ch->dir_broker)
        return ch->dir;
    for (int i = 0; i < ch->old.replicas.n; i++)
        if (ch->old.replicas.v[i] == id)
            return ch->old.dirs.v[i];
    return directory_for_new_replica(c->tip, id);
}

enum replica_health changer_health(const struct changer *c, const struct change *ch, int32_t id,
                                   int32_t leader)
{
    const struct broker_health *a = c->out->rules->health;
    enum replica_health health;

    if (!health_has_problems(a))
        return HEALTH_GOOD;
    health = health_of_replica(a, &ch->old, id, replica_directory(c, ch, id));
    return health < HEALTH_CUT_OFF && health_has_cut(a, id, leader) ? HEALTH_CUT_OFF : health;
}

/* ---- the leader ---- */

static bool is_healthier(const struct changer *c, const struct change *ch, int32_t id, int32_t than)
{
    return changer_health(c, ch, id, NOBODY) < changer_health(c, ch, than, NOBODY);
}

/* Kafka calls no replica unverified. That must not bring its brokers all leaders during a move to weir. */
static bool is_unverified(const struct changer *c, const struct change *ch, int32_t id)
{
    return health_is_unverified(c->out->rules->health, &ch->old, id) &&
           witnesses_are_kept(c->tip, ch->replicas);
}

/* Of two replicas with the same health, the one with fewer cuts is more likely to be reached. */
static bool is_better_leader(const struct changer *c, const struct change *ch, int32_t id, int32_t than)
{
    const struct broker_health *a = c->out->rules->health;

    if (is_healthier(c, ch, id, than) || is_healthier(c, ch, than, id))
        return is_healthier(c, ch, id, than);
    if (health_count_cuts(a, id) != health_count_cuts(a, than))
        return health_count_cuts(a, id) < health_count_cuts(a, than);
    return is_unverified(c, ch, than) && !is_unverified(c, ch, id);
}

static bool is_candidate(const struct changer *c, const struct change *ch, struct ids among, int32_t id)
{
    return ids_has(among, id) && replica_available(c, ch, id);
}

/* Of equally good ones it returns the first in the order of the replicas. NOBODY: none is available. */
static int32_t best_candidate(const struct changer *c, const struct change *ch, struct ids among)
{
    int32_t best = NOBODY;

    each_value (id, ch->replicas)
        if ((best == NOBODY || is_better_leader(c, ch, id, best)) && is_candidate(c, ch, among, id))
            best = id;
    return best;
}

/* Chooses among replicas that have all committed records. */
static int32_t elect_clean_leader(const struct changer *c, const struct change *ch, struct ids among)
{
    int32_t best = best_candidate(c, ch, among);

    if (best == NOBODY || (ch->election == ELECT_PREFERRED && best == ch->replicas.v[0] &&
                           changer_health(c, ch, best, NOBODY) == HEALTH_GOOD))
        return best;
    if (is_candidate(c, ch, among, ch->old.leader) &&
        (ch->is_proposal || !is_healthier(c, ch, best, ch->old.leader)))
        return ch->old.leader;
    return best;
}

/* Returns true if ISR and ELR are empty and the last known leader can take over. */
static bool last_leader_can_lead(const struct changer *c, const struct change *ch, struct ids elr)
{
    return c->elr && ch->isr.n == 0 && elr.n == 0 && ch->old.leader == NOBODY && ch->old.last_elr.n > 0 &&
           ids_has(ch->replicas, ch->old.last_elr.v[0]) && replica_available(c, ch, ch->old.last_elr.v[0]);
}

/* Kafka's election, which looks at no log. */
static int32_t elect_from_lists(const struct changer *c, const struct change *ch, struct ids elr,
                                bool *unclean)
{
    int32_t leader = elect_clean_leader(c, ch, ch->isr.n > 0 ? ch->isr : elr);

    *unclean = false;
    if (leader != NOBODY)
        return leader;
    if (last_leader_can_lead(c, ch, elr))
        leader = ch->old.last_elr.v[0];
    else if (ch->election >= ELECT_UNCLEAN)
        leader = best_candidate(c, ch, ch->replicas);
    *unclean = leader != NOBODY;
    return leader;
}

/* Returns the replica's report if its age counts for the timeouts, or else NULL. */
static const struct reported_log *describe_contender(const struct changer *c, const struct change *ch,
                                                     const struct image_broker *b, struct contender *out)
{
    const struct reported_log *report = reported_logs_find(c->out->rules->logs, &ch->old, b);
    const bool is_expected =
        ch->election != ELECT_FORCED && reported_logs_expect(c->out->rules->logs, out->id);

    out->health = changer_health(c, ch, out->id, NOBODY);
    if (!directory_is_online(b, replica_directory(c, ch, out->id)))
        out->state = CONTENDER_OFFLINE;
    else if (!replica_available(c, ch, out->id))
        out->state = is_expected ? CONTENDER_LOADING : CONTENDER_AWAY;
    else if (!report)
        out->state = out->health == HEALTH_UNWRITABLE ? CONTENDER_AWAY : CONTENDER_LOADING;
    else
        out->state = report->log.offline ? CONTENDER_OFFLINE : CONTENDER_REPORTED;
    out->log = out->state == CONTENDER_REPORTED ? &report->log : NULL;
    return out->log || broker_is_active(c->tip, out->id) ? report : NULL;
}

static int32_t elect_by_logs(struct changer *c, const struct change *ch, struct ids elr, bool *unclean)
{
    struct log_election e = {
        .v = arena_array(c->out->work, *e.v, ch->replicas.n), .timed_out = true, .is_overdue = true};
    struct election_result result;

    if (ch->election >= ELECT_UNCLEAN)
        e.unclean = ch->election == ELECT_UNCLEAN ? UNCLEAN_ALLOWED : UNCLEAN_REQUESTED;
    for (const int32_t *id = ch->replicas.v; id < ch->replicas.v + ch->replicas.n; id++) {
        const struct image_broker *b = image_broker(c->tip, *id);
        const struct reported_log *report;

        if (!b || *id == c->unregistered)
            continue;
        e.v[e.n] = (struct contender){
            .id = *id, .is_witness = is_witness_of(&ch->old, *id), .is_eligible = ids_has(elr, *id)};
        report = describe_contender(c, ch, b, &e.v[e.n++]);
        e.timed_out &= !report || report->timed_out;
        e.is_overdue &= !report || report->is_overdue;
    }
    result = election_decide(&e);
    c->out->cost++;
    c->timed_out += result.outcome == ELECTION_TIMED_OUT;
    *unclean = result.outcome == ELECTION_UNCLEAN;
    return result.leader;
}

/* ---- unhealthy replicas ---- */

/* Returns the follower that is to leave the ISR first, or NOBODY. A newcomer goes before a member of the same
 * health, so that the two don't take turns. */
static int32_t worst_follower(const struct changer *c, const struct change *ch, int32_t leader)
{
    enum replica_health worst_health = changer_health(c, ch, leader, NOBODY);
    int32_t worst = NOBODY;

    each_value (id, ch->isr) {
        enum replica_health health = changer_health(c, ch, id, leader);

        if (health > worst_health ||
            (health == worst_health && worst != NOBODY && !ids_has(ch->old.isr, id))) {
            worst = id;
            worst_health = health;
        }
    }
    return worst;
}

/* Rule 2. It never adds to the ELR, because the ISR doesn't fall below min.insync.replicas. */
static void remove_unhealthy_followers(struct changer *c, struct change *ch)
{
    int32_t leader = health_has_problems(c->out->rules->health) ? elect_clean_leader(c, ch, ch->isr) : NOBODY;
    int32_t worst;

    while (leader != NOBODY && ch->isr.n > c->min_isr && (worst = worst_follower(c, ch, leader)) != NOBODY)
        ch->isr = ids_without(c->out, ch->isr, (struct ids){&worst, 1});
}

bool changer_filter_proposal(struct changer *c, struct change *ch)
{
    int proposed = ch->isr.n;

    remove_unhealthy_followers(c, ch);
    return ch->isr.n == proposed || ch->isr.n != ch->old.isr.n || !ids_is_subset(ch->isr, ch->old.isr);
}

/* Rule 3. What a witness lacks was never acknowledged with acks=all. */
void changer_depose_blocking_leader(struct changer *c, struct change *ch)
{
    const struct ids electable =
        witnesses_are_kept(c->tip, ch->replicas) ? witnesses_of(c->out->work, &ch->old) : ch->old.elr;
    int32_t in_isr, other;

    if (!c->elr || ch->isr.n >= effective_min_isr(c, ch) ||
        changer_health(c, ch, ch->old.leader, NOBODY) != HEALTH_BLOCKING)
        return;
    in_isr = best_candidate(c, ch, ch->isr);
    other = best_candidate(c, ch, electable);
    if (in_isr == ch->old.leader && other != NOBODY && changer_health(c, ch, other, NOBODY) == HEALTH_GOOD)
        ch->isr = (struct ids){0};
}

/* ---- the record ---- */

/* Elects the leader and sets it in the record. That may change the ISR and *elr too. */
static void put_leader(struct changer *c, struct change *ch, struct record_partition_change *r,
                       struct ids *elr)
{
    bool unclean;
    bool compares = ch->isr.n == 0 && ch->election != ELECT_EMPTY && witnesses_are_kept(c->tip, ch->replicas);
    int32_t leader =
        compares ? elect_by_logs(c, ch, *elr, &unclean) : elect_from_lists(c, ch, *elr, &unclean);

    if (leader != ch->old.leader) {
        r->leader = leader;
        if (leader != NOBODY && ch->isr.n == 0) {
            ch->isr = single_id(c->out, leader);
            *elr = compares ? compute_elr(c, ch) : ids_without(c->out, *elr, ch->isr);
        }
        if (unclean) {
            ch->is_unclean = true;
            r->isr = single_id(c->out, leader);
            r->recovering = ch->old.recovering ? -1 : 1;
        }
    }
    /* If a replica was removed, a new leader epoch notifies its broker. */
    if (r->leader == LEADER_SAME && !ids_is_subset(ch->old.replicas, ch->replicas))
        r->leader = ch->old.leader;
}

/* Sets *field if `want` differs from `old`. */
static void put_ids_if_changed(struct ids *field, struct ids want, struct ids old)
{
    if (!ids_equal(want, old))
        *field = want;
}

static void put_isr_and_elr(struct changer *c, struct change *ch, struct record_partition_change *r,
                            struct ids elr)
{
    if (r->isr.n >= 0 || (!c->elr && ch->isr.n > 0))
        elr = (struct ids){0};
    put_ids_if_changed(&r->elr, elr, ch->old.elr);
    /* Without ELR, the last in-sync replica stays in the ISR when its broker is fenced, so that only it may
     * lead again. */
    if (r->isr.n < 0 && (ch->isr.n > 0 || c->elr))
        put_ids_if_changed(&r->isr, ch->isr, ch->old.isr);
}

/* Rules 1 to 3 of witnesses.h. */
static struct ids next_witnesses(struct changer *c, const struct change *ch,
                                 const struct record_partition *now)
{
    int32_t *v;
    int n = 0;

    if (ch->is_unclean || (ch->is_proposal && now->isr.n >= effective_min_isr(c, ch)))
        return now->isr;
    v = arena_array(c->out->work, *v, now->replicas.n);
    for (const int32_t *id = now->replicas.v; id < now->replicas.v + now->replicas.n; id++)
        if ((ch->is_proposal && ids_has(now->isr, *id)) ||
            (is_witness_of(&ch->old, *id) && *id != c->unregistered && *id != ch->emptied))
            v[n++] = *id;
    return n > 0 ? (struct ids){v, n} : now->isr;
}

/* `r` has all other changes. Where no witnesses are kept, the list names the last leader, as in Kafka. */
static void put_last_elr(struct changer *c, const struct change *ch, struct record_partition_change *r)
{
    struct record_partition now = ch->old;
    struct ids list = {0};

    partition_merge(&now, r);
    if (witnesses_are_kept(c->tip, now.replicas)) {
        if (ch->old.leader == NOBODY && ids_has(witnesses_of(c->out->work, &ch->old), c->unregistered))
            r->unclean_epoch = ch->old.leader_epoch;
        list = witnesses_as_last_elr(c->out->work, next_witnesses(c, ch, &now), &ch->old, &now);
    } else if (now.leader == NOBODY) {
        list = c->elr && ch->old.leader != NOBODY ? single_id(c->out, ch->old.leader) : ch->old.last_elr;
    }
    put_ids_if_changed(&r->last_elr, list, ch->old.last_elr);
}

static void put_replicas_and_dirs(struct changer *c, struct change *ch, struct record_partition_change *r)
{
    struct uuid *dirs = arena_array(c->out->work, struct uuid, ch->replicas.n + 1);
    bool same = ch->replicas.n == ch->old.dirs.n;

    for (int i = 0; i < ch->replicas.n; i++) {
        dirs[i] = replica_directory(c, ch, ch->replicas.v[i]);
        same = same && uuid_eq(dirs[i], ch->old.dirs.v[i]);
    }
    put_ids_if_changed(&r->replicas, ch->replicas, ch->old.replicas);
    if (!same || r->replicas.n >= 0)
        r->dirs = (struct uuids){dirs, ch->replicas.n};
    r->omits_dirs = r->replicas.n >= 0 && !directories_recorded(c->tip);
    put_ids_if_changed(&r->removing, ch->removing, ch->old.removing);
    put_ids_if_changed(&r->adding, ch->adding, ch->old.adding);
    if (ch->recovering != ch->old.recovering)
        r->recovering = ch->recovering;
}

static bool changes_nothing(const struct record_partition_change *r)
{
    return r->leader == LEADER_SAME && r->recovering < 0 && r->replicas.n < 0 && r->isr.n < 0 &&
           r->removing.n < 0 && r->adding.n < 0 && r->elr.n < 0 && r->last_elr.n < 0 && r->dirs.n < 0;
}

/* Elects a leader and writes the change as a record. Returns false if nothing has changed. */
bool changer_emit_change(struct changer *c, struct change *ch)
{
    struct record_partition_change r = partition_unchanged(ch->old.topic, ch->old.index);
    struct ids elr;

    complete_reassignment(c, ch);
    remove_unhealthy_followers(c, ch);
    elr = compute_elr(c, ch);
    put_leader(c, ch, &r, &elr);
    put_isr_and_elr(c, ch, &r, elr);
    put_replicas_and_dirs(c, ch, &r);
    put_last_elr(c, ch, &r);
    ch->now = ch->old;
    if (changes_nothing(&r) && !ch->is_proposal)
        return false;
    partition_merge(&ch->now, &r);
    ASSERT(partition_is_valid(&ch->now));
    ctl_emit(c->out, RECORD_PARTITION_CHANGE, false)->partition_change = r;
    remove_finished_throttles(c, ch);
    remember_state(c, &ch->now);
    return true;
}

/* ---- changing many partitions ---- */

static bool matches_walk(const struct changer *c, const struct record_partition *p, enum change_walk what)
{
    const int32_t gone[] = {c->removed, c->unclean};

    if (what == WALK_NO_LEADER)
        return p->leader == NOBODY;
    for (int i = 0; i < 2; i++)
        if (gone[i] != NOBODY &&
            (p->leader == gone[i] || ids_has(p->isr, gone[i]) || ids_has(p->elr, gone[i])))
            return true;
    return ids_has(p->last_elr, c->unregistered);
}

static bool replica_in_dirs(const struct changer *c, const struct change *ch, struct uuids dirs)
{
    for (int i = 0; i < ch->old.replicas.n; i++)
        if (ch->old.replicas.v[i] == c->removed && uuids_have(dirs, ch->old.dirs.v[i]))
            return true;
    return false;
}

static void bump_leader_epoch(struct changer *c, const struct change *ch)
{
    struct record_partition_change r = partition_unchanged(ch->old.topic, ch->old.index);

    if (c->alone != ALONE_NEW_EPOCH || ch->old.leader == NOBODY)
        return;
    r.leader = ch->old.leader;
    ctl_emit(c->out, RECORD_PARTITION_CHANGE, false)->partition_change = r;
}

/* A quick filter that reads only the tip. That is enough, because no earlier change of this decision can make
 * another partition match. */
static bool may_match_walk(const struct changer *c, const struct image_partition *p, enum change_walk what,
                           struct uuids dirs)
{
    const struct record_partition lists = {.leader = p->leader,
                                           .isr = partition_isr(p),
                                           .elr = partition_elr(p),
                                           .last_elr = partition_last_elr(p)};

    return dirs.n ? ids_has(partition_replicas(p), c->removed) : matches_walk(c, &lists, what);
}

static void remove_from_isr(struct changer *c, const struct image_partition *p, enum change_walk what,
                            struct uuids dirs)
{
    const int32_t gone[] = {c->removed, c->unclean};
    struct change ch;

    change_begin(c, p, &ch);
    if (dirs.n ? !replica_in_dirs(c, &ch, dirs) : !matches_walk(c, &ch.old, what))
        return;
    if (ch.old.replicas.n == 1 && c->alone != ALONE_AS_OTHERS) {
        bump_leader_epoch(c, &ch);
        return;
    }
    ch.isr = ids_without(c->out, ch.isr, (struct ids){gone, 2});
    (void)changer_emit_change(c, &ch);
}

/* Updates ISR and leader of the matching partitions until the step ends. Returns true when all have been
 * visited. */
static bool change_matching_partitions(struct changer *c, struct walk *w, enum change_walk what,
                                       struct uuids dirs)
{
    const struct image_partition *p;

    walk_resume(w, c->tip, c->out);
    while ((p = walk_next(w))) {
        if (!may_match_walk(c, p, what, dirs))
            continue;
        changer_set_topic(c, w->topic);
        remove_from_isr(c, p, what, dirs);
    }
    return w->over;
}

bool changer_walk(struct changer *c, struct walk *w, enum change_walk what)
{
    return change_matching_partitions(c, w, what, (struct uuids){0});
}

bool changer_walk_dirs(struct changer *c, struct walk *w, struct uuids dirs)
{
    return dirs.n == 0 || change_matching_partitions(c, w, WALK_ISR, dirs);
}
