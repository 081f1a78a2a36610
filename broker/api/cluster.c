/* Handles DescribeCluster. Also gives other handlers the clients' view of brokers, partitions and
 * permissions. */
#include "cluster.h"
#include "base/check.h"
#include "base/text/ip.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/node/node.h"
#include "broker/services/registry/registry_port.h"
#include "metadata/features.h"
#include "metadata/states.h"
#include "proto/schema/DescribeCluster.h"

static const struct endpoint *endpoint_named(const struct endpoint *v, int32_t n, struct slice listener)
{
    for (int32_t i = 0; i < n; i++)
        if (slice_eq(v[i].name, listener))
            return &v[i];
    return NULL;
}

static const struct endpoint *broker_endpoint(const struct image_broker *b, struct slice listener)
{
    return endpoint_named(b->reg.endpoints, b->reg.n_endpoints, listener);
}

void cluster_view_init(struct cluster_view *c, struct request *r)
{
    const struct image *image = r->net->image;
    struct slice listener = SLICE(r->listener->name);
    struct image_brokers walk = image_brokers_all(image);
    const struct image_broker *b;

    c->n = 0;
    c->v = arena_array(&r->arena, *c->v, image->brokers.count);
    while ((b = image_brokers_next(&walk)))
        c->v[c->n++] = (struct node_view){.id = b->reg.id, .broker = b, .at = broker_endpoint(b, listener)};
    ASSERT(c->n == (int)image->brokers.count);
}

const struct node_view *cluster_node(const struct cluster_view *c, int32_t id)
{
    int from = 0;
    int to = c->n;

    while (from < to) {
        int at = from + (to - from) / 2;
        if (c->v[at].id == id)
            return &c->v[at];
        if (c->v[at].id < id)
            from = at + 1;
        else
            to = at;
    }
    return NULL;
}

int32_t cluster_controller(const struct cluster_view *c, struct request *r)
{
    const struct node_view *self = cluster_node(c, r->net->node->id);
    uint32_t pick = 0;
    int unfenced = 0;

    /* This broker is alive. Other brokers may have died without being fenced yet. */
    if (self && !self->broker->reg.fenced)
        return self->id;
    for (int i = 0; i < c->n; i++)
        unfenced += !c->v[i].broker->reg.fenced;
    if (unfenced == 0)
        return -1;
    if (unfenced > 1)
        io_random(r->net->node->io, &pick, sizeof(pick));
    pick %= (uint32_t)unfenced;
    for (int i = 0; i < c->n; i++)
        if (!c->v[i].broker->reg.fenced && pick-- == 0)
            return c->v[i].id;
    return -1;
}

/* ---- partitions ---- */

static bool is_replica_offline(const struct cluster_view *c, struct ids replicas, struct uuids dirs,
                               int32_t i)
{
    const struct node_view *n = cluster_node(c, replicas.v[i]);

    if (!node_alive(n))
        return true;
    return i < dirs.n && !broker_has_dir_online(n->broker, dirs.v[i]);
}

static struct ids list_offline_replicas(const struct cluster_view *c, struct arena *arena,
                                        const struct image_partition *ip)
{
    struct ids replicas = partition_replicas(ip);
    struct uuids dirs = partition_dirs(ip);
    int32_t n = 0;

    for (int32_t i = 0; i < replicas.n; i++)
        n += is_replica_offline(c, replicas, dirs, i);
    if (n == 0)
        return (struct ids){0};
    int32_t *v = arena_array(arena, *v, n);

    n = 0;
    for (int32_t i = 0; i < replicas.n; i++)
        if (is_replica_offline(c, replicas, dirs, i))
            v[n++] = replicas.v[i];
    return (struct ids){v, n};
}

static struct ids filter_alive_brokers(const struct cluster_view *c, struct arena *arena, struct ids all)
{
    int32_t *v = arena_array(arena, int32_t, all.n);
    int32_t n = 0;

    each_value (id, all)
        if (node_alive(cluster_node(c, id)))
            v[n++] = id;
    return (struct ids){v, n};
}

void partition_view_init(struct partition_view *p, const struct cluster_view *c, struct arena *arena,
                         const struct image_partition *ip, const struct partition_view_rules *rules)
{
    const struct node_view *leader = cluster_node(c, ip->leader);

    *p = (struct partition_view){.leader = -1, .replicas = partition_replicas(ip), .isr = partition_isr(ip)};
    p->offline = list_offline_replicas(c, arena, ip);
    if (rules->alive_only) {
        p->replicas = filter_alive_brokers(c, arena, p->replicas);
        p->isr = filter_alive_brokers(c, arena, p->isr);
    }
    if (!leader)
        p->err = E_LEADER_NOT_AVAILABLE;
    else if (!leader->at)
        p->err = rules->no_listener;
    else if (p->replicas.n < ip->n_replicas || p->isr.n < ip->n_isr)
        p->err = E_REPLICA_NOT_AVAILABLE;
    if (leader && leader->at)
        p->leader = leader->id;
}

const char *peer_ip_text(struct request *r)
{
    char *to = arena_alloc(&r->arena, IP_TEXT_MAX);

    ip_text(r->peer->ip, to);
    return to;
}

/* ---- permissions ---- */

int32_t authorized_operations(const struct request *r, enum acl_resource type, struct slice name)
{
    static const enum acl_operation of_topic[] = {
        OP_READ,  OP_WRITE,    OP_CREATE,           OP_DELETE,
        OP_ALTER, OP_DESCRIBE, OP_DESCRIBE_CONFIGS, OP_ALTER_CONFIGS};
    static const enum acl_operation of_cluster[] = {
        OP_CREATE,           OP_ALTER,         OP_DESCRIBE,        OP_CLUSTER_ACTION,
        OP_DESCRIBE_CONFIGS, OP_ALTER_CONFIGS, OP_IDEMPOTENT_WRITE};
    static const enum acl_operation of_group[] = {OP_READ, OP_DELETE, OP_DESCRIBE, OP_DESCRIBE_CONFIGS,
                                                  OP_ALTER_CONFIGS};
    static const struct {
        const enum acl_operation *v;
        size_t n;
    } of[] = {[RES_TOPIC] = {of_topic, sizeof(of_topic) / sizeof(*of_topic)},
              [RES_GROUP] = {of_group, sizeof(of_group) / sizeof(*of_group)},
              [RES_CLUSTER] = {of_cluster, sizeof(of_cluster) / sizeof(*of_cluster)}};
    int32_t bits = 0;

    ASSERT(type == RES_TOPIC || type == RES_GROUP || type == RES_CLUSTER);
    for (size_t i = 0; i < of[type].n; i++)
        if (may(r, of[type].v[i], type, name))
            bits |= 1 << of[type].v[i];
    return bits;
}

int32_t cluster_authorized_operations(const struct request *r)
{
    if (!authorize(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME))
        return 0;
    return authorized_operations(r, RES_CLUSTER, CLUSTER_NAME);
}

enum acl_resource acl_resource_of_settings(int config_type)
{
    if (config_type == CONFIG_TOPIC)
        return RES_TOPIC;
    return config_type == CONFIG_GROUP ? RES_GROUP : RES_CLUSTER;
}

enum err authorize_settings(const struct request *r, enum acl_operation op, int config_type,
                            struct slice name)
{
    const enum acl_resource type = acl_resource_of_settings(config_type);

    if (authorize(r, op, type, type == RES_CLUSTER ? CLUSTER_NAME : name))
        return E_OK;
    if (type == RES_TOPIC)
        return E_TOPIC_AUTHORIZATION_FAILED;
    return type == RES_GROUP ? E_GROUP_AUTHORIZATION_FAILED : E_CLUSTER_AUTHORIZATION_FAILED;
}

/* ---- DescribeCluster ---- */

enum endpoint_type { ENDPOINT_BROKER = 1, ENDPOINT_CONTROLLER = 2 };

static void set_endpoint_type_error(struct request *r, enum endpoint_type here, int8_t type)
{
    static const char *const names[] = {[ENDPOINT_BROKER] = "BROKER", [ENDPOINT_CONTROLLER] = "CONTROLLER"};
    struct DescribeClusterResponse *out = r->out;
    bool known = type == ENDPOINT_CONTROLLER || type == ENDPOINT_BROKER;
    enum err err = known ? E_MISMATCHED_ENDPOINT_TYPE : E_UNSUPPORTED_ENDPOINT_TYPE;

    out->error_code = err_wire(r->version == 0 ? E_INVALID_REQUEST : err);
    if (known)
        out->error_message = SLICE(arena_printf(
            &r->arena, "The request was sent to an endpoint of type %s, but we wanted an endpoint of type %s",
            names[here], names[type]));
    else
        out->error_message = SLICE(arena_printf(&r->arena, "Unsupported endpoint type %d", type));
}

static void add_brokers(struct request *r, const struct cluster_view *c, bool fenced_too)
{
    struct DescribeClusterResponse *out = r->out;
    int32_t n = 0;

    PROTO_ARRAY_NEW(&r->arena, DescribeClusterResponse_DescribeClusterBroker, out->brokers, c->n);
    each (b, *c) {
        if (!b->at || (b->broker->reg.fenced && !fenced_too))
            continue;
        out->brokers.v[n++] = (struct DescribeClusterResponse_DescribeClusterBroker){
            .broker_id = b->id,
            .host = b->at->host,
            .port = b->at->port,
            .rack = b->broker->reg.rack,
            .is_fenced = r->version >= 2 && b->broker->reg.fenced,
            .broker_epoch = b->broker->reg.epoch};
    }
    out->brokers.n = n;
}

/* Lists the registered controllers, with their endpoints for this listener's name. Voters that haven't
 * registered are listed as in the settings. */
static void add_controllers(struct request *r)
{
    struct DescribeClusterResponse *out = r->out;
    const struct image *image = r->net->image;
    const struct image_controller *c;
    int n = 0;
    int n_voters;
    const struct config_voter *voters = config_voters(r->net->node->config, &n_voters);

    for (struct image_controllers it = image_controllers_all(image); image_controllers_next(&it);)
        n++;
    PROTO_ARRAY_NEW(&r->arena, DescribeClusterResponse_DescribeClusterBroker, out->brokers, n + n_voters);
    n = 0;
    for (struct image_controllers it = image_controllers_all(image); (c = image_controllers_next(&it));) {
        const struct endpoint *at =
            endpoint_named(c->reg.endpoints, c->reg.n_endpoints, SLICE(r->listener->name));

        if (at)
            out->brokers.v[n++] = (struct DescribeClusterResponse_DescribeClusterBroker){
                .broker_id = c->reg.id, .host = at->host, .port = at->port, .rack = SLICE_NULL};
    }
    for (int i = 0; i < n_voters; i++)
        if (!image_controller(image, voters[i].id))
            out->brokers.v[n++] =
                (struct DescribeClusterResponse_DescribeClusterBroker){.broker_id = voters[i].id,
                                                                       .host = SLICE(voters[i].host),
                                                                       .port = voters[i].port,
                                                                       .rack = SLICE_NULL};
    out->brokers.n = n;
}

static void add_authorized_operations(struct request *r)
{
    const struct DescribeClusterRequest *in = r->in;
    struct DescribeClusterResponse *out = r->out;

    if (in->include_cluster_authorized_operations)
        out->cluster_authorized_operations = cluster_authorized_operations(r);
}

static bool is_weir_command(const struct request *r)
{
    const struct client_software client = request_software(r);

    return strcmp(client.name, "weir") == 0;
}

static void describe_controllers(struct msg *call)
{
    const struct control_query *q = container_of(call, struct control_query, call);
    struct request *r = q->request;
    struct DescribeClusterResponse *out = r->out;

    /* A controller knows no leader for a moment in each election, and when it becomes a voter or an observer.
     * If Kafka's admin client hears -1, it doesn't ask again before its timeout. But the client does ask
     * again if a former leader refuses its request. So that client is told the most recent leader. */
    out->controller_id = is_weir_command(r) ? q->view.leader : q->recent_leader;
    out->cluster_id = SLICE(r->net->node->cluster_id);
    if (r->version >= 1)
        out->endpoint_type = ENDPOINT_CONTROLLER;
    add_controllers(r);
    add_authorized_operations(r);
    request_respond(r);
}

static void set_describe_error(struct request *r, enum err err)
{
    struct DescribeClusterResponse *out = r->out;

    out->error_code = err_wire(err);
}

/* Kafka's clients find controllers by their registrations. weir's commands do without, because a takeover
 * needs them at every level. */
static bool lacks_controller_registrations(const struct request *r)
{
    const int16_t level = image_feature(r->net->image, FEATURE_METADATA);

    return level > 0 && level < METADATA_VERSION_CONTROLLERS && !is_weir_command(r);
}

/* Tells the client where this broker's schema registry is, if the client can reach it. */
static void add_registry_url(struct request *r)
{
    const struct node *node = r->net->node;
    struct DescribeClusterResponse *out = r->out;

    if (!node->registry_port || !registry_port_is_reachable(node->registry_port, r->peer))
        return;
    each (broker, out->brokers)
        if (broker->broker_id == node->id)
            out->schema_registry = SLICE(registry_port_url(node->registry_port, broker->host, &r->arena));
}

static void describe_brokers(struct request *r)
{
    const struct DescribeClusterRequest *in = r->in;
    struct DescribeClusterResponse *out = r->out;
    struct cluster_view view;

    cluster_view_init(&view, r);
    add_brokers(r, &view, in->include_fenced_brokers);
    add_registry_url(r);
    out->cluster_id = SLICE(r->net->node->cluster_id);
    const struct node_view *controller = cluster_node(&view, cluster_controller(&view, r));

    out->controller_id = node_alive(controller) ? controller->id : -1; /* only if it is in the list above */
    add_authorized_operations(r);
    request_respond(r);
}

/* On a client listener, the response lists the brokers and names one of them as controller. On the controller
 * listener, it lists the controllers and the real leader, and the client needs ALTER on the cluster, as in
 * Kafka. */
void describe_cluster(struct request *r)
{
    const struct DescribeClusterRequest *in = r->in;
    struct DescribeClusterResponse *out = r->out;
    enum endpoint_type here = r->listener->controller ? ENDPOINT_CONTROLLER : ENDPOINT_BROKER;

    if (here == ENDPOINT_CONTROLLER && !cluster_authorize_or_respond(r, OP_ALTER, set_describe_error))
        return;
    if (in->endpoint_type != (int8_t)here) {
        set_endpoint_type_error(r, here, in->endpoint_type);
        request_respond(r);
    } else if (here == ENDPOINT_BROKER) {
        describe_brokers(r);
    } else if (lacks_controller_registrations(r)) {
        out->error_code = err_wire(E_UNSUPPORTED_VERSION);
        out->error_message = SLICE("bootstrap.controllers needs metadata.version 3.7 or later.");
        request_respond(r);
    } else {
        control_query_quorum(r, describe_controllers);
    }
}

bool cluster_authorize_or_respond(struct request *r, enum acl_operation op, cluster_failed_fn failed)
{
    if (authorize(r, op, RES_CLUSTER, CLUSTER_NAME))
        return true;
    failed(r, E_CLUSTER_AUTHORIZATION_FAILED);
    request_respond(r);
    return false;
}

void cluster_authorize_and_decide(struct request *r, enum acl_operation op, ctl_decide_fn decide,
                                  cluster_failed_fn failed)
{
    if (cluster_authorize_or_respond(r, op, failed))
        control_decide(r, decide, failed);
}
