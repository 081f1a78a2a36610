/* One node's metadata is put back to an earlier state, or damaged. The node catches up, or it stops. */
#include "base/trace.h"
#include "proto/bigend.h"
#include "quorum/stored_batches.h"
#include "tests/unit/quorum/saved_files.h"
#include "tests/unit/quorum/voters_world.h"

#define LOG_DIR      VOTERS_DIR "/__cluster_metadata-0"
#define BATCHES_FILE LOG_DIR "/" STORED_BATCHES_FILE
enum { OBSERVER = 4, EPOCH_AT = 12 /* in a batch */ };

static void begin(struct vworld *w, uint64_t seed, bool takes_snapshots)
{
    vworld_init_fixed(w, 3, seed);
    for (int i = 1; i <= OBSERVER; i++) {
        if (takes_snapshots) {
            w->nodes[i].settings.snapshot_bytes = 2000;
            w->nodes[i].settings.trailing_entries = 5;
        }
        vworld_start(w, i);
    }
    vworld_write(w, 30);
    vworld_agree(w);
}

static bool has_failed(struct vworld *w, void *node)
{
    return ((struct vnode *)node)->failed != E_OK;
}

static bool has_loaded_or_failed(struct vworld *w, void *node)
{
    return ((struct vnode *)node)->committed || has_failed(w, node);
}

static void put_back(struct vworld *w, int node, const struct saved_files *files)
{
    vworld_crash(w, node, SIM_PROCESS);
    saved_files_restore(files, w->sim, node);
}

static const struct rollback_row {
    int lost;
    bool takes_snapshots, observes;
} rollbacks[] = {
    {1, false, false}, {600, false, false}, {100, true, false}, {100, false, true}, {100, true, true}};

/* A node whose disk is put back to an earlier state catches up without an election, and its first image has all topics. */
TEST_EACH(bad_disk, a_node_from_an_earlier_state_catches_up, rollbacks)
{
    struct vworld w;

    begin(&w, 1, row->takes_snapshots);
    const struct vnode *leader = vworld_leader(&w);
    const int32_t epoch = leader->epoch;
    struct vnode *victim = &w.nodes[row->observes ? OBSERVER : leader->id % 3 + 1];
    const struct saved_files *earlier = saved_files_new(&w.decoded, w.sim, victim->id, LOG_DIR);

    vworld_write(&w, row->lost);
    vworld_agree(&w);
    put_back(&w, victim->id, earlier);
    vworld_start(&w, victim->id);
    CHECK(vworld_until(&w, has_loaded_or_failed, victim));
    CHECK_OK(victim->failed);
    CHECK_EQ(victim->committed->topics.count, w.acknowledged);
    w.isolated[(leader->id + 1) % 3 + 1] = true;
    vworld_write(&w, 5);
    CHECK_EQ(vworld_leader(&w)->epoch, epoch);
    vworld_drop(&w);
}

/* Entries that a voter had truncated, and that are back with an earlier state of its disk, are truncated again. That also holds if it
 * has lost weir-quorum-state. */
TEST(bad_disk, entries_that_never_committed_are_truncated_again)
{
    for (int loses_state = 0; loses_state <= 1; loses_state++) {
        struct vworld w;

        begin(&w, 2, false);
        struct vnode *victim = vworld_leader(&w);

        w.isolated[victim->id] = true;
        vworld_submit(&w, victim, 12);
        vworld_run(&w, 3 * NS_PER_S);
        const struct saved_files *earlier = saved_files_new(&w.decoded, w.sim, victim->id, LOG_DIR);

        vworld_write(&w, 5);
        w.isolated[victim->id] = false;
        vworld_agree(&w);
        put_back(&w, victim->id, earlier);
        if (loses_state)
            CHECK_OK(sim_file_remove(w.sim, victim->id, LOG_DIR "/weir-quorum-state"));
        vworld_start(&w, victim->id);
        vworld_agree(&w);
        CHECK_EQ(victim->committed->topics.count, w.acknowledged);
        vworld_drop(&w);
    }
}

enum damage { REMOVED, EMPTIED, HALVED, FLIPPED, EARLIER, DAMAGE_KINDS };

static void damage_file(struct sim *s, int node, const struct saved_file *f, enum damage how,
                        const struct saved_files *earlier)
{
    const int64_t middle = (int64_t)f->bytes.len / 2;

    if (how == REMOVED)
        CHECK_OK(sim_file_remove(s, node, f->path));
    if (how == EMPTIED || how == HALVED)
        CHECK_OK(sim_file_cut(s, node, f->path, how == HALVED ? middle : 0));
    if (how == FLIPPED && middle > 0)
        CHECK_OK(sim_file_flip(s, node, f->path, middle, 1));
    for (const struct saved_file *old = earlier->v; how == EARLIER && old < earlier->v + earlier->n; old++)
        if (strcmp(old->path, f->path) == 0)
            CHECK_OK(sim_file_put(s, node, f->path, old->bytes.p, old->bytes.len));
}

/* Whichever file of a voter or an observer is damaged, the node starts with all topics, or it stops. */
TEST(bad_disk, no_damaged_file_makes_a_start_hang)
{
    for (int observes = 0; observes <= 1; observes++) {
        struct vworld w;

        begin(&w, 3, true);
        struct vnode *victim = observes ? &w.nodes[OBSERVER] : vworld_leader(&w);
        const struct saved_files *earlier = saved_files_new(&w.decoded, w.sim, victim->id, LOG_DIR);

        vworld_stop(&w, victim->id);
        vworld_write(&w, 3);
        vworld_start(&w, victim->id);
        vworld_agree(&w);
        vworld_write(&w, 40);
        vworld_agree(&w);
        const struct saved_files *whole = saved_files_new(&w.decoded, w.sim, victim->id, LOG_DIR);

        for (int i = 0; i < whole->n * DAMAGE_KINDS; i++) {
            put_back(&w, victim->id, whole);
            damage_file(w.sim, victim->id, &whole->v[i / DAMAGE_KINDS], i % DAMAGE_KINDS, earlier);
            vworld_start(&w, victim->id);
            CHECK(vworld_until(&w, has_loaded_or_failed, victim));
            CHECK(victim->failed || (int)victim->committed->topics.count == w.acknowledged);
        }
        vworld_crash(&w, victim->id, SIM_PROCESS);
        vworld_drop(&w);
    }
}

static const struct saved_file *newest_file(struct vworld *w, int node, const char *suffix)
{
    const struct saved_files *files = saved_files_new(&w->decoded, w->sim, node, LOG_DIR);
    int i = files->n - 1;

    while (!strstr(files->v[i].path, suffix))
        CHECK(i-- > 0);
    return &files->v[i];
}

/* Lets the first `n` nodes go on without stamps, as Kafka does. */
static void restart_without_stamps(struct vworld *w, int n)
{
    for (int i = 1; i <= n; i++) {
        vworld_crash(w, i, SIM_PROCESS);
        w->nodes[i].settings.cluster_id = NULL;
        vworld_start(w, i);
    }
    vworld_agree(w);
}

static enum err try_start(struct vworld *w, int node)
{
    vworld_start(w, node);
    CHECK(vworld_until(w, has_loaded_or_failed, &w->nodes[node]));
    const enum err err = w->nodes[node].failed;

    vworld_crash(w, node, SIM_PROCESS);
    return err;
}

/* Node 1 stops after a barrier, and the others commit more and crash. Then its disk raises the barrier's epoch, and loses its state. */
static void raise_epoch_of_barrier(struct vworld *w)
{
    struct batch_view v;

    vworld_init(w, 3, 12);
    vworld_agree(w);
    const struct saved_file *f = newest_file(w, 1, ".log");

    vworld_crash(w, 1, SIM_PROCESS);
    vworld_write(w, 5);
    for (struct slice rest = f->bytes; rest.len > 0;)
        CHECK_OK(batch_next(&rest, &v));
    CHECK(v.attributes & BATCH_CONTROL);
    CHECK_OK(sim_file_flip(w->sim, 1, f->path, v.p - f->bytes.p + EPOCH_AT + 3, 64));
    CHECK_OK(sim_file_remove(w->sim, 1, LOG_DIR "/weir-quorum-state"));
    vworld_crash(w, 2, SIM_PROCESS);
    vworld_crash(w, 3, SIM_PROCESS);
}

/* A control batch with a raised epoch replaces no committed entries, even if its own node doesn't check stamps. */
TEST(bad_disk, a_raised_epoch_replaces_no_entries)
{
    for (int checks = 0; checks <= 1; checks++) {
        struct vworld w;

        raise_epoch_of_barrier(&w);
        if (!checks)
            w.nodes[1].settings.cluster_id = NULL;
        vworld_start(&w, 1);
        vworld_start(&w, 2);
        vworld_run(&w, 3 * NS_PER_S);
        const enum err failed = w.nodes[1].failed;

        vworld_crash(&w, 1, SIM_PROCESS);
        vworld_start(&w, 3);
        CHECK_EQ(vworld_leader(&w)->committed->topics.count, w.acknowledged);
        CHECK_EQ(failed, checks ? E_INCONSISTENT_CLUSTER_ID : E_OK);
        vworld_drop(&w);
    }
}

/* A voter misses the end of its log although bytes were added to weir-log-end. */
TEST(bad_disk, a_longer_end_file_is_still_read)
{
    static const char garbage[100];
    struct vworld w;

    vworld_init(&w, 3, 13);
    vworld_agree(&w);
    const struct saved_file *earlier = newest_file(&w, 1, ".log");

    CHECK_OK(sim_file_put(w.sim, 1, LOG_DIR "/weir-log-end", garbage, sizeof(garbage)));
    vworld_write(&w, 3);
    vworld_agree(&w);
    vworld_crash(&w, 1, SIM_PROCESS);
    CHECK_OK(sim_file_cut(w.sim, 1, earlier->path, (int64_t)earlier->bytes.len));
    CHECK_EQ(try_start(&w, 1), E_OFFSET_OUT_OF_RANGE);
    vworld_drop(&w);
}

/* An observer whose last batch has got an epoch that no leader has reached stops, instead of waiting for such a leader. */
TEST(bad_disk, an_observer_with_a_raised_epoch_stops)
{
    struct vworld w;

    begin(&w, 4, false);
    restart_without_stamps(&w, OBSERVER);
    const struct saved_file *segment = newest_file(&w, OBSERVER, ".log");

    vworld_write(&w, 1);
    vworld_agree(&w);
    vworld_crash(&w, OBSERVER, SIM_PROCESS);
    CHECK_OK(sim_file_flip(w.sim, OBSERVER, segment->path, (int64_t)segment->bytes.len + EPOCH_AT, 1));
    vworld_start(&w, OBSERVER);
    CHECK(vworld_until(&w, has_failed, &w.nodes[OBSERVER]));
    vworld_crash(&w, OBSERVER, SIM_PROCESS);
    vworld_drop(&w);
}

/* A voter that has lost weir-quorum-state takes its epoch from its log, but not from a batch whose epoch the disk has raised.
 * That needs no stamp. */
TEST(bad_disk, a_voter_with_a_raised_epoch_and_no_state_stops)
{
    struct vworld w;

    vworld_init(&w, 3, 4);
    restart_without_stamps(&w, 3);
    vworld_write(&w, 3);
    vworld_agree(&w);
    const struct saved_file *segment = newest_file(&w, 1, ".log");

    vworld_write(&w, 1);
    vworld_agree(&w);
    vworld_crash(&w, 1, SIM_PROCESS);
    CHECK_OK(sim_file_flip(w.sim, 1, segment->path, (int64_t)segment->bytes.len + EPOCH_AT, 1));
    CHECK_OK(sim_file_remove(w.sim, 1, LOG_DIR "/weir-quorum-state"));
    CHECK_EQ(try_start(&w, 1), E_CORRUPT_MESSAGE);
    vworld_drop(&w);
}

/* If a voter needs the leader's snapshot and that is damaged, the leader stops. After its restart, all have caught up. */
TEST(bad_disk, a_damaged_snapshot_of_the_leader_keeps_no_voter_out)
{
    for (enum damage how = REMOVED; how <= FLIPPED; how++) {
        struct vworld w;

        begin(&w, 5, true);
        struct vnode *leader = vworld_leader(&w);
        const int lags = leader->id % 3 + 1;

        vworld_stop(&w, lags);
        vworld_write(&w, 100);
        vworld_run(&w, NS_PER_S);
        damage_file(w.sim, leader->id, newest_file(&w, leader->id, ".checkpoint"), how,
                    &(struct saved_files){0});
        vworld_start(&w, lags);
        CHECK(vworld_until(&w, has_failed, leader));
        vworld_crash(&w, leader->id, SIM_PROCESS);
        vworld_start(&w, leader->id);
        vworld_agree(&w);
        vworld_drop(&w);
    }
}

/* An observer whose files vanish while it runs stops when it is to become a voter. */
TEST(bad_disk, a_log_that_has_vanished_is_missed_when_it_is_reopened)
{
    struct vworld w;

    vworld_init(&w, 3, 6);
    vworld_start(&w, OBSERVER);
    vworld_write(&w, 3);
    vworld_agree(&w);
    const struct saved_files *files = saved_files_new(&w.decoded, w.sim, OBSERVER, LOG_DIR);

    for (int i = 0; i < files->n; i++)
        CHECK_OK(sim_file_remove(w.sim, OBSERVER, files->v[i].path));
    CHECK_EQ(vworld_change(&w, QUORUM_ADD, OBSERVER, 1, NULL), E_REQUEST_TIMED_OUT);
    CHECK_EQ(w.nodes[OBSERVER].failed, E_OFFSET_OUT_OF_RANGE);
    vworld_stop(&w, OBSERVER);
    vworld_drop(&w);
}

/* A voter that has acknowledged entries into files without a name doesn't start without those entries. */
TEST(bad_disk, entries_in_a_removed_file_are_missed)
{
    struct vworld w;

    begin(&w, 11, false);
    struct vnode *victim = &w.nodes[vworld_leader(&w)->id % 3 + 1];

    CHECK_OK(sim_file_remove(w.sim, victim->id, newest_file(&w, victim->id, ".log")->path));
    CHECK_OK(sim_file_remove(w.sim, victim->id, LOG_DIR "/weir-log-end"));
    vworld_write(&w, 1);
    vworld_agree(&w);
    vworld_crash(&w, victim->id, SIM_PROCESS);
    vworld_start(&w, victim->id);
    CHECK(vworld_until(&w, has_loaded_or_failed, victim));
    CHECK(victim->failed);
    vworld_crash(&w, victim->id, SIM_PROCESS);
    vworld_drop(&w);
}

/* ---- valid batches of another log ---- */

/* Gives the batch at `offset` another timestamp and a valid CRC. It can still be replayed. */
static void put_misdirected_batch(struct vworld *w, int node, int64_t offset)
{
    enum { TIMESTAMP_LOW_AT = 34, CRC_AT = BATCH_CRC_FROM - 4 };
    const struct saved_file *f = newest_file(w, node, ".log");
    struct slice rest = f->bytes;
    struct batch_view v;
    uint8_t flips[4];

    do
        CHECK_OK(batch_next(&rest, &v));
    while (v.last_offset < offset);
    v.p[TIMESTAMP_LOW_AT] ^= 1;
    put_be32(flips, v.crc ^ crc32c(0, v.p + BATCH_CRC_FROM, v.len - BATCH_CRC_FROM));
    CHECK_OK(sim_file_flip(w->sim, node, f->path, v.p - f->bytes.p + TIMESTAMP_LOW_AT, 1));
    for (int i = 0; i < 4; i++)
        CHECK_OK(sim_file_flip(w->sim, node, f->path, v.p - f->bytes.p + CRC_AT + i, flips[i]));
}

/* The disk of a running voter changes a batch that an observer lacks. The voter stops, and the observer gets the batch from another. */
TEST(bad_disk, a_voter_stops_before_it_sends_a_misdirected_batch)
{
    struct vworld w;

    begin(&w, 7, false);
    struct vnode *leader = vworld_leader(&w);

    vworld_stop(&w, OBSERVER);
    vworld_write(&w, 5);
    put_misdirected_batch(&w, leader->id, quorum_view(leader->quorum).end - 2);
    vworld_start(&w, OBSERVER);
    CHECK(vworld_until(&w, has_failed, leader));
    CHECK_EQ(leader->failed, E_CORRUPT_MESSAGE);
    vworld_crash(&w, leader->id, SIM_PROCESS);
    vworld_write(&w, 1);
    vworld_agree(&w);
    CHECK(slice_eq(newest_file(&w, OBSERVER, ".log")->bytes,
                   newest_file(&w, vworld_leader(&w)->id, ".log")->bytes));
    vworld_drop(&w);
}

static bool is_fetching_snapshot(struct vworld *w, void *node)
{
    return trace_count(io_trace(((struct vnode *)node)->io), TR_quorum_install) > 0;
}

/* An observer that needs a snapshot writes nothing else, so no other error would stop it. */
TEST(bad_disk, a_node_stops_if_it_cannot_store_a_fetched_snapshot)
{
    struct vworld w;

    vworld_init_fixed(&w, 3, 1);
    struct vnode *victim = &w.nodes[OBSERVER];

    for (int i = 1; i < OBSERVER; i++) {
        w.nodes[i].settings.snapshot_bytes = 2000;
        w.nodes[i].settings.retention_bytes = 0;
        vworld_start(&w, i);
    }
    vworld_write(&w, 300);
    vworld_start(&w, victim->id);
    CHECK(vworld_until(&w, is_fetching_snapshot, victim));
    CHECK_OK(sim_file_remove(w.sim, victim->id, LOG_DIR));
    CHECK(vworld_until(&w, has_failed, victim));
    CHECK_EQ(victim->failed, E_NOENT);
    vworld_crash(&w, victim->id, SIM_PROCESS);
    vworld_drop(&w);
}

static const struct misdirected_row {
    int node, from_end;
} misdirected_rows[] = {{1, 1}, {1, 20}, {OBSERVER, 1}};

/* A node doesn't start if its disk has changed a batch while it was down. */
TEST_EACH(bad_disk, a_misdirected_batch_stops_the_start, misdirected_rows)
{
    struct vworld w;

    begin(&w, 8, false);
    struct vnode *victim = &w.nodes[row->node];
    const int64_t end = quorum_view(victim->quorum).end;

    vworld_crash(&w, victim->id, SIM_PROCESS);
    put_misdirected_batch(&w, victim->id, end - row->from_end);
    CHECK_EQ(try_start(&w, victim->id), E_CORRUPT_MESSAGE);
    vworld_drop(&w);
}

/* A node starts neither from another cluster's log nor from its snapshot. The files stay usable. */
TEST(bad_disk, metadata_of_another_cluster_stops_the_start)
{
    for (int ends_with_snapshot = 0; ends_with_snapshot <= 1; ends_with_snapshot++) {
        struct vworld w;

        begin(&w, 14, false);
        vworld_crash(&w, 1, SIM_PROCESS);
        if (ends_with_snapshot)
            w.nodes[1].settings.snapshot_bytes = 1;
        vworld_start(&w, 1);
        vworld_agree(&w);
        vworld_run(&w, NS_PER_S);
        const struct quorum_view view = quorum_view(w.nodes[1].quorum);

        CHECK_EQ(view.snapshot, ends_with_snapshot ? view.end : 0);
        vworld_crash(&w, 1, SIM_PROCESS);
        w.nodes[1].settings.cluster_id = "other";
        CHECK_EQ(try_start(&w, 1), E_INCONSISTENT_CLUSTER_ID);
        w.nodes[1].settings.cluster_id = w.nodes[2].settings.cluster_id;
        vworld_start(&w, 1);
        vworld_agree(&w);
        CHECK_EQ(quorum_view(w.nodes[1].quorum).snapshot, view.snapshot);
        vworld_drop(&w);
    }
}

/* A node doesn't start from an older snapshot that has the name of a newer one. */
TEST(bad_disk, a_snapshot_with_another_name_stops_the_start)
{
    struct vworld w;

    begin(&w, 15, true);
    const struct slice older = newest_file(&w, OBSERVER, ".checkpoint")->bytes;

    vworld_write(&w, 60);
    vworld_agree(&w);
    vworld_stop(&w, OBSERVER);
    CHECK_OK(
        sim_file_put(w.sim, OBSERVER, newest_file(&w, OBSERVER, ".checkpoint")->path, older.p, older.len));
    CHECK_EQ(try_start(&w, OBSERVER), E_INCONSISTENT_CLUSTER_ID);
    vworld_drop(&w);
}

/* A voter starts although a version that doesn't know weir-log-batches has replaced the end of its log. */
TEST(bad_disk, an_outdated_list_of_batches_stops_no_start)
{
    for (int takes_snapshots = 0; takes_snapshots <= 1; takes_snapshots++) {
        struct vworld w;

        begin(&w, 9, takes_snapshots);
        struct vnode *victim = vworld_leader(&w);

        w.isolated[victim->id] = true;
        vworld_submit(&w, victim, 12);
        vworld_run(&w, 3 * NS_PER_S);
        const struct slice list = newest_file(&w, victim->id, STORED_BATCHES_FILE)->bytes;

        vworld_write(&w, 30);
        w.isolated[victim->id] = false;
        vworld_agree(&w);
        vworld_stop(&w, victim->id);
        CHECK_OK(sim_file_put(w.sim, victim->id, BATCHES_FILE, list.p, list.len));
        vworld_start(&w, victim->id);
        vworld_agree(&w);
        CHECK_EQ(victim->committed->topics.count, w.acknowledged);
        vworld_drop(&w);
    }
}

/* A voter that has no list of the batches before its snapshot sends the snapshot in their place. */
TEST(bad_disk, unlisted_batches_are_not_sent)
{
    struct vworld w;

    begin(&w, 10, true);
    vworld_stop(&w, OBSERVER);
    vworld_write(&w, 60);
    for (int i = 1; i < OBSERVER; i++) {
        vworld_stop(&w, i);
        CHECK_OK(sim_file_remove(w.sim, i, BATCHES_FILE));
        vworld_start(&w, i);
    }
    vworld_start(&w, OBSERVER);
    vworld_agree(&w);
    CHECK(quorum_view(vworld_leader(&w)->quorum).log_start > 60);
    CHECK(quorum_view(w.nodes[OBSERVER].quorum).log_start > 60);
    vworld_drop(&w);
}

/* An observer stores no batch with a wrong stamp, which would stop its next start. */
TEST(bad_disk, an_observer_takes_no_wrong_stamp)
{
    struct vworld w;

    vworld_init(&w, 3, 16);
    vworld_write(&w, 3);
    w.nodes[OBSERVER].settings.cluster_id = "other";
    vworld_start(&w, OBSERVER);
    vworld_run(&w, 2 * NS_PER_S);
    CHECK_EQ(quorum_view(w.nodes[OBSERVER].quorum).end, 0);
    CHECK(trace_count(io_trace(w.nodes[OBSERVER].io), TR_quorum_fetch_bad) > 0);
    vworld_crash(&w, OBSERVER, SIM_PROCESS);
    vworld_drop(&w);
}
