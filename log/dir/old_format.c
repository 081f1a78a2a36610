/* A message in an old format, with the bytes of each field:
 *
 *     offset 8, length of the rest 4, CRC 4, format 1, attributes 1, in format 1 a timestamp 8, length 4 and key, length 4 and value */
#include "log/dir/old_format.h"
#include "base/whole_file.h"
#include "log/dir/checkpoint.h"
#include "log/dir/dir.h"
#include "log/epochs.h"
#include "proto/batch.h"
#include "proto/bigend.h"

enum { LENGTH_AT = 8, HEAD_BYTES = 18, TIMESTAMP_BYTES = 8, MESSAGE_BYTES_MAX = 128 << 20 };

/* Returns the total size of the message or batch that begins with `head`, or 0 if `head` is too short to
 * tell. */
static size_t message_bytes(struct slice head)
{
    return head.len >= HEAD_BYTES ? (size_t)get_be32(head.p + LENGTH_AT) + BATCH_PREFIX : 0;
}

bool is_old_format(struct slice bytes)
{
    const size_t len = message_bytes(bytes);

    if (len == 0 || len > bytes.len || bytes.p[BATCH_MAGIC_AT] >= 2)
        return false;

    /* In a real message, the key and the value fill the rest exactly. In a damaged batch they hardly will. */
    size_t at = HEAD_BYTES + (bytes.p[BATCH_MAGIC_AT] == 1 ? TIMESTAMP_BYTES : 0);
    for (int field = 0; field < 2; field++) {
        if (at + sizeof(uint32_t) > len)
            return false;

        const uint32_t field_len = get_be32(bytes.p + at);
        const bool is_null = field_len == UINT32_MAX;
        at += sizeof(uint32_t) + (is_null ? 0 : field_len);
    }
    return at == len;
}

/* The state of log_dir_find_old_formats(). */
struct search {
    struct io *io;
    const char *dir;
    old_format_cb visit;
    void *arg;
    enum err err; /* the first error */
    struct checkpoint log_starts;
    /* The partition that is being searched. */
    const char *partition;
    char *path;
    int64_t end;     /* the first batch from this offset on is the last one to check */
    bool is_checked; /* the search has found an old message, or has reached `end` */
};

/* Keeps the first error. A missing file is none, because a running broker deletes files. */
static void note_error(struct search *s, enum err err)
{
    if (!s->err && err != E_NOENT)
        s->err = err;
}

/* Reads the `len` bytes at the position `at`, and reports the partition if they are a message in an old
 * format. */
static enum err report_if_old(struct search *s, struct file *file, int64_t at, size_t len)
{
    uint8_t *message = heap_resize(io_heap(s->io), NULL, len);
    enum err err = file_read(file, at, message, len, &len);

    if (!err && is_old_format(slice_of(message, len))) {
        s->visit(s->arg, s->partition, message[BATCH_MAGIC_AT]);
        s->is_checked = true;
    }
    heap_free(io_heap(s->io), message);
    return err;
}

/* Walks through the headers of one segment until the partition is checked. Damage and preallocated zeros end
 * the walk through the segment. */
static enum err check_headers(struct search *s, struct file *file)
{
    uint8_t head[HEAD_BYTES];
    size_t got, len;
    enum err err = E_OK;

    for (int64_t at = 0; !err && !s->is_checked; at += (int64_t)len) {
        err = file_read(file, at, head, sizeof(head), &got);
        len = err ? 0 : message_bytes(slice_of(head, got));
        if (len < HEAD_BYTES)
            break;
        s->is_checked = (int64_t)get_be64(head) >= s->end;
        if (head[BATCH_MAGIC_AT] < 2 && len <= MESSAGE_BYTES_MAX)
            err = report_if_old(s, file, at, len);
    }
    return err;
}

/* Checks a file of the partition, if that file has records. The files come in the order of their offsets. */
static void check_if_segment(void *arg, const char *name, bool is_dir)
{
    struct search *s = arg;
    const char *ending = strchr(name, '.');

    if (s->is_checked || !ending)
        return;
    if (strcmp(ending, ".log") != 0 && strcmp(ending, ".log.swap") != 0)
        return;

    char *path = path_join(io_heap(s->io), s->path, name);
    struct file *file;
    enum err err = file_open(s->io, path, 0, &file);
    if (!err) {
        err = check_headers(s, file);
        file_unref(file);
    }
    note_error(s, err);
    heap_free(io_heap(s->io), path);
}

/* Returns the offset below which messages of an old format may lie. Kafka forgets all leader epochs when it
 * appends such a message, so there is none after the first epoch begins. Usually that epoch begins at the
 * log's start offset. The result is then 0, and only the first batch is checked. */
static int64_t find_end_of_search(const struct search *s, int64_t log_start)
{
    struct epochs epochs;
    int64_t end = INT64_MAX;

    epochs_init(&epochs, io_heap(s->io));
    if (epochs_load(&epochs, s->io, s->path) == E_OK && epochs.n > 0)
        end = epochs.v[0].start;
    epochs_drop(&epochs);
    return end > log_start ? end : 0;
}

static void check_partition(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                            int32_t index)
{
    struct search *s = arg;

    if (kind != LOG_DIR_LIVE)
        return;
    s->partition = name;
    s->path = path_join(io_heap(s->io), s->dir, name);
    s->end = find_end_of_search(s, checkpoint_get(&s->log_starts, topic, index));
    s->is_checked = false;
    note_error(s, dir_list(s->io, s->path, check_if_segment, s));
    heap_free(io_heap(s->io), s->path);
}

enum err log_dir_find_old_formats(struct io *io, const char *dir, old_format_cb visit, void *arg)
{
    struct search s = {.io = io, .dir = dir, .visit = visit, .arg = arg};

    checkpoint_init(&s.log_starts, io_heap(io), 0);
    (void)checkpoint_load(&s.log_starts, io, dir, CHECKPOINT_LOG_START); /* it only shortens the search */

    const enum err err = log_dir_list(io, dir, check_partition, &s);
    checkpoint_drop(&s.log_starts);
    return err ? err : s.err;
}
