#include "broker/replica/partitions_internal.h"

static void key_of(uint8_t key[PARTITION_KEY], const struct uuid *topic_id, int32_t index)
{
    memcpy(key, topic_id->b, 16);
    for (int i = 0; i < 4; i++)
        key[16 + i] = (uint8_t)((uint32_t)index >> (24 - 8 * i));
}

/* All loops must compute the same key for a partition, so it depends only on the topic's name and the index. */
uint32_t disk_key(struct slice topic, int32_t partition)
{
    uint32_t h = 2166136261u; /* FNV-1a. Neighbouring partitions go to neighbouring loops */

    for (size_t i = 0; i < topic.len; i++)
        h = (h ^ topic.p[i]) * 16777619u;
    return (h >> 8) + (uint32_t)partition;
}

struct disk_loop *disk_of(const struct node *node, uint32_t key)
{
    return node->disks->v[key % (uint32_t)node->disks->n];
}

enum err partition_led(const struct image_partition *ip, int32_t node_id)
{
    if (ip->leader == node_id || (ip->leader < 0 && ids_has(partition_replicas(ip), node_id)))
        return E_OK;
    return E_NOT_LEADER_OR_FOLLOWER;
}

bool partition_invariant(const struct partition *p)
{
    return p->rep.hw <= log_end(p->log) && (p->rep.role != ROLE_LEADER || log_start(p->log) <= p->rep.hw) &&
           (!log_settings(p->log)->durable || p->rep.hw <= log_synced(p->log));
}

/* ---- settings ---- */

/* A topic without settings of its own costs nothing: its log borrows the loop's defaults. */
void partition_configure(struct partitions *ps, struct partition *p, struct slice topic,
                         const struct log_config **out)
{
    if (topic_has_settings(ps->disk->image, topic)) {
        if (!p->own_config)
            p->own_config = heap_alloc(ps->heap, sizeof(*p->own_config));
        topic_log_config(ps->disk->config, ps->disk->image, topic, p->own_config);
        *out = p->own_config;
    } else {
        *out = &ps->defaults;
    }
    p->compacted = (*out)->cleanup_compact;
    p->throttled_leader = topic_throttles(ps->disk->image, topic, "leader.replication.throttled.replicas",
                                          p->index, ps->disk->node->id);
    p->throttled_follower = topic_throttles(ps->disk->image, topic, "follower.replication.throttled.replicas",
                                            p->index, ps->disk->node->id);
}

/* ---- loading ---- */

bool partitions_cordoned(const struct partitions *ps, int dir)
{
    return config_is_cordoned(ps->disk->config, dir);
}

/* Chooses the working directory that has the fewest partitions of this loop. Each loop begins its search at another
 * directory, so that the first partitions of all loops don't end up in the same one. Cordoned directories are used only if
 * all are cordoned: an operator may still have assigned the partition to this broker. */
static int dir_choose(const struct partitions *ps)
{
    int best = -1;
    bool uncordoned = false;

    for (int i = 0; i < ps->n_dirs; i++)
        uncordoned |= !ps->dirs[i]->offline && !partitions_cordoned(ps, i);
    for (int i = 0; i < ps->n_dirs; i++) {
        int at = (ps->disk->index + i) % ps->n_dirs;
        if (!ps->dirs[at]->offline && !(uncordoned && partitions_cordoned(ps, at)) &&
            (best < 0 || ps->dir_counts[at] < ps->dir_counts[best]))
            best = at;
    }
    return best;
}

int partition_dir(const struct partitions *ps, const struct image_partition *ip)
{
    struct uuid dir = partition_dir_of(ip, ps->disk->node->id);

    if (directory_reserved(&dir))
        return DIR_NOT_NAMED;
    for (int i = 0; i < ps->n_dirs; i++)
        if (uuid_eq(ps->dir_ids[i], dir))
            return i;
    return DIR_MISSING;
}

/* For a replica whose log directory is gone, for example after a disk was replaced. If
 * another broker leads the partition, the replica can be copied from there. Without a
 * leader it stays offline, because the missing directory may have the only copy. */
static bool is_led_elsewhere(const struct partitions *ps, const struct image_partition *ip)
{
    return ip && ip->leader >= 0 && ip->leader != ps->disk->node->id;
}

static struct stored_partition *place_new(struct partitions *ps, const struct image_topic *topic,
                                          int32_t index, bool fresh, struct slice name)
{
    const struct image_partition *ip = image_partition(topic, index);
    int dir = ip ? partition_dir(ps, ip) : DIR_NOT_NAMED;
    bool told = dir >= 0;
    struct stored_partition *r;

    if (dir < 0 && (fresh || (!ps->unlisted && (dir == DIR_NOT_NAMED || is_led_elsewhere(ps, ip)))))
        dir = dir_choose(ps);
    if (dir < 0 || !partitions_found(ps, dir, name, 0, -1, 0))
        return NULL;
    r = map_get(&ps->stored, name);
    r->fresh = true;
    if (!told)
        report_directory_chosen(ps->disk->node->directory_reports, &topic->id, index, &ps->dir_ids[dir]);
    return r;
}

struct stored_partition *partition_place(struct partitions *ps, const struct image_topic *topic,
                                         int32_t index, bool fresh)
{
    struct stored_partition *r;
    struct bytes name;

    bytes_init(&name, ps->heap);
    bytes_printf(&name, "%.*s-%d", (int)topic->name.len, (const char *)topic->name.p, index);
    r = map_get(&ps->stored, bytes_slice(&name));
    if (!r)
        r = place_new(ps, topic, index, fresh, bytes_slice(&name));
    bytes_drop(&name);
    return r;
}

void partition_place_in(struct partitions *ps, const struct image_topic *topic, int32_t index, int dir)
{
    struct stored_partition *r;
    struct bytes name;

    bytes_init(&name, ps->heap);
    bytes_printf(&name, "%.*s-%d", (int)topic->name.len, (const char *)topic->name.p, index);
    r = map_get(&ps->stored, bytes_slice(&name));
    if (r && r->fresh) {
        stored_forget(ps, r);
        r = NULL;
    }
    if (!r && partitions_found(ps, dir, bytes_slice(&name), 0, -1, 0)) {
        r = map_get(&ps->stored, bytes_slice(&name));
        r->fresh = true;
    }
    bytes_drop(&name);
}

/* The directory belongs to another topic of the same name. It is renamed and left to the operator. This partition begins empty. */
static enum err stray_set_aside(struct partitions *ps, struct stored_partition *r)
{
    const char *dir = ps->dirs[r->dir]->path;
    enum err err = log_dir_stray(ps->io, dir, (const char *)r->name.p);

    TRACE(ps->io, partition_stray, dir, (const char *)r->name.p, err_text(err));
    r->recovery_point = 0;
    r->start = -1;
    return err;
}

static enum err partition_open(struct partitions *ps, struct partition *p, struct stored_partition *r,
                               bool new_copy, const struct log_config *config)
{
    struct log_start from = {.recovery_point = new_copy ? 0 : r->recovery_point,
                             .new_copy = new_copy,
                             .start = r->start,
                             .hw = r->hw,
                             .past = ps->past[r->dir]};
    enum err err =
        log_open(ps->env, ps->dirs[r->dir], (const char *)r->name.p, &p->topic_id, config, &from, &p->log);

    if (!err && new_copy) /* it isn't known what the checkpoint file has */
        r->recovery_point = INT64_MAX;
    return err;
}

/* A scan may find acknowledged records that are only in the page cache. With log.durable the high watermark can't pass them
 * before they are on disk. If they can't be synced, the partition isn't served, because consumers would miss these records. */
static enum err recovered_sync(struct partition *p)
{
    enum err err;

    if (!log_settings(p->log)->durable || log_synced(p->log) == log_end(p->log))
        return E_OK;
    err = log_sync(&p->log, 1, LOG_SYNC_DATA);
    if (err)
        log_abandon(p->log);
    return err;
}

static enum err partition_load(struct partitions *ps, struct partition *p, const struct image_topic *topic)
{
    struct stored_partition *r = partition_place(ps, topic, p->index, false);
    const struct image_partition *ip = image_partition(topic, p->index);
    const struct log_config *config;
    bool new_copy;
    enum err err;

    if (!r)
        return E_KAFKA_STORAGE_ERROR;
    /* A replica may have been here before, unless its partition is new. */
    new_copy = r->fresh && ps->stale_rows > 0 && ip && ip->partition_epoch > 0;
    partition_configure(ps, p, topic->name, &config);
    err = partition_open(ps, p, r, new_copy, config);
    if (err == E_MALFORMED) {
        err = stray_set_aside(ps, r);
        if (!err)
            err = partition_open(ps, p, r, true, config);
    }
    return err ? err : recovered_sync(p);
}

void partition_free(struct partitions *ps, struct partition *p)
{
    ASSERT(list_empty(&p->watchers) && list_empty(&p->waits) && list_empty(&p->start_waits) &&
           list_empty(&p->verifications) && !p->move);
    fetchers_forget(p);
    replication_drop(&p->rep, ps->heap);
    list_remove(&p->unsynced);
    list_remove(&p->changed);
    list_remove(&p->risen);
    list_remove(&p->to_flush);
    list_remove(&p->to_retain);
    heap_free(ps->heap, p->own_config);
    heap_free(ps->heap, p);
}

struct stored_partition *stored_of(const struct partitions *ps, const struct partition *p)
{
    struct stored_partition *r = map_get(&ps->stored, SLICE(log_name(p->log)));
    ASSERT(r);
    return r;
}

enum err partition_make(struct partitions *ps, const struct image_topic *topic, int32_t index,
                        struct partition **out)
{
    struct partition *p = heap_alloc(ps->heap, sizeof(*p));
    enum err err;

    p->topic_id = topic->id;
    p->index = index;
    key_of(p->key, &topic->id, index);
    list_init(&p->watchers);
    list_init(&p->waits);
    list_init(&p->start_waits);
    list_init(&p->verifications);
    list_init(&p->following.link);
    list_init(&p->unsynced);
    list_init(&p->changed);
    list_init(&p->risen);
    list_init(&p->to_flush);
    list_init(&p->to_retain);
    err = partition_load(ps, p, topic);
    if (err) {
        TRACE(ps->io, partition_not_loaded, (int)topic->name.len, (const char *)topic->name.p, index,
              err_text(err));
        partition_free(ps, p);
        return err_wire(err) == -1 ? E_KAFKA_STORAGE_ERROR : err;
    }
    replication_init(&p->rep, ps->disk->node->id,
                     log_settings(p->log)->durable ? log_synced(p->log) : log_end(p->log),
                     stored_of(ps, p)->hw, (int32_t)config_int(ps->disk->config, C_replica_lag_time_max_ms));
    if (p->rep.hw < log_start(p->log))
        p->rep.hw = log_start(p->log);
    p->warm_from = log_end(p->log);
    map_put(&ps->loaded, slice_of(p->key, PARTITION_KEY), p);
    stored_of(ps, p)->loaded = p;
    stored_of(ps, p)->fresh = false;
    cleaner_met(ps, p);
    ps->moved = true;
    partition_adopt(ps, p);
    *out = p;
    return E_OK;
}

/* The error for a partition that this node doesn't lead. E_KAFKA_STORAGE_ERROR: its directory here has failed. */
static enum err not_led(struct partitions *ps, const struct image_topic *topic,
                        const struct image_partition *ip)
{
    const struct stored_partition *r;

    if (partition_led(ip, ps->disk->node->id))
        return E_NOT_LEADER_OR_FOLLOWER;
    r = partition_place(ps, topic, partition_index(ip), false);
    return !r || ps->dirs[r->dir]->offline ? E_KAFKA_STORAGE_ERROR : E_NOT_LEADER_OR_FOLLOWER;
}

enum err partition_find(struct partitions *ps, const struct uuid *topic_id, int32_t index,
                        struct partition **out)
{
    uint8_t key[PARTITION_KEY];
    const struct image_topic *topic;
    const struct image_partition *ip;

    key_of(key, topic_id, index);
    *out = map_get(&ps->loaded, slice_of(key, PARTITION_KEY));
    if (*out && log_directory((*out)->log)->offline)
        return E_KAFKA_STORAGE_ERROR;
    if (*out)
        return (*out)->rep.role == ROLE_LEADER ? E_OK : E_NOT_LEADER_OR_FOLLOWER;
    topic = image_topic_by_id(ps->disk->image, *topic_id);
    ip = topic ? image_partition(topic, index) : NULL;
    if (!ip)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (ip->leader != ps->disk->node->id)
        return not_led(ps, topic, ip);
    return partition_make(ps, topic, index, out);
}

enum err partition_find_replica(struct partitions *ps, const struct uuid *topic_id, int32_t index,
                                struct partition **out)
{
    struct partition *p = partition_loaded(ps, topic_id, index);

    if (!p || p->rep.role != ROLE_FOLLOWER || log_directory(p->log)->offline)
        return partition_find(ps, topic_id, index, out);
    *out = p;
    return E_OK;
}

enum err partition_epoch_check(const struct partition *p, int32_t current_leader_epoch)
{
    if (current_leader_epoch == -1 || current_leader_epoch == p->rep.leader_epoch)
        return E_OK;
    return current_leader_epoch < p->rep.leader_epoch ? E_FENCED_LEADER_EPOCH : E_UNKNOWN_LEADER_EPOCH;
}

struct epoch_end partition_epoch_end(const struct partition *p, int32_t epoch)
{
    int32_t written = epochs_latest(log_epochs(p->log));

    if (epoch < -1) /* Kafka returns such an epoch unchanged */
        return (struct epoch_end){.epoch = epoch, .end = log_start(p->log)};
    if (epoch == p->rep.leader_epoch)
        return (struct epoch_end){.epoch = epoch, .end = log_end(p->log)};
    if (epoch > written && epoch < p->rep.leader_epoch)
        return (struct epoch_end){.epoch = written >= 0 ? written : epoch, .end = log_end(p->log)};
    return log_epoch_end(p->log, epoch);
}

void stored_put(struct partitions *ps, struct stored_partition *r)
{
    map_put(&ps->stored, r->name, r);
    ps->dir_counts[r->dir]++;
}

void stored_take(struct partitions *ps, struct stored_partition *r)
{
    map_remove(&ps->stored, r->name);
    ps->dir_counts[r->dir]--;
}

void stored_forget(struct partitions *ps, struct stored_partition *r)
{
    if (!r->fresh)
        partitions_rows_stale(ps);
    stored_take(ps, r);
    heap_free(ps->heap, r);
}

struct partition *partition_loaded(struct partitions *ps, const struct uuid *topic_id, int32_t index)
{
    uint8_t key[PARTITION_KEY];

    key_of(key, topic_id, index);
    return map_get(&ps->loaded, slice_of(key, PARTITION_KEY));
}

struct partition *partition_of_name(struct partitions *ps, const struct stored_partition *r)
{
    enum log_dir_kind kind;
    struct slice topic;
    int32_t index;
    const struct image_topic *t;
    struct partition *p;

    if (!log_dir_parse((const char *)r->name.p, &kind, &topic, &index))
        return NULL;
    t = image_topic_by_name(ps->disk->image, topic);
    if (!t || !image_partition(t, index))
        return NULL;
    p = partition_loaded(ps, &t->id, index);
    if (!p && partition_make(ps, t, index, &p) != E_OK)
        return NULL;
    return log_directory(p->log)->offline ? NULL : p;
}
