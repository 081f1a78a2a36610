#include "log/dir/stray.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "log/dir/dir.h"
#include "log/dir/removals.h"
#include "log/dir/reserve.h"
#include "log/recovery/reader.h"
#include "log/recovery/recovery.h"
#include "log/recovery/torn.h"
#include "log/set_aside.h"
#include "proto/bigend.h"
#include <inttypes.h>
#include <stdio.h>

#define ENDING     "-stray"
#define NOTE_MAGIC "77656972"
enum { NAME_DIGITS = 32, NOTE_DIGITS = 26, INDEX_BYTES_MAX = 64 << 20 };

/* ---- names ---- */

static bool is_stray(const char *name)
{
    enum log_dir_kind kind;
    struct slice topic;
    int32_t index;

    return log_dir_parse(name, &kind, &topic, &index) && kind == LOG_DIR_STRAY;
}

static size_t digits_at(const char *stray)
{
    return strlen(stray) - strlen(ENDING) - NAME_DIGITS;
}

struct stray_note stray_note_of(const char *name)
{
    unsigned cause;
    uint64_t hw;

    if (!is_stray(name) || sscanf(name + digits_at(name), NOTE_MAGIC "%2x%16" SCNx64, &cause, &hw) != 2 ||
        cause >= STRAY_CAUSES || hw > INT64_MAX)
        return (struct stray_note){STRAY_UNEXPLAINED, 0};
    return (struct stray_note){(enum stray_cause)cause, (int64_t)hw};
}

/* Returns "t-0" for that partition's directory or stray. */
static const char *partition_of(struct arena *a, const char *name)
{
    return is_stray(name) ? arena_str(a, slice_of(name, digits_at(name) - strlen("."))) : name;
}

enum err stray_rename(struct io *io, const char *dir, const char *name, struct stray_note note,
                      char **renamed)
{
    struct arena a;
    enum err err;

    arena_init(&a, io_heap(io), SIZE_MAX);
    *renamed = log_dir_unique_name(io, partition_of(&a, name), ENDING);
    if (note.cause != STRAY_UNEXPLAINED)
        memcpy(*renamed + digits_at(*renamed),
               arena_printf(&a, NOTE_MAGIC "%02x%016" PRIx64, note.cause, (uint64_t)note.hw), NOTE_DIGITS);
    err = path_move(io, arena_printf(&a, "%s/%s", dir, name), arena_printf(&a, "%s/%s", dir, *renamed));
    arena_drop(&a);
    return err;
}

/* Without the sync, a power cut could bring the stray back with only some of its files. */
enum err stray_mark_deleted(struct io *io, const char *dir, const char *name, char **renamed)
{
    struct arena a;
    enum err err;

    arena_init(&a, io_heap(io), SIZE_MAX);
    *renamed = log_dir_unique_name(io, partition_of(&a, name), "-delete");
    err = log_removals_rename_directory(io, arena_printf(&a, "%s/%s", dir, name),
                                        arena_printf(&a, "%s/%s", dir, *renamed));
    arena_drop(&a);
    return err ? err : dir_sync(io, dir);
}

/* ---- files ---- */

struct stray {
    struct io *io;
    struct arena arena;
    const char *path;
    struct listing listing;
    int64_t bytes;
    enum err err;
};

static void stray_init(struct stray *s, struct io *io, const char *dir, const char *name)
{
    *s = (struct stray){.io = io};
    arena_init(&s->arena, io_heap(io), SIZE_MAX);
    s->path = arena_printf(&s->arena, "%s/%s", dir, name);
}

static void add_file_size(void *stray, const char *name, bool is_dir)
{
    struct stray *s = stray;
    struct file *file;
    int64_t bytes;

    if (is_dir || s->err ||
        (s->err = file_open(s->io, arena_printf(&s->arena, "%s/%s", s->path, name), 0, &file)))
        return;
    s->err = file_size(file, &bytes);
    s->bytes += bytes;
    file_unref(file);
}

enum err stray_size(struct io *io, const char *dir, const char *name, int64_t *bytes)
{
    struct stray s;
    enum err err;

    stray_init(&s, io, dir, name);
    err = dir_list(io, s.path, add_file_size, &s);
    *bytes = s.bytes;
    arena_drop(&s.arena);
    return err ? err : s.err;
}

static const char *segment_file_path(struct stray *s, int64_t base, enum segment_file kind)
{
    return arena_printf(&s->arena, "%s/%0*" PRId64 "%s", s->path, BASE_DIGITS, base,
                        segment_file_endings[kind]);
}

/* ---- the cut ---- */

/* Returns the position in the last index row before `offset`, or 0. The row may be wrong. */
static int64_t find_indexed_position(struct stray *s, int64_t base, int64_t offset, int64_t size)
{
    struct bytes rows;
    int64_t at = 0;

    bytes_init(&rows, s->arena.heap);
    if (whole_file_read(s->io, segment_file_path(s, base, SEGMENT_INDEX), INDEX_BYTES_MAX, &rows))
        rows.len = 0;
    for (size_t i = 0; i + INDEX_ROW <= rows.len && get_be32(rows.p + i) < offset - base; i += INDEX_ROW) {
        const int64_t position = get_be32(rows.p + i + 4);

        if (position > at && position < size)
            at = position;
    }
    bytes_drop(&rows);
    return at;
}

/* Moves the cut over the unbroken run of valid batches that begins at the position `at`, and ends before
 * `offset`. */
static enum err pass_batches(struct batch_reader *r, int64_t base, int64_t at, int64_t offset,
                             struct stray_cut *cut)
{
    struct batch_view v;
    int64_t end = base;
    enum err err;

    while (!(err = batch_reader_head(r, at, &v)) && v.base_offset >= end && v.last_offset < offset &&
           !(err = batch_reader_check_crc(r, at, &v))) {
        at += (int64_t)v.len;
        end = v.last_offset + 1;
        *cut = (struct stray_cut){.has_batch = true, .batch = v, .segment = base, .at = at};
    }
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
}

static enum err find_cut_in_segment(struct stray *s, int64_t base, int64_t offset, struct stray_cut *cut)
{
    struct batch_reader r;
    struct file *file;
    int64_t at;
    enum err err = file_open(s->io, segment_file_path(s, base, SEGMENT_LOG), 0, &file);

    if (err)
        return err;
    err = batch_reader_open(&r, s->arena.heap, file);
    file_unref(file);
    if (err)
        return err;
    at = find_indexed_position(s, base, offset, r.size);
    err = pass_batches(&r, base, at, offset, cut);
    if (!err && !cut->has_batch && at > 0)
        err = pass_batches(&r, base, 0, offset, cut);
    batch_reader_close(&r);
    return err;
}

/* Adds the bytes after the cut to s->bytes, and copies them if `to` isn't NULL. */
static enum err visit_rest(struct stray *s, const struct stray_cut *cut, const struct set_aside_origin *to)
{
    enum err err = E_OK;

    for (int i = 0; i < s->listing.segments.n && !err; i++) {
        const int64_t base = s->listing.segments.v[i].base;
        const bool has_cut = cut->has_batch && base == cut->segment;
        struct log_range rest = {.at = has_cut ? cut->at : 0,
                                 .base_offset = has_cut ? cut->batch.last_offset + 1 : base};
        int64_t end;

        if (base < cut->segment || !listing_has_file(&s->listing, base, SEGMENT_LOG) ||
            (err = file_open(s->io, segment_file_path(s, base, SEGMENT_LOG), 0, &rest.file)))
            continue;
        err = tail_find_final_zeros(s->arena.heap, rest.file, rest.at, &end);
        if (!err && end > rest.at) {
            s->bytes += end - rest.at;
            rest.len = (size_t)(end - rest.at) + UNUSED_BYTES_MIN; /* the last batch may end with zeros */
            err = to ? set_range_aside(to, &rest, false) : E_OK;
        }
        log_range_drop(&rest);
    }
    return err;
}

enum err stray_find_cut(struct io *io, const char *dir, const char *name, int64_t offset,
                        struct stray_cut *out)
{
    struct stray s;
    enum err err;

    *out = (struct stray_cut){0};
    stray_init(&s, io, dir, name);
    err = listing_read(io, s.path, &s.listing);
    for (int i = s.listing.segments.n - 1; i >= 0 && !err && !out->has_batch; i--) {
        const int64_t base = s.listing.segments.v[i].base;

        if (base < offset && listing_has_file(&s.listing, base, SEGMENT_LOG))
            err = find_cut_in_segment(&s, base, offset, out);
    }
    if (!err)
        err = visit_rest(&s, out, NULL);
    /* During a swap, records may be in no .log file. So such a stray doesn't count as empty. */
    out->bytes_after = s.bytes + (!out->has_batch && s.listing.has_swap);
    listing_drop(&s.listing);
    arena_drop(&s.arena);
    return err;
}

enum err stray_set_rest_aside(struct io *io, const char *dir, const char *name, struct uuid topic_id,
                              const struct stray_cut *cut)
{
    struct stray s;
    enum err err;

    if (!set_aside_has_room(io, dir, LOG_KEEP_FREE_BYTES, cut->bytes_after))
        return E_FULL;
    stray_init(&s, io, dir, name);
    err = listing_read(io, s.path, &s.listing);
    if (!err)
        err =
            visit_rest(&s, cut, &(struct set_aside_origin){io, dir, partition_of(&s.arena, name), topic_id});
    listing_drop(&s.listing);
    arena_drop(&s.arena);
    return err;
}
