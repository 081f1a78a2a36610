/* Applies a new metadata image to the partitions of one DISK loop: deleted topics, replicas that were added
 * or moved away, leaders, ISRs, and settings. */
#include "broker/replica/partitions_internal.h"

enum { REPLICAS_MAX = 64 };

/* Takes the partition out of service: answers waiting produces, and wakes waiting fetches, which don't find it any more. */
static void partition_withdraw(struct partitions *ps, struct partition *p, enum err err)
{
    partition_waits_end(p, err);
    partition_notify(ps, p, INT64_MAX);
    list_each_safe (it, &p->watchers)
        watcher_clear(container_of(it, struct watch, link)->watcher);
    map_remove(&ps->loaded, slice_of(p->key, PARTITION_KEY));
}

/* The topic was deleted, or the replica moved to another broker. The partition's directory is renamed now and removed later.
 * Requests that wait for the partition get the error `answer`. partitions_adopted() syncs all renames together. */
static void partition_delete(struct partitions *ps, struct partition *p, enum err answer)
{
    struct stored_partition *r = stored_of(ps, p);
    enum err err;

    cleaner_forget(ps, r);
    directory_move_cancel(ps, p);
    partition_withdraw(ps, p, answer);
    TRACE(ps->io, partition_deleted, log_name(p->log));
    err = log_delete_unsynced(p->log, io_wall_ms(ps->io));
    if (err)
        TRACE(ps->io, partition_not_deleted, (int)r->name.len, (const char *)r->name.p, err_text(err));
    stored_forget(ps, r);
    partition_free(ps, p);
    ps->moved = true;
    maintenance_files(ps);
}

/* True if the directory belongs to another topic of the same name: then it must not be deleted. */
static bool taken_over(struct partitions *ps, const struct stored_partition *r, const struct uuid *topic_id)
{
    struct uuid id;

    if (r->loaded)
        return true; /* ours would have been found by its id */
    return log_dir_topic_id(ps->io, ps->dirs[r->dir]->path, (const char *)r->name.p, &id) == E_OK &&
           !uuid_eq(id, *topic_id);
}

static struct stored_partition *stored_find(struct partitions *ps, const struct image_topic *topic,
                                            int32_t index)
{
    struct stored_partition *r;
    struct bytes name;

    bytes_init(&name, ps->heap);
    bytes_printf(&name, "%.*s-%d", (int)topic->name.len, (const char *)topic->name.p, index);
    r = map_get(&ps->stored, bytes_slice(&name));
    bytes_drop(&name);
    return r;
}

/* The replica was moved to another broker while this one was down. Its directory is left to the operator, as in Kafka. */
static void partition_set_aside(struct partitions *ps, const struct image_topic *topic, int32_t index)
{
    struct stored_partition *r = stored_find(ps, topic, index);
    const char *dir;
    enum err err;

    if (!r)
        return;
    cleaner_forget(ps, r);
    if (r->loaded) {
        directory_move_cancel(ps, r->loaded);
        partition_withdraw(ps, r->loaded, E_NOT_LEADER_OR_FOLLOWER);
        log_abandon(r->loaded->log);
        partition_free(ps, r->loaded);
    }
    dir = ps->dirs[r->dir]->path;
    err = log_dir_stray(ps->io, dir, (const char *)r->name.p);
    if (err)
        TRACE(ps->io, partition_not_set_aside, dir, (const char *)r->name.p, err_text(err));
    else
        TRACE(ps->io, partition_set_aside, dir, (const char *)r->name.p, dir, (const char *)r->name.p);
    stored_forget(ps, r);
    ps->moved = true;
}

/* This broker has lost a replica. If the replica wasn't loaded yet, it is loaded first, so that its directory can be deleted. */
static void partition_gone(struct partitions *ps, const struct image_topic *topic, int32_t index,
                           enum err answer)
{
    struct partition *p = partition_loaded(ps, &topic->id, index);
    struct stored_partition *r;

    if (p) {
        partition_delete(ps, p, answer);
        return;
    }
    r = stored_find(ps, topic, index);
    if (r && r->fresh)
        stored_forget(ps, r);
    else if (r && !taken_over(ps, r, &topic->id) && partition_make(ps, topic, index, &p) == E_OK)
        partition_delete(ps, p, answer);
}

/* ---- role, epochs, ISR ---- */

static int64_t min_isr_of(const struct partitions *ps, struct slice topic)
{
    return topic_min_isr(ps->disk->config, ps->disk->image, topic, ps->heap);
}

/* False until this process is registered in the image. Before that, the image shows what the last process led. */
static bool is_registered(const struct partitions *ps)
{
    const struct node *n = ps->disk->node;
    const struct image_broker *self = image_broker(ps->disk->image, n->id);

    return self && uuid_eq(self->reg.incarnation, n->incarnation);
}

void partition_adopt(struct partitions *ps, struct partition *p)
{
    const struct image *image = ps->disk->image;
    const struct image_topic *topic = image_topic_by_id(image, p->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, p->index) : NULL;
    const int32_t self = ps->disk->node->id;
    struct replica others[REPLICAS_MAX];
    struct replication_state s;
    bool committed, led = p->rep.role == ROLE_LEADER;
    int64_t hw = p->rep.hw;

    if (!ip) /* it is about to be deleted */
        return;
    s = (struct replication_state){.leader = ip->leader,
                                   .leader_epoch = ip->leader_epoch,
                                   .partition_epoch = ip->partition_epoch,
                                   .log_end = log_end(p->log),
                                   .replicas = others};
    for (int i = 0; i < ip->n_replicas && s.n < REPLICAS_MAX; i++) {
        const int32_t id = partition_replicas(ip).v[i];
        const struct image_broker *b = image_broker(image, id);

        s.is_replica |= id == self;
        if (id != self)
            others[s.n++] = (struct replica){.id = id,
                                             .in_isr = ids_has(partition_isr(ip), id),
                                             .active = b && !b->reg.fenced && !b->reg.in_controlled_shutdown,
                                             .image_epoch = b ? b->reg.epoch : -1};
    }
    s.min_isr = s.n > 0 ? (int32_t)min_isr_of(ps, topic->name) : 1;
    if (replication_adopt(&p->rep, ps->heap, &s, partitions_now_ms(ps))) {
        if (led && p->rep.role != ROLE_LEADER)
            partition_waits_end(p, E_NOT_LEADER_OR_FOLLOWER);
        verifications_end(p, E_NOT_LEADER_OR_FOLLOWER); /* another leader may have written the marker */
        partition_notify(ps, p, INT64_MAX);             /* waiting fetches look at the new epoch */
        fetchers_update(ps->fetchers, p);
    }
    committed = p->rep.hw != hw;
    if (committed)
        partition_committed(ps, p);
    if (p->rep.role == ROLE_LEADER && p->rep.n > 0) {
        partition_notify_followers(ps, p,
                                   0); /* one that has left the ISR may join it again with its next fetch */
        partition_isr_watch(ps);
    }
}

/* Loads a replica that follows another broker, because it has to fetch from now on. A leader is loaded when it is used. */
static void replica_changed(struct partitions *ps, const struct image_topic *topic,
                            const struct image_partition *ip)
{
    const int32_t self = ps->disk->node->id;
    const bool is_replica = ids_has(partition_replicas(ip), self);
    struct partition *p = partition_loaded(ps, &topic->id, partition_index(ip));

    if (!is_replica && !ps->registered)
        partition_set_aside(ps, topic, partition_index(ip));
    else if (!is_replica)
        partition_gone(ps, topic, partition_index(ip), E_NOT_LEADER_OR_FOLLOWER);
    else if (p)
        partition_adopt(ps, p);
    else if (ip->leader >= 0 && ip->leader != self && is_replica)
        (void)partition_make(ps, topic, partition_index(ip), &p);
}

/* Reports the directory of a replica that was assigned to this broker. The directory is already fixed if AlterReplicaLogDirs has
 * chosen it, or if the replica's files are still there. The controller doesn't know it yet. */
static void directory_report(struct partitions *ps, const struct image_topic *topic,
                             const struct image_partition *ip)
{
    const struct stored_partition *r;

    if (ps->n_dirs == 1 || !ps->run || !ids_has(partition_replicas(ip), ps->disk->node->id) ||
        partition_dir(ps, ip) != DIR_NOT_NAMED)
        return;
    r = stored_find(ps, topic, partition_index(ip));
    if (r)
        report_directory_chosen(ps->disk->node->directory_reports, &topic->id, partition_index(ip),
                                &ps->dir_ids[r->dir]);
}

static void partition_deleted(void *arg, const struct image_topic *topic,
                              const struct image_partition *before, const struct image_partition *after)
{
    if (!after)
        partition_gone(arg, topic, partition_index(before), E_UNKNOWN_TOPIC_OR_PARTITION);
}

static void partition_changed(void *arg, const struct image_topic *topic,
                              const struct image_partition *before, const struct image_partition *after)
{
    struct partitions *ps = arg;

    if (!after || disk_of(ps->disk->node, disk_key(topic->name, partition_index(after))) != ps->disk)
        return;
    directory_report(ps, topic, after);
    if (!before && ps->run && ps->n_dirs > 1 && after->leader == ps->disk->node->id)
        (void)partition_place(ps, topic, partition_index(after), true);
    replica_changed(ps, topic, after);
}

/* A broker was fenced or unfenced, or has registered again: it may be a follower of partitions that are led here. */
static void broker_changed(void *arg, const struct image_broker *before, const struct image_broker *after)
{
    struct partitions *ps = arg;
    const int32_t id = (before ? before : after)->reg.id;

    map_each (struct partition, p, &ps->loaded)
        if (replication_follower(&p->rep, id))
            partition_adopt(ps, p);
}

/* If log.durable was turned on just now, everything that clients can already read is synced, too. */
void partition_reconfigure(struct partitions *ps, struct partition *p, struct slice topic)
{
    const struct log_config *config;

    partition_configure(ps, p, topic, &config);
    log_configure(p->log, config);
    if (p->move)
        log_configure(p->move->log, config);
    if (config->durable && log_synced(p->log) < log_end(p->log) && list_empty(&p->unsynced))
        list_add(&ps->unsynced, &p->unsynced);
    partition_adopt(ps, p); /* min.insync.replicas may have changed */
    partition_advance(ps, p);
    cleaner_met(ps, p);
}

/* Partitions that aren't loaded read their settings when they are. */
static void settings_changed(struct partitions *ps, const struct image_topic *topic)
{
    for (int32_t i = 0; i < (int32_t)topic->partitions.count; i++) {
        struct partition *p = partition_loaded(ps, &topic->id, i);
        if (p)
            partition_reconfigure(ps, p, topic->name);
    }
}

struct configs_walk {
    struct partitions *ps;
    /* A topic's settings come one after the other, and are applied together. */
    const struct image_topic *last;
};

static void config_changed(void *arg, const struct image_config *before, const struct image_config *after)
{
    struct configs_walk *w = arg;
    const struct image_config *c = before ? before : after;
    const struct image_topic *topic;

    if (c->type != CONFIG_TOPIC)
        return;
    topic = image_topic_by_name(w->ps->disk->image, c->resource);
    if (topic && topic != w->last)
        settings_changed(w->ps, topic);
    w->last = topic;
}

static void defaults_changed(struct partitions *ps)
{
    topic_log_config(ps->disk->config, ps->disk->image, SLICE(""), &ps->defaults);
    map_each (struct partition, p, &ps->loaded) {
        const struct image_topic *topic = image_topic_by_id(ps->disk->image, p->topic_id);
        if (topic)
            partition_reconfigure(ps, p, topic->name);
    }
}

void partitions_adopted(struct partitions *ps, const struct published *old, const struct published *now)
{
    struct image_diff ops = {.broker = broker_changed, .partition = partition_changed, .arg = ps};

    if (!old || old->config != now->config)
        defaults_changed(ps);
    /* A topic may have been deleted and created again: its old directories must be gone first. */
    image_diff(old ? old->image : NULL, now->image,
               &(struct image_diff){.partition = partition_deleted, .arg = ps});
    log_deletions_sync(ps->env);
    image_diff(old ? old->image : NULL, now->image, &ops);
    log_deletions_sync(ps->env); /* of replicas that have moved away */
    if (old)
        image_diff(old->image, now->image,
                   &(struct image_diff){.config = config_changed, .arg = &(struct configs_walk){.ps = ps}});
    ps->run = true;
    ps->registered |= is_registered(ps);
    unsynced_flush(ps);
}
