/* Applies a new metadata image to the partitions of one serving loop: deleted topics, replicas that were
 * added or moved away, leaders, ISRs, and settings. */
#include "broker/data/replica/partitions_internal.h"
#include "config/settings.h"
#include "log/manifest.h"
#include "metadata/kinds/deleted_topics.h"

static struct partition *find_loaded_partition(struct partitions *ps, const struct image_topic *topic,
                                               int32_t index)
{
    struct partition_id id = partition_id_of(topic, index);

    return partition_find_loaded(ps, &id);
}

/* ---- before an elected replica leads ---- */

/* A truncation whose result nobody needs: the end of any truncation applies the metadata again. */
struct epoch_cut {
    struct msg call;
    struct heap *heap;
    enum err err;
};

static void on_epochs_cut(struct msg *call)
{
    struct epoch_cut *cut = container_of(call, struct epoch_cut, call);

    heap_free(cut->heap, cut);
}

/* Truncates the batches whose leader epoch is later than the epoch in which this replica is elected. Only a
 * bad disk makes up such epochs. No follower could copy those batches, and the election hasn't counted them.
 * Returns true if the replica must not lead until the truncation has succeeded. The truncation needs disk
 * space, so the lag timer repeats it (isr.c). */
static bool cut_made_up_epochs(struct partitions *ps, struct partition *p, int32_t leader_epoch)
{
    const int64_t end = log_end(p->log);
    const int64_t from = log_made_up_from(p->log, leader_epoch);
    const struct follow_step step = {
        .action = FOLLOW_TRUNCATE, .offset = from, .sets_aside = true, .committed_end = end};

    if (from == end || from < partition_followed_epoch(p).end)
        return false;
    if (p->has_tried_cut)
        return true;
    p->has_tried_cut = true;
    isr_start_lag_timer(ps);

    struct epoch_cut *cut = heap_alloc(ps->heap, sizeof(*cut));

    cut->heap = ps->heap;
    partition_truncate(ps, p, &step, &cut->err, call_begin(ps->owner->loop, &cut->call, on_epochs_cut));
    return true;
}

/* ---- role, epochs, ISR ---- */

static int64_t min_isr_setting(const struct partitions *ps, struct slice topic)
{
    return setting_int(settings_of(ps->owner->config, ps->owner->image, topic), T_min_insync_replicas);
}

/* Returns true if the metadata makes a replica the leader that has had no role, as after a restart or an
 * election from an empty ISR. */
static bool is_newly_elected(const struct partitions *ps, const struct partition *p,
                             const struct image_partition *ip)
{
    const bool is_elected = ip->leader == ps->owner->node->id && p->rep.role == ROLE_NONE;

    return is_elected && p->rep.n > 0 && partitions_is_image_current(ps);
}

/* Translates the partition's metadata into the terms of replication.h. The result points to `others`, which
 * gets the other replicas. */
static struct replication_state describe_state(struct partitions *ps, struct partition *p,
                                               const struct image_topic *topic,
                                               const struct image_partition *ip,
                                               struct replica others[REPLICAS_MAX])
{
    const int32_t self = ps->owner->node->id;
    const bool is_held_back = hooks_ask(ps, delays_role, p);
    const struct image_tier *tier = partition_tier(p);
    struct replication_state s = {.leader = is_held_back ? -1 : ip->leader,
                                  .leader_epoch = ip->leader_epoch,
                                  .partition_epoch = ip->partition_epoch,
                                  .log_end = log_end(p->log),
                                  .tiered_end = tier ? tier->end : 0,
                                  .owes_epoch = partition_owes_epoch(p, ip->leader_epoch),
                                  .in_isr =
                                      ids_has(partition_isr(ip), self) && partitions_is_image_current(ps),
                                  .replicas = others};

    for (int i = 0; i < ip->n_replicas && s.n < REPLICAS_MAX; i++) {
        const int32_t id = partition_replicas(ip).v[i];
        const struct image_broker *b = image_broker(ps->owner->image, id);

        s.is_replica |= id == self;
        if (id != self)
            others[s.n++] = (struct replica){.id = id,
                                             .in_isr = ids_has(partition_isr(ip), id),
                                             .witness = ids_has(partition_last_elr(ip), id),
                                             .active = b && !b->reg.fenced && !b->reg.in_controlled_shutdown,
                                             .image_epoch = b ? b->reg.epoch : -1};
    }
    s.min_isr = s.n > 0 ? move_limit_min_isr(topic, ip, (int32_t)min_isr_setting(ps, topic->name)) : 1;
    return s;
}

/* Ends what belongs to the previous role or leader epoch, and starts or stops fetching. */
static void begin_new_role(struct partitions *ps, struct partition *p, bool has_led)
{
    if (has_led && p->rep.role != ROLE_LEADER)
        waits_end(p, E_NOT_LEADER_OR_FOLLOWER);
    if (has_led != (p->rep.role == ROLE_LEADER))
        partition_reset_inherited_producers(ps, p);
    transaction_gate_end(p, E_NOT_LEADER_OR_FOLLOWER); /* another leader may have written the marker */
    watchers_wake_all(p);                              /* waiting fetches look at the new epoch */
    fetchers_update(ps->fetchers, p);
}

void partition_apply_metadata(struct partitions *ps, struct partition *p)
{
    const struct image_topic *topic = image_topic_by_id(ps->owner->image, p->id.topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, p->id.index) : NULL;
    const bool has_led = p->rep.role == ROLE_LEADER;
    const int64_t old_hw = p->rep.hw;

    if (!ip) /* the partition is about to be deleted */
        return;
    if (p->n_truncations > 0) /* the end of the truncation calls this function again */
        return;
    if (handover_delays_metadata(ps, p, topic, ip))
        return;
    if (is_newly_elected(ps, p, ip) && cut_made_up_epochs(ps, p, ip->leader_epoch))
        return;

    struct replica others[REPLICAS_MAX];
    const struct replication_state state = describe_state(ps, p, topic, ip, others);

    move_apply_metadata(p, topic, ip);
    if (replication_apply_state(&p->rep, ps->heap, &state, partitions_now_ms(ps)))
        begin_new_role(ps, p, has_led);
    hooks_tell(ps, on_changed, p);
    if (p->rep.hw != old_hw) /* a smaller ISR may have committed records */
        partition_hw_rose(ps, p);
    waits_isr_changed(p);
    if (p->rep.role == ROLE_LEADER && p->rep.n > 0) {
        watchers_wake_followers(p); /* a follower that has left the ISR may join with its next fetch */
        isr_start_lag_timer(ps);
    }
    if (!p->rep.in_isr)
        watchers_wake_consumers(p); /* they go back to the leader (follower_reads.h) */
    followed_epoch_check_leader(ps, p);
    isr_check_witnesses(ps, p);
    p->was_in_sync |= state.in_isr;
    leaderless_check(ps, topic, ip);
    hooks_tell(ps, on_settled, p);
}

/* Applies the metadata `ip` of a partition of which this broker has a replica. A partition without other
 * replicas is loaded only when it is used. Any other partition is loaded at once, because a member of the ISR
 * must know its log's end from memory. */
static void apply_replica_change(struct partitions *ps, const struct image_topic *topic,
                                 const struct image_partition *ip, bool is_new)
{
    const int32_t self = ps->owner->node->id;
    const int32_t index = partition_index(ip);
    struct partition *p = find_loaded_partition(ps, topic, index);

    if (ps->follow_metadata.has_image)
        store_report_dir(ps->store, topic, ip);
    if (ps->follow_metadata.has_image && is_new && ip->leader == self)
        store_place_new(ps->store, topic, index);
    if (p)
        partition_apply_metadata(ps, p);
    else if (ip->leader < 0)
        leaderless_check(ps, topic, ip);
    else if (ip->n_replicas > 1)
        store_load_later(ps->store, topic, index);
}

/* Unloads a replica that the metadata no longer has, and deletes its directory. `why` is the error for the
 * requests that wait. Unless `is_certain`, the directory stays as a stray. If the metadata may have come from
 * a backup, the directory stays too, and without the note that would let strays/strays.h remove it. */
static void remove_replica(struct partitions *ps, const struct image_topic *topic, int32_t index,
                           enum err why, bool is_certain)
{
    struct partition *p = find_loaded_partition(ps, topic, index);
    const int64_t hw = p ? partition_hw(p) : 0;

    if (p)
        partition_unload(ps, p, why);
    if (ps->follow_metadata.maybe_from_backup)
        store_set_aside(ps->store, topic, index, (struct stray_note){STRAY_UNEXPLAINED, hw});
    else if (is_certain)
        store_delete(ps->store, topic, index);
    else
        store_set_aside(ps->store, topic, index, (struct stray_note){STRAY_MOVED, hw});
}

/* Unloads this loop's replica of a deleted topic, and keeps its log for an undeletion. `ip` is the partition's
 * last state. */
static void keep_replica(struct partitions *ps, const struct image_topic *topic,
                         const struct image_partition *ip)
{
    struct partition *p = find_loaded_partition(ps, topic, partition_index(ip));
    const bool is_in_sync = ip->n_replicas == 1 || (p && p->was_in_sync);

    if (p)
        partition_unload(ps, p, E_UNKNOWN_TOPIC_OR_PARTITION);
    store_keep(ps->store, topic, partition_index(ip), is_in_sync);
}

static void delete_if_gone(void *arg, const struct image_topic *topic, const struct image_partition *before,
                           const struct image_partition *after)
{
    struct partitions *ps = arg;

    if (after)
        return;
    const struct node *node = ps->owner->node;
    const bool is_own = ids_has(partition_replicas(before), node->id) &&
                        partition_loop(node, topic->name, partition_index(before)) == ps->owner;
    const bool may_be_undeleted = image_deleted_topic(ps->owner->image, topic->id) != NULL;

    if (is_own && may_be_undeleted && !ps->follow_metadata.maybe_from_backup)
        keep_replica(ps, topic, before);
    /* After keep_replica(), this only has the topic's set-aside files removed. */
    remove_replica(ps, topic, partition_index(before), E_UNKNOWN_TOPIC_OR_PARTITION, true);
}

/* Returns true if the directory of a replica that was reassigned to another broker may be deleted at once. In
 * two cases the directory is renamed to -stray instead, and is deleted only on the word of the other replicas
 * (strays/stray_rules.h):
 * - This broker was down. The metadata may be from a backup, and lack a later reassignment back to this
 *   broker. Kafka keeps the directory too.
 * - This broker was fenced or shutting down. Then the controller hasn't waited until the other replicas were
 *   verified (metadata/decide/change.c). */
static bool may_delete_reassigned(const struct partitions *ps)
{
    return ps->follow_metadata.registered && ps->follow_metadata.has_stayed_active;
}

static void remove_reassigned(struct partitions *ps, const struct image_topic *topic,
                              const struct image_partition *ip)
{
    struct partition *p = find_loaded_partition(ps, topic, partition_index(ip));
    const bool is_certain = may_delete_reassigned(ps);

    /* A later image could make the removal seem more certain than it is. So only a removal that is certain
     * now may wait for a handover. */
    const bool may_wait = p && is_certain && !ps->follow_metadata.maybe_from_backup;

    if (may_wait && handover_delays_metadata(ps, p, topic, ip))
        return;
    remove_replica(ps, topic, partition_index(ip), E_NOT_LEADER_OR_FOLLOWER, is_certain);
}

void partition_apply_or_remove(struct partitions *ps, struct partition *p)
{
    const struct image_topic *topic = image_topic_by_id(ps->owner->image, p->id.topic_id);
    const struct image_partition *ip = image_partition(topic, p->id.index);

    if (ids_has(partition_replicas(ip), ps->owner->node->id))
        partition_apply_metadata(ps, p);
    else
        remove_reassigned(ps, topic, ip);
}

static void on_partition_changed(void *arg, const struct image_topic *topic,
                                 const struct image_partition *before, const struct image_partition *after)
{
    struct partitions *ps = arg;

    if (!after || partition_loop(ps->owner->node, topic->name, partition_index(after)) != ps->owner)
        return;
    if (ids_has(partition_replicas(after), ps->owner->node->id))
        apply_replica_change(ps, topic, after, !before);
    else
        remove_reassigned(ps, topic, after);
}

/* Applies the metadata again after a broker was fenced or unfenced, or has registered. That needn't change
 * any partition's record, but matters in two cases: the broker has another replica of the partition, or the
 * broker is this process, which counts as in sync only once it has registered. */
static void on_broker_changed(void *arg, const struct image_broker *before, const struct image_broker *after)
{
    struct partitions *ps = arg;
    const int32_t id = (before ? before : after)->reg.id;
    const bool has_registered =
        id == ps->owner->node->id && !ps->follow_metadata.registered && partitions_is_image_current(ps);

    list_each_safe (it, &ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        if (has_registered || replication_follower(&p->rep, id))
            partition_apply_metadata(ps, p);
    }
}

static void on_tier_changed(void *arg, const struct image_tier *before, const struct image_tier *after)
{
    const struct image_tier *tier = after ? after : before;
    struct partition *p = partition_find_loaded(arg, &(struct partition_id){tier->topic, tier->index});

    if (p)
        partition_apply_metadata(arg, p);
}

/* ---- settings ---- */

/* Applies the topic's current settings. If log.durable was turned on just now, the records that clients can
 * already read are synced too. */
static void partition_reconfigure(struct partitions *ps, struct partition *p, struct slice topic)
{
    partition_configure(ps, p, topic);
    if (log_flush_due(p->log))
        partition_flush(ps, p, NULL);
    partition_apply_metadata(ps, p); /* min.insync.replicas may have changed */
    partition_advance_hw(ps, p);
}

/* A partition that isn't loaded reads its settings when it is loaded. */
static void reconfigure_topic(struct partitions *ps, const struct image_topic *topic)
{
    for (int32_t i = 0; i < (int32_t)topic->partitions.count; i++) {
        struct partition *p = find_loaded_partition(ps, topic, i);

        if (p)
            partition_reconfigure(ps, p, topic->name);
    }
}

/* The state of a walk over the settings that differ between two images. */
struct configs_walk {
    struct partitions *ps;
    /* A topic's settings come one after the other, and are applied together. */
    const struct image_topic *last;
};

static void on_config_changed(void *arg, const struct image_config *before, const struct image_config *after)
{
    struct configs_walk *w = arg;
    const struct image_config *c = before ? before : after;
    const struct image_topic *topic;

    if (c->type != CONFIG_TOPIC)
        return;
    topic = image_topic_by_name(w->ps->owner->image, c->resource);
    if (topic && topic != w->last)
        reconfigure_topic(w->ps, topic);
    w->last = topic;
}

static void apply_new_defaults(struct partitions *ps)
{
    store_configure_defaults(ps->store);
    list_each_safe (it, &ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);
        const struct image_topic *topic = image_topic_by_id(ps->owner->image, p->id.topic_id);

        if (topic)
            partition_reconfigure(ps, p, topic->name);
    }
}

/* ---- a new image ---- */

/* Returns true if the broker has been neither fenced nor shutting down from one image to the next. Two images
 * share a broker's struct only if no record between them has changed that broker. So the result is also false
 * if the broker was fenced and unfenced in between. */
static bool has_stayed_active(const struct image *old, const struct image *now, int32_t id)
{
    const struct image_broker *b = image_broker(now, id);

    return b && b == image_broker(old, id) && !b->reg.fenced && !b->reg.in_controlled_shutdown;
}

void partitions_on_new_image(struct partitions *ps, const struct published *old, const struct published *now)
{
    const struct image *old_image = old ? old->image : NULL;
    struct image_diff ops = {
        .broker = on_broker_changed, .partition = on_partition_changed, .tier = on_tier_changed, .arg = ps};

    ps->follow_metadata.maybe_from_backup = old && old->possible_restores != now->possible_restores;
    ps->follow_metadata.has_stayed_active =
        old && has_stayed_active(old->image, now->image, ps->owner->node->id);
    if (!old || old->config != now->config)
        apply_new_defaults(ps);
    /* A topic may have been deleted and created again: its old partitions must leave the store first. */
    image_diff(old_image, now->image, &(struct image_diff){.partition = delete_if_gone, .arg = ps});
    image_diff(old_image, now->image, &ops);
    if (old)
        image_diff(
            old->image, now->image,
            &(struct image_diff){.config = on_config_changed, .arg = &(struct configs_walk){.ps = ps}});
    handovers_check(ps);
    ps->follow_metadata.has_image = true;
    ps->follow_metadata.registered |= partitions_is_image_current(ps);
}

bool partitions_registered(const struct partitions *ps)
{
    return ps->follow_metadata.registered;
}
