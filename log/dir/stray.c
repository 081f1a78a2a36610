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
#define NOTE_MAGIC "77656972" /* "weir" in hexadecimal digits */
enum {
    NAME_DIGITS = 32,          /* the hexadecimal digits in a stray's name */
    NOTE_DIGITS = 26,          /* how many of them a note takes */
    INDEX_BYTES_MAX = 64 << 20 /* a larger index is ignored */
};

/* ---- names ---- */

static bool is_stray(const char *name)
{
    enum log_dir_kind kind;
    struct slice topic;
    int32_t index;

    return log_dir_parse(name, &kind, &topic, &index) && kind == LOG_DIR_STRAY;
}

/* Returns the position of the hexadecimal digits in a stray's name. */
static size_t digits_at(const char *stray)
{
    return strlen(stray) - strlen(ENDING) - NAME_DIGITS;
}

struct stray_note stray_note_of(const char *name)
{
    const struct stray_note no_note = {STRAY_UNEXPLAINED, 0};
    unsigned cause;
    uint64_t hw;

    if (!is_stray(name) || sscanf(name + digits_at(name), NOTE_MAGIC "%2x%16" SCNx64, &cause, &hw) != 2)
        return no_note;
    if (cause >= STRAY_CAUSES || hw > INT64_MAX)
        return no_note;
    return (struct stray_note){(enum stray_cause)cause, (int64_t)hw};
}

/* Returns the partition's name, such as "t-0", for the name of its directory or of its stray. */
static const char *partition_of(struct arena *a, const char *name)
{
    if (!is_stray(name))
        return name;
    return arena_str(a, slice_of(name, digits_at(name) - strlen(".")));
}

enum err stray_rename(struct io *io, const char *dir, const char *name, struct stray_note note,
                      char **renamed)
{
    struct arena a;

    arena_init(&a, io_heap(io), SIZE_MAX);
    *renamed = log_dir_unique_name(io, partition_of(&a, name), ENDING);
    if (note.cause != STRAY_UNEXPLAINED) { /* the note overwrites the first of the random digits */
        const char *digits = arena_printf(&a, NOTE_MAGIC "%02x%016" PRIx64, note.cause, (uint64_t)note.hw);

        memcpy(*renamed + digits_at(*renamed), digits, NOTE_DIGITS);
    }

    const enum err err =
        path_move(io, arena_printf(&a, "%s/%s", dir, name), arena_printf(&a, "%s/%s", dir, *renamed));
    arena_drop(&a);
    return err;
}

enum err stray_mark_deleted(struct io *io, const char *dir, const char *name, char **renamed)
{
    struct arena a;

    arena_init(&a, io_heap(io), SIZE_MAX);
    *renamed = log_dir_unique_name(io, partition_of(&a, name), "-delete");

    const enum err err = log_removals_rename_directory(io, arena_printf(&a, "%s/%s", dir, name),
                                                       arena_printf(&a, "%s/%s", dir, *renamed));
    arena_drop(&a);
    /* Without the sync, a power cut could bring the stray back with only some of its files. */
    return err ? err : dir_sync(io, dir);
}

/* ---- files ---- */

/* A stray directory that is being read. */
struct stray {
    struct io *io;
    struct arena arena; /* for paths */
    const char *path;
    struct listing listing;
    int64_t bytes; /* the bytes that were counted so far */
    enum err err;  /* the first error of add_file_size() */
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

    if (is_dir || s->err)
        return;
    s->err = file_open(s->io, arena_printf(&s->arena, "%s/%s", s->path, name), 0, &file);
    if (s->err)
        return;
    s->err = file_size(file, &bytes);
    s->bytes += bytes;
    file_unref(file);
}

enum err stray_size(struct io *io, const char *dir, const char *name, int64_t *bytes)
{
    struct stray s;

    stray_init(&s, io, dir, name);

    const enum err err = dir_list(io, s.path, add_file_size, &s);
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

/* Returns the file position in the segment's last index row before `offset`, or 0 if there is no such row.
 * Nothing has checked the index, so the position may be wrong. It is below `size`, the size of the .log
 * file. */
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

/* Moves the cut over the unbroken run of valid batches that begins at the position `at` of the segment
 * `base`, and ends before `offset`. */
static enum err advance_cut(struct batch_reader *r, int64_t base, int64_t at, int64_t offset,
                            struct stray_cut *cut)
{
    struct batch_view v;
    int64_t end = base;
    enum err err;

    while (!(err = batch_reader_head(r, at, &v))) {
        if (v.base_offset < end || v.last_offset >= offset)
            break;
        err = batch_reader_check_crc(r, at, &v);
        if (err)
            break;
        at += (int64_t)v.len;
        end = v.last_offset + 1;
        *cut = (struct stray_cut){.has_batch = true, .batch = v, .segment = base, .at = at};
    }
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
}

/* Sets *cut to the position after the segment's last valid batch before `offset`, if the segment has such a
 * batch. */
static enum err find_cut_in_segment(struct stray *s, int64_t base, int64_t offset, struct stray_cut *cut)
{
    struct batch_reader r;
    struct file *file;
    enum err err = file_open(s->io, segment_file_path(s, base, SEGMENT_LOG), 0, &file);

    if (err)
        return err;
    err = batch_reader_open(&r, s->arena.heap, file);
    file_unref(file);
    if (err)
        return err;

    const int64_t at = find_indexed_position(s, base, offset, r.size);
    err = advance_cut(&r, base, at, offset, cut);
    if (!err && !cut->has_batch && at > 0) /* the index may be wrong, so try the segment's start */
        err = advance_cut(&r, base, 0, offset, cut);
    batch_reader_close(&r);
    return err;
}

/* Does visit_rest() for the segment with the base offset `base`. */
static enum err visit_rest_of_segment(struct stray *s, int64_t base, const struct stray_cut *cut,
                                      const struct set_aside_origin *to)
{
    struct log_range rest = {.base_offset = base};
    int64_t end;

    if (cut->has_batch && base == cut->segment) {
        rest.at = cut->at;
        rest.base_offset = cut->batch.last_offset + 1;
    }

    enum err err = file_open(s->io, segment_file_path(s, base, SEGMENT_LOG), 0, &rest.file);
    if (err)
        return err;
    err = tail_find_final_zeros(s->arena.heap, rest.file, rest.at, &end);
    if (!err && end > rest.at) {
        s->bytes += end - rest.at;
        rest.len = (size_t)(end - rest.at) + UNUSED_BYTES_MIN; /* the last batch may end with zeros */
        if (to)
            err = set_range_aside(to, &rest, false);
    }
    log_range_drop(&rest);
    return err;
}

/* Adds the bytes after the cut to s->bytes, without the zeros at the ends of files. Unless `to` is NULL, it
 * also sets those bytes aside. */
static enum err visit_rest(struct stray *s, const struct stray_cut *cut, const struct set_aside_origin *to)
{
    enum err err = E_OK;

    for (int i = 0; i < s->listing.segments.n && !err; i++) {
        const int64_t base = s->listing.segments.v[i].base;

        if (base >= cut->segment && listing_has_file(&s->listing, base, SEGMENT_LOG))
            err = visit_rest_of_segment(s, base, cut, to);
    }
    return err;
}

enum err stray_find_cut(struct io *io, const char *dir, const char *name, int64_t offset,
                        struct stray_cut *out)
{
    struct stray s;

    *out = (struct stray_cut){0};
    stray_init(&s, io, dir, name);

    enum err err = listing_read(io, s.path, &s.listing);
    for (int i = s.listing.segments.n - 1; i >= 0 && !err && !out->has_batch; i--) {
        const int64_t base = s.listing.segments.v[i].base;

        if (base < offset && listing_has_file(&s.listing, base, SEGMENT_LOG))
            err = find_cut_in_segment(&s, base, offset, out);
    }
    if (!err)
        err = visit_rest(&s, out, NULL);
    out->bytes_after = s.bytes;
    /* During a swap, records may be in no .log file. So such a stray doesn't count as empty. */
    if (!out->has_batch && s.listing.has_swap)
        out->bytes_after++;
    listing_drop(&s.listing);
    arena_drop(&s.arena);
    return err;
}

enum err stray_set_rest_aside(struct io *io, const char *dir, const char *name, struct uuid topic_id,
                              const struct stray_cut *cut)
{
    struct stray s;

    if (!set_aside_has_room(io, dir, LOG_KEEP_FREE_BYTES, cut->bytes_after))
        return E_FULL;
    stray_init(&s, io, dir, name);

    enum err err = listing_read(io, s.path, &s.listing);
    if (!err) {
        const struct set_aside_origin origin = {
            .io = io, .dir = dir, .partition = partition_of(&s.arena, name), .topic_id = topic_id};

        err = visit_rest(&s, cut, &origin);
    }
    listing_drop(&s.listing);
    arena_drop(&s.arena);
    return err;
}
