#include "quorum/quorum_state.h"
#include "base/codec.h"
#include "log/whole_file.h"
#include <stdio.h>

#define FIELDS "{\"version\":1,\"epoch\":%d,\"votedServerId\":%d,\"removedIndex\":%lld,\"founder\":%d"
enum { STATE_MAX = 512 };

void quorum_state_encode(const struct quorum_state *s, struct bytes *out)
{
    size_t from = out->len;

    bytes_printf(out, FIELDS, s->epoch, s->voted_id, (long long)s->removed_index, s->founder);
    bytes_printf(out, ",\"crc32c\":\"%08x\"}", crc32c(0, out->p + from, out->len - from));
}

/* Reads the fields, writes them again and compares: that checks the CRC and everything else at once. */
enum err quorum_state_decode(struct slice text, struct quorum_state *out)
{
    char line[STATE_MAX];
    struct quorum_state s = {0};
    long long removed;
    int founder;
    uint8_t again[STATE_MAX];
    struct bytes b = {.p = again, .capacity = sizeof(again)}; /* without a heap: what it holds always fits */

    if (text.len == 0 || text.len >= sizeof(line))
        return E_CORRUPT_MESSAGE;
    memcpy(line, text.p, text.len);
    line[text.len] = 0;
    if (sscanf(line, FIELDS, &s.epoch, &s.voted_id, &removed, &founder) != 4)
        return E_CORRUPT_MESSAGE;
    s.removed_index = removed;
    s.founder = founder != 0;
    quorum_state_encode(&s, &b);
    if (!slice_eq(bytes_slice(&b), text))
        return E_CORRUPT_MESSAGE;
    *out = s;
    return E_OK;
}

enum err quorum_state_read(struct io *io, const char *dir, struct quorum_state *out)
{
    char *path = path_join(io_heap(io), dir, QUORUM_STATE_FILE);
    struct bytes text;
    enum err err;

    bytes_init(&text, io_heap(io));
    err = whole_file_read(io, path, STATE_MAX, &text);
    if (err == E_MALFORMED)
        err = E_CORRUPT_MESSAGE;
    if (!err)
        err = quorum_state_decode(bytes_slice(&text), out);
    bytes_drop(&text);
    heap_free(io_heap(io), path);
    return err;
}

enum err quorum_state_write(struct io *io, const char *dir, const struct quorum_state *s)
{
    char *path = path_join(io_heap(io), dir, QUORUM_STATE_FILE),
         *next = path_join(io_heap(io), dir, QUORUM_STATE_FILE ".next");
    struct bytes text;
    enum err err;

    bytes_init(&text, io_heap(io));
    quorum_state_encode(s, &text);
    err = whole_file_write(io, next, bytes_slice(&text), true);
    if (!err)
        err = path_move(io, next, path);
    if (!err)
        err = dir_sync(io, dir);
    if (!err)
        (void)!whole_file_write(io, next, bytes_slice(&text), false); /* reserves space for the next write */
    bytes_drop(&text);
    heap_free(io_heap(io), next);
    heap_free(io_heap(io), path);
    return err;
}

/* ---- Kafka's quorum-state ---- */

#define WRITTEN_BY_WEIR "{\"writtenBy\":\"weir\","

enum err kafka_state_owner(struct io *io, const char *dir, enum kafka_state_owner *out)
{
    char *path = path_join(io_heap(io), dir, KAFKA_STATE_FILE);
    const struct slice mark = SLICE(WRITTEN_BY_WEIR);
    struct bytes text;
    enum err err;

    bytes_init(&text, io_heap(io));
    err = whole_file_read(io, path, STATE_MAX, &text);
    *out = err == E_NOENT ? KAFKA_STATE_NONE : KAFKA_STATE_KAFKA;
    if (!err && text.len >= mark.len && memcmp(text.p, mark.p, mark.len) == 0)
        *out = KAFKA_STATE_WEIR;
    bytes_drop(&text);
    heap_free(io_heap(io), path);
    return err == E_NOENT || err == E_MALFORMED ? E_OK : err;
}

enum err kafka_state_write(struct io *io, const char *dir, int32_t epoch)
{
    char text[STATE_MAX];

    (void)snprintf(text, sizeof(text),
                   WRITTEN_BY_WEIR "\"leaderId\":-1,\"leaderEpoch\":%d,\"votedId\":-1,"
                                   "\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}",
                   epoch < INT32_MAX ? epoch + 1 : epoch);
    return whole_file_replace(io, dir, KAFKA_STATE_FILE, SLICE(text));
}

enum err kafka_state_remove(struct io *io, const char *dir)
{
    char *path = path_join(io_heap(io), dir, KAFKA_STATE_FILE);
    enum err err = path_remove(io, path);

    heap_free(io_heap(io), path);
    return err == E_NOENT ? E_OK : err;
}
