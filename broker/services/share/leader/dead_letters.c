#include "broker/services/share/leader/dead_letters.h"
#include "base/call.h"
#include "base/fairness/turns.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "broker/data/replica/records.h"
#include "broker/peer/sender.h"
#include "broker/security/authorize.h"
#include "broker/security/quotas.h"
#include "broker/services/share/leader/dead_letter_batch.h"
#include "config/rows.h"
#include "config/topic_config.h"
#include "metadata/features.h"
#include "metadata/topic_name.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/Produce.h"

enum {
    /* How long a write waits for records from the bucket, since other letters may wait meanwhile. The
     * download goes on for the next attempt. */
    BUCKET_WAIT_MS = 900,
    WRITES_MAX = 8,       /* the writes that one loop runs at a time */
    USER_WRITES_MAX = 6,  /* one user's part of these, so that some are left for others */
    READ_BYTES = 1 << 20, /* how much of the log one write reads, to copy records */
    MEMORY_PART = 128,    /* a letter may take 1/128 of the node's memory */
    TIMEOUT_MS = 5000,
    THROTTLE_MS = 1000, /* until a source that is over its quota looks again */
    REPORT_AFTER_S = 3, /* the election of a leader or the creation of a topic takes less */
    QUIET_S = 60,       /* between the log lines of one source */
    GROUP_SHOWN_MAX = 200,
};

struct dead_letters {
    struct serving_loop *owner;
    struct sender sender;
    struct turns queue; /* sources that wait for their turn */
    struct timer turn;
    int writes;
    int64_t quiet_until_ns;
    struct msg *stop_call; /* returned when the last write has ended */
};

/* One attempt to write a batch of dead letters for one source. */
struct letter_write {
    struct dead_letters *all;
    struct dead_letter_source *source; /* NULL if the source was detached meanwhile */
    struct send_item item;
    struct arena arena;
    struct dead_letter_batch batch;
    struct slice topic;    /* the dead-letter topic */
    struct slice named_by; /* the user who has configured that topic for the group; null if unknown */
    struct partition_id to;
    int32_t leader;                 /* of the partition `to` */
    struct record_reader originals; /* reads the records whose keys and values are copied */
    /* The write's request, a Produce or a CreateTopics, and the broker that gets it. */
    int32_t broker;
    int16_t api_key;
    const void *in;
};

struct slice dead_letter_topic(struct settings group)
{
    if (image_feature(group.image, FEATURE_SHARE) < SHARE_VERSION_DEAD_LETTERS)
        return SLICE("");
    return setting_str(group, G_errors_deadletterqueue_topic_name);
}

/* Returns the current settings of `resource`, which is the write's topic or its group. */
static struct settings settings_in_force(const struct letter_write *w, struct slice resource)
{
    return settings_of(w->all->owner->config, w->all->owner->image, resource);
}

/* ---- the end of a write ---- */

static void schedule_turn(struct dead_letters *all)
{
    if (all->writes < WRITES_MAX && !turns_empty(&all->queue))
        timer_set(all->owner->loop, &all->turn, loop_now(all->owner->loop));
}

static void write_free(struct letter_write *w)
{
    struct dead_letters *all = w->all;

    if (w->source)
        w->source->write = NULL;
    sender_remove(&w->item);
    bytes_drop(&w->batch.bytes);
    arena_drop(&w->arena);
    heap_free(all->owner->node->heap, w);
    if (--all->writes == 0 && all->stop_call)
        loop_return(all->stop_call);
    schedule_turn(all);
}

/* Frees the write if its source is gone, and then returns true. Each step that follows a wait begins with
 * this. */
static bool free_if_detached(struct letter_write *w)
{
    if (w->source)
        return false;
    write_free(w);
    return true;
}

/* Allows a log line every minute for a source, and every second for a loop. */
static bool take_log_turn(struct dead_letter_source *s)
{
    int64_t now = loop_now(s->all->owner->loop);

    if (now < s->quiet_until_ns || now < s->all->quiet_until_ns)
        return false;
    s->quiet_until_ns = now + QUIET_S * NS_PER_S;
    s->all->quiet_until_ns = now + NS_PER_S;
    return true;
}

/* Ends a failed write. The source tries again after a back-off. Short failures are usual, so the error and
 * `why` are reported only once the source has failed for REPORT_AFTER_S. */
static void fail_write(struct letter_write *w, enum err err, const char *why)
{
    const struct serving_loop *owner = w->all->owner;
    const struct dead_letter_batch *b = &w->batch;
    struct dead_letter_source *s = w->source;

    if (s->backoff.failures == 0)
        s->failing_since_ns = loop_now(owner->loop);
    if (loop_now(owner->loop) - s->failing_since_ns >= REPORT_AFTER_S * NS_PER_S)
        s->err = err;
    if (s->err && take_log_turn(s))
        TRACE(owner->node->io, dead_letters_wait, STR_HEAD(b->group_id, GROUP_SHOWN_MAX),
              (long long)b->ranges[0].first_offset, STR(b->topic), b->partition, STR(w->topic), why);
    backoff_wait(&s->backoff, owner->loop);
    s->attempted(s);
    write_free(w);
}

/* Ends a write, and archives its records. `written` is false if the records need no letters after all. */
static void finish_write(struct letter_write *w, bool written)
{
    const struct dead_letter_batch *b = &w->batch;
    struct dead_letter_source *s = w->source;

    if (b->why_not_copied && take_log_turn(s))
        TRACE(w->all->owner->node->io, dead_letter_not_copied, STR_HEAD(b->group_id, GROUP_SHOWN_MAX),
              (long long)b->not_copied_offset, STR(b->topic), b->partition, b->why_not_copied);
    s->err = E_OK;
    backoff_reset(&s->backoff);
    for (int i = 0; i < b->ranges_n; i++)
        in_flight_end_archiving(s->in_flight, b->ranges[i].first_offset, b->ranges[i].last_offset + 1,
                                written);
    if (b->ranges_n > 0) {
        turns_add(&w->all->queue, s->client->user, &s->link); /* there may be more */
        s->attempted(s);
    }
    write_free(w);
}

/* ---- requests ---- */

static void queue_request(struct letter_write *w, int32_t broker, int16_t api_key, const void *in)
{
    w->broker = broker;
    w->api_key = api_key;
    w->in = in;
    sender_queue(&w->item);
}

static bool topic_validates_schemas(const struct letter_write *w)
{
    const struct settings topic = settings_in_force(w, w->topic);

    return setting_bool(topic, T_confluent_key_schema_validation) ||
           setting_bool(topic, T_confluent_value_schema_validation);
}

/* Returns what an operator can do about a failed Produce, for the log line. */
static const char *produce_advice(const struct letter_write *w, enum err err)
{
    switch (err) {
    case E_TOPIC_AUTHORIZATION_FAILED:
        return "Allow the brokers' user to write to that topic";
    case E_MESSAGE_TOO_LARGE:
    case E_RECORD_LIST_TOO_LARGE:
        return "Raise max.message.bytes and segment.bytes of that topic";
    case E_KAFKA_STORAGE_ERROR:
        return "Its disk may only be full; see `weir status`";
    case E_INVALID_RECORD:
        if (topic_validates_schemas(w))
            return "A dead letter may have no schema, so turn off confluent.key.schema.validation and "
                   "confluent.value.schema.validation for that topic";
        return "A dead letter may have no key, so that topic needs cleanup.policy=delete";
    default:
        return "See `weir status`";
    }
}

static void on_produced(struct letter_write *w, const struct node_call *call)
{
    const struct ProduceResponse *out = call->out;
    enum err err = call->err ? call->err : E_UNKNOWN_SERVER_ERROR;

    if (!call->err && out->responses.n == 1 && out->responses.v[0].partition_responses.n == 1)
        err = err_of_wire(out->responses.v[0].partition_responses.v[0].error_code);
    if (err)
        fail_write(w, err, arena_printf(&w->arena, "%s. %s", err_text(err), produce_advice(w, err)));
    else
        finish_write(w, true);
}

/* Charges `bytes` to the producer_byte_rate of the group's latest client. Returns how long the source must
 * wait, in ms. */
static int32_t use_produce_quota(const struct dead_letter_source *s, size_t bytes)
{
    const struct serving_loop *owner = s->all->owner;

    if (!s->client->quota.user.p)
        return 0;
    return quotas_use(owner->node->quotas, owner->image, &s->client->quota, QUOTA_PRODUCE, (double)bytes,
                      QUOTA_COUNT, loop_now(owner->loop));
}

static void produce_letters(struct letter_write *w)
{
    struct ProduceRequest *in = proto_new(&ProduceRequest_type, &w->arena, 1);
    struct ProduceRequest_TopicProduceData *topic =
        PROTO_ARRAY_NEW(&w->arena, ProduceRequest_TopicProduceData, in->topic_data, 1);

    in->acks = -1;
    in->timeout_ms = TIMEOUT_MS;
    topic->name = w->topic;
    topic->topic_id = w->to.topic_id;
    PROTO_ARRAY_NEW(&w->arena, ProduceRequest_PartitionProduceData, topic->partition_data, 1);
    topic->partition_data.v[0].index = w->to.index;
    topic->partition_data.v[0].records = bytes_slice(&w->batch.bytes);
    (void)use_produce_quota(w->source, w->batch.bytes.len);
    queue_request(w, w->leader, API_Produce, in);
}

/* Ends the write as a failed one, even if the topic was created. The next attempt then finds the topic. */
static void on_creation_ended(struct letter_write *w, const struct node_call *call)
{
    const struct CreateTopicsResponse *out = call->out;
    const char *why = "it has just been created";
    enum err err = call->err;

    if (!err && out->topics.n == 1)
        err = err_of_wire(out->topics.v[0].error_code);
    if (err)
        why = arena_printf(
            &w->arena, "its creation failed (%s). Create it with errors.deadletterqueue.group.enable=true",
            err_text(err));
    fail_write(w, E_UNKNOWN_TOPIC_OR_PARTITION, why);
}

static void create_topic(struct letter_write *w)
{
    struct CreateTopicsRequest *in = proto_new(&CreateTopicsRequest_type, &w->arena, 1);
    struct CreateTopicsRequest_CreatableTopic *topic =
        PROTO_ARRAY_NEW(&w->arena, CreateTopicsRequest_CreatableTopic, in->topics, 1);

    in->timeout_ms = TIMEOUT_MS;
    topic->name = w->topic;
    topic->num_partitions = topic->replication_factor = -1;
    PROTO_ARRAY_NEW(&w->arena, CreateTopicsRequest_CreatableTopicConfig, topic->configs, 2);
    topic->configs.v[0].name = SLICE("errors.deadletterqueue.group.enable");
    topic->configs.v[0].value = SLICE("true");
    topic->configs.v[1].name = SLICE("message.timestamp.type");
    topic->configs.v[1].value = SLICE("CreateTime");
    queue_request(w, w->all->owner->node->id, API_CreateTopics, in);
}

static int32_t find_broker(struct send_item *item)
{
    return container_of(item, struct letter_write, item)->broker;
}

/* Sends one write's request. The topic is created with the rights of the user who has named it, if that user
 * is known. Letters are produced with the broker's rights. */
static void send_request(struct send_queue *q)
{
    struct letter_write *w = container_of(sender_take(q), struct letter_write, item);
    struct send_request *r = sender_new_request(q);

    r->state = w;
    r->call = (struct node_call){.api_key = w->api_key,
                                 .as_user = w->api_key == API_CreateTopics ? w->named_by : SLICE_NULL,
                                 .as_broker = w->api_key != API_CreateTopics || !w->named_by.p,
                                 .in = w->in};
    sender_send(r);
}

static void on_response(struct send_request *r)
{
    struct letter_write *w = r->state;

    if (free_if_detached(w))
        return;
    if (w->api_key == API_Produce)
        on_produced(w, &r->call);
    else
        on_creation_ended(w, &r->call);
}

static void on_stopped(struct send_item *item, enum err why)
{
    write_free(container_of(item, struct letter_write, item));
}

/* A write keeps its broker, and isn't retried: after a failure, its source checks the topic and the rights
 * again. */
static const struct sender_kind LETTERS = {.purpose = "dead-letters",
                                           .weight_max = WRITES_MAX,
                                           .find_broker = find_broker,
                                           .send = send_request,
                                           .responded = on_response,
                                           .failed = on_stopped};

/* ---- copying the records ---- */

static void fail_read(struct letter_write *w, enum err err)
{
    fail_write(w, err,
               arena_printf(&w->arena, "the record can't be read (%s). See `weir status`", err_text(err)));
}

static void build_in_pool(struct record_reader *originals, struct slice batches, struct codec_cache *codecs)
{
    dead_letter_batch_build(&container_of(originals, struct letter_write, originals)->batch, batches, codecs);
}

static void on_built(struct record_reader *originals)
{
    struct letter_write *w = container_of(originals, struct letter_write, originals);

    log_range_drop(&originals->range);
    if (free_if_detached(w))
        return;
    if (originals->err)
        fail_read(w, originals->err);
    else
        produce_letters(w);
}

/* Finds the given-up records in their partition, and has the thread pool copy them into letters. If the
 * search has to wait, the reader calls this function again. Records that the log no longer has get letters
 * with only the headers. */
static void read_originals(struct record_reader *originals)
{
    struct letter_write *w = container_of(originals, struct letter_write, originals);
    struct dead_letter_batch *b = &w->batch;
    struct log_limits limits = {.max_bytes = READ_BYTES, .min_one = true, .checks_header = true};
    struct partition *p = NULL;

    if (free_if_detached(w))
        return;
    enum err err = originals->err;
    if (!err)
        err = partition_find(w->all->owner->partitions, &w->source->id, &p);
    if (!err) {
        /* Read up to the log's end: a new leader's high watermark may still be below delivered records. */
        limits.up_to = partition_end(p);
        err = records_find(originals, p, b->ranges[0].first_offset, &limits);
    }
    const bool found_nothing = !err && !originals->range.file;
    if (err == E_OFFSET_OUT_OF_RANGE || found_nothing) {
        dead_letter_batch_build(b, SLICE(""), NULL);
        produce_letters(w);
    } else if (!err) {
        /* If the first batch has all the records, read no further ones. */
        if (b->ranges[b->ranges_n - 1].last_offset < originals->range.first_end)
            originals->range.len = originals->range.first_len;
        records_process(originals, p, build_in_pool, on_built);
    } else if (err != E_PENDING) {
        fail_read(w, err);
    }
}

/* ---- the beginning of a write ---- */

/* Chooses the partition of the dead-letter topic, builds the letters and sends them. The letters of partition
 * 7 go to partition 7 modulo the topic's number of partitions. */
static void write_to_topic(struct letter_write *w, const struct image_topic *topic)
{
    const struct serving_loop *owner = w->all->owner;
    const int32_t partitions = (int32_t)topic->partitions.count;
    const struct image_partition *ip =
        partitions > 0 ? image_partition(topic, w->batch.partition % partitions) : NULL;
    int64_t memory = io_memory_max(owner->node->io) / MEMORY_PART;
    struct log_config settings;

    if (!ip || ip->leader < 0) {
        fail_write(w, E_LEADER_NOT_AVAILABLE, "its partition has no leader. See `weir status`");
        return;
    }
    w->to = partition_id_of(topic, partition_index(ip));
    w->leader = ip->leader;
    topic_log_config(owner->config, owner->image, w->topic, &settings);
    w->batch.bytes_max = (size_t)min(settings.max_message_bytes, memory);
    if (setting_bool(settings_in_force(w, w->batch.group_id), G_errors_deadletterqueue_copy_record_enable)) {
        w->originals.deadline = loop_now(owner->loop) + BUCKET_WAIT_MS * NS_PER_MS;
        read_originals(&w->originals);
        return;
    }
    dead_letter_batch_build(&w->batch, SLICE_NULL, NULL);
    produce_letters(w);
}

/* Returns true if the user who has named the dead-letter topic may no longer write to it. */
static bool has_lost_write_permission(const struct letter_write *w)
{
    const struct serving_loop *owner = w->all->owner;
    const struct acl_question q = {.who = {.type = SLICE("User"), .name = w->named_by},
                                   .operation = OP_WRITE,
                                   .type = RES_TOPIC,
                                   .name = w->topic};

    return owner->node->authorizer && w->named_by.p &&
           !authorizer_allows(owner->node->authorizer, owner->image, &q);
}

/* Checks that the dead-letter topic may be used, and then writes to it, or creates it. The broker writes with
 * its own permissions, so these rules keep a group from writing to any topic that it likes. */
static void check_topic_and_write(struct letter_write *w)
{
    const struct serving_loop *owner = w->all->owner;
    const struct image_topic *topic = image_topic_by_name(owner->image, w->topic);
    struct slice prefix = SLICE(config_str(owner->config, C_errors_deadletterqueue_topic_name_prefix));

    if (!topic_name_ok(w->topic) || !slice_eq(slice_head(w->topic, prefix.len), prefix))
        fail_write(w, E_INVALID_TOPIC_EXCEPTION,
                   arena_printf(&w->arena,
                                "set the group's errors.deadletterqueue.topic.name to a valid name "
                                "that begins with \"%.*s\"",
                                STR(prefix)));
    else if (has_lost_write_permission(w))
        fail_write(w, E_TOPIC_AUTHORIZATION_FAILED,
                   "the user who has named that topic may no longer write to it. Allow that, or set "
                   "the group's errors.deadletterqueue.topic.name again as another user");
    else if (!topic && config_bool(owner->config, C_errors_deadletterqueue_auto_create_topics_enable))
        create_topic(w);
    else if (!topic)
        fail_write(w, E_UNKNOWN_TOPIC_OR_PARTITION,
                   "create that topic with errors.deadletterqueue.group.enable=true");
    else if (!setting_bool(settings_in_force(w, w->topic), T_errors_deadletterqueue_group_enable))
        fail_write(w, E_INVALID_CONFIG, "set errors.deadletterqueue.group.enable=true for that topic");
    else
        write_to_topic(w, topic);
}

static void collect_ranges(struct dead_letter_batch *b, const struct in_flight *f)
{
    const struct record_range *r = NULL;

    while (b->ranges_n < DEAD_RANGES_MAX && (r = in_flight_next_dead_letters(f, r)))
        b->ranges[b->ranges_n++] =
            (struct dead_range){r->first, r->end - 1, r->delivery_count, r->is_rejected};
}

/* Begins a write for the source's first records that need dead letters. */
static void begin_write(struct dead_letter_source *s)
{
    const struct serving_loop *owner = s->all->owner;
    const struct image_topic *from = image_topic_by_id(owner->image, s->id.topic_id);
    struct letter_write *w = heap_alloc(owner->node->heap, sizeof(*w));

    s->write = w;
    s->all->writes++;
    w->all = s->all;
    w->source = s;
    w->originals = (struct record_reader){.owner = s->all->owner,
                                          .resume = read_originals,
                                          .user = s->client->user,
                                          .has_others_waiting = true,
                                          .decompresses = true};
    sender_add(&s->all->sender, &w->item, s->client->user, SEND_NO_TIMEOUT);
    arena_init(&w->arena, owner->node->heap, SIZE_MAX);
    bytes_init(&w->batch.bytes, owner->node->heap);
    w->topic =
        arena_copy(&w->arena, dead_letter_topic(settings_of(owner->config, owner->image, s->group_id)));
    if (from)
        collect_ranges(&w->batch, s->in_flight);
    const bool has_records = from && w->batch.ranges_n > 0;
    /* Records of the dead-letter topic itself get no letters, which would come back to the group without
     * end. */
    if (!has_records || w->topic.len == 0 || slice_eq(w->topic, from->name)) {
        finish_write(w, false);
        return;
    }
    w->named_by = arena_copy(
        &w->arena, image_config_owner(owner->image, CONFIG_GROUP, s->group_id,
                                      SLICE(config_row(G_errors_deadletterqueue_topic_name)->name)));
    w->batch.group_id = arena_copy(&w->arena, s->group_id);
    w->batch.topic = arena_copy(&w->arena, from->name);
    w->batch.partition = s->id.index;
    w->batch.timestamp = io_wall_ms(owner->node->io);
    check_topic_and_write(w);
}

static bool may_begin_write(uint64_t user, void *sender)
{
    return sender_count_items(sender, user) < USER_WRITES_MAX;
}

/* Begins the write of the source whose turn it is. A source whose client is over its quota queues up again
 * after THROTTLE_MS. */
static void on_turn(struct timer *timer)
{
    struct dead_letters *all = container_of(timer, struct dead_letters, turn);
    struct list *turn = turns_take_if(&all->queue, may_begin_write, &all->sender);

    if (!turn)
        return;
    struct dead_letter_source *s = container_of(turn, struct dead_letter_source, link);
    if (use_produce_quota(s, 0) > 0)
        timer_set(all->owner->loop, &s->backoff.timer, loop_now(all->owner->loop) + THROTTLE_MS * NS_PER_MS);
    else
        begin_write(s);
    schedule_turn(all);
}

/* ---- sources ---- */

void dead_letters_wake(struct dead_letter_source *s)
{
    if (s->write || backoff_is_waiting(&s->backoff) || !list_empty(&s->link))
        return;
    turns_add(&s->all->queue, s->client->user, &s->link);
    schedule_turn(s->all);
}

static void on_backoff_ended(struct timer *timer)
{
    dead_letters_wake(container_of(timer, struct dead_letter_source, backoff.timer));
}

void dead_letters_attach(struct dead_letters *all, struct dead_letter_source *s)
{
    s->all = all;
    list_init(&s->link);
    backoff_init(&s->backoff, on_backoff_ended);
    s->backoff.max_ms = BACKOFF_BACKGROUND_MAX_MS;
}

void dead_letters_detach(struct dead_letter_source *s)
{
    list_remove(&s->link);
    backoff_reset(&s->backoff);
    if (s->write)
        s->write->source = NULL;
    s->write = NULL;
}

/* ---- start and stop ---- */

struct dead_letters *dead_letters_new(struct serving_loop *owner)
{
    struct dead_letters *all = heap_alloc(owner->node->heap, sizeof(*all));

    all->owner = owner;
    all->turn.fire = on_turn;
    list_init(&all->turn.link);
    sender_init(&all->sender, owner->net, &LETTERS);
    turns_init(&all->queue, owner->node->heap);
    return all;
}

void dead_letters_stop(struct dead_letters *all, struct msg *call)
{
    struct call_group *g = call_group_new(all->owner->node->heap, all->owner->loop, call);

    timer_stop(&all->turn);
    if (all->writes > 0)
        all->stop_call = call_group_add(g, NULL);
    sender_stop(&all->sender, call_group_add(g, NULL));
    call_group_close(g);
}

void dead_letters_drop(struct dead_letters *all)
{
    sender_drop(&all->sender);
    turns_drop(&all->queue);
    heap_free(all->owner->node->heap, all);
}
