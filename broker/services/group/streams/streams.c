#include "base/fairness/growth.h"
#include "broker/services/group/streams/streams_heartbeat.h"
#include "broker/services/group/streams/streams_internal.h"
#include "proto/records/StreamsGroupMemberMetadata.h"
#include "proto/records/StreamsGroupTopology.h"
#include "proto/schema/StreamsGroupHeartbeat.h"
#include <stdlib.h>

/* StreamsGroupHeartbeat (KIP-1071). The first member brings the application's topology. Each heartbeat then
 * has the three steps of consumer.c:
 *  1. If a member, a topic of the topology or the number of standbys has changed, the group gets a new epoch.
 *  2. If the group's epoch has no target assignment yet, one is computed. It is empty while the topology
 *     isn't ready.
 *  3. The member moves towards its target (reconcile.c).
 * These steps only add records. remember_heartbeat() keeps what isn't stored, once the records are
 * applied. */

enum {
    TASK_OFFSET_INTERVAL_MS = 60000, /* Kafka has only internal settings for these two */
    ACCEPTABLE_RECOVERY_LAG = 10000,
    STATUSES_MAX = STREAMS_MISSING_CLIENT_TAGS + 1,
};

typedef struct StreamsGroupHeartbeatRequest heartbeat_request;
typedef struct StreamsGroupMemberMetadataValue member_metadata;

/* The working state of one StreamsGroupHeartbeat, while the coordinator decides it. */
struct streams_beat {
    struct step_request *r;
    const heartbeat_request *in;
    struct StreamsGroupHeartbeatResponse *out;
    struct arena *arena; /* the step's arena */
    struct streams_settings settings;
    struct modern_group *mg;       /* NULL if this heartbeat's records create the group */
    struct modern_member *old;     /* the member so far; NULL if the member is new */
    VECTOR(struct assigned) owned; /* the tasks that the member reports; n < 0 if the heartbeat omits them */

    /* The member and the group as they will be afterwards. */
    struct modern_member m;
    struct streams_member extra; /* m.streams points here */
    int32_t epoch, target_epoch, endpoints_epoch;
    int64_t delayed_until;
};

/* ---- Checks ---- */

static struct refusal invalid(const char *why)
{
    return (struct refusal){E_INVALID_REQUEST, why};
}

/* Checks the fields of a heartbeat, without looking at the group. */
static struct refusal check_request(const heartbeat_request *in)
{
    const bool joins = in->member_epoch == 0;
    const bool lacks_id = in->group_id.len == 0 || in->member_id.len == 0;
    const bool lacks_instance_id = in->member_epoch == CONSUMER_LEFT_TEMPORARILY && !in->instance_id.p;
    const bool has_empty_lists =
        in->active_tasks.n == 0 && in->standby_tasks.n == 0 && in->warmup_tasks.n == 0;
    const int omitted_lists = (in->active_tasks.n < 0) + (in->standby_tasks.n < 0) + (in->warmup_tasks.n < 0);

    if (lacks_id || is_empty_string(in->instance_id) || is_empty_string(in->rack_id))
        return invalid("GroupId, MemberId, InstanceId and RackId can't be empty.");
    if (in->member_epoch < CONSUMER_LEFT_TEMPORARILY || lacks_instance_id)
        return invalid("MemberEpoch is invalid, or needs an InstanceId.");
    if (joins != (in->topology != NULL))
        return invalid("A member must send its topology when it joins, and only then.");
    if (joins && (in->rebalance_timeout_ms == -1 || !has_empty_lists))
        return invalid("A joining member must send RebalanceTimeoutMs and empty lists of tasks.");
    if (omitted_lists != 0 && omitted_lists != 3)
        return invalid("A member must send all three lists of tasks, or none.");
    for (int32_t i = 0; in->topology && i < in->topology->subtopologies.n; i++)
        if (in->topology->subtopologies.v[i].source_topic_regex.n > 0)
            return invalid("A streams group can't name its source topics by a regular expression.");
    return NO_REFUSAL;
}

/* Sets b->old to the heartbeat's sender, or to NULL for a new member. A joining member may create the group,
 * also in place of an empty classic group. */
static struct refusal find_member(const struct step *s, const struct group *g, struct streams_beat *b)
{
    const heartbeat_request *in = b->in;
    const bool is_id_free = !g || (g->type == &classic_type && g->type->is_empty(g));
    const bool may_create = in->member_epoch == 0 && is_id_free;
    const bool is_group_full = b->mg && b->mg->members.count >= (uint32_t)s->gs->config.streams_max_size;

    if (!b->mg && !may_create)
        return (struct refusal){E_GROUP_ID_NOT_FOUND,
                                g ? "The group isn't a streams group." : "There is no such streams group."};
    const struct refusal why = membership_find(
        b->mg, (struct member_claim){in->member_id, in->instance_id, in->member_epoch}, &b->old);
    if (!why.err && !b->old && is_group_full)
        return (struct refusal){E_GROUP_MAX_SIZE_REACHED, "The group has reached group.streams.max.size."};
    return why;
}

/* Checks the topology that a joining member brings. If the group has none, that one becomes s->topology.
 * Otherwise it must equal the group's, unless its epoch is older; put_statuses() tells such a member that it
 * is stale. */
static struct refusal check_topology(struct step *s, const struct streams_beat *b)
{
    if (b->in->topology) {
        const char *why;
        struct topology *own =
            topology_new(b->arena, &StreamsGroupHeartbeatRequest_Topology_type, b->in->topology, &why);

        if (!own)
            return (struct refusal){E_STREAMS_INVALID_TOPOLOGY, why};
        if (!s->topology) {
            topology_resolve(own, s->gs->image);
            s->topology = own;
        } else if (own->stored.epoch >= s->topology->stored.epoch &&
                   !proto_equal(&StreamsGroupTopologyValue_type, &own->stored, &s->topology->stored)) {
            return invalid("The topology of a streams group can't change. Delete the group, or use another "
                           "application.id.");
        }
    }
    if (!s->topology) /* the log lacks the topology; a fenced member joins again, and brings it */
        return MEMBER_FENCED;
    if (s->topology->invalid)
        return (struct refusal){E_STREAMS_INVALID_TOPOLOGY, s->topology->invalid};
    return NO_REFUSAL;
}

/* Adds the tasks that the member reports in one role to b->owned. Returns false if the topology lacks one of
 * these tasks. */
static bool read_owned(const struct topology *t, struct streams_beat *b, enum task_role role,
                       const struct StreamsGroupHeartbeatRequest_TaskIds *v, int32_t n)
{
    bool exist = true;

    for (int32_t i = 0; i < n; i++) {
        int32_t sub = topology_find_subtopology(t, v[i].subtopology_id);

        exist = exist && sub >= 0;
        each_value (partition, v[i].partitions) {
            exist = exist && partition >= 0 && partition < t->subtopologies[sub].tasks;
            *vector_add(b->arena, &b->owned) = task_of(role, sub, partition);
        }
    }
    return exist;
}

/* Fills b->owned, and checks these tasks. A member that sends its previous epoch may only have missed a
 * response, so it is fenced only if it claims a task that isn't assigned to it. While the topology isn't
 * ready, its numbers of tasks are unknown, so any task is accepted. */
static struct refusal check_owned_tasks(const struct topology *t, struct streams_beat *b)
{
    const heartbeat_request *in = b->in;
    bool exist = read_owned(t, b, TASK_ACTIVE, in->active_tasks.v, in->active_tasks.n);

    exist &= read_owned(t, b, TASK_STANDBY, in->standby_tasks.v, in->standby_tasks.n);
    exist &= read_owned(t, b, TASK_WARMUP, in->warmup_tasks.v, in->warmup_tasks.n);
    if (in->active_tasks.n < 0)
        b->owned.n = -1;
    const bool sends_previous_epoch = in->member_epoch > 0 && in->member_epoch != b->old->epoch;
    if (sends_previous_epoch && !owns_only_assigned(b->old, (struct assignment){b->owned.v, b->owned.n}))
        return MEMBER_FENCED;
    if (!exist && topology_is_ready(t))
        return invalid("The member reports a task that the topology doesn't have.");
    return NO_REFUSAL;
}

/* ---- 1. The member's metadata and the group's epoch ---- */

static int tag_order(const void *left, const void *right)
{
    const struct StreamsGroupMemberMetadataValue_KeyValue *a = left;
    const struct StreamsGroupMemberMetadataValue_KeyValue *b = right;
    int order = slice_cmp(a->key, b->key);

    return order ? order : slice_cmp(a->value, b->value);
}

/* Sorts the member's tags, and keeps one for each key. Kafka stores the tags sorted, and can't load a record
 * that has a key twice. */
static void normalize_client_tags(member_metadata *m)
{
    struct StreamsGroupMemberMetadataValue_KeyValue *tags = m->client_tags.v;
    int32_t n = 0;

    qsort(tags, (size_t)m->client_tags.n, sizeof(tags[0]), tag_order);
    for (int32_t i = 0; i < m->client_tags.n; i++)
        if (n == 0 || !slice_eq(tags[n - 1].key, tags[i].key))
            tags[n++] = tags[i];
    m->client_tags.n = n;
}

/* Updates the member's metadata from the heartbeat, and keeps the fields that the heartbeat omits. */
static void update_metadata(const struct streams_beat *b, member_metadata *to)
{
    const heartbeat_request *in = b->in;

    to->client_id = b->r->client_id.p ? b->r->client_id : SLICE("");
    to->client_host = b->r->client_host.p ? b->r->client_host : SLICE("");
    if (in->instance_id.p)
        to->instance_id = in->instance_id;
    if (in->rack_id.p)
        to->rack_id = in->rack_id;
    if (in->process_id.p)
        to->process_id = in->process_id;
    if (in->rebalance_timeout_ms != -1)
        to->rebalance_timeout_ms = in->rebalance_timeout_ms;
    if (in->topology) { /* the member joins, so an omitted endpoint means that it has none */
        to->topology_epoch = in->topology->epoch;
        to->user_endpoint = NULL;
    }
    if (in->user_endpoint) {
        to->user_endpoint = arena_alloc(b->arena, sizeof(*to->user_endpoint));
        to->user_endpoint->host = in->user_endpoint->host;
        to->user_endpoint->port = in->user_endpoint->port;
    }
    if (in->client_tags.n >= 0)
        PROTO_ARRAY_NEW(b->arena, StreamsGroupMemberMetadataValue_KeyValue, to->client_tags,
                        in->client_tags.n);
    for (int32_t i = 0; i < in->client_tags.n; i++) {
        to->client_tags.v[i].key = in->client_tags.v[i].key;
        to->client_tags.v[i].value = in->client_tags.v[i].value;
    }
    if (in->client_tags.n > 1)
        normalize_client_tags(to);
}

/* Returns true if a field has changed that matters for the assignment. Other changes cause no rebalance for a
 * static member, so that it may restart on another host. */
static bool affects_assignment(const member_metadata *before, const member_metadata *after)
{
    member_metadata relevant = *before;

    relevant.topology_epoch = after->topology_epoch;
    relevant.rack_id = after->rack_id;
    relevant.process_id = after->process_id;
    relevant.client_tags = after->client_tags;
    return !proto_equal(&StreamsGroupMemberMetadataValue_type, before, &relevant);
}

/* Converts the task offsets of a heartbeat, and skips those of unknown subtopologies. */
static struct task_offsets read_offsets(const struct topology *t, struct arena *a,
                                        const struct StreamsGroupHeartbeatRequest_TaskOffset *v, int32_t n)
{
    struct task_offsets to = {.v = arena_array(a, to.v[0], n)};

    for (int32_t i = 0; i < n; i++) {
        int32_t sub = topology_find_subtopology(t, v[i].subtopology_id);
        if (sub >= 0)
            to.v[to.n++] = (struct task_offset){sub, v[i].partition, v[i].offset};
    }
    return to;
}

/* Builds b->m, the member as it will be after this heartbeat, and adds the member's record if its metadata
 * has changed. Returns true if the group needs a new assignment because of this member. */
static bool update_member(struct step *s, struct streams_beat *b)
{
    const heartbeat_request *in = b->in;
    const struct modern_member *old = b->old;

    b->extra.stored.process_id = SLICE("");
    if (old) {
        b->m = *old;
        b->extra = *old->streams;
    }
    b->m.streams = &b->extra;
    if (!old || old->epoch == CONSUMER_LEFT_TEMPORARILY)
        membership_init_member(s, &streams_type, in->group_id, old, in->member_id, &b->m);
    if (old && !slice_eq(old->id, in->member_id)) /* the offsets were those of the replaced static member */
        b->extra.offsets = b->extra.end_offsets = (struct task_offsets){0};
    if (in->task_offsets.n >= 0)
        b->extra.offsets = read_offsets(s->topology, b->arena, in->task_offsets.v, in->task_offsets.n);
    if (in->task_end_offsets.n >= 0)
        b->extra.end_offsets =
            read_offsets(s->topology, b->arena, in->task_end_offsets.v, in->task_end_offsets.n);
    update_metadata(b, &b->extra.stored);
    if (old && proto_equal(&StreamsGroupMemberMetadataValue_type, &old->streams->stored, &b->extra.stored))
        return false;
    streams_membership.record_member(s, in->group_id, &b->m);
    return !old || !in->instance_id.p || affects_assignment(&old->streams->stored, &b->extra.stored);
}

/* Returns the hash of the topology's existing topics. While the hash equals the stored one, it is computed
 * only once for each metadata image. */
static int64_t hash_topology_topics(struct step *s, struct modern_group *mg)
{
    VECTOR(const struct image_topic *) topics = {0};

    if (mg && mg->images == s->gs->images)
        return mg->topics_hash;
    for (int32_t i = 0; i < s->topology->topics_n; i++) {
        const struct image_topic *t = group_topic_by_name(s->gs, s->topology->topics[i].name);

        if (t)
            *vector_add(&s->fx->arena, &topics) = t;
    }
    const int64_t hash = metadata_hash(s->gs, mg, topics.v, topics.n);
    if (mg && hash == mg->topics_hash)
        mg->images = s->gs->images;
    return hash;
}

static bool is_same_basis(const struct streams_basis *a, const struct streams_basis *b)
{
    return a->topics_hash == b->topics_hash && a->ready_topology == b->ready_topology &&
           a->standbys == b->standbys;
}

/* Begins a new epoch if the group is new, or if a member or another input of the assignment has changed. */
static void update_epoch(struct step *s, struct streams_beat *b, bool member_changed)
{
    const struct topology *t = s->topology;
    const struct streams_basis now = {hash_topology_topics(s, b->mg),
                                      topology_is_ready(t) ? t->stored.epoch : -1, b->settings.standbys};

    if (b->mg && !member_changed && is_same_basis(&b->mg->streams->basis, &now))
        return;
    rebalance_note_if_first(s, REBALANCE_SUBSCRIPTION);
    b->epoch = group_next_epoch(b->epoch);
    streams_record_group(s, b->in->group_id, b->epoch, now);
}

/* ---- 2. The target assignment ---- */

/* Returns the members as they will be after this step. The sender is the last. */
static struct modern_member **list_members(struct streams_beat *b, int32_t *n)
{
    VECTOR(struct modern_member *) all = {0};

    if (b->mg)
        map_each (struct modern_member, it, &b->mg->members)
            if (it != b->old && !slice_eq(it->id, b->m.id))
                *vector_add(b->arena, &all) = it;
    *vector_add(b->arena, &all) = &b->m;
    *n = all.n;
    return all.v;
}

/* Computes the target assignment of the group's epoch, and records the targets that have changed. */
static void compute_target(struct step *s, struct streams_beat *b)
{
    int32_t n;
    struct modern_member **members = list_members(b, &n);
    struct sticky_member *v = arena_array(b->arena, v[0], n);

    for (int32_t i = 0; i < n; i++)
        v[i] = (struct sticky_member){.process_id = members[i]->streams->stored.process_id,
                                      .on_disk = members[i]->streams->offsets,
                                      .before = members[i]->target};
    if (topology_is_ready(s->topology))
        assign_sticky(s->topology, b->settings.standbys, v, n, b->arena);
    for (int32_t i = 0; i < n; i++)
        if (!members[i]->has_target || !assignment_same(v[i].before, v[i].after))
            streams_membership.record_target(s, b->in->group_id, members[i]->id, v[i].after);
    membership_record_target_epoch(s, &streams_type, b->in->group_id, b->epoch, s->now.wall_ms);
    b->m.target = v[n - 1].after;
    b->target_epoch = b->epoch;
}

/* Computes a target assignment if the group's epoch has none, unless that has to wait. Returns the reason for
 * waiting, as a text for the member, or NULL. */
static const char *update_target(struct step *s, struct streams_beat *b, int32_t interval_ms)
{
    const bool is_first_member = !b->mg || b->mg->members.count == 0;

    if (is_first_member && b->delayed_until <= s->now.ms)
        b->delayed_until = s->now.ms + b->settings.initial_delay_ms;
    if (s->now.ms < b->delayed_until)
        return "The first assignment waits for more members (streams.initial.rebalance.delay.ms).";
    if (b->target_epoch >= b->epoch)
        return NULL;
    if (!membership_may_assign(s, b->mg, interval_ms))
        return "The next assignment waits for streams.assignment.interval.ms.";
    compute_target(s, b);
    return NULL;
}

/* ---- 3. Reconciliation ---- */

static bool has_task_as(struct assignment tasks, const struct assigned *task, enum task_role role)
{
    return assignment_find(tasks, task_as(task, role).topic_id, task->partition);
}

/* Returns the member's new tasks that it must wait for: those that are still active elsewhere, and those that
 * another member of its process has in any role. */
static struct assignment unreleased_tasks(struct streams_beat *b)
{
    struct assignment wanted = assignment_alloc(b->arena, b->m.target.n);
    VECTOR(struct assigned) all = {0};

    each (task, b->m.target) {
        if (assignment_find(b->m.assigned, task->topic_id, task->partition))
            continue;
        if (task_role(task) == TASK_ACTIVE && consumer_partition_is_held(b->mg, task))
            *vector_add(b->arena, &all) = *task;
        else
            wanted.v[wanted.n++] = *task;
    }
    if (wanted.n == 0 || !b->mg)
        return (struct assignment){all.v, all.n};
    map_each (struct modern_member, other, &b->mg->members) {
        if (other == b->old || !slice_eq(other->streams->stored.process_id, b->extra.stored.process_id))
            continue;
        const struct assignment others_tasks = assignment_with_revoking(b->arena, other);
        each (task, others_tasks)
            for (enum task_role role = TASK_ACTIVE; role <= TASK_STANDBY; role++)
                if (has_task_as(wanted, task, role))
                    *vector_add(b->arena, &all) = task_as(task, role);
    }
    return assignment_normalize((struct assignment){all.v, all.n});
}

/* Moves the member towards its target. A task that changes its role on a member must stay open there, so that
 * it needn't restore its state. But reconcile() takes the two roles for two tasks, and would revoke one
 * before it grants the other. So this function corrects the input and the result of reconcile(). */
static void reconcile_tasks(struct streams_beat *b)
{
    struct modern_member *m = &b->m;
    const struct assignment had = m->assigned;
    const struct assignment unreleased = unreleased_tasks(b);
    const struct reconcile rec = {.unreleased = &unreleased,
                                  .target_epoch = b->target_epoch,
                                  .target = m->target,
                                  .owned = {b->owned.v, b->owned.n},
                                  .arena = b->arena};

    /* Hide the standbys that will be promoted, so that they aren't revoked. */
    m->assigned = assignment_alloc(b->arena, had.n);
    each (task, had)
        if (task_role(task) == TASK_ACTIVE || !has_task_as(m->target, task, TASK_ACTIVE))
            m->assigned.v[m->assigned.n++] = *task;
    reconcile(&rec, m);

    /* Each task that is changing its role, and isn't active now, is a standby in the meantime. */
    struct assignment has = assignment_alloc(b->arena, m->assigned.n + had.n);
    each_value (task, m->assigned)
        has.v[has.n++] = task;
    each (task, had) {
        const enum task_role other = task_role(task) == TASK_ACTIVE ? TASK_STANDBY : TASK_ACTIVE;

        if (has_task_as(m->target, task, other) && !has_task_as(m->assigned, task, TASK_ACTIVE))
            has.v[has.n++] = task_as(task, TASK_STANDBY);
    }
    m->assigned = assignment_normalize(has);
}

/* ---- The response ---- */

static void add_status(struct streams_beat *b, enum streams_status code, const char *detail)
{
    b->out->status.v[b->out->status.n].status_code = (int8_t)code;
    b->out->status.v[b->out->status.n++].status_detail = arena_copy(b->r->arena, SLICE(detail));
}

/* Returns the first required tag that the member lacks, or NULL. */
static const char *find_missing_tag(const struct streams_beat *b)
{
    const member_metadata *m = &b->extra.stored;
    struct slice *keys = arena_array(b->arena, keys[0], m->client_tags.n);

    for (int32_t i = 0; i < m->client_tags.n; i++)
        keys[i] = m->client_tags.v[i].key;
    const struct names sorted = topic_names_sorted(b->arena, keys, m->client_tags.n);
    for (int32_t i = 0; i < b->settings.tags_n; i++)
        if (!topic_names_has(&sorted, SLICE(b->settings.tags[i])))
            return b->settings.tags[i];
    return NULL;
}

/* Puts into the response all that keeps the member from working normally. `delayed` is why the assignment
 * waits, or NULL. Missing internal topics also go to the request's handler, which creates them. */
static void put_statuses(const struct topology *t, struct streams_beat *b, const char *delayed)
{
    struct slice shutdown_by = b->mg ? b->mg->streams->shutdown_by : SLICE_NULL;
    const char *tag = b->r->version >= 1 && b->settings.tags_n > 0 ? find_missing_tag(b) : NULL;

    if (!shutdown_by.p && b->in->shutdown_application)
        shutdown_by = b->m.id;
    b->out->status.v = proto_new(&StreamsGroupHeartbeatResponse_Status_type, b->r->arena, STATUSES_MAX);
    if (b->extra.stored.topology_epoch < t->stored.epoch)
        add_status(b, STREAMS_STALE_TOPOLOGY, "The group has a newer topology than this member.");
    if (delayed)
        add_status(b, STREAMS_ASSIGNMENT_DELAYED, delayed);
    if (t->status != STREAMS_READY)
        add_status(b, t->status, t->detail);
    if (t->status == STREAMS_MISSING_INTERNAL_TOPICS) {
        struct streams_heartbeat_result *result = b->r->out;

        topology_missing_topics(t, b->r->arena, &result->missing);
        result->missing_detail = &b->out->status.v[b->out->status.n - 1].status_detail;
    }
    if (shutdown_by.p)
        add_status(b, STREAMS_SHUTDOWN_APPLICATION,
                   arena_printf(b->arena, "Member %.255s has asked the application to shut down.",
                                arena_str(b->arena, shutdown_by)));
    if (tag)
        add_status(b, STREAMS_MISSING_CLIENT_TAGS,
                   arena_printf(b->arena, "The member lacks the setting client.tag.%.255s.", tag));
}

static bool has_endpoint_changed(const struct streams_beat *b)
{
    const struct StreamsGroupMemberMetadataValue_Endpoint *now = b->extra.stored.user_endpoint;
    const struct StreamsGroupMemberMetadataValue_Endpoint *was =
        b->old ? b->old->streams->stored.user_endpoint : NULL;

    if (!was || !now)
        return was != now;
    return !slice_eq(was->host, now->host) || was->port != now->port;
}

/* Returns true if the member reports other tasks than those assigned to it. A lost response may have had new
 * tasks without a new epoch, so the next response must repeat the tasks. */
static bool may_have_missed_tasks(const struct streams_beat *b)
{
    if (b->owned.n < 0)
        return false;
    return b->owned.n != b->m.assigned.n ||
           !owns_only_assigned(&b->m, (struct assignment){b->owned.v, b->owned.n});
}

/* Puts the member's tasks and the group's endpoints into the response, each only if the member may lack the
 * current ones. The endpoints have their own epoch, which the member sends back. */
static void put_tasks_and_endpoints(const struct topology *t, struct streams_beat *b, bool tasks_changed)
{
    struct StreamsGroupHeartbeatResponse *out = b->out;

    if (b->in->member_epoch == 0 || tasks_changed || may_have_missed_tasks(b)) {
        TASKS_TO_IDS(b->r->arena, t, b->m.assigned, TASK_ACTIVE, StreamsGroupHeartbeatResponse_TaskIds,
                     out->active_tasks);
        TASKS_TO_IDS(b->r->arena, t, b->m.assigned, TASK_STANDBY, StreamsGroupHeartbeatResponse_TaskIds,
                     out->standby_tasks);
        out->warmup_tasks.n = 0;
    }
    const bool serves_other_partitions = tasks_changed && b->extra.stored.user_endpoint;
    const bool has_lost_endpoint = b->mg && b->mg->streams->endpoint_removed;
    if (has_endpoint_changed(b) || serves_other_partitions || has_lost_endpoint)
        b->endpoints_epoch = group_next_epoch(b->endpoints_epoch);
    if (b->endpoints_epoch != b->in->endpoint_information_epoch) {
        int32_t n;
        struct modern_member **members = list_members(b, &n);

        streams_put_endpoints(t, members, n, b->r);
    }
    if (!b->mg) /* as in Kafka, a new group begins with 0 in any case */
        b->endpoints_epoch = 0;
    out->endpoint_information_epoch = b->endpoints_epoch;
}

/* ---- What isn't stored ---- */

/* Copies the task offsets that a member has reported into the group's heap. They are only hints for the
 * assignor, so the old ones stay if there is no memory. */
static void keep_offsets(const struct step *s, struct group *g, struct task_offsets *to,
                         struct task_offsets from)
{
    size_t size = (size_t)from.n * sizeof(from.v[0]);

    if (!group_may_grow(s, g, growth_between((size_t)to->n * sizeof(to->v[0]), size)))
        return;
    heap_free(g->heap, to->v);
    to->v = size > 0 ? memcpy(heap_alloc(g->heap, size), from.v, size) : NULL;
    to->n = from.n;
}

/* Keeps the results of a heartbeat that no record stores. It runs once the heartbeat's records are applied,
 * because a new group or member doesn't exist before. */
static void remember_heartbeat(struct step *s, const struct streams_beat *b)
{
    struct group *g = group_find(s->gs, b->in->group_id);
    struct streams_group *sg = g->modern->streams;
    struct modern_member *m = map_get(&g->modern->members, b->in->member_id);

    sg->delayed_until = b->delayed_until;
    sg->endpoints_epoch = b->endpoints_epoch;
    if (b->in->member_epoch >= 0)
        sg->endpoint_removed = false;
    if (b->in->shutdown_application && !sg->shutdown_by.p && !membership_is_empty(g))
        membership_set_text(g->modern, &sg->shutdown_by, b->in->member_id);
    if (m && b->in->task_offsets.n >= 0)
        keep_offsets(s, g, &m->streams->offsets, b->extra.offsets);
    if (m && b->in->task_end_offsets.n >= 0)
        keep_offsets(s, g, &m->streams->end_offsets, b->extra.end_offsets);
}

void streams_appended(struct step *s, enum err err)
{
    if (!err && s->gs->unfinished.streams_beat)
        remember_heartbeat(s, s->gs->unfinished.streams_beat);
}

/* ---- The heartbeat ---- */

/* Runs the three steps for a checked heartbeat of a member that joins or stays, and fills in the response. */
static void decide_heartbeat(struct step *s, struct group *g, struct streams_beat *b)
{
    const struct group_config *config = &s->gs->config;
    struct slice group = b->in->group_id;
    struct group_timing timing = group_timing(s->gs, PROTOCOL_STREAMS, group);
    bool new_topology = !b->mg || !b->mg->streams->topology;

    if (config->streams_settings_of)
        b->settings = config->streams_settings_of(config->arg, group, b->arena);
    if (g && !b->mg) /* the streams group replaces an empty classic group */
        g->type->record_end(s, g);
    if (new_topology)
        streams_record_topology(s, group);
    if (b->old)
        membership_renew_session(s, g, b->old);
    const bool member_changed = update_member(s, b);
    update_epoch(s, b, member_changed || new_topology);
    const char *delayed = update_target(s, b, timing.assignment_interval_ms);
    const struct modern_member before = b->m;
    if (b->m.state != CONSUMER_STABLE || b->m.epoch != b->target_epoch)
        reconcile_tasks(b);
    if (!b->old || reconcile_has_changed(&before, &b->m))
        streams_membership.record_current(s, group, &b->m);
    membership_start_session(s, group, b->m.id);

    b->out->member_epoch = b->m.epoch;
    b->out->heartbeat_interval_ms = timing.heartbeat_interval_ms;
    b->out->task_offset_interval_ms = TASK_OFFSET_INTERVAL_MS;
    b->out->acceptable_recovery_lag = ACCEPTABLE_RECOVERY_LAG;
    put_statuses(s->topology, b, delayed);
    put_tasks_and_endpoints(s->topology, b, !assignment_same(before.assigned, b->m.assigned));
}

static struct streams_beat *beat_new(struct step *s, struct modern_group *mg, struct step_request *r)
{
    struct streams_beat *b = arena_alloc(&s->fx->arena, sizeof(*b));

    *b = (struct streams_beat){.r = r, .in = r->in, .out = r->out, .arena = &s->fx->arena, .mg = mg};
    b->epoch = b->target_epoch = CONSUMER_NEW_GROUP_EPOCH;
    if (mg) {
        s->topology = streams_topology_of(s->gs, mg);
        b->epoch = mg->epoch;
        b->target_epoch = mg->assignment_epoch;
        b->endpoints_epoch = mg->streams->endpoints_epoch;
        b->delayed_until = mg->streams->delayed_until;
    }
    return b;
}

void streams_heartbeat(struct step *s, struct step_request *r)
{
    const heartbeat_request *in = r->in;
    struct group *g = group_find(s->gs, in->group_id);
    struct streams_beat *b = beat_new(s, membership_of(g, &streams_type), r);
    struct refusal why = check_request(in);
    bool leaves = in->member_epoch < 0;

    if (!why.err)
        why = find_member(s, g, b);
    if (!why.err && !leaves)
        why = check_topology(s, b);
    if (!why.err && !leaves)
        why = check_owned_tasks(s->topology, b);
    if (why.err) {
        b->out->error_code = err_wire(why.err);
        b->out->error_message = SLICE(why.why);
        group_respond(s, r);
        return;
    }
    b->out->member_id = in->member_id;
    b->out->member_epoch = in->member_epoch;
    if (leaves)
        membership_leave(s, g, b->old, in->member_epoch);
    else
        decide_heartbeat(s, g, b);
    if (s->fx->records.n > 0)
        s->gs->unfinished.streams_beat = b;
    else
        remember_heartbeat(s, b);
    group_respond_committed(s, r);
}
