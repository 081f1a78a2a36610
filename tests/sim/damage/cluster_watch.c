#include "cluster_watch.h"
#include "base/check.h"
#include "broker/control/controller/control_internal.h"
#include "log/manifest_file.h"
#include "log/producers/marker.h"
#include "stored_files.h"
#include <stdio.h>

/* ---- the metadata ---- */

static const struct control *control_of(const struct cluster_watch *v, int node)
{
    return sim_up(v->s, node) ? weir_node_control(v->nodes[node]) : NULL;
}

uint32_t node_set_of(struct ids ids)
{
    uint32_t set = 0;

    for (int i = 0; i < ids.n; i++)
        set |= NODE_BIT(ids.v[i]);
    return set;
}

static bool has_exposed_partition(const struct image *image)
{
    struct image_topics topics = image_topics_from(image, SLICE(""));

    for (const struct image_topic *t; (t = image_topics_next(&topics));) {
        struct image_partitions partitions = image_partitions_from(t, 0);

        for (const struct image_partition *p; (p = image_partitions_next(&partitions));)
            if (partition_replicas(p).n > 1 && partition_isr(p).n < 2)
                return true;
    }
    return false;
}

static bool is_leader_witness(const struct image_partition *p)
{
    return p->leader > 0 && (partition_isr(p).n > 1 || partition_last_elr(p).n == 0 ||
                             ids_has(partition_last_elr(p), p->leader));
}

static void read_image(struct cluster_watch *v, const struct image *image)
{
    v->offset = image->offset;
    v->has_exposed_partition = has_exposed_partition(image);
    for (struct viewed_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        const struct image_topic *topic = image_topic_by_name(image, SLICE(p->name.topic));
        const struct image_partition *now = topic ? image_partition(topic, p->name.index) : NULL;

        if (topic)
            p->topic_id = topic->id;
        p->is_leader_witness = now && is_leader_witness(now);
        p->witnesses = now ? node_set_of(partition_last_elr(now)) : 0;
        p->state = (struct partition_state){0};
        if (now)
            p->state =
                (struct partition_state){now->leader, now->leader_epoch, node_set_of(partition_replicas(now)),
                                         node_set_of(partition_isr(now)), node_set_of(partition_adding(now))};
    }
}

/* A controller may stop before it has replayed what it has committed. The other nodes act on those records all the same. */
static void after_event(struct sim_watcher *w)
{
    struct cluster_watch *v = container_of(w, struct cluster_watch, watcher);

    for (int node = 1; node <= v->n; node++) {
        const struct control *c = control_of(v, node);

        if (c && (c->leads || v->nodes[node]->ready) && ctl_image(c->ctl)->offset > v->offset)
            read_image(v, ctl_image(c->ctl));
    }
}

bool cluster_watch_has_all_voters(const struct cluster_watch *v)
{
    for (int node = 1; node <= VIEW_VOTERS; node++) {
        const struct control *c = v->nodes[node]->ready ? control_of(v, node) : NULL;
        struct quorum_view q = c ? quorum_view(c->quorum) : (struct quorum_view){0};

        if (q.n_voters != VIEW_VOTERS || q.observes || q.committed != q.end || q.end <= v->offset)
            return false;
        for (int i = 0; i < q.n_voters; i++)
            if (!q.progress[i].votes)
                return false;
    }
    return true;
}

/* ---- the replicas ---- */

/* Such a batch stands for offsets that compaction has removed, or that an operator has given up. */
static bool is_filler(const struct batch_view *v)
{
    return v->count == 0 && v->max_timestamp < 0;
}

static bool is_as_produced(const struct batch_view *v)
{
    return v->count > v->last_offset_delta && !(v->attributes & BATCH_DELETE_HORIZON);
}

/* Compaction may have removed other records from each of the two. */
static bool do_common_records_match(struct heap *heap, const struct batch_view *a, const struct batch_view *b)
{
    struct record ours, theirs = {.offset = -1};
    struct codec_cache *codecs[] = {codec_cache_new(heap), codec_cache_new(heap)};
    struct record_iter i, k;
    bool match = true, has_more = true;

    record_iter_open(&i, heap, codecs[0], a, INT32_MAX);
    record_iter_open(&k, heap, codecs[1], b, INT32_MAX);
    while (match && record_next(&i, &ours) == E_OK) {
        while (has_more && theirs.offset < ours.offset)
            has_more = record_next(&k, &theirs) == E_OK;
        match = !has_more || theirs.offset > ours.offset ||
                (slice_eq(ours.key, theirs.key) && slice_eq(ours.value, theirs.value));
    }
    record_iter_close(&i);
    record_iter_close(&k);
    codec_cache_drop(codecs[0]);
    codec_cache_drop(codecs[1]);
    return match;
}

static bool differs_by_compaction(const struct replica_files *r, const struct batch_view *a,
                                  const struct batch_view *b)
{
    return r->partition->compacted && !(is_as_produced(a) && is_as_produced(b)) &&
           do_common_records_match(r->arena->heap, a, b);
}

static const char *compare_replicas(const struct replica_files *r, const struct replica_files *other)
{
    int at = 0;

    if (r->end < other->high_watermark && other->batches.n > 0)
        return arena_printf(r->arena, "it ends at %lld, but node %d has committed up to %lld",
                            (long long)r->end, other->node, (long long)other->high_watermark);
    for (int i = 0; i < other->batches.n; i++) {
        const struct batch_view *theirs = &other->batches.v[i].view, *ours;
        /* The request may have failed. Then the batch is still in both logs, and must be equal. */
        const bool may_be_deleted = theirs->base_offset < r->partition->deleted_below;

        while (at < r->batches.n && r->batches.v[at].view.last_offset < theirs->base_offset)
            at++;
        if (is_filler(theirs) || theirs->base_offset < other->log_start ||
            (may_be_deleted && theirs->base_offset < r->log_start))
            continue;
        if (at == r->batches.n || r->batches.v[at].view.base_offset > theirs->last_offset ||
            is_filler(&r->batches.v[at].view)) {
            if (may_be_deleted || r->partition->compacted || r->partition->pruned ||
                theirs->max_timestamp < EXPIRED_BEFORE_MS || theirs->base_offset >= other->high_watermark)
                continue;
            return arena_printf(r->arena, "it lacks the batch at %lld, which node %d has",
                                (long long)theirs->base_offset, other->node);
        }
        ours = &r->batches.v[at].view;
        if (theirs->base_offset != ours->base_offset || theirs->last_offset != ours->last_offset ||
            theirs->leader_epoch != ours->leader_epoch ||
            (theirs->crc != ours->crc && !differs_by_compaction(r, ours, theirs)))
            return arena_printf(r->arena, "its batch at %lld differs from that of node %d",
                                (long long)ours->base_offset, other->node);
    }
    return NULL;
}

static const char *find_own_flaw(const struct replica_files *r)
{
    if (!r->dir)
        return NULL; /* a partition without records needs no files */
    return r->flaw ?: replica_check_indexes(r) ?: replica_check_epochs(r) ?: replica_check_aborted(r);
}

enum batch_fate { FATE_COMMITTED, FATE_ABORTED, FATE_OPEN };

static enum batch_fate find_fate(const struct replica_files *r, int i)
{
    const struct batch_view *v = &r->batches.v[i].view;
    struct marker m;

    if (!(v->attributes & BATCH_TRANSACTIONAL))
        return FATE_COMMITTED;
    for (; i < r->batches.n; i++) {
        const struct batch_view *later = &r->batches.v[i].view;

        if (later->attributes & BATCH_CONTROL && marker_read(later, &m) && m.producer_id == v->producer_id)
            return m.commit ? FATE_COMMITTED : FATE_ABORTED;
    }
    return FATE_OPEN;
}

/* True if each record at these offsets is gone, was aborted, or has a later committed one with its key. */
static bool has_only_outdated(const struct replica_files *r, int64_t first, int64_t end)
{
    struct codec_cache *codecs = codec_cache_new(r->arena->heap);
    VECTOR(uint64_t) keys = {0}; /* of those that have no later one so far */

    for (int i = 0; i < r->batches.n; i++) {
        const struct batch_view *v = &r->batches.v[i].view;
        const enum batch_fate fate = find_fate(r, i);
        struct record_iter it;
        struct record record;

        record_iter_open(&it, r->arena->heap, codecs, v, INT32_MAX);
        while (!(v->attributes & BATCH_CONTROL) && record_next(&it, &record) == E_OK) {
            for (int k = keys.n; k-- > 0;)
                if (fate == FATE_COMMITTED && keys.v[k] == sim_hash(record.key))
                    vector_remove(&keys, k, 1);
            if (fate != FATE_ABORTED && record.offset >= first && record.offset < end)
                *vector_add(r->arena, &keys) = sim_hash(record.key);
        }
        record_iter_close(&it);
    }
    codec_cache_drop(codecs);
    return keys.n == 0 && r->end >= end;
}

/* Returns false unless the replica has one manifest, and that is verified. Drop *m in any case. */
static bool read_verified_manifest(const struct replica_files *r, struct manifest *m)
{
    const struct stored_files files = stored_files_list(r->s, r->arena, r->node, r->dir, MANIFEST_PREFIX);

    return manifest_decode(
               r->arena->heap,
               files.n == 1 ? stored_file_read(r->s, r->arena, r->node, files.v[0].path) : SLICE(""), m) &&
           m->doubt == DOUBT_NONE;
}

bool cluster_watch_is_verified(const struct replica_files *r)
{
    struct manifest m;
    const bool is = read_verified_manifest(r, &m);

    manifest_drop(&m);
    return is;
}

static bool ends_as_in_manifest(const struct replica_files *r, const struct stored_segment *s)
{
    const struct manifest_row *row;
    struct manifest m;
    const bool does =
        read_verified_manifest(r, &m) && (row = manifest_find_row(&m, s->base)) && row->end == s->end;

    manifest_drop(&m);
    return does;
}

/* A log that has lost batches along with its manifest needn't get back what compaction has removed from another replica, or may remove.
 * Kafka's compaction leaves the same files, and those must be verified without a copy. */
static const char *check_gaps(const struct replica_files *r, const struct replica_files *all, int n)
{
    for (int i = 0; i + 1 < r->segments.n; i++) {
        const struct stored_segment *s = &r->segments.v[i];
        bool is_right = s->end == s[1].base || (r->partition->trimmed && s[1].base <= r->log_start);

        for (int k = 0; k < n && !is_right; k++)
            is_right =
                &all[k] != r && has_only_outdated(&all[k], s->end, s[1].base) && ends_as_in_manifest(r, s);
        if (!is_right)
            return arena_printf(r->arena, "%s follows offset %lld", s[1].path, (long long)s->end - 1);
    }
    return NULL;
}

/* Returns where an intact replica ends. */
static int64_t find_end(const struct cluster_watch *v, const struct viewed_partition *p, struct arena *a)
{
    return replica_files_read(v->s, a, __builtin_ctz(p->state.replicas & ~v->unread), &p->name).end;
}

const char *cluster_watch_find_flaw(const struct cluster_watch *v, const struct viewed_partition *p,
                                    struct arena *a)
{
    struct replica_files replicas[VIEW_NODES_MAX];
    struct partition_name names[VIEW_NODES_MAX];
    const char *name = p->folder + 1, *flaw;
    int n = 0;

    if (p->state.replicas && p->state.leader <= 0)
        return arena_printf(a, "%s has no leader", name);
    if (p->state.isr != p->state.replicas)
        return arena_printf(a, "%s on node %d isn't in the ISR", name,
                            __builtin_ctz(p->state.replicas & ~p->state.isr));
    for (int node = 1; node <= v->n; node++) {
        if (!(p->state.replicas & NODE_BIT(node)))
            continue;
        names[n] = p->name;
        names[n].allows_gaps = p->name.compacted;
        names[n].skips_leftovers = v->unread & NODE_BIT(node);
        names[n].end = names[n].skips_leftovers ? find_end(v, p, a) : -1;
        replicas[n] = replica_files_read(v->s, a, node, &names[n]);
        if ((flaw = find_own_flaw(&replicas[n++])))
            return arena_printf(a, "%s on node %d: %s", name, node, flaw);
    }
    for (int i = 0; i < n; i++)
        for (int k = 0; k < n; k++)
            if ((flaw =
                     compare_replicas(&replicas[i], &replicas[k]) ?: check_gaps(&replicas[i], replicas, n)))
                return arena_printf(a, "%s on node %d: %s", name, replicas[i].node, flaw);
    return NULL;
}

/* ---- the view ---- */

void cluster_watch_init(struct cluster_watch *v, struct sim *s, struct weir_node *const *nodes, int n)
{
    ASSERT(n <= VIEW_NODES_MAX);
    *v = (struct cluster_watch){.watcher.after_event = after_event, .s = s, .nodes = nodes, .n = n};
    sim_watch(s, &v->watcher);
}

void cluster_watch_drop(struct cluster_watch *v)
{
    list_remove(&v->watcher.link);
}

void cluster_watch_add_topic(struct cluster_watch *v, const char *topic, int partitions, int flags)
{
    ASSERT(v->n_partitions + partitions <= VIEW_PARTITIONS_MAX);
    for (int i = 0; i < partitions; i++) {
        struct viewed_partition *p = &v->partitions[v->n_partitions++];

        p->name = (struct partition_name){.topic = topic,
                                          .index = i,
                                          .compacted = flags & TOPIC_COMPACTED,
                                          .trimmed = flags & (TOPIC_TRIMMED | TOPIC_PRUNED),
                                          .pruned = flags & TOPIC_PRUNED};
        snprintf(p->folder, sizeof(p->folder), "/%s-%d", topic, i);
    }
}
