/* A damage is allowed only if a perfect broker could find and repair it, whatever faults follow:
 *
 * 1. Another member of the ISR keeps the offsets. It has their batches below its recovery point, so no power cut takes them, and below its
 *    high watermark, so no truncation does. If the partition is compacted, that replica is whole.
 * 2. The partition isn't being reassigned, which could remove that replica. A later reassignment copies all records first.
 * 3. Above a replica's recovery point, damage may look like an append that a crash left incomplete, and is then cut off without notice.
 *    So there only the records are damaged, unless the node is down and has to catch up before it can lead.
 * 4. A batch's leader epoch can only be checked against leader-epoch-checkpoint, which can only be rebuilt from the batches, and a
 *    follower copies a plausible epoch unchecked. So either is falsified only while all replicas are whole, and nothing else is damaged
 *    until that is repaired. If partitions get new replicas, the wrong epoch is an impossible one. It never looks like a wrong digit
 *    in the file: it isn't that of the next or the previous batch, and the only batch of an epoch gets one that is out of order.
 * 5. In a compacted log no damage leaves valid batches in rising order: compaction could have left the same. So a replica with a
 *    flipped offset gets no further damage, which could remove the only batch that contradicts that offset. */
#include "injector.h"
#include "base/codec.h"
#include "log/damage/ranges.h"
#include "newest_metadata.h"
#include "replica_files.h"
#include "tests/sim/scenario.h"

enum { REPLICAS = 3, REPLICAS_MAX = 5, TRIES = 12, SECTOR = 512, SECTORS_MAX = 8, REPAIR_S = 90 };
enum { LENGTH_AT = 8, EPOCH_AT = 12, CRC_AT = 17 };

/* A batch in which a bit was flipped that the CRC covers. */
struct spoiled_batch {
    int node;
    uint32_t fingerprint;
};

struct target {
    struct partition_name name;
    VECTOR(struct spoiled_batch) spoiled;
    int64_t
        damaged_until; /* when it was found whole after its last damage; INT64_MAX: not yet; -1: it was never damaged */
};

struct injector {
    struct sim *s;
    struct heap *heap;
    int nodes;
    bool moves;
    VECTOR(struct target) targets;
    struct injector_tally tally;
};

/* One partition as the disks show it, and the place that is to be damaged. */
struct attempt {
    struct injector *j;
    struct target *target;
    const struct model_part *state;
    struct replica_files replicas[REPLICAS_MAX];
    int n_replicas; /* more than REPLICAS during a reassignment, and after some that were canceled */
    const struct replica_files *victim;
    const struct stored_batch *batch; /* one of the victim's */
    const struct stored_segment *segment;
    int64_t last_damaged; /* an offset that the previous victim has lost; -1: there was none */
};

/* ---- the rules ---- */

static bool keeps(const struct replica_files *r, struct offset_range lost)
{
    int64_t next = lost.first;

    if (lost.end > r->recovery_point || lost.end > r->high_watermark)
        return false;
    if (r->partition->compacted)
        return !r->flaw;
    for (int i = 0; i < r->batches.n && next < lost.end; i++)
        if (r->batches.v[i].view.base_offset <= next && r->batches.v[i].view.last_offset >= next)
            next = r->batches.v[i].view.last_offset + 1;
    return next >= lost.end;
}

static int count_keepers(const struct attempt *a, struct offset_range lost)
{
    int n = 0;

    for (const struct replica_files *r = a->replicas; r < a->replicas + REPLICAS; r++)
        n += r != a->victim && has_node(a->state->isr, r->node) && keeps(r, lost);
    return n;
}

static int count_damaged(const struct attempt *a)
{
    int n = 0;

    for (const struct replica_files *r = a->replicas; r < a->replicas + REPLICAS; r++)
        n += r->flaw || !r->dir;
    return n;
}

static bool must_catch_up(const struct attempt *a)
{
    int node = a->victim->node;

    return !sim_up(a->j->s, node) && a->state->leader > 0 && !has_node(a->state->isr | a->state->elr, node);
}

/* Rules 1 and 3. */
static bool may_lose(const struct attempt *a, struct offset_range lost)
{
    return count_keepers(a, lost) > 0 && (lost.end <= a->victim->recovery_point || must_catch_up(a));
}

/* Rule 4. */
static bool may_falsify_epoch(const struct attempt *a, struct offset_range r)
{
    return count_damaged(a) == 0 && count_keepers(a, r) == REPLICAS - 1 && r.end <= a->victim->recovery_point;
}

static bool looks_like_wrong_digit(const struct attempt *a, int32_t epoch)
{
    const struct stored_batch *b = a->batch, *first = a->victim->batches.v;
    const int32_t before = b > first ? b[-1].view.leader_epoch : -1;
    const int32_t after = b + 1 < first + a->victim->batches.n ? b[1].view.leader_epoch : UINT16_MAX;
    const bool is_alone = before != b->view.leader_epoch && after != b->view.leader_epoch;

    return epoch == before || epoch == after || (is_alone && before < epoch && epoch < after);
}

static bool has_false_epoch(const struct attempt *a)
{
    for (const struct replica_files *r = a->replicas; r < a->replicas + REPLICAS; r++)
        if (r->has_flipped_epoch || (r->dir && replica_check_epochs(r)))
            return true;
    return false;
}

/* Returns the offsets that are lost with the bytes from `from` to `to` of the segment, with any damage that adjoins them. */
static struct offset_range offsets_at(const struct attempt *a, int64_t from, int64_t to)
{
    const struct replica_files *r = a->victim;
    struct offset_range lost = {a->segment->base, replica_segment_end(r, a->batch->segment)};

    for (const struct stored_batch *b = r->batches.v; b < r->batches.v + r->batches.n; b++) {
        if (b->segment == a->batch->segment && b->at + (int64_t)b->view.len <= from)
            lost.first = b->view.last_offset + 1;
        if (b->segment == a->batch->segment && b->at >= to && b->view.base_offset < lost.end)
            lost.end = b->view.base_offset;
    }
    return lost;
}

static struct offset_range offsets_of_batch(const struct attempt *a)
{
    return offsets_at(a, a->batch->at, a->batch->at + (int64_t)a->batch->view.len);
}

static bool is_active(const struct attempt *a)
{
    return a->batch->segment == a->victim->segments.n - 1;
}

/* A process that appends to a file doesn't notice if the file is cut or removed. No disk does that. */
static bool is_appended_to(const struct attempt *a)
{
    return is_active(a) && sim_up(a->j->s, a->victim->node);
}

/* ---- the kinds of damage; each returns false if it isn't allowed ---- */

static int64_t random_below(const struct attempt *a, int64_t n)
{
    return (int64_t)sim_below(a->j->s, (uint64_t)n);
}

static bool flip_bit(const struct attempt *a, const char *path, int64_t at, int bit)
{
    sim_note(a->j->s, "node %d: bit %d of byte %lld of %s flips", a->victim->node, bit, (long long)at, path);
    return sim_file_flip(a->j->s, a->victim->node, path, at, (uint8_t)(1 << bit)) == E_OK;
}

static bool flip_in_file(const struct attempt *a, const char *path)
{
    int64_t size = sim_file_size(a->j->s, a->victim->node, path);
    int64_t at = size > 0 ? random_below(a, size) : -1;

    return at >= 0 && flip_bit(a, path, at, (int)random_below(a, 8));
}

static bool flip_in_batch(const struct attempt *a, int64_t from, int64_t to)
{
    int64_t at = a->batch->at + from + random_below(a, to - from);

    return flip_bit(a, a->segment->path, at, (int)random_below(a, 8));
}

/* The fingerprint covers the CRC field too. */
static uint32_t fingerprint(const uint8_t *batch, size_t len)
{
    return crc32c(0, batch + CRC_AT, len - CRC_AT);
}

/* Flips a bit that makes the batch's CRC wrong, and remembers the batch that results. */
static bool spoil_batch(const struct attempt *a, int64_t from, int64_t to)
{
    const struct replica_files *r = a->victim;
    size_t len = a->batch->view.len;
    uint8_t *bytes = arena_alloc(r->arena, len);

    if (!flip_in_batch(a, from, to))
        return false;
    (void)sim_file_read(r->s, r->node, a->segment->path, a->batch->at, bytes, len, &len);
    *vector_add(a->j->heap, &a->target->spoiled) = (struct spoiled_batch){r->node, fingerprint(bytes, len)};
    return true;
}

/* Flips a bit of the big-endian field that ends before `field_end`, and remembers the header that results. */
static bool flip_unchecked_field(const struct attempt *a, int64_t field_end, int bit, struct flipped_header f)
{
    *vector_add(a->j->heap, &a->target->name.flipped) = f;
    return flip_bit(a, a->segment->path, a->batch->at + field_end - 1 - bit / 8, bit % 8);
}

static bool remove_path(const struct attempt *a, const char *path)
{
    sim_note(a->j->s, "node %d: %s vanishes", a->victim->node, path);
    return sim_file_remove(a->j->s, a->victim->node, path) == E_OK;
}

static bool damage_record_bit(const struct attempt *a)
{
    return a->batch->view.len > BATCH_HEAD && count_keepers(a, offsets_of_batch(a)) > 0 &&
           spoil_batch(a, BATCH_HEAD, (int64_t)a->batch->view.len);
}

static bool damage_checked_header_bit(const struct attempt *a)
{
    return may_lose(a, offsets_of_batch(a)) && spoil_batch(a, CRC_AT, BATCH_HEAD);
}

static bool damage_offset_bit(const struct attempt *a)
{
    struct offset_range room = offsets_of_batch(a);
    struct flipped_header f = {.header = a->batch->view};
    int bit = (int)random_below(a, random_below(a, 2) ? 12 : 62);
    bool may_end_anywhere =
        a->target->name.compacted && room.end >= a->victim->end && room.end > a->victim->recovery_point;

    f.header.base_offset ^= INT64_C(1) << bit;
    f.header.last_offset = f.header.base_offset + f.header.last_offset_delta;
    if (f.header.base_offset >= room.first &&
        (f.header.last_offset < room.end || may_end_anywhere)) /* rule 5 */
        return false;
    return may_lose(a, room) && flip_unchecked_field(a, LENGTH_AT, bit, f);
}

static bool damage_length_bit(const struct attempt *a)
{
    return may_lose(a, offsets_of_batch(a)) && flip_in_batch(a, LENGTH_AT, EPOCH_AT);
}

static bool damage_epoch_bit(const struct attempt *a)
{
    struct flipped_header f = {.header = a->batch->view, .in_epoch = true};
    int bit = a->j->moves || random_below(a, 2) ? 16 + (int)random_below(a, 16) : (int)random_below(a, 6);

    f.header.leader_epoch = (int32_t)((uint32_t)f.header.leader_epoch ^ UINT32_C(1) << bit);
    return !looks_like_wrong_digit(a, f.header.leader_epoch) && may_falsify_epoch(a, offsets_of_batch(a)) &&
           flip_unchecked_field(a, BATCH_MAGIC_AT, bit, f);
}

static bool damage_magic_bit(const struct attempt *a)
{
    return may_lose(a, offsets_of_batch(a)) && flip_in_batch(a, BATCH_MAGIC_AT, CRC_AT);
}

static bool damage_zeroed_sectors(const struct attempt *a)
{
    int64_t size = (int64_t)a->segment->bytes.len, from = a->batch->at / SECTOR * SECTOR;
    int64_t to = from + SECTOR * (1 + random_below(a, SECTORS_MAX));

    to = to < size ? to : size;
    if (!may_lose(a, offsets_at(a, from, to)))
        return false;
    sim_note(a->j->s, "node %d: bytes %lld to %lld of %s become zeros", a->victim->node, (long long)from,
             (long long)to - 1, a->segment->path);
    for (int64_t at = from; at < to; at++)
        (void)sim_file_flip(a->j->s, a->victim->node, a->segment->path, at, a->segment->bytes.p[at]);
    return true;
}

static bool damage_cut_file(const struct attempt *a)
{
    bool within_batch = a->target->name.compacted || random_below(a, 2); /* rule 5 */
    int64_t size = a->batch->at + (within_batch ? 1 + random_below(a, (int64_t)a->batch->view.len - 1) : 0);

    if (is_appended_to(a) || !may_lose(a, offsets_at(a, size, INT64_MAX)))
        return false;
    sim_note(a->j->s, "node %d: %s is cut at %lld", a->victim->node, a->segment->path, (long long)size);
    return sim_file_cut(a->j->s, a->victim->node, a->segment->path, size) == E_OK;
}

/* Retention removes the first segment with all its files, and compaction any. So there an index has to stay. */
static bool damage_missing_segment(const struct attempt *a)
{
    static const char *const others[] = {".index", ".timeindex", ".txnindex"};

    if (is_appended_to(a) || !may_lose(a, offsets_at(a, 0, INT64_MAX)))
        return false;
    if (a->batch->segment == 0 && a->victim->recovery_point <= a->segment->base) /* as after a power cut */
        return false;
    if (sim_file_size(a->j->s, a->victim->node,
                      replica_segment_path(a->victim, a->batch->segment, ".timeindex")) < 0)
        return false;
    if (a->batch->segment > 0 && !a->target->name.compacted && random_below(a, 2))
        for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
            (void)remove_path(a, replica_segment_path(a->victim, a->batch->segment, others[i]));
    return remove_path(a, a->segment->path);
}

static bool damage_missing_directory(const struct attempt *a)
{
    const struct replica_files *r = a->victim;

    return r->stopped_cleanly &&
           may_lose(a, (struct offset_range){0, replica_segment_end(r, r->segments.n - 1)}) &&
           remove_path(a, r->dir);
}

static const char *any_index(const struct attempt *a)
{
    return replica_segment_path(a->victim, a->batch->segment, random_below(a, 2) ? ".index" : ".timeindex");
}

static bool damage_index_bit(const struct attempt *a)
{
    return flip_in_file(a, any_index(a));
}

static bool damage_missing_index(const struct attempt *a)
{
    return !is_appended_to(a) && remove_path(a, any_index(a));
}

static bool damage_epochs_file_bit(const struct attempt *a)
{
    return may_falsify_epoch(a, (struct offset_range){0, a->victim->recovery_point}) &&
           flip_in_file(a, replica_epochs_path(a->victim));
}

static bool damage_missing_epochs_file(const struct attempt *a)
{
    return remove_path(a, replica_epochs_path(a->victim));
}

static bool (*const damage_functions[])(const struct attempt *a) = {
#define DAMAGE(name) damage_##name,
#include "kinds.def"
#undef DAMAGE
};

/* ---- choosing a damage ---- */

/* Reads the partition's replicas. Returns false if it doesn't exist yet, is being reassigned, or its state may not have committed. */
static bool read_replicas(struct attempt *a, const struct newest_metadata *m, struct arena *arena)
{
    a->state = newest_partition(m, a->target->name.topic, a->target->name.index);
    if (!a->state || __builtin_popcount(a->state->replicas) != REPLICAS || a->state->from >= m->majority_end)
        return false;
    for (int node = 1; node <= a->j->nodes; node++)
        if (has_node(a->state->replicas, node))
            a->replicas[a->n_replicas++] = replica_files_read(a->j->s, arena, node, &a->target->name);
    return true;
}

/* Chooses a batch of the victim: often one of the last, or the one that the previous victim has lost. */
static void choose_batch(struct attempt *a)
{
    int n = a->victim->batches.n, back = (int)random_below(a, random_below(a, 3) || n < 40 ? n : 40);

    if (a->last_damaged >= 0 && random_below(a, 2))
        for (back = 0; back < n - 1 && a->victim->batches.v[n - 1 - back].view.base_offset > a->last_damaged;)
            back++;
    a->batch = &a->victim->batches.v[n - 1 - back];
    a->segment = &a->victim->segments.v[a->batch->segment];
}

static void add_to_tally(const struct attempt *a, enum damage_kind kind)
{
    struct injector_tally *t = &a->j->tally;
    const struct replica_files *r = a->victim;
    int others = count_damaged(a) - (r->flaw != NULL);

    t->kinds[kind]++;
    ++*(sim_up(a->j->s, r->node) ? &t->running : r->stopped_cleanly ? &t->stopped : &t->crashed);
    ++*(a->state->leader == r->node ? &t->leaders : &t->followers);
    ++*(a->target->name.compacted ? &t->compacted : &t->plain);
    if (kind >= DAMAGE_missing_directory)
        return;
    ++*(is_active(a) ? &t->active : &t->closed);
    t->second += others == 1;
    t->third += others == 2;
}

/* Returns true if it damaged the replica. */
static bool damage_replica(struct attempt *a, const struct replica_files *victim)
{
    a->victim = victim;
    if (victim->batches.n == 0 || victim->swapping || has_false_epoch(a))
        return false;
    if (a->target->name.compacted && victim->has_flipped_offset) /* rule 5 */
        return false;
    for (int i = 0; i < TRIES; i++) {
        bool rare_chance = i == 0 && victim->stopped_cleanly && random_below(a, 4) == 0;
        enum damage_kind kind = rare_chance ? DAMAGE_missing_directory : random_below(a, DAMAGE_KINDS);

        choose_batch(a);
        if (damage_functions[kind](a)) {
            add_to_tally(a, kind);
            a->target->damaged_until = INT64_MAX;
            a->last_damaged = a->batch->view.base_offset;
            return true;
        }
    }
    return false;
}

static int choose_first_victim(const struct attempt *a)
{
    int first = (int)random_below(a, REPLICAS);

    for (int i = 0; i < REPLICAS; i++)
        if (!sim_up(a->j->s, a->replicas[(first + i) % REPLICAS].node))
            return (first + i) % REPLICAS;
    return first;
}

static void damage_partition(struct injector *j, struct target *t, const struct newest_metadata *m)
{
    struct attempt a = {.j = j, .target = t, .last_damaged = -1};
    struct arena arena;

    arena_init(&arena, j->heap, SIZE_MAX);
    if (read_replicas(&a, m, &arena)) {
        int first = choose_first_victim(&a), n = 1 + (int)random_below(&a, REPLICAS);

        for (int i = 0; i < n; i++) {
            struct replica_files *r = &a.replicas[(first + i) % REPLICAS];

            if (damage_replica(&a, r) && i + 1 < n)
                *r = replica_files_read(j->s, &arena, r->node, &a.target->name);
        }
    }
    arena_drop(&arena);
}

void injector_damage(struct injector *j)
{
    struct newest_metadata m = newest_metadata_read(j->s);

    damage_partition(j, &j->targets.v[sim_below(j->s, (uint64_t)j->targets.n)], &m);
    newest_metadata_drop(&m);
}

void injector_damage_all(struct injector *j)
{
    struct newest_metadata m = newest_metadata_read(j->s);

    for (int i = 0; i < j->targets.n; i++)
        damage_partition(j, &j->targets.v[i], &m);
    newest_metadata_drop(&m);
}

/* ---- the judge ---- */

/* Returns a node on which the batch was spoiled, if possible `node`. 0: none. */
static int origin_of_damage(const struct target *t, const struct batch_view *v, int node)
{
    uint32_t wanted = fingerprint(v->p, v->len);
    int origin = 0;

    for (int i = 0; i < t->spoiled.n && origin != node; i++)
        if (t->spoiled.v[i].fingerprint == wanted)
            origin = t->spoiled.v[i].node;
    return origin;
}

void injector_check_no_spread(struct injector *j, int node, const char *text)
{
    for (const struct target *t = j->targets.v; t < j->targets.v + j->targets.n; t++) {
        struct replica_files r = {0};
        struct arena arena;

        arena_init(&arena, j->heap, SIZE_MAX);
        if (strstr(text, arena_printf(&arena, "%s-%d", t->name.topic, t->name.index)))
            r = replica_files_read(j->s, &arena, node, &t->name);
        for (int i = 0; i < r.invalid.n; i++) {
            int origin = origin_of_damage(t, &r.invalid.v[i], node);

            SIM_CHECK(origin == 0 || origin == node,
                      "%s on node %d has copied the damaged batch at %lld from node %d", r.dir, node,
                      (long long)r.invalid.v[i].base_offset, origin);
        }
        arena_drop(&arena);
    }
}

/* A repair ends a segment with such a batch if compaction has removed its last offsets. */
static bool is_filler(const struct batch_view *v)
{
    return v->count == 0 && v->max_timestamp < 0;
}

static const char *compare_replicas(const struct replica_files *r, const struct replica_files *other)
{
    const struct stored_batch *theirs = other->batches.v, *end = theirs + other->batches.n;

    if (r->end < other->high_watermark)
        return arena_printf(r->arena, "it ends at %lld, but node %d has committed up to %lld",
                            (long long)r->end, other->node, (long long)other->high_watermark);
    for (int i = 0; i < r->batches.n && r->batches.v[i].view.base_offset < other->high_watermark; i++) {
        const struct batch_view *v = &r->batches.v[i].view;

        while (theirs < end && theirs->view.last_offset < v->base_offset)
            theirs++;
        if (theirs == end || theirs->view.base_offset > v->last_offset)
            continue;
        if (r->partition->compacted && (is_filler(v) || is_filler(&theirs->view)))
            continue;
        if (theirs->view.base_offset != v->base_offset || theirs->view.last_offset != v->last_offset ||
            theirs->view.leader_epoch != v->leader_epoch ||
            (theirs->view.crc != v->crc && !r->partition->compacted))
            return arena_printf(r->arena, "its batch at %lld differs from that of node %d",
                                (long long)v->base_offset, other->node);
    }
    return NULL;
}

static const char *find_flaw(const struct attempt *a, const struct replica_files *r)
{
    const char *flaw = r->flaw;

    if (!flaw && r->dir)
        flaw = replica_check_indexes(r);
    if (!flaw && r->dir)
        flaw = replica_check_epochs(r);
    for (int i = 0; i < a->n_replicas && !flaw; i++)
        flaw = compare_replicas(r, &a->replicas[i]);
    return flaw;
}

/* Finds the replicas by their directories, because a long run may have deleted the start of the metadata logs. A partition without
 * records may lack some. */
static void find_replicas(struct attempt *a, struct arena *arena)
{
    struct replica_files absent = {0};

    for (int node = 1; node <= a->j->nodes; node++) {
        struct replica_files r = replica_files_read(a->j->s, arena, node, &a->target->name);

        *(r.dir ? &a->replicas[a->n_replicas++] : &absent) = r;
    }
    while (a->n_replicas < REPLICAS)
        a->replicas[a->n_replicas++] = absent;
}

/* Returns true if all replicas are whole. If they aren't and `last_chance` is set, it fails. */
static bool is_whole(struct injector *j, struct target *t, bool last_chance)
{
    struct attempt a = {.j = j, .target = t};
    struct arena arena;
    bool whole = true;

    arena_init(&arena, j->heap, SIZE_MAX);
    find_replicas(&a, &arena);
    for (int i = 0; i < a.n_replicas && whole; i++) {
        const char *flaw = find_flaw(&a, &a.replicas[i]);

        SIM_CHECK(!flaw || !last_chance, "%s-%d on node %d isn't repaired: %s", t->name.topic, t->name.index,
                  a.replicas[i].node, flaw);
        whole = !flaw;
    }
    arena_drop(&arena);
    return whole;
}

void injector_await_repair(struct injector *j, int64_t throttled_ns, void (*start_nodes)(void *arg),
                           void *arg)
{
    int64_t deadline = sim_now(j->s) + REPAIR_S * NS_PER_S + throttled_ns;

    for (struct target *t = j->targets.v; t < j->targets.v + j->targets.n; t++) {
        while (!is_whole(j, t, sim_now(j->s) > deadline)) {
            start_nodes(arg);
            (void)sim_run(j->s, NULL, NULL, 2 * NS_PER_S);
        }
        if (t->damaged_until == INT64_MAX)
            t->damaged_until = sim_now(j->s);
    }
}

/* ---- for clients ---- */

static const struct target *find_target(const struct injector *j, const char *topic, int32_t index)
{
    for (int i = 0; j && i < j->targets.n; i++)
        if (j->targets.v[i].name.index == index && strcmp(j->targets.v[i].name.topic, topic) == 0)
            return &j->targets.v[i];
    return NULL;
}

bool injector_was_damaged(const struct injector *j, const char *topic, int32_t index, int64_t since_ns)
{
    const struct target *t = find_target(j, topic, index);

    return t && t->damaged_until >= since_ns;
}

struct slice injector_trim_records(const struct injector *j, const char *topic, int32_t index,
                                   struct slice records)
{
    const struct target *t = find_target(j, topic, index);
    struct slice rest = records;
    struct batch_view v;

    if (!t || t->damaged_until < 0)
        return records;
    for (records.len = 0; batch_next(&rest, &v) == E_OK && is_batch_valid(&t->name, &v);)
        records.len += v.len;
    return records;
}

/* ---- the injector ---- */

struct injector *injector_new(struct sim *s, int nodes, bool moves)
{
    struct heap *heap = heap_new(true);
    struct injector *j = heap_alloc(heap, sizeof(*j));

    *j = (struct injector){.s = s, .heap = heap, .nodes = nodes, .moves = moves};
    return j;
}

void injector_drop(struct injector *j)
{
    heap_drop(j->heap);
}

void injector_add_topic(struct injector *j, const char *topic, int partitions, bool compacted)
{
    for (int i = 0; i < partitions; i++)
        *vector_add(j->heap, &j->targets) = (struct target){
            .name = {.topic = topic, .index = i, .compacted = compacted}, .damaged_until = -1};
}

const struct injector_tally *injector_tally(const struct injector *j)
{
    return &j->tally;
}
