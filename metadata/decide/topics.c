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

/* The new partitions of one topic that must still be written: next … end - 1. */
struct new_partitions {
    struct uuid topic;
    struct slice owner;
    int next;
    int end;
    int factor;
    int first;                /* the index of the first one */
    struct placer *placer;    /* chooses their replicas, unless manual is set */
    const struct ids *manual; /* the replicas that the request names, from `first` on */
    bool kept;                /* `placer` is in memory that lasts for all steps */
};

/* Writes new partitions until the step ends. Returns true when all are written. A topic's first partition is
 * in the same batch as the topic. */
static bool write_partitions(const struct image *tip, struct new_partitions *s, struct ctl_out *o)
{
    while (s->next < s->end) {
        struct ids replicas;

        if (s->next > 0 && ctl_pause(o)) {
            s->placer = s->manual || s->kept ? s->placer : placer_copy(s->placer, o->arena);
            s->kept = true;
            return false;
        }
        if (s->manual) {
            replicas = s->manual[s->next - s->first];
        } else {
            int32_t *v = arena_array(o->work, int32_t, s->factor);

            placer_next(s->placer, v);
            replicas = (struct ids){v, s->factor};
        }
        ASSERT(partition_emit(tip, o, s->topic, s->next, replicas, s->owner, s->next == 0));
        s->next++;
    }
    return true;
}

/* Replicas that a request names for the partitions of one topic, checked in steps; v == NULL: not begun. */
struct manual_assignment {
    struct ids *v; /* by index, from `first` on */
    int n;
    int first;
    int factor; /* replicas that each partition must have; -1: the first partition decides */
    int checked;
    struct api_error e;
};

static void manual_assignment_init(struct manual_assignment *h, struct ctl_out *o, int n, int first,
                                   int factor)
{
    *h = (struct manual_assignment){.n = n, .first = first, .factor = factor};
    h->v = arena_array(o->arena, *h->v, n + 1);
}

static struct api_error check_manual_partition(const struct image *tip, struct ctl_out *o,
                                               struct manual_assignment *h, int index, struct ids replicas)
{
    bool known = index >= 0 && index < h->n;
    struct api_error e;

    if (known && h->v[index].n)
        return api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                         "Found multiple manual partition assignments for partition %d", index);
    e = check_manual_assignment(tip, o, replicas, (struct ids){0}, h->factor);
    if (e.err)
        return e;
    h->factor = replicas.n;
    if (known)
        h->v[index] = replicas;
    each_value (replica, replicas)
        if (broker_is_active(tip, replica))
            return API_OK;
    return api_error(
        o, E_INVALID_REPLICA_ASSIGNMENT,
        "All brokers specified in the manual partition assignment for partition %d are fenced or "
        "in controlled shutdown.",
        h->first + index);
}

/* Continues to check a manual assignment. Returns true when all partitions are checked, or when h->e has an
 * error. */
static bool continue_manual_check(const struct image *tip, struct ctl_out *o, struct manual_assignment *h,
                                  struct ids (*of)(const void *topic, int i, int *index), const void *topic)
{
    for (; h->checked < h->n && !h->e.err; h->checked++) {
        struct ids replicas;
        int index;

        if (ctl_pause(o))
            return false;
        o->cost += h->checked % 8 == 0;
        replicas = of(topic, h->checked, &index);
        h->e = check_manual_partition(tip, o, h, index, replicas);
    }
    for (int i = 0; i < h->n && !h->e.err; i++)
        if (h->v[i].n == 0)
            h->e = api_error(o, E_INVALID_REPLICA_ASSIGNMENT,
                             "partitions should be a consecutive 0-based integer sequence");
    return true;
}

/* ---- CreateTopics ---- */

enum { TOPICS_COMPARED_PER_RECORD = 32 }; /* they take about as long */

static struct api_error check_letter_case(const struct image *tip, struct ctl_out *o, struct slice name)
{
    const struct image_broker *b = broker_that_ignores_case(tip);
    const struct image_topic *other = b ? topic_in_other_case(tip, name, -1, 0) : NULL;

    if (b)
        o->cost += (int)(tip->topics.count / TOPICS_COMPARED_PER_RECORD);
    return other ? api_error(o, E_INVALID_TOPIC_EXCEPTION,
                             "Topic '%.*s' collides with existing topic %.*s, because the disk of broker %d "
                             "ignores the case of names.",
                             QUOTED(name), QUOTED(other->name), b->reg.id)
                 : API_OK;
}

static struct api_error check_new_name(const struct image *tip, struct ctl_out *o, struct slice name)
{
    struct api_error e = check_topic_name(o, name);
    struct slice other;

    if (e.err)
        return e;
    if (image_topic_by_name(tip, name))
        return api_error(o, E_TOPIC_ALREADY_EXISTS, "Topic '%.*s' already exists.", QUOTED(name));
    other = image_name_collision(tip, name);
    if (other.p)
        return api_error(o, E_INVALID_TOPIC_EXCEPTION, "Topic '%.*s' collides with existing topic: %.*s",
                         QUOTED(name), QUOTED(other));
    return check_letter_case(tip, o, name);
}

/* The value of a new topic's setting and its source, for CreateTopics' response. Dynamic settings come before
 * static ones. */
static struct slice effective_config(const struct image *tip, struct ctl_out *o,
                                     const struct config_change *v, int n, const struct ctl_topic_config *row,
                                     int8_t *source)
{
    char id[16];
    struct slice value;

    for (int i = 0; i < n; i++)
        if (slice_eq(v[i].name, row->name) && v[i].value.p)
            return *source = 1, v[i].value; /* DYNAMIC_TOPIC_CONFIG */
    if (row->broker_name) {
        int len = snprintf(id, sizeof(id), "%d", o->rules->node_id);

        value = image_config(tip, CONFIG_BROKER, slice_of(id, (size_t)len), row->broker_name);
        if (value.p)
            return *source = 2, value; /* DYNAMIC_BROKER_CONFIG */
        value = image_config(tip, CONFIG_BROKER, SLICE(""), row->broker_name);
        if (value.p)
            return *source = 3, value; /* DYNAMIC_DEFAULT_BROKER_CONFIG */
    }
    *source = row->source;
    return row->value;
}

/* All settings of topics. A request lists them only once, because that takes far longer than creating a
 * topic. */
typedef VECTOR(struct ctl_topic_config) config_rows;

static void describe_configs(const struct image *tip, struct ctl_out *o, config_rows *rows,
                             const struct config_change *v, int n, new_topic_result *result)
{
    struct ctl_topic_config row;

    if (rows->n == 0)
        while (o->rules->topic_config(o->rules->arg, rows->n, &row))
            *vector_add(o->arena, rows) = row;
    PROTO_ARRAY_NEW(o->arena, CreateTopicsResponse_CreatableTopicConfigs, result->configs, rows->n);
    o->cost += rows->n / 2;
    for (int i = 0; i < rows->n; i++) {
        struct CreateTopicsResponse_CreatableTopicConfigs *c = &result->configs.v[i];

        row = rows->v[i];
        c->name = row.name;
        c->value = effective_config(tip, o, v, n, &row, &c->config_source);
        c->is_sensitive = row.sensitive;
        if (row.sensitive)
            c->value = SLICE_NULL;
        else if (c->config_source < 4) /* lent by the image or the request: the response may outlive both */
            c->value = arena_copy(o->arena, c->value);
    }
}

static struct ids new_topic_replicas(const void *topic, int i, int *index)
{
    const struct CreateTopicsRequest_CreatableReplicaAssignment *a =
        &((const new_topic *)topic)->assignments.v[i];

    *index = a->partition_index;
    return (struct ids){a->broker_ids.v, a->broker_ids.n};
}

static struct api_error plan_new_partitions(const struct image *tip, const new_topic *t, struct ctl_out *o,
                                            const struct manual_assignment *h, struct new_partitions *s)
{
    struct api_error e;

    *s = (struct new_partitions){.end = h->n, .factor = h->factor, .manual = h->v};
    if (t->assignments.n > 0 && t->replication_factor != -1)
        return api_error(
            o, E_INVALID_REQUEST,
            "A manual partition assignment was specified, but replication factor was not set to -1.");
    if (t->assignments.n > 0 && t->num_partitions != -1)
        return api_error(o, E_INVALID_REQUEST,
                         "A manual partition assignment was specified, but numPartitions was not set to -1.");
    if (t->assignments.n > 0)
        return h->e;
    if (t->replication_factor < -1 || t->replication_factor == 0)
        return api_error(o, E_INVALID_REPLICATION_FACTOR,
                         "Replication factor must be larger than 0, or -1 to use the default value.");
    if (t->num_partitions < -1 || t->num_partitions == 0)
        return api_error(o, E_INVALID_PARTITIONS,
                         "Number of partitions was set to an invalid non-positive value.");
    s->end = t->num_partitions == -1 ? o->rules->default_partitions : t->num_partitions;
    s->factor = t->replication_factor == -1 ? o->rules->default_replication_factor : t->replication_factor;
    e = placer_new(tip, o, s->factor, &s->placer);
    if (e.err)
        return api_error(o, e.err, "Unable to replicate the partition %d time(s): %.*s", s->factor,
                         QUOTED(e.text));
    return API_OK;
}

/* Copies a new topic's settings to v, which is large enough for all, and returns how many they are. If one is
 * named twice, the last counts. */
static int collect_topic_configs(const new_topic *t, struct ctl_out *o, struct config_change *v)
{
    struct map seen; /* name → its place in v */
    int n = 0;

    map_init(&seen, o->work->heap, ctl_random(o));
    each (config, t->configs) {
        struct config_change c = {config->name, config->value};
        struct config_change *at = map_get(&seen, c.name);

        if (!at)
            (void)map_put(&seen, c.name, at = &v[n++]);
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
    if (o->version >= 5)
        describe_configs(tip, o, rows, configs, n, result);
}

static int requested_partitions(const new_topic *t, const struct ctl_out *o)
{
    return t->assignments.n > 0      ? t->assignments.n
           : t->num_partitions == -1 ? o->rules->default_partitions
           : t->num_partitions > 0   ? t->num_partitions
                                     : 0;
}

static struct growth topic_growth(const struct image *tip, struct slice name, const struct new_partitions *s,
                                  const struct config_change *configs, int n)
{
    return (struct growth){.bytes = image_memory_for(tip, topics_amount(1, (size_t)s->end, s->owner)) +
                                    configs_growth(tip, s->owner, CONFIG_TOPIC, name, configs, n),
                           .is_new = true};
}

/* Writes the topic and its settings. `to` gets its partitions, the first of which must be written next. */
static struct api_error create_topic(const struct image *tip, const new_topic *t, struct ctl_out *o,
                                     config_rows *rows, const struct manual_assignment *h,
                                     struct new_partitions *to, new_topic_result *result)
{
    struct config_change *configs = arena_array(o->work, struct config_change, t->configs.n + 1);
    struct api_error e = check_new_name(tip, o, t->name);
    struct new_partitions s;
    int n = collect_topic_configs(t, o, configs);

    if (!e.err)
        e = check_new_configs(tip, t, o, configs, n);
    if (!e.err)
        e = plan_new_partitions(tip, t, o, h, &s);
    if (!e.err && !topic_is_internal(t->name)) { /* the nodes need these, whoever uses them first */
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

/* Does the request ask for more partitions than Kafka creates at once? */
static bool too_many_partitions(const struct CreateTopicsRequest *req, const struct ctl_out *o)
{
    int64_t sum = 0;

    each (topic, req->topics)
        sum += requested_partitions(topic, o);
    return sum > PARTITIONS_PER_REQUEST_MAX;
}

/* Estimates the size of a topic's records. */
static size_t estimate_record_bytes(const new_topic *t, const struct ctl_out *o)
{
    enum { RECORD = 64, REPLICA = 40 };
    const size_t record = RECORD + o->user.name.len;
    size_t sum = (size_t)requested_partitions(t, o) * record;
    int factor = t->replication_factor > 0 ? t->replication_factor : o->rules->default_replication_factor;

    each (config, t->configs)
        sum += record + t->name.len + config->name.len + config->value.len;
    each (assignment, t->assignments)
        sum += (size_t)assignment->broker_ids.n * REPLICA;
    if (t->assignments.n <= 0)
        sum += (size_t)requested_partitions(t, o) * (size_t)factor * REPLICA;
    return sum;
}

/* Does a single topic need more records, or more bytes, than a batch can hold? Then it needs a transaction,
 * so that nobody sees a part of it. */
static bool has_large_topic(const struct CreateTopicsRequest *req, const struct ctl_out *o)
{
    each (topic, req->topics)
        if (requested_partitions(topic, o) >= CTL_BATCH_MAX - topic->configs.n ||
            estimate_record_bytes(topic, o) > CTL_BATCH_BYTES)
            return true;
    return false;
}

/* The progress of a decision that handles one topic after the other. `names` counts how often the request
 * names each topic. The count becomes 0 when the topic's result is in the response. */
struct by_topic {
    struct mentions names;
    int counted;
    int at;
    bool excessive;
    int grown; /* partitions that are added */
    config_rows rows;
    struct manual_assignment manual;
    struct new_partitions new_partitions;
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
        o->cost += s->counted % 16 == 0;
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

    s->excessive = !o->is_restore && too_many_partitions(req, o); /* a topic may have grown in steps */
    if (req->validate_only)
        o->quota = NULL;
    else if (has_large_topic(req, o))
        o->together = "CreateTopics";
    PROTO_ARRAY_NEW(o->arena, CreateTopicsResponse_CreatableTopicResult, resp->topics, req->topics.n);
    resp->topics.n = 0;
    return s;
}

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

void decide_create_topics(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct CreateTopicsRequest *req = in;
    struct CreateTopicsResponse *resp = out;
    struct by_topic *s = o->state ? o->state : begin_create_topics(req, resp, o);

    if (!count_topic_mentions(s, create_topics_name_at, req, req->topics.n, o))
        return;
    while (write_partitions(tip, &s->new_partitions, o) && s->at < req->topics.n && !ctl_pause(o)) {
        const new_topic *t = &req->topics.v[s->at];
        int *times = mentions_find_count(&s->names, t->name);

        if (*times == 1 && !s->excessive && t->assignments.n > 0) {
            if (!s->manual.v)
                manual_assignment_init(&s->manual, o, t->assignments.n, 0, -1);
            if (!continue_manual_check(tip, o, &s->manual, new_topic_replicas, t))
                break;
        }
        if (*times > 0)
            create_topic_or_refuse(tip, req, s->at, *times, s, o, &resp->topics.v[resp->topics.n++]);
        s->at++;
        *times = 0;
        s->manual = (struct manual_assignment){0};
        if (req->validate_only)
            s->new_partitions.end = s->new_partitions.next;
    }
    resp->throttle_time_ms = mutations_delay_ms(o);
    if (req->validate_only)
        o->records.n = 0;
}

/* ---- CreatePartitions ---- */

typedef struct CreatePartitionsRequest_CreatePartitionsTopic grown;

static struct ids added_replicas(const void *topic, int i, int *index)
{
    const struct CreatePartitionsRequest_CreatePartitionsAssignment *a =
        &((const grown *)topic)->assignments.v[i];

    *index = i;
    return (struct ids){a->broker_ids.v, a->broker_ids.n};
}

/* Unlike Kafka, it leaves out the replicas that a move removes: the balancer may be at work at any time. */
static int replication_factor(const struct image_topic *t)
{
    const struct image_partition *p = image_partition(t, 0);

    return p->n_removing < p->n_replicas ? p->n_replicas - p->n_removing : p->n_replicas;
}

/* Checks the replicas that the request names. true: it is done, or the topic will be refused for another
 * reason. */
static bool check_added_replicas(const struct image *tip, const grown *g, struct by_topic *s,
                                 struct ctl_out *o)
{
    const struct image_topic *t = image_topic_by_name(tip, g->name);

    if (!t || t->partitions.count == 0 || g->assignments.n <= 0 || g->count <= 0 ||
        (int64_t)g->count - t->partitions.count != g->assignments.n ||
        g->assignments.n > PARTITIONS_PER_REQUEST_MAX)
        return true; /* grow_topic() refuses it */
    if (!s->manual.v)
        manual_assignment_init(&s->manual, o, g->assignments.n, (int)t->partitions.count,
                               replication_factor(t));
    return continue_manual_check(tip, o, &s->manual, added_replicas, g);
}

static struct api_error grow_topic(const struct image *tip, const grown *g, struct by_topic *all,
                                   struct ctl_out *o)
{
    const struct image_topic *t = image_topic_by_name(tip, g->name);
    struct api_error e;
    struct new_partitions s;
    int count;

    if (!t || t->partitions.count == 0) /* it has no replication factor to continue with */
        return api_error_plain(E_UNKNOWN_TOPIC_OR_PARTITION);
    count = (int)t->partitions.count;
    if (g->count == count)
        return api_error(o, E_INVALID_PARTITIONS, "Topic already has %d partition(s).", count);
    if (g->count < count)
        return api_error(o, E_INVALID_PARTITIONS,
                         "The topic %.*s currently has %d partition(s); %d would not be an increase.",
                         QUOTED(g->name), count, g->count);
    if (g->count > topic_partitions_max(g->name))
        return api_error(o, E_INVALID_PARTITIONS,
                         "A topic with such a long name can have at most %d partitions.",
                         topic_partitions_max(g->name));
    if (g->count - count > PARTITIONS_PER_REQUEST_MAX - all->grown)
        return api_error(o, E_POLICY_VIOLATION,
                         "One request may add at most %d partitions. Add them in several requests.",
                         PARTITIONS_PER_REQUEST_MAX);
    if (g->assignments.n >= 0 && g->assignments.n != g->count - count)
        return api_error(
            o, E_INVALID_REPLICA_ASSIGNMENT,
            "Attempted to add %d additional partition(s), but only %d assignment(s) were specified.",
            g->count - count, g->assignments.n);
    s = (struct new_partitions){.topic = t->id,
                                .owner = o->user.name,
                                .first = count,
                                .next = count,
                                .end = g->count,
                                .factor = replication_factor(t),
                                .manual = all->manual.v};
    e = g->assignments.n >= 0 ? all->manual.e : placer_new(tip, o, s.factor, &s.placer);
    if (!e.err)
        e = reserve_memory(tip, o,
                           (struct growth){.bytes = image_memory_for(
                                               tip, topics_amount(0, (size_t)(g->count - count), s.owner)),
                                           .is_new = true});
    if (!e.err)
        e = spend_mutations(o, GROW_STRICT_SINCE, g->count - count);
    if (e.err)
        return e;
    all->grown += g->count - count;
    all->new_partitions = s;
    return API_OK;
}

static struct slice create_partitions_name_at(const void *req, int i)
{
    return ((const struct CreatePartitionsRequest *)req)->topics.v[i].name;
}

static struct by_topic *begin_create_partitions(const struct CreatePartitionsRequest *req,
                                                struct CreatePartitionsResponse *resp, struct ctl_out *o)
{
    struct by_topic *s = by_topic_new(o, req->topics.n);

    PROTO_ARRAY_NEW(o->arena, CreatePartitionsResponse_CreatePartitionsTopicResult, resp->results,
                    req->topics.n);
    resp->results.n = 0;
    return s;
}

/* Does a single topic get more partitions than a batch can hold? */
static bool has_large_growth(const struct image *tip, const struct CreatePartitionsRequest *req)
{
    each (g, req->topics) {
        const struct image_topic *t = g->count > CTL_BATCH_MAX ? image_topic_by_name(tip, g->name) : NULL;

        if (t && g->count - (int64_t)t->partitions.count > CTL_BATCH_MAX)
            return true;
    }
    return false;
}

void decide_create_partitions(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct CreatePartitionsRequest *req = in;
    struct CreatePartitionsResponse *resp = out;
    struct by_topic *s = o->state;

    if (!s) {
        s = begin_create_partitions(req, resp, o);
        if (req->validate_only)
            o->quota = NULL;
        else if (has_large_growth(tip, req))
            o->together = "CreatePartitions";
    }
    if (!count_topic_mentions(s, create_partitions_name_at, req, req->topics.n, o))
        return;
    while (write_partitions(tip, &s->new_partitions, o) && s->at < req->topics.n && !ctl_pause(o)) {
        const grown *g = &req->topics.v[s->at];
        int *times = mentions_find_count(&s->names, g->name);
        struct CreatePartitionsResponse_CreatePartitionsTopicResult *result;
        struct api_error e;

        if (*times == 1 && !check_added_replicas(tip, g, s, o))
            break;
        s->at++;
        if (*times == 0)
            continue;
        e = *times > 1 ? api_error(o, E_INVALID_REQUEST, "Duplicate topic name.") : grow_topic(tip, g, s, o);
        *times = 0;
        s->manual = (struct manual_assignment){0};
        o->cost += e.err != E_OK;
        result = &resp->results.v[resp->results.n++];
        result->name = g->name;
        api_error_set(e, &result->error_code, &result->error_message);
        if (req->validate_only)
            s->new_partitions.end = s->new_partitions.next;
    }
    resp->throttle_time_ms = mutations_delay_ms(o);
    if (req->validate_only)
        o->records.n = 0;
}
