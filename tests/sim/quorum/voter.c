#include "voter.h"
#include "base/call.h"
#include "base/check.h"
#include "base/trace.h"
#include "observer_fetch.h"
#include "tests/sim/scenario.h"

enum { PIECE_MAX = 60000 };
static const int64_t TIMEOUT_NS = 3000000000, EXIT_NS = 1000000;

struct snapshot_request_body {
    int64_t offset, at;
    int32_t epoch, zero;
};

struct piece_body {
    int64_t offset, at, size;
    int32_t epoch, err;
};

/* ---- callbacks of the quorum ---- */

static void on_loaded(void *arg, struct image *image)
{
    struct qnode *n = arg;

    SIM_CHECK(!n->committed && image->sealed, "node %d is loaded twice", n->node);
    n->committed = image;
    quorum_history_image(n->history, n->node, image, io_heap(n->io));
}

static void on_leader(void *arg, int32_t leader, int32_t epoch, bool self, int64_t next_offset)
{
    struct qnode *n = arg;

    SIM_CHECK(n->committed && !n->failed, "node %d is notified of a leader while it is failed or not loaded",
              n->node);
    sim_note(n->sim, "node %d: leader %d epoch %d%s next %lld", n->node, leader, epoch, self ? " self" : "",
             (long long)next_offset);
    quorum_history_leader(n->history, n->node, leader, epoch, self, next_offset,
                          quorum_view(n->quorum).observes);
    n->leader = leader;
    n->epoch = epoch;
    n->leads = self;
    n->next = next_offset;
}

static void on_skipped(void *arg, int64_t next_offset)
{
    struct qnode *n = arg;

    /* A node that is stopping still leads until its quorum has stopped. */
    SIM_CHECK((n->leads || n->stopping) && next_offset > n->next, "node %d skips to %lld from %lld", n->node,
              (long long)next_offset, (long long)n->next);
    n->next = next_offset;
}

static enum err on_committed(void *arg, struct slice batch, char why[REFUSAL_TEXT_MAX])
{
    qwork_apply(arg, batch);
    return E_OK;
}

static void on_installed(void *arg, struct image *image)
{
    struct qnode *n = arg;

    SIM_CHECK(n->committed && !n->leads, "node %d gets a snapshot", n->node);
    n->cluster->tally.observers_installs += quorum_view(n->quorum).observes;
    quorum_history_image(n->history, n->node, image, io_heap(n->io));
    image_unref(n->committed, &n->free_list);
    n->committed = image;
}

static struct image *on_hold(void *arg)
{
    struct qnode *n = arg;

    SIM_CHECK(n->held == 0, "node %d: two snapshots at a time", n->node);
    n->held++;
    return image_ref(n->committed);
}

static void on_released(void *arg, struct image *image)
{
    struct qnode *n = arg;

    n->held--;
    image_unref(image, &n->free_list);
}

static void on_failed(void *arg, enum err err, const char *what)
{
    struct qnode *n = arg;

    SIM_CHECK(!n->failed && err, "node %d fails twice", n->node);
    sim_note(n->sim, "node %d failed: %s, %s", n->node, what, err_text(err));
    n->failed = err;
    n->what = what;
    n->cluster->tally.failed++;
    n->leads = false;
}

static void on_reserve(void *arg, bool on_reserve)
{
    ((struct qnode *)arg)->on_reserve = on_reserve;
}

static void on_voters(void *arg)
{
    struct qnode *n = arg;

    memset(n->hello_directories, 0, sizeof(n->hello_directories));
}

static bool on_send(void *arg, int32_t node, struct slice bytes)
{
    struct qnode *n = arg;

    if (node > n->cluster->n) /* a nonexistent node that a test has added */
        return false;
    if (n->observes && !quorum_view(n->quorum).observes) {
        n->observes = false;
        n->cluster->tally.became_voters++;
    }
    raft_check_sent(quorum_history_wire(n->history), n->node, bytes);
    return qnet_send(&n->net, node, QKIND_RAFT, SLICE_NULL, bytes);
}

/* ---- pieces of snapshots ---- */

static void snapshot_request_timed_out(struct timer *timer)
{
    struct qnode *n = container_of(timer, struct qnode, ask.timeout);

    n->ask.active = false;
    if (n->quorum && !n->stopping)
        quorum_snapshot_piece(n->quorum, n->ask.id, n->ask.at, 0, SLICE_NULL, E_TIMEOUT);
}

static void on_fetch_snapshot(void *arg, int32_t node, struct snapshot_id id, int64_t at)
{
    struct qnode *n = arg;
    struct snapshot_request_body body = {.offset = id.offset, .epoch = id.epoch, .at = at};
    bool sent = qnet_send(&n->net, node, QKIND_SNAPSHOT_REQUEST, SLICE_NULL, slice_of(&body, sizeof(body)));

    n->ask.active = true;
    n->ask.id = id;
    n->ask.at = at;
    n->ask.node = node;
    n->ask.timeout.fire = snapshot_request_timed_out;
    timer_set(n->control, &n->ask.timeout, loop_now(n->control) + (sent ? TIMEOUT_NS : 0));
}

struct reading {
    struct quorum_read read;
    struct qnode *n;
    int to;
};

static void stop_step(struct qnode *n);

void qnode_read_over(struct qnode *n)
{
    n->reading--;
    stop_step(n);
}

static void read_done(struct msg *call)
{
    struct quorum_read *r = container_of(call, struct quorum_read, call);
    struct reading *x = container_of(r, struct reading, read);
    struct qnode *n = x->n;
    struct piece_body head = {.offset = r->snapshot.offset,
                              .epoch = r->snapshot.epoch,
                              .at = r->offset,
                              .size = r->size,
                              .err = (int32_t)r->err};
    uint8_t *bytes = heap_alloc(io_heap(n->io), PIECE_MAX);
    size_t got = 0;

    if (!r->err && r->range.len > 0)
        head.err = (int32_t)file_read(r->range.file, r->range.at, bytes, r->range.len, &got);
    if (!r->err)
        log_range_drop(&r->range);
    (void)!qnet_send(&n->net, x->to, QKIND_PIECE, slice_of(&head, sizeof(head)), slice_of(bytes, got));
    heap_free(io_heap(n->io), bytes);
    heap_free(io_heap(n->io), x);
    qnode_read_over(n);
}

static void on_snapshot_request(struct qnode *n, int from, struct slice body)
{
    struct snapshot_request_body b;
    struct reading *x = heap_alloc(io_heap(n->io), sizeof(*x));

    ASSERT(body.len == sizeof(b));
    memcpy(&b, body.p, sizeof(b));
    x->n = n;
    x->to = from;
    x->read = (struct quorum_read){.offset = b.at,
                                   .max_bytes = 1 + (size_t)sim_below(n->sim, PIECE_MAX),
                                   .is_snapshot = true,
                                   .snapshot = {b.offset, b.epoch}};
    call_begin(n->control, &x->read.call, read_done);
    n->reading++;
    quorum_read(n->quorum, &x->read);
}

static void on_snapshot_piece(struct qnode *n, int from, struct slice body)
{
    struct piece_body b;

    ASSERT(body.len >= sizeof(b));
    memcpy(&b, body.p, sizeof(b));
    if (!n->ask.active || n->ask.node != from || n->ask.id.offset != b.offset || n->ask.id.epoch != b.epoch ||
        n->ask.at != b.at)
        return;
    n->ask.active = false;
    timer_stop(&n->ask.timeout);
    quorum_snapshot_piece(n->quorum, n->ask.id, b.at, b.size,
                          slice_of(body.p + sizeof(b), body.len - sizeof(b)), (enum err)b.err);
}

/* Reports the sender's directory id to the quorum, as the hello of a real connection does. */
static void hello(struct qnode *n, int from, const struct uuid *directory)
{
    if (!uuid_eq(n->hello_directories[from], *directory))
        quorum_note_directory(n->quorum, from, directory, DIRECTORY_FROM_HELLO);
    n->hello_directories[from] = *directory;
}

/* Notices if the node has been removed. Its disk then keeps only what it knows to have committed. */
static void notice_removal(struct qnode *n)
{
    uint64_t removals = trace_count(io_trace(n->io), TR_quorum_removed);

    if (removals == n->removals)
        return;
    n->removals = removals;
    quorum_history_removed(n->history, n->node);
}

static void on_received(void *arg, int from, const struct uuid *directory, int kind, struct slice body)
{
    struct qnode *n = arg;

    if (!n->quorum || n->stopping)
        return;
    hello(n, from, directory); /* also from an observer */
    if (kind == QNET_HELLO)
        return;
    switch ((enum qkind)kind) {
    case QKIND_RAFT:
        quorum_deliver(n->quorum, from, body);
        notice_removal(n);
        return;
    case QKIND_SNAPSHOT_REQUEST:
        on_snapshot_request(n, from, body);
        return;
    case QKIND_PIECE:
        on_snapshot_piece(n, from, body);
        return;
    case QKIND_FETCH:
        quorum_note_directory(n->quorum, from, directory, DIRECTORY_FROM_FETCH);
        qobserver_serve_fetch(n, from, body);
        return;
    case QKIND_FETCHED:
        qobserver_handle_response(n, from, body);
        return;
    }
    ASSERT(false);
}

static void on_dead(void *arg, int node)
{
    struct qnode *n = arg;

    n->cluster->tally.deaths++;
    if (n->quorum && !n->stopping)
        quorum_node_died(n->quorum, node);
}

/* ---- starts, stops and crashes ---- */

static void count_events(struct qnode *n)
{
    const struct trace *t = io_trace(n->io);
    struct qnode_tally *tally = &n->cluster->tally;

    tally->installs += trace_count(t, TR_quorum_installed);
    tally->snapshots += trace_count(t, TR_metadata_snapshot_written);
    tally->truncations += trace_count(t, TR_quorum_truncated);
    tally->full += trace_count(t, TR_metadata_disk_full);
    tally->bad_messages += trace_count(t, TR_quorum_message_bad);
    tally->hand_overs += trace_count(t, TR_quorum_hands_over);
}

static void gone_run(struct msg *msg)
{
    struct qnode *n = container_of(msg, struct qnode, gone);

    loop_stop(n->control, NULL);
    n->over = true;
    n->over_at = sim_now(n->sim);
}

static void stopped_run(struct msg *msg)
{
    struct qnode *n = container_of(msg, struct qnode, stopped);

    n->quorum = NULL;
    SIM_CHECK(n->in_flight == 0 && n->held == 0 && n->confirming == 0 && n->changing == 0,
              "node %d stopped with %d proposals, %d images, %d confirmations, %d changes", n->node,
              n->in_flight, n->held, n->confirming, n->changing);
    if (n->committed)
        image_unref(n->committed, &n->free_list);
    n->committed = NULL;
    free_list_drain(&n->free_list);
    qnet_stop(&n->net, call_begin(n->net.control, &n->gone, gone_run));
}

static void stop_step(struct qnode *n)
{
    if (!n->stopping || n->ending || n->reading > 0)
        return;
    n->ending = true;
    quorum_stop(n->quorum, call_begin(n->net.control, &n->stopped, stopped_run));
}

static void stop_run(struct msg *msg)
{
    struct qnode *n = container_of(msg, struct qnode, stop);

    n->stopping = true;
    n->leads = false;
    timer_stop(&n->propose);
    timer_stop(&n->ask.timeout);
    qobserver_stop(n);
    stop_step(n);
}

static void quorum_begin(struct qnode *n)
{
    const struct quorum_ops ops = {.loaded = on_loaded,
                                   .leader = on_leader,
                                   .skipped = on_skipped,
                                   .committed = on_committed,
                                   .installed = on_installed,
                                   .hold = on_hold,
                                   .released = on_released,
                                   .failed = on_failed,
                                   .on_reserve = on_reserve,
                                   .send = on_send,
                                   .fetch_snapshot = on_fetch_snapshot,
                                   .fetch = qobserver_fetch,
                                   .voters = on_voters,
                                   .arg = n};

    n->quorum = quorum_start(n->io, n->control, &n->free_list, &n->settings, &ops);
}

static void start_run(struct msg *msg)
{
    struct qnode *n = container_of(msg, struct qnode, start);

    free_list_init(&n->free_list, io_heap(n->io));
    quorum_begin(n);
    qnet_start(&n->net);
    qwork_start(n);
}

void qnode_start(struct qnode *n)
{
    struct qnode fresh = {.sim = n->cluster->sim,
                          .cluster = n->cluster,
                          .history = n->cluster->history,
                          .node = n->node,
                          .settings = n->settings};

    ASSERT(!n->io);
    *n = fresh;
    n->io = sim_node(n->sim, n->node);
    n->control = loop_start(n->io, LOOP_DISK, "control");
    n->net = (struct qnet){.sim = n->sim,
                           .io = n->io,
                           .node = n->node,
                           .n = n->cluster->n,
                           .directory = n->settings.directory_id,
                           .control = n->control,
                           .received = on_received,
                           .dead = on_dead,
                           .arg = n};
    quorum_history_start(n->history, n->node);
    loop_post(n->control, &n->start, start_run);
}

void qnode_stop(struct qnode *n)
{
    ASSERT(n->io && !n->stop_requested);
    n->stop_requested = true;
    loop_post(n->control, &n->stop, stop_run);
}

void qnode_crash(struct qnode *n, enum sim_crash how)
{
    if (n->io && sim_up(n->sim, n->node)) {
        count_events(n);
        sim_crash(n->sim, n->node, how);
    }
    n->io = NULL;
}

bool qnode_over(struct qnode *n)
{
    if (n->io && !sim_up(n->sim, n->node))
        n->io = NULL;
    if (!n->io)
        return true;
    if (!n->over || sim_now(n->sim) < n->over_at + EXIT_NS)
        return false;
    count_events(n);
    SIM_CHECK(sim_files_open(n->sim, n->node) == 0, "node %d leaves files open", n->node);
    sim_exit(n->sim, n->node);
    n->io = NULL;
    return true;
}
