/* `weir topics --describe`: requests the settings of the topics, and their partitions page by page. */
#include "base/text/text.h"
#include "metadata/image.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/DescribeTopicPartitions.h"
#include "proto/schema/Metadata.h"
#include "tools/admin/cmd_topics.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"
#include <stdlib.h>

typedef struct DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponseTopic described_topic;
typedef struct DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponsePartition described_partition;
typedef struct DescribeConfigsResponse_DescribeConfigsResult described_configs;

enum {
    FROM_DEFAULT = 5,   /* DescribeConfigs' source of a value that nobody has set */
    PAGE_TOPICS = 2000, /* the most topics that one request names */
};

struct describe {
    struct topics topics;
    const struct DescribeConfigsResponse *configs; /* sorted by topic */
    VECTOR(described_topic) described;
    bool under_replicated, unavailable, under_min, at_min, overrides;
    bool filtered; /* one of the first four flags is set: print only matching partitions */
};

/* ---- Requests ---- */

static int configs_order(const void *a, const void *b)
{
    return slice_cmp(((const described_configs *)a)->resource_name,
                     ((const described_configs *)b)->resource_name);
}

static bool configs_read(struct tool *t, struct describe *d)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);

    PROTO_ARRAY_NEW(&t->arena, DescribeConfigsRequest_DescribeConfigsResource, in->resources, d->topics.n);
    for (int i = 0; i < d->topics.n; i++) {
        in->resources.v[i].resource_type = CONFIG_TOPIC;
        in->resources.v[i].resource_name = d->topics.names[i];
        in->resources.v[i].configuration_keys.n = -1;
    }
    d->configs = session_send(t, client_any(), API_DescribeConfigs, in);
    if (d->configs && d->configs->results.n > 0)
        qsort(d->configs->results.v, (size_t)d->configs->results.n, sizeof(described_configs), configs_order);
    return d->configs != NULL;
}

/* Adds a topic of a response. If it continues from the previous page, its partitions are appended to that
 * entry. */
static void topic_append(struct tool *t, struct describe *d, const described_topic *topic)
{
    described_topic *last = d->described.n ? &d->described.v[d->described.n - 1] : NULL;

    if (!last || !slice_eq(last->name, topic->name)) {
        *vector_add(&t->arena, &d->described) = *topic;
    } else if (topic->partitions.n > 0) {
        described_partition *all =
            arena_array(&t->arena, described_partition, last->partitions.n + topic->partitions.n);

        if (last->partitions.n > 0)
            memcpy(all, last->partitions.v, (size_t)last->partitions.n * sizeof(*all));
        memcpy(all + last->partitions.n, topic->partitions.v, (size_t)topic->partitions.n * sizeof(*all));
        last->partitions.v = all;
        last->partitions.n += topic->partitions.n;
    }
}

/* Returns true if the cursor has advanced; `from` is NULL on the first page. Without this check, a faulty
 * broker could make the tool request pages forever. */
static bool cursor_advances(const struct DescribeTopicPartitionsRequest_Cursor *from,
                            const struct DescribeTopicPartitionsResponse_Cursor *to)
{
    int order = from ? slice_cmp(to->topic_name, from->topic_name) : 1;

    return order ? order > 0 : to->partition_index > from->partition_index;
}

/* Reads the partitions of all selected topics into d->described. A response that is cut short has a cursor.
 * The next request then passes that cursor on, and begins with the cursor's topic. Returns false after
 * printing an error. */
static bool partitions_read(struct tool *t, struct describe *d)
{
    const struct topics *topics = &d->topics;
    struct DescribeTopicPartitionsRequest_Cursor *cursor = NULL;

    for (int first = 0; first < topics->n;) {
        struct DescribeTopicPartitionsRequest *in = session_request(t, API_DescribeTopicPartitions);
        int n = min(topics->n - first, PAGE_TOPICS);

        PROTO_ARRAY_NEW(&t->arena, DescribeTopicPartitionsRequest_TopicRequest, in->topics, n);
        for (int i = 0; i < n; i++)
            in->topics.v[i].name = topics->names[first + i];
        in->response_partition_limit = (int32_t)flag_number(&t->flags, "partition-size-limit-per-response");
        in->cursor = cursor;
        struct client_call *call = session_try(t, client_any(), API_DescribeTopicPartitions, in);
        const struct DescribeTopicPartitionsResponse *out = tool_response_or_fail(t, call);
        if (!out ||
            !tool_response_check(t, call, !out->next_cursor || cursor_advances(cursor, out->next_cursor)))
            return false;
        each (topic, out->topics)
            topic_append(t, d, topic);
        if (!out->next_cursor) {
            cursor = NULL;
            first += n;
            continue;
        }
        cursor = arena_alloc(&t->arena, sizeof(*cursor));
        cursor->topic_name = out->next_cursor->topic_name;
        cursor->partition_index = out->next_cursor->partition_index;
        while (first + 1 < topics->n && slice_cmp(topics->names[first], cursor->topic_name) < 0)
            first++;
    }
    return true;
}

/* ---- Filters ---- */

static const described_configs *find_topic_configs(const struct describe *d, struct slice topic)
{
    static const described_configs none;
    const described_configs key = {.resource_name = topic};

    if (d->configs->results.n <= 0)
        return &none;
    const described_configs *found =
        bsearch(&key, d->configs->results.v, (size_t)d->configs->results.n, sizeof(key), configs_order);
    return found ?: &none;
}

static bool has_override(const described_configs *c)
{
    each (config, c->configs)
        if (config->config_source != FROM_DEFAULT)
            return true;
    return false;
}

static int64_t min_isr(const described_configs *c)
{
    int64_t n;

    each (config, c->configs)
        if (slice_eq(config->name, SLICE("min.insync.replicas")) &&
            slice_int(config->value, 0, INT32_MAX, &n))
            return n;
    return 1;
}

static bool is_broker_live(const struct MetadataResponse *m, int32_t id)
{
    each (broker, m->brokers)
        if (broker->node_id == id)
            return true;
    return false;
}

static bool matches_partition_filters(const struct describe *d, const described_partition *p,
                                      const described_configs *c)
{
    if (!d->filtered)
        return true;
    if (d->under_replicated && p->isr_nodes.n < p->replica_nodes.n)
        return true;
    if (d->unavailable && !is_broker_live(d->topics.metadata, p->leader_id))
        return true;
    if (d->under_min && p->isr_nodes.n < min_isr(c))
        return true;
    return d->at_min && p->isr_nodes.n == min_isr(c);
}

/* ---- Output ---- */

static void print_partition_row(struct rows *r, const described_partition *p)
{
    row_begin(r, NULL);
    row_int(r, "partition", p->partition_index);
    row_optional(r, "leader", p->leader_id >= 0, p->leader_id);
    row_int(r, "leaderEpoch", p->leader_epoch);
    row_ids(r, "replicas", p->replica_nodes.v, p->replica_nodes.n);
    row_ids(r, "isr", p->isr_nodes.v, p->isr_nodes.n);
    row_ids(r, "elr", p->eligible_leader_replicas.v, p->eligible_leader_replicas.n);
    row_ids(r, "lastKnownElr", p->last_known_elr.v, p->last_known_elr.n);
    row_end(r);
}

/* Adds the settings that aren't defaults. Returns them as text, with `separator` between them. */
static const char *add_config_overrides(struct tool *t, const described_configs *c, const char *separator)
{
    const char *text = "";

    row_begin(&t->rows, "configs");
    each (config, c->configs) {
        if (config->config_source == FROM_DEFAULT)
            continue;
        const char *name = arena_str(&t->arena, config->name);
        struct slice value = config->value;

        row_text(&t->rows, name, value);
        text = arena_printf(&t->arena, "%s%s%s=%.*s", text, *text ? separator : "", name, STR(value));
    }
    row_end(&t->rows);
    return text;
}

/* Prints a topic with its settings and partitions. `weir apply` accepts the JSON of this row, and refuses
 * keys that it doesn't know; so a new key must be added there too. */
static void print_topic_row(struct tool *t, const struct describe *d, const described_topic *topic,
                            const described_configs *c)
{
    static const struct column columns[] = {
        COLUMN("PARTITION", "{partition}"),
        COLUMN("LEADER", "{leader|none}"),
        COLUMN("REPLICAS", "{replicas}"),
        COLUMN("IN SYNC", "{isr}"),
        {0},
    };
    static const struct layout partitions = {
        .line = "\tTopic: {topic}\tPartition: {partition}\tLeader: {leader|none}\tReplicas: {replicas|N/A}"
                "\tIsr: {isr|N/A}\tElr: {elr|N/A}\tLastKnownElr: {lastKnownElr|N/A}\n",
        .columns = columns,
        .empty = ""};
    struct rows *r = &t->rows;
    bool terminal = screen_is_terminal(t);
    char id[UUID_TEXT_LEN + 1];

    uuid_text(topic->topic_id, id);
    row_begin(r, NULL);
    row_text(r, "topic", topic->name);
    row_str(r, "topicId", id);
    const char *overrides = add_config_overrides(t, c, terminal ? "  " : ",");
    if (terminal)
        screen_print_wrapped(
            t, arena_printf(&t->arena, "%.*s%s%s", STR(topic->name), *overrides ? "  " : "", overrides));
    else if (!d->filtered)
        rows_printf(r, "Topic: %.*s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
                    STR(topic->name), id, topic->partitions.n,
                    topic->partitions.n ? topic->partitions.v[0].replica_nodes.n : 0, overrides);
    rows_begin(r, "partitions", d->overrides ? NULL : &partitions);
    each (partition, topic->partitions)
        if (matches_partition_filters(d, partition, c))
            print_partition_row(r, partition);
    rows_end(r);
    if (terminal)
        row_print(r, "\n");
    row_end(r);
}

void topics_describe(struct tool *t)
{
    struct describe d = {.under_replicated = flag_given(&t->flags, "under-replicated-partitions"),
                         .unavailable = flag_given(&t->flags, "unavailable-partitions"),
                         .under_min = flag_given(&t->flags, "under-min-isr-partitions"),
                         .at_min = flag_given(&t->flags, "at-min-isr-partitions"),
                         .overrides = flag_given(&t->flags, "topics-with-overrides")};

    d.filtered = d.under_replicated || d.unavailable || d.under_min || d.at_min;
    if (d.overrides && d.filtered) {
        tool_usage(t, "--topics-with-overrides can't be combined with flags that select partitions, because "
                      "it shows none");
        return;
    }
    if (!topics_find(t, &d.topics) || (d.topics.n && !configs_read(t, &d)) || !partitions_read(t, &d))
        return;
    rows_begin(&t->rows, NULL, NULL);
    each (topic, d.described) {
        const described_configs *c = find_topic_configs(&d, topic->name);

        if (!topic->error_code && (!d.overrides || has_override(c)))
            print_topic_row(t, &d, topic, c);
    }
    rows_end(&t->rows);
}
