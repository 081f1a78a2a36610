/* The shell around in_flight.h: one partition that this broker leads, as one share group sees it. It loads
 * the state from the share coordinator, stores the changes there, and offers records to the fetches that
 * wait.
 *
 * Every event ends in share_partition_advance(), which decides the next step from the present state alone.
 * Nothing is ever rolled back: if a call to the coordinator fails, or the leader epoch changes, the share
 * partition is unloaded, and the next request loads it again. */
#include "broker/data/replica/repair/repair.h"
#include "broker/data/replica/restoring.h"
#include "broker/services/share/leader/shares_internal.h"

enum {
    IDLE_MS = 300000,   /* a share partition that nobody uses for this long is unloaded */
    COMPARE_MS = 60000, /* while fetched from, it compares its state with the coordinator's this often */
    FEW_RANGES = 16     /* with more ranges than this, it gets no new records while memory is short */
};

static struct slice key_bytes(const struct share_partition_key *key)
{
    return slice_of(key, offsetof(struct share_partition_key, id) + sizeof(key->id));
}

/* Finds the partition, if this broker still leads it in the same epoch. */
static enum err find_led_partition(const struct share_partition *sp, struct partition **p)
{
    const enum err err = partition_find_open(sp->all->owner->partitions, &sp->key.id, p);

    if (err)
        return err;
    return partition_epoch_check(*p, sp->leader_epoch) ? E_NOT_LEADER_OR_FOLLOWER : E_OK;
}

/* ---- jobs ---- */

/* A "job" is a read of the log that can't finish at once, such as one that needs the disk. The job keeps a
 * reference to the share partition until end_job(). */
static void begin_job(struct share_partition *sp)
{
    sp->refs++;
}

static void end_job(struct record_reader *reader)
{
    struct share_partition *sp = container_of(reader, struct share_partition, reader);
    enum err err = reader->err;
    struct partition *p;

    if (sp->phase != SHARE_UNLOADED) {
        if (!err)
            err = find_led_partition(sp, &p); /* the leadership may have ended during the job */
        if (err)
            share_partition_unload(sp, err);
    }
    share_partition_advance(sp);
    share_partition_unref(sp);
}

/* Returns true if the log can be read now. Otherwise a job is under way. */
static bool prepare_log(struct share_partition *sp)
{
    if (!records_are_pending(&sp->reader) && records_await_partition(&sp->reader, &sp->key.id) == E_PENDING)
        begin_job(sp);
    return !records_are_pending(&sp->reader);
}

/* ---- exchanges with the coordinator ---- */

static bool must_write(const struct share_partition *sp)
{
    return sp->in_flight.has_changes || sp->phase == SHARE_STARTING || sp->phase == SHARE_TRUNCATING;
}

static void on_call_done(struct share_state_call *c);

/* Starts one call to the share coordinator. A write carries the start offset, and all delivery states that
 * have changed since the last write. */
static void call_coordinator(struct share_partition *sp, enum share_state_call_type type)
{
    struct share_state_call *c = &sp->call;

    *c = (struct share_state_call){.type = type,
                                   .user = sp->key.group->client.user,
                                   .group_id = sp->key.group->id,
                                   .topic_id = sp->key.id.topic_id,
                                   .partition = sp->key.id.index,
                                   .leader_epoch = sp->leader_epoch,
                                   .state_epoch = sp->state_epoch,
                                   .start_offset = sp->stored_start,
                                   .done = on_call_done};
    if (type == SHARE_STATE_WRITE) {
        sp->write = in_flight_begin_write(&sp->in_flight);
        if (sp->phase == SHARE_TRUNCATING)
            *vector_add(sp->heap, &sp->write) = share_batch_truncation(sp->in_flight.end);
        sp->stored_start = sp->in_flight.start;
        c->only_to_weir = sp->phase == SHARE_TRUNCATING;
        c->start_offset = sp->stored_start;
        c->delivery_complete_count = sp->write.n_finished;
        c->batches = sp->write.v;
        c->batches_n = sp->write.n;
    }
    share_state_call_start(sp->all->owner, c);
}

/* Begins an exchange with the coordinator if none is running, and if there is something to compare or to
 * store, or a request needs proof that this broker still leads. An exchange that begins with a read goes on
 * with a write, if there are changes by then. */
static void begin_exchange_if_due(struct share_partition *sp)
{
    const bool is_running = sp->exchanges_begun > sp->exchanges_ended;
    const bool is_due = sp->must_compare || must_write(sp) || !list_empty(&sp->awaiting_exchange);

    if (is_running || !is_due)
        return;
    sp->exchanges_begun++;
    call_coordinator(sp, must_write(sp) && !sp->must_compare ? SHARE_STATE_WRITE : SHARE_STATE_READ);
    sp->must_compare = false;
}

/* Lets all that waited for this exchange go on: the requests that arrived before it began, and the dead
 * letters of the records that are now stored as ARCHIVING. */
static void end_exchange(struct share_partition *sp)
{
    sp->exchanges_ended++;
    sp->exchange_ended_ms = shares_now_ms(sp->all);
    if (in_flight_next_dead_letters(&sp->in_flight, NULL))
        dead_letters_wake(&sp->letters);
    list_each_safe (it, &sp->awaiting_exchange) {
        struct share_ticket *t = container_of(it, struct share_ticket, in_exchange);

        if (t->exchange <= sp->exchanges_ended)
            share_ticket_exchange_ended(t);
    }
}

/* Loads the state that the coordinator has returned, and chooses the next phase. A state without a start
 * offset needs share.auto.offset.reset. A state that reaches beyond the log's end must be truncated first. */
static enum err load_state(struct share_partition *sp, const struct share_state_call *c)
{
    struct partition *p;
    enum err err = find_led_partition(sp, &p);
    int64_t stored_end = c->batches_n > 0 ? c->batches[c->batches_n - 1].last_offset + 1 : c->start_offset;

    if (err)
        return err;
    sp->state_epoch = c->state_epoch;
    sp->stored_start = c->start_offset;
    if (c->start_offset < 0) {
        sp->phase = SHARE_RESETTING;
        return E_OK;
    }
    sp->phase = stored_end > partition_end(p) ? SHARE_TRUNCATING : SHARE_ACTIVE;
    in_flight_load(&sp->in_flight, c->start_offset, c->batches, c->batches_n, partition_end(p));
    if (sp->in_flight.ranges.n > FEW_RANGES && !shares_may_grow(sp->all, sp->user, false, sp->key.group->id))
        return E_NOMEM;
    return E_OK;
}

/* Applies the result of a successful call. After loading, a read only checks that nobody has reset the stored
 * state. An initialization has made the coordinator forget all batches, so they must be written again. */
static enum err apply_response(struct share_partition *sp, const struct share_state_call *c)
{
    if (sp->phase == SHARE_LOADING)
        return load_state(sp, c);
    /* A group that was deleted and created again may have the same state epoch, so the start offset is
     * compared too. */
    if (c->type == SHARE_STATE_READ) {
        const bool is_same_state = c->state_epoch == sp->state_epoch && c->start_offset == sp->stored_start;
        return is_same_state ? E_OK : E_FENCED_STATE_EPOCH;
    }
    vector_drop(sp->heap, &sp->write);
    in_flight_end_write(&sp->in_flight);
    if (c->type == SHARE_STATE_INITIALIZE)
        in_flight_write_again(&sp->in_flight);
    sp->phase = SHARE_ACTIVE;
    return E_OK;
}

/* Goes on with the exchange, or ends it. After an error the share partition is unloaded, because it is
 * unknown what the coordinator has stored. */
static void on_call_done(struct share_state_call *c)
{
    struct share_partition *sp = container_of(c, struct share_partition, call);
    enum err err = c->err;

    if (!err)
        err = apply_response(sp, c);
    if (err == E_UNSUPPORTED_VERSION && c->only_to_weir) {
        /* Kafka can't truncate a state, so the leader initializes it and then writes what remains. */
        call_coordinator(sp, SHARE_STATE_INITIALIZE);
    } else if (err == E_INVALID_REQUEST && sp->phase == SHARE_LOADING) {
        /* The group was never assigned this partition, so it has no state. Kafka returns the same error. */
        share_partition_unload(sp, E_UNKNOWN_SERVER_ERROR);
    } else if (err) {
        share_partition_unload(sp, E_NOT_LEADER_OR_FOLLOWER); /* clients try again after this one */
    } else if (c->type != SHARE_STATE_WRITE && must_write(sp)) {
        call_coordinator(sp, SHARE_STATE_WRITE);
    } else {
        end_exchange(sp);
        share_partition_advance(sp);
    }
}

/* ---- share.auto.offset.reset ---- */

/* Chooses where a group without a start offset begins, by share.auto.offset.reset. If that has to wait for a
 * job, for the high watermark or for the log's start to be confirmed, the share partition stays in
 * SHARE_RESETTING, and a later call tries again. */
static enum err choose_start_offset(struct share_partition *sp, struct partition *p)
{
    struct offset_reset reset = sp->key.group->settings.reset;
    struct log_at at = {.offset = reset.to == RESET_TO_EARLIEST ? partition_start(p) : -1};
    const bool needs_high_watermark = at.offset < 0;

    if (partition_start_is_unconfirmed(p))
        return E_OK;
    if (needs_high_watermark && !replication_hw_known(partition_replication(p)))
        return E_OK;
    if (reset.to == RESET_BY_DURATION) {
        int64_t since = io_wall_ms(sp->all->owner->node->io) - reset.ago_ms;
        enum err err = records_search(&sp->reader, p, max(since, 0), partition_hw(p), &at);

        if (err == E_PENDING) {
            begin_job(sp);
            return E_OK;
        }
        if (err)
            return err;
    }
    in_flight_load(&sp->in_flight, at.offset < 0 ? partition_hw(p) : at.offset, NULL, 0, INT64_MAX);
    sp->phase = SHARE_STARTING;
    return E_OK;
}

/* ---- offering records ---- */

/* Returns the offset before which records may be acquired now, or 0 if none may be. */
static int64_t readable_end(const struct share_partition *sp, const struct partition *p)
{
    const struct in_flight *f = &sp->in_flight;
    int64_t end = sp->key.group->settings.reads_committed ? partition_last_stable(p) : partition_hw(p);

    if (sp->phase != SHARE_ACTIVE || partition_awaits_first_flush(p))
        return 0;
    /* A read archives the records before the log's start for good, so that start must be confirmed. */
    if (f->start < partition_start(p) && partition_start_is_unconfirmed(p))
        return 0;
    /* New records add ranges. While memory is short, a share partition with many ranges only redelivers. */
    const bool needs_memory = f->end < end && f->ranges.n > FEW_RANGES;
    if (needs_memory && !shares_may_grow(sp->all, sp->user, false, sp->key.group->id))
        return f->end;
    return end;
}

static bool has_records(const struct share_partition *sp, const struct partition *p)
{
    return in_flight_next_available(&sp->in_flight, 0) < readable_end(sp, p);
}

void share_partition_requeue(struct share_partition *sp)
{
    /* Two moves, so that the fetches of `passed`, which have waited longest, come first. */
    list_take(&sp->passed, &sp->queue);
    list_take(&sp->queue, &sp->passed);
}

static void on_partition_changed(struct msg *call)
{
    struct share_partition *sp = container_of(call, struct share_partition, changed);

    watch_remove(&sp->watch);
    share_partition_requeue(sp);
    share_partition_advance(sp);
    share_partition_unref(sp);
}

/* Arranges that on_partition_changed() runs when the partition has news for consumers. That is done only
 * while a fetch waits, so that an idle share partition costs producers nothing. */
static void watch_partition(struct share_partition *sp, struct partition *p)
{
    const bool has_waiting_fetches = !list_empty(&sp->queue) || !list_empty(&sp->passed);

    if (watch_is_in_use(&sp->watch) || !has_waiting_fetches)
        return;
    sp->refs++;
    watcher_add(&sp->watcher, &sp->watch, p, WATCH_CONSUMER);
    watcher_wait(&sp->watcher, call_begin(sp->all->owner->loop, &sp->changed, on_partition_changed));
}

void share_partition_advance(struct share_partition *sp)
{
    struct partition *p;

    if (sp->phase == SHARE_UNLOADED)
        return;
    if (sp->phase != SHARE_ACTIVE && !prepare_log(sp))
        return; /* end_job() calls this function again */
    enum err err = find_led_partition(sp, &p);
    if (!err && sp->phase == SHARE_RESETTING)
        err = choose_start_offset(sp, p);
    if (err) {
        share_partition_unload(sp, err);
        return;
    }
    sp->leader_epoch = partition_replication(p)->leader_epoch;
    begin_exchange_if_due(sp);
    watch_partition(sp, p);
    if (!list_empty(&sp->queue) && has_records(sp, p) && prepare_log(sp))
        share_ticket_wake(list_first(&sp->queue, struct share_ticket, in_queue));
}

/* Acquires records for the fetch `t`. A fetch that gets records, or fails, leaves the queue. One that finds
 * too few moves to `passed`, so that the next fetch gets its turn. One that waits for a job, or has no budget
 * left, keeps its place. */
void share_partition_acquire(struct share_partition *sp, struct share_ticket *t, struct share_budget *budget)
{
    struct share_read read = {.in_flight = &sp->in_flight,
                              .reader = &sp->reader,
                              .reads_committed = sp->key.group->settings.reads_committed,
                              .budget = budget,
                              .out = &t->records};
    struct partition *p;

    if (find_led_partition(sp, &p) || !has_records(sp, p) || !prepare_log(sp))
        return;
    read.partition = p;
    read.up_to = readable_end(sp, p);
    const enum err err = share_read(&read);
    if (err == E_PENDING)
        begin_job(sp);
    if (t->records.pieces.n > 0) {
        list_remove(&t->in_queue);
    } else if (err && err != E_PENDING) {
        share_ticket_fail_fetch(t, partition_error_for_consumer(p, err));
    } else if (!err && share_budget_is_left(budget)) {
        list_remove(&t->in_queue);
        list_add(&sp->passed, &t->in_queue);
    }
}

/* Runs after each attempt to write dead letters. Archived records may make room for new ones. Letters that
 * wait keep the share partition loaded without any fetch, so it must compare its state from here, to notice
 * if its group is deleted. */
static void on_letters_attempted(struct dead_letter_source *letters)
{
    struct share_partition *sp = container_of(letters, struct share_partition, letters);

    sp->must_compare |= shares_now_ms(sp->all) - sp->exchange_ended_ms >= COMPARE_MS;
    share_partition_requeue(sp);
    share_partition_advance(sp);
}

/* ---- locks ---- */

static void set_timer(struct share_partition *sp, int64_t due_ms)
{
    sp->timer_ms = due_ms;
    timer_set(sp->all->owner->loop, &sp->timer, due_ms * NS_PER_MS);
}

/* Returns true if the share partition can be unloaded without loss: nobody has used it for IDLE_MS, and it
 * has no request, nothing to store, no lock and no waiting dead letter. */
static bool is_idle(const struct share_partition *sp)
{
    const int own_refs = 1 + watch_is_in_use(&sp->watch); /* that of the map, and that of the watch */

    if (shares_now_ms(sp->all) - sp->used_ms < IDLE_MS || sp->refs != own_refs)
        return false;
    if (sp->exchanges_begun != sp->exchanges_ended || must_write(sp))
        return false;
    return in_flight_count(&sp->in_flight, DELIVERY_ACQUIRED) == 0 &&
           !in_flight_next_dead_letters(&sp->in_flight, NULL);
}

/* Releases the records whose locks have expired, or unloads an idle share partition. */
static void on_timer(struct timer *timer)
{
    struct share_partition *sp = container_of(timer, struct share_partition, timer);
    const int64_t now_ms = shares_now_ms(sp->all);

    group_settings_refresh(sp->all, sp->key.group);
    const int64_t next_ms = in_flight_expire(&sp->in_flight, now_ms);
    if (is_idle(sp)) {
        share_partition_unload(sp, E_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    set_timer(sp, min(next_ms, now_ms + COMPARE_MS));
    share_partition_requeue(sp);
    share_partition_advance(sp);
}

bool share_partition_deliver(struct share_partition *sp, struct share_ticket *t)
{
    const int64_t now_ms = shares_now_ms(sp->all);
    const int64_t ends_ms = now_ms + sp->in_flight.rules->lock_ms;

    if (ends_ms < sp->timer_ms)
        set_timer(sp, ends_ms);
    t->locks_end = ends_ms * NS_PER_MS;
    return in_flight_deliver(&sp->in_flight, &t->records.acquisition, now_ms);
}

void share_partitions_release(struct shares *all, struct slice group_id, uint64_t holder,
                              const struct partition_id *ids, int n)
{
    struct group_settings *g = group_settings_open(all, group_id);

    for (int i = 0; i < n; i++) {
        struct share_partition *sp =
            map_get(&all->partitions, key_bytes(&(struct share_partition_key){g, ids[i]}));

        if (!sp)
            continue;
        in_flight_release_all(&sp->in_flight, holder);
        share_partition_requeue(sp);
        /* A fetch of the ended session that still waits must not take the records again. */
        list_each_safe (it, &sp->queue)
            if (container_of(it, struct share_ticket, in_queue)->operation->terms.holder == holder)
                list_remove(it);
        share_partition_advance(sp);
    }
    group_settings_close(all, g);
}

/* ---- beginning and end ---- */

static struct share_partition *share_partition_new(struct shares *all, const struct share_partition_key *key,
                                                   struct account *user)
{
    struct heap *heap = shares_heap_new(all, user);
    struct share_partition *sp = heap_alloc(heap, sizeof(*sp));

    *sp = (struct share_partition){
        .key = *key,
        .all = all,
        .user = user,
        .heap = heap,
        .refs = 1,
        .leader_epoch = -1,
        .must_compare = true,
        .exchange_ended_ms = shares_now_ms(all),
        .timer.fire = on_timer,
        .letters = {.group_id = key->group->id,
                    .client = &key->group->client,
                    .id = key->id,
                    .in_flight = &sp->in_flight,
                    .attempted = on_letters_attempted},
        .reader = {.owner = all->owner, .user = key->group->client.user, .resume = end_job}};
    key->group->refs++;
    in_flight_init(&sp->in_flight, heap, &key->group->settings.rules);
    list_init(&sp->timer.link);
    list_init(&sp->queue);
    list_init(&sp->passed);
    list_init(&sp->awaiting_exchange);
    watcher_init(&sp->watcher);
    dead_letters_attach(all->dead_letters, &sp->letters);
    set_timer(sp, shares_now_ms(all) + COMPARE_MS);
    map_put(&all->partitions, key_bytes(&sp->key), sp);
    shares_hold(all);
    return sp;
}

struct share_partition *share_partition_open(struct shares *all, struct group_settings *g,
                                             const struct partition_id *id, struct account *user)
{
    const struct share_partition_key key = {g, *id};
    struct share_partition *sp = map_get(&all->partitions, key_bytes(&key));
    struct partition *p;

    /* State from an earlier leader epoch is stale, because another leader may have changed it meanwhile. */
    if (sp && sp->leader_epoch >= 0 && find_led_partition(sp, &p)) {
        share_partition_unload(sp, E_NOT_LEADER_OR_FOLLOWER);
        sp = NULL;
    }
    if (!sp && !shares_may_grow(all, user, false, g->id))
        return NULL;
    if (!sp)
        sp = share_partition_new(all, &key, user);
    sp->refs++;
    sp->used_ms = shares_now_ms(all);
    sp->must_compare |= sp->used_ms - sp->exchange_ended_ms >= COMPARE_MS;
    return sp;
}

void share_partition_unload(struct share_partition *sp, enum err why)
{
    ASSERT(sp->phase != SHARE_UNLOADED);
    sp->phase = SHARE_UNLOADED;
    sp->err = why;
    map_remove(&sp->all->partitions, key_bytes(&sp->key));
    timer_stop(&sp->timer);
    share_state_call_cancel(&sp->call);
    dead_letters_detach(&sp->letters);
    /* Drop the watch's reference, unless on_partition_changed() is on its way, and will drop it. */
    if (watch_is_in_use(&sp->watch) && !watcher_take_changed(&sp->watcher))
        sp->refs--;
    watcher_clear(&sp->watcher);
    share_partition_requeue(sp);
    list_each_safe (it, &sp->queue)
        share_ticket_fail_fetch(container_of(it, struct share_ticket, in_queue), why);
    list_each_safe (it, &sp->awaiting_exchange)
        share_ticket_exchange_ended(container_of(it, struct share_ticket, in_exchange));
    share_partition_unref(sp);
}

void share_partition_unref(struct share_partition *sp)
{
    struct shares *all = sp->all;
    struct account *user = sp->user;
    struct heap *heap = sp->heap;

    if (--sp->refs > 0)
        return;
    vector_drop(heap, &sp->write);
    in_flight_drop(&sp->in_flight);
    group_settings_close(all, sp->key.group);
    heap_free(heap, sp);
    shares_heap_drop(heap, user);
    shares_release(all);
}
