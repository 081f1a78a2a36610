#include "check_messages.h"
#include "quorum/message_kinds.h"
#include "tests/sim/scenario.h"

enum { VOTERS = 8 };

struct lead {
    int leader; /* 0: no leader was seen in this epoch */
    uint64_t run_number;
};

struct sender_state {
    int32_t named; /* the highest epoch in its messages */
    int32_t vote_epoch;
    int vote;
    int64_t asked, stood; /* the last epochs of its pre-vote and of its candidacy, in this run */
    uint64_t run_number;
};

struct raft_check {
    struct sim *sim;
    struct heap *heap;
    struct qvoters *voters;
    struct lead *leads; /* by epoch */
    size_t leads_capacity;
    struct sender_state v[VOTERS];
    struct raft_check_seen seen;
};

struct raft_check *raft_check_new(struct sim *s, struct heap *h, struct qvoters *voters)
{
    struct raft_check *w = heap_alloc(h, sizeof(*w));

    *w = (struct raft_check){.sim = s, .heap = h, .voters = voters};
    return w;
}

void raft_check_start(struct raft_check *w, int node)
{
    w->v[node].run_number++;
    w->v[node].asked = w->v[node].stood = 0;
}

void raft_check_new_disk(struct raft_check *w, int node)
{
    w->v[node] = (struct sender_state){.run_number = w->v[node].run_number};
}

const struct raft_check_seen *raft_check_seen(const struct raft_check *w)
{
    return &w->seen;
}

/* ---- leaders ---- */

static struct lead *lead_of(struct raft_check *w, int32_t epoch)
{
    SIM_CHECK(epoch >= 0 && epoch < 1000000, "epoch %d", epoch);
    while ((size_t)epoch >= w->leads_capacity) {
        size_t capacity = w->leads_capacity ? 2 * w->leads_capacity : 256;

        w->leads = heap_resize(w->heap, w->leads, capacity * sizeof(w->leads[0]));
        memset(w->leads + w->leads_capacity, 0, (capacity - w->leads_capacity) * sizeof(w->leads[0]));
        w->leads_capacity = capacity;
    }
    return &w->leads[epoch];
}

void raft_check_leads(struct raft_check *w, int node, int leader, int32_t epoch)
{
    struct lead *l = lead_of(w, epoch);

    SIM_CHECK(l->leader == 0 || l->leader == leader, "epoch %d: node %d says that %d leads, and %d did",
              epoch, node, leader, l->leader);
    l->leader = leader;
    if (node != leader)
        return;
    SIM_CHECK(l->run_number == 0 || l->run_number == w->v[node].run_number,
              "node %d leads epoch %d again after a restart", node, epoch);
    w->seen.led += l->run_number == 0;
    w->seen.leader = l->run_number == 0 ? node : w->seen.leader;
    l->run_number = w->v[node].run_number;
}

/* ---- votes ---- */

static void names(struct raft_check *w, int node, int64_t epoch)
{
    struct sender_state *v = &w->v[node];

    SIM_CHECK(epoch >= v->named, "node %d sends epoch %lld after epoch %d", node, (long long)epoch, v->named);
    v->named = (int32_t)epoch;
}

static void votes(struct raft_check *w, int node, int candidate, int64_t epoch)
{
    struct sender_state *v = &w->v[node];

    names(w, node, epoch);
    SIM_CHECK(v->vote_epoch != epoch || v->vote == candidate, "node %d votes for %d and for %d in epoch %lld",
              node, v->vote, candidate, (long long)epoch);
    v->vote_epoch = (int32_t)epoch;
    v->vote = candidate;
}

static void check_vote(struct raft_check *w, int node, const Quorum__Message *m)
{
    struct sender_state *v = &w->v[node];

    if (m->vote->pre_vote) {
        v->asked = m->epoch;
        return;
    }
    SIM_CHECK(v->asked == m->epoch || m->vote->disrupt_leader || v->stood == m->epoch,
              "node %d stands for epoch %d without a pre-vote", node, m->epoch);
    w->seen.stood += v->stood != m->epoch;
    v->stood = m->epoch;
    w->seen.candidate = node;
    votes(w, node, m->sender, m->epoch);
}

static void check_vote_result(struct raft_check *w, int node, const Quorum__Message *m)
{
    const Quorum__VoteResult *result = m->vote_result;

    w->seen.granted += result->granted;
    w->seen.refused += !result->granted;
    if (result->granted && !result->pre_vote) {
        votes(w, node, m->receiver, m->epoch);
        qvoters_voted(w->voters, m->sender, m->receiver, m->epoch);
    } else if (result->pre_vote) { /* it names the candidate's epoch if that is higher */
        SIM_CHECK(m->epoch >= w->v[node].named, "node %d responds to a pre-vote with epoch %d after %d", node,
                  m->epoch, w->v[node].named);
    } else {
        names(w, node, m->epoch);
    }
}

/* False for messages that a non-voter may send too: notices of a removal or an empty disk, queries whether it was removed, and pre-vote
 * responses. */
static bool is_sent_as_voter(const Quorum__Message *m)
{
    switch (m->kind_case) {
    case QUORUM__MESSAGE__KIND_REMOVED:
    case QUORUM__MESSAGE__KIND_EMPTY_DISK:
        return false;
    case QUORUM__MESSAGE__KIND_VOTE:
        return !m->vote->pre_vote || m->vote->last_index > 0;
    case QUORUM__MESSAGE__KIND_VOTE_RESULT:
        return !m->vote_result->pre_vote;
    default:
        return true;
    }
}

void raft_check_sent(struct raft_check *w, int node, struct slice bytes)
{
    const Quorum__Message *m;
    struct arena a;

    arena_init(&a, w->heap, SIZE_MAX);
    m = protobuf_decode(&quorum__message__descriptor, bytes, &a);
    SIM_CHECK(m && m->kind_case != QUORUM__MESSAGE__KIND__NOT_SET, "a message of %zu bytes can't be decoded",
              bytes.len);
    if (is_sent_as_voter(m))
        qvoters_check_sender(w->voters, node);
    switch (m->kind_case) {
    case QUORUM__MESSAGE__KIND_VOTE:
        check_vote(w, node, m);
        break;
    case QUORUM__MESSAGE__KIND_VOTE_RESULT:
        check_vote_result(w, node, m);
        break;
    case QUORUM__MESSAGE__KIND_APPEND:
        names(w, node, m->epoch);
        raft_check_leads(w, node, node, m->epoch);
        break;
    case QUORUM__MESSAGE__KIND_APPEND_RESULT:
        names(w, node, m->epoch);
        break;
    default:
        break;
    }
    arena_drop(&a);
}

void raft_check_disk(struct raft_check *w, int node)
{
    struct qdisk_state on_disk = qdisk_state(w->sim, node);
    const struct sender_state *v = &w->v[node];

    SIM_CHECK(on_disk.epoch >= v->named, "node %d named epoch %d and its disk says %d", node, v->named,
              on_disk.epoch);
    SIM_CHECK(v->vote_epoch == 0 || on_disk.epoch != v->vote_epoch || on_disk.voted == v->vote,
              "node %d voted for %d in epoch %d and its disk says %d", node, v->vote, v->vote_epoch,
              on_disk.voted);
}
