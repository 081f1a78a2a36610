#include "broker/services/group/membership.h"
#include "proto/records/ConsumerGroupCurrentMemberAssignment.h"
#include "proto/records/ConsumerGroupMemberMetadata.h"
#include "proto/records/ConsumerGroupMetadata.h"
#include "proto/records/ConsumerGroupPartitionMetadata.h"
#include "proto/records/ConsumerGroupTargetAssignmentMember.h"

/* The records of a consumer group (KIP-848): the five of membership.h, and one for each regular
 * expression. */

/* ---- Writing ---- */

void consumer_record_group(struct step *s, struct slice group, int32_t epoch, int64_t topics_hash)
{
    struct ConsumerGroupMetadataKey key = {.group_id = group};
    struct ConsumerGroupMetadataValue value = {.epoch = epoch, .metadata_hash = topics_hash};

    group_record_add(s, CONSUMER_GROUP_RECORD, &key, 0, &value);
}

void consumer_record_member(struct step *s, struct slice group, const struct modern_member *m)
{
    struct ConsumerGroupMemberMetadataKey key = {.group_id = group, .member_id = m->id};
    struct ConsumerGroupMemberMetadataValue_ClassicMemberMetadata classic;
    struct ConsumerGroupMemberMetadataValue value;

    proto_defaults(&ConsumerGroupMemberMetadataValue_type, &value);
    value.instance_id = m->instance_id;
    value.rack_id = m->rack_id;
    value.client_id = m->client_id;
    value.client_host = m->client_host;
    value.subscribed_topic_names.v = m->own.v;
    value.subscribed_topic_names.n = m->own.n;
    value.subscribed_topic_regex = m->regex.p ? m->regex : SLICE(""); /* Kafka never has null here */
    value.rebalance_timeout_ms = m->rebalance_timeout_ms;
    value.server_assignor = m->assignor;
    if (m->classic) {
        classic.session_timeout_ms = m->classic_session_ms;
        PROTO_ARRAY_NEW(&s->fx->arena, ConsumerGroupMemberMetadataValue_ClassicProtocol,
                        classic.supported_protocols, m->classic->n);
        for (int32_t i = 0; i < m->classic->n; i++) {
            classic.supported_protocols.v[i].name = m->classic->v[i].name;
            classic.supported_protocols.v[i].metadata = m->classic->v[i].metadata;
        }
        value.classic_member_metadata = &classic;
    }
    group_record_add(s, CONSUMER_MEMBER_RECORD, &key, 0, &value);
}

void consumer_record_target(struct step *s, struct slice group, struct slice member, struct assignment target)
{
    struct ConsumerGroupTargetAssignmentMemberKey key = {.group_id = group, .member_id = member};
    struct ConsumerGroupTargetAssignmentMemberValue value;

    ASSIGNMENT_TO_TOPICS(&s->fx->arena, target, ConsumerGroupTargetAssignmentMemberValue_TopicPartition,
                         value.topic_partitions);
    group_record_add(s, CONSUMER_TARGET_RECORD, &key, 0, &value);
}

typedef struct ConsumerGroupCurrentMemberAssignmentValue_TopicPartitions current_topic;

static current_topic *encode_current_assignment(struct arena *a, struct assignment has, int32_t *n)
{
    *n = assignment_count_topics(has);
    current_topic *v = proto_new(&ConsumerGroupCurrentMemberAssignmentValue_TopicPartitions_type, a, *n);
    for (int32_t i = 0; i < *n; i++) {
        struct assignment topic = assignment_next_topic(&has);
        v[i].topic_id = topic.v[0].topic_id;
        v[i].partitions.v = partition_numbers(a, topic);
        v[i].assignment_epochs.v = partition_epochs(a, topic);
        v[i].partitions.n = v[i].assignment_epochs.n = topic.n;
    }
    return v;
}

void consumer_record_current(struct step *s, struct slice group, const struct modern_member *m)
{
    struct ConsumerGroupCurrentMemberAssignmentKey key = {.group_id = group, .member_id = m->id};
    struct ConsumerGroupCurrentMemberAssignmentValue value;
    struct arena *a = &s->fx->arena;

    proto_defaults(&ConsumerGroupCurrentMemberAssignmentValue_type, &value);
    value.member_epoch = m->epoch;
    value.previous_member_epoch = m->previous_epoch;
    value.state = (int8_t)m->state;
    value.assigned_partitions.v = encode_current_assignment(a, m->assigned, &value.assigned_partitions.n);
    value.partitions_pending_revocation.v =
        encode_current_assignment(a, m->revoking, &value.partitions_pending_revocation.n);
    group_record_add(s, CONSUMER_CURRENT_RECORD, &key, 0, &value);
}

void consumer_record_end(struct step *s, const struct group *g)
{
    struct ConsumerGroupPartitionMetadataKey key = {.group_id = g->id};

    patterns_record_unused(s, g->id, g->modern, NULL, 0, NULL);
    /* Kafka 4.0 may have written a record of the group's topics. Kafka would revive the group from it. */
    group_record_add(s, CONSUMER_TOPICS_RECORD, &key, 0, NULL);
    membership_record_end(s, g);
}

/* ---- Replay ---- */

static void replay_classic_metadata(struct groups *gs, struct modern_group *mg, struct modern_member *m,
                                    const struct ConsumerGroupMemberMetadataValue_ClassicMemberMetadata *v)
{
    int32_t n = v->supported_protocols.n;
    member_protocol *protocols = arena_array(&gs->scratch, protocols[0], n);

    for (int32_t i = 0; i < n; i++)
        protocols[i] = (member_protocol){.name = v->supported_protocols.v[i].name,
                                         .metadata = v->supported_protocols.v[i].metadata};
    m->classic = member_protocols_copy(mg->heap, protocols, n);
    votes_add(&mg->votes, m->classic);
    m->classic_session_ms = v->session_timeout_ms;
}

static void replay_member(struct groups *gs, struct modern_group *mg, struct slice id,
                          const struct ConsumerGroupMemberMetadataValue *v)
{
    struct modern_member *m = membership_find_or_add(mg, id);

    heap_free(mg->heap, m->own.v);
    m->own = topic_names_copy(mg->heap, v->subscribed_topic_names.v, v->subscribed_topic_names.n);
    subscribers_remove(mg, m);
    membership_set_text(mg, &m->regex, v->subscribed_topic_regex);
    subscribers_add(mg, m);
    consumer_refresh_topics(gs, mg, m, NULL);
    membership_set_instance_id(mg, m, v->instance_id);
    membership_set_text(mg, &m->rack_id, v->rack_id);
    membership_set_text(mg, &m->client_id, v->client_id);
    membership_set_text(mg, &m->client_host, v->client_host);
    membership_set_text(mg, &m->assignor, v->server_assignor);
    m->rebalance_timeout_ms = v->rebalance_timeout_ms;
    votes_remove(&mg->votes, m->classic);
    heap_free(mg->heap, m->classic);
    m->classic = NULL;
    if (v->classic_member_metadata && v->classic_member_metadata->supported_protocols.n > 0)
        replay_classic_metadata(gs, mg, m, v->classic_member_metadata);
}

/* Converts a stored assignment. Old records have no per-partition epochs, so the member's epoch is used. */
static struct assignment decode_current_assignment(struct arena *a, const current_topic *v, int32_t n,
                                                   int32_t epoch)
{
    struct assignment to = {0};
    int32_t sum = 0;

    for (int32_t i = 0; i < n; i++)
        sum += v[i].partitions.n;
    to.v = arena_array(a, to.v[0], sum);
    for (int32_t i = 0; i < n; i++) {
        const bool has_epochs = v[i].assignment_epochs.n == v[i].partitions.n;

        for (int32_t j = 0; j < v[i].partitions.n; j++)
            to.v[to.n++] = (struct assigned){
                .topic_id = v[i].topic_id,
                .partition = v[i].partitions.v[j],
                .epoch = has_epochs ? v[i].assignment_epochs.v[j] : max(epoch, 0),
            };
    }
    return assignment_normalize(to);
}

static void replay_current_assignment(struct groups *gs, struct modern_group *mg, struct slice id,
                                      const struct ConsumerGroupCurrentMemberAssignmentValue *v)
{
    struct modern_member *m = membership_find_or_add(mg, id);

    m->epoch = v->member_epoch;
    m->previous_epoch = v->previous_member_epoch;
    m->state = (enum consumer_state)v->state;
    membership_set_current(mg, m,
                           decode_current_assignment(&gs->scratch, v->assigned_partitions.v,
                                                     v->assigned_partitions.n, v->member_epoch),
                           decode_current_assignment(&gs->scratch, v->partitions_pending_revocation.v,
                                                     v->partitions_pending_revocation.n, v->member_epoch));
}

static void replay_target(struct groups *gs, struct modern_group *mg, struct slice id,
                          const struct ConsumerGroupTargetAssignmentMemberValue *v)
{
    struct assignment target;

    ASSIGNMENT_FROM_TOPICS(&gs->scratch, v->topic_partitions, &target);
    membership_set_target(mg, membership_find_or_add(mg, id), target);
}

void consumer_apply(struct groups *gs, struct modern_group *mg, int16_t record, struct slice name,
                    const void *value)
{
    if (record == CONSUMER_GROUP_RECORD) {
        const struct ConsumerGroupMetadataValue *v = value;

        mg->epoch = v->epoch;
        mg->topics_hash = v->metadata_hash;
    } else if (record == CONSUMER_PATTERN_RECORD) {
        patterns_replay(gs, mg, name, value);
    } else if (record == CONSUMER_MEMBER_RECORD) {
        replay_member(gs, mg, name, value);
    } else if (record == CONSUMER_TARGET_RECORD) {
        replay_target(gs, mg, name, value);
    } else {
        replay_current_assignment(gs, mg, name, value);
    }
}
