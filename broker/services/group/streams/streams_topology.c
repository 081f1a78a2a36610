#include "broker/services/group/streams/streams_topology.h"
#include "base/reason.h"
#include "broker/services/group/membership.h"
#include "metadata/topic_name.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    SWEEPS_MAX = 100,              /* of size_repartition_topics(); a real topology needs one or two */
    NAMES_SHOWN = 3,               /* in the detail of a status */
    CREATED_PARTITIONS_MAX = 10000 /* the controller's limit for one CreateTopics */
};

typedef struct StreamsGroupTopologyValue_CopartitionGroup copartition_group;

/* ---- Lookups ---- */

struct assignment tasks_with_role(struct assignment tasks, enum task_role role)
{
    for (; tasks.n > 0 && task_role(tasks.v) < role; tasks.n--)
        tasks.v++;
    while (tasks.n > 0 && task_role(&tasks.v[tasks.n - 1]) > role)
        tasks.n--;
    return tasks;
}

struct slice topology_copy_id(const struct topology *t, int32_t subtopology, struct arena *a)
{
    return arena_copy(a, t->subtopologies[subtopology].stored->subtopology_id);
}

/* Orders subtopologies by id. Ids are usually numbers that grow from the sources to the sinks, so shorter ids
 * come first: "9" before "10". */
static int subtopology_order(const void *a, const void *b)
{
    struct slice x = ((const stored_subtopology *)a)->subtopology_id;
    struct slice y = ((const stored_subtopology *)b)->subtopology_id;

    if (x.len != y.len)
        return x.len < y.len ? -1 : 1;
    return slice_cmp(x, y);
}

int32_t topology_find_subtopology(const struct topology *t, struct slice id)
{
    const stored_subtopology key = {.subtopology_id = id};
    const stored_subtopology *all = t->stored.subtopologies.v;

    if (t->subtopologies_n <= 0)
        return -1;
    const stored_subtopology *found =
        bsearch(&key, all, (size_t)t->subtopologies_n, sizeof(key), subtopology_order);
    return found ? (int32_t)(found - all) : -1;
}

static int topic_order(const void *name, const void *topic)
{
    return slice_cmp(*(const struct slice *)name, ((const struct topology_topic *)topic)->name);
}

struct topology_topic *topology_find_topic(const struct topology *t, struct slice name)
{
    return bsearch(&name, t->topics, (size_t)t->topics_n, sizeof(t->topics[0]), topic_order);
}

/* ---- Checks that don't depend on the cluster's topics ---- */

static bool indexes_fit(const int16_t *v, int32_t n, int32_t size)
{
    for (int32_t i = 0; i < n; i++)
        if (v[i] < 0 || v[i] >= size)
            return false;
    return true;
}

/* Returns what is wrong with a subtopology, or NULL. Adds its size to *entries. */
static const char *check_subtopology(const stored_subtopology *sub, int64_t *entries)
{
    int64_t inputs = (int64_t)sub->source_topics.n + sub->repartition_source_topics.n;

    if (sub->subtopology_id.len > TOPIC_NAME_MAX) /* every member's records repeat it */
        return "The id of a subtopology is too long.";
    if (inputs == 0)
        return "A subtopology reads no topic.";
    each (changelog, sub->state_changelog_topics)
        if (changelog->partitions != 0)
            return "The topology must not set the number of partitions of a changelog topic.";
    each (repartition, sub->repartition_source_topics)
        if (repartition->partitions < 0)
            return "A repartition topic has a negative number of partitions.";
    each (g, sub->copartition_groups) {
        if (!indexes_fit(g->source_topics.v, g->source_topics.n, sub->source_topics.n) ||
            !indexes_fit(g->repartition_source_topics.v, g->repartition_source_topics.n,
                         sub->repartition_source_topics.n))
            return "A co-partition group names a topic that its subtopology doesn't read.";
        *entries += (int64_t)g->source_topics.n + g->repartition_source_topics.n + 1;
    }
    *entries += inputs + sub->state_changelog_topics.n + sub->repartition_sink_topics.n + 1;
    return *entries > TOPOLOGY_ENTRIES_MAX ? "The topology has too many subtopologies and topics." : NULL;
}

static const char *check_and_sort_subtopologies(stored_subtopology *v, int32_t n)
{
    int64_t entries = 0;

    for (int32_t i = 0; i < n; i++) {
        const char *why = check_subtopology(&v[i], &entries);
        if (why)
            return why;
    }
    if (n > 0)
        qsort(v, (size_t)n, sizeof(v[0]), subtopology_order);
    for (int32_t i = 1; i < n; i++)
        if (subtopology_order(&v[i - 1], &v[i]) == 0)
            return "Two subtopologies have the same id.";
    return NULL;
}

/* ---- Building ---- */

/* A place in a subtopology that names a topic. */
struct topic_mention {
    struct slice name;
    struct topology_topic **link; /* the entry of the subtopology's list that will point to the topic */
};
typedef VECTOR(struct topic_mention) topic_mentions;

static int mention_order(const void *a, const void *b)
{
    return slice_cmp(((const struct topic_mention *)a)->name, ((const struct topic_mention *)b)->name);
}

/* Returns a list with room for the topics in `names`, followed by those in `internal`, and notes each entry
 * in `all`. link_mentions() later points the entries to their topics. */
static struct topology_topics mention_topics(struct arena *a, topic_mentions *all, const struct slice *names,
                                             int32_t names_n, const internal_topic *internal,
                                             int32_t internal_n)
{
    struct topology_topics to = {.v = arena_array(a, to.v[0], names_n + internal_n)};

    for (int32_t i = 0; i < names_n; i++)
        *vector_add(a->heap, all) = (struct topic_mention){names[i], &to.v[to.n++]};
    for (int32_t i = 0; i < internal_n; i++)
        *vector_add(a->heap, all) = (struct topic_mention){internal[i].name, &to.v[to.n++]};
    return to;
}

/* Makes one entry in t->topics for each distinct name, and points all mentions of the name to that entry.
 * Returns what is wrong with a name, or NULL. */
static const char *link_mentions(struct arena *a, struct topology *t, struct topic_mention *v, int32_t n)
{
    size_t names = 0;

    if (n > 0)
        qsort(v, (size_t)n, sizeof(v[0]), mention_order);
    for (int32_t i = 0; i < n; i++)
        names += i == 0 || !slice_eq(v[i].name, v[i - 1].name);
    t->topics = arena_array(a, t->topics[0], names);
    for (int32_t i = 0; i < n; i++) {
        if (!topic_name_ok(v[i].name))
            return "The topology has an invalid topic name.";
        if (topic_is_internal(v[i].name))
            return "A topology must not use the broker's internal topics.";
        if (i == 0 || !slice_eq(v[i].name, v[i - 1].name))
            t->topics[t->topics_n++] = (struct topology_topic){.name = v[i].name, .reader = -1};
        *v[i].link = &t->topics[t->topics_n - 1];
    }
    return NULL;
}

/* Builds t->subtopologies and t->topics from the stored topology. Returns what is wrong, or NULL. */
static const char *collect_topics(struct arena *a, struct topology *t)
{
    topic_mentions all = {0};

    t->subtopologies = arena_array(a, t->subtopologies[0], t->subtopologies_n);
    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        struct subtopology *sub = &t->subtopologies[i];
        const stored_subtopology *from = &t->stored.subtopologies.v[i];

        sub->stored = from;
        sub->inputs = mention_topics(a, &all, from->source_topics.v, from->source_topics.n,
                                     from->repartition_source_topics.v, from->repartition_source_topics.n);
        sub->sinks = mention_topics(a, &all, from->repartition_sink_topics.v, from->repartition_sink_topics.n,
                                    NULL, 0);
        sub->changelogs =
            mention_topics(a, &all, NULL, 0, from->state_changelog_topics.v, from->state_changelog_topics.n);
    }
    const char *why = link_mentions(a, t, all.v, all.n);
    vector_drop(a->heap, &all);
    return why;
}

/* Notes in each topic of the subtopology `index` whether the topic is internal or a source, and who reads it.
 * Returns what is wrong, or NULL. As in Kafka Streams, a topic has one reader, so a group has no more tasks
 * than partitions. */
static const char *set_topic_roles(struct topology *t, int32_t index)
{
    const struct subtopology *sub = &t->subtopologies[index];
    const stored_subtopology *from = sub->stored;

    for (int32_t i = 0; i < from->repartition_source_topics.n; i++)
        sub->inputs.v[from->source_topics.n + i]->internal = &from->repartition_source_topics.v[i];
    for (int32_t i = 0; i < sub->changelogs.n; i++)
        sub->changelogs.v[i]->internal = &from->state_changelog_topics.v[i];
    for (int32_t i = 0; i < sub->inputs.n; i++) {
        if (sub->inputs.v[i]->reader >= 0 && sub->inputs.v[i]->reader != index)
            return "Two subtopologies read the same topic.";
        sub->inputs.v[i]->reader = index;
        sub->inputs.v[i]->is_source |= i < from->source_topics.n;
    }
    return NULL;
}

enum err message_copy(struct arena *a, const struct proto_type *from_type, const void *from,
                      const struct proto_type *to_type, void *to)
{
    struct bytes encoded;

    bytes_init(&encoded, a->heap);
    enum err err = proto_encode(from_type, 0, from, &encoded, NULL);
    if (!err)
        err = proto_decode(to_type, 0, arena_copy(a, bytes_slice(&encoded)), a, to);
    bytes_drop(&encoded);
    return err;
}

struct topology *topology_new(struct arena *a, const struct proto_type *type, const void *from,
                              const char **why)
{
    struct topology *t = arena_alloc(a, sizeof(*t));
    enum err err = message_copy(a, type, from, &StreamsGroupTopologyValue_type, &t->stored);

    t->subtopologies_n = t->stored.subtopologies.n;
    if (err) {
        *why = "The topology is too large.";
        return NULL;
    }
    *why = check_and_sort_subtopologies(t->stored.subtopologies.v, t->subtopologies_n);
    if (!*why)
        *why = collect_topics(a, t);
    for (int32_t i = 0; i < t->subtopologies_n && !*why; i++)
        *why = set_topic_roles(t, i);
    return *why ? NULL : t;
}

/* ---- Numbers of partitions. Each stage returns false after it has set `status` or `invalid`. ---- */

static int32_t partitions_of(const struct topology_topic *topic)
{
    return topic->existing ? topic->existing : topic->required;
}

/* Checks that all source topics exist, or all internal topics; `status` says which. If some are missing, sets
 * that status, and names the first few in t->detail. */
static bool check_topics_exist(struct topology *t, enum streams_status status)
{
    bool sources = status == STREAMS_MISSING_SOURCE_TOPICS;
    const char *head = sources ? "Missing source topics: " : "Missing internal topics: ";
    int32_t missing = 0;
    size_t len = 0;

    for (int32_t i = 0; i < t->topics_n; i++) {
        const struct topology_topic *topic = &t->topics[i];
        const bool is_needed = sources ? topic->is_source : topic->internal != NULL;

        if (topic->existing || !is_needed)
            continue;
        if (missing < NAMES_SHOWN)
            len += (size_t)snprintf(t->detail + len, sizeof(t->detail) - len, "%s%.*s", len ? ", " : head,
                                    STR(topic->name));
        missing++;
    }
    if (missing > NAMES_SHOWN)
        (void)snprintf(t->detail + len, sizeof(t->detail) - len, " and %d more", missing - NAMES_SHOWN);
    if (missing > 0)
        t->status = status;
    return missing == 0;
}

/* Gives each undecided sink as many partitions as the largest input that is known so far. Returns true if it
 * has decided one. */
static bool size_sinks(const struct subtopology *sub)
{
    bool decided = false;
    int32_t most = 0;

    each_value (input, sub->inputs) {
        int32_t n = input->is_source ? input->existing : input->required;
        most = max(n, most);
    }
    for (int32_t i = 0; i < sub->sinks.n && most > 0; i++)
        if (sub->sinks.v[i]->required == 0) {
            sub->sinks.v[i]->required = most;
            decided = true;
        }
    return decided;
}

/* Derives the repartition topics' numbers of partitions from the source topics. One subtopology's sink is
 * another's input, so the sweep over all subtopologies repeats until it decides nothing more. */
static bool size_repartition_topics(struct topology *t)
{
    bool decided = true;

    for (int sweep = 0; decided && sweep < SWEEPS_MAX; sweep++) {
        decided = false;
        for (int32_t i = 0; i < t->subtopologies_n; i++)
            decided |= size_sinks(&t->subtopologies[i]);
    }
    for (int32_t i = 0; i < t->topics_n; i++)
        if (t->topics[i].reader >= 0 && !t->topics[i].is_source && t->topics[i].required == 0)
            t->invalid =
                "The number of partitions of a repartition topic can't be derived from a source topic.";
    return !t->invalid;
}

/* Returns topic `i` of a co-partition group, counting its source topics first and then its repartition
 * topics. */
static struct topology_topic *copartitioned_topic(const struct subtopology *sub, const copartition_group *g,
                                                  int32_t i)
{
    if (i < g->source_topics.n)
        return sub->inputs.v[g->source_topics.v[i]];
    const int32_t repartition = g->repartition_source_topics.v[i - g->source_topics.n];
    return sub->inputs.v[sub->stored->source_topics.n + repartition];
}

static bool has_fixed_size(const struct topology_topic *topic)
{
    return topic->is_source || topic->internal->partitions > 0;
}

/* The topics of a join need equal numbers of partitions. Those whose size is fixed must agree, and the others
 * follow them. If none is fixed, all follow the largest. */
static bool copartition(struct topology *t, const struct subtopology *sub, const copartition_group *g)
{
    const int32_t n = g->source_topics.n + g->repartition_source_topics.n;
    int32_t most = 0;
    const struct topology_topic *fixed = NULL;

    for (int32_t i = 0; i < n; i++) {
        const struct topology_topic *topic = copartitioned_topic(sub, g, i);

        most = max(most, partitions_of(topic));
        if (!has_fixed_size(topic))
            continue;
        if (fixed && partitions_of(fixed) != partitions_of(topic)) {
            t->status = STREAMS_INCORRECTLY_PARTITIONED;
            return fail_because(t->detail, sizeof(t->detail),
                                "Topics %.*s and %.*s must be co-partitioned, but have %d and %d partitions",
                                STR(fixed->name), STR(topic->name), partitions_of(fixed),
                                partitions_of(topic));
        }
        fixed = topic;
    }
    for (int32_t i = 0; i < n; i++)
        if (!has_fixed_size(copartitioned_topic(sub, g, i)))
            copartitioned_topic(sub, g, i)->required = fixed ? partitions_of(fixed) : most;
    return true;
}

static bool copartition_all(struct topology *t)
{
    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        const struct subtopology *sub = &t->subtopologies[i];

        each (group, sub->stored->copartition_groups)
            if (!copartition(t, sub, group))
                return false;
    }
    return true;
}

/* A subtopology has a task for each partition of its largest input, and a changelog has a partition for each
 * task. */
static bool count_tasks(struct topology *t)
{
    int64_t tasks = 0;
    int64_t inputs = 0;

    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        struct subtopology *sub = &t->subtopologies[i];

        sub->tasks = 0;
        each_value (input, sub->inputs)
            sub->tasks = max(sub->tasks, partitions_of(input));
        each_value (changelog, sub->changelogs)
            changelog->required = sub->tasks;
        tasks += sub->tasks;
        inputs += (int64_t)sub->tasks * sub->inputs.n;
    }
    if (tasks > TOPOLOGY_TASKS_MAX || inputs > TOPOLOGY_INPUTS_MAX)
        t->invalid = "The topology has too many tasks, or they read too many partitions.";
    return !t->invalid;
}

/* Checks that the internal topics that already exist have the numbers of partitions that were derived. */
static bool check_internal_sizes(struct topology *t)
{
    for (int32_t i = 0; i < t->topics_n; i++) {
        const struct topology_topic *topic = &t->topics[i];

        if (topic->internal && topic->existing && topic->existing != topic->required) {
            t->status = STREAMS_INCORRECTLY_PARTITIONED;
            return fail_because(t->detail, sizeof(t->detail),
                                "Internal topic %.*s has %d partitions, but the topology needs %d",
                                STR(topic->name), topic->existing, topic->required);
        }
    }
    return true;
}

void topology_resolve(struct topology *t, const struct image *image)
{
    for (int32_t i = 0; i < t->topics_n; i++) {
        struct topology_topic *topic = &t->topics[i];
        const struct image_topic *found = image ? image_topic_by_name(image, topic->name) : NULL;

        topic->existing = found ? (int32_t)found->partitions.count : 0;
        topic->required = topic->internal ? topic->internal->partitions : 0;
    }
    t->invalid = NULL;
    t->status = STREAMS_READY;
    if (check_topics_exist(t, STREAMS_MISSING_SOURCE_TOPICS) && size_repartition_topics(t) &&
        copartition_all(t) && count_tasks(t) && check_internal_sizes(t))
        (void)check_topics_exist(t, STREAMS_MISSING_INTERNAL_TOPICS);
}

bool topology_is_ready(const struct topology *t)
{
    return !t->invalid && t->status == STREAMS_READY;
}

void topology_missing_topics(const struct topology *t, struct arena *a, struct CreateTopicsRequest *out)
{
    int32_t n = 0;
    int32_t partitions = 0;

    PROTO_ARRAY_NEW(a, CreateTopicsRequest_CreatableTopic, out->topics, t->topics_n);
    for (int32_t i = 0; i < t->topics_n; i++) {
        const internal_topic *from = t->topics[i].internal;
        struct CreateTopicsRequest_CreatableTopic *to = &out->topics.v[n];

        if (!from || t->topics[i].existing)
            continue;
        partitions += t->topics[i].required;
        if (n > 0 && partitions > CREATED_PARTITIONS_MAX)
            break;
        to->name = arena_copy(a, from->name);
        to->num_partitions = t->topics[i].required;
        to->replication_factor = from->replication_factor ? from->replication_factor : -1;
        PROTO_ARRAY_NEW(a, CreateTopicsRequest_CreatableTopicConfig, to->configs, from->topic_configs.n);
        for (int32_t j = 0; j < to->configs.n; j++) {
            to->configs.v[j].name = arena_copy(a, from->topic_configs.v[j].key);
            to->configs.v[j].value = arena_copy(a, from->topic_configs.v[j].value);
        }
        n++;
    }
    out->topics.n = n;
}
