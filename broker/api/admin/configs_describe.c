/* Handles DescribeConfigs and ListConfigResources from the image and the loop's settings. Responses are
 * encoded in steps, so that the loop can serve other requests in between (request/long_response.h). */
#include "base/trace.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/node/node.h"
#include "broker/request/long_response.h"
#include "metadata/topic_name.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/ListConfigResources.h"
#include <stdio.h>
#include <stdlib.h>

typedef struct DescribeConfigsRequest_DescribeConfigsResource wanted_t;
typedef struct DescribeConfigsResponse_DescribeConfigsResult result_t;
typedef struct DescribeConfigsResponse_DescribeConfigsResourceResult setting_t;

/* When a response exceeds this size, the remaining resources get an error. A small request could otherwise
 * name one broker many times. */
enum { RESPONSE_BYTES_MAX = 16 << 20 };
enum { RESOURCE_WORK = 30 }; /* the work of describing one resource, for long_count_work() */

static void refuse(result_t *to, enum err err, const char *why)
{
    to->error_code = err_wire(err);
    to->error_message = refusal_message(err, why);
}

static bool is_setting_requested(const wanted_t *w, const char *name)
{
    each_value (configuration_key, w->configuration_keys)
        if (configuration_key.len == strlen(name) && memcmp(configuration_key.p, name, strlen(name)) == 0)
            return true;
    return w->configuration_keys.n <= 0; /* null or empty: all */
}

static struct slice slice_or_null(const char *s)
{
    return s ? SLICE(s) : SLICE_NULL;
}

static void fill_synonyms(struct arena *a, const struct config_described *d, setting_t *to)
{
    PROTO_ARRAY_NEW(a, DescribeConfigsResponse_DescribeConfigsSynonym, to->synonyms, d->n_synonyms);
    for (int i = 0; i < d->n_synonyms; i++)
        to->synonyms.v[i] = (struct DescribeConfigsResponse_DescribeConfigsSynonym){
            .name = SLICE(d->synonyms[i].name),
            .value = slice_or_null(d->synonyms[i].value),
            .source = (int8_t)d->synonyms[i].source};
}

static void fill_requested_settings(const struct request *r, struct arena *a, const wanted_t *w,
                                    const struct config_described *v, int n, result_t *to)
{
    const struct DescribeConfigsRequest *in = r->in;
    int n_out = 0;

    PROTO_ARRAY_NEW(a, DescribeConfigsResponse_DescribeConfigsResourceResult, to->configs, n);
    for (int i = 0; i < n; i++) {
        setting_t *s = &to->configs.v[n_out];
        if (!is_setting_requested(w, v[i].name))
            continue;
        n_out++;
        s->name = SLICE(v[i].name);
        s->value = slice_or_null(v[i].value);
        s->read_only = v[i].read_only;
        s->config_source = (int8_t)v[i].source;
        s->is_sensitive = v[i].sensitive;
        s->config_type = v[i].type;
        s->documentation = in->include_documentation ? slice_or_null(v[i].doc) : SLICE_NULL;
        if (in->include_synonyms)
            fill_synonyms(a, &v[i], s);
    }
    to->configs.n = n_out;
}

/* Returns the dynamic settings that the image has for a resource, and their number in *n. */
static struct config_entry *dynamic_entries(const struct request *r, struct arena *a, const wanted_t *w,
                                            int *n)
{
    enum config_resource type = (enum config_resource)w->resource_type;
    const struct image_config *c;

    *n = 0;
    for (struct image_configs it = image_configs_of(r->net->image, type, w->resource_name);
         image_configs_next(&it);)
        ++*n;
    struct config_entry *own = arena_array(a, *own, *n + 1);

    *n = 0;
    for (struct image_configs it = image_configs_of(r->net->image, type, w->resource_name);
         (c = image_configs_next(&it));)
        own[(*n)++] = (struct config_entry){.name = c->name, .value = c->value};
    return own;
}

static void describe_settings(const struct request *r, struct arena *a, const wanted_t *w, result_t *to)
{
    int n_own;
    struct config_entry *own = dynamic_entries(r, a, w, &n_own);
    int n;
    const struct config_described *v = config_describe(r->net->config, (enum config_resource)w->resource_type,
                                                       w->resource_name.len == 0, own, n_own, a, &n);

    fill_requested_settings(r, a, w, v, n, to);
}

/* A broker describes only itself. Returns false after setting the error in `to`, if `name` is another
 * broker's id. */
static bool require_this_broker(const struct request *r, struct arena *a, struct slice name, result_t *to)
{
    char mine[16];
    int len = snprintf(mine, sizeof(mine), "%d", r->net->node->id);

    if (slice_eq(name, slice_of(mine, (size_t)len)))
        return true;
    refuse(to, E_INVALID_REQUEST,
           arena_printf(a, "This is broker %s; send the request to broker %.*s", mine, STR(name)));
    return false;
}

static void describe_loggers(const struct request *r, struct arena *a, const wanted_t *w, result_t *to)
{
    const struct trace *t = io_trace(r->net->node->io);
    struct config_described *v = arena_array(a, struct config_described, trace_logger_count());

    if (!require_this_broker(r, a, w->resource_name, to))
        return;
    for (int i = 0; i < trace_logger_count(); i++)
        v[i] = (struct config_described){.name = trace_logger_name(i),
                                         .value = trace_level_name(trace_logger_level(t, i)),
                                         .source = CONFIG_FROM_LOGGER,
                                         .doc = "The lowest level that this logger writes."};
    fill_requested_settings(r, a, w, v, trace_logger_count(), to);
}

/* Returns false after setting the error in `to`, if the client may not describe the resource. */
static bool authorize_resource(const struct request *r, const wanted_t *w, result_t *to)
{
    const enum err err = authorize_settings(r, OP_DESCRIBE_CONFIGS, w->resource_type, w->resource_name);

    if (err)
        refuse(to, err, NULL);
    return !err;
}

static void describe_resource(const struct request *r, struct arena *a, size_t response_bytes,
                              const wanted_t *w, result_t *to)
{
    to->resource_type = w->resource_type;
    to->resource_name = w->resource_name;
    if (!authorize_resource(r, w, to))
        return;
    if (response_bytes > RESPONSE_BYTES_MAX) {
        refuse(to, E_INVALID_REQUEST, "The response would be too large: request fewer resources at a time");
        return;
    }
    switch (w->resource_type) {
    case CONFIG_TOPIC:
        if (!topic_name_ok(w->resource_name))
            refuse(to, E_INVALID_TOPIC_EXCEPTION, NULL);
        else if (!image_topic_by_name(r->net->image, w->resource_name))
            refuse(to, E_UNKNOWN_TOPIC_OR_PARTITION, NULL);
        else
            describe_settings(r, a, w, to);
        return;
    case CONFIG_BROKER:
        if (w->resource_name.len == 0 || require_this_broker(r, a, w->resource_name, to))
            describe_settings(r, a, w, to);
        return;
    case CONFIG_BROKER_LOGGER:
        describe_loggers(r, a, w, to);
        return;
    case CONFIG_GROUP:
    case CONFIG_CLIENT_METRICS:
        if (w->resource_name.len == 0)
            refuse(to, E_INVALID_REQUEST, "The name of the group or client metrics subscription is missing");
        else
            describe_settings(r, a, w, to);
        return;
    default:
        refuse(to, E_INVALID_REQUEST, arena_printf(a, "Unknown resource type %d", w->resource_type));
    }
}

/* Returns false when no resource is left. */
static bool describe_next_resource(struct long_response *to, struct request *r, void *state)
{
    const struct DescribeConfigsRequest *in = r->in;
    int *at = state;
    result_t result;

    if (*at == in->resources.n)
        return false;
    proto_defaults(&DescribeConfigsResponse_DescribeConfigsResult_type, &result);
    describe_resource(r, long_scratch(to), long_bytes(to), &in->resources.v[(*at)++], &result);
    long_count_work(to, RESOURCE_WORK);
    long_add(to, &DescribeConfigsResponse_DescribeConfigsResult_type, &result);
    return true;
}

static void begin_describe_response(struct request *r, struct long_plan *plan)
{
    struct DescribeConfigsResponse *out = r->out;

    *plan = (struct long_plan){
        .array = &out->results, .step = describe_next_resource, .state = arena_alloc(&r->arena, sizeof(int))};
}

void describe_configs(struct request *r)
{
    request_respond_long(r, begin_describe_response);
}

/* ---- ListConfigResources ---- */

/* The types of resources, in the order in which they are listed. */
enum list_stage { LIST_TOPICS, LIST_BROKERS, LIST_LOGGERS, LIST_METRICS, LIST_GROUPS, LIST_END };

struct listing {
    const struct image *image;
    enum list_stage stage;
    bool begun; /* a resource type is in progress */
    struct image_topics topics;
    struct image_brokers brokers;
    struct image_configs configs;
    struct slice last;
};

static void add_resource(struct long_response *to, enum config_resource type, struct slice name)
{
    const struct ListConfigResourcesResponse_ConfigResource result = {.resource_name = name,
                                                                      .resource_type = (int8_t)type};

    long_add(to, &ListConfigResourcesResponse_ConfigResource_type, &result);
}

/* Returns false when no topic is left. */
static bool list_next_topic(struct long_response *to, struct listing *l)
{
    const struct image_topic *t = image_topics_next(&l->topics);

    if (t)
        add_resource(to, CONFIG_TOPIC, t->name);
    return t != NULL;
}

/* Returns false when no broker is left. */
static bool list_next_broker(struct long_response *to, struct listing *l, enum config_resource type)
{
    const struct image_broker *b = image_brokers_next(&l->brokers);

    if (b)
        add_resource(to, type, SLICE(arena_printf(long_scratch(to), "%d", (int)b->reg.id)));
    return b != NULL;
}

/* Lists the groups or client metrics subscriptions that have settings. Each call looks at one setting, and
 * returns false when none is left. The settings of a resource are adjacent, so l->last is enough to list each
 * resource once. */
static bool list_next_configured(struct long_response *to, struct listing *l, enum config_resource type)
{
    const struct image_config *c = image_configs_next(&l->configs);

    if (!c)
        return false;
    if (c->type == (int8_t)type && (!l->last.p || !slice_eq(l->last, c->resource))) {
        l->last = c->resource;
        add_resource(to, type, c->resource);
    }
    return true;
}

static const enum config_resource listed_type[LIST_END] = {[LIST_TOPICS] = CONFIG_TOPIC,
                                                           [LIST_BROKERS] = CONFIG_BROKER,
                                                           [LIST_LOGGERS] = CONFIG_BROKER_LOGGER,
                                                           [LIST_METRICS] = CONFIG_CLIENT_METRICS,
                                                           [LIST_GROUPS] = CONFIG_GROUP};

/* Returns false when the current resource type has no more resources. */
static bool list_next_of_stage(struct long_response *to, struct listing *l)
{
    enum config_resource type = listed_type[l->stage];

    if (type == CONFIG_TOPIC)
        return list_next_topic(to, l);
    if (type == CONFIG_BROKER || type == CONFIG_BROKER_LOGGER)
        return list_next_broker(to, l, type);
    return list_next_configured(to, l, type);
}

static bool is_type_requested(const struct request *r, enum config_resource type)
{
    const struct ListConfigResourcesRequest *in = r->in;

    if (r->version == 0) /* version 0 lists only client metrics, and doesn't name the type */
        return type == CONFIG_CLIENT_METRICS;
    each_value (resource_type, in->resource_types)
        if (resource_type == (int8_t)type)
            return true;
    return in->resource_types.n == 0;
}

/* Returns false when all resource types are listed. */
static bool list_next_resource(struct long_response *to, struct request *r, void *state)
{
    struct listing *l = state;

    if (!l->begun) {
        l->begun = true;
        l->topics = image_topics_from(l->image, SLICE_NULL);
        l->brokers = image_brokers_all(l->image);
        l->configs = image_configs_all(l->image);
        l->last = SLICE_NULL;
    }
    if (is_type_requested(r, listed_type[l->stage]) && list_next_of_stage(to, l))
        return true;
    l->begun = false;
    return ++l->stage < LIST_END;
}

static void begin_list_response(struct request *r, struct long_plan *plan)
{
    struct ListConfigResourcesResponse *out = r->out;
    struct listing *l = arena_alloc(&r->arena, sizeof(*l));

    l->image = r->net->image;
    *plan = (struct long_plan){.array = &out->config_resources, .step = list_next_resource, .state = l};
}

static bool are_types_known(const struct ListConfigResourcesRequest *in)
{
    each_value (resource_type, in->resource_types)
        switch (resource_type) {
        case CONFIG_TOPIC:
        case CONFIG_BROKER:
        case CONFIG_BROKER_LOGGER:
        case CONFIG_CLIENT_METRICS:
        case CONFIG_GROUP:
            break;
        default:
            return false;
        }
    return true;
}

void list_config_resources(struct request *r)
{
    struct ListConfigResourcesResponse *out = r->out;

    if (!authorize(r, OP_DESCRIBE_CONFIGS, RES_CLUSTER, CLUSTER_NAME))
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    else if (!are_types_known(r->in))
        out->error_code = err_wire(E_UNSUPPORTED_VERSION);
    if (out->error_code)
        request_respond(r);
    else
        request_respond_long(r, begin_list_response);
}
