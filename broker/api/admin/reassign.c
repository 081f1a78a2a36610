/* ElectLeaders, AlterPartitionReassignments and ListPartitionReassignments, decided by the controller
 * (metadata/decide/elections.c, metadata/decide/reassign.c). */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/monitor/balancer_report.h"
#include "broker/request/net.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/ListPartitionReassignments.h"

/* Gives each partition the error, because version 0 has no error for the whole response. */
static void set_elect_error(struct request *r, enum err err)
{
    const struct ElectLeadersRequest *in = r->in;
    struct ElectLeadersResponse *out = r->out;
    int32_t n = max(in->topic_partitions.n, 0);

    if (r->version >= 1)
        out->error_code = err_wire(err);
    PROTO_ARRAY_NEW(&r->arena, ElectLeadersResponse_ReplicaElectionResult, out->replica_election_results, n);
    for (int32_t i = 0; i < n; i++) {
        const struct ElectLeadersRequest_TopicPartitions *t = &in->topic_partitions.v[i];
        struct ElectLeadersResponse_ReplicaElectionResult *result = &out->replica_election_results.v[i];

        result->topic = t->topic;
        PROTO_ARRAY_NEW(&r->arena, ElectLeadersResponse_PartitionResult, result->partition_result,
                        t->partitions.n);
        for (int32_t j = 0; j < t->partitions.n; j++) {
            result->partition_result.v[j].partition_id = t->partitions.v[j];
            result->partition_result.v[j].error_code = err_wire(err);
            result->partition_result.v[j].error_message = SLICE_NULL;
        }
    }
}

void elect_leaders(struct request *r)
{
    cluster_authorize_and_decide(r, OP_ALTER, decide_elect_leaders, set_elect_error);
}

static void set_alter_error(struct request *r, enum err err)
{
    struct AlterPartitionReassignmentsResponse *out = r->out;

    out->error_code = err_wire(err);
    out->error_message = SLICE_NULL;
    out->responses.n = 0;
}

void alter_partition_reassignments(struct request *r)
{
    cluster_authorize_and_decide(r, OP_ALTER, decide_alter_reassignments, set_alter_error);
}

static void set_list_error(struct request *r, enum err err)
{
    struct ListPartitionReassignmentsResponse *out = r->out;

    out->error_code = err_wire(err);
    out->error_message = SLICE_NULL;
    out->topics.n = 0;
}

struct listing {
    const struct ListPartitionReassignmentsRequest *request;
    const struct node *node;
};

/* Runs on the controller. Lists the reassignments, and adds the balancer's report if the client asks for
 * it. */
static void list_with_balancer(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct listing *listing = in;
    struct ListPartitionReassignmentsResponse *response = out;

    /* The balancer reports committed moves, so the list is made from the committed image too. A newer move in
     * the list would seem to be the operator's. */
    const struct image *committed =
        listing->request->with_balancer ? control_image(listing->node->control) : NULL;
    decide_list_reassignments(committed ?: tip, listing->request, response, o);
    if (committed)
        response->balancer = balancer_report(listing->node, o->arena);
}

/* As in Kafka, Describe on the cluster shows the names of all topics: here, and with their sizes in
 * DescribeLogDirs. */
void list_partition_reassignments(struct request *r)
{
    if (!cluster_authorize_or_respond(r, OP_DESCRIBE, set_list_error))
        return;
    struct listing *listing = arena_alloc(&r->arena, sizeof(*listing));
    *listing = (struct listing){r->in, r->net->node};
    control_decide_with_input(r, list_with_balancer, listing, set_list_error);
}
