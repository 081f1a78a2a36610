#include "broker/data/storage/log_dirs.h"
#include "base/containers/vector.h"
#include "base/reason.h"
#include "base/whole_file.h"
#include "broker/data/storage/store_internal.h"
#include "broker/node/reports.h"
#include "log/dir/kept.h"
#include "log/dir/old_format.h"
#include "log/dir/removals.h"
#include "log/dir/reserve.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/topic_name.h"
#include <stdio.h>

#define DAMAGED_META_ADVICE                                                                                  \
    "Restore the file. Or remove it, and run `weir format --ignore-formatted` with the --cluster-id of the " \
    "other nodes"

/* Sets all->why to a message about the directory `path`, and returns `err`. */
static enum err refuse(struct log_dirs *all, enum err err, const char *path, const char *text)
{
    return error_because(err, all->why, sizeof(all->why), "%s: %s", path, text);
}

/* The partitions of one directory that have messages in a format from before Kafka 0.11. */
struct old_formats {
    int n;
    int format; /* the format that the partition `first` has */
    char first[PARTITION_NAME_SIZE];
};

static void count_old_format(void *arg, const char *partition, int format)
{
    struct old_formats *found = arg;

    if (found->n++ > 0)
        return;
    found->format = format;
    snprintf(found->first, sizeof(found->first), "%s", partition);
}

/* Fails, with advice for the operator, if Kafka has left messages in a format that weir can't read. */
static enum err refuse_old_formats(struct log_dirs *all, const char *path)
{
    struct old_formats found = {0};
    enum err err = log_dir_find_old_formats(all->io, path, count_old_format, &found);

    if (found.n == 0)
        return err;
    return error_because(E_UNSUPPORTED_FOR_MESSAGE_FORMAT, all->why, sizeof(all->why),
                         "%s: %s has messages in format %d (partitions with old formats: %d). %s", path,
                         found.first, found.format, found.n, OLD_FORMAT_ADVICE);
}

static void ignore_tip(void *arg, struct uuid topic_id, int32_t index, const struct manifest_tip *tip)
{
}

/* Returns true if the directory has an intact MANIFEST_CHECKPOINT, as after each clean stop. Without that
 * file, a replica whose folder is gone looks like one that never had a record. */
static bool has_manifest_checkpoint(const struct log_dirs *all, const char *dir)
{
    char *path = path_join(all->heap, dir, MANIFEST_CHECKPOINT);
    struct file *file;
    const enum err err = file_open(all->io, path, 0, &file);

    heap_free(all->heap, path);
    if (!err)
        file_unref(file);
    return !err && !manifest_checkpoint_load(all->io, dir, ignore_tip, NULL);
}

/* Reads the directory's meta.properties, and how the last process left the directory. `err` is the result of
 * locking the directory, or of checking that it could be locked. An error that the operator must correct also
 * sets all->why. */
static enum err read_dir(struct log_dirs *all, struct locked_dir *d, enum err err)
{
    if (err == E_BUSY)
        return refuse(all, err, d->path, "another process uses this directory");
    if (err == E_NOENT)
        return refuse(all, err, d->path, "no such directory; `weir format` makes and formats it");
    if (err)
        return err;
    err = log_meta_read(all->io, d->path, &d->meta);
    if (err == E_NOENT)
        return refuse(
            all, err, d->path,
            "not formatted (no meta.properties); mount its disk, or run `weir format` if the disk is new");
    if (err == E_MALFORMED)
        return refuse(all, err, d->path,
                      "meta.properties is damaged: a line is missing or wrong. " DAMAGED_META_ADVICE);
    if (!err)
        err = log_dir_last_run_read(all->io, d->path, &d->past);
    d->past.is_complete = d->past.is_complete && has_manifest_checkpoint(all, d->path);
    if (err || !d->past.written_by_kafka)
        return err;
    return refuse_old_formats(all, d->path);
}

static enum err lock_and_read_dir(struct log_dirs *all, struct locked_dir *d)
{
    return read_dir(all, d, log_dir_lock(all->io, d->path, &d->lock));
}

/* Fails if the directory belongs to another node, or to another cluster than the metadata directory. */
static enum err check_dir_identity(struct log_dirs *all, const struct locked_dir *d, int32_t node_id)
{
    if (d->meta.node_id != node_id)
        return error_because(
            E_INVALID_CONFIG, all->why, sizeof(all->why),
            "%s: meta.properties says node.id=%d, the settings say %d. Correct the one that is wrong",
            d->path, d->meta.node_id, node_id);
    if (strcmp(d->meta.cluster_id, all->metadata.meta.cluster_id) != 0)
        return error_because(
            E_INCONSISTENT_CLUSTER_ID, all->why, sizeof(all->why),
            "%s: belongs to cluster %s, %s to cluster %s. Mount the right disk, or correct its "
            "meta.properties",
            d->path, d->meta.cluster_id, all->metadata.path, all->metadata.meta.cluster_id);
    return E_OK;
}

/* Fails if two directories have the same id, because the metadata names a replica's directory by that id. */
static enum err check_ids_are_unique(struct log_dirs *all)
{
    for (const struct locked_dir *a = all->dirs; a < all->dirs + all->n; a++)
        for (const struct locked_dir *b = all->dirs; b < a; b++)
            if (!a->offline && !b->offline && uuid_eq(a->meta.directory_id, b->meta.directory_id))
                return error_because(
                    E_INVALID_CONFIG, all->why, sizeof(all->why),
                    "%s and %s have the same directory.id. Remove the meta.properties that is a copy, "
                    "and run `weir format --ignore-formatted`",
                    b->path, a->path);
    return E_OK;
}

/* Locks and reads one log directory. A disk failure only takes the directory offline. An error that the
 * operator must correct (all->why) prevents the start. */
static enum err dir_open(struct log_dirs *all, struct locked_dir *d)
{
    enum err err = lock_and_read_dir(all, d);

    if (!err || all->why[0])
        return err;
    d->offline = true;
    TRACE(all->io, log_dir_failed, d->path, err_text(err),
          err == E_READ_ONLY ? "starting. " SERVICE_WRITES_ADVICE : "starting");
    return E_OK;
}

/* Locks and reads the metadata directory, unless it is one of the log directories, which are already open.
 * The node can't run without this directory, so each error prevents the start. */
static enum err open_metadata_dir(struct log_dirs *all, const struct config *config)
{
    const char *path = config_metadata_dir(config);

    for (int i = 0; i < all->n; i++) {
        if (strcmp(all->dirs[i].path, path) != 0)
            continue;
        all->metadata = all->dirs[i];
        all->metadata.lock = NULL; /* all->dirs[i] owns the lock */
        if (all->dirs[i].offline)
            return refuse(all, E_KAFKA_STORAGE_ERROR, path, "the metadata log can't be read");
        return E_OK;
    }
    all->metadata.path = path;
    const enum err err = lock_and_read_dir(all, &all->metadata);

    if (err && !all->why[0])
        return refuse(all, err, path, "can't be read");
    return err;
}

enum err log_dirs_open(struct log_dirs *all, struct io *io, const struct config *config)
{
    struct config_list dirs = config_log_dirs(config);
    enum err err = E_OK;

    *all = (struct log_dirs){.io = io, .heap = io_heap(io), .n = dirs.n};
    all->dirs = heap_array(all->heap, *all->dirs, dirs.n);
    for (int i = 0; i < all->n && !err; i++) {
        all->dirs[i].path = dirs.v[i];
        err = dir_open(all, &all->dirs[i]);
        all->ignores_case |= !err && !all->dirs[i].offline && log_dir_ignores_case(io, dirs.v[i]);
    }
    if (!err)
        err = open_metadata_dir(all, config);
    if (!err)
        err = check_dir_identity(all, &all->metadata, (int32_t)config_int(config, C_node_id));
    for (int i = 0; i < all->n && !err; i++)
        if (!all->dirs[i].offline)
            err = check_dir_identity(all, &all->dirs[i], (int32_t)config_int(config, C_node_id));
    if (!err)
        err = check_ids_are_unique(all);
    if (err)
        log_dirs_drop(all);
    return err;
}

/* Fails because the directory `path` can't be created or written. `obstacle` is the path that this process
 * can't write to. */
static enum err refuse_unwritable(struct log_dirs *all, enum err err, const char *path, const char *obstacle)
{
    return error_because(err, all->why, sizeof(all->why), "%s: this user can't write to %s: %s", path,
                         strcmp(path, obstacle) == 0 ? "it" : obstacle,
                         err == E_EXISTS ? "it isn't a directory" : err_text(err));
}

/* Checks one directory for log_dirs_check(). The first directory that is formatted stands in for the metadata
 * directory, because formatting would take its cluster id. */
static enum err check_dir(struct log_dirs *all, const char *path, int32_t node_id, bool formats,
                          struct arena *a)
{
    struct locked_dir d = {.path = path};
    const bool is_new = formats && log_meta_read(all->io, path, &d.meta) == E_NOENT;
    const char *obstacle;

    if (is_new) {
        const enum err err = log_dir_check_make(all->io, path, a, &obstacle);

        if (err)
            return refuse_unwritable(all, err, path, obstacle);
        return E_OK;
    }
    enum err err = log_dir_check_writable(all->io, path, a, &obstacle);

    if (err && err != E_NOENT) /* read_dir() explains a missing directory */
        return refuse_unwritable(all, err, path, obstacle);
    err = read_dir(all, &d, err);
    if (err && !all->why[0])
        return refuse(all, err, path, arena_printf(a, "can't be read: %s", err_text(err)));
    if (err)
        return err;
    if (!all->metadata.path)
        all->metadata = d;
    all->dirs[all->n++] = d;
    return check_dir_identity(all, &d, node_id);
}

enum err log_dirs_check(struct log_dirs *all, struct io *io, const struct config *config, bool formats)
{
    const struct config_list dirs = config_log_dirs(config);
    const int32_t node_id = (int32_t)config_int(config, C_node_id);
    const char *metadata = config_metadata_dir(config);
    struct arena a;

    *all = (struct log_dirs){.io = io, .heap = io_heap(io)};
    arena_init(&a, all->heap, SIZE_MAX);
    all->dirs = arena_array(&a, *all->dirs, dirs.n + 1);
    enum err err = check_dir(all, metadata, node_id, formats, &a);

    for (int i = 0; i < dirs.n && !err; i++)
        if (strcmp(dirs.v[i], metadata) != 0)
            err = check_dir(all, dirs.v[i], node_id, formats, &a);
    if (!err)
        err = check_ids_are_unique(all);
    all->dirs = NULL;
    all->n = 0;
    if (all->metadata.path != metadata) /* another directory has only stood in for it */
        all->metadata.path = NULL;
    arena_drop(&a);
    return err;
}

void log_dirs_update_reserve(struct node *node, const char *path)
{
    bool disk_full;
    enum err err = log_reserve_update(node->io, path, &node->reserve_releases, &disk_full);

    if (err)
        TRACE(node->io, log_reserve_failed, path, err_text(err));
}

void log_dirs_update_reserves(struct node *node, const struct log_dirs *all)
{
    for (int i = 0; i < all->n; i++)
        if (!all->dirs[i].offline)
            log_dirs_update_reserve(node, all->dirs[i].path);
    if (all->metadata.lock) /* a directory of its own */
        log_dirs_update_reserve(node, all->metadata.path);
}

/* Returns true if the machine has restarted without a clean stop of the broker, so that the page cache was
 * lost. */
static bool had_power_cut(const struct locked_dir *d)
{
    return !d->past.clean && !d->past.same_boot;
}

enum err log_dirs_mark_running(struct log_dirs *all)
{
    for (int i = 0; i < all->n; i++) {
        const struct locked_dir *d = &all->dirs[i];

        if (d->offline || had_power_cut(d))
            continue;
        const enum err err = log_dir_mark_running(all->io, d->path, &d->past);

        if (err)
            return refuse(all, err, d->path, err_text(err));
    }
    return E_OK;
}

/* Returns true if the directory still has all records that it had under the registration. */
static bool has_kept_all_records(const struct locked_dir *d, const struct image_broker *registered)
{
    if (d->offline)
        return false;
    if (!d->past.clean)
        return d->past.same_boot;
    /* The clean marker must be from the process that registered, and not from an earlier one. */
    return d->past.broker_epoch == registered->reg.epoch ||
           uuid_eq(d->past.incarnation, registered->reg.incarnation);
}

int64_t log_dirs_kept_epoch(const struct log_dirs *all, const struct image_broker *registered)
{
    if (!registered)
        return -1;
    for (int i = 0; i < all->n; i++)
        if (!has_kept_all_records(&all->dirs[i], registered))
            return -1;
    return registered->reg.epoch;
}

bool log_dirs_must_recover(const struct log_dirs *all)
{
    for (int i = 0; i < all->n; i++)
        if (!all->dirs[i].offline && had_power_cut(&all->dirs[i]))
            return true;
    return false;
}

enum err log_dirs_mark_recovered(const struct log_dirs *all, int dir)
{
    const struct locked_dir *d = &all->dirs[dir];

    if (d->offline || !had_power_cut(d))
        return E_OK;
    return log_dir_mark_running(all->io, d->path, &d->past);
}

/* ---- topics that were deleted while this node was down ---- */

/* The topics that log_dirs_note_deleted() was given, as two sets. Only the ids decide what is deleted. The
 * names save the start from reading the partition.metadata of every partition. */
struct deleted_topics {
    struct arena arena;
    struct map ids, names;
};

/* Adds a copy of the key to a map that serves as a set. The value only has to differ from NULL. */
static void set_add(struct deleted_topics *d, struct map *set, struct slice key)
{
    if (!map_get(set, key))
        map_put(set, arena_copy(&d->arena, key), d);
}

static void note_deleted(struct log_dirs *all, struct uuid id, struct slice name)
{
    struct deleted_topics *d = all->deleted;

    if (!d) {
        uint64_t seed;

        d = all->deleted = heap_alloc(all->heap, sizeof(*d));
        io_random(all->io, &seed, sizeof(seed));
        arena_init(&d->arena, all->heap, SIZE_MAX);
        map_init(&d->ids, all->heap, seed);
        map_init(&d->names, all->heap, seed);
    }
    set_add(d, &d->ids, slice_of(&id, sizeof(id)));
    set_add(d, &d->names, name);
}

void log_dirs_note_deleted(struct log_dirs *all, const struct image_topic *topic)
{
    note_deleted(all, topic->id, topic->name);
}

/* A snapshot may have taken the place of the record that deleted a topic. If the topic can still be undeleted,
 * the image proves the deletion too. */
static void note_undeletable_topics(struct log_dirs *all, const struct image *image)
{
    struct image_deleted_topics topics = image_deleted_topics_all(image);

    for (const struct image_deleted_topic *d; (d = image_deleted_topics_next(&topics));)
        note_deleted(all, d->id, d->name);
}

static void forget_deleted_topics(struct log_dirs *all)
{
    if (!all->deleted)
        return;
    map_drop(&all->deleted->ids);
    map_drop(&all->deleted->names);
    arena_drop(&all->deleted->arena);
    heap_free(all->heap, all->deleted);
    all->deleted = NULL;
}

/* The search of one log directory for the partitions of deleted topics. */
struct deletion {
    const struct log_dirs *all;
    const struct image *image;
    const char *path;
    int n;                           /* how many partitions were renamed */
    char first[PARTITION_NAME_SIZE]; /* the first of them, for the log line */
};

/* Returns true if the partition's directory `name` certainly belongs to a deleted topic. The deletion may
 * have been aborted since, so the image must lack the topic too. */
static bool belongs_to_deleted_topic(const struct deletion *d, const char *name, struct slice topic,
                                     struct uuid *id)
{
    const struct deleted_topics *deleted = d->all->deleted;

    if (!map_get(&deleted->names, topic) || log_dir_topic_id(d->all->io, d->path, name, id))
        return false;
    return map_get(&deleted->ids, slice_of(id, sizeof(*id))) && !image_topic_by_id(d->image, *id);
}

/* Makes the replica's directory `name` a kept log. The replica may have missed records while the broker was
 * down, so it doesn't count as in sync. */
static enum err keep_unsynced(const struct deletion *d, const char *name, struct uuid topic_id)
{
    struct io *io = d->all->io;
    char *kept = kept_name_new(io, name, topic_id, -1);
    char *from = path_join(d->all->heap, d->path, name);
    char *to = path_join(d->all->heap, d->path, kept);
    const enum err err = path_move(io, from, to);

    heap_free(io_heap(io), kept);
    heap_free(d->all->heap, from);
    heap_free(d->all->heap, to);
    return err;
}

/* Renames a replica's or a copy's directory to -delete if its topic was deleted. A directory that was set
 * aside stays, because the operator may have decided to keep it. */
static void mark_if_deleted(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                            int32_t index)
{
    struct deletion *d = arg;
    const bool is_in_use = kind == LOG_DIR_LIVE || kind == LOG_DIR_FUTURE;
    char partition[PARTITION_NAME_SIZE];
    struct uuid id;

    if (!is_in_use || !belongs_to_deleted_topic(d, name, topic, &id))
        return;
    const bool is_kept =
        kind == LOG_DIR_LIVE && image_deleted_topic(d->image, id) && !keep_unsynced(d, name, id);
    enum err err = E_OK;

    partition_dir_name(topic, index, partition);
    if (!is_kept)
        err = log_dir_mark_deleted_unsynced(d->all->io, d->path, name, partition);
    if (err)
        TRACE(d->all->io, leftover_not_removed, d->path, name, err_text(err));
    else if (d->n++ == 0)
        partition_dir_name(topic, index, d->first);
}

/* Renames the directories of the deleted topics in the log directory `path` to -delete. The renames are
 * synced before a new topic can use one of the names. */
static enum err mark_deleted_topics(const struct log_dirs *all, const struct image *image, const char *path)
{
    struct deletion d = {.all = all, .image = image, .path = path};

    if (!all->deleted)
        return E_OK;
    const enum err err = log_dir_list(all->io, path, mark_if_deleted, &d);

    if (err || d.n == 0)
        return err;
    TRACE(all->io, partitions_deleted_meanwhile, path, d.n, d.first);
    return dir_sync(all->io, path);
}

/* ---- finding the partitions in the directories ---- */

/* A partition that was found in another directory than the metadata says. */
struct misplaced {
    const char *name;
    const struct image_topic *topic;
    int32_t index;
    int dir;
    /* A move has a placeholder beside this log, so any other log of the partition is preferred. */
    bool arriving;
    int64_t rows[ROWS_KINDS];
};

/* The state of log_dirs_find_partitions(). */
struct search {
    struct log_dirs *log_dirs;
    struct node *node;
    const struct image *image;
    struct arena arena;
    VECTOR(struct misplaced) misplaced;
    VECTOR(struct misplaced) kept; /* the kept logs of topics that are being undeleted; only where they are */
    struct checkpoint *rows;       /* the checkpoint files, ROWS_KINDS for each log directory */
    /* The rest is about the log directory that is being searched. */
    int dir;
    int n_found;         /* the partitions that the metadata knows */
    int n_unknown;       /* the other partitions */
    const char *unknown; /* the name of the first unknown partition */
};

static struct store *store_for_partition(const struct search *s, struct slice topic, int32_t index)
{
    return partition_loop(s->node, topic, index)->store;
}

static struct misplaced *add_misplaced(struct search *s, const char *name, const struct image_topic *topic,
                                       int32_t index, const int64_t rows[ROWS_KINDS])
{
    struct misplaced *e = vector_add(&s->arena, &s->misplaced);

    *e = (struct misplaced){
        .name = arena_str(&s->arena, SLICE(name)), .topic = topic, .index = index, .dir = s->dir};
    memcpy(e->rows, rows, sizeof(e->rows));
    return e;
}

/* Fills `rows` with the partition's offsets from the checkpoint files of log.dirs[dir]. A missing row gives
 * -1, and so does a row that weir has written for a deleted topic of the same name. weir's topic id says
 * nothing about a file that Kafka has written since. */
static void get_rows(const struct search *s, int dir, const struct image_topic *t, int32_t index,
                     int64_t rows[ROWS_KINDS])
{
    const struct log_dir_last_run *past = &s->log_dirs->dirs[dir].past;

    for (int i = 0; i < ROWS_KINDS; i++)
        rows[i] = checkpoint_get(&s->rows[dir * ROWS_KINDS + i], t->name, index);
    const bool is_other_topic = rows[ROWS_TOPICS] >= 0 && rows[ROWS_TOPICS] != checkpoint_topic(&t->id);

    for (int i = 0; i < ROWS_TOPICS; i++) {
        const bool is_kafkas_file = past->kafka_checkpoints & (1 << i);

        if (is_other_topic && !is_kafkas_file)
            rows[i] = -1;
    }
    if (past->written_by_kafka)
        rows[ROWS_TOPICS] = -1;
}

/* Notes a directory if it is the unfinished copy of a move. */
static void on_copy_found(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                          int32_t index)
{
    const struct search *s = arg;

    if (kind == LOG_DIR_FUTURE)
        found_copies_add(store_for_partition(s, topic, index)->found_copies, s->dir, name);
}

/* Notes where a kept log is, if its topic is being undeleted. The broker was down when that began, so the
 * controller could only guess the log directory. */
static void note_kept_log(struct search *s, const struct kept_name *kept)
{
    const struct image_deleted_topic *deleted =
        image_deleted_topic_by_prefix(s->image, slice_of(kept->topic_id, KEPT_ID_BYTES));
    const struct image_topic *t = deleted ? deleted_topic_successor(s->image, deleted) : NULL;

    if (t)
        *vector_add(&s->arena, &s->kept) =
            (struct misplaced){.topic = t, .index = kept->index, .dir = s->dir};
}

/* Gives a partition's directory to the store of its loop. A directory that isn't where the metadata says is
 * put off, because the search may still find the partition in the right place. */
static void on_dir_found(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                         int32_t index)
{
    struct search *s = arg;
    struct store *st = store_for_partition(s, topic, index);
    int64_t rows[ROWS_KINDS];
    struct kept_name kept;

    if (kind == LOG_DIR_DELETE && kept_name_parse(name, &kept))
        note_kept_log(s, &kept);
    else if (kind == LOG_DIR_DELETE)
        log_removals_add_found(st->env, st->dirs[s->dir].log_dir, name);
    if (s->log_dirs->n == 1) /* with several log directories, the copies have a listing of their own */
        on_copy_found(s, name, kind, topic, index);
    if (kind != LOG_DIR_LIVE || slice_eq(topic, SLICE(METADATA_TOPIC)))
        return;
    const struct image_topic *t = image_topic_by_name(s->image, topic);
    const struct image_partition *p = t ? image_partition(t, index) : NULL;

    if (!p) {
        store_add_unclaimed(st, s->dir, SLICE(name));
        if (s->n_unknown++ == 0)
            s->unknown = arena_str(&s->arena, SLICE(name));
        return;
    }
    get_rows(s, s->dir, t, index, rows);
    s->n_found++;
    const bool arriving = found_copies_have(st->found_copies, s->dir, name);
    const bool is_in_place = !arriving && store_dir_in_metadata(st, p) == s->dir;

    if (!is_in_place || !store_add_found(st, s->dir, name, rows))
        add_misplaced(s, name, t, index, rows)->arriving = arriving;
}

/* Handles a partition in another directory than the metadata says: an operator moved it, or the last process
 * couldn't report it. The partition's directory is reported now. But if the store already has the partition
 * from another directory, this log is an interrupted move or an old copy, and is renamed so that it is never
 * served. A directory of another topic with the same name is left alone. */
static void adopt_misplaced(const struct search *s, const struct misplaced *e)
{
    const struct locked_dir *dir = &s->log_dirs->dirs[e->dir];
    struct store *st = store_for_partition(s, e->topic->name, e->index);
    struct uuid id;

    if (!log_dir_topic_id(st->io, dir->path, e->name, &id) && !uuid_eq(id, e->topic->id)) {
        TRACE(st->io, partitions_unknown, dir->path, 1, e->name);
        store_add_unclaimed(st, e->dir, SLICE(e->name));
    } else if (store_add_found(st, e->dir, e->name, e->rows)) {
        if (ids_has(partition_replicas(image_partition(e->topic, e->index)), s->node->id))
            report_directory_chosen(s->node, partition_id_of(e->topic, e->index), dir->meta.directory_id);
    } else if (!found_copies_take_back(st->found_copies, e->dir, e->name)) {
        enum err err = log_dir_mark_stray(st->io, dir->path, e->name);

        TRACE(st->io, partition_duplicate, dir->path, e->name, err_text(err));
    }
}

/* Reads the checkpoint files of all log directories. An unreadable file is only logged. If a file has rows,
 * the stores count as changed, so that the first checkpoint writes the files anew. */
static void checkpoints_open(struct search *s)
{
    const struct log_dirs *all = s->log_dirs;

    s->rows = heap_array(all->heap, *s->rows, all->n * ROWS_KINDS);
    for (int i = 0; i < all->n * ROWS_KINDS; i++) {
        const struct locked_dir *dir = &all->dirs[i / ROWS_KINDS];
        const char *name = checkpoint_names[i % ROWS_KINDS];

        checkpoint_init(&s->rows[i], all->heap, 0);
        if (dir->offline)
            continue;
        const enum err err = checkpoint_load(&s->rows[i], all->io, dir->path, name);

        if (err)
            TRACE(all->io, checkpoint_unreadable, dir->path, name, err_text(err));
        if (s->rows[i].rows.count == 0)
            continue;
        for (int k = 0; k < s->node->serving->n; k++)
            store_offsets_changed(s->node->serving->v[k]->store);
    }
}

/* Adds a replica whose folder is gone, although MANIFEST_CHECKPOINT says that its log ended at `end`. Loading
 * the replica then takes those records for lost. add_if_folder_is_gone() may miss such a replica, because a recovery
 * point is at most the high watermark, which a follower learns late. After a clean stop, that replica's empty
 * log could win an election alone. */
static void add_if_only_tip_is_left(const struct search *s, const struct image_topic *t, int32_t index,
                                    int64_t end)
{
    const struct image_partition *p = image_partition(t, index);
    const bool is_replica = p && ids_has(partition_replicas(p), s->node->id);
    struct store *st = store_for_partition(s, t->name, index);
    char name[PARTITION_NAME_SIZE];
    int64_t rows[ROWS_KINDS];

    if (!s->log_dirs->dirs[s->dir].past.is_complete || !is_replica)
        return;
    if (st->unlisted || store_find(st, t->name, index)) /* the folder may be, or is, somewhere */
        return;
    const int named = store_dir_in_metadata(st, p);

    if (named != s->dir && named != DIR_NOT_NAMED)
        return;
    get_rows(s, s->dir, t, index, rows);
    rows[ROWS_RECOVERY] = end;
    partition_dir_name(t->name, index, name);
    (void)store_add_found(st, s->dir, name, rows);
}

/* Gives a partition its tip, which says where its log ended at the last checkpoint (log/manifest.h). */
static void on_tip_found(void *arg, struct uuid topic_id, int32_t index, const struct manifest_tip *tip)
{
    const struct search *s = arg;
    const struct image_topic *t = image_topic_by_id(s->image, topic_id);

    if (!t)
        return;
    if (tip->active.row.end > 0)
        add_if_only_tip_is_left(s, t, index, tip->active.row.end);
    struct stored_partition *p = store_find(store_for_partition(s, t->name, index), t->name, index);

    if (p && p->dir == s->dir)
        p->tip = *tip;
}

/* Reads the file MANIFEST_CHECKPOINT of each log directory. */
static void load_tips(struct search *s)
{
    for (s->dir = 0; s->dir < s->log_dirs->n; s->dir++) {
        const struct locked_dir *dir = &s->log_dirs->dirs[s->dir];

        if (dir->offline)
            continue;
        const enum err err = manifest_checkpoint_load(s->log_dirs->io, dir->path, on_tip_found, s);

        if (err)
            TRACE(s->log_dirs->io, checkpoint_unreadable, dir->path, MANIFEST_CHECKPOINT, err_text(err));
    }
}

/* Marks the rows as stale that are higher than what their partitions have taken from the files, or that have
 * no partition (stale_rows.h). `kind` is ROWS_START or ROWS_RECOVERY. */
static void find_stale_rows(const struct search *s, int kind)
{
    for (int dir = 0; dir < s->log_dirs->n; dir++)
        map_each (struct checkpoint_row, row, &s->rows[dir * ROWS_KINDS + kind].rows) {
            const struct slice topic = slice_of(row->key, row->topic_len);
            struct store *st = store_for_partition(s, topic, row->partition);
            const struct stored_partition *p = store_find(st, topic, row->partition);
            int64_t taken = 0;

            if (p)
                taken = kind == ROWS_START ? p->start : p->recovery_point;
            if (row->offset > max(taken, 0))
                stale_rows_add(st, topic, row->partition);
        }
}

static void checkpoints_drop(struct search *s)
{
    for (int i = 0; i < s->log_dirs->n * ROWS_KINDS; i++)
        checkpoint_drop(&s->rows[i]);
    heap_free(s->log_dirs->heap, s->rows);
}

/* Takes a log directory offline that couldn't be listed completely, because some of its partitions may be
 * missing from the stores. */
static void mark_unreadable(struct search *s, enum err err)
{
    s->log_dirs->dirs[s->dir].offline = true;
    TRACE(s->log_dirs->io, log_dir_failed, s->log_dirs->dirs[s->dir].path, err_text(err), "listing");
    for (int i = 0; i < s->node->serving->n; i++)
        store_mark_dir_unlisted(s->node->serving->v[i]->store, s->dir);
}

/* Searches the log directory s->dir, after renaming the partitions of deleted topics. */
static void find_partitions_in_dir(struct search *s)
{
    struct log_dirs *all = s->log_dirs;
    const char *path = all->dirs[s->dir].path;

    s->n_found = s->n_unknown = 0;
    enum err err = mark_deleted_topics(all, s->image, path);

    /* The copies of moves come first, because on_dir_found() asks whether a log has a copy beside it. */
    if (!err && all->n > 1)
        err = log_dir_list(all->io, path, on_copy_found, s);
    if (!err)
        err = log_dir_list(all->io, path, on_dir_found, s);
    if (err)
        mark_unreadable(s, err);
    if (s->n_unknown > 0)
        TRACE(all->io, partitions_unknown, path, s->n_unknown, s->unknown);
    if (!err && had_power_cut(&all->dirs[s->dir]) && s->n_found > 0) {
        TRACE(all->io, recovery_begins, path, s->n_found);
        all->scanning = true;
    }
}

/* ---- directories that are gone ---- */

/* A log directory that the metadata names, but that isn't in log.dirs. */
struct missing_dir {
    struct uuid id;
    int n; /* how many partitions are offline because of that */
    char first[PARTITION_NAME_SIZE];
};
enum { MISSING_MAX = 16 }; /* the most missing directories that are logged */

/* Returns true if the partition is offline because its directory isn't in log.dirs. A partition that another
 * broker leads isn't offline, because it is copied from that broker. */
static bool is_log_dir_gone(const struct search *s, const struct image_topic *t,
                            const struct image_partition *p)
{
    const struct store *st = store_for_partition(s, t->name, partition_index(p));

    return !partition_check_leader(p, s->node->id) && store_dir_in_metadata(st, p) == DIR_MISSING &&
           !store_find(st, t->name, partition_index(p));
}

/* Counts a partition for the missing directory `id`, which is added to the `*n` directories in `v` if it is
 * new. */
static void count_missing_partition(struct missing_dir v[MISSING_MAX], int *n, struct uuid id,
                                    struct slice topic, int32_t index)
{
    int i = 0;

    while (i < *n && !uuid_eq(v[i].id, id))
        i++;
    if (i == MISSING_MAX)
        return;
    if (i == *n) {
        v[(*n)++] = (struct missing_dir){.id = id};
        partition_dir_name(topic, index, v[i].first);
    }
    v[i].n++;
}

/* Adds a replica that has a recovery point in a checkpoint, but no folder anywhere. Loading the replica then
 * takes its records for lost. After a crash, the row may instead be that of a deleted replica, which has been
 * assigned to this broker again. Such a replica isn't in sync yet, so after a crash only a replica that may
 * lead is added. */
static void add_if_folder_is_gone(const struct search *s, const struct image_topic *t,
                                  const struct image_partition *p)
{
    const int32_t self = s->node->id;
    const int32_t index = partition_index(p);
    struct store *st = store_for_partition(s, t->name, index);
    const bool is_eligible = ids_has(partition_isr(p), self) || ids_has(partition_elr(p), self);
    const bool may_lead = p->leader < 0 || p->leader == self || is_eligible;
    char name[PARTITION_NAME_SIZE];
    int64_t rows[ROWS_KINDS];

    if (!ids_has(partition_replicas(p), self) || store_find(st, t->name, index))
        return;
    partition_dir_name(t->name, index, name);
    const int named = store_dir_in_metadata(st, p);

    for (int dir = 0; dir < s->log_dirs->n; dir++) {
        const bool may_have_been_here = named == dir || named == DIR_NOT_NAMED;
        const bool is_row_credible = may_lead || s->log_dirs->dirs[dir].past.clean;

        if (!may_have_been_here || !is_row_credible)
            continue;
        get_rows(s, dir, t, index, rows);
        if (rows[ROWS_RECOVERY] > 0 && rows[ROWS_TOPICS] >= 0 && store_add_found(st, dir, name, rows))
            return;
    }
}

/* Looks for the replicas that the metadata gives this broker, and that no disk has. A replica whose folder is
 * gone is added to the store, so that the broker repairs the replica instead of creating an empty one. A
 * missing log directory gets one log line for all its replicas. */
static void find_missing_dirs(struct search *s)
{
    struct image_topics topics = image_topics_from(s->image, SLICE_NULL);
    struct missing_dir missing[MISSING_MAX];
    const struct image_topic *t;
    char id[UUID_TEXT_LEN + 1];
    int n = 0;

    while ((t = image_topics_next(&topics))) {
        struct image_partitions w = image_partitions_from(t, 0);
        const struct image_partition *p;

        while ((p = image_partitions_next(&w))) {
            add_if_folder_is_gone(s, t, p);
            if (is_log_dir_gone(s, t, p))
                count_missing_partition(missing, &n, partition_dir_of(p, s->node->id), t->name,
                                        partition_index(p));
        }
    }
    for (int i = 0; i < n; i++) {
        uuid_text(missing[i].id, id);
        TRACE(s->log_dirs->io, log_dir_missing, id, missing[i].n, missing[i].first);
    }
}

void log_dirs_find_partitions(struct log_dirs *all, struct node *node, const struct image *image)
{
    struct search s = {.log_dirs = all, .node = node, .image = image};
    bool all_read = true;

    arena_init(&s.arena, all->heap, SIZE_MAX);
    checkpoints_open(&s);
    note_undeletable_topics(all, image);
    for (s.dir = 0; s.dir < all->n; s.dir++) {
        if (!all->dirs[s.dir].offline)
            find_partitions_in_dir(&s);
        all_read &= !all->dirs[s.dir].offline;
    }
    forget_deleted_topics(all);
    /* The first log of a partition wins, so the logs that a move hasn't finished come last. */
    each (misplaced, s.misplaced)
        if (!misplaced->arriving)
            adopt_misplaced(&s, misplaced);
    each (misplaced, s.misplaced)
        if (misplaced->arriving)
            adopt_misplaced(&s, misplaced);
    each (kept, s.kept)
        store_place_at_kept_log(store_for_partition(&s, kept->topic->name, kept->index), kept->topic,
                                kept->index, kept->dir);
    /* Otherwise, whatever is missing may be in the directory that can't be read, which was logged. */
    if (all_read)
        find_missing_dirs(&s);
    load_tips(&s);
    find_stale_rows(&s, ROWS_START);
    find_stale_rows(&s, ROWS_RECOVERY);
    checkpoints_drop(&s);
    arena_drop(&s.arena);
}

/* ---- a metadata log that is lost ---- */

enum { NAME_SIZE = 256 };

/* Copies the name of the first partition in a listing to `arg`, which has NAME_SIZE bytes. */
static void record_first_partition(void *arg, const char *name, enum log_dir_kind kind, struct slice topic,
                                   int32_t index)
{
    char *first = arg;

    if (!first[0] && kind == LOG_DIR_LIVE && !slice_eq(topic, SLICE(METADATA_TOPIC)))
        snprintf(first, NAME_SIZE, "%s", name);
}

enum err log_dirs_match_metadata(struct log_dirs *all, const struct image *image)
{
    char first[NAME_SIZE] = "";

    if (image->brokers.count > 0 || image->topics.count > 0) /* the cluster isn't new */
        return E_OK;
    for (int i = 0; i < all->n; i++) {
        if (all->dirs[i].offline || log_dir_list(all->io, all->dirs[i].path, record_first_partition, first) ||
            !first[0])
            continue;
        return error_because(
            E_INCONSISTENT_CLUSTER_ID, all->why, sizeof(all->why),
            "%s holds partitions (%s), but the metadata log in %s is new: put its __cluster_metadata-0 "
            "back, or, to begin without these partitions, move them away",
            all->dirs[i].path, first, all->metadata.path);
    }
    return E_OK;
}

void log_dirs_drop(struct log_dirs *all)
{
    forget_deleted_topics(all);
    for (int i = 0; i < all->n; i++)
        if (all->dirs[i].lock)
            file_unref(all->dirs[i].lock);
    if (all->metadata.lock)
        file_unref(all->metadata.lock);
    all->metadata.lock = NULL; /* after a failed start, this is called twice */
    heap_free(all->heap, all->dirs);
    all->dirs = NULL;
    all->n = 0;
}
