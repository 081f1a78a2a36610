/* Handles requests of brokers and controllers to the active controller: registrations, heartbeats, ISR
 * changes, directory assignments, tiers, producer ids, and the removal of registrations. The decisions are in
 * metadata/decide/. For registrations and heartbeats, controller/controller_tasks.h adds the brokers'
 * connections, sessions and metadata offsets to the input. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/control/controller/controller_tasks.h"
#include "proto/schema/AllocateProducerIds.h"
#include "proto/schema/AlterPartition.h"
#include "proto/schema/AlterTier.h"
#include "proto/schema/AssignReplicasToDirs.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/ControllerRegistration.h"
#include "proto/schema/UnregisterBroker.h"
#include "proto/schema/UnregisterController.h"

/* Defines a function that sets the top-level error_code, which all of these responses have. */
#define FAILED(function, Response)                                                                           \
    static void function(struct request *r, enum err err)                                                    \
    {                                                                                                        \
        struct Response *out = r->out;                                                                       \
                                                                                                             \
        out->error_code = err_wire(err);                                                                     \
    }
FAILED(registration_failed, BrokerRegistrationResponse)
FAILED(heartbeat_failed, BrokerHeartbeatResponse)
FAILED(unregister_failed, UnregisterBrokerResponse)
FAILED(unregister_controller_failed, UnregisterControllerResponse)
FAILED(controller_failed, ControllerRegistrationResponse)
FAILED(producer_ids_failed, AllocateProducerIdsResponse)
FAILED(alter_partition_failed, AlterPartitionResponse)
FAILED(alter_tier_failed, AlterTierResponse)
FAILED(assign_failed, AssignReplicasToDirsResponse)

void unregister_broker(struct request *r)
{
    cluster_authorize_and_decide(r, OP_ALTER, decide_unregister_broker, unregister_failed);
}

void unregister_controller(struct request *r)
{
    cluster_authorize_and_decide(r, OP_ALTER, decide_unregister_controller, unregister_controller_failed);
}

void controller_registration(struct request *r)
{
    cluster_authorize_and_decide(r, OP_CLUSTER_ACTION, decide_controller_registration, controller_failed);
}

void allocate_producer_ids(struct request *r)
{
    cluster_authorize_and_decide(r, OP_CLUSTER_ACTION, decide_allocate_producer_ids, producer_ids_failed);
}

void alter_partition(struct request *r)
{
    cluster_authorize_and_decide(r, OP_CLUSTER_ACTION, decide_alter_partition, alter_partition_failed);
}

void alter_tier(struct request *r)
{
    const struct AlterTierRequest *in = r->in;

    /* A request without a broker id comes from an operator's tool. */
    cluster_authorize_and_decide(r, in->broker_id < 0 ? OP_ALTER : OP_CLUSTER_ACTION, decide_alter_tier,
                                 alter_tier_failed);
}

void assign_replicas_to_dirs(struct request *r)
{
    cluster_authorize_and_decide(r, OP_CLUSTER_ACTION, decide_assign_replicas, assign_failed);
}

/* ---- decisions that need to know whether the broker is alive ---- */

void broker_registration(struct request *r)
{
    struct broker_registration *in = arena_alloc(&r->arena, sizeof(*in));

    in->request = r->in;
    if (cluster_authorize_or_respond(r, OP_CLUSTER_ACTION, registration_failed))
        control_decide_with_input(r, decide_broker_registration, in, registration_failed);
}

void broker_heartbeat(struct request *r)
{
    struct broker_heartbeat *in = arena_alloc(&r->arena, sizeof(*in));

    in->request = r->in;
    if (!cluster_authorize_or_respond(r, OP_CLUSTER_ACTION, heartbeat_failed))
        return;
    /* A heartbeat without a metadata offset comes on the connection that only shows that the broker is
     * alive. */
    const bool is_dedicated = in->request->current_metadata_offset < 0;

    track_broker_connection(r, in->request->broker_id, in->request->broker_epoch, is_dedicated);
    if (is_dedicated && in->request->heartbeat_interval_ms > 0)
        handle_fast_heartbeat(r);
    else
        control_decide_with_input(r, decide_broker_heartbeat, in, heartbeat_failed);
}
