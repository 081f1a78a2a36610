/* Handles AlterConfigs and IncrementalAlterConfigs. This broker decides some changes, the controller the
 * rest.
 *
 *   each resource ─► rejected here: named twice, null value, another broker's, an invalid broker setting
 *                 ├► done here: log levels of this broker
 *                 └► sent to the controller: all others, in one request. New TLS and SASL settings are first tried in the pool
 *
 * The response has the results in the order of the client's request. AlterConfigs replaces all settings of a
 * resource: the controller deletes those that the request doesn't name. */
#include "base/text/text.h"
#include "base/trace.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/peer/security_trial.h"
#include "metadata/decide/decide.h"
#include "metadata/list_value.h"
#include "proto/all_messages.h"
#include "proto/order.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include <stdio.h>
#include <stdlib.h>

enum { SET_ = 0, DELETE_ = 1, APPEND_ = 2, SUBTRACT_ = 3 };

/* The change of one setting. */
struct change {
    struct slice name;
    struct slice value;
    int op;
};

/* One resource of the request, with its changes and its result. */
struct alter {
    int type;
    struct slice name;
    const struct change *changes;
    int n;
    enum err err;
    int16_t code; /* the controller's result, if it was forwarded */
    const char *why;
    struct slice message;
    int forwarded; /* the index in the controller's request; -1 if decided here */
};

/* A change of this node's TLS or SASL settings. */
struct security_change {
    struct alter *resource; /* NULL if the request makes no such change */
    struct published *before;
    struct config *after;
    struct pool_job job;
    char why[600];
};

/* The whole request, in a form that AlterConfigs and IncrementalAlterConfigs share. */
struct altering {
    struct request *r;
    bool incremental;
    bool validate_only;
    struct alter *v;
    struct alter **sorted; /* by compare_resources() */
    int n;
    int n_forwarded;
    struct security_change security;
    struct control_call call;
};

static void refuse(struct alter *a, enum err err, const char *why)
{
    a->err = err;
    a->why = why;
}

/* True if the request changes a TLS or SASL setting. AlterConfigs also does so by omitting one, which deletes
 * it. */
static bool changes_security(const struct altering *x, const struct alter *a)
{
    if (a->type != CONFIG_BROKER)
        return false;
    for (int i = 0; i < a->n; i++)
        if (config_is_security(a->changes[i].name))
            return true;
    if (x->incremental)
        return false;
    struct image_configs existing = image_configs_of(x->r->net->image, CONFIG_BROKER, a->name);

    for (const struct image_config *c; (c = image_configs_next(&existing));)
        if (config_is_security(c->name))
            return true;
    return false;
}

/* A user who can change the login settings can become any user. So this needs ALTER on the cluster, like
 * changing ACLs and passwords. */
static bool authorize_security_change(struct altering *x, struct alter *a)
{
    if (!changes_security(x, a) || authorize(x->r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME))
        return true;
    refuse(a, E_CLUSTER_AUTHORIZATION_FAILED,
           "Changing or deleting settings of TLS or SASL also needs ALTER on the cluster");
    return false;
}

/* Brokers write dead letters with their own permissions, so the user who names the topic needs WRITE on
 * it. */
static bool authorize_dead_letter_topic(struct request *r, struct alter *a)
{
    for (int i = 0; a->type == CONFIG_GROUP && i < a->n; i++) {
        const struct change *c = &a->changes[i];
        struct slice topic = slice_trim(c->value);
        const bool names_topic =
            c->op != DELETE_ && topic.len > 0 && slice_is(c->name, "errors.deadletterqueue.topic.name");

        if (names_topic && !authorize(r, OP_WRITE, RES_TOPIC, topic))
            refuse(a, E_TOPIC_AUTHORIZATION_FAILED, "Naming a dead-letter topic needs WRITE on that topic");
    }
    return !a->err;
}

/* Returns false after refusing the resource, if the client may not alter it. */
static bool authorize_resource(struct request *r, struct alter *a)
{
    const enum err err = authorize_settings(r, OP_ALTER_CONFIGS, a->type, a->name);

    if (err)
        refuse(a, err, NULL);
    return !err;
}

static bool has_duplicates(struct slice *v, int n)
{
    qsort(v, (size_t)n, sizeof(*v), compare_slices);
    for (int i = 1; i < n; i++)
        if (slice_eq(v[i - 1], v[i]))
            return true;
    return false;
}

static int compare_resources(const void *a, const void *b)
{
    const struct alter *x = *(struct alter *const *)a, *y = *(struct alter *const *)b;

    return x->type != y->type ? x->type - y->type : slice_cmp(x->name, y->name);
}

/* Rejects the resources that are named twice. The sorted list stays in x->sorted, for set_result(). */
static void refuse_duplicates(struct altering *x)
{
    struct alter **v = arena_array(&x->r->arena, struct alter *, x->n + 1);

    for (int i = 0; i < x->n; i++)
        v[i] = &x->v[i];
    qsort(v, (size_t)x->n, sizeof(struct alter *), compare_resources);
    x->sorted = v;
    for (int i = 1; i < x->n; i++)
        if (compare_resources(&v[i - 1], &v[i]) == 0) {
            refuse(v[i - 1], E_INVALID_REQUEST, "Each resource must appear once");
            refuse(v[i], E_INVALID_REQUEST, "Each resource must appear once");
        }
}

/* Makes the checks that don't depend on the type of the resource. Returns false after refusing the
 * resource. */
static bool check_well_formed(struct altering *x, struct alter *a)
{
    struct slice *names = arena_array(&x->r->arena, struct slice, a->n + 1);

    for (int i = 0; i < a->n; i++) {
        const struct change *c = &a->changes[i];
        names[i] = c->name;
        if (c->op < SET_ || c->op > SUBTRACT_)
            refuse(a, E_INVALID_REQUEST,
                   arena_printf(&x->r->arena, "%.*s: the operation must be SET, DELETE, APPEND or SUBTRACT",
                                QUOTED(c->name)));
        else if (!c->value.p && c->op != DELETE_)
            refuse(a, E_INVALID_REQUEST,
                   arena_printf(&x->r->arena, "%.*s: the value must not be null", STR(c->name)));
    }
    if (!a->err && has_duplicates(names, a->n))
        refuse(a, E_INVALID_REQUEST, "Each setting must appear once");
    return !a->err;
}

static bool names_this_node(const struct altering *x, const struct alter *a)
{
    char mine[16];

    snprintf(mine, sizeof(mine), "%d", x->r->net->node->id);
    return slice_eq(a->name, SLICE(mine));
}

/* Returns false after refusing the resource, if it names another broker. */
static bool require_this_broker(struct altering *x, struct alter *a)
{
    if (names_this_node(x, a))
        return true;
    refuse(a, E_INVALID_REQUEST,
           arena_printf(&x->r->arena,
                        "This is broker %d; send the request to the broker that you want to change",
                        x->r->net->node->id));
    return false;
}

/* ---- Loggers ---- */

static int logger_find(struct slice name)
{
    for (int i = 0; i < trace_logger_count(); i++)
        if (slice_eq(name, SLICE(trace_logger_name(i))))
            return i;
    return -1;
}

/* Returns false after refusing the resource, if the change is invalid. */
static bool check_logger_change(struct altering *x, struct alter *a, const struct change *c)
{
    enum trace_level level;

    if (c->op == APPEND_ || c->op == SUBTRACT_)
        refuse(a, E_INVALID_REQUEST, "A logger's level can only be set or deleted");
    else if (logger_find(c->name) < 0)
        refuse(a, E_INVALID_CONFIG, arena_printf(&x->r->arena, "There is no logger %.*s", STR(c->name)));
    else if (c->op == SET_ && !trace_level_find(c->value, &level))
        refuse(a, E_INVALID_CONFIG,
               arena_printf(&x->r->arena,
                            "%.*s is no log level; use FATAL, ERROR, WARN, INFO, DEBUG or TRACE",
                            STR(c->value)));
    else if (c->op == DELETE_ && logger_find(c->name) == TRACE_ROOT)
        refuse(a, E_INVALID_REQUEST, "The level of the root logger can't be deleted");
    return !a->err;
}

/* Changes this broker's log levels: all that the request names, or none if one change is invalid. */
static void alter_loggers(struct altering *x, struct alter *a)
{
    struct trace *t = io_trace(x->r->net->node->io);
    enum trace_level level;

    if (!x->incremental) {
        refuse(a, E_INVALID_REQUEST, "Loggers are changed by IncrementalAlterConfigs");
        return;
    }
    if (!require_this_broker(x, a))
        return;
    for (int i = 0; i < a->n; i++)
        if (!check_logger_change(x, a, &a->changes[i]))
            return;
    for (int i = 0; i < a->n && !x->validate_only; i++) {
        if (a->changes[i].op == SET_ && trace_level_find(a->changes[i].value, &level))
            trace_logger_set(t, logger_find(a->changes[i].name), level);
        else
            trace_logger_reset(t, logger_find(a->changes[i].name));
    }
}

/* ---- Brokers ---- */

static uint64_t random_hash_seed(const struct altering *x)
{
    uint64_t seed;

    io_random(x->r->net->node->io, &seed, sizeof(seed));
    return seed;
}

/* The dynamic settings of one broker, or of all, after the change. */
struct dynamic_settings {
    struct slice *names;
    struct slice *values;
    int n;
    struct map at; /* a name → its element of `values` */
};

static void settings_put(struct dynamic_settings *o, struct slice name, struct slice value)
{
    struct slice *at = map_get(&o->at, name);

    if (!at) {
        at = &o->values[o->n++];
        (void)map_put(&o->at, name, at);
    }
    o->names[at - o->values] = name;
    *at = value;
}

/* Begins with the broker's present settings for an incremental change, and with none for AlterConfigs, which
 * replaces them all. */
static void settings_init(struct altering *x, const struct alter *a, struct dynamic_settings *o)
{
    const struct image_config *c;
    int n = 0;

    for (struct image_configs it = image_configs_of(x->r->net->image, CONFIG_BROKER, a->name);
         image_configs_next(&it);)
        n++;
    *o = (struct dynamic_settings){.names = arena_array(&x->r->arena, *o->names, n + a->n + 1),
                                   .values = arena_array(&x->r->arena, *o->values, n + a->n + 1)};
    map_init(&o->at, x->r->net->node->heap, random_hash_seed(x));
    if (!x->incremental)
        return;
    for (struct image_configs it = image_configs_of(x->r->net->image, CONFIG_BROKER, a->name);
         (c = image_configs_next(&it));)
        settings_put(o, c->name, c->value);
}

/* Applies one change to the settings in `o`, and checks the new value. APPEND and SUBTRACT begin with the
 * default if the setting isn't set. */
static void apply_setting_change(struct altering *x, struct alter *a, const struct change *c,
                                 struct dynamic_settings *o)
{
    struct arena *mem = &x->r->arena;
    const char *preset = config_default(CONFIG_BROKER, c->name);
    const struct slice *at = map_get(&o->at, c->name);
    struct slice value = c->op == DELETE_ ? SLICE_NULL : c->value;
    char why[512];

    if (c->op >= APPEND_) {
        if (!config_is_list(CONFIG_BROKER, c->name)) {
            refuse(a, E_INVALID_CONFIG,
                   arena_printf(mem, "%.*s is no list: APPEND and SUBTRACT don't apply", STR(c->name)));
            return;
        }
        const struct slice by_default = SLICE(preset ? preset : "");

        value = list_value_change(mem, random_hash_seed(x), at ? *at : by_default, value, c->op == APPEND_);
    }
    a->err = config_check(x->r->net->config, CONFIG_BROKER, a->name, c->name, value, why, sizeof(why));
    a->why = a->err ? arena_str(mem, SLICE(why)) : NULL;
    settings_put(o, c->name, value);
}

/* Only the broker knows its directories. So a controller cordons none, but it lets a client uncordon those of
 * a broker that is down. */
static void check_cordoned_dirs(struct altering *x, struct alter *a, struct slice value)
{
    const struct slice before = image_config(x->r->net->image, CONFIG_BROKER, a->name, SETTING_CORDONED);
    struct arena *mem = &x->r->arena;
    char why[512];

    if (!x->r->listener->controller &&
        !config_check_cordoned_dirs(x->r->net->config, value, why, sizeof(why)))
        refuse(a, E_INVALID_REQUEST, arena_str(mem, SLICE(why)));
    else if (x->r->listener->controller && !list_value_includes(mem, random_hash_seed(x), before, value))
        refuse(a, E_INVALID_CONFIG,
               "A controller can only remove entries of cordoned.log.dirs; send the request to the broker to "
               "add one");
}

/* Checks all settings of the broker together. Only the broker knows its static settings, so it checks before
 * it forwards the request. A client may also send a change of any broker to a controller; the controller's
 * own static settings are used then. */
static void check_broker(struct altering *x, struct alter *a)
{
    struct dynamic_settings o;
    char why[512];

    if (request_is_embedded(x->r)) /* the broker that has forwarded it has checked it */
        return;
    const bool names_one_broker = a->name.len > 0; /* otherwise it changes the defaults of all brokers */

    if (names_one_broker && !x->r->listener->controller && !require_this_broker(x, a))
        return;
    settings_init(x, a, &o);
    for (int i = 0; i < a->n && !a->err; i++)
        apply_setting_change(x, a, &a->changes[i], &o);
    map_drop(&o.at);
    if (a->err)
        return;
    a->err =
        config_check_all(x->r->net->config, CONFIG_BROKER, a->name, o.names, o.values, o.n, why, sizeof(why));
    a->why = a->err ? arena_str(&x->r->arena, SLICE(why)) : NULL;
    for (int i = 0; i < o.n && !a->err && names_one_broker; i++)
        if (slice_eq(o.names[i], SLICE(SETTING_CORDONED)))
            check_cordoned_dirs(x, a, o.values[i]);
    if (!a->err && names_this_node(x, a) && changes_security(x, a))
        x->security = (struct security_change){
            .resource = a,
            .before = slot_hold(&x->r->net->slot),
            .after = config_with_change(x->r->net->config, a->name, o.names, o.values, o.n)};
}

/* ---- Groups ---- */

/* Refuses settings for a new group whose id is too long. Only its coordinator knows whether a group exists,
 * so here a group counts as new if it has no settings. */
static void check_group_id(const struct request *r, struct alter *a)
{
    struct image_configs settings = image_configs_of(r->net->image, CONFIG_GROUP, a->name);

    if (request_is_embedded(r) || a->name.len <= (size_t)config_int(r->net->config, C_max_new_id_bytes) ||
        image_configs_next(&settings))
        return;
    for (int i = 0; i < a->n; i++)
        if (a->changes[i].op != DELETE_)
            refuse(a, E_INVALID_REQUEST, "The group's id is longer than max.new.id.bytes");
}

/* ---- All resources ---- */

static bool authorize_changes(struct altering *x, struct alter *a)
{
    return authorize_resource(x->r, a) && authorize_security_change(x, a) &&
           authorize_dead_letter_topic(x->r, a);
}

/* Makes this broker's checks of one resource. A change of log levels is also applied here; the controller
 * decides all other changes. */
static void check_or_decide(struct altering *x, struct alter *a)
{
    if (a->err || !check_well_formed(x, a) || !authorize_changes(x, a))
        return;
    switch (a->type) {
    case CONFIG_BROKER_LOGGER:
        alter_loggers(x, a);
        break;
    case CONFIG_TOPIC:
        if (a->name.len == 0)
            refuse(a, E_INVALID_REQUEST, "The topic's name is missing");
        break;
    case CONFIG_BROKER:
        check_broker(x, a);
        break;
    case CONFIG_GROUP:
        check_group_id(x->r, a);
        break;
    case CONFIG_CLIENT_METRICS:
        break;
    default:
        refuse(a, E_INVALID_REQUEST, arena_printf(&x->r->arena, "Unknown resource type %d", a->type));
    }
}

static void respond_with_results(struct altering *x)
{
    struct arena *mem = &x->r->arena;

#define FILL_RESPONSE(Name)                                                                                  \
    do {                                                                                                     \
        struct Name##Response *out = x->r->out;                                                              \
        PROTO_ARRAY_NEW(mem, Name##Response_AlterConfigsResourceResponse, out->responses, x->n);             \
        for (int i = 0; i < x->n; i++)                                                                       \
            out->responses.v[i] =                                                                            \
                (struct Name##Response_AlterConfigsResourceResponse){.error_code = x->v[i].code,             \
                                                                     .error_message = x->v[i].message,       \
                                                                     .resource_type = (int8_t)x->v[i].type,  \
                                                                     .resource_name = x->v[i].name};         \
    } while (0)
    each (a, *x) {
        if (a->forwarded >= 0 && !a->err)
            continue;
        a->code = err_wire(a->err);
        a->message = a->err ? refusal_message(a->err, a->why) : SLICE_NULL;
    }
    if (x->incremental)
        FILL_RESPONSE(IncrementalAlterConfigs);
    else
        FILL_RESPONSE(AlterConfigs);
#undef FILL_RESPONSE
    request_respond(x->r);
}

/* Warns of the first change that was made but has no effect. One line is enough for a request, which may have
 * thousands. The broker that the client has asked writes the line, and not the controller to which that
 * broker has forwarded ("embedded") the request. */
static void warn_of_ignored_change(const struct altering *x)
{
    if (x->validate_only || request_is_embedded(x->r))
        return;
    each (a, *x) {
        const bool was_made = a->forwarded >= 0 && !a->err && !a->code;

        for (int i = 0; was_made && i < a->n; i++) {
            const struct change *c = &a->changes[i];

            if (c->op == DELETE_ || c->op == SUBTRACT_ || !c->value.p)
                continue;
            const char *why =
                config_why_ignored((enum config_resource)a->type, c->name, c->value, &x->r->arena);

            if (why) {
                TRACE(x->r->net->node->io, setting_ignored, STR(c->name), why);
                return;
            }
        }
    }
}

static void set_result(struct altering *x, int type, struct slice name, int16_t code, struct slice message)
{
    const struct alter wanted = {.type = type, .name = name};
    const struct alter *key = &wanted;
    struct alter **found = bsearch(&key, x->sorted, (size_t)x->n, sizeof(struct alter *), compare_resources);

    if (!found || (*found)->forwarded < 0)
        return;
    (*found)->err = E_OK;
    (*found)->code = code;
    (*found)->message = message;
}

/* Copies the controller's results to the forwarded resources. Kafka's controller lists them in any order, so
 * they are found by name. Each resource gets an error first, which stays if it has no result. */
static void on_controller_response(struct control_call *call)
{
    struct altering *x = call->arg;

#define COPY_RESULTS(Name)                                                                                   \
    do {                                                                                                     \
        const struct Name##Response *out = call->out;                                                        \
        for (int i = 0; i < out->responses.n && !call->err; i++)                                             \
            set_result(x, out->responses.v[i].resource_type, out->responses.v[i].resource_name,              \
                       out->responses.v[i].error_code, out->responses.v[i].error_message);                   \
    } while (0)
    (void)request_explain(x->r, E_UNKNOWN_SERVER_ERROR,
                          "the active controller has sent no result for this resource");
    each (a, *x)
        if (a->forwarded >= 0)
            a->err = call->err ? call->err : E_UNKNOWN_SERVER_ERROR;
    if (x->incremental)
        COPY_RESULTS(IncrementalAlterConfigs);
    else
        COPY_RESULTS(AlterConfigs);
#undef COPY_RESULTS
    warn_of_ignored_change(x);
    respond_with_results(x);
}

static void forward_to_controller(struct altering *x, const struct proto_type *in,
                                  const struct proto_type *out, ctl_decide_fn decide)
{
    void *request = proto_new(in, &x->r->arena, 1);

#define FILL_REQUEST(Name)                                                                                   \
    do {                                                                                                     \
        const struct Name##Request *from = x->r->in;                                                         \
        struct Name##Request *to = request;                                                                  \
        to->validate_only = x->validate_only;                                                                \
        PROTO_ARRAY_NEW(&x->r->arena, Name##Request_AlterConfigsResource, to->resources, x->n_forwarded);    \
        for (int i = 0; i < x->n; i++)                                                                       \
            if (x->v[i].forwarded >= 0)                                                                      \
                to->resources.v[x->v[i].forwarded] = from->resources.v[i];                                   \
    } while (0)
    if (x->incremental)
        FILL_REQUEST(IncrementalAlterConfigs);
    else
        FILL_REQUEST(AlterConfigs);
#undef FILL_REQUEST
    x->call = control_call_for_request(x->r, decide, request, on_controller_response, x);
    x->call.out = proto_new(out, &x->r->arena, 1);
    control_start_call(&x->call);
}

static void forward_or_respond(struct altering *x)
{
    each (a, *x) {
        const bool is_decided = a->err || a->type == CONFIG_BROKER_LOGGER;

        a->forwarded = -1;
        if (!is_decided)
            a->forwarded = x->n_forwarded++;
    }
    if (x->n_forwarded == 0)
        respond_with_results(x);
    else if (x->incremental)
        forward_to_controller(x, &IncrementalAlterConfigsRequest_type, &IncrementalAlterConfigsResponse_type,
                              decide_incremental_alter_configs);
    else
        forward_to_controller(x, &AlterConfigsRequest_type, &AlterConfigsResponse_type, decide_alter_configs);
}

/* Tries the new TLS and SASL settings before they are stored, so that a mistake doesn't cut this node off
 * from the others. This runs in the pool, because it reads files. */
static void try_security_change(struct pool_job *job)
{
    struct altering *x = container_of(job, struct altering, security.job);
    struct security_change *c = &x->security;

    if (!security_trial_passes(x->r->net->node, c->before->config, c->after, c->why, sizeof(c->why)))
        refuse(c->resource, E_INVALID_REQUEST, c->why);
}

static void on_security_change_tried(struct msg *call)
{
    struct altering *x = container_of(call, struct altering, security.job.call);

    slot_release(&x->r->net->slot, x->security.before);
    config_drop(x->security.after);
    request_resume_connection(x->r, 0);
    forward_or_respond(x);
}

static void alter_resources(struct altering *x)
{
    struct net_loop *net = x->r->net;

    refuse_duplicates(x);
    each (a, *x)
        check_or_decide(x, a);
    if (!x->security.resource) {
        forward_or_respond(x);
        return;
    }
    request_pause_connection(x->r);
    pool_call(net->loop, &net->dialing, &x->security.job, try_security_change, on_security_change_tried);
}

static struct altering *altering_new(struct request *r, int n, bool validate_only, bool incremental)
{
    struct altering *x = arena_alloc(&r->arena, sizeof(*x));

    *x = (struct altering){.r = r, .n = n, .validate_only = validate_only, .incremental = incremental};
    x->v = arena_array(&r->arena, *x->v, n + 1);
    return x;
}

void alter_configs(struct request *r)
{
    const struct AlterConfigsRequest *in = r->in;
    struct altering *x = altering_new(r, in->resources.n, in->validate_only, false);

    for (int i = 0; i < x->n; i++) {
        const struct AlterConfigsRequest_AlterConfigsResource *from = &in->resources.v[i];
        struct change *v = arena_array(&r->arena, struct change, from->configs.n + 1);
        for (int j = 0; j < from->configs.n; j++)
            v[j] = (struct change){
                .name = from->configs.v[j].name, .value = from->configs.v[j].value, .op = SET_};
        x->v[i] = (struct alter){
            .type = from->resource_type, .name = from->resource_name, .changes = v, .n = from->configs.n};
    }
    alter_resources(x);
}

void incremental_alter_configs(struct request *r)
{
    const struct IncrementalAlterConfigsRequest *in = r->in;
    struct altering *x = altering_new(r, in->resources.n, in->validate_only, true);

    for (int i = 0; i < x->n; i++) {
        const struct IncrementalAlterConfigsRequest_AlterConfigsResource *from = &in->resources.v[i];
        struct change *v = arena_array(&r->arena, struct change, from->configs.n + 1);
        for (int j = 0; j < from->configs.n; j++)
            v[j] = (struct change){.name = from->configs.v[j].name,
                                   .value = from->configs.v[j].value,
                                   .op = from->configs.v[j].config_operation};
        x->v[i] = (struct alter){
            .type = from->resource_type, .name = from->resource_name, .changes = v, .n = from->configs.n};
    }
    alter_resources(x);
}
