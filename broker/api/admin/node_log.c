/* NodeLog: `weir report` requests the newest log lines of this node.
 *
 * They name users, groups, topics, addresses and files, and no single permission covers all of these. So a
 * client needs ALTER on the cluster: with it, the client could change the ACLs and see all of them anyway. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/node/node.h"
#include "metadata/topic_name.h"
#include "proto/schema/NodeLog.h"

void node_log(struct request *r)
{
    struct NodeLogResponse *out = r->out;

    if (authorize(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME))
        out->lines = io_recent_log(r->net->node->io, &r->arena);
    else
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    request_respond(r);
}
