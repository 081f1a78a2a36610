#include "base/whole_file.h"
#include "broker/data/storage/store_internal.h"

/* An unfinished copy that was there when the broker started. */
struct found_copy {
    struct list link;
    struct found_copies *all;
    struct move_request request;
    struct pool_job job;
    int dir;
    char name[];
};

struct found_copies {
    struct store *store;
    struct list copies;
    int n_resuming;
    struct msg *stopped;
};

/* Returns NULL unless the partition is open in a directory that works. */
static struct open_log *usable_log(const struct store *st, const struct stored_partition *s)
{
    return s && !store_is_offline(st, s) ? s->open : NULL;
}

/* ---- AlterReplicaLogDirs ---- */

/* Checks a request. Its partition is in `topic`, which may be NULL. */
static enum err check_request(struct store *st, const struct move_request *r, const struct image_topic *topic)
{
    const struct image_partition *ip = topic ? image_partition(topic, r->id.index) : NULL;
    const struct stored_partition *s;
    bool is_replica;

    if (store_dir_is_offline(st, r->dir))
        return E_KAFKA_STORAGE_ERROR;
    is_replica = ip && ids_has(partition_replicas(ip), st->owner->node->id);
    s = is_replica ? store_place(st, topic, r->id.index) : NULL;
    /* A move out of a cordoned directory can be cancelled: the replica stays there. */
    if (config_is_cordoned(st->owner->config, r->dir) && !(s && s->dir == r->dir && s->open && s->open->move))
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

void found_copies_add(struct found_copies *all, int dir, const char *name)
{
    struct found_copy *f = heap_alloc(all->store->heap, sizeof(*f) + strlen(name) + 1);

    f->all = all;
    f->dir = dir;
    memcpy(f->name, name, strlen(name) + 1);
    list_add(&all->copies, &f->link);
}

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
        char *from, *to;
        enum err err;

        if (!is_copy_of(f, dir, name))
            continue;
        from = path_join(st->heap, store_dir_path(st, dir), name);
        to = path_join(st->heap, store_dir_path(st, dir), f->name);
        err = path_move(st->io, from, to); /* replaces only an empty directory: the placeholder */
        heap_free(st->heap, from);
        heap_free(st->heap, to);
        if (!err) {
            COVER(start_finds_a_renamed_copy_beside_its_replica);
            return true;
        }
    }
    return false;
}

static void found_copy_free(struct msg *call)
{
    struct found_copy *f = container_of(call, struct found_copy, job.call);
    struct found_copies *all = f->all;

    heap_free(all->store->heap, f);
    if (--all->n_resuming == 0 && all->stopped)
        loop_return(all->stopped);
}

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

static void discard_found_copy(struct msg *call)
{
    struct found_copy *f = container_of(call, struct found_copy, job.call);
    struct store *st = f->all->store;

    pool_call(st->owner->loop, &st->dirs[f->dir].queues[DIR_BACKGROUND], &f->job, remove_found_copy,
              found_copy_free);
}

/* True if the metadata gives this broker the replica of which `f` is a copy. */
static bool is_replica_assigned(const struct store *st, const struct found_copy *f)
{
    enum log_dir_kind kind;
    struct slice name;
    int32_t index;
    const struct image_topic *topic =
        log_dir_parse(f->name, &kind, &name, &index) ? image_topic_by_name(st->owner->image, name) : NULL;
    const struct image_partition *ip = topic ? image_partition(topic, index) : NULL;

    return ip && ids_has(partition_replicas(ip), st->owner->node->id);
}

/* After a clean stop, a copy continues. After a crash, the move starts over with a new copy, and only then is
 * the old one removed. But a copy stays while its replica is missing, offline or damaged, because it may have
 * records that the replica's disk has lost. A replica is missing if its log directory was already unreadable
 * at the start, for example. */
static void resume_found_move(struct msg *call)
{
    struct found_copy *f = container_of(call, struct found_copy, job.call);
    struct store *st = f->all->store;
    const struct stored_partition *s = map_get(&st->partitions, replica_name_of_copy(f));
    struct open_log *o = s && s->dir != f->dir ? usable_log(st, s) : NULL;
    const bool is_needed =
        s ? s->dir != f->dir && (!o || (!o->move && log_damage(o->log)->n > 0)) : is_replica_assigned(st, f);
    const bool is_kept = st->dirs[f->dir].past.clean || is_needed;

    if (f->all->stopped) {
        st->dirs[f->dir].close_failed |= !is_kept;
        found_copy_free(call);
    } else if (o && !o->move) {
        f->request = (struct move_request){.dir = f->dir, .store = st, .copy_name = is_kept ? f->name : NULL};
        f->request.call = call_begin(st->owner->loop, call, is_kept ? found_copy_free : discard_found_copy);
        directory_move_start(&f->request, o);
    } else if (is_kept && !(s && s->dir == f->dir)) {
        TRACE(st->io, copy_not_resumed, store_dir_path(st, f->dir), f->name, err_text(E_KAFKA_STORAGE_ERROR));
        found_copy_free(call);
    } else {
        discard_found_copy(call);
    }
}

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
        if (topic && image_partition(topic, s->index))
            store_prepare(st, topic, s->index, FOR_READING, call);
        else
            loop_return(call);
    }
}

struct found_copies *found_copies_new(struct store *st)
{
    struct found_copies *all = heap_alloc(st->heap, sizeof(*all));

    all->store = st;
    list_init(&all->copies);
    return all;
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
