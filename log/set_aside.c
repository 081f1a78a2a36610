#include "log/set_aside.h"
#include "base/cover.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "log/log_internal.h"
#include "log/recovery/torn.h"
#include <stdlib.h>

#define PREFIX "weir-set-aside"
enum { COPY_BYTES = 256 << 10, LOG_NAME_MAX = 150 /* a file name has at most 255 bytes */ };

static const char *const STATE_NAMES[SET_ASIDE_STATES] = {"partial", "unconfirmed", "committed"};

/* ---- names ---- */

bool set_aside_parse(const char *name, struct set_aside_file *out)
{
    struct slice rest = SLICE(name);
    struct slice prefix, state, time, id;

    if (!slice_cut(&rest, '.', &prefix) || !slice_is(prefix, PREFIX))
        return false;
    if (!slice_cut(&rest, '.', &state) || !slice_cut(&rest, '.', &time) || !slice_cut(&rest, '.', &id))
        return false;
    /* What is left is <topic>-<partition>.<first offset>.log. A topic's name may have dots, so count from the
     * end. */
    if (rest.len <= BASE_DIGITS + strlen(".log"))
        return false;
    out->partition = slice_of(rest.p, rest.len - strlen(".") - BASE_DIGITS - strlen(".log"));
    out->first_offset = strtoll(name + strlen(name) - strlen(".log") - BASE_DIGITS, NULL, 10);
    out->state = 0;
    while (out->state < SET_ASIDE_STATES && !slice_is(state, STATE_NAMES[out->state]))
        out->state++;
    return out->state < SET_ASIDE_STATES && slice_int(time, 0, INT64_MAX, &out->time_ms) &&
           uuid_parse(id, &out->topic_id);
}

/* Returns the path for a new weir-set-aside file. The caller frees the path. */
static char *make_path(const struct set_aside_origin *from, enum set_aside_state state, int64_t first_offset)
{
    const size_t len = strlen(from->partition);
    const char *short_name = from->partition + (len > LOG_NAME_MAX ? len - LOG_NAME_MAX : 0);
    char id[UUID_TEXT_LEN + 1];
    struct bytes path;

    uuid_text(from->topic_id, id);
    bytes_init(&path, io_heap(from->io));
    bytes_printf(&path, "%s/" PREFIX ".%s.%" PRId64 ".%s.%s.%0*" PRId64 ".log", from->dir, STATE_NAMES[state],
                 io_wall_ms(from->io), id, short_name, BASE_DIGITS, first_offset);
    return (char *)path.p;
}

/* ---- copying ---- */

/* Copies the bytes of `from` to a new file at `path`, and syncs that file. The copy ends early if the source
 * file does. */
static enum err write_copy(struct io *io, const struct log_range *from, const char *path)
{
    struct file *to;
    enum err err = file_open(io, path, FILE_WRITE | FILE_CREATE, &to);

    if (err)
        return err;

    uint8_t *buffer = heap_resize(io_heap(io), NULL, COPY_BYTES);
    size_t got = 1; /* 0 at the end of the source file */
    for (size_t done = 0; done < from->len && got > 0 && !err; done += got) {
        const size_t left = from->len - done;

        err = file_read(from->file, from->at + (int64_t)done, buffer, min(left, COPY_BYTES), &got);
        if (!err)
            err = file_write(to, (int64_t)done, &(struct slice){buffer, got}, 1);
    }
    if (!err)
        err = file_sync(&to, 1);
    heap_free(io_heap(io), buffer);
    file_unref(to);
    return err;
}

enum err set_range_aside(const struct set_aside_origin *from, const struct log_range *range,
                         bool is_committed)
{
    struct io *io = from->io;
    char *partial = make_path(from, SET_ASIDE_PARTIAL, range->base_offset);
    char *path =
        make_path(from, is_committed ? SET_ASIDE_COMMITTED : SET_ASIDE_UNCONFIRMED, range->base_offset);
    enum err err = write_copy(io, range, partial);

    if (!err)
        err = path_move(io, partial, path);
    if (!err)
        err = dir_sync(io, from->dir);
    if (err) {
        (void)path_remove(io, partial);
    } else if (is_committed) {
        COVER(committed_records_are_set_aside);
        TRACE(io, log_set_aside_committed, from->partition, (long long)range->base_offset, path);
    } else {
        TRACE(io, log_set_aside, from->partition, (long long)range->base_offset, path);
    }
    heap_free(io_heap(io), partial);
    heap_free(io_heap(io), path);
    return err;
}

/* Sets *end to the position in the segment's .log `file` at which a copy from `at` should end. The copy
 * leaves out the unused space of a preallocated file, because those zeros could fill the disk. */
static enum err find_end_of_copy(const struct segment *s, struct file *file, int64_t at, int64_t *end)
{
    int64_t limit = s->preallocated ? s->size : INT64_MAX;
    enum err err = file_size(file, end);

    if (err)
        return err;
    if (s->log->opening) {
        int64_t unused;

        err = tail_find_unused(s->log, file, at, *end, &unused);
        if (err)
            return err;
        /* Recovery can't tell unused space from zeros at the end of the last batch, so it copies up to
         * UNUSED_BYTES_MIN of the zeros. */
        limit = unused > at ? unused + UNUSED_BYTES_MIN : at;
    }
    *end = min(*end, limit);
    return E_OK;
}

enum err segment_set_aside(struct segment *s, int64_t at, int64_t first_offset, bool is_committed)
{
    struct log_range range = {.at = at, .base_offset = first_offset};
    char *path = segment_path(s, SEGMENT_LOG, s->suffix);
    int64_t end;
    enum err err = file_open(s->log->env->io, path, 0, &range.file);

    heap_free(s->log->env->heap, path);
    if (err) /* a damaged segment's file may be missing, and then there is nothing to copy */
        return err == E_NOENT ? E_OK : err;
    err = find_end_of_copy(s, range.file, at, &end);
    if (!err && at < end) {
        const struct log_env *env = s->log->env;
        const struct set_aside_origin from = {env->io, s->log->dir->path, s->log->name, s->log->topic_id};

        range.len = (size_t)(end - at);
        err = set_range_aside(&from, &range, is_committed);
        if (env->config.set_aside)
            env->config.set_aside(env->config.arg, from.dir);
    }
    log_range_drop(&range);
    return err;
}

/* Sets *at to the file position of the batch at `offset`. If damage hides that position, *at is 0, so that
 * the whole segment is copied. */
static enum err find_position(struct segment *s, int64_t offset, int64_t *at)
{
    struct batch_view head;
    enum err err = segment_find(s, offset, at, &head);

    if (err != E_EOF && !err_damaged(err))
        return err;
    *at = err == E_EOF ? s->size : 0;
    return E_OK;
}

bool set_aside_has_room(struct io *io, const char *dir, int64_t keep_free, int64_t bytes)
{
    int64_t bytes_free, all;

    if (bytes == 0)
        return true;
    if (path_space(io, dir, &bytes_free, &all)) /* the free space is unknown */
        return true;
    return bytes <= (bytes_free - keep_free) / 2;
}

/* Copies the batches with these offsets, one file for each segment. If the copies don't fit, nothing is
 * copied. That is no error if `is_optional` is set, and otherwise gives E_FULL. */
static enum err set_offsets_aside(struct log *log, struct offset_range offsets, int64_t committed_end,
                                  int64_t max_bytes, bool is_optional)
{
    int64_t from = max(offsets.first, log->start);

    if (log_unavailable(log))
        return log_unavailable(log);
    if (max_bytes == SET_ASIDE_NOTHING && from < min(committed_end, log->end))
        TRACE(log->env->io, committed_records_dropped, log->name, (long long)from);
    if (from >= log->end || max_bytes == SET_ASIDE_NOTHING)
        return E_OK;

    /* The copies come from the segments [first, end), and begin at the position `at` of the first one. */
    const uint32_t first = log_segment_number(log, log_segment_at(log, from));
    const uint32_t end = log_count_segments_up_to(log, offsets.end - 1);
    int64_t at = 0;
    enum err err = find_position(log->segments[first], from, &at);
    if (err)
        return log_handle_error(log, err, "setting records aside");

    int64_t bytes = 0;
    for (uint32_t i = first; i < end; i++)
        bytes += log->segments[i]->size - (i == first ? at : 0);
    if (bytes > max_bytes ||
        !set_aside_has_room(log->env->io, log->dir->path, log->env->config.keep_free, bytes)) {
        if (is_optional)
            return E_OK;
        TRACE(log->env->io, log_set_aside_waits, log->name, (long long)bytes, log->dir->path);
        return E_FULL;
    }
    for (uint32_t i = first; i < end && !err; i++) {
        err = segment_set_aside(log->segments[i], i == first ? at : 0, from, from < committed_end);
        from = log_segment_end(log, i);
    }
    return err ? log_handle_error(log, err, "setting records aside") : E_OK;
}

enum err log_set_aside(struct log *log, struct offset_range offsets, int64_t committed_end, int64_t max_bytes)
{
    return set_offsets_aside(log, offsets, committed_end, max_bytes, false);
}

enum err log_set_aside_if_room(struct log *log, struct offset_range offsets, int64_t max_bytes)
{
    return set_offsets_aside(log, offsets, 0, max_bytes, true);
}
