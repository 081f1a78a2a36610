#include "log/clean/purges.h"
#include "log/log_internal.h"

int64_t log_purged_below(const struct log *log)
{
    return log->manifest.purged_below;
}

void log_note_purges(struct log *log, int64_t below)
{
    if (below <= log->manifest.purged_below || below > OFFSET_MAX)
        return;
    log->manifest.purged_below = below;
    log->manifest.dirty = true;
}

int64_t log_missed_purges_below(const struct log *log)
{
    return log_damage_state(log)->missed_purges_below;
}

void log_note_missed_purges(struct log *log, int64_t below)
{
    log_damage_edit(log)->missed_purges_below = below < OFFSET_MAX ? below : OFFSET_MAX;
    log_raise_doubt(log, DOUBT_MISSED_PURGE);
}

void log_note_original(struct log *copy, const struct log *original)
{
    const uint32_t repairs = log_damage_state(original)->repairs;

    log_note_purges(copy, log_purged_below(original));
    if (repairs > 0)
        log_damage_edit(copy)->repairs = repairs;
}

bool log_may_continue_copy(const struct log *copy, const struct log *original)
{
    const int64_t purged = log_purged_below(original);

    if (log_damage(copy)->n > 0 || !log_is_verified(copy) || copy->start > original->start)
        return false;
    if (copy->start == copy->end)
        return true;
    return log_damage_state(copy)->repairs == log_damage_state(original)->repairs &&
           (purged <= copy->end || purged == log_purged_below(copy));
}
