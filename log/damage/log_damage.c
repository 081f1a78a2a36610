/* Keeps the set of offsets that a log has lost, log_damage(). The log's manifest saves that set across
 * restarts. */
#include "log/log_internal.h"

static const struct log_damage NO_DAMAGE = {.reindex_from = INT64_MAX};

const struct log_damage *log_damage_state(const struct log *log)
{
    return log->damage ? log->damage : &NO_DAMAGE;
}

const struct ranges *log_damage(const struct log *log)
{
    return &log_damage_state(log)->ranges;
}

bool log_awaits_reindex(const struct log *log)
{
    return log_damage_state(log)->reindex_from < INT64_MAX;
}

bool log_end_is_damaged(const struct log *log)
{
    const struct segment *s = log_active(log);
    const bool lacks_its_file = s->size == 0 && s->row.end > s->base;

    return s->damage || lacks_its_file || ranges_next(log_damage(log), s->base).first < INT64_MAX;
}

struct log_damage *log_damage_edit(struct log *log)
{
    if (!log->damage) {
        log->damage = heap_alloc(log->env->heap, sizeof(*log->damage));
        *log->damage = NO_DAMAGE;
    }
    log->manifest.dirty = true;
    return log->damage;
}

void log_note_damage(struct log *log, struct offset_range r)
{
    const struct log_env_config *config = &log->env->config;

    if (log->is_metadata) { /* nothing repairs the metadata log, so only tell the operator */
        TRACE(log->env->io, metadata_log_damaged, (long long)r.first);
        return;
    }
    r = range_intersection(r, (struct offset_range){log->start, log->end});
    if (log_is_lent(log) || ranges_cover(log_damage(log), r))
        return;
    ranges_add(&log_damage_edit(log)->ranges, log->env->heap, r);
    if (config->damaged && log_is_loaded(log))
        config->damaged(config->arg, log);
}

void log_note_missing(struct log *log, struct offset_range r)
{
    r.first = max(r.first, log->start);
    if (!ranges_cover(log_damage(log), r))
        TRACE(log->env->io, log_offsets_missing, log->name, (long long)r.first, (long long)r.end - 1);
    log_note_damage(log, r);
}

void log_damage_trim(struct log *log)
{
    const struct ranges *set = log_damage(log);

    if (set->n == 0)
        return;
    if (set->v[0].first >= log->start && set->v[set->n - 1].end <= log->end) /* no new manifest is needed */
        return;
    ranges_remove(&log_damage_edit(log)->ranges, log->env->heap, (struct offset_range){0, log->start});
    ranges_remove(&log->damage->ranges, log->env->heap, (struct offset_range){log->end, INT64_MAX});
}

void log_damage_clear(struct log *log)
{
    if (log->damage)
        vector_drop(log->env->heap, &log->damage->ranges);
    heap_free(log->env->heap, log->damage);
    log->damage = NULL;
}
