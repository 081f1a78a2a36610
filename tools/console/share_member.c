#include "tools/console/share_member.h"
#include "base/time.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/ShareAcknowledge.h"
#include "proto/schema/ShareFetch.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "tools/groups/share_groups.h"
#include <stdlib.h>

enum { EPOCH_OPEN = 0, EPOCH_CLOSE = -1 }; /* of a member, and of a share session */
enum { ACQUIRE_BATCHES = 0, ACQUIRE_RECORD_LIMIT = 1 };
enum {
    FETCH_WAIT_MS = 200, /* short, because a poll waits for its slowest leader */
    RETRY_MS = 100,
    CALL_MS = 10000, /* so that the locks at other leaders outlast a leader that hangs */
    CLOSE_MS = 3000,
    WARN_AFTER_MS = 5000,
    JOIN_MS = 10000, /* a healthy group assigns partitions sooner */
};

struct assigned_partition {
    struct uuid topic_id;
    int32_t index;
};

/* A broker that leads some of the member's partitions. The member has one share session with each. */
struct leader {
    int32_t node;
    int32_t epoch; /* of the next request in its share session */
    VECTOR(struct ShareFetchRequest_FetchPartition) partitions;
    /* This poll's ShareFetch, and then its ShareAcknowledge; NULL if there is none. */
    struct client_call *call;
};

struct share_member {
    struct tool *t;
    struct share_member_options o;

    /* The group. */
    char id[UUID_TEXT_LEN + 1];
    int32_t coordinator; /* -1: unknown */
    int32_t epoch;
    int64_t heartbeat_due, opened_at;
    VECTOR(struct assigned_partition) assigned; /* sorted */

    /* The cluster, as of the last Metadata response. */
    struct arena arena;
    struct uuid topic_id;
    VECTOR(int32_t) brokers;
    VECTOR(struct leader) leaders;
    bool stale; /* Metadata must be requested again */
    int64_t refresh_due;
    uint32_t contact; /* selects the broker that gets requests which any broker can answer */

    uint32_t polls;
    bool busy; /* the last poll got records, so the next doesn't wait at idle leaders */

    /* The last temporary error. A poll without trouble clears it. */
    enum err error;
    int64_t error_since;
    bool warned;
};

/* ---- Errors ---- */

static bool is_permanent(enum err err)
{
    return err == E_GROUP_AUTHORIZATION_FAILED || err == E_TOPIC_AUTHORIZATION_FAILED ||
           err == E_SASL_AUTHENTICATION_FAILED || err == E_UNSUPPORTED_VERSION || err == E_INVALID_REQUEST ||
           err == E_INVALID_TOPIC_EXCEPTION || err == E_INVALID_GROUP_ID || err == E_GROUP_ID_NOT_FOUND ||
           err == E_GROUP_MAX_SIZE_REACHED;
}

static void fail(struct share_member *m, const char *why)
{
    if (!m->t->ended)
        tool_fail(m->t, "share group %s can't read topic %s: %s", m->o.group, m->o.topic, why);
}

/* Returns true if `err` is E_OK. A permanent error ends the command. Any other error is remembered, and makes
 * the member request the metadata again. */
static bool error_check(struct share_member *m, enum err err, struct slice message)
{
    if (is_permanent(err)) {
        fail(m, share_error_text(m->t, err_wire(err), message));
    } else if (err) {
        if (!m->error)
            m->error_since = session_now(m->t);
        m->error = err;
        m->stale = true;
    }
    return !err;
}

static bool code_check(struct share_member *m, int16_t code, struct slice message)
{
    return error_check(m, err_of_wire(code), message);
}

bool share_member_is_joining(const struct share_member *m)
{
    return !m->error && m->assigned.n == 0 && session_now(m->t) - m->opened_at < JOIN_MS * NS_PER_MS;
}

/* Returns why the member can't fetch, or NULL if it can, or is still joining. */
static const char *why_stalled(const struct share_member *m)
{
    if (m->error)
        return err_text(m->error);
    if (m->assigned.n == 0 && !share_member_is_joining(m))
        return "the group has assigned no partition, and its coordinator's log may say why";
    return NULL;
}

void share_member_fail_if_stalled(struct share_member *m)
{
    const char *why = why_stalled(m);

    if (why)
        fail(m, why);
}

static void warn_once_if_stalled(struct share_member *m, int64_t now)
{
    const char *why = why_stalled(m);

    if (!why) {
        m->warned = false;
    } else if (!m->warned && (!m->error || now - m->error_since > WARN_AFTER_MS * NS_PER_MS)) {
        tool_warn(m->t, "weir: still trying to read topic %s: %s; `weir status` shows what is down",
                  m->o.topic, why);
        m->warned = true;
    }
}

/* ---- Calls ---- */

static struct client_call *queue_call(struct share_member *m, struct client_route route, int16_t api_key,
                                      const void *in)
{
    struct client_call *call = session_queue_call(m->t, route, api_key, in);

    call->timeout_ns = (m->epoch == EPOCH_CLOSE ? CLOSE_MS : CALL_MS) * NS_PER_MS;
    return call;
}

static const void *response_of(struct share_member *m, const struct client_call *call)
{
    return call && error_check(m, call->err, SLICE_NULL) ? call->out : NULL;
}

/* Sends a request that any broker can answer, and returns the response or NULL. The bootstrap servers are
 * asked first. After each failure, the next request goes to the next broker of the cluster. */
static const void *ask_any_broker(struct share_member *m, int16_t api_key, const void *in)
{
    const uint32_t i = m->contact % ((uint32_t)m->brokers.n + 1);
    const struct client_call *call =
        queue_call(m, i ? client_node(m->brokers.v[i - 1]) : client_any(), api_key, in);

    session_wait(m->t);
    m->contact += call->err != E_OK;
    return response_of(m, call);
}

/* ---- Leaders ---- */

static int assigned_order(const void *a, const void *b)
{
    const struct assigned_partition *x = a, *y = b;

    if (x->index != y->index)
        return x->index < y->index ? -1 : 1;
    return memcmp(&x->topic_id, &y->topic_id, sizeof(x->topic_id));
}

/* If the group has assigned the partition to this member, adds the partition to its leader's entry in
 * m->leaders. There are never more leaders than brokers, whatever the response says. */
static void add_if_assigned(struct share_member *m,
                            const struct MetadataResponse_MetadataResponsePartition *p)
{
    const struct assigned_partition key = {m->topic_id, p->partition_index};
    int i = 0;

    if (m->assigned.n == 0 ||
        !bsearch(&key, m->assigned.v, (size_t)m->assigned.n, sizeof(key), assigned_order))
        return;
    while (i < m->leaders.n && m->leaders.v[i].node != p->leader_id)
        i++;
    if (p->leader_id < 0 || i == m->brokers.n) {
        (void)error_check(m, E_LEADER_NOT_AVAILABLE, SLICE_NULL);
        return;
    }
    if (i == m->leaders.n)
        vector_add(&m->arena, &m->leaders)->node = p->leader_id;
    vector_add(&m->arena, &m->leaders.v[i].partitions)->partition_index = p->partition_index;
}

static const struct MetadataRequest *metadata_request(struct share_member *m)
{
    struct MetadataRequest *in = session_request(m->t, API_Metadata);

    in->allow_auto_topic_creation = m->o.creates_topic;
    PROTO_ARRAY_NEW(session_arena(m->t), MetadataRequest_MetadataRequestTopic, in->topics, 1);
    in->topics.v[0].name = SLICE(m->o.topic);
    return in;
}

/* Rebuilds the brokers and leaders from a Metadata response, which is NULL if the request has failed. The
 * leaders' next fetches open new share sessions, which replace the old ones. */
static void apply_metadata(struct share_member *m, const struct MetadataResponse *out)
{
    m->refresh_due = session_now(m->t) + RETRY_MS * NS_PER_MS;
    if (!out)
        return;
    arena_reset(&m->arena);
    memset(&m->brokers, 0, sizeof(m->brokers));
    memset(&m->leaders, 0, sizeof(m->leaders));
    m->stale = false;
    each (b, out->brokers) {
        session_set_node_address(m->t, b->node_id, b->host, (uint16_t)b->port);
        *vector_add(&m->arena, &m->brokers) = b->node_id;
    }
    const enum err err =
        out->topics.n > 0 ? err_of_wire(out->topics.v[0].error_code) : E_UNKNOWN_TOPIC_OR_PARTITION;
    if (!error_check(m, err, SLICE_NULL))
        return;
    m->topic_id = out->topics.v[0].topic_id;
    each (partition, out->topics.v[0].partitions)
        add_if_assigned(m, partition);
    if (m->assigned.n > 0 && m->leaders.n == 0) /* the coordinator knows another topic of this name */
        m->stale = true;
}

/* ---- The group ---- */

static bool find_coordinator(struct share_member *m)
{
    struct FindCoordinatorRequest *in = session_request(m->t, API_FindCoordinator);
    struct slice key = SLICE(m->o.group);

    in->coordinator_keys.v = &key;
    in->coordinator_keys.n = 1;
    const struct FindCoordinatorResponse *out = ask_any_broker(m, API_FindCoordinator, in);
    const struct FindCoordinatorResponse_Coordinator *c =
        out && out->coordinators.n > 0 ? out->coordinators.v : NULL;
    if (!c || !code_check(m, c->error_code, c->error_message))
        return false;
    session_set_node_address(m->t, c->node_id, c->host, (uint16_t)c->port);
    m->coordinator = c->node_id;
    return true;
}

static const struct client_call *call_heartbeat(struct share_member *m)
{
    struct ShareGroupHeartbeatRequest *in = session_request(m->t, API_ShareGroupHeartbeat);
    struct slice topic = SLICE(m->o.topic);

    in->group_id = SLICE(m->o.group);
    in->member_id = SLICE(m->id);
    in->member_epoch = m->epoch;
    if (m->epoch == EPOCH_OPEN) {
        in->rack_id = m->o.rack;
        in->subscribed_topic_names.v = &topic;
        in->subscribed_topic_names.n = 1;
    }
    const struct client_call *call = queue_call(m, client_node(m->coordinator), API_ShareGroupHeartbeat, in);
    session_wait(m->t);
    return call;
}

static void apply_assignment(struct share_member *m, const struct ShareGroupHeartbeatResponse_Assignment *a)
{
    m->assigned.n = 0;
    each (topic_partition, a->topic_partitions)
        each_value (partition, topic_partition->partitions)
            *vector_add(m->t->heap, &m->assigned) =
                (struct assigned_partition){topic_partition->topic_id, partition};
    if (m->assigned.n > 0)
        qsort(m->assigned.v, (size_t)m->assigned.n, sizeof(*m->assigned.v), assigned_order);
    m->stale = true;
    m->refresh_due = 0;
}

/* Sends a heartbeat, and applies the response. After any error the member joins again, because a response
 * that it has missed may have had an assignment. */
static void heartbeat(struct share_member *m, int64_t now)
{
    const struct ShareGroupHeartbeatResponse *out = NULL;

    if (m->coordinator >= 0 || find_coordinator(m))
        out = response_of(m, call_heartbeat(m));
    if (!out || !code_check(m, out->error_code, out->error_message)) {
        m->coordinator = -1;
        m->epoch = EPOCH_OPEN;
        m->heartbeat_due = now + RETRY_MS * NS_PER_MS;
        return;
    }
    m->epoch = out->member_epoch > 0 ? out->member_epoch : EPOCH_OPEN;
    if (out->assignment)
        apply_assignment(m, out->assignment);
    /* A new group gets its partitions a moment after the first heartbeat, so a new member asks again soon. */
    const int64_t interval = out->heartbeat_interval_ms * NS_PER_MS;
    const int64_t soon = (now - m->opened_at) / 4;
    m->heartbeat_due = now + (m->assigned.n == 0 ? min(soon, interval) : interval);
}

/* ---- Records ---- */

static int32_t take_session_epoch(struct leader *l)
{
    const int32_t epoch = l->epoch;

    l->epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    return epoch;
}

static struct client_call *queue_fetch(struct share_member *m, struct leader *l, int64_t wanted)
{
    struct ShareFetchRequest *in = session_request(m->t, API_ShareFetch);

    in->group_id = SLICE(m->o.group);
    in->member_id = SLICE(m->id);
    in->share_session_epoch = take_session_epoch(l);
    in->max_wait_ms = m->busy ? 0 : FETCH_WAIT_MS;
    in->min_bytes = 1;
    in->max_bytes = m->o.max_bytes;
    in->max_records = in->batch_size = (int32_t)min(wanted, m->o.max_records);
    in->share_acquire_mode = m->o.limits_strictly ? ACQUIRE_RECORD_LIMIT : ACQUIRE_BATCHES;
    if (in->share_session_epoch == EPOCH_OPEN) {
        PROTO_ARRAY_NEW(session_arena(m->t), ShareFetchRequest_FetchTopic, in->topics, 1);
        in->topics.v[0].topic_id = m->topic_id;
        in->topics.v[0].partitions.v = l->partitions.v;
        in->topics.v[0].partitions.n = l->partitions.n;
    }
    return queue_call(m, client_node(l->node), API_ShareFetch, in);
}

typedef VECTOR(struct ShareAcknowledgeRequest_AcknowledgePartition) acknowledged_partitions;

static struct client_call *queue_acknowledge(struct share_member *m, int32_t node, int32_t epoch,
                                             acknowledged_partitions partitions)
{
    struct ShareAcknowledgeRequest *in = session_request(m->t, API_ShareAcknowledge);

    in->group_id = SLICE(m->o.group);
    in->member_id = SLICE(m->id);
    in->share_session_epoch = epoch;
    if (partitions.n > 0) {
        PROTO_ARRAY_NEW(session_arena(m->t), ShareAcknowledgeRequest_AcknowledgeTopic, in->topics, 1);
        in->topics.v[0].topic_id = m->topic_id;
        in->topics.v[0].partitions.v = partitions.v;
        in->topics.v[0].partitions.n = partitions.n;
    }
    return queue_call(m, client_node(node), API_ShareAcknowledge, in);
}

/* Delivers one partition's acquired records, and adds their acknowledgements to `done`. */
static void deliver_partition(struct share_member *m, const struct client_call *call,
                              const struct ShareFetchResponse_PartitionData *p, acknowledged_partitions *done)
{
    struct tool *t = m->t;
    struct acknowledgements acks;

    if (!code_check(m, p->error_code, p->error_message) ||
        !tool_response_check(t, call, acquired_read(&m->o.reader, p, session_arena(t), &acks)))
        return;
    if (acks.err && m->o.reader.rejects_damaged)
        tool_warn(t, "weir: skipped records of %s-%d from offset %lld on: %s", m->o.topic, p->partition_index,
                  (long long)acks.error_offset, err_text(acks.err));
    else if (acks.err)
        tool_fail(t, "%s-%d can't be read at offset %lld: %s; --reject-message-on-error rejects such records",
                  m->o.topic, p->partition_index, (long long)acks.error_offset, err_text(acks.err));
    if (acks.n > 0)
        *vector_add(session_arena(t), done) = (struct ShareAcknowledgeRequest_AcknowledgePartition){
            .partition_index = p->partition_index, .acknowledgement_batches = {.v = acks.v, .n = acks.n}};
}

/* Delivers what the leader has sent. Returns the queued ShareAcknowledge, or NULL if there were no
 * records. */
static struct client_call *deliver_response(struct share_member *m, struct leader *l)
{
    const struct ShareFetchResponse *out = response_of(m, l->call);
    acknowledged_partitions done = {0};

    if (!out || !code_check(m, out->error_code, out->error_message)) {
        l->epoch = EPOCH_OPEN;
        return NULL;
    }
    each (response, out->responses)
        if (uuid_eq(response->topic_id, m->topic_id))
            each (partition, response->partitions)
                deliver_partition(m, l->call, partition, &done);
    return done.n > 0 ? queue_acknowledge(m, l->node, take_session_epoch(l), done) : NULL;
}

/* Warns if the leader didn't confirm the acknowledgements. They aren't repeated; the next fetch opens a new
 * share session. */
static void check_acknowledged(struct share_member *m, struct leader *l)
{
    const struct ShareAcknowledgeResponse *out = l->call->out;
    enum err err = l->call->err ? l->call->err : err_of_wire(out->error_code);

    for (int i = 0; !err && i < out->responses.n; i++)
        for (int k = 0; !err && k < out->responses.v[i].partitions.n; k++)
            err = err_of_wire(out->responses.v[i].partitions.v[k].error_code);
    if (error_check(m, err, SLICE_NULL))
        return;
    tool_warn(m->t,
              "weir: some printed records may be delivered again, because broker %d didn't confirm their "
              "acknowledgement: %s",
              l->node,
              err == E_INVALID_RECORD_STATE
                  ? "their locks had expired; a slow reader needs a lower max.poll.records"
                  : err_text(err));
    l->epoch = EPOCH_OPEN;
}

/* Fetches from all leaders at once, delivers the records, and acknowledges them. The `wanted` records are
 * divided among the leaders, because a record that is acquired in vain uses up one of its deliveries. */
static void fetch_and_acknowledge(struct share_member *m, int64_t wanted)
{
    struct leader *leaders = m->leaders.v;
    const int n = m->leaders.n;

    m->polls++;
    for (int i = 0; i < n; i++) {
        /* The leaders take turns in getting the remainder, so that each is asked even if `wanted` is 1. */
        const bool gets_one_more = (m->polls + (uint32_t)i) % (uint32_t)n < wanted % n;
        const int64_t part = wanted / n + gets_one_more;

        leaders[i].call = part > 0 ? queue_fetch(m, &leaders[i], part) : NULL;
    }
    session_wait(m->t);
    for (int i = 0; i < n; i++)
        if (leaders[i].call)
            leaders[i].call = deliver_response(m, &leaders[i]);
    session_wait(m->t);
    m->busy = false;
    for (int i = 0; i < n; i++)
        if (leaders[i].call) {
            check_acknowledged(m, &leaders[i]);
            m->busy = true;
        }
}

/* ---- The member ---- */

struct share_member *share_member_open(struct tool *t, const struct share_member_options *options)
{
    struct share_member *m = arena_alloc(&t->arena, sizeof(*m));
    struct uuid id;

    *m = (struct share_member){.t = t, .o = *options, .coordinator = -1, .opened_at = session_now(t)};
    arena_init(&m->arena, t->heap, SIZE_MAX);
    io_random(t->io, &id, sizeof(id));
    uuid_text(id, m->id);
    apply_metadata(m, session_send(t, client_any(), API_Metadata, metadata_request(m)));
    return m;
}

void share_member_poll(struct share_member *m, int64_t wanted)
{
    struct tool *t = m->t;
    const int64_t began = session_now(t);
    const bool was_busy = m->busy;

    session_reset_arena(t);
    if (began >= m->heartbeat_due)
        heartbeat(m, began);
    if (!t->ended && m->stale && began >= m->refresh_due)
        apply_metadata(m, ask_any_broker(m, API_Metadata, metadata_request(m)));
    if (t->ended)
        return;
    fetch_and_acknowledge(m, wanted);
    if (!m->stale && m->epoch > 0)
        m->error = E_OK;
    warn_once_if_stalled(m, began);
    /* Don't spin if nothing has made this poll wait, as when there is no leader to fetch from. */
    if (!was_busy && !m->busy && session_now(t) - began < RETRY_MS * NS_PER_MS)
        session_pause(t, RETRY_MS);
}

/* Errors don't matter here: a share session ends with its connection, and a member with its timeout. */
void share_member_close(struct share_member *m)
{
    m->epoch = EPOCH_CLOSE;
    each (leader, m->leaders)
        if (leader->epoch != EPOCH_OPEN)
            (void)queue_acknowledge(m, leader->node, EPOCH_CLOSE, (acknowledged_partitions){0});
    session_wait(m->t);
    /* The coordinator may have moved since the last heartbeat. If the lookup fails, the old one is tried. */
    const bool has_found = !m->t->ended && find_coordinator(m);
    if (has_found || m->coordinator >= 0)
        (void)call_heartbeat(m);
    vector_drop(m->t->heap, &m->assigned);
    arena_drop(&m->arena);
}
