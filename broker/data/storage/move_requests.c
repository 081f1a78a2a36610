#include "base/whole_file.h"
#include "broker/data/storage/store_internal.h"
#include "metadata/kinds/deleted_topics.h"

/* An unfinished copy that was there when the broker started. */
struct found_copy {
    struct list link;
    struct found_copies *all;
    struct move_request request;
    struct pool_job job;
    struct uuid topic_id; /* the copy's topic when the broker started; zero if there was none */
    int dir;              /* the log directory that has the copy, as an index in log.dirs */
    char name[];          /* the name of the copy's directory, such as "orders-7.<hex>-future" */
};

struct found_copies {
    struct store *store;
    struct list copies; /* until found_copies_resume() */
    int n_resuming;     /* how many copies are still being resumed or removed */
    struct msg *stopped;
};

static void resume_found_move(struct msg *call);
static void discard_found_copy(struct msg *call);
static void remove_found_copy(struct pool_job *job);
static void found_copy_free(struct msg *call);

/* Returns the partition's log if that log is open and not offline, and otherwise NULL. `s` may be NULL. */
static struct open_log *usable_log(const struct store *st, const struct stored_partition *s)
{
    return s && !store_is_offline(st, s) ? s->open : NULL;
}

/* ---- AlterReplicaLogDirs ---- */

/* Returns the error with which the request is refused, or E_OK. `topic` is NULL if the request's topic
 * doesn't exist. A replica of this broker that has no log directory yet gets one here. */
static enum err check_request(struct store *st, const struct move_request *r, const struct image_topic *topic)
{
    const struct image_partition *ip = topic ? image_partition(topic, r->id.index) : NULL;
    const bool is_replica = ip && ids_has(partition_replicas(ip), st->owner->node->id);
    const struct stored_partition *s = NULL;

    if (store_dir_is_offline(st, r->dir))
        return E_KAFKA_STORAGE_ERROR;
    if (is_replica)
        s = store_place(st, topic, r->id.index);
    /* A move out of a cordoned directory can be canceled, although the replica then stays there. */
    const bool is_moving = s && s->open && s->open->move;
    const bool cancels_move = is_moving && s->dir == r->dir;

    if (config_is_cordoned(st->owner->config, r->dir) && !cancels_move)
        return E_INVALID_REPLICA_ASSIGNMENT;
    if (!ip)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    return is_replica ? E_OK : E_REPLICA_NOT_AVAILABLE;
}

void directory_move_request(struct store *st, struct move_request *r, struct msg *call)
{
    const struct image_topic *topic = image_topic_by_id(st->owner->image, r->id.topic_id);
    enum err err = check_request(st, r, topic);

    r->store = st;
    r->call = call;
    r->err = err;
    if (err == E_REPLICA_NOT_AVAILABLE || err == E_UNKNOWN_TOPIC_OR_PARTITION)
        store_place_in(st, r->topic, r->id.index, r->dir);
    if (err) {
        loop_return(call);
        return;
    }
    directory_move_start(r, usable_log(st, store_find(st, topic->name, r->id.index)));
}

/* ---- copies that the last process left ---- */

struct found_copies *found_copies_new(struct store *st)
{
    struct found_copies *all = heap_alloc(st->heap, sizeof(*all));

    all->store = st;
    list_init(&all->copies);
    return all;
}

void found_copies_add(struct found_copies *all, int dir, const char *name)
{
    struct found_copy *f = heap_alloc(all->store->heap, sizeof(*f) + strlen(name) + 1);

    f->all = all;
    f->dir = dir;
    memcpy(f->name, name, strlen(name) + 1);
    list_add(&all->copies, &f->link);
}

/* Returns "orders-7" for the copy "orders-7.<hex>-future". */
static struct slice replica_name_of_copy(const struct found_copy *f)
{
    return slice_of(f->name, (size_t)(strrchr(f->name, '.') - f->name));
}

static bool is_copy_of(const struct found_copy *f, int dir, const char *replica_name)
{
    return f->dir == dir && slice_eq(replica_name_of_copy(f), SLICE(replica_name));
}

bool found_copies_have(const struct found_copies *all, int dir, const char *replica_name)
{
    list_each (it, &all->copies)
        if (is_copy_of(container_of(it, struct found_copy, link), dir, replica_name))
            return true;
    return false;
}

bool found_copies_take_back(struct found_copies *all, int dir, const char *name)
{
    struct store *st = all->store;

    list_each (it, &all->copies) {
        const struct found_copy *f = container_of(it, struct found_copy, link);

        if (!is_copy_of(f, dir, name))
            continue;
        char *from = path_join(st->heap, store_dir_path(st, dir), name);
        char *to = path_join(st->heap, store_dir_path(st, dir), f->name);
        /* A rename replaces only an empty directory, so it succeeds only if `f` is the move's placeholder. */
        const enum err err = path_move(st->io, from, to);

        heap_free(st->heap, from);
        heap_free(st->heap, to);
        if (!err) {
            COVER(start_finds_a_renamed_copy_beside_its_replica);
            return true;
        }
    }
    return false;
}

/* ---- resuming or removing those copies ---- */

void found_copies_resume(struct found_copies *all)
{
    struct store *st = all->store;

    list_each_safe (it, &all->copies) {
        struct found_copy *f = container_of(it, struct found_copy, link);
        const struct stored_partition *s = map_get(&st->partitions, replica_name_of_copy(f));
        const struct image_topic *topic = s ? image_topic_by_name(st->owner->image, s->topic) : NULL;
        struct msg *call = call_begin(st->owner->loop, &f->job.call, resume_found_move);

        list_remove(it);
        all->n_resuming++;
        if (topic && image_partition(topic, s->index)) {
            f->topic_id = topic->id;
            store_prepare(st, topic, s->index, FOR_READING, call);
        } else {
            loop_return(call);
        }
    }
}

/* Returns true if the metadata gives this broker the replica of which `f` is a copy. */
static bool is_replica_assigned(const struct store *st, const struct found_copy *f)
{
    enum log_dir_kind kind;
    struct slice name;
    int32_t index;

    if (!log_dir_parse(f->name, &kind, &name, &index))
        return false;
    const struct image_topic *topic = image_topic_by_name(st->owner->image, name);
    const struct image_partition *ip = topic ? image_partition(topic, index) : NULL;

    return ip && ids_has(partition_replicas(ip), st->owner->node->id);
}

/* Returns true if the copy may have records that are missing from the replica's disk, because the replica `s`
 * is missing (NULL), offline or damaged. A replica is missing if its log directory was already unreadable at
 * the start, for example. */
static bool may_have_missing_records(const struct store *st, const struct found_copy *f,
                                     const struct stored_partition *s)
{
    if (!s)
        return is_replica_assigned(st, f);
    if (s->dir == f->dir) /* the move has ended, and `f` is only left over */
        return false;
    const struct open_log *o = usable_log(st, s);

    if (!o)
        return true;
    return !o->move && log_damage(o->log)->n > 0;
}

/* Decides what becomes of a found copy, once its replica is loaded. After a clean stop, the move continues
 * with that copy. After a crash, the move starts over with a new copy, and only then is the old copy removed.
 * But a copy that may have records which the replica lacks is never removed. */
static void resume_found_move(struct msg *call)
{
    struct found_copy *f = container_of(call, struct found_copy, job.call);
    struct store *st = f->all->store;
    const struct stored_partition *s = map_get(&st->partitions, replica_name_of_copy(f));
    const bool has_arrived = s && s->dir == f->dir;
    struct open_log *o = has_arrived ? NULL : usable_log(st, s);
    const bool is_kept = st->dirs[f->dir].past.clean || may_have_missing_records(st, f, s);
    /* The topic may have been deleted while its replica was loading. `s` is then NULL, or a new topic's replica. */
    const bool is_deleted = !uuid_is_zero(f->topic_id) && image_deleted_topic(st->owner->image, f->topic_id);

    if (f->all->stopped) {
        /* Without the clean marker, the next start doesn't take a copy from before a crash for intact. */
        st->dirs[f->dir].close_failed |= !is_kept;
        found_copy_free(call);
    } else if (is_deleted) {
        discard_found_copy(call);
    } else if (o && !o->move) {
        f->request = (struct move_request){.dir = f->dir, .store = st, .copy_name = is_kept ? f->name : NULL};
        f->request.call = call_begin(st->owner->loop, call, is_kept ? found_copy_free : discard_found_copy);
        directory_move_start(&f->request, o);
    } else if (is_kept && !has_arrived) {
        TRACE(st->io, copy_not_resumed, store_dir_path(st, f->dir), f->name, err_text(E_KAFKA_STORAGE_ERROR));
        found_copy_free(call);
    } else {
        discard_found_copy(call);
    }
}

static void discard_found_copy(struct msg *call)
{
    struct found_copy *f = container_of(call, struct found_copy, job.call);
    struct store *st = f->all->store;

    pool_call(st->owner->loop, &st->dirs[f->dir].queues[DIR_BACKGROUND], &f->job, remove_found_copy,
              found_copy_free);
}

/* Removes the copy's directory with its files, in the pool. */
static void remove_found_copy(struct pool_job *job)
{
    const struct found_copy *f = container_of(job, struct found_copy, job);
    const struct store *st = f->all->store;
    const char *dir = store_dir_path(st, f->dir);
    char *path = path_join(st->heap, dir, f->name);
    enum err err = path_remove(st->io, path);

    if (!err)
        err = dir_sync(st->io, dir);
    if (err)
        TRACE(st->io, leftover_not_removed, dir, f->name, err_text(err));
    heap_free(st->heap, path);
}

static void found_copy_free(struct msg *call)
{
    struct found_copy *f = container_of(call, struct found_copy, job.call);
    struct found_copies *all = f->all;

    heap_free(all->store->heap, f);
    if (--all->n_resuming == 0 && all->stopped)
        loop_return(all->stopped);
}

void found_copies_stop(struct found_copies *all, struct msg *call)
{
    all->stopped = call;
    if (all->n_resuming == 0)
        loop_return(call);
}

void found_copies_drop(struct found_copies *all)
{
    list_each_safe (it, &all->copies)
        heap_free(all->store->heap, container_of(it, struct found_copy, link));
    heap_free(all->store->heap, all);
}
