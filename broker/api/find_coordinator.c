/* FindCoordinator: returns the broker that coordinates a group, a transactional id or a share partition. The
 * first request creates the topic that it needs: __consumer_offsets, __transaction_state or
 * __share_group_state. */
#include "broker/api/auto_topic.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/request/long_response.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/share/state/share_entry.h"
#include "proto/schema/FindCoordinator.h"

enum key_type { KEY_GROUP, KEY_TRANSACTION, KEY_SHARE };

/* Checks that the key is valid, and that the client may know its coordinator. */
static enum err key_authorize(const struct request *r, int8_t type, struct slice key)
{
    switch ((enum key_type)type) {
    case KEY_GROUP:
        return authorize(r, OP_DESCRIBE, RES_GROUP, key) ? E_OK : E_GROUP_AUTHORIZATION_FAILED;
    case KEY_TRANSACTION:
        return authorize(r, OP_DESCRIBE, RES_TRANSACTIONAL_ID, key) ? E_OK
                                                                    : E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    case KEY_SHARE:
        if (r->version < 6)
            return request_explain(r, E_INVALID_REQUEST,
                                   "a share coordinator needs version 6 of FindCoordinator");
        if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME))
            return E_CLUSTER_AUTHORIZATION_FAILED;
        if (!share_key_is_valid(key))
            return request_explain(r, E_INVALID_REQUEST,
                                   "the key of a share partition is GROUP:TOPIC_ID:PARTITION");
        return E_OK;
    default:
        return request_explain(r, E_INVALID_REQUEST,
                               "the key type must be 0 (group), 1 (transaction) or 2 (share)");
    }
}

/* Returns the leader of the key's partition, or NULL if there is none that this client can reach. */
static const struct node_view *find_coordinator_node(const struct request *r, const struct cluster_view *view,
                                                     int8_t type, struct slice key)
{
    const struct coordinator_kind *kind = coordinator_kind_by_key_type(type);
    const struct image_partition *ip = kind ? coordinator_partition(r->net->image, kind, key) : NULL;
    const struct node_view *leader = ip ? cluster_node(view, ip->leader) : NULL;

    return node_alive(leader) ? leader : NULL;
}

static void fill_key_coordinator(struct request *r, const struct cluster_view *view, int8_t type,
                                 struct FindCoordinatorResponse_Coordinator *out)
{
    enum err err = key_authorize(r, type, out->key);
    const struct node_view *node = !err ? find_coordinator_node(r, view, type, out->key) : NULL;

    if (!err && !node)
        err = E_COORDINATOR_NOT_AVAILABLE;
    out->node_id = out->port = -1;
    out->error_code = err_wire(err);
    if (err)
        return;
    out->node_id = node->id;
    out->host = node->at->host;
    out->port = node->at->port;
}

struct key_walk {
    struct cluster_view view;
    int32_t at;
};

static bool add_next_coordinator(struct long_response *to, struct request *r, void *state)
{
    const struct FindCoordinatorRequest *in = r->in;
    struct FindCoordinatorResponse_Coordinator one;
    struct key_walk *walk = state;

    if (walk->at == in->coordinator_keys.n)
        return false;
    proto_defaults(&FindCoordinatorResponse_Coordinator_type, &one);
    one.key = in->coordinator_keys.v[walk->at++];
    fill_key_coordinator(r, &walk->view, in->key_type, &one);
    long_add(to, &FindCoordinatorResponse_Coordinator_type, &one);
    return true;
}

static void begin_coordinators(struct request *r, struct long_plan *plan)
{
    struct FindCoordinatorResponse *out = r->out;
    struct key_walk *walk = arena_alloc(&r->arena, sizeof(*walk));

    cluster_view_init(&walk->view, r);
    *plan = (struct long_plan){.array = &out->coordinators, .step = add_next_coordinator, .state = walk};
}

static void respond_with_coordinators(struct request *r)
{
    const struct FindCoordinatorRequest *in = r->in;
    struct FindCoordinatorResponse *out = r->out;
    struct FindCoordinatorResponse_Coordinator one;
    struct cluster_view view;

    if (r->version >= 4) {
        request_respond_long(r, begin_coordinators);
        return;
    }
    cluster_view_init(&view, r);
    proto_defaults(&FindCoordinatorResponse_Coordinator_type, &one);
    one.key = in->key;
    fill_key_coordinator(r, &view, in->key_type, &one);
    out->error_code = one.error_code;
    out->error_message = one.error_code ? SLICE_NULL : SLICE("NONE");
    out->node_id = one.node_id;
    out->host = one.host;
    out->port = one.port;
    request_respond(r);
}

/* Returns true if the client may know the coordinator of one of the keys. */
static bool is_any_key_authorized(const struct request *r)
{
    const struct FindCoordinatorRequest *in = r->in;

    if (r->version < 4)
        return key_authorize(r, in->key_type, in->key) == E_OK;
    each_value (key, in->coordinator_keys)
        if (key_authorize(r, in->key_type, key) == E_OK)
            return true;
    return false;
}

void find_coordinator(struct request *r)
{
    const struct FindCoordinatorRequest *in = r->in;
    const struct coordinator_kind *kind = coordinator_kind_by_key_type(in->key_type);

    if (!kind || image_topic_by_name(r->net->image, SLICE(kind->topic)) || !is_any_key_authorized(r)) {
        respond_with_coordinators(r);
        return;
    }
    struct auto_topics *a = auto_topics_new(r, 1);

    auto_topics_add_internal(a, SLICE(kind->topic));
    auto_topics_create(a, respond_with_coordinators);
}
