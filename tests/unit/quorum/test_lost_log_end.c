/* A metadata log that has lost segments, or the end of one. */
#include "base/trace.h"
#include "log/sync.h"
#include "quorum/opening.h"
#include "quorum/quorum_files.h"
#include "quorum/recover.h"
#include "tests/unit/quorum/quorum_world.h"
#include "tests/unit/quorum/voters_world.h"

enum { PATHS_MAX = 64, PATH_CAPACITY = 128 };

/* The segment files in order, and which of them to remove or restore. */
struct segments {
    struct io *io;
    char v[PATHS_MAX][PATH_CAPACITY];
    int n;
    enum loss { TRUNCATED, LAST, MIDDLE, ALL } what;
    bool back;
};

static void segment_seen(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct segments *s = arg;
    size_t len = strlen(path);

    if (!is_dir && size > 0 && len > 4 && strcmp(path + len - 4, ".log") == 0)
        snprintf(s->v[s->n++], PATH_CAPACITY, "%s", path);
}

static int segments_of(struct sim *sim, int node, const char *dir)
{
    struct segments s = {0};

    sim_files(sim, node, dir, segment_seen, &s);
    return s.n;
}

/* Writes the first half of the file `away` to `path`. */
static void halve(struct io *io, const char *away, const char *path)
{
    struct file *from, *to;
    uint8_t bytes[1 << 14];
    struct slice half;
    size_t got;

    CHECK_OK(file_open(io, away, 0, &from));
    CHECK_OK(file_read(from, 0, bytes, sizeof(bytes), &got));
    CHECK_OK(file_open(io, path, FILE_WRITE | FILE_CREATE, &to));
    half = slice_of(bytes, got / 2);
    CHECK_OK(file_write(to, 0, &half, 1));
    file_unref(from);
    file_unref(to);
}

static void lose_run(struct loop *loop, void *arg)
{
    struct segments *s = arg;
    int first = s->what == ALL ? 0 : s->what == MIDDLE ? s->n - 2 : s->n - 1;
    int end = s->what == MIDDLE ? s->n - 1 : s->n;

    (void)loop;
    for (int i = first; i < end; i++) {
        char away[PATH_CAPACITY + 8];

        snprintf(away, sizeof(away), "%s.away", s->v[i]);
        CHECK_OK(path_move(s->io, s->back ? away : s->v[i], s->back ? s->v[i] : away));
        if (s->what == TRUNCATED && !s->back)
            halve(s->io, away, s->v[i]);
    }
}

/* Removes or restores segments while the node is down. */
static void lose(struct sim *sim, int node, struct segments *s)
{
    s->io = sim_node(sim, node);
    CHECK(sim_call(sim, s->io, LOOP_DISK, lose_run, s));
    sim_crash(sim, node, SIM_PROCESS);
}

static const struct loss_row {
    enum loss what;
    bool stopped; /* else killed */
} losses[] = {{TRUNCATED, true},  {LAST, true},  {MIDDLE, true}, {ALL, true},
              {TRUNCATED, false}, {LAST, false}, {ALL, false}};

static void two_snapshots(struct quorum_world *w)
{
    qworld_init(w, 50);
    w->settings.retention_bytes = -1;
    w->settings.segment_bytes = 2000;
    CHECK(qworld_start(w));
    for (int i = 0; i < 3; i++) {
        qworld_submit(w, 60);
        CHECK(qworld_settle(w));
        if (i < 2)
            CHECK(qworld_snapshot(w));
    }
}

static void end(struct quorum_world *w, bool stopped)
{
    if (stopped)
        CHECK(qworld_stop(w));
    else
        sim_crash(w->sim, WORLD_NODE, SIM_PROCESS);
}

/* A voter whose log lacks entries after its newest snapshot refuses to start and deletes nothing, whether it was stopped or killed. Once
 * the files are restored, it starts with all its data. */
TEST_EACH(lost_end, a_voter_with_missing_log_entries_does_not_start, losses)
{
    struct segments s = {.what = row->what};
    struct quorum_world w;
    int left;

    two_snapshots(&w);
    end(&w, row->stopped);
    sim_files(w.sim, WORLD_NODE, WORLD_DIR, segment_seen, &s);
    CHECK(s.n > 4);
    lose(w.sim, WORLD_NODE, &s);
    left = segments_of(w.sim, WORLD_NODE, WORLD_DIR);
    qworld_begin(&w);
    CHECK(qworld_start(&w) && !qworld_up(&w));
    CHECK_EQ(w.failed, E_OFFSET_OUT_OF_RANGE);
    CHECK_EQ(w.loaded, 0);
    CHECK(qworld_stop(&w));
    CHECK_EQ(segments_of(w.sim, WORLD_NODE, WORLD_DIR), left);
    s.back = true;
    lose(w.sim, WORLD_NODE, &s);
    qworld_begin(&w);
    CHECK(qworld_start(&w) && qworld_up(&w));
    qworld_verify(&w);
    CHECK_EQ(w.acknowledged, 180);
    CHECK(qworld_stop(&w));
    qworld_drop(&w);
}

struct recovering {
    struct quorum_world *world;
    int gives_up;
    struct recovery r;
    enum err err;
};

static void recover_run(struct loop *loop, void *arg)
{
    struct recovering *x = arg;

    (void)loop;
    x->err = recover(x->world->io, &x->world->settings, x->gives_up, &x->r);
}

static struct recovering recovered(struct quorum_world *w, int gives_up)
{
    struct recovering x = {.world = w, .gives_up = gives_up};

    w->io = sim_node(w->sim, WORLD_NODE);
    CHECK(sim_call(w->sim, w->io, LOOP_DISK, recover_run, &x));
    sim_crash(w->sim, WORLD_NODE, SIM_PROCESS);
    return x;
}

/* If the last entries of a single voter's metadata log are lost and the operator explicitly accepts the loss, the voter starts again
 * from its newest snapshot. */
TEST(lost_end, the_only_voter_may_give_up_the_lost_end)
{
    struct segments s = {.what = ALL};
    struct quorum_world w;
    struct recovering x;

    two_snapshots(&w);
    end(&w, true);
    sim_files(w.sim, WORLD_NODE, WORLD_DIR, segment_seen, &s);
    lose(w.sim, WORLD_NODE, &s);
    for (int gives_up = 0; gives_up <= RECOVER_VOTERS; gives_up++) {
        x = recovered(&w, gives_up);
        CHECK_EQ(x.err, E_OFFSET_OUT_OF_RANGE);
        CHECK(x.r.reached > 180);
    }
    x = recovered(&w, RECOVER_END);
    CHECK_OK(x.err);
    CHECK(x.r.lacked && x.r.alone && x.r.end < x.r.reached);
    w.acknowledged = 120;
    w.last_next = 0;
    qworld_begin(&w);
    CHECK(qworld_start(&w) && qworld_up(&w));
    qworld_verify(&w);
    CHECK_EQ(w.acknowledged, 120);
    CHECK(qworld_stop(&w));
    qworld_drop(&w);
}

/* If the last entries of an observer's metadata log are lost, the observer fetches them again. */
TEST(lost_end, an_observer_copies_the_lost_end_again)
{
    struct segments s = {.what = TRUNCATED};
    struct vworld w;

    vworld_init(&w, 3, 51);
    vworld_start(&w, 4);
    vworld_write(&w, 40);
    vworld_agree(&w);
    vworld_stop(&w, 4);
    sim_files(w.sim, 4, VOTERS_DIR, segment_seen, &s);
    lose(w.sim, 4, &s);
    vworld_start(&w, 4);
    vworld_write(&w, 1);
    vworld_agree(&w);
    vworld_drop(&w);
}

struct repeating {
    struct vnode *node;
    struct recovery r;
    enum err err;
};

static void repeating_run(struct loop *loop, void *arg)
{
    struct repeating *x = arg;

    x->err = recover(x->node->io, &x->node->settings, RECOVER_END, &x->r);
}

/* Quorum recovery of a voter that has lost log entries may be killed at any point. The node then is the only voter or still refuses to
 * start, so it never votes in the old quorum without entries that it acknowledged. */
TEST_LONG(lost_end, an_interrupted_recovery_never_rejoins_the_old_quorum)
{
    bool whole = false;

    for (int at = 1; !whole; at++) {
        struct segments s = {.what = TRUNCATED};
        struct repeating x;
        struct vworld w;

        vworld_init(&w, 3, 52);
        vworld_write(&w, 40);
        vworld_agree(&w);
        for (int i = 1; i <= 3; i++)
            vworld_crash(&w, i, SIM_PROCESS);
        sim_files(w.sim, 1, VOTERS_DIR, segment_seen, &s);
        lose(w.sim, 1, &s);
        x = (struct repeating){.node = &w.nodes[1]};
        x.node->io = sim_node(w.sim, 1);
        sim_fail_at(w.sim, 1, at, SIM_CRASH_PROCESS);
        whole = sim_call(w.sim, x.node->io, LOOP_DISK, repeating_run, &x);
        vworld_crash(&w, 1, SIM_PROCESS);
        vworld_start(&w, 1);
        vworld_run(&w, 5000000000);
        CHECK(w.nodes[1].leads || w.nodes[1].failed == E_OFFSET_OUT_OF_RANGE);
        CHECK(!whole || w.nodes[1].leads);
        if (!w.nodes[1].leads)
            vworld_crash(&w, 1, SIM_PROCESS);
        vworld_drop(&w);
    }
}

/* Loads the log. If it is new, appends a batch whose sync fails, and leaves it there. */
static void load_and_fail_a_sync(struct loop *loop, void *io)
{
    const struct quorum_settings settings = {
        .dir = "/meta", .segment_bytes = 1 << 20, .segment_ms = INT32_MAX};
    const struct voters voters = {.n = 1, .v[0] = {.server_id = 2, .node = 1}};
    const bool is_new = dir_make(io, settings.dir) == E_OK;
    struct quorum_files files;
    struct quorum_state state;
    struct image *image;
    struct bytes batch;
    struct arena a;

    CHECK_OK(dir_sync(io, "/"));
    quorum_files_init(&files, io, &settings);
    CHECK_OK(quorum_files_load(&files, &voters, &image, &state));
    if (is_new) {
        arena_init(&a, io_heap(io), SIZE_MAX);
        bytes_init(&batch, io_heap(io));
        barrier_write_batch(&(struct batch_place){1, 1, 1}, 2, &voters, &a, &batch);
        CHECK_OK(quorum_files_append(&files, bytes_slice(&batch)));
        sim_fail_at(sim_of(io), 1, 1, SIM_EIO);
        CHECK(log_sync(&files.log, 1, LOG_SYNC_DATA) != E_OK);
    }
    CHECK_EQ(log_end(files.log), 2);
}

/* A process is killed after a failed sync. What the next one loads from the page cache survives a power cut. */
TEST(lost_end, a_batch_that_is_loaded_after_a_failed_sync_stays)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct sim *s = sim_new(seed);

        for (int start = 0; start < 3; start++) {
            struct io *io = sim_node(s, 1);

            CHECK(sim_call(s, io, LOOP_DISK, load_and_fail_a_sync, io));
            sim_crash(s, 1, start == 0 ? SIM_PROCESS : SIM_POWER);
        }
        sim_drop(s);
    }
}

/* Installs a snapshot that ends inside the log's second batch. Its file is missing, so that fails at the rename. */
static void install_inside_a_batch(struct loop *loop, void *io)
{
    const struct quorum_settings settings = {
        .dir = "/meta", .segment_bytes = 1 << 20, .segment_ms = INT32_MAX};
    const struct voters voters = {.n = 1, .kraft_version = 1, .v[0] = {.server_id = 2, .node = 1}};
    struct quorum_files files;
    struct quorum_state state;
    struct image *image;

    CHECK_OK(dir_make(io, settings.dir));
    quorum_files_init(&files, io, &settings);
    CHECK_OK(quorum_files_load(&files, &voters, &image, &state));
    CHECK_OK(quorum_files_append_voters(&files, &voters, 1, 1));
    CHECK_EQ(log_end(files.log), 4);
    CHECK_EQ(quorum_files_install(&files, (struct snapshot_id){3, 2}), E_NOENT);
    CHECK_EQ(log_end(files.log), 2);
}

/* A batch across the end of the leader's snapshot is gone before that snapshot counts. After a kill it would stop the start. */
TEST(lost_end, a_batch_across_a_fetched_snapshot_is_truncated_first)
{
    struct sim *s = sim_new(1);
    struct io *io = sim_node(s, 1);

    CHECK(sim_call(s, io, LOOP_DISK, install_inside_a_batch, io));
    sim_crash(s, 1, SIM_PROCESS);
    sim_drop(s);
}

/* Opens the log. If it is new, appends a valid batch that has no metadata. */
static void open_with_a_foreign_batch(struct loop *loop, void *io)
{
    const struct quorum_settings settings = {.dir = "/meta",
                                             .node_id = 1,
                                             .n_voters = 1,
                                             .voters = {1},
                                             .fixed = true,
                                             .segment_bytes = 1 << 20,
                                             .segment_ms = INT32_MAX};
    const bool is_new = dir_make(io, settings.dir) == E_OK;
    const struct slice value = SLICE("an order");
    struct quorum_files files;
    struct opened opened;
    struct bytes batch;
    struct arena a;

    quorum_files_init(&files, io, &settings);
    CHECK_EQ(opening_load_and_choose_role(&files, false, false, &opened) == E_OK, is_new);
    if (!is_new) {
        CHECK(strstr(files.what, "the batch at offset 1, which is damaged"));
        return;
    }
    arena_init(&a, io_heap(io), SIZE_MAX);
    bytes_init(&batch, io_heap(io));
    batches_write_data(&(struct batch_place){1, 1, 1}, value, &value.len, 1, &a, &batch);
    CHECK_OK(quorum_files_append(&files, bytes_slice(&batch)));
}

/* A voter doesn't start with a batch of another log, whose offset and epoch happen to fit. */
TEST(lost_end, a_batch_of_another_log_stops_the_start)
{
    struct sim *s = sim_new(1);

    for (int start = 0; start < 2; start++) {
        struct io *io = sim_node(s, 1);

        CHECK(sim_call(s, io, LOOP_DISK, open_with_a_foreign_batch, io));
        sim_crash(s, 1, SIM_PROCESS);
    }
    sim_drop(s);
}

/* A power cut doesn't make the loss of an entry look like an incomplete append, if that entry is a second older than the last one. */
TEST(lost_end, a_power_cut_hides_no_loss_of_older_entries)
{
    static const char segment[] = WORLD_LOG "/00000000000000000000.log";
    enum { ENTRIES_PER_S = 10 };

    for (int lost = 1; lost <= 2 * ENTRIES_PER_S; lost++) {
        struct quorum_world w;
        int64_t size = 0;

        qworld_init(&w, (uint64_t)lost);
        CHECK(qworld_start(&w));
        for (int i = 1; i <= lost + ENTRIES_PER_S; i++) {
            qworld_submit(&w, 1);
            CHECK(qworld_settle(&w));
            if (i == lost)
                size = sim_file_size(w.sim, WORLD_NODE, segment);
            (void)sim_run(w.sim, NULL, NULL, NS_PER_S / ENTRIES_PER_S);
        }
        sim_crash(w.sim, WORLD_NODE, SIM_POWER);
        CHECK_OK(sim_file_cut(w.sim, WORLD_NODE, segment, size - 1));
        qworld_begin(&w);
        CHECK(qworld_start(&w) && !qworld_up(&w));
        CHECK_EQ(w.failed, E_OFFSET_OUT_OF_RANGE);
        CHECK(qworld_stop(&w));
        qworld_drop(&w);
    }
}

struct loading {
    struct io *io;
    struct quorum_settings settings;
    enum err err;
};

/* Loads the log, and leaves it open, as a process does that is then killed. */
static void load_files(struct loop *loop, void *arg)
{
    struct loading *l = arg;
    struct quorum_files files;
    struct quorum_state state;
    struct image *image;

    quorum_files_init(&files, l->io, &l->settings);
    l->err = quorum_files_load(&files, &(struct voters){0}, &image, &state);
}

static enum err load_and_kill(struct vworld *w, int node, bool observes)
{
    struct loading l = {.io = sim_node(w->sim, node), .settings = w->nodes[node].settings};

    l.settings.observes = observes;
    l.settings.joins = false;
    CHECK(sim_call(w->sim, l.io, LOOP_DISK, load_files, &l));
    sim_crash(w->sim, node, SIM_PROCESS);
    return l.err;
}

/* An observer has lost its whole log, starts with an empty one, and is killed. The operator then gives the node the controller's role. The
 * node has never acknowledged the lost entries, so their loss doesn't stop that start. */
TEST(lost_end, what_an_observer_has_lost_is_not_required_later)
{
    struct segments s = {.what = ALL};
    struct vworld w;

    vworld_init(&w, 3, 53);
    vworld_start(&w, 4);
    vworld_write(&w, 5);
    vworld_agree(&w);
    vworld_stop(&w, 4);
    sim_files(w.sim, 4, VOTERS_DIR, segment_seen, &s);
    lose(w.sim, 4, &s);
    CHECK_OK(load_and_kill(&w, 4, true));
    CHECK_OK(load_and_kill(&w, 4, false));
    vworld_drop(&w);
}
