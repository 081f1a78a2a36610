#include "log/damage/damage.h"
#include "base/cover.h"
#include "log/log_internal.h"

const struct damage *damage_at_position(const struct segment *s, int64_t at)
{
    for (const struct damage *d = s->damage; d; d = d->next)
        if (d->at <= at && at < d->end)
            return d;
    return NULL;
}

const struct damage *damage_with_offset(const struct segment *s, int64_t offset)
{
    for (const struct damage *d = s->damage; d; d = d->next)
        if (d->first <= offset && offset <= d->last)
            return d;
    return NULL;
}

int64_t damage_next(const struct segment *s, int64_t at)
{
    int64_t first = s->size;

    for (const struct damage *d = s->damage; d; d = d->next)
        if (d->at > at)
            first = min(first, d->at);
    return first;
}

bool damage_is_all_deleted(const struct segment *s)
{
    int64_t last = -1;

    for (const struct damage *d = s->damage; d; d = d->next)
        if (damage_has_offsets(d))
            last = max(last, d->last);
    return last >= 0 && last < s->log->start;
}

const struct manifest_row *log_checkpointed_row(const struct log *log)
{
    /* If Kafka has written the log since, weir's checkpoint is out of date. */
    if (log->opening && !log_has_manifest(log) && !log->opening->past.written_by_kafka)
        return &log->opening->tip.active.row;
    return &log->manifest.tip.active.row;
}

void damage_forget(struct segment *s)
{
    while (s->damage) {
        struct damage *d = s->damage;

        s->damage = d->next;
        heap_free(s->log->env->heap, d);
    }
}

static bool part_contains(const struct damage *outer, const struct damage *inner)
{
    const bool has_bytes = outer->at <= inner->at && inner->end <= outer->end;

    return has_bytes && outer->first <= inner->first && inner->last <= outer->last;
}

/* Adds a copy of `part` to the segment's damage. Returns false, and adds nothing, if the part lies within a
 * known one. */
static bool remember_part(struct segment *s, const struct damage *part)
{
    for (const struct damage *known = s->damage; known; known = known->next)
        if (part_contains(known, part))
            return false;

    struct damage *d = heap_alloc(s->log->env->heap, sizeof *d);
    *d = *part;
    d->next = s->damage;
    s->damage = d;
    return true;
}

void damage_learn_from(struct segment *s, const struct segment *copy)
{
    for (const struct damage *d = copy->damage; d; d = d->next)
        (void)remember_part(s, d);
}

void damage_add(struct segment *s, const struct damage *part)
{
    const struct offset_range offsets = {part->first, part->last + 1};
    struct log *log = s->log;

    if (!remember_part(s, part))
        return;

    /* The operator's message depends on whether the file has lost its end, has bad bytes that nobody needs,
     * or has damaged records. */
    char *path = segment_path(s, SEGMENT_LOG, s->suffix);
    if (part->at == part->end)
        log_note_missing(log, offsets);
    else if (!damage_has_offsets(part) || part->last < log->start)
        TRACE(log->env->io, log_junk, log->name, path, (long long)part->at, (long long)part->end);
    else if (!log->is_metadata) /* nothing repairs the metadata log, so log_note_damage() has other advice */
        TRACE(log->env->io, log_damaged, log->name, path, (long long)part->at, (long long)part->end,
              (long long)part->first, (long long)part->last);
    heap_free(log->env->heap, path);
    log_note_damage(log, offsets);
}

void damage_add_whole(struct segment *s)
{
    if (s->row.end > s->base)
        damage_add(s, &(struct damage){.end = s->size, .first = s->base, .last = s->row.end - 1});
}

void log_note_bad_batch(struct log *log, const struct log_range *range)
{
    if (!log_is_lent(log) && !ranges_contain(log_damage(log), range->first_end - 1))
        TRACE(log->env->io, log_batch_unreadable, log->name, (long long)range->base_offset,
              (long long)range->first_end - 1);
    log_note_damage(log, (struct offset_range){range->base_offset, range->first_end});
}

enum err log_restore_dir(struct log *log)
{
    /* A log without segments has nothing to lose, and nothing could repair the metadata log. */
    const bool may_restore = log->segments_n > 0 && !log->is_metadata && !log_unavailable(log);
    char *path = log_path(log);
    const bool is_lost = may_restore && path_check_writable(log->env->io, path) == E_NOENT;
    enum err err = E_OK;

    if (is_lost)
        err = dir_make(log->env->io, path);
    heap_free(log->env->heap, path);
    if (err == E_NOENT) /* the whole log directory has vanished */
        log_dir_fail(log->env, log->dir, err, "restoring a partition's directory");
    if (err && err != E_EXISTS)
        return log_handle_error(log, err, "restoring a partition's directory");
    if (!is_lost)
        return E_OK;
    COVER(directory_of_an_open_log_is_lost);
    for (uint32_t i = 0; i < log->segments_n; i++) {
        segment_files_close(log->segments[i]);
        damage_add_whole(log->segments[i]);
    }
    if (log->state ==
        LOG_VIEW) /* a view writes no files for the log; the scrub finds the other files missing */
        return E_OK;
    log->epochs_dirty = log->manifest.dirty = true;
    err = log_create_dir(log);
    return err ? log_handle_error(log, err, "restoring a partition's directory") : E_OK;
}
