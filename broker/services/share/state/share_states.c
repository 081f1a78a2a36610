#include "broker/services/share/state/share_states.h"
#include "base/check.h"
#include "base/containers/map.h"
#include "base/fairness/growth.h"
#include "broker/services/step/owner.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/program.h"
#include "proto/records/ShareSnapshot.h"
#include "proto/records/ShareUpdate.h"

enum share_record_type { SHARE_SNAPSHOT, SHARE_UPDATE };

enum {
    NO_LEADER = -1,          /* the leader epoch of a state that no leader has read yet */
    SWEEP_BYTES = 256 << 10, /* one step of a sweep visits states of about this total size */
    RETRY_MS = 500           /* after records couldn't be appended */
};

static const int64_t NEVER = INT64_MAX;

/* The state of one share partition, as the records so far give it. */
struct stored_state {
    struct share_entry entry;
    struct account *owner; /* the account in which the state counts; entry.owner points to its name */
    int64_t updates;       /* the number of update records since the last snapshot */
    int64_t checkpoint;    /* share_states.checkpoint_begin at the time of the last snapshot */
    uint8_t key[];         /* the group id, the topic id and the partition */
};

struct share_states {
    struct heap *heap;
    struct share_states_config config;
    const struct image *image;
    struct map by_key;
    struct arena scratch;
    /* A sweep visits all states. It deletes those of deleted topics, and writes the snapshots that the
     * checkpoint still lacks. */
    int64_t sweep_ms;                         /* when the sweep's next step is due; NEVER if no sweep runs */
    uint32_t sweep_at;                        /* the sweep's cursor in by_key */
    int64_t prune_ms;                         /* when to ask for the next SHARE_TASK_PRUNE */
    int64_t checkpoint_begin, checkpoint_end; /* offsets; the end is NEVER while the checkpoint is written */
};

/* ---- states ---- */

static struct slice make_key(struct share_states *ss, const struct share_entry *e)
{
    size_t len = e->group_id.len + sizeof(e->topic_id) + sizeof(e->partition);
    uint8_t *key = arena_alloc(&ss->scratch, len);

    memcpy(key, e->group_id.p, e->group_id.len);
    memcpy(key + e->group_id.len, &e->topic_id, sizeof(e->topic_id));
    memcpy(key + len - sizeof(e->partition), &e->partition, sizeof(e->partition));
    return slice_of(key, len);
}

static size_t state_bytes(const struct share_entry *e)
{
    return sizeof(struct stored_state) + 2 * sizeof(struct map_row) + e->group_id.len +
           (size_t)e->batches.n * sizeof(*e->batches.v);
}

static void release_owner(struct stored_state *s)
{
    if (s->owner)
        account_charge(s->owner, ACCOUNT_GROUPS, -(int64_t)state_bytes(&s->entry));
    account_unref(s->owner);
}

static void state_free(struct share_states *ss, struct stored_state *s)
{
    release_owner(s);
    heap_free(ss->heap, s->entry.batches.v);
    heap_free(ss->heap, s);
}

static bool partition_exists(const struct share_states *ss, const struct share_entry *e)
{
    const struct image_topic *topic = image_topic_by_id(ss->image, e->topic_id);

    return topic && image_partition(topic, e->partition);
}

/* The state of a deleted topic is kept while the topic can be undeleted, unless memory is short. */
static bool is_needed(const struct share_states *ss, const struct stored_state *s)
{
    if (partition_exists(ss, &s->entry))
        return true;
    return image_deleted_topic(ss->image, s->entry.topic_id) &&
           owner_has_spare_memory(s->owner, heap_used(ss->heap), ss->config.memory_max);
}

static void begin_sweep(struct share_states *ss, int64_t when_ms)
{
    ss->sweep_ms = when_ms;
    ss->sweep_at = 0;
}

struct share_states *share_states_new(struct heap *heap, uint64_t seed,
                                      const struct share_states_config *config)
{
    struct share_states *ss = heap_alloc(heap, sizeof(*ss));

    *ss = (struct share_states){.heap = heap, .config = *config, .sweep_ms = NEVER, .prune_ms = NEVER};
    map_init(&ss->by_key, heap, seed);
    arena_init(&ss->scratch, heap, SIZE_MAX);
    return ss;
}

void share_states_close(void *core, enum err err, struct step_effects *fx)
{
    struct share_states *ss = core;

    map_each (struct stored_state, s, &ss->by_key)
        state_free(ss, s);
    map_drop(&ss->by_key);
    arena_drop(&ss->scratch);
    heap_free(ss->heap, ss);
}

void share_states_adopt_image(struct share_states *ss, const struct image *image, bool topics_deleted)
{
    ss->image = image;
    if (topics_deleted)
        begin_sweep(ss, 0);
}

/* ---- records ---- */

union record_key {
    struct ShareSnapshotKey snapshot;
    struct ShareUpdateKey update;
};

union record_value {
    struct ShareSnapshotValue snapshot;
    struct ShareUpdateValue update;
};

/* Adds a record to the step. With value == NULL, the record is a tombstone. */
static void add_record(struct step_effects *fx, enum share_record_type type, const struct share_entry *key,
                       const struct share_entry *value, struct step_time now)
{
    const struct proto_record *row = proto_record_find(SLICE(SHARE_STATE_TOPIC), (int16_t)type);
    union record_key k;
    union record_value v;

    share_entry_write(key, row->key, &k);
    if (value)
        share_entry_write(value, row->value, &v);
    step_add_record(fx, row, &k, 0, value ? &v : NULL, now.wall_ms);
}

/* Adds a snapshot record with the whole state `e`, under the next snapshot epoch. */
static void add_snapshot(struct step_effects *fx, struct share_entry e, struct step_time now)
{
    e.snapshot_epoch = e.snapshot_epoch < INT32_MAX ? e.snapshot_epoch + 1 : 0;
    e.write_timestamp = now.wall_ms;
    add_record(fx, SHARE_SNAPSHOT, &e, &e, now);
    step_name_owner(fx, e.owner);
}

/* Applies a snapshot, which replaces the state's batches, or an update, which is merged into them. A stored
 * record may contain anything, so values that this coordinator never writes are corrected. */
static void apply_value(struct share_states *ss, struct stored_state *s, const struct proto_record *row,
                        const union record_value *value, struct slice owner)
{
    const struct share_entry old = s->entry;
    struct share_entry *e = &s->entry;
    struct share_batches merged = {0};
    struct account *next_owner = owner_after_record(ss->config.accounts, s->owner, owner);

    release_owner(s);
    share_entry_read(e, row->value, value);
    e->leader_epoch = max(e->leader_epoch, old.leader_epoch);
    if (e->start_offset < 0)
        e->start_offset = row->type == SHARE_UPDATE ? old.start_offset : -1;
    if (row->type == SHARE_UPDATE) {
        merged = old.batches;
        s->updates++;
    } else {
        s->updates = 0;
        s->checkpoint = ss->checkpoint_begin;
    }
    merged = share_batches_merge(merged, e->batches, e->start_offset, &ss->scratch);
    e->batches = (struct share_batches){.n = min(merged.n, SHARE_BATCHES_MAX)};
    if (merged.n > 0)
        e->batches.v =
            (void *)heap_copy(ss->heap, slice_of(merged.v, (size_t)e->batches.n * sizeof(*merged.v))).p;
    heap_free(ss->heap, old.batches.v);
    s->owner = next_owner;
    e->owner = account_user(s->owner);
    account_charge(s->owner, ACCOUNT_GROUPS, (int64_t)state_bytes(e));
}

/* Applies a decoded record. Only a snapshot creates a state. `value` is NULL for a tombstone, which deletes
 * the state. */
static void apply_record(struct share_states *ss, const struct proto_record *row, const union record_key *k,
                         const union record_value *value, struct slice owner)
{
    struct share_entry e = {.leader_epoch = NO_LEADER};

    share_entry_read(&e, row->key, k);
    const struct slice key = make_key(ss, &e);
    struct stored_state *s = map_get(&ss->by_key, key);
    if (!s && value && row->type == SHARE_SNAPSHOT) {
        s = heap_alloc(ss->heap, sizeof(*s) + key.len);
        s->entry = e;
        s->entry.group_id.p = memcpy(s->key, key.p, key.len);
        (void)map_put(&ss->by_key, slice_of(s->key, key.len), s);
    }
    if (!s)
        return; /* the state's snapshot was pruned, so a later snapshot replaces this record */
    if (value)
        apply_value(ss, s, row, value, owner);
    else
        state_free(ss, map_remove(&ss->by_key, key));
}

enum err share_states_replay(void *core, struct slice key, struct slice value, struct slice owner)
{
    struct share_states *ss = core;
    const struct proto_record *row;
    enum err err = proto_record_type(SLICE(SHARE_STATE_TOPIC), key, &row);
    union record_key k;
    union record_value v;

    if (err)
        return err == E_UNSUPPORTED_VERSION ? E_OK : err;
    err = proto_record_key_read(row, key, &ss->scratch, &k);
    if (!err && value.p)
        err = proto_record_value_read(row, value, &ss->scratch, &v);
    if (!err)
        apply_record(ss, row, &k, value.p ? &v : NULL, owner);
    arena_drop(&ss->scratch);
    return err;
}

void share_states_loaded(void *core, struct step_time now, struct step_effects *fx)
{
    struct share_states *ss = core;

    begin_sweep(ss, now.ms);
    ss->prune_ms = now.ms + SHARE_PRUNE_INTERVAL_MS;
}

void share_states_appended(void *core, struct step_effects *fx, enum err err, struct step_time now)
{
    struct share_states *ss = core;

    if (err) {
        if (ss->sweep_ms != NEVER) /* the sweep's records may be among the lost ones, so it starts again */
            begin_sweep(ss, now.ms + RETRY_MS);
        step_fail(fx, share_states_refuse, err);
    }
    each (record, fx->records)
        ASSERT(!share_states_replay(ss, record->key, record->value, owner_of_step_record(record)));
}

/* ---- requests ---- */

/* What the functions that decide one request need. */
struct decision {
    struct share_states *ss;
    const struct share_entry *in;
    struct share_entry *out;
    const struct stored_state *stored; /* NULL if the share partition has no state */
    struct step_time now;
    struct step_effects *fx;
};

/* Returns true if the limits on memory and on batches let the share partition's state become `next`. */
static bool memory_allows(const struct decision *d, const struct share_entry *next)
{
    struct account *owner =
        owner_after_record(d->ss->config.accounts, d->stored ? d->stored->owner : NULL, next->owner);
    const size_t old_bytes = d->stored ? state_bytes(&d->stored->entry) : 0;
    struct growth g = {.bytes = growth_between(old_bytes, state_bytes(next)),
                       .item_bytes = state_bytes(next),
                       .is_new = !d->stored,
                       .user = account_growth_user(owner, ACCOUNT_GROUPS)};
    size_t used =
        account_effective_use(owner, ACCOUNT_GROUPS, heap_used(d->ss->heap), d->ss->config.memory_max);

    account_unref(owner);
    if (next->batches.n <= SHARE_BATCHES_MAX && growth_fits(g, used, d->ss->config.memory_max))
        return true;
    d->fx->no_memory_for = d->in->group_id;
    return false;
}

/* Adds the record that stores the epochs and offsets of `next`, and that adds the request's batches to the
 * stored ones. That is usually an update, with only the request's batches. After enough updates it is a
 * snapshot, with all batches. */
static enum err store_change(const struct decision *d, struct share_entry next)
{
    next.batches = share_batches_merge(next.batches, d->in->batches, next.start_offset, &d->fx->arena);
    if (!memory_allows(d, &next))
        return E_COORDINATOR_NOT_AVAILABLE;
    if (d->stored->updates >= d->ss->config.updates_per_snapshot) {
        next.create_timestamp = d->now.wall_ms;
        add_snapshot(d->fx, next, d->now);
    } else {
        next.batches =
            share_batches_merge((struct share_batches){0}, d->in->batches, next.start_offset, &d->fx->arena);
        add_record(d->fx, SHARE_UPDATE, &next, &next, d->now);
    }
    return E_OK;
}

/* Returns true if an initialization with an unchanged state epoch may be an admin's reset, and not a retry.
 * Kafka's group coordinator sets a group's offsets without raising that epoch. So this holds if the request
 * has a start offset, and any broker runs Kafka. */
static bool may_be_reset_by_kafka(const struct decision *d)
{
    struct image_brokers all = image_brokers_all(d->ss->image);

    if (d->in->start_offset < 0)
        return false;
    for (const struct image_broker *b; (b = image_brokers_next(&all));)
        if (program_of_features(b->reg.features, b->reg.n_features) == PROGRAM_KAFKA)
            return true;
    return false;
}

/* Moves the state to the account of `owner`, if the group's owner has changed. A group that has members
 * regularly initializes its states with epoch 0, in case one was lost. Such a request is fenced, but still
 * tells the owner. */
static void follow_group_owner(const struct decision *d, struct slice owner)
{
    struct share_entry next = d->stored->entry;

    next.owner = owner;
    if (!slice_eq(owner, d->stored->entry.owner))
        add_snapshot(d->fx, next, d->now);
}

/* Creates a state, or resets it to the request's start offset, without batches. */
static enum err initialize_state(const struct decision *d)
{
    const struct share_entry *old = d->stored ? &d->stored->entry : NULL;
    struct share_entry next = *d->in;

    if (old && !next.owner.p)
        next.owner = old->owner;
    if (old && next.state_epoch < old->state_epoch) {
        follow_group_owner(d, next.owner);
        return E_FENCED_STATE_EPOCH;
    }
    if (old && next.state_epoch == old->state_epoch && !may_be_reset_by_kafka(d))
        return store_change(d, *old); /* a retry, which must not undo what a leader has written since */
    if (!memory_allows(d, &next))
        return E_COORDINATOR_NOT_AVAILABLE;
    next.leader_epoch = old ? old->leader_epoch : NO_LEADER;
    next.snapshot_epoch = old ? old->snapshot_epoch : -1;
    next.delivery_complete_count = next.start_offset < 0 ? -1 : 0;
    next.create_timestamp = d->now.wall_ms;
    add_snapshot(d->fx, next, d->now);
    return E_OK;
}

/* Returns the state to a partition's leader, and stores that leader's epoch, which fences all earlier
 * leaders. */
static enum err read_state(const struct decision *d, struct arena *response)
{
    struct share_entry next = d->stored->entry;

    if (d->in->leader_epoch < next.leader_epoch)
        return E_FENCED_LEADER_EPOCH;
    next.leader_epoch = d->in->leader_epoch;
    d->out->state_epoch = next.state_epoch;
    d->out->start_offset = next.start_offset;
    d->out->batches =
        share_batches_merge(next.batches, (struct share_batches){0}, next.start_offset, response);
    return store_change(d, next);
}

/* Forgets the delivery states from offset `end` on, because the partition's log has lost those records. That
 * needs a snapshot, since an update can only add to the batches. */
static enum err truncate_state(const struct decision *d, int64_t end)
{
    struct share_entry next = d->stored->entry;
    struct share_batches *kept = &next.batches;

    *kept = share_batches_merge(*kept, (struct share_batches){0}, next.start_offset, &d->fx->arena);
    while (kept->n > 0 && kept->v[kept->n - 1].first_offset >= end)
        kept->n--;
    if (kept->n > 0 && kept->v[kept->n - 1].last_offset >= end)
        kept->v[kept->n - 1].last_offset = end - 1;
    next.start_offset = d->in->start_offset;
    next.delivery_complete_count = d->in->delivery_complete_count;
    add_snapshot(d->fx, next, d->now);
    return E_OK;
}

/* Merges a leader's changes into the state. A write may arrive late or twice, so the start offset and the
 * count of completed deliveries are taken only if they are ahead of the stored ones. */
static enum err write_state(const struct decision *d)
{
    const struct share_entry *in = d->in;
    struct share_entry next = d->stored->entry;
    int64_t start_offset = in->start_offset < 0 ? next.start_offset : in->start_offset;

    if (in->leader_epoch < next.leader_epoch)
        return E_FENCED_LEADER_EPOCH;
    /* A group that was deleted and created again may have any state epoch. A leader that hasn't read this
     * state still has the old one. */
    if (in->state_epoch != next.state_epoch || next.leader_epoch == NO_LEADER)
        return E_FENCED_STATE_EPOCH;
    if (in->batches.n == 1 && share_batch_is_truncation(in->batches.v))
        return truncate_state(d, in->batches.v->first_offset);
    const bool has_completed_more =
        start_offset == next.start_offset && in->delivery_complete_count > next.delivery_complete_count;
    if (start_offset > next.start_offset || has_completed_more) {
        next.start_offset = start_offset;
        next.delivery_complete_count = in->delivery_complete_count;
    }
    return store_change(d, next);
}

static void summarize_state(const struct decision *d)
{
    static const struct share_entry none = {.start_offset = -1, .delivery_complete_count = -1};
    const struct share_entry *e = d->stored ? &d->stored->entry : &none;

    d->out->state_epoch = e->state_epoch;
    d->out->leader_epoch = e->leader_epoch == NO_LEADER ? 0 : e->leader_epoch;
    d->out->start_offset = e->start_offset;
    d->out->delivery_complete_count = e->delivery_complete_count;
}

/* Returns why the request is invalid, or NULL. */
static const char *find_request_fault(const struct decision *d, int16_t api)
{
    bool from_leader = api == API_ReadShareGroupState || api == API_WriteShareGroupState;
    const bool lacks_leader_epoch = from_leader && d->in->leader_epoch < 0;

    if (d->in->partition < 0 || d->in->state_epoch < 0 || lacks_leader_epoch)
        return "The partition and the epochs must not be negative.";
    if (from_leader && !d->stored)
        return "The share partition isn't initialized.";
    if (d->in->batches.n > SHARE_BATCHES_MAX)
        return "There are too many state batches.";
    each (batch, d->in->batches)
        if (!share_batch_is_valid(batch))
            return "A state batch is invalid.";
    return NULL;
}

static enum err decide_request(const struct decision *d, const struct step_request *r)
{
    /* An undeleted topic gets its start offsets from the summaries of the deleted topic. */
    const bool reads_deleted_topic =
        r->api == API_ReadShareGroupStateSummary && image_deleted_topic(d->ss->image, d->in->topic_id);

    if (!partition_exists(d->ss, d->in) && !reads_deleted_topic)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    switch (r->api) {
    case API_InitializeShareGroupState:
        return initialize_state(d);
    case API_ReadShareGroupState:
        return read_state(d, r->arena);
    case API_WriteShareGroupState:
        return write_state(d);
    case API_DeleteShareGroupState:
        add_record(d->fx, SHARE_SNAPSHOT, d->in, NULL, d->now);
        return E_OK;
    default:
        summarize_state(d);
        return E_OK;
    }
}

void share_states_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx)
{
    struct share_states *ss = core;
    struct decision d = {ss, r->in, r->out, map_get(&ss->by_key, make_key(ss, r->in)), now, fx};
    const char *fault = find_request_fault(&d, r->api);

    arena_reset(&ss->scratch);
    fx->allowance = r->arena->allowance;
    enum err err = E_INVALID_REQUEST;
    if (!fault)
        err = decide_request(&d, r);
    if (err)
        share_states_refuse(r, err);
    if (fault)
        d.out->error_message = SLICE(fault);
    list_add(&fx->responses_committed, &r->link);
}

void share_states_refuse(struct step_request *r, enum err err)
{
    const struct share_entry *in = r->in;

    *(struct share_entry *)r->out = (struct share_entry){.topic_id = in->topic_id,
                                                         .partition = in->partition,
                                                         .delivery_complete_count = -1,
                                                         .error_code = err_wire(err)};
}

/* ---- checkpoints and deleted topics ---- */

static void add_task(struct step_effects *fx, enum share_states_task task)
{
    *vector_add(fx->arena.heap, &fx->tasks) = arena_copy(&fx->arena, slice_of(&task, sizeof(task))).p;
}

/* Visits the next states of the sweep. The sweep ends with a step that finds no more states. That step has no
 * records, so all the sweep's appends have succeeded by then, and a running checkpoint is complete. */
static void continue_sweep(struct share_states *ss, struct step_time now, struct step_effects *fx)
{
    const struct stored_state *s;
    size_t bytes = 0;

    while (bytes < SWEEP_BYTES && (s = map_next(&ss->by_key, &ss->sweep_at))) {
        bytes += state_bytes(&s->entry);
        if (!is_needed(ss, s))
            add_record(fx, SHARE_SNAPSHOT, &s->entry, NULL, now);
        else if (s->checkpoint != ss->checkpoint_begin)
            add_snapshot(fx, s->entry, now);
    }
    if (bytes > 0)
        return;
    ss->sweep_ms = NEVER;
    if (ss->checkpoint_end == NEVER) {
        ss->prune_ms = now.ms + SHARE_PRUNE_INTERVAL_MS;
        add_task(fx, SHARE_TASK_END_CHECKPOINT);
    }
}

int64_t share_states_due(const void *core)
{
    const struct share_states *ss = core;

    return min(ss->sweep_ms, ss->prune_ms);
}

void share_states_tick(void *core, struct step_time now, struct step_effects *fx)
{
    struct share_states *ss = core;

    if (ss->sweep_ms <= now.ms) {
        continue_sweep(ss, now, fx);
    } else if (ss->prune_ms <= now.ms) {
        ss->prune_ms = now.ms + SHARE_PRUNE_INTERVAL_MS;
        add_task(fx, SHARE_TASK_PRUNE);
    }
}

int64_t share_states_prune(struct share_states *ss, int64_t log_end, int64_t durable_end)
{
    int64_t redundant_end = ss->checkpoint_begin;

    if (durable_end < ss->checkpoint_end)
        return 0; /* the checkpoint is still being written, or isn't safe on disk yet */
    /* Wait until the log has grown by more records than a checkpoint has, so that checkpoints write fewer
     * records than requests do. */
    if (log_end - ss->checkpoint_end > ss->by_key.count) {
        ss->checkpoint_begin = log_end;
        ss->checkpoint_end = NEVER;
        begin_sweep(ss, 0);
    }
    return redundant_end;
}

void share_states_end_checkpoint(struct share_states *ss, int64_t log_end)
{
    ss->checkpoint_end = log_end;
}
