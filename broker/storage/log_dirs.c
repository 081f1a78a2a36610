#include "broker/storage/log_dirs.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/registration/directory_reports.h"
#include "broker/replica/partitions.h"
#include "broker/storage/cleaner.h"
#include "broker/storage/directory_moves.h"
#include "broker/storage/initial_features.h"
#include "log/reserve.h"
#include "metadata/topic_name.h"
#include <stdio.h>

static enum err refuse(struct log_dirs *b, enum err err, const char *path, const char *text)
{
    snprintf(b->why, sizeof(b->why), "%s: %s", path, text);
    return err;
}

static enum err dir_read(struct log_dirs *b, struct locked_dir *d)
{
    enum err err = log_dir_lock(b->io, d->path, &d->lock);

    if (err == E_BUSY)
        return refuse(b, err, d->path, "another process uses this directory");
    if (err == E_NOENT)
        return refuse(b, err, d->path, "no such directory; `weir format` makes and formats it");
    if (err)
        return err;
    err = log_meta_read(b->io, d->path, &d->meta);
    if (err == E_NOENT)
        return refuse(b, err, d->path, "not formatted (no meta.properties); `weir format` does that");
    if (err == E_MALFORMED)
        return refuse(b, err, d->path, "meta.properties is damaged: a line is missing or wrong");
    return err ? err : log_dir_past_read(b->io, d->path, &d->past);
}

static enum err dir_agrees(struct log_dirs *b, const struct locked_dir *d, int32_t node_id)
{
    if (d->meta.node_id != node_id) {
        snprintf(b->why, sizeof(b->why), "%s: meta.properties says node.id=%d, the settings say %d", d->path,
                 d->meta.node_id, node_id);
        return E_INVALID_CONFIG;
    }
    if (strcmp(d->meta.cluster_id, b->metadata.meta.cluster_id) != 0) {
        snprintf(b->why, sizeof(b->why), "%s: belongs to cluster %s, %s to cluster %s", d->path,
                 d->meta.cluster_id, b->metadata.path, b->metadata.meta.cluster_id);
        return E_INCONSISTENT_CLUSTER_ID;
    }
    return E_OK;
}

/* If a disk fails, the node starts without it. If there is something to correct for the operator (b->why), it doesn't start. */
static enum err dir_open(struct log_dirs *b, struct locked_dir *d)
{
    enum err err = dir_read(b, d);

    if (!err || b->why[0])
        return err;
    d->offline = true;
    TRACE(b->io, log_dir_failed, d->path, err_text(err),
          err == E_READ_ONLY ? "starting. " SERVICE_WRITES_ADVICE : "starting");
    return E_OK;
}

static enum err metadata_open(struct log_dirs *b, const struct config *config)
{
    const char *path = config_metadata_dir(config);
    enum err err;

    for (int i = 0; i < b->n; i++)
        if (strcmp(b->dirs[i].path, path) == 0) {
            b->metadata = b->dirs[i];
            b->metadata.lock = NULL;
            return b->dirs[i].offline
                       ? refuse(b, E_KAFKA_STORAGE_ERROR, path, "the metadata log can't be read")
                       : E_OK;
        }
    b->metadata.path = path;
    err = dir_read(b, &b->metadata);
    return err && !b->why[0] ? refuse(b, err, path, "can't be read") : err;
}

/* A file couldn't be read: either it is damaged, or the disk fails. */
static enum err refuse_file(struct log_dirs *b, enum err err, const char *path, const char *file)
{
    bool damaged = err == E_MALFORMED || err == E_CORRUPT_MESSAGE || err == E_TRUNCATED ||
                   err == E_UNSUPPORTED_VERSION || err == E_NOMEM;

    snprintf(b->why, sizeof(b->why), "%s: %s %s", path, file, damaged ? "is damaged" : "can't be read");
    return err;
}

static enum err beginning_read(struct log_dirs *b)
{
    enum err err = bootstrap_read(b->io, b->metadata.path, &b->arena, &b->features, &b->users);

    if (err)
        return refuse_file(b, err, b->metadata.path, "bootstrap.checkpoint");
    err = formatted_read(b->io, b->metadata.path, &b->formatted);
    return err ? refuse_file(b, err, b->metadata.path,
                             METADATA_TOPIC "-0/00000000000000000000-0000000000.checkpoint, which `weir "
                                            "format` wrote to say who votes first,")
               : E_OK;
}

enum err log_dirs_open(struct log_dirs *b, struct io *io, const struct config *config)
{
    struct config_list dirs = config_log_dirs(config);
    enum err err = E_OK;

    *b = (struct log_dirs){.io = io, .heap = io_heap(io), .n = dirs.n};
    arena_init(&b->arena, b->heap, SIZE_MAX);
    b->dirs = heap_alloc(b->heap, (size_t)dirs.n * sizeof(*b->dirs));
    for (int i = 0; i < dirs.n && !err; i++) {
        b->dirs[i].path = dirs.v[i];
        err = dir_open(b, &b->dirs[i]);
    }
    if (!err)
        err = metadata_open(b, config);
    if (!err)
        err = dir_agrees(b, &b->metadata, (int32_t)config_int(config, C_node_id));
    if (!err)
        err = beginning_read(b);
    for (int i = 0; i < b->n && !err; i++)
        if (!b->dirs[i].offline)
            err = dir_agrees(b, &b->dirs[i], (int32_t)config_int(config, C_node_id));
    if (err)
        log_dirs_drop(b);
    return err;
}

static void reserve_look(struct log_dirs *b, const char *path)
{
    bool tight;
    enum err err = log_reserve_look(b->io, path, &tight);

    if (err)
        TRACE(b->io, log_reserve_failed, path, err_text(err));
}

void log_dirs_reserve(struct log_dirs *b)
{
    for (int i = 0; i < b->n; i++)
        if (!b->dirs[i].offline)
            reserve_look(b, b->dirs[i].path);
    if (b->metadata.lock) /* a directory of its own */
        reserve_look(b, b->metadata.path);
}

static bool after_power_cut(const struct locked_dir *d)
{
    return !d->past.clean && !d->past.same_boot;
}

static enum err running(struct log_dirs *b, bool power_cut)
{
    for (int i = 0; i < b->n; i++) {
        enum err err;
        if (b->dirs[i].offline || after_power_cut(&b->dirs[i]) != power_cut)
            continue;
        err = log_dir_running(b->io, b->dirs[i].path, &b->dirs[i].past);
        if (err)
            return refuse(b, err, b->dirs[i].path, err_text(err));
    }
    return E_OK;
}

enum err log_dirs_running(struct log_dirs *b)
{
    return running(b, false);
}

int64_t log_dirs_kept_epoch(const struct log_dirs *b, const struct image_broker *registered)
{
    for (int i = 0; registered && i < b->n; i++) {
        const struct log_dir_past *past = &b->dirs[i].past;
        bool last = past->broker_epoch == registered->reg.epoch ||
                    uuid_eq(past->incarnation, registered->reg.incarnation);
        if (b->dirs[i].offline || (past->clean ? !last : !past->same_boot))
            return -1;
    }
    return registered ? registered->reg.epoch : -1;
}

bool log_dirs_must_recover(const struct log_dirs *b)
{
    for (int i = 0; i < b->n; i++)
        if (!b->dirs[i].offline && after_power_cut(&b->dirs[i]))
            return true;
    return false;
}

enum err log_dirs_recovered(struct log_dirs *b)
{
    return running(b, true);
}

/* ---- what lies in the directories ---- */

/* A partition that was found in another directory than the metadata says. */
struct elsewhere {
    const char *name;
    int dir;
    int64_t rows[ROWS_KINDS];
};

struct search {
    struct log_dirs *log_dirs;
    struct node *node;
    const struct image *image;
    struct arena arena;
    struct elsewhere *elsewhere;
    int n_elsewhere, elsewhere_room;
    struct checkpoint *rows; /* ROWS_KINDS of each directory */
    /* of one directory */
    int dir;
    struct bytes deleted; /* names of the directories to remove, each with a NUL */
    int n_found, n_unknown;
    const char *unknown; /* the first */
};

static struct partitions *owner(const struct search *s, const char *name, struct slice *topic, int32_t *index)
{
    enum log_dir_kind kind;
    bool is_partition = log_dir_parse(name, &kind, topic, index);

    ASSERT(is_partition);
    return disk_of(s->node, disk_key(*topic, *index))->partitions;
}

/* false: it was found in another directory before. */
static bool take(const struct search *s, int dir, const char *name, const int64_t rows[ROWS_KINDS])
{
    struct slice topic;
    int32_t index;
    struct partitions *ps = owner(s, name, &topic, &index);

    if (!partitions_found(ps, dir, SLICE(name), rows[ROWS_RECOVERY] < 0 ? 0 : rows[ROWS_RECOVERY],
                          rows[ROWS_START], rows[ROWS_HW] < 0 ? 0 : rows[ROWS_HW]))
        return false;
    if (rows[ROWS_CLEANED] >= 0)
        cleaner_found(ps->cleaner, SLICE(name), rows[ROWS_CLEANED]);
    return true;
}

static void take_later(struct search *s, const char *name, const int64_t rows[ROWS_KINDS])
{
    struct elsewhere *e;

    if (s->n_elsewhere == s->elsewhere_room) {
        s->elsewhere_room = s->elsewhere_room ? 2 * s->elsewhere_room : 16;
        s->elsewhere =
            heap_resize(s->log_dirs->heap, s->elsewhere, (size_t)s->elsewhere_room * sizeof(*s->elsewhere));
    }
    e = &s->elsewhere[s->n_elsewhere++];
    *e = (struct elsewhere){.name = arena_str(&s->arena, SLICE(name)), .dir = s->dir};
    memcpy(e->rows, rows, sizeof(e->rows));
}

/* A partition that has just moved here may have no row in this directory's checkpoint yet. Then the row in another directory tells
 * how far DeleteRecords has got. */
static int64_t start_elsewhere(const struct search *s, struct slice topic, int32_t index, int64_t topic_id)
{
    int64_t start = -1;

    for (int i = 0; i < s->log_dirs->n; i++) {
        const struct checkpoint *rows = &s->rows[i * ROWS_KINDS];
        int64_t row = checkpoint_get(&rows[ROWS_START], topic, index);

        if (row > start && checkpoint_get(&rows[ROWS_TOPICS], topic, index) == topic_id)
            start = row;
    }
    return start;
}

static void found_one(void *arg, const char *name, enum log_dir_kind kind, struct slice topic, int32_t index)
{
    struct search *s = arg;
    const struct image_topic *t;
    const struct image_partition *p;
    int64_t rows[ROWS_KINDS];

    if (kind == LOG_DIR_DELETE)
        bytes_add(&s->deleted, name, strlen(name) + 1);
    if (kind == LOG_DIR_FUTURE)
        directory_move_found(owner(s, name, &topic, &index), s->dir, name);
    if (kind != LOG_DIR_LIVE || slice_eq(topic, SLICE(METADATA_TOPIC)))
        return;
    t = image_topic_by_name(s->image, topic);
    p = t ? image_partition(t, index) : NULL;
    if (!p) {
        if (s->n_unknown++ == 0)
            s->unknown = arena_str(&s->arena, SLICE(name));
        return;
    }
    for (int i = 0; i < ROWS_KINDS; i++)
        rows[i] = checkpoint_get(&s->rows[s->dir * ROWS_KINDS + i], topic, index);
    if (rows[ROWS_TOPICS] >= 0 && rows[ROWS_TOPICS] != checkpoint_topic(&t->id))
        rows[ROWS_RECOVERY] = rows[ROWS_START] = rows[ROWS_HW] = rows[ROWS_CLEANED] =
            -1; /* of a topic that is gone */
    if (rows[ROWS_START] < 0 && s->log_dirs->n > 1)
        rows[ROWS_START] = start_elsewhere(s, topic, index, checkpoint_topic(&t->id));
    s->n_found++;
    if (partition_dir(owner(s, name, &topic, &index), p) != s->dir || !take(s, s->dir, name, rows))
        take_later(s, name, rows);
}

/* Somebody moved the partition's directory, or the last process couldn't report it: the controller is told now. If the
 * partition was also found where it belongs, this is the copy of an interrupted move, or an older copy. That is renamed, so that it
 * is never used. */
static void elsewhere_take(const struct search *s, const struct elsewhere *e)
{
    const struct locked_dir *dir = &s->log_dirs->dirs[e->dir];
    const struct image_topic *t;
    struct partitions *ps;
    struct slice topic;
    struct uuid id;
    int32_t index;
    enum err err;

    ps = owner(s, e->name, &topic, &index);
    t = image_topic_by_name(s->image, topic);
    if (!log_dir_topic_id(s->log_dirs->io, dir->path, e->name, &id) && !uuid_eq(id, t->id)) {
        TRACE(s->log_dirs->io, partitions_unknown, dir->path, 1, e->name);
    } else if (take(s, e->dir, e->name, e->rows)) {
        if (ids_has(partition_replicas(image_partition(t, index)), s->node->id))
            report_directory_chosen(s->node->directory_reports, &t->id, index, &dir->meta.directory_id);
    } else if (!directory_move_take_back(ps, e->dir, e->name)) {
        err = log_dir_stray(s->log_dirs->io, dir->path, e->name);
        TRACE(s->log_dirs->io, partition_twice, dir->path, e->name, err_text(err));
    }
}

static void checkpoints_open(struct search *s)
{
    const struct log_dirs *b = s->log_dirs;

    s->rows = heap_alloc(b->heap, (size_t)b->n * ROWS_KINDS * sizeof(*s->rows));
    for (int i = 0; i < b->n * ROWS_KINDS; i++) {
        const struct locked_dir *dir = &b->dirs[i / ROWS_KINDS];
        const char *name = checkpoint_names[i % ROWS_KINDS];
        enum err err;

        checkpoint_init(&s->rows[i], b->heap, 0);
        err = dir->offline ? E_OK : checkpoint_load(&s->rows[i], b->io, dir->path, name);
        if (err)
            TRACE(b->io, checkpoint_unread, dir->path, name, err_text(err));
        for (int k = 0; k < s->node->disks->n && s->rows[i].rows.count > 0; k++)
            partitions_rows_stale(s->node->disks->v[k]->partitions);
    }
}

static void checkpoints_drop(struct search *s)
{
    for (int i = 0; i < s->log_dirs->n * ROWS_KINDS; i++)
        checkpoint_drop(&s->rows[i]);
    heap_free(s->log_dirs->heap, s->rows);
}

/* The directory couldn't be listed completely, so partitions may be missing. It counts as one that can't be read. */
static void unlisted(struct search *s, enum err err)
{
    s->log_dirs->dirs[s->dir].offline = true;
    TRACE(s->log_dirs->io, log_dir_failed, s->log_dirs->dirs[s->dir].path, err_text(err), "listing");
    for (int i = 0; i < s->node->disks->n; i++)
        partitions_unlisted(s->node->disks->v[i]->partitions, s->dir);
}

static void deleted_remove(struct search *s)
{
    const char *dir = s->log_dirs->dirs[s->dir].path;

    for (size_t at = 0; at < s->deleted.len; at += strlen((char *)s->deleted.p + at) + 1) {
        const char *name = (char *)s->deleted.p + at;
        enum err err = path_remove(s->log_dirs->io, arena_printf(&s->arena, "%s/%s", dir, name));

        if (err)
            TRACE(s->log_dirs->io, leftover_stays, dir, name, err_text(err));
    }
}

static void find_in(struct search *s)
{
    struct log_dirs *b = s->log_dirs;
    const char *path = b->dirs[s->dir].path;
    enum err err;

    s->n_found = s->n_unknown = 0;
    bytes_init(&s->deleted, b->heap);
    err = log_dir_list(b->io, path, found_one, s);
    if (err)
        unlisted(s, err);
    deleted_remove(s);
    bytes_drop(&s->deleted);
    if (s->n_unknown > 0)
        TRACE(b->io, partitions_unknown, path, s->n_unknown, s->unknown);
    if (!err && after_power_cut(&b->dirs[s->dir])) {
        if (s->n_found > 0)
            TRACE(b->io, recovery_begins, path, s->n_found);
        b->scanning |= s->n_found > 0;
    }
}

/* ---- directories that are gone ---- */

struct missing_dir {
    struct uuid id;
    int n;
    const char *first;
};
enum { MISSING_MAX = 16 };

/* True if the partition is offline because its directory isn't in log.dirs. If another broker leads it, it is copied from there. */
static bool waits(struct search *s, const struct image_topic *t, const struct image_partition *p,
                  const char **name)
{
    int32_t index = partition_index(p);
    const struct partitions *ps;

    if (partition_led(p, s->node->id))
        return false;
    ps = disk_of(s->node, disk_key(t->name, index))->partitions;
    if (partition_dir(ps, p) != DIR_MISSING)
        return false;
    *name = arena_printf(&s->arena, "%.*s-%d", (int)t->name.len, (const char *)t->name.p, index);
    return !map_get(&ps->stored, SLICE(*name));
}

static void missing_count(struct missing_dir v[MISSING_MAX], int *n, struct uuid id, const char *name)
{
    int i = 0;

    while (i < *n && !uuid_eq(v[i].id, id))
        i++;
    if (i == MISSING_MAX)
        return;
    if (i == *n)
        v[(*n)++] = (struct missing_dir){.id = id, .first = name};
    v[i].n++;
}

static void missing_log(struct search *s)
{
    struct image_topics topics = image_topics_from(s->image, SLICE_NULL);
    struct missing_dir missing[MISSING_MAX];
    const struct image_topic *t;
    char id[UUID_TEXT_LEN + 1];
    const char *name;
    int n = 0;

    while ((t = image_topics_next(&topics))) {
        struct image_partitions w = image_partitions_from(t, 0);
        const struct image_partition *p;

        while ((p = image_partitions_next(&w)))
            if (waits(s, t, p, &name))
                missing_count(missing, &n, partition_dir_of(p, s->node->id), name);
    }
    for (int i = 0; i < n; i++) {
        uuid_text(missing[i].id, id);
        TRACE(s->log_dirs->io, log_dir_missing, id, missing[i].n, missing[i].first);
    }
}

void log_dirs_find(struct log_dirs *b, struct node *node, const struct image *image)
{
    struct search s = {.log_dirs = b, .node = node, .image = image};
    bool all_read = true;

    arena_init(&s.arena, b->heap, SIZE_MAX);
    checkpoints_open(&s);
    for (s.dir = 0; s.dir < b->n; s.dir++) {
        if (!b->dirs[s.dir].offline)
            find_in(&s);
        all_read &= !b->dirs[s.dir].offline;
    }
    checkpoints_drop(&s);
    for (int i = 0; i < s.n_elsewhere; i++)
        elsewhere_take(&s, &s.elsewhere[i]);
    if (all_read) /* else it may be the directory that can't be read, which was logged */
        missing_log(&s);
    heap_free(b->heap, s.elsewhere);
    arena_drop(&s.arena);
}

enum { NAME_ROOM = 256 };

static void first_note(void *arg, const char *name, enum log_dir_kind kind, struct slice topic, int32_t index)
{
    char *first = arg;

    if (!first[0] && kind == LOG_DIR_LIVE && !slice_eq(topic, SLICE(METADATA_TOPIC)))
        snprintf(first, NAME_ROOM, "%s", name);
}

enum err log_dirs_begins(struct log_dirs *b, const struct image *image)
{
    char first[NAME_ROOM] = "";

    if (image->brokers.count > 0 || image->topics.count > 0)
        return E_OK;
    for (int i = 0; i < b->n; i++) {
        if (b->dirs[i].offline || log_dir_list(b->io, b->dirs[i].path, first_note, first) || !first[0])
            continue;
        snprintf(b->why, sizeof(b->why),
                 "%s holds partitions (%s), but the metadata log in %s is new: put its __cluster_metadata-0 "
                 "back, or, to begin without these partitions, move them away",
                 b->dirs[i].path, first, b->metadata.path);
        return E_INCONSISTENT_CLUSTER_ID;
    }
    return E_OK;
}

/* ---- the end ---- */

enum err log_dirs_checkpoint(struct log_dirs *b, struct node *node, int dir)
{
    struct checkpoint c[ROWS_KINDS];
    enum err err = E_OK;

    for (int i = 0; i < ROWS_KINDS; i++)
        checkpoint_init(&c[i], b->heap, 0);
    for (int i = 0; i < node->disks->n; i++)
        partitions_checkpoint(node->disks->v[i]->partitions, dir, false, c);
    for (int i = 0; i < ROWS_KINDS && !err; i++)
        err = checkpoint_save(&c[i], b->io, b->dirs[dir].path, checkpoint_names[i]);
    if (err)
        TRACE(b->io, checkpoint_failed, b->dirs[dir].path, err_text(err));
    for (int i = 0; i < ROWS_KINDS; i++)
        checkpoint_drop(&c[i]);
    return err;
}

void log_dirs_clean(struct log_dirs *b, const bool *ok, int n_loops, int64_t broker_epoch,
                    struct uuid incarnation)
{
    for (int i = 0; i < b->n; i++) {
        bool whole = !b->dirs[i].offline;
        enum err err;
        for (int l = 0; l < n_loops; l++)
            whole &= ok[l * b->n + i];
        if (!whole)
            continue;
        err = log_dir_clean(b->io, b->dirs[i].path, broker_epoch, incarnation);
        if (err)
            TRACE(b->io, checkpoint_failed, b->dirs[i].path, err_text(err));
    }
}

void log_dirs_drop(struct log_dirs *b)
{
    for (int i = 0; i < b->n; i++)
        if (b->dirs[i].lock)
            file_unref(b->dirs[i].lock);
    if (b->metadata.lock)
        file_unref(b->metadata.lock);
    b->metadata.lock = NULL; /* after a failed start, this is called twice */
    heap_free(b->heap, b->dirs);
    b->dirs = NULL;
    b->n = 0;
    if (b->heap)
        arena_drop(&b->arena);
}
