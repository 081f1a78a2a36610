#include "log_tree.h"
#include "proto/schema/LeaderChangeMessage.h"
#include "proto/schema/VotersRecord.h"
#include <stdio.h>
#include <stdlib.h>

void log_tree_init(struct log_tree *t, struct sim *s, uint32_t voters, bool is_dynamic)
{
    *t = (struct log_tree){.s = s, .heap = heap_new(true), .is_dynamic = is_dynamic, .root.voters = voters};
    t->committed = &t->root;
    t->codecs = codec_cache_new(t->heap);
    arena_init(&t->arena, t->heap, SIZE_MAX);
}

void log_tree_drop(struct log_tree *t)
{
    codec_cache_drop(t->codecs);
    heap_drop(t->heap);
}

struct tree_batch *log_tree_prefix(struct tree_batch *last, int64_t end)
{
    while (last->previous && last->end > end)
        last = last->previous;
    return last;
}

bool log_tree_contains(struct tree_batch *last, const struct tree_batch *b)
{
    return log_tree_prefix(last, b->end) == b;
}

bool is_majority_of(uint32_t nodes, uint32_t voters)
{
    return 2 * __builtin_popcount(nodes & voters) > __builtin_popcount(voters);
}

/* ---- batches ---- */

static struct tree_batch *find_batch(const struct log_tree *t, int32_t epoch, int64_t offset)
{
    for (int i = 0; i < t->batches.n; i++) {
        struct tree_batch *b = t->batches.v[i];

        if (b->epoch == epoch && !b->is_lost && b->previous->end <= offset && offset < b->end)
            return b;
    }
    return NULL;
}

static void replay_record(struct tree_batch *b, const struct meta_record *r)
{
    if (r->type == RECORD_CONFIG && r->config.resource_type == MARKER_RESOURCE) {
        *(b->in_transaction ? &b->transaction : &b->markers) += sim_hash(r->config.resource_name);
    } else if (r->type == RECORD_FEATURE && slice_eq(r->feature.name, SLICE("metadata.version"))) {
        SIM_CHECK(b->metadata_version == 0, "metadata.version is set again before offset %lld",
                  (long long)b->end);
        b->metadata_version = r->feature.feature_level;
    } else if (r->type >= RECORD_BEGIN_TRANSACTION && r->type <= RECORD_ABORT_TRANSACTION) {
        SIM_CHECK(b->in_transaction != (r->type == RECORD_BEGIN_TRANSACTION),
                  "a transaction begins or ends twice before offset %lld", (long long)b->end);
        b->in_transaction = !b->in_transaction;
        b->markers += r->type == RECORD_END_TRANSACTION ? b->transaction : 0;
        b->transaction = 0;
    }
}

static void replay_batches(struct log_tree *t, struct tree_batch *b, struct slice bytes)
{
    struct arena a;

    arena_init(&a, t->heap, SIZE_MAX);
    for (size_t at = 0, used; at < bytes.len; at += used) {
        struct batch_content c;
        struct LeaderChangeMessage change;
        struct VotersRecord r;

        SIM_CHECK(!batches_read_packed(slice_of(bytes.p + at, bytes.len - at), t->codecs, &a, &c, &used),
                  "the metadata before offset %lld can't be decoded", (long long)b->end);
        for (int i = 0; i < c.n; i++) {
            if (!c.is_control) {
                replay_record(b, &c.records[i]);
            } else if (c.control[i].type == CONTROL_LEADER_CHANGE) {
                SIM_CHECK(!proto_decode(&LeaderChangeMessage_type, 0, c.control[i].value, &a, &change) &&
                              change.leader_id > 0,
                          "epoch %d names no leader", b->epoch);
                b->leader = change.leader_id;
            } else if (c.control[i].type == CONTROL_KRAFT_VOTERS) {
                SIM_CHECK(t->is_dynamic && !proto_decode(&VotersRecord_type, 0, c.control[i].value, &a, &r),
                          "Kafka can't use the voters before offset %lld", (long long)b->end);
                b->voters = 0;
                for (int k = 0; k < r.voters.n; k++)
                    b->voters |= 1u << r.voters.v[k].voter_id;
            }
        }
    }
    arena_drop(&a);
}

struct tree_batch *log_tree_add(struct log_tree *t, struct tree_batch *previous, struct slice bytes)
{
    struct tree_batch *b;
    struct batch_view v;

    for (b = previous->child; b; b = b->sibling)
        if (slice_eq(b->bytes, bytes))
            return b;
    SIM_CHECK(!batch_view(bytes, &v) && v.base_offset == previous->end && v.leader_epoch >= previous->epoch,
              "a log has a gap or a lower epoch after offset %lld of epoch %d", (long long)previous->end - 1,
              previous->epoch);
    for (int i = 0; i < t->batches.n; i++)
        SIM_CHECK(t->batches.v[i]->epoch != v.leader_epoch || t->batches.v[i]->is_lost ||
                      (previous->epoch == v.leader_epoch && t->batches.v[i]->end <= previous->end),
                  "epoch %d has two histories; the second reaches offset %lld", v.leader_epoch,
                  (long long)v.base_offset);
    b = arena_alloc(&t->arena, sizeof(*b));
    *b = *previous;
    b->previous = previous;
    b->sibling = previous->child;
    b->child = NULL;
    b->written_by_kafka = b->is_lost = false;
    b->end = v.last_offset + 1;
    b->epoch = v.leader_epoch;
    b->bytes = arena_copy(&t->arena, bytes);
    b->image_hash = b->snapshot_hash = 0;
    replay_batches(t, b, bytes);
    previous->child = *vector_add(t->heap, &t->batches) = b;
    return b;
}

void log_tree_commit(struct log_tree *t, int node, struct tree_batch *b)
{
    SIM_CHECK(log_tree_contains(b, t->committed) || log_tree_contains(t->committed, b),
              "node %d commits a log that ends at %lld in epoch %d, which differs from the committed one, at "
              "%lld in epoch %d",
              node, (long long)b->end, b->epoch, (long long)t->committed->end, t->committed->epoch);
    if (b->end > t->committed->end)
        t->committed = b;
}

/* ---- reading a directory ---- */

struct reader {
    struct log_tree *t;
    struct arena arena;
    int node;
    const char *dir;
    struct stored_log log;
    bool is_torn;
    int64_t snapshot_end;
    int32_t snapshot_epoch;
};

struct slice log_tree_read_file(struct log_tree *t, struct arena *a, int node, const char *path)
{
    int64_t size = sim_file_size(t->s, node, path);
    struct slice bytes = SLICE_NULL;

    if (size >= 0) {
        bytes.p = arena_alloc(a, (size_t)size + 1);
        SIM_CHECK(!sim_file_read(t->s, node, path, 0, bytes.p, (size_t)size, &bytes.len), "node %d: %s", node,
                  path);
    }
    return bytes;
}

char *log_tree_snapshot_path(struct arena *a, const char *dir, int64_t end, int32_t epoch)
{
    return arena_printf(a, "%s/%020lld-%010d.checkpoint", dir, (long long)end, epoch);
}

/* The batch before the first one of a log. If that one is new, it follows a snapshot, and so a committed batch. */
static struct tree_batch *find_previous(const struct log_tree *t, const struct batch_view *v)
{
    const struct tree_batch *b = find_batch(t, v->leader_epoch, v->base_offset);

    return b ? b->previous : log_tree_prefix(t->committed, v->base_offset);
}

/* No CRC covers the offset, which a power cut may leave as zeros. */
static bool is_torn(const struct reader *r, const struct batch_view *v)
{
    return !batch_crc_ok(v) || (r->log.last && v->base_offset < r->log.last->end);
}

static void read_segment(struct reader *r, const char *path, int64_t base)
{
    struct slice rest = log_tree_read_file(r->t, &r->arena, r->node, path);
    struct batch_view v;

    if (r->log.last && base > r->log.last->end) /* harmless only if a snapshot covers the gap */
        r->log.last = NULL;
    if (!r->log.last)
        r->log.start = base;
    while (rest.len > 0 && !(r->is_torn = batch_next(&rest, &v) || is_torn(r, &v)))
        r->log.last = log_tree_add(r->t, r->log.last ?: find_previous(r->t, &v), slice_of(v.p, v.len));
}

static void on_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct reader *r = arg;
    char *suffix;
    int64_t offset = strtoll(path + strlen(r->dir) + 1, &suffix, 10);
    int32_t epoch = *suffix == '-' ? (int32_t)strtol(suffix + 1, &suffix, 10) : 0;

    if (strcmp(suffix, ".log") == 0 && !r->is_torn) {
        read_segment(r, path, offset);
    } else if (strcmp(suffix, ".checkpoint") == 0) {
        r->snapshot_end = offset;
        r->snapshot_epoch = epoch;
    }
}

static struct tree_batch *read_snapshot(struct reader *r)
{
    struct log_tree *t = r->t;
    const char *path = log_tree_snapshot_path(&r->arena, r->dir, r->snapshot_end, r->snapshot_epoch);
    struct slice bytes = log_tree_read_file(t, &r->arena, r->node, path);
    struct tree_batch *b = find_batch(t, r->snapshot_epoch, r->snapshot_end - 1);
    struct tree_batch content = {.end = r->snapshot_end, .voters = t->is_dynamic ? 0 : t->root.voters};

    SIM_CHECK(b && b->end == r->snapshot_end, "node %d: no log ever ended where %s does", r->node, path);
    if (b->snapshot_hash == sim_hash(bytes))
        return b;
    replay_batches(t, &content, bytes);
    SIM_CHECK(content.markers == b->markers && content.voters == b->voters &&
                  content.metadata_version == b->metadata_version && !b->in_transaction,
              "node %d: %s differs from the log that it replaces", r->node, path);
    log_tree_commit(t, r->node, b);
    b->snapshot_hash = sim_hash(bytes);
    return b;
}

static int32_t json_number(struct slice text, const char *key)
{
    const char *at = text.p ? strstr((const char *)text.p, key) : NULL;

    SIM_CHECK(at || !text.p, "Kafka can't read the quorum-state %s", (const char *)text.p);
    return at ? atoi(at + strlen(key)) : -1;
}

struct stored_log log_tree_read_log(struct log_tree *t, int node, const char *dir)
{
    struct reader r = {.t = t, .node = node, .dir = dir};
    struct stored_log *log = &r.log;
    struct slice state;

    arena_init(&r.arena, t->heap, SIZE_MAX);
    sim_files(t->s, node, dir, on_file, &r);
    log->snapshot = r.snapshot_end > 0 ? read_snapshot(&r) : &t->root;
    SIM_CHECK(log->start <= log->snapshot->end, "node %d: its log starts at %lld, after its snapshot", node,
              (long long)log->start);
    if (!log->last || log->last->epoch < log->snapshot->epoch ||
        (log->last->epoch == log->snapshot->epoch && log->last->end < log->snapshot->end)) {
        log->last = log->snapshot;
        log->start = log->snapshot->end;
    }
    SIM_CHECK(log_tree_contains(log->last, log->snapshot), "node %d: its log doesn't continue its snapshot",
              node);
    state = log_tree_read_file(t, &r.arena, node, arena_printf(&r.arena, "%s/quorum-state", dir));
    log->epoch = json_number(state, "\"leaderEpoch\":");
    log->voted = json_number(state, "\"votedId\":");
    log->leader = json_number(state, "\"leaderId\":");
    if (log->epoch < log->last->epoch) {
        log->epoch = log->last->epoch;
        log->voted = log->leader = -1;
    }
    arena_drop(&r.arena);
    return *log;
}
