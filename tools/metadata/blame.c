#include "tools/metadata/blame.h"
#include "proto/records/AccessControlEntryRecord.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/DelegationTokenRecord.h"
#include <stdlib.h>

/* Returns true if the text has 1 to 9 digits and nothing else, so that its number fits into an int32_t. */
static bool is_small_number(const char *text)
{
    const size_t len = strlen(text);

    return len > 0 && len < 10 && strspn(text, "0123456789") == len;
}

struct meta_target meta_target(const char *word)
{
    struct meta_target t = {.name = SLICE(word), .partition = -1, .broker = -1};
    const char *dash = strrchr(word, '-');

    if (is_small_number(word))
        t.broker = (int32_t)strtol(word, NULL, 10);
    if (dash && dash != word && is_small_number(dash + 1)) {
        t.topic = slice_of(word, (size_t)(dash - word));
        t.partition = (int32_t)strtol(dash + 1, NULL, 10);
    }
    return t;
}

static bool targets_topic(const struct meta_target *t, struct slice name)
{
    return slice_eq(t->name, name) || (t->topic.p && slice_eq(t->topic, name));
}

/* True if the target names this partition or its whole topic. */
static bool targets_partition(const struct meta_target *t, const struct image *i, struct uuid id, int32_t n)
{
    const struct image_topic *topic = image_topic_by_id(i, id);

    return topic && (slice_eq(t->name, topic->name) ||
                     (t->topic.p && slice_eq(t->topic, topic->name) && t->partition == n));
}

/* True for a setting of the named resource, and for the named setting of any resource. */
static bool targets_config(const struct meta_target *t, const struct ConfigRecord *c)
{
    if (slice_eq(t->name, c->name))
        return true;
    if (c->resource_type == CONFIG_TOPIC)
        return targets_topic(t, c->resource_name);
    return t->broker >= 0 && slice_eq(t->name, c->resource_name);
}

bool meta_targets_partition_name(const struct meta_target *t, const char *partition)
{
    struct meta_target p = meta_target(partition);

    return slice_eq(t->name, p.name) || (p.topic.p && slice_eq(t->name, p.topic));
}

static bool targets_acl(const struct meta_target *t, const struct AccessControlEntryRecord *a)
{
    return slice_eq(t->name, a->resource_name) || slice_eq(t->name, a->principal) ||
           slice_eq(t->name, principal_split(a->principal).name);
}

static bool targets_token(const struct meta_target *t, const struct DelegationTokenRecord *token)
{
    return slice_eq(t->name, token->token_id) || slice_eq(t->name, token->owner) ||
           slice_eq(t->name, principal_split(token->owner).name);
}

static bool targets_quota(const struct meta_target *t, const struct record_quota *q)
{
    for (int i = 0; i < QUOTA_ENTITIES; i++)
        if (q->of[i].how == QUOTA_NAMED && slice_eq(t->name, q->of[i].name))
            return true;
    return slice_eq(t->name, q->name);
}

bool meta_record_affects(const struct meta_target *t, const struct image *i, const struct meta_record *r)
{
    const struct image_topic *topic;
    const struct image_acl *acl;
    const struct image_token *token;

    switch (r->type) {
    case RECORD_REGISTER_BROKER:
        return r->register_broker.id == t->broker;
    case RECORD_UNREGISTER_BROKER:
        return r->unregister_broker.broker_id == t->broker;
    case RECORD_BROKER_CHANGE:
        return r->broker_change.id == t->broker;
    case RECORD_REGISTER_CONTROLLER:
        return r->register_controller.id == t->broker;
    case RECORD_UNREGISTER_CONTROLLER:
        return r->unregister_controller.controller_id == t->broker;
    case RECORD_CLEAR_ELR:
        return r->clear_elr.topic_name.len == 0 || targets_topic(t, r->clear_elr.topic_name);
    case RECORD_TOPIC:
        return targets_topic(t, r->topic.name);
    case RECORD_REMOVE_TOPIC:
        topic = image_topic_by_id(i, r->remove_topic.topic_id);
        return topic && (targets_topic(t, topic->name) || /* deleting a topic deletes its settings */
                         image_config_slice(i, CONFIG_TOPIC, topic->name, t->name).p);
    case RECORD_PARTITION:
        return targets_partition(t, i, r->partition.topic, r->partition.index);
    case RECORD_PARTITION_CHANGE:
        return targets_partition(t, i, r->partition_change.topic, r->partition_change.index);
    case RECORD_TIER:
        return targets_partition(t, i, r->tier.topic_id, r->tier.partition_id);
    case RECORD_REMOVE_TIER:
        return targets_partition(t, i, r->remove_tier.topic_id, r->remove_tier.partition_id);
    case RECORD_CONFIG:
        return targets_config(t, &r->config);
    case RECORD_SCRAM:
        return slice_eq(t->name, r->scram.name);
    case RECORD_REMOVE_SCRAM:
        return slice_eq(t->name, r->remove_scram.name);
    case RECORD_TOKEN:
        return targets_token(t, &r->token);
    case RECORD_REMOVE_TOKEN:
        token = image_token(i, r->remove_token.token_id);
        return token && targets_token(t, &token->token);
    case RECORD_ACL:
        return targets_acl(t, &r->acl);
    case RECORD_REMOVE_ACL:
        acl = image_acl(i, r->remove_acl.id);
        return acl && targets_acl(t, &acl->acl);
    case RECORD_QUOTA:
        return targets_quota(t, &r->quota);
    case RECORD_FEATURE:
        return slice_eq(t->name, r->feature.name);
    case RECORD_PRODUCER_IDS:
    case RECORD_BEGIN_TRANSACTION:
    case RECORD_END_TRANSACTION:
    case RECORD_ABORT_TRANSACTION:
    case RECORD_NO_OP:
        return false;
    }
    return false;
}
