#include "kafka.h"

void kafka_start(struct kafka_controller *c)
{
    struct kafka *k = c->kafka;

    sim_note(k->s, "Kafka starts on node %d", c->id);
    c->log = log_tree_read_log(k->tree, c->id, METADATA_LOG);
    c->high_watermark = c->log.snapshot->end;
    c->io = sim_node(k->s, c->id);
    (void)sim_call(k->s, c->io, LOOP_NET, kafka_listen, c);
}

void kafka_stop(struct kafka_controller *c)
{
    const struct stored_log *log = &c->log;

    if (!c->io)
        return;
    sim_note(c->kafka->s,
             "Kafka stops on node %d in epoch %d: log %lld to %lld of epoch %d, snapshot %lld, voters %#x",
             c->id, log->epoch, (long long)log->start, (long long)log->last->end, log->last->epoch,
             (long long)log->snapshot->end, log->last->voters);
    sim_crash(c->kafka->s, c->id, SIM_PROCESS);
    kafka_write_log(c);
    c->io = NULL;
    c->leads = false;
}

static bool is_active(const struct kafka_controller *c)
{
    return c->io && !sim_paused(c->kafka->s, c->id);
}

static bool call_arrives(const struct kafka_controller *from, const struct kafka_controller *to)
{
    const struct kafka *k = from->kafka;

    return from != to && is_active(to) && (k->isolated >> from->id & 1) == (k->isolated >> to->id & 1) &&
           sim_below(k->s, 8) > 0;
}

static void learn_epoch(struct kafka_controller *c, int32_t epoch)
{
    if (epoch <= c->log.epoch)
        return;
    c->log.epoch = epoch;
    c->log.voted = c->log.leader = -1;
    c->leads = false;
}

/* ---- elections ---- */

bool kafka_grants_vote(const struct stored_log *voter, int candidate, int32_t epoch,
                       const struct tree_batch *last)
{
    bool is_free = voter->leader < 0 && (voter->voted < 0 || voter->voted == candidate);

    if (epoch < voter->epoch || (epoch == voter->epoch && !is_free))
        return false;
    return last->epoch != voter->last->epoch ? last->epoch > voter->last->epoch
                                             : last->end >= voter->last->end;
}

static void stand_for_election(struct kafka_controller *c)
{
    struct kafka *k = c->kafka;
    uint32_t voters = c->log.last->voters, votes = 1u << c->id;

    if (!(voters & votes))
        return;
    learn_epoch(c, c->log.epoch + 1);
    c->log.voted = c->id;
    for (struct kafka_controller *v = k->v + 1; v <= k->v + k->n; v++) {
        if (!(voters >> v->id & 1) || !call_arrives(c, v))
            continue;
        learn_epoch(v, c->log.epoch);
        if (kafka_grants_vote(&v->log, c->id, c->log.epoch, c->log.last)) {
            v->log.voted = c->id;
            votes |= 1u << v->id;
        }
    }
    if (!is_majority_of(votes, voters))
        return;
    sim_note(k->s, "Kafka's node %d leads epoch %d from offset %lld", c->id, c->log.epoch,
             (long long)c->log.last->end);
    c->leads = true;
    c->log.leader = c->id;
    memset(c->fetch_offsets, 0, sizeof(c->fetch_offsets));
    kafka_append_leader_change(c, votes);
    if (c->log.last->in_transaction)
        kafka_append_records(c, &(struct meta_record){.type = RECORD_ABORT_TRANSACTION}, 1);
}

/* ---- the leader ---- */

static void raise_high_watermark(struct kafka_controller *c)
{
    for (struct tree_batch *b = c->log.last; b->epoch == c->log.epoch && b->end > c->high_watermark;
         b = b->previous) {
        uint32_t holders = 1u << c->id;

        for (int i = 1; i <= c->kafka->n; i++)
            holders |= (uint32_t)(c->fetch_offsets[i] >= b->end) << i;
        if (is_majority_of(holders, c->log.last->voters)) {
            c->high_watermark = b->end;
            log_tree_commit(c->kafka->tree, c->id, b);
            c->leads = b->voters >> c->id & 1; /* it resigns when its own removal has committed */
        }
    }
}

/* One voter at a time, after a commit in this epoch. A new voter must have caught up. */
static void change_voters(struct kafka_controller *c)
{
    const struct tree_batch *committed = log_tree_prefix(c->log.last, c->high_watermark);
    int other = 1 + (int)sim_below(c->kafka->s, (uint64_t)c->kafka->n);

    if (committed->voters == 1u << other || committed->epoch != c->log.epoch ||
        committed->voters != c->log.last->voters)
        return;
    if (committed->voters >> other & 1 ? sim_below(c->kafka->s, 4) == 0
                                       : c->fetch_offsets[other] >= committed->end)
        kafka_append_voters(c, committed->voters ^ 1u << other);
}

static void append_metadata(struct kafka_controller *c)
{
    static const int16_t metadata_versions[] = {21, 25, 30}; /* of Kafka 3.9, 4.0 and 4.3 */
    struct kafka *k = c->kafka;
    struct meta_record v[5];
    int n = 0;

    if (c->log.last->metadata_version == 0)
        v[n++] = (struct meta_record){.type = RECORD_FEATURE,
                                      .feature = {.name = SLICE("metadata.version"),
                                                  .feature_level = metadata_versions[sim_below(k->s, 3)]}};
    else if (!c->log.last->in_transaction && sim_below(k->s, 8) == 0)
        v[n++] = (struct meta_record){.type = RECORD_BEGIN_TRANSACTION};
    for (int left = (int)sim_below(k->s, 3); left > 0; left--) {
        const char *name = arena_printf(&k->tree->arena, "kafka-%d", k->markers++);

        v[n++] = (struct meta_record){.type = RECORD_CONFIG,
                                      .config = {.resource_type = MARKER_RESOURCE,
                                                 .resource_name = SLICE(name),
                                                 .name = SLICE("interval.ms"),
                                                 .value = SLICE("1000")}};
    }
    if (c->log.last->in_transaction && sim_below(k->s, 2))
        v[n++] = (struct meta_record){.type = RECORD_END_TRANSACTION};
    if (n == 0)
        v[n++] = (struct meta_record){.type = RECORD_NO_OP};
    kafka_append_records(c, v, n);
}

static struct tree_batch *last_of_epoch(struct tree_batch *last, int32_t epoch)
{
    while (last->previous && last->epoch > epoch)
        last = last->previous;
    return last;
}

struct kafka_fetched kafka_fetch(const struct kafka_controller *leader, int64_t offset, int32_t epoch)
{
    const struct stored_log *log = &leader->log;
    struct tree_batch *matching = last_of_epoch(log->last, epoch);

    if (offset < log->start || matching->end < log->start || (offset == 0 && log->snapshot->end > 0))
        return (struct kafka_fetched){FETCHED_SNAPSHOT, log->snapshot};
    if (matching->epoch != epoch || matching->end < offset)
        return (struct kafka_fetched){FETCHED_DIVERGENCE, matching};
    return (struct kafka_fetched){
        FETCHED_BATCHES, log_tree_prefix(log->last, offset + (int64_t)sim_below(leader->kafka->s, 40))};
}

/* ---- followers ---- */

static void fetch_from(struct kafka_controller *c, struct kafka_controller *leader)
{
    struct stored_log *log = &c->log;
    struct kafka_fetched f = kafka_fetch(leader, log->last->end, log->last->epoch);

    learn_epoch(leader, log->epoch);
    if (!leader->leads)
        return;
    learn_epoch(c, leader->log.epoch);
    log->leader = leader->id;
    if (f.kind == FETCHED_SNAPSHOT) {
        kafka_copy_snapshot(c, leader);
        log->last = log->snapshot = f.last;
        log->start = c->high_watermark = f.last->end;
    } else if (f.kind == FETCHED_DIVERGENCE) {
        log->last = log_tree_prefix(last_of_epoch(log->last, f.last->epoch), f.last->end);
        SIM_CHECK(log->last->end >= c->high_watermark, "Kafka's node %d truncates committed metadata", c->id);
    } else {
        int64_t committed = log_tree_prefix(f.last, leader->high_watermark)->end;

        leader->fetch_offsets[c->id] = log->last->end;
        raise_high_watermark(leader);
        log->last = f.last;
        if (committed > c->high_watermark)
            c->high_watermark = committed;
    }
}

/* The log keeps its start, or begins at the previous snapshot or at the new one. */
static void take_snapshot(struct kafka_controller *c)
{
    struct tree_batch *b = log_tree_prefix(c->log.last, c->high_watermark);
    const int64_t starts[] = {c->log.start, c->log.snapshot->end, b->end};

    if (b->end <= c->log.snapshot->end || b->in_transaction || b->metadata_version == 0)
        return;
    kafka_write_snapshot(c, b);
    c->log.snapshot = b;
    c->log.start = starts[sim_below(c->kafka->s, 3)];
}

static void take_step(struct kafka_controller *c)
{
    struct kafka *k = c->kafka;

    if (sim_below(k->s, 20) == 0) {
        take_snapshot(c);
    } else if (c->leads) {
        if (k->tree->is_dynamic && k->tree->committed->metadata_version && sim_below(k->s, 2))
            change_voters(c);
        else
            append_metadata(c);
        raise_high_watermark(c);
    } else {
        bool has_leader = false;

        for (struct kafka_controller *v = k->v + 1; v <= k->v + k->n; v++) {
            if (v->leads && call_arrives(c, v)) {
                fetch_from(c, v);
                has_leader = true;
            }
        }
        if (!has_leader && sim_below(k->s, 3) == 0)
            stand_for_election(c);
    }
}

void kafka_run(struct kafka *k, int steps)
{
    for (int i = 0; i < steps; i++) {
        struct kafka_controller *c = &k->v[1 + sim_below(k->s, (uint64_t)k->n)];

        if (sim_below(k->s, 30) == 0)
            k->isolated = (uint32_t)sim_random(k->s);
        if (is_active(c))
            take_step(c);
    }
}
