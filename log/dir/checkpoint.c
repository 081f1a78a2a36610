#include "log/dir/checkpoint.h"
#include "base/compression/codec.h"
#include "base/whole_file.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define CHECKSUM_TOPIC "#crc32c"

enum {
    CHECKPOINT_MAX = 1 << 28, /* the bytes of the largest file that is read */
    TOPIC_BYTES_MAX = 249,    /* Kafka's limit for a topic's name */
    KEY_MAX = 300             /* enough for "<topic>-<partition>" */
};

const char *const checkpoint_names[ROWS_KINDS] = {
    [ROWS_RECOVERY] = CHECKPOINT_RECOVERY, [ROWS_START] = CHECKPOINT_LOG_START, [ROWS_HW] = CHECKPOINT_HW,
    [ROWS_CLEANED] = CHECKPOINT_CLEANER,   [ROWS_TOPICS] = CHECKPOINT_TOPICS,
};

void checkpoint_init(struct checkpoint *c, struct heap *h, uint64_t seed)
{
    c->heap = h;
    map_init(&c->rows, h, seed);
}

void checkpoint_drop(struct checkpoint *c)
{
    map_each (struct checkpoint_row, row, &c->rows)
        heap_free(c->heap, row);
    map_drop(&c->rows);
}

static struct slice format_row_key(char *to, struct slice topic, int32_t partition)
{
    int n = snprintf(to, KEY_MAX, "%.*s-%d", STR(topic), partition);

    return slice_of(to, min((size_t)n, (size_t)KEY_MAX - 1));
}

void checkpoint_set(struct checkpoint *c, struct slice topic, int32_t partition, int64_t offset)
{
    char buf[KEY_MAX];
    struct slice key = format_row_key(buf, topic, partition);
    struct checkpoint_row *row = map_get(&c->rows, key);

    if (!row) {
        row = heap_alloc(c->heap, sizeof *row + key.len + 1);
        memcpy(row->key, key.p, key.len);
        row->partition = partition;
        row->topic_len = (uint32_t)topic.len;
        (void)map_put(&c->rows, slice_of(row->key, key.len), row);
    }
    row->offset = offset;
}

void checkpoint_remove(struct checkpoint *c, struct slice topic, int32_t partition)
{
    char buf[KEY_MAX];

    heap_free(c->heap, map_remove(&c->rows, format_row_key(buf, topic, partition)));
}

int64_t checkpoint_get(const struct checkpoint *c, struct slice topic, int32_t partition)
{
    char buf[KEY_MAX];
    const struct checkpoint_row *row = map_get(&c->rows, format_row_key(buf, topic, partition));

    return row ? row->offset : -1;
}

/* Sets *line to the line at *at, and advances *at to the next one. The line's newline is overwritten with a
 * NUL. Returns false at `end`, the end of the text. */
static bool take_line(char **at, char *end, char **line)
{
    if (*at >= end)
        return false;

    char *newline = memchr(*at, '\n', (size_t)(end - *at));
    char *line_end = newline ? newline : end;
    *line_end = 0;
    *line = *at;
    *at = newline ? newline + 1 : end;
    return true;
}

/* Parses all of `text` as a decimal number that isn't negative. */
static bool parse_number(const char *text, int64_t *out)
{
    char *end;

    *out = strtoll(text, &end, 10);
    return end != text && *end == 0 && *out >= 0;
}

/* Parses the number after the line's last space, and cuts both off the line. Something must be left before
 * them. */
static bool cut_last_number(char *line, int64_t *out)
{
    char *space = strrchr(line, ' ');

    if (!space || space == line || !parse_number(space + 1, out))
        return false;
    *space = 0;
    return true;
}

/* Adds the row `topic partition offset` to the checkpoint, unless it is the checksum row. Returns false if
 * the line is invalid. */
static bool row_parse(struct checkpoint *c, char *line)
{
    int64_t offset, partition;

    if (!cut_last_number(line, &offset) || !cut_last_number(line, &partition))
        return false;

    const struct slice topic = SLICE(line);
    if (partition > INT32_MAX || topic.len > TOPIC_BYTES_MAX)
        return false;
    if (line[0] != CHECKSUM_TOPIC[0]) /* no topic's name has a '#' */
        checkpoint_set(c, topic, (int32_t)partition, offset);
    return true;
}

/* True if the file has a checksum row that doesn't match the text before that row. Kafka's files have no such
 * row. */
static bool is_checksum_wrong(const char *text)
{
    const char *row = strstr(text, CHECKSUM_TOPIC " ");

    return row && strtoll(strrchr(row, ' '), NULL, 10) != crc32c(0, text, (size_t)(row - text));
}

/* Adds the rows of a checkpoint file to `c`. The `len` bytes of `text` must be followed by a NUL, and are
 * changed. */
static enum err checkpoint_parse(struct checkpoint *c, char *text, size_t len)
{
    char *at = text;
    char *end = text + len;
    char *line;
    int64_t n_rows;

    if (!take_line(&at, end, &line) || strcmp(line, "0") != 0) /* the version */
        return E_MALFORMED;
    if (!take_line(&at, end, &line) || !parse_number(line, &n_rows))
        return E_MALFORMED;
    for (; n_rows > 0; n_rows--)
        if (!take_line(&at, end, &line) || !row_parse(c, line))
            return E_MALFORMED;
    return at < end ? E_MALFORMED : E_OK;
}

enum err checkpoint_load(struct checkpoint *c, struct io *io, const char *dir, const char *name)
{
    char *path = path_join(c->heap, dir, name);
    struct bytes text;

    bytes_init(&text, c->heap);

    enum err err = whole_file_read(io, path, CHECKPOINT_MAX, &text);
    if (!err && text.len > 0) {
        *bytes_more(&text, 1) = 0;
        if (is_checksum_wrong((char *)text.p))
            err = E_CORRUPT_MESSAGE;
        else
            err = checkpoint_parse(c, (char *)text.p, text.len - 1);
    }
    bytes_drop(&text);
    heap_free(c->heap, path);
    return err == E_NOENT ? E_OK : err;
}

bool checkpoint_is_written_by_kafka(struct io *io, const char *dir, const char *name)
{
    char *path = path_join(io_heap(io), dir, name);
    char end[sizeof(CHECKSUM_TOPIC " 2147483647 4294967295\n")]; /* room for the longest checksum row */
    struct file *file;
    int64_t size;
    size_t got;
    enum err err = file_open(io, path, 0, &file);

    heap_free(io_heap(io), path);
    if (err)
        return false;
    err = file_size(file, &size);
    if (!err)
        err = file_read(file, max(size - (int64_t)sizeof(end), 0), end, sizeof(end), &got);
    file_unref(file);
    if (err)
        return false;
    if (got == 0) /* weir never writes an empty checkpoint */
        return true;
    return end[got - 1] == '\n' && !memchr(end, CHECKSUM_TOPIC[0], got);
}

enum err checkpoint_save(const struct checkpoint *c, struct io *io, const char *dir, const char *name)
{
    /* The checksum row's partition differs between directories only where Kafka needs that (checkpoint.h). */
    const bool is_cleaner = strcmp(name, CHECKPOINT_CLEANER) == 0;
    const uint32_t checksum_partition = is_cleaner ? crc32c(0, dir, strlen(dir)) & INT32_MAX : 0;
    struct bytes text;

    bytes_init(&text, c->heap);
    bytes_printf(&text, "0\n%u\n", c->rows.count + 1);
    map_each (struct checkpoint_row, row, &c->rows)
        bytes_printf(&text, "%.*s %d %" PRId64 "\n", (int)row->topic_len, row->key, row->partition,
                     row->offset);
    bytes_printf(&text, CHECKSUM_TOPIC " %" PRIu32 " %" PRIu32 "\n", checksum_partition,
                 crc32c(0, text.p, text.len));

    const enum err err = whole_file_replace(io, dir, name, bytes_slice(&text));
    bytes_drop(&text);
    return err;
}
