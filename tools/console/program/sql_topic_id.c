/* The ids of topics, for tools/sql/common/cluster.h. librdkafka tells them only since 2.3, so weir's own client asks. All handles take
 * turns with one client. It isn't that of the registry, so a slow registry delays no check of an id. */
#include "tools/client/session.h"
#include "tools/console/program/sql_cluster.h"
#include "tools/console/program/tool.h"
#include <pthread.h>
#include <signal.h>

enum { TURN_WAIT_MS = 2, BACK_OFF_MS = 100 };

static pthread_mutex_t turn_lock = PTHREAD_MUTEX_INITIALIZER;

/* NULL: weir's client doesn't accept the user's settings. */
static struct tool *get_client(struct console *c)
{
    if (!c->id_client) {
        sigset_t blocked; /* the client changes this for its thread */

        (void)pthread_sigmask(SIG_SETMASK, NULL, &blocked);
        c->id_client = heap_alloc(c->heap, sizeof(*c->id_client));
        console_tool_open(c, c->id_client, true);
        (void)session_begin(c->id_client);
        (void)pthread_sigmask(SIG_SETMASK, &blocked, NULL);
    }
    return c->id_client->ended ? NULL : c->id_client;
}

void console_close_id_client(struct console *c, int exit_code)
{
    if (c->id_client)
        console_tool_close(c->id_client, exit_code);
    heap_free(c->heap, c->id_client);
}

static bool read_id(const struct client_call *call, struct uuid *id)
{
    const struct MetadataResponse *m = call->out;

    if (call->err || m->topics.n != 1)
        return false;
    *id = m->topics.v[0].topic_id;
    return true;
}

/* False: a broker hasn't responded, or two disagree. */
static bool ask_brokers(struct tool *t, const char *topic, enum sql_brokers asked, struct uuid *id)
{
    struct MetadataRequest_MetadataRequestTopic wanted = {.name = SLICE(topic)};
    const struct MetadataRequest in = {.topics = {&wanted, 1}};
    VECTOR(const struct client_call *) calls = {0};
    struct uuid other;

    session_reset_arena(t);
    const struct client_call *first = session_try(t, client_any(), API_Metadata, &in);
    const struct MetadataResponse *m = first->out;

    if (!read_id(first, id))
        return false;
    for (int i = 0; asked == SQL_ALL_BROKERS && i < m->brokers.n; i++) {
        const struct MetadataResponse_MetadataResponseBroker *b = &m->brokers.v[i];

        session_set_node_address(t, b->node_id, b->host, (uint16_t)b->port);
        *vector_add(session_arena(t), &calls) =
            session_queue_call(t, client_node(b->node_id), API_Metadata, &in);
    }
    session_wait(t);
    for (int i = 0; i < calls.n; i++)
        if (!read_id(calls.v[i], &other) || !uuid_eq(other, *id))
            return false;
    return true;
}

bool sql_cluster_find_topic_id(struct sql_cluster *c, const char *topic, enum sql_brokers asked,
                               struct uuid *id, struct sql_error *e)
{
    const int64_t deadline_us = console_now_us() + c->timeout_us;

    *id = (struct uuid){0};
    do {
        const bool has_turn =
            pthread_mutex_trylock(&turn_lock) == 0; /* a wait for a lock can't be interrupted */

        if (has_turn) {
            struct tool *t = get_client(c->console);
            const bool is_done = !t || ask_brokers(t, topic, asked, id);

            (void)pthread_mutex_unlock(&turn_lock);
            if (is_done)
                return true;
        }
        if (!sql_cluster_sleep_until(c,
                                     sql_cluster_monotonic_ms(c) + (has_turn ? BACK_OFF_MS : TURN_WAIT_MS)))
            return sql_fail_interrupted(e);
    } while (console_now_us() < deadline_us);
    return sql_fail_kafka(e, RD_KAFKA_RESP_ERR__TIMED_OUT, "the id of %s can't be read", topic);
}
