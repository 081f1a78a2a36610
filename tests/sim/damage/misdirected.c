#include "misdirected.h"
#include "log/manifest_file.h"
#include <stdlib.h>

static const char *parent_of(struct arena *a, const char *path)
{
    return arena_str(a, slice_of(path, (size_t)(strrchr(path, '/') - path)));
}

static int64_t base_of(const char *segment)
{
    return atoll(strrchr(segment, '/') + 1);
}

static uint64_t hash_batch(const char *dir, const struct batch_view *v)
{
    return sim_hash(SLICE(dir)) ^ sim_hash(slice_of(v->p, BATCH_HEAD));
}

struct stored_files misdirected_find(const struct misdirected_batches *m, struct sim *s, struct arena *a,
                                     int node)
{
    struct stored_files found = {0},
                        all = m->n > 0 ? stored_files_list(s, a, node, DISKS_ROOT, ".log") : found;

    for (int i = 0; i < all.n; i++) {
        const char *dir = parent_of(a, all.v[i].path);
        struct slice rest = stored_file_read_cached(s, a, node, all.v[i].path);
        struct batch_view v;
        bool has = false;

        while (path_ends_with(all.v[i].path, ".log") && find_next_batch(&rest, &v))
            for (int k = 0; k < m->n; k++)
                has |= m->v[k] == hash_batch(dir, &v);
        if (has)
            *vector_add(a, &found) = all.v[i];
    }
    return found;
}

/* ---- what a manifest covers ---- */

static void apply_tip(void *arg, struct uuid topic_id, int32_t partition, const struct manifest_tip *tip)
{
    struct manifest *m = arg;

    if (tip->log_id != m->tip.log_id)
        return;
    if (tip->generation > m->tip.generation)
        m->doubt = DOUBT_NO_MANIFEST;
    if (tip->manifest_crc == m->tip.manifest_crc && tip->active.row.end >= m->tip.active.row.end)
        m->tip = *tip;
}

/* Returns how many bytes of the fault's segment are covered. INT64_MAX: the segment is closed. -1: the log has no verified manifest. */
static int64_t find_covered_size(const struct file_fault *f, const char *dir)
{
    const struct stored_files files = stored_files_list(f->s, f->arena, f->node, dir, MANIFEST_PREFIX);
    const char *checkpoint = arena_printf(f->arena, "%s/" MANIFEST_CHECKPOINT, parent_of(f->arena, dir));
    const int64_t base = base_of(f->first);
    int64_t size = -1;
    struct manifest m;

    if (files.n != 1 || manifest_parse_name(strrchr(files.v[0].path, '/') + 1) == 0)
        return -1;
    if (manifest_decode(f->arena->heap, stored_file_read(f->s, f->arena, f->node, files.v[0].path), &m)) {
        if (sim_file_size(f->s, f->node, checkpoint) > 0)
            (void)manifest_checkpoint_decode(stored_file_read(f->s, f->arena, f->node, checkpoint), apply_tip,
                                             &m);
        if (m.doubt == DOUBT_NONE)
            size = base < m.tip.active.row.base    ? INT64_MAX
                   : base == m.tip.active.row.base ? m.tip.active.row.size
                                                   : 0;
    }
    manifest_drop(&m);
    return size;
}

/* The manifest's last row is in the checkpoint of the log directory. */
static bool uncovers(const struct file_fault *f, const char *segment)
{
    const char *dir = parent_of(f->arena, segment);
    const struct stored_files manifests = stored_files_list(f->s, f->arena, f->node, dir, MANIFEST_PREFIX);
    bool hits =
        file_fault_hits(f, arena_printf(f->arena, "%s/" MANIFEST_CHECKPOINT, parent_of(f->arena, dir)));

    for (int i = 0; i < manifests.n; i++)
        hits |= file_fault_hits(f, manifests.v[i].path);
    return hits && (f->spared || !file_fault_hits(f, segment));
}

/* ---- which batches fit ---- */

static bool brings_other_log(const struct file_fault *f)
{
    return f->content.p && path_ends_with(f->first, ".log") && !strstr(f->first, "__cluster_metadata") &&
           !(f->source && path_is_within(f->source, parent_of(f->arena, f->first)));
}

/* A new batch fits if it follows a batch of the old content, or begins the file. Beyond a manifest, no gap fits. */
static bool admit_batches(struct misdirected_batches *m, struct heap *heap, const struct file_fault *f)
{
    const char *dir = parent_of(f->arena, f->first);
    const struct slice old = stored_file_read(f->s, f->arena, f->node, f->first);
    const int64_t covered = find_covered_size(f, dir);
    struct batch_view v, before = {.last_offset = base_of(f->first) - 1};
    struct slice rest = old;

    if (f->kind == FILE_FAULT_misdirected_tail &&
        covered < INT64_MAX) /* it also fits after a damaged batch */
        return false;
    do {
        const size_t at = old.len - rest.len;

        if (at >= f->content.len || batch_view(slice_of(f->content.p + at, f->content.len - at), &v) ||
            !batch_crc_ok(&v) || v.base_offset <= before.last_offset ||
            v.leader_epoch < before.leader_epoch ||
            (rest.len >= BATCH_HEAD && memcmp(rest.p, v.p, BATCH_HEAD) == 0))
            continue;
        if (covered < 0 || ((int64_t)at >= covered && v.base_offset == before.last_offset + 1))
            return false;
        *vector_add(heap, m) = hash_batch(dir, &v);
    } while (find_next_batch(&rest, &before));
    return true;
}

/* Returns true if the segment's earlier directory had another topic id than the present directory of that name has. */
static bool is_of_deleted_topic(const struct file_fault *f, const char *segment)
{
    const char *path = arena_printf(f->arena, "%s/partition.metadata", parent_of(f->arena, segment));
    const struct slice id = stored_file_read(f->s, f->arena, f->node, path);

    for (int i = 0; i < f->earlier->n; i++)
        if (strcmp(f->earlier->v[i].path, path) == 0)
            return id.len > 0 && !slice_eq(id, f->earlier->v[i].bytes);
    return false;
}

/* A topic that was deleted and created again is another log, and its batches fit. A node that runs doesn't read the topic id again. */
static bool puts_back_other_log(const struct file_fault *f)
{
    if (f->kind != FILE_FAULT_put_back || !sim_up(f->s, f->node))
        return false;
    for (int i = 0; i < f->earlier->n; i++) {
        const char *path = f->earlier->v[i].path;

        if (path_ends_with(path, ".log") && file_fault_hits(f, path) && is_of_deleted_topic(f, path))
            return true;
    }
    return false;
}

bool misdirected_admit(struct misdirected_batches *m, struct heap *heap, const struct file_fault *f)
{
    const struct stored_files segments = misdirected_find(m, f->s, f->arena, f->node);

    for (int i = 0; i < segments.n; i++)
        if (uncovers(f, segments.v[i].path))
            return false;
    if (puts_back_other_log(f))
        return false;
    return !brings_other_log(f) || admit_batches(m, heap, f);
}
