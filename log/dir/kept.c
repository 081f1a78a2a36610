#include "log/dir/kept.h"
#include "base/trace.h"
#include "base/whole_file.h"
#include "log/dir/dir.h"
#include "log/manifest_file.h"
#include <inttypes.h>
#include <stdio.h>

#define MAGIC  "de1e"
#define ENDING "-delete"
enum { DIGITS = 32 };

/* ---- names ---- */

static size_t digits_at(const char *name)
{
    return strlen(name) - strlen(ENDING) - DIGITS;
}

char *kept_name_new(struct io *io, const char *partition, struct uuid topic_id, int64_t in_sync_end)
{
    char *name = log_dir_unique_name(io, partition, ENDING);
    char digits[DIGITS + 1];
    int len = snprintf(digits, sizeof(digits), MAGIC);

    for (int i = 0; i < KEPT_ID_BYTES; i++)
        len += snprintf(digits + len, sizeof(digits) - (size_t)len, "%02x", topic_id.b[i]);
    snprintf(digits + len, sizeof(digits) - (size_t)len, "%016" PRIx64, (uint64_t)in_sync_end + 1);
    memcpy(name + digits_at(name), digits, DIGITS);
    return name;
}

bool kept_name_parse(const char *name, struct kept_name *out)
{
    uint8_t *id = out->topic_id;
    enum log_dir_kind kind;
    struct slice topic;
    uint64_t end_plus_1;

    if (!log_dir_parse(name, &kind, &topic, &out->index) || kind != LOG_DIR_DELETE)
        return false;
    if (strlen(name) < strlen(ENDING) + DIGITS)
        return false;
    const int n_read = sscanf(name + digits_at(name), MAGIC "%2hhx%2hhx%2hhx%2hhx%2hhx%2hhx%16" SCNx64,
                              &id[0], &id[1], &id[2], &id[3], &id[4], &id[5], &end_plus_1);

    if (n_read != KEPT_ID_BYTES + 1 || end_plus_1 > INT64_MAX)
        return false;
    out->in_sync_end = (int64_t)end_plus_1 - 1;
    return true;
}

/* ---- taking a kept log back ---- */

struct search {
    struct arena arena;
    const char *partition;
    struct uuid deleted_id;
    int32_t index;
    const char *kept;    /* the name of the kept log; NULL if there is none */
    bool is_name_in_use; /* a directory has the name `partition` */
};

static void look_at_directory(void *arg, const char *name, bool is_dir)
{
    struct search *s = arg;
    struct kept_name kept;

    s->is_name_in_use |= strcmp(name, s->partition) == 0;
    if (!is_dir || !kept_name_parse(name, &kept))
        return;
    if (kept.index == s->index && memcmp(kept.topic_id, s->deleted_id.b, KEPT_ID_BYTES) == 0)
        s->kept = arena_str(&s->arena, SLICE(name));
}

static void note_generation(void *newest, const char *name, bool is_dir)
{
    *(int64_t *)newest = max(*(int64_t *)newest, manifest_parse_name(name));
}

/* Writes the manifest of the log in `path` again, with the new topic id. Any manifest that the deleted topic
 * couldn't have used is left to the log's recovery. */
static enum err relabel_manifest(struct io *io, const char *path, struct uuid deleted_id, struct uuid new_id)
{
    struct bytes file = {.heap = io_heap(io)};
    int64_t generation = 0;
    struct manifest m;
    enum err err = dir_list(io, path, note_generation, &generation);

    if (err || generation == 0)
        return err;
    err = manifest_read(io, path, generation, &m);
    if (!err && uuid_eq(m.topic_id, deleted_id)) {
        char *manifest = manifest_path(file.heap, path, generation);

        m.topic_id = new_id;
        manifest_encode(&m, &file);
        err = whole_file_replace(io, path, strrchr(manifest, '/') + 1, bytes_slice(&file));
        heap_free(file.heap, manifest);
    }
    manifest_drop(&m);
    bytes_drop(&file);
    return err == E_MALFORMED ? E_OK : err;
}

/* Gives the files of the kept log their new topic id, and then the directory its new name. */
static enum err take_back(struct io *io, const char *dir, struct search *s, struct uuid new_id)
{
    const char *from = arena_printf(&s->arena, "%s/%s", dir, s->kept);
    char id[UUID_TEXT_LEN + 1];
    enum err err = relabel_manifest(io, from, s->deleted_id, new_id);

    uuid_text(new_id, id);
    if (!err)
        err = whole_file_replace(io, from, PARTITION_METADATA_FILE,
                                 SLICE(arena_printf(&s->arena, PARTITION_METADATA_FORMAT, id)));
    if (!err)
        err = path_move(io, from, arena_printf(&s->arena, "%s/%s", dir, s->partition));
    if (!err)
        TRACE(io, log_taken_back, s->partition, from);
    if (err == E_NOENT) /* the kept log has just been removed for lack of space */
        return E_OK;
    return err ? err : dir_sync(io, dir);
}

/* Makes the name `partition` free, unless the partition's own log has that name. Sets *is_free accordingly. */
static enum err free_name(struct io *io, const char *dir, const char *partition, struct uuid id,
                          bool *is_free)
{
    struct uuid found;

    *is_free = !log_dir_topic_id(io, dir, partition, &found) && !uuid_eq(found, id);
    return *is_free ? log_dir_mark_stray(io, dir, partition) : E_OK;
}

enum err kept_log_take_back(struct io *io, const char *dir, struct uuid deleted_id, const char *partition,
                            struct uuid new_id)
{
    struct search s = {.partition = partition, .deleted_id = deleted_id};
    enum log_dir_kind kind;
    struct slice topic;
    bool is_free = true;

    if (!log_dir_parse(partition, &kind, &topic, &s.index))
        return E_OK;
    arena_init(&s.arena, io_heap(io), SIZE_MAX);
    enum err err = dir_list(io, dir, look_at_directory, &s);

    if (!err && s.kept && s.is_name_in_use)
        err = free_name(io, dir, partition, new_id, &is_free);
    if (!err && s.kept && is_free)
        err = take_back(io, dir, &s, new_id);
    arena_drop(&s.arena);
    return err;
}
