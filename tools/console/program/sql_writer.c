/* The writers of sql/common/cluster.h. An open writer has a producer of its own, so that the records of one
 * statement can't fail or delay those of another.
 *
 * Each producer leaves its id in the partitions that it writes to, for a day. So a writer without
 * transactions is kept after it is closed, if it has no error and no record under way, and the next
 * sql_writer_open() for the same payer takes it again, on any thread.
 *
 * But an idle producer is expensive: with three brokers and TLS it has five threads, 11 descriptors and 450
 * KiB. So a server frees an idle writer after IDLE_MS. That is long enough for a job that inserts once a
 * minute to keep its producer id. */
#include "base/containers/list.h"
#include "base/text/text.h"
#include "tools/console/program/sql_cluster.h"
#include <pthread.h>
#include <stdlib.h>

enum { SLICE_MS = 500, ABORT_MS = 2000, TIMEOUT_MS = 30000, POLL_RECORDS = 1024 };
enum { IDLE_MAX = 64, IDLE_MS = 120 * 1000 };

struct sql_idle_writers {
    struct heap *heap;
    pthread_mutex_t lock;
    struct list writers; /* the most recently used first */
    int n;
};

struct sql_writer {
    struct heap *heap;
    struct sql_cluster *cluster;
    rd_kafka_t *producer;
    const char *transactional_id; /* NULL: none */
    VECTOR(rd_kafka_topic_t *) topics;
    bool in_transaction;
    uintptr_t n_sent; /* numbers the records, so that the delivery report of the last one is recognized */
    struct sql_offset last_written;
    bool has_sent_null_key;
    bool has_failed;
    struct sql_error failure; /* the first lasting error, or else the first error */
    bool is_reusable;
    char *payer;      /* the user who is charged for the producer's requests; "" if there is none */
    struct list link; /* while it is idle */
    int64_t idle_since_us;
};

/* ---- errors ---- */

/* Returns what to tell the user about a lasting error, which another attempt would get too. Returns NULL for
 * any other error. */
static const char *describe_lasting_error(rd_kafka_resp_err_t err, const char *text)
{
    switch (err) {
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
        return "a record is too large; raise the topic's max.message.bytes with `weir configs`";
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
        return console_acl_advice(err);
    case RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
        return "no ACL lets this user write with the transactional id of that name";
    case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
        return "no ACL lets this user read as the group of that name";
    case RD_KAFKA_RESP_ERR_TOPIC_DELETION_DISABLED:
    case RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION:
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP:
    case RD_KAFKA_RESP_ERR_INVALID_PARTITIONS:
    case RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR:
    case RD_KAFKA_RESP_ERR_INVALID_CONFIG:
    case RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT:
    case RD_KAFKA_RESP_ERR_POLICY_VIOLATION:
    case RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE:
        return text;
    default:
        return NULL;
    }
}

bool sql_fail_request(struct sql_cluster *c, struct sql_error *e, const char *action, const char *name,
                      rd_kafka_resp_err_t err, const char *text)
{
    const char *reason = text ?: rd_kafka_err2str(err);
    const char *lasting = describe_lasting_error(err, reason);

    if (sql_cluster_is_interrupted(c))
        return sql_fail_interrupted(e);
    sql_fail(e, "can't %s %s: %s", action, name, lasting ?: reason);
    e->retriable = !lasting;
    e->is_denied = sql_is_denial(err);
    return false;
}

/* Explains INVALID_RECORD by naming those rules of the topic that a record can have broken. librdkafka
 * doesn't pass the broker's reason on, and fails the whole batch. */
static const char *explain_refusal(struct sql_writer *w, struct arena *a, const char *topic)
{
    struct properties settings;
    const char *text = "the broker refuses a record";

    if (!sql_cluster_topic_settings(w->cluster, topic, a, &settings, &(struct sql_error){0}))
        return arena_printf(a, "%s, perhaps because the topic validates schemas%s", text,
                            w->has_sent_null_key ? ", or is compacted and needs a key" : "");
    if (w->has_sent_null_key && strstr(properties_get(&settings, "cleanup.policy") ?: "", "compact"))
        text = arena_printf(a, "%s; a compacted topic needs a key in each record", text);
    for (int i = 0; i < 2; i++) {
        const char *part = i ? "value" : "key";
        const char *name = arena_printf(a, "confluent.%s.schema.validation", part);

        if (slice_is_true(SLICE(properties_get(&settings, name) ?: "")))
            text = arena_printf(a, "%s; with %s=true, each %s needs the id of a schema of the subject %s-%s",
                                text, name, part, topic, part);
    }
    return text;
}

/* Keeps an error in w->failure, unless that has an earlier one that is as important. A fatal error of the
 * producer replaces `err`, which is then only its effect. */
static void record_failure(struct sql_writer *w, const char *action, const char *name,
                           rd_kafka_resp_err_t err, const char *text)
{
    const rd_kafka_resp_err_t fatal = rd_kafka_fatal_error(w->producer, NULL, 0);
    struct sql_error e;

    sql_fail_request(w->cluster, &e, action, name, fatal ?: err, fatal ? NULL : text);
    if (!w->has_failed || (w->failure.retriable && !e.retriable))
        w->failure = e;
    w->has_failed = true;
}

static bool check_writer(const struct sql_writer *w, struct sql_error *e)
{
    if (w->has_failed)
        *e = w->failure;
    return !w->has_failed;
}

/* ---- transactions ---- */

/* Records and frees the result of one of librdkafka's calls for transactions. Returns false if the writer has
 * failed. */
static bool check_transaction(struct sql_writer *w, rd_kafka_error_t *error, struct sql_error *e)
{
    if (error) {
        rd_kafka_poll(w->producer, 0); /* a record's error says more */
        record_failure(w, "write a transaction as", w->transactional_id, rd_kafka_error_code(error), NULL);
        rd_kafka_error_destroy(error);
    }
    return check_writer(w, e);
}

static bool should_wait(const struct sql_writer *w, int64_t began_us)
{
    return !w->has_failed && !sql_cluster_is_interrupted(w->cluster) &&
           console_now_us() - began_us < TIMEOUT_MS * 1000ll;
}

/* Repeats one of librdkafka's calls for transactions with a short timeout, so that an interruption is
 * noticed. The call goes on in the background after its timeout, and the next call resumes it. */
static bool finish_call(struct sql_writer *w, rd_kafka_error_t *(*call)(rd_kafka_t *, int),
                        struct sql_error *e)
{
    const int64_t began_us = console_now_us();
    rd_kafka_error_t *error;

    while ((error = call(w->producer, SLICE_MS)) && rd_kafka_error_is_retriable(error) &&
           should_wait(w, began_us))
        rd_kafka_error_destroy(error);
    return check_transaction(w, error, e);
}

static bool begin_transaction(struct sql_writer *w, struct sql_error *e)
{
    if (!w->transactional_id || w->in_transaction)
        return true;
    w->in_transaction = true;
    return check_transaction(w, rd_kafka_begin_transaction(w->producer), e);
}

/* ---- idle writers ---- */

static void forget_topics(struct sql_writer *w)
{
    each_value (topic, w->topics)
        rd_kafka_topic_destroy(topic);
    vector_drop(w->heap, &w->topics);
}

static void free_writer(struct sql_writer *w)
{
    forget_topics(w);
    if (w->producer)
        rd_kafka_destroy(w->producer);
    heap_free(w->heap, w->payer);
    heap_free(w->heap, w);
}

static struct sql_writer *remove_idle_writer(struct sql_idle_writers *idle, struct sql_writer *w)
{
    list_remove(&w->link);
    idle->n--;
    return w;
}

/* Takes an idle writer that has the handle's payer. Returns NULL if there is none. */
static struct sql_writer *take_idle_writer(struct sql_cluster *c)
{
    struct sql_idle_writers *idle = c->idle_writers;
    struct sql_writer *w = NULL;

    pthread_mutex_lock(&idle->lock);
    list_each (it, &idle->writers)
        if (strcmp(container_of(it, struct sql_writer, link)->payer, c->payer ?: "") == 0) {
            w = remove_idle_writer(idle, container_of(it, struct sql_writer, link));
            break;
        }
    pthread_mutex_unlock(&idle->lock);
    if (w)
        w->cluster = c;
    return w;
}

/* Frees the writer that has been idle longest, if that writer has been idle for more than `idle_max_us`, or if
 * too many writers are idle. This takes about a millisecond, but librdkafka also waits for any look-up of a
 * broker's name that the producer has begun. */
static void free_surplus_writer(struct sql_idle_writers *idle, int64_t idle_max_us)
{
    struct sql_writer *surplus = NULL;

    pthread_mutex_lock(&idle->lock);
    struct sql_writer *oldest = list_last(&idle->writers, struct sql_writer, link);

    if (oldest && (idle->n > IDLE_MAX || console_now_us() - oldest->idle_since_us > idle_max_us))
        surplus = remove_idle_writer(idle, oldest);
    pthread_mutex_unlock(&idle->lock);
    if (surplus)
        free_writer(surplus);
}

void sql_cluster_expire_producer(struct sql_cluster *c)
{
    free_surplus_writer(c->idle_writers, IDLE_MS * 1000ll);
}

/* Puts the writer on the idle list. It forgets its topics, because a topic may have more partitions when the
 * writer is next used. */
static void keep_idle_writer(struct sql_writer *w)
{
    struct sql_idle_writers *idle = w->cluster->idle_writers;

    forget_topics(w);
    w->cluster = NULL;
    w->has_sent_null_key = false;
    w->idle_since_us = console_now_us();
    pthread_mutex_lock(&idle->lock);
    list_add_first(&idle->writers, &w->link);
    idle->n++;
    pthread_mutex_unlock(&idle->lock);
    /* Expired writers are left to sql_cluster_expire_producer(), so that no statement waits for them. */
    free_surplus_writer(idle, INT64_MAX);
}

struct sql_idle_writers *sql_idle_writers_new(struct heap *heap)
{
    struct sql_idle_writers *idle = heap_alloc(heap, sizeof(*idle));

    *idle = (struct sql_idle_writers){.heap = heap, .lock = PTHREAD_MUTEX_INITIALIZER};
    list_init(&idle->writers);
    return idle;
}

void sql_idle_writers_drop(struct sql_idle_writers *idle)
{
    list_each_safe (it, &idle->writers)
        free_writer(container_of(it, struct sql_writer, link));
    heap_free(idle->heap, idle);
}

/* ---- the writer ---- */

int32_t sql_partition_of_key(struct slice key, int32_t partitions)
{
    return rd_kafka_msg_partitioner_murmur2(NULL, key.p, key.len, partitions, NULL, NULL);
}

/* Records that a record wasn't stored. Only the first lasting error is shown, so only that error is worth the
 * request that explains it. */
static void record_undelivered(struct sql_writer *w, const char *topic, rd_kafka_resp_err_t err)
{
    const bool needs_reason =
        err == RD_KAFKA_RESP_ERR_INVALID_RECORD && (!w->has_failed || w->failure.retriable);
    struct arena a;

    arena_init(&a, w->heap, SIZE_MAX);
    record_failure(w, "write to the topic", topic, err, needs_reason ? explain_refusal(w, &a, topic) : NULL);
    arena_drop(&a);
}

static void on_delivery(rd_kafka_t *producer, const rd_kafka_message_t *m, void *opaque)
{
    struct sql_writer *w = opaque;

    if (m->err)
        record_undelivered(w, rd_kafka_topic_name(m->rkt), m->err);
    else if ((uintptr_t)m->_private == w->n_sent)
        w->last_written = (struct sql_offset){m->partition, m->offset};
}

static void on_throttle(rd_kafka_t *producer, const char *broker, int32_t id, int wait_ms, void *opaque)
{
    const struct sql_writer *w = opaque;

    if (w->cluster->payer && wait_ms > 0)
        sql_waits_add(w->cluster->waits, w->cluster->payer, wait_ms);
}

static int64_t get_number(const rd_kafka_conf_t *conf, const char *name)
{
    char text[24] = "";
    size_t size = sizeof(text);

    (void)rd_kafka_conf_get(conf, name, text, &size);
    return atoll(text);
}

/* librdkafka refuses a producer whose requests may outlast its transactions, and a user may have shortened
 * only transaction.timeout.ms. */
static void limit_request_timeout(rd_kafka_conf_t *conf)
{
    char text[24];

    snprintf(text, sizeof(text), "%" PRId64,
             min(get_number(conf, "socket.timeout.ms"), get_number(conf, "transaction.timeout.ms")));
    sql_conf_set(conf, "socket.timeout.ms", text);
}

static bool create_producer(struct sql_writer *w, int32_t batch_bytes, struct sql_error *e)
{
    rd_kafka_conf_t *conf = sql_cluster_copy_payers_conf(w->cluster);
    char why[512], batch_size[16];

    snprintf(batch_size, sizeof(batch_size), "%d", batch_bytes);
    sql_conf_set(conf, "batch.size", batch_size);
    sql_conf_set(conf, "transactional.id", w->transactional_id);
    if (w->transactional_id)
        limit_request_timeout(conf);
    sql_conf_set(conf, "enable.idempotence", "true");
    sql_conf_set(conf, "acks", "all");
    sql_conf_set(conf, "partitioner", "murmur2_random");
    sql_conf_set(conf, "message.max.bytes", "33554432"); /* the topic's limit decides */
    sql_conf_set(conf, "queue.buffering.max.kbytes", "32768");
    sql_conf_set(conf, "queue.buffering.max.messages", "10000");
    rd_kafka_conf_set_opaque(conf, w);
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_conf_set_throttle_cb(conf, on_throttle);
    w->producer = rd_kafka_new(RD_KAFKA_PRODUCER, conf, why, sizeof(why));
    if (w->producer)
        return true;
    rd_kafka_conf_destroy(conf);
    return sql_fail(e, "%s", why);
}

struct sql_writer *sql_writer_open_limited(struct sql_cluster *c, const char *transactional_id,
                                           int32_t batch_bytes, struct sql_error *e)
{
    const bool is_reusable = !transactional_id && batch_bytes == SQL_BATCH_BYTES;
    struct sql_writer *w = is_reusable ? take_idle_writer(c) : NULL;

    if (w)
        return w;
    w = heap_alloc(c->console->heap, sizeof(*w));
    w->is_reusable = is_reusable;
    w->payer = heap_str(c->console->heap, SLICE(c->payer ?: ""));
    w->heap = c->console->heap;
    w->cluster = c;
    w->transactional_id = transactional_id;
    if (create_producer(w, batch_bytes, e) &&
        (!transactional_id || finish_call(w, rd_kafka_init_transactions, e)))
        return w;
    sql_writer_close(w);
    return NULL;
}

/* Asks for a topic's leaders before the writer's first record for that topic. By itself, librdkafka would ask
 * up to a second after that record. */
static void look_up_topic(struct sql_writer *w, const char *name)
{
    const struct rd_kafka_metadata *metadata;

    each_value (topic, w->topics)
        if (strcmp(rd_kafka_topic_name(topic), name) == 0)
            return;

    rd_kafka_topic_t *topic = rd_kafka_topic_new(w->producer, name, NULL);

    if (!topic)
        return;
    *vector_add(w->heap, &w->topics) = topic;
    if (!rd_kafka_metadata(w->producer, false, topic, &metadata, SLICE_MS))
        rd_kafka_metadata_destroy(metadata);
}

static rd_kafka_resp_err_t produce(struct sql_writer *w, const char *topic, const struct sql_record *r)
{
    rd_kafka_headers_t *headers = r->n_headers > 0 ? rd_kafka_headers_new(r->n_headers) : NULL;

    for (int i = 0; i < r->n_headers; i++) {
        const struct sql_header *h = &r->headers[i];

        rd_kafka_header_add(headers, (const char *)h->name.p, h->name.len, h->value.p, h->value.len);
    }

    /* To librdkafka, the timestamp 0 means now, which suits a record without a timestamp. A record whose
     * timestamp really is 0 gets the nearest one that librdkafka can write. */
    const int64_t timestamp = r->timestamp < 0 ? 0 : max(r->timestamp, 1);
    const rd_kafka_resp_err_t err = rd_kafka_producev(
        w->producer, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(r->partition),
        RD_KAFKA_V_TIMESTAMP(timestamp), RD_KAFKA_V_KEY(r->key.p, r->key.len),
        RD_KAFKA_V_VALUE(r->value.p, r->value.len), RD_KAFKA_V_HEADERS(headers),
        RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_OPAQUE((void *)w->n_sent), RD_KAFKA_V_END);

    if (err && headers)
        rd_kafka_headers_destroy(headers);
    return err;
}

bool sql_writer_send(struct sql_writer *w, const char *topic, const struct sql_record *record,
                     struct sql_error *e)
{
    const int64_t began_us = console_now_us();
    rd_kafka_resp_err_t err;

    if (!begin_transaction(w, e))
        return false;
    look_up_topic(w, topic);
    w->has_sent_null_key |= !record->key.p;
    if (++w->n_sent % POLL_RECORDS == 0 || !w->transactional_id)
        rd_kafka_poll(w->producer, 0); /* frees acknowledged records, and notices errors */
    while ((err = produce(w, topic, record)) == RD_KAFKA_RESP_ERR__QUEUE_FULL && should_wait(w, began_us))
        rd_kafka_poll(w->producer, SLICE_MS);
    if (err) {
        rd_kafka_poll(w->producer, 0); /* an earlier record's error may be the cause */
        record_failure(w, "write to the topic", topic, err, NULL);
    }
    return check_writer(w, e);
}

bool sql_writer_commit(struct sql_writer *w, struct sql_error *e)
{
    const int64_t began_us = console_now_us();

    if (w->in_transaction) {
        w->in_transaction = !finish_call(w, rd_kafka_commit_transaction, e);
        return !w->in_transaction;
    }
    while (rd_kafka_flush(w->producer, SLICE_MS) && !w->has_failed)
        if (!should_wait(w, began_us))
            record_failure(w, "write to", "the cluster", RD_KAFKA_RESP_ERR__TIMED_OUT, NULL);
    return check_writer(w, e);
}

struct sql_offset sql_writer_last_written(const struct sql_writer *w)
{
    return w->last_written;
}

void sql_writer_close(struct sql_writer *w)
{
    if (!w)
        return;
    if (w->in_transaction) /* if this fails, the next writer or the transaction's timeout aborts it */
        rd_kafka_error_destroy(rd_kafka_abort_transaction(w->producer, ABORT_MS));
    if (w->is_reusable && w->producer && !w->has_failed && rd_kafka_outq_len(w->producer) == 0)
        keep_idle_writer(w);
    else
        free_writer(w);
}
