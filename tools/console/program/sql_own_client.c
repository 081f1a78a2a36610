/* Asks for what librdkafka doesn't tell SQL: the ids of topics (before 2.3), and which offsets a log has.
 * weir's own client sends these requests. All threads share one client, and each waits only for its own
 * request. */
#include "base/check.h"
#include "base/system/threads.h"
#include "base/text/text.h"
#include "base/time.h"
#include "bucket/restore/restore.h"
#include "proto/batch.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Metadata.h"
#include "tools/client/session.h"
#include "tools/console/program/sql_cluster.h"
#include "tools/console/program/tool.h"
#include <pthread.h>
#include <signal.h>

enum {
    REFUSED_BACK_OFF_MS = 10000,
    FETCH_BYTES = 1 << 20,
    BATCH_BYTES_MAX = 128 << 20, /* a response has at least one batch */
    FETCH_WAIT_MS = 200,         /* for a broker that must read a bucket */
    LEADER_ONLY_VERSION = 10,    /* followers answer later versions of Fetch too */
};

static pthread_mutex_t open_lock = PTHREAD_MUTEX_INITIALIZER;
/* After a broker has refused weir's client, no request is sent until this time. */
static _Atomic int64_t refused_until_ms;

struct request {
    struct msg msg;
    struct client *client;
    struct client_call call;
    bool is_refused; /* trying again won't help */
    struct system_semaphore done;
};

/* Returns the shared client, which the first call opens. Returns NULL if weir's client doesn't accept the
 * user's settings. */
static struct tool *get_client(struct console *c)
{
    (void)pthread_mutex_lock(&open_lock);
    if (!c->id_client) {
        sigset_t blocked; /* opening the client changes this thread's signal mask, which is restored below */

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
    system_semaphore_post(&r->done);
}

static void send_on_loop(struct msg *msg)
{
    struct request *r = container_of(msg, struct request, msg);

    r->call.done = on_response;
    client_send(r->client, &r->call);
}

/* ---- the thread of a handle ---- */

/* Sends r->call to `address`, and waits for the response or an error. Returns false if weir's client can't be
 * used, although librdkafka may still be able to log in. */
static bool send_request(struct sql_cluster *c, struct request *r, struct slice address, int64_t began_us)
{
    struct tool *t = get_client(c->console);
    struct slice host;
    uint16_t port;

    if (!t || sql_cluster_monotonic_ms(c) < refused_until_ms || !client_parse_address(address, &host, &port))
        return false;
    r->client = t->client;
    r->call.route = client_address(host, port);
    r->call.timeout_ns = sql_attempt_ms(began_us) * NS_PER_MS;
    system_semaphore_init(&r->done);
    loop_post(t->net, &r->msg, send_on_loop);
    system_semaphore_wait(&r->done);
    system_semaphore_drop(&r->done);
    if (r->is_refused)
        refused_until_ms = sql_cluster_monotonic_ms(c) + REFUSED_BACK_OFF_MS;
    return !r->is_refused;
}

struct addresses {
    VECTOR(struct slice);
};

static struct addresses list_addresses(const struct sql_cluster *c, struct arena *a)
{
    struct addresses addresses = {0};
    struct slice one;

    if (c->brokers.len > 0)
        for (struct slice rest = slice_of(c->brokers.p, c->brokers.len - 1); slice_cut(&rest, ',', &one);)
            *vector_add(a, &addresses) = one;
    return addresses;
}

/* ---- partitions ---- */

bool sql_own_client_count_partitions(struct sql_cluster *c, const char *topic, int32_t *partitions)
{
    struct MetadataRequest_MetadataRequestTopic wanted = {.name = SLICE(topic)};
    const struct MetadataRequest in = {.topics = {&wanted, 1}};
    struct request r = {0};
    struct arena a;
    bool ok = false;

    arena_init(&a, c->console->heap, SIZE_MAX);
    client_call_init(&r.call, API_Metadata, client_any(), &in, &a);

    const struct addresses addresses = list_addresses(c, &a);

    if (addresses.n > 0 && send_request(c, &r, addresses.v[c->id_failures % addresses.n], console_now_us())) {
        const struct MetadataResponse *m = r.call.out;

        /* If the number of brokers has changed, fail, so that librdkafka's metadata updates c->brokers. */
        if (m && m->topics.n == 1 && m->brokers.n == addresses.n) {
            const enum err err = err_of_wire(m->topics.v->error_code);

            ok = !err || err == E_UNKNOWN_TOPIC_OR_PARTITION;
            *partitions = m->topics.v->partitions.n;
        }
        c->id_failures += !m;
    }
    arena_drop(&a);
    return ok;
}

/* ---- ids ---- */

static struct sql_topic_id read_id(const struct MetadataResponse_MetadataResponseTopic *t)
{
    struct sql_topic_id id = {.uuid = t->topic_id, .may_be_restored = t->partitions.n == 0};

    each (partition, t->partitions)
        id.may_be_restored |= partition->leader_epoch >= RESTORE_LOST_EPOCHS;
    return id;
}

/* Asks one broker for the topic's id. Returns false if the broker doesn't respond. If the broker refuses our
 * login, the id is zero, which means unknown, and the query continues. */
static bool ask_broker(struct sql_cluster *c, struct arena *a, struct slice address, const char *topic,
                       int64_t began_us, struct sql_topic_id *id)
{
    struct MetadataRequest_MetadataRequestTopic wanted = {.name = SLICE(topic)};
    const struct MetadataRequest in = {.topics = {&wanted, 1}};
    struct request r = {0};

    *id = (struct sql_topic_id){0};
    client_call_init(&r.call, API_Metadata, client_any(), &in, a);
    if (!send_request(c, &r, address, began_us))
        return true;

    const struct MetadataResponse *m = r.call.out;

    if (m && m->topics.n == 1)
        *id = read_id(m->topics.v);
    return m;
}

/* Asks one broker or all brokers for the topic's id. Returns false if a broker doesn't respond, or if two
 * brokers report different ids. */
static bool ask_brokers(struct sql_cluster *c, const char *topic, enum sql_brokers asked, int64_t began_us,
                        struct sql_topic_id *id)
{
    struct sql_topic_id other;
    struct arena a;

    if (c->brokers.len == 0)
        return false;
    arena_init(&a, c->console->heap, SIZE_MAX);

    const struct addresses addresses = list_addresses(c, &a);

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

/* ---- offsets ---- */

/* Fetches once from range->start, and moves range->start past the returned batches. Clears *has_all if an
 * offset has no record, or if weir's client can't be used to find that out. Returns false if the fetch has
 * told nothing, as when this broker isn't the leader. */
static bool check_next_batches(struct sql_cluster *c, struct arena *a, struct slice address,
                               const char *topic, struct sql_range *range, int64_t began_us, bool *has_all)
{
    struct FetchRequest *in = proto_new(&FetchRequest_type, a, 1);
    const int64_t start = range->start;
    struct request r = {0};
    struct batch_view batch;

    in->max_wait_ms = FETCH_WAIT_MS;
    in->min_bytes = 1;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, 1);
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, in->topics.v->partitions, 1);
    in->topics.v->topic = SLICE(topic);
    struct FetchRequest_FetchPartition *wanted = in->topics.v->partitions.v;
    wanted->partition = range->partition;
    wanted->fetch_offset = start;
    wanted->partition_max_bytes = FETCH_BYTES;
    client_call_init(&r.call, API_Fetch, client_any(), in, a);
    r.call.version_max = LEADER_ONLY_VERSION;
    r.call.records_max = BATCH_BYTES_MAX;
    *has_all = send_request(c, &r, address, began_us);
    if (!*has_all)
        return true;

    const struct FetchResponse *out = r.call.out;

    if (!out || out->responses.n != 1 || out->responses.v->partitions.n != 1)
        return false;

    struct slice rest = out->responses.v->partitions.v->records;

    *has_all = err_of_wire(out->responses.v->partitions.v->error_code) != E_OFFSET_OUT_OF_RANGE;
    while (*has_all && range->start < range->end && batch_next(&rest, &batch) == E_OK) {
        *has_all = batch.base_offset <= range->start && batch.count > batch.last_offset_delta;
        range->start = batch.last_offset + 1;
    }
    return !*has_all || range->start > start;
}

/* Tries one broker after the other, until the leader answers. When all brokers have failed in turn, backs off
 * and updates the list of brokers. */
bool sql_cluster_has_all_offsets(struct sql_cluster *c, const char *topic, struct sql_range range,
                                 bool *has_all, struct sql_error *e)
{
    int64_t began_us = console_now_us();
    int32_t partitions;
    struct arena a;
    bool ok = true;

    *has_all = true;
    arena_init(&a, c->console->heap, SIZE_MAX);
    for (int misses = 0; ok && *has_all && range.start < range.end; arena_reset(&a)) {
        const struct addresses addresses = list_addresses(c, &a);

        if (addresses.n > 0 &&
            check_next_batches(c, &a, addresses.v[misses % addresses.n], topic, &range, began_us, has_all)) {
            began_us = console_now_us();
            ok = !sql_cluster_is_interrupted(c) || sql_fail_interrupted(e);
        } else if (++misses % (addresses.n ?: 1) == 0) {
            sql_fail_kafka(e, RD_KAFKA_RESP_ERR__TIMED_OUT, "%s-%d can't be read", topic, range.partition);
            ok = sql_should_retry(c, began_us, e) && sql_cluster_count_partitions(c, topic, &partitions, e);
        }
    }
    arena_drop(&a);
    return ok;
}
