#include "tools/client/view.h"
#include <stdlib.h>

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

const struct view_broker *view_broker(const struct view *v, int32_t id)
{
    const struct view_broker key = {.id = id};

    return v->n_brokers ? bsearch(&key, v->brokers, (size_t)v->n_brokers, sizeof(key), broker_order) : NULL;
}

struct view_partition *view_partition(const struct view *v, struct slice topic, int32_t id)
{
    const struct view_partition key = {.topic = topic, .id = id};

    return v->n_partitions
               ? bsearch(&key, v->partitions, (size_t)v->n_partitions, sizeof(key), partition_order)
               : NULL;
}

const struct view_replica *view_replica(const struct view_partition *p, int32_t broker)
{
    for (int i = 0; i < p->n; i++)
        if (p->v[i].broker == broker)
            return &p->v[i];
    return NULL;
}

int64_t view_partition_size(const struct view_partition *p)
{
    int64_t size = 0;

    for (int i = 0; i < p->n; i++)
        if (p->v[i].size > size)
            size = p->v[i].size;
    return size;
}

static void brokers_take(struct tool *t, struct view *v, const struct DescribeClusterResponse *out)
{
    v->cluster_id = out->cluster_id;
    v->controller = out->controller_id;
    v->brokers = arena_alloc(session_arena(t), ((size_t)out->brokers.n + 1) * sizeof(*v->brokers));
    for (int i = 0; i < out->brokers.n; i++) {
        const struct DescribeClusterResponse_DescribeClusterBroker *b = &out->brokers.v[i];

        v->brokers[v->n_brokers++] = (struct view_broker){
            .id = b->broker_id, .host = b->host, .port = b->port, .rack = b->rack, .fenced = b->is_fenced};
    }
    qsort(v->brokers, (size_t)v->n_brokers, sizeof(*v->brokers), broker_order);
}

/* Tries without fenced brokers if the first request fails, because Kafka can report them only since 4.0. */
static const struct DescribeClusterResponse *cluster_ask(struct tool *t)
{
    for (int fenced = 1; fenced >= 0; fenced--) {
        struct DescribeClusterRequest *in = session_request(t, API_DescribeCluster);

        in->include_fenced_brokers = fenced;
        struct client_call *call = session_add(t, client_any(), API_DescribeCluster, in);
        session_wait(t);
        if (call->err != E_UNSUPPORTED_VERSION || !fenced)
            return tool_answer(t, call);
    }
    return NULL;
}

static bool contains(const int32_t *v, int n, int32_t id)
{
    for (int i = 0; i < n; i++)
        if (v[i] == id)
            return true;
    return false;
}

static void partitions_take(struct tool *t, struct view *v, const struct MetadataResponse *m)
{
    size_t n = 0;

    for (int i = 0; i < m->topics.n; i++)
        n += (size_t)m->topics.v[i].partitions.n;
    v->partitions = arena_alloc(session_arena(t), (n + 1) * sizeof(*v->partitions));
    for (int i = 0; i < m->topics.n; i++)
        for (int k = 0; k < m->topics.v[i].partitions.n; k++) {
            const struct MetadataResponse_MetadataResponsePartition *from = &m->topics.v[i].partitions.v[k];
            struct view_partition *p = &v->partitions[v->n_partitions++];

            *p = (struct view_partition){.topic = m->topics.v[i].name,
                                         .id = from->partition_index,
                                         .leader = from->leader_id,
                                         .n = from->replica_nodes.n};
            p->v = arena_alloc(session_arena(t), ((size_t)p->n + 1) * sizeof(*p->v));
            for (int r = 0; r < p->n; r++)
                p->v[r] = (struct view_replica){
                    .broker = from->replica_nodes.v[r],
                    .in_sync = contains(from->isr_nodes.v, from->isr_nodes.n, from->replica_nodes.v[r]),
                    .size = -1};
        }
    qsort(v->partitions, (size_t)v->n_partitions, sizeof(*v->partitions), partition_order);
}

static void moves_take(struct view *v, const struct ListPartitionReassignmentsResponse *out)
{
    for (int i = 0; i < out->topics.n; i++)
        for (int k = 0; k < out->topics.v[i].partitions.n; k++) {
            const struct ListPartitionReassignmentsResponse_OngoingPartitionReassignment *m =
                &out->topics.v[i].partitions.v[k];
            struct view_partition *p = view_partition(v, out->topics.v[i].name, m->partition_index);

            v->moving++;
            for (int r = 0; p && r < p->n; r++) {
                p->v[r].adding = contains(m->adding_replicas.v, m->adding_replicas.n, p->v[r].broker);
                p->v[r].removing = contains(m->removing_replicas.v, m->removing_replicas.n, p->v[r].broker);
            }
        }
}

static void replicas_take(struct view *v, int32_t broker,
                          const struct DescribeLogDirsResponse_DescribeLogDirsResult *d)
{
    for (int i = 0; i < d->topics.n; i++)
        for (int k = 0; k < d->topics.v[i].partitions.n; k++) {
            const struct DescribeLogDirsResponse_DescribeLogDirsPartition *from =
                &d->topics.v[i].partitions.v[k];
            const struct view_partition *p = view_partition(v, d->topics.v[i].name, from->partition_index);
            struct view_replica *r = p ? (struct view_replica *)view_replica(p, broker) : NULL;

            if (r && from->is_future_key) {
                r->next = d->log_dir;
            } else if (r) {
                r->dir = d->log_dir;
                r->size = from->partition_size;
            }
        }
}

static void dirs_read(struct tool *t, struct view *v)
{
    struct client_call **calls =
        arena_alloc(session_arena(t), ((size_t)v->n_brokers + 1) * sizeof(struct client_call *));

    for (int i = 0; i < v->n_brokers; i++) {
        struct DescribeLogDirsRequest *in = session_request(t, API_DescribeLogDirs);

        in->topics.n = -1;
        if (!v->brokers[i].fenced)
            calls[i] = session_add(t, client_node(v->brokers[i].id), API_DescribeLogDirs, in);
    }
    session_wait(t);
    for (int i = 0; i < v->n_brokers; i++) {
        const struct DescribeLogDirsResponse *out = calls[i] && !calls[i]->err ? calls[i]->out : NULL;
        struct view_broker *b = &v->brokers[i];

        b->silent = !out || out->error_code;
        if (!out)
            continue;
        b->dirs = arena_alloc(session_arena(t), ((size_t)out->results.n + 1) * sizeof(*b->dirs));
        for (int k = 0; k < out->results.n; k++) {
            const struct DescribeLogDirsResponse_DescribeLogDirsResult *d = &out->results.v[k];

            b->dirs[b->n_dirs++] = (struct view_dir){.path = d->log_dir,
                                                     .error = d->error_code,
                                                     .total = d->total_bytes,
                                                     .usable = d->usable_bytes,
                                                     .cordoned = d->is_cordoned};
            replicas_take(v, b->id, d);
        }
    }
}

static void broker_add(struct view *v, int32_t id)
{
    int at = v->n_brokers;

    if (view_broker(v, id))
        return;
    for (; at > 0 && v->brokers[at - 1].id > id; at--)
        v->brokers[at] = v->brokers[at - 1];
    v->brokers[at] = (struct view_broker){.id = id};
    v->n_brokers++;
}

static bool moves_listed(struct tool *t, const struct ListPartitionReassignmentsResponse *out)
{
    if (out && out->error_code)
        tool_fail(t,
                  "the moves in progress can't be listed: %s; `weir status` shows whether a controller leads",
                  tool_error(t, out->error_code, out->error_message));
    return out && !out->error_code;
}

/* Controllers tell only which partitions are being moved, and between which brokers. */
static bool controllers_ask(struct tool *t, struct view *v)
{
    struct ListPartitionReassignmentsRequest *in = session_request(t, API_ListPartitionReassignments);
    size_t partitions = 1, replicas = 1;

    *v = (struct view){.controller = -1};
    in->topics.n = -1;
    const struct ListPartitionReassignmentsResponse *out =
        session_ask(t, session_changes(t), API_ListPartitionReassignments, in);
    if (!moves_listed(t, out))
        return false;
    for (int i = 0; i < out->topics.n; i++)
        for (int k = 0; k < out->topics.v[i].partitions.n; k++, partitions++)
            replicas += (size_t)out->topics.v[i].partitions.v[k].replicas.n;
    v->partitions = arena_alloc(session_arena(t), partitions * sizeof(*v->partitions));
    v->brokers = arena_alloc(session_arena(t), replicas * sizeof(*v->brokers));
    for (int i = 0; i < out->topics.n; i++)
        for (int k = 0; k < out->topics.v[i].partitions.n; k++) {
            const struct ListPartitionReassignmentsResponse_OngoingPartitionReassignment *m =
                &out->topics.v[i].partitions.v[k];
            struct view_partition *p = &v->partitions[v->n_partitions++];

            *p = (struct view_partition){
                .topic = out->topics.v[i].name, .id = m->partition_index, .leader = -1, .n = m->replicas.n};
            p->v = arena_alloc(session_arena(t), ((size_t)p->n + 1) * sizeof(*p->v));
            for (int r = 0; r < p->n; r++) {
                p->v[r] = (struct view_replica){.broker = m->replicas.v[r], .size = -1};
                broker_add(v, m->replicas.v[r]);
            }
        }
    qsort(v->partitions, (size_t)v->n_partitions, sizeof(*v->partitions), partition_order);
    moves_take(v, out);
    return true;
}

static bool look(struct tool *t, struct view *v, bool strict)
{
    if (session_is_controller(t))
        return controllers_ask(t, v);
    struct MetadataRequest *all = session_request(t, API_Metadata);
    struct ListPartitionReassignmentsRequest *moves = session_request(t, API_ListPartitionReassignments);
    const struct DescribeClusterResponse *cluster = cluster_ask(t);

    *v = (struct view){.controller = -1};
    if (!cluster)
        return false;
    all->topics.n = -1;
    all->allow_auto_topic_creation = false;
    moves->topics.n = -1;
    struct client_call *topics = session_add(t, client_any(), API_Metadata, all),
                       *moving = session_add(t, client_any(), API_ListPartitionReassignments, moves);
    session_wait(t);
    const struct MetadataResponse *m = tool_answer(t, topics);
    if (!m)
        return false;
    const struct ListPartitionReassignmentsResponse *r = strict        ? tool_answer(t, moving)
                                                         : moving->err ? NULL
                                                                       : moving->out;
    if (strict && !moves_listed(t, r))
        return false;
    brokers_take(t, v, cluster);
    partitions_take(t, v, m);
    if (r)
        moves_take(v, r);
    dirs_read(t, v);
    return true;
}

bool view_read(struct tool *t, struct view *v)
{
    return look(t, v, true);
}

bool view_look(struct tool *t, struct view *v)
{
    return look(t, v, false);
}

const struct DescribeQuorumResponse *view_quorum(struct tool *t, const char **why)
{
    struct DescribeQuorumRequest *in = session_request(t, API_DescribeQuorum);
    struct arena *a = session_arena(t);

    PROTO_ARRAY_NEW(a, DescribeQuorumRequest_TopicData, in->topics, 1);
    in->topics.v[0].topic_name = SLICE("__cluster_metadata");
    PROTO_ARRAY_NEW(a, DescribeQuorumRequest_PartitionData, in->topics.v[0].partitions, 1);
    struct client_call *call = session_add(t, client_any(), API_DescribeQuorum, in);
    session_wait(t);
    const struct DescribeQuorumResponse *out = call->err ? NULL : call->out;
    bool told = out && !out->error_code && out->topics.n == 1 && out->topics.v[0].partitions.n == 1;
    int16_t code = told ? out->topics.v[0].partitions.v[0].error_code : out ? out->error_code : 0;
    if (told && !code)
        return out;
    if (why)
        *why = out ? tool_error(t, code,
                                told ? out->topics.v[0].partitions.v[0].error_message : out->error_message)
                   : err_text(call->err);
    return NULL;
}
