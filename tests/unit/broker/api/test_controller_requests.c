/* Tests the requests that brokers and operators send to the controller, over connections to a whole node. The controller's rules are
 * tested in tests/unit/metadata. */
#include "base/fairness/account.h"
#include "base/trace.h"
#include "broker/api/handlers.h"
#include "broker/node/node.h"
#include "broker/request/audit_backlog.h"
#include "broker/security/authorize.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/CreateDelegationToken.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DefaultPrincipalData.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/Envelope.h"
#include "proto/schema/ExpireDelegationToken.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/Produce.h"
#include "proto/schema/RenewDelegationToken.h"
#include "proto/schema/UnregisterBroker.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdio.h>

enum { CONTROLLER_PORT = 9093, CONTROLLER_WIRE = 3 };

static void disconnect(struct loop *loop, void *arg)
{
    struct node_world *w = arg;

    wire_cut(&w->wires[CONTROLLER_WIRE]);
}

static bool is_disconnected(void *arg)
{
    const struct node_world *w = arg;
    return !w->wires[CONTROLLER_WIRE].dialled;
}

static bool is_open(void *arg)
{
    const struct node_world *w = arg;
    return w->wires[CONTROLLER_WIRE].open;
}

static void dial(struct loop *loop, void *arg)
{
    struct node_world *w = arg;
    struct addr to = sim_addr(1, CONTROLLER_PORT);

    wire_dial(&w->wires[CONTROLLER_WIRE], &to);
}

/* Starts a node, and connects the last client connection to the controller listener. */
static struct node_world *quorum_world(uint64_t seed)
{
    static const char *const sets[] = {"delegation.token.secret.key=k"};
    struct node_world *w = node_world_new(seed, 1, sets, 1);

    CHECK(sim_call(w->sim, w->client, LOOP_NET, disconnect, w));
    CHECK(sim_run(w->sim, is_disconnected, w, INT64_C(1000000000)));
    CHECK(sim_call(w->sim, w->client, LOOP_NET, dial, w));
    CHECK(sim_run(w->sim, is_open, w, INT64_C(1000000000)));
    return w;
}

static bool announced(struct node_world *w, int wire, int16_t key)
{
    const struct ApiVersionsResponse *out;
    struct ApiVersionsRequest *in = node_in(w, wire, API_ApiVersions);

    in->client_software_name = in->client_software_version = SLICE("t");
    out = node_request(w, wire, 3, in);
    for (int32_t i = 0; i < out->api_keys.n; i++)
        if (out->api_keys.v[i].api_key == key)
            return true;
    return false;
}

/* ApiVersions lists only the APIs of its listener: BrokerRegistration isn't on the client listener, nor Produce on the controller
 * listener. */
TEST(api_quorum, each_listener_advertises_only_its_apis)
{
    struct node_world *w = quorum_world(1);

    CHECK(announced(w, 0, API_Produce) && !announced(w, CONTROLLER_WIRE, API_Produce));
    CHECK(announced(w, 0, API_ElectLeaders) && announced(w, CONTROLLER_WIRE, API_ElectLeaders));
    CHECK(!announced(w, 0, API_BrokerRegistration));
    CHECK(announced(w, CONTROLLER_WIRE, API_BrokerRegistration));
    node_world_drop(w);
}

/* Registers broker 2. No process runs for it, so it stays fenced. */
static struct BrokerRegistrationResponse *register_second_broker(struct node_world *w)
{
    const struct DescribeClusterResponse *cluster = node_request(w, 0, 2, node_in(w, 0, API_DescribeCluster));
    struct BrokerRegistrationRequest *in = node_in(w, CONTROLLER_WIRE, API_BrokerRegistration);
    struct arena *a = &w->requests[CONTROLLER_WIRE].arena;

    in->broker_id = 2;
    in->cluster_id = arena_copy(a, cluster->cluster_id);
    in->incarnation_id.b[0] = 77;
    PROTO_ARRAY_NEW(a, BrokerRegistrationRequest_Feature, in->features, FEATURE_COUNT);
    for (int i = 0; i < FEATURE_COUNT; i++)
        in->features.v[i] = (struct BrokerRegistrationRequest_Feature){SLICE(FEATURES[i].name),
                                                                       FEATURES[i].min, FEATURES[i].max};
    in->log_dirs.v = arena_alloc(a, sizeof(struct uuid));
    in->log_dirs.n = 1;
    memset(in->log_dirs.v, 66, sizeof(struct uuid));
    return node_request(w, CONTROLLER_WIRE, 4, in);
}

static int16_t create_replicated_topic(struct node_world *w, const char *name)
{
    const struct CreateTopicsResponse *out =
        node_request(w, 0, 7, WIRE_BUILD(&w->requests[0], CreateTopics, .topic = name, .replicas = 2));

    return out->topics.v[0].error_code;
}

static int16_t produce_error(struct node_world *w, const char *topic, int16_t acks)
{
    const struct node_batch b = {.producer_id = -1, .n = 1};
    const struct ProduceResponse *out;
    const void *in;

    node_produce_make(w, 0, topic, 0, acks, &b, &in);
    out = node_request(w, 0, 9, in);
    return out->responses.v[0].partition_responses.v[0].error_code;
}

/* If the follower of a partition with two replicas is on a fenced broker, the leader accepts records alone, even with acks=all. */
TEST(api_quorum, a_fenced_replica_does_not_block_produce)
{
    struct node_world *w = quorum_world(2);

    CHECK_EQ(register_second_broker(w)->error_code, 0);
    CHECK_EQ(create_replicated_topic(w, "two"), 0);
    for (int16_t acks = -1; acks <= 1; acks += 2)
        CHECK_EQ(produce_error(w, "two", acks), 0);
    CHECK_EQ(node_offset(w, "two", 0, -1), 2);
    node_world_drop(w);
}

/* UnregisterBroker removes a registration. A second request for the same broker gets BROKER_ID_NOT_REGISTERED. */
TEST(api_quorum, unregistering_a_broker_twice_is_an_error)
{
    static const enum err want[] = {E_OK, E_BROKER_ID_NOT_REGISTERED};
    struct node_world *w = quorum_world(3);

    CHECK_EQ(register_second_broker(w)->error_code, 0);
    for (int i = 0; i < 2; i++) {
        struct UnregisterBrokerRequest *in = node_in(w, 0, API_UnregisterBroker);
        const struct UnregisterBrokerResponse *out;

        in->broker_id = 2;
        out = node_request(w, 0, 0, in);
        CHECK_EQ(out->error_code, err_wire(want[i]));
    }
    node_world_drop(w);
}

/* A running broker that is unregistered loses its leaderships. After a restart it registers again and still has its records. */
TEST(api_quorum, an_unregistered_broker_registers_again_after_a_restart)
{
    struct node_world *w = quorum_world(6);
    struct UnregisterBrokerRequest *in;
    const struct UnregisterBrokerResponse *out;

    CHECK_EQ(node_topic(w, "one", 1, NULL, 0), 0);
    CHECK_EQ(produce_error(w, "one", -1), 0);
    in = node_in(w, 0, API_UnregisterBroker);
    in->broker_id = 1;
    out = node_request(w, 0, 0, in);
    CHECK_EQ(out->error_code, 0);
    CHECK_EQ(produce_error(w, "one", -1), err_wire(E_NOT_LEADER_OR_FOLLOWER));
    node_world_stop(w);
    node_world_start(w);
    CHECK_EQ(produce_error(w, "one", -1), 0);
    CHECK_EQ(node_offset(w, "one", 0, -1), 2);
    node_world_drop(w);
}

/* A heartbeat unfences a broker once it has caught up with the metadata log. A heartbeat with a stale broker epoch is refused. */
TEST(api_quorum, a_heartbeat_unfences_a_caught_up_broker)
{
    struct node_world *w = quorum_world(4);
    int64_t epoch = register_second_broker(w)->broker_epoch;

    for (int i = 0; i < 3; i++) {
        struct BrokerHeartbeatRequest *in = node_in(w, CONTROLLER_WIRE, API_BrokerHeartbeat);
        const struct BrokerHeartbeatResponse *out;

        in->broker_id = 2;
        in->broker_epoch = i == 0 ? epoch - 1 : epoch;
        in->current_metadata_offset = i == 1 ? epoch - 1 : epoch;
        out = node_request(w, CONTROLLER_WIRE, 1, in);
        CHECK_EQ(out->error_code, i == 0 ? err_wire(E_STALE_BROKER_EPOCH) : 0);
        CHECK(out->is_fenced == (i < 2) && out->is_caught_up == (i == 2));
    }
    node_world_drop(w);
}

/* The client listener serves ElectLeaders, ListPartitionReassignments and UpdateFeatures. */
TEST(api_quorum, admin_requests_work_on_the_client_listener)
{
    struct node_world *w = quorum_world(5);
    const struct ListPartitionReassignmentsResponse *moves;
    const struct ElectLeadersResponse *elected;
    const struct UpdateFeaturesResponse *updated;
    struct ListPartitionReassignmentsRequest *list;

    CHECK_EQ(node_topic(w, "t", 2, NULL, 0), 0);
    elected = node_request(w, 0, 2, WIRE_BUILD(&w->requests[0], ElectLeaders, .topic = "t"));
    CHECK_EQ(elected->replica_election_results.n, 1);
    CHECK_EQ(elected->replica_election_results.v[0].partition_result.v[0].error_code,
             err_wire(E_ELECTION_NOT_NEEDED));
    list = node_in(w, 0, API_ListPartitionReassignments);
    list->topics.n = -1;
    moves = node_request(w, 0, 0, list);
    CHECK(moves->error_code == 0 && moves->topics.n == 0);
    updated = node_request(w, 0, 2,
                           WIRE_BUILD(&w->requests[0], UpdateFeatures,
                                      .feature = "eligible.leader.replicas.version", .level = 1));
    CHECK_EQ(updated->error_code, 0);
    node_world_drop(w);
}

/* ---- Envelope ---- */

/* Wraps a request in an Envelope, as a broker does that forwards it for a client at 10.9.8.7. */
static struct EnvelopeRequest *envelope_of(struct node_world *w, int16_t key, int version, const void *inside)
{
    struct EnvelopeRequest *in = node_in(w, CONTROLLER_WIRE, API_Envelope);
    struct arena *a = &w->requests[CONTROLLER_WIRE].arena;
    struct DefaultPrincipalData who = {.type = SLICE("User"), .name = SLICE("them")};
    struct bytes b;

    bytes_init(&b, a->heap);
    CHECK_OK(proto_request_frame(proto_api(key), version, 77, SLICE("client"), inside, &b, NULL));
    in->request_data = arena_copy(a, slice_of(b.p + 4, b.len - 4));
    b.len = 0;
    bytes_add(&b, "\0", 2);
    CHECK_OK(proto_encode(&DefaultPrincipalData_type, 0, &who, &b, NULL));
    in->request_principal = arena_copy(a, bytes_slice(&b));
    in->client_host_address = slice_of("\x0a\x09\x08\x07", 4);
    bytes_drop(&b);
    return in;
}

static struct EnvelopeRequest *envelope_topic(struct node_world *w, const char *name)
{
    return envelope_of(w, API_CreateTopics, 7, WIRE_BUILD(&w->requests[0], CreateTopics, .topic = name));
}

/* The controller executes the request inside an Envelope, and returns the complete inner response. */
TEST(api_quorum, an_envelope_returns_the_inner_response)
{
    struct node_world *w = quorum_world(7);

    for (int i = 0; i < 2; i++) {
        const struct EnvelopeResponse *out = node_request(w, CONTROLLER_WIRE, 0, envelope_topic(w, "inside"));
        struct arena *a = &w->requests[CONTROLLER_WIRE].arena;
        struct CreateTopicsResponse created;
        int32_t correlation;

        CHECK_EQ(out->error_code, 0);
        CHECK_OK(proto_response_header(out->response_data, &correlation));
        CHECK_EQ(correlation, 77);
        CHECK_OK(proto_response_body(proto_api(API_CreateTopics), 7, out->response_data, a, &created));
        CHECK_EQ(created.topics.n, 1);
        CHECK_EQ(created.topics.v[0].error_code, i == 0 ? 0 : err_wire(E_TOPIC_ALREADY_EXISTS));
    }
    node_run(w, 100); /* the controller responds before the change is visible on other connections */
    CHECK_EQ(produce_error(w, "inside", -1), 0);
    node_world_drop(w);
}

/* While too many of its user's audit lines wait, a forwarded change is refused at once, and isn't made. */
TEST(api_quorum, an_envelope_does_not_wait_for_the_audit_log)
{
    static const struct authorizer allows = {.super_users = "User:ANONYMOUS;User:them"};
    struct node_world *w = quorum_world(7);
    struct node *node = w->whole->node;
    struct account *them = account_open(node->accounts, SLICE("them"));

    node->authorizer = &allows;
    for (int waits = 1; waits >= 0; waits--) {
        const struct EnvelopeResponse *out;

        account_charge(them, ACCOUNT_LOG_LINES, waits ? AUDIT_USER_LINES_MAX : -AUDIT_USER_LINES_MAX);
        out = node_request(w, CONTROLLER_WIRE, 0, envelope_topic(w, "inside"));
        CHECK_EQ(out->error_code, waits ? err_wire(E_THROTTLING_QUOTA_EXCEEDED) : 0);
        node_run(w, 100);
        CHECK_EQ(produce_error(w, "inside", -1) != 0, waits);
    }
    account_unref(them);
    node->authorizer = NULL;
    node_world_drop(w);
}

/* Without ClusterAction, a client can send none of the requests that only nodes send to a controller, nor fetch the metadata log. */
TEST(api_quorum, requests_of_nodes_need_cluster_action)
{
    static const struct authorizer refuses = {.super_users = NULL};
    struct node_world *w = quorum_world(8);

    w->whole->node->authorizer = &refuses;
    for (const struct handler *h = handler_next(NULL); h; h = handler_next(h)) {
        const struct proto_api *api = proto_api(h->key);
        struct bytes text;

        if (h->on & ON_BROKER && h->key != API_Fetch)
            continue;
        const void *out = node_request(w, CONTROLLER_WIRE, -1, node_in(w, CONTROLLER_WIRE, h->key));
        bytes_init(&text, w->requests[CONTROLLER_WIRE].arena.heap);
        proto_json(api->response, api->stable_max, out, &text);
        bytes_add(&text, "", 1);
        if (!strstr((const char *)text.p, "\"errorCode\":31")) /* CLUSTER_AUTHORIZATION_FAILED */
            test_fail(__FILE__, __LINE__, "%s responds with %s", api->name, (const char *)text.p);
        bytes_drop(&text);
    }
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

/* A forwarded change appears once in the controller's audit log, after a line that names the sender of the Envelope. */
TEST(api_quorum, a_change_in_an_envelope_is_audited)
{
    static const struct authorizer allows = {.super_users = "User:ANONYMOUS;User:them"};
    struct node_world *w = quorum_world(7);
    struct arena *a = &w->requests[0].arena;

    w->whole->node->authorizer = &allows;
    (void)node_request(w, CONTROLLER_WIRE, 0, envelope_topic(w, "inside"));
    const char *sender =
        strstr(arena_str(a, io_recent_log(w->whole->io, a)), "allowed: User:ANONYMOUS from ");
    CHECK(sender && strstr(sender, "CLUSTER_ACTION CLUSTER kafka-cluster (Envelope)"));
    CHECK(strstr(sender, "allowed: User:them from 10.9.8.7: CREATE TOPIC inside (CreateTopics)"));
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_audit_allowed), 2);
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

/* A user needs no ACL to create, renew or expire its own token. The audit log has those requests nevertheless, without the HMAC. */
TEST(api_quorum, requests_for_own_tokens_are_audited)
{
    static const struct authorizer allows_sender = {.super_users = "User:ANONYMOUS"};
    static const char secret[64] = "SECRET";
    const struct CreateDelegationTokenRequest create = {
        .owner_principal_type = SLICE(""), .owner_principal_name = SLICE(""), .max_lifetime_ms = 9000};
    const struct RenewDelegationTokenRequest renew = {.hmac = slice_of(secret, sizeof(secret))};
    const struct ExpireDelegationTokenRequest expire = {.hmac = renew.hmac};
    struct node_world *w = quorum_world(7);
    struct arena *a = &w->requests[0].arena;
    const char *log;

    w->whole->node->authorizer = &allows_sender;
    (void)node_request(w, CONTROLLER_WIRE, 0, envelope_of(w, API_CreateDelegationToken, 3, &create));
    (void)node_request(w, CONTROLLER_WIRE, 0, envelope_of(w, API_RenewDelegationToken, 2, &renew));
    (void)node_request(w, CONTROLLER_WIRE, 0, envelope_of(w, API_ExpireDelegationToken, 2, &expire));
    log = arena_str(a, io_recent_log(w->whole->io, a));
    CHECK(strstr(log, "request: User:them from 10.9.8.7: CreateDelegationToken "));
    CHECK(strstr(log, "request: User:them from 10.9.8.7: RenewDelegationToken "));
    CHECK(strstr(log, "request: User:them from 10.9.8.7: ExpireDelegationToken "));
    CHECK(!strstr(log, secret));
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_audit_allowed), 3); /* the sender of each Envelope */
    w->whole->node->authorizer = NULL;
    node_world_drop(w);
}

/* If a broker forwards the same CreateTopics twice, the second gets TOPIC_ALREADY_EXISTS. Both responses carry a metadata log offset at
 * which the topic exists. */
TEST(api_quorum, a_repeated_create_topics_reports_an_existing_topic)
{
    struct node_world *w = quorum_world(9);
    int64_t created_at = 0;

    for (int i = 0; i < 2; i++) {
        const struct EnvelopeResponse *out = node_request(w, CONTROLLER_WIRE, 0, envelope_topic(w, "again"));
        struct arena *a = &w->requests[CONTROLLER_WIRE].arena;
        struct CreateTopicsResponse created;

        CHECK_OK(proto_response_body(proto_api(API_CreateTopics), 7, out->response_data, a, &created));
        CHECK_EQ(created.topics.v[0].error_code, i == 0 ? 0 : err_wire(E_TOPIC_ALREADY_EXISTS));
        CHECK(out->visible_from > 0 && out->visible_from >= created_at);
        created_at = out->visible_from;
    }
    node_world_drop(w);
}

/* An Envelope is refused if it is malformed or its request can't be forwarded. The connection stays usable. */
TEST(api_quorum, invalid_envelopes_are_refused)
{
    struct node_world *w = quorum_world(8);
    struct EnvelopeRequest *in;
    const struct EnvelopeResponse *out;

    for (int i = 0; i < 6; i++) {
        static const enum err want[] = {E_PRINCIPAL_DESERIALIZATION_FAILURE,
                                        E_INVALID_REQUEST,
                                        E_INVALID_REQUEST,
                                        E_INVALID_REQUEST,
                                        E_UNSUPPORTED_VERSION,
                                        E_INVALID_REQUEST};
        struct MetadataRequest metadata;

        in = envelope_topic(w, "refused");
        proto_defaults(&MetadataRequest_type, &metadata);
        if (i == 0)
            in->request_principal = slice_of("\0\x01", 2);
        if (i == 1)
            in->client_host_address.len = 3;
        if (i == 2)
            in->request_data.len = 3;
        if (i == 3)
            in = envelope_of(w, API_Metadata, 1, &metadata);
        if (i == 4)
            in->request_data.p[3] = 99;
        if (i == 5)
            in->request_data.p[0] = 0x60;
        out = node_request(w, CONTROLLER_WIRE, 0, in);
        CHECK_EQ(out->error_code, err_wire(want[i]));
        CHECK(!out->response_data.p);
    }
    out = node_request(w, CONTROLLER_WIRE, 0, envelope_topic(w, "refused"));
    CHECK_EQ(out->error_code, 0);
    node_world_drop(w);
}
