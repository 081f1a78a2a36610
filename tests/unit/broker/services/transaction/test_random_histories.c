#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/DescribeTransactions.h"
#include "proto/schema/EndTxn.h"
#include "proto/schema/InitProducerId.h"
#include "transaction_world.h"

/* A randomized test: producers restart, repeat requests and lose responses, appends fail, and coordinators crash. A checker verifies
 * each response and the end of each transaction. */

enum { IDS = 4, PRODUCERS = 3 /* that compete for each id */, PARTITIONS = 6, PAST = 8, STEPS = 10000 };

struct contender {
    int id;
    struct producer p;
    int turn; /* checker.turns[id] when it took the id over */
    bool loses_response;
};

struct checker {
    struct transaction_world w;
    struct test_random random;
    struct contender producers[IDS * PRODUCERS];
    int turns[IDS];        /* how often a producer took the id over */
    uint32_t written[IDS]; /* partitions of the open transaction, as bits */
    struct pending_end last[IDS];
    struct step_request past[PAST]; /* earlier requests, to be sent again */
    int commits, aborts;
};

static const char *const ids[IDS] = {"a", "b", "c", "d"};

static struct checker *checker_of(struct transaction_world *w)
{
    return container_of(w, struct checker, w);
}

static bool happens(struct checker *j, int one_in)
{
    return test_random_below(&j->random, (uint64_t)one_in) == 0;
}

static int16_t error_of(const struct transaction_request *a)
{
    const struct AddPartitionsToTxnResponse_AddPartitionsToTxnResult *out = a->r.out;

    return a->r.api == API_AddPartitionsToTxn
               ? out->topic_results.v[0].results_by_partition.v[0].partition_error_code
               : producer_of(a).error;
}

static void on_response(struct transaction_world *w, struct transaction_request *a)
{
    const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *add = a->r.in;
    const struct InitProducerIdRequest *init = a->r.in;
    struct checker *j = checker_of(w);
    struct contender *c = a->sender;
    int16_t error = c ? error_of(a) : 0;

    if (!c)
        return;
    if (error) {
        if (error != err_wire(E_CONCURRENT_TRANSACTIONS) && error != err_wire(E_COORDINATOR_NOT_AVAILABLE) &&
            error != err_wire(E_NOT_COORDINATOR))
            c->p = NEW_PRODUCER;
        return;
    }
    if (a->r.api == API_InitProducerId && init->producer_id == -1)
        c->turn = ++j->turns[c->id];
    CHECK_EQ(c->turn, j->turns[c->id]); /* a fenced producer never succeeds */
    if (a->r.api == API_AddPartitionsToTxn) {
        j->written[c->id] |= 1u << add->topics.v[0].partitions.v[0];
        return;
    }
    CHECK_EQ(j->written[c->id], 0);
    if (a->r.api == API_EndTxn && a->r.version < 5)
        return;
    if (!c->loses_response)
        c->p = producer_of(a);
    else if (a->r.api == API_InitProducerId && init->producer_id == -1)
        c->p = NEW_PRODUCER;
}

static void on_end(struct transaction_world *w, const struct pending_end *e, bool loading)
{
    struct checker *j = checker_of(w);
    int id = e->id[0] - 'a';

    if (loading) { /* the new coordinator keeps the old one's decision */
        CHECK_EQ(e->producer_id, j->last[id].producer_id);
        CHECK_EQ(e->epoch, j->last[id].epoch);
        CHECK_EQ(e->commit, j->last[id].commit);
        CHECK_EQ(e->partitions, j->last[id].partitions);
        return;
    }
    CHECK_EQ(e->partitions, __builtin_popcount(j->written[id]));
    j->written[id] = 0;
    j->last[id] = *e;
    *(e->commit ? &j->commits : &j->aborts) += 1;
}

/* Returns the DescribeTransactions response for all ids as JSON, without letting the state change. */
static const char *describe_all(struct checker *j)
{
    bool hold = j->w.hold_markers;
    enum err append = j->w.append;
    struct DescribeTransactionsRequest *in = proto_new(&DescribeTransactionsRequest_type, &j->w.arena, 1);
    struct transaction_request *a;
    struct bytes text;
    const char *copy;

    in->transactional_ids.v = arena_array(&j->w.arena, struct slice, IDS);
    for (int i = 0; i < IDS; i++)
        in->transactional_ids.v[in->transactional_ids.n++] = SLICE(ids[i]);
    j->w.sender = NULL;
    j->w.hold_markers = true;
    j->w.append = E_COORDINATOR_NOT_AVAILABLE;
    a = transaction_world_send(&j->w, API_DescribeTransactions, 0, in);
    j->w.hold_markers = hold;
    j->w.append = append;
    bytes_init(&text, j->w.heap);
    proto_json(&DescribeTransactionsResponse_type, 0, a->r.out, &text);
    copy = arena_str(&j->w.arena, bytes_slice(&text));
    bytes_drop(&text);
    return copy;
}

static void fail_over(struct checker *j)
{
    bool hold = j->w.hold_markers;
    enum err append = j->w.append;
    const char *before = describe_all(j);

    j->w.hold_markers = true;
    j->w.append = E_COORDINATOR_NOT_AVAILABLE;
    transaction_world_failover(&j->w);
    CHECK_STR(describe_all(j), before);
    j->w.hold_markers = hold;
    j->w.append = append;
}

/* Resends an old EndTxn. With transaction.version 2 it must change nothing once its producer has a newer epoch. */
static void resend_old_request(struct checker *j)
{
    const struct step_request *r = &j->past[test_random_below(&j->random, PAST)];
    const struct EndTxnRequest *in = r->in;
    const char *before;
    int id;

    if (r->api != API_EndTxn || r->version < 5)
        return;
    id = in->transactional_id.p[0] - 'a';
    for (int i = 0; i < IDS * PRODUCERS; i++)
        if (j->producers[i].id == id && j->producers[i].p.id == in->producer_id &&
            j->producers[i].p.epoch == in->producer_epoch)
            return;
    if (!j->written[id])
        return;
    before = describe_all(j);
    j->w.hold_markers = true;
    (void)transaction_world_send(&j->w, r->api, r->version, in);
    CHECK_STR(describe_all(j), before);
}

static void send_random_request(struct checker *j, struct contender *c)
{
    uint64_t what = test_random_below(&j->random, 16);
    bool version_2 = j->w.config.version >= 2;
    struct transaction_request *a;

    if (c->p.id == -1 && !happens(j, 30))
        return;
    j->w.sender = c;
    c->loses_response = happens(j, 8);
    if (c->p.id == -1 || what == 0)
        a = send_init(&j->w, ids[c->id], c->p);
    else if (what < 10)
        a = send_add(&j->w, ids[c->id], c->p, (int32_t)test_random_below(&j->random, PARTITIONS));
    else
        a = send_end(&j->w, ids[c->id], c->p, what < 14, version_2 ? 5 : 4);
    j->past[test_random_below(&j->random, PAST)] = a->r;
    if (!a->responded && happens(j, 2))
        transaction_world_write_markers(&j->w);
    if (!a->responded)
        transaction_world_run(&j->w, j->w.config.wait_ms);
    CHECK(a->responded);
}

static const struct {
    int16_t version;
    uint64_t seed;
} runs[] = {{1, 1}, {1, 2}, {1, 3}, {1, 4}, {2, 1}, {2, 2}, {2, 3}, {2, 4}, {2, 5}, {2, 6}};
/* Under random faults, a fenced producer never succeeds, each transaction ends as decided and on all its partitions, and a failover
 * loses no state. */
TEST_EACH(transaction, invariants_hold_under_random_faults, runs)
{
    static struct checker j;

    transaction_world_init(&j.w, row->version);
    test_random_init(&j.random, row->seed);
    j.w.on_response = on_response;
    j.w.on_end = on_end;
    for (int i = 0; i < IDS * PRODUCERS; i++)
        j.producers[i] = (struct contender){.id = i % IDS, .p = NEW_PRODUCER};
    for (int i = 0; i < STEPS; i++) {
        j.w.append = happens(&j, 10) ? E_COORDINATOR_NOT_AVAILABLE : E_OK;
        if (happens(&j, 20))
            j.w.hold_markers = !j.w.hold_markers;
        if (happens(&j, 100))
            fail_over(&j);
        if (happens(&j, 10))
            transaction_world_run(&j.w, happens(&j, 20) ? 70000 : 300);
        if (happens(&j, 4))
            resend_old_request(&j);
        send_random_request(&j, &j.producers[test_random_below(&j.random, IDS * PRODUCERS)]);
    }
    CHECK(j.commits > 50 && j.aborts > 50);
    transaction_world_drop(&j.w);
}
