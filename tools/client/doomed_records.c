/* A change dooms the records of each partition before some offset. This file finds those offsets, and then
 * compares them with the sizes of the logs and with the groups' offsets. */
#include "tools/client/doomed_records.h"
#include "base/check.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "config/rows.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/DescribeShareGroupOffsets.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/OffsetFetch.h"
#include "tools/cli/screen.h"
#include <math.h>
#include <stdlib.h>

enum {
    TOPICS_SHOWN = 10,
    GROUPS_SHOWN = 5,    /* for each topic */
    EARLIEST_LOCAL = -4, /* asks ListOffsets for the first offset on the leader's disk */
};
#define NO_LIMIT INT64_MAX

/* How much of its records a topic keeps. A topic that is only compacted has no limits. */
struct retention {
    int64_t ms, bytes;
};

struct unread {
    struct slice group;
    double records;
};

struct doomed_topic {
    struct slice name;
    struct retention kept; /* after the change. 0 ms stands for the topic's deletion */
    double bytes, records;
    int n_unmeasured; /* partitions whose offsets are unknown */
    bool lacks_size;
    VECTOR(struct unread) groups;
};

struct doomed_partition {
    struct doomed_topic *topic;
    int64_t first, end;                    /* the doomed offsets */
    int64_t log_bytes;                     /* on the leader's disk; -1 if unknown */
    int n_on_full_disks, n_on_other_disks; /* the replicas that the brokers have reported */
};

struct topic_names {
    VECTOR(struct slice);
};

struct doomed {
    struct tool *t;
    VECTOR(struct doomed_topic) topics;
    const struct MetadataResponse *metadata;
    struct positions positions;          /* sorted */
    struct doomed_partition *partitions; /* one for each position */
    bool lacks_groups;
    /* The names of the topics that a change of settings harms in ways that aren't measured. */
    struct topic_names compacted, untiered;
};

static bool is_wanted(const struct tool *t)
{
    return screen_is_terminal(t) && !flag_given(&t->flags, "yes");
}

static struct doomed_partition *find_partition(const struct doomed *d, struct slice topic, int32_t index)
{
    const struct position *p = positions_find(&d->positions, topic, index);

    return p ? &d->partitions[p - d->positions.v] : NULL;
}

/* Returns the metadata of all topics, or NULL. */
static const struct MetadataResponse *try_metadata(struct tool *t)
{
    const struct client_call *call =
        session_try(t, client_any(), API_Metadata, &(struct MetadataRequest){.topics.n = -1});

    return call->err ? NULL : call->out;
}

/* ---- 1. the doomed offsets ---- */

static int compare_names(const void *a, const void *b)
{
    return slice_cmp(((const struct doomed_topic *)a)->name, ((const struct doomed_topic *)b)->name);
}

/* Lists the partitions of d->topics, or only those of `chosen` unless that is NULL. */
static void list_partitions(struct doomed *d, const struct positions *chosen)
{
    struct arena *a = session_arena(d->t);
    struct positions whole = {0};

    ASSERT(d->topics.n > 0);
    qsort(d->topics.v, (size_t)d->topics.n, sizeof(*d->topics.v), compare_names);
    each (topic, d->topics)
        *vector_add(a, &whole) = (struct position){.topic = topic->name, .partition = -1};
    d->positions = positions_expand_topics(d->t, chosen ?: &whole, d->metadata);
    d->partitions = arena_array(a, *d->partitions, d->positions.n);
    for (int i = 0; i < d->positions.n; i++) {
        const struct doomed_topic key = {.name = d->positions.v[i].topic};

        d->partitions[i].topic = bsearch(&key, d->topics.v, (size_t)d->topics.n, sizeof(key), compare_names);
        d->partitions[i].log_bytes = -1;
    }
}

/* Returns true if the disk is so full that its broker keeps no files of deleted topics (kept_logs.h). */
static bool is_nearly_full(const struct DescribeLogDirsResponse_DescribeLogDirsResult *dir)
{
    const int64_t enough = min(dir->total_bytes / 10, INT64_C(20) * 1000 * 1000 * 1000);

    return dir->usable_bytes >= 0 && dir->usable_bytes < enough;
}

static void take_sizes(struct doomed *d, int32_t broker, const struct DescribeLogDirsResponse *out)
{
    each (dir, out->results)
        each (topic, dir->topics)
            each (log, topic->partitions) {
                struct doomed_partition *p = find_partition(d, topic->name, log->partition_index);

                if (!p || log->is_future_key)
                    continue;
                if (d->positions.v[p - d->partitions].leader == broker)
                    p->log_bytes = log->partition_size;
                p->n_on_full_disks += is_nearly_full(dir);
                p->n_on_other_disks += !is_nearly_full(dir);
            }
}

/* Sends the request to all brokers at once, and returns the calls in the order of d->metadata->brokers. */
static struct client_call **ask_all_brokers(const struct doomed *d, int16_t api_key, const void *in)
{
    struct client_call **calls = arena_array(session_arena(d->t), *calls, d->metadata->brokers.n);

    for (int i = 0; i < d->metadata->brokers.n; i++)
        calls[i] = session_queue_call(d->t, client_node(d->metadata->brokers.v[i].node_id), api_key, in);
    session_wait(d->t);
    return calls;
}

static void read_sizes(struct doomed *d)
{
    struct client_call **calls =
        ask_all_brokers(d, API_DescribeLogDirs, &(struct DescribeLogDirsRequest){.topics.n = -1});

    for (int i = 0; i < d->metadata->brokers.n; i++)
        if (!calls[i]->err)
            take_sizes(d, d->metadata->brokers.v[i].node_id, calls[i]->out);
}

/* Sets each partition's `end` to its first record that retention.ms keeps. Neighbours with the same retention
 * share their requests. */
static void apply_time_limits(struct doomed *d)
{
    const int64_t now_ms = io_wall_ms(d->t->io);

    for (int from = 0, to = 0; from < d->positions.n; from = to) {
        const int64_t ms = d->partitions[from].topic->kept.ms;
        struct positions found = {0};

        while (to < d->positions.n && d->partitions[to].topic->kept.ms == ms)
            to++;
        if (ms >= now_ms)
            continue;
        if (ms > 0)
            found = positions_try_offsets(
                d->t, &(struct positions){.v = d->positions.v + from, .n = to - from}, now_ms - ms);
        for (int i = 0; i < to - from; i++)
            d->partitions[from + i].end =
                i < found.n && found.v[i].offset >= 0 ? found.v[i].offset : INT64_MAX;
    }
}

/* Narrows the partition's doomed offsets to those that its log has, applies retention.bytes, and adds the
 * result to the topic. All records count as equally large. So do the tiered ones, which `log_bytes` lacks. */
static void measure_partition(struct doomed_partition *p, int64_t start, int64_t local_start, int64_t end)
{
    struct doomed_topic *topic = p->topic;

    if (start < 0 || end < start) {
        p->end = 0;
        topic->n_unmeasured++;
        return;
    }
    const int64_t n_local = end - max(start, local_start);
    const bool has_size = p->log_bytes > 0 && n_local > 0;
    const double record_bytes = has_size ? (double)p->log_bytes / (double)n_local : 0;

    if (topic->kept.bytes != NO_LIMIT) {
        const double n_kept = has_size ? (double)topic->kept.bytes / record_bytes : 0;

        if (n_kept < (double)(end - start))
            p->end = max(p->end, end - (int64_t)n_kept);
    }
    p->first = start;
    p->end = min(max(p->end, start), end);
    topic->records += (double)(p->end - p->first);
    topic->bytes += (double)(p->end - p->first) * record_bytes;
    topic->lacks_size |= !has_size && p->end > p->first;
}

static void measure(struct doomed *d)
{
    const struct positions starts = positions_try_offsets(d->t, &d->positions, POSITION_EARLIEST);
    const struct positions local_starts = positions_try_offsets(d->t, &d->positions, EARLIEST_LOCAL);
    const struct positions ends = positions_try_offsets(d->t, &d->positions, POSITION_LATEST);

    read_sizes(d);
    apply_time_limits(d);
    for (int i = 0; i < d->positions.n; i++)
        if (d->positions.v[i].partition >= 0) /* otherwise the topic doesn't exist */
            measure_partition(&d->partitions[i], starts.v[i].offset, local_starts.v[i].offset,
                              ends.v[i].offset);
}

/* ---- 2. the groups that haven't read them ---- */

/* Counts the doomed records from the group's offset on. One group's offsets must follow each other. */
static void take_offset(struct doomed *d, struct slice group, struct slice topic, int32_t index,
                        int64_t offset)
{
    const struct doomed_partition *p = find_partition(d, topic, index);

    if (!p || offset < 0 || max(offset, p->first) >= p->end)
        return;
    struct doomed_topic *of = p->topic;
    if (of->groups.n == 0 || !slice_eq(of->groups.v[of->groups.n - 1].group, group))
        *vector_add(session_arena(d->t), &of->groups) = (struct unread){.group = group};
    of->groups.v[of->groups.n - 1].records += (double)(p->end - max(offset, p->first));
}

static void read_consumer_groups(struct doomed *d, int32_t broker, const struct OffsetFetchRequest *in)
{
    struct client_call *call = session_queue_call(d->t, client_node(broker), API_OffsetFetch, in);

    call->version_min = 8; /* the versions with several groups, and with the topics' names */
    call->version_max = 9;
    session_wait(d->t);
    d->lacks_groups |= call->err != E_OK;
    if (call->err)
        return;
    each (group, ((const struct OffsetFetchResponse *)call->out)->groups) {
        d->lacks_groups |= group->error_code != 0;
        each (topic, group->topics)
            each (p, topic->partitions)
                take_offset(d, group->group_id, topic->name, p->partition_index, p->committed_offset);
    }
}

static void read_share_groups(struct doomed *d, int32_t broker,
                              const struct DescribeShareGroupOffsetsRequest *in)
{
    const struct client_call *call =
        session_try(d->t, client_node(broker), API_DescribeShareGroupOffsets, in);

    d->lacks_groups |= call->err != E_OK;
    if (call->err)
        return;
    each (group, ((const struct DescribeShareGroupOffsetsResponse *)call->out)->groups) {
        d->lacks_groups |= group->error_code != 0;
        each (topic, group->topics)
            each (p, topic->partitions)
                take_offset(d, group->group_id, topic->topic_name, p->partition_index, p->start_offset);
    }
}

/* Reads the offsets of all groups that the broker has listed, and so coordinates. */
static void read_groups_of(struct doomed *d, int32_t broker, const struct ListGroupsResponse *listed)
{
    struct arena *a = session_arena(d->t);
    VECTOR(struct OffsetFetchRequest_OffsetFetchRequestGroup) consumers = {0};
    VECTOR(struct DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestGroup) sharers = {0};

    each (group, listed->groups) {
        if (slice_is(group->protocol_type, "share"))
            *vector_add(a, &sharers) = (typeof(*sharers.v)){.group_id = group->group_id, .topics.n = -1};
        else
            *vector_add(a, &consumers) =
                (typeof(*consumers.v)){.group_id = group->group_id, .member_epoch = -1, .topics.n = -1};
    }

    struct OffsetFetchRequest *in = session_request(d->t, API_OffsetFetch);
    in->groups.v = consumers.v;
    in->groups.n = consumers.n;
    if (consumers.n > 0)
        read_consumer_groups(d, broker, in);
    if (sharers.n > 0)
        read_share_groups(d, broker,
                          &(struct DescribeShareGroupOffsetsRequest){.groups = {sharers.v, sharers.n}});
}

static void read_groups(struct doomed *d)
{
    struct client_call **calls = ask_all_brokers(d, API_ListGroups, session_request(d->t, API_ListGroups));

    for (int i = 0; i < d->metadata->brokers.n; i++) {
        const struct ListGroupsResponse *listed = calls[i]->err ? NULL : calls[i]->out;

        d->lacks_groups |= !listed || listed->error_code;
        if (listed)
            read_groups_of(d, d->metadata->brokers.v[i].node_id, listed);
    }
}

/* ---- 3. the text ---- */

static int compare_unread(const void *a, const void *b)
{
    const struct unread *x = a, *y = b;

    return (x->records < y->records) - (x->records > y->records) ?: slice_cmp(x->group, y->group);
}

/* Puts the topics first that a group still needs, and then the largest. */
static int compare_harm(const void *a, const void *b)
{
    const struct doomed_topic *x = a, *y = b;

    if ((x->groups.n > 0) != (y->groups.n > 0))
        return x->groups.n > 0 ? -1 : 1;
    return (x->bytes < y->bytes) - (x->bytes > y->bytes) ?: slice_cmp(x->name, y->name);
}

/* `is_partial` says that there are more bytes, which couldn't be measured. */
static const char *text_of_estimate(struct arena *a, double bytes, bool is_partial)
{
    const char *text = text_of_bytes(a, (int64_t)fmin(bytes + 0.5, (double)(INT64_MAX / 2)));

    if (!is_partial)
        return text;
    return bytes > 0 ? arena_printf(a, "at least %s", text) : "an unknown size";
}

static bool is_size_partial(const struct doomed_topic *topic)
{
    return topic->lacks_size || topic->n_unmeasured > 0;
}

static const char *text_of_records(struct arena *a, const struct doomed_topic *topic)
{
    if (topic->n_unmeasured > 0 && topic->records == 0)
        return "an unknown number of records";
    return arena_printf(a, "%s%.0f record%s", topic->n_unmeasured > 0 ? "at least " : "", topic->records,
                        topic->records == 1 ? "" : "s");
}

static const char *describe_groups(const struct doomed *d, struct doomed_topic *topic)
{
    struct arena *a = session_arena(d->t);
    const int n = topic->groups.n;

    if (n == 0)
        return topic->n_unmeasured == 0 && !d->lacks_groups ? " No group waits for them." : "";
    qsort(topic->groups.v, (size_t)n, sizeof(*topic->groups.v), compare_unread);
    const char *text = arena_printf(a, " %d %s read them:", n, n == 1 ? "group hasn't" : "groups haven't");
    for (int i = 0; i < min(n, GROUPS_SHOWN); i++)
        text = arena_printf(a, "%s%s %.*s (%.0f unread)", text, i > 0 ? "," : "",
                            STR(topic->groups.v[i].group), topic->groups.v[i].records);
    return arena_printf(a, "%s%s.", text, n > GROUPS_SHOWN ? ", …" : "");
}

static void print_topic(const struct doomed *d, struct doomed_topic *topic)
{
    struct arena *a = session_arena(d->t);
    const char *size = text_of_estimate(a, topic->bytes, is_size_partial(topic));
    const char *unmeasured = "";

    if (topic->n_unmeasured > 0)
        unmeasured = arena_printf(a, " Partitions that couldn't be measured: %d.", topic->n_unmeasured);
    screen_print_item(d->t, 2, "-",
                      arena_printf(a, "%.*s: %s, %s.%s%s", STR(topic->name), text_of_records(a, topic), size,
                                   describe_groups(d, topic), unmeasured));
}

/* Measures and prints what is doomed in d->topics. Returns false, and prints nothing, if that is nothing. */
static bool show(struct doomed *d, const char *heading)
{
    int n_harmed = 0, n_awaited = 0;
    double bytes = 0;
    bool is_partial = false;

    measure(d);
    read_groups(d);
    qsort(d->topics.v, (size_t)d->topics.n, sizeof(*d->topics.v), compare_harm);
    each (topic, d->topics) {
        if (topic->records == 0 && topic->n_unmeasured == 0)
            continue;
        if (n_harmed == 0)
            rows_printf(&d->t->rows, "%s\n", heading);
        if (n_harmed++ < TOPICS_SHOWN)
            print_topic(d, topic);
        bytes += topic->bytes;
        is_partial |= is_size_partial(topic);
        n_awaited += topic->groups.n > 0;
    }
    if (n_harmed > 1)
        rows_printf(&d->t->rows, "In all, %s in %d topics. Topics with unread records: %d.\n",
                    text_of_estimate(session_arena(d->t), bytes, is_partial), n_harmed, n_awaited);
    if (n_harmed > 0 && d->lacks_groups)
        rows_printf(&d->t->rows, "The offsets of some groups couldn't be read.\n");
    return n_harmed > 0;
}

/* ---- deletions ---- */

#define DELETION_HEADING "This destroys about:"

/* Returns true if a broker says that deleted.topic.retention.ms is 0. */
static bool keeps_no_deleted_topics(const struct doomed *d)
{
    struct slice key = SLICE(config_row(C_deleted_topic_retention_ms)->name);

    if (d->metadata->brokers.n == 0)
        return false;
    const int32_t broker = d->metadata->brokers.v[0].node_id;
    struct DescribeConfigsRequest_DescribeConfigsResource resource = {
        SETTING_BROKER, SLICE(arena_printf(session_arena(d->t), "%d", broker)), {&key, 1}};
    const struct client_call *call =
        session_try(d->t, client_node(broker), API_DescribeConfigs,
                    &(struct DescribeConfigsRequest){.resources = {&resource, 1}});

    if (call->err)
        return false;
    each (result, ((const struct DescribeConfigsResponse *)call->out)->results)
        each (setting, result->configs)
            if (slice_eq(setting->name, key))
                return slice_is(setting->value, "0");
    return false;
}

/* Warns, and returns true, if the brokers won't keep all files for an undeletion. */
static bool warn_if_final(const struct doomed *d)
{
    int n_unkept = 0;

    if (keeps_no_deleted_topics(d)) {
        screen_print_wrapped(d->t, "This can't be undone with `weir topics undelete`, because "
                                   "deleted.topic.retention.ms is 0.");
        return true;
    }
    for (int i = 0; i < d->positions.n; i++)
        n_unkept += d->partitions[i].n_on_full_disks > 0 && d->partitions[i].n_on_other_disks == 0;
    if (n_unkept > 0)
        screen_print_wrapped(d->t,
                             arena_printf(session_arena(d->t),
                                          "Don't count on `weir topics undelete`: nearly full disks keep "
                                          "no deleted files. Partitions that are only on such disks: %d.",
                                          n_unkept));
    return n_unkept > 0;
}

bool doomed_show_topics(struct tool *t, const struct slice *names, int n)
{
    struct doomed d = {.t = t};

    if (n == 0 || !is_wanted(t) || !(d.metadata = try_metadata(t)))
        return false;
    for (int i = 0; i < n; i++)
        *vector_add(session_arena(t), &d.topics) = (struct doomed_topic){names[i], .kept = {0, NO_LIMIT}};
    list_partitions(&d, NULL);
    (void)show(&d, DELETION_HEADING);
    return warn_if_final(&d);
}

void doomed_show_records(struct tool *t, struct positions *before)
{
    struct doomed d = {.t = t};

    if (before->n == 0 || !is_wanted(t) || !(d.metadata = try_metadata(t)))
        return;
    positions_sort(before);
    each (p, *before)
        if (p == before->v || !slice_eq(p[-1].topic, p->topic))
            *vector_add(session_arena(t), &d.topics) =
                (struct doomed_topic){p->topic, .kept = {NO_LIMIT, NO_LIMIT}};
    list_partitions(&d, before);
    each (p, *before) {
        struct doomed_partition *doomed = find_partition(&d, p->topic, p->partition);

        if (doomed)
            doomed->end = p->offset == -1 ? INT64_MAX : p->offset;
    }
    (void)show(&d, DELETION_HEADING);
}

/* ---- settings that destroy records ---- */

typedef struct DescribeConfigsResponse_DescribeConfigsResourceResult described_setting;

enum { POLICY, TIME, SIZE, TIERED, DELETES_TIER, LIMITS };
static const enum config_id LIMIT_IDS[LIMITS] = {T_cleanup_policy, T_retention_ms, T_retention_bytes,
                                                 T_remote_storage_enable, T_remote_log_delete_on_disable};

/* The sources of DescribeConfigs that a client can change. A lower number overrides a higher one. */
enum { FROM_TOPIC = 1, FROM_BROKER, FROM_CLUSTER };

/* A value of a topic's setting, and the factor for its unit: log.retention.hours counts in hours. */
struct value {
    struct slice text;
    int64_t factor;
};

/* Returns the factor if the setting `name` is the topic's setting `id`, or the brokers' default for it. Returns
 * 0 for any other name. */
static int64_t find_factor(struct slice name, enum config_id id)
{
    for (int i = 0; i < config_synonyms_count; i++)
        if (config_synonyms[i].of == id && slice_is(name, config_row(config_synonyms[i].broker)->name))
            return config_synonyms[i].factor;
    return slice_is(name, config_row(id)->name);
}

/* Returns the value that the setting would have without its source `source`. */
static struct value find_inherited(const described_setting *setting, enum config_id id, int source)
{
    each (synonym, setting->synonyms)
        if (synonym->source > source && synonym->value.p)
            return (struct value){synonym->value, max(find_factor(synonym->name, id), 1)};
    return (struct value){SLICE(config_row(id)->preset), 1};
}

static int source_of(const struct setting_change *c)
{
    if (c->type == SETTING_TOPIC)
        return FROM_TOPIC;
    return c->of.len > 0 ? FROM_BROKER : FROM_CLUSTER;
}

/* Returns the value that the topic's setting `id` has after the changes. One broker's default counts as if it
 * were that of all brokers. */
static struct value apply_changes(struct slice topic, const described_setting *setting, enum config_id id,
                                  const struct setting_change *v, int n)
{
    for (const struct setting_change *c = v; c < v + n; c++) {
        const bool is_for_topic = c->type != SETTING_TOPIC || slice_eq(c->of, topic);
        const bool is_overridden = setting->config_source < source_of(c);

        if (!is_for_topic || is_overridden || !find_factor(c->name, id))
            continue;
        if (c->value.p)
            return (struct value){c->value, find_factor(c->name, id)};
        return find_inherited(setting, id, source_of(c));
    }
    return (struct value){setting->value, 1};
}

/* A value that is no number is no limit here, because the cluster will refuse it. */
static int64_t parse_limit(struct value value)
{
    int64_t limit;

    if (!value.text.p || !slice_int(slice_trim(value.text), 0, NO_LIMIT / value.factor, &limit))
        return NO_LIMIT;
    return limit * value.factor;
}

static bool has_policy(struct value policies, const char *policy)
{
    return policies.text.len > 0 && memmem(policies.text.p, policies.text.len, policy, strlen(policy));
}

/* What a topic's settings say about the records that it keeps. */
struct keeping {
    struct retention retention;
    bool is_compacted, is_tiered, deletes_tier;
};

/* Returns what the topic keeps after the changes. */
static struct keeping find_keeping(const struct DescribeConfigsResponse_DescribeConfigsResult *topic,
                                   const struct setting_change *v, int n)
{
    struct value values[LIMITS] = {0};

    each (setting, topic->configs)
        for (int i = 0; i < LIMITS; i++)
            if (slice_is(setting->name, config_row(LIMIT_IDS[i])->name))
                values[i] = apply_changes(topic->resource_name, setting, LIMIT_IDS[i], v, n);

    struct keeping keeping = {.retention = {NO_LIMIT, NO_LIMIT},
                              .is_compacted = has_policy(values[POLICY], "compact"),
                              .is_tiered = slice_is_true(values[TIERED].text),
                              .deletes_tier = slice_is_true(values[DELETES_TIER].text)};
    if (has_policy(values[POLICY], "delete"))
        keeping.retention = (struct retention){parse_limit(values[TIME]), parse_limit(values[SIZE])};
    return keeping;
}

static bool concerns_retention(const struct setting_change *c)
{
    for (int i = 0; i < LIMITS; i++)
        if (find_factor(c->name, LIMIT_IDS[i]))
            return true;
    return false;
}

static bool may_concern_topic(struct slice topic, const struct setting_change *v, int n)
{
    for (const struct setting_change *c = v; c < v + n; c++)
        if ((c->type != SETTING_TOPIC || slice_eq(c->of, topic)) && concerns_retention(c))
            return true;
    return false;
}

/* Adds the topics to d->topics whose retention the changes shorten, and fills d->compacted and d->untiered.
 * Returns false if the topics' settings can't be read. */
static bool find_harmed(struct doomed *d, const struct setting_change *v, int n)
{
    struct arena *a = session_arena(d->t);
    VECTOR(struct DescribeConfigsRequest_DescribeConfigsResource) resources = {0};
    struct slice keys[LIMITS];

    for (int i = 0; i < LIMITS; i++)
        keys[i] = SLICE(config_row(LIMIT_IDS[i])->name);
    each (topic, d->metadata->topics)
        if (may_concern_topic(topic->name, v, n))
            *vector_add(a, &resources) = (typeof(*resources.v)){SETTING_TOPIC, topic->name, {keys, LIMITS}};

    const struct DescribeConfigsRequest in = {.resources = {resources.v, resources.n},
                                              .include_synonyms = true};
    const struct client_call *call = session_try(d->t, client_any(), API_DescribeConfigs, &in);
    if (call->err)
        return false;
    each (topic, ((const struct DescribeConfigsResponse *)call->out)->results) {
        const struct keeping before = find_keeping(topic, NULL, 0), after = find_keeping(topic, v, n);
        const struct retention old = before.retention, new = after.retention;
        /* What the old limits doom already isn't the fault of this change. */
        const struct retention kept = {new.ms < old.ms ? new.ms : NO_LIMIT,
                                       new.bytes < old.bytes ? new.bytes : NO_LIMIT};

        if (topic->error_code)
            return false;
        if (kept.ms != NO_LIMIT || kept.bytes != NO_LIMIT)
            *vector_add(a, &d->topics) = (struct doomed_topic){topic->resource_name, .kept = kept};
        if (after.is_compacted && !before.is_compacted)
            *vector_add(a, &d->compacted) = topic->resource_name;
        if (before.is_tiered && !after.is_tiered && after.deletes_tier)
            *vector_add(a, &d->untiered) = topic->resource_name;
    }
    return true;
}

/* Prints the heading and the first few names, unless there are none. */
static void print_names(struct tool *t, const char *heading, const struct topic_names *names)
{
    if (names->n > 0)
        screen_print_wrapped(t, heading);
    for (int i = 0; i < min(names->n, TOPICS_SHOWN); i++)
        screen_print_item(t, 2, "-", arena_str(session_arena(t), names->v[i]));
    if (names->n > TOPICS_SHOWN)
        rows_printf(&t->rows, "  and %d more\n", names->n - TOPICS_SHOWN);
}

bool doomed_show_settings(struct tool *t, const struct setting_change *v, int n)
{
    struct doomed d = {.t = t};
    bool may_shorten = false;

    for (int i = 0; i < n; i++)
        may_shorten |= concerns_retention(&v[i]);
    if (!may_shorten || !is_wanted(t))
        return false;
    d.metadata = t->to_controllers ? NULL : try_metadata(t);
    if (!d.metadata || !find_harmed(&d, v, n)) {
        rows_printf(&t->rows, "The topics' present retention couldn't be read.\n");
        return true;
    }
    print_names(t, "Compaction soon destroys all but the newest record of each key, in:", &d.compacted);
    print_names(t, "Turning tiering off destroys all records that are only in the bucket, of:", &d.untiered);
    const bool has_shown = d.compacted.n > 0 || d.untiered.n > 0;

    if (d.topics.n == 0)
        return has_shown;
    list_partitions(&d, NULL);
    return show(&d, "The shorter retention soon destroys up to:") || has_shown;
}

bool doomed_confirm_settings(struct tool *t, const struct setting_change *v, int n)
{
    if (!doomed_show_settings(t, v, n) || flag_given(&t->flags, "dry-run"))
        return true;
    return screen_confirm(t, CONFIRM_AT_TERMINAL,
                          "Deleted records don't come back if the settings are changed back.");
}
