/* Finds the partitions of one serving loop, and has the pool prepare those that aren't ready. */
#include "broker/data/replica/partitions_internal.h"

/* ---- the table of loaded partitions ---- */

/* The loaded partitions of one topic. A request may name thousands of partitions of the same topic, so a
 * lookup must be cheap: each topic has an array of its partitions, and the loop remembers the last topic. */
struct loaded_topic {
    struct uuid id;
    int n_loaded;
    VECTOR(struct partition *) slots; /* NULL: that partition isn't loaded */
};

/* Returns the partition's place in loaded_topic.slots. A topic's partitions go to the serving loops in turn.
 * So with four loops, one loop has for example the partitions 1, 5 and 9, in the slots 0, 1 and 2. */
static uint32_t slot_of(const struct partitions *ps, int32_t index)
{
    return (uint32_t)index / (uint32_t)ps->owner->node->serving->n;
}

static struct loaded_topic *find_topic(struct partitions *ps, const struct uuid *id)
{
    if (!ps->last_topic || !uuid_eq(ps->last_topic->id, *id))
        ps->last_topic = map_get(&ps->topics, slice_of(id, sizeof(*id)));
    return ps->last_topic;
}

struct partition *partition_find_loaded(struct partitions *ps, const struct partition_id *id)
{
    const struct loaded_topic *t = find_topic(ps, &id->topic_id);
    uint32_t slot = slot_of(ps, id->index);
    struct partition *p = t && slot < (uint32_t)t->slots.n ? t->slots.v[slot] : NULL;

    return p && p->id.index == id->index ? p : NULL;
}

void partition_table_add(struct partitions *ps, struct partition *p)
{
    struct loaded_topic *t = find_topic(ps, &p->id.topic_id);
    uint32_t slot = slot_of(ps, p->id.index);

    if (!t) {
        t = heap_alloc(ps->heap, sizeof(*t));
        t->id = p->id.topic_id;
        map_put(&ps->topics, slice_of(&t->id, sizeof(t->id)), t);
    }
    while ((uint32_t)t->slots.n <= slot)
        *vector_add(ps->heap, &t->slots) = NULL;
    ASSERT(!t->slots.v[slot]);
    t->slots.v[slot] = p;
    t->n_loaded++;
    list_add(&ps->loaded, &p->link);
    ps->n_loaded++;
}

void partition_table_remove(struct partitions *ps, struct partition *p)
{
    struct loaded_topic *t = find_topic(ps, &p->id.topic_id);

    list_remove(&p->link);
    ps->n_loaded--;
    t->slots.v[slot_of(ps, p->id.index)] = NULL;
    if (--t->n_loaded > 0)
        return;
    map_remove(&ps->topics, slice_of(&t->id, sizeof(t->id)));
    vector_drop(ps->heap, &t->slots);
    heap_free(ps->heap, t);
    ps->last_topic = NULL;
}

/* ---- finding ---- */

/* Returns the topic if this broker has a replica of the partition. A replica that was reassigned to another
 * broker stays loaded until its handover has ended. */
static const struct image_topic *topic_of_replica(struct partitions *ps, const struct partition_id *id)
{
    const struct image_topic *topic = image_topic_by_id(ps->owner->image, id->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, id->index) : NULL;

    if (!ip)
        return NULL;
    const bool has_replica =
        ids_has(partition_replicas(ip), ps->owner->node->id) || partition_find_loaded(ps, id);

    return has_replica ? topic : NULL;
}

/* Loads a partition that this broker leads, if that needs no job in the pool, and sets *out. Always returns
 * an error, which the caller uses only if *out has stayed NULL. */
static enum err find_unloaded(struct partitions *ps, const struct partition_id *id, struct partition **out)
{
    const struct image_topic *topic = image_topic_by_id(ps->owner->image, id->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, id->index) : NULL;

    if (!ip)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (partition_check_leader(ip, ps->owner->node->id))
        return E_NOT_LEADER_OR_FOLLOWER;
    if (ip->leader == ps->owner->node->id && store_try_load(ps->store, topic, id->index))
        *out = partition_find_loaded(ps, id);
    return store_has_failed(ps->store, topic, id->index) ? E_KAFKA_STORAGE_ERROR : E_NOT_LEADER_OR_FOLLOWER;
}

enum err partition_find(struct partitions *ps, const struct partition_id *id, struct partition **out)
{
    *out = partition_find_loaded(ps, id);
    if (!*out) {
        const enum err err = find_unloaded(ps, id, out);

        if (!*out)
            return err;
    }
    if (log_is_offline((*out)->log))
        return E_KAFKA_STORAGE_ERROR;
    return (*out)->rep.role == ROLE_LEADER ? E_OK : E_NOT_LEADER_OR_FOLLOWER;
}

enum err partition_find_replica(struct partitions *ps, const struct partition_id *id, struct partition **out)
{
    const enum err err = partition_find(ps, id, out);
    const bool is_follower = err == E_NOT_LEADER_OR_FOLLOWER && *out && (*out)->rep.role == ROLE_FOLLOWER;

    return is_follower ? E_OK : err;
}

/* ---- waiting until a partition is ready ---- */

bool partition_is_ready(struct partitions *ps, const struct partition_id *id, enum partition_use use)
{
    const struct partition *p = partition_find_loaded(ps, id);

    if (!p) {
        const struct image_topic *topic = topic_of_replica(ps, id);

        if (topic && !store_try_load(ps->store, topic, id->index))
            return false;
        p = partition_find_loaded(ps, id);
    }
    if (!p || log_is_offline(p->log))
        return true;
    if (p->n_truncations > 0 || log_is_lent(p->log))
        return false;
    return use == FOR_READING ? !open_log_is_reindexing(p->open) : log_is_prepared(p->log);
}

void partition_prepare(struct partitions *ps, const struct partition_id *id, enum partition_use use,
                       struct msg *call)
{
    const struct image_topic *topic = NULL;

    if (!partition_is_ready(ps, id, use))
        topic = topic_of_replica(ps, id);
    if (topic)
        store_prepare(ps->store, topic, id->index, use, call);
    else if (call)
        loop_return(call);
}

enum err partition_check_prepared(struct partitions *ps, struct partition *p)
{
    if (log_is_prepared(p->log))
        return E_OK;
    if (log_is_offline(p->log))
        return E_KAFKA_STORAGE_ERROR;
    if (log_is_lent(p->log))
        return E_LENT;
    partition_prepare(ps, &p->id, FOR_APPENDING, NULL);
    return E_FULL;
}
