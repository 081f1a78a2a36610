#include "broker/services/telemetry/subscription.h"
#include "base/text/ip.h"
#include "base/text/regex.h"
#include "base/text/text.h"
#include "config/settings.h"
#include <stdio.h>

enum { INTERVAL_MS_MAX = 300000 }; /* As in Kafka, a subscription can only shorten this push interval. */

/* Returns the name of the subscription after `previous`, or a null slice if there is none. */
static struct slice next_name(struct image_configs *walk, struct slice previous)
{
    const struct image_config *c;

    while ((c = image_configs_next(walk)) && c->type == CONFIG_CLIENT_METRICS)
        if (!slice_eq(c->resource, previous))
            return c->resource;
    return SLICE_NULL;
}

bool subscriptions_exist(const struct image *image)
{
    struct image_configs walk = image_configs_from(image, CONFIG_CLIENT_METRICS);

    return next_name(&walk, SLICE_NULL).p != NULL;
}

/* Computes the subscription's id by Kafka's formula: the checksum of a text such as "[a, b]60000", XOR Java's
 * hash code of the instance id. */
static int32_t compute_id(const struct subscription *s, struct uuid instance)
{
    uint32_t id = crc32c(0, "[", 1);
    char end[16];

    for (int i = 0; i < s->metrics.n; i++)
        id = crc32c(crc32c(id, ", ", i > 0 ? 2 : 0), s->metrics.v[i].p, s->metrics.v[i].len);
    id = crc32c(id, end, (size_t)snprintf(end, sizeof(end), "]%d", s->interval_ms));
    for (size_t i = 0; i < sizeof(instance.b); i++)
        id ^= (uint32_t)instance.b[i] << (24 - 8 * (i % 4));
    return (int32_t)id;
}

struct subscription subscription_none(struct uuid instance)
{
    struct subscription s = {.interval_ms = INTERVAL_MS_MAX};

    s.id = compute_id(&s, instance);
    return s;
}

/* Returns true if `rules` has no pattern for `name`, or if `value` matches that pattern. As in Kafka, the
 * last pattern for a name counts. */
static bool rule_matches(struct config_list rules, const char *name, struct slice value, struct heap *heap)
{
    for (int i = rules.n - 1; i >= 0; i--) {
        struct slice pattern = SLICE(rules.v[i]), key;
        struct regex *regex;

        if (!slice_cut(&pattern, '=', &key) || !slice_is(slice_trim(key), name))
            continue;
        if (!value.p || regex_new(heap, slice_trim(pattern), REGEX_JAVA, &regex))
            return false;
        struct regex_matcher *matcher = regex_matcher_new(heap);
        const bool matches = regex_matches(matcher, regex, value);
        regex_matcher_drop(matcher);
        regex_drop(regex);
        return matches;
    }
    return true;
}

static bool client_matches(struct config_list rules, const struct client_identity *c, struct heap *heap)
{
    char instance[UUID_TEXT_LEN + 1], address[IP_TEXT_MAX], port[8];

    uuid_text(c->instance, instance);
    ip_text(c->source.ip, address);
    snprintf(port, sizeof(port), "%u", c->source.port);
    return rule_matches(rules, "client_instance_id", SLICE(instance), heap) &&
           rule_matches(rules, "client_source_address", SLICE(address), heap) &&
           rule_matches(rules, "client_source_port", SLICE(port), heap) &&
           rule_matches(rules, "client_software_name", c->software_name, heap) &&
           rule_matches(rules, "client_software_version", c->software_version, heap) &&
           rule_matches(rules, "client_id", c->client_id, heap);
}

/* Adds a prefix of metrics' names to a sorted set. "*" stands for all metrics, and replaces the other
 * prefixes. */
static void prefix_add(struct prefixes *to, struct slice prefix, struct arena *a)
{
    int at = 0;

    if (slice_is(prefix, "*"))
        to->n = 0;
    if (prefix.len > SAMPLE_TEXT_MAX || (to->n == 1 && slice_is(to->v[0], "*")))
        return;
    while (at < to->n && slice_cmp(to->v[at], prefix) < 0)
        at++;
    if (at == to->n || !slice_eq(to->v[at], prefix))
        *vector_insert(a, to, at) = arena_copy(a, prefix);
}

struct subscription subscription_match(const struct image *image, const struct config *config,
                                       const struct client_identity *client, struct arena *a)
{
    struct image_configs walk = image_configs_from(image, CONFIG_CLIENT_METRICS);
    struct subscription s = {.interval_ms = INTERVAL_MS_MAX};
    struct slice name = SLICE_NULL;
    struct arena scratch;
    int prefixes = 0;

    arena_init(&scratch, a->heap, SIZE_MAX);
    for (int n = 0; n < SUBSCRIPTIONS_MAX && (name = next_name(&walk, name)).p; n++) {
        const struct settings settings = settings_of(config, image, name);

        arena_reset(&scratch);
        if (!client_matches(setting_list(settings, M_match, &scratch), client, a->heap))
            continue;
        const struct config_list metrics = setting_list(settings, M_metrics, &scratch);
        const int64_t interval_ms = setting_int(settings, M_interval_ms);

        for (int i = 0; i < metrics.n && prefixes < PREFIXES_MAX; i++, prefixes++)
            prefix_add(&s.metrics, SLICE(metrics.v[i]), a);
        if (interval_ms < s.interval_ms)
            s.interval_ms = (int32_t)interval_ms;
    }
    arena_drop(&scratch);
    s.id = compute_id(&s, client->instance);
    return s;
}
