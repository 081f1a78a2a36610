/* Authorization, tested through the protocol: every API is sent to a node whose authorizer denies everything. */
#include "broker/api/handlers.h"
#include "broker/node/node.h"
#include "broker/request/net.h"
#include "broker/services/share/state/share_entry.h"
#include "proto/all_messages.h"
#include "proto/schema/Strays.h"
#include "proto/scrub_codes.h"
#include "tests/unit/broker/support/node_world.h"

static const struct authorizer refuses = {.super_users = NULL};

#define TOPICS(type, field)                                                                                  \
    PROTO_ARRAY_NEW(a, type, in->topics, 1);                                                                 \
    in->topics.v[0].field = SLICE("t")

#define REQUEST(api) struct api##Request *in = node_in(w, 0, API_##api)

static const void *of_produce(struct node_world *w, struct arena *a)
{
    const struct node_batch b = {.producer_id = -1, .n = 1};
    const void *in;

    node_produce_make(w, 0, "t", 0, -1, &b, &in);
    return in;
}

static const void *of_fetch(struct node_world *w, struct arena *a)
{
    return node_fetch_in(w, 0, "t", 0, 0, 0, 1);
}

static const void *of_list_offsets(struct node_world *w, struct arena *a)
{
    return WIRE_BUILD(&w->requests[0], ListOffsets, .topic = "t");
}

static const void *of_metadata(struct node_world *w, struct arena *a)
{
    return WIRE_BUILD(&w->requests[0], Metadata, .topic = "t", .may_create = true);
}

static const void *of_coordinator(struct node_world *w, struct arena *a)
{
    REQUEST(FindCoordinator);
    in->key = SLICE("group");
    return in;
}

static const void *of_create(struct node_world *w, struct arena *a)
{
    return WIRE_BUILD(&w->requests[0], CreateTopics, .topic = "t");
}

static const void *of_delete(struct node_world *w, struct arena *a)
{
    static struct slice name;
    REQUEST(DeleteTopics);
    name = SLICE("t");
    in->topic_names.v = &name;
    in->topic_names.n = 1;
    return in;
}

static const void *of_delete_records(struct node_world *w, struct arena *a)
{
    return WIRE_BUILD(&w->requests[0], DeleteRecords, .topic = "t");
}

static const void *of_producer_id(struct node_world *w, struct arena *a)
{
    REQUEST(InitProducerId);
    in->transactional_id = SLICE_NULL;
    return in;
}

static const void *of_epoch_end(struct node_world *w, struct arena *a)
{
    REQUEST(OffsetForLeaderEpoch);
    TOPICS(OffsetForLeaderEpochRequest_OffsetForLeaderTopic, topic);
    PROTO_ARRAY_NEW(a, OffsetForLeaderEpochRequest_OffsetForLeaderPartition, in->topics.v[0].partitions, 1);
    return in;
}

static const void *of_describe(struct node_world *w, struct arena *a)
{
    REQUEST(DescribeConfigs);
    PROTO_ARRAY_NEW(a, DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = 2;
    in->resources.v[0].resource_name = SLICE("t");
    return in;
}

static const void *of_alter(struct node_world *w, struct arena *a)
{
    REQUEST(AlterConfigs);
    PROTO_ARRAY_NEW(a, AlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = 2;
    in->resources.v[0].resource_name = SLICE("t");
    return in;
}

static const void *of_alter_some(struct node_world *w, struct arena *a)
{
    REQUEST(IncrementalAlterConfigs);
    PROTO_ARRAY_NEW(a, IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = 2;
    in->resources.v[0].resource_name = SLICE("t");
    return in;
}

static const void *of_dir_moves(struct node_world *w, struct arena *a)
{
    REQUEST(AlterReplicaLogDirs);
    PROTO_ARRAY_NEW(a, AlterReplicaLogDirsRequest_AlterReplicaLogDir, in->dirs, 1);
    PROTO_ARRAY_NEW(a, AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic, in->dirs.v[0].topics, 1);
    in->dirs.v[0].topics.v[0].partitions.v = arena_alloc(a, sizeof(int32_t));
    in->dirs.v[0].topics.v[0].partitions.n = 1;
    return in;
}

static const void *of_log_dirs(struct node_world *w, struct arena *a)
{
    REQUEST(DescribeLogDirs);
    return in;
}

static const void *of_grow(struct node_world *w, struct arena *a)
{
    return WIRE_BUILD(&w->requests[0], CreatePartitions, .topic = "t", .partitions = 2);
}

static const void *of_cluster(struct node_world *w, struct arena *a)
{
    REQUEST(DescribeCluster);
    in->include_cluster_authorized_operations = true;
    return in;
}

static const void *of_new_acl(struct node_world *w, struct arena *a)
{
    REQUEST(CreateAcls);
    PROTO_ARRAY_NEW(a, CreateAclsRequest_AclCreation, in->creations, 1);
    return in;
}

static const void *of_old_acl(struct node_world *w, struct arena *a)
{
    REQUEST(DeleteAcls);
    PROTO_ARRAY_NEW(a, DeleteAclsRequest_DeleteAclsFilter, in->filters, 1);
    return in;
}

static const void *of_new_quota(struct node_world *w, struct arena *a)
{
    REQUEST(AlterClientQuotas);
    PROTO_ARRAY_NEW(a, AlterClientQuotasRequest_EntryData, in->entries, 1);
    return in;
}

static const void *of_producers(struct node_world *w, struct arena *a)
{
    static int32_t zero;
    REQUEST(DescribeProducers);
    TOPICS(DescribeProducersRequest_TopicRequest, name);
    in->topics.v[0].partition_indexes.v = &zero;
    in->topics.v[0].partition_indexes.n = 1;
    return in;
}

static const void *of_list_configs(struct node_world *w, struct arena *a)
{
    REQUEST(ListConfigResources);
    return in;
}

static const void *of_pages(struct node_world *w, struct arena *a)
{
    REQUEST(DescribeTopicPartitions);
    TOPICS(DescribeTopicPartitionsRequest_TopicRequest, name);
    return in;
}

static const void *of_commit(struct node_world *w, struct arena *a)
{
    return WIRE_BUILD(&w->requests[0], OffsetCommit, .topic = "t");
}

static struct slice group = {(uint8_t *)"g", 1};

static const void *of_offsets(struct node_world *w, struct arena *a)
{
    REQUEST(OffsetFetch);
    PROTO_ARRAY_NEW(a, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
    in->groups.v[0].group_id = group;
    return in;
}

static const void *of_groups(struct node_world *w, struct arena *a)
{
    REQUEST(DescribeGroups);
    in->groups.v = &group;
    in->groups.n = 1;
    return in;
}

static const void *of_streams_groups(struct node_world *w, struct arena *a)
{
    REQUEST(StreamsGroupDescribe);
    in->group_ids.v = &group;
    in->group_ids.n = 1;
    return in;
}

static const void *of_members(struct node_world *w, struct arena *a)
{
    REQUEST(ConsumerGroupDescribe);
    in->group_ids.v = &group;
    in->group_ids.n = 1;
    return in;
}

static const void *of_share_members(struct node_world *w, struct arena *a)
{
    REQUEST(ShareGroupDescribe);
    in->group_ids.v = &group;
    in->group_ids.n = 1;
    return in;
}

static const void *of_share_offsets(struct node_world *w, struct arena *a)
{
    REQUEST(DescribeShareGroupOffsets);
    PROTO_ARRAY_NEW(a, DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestGroup, in->groups, 1);
    return in;
}

static const void *of_deletion(struct node_world *w, struct arena *a)
{
    REQUEST(DeleteGroups);
    in->groups_names.v = &group;
    in->groups_names.n = 1;
    return in;
}

static struct slice id = {(uint8_t *)"x", 1};

static const void *of_partitions(struct node_world *w, struct arena *a)
{
    REQUEST(AddPartitionsToTxn);
    PROTO_ARRAY_NEW(a, AddPartitionsToTxnRequest_AddPartitionsToTxnTopic, in->v3_and_below_topics, 1);
    in->v3_and_below_topics.v[0].name = SLICE("t");
    in->v3_and_below_topics.v[0].partitions.v = arena_alloc(a, sizeof(int32_t));
    in->v3_and_below_topics.v[0].partitions.n = 1;
    return in;
}

static const void *of_markers(struct node_world *w, struct arena *a)
{
    REQUEST(WriteTxnMarkers);
    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarker, in->markers, 1);
    PROTO_ARRAY_NEW(a, WriteTxnMarkersRequest_WritableTxnMarkerTopic, in->markers.v[0].topics, 1);
    in->markers.v[0].topics.v[0].name = SLICE("t");
    in->markers.v[0].topics.v[0].partition_indexes.v = arena_alloc(a, sizeof(int32_t));
    in->markers.v[0].topics.v[0].partition_indexes.n = 1;
    return in;
}

static const void *of_share_state(struct node_world *w, struct arena *a, int16_t key)
{
    struct share_entry entry = {.group_id = SLICE("g")};
    void *in = node_in(w, 0, key);

    share_entries_write((struct share_entries){.v = &entry, .n = 1}, proto_api(key)->request, in, a);
    return in;
}

static const void *of_state_initialize(struct node_world *w, struct arena *a)
{
    return of_share_state(w, a, API_InitializeShareGroupState);
}

static const void *of_state_read(struct node_world *w, struct arena *a)
{
    return of_share_state(w, a, API_ReadShareGroupState);
}

static const void *of_state_write(struct node_world *w, struct arena *a)
{
    return of_share_state(w, a, API_WriteShareGroupState);
}

static const void *of_state_delete(struct node_world *w, struct arena *a)
{
    return of_share_state(w, a, API_DeleteShareGroupState);
}

static const void *of_state_summary(struct node_world *w, struct arena *a)
{
    return of_share_state(w, a, API_ReadShareGroupStateSummary);
}

static const void *of_txn_commit(struct node_world *w, struct arena *a)
{
    REQUEST(TxnOffsetCommit);
    TOPICS(TxnOffsetCommitRequest_TxnOffsetCommitRequestTopic, name);
    PROTO_ARRAY_NEW(a, TxnOffsetCommitRequest_TxnOffsetCommitRequestPartition, in->topics.v[0].partitions, 1);
    return in;
}

static const void *of_transactions(struct node_world *w, struct arena *a)
{
    REQUEST(DescribeTransactions);
    in->transactional_ids.v = &id;
    in->transactional_ids.n = 1;
    return in;
}

static const void *of_share_fetch(struct node_world *w, struct arena *a)
{
    struct ShareFetchRequest *in = node_in(w, 0, API_ShareFetch);

    in->group_id = SLICE("g");
    return in;
}

static const void *of_share_acknowledge(struct node_world *w, struct arena *a)
{
    struct ShareAcknowledgeRequest *in = node_in(w, 0, API_ShareAcknowledge);

    in->group_id = SLICE("g");
    return in;
}

#define TOPIC_REFUSED   "rrorCode\":29"
#define GROUP_REFUSED   "rrorCode\":30"
#define CLUSTER_REFUSED "rrorCode\":31"
#define ID_REFUSED      "rrorCode\":53"

struct refused {
    int16_t key, version;
    const void *(*in)(struct node_world *w, struct arena *a);
    const char *expected;
};
static const void *of_password(struct node_world *w, struct arena *a)
{
    struct AlterUserScramCredentialsRequest *in = node_in(w, 0, API_AlterUserScramCredentials);

    PROTO_ARRAY_NEW(a, AlterUserScramCredentialsRequest_ScramCredentialDeletion, in->deletions, 1);
    in->deletions.v[0].name = SLICE("alice");
    return in;
}

static const struct refused REFUSED[] = {
    {API_SaslHandshake, -1, NULL, "\"errorCode\":34"}, /* on a listener without SASL */
    {API_SaslAuthenticate, -1, NULL, "\"errorCode\":34"},
    {API_DescribeUserScramCredentials, -1, NULL, CLUSTER_REFUSED},
    {API_AlterUserScramCredentials, -1, of_password, CLUSTER_REFUSED},
    {API_Produce, 9, of_produce, TOPIC_REFUSED},
    {API_Fetch, 12, of_fetch, TOPIC_REFUSED},
    {API_ListOffsets, -1, of_list_offsets, TOPIC_REFUSED},
    {API_Metadata, -1, of_metadata, TOPIC_REFUSED},
    {API_OffsetCommit, -1, of_commit, GROUP_REFUSED},
    {API_OffsetFetch, -1, of_offsets, GROUP_REFUSED},
    {API_JoinGroup, -1, NULL, GROUP_REFUSED},
    {API_SyncGroup, 4, NULL, GROUP_REFUSED},
    {API_Heartbeat, -1, NULL, GROUP_REFUSED},
    {API_LeaveGroup, -1, NULL, GROUP_REFUSED},
    {API_DescribeGroups, -1, of_groups, GROUP_REFUSED},
    {API_ConsumerGroupHeartbeat, -1, NULL, GROUP_REFUSED},
    {API_ConsumerGroupDescribe, -1, of_members, GROUP_REFUSED},
    {API_ListGroups, -1, NULL, "\"groups\":[]"},
    {API_StreamsGroupHeartbeat, -1, NULL, GROUP_REFUSED},
    {API_StreamsGroupDescribe, -1, of_streams_groups, GROUP_REFUSED},
    {API_StreamsGroupTopologyDescriptionUpdate, -1, NULL, GROUP_REFUSED},
    {API_DeleteGroups, -1, of_deletion, GROUP_REFUSED},
    {API_ShareGroupHeartbeat, -1, NULL, GROUP_REFUSED},
    {API_ShareGroupDescribe, -1, of_share_members, GROUP_REFUSED},
    {API_DescribeShareGroupOffsets, -1, of_share_offsets, GROUP_REFUSED},
    {API_AlterShareGroupOffsets, -1, NULL, GROUP_REFUSED},
    {API_DeleteShareGroupOffsets, -1, NULL, GROUP_REFUSED},
    {API_OffsetDelete, -1, NULL, GROUP_REFUSED},
    {API_FindCoordinator, 3, of_coordinator, GROUP_REFUSED},
    {API_CreateTopics, -1, of_create, TOPIC_REFUSED},
    {API_DeleteTopics, 5, of_delete, TOPIC_REFUSED},
    {API_ShareFetch, -1, of_share_fetch, GROUP_REFUSED},
    {API_ShareAcknowledge, -1, of_share_acknowledge, GROUP_REFUSED},
    {API_DeleteRecords, -1, of_delete_records, TOPIC_REFUSED},
    {API_InitProducerId, 4, of_producer_id, CLUSTER_REFUSED},
    {API_OffsetForLeaderEpoch, -1, of_epoch_end, TOPIC_REFUSED},
    {API_AddPartitionsToTxn, 3, of_partitions, ID_REFUSED},
    {API_AddOffsetsToTxn, -1, NULL, ID_REFUSED},
    {API_EndTxn, -1, NULL, ID_REFUSED},
    {API_WriteTxnMarkers, -1, of_markers, CLUSTER_REFUSED},
    {API_TxnOffsetCommit, -1, of_txn_commit, ID_REFUSED},
    {API_DescribeTransactions, -1, of_transactions, ID_REFUSED},
    {API_ListTransactions, -1, NULL, "\"transactionStates\":[]"},
    {API_DescribeConfigs, -1, of_describe, TOPIC_REFUSED},
    {API_AlterConfigs, -1, of_alter, TOPIC_REFUSED},
    {API_AlterReplicaLogDirs, -1, of_dir_moves, CLUSTER_REFUSED},
    {API_DescribeLogDirs, -1, of_log_dirs, CLUSTER_REFUSED},
    {API_CreatePartitions, -1, of_grow, TOPIC_REFUSED},
    {API_ElectLeaders, -1, NULL, CLUSTER_REFUSED},
    {API_IncrementalAlterConfigs, -1, of_alter_some, TOPIC_REFUSED},
    {API_AlterPartitionReassignments, -1, NULL, CLUSTER_REFUSED},
    {API_ListPartitionReassignments, -1, NULL, CLUSTER_REFUSED},
    {API_DescribeQuorum, -1, NULL, CLUSTER_REFUSED},
    {API_UpdateFeatures, -1, NULL, CLUSTER_REFUSED},
    {API_UnregisterBroker, -1, NULL, CLUSTER_REFUSED},
    {API_UnregisterController, -1, NULL, CLUSTER_REFUSED},
    {API_DescribeAcls, -1, NULL, CLUSTER_REFUSED},
    {API_CreateAcls, -1, of_new_acl, CLUSTER_REFUSED},
    {API_DeleteAcls, -1, of_old_acl, CLUSTER_REFUSED},
    {API_DescribeClientQuotas, -1, NULL, CLUSTER_REFUSED},
    {API_AlterClientQuotas, -1, of_new_quota, CLUSTER_REFUSED},
    {API_DescribeCluster, 1, of_cluster, "\"clusterAuthorizedOperations\":0"},
    {API_DescribeProducers, -1, of_producers, TOPIC_REFUSED},
    {API_ListConfigResources, -1, of_list_configs, CLUSTER_REFUSED},
    {API_DescribeTopicPartitions, -1, of_pages, TOPIC_REFUSED},
    {API_CreateDelegationToken, -1, NULL, "\"errorCode\":64"},
    {API_RenewDelegationToken, -1, NULL, "\"errorCode\":64"},
    {API_ExpireDelegationToken, -1, NULL, "\"errorCode\":64"},
    {API_DescribeDelegationToken, -1, NULL, "\"errorCode\":64"},
    {API_AddRaftVoter, -1, NULL, CLUSTER_REFUSED},
    {API_RemoveRaftVoter, -1, NULL, CLUSTER_REFUSED},
    {API_InitializeShareGroupState, -1, of_state_initialize, CLUSTER_REFUSED},
    {API_ReadShareGroupState, -1, of_state_read, CLUSTER_REFUSED},
    {API_WriteShareGroupState, -1, of_state_write, CLUSTER_REFUSED},
    {API_DeleteShareGroupState, -1, of_state_delete, CLUSTER_REFUSED},
    {API_ReadShareGroupStateSummary, -1, of_state_summary, CLUSTER_REFUSED},
    {API_NodeStatus, -1, NULL, CLUSTER_REFUSED},
    {API_ReadReplica, -1, NULL, CLUSTER_REFUSED},
    {API_BackupCut, -1, NULL, CLUSTER_REFUSED},
    {API_BackupCopy, -1, NULL, CLUSTER_REFUSED},
    {API_AlterTier, -1, NULL, CLUSTER_REFUSED},
    {API_Scrub, -1, NULL, CLUSTER_REFUSED},
    {API_Strays, -1, NULL, CLUSTER_REFUSED},
    {API_ListAccounts, -1, NULL, CLUSTER_REFUSED},
    {API_Registry, -1, NULL, CLUSTER_REFUSED},
    {API_ListOwned, -1, NULL, CLUSTER_REFUSED},
    {API_RemoveOwned, -1, NULL, CLUSTER_REFUSED},
    {API_UndeleteOffsets, -1, NULL, CLUSTER_REFUSED},
    {API_RestoreMetadata, -1, NULL, CLUSTER_REFUSED},
    {API_RestoreRecords, -1, NULL, CLUSTER_REFUSED},
    {API_UndeleteTopic, -1, NULL, CLUSTER_REFUSED},
    {API_KeptLogs, -1, NULL, CLUSTER_REFUSED},
    {API_NodeLoad, -1, NULL, "\"errorCode\":31"},
    {API_NodeEvents, -1, NULL, "\"errorCode\":31"},
    {API_RecordAges, -1, NULL, "\"errorCode\":31"},
    {API_GroupLag, -1, NULL, "\"groups\":[]"},
    {API_NodeLog, -1, NULL, "\"errorCode\":31,\"lines\":\"\""},
};
enum { N_REFUSED = sizeof(REFUSED) / sizeof(REFUSED[0]) };

/* From version 4 on, AddPartitionsToTxn is sent by brokers. */
static const struct refused more_partitions = {API_AddPartitionsToTxn, 5, NULL, CLUSTER_REFUSED};

/* Creates a transactional id, so that ListTransactions has something to hide. */
static void transaction_begin(struct node_world *w)
{
    struct FindCoordinatorRequest *find = node_in(w, 0, API_FindCoordinator);
    struct InitProducerIdRequest *init;

    find->key = id;
    find->key_type = 1;
    (void)node_request(w, 0, 3, find);
    node_run(w, 500);
    init = node_in(w, 0, API_InitProducerId);
    init->transactional_id = id;
    init->transaction_timeout_ms = 1000;
    CHECK_EQ(((const struct InitProducerIdResponse *)node_request(w, 0, 4, init))->error_code, 0);
}

static void check_refused(struct node_world *w, const struct refused *row)
{
    const struct proto_api *api = proto_api(row->key);
    const void *in = row->in ? row->in(w, &w->requests[0].arena) : node_in(w, 0, row->key);
    int version = row->version < 0 ? api->stable_max : row->version;
    struct bytes text;
    const void *out;

    out = node_request(w, 0, row->version, in);
    bytes_init(&text, w->requests[0].arena.heap);
    proto_json(api->response, version, out, &text);
    bytes_add(&text, ",", 2);
    if (!strstr((const char *)text.p, row->expected))
        fprintf(stderr, "%s responds with %s\n", api->name, (const char *)text.p);
    CHECK(strstr((const char *)text.p, row->expected) != NULL);
    bytes_drop(&text);
}

/* If the authorizer denies everything, every API responds with Kafka's authorization error or hides its results. As in Kafka, only
 * ApiVersions and the APIs for the metrics of clients are exempt. */
TEST(authorize, every_api_checks_authorization)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    int n = 0;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    transaction_begin(w);
    w->whole->node->authorizer = &refuses;
    for (const struct handler *h = handler_next(NULL); h; h = handler_next(h)) {
        int i = 0;
        if (!(h->on & ON_BROKER))
            continue;
        while (i < N_REFUSED && REFUSED[i].key != h->key)
            i++;
        CHECK(i < N_REFUSED || h->key == API_ApiVersions || h->key == API_GetTelemetrySubscriptions ||
              h->key == API_PushTelemetry);
        if (i == N_REFUSED)
            continue;
        check_refused(w, &REFUSED[i]);
        n++;
    }
    CHECK_EQ(n, N_REFUSED);
    check_refused(w, &more_partitions);
    check_refused(w, &(struct refused){API_ElectLeaders, 0, NULL, "\"replicaElectionResults\":[]"});
    w->whole->node->authorizer = NULL;
    CHECK_EQ(node_offset(w, "t", 0, -1), 0);
    node_world_drop(w);
}

static void allow(struct node_world *w, const char *who, enum acl_operation op, enum acl_resource type,
                  const char *name)
{
    struct CreateAclsRequest *in = node_in(w, 0, API_CreateAcls);
    const struct CreateAclsResponse *out;

    PROTO_ARRAY_NEW(&w->requests[0].arena, CreateAclsRequest_AclCreation, in->creations, 1);
    in->creations.v[0].resource_type = (int8_t)type;
    in->creations.v[0].resource_name = SLICE(name);
    in->creations.v[0].resource_pattern_type = ACL_LITERAL;
    in->creations.v[0].principal = SLICE(who);
    in->creations.v[0].host = SLICE("*");
    in->creations.v[0].operation = (int8_t)op;
    in->creations.v[0].permission_type = ACL_ALLOW;
    out = node_request(w, 0, -1, in);
    CHECK_EQ(out->results.v[0].error_code, 0);
}

/* Creates an ACL for another user. Even with allow_everyone, only that user may then use the resource. */
static void reserve(struct node_world *w, enum acl_resource type, const char *name)
{
    allow(w, "User:owner", OP_ALL, type, name);
}

static const struct authorizer everyone = {.allow_everyone = true};

/* A consumer that loses its permission is refused by its next Fetch, even for a partition that is idle in its session. */
TEST(authorize, a_fetch_session_sees_a_new_acl)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);
    const struct FetchResponse *out;
    struct FetchRequest *in;
    int32_t session;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    w->whole->node->authorizer = &everyone;
    in = node_fetch_in(w, 1, "t", 0, 0, 0, 1);
    in->session_epoch = 0;
    out = node_request(w, 1, 12, in);
    CHECK_EQ(node_fetched(out)->error_code, 0);
    session = out->session_id;
    reserve(w, RES_TOPIC, "t");
    in = node_in(w, 1, API_Fetch);
    in->session_id = session;
    in->session_epoch = 1;
    CHECK_EQ(node_fetched(node_request(w, 1, 12, in))->error_code, err_wire(E_TOPIC_AUTHORIZATION_FAILED));
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

/* A regular expression that exceeds the time limit on names that begin with "reserved", and is fast on all others. */
#define SLOW_IF_RESERVED "reserved(?:|){25}\\b\\B"

/* A consumer's subscription regex is matched only against topics that it may describe, even if the coordinator pauses the matching and
 * resumes it later. */
TEST(authorize, a_pattern_sees_only_permitted_topics)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);
    const struct ConsumerGroupHeartbeatResponse *out;
    struct FindCoordinatorRequest *find = node_in(w, 0, API_FindCoordinator);
    char name[250];

    find->key = SLICE("g");
    (void)node_request(w, 0, 3, find); /* creates the topic in which groups are stored */
    for (int i = 0; i < 3; i++) {      /* each takes most of a step */
        snprintf(name, sizeof(name), "a%0240d", i);
        CHECK_EQ(node_topic(w, name, 1, NULL, 0), 0);
    }
    CHECK_EQ(node_topic(w, "free", 1, NULL, 0), 0);
    CHECK_EQ(node_topic(w, "reserved", 1, NULL, 0), 0);
    w->whole->node->authorizer = &everyone;
    reserve(w, RES_TOPIC, "reserved");
    do {
        struct ConsumerGroupHeartbeatRequest *in = node_in(w, 0, API_ConsumerGroupHeartbeat);

        node_run(w, 100); /* the coordinator may not have begun yet */
        in->group_id = SLICE("g");
        in->member_id = SLICE("m");
        in->rebalance_timeout_ms = 30000;
        in->subscribed_topic_regex = SLICE("a.*.*[!?]|free|" SLOW_IF_RESERVED "|reserved");
        in->topic_partitions.n = 0;
        out = node_request(w, 0, -1, in);
    } while (out->error_code == err_wire(E_COORDINATOR_NOT_AVAILABLE) ||
             out->error_code == err_wire(E_NOT_COORDINATOR) ||
             out->error_code == err_wire(E_COORDINATOR_LOAD_IN_PROGRESS));
    CHECK_EQ(out->error_code, 0);
    CHECK(out->assignment && out->assignment->topic_partitions.n == 1);
    CHECK(uuid_eq(out->assignment->topic_partitions.v[0].topic_id,
                  image_topic_by_name(w->whole->node->net[FIRST_SERVING_LOOP]->image, SLICE("free"))->id));
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

static const struct ConsumerGroupDescribeResponse_DescribedGroup *describe_consumers(struct node_world *w)
{
    const struct ConsumerGroupDescribeResponse *out = node_request(w, 0, -1, of_members(w, NULL));

    return &out->groups.v[0];
}

/* ConsumerGroupDescribe shows no members to a client that may describe the group, but not a topic that is assigned to a member. */
TEST(authorize, a_group_reveals_no_hidden_topic)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);
    const struct ConsumerGroupDescribeResponse_DescribedGroup *g;
    struct ConsumerGroupHeartbeatRequest *in;
    struct slice topic = SLICE("t");

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    (void)node_request(w, 0, 3, of_coordinator(w, NULL)); /* creates the topic in which groups are stored */
    node_run(w, 1000);
    in = node_in(w, 0, API_ConsumerGroupHeartbeat);
    in->group_id = group;
    in->member_id = SLICE("m");
    in->rebalance_timeout_ms = 30000;
    in->subscribed_topic_names.v = &topic;
    in->subscribed_topic_names.n = 1;
    in->topic_partitions.n = 0;
    CHECK_EQ(((const struct ConsumerGroupHeartbeatResponse *)node_request(w, 0, -1, in))->error_code, 0);
    w->whole->node->authorizer = &everyone;
    CHECK_EQ(describe_consumers(w)->members.n, 1);
    reserve(w, RES_TOPIC, "t");
    g = describe_consumers(w);
    CHECK_EQ(g->error_code, err_wire(E_TOPIC_AUTHORIZATION_FAILED));
    CHECK_EQ(g->members.n, 0);
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

static void transactional_id_add(struct node_world *w, const char *name)
{
    const struct InitProducerIdResponse *out;

    do {
        struct FindCoordinatorRequest *find = node_in(w, 0, API_FindCoordinator);
        struct InitProducerIdRequest *in;

        find->key = SLICE(name);
        find->key_type = 1;
        (void)node_request(w, 0, 3, find);
        node_run(w, 100); /* the coordinator may not have begun yet */
        in = node_in(w, 0, API_InitProducerId);
        in->transactional_id = SLICE(name);
        in->transaction_timeout_ms = 60000;
        out = node_request(w, 0, 1, in);
    } while (out->error_code);
}

static const struct ListTransactionsResponse *transactions_matching(struct node_world *w, const char *pattern)
{
    struct ListTransactionsRequest *in = node_in(w, 0, API_ListTransactions);

    in->transactional_id_pattern = SLICE(pattern);
    return node_request(w, 0, 2, in);
}

/* The pattern of ListTransactions is matched only with ids that the client may describe, so no error reveals the others. */
TEST(authorize, a_pattern_sees_only_permitted_transactional_ids)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);
    const struct ListTransactionsResponse *out;
    char name[250];

    for (int i = 0; i < 3; i++) { /* each takes most of a step */
        snprintf(name, sizeof(name), "a%0240d", i);
        transactional_id_add(w, name);
    }
    transactional_id_add(w, "free");
    transactional_id_add(w, "reserved");
    CHECK_EQ(transactions_matching(w, "(")->error_code, err_wire(E_INVALID_REGULAR_EXPRESSION));
    CHECK_EQ(transactions_matching(w, SLOW_IF_RESERVED)->error_code, err_wire(E_INVALID_REGULAR_EXPRESSION));
    w->whole->node->authorizer = &everyone;
    reserve(w, RES_TRANSACTIONAL_ID, "reserved");
    out = transactions_matching(w, "a.*.*[!?]|free|" SLOW_IF_RESERVED "|reserved");
    CHECK_EQ(out->error_code, 0);
    CHECK(out->transaction_states.n == 1 &&
          slice_eq(out->transaction_states.v[0].transactional_id, SLICE("free")));
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

/* value NULL: deletes the setting. */
static int16_t broker_setting_change(struct node_world *w, const char *name, const char *value)
{
    return node_alter(w, 0, CONFIG_BROKER, "1", name, value);
}

static int16_t broker_settings_clear(struct node_world *w)
{
    REQUEST(AlterConfigs);
    const struct AlterConfigsResponse *out;

    PROTO_ARRAY_NEW(&w->requests[0].arena, AlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = CONFIG_BROKER;
    in->resources.v[0].resource_name = SLICE("1");
    out = node_request(w, 0, -1, in);
    return out->responses.v[0].error_code;
}

/* A user with only the permission ALTER_CONFIGS can neither set nor delete a TLS or SASL setting, not even by leaving it out of an
 * AlterConfigs request. */
TEST(authorize, security_settings_need_alter_on_the_cluster)
{
    const int16_t refused = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    struct node_world *w = node_world_new(2, 1, NULL, 0);
    static const struct authorizer anonymous_is_super = {.super_users = "User:ANONYMOUS"};

    w->whole->node->authorizer = &anonymous_is_super;
    allow(w, "User:ANONYMOUS", OP_ALTER_CONFIGS, RES_CLUSTER, "kafka-cluster");
    w->whole->node->authorizer = &refuses;
    CHECK_EQ(broker_setting_change(w, "listener.name.plaintext.max.connections", "100"), 0);
    CHECK_EQ(broker_settings_clear(w), 0);
    CHECK_EQ(broker_setting_change(w, "sasl.jaas.config", "x required;"), refused);
    CHECK_EQ(broker_setting_change(w, "listener.name.plaintext.ssl.client.auth", "none"), refused);
    w->whole->node->authorizer = &anonymous_is_super;
    CHECK_EQ(broker_setting_change(w, "ssl.client.auth", "required"), 0);
    w->whole->node->authorizer = &refuses;
    CHECK_EQ(broker_setting_change(w, "ssl.client.auth", NULL), refused);
    CHECK_EQ(broker_settings_clear(w), refused);
    w->whole->node->authorizer = &anonymous_is_super;
    allow(w, "User:ANONYMOUS", OP_ALTER, RES_CLUSTER, "kafka-cluster");
    w->whole->node->authorizer = &refuses;
    CHECK_EQ(broker_settings_clear(w), 0);
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

static enum err scrub_as(struct node_world *w, enum scrub_action action)
{
    REQUEST(Scrub);

    *in = (struct ScrubRequest){.action = (int8_t)action, .topic = SLICE("t")};
    w->whole->node->authorizer = &refuses;
    return err_of_wire(((const struct ScrubResponse *)node_request(w, 0, -1, in))->error_code);
}

static void grant(struct node_world *w, enum acl_operation op, enum acl_resource type, const char *name)
{
    static const struct authorizer anonymous_is_super = {.super_users = "User:ANONYMOUS"};

    w->whole->node->authorizer = &anonymous_is_super;
    allow(w, "User:ANONYMOUS", op, type, name);
}

/* A scrub needs ALTER on the cluster. Giving up records also needs DELETE on their topic. */
TEST(authorize, skipping_records_needs_delete_on_the_topic)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    grant(w, OP_DESCRIBE, RES_CLUSTER, "kafka-cluster");
    CHECK_EQ(scrub_as(w, SCRUB_STATUS), E_OK);
    CHECK_EQ(scrub_as(w, SCRUB_START), E_CLUSTER_AUTHORIZATION_FAILED);
    grant(w, OP_ALTER, RES_CLUSTER, "kafka-cluster");
    CHECK_EQ(scrub_as(w, SCRUB_START), E_OK);
    CHECK_EQ(scrub_as(w, SCRUB_SKIP), E_TOPIC_AUTHORIZATION_FAILED);
    grant(w, OP_DELETE, RES_TOPIC, "t");
    CHECK_EQ(scrub_as(w, SCRUB_SKIP), E_INVALID_REQUEST); /* nothing is damaged */
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

static enum err strays_as(struct node_world *w, struct slice remove)
{
    REQUEST(Strays);

    in->remove = remove;
    w->whole->node->authorizer = &refuses;
    return err_of_wire(((const struct StraysResponse *)node_request(w, 0, -1, in))->error_code);
}

/* Listing stray directories needs DESCRIBE on the cluster, and removing one needs ALTER. */
TEST(authorize, removing_a_stray_needs_alter)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);

    grant(w, OP_DESCRIBE, RES_CLUSTER, "kafka-cluster");
    CHECK_EQ(strays_as(w, SLICE_NULL), E_OK);
    CHECK_EQ(strays_as(w, SLICE("/none")), E_CLUSTER_AUTHORIZATION_FAILED);
    grant(w, OP_ALTER, RES_CLUSTER, "kafka-cluster");
    CHECK_EQ(strays_as(w, SLICE("/none")), E_LOG_DIR_NOT_FOUND);
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

/* A user who may change a group's settings can name only a dead-letter topic to which it may write. */
TEST(authorize, naming_a_dead_letter_topic_needs_write)
{
    struct node_world *w = node_world_new(2, 1, NULL, 0);
    struct AlterConfigsRequest_AlterableConfig setting = {SLICE("errors.deadletterqueue.topic.name"),
                                                          SLICE(" dlq.t")};
    struct AlterConfigsRequest_AlterConfigsResource resource = {CONFIG_GROUP, SLICE("g"), {&setting, 1}};

    grant(w, OP_ALTER_CONFIGS, RES_GROUP, "g");
    for (int may_write = 0; may_write < 2; may_write++) {
        REQUEST(AlterConfigs);
        const struct AlterConfigsResponse *out;

        *in = (struct AlterConfigsRequest){.resources = {&resource, 1}};
        w->whole->node->authorizer = &refuses;
        out = node_request(w, 0, -1, in);
        CHECK_EQ(out->responses.v[0].error_code, may_write ? 0 : err_wire(E_TOPIC_AUTHORIZATION_FAILED));
        grant(w, OP_WRITE, RES_TOPIC, "dlq.t");
    }
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}
