/* The calls of sql/common/cluster.h that use librdkafka's admin requests: for topics, and for the members of
 * groups. */
#include "tools/console/program/sql_cluster.h"

enum {
    SLICE_MS = 100,
    BACK_OFF_MS = 50,
    DELETION_CHECKS = 100,
    GROUP_TIMEOUT_MS = 3000,
    CREATION_TIMEOUT_MS = 5000,
    QUOTA_BACK_OFF_MS = 500
};

/* One admin request. librdkafka puts the response into the request's own queue. */
struct call {
    struct sql_cluster *cluster;
    const char *action, *name; /* for errors */
    rd_kafka_queue_t *queue;
    rd_kafka_event_t *response;
    rd_kafka_resp_err_t err; /* the error for the topic that the request creates or deletes */
};

/* Creates a client that owns `conf`. If that fails, frees `conf` and returns NULL. */
static rd_kafka_t *create_consumer(rd_kafka_conf_t *conf, struct sql_error *e)
{
    char why[512];
    rd_kafka_t *consumer = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof(why));

    if (!consumer) {
        rd_kafka_conf_destroy(conf);
        sql_fail(e, "a client can't start: %s", why);
    }
    return consumer;
}

static struct call begin_call(struct sql_cluster *c, const char *action, const char *name)
{
    return (struct call){c, action, name, .queue = rd_kafka_queue_new(c->console->rk)};
}

static bool check_code(const struct call *call, rd_kafka_resp_err_t err, const char *text,
                       struct sql_error *e)
{
    return !err || sql_fail_request(call->cluster, e, call->action, call->name, err, text);
}

/* Waits for the response or an interruption. No deadline is needed, because librdkafka also sends an event if
 * the request times out. */
static bool await_response(struct call *call, struct sql_error *e)
{
    while (!call->response) {
        call->response = rd_kafka_queue_poll(call->queue, SLICE_MS);
        if (!call->response && sql_cluster_is_interrupted(call->cluster))
            return sql_fail_interrupted(e);
    }
    return check_code(call, rd_kafka_event_error(call->response), NULL, e);
}

/* Waits for the response even after an interruption, because a client that is about to be destroyed must be
 * idle. The caller gives such a request a short timeout. */
static void await_response_regardless(struct call *call)
{
    while (!call->response)
        call->response = rd_kafka_queue_poll(call->queue, SLICE_MS);
}

static void end_call(struct call *call)
{
    rd_kafka_event_destroy(call->response);
    rd_kafka_queue_destroy(call->queue);
}

/* ---- topics ---- */

/* Waits for the result of a call that creates or deletes a topic, and ends the call. The error `harmless`
 * says that the topic is already as wanted, and counts as success. */
static bool finish_change(struct call *call,
                          const rd_kafka_topic_result_t **(*get_results)(const rd_kafka_event_t *, size_t *),
                          rd_kafka_resp_err_t harmless, struct sql_error *e)
{
    bool ok = await_response(call, e);
    size_t n = 0;
    const rd_kafka_topic_result_t **results = ok ? get_results(call->response, &n) : NULL;

    call->err = n > 0 ? rd_kafka_topic_result_error(results[0]) : rd_kafka_event_error(call->response);
    if (n > 0 && call->err != harmless)
        ok = check_code(call, call->err, rd_kafka_topic_result_error_string(results[0]), e);
    end_call(call);
    return ok;
}

/* Sends CreateTopics through `client`, which is the console's client, or one whose requests are charged to
 * the payer. A payer's request is repeated while the payer's quota delays it, until the statement's
 * timeout. */
static bool request_topic(struct sql_cluster *c, rd_kafka_t *client, rd_kafka_NewTopic_t *request,
                          const char *name, struct sql_error *e)
{
    const int64_t began_us = console_now_us();
    rd_kafka_AdminOptions_t *options = rd_kafka_AdminOptions_new(client, RD_KAFKA_ADMIN_OP_CREATETOPICS);
    const bool is_payers = client != c->console->rk;
    struct call call;
    bool ok;

    if (is_payers)
        rd_kafka_AdminOptions_set_request_timeout(options, CREATION_TIMEOUT_MS, NULL, 0);
    do {
        call = (struct call){c, "create the topic", name, .queue = rd_kafka_queue_new(client)};
        rd_kafka_CreateTopics(client, &request, 1, options, call.queue);
        if (is_payers)
            await_response_regardless(&call);
        ok = finish_change(&call, rd_kafka_CreateTopics_result_topics, RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS,
                           e);
    } while (!ok && is_payers &&
             (call.err == RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED ||
              call.err == RD_KAFKA_RESP_ERR__TIMED_OUT) &&
             console_now_us() < began_us + c->timeout_us &&
             sql_cluster_sleep_until(c, sql_cluster_monotonic_ms(c) + QUOTA_BACK_OFF_MS));
    rd_kafka_AdminOptions_destroy(options);
    return ok;
}

static bool create_topic(struct sql_cluster *c, const struct sql_topic *topic,
                         const struct properties *settings, struct sql_error *e)
{
    char why[256];
    rd_kafka_NewTopic_t *request =
        rd_kafka_NewTopic_new(topic->name, topic->partitions, topic->replicas, why, sizeof(why));

    if (!request)
        return sql_fail(e, "can't create the topic %s: %s", topic->name, why);
    each (setting, *settings)
        rd_kafka_NewTopic_set_config(request, setting->name, setting->value);

    /* A topic that is created for a user counts against that user's quota, so the request needs a client
     * whose id names the user. */
    const bool has_payer = c->payer && !topic->is_shared;
    rd_kafka_t *own = has_payer ? create_consumer(sql_cluster_copy_payers_conf(c), e) : NULL;
    const bool ok = (own || !has_payer) && request_topic(c, own ?: c->console->rk, request, topic->name, e);

    if (own)
        rd_kafka_destroy(own);
    rd_kafka_NewTopic_destroy(request);
    return ok;
}

/* Looks for the topic first, so that a user whose topics exist needs no right to create them. */
bool sql_cluster_create_topic(struct sql_cluster *c, const struct sql_topic *topic,
                              const struct properties *settings, struct sql_error *e)
{
    int32_t partitions;

    for (int attempt = 0; sql_cluster_count_partitions(c, topic->name, &partitions, e); attempt++) {
        if (partitions > 0)
            return true;
        if (attempt > 0) /* the brokers learn of a new topic a little after the controller */
            sql_cluster_wait(c, BACK_OFF_MS);
        if (!create_topic(c, topic, settings, e))
            return false;
    }
    return false;
}

bool sql_cluster_delete_topic(struct sql_cluster *c, const char *topic, struct sql_error *e)
{
    rd_kafka_DeleteTopic_t *request = rd_kafka_DeleteTopic_new(topic);
    struct call call = begin_call(c, "delete the topic", topic);
    int32_t partitions = 1;

    rd_kafka_DeleteTopics(c->console->rk, &request, 1, NULL, call.queue);
    rd_kafka_DeleteTopic_destroy(request);

    bool ok =
        finish_change(&call, rd_kafka_DeleteTopics_result_topics, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART, e);

    /* The versions of DeleteTopics that librdkafka sends carry no message. */
    if (call.err == RD_KAFKA_RESP_ERR_POLICY_VIOLATION ||
        call.err == RD_KAFKA_RESP_ERR_TOPIC_DELETION_DISABLED)
        return sql_fail(
            e,
            "the cluster refuses to delete the topic %s. If it is protected, run `weir configs --alter "
            "--topic %s --add-config deletion.protection.enable=false`, and delete it again",
            topic, topic);

    /* Wait until the metadata lacks the topic, so that the next statement doesn't find it. The wait is
     * limited, because another client may create the topic again at once. */
    for (int i = 0; ok && partitions > 0 && i < DELETION_CHECKS; i++) {
        sql_cluster_wait(c, i > 0 ? BACK_OFF_MS : 0);
        ok = sql_cluster_count_partitions(c, topic, &partitions, e);
    }
    return ok;
}

static bool copy_settings(const struct call *call, struct arena *a, struct properties *out,
                          struct sql_error *e)
{
    size_t n;
    const rd_kafka_ConfigResource_t **topics = rd_kafka_DescribeConfigs_result_resources(call->response, &n);

    if (!check_code(call, n == 1 ? rd_kafka_ConfigResource_error(topics[0]) : RD_KAFKA_RESP_ERR__BAD_MSG,
                    NULL, e))
        return false;

    const rd_kafka_ConfigEntry_t **entries = rd_kafka_ConfigResource_configs(topics[0], &n);

    for (size_t i = 0; i < n; i++) {
        const char *name = rd_kafka_ConfigEntry_name(entries[i]);
        const char *value = rd_kafka_ConfigEntry_value(entries[i]);

        if (value)
            *vector_add(a, out) =
                (struct property){.name = arena_str(a, SLICE(name)), .value = arena_str(a, SLICE(value))};
    }
    return true;
}

bool sql_cluster_topic_settings(struct sql_cluster *c, const char *topic, struct arena *a,
                                struct properties *out, struct sql_error *e)
{
    rd_kafka_ConfigResource_t *request = rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic);

    *out = (struct properties){0};
    if (!request)
        return sql_fail(e, "the name of a topic can't be empty");

    struct call call = begin_call(c, "read the settings of the topic", topic);

    rd_kafka_DescribeConfigs(c->console->rk, &request, 1, NULL, call.queue);
    rd_kafka_ConfigResource_destroy(request);

    const bool ok = await_response(&call, e) && copy_settings(&call, a, out, e);

    end_call(&call);
    return ok;
}

/* ---- groups ---- */

static bool copy_members(const struct call *call, struct arena *a, struct sql_members *out,
                         struct sql_error *e)
{
    size_t n;
    const rd_kafka_ConsumerGroupDescription_t **groups =
        rd_kafka_DescribeConsumerGroups_result_groups(call->response, &n);

    if (!check_code(call,
                    n == 1 ? rd_kafka_error_code(rd_kafka_ConsumerGroupDescription_error(groups[0]))
                           : RD_KAFKA_RESP_ERR__BAD_MSG,
                    NULL, e))
        return false;
    for (size_t i = 0; i < rd_kafka_ConsumerGroupDescription_member_count(groups[0]); i++) {
        const char *name =
            rd_kafka_MemberDescription_client_id(rd_kafka_ConsumerGroupDescription_member(groups[0], i));

        if (name)
            *vector_add(a, out) = arena_str(a, SLICE(name));
    }
    return true;
}

void sql_close_group_client(struct sql_cluster *c)
{
    if (c->group_client)
        rd_kafka_destroy(c->group_client);
    c->group_client = NULL;
}

/* librdkafka 2.0 goes on asking a broker that is no longer the group's coordinator. So this request has a
 * client of its own, which is replaced after an error. */
static bool describe_group(struct sql_cluster *c, const char *group, struct arena *a, struct sql_members *out,
                           struct sql_error *e)
{
    if (!c->group_client)
        c->group_client = create_consumer(sql_cluster_copy_conf(c), e);
    if (!c->group_client)
        return false;

    rd_kafka_AdminOptions_t *options =
        rd_kafka_AdminOptions_new(c->group_client, RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS);
    struct call call = {c, "describe the group", group, .queue = rd_kafka_queue_new(c->group_client)};

    rd_kafka_AdminOptions_set_request_timeout(options, GROUP_TIMEOUT_MS, NULL, 0);
    rd_kafka_DescribeConsumerGroups(c->group_client, &group, 1, options, call.queue);
    rd_kafka_AdminOptions_destroy(options);
    await_response_regardless(&call);

    const bool ok =
        check_code(&call, rd_kafka_event_error(call.response), NULL, e) && copy_members(&call, a, out, e);

    end_call(&call);
    if (!ok)
        sql_close_group_client(c);
    return ok;
}

bool sql_group_list_members(struct sql_cluster *c, const char *group, struct arena *a,
                            struct sql_members *out, struct sql_error *e)
{
    /* A client from an earlier call may know an old coordinator, so a new client gets a second try. */
    const bool may_be_stale = c->group_client != NULL;

    *out = (struct sql_members){0};
    return describe_group(c, group, a, out, e) ||
           (may_be_stale && e->retriable && describe_group(c, group, a, out, e));
}

struct sql_membership {
    struct sql_cluster *cluster;
    const char *group;
    rd_kafka_t *consumer;
};

/* Accepts no partitions. The member joins the group only so that others can see it, and reads nothing. */
static void on_rebalance(rd_kafka_t *consumer, rd_kafka_resp_err_t err,
                         rd_kafka_topic_partition_list_t *partitions, void *opaque)
{
    rd_kafka_topic_partition_list_t *none = rd_kafka_topic_partition_list_new(0);

    rd_kafka_assign(consumer, err == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS ? none : NULL);
    rd_kafka_topic_partition_list_destroy(none);
}

struct sql_membership *sql_group_join(struct sql_cluster *c, const char *group, const char *topic,
                                      const char *name, struct sql_error *e)
{
    rd_kafka_conf_t *conf = sql_cluster_copy_conf(c);

    sql_conf_set(conf, "group.id", group);
    sql_conf_set(conf, "group.instance.id", NULL);
    sql_conf_set(conf, "client.id", name);
    sql_conf_set(conf, "partition.assignment.strategy", "range");
    sql_conf_set(conf, "enable.auto.commit", "false");
    sql_conf_set(conf, "session.timeout.ms", "6000"); /* the least that brokers allow by default */
    sql_conf_set(conf, "heartbeat.interval.ms", "1000");
    rd_kafka_conf_set_rebalance_cb(conf, on_rebalance);

    rd_kafka_t *consumer = create_consumer(conf, e);

    if (!consumer)
        return NULL;

    struct sql_membership *m = heap_alloc(c->console->heap, sizeof(*m));
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);

    *m = (struct sql_membership){c, group, consumer};
    rd_kafka_poll_set_consumer(consumer);
    rd_kafka_topic_partition_list_add(topics, topic, RD_KAFKA_PARTITION_UA);
    rd_kafka_subscribe(consumer, topics);
    rd_kafka_topic_partition_list_destroy(topics);
    return m;
}

bool sql_group_stay(struct sql_membership *m, struct sql_error *e)
{
    bool ok = true;

    for (rd_kafka_message_t *event; (event = rd_kafka_consumer_poll(m->consumer, 0));
         rd_kafka_message_destroy(event))
        /* Negative codes are librdkafka's own errors, from which it recovers unless they are fatal. */
        if (event->err > 0 || event->err == RD_KAFKA_RESP_ERR__FATAL)
            ok = sql_fail_request(m->cluster, e, "join the group", m->group, event->err, NULL);
    return ok;
}

void sql_group_leave(struct sql_membership *m)
{
    if (!m)
        return;
    rd_kafka_consumer_close(m->consumer);
    rd_kafka_destroy(m->consumer);
    heap_free(m->cluster->console->heap, m);
}
