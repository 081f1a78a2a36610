#include "tests/unit/quorum/observer_world.h"
#include "base/call.h"
#include "proto/batch.h"
#include <stdio.h>
#include <stdlib.h>

enum { BOUND_NS = 2000000000, PIECES_MAX = 100000 };

static void make_run(struct loop *loop, void *arg)
{
    struct observer_world *w = arg;

    CHECK_OK(dir_make(w->io, OBSERVER_DIR));
    CHECK_OK(dir_sync(w->io, "."));
}

void oworld_init_with(struct observer_world *w, uint64_t seed, int64_t segment_bytes)
{
    *w = (struct observer_world){.fetch_bytes = 1 << 16, .piece_bytes = 1 << 16};
    qworld_init(&w->voter, seed);
    w->voter.settings.segment_bytes = segment_bytes;
    w->voter.settings.retention_bytes = 1000;
    CHECK(qworld_start(&w->voter) && qworld_up(&w->voter));
    w->settings = w->voter.settings;
    w->settings.dir = OBSERVER_DIR;
    w->settings.node_id = OBSERVER_NODE_ID;
    w->settings.directory_id.b[0] ^= 0x55;
    w->settings.observes = true;
    w->io = sim_node(w->voter.sim, OBSERVER_NODE);
    CHECK(sim_call(w->voter.sim, w->io, LOOP_DISK, make_run, w));
}

void oworld_init(struct observer_world *w, uint64_t seed)
{
    oworld_init_with(w, seed, 2000);
}

/* ---- the broker's part ---- */

static bool up(const struct observer_world *w)
{
    return sim_up(w->voter.sim, OBSERVER_NODE);
}

static void record_reported(struct observer_world *w)
{
    int n = oworld_topics(w);

    if (n > w->topics_reported)
        w->topics_reported = n;
}

static void on_loaded(void *arg, struct image *image)
{
    struct observer_world *w = arg;

    CHECK_EQ(w->loaded++, 0);
    CHECK(image->sealed);
    w->committed = image;
    CHECK(oworld_topics(w) >= w->topics_reported);
    record_reported(w);
}

static void on_leader(void *arg, int32_t leader, int32_t epoch, bool self, int64_t next_offset)
{
    struct observer_world *w = arg;

    CHECK(w->loaded == 1 && !self && next_offset == -1);
    CHECK(epoch >= w->epoch || w->leader_program == PROGRAM_KAFKA);
    w->led++;
    w->leader = leader;
    w->epoch = epoch;
}

static enum err on_committed(void *arg, struct slice batch, char why[REFUSAL_TEXT_MAX])
{
    struct observer_world *w = arg;
    struct image *draft = image_draft(w->committed, &w->free_list);
    struct batch_content c;
    struct arena a;
    size_t used;

    arena_init(&a, io_heap(w->io), SIZE_MAX);
    CHECK_OK(batches_read(batch, &a, &c, &used));
    CHECK_EQ(c.base_offset, w->committed->offset + 1);
    for (int i = 0; i < c.n && !c.is_control; i++)
        image_replay(draft, &w->free_list, &c.records[i]);
    draft->offset = c.last_offset;
    draft->epoch = c.epoch;
    image_seal(draft);
    image_unref(w->committed, &w->free_list);
    w->committed = draft;
    arena_drop(&a);
    record_reported(w);
    return E_OK;
}

static void on_installed(void *arg, struct image *image)
{
    struct observer_world *w = arg;

    CHECK(image->offset > w->committed->offset);
    image_unref(w->committed, &w->free_list);
    w->committed = image;
    w->installed++;
    record_reported(w);
}

static struct image *on_hold(void *arg)
{
    struct observer_world *w = arg;

    CHECK_EQ(w->held++, w->released);
    return image_ref(w->committed);
}

static void on_released(void *arg, struct image *image)
{
    struct observer_world *w = arg;

    w->released++;
    image_unref(image, &w->free_list);
}

static void on_failed(void *arg, enum err err, const char *what)
{
    struct observer_world *w = arg;

    CHECK(err && what);
    CHECK_EQ(w->failures++, 0);
    w->failed = err;
}

static void on_fetch(void *arg, int64_t offset, int32_t epoch)
{
    struct observer_world *w = arg;

    CHECK(!w->fetch_pending && !w->stopping && offset >= 0);
    w->fetch_pending = true;
    w->offset = offset;
    w->last_epoch = epoch;
    if (offset > w->fetched_max)
        w->fetched_max = offset;
}

static void on_fetch_snapshot(void *arg, int32_t node, struct snapshot_id id, int64_t at)
{
    struct observer_world *w = arg;

    CHECK_EQ(node, WORLD_NODE_ID);
    w->piece_pending = true;
    w->piece = id;
    w->piece_at = at;
}

static void start_run(struct loop *loop, void *arg)
{
    struct observer_world *w = arg;
    const struct quorum_ops ops = {.loaded = on_loaded,
                                   .leader = on_leader,
                                   .committed = on_committed,
                                   .installed = on_installed,
                                   .hold = on_hold,
                                   .released = on_released,
                                   .failed = on_failed,
                                   .fetch = on_fetch,
                                   .fetch_snapshot = on_fetch_snapshot,
                                   .arg = w};

    w->control = loop;
    free_list_init(&w->free_list, io_heap(w->io));
    w->quorum = quorum_start(w->io, loop, &w->free_list, &w->settings, &ops);
}

static bool opened(void *arg)
{
    struct observer_world *w = arg;
    return !up(w) || w->fetch_pending || w->failures;
}

bool oworld_start(struct observer_world *w)
{
    w->loaded = w->led = w->installed = w->failures = w->held = w->released = 0;
    w->failed = E_OK;
    w->fetch_pending = w->piece_pending = w->stopping = w->is_stopped = false;
    w->committed = NULL;
    w->epoch = w->reported_leader = w->reported_epoch = -1;
    if (!sim_call(w->voter.sim, w->io, LOOP_DISK, start_run, w))
        return false;
    CHECK(sim_run(w->voter.sim, opened, w, BOUND_NS));
    return up(w);
}

/* ---- the simulated network ---- */

struct transfer {
    struct quorum_read read;
    struct observer_world *world;
    uint8_t *bytes;
    size_t len;
    bool done;
};

static void read_done(struct msg *call)
{
    container_of(call, struct transfer, read.call)->done = true;
}

static void read_run(struct loop *loop, void *arg)
{
    struct transfer *c = arg;

    call_begin(loop, &c->read.call, read_done);
    quorum_read(c->world->voter.quorum, &c->read);
}

static bool was_read(void *arg)
{
    return ((struct transfer *)arg)->done;
}

static void bytes_run(struct loop *loop, void *arg)
{
    struct transfer *c = arg;

    c->len = c->read.batches.len;
    c->bytes = malloc(c->len + c->read.range.len + 1);
    if (c->len > 0)
        memcpy(c->bytes, c->read.batches.p, c->len);
    bytes_drop(&c->read.batches);
    if (c->read.range.len > 0)
        CHECK_OK(file_read(c->read.range.file, c->read.range.at, c->bytes, c->read.range.len, &c->len));
    log_range_drop(&c->read.range);
}

static void read_from_voter(struct observer_world *w, struct transfer *c)
{
    struct quorum_world *v = &w->voter;

    c->world = w;
    CHECK(sim_call(v->sim, v->io, LOOP_DISK, read_run, c));
    CHECK(sim_run(v->sim, was_read, c, BOUND_NS));
    CHECK(sim_call(v->sim, v->io, LOOP_DISK, bytes_run, c));
}

struct response {
    struct observer_world *world;
    struct quorum_fetched f;
    struct transfer *piece;
};

static void response_run(struct loop *loop, void *arg)
{
    struct response *a = arg;
    struct observer_world *w = a->world;

    w->fetch_pending = false;
    if (w->tamper)
        w->tamper(w, &a->f);
    quorum_fetched(w->quorum, &a->f);
    if (w->twice)
        quorum_fetched(w->quorum, &a->f);
}

/* Returns false if there is nothing to respond with yet. */
static bool carry_fetch(struct observer_world *w)
{
    struct transfer c = {
        .read = {.offset = w->offset, .last_epoch = w->last_epoch, .max_bytes = w->fetch_bytes}};
    struct response a = {.world = w};
    struct quorum_view view = quorum_view(w->voter.quorum);

    read_from_voter(w, &c);
    a.f = (struct quorum_fetched){.offset = w->offset,
                                  .node = WORLD_NODE_ID,
                                  .diverges = c.read.diverges,
                                  .leader = view.leader,
                                  .epoch = view.epoch,
                                  .committed = c.read.committed,
                                  .snapshot = {-1, -1},
                                  .batches = slice_of(c.bytes, c.len)};
    if (w->offset < c.read.log_start)
        a.f.snapshot = c.read.newest;
    else
        a.f.err = c.read.err;
    if (c.len == 0 && a.f.snapshot.offset < 0 && !a.f.err && !a.f.diverges &&
        view.leader == w->reported_leader && view.epoch == w->reported_epoch) {
        free(c.bytes);
        return false;
    }
    w->reported_leader = view.leader;
    w->reported_epoch = view.epoch;
    if (up(w))
        (void)sim_call(w->voter.sim, w->io, LOOP_DISK, response_run, &a);
    free(c.bytes);
    return true;
}

static void piece_run(struct loop *loop, void *arg)
{
    struct response *a = arg;
    struct quorum_read *r = &a->piece->read;

    quorum_snapshot_piece(a->world->quorum, r->snapshot, r->offset, r->size,
                          slice_of(a->piece->bytes, a->piece->len), r->err);
}

static void carry_piece(struct observer_world *w)
{
    struct transfer c = {
        .read = {
            .offset = w->piece_at, .max_bytes = w->piece_bytes, .is_snapshot = true, .snapshot = w->piece}};
    struct response a = {.world = w, .piece = &c};

    read_from_voter(w, &c);
    w->piece_pending = false;
    if (up(w))
        (void)sim_call(w->voter.sim, w->io, LOOP_DISK, piece_run, &a);
    free(c.bytes);
}

static bool has_request(void *arg)
{
    struct observer_world *w = arg;
    return !up(w) || w->failures || w->fetch_pending || w->piece_pending;
}

bool oworld_follow(struct observer_world *w)
{
    for (int i = 0; i < PIECES_MAX; i++) {
        CHECK(sim_run(w->voter.sim, has_request, w, BOUND_NS));
        if (!up(w) || w->failures)
            return false;
        if (w->piece_pending)
            carry_piece(w);
        else if (!carry_fetch(w))
            return true;
        if (!up(w) || w->failures)
            return false;
    }
    CHECK(!"the observer catches up");
    return false;
}

static bool reported_more(void *arg)
{
    const struct observer_world *w = arg;
    return w->topics_reported > w->reported_before;
}

void oworld_report_partly(struct observer_world *w)
{
    CHECK(sim_run(w->voter.sim, has_request, w, BOUND_NS));
    w->reported_before = w->topics_reported;
    CHECK(carry_fetch(w));
    CHECK(sim_run(w->voter.sim, reported_more, w, BOUND_NS));
    CHECK(w->topics_reported < w->voter.acknowledged && !w->fetch_pending);
}

/* ---- stopping ---- */

static bool snapshot_done(void *arg)
{
    struct observer_world *w = arg;
    return !up(w) || w->held == w->released;
}

bool oworld_await_snapshot(struct observer_world *w)
{
    CHECK(sim_run(w->voter.sim, snapshot_done, w, BOUND_NS));
    return up(w);
}

static void stopped_run(struct msg *msg)
{
    container_of(msg, struct observer_world, stopped)->is_stopped = true;
}

static void stop_run(struct loop *loop, void *arg)
{
    struct observer_world *w = arg;

    w->stopping = true;
    quorum_stop(w->quorum, call_begin(w->control, &w->stopped, stopped_run));
}

static bool stopped(void *arg)
{
    struct observer_world *w = arg;
    return !up(w) || w->is_stopped;
}

static void free_run(struct loop *loop, void *arg)
{
    struct observer_world *w = arg;

    if (w->committed)
        image_unref(w->committed, &w->free_list);
    free_list_drain(&w->free_list);
    CHECK_EQ(w->held, w->released);
    CHECK_EQ(sim_files_open(w->voter.sim, OBSERVER_NODE), 0);
    loop_stop(loop, NULL);
}

bool oworld_stop(struct observer_world *w)
{
    (void)sim_call(w->voter.sim, w->io, LOOP_DISK, stop_run, w);
    CHECK(sim_run(w->voter.sim, stopped, w, BOUND_NS));
    if (!up(w))
        return false;
    CHECK(sim_call(w->voter.sim, w->io, LOOP_DISK, free_run, w));
    (void)sim_run(w->voter.sim, NULL, NULL, 1000000);
    sim_exit(w->voter.sim, OBSERVER_NODE);
    return true;
}

void oworld_begin(struct observer_world *w)
{
    if (up(w))
        CHECK(oworld_stop(w));
    w->io = sim_node(w->voter.sim, OBSERVER_NODE);
}

void oworld_restart(struct observer_world *w)
{
    oworld_begin(w);
    CHECK(oworld_start(w));
    CHECK_OK(w->failed);
}

void oworld_write(struct observer_world *w, int topics)
{
    while (topics > 0) {
        int n = min(topics, WORLD_FLIGHT);

        qworld_submit(&w->voter, n);
        CHECK(qworld_settle(&w->voter));
        topics -= n;
    }
}

int oworld_topics(const struct observer_world *w)
{
    struct image_topics it = image_topics_from(w->committed, SLICE_NULL);
    const struct image_topic *t;
    int n = 0;

    for (; (t = image_topics_next(&it)); n++) {
        char name[20];

        (void)snprintf(name, sizeof(name), "topic-%06d", n);
        CHECK(slice_eq(t->name, SLICE(name)));
    }
    return n;
}

void oworld_drop(struct observer_world *w)
{
    if (up(w))
        CHECK(oworld_stop(w));
    CHECK(qworld_stop(&w->voter));
    qworld_drop(&w->voter);
}
