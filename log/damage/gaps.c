/* A segment's last batch ends where the next segment begins, even after compaction, which keeps that batch's header. So a gap between two
 * segments means that records were lost. The exceptions are the gaps that Kafka has left, and those of log_skip_to(). Each of them has
 * an empty file, `<first offset>-<base of the next segment>.gap`, which Kafka ignores. */
#include "log/log_internal.h"
#include "log/whole_file.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define GAP_SUFFIX ".gap"

int64_t log_batches_end(const struct log *log, uint32_t i)
{
    int64_t base = log->segments[i]->base, end = log_segment_end(log, i);
    int64_t gap = ranges_next(&log_damage_state(log)->gaps, end - 1).first;

    return gap >= end ? end : gap > base ? gap : base;
}

void log_add_gap(struct log *log, struct offset_range gap)
{
    bool unsaved = log_damage_state(log)->unsaved;

    if (gap.first >= gap.end)
        return;
    ranges_add(&log_damage_edit(log)->gaps, log->env->heap, gap);
    log->damage->unsaved = unsaved;
}

void log_forget_gaps_from(struct log *log, int64_t offset)
{
    if (log->damage)
        ranges_remove(&log->damage->gaps, log->env->heap, (struct offset_range){offset, INT64_MAX});
}

bool log_parse_gap_file(const char *name, struct offset_range *gap)
{
    char *end;

    gap->first = strtoll(name, &end, 10);
    if (end != name + BASE_DIGITS || *end != '-')
        return false;
    gap->end = strtoll(end + 1, &end, 10);
    return gap->first >= 0 && strcmp(end, GAP_SUFFIX) == 0;
}

enum err log_write_gap_file(struct log *log, struct offset_range gap)
{
    char name[2 * BASE_DIGITS + sizeof("-" GAP_SUFFIX)], *dir = log_path(log), *path;
    enum err err;

    (void)snprintf(name, sizeof(name), "%0*" PRId64 "-%0*" PRId64 GAP_SUFFIX, BASE_DIGITS, gap.first,
                   BASE_DIGITS, gap.end);
    path = path_join(log->env->heap, dir, name);
    err = whole_file_write(log->env->io, path, SLICE(""), false);
    log->names_dirty = true;
    heap_free(log->env->heap, path);
    heap_free(log->env->heap, dir);
    return err;
}
