/* Looks up topic ids for SQL. librdkafka has no topic ids before 2.3, so weir's own client sends these Metadata requests.
 * All threads share one client, and each waits only for its own request. */
#include "base/check.h"
#include "base/text/text.h"
#include "base/time.h"
#include "bucket/restore/restore.h"
#include "proto/schema/Metadata.h"
#include "tools/client/session.h"
#include "tools/console/program/sql_cluster.h"
#include "tools/console/program/tool.h"
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>

enum { REFUSED_BACK_OFF_MS = 10000 };

static pthread_mutex_t open_lock = PTHREAD_MUTEX_INITIALIZER;
static _Atomic int64_t refused_until_ms;

struct request {
    struct msg msg;
    struct client *client;
    struct client_call call;
    bool is_refused; /* trying again won't help */
    sem_t done;
};

/* NULL: weir's client doesn't accept the user's settings. */
static struct tool *get_client(struct console *c)
{
    (void)pthread_mutex_lock(&open_lock);
    if (!c->id_client) {
        sigset_t blocked; /* the client changes this for its thread */

        (void)pthread_sigmask(SIG_SETMASK, NULL, &blocked);
        c->id_client = heap_alloc(c->heap, sizeof(*c->id_client));
        console_tool_open(c, c->id_client, true);
        (void)session_begin(c->id_client);
        (void)pthread_sigmask(SIG_SETMASK, &blocked, NULL);
    }
    (void)pthread_mutex_unlock(&open_lock);
    return c->id_client->ended ? NULL : c->id_client;
}

void console_close_id_client(struct console *c, int exit_code)
{
    if (c->id_client)
        console_tool_close(c->id_client, exit_code);
    heap_free(c->heap, c->id_client);
}

/* ---- the client's loop ---- */

static void on_response(struct client_call *call)
{
    struct request *r = container_of(call, struct request, call);

    r->is_refused = call->err == E_UNSUPPORTED_VERSION ||
                    (call->connect_error && connect_problem_is_lasting(call->connect_error->problem));
    ASSERT(sem_post(&r->done) == 0);
}

static void send_on_loop(struct msg *msg)
{
    struct request *r = container_of(msg, struct request, msg);

    r->call.done = on_response;
    client_send(r->client, &r->call);
}

/* ---- the thread of a handle ---- */

static struct sql_topic_id read_id(const struct MetadataResponse_MetadataResponseTopic *t)
{
    struct sql_topic_id id = {.uuid = t->topic_id, .may_be_restored = t->partitions.n == 0};

    for (int i = 0; i < t->partitions.n; i++)
        id.may_be_restored |= t->partitions.v[i].leader_epoch >= RESTORE_LOST_EPOCHS;
    return id;
}

/* Returns false if the broker doesn't respond. If it refuses our login, the id is zero (unknown) and the query continues,
 * because librdkafka may still be able to log in. */
static bool ask_broker(struct sql_cluster *c, struct arena *a, struct slice address, const char *topic,
                       int64_t began_us, struct sql_topic_id *id)
{
    struct MetadataRequest_MetadataRequestTopic wanted = {.name = SLICE(topic)};
    const struct MetadataRequest in = {.topics = {&wanted, 1}};
    struct tool *t = get_client(c->console);
    struct slice host;
    uint16_t port;

    *id = (struct sql_topic_id){0};
    if (!t || sql_cluster_monotonic_ms(c) < refused_until_ms || !client_parse_address(address, &host, &port))
        return true;

    struct request r = {.client = t->client};

    client_call_init(&r.call, API_Metadata, client_address(host, port), &in, a);
    r.call.timeout_ns = sql_attempt_ms(began_us) * NS_PER_MS;
    ASSERT(sem_init(&r.done, 0, 0) == 0);
    loop_post(t->net, &r.msg, send_on_loop);
    while (sem_wait(&r.done) != 0) /* retry after a signal */
        continue;
    (void)sem_destroy(&r.done);

    const struct MetadataResponse *m = r.call.out;

    if (r.is_refused)
        refused_until_ms = sql_cluster_monotonic_ms(c) + REFUSED_BACK_OFF_MS;
    if (m && m->topics.n == 1)
        *id = read_id(m->topics.v);
    return m || r.is_refused;
}

/* Returns false if a broker doesn't respond, or if two brokers report different ids. */
static bool ask_brokers(struct sql_cluster *c, const char *topic, enum sql_brokers asked, int64_t began_us,
                        struct sql_topic_id *id)
{
    VECTOR(struct slice) addresses = {0};
    struct sql_topic_id other;
    struct arena a;

    if (c->brokers.len == 0)
        return false;
    arena_init(&a, c->console->heap, SIZE_MAX);
    for (struct slice rest = slice_of(c->brokers.p, c->brokers.len - 1), one; slice_cut(&rest, ',', &one);)
        *vector_add(&a, &addresses) = one;
    ASSERT(addresses.n > 0); /* even an empty text has one part */

    bool ok = ask_broker(c, &a, addresses.v[c->id_failures % addresses.n], topic, began_us, id);

    for (int i = 0; ok && asked == SQL_ALL_BROKERS && i < addresses.n; i++)
        ok = ask_broker(c, &a, addresses.v[i], topic, began_us, &other) && uuid_eq(other.uuid, id->uuid);
    c->id_failures += !ok;
    arena_drop(&a);
    return ok;
}

bool sql_cluster_find_topic_id(struct sql_cluster *c, const char *topic, enum sql_brokers asked,
                               struct sql_topic_id *id, struct sql_error *e)
{
    const int64_t began_us = console_now_us();
    struct sql_error failure;
    int32_t partitions; /* counting them updates c->brokers */

    if (c->brokers.len == 0 && !sql_cluster_count_partitions(c, topic, &partitions, e))
        return false;
    while (!ask_brokers(c, topic, asked, began_us, id)) {
        sql_fail_kafka(&failure, RD_KAFKA_RESP_ERR__TIMED_OUT, "the id of %s can't be read", topic);
        if (!sql_should_retry(c, began_us, &failure) ||
            !sql_cluster_count_partitions(c, topic, &partitions, &failure)) {
            *e = failure;
            return false;
        }
    }
    return true;
}
