#include "log/clean/purges.h"
#include "log/log_internal.h"

int64_t log_purged_below(const struct log *log)
{
    return log->manifest.purged_below;
}

void log_note_purges(struct log *log, int64_t below)
{
    int64_t purged_below = min(log_purged_below(log), log->end);

    if (below <= OFFSET_MAX) /* a larger value can only come from a faulty source */
        purged_below = max(purged_below, below);
    log->manifest.dirty |= purged_below != log->manifest.purged_below;
    log->manifest.purged_below = purged_below;
}

bool log_may_miss_purges(const struct log *copy, int64_t source_purged_below)
{
    return copy->start < copy->end && copy->end < source_purged_below &&
           source_purged_below != log_purged_below(copy);
}

int64_t log_missed_purges_below(const struct log *log)
{
    return log_damage_state(log)->missed_purges_below;
}

void log_note_missed_purges(struct log *log, int64_t below)
{
    log_damage_edit(log)->missed_purges_below = min(below, OFFSET_MAX);
    log_raise_doubt(log, DOUBT_WRONG_RECORDS);
}

void log_note_original(struct log *copy, const struct log *original)
{
    const uint32_t repairs = log_damage_state(original)->repairs;

    log_note_purges(copy, log_purged_below(original));
    if (repairs > 0) /* an undamaged log needs no struct log_damage */
        log_damage_edit(copy)->repairs = repairs;
}

bool log_may_continue_copy(const struct log *copy, const struct log *original)
{
    if (log_damage(copy)->n > 0 || !log_is_verified(copy) || copy->start > original->start)
        return false;
    if (copy->start == copy->end) /* an empty copy can have missed nothing */
        return true;
    return log_damage_state(copy)->repairs == log_damage_state(original)->repairs &&
           !log_may_miss_purges(copy, log_purged_below(original));
}
