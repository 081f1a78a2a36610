#include "log/damage/suspect.h"
#include "log/log_internal.h"

/* `after` is NULL if no header follows. Compaction leaves gaps everywhere, so it is enough that the offsets are in order. */
static bool is_confirmed(const struct batch_view *before, const struct batch_view *v,
                         const struct batch_view *after)
{
    bool offset_fits = v->base_offset == before->last_offset + 1 ||
                       (after && v->base_offset > before->last_offset && after->base_offset > v->last_offset);

    return offset_fits &&
           (v->leader_epoch == before->leader_epoch || (after && after->leader_epoch == v->leader_epoch));
}

static struct slice trim_suspect(struct slice records, int32_t max_epoch)
{
    struct slice rest = records;
    struct batch_view before = {0}, v, after;
    size_t len = 0;

    while (!batch_next(&rest, &v) && v.leader_epoch <= max_epoch &&
           (len == 0 || is_confirmed(&before, &v, batch_head(rest, &after) ? NULL : &after))) {
        len += v.len;
        before = v;
    }
    return slice_of(records.p, len);
}

struct slice batches_trim_suspect(struct slice records)
{
    return trim_suspect(records, INT32_MAX);
}

void log_note_bad_batch(struct log *log, const struct log_range *range)
{
    if (!log_is_lent(log) && !ranges_contain(log_damage(log), range->first_end - 1))
        TRACE(log->env->io, log_batch_unreadable, log->name, (long long)range->base_offset,
              (long long)range->first_end - 1);
    log_note_damage(log, (struct offset_range){range->base_offset, range->first_end});
}

/* Refusing a good batch would stop the follower for ever, so this asks for proof of the opposite. */
static bool is_first_refuted(struct slice records, const struct follower_position *at)
{
    struct batch_view v, after;
    bool has_gap;

    if (batch_next(&records, &v))
        return true;
    has_gap = v.base_offset > at->end;
    if (v.leader_epoch < -1 || (has_gap && v.base_offset >= at->gaps_below))
        return true;
    if (batch_head(records, &after))
        return false;
    return (has_gap && after.base_offset == at->end + v.last_offset_delta + 1) ||
           (v.leader_epoch != at->last_epoch && after.leader_epoch == at->last_epoch);
}

struct slice batches_from_leader(struct slice records, const struct follower_position *at)
{
    return trim_suspect(slice_of(records.p, is_first_refuted(records, at) ? 0 : records.len),
                        at->leader_epoch);
}
