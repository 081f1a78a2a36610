#include "replica_files.h"
#include "base/compression/codec.h"
#include "log/producers/marker.h"
#include "proto/bigend.h"
#include "stored_files.h"
#include <stdio.h>
#include <stdlib.h>

enum { LOG_DIRS_MAX = 4, INDEX_ROW = 8, TIME_ROW = 12, ABORTED_ROW = 34 };

#define NOTE_FLAW(r, ...) ((r)->flaw = (r)->flaw ? (r)->flaw : arena_printf((r)->arena, __VA_ARGS__))

static struct slice read_file(const struct replica_files *r, const char *path)
{
    return stored_file_read(r->s, r->arena, r->node, path);
}

static const char *path_in(const struct replica_files *r, const char *dir, const char *name)
{
    return arena_printf(r->arena, "%s/%s", dir, name);
}

static const char *replica_segment_path(const struct replica_files *r, int segment, const char *suffix)
{
    return arena_printf(r->arena, "%s/%020lld%s", r->dir, (long long)r->segments.v[segment].base, suffix);
}

static const char *replica_epochs_path(const struct replica_files *r)
{
    return path_in(r, r->dir, "leader-epoch-checkpoint");
}

int64_t replica_segment_end(const struct replica_files *r, int segment)
{
    if (segment + 1 < r->segments.n)
        return r->segments.v[segment + 1].base;
    return max(r->end, r->recovery_point);
}

/* ---- batches ---- */

/* The reader has reached that offset. What lies before the log's start has left by retention or a user's deletion, and the other
 * replicas may have no copy for a repair. The start isn't taken on trust: cluster_watch.c demands each batch that another replica has,
 * unless it has expired or a user has deleted it. */
static void forgive_deleted(struct replica_files *r, int64_t offset)
{
    if (r->partition->trimmed && offset <= r->log_start && r->flaw) {
        r->flaw = NULL;
        r->batches.n = 0;
        r->damaged_before = r->log_start;
    }
}

/* Compaction leaves gaps within a segment, but keeps its last batch. */
static void read_batches(struct replica_files *r, int segment)
{
    struct stored_segment *s = &r->segments.v[segment];
    bool may_skip = segment > 0 ? r->partition->allows_gaps : r->partition->trimmed;

    if (s->base < r->end || (s->base > r->end && !may_skip))
        NOTE_FLAW(r, "%s follows offset %lld", s->path, (long long)r->end - 1);
    forgive_deleted(r, s->base);
    r->end = s->base;
    for (size_t at = 0; at < s->bytes.len;) {
        struct batch_view v;
        bool parsed = batch_view(slice_of(s->bytes.p + at, s->bytes.len - at), &v) == E_OK;

        if (!parsed || !batch_crc_ok(&v)) {
            NOTE_FLAW(r, "%s has no valid batch at position %zu", s->path, at);
            if (parsed)
                *vector_add(r->arena, &r->invalid) = v;
            at++;
            continue;
        }
        if (v.base_offset < r->end || (v.base_offset > r->end && !r->partition->compacted))
            NOTE_FLAW(r, "%s has offset %lld after %lld", s->path, (long long)v.base_offset,
                      (long long)r->end - 1);
        forgive_deleted(r, v.base_offset);
        *vector_add(r->arena, &r->batches) = (struct stored_batch){v, segment, (int64_t)at};
        r->end = v.last_offset + 1;
        at += v.len;
    }
    s->end = r->end;
}

/* ---- the directory ---- */

/* The last number of a checkpoint is the CRC of all earlier lines. */
static bool has_right_checksum(struct slice text)
{
    const uint8_t *newline = text.len > 1 ? memrchr(text.p, '\n', text.len - 1) : NULL;
    const char *crc = newline ? strrchr((const char *)newline, ' ') : NULL;

    return crc && strtoul(crc, NULL, 10) == crc32c(0, text.p, (size_t)(newline + 1 - text.p));
}

/* A damaged checkpoint counts as a removed one, because any of its numbers may be wrong. */
static int64_t read_checkpoint(const struct replica_files *r, const char *log_dir, const char *name)
{
    const struct slice text = read_file(r, path_in(r, log_dir, name));
    const char *key = arena_printf(r->arena, "\n%s %d ", r->partition->topic, r->partition->index);
    const char *row = has_right_checksum(text) ? strstr((const char *)text.p, key) : NULL;

    return row ? strtoll(row + strlen(key), NULL, 10) : 0;
}

static void on_file_listed(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct replica_files *r = arg;
    char *suffix;
    int64_t offset = strtoll(strrchr(path, '/') + 1, &suffix, 10);
    bool swap = strcmp(suffix, ".log.swap") == 0;

    if (swap || strcmp(suffix, ".log") == 0)
        *vector_add(r->arena, &r->segments) =
            (struct stored_segment){offset, arena_str(r->arena, SLICE(path)), read_file(r, path), offset};
}

static void on_any_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    *(bool *)arg = true;
}

static bool is_leftover(const struct replica_files *r, int segment)
{
    int64_t base = r->segments.v[segment].base;

    return r->partition->skips_leftovers && (base < r->end || (segment > 0 && r->end == r->partition->end));
}

static struct replica_files read_in_log_dir(struct replica_files r, const char *log_dir)
{
    const struct partition_name *partition = r.partition;
    const char *dir = arena_printf(r.arena, "%s/%s-%d", log_dir, partition->topic, partition->index);
    bool exists = false;

    sim_files(r.s, r.node, dir, on_any_file, &exists);
    if (!exists)
        return r;
    r.dir = dir;
    r.recovery_point = read_checkpoint(&r, log_dir, "recovery-point-offset-checkpoint");
    r.high_watermark = read_checkpoint(&r, log_dir, "replication-offset-checkpoint");
    r.log_start = read_checkpoint(&r, log_dir, "log-start-offset-checkpoint");
    sim_files(r.s, r.node, dir, on_file_listed, &r);
    for (int i = 0; i < r.segments.n;)
        if (is_leftover(&r, i))
            vector_remove(&r.segments, i, 1);
        else
            read_batches(&r, i++);
    if (r.flaw && r.end <= r.log_start && r.log_start <= partition->deleted_below) { /* all is deleted */
        r.end = r.log_start;
        forgive_deleted(&r, r.end);
    }
    if (r.end < r.recovery_point)
        NOTE_FLAW(&r, "%s ends at %lld, before its recovery point %lld", r.dir, (long long)r.end,
                  (long long)r.recovery_point);
    return r;
}

static int64_t credible_end(const struct replica_files *r)
{
    return r->flaw && stored_files_list(r->s, r->arena, r->node, r->dir, "/weir-manifest.").n == 0 ? 0
                                                                                                   : r->end;
}

/* A fault can bring back a folder that has moved to another log directory, or make the node leave one behind. Then the newer one counts. */
struct replica_files replica_files_read(struct sim *s, struct arena *a, int node,
                                        const struct partition_name *partition)
{
    const struct replica_files none = {.s = s, .arena = a, .partition = partition, .node = node};
    struct replica_files newest = none;

    for (int i = 0; i < LOG_DIRS_MAX; i++) {
        struct replica_files r = read_in_log_dir(none, arena_printf(a, DISKS_ROOT "/%d", i));

        if (!newest.dir || (r.dir && credible_end(&r) > credible_end(&newest)))
            newest = r;
    }
    return newest;
}

/* ---- indexes and leader epochs ---- */

/* Each row must name a batch, in the order of the batches. Rows may be missing: that only makes a search longer. */
static const char *check_segment_indexes(const struct replica_files *r, int segment)
{
    struct slice index = read_file(r, replica_segment_path(r, segment, ".index"));
    struct slice times = read_file(r, replica_segment_path(r, segment, ".timeindex"));
    const struct stored_segment *s = &r->segments.v[segment];
    size_t index_at = 0, time_at = 0;
    int64_t max_timestamp = -1;

    if ((!index.p || !times.p) && segment + 1 < r->segments.n)
        return arena_printf(r->arena, "%s lacks an index", s->path);
    for (int i = 0; i < r->batches.n; i++) {
        const struct stored_batch *b = &r->batches.v[i];
        int64_t delta = b->view.last_offset - s->base;

        if (b->segment != segment)
            continue;
        if (b->view.max_timestamp > max_timestamp)
            max_timestamp = b->view.max_timestamp;
        if (index_at + INDEX_ROW <= index.len && get_be32(index.p + index_at) == delta &&
            get_be32(index.p + index_at + 4) == b->at)
            index_at += INDEX_ROW;
        if (time_at + TIME_ROW <= times.len && (int64_t)get_be64(times.p + time_at) == max_timestamp &&
            get_be32(times.p + time_at + 8) <= delta &&
            get_be32(times.p + time_at + 8) >= b->view.base_offset - s->base)
            time_at += TIME_ROW;
    }
    if (r->partition->skips_leftovers && segment + 1 == r->segments.n)
        return NULL;
    if (index_at + INDEX_ROW <= index.len)
        return arena_printf(r->arena, "row %zu of the index of %s is wrong", index_at / INDEX_ROW, s->path);
    if (time_at + TIME_ROW <= times.len)
        return arena_printf(r->arena, "row %zu of the time index of %s is wrong", time_at / TIME_ROW,
                            s->path);
    return NULL;
}

const char *replica_check_indexes(const struct replica_files *r)
{
    const char *wrong = NULL;

    for (int i = 0; i < r->segments.n && !wrong; i++)
        if (r->segments.v[i].base >= r->damaged_before && replica_segment_end(r, i) > r->log_start)
            wrong = check_segment_indexes(r, i);
    return wrong;
}

/* The file is written when the recovery point advances, so it may lack the epochs of later batches. */
const char *replica_check_epochs(const struct replica_files *r)
{
    const char *path = replica_epochs_path(r);
    char *text = (char *)read_file(r, path).p;
    int64_t version = text ? strtoll(text, &text, 10) : 0, rows = text ? strtoll(text, &text, 10) : 0;
    int64_t epoch = -1, next_epoch = -1, next_start = -1;

    for (int i = 0; i < r->batches.n && r->batches.v[i].view.base_offset < r->recovery_point; i++) {
        const struct batch_view *v = &r->batches.v[i].view;

        while (next_start <= v->base_offset) {
            epoch = next_epoch;
            next_epoch = rows > 0 ? strtoll(text, &text, 10) : -1;
            next_start = rows-- > 0 ? strtoll(text, &text, 10) : INT64_MAX;
        }
        if (v->base_offset >= r->log_start && v->base_offset >= r->partition->deleted_below &&
            (version != 0 || epoch != v->leader_epoch))
            return arena_printf(r->arena, "%s has epoch %lld for offset %lld, but the batch has %d", path,
                                (long long)epoch, (long long)v->base_offset, v->leader_epoch);
    }
    return NULL;
}

/* ---- aborted transactions ---- */

/* A producer's batches since its last marker. */
struct open_transaction {
    int64_t producer_id;
    int64_t previous_marker; /* -1: none */
    int64_t first;           /* INT64_MAX: it has no records */
};

/* A row has a version, the producer's id, the transaction's first offset, that of its marker, and the last stable offset. */
static bool lists_abort(struct slice rows, const struct open_transaction *t, int64_t marker, int64_t stable)
{
    for (size_t at = 0; at + ABORTED_ROW <= rows.len; at += ABORTED_ROW) {
        const uint8_t *row = rows.p + at;
        int64_t first = (int64_t)get_be64(row + 10);

        if (get_be16(row) == 0 && (int64_t)get_be64(row + 2) == t->producer_id &&
            first > t->previous_marker && first <= t->first && (int64_t)get_be64(row + 18) == marker &&
            (int64_t)get_be64(row + 26) <= stable)
            return true;
    }
    return false;
}

const char *replica_check_aborted(const struct replica_files *r)
{
    VECTOR(struct open_transaction) open = {0};

    for (int i = 0; i < r->batches.n; i++) {
        const struct batch_view *v = &r->batches.v[i].view;
        struct open_transaction *t = NULL;
        int64_t stable = v->last_offset + 1;
        struct marker marker;

        if (!(v->attributes & BATCH_TRANSACTIONAL) || v->base_offset < r->log_start)
            continue;
        for (int k = 0; k < open.n; k++)
            if (open.v[k].producer_id == v->producer_id)
                t = &open.v[k];
            else if (open.v[k].first < stable)
                stable = open.v[k].first;
        if (!t)
            *(t = vector_add(r->arena, &open)) = (struct open_transaction){v->producer_id, -1, INT64_MAX};
        if (!(v->attributes & BATCH_CONTROL)) {
            t->first = v->count > 0 && v->base_offset < t->first ? v->base_offset : t->first;
            continue;
        }
        if (t->first != INT64_MAX && marker_read(v, &marker) && !marker.commit) {
            const char *path = replica_segment_path(r, r->batches.v[i].segment, ".txnindex");

            if (!lists_abort(read_file(r, path), t, v->base_offset, stable))
                return arena_printf(r->arena, "%s has no correct row for the abort at %lld", path,
                                    (long long)v->base_offset);
        }
        *t = (struct open_transaction){v->producer_id, v->base_offset, INT64_MAX};
    }
    return NULL;
}
