/* NodeEvents: `weir events` reads a page of this node's history, or of a controller's that it can't reach
 * itself. */
#include "base/call.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/events/events.h"
#include "broker/peer/channel.h"
#include "metadata/topic_name.h"

enum { RELAY_MS = 3000, RELAYED_BYTES_MAX = 8 << 20 };

struct events_call {
    struct msg call;
    struct request *request;
    struct NodeEventsResponse page;
    struct arena arena; /* of the page */
    struct channel *channel;
    struct node_call relayed;
};

/* Returns true if a broker relays the request to this controller. Such a broker may see all values: it reads
 * the metadata log anyway, and hides the values from its own client. */
static bool is_from_broker(const struct request *r)
{
    return r->listener && r->listener->controller && may(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);
}

/* An event's values are those of settings, so they need the right to describe the settings. */
static bool may_see_values(const struct request *r, const struct NodeEventsResponse_Event *e)
{
    if (e->topic.len > 0)
        return may(r, OP_DESCRIBE_CONFIGS, RES_TOPIC, e->topic);
    if (e->group.len > 0)
        return may(r, OP_DESCRIBE_CONFIGS, RES_GROUP, e->group);
    return may(r, OP_DESCRIBE_CONFIGS, RES_CLUSTER, CLUSTER_NAME);
}

/* Lists the brokers, and the controllers that aren't brokers, so that the tool knows whom else to ask. */
static void list_nodes(struct request *r, struct NodeEventsResponse *out)
{
    const struct image *image = r->net->image;
    struct image_controllers all = image_controllers_all(image);
    const struct ids brokers = image_broker_ids(image, &r->arena);

    out->brokers.v = (int32_t *)brokers.v;
    out->brokers.n = brokers.n;
    out->controllers.v = arena_array(&r->arena, int32_t, image->controllers.count);
    out->controllers.n = 0;
    for (const struct image_controller *c; (c = image_controllers_next(&all));)
        if (!image_broker(image, c->reg.id))
            out->controllers.v[out->controllers.n++] = c->reg.id;
}

static void respond_with_page(struct msg *call)
{
    struct events_call *c = container_of(call, struct events_call, call);
    struct request *r = c->request;
    struct NodeEventsResponse *out = r->out;

    *out = c->page;
    arena_take(&r->arena, &c->arena);
    each (event, out->events)
        if (event->values.len > 0 && !is_from_broker(r) && !may_see_values(r, event))
            event->values = SLICE("");
    list_nodes(r, out);
    request_respond(r);
}

static void read_page(struct msg *call)
{
    struct events_call *c = container_of(call, struct events_call, call);

    events_read(c->request->net->node->events, c->request->in, &c->arena, &c->page);
    loop_return(call);
}

static void on_relayed(struct node_call *relayed)
{
    struct events_call *c = container_of(relayed, struct events_call, relayed);

    if (relayed->err) {
        c->page.error_code =
            err_wire(relayed->err == E_UNSUPPORTED_VERSION ? E_UNSUPPORTED_VERSION : E_BROKER_NOT_AVAILABLE);
        c->page.error_message = SLICE(arena_printf(&c->arena, "broker %d could not ask it: %s",
                                                   c->request->net->node->id, err_text(relayed->err)));
    } else {
        c->page = *(const struct NodeEventsResponse *)relayed->out;
    }
    channel_stop(c->channel, call_begin(c->request->net->loop, &c->call, respond_with_page));
}

static void relay_to_controller(struct events_call *c, int32_t controller)
{
    struct net_loop *net = c->request->net;

    c->channel = channel_new(
        &(struct channel_options){
            .home = net->loop, .net = net, .to = DIAL_CONTROLLERS, .timeout_ms = RELAY_MS},
        "events");
    c->relayed = (struct node_call){.to = to_node(controller),
                                    .api_key = API_NodeEvents,
                                    .only_to_weir = true,
                                    .in = c->request->in,
                                    .arena = &c->arena,
                                    .response_more = RELAYED_BYTES_MAX,
                                    .done = on_relayed};
    channel_send(c->channel, &c->relayed);
}

void node_events(struct request *r)
{
    const struct NodeEventsRequest *in = r->in;
    struct NodeEventsResponse *out = r->out;
    const struct node *node = r->net->node;
    const bool is_relayed = in->node_id != node->id;

    if (!is_from_broker(r) && !authorize(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        out->error_message = SLICE("Reading the events needs the operation Describe on the cluster.");
    } else if (is_relayed && (!r->net->serving || !image_controller(r->net->image, in->node_id))) {
        out->error_code = err_wire(E_INVALID_REQUEST);
        out->error_message = SLICE("NodeId must name this node, or a controller if this is a broker.");
    }
    if (out->error_code) {
        request_respond(r);
        return;
    }
    struct events_call *c = arena_alloc(&r->arena, sizeof(*c));
    c->request = r;
    c->page = *out;
    arena_init(&c->arena, node->heap, SIZE_MAX);
    if (is_relayed)
        relay_to_controller(c, in->node_id);
    else
        loop_call(r->net->loop, control_loop(node->control), &c->call, read_page, respond_with_page);
}
