#include "observer_fetch.h"
#include "base/check.h"

enum { BYTES_MAX = 60000 };
static const int64_t TIMEOUT_NS = 1000000000, AGAIN_NS = 50000000;

struct fetch_body {
    int64_t offset;
    int32_t epoch, number;
};

/* Sent as it lies in memory, so it must have no padding: its arbitrary bytes would change the trace. */
struct fetched_body {
    int64_t offset, committed, snapshot_offset;
    int32_t snapshot_epoch, number, leader, epoch, err;
    uint32_t diverges, votes,
        has_result; /* says: the response has batches, a snapshot, a divergence or an error */
};

/* ---- the observer ---- */

static void fetch_send(struct qnode *n)
{
    struct observer *f = &n->follow;
    struct fetch_body body = {.offset = f->offset, .epoch = f->epoch, .number = ++f->number};
    int64_t wait = AGAIN_NS;

    if (f->from == n->node || f->from == 0)
        f->from = 1 + (int)sim_below(n->sim, (uint64_t)n->cluster->n);
    if (f->from != n->node &&
        qnet_send(&n->net, f->from, QKIND_FETCH, SLICE_NULL, slice_of(&body, sizeof(body))))
        wait = TIMEOUT_NS;
    timer_set(n->control, &f->timeout, loop_now(n->control) + wait);
}

/* Fetches again after a timeout or an empty response. After a timeout it picks another random node. */
static void on_fetch_timeout(struct timer *timer)
{
    struct qnode *n = container_of(timer, struct qnode, follow.timeout);

    if (n->follow.unanswered)
        n->follow.from = 0;
    n->follow.unanswered = true;
    if (n->follow.asked)
        fetch_send(n);
}

void qobserver_fetch(void *arg, int64_t offset, int32_t epoch)
{
    struct qnode *n = arg;

    /* A stopping quorum may still request a fetch while it waits for its readers. It requests it again after its restart. */
    if (n->stopping)
        return;
    if (!n->observes && quorum_view(n->quorum).removed) {
        qvoters_observes(quorum_history_voters(n->history), n->node);
        n->cluster->tally.became_observers++;
    }
    n->observes = true;
    ASSERT(!n->follow.asked);
    n->follow.asked = n->follow.unanswered = true;
    n->follow.offset = offset;
    n->follow.epoch = epoch;
    n->follow.timeout.fire = on_fetch_timeout;
    fetch_send(n);
}

void qobserver_handle_response(struct qnode *n, int from, struct slice body)
{
    struct observer *f = &n->follow;
    struct fetched_body b;
    struct quorum_fetched fetched;

    ASSERT(body.len >= sizeof(b));
    memcpy(&b, body.p, sizeof(b));
    if (!f->asked || b.number != f->number || from != f->from)
        return;
    f->unanswered =
        !b.votes || (b.leader < 0 && !b.has_result); /* it knows no leader, but another voter may */
    if (!b.votes || (!b.has_result && b.leader == f->reported_leader && b.epoch == f->reported_epoch)) {
        timer_set(n->control, &f->timeout, loop_now(n->control) + AGAIN_NS);
        return;
    }
    timer_stop(&f->timeout);
    f->reported_leader = b.leader;
    f->reported_epoch = b.epoch;
    f->asked = false;
    if (b.leader > 0 && sim_below(n->sim, 4)) /* ask the leader next, or stay with this voter */
        f->from = b.leader;
    fetched = (struct quorum_fetched){.offset = b.offset,
                                      .node = from,
                                      .err = (enum err)b.err,
                                      .diverges = b.diverges,
                                      .leader = b.leader,
                                      .epoch = b.epoch,
                                      .committed = b.committed,
                                      .snapshot = {b.snapshot_offset, b.snapshot_epoch},
                                      .batches = slice_of(body.p + sizeof(b), body.len - sizeof(b))};
    quorum_fetched(n->quorum, &fetched);
}

void qobserver_stop(struct qnode *n)
{
    timer_stop(&n->follow.timeout);
    n->follow.asked = false;
    n->follow.reported_leader = n->follow.reported_epoch = -1; /* the restarted quorum knows no leader */
}

/* ---- the voter ---- */

struct fetch_read {
    struct quorum_read read;
    struct qnode *n;
    int to;
    int32_t number;
};

/* Decides the response as a broker does. Only the leader can reject an offset beyond the log's end. */
static void check(const struct fetch_read *x, struct fetched_body *b)
{
    const struct quorum_read *r = &x->read;
    bool outside = r->err == E_OFFSET_OUT_OF_RANGE;
    bool empty = !r->err && r->offset == 0 && r->newest.offset > 0;

    b->has_result = true;
    if ((outside && r->offset < r->log_start) || empty) {
        b->err = r->newest.offset > r->offset ? E_OK : E_OFFSET_OUT_OF_RANGE;
        b->snapshot_offset = r->newest.offset;
        b->snapshot_epoch = r->newest.epoch;
    } else if (outside && quorum_view(x->n->quorum).leader != x->n->node) {
        b->has_result = false;
    } else {
        b->err = (int32_t)r->err;
        b->has_result = r->err || r->diverges || r->batches.len > 0;
    }
}

static void fetch_read_done(struct msg *call)
{
    struct quorum_read *r = container_of(call, struct quorum_read, call);
    struct fetch_read *x = container_of(r, struct fetch_read, read);
    struct qnode *n = x->n;
    struct quorum_view view = quorum_view(n->quorum);
    struct fetched_body b = {.offset = r->offset,
                             .committed = r->committed,
                             .snapshot_offset = -1,
                             .snapshot_epoch = -1,
                             .number = x->number,
                             .leader = view.leader,
                             .epoch = view.epoch,
                             .diverges = r->diverges,
                             .votes = !view.failed && !view.observes};

    check(x, &b);
    if (b.err == E_KAFKA_STORAGE_ERROR)
        b.votes = false;
    if (b.snapshot_offset >= 0)
        r->batches.len = 0;
    (void)!qnet_send(&n->net, x->to, QKIND_FETCHED, slice_of(&b, sizeof(b)), bytes_slice(&r->batches));
    bytes_drop(&r->batches);
    heap_free(io_heap(n->io), x);
    qnode_read_over(n);
}

void qobserver_serve_fetch(struct qnode *n, int from, struct slice body)
{
    struct fetch_read *x = heap_alloc(io_heap(n->io), sizeof(*x));
    struct fetch_body b;

    ASSERT(body.len == sizeof(b));
    memcpy(&b, body.p, sizeof(b));
    x->n = n;
    x->to = from;
    x->number = b.number;
    x->read = (struct quorum_read){
        .offset = b.offset, .last_epoch = b.epoch, .max_bytes = 1 + (size_t)sim_below(n->sim, BYTES_MAX)};
    call_begin(n->control, &x->read.call, fetch_read_done);
    n->reading++;
    quorum_read(n->quorum, &x->read);
}
