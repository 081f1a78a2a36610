#include "cluster/view.h"
#include "cluster/findings.h"
#include "metadata/election/election.h"
#include "metadata/topic_name.h"
#include "proto/wire.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    MEMBERS_MAX = 64
}; /* The racks of a partition's further replicas, or of further voters, are ignored. */

static int broker_order(const void *a, const void *b)
{
    int32_t x = ((const struct view_broker *)a)->id, y = ((const struct view_broker *)b)->id;

    return (x > y) - (x < y);
}

static int partition_order(const void *a, const void *b)
{
    const struct view_partition *x = a, *y = b;
    int by_topic = slice_cmp(x->topic, y->topic);

    return by_topic ? by_topic : (x->id > y->id) - (x->id < y->id);
}

void view_sort(struct view *v)
{
    if (v->n_brokers)
        qsort(v->brokers, (size_t)v->n_brokers, sizeof(*v->brokers), broker_order);
    if (v->n_partitions)
        qsort(v->partitions, (size_t)v->n_partitions, sizeof(*v->partitions), partition_order);
}

const struct view_broker *view_broker(const struct view *v, int32_t id)
{
    const struct view_broker key = {.id = id};

    if (v->n_brokers == 0) /* bsearch() must not get NULL */
        return NULL;
    return bsearch(&key, v->brokers, (size_t)v->n_brokers, sizeof(key), broker_order);
}

const struct view_voter *view_voter(const struct view *v, int32_t id)
{
    for (int i = 0; i < v->n_voters; i++)
        if (v->voters[i].id == id)
            return &v->voters[i];
    return NULL;
}

struct view_partition *view_partition(const struct view *v, struct slice topic, int32_t id)
{
    const struct view_partition key = {.topic = topic, .id = id};

    if (v->n_partitions == 0)
        return NULL;
    return bsearch(&key, v->partitions, (size_t)v->n_partitions, sizeof(key), partition_order);
}

const struct view_replica *view_replica(const struct view_partition *p, int32_t broker)
{
    each (replica, *p)
        if (replica->broker == broker)
            return replica;
    return NULL;
}

bool view_replica_is_offline(const struct view *v, const struct view_partition *p, int32_t broker)
{
    const struct view_broker *b = view_broker(v, broker);
    char name[TOPIC_NAME_MAX + sizeof("-2147483647")];

    if (!b || b->offline_replicas.n == 0)
        return false;
    (void)snprintf(name, sizeof(name), "%.*s-%d", STR(p->topic), p->id);
    each_value (offline_replica, b->offline_replicas)
        if (slice_eq(offline_replica, SLICE(name)))
            return true;
    return false;
}

int64_t view_partition_size(const struct view_partition *p)
{
    int64_t size = 0;

    each (replica, *p)
        size = max(size, replica->size);
    return size;
}

int view_count_settled(const struct view_partition *p)
{
    int n = 0;

    each (replica, *p)
        n += !replica->adding;
    return n;
}

int view_count_in_sync(const struct view_partition *p)
{
    int n = 0;

    each (replica, *p)
        n += replica->in_sync;
    return n;
}

/* ---- racks ---- */

static struct slice rack_of(const struct view *v, int32_t broker)
{
    const struct view_broker *b = view_broker(v, broker);

    return b && b->rack.len > 0 ? b->rack : SLICE_NULL;
}

int view_count_racks(const struct view *v)
{
    int n = 0;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        const struct view_broker *first = v->brokers;

        while (first < b && !slice_eq(first->rack, b->rack))
            first++;
        n += first == b && b->rack.len > 0;
    }
    return n;
}

/* Returns a rack without which fewer than `needed` of the `n` members would be left. `racks` has each
 * member's rack, or a null slice for a member without one. Returns a null slice if no rack is vital, or if
 * every single member is. */
static struct slice find_vital_rack(const struct slice *racks, int n, int needed)
{
    for (int i = 0; i < n && n > needed; i++) {
        int others = 0;

        for (int k = 0; k < n; k++)
            others += !racks[k].p || !slice_eq(racks[k], racks[i]);
        if (others < needed)
            return racks[i];
    }
    return SLICE_NULL;
}

struct slice view_partition_vital_rack(const struct view *v, const struct view_partition *p)
{
    struct slice racks[MEMBERS_MAX];
    int n = 0;

    for (int i = 0; i < p->n && n < MEMBERS_MAX; i++)
        if (!p->v[i].adding)
            racks[n++] = rack_of(v, p->v[i].broker);
    return find_vital_rack(racks, n, view_needed_replicas(p));
}

struct slice view_quorum_vital_rack(const struct view *v)
{
    struct slice racks[MEMBERS_MAX];
    int n = 0;

    for (; n < v->n_voters && n < MEMBERS_MAX; n++)
        racks[n] = rack_of(v, v->voters[n].id);
    return find_vital_rack(racks, n, n / 2 + 1);
}

int view_count_topics(const struct view *v)
{
    int n = 0;

    for (int i = 0; i < v->n_partitions; i++)
        n += i == 0 || !slice_eq(v->partitions[i].topic, v->partitions[i - 1].topic);
    return n;
}

/* ---- responses ---- */

/* Each replica reports the partition's traffic. The report that covers the longest time wins, and then the
 * highest. */
static void add_traffic(struct view_partition *p, struct view_traffic t)
{
    if (t.measured > p->traffic.measured ||
        (t.measured == p->traffic.measured && t.bytes_per_s > p->traffic.bytes_per_s))
        p->traffic = t;
}

static void add_sizes(struct view *v, int32_t broker,
                      const struct DescribeLogDirsResponse_DescribeLogDirsResult *d)
{
    each (topic, d->topics)
        each (from, topic->partitions) {
            struct view_partition *p = view_partition(v, topic->name, from->partition_index);
            struct view_replica *r = p ? (struct view_replica *)view_replica(p, broker) : NULL;

            v->unlisted_replicas += !p;
            if (r && from->is_future_key) {
                r->next = d->log_dir;
            } else if (r) {
                r->dir = d->log_dir;
                r->size = from->partition_size;
                add_traffic(p, (struct view_traffic){from->bytes_per_second, from->growth, from->measured});
            }
        }
}

void view_add_dirs(struct arena *a, struct view *v, struct view_broker *b,
                   const struct DescribeLogDirsResponse *out)
{
    b->silent = !out || out->error_code;
    if (!out)
        return;
    v->forbidden |= out->error_code == err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    b->dirs = arena_array(a, *b->dirs, out->results.n + 1);
    each (d, out->results) {
        b->dirs[b->n_dirs++] = (struct view_dir){.path = d->log_dir,
                                                 .error = d->error_code,
                                                 .total = d->total_bytes,
                                                 .usable = d->usable_bytes,
                                                 .cordoned = d->is_cordoned};
        add_sizes(v, b->id, d);
    }
}

/* Adds a broker's counts of a share group to the group's sums. The view's groups stay sorted by id. */
static void add_share_group(struct arena *a, struct view *v, const struct NodeStatusResponse_ShareGroup *from)
{
    int at = 0;

    for (int end = v->share_groups.n; at < end;) { /* a binary search */
        const int middle = (at + end) / 2;

        if (slice_cmp(v->share_groups.v[middle].id, from->group) < 0)
            at = middle + 1;
        else
            end = middle;
    }
    if (at == v->share_groups.n || !slice_eq(v->share_groups.v[at].id, from->group)) {
        if (v->share_groups.n == VIEW_SHARE_GROUPS_MAX)
            return;
        *vector_insert(a, &v->share_groups, at) = (struct view_share_group){.id = from->group, .lag = -1};
    }
    struct view_share_group *g = &v->share_groups.v[at];
    g->lag = max(g->lag, from->lag); /* just after a coordinator has moved, two brokers may report the lag */
    g->is_lower_bound |= from->is_lower_bound;
    g->falls_behind |= from->falls_behind;
    g->redelivered = count_add(g->redelivered, from->redelivered);
    g->rejected = count_add(g->rejected, from->rejected);
    g->exhausted = count_add(g->exhausted, from->exhausted);
    g->stuck = count_add(g->stuck, from->stuck_records);
    if (from->stuck_records != 0)
        g->stuck_reason = from->stuck_reason;
}

/* Describes what a broker has of a partition without a leader, for the advice on whom to elect. */
static void add_leaderless_log(struct arena *a, struct view *v, int32_t broker,
                               const struct NodeStatusResponse_LeaderlessLog *log)
{
    const struct view_partition *p = view_partition(v, log->topic, log->partition);
    struct view_replica *r = p ? (struct view_replica *)view_replica(p, broker) : NULL;

    if (!r)
        return;
    if (log->offline)
        r->holds = "no usable log directory";
    else if (log->start_offset >= log->end_offset)
        r->holds = "no records";
    else
        r->holds =
            arena_printf(a, "offsets %lld-%lld (last epoch %d%s)", (long long)log->start_offset,
                         (long long)log->end_offset - 1, log->last_epoch, log->damaged ? ", damaged" : "");
}

static void add_times(struct arena *a, struct view *v, struct view_broker *b,
                      const struct NodeStatusResponse *status)
{
    b->certificate_listener = status->certificate_listener;
    b->certificate_left_s = status->certificate_seconds_left;
    b->transaction_age_ms = status->transaction_age_ms;
    b->compaction_delay_ms = status->compaction_delay_ms;
    each (given_up, status->given_up)
        *vector_add(a, &v->given_up) = *given_up;
    each (group, status->late_groups)
        *vector_add(a, &v->late_groups) = *group;
}

void view_add_status(struct arena *a, struct view *v, struct view_broker *b,
                     const struct NodeStatusResponse *status)
{
    if (!status->error_code && status->software_version.len > 0)
        b->version = status->software_version;
    if (status->expected_voters > v->expected_voters)
        v->expected_voters = status->expected_voters;
    b->authority_step = status->authority_step;
    b->unknown_partitions = status->unknown_partitions;
    b->stray_partitions = status->stray_partitions;
    b->purges_awaiting_backup = status->purges_awaiting_backup;
    b->purges_awaiting_followers = status->purges_awaiting_followers;
    b->awaited_follower = status->awaited_follower;
    b->limits_reached = status->limits_reached;
    b->state = status->state_memory.v;
    b->bucket = (const void *)arena_copy(a, slice_of(&status->bucket, sizeof(status->bucket))).p;
    b->n_state = status->state_memory.n;
    b->floods = status->floods.v;
    b->n_floods = status->floods.n;
    b->lacks_bucket = status->lacks_bucket;
    b->restoring_topics = status->restoring_topics;
    b->first_restoring_topic = status->first_restoring_topic;
    b->full_dirs = (struct view_names){status->full_log_dirs.v, status->full_log_dirs.n};
    b->hanging_dirs = (struct view_names){status->hanging_log_dirs.v, status->hanging_log_dirs.n};
    b->late_threads = (struct view_names){status->late_threads.v, status->late_threads.n};
    b->unreachable_leaders = (struct ids){status->unreachable_leaders.v, status->unreachable_leaders.n};
    b->cut_wait = status->cut_wait;
    b->omits_logs = status->leaderless_logs.n >= LOG_REPORTS_MAX;
    b->metadata_damaged = status->metadata_damaged;
    b->committed_set_aside =
        (struct view_names){status->committed_set_aside.v, status->committed_set_aside.n};
    b->offline_replicas = (struct view_names){status->offline_replicas.v, status->offline_replicas.n};
    b->unconfirmed_set_aside = status->unconfirmed_set_aside;
    b->unverified_replicas = status->unverified_replicas;
    b->replicas_in_repair = status->replicas_in_repair;
    if (status->dirs.n > 0) {
        b->n_dirs = status->dirs.n;
        b->dirs = arena_array(a, *b->dirs, b->n_dirs);
    }
    for (int i = 0; i < status->dirs.n; i++) {
        const struct NodeStatusResponse_Dir *d = &status->dirs.v[i];

        b->dirs[i] = (struct view_dir){.path = d->path,
                                       .error = d->offline ? err_wire(E_KAFKA_STORAGE_ERROR) : 0,
                                       .total = d->total_bytes,
                                       .usable = d->usable_bytes};
    }
    each (r, status->lost_records) {
        *vector_add(a, &v->lost) =
            (struct view_loss){r->topic, r->partition, r->first_offset, r->last_offset};
    }
    add_times(a, v, b, status);
    each (leaderless_log, status->leaderless_logs)
        add_leaderless_log(a, v, b->id, leaderless_log);
    each (group, status->share_groups)
        add_share_group(a, v, group);
    each (g, status->troubled_groups) {
        *vector_add(a, &v->troubled) =
            (struct view_troubled_group){g->group, g->rebalance_reason, g->retention_used};
    }
    each (g, status->lagging_groups)
        *vector_add(a, &v->lagging) = (struct view_lagging_group){g->group, g->lag, g->is_lower_bound};
}

const struct NodeStatusResponse_BucketStatus *view_backup(const struct view *v)
{
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (!b->fenced && b->bucket && b->bucket->point_interval_ms > 0)
            return b->bucket;
    return NULL;
}

const char *view_lag_text(struct arena *a, int64_t lag, bool is_lower_bound)
{
    return arena_printf(a, "%s%lld", is_lower_bound ? "at least " : "", (long long)lag);
}
