/* The raft library (cowsql/raft 0.22.1) works correctly only with the following rules. Without rules 1 to 5,
 * simulated clusters lost committed entries or stayed without a leader. tests/sim/canaries.def takes each
 * rule away, to show that a test notices.
 *
 *  1. The response to an append of an older epoch has index 0. The library would send a random index and
 *     report a success.
 *  2. An append may begin before this server's snapshot. It is trimmed to what follows the snapshot: the
 *     library would put the entries at the wrong indexes.
 *  3. A refused pre-vote gets a response with this server's epoch. Otherwise a candidate of an older epoch
 *     never learns the newer one, and nobody is elected.
 *  4. The library can't go back before an entry that a follower has confirmed, so it doesn't get the refusal
 *     of one. If the follower has really lost such entries, messages.c sends them again.
 *  5. The commit index of this server never decreases, although the library's can.
 *  6. Changes of the configuration are restricted:
 *      a. the leader begins a change only when its own barrier and the configuration before have committed;
 *      b. a follower gives the library a configuration only as the first new entry of an append, after everything that has
 *         committed before it. Otherwise the library would return to the wrong configuration when it truncates the log;
 *      c. a leader never removes itself. It transfers leadership first (membership.c).
 *  7. Only a candidate gives the library the results of votes. In any other state, the library would read
 *     invalid memory.
 *  8. A server that is being added tells its library that it is a voter already, but asks for votes as if its
 *     log was empty, so that nobody votes for it. A candidate may need its vote, because the candidate's log
 *     already promotes it, although the server hasn't received that entry yet. The library would refuse to
 *     vote then.
 *  9. If the log is truncated while a write is under way, that write counts only up to there.
 * 10. A server counts only entries on its own disk as committed, and a leader sends no higher commit index.
 *     The library also commits entries that only a majority of the other servers has stored. Followers would
 *     then show newer metadata than the leader.
 * 11. A single voter leads without an election, and the library keeps its epoch. So opening.c begins a new
 *     epoch at each start.
 * 12. A leader ignores appends of its own epoch. Only a faulty server sends them, and the library would
 *     overwrite the leader's state.
 * 13. A timeout alone ends no election. A candidate whose timeout has passed asks for pre-votes, and still
 *     counts the votes of its epoch. It begins the next epoch only when a majority has granted the pre-vote.
 *     A voter responds in order, so by then the votes of that majority have arrived, however slow its disks
 *     are. The library would begin the next epoch at once, again and again.
 * 14. From the second election in a row that yields no commit, each election doubles the timeout. On a slow
 *     link, candidates would otherwise always split the votes, and a winner would step down before the first
 *     response. Without a majority no election begins (rule 13), so a network partition doesn't raise the
 *     timeout.
 *
 * The library of a follower is never given the leader's snapshot: the files are replaced, and this server
 * starts again from them (quorum.c). */
#include "quorum/core.h"
#include "base/check.h"
#include "proto/batch.h"
#include "quorum/stamp.h"
#include <limits.h>
#include <stdio.h>

enum {
    IN_FLIGHT_MAX = 1 << 20, /* entries sent to a follower without a response */
    INSTALL_ELECTIONS = 4,   /* election timeouts after which a leader offers its snapshot again */
    /* How often a timeout is doubled after failed attempts. By default, the election timeout grows from 400
     * ms to 3.2 s. */
    DOUBLINGS_MAX = 3,
    /* A new voter catches up in turns. In each turn, it copies what the leader's log had when that turn
     * began. The voter must reach the end of the growing log within CATCH_UP_TURNS. */
    CATCH_UP_TURNS = 80,
    /* How long a turn may take. In its first turn, a new voter reopens its files with about 15 syncs, and
     * responds to nothing. That takes 8 s if a sync takes 500 ms. */
    CATCH_UP_MS = 40000,
    /* The same for a node that doesn't seem to run, which would only block other changes of the voters. */
    CATCH_UP_IF_ABSENT_MS = 5000
};

/* ---- the library's memory ---- */

/* The library has one allocator for the whole process, but a simulated cluster has many servers in one
 * process. So each function that lets the library allocate first sets this server's heap, with
 * raft_heap_set(). */

static void *heap_malloc(void *data, size_t size)
{
    return heap_alloc(data, size);
}

static void heap_release(void *data, void *p)
{
    heap_free(data, p);
}

static void *heap_calloc(void *data, size_t n, size_t size)
{
    ASSERT(size == 0 || n <= SIZE_MAX / size);
    return heap_alloc(data, n * size);
}

static void *heap_realloc(void *data, void *p, size_t size)
{
    return heap_resize(data, p, size);
}

/* ---- the current state ---- */

static enum raft_state current_raft_state(const struct core *c)
{
    return raft_state((struct raft *)&c->raft);
}

/* Returns true if this server has voted for itself in the current epoch, and waits for the other votes. */
static bool awaits_votes(const struct core *c)
{
    return current_raft_state(c) == RAFT_CANDIDATE && !c->election.request.pre_vote;
}

int64_t core_deadline(const struct core *c)
{
    if (awaits_votes(c) && c->election.ask_again_ms > 0)
        return c->election.ask_again_ms;
    return (int64_t)raft_timeout(&c->raft);
}

int32_t core_epoch(const struct core *c)
{
    return (int32_t)raft_current_term(&c->raft);
}

int32_t core_voted(const struct core *c)
{
    return (int32_t)raft_voted_for(&c->raft);
}

bool core_leads(const struct core *c)
{
    return current_raft_state(c) == RAFT_LEADER;
}

int32_t core_leader(const struct core *c)
{
    raft_id id = 0;
    const char *address;

    if (current_raft_state(c) == RAFT_FOLLOWER)
        raft_leader((struct raft *)&c->raft, &id, &address);
    return (int32_t)id;
}

uint64_t core_last_index(const struct core *c)
{
    return entries_next(&c->log) - 1;
}

uint64_t core_committed(const struct core *c)
{
    return min(c->commit, c->stored); /* rule 10 */
}

uint64_t core_barrier(const struct core *c)
{
    return core_leads(c) && c->led == core_epoch(c) ? c->barrier : 0;
}

uint64_t core_match(const struct core *c, int32_t server)
{
    raft_index index;

    return raft_match_index(&c->raft, (raft_id)server, &index) ? 0 : index;
}

bool core_vote_affects_others(const struct core *c)
{
    if (core_leads(c))
        return c->voters.now.n > 1;
    return core_voted(c) > 0 && core_voted(c) != c->server_id;
}

bool core_is_transferring(const struct core *c)
{
    return raft_transferee(&c->raft) != 0;
}

int core_catch_up_status(const struct core *c, int32_t server)
{
    int status;

    return raft_catch_up(&c->raft, (raft_id)server, &status) ? RAFT_CATCH_UP_ABORTED : status;
}

void core_limit_catch_up(struct core *c, bool is_voter_running)
{
    raft_set_max_catch_up_round_duration(&c->raft, is_voter_running ? CATCH_UP_MS : CATCH_UP_IF_ABSENT_MS);
    raft_set_max_catch_up_rounds(&c->raft, CATCH_UP_TURNS);
}

struct snapshot_id core_position_after(const struct core *c, uint64_t index)
{
    const struct entry *e = entries_at(&c->log, index);

    if (e)
        return (struct snapshot_id){e->last_offset + 1, e->epoch};
    if (index > 0 && index == c->snapshot_index)
        return c->snapshot;
    return (struct snapshot_id){-1, 0};
}

/* Returns true if the newest configuration gives this server a vote. A server that is being added has none
 * yet. */
static bool is_voting_member(const struct core *c)
{
    int at = voters_index_by_server(&c->voters.now, c->server_id);

    return at >= 0 && c->voters.now.v[at].role == VOTER_VOTES;
}

bool core_may_configure(const struct core *c)
{
    const uint64_t barrier = core_barrier(c);
    const uint64_t committed = core_committed(c);
    const bool has_barrier_committed = barrier > 0 && barrier <= committed;

    return has_barrier_committed && c->voters.index <= committed && !core_is_transferring(c);
}

/* ---- configurations ---- */

/* Converts a list of voters to the library's form. The library demands a distinct address for each server,
 * but sends nothing itself, so the server id serves as the address. The caller owns the result. */
static struct raft_configuration make_raft_configuration(const struct core *c, const struct voters *v)
{
    static const int roles[] = {
        [VOTER_VOTES] = RAFT_VOTER, [VOTER_STANDBY] = RAFT_STANDBY, [VOTER_SPARE] = RAFT_SPARE};
    struct raft_configuration out;

    raft_configuration_init(&out);
    each (voter, *v) {
        const int role = voter->server_id == c->server_id ? RAFT_VOTER : roles[voter->role]; /* rule 8 */
        char address[16];

        snprintf(address, sizeof(address), "%d", voter->server_id);
        const int rv = raft_configuration_add(&out, (raft_id)voter->server_id, address, role);

        ASSERT(rv == 0);
    }
    return out;
}

/* ---- control batches that the leader adds to the log ---- */

/* Builds the entry that would come next in the log: a configuration with the voters `next`, or this leader's
 * barrier if `next` is NULL. The caller owns the entry's batch. */
static struct entry make_control_entry(struct core *c, const struct voters *next)
{
    struct batch_place at = {
        .base_offset = entries_end(&c->log), .epoch = core_epoch(c), .now_ms = c->now.wall_ms};
    struct entry e = {
        .epoch = at.epoch, .kind = next ? ENTRY_VOTERS : ENTRY_BARRIER, .last_offset = at.base_offset};
    struct bytes out;
    struct arena a;

    bytes_init(&out, c->heap);
    arena_init(&a, c->heap, SIZE_MAX);
    if (next) {
        voters_write_batch(&at, next, &a, &out);
        e.last_offset += voters_record_count(next) - 1;
    } else {
        barrier_write_batch(&at, c->server_id, &c->voters.now, &a, &out);
    }
    stamp_log_batches(bytes_slice(&out), c->cluster_id);
    e.batch = heap_copy(c->heap, bytes_slice(&out));
    arena_drop(&a);
    bytes_drop(&out);
    return e;
}

/* ---- one call of the library ---- */

/* The argument of one raft_step(), which is `event`, and the memory to which that event points. */
struct call {
    struct raft_event event;
    struct raft_message message;
    struct raft_snapshot_metadata metadata;
    struct raft_entry *v;   /* the entries as the library gets them: only epochs and configurations */
    struct entry *entries;  /* the same entries with their batches, or NULL */
    struct entry own;       /* the entry that this leader submits */
    unsigned n;             /* the number of entries */
    uint64_t first;         /* the index of the first entry */
    bool is_from_old_epoch; /* the message is an append from an older epoch (rule 1) */
};

/* Describes `n` entries, of which the first has the index `first`, in the library's form. The library decides
 * only by epochs and configurations, so it doesn't get the batches. */
static void attach_entries_to_call(struct core *c, struct call *call, struct entry *entries, unsigned n,
                                   uint64_t first)
{
    /* The library needs an allocation that stands for the batches, and frees it unless it sets
     * RAFT_UPDATE_ENTRIES. */
    void *batch = NULL;

    if (n > 0)
        batch = raft_malloc(1);

    call->v = heap_array(c->heap, call->v[0], n + 1);
    call->entries = entries;
    call->n = n;
    call->first = first;
    for (unsigned i = 0; i < n; i++) {
        const struct entry *e = &entries[i];

        call->v[i] = (struct raft_entry){.term = (raft_term)e->epoch, .type = RAFT_COMMAND, .batch = batch};
        if (e->kind == ENTRY_BARRIER)
            call->v[i].type = RAFT_BARRIER;
        if (e->kind == ENTRY_VOTERS) {
            struct voters voters = entry_voters(e, c->heap);
            struct raft_configuration conf = make_raft_configuration(c, &voters);
            int rv = raft_configuration_encode(&conf, &call->v[i].buf);

            ASSERT(rv == 0);
            raft_configuration_close(&conf);
            call->v[i].type = RAFT_CHANGE;
        }
    }
}

static void call_free(struct core *c, struct call *call)
{
    for (unsigned i = 0; i < call->n; i++)
        raft_free(call->v[i].buf.base);
    heap_free(c->heap, call->v);
}

/* ---- events ---- */

/* Fills `call` so that the Raft library appends `e` to the log. Always returns true: there is a call to
 * make. */
static bool prepare_submit_call(struct core *c, struct call *call, const struct entry *e)
{
    ASSERT(core_leads(c) && !core_is_transferring(c));
    call->own = *e;
    call->event.type = RAFT_SUBMIT;
    attach_entries_to_call(c, call, &call->own, 1, core_last_index(c) + 1);
    call->event.submit.entries = call->v;
    call->event.submit.n = 1;
    return true;
}

/* Fills `call` so that the Raft library appends a copy of the batch. Always returns true: there is a call to
 * make. */
static bool prepare_submit_batch_call(struct core *c, struct call *call, struct slice batch)
{
    struct batch_view v;
    enum err err = batch_view(batch, &v);

    ASSERT(!err && v.base_offset == entries_end(&c->log) && v.leader_epoch == core_epoch(c));
    return prepare_submit_call(c, call,
                               &(struct entry){.last_offset = v.last_offset,
                                               .epoch = v.leader_epoch,
                                               .batch = heap_copy(c->heap, batch)});
}

/* Fills `call` so that the Raft library appends a new set of voters. Always returns true: there is a call to
 * make. */
static bool prepare_submit_voters_call(struct core *c, struct call *call, const struct voters *next)
{
    struct entry e = make_control_entry(c, next);

    ASSERT(core_may_configure(c));
    ASSERT(voters_index_by_server(next, c->server_id) >= 0); /* rule 6c */
    return prepare_submit_call(c, call, &e);
}

/* Fills `call` to report the entries that this write has put on disk. Returns false if there are none. */
static bool prepare_persisted_call(struct core *c, struct call *call, uint64_t write)
{
    const struct entry *e;
    uint64_t index = c->stored;

    while ((e = entries_at(&c->log, index + 1)) && e->write == write) /* rule 9 */
        index++;
    if (index == c->stored)
        return false;
    c->stored = index;
    call->event.type = RAFT_PERSISTED_ENTRIES;
    call->event.persisted_entries.index = index;
    return true;
}

static void fill_snapshot_metadata(struct core *c, const struct core_snapshot *s,
                                   struct raft_snapshot_metadata *out)
{
    *out = (struct raft_snapshot_metadata){.index = (raft_index)s->voters.index,
                                           .term = (raft_term)s->id.epoch,
                                           .configuration_index = (raft_index)s->voters.configuration_index,
                                           .configuration = make_raft_configuration(c, &s->voters)};
}

/* Remembers where the snapshot ends, so that core_position_after() knows that position without the entry. */
static void record_newest_snapshot(struct core *c, const struct core_snapshot *s)
{
    c->snapshot = s->id;
    c->snapshot_index = (uint64_t)s->voters.index;
}

/* Fills `call` to report a new snapshot, and frees the entries that the snapshot replaces, except the
 * trailing ones. Returns false if the snapshot isn't newer than the last one. */
static bool prepare_snapshot_call(struct core *c, struct call *call, const struct core_event *e)
{
    uint64_t index = (uint64_t)e->snapshot->voters.index;

    if (index <= c->snapshot_index)
        return false;
    ASSERT(index <= core_committed(c));
    call->event.type = RAFT_SNAPSHOT;
    call->event.snapshot.trailing = e->trailing;
    fill_snapshot_metadata(c, e->snapshot, &call->event.snapshot.metadata);
    record_newest_snapshot(c, e->snapshot);
    if (index > e->trailing && index - e->trailing >= c->log.first)
        entries_forget(&c->log, index - e->trailing);
    return true;
}

/* ---- elections ---- */

/* Rule 13: asks the other voters whether they would vote in the next epoch. The library knows nothing of this
 * pre-vote. */
static void ask_for_pre_votes(struct core *c, struct core_effects *out)
{
    struct core_election *e = &c->election;
    const struct voters *voters = &c->voters.now;
    const int64_t random_timeout_ms = (int64_t)raft_timeout(&c->raft) - e->voted_ms;
    struct raft_message m = {.type = RAFT_REQUEST_VOTE, .request_vote = e->request};

    m.request_vote.term++;
    m.request_vote.pre_vote = true;
    each (voter, *voters) {
        m.server_id = (raft_id)voter->server_id;
        if (voter->role == VOTER_VOTES && voter->server_id != c->server_id)
            e->pre_votes[out->n_messages++] = m;
    }
    out->messages = e->pre_votes;
    e->ask_again_ms = c->now.ms + random_timeout_ms;
}

/* Returns true if the pending event is the election timeout of a candidate. The library doesn't get that
 * event (rule 13). */
static bool should_ask_for_pre_votes(const struct core *c)
{
    const bool is_timeout = c->event && c->event->type == CORE_TIMEOUT && !c->begun;

    return is_timeout && awaits_votes(c) && c->now.ms >= (int64_t)raft_timeout(&c->raft);
}

/* Returns true if the message grants a pre-vote of ask_for_pre_votes(). */
static bool grants_own_pre_vote(const struct core *c, const struct raft_message *m)
{
    const struct raft_request_vote_result *r = &m->request_vote_result;

    if (m->type != RAFT_REQUEST_VOTE_RESULT || !awaits_votes(c))
        return false;
    return r->pre_vote && r->vote_granted && r->term == raft_current_term(&c->raft) + 1;
}

/* Counts the pre-vote of `server`. Returns true if a majority, with this candidate, has now granted the
 * pre-vote. */
static bool count_pre_vote(struct core *c, int32_t server)
{
    const struct voters *voters = &c->voters.now;
    int granted = 0;

    for (int i = 0; i < voters->n; i++) {
        const struct voter *voter = &voters->v[i];

        if (voter->server_id == server || voter->server_id == c->server_id)
            c->election.has_granted[i] = true;
        if (c->election.has_granted[i] && voter->role == VOTER_VOTES)
            granted++;
    }
    return granted > voters_count_voting(voters) / 2;
}

/* Keeps c->election up to date after a step of the library, and sets the election timeout (rule 14). */
static void track_election(struct core *c, const struct core_effects *fx)
{
    struct core_election *e = &c->election;

    for (unsigned i = 0; i < fx->n_messages; i++)
        if (fx->messages[i].type == RAFT_REQUEST_VOTE)
            e->request = fx->messages[i].request_vote;
    const bool has_voted_in_new_epoch = fx->vote && core_voted(c) != 0 && e->vote_epoch != core_epoch(c);

    if (has_voted_in_new_epoch) {
        if (e->votes <= DOUBLINGS_MAX)
            e->votes++;
        e->vote_epoch = core_epoch(c);
        e->voted_ms = c->now.ms;
        e->ask_again_ms = 0;
        memset(e->has_granted, 0, sizeof(e->has_granted));
    }
    /* Once an entry of the current epoch has committed, the election has succeeded. */
    if (core_position_after(c, c->commit).epoch == core_epoch(c))
        e->votes = 0;
    const int doublings = max(e->votes - 1, 0);
    const int32_t timeout_ms = (int32_t)min((int64_t)e->base_ms << doublings, INT32_MAX);

    if (timeout_ms != e->timeout_ms)
        raft_set_election_timeout(&c->raft, (unsigned)timeout_ms);
    e->timeout_ms = timeout_ms;
}

/* ---- messages that arrive ---- */

/* Returns true if this server's entry `index` has this epoch. Every log has "entry 0", which is its
 * beginning. */
static bool has_entry(const struct core *c, uint64_t index, int32_t epoch)
{
    return index == 0 || core_position_after(c, index).epoch == epoch;
}

/* Returns true if the library has accepted the parts of an append that precede the part `a`. */
static bool has_accepted_earlier_parts(const struct core *c, const struct raft_append_entries *a)
{
    return (int32_t)a->term == core_epoch(c) && has_entry(c, a->prev_log_index, (int32_t)a->prev_log_term);
}

/* Fills `call` with the next part of a received append, which begins at the append's entry c->at (rule 6b).
 * The first part ends before the first configuration, and may be empty. Each further part begins with a
 * configuration. Returns false if no part is left, or if the previous part didn't fit the log. */
static bool prepare_append_call(struct core *c, struct call *call, bool is_first_part)
{
    struct raft_append_entries *a = &call->message.append_entries;
    struct entry *v = c->event->entries;
    const unsigned all = a->n_entries;
    const bool begins_in_snapshot =
        is_first_part && (int32_t)a->term >= core_epoch(c) && a->prev_log_index < c->snapshot_index;

    if (begins_in_snapshot) /* rule 2 */
        c->at = (unsigned)min(c->snapshot_index - a->prev_log_index, all);

    /* Each part must look like a whole append, which names the entry before its first entry. */
    a->prev_log_index += c->at;
    if (c->at > 0)
        a->prev_log_term = (raft_term)v[c->at - 1].epoch;
    if (begins_in_snapshot && c->at == all) {
        a->prev_log_index = c->snapshot_index;
        a->prev_log_term = (raft_term)c->snapshot.epoch;
    }
    if (!is_first_part) {
        if (c->at == all || !has_accepted_earlier_parts(c, a))
            return false;
    }
    unsigned n = is_first_part ? 0 : 1;

    while (c->at + n < all && v[c->at + n].kind != ENTRY_VOTERS) /* rule 6b */
        n++;
    attach_entries_to_call(c, call, v + c->at, n, a->prev_log_index + 1);
    a->entries = call->v;
    a->n_entries = n;
    c->at += n;
    return true;
}

/* Returns false if the response `r` to an append rejects an entry that the follower has already confirmed
 * (rule 4). For the same reason, the function raises a refusal's last index to the confirmed index. */
static bool accept_append_result(const struct core *c, const struct raft_message *m,
                                 struct raft_append_entries_result *r)
{
    uint64_t match = core_match(c, (int32_t)m->server_id);

    if (r->rejected == 0 || (int32_t)r->term != core_epoch(c))
        return true;
    if (r->last_log_index < match)
        r->last_log_index = match;
    return r->rejected > match;
}

/* Fills `call` with the received message. Only an append can need further calls, for which `is_first_call` is
 * false. Returns false if the library must not get the message, or has got all of it. */
static bool prepare_receive_call(struct core *c, struct call *call, bool is_first_call)
{
    struct raft_message *m = &call->message;

    *m = *c->event->message;
    m->server_address = "";
    call->event.type = RAFT_RECEIVE;
    call->event.receive.message = m;
    if (m->type == RAFT_APPEND_ENTRIES) {
        if (core_leads(c) && (int32_t)m->append_entries.term == core_epoch(c)) /* rule 12 */
            return false;
        call->is_from_old_epoch = (int32_t)m->append_entries.term < core_epoch(c);
        return prepare_append_call(c, call, is_first_call);
    }
    if (!is_first_call)
        return false;
    if (m->type == RAFT_APPEND_ENTRIES_RESULT)
        return accept_append_result(c, m, &m->append_entries_result);
    /* Rule 13: when a majority has granted the pre-vote, the library gets the timeout that was withheld, and
     * begins the next epoch. */
    if (grants_own_pre_vote(c, m)) {
        call->event.type = RAFT_TIMEOUT;
        return count_pre_vote(c, (int32_t)m->server_id);
    }
    if (m->type == RAFT_REQUEST_VOTE_RESULT)
        return current_raft_state(c) == RAFT_CANDIDATE; /* rule 7 */
    return true;
}

/* Fills `call` for CORE_STEP_DOWN or CORE_STAND. The library has no such calls, so it gets a made-up message
 * that has the same effect. Returns false if this server can't step down, or can't stand. */
static bool synthesize_message(struct core *c, struct call *call)
{
    struct raft_message *m = &call->message;

    m->server_address = "";
    call->event.type = RAFT_RECEIVE;
    call->event.receive.message = m;
    if (c->event->type == CORE_STEP_DOWN) { /* a response with a later epoch */
        m->type = RAFT_APPEND_ENTRIES_RESULT;
        m->server_id = (raft_id)c->server_id;
        m->append_entries_result =
            (struct raft_append_entries_result){.term = raft_current_term(&c->raft) + 1};
        return core_leads(c);
    }
    m->type = RAFT_TIMEOUT_NOW; /* as if the leader transferred its leadership to this server */
    m->server_id = (raft_id)core_leader(c);
    m->timeout_now = (struct raft_timeout_now){
        .term = raft_current_term(&c->raft),
        .last_log_index = core_last_index(c),
        .last_log_term = (raft_term)core_position_after(c, core_last_index(c)).epoch};
    return m->server_id > 0 && is_voting_member(c);
}

/* ---- steps ---- */

/* Fills `call` with the next call of the Raft library that the pending event needs. Returns false if the
 * event needs no more calls. */
static bool prepare_call_for_event(struct core *c, struct call *call)
{
    const struct core_event *e = c->event;
    bool is_first_call = !c->begun;

    c->begun = true;
    if (!is_first_call && e->type != CORE_MESSAGE)
        return false;
    switch (e->type) {
    case CORE_TIMEOUT:
        call->event.type = RAFT_TIMEOUT;
        return true;
    case CORE_MESSAGE:
        return prepare_receive_call(c, call, is_first_call);
    case CORE_SUBMIT:
        return prepare_submit_batch_call(c, call, e->batch);
    case CORE_CONFIGURE:
        return prepare_submit_voters_call(c, call, e->voters);
    case CORE_STORED:
        return prepare_persisted_call(c, call, e->write);
    case CORE_SNAPSHOT:
        return prepare_snapshot_call(c, call, e);
    case CORE_CATCH_UP:
        call->event.type = RAFT_CATCH_UP;
        call->event.catch_up.server_id = (raft_id)e->server;
        return core_leads(c) && voters_index_by_server(&c->voters.now, e->server) >= 0;
    case CORE_TRANSFER:
        call->event.type = RAFT_TRANSFER;
        call->event.transfer.server_id = (raft_id)e->server;
        return core_leads(c) && !core_is_transferring(c);
    case CORE_STEP_DOWN:
    case CORE_STAND:
        return synthesize_message(c, call);
    }
    return false;
}

/* Fills `call` with the next call of the library, which is the first of these that is due: the report that a
 * configuration has committed, a call for the pending event, or a new leader's barrier. Returns false if
 * there is nothing left to do. */
static bool prepare_next_raft_call(struct core *c, struct call *call)
{
    if (c->voters.index <= c->commit && c->voters.index > c->settled) {
        c->settled = c->voters.index;
        call->event.type = RAFT_CONFIGURATION;
        call->event.configuration.index = c->voters.index;
        call->event.configuration.conf = make_raft_configuration(c, &c->voters.now);
        return true;
    }
    if (c->event && prepare_call_for_event(c, call))
        return true;
    c->event = NULL;
    if (core_leads(c) && c->led != core_epoch(c)) {
        struct entry barrier = make_control_entry(c, NULL);

        return prepare_submit_call(c, call, &barrier);
    }
    return false;
}

/* Returns true if the call's entry with the index `first` begins at the offset where this log's previous
 * entry ends. The entries of a faulty server may not. */
static bool offsets_match(const struct core *c, const struct call *call, uint64_t first)
{
    struct batch_view v;

    if (!call->entries) /* the library's own barrier, which has no batch yet */
        return true;
    return !batch_view(call->entries[first - call->first].batch, &v) &&
           v.base_offset == entries_offset(&c->log, first);
}

/* Makes c->log agree with the library's log, to which the step has added entries, perhaps in place of others.
 * The new entries take their batches from `call`, and form one write that the caller must store. */
static void add_accepted_entries_to_log(struct core *c, const struct call *call, const struct raft_update *u,
                                        struct core_effects *out)
{
    const uint64_t first = u->entries.index;

    out->first = first;
    out->n = u->entries.n;
    out->cut = first <= core_last_index(c);
    if (!offsets_match(c, call, first)) {
        out->failed = true;
        return;
    }
    if (out->cut && !voters_log_truncate(&c->voters, first)) {
        out->failed = true;
        return;
    }
    entries_truncate(&c->log, first);
    if (c->stored >= first)
        c->stored = first - 1;
    c->writes++;
    for (unsigned i = 0; i < u->entries.n; i++) {
        struct entry e;

        if (!call->entries) { /* the library's own barrier */
            e = make_control_entry(c, NULL);
        } else {
            struct entry *source = &call->entries[first - call->first + i];

            e = *source;
            source->batch = SLICE_NULL; /* the log owns the batch now */
        }
        e.write = c->writes;
        entries_add(&c->log, &e);
        if (e.kind == ENTRY_VOTERS) {
            struct voters voters = entry_voters(&e, c->heap);

            voters_log_add(&c->voters, &voters, first + i);
        }
        if (e.kind == ENTRY_BARRIER && core_leads(c)) {
            c->led = core_epoch(c);
            c->barrier = first + i;
        }
    }
    raft_free(u->entries.batch[0].batch); /* see attach_entries_to_call() */
}

/* Takes over the messages that the library wants to send, corrected according to the rules. */
static void collect_outgoing_messages(const struct core *c, const struct call *call,
                                      const struct raft_update *u, struct core_effects *out)
{
    for (unsigned i = 0; i < u->messages.n; i++) {
        struct raft_message *m = &u->messages.batch[i];
        struct raft_request_vote_result *v = &m->request_vote_result;

        if (m->type == RAFT_REQUEST_VOTE && !is_voting_member(c)) /* rule 8 */
            m->request_vote.last_log_index = m->request_vote.last_log_term = 0;
        if (m->type == RAFT_APPEND_ENTRIES_RESULT && call->is_from_old_epoch)
            m->append_entries_result.last_log_index = 0; /* rule 1 */
        if (m->type == RAFT_REQUEST_VOTE_RESULT && v->pre_vote && !v->vote_granted)
            v->term = raft_current_term(&c->raft); /* rule 3 */
        if (m->type == RAFT_APPEND_ENTRIES && m->append_entries.leader_commit > c->stored)
            m->append_entries.leader_commit = c->stored; /* rule 10 */
        u->messages.batch[out->n_messages++] = *m;
    }
    out->messages = u->messages.batch;
}

bool core_step(struct core *c, struct core_effects *out)
{
    struct call call = {.event.time = (raft_time)c->now.ms};
    struct raft_update u = {0};

    *out = (struct core_effects){0};
    raft_heap_set(&c->raft_heap);
    if (should_ask_for_pre_votes(c)) {
        ask_for_pre_votes(c, out);
        c->event = NULL;
        return true;
    }
    if (!prepare_next_raft_call(c, &call))
        return false;
    const int rv = raft_step(&c->raft, &call.event, &u);

    /* Only a peer's message may contradict the log. A refused transfer is harmless: membership.c notices
     * it. */
    ASSERT(rv == 0 || call.event.type == RAFT_RECEIVE || call.event.type == RAFT_TRANSFER);
    out->failed = rv != 0 && call.event.type == RAFT_RECEIVE;
    if (rv == 0) {
        out->vote = (u.flags & (RAFT_UPDATE_CURRENT_TERM | RAFT_UPDATE_VOTED_FOR)) != 0;
        if (u.flags & RAFT_UPDATE_ENTRIES)
            add_accepted_entries_to_log(c, &call, &u, out);
        if (u.flags & RAFT_UPDATE_MESSAGES)
            collect_outgoing_messages(c, &call, &u, out);
        if (raft_commit_index(&c->raft) > c->commit) /* rule 5 */
            c->commit = raft_commit_index(&c->raft);
        track_election(c, out);
        ASSERT(out->failed || raft_last_index(&c->raft) == core_last_index(c));
    }
    call_free(c, &call);
    return true;
}

void core_set_event(struct core *c, const struct core_event *e, struct core_now now)
{
    ASSERT(!c->event);
    c->event = e;
    c->now = now;
    c->at = 0;
    c->begun = false;
}

/* ---- start and close ---- */

void core_load(struct core *c, const struct core_disk *disk)
{
    *c = (struct core){
        .log = disk->log, .voters = disk->voters, .server_id = disk->server_id, .observes = disk->observes};
}

void core_start(struct core *c, const struct core_settings *s, const struct core_disk *disk,
                struct core_now now)
{
    struct call call = {.event = {.time = (raft_time)now.ms, .type = RAFT_START}};
    const struct core_snapshot *from = &disk->snapshot;
    struct raft_update u = {0};
    char address[16];

    ASSERT(!c->observes && !c->heap);
    c->heap = c->log.heap;
    c->cluster_id = s->cluster_id;
    c->raft_heap = (struct raft_heap){.data = c->heap,
                                      .malloc = heap_malloc,
                                      .free = heap_release,
                                      .calloc = heap_calloc,
                                      .realloc = heap_realloc};
    raft_heap_set(&c->raft_heap);
    snprintf(address, sizeof(address), "%d", c->server_id);
    int rv = raft_init(&c->raft, NULL, NULL, (raft_id)c->server_id, address);

    ASSERT(rv == 0);
    c->raft.tracer = NULL; /* otherwise every step formats a trace line */
    raft_seed(&c->raft, s->seed);
    c->election = (struct core_election){.base_ms = s->election_ms, .timeout_ms = s->election_ms};
    raft_set_election_timeout(&c->raft, (unsigned)s->election_ms);
    raft_set_heartbeat_timeout(&c->raft, (unsigned)s->heartbeat_ms);
    raft_set_install_snapshot_timeout(&c->raft, INSTALL_ELECTIONS * (unsigned)s->election_ms);
    raft_set_max_inflight_entries(&c->raft, IN_FLIGHT_MAX);
    raft_set_pre_vote(&c->raft, true);

    /* The library starts from what is on the disk: the snapshot, the entries after it, the epoch and the
     * vote. */
    if (from->id.offset > 0) {
        record_newest_snapshot(c, from);
        fill_snapshot_metadata(c, from, &call.metadata);
        call.event.start.metadata = &call.metadata;
    }
    c->stored = core_last_index(c);
    attach_entries_to_call(c, &call, c->log.v, (unsigned)c->log.n, c->log.first);
    call.event.start.term = (raft_term)disk->epoch;
    call.event.start.voted_for = (raft_id)disk->voted;
    call.event.start.start_index = c->log.first;
    call.event.start.entries = call.v;
    call.event.start.n_entries = call.n;
    rv = raft_step(&c->raft, &call.event, &u);
    ASSERT(rv == 0 && !(u.flags & (RAFT_UPDATE_ENTRIES | RAFT_UPDATE_SNAPSHOT)));
    if (call.n > 0)
        raft_free(call.v[0].batch); /* see attach_entries_to_call() */
    call_free(c, &call);
    c->commit = raft_commit_index(&c->raft);
}

void core_close(struct core *c)
{
    if (!c->heap)
        return;
    raft_heap_set(&c->raft_heap);
    raft_close(&c->raft, NULL);
    c->heap = NULL;
}
