/* An observer reports the same records in the same order as the voters, starting from its local copy of the log. It never reports a
 * state older than one that it has reported before. */
#include "base/trace.h"
#include "tests/unit/quorum/observer_world.h"
#include <stdlib.h>

static void caught_up(struct observer_world *w)
{
    CHECK(oworld_follow(w));
    CHECK_EQ(w->loaded, 1);
    CHECK_EQ(oworld_topics(w), w->voter.acknowledged);
    CHECK_EQ(w->leader, WORLD_NODE_ID);
}

static int checkpoints(struct observer_world *w, char newest[256]);

/* An observer with an empty disk fetches the whole log and learns which node leads. */
TEST(observer, an_empty_observer_copies_from_the_first_batch)
{
    struct observer_world w;

    oworld_init(&w, 1);
    oworld_write(&w, 30);
    CHECK(oworld_start(&w));
    CHECK_EQ(w.offset, 0);
    CHECK_EQ(w.last_epoch, -1);
    caught_up(&w);
    CHECK_EQ(w.installed, 0);
    oworld_write(&w, 30);
    caught_up(&w);
    struct quorum_view v = quorum_view(w.quorum), voters = quorum_view(w.voter.quorum);

    CHECK_EQ(v.committed, voters.committed);
    CHECK_EQ(v.end, voters.end);
    CHECK_EQ(v.epoch, voters.epoch);
    CHECK(v.n_voters == 1 && v.voters[0] == WORLD_NODE_ID);
    oworld_drop(&w);
}

static void from_a_removed_voter(struct observer_world *w, struct quorum_fetched *f)
{
    f->leader = -1;
    f->epoch += 5;
    w->tamper = NULL;
}

/* A voter that was removed while it was isolated may report a high epoch that has no leader. The observer still follows the real leader
 * as soon as that leader responds again. */
TEST(observer, an_epoch_without_a_leader_is_ignored)
{
    struct observer_world w;

    oworld_init(&w, 2);
    oworld_write(&w, 5);
    CHECK(oworld_start(&w));
    caught_up(&w);
    w.tamper = from_a_removed_voter;
    oworld_write(&w, 5);
    CHECK(oworld_follow(&w));
    CHECK_EQ(w.leader, -1);
    oworld_write(&w, 5);
    caught_up(&w);
    oworld_drop(&w);
}

/* The observer's log is identical to the voter's, byte for byte. */
TEST(observer, its_log_is_identical_to_the_voters)
{
    struct observer_world w;
    uint8_t ours[1 << 14], theirs[1 << 14];
    size_t n = 0, m = 0;

    oworld_init(&w, 2);
    w.settings.segment_bytes = w.voter.settings.segment_bytes;
    oworld_write(&w, 10);
    CHECK(oworld_start(&w));
    caught_up(&w);
    CHECK_OK(sim_file_read(w.voter.sim, OBSERVER_NODE, OBSERVER_LOG "/00000000000000000000.log", 0, ours,
                           sizeof(ours), &n));
    CHECK_OK(sim_file_read(w.voter.sim, WORLD_NODE, WORLD_LOG "/00000000000000000000.log", 0, theirs,
                           sizeof(theirs), &m));
    CHECK(n > 500 && n == m && memcmp(ours, theirs, n) == 0);
    oworld_drop(&w);
}

/* After a restart, an observer gives its broker no metadata until a leader has responded, because its stored metadata log may be stale. */
TEST(observer, stored_metadata_is_reported_only_after_catching_up)
{
    struct observer_world w;

    oworld_init(&w, 3);
    oworld_write(&w, 20);
    CHECK(oworld_start(&w));
    caught_up(&w);
    oworld_begin(&w);
    oworld_write(&w, 20);
    CHECK(oworld_start(&w));
    (void)sim_run(w.voter.sim, NULL, NULL, 1000000000);
    CHECK_EQ(w.loaded, 0);
    CHECK(w.offset > 20); /* it doesn't fetch again what it has */
    caught_up(&w);
    CHECK_EQ(oworld_topics(&w), 40);
    oworld_drop(&w);
}

/* Makes the response name a new leader epoch. The observer reports no image until it has the first batch (the barrier) of that epoch. */
static void newer_epoch(struct observer_world *w, struct quorum_fetched *f)
{
    f->epoch++;
}

/* An observer doesn't consider itself caught up until its log has an entry from the current leader's epoch. */
TEST(observer, catching_up_needs_an_entry_of_the_leaders_epoch)
{
    struct observer_world w;

    oworld_init(&w, 4);
    oworld_write(&w, 5);
    CHECK(oworld_start(&w));
    w.tamper = newer_epoch;
    CHECK(oworld_follow(&w));
    CHECK_EQ(w.loaded, 0);
    w.tamper = NULL;
    qworld_restart(&w.voter); /* a new epoch */
    caught_up(&w);
    oworld_drop(&w);
}

static void three_snapshots(struct observer_world *w)
{
    for (int i = 0; i < 3; i++) {
        oworld_write(w, 60);
        CHECK(qworld_snapshot(&w->voter));
    }
}

/* If the start of the leader's log was deleted, an empty observer fetches a snapshot in pieces, and then the log after it. */
TEST(observer, an_empty_observer_begins_with_a_snapshot)
{
    struct observer_world w;
    char newest[256];

    oworld_init(&w, 5);
    three_snapshots(&w);
    oworld_write(&w, 10);
    w.piece_bytes = 300;
    CHECK(oworld_start(&w));
    caught_up(&w);
    CHECK_EQ(oworld_topics(&w), 190);
    CHECK_EQ(w.installed, 0); /* `installed` isn't called before `loaded` */
    CHECK_EQ(checkpoints(&w, newest), 1);
    oworld_restart(&w);
    caught_up(&w);
    CHECK_EQ(oworld_topics(&w), 190);
    oworld_drop(&w);
}

/* If the leader has deleted the entries that a restarted observer needs, the observer replaces its log with the leader's snapshot. */
TEST(observer, an_observer_that_was_down_for_long_fetches_a_snapshot)
{
    struct observer_world w;

    oworld_init(&w, 6);
    oworld_write(&w, 25);
    CHECK(oworld_start(&w));
    caught_up(&w);
    oworld_begin(&w);
    three_snapshots(&w);
    CHECK(oworld_start(&w));
    CHECK(w.offset < quorum_view(w.voter.quorum).log_start);
    caught_up(&w);
    CHECK_EQ(trace_count(io_trace(w.io), TR_quorum_installed), 1);
    CHECK_EQ(oworld_topics(&w), 205);
    oworld_drop(&w);
}

/* A running observer that falls behind the start of the leader's log fetches a snapshot, and passes the snapshot's metadata to its
 * broker. */
TEST(observer, a_running_observer_gets_a_snapshot_too)
{
    struct observer_world w;

    oworld_init(&w, 7);
    oworld_write(&w, 25);
    CHECK(oworld_start(&w));
    caught_up(&w);
    three_snapshots(&w);
    caught_up(&w);
    CHECK_EQ(w.installed, 1);
    oworld_restart(&w);
    caught_up(&w);
    oworld_drop(&w);
}

/* ---- its own snapshots ---- */

struct snapshot_files {
    int n;
    char newest[256];
};

static void found(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct snapshot_files *c = arg;
    size_t len = strlen(path);

    if (len < 11 || strcmp(path + len - 11, ".checkpoint") != 0)
        return;
    c->n++;
    (void)snprintf(c->newest, sizeof(c->newest), "%s", path);
}

static int checkpoints(struct observer_world *w, char newest[256])
{
    struct snapshot_files c = {0};

    sim_files(w->voter.sim, OBSERVER_NODE, OBSERVER_LOG, found, &c);
    memcpy(newest, c.newest, 256);
    return c.n;
}

static void snapshots_on_written(struct observer_world *w)
{
    w->settings.snapshot_bytes = 4000;
    CHECK(oworld_start(w));
    for (int i = 0; i < 8; i++) {
        oworld_write(w, 20);
        caught_up(w);
        CHECK(oworld_await_snapshot(w));
    }
}

/* An observer writes its own snapshots, keeps two of them, and deletes the log that they cover. */
TEST(observer, it_makes_its_own_snapshots)
{
    struct observer_world w;
    char newest[256];

    oworld_init(&w, 8);
    snapshots_on_written(&w);
    CHECK_EQ(checkpoints(&w, newest), 2);
    CHECK(quorum_view(w.quorum).log_start > 0);
    oworld_restart(&w);
    caught_up(&w);
    oworld_drop(&w);
}

/* If its newest snapshot is damaged, an observer logs that and loads the previous snapshot and the log after it. */
TEST(observer, a_damaged_snapshot_is_skipped)
{
    struct observer_world w;
    char newest[256];

    oworld_init(&w, 9);
    snapshots_on_written(&w);
    CHECK(oworld_stop(&w));
    CHECK_EQ(checkpoints(&w, newest), 2);
    CHECK_OK(sim_file_flip(w.voter.sim, OBSERVER_NODE, newest, 300, 4));
    w.io = sim_node(w.voter.sim, OBSERVER_NODE);
    CHECK(oworld_start(&w));
    CHECK_OK(w.failed);
    CHECK_EQ(trace_count(io_trace(w.io), TR_metadata_snapshot_damaged), 1);
    caught_up(&w);
    oworld_drop(&w);
}

/* ---- what it refuses ---- */

/* A corrupt batch in its own log stops an observer, which logs the file and position. It never silently truncates and fetches again. */
TEST(observer, a_damaged_batch_stops_it)
{
    static const char path[] = OBSERVER_LOG "/00000000000000000000.log";
    struct observer_world w;

    oworld_init(&w, 15);
    oworld_write(&w, 12);
    CHECK(oworld_start(&w));
    caught_up(&w);
    CHECK(oworld_stop(&w));
    CHECK_OK(sim_file_flip(w.voter.sim, OBSERVER_NODE, path, 700, 4));
    w.io = sim_node(w.voter.sim, OBSERVER_NODE);
    CHECK(oworld_start(&w));
    CHECK_EQ(w.failed, E_CORRUPT_MESSAGE);
    CHECK_EQ(trace_count(io_trace(w.io), TR_log_batch_damaged), 1);
    oworld_drop(&w);
}

static void other_history(struct observer_world *w, struct quorum_fetched *f)
{
    f->diverges = true;
    f->batches = SLICE_NULL;
}

static void too_short(struct observer_world *w, struct quorum_fetched *f)
{
    f->err = E_OFFSET_OUT_OF_RANGE;
    f->batches = SLICE_NULL;
}

static const struct refused_row {
    void (*tamper)(struct observer_world *w, struct quorum_fetched *f);
    int logged;
} refusals[] = {{other_history, 0}, {too_short, 0}};

/* An observer fails if the leader's log diverges from its own, or ends before an offset that the observer knows to be committed. */
TEST_EACH(observer, a_diverging_leader_log_stops_it, refusals)
{
    struct observer_world w;

    oworld_init(&w, 10);
    oworld_write(&w, 5);
    CHECK(oworld_start(&w));
    caught_up(&w);
    w.tamper = row->tamper;
    oworld_write(&w, 5);
    CHECK(!oworld_follow(&w));
    CHECK_EQ(w.failed, E_OFFSET_OUT_OF_RANGE);
    CHECK_EQ(trace_count(io_trace(w.io), TR_quorum_diverged), 1);
    CHECK_EQ(w.topics_reported, 5);
    oworld_drop(&w);
}

static void older(struct quorum_fetched *f, struct observer_world *w)
{
    f->epoch--;
    f->batches = SLICE_NULL;
    w->tamper = NULL;
}

static void older_history(struct observer_world *w, struct quorum_fetched *f)
{
    f->diverges = true;
    older(f, w);
}

static void older_and_short(struct observer_world *w, struct quorum_fetched *f)
{
    f->err = E_OFFSET_OUT_OF_RANGE;
    older(f, w);
}

/* A voter that no longer leads may just be replacing its log by a snapshot. */
static void short_and_following(struct observer_world *w, struct quorum_fetched *f)
{
    f->err = E_OFFSET_OUT_OF_RANGE;
    f->leader = -1;
    f->batches = SLICE_NULL;
    w->tamper = NULL;
}

static const struct refused_row stale[] = {
    {older_history, 0}, {older_and_short, 0}, {short_and_following, 0}};

/* A deposed leader may lack entries that have committed since. The observer ignores its response and fetches again. This also holds
 * after a restart, when the observer knows the newer epoch only from its log. */
TEST_EACH(observer, a_deposed_leader_is_ignored, stale)
{
    for (int again = 0; again < 2; again++) {
        struct observer_world w;

        oworld_init(&w, 10);
        oworld_write(&w, 5);
        CHECK(oworld_start(&w));
        caught_up(&w);
        if (again) {
            CHECK(oworld_stop(&w));
            w.io = sim_node(w.voter.sim, OBSERVER_NODE);
            CHECK(oworld_start(&w));
        }
        w.tamper = row->tamper;
        oworld_write(&w, 5);
        caught_up(&w);
        CHECK(!w.failed && !w.tamper);
        CHECK_EQ(oworld_topics(&w), 10);
        oworld_drop(&w);
    }
}

static void diverge_in_the_epoch_of_the_log(struct observer_world *w, struct quorum_fetched *f)
{
    f->diverges = true;
    f->batches = SLICE_NULL;
    w->tamper = NULL;
}

static void announce_newer_leader(struct observer_world *w, struct quorum_fetched *f)
{
    f->epoch++;
    f->batches = SLICE_NULL;
    w->tamper = diverge_in_the_epoch_of_the_log;
}

/* A leader also counts as deposed if the observer has only heard of its successor, and has no entry of the new epoch yet. */
TEST(observer, a_leader_is_deposed_before_its_successor_has_written)
{
    struct observer_world w;

    oworld_init(&w, 10);
    oworld_write(&w, 5);
    CHECK(oworld_start(&w));
    caught_up(&w);
    w.tamper = announce_newer_leader;
    oworld_write(&w, 5);
    CHECK(oworld_follow(&w));
    CHECK(!w.failed && !w.tamper);
    oworld_drop(&w);
}

static void last_offset_of_all(struct observer_world *w, struct quorum_fetched *f)
{
    f->snapshot = (struct snapshot_id){INT64_MAX, f->epoch};
    w->tamper = NULL;
}

/* An observer doesn't fetch a snapshot at the largest offset, because no log could follow it. */
TEST(observer, a_snapshot_at_the_largest_offset_is_ignored)
{
    struct observer_world w;

    oworld_init(&w, 10);
    oworld_write(&w, 5);
    w.tamper = last_offset_of_all;
    CHECK(oworld_start(&w));
    caught_up(&w);
    CHECK(!w.tamper);
    CHECK_EQ(trace_count(io_trace(w.io), TR_quorum_install), 0);
    oworld_drop(&w);
}

/* A voter detects that an observer's log has diverged if the last epoch in the observer's fetch differs from the epoch in the voter's
 * log at that position. */
TEST(observer, a_voter_detects_a_diverging_observer)
{
    struct observer_world w;

    oworld_init(&w, 11);
    oworld_write(&w, 5);
    CHECK(oworld_start(&w));
    caught_up(&w);
    oworld_write(&w, 5);
    w.last_epoch--;
    CHECK(!oworld_follow(&w));
    CHECK_EQ(w.failed, E_OFFSET_OUT_OF_RANGE);
    oworld_drop(&w);
}

static void one_bit(struct observer_world *w, struct quorum_fetched *f)
{
    if (f->batches.len == 0)
        return;
    f->batches.p[f->batches.len / 2] ^= 4;
    w->tamper = NULL;
}

static void cut_short(struct observer_world *w, struct quorum_fetched *f)
{
    if (f->batches.len == 0)
        return;
    f->batches.len = 70; /* less than one batch */
    w->tamper = NULL;
}

static const struct refused_row bad_bytes[] = {{one_bit, 0}, {cut_short, 1}};

/* An observer discards a corrupt or truncated response and fetches again. */
TEST_EACH(observer, damaged_bytes_are_fetched_again, bad_bytes)
{
    struct observer_world w;

    oworld_init(&w, 12);
    oworld_write(&w, 12);
    CHECK(oworld_start(&w));
    w.tamper = row->tamper;
    caught_up(&w);
    CHECK_EQ(oworld_topics(&w), 12);
    CHECK(!w.tamper);
    CHECK_EQ(trace_count(io_trace(w.io), TR_quorum_fetch_bad), row->logged);
    oworld_drop(&w);
}

/* An observer refuses a submitted entry with NOT_CONTROLLER. */
static void refused(struct quorum_entry *e, enum err err)
{
    CHECK_EQ(err, E_NOT_CONTROLLER);
    *(bool *)e->bytes.p = true;
}

struct submission {
    struct observer_world *world;
    struct quorum_entry entry;
    bool over;
};

static void submit_run(struct loop *loop, void *arg)
{
    struct submission *s = arg;

    s->entry.bytes = slice_of(&s->over, sizeof(s->over));
    s->entry.done = refused;
    quorum_submit(s->world->quorum, &s->entry);
}

/* An observer refuses an entry that is submitted to it for the metadata log. */
TEST(observer, submitting_an_entry_fails)
{
    struct observer_world w;
    struct submission s = {.world = &w};

    oworld_init(&w, 13);
    CHECK(oworld_start(&w));
    caught_up(&w);
    CHECK(sim_call(w.voter.sim, w.io, LOOP_DISK, submit_run, &s));
    (void)sim_run(w.voter.sim, NULL, NULL, 1000000);
    CHECK(s.over);
    oworld_drop(&w);
}

struct stop_row {
    int topics; /* in the response that is being reported */
};

static const struct stop_row stops[] = {{180}, {200}, {220}, {240}};

/* An observer that is stopping sends no further fetch, even if it is still passing the entries of an earlier response to its broker. */
TEST_EACH(observer, it_fetches_nothing_while_it_stops, stops)
{
    struct observer_world w;

    oworld_init_with(&w, 15, 1 << 20);
    w.fetch_bytes = 1 << 20;
    CHECK(oworld_start(&w));
    caught_up(&w);
    oworld_write(&w, row->topics);
    oworld_report_partly(&w);
    CHECK(oworld_stop(&w));
    oworld_drop(&w);
}

/* An observer ignores a duplicate of a fetch response, whether it is still writing the original to disk or already passing its entries
 * to the broker. */
TEST(observer, a_duplicate_response_is_ignored)
{
    struct observer_world w;

    oworld_init_with(&w, 16, 1 << 20);
    w.fetch_bytes = 1 << 20;
    w.twice = true;
    oworld_write(&w, 30);
    CHECK(oworld_start(&w));
    caught_up(&w);
    oworld_write(&w, 600);
    oworld_report_partly(&w);
    caught_up(&w);
    CHECK_EQ(trace_count(io_trace(w.io), TR_quorum_fetch_bad), 0);
    oworld_drop(&w);
}

/* An observer can be stopped while it still waits for its first response. */
TEST(observer, it_stops_while_no_leader_responds)
{
    struct observer_world w;

    oworld_init(&w, 14);
    CHECK(oworld_start(&w));
    CHECK_EQ(w.loaded, 0);
    CHECK(oworld_stop(&w));
    oworld_drop(&w);
}

static void from_a_leader_that_commits_nothing(struct observer_world *w, struct quorum_fetched *f)
{
    f->leader = WORLD_NODE_ID + 1;
    f->epoch += 5;
}

static void from_kafka(struct observer_world *w, struct quorum_fetched *f)
{
    f->program = w->leader_program = PROGRAM_KAFKA;
}

/* An observer follows Kafka's leader even if the last leader before it had a higher epoch, which no committed batch has. */
TEST(observer, kafka_may_continue_with_a_lower_epoch)
{
    struct observer_world w;

    oworld_init(&w, 2);
    oworld_write(&w, 5);
    CHECK(oworld_start(&w));
    caught_up(&w);
    w.tamper = from_a_leader_that_commits_nothing;
    oworld_write(&w, 5);
    CHECK(oworld_follow(&w));
    CHECK_EQ(w.leader, WORLD_NODE_ID + 1);
    w.tamper = from_kafka;
    oworld_write(&w, 5);
    caught_up(&w);
    oworld_drop(&w);
}
