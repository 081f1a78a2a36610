#include "log/dir/epoch_journal.h"
#include "base/containers/map.h"
#include "base/cover.h"
#include "base/whole_file.h"
#include "log/dir/reserve.h"
#include "proto/batch.h"
#include "proto/bigend.h"

/* The sizes of the format in epoch_journal.h. An entry's "key" is its topic id and partition. */
enum { VERSION = 0, FILE_HEAD = 10, LENGTH_BYTES = 4, CRC_BYTES = 4, FILE_BYTES_MAX = 1 << 30 };
enum { KEY_BYTES = 20, ENTRY_HEAD = KEY_BYTES + 4, ROW_BYTES = 12 };
enum { ROOM_PER_REPLICA = 128 }; /* two entries of three epochs */

/* The valid part of one of the journal's two files. */
struct journal_file {
    int number;           /* 0 or 1, as in the file's name */
    uint64_t generation;  /* 0 if the file has no valid block */
    size_t size;          /* the bytes up to the end of the last valid block */
    uint32_t crc;         /* of those bytes */
    struct bytes entries; /* the entries of all valid blocks */
};

struct epoch_journal {
    struct io *io;
    struct heap *heap;
    const char *dir;
    char *paths[2];
    uint64_t seed;
    struct journal_file current;
    /* The next write has to go to the other file, because the next start might not find `current` as it is
     * here. */
    bool must_switch;
    size_t room; /* a file counts as full at this size */
    /* The entries that counted when the journal was opened. They never change, so any loop may read them. */
    struct bytes found;
    struct map found_by_key;
};

static const struct epoch_journal_filter KEEP_ALL = {0};

/* ---- entries ---- */

static void put_key(uint8_t key[KEY_BYTES], struct uuid topic_id, int32_t partition)
{
    memcpy(key, &topic_id, sizeof(topic_id));
    put_be32(key + sizeof(topic_id), (uint32_t)partition);
}

static size_t entry_size(const uint8_t *entry)
{
    return ENTRY_HEAD + (size_t)get_be32(entry + KEY_BYTES) * ROW_BYTES;
}

void epoch_journal_encode(struct bytes *entries, struct uuid topic_id, int32_t partition,
                          const struct epochs *epochs)
{
    put_key(bytes_more(entries, KEY_BYTES), topic_id, partition);
    put_be32(bytes_more(entries, 4), (uint32_t)epochs->n);
    each (epoch, *epochs) {
        put_be32(bytes_more(entries, 4), (uint32_t)epoch->epoch);
        put_be64(bytes_more(entries, 8), (uint64_t)epoch->start);
    }
}

void epoch_journal_find(const struct epoch_journal *j, struct uuid topic_id, int32_t partition,
                        struct epochs *out)
{
    uint8_t key[KEY_BYTES];

    put_key(key, topic_id, partition);

    const uint8_t *entry = map_get(&j->found_by_key, slice_of(key, KEY_BYTES));
    if (!entry)
        return;
    for (size_t at = ENTRY_HEAD; at < entry_size(entry); at += ROW_BYTES) {
        const struct epoch_row row = {(int32_t)get_be32(entry + at), (int64_t)get_be64(entry + at + 4)};

        if (row.epoch >= 0 && row.start >= 0)
            (void)epochs_assign(out, row.epoch, row.start);
    }
}

static bool are_whole_entries(struct slice entries)
{
    size_t at = 0;

    while (at + ENTRY_HEAD <= entries.len)
        at += entry_size(entries.p + at);
    return at == entries.len;
}

/* Maps each partition's key to its last entry in `entries`. */
static void index_entries(struct map *by_key, const struct bytes *entries)
{
    for (size_t at = 0; at < entries->len; at += entry_size(entries->p + at))
        map_put(by_key, slice_of(entries->p + at, KEY_BYTES), entries->p + at);
}

/* Initializes `out` with the entries that count: the last entry of each partition, unless `filter` says that
 * the partition is gone. */
static void copy_last_entries(const struct epoch_journal *j, struct epoch_journal_filter filter,
                              struct bytes *out)
{
    struct map by_key;

    bytes_init(out, j->heap);
    map_init(&by_key, j->heap, j->seed);
    index_entries(&by_key, &j->current.entries);
    map_each (uint8_t, entry, &by_key) {
        struct uuid topic_id;

        memcpy(&topic_id, entry, sizeof(topic_id));

        const int32_t partition = (int32_t)get_be32(entry + sizeof(topic_id));
        if (!filter.is_gone || !filter.is_gone(filter.arg, topic_id, partition))
            bytes_add(out, entry, entry_size(entry));
    }
    map_drop(&by_key);
}

/* ---- reading ---- */

/* Extends `f` by the next block in `content`, the bytes of the whole file. Returns false if that block is
 * missing or invalid. */
static bool take_block(struct journal_file *f, struct slice content)
{
    const size_t block_at = f->size > 0 ? f->size : FILE_HEAD;
    const size_t entries_at = block_at + LENGTH_BYTES;

    if (entries_at > content.len || get_be16(content.p) != VERSION)
        return false;

    const size_t crc_at = entries_at + get_be32(content.p + block_at);
    if (crc_at + CRC_BYTES > content.len)
        return false;

    /* The CRC covers the file from its start. So a block that is left from an older generation is invalid. */
    const uint32_t crc = crc32c(f->crc, content.p + f->size, crc_at - f->size);
    const struct slice entries = slice_of(content.p + entries_at, crc_at - entries_at);
    if (crc != get_be32(content.p + crc_at) || !are_whole_entries(entries))
        return false;
    bytes_add(&f->entries, entries.p, entries.len);
    f->generation = get_be64(content.p + 2);
    f->size = crc_at + CRC_BYTES;
    f->crc = crc32c(crc, content.p + crc_at, CRC_BYTES);
    return true;
}

/* Reads the valid part of one file. A file that is missing or unreadable is no error, because the other file
 * may do. */
static enum err read_file(const struct epoch_journal *j, int number, struct journal_file *out)
{
    struct bytes content;

    *out = (struct journal_file){.number = number};
    bytes_init(&out->entries, j->heap);
    bytes_init(&content, j->heap);

    const enum err err = whole_file_read(j->io, j->paths[number], FILE_BYTES_MAX, &content);
    while (take_block(out, bytes_slice(&content)))
        continue;
    bytes_drop(&content);
    return err == E_NOENT || err == E_IO || err == E_MALFORMED ? E_OK : err;
}

/* Reads both files, and sets *out to the current one (rule 1). Drop out->entries whatever the result. */
static enum err read_newer_file(const struct epoch_journal *j, struct journal_file *out)
{
    struct journal_file files[2];
    const enum err first_err = read_file(j, 0, &files[0]);
    const enum err second_err = read_file(j, 1, &files[1]);
    const int newer = files[0].generation > files[1].generation ? 0 : 1;

    *out = files[newer];
    bytes_drop(&files[1 - newer].entries);
    return first_err ? first_err : second_err;
}

/* ---- writing ---- */

/* Durably writes `bytes` at the position `at` of one file. A write at the start may create the file, so it
 * also syncs the directory. */
static enum err write_and_sync(const struct epoch_journal *j, int number, size_t at, struct slice bytes)
{
    struct file *file;
    enum err err = file_open(j->io, j->paths[number], at > 0 ? FILE_WRITE : FILE_WRITE | FILE_CREATE, &file);

    if (err)
        return err;
    if (bytes.len > 0)
        err = file_write(file, (int64_t)at, &bytes, 1);
    if (!err)
        err = file_sync(&file, 1);
    file_unref(file);
    if (err || at > 0)
        return err;
    return dir_sync(j->io, j->dir);
}

/* Durably appends a block with `entries` to the file `f`, and updates the size and the CRC in `f`. The first
 * block comes with the file's head. */
static enum err write_block(const struct epoch_journal *j, struct journal_file *f, struct slice entries)
{
    struct bytes block;

    bytes_init(&block, j->heap);
    if (f->size == 0) {
        put_be16(bytes_more(&block, 2), VERSION);
        put_be64(bytes_more(&block, 8), f->generation);
    }
    put_be32(bytes_more(&block, LENGTH_BYTES), (uint32_t)entries.len);
    bytes_add(&block, entries.p, entries.len);

    const uint32_t crc = crc32c(f->crc, block.p, block.len);
    put_be32(bytes_more(&block, CRC_BYTES), crc);

    const enum err err = write_and_sync(j, f->number, f->size, bytes_slice(&block));
    if (!err) {
        f->size += block.len;
        f->crc = crc32c(f->crc, block.p, block.len);
    }
    bytes_drop(&block);
    return err;
}

static void raise_room(struct epoch_journal *j, size_t room)
{
    j->room = max(room, j->room);
}

/* Writes the entries that count as the first block of the other file, which becomes the current one (rule
 * 2). */
static enum err switch_files(struct epoch_journal *j, struct epoch_journal_filter filter)
{
    struct journal_file next = {.number = 1 - j->current.number, .generation = j->current.generation + 1};

    /* The entries stay in memory even if the write fails, so that the next attempt has them. */
    copy_last_entries(j, filter, &next.entries);
    bytes_drop(&j->current.entries);
    j->current.entries = next.entries;

    const enum err err = write_block(j, &next, bytes_slice(&next.entries));
    if (err == E_IO) /* the file may have a bad sector, and a new file gets other sectors */
        (void)path_remove(j->io, j->paths[next.number]);
    if (!err)
        j->current = next;
    j->must_switch =
        err != E_OK; /* a write that has failed may still have made the other file the newer one */
    raise_room(j, 2 * next.size); /* so that the next switch isn't due at once */
    return err;
}

enum err epoch_journal_append(struct epoch_journal *j, struct slice entries,
                              struct epoch_journal_filter filter)
{
    struct journal_file *f = &j->current;
    const bool fits = f->size > 0 && f->size + LENGTH_BYTES + entries.len + CRC_BYTES <= j->room;

    bytes_add(&f->entries, entries.p, entries.len);
    if (fits && !j->must_switch && write_block(j, f, entries) == E_OK)
        return E_OK;
    return switch_files(j, filter);
}

/* ---- maintenance ---- */

/* Enlarges one file to j->room, so that later writes need no new space (rule 3). It does nothing if the disk
 * is nearly full, because the last free space is left to the metadata log. */
static enum err allocate_file(const struct epoch_journal *j, int number)
{
    int64_t size = 0;
    struct file *file;
    enum err err = file_open(j->io, j->paths[number], 0, &file);

    if (!err) {
        err = file_size(file, &size);
        file_unref(file);
    }
    if (err && err != E_NOENT)
        return err;

    const int64_t missing = (int64_t)j->room - size;
    int64_t bytes_free, bytes;
    if (missing <= 0 || path_space(j->io, j->dir, &bytes_free, &bytes) ||
        bytes_free < missing + LOG_KEEP_FREE_BYTES)
        return E_OK;

    uint8_t *filling = heap_alloc(j->heap, (size_t)missing);
    io_random(j->io, filling, (size_t)missing); /* no file system can compress random bytes */
    err = write_and_sync(j, number, (size_t)size, slice_of(filling, (size_t)missing));
    heap_free(j->heap, filling);
    return err;
}

enum err epoch_journal_maintain(struct epoch_journal *j, int n_replicas)
{
    struct journal_file *f = &j->current;
    struct journal_file on_disk;

    raise_room(j, (size_t)n_replicas * ROOM_PER_REPLICA);
    if (j->room == 0) /* a node without replicated partitions needs no files */
        return E_OK;

    enum err err = read_newer_file(j, &on_disk);
    bytes_drop(&on_disk.entries);

    const bool is_as_written =
        on_disk.number == f->number && on_disk.size == f->size && on_disk.crc == f->crc;
    if (!err && !j->must_switch && !is_as_written) {
        /* The switch has to spare the file that the next start would use, and to get a higher generation. */
        COVER(epoch_journal_is_written_again);
        f->number = on_disk.number;
        f->generation = max(on_disk.generation, f->generation);
        j->must_switch = true;
    }

    const bool needs_write = j->must_switch || f->size == 0;
    if (!err && needs_write)
        err = switch_files(j, KEEP_ALL);
    for (int number = 0; number < 2 && !err; number++)
        err = allocate_file(j, number);
    return err;
}

/* ---- beginning and end ---- */

enum err epoch_journal_open(struct io *io, const char *dir, struct slice entries, struct epoch_journal **out)
{
    struct epoch_journal *j = heap_alloc(io_heap(io), sizeof(*j));

    *j = (struct epoch_journal){.io = io, .heap = io_heap(io), .dir = dir};
    j->paths[0] = path_join(j->heap, dir, EPOCH_JOURNAL_FILE ".0");
    j->paths[1] = path_join(j->heap, dir, EPOCH_JOURNAL_FILE ".1");
    io_random(io, &j->seed, sizeof(j->seed));

    enum err err = read_newer_file(j, &j->current);
    /* Sync the current file. A killed process may not have done so, and the other file will be
     * overwritten. */
    if (!err && j->current.size > 0)
        err = write_and_sync(j, j->current.number, 0, SLICE(""));

    const bool is_usable = !err || err == E_FULL; /* on a full disk, the entries wait in memory */
    if (is_usable && entries.len > 0)
        err = epoch_journal_append(j, entries, KEEP_ALL);
    copy_last_entries(j, KEEP_ALL, &j->found);
    map_init(&j->found_by_key, j->heap, j->seed);
    index_entries(&j->found_by_key, &j->found);
    if (err && err != E_FULL) {
        epoch_journal_drop(j);
        return err;
    }
    *out = j;
    return E_OK;
}

void epoch_journal_drop(struct epoch_journal *j)
{
    map_drop(&j->found_by_key);
    bytes_drop(&j->found);
    bytes_drop(&j->current.entries);
    heap_free(j->heap, j->paths[0]);
    heap_free(j->heap, j->paths[1]);
    heap_free(j->heap, j);
}
