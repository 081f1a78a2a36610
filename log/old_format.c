/* A message in an old format, with the bytes of each field:
 *
 *     offset 8, length of the rest 4, CRC 4, format 1, attributes 1, in format 1 a timestamp 8, length 4 and key, length 4 and value */
#include "log/old_format.h"
#include "log/dir.h"
#include "log/whole_file.h"
#include "proto/batch.h"
#include "proto/bigend.h"

enum { LENGTH_AT = 8, HEAD_BYTES = 18, TIMESTAMP_BYTES = 8, MESSAGE_BYTES_MAX = 128 << 20 };

/* Returns 0 unless the header is that of an old message. */
static size_t message_bytes(struct slice head)
{
    return head.len >= HEAD_BYTES && head.p[BATCH_MAGIC_AT] < 2
               ? (size_t)get_be32(head.p + LENGTH_AT) + BATCH_PREFIX
               : 0;
}

bool is_old_format(struct slice bytes)
{
    size_t len = message_bytes(bytes), at;

    if (len == 0 || len > bytes.len)
        return false;
    at = HEAD_BYTES + (bytes.p[BATCH_MAGIC_AT] == 1 ? TIMESTAMP_BYTES : 0);
    for (int field = 0; field < 2; field++) {
        uint32_t n;

        if (at + sizeof(n) > len)
            return false;
        n = get_be32(bytes.p + at);
        at += sizeof(n) + (n == UINT32_MAX ? 0 : n);
    }
    return at == len;
}

struct search {
    struct io *io;
    const char *dir;
    old_format_cb each;
    void *arg;
    enum err err;
    /* of one partition */
    const char *partition;
    char *path;
    bool is_checked;
};

/* A running broker deletes files. */
static void note_error(struct search *s, enum err err)
{
    if (!s->err && err != E_NOENT)
        s->err = err;
}

static enum err check_first_message(struct search *s, struct file *file)
{
    uint8_t head[HEAD_BYTES], *message;
    size_t got, len;
    enum err err = file_read(file, 0, head, sizeof(head), &got);

    s->is_checked = err || got > 0;
    len = err ? 0 : message_bytes(slice_of(head, got));
    if (len == 0 || len > MESSAGE_BYTES_MAX)
        return err;
    message = heap_resize(io_heap(s->io), NULL, len);
    err = file_read(file, 0, message, len, &got);
    if (!err && is_old_format(slice_of(message, got)))
        s->each(s->arg, s->partition, head[BATCH_MAGIC_AT]);
    heap_free(io_heap(s->io), message);
    return err;
}

static void check_if_first_segment(void *arg, const char *name, bool is_dir)
{
    struct search *s = arg;
    const char *ending = strchr(name, '.');
    struct file *file;
    char *path;
    enum err err;

    if (s->is_checked || !ending || (strcmp(ending, ".log") != 0 && strcmp(ending, ".log.swap") != 0))
        return;
    path = path_join(io_heap(s->io), s->path, name);
    err = file_open(s->io, path, 0, &file);
    if (!err) {
        err = check_first_message(s, file);
        file_unref(file);
    }
    note_error(s, err);
    heap_free(io_heap(s->io), path);
}

static void check_partition(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                            int32_t index)
{
    struct search *s = arg;

    if (kind != LOG_DIR_LIVE)
        return;
    s->partition = name;
    s->path = path_join(io_heap(s->io), s->dir, name);
    s->is_checked = false;
    note_error(s, dir_list(s->io, s->path, check_if_first_segment, s));
    heap_free(io_heap(s->io), s->path);
}

enum err log_dir_find_old_formats(struct io *io, const char *dir, old_format_cb each, void *arg)
{
    struct search s = {.io = io, .dir = dir, .each = each, .arg = arg};
    enum err err = log_dir_list(io, dir, check_partition, &s);

    return err ? err : s.err;
}
