#include "broker/monitor/exposition.h"
#include "base/text/prometheus.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "base/version.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include <inttypes.h>
#include <math.h>
#include <stdio.h>

enum metric_type { COUNTER, GAUGE, HISTOGRAM, UNTYPED };
/* What a metric has one series for. The scope decides the series' labels. */
enum metric_scope {
    NODE,
    BUCKET,
    BALANCER,
    BUILD,
    CLUSTER,
    FINDING,
    DECISION,
    GIVEN_UP,
    API,
    PHASE,
    LISTENER,
    ZONE,
    ERROR,
    LOOP,
    DIR,
    EVENT,
    STATE,
    VOTER,
    FOLLOWER,
    LEADER,
    LOST,
    FLOOD,
    TOPIC,
    GROUP,
    ACTIVITY,
    SHARE_GROUP,
    DELIVERY,
    PARTITION,
    /* The scopes of the rows with KAFKA_ONLY, whose labels are named as in Kafka. */
    REQUEST,
    VERSION,
    QUANTILE,
    PURGATORY,
    FETCHER,
    PROCESSOR,
    RAFT_STATE
};
/* The nodes that have a metric in Kafka. Dashboards rely on that: Strimzi's counts the brokers by a metric
 * that controllers lack. */
enum kafka_nodes { NOT_IN_KAFKA, BROKERS, CONTROLLERS, ALL_NODES };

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
    enum kafka_nodes kafka_nodes;
    const char *kafka_name; /* NULL if the metric has only one name */
} metrics[] = {
#define KAFKA(nodes, name) .kafka_nodes = nodes, .kafka_name = #name
#define KAFKA_ONLY(nodes)  .kafka_nodes = nodes
#define METRIC(id, type_, scope_, help_, mbean, value, ...)                                                  \
    {.name = #id, .type = type_, .scope = scope_, .help = help_, __VA_ARGS__},
#include "broker/monitor/metrics.def"
#undef METRIC
};

/* The percentiles of Kafka's timers, as the exporter's rules label them. */
static const struct quantile {
    const char *label;
    double value;
} quantiles[] = {{"0.50", 0.5},  {"0.75", 0.75}, {"0.95", 0.95},
                 {"0.98", 0.98}, {"0.99", 0.99}, {"0.999", 0.999}};
enum { QUANTILES = sizeof(quantiles) / sizeof(quantiles[0]) };
enum { PURGATORY_PRODUCE, PURGATORY_FETCH, PURGATORIES };

/* Returns how many series each API has in a metric of that scope; 0 if the scope isn't about APIs. */
static int series_per_api(enum metric_scope scope)
{
    switch (scope) {
    case API:
    case REQUEST:
        return 1;
    case PHASE:
        return REQUEST_PHASES;
    case VERSION:
        return API_VERSIONS_MAX;
    case QUANTILE:
        return QUANTILES;
    default:
        return 0;
    }
}

static const enum trace_id losses[] = {
#define LOSS(row) TR_##row,
#include "broker/events/losses.def"
#undef LOSS
};

/* Returns how many series a metric of that scope has. */
static int series_count(const struct exposition *e, enum metric_scope scope)
{
    const struct numbers *n = e->numbers;
    const int counts[] = {[NODE] = 1,
                          [BUCKET] = n->bucket != NULL,
                          [BALANCER] = n->balancer && n->balancer->has_plan,
                          [BUILD] = 1,
                          [CLUSTER] = n->cluster_id && *n->cluster_id,
                          [FINDING] = e->findings.n,
                          [DECISION] = sizeof(losses) / sizeof(losses[0]),
                          [GIVEN_UP] = n->given_up.n,
                          [LISTENER] = n->certificates.rows.n,
                          [ZONE] = n->n_serving_loops > 0 ? COST_TOTALS : 0,
                          [ERROR] = n->n_errors,
                          [LOOP] = n->n_loops,
                          [DIR] = n->n_dirs,
                          [EVENT] = n->n_events,
                          [STATE] = STORED_KINDS,
                          [VOTER] = n->quorum.leader == n->node_id ? n->quorum.n_voters : 0,
                          [FOLLOWER] = n->n_followers,
                          [LEADER] = n->health.unreachable_leaders.n,
                          [LOST] = n->damage.n_lost,
                          [FLOOD] = n->health.floods.n,
                          [TOPIC] = n->n_topics + e->writes_kafka_names, /* Kafka's last series is the sum */
                          [GROUP] = n->n_groups,
                          [ACTIVITY] = n->n_activities,
                          [SHARE_GROUP] = n->share_groups.lags.n,
                          [DELIVERY] = n->share_groups.deliveries.n,
                          [PARTITION] = e->partitions || e->writes_kafka_names ? n->n_partitions : 0,
                          [PURGATORY] = PURGATORIES,
                          [FETCHER] = 1,
                          [PROCESSOR] = n->listeners.n,
                          [RAFT_STATE] = 1};

    return series_per_api(scope) > 0 ? n->n_apis * series_per_api(scope) : counts[scope];
}

/* The value of one series. A series is left out if its number is NAN, or its histogram NULL. */
union value {
    double number;
    const struct histogram *histogram;
};
#define VALUE_OF_COUNTER   number
#define VALUE_OF_GAUGE     number
#define VALUE_OF_UNTYPED   number
#define VALUE_OF_HISTOGRAM histogram

static const struct histogram *if_used(const struct histogram *h)
{
    return h->sum_ns > 0 ? h : NULL;
}

/* Returns NAN for INT64_MAX, which leaves the series out. */
static double if_known(int64_t expiry)
{
    return expiry == INT64_MAX ? (double)NAN : (double)expiry;
}

/* Returns NAN for 0, which leaves the series out. */
static double if_any(uint64_t count)
{
    return count > 0 ? (double)count : (double)NAN;
}

static double count_lines(const struct numbers *n, enum trace_id id)
{
    return n->trace ? (double)trace_count(n->trace, id) : 0;
}

/* Returns true for Produce, and for the Fetch of records. Only these requests get a histogram for each phase,
 * which keeps a scrape small. */
static bool carries_records(const struct api_counts *a)
{
    return a->key == API_Produce || a->origin == FETCH_OF_CONSUMER || a->origin == FETCH_OF_FOLLOWER;
}

/* Kafka takes a full directory offline, so an alert for Kafka learns of a full disk only by this count. */
static double count_unwritable_dirs(const struct numbers *n)
{
    int unwritable = 0;

    for (int i = 0; i < n->n_dirs; i++)
        unwritable += n->dirs[i].offline || n->dirs[i].full;
    return unwritable;
}

static double count_log_syncs(const struct numbers *n)
{
    uint64_t syncs = 0;

    for (int i = 0; i < n->n_dirs; i++)
        syncs += histogram_count(&n->syncs[i].flushes) + histogram_count(&n->syncs[i].checkpoints);
    return (double)syncs;
}

/* Returns the value of the series `i` of a metric. The expressions in metrics.def use the variables below, of
 * which only those of the metric's scope are set. */
static union value series_value(const struct exposition *e, enum metric_id id, int i)
{
    const enum metric_scope scope = metrics[id].scope;
    const struct numbers *n = e->numbers;
    const struct cluster_counts *c = &e->cluster;
    const struct recent_numbers *recent = &e->recent;
    const struct api_counts *a = series_per_api(scope) > 0 ? &n->apis[i / series_per_api(scope)] : NULL;
    const struct histogram *phase = scope == PHASE ? &a->phases[i % REQUEST_PHASES] : NULL;
    const struct error_counts *err = scope == ERROR ? &n->errors[i] : NULL;
    const struct loop_numbers *l = scope == LOOP ? &n->loops[i] : NULL;
    const struct dir_numbers *d = scope == DIR ? &n->dirs[i] : NULL;
    const struct event_numbers *v = scope == EVENT ? &n->events[i] : NULL;
    const struct follower_numbers *f = scope == FOLLOWER ? &n->followers[i] : NULL;
    const struct lost_range *r = scope == LOST ? &n->damage.lost[i] : NULL;
    const struct flood *fl = scope == FLOOD ? &n->health.floods.v[i] : NULL;
    const struct topic_numbers *t = scope == TOPIC && i < n->n_topics ? &n->topics[i] : NULL;
    const struct topic_counts *tc = t ? &t->counts : &n->all_topics;
    const struct group_numbers *g = scope == GROUP ? &n->groups[i] : NULL;
    const struct group_activity *ga = scope == ACTIVITY ? &n->activities[i] : NULL;
    const struct group_numbers *sg = scope == SHARE_GROUP ? &n->share_groups.lags.v[i] : NULL;
    const struct delivery_numbers *dn = scope == DELIVERY ? &n->share_groups.deliveries.v[i] : NULL;
    const struct partition_numbers *p = scope == PARTITION ? &n->partitions[i] : NULL;

    switch (id) {
#define METRIC(name, type, scope, help, mbean, expression, ...)                                              \
    case METRIC_##name:                                                                                      \
        return (union value){.VALUE_OF_##type = expression};
#include "broker/monitor/metrics.def"
#undef METRIC
    case METRIC_COUNT:
        break;
    }
    return (union value){0};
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

static void write_flood_labels(struct bytes *to, const struct flood *f)
{
    prometheus_write_label(to, "dir", SLICE(f->dir));
    prometheus_write_label(to, "topic", SLICE(f->topic));
    prometheus_write_label(to, "user", SLICE(f->user));
}

/* `index` comes from cost_index(). */
static void write_zone_labels(struct bytes *to, int index)
{
    static const char *const zones[] = {
        [ZONE_UNKNOWN] = "unknown", [ZONE_SAME] = "same", [ZONE_OTHER] = "other"};

    prometheus_write_label(to, "traffic", SLICE(cost_flow_names[index / COST_ZONES]));
    prometheus_write_label(to, "peer_zone", SLICE(zones[index % COST_ZONES]));
}

static void write_group_labels(struct bytes *to, struct slice group, struct slice topic)
{
    prometheus_write_label(to, "group", group);
    prometheus_write_label(to, "topic", topic);
}

static void write_finding_labels(struct bytes *to, const struct own_finding *f)
{
    prometheus_write_label(to, "finding", SLICE(finding_kinds[f->id].name));
    if (f->topic.p)
        prometheus_write_label(to, "topic", f->topic);
    if (f->group.p)
        prometheus_write_label(to, "group", f->group);
}

/* `name` is a partition's name, such as orders-3. */
static void write_partition_labels(struct bytes *to, struct slice name)
{
    size_t number = name.len;

    while (number > 0 && name.p[number - 1] != '-')
        number--;
    prometheus_write_label(to, "topic", slice_head(name, number > 0 ? number - 1 : 0));
    prometheus_write_label(to, "partition", slice_of(name.p + number, name.len - number));
}

static struct slice api_name(int16_t key)
{
    return SLICE(proto_api(key)->name);
}

static void write_api_label(struct bytes *to, const char *label, const struct api_counts *a)
{
    static const char *const fetches[] = {[FETCH_OF_CONSUMER] = "FetchConsumer",
                                          [FETCH_OF_FOLLOWER] = "FetchFollower",
                                          [FETCH_OF_METADATA] = "FetchMetadata"};

    prometheus_write_label(to, label, a->origin == NO_FETCH ? api_name(a->key) : SLICE(fetches[a->origin]));
}

static const char *const phase_names[REQUEST_PHASES] = {[TIME_QUEUE] = "queue",
                                                        [TIME_LOCAL] = "local",
                                                        [TIME_REMOTE] = "remote",
                                                        [TIME_IDLE] = "idle",
                                                        [TIME_RESPONSE_QUEUE] = "response_queue",
                                                        [TIME_SEND] = "send"};

static const char *raft_state(const struct numbers *n)
{
    if (n->quorum.leader < 0)
        return "unattached";
    if (n->quorum.leader == n->node_id)
        return "leader";
    return quorum_view_voter(&n->quorum, n->node_id) >= 0 ? "follower" : "observer";
}

static void write_kafka_labels(const struct numbers *n, enum metric_scope scope, int i, struct bytes *to)
{
    if (series_per_api(scope) > 0)
        write_api_label(to, "request", &n->apis[i / series_per_api(scope)]);
    switch (scope) {
    case VERSION:
        write_number_label(to, "version", i % API_VERSIONS_MAX);
        break;
    case QUANTILE:
        prometheus_write_label(to, "quantile", SLICE(quantiles[i % QUANTILES].label));
        break;
    case PURGATORY:
        prometheus_write_label(to, "delayedOperation",
                               i == PURGATORY_PRODUCE ? SLICE("Produce") : SLICE("Fetch"));
        break;
    case FETCHER:
        prometheus_write_label(to, "clientId", SLICE("Replica"));
        break;
    case PROCESSOR:
        prometheus_write_label(to, "listener", SLICE(n->listeners.v[i].name));
        write_number_label(to, "networkProcessor", 0);
        break;
    case RAFT_STATE:
        prometheus_write_label(to, "current_state", SLICE(raft_state(n)));
        break;
    default:
        break;
    }
}

/* Writes the labels of the scopes that are about topics, partitions and groups. */
static void write_name_labels(const struct exposition *e, enum metric_scope scope, int i, struct bytes *to)
{
    const struct numbers *n = e->numbers;

    switch (scope) {
    case FINDING:
        write_finding_labels(to, &e->findings.v[i]);
        break;
    case GIVEN_UP:
        write_partition_labels(to, n->given_up.v[i].partition);
        break;
    case LOST:
        write_lost_labels(to, &n->damage.lost[i]);
        break;
    case FLOOD:
        write_flood_labels(to, &n->health.floods.v[i]);
        break;
    case TOPIC:
        if (i < n->n_topics)
            prometheus_write_label(to, "topic", n->topics[i].name);
        break;
    case GROUP:
        write_group_labels(to, n->groups[i].group, n->groups[i].topic);
        break;
    case ACTIVITY:
        prometheus_write_label(to, "group", n->activities[i].group);
        break;
    case SHARE_GROUP:
        write_group_labels(to, n->share_groups.lags.v[i].group, n->share_groups.lags.v[i].topic);
        break;
    case DELIVERY:
        write_group_labels(to, n->share_groups.deliveries.v[i].group, n->share_groups.deliveries.v[i].topic);
        break;
    case PARTITION:
        prometheus_write_label(to, "topic", n->partitions[i].topic);
        write_number_label(to, "partition", n->partitions[i].index);
        break;
    default:
        write_kafka_labels(n, scope, i, to);
    }
}

static void write_labels(const struct exposition *e, enum metric_scope scope, int i, struct bytes *to)
{
    const struct numbers *n = e->numbers;

    switch (scope) {
    case NODE:
    case BUCKET:
    case BALANCER:
        break;
    case BUILD:
        prometheus_write_label(to, "version", SLICE(WEIR_VERSION_TEXT));
        break;
    case CLUSTER:
        prometheus_write_label(to, "cluster_id", SLICE(n->cluster_id));
        break;
    case DECISION:
        prometheus_write_label(to, "decision", SLICE(trace_name(losses[i])));
        break;
    case API:
        write_api_label(to, "api", &n->apis[i]);
        break;
    case PHASE:
        write_api_label(to, "api", &n->apis[i / REQUEST_PHASES]);
        prometheus_write_label(to, "phase", SLICE(phase_names[i % REQUEST_PHASES]));
        break;
    case LISTENER:
        prometheus_write_label(to, "listener", SLICE(n->certificates.rows.v[i].listener));
        break;
    case ERROR:
        prometheus_write_label(to, "api", api_name(n->errors[i].key));
        prometheus_write_label(to, "error", SLICE(err_wire_name(n->errors[i].code)));
        break;
    case ZONE:
        write_zone_labels(to, i);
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
        write_number_label(to, "broker", n->health.unreachable_leaders.v[i]);
        break;
    default:
        write_name_labels(e, scope, i, to);
    }
}

/* Returns the name that the current metric has in this walk over metrics.def, or NULL if the walk leaves the
 * metric out. */
static const char *current_name(const struct exposition *e)
{
    const struct metric *m = &metrics[e->metric];
    const bool is_kafka_only = m->kafka_nodes != NOT_IN_KAFKA && !m->kafka_name;
    const bool is_on_this_node[] = {[NOT_IN_KAFKA] = false,
                                    [BROKERS] = e->numbers->serves,
                                    [CONTROLLERS] = e->numbers->is_controller,
                                    [ALL_NODES] = true};

    if (!e->writes_kafka_names)
        return is_kafka_only ? NULL : m->name;
    if (!is_on_this_node[m->kafka_nodes])
        return NULL;
    return is_kafka_only ? m->name : m->kafka_name;
}

/* Writes the name and the labels of the current series. More labels may follow. */
static void begin_line(const struct exposition *e, const char *suffix, struct bytes *to)
{
    const char *name = current_name(e);

    bytes_add(to, name, strlen(name));
    bytes_add(to, suffix, strlen(suffix));
    bytes_add(to, "{", 1);
    write_labels(e, metrics[e->metric].scope, e->at, to);
}

/* Closes the labels, or removes the opening brace if the series has none, and writes the value. */
static void end_line(struct bytes *to, double value)
{
    if (to->p[to->len - 1] == '{')
        to->len--;
    else
        bytes_add(to, "}", 1);
    prometheus_write_value(to, value);
}

static void write_histogram(const struct exposition *e, const struct histogram *h, struct bytes *to)
{
    uint64_t count = 0;

    for (int b = 0; b < HISTOGRAM_BUCKETS; b++) {
        char bound[16] = "+Inf";

        if (b < HISTOGRAM_BUCKETS - 1)
            snprintf(bound, sizeof(bound), "%g", (double)histogram_bounds_ns[b] / 1e9);
        count += h->buckets[b];
        begin_line(e, "_bucket", to);
        prometheus_write_label(to, "le", SLICE(bound));
        end_line(to, (double)count);
    }
    begin_line(e, "_sum", to);
    end_line(to, (double)h->sum_ns / 1e9);
    begin_line(e, "_count", to);
    end_line(to, (double)count);
}

static void write_series(const struct exposition *e, struct bytes *to)
{
    const union value v = series_value(e, e->metric, e->at);

    if (metrics[e->metric].type == HISTOGRAM) {
        if (v.histogram)
            write_histogram(e, v.histogram, to);
    } else if (!isnan(v.number)) {
        begin_line(e, "", to);
        end_line(to, v.number);
    }
}

struct exposition exposition_begin(const struct numbers *n, bool partitions)
{
    return (struct exposition){.numbers = n, .cluster = cluster_count(n->image), .partitions = partitions};
}

/* Continues the walk over metrics.def until `to` has `end` bytes. Returns false when the walk is complete. */
static bool write_rows(struct exposition *e, struct bytes *to, size_t end)
{
    static const char *const types[] = {
        [COUNTER] = "counter", [GAUGE] = "gauge", [HISTOGRAM] = "histogram", [UNTYPED] = "untyped"};

    for (; e->metric < METRIC_COUNT; e->metric++, e->at = 0) {
        const struct metric *m = &metrics[e->metric];
        const char *name = current_name(e);
        const int n = name ? series_count(e, m->scope) : 0;

        if (to->len >= end)
            return true;
        if (e->at == 0 && n > 0)
            bytes_printf(to, "# HELP %s %s\n# TYPE %s %s\n", name, m->help, name, types[m->type]);
        for (; e->at < n; e->at++) {
            /* A piece never ends before a metric's first series, or the next piece would repeat the HELP
             * line. */
            if (to->len >= end && e->at > 0)
                return true;
            write_series(e, to);
        }
    }
    return false;
}

bool exposition_write_next(struct exposition *e, struct bytes *to, size_t len)
{
    const size_t end = to->len + len;

    if (write_rows(e, to, end))
        return true;
    if (!e->has_kafka_names || e->writes_kafka_names)
        return false;
    e->writes_kafka_names = true;
    e->metric = 0;
    return write_rows(e, to, end);
}
