#include "tools/health/survey.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/NodeStatus.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tools/reassign/moves.h"

enum {
    OF_BROKER = 2,            /* config_source: set for this broker alone */
    SILENT_TIMEOUT_MS = 1000, /* for a broker that has already let a request time out */
};

/* The requests to one broker; a request that wasn't sent is NULL. */
struct broker_calls {
    struct client_call *throttles, *status, *damage;
};

/* ---- requests ---- */

static struct client_call *request_throttles(struct tool *t, int32_t broker)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);
    struct slice *keys = arena_array(session_arena(t), struct slice, THROTTLE_RATES);

    for (int i = 0; i < THROTTLE_RATES; i++)
        keys[i] = SLICE(throttle_rates[i]);
    PROTO_ARRAY_NEW(session_arena(t), DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = SETTING_BROKER;
    in->resources.v[0].resource_name = SLICE(arena_printf(session_arena(t), "%d", broker));
    in->resources.v[0].configuration_keys.v = keys;
    in->resources.v[0].configuration_keys.n = THROTTLE_RATES;
    return session_queue_call(t, client_node(broker), API_DescribeConfigs, in);
}

/* Queues NodeStatus. A silent broker is asked too, because a hanging disk may be why it hasn't described its
 * log directories, and the status would say so. */
static struct client_call *request_status(struct tool *t, const struct view_broker *b)
{
    struct NodeStatusRequest *in = session_request(t, API_NodeStatus);

    in->node_id = b->id;
    in->brief = true;
    in->with_times = true;
    struct client_call *call = session_queue_call(t, client_node(b->id), API_NodeStatus, in);
    if (b->silent)
        call->timeout_ns = SILENT_TIMEOUT_MS * NS_PER_MS;
    return call;
}

static struct client_call *request_damage(struct tool *t, int32_t broker)
{
    struct ScrubRequest *in = session_request(t, API_Scrub);

    in->action = SCRUB_STATUS;
    return session_queue_call(t, client_node(broker), API_Scrub, in);
}

/* ---- responses ---- */

/* Returns the names of the throttles that are set for this broker alone, separated by commas, or NULL if
 * there are none. */
static const char *throttles_text(struct tool *t, const struct DescribeConfigsResponse *out)
{
    const char *text = NULL;

    if (out->results.n != 1)
        return NULL;
    each (c, out->results.v[0].configs)
        if (c->config_source == OF_BROKER)
            text = arena_printf(session_arena(t), "%s%s%.*s", text ?: "", text ? "," : "", STR(c->name));
    return text;
}

/* Adds a broker's damage to the view. Records count as lost only if the leader says so; any other damage that
 * isn't repaired yet puts the replica in repair. */
static void damage_fill(struct tool *t, struct view *v, struct view_broker *b,
                        const struct ScrubResponse *out)
{
    const int32_t broker = b->id;

    b->unverified_replicas = out->unverified_replicas;
    each (f, out->findings) {
        const struct view_partition *p = view_partition(v, f->topic, f->partition);
        struct view_replica *r = p ? (struct view_replica *)view_replica(p, broker) : NULL;

        if (r && f->outcome == SCRUB_LOST && p->leader == broker)
            *vector_add(session_arena(t), &v->lost) =
                (struct view_loss){p->topic, p->id, f->first_offset, f->last_offset};
        else if (r && (f->outcome == SCRUB_LOST || f->outcome == SCRUB_REPAIRING ||
                       f->outcome == SCRUB_REPAIR_WAITS))
            r->in_repair = true;
    }
}

bool survey_cluster(struct tool *t, struct view *v)
{
    if (!view_read_all(t, v))
        return false;
    struct broker_calls *calls = arena_array(session_arena(t), *calls, v->n_brokers + 1);
    for (int i = 0; i < v->n_brokers; i++) {
        const struct view_broker *b = &v->brokers[i];

        if (!b->fenced)
            calls[i].status = request_status(t, b);
        if (!b->fenced && !b->silent) {
            calls[i].throttles = request_throttles(t, b->id);
            calls[i].damage = request_damage(t, b->id);
        }
    }
    session_wait(t);
    for (int i = 0; i < v->n_brokers; i++) {
        if (calls[i].status && !calls[i].status->err)
            view_add_status(session_arena(t), v, &v->brokers[i], calls[i].status->out);
        if (calls[i].throttles && !calls[i].throttles->err)
            v->brokers[i].throttles = throttles_text(t, calls[i].throttles->out);
        if (calls[i].damage && !calls[i].damage->err)
            damage_fill(t, v, &v->brokers[i], calls[i].damage->out);
    }
    return true;
}
