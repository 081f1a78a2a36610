/* Rebuilds .index and .timeindex of a segment. */
#include "log/log_internal.h"

enum { REBUILD_AHEAD = 256 << 10 };

static enum err index_batches(struct segment *s)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_open(&w, s, REBUILD_AHEAD);

    if (err)
        return err;
    while (!err && w.at < s->size) {
        err = segment_walk_batch(&w, &v);
        if (err == E_CORRUPT_MESSAGE)
            err = segment_walk_skip_damage(&w);
        else if (!err)
            err = segment_index_batch(s, &v, w.at - (int64_t)v.len);
    }
    s->log->env->counters.recovered_bytes += (uint64_t)w.at;
    segment_walk_close(&w);
    return err;
}

/* The new files replace the old ones when they are on disk, because no later sync includes an old segment. */
static enum err rebuild_indexes(struct segment *s)
{
    enum err err;

    TRACE(s->log->env->io, log_index_rebuilt, s->log->name, (long long)s->base);
    segment_indexes_close(s);
    s->rebuilding = true;
    s->max_timestamp = -1;
    s->max_timestamp_offset = s->base;
    if (!(err = index_keep_rows(s, 0, 0)) && !(err = index_batches(s)) && !(err = segment_finish(s)))
        err = segment_indexes_install(s);
    s->unsynced &= 1 << SEGMENT_LOG | 1 << SEGMENT_ABORTED;
    s->no_index = false;
    return err;
}

enum err segment_rebuild_indexes(struct segment *s)
{
    enum err err;

    if (cold_is_active(s))
        return s->rebuilt ? E_OK : cold_defer_reindex(s, REINDEX_INDEXES);
    s->rebuilt = true;
    err = rebuild_indexes(s);
    if (err) { /* keep the old indexes */
        segment_indexes_close(s);
        s->rebuilding = false;
        s->max_timestamp = INT64_MIN;
    }
    return err;
}
