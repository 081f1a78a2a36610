#include "metadata/states.h"
#include "base/check.h"

enum partition_state partition_state(const struct image *i, const struct image_partition *p)
{
    if (!p)
        return PARTITION_NONEXISTENT;
    if (p->leader < 0)
        return p->leader_epoch == 0 ? PARTITION_NEW : PARTITION_OFFLINE;
    return broker_is_unfenced(i, p->leader) ? PARTITION_ONLINE : PARTITION_OFFLINE;
}

static bool is_being_added(const struct image_partition *p, int32_t broker)
{
    struct ids adding = partition_adding(p);

    return ids_has(adding, broker) && !ids_has(partition_isr(p), broker);
}

enum replica_state replica_state(const struct image *i, const struct image_partition *p, int32_t broker)
{
    if (!p || !ids_has(partition_replicas(p), broker))
        return REPLICA_NONEXISTENT;
    if (!broker_is_unfenced(i, broker) || uuid_eq(partition_dir_of(p, broker), DIR_LOST))
        return REPLICA_OFFLINE;
    if (is_being_added(p, broker) || partition_state(i, p) == PARTITION_NEW)
        return REPLICA_NEW;
    return REPLICA_ONLINE;
}

bool broker_has_dir_online(const struct image_broker *b, struct uuid dir)
{
    if (uuid_eq(dir, DIR_UNASSIGNED) || uuid_is_zero(dir))
        return true;
    if (uuid_eq(dir, DIR_LOST))
        return false;
    return b->reg.dirs.n == 0 || uuids_have(b->reg.dirs, dir);
}

const char *partition_state_name(enum partition_state s)
{
    static const char *const names[] = {[PARTITION_NONEXISTENT] = "Nonexistent",
                                        [PARTITION_NEW] = "New",
                                        [PARTITION_ONLINE] = "Online",
                                        [PARTITION_OFFLINE] = "Offline"};

    ASSERT(s <= PARTITION_OFFLINE);
    return names[s];
}

const char *replica_state_name(enum replica_state s)
{
    static const char *const names[] = {[REPLICA_NONEXISTENT] = "Nonexistent",
                                        [REPLICA_NEW] = "New",
                                        [REPLICA_ONLINE] = "Online",
                                        [REPLICA_OFFLINE] = "Offline"};

    ASSERT(s <= REPLICA_OFFLINE);
    return names[s];
}
