#include "broker/services/group/streams/streams_internal.h"

/* The streams group type of KIP-1071 (see group_type.h). The protocol itself is in streams.c. */

static const char *const states[] = {"Empty", "NotReady", "Assigning", "Reconciling", "Stable", NULL};

/* A group with members is NotReady until one of its epochs has begun with a ready topology. */
static const char *state(const struct group *g)
{
    const struct streams_group *sg = g->modern->streams;
    bool ready = sg->topology && sg->topology->stored.epoch == sg->basis.ready_topology;

    return ready || membership_is_empty(g) ? membership_state(g) : "NotReady";
}

static struct slice protocol_type(const struct group *g)
{
    return SLICE("streams");
}

/* Finds the id under which a topic's partitions are assigned, for the check of offset commits. A member owns
 * a partition if it has the active task that reads the partition. */
static bool find_assigned_id(const struct groups *gs, const struct group *g, struct slice name,
                             struct uuid *id)
{
    const struct topology *t = g->modern->streams->topology;
    const struct topology_topic *topic = t ? topology_find_topic(t, name) : NULL;

    if (!topic || topic->reader < 0)
        return false;
    *id = task_of(TASK_ACTIVE, topic->reader, 0).topic_id;
    return true;
}

static enum err check_commit(struct step *s, struct group *g, struct step_request *r)
{
    return consumer_check_commit(s, g, r, find_assigned_id);
}

/* While the group has members, the offsets of all topics that its topology reads are in use. */
static void read_subscription(const struct group *g, struct subscription *out)
{
    const struct topology *t = membership_is_empty(g) ? NULL : g->modern->streams->topology;

    for (int32_t i = 0; t && i < t->topics_n; i++)
        if (t->topics[i].reader >= 0)
            (void)map_put(&out->own, t->topics[i].name, &t->topics[i]);
    out->topics = &out->own;
    out->consumers = true;
    out->may_expire = true;
}

/* The endpoints' epoch isn't stored, so it restarts from the clock. If it began at 0 again, a member could
 * mistake it for the epoch of its own, older list. */
static void on_loaded(struct step *s, struct group *g)
{
    g->modern->streams->endpoints_epoch = (int32_t)(s->now.wall_ms % (INT32_MAX / 2));
    membership_loaded(s, g);
}

const struct group_type streams_type = {
    .name = "streams",
    .states = states,
    .state = state,
    .protocol_type = protocol_type,
    .is_empty = membership_is_empty,

    .check_commit = check_commit,
    .check_fetch = consumer_check_fetch,
    .read_subscription = read_subscription,

    .loaded = on_loaded,
    .tick = membership_tick,

    .records = RECORD_BIT(STREAMS_GROUP_RECORD) | RECORD_BIT(STREAMS_MEMBER_RECORD) |
               RECORD_BIT(STREAMS_TARGET_EPOCH_RECORD) | RECORD_BIT(STREAMS_TARGET_RECORD) |
               RECORD_BIT(STREAMS_CURRENT_RECORD) | RECORD_BIT(STREAMS_TOPOLOGY_RECORD),
    .membership = &streams_membership,
    .replay = membership_replay,
    .appended = streams_appended,
    .record_end = streams_record_end,

    .drop = membership_drop,
};
