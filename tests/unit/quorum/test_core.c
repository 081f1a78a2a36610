/* Tests of the core without files or other servers: which events it passes to the raft library (the rules at the top of core.c). */
#include "base/check.h"
#include "quorum/core.h"
#include "tests/check.h"

enum { SELF = 1, OTHER = 2, THIRD = 3, ELECTION_MS = 400, SENT_MAX = 16 };

struct core_world {
    struct heap *heap;
    struct core core;
    struct core_now now;
    struct raft_message sent[SENT_MAX]; /* for the last event */
    int n;
    bool called; /* the library had something to do */
};

/* Passes an event to the core, and then reports the resulting writes as stored. */
static void run_event(struct core_world *w, const struct core_event *e)
{
    struct core_event stored = {.type = CORE_STORED};
    struct core_effects fx;

    core_set_event(&w->core, e, w->now);
    while (core_step(&w->core, &fx)) {
        w->called = true;
        if (fx.n > 0)
            stored.write = entries_at(&w->core.log, fx.first)->write;
        for (unsigned i = 0; i < fx.n_messages; i++) {
            CHECK(w->n < SENT_MAX);
            w->sent[w->n++] = fx.messages[i];
        }
    }
    if (stored.write > 0)
        run_event(w, &stored);
}

static void receive(struct core_world *w, struct raft_message m)
{
    w->n = 0;
    w->called = false;
    run_event(w, &(struct core_event){.type = CORE_MESSAGE, .message = &m});
}

/* Three voters whose log has only their configuration. */
static void begin(struct core_world *w)
{
    const struct core_settings s = {.election_ms = ELECTION_MS, .heartbeat_ms = ELECTION_MS / 4, .seed = 1};
    struct batch_place at = {.epoch = 1};
    struct voters v = {.n = 3, .kraft_version = 1};
    struct core_disk disk = {.server_id = SELF, .epoch = 1};
    struct bytes batch;
    struct arena a;

    *w = (struct core_world){.heap = heap_new(true), .now.ms = 1000};
    for (int i = 0; i < 3; i++)
        v.v[i] = (struct voter){.server_id = i + 1, .node = i, .directory_id = {{(uint8_t)(i + 1)}}};
    bytes_init(&batch, w->heap);
    arena_init(&a, w->heap, SIZE_MAX);
    voters_write_batch(&at, &v, &a, &batch);
    entries_init(&disk.log, w->heap);
    CHECK_EQ(entries_read(&disk.log, bytes_slice(&batch), 0), E_EOF);
    voters_log_add(&disk.voters, &v, 1);
    arena_drop(&a);
    bytes_drop(&batch);
    core_load(&w->core, &disk);
    core_start(&w->core, &s, &disk, w->now);
    run_event(w, NULL);
}

static void end(struct core_world *w)
{
    core_close(&w->core);
    entries_drop(&w->core.log);
    heap_drop(w->heap);
}

static struct raft_message vote(bool pre_vote, raft_term term)
{
    return (struct raft_message){
        .type = RAFT_REQUEST_VOTE_RESULT,
        .server_id = OTHER,
        .request_vote_result = {.version = 2, .term = term, .vote_granted = true, .pre_vote = pre_vote}};
}

static struct raft_message append_result(int32_t server, raft_term term, raft_index rejected, raft_index last)
{
    return (struct raft_message){
        .type = RAFT_APPEND_ENTRIES_RESULT,
        .server_id = (raft_id)server,
        .append_entries_result = {.version = 2, .term = term, .rejected = rejected, .last_log_index = last}};
}

static struct raft_message heartbeat(int32_t server, raft_term term)
{
    return (struct raft_message){
        .type = RAFT_APPEND_ENTRIES,
        .server_id = (raft_id)server,
        .append_entries = {.term = term, .prev_log_index = 1, .prev_log_term = 1, .leader_commit = 1}};
}

/* A Raft follower's response to the leader of an older epoch acknowledges no entries (rule 1 in core.c). */
TEST(core, a_response_to_an_old_leader_acknowledges_nothing)
{
    struct core_world w;

    begin(&w);
    receive(&w, heartbeat(OTHER, 5));
    CHECK(w.n == 1 && w.sent[0].append_entries_result.last_log_index == 1);
    receive(&w, heartbeat(THIRD, 3));
    CHECK(w.n == 1 && w.sent[0].server_id == THIRD && w.sent[0].append_entries_result.term == 5);
    CHECK_EQ(w.sent[0].append_entries_result.last_log_index, 0);
    end(&w);
}

/* A Raft leader ignores a follower's delayed rejection of an entry that the follower has since acknowledged (rule 4 in core.c). */
TEST(core, a_late_refusal_is_ignored)
{
    struct core_world w;
    raft_term term;

    begin(&w);
    w.now.ms = core_deadline(&w.core);
    run_event(&w, &(struct core_event){.type = CORE_TIMEOUT});
    receive(&w, vote(true, (raft_term)core_epoch(&w.core) + 1));
    receive(&w, vote(false, (raft_term)core_epoch(&w.core)));
    CHECK(core_leads(&w.core));
    term = (raft_term)core_epoch(&w.core);
    receive(&w, append_result(OTHER, term, 0, 2)); /* the barrier */
    CHECK_EQ(core_match(&w.core, OTHER), 2);
    receive(&w, append_result(OTHER, term, 1, 0));
    CHECK(!w.called);
    end(&w);
}

/* A leader that is handing over begins no change of the voters. The raft library would refuse the change. */
TEST(core, a_leader_that_hands_over_changes_no_voters)
{
    struct core_world w;

    begin(&w);
    w.now.ms = core_deadline(&w.core);
    run_event(&w, &(struct core_event){.type = CORE_TIMEOUT});
    receive(&w, vote(true, (raft_term)core_epoch(&w.core) + 1));
    receive(&w, vote(false, (raft_term)core_epoch(&w.core)));
    receive(&w, append_result(OTHER, (raft_term)core_epoch(&w.core), 0, 2)); /* the barrier */
    CHECK(core_may_configure(&w.core));
    run_event(&w, &(struct core_event){.type = CORE_TRANSFER, .server = OTHER});
    CHECK(!core_may_configure(&w.core));
    end(&w);
}

/* A vote that arrives while this server isn't a candidate is dropped before it reaches the Raft library (rule 7 in core.c). */
TEST(core, only_a_candidate_counts_votes)
{
    struct core_world w;

    begin(&w);
    receive(&w, vote(false, 1));
    CHECK(!w.called && !core_leads(&w.core));
    end(&w);
}
