#include "broker/data/storage/store_internal.h"
#include "broker/node/reports.h"
#include "log/dir/reserve.h"
#include "log/set_aside.h"
#include "metadata/letter_case.h"

enum { PRODUCERS_SHARE = 8 }; /* producers' state may take an eighth of the node's memory */
/* A segment takes only 200 bytes of memory, but also four inodes, and time at each start. */
enum { MEMORY_PER_SEGMENT = 16384 };
/* Logs may have a quarter of the descriptors. Connections have a half (request/limits.c). */
enum { FILES_SHARE = 4, FILES_PER_LOOP_MIN = 4 };
/* Cached index pages, of 4 KiB, may take a thousandth of the memory. */
enum { MEMORY_PER_INDEX_PAGE = 4 << 20, INDEX_PAGES_PER_LOOP_MIN = 64 };

/* ---- directories ---- */

/* Takes the directory offline on this loop too, after another loop has noticed its failure. */
static void on_dir_failed_elsewhere(struct msg *msg)
{
    struct store_dir *dir = container_of(msg, struct store_dir, failure);

    log_dir_fail(dir->store->env, dir->log_dir, E_KAFKA_STORAGE_ERROR, "another loop used it");
}

/* Tells the replicas of this loop that a directory has failed. The first loop that notices the failure also
 * reports it to the controller and to all other loops. */
static void on_dir_failed(void *arg, struct log_dir *failed)
{
    struct store *st = arg;
    const struct serving_loops *serving = st->owner->node->serving;
    int index = 0;

    while (st->dirs[index].log_dir != failed)
        index++;
    if (!atomic_flag_test_and_set(&st->dirs[index].failure_known))
        report_directory_failed(st->owner->node, st->dirs[index].id);
    for (int i = 0; i < serving->n; i++) {
        struct store_dir *dir = &serving->v[i]->store->dirs[index];

        if (!atomic_flag_test_and_set(&dir->failure_known))
            loop_post(serving->v[i]->loop, &dir->failure, on_dir_failed_elsewhere);
    }
    st->ops->dir_failed(st->owner, failed);
}

/* Reports a replica whose log has failed as offline, so that another replica leads. The copy of a move, and a
 * log that is being deleted, are no replicas, so their failures aren't reported. */
static void on_log_failed(void *store, struct log *log)
{
    struct store *st = store;
    const struct stored_partition *s = map_get(&st->partitions, SLICE(log_name(log)));
    const struct open_log *o = s ? stored_log(s) : NULL;

    st->dirty = true; /* the next checkpoint shows whether the directory itself works */
    if (!o || o->log != log)
        return;
    if (!st->stopping) {
        const struct partition_id id = {o->topic_id, s->index};

        report_offline_replica(st->owner->node, id, s->name);
        report_resignation(st->owner->node, id, store_dir_id(st, o));
    }
    if (o->user)
        st->ops->log_failed(o->user);
}

/* Tells a replica that more damage was found in its log. The copy of a move has no replica to tell. */
static void on_log_damaged(void *store, struct log *log)
{
    struct store *st = store;
    const struct stored_partition *s = map_get(&st->partitions, SLICE(log_name(log)));
    const struct open_log *o = s ? s->open : NULL;

    st->dirty = true;
    if (o && o->log == log && o->user)
        st->ops->log_damaged(st->owner, o->user);
}

static void on_no_space(void *arg, const char *dir)
{
    const struct store *st = arg;

    dir_watch_note_full(st->watch, dir);
}

static void on_set_aside(void *arg, const char *dir)
{
    const struct store *st = arg;

    set_aside_files_note_added(st->set_aside, dir);
}

int64_t store_set_aside_room(const struct store *st, const struct open_log *o)
{
    const int64_t room = config_int(st->owner->config, C_log_set_aside_max_bytes) -
                         set_aside_files_committed_bytes(st->set_aside, o->stored->dir);

    if (config_int(st->owner->config, C_log_set_aside_retention_ms) == 0)
        return SET_ASIDE_NOTHING;
    return max(room, 0);
}

const char *store_dir_path(const struct store *st, int dir)
{
    return st->dirs[dir].log_dir->path;
}

struct pool_queue *store_background_queue(const struct store *st, int dir)
{
    return &st->dirs[dir].queues[DIR_BACKGROUND];
}

void store_mark_dir_unlisted(struct store *st, int dir)
{
    st->dirs[dir].log_dir->offline = true;
    atomic_flag_test_and_set(&st->dirs[dir].failure_known);
    st->unlisted = true;
}

bool store_dir_is_offline(const struct store *st, int dir)
{
    return st->dirs[dir].log_dir->offline;
}

bool store_dir_is_clean(const struct store *st, int dir)
{
    /* After a crash, a log is scanned when it is opened. So a log that was never opened still needs its
     * scan. */
    if (!st->dirs[dir].past.clean) {
        map_each (struct stored_partition, s, &st->partitions)
            if (s->dir == dir && !s->fresh && !s->closed)
                return false;
    }
    return !st->dirs[dir].close_failed;
}

int store_dir_in_metadata(const struct store *st, const struct image_partition *ip)
{
    struct uuid id = partition_dir_of(ip, st->owner->node->id);

    if (directory_is_reserved(&id))
        return DIR_NOT_NAMED;
    for (int i = 0; i < st->n_dirs; i++)
        if (uuid_eq(st->dirs[i].id, id))
            return i;
    return DIR_MISSING;
}

/* Returns how suitable the directory is for a new partition: 0 if it is healthy, 1 if it is full or hangs,
 * and 2 if it is cordoned. A cordoned directory is the last resort, because an operator may still have
 * assigned the partition to this broker. */
static int dir_rank(const struct store *st, int dir)
{
    if (config_is_cordoned(st->owner->config, dir))
        return 2;
    return dir_watch_is_unhealthy(st->watch, store_dir_path(st, dir)) ? 1 : 0;
}

static bool is_better_dir(const struct store *st, int dir, int than)
{
    const int difference = dir_rank(st, dir) - dir_rank(st, than);

    if (difference != 0)
        return difference < 0;
    return st->dirs[dir].n_partitions < st->dirs[than].n_partitions;
}

/* Of the online directories with the best rank, chooses the one that has the fewest partitions of this loop.
 * Returns -1 if all directories are offline. Each loop begins its search at another directory, so that the
 * first partitions of all loops don't end up in the same directory. */
static int dir_choose(const struct store *st)
{
    int best = -1;

    for (int i = 0; i < st->n_dirs; i++) {
        int at = (st->owner->index + i) % st->n_dirs;

        if (store_dir_is_offline(st, at))
            continue;
        if (best < 0 || is_better_dir(st, at, best))
            best = at;
    }
    return best;
}

/* ---- the directory of each partition ---- */

struct stored_partition *store_find(const struct store *st, struct slice topic, int32_t index)
{
    char name[PARTITION_NAME_SIZE];

    return map_get(&st->partitions, partition_dir_name(topic, index, name));
}

bool store_is_offline(const struct store *st, const struct stored_partition *s)
{
    const struct open_log *o = stored_log(s);

    if (o)
        return log_is_offline(o->log);
    return store_dir_is_offline(st, s->dir);
}

/* Adds a partition to the store. `name` is the name of its directory, whose first `topic_len` bytes are the
 * topic's name. The name is copied behind the struct. */
static struct stored_partition *stored_add(struct store *st, int dir, struct slice name, size_t topic_len,
                                           int32_t index)
{
    struct stored_partition *s = heap_alloc(st->heap, sizeof(*s) + name.len + 1);

    memcpy(s + 1, name.p, name.len);
    s->name = slice_of(s + 1, name.len);
    s->topic = slice_of(s + 1, topic_len);
    s->index = index;
    s->dir = dir;
    s->start = -1;
    list_init(&s->backlog);
    for (int i = 0; i < SCRUB_QUEUES; i++)
        list_init(&s->to_scrub[i]);
    map_put(&st->partitions, s->name, s);
    st->dirs[dir].n_partitions++;
    return s;
}

/* Adds a partition that has no files yet. */
static struct stored_partition *stored_add_fresh(struct store *st, int dir, struct slice topic, int32_t index)
{
    char name[PARTITION_NAME_SIZE];
    struct stored_partition *s =
        stored_add(st, dir, partition_dir_name(topic, index, name), topic.len, index);

    s->fresh = true;
    return s;
}

void store_forget(struct store *st, struct stored_partition *s)
{
    const struct open_log *o = stored_log(s);

    ASSERT(map_get(&st->partitions, s->name) == s && st->dirs[s->dir].n_partitions > 0);
    /* A report without a name withdraws the report that the replica is offline. */
    if (o && log_has_failed(o->log) && !st->stopping)
        report_offline_replica(st->owner->node, (struct partition_id){o->topic_id, s->index}, SLICE_NULL);
    st->dirty |= !s->fresh;
    stale_rows_add_above(st, s, 0, 0); /* a new partition of this name must not inherit the rows */
    store_leave_backlog(st, s);
    scrubber_forget(st->scrubber, s);
    map_remove(&st->partitions, s->name);
    st->dirs[s->dir].n_partitions--;
    s->open = s->opening = NULL;
}

bool store_add_found(struct store *st, int dir, const char *name, const int64_t rows[ROWS_KINDS])
{
    enum log_dir_kind kind;
    struct slice topic;
    int32_t index;

    if (map_get(&st->partitions, SLICE(name)) || !log_dir_parse(name, &kind, &topic, &index))
        return false;
    struct stored_partition *s = stored_add(st, dir, SLICE(name), topic.len, index);

    s->recovery_point = max(rows[ROWS_RECOVERY], 0);
    s->start = rows[ROWS_START];
    s->hw = max(rows[ROWS_HW], 0);
    if (rows[ROWS_CLEANED] >= 0)
        cleaner_set_cleaned(st->cleaner, s->name, rows[ROWS_CLEANED]);
    return true;
}

/* Returns true if another broker leads the partition, which may be NULL. */
static bool is_led_elsewhere(const struct store *st, const struct image_partition *ip)
{
    return ip && ip->leader >= 0 && ip->leader != st->owner->node->id;
}

/* Clients may request directories for partitions that never come, so their number is limited. */
enum { REQUESTED_DIRS_MAX = 10000 };

/* Stores the log directory `dir` under a partition's name in the map, in place of an earlier one. */
static void named_dirs_put(struct store *st, struct map *dirs, struct slice name, int dir)
{
    struct named_dir *d = heap_alloc(st->heap, sizeof(*d) + name.len);

    heap_free(st->heap, map_remove(dirs, name));
    d->dir = dir;
    memcpy(d->name, name.p, name.len);
    map_put(dirs, slice_of(d->name, name.len), d);
}

static void named_dirs_clear(struct store *st, struct map *dirs)
{
    map_each (struct named_dir, d, dirs)
        heap_free(st->heap, d);
    map_drop(dirs);
}

void store_add_unclaimed(struct store *st, int dir, struct slice name)
{
    named_dirs_put(st, &st->unclaimed, name, dir);
}

/* Returns the directory that was requested for the partition, or -1, and forgets the request. */
static int requested_dir_take(struct store *st, struct slice topic, int32_t index)
{
    char name[PARTITION_NAME_SIZE];
    struct named_dir *r = map_remove(&st->requested_dirs, partition_dir_name(topic, index, name));
    const int dir = r ? r->dir : -1;

    heap_free(st->heap, r);
    return dir;
}

void store_place_in(struct store *st, struct slice topic, int32_t index, int dir)
{
    char name[PARTITION_NAME_SIZE];

    (void)requested_dir_take(st, topic, index);
    if (st->requested_dirs.count == REQUESTED_DIRS_MAX)
        named_dirs_clear(st, &st->requested_dirs);
    named_dirs_put(st, &st->requested_dirs, partition_dir_name(topic, index, name), dir);
}

/* Chooses the log directory for a partition, or returns -1. A healthy directory in which an older topic has
 * left this name is preferred: loading renames that leftover to -stray, so the operator sees it. */
static int dir_choose_for(const struct store *st, struct slice topic, int32_t index)
{
    char name[PARTITION_NAME_SIZE];
    const struct named_dir *old = map_get(&st->unclaimed, partition_dir_name(topic, index, name));

    if (old && !store_dir_is_offline(st, old->dir) && dir_rank(st, old->dir) == 0)
        return old->dir;
    return dir_choose(st);
}

/* Returns true if the file system ignores case, and another topic's name differs only in case, as "Orders"
 * and "orders" do. The controller refuses such a topic, but the topic may be older than this broker. Its
 * replica stays offline here. */
static bool would_share_directory(struct store *st, const struct image_topic *topic, int32_t index)
{
    if (!st->ignores_case)
        return false;
    const struct image_topic *other =
        topic_in_other_case(st->owner->image, topic->name, st->owner->node->id, index);

    if (!other)
        return false;
    if (!st->has_logged_case)
        TRACE(st->io, topics_differ_in_case, STR(topic->name), STR(other->name));
    st->has_logged_case = true;
    return true;
}

/* Implements store_place(). `is_new` is true if the partition has just been created. */
static struct stored_partition *find_or_assign_dir(struct store *st, const struct image_topic *topic,
                                                   int32_t index, bool is_new)
{
    struct stored_partition *s = store_find(st, topic->name, index);
    const struct image_partition *ip = image_partition(topic, index);

    if (s)
        return s;
    if (would_share_directory(st, topic, index))
        return NULL;
    const int requested = requested_dir_take(st, topic->name, index);
    const int named = ip ? store_dir_in_metadata(st, ip) : DIR_NOT_NAMED;

    if (named >= 0)
        return stored_add_fresh(st, named, topic->name, index);
    /* An empty replica must not replace one whose records are out of reach. No directory has records of a new
     * partition, nor of a replica whose directory was requested before it existed. If a log directory is
     * gone, for example after a disk was replaced, its replica can be copied from another leader. Without a
     * leader the replica stays offline, because the missing directory may have the only copy. */
    const bool may_have_records = !is_new && requested < 0;
    const bool may_be_only_copy = named == DIR_MISSING && !is_led_elsewhere(st, ip);
    const bool may_be_out_of_reach = st->unlisted || may_be_only_copy;

    if (may_have_records && may_be_out_of_reach)
        return NULL;
    int dir = requested;

    if (requested < 0 || store_dir_is_offline(st, requested))
        dir = dir_choose_for(st, topic->name, index);
    if (dir < 0)
        return NULL;
    report_directory_chosen(st->owner->node, partition_id_of(topic, index), st->dirs[dir].id);
    return stored_add_fresh(st, dir, topic->name, index);
}

struct stored_partition *store_place(struct store *st, const struct image_topic *topic, int32_t index)
{
    return find_or_assign_dir(st, topic, index, false);
}

void store_place_new(struct store *st, const struct image_topic *topic, int32_t index)
{
    if (st->n_dirs > 1) /* with one directory, there is no choice to report */
        find_or_assign_dir(st, topic, index, true);
}

void store_place_at_kept_log(struct store *st, const struct image_topic *topic, int32_t index, int dir)
{
    const struct image_partition *ip = image_partition(topic, index);
    const bool is_replica = ip && ids_has(partition_replicas(ip), st->owner->node->id);

    if (!is_replica || store_find(st, topic->name, index) || store_dir_in_metadata(st, ip) == dir)
        return;
    stored_add_fresh(st, dir, topic->name, index);
    report_directory_chosen(st->owner->node, partition_id_of(topic, index), st->dirs[dir].id);
}

void store_report_dir(struct store *st, const struct image_topic *topic, const struct image_partition *ip)
{
    if (st->n_dirs == 1 || store_dir_in_metadata(st, ip) != DIR_NOT_NAMED)
        return;
    const struct stored_partition *s = store_find(st, topic->name, partition_index(ip));

    if (s)
        report_directory_chosen(st->owner->node, partition_id_of(topic, s->index), st->dirs[s->dir].id);
}

/* ---- an open log ---- */

struct log *open_log_current(const struct open_log *o)
{
    return o->log;
}

void open_log_set_user(struct open_log *o, struct partition *user)
{
    o->user = user;
}

struct partition *open_log_user(const struct open_log *o)
{
    return o->user;
}

int64_t open_log_checkpointed_hw(const struct open_log *o)
{
    return o->stored->hw;
}

bool store_was_closed_cleanly(const struct store *st, const struct open_log *o)
{
    return st->dirs[o->stored->dir].past.is_complete;
}

bool store_dir_was_written_by_kafka(const struct store *st, const struct open_log *o)
{
    return st->dirs[o->stored->dir].past.written_by_kafka;
}

struct uuid store_dir_id(const struct store *st, const struct open_log *o)
{
    return st->dirs[o->stored->dir].id;
}

void store_appended(struct store *st, struct open_log *o)
{
    st->dirty = true;
    o->appended = true;
    write_back_appended(o);
    flush_schedule(o);
}

void store_truncated(struct store *st, struct open_log *o, struct msg *call)
{
    cleaner_track_log(st->cleaner, o);
    st->dirty = true;
    stale_rows_add_above(st, o->stored, log_start(o->log), log_end(o->log));
    stale_rows_replace(st, o->stored->dir, o->stored, call);
}

void store_offsets_changed(struct store *st)
{
    st->dirty = true;
}

enum err store_delete_records(struct store *st, struct open_log *o, int64_t offset)
{
    enum err err = log_start_set(o->log, offset, st->ops->high_watermark(o->user));

    if (err)
        return err;
    st->dirty = true;
    retention_check(st->retention, o);
    return E_OK;
}

void store_hold_removals(struct store *st, bool is_on)
{
    st->holds_removals = is_on;
    if (is_on)
        return;
    each_value (call, st->await_removals)
        loop_return(call);
    vector_drop(st->heap, &st->await_removals);
    for (int i = 0; i < st->n_dirs; i++)
        retention_continue(st->retention, i);
}

bool store_holds_removals(const struct store *st)
{
    return st->holds_removals;
}

void store_await_removals(struct store *st, struct msg *call)
{
    ASSERT(st->holds_removals);
    *vector_add(st->heap, &st->await_removals) = call;
}

struct log_changes open_log_changes(const struct open_log *o)
{
    return (struct log_changes){.compactions = o->changes.compactions,
                                .rewrites = o->changes.rewrites + log_rewrites(o->log),
                                .amendments = o->changes.amendments + log_amendments(o->log)};
}

void store_check_retention(struct open_log *o)
{
    retention_check(o->store->retention, o);
}

void store_replace_log(struct store *st, struct open_log *o, struct log *copy, int dir)
{
    struct stored_partition *s = o->stored;

    ASSERT(s->open == o && s->dir != dir && log_directory(copy) == st->dirs[dir].log_dir);
    cleaner_forget(st->cleaner, s);
    retention_forget(o);
    o->changes = open_log_changes(o);
    o->log = copy;
    st->dirs[s->dir].n_partitions--;
    st->dirs[dir].n_partitions++;
    s->dir = dir;
    s->recovery_point = INT64_MAX; /* that directory's checkpoint may have a row of an earlier copy */
    s->floods = false;
    st->dirty = true;
    cleaner_track_log(st->cleaner, o);
    st->ops->log_replaced(o->user);
}

/* Returns the recovery point to checkpoint, which is at most the high watermark, and the offset of a pending
 * truncation. Records above those offsets may be truncated and replaced while the file still has this row, so
 * they must be scanned after a power cut. */
static int64_t recovery_point_to_save(const struct store *st, const struct open_log *o)
{
    int64_t recovered = log_recovery_point(o->log);
    const int64_t hw = st->ops->high_watermark(o->user);

    if (o->truncates_to)
        recovered = min(recovered, *o->truncates_to);
    return min(recovered, hw);
}

/* ---- the rows of the checkpoint files ---- */

/* A checkpoint's row has room for one offset, so the first 8 bytes of the id, without the sign, stand for the
 * topic. */
int64_t checkpoint_topic(const struct uuid *topic_id)
{
    uint64_t head = 0;

    for (int i = 0; i < 8; i++)
        head = head << 8 | topic_id->b[i];
    return (int64_t)(head & INT64_MAX);
}

bool store_begin_checkpoint(struct store *st, int dir)
{
    struct store_dir *d = &st->dirs[dir];
    bool changed = d->changed || st->dirty;

    /* st->dirty doesn't say in which directory something has changed, so each directory takes it over. */
    for (int i = 0; i < st->n_dirs; i++)
        st->dirs[i].changed |= st->dirty;
    st->dirty = d->changed = false;
    return changed;
}

/* Returns the id of the partition's topic, or NULL if the partition isn't open and the image has no such
 * topic. */
static const struct uuid *find_topic_id(const struct store *st, const struct stored_partition *s)
{
    if (s->open)
        return &s->open->topic_id;
    const struct image_topic *t = image_topic_by_name(st->owner->image, s->topic);

    return t ? &t->id : NULL;
}

/* Adds the partition's row to each checkpoint file, and remembers in `s` what the files will then have. An
 * open log gives its current offsets, and any other partition keeps those that it had. `saved` is false if
 * the previous checkpoint has failed. */
static void add_partition_rows(struct store *st, struct stored_partition *s, int dir, bool saved,
                               struct dir_rows *rows)
{
    if (s->fresh || s->dir != dir)
        return;
    const struct open_log *o = s->open;
    const struct uuid *topic_id = find_topic_id(st, s);
    int64_t recovery = s->recovery_point;
    int64_t hw = s->hw;

    if (o) {
        s->start = log_start(o->log);
        s->tip = *log_manifest_tip(o->log);
        recovery = recovery_point_to_save(st, o);
        hw = st->ops->high_watermark(o->user);
        /* The next checkpoint syncs what this one has left out. */
        if (!saved || log_needs_sync(o->log, LOG_SYNC_ALL))
            st->dirs[dir].changed = true;
    }
    if (s->start >= 0)
        checkpoint_set(&rows->files[ROWS_START], s->topic, s->index, s->start);
    if (topic_id) {
        checkpoint_set(&rows->files[ROWS_TOPICS], s->topic, s->index, checkpoint_topic(topic_id));
        manifest_checkpoint_add(&rows->tips, *topic_id, s->index, &s->tip);
    }
    /* After a failed checkpoint, the file may still have an older, higher recovery point. stale_rows.h must
     * know of that one. */
    if (saved || recovery > s->recovery_point)
        s->recovery_point = recovery;
    checkpoint_set(&rows->files[ROWS_RECOVERY], s->topic, s->index, recovery);
    checkpoint_set(&rows->files[ROWS_HW], s->topic, s->index, hw);
}

bool store_add_rows(struct store *st, int dir, bool saved, struct dir_rows *rows, uint32_t *at, int max)
{
    if (*at == 0)
        stale_rows_begin_checkpoint(&st->dirs[dir].stale_rows);
    for (int i = 0; i < max; i++) {
        struct stored_partition *s = map_next(&st->partitions, at);

        if (!s) {
            cleaner_add_rows(st->cleaner, dir, &rows->files[ROWS_CLEANED]);
            return false;
        }
        add_partition_rows(st, s, dir, saved, rows);
    }
    return true;
}

/* ---- walking and describing ---- */

struct open_log *store_next_open(const struct store *st, uint32_t *at)
{
    const struct stored_partition *s;

    while ((s = map_next(&st->partitions, at)))
        if (s->open && !log_is_lent(s->open->log) && !log_has_failed(s->open->log))
            return s->open;
    return NULL;
}

bool store_next(const struct store *st, uint32_t *at, struct stored_summary *out)
{
    const struct stored_partition *s = map_next(&st->partitions, at);

    if (s)
        *out = (struct stored_summary){.topic = s->topic,
                                       .index = s->index,
                                       .user = s->open ? s->open->user : NULL,
                                       .start = s->start,
                                       .hw = s->hw,
                                       .is_offline = store_is_offline(st, s),
                                       .open = s->open};
    return s != NULL;
}

bool store_load_for_locate(struct store *st, const struct image_topic *topic, int32_t index)
{
    return store_load_files_later(st, store_find(st, topic->name, index));
}

bool store_locate(struct store *st, const struct image_topic *topic, int32_t index,
                  struct replica_location *out)
{
    const struct stored_partition *s = store_place(st, topic, index);

    if (!s || store_is_offline(st, s))
        return false;
    if (!s->fresh && !s->open) /* the size of its files is unknown */
        return false;
    *out = (struct replica_location){.dir = s->dir, .future_dir = -1};
    if (s->open) {
        out->size = log_size(s->open->log);
        directory_move_describe(s->open, out);
    }
    return true;
}

const struct log_env *store_env(const struct store *st)
{
    return st->env;
}

/* ---- beginning and end ---- */

int store_files_max(const struct store *st)
{
    const int files = io_files_max(st->io) / FILES_SHARE / st->owner->node->serving->n;

    return max(files, FILES_PER_LOOP_MIN);
}

/* Creates the environment that this loop's logs share. Each loop gets an equal part of the node's limits. */
static struct log_env *env_new(struct store *st)
{
    int64_t loops = st->owner->node->serving->n;
    int64_t pages = io_memory_max(st->io) / MEMORY_PER_INDEX_PAGE / loops;

    pages = max(pages, INDEX_PAGES_PER_LOOP_MIN);
    return log_env_new(
        &(struct log_env_config){.io = st->io,
                                 .codecs = st->codecs,
                                 .files_max = store_files_max(st),
                                 .index_pages_max = (int)pages,
                                 .producer_expiration_ms = INT32_MAX, /* until store_configure_defaults() */
                                 .producers_bytes_max = io_memory_max(st->io) / PRODUCERS_SHARE / loops,
                                 .segments_max = io_memory_max(st->io) / MEMORY_PER_SEGMENT / loops,
                                 .never_wait = true,
                                 .keep_free = LOG_KEEP_FREE_BYTES,
                                 .reserve_releases = &st->owner->node->reserve_releases,
                                 .failed = on_dir_failed,
                                 .log_failed = on_log_failed,
                                 .no_space = on_no_space,
                                 .set_aside = on_set_aside,
                                 .needs_reindex = store_reindex,
                                 .damaged = on_log_damaged,
                                 .arg = st});
}

struct store *store_new(struct log_storage *storage, struct serving_loop *owner, const struct log_dirs *dirs,
                        struct pool_queue *queues)
{
    struct store *st = heap_alloc(owner->node->heap, sizeof(*st));
    uint64_t seed;

    *st =
        (struct store){.storage = storage, .owner = owner, .io = owner->node->io, .heap = owner->node->heap};
    st->ignores_case = dirs->ignores_case;
    io_random(st->io, &seed, sizeof(seed));
    map_init(&st->partitions, st->heap, seed);
    map_init(&st->unclaimed, st->heap, seed);
    map_init(&st->requested_dirs, st->heap, seed);
    map_init(&st->removals, st->heap, seed);
    st->codecs = codec_cache_new(st->heap);
    st->env = env_new(st);
    st->maintenance = maintenance_new(st);
    st->cleaner = cleaner_new(st);
    st->n_dirs = dirs->n;
    st->retention = retention_new(st);
    st->scrubber = scrubber_new(st);
    st->moves = directory_moves_new(st);
    st->found_copies = found_copies_new(st);
    st->flusher = flusher_new(st);
    st->dirs = heap_array(st->heap, *st->dirs, dirs->n);
    for (int i = 0; i < dirs->n; i++) {
        const struct locked_dir *dir = &dirs->dirs[i];

        st->dirs[i] = (struct store_dir){.store = st,
                                         .log_dir = log_env_dir(st->env, dir->path),
                                         .past = dir->past,
                                         .queues = &queues[i * DIR_WORK_KINDS],
                                         .id = dir->meta.directory_id,
                                         .failure_known = ATOMIC_FLAG_INIT};
        store_dir_init_origins(&st->dirs[i]);
        checkpoint_init(&st->dirs[i].stale_rows.replaced_by, st->heap, 0);
        list_init(&st->dirs[i].backlog);
        list_init(&st->dirs[i].unloading);
        if (dir->offline)
            store_mark_dir_unlisted(st, i);
    }
    return st;
}

void store_set_ops(struct store *st, const struct store_ops *ops)
{
    st->ops = ops;
}

void store_drop(struct store *st)
{
    map_each (struct stored_partition, s, &st->partitions) {
        ASSERT(!s->open && !s->opening);
        heap_free(st->heap, s);
    }
    map_drop(&st->partitions);
    named_dirs_clear(st, &st->unclaimed);
    map_drop(&st->removals);
    named_dirs_clear(st, &st->requested_dirs);
    flusher_drop(st->flusher);
    write_back_drop(st->write_back);
    maintenance_drop(st->maintenance);
    cleaner_drop(st->cleaner);
    retention_drop(st->retention);
    scrubber_drop(st->scrubber);
    directory_moves_drop(st->moves);
    found_copies_drop(st->found_copies);
    log_env_drop(st->env);
    codec_cache_drop(st->codecs);
    for (int i = 0; i < st->n_dirs; i++)
        checkpoint_drop(&st->dirs[i].stale_rows.replaced_by);
    heap_free(st->heap, st->dirs);
    heap_free(st->heap, st);
}
