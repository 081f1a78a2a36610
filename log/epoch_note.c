#include "log/epoch_note.h"
#include "log/log_internal.h"
#include "log/whole_file.h"
#include "proto/bigend.h"

enum { NOTE_VERSION = 0, NOTE_BYTES = 18 };

static struct slice encode_note(const struct batch_view *first, uint8_t to[NOTE_BYTES])
{
    put_be16(to, NOTE_VERSION);
    put_be32(to + 2, (uint32_t)first->leader_epoch);
    put_be64(to + 6, (uint64_t)first->base_offset);
    put_be32(to + 14, first->crc);
    return slice_of(to, NOTE_BYTES);
}

static char *note_path(const struct log *log)
{
    char *dir = log_path(log), *path = path_join(log->env->heap, dir, EPOCH_NOTE_FILE);

    heap_free(log->env->heap, dir);
    return path;
}

/* The metadata log is elected by Raft, and the first epoch outranks no other. */
static bool needs_note(const struct log *log, const struct batch_view *first)
{
    return !log->promised && first->leader_epoch != 0;
}

void epoch_note_write(struct log *log, const struct batch_view *first)
{
    uint8_t note[NOTE_BYTES];
    char *path;

    if (!needs_note(log, first))
        return;
    if (log->config->durable) {
        log_require_manifest(log, first->last_offset + 1);
        return;
    }
    path = note_path(log);
    (void)!whole_file_write(log->env->io, path, encode_note(first, note), false);
    heap_free(log->env->heap, path);
}

bool epoch_note_confirms(const struct log *log, const struct batch_view *first)
{
    uint8_t expected[NOTE_BYTES];
    struct bytes found;
    bool matches;
    char *path;

    if (!needs_note(log, first))
        return false;
    path = note_path(log);
    bytes_init(&found, log->env->heap);
    matches = !whole_file_read(log->env->io, path, NOTE_BYTES, &found) &&
              slice_eq(bytes_slice(&found), encode_note(first, expected));
    bytes_drop(&found);
    heap_free(log->env->heap, path);
    return matches;
}
