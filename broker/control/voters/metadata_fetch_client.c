/* Fetches the metadata log for observers (nodes that don't vote), and snapshots for observers and voters.
 *
 *     control loop ─► choose a voter ─► Fetch ─┬─ response ─────────────────────────────► control loop
 *                         ▲                    └─ no response, or refused: skip that voter for a while
 *                         └── at once, or by timer when all voters are skipped ◄──┘
 *
 * 1. struct log_fetch belongs to one loop at a time: to net[0] during a fetch, else to the control loop.
 * 2. If the control loop requests an offset again after a response with records, those records were damaged.
 *    Then another voter is asked.
 * 3. The leader is preferred unless it is skipped. When a request to it fails, another voter is asked at
 *    once. The leader is preferred again only when a response names it. So while all requests fail, every
 *    voter gets its turn.
 * 4. A voter is skipped if for LEADERLESS_MS it has known no leader and sent no new records. It may be cut
 *    off from the other voters, or removed from the quorum without knowing it.
 * 5. Of Apache Kafka's voters only the leader serves, and only requests that name its epoch. Each refusal has
 *    leader and epoch.
 * 6. Kafka also sends batches that haven't committed. They are dropped, and requested again after a short
 *    back-off. They aren't kept until the high watermark passes them, because the next leader may replace
 *    them.
 * 7. A controller doesn't follow Kafka's voters: the two kinds can't form one quorum.
 * 8. The leader's known address is kept until a request to it fails, because the address in a response may be
 *    unreachable from here. Nothing replaces an address from controller.quorum.voters: heartbeats and
 *    forwarded requests go there too. An entry of cluster.nodes may be replaced (peer/dial.h).
 * 9. One voter's failure is no problem while another serves, as in a rolling restart. So failures are logged
 *    only when no voter has served for WARN_AFTER_MS, and then once for each voter. */
#include "broker/control/voters/metadata_fetch_client.h"
#include "base/call.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/control/voters/raft_transport.h"
#include "broker/peer/channel.h"
#include "metadata/batches.h"
#include "metadata/program.h"
#include "net/backoff.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FetchSnapshot.h"
#include "quorum/metadata_messages.h"

enum {
    SOURCES_MAX = 64,
    SOURCE_SKIP_MS = 1000,
    LEADERLESS_MS = 3000, /* longer than an election takes */
    WARN_AFTER_MS = 5000,
    COMMIT_POLL_MAX_MS = 100,
    VERSION_MIN = 17
};

/* A controller from which the metadata can be fetched. */
struct source {
    int32_t node; /* -2, -3, … for bootstrap servers, whose node ids are unknown */
    char *at;     /* host:port */
    int64_t skip_until;
    bool has_failed;           /* the source was skipped, and hasn't responded since */
    int64_t warned_of;         /* the value of failing_since at the last warning about this source */
    enum node_program program; /* as of the source's last response */
    int32_t epoch; /* the leader epoch that requests must name, or -1 unless the source runs Kafka */
};

struct log_fetch {
    struct msg msg;
    int64_t offset;
    int32_t epoch;
    struct node_call call;
    struct arena arena;
    struct quorum_fetched result;
    int64_t sent_at;
    bool awaits_commit; /* the response has only batches that haven't committed */
};

struct snapshot_fetch {
    struct msg msg;
    struct metadata_fetch_client *fetch_client;
    int32_t from;
    struct snapshot_id id;
    int64_t at;
    struct node_call call;
    struct arena arena;
    enum err err;
    int64_t size;
    struct slice bytes;
};

struct metadata_fetch_client {
    struct node *node;
    struct net_loop *first; /* net[0]; the array of all loops belongs to the control loop and may move */
    struct loop *control, *net;
    struct uuid directory_id;
    struct raft_transport *transport;
    struct metadata_fetch_ops ops;
    bool stopping; /* set and read by the control loop */
    struct log_fetch log_fetch;
    /* ---- net[0] ---- */
    struct channel *log_channel;
    struct channel *snapshot_channel; /* separate, because its calls take longer */
    struct source sources[SOURCES_MAX];
    int n;
    int at;                 /* index of the voter that was asked last */
    int logged;             /* the voter last named in a log line; -1: none */
    int32_t leader;         /* the leader that the last response has named, or -1 */
    int64_t timeouts;       /* how many fetches have timed out since the last quick response */
    int64_t failing_since;  /* the time of the first failure since the last good response, or 0 */
    struct backoff backoff; /* the wait when all voters are skipped */
    struct backoff repeat;  /* the wait before the same voter is asked again (rules 5 and 6) */
    /* When the current voter began to report no leader. 0 if it knows a leader, or has sent records. */
    int64_t leaderless_since;
    int64_t useful_offset; /* the offset for which the last response had records, or -1 if it had none */
    bool ending;
    struct msg stop;
    struct msg *stopped;
};

/* ---- which voter to ask ---- */

static int source_index(const struct metadata_fetch_client *f, int32_t node)
{
    for (int i = 0; i < f->n; i++)
        if (f->sources[i].node == node)
            return i;
    return -1;
}

static bool has_fixed_address(const struct metadata_fetch_client *f, int32_t node)
{
    return !dial_voters_may_move(f->node->config) && dial_find_listed_voter(f->node, node);
}

static void source_init(struct metadata_fetch_client *f, int index, int32_t node, const char *at)
{
    f->sources[index] = (struct source){.node = node, .at = heap_str(f->node->heap, SLICE(at)), .epoch = -1};
}

static void source_add(struct metadata_fetch_client *f, int32_t node, const char *at)
{
    if (f->n < SOURCES_MAX)
        source_init(f, f->n++, node, at);
}

/* Returns true if `host` names a single host. The name comes from another node, so it may have any bytes. */
static bool host_is_plain(struct slice host)
{
    for (size_t i = 0; i < host.len; i++)
        if (host.p[i] <= ' ' || strchr(",[]", host.p[i]))
            return false;
    return host.len > 0 && host.len <= DIAL_HOST_MAX;
}

/* Notes where a controller listens. An address that was learned before is replaced. */
static void source_set_address(struct metadata_fetch_client *f, int32_t node, struct slice host, int32_t port)
{
    char at[DIAL_TEXT_MAX];
    int known = source_index(f, node);

    const bool is_other_node = node >= 0 && node != f->node->id;
    const bool is_valid = port > 0 && port <= UINT16_MAX && host_is_plain(host);

    if (!is_other_node || !is_valid || has_fixed_address(f, node))
        return;
    dial_format_address(at, host, (uint16_t)port);
    if (known < 0) {
        source_add(f, node, at);
    } else if (strcmp(f->sources[known].at, at) != 0) {
        heap_free(f->node->heap, f->sources[known].at);
        source_init(f, known, node, at);
    }
}

/* Adds the controllers that the Raft transport knows, or, on a node without one, those that have registered.
 * A node with controller.quorum.voters uses only that list, unless the list comes from cluster.nodes. */
static void add_sources_from_metadata(struct metadata_fetch_client *f)
{
    struct config_list names = config_list(f->node->config, C_controller_listener_names);
    const struct image *image = f->first->image;
    struct controller_address known[RAFT_PEERS_MAX];
    const struct image_controller *c;
    int n;

    if (config_voters(f->node->config, &n) && n > 0 && !dial_voters_may_move(f->node->config))
        return;
    n = f->transport ? raft_transport_addresses(f->transport, known) : 0;
    for (int i = 0; i < n; i++)
        source_set_address(f, known[i].node, known[i].host, known[i].port);
    if (!image || f->transport || names.n == 0)
        return;
    for (struct image_controllers it = image_controllers_all(image); (c = image_controllers_next(&it));)
        for (int i = 0; i < c->reg.n_endpoints; i++)
            if (slice_eq(c->reg.endpoints[i].name, SLICE(names.v[0])))
                source_set_address(f, c->reg.id, c->reg.endpoints[i].host, c->reg.endpoints[i].port);
}

static void add_sources_from_settings(struct metadata_fetch_client *f)
{
    const struct config *c = f->node->config;
    struct config_list servers = config_list(c, C_controller_quorum_bootstrap_servers);
    int n;
    const struct config_voter *v = config_voters(c, &n);
    char at[DIAL_TEXT_MAX];

    for (int i = 0; i < n; i++) {
        if (v[i].id == f->node->id)
            continue;
        dial_format_address(at, SLICE(v[i].host), v[i].port);
        source_add(f, v[i].id, at);
    }
    for (int i = 0; i < servers.n && n == 0; i++)
        source_add(f, -2 - i, servers.v[i]);
}

struct voter_message {
    struct msg msg;
    struct metadata_fetch_client *fetch_client;
    int32_t node;
    struct voter_endpoint endpoint;
};

static void add_source_from_log(struct msg *msg)
{
    struct voter_message *m = container_of(msg, struct voter_message, msg);
    struct metadata_fetch_client *f = m->fetch_client;

    if (source_index(f, m->node) < 0)
        source_set_address(f, m->node, SLICE(m->endpoint.host), m->endpoint.port);
    heap_free(f->node->heap, m);
}

void metadata_fetch_add_voter(struct metadata_fetch_client *f, int32_t node,
                              const struct voter_endpoint *endpoint)
{
    struct voter_message *m = heap_alloc(f->node->heap, sizeof(*m));

    *m = (struct voter_message){.fetch_client = f, .node = node, .endpoint = *endpoint};
    loop_post(f->net, &m->msg, add_source_from_log);
}

/* Returns the index of the source to ask: the leader, or else the source that responded last, or else the
 * next one. Returns -1 if all sources are being skipped. */
static int source_choose(const struct metadata_fetch_client *f)
{
    int64_t now = loop_now(f->net);
    int leader = f->leader >= 0 ? source_index(f, f->leader) : -1;

    if (leader >= 0 && f->sources[leader].skip_until <= now)
        return leader;
    for (int i = 0; i < f->n; i++) {
        int at = (f->at + i) % f->n;

        if (f->sources[at].skip_until <= now)
            return at;
    }
    return -1;
}

/* Copies the address, because source_set_address() may free it while the request is in flight. */
static struct target to_source(struct arena *arena, const struct source *s)
{
    return to_node_at(s->node, arena_str(arena, SLICE(s->at)));
}

/* ---- fetching the log ---- */

static void fetch_done(struct node_call *call);
static void fetch_send(struct metadata_fetch_client *f);

static void fetch_deliver(struct msg *msg)
{
    struct metadata_fetch_client *f = container_of(msg, struct metadata_fetch_client, log_fetch.msg);

    if (!f->stopping)
        f->ops.fetched(f->ops.arg, &f->log_fetch.result); /* may start the next fetch */
}

static struct metadata_reader own_reader_identity(const struct metadata_fetch_client *f)
{
    return (struct metadata_reader){
        .cluster_id = SLICE(f->node->cluster_id), .node = f->node->id, .directory_id = f->directory_id};
}

static const struct FetchRequest *build_fetch_request(struct metadata_fetch_client *f)
{
    struct log_fetch *q = &f->log_fetch;
    struct metadata_reader me = own_reader_identity(f);
    struct FetchRequest *in =
        metadata_fetch_request(&q->arena, &me, q->offset, q->epoch,
                               (int32_t)config_int(f->node->config, C_controller_quorum_fetch_max_bytes));

    in->max_wait_ms = METADATA_FETCH_WAIT_MS;
    in->topics.v[0].partitions.v[0].current_leader_epoch = f->sources[f->at].epoch;
    return in;
}

static void on_retry(struct timer *timer)
{
    fetch_send(container_of(timer, struct metadata_fetch_client, backoff.timer));
}

static void on_repeat(struct timer *timer)
{
    fetch_send(container_of(timer, struct metadata_fetch_client, repeat.timer));
}

/* Returns true if the short timeout would do for the next fetch, judging by the response that has just
 * arrived. A response with records may have come at once, and the next one may come only after the voter's
 * wait. */
static bool was_response_quick(const struct metadata_fetch_client *f)
{
    const struct log_fetch *q = &f->log_fetch;
    const int64_t took_ms = (loop_now(f->net) - q->sent_at) / NS_PER_MS;

    return took_ms + (q->result.batches.len > 0 ? METADATA_FETCH_WAIT_MS : 0) < METADATA_FETCH_CALL_MS;
}

/* Returns the timeout for a fetch from this source. Each of weir's voters serves fetches, so a short timeout
 * merely leads to the next voter. Of Kafka's voters only the leader serves, so a voter gets more time if it
 * runs Kafka, or may do so. After two timeouts in a row every voter gets more time, because all may be far
 * away. */
static int64_t fetch_timeout_ms(const struct metadata_fetch_client *f, const struct source *s)
{
    bool is_weir = s->program == PROGRAM_WEIR || (s->program == PROGRAM_UNKNOWN && f->backoff.failures == 0);

    if (is_weir && f->timeouts < 2)
        return METADATA_FETCH_CALL_MS;
    return METADATA_FETCH_WAIT_MS + config_int(f->node->config, C_controller_quorum_request_timeout_ms);
}

static void fetch_send(struct metadata_fetch_client *f)
{
    struct log_fetch *q = &f->log_fetch;
    int at = source_choose(f);

    if (at < 0) { /* all of them are skipped */
        add_sources_from_metadata(f);
        for (int i = 0; i < f->n; i++)
            f->sources[i].skip_until = 0;
        backoff_wait(&f->backoff, f->net);
        return;
    }
    f->at = at;
    q->sent_at = loop_now(f->net);
    arena_reset(&q->arena);
    q->call = (struct node_call){.to = to_source(&q->arena, &f->sources[at]),
                                 .api_key = API_Fetch,
                                 .version_min = VERSION_MIN,
                                 .in = build_fetch_request(f),
                                 .arena = &q->arena,
                                 .timeout_ms = fetch_timeout_ms(f, &f->sources[at]),
                                 .done = fetch_done};
    /* A response always has one complete batch, even beyond max_bytes. A batch larger than BATCHES_MEMORY_MAX
     * couldn't be replayed. */
    q->call.records_max =
        (size_t)config_int(f->node->config, C_controller_quorum_fetch_max_bytes) + BATCHES_MEMORY_MAX;
    channel_send(f->log_channel, &q->call);
}

/* Skips the current source for a while. Sources with the same address are skipped too, because a voter may be
 * known twice: as a bootstrap server, and by its id. */
static void source_skip(struct metadata_fetch_client *f)
{
    if (f->sources[f->at].node == f->leader)
        f->leader = -1;
    f->logged = -1;
    f->leaderless_since = 0;
    for (int i = 0; i < f->n; i++)
        if (strcmp(f->sources[i].at, f->sources[f->at].at) == 0) {
            f->sources[i].has_failed = true;
            f->sources[i].warned_of = f->sources[f->at].warned_of;
            f->sources[i].skip_until = loop_now(f->net) + SOURCE_SKIP_MS * NS_PER_MS;
        }
    f->at = (f->at + 1) % f->n;
}

static const char *describe_failure(enum err why)
{
    if (why == E_EOF || why == E_RESET)
        return "it has closed the connection, as it does while it starts or stops, and if it expects TLS or "
               "a login from this node";
    if (why == E_INCONSISTENT_VOTER_SET)
        return "it runs Apache Kafka, whose quorum a controller of weir can't join";
    return err_text(why);
}

static void retry_with_next_source(struct metadata_fetch_client *f, enum err why)
{
    struct source *s = &f->sources[f->at];
    /* A follower of Kafka's that names its leader works as it should. */
    const bool redirects = s->program == PROGRAM_KAFKA && why == E_NOT_LEADER_OR_FOLLOWER && f->leader >= 0;
    const int64_t now = loop_now(f->net);

    if (why == E_REFUSED) /* the node may come back as the other program */
        s->program = PROGRAM_UNKNOWN;
    f->failing_since = f->failing_since ?: now;
    const bool has_failed_for_long = now - f->failing_since >= WARN_AFTER_MS * NS_PER_MS;

    if (!redirects && has_failed_for_long && s->warned_of != f->failing_since) { /* rule 9 */
        s->warned_of = f->failing_since;
        TRACE(f->node->io, metadata_fetch_lost, s->at, describe_failure(why));
    }
    source_skip(f);
    if (why == E_TIMEOUT) {
        f->timeouts++;
        add_sources_from_metadata(f); /* all voters that are known so far may be gone */
    }
    fetch_send(f);
}

/* Learns the leader, and perhaps its address (rule 8). */
static void leader_learn(struct metadata_fetch_client *f, int32_t leader, const struct FetchResponse *out)
{
    const int known = source_index(f, leader);

    f->leader = leader;
    each (e, out->node_endpoints)
        if (e->node_id == leader && (known < 0 || f->sources[known].has_failed))
            source_set_address(f, leader, e->host, e->port);
}

/* Reads a Fetch response into f->log_fetch.result, and notes what it says about the source and the leader.
 * After an error, another voter is asked. */
static enum err response_read(struct metadata_fetch_client *f, const struct FetchResponse *out)
{
    struct log_fetch *q = &f->log_fetch;
    const struct FetchResponse_PartitionData *p;
    struct source *s = &f->sources[f->at];
    const struct ApiVersionsResponse *has = node_call_versions(&q->call);
    const enum node_program program = program_of_peer(has);
    enum err err = metadata_fetch_read(out, &p);

    if (!has) /* the connection has ended since the response */
        return E_RESET;
    s->program = program_of_peer(has);
    if (program == PROGRAM_KAFKA && f->transport)
        return E_INCONSISTENT_VOTER_SET;
    if (!p)
        return err;
    s->has_failed = false;
    s->epoch = program == PROGRAM_KAFKA ? p->current_leader.leader_epoch : -1;
    if (p->current_leader.leader_epoch >= 0)
        leader_learn(f, p->current_leader.leader_id, out);
    if (err && err != E_OFFSET_OUT_OF_RANGE)
        return err;
    q->result = (struct quorum_fetched){
        .offset = q->offset,
        .node = s->node,
        .program = program,
        .err = err,
        .diverges = p->diverging_epoch.end_offset >= 0,
        .leader = p->current_leader.leader_id,
        .epoch = p->current_leader.leader_epoch,
        .committed = p->high_watermark,
        .snapshot = {p->snapshot_id.end_offset, p->snapshot_id.epoch},
        .batches = program == PROGRAM_KAFKA ? metadata_fetch_committed(p) : p->records,
    };
    q->awaits_commit = p->records.len > 0 && q->result.batches.len == 0;
    return E_OK;
}

/* Rule 4. */
static void skip_source_if_leaderless(struct metadata_fetch_client *f)
{
    int64_t now = loop_now(f->net);

    if (f->leader >= 0 || f->useful_offset >= 0)
        f->leaderless_since = 0;
    else if (f->leaderless_since == 0)
        f->leaderless_since = now;
    else if (now - f->leaderless_since >= LEADERLESS_MS * NS_PER_MS)
        source_skip(f);
}

static void fetch_done(struct node_call *call)
{
    struct metadata_fetch_client *f = container_of(call, struct metadata_fetch_client, log_fetch.call);
    const int32_t sent_epoch = f->sources[f->at].epoch;
    enum err err = call->err ? call->err : response_read(f, call->out);

    if (f->ending)
        return;
    if (!call->err && err == E_INCONSISTENT_CLUSTER_ID)
        node_call_disconnect(call);
    /* Kafka has told its epoch (rule 5), or has sent only batches that haven't committed (rule 6). */
    const bool must_ask_again = err ? f->sources[f->at].epoch != sent_epoch : f->log_fetch.awaits_commit;

    if (must_ask_again) {
        backoff_wait(&f->repeat, f->net);
        return;
    }
    backoff_reset(&f->repeat);
    if (err) {
        retry_with_next_source(f, err);
        return;
    }
    backoff_reset(&f->backoff);
    f->failing_since = 0;
    if (was_response_quick(f))
        f->timeouts = 0;
    if (f->logged != f->at)
        TRACE(f->node->io, metadata_fetch_from, f->sources[f->at].at);
    f->logged = f->at;
    const bool is_useful = f->log_fetch.result.batches.len > 0 || f->log_fetch.result.snapshot.offset >= 0;

    f->useful_offset = is_useful ? f->log_fetch.offset : -1;
    skip_source_if_leaderless(f);
    loop_return(&f->log_fetch.msg);
}

static void start_log_fetch(struct msg *msg)
{
    struct metadata_fetch_client *f = container_of(msg, struct metadata_fetch_client, log_fetch.msg);

    /* If the same offset is requested again, the last voter's records were damaged (rule 2). */
    if (f->useful_offset == f->log_fetch.offset)
        source_skip(f);
    fetch_send(f);
}

void metadata_fetch_log(struct metadata_fetch_client *f, int64_t offset, int32_t epoch)
{
    if (f->stopping)
        return;
    f->log_fetch.offset = offset;
    f->log_fetch.epoch = epoch;
    loop_call(f->control, f->net, &f->log_fetch.msg, start_log_fetch, fetch_deliver);
}

/* ---- pieces of a snapshot ---- */

static void snapshot_deliver(struct msg *msg)
{
    struct snapshot_fetch *p = container_of(msg, struct snapshot_fetch, msg);
    struct metadata_fetch_client *f = p->fetch_client;

    if (!f->stopping)
        f->ops.piece(f->ops.arg, p->id, p->at, p->size, p->bytes, p->err);
    arena_drop(&p->arena);
    heap_free(f->node->heap, p);
}

static void snapshot_return(struct snapshot_fetch *p, enum err err)
{
    p->err = err;
    loop_return(&p->msg);
}

static void snapshot_done(struct node_call *call)
{
    struct snapshot_fetch *p = container_of(call, struct snapshot_fetch, call);

    enum err err = call->err;

    if (!err)
        err = snapshot_piece_read(call->out, p->id, p->at, &p->size, &p->bytes);
    snapshot_return(p, err);
}

static void start_snapshot_fetch(struct msg *msg)
{
    struct snapshot_fetch *p = container_of(msg, struct snapshot_fetch, msg);
    struct metadata_fetch_client *f = p->fetch_client;
    struct metadata_reader me = own_reader_identity(f);
    int32_t max_bytes = (int32_t)config_int(f->node->config, C_controller_quorum_fetch_snapshot_max_bytes);
    int at = source_index(f, p->from);
    struct FetchSnapshotRequest *in = snapshot_fetch_request(&p->arena, &me, p->id, p->at, max_bytes);

    if (at < 0 || dial_voters_may_move(f->node->config)) {
        add_sources_from_metadata(f);
        at = source_index(f, p->from);
    }
    if (at < 0) {
        snapshot_return(p, E_BROKER_NOT_AVAILABLE);
        return;
    }
    in->topics.v[0].partitions.v[0].current_leader_epoch = f->sources[at].epoch;
    p->call = (struct node_call){.to = to_source(&p->arena, &f->sources[at]),
                                 .api_key = API_FetchSnapshot,
                                 .in = in,
                                 .arena = &p->arena,
                                 .timeout_ms = SNAPSHOT_FETCH_CALL_MS,
                                 .records_max = (size_t)max_bytes,
                                 .done = snapshot_done};
    channel_send(f->snapshot_channel, &p->call);
}

void metadata_fetch_snapshot(struct metadata_fetch_client *f, int32_t from, struct snapshot_id id, int64_t at)
{
    if (f->stopping)
        return;
    struct snapshot_fetch *p = heap_alloc(f->node->heap, sizeof(*p));

    p->fetch_client = f;
    p->from = from;
    p->id = id;
    p->at = at;
    arena_init(&p->arena, f->node->heap, SIZE_MAX);
    loop_call(f->control, f->net, &p->msg, start_snapshot_fetch, snapshot_deliver);
}

/* ---- start and stop ---- */

struct metadata_fetch_client *metadata_fetch_client_start(struct node *node, struct loop *control,
                                                          const struct uuid *directory_id,
                                                          struct raft_transport *transport,
                                                          const struct metadata_fetch_ops *ops)
{
    struct metadata_fetch_client *f = heap_alloc(node->heap, sizeof(*f));
    const struct channel_options o = {.home = node->net[0]->loop,
                                      .net = node->net[0],
                                      .to = DIAL_CONTROLLERS,
                                      .timeout_ms = METADATA_FETCH_CALL_MS};

    f->node = node;
    f->control = control;
    f->first = node->net[0];
    f->net = f->first->loop;
    f->directory_id = *directory_id;
    f->transport = transport;
    f->ops = *ops;
    f->leader = f->logged = -1;
    f->useful_offset = -1;
    f->log_channel = channel_new(&o, "metadata-fetch");
    f->snapshot_channel = channel_new(&o, "metadata-fetch");
    backoff_init(&f->backoff, on_retry);
    backoff_init(&f->repeat, on_repeat);
    f->repeat.max_ms = COMMIT_POLL_MAX_MS;
    arena_init(&f->log_fetch.arena, node->heap, SIZE_MAX);
    add_sources_from_settings(f);
    return f;
}

/* Runs on the control loop after all messages of net[0]. */
static void fetch_client_free(struct msg *msg)
{
    struct metadata_fetch_client *f = container_of(msg, struct metadata_fetch_client, stop);
    struct msg *stopped = f->stopped;

    for (int i = 0; i < f->n; i++)
        heap_free(f->node->heap, f->sources[i].at);
    arena_drop(&f->log_fetch.arena);
    heap_free(f->node->heap, f);
    loop_return(stopped);
}

static void stop_on_net_loop(struct msg *call)
{
    struct metadata_fetch_client *f = container_of(call, struct metadata_fetch_client, stop);
    struct call_group *g = call_group_new(f->node->heap, f->net, call);

    f->ending = true;
    backoff_reset(&f->repeat);
    backoff_reset(&f->backoff);
    channel_stop(f->log_channel, call_group_add(g, NULL));
    channel_stop(f->snapshot_channel, call_group_add(g, NULL));
    call_group_close(g);
}

void metadata_fetch_client_stop(struct metadata_fetch_client *f, struct msg *call)
{
    f->stopping = true;
    f->stopped = call;
    loop_call(f->control, f->net, &f->stop, stop_on_net_loop, fetch_client_free);
}
