#include "broker/monitor/status.h"
#include "base/version.h"
#include "broker/monitor/share_survey.h"
#include "broker/services/coordinator/coordinator.h"
#include "cluster/overview.h"
#include "config/topic_config.h"
#include "metadata/kinds/partition_sets.h"
#include "metadata/program.h"
#include <stdlib.h>

void status_write_short(struct json *j, const char *name, struct slice text)
{
    json_text(j, name, slice_of(text.p, min(text.len, STATUS_TEXT_MAX)));
}

static void ids_write(struct json *j, const char *name, const int32_t *v, int n)
{
    json_open(j, name, '[');
    for (int i = 0; i < n; i++)
        json_int(j, NULL, v[i]);
    json_close(j, ']');
}

/* ---- findings ---- */

/* Writes the findings, with the time since which this node has seen each problem, if the metadata shows
 * that. */
static void findings_write(struct json *j, const struct diagnosis *d, const struct health *health)
{
    int64_t since[FINDING_KINDS] = {[FINDING_PARTITIONS_OFFLINE] = health->offline_since,
                                    [FINDING_LEADER_AWAITED] = health->offline_since,
                                    [FINDING_UNDER_REPLICATED] = health->behind_since};

    for (int i = 0; i < health->n_fenced; i++)
        if (!since[FINDING_BROKER_DOWN] || health->fenced[i].since < since[FINDING_BROKER_DOWN])
            since[FINDING_BROKER_DOWN] = health->fenced[i].since;
    overview_write_findings(j, d, since);
}

/* ---- the cluster ---- */

static void quorum_write(struct json *j, const struct numbers *n)
{
    const struct quorum_view *q = &n->quorum;

    json_open(j, "quorum", '{');
    json_int(j, "leader", q->leader);
    json_int(j, "epoch", q->epoch);
    json_open(j, "voters", '[');
    for (int i = 0; i < q->n_voters; i++) {
        json_open(j, NULL, '{');
        json_int(j, "id", q->voters[i]);
        json_int(j, "lag", q->leader == n->node_id ? voter_lag(n, i) : -1);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void brokers_write(struct json *j, const struct image *image, const struct view *v)
{
    struct image_brokers brokers = image_brokers_all(image);
    const struct image_broker *b;

    json_open(j, "brokers", '[');
    while ((b = image_brokers_next(&brokers))) {
        json_open(j, NULL, '{');
        json_int(j, "id", b->reg.id);
        if (b->reg.n_endpoints > 0) {
            json_text(j, "host", b->reg.endpoints[0].host);
            json_int(j, "port", b->reg.endpoints[0].port);
        }
        json_text(j, "rack", b->reg.rack);
        json_bool(j, "down", is_broker_down(v, view_broker(v, b->reg.id)));
        json_bool(j, "leaving", b->reg.in_controlled_shutdown && !b->reg.fenced);
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* What a partition's problem means to clients. */
enum trouble { OFFLINE, REFUSING, BEHIND, HEALTHY };
static const char *const trouble_names[HEALTHY] = {"offline", "refusing", "behind"};

static enum trouble partition_trouble(const struct view *v, const struct image_topic *t, int32_t index)
{
    const struct view_partition *p = view_partition(v, t->name, index);

    switch (p ? partition_problem(v, p) : FINDING_KINDS) {
    case FINDING_PARTITIONS_OFFLINE:
    case FINDING_LEADER_AWAITED:
        return OFFLINE;
    case FINDING_UNDER_MIN_ISR:
    case FINDING_ISR_STUCK:
        return REFUSING;
    case FINDING_UNDER_REPLICATED:
        return BEHIND;
    default:
        return HEALTHY;
    }
}

struct troubles {
    int partitions[HEALTHY + 1];
    enum trouble worst;
};

static struct troubles topic_troubles(const struct view *v, const struct image_topic *t)
{
    struct troubles all = {.worst = HEALTHY};

    for (uint32_t i = 0; i < t->partitions.count; i++) {
        const enum trouble trouble = partition_trouble(v, t, (int32_t)i);

        all.partitions[trouble]++;
        all.worst = min(trouble, all.worst);
    }
    return all;
}

static void topic_summary_write(struct json *j, const struct image_topic *t, const struct troubles *troubles)
{
    const struct image_partition *first = image_partition(t, 0);

    json_text(j, "name", t->name);
    json_int(j, "partitions", t->partitions.count);
    json_int(j, "replicas", first ? first->n_replicas - first->n_adding : 0);
    for (int i = 0; i < HEALTHY; i++)
        json_int(j, trouble_names[i], troubles->partitions[i]);
}

/* Writes the topics with the worst problems first, because a long list is truncated. */
static void topics_write(struct json *j, const struct image *image, const struct view *v)
{
    int n = 0;

    json_open(j, "topics", '[');
    for (enum trouble listed = v->n_partitions ? OFFLINE : HEALTHY; listed <= HEALTHY; listed++) {
        struct image_topics topics = image_topics_from(image, SLICE_NULL);
        const struct image_topic *t;

        while (n < STATUS_TOPICS_MAX && (t = image_topics_next(&topics))) {
            const struct troubles troubles = topic_troubles(v, t);

            if (troubles.worst != listed)
                continue;
            json_open(j, NULL, '{');
            topic_summary_write(j, t, &troubles);
            json_close(j, '}');
            n++;
        }
    }
    json_close(j, ']');
}

static void moves_write(struct json *j, const struct image *image)
{
    struct set_partitions moving = set_partitions_all(image, SET_MOVING);
    const struct image_partition *p;

    json_open(j, "moves", '[');
    for (int n = 0; n < OVERVIEW_MOVES_MAX && (p = set_partitions_next(&moving)); n++) {
        /* p->ids has the replicas, then the ISR, then the replicas to remove, and then those to add. */
        const int32_t *removing = p->ids + p->n_replicas + p->n_isr;

        json_open(j, NULL, '{');
        json_text(j, "topic", moving.topic->name);
        json_int(j, "partition", partition_index(p));
        ids_write(j, "from", removing, p->n_removing);
        ids_write(j, "to", removing + p->n_removing, p->n_adding);
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* ---- one topic ---- */

static void settings_write(struct json *j, struct arena *a, const struct numbers *n, struct slice topic)
{
    int count;
    const struct config_described *v = topic_describe_settings(n->config, n->image, topic, a, &count);

    json_open(j, "settings", '[');
    for (const struct config_described *s = v; s < v + count; s++) {
        json_open(j, NULL, '{');
        json_str(j, "name", s->name);
        status_write_short(j, "value",
                           s->value ? config_value_for_log(CONFIG_TOPIC, SLICE(s->name), SLICE(s->value))
                                    : SLICE_NULL);
        json_bool(j, "own", s->source == CONFIG_FROM_TOPIC);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void partitions_write(struct json *j, const struct view *v, const struct image_topic *t, int32_t first)
{
    struct image_partitions all = image_partitions_from(t, first);
    const struct image_partition *p;

    json_int(j, "from", first);
    json_int(j, "step", STATUS_PARTITIONS_MAX);
    json_open(j, "rows", '[');
    for (int i = 0; i < STATUS_PARTITIONS_MAX && (p = image_partitions_next(&all)); i++) {
        const enum trouble trouble = partition_trouble(v, t, partition_index(p));

        json_open(j, NULL, '{');
        json_int(j, "partition", partition_index(p));
        json_int(j, "leader", p->leader);
        ids_write(j, "replicas", partition_replicas(p).v, p->n_replicas);
        ids_write(j, "isr", partition_isr(p).v, p->n_isr);
        ids_write(j, "eligible", partition_elr(p).v, p->n_elr);
        if (trouble != HEALTHY)
            json_str(j, "problem", trouble_names[trouble]);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void topic_write(struct json *j, struct arena *a, const struct numbers *n, const struct view *v,
                        const struct NodeStatusRequest *wanted)
{
    const struct image_topic *t = image_topic_by_name(n->image, wanted->topic);

    if (!t)
        return;
    const struct troubles troubles = topic_troubles(v, t);
    json_open(j, "topic", '{');
    topic_summary_write(j, t, &troubles);
    settings_write(j, a, n, t->name);
    partitions_write(j, v, t, wanted->first_partition);
    json_close(j, '}');
}

/* ---- the whole document ---- */

static void nodes_write(struct json *j, const struct image *image, const struct node_response *nodes,
                        int n_nodes)
{
    json_open(j, "nodes", '[');
    for (const struct node_response *r = nodes; r < nodes + n_nodes; r++) {
        const char *error = node_response_error(r);

        if (!error) {
            json_raw(j, NULL, r->status->status);
            continue;
        }
        json_open(j, NULL, '{');
        json_int(j, "id", r->node);
        json_str(j, "error", error);
        json_bool(j, "kafka", program_of_node(image, r->node) == PROGRAM_KAFKA);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void cluster_write(struct json *j, const struct numbers *n, const struct health *health,
                          const struct NodeStatusRequest *wanted, const struct node_response *nodes,
                          int n_nodes)
{
    struct arena a;

    arena_init(&a, j->out->heap, SIZE_MAX);
    const struct view v = page_view(&a, n, nodes, n_nodes);
    const struct diagnosis d = diagnose(&a, &v, page_connection_flags(&a, n, &v));
    findings_write(j, &d, health);
    json_int(j, "topicCount", n->image->topics.count);
    json_int(j, "partitionCount", n->image->n_partitions);
    json_int(j, "moveCount", v.moving);
    brokers_write(j, n->image, &v);
    topics_write(j, n->image, &v);
    if (v.moving)
        moves_write(j, n->image);
    if (v.balancer && n->image->brokers.count > 1)
        overview_write_balancer(j, &a, v.balancer);
    overview_write_backup(j, &v);
    if (wanted->topic.p)
        topic_write(j, &a, n, &v, wanted);
    if (wanted->group.p) {
        const struct image_partition *p = coordinator_partition(n->image, &group_coordinator, wanted->group);

        json_int(j, "coordinator", p ? p->leader : -1);
    }
    nodes_write(j, n->image, nodes, n_nodes);
    arena_drop(&a);
}

void status_write(struct json *j, const struct numbers *n, const struct health *health,
                  const struct NodeStatusRequest *wanted, const struct node_response *nodes, int n_nodes)
{
    json_open(j, NULL, '{');
    json_int(j, "now", n->wall_ms);
    json_int(j, "node", n->node_id);
    json_str(j, "cluster", n->cluster_id);
    json_str(j, "version", WEIR_VERSION_TEXT);
    quorum_write(j, n);
    if (n->image)
        cluster_write(j, n, health, wanted, nodes, n_nodes);
    json_close(j, '}');
}

/* ---- a node ---- */

static void dirs_write(struct json *j, const struct numbers *n)
{
    json_open(j, "dirs", '[');
    for (int i = 0; i < n->n_dirs; i++) {
        json_open(j, NULL, '{');
        json_str(j, "path", n->dirs[i].path);
        json_bool(j, "offline", n->dirs[i].offline);
        json_bool(j, "full", n->dirs[i].full);
        json_bool(j, "hanging", n->dirs[i].hanging);
        overview_write_space(j, n->dirs[i].bytes, n->dirs[i].free);
        json_close(j, '}');
    }
    json_close(j, ']');
}

struct NodeStatusResponse *status_of_kafka_node(struct arena *a, int32_t node,
                                                const struct DescribeLogDirsResponse *dirs)
{
    struct NodeStatusResponse *out = arena_alloc(a, sizeof(*out));
    const int n = dirs ? dirs->results.n : 0;
    struct bytes text;
    struct json j = {.out = &text};

    proto_defaults(&NodeStatusResponse_type, out);
    out->software_version = SLICE_NULL;
    PROTO_ARRAY_NEW(a, NodeStatusResponse_Dir, out->dirs, n);
    bytes_init(&text, a->heap);
    json_open(&j, NULL, '{');
    json_int(&j, "id", node);
    json_bool(&j, "kafka", true);
    json_open(&j, "dirs", '[');
    for (int i = 0; i < n; i++) {
        const struct DescribeLogDirsResponse_DescribeLogDirsResult *d = &dirs->results.v[i];

        out->dirs.v[i] = (struct NodeStatusResponse_Dir){.path = d->log_dir,
                                                         .offline = d->error_code != 0,
                                                         .total_bytes = d->total_bytes,
                                                         .usable_bytes = d->usable_bytes};
        json_open(&j, NULL, '{');
        status_write_short(&j, "path", d->log_dir);
        json_bool(&j, "offline", d->error_code != 0);
        overview_write_space(&j, d->total_bytes, d->usable_bytes);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    json_close(&j, '}');
    out->status = arena_copy(a, bytes_slice(&text));
    bytes_drop(&text);
    return out;
}

/* Sorts the topics with the most traffic first, because a long list is truncated. */
static int by_traffic(const void *a, const void *b)
{
    const struct topic_numbers *x = *(const struct topic_numbers *const *)a;
    const struct topic_numbers *y = *(const struct topic_numbers *const *)b;
    const uint64_t x_bytes = x->counts.received_bytes + x->counts.read_bytes;
    const uint64_t y_bytes = y->counts.received_bytes + y->counts.read_bytes;

    if (x_bytes != y_bytes)
        return x_bytes > y_bytes ? -1 : 1;
    return slice_cmp(x->name, y->name);
}

static void topic_traffic_write(struct json *j, const struct topic_numbers *t)
{
    json_text(j, "name", t->name);
    json_int(j, "size", t->size);
    json_int(j, "in", (int64_t)t->counts.received_bytes);
    json_int(j, "records", (int64_t)t->counts.received_records);
    json_int(j, "out", (int64_t)t->counts.read_bytes);
}

static void traffic_write(struct json *j, const struct numbers *n)
{
    struct heap *heap = j->out->heap;
    const struct topic_numbers **v = heap_alloc(heap, (size_t)n->n_topics * sizeof(*v) + 1);

    for (int i = 0; i < n->n_topics; i++)
        v[i] = &n->topics[i];
    qsort(v, (size_t)n->n_topics, sizeof(*v), by_traffic);
    json_open(j, "topics", '[');
    for (int i = 0; i < n->n_topics && i < STATUS_TOPICS_MAX; i++) {
        json_open(j, NULL, '{');
        topic_traffic_write(j, v[i]);
        json_close(j, '}');
    }
    json_close(j, ']');
    heap_free(heap, v);
}

/* Writes one object for each group, with the group's lag over all its topics. The rows of each group must be
 * adjacent. */
static void groups_write(struct json *j, const char *key, const struct group_numbers *v, int n)
{
    json_open(j, key, '[');
    for (int i = 0, written = 0, next; i < n && written < STATUS_GROUPS_MAX; i = next, written++) {
        int64_t lag = 0;
        bool is_lower_bound = false;

        json_open(j, NULL, '{');
        json_text(j, "name", v[i].group);
        json_text(j, "state", v[i].state);
        json_open(j, "topics", '[');
        for (next = i; next < n && slice_eq(v[next].group, v[i].group); next++) {
            if (next - i < STATUS_GROUP_TOPICS_MAX)
                json_text(j, NULL, v[next].topic);
            lag = count_add(lag, v[next].lag);
            is_lower_bound |= v[next].unmeasured > 0;
        }
        json_close(j, ']');
        json_int(j, "lag", lag);
        json_bool(j, "isLowerBound", is_lower_bound);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void deliveries_write(struct json *j, const struct share_group_numbers *n)
{
    json_open(j, "deliveries", '[');
    for (int at = 0, written = 0; at < n->deliveries.n && written < STATUS_GROUPS_MAX; written++) {
        const struct delivery_numbers d = share_deliveries_of_group(n, &at);

        json_open(j, NULL, '{');
        json_text(j, "name", d.group);
        json_int(j, "accepted", (int64_t)d.counts.accepted);
        json_int(j, "redelivered", (int64_t)d.counts.redelivered);
        json_int(j, "rejected", (int64_t)d.counts.rejected);
        json_int(j, "exhausted", (int64_t)d.counts.exhausted);
        json_close(j, '}');
    }
    json_close(j, ']');
}

void status_write_node(struct json *j, const struct numbers *n)
{
    uint64_t requests = 0, errors = 0, in = 0, out = 0, records = 0;

    for (int i = 0; i < n->n_apis; i++)
        requests += n->apis[i].requests;
    for (int i = 0; i < n->n_errors; i++)
        errors += n->errors[i].n;
    for (int i = 0; i < n->n_topics; i++) {
        in += n->topics[i].counts.received_bytes;
        out += n->topics[i].counts.read_bytes;
        records += n->topics[i].counts.received_records;
    }
    json_int(j, "id", n->node_id);
    json_str(j, "version", WEIR_VERSION_TEXT);
    json_int(j, "now", n->wall_ms);
    json_int(j, "started", (int64_t)n->process.start_time * 1000);
    json_number(j, "cpu", n->process.cpu_seconds, 2);
    json_int(j, "memory", n->process.resident_bytes);
    json_int(j, "connections", n->connections);
    json_int(j, "requests", (int64_t)requests);
    json_int(j, "errors", (int64_t)errors);
    json_int(j, "in", (int64_t)in);
    json_int(j, "out", (int64_t)out);
    json_int(j, "records", (int64_t)records);
    json_int(j, "replicas", n->n_partitions);
    json_int(j, "led", n->led);
    dirs_write(j, n);
    traffic_write(j, n);
    groups_write(j, "groups", n->groups, n->n_groups);
    groups_write(j, "shareGroups", n->share_groups.lags.v, n->share_groups.lags.n);
    deliveries_write(j, &n->share_groups);
}

void status_write_clients(struct json *j, const struct telemetry *t, int64_t now_ms)
{
    struct client_summaries clients;
    struct arena arena;

    arena_init(&arena, j->out->heap, SIZE_MAX);
    clients = telemetry_summarize(t, &arena);
    json_open(j, "clients", '[');
    for (int i = 0; i < clients.n && i < STATUS_CLIENTS_MAX; i++) {
        const struct client_summary *c = &clients.v[i];

        json_open(j, NULL, '{');
        json_text(j, "name", c->client_id);
        json_text(j, "software", c->software_name);
        json_text(j, "version", c->software_version);
        json_int(j, "instances", c->instances);
        json_int(j, "pushing", c->pushing);
        json_int(j, "idle", now_ms - c->seen_at);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_int(j, "clientCount", clients.n);
    arena_drop(&arena);
}

/* Writes the offsets and sizes of the partitions that this broker leads, among those that the page shows from
 * `first` on. */
static void led_partitions_write(struct json *j, const struct numbers *n, const struct topic_numbers *t,
                                 int32_t first)
{
    json_open(j, "led", '[');
    for (int i = t->first; i >= 0; i = n->partitions[i].next) {
        const struct partition_numbers *p = &n->partitions[i];

        if (!p->leads || p->index < first || (int64_t)p->index - first >= STATUS_PARTITIONS_MAX)
            continue;
        json_open(j, NULL, '{');
        json_int(j, "partition", p->index);
        json_int(j, "start", p->start);
        json_int(j, "end", p->hw);
        json_int(j, "size", p->size);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void topic_groups_write(struct json *j, struct slice topic, const struct group_numbers *v, int n)
{
    for (int i = 0, written = 0; i < n && written < STATUS_GROUPS_MAX; i++) {
        if (!slice_eq(v[i].topic, topic))
            continue;
        json_open(j, NULL, '{');
        json_text(j, "name", v[i].group);
        json_text(j, "state", v[i].state);
        json_int(j, "lag", v[i].lag);
        json_bool(j, "isLowerBound", v[i].unmeasured > 0);
        json_close(j, '}');
        written++;
    }
}

void status_write_replicas(struct json *j, const struct numbers *n, struct slice topic,
                           int32_t first_partition)
{
    json_open(j, "topic", '{');
    for (int i = 0; i < n->n_topics; i++)
        if (slice_eq(n->topics[i].name, topic)) {
            topic_traffic_write(j, &n->topics[i]);
            led_partitions_write(j, n, &n->topics[i], first_partition);
        }
    json_open(j, "groups", '[');
    topic_groups_write(j, topic, n->groups, n->n_groups);
    topic_groups_write(j, topic, n->share_groups.lags.v, n->share_groups.lags.n);
    json_close(j, ']');
    json_close(j, '}');
}
