#include "cluster/diagnosis.h"
#include "base/fairness/account.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "cluster/balancer_status.h"
#include "cluster/examination.h"
#include "metadata/broker_health.h"
#include "metadata/states.h"
#include "proto/lag_codes.h"
#include "proto/schema/NodeStatus.h"
#include <stdckdint.h>

/* ---- brokers and disks ---- */

bool is_broker_down(const struct view *v, const struct view_broker *b)
{
    /* Without a controller, nothing fences a dead broker. A hanging disk explains the silence of a live
     * one. */
    const bool seems_dead = b->silent && v->controller < 0 && b->hanging_dirs.n == 0;

    return !b->controller_only && (b->fenced || seems_dead);
}

static bool is_broker_up(const struct view *v, int32_t id)
{
    const struct view_broker *b = view_broker(v, id);

    return b && !is_broker_down(v, b);
}

/* Notes that `cause` explains why replicas of this broker are missing. Of several causes, the one that comes
 * first in findings.def wins. */
static void blame_broker(struct examination *x, const struct view_broker *b, enum finding_id cause)
{
    enum finding_id *known = &x->broker_causes[b - x->view->brokers];

    if (cause < *known)
        *known = cause;
}

static enum finding_id broker_cause(const struct examination *x, int32_t id)
{
    const struct view_broker *b = view_broker(x->view, id);

    return b ? x->broker_causes[b - x->view->brokers] : NO_FINDING;
}

static const char *node_name(struct examination *x, const struct view_broker *b)
{
    return arena_printf(x->arena, "%s %d", b->controller_only ? "controller" : "broker", b->id);
}

/* Reports the brokers that are down, silent or slow. Each broker is reported only for its worst problem. */
static void brokers_check(struct examination *x)
{
    const struct view *v = x->view;
    struct subjects down = {0}, down_ids = {0}, silent = {0}, refusing = {0}, late = {0}, threads = {0};
    const char *refusal = NULL;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        if (is_broker_down(v, b)) {
            if (b->host.len == 0) /* Kafka 3.9 doesn't report the address of a fenced broker */
                SUBJECT_PRINTF(x, &down, "%d", b->id);
            else
                SUBJECT_PRINTF(x, &down, "%d (%.*s:%d)", b->id, STR(b->host), b->port);
            SUBJECT_PRINTF(x, &down_ids, "%d", b->id);
            blame_broker(x, b, FINDING_BROKER_DOWN);
        } else if (b->hanging_dirs.n > 0) {
            continue; /* the hanging disk, which is reported later, explains why the broker is silent or late */
        } else if (b->silent && !b->controller_only && !b->status_error) {
            SUBJECT_PRINTF(x, &silent, "%d (%.*s:%d)", b->id, STR(b->host), b->port);
        } else if (b->status_error) {
            SUBJECT_PRINTF(x, &refusing, "%d", b->id);
            refusal = b->status_error;
        } else if (b->late_threads.n > 0) {
            SUBJECT_PRINTF(x, &late, "%d", b->id);
            each_value (late_thread, b->late_threads)
                subject_add(&threads, late_thread);
        }
    }
    add_cause(x, FINDING_BROKER_DOWN, &down, subjects_with_noun(x->arena, "broker", &down_ids));
    add_cause(x, FINDING_BROKER_UNREACHABLE, &silent, NULL);
    add_cause(x, FINDING_NODE_SILENT, &refusing, refusal);
    add_cause(x, FINDING_THREAD_LATE, &late, subjects_text(x->arena, &threads));
}

static bool names_have(struct view_names names, struct slice name)
{
    each_value (other, names)
        if (slice_eq(other, name))
            return true;
    return false;
}

static const char *dir_name(struct examination *x, const struct view_broker *b, struct slice path)
{
    return arena_printf(x->arena, "%.*s of %s", STR(path), node_name(x, b));
}

/* Reports the log directories that their brokers have found to be full or to hang, depending on `id`. */
static void unhealthy_dirs_check(struct examination *x, enum finding_id id)
{
    struct subjects dirs = {0};

    for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++) {
        const struct view_names paths = id == FINDING_DIRECTORY_FULL ? b->full_dirs : b->hanging_dirs;

        each_value (path, paths) {
            subject_add(&dirs, SLICE(dir_name(x, b, path)));
            blame_broker(x, b, id);
        }
    }
    add_cause(x, id, &dirs, NULL);
}

/* Reports failed and nearly full disks. A disk that already refuses writes is left to
 * unhealthy_dirs_check(). */
static void disks_check(struct examination *x)
{
    struct subjects failed = {0}, full = {0}, almost_full = {0};

    for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++)
        for (const struct view_dir *d = b->dirs; d < b->dirs + b->n_dirs; d++) {
            const int percent = disk_percent_used(d->total, d->usable);

            if (d->error) {
                subject_add(&failed, SLICE(dir_name(x, b, d->path)));
                blame_broker(x, b, FINDING_DISK_FAILED);
            } else if (percent >= finding_kinds[FINDING_DISK_ALMOST_FULL].limit &&
                       !names_have(b->full_dirs, d->path)) {
                struct subjects *list =
                    percent >= finding_kinds[FINDING_DISK_FULL].limit ? &full : &almost_full;

                SUBJECT_PRINTF(x, list, "%s (%d %%)", dir_name(x, b, d->path), percent);
            }
        }
    add_cause(x, FINDING_DISK_FAILED, &failed, NULL);
    add_cause(x, FINDING_DISK_FULL, &full, NULL);
    add_cause(x, FINDING_DISK_ALMOST_FULL, &almost_full, NULL);
    if (almost_full.n > 0)
        add_advice(x, FINDING_DISK_ALMOST_FULL,
                   view_balances_itself(x->view) ? FINDING_MAY_AWAIT_RELIEF : FINDING_MAY_BALANCE,
                   (struct values){0});
}

/* Reports followers that can't reach a leader. The network is blamed only if that leader is neither down nor
 * has a hanging disk. */
static void network_check(struct examination *x)
{
    struct subjects cuts = {0};

    for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++)
        each_value (unreachable_leader, b->unreachable_leaders) {
            const enum finding_id known = broker_cause(x, unreachable_leader);

            if (known == FINDING_BROKER_DOWN || known == FINDING_DIRECTORY_HANGS)
                continue;
            SUBJECT_PRINTF(x, &cuts, "broker %d from broker %d", b->id, unreachable_leader);
            blame_broker(x, b, FINDING_LEADER_UNREACHABLE);
        }
    add_cause(x, FINDING_LEADER_UNREACHABLE, &cuts, NULL);
}

/* Reports the brokers whose complaints about unreachable leaders the controller holds back for the reason
 * `wait`. */
static void waiting_cuts_check(struct examination *x, enum cut_wait wait, enum finding_id id)
{
    struct subjects reporters = {0};

    for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++)
        if (b->cut_wait == (int8_t)wait && b->unreachable_leaders.n > 0)
            SUBJECT_PRINTF(x, &reporters, "%d", b->id);
    add_cause(x, id, &reporters, NULL);
}

/* Reports the brokers that have recently reached one of their limits. */
static void limits_check(struct examination *x)
{
    static const struct {
        enum node_limit limit;
        enum finding_id finding;
    } limits[] = {
        {LIMIT_REQUEST_MEMORY, FINDING_REQUEST_MEMORY}, {LIMIT_REQUEST_SIZE, FINDING_REQUEST_SIZE},
        {LIMIT_GROUPS, FINDING_GROUP_MEMORY},           {LIMIT_TRANSACTIONS, FINDING_TRANSACTION_MEMORY},
        {LIMIT_METADATA, FINDING_METADATA_MEMORY},      {LIMIT_SCHEMAS, FINDING_SCHEMA_MEMORY},
        {LIMIT_SERVING_LOOP, FINDING_LOOP_OVERLOADED}};

    for (size_t k = 0; k < sizeof(limits) / sizeof(limits[0]); k++) {
        struct subjects s = {0};

        for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++)
            if (b->limits_reached & (int32_t)limits[k].limit)
                SUBJECT_PRINTF(x, &s, "%d", b->id);
        add_cause(x, limits[k].finding, &s, arena_printf(x->arena, "%d", LIMITS_RECENT_MINUTES));
    }
}

/* Warns before a node's memory for groups, transactions and the like runs out, and names the user who has
 * most of it. */
static void state_memory_check(struct examination *x)
{
    struct subjects s = {0};

    for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++)
        for (int i = 0; i < b->n_state; i++) {
            const struct NodeStatusResponse_StateUse *use = &b->state[i];
            const double percent_per_byte = use->max_bytes > 0 ? 100 / (double)use->max_bytes : 0;
            const double percent = (double)use->used_bytes * percent_per_byte;
            const char *largest = "";

            if (percent < (double)finding_kinds[FINDING_STATE_MEMORY_LOW].limit)
                continue;
            if (use->largest_user.p)
                largest = arena_printf(x->arena, ", %.0f%% by user %.*s",
                                       (double)use->largest_bytes * percent_per_byte, STR(use->largest_user));
            SUBJECT_PRINTF(x, &s, "%s on node %d (%.0f%% used%s)", stored_kind_name(use->kind), b->id,
                           percent, largest);
        }
    add_cause(x, FINDING_STATE_MEMORY_LOW, &s, NULL);
}

/* Reports which nodes run which version of weir, if the versions differ. */
static void versions_check(struct examination *x)
{
    const struct view_broker *end = x->view->brokers + x->view->n_brokers;
    struct subjects versions = {0}, texts = {0};

    for (const struct view_broker *b = x->view->brokers; b < end && versions.n < NAMED_MAX; b++) {
        struct subjects nodes = {0};

        if (!b->version.p || names_have((struct view_names){versions.v, versions.n}, b->version))
            continue;
        subject_add(&versions, b->version);
        for (const struct view_broker *same = b; same < end; same++)
            if (slice_eq(same->version, b->version))
                SUBJECT_PRINTF(x, &nodes, "%d", same->id);
        SUBJECT_PRINTF(x, &texts, "%.*s (%s)", STR(b->version), subjects_with_noun(x->arena, "node", &nodes));
    }
    if (versions.n > 1)
        add_cause(x, FINDING_VERSIONS_DIFFER, &texts, NULL);
}

/* Reports partition directories that take disk space, but belong to no partition of the cluster. */
static void orphans_check(struct examination *x)
{
    struct subjects unknown = {0}, stray = {0};

    for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++) {
        if (b->unknown_partitions > 0)
            SUBJECT_PRINTF(x, &unknown, "%d on broker %d", b->unknown_partitions, b->id);
        if (b->stray_partitions > 0)
            SUBJECT_PRINTF(x, &stray, "%d on broker %d", b->stray_partitions, b->id);
    }
    add_cause(x, FINDING_UNKNOWN_PARTITIONS, &unknown, NULL);
    add_cause(x, FINDING_STRAY_PARTITIONS, &stray, NULL);
}

static bool is_awaited_by_purges(const struct view *v, int32_t follower)
{
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (b->purges_awaiting_followers > 0 && b->awaited_follower == follower)
            return true;
    return false;
}

/* Reports the followers, and the backup, for which compaction waits before it removes tombstones. */
static void purges_check(struct examination *x)
{
    struct subjects s = {0};
    int64_t n = 0;
    bool awaits_backup = false;

    for (const struct view_broker *b = x->view->brokers; b < x->view->brokers + x->view->n_brokers; b++) {
        n += (int64_t)b->purges_awaiting_followers + b->purges_awaiting_backup;
        awaits_backup |= b->purges_awaiting_backup > 0;
        if (is_awaited_by_purges(x->view, b->id))
            SUBJECT_PRINTF(x, &s, "broker %d", b->id);
    }
    if (awaits_backup)
        subject_add(&s, SLICE("the backup"));
    if (n == 0)
        return;
    const char *awaited = s.n > 0 ? subjects_text(x->arena, &s) : "an unregistered broker";

    add_finding(x, NO_FINDING, FINDING_PURGES_WAIT, (struct values){.n = (int)n, .names = awaited});
}

/* ---- damage ---- */

/* Reports what damaged disks have caused: replicas that are in repair, offline or unverified, and records
 * that were set aside. */
static void repairs_check(struct examination *x)
{
    const struct view *v = x->view;
    struct subjects s = {0}, unverified = {0}, metadata = {0}, set_aside = {0}, unconfirmed = {0};
    struct subjects truncated = {0}, offline = {0};
    int n = 0;

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        for (int i = 0; i < p->n; i++)
            if (p->v[i].in_repair) {
                SUBJECT_PRINTF(x, &s, "%.*s-%d on broker %d", STR(p->topic), p->id, p->v[i].broker);
                n++;
            }
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        if (b->replicas_in_repair > 0 && !ckd_add(&n, n, b->replicas_in_repair))
            SUBJECT_PRINTF(x, &s, "on broker %d", b->id);
        if (b->unverified_replicas > 0)
            SUBJECT_PRINTF(x, &unverified, "%d", b->id);
        each_value (offline_replica, b->offline_replicas)
            SUBJECT_PRINTF(x, &offline, "%.*s on broker %d", STR(offline_replica), b->id);
        if (b->metadata_damaged)
            subject_add(&metadata, SLICE(node_name(x, b)));
        each_value (partition_name, b->committed_set_aside)
            SUBJECT_PRINTF(x, &truncated, "%.*s on broker %d", STR(partition_name), b->id);
        if (b->committed_set_aside.n > 0)
            subject_add(&set_aside, SLICE(node_name(x, b)));
        if (b->unconfirmed_set_aside)
            subject_add(&unconfirmed, SLICE(node_name(x, b)));
    }
    if (s.n > 0)
        add_finding(x, NO_FINDING, FINDING_REPLICAS_IN_REPAIR,
                    (struct values){n, subjects_text(x->arena, &s), NULL});
    add_cause(x, FINDING_REPLICAS_OFFLINE, &offline, NULL);
    add_cause(x, FINDING_REPLICAS_UNVERIFIED, &unverified, NULL);
    add_cause(x, FINDING_METADATA_DAMAGED, &metadata, NULL);
    add_cause(x, FINDING_RECORDS_SET_ASIDE, &set_aside, subjects_text(x->arena, &truncated));
    add_cause(x, FINDING_UNCONFIRMED_SET_ASIDE, &unconfirmed, NULL);
}

/* Reports records that no replica has. The advice has the flags that skip the first of those ranges. */
static void losses_check(struct examination *x)
{
    const struct view_loss *first = x->view->lost.v;
    struct subjects s = {0};

    if (x->view->lost.n == 0)
        return;
    for (const struct view_loss *l = first; l < first + x->view->lost.n; l++)
        SUBJECT_PRINTF(x, &s, "offsets %lld-%lld of %.*s-%d", (long long)l->first, (long long)l->last,
                       STR(l->topic), l->partition);
    add_cause(x, FINDING_RECORDS_LOST, &s,
              arena_printf(x->arena, "--topic %.*s --partition %d --skip %lld-%lld", STR(first->topic),
                           first->partition, (long long)first->first, (long long)first->last));
}

/* ---- controllers ---- */

/* Returns true if the cluster is known to have no active controller. */
static bool lacks_controller(const struct view *v)
{
    return v->controller < 0 && !v->is_controller_unknown;
}

/* Reports voters that lag or are missing, and a quorum that has no leader or would lose it with the next
 * failure. */
static void quorum_check(struct examination *x)
{
    const struct view *v = x->view;
    struct subjects late = {0}, all = {0};
    int64_t now = 0; /* A voter's lag is measured against the voter that has caught up last. */
    int down = 0;

    for (int i = 0; i < v->n_voters; i++)
        now = max(now, v->voters[i].caught_up_ms);
    for (const struct view_voter *voter = v->voters; voter < v->voters + v->n_voters; voter++) {
        const bool is_late = voter->caught_up_ms < now - finding_kinds[FINDING_VOTER_BEHIND].limit;

        SUBJECT_PRINTF(x, &all, "controller %d", voter->id);
        if (broker_cause(x, voter->id) == FINDING_BROKER_DOWN)
            down += voter->id != v->controller;
        else if (is_late)
            SUBJECT_PRINTF(x, &late, "%d", voter->id);
    }
    add_cause(x, FINDING_VOTER_BEHIND, &late, NULL);
    if (v->controller >= 0 && v->n_voters < v->expected_voters)
        add_cause(x, FINDING_VOTERS_MISSING, &all, arena_printf(x->arena, "%d", v->expected_voters));
    enum finding_id cause = NO_FINDING;

    if (down > 0)
        cause = FINDING_BROKER_DOWN;
    else if (late.n > 0)
        cause = FINDING_VOTER_BEHIND;
    if (v->is_controller_unknown)
        add_finding(x, NO_FINDING, FINDING_CONTROLLER_UNKNOWN, (struct values){.n = 1});
    else if (v->controller < 0)
        add_finding(x, cause, FINDING_NO_CONTROLLER, (struct values){.n = 1});
    else if (cause != NO_FINDING && down + late.n >= (v->n_voters - 1) / 2)
        add_finding(x, cause, FINDING_QUORUM_AT_RISK, (struct values){.n = 1});
    if (lacks_controller(v) && v->n_voters > 1 && v->controllers_program != PROGRAM_KAFKA)
        add_advice(x, cause == NO_FINDING ? FINDING_NO_CONTROLLER : cause, FINDING_MAY_RECOVER_QUORUM,
                   (struct values){0});
}

/* ---- partitions ---- */

/* Returns true if the replica had all records of its leaderless partition, but its broker is down. A cluster
 * without eligible leader replicas keeps the last in-sync replica in the ISR, so such a replica counts
 * too. */
static bool is_awaited(const struct view *v, const struct view_replica *r)
{
    return (r->eligible || r->in_sync) && !is_broker_up(v, r->broker);
}

enum finding_id partition_problem(const struct view *v, const struct view_partition *p)
{
    int in_sync = 0;
    int stopped = 0; /* in the ISR, although the broker is down */
    int adding = 0;
    int counted = 0; /* all replicas but those that are still being copied */
    int awaited = 0;

    for (const struct view_replica *r = p->v; r < p->v + p->n; r++) {
        in_sync += r->in_sync;
        stopped += r->in_sync && !is_broker_up(v, r->broker);
        adding += r->adding;
        counted += !r->adding || r->in_sync;
        awaited += is_awaited(v, r);
    }
    if (p->leader < 0 && awaited > 0 && p->n > 1)
        return FINDING_LEADER_AWAITED;
    if (p->leader < 0 || !is_broker_up(v, p->leader))
        return FINDING_PARTITIONS_OFFLINE;
    /* The controller lowers min.insync.replicas to the number of replicas. */
    if (in_sync - stopped < min(p->min_isr, counted))
        return FINDING_UNDER_MIN_ISR;
    if (stopped > 0 && lacks_controller(v))
        return FINDING_ISR_STUCK;
    return is_under_replicated(in_sync - stopped, p->n, adding) ? FINDING_UNDER_REPLICATED : NO_FINDING;
}

/* Returns why replicas of the partition are down or out of sync. If there are several causes, the first in
 * findings.def wins. */
static enum finding_id partition_cause(const struct examination *x, const struct view_partition *p)
{
    enum finding_id cause = NO_FINDING;

    for (const struct view_replica *r = p->v; r < p->v + p->n; r++) {
        enum finding_id own = broker_cause(x, r->broker);

        if (own == NO_FINDING && view_replica_is_offline(x->view, p, r->broker))
            own = FINDING_REPLICAS_OFFLINE;
        if (own == NO_FINDING && r->in_repair)
            own = FINDING_REPLICAS_IN_REPAIR;
        const bool is_missing = !r->in_sync || p->leader < 0 || own == FINDING_BROKER_DOWN;

        if (is_missing && own < cause)
            cause = own;
    }
    return cause;
}

/* The partitions that have the same problem for the same reason. */
struct affected {
    enum finding_id problem, cause;
    int n;
    struct subjects topics;
    struct slice last_topic;
    VECTOR(int32_t) awaited; /* the brokers for which leaderless partitions wait, sorted */
    bool has_other_replica;  /* true if a waiting partition has a replica on a running broker */
    bool has_witness;        /* true if a running broker has an eligible leader replica */
    /* The first few leaderless partitions whose brokers have reported their logs. */
    VECTOR(const struct view_partition *) compared;
    /* The first partition with a replica on a broker that has a replication throttle. */
    const struct view_partition *throttled;
};

static struct subjects throttled_brokers(struct examination *x, const struct view_partition *p)
{
    struct subjects s = {0};

    for (const struct view_replica *r = p->v; r < p->v + p->n; r++) {
        const struct view_broker *b = view_broker(x->view, r->broker);

        if (b && b->throttles)
            SUBJECT_PRINTF(x, &s, "%d", b->id);
    }
    return s;
}

static bool has_reported_log(const struct view_partition *p)
{
    for (int i = 0; i < p->n; i++)
        if (p->v[i].holds)
            return true;
    return false;
}

static const char *holdings_text(const struct view *v, const struct view_replica *r)
{
    if (r->holds)
        return r->holds;
    return view_broker(v, r->broker)->omits_logs ? "too many such logs to list them all"
                                                 : "not reported its log";
}

/* Tells the operator which offsets each running broker has of a leaderless partition, as a help to choose a
 * leader. */
static void describe_logs(struct examination *x, enum finding_id cause, const struct view_partition *p)
{
    struct subjects logs = {0};

    for (const struct view_replica *r = p->v; r < p->v + p->n; r++)
        if (is_broker_up(x->view, r->broker))
            SUBJECT_PRINTF(x, &logs, "broker %d has %s", r->broker, holdings_text(x->view, r));
    add_advice(x, cause, FINDING_PRESENT_LOGS,
               (struct values){.names = arena_printf(x->arena, "%.*s-%d", STR(p->topic), p->id),
                               .detail = subjects_text(x->arena, &logs)});
}

/* Notes for which brokers a leaderless partition waits, and whether another replica could lead in their
 * place. */
static void add_awaited_brokers(struct examination *x, struct affected *to, const struct view_partition *p)
{
    each (replica, *p) {
        int at = 0;

        to->has_other_replica |= is_broker_up(x->view, replica->broker);
        while (at < to->awaited.n && to->awaited.v[at] < replica->broker)
            at++;
        const bool is_listed = at < to->awaited.n && to->awaited.v[at] == replica->broker;

        if (is_awaited(x->view, replica) && !is_listed)
            *vector_insert(x->arena, &to->awaited, at) = replica->broker;
    }
}

/* Counts the partition, and collects the facts from which affected_report() chooses its advice. */
static void affected_add(struct examination *x, struct affected *to, const struct view_partition *p)
{
    const bool may_be_throttled = x->view->moving > 0 && p->leader >= 0;

    if (to->n++ == 0 || !slice_eq(to->last_topic, p->topic))
        subject_add(&to->topics, p->topic);
    to->last_topic = p->topic;
    if (!to->throttled && may_be_throttled && throttled_brokers(x, p).n > 0)
        to->throttled = p;
    if (p->leader < 0 && to->compared.n < NAMED_MAX && has_reported_log(p))
        *vector_add(x->arena, &to->compared) = p;
    for (int i = 0; i < p->n && p->n > 1; i++) /* a single replica waits for no other */
        to->has_witness |= p->v[i].eligible && broker_cause(x, p->v[i].broker) == NO_FINDING &&
                           is_broker_up(x->view, p->v[i].broker);
    if (to->problem == FINDING_LEADER_AWAITED)
        add_awaited_brokers(x, to, p);
}

/* Adds one finding for all these partitions, and adds to its cause the remedies that apply. */
static void affected_report(struct examination *x, const struct affected *all)
{
    const enum finding_id advised = all->cause == NO_FINDING ? all->problem : all->cause;
    struct subjects awaited = {0};

    each_value (id, all->awaited)
        SUBJECT_PRINTF(x, &awaited, "%d", id);
    const char *brokers = subjects_with_noun(x->arena, "broker", &awaited);
    const struct values values = {all->n, subjects_with_noun(x->arena, "topic", &all->topics), brokers};
    add_finding(x, all->cause, all->problem, values)->topics = subjects_copy(x->arena, &all->topics);
    if (all->throttled && all->cause == NO_FINDING) {
        const struct subjects s = throttled_brokers(x, all->throttled);

        add_advice(x, advised, FINDING_MAY_RAISE_THROTTLE,
                   (struct values){.n = s.n, .names = subjects_text(x->arena, &s)});
    }
    if (all->has_witness && x->view->controller >= 0 && x->view->controllers_program != PROGRAM_KAFKA)
        add_advice(x, advised, FINDING_MAY_WAIT_FOR_ELECTION, (struct values){0});
    if (all->has_other_replica && x->view->controller >= 0)
        add_advice(x, advised, FINDING_MAY_ELECT_UNCLEANLY,
                   (struct values){.n = awaited.n, .names = brokers});
    else if (all->compared.n > 0 && x->view->controller >= 0)
        add_advice(x, advised, FINDING_MAY_ELECT_BEST_LOG, (struct values){0});
    each_value (p, all->compared)
        describe_logs(x, advised, p);
}

/* Groups the unhealthy partitions by their problem and its cause, and reports each group once. */
static void partitions_check(struct examination *x)
{
    const struct view *v = x->view;
    VECTOR(struct affected) all = {0}; /* sorted by problem */
    int not_preferred = 0;

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        const enum finding_id problem = partition_problem(v, p);
        const enum finding_id cause = problem == NO_FINDING ? NO_FINDING : partition_cause(x, p);
        int at = 0;

        if (problem == NO_FINDING) {
            not_preferred += p->n > 0 && p->leader != p->v[0].broker && p->v[0].in_sync;
            continue;
        }
        while (at < all.n && all.v[at].problem <= problem &&
               (all.v[at].problem != problem || all.v[at].cause != cause))
            at++;
        if (at == all.n || all.v[at].problem != problem)
            *vector_insert(x->arena, &all, at) = (struct affected){.problem = problem, .cause = cause};
        affected_add(x, &all.v[at], p);
    }
    each (group, all)
        affected_report(x, group);
    if (view_count_operator_moves(v) > 0 && v->controller >= 0)
        add_finding(x, NO_FINDING, FINDING_MOVING, (struct values){.n = view_count_operator_moves(v)});
    if (not_preferred > 0 && v->controller >= 0)
        add_finding(x, NO_FINDING, FINDING_NOT_PREFERRED, (struct values){.n = not_preferred});
}

/* Returns true if `weir drain` could empty the broker now. A drain needs a controller, a leader to copy each
 * partition from, and enough other brokers for the replicas. */
static bool can_drain(const struct view *v, int32_t broker)
{
    int up = 0;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        up += !b->controller_only && !b->fenced;
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        if (view_replica(p, broker) && (p->leader < 0 || view_count_settled(p) > up))
            return false;
    return v->controller >= 0;
}

static bool may_have_replicas(const struct view *v, int32_t broker)
{
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        if (view_replica(p, broker))
            return true;
    return v->unlisted_replicas > 0;
}

/* Tells the operator how to replace the first fenced broker that votes. A drain wouldn't restore the vote. While
 * a partition has no leader, that broker's disk may have the only copy of records, so there is no such advice. */
static void advise_replacement(struct examination *x)
{
    const struct view *v = x->view;

    if (v->controller < 0 || v->controllers_program == PROGRAM_KAFKA)
        return;
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        if (p->leader < 0)
            return;
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (broker_cause(x, b->id) == FINDING_BROKER_DOWN && view_voter(v, b->id)) {
            add_advice(x, FINDING_BROKER_DOWN, FINDING_MAY_REPLACE_VOTER,
                       (struct values){.n = 1, .detail = arena_printf(x->arena, "%d", b->id)});
            return;
        }
}

/* Tells the operator how to remove the first fenced broker, in case that broker doesn't return. An empty
 * broker gets no such advice if it is a voter, or may be the missing voter, because the quorum still needs
 * that node. */
static void advise_removal(struct examination *x)
{
    const struct view_broker *b = x->view->brokers, *end = b + x->view->n_brokers;

    while (b < end && !b->fenced)
        b++;
    if (b == end || !can_drain(x->view, b->id))
        return;
    const struct values broker = {.n = 1, .detail = arena_printf(x->arena, "%d", b->id)};
    if (may_have_replicas(x->view, b->id)) {
        add_advice(x, FINDING_BROKER_DOWN, FINDING_MAY_DRAIN, broker);
        if (view_balances_itself(x->view))
            add_advice(x, FINDING_BROKER_DOWN, FINDING_MAY_AWAIT_REPLACEMENT, broker);
    } else if (!view_voter(x->view, b->id) && x->view->n_voters >= x->view->expected_voters) {
        add_advice(x, FINDING_BROKER_DOWN, FINDING_MAY_UNREGISTER, broker);
    }
}

/* Reports a balancer that needs the operator, and brokers that are being emptied. Moves and pauses are the
 * balancer's ordinary work, so they aren't reported. */
static void balancer_check(struct examination *x)
{
    const struct view *v = x->view;
    struct subjects leaving = {0};

    if (view_balances_itself(v) && v->balancer->obstacle.len > 0)
        add_finding(x, NO_FINDING, FINDING_BALANCER_BLOCKED,
                    (struct values){.n = 1, .detail = arena_str(x->arena, v->balancer->obstacle)});
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (!b->controller_only && ids_has(view_leaving_brokers(v), b->id))
            SUBJECT_PRINTF(x, &leaving, "%d", b->id);
    if (leaving.n > 0)
        add_cause(x, FINDING_BROKERS_LEAVING, &leaving, arena_str(x->arena, leaving.v[0]));
}

/* Reports throttles that are set although no move is in progress. A tool that was killed during a move leaves
 * its throttle behind, which slows down replication permanently. */
static void throttles_check(struct examination *x)
{
    const struct view *v = x->view;
    struct subjects s = {0};
    const char *detail = NULL;
    /* Only a controller knows of moves between brokers. */
    bool may_move = view_count_operator_moves(v) > 0 || v->controller < 0;

    for (int i = 0; i < v->n_partitions; i++)
        each (replica, v->partitions[i])
            may_move = may_move || replica->next.p; /* a move between log directories */
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers && !may_move; b++) {
        if (!b->throttles)
            continue;
        if (s.n == 0)
            detail = arena_printf(x->arena, "--broker %d --delete-config %s", b->id, b->throttles);
        SUBJECT_PRINTF(x, &s, "%d", b->id);
    }
    add_cause(x, FINDING_THROTTLE_LEFT, &s, detail);
}

/* ---- racks ---- */

/* Returns true if n replicas or voters can be spread so that `needed` of them survive the loss of any
 * rack. */
static bool has_enough_racks(int racks, int n, int needed)
{
    return n - divide_rounding_up(n, racks) >= needed;
}

/* Warns if the loss of one rack would stop the quorum or a partition. If no placement could prevent that, as
 * with two racks and three voters, it gives a note instead of a warning: the operator may have chosen so few
 * racks. */
static void racks_check(struct examination *x)
{
    const struct view *v = x->view;
    const int racks = view_count_racks(v);
    const struct slice of_quorum = view_quorum_vital_rack(v);
    struct slice unavoidable = SLICE_NULL; /* a vital rack that no placement could do without */
    struct slice first = SLICE_NULL; /* the vital rack of the first partition that could be placed better */
    struct slice last_topic = SLICE_NULL;
    struct subjects topics = {0};
    int n = 0;

    if (racks < 2)
        return;
    if (of_quorum.p && has_enough_racks(racks, v->n_voters, v->n_voters / 2 + 1))
        add_finding(x, NO_FINDING, FINDING_VOTERS_SHARE_A_RACK,
                    (struct values){.n = 1, .detail = arena_str(x->arena, of_quorum)});
    else
        unavoidable = of_quorum;
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        const struct slice rack = view_partition_vital_rack(v, p);

        if (rack.p && !has_enough_racks(racks, view_count_settled(p), view_needed_replicas(p))) {
            unavoidable = rack;
        } else if (rack.p) {
            if (n++ == 0)
                first = rack;
            if (!slice_eq(last_topic, p->topic))
                subject_add(&topics, p->topic);
            last_topic = p->topic;
        }
    }
    if (n > 0)
        add_finding(
            x, NO_FINDING, FINDING_REPLICAS_SHARE_A_RACK,
            (struct values){n, subjects_with_noun(x->arena, "topic", &topics), arena_str(x->arena, first)})
            ->topics = subjects_copy(x->arena, &topics);
    if (unavoidable.p)
        add_finding(x, NO_FINDING, FINDING_TOO_FEW_RACKS,
                    (struct values){.n = racks, .detail = arena_str(x->arena, unavoidable)});
}

/* ---- groups ---- */

/* Reports groups that keep rebalancing, and groups whose unread records retention is about to delete or has
 * deleted. */
static void troubled_groups_check(struct examination *x)
{
    struct subjects rebalancing = {0}, endangered = {0}, overtaken = {0};
    struct slice reason = SLICE("");
    int used = 0;

    each (g, x->view->troubled) {
        if (g->rebalance_reason.len > 0) {
            subject_add(&rebalancing, g->id);
            reason = rebalancing.n == 1 ? g->rebalance_reason : reason;
        }
        if (g->retention_used == RETENTION_EXCEEDED) {
            subject_add(&overtaken, g->id);
        } else if (g->retention_used > 0) {
            subject_add(&endangered, g->id);
            used = max(g->retention_used, used);
        }
    }
    add_cause(x, FINDING_GROUP_KEEPS_REBALANCING, &rebalancing,
              arena_printf(x->arena, "%s%.*s", rebalancing.n > 1 ? "in the first, " : "", STR(reason)));
    x->causes[FINDING_GROUP_KEEPS_REBALANCING].groups = subjects_copy(x->arena, &rebalancing);
    add_group_cause(x, FINDING_RETENTION_OVERTAKES, FINDING_MAY_DESCRIBE_GROUPS, &endangered,
                    arena_printf(x->arena, "%d", used / 10));
    add_group_cause(x, FINDING_GROUP_LOST_RECORDS, FINDING_MAY_DESCRIBE_GROUPS, &overtaken, "");
}

static void groups_check(struct examination *x)
{
    const struct view *v = x->view;
    struct subjects groups = {0};
    int64_t lag = 0;
    bool is_lower_bound = false;

    troubled_groups_check(x);
    each (group, v->lagging) {
        subject_add(&groups, group->id);
        lag = count_add(lag, group->lag);
        is_lower_bound |= group->is_lower_bound;
    }
    add_group_cause(x, FINDING_CONSUMERS_BEHIND, FINDING_MAY_DESCRIBE_GROUPS, &groups,
                    view_lag_text(x->arena, lag, is_lower_bound));
}

/* Reports share groups that fall behind. A group whose dead letters are stuck is reported only for that,
 * because the usual advice, more consumers, wouldn't help it. */
static void share_groups_check(struct examination *x)
{
    struct subjects behind = {0}, stuck = {0};
    struct slice reason = SLICE("");
    int64_t lag = 0, waiting = 0;
    bool is_lower_bound = false;

    each (g, x->view->share_groups) {
        if (g->stuck > 0) {
            subject_add(&stuck, g->id);
            waiting = count_add(waiting, g->stuck);
            reason = stuck.n == 1 ? g->stuck_reason : reason;
        } else if (g->falls_behind) {
            subject_add(&behind, g->id);
            lag = count_add(lag, g->lag);
            is_lower_bound |= g->is_lower_bound;
        }
    }
    add_group_cause(x, FINDING_SHARE_GROUPS_BEHIND, FINDING_MAY_DESCRIBE_SHARE_GROUPS, &behind,
                    view_lag_text(x->arena, lag, is_lower_bound));
    add_cause(x, FINDING_DEAD_LETTERS_STUCK, &stuck,
              arena_printf(x->arena, "%.*s (%lld waiting)", STR(reason), (long long)waiting));
    x->causes[FINDING_DEAD_LETTERS_STUCK].groups = subjects_copy(x->arena, &stuck);
}

static void sql_queries_check(struct examination *x)
{
    struct subjects failing = {0}, waiting = {0};
    const char *error = NULL;

    each (q, x->view->stopped_queries) {
        subject_add(q->error ? &failing : &waiting, q->id);
        error = error ?: q->error;
    }
    add_cause(x, FINDING_SQL_QUERIES_FAIL, &failing, error);
    add_cause(x, FINDING_SQL_QUERIES_WAIT, &waiting, NULL);
}

/* ---- all ---- */

/* Runs all checks. Their order matters: a cause must have been added before its effects are. */
static void examine(struct examination *x)
{
    x->broker_causes = arena_array(x->arena, *x->broker_causes, x->view->n_brokers + 1);
    for (int i = 0; i < x->view->n_brokers; i++)
        x->broker_causes[i] = NO_FINDING;
    brokers_check(x);
    disks_check(x);
    examine_floods(x);
    unhealthy_dirs_check(x, FINDING_DIRECTORY_HANGS);
    unhealthy_dirs_check(x, FINDING_DIRECTORY_FULL);
    network_check(x);
    waiting_cuts_check(x, CUT_WAIT_MOST_ACCUSED, FINDING_MOVES_PAUSED);
    waiting_cuts_check(x, CUT_WAIT_BUDGET, FINDING_MOVES_DELAYED);
    losses_check(x);
    repairs_check(x);
    quorum_check(x);
    partitions_check(x);
    advise_replacement(x);
    advise_removal(x);
    racks_check(x);
    balancer_check(x);
    versions_check(x);
    orphans_check(x);
    purges_check(x);
    throttles_check(x);
    examine_bucket(x);
    examine_times(x);
    groups_check(x);
    share_groups_check(x);
    sql_queries_check(x);
    state_memory_check(x);
    limits_check(x);
}

struct diagnosis diagnose(struct arena *a, const struct view *v, const char *flags)
{
    struct examination x = {.arena = a, .view = v};
    struct diagnosis d = {0};

    if (v->forbidden)
        add_finding(&x, NO_FINDING, FINDING_FORBIDDEN, (struct values){.n = 1});
    else
        examine(&x);
    if (v->has_hidden_topics)
        add_finding(&x, NO_FINDING, FINDING_TOPICS_HIDDEN, (struct values){.n = 1});
    for (const struct finding *f = x.causes; f < x.causes + FINDING_KINDS; f++)
        if (f->what)
            finding_insert(a, &d, f)->next = add_flags_to_commands(a, f->next, flags);
    return d;
}

enum verdict diagnosis_worst(const struct diagnosis *d)
{
    return d->n ? d->v[0].level : VERDICT_OK;
}
