#include "judge_messages.h"
#include "quorum/message_kinds.h"
#include "tests/sim/scenario.h"

enum { VOTERS = 8 };

struct lead {
    int leader; /* 0: nobody was seen to lead it */
    uint64_t life;
};

struct speaker {
    int32_t named; /* the highest epoch that it said it is in */
    int32_t vote_epoch;
    int vote;
    int64_t asked, stood; /* epochs for which it asked in advance, stood for election, in this life */
    uint64_t life;
};

struct qwire {
    struct sim *sim;
    struct heap *heap;
    struct qvoters *voters;
    struct lead *leads; /* by epoch */
    size_t leads_room;
    struct speaker v[VOTERS];
    struct qwire_seen seen;
};

struct qwire *qwire_new(struct sim *s, struct heap *h, struct qvoters *voters)
{
    struct qwire *w = heap_alloc(h, sizeof(*w));

    *w = (struct qwire){.sim = s, .heap = h, .voters = voters};
    return w;
}

void qwire_start(struct qwire *w, int node)
{
    w->v[node].life++;
    w->v[node].asked = w->v[node].stood = 0;
}

void qwire_disk(struct qwire *w, int node)
{
    w->v[node] = (struct speaker){.life = w->v[node].life};
}

const struct qwire_seen *qwire_seen(const struct qwire *w)
{
    return &w->seen;
}

/* ---- leaders ---- */

static struct lead *lead_of(struct qwire *w, int32_t epoch)
{
    JUDGE(epoch >= 0 && epoch < 1000000, "epoch %d", epoch);
    while ((size_t)epoch >= w->leads_room) {
        size_t room = w->leads_room ? 2 * w->leads_room : 256;

        w->leads = heap_resize(w->heap, w->leads, room * sizeof(w->leads[0]));
        memset(w->leads + w->leads_room, 0, (room - w->leads_room) * sizeof(w->leads[0]));
        w->leads_room = room;
    }
    return &w->leads[epoch];
}

void qwire_leads(struct qwire *w, int node, int leader, int32_t epoch)
{
    struct lead *l = lead_of(w, epoch);

    JUDGE(l->leader == 0 || l->leader == leader, "epoch %d: node %d says that %d leads, and %d did", epoch,
          node, leader, l->leader);
    l->leader = leader;
    if (node != leader)
        return;
    JUDGE(l->life == 0 || l->life == w->v[node].life, "node %d leads epoch %d in a second life", node, epoch);
    w->seen.led += l->life == 0;
    w->seen.leader = l->life == 0 ? node : w->seen.leader;
    l->life = w->v[node].life;
}

/* ---- votes ---- */

static void names(struct qwire *w, int node, int64_t epoch)
{
    struct speaker *v = &w->v[node];

    JUDGE(epoch >= v->named, "node %d speaks in epoch %lld after %d", node, (long long)epoch, v->named);
    v->named = (int32_t)epoch;
}

static void votes(struct qwire *w, int node, int candidate, int64_t epoch)
{
    struct speaker *v = &w->v[node];

    names(w, node, epoch);
    JUDGE(v->vote_epoch != epoch || v->vote == candidate, "node %d votes for %d and for %d in epoch %lld",
          node, v->vote, candidate, (long long)epoch);
    v->vote_epoch = (int32_t)epoch;
    v->vote = candidate;
}

static void judge_vote(struct qwire *w, int node, const Quorum__Message *m)
{
    struct speaker *v = &w->v[node];

    if (m->vote->pre_vote) {
        v->asked = m->epoch;
        return;
    }
    JUDGE(v->asked == m->epoch || m->vote->disrupt_leader || v->stood == m->epoch ||
              (v->stood > 0 && v->stood == m->epoch - 1),
          "node %d stands for epoch %d without asking first", node, m->epoch);
    w->seen.stood += v->stood != m->epoch;
    v->stood = m->epoch;
    w->seen.candidate = node;
    votes(w, node, m->sender, m->epoch);
}

static void judge_vote_result(struct qwire *w, int node, const Quorum__Message *m)
{
    const Quorum__VoteResult *result = m->vote_result;

    w->seen.granted += result->granted;
    w->seen.refused += !result->granted;
    if (result->granted && !result->pre_vote) {
        votes(w, node, m->receiver, m->epoch);
        qvoters_voted(w->voters, m->sender, m->receiver, m->epoch);
    } else if (result->pre_vote) { /* it names the candidate's epoch if that is higher */
        JUDGE(m->epoch >= w->v[node].named, "node %d responds to a pre-vote with epoch %d after %d", node,
              m->epoch, w->v[node].named);
    } else {
        names(w, node, m->epoch);
    }
}

/* False for messages that any node may send: it has read the committed log, its disk is empty, or it only asks whether it was removed. */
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

void qwire_sent(struct qwire *w, int node, struct slice bytes)
{
    const Quorum__Message *m;
    struct arena a;

    arena_init(&a, w->heap, SIZE_MAX);
    m = protobuf_decode(&quorum__message__descriptor, bytes, &a);
    JUDGE(m && m->kind_case != QUORUM__MESSAGE__KIND__NOT_SET, "a message of %zu bytes can't be decoded",
          bytes.len);
    if (is_sent_as_voter(m))
        qvoters_said(w->voters, node);
    switch (m->kind_case) {
    case QUORUM__MESSAGE__KIND_VOTE:
        judge_vote(w, node, m);
        break;
    case QUORUM__MESSAGE__KIND_VOTE_RESULT:
        judge_vote_result(w, node, m);
        break;
    case QUORUM__MESSAGE__KIND_APPEND:
        names(w, node, m->epoch);
        qwire_leads(w, node, node, m->epoch);
        break;
    case QUORUM__MESSAGE__KIND_APPEND_RESULT:
        names(w, node, m->epoch);
        break;
    default:
        break;
    }
    arena_drop(&a);
}

void qwire_judge_disk(struct qwire *w, int node)
{
    struct qdisk_state on_disk = qdisk_state(w->sim, node);
    const struct speaker *v = &w->v[node];

    JUDGE(on_disk.epoch >= v->named, "node %d named epoch %d and its disk says %d", node, v->named,
          on_disk.epoch);
    JUDGE(v->vote_epoch == 0 || on_disk.epoch != v->vote_epoch || on_disk.voted == v->vote,
          "node %d voted for %d in epoch %d and its disk says %d", node, v->vote, v->vote_epoch,
          on_disk.voted);
}
