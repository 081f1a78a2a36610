#include "quorum/quorum_state.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/text/text.h"
#include "base/whole_file.h"
#include <stdio.h>

#define FIELDS             "{\"version\":1,\"epoch\":%d,\"votedServerId\":%d,\"removedIndex\":%lld,\"founder\":%d"
#define QUORUM_STATE_SPARE QUORUM_STATE_FILE ".next"
#define KAFKA_STATE_SPARE  "weir-kafka-state.next"
enum { STATE_MAX = 512 }; /* the most bytes in either file */

/* ---- both files ---- */

/* Reads a whole file into `text`. The caller must drop `text`, even after an error. */
static enum err read_state_file(struct io *io, const char *dir, const char *name, struct bytes *text)
{
    char *path = path_join(io_heap(io), dir, name);

    bytes_init(text, io_heap(io));
    const enum err err = whole_file_read(io, path, STATE_MAX, text);

    heap_free(io_heap(io), path);
    return err;
}

/* Creates a spare file, if possible. That file holds one block of the disk for the next write, and nobody
 * reads it. */
static void make_spare_file(struct io *io, const char *dir, const char *spare)
{
    char *path = path_join(io_heap(io), dir, spare);
    char blanks[STATE_MAX];

    memset(blanks, ' ', sizeof(blanks));
    (void)whole_file_write(io, path, slice_of(blanks, sizeof(blanks)), false);
    heap_free(io_heap(io), path);
}

/* A file that gets a new text. The text is written into the spare file, which is then renamed. */
struct replacement {
    const char *name;
    const char *spare;
    struct slice text;
};
enum { REPLACEMENTS_MAX = 2 };

/* Writes the new texts into the spare files, and syncs those files together. */
static enum err fill_spare_files(struct io *io, const char *dir, const struct replacement *v, int n)
{
    struct file *files[REPLACEMENTS_MAX];
    int opened = 0;
    enum err err = E_OK;

    ASSERT(n <= REPLACEMENTS_MAX);
    for (int i = 0; i < n && !err; i++) {
        char *path = path_join(io_heap(io), dir, v[i].spare);

        err = file_open(io, path, FILE_WRITE | FILE_CREATE, &files[i]);
        heap_free(io_heap(io), path);
        if (err)
            break;
        opened++;
        err = file_write(files[i], 0, &v[i].text, 1);
        if (!err)
            err = file_resize(files[i], (int64_t)v[i].text.len);
    }
    if (!err)
        err = file_sync(files, n);
    for (int i = 0; i < opened; i++)
        file_unref(files[i]);
    return err;
}

/* Overwrites the spare files and renames them, which works on a full disk too. Overwriting the files
 * themselves would save the sync of the directory, but a power cut could then tear a file, and a voter with a
 * torn vote doesn't start. */
static enum err replace_state_files(struct io *io, const char *dir, const struct replacement *v, int n)
{
    enum err err = fill_spare_files(io, dir, v, n);

    for (int i = 0; i < n && !err; i++) {
        char *from = path_join(io_heap(io), dir, v[i].spare);
        char *to = path_join(io_heap(io), dir, v[i].name);

        err = path_move(io, from, to);
        heap_free(io_heap(io), from);
        heap_free(io_heap(io), to);
    }
    if (!err)
        err = dir_sync(io, dir);
    for (int i = n - 1; i >= 0 && !err; i--) /* the last file's spare gets the free space first */
        make_spare_file(io, dir, v[i].spare);
    return err;
}

static enum err replace_state_file(struct io *io, const char *dir, const char *name, const char *spare,
                                   struct slice text)
{
    return replace_state_files(io, dir, &(struct replacement){name, spare, text}, 1);
}

/* ---- weir-quorum-state ---- */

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
    struct bytes text;
    enum err err = read_state_file(io, dir, QUORUM_STATE_FILE, &text);

    if (!err)
        err = quorum_state_decode(bytes_slice(&text), out);
    bytes_drop(&text);
    return err == E_MALFORMED ? E_CORRUPT_MESSAGE : err; /* E_MALFORMED: the file is too long */
}

enum err quorum_state_write(struct io *io, const char *dir, const struct quorum_state *s)
{
    struct bytes text;

    bytes_init(&text, io_heap(io));
    quorum_state_encode(s, &text);
    const enum err err =
        replace_state_file(io, dir, QUORUM_STATE_FILE, QUORUM_STATE_SPARE, bytes_slice(&text));

    bytes_drop(&text);
    return err;
}

/* ---- Kafka's quorum-state ---- */

#define WRITTEN_BY_WEIR "{\"writtenBy\":\"weir\","
#define TAKE_OVER       "{\"takeOver\":{\"without\":["
#define VOTER_ID        "\"voterId\":"
#define LEADER_EPOCH    "\"leaderEpoch\":"

static bool begins_with(struct slice text, const char *start)
{
    return slice_is(slice_head(text, strlen(start)), start);
}

enum err kafka_state_owner(struct io *io, const char *dir, enum kafka_state_owner *out)
{
    struct bytes text;
    enum err err = read_state_file(io, dir, KAFKA_STATE_FILE, &text);

    *out = err == E_NOENT ? KAFKA_STATE_NONE : KAFKA_STATE_KAFKA;
    if (!err && begins_with(bytes_slice(&text), WRITTEN_BY_WEIR))
        *out = KAFKA_STATE_WEIR;
    if (!err && begins_with(bytes_slice(&text), TAKE_OVER))
        *out = KAFKA_STATE_TAKEOVER;
    bytes_drop(&text);
    /* E_MALFORMED means that the file is longer than weir ever writes it, so the file is Kafka's. */
    return err == E_NOENT || err == E_MALFORMED ? E_OK : err;
}

/* Appends Kafka's own fields, which follow weir's first field. `epoch` is the last epoch in which Kafka must
 * not vote, so leaderEpoch is one higher. */
static void add_kafka_fields(struct bytes *text, int32_t epoch)
{
    bytes_printf(text,
                 "\"leaderId\":-1," LEADER_EPOCH "%d,\"votedId\":-1,"
                 "\"votedDirectoryId\":\"AAAAAAAAAAAAAAAAAAAAAA\",\"data_version\":1}",
                 epoch < INT32_MAX ? epoch + 1 : epoch);
}

/* Completes `text`, which has the first field, and writes it to quorum-state. Then drops `text`. */
static enum err write_kafka_state(struct io *io, const char *dir, struct bytes *text, int32_t epoch)
{
    add_kafka_fields(text, epoch);
    enum err err = replace_state_file(io, dir, KAFKA_STATE_FILE, KAFKA_STATE_SPARE, bytes_slice(text));

    if (err == E_FULL) /* the previous write has used up the spare file, so this one takes the other spare */
        err = replace_state_file(io, dir, KAFKA_STATE_FILE, QUORUM_STATE_SPARE, bytes_slice(text));
    bytes_drop(text);
    return err;
}

enum err kafka_state_write(struct io *io, const char *dir, int32_t epoch)
{
    struct bytes text;

    bytes_init(&text, io_heap(io));
    bytes_printf(&text, WRITTEN_BY_WEIR);
    return write_kafka_state(io, dir, &text, epoch);
}

/* A crash may leave either file replaced without the other. That is harmless, because nobody has heard of the
 * vote yet. */
enum err quorum_state_write_with_kafka_state(struct io *io, const char *dir, const struct quorum_state *s)
{
    struct bytes kafka;
    struct bytes own;

    bytes_init(&kafka, io_heap(io));
    bytes_init(&own, io_heap(io));
    bytes_printf(&kafka, WRITTEN_BY_WEIR);
    add_kafka_fields(&kafka, s->epoch);
    quorum_state_encode(s, &own);
    const struct replacement both[] = {{KAFKA_STATE_FILE, KAFKA_STATE_SPARE, bytes_slice(&kafka)},
                                       {QUORUM_STATE_FILE, QUORUM_STATE_SPARE, bytes_slice(&own)}};
    const enum err err = replace_state_files(io, dir, both, 2);

    bytes_drop(&kafka);
    bytes_drop(&own);
    return err;
}

enum err kafka_state_permit(struct io *io, const char *dir, int32_t epoch,
                            const struct takeover_permission *permission)
{
    struct bytes text;

    bytes_init(&text, io_heap(io));
    bytes_printf(&text, TAKE_OVER);
    for (int i = 0; i < permission->n_without; i++)
        bytes_printf(&text, "%s%d", i ? "," : "", permission->without[i]);
    bytes_printf(&text, "],\"voters\":[");
    for (int i = 0; i < permission->n_voters; i++)
        bytes_printf(&text, "%s{" VOTER_ID "%d}", i ? "," : "", permission->voters[i]);
    bytes_printf(&text, "]},");
    return write_kafka_state(io, dir, &text, epoch);
}

/* Reads a number that isn't negative, and the comma after it if there is one. */
static bool parse_number(const char **at, int32_t *out)
{
    const size_t digits = strspn(*at, "0123456789");
    int64_t number;

    if (!(*at)[digits]) /* the text ends here, so the number may be cut off */
        return false;
    if (!slice_int(slice_of(*at, digits), 0, INT32_MAX, &number))
        return false;
    *at += digits + ((*at)[digits] == ',');
    *out = (int32_t)number;
    return true;
}

/* Parses the text of quorum-state, for kafka_state_read(). Kafka writes one line without blanks, so searching
 * for the fields' names is enough. Returns false if the text is malformed. */
static bool parse_kafka_state(const char *text, int32_t *epoch, struct takeover_permission *permission)
{
    const char *at = strstr(text, LEADER_EPOCH);

    if (!at)
        return false;
    at += strlen(LEADER_EPOCH);
    if (!parse_number(&at, epoch))
        return false;
    for (at = strstr(text, VOTER_ID); at; at = strstr(at, VOTER_ID)) {
        at += strlen(VOTER_ID);
        if (permission->n_voters == VOTERS_MAX ||
            !parse_number(&at, &permission->voters[permission->n_voters++]))
            return false;
    }
    if (!begins_with(SLICE(text), TAKE_OVER))
        return true;
    for (at = text + strlen(TAKE_OVER); *at != ']';)
        if (permission->n_without == VOTERS_MAX ||
            !parse_number(&at, &permission->without[permission->n_without++]))
            return false;
    --*epoch; /* weir has written this file, and add_kafka_fields() has added one */
    return *epoch >= 0;
}

enum err kafka_state_read(struct io *io, const char *dir, int32_t *epoch,
                          struct takeover_permission *permission)
{
    struct bytes text;
    enum err err = read_state_file(io, dir, KAFKA_STATE_FILE, &text);

    *permission = (struct takeover_permission){0};
    bytes_add(&text, "", 1);
    if (!err && !parse_kafka_state((const char *)text.p, epoch, permission))
        err = E_CORRUPT_MESSAGE;
    bytes_drop(&text);
    return err;
}

void kafka_state_reserve_space(struct io *io, const char *dir)
{
    make_spare_file(io, dir, KAFKA_STATE_SPARE);
}

enum err kafka_state_remove(struct io *io, const char *dir)
{
    char *path = path_join(io_heap(io), dir, KAFKA_STATE_FILE);
    enum err err = path_remove(io, path);

    heap_free(io_heap(io), path);
    kafka_state_reserve_space(io, dir);
    return err == E_NOENT ? E_OK : err;
}
