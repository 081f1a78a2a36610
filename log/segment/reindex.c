/* Rebuilds .index and .timeindex of a segment from its batches. A wrong index is no sign that records are
 * lost, so it doesn't count as damage. */
#include "log/damage/scan.h"
#include "log/log_internal.h"

enum { REBUILD_AHEAD = 256 << 10 };

/* Adds all valid batches of the segment to its empty indexes. Damaged parts are skipped. */
static enum err index_batches(struct segment *s)
{
    struct manifest_row seen = manifest_row_empty(s->base);
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_scan_open(&w, s, &seen, REBUILD_AHEAD);

    if (err)
        return err;
    while (!err || err == E_CORRUPT_MESSAGE) {
        err = segment_scan_next(&w, &seen, &v);
        if (!err)
            err = segment_index_batch(s, &v, w.at - (int64_t)v.len);
    }
    s->log->env->counters.recovered_bytes += (uint64_t)w.at;
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}

/* Builds both indexes in temporary files. The new files replace the old ones only when they are on disk,
 * because no later sync includes an old segment. */
static enum err replace_indexes(struct segment *s)
{
    segment_indexes_close(s);
    s->rebuilding = true;
    s->max_timestamp = -1;
    s->max_timestamp_offset = s->base;

    enum err err = index_keep_rows(s, 0, 0);
    if (!err)
        err = index_batches(s);
    if (!err)
        err = segment_finish(s);
    return err ? err : segment_indexes_install(s);
}

enum err segment_rebuild_indexes(struct segment *s)
{
    if (cold_is_active(s)) {
        if (s->rebuilt) /* a second rebuild wouldn't help */
            return E_OK;
        return cold_defer_reindex(s, REINDEX_INDEXES);
    }
    if (s->log->state ==
        LOG_VIEW) { /* the log's loop may be using the files, so leave them to log_reindex() */
        s->to_reindex |= REINDEX_INDEXES;
        s->rebuilt = true;
        return E_OK;
    }
    TRACE(s->log->env->io, log_index_rebuilt, s->log->name, (long long)s->base);
    s->rebuilt = true;

    /* Find the damage first, while the rows of the old index can still lead past it. */
    struct manifest_row seen = manifest_row_empty(s->base);
    enum err err = segment_scan_to(s, &seen, INT64_MAX);
    if (!err)
        err = replace_indexes(s);
    s->unsynced &=
        1 << SEGMENT_LOG | 1 << SEGMENT_ABORTED; /* segment_indexes_install() syncs the new indexes */
    s->no_index = false;
    if (err) { /* keep the old indexes */
        segment_indexes_close(s);
        s->rebuilding = false;
        s->max_timestamp = INT64_MIN;
    }
    return err;
}
