/* Decides when a request may start, and counts all memory that it takes (budget.h has the rules).
 *
 *   length ─► fits in its user's share? ── yes ─► read, decode, handle, respond ─► all its memory is returned
 *                  ▲        │ no                           │ grows beyond a limit
 *                  └─ the connection waits                 └─► it changes nothing more, and its connection closes
 *
 * 1. A request that has started never waits for its user's share of request memory, so requests can't
 *    deadlock.
 * 2. On each loop, the connections of a user start their requests in the order in which they began to wait,
 *    but small requests may overtake. A user who waits delays no other user.
 * 3. Loops don't wake each other when they return memory. A loop on which a connection waits looks again
 *    every few milliseconds.
 * 4. A connection's first request starts at once if it is very small and its share is within the limit for
 *    growth. The reason: until that request is read, a node's connection can't be told from a client's.
 * 5. Producers that a slow disk has throttled get only a part of their user's share. Their next batches may
 *    have to wait for that disk, and the user's requests for other disks need the rest. */
#include "broker/request/internal.h"
#include "proto/bigend.h"

enum {
    FIRST_FRAME_BYTES = 1024,      /* "very small" in rule 4 */
    SMALL_FRAME_BYTES = 16 * 1024, /* "small" in rule 2 */
    GROWTH_FREE = 16 * 1024,       /* a request that has started may always grow by this much */
    CONN_PART = 16,                /* a connection may hold 1/CONN_PART of the budget, plus one request */
    THROTTLED_PART = 16            /* the same for all throttled producers of a user */
};

/* ---- Which slot is charged ---- */

static struct budget_slot *budget_slot_of_user(struct net *net, struct slice name, const struct addr *peer)
{
    return budget_slot_of_client(&net->shared->budgets, user_or_address(name, peer->ip));
}

bool budget_slot_is_cluster(const struct net *net, const struct budget_slot *a)
{
    return a->requests.budget == &net->shared->budgets.cluster;
}

static bool has_cluster_action(const struct conn *c)
{
    const struct authorizer *authorizer = c->net->shared->node->authorizer;
    struct acl_question q = {.who = principal_anonymous,
                             .ip = c->peer.ip,
                             .operation = OP_CLUSTER_ACTION,
                             .type = RES_CLUSTER,
                             .name = CLUSTER_NAME};

    if (c->authentication.name.p)
        q.who.name = c->authentication.name;
    return !authorizer || authorizer_allows(authorizer, c->net->owner->image, &q);
}

/* A connection uses the cluster's budget if it has CLUSTER_ACTION, and has a broker's client id or is on the
 * controller listener. CLUSTER_ACTION alone isn't enough: super users have it, and so has everybody if there
 * are no ACLs. */
static struct budget_slot *budget_slot_of_conn(struct conn *c)
{
    if (conn_is_unauthenticated(c))
        return budget_slot_of_unauthenticated(&c->net->shared->budgets);
    if (!c->slot)
        c->slot = budget_slot_of_user(c->net, c->authentication.name, &c->peer);
    const bool looks_like_node = c->has_broker_client_id || c->net_listener->early;

    if (looks_like_node && !budget_slot_is_cluster(c->net, c->slot) && has_cluster_action(c))
        c->slot = budget_slot_of_node(&c->net->shared->budgets);
    return c->slot;
}

void admission_note_client_id(struct conn *c, struct slice client_id)
{
    struct slice prefix = SLICE("broker-"); /* Kafka's brokers use "broker-" and their id */

    c->has_broker_client_id = client_id.len > prefix.len &&
                              slice_eq(slice_of(client_id.p, prefix.len), prefix) &&
                              client_id.p[prefix.len] >= '0' && client_id.p[prefix.len] <= '9';
}

/* ---- The connections of a user ---- */

/* Nodes and super users are bound only by the listeners' limits. */
bool admission_admit_user(struct conn *c)
{
    struct growth g = {.bytes = 1};
    size_t used = accounts_used(c->net->shared->node->accounts, ACCOUNT_CONNECTIONS);

    if (c->is_counted || c->beyond_limits || c->net_listener->early)
        return true;
    g.user = account_growth_user(conn_account(c), ACCOUNT_CONNECTIONS);
    if (!growth_fits(g, used, (size_t)c->connections_max) && !has_cluster_action(c)) {
        TRACE_CLIENT(c->net, &c->peer, net_refused, "its user has reached its part of max.connections");
        return false;
    }
    c->is_counted = true;
    account_charge(c->account, ACCOUNT_CONNECTIONS, 1);
    return true;
}

/* ---- The memory of a request ---- */

static struct share *request_memory_share(const struct net_request *q)
{
    return &q->slot->requests;
}

/* Counts memory that one of the request's arenas has allocated, on any thread. Returns false if the request
 * has grown beyond its own limit or its user's. */
static bool charge_request_growth(struct allowance *a, size_t bytes)
{
    struct net_request *q = container_of(a, struct net_request, allowance);
    int64_t grown = atomic_fetch_add(&q->grown, (int64_t)bytes) + (int64_t)bytes;
    bool fits = share_charge(request_memory_share(q), (int64_t)bytes);

    return grown <= GROWTH_FREE || (fits && grown <= q->growth_max);
}

static int64_t request_bytes_held(const struct net_request *q)
{
    return q->charged + atomic_load(&q->grown);
}

void request_charge(struct net_request *q, int64_t bytes)
{
    q->charged += bytes;
    (void)share_charge(request_memory_share(q), bytes);
}

/* Begins to count the request's memory in `slot`. `taken` is the bytes that share_try_reserve() has already
 * reserved for the request. */
static void start_request_charging(struct net_request *q, struct budget_slot *slot, int64_t taken)
{
    size_t size = sizeof(*q) + q->buf.capacity + q->encoded.capacity + arena_size(&q->decoded) +
                  arena_size(&q->r.arena);

    q->slot = slot;
    q->growth_max = budget_request_max(slot->requests.budget) - (int64_t)q->r.frame.len;
    q->allowance.count = charge_request_growth;
    q->decoded.allowance = q->r.arena.allowance = &q->allowance;
    q->charged = taken;
    request_charge(q, (int64_t)size - taken);
}

/* Sets how much the request adds to the memory of its user's throttled producers (rule 5). */
static void set_throttled_bytes(struct net_request *q, int64_t bytes)
{
    q->net->slot_throttled[q->slot - q->net->shared->budgets.slots] += bytes - q->throttled;
    q->throttled = bytes;
}

void request_start_charging_embedded(struct net_request *q, struct net_request *outer)
{
    struct budget_slot *slot = budget_slot_of_user(q->net, q->r.principal->name, q->r.peer);

    (void)share_charge(request_memory_share(outer), -request_bytes_held(outer));
    set_throttled_bytes(outer, 0);
    outer->slot = slot;
    (void)share_charge(request_memory_share(outer), request_bytes_held(outer));
    start_request_charging(q, slot, 0);
}

void request_start_charging_local(struct net_request *q)
{
    start_request_charging(q, budget_slot_of_node(&q->net->shared->budgets), 0);
}

/* Updates how much of its connection's memory limit the request uses. */
static void conn_charge(struct net_request *q, int64_t bytes)
{
    if (q->r.conn)
        q->r.conn->held += bytes - q->conn_charged;
    q->conn_charged = bytes;
}

void request_end_charging(struct net_request *q)
{
    conn_charge(q, 0);
    set_throttled_bytes(q, 0);
    (void)share_charge(request_memory_share(q), -request_bytes_held(q));
}

size_t request_growth_left(const struct net_request *q)
{
    int64_t left = q->growth_max - atomic_load(&q->grown);

    return (size_t)max(left, GROWTH_FREE);
}

void request_charge_to_conn(struct net_request *q)
{
    conn_charge(q, request_bytes_held(q));
}

bool request_may_wait(struct request *r)
{
    struct net_request *q = container_of(r, struct net_request, r);

    request_charge_to_conn(q);
    return !allowance_exceeded(&q->allowance) && share_may_wait(request_memory_share(q));
}

void request_throttle_for_disk(struct request *r, int32_t ms)
{
    if (r->throttle_ms < ms) {
        r->throttle_ms = ms;
        container_of(r, struct net_request, r)->waits_for_disk = true;
    }
    if (r->conn)
        r->conn->was_throttled = ms > 0;
}

void memory_exceeded_log(struct net *net, const struct addr *peer, const char *request)
{
    atomic_store(&net->shared->exceeded_at, loop_now(net->loop));
    TRACE_CLIENT(net, peer, net_memory_exceeded, request, CLIENT_ELEMENTS_MAX,
                 (long long)budget_request_max(&net->shared->budgets.clients));
}

/* ---- Connections that wait ---- */

/* Creates the request for the frame whose length has arrived. Before the login, the buffer starts small, so
 * that a length alone can't make the node allocate memory. */
static void start_reading_frame(struct conn *c, struct budget_slot *slot, int64_t taken)
{
    size_t size = get_be32(c->head);
    const size_t buffer_bytes = conn_is_unauthenticated(c) ? min(size, (size_t)LOGIN_FRAME_FIRST) : size;
    struct net_request *q = request_new(c->net, buffer_bytes);

    q->r.frame.len = size;
    q->r.conn = c;
    start_request_charging(q, slot, taken);
    conn_charge(q, (int64_t)q->r.frame.len);
    if (c->was_throttled)
        set_throttled_bytes(q, (int64_t)size);
    c->has_started = true;
    conn_read_frame(c, q);
}

/* Returns true if the user's throttled producers hold their part of the budget (rule 5). Each loop has its
 * own part, or else the loop that returns memory would always be the first to take it again. */
static bool is_throttled_part_full(const struct net *net, const struct budget_slot *slot)
{
    return net->slot_throttled[slot - net->shared->budgets.slots] >
           slot->requests.budget->max / THROTTLED_PART / net->shared->node->serving->n;
}

/* Reserves memory for the next frame and starts to read it. Returns false if the connection has to wait. */
static bool try_admit_frame(struct conn *c)
{
    struct net *net = c->net;
    struct budget_slot *slot = budget_slot_of_conn(c);
    bool *waits = &net->slot_waits[slot - net->shared->budgets.slots];
    int64_t size = get_be32(c->head);

    if (c->held > slot->requests.budget->max / CONN_PART)
        return false;
    if (c->was_throttled && is_throttled_part_full(net, slot))
        return false;
    if (size <= SMALL_FRAME_BYTES && share_try_reserve_small(&slot->requests, size)) {
        start_reading_frame(c, slot, size);
        return true;
    }
    /* If another connection of the user waits already, this one queues behind it (rule 2). */
    if (!*waits && share_try_reserve(&slot->requests, size, loop_now(net->loop))) {
        start_reading_frame(c, slot, size);
        return true;
    }
    *waits = true;
    atomic_store(&net->shared->waited_at, loop_now(net->loop));
    return false;
}

static void retry_later(struct net *net)
{
    if (list_empty(&net->retry.link))
        timer_set(net->loop, &net->retry, loop_now(net->loop) + MEMORY_RETRY_NS);
}

void admission_retry(struct timer *timer)
{
    struct net *net = container_of(timer, struct net, retry);
    struct list turn, refused;
    struct conn *c;

    list_init(&turn);
    list_init(&refused);
    list_take(&turn, &net->waiting);
    memset(net->slot_waits, 0, sizeof(net->slot_waits));
    while ((c = list_first(&turn, struct conn, wait))) {
        list_remove(&c->wait);
        if (try_admit_frame(c))
            conn_resume(c); /* may wait again, with its next request */
        else
            list_add(&refused, &c->wait);
    }
    /* The refused connections keep their places before those that have begun to wait meanwhile. */
    list_take(&refused, &net->waiting);
    list_take(&net->waiting, &refused);
    if (!list_empty(&net->waiting))
        retry_later(net);
}

bool admission_admit_frame(struct conn *c)
{
    struct budget_slot *slot = budget_slot_of_conn(c);
    size_t size = get_be32(c->head);

    if ((int64_t)size > budget_request_max(slot->requests.budget)) {
        memory_exceeded_log(c->net, &c->peer, "its frame");
        conn_close(c);
        return false;
    }
    /* Rule 4. Charging 0 bytes only tests the limit for growth. */
    if (!c->has_started && size <= FIRST_FRAME_BYTES && share_charge(&slot->requests, 0)) {
        start_reading_frame(c, slot, 0);
        return true;
    }
    if (try_admit_frame(c))
        return true;
    TRACE(c->net->io, net_memory_wait, size);
    list_add(&c->net->waiting, &c->wait);
    retry_later(c->net);
    return false;
}
