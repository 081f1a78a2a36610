#include "broker/control/registration/registration.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/control/liveness/liveness_client.h"
#include "broker/control/registration/broker_session.h"
#include "broker/control/registration/health_reports.h"
#include "broker/control/registration/log_reports.h"
#include "metadata/kinds/tiers.h"
#include "metadata/program.h"
#include "proto/schema/BrokerHeartbeat.h"
#include <stdio.h>

enum { BROKER_CALL_MS = 5000, CONTROLLER_CALL_MS = 5000, CONTROLLER_RETRY_MS = 1000 };

/* The registration of this node as a controller, which is repeated until the metadata has it. */
struct controller_registration {
    const struct ControllerRegistrationRequest *request;
    struct ControllerRegistrationResponse response;
    struct control_call call;
    struct arena arena;
    struct timer retry;
    bool in_flight, waiting;
};

struct registration {
    struct node *node;
    struct loop *loop;
    struct registration_ops ops;
    struct broker_session session;
    struct timer tick;
    struct BrokerRegistrationRequest request;
    struct broker_registration registration_in;
    struct BrokerRegistrationResponse registration_response;
    struct BrokerHeartbeatRequest heartbeat_send;
    struct broker_heartbeat heartbeat_in;
    struct BrokerHeartbeatResponse heartbeat_response;
    struct control_call call; /* the session's request, of which only one is in progress */
    struct arena arena;
    struct controller_registration controller_registration;
    bool begun;
    bool only_broker;
    bool awaits_old_session; /* the last registration was refused as a duplicate */
    bool stopped;
    struct msg ready, left;
    bool has_checked_cluster;
};

static void handle_session_event(struct registration *r, struct broker_session_event ev);

/* ---- requests of the session ---- */

static void send_request(struct registration *r, int16_t api_key, ctl_decide_fn decide, const void *in,
                         const void *sent, void *out, int64_t wait_ms, void (*done)(struct control_call *c))
{
    r->call = (struct control_call){.node = r->node,
                                    .back = r->loop,
                                    .api_key = api_key,
                                    .decide = decide,
                                    .in = in,
                                    .sent = sent,
                                    .out = out,
                                    .version = proto_api(api_key)->request->versions.last,
                                    .timeout_ms = (int32_t)wait_ms,
                                    .arena = &r->arena,
                                    .done = done,
                                    .arg = r};
    control_start_call(&r->call);
}

static enum err call_error(const struct control_call *c, int16_t code)
{
    return c->err ? c->err : err_of_wire(code);
}

static void register_broker_done(struct control_call *c)
{
    struct registration *r = c->arg;
    enum err err = call_error(c, r->registration_response.error_code);

    /* Kafka's controller admits a restarted broker only when the old session has timed out. The log explains
     * that wait once. */
    if (err == E_DUPLICATE_BROKER_REGISTRATION && c->forwarded.program == PROGRAM_KAFKA &&
        !r->awaits_old_session)
        TRACE(r->node->io, registration_waits, r->node->id);
    r->awaits_old_session = err == E_DUPLICATE_BROKER_REGISTRATION;
    if (!err && !r->stopped)
        r->ops.joined(r->ops.arg, r->registration_response.broker_epoch);
    handle_session_event(r, (struct broker_session_event){.type = SESSION_REGISTERED,
                                                          .err = err,
                                                          .program = c->forwarded.program,
                                                          .epoch = r->registration_response.broker_epoch});
}

/* A broker that registers again names its previous epoch, so that it keeps its partitions. */
static void register_broker(struct registration *r)
{
    if (r->session.epoch >= 0)
        r->request.previous_broker_epoch = r->session.epoch;
    arena_reset(&r->arena);
    proto_defaults(&BrokerRegistrationResponse_type, &r->registration_response);
    r->registration_in = (struct broker_registration){.request = &r->request};
    send_request(r, API_BrokerRegistration, decide_broker_registration, &r->registration_in, &r->request,
                 &r->registration_response, BROKER_CALL_MS, register_broker_done);
}

static void heartbeat_done(struct control_call *c)
{
    struct registration *r = c->arg;

    if (call_error(c, r->heartbeat_response.error_code)) {
        log_reports_repeat(r->node->log_reports);
    } else {
        health_reports_on_heartbeat_accepted(r->node->health, &r->heartbeat_response);
        r->node->state_memory.metadata_max = (size_t)r->heartbeat_response.metadata_max_bytes;
    }
    handle_session_event(
        r, (struct broker_session_event){.type = SESSION_HEARTBEAT_RESPONSE,
                                         .err = call_error(c, r->heartbeat_response.error_code),
                                         .program = c->forwarded.program,
                                         .fenced = r->heartbeat_response.is_fenced,
                                         .should_shut_down = r->heartbeat_response.should_shut_down});
    if (log_reports_are_due(r->node->log_reports))
        registration_send_health(r);
}

static void send_heartbeat(struct registration *r, bool want_shut_down)
{
    arena_reset(&r->arena);
    proto_defaults(&BrokerHeartbeatRequest_type, &r->heartbeat_send);
    proto_defaults(&BrokerHeartbeatResponse_type, &r->heartbeat_response);
    r->heartbeat_send.broker_id = r->node->id;
    r->heartbeat_send.broker_epoch = r->session.epoch;
    r->heartbeat_send.current_metadata_offset = r->session.offset;
    r->heartbeat_send.want_shut_down = want_shut_down;
    health_reports_fill(r->node->health, &r->arena, &r->heartbeat_send);
    health_reports_on_heartbeat_sent(r->node->health);
    log_reports_fill(r->node->log_reports, r->registration_response.previous_epoch_matches, &r->arena,
                     &r->heartbeat_send);
    r->heartbeat_in = (struct broker_heartbeat){.request = &r->heartbeat_send, .lowest_offset = INT64_MAX};
    send_request(r, API_BrokerHeartbeat, decide_broker_heartbeat, &r->heartbeat_in, &r->heartbeat_send,
                 &r->heartbeat_response, config_int(r->node->config, C_broker_session_timeout_ms) / 2,
                 heartbeat_done);
}

/* ---- effects of an event ---- */

static void notify_ready(struct msg *msg)
{
    struct registration *r = container_of(msg, struct registration, ready);

    r->ops.ready(r->ops.arg);
}

static void notify_left(struct msg *msg)
{
    struct registration *r = container_of(msg, struct registration, left);

    r->ops.left(r->ops.arg);
}

static void handle_session_event(struct registration *r, struct broker_session_event ev)
{
    struct broker_session_effects fx;

    if (r->stopped)
        return;
    ev.now_ms = loop_now(r->loop) / NS_PER_MS;
    broker_session_handle_event(&r->session, &ev, &fx);
    if (fx.send_registration)
        register_broker(r);
    if (fx.send_heartbeat)
        send_heartbeat(r, fx.want_shut_down);
    if (fx.tick_ms == SESSION_NEVER)
        timer_stop(&r->tick);
    else
        timer_set(r->loop, &r->tick, fx.tick_ms * NS_PER_MS);
    if (fx.ready)
        loop_post(r->loop, &r->ready, notify_ready);
    if (fx.left)
        loop_post(r->loop, &r->left, notify_left);
    if (fx.failed)
        r->ops.failed(r->ops.arg, fx.failed, "this broker could not register");
}

static void on_session_timer(struct timer *timer)
{
    handle_session_event(container_of(timer, struct registration, tick),
                         (struct broker_session_event){.type = SESSION_TICK});
}

/* ---- registration of the controller ---- */

static void register_controller_done(struct control_call *c)
{
    struct registration *r = c->arg;
    struct controller_registration *t = &r->controller_registration;

    t->in_flight = false;
    if (r->stopped)
        return;
    t->waiting = true; /* also after a success, because the image with the registration is still on its way */
    timer_set(r->loop, &t->retry, loop_now(r->loop) + (int64_t)CONTROLLER_RETRY_MS * NS_PER_MS);
}

static bool is_controller_registered(const struct registration *r, const struct image *image)
{
    const struct image_controller *c = image_controller(image, r->node->id);

    return c && uuid_eq(c->reg.incarnation, r->controller_registration.request->incarnation_id);
}

static void register_controller(struct registration *r, const struct image *image)
{
    struct controller_registration *t = &r->controller_registration;

    const bool is_controller = r->begun && t->request;
    const bool may_send = !t->in_flight && !t->waiting && !r->stopped;

    if (!is_controller || !may_send || is_controller_registered(r, image))
        return;
    if (image_feature(image, FEATURE_METADATA) < METADATA_VERSION_CONTROLLERS) /* no record for it yet */
        return;
    t->in_flight = true;
    arena_reset(&t->arena);
    proto_defaults(&ControllerRegistrationResponse_type, &t->response);
    t->call = (struct control_call){.node = r->node,
                                    .back = r->loop,
                                    .api_key = API_ControllerRegistration,
                                    .decide = decide_controller_registration,
                                    .in = t->request,
                                    .out = &t->response,
                                    .timeout_ms = CONTROLLER_CALL_MS,
                                    .arena = &t->arena,
                                    .done = register_controller_done,
                                    .arg = r};
    control_start_call(&t->call);
}

/* Stops this node if it is a controller that doesn't support the cluster's feature levels. The active
 * controller refuses such a broker, but a controller must check itself. Only an image with this controller's
 * registration is recent enough, because an earlier image may have a level that was lowered again. */
static void check_controller_features(struct registration *r, const struct image *image)
{
    const struct image_feature *f = image_unsupported_feature(image);
    char what[160];

    if (!f || r->stopped || !r->controller_registration.request || !is_controller_registered(r, image))
        return;
    (void)snprintf(what, sizeof(what), "this controller is too old for the cluster's level %d of %.*s",
                   f->level, STR(f->name));
    r->ops.failed(r->ops.arg, E_UNSUPPORTED_VERSION, what);
}

/* Stops this node if a running broker has a release that this one can't work with. */
static void check_broker_releases(struct registration *r, const struct image *image)
{
    struct image_brokers w = image_brokers_all(image);
    const struct image_broker *b;
    char what[160];

    do
        b = image_brokers_next(&w);
    while (b && (b->reg.fenced || !broker_is_too_old(b)));
    if (!b)
        return;
    (void)snprintf(what, sizeof(what),
                   "broker %d runs weir 0.1.0 or 0.2.0. Upgrade all nodes release by release to 0.4.0 first, "
                   "this one too",
                   b->reg.id);
    r->ops.failed(r->ops.arg, E_INVALID_CONFIG, what);
}

/* Stops this node if a topic has records in Kafka's tiered storage, which this node couldn't serve. */
static void check_kafka_tiering(struct registration *r, const struct image *image)
{
    struct image_topics w = image_topics_from(image, SLICE_NULL);
    const struct image_topic *t;
    char what[512];

    do
        t = image_topics_next(&w);
    while (t && (!topic_asks_for_tiering(image, t->name) || topic_is_tiered(image, t->name)));
    if (!t)
        return;
    (void)snprintf(what, sizeof(what),
                   "topic %.*s uses Kafka's tiered storage, which weir can't read. Start Kafka here again, "
                   "and run `weir migrate check`",
                   STR(t->name));
    r->ops.failed(r->ops.arg, E_INVALID_CONFIG, what);
}

/* Stops the node if it can't work in this cluster. Only an image with this process's registration is recent
 * enough: since an earlier one, the operator may have upgraded a broker, or turned Kafka's tiering off. */
static void check_cluster_once(struct registration *r, const struct image *image)
{
    const struct image_broker *self = image_broker(image, r->node->id);
    const bool is_registered = (self && uuid_eq(self->reg.incarnation, r->node->incarnation)) ||
                               (r->controller_registration.request && is_controller_registered(r, image));

    if (r->has_checked_cluster || r->stopped || !is_registered)
        return;
    r->has_checked_cluster = true;
    check_broker_releases(r, image);
    check_kafka_tiering(r, image);
}

static void on_retry(struct timer *timer)
{
    struct registration *r = container_of(timer, struct registration, controller_registration.retry);

    r->controller_registration.waiting = false;
    if (!r->stopped)
        register_controller(r, control_image(r->node->control));
}

/* ---- events from the control loop ---- */

/* Sets r->only_broker if no other broker could take over this broker's partitions. Returns true if another
 * broker is shutting down. */
static bool check_other_brokers(struct registration *r, const struct image *image)
{
    struct image_brokers walk = image_brokers_all(image);
    const struct image_broker *b;
    bool other_leaving = false;

    r->only_broker = true;
    while ((b = image_brokers_next(&walk))) {
        if (b->reg.id == r->node->id || b->reg.fenced)
            continue;
        other_leaving |= b->reg.in_controlled_shutdown;
        r->only_broker &= b->reg.in_controlled_shutdown;
    }
    return other_leaving;
}

void registration_set_image(struct registration *r, const struct image *image)
{
    const struct image_broker *self = image_broker(image, r->node->id);
    bool other_leaving = check_other_brokers(r, image);

    if (!r->begun)
        return;
    handle_session_event(r, (struct broker_session_event){
                                .type = SESSION_IMAGE,
                                .offset = image->offset,
                                .unfenced = self && self->reg.epoch == r->session.epoch && !self->reg.fenced,
                                .other_leaving = other_leaving});
    check_controller_features(r, image);
    check_cluster_once(r, image);
    register_controller(r, image);
}

void registration_set_leader(struct registration *r, bool local)
{
    log_reports_repeat(r->node->log_reports);
    handle_session_event(r, (struct broker_session_event){.type = SESSION_LEADER, .local = local});
}

void registration_set_quorum_lost(struct registration *r, bool quorum_lost)
{
    handle_session_event(
        r, (struct broker_session_event){.type = SESSION_QUORUM_LOST, .quorum_lost = quorum_lost});
}

void registration_send_health(struct registration *r)
{
    handle_session_event(r, (struct broker_session_event){.type = SESSION_HEALTH,
                                                          .unhealthy = health_reports_any(r->node->health)});
}

bool registration_continues_last_epoch(const struct registration *r)
{
    return r->registration_response.previous_epoch_matches;
}

void registration_leave(struct registration *r)
{
    handle_session_event(r, (struct broker_session_event){.type = SESSION_LEAVE, .alone = r->only_broker});
}

/* ---- start and stop ---- */

struct registration *registration_new(struct node *node, struct loop *control,
                                      const struct registration_ops *ops)
{
    struct registration *r = heap_alloc(node->heap, sizeof(*r));

    r->node = node;
    r->loop = control;
    r->ops = *ops;
    r->only_broker = true;
    r->tick.fire = on_session_timer;
    r->controller_registration.retry.fire = on_retry;
    arena_init(&r->arena, node->heap, SIZE_MAX);
    arena_init(&r->controller_registration.arena, node->heap, SIZE_MAX);
    broker_session_init(&r->session, full_heartbeat_interval_ms(node->config),
                        config_int(node->config, C_initial_broker_registration_timeout_ms));
    r->session.kafka_heartbeat_ms = kafka_heartbeat_interval_ms(node->config);
    return r;
}

void registration_start(struct registration *r, const struct BrokerRegistrationRequest *broker,
                        const struct ControllerRegistrationRequest *controller)
{
    r->begun = true;
    r->controller_registration.request = controller;
    if (broker) {
        r->request = *broker;
        handle_session_event(r, (struct broker_session_event){.type = SESSION_START});
    }
    registration_set_image(r, control_image(r->node->control));
}

void registration_stop(struct registration *r)
{
    r->stopped = true;
    health_reports_stop(r->node->health);
    timer_stop(&r->tick);
    timer_stop(&r->controller_registration.retry);
}

void registration_drop(struct registration *r)
{
    ASSERT(r->stopped && !r->controller_registration.in_flight);
    arena_drop(&r->arena);
    arena_drop(&r->controller_registration.arena);
    heap_free(r->node->heap, r);
}
