#include "metadata/program.h"
#include "base/text/text.h"
#include "metadata/features.h"
#include "metadata/image.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/wire.h"

const char *node_program_name(enum node_program p)
{
    switch (p) {
    case PROGRAM_KAFKA:
        return "Kafka";
    case PROGRAM_WEIR:
        return "weir";
    default:
        return NULL;
    }
}

/* The features that tell the programs and their releases apart: whether a node supports them, and up to which
 * level. */
struct supported {
    bool weir, transaction, share;
    int16_t weir_max, metadata_max;
};

static void note_feature(struct supported *s, struct slice feature, int16_t max)
{
    s->weir |= slice_is(feature, FEATURE_WEIR);
    s->transaction |= slice_is(feature, FEATURE_TRANSACTION);
    s->share |= slice_is(feature, FEATURE_SHARE);
    if (slice_is(feature, FEATURE_WEIR))
        s->weir_max = max;
    if (slice_is(feature, FEATURE_METADATA))
        s->metadata_max = max;
}

/* Only weir supports weir.version, but 0.1.0 doesn't list it. That release has Kafka 4.3's metadata.version
 * without its share.version. It must be recognized to be refused, and the registration of a node that is gone
 * for good outlasts all upgrades. */
static enum node_program recognize(const struct supported *s)
{
    const bool is_first_release = s->metadata_max == METADATA_VERSION_CORDONED && s->transaction && !s->share;

    return s->weir || is_first_release ? PROGRAM_WEIR : PROGRAM_KAFKA;
}

static struct supported note_features(const struct feature_range *features, int n)
{
    struct supported s = {0};

    for (int i = 0; i < n; i++)
        note_feature(&s, features[i].name, features[i].max);
    return s;
}

enum node_program program_of_features(const struct feature_range *features, int n)
{
    const struct supported s = note_features(features, n);

    return recognize(&s);
}

enum node_program program_of_node(const struct image *image, int32_t node)
{
    const struct image_broker *b = image_broker(image, node);
    const struct image_controller *c;

    if (b)
        return program_of_features(b->reg.features, b->reg.n_features);
    c = image_controller(image, node);
    return c ? program_of_features(c->reg.features, c->reg.n_features) : PROGRAM_UNKNOWN;
}

enum node_program program_of_peer(const struct ApiVersionsResponse *versions)
{
    struct supported s = {0};

    if (!versions)
        return PROGRAM_UNKNOWN;
    each (supported_feature, versions->supported_features)
        note_feature(&s, supported_feature->name, supported_feature->max_version);
    return recognize(&s);
}

/* 0.3.0 is the first release that supports WEIR_VERSION_TIERS. */
static bool is_too_old(const struct supported *s)
{
    return recognize(s) == PROGRAM_WEIR && s->weir_max < WEIR_VERSION_TIERS;
}

bool broker_is_too_old(const struct image_broker *b)
{
    const struct supported s = note_features(b->reg.features, b->reg.n_features);

    return is_too_old(&s);
}

bool registration_is_too_old(const struct BrokerRegistrationRequest *req)
{
    struct supported s = {0};

    each (feature, req->features)
        note_feature(&s, feature->name, feature->max_supported_version);
    return is_too_old(&s);
}
