/* ApiVersions: the APIs of this node and the features of the cluster.
 *
 * The response lists the APIs of handlers.def, with the stable versions of their schemas. A forwarded API is
 * listed only in versions that the active controller supports too (peer/leader_apis.h). Supported features
 * are constants of this build. Finalized features come from the metadata image, but kraft.version comes from
 * the quorum. Clients that use a version below 4 fail on a feature whose minimum is 0, so their response
 * omits such features. The response's header always has version 0, because the client doesn't know our
 * versions yet. */
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/peer/leader_apis.h"
#include "broker/request/net.h"
#include "proto/schema/ApiVersions.h"

static bool is_letter_or_digit(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

/* A valid name has only letters, digits, dots and hyphens, and begins and ends with a letter or a digit. */
static bool is_valid_software_name(struct slice s)
{
    if (s.len == 0 || !is_letter_or_digit(s.p[0]) || !is_letter_or_digit(s.p[s.len - 1]))
        return false;
    for (size_t i = 0; i < s.len; i++)
        if (!is_letter_or_digit(s.p[i]) && s.p[i] != '.' && s.p[i] != '-')
            return false;
    return true;
}

static bool is_from_weir(const struct request *r)
{
    const struct ApiVersionsRequest *in = r->in;

    return r->version >= 3 && slice_eq(in->client_software_name, SLICE("weir"));
}

/* As in Kafka, Produce is listed from version 0, because old versions of librdkafka don't compress otherwise.
 * A request in a version that the schema lacks still closes its connection. */
static struct ApiVersionsResponse_ApiVersion listed_versions(const struct handler *h)
{
    const struct proto_api *api = proto_api(h->key);

    return (struct ApiVersionsResponse_ApiVersion){.api_key = h->key,
                                                   .min_version =
                                                       h->key == API_Produce ? 0 : api->version_min,
                                                   .max_version = api->stable_max};
}

static bool is_switched_off(const struct request *r, const struct handler *h)
{
    return (h->key == API_GetTelemetrySubscriptions || h->key == API_PushTelemetry) &&
           config_int(r->net->node->config, C_telemetry_max_bytes) == 0;
}

/* Lists the APIs of the request's listener. Only weir's own tools and nodes are told of weir's own APIs. */
static void add_apis(struct request *r, struct ApiVersionsResponse *out)
{
    const enum served_on here = r->listener && r->listener->controller ? ON_CONTROLLER : ON_BROKER;
    const bool is_weir = is_from_weir(r);
    int n = 0;

    for (const struct handler *h = handler_next(NULL); h; h = handler_next(h))
        n++;
    PROTO_ARRAY_NEW(&r->arena, ApiVersionsResponse_ApiVersion, out->api_keys, n);
    n = 0;
    for (const struct handler *h = handler_next(NULL); h; h = handler_next(h)) {
        struct ApiVersionsResponse_ApiVersion listed = listed_versions(h);

        if (!(h->on & here) || is_switched_off(r, h))
            continue;
        if (h->key >= OWN_API_FIRST && !is_weir)
            continue;
        const bool is_forwarded = here == ON_BROKER && (h->traits & FORWARDED);

        if (is_forwarded &&
            !leader_apis_intersect(&r->net->controller, h->key, &listed.min_version, &listed.max_version))
            continue;
        out->api_keys.v[n++] = listed;
    }
    out->api_keys.n = n;
}

static void add_features(struct request *r, struct ApiVersionsResponse *out)
{
    const struct image *image = r->net->image;
    const struct image_feature *f;
    int n = 0;

    PROTO_ARRAY_NEW(&r->arena, ApiVersionsResponse_SupportedFeatureKey, out->supported_features,
                    FEATURE_COUNT);
    for (int i = 0; i < FEATURE_COUNT; i++)
        if (r->version >= 4 || FEATURES[i].min > 0)
            out->supported_features.v[n++] =
                (struct ApiVersionsResponse_SupportedFeatureKey){.name = SLICE(FEATURES[i].name),
                                                                 .min_version = FEATURES[i].min,
                                                                 .max_version = FEATURES[i].max};
    out->supported_features.n = n;
    if (!image)
        return;
    const int16_t kraft = control_kraft_version(r->net->node->control);

    n = 1; /* for kraft.version */
    for (struct image_features it = image_features_all(image); image_features_next(&it);)
        n++;
    PROTO_ARRAY_NEW(&r->arena, ApiVersionsResponse_FinalizedFeatureKey, out->finalized_features, n);
    n = 0;
    for (struct image_features it = image_features_all(image); (f = image_features_next(&it));)
        if (!slice_eq(f->name, SLICE(FEATURE_KRAFT))) /* comes from the quorum */
            out->finalized_features.v[n++] = (struct ApiVersionsResponse_FinalizedFeatureKey){
                .name = f->name, .min_version_level = f->level, .max_version_level = f->level};
    if (kraft > 0)
        out->finalized_features.v[n++] = (struct ApiVersionsResponse_FinalizedFeatureKey){
            .name = SLICE(FEATURE_KRAFT), .min_version_level = kraft, .max_version_level = kraft};
    out->finalized_features.n = n;
    out->finalized_features_epoch = image->offset;
}

/* As in Kafka: the response lists only ApiVersions, so that the client retries in a version that we
 * support. */
static void respond_unsupported_version(struct request *r)
{
    struct ApiVersionsResponse *out = r->out;

    out->error_code = err_wire(E_UNSUPPORTED_VERSION);
    PROTO_ARRAY_NEW(&r->arena, ApiVersionsResponse_ApiVersion, out->api_keys, 1);
    out->api_keys.v[0] = listed_versions(r->handler);
    request_respond(r);
}

/* Checks the request's fields. A client may name the cluster and the broker that it means to reach, because
 * another broker can take over an address (KIP-1242). As in Kafka, a controller's listener doesn't compare
 * them, except for weir's nodes. */
static enum err check_request(const struct request *r)
{
    const struct ApiVersionsRequest *in = r->in;
    const struct node *node = r->net->node;

    if (r->version >= 3 && (!is_valid_software_name(in->client_software_name) ||
                            !is_valid_software_name(in->client_software_version)))
        return E_INVALID_REQUEST;
    if (r->version < 5 || (!in->cluster_id.p && in->node_id == -1))
        return E_OK;
    if (!in->cluster_id.p || in->node_id == -1)
        return E_INVALID_REQUEST;
    if (r->listener && r->listener->controller && !is_from_weir(r))
        return E_OK;
    if (in->node_id != node->id)
        return E_REBOOTSTRAP_REQUIRED;
    if (slice_eq(in->cluster_id, SLICE(node->cluster_id)))
        return E_OK;
    /* A node that has yet to join a cluster may be the right one. */
    return node->cluster_id[0] ? E_REBOOTSTRAP_REQUIRED : E_BROKER_NOT_AVAILABLE;
}

void api_versions(struct request *r)
{
    const struct ApiVersionsRequest *in = r->in;
    struct ApiVersionsResponse *out = r->out;

    if (!in) {
        respond_unsupported_version(r);
        return;
    }
    out->error_code = err_wire(check_request(r));
    if (!out->error_code) {
        request_set_software(r, in->client_software_name, in->client_software_version);
        add_apis(r, out);
        add_features(r, out);
    }
    request_respond(r);
}
