#include "broker/monitor/exposition.h"
#include "base/version.h"
#include "broker/metrics/prometheus.h"
#include "proto/wire.h"
#include <inttypes.h>

enum metric_type { COUNTER, GAUGE, HISTOGRAM };
enum metric_scope {
    NODE,
    BUILD,
    API,
    ERROR,
    LOOP,
    DIR,
    EVENT,
    STATE,
    VOTER,
    FOLLOWER,
    LEADER,
    LOST,
    TOPIC,
    GROUP,
    SHARE_GROUP,
    DELIVERY,
    PARTITION
};

enum metric_id {
#define METRIC(name, ...) METRIC_##name,
#include "broker/monitor/metrics.def"
#undef METRIC
    METRIC_COUNT
};

static const struct metric {
    const char *name;
    enum metric_type type;
    enum metric_scope scope;
    const char *help;
} metrics[] = {
#define METRIC(name, type, scope, help, mbean, value) {#name, type, scope, help},
#include "broker/monitor/metrics.def"
#undef METRIC
};

/* How many series a metric of that scope has. */
static int series_count(const struct exposition *e, enum metric_scope scope)
{
    const struct numbers *n = e->numbers;
    const int counts[] = {[NODE] = 1,
                          [BUILD] = 1,
                          [API] = n->n_apis,
                          [ERROR] = n->n_errors,
                          [LOOP] = n->n_loops,
                          [DIR] = n->n_dirs,
                          [EVENT] = n->n_events,
                          [STATE] = STORED_KINDS,
                          [VOTER] = n->quorum.leader == n->node_id ? n->quorum.n_voters : 0,
                          [FOLLOWER] = n->n_followers,
                          [LEADER] = n->ailments.unreachable_leaders.n,
                          [LOST] = n->damage.n_lost,
                          [TOPIC] = n->n_topics,
                          [GROUP] = n->n_groups,
                          [SHARE_GROUP] = n->share_groups.lags.n,
                          [DELIVERY] = n->share_groups.deliveries.n,
                          [PARTITION] = e->partitions ? n->n_partitions : 0};

    return counts[scope];
}

/* The value of series `i` of a metric. The expressions in metrics.def use the variables below. */
static double series_value(const struct exposition *e, enum metric_id id, int i)
{
    const enum metric_scope scope = metrics[id].scope;
    const struct numbers *n = e->numbers;
    const struct cluster_counts *c = &e->cluster;
    const struct api_counts *a = scope == API ? &n->apis[i] : NULL;
    const struct error_counts *err = scope == ERROR ? &n->errors[i] : NULL;
    const struct loop_numbers *l = scope == LOOP ? &n->loops[i] : NULL;
    const struct dir_numbers *d = scope == DIR ? &n->dirs[i] : NULL;
    const struct event_numbers *v = scope == EVENT ? &n->events[i] : NULL;
    const struct follower_numbers *f = scope == FOLLOWER ? &n->followers[i] : NULL;
    const struct lost_range *r = scope == LOST ? &n->damage.lost[i] : NULL;
    const struct topic_numbers *t = scope == TOPIC ? &n->topics[i] : NULL;
    const struct group_numbers *g = scope == GROUP ? &n->groups[i] : NULL;
    const struct group_numbers *sg = scope == SHARE_GROUP ? &n->share_groups.lags.v[i] : NULL;
    const struct delivery_numbers *dn = scope == DELIVERY ? &n->share_groups.deliveries.v[i] : NULL;
    const struct partition_numbers *p = scope == PARTITION ? &n->partitions[i] : NULL;

    switch (id) {
#define METRIC(name, type, scope, help, mbean, value)                                                        \
    case METRIC_##name:                                                                                      \
        return value;
#include "broker/monitor/metrics.def"
#undef METRIC
    case METRIC_COUNT:
        break;
    }
    return 0;
}

/* ---- text ---- */

static void write_number_label(struct bytes *to, const char *name, int32_t value)
{
    bytes_printf(to, "%s%s=\"%d\"", to->p[to->len - 1] == '{' ? "" : ",", name, value);
}

static void write_lost_labels(struct bytes *to, const struct lost_range *r)
{
    prometheus_write_label(to, "topic", r->topic);
    write_number_label(to, "partition", r->index);
    bytes_printf(to, ",offsets=\"%" PRId64 "-%" PRId64 "\"", r->offsets.first, r->offsets.end - 1);
}

static struct slice api_name(int16_t key)
{
    return SLICE(proto_api(key)->name);
}

static void write_labels(const struct exposition *e, enum metric_scope scope, int i, struct bytes *to)
{
    const struct numbers *n = e->numbers;

    switch (scope) {
    case NODE:
        break;
    case BUILD:
        prometheus_write_label(to, "version", SLICE(WEIR_VERSION_TEXT));
        break;
    case API:
        prometheus_write_label(to, "api", api_name(n->apis[i].key));
        break;
    case ERROR:
        prometheus_write_label(to, "api", api_name(n->errors[i].key));
        prometheus_write_label(to, "error", SLICE(err_wire_name(n->errors[i].code)));
        break;
    case LOOP:
        prometheus_write_label(to, "loop", SLICE(n->loops[i].name));
        break;
    case DIR:
        prometheus_write_label(to, "dir", SLICE(n->dirs[i].path));
        break;
    case EVENT:
        prometheus_write_label(to, "event", SLICE(n->events[i].name));
        break;
    case STATE:
        prometheus_write_label(to, "kind", SLICE(stored_kind_name(i)));
        break;
    case VOTER:
        write_number_label(to, "node", n->quorum.voters[i]);
        break;
    case FOLLOWER:
        write_number_label(to, "broker", n->followers[i].broker);
        break;
    case LEADER:
        write_number_label(to, "broker", n->ailments.unreachable_leaders.v[i]);
        break;
    case LOST:
        write_lost_labels(to, &n->damage.lost[i]);
        break;
    case TOPIC:
        prometheus_write_label(to, "topic", n->topics[i].name);
        break;
    case GROUP:
        prometheus_write_label(to, "group", n->groups[i].group);
        prometheus_write_label(to, "topic", n->groups[i].topic);
        break;
    case SHARE_GROUP:
        prometheus_write_label(to, "group", n->share_groups.lags.v[i].group);
        prometheus_write_label(to, "topic", n->share_groups.lags.v[i].topic);
        break;
    case DELIVERY:
        prometheus_write_label(to, "group", n->share_groups.deliveries.v[i].group);
        prometheus_write_label(to, "topic", n->share_groups.deliveries.v[i].topic);
        break;
    case PARTITION:
        prometheus_write_label(to, "topic", n->partitions[i].topic);
        write_number_label(to, "partition", n->partitions[i].index);
        break;
    }
}

static void write_series(const struct exposition *e, const struct metric *m, int i, struct bytes *to)
{
    size_t begin;

    bytes_add(to, m->name, strlen(m->name));
    begin = to->len;
    bytes_add(to, "{", 1);
    write_labels(e, m->scope, i, to);
    if (to->len == begin + 1)
        to->len = begin;
    else
        bytes_add(to, "}", 1);
    prometheus_write_value(to, series_value(e, (enum metric_id)(m - metrics), i));
}

static void write_histogram(const struct exposition *e, const struct metric *m, int i, struct bytes *to)
{
    const struct api_counts *a = &e->numbers->apis[i];
    struct slice api = api_name(a->key);
    uint64_t sum = 0;

    for (int b = 0; b < LATENCY_BUCKETS; b++) {
        sum += a->buckets[b];
        bytes_printf(to, "%s_bucket{api=\"%s\",le=\"", m->name, (const char *)api.p);
        if (b < LATENCY_BOUNDS)
            bytes_printf(to, "%g", (double)latency_bounds_us[b] / 1e6);
        else
            bytes_printf(to, "+Inf");
        bytes_printf(to, "\"} %" PRIu64 "\n", sum);
    }
    bytes_printf(to, "%s_sum{api=\"%s\"} %.9g\n%s_count{api=\"%s\"} %" PRIu64 "\n", m->name,
                 (const char *)api.p, (double)a->ns / 1e9, m->name, (const char *)api.p, sum);
}

struct exposition exposition_begin(const struct numbers *n, bool partitions)
{
    return (struct exposition){.numbers = n, .cluster = cluster_count(n->image), .partitions = partitions};
}

bool exposition_write_next(struct exposition *e, struct bytes *to, size_t len)
{
    static const char *const types[] = {[COUNTER] = "counter", [GAUGE] = "gauge", [HISTOGRAM] = "histogram"};
    size_t end = to->len + len;

    for (; e->metric < METRIC_COUNT; e->metric++, e->at = 0) {
        const struct metric *m = &metrics[e->metric];
        int n = series_count(e, m->scope);

        if (to->len >= end)
            return true;
        if (e->at == 0 && n > 0)
            bytes_printf(to, "# HELP %s %s\n# TYPE %s %s\n", m->name, m->help, m->name, types[m->type]);
        for (; e->at < n; e->at++) {
            if (to->len >= end && e->at > 0)
                return true;
            if (m->type == HISTOGRAM)
                write_histogram(e, m, e->at, to);
            else
                write_series(e, m, e->at, to);
        }
    }
    return false;
}
