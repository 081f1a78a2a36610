#include "base/text/text.h"
#include "broker/services/group/streams/streams_internal.h"
#include "proto/records/StreamsGroupCurrentMemberAssignment.h"
#include "proto/records/StreamsGroupMemberMetadata.h"
#include "proto/records/StreamsGroupMetadata.h"
#include "proto/records/StreamsGroupTargetAssignmentMember.h"
#include "proto/records/StreamsGroupTopology.h"

/* The records of a streams group: the five of membership.h, and its topology. The topology is written once,
 * before all others. So even in a compacted log it precedes the records that name its tasks. */

static const char STANDBYS_KEY[] = "num.standby.replicas";
enum { STORED_STATE_OFFSET = 1 }; /* Kafka numbers these members' states from 1 */

typedef struct StreamsGroupCurrentMemberAssignmentValue_TaskIds current_ids;
typedef struct StreamsGroupTargetAssignmentMemberValue_TaskIds target_ids;

/* ---- Writing ---- */

void streams_record_topology(struct step *s, struct slice group)
{
    struct StreamsGroupTopologyKey key = {.group_id = group};

    group_record_add(s, STREAMS_TOPOLOGY_RECORD, &key, 0, &s->topology->stored);
}

void streams_record_group(struct step *s, struct slice group, int32_t epoch, struct streams_basis basis)
{
    struct StreamsGroupMetadataKey key = {.group_id = group};
    const char *number = arena_printf(&s->fx->arena, "%d", basis.standbys);
    struct StreamsGroupMetadataValue_LastAssignmentConfig standbys = {.key = SLICE(STANDBYS_KEY),
                                                                      .value = SLICE(number)};
    struct StreamsGroupMetadataValue value;

    proto_defaults(&StreamsGroupMetadataValue_type, &value);
    value.epoch = epoch;
    value.metadata_hash = basis.topics_hash;
    value.validated_topology_epoch = basis.ready_topology;
    value.last_assignment_configs.v = &standbys;
    value.last_assignment_configs.n = 1;
    group_record_add(s, STREAMS_GROUP_RECORD, &key, 0, &value);
}

static void record_member(struct step *s, struct slice group, const struct modern_member *m)
{
    struct StreamsGroupMemberMetadataKey key = {.group_id = group, .member_id = m->id};

    group_record_add(s, STREAMS_MEMBER_RECORD, &key, 0, &m->streams->stored);
}

static void record_target(struct step *s, struct slice group, struct slice member, struct assignment target)
{
    struct StreamsGroupTargetAssignmentMemberKey key = {.group_id = group, .member_id = member};
    struct StreamsGroupTargetAssignmentMemberValue value = {0};
    struct arena *a = &s->fx->arena;

    TASKS_TO_IDS(a, s->topology, target, TASK_ACTIVE, StreamsGroupTargetAssignmentMemberValue_TaskIds,
                 value.active_tasks);
    TASKS_TO_IDS(a, s->topology, target, TASK_STANDBY, StreamsGroupTargetAssignmentMemberValue_TaskIds,
                 value.standby_tasks);
    group_record_add(s, STREAMS_TARGET_RECORD, &key, 0, &value);
}

/* Returns a record's list of those `tasks` that have this role, and its length in *n. Only active tasks
 * commit offsets, so only their epochs are stored. */
static current_ids *encode_current(struct step *s, struct assignment tasks, enum task_role role, int32_t *n)
{
    VECTOR(current_ids) ids;

    TASKS_TO_IDS(&s->fx->arena, s->topology, tasks, role, StreamsGroupCurrentMemberAssignmentValue_TaskIds,
                 ids);
    for (int32_t i = 0; role == TASK_ACTIVE && i < ids.n; i++) {
        ids.v[i].assignment_epochs.v = partition_epochs(&s->fx->arena, assignment_next_topic(&tasks));
        ids.v[i].assignment_epochs.n = ids.v[i].partitions.n;
    }
    *n = ids.n;
    return ids.v;
}

static void record_current(struct step *s, struct slice group, const struct modern_member *m)
{
    struct StreamsGroupCurrentMemberAssignmentKey key = {.group_id = group, .member_id = m->id};
    struct StreamsGroupCurrentMemberAssignmentValue v = {.member_epoch = m->epoch,
                                                         .previous_member_epoch = m->previous_epoch,
                                                         .state = (int8_t)(m->state + STORED_STATE_OFFSET)};

    v.active_tasks.v = encode_current(s, m->assigned, TASK_ACTIVE, &v.active_tasks.n);
    v.standby_tasks.v = encode_current(s, m->assigned, TASK_STANDBY, &v.standby_tasks.n);
    v.active_tasks_pending_revocation.v =
        encode_current(s, m->revoking, TASK_ACTIVE, &v.active_tasks_pending_revocation.n);
    v.standby_tasks_pending_revocation.v =
        encode_current(s, m->revoking, TASK_STANDBY, &v.standby_tasks_pending_revocation.n);
    group_record_add(s, STREAMS_CURRENT_RECORD, &key, 0, &v);
}

/* Adds the records that remove members and begin a new epoch. An emptied group gets its target assignment at
 * once, since no heartbeat will compute it. */
static void remove_members(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n)
{
    const struct modern_group *mg = g->modern;
    int32_t epoch = group_next_epoch(mg->epoch);

    for (int32_t i = 0; i < n; i++)
        membership_record_removal(s, &streams_type, g->id, gone[i]->id);
    streams_record_group(s, g->id, epoch, mg->streams->basis);
    if ((uint32_t)n == mg->members.count)
        membership_record_target_epoch(s, &streams_type, g->id, epoch, 0);
}

void streams_record_end(struct step *s, const struct group *g)
{
    struct StreamsGroupTopologyKey key = {.group_id = g->id};

    membership_record_end(s, g);
    group_record_add(s, STREAMS_TOPOLOGY_RECORD, &key, 0, NULL);
}

/* ---- Memory ---- */

static void init_group(struct groups *gs, struct modern_group *mg)
{
    mg->assignment_epoch = CONSUMER_NEW_GROUP_EPOCH;
    mg->streams = heap_alloc(mg->heap, sizeof(*mg->streams));
    mg->streams->basis.ready_topology = -1;
    arena_init(&mg->streams->arena, mg->heap, SIZE_MAX);
}

static void free_group(struct groups *gs, struct modern_group *mg)
{
    arena_drop(&mg->streams->arena);
    heap_free(mg->heap, mg->streams);
}

static struct modern_member *find_or_add_member(struct modern_group *mg, struct slice id)
{
    struct modern_member *m = membership_find_or_add(mg, id);

    if (!m->streams) {
        m->streams = heap_alloc(mg->heap, sizeof(*m->streams));
        arena_init(&m->streams->arena, mg->heap, SIZE_MAX);
        proto_defaults(&StreamsGroupMemberMetadataValue_type, &m->streams->stored);
    }
    return m;
}

static void free_member(struct modern_group *mg, struct modern_member *m)
{
    if (mg->members.count == 1) /* the application has shut down, and may start again */
        membership_set_text(mg, &mg->streams->shutdown_by, SLICE_NULL);
    if (m->streams->stored.user_endpoint)
        mg->streams->endpoint_removed = true;
    arena_drop(&m->streams->arena);
    heap_free(mg->heap, m->streams->offsets.v);
    heap_free(mg->heap, m->streams->end_offsets.v);
    heap_free(mg->heap, m->streams);
}

const struct topology *streams_topology_of(const struct groups *gs, const struct modern_group *mg)
{
    struct streams_group *sg = mg->streams;

    if (sg->topology && sg->images != gs->images)
        topology_resolve(sg->topology, gs->image);
    sg->images = gs->images;
    return sg->topology;
}

/* ---- Replay ---- */

/* Applies the topology's record, or its tombstone if `v` is NULL. Tasks refer to subtopologies by index, so
 * the members lose their tasks. But only a forged log replaces the topology of a group whose members have
 * tasks. */
static void apply_topology(struct groups *gs, struct modern_group *mg,
                           const struct StreamsGroupTopologyValue *v)
{
    struct streams_group *sg = mg->streams;
    const struct assignment none = {0};
    const char *why;

    map_each (struct modern_member, m, &mg->members) {
        membership_set_current(mg, m, none, none);
        membership_set_target(mg, m, none);
        m->streams->offsets.n = m->streams->end_offsets.n = 0;
    }
    arena_reset(&sg->arena);
    sg->topology = v ? topology_new(&sg->arena, &StreamsGroupTopologyValue_type, v, &why) : NULL;
    sg->images = gs->images - 1; /* so that streams_topology_of() resolves the new topology */
}

static void apply_group(struct modern_group *mg, const struct StreamsGroupMetadataValue *v)
{
    int64_t standbys = 0;

    each (setting, v->last_assignment_configs)
        if (slice_is(setting->key, STANDBYS_KEY))
            (void)slice_int(setting->value, 0, INT32_MAX, &standbys);
    mg->epoch = v->epoch;
    mg->topics_hash = v->metadata_hash;
    mg->streams->basis =
        (struct streams_basis){v->metadata_hash, v->validated_topology_epoch, (int32_t)standbys};
}

static void apply_member(struct modern_group *mg, struct modern_member *m,
                         const struct StreamsGroupMemberMetadataValue *v)
{
    const struct proto_type *type = &StreamsGroupMemberMetadataValue_type;

    arena_drop(&m->streams->arena);
    arena_init(&m->streams->arena, mg->heap, SIZE_MAX);
    if (message_copy(&m->streams->arena, type, v, type, &m->streams->stored))
        proto_defaults(type, &m->streams->stored);
    membership_set_instance_id(mg, m, v->instance_id);
    membership_set_text(mg, &m->client_id, v->client_id);
    membership_set_text(mg, &m->client_host, v->client_host);
    m->rebalance_timeout_ms = v->rebalance_timeout_ms;
}

/* Collects the tasks of a record, without those of unknown subtopologies. */
struct task_reader {
    VECTOR(struct assigned);
    struct arena *arena;
    const struct topology *topology;
    int32_t member_epoch; /* for active tasks in an old record, which has no epochs */
};

static void read_target(struct task_reader *r, enum task_role role, const target_ids *v, int32_t n)
{
    for (int32_t i = 0; r->topology && i < n; i++) {
        int32_t sub = topology_find_subtopology(r->topology, v[i].subtopology_id);

        for (int32_t j = 0; sub >= 0 && j < v[i].partitions.n; j++)
            *vector_add(r->arena, r) = task_of(role, sub, v[i].partitions.v[j]);
    }
}

/* Like read_target(), for a current assignment, whose active tasks also have epochs. */
static void read_current(struct task_reader *r, enum task_role role, const current_ids *v, int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        const target_ids ids = {.subtopology_id = v[i].subtopology_id,
                                .partitions = {v[i].partitions.v, v[i].partitions.n}};
        bool has_epochs = v[i].assignment_epochs.n == v[i].partitions.n;
        int32_t first = r->n;

        read_target(r, role, &ids, 1);
        for (int32_t j = first; role == TASK_ACTIVE && j < r->n; j++)
            r->v[j].epoch = has_epochs ? v[i].assignment_epochs.v[j - first] : r->member_epoch;
    }
}

static struct assignment tasks_read(const struct task_reader *r)
{
    return assignment_normalize((struct assignment){r->v, r->n});
}

static void apply_target(struct groups *gs, struct modern_group *mg, struct modern_member *m,
                         const struct StreamsGroupTargetAssignmentMemberValue *v)
{
    struct task_reader target = {.arena = &gs->scratch, .topology = mg->streams->topology};

    read_target(&target, TASK_ACTIVE, v->active_tasks.v, v->active_tasks.n);
    read_target(&target, TASK_STANDBY, v->standby_tasks.v, v->standby_tasks.n);
    membership_set_target(mg, m, tasks_read(&target));
}

static void apply_current(struct groups *gs, struct modern_group *mg, struct modern_member *m,
                          const struct StreamsGroupCurrentMemberAssignmentValue *v)
{
    struct task_reader assigned = {
        .arena = &gs->scratch, .topology = mg->streams->topology, .member_epoch = v->member_epoch};
    struct task_reader revoking = assigned;

    read_current(&assigned, TASK_ACTIVE, v->active_tasks.v, v->active_tasks.n);
    read_current(&assigned, TASK_STANDBY, v->standby_tasks.v, v->standby_tasks.n);
    read_current(&revoking, TASK_ACTIVE, v->active_tasks_pending_revocation.v,
                 v->active_tasks_pending_revocation.n);
    read_current(&revoking, TASK_STANDBY, v->standby_tasks_pending_revocation.v,
                 v->standby_tasks_pending_revocation.n);
    membership_set_current(mg, m, tasks_read(&assigned), tasks_read(&revoking));
    m->epoch = v->member_epoch;
    m->previous_epoch = v->previous_member_epoch;
    m->state = (enum consumer_state)(v->state - STORED_STATE_OFFSET);
}

static void apply(struct groups *gs, struct modern_group *mg, int16_t record, struct slice member,
                  const void *value)
{
    if (record == STREAMS_TOPOLOGY_RECORD)
        apply_topology(gs, mg, value);
    else if (record == STREAMS_GROUP_RECORD)
        apply_group(mg, value);
    else if (record == STREAMS_MEMBER_RECORD)
        apply_member(mg, find_or_add_member(mg, member), value);
    else if (record == STREAMS_TARGET_RECORD)
        apply_target(gs, mg, find_or_add_member(mg, member), value);
    else
        apply_current(gs, mg, find_or_add_member(mg, member), value);
}

const struct membership_type streams_membership = {
    .protocol = PROTOCOL_STREAMS,
    .exclusive = true,
    .group_record = STREAMS_GROUP_RECORD,
    .target_epoch_record = STREAMS_TARGET_EPOCH_RECORD,
    .member_record = STREAMS_MEMBER_RECORD,
    .target_record = STREAMS_TARGET_RECORD,
    .current_record = STREAMS_CURRENT_RECORD,
    .record_member = record_member,
    .record_target = record_target,
    .record_current = record_current,
    .remove = remove_members,
    .apply = apply,
    .init_group = init_group,
    .free_group = free_group,
    .free_member = free_member,
};
