#include "requests.h"

enum { MINUTE_MS = 60000 };
enum { CONSUMER = -1 };                   /* as a replica id */
enum { OPERATION_SET, OPERATION_DELETE }; /* of IncrementalAlterConfigs */

/* Returns a copy of the text. NULL becomes the empty string, which is the default of most fields. */
static struct slice copy_text(struct arena *a, const char *text)
{
    return text ? arena_copy(a, SLICE(text)) : SLICE("");
}

static int32_t *copy_ids(struct arena *a, struct ids ids)
{
    return memcpy(arena_array(a, int32_t, ids.n), ids.v, array_bytes((size_t)ids.n, sizeof(*ids.v)));
}

/* ---- Topics ---- */

static void add_setting(struct arena *a, struct CreateTopicsRequest_CreatableTopic *topic, struct slice name,
                        struct slice value)
{
    struct CreateTopicsRequest_CreatableTopicConfig *settings =
        arena_array(a, *settings, topic->configs.n + 1);

    for (int i = 0; i < topic->configs.n; i++)
        settings[i] = topic->configs.v[i];
    settings[topic->configs.n].name = arena_copy(a, name);
    settings[topic->configs.n].value = arena_copy(a, value);
    topic->configs.v = settings;
    topic->configs.n++;
}

void add_topic_setting(struct arena *a, struct CreateTopicsRequest *in, const char *name, const char *value)
{
    add_setting(a, &in->topics.v[0], SLICE(name), SLICE(value));
}

static void add_settings(struct arena *a, struct CreateTopicsRequest_CreatableTopic *topic, const char *text)
{
    while (*text) {
        const size_t len = strcspn(text, ",");
        const size_t name_len = strcspn(text, "=");

        add_setting(a, topic, slice_of(text, name_len), slice_of(text + name_len + 1, len - name_len - 1));
        text += len + (text[len] == ',');
    }
}

/* Kafka accepts either an assignment or the numbers of partitions and replicas, so the numbers become -1. */
static void assign(struct arena *a, struct CreateTopicsRequest_CreatableTopic *topic, struct ids brokers)
{
    PROTO_ARRAY_NEW(a, CreateTopicsRequest_CreatableReplicaAssignment, topic->assignments,
                    topic->num_partitions);
    for (int i = 0; i < topic->assignments.n; i++) {
        topic->assignments.v[i].partition_index = i;
        topic->assignments.v[i].broker_ids.v = copy_ids(a, brokers);
        topic->assignments.v[i].broker_ids.n = brokers.n;
    }
    topic->num_partitions = -1;
    topic->replication_factor = -1;
}

struct CreateTopicsRequest *build_CreateTopics(struct arena *a, struct CreateTopics_options o)
{
    struct CreateTopicsRequest *in = proto_new(&CreateTopicsRequest_type, a, 1);

    in->timeout_ms = o.timeout_ms ?: MINUTE_MS;
    in->validate_only = o.validate_only;
    PROTO_ARRAY_NEW(a, CreateTopicsRequest_CreatableTopic, in->topics, o.topics ?: 1);
    for (int i = 0; i < in->topics.n; i++) {
        struct CreateTopicsRequest_CreatableTopic *topic = &in->topics.v[i];

        topic->name = copy_text(a, o.topics ? arena_printf(a, "%s%d", o.topic, i) : o.topic);
        topic->num_partitions = o.partitions ?: 1;
        topic->replication_factor = (int16_t)(o.replicas ?: 1);
        if (o.brokers.n > 0)
            assign(a, topic, o.brokers);
        if (o.settings)
            add_settings(a, topic, o.settings);
    }
    return in;
}

struct CreatePartitionsRequest *build_CreatePartitions(struct arena *a, struct CreatePartitions_options o)
{
    struct CreatePartitionsRequest *in = proto_new(&CreatePartitionsRequest_type, a, 1);

    in->timeout_ms = o.timeout_ms ?: MINUTE_MS;
    PROTO_ARRAY_NEW(a, CreatePartitionsRequest_CreatePartitionsTopic, in->topics, 1);
    in->topics.v->name = copy_text(a, o.topic);
    in->topics.v->count = o.partitions;
    in->topics.v->assignments.n = -1; /* the controller chooses the brokers */
    return in;
}

struct DeleteTopicsRequest *build_DeleteTopics(struct arena *a, struct DeleteTopics_options o)
{
    struct DeleteTopicsRequest *in = proto_new(&DeleteTopicsRequest_type, a, 1);
    struct DeleteTopicsRequest_DeleteTopicState *topic = arena_array(a, *topic, 1);

    in->timeout_ms = o.timeout_ms ?: MINUTE_MS;
    topic->name = o.topic ? copy_text(a, o.topic) : SLICE_NULL;
    topic->topic_id = o.topic_id;
    if (o.version > 0 && o.version < 6) {
        in->topic_names.v = &topic->name;
        in->topic_names.n = 1;
    } else {
        in->topics.v = topic;
        in->topics.n = 1;
    }
    return in;
}

struct MetadataRequest *build_Metadata(struct arena *a, struct Metadata_options o)
{
    struct MetadataRequest *in = proto_new(&MetadataRequest_type, a, 1);

    in->allow_auto_topic_creation = o.may_create;
    in->topics.n = -1;
    if (o.topic) {
        PROTO_ARRAY_NEW(a, MetadataRequest_MetadataRequestTopic, in->topics, 1);
        in->topics.v->name = copy_text(a, o.topic);
    }
    return in;
}

/* ---- Records and offsets ---- */

struct FetchRequest *build_Fetch(struct arena *a, struct Fetch_options o)
{
    struct FetchRequest *in = proto_new(&FetchRequest_type, a, 1);
    struct FetchRequest_FetchTopic *topic = PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, 1);

    in->max_wait_ms = o.max_wait_ms;
    in->min_bytes = o.min_bytes;
    in->max_bytes = o.max_bytes ?: INT32_MAX;
    in->isolation_level = o.read_committed;
    if (o.follower) {
        in->replica_state.replica_id = o.follower;
        in->replica_state.replica_epoch = o.follower_epoch;
    }
    topic->topic = copy_text(a, o.topic);
    topic->topic_id = o.topic_id;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, topic->partitions, o.partitions ?: 1);
    for (int i = 0; i < topic->partitions.n; i++) {
        topic->partitions.v[i].partition = o.partition + i;
        topic->partitions.v[i].fetch_offset = o.offset;
        topic->partitions.v[i].partition_max_bytes = o.partition_max_bytes ?: 1 << 20;
    }
    return in;
}

struct ListOffsetsRequest *build_ListOffsets(struct arena *a, struct ListOffsets_options o)
{
    struct ListOffsetsRequest *in = proto_new(&ListOffsetsRequest_type, a, 1);
    struct ListOffsetsRequest_ListOffsetsTopic *topic =
        PROTO_ARRAY_NEW(a, ListOffsetsRequest_ListOffsetsTopic, in->topics, 1);

    in->replica_id = CONSUMER;
    in->isolation_level = o.read_committed;
    in->timeout_ms = o.timeout_ms;
    topic->name = copy_text(a, o.topic);
    PROTO_ARRAY_NEW(a, ListOffsetsRequest_ListOffsetsPartition, topic->partitions, o.partitions ?: 1);
    for (int i = 0; i < topic->partitions.n; i++) {
        topic->partitions.v[i].partition_index = o.partition + i;
        topic->partitions.v[i].timestamp = o.timestamp;
    }
    return in;
}

struct DeleteRecordsRequest *build_DeleteRecords(struct arena *a, struct DeleteRecords_options o)
{
    struct DeleteRecordsRequest *in = proto_new(&DeleteRecordsRequest_type, a, 1);
    struct DeleteRecordsRequest_DeleteRecordsTopic *topic =
        PROTO_ARRAY_NEW(a, DeleteRecordsRequest_DeleteRecordsTopic, in->topics, 1);

    in->timeout_ms = o.timeout_ms;
    topic->name = copy_text(a, o.topic);
    PROTO_ARRAY_NEW(a, DeleteRecordsRequest_DeleteRecordsPartition, topic->partitions, 1);
    topic->partitions.v->partition_index = o.partition;
    topic->partitions.v->offset = o.before;
    return in;
}

struct OffsetCommitRequest *build_OffsetCommit(struct arena *a, struct OffsetCommit_options o)
{
    struct OffsetCommitRequest *in = proto_new(&OffsetCommitRequest_type, a, 1);
    struct OffsetCommitRequest_OffsetCommitRequestTopic *topic =
        PROTO_ARRAY_NEW(a, OffsetCommitRequest_OffsetCommitRequestTopic, in->topics, 1);
    const struct slice metadata = o.metadata.p ? arena_copy(a, o.metadata) : SLICE("");

    in->group_id = copy_text(a, o.group);
    if (o.member) {
        in->member_id = copy_text(a, o.member);
        in->generation_id_or_member_epoch = o.generation;
    }
    topic->name = copy_text(a, o.topic);
    topic->topic_id = o.topic_id;
    PROTO_ARRAY_NEW(a, OffsetCommitRequest_OffsetCommitRequestPartition, topic->partitions,
                    o.partitions ?: 1);
    for (int i = 0; i < topic->partitions.n; i++) {
        topic->partitions.v[i].partition_index = o.partition + i;
        topic->partitions.v[i].committed_offset = o.offset;
        topic->partitions.v[i].committed_metadata = metadata;
    }
    return in;
}

/* ---- What an operator changes ---- */

struct IncrementalAlterConfigsRequest *build_IncrementalAlterConfigs(struct arena *a,
                                                                     struct IncrementalAlterConfigs_options o)
{
    struct IncrementalAlterConfigsRequest *in = proto_new(&IncrementalAlterConfigsRequest_type, a, 1);
    struct IncrementalAlterConfigsRequest_AlterConfigsResource *resource =
        PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    struct IncrementalAlterConfigsRequest_AlterableConfig *change =
        PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterableConfig, resource->configs, 1);

    resource->resource_type = (int8_t)o.type;
    resource->resource_name = copy_text(a, o.resource);
    change->name = copy_text(a, o.name);
    change->config_operation = o.value ? OPERATION_SET : OPERATION_DELETE;
    change->value = o.value ? copy_text(a, o.value) : SLICE_NULL;
    return in;
}

struct AlterPartitionReassignmentsRequest *build_AlterPartitionReassignments(
    struct arena *a, struct AlterPartitionReassignments_options o)
{
    struct AlterPartitionReassignmentsRequest *in = proto_new(&AlterPartitionReassignmentsRequest_type, a, 1);
    struct AlterPartitionReassignmentsRequest_ReassignableTopic *topic =
        PROTO_ARRAY_NEW(a, AlterPartitionReassignmentsRequest_ReassignableTopic, in->topics, 1);
    struct AlterPartitionReassignmentsRequest_ReassignablePartition *partition =
        PROTO_ARRAY_NEW(a, AlterPartitionReassignmentsRequest_ReassignablePartition, topic->partitions, 1);

    in->timeout_ms = o.timeout_ms ?: MINUTE_MS;
    topic->name = copy_text(a, o.topic);
    partition->partition_index = o.partition;
    if (o.brokers.n > 0) { /* otherwise the list stays null, which cancels */
        partition->replicas.v = copy_ids(a, o.brokers);
        partition->replicas.n = o.brokers.n;
    }
    return in;
}

struct ElectLeadersRequest *build_ElectLeaders(struct arena *a, struct ElectLeaders_options o)
{
    struct ElectLeadersRequest *in = proto_new(&ElectLeadersRequest_type, a, 1);

    in->timeout_ms = o.timeout_ms ?: MINUTE_MS;
    in->election_type = o.is_unclean;
    in->topic_partitions.n = -1;
    if (o.topic) {
        PROTO_ARRAY_NEW(a, ElectLeadersRequest_TopicPartitions, in->topic_partitions, 1);
        in->topic_partitions.v->topic = copy_text(a, o.topic);
        in->topic_partitions.v->partitions.v = copy_ids(a, (struct ids){&o.partition, 1});
        in->topic_partitions.v->partitions.n = 1;
    }
    return in;
}

struct UpdateFeaturesRequest *build_UpdateFeatures(struct arena *a, struct UpdateFeatures_options o)
{
    struct UpdateFeaturesRequest *in = proto_new(&UpdateFeaturesRequest_type, a, 1);
    struct UpdateFeaturesRequest_FeatureUpdateKey *update =
        PROTO_ARRAY_NEW(a, UpdateFeaturesRequest_FeatureUpdateKey, in->feature_updates, 1);

    in->timeout_ms = o.timeout_ms ?: MINUTE_MS;
    in->validate_only = o.validate_only;
    update->feature = copy_text(a, o.feature);
    update->max_version_level = (int16_t)o.level;
    if (o.upgrade_type)
        update->upgrade_type = (int8_t)o.upgrade_type;
    return in;
}
