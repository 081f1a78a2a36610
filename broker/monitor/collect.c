#include "broker/monitor/collect.h"
#include "base/call.h"
#include "base/check.h"
#include "base/containers/vector.h"
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "broker/control/registration/health_reports.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/storage/scrubber.h"
#include "broker/data/storage/store.h"
#include "broker/data/storage/write_back.h"
#include "broker/events/events.h"
#include "broker/monitor/balancer_report.h"
#include "broker/monitor/group_lag.h"
#include "broker/monitor/monitor.h"
#include "broker/monitor/node_report.h"
#include "broker/monitor/system.h"
#include "broker/request/http_port.h"
#include "broker/request/net.h"
#include "broker/services/registry/registry_port.h"
#include "cluster/balancer_status.h"
#include "cluster/findings.h"
#include "metadata/kinds/partition_sets.h"
#include "metadata/states.h"
#include <stdio.h>

enum {
    STEP_ROWS = 400, /* how many rows another loop fills in before it does other work */
    FRESH_MS = 250,  /* a request within this time after a collection gets the same numbers */
};

#define COLLECT_NS ((int64_t)COLLECT_MS * NS_PER_MS)

/* One loop's share of the metrics. That loop fills it in and sends it back. */
struct share {
    struct msg msg;
    struct list link;     /* in collection.shares */
    struct collector *of; /* never changes, so any loop may read it */
    /* Only the monitor's loop uses this field. NULL if the collection has ended without this share. */
    struct collection *collection;
    void (*returned)(struct share *s);
    struct loop *loop;
    struct net_loop *net;
    struct serving_loop *owner; /* NULL if the loop has no partitions */
    char name[24];
    int64_t posted_ns, waited_ns;
    bool back;   /* true once the loop has returned the share */
    uint32_t at; /* where the next step continues */
    struct arena arena;

    /* filled in by the control loop */
    struct net_loop **nets;
    int n_nets;
    struct quorum_view quorum;
    bool lacks_quorum, lacks_vote;
    struct health_summary health;
    struct slice balancer_report;
    struct given_up_list given_up;
    /* The HTTP ports, or NULL. Only a port's own loop may read the port's certificate. */
    const struct http_port *metrics_port, *registry_port;

    /* filled in by a loop with connections */
    struct net_counts counts; /* without the topics */
    int64_t connections;
    int queued_requests;
    VECTOR(struct topic_row) topics;
    VECTOR(struct listener_numbers) listeners; /* only the acceptor's loop has some */
    struct certificates certificates; /* only the loops of the acceptor and of the registry have some */

    /* filled in by a serving loop */
    VECTOR(struct partition_numbers) partitions;
    struct follower_numbers followers[FOLLOWERS_MAX];
    int n_followers;
    uint64_t replicated_bytes;
    int64_t max_lag_behind_leader;
    struct scrub_numbers scrub;
    struct damage_numbers damage;
    bool offline[DIRS_MAX];
    struct write_back_numbers write_back[DIRS_MAX];
    struct backlog_numbers backlog;
    VECTOR(struct dir_syncs) syncs;

    /* The lag of the consumer groups, collected from the serving loops and from other brokers. */
    struct group_lag lag;
    struct published *held;
};

struct collector {
    struct node *node;
    struct loop *loop;
    struct net_loop *net;
    _Atomic bool quorum_lost;
    enum collector_kind kind;
    struct image_slot *slot;      /* NULL unless the kind is COLLECT_ALL */
    struct system_reader *system; /* NULL if `slot` is NULL */
    struct collection *current;   /* the collection in progress */
    struct collection *newest;    /* the last finished collection, to which the collector holds a reference */
    int shares_out;               /* the shares that their loops haven't returned yet */
    struct lag_source *lag_source;
    /* One lag query at a time, so that copies of offsets don't pile up if a serving loop hangs. */
    bool finds_lag;
    struct msg again; /* serves waiting requests with `newest`, and completes a stop */
    bool posted;
    struct list served; /* struct collect_wait.link */
    bool stopping;
    struct msg *stopped;
};

static void share_free(struct share *s)
{
    struct heap *heap = s->of->node->heap;

    if (s->held)
        slot_release(s->of->slot, s->held);
    vector_drop(heap, &s->partitions);
    arena_drop(&s->arena);
    heap_free(heap, s);
}

/* ---- on the other loops ---- */

/* Notes how long the share has waited for its loop, which shows how busy that loop is. */
static void record_queue_wait(struct share *s)
{
    s->waited_ns = loop_now(s->loop) - s->posted_ns;
}

/* The first share of a collection. It also tells the monitor which other loops there are. */
static void collect_on_control_loop(struct msg *msg)
{
    struct share *s = container_of(msg, struct share, msg);
    const struct node *n = s->of->node;

    record_queue_wait(s);
    s->n_nets = n->n_net;
    s->nets = arena_array(&s->arena, struct net_loop *, n->n_net);
    memcpy(s->nets, n->net, (size_t)n->n_net * sizeof(struct net_loop *));
    s->quorum = node_report_quorum(n);
    s->lacks_vote = control_lacks_vote(n->control);
    s->lacks_quorum = control_lacks_quorum(n->control, s->loop);
    s->balancer_report = balancer_report(n, &s->arena);
    s->health = health_reports_summary(n->health, &s->arena);
    if (s->of->kind == COLLECT_ALL)
        s->given_up = events_given_up(n->events, &s->arena);
    s->metrics_port = monitor_http_port(n->monitor);
    s->registry_port = registry_http_port(n->registry_port);
    loop_return(&s->msg);
}

/* Returns by how many offsets the follower lags. A follower that hasn't fetched from this leader yet may lack
 * the whole log. */
static int64_t follower_lag(const struct partition *p, const struct replica *r)
{
    return partition_end(p) - (r->end < 0 ? partition_start(p) : r->end);
}

/* Adds one partition's follower to the sums of that follower's broker. */
static void follower_add(struct share *s, const struct replica *r, int64_t lag)
{
    struct follower_numbers *f = s->followers;

    while (f < s->followers + s->n_followers && f->broker != r->id)
        f++;
    if (f == s->followers + s->n_followers) {
        if (s->n_followers == FOLLOWERS_MAX)
            return;
        s->n_followers++;
        *f = (struct follower_numbers){.broker = r->id};
    }
    f->partitions++;
    f->out_of_sync += !r->in_isr;
    f->lag += lag;
    f->max_lag = max(lag, f->max_lag);
}

static void collect_loaded_partition(struct share *s, const struct partition *p,
                                     struct partition_numbers *out)
{
    const struct replication *r = partition_replication(p);

    damage_numbers_add(&s->damage, out->topic, p);
    out->leads = r->role == ROLE_LEADER;
    out->start = partition_start(p);
    out->end = partition_end(p);
    out->hw = r->hw;
    out->size = partition_size(p);
    out->is_loaded = true;
    out->received_bytes = partition_received_bytes(p);
    s->max_lag_behind_leader = max(s->max_lag_behind_leader, partition_lag_behind_leader(p));
    out->n = (uint8_t)(r->n + 1);
    out->isr = (uint8_t)replication_isr_size(r);
    out->min = (uint8_t)r->min_isr;
    for (int i = 0; i < r->n && out->leads; i++) {
        int64_t lag = follower_lag(p, &r->followers[i]);
        follower_add(s, &r->followers[i], lag);
        out->lag = max(lag, out->lag);
    }
}

/* A partition that hasn't been used since the start isn't loaded, so its leader is read from the metadata. */
static void collect_unloaded_partition(const struct share *s, const struct stored_summary *r,
                                       struct partition_numbers *out)
{
    const struct image_topic *t = s->owner->image ? image_topic_by_name(s->owner->image, out->topic) : NULL;
    const struct image_partition *ip = t ? image_partition(t, out->index) : NULL;

    out->start = r->start;
    out->end = out->hw = r->hw;
    if (!ip)
        return;
    out->leads = ip->leader == s->owner->node->id;
    out->n = (uint8_t)ip->n_replicas;
    out->isr = (uint8_t)ip->n_isr;
    out->min = 1;
}

static void partition_add(struct share *s, const struct stored_summary *stored)
{
    const struct partition_numbers *last = s->partitions.n ? &s->partitions.v[s->partitions.n - 1] : NULL;
    struct partition_numbers row = {.index = stored->index, .is_offline = stored->is_offline};

    /* Consecutive rows of a topic share one copy of its name. topics_merge() relies on that to skip
     * lookups. */
    row.topic =
        last && slice_eq(last->topic, stored->topic) ? last->topic : arena_copy(&s->arena, stored->topic);
    if (stored->user)
        collect_loaded_partition(s, stored->user, &row);
    else
        collect_unloaded_partition(s, stored, &row);
    backlog_numbers_add(&s->backlog, s->owner, stored);
    *vector_add(s->owner->node->heap, &s->partitions) = row;
}

/* Adds the next few partitions to the share, and lets the loop do other work before the next step. */
static void collect_partitions(struct msg *msg)
{
    struct share *s = container_of(msg, struct share, msg);
    struct stored_summary stored;
    bool more = false;

    for (int i = 0; i < STEP_ROWS && (more = store_next(s->owner->store, &s->at, &stored)); i++)
        partition_add(s, &stored);
    if (more)
        loop_post(s->loop, msg, collect_partitions);
    else
        loop_return(&s->msg);
}

static void collect_on_serving_loop(struct share *s)
{
    int n_dirs = config_log_dirs(s->owner->node->config).n;

    s->at = 0;
    s->replicated_bytes = partitions_replicated_bytes(s->owner->partitions);
    s->scrub = store_scrub_numbers(s->owner->store);
    s->damage.found = partitions_damage_found(s->owner->partitions) + s->scrub.restored;
    for (int i = 0; i < n_dirs && i < DIRS_MAX; i++) {
        s->offline[i] = store_dir_is_offline(s->owner->store, i);
        s->write_back[i] = write_back_numbers(s->owner->store, i);
        *vector_add(&s->arena, &s->syncs) = *store_dir_syncs(s->owner->store, i);
    }
    loop_post(s->loop, &s->msg, collect_partitions);
}

/* Copies the next few topics' counts. A serving loop then goes on with its partitions. */
static void collect_topic_counts(struct msg *msg)
{
    struct share *s = container_of(msg, struct share, msg);
    struct net_counts *from = net_counts(s->net->net);
    struct topic_row *t = NULL;

    for (int i = 0; i < STEP_ROWS && (t = map_next(&from->topics, &s->at)); i++)
        *vector_add(&s->arena, &s->topics) = *t;
    if (t)
        loop_post(s->loop, msg, collect_topic_counts);
    else if (s->owner)
        collect_on_serving_loop(s);
    else
        loop_return(&s->msg);
}

static void collect_listeners(struct share *s)
{
    struct listener_numbers l;

    for (int i = 0; listener_connections(s->of->node->net_shared, i, &l.name, &l.connections); i++)
        *vector_add(&s->arena, &s->listeners) = l;
    s->certificates = certificates_collect(s->of->node, &s->arena);
}

static void collect_on_net_loop(struct msg *msg)
{
    struct share *s = container_of(msg, struct share, msg);
    const struct net_counts *from = net_counts(s->net->net);

    record_queue_wait(s);
    s->counts = *from;
    /* The loop goes on counting, so the monitor needs copies of the two arrays. */
    const struct slice apis = slice_of(from->apis.v, (size_t)from->apis.n * sizeof(*from->apis.v));
    const struct slice errors = slice_of(from->errors.v, (size_t)from->errors.n * sizeof(*from->errors.v));

    s->counts.apis.v = (void *)arena_copy(&s->arena, apis).p;
    s->counts.errors.v = (void *)arena_copy(&s->arena, errors).p;
    s->connections = net_connections(s->net->net);
    s->queued_requests = net_queued_requests(s->net->net);
    if (s->net->index == ACCEPTOR_LOOP)
        collect_listeners(s);
    if (s->registry_port && s->registry_port->net == s->net)
        certificates_add_port(&s->certificates, &s->arena, s->registry_port);
    collect_topic_counts(msg);
}

/* ---- merging, on the monitor's loop ---- */

/* Adds a row for one loop. `cpu_seconds` is negative for a loop with a thread of its own;
 * merge_system_numbers() then fills in that thread's time. */
static void add_loop(struct numbers *n, const char *name, int64_t waited_ns, double cpu_seconds)
{
    struct loop_numbers *l = &n->loops[n->n_loops];

    if (n->n_loops == LOOPS_MAX)
        return;
    n->n_loops++;
    snprintf(l->name, sizeof(l->name), "%s", name);
    l->late = waited_ns >= COLLECT_NS;
    l->waited_ns = waited_ns;
    l->cpu_seconds = cpu_seconds;
}

/* Adds a loop's counts of requests and errors to the node's, which have one row for each API or error. */
static void merge_request_counts(struct collection *c, const struct share *s)
{
    struct numbers *n = &c->numbers;

    each (from, s->counts.apis) {
        struct api_counts *to = n->apis;
        while (to < n->apis + n->n_apis && (to->key != from->key || to->origin != from->origin))
            to++;
        if (to == n->apis + n->n_apis) {
            n->n_apis++;
            *to = (struct api_counts){.key = from->key, .origin = from->origin};
        }
        api_counts_merge(to, from);
    }
    each (from, s->counts.errors) {
        struct error_counts *to = n->errors;
        while (to < n->errors + n->n_errors && (to->key != from->key || to->code != from->code))
            to++;
        if (to == n->errors + n->n_errors) {
            n->n_errors++;
            *to = (struct error_counts){.key = from->key, .code = from->code};
        }
        to->n += from->n;
    }
    each_value (listener, s->listeners)
        *vector_add(&c->arena, &n->listeners) = listener;
    topic_counts_merge(&n->all_topics, &s->counts.all_topics);
    n->queued_requests += s->queued_requests;
    n->produces_in_progress += s->counts.produces_in_progress;
    n->fetches_in_progress += s->counts.fetches_in_progress;
    n->fetch_sessions += s->counts.fetch_sessions;
    n->fetch_sessions_evicted += s->counts.fetch_sessions_evicted;
    n->connections += s->connections;
    n->connections_made += s->counts.connections;
    n->received_bytes += s->counts.received_bytes;
    n->sent_bytes += s->counts.sent_bytes;
}

static void merge_followers(struct numbers *n, const struct share *s)
{
    for (int i = 0; i < s->n_followers; i++) {
        const struct follower_numbers *from = &s->followers[i];
        struct follower_numbers *to = n->followers;
        while (to < n->followers + n->n_followers && to->broker != from->broker)
            to++;
        if (to == n->followers + n->n_followers) {
            if (n->n_followers == FOLLOWERS_MAX)
                continue;
            n->n_followers++;
            *to = (struct follower_numbers){.broker = from->broker};
        }
        to->partitions += from->partitions;
        to->out_of_sync += from->out_of_sync;
        to->lag += from->lag;
        to->max_lag = max(from->max_lag, to->max_lag);
    }
}

static void merge_replicas(struct numbers *n, const struct share *s)
{
    merge_followers(n, s);
    damage_numbers_merge(&n->damage, &s->damage);
    backlog_numbers_merge(&n->backlog, &s->backlog);
    n->replicated_bytes += s->replicated_bytes;
    n->max_lag_behind_leader = max(n->max_lag_behind_leader, s->max_lag_behind_leader);
    n->scrubbed_bytes += s->scrub.bytes;
    for (int i = 0; i < s->syncs.n; i++) {
        histogram_merge(&n->syncs[i].flushes, &s->syncs.v[i].flushes);
        histogram_merge(&n->syncs[i].checkpoints, &s->syncs.v[i].checkpoints);
    }
}

/* Returns how many replicas a reassignment is adding to the partition. */
static int count_adding(const struct image *image, const struct partition_numbers *p)
{
    const struct image_topic *t = image ? image_topic_by_name(image, p->topic) : NULL;
    const struct image_partition *ip = t ? image_partition(t, p->index) : NULL;

    return ip ? ip->n_adding : 0;
}

/* Links the partition into its topic's list, and adds it to the sums. The sums about the ISR have only the
 * partitions that this broker leads, so that the brokers' metrics can be added up. */
static void add_partition_to_totals(struct numbers *n, struct topic_numbers *t, struct partition_numbers *p)
{
    p->next = t->replicas ? t->first : -1;
    t->first = (int32_t)(p - n->partitions);
    t->replicas++;
    t->size += p->size;
    n->offline_replicas += p->is_offline;
    if (!p->leads)
        return;
    const bool is_behind = p->isr < p->n && is_under_replicated(p->isr, p->n, count_adding(n->image, p));
    t->led++;
    t->under_replicated += is_behind;
    t->lag = max(p->lag, t->lag);
    n->led++;
    n->under_replicated += is_behind;
    n->under_min_isr += p->isr < p->min;
    n->at_min_isr += p->isr == p->min;
}

static struct topic_numbers *find_or_add_topic(struct collection *c, struct map *names, struct slice name)
{
    struct topic_numbers *t = map_get(names, name);

    if (t)
        return t;
    const struct image_topic *it = c->numbers.image ? image_topic_by_name(c->numbers.image, name) : NULL;

    t = &c->numbers.topics[c->numbers.n_topics++];
    t->name = name;
    if (it)
        t->id = it->id;
    (void)map_put(names, name, t);
    return t;
}

/* Adds this broker's replicas of a topic that no serving loop has reported, because they have never been used,
 * or their directory was offline at the start. `ip` is the first partition that `own` has of the topic. Returns
 * the first partition of the next topic, or NULL. */
static const struct image_partition *add_unused_partitions(struct collection *c, struct map *names,
                                                           struct set_partitions *own,
                                                           const struct image_partition *ip)
{
    struct numbers *n = &c->numbers;
    struct heap *heap = c->of->node->heap;
    const struct image_topic *t = own->topic;
    struct topic_numbers *known = map_get(names, t->name);
    bool *seen = known ? heap_alloc(heap, t->partitions.count) : NULL;
    const struct image_broker *self = image_broker(n->image, n->node_id);

    for (int i = known ? known->first : -1; i >= 0; i = n->partitions[i].next)
        if ((uint32_t)n->partitions[i].index < t->partitions.count)
            seen[n->partitions[i].index] = true;
    for (; ip && own->topic == t; ip = set_partitions_next(own)) {
        struct partition_numbers *p = &n->partitions[n->n_partitions];
        if ((seen && seen[partition_index(ip)]) || !ids_has(partition_replicas(ip), n->node_id))
            continue;
        n->n_partitions++;
        *p = (struct partition_numbers){
            .topic = t->name,
            .index = partition_index(ip),
            .leads = ip->leader == n->node_id,
            .n = (uint8_t)ip->n_replicas,
            .isr = (uint8_t)ip->n_isr,
            .min = 1,
            .is_offline = self && !broker_has_dir_online(self, partition_dir_of(ip, n->node_id))};
        if (!known)
            known = find_or_add_topic(c, names, t->name);
        add_partition_to_totals(n, known, p);
    }
    heap_free(heap, seen);
    return ip;
}

/* Adds the loops' counts to their topics. The loops count by topic id. */
static void merge_topic_counts(struct collection *c)
{
    struct numbers *n = &c->numbers;
    struct map ids;

    map_init(&ids, c->of->node->heap, (uint64_t)c->began_ns);
    for (int i = 0; i < n->n_topics; i++)
        (void)map_put(&ids, slice_of(&n->topics[i].id, sizeof(struct uuid)), &n->topics[i]);
    list_each (it, &c->shares) {
        const struct share *s = container_of(it, struct share, link);

        if (!s->back)
            continue;
        each (row, s->topics) {
            struct topic_numbers *t = map_get(&ids, slice_of(&row->topic_id, sizeof(struct uuid)));

            if (t)
                topic_counts_merge(&t->counts, &row->counts);
        }
    }
    map_drop(&ids);
}

/* Builds the node's lists of partitions and topics. `partitions` is at least the number of rows in all
 * shares. */
static void topics_merge(struct collection *c, int partitions)
{
    struct numbers *n = &c->numbers;
    struct topic_numbers *t = NULL;
    struct map names;

    partitions += n->image ? (int)partition_set_size(n->image, n->node_id) : 0; /* room for the unused ones */
    n->partitions = arena_array(&c->arena, *n->partitions, partitions);
    n->topics = arena_array(&c->arena, *n->topics, partitions);
    map_init(&names, c->of->node->heap, (uint64_t)c->began_ns);
    list_each (it, &c->shares) {
        const struct share *s = container_of(it, struct share, link);

        if (!s->back)
            continue;
        each (row, s->partitions) {
            struct partition_numbers *p = &n->partitions[n->n_partitions++];

            *p = *row;
            if (!t || t->name.p != p->topic.p)
                t = find_or_add_topic(c, &names, p->topic);
            add_partition_to_totals(n, t, p);
        }
    }
    if (n->image) {
        struct set_partitions own = set_partitions_all(n->image, n->node_id);

        for (const struct image_partition *ip = set_partitions_next(&own); ip;)
            ip = add_unused_partitions(c, &names, &own, ip);
    }
    merge_topic_counts(c);
    map_drop(&names);
}

/* Adds the process's numbers and the directories' space. The metrics show the pool as one loop, which is late
 * while a log directory doesn't respond. */
static void merge_system_numbers(struct numbers *n, const struct system_numbers *s)
{
    add_loop(n, "pool", s->slowest_ns, -1);
    n->process = s->process.process;
    for (int i = 0; i < n->n_loops; i++)
        for (int j = 0; j < s->process.n_threads; j++)
            if (n->loops[i].cpu_seconds < 0 && strcmp(n->loops[i].name, s->process.threads[j].name) == 0)
                n->loops[i].cpu_seconds = s->process.threads[j].cpu_seconds;
    n->n_dirs = s->n_dirs;
    memcpy(n->dirs, s->dirs, (size_t)s->n_dirs * sizeof(*s->dirs));
}

static void merge_problems(struct numbers *n, const struct health_summary *a)
{
    n->health = *a;
    for (struct dir_numbers *d = n->dirs; d < n->dirs + n->n_dirs; d++)
        for (int i = 0; i < a->n_dirs; i++)
            if (strcmp(a->dirs[i].path, d->path) == 0) {
                d->full = a->dirs[i].full;
                d->hanging = a->dirs[i].hanging;
            }
}

/* Lists how often each of the program's log lines has occurred. */
static void count_events(struct node *node, struct numbers *n)
{
    const struct trace *t = io_trace(node->io);

    n->trace = t;
    for (int i = 0; i < TR_COUNT && n->n_events < EVENTS_MAX; i++)
        if (trace_count(t, (enum trace_id)i) > 0)
            n->events[n->n_events++] =
                (struct event_numbers){trace_name((enum trace_id)i), trace_count(t, (enum trace_id)i)};
}

static void merge_group_lag(struct numbers *n, const struct group_lag *lag)
{
    n->share_groups = lag->shares.result;
    n->groups = lag->groups;
    n->n_groups = lag->n;
    n->activities = lag->activities.v;
    n->n_activities = lag->activities.n;
}

static void merge_control_share(struct collection *c, const struct share *control)
{
    struct numbers *n = &c->numbers;

    certificates_add_port(&n->certificates, &c->arena, control->metrics_port);
    n->quorum = control->quorum;
    n->given_up = control->given_up;
    n->balancer_report = control->balancer_report;
    n->balancer = balancer_status_decode(&c->arena, control->balancer_report);
    n->vote_is_settled = !control->lacks_vote;
    n->lacks_quorum = control->lacks_quorum;
}

/* Allocates the node's arrays for the rows of all returned shares. Returns how many partitions' rows there
 * may be. */
static int allocate_rows(struct collection *c)
{
    struct numbers *n = &c->numbers;
    int apis = 1;
    int errors = 1;
    int partitions = 1;

    list_each (it, &c->shares) {
        const struct share *s = container_of(it, struct share, link);

        if (!s->back)
            continue;
        apis += s->counts.apis.n;
        errors += s->counts.errors.n;
        partitions += s->partitions.n;
    }
    n->syncs = arena_array(&c->arena, *n->syncs, config_log_dirs(c->of->node->config).n + 1);
    n->apis = arena_array(&c->arena, *n->apis, apis);
    n->errors = arena_array(&c->arena, *n->errors, errors);
    return partitions;
}

/* Fills c->numbers from the shares that have come back. A loop whose share is missing is reported as late. */
static void merge_shares(struct collection *c)
{
    struct numbers *n = &c->numbers;
    struct node *node = c->of->node;
    const int partitions = allocate_rows(c);
    const struct share *owner = NULL; /* of any serving loop: all know the same of the log directories */
    const struct share *control = NULL;

    n->set_aside_bytes = node->set_aside_bytes;
    n->set_aside_committed_bytes = node->set_aside_committed_bytes;
    list_each (it, &c->shares) {
        const struct share *s = container_of(it, struct share, link);

        if (s->loop != c->of->loop) {
            const double cpu_seconds = s->owner ? (double)loop_cpu_ns(s->loop) / NS_PER_S : -1;

            add_loop(n, s->name, s->back ? s->waited_ns : COLLECT_NS, cpu_seconds);
            n->n_serving_loops += s->owner != NULL;
            n->serving_cpu_seconds += max(cpu_seconds, 0.0);
        }
        if (!s->back)
            continue;
        if (s->lag.image)
            merge_group_lag(n, &s->lag);
        merge_request_counts(c, s);
        merge_replicas(n, s);
        each_value (row, s->certificates.rows)
            certificates_add(&n->certificates, &c->arena, row);
        if (s->owner) {
            /* The scrub has read all logs only when the slowest loop has. */
            if (!owner || s->scrub.completed_ms < n->scrub_completed_ms)
                n->scrub_completed_ms = s->scrub.completed_ms;
            owner = s;
        }
        if (s->n_nets > 0)
            control = s;
    }
    if (control)
        merge_control_share(c, control);
    if (n->lacks_quorum || atomic_load(&c->of->quorum_lost))
        n->quorum.leader = -1;
    topics_merge(c, partitions);
    if (c->of->system)
        merge_system_numbers(n, system_numbers(c->of->system));
    for (int i = 0; owner && i < n->n_dirs; i++) {
        n->dirs[i].offline = owner->offline[i];
        n->dirs[i].backlog_bytes = owner->write_back[i].backlog_bytes;
        n->dirs[i].back_pressure_ns = owner->write_back[i].back_pressure_ns;
    }
    if (control)
        merge_problems(n, &control->health);
    count_events(node, n);
    n->bucket = bucket_numbers_read(node, n->image ? n->config : NULL, &c->arena);
    n->telemetry = telemetry_numbers(node->telemetry, loop_now(c->of->loop) / NS_PER_MS);
    state_use_read(node, n->image, &c->arena, n->state);
    n->heap_bytes = heap_used(node->heap);
    n->request_bytes = (size_t)net_budget_used(node->net_shared);
    n->wall_ms = io_wall_ms(node->io);
}

/* ---- the collection ---- */

static void stop_if_idle(struct collector *c)
{
    if (!c->stopping || c->shares_out > 0 || c->posted)
        return;
    if (c->system)
        system_reader_stop(c->system, c->stopped);
    else
        loop_return(c->stopped);
}

void collection_hold(struct collection *c)
{
    c->refs++;
}

void collection_release(struct collection *c)
{
    if (--c->refs > 0)
        return;
    list_each_safe (it, &c->shares) {
        struct share *s = container_of(it, struct share, link);
        list_remove(it);
        share_free(s);
    }
    if (c->held)
        slot_release(c->of->slot, c->held);
    arena_drop(&c->arena);
    heap_free(c->of->node->heap, c);
}

static void waiters_serve(struct collection *c, struct list *waiting)
{
    while (!list_empty(waiting)) {
        struct collect_wait *w = container_of(waiting->next, struct collect_wait, link);
        list_remove(&w->link);
        collection_hold(c);
        w->done(w, c);
    }
}

/* Ends the collection when all loops have returned their shares, or after COLLECT_MS. */
static void collection_end(struct collection *c)
{
    struct collector *of = c->of;

    timer_stop(&c->deadline);
    of->current = NULL;
    merge_shares(c);
    /* A late loop may still write its share, so on_share_returned() frees that share. */
    list_each_safe (it, &c->shares) {
        struct share *s = container_of(it, struct share, link);
        if (s->back)
            continue;
        list_remove(it);
        s->collection = NULL;
    }
    c->ended_ns = loop_now(of->loop);
    c->numbers.collected_ns = c->ended_ns - c->began_ns;
    if (of->newest)
        collection_release(of->newest);
    of->newest = c;
    waiters_serve(c, &c->waiting);
}

static void on_share_returned(struct msg *msg)
{
    struct share *s = container_of(msg, struct share, msg);
    struct collector *of = s->of;
    struct collection *c = s->collection;

    of->shares_out--;
    if (!c) {
        share_free(s);
    } else {
        s->back = true;
        c->awaited--;
        if (s->returned)
            s->returned(s);
        if (c->awaited == 0)
            collection_end(c);
    }
    stop_if_idle(of);
}

static void on_collection_deadline(struct timer *timer)
{
    collection_end(container_of(timer, struct collection, deadline));
}

static struct share *share_new(struct collection *c, struct loop *loop, const char *name)
{
    struct share *s = heap_alloc(c->of->node->heap, sizeof(*s));

    s->of = c->of;
    s->collection = c;
    s->loop = loop;
    s->posted_ns = loop_now(c->of->loop);
    arena_init(&s->arena, c->of->node->heap, SIZE_MAX);
    snprintf(s->name, sizeof(s->name), "%s", name);
    list_add(&c->shares, &s->link);
    c->awaited++;
    c->of->shares_out++;
    return s;
}

static void share_request(struct share *s, msg_fn fill)
{
    loop_call(s->of->loop, s->loop, &s->msg, fill, on_share_returned);
}

static void on_group_lag_done(struct group_lag *lag)
{
    struct share *s = container_of(lag, struct share, lag);

    s->of->finds_lag = false;
    on_share_returned(&s->msg);
}

/* Starts to measure the groups' lag. The measurement counts as a share, so that the collection waits for
 * it. */
static void group_lag_request(struct collection *c)
{
    struct share *s = share_new(c, c->of->loop, "groups");

    c->of->finds_lag = true;
    s->held = slot_hold(c->of->slot);
    s->lag = (struct group_lag){.net = c->of->net,
                                .source = c->of->lag_source,
                                .image = s->held->image,
                                .arena = &s->arena,
                                .done = on_group_lag_done};
    group_lag_start(&s->lag);
}

/* Requests a share from each loop, once the control loop has reported which loops exist. */
static void request_loop_shares(struct share *control)
{
    struct collection *c = control->collection;

    for (int i = 0; i < control->n_nets; i++) {
        struct net_loop *net = control->nets[i];

        if (net->serving && c->of->kind == COLLECT_PULSE)
            continue;
        struct share *s = share_new(c, net->loop, net->name);
        s->net = net;
        s->owner = net->serving;
        s->registry_port = control->registry_port;
        share_request(s, collect_on_net_loop);
    }
    if (control->n_nets > FIRST_SERVING_LOOP && c->held && !c->of->finds_lag)
        group_lag_request(c);
}

static struct collection *collection_new(struct collector *of)
{
    struct collection *c = heap_alloc(of->node->heap, sizeof(*c));
    const struct node *node = of->node;

    c->of = of;
    c->refs = 1;
    c->began_ns = loop_now(of->loop);
    arena_init(&c->arena, node->heap, SIZE_MAX);
    list_init(&c->shares);
    list_init(&c->waiting);
    list_init(&c->deadline.link);
    c->deadline.fire = on_collection_deadline;
    const int64_t limit_ms = of->kind == COLLECT_QUICKLY ? COLLECT_QUICKLY_MS : COLLECT_MS;

    timer_set(of->loop, &c->deadline, c->began_ns + limit_ms * NS_PER_MS);
    c->held = of->slot && of->slot->now ? slot_hold(of->slot) : NULL;
    c->numbers = (struct numbers){.node_id = node->id,
                                  .cluster_id = node->cluster_id,
                                  .image = c->held ? c->held->image : NULL,
                                  .config = c->held ? c->held->config : NULL,
                                  .serves = config_is_broker(node->config),
                                  .is_controller = config_is_controller(node->config)};
    struct share *s = share_new(c, control_loop(node->control), "control");

    s->returned = request_loop_shares;
    share_request(s, collect_on_control_loop);
    if (of->system)
        system_read(of->system,
                    call_begin(of->loop, &share_new(c, of->loop, "system")->msg, on_share_returned));
    return c;
}

static void serve_cached_collection(struct msg *msg)
{
    struct collector *c = container_of(msg, struct collector, again);

    c->posted = false;
    waiters_serve(c->newest, &c->served);
    stop_if_idle(c);
}

static void schedule_serving(struct collector *c)
{
    if (!c->posted)
        loop_post(c->loop, &c->again, serve_cached_collection);
    c->posted = true;
}

void collect(struct collector *c, struct collect_wait *w)
{
    ASSERT(!c->stopping);
    const bool is_fresh =
        !c->current && c->newest && loop_now(c->loop) - c->newest->ended_ns < (int64_t)FRESH_MS * NS_PER_MS;

    if (is_fresh) {
        list_add(&c->served, &w->link);
        schedule_serving(c);
        return;
    }
    if (!c->current)
        c->current = collection_new(c);
    list_add(&c->current->waiting, &w->link);
}

struct collector *collector_new(struct net_loop *net, struct image_slot *slot, struct lag_source *lag_source,
                                enum collector_kind kind)
{
    struct collector *c = heap_alloc(net->node->heap, sizeof(*c));

    c->node = net->node;
    c->loop = net->loop;
    c->net = net;
    c->kind = kind;
    c->lag_source = lag_source;
    c->slot = kind == COLLECT_ALL ? slot : NULL;
    c->system = c->slot ? system_reader_new(c->node, c->loop) : NULL;
    list_init(&c->served);
    return c;
}

void collector_set_quorum_lost(struct collector *c, bool is)
{
    atomic_store(&c->quorum_lost, is);
}

void collector_stop(struct collector *c, struct msg *call)
{
    c->stopping = true;
    c->stopped = call;
    /* The stop ends in a later turn, because the caller may be the callback of a collection that is
     * ending. */
    schedule_serving(c);
}

void collector_drop(struct collector *c)
{
    ASSERT(!c->current && list_empty(&c->served));
    if (c->newest)
        collection_release(c->newest);
    system_reader_drop(c->system);
    heap_free(c->node->heap, c);
}
