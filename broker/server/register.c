/* Registers this node with its cluster, and asks for a controlled shutdown before a broker stops. */
#include "broker/control/controller/auto_join.h"
#include "broker/control/controller/controller_tasks.h"
#include "broker/control/registration/log_reports.h"
#include "broker/server/server_internal.h"
#include "broker/services/backup/owner.h"
#include "metadata/letter_case.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/ControllerRegistration.h"
#include <stdio.h>

/* With port 0 in the settings, the node advertises the port that the system has chosen. */
static uint16_t advertised_port_of(const struct listener_open *o)
{
    return o->config->advertised_port ? o->config->advertised_port : o->at.port;
}

static int16_t security_protocol_id(const struct config_listener *l)
{
    static const char *const by_id[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    int16_t id = sizeof(by_id) / sizeof(by_id[0]) - 1;

    while (id > 0 && strcmp(by_id[id], l->protocol) != 0)
        id--;
    return id;
}

static void build_broker_registration(struct server *s)
{
    struct BrokerRegistrationRequest *r = &s->broker_request;
    const char *rack = config_str(s->node.config, C_broker_rack);
    int n = 0;

    proto_defaults(&BrokerRegistrationRequest_type, r);
    r->broker_id = s->node.id;
    r->cluster_id = SLICE(s->node.cluster_id);
    r->incarnation_id = s->node.incarnation;
    r->previous_broker_epoch = log_storage_previous_epoch(s->storage);
    r->has_read_metadata = true;
    r->rack = rack && *rack ? SLICE(rack) : SLICE_NULL; /* a pod without a zone has an empty one */
    PROTO_ARRAY_NEW(&s->arena, BrokerRegistrationRequest_Listener, r->listeners, s->n_listeners);
    for (int i = 0; i < s->n_listeners; i++) {
        const struct config_listener *l = s->listeners[i].config;

        if (!l->advertised)
            continue;
        r->listeners.v[n].name = SLICE(l->name);
        r->listeners.v[n].host = SLICE(config_advertised_host(s->node.config, l));
        r->listeners.v[n].security_protocol = security_protocol_id(l);
        r->listeners.v[n++].port = advertised_port_of(&s->listeners[i]);
    }
    r->listeners.n = n;
    PROTO_ARRAY_NEW(&s->arena, BrokerRegistrationRequest_Feature, r->features, FEATURE_COUNT + 2);
    r->features.n = FEATURE_COUNT;
    if (s->log_dirs.ignores_case)
        r->features.v[r->features.n++].name = SLICE(DISK_IGNORES_CASE);
    if (!s->node.bucket)
        r->features.v[r->features.n++].name = SLICE(BROKER_LACKS_BUCKET);
    for (int i = 0; i < FEATURE_COUNT; i++)
        r->features.v[i] = (struct BrokerRegistrationRequest_Feature){SLICE(FEATURES[i].name),
                                                                      FEATURES[i].min, FEATURES[i].max};
    r->log_dirs.v = arena_array(&s->arena, struct uuid, s->log_dirs.n);
    for (int i = 0; i < s->log_dirs.n; i++)
        if (!s->log_dirs.dirs[i].offline)
            r->log_dirs.v[r->log_dirs.n++] = s->log_dirs.dirs[i].meta.directory_id;
}

static void build_controller_registration(struct server *s)
{
    struct ControllerRegistrationRequest *r = &s->controller_request;
    int n = 0;

    proto_defaults(&ControllerRegistrationRequest_type, r);
    r->controller_id = s->node.id;
    io_random(s->node.io, r->incarnation_id.b, sizeof(r->incarnation_id.b));
    PROTO_ARRAY_NEW(&s->arena, ControllerRegistrationRequest_Listener, r->listeners, s->n_listeners);
    for (int i = 0; i < s->n_listeners; i++) {
        const struct config_listener *l = s->listeners[i].config;

        if (!l->controller)
            continue;
        r->listeners.v[n].name = SLICE(l->name);
        r->listeners.v[n].host = SLICE(config_advertised_host(s->node.config, l));
        r->listeners.v[n].security_protocol = security_protocol_id(l);
        r->listeners.v[n++].port = advertised_port_of(&s->listeners[i]);
    }
    r->listeners.n = n;
    PROTO_ARRAY_NEW(&s->arena, ControllerRegistrationRequest_Feature, r->features, FEATURE_COUNT);
    for (int i = 0; i < FEATURE_COUNT; i++)
        r->features.v[i] = (struct ControllerRegistrationRequest_Feature){SLICE(FEATURES[i].name),
                                                                          FEATURES[i].min, FEATURES[i].max};
}

void server_report_cordoned(struct server *s, const struct image *image)
{
    const struct image_broker *self = image_broker(image, s->node.id);
    const struct config *config = control_config(s->node.control);

    if (!self || self->reg.epoch != s->broker_epoch ||
        image_feature(image, FEATURE_METADATA) < METADATA_VERSION_CORDONED)
        return;
    struct uuid *dirs = heap_array(s->node.heap, *dirs, s->log_dirs.n);
    int n = 0;

    for (int i = 0; i < s->log_dirs.n; i++)
        if (!s->log_dirs.dirs[i].offline && config_is_cordoned(config, i))
            dirs[n++] = s->log_dirs.dirs[i].meta.directory_id;
    bool known = n == self->reg.cordoned.n; /* true if the metadata has exactly these directories */

    for (int i = 0; i < n && known; i++)
        known = uuids_have(self->reg.cordoned, dirs[i]);
    if (!known)
        report_directories_cordoned(s->directory_reports, dirs, n);
    heap_free(s->node.heap, dirs);
}

static void on_joined(void *arg, int64_t broker_epoch)
{
    struct server *s = arg;

    s->broker_epoch = broker_epoch;
    control_set_broker_epoch(s->node.control, broker_epoch);
    isr_changes_set_epoch(s->isr_changes, broker_epoch);
    if (s->phase == RUNNING)
        directory_reports_set_epoch(s->directory_reports, broker_epoch);
}

static void begin_serving(struct server *s)
{
    s->phase = RUNNING;
    monitor_set_stage(s->node.monitor, NODE_SERVES);
    if (s->storage)
        log_storage_registered(s->storage);
    stage_resume(s);
}

static void on_ready(void *arg)
{
    struct server *s = arg;

    if (s->phase != STARTING)
        return;
    directory_reports_set_epoch(s->directory_reports, s->broker_epoch);
    begin_serving(s);
}

static void on_left_cluster(void *arg)
{
    directory_reports_flush(((struct server *)arg)->directory_reports);
}

static void on_registration_failed(void *arg, enum err err, const char *what)
{
    const char *advice = NULL;

    if (err == E_UNSUPPORTED_VERSION)
        advice = "install a version that supports the levels in `weir features "
                 "describe`. CHANGELOG.md lists the levels of each version";
    server_fail(arg, err, what, advice);
}

static void on_health_changed(void *arg)
{
    registration_send_health(((struct server *)arg)->registration);
}

void server_registration_new(struct server *s)
{
    const struct registration_ops ops = {.joined = on_joined,
                                         .ready = on_ready,
                                         .left = on_left_cluster,
                                         .failed = on_registration_failed,
                                         .arg = s};

    s->registration = registration_new(&s->node, s->control_loop, &ops);
    s->node.health = health_reports_new(&s->node, s->control_loop, on_health_changed, s);
    s->node.health_inbox = health_reports_inbox(s->node.health);
    s->node.log_reports = log_reports_new(&s->node, s->control_loop, on_health_changed, s);
    s->node.log_inbox = log_reports_inbox(s->node.log_reports);
}

bool server_check_place(struct server *s)
{
    char other[DIAL_TEXT_MAX], message[sizeof(s->why_text)];

    if (!is_place_taken(&s->node, &s->log_dirs.metadata.meta.directory_id, other))
        return true;
    snprintf(
        message, sizeof(message),
        "the machine at %s is node %d now, so this machine can't be that node. If that machine has replaced "
        "this one, keep this one off. If this one is to replace it, run `weir cluster replace` first",
        other, s->node.id);
    server_fail_with_message(s, E_INVALID_CONFIG, message);
    return false;
}

void server_register(struct server *s, struct msg *call)
{
    const bool controls = config_is_controller(s->node.config);

    s->waiting_stage = call;
    if (!server_check_place(s))
        return;
    if (s->serves)
        build_broker_registration(s);
    if (controls)
        build_controller_registration(s);
    registration_start(s->registration, s->serves ? &s->broker_request : NULL,
                       controls ? &s->controller_request : NULL);
    if (!s->serves) /* a controller needs no permission to start */
        begin_serving(s);
}

void server_leave(struct server *s)
{
    s->restarts = false;
    if (s->phase == STOPPING || s->leaving)
        return;
    s->leaving = true;
    s->may_lack_records = server_may_lack_records(s);
    monitor_set_stage(s->node.monitor, NODE_LEAVES);
    if (s->phase == STARTING || !s->serves || !config_bool(s->node.config, C_controlled_shutdown_enable))
        server_stop(s, "asked to");
    else
        registration_leave(s->registration);
}
