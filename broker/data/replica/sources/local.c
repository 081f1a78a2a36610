/* The log on this broker's disk, as a source of records. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/sources/source.h"

static enum err find_in_log(const struct partition *p, const struct read_terms *terms, int64_t offset,
                            const struct log_limits *limits, struct log_range *out)
{
    const enum err err = log_read(p->log, offset, limits, out);

    out->origin = open_log_origin(p->open);
    return err;
}

static enum err walk_log(const struct partition *p, const struct log_range *range, log_header_fn visit,
                         void *arg, struct log_range *cold)
{
    const enum err err = log_read_headers(p->log, range, visit, arg, cold);

    cold->origin = open_log_origin(p->open);
    return err;
}

/* Returns true if the record that was looked for may be among damaged records. That is so if damage lies just
 * before the record that was found. If nothing was found, or the largest timestamp is wanted, damage at the
 * end of the searched offsets counts instead. */
static bool may_have_missed(const struct log *log, const struct log_search *s)
{
    const int64_t end = s->found.offset < 0 || s->largest ? s->up_to : s->found.offset;

    return ranges_contain(log_damage(log), end - 1);
}

static enum err search_log(const struct partition *p, const struct read_terms *terms, struct log_search *s)
{
    const enum err err = log_search(p->log, s);

    s->batch.origin = s->cold.origin = open_log_origin(p->open);
    return !err && may_have_missed(p->log, s) ? E_KAFKA_STORAGE_ERROR : err;
}

static void note_in_log(const struct partition *p, const struct log_range *range)
{
    log_note_bad_batch(p->log, range);
}

const struct record_source local_source = {.start = partition_local_start,
                                           .find = find_in_log,
                                           .walk = walk_log,
                                           .search = search_log,
                                           .note_bad_batch = note_in_log};
