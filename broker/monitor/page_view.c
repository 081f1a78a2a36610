#include "broker/monitor/page_view.h"
#include "base/text/text.h"
#include "broker/monitor/cluster_health.h"
#include "broker/peer/dial.h"
#include "cluster/balancer_status.h"
#include "cluster/diagnosis.h"
#include "cluster/image_view.h"
#include "config/settings.h"
#include "metadata/kinds/partition_sets.h"
#include "proto/schema/BalancerStatus.h"

enum { PROTOCOL_PLAINTEXT = 0 }; /* a value of endpoint.security_protocol */

const char *node_response_error(const struct node_response *r)
{
    if (r->err)
        return err_text(r->err);
    if (r->status->error_code == err_wire(E_UNSUPPORTED_VERSION))
        return "metrics.listener isn't set on this node";
    return r->status->error_code ? err_text(err_of_wire(r->status->error_code)) : NULL;
}

static void nodes_fill(struct arena *a, struct view *v, const struct image *image,
                       const struct node_response *nodes, int n_nodes)
{
    v->brokers = arena_array(a, *v->brokers, n_nodes);
    for (const struct node_response *r = nodes; r < nodes + n_nodes; r++) {
        struct view_broker *b = &v->brokers[v->n_brokers++];

        *b = image_view_broker(image, r->node);
        b->silent = r->err != E_OK;
        b->controller_only = !image_broker(image, r->node);
        if (r->err)
            continue;
        b->status_error = node_response_error(r);
        view_add_status(a, v, b, r->status);
    }
    view_sort(v);
}

/* Lists the voters. Only the active controller knows how far each voter has got. On any other node, a voter
 * counts as caught up if it responds. */
static void voters_fill(struct arena *a, struct view *v, const struct numbers *n)
{
    const struct quorum_view *q = &n->quorum;

    v->voters = arena_array(a, *v->voters, q->n_voters);
    for (int i = 0; i < q->n_voters; i++) {
        const struct view_broker *node = view_broker(v, q->voters[i]);
        int64_t caught_up_ms = node && node->controller_only && node->silent ? -1 : n->wall_ms;

        if (q->leader == n->node_id && voter_lag(n, i) > 0)
            caught_up_ms = q->progress[i].caught_up_ms;
        v->voters[v->n_voters++] = (struct view_voter){.id = q->voters[i], .caught_up_ms = caught_up_ms};
    }
}

/* Returns true if the partition has its preferred leader, and all replicas are in sync on running brokers. */
static bool is_fully_healthy(const struct view *v, const struct image_partition *p)
{
    for (int i = 0; i < p->n_replicas; i++) {
        const struct view_broker *b = view_broker(v, p->ids[i]);

        if (!b || is_broker_down(v, b))
            return false;
    }
    return p->leader == p->ids[0] && p->n_isr == p->n_replicas;
}

/* A quick test that no rack is vital to the partition, which spares most partitions their copy into the view.
 * All brokers of the partition must be in the view. */
static bool has_own_rack_for_each_replica(const struct view *v, const struct image_partition *p)
{
    for (int i = 1; i < p->n_replicas; i++)
        for (int k = 0; k < i; k++)
            if (slice_eq(view_broker(v, p->ids[i])->rack, view_broker(v, p->ids[k])->rack))
                return false;
    return true;
}

/* Adds only the partitions that may cause a finding, so that a large healthy cluster gives a small view. */
static void partitions_fill(struct arena *a, struct view *v, const struct numbers *n)
{
    struct image_topics topics = image_topics_from(n->image, SLICE_NULL);
    const struct image_topic *t;
    const bool has_racks = view_count_racks(v) > 1;
    VECTOR(struct view_partition) all = {0};

    while ((t = image_topics_next(&topics))) {
        struct image_partitions partitions = image_partitions_from(t, 0);
        const struct image_partition *p;
        int min_isr = 0;

        while ((p = image_partitions_next(&partitions))) {
            v->moving += partition_is_moving(p);
            const bool is_healthy = is_fully_healthy(v, p);

            if (is_healthy && (!has_racks || has_own_rack_for_each_replica(v, p)))
                continue;
            if (!min_isr)
                min_isr = (int)setting_int(settings_of(n->config, n->image, t->name), T_min_insync_replicas);
            const struct view_partition seen = image_view_partition(a, t, p, min_isr);

            if (!is_healthy || view_partition_vital_rack(v, &seen).p)
                *vector_add(a, &all) = seen;
        }
    }
    v->partitions = all.v;
    v->n_partitions = all.n;
}

/* Returns the balancer's status from the active controller, which alone knows the plan. If that node hasn't
 * responded, returns this node's own status, which has at least the mode and the moves. */
static const struct BalancerStatus *balancer_of(struct arena *a, const struct numbers *n,
                                                const struct node_response *nodes, int n_nodes)
{
    for (const struct node_response *r = nodes; r < nodes + n_nodes; r++)
        if (r->node == n->quorum.leader && !r->err)
            return balancer_status_decode(a, r->status->balancer);
    return n->balancer;
}

struct view page_view(struct arena *a, const struct numbers *n, const struct node_response *nodes,
                      int n_nodes)
{
    struct view v = {.controller = n->quorum.leader, .now_ms = n->wall_ms};

    v.controllers_program = n->quorum.leader_program == PROGRAM_KAFKA ? PROGRAM_KAFKA : PROGRAM_WEIR;
    nodes_fill(a, &v, n->image, nodes, n_nodes);
    voters_fill(a, &v, n);
    v.balancer = balancer_of(a, n, nodes, n_nodes);
    partitions_fill(a, &v, n);
    return v;
}

/* Returns the first listener of a running broker, preferably of this node. Returns NULL if no broker runs. */
static const struct endpoint *bootstrap_endpoint(const struct numbers *n, const struct view *v)
{
    const struct endpoint *found = NULL;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        const struct image_broker *registered = image_broker(n->image, b->id);

        if (!registered || registered->reg.n_endpoints == 0 || is_broker_down(v, b))
            continue;
        if (!found || b->id == n->node_id)
            found = &registered->reg.endpoints[0];
    }
    return found;
}

const char *page_connection_flags(struct arena *a, const struct numbers *n, const struct view *v)
{
    const struct endpoint *e = bootstrap_endpoint(n, v);
    char address[DIAL_TEXT_MAX];

    if (!e || e->host.len > DIAL_HOST_MAX || !slice_is_shell_word(e->host))
        return "";
    dial_format_address(address, e->host, e->port);
    const char *quote = slice_is_shell_word(SLICE(address)) ? "" : "'"; /* for an IPv6 address's brackets */
    const char *login =
        e->security_protocol == PROTOCOL_PLAINTEXT ? "" : " --command-config client.properties";

    return arena_printf(a, " --bootstrap-server %s%s%s%s", quote, address, quote, login);
}
