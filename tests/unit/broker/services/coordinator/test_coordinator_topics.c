/* A coordinator's internal topic is created when the first client sends FindCoordinator. */
#include "broker/security/authorize.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/FindCoordinator.h"
#include "tests/unit/broker/support/replicated_topic.h"

static const struct authorizer authorizer = {.allow_everyone = true};

static void acl_create(struct three_nodes *w, int8_t resource, const char *name, const char *host,
                       int8_t permission)
{
    struct CreateAclsRequest *in = wire_in(&w->requests[0], API_CreateAcls);
    const struct CreateAclsResponse *out;

    PROTO_ARRAY_NEW(&w->requests[0].arena, CreateAclsRequest_AclCreation, in->creations, 1);
    in->creations.v[0] = (struct CreateAclsRequest_AclCreation){.resource_type = resource,
                                                                .resource_name = SLICE(name),
                                                                .resource_pattern_type = ACL_LITERAL,
                                                                .principal = SLICE("User:ANONYMOUS"),
                                                                .host = SLICE(host),
                                                                .operation = OP_ALL,
                                                                .permission_type = permission};
    out = three_nodes_request(w, 0, in);
    CHECK_EQ(out->results.v[0].error_code, 0);
}

static bool has_topic(void *arg)
{
    const struct three_nodes *w = arg;

    return image_topic_by_name(control_image(weir_node_control(w->v[0])), SLICE("__consumer_offsets")) !=
           NULL;
}

static void find_group_coordinator(struct three_nodes *w, int node)
{
    struct FindCoordinatorRequest *in = wire_in(&w->requests[node], API_FindCoordinator);
    struct slice group = SLICE("g");

    in->coordinator_keys.v = &group;
    in->coordinator_keys.n = 1;
    (void)three_nodes_request(w, node, in);
}

/* FindCoordinator creates __consumer_offsets even if the client isn't authorized to create topics. */
TEST(coordinator_topics, are_created_without_create_permission)
{
    static const char client[] = "10.0.0.9";
    struct three_nodes w;
    int node;

    three_nodes_init(&w, 1);
    for (int i = 0; i < N; i++)
        w.v[i]->node->authorizer = &authorizer;
    acl_create(&w, RES_TOPIC, "*", client, ACL_DENY);
    acl_create(&w, RES_CLUSTER, "kafka-cluster", "*", ACL_ALLOW);
    acl_create(&w, RES_CLUSTER, "kafka-cluster", client, ACL_DENY);
    node = (three_nodes_leader(&w) + 1) % N;
    find_group_coordinator(&w, node);
    CHECK(sim_run(w.sim, has_topic, &w, 2000 * NS_PER_MS));
    three_nodes_drop(&w);
}

/* If the topic can't be created, the broker that was asked logs that, whether or not it is the active controller. */
TEST(coordinator_topics, a_failed_creation_is_logged)
{
    static const char *const sets[] = {"offsets.topic.replication.factor=4"};
    struct three_nodes w;

    three_nodes_init_with(&w, 1, sets, 1);
    for (int i = 0; i < N; i++) {
        find_group_coordinator(&w, i);
        CHECK_EQ(three_nodes_log_count(&w, i, TR_internal_topic_not_created), 1);
    }
    three_nodes_drop(&w);
}
