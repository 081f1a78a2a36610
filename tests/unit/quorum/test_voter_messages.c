/* What voters tell each other, message by message: how much at once, how often, and that nobody waits for an answer for good. */
#include "base/time.h"
#include "base/trace.h"
#include "quorum/messages.h"
#include "tests/unit/quorum/voters_world.h"

/* The last offer of a snapshot. */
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

/* A voter that was away for long gets a snapshot, and then what follows it. An offer that comes late changes nothing. */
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
    for (int i = 1; i <= 3; i++) /* who has just begun has no entry in memory from before its snapshot */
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

/* Each is wrong in one way. */
static const struct {
    Quorum__Message message;
    int32_t epochs_ahead; /* of the cluster */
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

/* A voter drops invalid messages of another voter, and goes on. */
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

/* A leader ignores entries of its own epoch, which only a faulty voter sends, also while a voter is being added. */
TEST(voters, a_leader_takes_no_entries)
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
    batches_data(&(struct batch_place){.base_offset = offset, .epoch = epoch}, slice_of("x", 1), &end, 1, a,
                 &out);
    batch = arena_copy(a, bytes_slice(&out));
    bytes_drop(&out);
    return (ProtobufCBinaryData){batch.len, batch.p};
}

/* Each changes an append of two valid entries. */
enum entries_fault { VALID, GAP_BEFORE, GAP_BETWEEN, EPOCH_TOO_HIGH, EPOCH_FALLS, BAD_CHECKSUM, CUT_SHORT };
static const enum entries_fault entries_faults[] = {VALID,       GAP_BEFORE,   GAP_BETWEEN, EPOCH_TOO_HIGH,
                                                    EPOCH_FALLS, BAD_CHECKSUM, CUT_SHORT};

/* A voter takes the entries of an append only if all of them are intact and continue its log. */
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
    vworld_carry(&w, 500 * NS_PER_MS);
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
    vworld_carry(&w, 20 * NS_PER_MS);
    CHECK_EQ(trace_count(io_trace(w.nodes[to].io), TR_quorum_message_bad), *row != VALID);
    CHECK_EQ(quorum_view(w.nodes[to].quorum).end, *row == VALID ? end + 2 : end);
    for (int i = 1; i <= 3; i++)
        vworld_crash(&w, i, SIM_PROCESS);
    vworld_drop(&w);
}

/* The last entry here has two records. A faulty leader says that it has one, and sends the next entry with the offset of the second. */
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
    vworld_carry(&w, 500000000);
    w.loses = NULL;
    CHECK(heartbeat->receiver == to + 1 && heartbeat->epoch == w.nodes[leader].epoch);
    for (int i = 0; i < 2; i++)
        entries[i] = batch_make(&w.decoded, quorum_view(w.nodes[to].quorum).end - 2 + i,
                                heartbeat->append->previous_epoch);
    heartbeat->append->previous_index--;
    heartbeat->append->entries = entries;
    heartbeat->append->n_entries = 2;
    vworld_send(&w, leader, to, &heartbeat->base);
    vworld_carry(&w, 500000000);
    CHECK_EQ(w.nodes[to].failed, E_CORRUPT_MESSAGE);
    vworld_crash(&w, to, SIM_PROCESS);
    vworld_drop(&w);
}

/* ---- much at once ---- */

enum { OUTSIDE = 4, MUCH = 800, STEP = 1 << 14, ONE = 1000 /* of these batches none is longer */ };

/* What a follower missed comes in few messages, or in the very one that makes it leader: it is told in steps, in order, and
 * nobody is told to lead before. A node outside is told its answers so, too. */
TEST(voters, a_long_log_is_reported_in_steps)
{
    for (uint64_t seed = 60; seed < 66; seed++) {
        struct vworld w;
        int away, leads;

        vworld_init(&w, 3, seed);
        for (int i = 1; i <= OUTSIDE; i++)
            w.nodes[i].settings.segment_bytes = 1 << 20; /* an answer is of one */
        vworld_start(&w, OUTSIDE);
        vworld_restart_all(&w);
        vworld_write(&w, 20);
        vworld_agree(&w);
        leads = vworld_leader(&w)->id;
        away = leads % 3 + 1;
        w.cut[away] = w.cut[OUTSIDE] = true;
        for (int n = 0; n < MUCH; n += 100)
            vworld_write(&w, 100);
        w.nodes[away].told_max = w.nodes[OUTSIDE].told_max = 0;
        w.cut[away] = w.cut[OUTSIDE] = false;
        vworld_carry(&w, (int64_t)sim_below(w.sim, 100000000));
        if (seed % 2) { /* one that is on its way may have to lead */
            vworld_stop(&w, leads);
            vworld_write(&w, 20);
            vworld_start(&w, leads);
        }
        vworld_write(&w, 20);
        vworld_agree(&w);
        CHECK(w.nodes[away].told_max > 0 && w.nodes[away].told_max < STEP + ONE);
        CHECK(w.nodes[OUTSIDE].told_max > STEP && w.nodes[OUTSIDE].told_max < STEP + ONE);
        vworld_drop(&w);
    }
}

/* What goes to one node, whose answers get lost but for the first, which refuses. */
static struct {
    int node, answers;
    size_t bytes;
} searched;

static bool answers_of_the_searched(struct vworld *w, int from, int to, struct slice bytes)
{
    if (to == searched.node)
        searched.bytes += bytes.len;
    return from == searched.node && searched.answers++ > 0;
}

/* Where the log of a voter fits isn't known to a new leader before the voter says so: until then a heartbeat asks with one entry,
 * not with all that it might lack, on a way that may be narrow. */
TEST(voters, a_lagging_follower_is_probed_with_one_entry)
{
    enum { ENTRIES = 150 };
    struct vworld w;
    struct vnode *leader;

    vworld_init(&w, 3, 1);
    leader = vworld_leader(&w);
    memset(&searched, 0, sizeof(searched));
    searched.node = leader->id % 3 + 1;
    vworld_write(&w, 1);
    vworld_crash(&w, searched.node, SIM_PROCESS);
    for (int i = 0; i < ENTRIES; i++)
        vworld_write(&w, 1);
    vworld_crash(&w, leader->id, SIM_PROCESS);
    vworld_start(&w, leader->id);
    leader = vworld_leader(&w);
    w.loses = answers_of_the_searched;
    vworld_start(&w, searched.node);
    vworld_carry(&w, 300000000);
    CHECK(searched.bytes > 0 && searched.bytes < 3000);
    w.loses = NULL;
    vworld_write(&w, 1);
    CHECK(vworld_leader(&w) == leader);
    vworld_drop(&w);
}

static int empties;

static bool counts_empties(struct vworld *w, int from, int to, struct slice bytes)
{
    Quorum__Message *m = vworld_read(w, bytes);

    empties += is_heartbeat(m);
    return false;
}

/* Voters hear at once of what has committed. What commits while more is under way gets no message of its own. */
TEST(voters, many_commits_share_a_heartbeat)
{
    enum { WRITES = 10 * VWORLD_FLIGHT, BEAT_NS = 40000000, SOON_NS = 5000000 };
    struct vworld w;
    int64_t began, most;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 1);
    empties = 0;
    w.loses = counts_empties;
    began = sim_now(w.sim);
    vworld_write(&w, WRITES);
    vworld_carry(&w, SOON_NS);
    most = WRITES / VWORLD_FLIGHT + (sim_now(w.sim) - began) / BEAT_NS + 2;
    CHECK(empties <= 2 * most);
    for (int i = 1; i <= 3; i++)
        CHECK_EQ(w.nodes[i].committed->offset, vworld_leader(&w)->committed->offset);
    vworld_drop(&w);
}

static struct {
    int all, refused;
} answers;

static bool counts_answers(struct vworld *w, int from, int to, struct slice bytes)
{
    Quorum__Message *m = vworld_read(w, bytes);

    if (m->kind_case == QUORUM__MESSAGE__KIND_APPEND_RESULT) {
        answers.all++;
        answers.refused += m->append_result->rejected_index != 0;
    }
    return false;
}

/* Long appends that follow one another aren't held back until the one before is answered: what comes next wouldn't fit, and be
 * refused. */
TEST(voters, long_appends_are_sent_at_once)
{
    enum { FAT = 100000, WRITES = 64 };
    struct vworld w;

    vworld_init(&w, 3, 1);
    vworld_write(&w, 1);
    w.fat = FAT;
    w.loses = counts_answers;
    vworld_write(&w, WRITES);
    w.fat = 0;
    CHECK(answers.all >= WRITES && answers.refused == 0);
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
    w.cut[follower] = true;
    vworld_write(&w, APPEND_ENTRIES_MAX + 100);
    most_entries = 0;
    w.loses = counts_entries;
    w.cut[follower] = false;
    vworld_agree(&w);
    CHECK_EQ(most_entries, APPEND_ENTRIES_MAX);
    CHECK_EQ(trace_count(io_trace(w.nodes[follower].io), TR_quorum_message_bad), 0);
    vworld_drop(&w);
}
