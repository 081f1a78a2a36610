#include "broker/services/coordinator/coordinator.h"
#include "base/call.h"
#include "base/check.h"
#include "base/time.h"
#include "base/trace.h"
#include "broker/data/replica/records.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/events/events.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/step/java_hash.h"
#include "broker/services/step/owner.h"
#include "config/topic_config.h"
#include "proto/restore_codes.h"

enum {
    STEP_BYTES = 256 << 10, /* bytes of records that one step of loading replays */
    RECORD_MAX = 128 << 20,
    UNVERIFIED_POLL_MS = 100,
    LOAD_RETRY_MS = 1000
};

/* The first KEY_TYPES kinds are in the order of FindCoordinator's key types. */
static const struct coordinator_kind *const kinds[] = {&group_coordinator, &transaction_coordinator,
                                                       &share_coordinator, &registry_coordinator};
enum { KEY_TYPES = 3, KINDS = sizeof(kinds) / sizeof(kinds[0]) };

/* The coordinators of one kind on one serving loop. Their partitions are loaded one at a time, in short
 * steps, so that the loop's other work runs in between. */
struct coordinator_set {
    struct serving_loop *owner;
    const struct coordinator_kind *kind;
    void *shared;
    struct list list;       /* struct coordinator.link */
    struct step_effects fx; /* of the current step */
    struct codec_cache *codecs;
    struct coordinator *loading; /* the coordinator that is being loaded, or NULL */
    struct msg load;
    struct timer retry; /* retries partitions that failed to load */
    struct record_reader reader;
    bool posted; /* `load` or `reader` is under way */
    bool stopped;
    struct msg *stop_call; /* a stop's call, which is returned when `posted` has ended */
    bool registered;       /* the newest image has this process's registration */
    struct bytes chunk;    /* what was read from the log of `loading` */
    struct slice rest;     /* the part of `chunk` that isn't replayed yet */
};

struct coordinators {
    struct serving_loop *owner;
    struct coordinator_set sets[KINDS];
};

/* ---- finding a coordinator ---- */

const struct coordinator_kind *coordinator_kind_by_key_type(int8_t key_type)
{
    return key_type >= 0 && key_type < KEY_TYPES ? kinds[key_type] : NULL;
}

const struct coordinator_kind *coordinator_kind_by_topic(struct slice topic)
{
    for (int i = 0; i < KEY_TYPES; i++)
        if (slice_eq(topic, SLICE(kinds[i]->topic)))
            return kinds[i];
    return NULL;
}

const struct image_partition *coordinator_partition(const struct image *image,
                                                    const struct coordinator_kind *kind, struct slice key)
{
    const struct image_topic *topic = image_topic_by_name(image, SLICE(kind->topic));

    return topic ? image_partition(topic, key_partition(key, (int32_t)topic->partitions.count)) : NULL;
}

static struct coordinator_set *set_for_kind(struct serving_loop *owner, const struct coordinator_kind *kind)
{
    struct coordinator_set *set = owner->coordinators->sets;

    while (set->kind != kind)
        set++;
    return set;
}

static struct coordinator *find_in_set(struct coordinator_set *set, int32_t partition)
{
    list_each (it, &set->list) {
        struct coordinator *c = container_of(it, struct coordinator, link);

        if (c->partition == partition)
            return c;
    }
    return NULL;
}

enum err coordinator_find(struct serving_loop *owner, const struct coordinator_kind *kind, int32_t partition,
                          struct coordinator **out)
{
    *out = find_in_set(set_for_kind(owner, kind), partition);
    if (!*out || !(*out)->core)
        return E_NOT_COORDINATOR;
    return (*out)->phase == COORDINATOR_LOADING ? E_COORDINATOR_LOAD_IN_PROGRESS : E_OK;
}

struct coordinator *coordinators_next(struct serving_loop *owner, const struct coordinator_kind *kind,
                                      struct coordinator *after)
{
    struct list *head = &set_for_kind(owner, kind)->list;

    for (struct list *it = after ? after->link.next : head->next; it != head; it = it->next)
        if (container_of(it, struct coordinator, link)->core)
            return container_of(it, struct coordinator, link);
    return NULL;
}

/* ---- the log ---- */

/* Translates an error of the log into one that a coordinator's clients know how to handle. */
static enum err to_coordinator_error(enum err err)
{
    switch (err) {
    case E_OK:
        return E_OK;
    case E_NOT_ENOUGH_REPLICAS:
    case E_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case E_REQUEST_TIMED_OUT:
    case E_FULL:
        return E_COORDINATOR_NOT_AVAILABLE;
    case E_MESSAGE_TOO_LARGE:
    case E_RECORD_LIST_TOO_LARGE:
        return E_UNKNOWN_SERVER_ERROR;
    case E_INVALID_PRODUCER_EPOCH:
    case E_TRANSACTION_COORDINATOR_FENCED:
        return err;
    default:
        return E_NOT_COORDINATOR;
    }
}

/* Returns true if no other broker can have written to the log since the coordinator began. This broker must
 * lead in `leader_epoch`. Each leader has an epoch of its own, so nobody else has led between two consecutive
 * epochs. The epoch rises by one, for example, when a replica is removed. */
static bool has_led_without_a_break(const struct coordinator *c, int32_t leader_epoch)
{
    return leader_epoch == c->leader_epoch ||
           (c->phase == COORDINATOR_ACTIVE && leader_epoch - 1 == c->leader_epoch);
}

/* Finds the coordinator's partition. Fails unless this broker has led the partition ever since the
 * coordinator began. */
static enum err find_led_partition(struct coordinator *c, struct partition **p)
{
    const enum err err =
        partition_find(c->owner->partitions, &(struct partition_id){c->topic_id, c->partition}, p);

    if (err)
        return err;
    return has_led_without_a_break(c, partition_replication(*p)->leader_epoch) ? E_OK
                                                                               : E_NOT_LEADER_OR_FOLLOWER;
}

static enum err batch_append(struct coordinator *c, struct partition *p, struct slice batch,
                             int8_t transaction_version)
{
    struct partitions *ps = c->owner->partitions;
    struct log_append a = {.bytes = batch,
                           .origin = LOG_FROM_COORDINATOR,
                           .now_ms = io_wall_ms(c->owner->node->io),
                           .transaction_version = transaction_version};

    if (!replication_enough(partition_replication(p)))
        return E_NOT_ENOUGH_REPLICAS;
    const enum err err = partition_append(ps, p, &a);

    if (err)
        return err;
    c->end = a.last_offset + 1;
    return E_OK;
}

/* For a coordinator, max.message.bytes limits each record, and not the batch. A group with very many offsets
 * or members must still be deleted or changed in a single batch. */
static bool has_oversized_record(const struct partition *p, const struct step_effects *fx)
{
    size_t most = (size_t)partition_settings(p)->max_message_bytes;

    each (record, fx->records)
        if (record->key.len + record->value.len > most)
            return true;
    return false;
}

/* Appends a step's records as one batch. After an error the log is unchanged. */
static enum err append_records(struct coordinator *c, const struct step_effects *fx)
{
    struct batch_spec spec;
    struct partition *p;
    struct bytes batch;
    enum err err = allowance_exceeded(fx->allowance) ? E_RECORD_LIST_TOO_LARGE : find_led_partition(c, &p);

    if (!err && has_oversized_record(p, fx))
        err = E_MESSAGE_TOO_LARGE;
    if (err)
        return to_coordinator_error(err);
    batch_spec_init(&spec);
    spec.codec = c->kind->codec ? c->kind->codec(c->owner->config) : CODEC_NONE;
    spec.v = fx->records.v;
    spec.n = fx->records.n;
    spec.producer_id = fx->producer.id;
    spec.producer_epoch = fx->producer.epoch;
    if (fx->producer.id != -1) {
        spec.attributes = BATCH_TRANSACTIONAL;
        spec.base_sequence = 0; /* Kafka can't compact a producer's batch that has no sequence */
    }
    bytes_init(&batch, c->owner->node->heap);
    batch_build(c->set->codecs, &spec, &batch);
    err = batch_append(c, p, bytes_slice(&batch), 0);
    bytes_drop(&batch);
    return to_coordinator_error(err);
}

static enum err append_marker(struct coordinator *c, const struct marker *m, int8_t transaction_version)
{
    struct node *node = c->owner->node;
    struct partition *p;
    struct bytes batch;
    enum err err = find_led_partition(c, &p);

    if (err)
        return to_coordinator_error(err);
    bytes_init(&batch, node->heap);
    marker_build(m, io_wall_ms(node->io), &batch);
    err = batch_append(c, p, bytes_slice(&batch), transaction_version);
    bytes_drop(&batch);
    return to_coordinator_error(err);
}

bool coordinator_commits_alone(struct coordinator *c)
{
    struct partition *p;

    return find_led_partition(c, &p) == E_OK &&
           replication_commits_alone(partition_replication(p), loop_now(c->owner->loop) / NS_PER_MS);
}

static void on_records_committed(struct hw_wait *hw, enum err err)
{
    struct coordinator_wait *w = container_of(hw, struct coordinator_wait, hw);

    w->done(w, to_coordinator_error(err));
}

void coordinator_wait(struct coordinator *c, struct coordinator_wait *w)
{
    struct serving_loop *owner = c->owner;
    struct partition *p;
    enum err err = find_led_partition(c, &p);

    if (err || c->end <= partition_hw(p)) {
        w->done(w, to_coordinator_error(err));
        return;
    }
    w->hw.last_offset = c->end - 1;
    w->hw.deadline = loop_now(owner->loop) + config_int(owner->config, c->kind->commit_timeout) * NS_PER_MS;
    w->hw.done = on_records_committed;
    partition_wait_for_hw(owner->partitions, p, &w->hw);
}

void coordinator_end_transaction(struct coordinator *c, const struct marker *m, int8_t transaction_version,
                                 struct coordinator_wait *w)
{
    enum err err = append_marker(c, m, transaction_version);

    if (err) {
        w->done(w, err);
        return;
    }
    c->kind->transaction_ended(c->core, m->producer_id, m->commit);
    coordinator_wait(c, w);
}

/* ---- a step: decide, append, apply, respond ---- */

struct step_time coordinator_now(const struct coordinator *c)
{
    return (struct step_time){.ms = loop_now(c->owner->loop) / NS_PER_MS,
                              .wall_ms = io_wall_ms(c->owner->node->io)};
}

static struct coordinator_call *take_call(struct list *requests)
{
    struct coordinator_call *call = list_first(requests, struct coordinator_call, request.link);

    if (call)
        list_remove(&call->request.link);
    return call;
}

static void on_call_committed(struct coordinator_wait *w, enum err err)
{
    coordinator_call_return(container_of(w, struct coordinator_call, wait), err);
}

static void send_responses(struct coordinator *c)
{
    struct coordinator_call *call;

    while ((call = take_call(&c->fx->responses)))
        coordinator_call_return(call, E_OK);
    while ((call = take_call(&c->fx->responses_committed))) {
        call->wait.done = on_call_committed;
        coordinator_wait(c, &call->wait);
    }
}

/* Carries out what the core has decided, and moves the requests that must be decided again to `again`. */
static void apply_effects(struct coordinator *c, struct step_time now, struct list *again)
{
    struct node *node = c->owner->node;
    struct step_effects *fx = c->fx;

    if (fx->no_memory_for.p)
        state_memory_report_refusal(&node->state_memory, node->io, c->owner->loop, c->kind->memory,
                                    fx->no_memory_for);
    if (fx->records.n > 0)
        c->kind->appended(c->core, fx, append_records(c, fx), now);
    send_responses(c);
    each_value (task, fx->tasks)
        c->kind->start_task(c, task);
    each (event, fx->events)
        events_add(node->events, event);
    list_take(again, &fx->again);
    step_effects_reset(fx);
}

static void set_timer(struct coordinator *c)
{
    const int64_t due = c->kind->due ? c->kind->due(c->core) : INT64_MAX;
    const int64_t now_ms = loop_now(c->owner->loop) / NS_PER_MS;

    if (due == INT64_MAX)
        timer_stop(&c->timer);
    else
        timer_set(c->owner->loop, &c->timer, max(due, now_ms) * NS_PER_MS);
}

void coordinator_finish_step(struct coordinator *c, struct step_time now)
{
    struct coordinator_call *call;
    struct list again;

    ASSERT(c->phase == COORDINATOR_ACTIVE);
    list_init(&again);
    apply_effects(c, now, &again);
    while ((call = take_call(&again))) {
        c->kind->request(c->core, &call->request, now, c->fx);
        apply_effects(c, now, &again);
    }
    set_timer(c);
}

/* Runs only one step, so that the loop's other work isn't delayed. If more is due, the timer fires again at
 * once. */
static void on_core_timer(struct timer *timer)
{
    struct coordinator *c = container_of(timer, struct coordinator, timer);
    struct step_time now = coordinator_now(c);

    c->kind->tick(c->core, now, c->fx);
    coordinator_finish_step(c, now);
}

static void close_core(struct coordinator *c)
{
    timer_stop(&c->timer);
    if (c->kind->cancel_tasks)
        c->kind->cancel_tasks(c);
    c->kind->close(c->core, E_NOT_COORDINATOR, c->fx);
    c->core = NULL;
    send_responses(c);
    step_effects_reset(c->fx);
}

static void open_core(struct coordinator *c)
{
    uint64_t seed;

    io_random(c->owner->node->io, &seed, sizeof(seed));
    c->core = c->kind->open(c, seed);
    c->phase = COORDINATOR_LOADING;
    c->end = c->skipped = 0;
    c->is_resumed = false;
}

/* ---- loading ---- */

static void load_next_chunk(struct msg *msg);

/* Returns the next coordinator whose loading can go on now. If there is none, returns NULL, and sets *later
 * to the time of the earliest retry. */
static struct coordinator *next_to_load(struct coordinator_set *set, int64_t *later)
{
    *later = INT64_MAX;
    list_each (it, &set->list) {
        struct coordinator *c = container_of(it, struct coordinator, link);

        const bool has_finished = c->phase == COORDINATOR_ACTIVE || c->phase == COORDINATOR_FAILED;

        /* An unverified log is looked at again and again, because a correction would void what was loaded. */
        if ((has_finished && !c->may_be_corrected) || c->preparing)
            continue;
        if (c->not_before_ns <= loop_now(set->owner->loop))
            return c;
        *later = min(*later, c->not_before_ns);
    }
    return NULL;
}

static void schedule_loading(struct coordinator_set *set)
{
    if (set->posted || set->stopped)
        return;
    set->posted = true;
    loop_post(set->owner->loop, &set->load, load_next_chunk);
}

/* A wait for the pool to load a partition's log. The coordinator may end meanwhile. */
struct preparation {
    struct msg call;
    struct coordinator_set *set;
    int32_t partition;
};

static void on_log_prepared(struct msg *call)
{
    struct preparation *w = container_of(call, struct preparation, call);
    struct coordinator *c = find_in_set(w->set, w->partition);

    if (c)
        c->preparing = false;
    schedule_loading(w->set);
    heap_free(w->set->owner->node->heap, w);
}

/* Has the pool open or create the log's files. A coordinator appends without waiting, so the files must exist
 * before the first request. */
static void prepare_log(struct coordinator *c)
{
    struct preparation *w = heap_alloc(c->owner->node->heap, sizeof(*w));

    *w = (struct preparation){.set = c->set, .partition = c->partition};
    c->preparing = true;
    partition_prepare(c->owner->partitions, &(struct partition_id){c->topic_id, c->partition}, FOR_APPENDING,
                      call_begin(c->owner->loop, &w->call, on_log_prepared));
}

static void retry_load(struct timer *t)
{
    schedule_loading(container_of(t, struct coordinator_set, retry));
}

/* Lets other coordinators load, and continues this one in `ms` at the earliest. */
static void pause_loading(struct coordinator *c, int64_t ms)
{
    bytes_drop(&c->set->chunk);
    c->set->rest = SLICE_NULL;
    c->set->loading = NULL;
    c->not_before_ns = loop_now(c->owner->loop) + ms * NS_PER_MS;
}

/* Drops what was loaded, and waits until the log is whole. Loading then begins anew, because the repair of a
 * compacted log may also change the records before the damage. */
static void wait_for_repair(struct coordinator *c)
{
    pause_loading(c, LOAD_RETRY_MS);
    if (c->phase == COORDINATOR_DAMAGED)
        return;
    TRACE(c->owner->node->io, coordinator_awaits_repair, c->kind->topic, c->partition);
    c->phase = COORDINATOR_DAMAGED;
    if (c->core)
        close_core(c);
}

/* Ends the loading. Records that can't be decoded fail the coordinator; after any other error, loading is
 * tried again. */
static void load_end(struct coordinator *c, enum err err)
{
    struct coordinator_set *set = c->set;
    struct io *io = set->owner->node->io;
    struct step_time now = coordinator_now(c);

    pause_loading(c, LOAD_RETRY_MS);
    if (err && !err_damaged(err)) { /* for example a full disk, which may have space later */
        TRACE(io, coordinator_loads_later, set->kind->topic, c->partition, err_text(err));
        prepare_log(c);
        return;
    }
    c->phase = err ? COORDINATOR_FAILED : COORDINATOR_ACTIVE;
    if (err) {
        TRACE(io, coordinator_not_loaded, set->kind->topic, c->partition, err_text(err));
        close_core(c);
        return;
    }
    if (c->end > 0 && !c->is_resumed)
        TRACE(io, coordinator_loaded, set->kind->topic, c->partition, (long long)c->end,
              (long long)((loop_now(set->owner->loop) - c->began_ns) / NS_PER_MS));
    if (c->skipped > 0)
        TRACE(io, coordinator_records_skipped, set->kind->topic, c->partition, c->skipped);
    if (c->kind->loaded)
        c->kind->loaded(c->core, now, c->fx);
    coordinator_finish_step(c, now);
}

/* Hands a batch's records to the core. The records of a transaction stay pending until its marker comes. A
 * record that the core can't use is only counted. */
static enum err batch_replay(struct coordinator *c, const struct batch_view *v)
{
    struct coordinator_set *set = c->set;
    const bool pending = (v->attributes & BATCH_TRANSACTIONAL) && set->kind->replay_pending;
    struct record_iter it;
    struct record r;
    struct marker m;
    enum err err;

    if (!(v->attributes & BATCH_CONTROL)) {
        record_iter_open(&it, set->owner->node->heap, set->codecs, v, RECORD_MAX);
        while (!(err = record_next(&it, &r))) {
            const struct slice owner = owner_of_log_record(&r);

            if (pending)
                c->skipped +=
                    set->kind->replay_pending(c->core, v->producer_id, r.key, r.value, owner) != E_OK;
            else
                c->skipped += set->kind->replay(c->core, r.key, r.value, owner) != E_OK;
        }
        record_iter_close(&it);
        if (err != E_EOF)
            return err;
    } else if (pending && marker_read(v, &m)) {
        set->kind->transaction_ended(c->core, m.producer_id, m.commit);
    }
    c->end = v->last_offset + 1;
    return E_OK;
}

static void on_reader_resumed(struct record_reader *reader)
{
    load_next_chunk(&container_of(reader, struct coordinator_set, reader)->load);
}

/* Reads the next chunk of the log. If there is no further batch, loading has reached the partition's end,
 * which may lie after the last batch because compaction removes batches. */
static enum err read_chunk(struct coordinator *c, struct partition *p)
{
    struct coordinator_set *set = c->set;
    const struct log_limits limits = {.up_to = partition_end(p),
                                      .max_bytes =
                                          (size_t)config_int(set->owner->config, set->kind->load_buffer_size),
                                      .min_one = true,
                                      .checks_header = true};
    enum err err = records_find(&set->reader, p, c->end, &limits);

    if (!err && !set->reader.range.file) {
        c->end = partition_end(p);
    } else if (!err) {
        err = records_copy(&set->reader, p, &set->chunk);
        if (!err)
            set->rest = bytes_slice(&set->chunk);
    }
    set->posted |= err == E_PENDING;
    return err;
}

/* Replays up to STEP_BYTES of batches from the chunk. A batch that is incomplete or has a wrong CRC ends the
 * chunk, and is read again as the first batch of the next chunk. */
static enum err replay_chunk(struct coordinator *c)
{
    struct coordinator_set *set = c->set;
    const uint8_t *from = set->rest.p;
    uint64_t unpacked_max = codec_spent(set->codecs) + STEP_BYTES;
    struct batch_view v;
    enum err err = E_OK;

    while (!err && set->rest.len > 0 && set->rest.p - from < STEP_BYTES &&
           codec_spent(set->codecs) < unpacked_max) {
        if (batch_next(&set->rest, &v) || !batch_crc_ok(&v)) {
            set->rest.len = 0;
            return E_OK;
        }
        err = batch_replay(c, &v);
    }
    return err;
}

static enum err replay_next_chunk(struct coordinator *c, struct partition *p)
{
    enum err err = E_OK;

    if (partition_damage(p)->n > 0)
        return E_CORRUPT_MESSAGE;
    if (partition_start_is_unconfirmed(p))
        return E_OFFSET_NOT_AVAILABLE;
    if (c->phase == COORDINATOR_DAMAGED)
        open_core(c);
    c->end = max(c->end, partition_start(p));
    if (c->set->rest.len == 0 && c->end < partition_end(p))
        err = read_chunk(c, p);
    return err ? err : replay_chunk(c);
}

/* Takes the next step of loading a coordinator. Loading waits while a better log is about to replace this
 * one. If the log is corrected after loading has begun, loading starts again. */
static void continue_loading(struct coordinator *c)
{
    struct partition *p = NULL;
    enum err err =
        partition_find(c->owner->partitions, &(struct partition_id){c->topic_id, c->partition}, &p);
    const bool was_corrected = !err && c->end > 0 && c->corrections != partition_corrections(p);

    if (!err) {
        c->corrections = partition_corrections(p);
        c->may_be_corrected = partition_may_be_corrected(p);
    }
    if (was_corrected) {
        wait_for_repair(c);
    } else if (c->phase == COORDINATOR_ACTIVE || c->phase == COORDINATOR_FAILED) {
        pause_loading(c, LOAD_RETRY_MS);
    } else if (!err && partition_holds_back_readers(p)) {
        pause_loading(c, UNVERIFIED_POLL_MS);
    } else {
        if (!err)
            err = replay_next_chunk(c, p);
        if (err == E_PENDING) /* on_reader_resumed() continues */
            return;
        if (err && p && partition_damage(p)->n > 0)
            wait_for_repair(c);
        else if (err || c->end == partition_end(p))
            load_end(c, err);
    }
}

static void load_next_chunk(struct msg *msg)
{
    struct coordinator_set *set = container_of(msg, struct coordinator_set, load);
    struct coordinator *c;
    int64_t later;

    set->posted = false;
    if (set->stopped) {
        loop_return(set->stop_call);
        return;
    }
    c = set->loading ? set->loading : next_to_load(set, &later);
    if (!c) {
        if (later != INT64_MAX)
            timer_set(set->owner->loop, &set->retry, later);
        return;
    }
    set->loading = c;
    continue_loading(c);
    schedule_loading(set);
}

void coordinator_resume_loading(struct coordinator *c)
{
    ASSERT(c->phase == COORDINATOR_ACTIVE && !c->kind->due && !c->kind->loaded);
    c->phase = COORDINATOR_LOADING;
    c->not_before_ns = c->skipped = 0;
    c->is_resumed = true;
    schedule_loading(c->set);
}

/* ---- changes of leadership ---- */

static void coordinator_begin(struct coordinator_set *set, const struct image_topic *topic,
                              const struct image_partition *ip)
{
    struct coordinator *c = heap_alloc(set->owner->node->heap, sizeof(*c));

    c->kind = set->kind;
    c->owner = set->owner;
    c->shared = set->shared;
    c->fx = &set->fx;
    c->set = set;
    c->topic_id = topic->id;
    c->partition = partition_index(ip);
    c->leader_epoch = ip->leader_epoch;
    c->began_ns = loop_now(set->owner->loop);
    c->timer.fire = on_core_timer;
    list_init(&c->timer.link);
    open_core(c);
    list_add(&set->list, &c->link);
    prepare_log(c);
}

static void coordinator_end(struct coordinator *c)
{
    if (c == c->set->loading)
        pause_loading(c, 0);
    list_remove(&c->link);
    if (c->core)
        close_core(c);
    heap_free(c->owner->node->heap, c);
}

/* Returns the partition if this loop is to coordinate it, and otherwise NULL. Until this process has
 * registered, the image shows the leaderships of the previous process. Those leaderships don't count, because
 * after a power failure the log may lack records that the other replicas have. */
static const struct image_partition *partition_if_led_here(const struct coordinator_set *set,
                                                           const struct image_topic *topic, int32_t index)
{
    const struct image_partition *ip = topic ? image_partition(topic, index) : NULL;

    if (set->kind->runs_for && !set->kind->runs_for(set->owner->node->config, index))
        return NULL;
    if (!set->registered || !ip || ip->leader != set->owner->node->id)
        return NULL;
    return partition_loop(set->owner->node, topic->name, index) == set->owner ? ip : NULL;
}

/* Returns the topic, or NULL if it doesn't exist or is still being restored from a backup. */
static const struct image_topic *find_open_topic(const struct published *p, struct slice name)
{
    return topic_is_being_restored(p->config, p->image, name) ? NULL : image_topic_by_name(p->image, name);
}

/* Stops the coordinators of partitions that may have had another leader, and starts those of partitions that
 * this broker now leads. */
static void follow_leaders(struct coordinator_set *set, const struct published *old,
                           const struct published *now)
{
    const struct image_topic *topic = find_open_topic(now, SLICE(set->kind->topic));

    if (set->stopped)
        return;
    /* An unchanged topic has the same address in both images. */
    const bool is_same_topic = old && topic == find_open_topic(old, SLICE(set->kind->topic));

    if (is_same_topic && set->registered == partitions_registered(set->owner->partitions))
        return;
    set->registered = partitions_registered(set->owner->partitions);
    list_each_safe (it, &set->list) {
        struct coordinator *c = container_of(it, struct coordinator, link);
        const struct image_partition *ip = partition_if_led_here(set, topic, c->partition);
        if (ip && has_led_without_a_break(c, ip->leader_epoch) && uuid_eq(topic->id, c->topic_id))
            c->leader_epoch = ip->leader_epoch;
        else
            coordinator_end(c);
    }
    for (int32_t i = 0; topic && i < (int32_t)topic->partitions.count; i++) {
        const struct image_partition *ip = partition_if_led_here(set, topic, i);
        if (ip && !find_in_set(set, i))
            coordinator_begin(set, topic, ip);
    }
}

/* ---- all coordinators of a loop ---- */

struct coordinators *coordinators_new(struct serving_loop *owner)
{
    struct heap *heap = owner->node->heap;
    struct coordinators *all = heap_alloc(heap, sizeof(*all));

    all->owner = owner;
    for (int i = 0; i < KINDS; i++) {
        struct coordinator_set *set = &all->sets[i];

        set->owner = owner;
        set->reader =
            (struct record_reader){.owner = owner, .resume = on_reader_resumed, .has_others_waiting = true};
        bytes_init(&set->chunk, owner->node->heap);
        set->kind = kinds[i];
        set->shared = set->kind->shared_new ? set->kind->shared_new(owner) : NULL;
        set->codecs = codec_cache_new(heap);
        set->retry.fire = retry_load;
        list_init(&set->retry.link);
        list_init(&set->list);
        step_effects_init(&set->fx, heap);
    }
    return all;
}

void *coordinators_shared(struct serving_loop *owner, const struct coordinator_kind *kind)
{
    return set_for_kind(owner, kind)->shared;
}

void coordinators_on_new_image(struct coordinators *all, const struct published *old,
                               const struct published *now)
{
    for (int i = 0; i < KINDS; i++) {
        struct coordinator_set *set = &all->sets[i];

        follow_leaders(set, old, now);
        if (set->kind->adopted)
            set->kind->adopted(set->shared, old, now);
        coordinators_each(c, all->owner, set->kind)
        {
            if (c->phase == COORDINATOR_ACTIVE)
                set_timer(c); /* the image may have given the core work */
        }
    }
}

void coordinators_stop(struct coordinators *all, struct msg *call)
{
    struct call_group *stops = call_group_new(all->owner->node->heap, all->owner->loop, call);

    for (int i = 0; i < KINDS; i++) {
        struct coordinator_set *set = &all->sets[i];

        set->stopped = true;
        if (set->posted)
            set->stop_call = call_group_add(stops, NULL);
        timer_stop(&set->retry);
        while (!list_empty(&set->list))
            coordinator_end(list_first(&set->list, struct coordinator, link));
        if (set->kind->stop)
            set->kind->stop(set->shared, call_group_add(stops, NULL));
    }
    call_group_close(stops);
}

void coordinators_drop(struct coordinators *all)
{
    for (int i = 0; i < KINDS; i++) {
        struct coordinator_set *set = &all->sets[i];

        ASSERT(list_empty(&set->list));
        if (set->kind->shared_drop)
            set->kind->shared_drop(set->shared);
        step_effects_drop(&set->fx);
        codec_cache_drop(set->codecs);
    }
    heap_free(all->owner->node->heap, all);
}
