/* The transaction coordinator's entry in the table of coordinator kinds. It wraps the pure core in
 * broker/services/transaction/ and gives it its settings. When a transaction ends, it sends the markers to
 * the leaders of its partitions (marker_sender.h). */
#include "broker/request/net.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/transaction/commit_hold.h"
#include "broker/services/transaction/marker_sender.h"
#include "metadata/features.h"
#include "proto/schema/AddPartitionsToTxn.h"
#include "proto/schema/EndTxn.h"

/* State that the transaction coordinators of one serving loop share. */
struct transaction_shared {
    struct serving_loop *owner;
    struct marker_sender *markers;
    struct list prepared; /* struct prepared.link, the oldest first */
    uint64_t n_commits;
    bool holds_commits;
    struct list held; /* coordinator_call.request.link */
};

/* A prepared transaction. Its markers are written once its PrepareCommit or PrepareAbort record has
 * committed. */
struct prepared {
    struct list link;
    struct coordinator *coordinator; /* NULL once this broker no longer coordinates the transaction */
    struct coordinator_wait wait;
    bool waits;
    int64_t began_ns;
    struct ending ending;
};

/* ---- prepared transactions ---- */

/* Frees the prepared transaction. While it waits for its record's commit, on_prepare_committed() frees it
 * later. */
static void prepared_drop(struct prepared *p)
{
    struct heap *heap = p->ending.arena.heap;

    list_remove(&p->link);
    p->coordinator = NULL;
    if (p->waits)
        return;
    ending_drop(&p->ending);
    heap_free(heap, p);
}

static void on_markers_written(struct ending *e)
{
    struct prepared *p = container_of(e, struct prepared, ending);
    struct coordinator *c = p->coordinator;
    struct step_time now = coordinator_now(c);

    transactions_on_markers_written(c->core, e->transactional_id, e->producer_id, e->epoch, now, c->fx);
    prepared_drop(p);
    coordinator_finish_step(c, now);
}

static void on_prepare_committed(struct coordinator_wait *w, enum err err)
{
    struct prepared *p = container_of(w, struct prepared, wait);

    p->waits = false;
    if (!p->coordinator) {
        prepared_drop(p);
    } else if (err ==
               E_COORDINATOR_NOT_AVAILABLE) { /* the wait has timed out, but the record may still commit */
        p->waits = true;
        coordinator_wait(p->coordinator, &p->wait);
    } else if (!err) {
        struct transaction_shared *shared = p->coordinator->shared;

        ending_begin(shared->markers, &p->ending);
    }
}

/* The core has appended a PrepareCommit or PrepareAbort record. The markers follow when that record has
 * committed. */
static void start_ending(struct coordinator *c, const void *task)
{
    struct transaction_shared *shared = c->shared;
    struct prepared *p = heap_alloc(c->owner->node->heap, sizeof(*p));

    p->coordinator = c;
    list_add(&shared->prepared, &p->link);
    ending_init(&p->ending, c->owner->node->heap, task, c->leader_epoch);
    p->began_ns = loop_now(c->owner->loop);
    shared->n_commits += p->ending.commit;
    p->wait.done = on_prepare_committed;
    p->waits = true;
    coordinator_wait(c, &p->wait);
}

static void cancel_endings(struct coordinator *c)
{
    struct transaction_shared *shared = c->shared;

    list_each_safe (it, &shared->prepared) {
        struct prepared *p = container_of(it, struct prepared, link);

        if (p->coordinator == c)
            prepared_drop(p);
    }
}

/* ---- commit_hold.h ---- */

/* Returns true if the call is a commit that must wait, because the backup is choosing a restore point. */
static bool defer_commit(struct coordinator *c, struct coordinator_call *call)
{
    struct transaction_shared *shared = c->shared;

    if (!shared->holds_commits || call->request.api != API_EndTxn ||
        !((const struct EndTxnRequest *)call->request.in)->committed)
        return false;
    list_add(&shared->held, &call->request.link);
    return true;
}

static void decide_held_commit(struct shard_turn *turn)
{
    coordinator_call_decide(container_of(turn, struct coordinator_call, next_step));
}

void commits_hold(struct serving_loop *owner, bool is_on)
{
    struct transaction_shared *shared = coordinators_shared(owner, &transaction_coordinator);
    struct coordinator_call *call;

    shared->holds_commits = is_on;
    while (!is_on && (call = list_first(&shared->held, struct coordinator_call, request.link))) {
        list_remove(&call->request.link);
        shard_await_turn(call->shard, &call->next_step, decide_held_commit);
    }
}

struct commits commits_describe(struct serving_loop *owner, partition_test is_skipped, const void *arg)
{
    struct transaction_shared *shared = coordinators_shared(owner, &transaction_coordinator);

    list_each (it, &shared->prepared) {
        const struct prepared *p = container_of(it, struct prepared, link);

        if (p->ending.commit && !ending_waits_only_for(&p->ending, is_skipped, arg))
            return (struct commits){shared->n_commits, p->ending.transactional_id, p->began_ns};
    }
    return (struct commits){.n_begun = shared->n_commits};
}

/* ---- settings and the image ---- */

static struct transaction_config read_transaction_config(const struct serving_loop *owner)
{
    const struct config *c = owner->config;

    return (struct transaction_config){
        .max_timeout_ms = (int32_t)config_int(c, C_transaction_max_timeout_ms),
        .expiration_ms = config_int(c, C_transactional_id_expiration_ms),
        .wait_ms = (int32_t)config_int(c, C_add_partitions_to_txn_retry_backoff_max_ms),
        .version = image_feature(owner->image, FEATURE_TRANSACTION),
        .accounts = owner->node->accounts,
        .new_id_max_bytes = (size_t)config_int(c, C_max_new_id_bytes),
        .request_max = (size_t)net_memory(owner->node->net_shared).request_max,
        .memory_max = state_memory_max(owner->node->io, STATE_TRANSACTIONS),
        .two_phase_commit = config_bool(c, C_transaction_two_phase_commit_enable)};
}

static void on_new_image(void *arg, const struct published *old, const struct published *now)
{
    struct transaction_shared *shared = arg;
    struct transaction_config config = read_transaction_config(shared->owner);

    coordinators_each(c, shared->owner, &transaction_coordinator) transactions_configure(c->core, &config);
    marker_sender_on_new_image(shared->markers);
}

/* Returns true if the coordinator's image has each partition for which a leader asks, under the same topic id.
 * A leader that runs Kafka or weir 0.4.0 sends no topic ids, so its topics aren't checked. */
static bool has_leaders_partitions(const struct image *image,
                                   const struct AddPartitionsToTxnRequest_AddPartitionsToTxnTransaction *in)
{
    each (asked, in->topics) {
        if (uuid_is_zero(asked->topic_id))
            continue;
        const struct image_topic *topic = image_topic_by_name(image, asked->name);

        if (!topic || !uuid_eq(topic->id, asked->topic_id))
            return false;
        each_value (index, asked->partitions)
            if (!image_partition(topic, index))
                return false;
    }
    return true;
}

/* Returns true if the call was refused or put off here, so that the core must not decide the call now. A leader
 * is refused while this loop's image lacks the leader's topic, because the markers would miss that topic
 * (README.md, "Topics that are deleted or created again"). The producer then retries. */
static bool intercept_call(struct coordinator *c, struct coordinator_call *call)
{
    if (call->request.api == API_AddPartitionsToTxn &&
        !has_leaders_partitions(c->owner->image, call->request.in)) {
        coordinator_call_return(call, E_COORDINATOR_LOAD_IN_PROGRESS);
        return true;
    }
    return defer_commit(c, call);
}

/* ---- the coordinator kind ---- */

static void *open_transactions(struct coordinator *c, uint64_t seed)
{
    struct transaction_config config = read_transaction_config(c->owner);

    return transactions_new(c->owner->node->state_memory.transactions, seed, &config);
}

static void *shared_new(struct serving_loop *owner)
{
    struct transaction_shared *shared = heap_alloc(owner->node->heap, sizeof(*shared));

    shared->owner = owner;
    shared->markers = marker_sender_new(owner, on_markers_written);
    list_init(&shared->prepared);
    list_init(&shared->held);
    return shared;
}

static void stop_marker_sender(void *arg, struct msg *call)
{
    struct transaction_shared *shared = arg;

    marker_sender_stop(shared->markers, call);
}

static void shared_drop(void *arg)
{
    struct transaction_shared *shared = arg;

    marker_sender_drop(shared->markers);
    heap_free(shared->owner->node->heap, shared);
}

const struct coordinator_kind transaction_coordinator = {
    .topic = "__transaction_state",
    .load_buffer_size = C_transaction_state_log_load_buffer_size,
    .commit_timeout = C_request_timeout_ms,
    .memory = STATE_TRANSACTIONS,

    .open = open_transactions,
    .replay = transactions_replay,
    .loaded = transactions_loaded,
    .request = transactions_request,
    .due = transactions_due,
    .tick = transactions_tick,
    .appended = transactions_appended,
    .refuse = transaction_refuse,
    .close = transactions_close,

    .shared_new = shared_new,
    .adopted = on_new_image,
    .defer = intercept_call,
    .start_task = start_ending,
    .cancel_tasks = cancel_endings,
    .stop = stop_marker_sender,
    .shared_drop = shared_drop,
};
