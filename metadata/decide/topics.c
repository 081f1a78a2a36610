/* Decides CreateTopics and CreatePartitions with Kafka's rules and messages. Everything about a topic is
 * checked before its first record is written, so no topic is refused halfway. */
#include "base/check.h"
#include "base/containers/map.h"
#include "metadata/decide/decide.h"
#include "metadata/letter_case.h"
#include "metadata/mentions.h"
#include "metadata/topic_name.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/TopicRecord.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include <stdio.h>

/* The first versions of CreateTopics and CreatePartitions whose clients know THROTTLING_QUOTA_EXCEEDED. */
enum { CREATE_STRICT_SINCE = 6, GROW_STRICT_SINCE = 3 };
enum { PARTITIONS_PER_REQUEST_MAX = 10000 };
/* Checking this many manual assignments, or counting this many names, costs as much as one record. */
enum { CHECKED_PER_COST = 8, COUNTED_PER_COST = 16 };

typedef struct CreateTopicsRequest_CreatableTopic new_topic;
typedef struct CreateTopicsResponse_CreatableTopicResult new_topic_result;

struct api_error check_topic_name(struct ctl_out *o, struct slice name)
{
    const enum err bad = E_INVALID_TOPIC_EXCEPTION;

    switch (topic_name_fault(name)) {
    case TOPIC_NAME_FINE:
        return API_OK;
    case TOPIC_NAME_EMPTY:
        return api_error(o, bad, "Topic name is invalid: the empty string is not allowed");
    case TOPIC_NAME_DOTS:
        return api_error(o, bad, "Topic name is invalid: '%.*s' is not allowed", QUOTED(name));
    case TOPIC_NAME_LONG:
        return api_error(
            o, bad, "Topic name is invalid: the length of '%.*s' is longer than the max allowed length %d",
            QUOTED(name), TOPIC_NAME_MAX);
    case TOPIC_NAME_CHARS:
        break;
    }
    return api_error(o, bad,
                     "Topic name is invalid: '%.*s' contains one or more characters other than ASCII "
                     "alphanumerics, '.', '_' and '-'",
                     QUOTED(name));
}

/* ---- new partitions ---- */

/* The new partitions of one topic. Those from `next` to `end` - 1 must still be written. */
struct new_partitions {
    struct uuid topic;
    struct slice owner;
    int first; /* the number of the first new partition */
    int next;
    int end;
    int factor;
    const struct ids *manual; /* the replicas that the request names, from partition `first` on; or NULL */
    struct placer *placer;    /* chooses the replicas unless `manual` is set */
    bool is_placer_kept;      /* `placer` is in memory that lasts for all steps */
};

static struct ids next_replicas(struct new_partitions *s, struct ctl_out *o)
{
    if (s->manual)
        return s->manual[s->next - s->first];
    int32_t *v = arena_array(o->work, int32_t, s->factor);

    placer_next(s->placer, v);
    return (struct ids){v, s->factor};
}

/* Writes new partitions until the step has done enough work. Returns true when all are written. A topic's
 * partition 0 is in the same step and batch as the topic, so that no image has a topic without a
 * partition. */
static bool write_partitions(const struct image *tip, struct new_partitions *s, struct ctl_out *o)
{
    for (; s->next < s->end; s->next++) {
        const bool follows_topic = s->next == 0;

        if (!follows_topic && ctl_pause(o)) {
            if (!s->manual && !s->is_placer_kept) /* the placer is in o->work, which the next step empties */
                s->placer = placer_copy(s->placer, o->arena);
            s->is_placer_kept = true;
            return false;
        }
        const struct ids replicas = next_replicas(s, o);
        const bool has_leader = partition_emit(tip, o, s->topic, s->next, replicas, s->owner, follows_topic);

        ASSERT(has_leader); /* the placer, and the check of a manual assignment, ensure an active broker */
    }
    return true;
}

/* The replicas that a request names for the new partitions of one topic. They are checked in steps. */
struct manual_assignment {
    struct ids *v; /* v[i] is for partition `first` + i; NULL until the check has begun */
    int n;
    int first;
    int factor;         /* how many replicas each partition must have; with -1, the first one decides */
    int checked;        /* how many of the request's assignments are checked */
    struct api_error e; /* the first error */
};

/* Returns the replicas in assignment number `i` of a request's topic, and sets *index to their place in
 * manual_assignment.v. Each of the two APIs has such a function. */
typedef struct ids (*assignment_fn)(const void *topic, int i, int *index);

static void manual_assignment_init(struct manual_assignment *manual, struct ctl_out *o, int n, int first,
                                   int factor)
{
    *manual = (struct manual_assignment){.n = n, .first = first, .factor = factor};
    manual->v = arena_array(o->arena, *manual->v, n + 1);
}

/* Checks the replicas that a request names for one partition, and stores them in manual->v[index]. An index
 * out of range leaves another place empty, which continue_manual_check() reports at its end. */
static struct api_error check_manual_partition(const struct image *tip, struct ctl_out *o,
                                               struct manual_assignment *manual, int index,
                                               struct ids replicas)
{
    const bool is_in_range = index >= 0 && index < manual->n;

    if (is_in_range && manual->v[index].n)
        return api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                         "Found multiple manual partition assignments for partition %d", index);
    const struct api_error e = check_manual_assignment(tip, o, replicas, (struct ids){0}, manual->factor);

    if (e.err)
        return e;
    manual->factor = replicas.n;
    if (is_in_range)
        manual->v[index] = replicas;
    each_value (replica, replicas) /* a new partition needs a leader */
        if (broker_is_active(tip, replica))
            return API_OK;
    return api_error(
        o, E_INVALID_REPLICA_ASSIGNMENT,
        "All brokers specified in the manual partition assignment for partition %d are fenced or "
        "in controlled shutdown.",
        manual->first + index);
}

/* Continues to check a manual assignment. Returns true when all partitions are checked, or when manual->e has
 * an error. Returns false if the step has ended before that. */
static bool continue_manual_check(const struct image *tip, struct ctl_out *o,
                                  struct manual_assignment *manual, assignment_fn assignment_at,
                                  const void *topic)
{
    for (; manual->checked < manual->n && !manual->e.err; manual->checked++) {
        if (ctl_pause(o))
            return false;
        o->cost += manual->checked % CHECKED_PER_COST == 0;
        int index;
        const struct ids replicas = assignment_at(topic, manual->checked, &index);

        manual->e = check_manual_partition(tip, o, manual, index, replicas);
    }
    for (int i = 0; i < manual->n && !manual->e.err; i++)
        if (manual->v[i].n == 0)
            manual->e = api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                                  "partitions should be a consecutive 0-based integer sequence");
    return true;
}

/* ---- CreateTopics ---- */

enum { TOPICS_COMPARED_PER_COST = 32 }; /* comparing this many names costs as much as one record */

/* Refuses a name that differs from an existing topic's name only in case, while the disk of some broker
 * ignores case (letter_case.h). */
static struct api_error check_letter_case(const struct image *tip, struct ctl_out *o, struct slice name)
{
    const struct image_broker *b = broker_that_ignores_case(tip);

    if (!b)
        return API_OK;
    const struct image_topic *other = topic_in_other_case(tip, name, -1, 0);

    o->cost += (int)(tip->topics.count / TOPICS_COMPARED_PER_COST);
    if (!other)
        return API_OK;
    return api_error(o, E_INVALID_TOPIC_EXCEPTION,
                     "Topic '%.*s' collides with existing topic %.*s, because the disk of broker %d "
                     "ignores the case of names.",
                     QUOTED(name), QUOTED(other->name), b->reg.id);
}

struct api_error check_new_name(const struct image *tip, struct ctl_out *o, struct slice name)
{
    const struct api_error e = check_topic_name(o, name);

    if (e.err)
        return e;
    if (image_topic_by_name(tip, name))
        return api_error(o, E_TOPIC_ALREADY_EXISTS, "Topic '%.*s' already exists.", QUOTED(name));
    const struct slice other = image_name_collision(tip, name);

    if (other.p)
        return api_error(o, E_INVALID_TOPIC_EXCEPTION, "Topic '%.*s' collides with existing topic: %.*s",
                         QUOTED(name), QUOTED(other));
    return check_letter_case(tip, o, name);
}

/* Kafka's numbers for the source of a setting's value. The static sources follow, from FIRST_STATIC_SOURCE
 * on. */
enum { DYNAMIC_TOPIC_CONFIG = 1, DYNAMIC_BROKER_CONFIG, DYNAMIC_DEFAULT_BROKER_CONFIG, FIRST_STATIC_SOURCE };

struct sourced_value {
    struct slice value;
    int8_t source;
};

/* Returns the value that the setting `row` has for a new topic, for the response of CreateTopics. The value
 * comes from the first source that has one: the `n` settings `v` of the request, this node's dynamic
 * settings, the dynamic default of all brokers, or the static settings and Kafka's default. */
static struct sourced_value effective_config(const struct image *tip, struct ctl_out *o,
                                             const struct config_change *v, int n,
                                             const struct ctl_topic_config *row)
{
    for (int i = 0; i < n; i++)
        if (slice_eq(v[i].name, row->name) && v[i].value.p)
            return (struct sourced_value){v[i].value, DYNAMIC_TOPIC_CONFIG};
    if (row->broker_name) {
        char id[16];
        const int len = snprintf(id, sizeof(id), "%d", o->rules->node_id);
        struct slice value = image_config(tip, CONFIG_BROKER, slice_of(id, (size_t)len), row->broker_name);

        if (value.p)
            return (struct sourced_value){value, DYNAMIC_BROKER_CONFIG};
        value = image_config(tip, CONFIG_BROKER, SLICE(""), row->broker_name);
        if (value.p)
            return (struct sourced_value){value, DYNAMIC_DEFAULT_BROKER_CONFIG};
    }
    return (struct sourced_value){row->value, row->source};
}

/* All settings that a topic can have. They are listed only once for a whole request, because listing them
 * takes far longer than creating a topic. */
typedef VECTOR(struct ctl_topic_config) config_rows;

/* Puts the value of every topic setting into a new topic's result. `v` has the `n` settings that the request
 * gives that topic. The first call fills `rows`. */
static void describe_configs(const struct image *tip, struct ctl_out *o, config_rows *rows,
                             const struct config_change *v, int n, new_topic_result *result)
{
    if (rows->n == 0)
        for (struct ctl_topic_config row; o->rules->topic_config(o->rules->arg, rows->n, &row);)
            *vector_add(o->arena, rows) = row;
    PROTO_ARRAY_NEW(o->arena, CreateTopicsResponse_CreatableTopicConfigs, result->configs, rows->n);
    o->cost += rows->n / 2;
    for (int i = 0; i < rows->n; i++) {
        const struct ctl_topic_config *row = &rows->v[i];
        const struct sourced_value found = effective_config(tip, o, v, n, row);
        struct CreateTopicsResponse_CreatableTopicConfigs *c = &result->configs.v[i];

        c->name = row->name;
        c->config_source = found.source;
        c->is_sensitive = row->sensitive;
        /* A dynamic value points into the tip or the request, and the response may outlive both. */
        if (row->sensitive)
            c->value = SLICE_NULL;
        else if (found.source < FIRST_STATIC_SOURCE)
            c->value = arena_copy(o->arena, found.value);
        else
            c->value = found.value;
    }
}

static struct ids new_topic_replicas(const void *topic, int i, int *index)
{
    const struct CreateTopicsRequest_CreatableReplicaAssignment *a =
        &((const new_topic *)topic)->assignments.v[i];

    *index = a->partition_index;
    return (struct ids){a->broker_ids.v, a->broker_ids.n};
}

/* Fills `s` with the number of the new topic's partitions, and with the source of their replicas: the manual
 * assignment, which is already checked, or else a new placer. Returns an error if the request's numbers are
 * invalid or can't be met. */
static struct api_error plan_new_partitions(const struct image *tip, const new_topic *t, struct ctl_out *o,
                                            const struct manual_assignment *manual, struct new_partitions *s)
{
    *s = (struct new_partitions){.end = manual->n, .factor = manual->factor, .manual = manual->v};
    if (t->assignments.n > 0 && t->replication_factor != -1)
        return api_error(
            o, E_INVALID_REQUEST,
            "A manual partition assignment was specified, but replication factor was not set to -1.");
    if (t->assignments.n > 0 && t->num_partitions != -1)
        return api_error(o, E_INVALID_REQUEST,
                         "A manual partition assignment was specified, but numPartitions was not set to -1.");
    if (t->assignments.n > 0)
        return manual->e;
    if (t->replication_factor < -1 || t->replication_factor == 0)
        return api_error(o, E_INVALID_REPLICATION_FACTOR,
                         "Replication factor must be larger than 0, or -1 to use the default value.");
    if (t->num_partitions < -1 || t->num_partitions == 0)
        return api_error(o, E_INVALID_PARTITIONS,
                         "Number of partitions was set to an invalid non-positive value.");
    s->end = t->num_partitions == -1 ? o->rules->default_partitions : t->num_partitions;
    s->factor = t->replication_factor == -1 ? o->rules->default_replication_factor : t->replication_factor;
    const struct api_error e = placer_new(tip, o, s->factor, &s->placer);

    if (e.err)
        return api_error(o, e.err, "Unable to replicate the partition %d time(s): %.*s", s->factor,
                         QUOTED(e.text));
    return API_OK;
}

/* Copies a new topic's settings to `v`, which is large enough for all, and returns their number. If the
 * request names a setting twice, the last value counts. */
static int collect_topic_configs(const new_topic *t, struct ctl_out *o, struct config_change *v)
{
    struct map seen; /* name → its place in v */
    int n = 0;

    map_init(&seen, o->work->heap, ctl_random(o));
    each (config, t->configs) {
        struct config_change c = {config->name, config->value};
        struct config_change *at = map_get(&seen, c.name);

        if (!at) {
            at = &v[n++];
            (void)map_put(&seen, c.name, at);
        }
        *at = c;
    }
    map_drop(&seen);
    return n;
}

static struct api_error check_new_configs(const struct image *tip, const new_topic *t, struct ctl_out *o,
                                          const struct config_change *v, int n)
{
    each (config, t->configs)
        if (!config->value.p)
            return api_error(o, E_INVALID_CONFIG, "Null value not supported for topic configs: %.*s",
                             QUOTED(config->name));
    return check_configs(tip, o, CONFIG_TOPIC, t->name, v, n);
}

static void fill_result(const struct image *tip, struct ctl_out *o, config_rows *rows,
                        const struct config_change *configs, int n, const struct new_partitions *s,
                        new_topic_result *result)
{
    result->topic_id = s->topic;
    result->num_partitions = s->end;
    result->replication_factor = (int16_t)s->factor;
    if (o->version >= 5) /* older versions of the response have no settings */
        describe_configs(tip, o, rows, configs, n, result);
}

/* Returns how many partitions the request asks for, or 0 if its number is invalid. */
static int requested_partitions(const new_topic *t, const struct ctl_out *o)
{
    if (t->assignments.n > 0)
        return t->assignments.n;
    if (t->num_partitions == -1)
        return o->rules->default_partitions;
    return max(t->num_partitions, 0);
}

static struct growth topic_growth(const struct image *tip, struct slice name, const struct new_partitions *s,
                                  const struct config_change *configs, int n)
{
    return (struct growth){.bytes = image_memory_for(tip, topics_amount(1, (size_t)s->end, s->owner)) +
                                    configs_growth(tip, s->owner, CONFIG_TOPIC, name, configs, n),
                           .is_new = true};
}

/* Checks a new topic, and writes the records of the topic and of its settings. `to` gets the topic's
 * partitions, the first of which the caller must write next. */
static struct api_error create_topic(const struct image *tip, const new_topic *t, struct ctl_out *o,
                                     config_rows *rows, const struct manual_assignment *manual,
                                     struct new_partitions *to, new_topic_result *result)
{
    struct config_change *configs = arena_array(o->work, struct config_change, t->configs.n + 1);
    struct api_error e = check_new_name(tip, o, t->name);
    struct new_partitions s;
    int n = collect_topic_configs(t, o, configs);

    if (!e.err)
        e = check_new_configs(tip, t, o, configs, n);
    if (!e.err)
        e = plan_new_partitions(tip, t, o, manual, &s);
    /* The nodes need the internal topics, whoever uses them first. So those have no owner, and no memory
     * limit refuses them. */
    if (!e.err && !topic_is_internal(t->name)) {
        s.owner = o->user.name;
        e = reserve_memory(tip, o, topic_growth(tip, t->name, &s, configs, n));
    }
    if (!e.err)
        e = spend_mutations(o, CREATE_STRICT_SINCE, requested_partitions(t, o));
    if (e.err)
        return e;
    s.topic = ctl_random_uuid(o);
    ctl_emit(o, RECORD_TOPIC, false)->topic =
        (struct TopicRecord){.name = t->name, .topic_id = s.topic, .owner = s.owner};
    for (int i = 0; i < n; i++)
        ctl_emit(o, RECORD_CONFIG, true)->config = (struct ConfigRecord){.resource_type = CONFIG_TOPIC,
                                                                         .resource_name = t->name,
                                                                         .name = configs[i].name,
                                                                         .value = configs[i].value,
                                                                         .owner = s.owner};
    fill_result(tip, o, rows, configs, n, &s, result);
    *to = s;
    return API_OK;
}

/* Returns true if the request asks for more partitions than Kafka creates at once. */
static bool too_many_partitions(const struct CreateTopicsRequest *req, const struct ctl_out *o)
{
    int64_t sum = 0;

    each (topic, req->topics)
        sum += requested_partitions(topic, o);
    return sum > PARTITIONS_PER_REQUEST_MAX;
}

/* Estimates the bytes of a topic's records in the metadata log. */
static size_t estimate_record_bytes(const new_topic *t, const struct ctl_out *o)
{
    enum { RECORD_BYTES = 64, REPLICA_BYTES = 40 };
    const size_t per_record = RECORD_BYTES + o->user.name.len; /* each record names its owner */
    const size_t partitions = (size_t)requested_partitions(t, o);
    const int factor =
        t->replication_factor > 0 ? t->replication_factor : o->rules->default_replication_factor;
    size_t sum = partitions * per_record;

    each (config, t->configs)
        sum += per_record + t->name.len + config->name.len + config->value.len;
    each (assignment, t->assignments)
        sum += (size_t)assignment->broker_ids.n * REPLICA_BYTES;
    if (t->assignments.n <= 0)
        sum += partitions * (size_t)factor * REPLICA_BYTES;
    return sum;
}

/* Returns true if a single topic needs more records, or more bytes, than a batch can hold. The request then
 * needs a transaction, so that nobody sees only a part of that topic. */
static bool has_large_topic(const struct CreateTopicsRequest *req, const struct ctl_out *o)
{
    each (topic, req->topics)
        if (requested_partitions(topic, o) >= CTL_BATCH_MAX - topic->configs.n ||
            estimate_record_bytes(topic, o) > CTL_BATCH_BYTES)
            return true;
    return false;
}

/* The progress of CreateTopics or CreatePartitions between their steps. Both first count all names of the
 * request, to find duplicates. Then they check and write one topic after the other. */
struct by_topic {
    /* How often the request names each topic. A count becomes 0 once that topic's result is in the response,
     * so that duplicates get only one result. */
    struct mentions names;
    int counted;    /* topics that are counted in `names` */
    int at;         /* the request's next topic to check */
    bool excessive; /* CreateTopics: the request has too many partitions, so all its topics are refused */
    int grown;      /* CreatePartitions: how many partitions the request has added so far */
    config_rows rows;
    struct manual_assignment manual;      /* of the topic that is being checked */
    struct new_partitions new_partitions; /* of the topic that is being written */
};

static struct by_topic *by_topic_new(struct ctl_out *o, int n)
{
    struct by_topic *s = o->state = arena_alloc(o->arena, sizeof(*s));

    mentions_init(&s->names, o->arena, ctl_random(o), n);
    return s;
}

/* Continues to count the request's topic names. Returns true when all are counted. */
static bool count_topic_mentions(struct by_topic *s, struct slice (*name)(const void *req, int i),
                                 const void *req, int n, struct ctl_out *o)
{
    for (; s->counted < n && !ctl_pause(o); s->counted++) {
        mentions_add(&s->names, name(req, s->counted));
        o->cost += s->counted % COUNTED_PER_COST == 0;
    }
    return s->counted == n;
}

static struct slice create_topics_name_at(const void *req, int i)
{
    return ((const struct CreateTopicsRequest *)req)->topics.v[i].name;
}

static struct by_topic *begin_create_topics(const struct CreateTopicsRequest *req,
                                            struct CreateTopicsResponse *resp, struct ctl_out *o)
{
    struct by_topic *s = by_topic_new(o, req->topics.n);

    /* A restore has no such limit, because the old cluster's topic may have grown through several
     * requests. */
    s->excessive = !o->is_restore && too_many_partitions(req, o);
    if (req->validate_only)
        o->quota = NULL;
    else if (has_large_topic(req, o))
        o->together = "CreateTopics";
    PROTO_ARRAY_NEW(o->arena, CreateTopicsResponse_CreatableTopicResult, resp->topics, req->topics.n);
    resp->topics.n = 0;
    return s;
}

/* Creates topic number `i` of the request, and puts the outcome into `result`. `times` is how often the
 * request names that topic. */
static void create_topic_or_refuse(const struct image *tip, const struct CreateTopicsRequest *req, int i,
                                   int times, struct by_topic *s, struct ctl_out *o, new_topic_result *result)
{
    const new_topic *t = &req->topics.v[i];
    struct api_error e;

    result->name = t->name;
    result->error_message = SLICE_NULL;
    if (times > 1)
        e = api_error(o, E_INVALID_REQUEST, "Duplicate topic name.");
    else if (slice_eq(t->name, SLICE(METADATA_TOPIC)))
        e = api_error(o, E_INVALID_REQUEST, "Creation of internal topic " METADATA_TOPIC " is prohibited.");
    else if (s->excessive)
        e = api_error(o, E_POLICY_VIOLATION, "Excessively large number of partitions per request.");
    else
        e = create_topic(tip, t, o, &s->rows, &s->manual, &s->new_partitions, result);
    if (e.err)
        o->cost++;
    api_error_set(e, &result->error_code, &result->error_message);
}

/* Continues to check the replicas that the request names for a new topic, if it names any. Returns false if
 * the step has ended before that check is done. */
static bool check_assigned_replicas(const struct image *tip, const new_topic *t, struct by_topic *s,
                                    struct ctl_out *o)
{
    if (s->excessive || t->assignments.n <= 0)
        return true;
    if (!s->manual.v)
        manual_assignment_init(&s->manual, o, t->assignments.n, 0, -1);
    return continue_manual_check(tip, o, &s->manual, new_topic_replicas, t);
}

void decide_create_topics(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct CreateTopicsRequest *req = in;
    struct CreateTopicsResponse *resp = out;
    struct by_topic *s = o->state;

    if (!s)
        s = begin_create_topics(req, resp, o);
    if (!count_topic_mentions(s, create_topics_name_at, req, req->topics.n, o))
        return;
    /* Each iteration writes the partitions of the topic that was created last, and then handles the next
     * topic. */
    while (write_partitions(tip, &s->new_partitions, o) && s->at < req->topics.n && !ctl_pause(o)) {
        const new_topic *t = &req->topics.v[s->at];
        int *times = mentions_find_count(&s->names, t->name);

        if (*times == 1 && !check_assigned_replicas(tip, t, s, o))
            break;
        if (*times > 0)
            create_topic_or_refuse(tip, req, s->at, *times, s, o, &resp->topics.v[resp->topics.n++]);
        s->at++;
        *times = 0;
        s->manual = (struct manual_assignment){0};
        if (req->validate_only) /* no partitions are placed or written */
            s->new_partitions.end = s->new_partitions.next;
    }
    resp->throttle_time_ms = mutations_delay_ms(o);
    if (req->validate_only)
        o->records.n = 0;
}

/* ---- CreatePartitions ---- */

typedef struct CreatePartitionsRequest_CreatePartitionsTopic growing_topic;

static struct ids added_replicas(const void *topic, int i, int *index)
{
    const struct CreatePartitionsRequest_CreatePartitionsAssignment *a =
        &((const growing_topic *)topic)->assignments.v[i];

    *index = i;
    return (struct ids){a->broker_ids.v, a->broker_ids.n};
}

/* Returns the replication factor for a topic's new partitions, which is that of partition 0. Unlike in Kafka,
 * replicas that a reassignment is removing don't count, because the balancer may be at work at any time. */
static int replication_factor(const struct image_topic *t)
{
    const struct image_partition *p = image_partition(t, 0);

    return p->n_removing < p->n_replicas ? p->n_replicas - p->n_removing : p->n_replicas;
}

/* Continues to check the replicas that the request names for a topic's new partitions, if it names any.
 * Returns false if the step has ended before that check is done. The check is skipped if grow_topic() will
 * refuse the topic for another reason. */
static bool check_added_replicas(const struct image *tip, const growing_topic *requested, struct by_topic *s,
                                 struct ctl_out *o)
{
    const struct image_topic *t = image_topic_by_name(tip, requested->name);

    if (!t || t->partitions.count == 0)
        return true;
    if (requested->assignments.n <= 0 || requested->assignments.n > PARTITIONS_PER_REQUEST_MAX)
        return true;
    if (requested->count <= 0 || (int64_t)requested->count - t->partitions.count != requested->assignments.n)
        return true;
    if (!s->manual.v)
        manual_assignment_init(&s->manual, o, requested->assignments.n, (int)t->partitions.count,
                               replication_factor(t));
    return continue_manual_check(tip, o, &s->manual, added_replicas, requested);
}

/* Checks the number of partitions that the request asks for, for a topic that has `count` partitions so
 * far. */
static struct api_error check_new_count(const growing_topic *requested, int count, const struct by_topic *all,
                                        struct ctl_out *o)
{
    if (requested->count == count)
        return api_error(o, E_INVALID_PARTITIONS, "Topic already has %d partition(s).", count);
    if (requested->count < count)
        return api_error(o, E_INVALID_PARTITIONS,
                         "The topic %.*s currently has %d partition(s); %d would not be an increase.",
                         QUOTED(requested->name), count, requested->count);
    if (requested->count > topic_partitions_max(requested->name))
        return api_error(o, E_INVALID_PARTITIONS,
                         "A topic with such a long name can have at most %d partitions.",
                         topic_partitions_max(requested->name));
    if (requested->count - count > PARTITIONS_PER_REQUEST_MAX - all->grown)
        return api_error(o, E_POLICY_VIOLATION,
                         "One request may add at most %d partitions. Add them in several requests.",
                         PARTITIONS_PER_REQUEST_MAX);
    if (requested->assignments.n >= 0 && requested->assignments.n != requested->count - count)
        return api_error(
            o, E_INVALID_REPLICA_ASSIGNMENT,
            "Attempted to add %d additional partition(s), but only %d assignment(s) were specified.",
            requested->count - count, requested->assignments.n);
    return API_OK;
}

/* Checks the request to add partitions to one topic. If the request is valid, all->new_partitions gets those
 * partitions, for the caller to write. */
static struct api_error grow_topic(const struct image *tip, const growing_topic *requested,
                                   struct by_topic *all, struct ctl_out *o)
{
    const struct image_topic *t = image_topic_by_name(tip, requested->name);

    /* A topic without partitions has no replication factor to continue with. */
    if (!t || t->partitions.count == 0)
        return api_error_plain(E_UNKNOWN_TOPIC_OR_PARTITION);
    const int count = (int)t->partitions.count;
    struct api_error e = check_new_count(requested, count, all, o);

    if (e.err)
        return e;
    const int added = requested->count - count;
    struct new_partitions s = {.topic = t->id,
                               .owner = o->user.name,
                               .first = count,
                               .next = count,
                               .end = requested->count,
                               .factor = replication_factor(t),
                               .manual = all->manual.v};
    const size_t bytes = image_memory_for(tip, topics_amount(0, (size_t)added, s.owner));

    if (requested->assignments.n >= 0)
        e = all->manual.e; /* the result of check_added_replicas() */
    else
        e = placer_new(tip, o, s.factor, &s.placer);
    if (!e.err)
        e = reserve_memory(tip, o, (struct growth){.bytes = bytes, .is_new = true});
    if (!e.err)
        e = spend_mutations(o, GROW_STRICT_SINCE, added);
    if (e.err)
        return e;
    all->grown += added;
    all->new_partitions = s;
    return API_OK;
}

static struct slice create_partitions_name_at(const void *req, int i)
{
    return ((const struct CreatePartitionsRequest *)req)->topics.v[i].name;
}

/* Returns true if a single topic gets more partitions than a batch can hold. The request then needs a
 * transaction, so that nobody sees only some of those partitions. */
static bool has_large_growth(const struct image *tip, const struct CreatePartitionsRequest *req)
{
    each (requested, req->topics) {
        const struct image_topic *t =
            requested->count > CTL_BATCH_MAX ? image_topic_by_name(tip, requested->name) : NULL;

        if (t && requested->count - (int64_t)t->partitions.count > CTL_BATCH_MAX)
            return true;
    }
    return false;
}

static struct by_topic *begin_create_partitions(const struct image *tip,
                                                const struct CreatePartitionsRequest *req,
                                                struct CreatePartitionsResponse *resp, struct ctl_out *o)
{
    struct by_topic *s = by_topic_new(o, req->topics.n);

    PROTO_ARRAY_NEW(o->arena, CreatePartitionsResponse_CreatePartitionsTopicResult, resp->results,
                    req->topics.n);
    resp->results.n = 0;
    if (req->validate_only)
        o->quota = NULL;
    else if (has_large_growth(tip, req))
        o->together = "CreatePartitions";
    return s;
}

void decide_create_partitions(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct CreatePartitionsRequest *req = in;
    struct CreatePartitionsResponse *resp = out;
    struct by_topic *s = o->state;

    if (!s)
        s = begin_create_partitions(tip, req, resp, o);
    if (!count_topic_mentions(s, create_partitions_name_at, req, req->topics.n, o))
        return;
    /* Each iteration writes the new partitions of the topic that was checked last, and then checks the next
     * topic. */
    while (write_partitions(tip, &s->new_partitions, o) && s->at < req->topics.n && !ctl_pause(o)) {
        const growing_topic *requested = &req->topics.v[s->at];
        int *times = mentions_find_count(&s->names, requested->name);
        struct api_error e;

        if (*times == 1 && !check_added_replicas(tip, requested, s, o))
            break;
        s->at++;
        if (*times == 0) /* a duplicate, whose result is already in the response */
            continue;
        if (*times > 1)
            e = api_error(o, E_INVALID_REQUEST, "Duplicate topic name.");
        else
            e = grow_topic(tip, requested, s, o);
        *times = 0;
        s->manual = (struct manual_assignment){0};
        if (e.err)
            o->cost++;
        struct CreatePartitionsResponse_CreatePartitionsTopicResult *result =
            &resp->results.v[resp->results.n++];

        result->name = requested->name;
        api_error_set(e, &result->error_code, &result->error_message);
        if (req->validate_only) /* no partitions are placed or written */
            s->new_partitions.end = s->new_partitions.next;
    }
    resp->throttle_time_ms = mutations_delay_ms(o);
    if (req->validate_only)
        o->records.n = 0;
}
