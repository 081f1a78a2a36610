/* The messages between voters: their validation, their size and their frequency. */
#include "base/time.h"
#include "base/trace.h"
#include "quorum/messages.h"
#include "tests/unit/quorum/voters_world.h"

/* The last InstallSnapshot message that was sent. */
static struct {
    const Quorum__Message *m;
    int from, to;
} offer;

static bool offers(struct vworld *w, int from, int to, struct slice bytes)
{
    Quorum__Message *m = vworld_read(w, bytes);

    if (m->kind_case == QUORUM__MESSAGE__KIND_INSTALL_SNAPSHOT) {
        offer.m = m;
        offer.from = from;
        offer.to = to;
    }
    return false;
}

/* A voter that was down for long gets a snapshot and then the log after it. It ignores a late duplicate of the snapshot offer. */
TEST(voters, a_snapshot_is_installed_once)
{
    struct vworld w;
    int away;

    vworld_init(&w, 3, 11);
    for (int i = 1; i <= 3; i++) {
        w.nodes[i].settings.snapshot_bytes = w.nodes[i].settings.segment_bytes = 2000;
        w.nodes[i].settings.retention_bytes = 1000;
    }
    vworld_restart_all(&w);
    away = vworld_leader(&w)->id % 3 + 1;
    vworld_crash(&w, away, SIM_PROCESS);
    vworld_write(&w, 400);
    for (int i = 1; i <= 3;
         i++) /* after a restart, a voter has no entries from before its snapshot in memory */
        if (i != away) {
            vworld_crash(&w, i, SIM_PROCESS);
            vworld_start(&w, i);
        }
    vworld_write(&w, 5);
    memset(&offer, 0, sizeof(offer));
    w.loses = offers;
    vworld_start(&w, away);
    vworld_agree(&w);
    CHECK(offer.m && offer.m->install_snapshot->last_index > 0);
    vworld_write(&w, 5);
    vworld_agree(&w);
    vworld_send(&w, offer.from, offer.to, &offer.m->base);
    vworld_write(&w, 5);
    vworld_agree(&w);
    CHECK_EQ(trace_count(io_trace(w.nodes[away].io), TR_quorum_installed), 1);
    vworld_drop(&w);
}

/* Each message is invalid in one way. */
static const struct {
    Quorum__Message message;
    int32_t epochs_ahead; /* relative to the cluster's epoch */
} invalid[] = {
    {.message = QUORUM__MESSAGE__INIT},
    {.message = MESSAGE_APPEND(), .epochs_ahead = 1 << 21},
    {.message = MESSAGE_VOTE_RESULT(), .epochs_ahead = -1000},
    {.message = MESSAGE_APPEND(.previous_index = 1, .previous_epoch = 1 << 20)},
    {.message = MESSAGE_APPEND(.previous_index = 1, .previous_epoch = -1)},
    {.message = MESSAGE_APPEND(.previous_index = 1)},
    {.message = MESSAGE_APPEND(.previous_epoch = 1)},
    {.message = MESSAGE_APPEND(.previous_index = -1, .previous_epoch = 1)},
    {.message = MESSAGE_APPEND(.commit_index = -1)},
    {.message = MESSAGE_APPEND(.round = -1)},
    {.message = MESSAGE_APPEND(.n_entries = 1, .entries = &(ProtobufCBinaryData){8, (uint8_t *)"no batch"})},
    {.message = MESSAGE_APPEND(.n_entries = 1, .entries = &(ProtobufCBinaryData){0, (uint8_t *)""})},
    {.message = MESSAGE_APPEND_RESULT(.rejected_index = -1)},
    {.message = MESSAGE_APPEND_RESULT(.last_index = -1)},
    {.message = MESSAGE_APPEND_RESULT(.round = -1)},
    {.message = MESSAGE_VOTE(.last_epoch = 1 << 20)},
    {.message = MESSAGE_TIMEOUT_NOW(.last_index = -1)},
    {.message = MESSAGE_INSTALL_SNAPSHOT(.last_epoch = 1, .end_offset = 1)},
    {.message = MESSAGE_INSTALL_SNAPSHOT(.last_index = 1, .end_offset = 1)},
    {.message = MESSAGE_INSTALL_SNAPSHOT(.last_index = 1, .last_epoch = 1)},
    {.message = MESSAGE_INSTALL_SNAPSHOT(.last_index = 1, .last_epoch = 1 << 20, .end_offset = 1)},
    {.message = MESSAGE_REMOVED()},
};

/* A voter drops an invalid message from another voter and keeps working. */
TEST_EACH(voters, an_invalid_message_is_dropped, invalid)
{
    Quorum__Message m = row->message;
    struct vworld w;
    int leader, to;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 1);
    leader = vworld_leader(&w)->id;
    to = leader % 3 + 1;
    m.epoch = w.nodes[leader].epoch + row->epochs_ahead;
    m.sender = leader + 1;
    m.receiver = to + 1;
    vworld_send(&w, leader, to, &m.base);
    vworld_write(&w, 1);
    vworld_agree(&w);
    CHECK_EQ(trace_count(io_trace(w.nodes[to].io), TR_quorum_message_bad), 1);
    CHECK_EQ(vworld_leader(&w)->id, leader);
    vworld_drop(&w);
}

/* If a faulty voter sends the leader an append request in the leader's own epoch, the leader ignores it. It keeps leading and can still
 * add a voter. */
TEST(voters, a_leader_ignores_appends_of_its_own_epoch)
{
    Quorum__Message m = MESSAGE_APPEND(.previous_index = 1, .previous_epoch = 1);
    struct vworld w;
    int leader;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 10);
    leader = vworld_leader(&w)->id;
    m.epoch = w.nodes[leader].epoch;
    m.sender = leader % 3 + 2;
    m.receiver = leader + 1;
    vworld_send(&w, leader % 3 + 1, leader, &m.base);
    vworld_write(&w, 10);
    vworld_start(&w, 4);
    CHECK_OK(vworld_change(&w, QUORUM_ADD, 4, 1, NULL));
    vworld_agree(&w);
    CHECK(vworld_leader(&w)->id == leader && w.nodes[leader].epoch == m.epoch);
    vworld_drop(&w);
}

static bool is_heartbeat(const Quorum__Message *m)
{
    return m->kind_case == QUORUM__MESSAGE__KIND_APPEND && m->append->n_entries == 0;
}

static Quorum__Message *heartbeat;

static bool keeps_heartbeat(struct vworld *w, int from, int to, struct slice bytes)
{
    Quorum__Message *m = vworld_read(w, bytes);

    if (is_heartbeat(m))
        heartbeat = m;
    return false;
}

/* A batch of one record. */
static ProtobufCBinaryData batch_make(struct arena *a, int64_t offset, int32_t epoch)
{
    const size_t end = 1;
    struct bytes out;
    struct slice batch;

    bytes_init(&out, a->heap);
    batches_write_data(&(struct batch_place){.base_offset = offset, .epoch = epoch}, slice_of("x", 1), &end,
                       1, a, &out);
    batch = arena_copy(a, bytes_slice(&out));
    bytes_drop(&out);
    return (ProtobufCBinaryData){batch.len, batch.p};
}

/* Each changes an append of two valid entries. */
enum entries_fault { VALID, GAP_BEFORE, GAP_BETWEEN, EPOCH_TOO_HIGH, EPOCH_FALLS, BAD_CHECKSUM, CUT_SHORT };
static const enum entries_fault entries_faults[] = {VALID,       GAP_BEFORE,   GAP_BETWEEN, EPOCH_TOO_HIGH,
                                                    EPOCH_FALLS, BAD_CHECKSUM, CUT_SHORT};

/* A follower accepts the entries of a Raft append request only if all of them are intact and continue its log. */
TEST_EACH(voters, the_entries_of_an_append_are_checked, entries_faults)
{
    ProtobufCBinaryData entries[2];
    struct vworld w;
    int64_t end, first;
    int leader, to;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 1);
    leader = vworld_leader(&w)->id;
    w.loses = keeps_heartbeat;
    vworld_run(&w, 500 * NS_PER_MS);
    w.loses = NULL;
    to = heartbeat->receiver - 1;
    end = quorum_view(w.nodes[to].quorum).end;
    first = end + (*row == GAP_BEFORE);
    entries[0] = batch_make(&w.decoded, first, heartbeat->epoch);
    entries[1] = batch_make(&w.decoded, first + 1 + (*row == GAP_BETWEEN),
                            heartbeat->epoch + (*row == EPOCH_TOO_HIGH) - (*row == EPOCH_FALLS));
    entries[1].data[entries[1].len - 1] ^= *row == BAD_CHECKSUM;
    entries[1].len -= *row == CUT_SHORT;
    heartbeat->append->entries = entries;
    heartbeat->append->n_entries = 2;
    vworld_send(&w, leader, to, &heartbeat->base);
    vworld_run(&w, 20 * NS_PER_MS);
    CHECK_EQ(trace_count(io_trace(w.nodes[to].io), TR_quorum_message_bad), *row != VALID);
    CHECK_EQ(quorum_view(w.nodes[to].quorum).end, *row == VALID ? end + 2 : end);
    for (int i = 1; i <= 3; i++)
        vworld_crash(&w, i, SIM_PROCESS);
    vworld_drop(&w);
}

/* If a faulty leader sends entries whose offsets overlap the follower's last entry, the follower stops with a corruption error. */
TEST(voters, entries_that_overlap_stop_the_quorum)
{
    ProtobufCBinaryData entries[2];
    struct vworld w;
    int leader, to;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 10);
    leader = vworld_leader(&w)->id;
    to = leader % 3 + 1;
    CHECK_OK(vworld_change(&w, QUORUM_REMOVE, to % 3 + 1, 1, NULL)); /* a configuration is the last entry */
    w.loses = keeps_heartbeat;
    vworld_run(&w, 500000000);
    w.loses = NULL;
    CHECK(heartbeat->receiver == to + 1 && heartbeat->epoch == w.nodes[leader].epoch);
    for (int i = 0; i < 2; i++)
        entries[i] = batch_make(&w.decoded, quorum_view(w.nodes[to].quorum).end - 2 + i,
                                heartbeat->append->previous_epoch);
    heartbeat->append->previous_index--;
    heartbeat->append->entries = entries;
    heartbeat->append->n_entries = 2;
    vworld_send(&w, leader, to, &heartbeat->base);
    vworld_run(&w, 500000000);
    CHECK_EQ(w.nodes[to].failed, E_CORRUPT_MESSAGE);
    vworld_crash(&w, to, SIM_PROCESS);
    vworld_drop(&w);
}

/* ---- large amounts of entries ---- */

enum {
    OBSERVER = 4,
    MISSED_ENTRIES = 800,
    STEP = 1 << 14,
    BATCH_BYTES = 1000 /* no batch in these tests is longer */
};

/* A follower or observer that catches up on many entries passes them to its broker in order and in chunks of limited size. If the
 * follower becomes leader meanwhile, it reports that only after the entries. */
TEST(voters, a_long_backlog_is_reported_in_chunks)
{
    for (uint64_t seed = 60; seed < 66; seed++) {
        struct vworld w;
        int away, leads;

        vworld_init(&w, 3, seed);
        for (int i = 1; i <= OBSERVER; i++)
            w.nodes[i].settings.segment_bytes = 1 << 20; /* a fetch reads from only one segment */
        vworld_start(&w, OBSERVER);
        vworld_restart_all(&w);
        vworld_write(&w, 20);
        vworld_agree(&w);
        leads = vworld_leader(&w)->id;
        away = leads % 3 + 1;
        w.isolated[away] = w.isolated[OBSERVER] = true;
        for (int n = 0; n < MISSED_ENTRIES; n += 100)
            vworld_write(&w, 100);
        w.nodes[away].reported_max = w.nodes[OBSERVER].reported_max = 0;
        w.isolated[away] = w.isolated[OBSERVER] = false;
        vworld_run(&w, (int64_t)sim_below(w.sim, 100000000));
        if (seed % 2) { /* a follower that is still catching up may have to lead */
            vworld_stop(&w, leads);
            vworld_write(&w, 20);
            vworld_start(&w, leads);
        }
        vworld_write(&w, 20);
        vworld_agree(&w);
        CHECK(w.nodes[away].reported_max > 0 && w.nodes[away].reported_max < STEP + BATCH_BYTES);
        CHECK(w.nodes[OBSERVER].reported_max > STEP && w.nodes[OBSERVER].reported_max < STEP + BATCH_BYTES);
        vworld_drop(&w);
    }
}

/* Counts the bytes sent to one follower. All its responses are dropped except the first, which is a rejection. */
static struct {
    int node, responses;
    size_t bytes;
} probed;

static bool loses_probe_responses(struct vworld *w, int from, int to, struct slice bytes)
{
    if (to == probed.node)
        probed.bytes += bytes.len;
    return from == probed.node && probed.responses++ > 0;
}

/* Until a new leader knows where a follower's log matches its own, it sends only one entry at a time, to save bandwidth. */
TEST(voters, a_lagging_follower_is_probed_with_one_entry)
{
    enum { ENTRIES = 150 };
    struct vworld w;
    struct vnode *leader;

    vworld_init(&w, 3, 1);
    leader = vworld_leader(&w);
    memset(&probed, 0, sizeof(probed));
    probed.node = leader->id % 3 + 1;
    vworld_write(&w, 1);
    vworld_crash(&w, probed.node, SIM_PROCESS);
    for (int i = 0; i < ENTRIES; i++)
        vworld_write(&w, 1);
    vworld_crash(&w, leader->id, SIM_PROCESS);
    vworld_start(&w, leader->id);
    leader = vworld_leader(&w);
    w.loses = loses_probe_responses;
    vworld_start(&w, probed.node);
    vworld_run(&w, 300000000);
    CHECK(probed.bytes > 0 && probed.bytes < 3000);
    w.loses = NULL;
    vworld_write(&w, 1);
    CHECK(vworld_leader(&w) == leader);
    vworld_drop(&w);
}

static int heartbeats;

static bool counts_heartbeats(struct vworld *w, int from, int to, struct slice bytes)
{
    Quorum__Message *m = vworld_read(w, bytes);

    heartbeats += is_heartbeat(m);
    return false;
}

/* Followers learn of commits at once. But while more entries are in flight, the leader sends no extra message for each commit. */
TEST(voters, many_commits_share_a_heartbeat)
{
    enum { WRITES = 10 * VWORLD_FLIGHT, BEAT_NS = 40000000, SOON_NS = 5000000 };
    struct vworld w;
    int64_t began, most;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 1);
    heartbeats = 0;
    w.loses = counts_heartbeats;
    began = sim_now(w.sim);
    vworld_write(&w, WRITES);
    vworld_run(&w, SOON_NS);
    most = WRITES / VWORLD_FLIGHT + (sim_now(w.sim) - began) / BEAT_NS + 2;
    CHECK(heartbeats <= 2 * most);
    for (int i = 1; i <= 3; i++)
        CHECK_EQ(w.nodes[i].committed->offset, vworld_leader(&w)->committed->offset);
    vworld_drop(&w);
}

/* The majority commits without the voter that has the slowest disk. That voter learns of a commit as soon as it has stored the entry.
 * Otherwise its broker would name old leaders until the next regular heartbeat, and clients would use up their retries. */
TEST(voters, the_slowest_voter_learns_of_a_commit_at_once)
{
    enum { WRITES = 20, SLOW_NS = 3000000, SOON_NS = 15000000 };
    struct vworld w;
    struct vnode *leader, *slow;

    vworld_init(&w, 3, 1);
    leader = vworld_leader(&w);
    slow = &w.nodes[leader->id % 3 + 1];
    sim_disk_slow(w.sim, slow->id, VOTERS_DIR, SLOW_NS, SIM_FOREVER);
    for (int i = 0; i < WRITES; i++) {
        vworld_write(&w, 1);
        vworld_run(&w, SOON_NS);
        CHECK_EQ(slow->committed->offset, leader->committed->offset);
    }
    vworld_drop(&w);
}

static struct {
    int all, refused;
} responses;

static bool counts_responses(struct vworld *w, int from, int to, struct slice bytes)
{
    Quorum__Message *m = vworld_read(w, bytes);

    if (m->kind_case == QUORUM__MESSAGE__KIND_APPEND_RESULT) {
        responses.all++;
        responses.refused += m->append_result->rejected_index != 0;
    }
    return false;
}

/* The leader sends large appends without waiting for the previous response. Holding one back would make the follower reject the next. */
TEST(voters, long_appends_are_sent_at_once)
{
    enum { PADDING = 100000, WRITES = 64 };
    struct vworld w;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 1);
    w.padding = PADDING;
    w.loses = counts_responses;
    vworld_write(&w, WRITES);
    w.padding = 0;
    CHECK(responses.all >= WRITES && responses.refused == 0);
    vworld_agree(&w);
    vworld_drop(&w);
}

static size_t most_entries;

static bool counts_entries(struct vworld *w, int from, int to, struct slice bytes)
{
    const Quorum__Message *m = vworld_read(w, bytes);

    if (m->kind_case == QUORUM__MESSAGE__KIND_APPEND && m->append->n_entries > most_entries)
        most_entries = m->append->n_entries;
    return false;
}

/* A follower that lacks more entries than one message may have gets them in several messages. */
TEST(voters, many_entries_are_split_into_several_appends)
{
    struct vworld w;
    int follower;

    vworld_init(&w, 3, 1);
    for (int i = 1; i <= 3; i++)
        w.nodes[i].settings.snapshot_bytes = w.nodes[i].settings.segment_bytes = 1 << 30;
    vworld_restart_all(&w);
    vworld_write(&w, 1);
    follower = vworld_leader(&w)->id % 3 + 1;
    w.isolated[follower] = true;
    vworld_write(&w, APPEND_ENTRIES_MAX + 100);
    most_entries = 0;
    w.loses = counts_entries;
    w.isolated[follower] = false;
    vworld_agree(&w);
    CHECK_EQ(most_entries, APPEND_ENTRIES_MAX);
    CHECK_EQ(trace_count(io_trace(w.nodes[follower].io), TR_quorum_message_bad), 0);
    vworld_drop(&w);
}
