#include "broker/data/replica/scatter.h"
#include "base/call.h"
#include "base/check.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/storage/write_back.h"

enum {
    STEP_NS = 2 * NS_PER_MS, /* after this long, a shard lets the loop's other work run */
    MANY_ITEMS = 256,     /* a shard with this many items doesn't overtake the shards that wait for a step */
    ITEMS_PER_CLOCK = 64, /* items that are found ready between two looks at the clock */
    WAITS_MAX = 64        /* partitions that the pool prepares for one shard at a time */
};

struct scatter *scatter_new(struct request *r, void (*visit)(struct shard *, struct scatter_item *),
                            void (*finish)(struct shard *), void (*done)(struct scatter *))
{
    struct scatter *s = arena_alloc(&r->arena, sizeof(*s));

    s->request = r;
    /* A request without a connection is its own sender, and so isn't ordered with other requests. */
    s->sender = r->conn ? (const void *)r->conn : r;
    s->visit = visit;
    s->finish = finish;
    s->done = done;
    return s;
}

static struct shard *shard_new(struct scatter *s, struct serving_loop *owner)
{
    struct arena *a = &s->request->arena;
    struct shard *shard = arena_alloc(a, sizeof(*shard));

    shard->scatter = s;
    shard->owner = owner;
    shard->state = s->shard_state_bytes ? arena_alloc(a, s->shard_state_bytes) : NULL;
    list_init(&shard->link);
    arena_init(&shard->arena, a->heap, SIZE_MAX);
    shard->arena.allowance = a->allowance;
    shard->next = s->shards;
    s->shards = shard;
    s->n_shards++;
    return shard;
}

/* Most requests go to one loop, so the table `by_loop` is created only for a second shard. */
struct shard *scatter_shard(struct scatter *s, struct serving_loop *owner)
{
    if (!s->shards)
        return shard_new(s, owner);
    if (s->shards->owner == owner)
        return s->shards;
    if (!s->by_loop) {
        s->by_loop = arena_array(&s->request->arena, struct shard *, owner->node->serving->n);
        s->by_loop[s->shards->owner->index] = s->shards;
    }
    if (!s->by_loop[owner->index])
        s->by_loop[owner->index] = shard_new(s, owner);
    return s->by_loop[owner->index];
}

void scatter_set_destination(const struct request *r, struct scatter_item *item,
                             const struct image_topic *topic)
{
    item->id.topic_id = topic->id;
    item->owner = partition_loop(r->net->node, topic->name, item->id.index);
}

void shard_add(struct shard *shard, struct scatter_item *item)
{
    item->next = NULL;
    if (shard->last)
        shard->last->next = item;
    else
        shard->first = item;
    shard->last = item;
    shard->n_items++;
}

void scatter_add(struct scatter *s, struct scatter_item *item)
{
    ASSERT(s->pending == 0);
    shard_add(scatter_shard(s, item->owner), item);
}

/* ---- step 1, on the request's loop: send the shards ---- */

static bool is_out_of_memory(const struct scatter *s)
{
    return !s->must_finish && allowance_exceeded(s->request->arena.allowance);
}

static void on_shard_arrived(struct msg *call);
static void on_wait_ended(struct msg *call);
static void prepare_shard_items(struct shard *shard);
static void process_shard_items(struct msg *call);
static bool await_item(struct shard *shard, const struct scatter_item *item);
static bool must_hold_append(const struct shard *shard);
static void hold_append(struct shard *shard);
static void release_held_shards(struct msg *call);
static void run_next_step(struct msg *msg);
static void await_next_step(struct shard *shard);
static void on_shard_returned(struct msg *call);
static void end_empty_scatter(struct msg *msg);
static void scatter_end(struct scatter *s);

void scatter_send(struct scatter *s)
{
    ASSERT(s->pending == 0);
    if (!s->shards || is_out_of_memory(s)) {
        loop_post(s->request->net->loop, &s->empty, end_empty_scatter);
        return;
    }
    s->pending = s->n_shards;
    request_enter_phase(s->request, TIME_QUEUE);
    scatter_each_shard (shard, s) {
        shard->stopwatch = s->request->stopwatch;
        loop_call(s->request->net->loop, shard->owner->loop, &shard->call, on_shard_arrived,
                  on_shard_returned);
    }
}

void scatter_send_to_all(struct scatter *s)
{
    const struct serving_loops *all = s->request->net->node->serving;

    each_value (owner, *all)
        (void)scatter_shard(s, owner);
    scatter_send(s);
}

/* ---- the order of a connection's shards ---- */

/* A shard can outlive its connection, whose memory may then go to a new connection. So the times of
 * connecting must be equal too. */
static bool have_same_connection(const struct scatter *a, const struct scatter *b)
{
    return a->sender == b->sender && a->request->connected_at == b->request->connected_at;
}

/* Returns the oldest unfinished shard on this loop that has come on the same connection as `s`, or NULL. The
 * connection's later shards must wait behind that shard. */
static struct shard *find_long_shard(struct serving_loop *owner, const struct scatter *s)
{
    list_each (it, &owner->long_shards)
        if (have_same_connection(container_of(it, struct shard, link)->scatter, s))
            return container_of(it, struct shard, link);
    return NULL;
}

/* Notes that the shard can't finish in this callback, so that later shards of its connection wait for it. */
static void join_long_shards(struct shard *shard)
{
    if (list_empty(&shard->link))
        list_add(&shard->owner->long_shards, &shard->link);
}

/* Starts the next shard of the same connection, which has waited behind this finished shard. */
static void leave_long_shards(struct shard *shard)
{
    list_remove(&shard->link);

    struct shard *behind = find_long_shard(shard->owner, shard->scatter);

    if (behind && behind->n_waits == 0) /* otherwise the end of its last wait starts it */
        loop_post(shard->owner->loop, &behind->call, process_shard_items);
}

/* ---- step 2, on the shard's owner: prepare the partitions ---- */

static void on_shard_arrived(struct msg *call)
{
    struct shard *shard = container_of(call, struct shard, call);

    stopwatch_enter(&shard->stopwatch, TIME_LOCAL, loop_now(shard->owner->loop));
    shard->current = shard->first;
    shard->unprepared = shard->scatter->uses_no_logs ? NULL : shard->first;
    shard->awaited_again = NULL;
    shard->holds = 1;
    prepare_shard_items(shard);
}

/* One thing that a shard waits for before its items are processed, such as the load of a partition. */
struct shard_wait {
    struct msg call;
    struct shard *shard;
};

/* Returns a call that continues the shard when it is completed. */
static struct msg *wait_new(struct shard *shard)
{
    struct shard_wait *w = heap_alloc(shard->owner->node->heap, sizeof(*w));

    w->shard = shard;
    shard->n_waits++;
    return call_begin(shard->owner->loop, &w->call, on_wait_ended);
}

static void on_wait_ended(struct msg *call)
{
    struct shard_wait *w = container_of(call, struct shard_wait, call);
    struct shard *shard = w->shard;

    heap_free(shard->owner->node->heap, w);
    shard->n_waits--;
    prepare_shard_items(shard);
}

/* Has the pool prepare the shard's partitions, WAITS_MAX at a time, and processes the items once all are
 * ready. The end of each wait calls this function again. It runs even while the shard is queued behind
 * another shard, so that the pool works for both at once. */
static void prepare_shard_items(struct shard *shard)
{
    struct partitions *ps = shard->owner->partitions;
    const enum partition_use use = shard->scatter->use;

    for (int n = 1; shard->n_waits < WAITS_MAX && shard->unprepared; n++) {
        const struct scatter_item *item = shard->unprepared;

        shard->unprepared = item->next;
        if (!partition_is_ready(ps, &item->id, use))
            partition_prepare(ps, &item->id, use, wait_new(shard));
        if (n % ITEMS_PER_CLOCK == 0 && loop_spent(shard->owner->loop) > STEP_NS) {
            loop_return(wait_new(shard)); /* continues after the loop's other work */
            break;
        }
    }

    const struct shard *first = find_long_shard(shard->owner, shard->scatter);
    const bool is_behind_another = first && first != shard;

    if (shard->n_waits > 0 || is_behind_another)
        join_long_shards(shard);
    else if (shard->n_items >= MANY_ITEMS && !turns_empty(&ps->scatter.steps))
        await_next_step(shard);
    else
        process_shard_items(&shard->call);
}

/* ---- step 3: visit the items ---- */

/* Visits the shard's remaining items, and then calls the handler's finish(). Returns early if an item has to
 * wait, or after STEP_NS. This function then runs again, and continues with shard->current. */
static void process_shard_items(struct msg *call)
{
    struct shard *shard = container_of(call, struct shard, call);
    const struct scatter *s = shard->scatter;
    /* A single item needs no time limit, which saves most requests a look at the clock. */
    const bool has_several_items = s->visit && shard->current && shard->current->next;
    const int64_t until = has_several_items ? loop_spent(shard->owner->loop) + STEP_NS : 0;

    while (s->visit && shard->current) {
        struct scatter_item *item = shard->current;

        if (await_item(shard, item))
            return;
        shard->current = item->next;
        if (allowance_exceeded(shard->arena.allowance))
            item->err = E_NOMEM;
        else
            s->visit(shard, item);
        if (shard->current && loop_spent(shard->owner->loop) > until) {
            await_next_step(shard);
            return;
        }
    }
    if (!list_empty(&shard->link))
        leave_long_shards(shard);
    s->finish(shard);
}

/* Returns true if the shard has to wait for the item's partition again. While the shard was waiting, a job of
 * the pool may have taken the log. The shard waits only once more for an item, because the preparation may
 * fail each time. */
static bool await_again(struct shard *shard, const struct scatter_item *item)
{
    const struct scatter *s = shard->scatter;
    struct partitions *ps = shard->owner->partitions;

    if (s->uses_no_logs || item == shard->awaited_again || partition_is_ready(ps, &item->id, s->use))
        return false;
    shard->awaited_again = item;
    partition_prepare(ps, &item->id, s->use, wait_new(shard));
    return true;
}

/* Returns true if the shard has to wait until a flush has freed file descriptors. A shard leaves as many
 * descriptors free as it has taken, so that smaller shards go on while it waits. */
static bool await_files(struct shard *shard, const struct scatter_item *item)
{
    struct partitions *ps = shard->owner->partitions;
    const struct partition *p = store_is_flushing(ps->store) ? partition_find_loaded(ps, &item->id) : NULL;

    if (!p || !store_lacks_files(ps->store, p->open, shard->n_appended++))
        return false;
    shard->n_appended = 0;
    shard->awaited_again = NULL;
    join_long_shards(shard);
    store_await_files(ps->store, p->open, wait_new(shard));
    return true;
}

/* Returns true if the shard has to wait because the backup has paused the deletion of records. */
static bool await_removals(struct shard *shard)
{
    if (!store_holds_removals(shard->owner->store))
        return false;
    shard->awaited_again = NULL;
    join_long_shards(shard);
    store_await_removals(shard->owner->store, wait_new(shard));
    return true;
}

/* Returns true if the shard has begun to wait for something that its current item needs. */
static bool await_item(struct shard *shard, const struct scatter_item *item)
{
    const struct scatter *s = shard->scatter;

    if (!list_empty(&shard->link) && await_again(shard, item))
        return true;
    if (s->may_hold_appends && must_hold_append(shard)) {
        hold_append(shard);
        return true;
    }
    if (s->use == FOR_APPENDING && await_files(shard, item))
        return true;
    return s->removes_records && await_removals(shard);
}

/* ---- appends that are held back ---- */

/* Returns true if the log of the shard's current item has too many bytes that aren't on disk yet. */
static bool must_wait_for_disk(const struct shard *shard)
{
    struct partitions *ps = shard->owner->partitions;
    const struct partition *p =
        write_back_holds_any_log(ps->store) ? partition_find_loaded(ps, &shard->current->id) : NULL;

    return p && p->rep.role == ROLE_LEADER &&
           write_back_holds_log(p->open, shard->scatter->request->frame.len);
}

/* Returns true if this broker is about to lead the partition of the shard's current item. A refusal would
 * make the producer back off for much longer than the handover takes. */
static bool must_wait_for_handover(const struct shard *shard)
{
    struct partitions *ps = shard->owner->partitions;
    const struct partition *p =
        handovers_are_waiting(ps) ? partition_find_loaded(ps, &shard->current->id) : NULL;

    return p && handover_holds_producers(p);
}

static bool must_hold_append(const struct shard *shard)
{
    return must_wait_for_disk(shard) || must_wait_for_handover(shard);
}

/* Has release_held_shards() run after `ms`, if any shard is held. */
static void schedule_release(struct partitions *ps, int32_t ms)
{
    struct loop_scatter *all = &ps->scatter;

    if (all->has_next_release || turns_empty(&all->held))
        return;
    all->has_next_release = true;
    write_back_pause(ps->store, ms, call_begin(ps->owner->loop, &all->next_release, release_held_shards));
}

/* Sets the shard aside until release_held_shards() finds that it may append. */
static void hold_append(struct shard *shard)
{
    struct partitions *ps = shard->owner->partitions;

    shard->awaited_again = NULL;
    join_long_shards(shard);
    turns_add(&ps->scatter.held, request_user_hash(shard->scatter->request), &shard->turn.link);
    schedule_release(ps, HOLD_MS);
}

/* Resumes the held shards that may append now, one of each user in turn, for at most STEP_NS. All shards are
 * checked, because they may wait for different disks, and a partition may have a new leader. */
static void release_held_shards(struct msg *call)
{
    struct partitions *ps = container_of(call, struct partitions, scatter.next_release);
    struct list in_turn;
    struct list *link;
    int64_t spent = 0;

    list_init(&in_turn);
    while ((link = turns_take(&ps->scatter.held)))
        list_add(&in_turn, link);
    list_each_safe (it, &in_turn) {
        struct shard *shard = container_of(it, struct shard, turn.link);

        list_remove(it);
        if (spent > STEP_NS || must_hold_append(shard)) {
            hold_append(shard);
            continue;
        }
        const int64_t before = loop_spent(ps->owner->loop);

        process_shard_items(&shard->call);
        spent += loop_spent(ps->owner->loop) - before;
    }
    ps->scatter.has_next_release = false;
    schedule_release(ps, spent > STEP_NS ? 1 : HOLD_MS);
}

/* ---- long work takes turns ---- */

void shard_await_turn(struct shard *shard, struct shard_turn *turn, void (*run)(struct shard_turn *turn))
{
    struct loop_scatter *all = &shard->owner->partitions->scatter;

    *turn = (struct shard_turn){.shard = shard, .run = run};
    shard_enter_phase(shard, TIME_QUEUE);
    if (turns_empty(&all->steps))
        loop_post(shard->owner->loop, &all->next_step, run_next_step);
    turns_add(&all->steps, request_user_hash(shard->scatter->request), &turn->link);
}

/* Runs one queued step. The next step is posted as a new message, so that the loop's other work runs in
 * between. */
static void run_next_step(struct msg *msg)
{
    struct loop_scatter *all = container_of(msg, struct loop_scatter, next_step);
    struct shard_turn *turn = container_of(turns_take(&all->steps), struct shard_turn, link);

    if (!turns_empty(&all->steps))
        loop_post(turn->shard->owner->loop, msg, run_next_step);
    stopwatch_enter(&turn->shard->stopwatch, TIME_LOCAL, loop_now(turn->shard->owner->loop));
    turn->run(turn);
}

static void process_next_items(struct shard_turn *turn)
{
    process_shard_items(&turn->shard->call);
}

static void await_next_step(struct shard *shard)
{
    join_long_shards(shard);
    shard_await_turn(shard, &shard->turn, process_next_items);
}

/* ---- step 4: the handler returns the shard ---- */

void shard_enter_phase(struct shard *shard, enum request_phase phase)
{
    if (shard->stopwatch.phase != phase)
        stopwatch_enter(&shard->stopwatch, phase, loop_clock(shard->owner->loop));
}

void shard_return(struct shard *shard)
{
    shard_enter_phase(shard, TIME_QUEUE);
    loop_return(&shard->call);
}

void shard_hold(struct shard *shard)
{
    shard->holds++;
}

void shard_release(struct shard *shard)
{
    ASSERT(shard->holds > 0);
    if (--shard->holds == 0)
        shard_return(shard);
}

void shard_await_remote(struct shard *shard)
{
    if (shard->holds > 1)
        shard_enter_phase(shard, TIME_REMOTE);
    shard_release(shard);
}

/* ---- step 5, on the request's loop: all shards are back ---- */

static void on_shard_returned(struct msg *call)
{
    const struct shard *shard = container_of(call, struct shard, call);
    struct scatter *s = shard->scatter;

    ASSERT(s->pending > 0);
    if (--s->pending > 0)
        return;
    s->request->stopwatch = shard->stopwatch; /* the slowest shard shows where the request's time has gone */
    stopwatch_enter(&s->request->stopwatch, TIME_LOCAL, loop_now(s->request->net->loop));
    scatter_end(s);
}

static void end_empty_scatter(struct msg *msg)
{
    scatter_end(container_of(msg, struct scatter, empty));
}

/* Gives the shards' memory to the request, and lets the handler continue. That may end the request. */
static void scatter_end(struct scatter *s)
{
    scatter_each_shard (shard, s)
        if (shard->arena.chunks)
            arena_take(&s->request->arena, &shard->arena);
    if (is_out_of_memory(s))
        request_respond(s->request);
    else
        s->done(s);
}
