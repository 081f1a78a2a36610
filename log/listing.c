/* Reads a partition's directory when its log is opened. Finds the segments, deletes leftover files, and reports
 * a segment whose .log is missing. */
#include "log/log_internal.h"
#include <stdio.h>
#include <stdlib.h>

struct listing {
    struct log *log;
    struct bytes remove; /* names, each with a NUL */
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

struct index_listing {
    struct listing *l;
    uint8_t *seen;
    int64_t missing; /* base offset of the last segment whose .log is missing; -1: none */
};

/* Reports an index without a .log. A .log is created before its indexes, and deleted or renamed before them. So
 * something else has removed it. After a power cut that is certain only below the recovery point. */
static void report_missing_log(struct index_listing *x, const char *name, int64_t base)
{
    const struct log *log = x->l->log;
    const struct log_start *from = log->opening;
    const struct bytes *removed = &x->l->remove;
    char file[BASE_DIGITS + sizeof ".log.deleted"];

    (void)snprintf(file, sizeof file, "%.*s.log.deleted", BASE_DIGITS, name);
    if (log->promised || base == x->missing ||
        (removed->len > 0 && memmem(removed->p, removed->len, file, sizeof file)) ||
        !(from->past.clean || from->past.same_boot || base < from->recovery_point))
        return;
    x->missing = base;
    TRACE(log->env->io, log_segment_missing, log->name, BASE_DIGITS, name);
}

static void match_index_to_segment(void *arg, const char *name, bool is_dir)
{
    struct index_listing *x = arg;
    struct segment *s;
    char *end;
    int64_t base = strtoll(name, &end, 10);
    bool time = strcmp(end, ".timeindex") == 0, aborted = strcmp(end, ".txnindex") == 0;

    if (is_dir || end != name + BASE_DIGITS || (!time && !aborted && strcmp(end, ".index") != 0))
        return;
    s = find_segment_with_base(x->l->log, base);
    if (s && aborted) {
        s->aborted_n = INDEX_UNKNOWN;
        return;
    }
    if (s) {
        x->seen[log_segment_number(x->l->log, s)] |= time ? 2 : 1;
        return;
    }
    report_missing_log(x, name, base);
    bytes_add(&x->l->remove, name, strlen(name) + 1);
}

static enum err remove_named_files(struct log *log, const char *path, const struct bytes *names)
{
    enum err err = E_OK;

    for (size_t at = 0; at < names->len && !err; at += strlen((char *)names->p + at) + 1) {
        struct bytes full;

        bytes_init(&full, log->env->heap);
        bytes_printf(&full, "%s/%s", path, (char *)names->p + at);
        err = path_remove(log->env->io, (char *)full.p);
        if (err == E_NOENT)
            err = E_OK;
        bytes_drop(&full);
    }
    return err;
}

enum err log_directory_load(struct log *log, const char *path, bool *missing)
{
    struct listing l = {.log = log};
    struct index_listing x = {.l = &l, .missing = -1};
    enum err err;

    bytes_init(&l.remove, log->env->heap);
    err = dir_list(log->env->io, path, add_listed_segment, &l);
    if (!err) {
        x.seen = heap_alloc(log->env->heap, log->segments_n + 1);
        err = dir_list(log->env->io, path, match_index_to_segment, &x);
        for (uint32_t i = 0; i < log->segments_n; i++)
            log->segments[i]->no_index = x.seen[i] != 3;
        heap_free(log->env->heap, x.seen);
    }
    *missing = x.missing >= 0;
    if (!err)
        err = remove_named_files(log, path, &l.remove);
    bytes_drop(&l.remove);
    for (uint32_t i = 0; i < log->segments_n && !err; i++) {
        struct file *file;

        err = segment_file(log->segments[i], SEGMENT_LOG, &file);
        if (!err)
            err = file_size(file, &log->segments[i]->size);
    }
    return err;
}
