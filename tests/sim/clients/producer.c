/* The producer of clients.h. It has up to five unacknowledged batches, and reacts to errors as reactions.def says. The two libraries also
 * differ in how they retry:
 *
 *     Java         sends a batch again only when that batch is the oldest, even while later batches are in flight
 *     librdkafka   waits until no batch is in flight, and then sends all again. An acknowledgement also counts for all earlier batches
 *
 * Both send only to the leader of the newest leader epoch that they have heard of. */
#include "base/check.h"
#include "clients_internal.h"
#include "produce_request.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/Metadata.h"

enum { TRIES_MAX = 1000 };
static const int64_t TICK_NS = 100000000;

static void batch_done(struct wire_request *a);

static bool is_java(const struct producer *m)
{
    return library_of_seed(m->link.c->s) == LIBRARY_JAVA;
}

static void batch_assign_numbers(struct batch *b)
{
    b->number = history_next_number(b->producer->history);
    for (int i = 1; i < b->n; i++)
        (void)history_next_number(b->producer->history);
}

static struct batch *batch_new(struct producer *m)
{
    struct clients *c = m->link.c;
    struct batch *b = heap_alloc(io_heap(c->io), sizeof(*b));

    b->producer = m;
    b->n = 1 + (int)sim_below(c->s, RECORDS_MAX);
    b->made_ns = sim_now(c->s);
    batch_assign_numbers(b);
    b->sequence = m->sequence;
    m->sequence += b->n;
    wire_request_init(&b->ask, c->io);
    b->ask.done = batch_done;
    b->ask.arg = b;
    if (m->last)
        m->last->next = b;
    else
        m->first = b;
    m->last = b;
    m->flight++;
    c->tally.produced++;
    return b;
}

static void batch_forget(struct batch *b)
{
    struct producer *m = b->producer;
    struct batch **at = &m->first, *before = NULL;

    while (*at != b) {
        before = *at;
        at = &(*at)->next;
    }
    *at = b->next;
    if (m->last == b)
        m->last = before;
    m->flight--;
    wire_request_drop(&b->ask);
    heap_free(io_heap(m->link.c->io), b);
}

static struct batch_record record_new(const struct producer *m, uint32_t number, struct arena *a)
{
    uint8_t *value = arena_alloc(a, HISTORY_VALUE_MAX);
    uint32_t key = history_key(m->history, number);
    struct batch_record r = {
        .timestamp = io_wall_ms(m->link.c->io),
        .value = slice_of(value, history_value(m->history, number, value, HISTORY_VALUE_MAX))};

    if (m->history->compacted)
        r.key = arena_copy(a, slice_of(&key, sizeof(key)));
    if (history_is_tombstone(m->history, number)) {
        struct batch_header *header = arena_alloc(a, sizeof(*header));

        *header = (struct batch_header){SLICE("number"), r.value};
        r.headers = header;
        r.headers_n = 1;
        r.value = SLICE_NULL;
    }
    return r;
}

static void batch_send(struct batch *b)
{
    struct producer *m = b->producer;
    struct ProduceRequest *in = wire_produce_in(&b->ask, m->acks, 5000);
    const struct batch_sender from = {.id = m->id, .epoch = m->epoch, .sequence = b->sequence};
    struct batch_record v[RECORDS_MAX];

    for (int i = 0; i < b->n; i++)
        v[i] = record_new(m, b->number + (uint32_t)i, &b->ask.arena);
    wire_produce_add(&b->ask, in, SLICE(m->history->topic), m->history->partition,
                     wire_batch(&b->ask.arena, m->idempotent ? &from : NULL, v, b->n));
    b->durable = m->history->durable;
    b->power_losses = m->history->power_losses;
    b->ask.silent = m->acks == 0;
    sim_note(m->link.c->s, "%s-%d: sends %u, %d records, id %lld epoch %d sequence %d, try %d, to node %d",
             m->history->topic, m->history->partition, b->number, b->n, (long long)m->id, m->epoch,
             b->sequence, b->tries, m->link.server);
    b->out = wire_send(&m->link.wire, &b->ask, m->link.c->brokers ? 10 : 9, in);
    m->link.c->tally.retried += b->tries++ > 0;
    SIM_CHECK(b->tries < TRIES_MAX || m->link.c->one_of_several, "a batch is refused for ever");
}

/* ---- the id, the epoch and the leader ---- */

/* Records that may be stored twice get new numbers, so the history still demands that each number is stored once. */
static void begin_epoch(struct producer *m, int16_t epoch)
{
    m->epoch = epoch;
    m->sequence = 0;
    for (struct batch *b = m->first; b; b = b->next) {
        if (m->may_repeat)
            batch_assign_numbers(b);
        b->overtaken = false;
        b->sequence = m->sequence;
        m->sequence += b->n;
    }
    m->needs_epoch = m->may_repeat = false;
    m->link.c->tally.new_epochs += epoch > 0;
}

static void id_done(struct wire_request *ask)
{
    struct producer *m = ask->arg;
    const struct InitProducerIdResponse *out = ask->out;

    if (ask->err || react(m->link.c->s, IN_INIT_PRODUCER_ID, out->error_code) != REACT_NONE)
        return;
    m->id = out->producer_id;
    m->id_era = m->history->power_losses;
    m->is_known = false;
    begin_epoch(m, out->producer_epoch);
    m->link.c->tally.new_ids++;
}

static void send_id_request(struct producer *m)
{
    struct InitProducerIdRequest *in = wire_in(&m->ask, API_InitProducerId);

    in->transactional_id = SLICE_NULL;
    m->ask.done = id_done;
    (void)wire_send(&m->link.wire, &m->ask, 4, in);
}

static void note_leader(struct producer *m, int32_t leader, int32_t epoch)
{
    if (leader <= 0 || epoch <= m->leader_epoch)
        return;
    m->leader = leader;
    m->leader_epoch = epoch;
}

static void metadata_done(struct wire_request *ask)
{
    struct producer *m = ask->arg;
    const struct MetadataResponse *out = ask->out;

    if (ask->err)
        return;
    for (int32_t i = 0; i < out->topics.v[0].partitions.n; i++) {
        const struct MetadataResponse_MetadataResponsePartition *p = &out->topics.v[0].partitions.v[i];

        if (p->partition_index == m->history->partition)
            note_leader(m, p->leader_id, p->leader_epoch);
    }
    m->needs_leader = false;
    link_move(&m->link, m->leader);
}

static void send_metadata_request(struct producer *m)
{
    m->ask.done = metadata_done;
    (void)wire_send(&m->link.wire, &m->ask, 9, WIRE_BUILD(&m->ask, Metadata, .topic = m->history->topic));
}

/* ---- what to send next ---- */

static int count_in_flight(const struct producer *m)
{
    int n = 0;

    for (const struct batch *b = m->first; b; b = b->next)
        n += b->out;
    return n;
}

static void send_batches(struct producer *m)
{
    const struct clients *c = m->link.c;
    const bool is_drained = count_in_flight(m) == 0;

    for (struct batch *b = m->first; b; b = b->next)
        if (!b->out && (is_java(m) ? b == m->first : is_drained))
            batch_send(b);
    if (count_in_flight(m) < m->flight || (m->first && m->first->overtaken))
        return;
    for (uint64_t n = sim_below(c->s, c->to_goal && m->goal == 0 ? 1 : 3);
         n > 0 && m->flight < PRODUCER_FLIGHT; n--)
        batch_send(batch_new(m));
}

static void producer_ticked(struct link *l)
{
    struct producer *m = container_of(l, struct producer, link);

    link_tick(l, TICK_NS * l->c->slowness);
    if (!topics_ready(l->c) || m->ask.wire || (m->needs_epoch && count_in_flight(m) > 0))
        return;
    if (m->idempotent && m->id < 0)
        send_id_request(m);
    else if (l->c->brokers && (m->needs_leader || m->leader != l->server))
        send_metadata_request(m);
    else if (m->needs_epoch)
        begin_epoch(m, (int16_t)(m->epoch + 1));
    else
        send_batches(m);
}

/* ---- responses ---- */

/* Checks that the server rejects timestamps only while its clock is more than message.timestamp.after.max.ms behind, and that
 * LogAppendTime is the server's time. */
static void check_clock(struct batch *b, const struct ProduceResponse_PartitionProduceResponse *p)
{
    const struct clients *c = b->producer->link.c;
    bool changed = c->clock_changed >= b->ask.asked;
    int64_t now = sim_up(c->s, c->server) ? sim_wall_ms(c->s, c->server) : -1;
    int64_t asked = (sim_now(c->s) - b->ask.asked) / 1000000 + 1;

    if (c->brokers)
        return;
    if (p->error_code == err_wire(E_INVALID_TIMESTAMP))
        SIM_CHECK(c->ahead_ms < -AFTER_MAX_MS / 2 || c->behind_until >= b->ask.asked,
                  "the timestamp was rejected, but the clock is %lld ms ahead", (long long)c->ahead_ms);
    if (p->error_code || changed || now < 0)
        return;
    if (!b->producer->history->stamped)
        SIM_CHECK(c->ahead_ms > -2 * AFTER_MAX_MS, "the batch was stored, but the clock is %lld ms ahead",
                  (long long)c->ahead_ms);
    else if (b->tries == 1)
        SIM_CHECK(p->log_append_time_ms <= now && p->log_append_time_ms >= now - asked,
                  "appended at %lld, but it is %lld and the request is %lld ms old",
                  (long long)p->log_append_time_ms, (long long)now, (long long)asked);
}

static void batch_stored(struct batch *b, int64_t base)
{
    struct producer *m = b->producer;

    if (m->goal > 0)
        m->goal--;
    m->is_known |= b == m->first;
    while (!is_java(m) && m->first != b && !m->first->out)
        batch_forget(m->first);
    for (struct batch *earlier = m->first; earlier != b; earlier = earlier->next)
        earlier->overtaken = true;
    m->link.c->tally.answered++;
    /* with several replicas, only acks=all promises anything */
    for (int i = 0;
         i < b->n && b->power_losses == m->history->power_losses && (!m->link.c->brokers || m->acks == -1);
         i++)
        history_record_seen(m->history, base + i, b->number + (uint32_t)i,
                            promise_of(m->history, b->durable));
    batch_forget(b);
}

/* True if docs/guarantees.md allows that the leader can't place this batch, although no earlier batch is unacknowledged. */
static bool may_be_out_of_order(const struct batch *b)
{
    const struct producer *m = b->producer;

    /* "Power is lost": the log may lack acknowledged batches. */
    if (m->history->power_losses > m->id_era && !m->history->durable)
        return true;
    /* "A record can be stored twice": a later batch has overtaken a producer's first one, or the leader's disk has destroyed the batch. */
    return (is_java(m) && !m->is_known && (b->next || b->overtaken)) ||
           bad_disks_was_damaged(m->link.c->injector, m->link.server, b->made_ns);
}

static void handle_out_of_order(struct batch *b, int16_t code)
{
    struct producer *m = b->producer;
    const struct sim *s = m->link.c->s;
    const enum error_place place = b->overtaken    ? IN_OVERTAKEN_PRODUCE
                                   : b == m->first ? IN_PRODUCE
                                                   : IN_LATER_PRODUCE;
    const bool is_allowed = may_be_out_of_order(m->first);

    if (m->needs_epoch) /* an earlier batch has failed, and has left this gap */
        return;
    const enum reaction reaction =
        is_allowed ? reaction_look_up(library_of_seed(s), place, code) : react(s, place, code);

    if (reaction == REACT_RETRY)
        return;
    if (reaction == REACT_FATAL) /* the application starts another producer */
        m->id = -1;
    if (!is_allowed && place != IN_LATER_PRODUCE)
        m->wrongly_refused = b->number;
    m->needs_epoch = true;
    m->may_repeat = is_allowed;
}

static void batch_refused(struct batch *b, int16_t code)
{
    struct producer *m = b->producer;
    struct clients *c = m->link.c;

    c->tally.refused++;
    if (m->idempotent && code == err_wire(E_OUT_OF_ORDER_SEQUENCE_NUMBER)) {
        handle_out_of_order(b, code);
        return;
    }
    const enum reaction reaction = react(c->s, IN_PRODUCE, code);

    m->needs_leader |= reaction == REACT_FIND_NODE;
    if (reaction ==
        REACT_REPORT) { /* see check_clock(). Only a new epoch can close the gap in the sequence */
        c->tally.too_early++;
        m->needs_epoch = m->may_repeat = m->idempotent;
    } else if (code != err_wire(E_UNKNOWN_TOPIC_OR_PARTITION) && code != err_wire(E_REQUEST_TIMED_OUT) &&
               !(m->idempotent && code == err_wire(E_NOT_ENOUGH_REPLICAS)) /* a gap after a refusal */) {
        check_error_has_cause(c, code);
    }
    if (!m->idempotent || reaction == REACT_REPORT)
        batch_forget(b);
}

static void batch_done(struct wire_request *a)
{
    struct batch *b = a->arg;
    struct producer *m = b->producer;

    b->out = false;
    if (a->silent) {
        m->link.c->tally.silent++;
        if (m->goal > 0)
            m->goal -= a->err == E_OK;
        batch_forget(b);
    } else if (a->err) {
        if (!m->idempotent)
            batch_forget(b);
    } else {
        const struct ProduceResponse_PartitionProduceResponse *p = wire_produce_result(a->out);

        SIM_CHECK(p->index == m->history->partition, "the response names another partition");
        sim_note(m->link.c->s, "%s-%d: %u is at %lld, error %d", m->history->topic, m->history->partition,
                 b->number, (long long)p->base_offset, p->error_code);
        check_clock(b, p);
        note_leader(m, p->current_leader.leader_id, p->current_leader.leader_epoch);
        if (p->error_code)
            batch_refused(b, p->error_code);
        else
            batch_stored(b, p->base_offset);
    }
}

void producer_start(struct producer *m)
{
    m->link.ticked = producer_ticked;
    wire_request_init(&m->ask, m->link.c->io);
    m->ask.arg = m;
    link_dial(&m->link);
}
