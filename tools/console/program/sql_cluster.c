/* The calls of sql/common/cluster.h for topics and offsets. They use the console's client, which never
 * fetches, so that no request waits behind a long poll. */
#include "tools/console/program/sql_cluster.h"
#include "base/check.h"
#include "base/libc.h"
#include "base/reason.h"
#include "metadata/topic_name.h"
#include "sql/running/store.h"
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { FIRST_ATTEMPT_MS = 400, BACK_OFF_MS = 50, TIMEOUT_MS = 30000 };
/* An idle connection to a vanished machine ends after 15 s, well before a request of another client times out. */
enum { KEEPALIVE_IDLE_S = 5, KEEPALIVE_INTERVAL_S = 2, KEEPALIVE_PROBES = 5 };

/* ---- the client ---- */

void sql_conf_set(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char why[256];

    ASSERT(rd_kafka_conf_set(conf, name, value, why, sizeof(why)) == RD_KAFKA_CONF_OK);
}

/* Opens a socket for librdkafka, which sets no times for TCP's keepalive. A query has several clients. If their
 * idle connections to a vanished machine stayed open, the query would wait for one timeout after the other. A
 * slow broker is safe, because its kernel answers the probes. */
static int open_socket(int family, int type, int protocol, void *opaque)
{
    const int fd = system_open_socket(family, type, false);
    const int interval_s = KEEPALIVE_INTERVAL_S, probes = KEEPALIVE_PROBES;

    if (fd < 0)
        return fd;
    system_set_keepalive_idle(fd, KEEPALIVE_IDLE_S);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
    return fd;
}

/* A machine that vanishes closes no connection, so a request to that machine waits until these timeouts end.
 * They are those of Java's clients, and so of ksqlDB. librdkafka's own are 60 s and 30 s. */
bool sql_conf_begin(struct console *console)
{
    char why[256];

    if (!console_conf_begin(console))
        return false;
    rd_kafka_conf_set_socket_cb(console->conf, open_socket);
    sql_conf_set(console->conf, "socket.keepalive.enable", "true");
    sql_conf_set(console->conf, "socket.timeout.ms", "30000");
    /* librdkafka has this setting since 1.9. */
    (void)rd_kafka_conf_set(console->conf, "socket.connection.setup.timeout.ms", "10000", why, sizeof(why));
    return true;
}

struct sql_cluster *sql_cluster_open(struct console *console)
{
    struct sql_cluster *c = arena_alloc(&console->arena, sizeof(*c));
    const int64_t state_bytes = flag_number(&console->flags, "statestore-cache-max-bytes");

    if (state_bytes < 0) {
        console_usage(console, "--statestore-cache-max-bytes can't be negative");
        return NULL;
    }
    sql_caches_set_limit(state_bytes);
    sql_configure_sqlite();
    c->console = console;
    bytes_init(&c->brokers, console->heap);
    sql_cluster_limit_waiting(c, 0);
    if (!system_wakeup_open(&c->arrivals)) {
        console_fail(console, "the client can't start: %s", strerror(errno));
        return NULL;
    }
    c->waits = sql_waits_new(console->heap, sql_cluster_random(c));
    /* The user's config file may be that of an application. SQL must not use that application's group or
     * transactional id. */
    sql_conf_set(console->conf, "group.id", NULL);
    sql_conf_set(console->conf, "transactional.id", NULL);
    sql_conf_set(console->conf, "isolation.level", "read_committed"); /* also for ListOffsets */
    sql_conf_set(console->conf, "allow.auto.create.topics", "false");
    sql_conf_set(console->conf, "reconnect.backoff.ms", "20");
    sql_conf_set(console->conf, "reconnect.backoff.max.ms", "1000");
    c->conf = rd_kafka_conf_dup(console->conf);
    c->idle_writers = sql_idle_writers_new(console->heap);
    rd_kafka_conf_set_log_cb(c->conf, NULL);
    sql_conf_set(c->conf, "log_level", "0");
    if (console_create_client(console, RD_KAFKA_CONSUMER))
        return c;
    sql_cluster_close(c);
    return NULL;
}

void sql_cluster_close(struct sql_cluster *c)
{
    if (!c)
        return;
    sql_idle_writers_drop(c->idle_writers);
    sql_cluster_drop_schemas(c);
    sql_waits_drop(c->waits);
    rd_kafka_conf_destroy(c->conf);
    sql_close_group_client(c);
    bytes_drop(&c->brokers);
    system_wakeup_close(&c->arrivals);
}

struct sql_cluster *sql_cluster_fork(struct sql_cluster *c)
{
    struct sql_cluster *fork = heap_alloc(c->console->heap, sizeof(*fork));

    *fork = (struct sql_cluster){.console = c->console,
                                 .conf = c->conf,
                                 .timeout_us = c->timeout_us,
                                 .is_fork = true,
                                 .waits = c->waits,
                                 .idle_writers = c->idle_writers};
    bytes_init(&fork->brokers, c->console->heap);
    (void)system_wakeup_open(&fork->arrivals); /* if this fails, sql_cluster_wait() just never ends early */
    return fork;
}

void sql_cluster_close_fork(struct sql_cluster *fork)
{
    if (!fork)
        return;
    sql_cluster_work_for(fork, (struct sql_identity){0});
    sql_cluster_drop_schemas(fork);
    sql_close_group_client(fork);
    bytes_drop(&fork->brokers);
    system_wakeup_close(&fork->arrivals);
    heap_free(fork->console->heap, fork);
}

rd_kafka_conf_t *sql_cluster_copy_conf(struct sql_cluster *c)
{
    return rd_kafka_conf_dup(c->conf);
}

int64_t sql_cluster_wall_ms(struct sql_cluster *c)
{
    return console_wall_ms();
}

int64_t sql_cluster_monotonic_ms(struct sql_cluster *c)
{
    return console_now_us() / 1000;
}

bool sql_cluster_is_interrupted(struct sql_cluster *c)
{
    return c->is_interrupted || (!c->is_fork && console_is_interrupted());
}

void sql_cluster_set_interrupted(struct sql_cluster *c, bool is_interrupted)
{
    c->is_interrupted = is_interrupted;
    (void)system_wakeup_send(&c->arrivals);
}

void sql_cluster_limit_waiting(struct sql_cluster *c, int limit_ms)
{
    const int64_t usual_ms = c->console->api_timeout_ms ?: TIMEOUT_MS;

    c->timeout_us = (limit_ms > 0 ? min(limit_ms, usual_ms) : usual_ms) * 1000;
}

uint64_t sql_cluster_random(struct sql_cluster *c)
{
    uint64_t random;

    ASSERT(getentropy(&random, sizeof(random)) == 0);
    return random;
}

void sql_cluster_wait(struct sql_cluster *c, int wait_ms)
{
    struct pollfd arrivals = {.fd = c->arrivals.read_fd, .events = POLLIN};

    if (!c->is_fork)
        rd_kafka_poll(c->console->rk, 0); /* warns of failed connections */
    if (!sql_cluster_is_interrupted(c) && poll(&arrivals, 1, wait_ms) == 1)
        system_wakeup_clear(&c->arrivals);
}

/* ---- errors and retries ---- */

static bool is_retriable(rd_kafka_resp_err_t err)
{
    switch (err) {
    case RD_KAFKA_RESP_ERR__TRANSPORT:
    case RD_KAFKA_RESP_ERR__RESOLVE:
    case RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN:
    case RD_KAFKA_RESP_ERR__TIMED_OUT:
    case RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE:
    case RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT:
    case RD_KAFKA_RESP_ERR_BROKER_NOT_AVAILABLE:
    case RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE:
    case RD_KAFKA_RESP_ERR_REPLICA_NOT_AVAILABLE:
    case RD_KAFKA_RESP_ERR_OFFSET_NOT_AVAILABLE:
    case RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION:
    case RD_KAFKA_RESP_ERR_FENCED_LEADER_EPOCH:
    case RD_KAFKA_RESP_ERR_UNKNOWN_LEADER_EPOCH:
    case RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR:
        return true;
    default:
        return false;
    }
}

bool sql_is_unknown_partition(rd_kafka_resp_err_t err)
{
    return err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART || err == RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC ||
           err == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION;
}

bool sql_is_denial(rd_kafka_resp_err_t err)
{
    return console_acl_advice(err) || err == RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

bool sql_fail_kafka(struct sql_error *e, rd_kafka_resp_err_t err, const char *fmt, ...)
{
    const char *advice = console_acl_advice(err);
    char text[sizeof(e->message)];

    FORMAT_ARGUMENTS(text, fmt);
    const char *hint = is_retriable(err) ? "; `weir status` shows what is down" : "";
    sql_fail(e, "%s: %s%s", text, advice ?: rd_kafka_err2str(err), hint);
    e->retriable = is_retriable(err);
    e->is_denied = sql_is_denial(err);
    return false;
}

/* Ctrl-C can't end a request of librdkafka, so attempts are short. They grow by an eighth of the time that
 * has passed, so that a slow broker gets enough time. */
int sql_attempt_ms(int64_t began_us)
{
    return FIRST_ATTEMPT_MS + (int)((console_now_us() - began_us) / 1000 / 8);
}

bool sql_should_retry(struct sql_cluster *c, int64_t began_us, struct sql_error *e)
{
    sql_cluster_wait(c, e->retriable ? BACK_OFF_MS : 0);
    if (sql_cluster_is_interrupted(c))
        return sql_fail_interrupted(e);
    if (!c->is_fork && console_cannot_connect(c->console, began_us + c->timeout_us)) {
        sql_fail(e, "%s", console_connect_failure(c->console));
        e->retriable = true;
        return false;
    }
    return e->retriable && console_now_us() < began_us + c->timeout_us;
}

/* ---- topics ---- */

/* Stores the brokers' addresses in c->brokers, for readers and for weir's own client. */
static void note_brokers(struct sql_cluster *c, const struct rd_kafka_metadata *m)
{
    c->brokers.len = 0;
    for (int i = 0; i < m->broker_cnt; i++) {
        const struct rd_kafka_metadata_broker *b = &m->brokers[i];

        if (b->host)
            bytes_printf(&c->brokers, strchr(b->host, ':') ? "[%s]:%d," : "%s:%d,", b->host, b->port);
    }
    if (c->brokers.len > 0)
        c->brokers.p[c->brokers.len - 1] = 0;
}

/* Returns the metadata of the topic `name`, or of all topics if `name` is NULL. A topic that doesn't exist is
 * in the result too, without partitions. The caller destroys the result. Returns NULL if all retries fail. */
static const struct rd_kafka_metadata *fetch_metadata(struct sql_cluster *c, const char *name,
                                                      int64_t began_us, struct sql_error *e)
{
    rd_kafka_topic_t *topic = name ? rd_kafka_topic_new(c->console->rk, name, NULL) : NULL;
    const struct rd_kafka_metadata *m = NULL;

    do {
        rd_kafka_resp_err_t err =
            rd_kafka_metadata(c->console->rk, !name, topic, &m, sql_attempt_ms(began_us));

        if (!err) {
            if (!c->is_fork)
                c->console->connected = true;
            note_brokers(c, m);
            if (name)
                err = m->topic_cnt == 1 ? m->topics[0].err : RD_KAFKA_RESP_ERR__BAD_MSG;
            if (!err || err == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
                break;
            rd_kafka_metadata_destroy(m);
        }
        m = NULL;
        sql_fail_kafka(e, err, "%s can't be read", name ? name : "the list of topics");
    } while (sql_should_retry(c, began_us, e));
    if (topic)
        rd_kafka_topic_destroy(topic);
    return m;
}

static int compare_topics(const void *a, const void *b)
{
    return strcmp(((const struct sql_topic *)a)->name, ((const struct sql_topic *)b)->name);
}

bool sql_cluster_list_topics(struct sql_cluster *c, struct arena *a, struct sql_topics *out,
                             struct sql_error *e)
{
    struct sql_error failure;
    const struct rd_kafka_metadata *m = fetch_metadata(c, NULL, console_now_us(), &failure);

    *out = (struct sql_topics){0};
    if (!m) {
        *e = failure;
        return false;
    }
    for (int i = 0; i < m->topic_cnt; i++) {
        const struct rd_kafka_metadata_topic *t = &m->topics[i];

        if (t->topic && topic_name_ok(SLICE(t->topic)) && t->partition_cnt > 0)
            *vector_add(a, out) = (struct sql_topic){arena_str(a, SLICE(t->topic)), t->partition_cnt,
                                                     .replicas = t->partitions[0].replica_cnt};
    }
    rd_kafka_metadata_destroy(m);
    if (out->n > 0)
        qsort(out->v, (size_t)out->n, sizeof(*out->v), compare_topics);
    return true;
}

/* Counts the topic's partitions through weir's own client, because librdkafka keeps about 2.5 KB for each
 * topic that it was ever asked about by name, and a server may run for a year. If this returns false, the
 * caller asks librdkafka after all. */
static bool count_for_server(struct sql_cluster *c, const char *topic, int32_t *partitions)
{
    const struct rd_kafka_metadata *m;

    if (c->brokers.len == 0 && !rd_kafka_metadata(c->console->rk, false, NULL, &m, FIRST_ATTEMPT_MS)) {
        note_brokers(c, m);
        rd_kafka_metadata_destroy(m);
    }
    return sql_own_client_count_partitions(c, topic, partitions);
}

bool sql_cluster_count_partitions(struct sql_cluster *c, const char *topic, int32_t *partitions,
                                  struct sql_error *e)
{
    struct sql_error failure;

    *partitions = 0;
    if (!topic_name_ok(SLICE(topic)) || (c->is_fork && count_for_server(c, topic, partitions)))
        return true;
    const struct rd_kafka_metadata *m = fetch_metadata(c, topic, console_now_us(), &failure);
    if (!m) {
        *e = failure;
        return false;
    }
    *partitions = m->topics[0].partition_cnt;
    rd_kafka_metadata_destroy(m);
    return true;
}

/* ---- offsets ---- */

/* Makes one attempt to fill `offsets`. A partition without a record of `time_ms` or later gets -1. */
static rd_kafka_resp_err_t list_offsets(struct sql_cluster *c, const char *topic, int32_t partitions,
                                        int64_t time_ms, int wait_ms, int64_t *offsets)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(partitions);

    for (int32_t i = 0; i < partitions; i++)
        rd_kafka_topic_partition_list_add(list, topic, i)->offset = time_ms;
    rd_kafka_resp_err_t err = rd_kafka_offsets_for_times(c->console->rk, list, wait_ms);
    for (int i = 0; i < partitions && !err; i++) {
        const rd_kafka_topic_partition_t *p = &list->elems[i];

        offsets[p->partition] = p->offset < 0 ? -1 : p->offset;
        err = p->err;
        /* A negative time asks for the log's start or end, which every available partition has. */
        if (!err && p->offset < 0 && time_ms < 0)
            err = RD_KAFKA_RESP_ERR_OFFSET_NOT_AVAILABLE;
    }
    rd_kafka_topic_partition_list_destroy(list);
    return err;
}

/* Fills `e` after list_offsets() has failed with `err`, and names the first partition without a leader, if
 * there is one. The fresh metadata also gives the next attempt the new leaders. */
static void explain_missing_offsets(struct sql_cluster *c, const char *topic, rd_kafka_resp_err_t err,
                                    int64_t began_us, struct sql_error *e)
{
    const struct rd_kafka_metadata *m = fetch_metadata(c, topic, began_us, e);

    if (!m)
        return;
    const struct rd_kafka_metadata_topic *t = &m->topics[0];
    sql_fail_kafka(e, err, "the offsets of %s can't be read", topic);
    if (sql_is_unknown_partition(err)) /* a broker may not know a new topic yet */
        e->retriable = true;
    for (int i = t->partition_cnt - 1; i >= 0; i--)
        if (t->partitions[i].leader < 0)
            sql_fail_kafka(e, RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, "%s-%d can't be read", topic,
                           t->partitions[i].id);
    rd_kafka_metadata_destroy(m);
}

bool sql_cluster_find_offsets(struct sql_cluster *c, const char *topic, int32_t partitions, int64_t time_ms,
                              int64_t *offsets, struct sql_error *e)
{
    const int64_t began_us = console_now_us();
    struct sql_error failure;

    while (partitions > 0) {
        const rd_kafka_resp_err_t err =
            list_offsets(c, topic, partitions, time_ms, sql_attempt_ms(began_us), offsets);

        if (!err)
            break;
        if (sql_cluster_is_interrupted(c))
            return sql_fail_interrupted(e);
        explain_missing_offsets(c, topic, err, began_us, &failure);
        if (!sql_should_retry(c, began_us, &failure)) {
            *e = failure;
            return false;
        }
    }
    return true;
}
