#include "broker/monitor/status.h"
#include "base/version.h"
#include "broker/monitor/findings.h"
#include <stdio.h>
#include <stdlib.h>

/* ---- the cluster ---- */

static void findings_write(struct json *j)
{
    json_open(j, "findings", '{');
    for (const struct finding_kind *k = finding_kinds; k < finding_kinds + FINDING_KINDS; k++) {
        json_open(j, k->name, '{');
        json_str(j, "severity", verdict_name(k->severity));
        json_int(j, "limit", k->limit);
        json_str(j, "text", k->text);
        json_str(j, "advice", k->advice);
        json_close(j, '}');
    }
    json_close(j, '}');
}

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

static void brokers_write(struct json *j, const struct image *image, const struct health *health)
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
        json_bool(j, "fenced", b->reg.fenced);
        json_bool(j, "leaving", b->reg.in_controlled_shutdown);
        json_int(j, "since", health_fenced_since(health, b->reg.id));
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void topic_write(struct json *j, const struct image_topic *t, int offline, int behind)
{
    const struct image_partition *first = image_partition(t, 0);

    json_open(j, NULL, '{');
    json_text(j, "name", t->name);
    json_int(j, "partitions", t->partitions.count);
    json_int(j, "replicas", first ? first->n_replicas : 0);
    json_int(j, "offline", offline);
    json_int(j, "behind", behind);
    json_close(j, '}');
}

/* Writes topics with a problem first, because a long list is truncated. */
static void topics_write(struct json *j, const struct image *image)
{
    int n = 0;

    json_open(j, "topics", '[');
    for (int pass = 0; pass < 2; pass++) {
        struct image_topics topics = image_topics_from(image, SLICE_NULL);
        const struct image_topic *t;

        while (n < STATUS_TOPICS_MAX && (t = image_topics_next(&topics))) {
            struct image_partitions all = image_partitions_from(t, 0);
            const struct image_partition *p;
            int offline = 0, behind = 0;

            while ((p = image_partitions_next(&all))) {
                offline += p->leader < 0;
                behind += partition_is_under_replicated(p);
            }
            if ((offline + behind > 0) == (pass == 0)) {
                topic_write(j, t, offline, behind);
                n++;
            }
        }
    }
    json_close(j, ']');
}

static void ids_write(struct json *j, const char *name, const int32_t *v, int n)
{
    json_open(j, name, '[');
    for (int i = 0; i < n; i++)
        json_int(j, NULL, v[i]);
    json_close(j, ']');
}

static void moves_write(struct json *j, const struct image *image)
{
    struct image_topics topics = image_topics_from(image, SLICE_NULL);
    const struct image_topic *t;
    int n = 0;

    json_open(j, "moves", '[');
    while (n < STATUS_MOVES_MAX && (t = image_topics_next(&topics))) {
        struct image_partitions all = image_partitions_from(t, 0);
        const struct image_partition *p;

        while (n < STATUS_MOVES_MAX && (p = image_partitions_next(&all))) {
            const int32_t *removing = p->ids + p->n_replicas + p->n_isr;
            if (!partition_is_moving(p))
                continue;
            json_open(j, NULL, '{');
            json_text(j, "topic", t->name);
            json_int(j, "partition", partition_index(p));
            ids_write(j, "from", removing, p->n_removing);
            ids_write(j, "to", removing + p->n_removing, p->n_adding);
            json_close(j, '}');
            n++;
        }
    }
    json_close(j, ']');
}

void status_write_cluster(struct json *j, const struct numbers *n, const struct health *health)
{
    json_int(j, "now", n->wall_ms);
    json_int(j, "node", n->node_id);
    json_str(j, "cluster", n->cluster_id);
    json_str(j, "version", WEIR_VERSION_TEXT);
    findings_write(j);
    quorum_write(j, n);
    if (!n->image)
        return;
    json_int(j, "offlineSince", health->offline_since);
    json_int(j, "behindSince", health->behind_since);
    json_int(j, "topicCount", health->counts.topics);
    json_int(j, "partitionCount", health->counts.partitions);
    json_int(j, "offline", health->counts.offline);
    json_int(j, "behind", health->counts.under_replicated);
    json_int(j, "moveCount", health->counts.moving);
    brokers_write(j, n->image, health);
    topics_write(j, n->image);
    if (health->counts.moving)
        moves_write(j, n->image);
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
        json_int(j, "size", n->dirs[i].bytes);
        json_int(j, "free", n->dirs[i].free);
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* The offsets are a text, because JavaScript would round large numbers. */
static void damage_write(struct json *j, const struct damage_numbers *d)
{
    json_int(j, "inRepair", d->replicas_in_repair);
    json_open(j, "lost", '[');
    for (const struct lost_range *r = d->lost; r < d->lost + d->n_lost; r++) {
        char offsets[48];

        snprintf(offsets, sizeof(offsets), "%lld-%lld", (long long)r->offsets.first,
                 (long long)r->offsets.end - 1);
        json_open(j, NULL, '{');
        json_text(j, "topic", r->topic);
        json_int(j, "partition", r->index);
        json_str(j, "offsets", offsets);
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* If there are too many topics, those with the most traffic are written. */
static int by_traffic(const void *a, const void *b)
{
    const struct topic_numbers *x = *(const struct topic_numbers *const *)a,
                               *y = *(const struct topic_numbers *const *)b;
    uint64_t n = x->received_bytes + x->read_bytes, m = y->received_bytes + y->read_bytes;

    return n != m ? (n < m) - (n > m) : slice_cmp(x->name, y->name);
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
        json_text(j, "name", v[i]->name);
        json_int(j, "size", v[i]->size);
        json_int(j, "in", (int64_t)v[i]->received_bytes);
        json_int(j, "records", (int64_t)v[i]->received_records);
        json_int(j, "out", (int64_t)v[i]->read_bytes);
        json_close(j, '}');
    }
    json_close(j, ']');
    heap_free(heap, v);
}

/* Relies on the rows of each group being adjacent. */
static void groups_write(struct json *j, const struct numbers *n)
{
    json_open(j, "groups", '[');
    for (int i = 0, written = 0, next; i < n->n_groups && written < STATUS_GROUPS_MAX; i = next, written++) {
        int64_t lag = 0;

        json_open(j, NULL, '{');
        json_text(j, "name", n->groups[i].group);
        json_text(j, "state", n->groups[i].state);
        json_open(j, "topics", '[');
        for (next = i; next < n->n_groups && slice_eq(n->groups[next].group, n->groups[i].group); next++) {
            if (next - i < STATUS_GROUP_TOPICS_MAX)
                json_text(j, NULL, n->groups[next].topic);
            if (__builtin_add_overflow(lag, n->groups[next].lag, &lag))
                lag = INT64_MAX;
        }
        json_close(j, ']');
        json_int(j, "lag", lag);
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
        in += n->topics[i].received_bytes;
        out += n->topics[i].read_bytes;
        records += n->topics[i].received_records;
    }
    json_open(j, NULL, '{');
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
    json_int(j, "underMinIsr", n->under_min_isr);
    json_open(j, "late", '[');
    for (int i = 0; i < n->n_loops; i++)
        if (n->loops[i].late)
            json_str(j, NULL, n->loops[i].name);
    json_close(j, ']');
    ids_write(j, "unreachable", n->unreachable_leaders.v, n->unreachable_leaders.n);
    damage_write(j, &n->damage);
    dirs_write(j, n);
    traffic_write(j, n);
    groups_write(j, n);
    json_close(j, '}');
}
