#include "broker/coordinator/transaction_coordinator.h"
#include "broker/coordinator/marker_sender.h"
#include "metadata/features.h"

struct transaction_coordinator {
    struct disk_loop *disk;
    struct coordinators *partitions;
    struct transaction_effects fx; /* of the step under way */
    struct marker_sender *markers;
};

/* The transactions of one partition. */
struct led_transactions {
    struct transaction_coordinator *of;
    struct coordinator *partition;
    struct transactions *transactions;
    struct timer timer;
    /* struct transaction_request.link: the transaction that they waited for has ended */
    struct list again;
    struct list prepared; /* struct prepared.link */
};

/* A transaction that ends. Its markers are written when the record of its end has committed. */
struct prepared {
    struct list link;
    struct led_transactions *of; /* NULL: this broker doesn't coordinate it any more */
    struct coordinator_wait wait;
    bool waits;
    struct ending ending;
};

static struct transaction_time time_now(const struct transaction_coordinator *tc)
{
    return (struct transaction_time){.ms = loop_now(tc->disk->loop) / NS_PER_MS,
                                     .wall_ms = io_wall_ms(tc->disk->node->io)};
}

/* ---- transactions that end ---- */

static void prepared_drop(struct prepared *p)
{
    struct heap *heap = p->ending.arena.heap;

    list_remove(&p->link);
    p->of = NULL;
    if (p->waits)
        return;
    ending_drop(&p->ending);
    heap_free(heap, p);
}

static void prepare_committed(struct coordinator_wait *w, enum err err)
{
    struct prepared *p = container_of(w, struct prepared, wait);

    p->waits = false;
    if (!p->of) {
        prepared_drop(p);
    } else if (err == E_COORDINATOR_NOT_AVAILABLE) { /* it may still commit */
        p->waits = true;
        coordinator_wait(p->of->partition, &p->wait);
    } else if (!err) {
        ending_begin(p->of->of->markers, &p->ending);
    }
}

static void prepared_begin(struct led_transactions *l, const struct transaction_end *end)
{
    struct prepared *p = heap_alloc(l->of->disk->node->heap, sizeof(*p));

    p->of = l;
    list_add(&l->prepared, &p->link);
    ending_init(&p->ending, l->of->disk->node->heap, end, l->partition->leader_epoch);
    p->wait.done = prepare_committed;
    p->waits = true;
    coordinator_wait(l->partition, &p->wait);
}

/* ---- a step: decide, append, apply, wait, answer ---- */

static void call_committed(struct coordinator_wait *w, enum err err)
{
    struct transaction_call *call = container_of(w, struct transaction_call, wait);

    if (err)
        transaction_refuse(&call->request, err);
    call->answered(call); /* may free the call */
}

static struct transaction_call *answer_take(struct list *answers)
{
    struct transaction_call *call = container_of(answers->next, struct transaction_call, request.link);

    list_remove(&call->request.link);
    return call;
}

static void answers_send(struct led_transactions *l)
{
    struct transaction_effects *fx = &l->of->fx;

    while (!list_empty(&fx->answers)) {
        struct transaction_call *call = answer_take(&fx->answers);
        call->answered(call);
    }
    while (!list_empty(&fx->answers_committed)) {
        struct transaction_call *call = answer_take(&fx->answers_committed);
        call->wait.done = call_committed;
        coordinator_wait(l->partition, &call->wait);
    }
}

/* Carries out what the core has decided. If the append fails, the core's state is unchanged. */
static void step_end(struct led_transactions *l, struct transaction_time now)
{
    struct transaction_effects *fx = &l->of->fx;

    if (fx->records_n > 0) {
        enum err err = coordinator_append(l->partition, fx->records, fx->records_n);
        transactions_appended(l->transactions, fx, err, now);
    }
    list_take(&l->again, &fx->again);
    answers_send(l);
    for (int32_t i = 0; i < fx->ended_n; i++)
        prepared_begin(l, &fx->ended[i]);
}

static void request_step(struct led_transactions *l, struct transaction_request *r,
                         struct transaction_time now)
{
    struct disk_loop *disk = l->of->disk;

    transaction_effects_reset(&l->of->fx);
    transactions_request(l->transactions, r, now, &l->of->fx);
    if (l->of->fx.no_memory_for.p)
        state_memory_refused(&disk->node->state_memory, disk->node->io, disk->loop, STATE_TRANSACTIONS,
                             l->of->fx.no_memory_for);
    step_end(l, now);
}

/* Decides the requests that waited for this step, and sets the timer to the next deadline. */
static void steps_end(struct led_transactions *l, struct transaction_time now)
{
    struct transaction_request *r;
    int64_t due;

    while ((r = list_first(&l->again, struct transaction_request, link))) {
        list_remove(&r->link);
        request_step(l, r, now);
    }
    due = transactions_due(l->transactions);
    if (due == INT64_MAX)
        timer_stop(&l->timer);
    else
        timer_set(l->of->disk->loop, &l->timer, due * NS_PER_MS);
}

static void markers_written(struct ending *e)
{
    struct prepared *p = container_of(e, struct prepared, ending);
    struct led_transactions *l = p->of;
    struct transaction_time now = time_now(l->of);

    transaction_effects_reset(&l->of->fx);
    transactions_marked(l->transactions, e->transactional_id, e->producer_id, e->epoch, now, &l->of->fx);
    prepared_drop(p);
    step_end(l, now);
    steps_end(l, now);
}

/* Makes only one step, so that the loop's other work isn't held up. The timer is due again at once if there
 * is more. */
static void timer_fires(struct timer *timer)
{
    struct led_transactions *l = container_of(timer, struct led_transactions, timer);
    struct transaction_time now = time_now(l->of);

    transaction_effects_reset(&l->of->fx);
    transactions_tick(l->transactions, now, &l->of->fx);
    step_end(l, now);
    steps_end(l, now);
}

/* ---- a partition comes and goes ---- */

static struct transaction_config transaction_config_of(const struct transaction_coordinator *tc)
{
    const struct config *c = tc->disk->config;

    return (struct transaction_config){
        .max_timeout_ms = (int32_t)config_int(c, C_transaction_max_timeout_ms),
        .expiration_ms = config_int(c, C_transactional_id_expiration_ms),
        .wait_ms = (int32_t)config_int(c, C_add_partitions_to_txn_retry_backoff_max_ms),
        .version = image_feature(tc->disk->image, FEATURE_TRANSACTION),
        .memory_max = state_memory_max(tc->disk->node->io, STATE_TRANSACTIONS),
        .two_phase_commit = config_bool(c, C_transaction_two_phase_commit_enable)};
}

static void *transactions_begin(void *arg, struct coordinator *c)
{
    struct transaction_coordinator *tc = arg;
    struct led_transactions *l = heap_alloc(tc->disk->node->heap, sizeof(*l));
    struct transaction_config config = transaction_config_of(tc);
    uint64_t seed;

    io_random(tc->disk->node->io, &seed, sizeof(seed));
    l->of = tc;
    l->partition = c;
    l->transactions = transactions_new(tc->disk->node->state_memory.transactions, seed, &config);
    l->timer.fire = timer_fires;
    list_init(&l->timer.link);
    list_init(&l->again);
    list_init(&l->prepared);
    return l;
}

static enum err record_replay(void *state, struct slice key, struct slice value)
{
    struct led_transactions *l = state;

    return transactions_replay(l->transactions, key, value);
}

static void loaded(void *state)
{
    struct led_transactions *l = state;
    struct transaction_time now = time_now(l->of);

    transaction_effects_reset(&l->of->fx);
    transactions_loaded(l->transactions, now, &l->of->fx);
    step_end(l, now);
    steps_end(l, now);
}

static void transactions_end(void *state)
{
    struct led_transactions *l = state;

    timer_stop(&l->timer);
    while (!list_empty(&l->prepared))
        prepared_drop(list_first(&l->prepared, struct prepared, link));
    transaction_effects_reset(&l->of->fx);
    transactions_close(l->transactions, E_NOT_COORDINATOR, &l->of->fx);
    answers_send(l);
    heap_free(l->of->disk->node->heap, l);
}

static enum codec codec(const struct config *c)
{
    (void)c;
    return CODEC_NONE;
}

static const struct coordinator_kind kind = {.topic = "__transaction_state",
                                             .load_buffer_size = C_transaction_state_log_load_buffer_size,
                                             .commit_timeout = C_request_timeout_ms,
                                             .codec = codec,
                                             .begin = transactions_begin,
                                             .replay = record_replay,
                                             .loaded = loaded,
                                             .end = transactions_end};

struct transaction_coordinator *transaction_coordinator_new(struct disk_loop *disk)
{
    struct transaction_coordinator *tc = heap_alloc(disk->node->heap, sizeof(*tc));

    tc->disk = disk;
    tc->partitions = coordinators_new(disk, &kind, tc);
    tc->markers = marker_sender_new(disk, markers_written);
    transaction_effects_init(&tc->fx, disk->node->heap);
    return tc;
}

void transaction_coordinator_adopted(struct transaction_coordinator *tc, const struct published *old,
                                     const struct published *now)
{
    struct transaction_config config = transaction_config_of(tc);

    coordinators_each(c, tc->partitions)
    {
        struct led_transactions *l = c->state;
        if (l)
            transactions_configure(l->transactions, &config);
    }
    coordinators_adopted(tc->partitions, old, now);
    marker_sender_adopted(tc->markers);
}

void transaction_coordinator_stop(struct transaction_coordinator *tc, struct msg *call)
{
    coordinators_stop(tc->partitions);
    marker_sender_stop(tc->markers, call);
}

void transaction_coordinator_drop(struct transaction_coordinator *tc)
{
    coordinators_drop(tc->partitions);
    marker_sender_drop(tc->markers);
    transaction_effects_drop(&tc->fx);
    heap_free(tc->disk->node->heap, tc);
}

/* ---- requests ---- */

void transaction_coordinator_call(struct transaction_coordinator *tc, int32_t partition,
                                  struct transaction_call *call)
{
    struct transaction_time now = time_now(tc);
    struct coordinator *c;
    enum err err = coordinator_find(tc->partitions, partition, &c);

    if (err) {
        transaction_refuse(&call->request, err);
        call->answered(call);
        return;
    }
    request_step(c->state, &call->request, now);
    steps_end(c->state, now);
}
