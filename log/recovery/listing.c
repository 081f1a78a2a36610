/* Reads a partition's directory when its log is opened. Finds the segments, deletes leftover files, and collects
 * the signs of missing ones (missing.h). */
#include "log/damage/missing.h"
#include "log/log_internal.h"
#include "log/whole_file.h"
#include <stdio.h>
#include <stdlib.h>

struct listing {
    struct log *log;
    struct log_listing *out;
    uint8_t *indexes; /* for each segment, a bit per index file that it has */
    /* The names of files to remove, each with a NUL. Orphans are removed first. If their .log.deleted went first and the node crashed, the
     * next start would take them for the indexes of a lost segment. */
    struct bytes orphans; /* indexes whose .log was deleted on purpose */
    struct bytes remove;  /* all other leftovers */
};

static bool ends_with(const char *name, const char *end)
{
    size_t n = strlen(name), m = strlen(end);

    return n >= m && strcmp(name + n - m, end) == 0;
}

static struct segment *find_segment_with_base(struct log *log, int64_t base)
{
    struct segment *s = log_segment_at(log, base);

    return s && s->base == base ? s : NULL;
}

/* Handles a .recovery file, which lowers a recovery point that is too high. After a clean shutdown the checkpoint is correct. */
static void on_recovery_file_listed(struct listing *l, const char *name, int64_t offset)
{
    struct log_start *from = l->log->opening;

    if (l->log->limit < INT64_MAX) { /* names are sorted, so this second file has a larger offset */
        bytes_add(&l->remove, name, strlen(name) + 1);
        return;
    }
    l->log->limit = offset;
    if (!from->past.clean && offset < from->recovery_point)
        from->recovery_point = offset;
}

/* Handles one directory entry. Names are sorted, so segments are added in order of base offset. */
static void add_listed_segment(void *arg, const char *name, bool is_dir)
{
    struct listing *l = arg;
    struct segment *s;
    char *end;
    int64_t base;

    if (is_dir)
        return;
    if (ends_with(name, ".deleted") || ends_with(name, ".tmp")) {
        bytes_add(&l->remove, name, strlen(name) + 1);
        return;
    }
    base = strtoll(name, &end, 10);
    if (end == name + BASE_DIGITS && strcmp(end, LIMIT_SUFFIX) == 0) {
        on_recovery_file_listed(l, name, base);
        return;
    }
    if (end != name + BASE_DIGITS || base < 0 || strcmp(end, ".log") != 0)
        return;
    s = segment_new(l->log, base, "");
    segment_indexes_forget(s);
    s->last_end = -1;
    s->max_timestamp = INT64_MIN;
    s->no_index = true; /* cleared once both index files are found */
    log_segment_push(l->log, s);
}

static bool has_deleted_file(const struct listing *l, const char *name, const char *suffix)
{
    char file[BASE_DIGITS + sizeof ".timeindex.deleted"];
    int len = snprintf(file, sizeof file, "%.*s%s.deleted", BASE_DIGITS, name, suffix);

    return l->remove.len > 0 && memmem(l->remove.p, l->remove.len, file, (size_t)len + 1);
}

/* True if an index without a .log shows a loss. A .log is created before its indexes, and deleted or renamed before them. So
 * something else has removed it. After a power cut that is certain only below the recovery point. */
static bool is_log_lost(const struct listing *l, const char *name, int64_t base)
{
    const struct log_start *from = l->log->opening;
    /* If both have a .deleted, those are from the segment that compaction or a repair has replaced by this one. */
    bool is_half_deleted =
        has_deleted_file(l, name, ".log") && !has_deleted_file(l, name, name + BASE_DIGITS);

    return !l->log->promised && base >= 0 && base < OFFSET_MAX && !is_half_deleted &&
           (from->past.clean || from->past.same_boot || base < from->recovery_point);
}

static void on_index_listed(struct listing *l, const char *name, int64_t base, enum segment_file kind)
{
    struct log *log = l->log;
    struct segment *s = find_segment_with_base(log, base);

    if (s && kind == SEGMENT_ABORTED) {
        s->aborted_n = INDEX_UNKNOWN;
    } else if (s) {
        l->indexes[log_segment_number(log, s)] |= 1 << kind;
    } else if (!is_log_lost(l, name, base)) {
        bytes_add(&l->orphans, name, strlen(name) + 1);
    } else {
        if (!ranges_contain(&l->out->lost_bases, base))
            TRACE(log->env->io, log_segment_missing, log->name, BASE_DIGITS, name);
        ranges_add(&l->out->lost_bases, log->env->heap, (struct offset_range){base, base + 1});
        bytes_add(&l->out->lost_indexes, name, strlen(name) + 1);
    }
}

/* A gap's file is useless once no segment follows the gap, or none precedes it. Kafka may have filled the gap after a truncation. */
static void on_gap_listed(struct listing *l, const char *name, struct offset_range gap)
{
    const struct segment *next = find_segment_with_base(l->log, gap.end);

    if (next && next != l->log->segments[0] && !l->log->opening->foreign)
        log_add_gap(l->log, gap);
    else
        bytes_add(&l->remove, name, strlen(name) + 1);
}

/* Handles one directory entry, when the segments are known. */
static void match_file_to_segment(void *arg, const char *name, bool is_dir)
{
    struct listing *l = arg;
    struct offset_range gap;
    char *end;
    int64_t base = strtoll(name, &end, 10);

    l->out->has_epochs |= strcmp(name, EPOCHS_FILE) == 0;
    if (is_dir || end != name + BASE_DIGITS)
        return;
    if (strcmp(end, ".index") == 0)
        on_index_listed(l, name, base, SEGMENT_INDEX);
    else if (strcmp(end, ".timeindex") == 0)
        on_index_listed(l, name, base, SEGMENT_TIME);
    else if (strcmp(end, ".txnindex") == 0)
        on_index_listed(l, name, base, SEGMENT_ABORTED);
    else if (strcmp(end, ".snapshot") == 0)
        l->out->has_first_snapshot |= l->log->segments_n > 0 && l->log->segments[0]->base == base;
    else if (log_parse_gap_file(name, &gap))
        on_gap_listed(l, name, gap);
}

static enum err remove_named_file(struct log *log, const char *dir, const char *name)
{
    char *path = path_join(log->env->heap, dir, name);
    enum err err = path_remove(log->env->io, path);

    heap_free(log->env->heap, path);
    return err == E_NOENT ? E_OK : err;
}

static enum err remove_named_files(struct log *log, const char *dir, const struct bytes *names)
{
    enum err err = E_OK;

    for (size_t at = 0; at < names->len && !err; at += strlen((char *)names->p + at) + 1)
        err = remove_named_file(log, dir, (char *)names->p + at);
    return err;
}

/* A killed process may have renamed a segment's files without syncing their directory. If its .log.deleted were removed before that
 * sync, a power cut could bring back only the indexes, and the segment would count as lost. */
static enum err sync_renames(struct log *log)
{
    enum err err = log->promised || log->opening->past.clean ? E_OK : log_names_sync(log);

    return err == E_FULL ? E_OK : err; /* the removal frees space */
}

enum err log_directory_load(struct log *log, const char *path, struct log_listing *out)
{
    struct heap *heap = log->env->heap;
    struct listing l = {.log = log, .out = out};
    enum err err;

    bytes_init(&out->lost_indexes, heap);
    bytes_init(&l.orphans, heap);
    bytes_init(&l.remove, heap);
    err = dir_list(log->env->io, path, add_listed_segment, &l);
    if (!err) {
        l.indexes = heap_alloc(heap, log->segments_n + 1);
        err = dir_list(log->env->io, path, match_file_to_segment, &l);
        for (uint32_t i = 0; i < log->segments_n; i++)
            log->segments[i]->no_index = l.indexes[i] != (1 << SEGMENT_INDEX | 1 << SEGMENT_TIME);
        heap_free(heap, l.indexes);
    }
    if (!err)
        err = remove_named_files(log, path, &l.orphans);
    if (!err && l.remove.len > 0)
        err = sync_renames(log);
    if (!err)
        err = remove_named_files(log, path, &l.remove);
    bytes_drop(&l.orphans);
    bytes_drop(&l.remove);
    for (uint32_t i = 0; i < log->segments_n && !err; i++)
        err = segment_file_size(log->segments[i], SEGMENT_LOG, &log->segments[i]->size);
    return err;
}

/* The empty segment that has replaced the first one keeps its files. */
enum err log_remove_lost_indexes(struct log *log, const char *path, const struct log_listing *listing)
{
    const struct bytes *names = &listing->lost_indexes;
    enum err err = E_OK;

    for (size_t at = 0; at < names->len && !err; at += strlen((char *)names->p + at) + 1) {
        const char *name = (char *)names->p + at;

        if (!find_segment_with_base(log, strtoll(name, NULL, 10)))
            err = remove_named_file(log, path, name);
    }
    return err;
}

void log_listing_drop(struct log *log, struct log_listing *listing)
{
    vector_drop(log->env->heap, &listing->lost_bases);
    heap_free(log->env->heap, listing->lost_indexes.p);
}
