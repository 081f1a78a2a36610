#include "log/segment/cold.h"
#include "base/check.h"
#include "log/damage/damage.h"
#include "log/damage/sectors.h"
#include "log/log_internal.h"

/* How much a read that has met cold bytes asks for: see ask_for_range(). */
enum { LOG_AHEAD = 256 << 10, INDEX_WINDOW = 4 << 20 };

void cold_begin(struct log *log)
{
    log->env->cold = (struct cold){.active = log->env->config.never_wait};
}

enum err cold_end(struct log *log, enum err err, struct log_range *needed)
{
    struct log_env *env = log->env;

    env->cold.active = false;
    if (env->cold.needed.file) {
        ASSERT(err == E_COLD);
        *needed = env->cold.needed;
        return err;
    }

    /* E_COLD without a range asks for log_reindex(). That call also restores a directory that has
     * vanished. */
    const bool may_lack_directory = err == E_NOENT && env->config.never_wait;
    if (err != E_COLD && !may_lack_directory)
        return err;
    return env->config.needs_reindex(env->config.arg, log) ? E_PENDING : E_KAFKA_STORAGE_ERROR;
}

void cold_inspect(struct log *view, enum inspect how)
{
    ASSERT(view->state == LOG_VIEW);
    view->env->cold.inspect = how;
}

bool cold_is_active(const struct segment *s)
{
    return s->log->env->cold.active;
}

/* Sets cold->needed to a range around the `len` cold bytes at the position `at` of `file`, and returns
 * E_COLD. The range has more than is missing, so that the read's next try gets far. */
static enum err ask_for_range(struct segment *s, enum segment_file kind, struct file *file, int64_t at,
                              size_t len)
{
    struct cold *cold = &s->log->env->cold;
    int64_t from, end, size;
    const enum err err = file_size(file, &size);

    if (err)
        return err;
    if (kind == SEGMENT_LOG) {
        /* A walk over batches begins anew at each try, so it gets at least as much again as it has read.
         * The range ends before known damage, which may be a bad sector. */
        from = at;
        end = min(at + LOG_AHEAD + (int64_t)cold->peeked, damage_next(s, at));
    } else {
        /* A search in an index jumps about, so it gets the whole neighbourhood, which is usually the whole
         * file. */
        from = at - at % INDEX_WINDOW;
        end = from + INDEX_WINDOW;
    }
    end = max(min(end, size), at + (int64_t)len);
    cold->needed = (struct log_range){.file = file_ref(file), .at = from, .len = (size_t)(end - from)};
    return E_COLD;
}

/* ---- reads ---- */

/* Reads on a thread that may wait for the disk. Nothing repairs the metadata log, so its bad sectors stay
 * errors. */
static enum err read_waiting(struct segment *s, enum segment_file kind, struct file *file, int64_t at,
                             void *to, size_t len, size_t *got)
{
    const enum inspect how = s->log->env->cold.inspect;
    enum err err;

    if (how)
        err = file_inspect(file, how, at, to, len, got);
    else
        err = file_read(file, at, to, len, got);
    if (err == E_IO && !s->log->is_metadata)
        return sectors_read(s, kind, at, to, len, got);
    return err;
}

/* Reads the .log file of a damaged segment from the page cache, one damaged or intact part at a time. The
 * disk is never asked for a damaged part, because a bad sector there would fail the reads of all intact
 * batches nearby. A damaged part that isn't in the page cache reads as filler. */
static enum err peek_around_damage(struct segment *s, struct file *file, int64_t at, uint8_t *to, size_t len,
                                   size_t *got)
{
    for (*got = 0; *got < len && at < s->size;) {
        const struct damage *damage = damage_at_position(s, at);
        const int64_t part_end = damage ? damage->end : damage_next(s, at);
        const size_t piece = min(len - *got, (size_t)(part_end - at));
        size_t piece_got;
        const enum err err = file_peek(file, at, to + *got, piece, &piece_got);

        if (err == E_COLD && damage) {
            memset(to + *got, SECTOR_FILLER, piece);
            piece_got = piece;
        } else if (err == E_COLD) {
            return ask_for_range(s, SEGMENT_LOG, file, at, piece);
        } else if (err) {
            return err;
        }
        at += (int64_t)piece_got;
        *got += piece_got;
        if (piece_got < piece) /* the file has lost its end */
            break;
    }
    return E_OK;
}

enum err cold_read(struct segment *s, enum segment_file kind, struct file *file, int64_t at, void *to,
                   size_t len, size_t *got)
{
    s->log->env->cold.peeked += len;
    if (s->log->state == LOG_VIEW || !cold_is_active(s))
        return read_waiting(s, kind, file, at, to, len, got);
    if (kind == SEGMENT_LOG && s->damage)
        return peek_around_damage(s, file, at, to, len, got);

    const enum err err = file_peek(file, at, to, len, got);
    if (err == E_COLD)
        return ask_for_range(s, kind, file, at, len);
    return err;
}

void cold_expect(struct segment *s, size_t bytes)
{
    s->log->env->cold.peeked += bytes;
}

enum err cold_pause(struct segment *s, int64_t at)
{
    struct file *file;
    enum err err = segment_file(s, SEGMENT_LOG, &file);

    return err ? err : ask_for_range(s, SEGMENT_LOG, file, at, 1);
}

enum err cold_defer_reindex(struct segment *s, enum reindex what)
{
    ASSERT(cold_is_active(s));
    s->to_reindex |= (uint8_t)what;
    return E_COLD;
}

enum err cold_check_scan(struct segment *s, int64_t bytes)
{
    if (!cold_is_active(s) || bytes <= COLD_SCAN_MAX)
        return E_OK;
    return segment_rebuild_indexes(s); /* here that only asks for log_reindex(), which scans the segment */
}

/* ---- log_reindex(): the work that reads have left to another thread ---- */

/* Loads the segment's timestamps. If that needs new indexes, and the disk has no space for them, it reads all
 * batch headers instead. Otherwise the search that needs the timestamps would ask for them again and
 * again. */
static enum err reindex_timestamps(struct segment *s)
{
    const enum err err = segment_load_timestamps(s);

    if (err == E_FULL)
        return segment_scan_timestamps(s);
    return err;
}

/* Rebuilds what s->to_reindex asks for. */
static enum err reindex_segment(struct segment *s)
{
    const uint8_t what = s->to_reindex;
    enum err err = E_OK;

    s->to_reindex = 0;
    if (what & REINDEX_INDEXES)
        err = segment_rebuild_indexes(s);
    if (!err && what & REINDEX_TIMESTAMPS)
        err = reindex_timestamps(s);
    /* The name of .txnindex may lead to another file by now, so the rebuild has to open it anew. */
    if (what & REINDEX_ABORTED && s->files[SEGMENT_ABORTED])
        files_close(s->files[SEGMENT_ABORTED]);
    if (!err && what & REINDEX_ABORTED)
        err = log_rebuild_aborted(s);
    return err;
}

enum err log_reindex(struct log *log)
{
    enum err err = log_unavailable(log);

    if (!err)
        err = log_restore_dir(log);
    for (uint32_t i = 0; i < log->segments_n && !err; i++)
        err = reindex_segment(log->segments[i]);
    if (!err && log_awaits_reindex(log))
        err = log_reindex_repaired(log);
    if (!err && log_active(log))
        err = segment_load_for_appends(log_active(log));
    if (err)
        err = log_handle_error(log, err, "rebuilding indexes");
    log_assert_valid(log);
    return err;
}
