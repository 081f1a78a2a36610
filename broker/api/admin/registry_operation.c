/* The handler of Registry, with which a broker sends an operation to the schema registry's coordinator. That
 * broker has authorized its own client already. */
#include "broker/api/auto_topic.h"
#include "broker/api/handlers.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/registry/state/registry_coordinator.h"
#include "proto/schema/Registry.h"

static void refuse(struct request *r, enum err err, const char *why)
{
    struct RegistryResponse *out = r->out;

    out->error_code = err_wire(err);
    out->message = SLICE(why);
    request_respond(r);
}

/* Even if the topic exists now, the response is an error. The caller then asks again, at the topic's
 * leader. */
static void on_topic_created(struct request *r)
{
    struct slice topic;
    const char *why = auto_topics_first_refusal(r->state, &topic);

    refuse(r, E_COORDINATOR_NOT_AVAILABLE,
           why ? arena_printf(&r->arena, REGISTRY_TOPIC " can't be created: %s", why) : "");
}

void registry_operation(struct request *r)
{
    const struct image_topic *topic = image_topic_by_name(r->net->image, SLICE(REGISTRY_TOPIC));

    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
        refuse(r, E_CLUSTER_AUTHORIZATION_FAILED, "");
        return;
    }
    request_exempt_from_quota(r);
    if (!registry_is_enabled(r->net->node->config)) {
        refuse(r, E_INVALID_CONFIG,
               arena_printf(&r->arena, "broker %d has no schema.registry.listener", r->net->node->id));
    } else if (!topic) {
        r->state = auto_topics_new(r, 1);
        auto_topics_add_internal(r->state, SLICE(REGISTRY_TOPIC));
        auto_topics_create(r->state, on_topic_created);
    } else {
        struct coordinator_calls *calls = coordinator_calls_new(r, &registry_coordinator, request_respond);

        coordinator_calls_add_at(calls, image_partition(topic, 0), r->in, r->out);
        coordinator_calls_send(calls);
    }
}
