#include "base/call.h"
#include "base/text/text.h"
#include "broker/control/controller/control_internal.h"

/* Connects the controller to the metadata log: submits its records, and replays what has committed. */

enum { HEARTBEATS = 4 }; /* a leader's heartbeats within the election timeout */

/* ---- records from the controller to the quorum ---- */

/* A batch of this controller has committed. The new image is published before the responses are sent, so that
 * a client finds the topic that it has just created. */
static void on_batch_committed(struct quorum_entry *e, enum err err)
{
    struct control *c = container_of(e, struct flight, entry)->control;

    if (err || !c->leads) /* on_leader() or on_failed() handles the loss of the leadership */
        return;
    decision_events_on_committed(&c->events, e->last_offset);
    c->committing = true;
    const bool moved = ctl_on_committed(c->ctl, e->last_offset);
    c->committing = false;
    if (moved)
        control_publish_image(c);
    control_send_responses(c);
    observers_wake(c->observers);
    control_schedule_turn(c);
}

void control_propose(void *arg, struct ctl_batch *b)
{
    struct control *c = arg;
    struct quorum_entry *e = &c->flight[b->slot].entry;

    e->bytes = bytes_slice(&b->bytes);
    e->base_offset = b->base_offset;
    e->last_offset = b->last_offset;
    e->done = on_batch_committed;
    quorum_submit(c->quorum, e);
}

/* ---- events of the quorum ---- */

static void on_snapshot_installed(void *arg, struct image *image)
{
    struct control *c = arg;

    publisher_note_snapshot(c->publisher, image);
    ctl_load_image(c->ctl, image);
    observers_wake(c->observers);
    control_publish_image(c);
    control_schedule_turn(c);
}

static void on_topic_deleted(void *arg, const struct image_topic *topic)
{
    const struct control *c = arg;

    c->ops.topic_deleted(c->ops.arg, topic);
}

static void on_loaded(void *arg, struct image *image)
{
    struct control *c = arg;

    ctl_load_image(c->ctl, image);
    control_on_image_changed(c);
    publisher_load_config(c->publisher, ctl_image(c->ctl));
    c->ops.loaded(c->ops.arg, ctl_image(c->ctl));
}

static void give_up_leadership(struct control *c)
{
    control_release_held(c, E_NOT_CONTROLLER);
    if (c->leads)
        ctl_on_leadership_lost(c->ctl);
    decision_events_on_leadership_lost(&c->events);
    c->leads = false;
    controller_tasks_set_active(c->tasks, false);
    balancer_set_active(c->balancer, false);
    c->ops.leader(c->ops.arg, false);
}

static void channels_set_leader(struct control *c, int32_t leader, int32_t epoch)
{
    controller_channel_set_leader(c->channel, leader, epoch);
    controller_channel_set_leader(c->forwarding, leader, epoch);
}

/* Tells the other loops since when this node has known no leader. An observer remembers its leader even while
 * no voter responds, so for an observer only the time of the last response counts. */
static void publish_leaderless_since(struct control *c)
{
    const bool has_leader = c->knows_leader && !quorum_view(c->quorum).observes;

    atomic_store(&c->leaderless_since_ns, has_leader ? INT64_MAX : c->leader_seen_ns);
}

/* The quorum has another leader, or none. `self` is true once this node may decide as the active
 * controller. */
static void on_leader(void *arg, int32_t leader, int32_t epoch, bool self, int64_t next_offset)
{
    struct control *c = arg;

    if (c->knows_leader)
        c->leader_seen_ns = loop_now(c->loop);
    c->knows_leader = leader >= 0;
    publish_leaderless_since(c);
    if (c->knows_leader) {
        c->last_leader = leader;
        control_end_waits_for_successor(c);
    }
    if (self)
        TRACE(c->node->io, quorum_leads, epoch, next_offset);
    else if (leader >= 0)
        TRACE(c->node->io, quorum_follows, leader, epoch);
    else
        TRACE(c->node->io, quorum_leaderless, epoch);
    if (!self) {
        /* This node may have won the election, but can't decide yet, so its calls wait as if nobody led. */
        channels_set_leader(c, leader == c->node->id ? -1 : leader, epoch);
        give_up_leadership(c);
        return;
    }
    ctl_become_leader(c->ctl, epoch, next_offset);
    c->leads = true;
    channels_set_leader(c, leader, epoch);
    control_schedule_turn(c);
    control_bootstrap(c);
    controller_tasks_set_active(c->tasks, true);
    balancer_set_active(c->balancer, true);
    c->ops.leader(c->ops.arg, true);
    send_visible_responses(c);
}

static void on_control_batch_appended(void *arg, int64_t next_offset)
{
    const struct control *c = arg;

    if (c->leads)
        ctl_skip_control_batch(c->ctl, next_offset);
}

/* Replays a committed batch that this node hasn't decided itself. */
static enum err on_committed(void *arg, struct slice batch, char why[REFUSAL_TEXT_MAX])
{
    struct control *c = arg;

    observers_wake(c->observers);
    if (c->leads) /* then this is a control batch, which ctl_skip_control_batch() has accounted for */
        return E_OK;
    const enum err err = ctl_replay_batch(c->ctl, batch, why);

    if (!err)
        control_publish_image(c);
    return err;
}

/* Returns the image for a snapshot, or NULL in the middle of a metadata transaction, which a snapshot must
 * not split. */
static struct image *hold_image_for_snapshot(void *arg)
{
    struct control *c = arg;

    return ctl_in_transaction(c->ctl) ? NULL : image_ref(ctl_image(c->ctl));
}

static void on_image_released(void *arg, struct image *image)
{
    struct control *c = arg;

    image_unref(image, ctl_free_list(c->ctl));
    control_schedule_turn(c);
}

static void on_disk_reserve_changed(void *arg, bool on_reserve)
{
    struct control *c = arg;

    c->on_reserve = on_reserve;
    if (on_reserve)
        TRACE(c->node->io, metadata_on_reserve);
    else
        TRACE(c->node->io, metadata_off_reserve);
    if (!on_reserve)
        control_release_held(c, E_OK);
}

/* Stops the node after an error of the metadata log; waiting requests go to another controller. If the disk
 * is full, the node restarts and waits for free space, unless it is stopping anyway. */
static void on_failed(void *arg, enum err err, const char *what)
{
    struct control *c = arg;

    observers_wake(c->observers);
    if (c->leads)
        channels_set_leader(c, -1, -1);
    give_up_leadership(c);
    if (err != E_FULL)
        c->ops.failed(c->ops.arg, err, what);
    else if (!c->ending)
        c->ops.restart(c->ops.arg, what);
}

/* ---- the other voters ---- */

static bool is_dead(const struct control *c, int32_t node)
{
    for (int i = 0; i < c->n_dead; i++)
        if (c->dead[i] == node)
            return true;
    return false;
}

/* Tells the node when so many voters are known to be dead that no majority is left, and when that ends. */
static void check_quorum_lost(struct control *c)
{
    const struct quorum_view v = quorum_view(c->quorum);
    int n_dead = 0;

    for (int i = 0; i < v.n_voters; i++)
        n_dead += is_dead(c, v.voters[i]);
    const bool quorum_lost = n_dead > 0 && v.n_voters - n_dead < v.n_voters / 2 + 1;

    if (quorum_lost == c->quorum_lost)
        return;
    c->quorum_lost = quorum_lost;
    c->ops.quorum_lost(c->ops.arg, quorum_lost);
}

static void dead_voter_set(struct control *c, int32_t node, bool is_now_dead)
{
    if (is_now_dead && !is_dead(c, node)) {
        ASSERT(c->n_dead < RAFT_PEERS_MAX);
        c->dead[c->n_dead++] = node;
    }
    for (int i = 0; i < c->n_dead && !is_now_dead; i++)
        if (c->dead[i] == node)
            c->dead[i--] = c->dead[--c->n_dead];
    check_quorum_lost(c);
}

/* Ignored on a node with a raft_transport, because the transport detects dead voters itself. */
void control_set_voter_dead(void *arg, int32_t node, bool is)
{
    struct control *c = arg;

    if (!c->transport)
        dead_voter_set(c, node, is);
}

static void on_voter_dead(void *arg, int32_t node)
{
    struct control *c = arg;

    dead_voter_set(c, node, true);
    quorum_node_died(c->quorum, node);
}

static void on_voter_alive(void *arg, int32_t node)
{
    struct control *c = arg;

    dead_voter_set(c, node, false);
    quorum_node_returned(c->quorum, node);
}

static void on_voter_unreachable(void *arg, int32_t node, enum err why)
{
    const struct control *c = arg;

    if (why != E_DUPLICATE_BROKER_REGISTRATION) /* rule 7 of raft_transport.c */
        quorum_node_unreachable(c->quorum, node, why);
    else if (!c->ending)
        c->ops.failed(
            c->ops.arg, why,
            "another machine runs as this node, so this machine can't be that node. Keep this one off. If "
            "it is to replace the other machine, stop the other machine first");
}

static void on_hello(void *arg, int32_t node, const struct uuid *directory_id)
{
    const struct control *c = arg;

    quorum_note_directory(c->quorum, node, directory_id, DIRECTORY_FROM_HELLO);
}

static bool on_message(void *arg, int32_t node, struct slice bytes)
{
    const struct control *c = arg;

    controller_tasks_note_message(c->tasks, node);
    return quorum_deliver(c->quorum, node, bytes);
}

static void on_snapshot_piece(void *arg, struct snapshot_id id, int64_t at, int64_t size, struct slice bytes,
                              enum err err)
{
    struct control *c = arg;

    if (!err)
        c->leader_seen_ns = loop_now(c->loop);
    publish_leaderless_since(c);
    quorum_snapshot_piece(c->quorum, id, at, size, bytes, err);
}

static bool send_raft_message(void *arg, int32_t node, struct slice bytes)
{
    const struct control *c = arg;

    return c->transport && raft_transport_send(c->transport, node, bytes);
}

static void on_fetched(void *arg, const struct quorum_fetched *f)
{
    struct control *c = arg;

    if (f->leader >= 0)
        c->leader_seen_ns = loop_now(c->loop);
    publish_leaderless_since(c);
    quorum_fetched(c->quorum, f);
}

bool control_lacks_quorum(const struct control *c, struct loop *loop)
{
    return atomic_load(&c->leaderless_since_ns) <= loop_now(loop) - QUORUM_MISSING_MS * NS_PER_MS;
}

bool control_lacks_vote(const struct control *c)
{
    const struct quorum_view v = quorum_view(c->quorum);
    const int self = quorum_view_voter(&v, c->node->id);

    if (!config_is_controller(c->node->config))
        return false;
    if (!c->publishing) /* this node hasn't caught up with a leader, so its list of voters may be outdated */
        return true;
    if (self >= 0) /* if this node only observes, the voter with its id has its former directory */
        return v.observes || !v.progress[self].votes;
    if (v.kraft_version == 0) /* no operator can remove a fixed voter */
        return is_voter_in_settings(c->node);
    if (c->auto_join)
        return auto_join_wants_vote(c->auto_join, &v);
    return is_voter_in_settings(c->node) && !v.removed;
}

bool control_expects_vote(const struct control *c)
{
    const struct quorum_view v = quorum_view(c->quorum);
    const bool has_fixed_voters = v.kraft_version == 0;
    const bool asks_to_join = c->auto_join && auto_join_wants_vote(c->auto_join, &v);

    return control_lacks_vote(c) && (has_fixed_voters || asks_to_join);
}

/* Starts the fetch client on first use. */
static struct metadata_fetch_client *get_fetch_client(struct control *c)
{
    const struct metadata_fetch_ops ops = {.fetched = on_fetched, .piece = on_snapshot_piece, .arg = c};

    if (!c->fetch_client)
        c->fetch_client =
            metadata_fetch_client_start(c->node, c->loop, &c->settings.metadata_dir_id, c->transport, &ops);
    return c->fetch_client;
}

static void on_fetch_snapshot(void *arg, int32_t node, struct snapshot_id id, int64_t at)
{
    struct control *c = arg;

    if (!c->ending)
        metadata_fetch_snapshot(get_fetch_client(c), node, id, at);
}

/* Fetches the metadata log from the voters, because this node isn't a voter. */
static void on_fetch(void *arg, int64_t offset, int32_t epoch)
{
    struct control *c = arg;

    if (!c->ending)
        metadata_fetch_log(get_fetch_client(c), offset, epoch);
}

static void on_voters_changed(void *arg)
{
    struct control *c = arg;
    const struct quorum_view v = quorum_view(c->quorum);

    c->n_voters = v.n_voters;
    publish_leaderless_since(c); /* this node may have become a voter or an observer */
    liveness_client_set_voters(c->liveness, v.voters, v.n_voters);
    check_quorum_lost(c);
    c->rules.kraft_version = v.kraft_version;
    atomic_store(&c->kraft_version, (int16_t)v.kraft_version);
    if (c->transport)
        raft_transport_set_voters(c->transport, v.voters, v.n_voters);
    send_visible_responses(c);
}

static struct voter_endpoint find_voter_endpoint(void *arg, int32_t node)
{
    const struct control *c = arg;

    return registered_voter_endpoint(ctl_image(c->ctl), node, config_controller_listener(c->settings.config));
}

static void on_voter_address(void *arg, int32_t node, const struct voter_endpoint *endpoint)
{
    struct control *c = arg;
    /* All machines in cluster.join may have been replaced since this broker has joined. */
    const bool has_joined = config_list(c->settings.config, C_cluster_join).n > 0;

    if (c->transport)
        raft_transport_set_address(c->transport, node, SLICE(endpoint->host), endpoint->port);
    else if (has_joined && !c->ending)
        metadata_fetch_add_voter(get_fetch_client(c), node, endpoint);
}

/* ---- start and stop ---- */

/* Sets the initial voters: those of controller.quorum.voters, or else those that `weir format` has named. If
 * this node isn't among them, it creates no log, and observes until it is added as a voter. */
static void fill_initial_voters(const struct control *c, const struct config_voter *voters, int n,
                                struct quorum_settings *out)
{
    const struct formatted *f = c->settings.formatted;

    out->fixed = n > 0;
    out->joins = !out->fixed && !formatted_has_voter(f, c->node->id, &c->settings.metadata_dir_id);
    for (int i = 0; i < n; i++)
        out->voters[out->n_voters++] = voters[i].id;
    for (int i = 0; i < f->n && !out->fixed; i++) {
        out->voters[out->n_voters] = f->v[i].node;
        out->voter_endpoints[out->n_voters] = voter_endpoint_of(
            SLICE(config_controller_listener(c->settings.config)), SLICE(f->v[i].host), f->v[i].port);
        out->voter_directories[out->n_voters++] = f->v[i].directory_id;
    }
}

static void transport_start(struct control *c, const struct config_voter *voters, int n)
{
    const struct raft_transport_settings settings = {
        .directory_id = c->settings.metadata_dir_id, .voters = voters, .n_voters = n};
    const struct raft_transport_ops ops = {.hello = on_hello,
                                           .received = on_message,
                                           .dead = on_voter_dead,
                                           .alive = on_voter_alive,
                                           .hello_failed = on_voter_unreachable,
                                           .arg = c};
    const struct formatted *f = c->settings.formatted;

    c->transport = raft_transport_start(c->node, c->loop, &settings, &ops);
    /* The addresses that were given to `weir format` apply until the controllers send their own. */
    for (int i = 0; i < f->n && n == 0; i++)
        if (f->v[i].node != c->node->id && f->v[i].port)
            raft_transport_set_address(c->transport, f->v[i].node, SLICE(f->v[i].host), f->v[i].port);
}

void control_quorum_start(struct control *c)
{
    const struct config *cfg = c->settings.config;
    const struct quorum_ops ops = {.topic_deleted = on_topic_deleted,
                                   .loaded = on_loaded,
                                   .leader = on_leader,
                                   .skipped = on_control_batch_appended,
                                   .committed = on_committed,
                                   .hold = hold_image_for_snapshot,
                                   .released = on_image_released,
                                   .failed = on_failed,
                                   .on_reserve = on_disk_reserve_changed,
                                   .installed = on_snapshot_installed,
                                   .send = send_raft_message,
                                   .fetch_snapshot = on_fetch_snapshot,
                                   .fetch = on_fetch,
                                   .voters = on_voters_changed,
                                   .endpoint = find_voter_endpoint,
                                   .address = on_voter_address,
                                   .arg = c};
    struct quorum_settings s = {
        .election_ms = (int32_t)config_int(cfg, C_quorum_election_ms),
        .heartbeat_ms = (int32_t)config_int(cfg, C_quorum_election_ms) / HEARTBEATS,
        .dir = config_metadata_dir(cfg),
        .reserve_releases = &c->node->reserve_releases,
        .listener = config_controller_listener(c->settings.config),
        .cluster_id = c->node->cluster_id,
        .node_id = c->node->id,
        .directory_id = c->settings.metadata_dir_id,
        .observes = !config_is_controller(cfg),
        .snapshot_bytes = config_int(cfg, C_metadata_log_max_record_bytes_between_snapshots),
        .snapshot_ms = config_int(cfg, C_metadata_log_max_snapshot_interval_ms),
        .segment_bytes = config_int(cfg, C_metadata_log_segment_bytes),
        .segment_ms = config_int(cfg, C_metadata_log_segment_ms),
        .retention_bytes = config_int(cfg, C_metadata_max_retention_bytes),
        .retention_ms = config_int(cfg, C_metadata_max_retention_ms),
    };
    int n;
    const struct config_voter *voters = config_voters(cfg, &n);

    fill_initial_voters(c, voters, n, &s);
    if (!s.observes)
        transport_start(c, voters, n);
    c->quorum = quorum_start(c->node->io, c->loop, ctl_free_list(c->ctl), &s, &ops);
    observers_open(c->observers, c->quorum);
}

static void transport_stop(struct msg *msg)
{
    struct control *c = container_of(msg, struct control, disconnect);
    struct raft_transport *l = c->transport;

    c->transport = NULL;
    if (l)
        raft_transport_stop(l, c->disconnected);
    else
        loop_return(c->disconnected);
}

void control_disconnect(struct control *c, struct msg *call)
{
    struct metadata_fetch_client *f = c->fetch_client;

    c->disconnected = call;
    c->fetch_client = NULL;
    if (f) /* the fetch client uses the transport, so it stops first */
        metadata_fetch_client_stop(f, call_begin(c->loop, &c->disconnect, transport_stop));
    else
        loop_post(c->loop, &c->disconnect, transport_stop);
}

/* ---- reads from other loops ---- */

struct quorum_view control_quorum_view(const struct control *c)
{
    return quorum_view(c->quorum);
}

void control_change_voters(struct control *c, struct quorum_change *change)
{
    quorum_change(c->quorum, change);
}

int16_t control_kraft_version(const struct control *c)
{
    return c ? atomic_load(&c->kraft_version) : 0;
}

static void on_quorum_query(struct msg *call)
{
    struct control_query *q = container_of(call, struct control_query, call);
    const struct control *c = q->request->net->node->control;

    q->view = control_quorum_view(c);
    q->recent_leader = q->view.leader;
    /* During a short election, the previous leader is a better answer than none. */
    if (q->recent_leader < 0 && !control_lacks_quorum(c, c->loop))
        q->recent_leader = c->last_leader;
    loop_return(call);
}

void control_query_quorum(struct request *r, msg_fn done)
{
    struct control_query *q = arena_alloc(&r->arena, sizeof(*q));

    q->request = r;
    loop_call(r->net->loop, r->net->node->control->loop, &q->call, on_quorum_query, done);
}

static void on_log_read_request(struct msg *msg)
{
    struct quorum_read *r = container_of(msg, struct quorum_read, call);
    const struct control *c = r->owner;

    quorum_read(c->quorum, r);
}

void control_read_log(struct control *c, struct quorum_read *r)
{
    r->owner = c;
    loop_post(c->loop, &r->call, on_log_read_request);
}
