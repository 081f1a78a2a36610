#include "check_messages.h"
#include "broker/control/liveness/liveness_verdict.h"
#include "proto/bigend.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/DefaultPrincipalData.h"
#include "proto/schema/Envelope.h"
#include "proto/wire.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/scenario.h"
#include <stdio.h>

enum { HEAD = 8, AWAITED_MAX = 64, SLACK_MS = 2 };

/* A frame that is being reassembled. Its header decides whether the rest is kept. */
struct partial_frame {
    struct bytes frame; /* without the length prefix */
    uint8_t length[4];
    int n_length;
    int64_t left; /* bytes of the frame that are still missing */
    bool kept;
};

struct awaited { /* a heartbeat that awaits its response */
    int32_t correlation;
    int broker;
    int64_t epoch, sent;
    bool fast;
};

struct conn_state {
    bool begun;
    struct partial_frame asks, responses;
    struct awaited v[AWAITED_MAX];
    int n;
};

struct heard {
    int64_t epoch, sent; /* of the last heartbeat that got a response; 0: none */
    uint64_t run_number; /* the run of the controller that responded */
    /* An earlier silence was long enough to fence the broker. The log says so only after the commit, and fast heartbeats get their
     * responses meanwhile. */
    bool timed_out;
};

struct host {
    uint64_t run_number;
    bool ending;
    struct uuid incarnation;              /* from its last registration */
    uint64_t registered_in;               /* the run in which it registered */
    struct heard heard[MODEL_NODES];      /* heartbeats of either kind */
    struct heard heard_full[MODEL_NODES]; /* full heartbeats */
};

struct traffic_check {
    struct sim *sim;
    struct heap *heap;
    int clients;
    int64_t session_ms;
    const struct model *model;
    struct conn_state **lines; /* by connection */
    size_t lines_capacity;
    struct host hosts[MODEL_NODES];
    struct traffic_check_seen seen;
};

struct traffic_check *traffic_check_new(struct sim *s, int clients, int64_t session_ms,
                                        const struct model *model)
{
    struct heap *heap = heap_new(true);
    struct traffic_check *w = heap_alloc(heap, sizeof(*w));

    *w = (struct traffic_check){
        .sim = s, .heap = heap, .clients = clients, .session_ms = session_ms, .model = model};
    return w;
}

void traffic_check_drop(struct traffic_check *w)
{
    heap_drop(w->heap);
}

const struct traffic_check_seen *traffic_check_seen(const struct traffic_check *w)
{
    return &w->seen;
}

void traffic_check_node_started(struct traffic_check *w, int node)
{
    w->hosts[node].run_number++;
    w->hosts[node].ending = false;
}

void traffic_check_node_stopping(struct traffic_check *w, int node)
{
    w->hosts[node].ending = true;
}

/* ---- forwarded requests ---- */

static void forwards(struct traffic_check *w, int from, const struct EnvelopeRequest *e, struct arena *a)
{
    struct addr client = sim_addr(w->clients, 0);
    struct DefaultPrincipalData who;
    struct slice bytes = e->request_principal;

    SIM_CHECK(bytes.len > 2 && proto_decode(&DefaultPrincipalData_type, get_be16(bytes.p),
                                            slice_of(bytes.p + 2, bytes.len - 2), a, &who) == E_OK,
              "node %d forwards a request without a principal", from);
    SIM_CHECK(slice_eq(who.type, SLICE("User")) && slice_eq(who.name, SLICE("ANONYMOUS")),
              "node %d forwards a request of %.*s:%.*s", from, STR(who.type), STR(who.name));
    SIM_CHECK(
        e->client_host_address.len == 4 &&
            memcmp(e->client_host_address.p, client.ip + sizeof(client.ip) - 4, 3) == 0 &&
            (e->client_host_address.p[3] == w->clients || e->client_host_address.p[3] == w->clients + 1),
        "node %d forwards a request from another address than its client's", from);
    w->seen.forwarded++;
}

/* ---- frames ---- */

/* Checks a request that a broker sends to a controller. */
static void asked(struct traffic_check *w, struct conn_state *l, int from, struct slice frame)
{
    union {
        struct BrokerHeartbeatRequest beat;
        struct BrokerRegistrationRequest join;
        struct EnvelopeRequest envelope;
    } in;
    struct proto_request r;
    struct arena a;

    SIM_CHECK(proto_request_header(frame, &r) == E_OK, "node %d sends an invalid request header", from);
    arena_init(&a, w->heap, SIZE_MAX);
    SIM_CHECK(proto_request_body(&r, &a, &in) == E_OK,
              "node %d sends a request with API key %d that can't be decoded", from, r.key);
    if (r.key == API_Envelope) {
        forwards(w, from, &in.envelope, &a);
    } else if (r.key == API_BrokerRegistration) {
        w->hosts[from].incarnation = in.join.incarnation_id;
        w->hosts[from].registered_in = w->hosts[from].run_number;
    } else if (in.beat.broker_id == from) {
        SIM_CHECK(l->n < AWAITED_MAX, "node %d sends %d heartbeats at once", from, l->n);
        l->v[l->n++] = (struct awaited){r.correlation_id, from, in.beat.broker_epoch, sim_now(w->sim),
                                        in.beat.heartbeat_interval_ms > 0};
    }
    arena_drop(&a);
}

/* True if the node may fence that broker for a silence of this length. */
static bool was_silent(const struct traffic_check *w, int node, const struct heard *h, int64_t epoch,
                       int64_t ms)
{
    return h->run_number != w->hosts[node].run_number || h->epoch != epoch || h->timed_out ||
           (sim_now(w->sim) - h->sent) / NS_PER_MS + SLACK_MS >= ms;
}

static void acknowledged(struct traffic_check *w, int node, const struct awaited *beat)
{
    struct host *h = &w->hosts[node];
    struct heard now = {beat->epoch, beat->sent, h->run_number, false};

    if (!beat->fast)
        h->heard_full[beat->broker] = now;
    now.timed_out = beat->fast && was_silent(w, node, &h->heard[beat->broker], beat->epoch, w->session_ms);
    h->heard[beat->broker] = now;
    w->seen.heartbeats++;
}

static void answered(struct traffic_check *w, struct conn_state *l, int from, struct slice frame)
{
    const struct proto_api *api = proto_api(API_BrokerHeartbeat);
    struct BrokerHeartbeatResponse out;
    int32_t correlation;
    struct arena a;
    int i = 0;

    SIM_CHECK(proto_response_header(frame, &correlation) == E_OK, "node %d sends an invalid response header",
              from);
    while (i < l->n && l->v[i].correlation != correlation)
        i++;
    if (i == l->n)
        return;
    arena_init(&a, w->heap, SIZE_MAX);
    SIM_CHECK(proto_response_body(api, api->request->versions.last, frame, &a, &out) == E_OK,
              "node %d sends a heartbeat response that can't be decoded", from);
    if (out.error_code == 0)
        acknowledged(w, from, &l->v[i]);
    l->v[i] = l->v[--l->n];
    arena_drop(&a);
}

/* True if the checks need this frame. Most traffic to controllers is Raft's, which is large and is skipped. */
static bool is_kept(const struct conn_state *l, bool request, const uint8_t *head)
{
    int16_t key = (int16_t)get_be16(head);

    if (!request)
        return l->n > 0;
    return key == API_BrokerHeartbeat || key == API_BrokerRegistration || key == API_Envelope;
}

/* Consumes the bytes that belong to the current frame, and returns the rest. */
static struct slice take(struct conn_state *l, struct partial_frame *h, bool request, struct slice bytes)
{
    size_t n;

    for (; h->n_length < 4 && bytes.len > 0; bytes = slice_of(bytes.p + 1, bytes.len - 1)) {
        h->length[h->n_length++] = *bytes.p;
        if (h->n_length == 4) {
            h->left = get_be32(h->length);
            h->frame.len = 0;
            h->kept = true;
        }
    }
    if (h->n_length < 4)
        return bytes;
    n = min(bytes.len, (size_t)h->left);
    if (h->kept && h->frame.len < HEAD && n > HEAD - h->frame.len)
        n = HEAD - h->frame.len; /* read only the header first */
    if (h->kept)
        bytes_add(&h->frame, bytes.p, n);
    h->left -= (int64_t)n;
    if (h->frame.len == HEAD)
        h->kept = h->kept && is_kept(l, request, h->frame.p);
    return slice_of(bytes.p + n, bytes.len - n);
}

static struct conn_state *line_of(struct traffic_check *w, uint64_t conn)
{
    size_t before = w->lines_capacity;

    if (conn >= before) {
        w->lines_capacity = conn < 512 ? 1024 : 2 * (size_t)conn;
        w->lines = heap_resize(w->heap, w->lines, w->lines_capacity * sizeof(w->lines[0]));
        memset(w->lines + before, 0, (w->lines_capacity - before) * sizeof(w->lines[0]));
    }
    if (!w->lines[conn]) {
        struct conn_state *l = w->lines[conn] = heap_alloc(w->heap, sizeof(*l));

        *l = (struct conn_state){.begun = true};
        bytes_init(&l->asks.frame, w->heap);
        bytes_init(&l->responses.frame, w->heap);
    }
    return w->lines[conn];
}

void traffic_check_tap(void *wire, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                       struct slice bytes)
{
    struct traffic_check *w = wire;
    struct conn_state *l;
    struct partial_frame *h;

    if (port != WEIR_NODE_CONTROL_PORT || from == w->clients || to == w->clients)
        return;
    l = line_of(w, conn);
    h = dialler ? &l->asks : &l->responses;
    while (bytes.len > 0) {
        bytes = take(l, h, dialler, bytes);
        if (h->n_length < 4 || h->left > 0)
            continue;
        if (h->kept && h->frame.len >= HEAD && dialler)
            asked(w, l, from, bytes_slice(&h->frame));
        else if (h->kept && l->n > 0)
            answered(w, l, from, bytes_slice(&h->frame));
        h->n_length = 0;
    }
}

/* ---- fencing ---- */

static void fenced(struct traffic_check *w, int by, int broker, int64_t epoch, const char *line)
{
    const struct host *h = &w->hosts[broker];

    if (strstr(line, "its session has timed out")) {
        w->seen.fenced_by_session++;
        SIM_CHECK(was_silent(w, by, &w->hosts[by].heard[broker], epoch, w->session_ms),
                  "node %d fences broker %d for a session timeout, but acknowledged its heartbeats", by,
                  broker);
        return;
    }
    if (strstr(line, "no longer reports its state")) {
        SIM_CHECK(was_silent(w, by, &w->hosts[by].heard_full[broker], epoch, LIVENESS_FAST_ONLY_MS),
                  "node %d fences broker %d as stuck, but acknowledged its full heartbeats", by, broker);
        return;
    }
    w->seen.fenced_by_evidence++;
    SIM_CHECK(w->model->brokers[broker].epoch != epoch || !sim_up(w->sim, broker) || h->ending ||
                  h->registered_in != h->run_number ||
                  !uuid_eq(h->incarnation, w->model->brokers[broker].incarnation),
              "node %d fences broker %d as dead, but its process is alive", by, broker);
}

void traffic_check_line(struct traffic_check *w, int node, struct slice line)
{
    char text[300];
    const char *at;
    long long epoch;
    int broker;

    if (node >= MODEL_NODES)
        return;
    snprintf(text, sizeof(text), "%.*s", STR(line));
    at = strstr(text, "] ");
    if (!at)
        return;
    if (strncmp(at + 2, "stopping: ", 10) == 0)
        traffic_check_node_stopping(w, node);
    if (sscanf(at + 2, "broker %d of epoch %lld is fenced", &broker, &epoch) == 2)
        fenced(w, node, broker, epoch, at);
}
