/* Sends each call to the right node. A new call waits until the loop's next turn, so that no call ends inside
 * client_send(). Then the call goes to the connection of its target node. If the target is unknown, the
 * client requests Metadata, and the call waits for the response. A response to an earlier Metadata request
 * doesn't count.
 *
 * The client remembers the addresses of brokers until it closes. It remembers the partitions' leaders until
 * client_forget_leaders(). */
#include "net/client/client_connection.h"
#include "proto/schema/Metadata.h"

/* The leaders of a topic's partitions, from a Metadata response. */
struct topic_leaders {
    struct slice name;
    enum err err;
    int32_t n;
    int32_t leader[]; /* -1 for a partition without a leader */
};

static void metadata_send(struct client *c);

/* ---- Time ---- */

static void timer_set_no_later(struct client *c, int64_t due)
{
    if (due >= c->timer_due)
        return;
    c->timer_due = due;
    timer_set(c->o.net, &c->timer, due);
}

static int64_t call_timeout_ns(const struct client_call *call)
{
    return call->timeout_ns ? call->timeout_ns : call->client->o.timeout_ns;
}

/* Moves the deadline of a patient call to one timeout after the node's last sign of life. The call still
 * ends, because the setup of a connection and the responses before the call's own have limited sizes. */
static void extend_deadline(struct client_call *call)
{
    const bool is_patient = call->is_patient || call->records_max > 0;
    const bool has_connection = call->stage == CALL_WAITING || call->stage == CALL_SENT;

    if (is_patient && has_connection)
        call->deadline = max(call->deadline, call->peer->heard_at + call_timeout_ns(call));
}

/* Ends a call whose deadline has passed. A connection that doesn't respond, or doesn't become ready, is
 * closed as well. */
static void call_expire(struct client_call *call)
{
    struct peer *p = call->peer;

    if (call->stage == CALL_SENT) {
        peer_fail(p, E_TIMEOUT); /* ends this call too */
    } else if (call->stage == CALL_BOOTSTRAP) {
        bootstrap_expire_call(call->client, call);
    } else if (call->stage != CALL_FINISHED) {
        if (call->stage == CALL_WAITING && p->state != PEER_READY) {
            peer_record_error(p, E_TIMEOUT, SLICE_NULL);
            call->connect_error = &p->error;
            peer_fail(p, E_TIMEOUT);
        }
        call_end(call, E_TIMEOUT);
    }
}

/* Retries the Metadata request if that is due, ends the calls whose deadlines have passed, and sets the timer
 * for the next of these times. */
static void on_timer(struct timer *timer)
{
    struct client *c = container_of(timer, struct client, timer);
    const int64_t now = loop_now(c->o.net);
    int64_t next = INT64_MAX;
    struct list seen;

    c->timer_due = INT64_MAX;
    if (c->retry_at <= now) {
        c->retry_at = INT64_MAX;
        metadata_send(c);
    }
    list_init(&seen);
    /* Ending a call may start or end other calls. So each call is moved to `seen`, and the walk always takes
     * the first of the rest. */
    while (!list_empty(&c->all)) {
        struct client_call *call = container_of(c->all.next, struct client_call, all);

        list_remove(&call->all);
        list_add(&seen, &call->all);
        extend_deadline(call);
        if (call->deadline <= now)
            call_expire(call);
        else
            next = min(next, call->deadline);
    }
    list_take(&c->all, &seen);
    timer_set_no_later(c, min(next, c->retry_at));
}

/* ---- Metadata ---- */

static struct peer *find_peer_by_node(struct client *c, int32_t node)
{
    return map_get(&c->by_node, slice_of(&node, sizeof(node)));
}

void client_set_address(struct client *c, int32_t node, struct slice host, uint16_t port)
{
    struct peer *p = find_peer_by_node(c, node);

    if (node < 0)
        return;
    if (!p)
        (void)peer_new(c, node, host, port);
    else if (p->state == PEER_IDLE)
        peer_set_address(p, host, port);
}

/* Returns the peer for calls to an address. Such peers have no node id. An idle peer is reused for another
 * address, so that they don't pile up. */
static struct peer *get_peer_for_address(struct client *c, struct slice host, uint16_t port)
{
    struct peer *idle = NULL;

    list_each (it, &c->peers) {
        struct peer *p = container_of(it, struct peer, link);

        if (p->node >= 0 || p->is_bootstrap)
            continue;
        if (p->port == port && slice_eq(SLICE(p->host), host))
            return p;
        if (p->state == PEER_IDLE)
            idle = p;
    }
    if (idle) {
        peer_set_address(idle, host, port);
        return idle;
    }
    return peer_new(c, -1, host, port);
}

static bool is_local(const struct client *c, int32_t node)
{
    return c->o.local.loop && node == c->o.local.node;
}

bool client_has_connection(struct client *c, int32_t node)
{
    const struct peer *p = find_peer_by_node(c, node);

    return is_local(c, node) || (p && p->state != PEER_IDLE);
}

bool client_is_resolving(struct client *c)
{
    list_each (it, &c->peers)
        if (container_of(it, struct peer, link)->state == PEER_LOOKUP)
            return true;
    return false;
}

uint64_t client_bytes_received(struct client *c, int32_t node)
{
    const struct peer *p = find_peer_by_node(c, node);

    return p ? p->received : 0;
}

/* Closes the connection, and ends its calls with E_CANCELED. A lookup in progress can't be interrupted, so
 * the calls that wait for a lookup are ended here. */
static void peer_cancel(struct peer *p)
{
    while (p->state == PEER_LOOKUP && !list_empty(&p->waiting))
        call_end(container_of(p->waiting.next, struct client_call, link), E_CANCELED);
    peer_fail(p, E_CANCELED);
}

void client_disconnect(struct client *c, int32_t node)
{
    struct peer *p = find_peer_by_node(c, node);

    while (is_local(c, node) && !list_empty(&c->local_calls))
        call_end(list_first(&c->local_calls, struct client_call, link), E_CANCELED);
    if (p)
        peer_cancel(p);
}

void client_call_disconnect(const struct client_call *call)
{
    peer_cancel(call->peer);
}

void client_disconnect_all(struct client *c)
{
    list_each (it, &c->peers)
        peer_cancel(container_of(it, struct peer, link));
}

static void brokers_learn(struct client *c, const struct MetadataResponse *m)
{
    each (b, m->brokers)
        if (b->port >= 0 && b->port <= UINT16_MAX)
            client_set_address(c, b->node_id, b->host, (uint16_t)b->port);
}

/* Remembers the leaders of a topic's partitions, or the topic's error. */
static void topic_learn(struct client *c, const struct MetadataResponse_MetadataResponseTopic *t)
{
    int32_t n = t->error_code ? 0 : t->partitions.n;

    each (partition, t->partitions)
        if (partition->partition_index < 0 || partition->partition_index >= t->partitions.n)
            n = 0; /* Partitions must be numbered without gaps, so these are ignored. */

    /* The topic's name is stored behind the leaders. */
    struct topic_leaders *l = heap_alloc(c->heap, sizeof(*l) + (size_t)n * sizeof(*l->leader) + t->name.len);

    l->err = t->error_code ? err_of_wire(t->error_code) : E_OK;
    l->n = n;
    for (int i = 0; i < n; i++)
        l->leader[i] = -1;
    for (int i = 0; i < n; i++)
        l->leader[t->partitions.v[i].partition_index] = t->partitions.v[i].leader_id;
    l->name = slice_of((uint8_t *)&l->leader[n], t->name.len);
    memcpy(l->name.p, t->name.p, t->name.len);

    struct topic_leaders *old = map_remove(&c->topics, l->name);

    heap_free(c->heap, old);
    (void)map_put(&c->topics, l->name, l);
}

void client_forget_leaders(struct client *c)
{
    map_each (struct topic_leaders, l, &c->topics) {
        (void)map_remove(&c->topics, l->name);
        heap_free(c->heap, l);
    }
}

/* ---- Routing ---- */

/* Finds the connection for a call, from what the client knows now. E_LEADER_NOT_AVAILABLE means that the
 * partition may have a leader soon. */
static enum err find_target_peer(struct client *c, const struct client_call *call, struct peer **out)
{
    const struct client_route *r = &call->route;
    int32_t node = r->node;

    if (r->target == CLIENT_ADDRESS) {
        *out = get_peer_for_address(c, r->host, r->port);
        return E_OK;
    }
    if (r->target == CLIENT_LEADER) {
        const struct topic_leaders *l = map_get(&c->topics, r->topic);

        if (!l)
            return E_UNKNOWN_TOPIC_OR_PARTITION;
        if (l->err)
            return l->err;
        if (r->partition < 0 || r->partition >= l->n)
            return E_UNKNOWN_TOPIC_OR_PARTITION;
        node = l->leader[r->partition];
        if (node < 0)
            return E_LEADER_NOT_AVAILABLE;
    }
    *out = node < 0 ? NULL : find_peer_by_node(c, node);
    return *out ? E_OK : E_BROKER_NOT_AVAILABLE;
}

/* Lets the call wait for a Metadata response. The first request is sent at once. Further requests, for a
 * partition without a leader, are sent after a pause. */
static void wait_for_metadata(struct client *c, struct client_call *call)
{
    call->stage = CALL_UNROUTED;
    list_remove(&call->link);
    list_add(&c->unrouted, &call->link);
    if (!call->has_metadata) {
        c->metadata_wanted = true;
    } else {
        c->retry_at = loop_now(c->o.net) + CLIENT_RETRY_NS;
        timer_set_no_later(c, c->retry_at);
    }
}

/* Hands the call to its target. An unknown target is an error only once fresh metadata has confirmed that. */
static void call_route(struct client *c, struct client_call *call)
{
    if (call->route.target == CLIENT_NODE && is_local(c, call->route.node)) {
        local_send(c, call);
        return;
    }
    if (call->route.target == CLIENT_ANY) {
        bootstrap_add_call(c, call);
        return;
    }

    struct peer *p;
    const enum err err = find_target_peer(c, call, &p);

    if (!err)
        peer_add_call(p, call);
    else if (call->has_metadata && err != E_LEADER_NOT_AVAILABLE)
        call_end(call, err);
    else
        wait_for_metadata(c, call);
}

/* Learns the brokers and the leaders, and routes the waiting calls again. If the Metadata request has failed,
 * those calls fail with its error. */
static void metadata_done(struct client_call *metadata_call)
{
    struct client *c = container_of(metadata_call, struct client, metadata_call);
    const struct MetadataResponse *m = metadata_call->out;
    struct list again;

    c->metadata_busy = false;
    if (m) {
        brokers_learn(c, m);
        each (topic, m->topics)
            if (topic->name.p)
                topic_learn(c, topic);
    }
    list_init(&again);
    list_take(&again, &c->unrouted);
    while (!list_empty(&again)) {
        struct client_call *call = container_of(again.next, struct client_call, link);

        if (!m) {
            call->connect_error = metadata_call->connect_error;
            call_end(call, metadata_call->err);
        } else if (call->metadata_request == c->metadata_requests) {
            call->has_metadata = true;
            call_route(c, call);
        } else { /* The call is newer than the request, and needs another one. */
            list_remove(&call->link);
            list_add(&c->unrouted, &call->link);
            c->metadata_wanted = true;
        }
    }
    if (c->metadata_wanted)
        metadata_send(c);
}

static bool topic_is_requested(const struct MetadataRequest *in, struct slice name)
{
    each (topic, in->topics)
        if (slice_eq(topic->name, name))
            return true;
    return false;
}

/* Requests the brokers and the topics of all calls that have no target yet. */
static void metadata_send(struct client *c)
{
    int n = 0;

    if (c->metadata_busy || c->closing)
        return;
    c->metadata_busy = true;
    c->metadata_wanted = false;
    c->metadata_requests++;
    arena_reset(&c->metadata_arena);

    struct MetadataRequest *in = proto_new(&MetadataRequest_type, &c->metadata_arena, 1);

    list_each (it, &c->unrouted) {
        struct client_call *call = container_of(it, struct client_call, link);

        call->metadata_request = c->metadata_requests;
        n += call->route.target == CLIENT_LEADER;
    }
    PROTO_ARRAY_NEW(&c->metadata_arena, MetadataRequest_MetadataRequestTopic, in->topics, n);
    in->topics.n = 0;
    list_each (it, &c->unrouted) {
        struct client_call *call = container_of(it, struct client_call, link);

        if (call->route.target == CLIENT_LEADER && !topic_is_requested(in, call->route.topic))
            in->topics.v[in->topics.n++].name = arena_copy(&c->metadata_arena, call->route.topic);
    }
    in->allow_auto_topic_creation = false;
    client_call_init(&c->metadata_call, API_Metadata, client_any(), in, &c->metadata_arena);
    c->metadata_call.version_min = 4; /* the first version that can forbid topic creation */
    c->metadata_call.done = metadata_done;
    client_send(c, &c->metadata_call);
}

/* ---- Calls ---- */

void client_call_init(struct client_call *call, int16_t api_key, struct client_route to, const void *in,
                      struct arena *arena)
{
    const struct proto_api *api = proto_api(api_key);

    ASSERT(api && arena->max == SIZE_MAX);
    *call = (struct client_call){.api = api,
                                 .version_min = api->version_min,
                                 .version_max = api->stable_max,
                                 .route = to,
                                 .in = in,
                                 .arena = arena};
}

static void route_new_calls_or_close(struct msg *msg);

static void schedule_client_work(struct client *c)
{
    if (c->work_posted)
        return;
    c->work_posted = true;
    loop_post(c->o.net, &c->work, route_new_calls_or_close);
}

void client_send(struct client *c, struct client_call *call)
{
    ASSERT(call->done);
    call->client = c;
    call->stage = CALL_FRESH;
    call->connect_error = NULL;
    call->deadline = loop_now(c->o.net) + call_timeout_ns(call);
    bytes_init(&call->frame, c->heap);
    list_add(&c->fresh, &call->link);
    list_add(&c->all, &call->all);
    timer_set_no_later(c, call->deadline);
    schedule_client_work(c);
}

/* Ends the calls that can end now, and closes the connections, which ends the calls that were sent. Returns
 * true if no call and no connection is left. */
static bool cancel_remaining_calls(struct client *c)
{
    bool idle = true;
    struct list sent;

    list_init(&sent);
    while (!list_empty(&c->all)) {
        struct client_call *call = container_of(c->all.next, struct client_call, all);

        if (call->stage != CALL_SENT && call->stage != CALL_FINISHED) {
            call_end(call, E_CANCELED);
            continue;
        }
        list_remove(&call->all);
        list_add(&sent, &call->all);
    }
    list_take(&c->all, &sent);
    list_each (it, &c->peers) {
        struct peer *p = container_of(it, struct peer, link);

        peer_fail(p, E_CANCELED);
        idle = idle && p->state == PEER_IDLE;
    }
    return idle && list_empty(&c->all);
}

static void client_free(struct client *c)
{
    void (*closed)(void *arg) = c->closed;
    void *arg = c->closed_arg;

    while (!list_empty(&c->peers))
        peer_free(container_of(c->peers.next, struct peer, link));
    client_forget_leaders(c);
    map_drop(&c->topics);
    map_drop(&c->by_node);
    arena_drop(&c->metadata_arena);
    timer_stop(&c->timer);
    timer_stop(&c->bootstrap.timer);
    vector_drop(c->heap, &c->bootstrap.servers);
    client_security_unref(c->o.security);
    heap_free(c->heap, c->bootstrap_text);
    heap_free(c->heap, c->client_id);
    heap_free(c->heap, c->software_version);
    heap_free(c->heap, c);
    closed(arg);
}

static void route_new_calls_or_close(struct msg *msg)
{
    struct client *c = container_of(msg, struct client, work);
    struct list fresh;

    c->work_posted = false;
    if (c->closing) {
        if (cancel_remaining_calls(c) && !c->work_posted)
            client_free(c);
        return;
    }
    list_init(&fresh);
    list_take(&fresh, &c->fresh);
    while (!list_empty(&fresh))
        call_route(c, container_of(fresh.next, struct client_call, link));
    if (c->metadata_wanted)
        metadata_send(c);
}

void client_on_peer_idle(struct client *c)
{
    if (c->closing)
        schedule_client_work(c);
}

void client_close(struct client *c, void (*closed)(void *arg), void *arg)
{
    ASSERT(!c->closing);
    c->closing = true;
    c->closed = closed;
    c->closed_arg = arg;
    schedule_client_work(c);
}

/* ---- For error messages ---- */

const char *client_bootstrap(const struct client *c)
{
    return c->bootstrap_text;
}

const char *client_error_text(const struct client *c)
{
    return c->why;
}

/* ---- Start ---- */

bool client_parse_address(struct slice text, struct slice *host, uint16_t *port)
{
    enum { PORT_DIGITS_MAX = 5 };
    size_t port_at = text.len; /* the position behind the last colon */
    uint32_t number = 0;

    while (port_at > 0 && text.p[port_at - 1] != ':')
        port_at--;

    const size_t n_digits = text.len - port_at;

    if (port_at < 2 || n_digits == 0 || n_digits > PORT_DIGITS_MAX || memchr(text.p, ',', text.len))
        return false;
    for (size_t i = port_at; i < text.len; i++) {
        if (text.p[i] < '0' || text.p[i] > '9')
            return false;
        number = number * 10 + (text.p[i] - '0');
    }
    *host = slice_of(text.p, port_at - 1);
    if (host->p[0] == '[' && host->p[host->len - 1] == ']')
        *host = slice_of(host->p + 1, host->len - 2);
    *port = (uint16_t)number;
    return number > 0 && number <= UINT16_MAX && host->len > 0;
}

/* Creates a peer for each server of the list. Returns false if an address is malformed, or the list has
 * none. */
static bool bootstrap_parse(struct client *c, const char *text)
{
    while (*text) {
        size_t len = strcspn(text, ",");
        struct slice one = slice_of(text, len), host;
        uint16_t port;

        while (one.len && one.p[0] == ' ')
            one = slice_of(one.p + 1, one.len - 1);
        while (one.len && one.p[one.len - 1] == ' ')
            one.len--;
        if (one.len && !client_parse_address(one, &host, &port))
            return false;
        if (one.len) {
            struct peer *p = peer_new(c, -1, host, port);

            p->is_bootstrap = true;
            *vector_add(c->heap, &c->bootstrap.servers) = p;
        }
        text += len + (text[len] == ',');
    }
    return c->bootstrap.servers.n > 0;
}

static void ignore_closed(void *arg)
{
}

enum err client_new(const struct client_options *options, struct client **out)
{
    struct heap *h = io_heap(options->io);
    struct client *c = heap_alloc(h, sizeof(*c));
    uint64_t seed;

    ASSERT(options->timeout_ns > 0);
    io_random(options->io, &seed, sizeof(seed));
    c->heap = h;
    c->o = *options;
    (void)client_security_ref(c->o.security);
    c->bootstrap_text = heap_str(h, SLICE(options->bootstrap ? options->bootstrap : ""));
    c->client_id = heap_str(h, SLICE(options->client_id));
    c->software_version = heap_str(h, SLICE(options->software_version));
    c->why = "";
    list_init(&c->bootstrap.waiting);
    list_init(&c->peers);
    list_init(&c->all);
    list_init(&c->fresh);
    list_init(&c->unrouted);
    list_init(&c->local_calls);
    c->timer.fire = on_timer;
    c->timer_due = c->retry_at = INT64_MAX;
    c->closed = ignore_closed;
    arena_init(&c->metadata_arena, h, SIZE_MAX);
    map_init(&c->topics, h, seed);
    map_init(&c->by_node, h, seed);
    if (!bootstrap_parse(c, c->bootstrap_text) && options->bootstrap) {
        client_free(c);
        return E_INVALID_REQUEST;
    }
    *out = c;
    return E_OK;
}
