#include "quorum/quorum_state.h"
#include "base/codec.h"
#include "base/text.h"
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
#define TAKE_OVER       "{\"takeOver\":{\"without\":["
#define LEADER_EPOCH    "\"leaderEpoch\":"

static bool begins_with(struct slice text, const char *start)
{
    return slice_is(slice_head(text, strlen(start)), start);
}

enum err kafka_state_owner(struct io *io, const char *dir, enum kafka_state_owner *out)
{
    char *path = path_join(io_heap(io), dir, KAFKA_STATE_FILE);
    struct bytes text;
    enum err err;

    bytes_init(&text, io_heap(io));
    err = whole_file_read(io, path, STATE_MAX, &text);
    *out = err == E_NOENT ? KAFKA_STATE_NONE : KAFKA_STATE_KAFKA;
    if (!err && begins_with(bytes_slice(&text), WRITTEN_BY_WEIR))
        *out = KAFKA_STATE_WEIR;
    if (!err && begins_with(bytes_slice(&text), TAKE_OVER))
        *out = KAFKA_STATE_TAKEOVER;
    bytes_drop(&text);
    heap_free(io_heap(io), path);
    return err == E_NOENT || err == E_MALFORMED ? E_OK : err;
}

static enum err write_kafka_state(struct io *io, const char *dir, const char *first_field, int32_t epoch)
{
    char text[STATE_MAX];

    (void)snprintf(text, sizeof(text),
                   "%s\"leaderId\":-1," LEADER_EPOCH "%d,\"votedId\":-1,"
                   "\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}",
                   first_field, epoch < INT32_MAX ? epoch + 1 : epoch);
    return whole_file_replace(io, dir, KAFKA_STATE_FILE, SLICE(text));
}

enum err kafka_state_write(struct io *io, const char *dir, int32_t epoch)
{
    return write_kafka_state(io, dir, WRITTEN_BY_WEIR, epoch);
}

enum err kafka_state_permit(struct io *io, const char *dir, int32_t epoch,
                            const struct takeover_permission *permission)
{
    char field[STATE_MAX / 2] = TAKE_OVER;
    size_t len = strlen(field);

    for (int i = 0; i < permission->n_without; i++)
        len +=
            (size_t)snprintf(field + len, sizeof(field) - len, "%s%d", i ? "," : "", permission->without[i]);
    (void)snprintf(field + len, sizeof(field) - len, "]},");
    return write_kafka_state(io, dir, field, epoch);
}

/* Reads a number that isn't negative, and the comma after it if there is one. */
static bool parse_number(const char **at, int32_t *out)
{
    const size_t digits = strspn(*at, "0123456789");
    int64_t number;

    if (!(*at)[digits] || !slice_int(slice_of(*at, digits), 0, INT32_MAX, &number))
        return false;
    *at += digits + ((*at)[digits] == ',');
    *out = (int32_t)number;
    return true;
}

/* Kafka writes one line without blanks. */
static bool parse_kafka_state(const char *text, int32_t *epoch, struct takeover_permission *permission)
{
    const char *at = strstr(text, LEADER_EPOCH);

    if (!at)
        return false;
    at += strlen(LEADER_EPOCH);
    if (!parse_number(&at, epoch))
        return false;
    if (!begins_with(SLICE(text), TAKE_OVER))
        return true;
    for (at = text + strlen(TAKE_OVER); *at != ']';)
        if (permission->n_without == VOTERS_MAX ||
            !parse_number(&at, &permission->without[permission->n_without++]))
            return false;
    return --*epoch >= 0;
}

enum err kafka_state_read(struct io *io, const char *dir, int32_t *epoch,
                          struct takeover_permission *permission)
{
    char *path = path_join(io_heap(io), dir, KAFKA_STATE_FILE);
    struct bytes text;
    enum err err;

    *permission = (struct takeover_permission){0};
    bytes_init(&text, io_heap(io));
    err = whole_file_read(io, path, STATE_MAX, &text);
    bytes_add(&text, "", 1);
    if (!err && !parse_kafka_state((const char *)text.p, epoch, permission))
        err = E_CORRUPT_MESSAGE;
    bytes_drop(&text);
    heap_free(io_heap(io), path);
    return err;
}

enum err kafka_state_remove(struct io *io, const char *dir)
{
    char *path = path_join(io_heap(io), dir, KAFKA_STATE_FILE);
    enum err err = path_remove(io, path);

    heap_free(io_heap(io), path);
    return err == E_NOENT ? E_OK : err;
}
