#include "judge.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "tests/sim/transactions/producer.h"
#include <stdio.h>

/* The history of one offset. */
struct history {
    struct delivery *newest;
    uint64_t value_hash; /* 0: the record hasn't been seen */
    bool is_dead_letter;
};

struct ledger {
    struct judge *judge;
    struct uuid topic_id;
    int32_t partition;
    int lost_fetches;
    VECTOR(struct history) offsets;
};

struct judge {
    struct sim *s;
    struct share_rules rules;
    struct heap *heap;
    struct arena arena;
    VECTOR(struct ledger *) ledgers;
    VECTOR(enum outcome) transactions;
};

#define CHECK_RECORD(l, offset, cond, text) SIM_CHECK((cond) || (judge_print_history(l, offset), false), text)

struct judge *judge_new(struct sim *s, struct share_rules rules)
{
    struct heap *heap = heap_new(true);
    struct judge *j = heap_alloc(heap, sizeof(*j));

    *j = (struct judge){.s = s, .rules = rules, .heap = heap};
    arena_init(&j->arena, heap, SIZE_MAX);
    return j;
}

void judge_drop(struct judge *j)
{
    heap_drop(j->heap);
}

struct ledger *judge_ledger(struct judge *j, struct uuid topic_id, int32_t partition)
{
    for (int i = 0; i < j->ledgers.n; i++)
        if (uuid_eq(j->ledgers.v[i]->topic_id, topic_id) && j->ledgers.v[i]->partition == partition)
            return j->ledgers.v[i];
    struct ledger *l = arena_alloc(&j->arena, sizeof(*l));

    *l = (struct ledger){.judge = j, .topic_id = topic_id, .partition = partition};
    *vector_add(j->heap, &j->ledgers) = l;
    return l;
}

static struct history *history_of(struct ledger *l, int64_t offset)
{
    SIM_CHECK(offset >= 0 && offset < ITEMS_MAX, "nobody wrote offset %lld", (long long)offset);
    while (l->offsets.n <= offset)
        (void)vector_add(l->judge->heap, &l->offsets);
    return &l->offsets.v[offset];
}

void judge_print_history(struct ledger *l, int64_t offset)
{
    static const char *const acks[] = {"gap", "accept", "release", "reject"};
    char id[UUID_TEXT_LEN + 1];

    uuid_text(l->topic_id, id);
    fprintf(stderr, "offset %lld of %s-%d, with %d lost fetches and a delivery limit of %d:\n",
            (long long)offset, id, l->partition, l->lost_fetches, l->judge->rules.delivery_limit);
    for (const struct delivery *d = history_of(l, offset)->newest; d; d = d->previous)
        fprintf(
            stderr,
            "  delivery %d by node %d to member %d: fetched %.4f, received %.4f, %s %.4f, confirmed %.4f\n",
            d->count, d->node, d->member, (double)d->fetched_at / 1e9, (double)d->received_at / 1e9,
            d->acked_at ? acks[d->ack] : "nothing", (double)d->acked_at / 1e9, (double)d->confirmed_at / 1e9);
}

/* ---- records ---- */

uint32_t judge_begin_transaction(struct judge *j)
{
    *vector_add(j->heap, &j->transactions) = OUTCOME_ABORTED;
    return (uint32_t)j->transactions.n - 1;
}

void judge_set_outcome(struct judge *j, uint32_t transaction, enum outcome outcome)
{
    j->transactions.v[transaction] = outcome;
}

/* With read_uncommitted, every record counts as committed. */
static enum outcome outcome_of(const struct judge *j, const struct batch_view *batch,
                               const struct record *record)
{
    if (!j->rules.read_committed || !(batch->attributes & BATCH_TRANSACTIONAL))
        return OUTCOME_COMMITTED;
    return j->transactions.v[item_read(record->value).txn];
}

static void check_value(struct ledger *l, int64_t offset, struct slice value)
{
    struct history *h = history_of(l, offset);

    CHECK_RECORD(l, offset, !h->value_hash || h->value_hash == sim_hash(value),
                 "an offset has two different records");
    h->value_hash = sim_hash(value);
}

/* ---- deliveries and acknowledgements ---- */

static bool is_confirmed_final(const struct delivery *d)
{
    return d->confirmed_at && (d->ack == ACK_ACCEPT || d->ack == ACK_REJECT);
}

struct delivery *judge_delivered(struct delivery delivery, const struct batch_view *batch,
                                 const struct record *record)
{
    struct ledger *l = delivery.ledger;
    struct judge *j = l->judge;
    struct history *h = history_of(l, delivery.offset);
    struct delivery *d = arena_alloc(&j->arena, sizeof(*d));

    *d = delivery;
    d->is_gap = !record;
    d->received_at = sim_now(j->s);
    d->previous = h->newest;
    h->newest = d;
    tally_add(d->is_gap      ? TALLY_shares_gaps
              : d->count > 1 ? TALLY_shares_redelivered
                             : TALLY_shares_delivered,
              1);
    if (d->is_gap)
        return d;
    check_value(l, d->offset, record->value);
    CHECK_RECORD(l, d->offset, d->count >= 1 && d->count <= j->rules.delivery_limit,
                 "the delivery count is out of range");
    CHECK_RECORD(l, d->offset, outcome_of(j, batch, record) != OUTCOME_ABORTED,
                 "a record is delivered that wasn't committed");
    for (const struct delivery *other = d->previous; other; other = other->previous)
        CHECK_RECORD(l, d->offset, !is_confirmed_final(other) || other->confirmed_at >= d->fetched_at,
                     "a record is delivered after its acknowledgement was confirmed");
    return d;
}

void judge_fetch_lost(struct ledger *l)
{
    l->lost_fetches++;
}

void judge_ack_sent(struct delivery *d, enum ack_type ack)
{
    d->ack = ack;
    d->acked_at = sim_now(d->ledger->judge->s);
}

void judge_ack_confirmed(struct delivery *d)
{
    struct ledger *l = d->ledger;

    d->confirmed_at = sim_now(l->judge->s);
    if (d->is_gap)
        return;
    tally_add(d->ack == ACK_ACCEPT    ? TALLY_shares_accepted
              : d->ack == ACK_RELEASE ? TALLY_shares_released
                                      : TALLY_shares_rejected,
              1);
    for (const struct delivery *other = history_of(l, d->offset)->newest; other; other = other->previous) {
        if (other == d || other->is_gap || !other->confirmed_at)
            continue;
        CHECK_RECORD(l, d->offset, other->acked_at <= d->received_at || d->acked_at <= other->received_at,
                     "two members held a record at once, and both acknowledgements are confirmed");
        CHECK_RECORD(l, d->offset, !is_confirmed_final(other->acked_at < d->acked_at ? other : d),
                     "a leader has delivered a record again whose acknowledgement was confirmed");
    }
}

void judge_lock_was_valid(const struct delivery *d, int64_t until)
{
    for (const struct delivery *later = history_of(d->ledger, d->offset)->newest; later != d;
         later = later->previous)
        CHECK_RECORD(d->ledger, d->offset,
                     later->is_gap || later->node != d->node || later->fetched_at <= d->received_at ||
                         later->received_at >= until,
                     "a record is delivered while another member has its lock");
}

/* ---- the end of a record ---- */

static bool was_sent(const struct history *h, enum ack_type ack)
{
    for (const struct delivery *d = h->newest; d; d = d->previous)
        if (d->acked_at && d->ack == ack)
            return true;
    return false;
}

static bool may_be_at_limit(const struct ledger *l, const struct history *h)
{
    int deliveries = l->lost_fetches;

    for (const struct delivery *d = h->newest; d; d = d->previous)
        deliveries++;
    return deliveries >= l->judge->rules.delivery_limit;
}

void judge_dead_letter(struct ledger *l, int64_t offset, int count, struct slice value, bool is_certain)
{
    struct history *h = history_of(l, offset);

    h->is_dead_letter = true;
    if (!is_certain)
        return;
    tally_add(
        was_sent(h, ACK_REJECT) ? TALLY_shares_dead_letters_rejected : TALLY_shares_dead_letters_at_limit, 1);
    if (value.p)
        check_value(l, offset, value);
    CHECK_RECORD(l, offset, was_sent(h, ACK_REJECT) || count == l->judge->rules.delivery_limit,
                 "a dead letter was neither rejected nor at the delivery limit");
    for (const struct delivery *d = h->newest; d; d = d->previous)
        CHECK_RECORD(l, offset, !d->confirmed_at || d->ack != ACK_ACCEPT,
                     "an accepted record is a dead letter");
}

const char *judge_debt(struct ledger *l, const struct batch_view *batch, const struct record *record)
{
    const struct history *h = history_of(l, record->offset);
    enum outcome outcome = outcome_of(l->judge, batch, record);

    check_value(l, record->offset, record->value);
    tally_add(TALLY_shares_aborted_records_skipped, outcome == OUTCOME_ABORTED);
    if (outcome != OUTCOME_COMMITTED || was_sent(h, ACK_ACCEPT))
        return NULL;
    if (l->judge->rules.dead_letters && !h->is_dead_letter)
        return "is neither accepted nor in the dead-letter queue";
    return was_sent(h, ACK_REJECT) || may_be_at_limit(l, h)
               ? NULL
               : "is neither acknowledged nor at the delivery limit";
}

bool judge_compaction_excuses(struct ledger *l, const struct record *record,
                              const struct replica_files *replica, int64_t start_offset)
{
    bool has_record = false, has_newer = false;

    for (const struct delivery *d = history_of(l, record->offset)->newest; d; d = d->previous)
        if (is_confirmed_final(d))
            return false;
    for (int i = 0; i < replica->batches.n; i++) {
        const struct batch_view *batch = &replica->batches.v[i].view;
        struct record_iter it;
        struct record r;

        record_iter_open(&it, NULL, NULL, batch, batch->len);
        while (record_next(&it, &r) == E_OK) {
            has_record |= r.offset == record->offset;
            has_newer |= r.offset > record->offset && r.offset < start_offset && slice_eq(r.key, record->key);
        }
        record_iter_close(&it);
    }
    return !replica->flaw && !has_record && has_newer;
}
