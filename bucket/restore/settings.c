/* What a whole cluster has beside its topics and groups: feature levels, settings, ACLs, quotas and users. Whatever could lock out the
 * new cluster's nodes or its administrator is left out, and named in the plan. */
#include "bucket/restore/internal.h"
#include "metadata/balancing.h"
#include "metadata/kinds/tiers.h"
#include "proto/records/AccessControlEntryRecord.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/DescribeUserScramCredentials.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/UpdateFeatures.h"

enum { FEATURE_UPGRADE = 1, TIMEOUT_MS = 30000 };

/* ---- features ---- */

static int16_t finalized_level(const struct ApiVersionsResponse *cluster, const char *name)
{
    for (int i = 0; i < cluster->finalized_features.n; i++)
        if (slice_is(cluster->finalized_features.v[i].name, name))
            return cluster->finalized_features.v[i].max_version_level;
    return 0;
}

static void raise_feature(struct restore *r, const char *name, int16_t level, const char *remark)
{
    *vector_add(&r->arena, &r->features) = (struct UpdateFeaturesRequest_FeatureUpdateKey){
        .feature = SLICE(name), .max_version_level = level, .upgrade_type = FEATURE_UPGRADE};
    restore_note(r, "The feature %s is raised to %d%s.", name, level, remark);
}

static bool has_tiered_topic(const struct image *image)
{
    struct image_topics it = image_topics_from(image, SLICE_NULL);

    for (const struct image_topic *t; (t = image_topics_next(&it));)
        if (topic_is_tiered(image, t->name))
            return true;
    return false;
}

bool restore_plan_features(struct restore *r)
{
    static const char *const for_clients[] = {FEATURE_GROUP, FEATURE_TRANSACTION, FEATURE_SHARE,
                                              FEATURE_STREAMS};
    const struct ApiVersionsRequest in = {
        .client_software_name = SLICE("weir"), .client_software_version = SLICE("restore"), .node_id = -1};
    const struct ApiVersionsResponse *cluster = restore_ask(r, API_ApiVersions, &in, E_OK);

    if (!cluster)
        return false;
    r->can_tier = r->bucket_url[0] && finalized_level(cluster, FEATURE_WEIR) >= WEIR_VERSION_TIERS;
    if (r->o.topic || r->stage > RESTORE_CREATING)
        return true;
    for (size_t i = 0; i < sizeof(for_clients) / sizeof(*for_clients); i++)
        if (image_feature(r->image, for_clients[i]) > finalized_level(cluster, for_clients[i]))
            raise_feature(r, for_clients[i], image_feature(r->image, for_clients[i]), "");
    if (!r->can_tier && r->bucket_url[0] && has_tiered_topic(r->image)) {
        raise_feature(r, FEATURE_WEIR, WEIR_VERSION_TIERS,
                      " for tiered storage. That closes the way back to Kafka");
        r->can_tier = true;
    }
    return true;
}

/* ---- the plan ---- */

/* Returns the value for the new cluster, or null. */
static struct slice adapt_broker_setting(struct restore *r, const struct image_config *c)
{
    const char *name = arena_str(&r->scratch, c->name);
    int64_t n;

    if (slice_is(c->name, SETTING_RESTORE_PROGRESS) || setting_is_balancer_state(c->name))
        return SLICE_NULL;
    if (c->resource.len > 0) {
        restore_note(r, "The setting %s of broker %.*s is left out.", name, TEXT(c->resource));
        return SLICE_NULL;
    }
    if (config_is_security(c->name) || strstr(name, "max.connection") || strstr(name, "throttled") ||
        strstr(name, ".threads") || strstr(name, "leader.rack")) {
        restore_note(r, "The cluster-wide setting %s is left out: it may not suit these machines.", name);
        return SLICE_NULL;
    }
    if (slice_is(c->name, SETTING_MIN_ISR) &&
        slice_int(slice_trim(c->value), r->n_brokers + 1, INT32_MAX, &n)) {
        const char *value = arena_printf(&r->arena, "%d", r->n_brokers);

        restore_note(r, "The cluster-wide %s is lowered to %s.", name, value);
        return SLICE(value);
    }
    return c->value;
}

/* A resource's settings go in one request, because they are checked together. */
static void plan_configs(struct restore *r)
{
    typedef struct IncrementalAlterConfigsRequest_AlterableConfig entry;
    entry *next = arena_alloc(&r->arena, (r->image->configs.count + 1) * sizeof(*next));
    struct IncrementalAlterConfigsRequest_AlterConfigsResource *last = NULL;
    struct image_configs it = image_configs_from(r->image, CONFIG_BROKER);

    for (const struct image_config *c; (c = image_configs_next(&it));) {
        const struct slice value = c->type == CONFIG_BROKER ? adapt_broker_setting(r, c) : c->value;

        if (!value.p)
            continue;
        r->plan.settings++;
        if (c->type == CONFIG_GROUP && slice_is(c->name, SETTING_DEAD_LETTERS) && slice_trim(value).len > 0) {
            *vector_add(&r->arena, &r->dead_letter_queues) =
                (struct RestoreMetadataRequest_DeadLetterQueue){c->resource, slice_trim(value), c->owner};
            continue;
        }
        if (!last || last->resource_type != c->type || !slice_eq(last->resource_name, c->resource)) {
            last = vector_add(&r->arena, &r->settings);
            last->resource_type = c->type;
            last->resource_name = c->resource.len ? c->resource : SLICE("");
            last->configs.v = next;
        }
        *next++ = (entry){.name = c->name, .value = value};
        last->configs.n++;
    }
}

/* A denial takes rights away, and so does any ACL where everyone is allowed without one. If the user who restores is in super.users, the
 * nodes are taken to be there too. */
static bool may_lock_out(const struct restore *r, const struct AccessControlEntryRecord *a)
{
    return a->resource_type == RES_CLUSTER && !r->is_super_user &&
           (a->permission_type == ACL_DENY || r->allows_everyone);
}

static void plan_acls(struct restore *r, enum acl_permission permission)
{
    struct image_acls it = image_acls_all(r->image);

    for (const struct image_acl *saved; (saved = image_acls_next(&it));) {
        const struct AccessControlEntryRecord *a = &saved->acl;

        if (a->permission_type != (int8_t)permission || a->operation == 0)
            continue;
        if (may_lock_out(r, a))
            restore_note(r,
                         "The ACL \"%s %.*s %s on the cluster\" is left out: you aren't in super.users, so "
                         "it might lock out you or the nodes.",
                         acl_permission_name(permission), TEXT(a->principal),
                         acl_operation_name(a->operation));
        else
            *vector_add(&r->arena, &r->acls) = (struct CreateAclsRequest_AclCreation){
                a->resource_type, a->resource_name, a->pattern_type,   a->principal,
                a->host,          a->operation,     a->permission_type};
    }
    r->plan.acls = r->acls.n;
}

static bool has_user(const struct DescribeUserScramCredentialsResponse *users, struct slice name)
{
    for (int i = 0; i < users->results.n; i++)
        if (slice_eq(users->results.v[i].user, name))
            return true;
    return false;
}

static bool plan_users(struct restore *r)
{
    const struct DescribeUserScramCredentialsResponse *users =
        restore_ask(r, API_DescribeUserScramCredentials,
                    &(struct DescribeUserScramCredentialsRequest){.users.n = -1}, E_OK);
    struct image_scrams it = image_scrams_all(r->image);
    struct slice last = SLICE_NULL;

    for (const struct image_scram *saved; users && (saved = image_scrams_next(&it));
         last = saved->scram.name) {
        const struct UserScramCredentialRecord *c = &saved->scram;

        if (!has_user(users, c->name)) {
            *vector_add(&r->arena, &r->credentials) = (struct RestoreMetadataRequest_Credential){
                c->name, c->mechanism, c->iterations, c->salt, c->stored_key, c->server_key};
            r->plan.users += !slice_eq(c->name, last);
        } else if (!slice_eq(c->name, last) && !r->plan.has_begun) {
            restore_note(r, "The user %.*s exists in this cluster, and keeps its new password.",
                         TEXT(c->name));
        }
    }
    return users;
}

bool restore_plan_settings(struct restore *r)
{
    if (r->stage <= RESTORE_CREATING)
        plan_configs(r);
    if (r->has_authorizer) { /* in this order, nobody has more rights halfway than at the end */
        plan_acls(r, ACL_DENY);
        plan_acls(r, ACL_ALLOW);
    } else if (r->image->acls.count > 0) {
        restore_note(r, "This cluster has no authorizer, so the ACLs are left out. Every client may read and "
                        "change the restored topics.");
    }
    if (r->image->tokens.count > 0)
        restore_note(r, "Delegation tokens are left out.");
    r->plan.quotas = (int)r->image->quotas.count;
    return plan_users(r);
}

/* ---- the changes ---- */

/* A group's settings may be beyond the limits in the new brokers' files. That is no reason to withhold the records. */
static bool alter_configs(struct restore *r,
                          struct IncrementalAlterConfigsRequest_AlterConfigsResource *resource)
{
    const struct IncrementalAlterConfigsResponse *out = restore_ask(
        r, API_IncrementalAlterConfigs, &(struct IncrementalAlterConfigsRequest){.resources = {resource, 1}},
        resource->resource_type == CONFIG_BROKER ? E_OK : E_INVALID_CONFIG);

    if (out && out->responses.n > 0 && out->responses.v->error_code)
        restore_note(r, "The settings of %.*s are left out. %s", TEXT(resource->resource_name),
                     arena_str(&r->scratch, out->responses.v->error_message));
    arena_reset(&r->scratch);
    return out;
}

bool restore_apply_settings(struct restore *r)
{
    if (r->o.topic)
        return true;
    restore_begin_step(r, "Restoring settings", 0);
    if (r->features.n > 0)
        restore_ask(r, API_UpdateFeatures,
                    &(struct UpdateFeaturesRequest){.timeout_ms = TIMEOUT_MS,
                                                    .feature_updates = {r->features.v, r->features.n}},
                    E_OK);
    for (int i = 0; i < r->settings.n && !r->err; i++)
        alter_configs(r, &r->settings.v[i]);
    for (int i = 0; i < r->dead_letter_queues.n && !r->err; i += RESTORE_ITEMS_MAX)
        restore_ask_controller(
            r, (struct RestoreMetadataRequest){
                   .stage = RESTORE_CREATING,
                   .dead_letter_queues = {r->dead_letter_queues.v + i,
                                          at_most(r->dead_letter_queues.n - i, RESTORE_ITEMS_MAX)}});
    return !r->err;
}

static void begin_quota_entry(struct AlterClientQuotasRequest_EntryData *e, const struct record_quota *q,
                              struct arena *a)
{
    e->entity.v = proto_new(&AlterClientQuotasRequest_EntityData_type, a, QUOTA_ENTITIES);
    for (enum quota_entity k = 0; k < QUOTA_ENTITIES; k++)
        if (q->of[k].how != QUOTA_ANY)
            e->entity.v[e->entity.n++] = (struct AlterClientQuotasRequest_EntityData){
                SLICE(quota_entity_name(k)), q->of[k].how == QUOTA_NAMED ? q->of[k].name : SLICE_NULL};
}

static void alter_quotas(struct restore *r)
{
    struct image_quotas it = image_quotas_all(r->image);
    const struct image_quota *q = image_quotas_next(&it);

    while (q && !r->err) {
        struct AlterClientQuotasRequest in = {
            .entries.v = proto_new(&AlterClientQuotasRequest_EntryData_type, &r->scratch, RESTORE_ITEMS_MAX)};
        struct AlterClientQuotasRequest_OpData *ops =
            proto_new(&AlterClientQuotasRequest_OpData_type, &r->scratch, RESTORE_ITEMS_MAX);
        const struct image_quota *last = NULL;

        for (int i = 0; q && i < RESTORE_ITEMS_MAX; i++, last = q, q = image_quotas_next(&it)) {
            if (!last || !image_quota_same_entity(last, q)) {
                begin_quota_entry(&in.entries.v[in.entries.n], &q->quota, &r->scratch);
                in.entries.v[in.entries.n++].ops.v = &ops[i];
            }
            ops[i] = (struct AlterClientQuotasRequest_OpData){.key = q->quota.name, .value = q->quota.value};
            in.entries.v[in.entries.n - 1].ops.n++;
        }
        restore_ask(r, API_AlterClientQuotas, &in, E_OK);
        arena_reset(&r->scratch);
    }
}

bool restore_apply_access(struct restore *r)
{
    if (r->o.topic)
        return true;
    restore_begin_step(r, "Restoring ACLs, users and quotas", 0);
    for (int i = 0; i < r->acls.n && !r->err; i += RESTORE_ITEMS_MAX)
        restore_ask(r, API_CreateAcls,
                    &(struct CreateAclsRequest){
                        .creations = {r->acls.v + i, at_most(r->acls.n - i, RESTORE_ITEMS_MAX)}},
                    E_OK);
    for (int i = 0, n; i < r->credentials.n && !r->err; i += n) {
        struct RestoreMetadataRequest_Credential *v = r->credentials.v + i;

        n = at_most(r->credentials.n - i, RESTORE_ITEMS_MAX);
        if (i + n < r->credentials.n &&
            slice_eq(v[n].name, v[n - 1].name)) /* a user's two credentials stay together */
            n--;
        restore_ask_controller(
            r, (struct RestoreMetadataRequest){.stage = RESTORE_FILLING, .credentials = {v, n}});
    }
    alter_quotas(r);
    return !r->err;
}
