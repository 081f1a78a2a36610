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
    if (directory_is_reserved(&dir)) /* a replica whose directory isn't known counts as online */
        return !uuid_eq(dir, DIR_LOST);
    if (b->reg.dirs.n == 0) /* the metadata.version is too old to record directories */
        return true;
    return uuids_have(b->reg.dirs, dir);
}

/* ---- settings of a topic ---- */

struct slice topic_setting(const struct image *tip, const struct ctl_rules *rules, struct slice topic,
                           const char *name)
{
    char id[16];
    int len = snprintf(id, sizeof(id), "%d", rules->node_id);
    struct slice v = image_config(tip, CONFIG_TOPIC, topic, name);

    if (!v.p)
        v = image_config(tip, CONFIG_BROKER, slice_of(id, (size_t)len), name);
    if (!v.p)
        v = image_config(tip, CONFIG_BROKER, SLICE(""), name);
    if (!v.p)
        v = rules->fallback(rules->arg, CONFIG_TOPIC, SLICE(name));
    return v;
}

static int parse_int_or(struct slice s, int otherwise)
{
    int64_t v;

    return slice_int(slice_trim(s), 0, INT32_MAX, &v) ? (int)v : otherwise;
}

/* ---- throttles of reassignments ---- */

static const char *const throttles[] = {"leader.replication.throttled.replicas",
                                        "follower.replication.throttled.replicas"};

/* Returns true if the topic's throttle `setting` is a list of replicas, as tools set it for one reassignment.
 * The value "*" is an operator's lasting choice, which the controller never removes. */
static bool is_replica_list(const struct changer *c, const char *setting)
{
    struct slice v = slice_trim(image_config(c->tip, CONFIG_TOPIC, c->topic->name, setting));

    return v.len > 0 && !slice_eq(v, SLICE("*"));
}

static bool is_moved_by_operator(const struct changer *c, const struct record_partition *p)
{
    return partition_is_reassigning(p) && !own_move_find(c->tip, p);
}

/* Returns how many partitions of c->topic an operator is reassigning. Returns 0 without counting if the topic
 * has no throttles that would have to be removed. */
static int count_throttled_reassignments(const struct changer *c)
{
    struct image_partitions w = image_partitions_from(c->topic, 0);
    int n = 0;

    if (!is_replica_list(c, throttles[0]) && !is_replica_list(c, throttles[1]))
        return 0;
    for (const struct image_partition *p; (p = image_partitions_next(&w));) {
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

/* Updates the count of the operator's reassignments in the topic after the change `ch`. When the last of
 * those has ended, removes the topic's throttles, because the tool that has set them may have exited. */
static void remove_finished_throttles(struct changer *c, const struct change *ch)
{
    const bool was_moving = is_moved_by_operator(c, &ch->old);
    const bool is_moving = is_moved_by_operator(c, &ch->now);

    if (was_moving == is_moving)
        return;
    c->moving += is_moving ? 1 : -1;
    if (c->moving != 0)
        return;
    for (size_t i = 0; i < sizeof(throttles) / sizeof(throttles[0]); i++)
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

/* Returns true if the broker may have lost acknowledged records of c->topic, and so must leave the ELR. An
 * unclean stop loses no records of a topic with log.durable, unless a disk is gone too. */
static bool has_lost_records(const struct changer *c, int32_t id)
{
    const bool are_records_kept = c->durable && !c->has_lost_disk;

    if (id == c->unregistered)
        return true;
    return id == c->unclean && !are_records_kept;
}

/* ---- starting a change ---- */

/* A partition's state after the changes that the current step has made. The tip doesn't show those changes
 * yet. */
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
    if (!c->remembers)
        return;
    struct seen *s = arena_alloc(c->out->work, sizeof(*s));

    s->now = *now;
    (void)map_put(&c->seen, partition_key_write(s->key, now->topic, now->index), s);
}

/* Returns the partition's replicas that `list` names, each once, in the order of the replicas. */
static struct ids replicas_among(struct ctl_out *o, const struct record_partition *p, struct ids list)
{
    return ids_without(o, p->replicas, ids_without(o, p->replicas, list));
}

/* Writes a record that makes the partition's lists agree with each other again, and applies that record to
 * `p`. Kafka's controllers can leave lists that disagree: they copy partitions from ZooKeeper unchecked, and
 * may derive two records of one batch from the same state. The leader joins the ISR, because it has every
 * committed record. */
static void repair_lists(struct changer *c, struct record_partition *p)
{
    struct record_partition_change r = partition_unchanged(p->topic, p->index);
    const struct ids followers = ids_without(c->out, p->replicas, (struct ids){&p->leader, 1});
    const struct ids out_of_sync = ids_without(c->out, followers, p->isr);

    r.isr = ids_without(c->out, p->replicas, out_of_sync);
    r.adding = replicas_among(c->out, p, p->adding);
    r.removing = replicas_among(c->out, p, p->removing);
    if (p->elr.n > 0)
        r.elr = ids_without(c->out, replicas_among(c->out, p, p->elr), r.isr);
    if (r.isr.n > 1) /* only a leader that is alone in the ISR can be recovering */
        r.recovering = false;
    partition_merge(p, &r);
    ctl_emit(c->out, RECORD_PARTITION_CHANGE, false)->partition_change = r;
    remember_state(c, p);
}

/* Initializes `ch` with the state of the partition `p`, including the earlier changes of this step. Lists
 * that disagree with each other are repaired first, so that the rest of this file can rely on them. */
static void change_begin(struct changer *c, const struct image_partition *p, struct change *ch)
{
    struct meta_record r;
    const struct seen *seen = NULL;
    uint8_t key[PARTITION_KEY_BYTES];

    ASSERT(c->topic);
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

bool changer_begin_change(struct changer *c, int32_t index, struct change *ch)
{
    const struct image_partition *p = index < 0 ? NULL : image_partition(c->topic, index);

    if (p)
        change_begin(c, p, ch);
    return p != NULL;
}

/* ---- the new state ---- */

/* Returns min.insync.replicas as the partition's leader applies it: no more than the number of replicas. */
static int effective_min_isr(const struct changer *c, const struct change *ch)
{
    return min(c->min_isr, ch->replicas.n);
}

/* Returns true if the broker's replica is in a log directory that is online, once the change is made. */
static bool has_online_directory(const struct change *ch, const struct image_broker *b)
{
    if (b->reg.id == ch->dir_broker)
        return directory_is_online(b, ch->dir);
    for (int i = 0; i < ch->old.replicas.n; i++)
        if (ch->old.replicas.v[i] == b->reg.id)
            return directory_is_online(b, ch->old.dirs.v[i]);
    return true; /* a new replica: its broker hasn't reported the directory yet */
}

/* Returns true if enough of the replicas `staying` are whole for another replica to be given up: all of them,
 * or at least two and at least min.insync.replicas. One whole replica beside damaged ones isn't enough,
 * because its disk may be the next to fail. With `must_be_verified`, an unverified replica doesn't count as
 * whole. If such a replica is one that the reassignment adds, the result is false, so that no old replica is
 * given up for it. */
static bool are_enough_whole(const struct changer *c, const struct change *ch, struct ids staying,
                             bool must_be_verified)
{
    const struct broker_health *health = c->out->rules->health;
    int whole = 0;

    each_value (id, staying) {
        const bool lacks_verification = must_be_verified && health_is_unverified(health, &ch->old, id);

        if (lacks_verification && ids_has(ch->old.adding, id))
            return false;
        whole += health_is_whole(health, &ch->old, id) && !lacks_verification;
    }
    return whole == staying.n || whole >= max(2, c->min_isr);
}

/* Returns true if the replica is online, so that its broker would delete the replica's files when the replica
 * is removed. An offline replica keeps its files (broker/data/replica/follow_metadata.c). A broker that is
 * being fenced still counts as online, because it may learn of the removal before it learns of the
 * fencing. */
static bool is_online(const struct changer *c, const struct change *ch, int32_t id)
{
    return broker_is_active(c->tip, id) && has_online_directory(ch, image_broker(c->tip, id));
}

/* Returns true if the replica on broker `id` must stay, because the replicas `staying` may need it for their
 * repair. */
static bool is_needed_for_repair(const struct changer *c, const struct change *ch, int32_t id,
                                 struct ids staying)
{
    /* A new replica that has never caught up has only what it has copied from the others. */
    const bool may_have_only_copy = is_witness_of(&ch->old, id) || !ids_has(ch->old.adding, id);

    if (!may_have_only_copy || !image_broker(c->tip, id))
        return false;
    /* If the removal deletes the replica's files, the logs that stay must also be proven to be complete. */
    const bool may_lose_files = ids_has(ch->isr, id) || is_online(c, ch, id);

    return !are_enough_whole(c, ch, staying, may_lose_files);
}

bool changer_may_remove(const struct changer *c, const struct change *ch, struct ids gone)
{
    const struct ids staying = ids_without(c->out, ch->isr, gone);
    /* If fewer replicas than min.insync.replicas remain, it is enough that all of those are in sync. */
    const bool are_enough_in_sync =
        staying.n >= c->min_isr || staying.n == ids_without(c->out, ch->replicas, gone).n;

    each_value (id, gone) {
        if (is_witness_of(&ch->old, id) && !are_enough_in_sync)
            return false;
        if (is_needed_for_repair(c, ch, id, staying))
            return false;
    }
    if (staying.n == 0)
        return false;
    /* The ISR must keep a witness. A leader's proposal makes all its members witnesses (witnesses.h). */
    return ch->is_proposal || is_witness_of(&ch->old, staying.v[0]);
}

/* Returns true if completing a move of the balancer would give up a member of the ISR for a replica that is
 * damaged or less healthy. Nobody has asked for such a move, so the move then waits, even if enough other
 * replicas stay. */
static bool is_bad_exchange(const struct changer *c, const struct change *ch)
{
    const bool is_same_move =
        ids_equal(ch->adding, ch->old.adding) && ids_equal(ch->removing, ch->old.removing);

    if (!is_same_move || !own_move_find(c->tip, &ch->old))
        return false;
    const int32_t from = ch->removing.v[0];
    const int32_t to = ch->adding.v[0];
    bool is_worse = !health_is_whole(c->out->rules->health, &ch->old, to);

    /* Each member of the ISR may lead next. If the new replica is less healthy than that leader, it leaves
     * the ISR again (rule 2). */
    each_value (id, ch->isr)
        is_worse |= changer_health(c, ch, to, id) > changer_health(c, ch, id, NOBODY);
    return is_worse && ids_has(ch->isr, from);
}

/* Ends the partition's reassignment in `ch`, and removes the old replicas, if that is safe now. All added
 * replicas must be in sync. If the reassignment reduces the number of replicas, all remaining replicas must
 * be in sync, because the removed ones may be most of the ISR. */
static void complete_reassignment(struct changer *c, struct change *ch)
{
    if (ch->removing.n == 0 && ch->adding.n == 0)
        return;
    struct ids isr = ids_without(c->out, ch->isr, ch->removing);
    const struct ids replicas = ids_without(c->out, ch->replicas, ch->removing);
    const bool shrinks = ch->adding.n < ch->removing.n;
    /* If the target of a reassignment has changed, a replica may be both added and removed. */
    const struct ids awaited = shrinks ? replicas : ids_without(c->out, ch->adding, ch->removing);

    if (!ids_is_subset(awaited, isr) || !changer_may_remove(c, ch, ch->removing) || is_bad_exchange(c, ch))
        return;
    ch->isr = isr;
    ch->replicas = replicas;
    ch->removing = ch->adding = (struct ids){0};
}

/* Returns true if the partition may have an ELR after the change. While the ISR is smaller than
 * min.insync.replicas, no write with acks=all succeeds. So a replica that leaves the ISR then has every
 * acknowledged record, and stays eligible. With the ELR feature off, an ELR remains only where the ISR was
 * empty when the feature was turned off, until one of the ELR's replicas leads. */
static bool may_have_elr(const struct changer *c, const struct change *ch)
{
    if (c->elr)
        return ch->isr.n < effective_min_isr(c, ch);
    return ch->old.isr.n == 0 && ch->isr.n == 0;
}

/* Returns true if a member of the old ISR or ELR belongs in the new ELR. Unlike Kafka's ELR, this one
 * contains only current replicas. */
static bool belongs_in_elr(const struct changer *c, const struct change *ch, int32_t id)
{
    if (ids_has(ch->isr, id) || !ids_has(ch->replicas, id))
        return false;
    return is_witness_of(&ch->old, id) && !has_lost_records(c, id) && id != ch->emptied;
}

/* Returns the partition's ELR after the change, sorted by broker id. */
static struct ids compute_elr(struct changer *c, const struct change *ch)
{
    if (!may_have_elr(c, ch))
        return (struct ids){0};
    const int n_old = ch->old.elr.n + ch->old.isr.n;
    int32_t *elr = arena_array(c->out->work, int32_t, n_old + 1);
    int n = 0;

    for (int i = 0; i < n_old; i++) {
        const int32_t id = i < ch->old.elr.n ? ch->old.elr.v[i] : ch->old.isr.v[i - ch->old.elr.n];

        if (!belongs_in_elr(c, ch, id) || ids_has((struct ids){elr, n}, id))
            continue;
        int at = n++; /* an insertion sort */

        for (; at > 0 && elr[at - 1] > id; at--)
            elr[at] = elr[at - 1];
        elr[at] = id;
    }
    return (struct ids){elr, n};
}

/* Returns true if the replica could serve as the leader: its broker is active once this decision's records
 * apply, and its directory is online. */
static bool replica_available(const struct changer *c, const struct change *ch, int32_t id)
{
    const struct image_broker *b = image_broker(c->tip, id);

    if (!b || id == c->removed || id == c->unclean)
        return false;
    const bool is_inactive = b->reg.fenced || b->reg.in_controlled_shutdown;

    if (is_inactive && id != c->added)
        return false;
    return has_online_directory(ch, b);
}

/* Returns the log directory of the replica on broker `id` after the change. */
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
    const struct broker_health *reports = c->out->rules->health;

    if (!health_has_problems(reports))
        return HEALTH_GOOD;
    const enum replica_health health = health_of_replica(reports, &ch->old, id, replica_directory(c, ch, id));

    if (health < HEALTH_CUT_OFF && health_has_cut(reports, id, leader))
        return HEALTH_CUT_OFF;
    return health;
}

/* ---- the leader ---- */

static bool is_healthier(const struct changer *c, const struct change *ch, int32_t id, int32_t than)
{
    return changer_health(c, ch, id, NOBODY) < changer_health(c, ch, than, NOBODY);
}

/* Returns true if the replica is to be avoided as a leader because its log is unverified. That holds only
 * where witnesses are kept. Kafka's brokers never report a replica as unverified, so they would otherwise get
 * all leaderships during a migration to weir. */
static bool is_unverified(const struct changer *c, const struct change *ch, int32_t id)
{
    return health_is_unverified(c->out->rules->health, &ch->old, id) &&
           witnesses_are_kept(c->tip, ch->replicas);
}

/* Returns true if the replica `id` makes a better leader than the replica `than` (rule 1). Health counts
 * first. Of two equally healthy replicas, the one with fewer cuts is more likely to be reached. Last, a
 * verified log beats an unverified one. */
static bool is_better_leader(const struct changer *c, const struct change *ch, int32_t id, int32_t than)
{
    const struct broker_health *health = c->out->rules->health;

    if (is_healthier(c, ch, id, than) || is_healthier(c, ch, than, id))
        return is_healthier(c, ch, id, than);
    if (health_count_cuts(health, id) != health_count_cuts(health, than))
        return health_count_cuts(health, id) < health_count_cuts(health, than);
    return is_unverified(c, ch, than) && !is_unverified(c, ch, id);
}

static bool is_candidate(const struct changer *c, const struct change *ch, struct ids among, int32_t id)
{
    return ids_has(among, id) && replica_available(c, ch, id);
}

/* Returns the best leader of the available replicas in `among`, or NOBODY if none is available. Of equally
 * good replicas, the first in the order of the partition's replicas wins, as in Kafka. */
static int32_t best_candidate(const struct changer *c, const struct change *ch, struct ids among)
{
    int32_t best = NOBODY;

    each_value (id, ch->replicas) {
        const bool is_better = best == NOBODY || is_better_leader(c, ch, id, best);

        if (is_better && is_candidate(c, ch, among, id))
            best = id;
    }
    return best;
}

/* Chooses the leader from `among`, whose replicas have all committed records. Returns NOBODY if none of those
 * is available. The current leader stays, unless a preferred election finds the preferred replica in good
 * health, or another replica is healthier. */
static int32_t elect_clean_leader(const struct changer *c, const struct change *ch, struct ids among)
{
    const int32_t best = best_candidate(c, ch, among);

    if (best == NOBODY)
        return NOBODY;
    const bool is_preferred = ch->election == ELECT_PREFERRED && best == ch->replicas.v[0];

    if (is_preferred && changer_health(c, ch, best, NOBODY) == HEALTH_GOOD)
        return best;
    if (!is_candidate(c, ch, among, ch->old.leader))
        return best;
    if (ch->is_proposal) /* an unhealthy leader hands over only in a later record (partitions.c) */
        return ch->old.leader;
    return is_healthier(c, ch, best, ch->old.leader) ? best : ch->old.leader;
}

/* Returns true if the partition has no leader, its ISR and ELR are empty, and its last leader can take over
 * again. Kafka keeps that last leader as the first entry of LastKnownElr. */
static bool last_leader_can_lead(const struct changer *c, const struct change *ch, struct ids elr)
{
    const bool has_no_candidate = ch->old.leader == NOBODY && ch->isr.n == 0 && elr.n == 0;

    if (!c->elr || !has_no_candidate || ch->old.last_elr.n == 0)
        return false;
    const int32_t last_leader = ch->old.last_elr.v[0];

    return ids_has(ch->replicas, last_leader) && replica_available(c, ch, last_leader);
}

/* Elects a leader as Kafka does, without looking at any log: from the ISR, or from the ELR if the ISR is
 * empty. Failing that, the last leader or any other replica may lead, and *unclean is set. Returns NOBODY if
 * no replica may lead. */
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

/* Fills in the health, the state and the log of the replica on broker `b`, for an election that compares
 * logs. Returns the replica's report if the age of that report counts for the election's timeouts, or else
 * NULL. The report of a broker that is down doesn't age, so it must not hold up the timeouts. */
static const struct reported_log *describe_contender(const struct changer *c, const struct change *ch,
                                                     const struct image_broker *b, struct contender *out)
{
    const struct reported_log *report = reported_logs_find(c->out->rules->logs, &ch->old, b);
    /* A broker that has just gone may be restarting. An operator's unclean election doesn't wait for that. */
    const bool is_expected_back =
        ch->election != ELECT_FORCED && reported_logs_expect(c->out->rules->logs, out->id);

    out->health = changer_health(c, ch, out->id, NOBODY);
    if (!directory_is_online(b, replica_directory(c, ch, out->id)))
        out->state = CONTENDER_OFFLINE;
    else if (!replica_available(c, ch, out->id))
        out->state = is_expected_back ? CONTENDER_LOADING : CONTENDER_AWAY;
    else if (!report) /* the broker runs, so its report will come, unless its disk hangs */
        out->state = out->health == HEALTH_UNWRITABLE ? CONTENDER_AWAY : CONTENDER_LOADING;
    else
        out->state = report->log.offline ? CONTENDER_OFFLINE : CONTENDER_REPORTED;
    out->log = out->state == CONTENDER_REPORTED ? &report->log : NULL;
    return out->log || broker_is_active(c->tip, out->id) ? report : NULL;
}

/* Elects the leader of a partition with an empty ISR by comparing the logs that the brokers have reported
 * (election/election.h). Returns NOBODY while the election must wait. Sets *unclean if the leader may lack
 * committed records. */
static int32_t elect_by_logs(struct changer *c, const struct change *ch, struct ids elr, bool *unclean)
{
    struct log_election e = {
        .v = arena_array(c->out->work, *e.v, ch->replicas.n), .timed_out = true, .is_overdue = true};

    if (ch->election >= ELECT_UNCLEAN)
        e.unclean = ch->election == ELECT_UNCLEAN ? UNCLEAN_ALLOWED : UNCLEAN_REQUESTED;
    each_value (id, ch->replicas) {
        const struct image_broker *b = image_broker(c->tip, id);

        if (!b || id == c->unregistered) /* no election waits for a broker that is gone for good */
            continue;
        struct contender *contender = &e.v[e.n++];

        *contender = (struct contender){
            .id = id, .is_witness = is_witness_of(&ch->old, id), .is_eligible = ids_has(elr, id)};
        const struct reported_log *report = describe_contender(c, ch, b, contender);

        if (report) { /* the election's timeouts count from the newest report */
            e.timed_out &= report->timed_out;
            e.is_overdue &= report->is_overdue;
        }
    }
    const struct election_result result = election_decide(&e);

    c->out->cost++;
    c->timed_out += result.outcome == ELECTION_TIMED_OUT;
    *unclean = result.outcome == ELECTION_UNCLEAN;
    return result.leader;
}

/* ---- unhealthy replicas ---- */

/* Returns the follower that is to leave the ISR first, or NOBODY if no follower is less healthy than
 * `leader`. A follower that is only now joining the ISR goes before an equally unhealthy member, so that the
 * two don't keep replacing each other. */
static int32_t worst_follower(const struct changer *c, const struct change *ch, int32_t leader)
{
    enum replica_health worst_health = changer_health(c, ch, leader, NOBODY);
    int32_t worst = NOBODY;

    each_value (id, ch->isr) {
        const enum replica_health health = changer_health(c, ch, id, leader);
        const bool is_tie = worst != NOBODY && health == worst_health;
        const bool loses_tie = is_tie && !ids_has(ch->old.isr, id);

        if (health > worst_health || loses_tie) {
            worst = id;
            worst_health = health;
        }
    }
    return worst;
}

/* Takes the followers out of ch->isr that are less healthy than the replica that is going to lead (rule 2).
 * The ISR doesn't fall below min.insync.replicas, so no such follower enters the ELR. */
static void remove_unhealthy_followers(struct changer *c, struct change *ch)
{
    if (!health_has_problems(c->out->rules->health))
        return;
    const int32_t leader = elect_clean_leader(c, ch, ch->isr);

    if (leader == NOBODY)
        return;
    while (ch->isr.n > c->min_isr) {
        const int32_t worst = worst_follower(c, ch, leader);

        if (worst == NOBODY)
            return;
        ch->isr = ids_without(c->out, ch->isr, (struct ids){&worst, 1});
    }
}

bool changer_filter_proposal(struct changer *c, struct change *ch)
{
    const int n_proposed = ch->isr.n;

    remove_unhealthy_followers(c, ch);
    const bool was_filtered = ch->isr.n != n_proposed;
    const bool is_old_isr = ch->isr.n == ch->old.isr.n && ids_is_subset(ch->isr, ch->old.isr);

    return !(was_filtered && is_old_isr);
}

/* The new leader may lack the old leader's newest records. But what a witness lacks was never acknowledged
 * with acks=all. */
void changer_depose_blocking_leader(struct changer *c, struct change *ch)
{
    struct ids electable = ch->old.elr;

    if (witnesses_are_kept(c->tip, ch->replicas))
        electable = witnesses_of(c->out->work, &ch->old);
    /* A replica outside the ISR has all committed records only while the ISR is too small to commit any. */
    if (!c->elr || ch->isr.n >= effective_min_isr(c, ch))
        return;
    if (changer_health(c, ch, ch->old.leader, NOBODY) != HEALTH_BLOCKING)
        return;
    if (best_candidate(c, ch, ch->isr) != ch->old.leader) /* a member of the ISR can take over as usual */
        return;
    const int32_t successor = best_candidate(c, ch, electable);

    if (successor != NOBODY && changer_health(c, ch, successor, NOBODY) == HEALTH_GOOD)
        ch->isr = (struct ids){0};
}

/* ---- the record ---- */

/* Elects the leader, and puts it into the record `r`. A leader from outside the ISR becomes the whole ISR,
 * which changes ch->isr and *elr too. */
static void put_leader(struct changer *c, struct change *ch, struct record_partition_change *r,
                       struct ids *elr)
{
    const bool compares_logs =
        ch->isr.n == 0 && ch->election != ELECT_EMPTY && witnesses_are_kept(c->tip, ch->replicas);
    bool unclean;
    int32_t leader;

    if (compares_logs)
        leader = elect_by_logs(c, ch, *elr, &unclean);
    else
        leader = elect_from_lists(c, ch, *elr, &unclean);
    if (leader == ch->old.leader) {
        /* Naming the same leader again raises the leader epoch, which notifies the broker of a removed
         * replica. */
        if (!ids_is_subset(ch->old.replicas, ch->replicas))
            r->leader = leader;
        return;
    }
    r->leader = leader;
    if (leader != NOBODY && ch->isr.n == 0) {
        ch->isr = single_id(c->out, leader);
        if (compares_logs)
            *elr = compute_elr(c, ch);
        else
            *elr = ids_without(c->out, *elr, ch->isr);
    }
    if (unclean) {
        ch->is_unclean = true;
        r->isr = single_id(c->out, leader);
        r->recovering = ch->old.recovering ? -1 : 1; /* -1 means unchanged */
    }
}

/* Sets a list of a change record to `want`, unless the partition has that list already. */
static void put_ids_if_changed(struct ids *field, struct ids want, struct ids old)
{
    if (!ids_equal(want, old))
        *field = want;
}

/* Puts the new ISR and ELR into the record `r`, after put_leader(). */
static void put_isr_and_elr(struct changer *c, struct change *ch, struct record_partition_change *r,
                            struct ids elr)
{
    const bool has_unclean_isr = r->isr.n >= 0; /* put_leader() sets the ISR only in an unclean election */
    const bool is_elr_obsolete = !c->elr && ch->isr.n > 0;
    /* Without the ELR feature, the last in-sync replica stays in the ISR when its broker is fenced, so that
     * only that replica may lead again. */
    const bool keeps_last_member = !c->elr && ch->isr.n == 0;

    if (has_unclean_isr || is_elr_obsolete)
        elr = (struct ids){0};
    put_ids_if_changed(&r->elr, elr, ch->old.elr);
    if (!has_unclean_isr && !keeps_last_member)
        put_ids_if_changed(&r->isr, ch->isr, ch->old.isr);
}

/* Returns the partition's witnesses after the change, by rules 1 to 3 of election/witnesses.h. `now` is the
 * partition's new state. */
static struct ids next_witnesses(struct changer *c, const struct change *ch,
                                 const struct record_partition *now)
{
    /* With such an ISR, the leader goes on to commit records that the replicas outside the ISR lack. */
    const bool isr_can_commit = ch->is_proposal && now->isr.n >= effective_min_isr(c, ch);

    if (ch->is_unclean || isr_can_commit)
        return now->isr;
    int32_t *v = arena_array(c->out->work, int32_t, now->replicas.n);
    int n = 0;

    each_value (id, now->replicas) {
        const bool becomes_witness = ch->is_proposal && ids_has(now->isr, id);
        const bool stays_witness = is_witness_of(&ch->old, id) && id != c->unregistered && id != ch->emptied;

        if (becomes_witness || stays_witness)
            v[n++] = id;
    }
    if (n == 0) /* no other witness is left, so the leader becomes one */
        return now->isr;
    return (struct ids){v, n};
}

/* Puts LastKnownElr into the record `r`, which must already have all other changes. That list records the
 * witnesses. Where no witnesses are kept, the list names the last leader of a leaderless partition, as in
 * Kafka. */
static void put_last_elr(struct changer *c, const struct change *ch, struct record_partition_change *r)
{
    struct record_partition now = ch->old;
    struct ids list = {0};

    partition_merge(&now, r);
    if (witnesses_are_kept(c->tip, now.replicas)) {
        /* If a witness is unregistered while nobody leads, the next leader may lack committed records. */
        if (ch->old.leader == NOBODY && ids_has(witnesses_of(c->out->work, &ch->old), c->unregistered))
            r->unclean_epoch = ch->old.leader_epoch;
        list = witnesses_as_last_elr(c->out->work, next_witnesses(c, ch, &now), &ch->old, &now);
    } else if (now.leader == NOBODY) {
        list = ch->old.last_elr;
        if (c->elr && ch->old.leader != NOBODY)
            list = single_id(c->out, ch->old.leader);
    }
    put_ids_if_changed(&r->last_elr, list, ch->old.last_elr);
}

/* Puts the replicas, their directories, the reassignment and the recovery state into the record `r`, as far
 * as they change. */
static void put_replicas_and_dirs(struct changer *c, struct change *ch, struct record_partition_change *r)
{
    struct uuid *dirs = arena_array(c->out->work, struct uuid, ch->replicas.n + 1);
    bool are_dirs_same = ch->replicas.n == ch->old.dirs.n;

    for (int i = 0; i < ch->replicas.n; i++) {
        dirs[i] = replica_directory(c, ch, ch->replicas.v[i]);
        are_dirs_same = are_dirs_same && uuid_eq(dirs[i], ch->old.dirs.v[i]);
    }
    put_ids_if_changed(&r->replicas, ch->replicas, ch->old.replicas);
    const bool changes_replicas = r->replicas.n >= 0;

    if (changes_replicas || !are_dirs_same) /* a new list of replicas always comes with its directories */
        r->dirs = (struct uuids){dirs, ch->replicas.n};
    r->omits_dirs = changes_replicas && !directories_recorded(c->tip);
    put_ids_if_changed(&r->removing, ch->removing, ch->old.removing);
    put_ids_if_changed(&r->adding, ch->adding, ch->old.adding);
    if (ch->recovering != ch->old.recovering)
        r->recovering = ch->recovering;
}

static bool changes_nothing(const struct record_partition_change *r)
{
    const bool keeps_leader = r->leader == LEADER_SAME && r->recovering < 0;
    const bool keeps_replicas = r->replicas.n < 0 && r->dirs.n < 0;
    const bool keeps_reassignment = r->removing.n < 0 && r->adding.n < 0;
    const bool keeps_isr_and_elr = r->isr.n < 0 && r->elr.n < 0 && r->last_elr.n < 0;

    return keeps_leader && keeps_replicas && keeps_reassignment && keeps_isr_and_elr;
}

bool changer_emit_change(struct changer *c, struct change *ch)
{
    struct record_partition_change r = partition_unchanged(ch->old.topic, ch->old.index);

    /* The replicas and the ISR are settled first, because the ELR and the election depend on them. */
    complete_reassignment(c, ch);
    remove_unhealthy_followers(c, ch);
    struct ids elr = compute_elr(c, ch);

    put_leader(c, ch, &r, &elr);
    put_isr_and_elr(c, ch, &r, elr);
    put_replicas_and_dirs(c, ch, &r);
    put_last_elr(c, ch, &r);
    if (ch->has_made_up_isr && r.leader != LEADER_SAME)
        r.unclean_epoch = ch->old.leader_epoch + (ch->old.leader_epoch < PARTITION_EPOCH_MAX);
    ch->now = ch->old;
    /* A proposal gets a record even if it changes nothing, because it must raise the partition epoch. */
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

static bool is_leader_or_eligible(const struct record_partition *p, int32_t id)
{
    if (id == NOBODY)
        return false;
    return p->leader == id || ids_has(p->isr, id) || ids_has(p->elr, id);
}

/* Returns true if `what` selects the partition. An unregistered broker must also leave LastKnownElr, so that
 * no election waits for that broker. */
static bool matches_walk(const struct changer *c, const struct record_partition *p, enum change_walk what)
{
    if (what == WALK_NO_LEADER)
        return p->leader == NOBODY;
    return is_leader_or_eligible(p, c->removed) || is_leader_or_eligible(p, c->unclean) ||
           ids_has(p->last_elr, c->unregistered);
}

/* Returns true if the broker c->removed has its replica in one of the log directories `dirs`. */
static bool replica_in_dirs(const struct changer *c, const struct change *ch, struct uuids dirs)
{
    for (int i = 0; i < ch->old.replicas.n; i++)
        if (ch->old.replicas.v[i] == c->removed && uuids_have(dirs, ch->old.dirs.v[i]))
            return true;
    return false;
}

/* Writes a record that names the current leader again, which only raises the epochs. */
static void bump_leader_epoch(struct changer *c, const struct change *ch)
{
    struct record_partition_change r = partition_unchanged(ch->old.topic, ch->old.index);

    if (ch->old.leader == NOBODY)
        return;
    r.leader = ch->old.leader;
    ctl_emit(c->out, RECORD_PARTITION_CHANGE, false)->partition_change = r;
}

/* A quick filter, which spares the other partitions the cost of beginning a change. It reads only the tip. That is
 * enough, because no earlier change of this decision can make a further partition match. */
static bool may_match_walk(const struct changer *c, const struct image_partition *p, enum change_walk what,
                           struct uuids dirs)
{
    const struct record_partition lists = {.leader = p->leader,
                                           .isr = partition_isr(p),
                                           .elr = partition_elr(p),
                                           .last_elr = partition_last_elr(p)};

    if (dirs.n)
        return ids_has(partition_replicas(p), c->removed);
    return matches_walk(c, &lists, what);
}

/* Takes the brokers c->removed and c->unclean out of the partition's ISR, and elects a leader, if the walk
 * selects the partition. If `dirs` isn't empty, those directories select the partitions instead of `what`. */
static void remove_from_isr(struct changer *c, const struct image_partition *p, enum change_walk what,
                            struct uuids dirs)
{
    const int32_t gone[] = {c->removed, c->unclean};
    struct change ch;

    change_begin(c, p, &ch);
    const bool is_selected = dirs.n ? replica_in_dirs(c, &ch, dirs) : matches_walk(c, &ch.old, what);

    if (!is_selected)
        return;
    if (ch.old.replicas.n == 1 && c->alone != ALONE_AS_OTHERS) { /* the only replica keeps leading */
        if (c->alone == ALONE_NEW_EPOCH)
            bump_leader_epoch(c, &ch);
        return;
    }
    ch.isr = ids_without(c->out, ch.isr, (struct ids){gone, 2});
    (void)changer_emit_change(c, &ch);
}

/* Updates the ISR and the leader of the selected partitions, until the step has done enough work. Returns
 * true when all of them have been visited. */
static bool change_matching_partitions(struct changer *c, struct walk *w, enum change_walk what,
                                       struct uuids dirs)
{
    const bool is_about_one_broker = (c->unclean == NOBODY || c->unclean == c->removed) &&
                                     (c->unregistered == NOBODY || c->unregistered == c->removed);

    ASSERT(is_about_one_broker);
    walk_resume_set(w, c->tip, c->out, what == WALK_NO_LEADER ? SET_LEADERLESS : c->removed);
    for (const struct image_partition *p; (p = walk_next(w));) {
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
