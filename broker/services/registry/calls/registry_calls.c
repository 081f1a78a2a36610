#include "broker/services/registry/calls/registry_calls.h"
#include "base/check.h"
#include "schema/schema.h"

enum { IN_FLIGHT_MAX = 64, CALL_MS = 10000, RETRY_FIRST_MS = 10, RETRY_MAX_MS = 250, QUOTA_RETRY_MS = 1000 };

static void end_call(struct registry_call *call)
{
    timer_stop(&call->timer);
    sender_remove(&call->item);
    call->done(call);
}

static void fail_call(struct registry_call *call, enum registry_status status, const char *message)
{
    call->out = (struct RegistryResponse){.status = status, .message = SLICE(message)};
    end_call(call);
}

bool registry_gave_no_decision(const struct RegistryResponse *out)
{
    return out->status == SR_NO_LEADER || out->status == SR_TIMED_OUT;
}

static void stop_waiting(struct timer *t)
{
    struct registry_call *call = container_of(t, struct registry_call, timer);

    if (call->request)
        call->request->state = NULL;
    fail_call(call, SR_TIMED_OUT, "The leader of " REGISTRY_TOPIC " doesn't respond");
}

static bool may_retry(const struct registry_call *call, int64_t within_ms)
{
    const struct sender *sender = call->item.sender;

    return !sender->has_stopped && loop_now(sender->net->loop) < call->began_at + within_ms * NS_PER_MS;
}

static void retry_or_fail(struct registry_call *call, const char *why)
{
    if (may_retry(call, call->retry_ms))
        sender_retry(&call->item, RETRY_FIRST_MS, RETRY_MAX_MS);
    else
        fail_call(call, SR_NO_LEADER, arena_printf(call->arena, "The registry isn't available: %s", why));
}

/* Says, for the REST client, why the call failed with `err`. The coordinator's own message comes first. */
static const char *explain(struct send_request *r, enum err err)
{
    const struct RegistryResponse *out = r->call.out;

    if (out && out->message.len > 0)
        return arena_str(&r->arena, out->message);
    if (err == E_UNSUPPORTED_VERSION)
        return "the leader of " REGISTRY_TOPIC " runs Kafka, or an older weir";
    if (err == E_COORDINATOR_NOT_AVAILABLE)
        return REGISTRY_TOPIC " has too few replicas in sync, or its disk is full";
    return arena_printf(&r->arena, "the leader of " REGISTRY_TOPIC ": %s", err_text(err));
}

/* Returns the response's error. Callers use a schema type as an index, so an unknown type is an error too. */
static enum err check_response(const struct RegistryResponse *out)
{
    each (entry, out->entries)
        if ((uint8_t)entry->type >= SCHEMA_TYPES)
            return E_MALFORMED;
    return err_of_wire(out->error_code);
}

/* Without a response, only an error that keeps the request from being sent proves that nothing was
 * written. */
static bool call_may_have_written(const struct RegistryResponse *out, enum err err)
{
    if (out)
        return out->may_have_written;
    return err != E_REFUSED && err != E_BROKER_NOT_AVAILABLE && err != E_UNSUPPORTED_VERSION;
}

/* Ends the call, or sends it again. A deletion that may have taken effect isn't repeated: "delete the latest
 * version" would delete a second one. */
static void on_response(struct send_request *r)
{
    struct registry_call *call = r->state;
    const struct RegistryResponse *out = r->call.out;
    const enum err err = out ? check_response(out) : r->call.err;
    const bool may_have_written = call_may_have_written(out, err);

    if (!call) /* stop_waiting() has ended the call */
        return;
    call->request = NULL;
    call->is_in_doubt |= err && may_have_written;
    ASSERT(out || err);
    if (!err && out->status == SR_OVER_QUOTA && may_retry(call, call->quota_wait_ms)) {
        sender_retry(&call->item, QUOTA_RETRY_MS, QUOTA_RETRY_MS);
    } else if (!err) {
        call->out = *out;
        arena_take(call->arena, &r->arena);
        end_call(call);
    } else if (err == E_UNKNOWN_SERVER_ERROR) {
        fail_call(call, SR_TOO_LARGE, "It exceeds max.message.bytes of the topic " REGISTRY_TOPIC);
    } else if (err == E_CORRUPT_MESSAGE || err == E_INVALID_REQUEST) {
        fail_call(call, SR_STORE_FAILED, "The leader of " REGISTRY_TOPIC " can't store it");
    } else if (may_have_written && call->in.operation == REGISTRY_DELETE) {
        fail_call(
            call, SR_TIMED_OUT,
            arena_printf(call->arena, "The deletion may or may not have happened: %s", explain(r, err)));
    } else {
        retry_or_fail(call, explain(r, err));
    }
}

static void on_not_sent(struct send_item *item, enum err why)
{
    retry_or_fail(container_of(item, struct registry_call, item),
                  why == E_CANCELED ? "this broker stops" : REGISTRY_TOPIC " has no leader");
}

static void send_call(struct send_queue *q)
{
    struct send_item *item = sender_take(q);

    if (!item)
        return;

    struct registry_call *call = container_of(item, struct registry_call, item);
    struct send_request *r = sender_new_request(q);
    /* The request is copied, because it may still be under way when stop_waiting() ends the call. */
    struct RegistryRequest *in = arena_alloc(&r->arena, sizeof(*in));

    *in = call->in;
    in->subject = arena_copy(&r->arena, in->subject);
    in->user = arena_copy(&r->arena, in->user);
    call->request = r;
    r->state = call;
    r->call = (struct node_call){.api_key = API_Registry,
                                 .only_to_weir = true,
                                 .as_broker = true,
                                 .in = in,
                                 .timeout_ms = CALL_MS,
                                 .response_more = 2 * REGISTRY_RESPONSE_MAX};
    sender_send(r);
}

/* While the registry's topic doesn't exist, the call goes to this broker, whose handler creates the topic. */
static int32_t find_coordinator_broker(struct send_item *item)
{
    const struct net_loop *net = item->sender->net;
    const struct image_topic *topic = image_topic_by_name(net->image, SLICE(REGISTRY_TOPIC));
    const struct image_partition *p = topic ? image_partition(topic, 0) : NULL;

    return p ? p->leader : net->node->id;
}

void registry_call(struct net_loop *net, struct registry_call *call)
{
    call->is_in_doubt = false;
    call->began_at = loop_now(net->loop);
    call->request = NULL;
    call->timer.fire = stop_waiting;
    list_init(&call->timer.link);
    if (call->wait_max_ms > 0)
        timer_set(net->loop, &call->timer, loop_now(net->loop) + call->wait_max_ms * NS_PER_MS);
    sender_add(net->registry_calls, &call->item, call->user, SEND_NO_TIMEOUT);
    sender_queue(&call->item);
}

struct sender *registry_calls_new(struct net_loop *net)
{
    static const struct sender_kind kind = {.purpose = "schema-registry",
                                            .weight_max = IN_FLIGHT_MAX,
                                            .has_one_channel = true,
                                            .find_broker = find_coordinator_broker,
                                            .send = send_call,
                                            .responded = on_response,
                                            .failed = on_not_sent};
    struct sender *calls = heap_alloc(net->node->heap, sizeof(*calls));

    sender_init(calls, net, &kind);
    return calls;
}

void registry_calls_drop(struct sender *calls)
{
    sender_drop(calls);
    heap_free(calls->net->node->heap, calls);
}
