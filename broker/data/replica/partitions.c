/* Finds, loads and closes the partitions of one serving loop. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/tier/tier.h"
#include "config/settings.h"
#include "log/clean/purges.h"
#include "log/damage/gaps.h"
#include "log/manifest.h"
#include "log/past.h"
#include "log/set_aside.h"

/* ---- the table of loaded partitions ---- */

/* The loaded partitions of one topic. A request may name thousands of partitions of the same topic, so a
 * lookup must be cheap: each topic has an array of its partitions, and the loop remembers the last topic. */
struct loaded_topic {
    struct uuid id;
    int n_loaded;
    VECTOR(struct partition *) slots; /* NULL: that partition isn't loaded */
};

/* Returns the partition's place in loaded_topic.slots. A topic's partitions go to the serving loops in turn.
 * So with four loops, one loop has for example the partitions 1, 5 and 9, in the slots 0, 1 and 2. */
static uint32_t slot_of(const struct partitions *ps, int32_t index)
{
    return (uint32_t)index / (uint32_t)ps->owner->node->serving->n;
}

static struct loaded_topic *find_topic(struct partitions *ps, const struct uuid *id)
{
    if (!ps->last_topic || !uuid_eq(ps->last_topic->id, *id))
        ps->last_topic = map_get(&ps->topics, slice_of(id, sizeof(*id)));
    return ps->last_topic;
}

struct partition *partition_find_loaded(struct partitions *ps, const struct partition_id *id)
{
    const struct loaded_topic *t = find_topic(ps, &id->topic_id);
    uint32_t slot = slot_of(ps, id->index);
    struct partition *p = t && slot < (uint32_t)t->slots.n ? t->slots.v[slot] : NULL;

    return p && p->id.index == id->index ? p : NULL;
}

static void table_add(struct partitions *ps, struct partition *p)
{
    struct loaded_topic *t = find_topic(ps, &p->id.topic_id);
    uint32_t slot = slot_of(ps, p->id.index);

    if (!t) {
        t = heap_alloc(ps->heap, sizeof(*t));
        t->id = p->id.topic_id;
        map_put(&ps->topics, slice_of(&t->id, sizeof(t->id)), t);
    }
    while ((uint32_t)t->slots.n <= slot)
        *vector_add(ps->heap, &t->slots) = NULL;
    ASSERT(!t->slots.v[slot]);
    t->slots.v[slot] = p;
    t->n_loaded++;
    list_add(&ps->loaded, &p->link);
    ps->n_loaded++;
}

static void table_remove(struct partitions *ps, struct partition *p)
{
    struct loaded_topic *t = find_topic(ps, &p->id.topic_id);

    list_remove(&p->link);
    ps->n_loaded--;
    t->slots.v[slot_of(ps, p->id.index)] = NULL;
    if (--t->n_loaded > 0)
        return;
    map_remove(&ps->topics, slice_of(&t->id, sizeof(t->id)));
    vector_drop(ps->heap, &t->slots);
    heap_free(ps->heap, t);
    ps->last_topic = NULL;
}

/* ---- loading ---- */

static void read_throttle_settings(const struct partitions *ps, struct partition *p, struct slice topic)
{
    const struct settings settings = settings_of(ps->owner->config, ps->owner->image, topic);
    int32_t self = ps->owner->node->id;

    p->throttled_leader =
        setting_names_replica(settings, T_leader_replication_throttled_replicas, p->id.index, self);
    p->throttled_follower =
        setting_names_replica(settings, T_follower_replication_throttled_replicas, p->id.index, self);
}

void partition_configure(struct partitions *ps, struct partition *p, struct slice topic)
{
    read_throttle_settings(ps, p, topic);
    store_configure(ps->store, p->open);
    fetchers_report_sync(p);
}

/* Tells a log that was just loaded what the broker knows of its history, which decides how far a log without
 * a manifest is in doubt. A gap is harmless only where compaction has run. Kafka notes its compaction only at
 * the end of a pass, and a stop interrupts the pass. So any closed segment from Kafka counts as compacted. */
static void judge_unverified_log(struct partitions *ps, struct partition *p)
{
    const bool is_from_kafka = partition_is_written_by_kafka(p);

    if (partition_facts(ps, p).may_be_compacted)
        log_doubt_gaps(p->log, is_from_kafka ? INT64_MAX : store_compacted_below(ps->store, p->open));
    if (is_from_kafka)
        log_note_written_by_kafka(p->log);
}

/* Creates the partition for a log that the store has just opened, and gives the partition its role. */
static void on_loaded(struct serving_loop *owner, struct open_log *o, const struct partition_id *id)
{
    struct partitions *ps = owner->partitions;
    const struct image_topic *topic = image_topic_by_id(owner->image, id->topic_id);
    struct partition *p = heap_alloc(ps->heap, sizeof(*p));

    ASSERT(!partition_find_loaded(ps, id));
    open_log_set_user(o, p);
    p->all = ps;
    p->id = *id;
    p->open = o;
    p->log = open_log_current(p->open);
    p->from_disk = (struct offset_range){log_start(p->log), log_end(p->log)};
    read_throttle_settings(ps, p, topic->name);

    const int64_t end = log_settings(p->log)->durable ? log_synced(p->log) : log_end(p->log);

    replication_init(&p->rep, owner->node->id, end, open_log_checkpointed_hw(p->open),
                     (int32_t)config_int(owner->config, C_replica_lag_time_max_ms));
    p->rep.hw = max(p->rep.hw, log_start(p->log)); /* only committed records were deleted */
    followed_epoch_load(ps, p);
    judge_unverified_log(ps, p);
    move_init_partition(p);
    waits_init_partition(p);
    watchers_init_partition(p);
    transaction_gate_init_partition(p);
    list_init(&p->following.link);
    table_add(ps, p);
    partition_apply_metadata(ps, p);
    repair_check(ps, p, false);
}

void partition_unload(struct partitions *ps, struct partition *p, enum err err)
{
    waits_end(p, err);
    handover_forget(p);
    watchers_wake_all(p); /* the fetches run later, and then find the partition gone */
    table_remove(ps, p);
    fetchers_forget(p);
    repair_forget(ps, p);
    local_tier_forget(p);
    ASSERT(!p->damaged && !p->following.stream && !p->following.job);
    partition_reset_inherited_producers(ps, p);
    followed_epoch_drop(p);
    replication_drop(&p->rep, ps->heap);
    heap_free(ps->heap, p);
}

/* ---- finding ---- */

/* Returns the topic if this broker has a replica of the partition. A replica that was reassigned to another
 * broker stays loaded until its handover has ended. */
static const struct image_topic *topic_of_replica(struct partitions *ps, const struct partition_id *id)
{
    const struct image_topic *topic = image_topic_by_id(ps->owner->image, id->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, id->index) : NULL;

    if (!ip)
        return NULL;
    const bool has_replica =
        ids_has(partition_replicas(ip), ps->owner->node->id) || partition_find_loaded(ps, id);

    return has_replica ? topic : NULL;
}

/* Loads a partition that this broker leads, if that needs no job in the pool, and sets *out. Always returns
 * an error, which the caller uses only if *out has stayed NULL. */
static enum err find_unloaded(struct partitions *ps, const struct partition_id *id, struct partition **out)
{
    const struct image_topic *topic = image_topic_by_id(ps->owner->image, id->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, id->index) : NULL;

    if (!ip)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (partition_check_leader(ip, ps->owner->node->id))
        return E_NOT_LEADER_OR_FOLLOWER;
    if (ip->leader == ps->owner->node->id && store_try_load(ps->store, topic, id->index))
        *out = partition_find_loaded(ps, id);
    return store_has_failed(ps->store, topic, id->index) ? E_KAFKA_STORAGE_ERROR : E_NOT_LEADER_OR_FOLLOWER;
}

enum err partition_find(struct partitions *ps, const struct partition_id *id, struct partition **out)
{
    *out = partition_find_loaded(ps, id);
    if (!*out) {
        const enum err err = find_unloaded(ps, id, out);

        if (!*out)
            return err;
    }
    if (log_is_offline((*out)->log))
        return E_KAFKA_STORAGE_ERROR;
    return (*out)->rep.role == ROLE_LEADER ? E_OK : E_NOT_LEADER_OR_FOLLOWER;
}

enum err partition_find_replica(struct partitions *ps, const struct partition_id *id, struct partition **out)
{
    const enum err err = partition_find(ps, id, out);
    const bool is_follower = err == E_NOT_LEADER_OR_FOLLOWER && *out && (*out)->rep.role == ROLE_FOLLOWER;

    return is_follower ? E_OK : err;
}

/* ---- work in the pool ---- */

bool partition_is_ready(struct partitions *ps, const struct partition_id *id, enum partition_use use)
{
    const struct partition *p = partition_find_loaded(ps, id);

    if (!p) {
        const struct image_topic *topic = topic_of_replica(ps, id);

        if (topic && !store_try_load(ps->store, topic, id->index))
            return false;
        p = partition_find_loaded(ps, id);
    }
    if (!p || log_is_offline(p->log))
        return true;
    if (p->n_truncations > 0 || log_is_lent(p->log))
        return false;
    return use == FOR_READING ? !open_log_is_reindexing(p->open) : log_is_prepared(p->log);
}

void partition_prepare(struct partitions *ps, const struct partition_id *id, enum partition_use use,
                       struct msg *call)
{
    const struct image_topic *topic = NULL;

    if (!partition_is_ready(ps, id, use))
        topic = topic_of_replica(ps, id);
    if (topic)
        store_prepare(ps->store, topic, id->index, use, call);
    else if (call)
        loop_return(call);
}

enum err partition_check_prepared(struct partitions *ps, struct partition *p)
{
    if (log_is_prepared(p->log))
        return E_OK;
    if (log_is_offline(p->log))
        return E_KAFKA_STORAGE_ERROR;
    if (log_is_lent(p->log))
        return E_LENT;
    partition_prepare(ps, &p->id, FOR_APPENDING, NULL);
    return E_FULL;
}

/* ---- truncating ---- */

/* One run of partition_truncate(). The pool has exclusive use of the log meanwhile. */
struct truncation_job {
    struct exclusive_job job;
    struct partitions *ps;
    struct follow_step step;
    int64_t set_aside_room; /* how many bytes of removed records the job may save in a separate file */
    int64_t now_ms;
    enum err *result;
    struct msg *call;
};

static enum err truncate_log(struct exclusive_job *job, struct log *log);
static void on_truncated(struct exclusive_job *job, enum err err);

void partition_truncate(struct partitions *ps, struct partition *p, const struct follow_step *step,
                        enum err *result, struct msg *call)
{
    struct truncation_job *t = heap_alloc(ps->heap, sizeof(*t));

    ASSERT(p->rep.role != ROLE_LEADER);
    *t = (struct truncation_job){.job = {.queue = DIR_OPEN, .work = truncate_log, .done = on_truncated},
                                 .ps = ps,
                                 .step = *step,
                                 .set_aside_room = store_set_aside_room(ps->store, p->open),
                                 .result = result,
                                 .now_ms = io_wall_ms(ps->io),
                                 .call = call};
    t->job.truncates_to = &t->step.offset;
    p->n_truncations++;
    exclusive_job_start(&t->job, p->open);
}

/* Empties the log, and lets it begin at step->offset. If the earlier records are in the bucket, the log takes
 * over their leader epochs and producers, provided that the step has them. */
static enum err restart_log(struct log *log, const struct follow_step *step, int64_t now_ms)
{
    if (!step->offloads)
        return log_restart_at(log, step->offset, now_ms);
    const enum err err = log_restart_offloaded(log, step->offset, now_ms);

    if (err || !step->past)
        return err;
    return log_adopt_past(log, step->past);
}

/* Runs in the pool. Saves the records that the step removes, if the step asks for that, and then removes
 * them. Also prepares the log's files, so that the next append needn't wait for another job. */
static enum err truncate_log(struct exclusive_job *job, struct log *log)
{
    const struct truncation_job *t = container_of(job, struct truncation_job, job);
    const bool restarts = t->step.action == FOLLOW_RESTART;
    /* Retention may have moved the log's start past the step's offset since the step was decided. */
    const int64_t from = restarts ? log_start(log) : max(t->step.offset, log_start(log));
    const struct offset_range unsaved = {max(from, t->step.saved_end), log_end(log)};
    enum err err = E_OK;

    if (t->step.sets_aside)
        err = log_set_aside(log, unsaved, t->step.committed_end, t->set_aside_room);
    if (err)
        return err;
    if (restarts)
        err = restart_log(log, &t->step, t->now_ms);
    else
        err = log_truncate(log, from);
    if (err)
        return err;
    return log_prepare_appends(log);
}

/* Back on the loop. The partition has kept its role during the truncation, so it now catches up with the
 * metadata. */
static void on_truncated(struct exclusive_job *job, enum err err)
{
    struct truncation_job *t = container_of(job, struct truncation_job, job);
    struct partition *p = open_log_user(job->open);

    *t->result = err;
    if (p) {
        ASSERT(p->n_truncations > 0 && p->rep.role != ROLE_LEADER);
        p->n_truncations--;
        p->from_disk.end = min(p->from_disk.end, log_end(p->log));
        store_truncated(t->ps->store, p->open, t->call);
        /* The replica may lead next, and a leader's high watermark is never below its log's start. */
        if (replication_follow_leader_hw(&p->rep, log_start(p->log)))
            partition_hw_rose(t->ps, p);
        partition_apply_metadata(t->ps, p);
    } else {
        loop_return(t->call);
    }
    heap_free(t->ps->heap, t);
}

/* ---- a partition's state ---- */

const struct partition_id *partition_id(const struct partition *p)
{
    return &p->id;
}

int64_t partition_local_start(const struct partition *p)
{
    return log_start(p->log);
}

int64_t partition_end(const struct partition *p)
{
    return log_end(p->log);
}

int64_t partition_synced(const struct partition *p)
{
    return log_synced(p->log);
}

int64_t partition_size(const struct partition *p)
{
    return log_size(p->log);
}

int64_t partition_purged_below(const struct partition *p)
{
    return log_purged_below(p->log);
}

const struct log_config *partition_settings(const struct partition *p)
{
    return log_settings(p->log);
}

const struct epochs *partition_leader_epochs(const struct partition *p)
{
    return log_epochs(p->log);
}

const struct producers *partition_producers(const struct partition *p)
{
    return log_producers(p->log);
}

const struct ranges *partition_damage(const struct partition *p)
{
    return log_damage(p->log);
}

bool partition_is_verified(const struct partition *p)
{
    return log_is_verified(p->log);
}

int64_t partition_oldest_transaction_ms(const struct partition *p, int64_t now_ms)
{
    return log_oldest_transaction_ms(p->log, now_ms);
}

struct log *partition_log(const struct partition *p)
{
    return p->log;
}

const struct replication *partition_replication(const struct partition *p)
{
    return &p->rep;
}

int64_t partition_hw(const struct partition *p)
{
    return p->rep.hw;
}

int64_t partition_last_stable(const struct partition *p)
{
    return log_last_stable(p->log, p->rep.hw);
}

bool partition_leader_throttled(const struct partition *p)
{
    return p->throttled_leader;
}

enum err partition_epoch_check(const struct partition *p, int32_t current_leader_epoch)
{
    if (current_leader_epoch == -1 || current_leader_epoch == p->rep.leader_epoch)
        return E_OK;
    return current_leader_epoch < p->rep.leader_epoch ? E_FENCED_LEADER_EPOCH : E_UNKNOWN_LEADER_EPOCH;
}

struct epoch_end partition_epoch_end(const struct partition *p, int32_t epoch)
{
    if (epoch < -1) /* Kafka returns such an epoch unchanged */
        return (struct epoch_end){.epoch = epoch, .end = partition_start(p)};
    return follow_epoch_end(log_claim(p->log), p->rep.leader_epoch, epoch);
}

void partition_note_deleted(struct partition *p, int64_t offset)
{
    p->deleted_below = max(p->deleted_below, offset);
}

int64_t partition_proven_hw(const struct partition *p)
{
    const bool is_from_start = log_doubt(p->log) >= DOUBT_NO_MANIFEST && p->rep.hw == p->from_disk.first;

    return is_from_start ? log_start(p->log) : p->rep.hw;
}

/* Returns the offset before which all records have left this log on purpose. That is the log's start, unless
 * the log has no manifest and may have lost its first files. Even then the start is explained if it has
 * changed since the log was loaded, or if the bucket has all earlier records. */
static int64_t explained_start(const struct partition *p)
{
    const int64_t start = log_start(p->log);

    if (log_doubt(p->log) < DOUBT_NO_MANIFEST || start != p->from_disk.first)
        return start;
    if (partition_tier(p) && start <= partition_tier(p)->end)
        return start;
    return min(p->deleted_below, start);
}

int64_t partition_confirmed_start(const struct partition *p)
{
    const struct image_tier *tier = partition_tier(p);
    const int64_t start = explained_start(p);
    const bool may_be_offloaded = log_past_state(p->log) != PAST_NONE || !log_is_verified(p->log);

    return tier && may_be_offloaded ? min(tier->start, start) : start;
}

bool partition_start_is_unconfirmed(const struct partition *p)
{
    return p->rep.n > 0 && explained_start(p) < log_start(p->log);
}

struct follow_answer partition_answer_follower(const struct partition *p, int32_t replica, int64_t offset,
                                               int32_t last_epoch)
{
    struct follow_source source = {.log = log_claim(p->log),
                                   .leader_epoch = p->rep.leader_epoch,
                                   .confirmed_start = explained_start(p),
                                   .unverified_end = -1};

    /* No follower may truncate because of a log that is still in doubt. But a member of the ISR is never kept
     * waiting, because its log differs from the leader's only in records that weren't committed. */
    if (partition_holds_back_followers(p)) {
        const struct replica *f = replication_follower(&p->rep, replica);

        if (!f || !f->in_isr)
            source.unverified_end = p->from_disk.end;
    }
    local_tier_describe_source(p, &source);
    return follow_answer(&source, offset, last_epoch);
}

/* ---- callbacks of the store ---- */

static void on_closing(struct serving_loop *owner, struct partition *p)
{
    partition_unload(owner->partitions, p, E_NOT_LEADER_OR_FOLLOWER);
}

static void on_log_replaced(struct partition *p)
{
    p->log = open_log_current(p->open);
}

static void on_log_synced(struct serving_loop *owner, struct partition *p)
{
    partition_advance_hw(owner->partitions, p);
    fetchers_report_sync(p);
    watchers_wake_all(p);
    repair_check(owner->partitions, p, false);
    local_tier_check(p);
}

static void on_log_damaged(struct serving_loop *owner, struct partition *p)
{
    repair_check(owner->partitions, p, true);
}

/* The partition stays loaded, but serves nothing more. */
static void on_log_failed(struct partition *p)
{
    waits_end(p, E_KAFKA_STORAGE_ERROR);
    fetchers_forget(p);
    watchers_wake_all(p);
}

static void on_dir_failed(struct serving_loop *owner, const struct log_dir *dir)
{
    list_each_safe (it, &owner->partitions->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        if (log_directory(p->log) == dir)
            on_log_failed(p);
    }
}

static const struct store_ops STORE_OPS = {.loaded = on_loaded,
                                           .closing = on_closing,
                                           .high_watermark = partition_hw,
                                           .slowest_copy = partition_slowest_copy,
                                           .retention_end = local_tier_retention_end,
                                           .log_replaced = on_log_replaced,
                                           .log_synced = on_log_synced,
                                           .log_damaged = on_log_damaged,
                                           .log_failed = on_log_failed,
                                           .dir_failed = on_dir_failed};

/* ---- start and stop ---- */

struct partitions *partitions_new(struct serving_loop *owner)
{
    struct partitions *ps = heap_alloc(owner->node->heap, sizeof(*ps));
    uint64_t seed; /* for hash tables, so that clients can't cause collisions */

    ps->owner = owner;
    ps->io = owner->node->io;
    ps->heap = owner->node->heap;
    ps->store = owner->store;
    store_set_ops(ps->store, &STORE_OPS);
    io_random(ps->io, &seed, sizeof(seed));
    list_init(&ps->loaded);
    map_init(&ps->topics, ps->heap, seed);
    turns_init(&ps->scatter.steps, ps->heap);
    turns_init(&ps->scatter.held, ps->heap);
    waits_init(ps);
    handovers_init(ps);
    isr_init(ps);
    leaderless_init(ps, seed);
    transaction_gate_init(ps, seed);
    ps->fetchers = fetchers_new(ps);
    ps->repairer = repairer_new(ps);
    ps->local_tiers = local_tiers_new(ps);
    return ps;
}

static void end_all_waits(struct partitions *ps)
{
    list_each_safe (it, &ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        waits_end(p, E_NOT_LEADER_OR_FOLLOWER);
    }
}

void partitions_stop_replication(struct partitions *ps, struct msg *call)
{
    struct call_group *g = call_group_new(ps->heap, ps->owner->loop, call);

    handovers_stop(ps);
    ps->stopping = true;
    leaderless_stop(ps);
    end_all_waits(ps);
    fetchers_stop(ps->fetchers, call_group_add(g, NULL));
    repairer_stop(ps->repairer, call_group_add(g, NULL));
    local_tiers_stop(ps->local_tiers, call_group_add(g, NULL));
    call_group_close(g);
}

void partitions_close(struct partitions *ps, struct msg *call)
{
    ASSERT(ps->stopping);
    end_all_waits(ps);
    waits_stop(ps);
    isr_stop(ps);
    store_close(ps->store, call);
}

void partitions_drop(struct partitions *ps)
{
    ASSERT(ps->n_loaded == 0);
    map_drop(&ps->topics);
    turns_drop(&ps->scatter.steps);
    turns_drop(&ps->scatter.held);
    leaderless_drop(ps);
    fetchers_drop(ps->fetchers);
    repairer_drop(ps->repairer);
    local_tiers_drop(ps->local_tiers);
    heap_free(ps->heap, ps);
}
