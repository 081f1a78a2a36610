#include "log/manifest_file.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include "log/log_internal.h"
#include "proto/bigend.h"
#include <inttypes.h>

enum { VERSION = 0, CRC_BYTES = 4, FILE_BYTES_MAX = 1 << 28 };
/* The flags of a manifest file, and below them the flags of a row. manifest_file.h has the format. */
enum {
    LOG_UNVERIFIED = 1,
    LOG_COMPACTED = 2,
    LOG_PAST_KEPT = 4,
    LOG_PAST_MISSING = 8,
    LOG_FROM_KAFKA = 16,
    LOG_WRONG_RECORDS = 32
};
static const int DOUBT_FLAGS[] = {[DOUBT_FROM_KAFKA] = LOG_UNVERIFIED | LOG_FROM_KAFKA,
                                  [DOUBT_WRONG_RECORDS] = LOG_UNVERIFIED | LOG_WRONG_RECORDS,
                                  [DOUBT_NO_MANIFEST] = LOG_UNVERIFIED,
                                  [DOUBT_UNEXPLAINED_GAP] = LOG_UNVERIFIED};
static const int PAST_FLAGS[] = {
    [PAST_NONE] = 0, [PAST_KEPT] = LOG_PAST_KEPT, [PAST_MISSING] = LOG_PAST_MISSING};
enum { ROW_COMPACTED = 1, ROW_UNSCANNED = 2 };

void manifest_drop(struct manifest *m)
{
    vector_drop(m->epochs.heap, &m->closed);
    vector_drop(m->epochs.heap, &m->damage);
    epochs_drop(&m->epochs);
}

const struct manifest_row *manifest_find_row(const struct manifest *m, int64_t base)
{
    each (segment, m->closed)
        if (segment->row.base == base)
            return &segment->row;
    return m->tip.active.row.base == base ? &m->tip.active.row : NULL;
}

/* ---- encoding ---- */

/* Appends `value` as a big-endian integer of `size` bytes. */
static void put(struct bytes *out, int64_t value, size_t size)
{
    uint8_t bytes[8];

    put_be64(bytes, (uint64_t)value);
    bytes_add(out, bytes + sizeof(bytes) - size, size);
}

static void put_segment(struct bytes *out, const struct manifest_segment *s)
{
    const int compacted = s->row.compacted ? ROW_COMPACTED : 0;
    const int unscanned = s->unscanned ? ROW_UNSCANNED : 0;

    put(out, s->row.base, 8);
    put(out, s->row.end, 8);
    put(out, s->row.size, 8);
    put(out, s->row.max_timestamp, 8);
    put(out, s->row.headers_crc, 4);
    put(out, s->row.aborted_n, 4);
    put(out, s->row.aborted_crc, 4);
    put(out, compacted | unscanned, 1);
    put(out, s->snapshot_crc, 4);
}

static void put_tip(struct bytes *out, const struct manifest_tip *tip)
{
    put(out, tip->log_id, 4);
    put(out, tip->generation, 8);
    put(out, tip->has_producers, 1);
    put(out, tip->snapshot, 8);
    put(out, tip->snapshot_crc, 4);
    put_segment(out, &tip->active);
    put(out, tip->active.row.last_len, 4);
    put(out, tip->active.row.last_crc, 4);
    put(out, tip->recovered_tail.first, 8);
    put(out, tip->recovered_tail.end, 8);
}

void manifest_encode(struct manifest *m, struct bytes *out)
{
    const int compacted = m->compacted ? LOG_COMPACTED : 0;

    put(out, VERSION, 2);
    bytes_add(out, &m->topic_id, sizeof(m->topic_id));
    put(out, m->partition, 4);
    put(out, DOUBT_FLAGS[m->doubt] | compacted | PAST_FLAGS[m->past], 1);
    put(out, m->start, 8);
    put(out, m->reindex_from, 8);
    put(out, m->compact_from, 8);
    put(out, m->purged_below, 8);
    put(out, m->missed_purges_below, 8);
    put_tip(out, &m->tip);
    put(out, m->closed.n, 4);
    each (segment, m->closed)
        put_segment(out, segment);
    put(out, m->epochs.n, 4);
    each (epoch, m->epochs) {
        put(out, epoch->epoch, 4);
        put(out, epoch->start, 8);
    }
    put(out, m->damage.n, 4);
    each (range, m->damage) {
        put(out, range->first, 8);
        put(out, range->end, 8);
    }
    m->tip.manifest_crc = crc32c(0, out->p, out->len);
    put(out, m->tip.manifest_crc, CRC_BYTES);
}

/* ---- decoding ---- */

/* The unread part of a file. A read beyond the end, or of a value out of range, only clears `is_valid`. So a
 * decoder checks for errors once, at its end. */
struct input {
    struct slice rest;
    bool is_valid; /* once it is false, only zeros are read */
};

static void take_bytes(struct input *in, void *to, size_t size)
{
    in->is_valid &= in->rest.len >= size;
    if (!in->is_valid)
        return;
    memcpy(to, in->rest.p, size);
    in->rest = slice_of(in->rest.p + size, in->rest.len - size);
}

/* Reads a big-endian integer of `size` bytes. */
static int64_t take(struct input *in, size_t size)
{
    uint8_t bytes[8] = {0};

    take_bytes(in, bytes + sizeof(bytes) - size, size);
    return (int64_t)get_be64(bytes);
}

static int64_t take_within(struct input *in, size_t size, int64_t min, int64_t max)
{
    int64_t value = take(in, size);

    in->is_valid &= min <= value && value <= max;
    return in->is_valid ? value : 0;
}

static int64_t take_offset(struct input *in, int64_t min)
{
    return take_within(in, 8, min, OFFSET_MAX + OFFSET_MAX / 2); /* appends may pass OFFSET_MAX */
}

/* Checks the file's CRC and version, and returns an input for the bytes between those two. */
static struct input open_input(struct slice file)
{
    struct input in = {.is_valid = file.len >= CRC_BYTES};

    if (in.is_valid) {
        in.rest = slice_of(file.p, file.len - CRC_BYTES);
        in.is_valid = crc32c(0, in.rest.p, in.rest.len) == get_be32(file.p + in.rest.len);
    }
    (void)take_within(&in, 2, VERSION, VERSION);
    return in;
}

static struct manifest_segment take_segment(struct input *in, int64_t min_base)
{
    struct manifest_segment s = {.row.base = take_offset(in, min_base)};

    s.row.end = take_offset(in, s.row.base);
    s.row.size = take_within(in, 8, 0, UINT32_MAX);
    s.row.max_timestamp = take_within(in, 8, -1, INT64_MAX);
    s.row.headers_crc = (uint32_t)take(in, 4);
    s.row.aborted_n = (uint32_t)take_within(in, 4, 0, INT32_MAX);
    s.row.aborted_crc = (uint32_t)take(in, 4);

    const int64_t flags = take(in, 1);
    s.row.compacted = flags & ROW_COMPACTED;
    s.unscanned = flags & ROW_UNSCANNED;
    s.snapshot_crc = (uint32_t)take(in, 4);
    return s;
}

static void take_tip(struct input *in, struct manifest_tip *tip)
{
    tip->log_id = (uint32_t)take(in, 4);
    tip->generation = take_offset(in, 1);
    tip->has_producers = take(in, 1);
    tip->snapshot = take(in, 8);
    tip->snapshot_crc = (uint32_t)take(in, 4);
    tip->active = take_segment(in, 0);
    tip->active.row.last_len = (uint32_t)take(in, 4);
    tip->active.row.last_crc = (uint32_t)take(in, 4);
    tip->recovered_tail.first = take_offset(in, 0);
    tip->recovered_tail.end = take_offset(in, tip->recovered_tail.first);
}

/* Reads the closed segments, the leader epochs and the damage. Segments and epochs must be in rising order,
 * and lie before the end that m->tip describes. */
static void take_lists(struct input *in, struct manifest *m)
{
    struct heap *heap = m->epochs.heap;
    struct epoch_row epoch = {-1, -1};
    int64_t next_base = 0;

    for (int64_t n = take(in, 4); n > 0 && in->is_valid; n--) {
        const struct manifest_segment s = take_segment(in, next_base);

        *vector_add(heap, &m->closed) = s;
        next_base = max(s.row.end, s.row.base + 1); /* even an empty segment has a base offset of its own */
    }
    in->is_valid &= next_base <= m->tip.active.row.base;
    for (int64_t n = take(in, 4); n > 0 && in->is_valid; n--) {
        epoch.epoch = (int32_t)take_within(in, 4, epoch.epoch + (int64_t)1, INT32_MAX);
        epoch.start = take_within(in, 8, epoch.start + 1, m->tip.active.row.end);
        *vector_add(heap, &m->epochs) = epoch;
    }
    for (int64_t n = take(in, 4); n > 0 && in->is_valid; n--) {
        const int64_t first = take_offset(in, 0);

        ranges_add(&m->damage, heap, (struct offset_range){first, take_offset(in, first)});
    }
}

static enum log_doubt doubt_from_flags(int64_t flags)
{
    if (!(flags & LOG_UNVERIFIED))
        return DOUBT_NONE;
    if (flags & LOG_WRONG_RECORDS)
        return DOUBT_WRONG_RECORDS;
    return flags & LOG_FROM_KAFKA ? DOUBT_FROM_KAFKA : DOUBT_NO_MANIFEST;
}

static enum past_state past_from_flags(int64_t flags)
{
    if (flags & LOG_PAST_MISSING)
        return PAST_MISSING;
    return flags & LOG_PAST_KEPT ? PAST_KEPT : PAST_NONE;
}

bool manifest_decode(struct heap *heap, struct slice bytes, struct manifest *out)
{
    struct input in = open_input(bytes);

    *out = (struct manifest){.epochs.heap = heap};
    take_bytes(&in, &out->topic_id, sizeof(out->topic_id));
    out->partition = (int32_t)take(&in, 4);

    const int64_t flags = take(&in, 1);
    out->doubt = doubt_from_flags(flags);
    out->compacted = flags & LOG_COMPACTED;
    out->past = past_from_flags(flags);
    out->start = take_offset(&in, 0);
    out->reindex_from = take_within(&in, 8, 0, INT64_MAX);
    out->compact_from = take_within(&in, 8, 0, INT64_MAX);
    out->purged_below = take_offset(&in, 0);
    out->missed_purges_below = take_offset(&in, 0);
    take_tip(&in, &out->tip);
    take_lists(&in, out);
    if (!in.is_valid || in.rest.len > 0)
        return false;
    out->tip.manifest_crc = get_be32(in.rest.p); /* the file's CRC follows the input */

    const struct manifest_segment *first = out->closed.n > 0 ? &out->closed.v[0] : &out->tip.active;
    return first->row.base <= out->start && out->start <= out->tip.active.row.end;
}

/* ---- a partition's file ---- */

static char *make_path(struct heap *heap, const char *dir, int64_t generation, const char *suffix)
{
    struct bytes path;

    bytes_init(&path, heap);
    bytes_printf(&path, "%s/" MANIFEST_PREFIX "%" PRId64 "%s", dir, generation, suffix);
    return (char *)path.p;
}

int64_t manifest_parse_name(const char *name)
{
    struct slice rest, number;
    int64_t generation;

    if (strncmp(name, MANIFEST_PREFIX, strlen(MANIFEST_PREFIX)) != 0)
        return 0;
    rest = SLICE(name + strlen(MANIFEST_PREFIX));
    if (!slice_cut(&rest, '.', &number) || !slice_is(rest, "deleted"))
        return 0;
    return slice_int(number, 1, OFFSET_MAX, &generation) ? generation : 0;
}

char *manifest_path(struct heap *heap, const char *dir, int64_t generation)
{
    return make_path(heap, dir, generation, ".deleted");
}

enum err manifest_read(struct io *io, const char *dir, int64_t generation, struct manifest *out)
{
    char *path = manifest_path(io_heap(io), dir, generation);
    struct bytes file;

    *out = (struct manifest){.epochs.heap = io_heap(io)};
    bytes_init(&file, io_heap(io));

    enum err err = whole_file_read(io, path, FILE_BYTES_MAX, &file);
    if (!err && !manifest_decode(io_heap(io), bytes_slice(&file), out))
        err = E_MALFORMED;
    if (!err && out->tip.generation != generation) /* the file's content belongs to another name */
        err = E_MALFORMED;
    bytes_drop(&file);
    heap_free(io_heap(io), path);
    return err == E_NOENT || err == E_IO ? E_MALFORMED : err;
}

char *manifest_temporary_path(struct heap *heap, const char *dir, int64_t generation)
{
    return make_path(heap, dir, generation, ".tmp");
}

enum err manifest_install(struct io *io, const char *dir, int64_t generation)
{
    char *from = manifest_temporary_path(io_heap(io), dir, generation);
    char *to = manifest_path(io_heap(io), dir, generation);
    enum err err = path_move(io, from, to);

    heap_free(io_heap(io), from);
    heap_free(io_heap(io), to);
    return err;
}

/* The generation numbers of the manifest files in a directory. */
struct generations {
    struct heap *heap;
    VECTOR(int64_t);
};

static void collect_generation(void *arg, const char *name, bool is_dir)
{
    struct generations *found = arg;
    const int64_t generation = manifest_parse_name(name);

    if (generation > 0)
        *vector_add(found->heap, found) = generation;
}

enum err manifest_remove_before(struct io *io, const char *dir, int64_t generation)
{
    struct generations found = {.heap = io_heap(io)};
    enum err err = E_OK;

    if (generation > 1) /* nothing is older than the first generation */
        err = dir_list(io, dir, collect_generation, &found);
    each_value (listed, found) {
        if (err && err != E_NOENT) /* another writer may remove the same files */
            break;

        char *path = manifest_path(found.heap, dir, listed);
        err = E_OK;
        if (listed < generation)
            err = path_remove(io, path);
        heap_free(found.heap, path);
    }
    vector_drop(found.heap, &found);
    return err == E_NOENT ? E_OK : err;
}

/* ---- a log directory's checkpoint ---- */

void manifest_checkpoint_add(struct bytes *rows, struct uuid topic_id, int32_t partition,
                             const struct manifest_tip *tip)
{
    if (tip->generation == 0) /* the log has no manifest */
        return;
    bytes_add(rows, &topic_id, sizeof(topic_id));
    put(rows, partition, 4);
    put(rows, tip->manifest_crc, CRC_BYTES);
    put_tip(rows, tip);
}

enum err manifest_checkpoint_save(struct io *io, const char *dir, struct slice rows)
{
    struct bytes file;

    bytes_init(&file, io_heap(io));
    put(&file, VERSION, 2);
    bytes_add(&file, rows.p, rows.len);
    put(&file, crc32c(0, file.p, file.len), CRC_BYTES);

    const enum err err = whole_file_replace(io, dir, MANIFEST_CHECKPOINT, bytes_slice(&file));
    bytes_drop(&file);
    return err;
}

bool manifest_checkpoint_decode(struct slice file, manifest_tip_fn visit, void *arg)
{
    struct input in = open_input(file);

    while (in.is_valid && in.rest.len > 0) {
        struct uuid topic_id = {0};
        struct manifest_tip tip;

        take_bytes(&in, &topic_id, sizeof(topic_id));

        const int32_t partition = (int32_t)take_within(&in, 4, 0, INT32_MAX);
        tip.manifest_crc = (uint32_t)take(&in, CRC_BYTES);
        take_tip(&in, &tip);
        if (in.is_valid)
            visit(arg, topic_id, partition, &tip);
    }
    return in.is_valid;
}

enum err manifest_checkpoint_load(struct io *io, const char *dir, manifest_tip_fn visit, void *arg)
{
    char *path = path_join(io_heap(io), dir, MANIFEST_CHECKPOINT);
    struct bytes file;

    bytes_init(&file, io_heap(io));

    enum err err = whole_file_read(io, path, FILE_BYTES_MAX, &file);
    if (!err && !manifest_checkpoint_decode(bytes_slice(&file), visit, arg))
        err = E_MALFORMED;
    bytes_drop(&file);
    heap_free(io_heap(io), path);
    return err == E_NOENT ? E_OK : err;
}
