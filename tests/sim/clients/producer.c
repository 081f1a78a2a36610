/* The producer of clients.h. Batches are sent in order. Those whose result isn't known are sent again, in
 * order, when no other is in flight. */
#include "base/check.h"
#include "clients_internal.h"
#include "proto/batch.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/Produce.h"

enum { TRIES_MAX = 1000 };
static const int64_t TICK_NS = 100000000;

static void batch_done(struct wire_request *a);

static struct batch *batch_new(struct producer *m)
{
    struct clients *c = m->link.c;
    struct batch *b = heap_alloc(io_heap(c->io), sizeof(*b));

    b->producer = m;
    b->n = 1 + (int)sim_below(c->s, RECORDS_MAX);
    b->number = history_next_number(m->history);
    for (int i = 1; i < b->n; i++)
        (void)history_next_number(m->history);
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

static struct slice batch_encode(struct batch *b, struct arena *a)
{
    struct producer *m = b->producer;
    struct batch_record v[RECORDS_MAX] = {0};
    struct batch_spec spec;
    struct bytes bytes;
    struct slice out;

    batch_spec_init(&spec);
    for (int i = 0; i < b->n; i++)
        v[i] = record_new(m, b->number + (uint32_t)i, a);
    spec.v = v;
    spec.n = b->n;
    spec.producer_id = m->id;
    spec.producer_epoch = m->idempotent ? m->epoch : -1;
    spec.base_sequence = m->idempotent ? b->sequence : -1;
    bytes_init(&bytes, io_heap(m->link.c->io));
    batch_build(NULL, &spec, &bytes);
    out = arena_copy(a, bytes_slice(&bytes));
    bytes_drop(&bytes);
    return out;
}

static void batch_send(struct batch *b)
{
    struct producer *m = b->producer;
    struct ProduceRequest *in = wire_in(&b->ask, API_Produce);
    struct arena *a = &b->ask.arena;

    in->acks = m->acks;
    in->timeout_ms = 5000;
    PROTO_ARRAY_NEW(a, ProduceRequest_TopicProduceData, in->topic_data, 1);
    in->topic_data.v[0].name = SLICE(m->history->topic);
    PROTO_ARRAY_NEW(a, ProduceRequest_PartitionProduceData, in->topic_data.v[0].partition_data, 1);
    in->topic_data.v[0].partition_data.v[0].index = m->history->partition;
    in->topic_data.v[0].partition_data.v[0].records = batch_encode(b, a);
    b->durable = m->history->durable;
    b->power_losses = m->history->power_losses;
    b->ask.silent = m->acks == 0;
    sim_note(m->link.c->s, "%s-%d: sends %u, %d records, id %lld sequence %d, try %d", m->history->topic,
             m->history->partition, b->number, b->n, (long long)m->id, b->sequence, b->tries);
    b->out = wire_send(&m->link.wire, &b->ask, m->link.c->brokers ? 10 : 9, in);
    if (b->tries == 0)
        b->opens = m->link.wire.opens;
    m->link.c->tally.retried += b->tries++ > 0;
    SIM_CHECK(b->tries < TRIES_MAX || m->link.c->one_of_several, "a batch is refused for ever");
}

static void id_done(struct wire_request *ask)
{
    struct producer *m = ask->arg;
    const struct InitProducerIdResponse *out = ask->out;

    m->asking_id = false;
    if (ask->err || out->error_code)
        return;
    m->id = out->producer_id;
    m->epoch = out->producer_epoch;
    m->id_era = m->history->power_losses;
    m->overtaken = false;
    m->sequence = 0;
    for (struct batch *b = m->first; b; b = b->next) {
        b->sequence = m->sequence;
        m->sequence += b->n;
    }
    m->link.c->tally.new_ids++;
}

static void send_id_request(struct producer *m)
{
    struct InitProducerIdRequest *in = wire_in(&m->ask_id, API_InitProducerId);

    in->transactional_id = SLICE_NULL;
    m->asking_id = wire_send(&m->link.wire, &m->ask_id, 4, in);
}

static void producer_ticked(struct link *l)
{
    struct producer *m = container_of(l, struct producer, link);
    bool out = false, again = false;

    link_tick(l, TICK_NS * l->c->slowness);
    if (!topics_ready(l->c) || m->asking_id)
        return;
    for (struct batch *b = m->first; b; b = b->next) {
        out |= b->out;
        again |= !b->out;
    }
    while (m->gives_up && !out && m->first)
        batch_forget(m->first);
    m->gives_up &= m->first != NULL;
    if (m->idempotent && m->id < 0) {
        if (!out)
            send_id_request(m);
        return;
    }
    if (again && out)
        return;
    for (struct batch *b = m->first; b && again; b = b->next)
        batch_send(b);
    for (uint64_t n = sim_below(l->c->s, l->c->to_goal && m->goal == 0 ? 1 : 3);
         n > 0 && m->flight < PRODUCER_FLIGHT; n--)
        batch_send(batch_new(m));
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
    m->overtaken = b != m->first;
    m->link.c->tally.answered++;
    /* with several replicas, only acks=all promises anything */
    for (int i = 0;
         i < b->n && b->power_losses == m->history->power_losses && (!m->link.c->brokers || m->acks == -1);
         i++)
        history_record_seen(m->history, base + i, b->number + (uint32_t)i,
                            promise_of(m->history, b->durable));
    batch_forget(b);
}

/* A deposed leader that doesn't know it yet lacks batches that the new leader has stored, and rejects the following ones. Nothing sent
 * on this connection is stored then, so the producer tries another broker. If the real leader has forgotten the producer, it keeps
 * rejecting, and the goal is never reached. */
static void producer_try_other_broker(struct producer *m)
{
    for (struct batch *b = m->first; b; b = b->next)
        if (b->opens == m->link.wire.opens)
            b->tries = 0;
    link_move(&m->link, -1);
}

/* Handles a response that shows that the node doesn't know this producer's last batches. The valid causes: a power failure lost them; a
 * restarted node read Kafka's producer snapshot, which has only the last batch; or the first batch failed and later ones overtook it,
 * because the node, like Kafka, accepts any sequence from an unknown producer. */
static void producer_handle_unknown_sequence(struct batch *b, int16_t code)
{
    struct producer *m = b->producer;

    if (b != m->first || b->power_losses != m->history->power_losses)
        return; /* earlier batches failed and all are resent, or the response predates a crash */
    m->gives_up = (b->next || m->overtaken) && (b->opens != m->link.wire.opens || b->sequence == 0);
    if (m->link.c->brokers && !m->gives_up) {
        producer_try_other_broker(m);
        return;
    }
    SIM_CHECK(m->gives_up || (m->history->power_losses > m->id_era && !m->history->durable),
              "%s-%d: number %u, sequence %d: error %d", m->history->topic, m->history->partition, b->number,
              b->sequence, code);
    m->id = -1;
}

static void batch_refused(struct batch *b, int16_t code)
{
    struct producer *m = b->producer;

    m->link.c->tally.refused++;
    m->link.c->tally.too_early += code == err_wire(E_INVALID_TIMESTAMP);
    if (code == err_wire(E_OUT_OF_ORDER_SEQUENCE_NUMBER) || code == err_wire(E_UNKNOWN_PRODUCER_ID))
        producer_handle_unknown_sequence(b, code);
    else
        SIM_CHECK(is_retriable(m->link.c, code) || code == err_wire(E_UNKNOWN_TOPIC_OR_PARTITION) ||
                      code == err_wire(E_REQUEST_TIMED_OUT) ||
                      code == err_wire(E_INVALID_TIMESTAMP), /* see check_clock() */
                  "%s-%d: produce failed with error %d", m->history->topic, m->history->partition, code);
    b->out = false;
    if (!m->idempotent)
        batch_forget(b);
}

static void batch_done(struct wire_request *a)
{
    struct batch *b = a->arg;
    struct producer *m = b->producer;
    const struct ProduceResponse *out = a->out;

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
        const struct ProduceResponse_PartitionProduceResponse *p;
        SIM_CHECK(out->responses.n == 1 && out->responses.v[0].partition_responses.n == 1,
                  "the response has the wrong number of entries");
        p = &out->responses.v[0].partition_responses.v[0];
        SIM_CHECK(p->index == m->history->partition, "the response names another partition");
        sim_note(m->link.c->s, "%s-%d: %u is at %lld, error %d", m->history->topic, m->history->partition,
                 b->number, (long long)p->base_offset, p->error_code);
        check_clock(b, p);
        if (p->error_code == err_wire(E_NOT_LEADER_OR_FOLLOWER))
            link_move(&m->link, p->current_leader.leader_id);
        if (p->error_code)
            batch_refused(b, p->error_code);
        else
            batch_stored(b, p->base_offset);
    }
}

void producer_start(struct producer *m)
{
    m->link.ticked = producer_ticked;
    wire_request_init(&m->ask_id, m->link.c->io);
    m->ask_id.done = id_done;
    m->ask_id.arg = m;
    link_dial(&m->link);
}
