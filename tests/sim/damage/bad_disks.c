#include "bad_disks.h"
#include "file_faults.h"
#include "misdirected.h"
#include "recipes.h"
#include "removed_strays.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>
#include <stdlib.h>

enum { TRIES = 20, FAULTS_MAX = 3, REPAIR_S = 90, SCRUB_S = 25 };
enum { MISDIRECTED_KINDS = 1 << FILE_FAULT_misdirected_batches | 1 << FILE_FAULT_misdirected_tail };
static const int64_t LOOK_NS = 1000000000;

struct machine {
    struct recipes recipes;
    struct arena arena; /* of `earlier` */
    struct stored_files earlier;
    /* A folder in `earlier` with records that the node has truncated since; NULL: none. */
    const char *diverged;
    VECTOR(uint64_t)
    misplaced; /* hashes of the headers that faults have made or moved, of batches with valid CRCs */
    struct misdirected_batches misdirected;
    bool hit_txnindex;
    int64_t last_fault_ns;
    int64_t damaged_until; /* INT64_MAX: the cluster hasn't been whole since its last fault */
    int64_t bad_until;     /* INT64_MAX: it is its turn */
};

/* Offsets that one of several damaged replicas has lost. */
struct hole {
    const struct viewed_partition *partition;
    int node;
    int64_t first, end;
};

struct bad_disks {
    struct sim_watcher watcher;
    struct removed_strays *removed_strays;
    struct sim *s;
    struct heap *heap;
    struct arena scratch;
    struct cluster_watch view;
    struct machine machines[VIEW_NODES_MAX + 1];
    int only_node;
    uint32_t kinds; /* a bit for each kind of fault that this seed has */
    bool hits_several, hides_damage;
    bool has_removed_all_manifests;
    VECTOR(struct hole) holes;
    int64_t next_look;
    int64_t scrubbed_ns; /* the turn lasts at least until then */
    uint64_t faults;
    char last_hit[256]; /* faults tend to come close together */
    struct {
        uint32_t nodes; /* that may be damaged */
        int node;
        bool awaits_write; /* or else a truncation, a rename or a removal */
        uint64_t changes_left;
    } trigger;
};

uint32_t bad_disks_nodes(const struct bad_disks *b)
{
    uint32_t nodes = 0;

    for (int node = 1; node <= b->view.n; node++)
        nodes |= bad_disks_was_bad(b, node, INT64_MAX) ? NODE_BIT(node) : 0;
    return nodes;
}

bool bad_disks_was_bad(const struct bad_disks *b, int node, int64_t since_ns)
{
    return b->machines[node].bad_until >= since_ns;
}

bool bad_disks_has_offline_dir(const struct bad_disks *b, int node)
{
    return b->machines[node].recipes.offline;
}

/* ---- one node: Raft's model ---- */

struct voter_log {
    int64_t end;
    int32_t last_epoch, epoch; /* of its last batch, and the newest that it knows */
    bool is_synced;
};

static const char *metadata_path(struct bad_disks *b, int node, const char *name)
{
    return arena_printf(&b->scratch, "%s/%s", b->machines[node].recipes.metadata_dir, name);
}

static struct voter_log read_voter_log(struct bad_disks *b, int node)
{
    struct stored_files files =
        stored_files_list(b->s, &b->scratch, node, metadata_path(b, node, "__cluster_metadata-0"), ".log");
    struct slice state = stored_file_read(b->s, &b->scratch, node,
                                          metadata_path(b, node, "__cluster_metadata-0/weir-quorum-state"));
    const char *epoch = state.p ? strstr((const char *)state.p, "\"epoch\":") : NULL;
    struct voter_log log = {.epoch = epoch ? atoi(strchr(epoch, ':') + 1) : -1, .is_synced = true};
    struct batch_view v;

    for (int i = 0; i < files.n; i++) {
        struct slice rest = stored_file_read(b->s, &b->scratch, node, files.v[i].path);

        log.is_synced &= sim_file_is_synced(b->s, node, files.v[i].path);
        while (path_ends_with(files.v[i].path, ".log") && batch_next(&rest, &v) == E_OK && batch_crc_ok(&v)) {
            log.end = v.last_offset + 1;
            log.last_epoch = v.leader_epoch;
        }
    }
    return log;
}

static bool may_forget(struct bad_disks *b, int voter)
{
    struct voter_log own = read_voter_log(b, voter), one = read_voter_log(b, 1 + voter % VIEW_VOTERS),
                     other = read_voter_log(b, 1 + (voter + 1) % VIEW_VOTERS);

    return one.is_synced && other.is_synced && one.epoch == other.epoch && one.last_epoch == one.epoch &&
           other.last_epoch == one.epoch && one.end == other.end && own.end <= one.end &&
           own.epoch <= one.epoch;
}

static bool is_within_rafts_model(struct bad_disks *b, const struct file_fault *f)
{
    const char *log = metadata_path(b, f->node, "__cluster_metadata-0");

    if (f->node > VIEW_VOTERS || f->kind == FILE_FAULT_new_disk)
        return true;
    if (!path_is_within(f->first, log) && !file_fault_hits(f, log) &&
        !file_fault_hits(f, metadata_path(b, f->node, "meta.properties")))
        return true;
    if ((f->kind == FILE_FAULT_put_back && sim_up(b->s, f->node)) || !may_forget(b, f->node))
        return false;
    tally_add(TALLY_damage_of_metadata, 1);
    return true;
}

/* ---- several replicas: different, checkpointed offsets ---- */

/* Returns the offsets that the fault would take from the replica; none if it hits none of its segments. */
static struct hole predict_hole(const struct file_fault *f, const struct replica_files *r)
{
    struct hole h = {.node = f->node};
    int segment = 0;

    while (segment < r->segments.n && strcmp(r->segments.v[segment].path, f->first) != 0)
        segment++;
    if (segment == r->segments.n)
        return h;
    h.first = r->segments.v[segment].base;
    /* A process may go on appending to its last segment. */
    h.end =
        segment + 1 == r->segments.n && sim_up(f->s, f->node) ? INT64_MAX : replica_segment_end(r, segment);
    for (int i = 0; i < r->batches.n && !r->flaw; i++) {
        const struct stored_batch *batch = &r->batches.v[i];

        if (batch->segment == segment && batch->at + (int64_t)batch->view.len <= f->from)
            h.first = batch->view.last_offset + 1;
        if (batch->segment == segment && batch->at >= f->to)
            h.end = min(h.end, batch->view.base_offset);
    }
    return h;
}

static bool is_hole_allowed(struct bad_disks *b, struct hole h)
{
    const struct viewed_partition *p = h.partition;
    uint32_t whole = p->state.isr & ~NODE_BIT(h.node);

    for (int i = 0; i < b->holes.n; i++) {
        const struct hole *other = &b->holes.v[i];

        if (other->partition != p || other->node == h.node)
            continue;
        if (other->first < h.end && h.first < other->end)
            return false;
        whole &= ~NODE_BIT(other->node);
    }
    for (int node = 1; node <= b->view.n; node++) {
        struct replica_files r = replica_files_read(b->s, &b->scratch, node, &p->name);

        if (p->state.replicas & NODE_BIT(node) && h.end > min(r.recovery_point, r.high_watermark))
            return false;
    }
    return whole || !p->name.compacted;
}

static bool add_hole(struct bad_disks *b, const struct file_fault *f)
{
    /* A bad sector may cost the whole disk, which the operator then replaces. */
    if (f->first != f->last || !path_ends_with(f->first, ".log") || f->kind == FILE_FAULT_bad_sectors)
        return false;
    for (const struct viewed_partition *p = b->view.partitions; p < b->view.partitions + b->view.n_partitions;
         p++) {
        if (!strstr(f->first, p->folder))
            continue;
        struct replica_files r = replica_files_read(b->s, &b->scratch, f->node, &p->name);
        struct hole h = predict_hole(f, &r);

        h.partition = p;
        if (h.first >= h.end || !is_hole_allowed(b, h))
            return false;
        for (int i = 0; i < b->holes.n; i++)
            tally_add(TALLY_damage_of_several_replicas,
                      b->holes.v[i].partition == p && b->holes.v[i].node != h.node);
        *vector_add(b->heap, &b->holes) = h;
        return true;
    }
    return false;
}

/* ---- logs that have to be believed ---- */

/* True if the fault may take whole batches from the segment, and leave valid ones or nothing in their place. */
static bool may_pass_for_compaction(const struct file_fault *f, const struct stored_segment *segment)
{
    struct slice rest = slice_of(segment->bytes.p, min((size_t)f->from, segment->bytes.len));
    struct batch_view v;

    while (rest.len > 0 && batch_next(&rest, &v) == E_OK)
        continue;
    return file_fault_hits(f, segment->path) && rest.len == 0 &&
           (f->kind == FILE_FAULT_misdirected_write || f->kind == FILE_FAULT_cut ||
            f->kind >= FILE_FAULT_replaced);
}

/* Only a comparison could show such a fault in a compacted log that Kafka has left. So it is outside the fault model. */
static bool hides_in_believed_log(struct bad_disks *b, const struct file_fault *f)
{
    for (int i = 0; i < b->view.n_partitions && b->has_removed_all_manifests; i++) {
        const struct viewed_partition *p = &b->view.partitions[i];
        bool may_pass = false, may_be_believed = false;

        for (int node = 1; node <= b->view.n && p->name.compacted; node++) {
            const struct replica_files r = replica_files_read(b->s, &b->scratch, node, &p->name);

            may_be_believed |= node != f->node && r.dir && !cluster_watch_is_verified(&r);
            for (int k = 0; k < r.segments.n && node == f->node; k++)
                may_pass |=
                    may_pass_for_compaction(f, &r.segments.v[k]) && (f->spared || !file_fault_hits(f, r.dir));
        }
        if (may_pass && may_be_believed)
            return true;
    }
    return false;
}

/* ---- damage ---- */

static void apply_fault(struct bad_disks *b, const struct file_fault *f)
{
    struct machine *m = &b->machines[f->node];
    struct stored_files before = stored_files_list(b->s, &b->scratch, f->node, DISKS_ROOT, "");
    struct batch_view v;

    for (int i = 0; i < before.n; i++) {
        if (!file_fault_hits(f, before.v[i].path))
            continue;
        m->hit_txnindex |= path_ends_with(before.v[i].path, ".txnindex");
        if (strstr(before.v[i].path, ".log")) /* also a segment that compaction is writing */
            before.v[i].bytes = stored_file_read(b->s, &b->scratch, f->node, before.v[i].path);
    }
    file_fault_apply(f);
    for (int i = 0; i < before.n; i++) {
        struct slice old = before.v[i].bytes,
                     now = old.p ? stored_file_read(b->s, &b->scratch, f->node, before.v[i].path) : old;

        for (struct slice rest = now; find_next_batch(&rest, &v);)
            if ((size_t)(v.p - now.p) + BATCH_HEAD > old.len ||
                memcmp(v.p, old.p + (v.p - now.p), BATCH_HEAD) != 0)
                *vector_add(b->heap, &m->misplaced) = sim_hash(slice_of(v.p, BATCH_HEAD));
    }
    snprintf(b->last_hit, sizeof(b->last_hit), "%s", strcmp(f->first, DISKS_ROOT) != 0 ? f->first : "");
    b->faults++;
}

/* Only for these does cluster_watch.h see all that a fault has done. */
static bool hits_watched_records(const struct bad_disks *b, const struct file_fault *f)
{
    for (int i = 0; i < b->view.n_partitions; i++)
        if (strstr(f->first, arena_printf(f->arena, "%s/", b->view.partitions[i].folder)))
            return f->kind <= FILE_FAULT_misdirected_write && path_ends_with(f->first, ".log");
    return false;
}

/* Misdirected batches among deleted records damage the rest of their segment, but no comparison of replicas shows them. Only a scrub does. */
static bool needs_scrub(const struct bad_disks *b, const struct file_fault *f)
{
    for (int i = 0; i < b->view.n_partitions; i++)
        if (strstr(f->first, b->view.partitions[i].folder))
            return f->kind == FILE_FAULT_misdirected_batches && b->view.partitions[i].name.trimmed;
    return false;
}

static struct file_fault new_fault(struct bad_disks *b, int node, enum file_fault_kind kind)
{
    arena_reset(&b->scratch);
    return (struct file_fault){.s = b->s,
                               .arena = &b->scratch,
                               .node = node,
                               .kind = kind,
                               .earlier = &b->machines[node].earlier,
                               .to = INT64_MAX};
}

/* Returns false if the rules forbid it. */
static bool try_fault(struct bad_disks *b, const struct file_fault *f)
{
    struct machine *m = &b->machines[f->node];

    if (b->view.absent & NODE_BIT(f->node) || hides_in_believed_log(b, f) ||
        !misdirected_admit(&m->misdirected, b->heap, f) ||
        !(b->hits_several ? add_hole(b, f) : is_within_rafts_model(b, f)))
        return false;
    sim_damage_begin(b->s, f->node); /* what the node has done so far, it has done with intact disks */
    m->bad_until = m->damaged_until = INT64_MAX;
    m->last_fault_ns = sim_now(b->s);
    b->view.unread |= b->hits_several || hits_watched_records(b, f) ? 0 : NODE_BIT(f->node);
    if (needs_scrub(b, f))
        b->scrubbed_ns = sim_now(b->s) + SCRUB_S * NS_PER_S;
    apply_fault(b, f);
    return true;
}

/* The checksums next to the last fault are lost or put back too, and often those of the directory above. */
static void hide_damage(struct bad_disks *b, int node)
{
    bool puts_back = b->machines[node].earlier.n > 0 && sim_below(b->s, 2);
    char dir[sizeof(b->last_hit)], *slash;

    memcpy(dir, b->last_hit, sizeof(dir));
    while ((slash = strrchr(dir, '/')) && slash > dir + strlen(DISKS_ROOT) && sim_below(b->s, 4)) {
        struct file_fault f = new_fault(b, node, puts_back ? FILE_FAULT_put_back : FILE_FAULT_removed);

        *slash = 0;
        file_fault_aim_at_checksums(&f, dir);
        tally_add(TALLY_damage_together_with_its_checksums, try_fault(b, &f));
    }
}

/* Puts all disks back, or else that folder. */
static void restore_diverged_log(struct bad_disks *b, int node)
{
    struct file_fault f = new_fault(b, node, FILE_FAULT_put_back);

    f.first = f.last = DISKS_ROOT;
    if (sim_below(b->s, 4) == 0 || !try_fault(b, &f)) {
        f.first = f.last = b->machines[node].diverged;
        (void)try_fault(b, &f);
    }
    tally_add(TALLY_damage_diverged_logs_put_back, 1);
    b->machines[node].diverged = NULL;
}

static void damage_node(struct bad_disks *b, int node, bool follows_change)
{
    for (int i = 0; i < TRIES; i++) {
        enum file_fault_kind kind;

        do
            kind = (enum file_fault_kind)sim_below(b->s, FILE_FAULT_KINDS);
        while (!(b->kinds >> kind & 1));
        struct file_fault f = new_fault(b, node, kind);

        f.near =
            b->last_hit[0] && i < TRIES / 2 && (follows_change || sim_below(b->s, 2)) ? b->last_hit : NULL;
        f.aims_at_end = f.near && follows_change && sim_below(b->s, 3);
        if (!file_fault_aim(&f) || !try_fault(b, &f))
            continue;
        if (b->hides_damage)
            hide_damage(b, node);
        return;
    }
}

static int choose_node(struct bad_disks *b)
{
    int node = 1 + (int)sim_below(b->s, (uint64_t)b->view.n);

    if (b->hits_several)
        return node;
    if (bad_disks_nodes(b))
        return __builtin_ctz(bad_disks_nodes(b));
    for (int i = 0; i < b->view.n && (sim_up(b->s, node) || b->view.absent & NODE_BIT(node)); i++)
        node = 1 + node % b->view.n;
    for (int other = 1; other <= b->view.n; other++)
        node = b->machines[other].diverged && !sim_up(b->s, other) ? other : node;
    return b->only_node ? b->only_node : node;
}

void bad_disks_damage(struct bad_disks *b)
{
    for (uint64_t n = 1 + sim_below(b->s, b->hits_several ? 2 * FAULTS_MAX : FAULTS_MAX); n > 0; n--) {
        int node = choose_node(b);

        if (b->machines[node].diverged && !sim_up(b->s, node))
            restore_diverged_log(b, node);
        else
            damage_node(b, node, false);
    }
}

void bad_disks_hit_one_node(struct bad_disks *b)
{
    b->hits_several = false;
}

void bad_disks_lose_disk(struct bad_disks *b, int node)
{
    if (bad_disks_nodes(b))
        node = choose_node(b);
    for (int i = 0; i < TRIES; i++) {
        struct file_fault f =
            new_fault(b, node, sim_below(b->s, 3) ? FILE_FAULT_emptied : FILE_FAULT_new_disk);

        if (file_fault_aim_at_directory(&f) && try_fault(b, &f)) {
            tally_add(TALLY_damage_disks_lost_after_the_manifests, b->has_removed_all_manifests);
            return;
        }
    }
}

static void before_change(struct sim_watcher *w, int node, const char *path, enum sim_change change)
{
    struct bad_disks *b = container_of(w, struct bad_disks, watcher);

    if (b->trigger.changes_left > 0 && b->trigger.nodes & NODE_BIT(node) &&
        (change == SIM_WRITES) == b->trigger.awaits_write && strstr(path, ".log") &&
        --b->trigger.changes_left == 0) {
        snprintf(b->last_hit, sizeof(b->last_hit), "%s", path);
        b->trigger.node = node;
    }
}

static bool is_triggered(void *arg)
{
    const struct bad_disks *b = arg;

    return b->trigger.changes_left == 0;
}

/* Only a few of the drawn faults would leave the new batch in place, and change it. */
static bool change_last_write(struct bad_disks *b)
{
    struct file_fault f = new_fault(b, b->trigger.node, FILE_FAULT_flipped_bit);

    f.near = b->last_hit;
    f.aims_at_end = true;
    return b->last_hit[0] && file_fault_aim(&f) && try_fault(b, &f);
}

void bad_disks_damage_during_a_change(struct bad_disks *b, int64_t limit_ns)
{
    b->trigger.node = choose_node(b);
    b->trigger.nodes = bad_disks_nodes(b) || b->only_node ? NODE_BIT(b->trigger.node) : UINT32_MAX;
    b->trigger.awaits_write = sim_below(b->s, 3);
    b->trigger.changes_left = sim_below(b->s, 2) ? 1 : 1 + sim_below(b->s, 4);
    tally_add(TALLY_damage_during_a_change, sim_run(b->s, is_triggered, b, limit_ns));
    b->trigger.changes_left = 0;
    if (b->trigger.awaits_write && sim_below(b->s, 2) && change_last_write(b))
        return;
    for (uint64_t n = 1 + sim_below(b->s, FAULTS_MAX); n > 0; n--)
        damage_node(b, b->trigger.node, true);
}

bool bad_disks_has_misdirected_batches(struct bad_disks *b)
{
    for (int node = 1; node <= b->view.n; node++)
        if (misdirected_find(&b->machines[node].misdirected, b->s, &b->scratch, node).n > 0)
            return true;
    return false;
}

void bad_disks_draw_misdirected_batches(struct bad_disks *b)
{
    uint32_t kinds = (uint32_t)sim_random(b->s) & MISDIRECTED_KINDS;

    if (kinds && sim_below(b->s, 3) == 0)
        b->kinds = kinds | (sim_below(b->s, 3) ? b->kinds : 0);
}

void bad_disks_remove_all_manifests(struct bad_disks *b)
{
    for (int node = 1; node <= b->view.n && !b->hits_several; node++) {
        struct stored_files files = stored_files_list(b->s, &b->scratch, node, DISKS_ROOT, "/weir-");

        sim_note(b->s, "OPERATOR on node %d: removes the manifests, as Kafka does", node);
        b->has_removed_all_manifests = true;
        for (int i = 0; i < files.n; i++)
            if (strstr(files.v[i].path, "/weir-manifest") || strstr(files.v[i].path, "/weir-epoch"))
                (void)sim_file_remove(b->s, node, files.v[i].path);
        b->machines[node].earlier.n = 0;
        b->machines[node].diverged = NULL;
    }
}

/* ---- turns ---- */

const char *bad_disks_find_flaw(struct bad_disks *b)
{
    const char *flaw = NULL;

    arena_reset(&b->scratch);
    for (int node = 1; node <= b->view.n; node++)
        if (!(b->view.absent & NODE_BIT(node)) &&
            (!b->view.nodes[node]->ready || !sim_up(b->s, node) || b->machines[node].recipes.offline))
            return arena_printf(&b->scratch, "node %d isn't ready", node);
    for (int i = 0; i < b->view.n_partitions && !flaw; i++)
        flaw = cluster_watch_find_flaw(&b->view, &b->view.partitions[i], &b->scratch);
    return flaw || cluster_watch_has_all_voters(&b->view) ? flaw : "a voter lags, or has no vote";
}

/* The page cache may have hidden them so far. They would be a second bad disk in another node's turn. */
static void remap_bad_sectors(struct bad_disks *b, int node)
{
    struct stored_files files = stored_files_list(b->s, &b->scratch, node, DISKS_ROOT, "");

    for (int i = 0; i < files.n; i++)
        (void)sim_file_spoil(b->s, node, files.v[i].path, 0, 0);
}

static void end_turn_if_whole(struct bad_disks *b)
{
    bool must_restart = b->view.unread, is_damaged = false;

    for (int node = 1; node <= b->view.n; node++)
        is_damaged |= bad_disks_was_damaged(b, node, INT64_MAX);
    if (!bad_disks_nodes(b) || sim_now(b->s) < b->scrubbed_ns || (must_restart && !is_damaged) ||
        bad_disks_find_flaw(b))
        return;
    for (int node = 1; node <= b->view.n; node++)
        b->machines[node].damaged_until = min(b->machines[node].damaged_until, sim_now(b->s));
    if (must_restart || b->view.has_exposed_partition)
        return;
    sim_note(b->s, "FAULTS are repaired: all replicas are whole");
    tally_add(TALLY_damage_turns_ended, 1);
    remap_bad_sectors(b, __builtin_ctz(bad_disks_nodes(b)));
    b->holes.n = 0;
    for (int node = 1; node <= b->view.n; node++)
        b->machines[node].bad_until = min(b->machines[node].bad_until, sim_now(b->s));
}

static void copy_disks(struct bad_disks *b, int node)
{
    struct machine *m = &b->machines[node];

    if (bad_disks_has_misdirected_batches(b)) /* they could come back without their manifest */
        return;
    sim_note(b->s, "node %d: a later FAULT may put its disks back to this moment", node);
    arena_reset(&m->arena);
    m->earlier = stored_files_copy(b->s, &m->arena, node);
}

static void maybe_copy_disks(struct bad_disks *b, int node, uint64_t one_in)
{
    if (b->kinds >> FILE_FAULT_put_back & 1 && b->view.offset > 0 && !b->machines[node].diverged &&
        sim_below(b->s, one_in) == 0)
        copy_disks(b, node);
}

/* A log is diverged for so short a time that a copy at a random moment would hardly ever have one. */
static void copy_if_diverged(struct bad_disks *b, int node, struct slice line)
{
    struct machine *m = &b->machines[node];

    for (int i = 0; i < b->view.n_partitions; i++) {
        const struct viewed_partition *p = &b->view.partitions[i];
        char text[sizeof(p->folder) + 32];
        int len = snprintf(text, sizeof(text), " %s: truncating to offset", p->folder + 1);

        if (memmem(line.p, line.len, text, (size_t)len) && sim_below(b->s, 2) &&
            !bad_disks_has_misdirected_batches(b)) {
            copy_disks(b, node);
            m->diverged = replica_files_read(b->s, &m->arena, node, &p->name).dir;
        }
    }
}

static void after_event(struct sim_watcher *w)
{
    struct bad_disks *b = container_of(w, struct bad_disks, watcher);

    if (sim_now(b->s) < b->next_look)
        return;
    b->next_look = sim_now(b->s) + LOOK_NS;
    end_turn_if_whole(b);
    for (int node = 1; node <= b->view.n; node++) {
        maybe_copy_disks(b, node, b->machines[node].earlier.n > 0 ? 16 : 2);
        if (recipes_need_restart(&b->machines[node].recipes) && sim_up(b->s, node))
            weir_node_stop(b->view.nodes[node]);
    }
}

static void on_log_line(struct sim_watcher *w, int node, struct slice line)
{
    struct bad_disks *b = container_of(w, struct bad_disks, watcher);

    if (b->hits_several)
        return;
    copy_if_diverged(b, node, line);
    if (bad_disks_nodes(b) & NODE_BIT(node))
        recipes_read_log_line(&b->machines[node].recipes, line);
}

static void before_start(void *arg, int node)
{
    struct bad_disks *b = arg;

    if (bad_disks_nodes(b) & NODE_BIT(node) && !b->hits_several) {
        recipes_follow(&b->machines[node].recipes, &b->scratch);
    }
    b->view.unread &= ~NODE_BIT(node);
    maybe_copy_disks(b, node, 3);
}

uint64_t bad_disks_await_repair(struct bad_disks *b, int64_t throttled_ns, void (*start_nodes)(void *arg),
                                void *arg)
{
    const int64_t limit_ns = REPAIR_S * NS_PER_S + throttled_ns;
    int64_t deadline = sim_now(b->s) + limit_ns;

    for (const char *flaw; (flaw = bad_disks_find_flaw(b)) || b->view.unread;) {
        if (!flaw) {
            weir_node_crash(b->view.nodes[__builtin_ctz(b->view.unread)], SIM_PROCESS);
            deadline = sim_now(b->s) + limit_ns;
        }
        SIM_CHECK(sim_now(b->s) < deadline, "the faults have ended, but %s", flaw);
        start_nodes(arg);
        (void)sim_run(b->s, NULL, NULL, LOOK_NS);
    }
    end_turn_if_whole(b);
    return b->faults;
}

/* ---- for consumers ---- */

bool bad_disks_was_damaged(const struct bad_disks *b, int node, int64_t since_ns)
{
    return b && b->machines[node].damaged_until >= since_ns;
}

bool bad_disks_was_hit(const struct bad_disks *b, int node, int64_t since_ns)
{
    return b && b->machines[node].last_fault_ns >= since_ns;
}

static bool is_trustworthy(const struct machine *m, const struct batch_view *v)
{
    uint64_t header = sim_hash(slice_of(v->p, BATCH_HEAD));

    for (int i = 0; i < m->misplaced.n; i++)
        if (m->misplaced.v[i] == header)
            return false;
    return batch_crc_ok(v) && !(m->hit_txnindex && v->attributes & BATCH_TRANSACTIONAL);
}

struct slice bad_disks_trim_records(const struct bad_disks *b, int node, int64_t asked_ns,
                                    struct slice records)
{
    struct slice rest = records;
    struct batch_view v;

    if (!bad_disks_was_damaged(b, node, asked_ns))
        return records;
    for (records.len = 0; batch_next(&rest, &v) == E_OK && is_trustworthy(&b->machines[node], &v);)
        records.len += v.len;
    return records;
}

/* ---- the injector ---- */

struct bad_disks *bad_disks_new(struct sim *s, struct weir_node *const *nodes, int n, int only_node)
{
    struct heap *heap = heap_new(true);
    struct bad_disks *b = heap_alloc(heap, sizeof(*b));

    *b = (struct bad_disks){
        .watcher = {.after_event = after_event, .before_change = before_change, .log_line = on_log_line},
        .s = s,
        .heap = heap,
        .only_node = only_node};
    b->hits_several = sim_below(s, 4) == 0;
    b->kinds = b->hits_several ? 1u << sim_below(s, FILE_FAULT_bad_sectors) : 0; /* a narrow one */
    for (uint64_t draws = 1 + sim_below(s, FILE_FAULT_KINDS); draws > 0 || !b->kinds; draws -= draws > 0)
        b->kinds |= 1u << sim_below(s, FILE_FAULT_KINDS) & ~(uint32_t)MISDIRECTED_KINDS;
    b->hides_damage = !b->hits_several && sim_below(s, 4) == 0;
    arena_init(&b->scratch, heap, SIZE_MAX);
    cluster_watch_init(&b->view, s, nodes, n);
    b->removed_strays = removed_strays_new(&b->view);
    for (int node = 1; node <= n; node++) {
        recipes_init(&b->machines[node].recipes, nodes[node]);
        arena_init(&b->machines[node].arena, heap, SIZE_MAX);
        b->machines[node].bad_until = b->machines[node].damaged_until = -1;
        nodes[node]->prepare = before_start;
        nodes[node]->prepare_arg = b;
    }
    sim_watch(s, &b->watcher);
    return b;
}

void bad_disks_drop(struct bad_disks *b)
{
    list_remove(&b->watcher.link);
    removed_strays_drop(b->removed_strays);
    cluster_watch_drop(&b->view);
    heap_drop(b->heap);
}

struct cluster_watch *bad_disks_view(struct bad_disks *b)
{
    return &b->view;
}

void bad_disks_separate_metadata(struct bad_disks *b, int node)
{
    recipes_use_new_metadata_dir(&b->machines[node].recipes);
}
