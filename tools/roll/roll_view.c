#include "tools/roll/roll_view.h"
#include "metadata/topic_name.h"
#include <stdlib.h>

void roll_eyes_init(struct roll_eyes *e, struct tool *t, struct asker *q)
{
    *e = (struct roll_eyes){.q = q, .at = -1, .why = "no broker has answered"};
    arena_init(&e->arena, t->heap, SIZE_MAX);
}

void roll_eyes_drop(struct roll_eyes *e)
{
    arena_drop(&e->arena);
}

static const void *ask(struct roll_eyes *e, struct tool *t, int16_t api, const void *in)
{
    const void *out = NULL;
    enum err err = e->q->ask(e->q, e->at, api, in, &e->arena, &out);

    if (err)
        e->why = arena_printf(&t->arena, "no response to %s: %s", proto_api(api)->name, err_text(err));
    return out;
}

static bool refused(struct roll_eyes *e, struct tool *t, const char *what, int16_t code)
{
    if (code)
        e->why = arena_printf(&t->arena, "%s: %s", what, err_text(err_of_wire(code)));
    return code != 0;
}

/* ---- nodes ---- */

static struct roll_node *node_add(struct roll_eyes *e, struct roll_node *nodes, int32_t id)
{
    for (int i = 0; i < e->view.n_nodes; i++)
        if (nodes[i].id == id)
            return &nodes[i];
    if (id < 0 || e->view.n_nodes == ROLL_NODES_MAX)
        return NULL;
    nodes[e->view.n_nodes] = (struct roll_node){.id = id, .broker_epoch = -1, .caught_up_ms = -1};
    return &nodes[e->view.n_nodes++];
}

static void add_voters(struct roll_eyes *e, struct roll_node *nodes, const struct DescribeQuorumResponse *q)
{
    const struct DescribeQuorumResponse_PartitionData *p = &q->topics.v[0].partitions.v[0];

    e->view.controller = p->leader_id;
    for (int i = 0; i < p->current_voters.n; i++) {
        const struct DescribeQuorumResponse_ReplicaState *v = &p->current_voters.v[i];
        struct roll_node *n = node_add(e, nodes, v->replica_id);

        if (!n)
            return;
        n->votes = true;
        n->caught_up_ms = v->last_caught_up_timestamp;
        if (v->replica_id == p->leader_id)
            e->view.now_ms = v->last_fetch_timestamp;
    }
    for (int i = 0; i < q->nodes.n; i++) {
        struct roll_node *n = node_add(e, nodes, q->nodes.v[i].node_id);

        if (n && q->nodes.v[i].listeners.n > 0) {
            n->host = q->nodes.v[i].listeners.v[0].host;
            n->port = q->nodes.v[i].listeners.v[0].port;
        }
    }
}

static void add_brokers(struct roll_eyes *e, struct roll_node *nodes, const struct DescribeClusterResponse *c)
{
    for (int i = 0; i < c->brokers.n; i++) {
        const struct DescribeClusterResponse_DescribeClusterBroker *b = &c->brokers.v[i];
        struct roll_node *n = node_add(e, nodes, b->broker_id);

        if (!n)
            return;
        n->host = b->host;
        n->port = (uint16_t)b->port;
        n->broker_epoch = b->broker_epoch;
        n->fenced = b->is_fenced;
    }
}

/* Remembers the addresses of all brokers, because the one that answers now may be the next to restart. */
static void remember(struct roll_eyes *e, struct tool *t)
{
    for (int i = 0; i < e->view.n_nodes; i++) {
        const struct roll_node *n = &e->view.nodes[i];
        int k = 0;

        while (k < e->n_known && e->known[k].id != n->id)
            k++;
        if (k < e->n_known || n->broker_epoch < 0 || e->n_known == ROLL_NODES_MAX)
            continue;
        e->known[e->n_known] = *n;
        e->known[e->n_known].host = arena_copy(&t->arena, n->host);
        e->n_known++;
    }
}

static bool look_nodes(struct roll_eyes *e, struct tool *t)
{
    struct roll_node *nodes = arena_alloc(&e->arena, ROLL_NODES_MAX * sizeof(*nodes));
    struct DescribeQuorumRequest *quorum = proto_new(&DescribeQuorumRequest_type, &e->arena, 1);
    struct DescribeClusterRequest *cluster = proto_new(&DescribeClusterRequest_type, &e->arena, 1);
    const struct DescribeQuorumResponse *q;
    const struct DescribeClusterResponse *c;

    PROTO_ARRAY_NEW(&e->arena, DescribeQuorumRequest_TopicData, quorum->topics, 1);
    quorum->topics.v[0].topic_name = SLICE(METADATA_TOPIC);
    PROTO_ARRAY_NEW(&e->arena, DescribeQuorumRequest_PartitionData, quorum->topics.v[0].partitions, 1);
    cluster->include_fenced_brokers = true;
    q = ask(e, t, API_DescribeQuorum, quorum);
    if (!q || refused(e, t, "the quorum", q->error_code))
        return false;
    if (q->topics.n != 1 || q->topics.v[0].partitions.n != 1 ||
        refused(e, t, "the quorum", q->topics.v[0].partitions.v[0].error_code))
        return false;
    c = ask(e, t, API_DescribeCluster, cluster);
    if (!c || refused(e, t, "the brokers", c->error_code))
        return false;
    e->view.nodes = nodes;
    add_voters(e, nodes, q);
    if (e->view.now_ms <= 0) {
        e->why = "the quorum has no leader";
        return false;
    }
    add_brokers(e, nodes, c);
    remember(e, t);
    return true;
}

/* ---- partitions ---- */

static const struct DescribeConfigsResponse *ask_min_isr(struct roll_eyes *e, struct tool *t,
                                                         const struct MetadataResponse *m)
{
    struct DescribeConfigsRequest *in = proto_new(&DescribeConfigsRequest_type, &e->arena, 1);
    struct slice *key = arena_alloc(&e->arena, sizeof(*key));

    *key = SLICE(SETTING_MIN_ISR);
    PROTO_ARRAY_NEW(&e->arena, DescribeConfigsRequest_DescribeConfigsResource, in->resources, m->topics.n);
    for (int i = 0; i < m->topics.n; i++) {
        in->resources.v[i].resource_type = CONFIG_TOPIC;
        in->resources.v[i].resource_name = m->topics.v[i].name;
        in->resources.v[i].configuration_keys.v = key;
        in->resources.v[i].configuration_keys.n = 1;
    }
    return ask(e, t, API_DescribeConfigs, in);
}

/* Fails if the settings of a topic can't be read: without min.insync.replicas, nobody knows which node may restart. */
static bool settings_told(struct roll_eyes *e, struct tool *t, const struct DescribeConfigsResponse *c)
{
    for (int i = 0; i < c->results.n; i++) {
        const struct DescribeConfigsResponse_DescribeConfigsResult *r = &c->results.v[i];

        if (r->error_code != err_wire(E_UNKNOWN_TOPIC_OR_PARTITION) &&
            refused(e, t,
                    arena_printf(&t->arena, "the settings of topic %.*s", (int)r->resource_name.len,
                                 r->resource_name.p),
                    r->error_code))
            return false;
    }
    return true;
}

static int32_t min_isr(const struct DescribeConfigsResponse *c, int topic, struct slice name)
{
    const struct DescribeConfigsResponse_DescribeConfigsResult *r =
        topic < c->results.n ? &c->results.v[topic] : NULL;

    if (!r || !slice_eq(r->resource_name, name) || r->configs.n != 1 || !r->configs.v[0].value.p)
        return 1; /* the topic was deleted meanwhile */
    char text[12] = "";
    struct slice value = r->configs.v[0].value;
    memcpy(text, value.p, value.len < sizeof(text) ? value.len : sizeof(text) - 1);
    return atoi(text);
}

static bool look_partitions(struct roll_eyes *e, struct tool *t)
{
    struct MetadataRequest *in = proto_new(&MetadataRequest_type, &e->arena, 1);
    const struct DescribeConfigsResponse *c;
    const struct MetadataResponse *m;
    struct roll_partition *to;
    int n = 0;

    in->topics.n = -1; /* all topics */
    in->allow_auto_topic_creation = false;
    m = ask(e, t, API_Metadata, in);
    c = m ? ask_min_isr(e, t, m) : NULL;
    if (!c || !settings_told(e, t, c))
        return false;
    for (int i = 0; i < m->topics.n; i++)
        n += m->topics.v[i].partitions.n;
    e->view.partitions = to = arena_alloc(&e->arena, (size_t)n * sizeof(*to));
    e->view.n_partitions = n;
    for (int i = 0; i < m->topics.n; i++) {
        int32_t needed = min_isr(c, i, m->topics.v[i].name);

        for (int k = 0; k < m->topics.v[i].partitions.n; k++) {
            const struct MetadataResponse_MetadataResponsePartition *p = &m->topics.v[i].partitions.v[k];

            *to++ = (struct roll_partition){.topic = m->topics.v[i].name,
                                            .index = p->partition_index,
                                            .replicas = {p->replica_nodes.v, p->replica_nodes.n},
                                            .isr = {p->isr_nodes.v, p->isr_nodes.n},
                                            .min_isr = needed};
        }
    }
    return true;
}

bool roll_look(struct roll_eyes *e, struct tool *t)
{
    arena_reset(&e->arena);
    e->view = (struct roll_view){.controller = -1};
    if (look_nodes(e, t) && look_partitions(e, t))
        return true;
    if (e->n_known > 0) {
        int k = 0;

        while (k < e->n_known && e->known[k].id != e->at)
            k++;
        k = k + 1 < e->n_known ? k + 1 : 0;
        e->at = e->known[k].id;
        e->q->place(e->q, e->at, e->known[k].host, e->known[k].port);
    }
    return false;
}
