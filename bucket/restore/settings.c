/* Restores what a whole cluster has beside its topics and groups: feature levels, settings, ACLs, quotas and
 * users. Whatever could lock out the new cluster's nodes or its administrator is left out, and is named in
 * the plan. */
#include "bucket/restore/internal.h"
#include "cluster/stop_guard.h"
#include "metadata/balancing.h"
#include "metadata/kinds/tiers.h"
#include "proto/records/AccessControlEntryRecord.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/DescribeUserScramCredentials.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/UpdateFeatures.h"

enum { FEATURE_UPGRADE = 1, TIMEOUT_MS = 30000, REQUEST_BYTES = 256 << 10 };

/* ---- features ---- */

static int16_t finalized_level(const struct ApiVersionsResponse *cluster, const char *name)
{
    each (finalized_feature, cluster->finalized_features)
        if (slice_is(finalized_feature->name, name))
            return finalized_feature->max_version_level;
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

/* Plans to raise the features that clients depend on to the levels of the old cluster, and finds out whether
 * topics can be tiered. No feature is lowered. */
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

/* Returns true for a setting that depends on the old cluster's machines or network. */
static bool is_setting_of_machines(const char *name)
{
    static const char *const PARTS[] = {"max.connection", "throttled", ".threads", "leader.rack"};

    for (size_t i = 0; i < sizeof(PARTS) / sizeof(*PARTS); i++)
        if (strstr(name, PARTS[i]))
            return true;
    return false;
}

/* Returns the value that the brokers' setting `c` gets in the target cluster, or a null slice if the setting
 * is left out. */
static struct slice adapt_broker_setting(struct restore *r, const struct image_config *c)
{
    const char *name = arena_str(&r->scratch, c->name);
    int64_t n;

    /* These settings aren't the operator's, but hold the state of the old cluster's restore, stops and balancer. */
    if (slice_is(c->name, SETTING_RESTORE_PROGRESS) || slice_is(c->name, SETTING_CLUSTER_STOPPING) ||
        setting_is_balancer_state(c->name))
        return SLICE_NULL;
    if (c->resource.len > 0) {
        restore_note(r, "The setting %s of broker %.*s is left out.", name, STR(c->resource));
        return SLICE_NULL;
    }
    if (config_is_security(c->name) || is_setting_of_machines(name)) {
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

/* Plans the cluster-wide settings, and the settings of groups and of client metrics. */
static void plan_configs(struct restore *r)
{
    struct image_configs it = image_configs_from(r->image, CONFIG_BROKER);

    for (const struct image_config *c; (c = image_configs_next(&it));) {
        if (c->type == CONFIG_BROKER) {
            const struct slice value = adapt_broker_setting(r, c);

            if (value.p)
                *vector_add(&r->arena, &r->settings) = (cluster_setting){.name = c->name, .value = value};
        } else if (c->type == CONFIG_GROUP || c->type == CONFIG_CLIENT_METRICS) {
            /* The setting keeps its owner, because a group's dead letters are written with the owner's
             * rights. */
            *vector_add(&r->arena, &r->group_settings) =
                (struct meta_record){.type = RECORD_CONFIG,
                                     .config = {.resource_type = c->type,
                                                .resource_name = c->resource,
                                                .name = c->name,
                                                .value = c->value,
                                                .owner = c->owner.len ? c->owner : SLICE_NULL}};
        }
    }
    r->plan.settings = r->settings.n + r->group_settings.n;
}

/* Returns true if the ACL might take away a right that the restoring user or the nodes need. Once the ACLs
 * are back, the restore needs rights only on the cluster resource. A denial takes rights away. So does any
 * ACL if allow.everyone.if.no.acl.found is set, because the resource then has an ACL. If the restoring user
 * is in super.users, the nodes are assumed to be there too. */
static bool may_lock_out(const struct restore *r, const struct AccessControlEntryRecord *a)
{
    const bool takes_rights_away = a->permission_type == ACL_DENY || r->allows_everyone;

    return a->resource_type == RES_CLUSTER && takes_rights_away && !r->is_super_user;
}

/* Plans the point's ACLs that have this permission. */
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
                         acl_permission_name(permission), STR(a->principal),
                         acl_operation_name(a->operation));
        else
            *vector_add(&r->arena, &r->access) = (struct meta_record){.type = RECORD_ACL, .acl = *a};
    }
    r->plan.acls = r->access.n;
}

static bool has_user(const struct DescribeUserScramCredentialsResponse *users, struct slice name)
{
    each (result, users->results)
        if (slice_eq(result->user, name))
            return true;
    return false;
}

/* Plans the SCRAM credentials of the users that the target cluster doesn't have yet. A user's credentials for
 * both mechanisms follow each other in the image. */
static bool plan_users(struct restore *r)
{
    const struct DescribeUserScramCredentialsResponse *users =
        restore_ask(r, API_DescribeUserScramCredentials,
                    &(struct DescribeUserScramCredentialsRequest){.users.n = -1}, E_OK);
    struct image_scrams it = image_scrams_all(r->image);
    struct slice previous_user = SLICE_NULL;

    if (!users)
        return false;
    for (const struct image_scram *saved; (saved = image_scrams_next(&it));) {
        const struct UserScramCredentialRecord *c = &saved->scram;
        const bool is_next_user = !slice_eq(c->name, previous_user);

        if (!has_user(users, c->name)) {
            *vector_add(&r->arena, &r->access) = (struct meta_record){.type = RECORD_SCRAM, .scram = *c};
            r->plan.users += is_next_user;
        } else if (is_next_user && !r->plan.has_begun) {
            restore_note(r, "The user %.*s exists in this cluster, and keeps its new password.",
                         STR(c->name));
        }
        previous_user = c->name;
    }
    return true;
}

bool restore_plan_settings(struct restore *r)
{
    r->plan.quotas = (int)r->image->quotas.count;
    if (r->stage > RESTORE_SECURING)
        return true;
    if (r->stage <= RESTORE_CREATING)
        plan_configs(r);
    if (r->has_authorizer) {
        /* The denials come first, so that nobody has more rights halfway than at the end. */
        plan_acls(r, ACL_DENY);
        plan_acls(r, ACL_ALLOW);
    } else if (r->image->acls.count > 0) {
        restore_note(r, "This cluster has no authorizer, so the ACLs are left out. Every client may read and "
                        "change the restored topics.");
    }
    if (r->image->tokens.count > 0)
        restore_note(r, "Delegation tokens are left out.");
    return plan_users(r);
}

/* ---- the changes ---- */

/* Returns false if the records `i - 1` and `i` are the two credentials of one user. They must be in one
 * request, because a restore changes no user who exists already. */
static bool may_end_request_before(const struct record_list *records, int i)
{
    const struct meta_record *v = records->v;

    return v[i].type != RECORD_SCRAM || v[i - 1].type != RECORD_SCRAM ||
           !slice_eq(v[i].scram.name, v[i - 1].scram.name);
}

/* Has the controller write these metadata records, in as many requests as they need. */
static bool send_records(struct restore *r, const struct record_list *records, enum restore_stage stage)
{
    struct bytes encoded = {.heap = r->heap};

    for (int at = 0; at < records->n && !r->err;) {
        struct RestoreMetadataRequest in = {.stage = (int8_t)stage};
        size_t bytes = 0;

        arena_reset(&r->scratch);
        in.records.v = proto_new(&RestoreMetadataRequest_Record_type, &r->scratch, RESTORE_ITEMS_MAX);
        for (; at < records->n && in.records.n < RESTORE_ITEMS_MAX; at++) {
            /* The last place in a request is kept for a user's second credential. */
            const bool is_full = bytes >= REQUEST_BYTES || in.records.n == RESTORE_ITEMS_MAX - 1;

            if (is_full && may_end_request_before(records, at))
                break;
            encoded.len = 0;
            record_encode(&records->v[at], &encoded);
            in.records.v[in.records.n++].encoded = arena_copy(&r->scratch, bytes_slice(&encoded));
            bytes += encoded.len;
        }
        restore_ask_controller(r, in);
    }
    bytes_drop(&encoded);
    return !r->err;
}

/* Sets `n` cluster-wide settings with one request, and returns why that has failed. If the cluster refuses
 * the values themselves, the restore goes on. Any other lasting error fails the restore. */
static struct refusal alter_cluster(struct restore *r, cluster_setting *v, int n)
{
    struct IncrementalAlterConfigsRequest_AlterConfigsResource cluster = {
        .resource_type = CONFIG_BROKER, .resource_name = SLICE(""), .configs = {v, n}};
    const struct IncrementalAlterConfigsRequest in = {.resources = {&cluster, 1}};
    struct client_call call;
    struct refusal why;

    for (;;) {
        restore_init_call(r, &call, client_any(), API_IncrementalAlterConfigs, &in);
        r->o.host.send(r->o.host.arg, &call, 1);
        why = restore_refusal(r, &call);

        const bool refuses_values = why.err == E_INVALID_REQUEST || why.err == E_INVALID_CONFIG;
        if (!why.err || refuses_values)
            break;
        if (!restore_await_retry(r, "The cluster-wide settings can't be changed", why))
            break;
    }
    r->stalled_since = 0;
    return why;
}

/* Restores the cluster-wide settings. The cluster refuses settings that contradict the new brokers' files,
 * with which a broker wouldn't start again. Some settings are valid only together, so all are first tried at
 * once, and only then one by one. A refused setting is left out, because it is no reason to withhold the
 * records. */
static void apply_cluster_settings(struct restore *r)
{
    if (r->settings.n == 0 || !alter_cluster(r, r->settings.v, r->settings.n).err)
        return;
    for (int i = 0; i < r->settings.n && !r->err; i++) {
        const struct refusal why = alter_cluster(r, &r->settings.v[i], 1);

        if (why.err)
            restore_note(r, "The cluster-wide setting %.*s is left out: %s", STR(r->settings.v[i].name),
                         why.text);
    }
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
    if (!r->err)
        apply_cluster_settings(r);
    return send_records(r, &r->group_settings, RESTORE_CREATING);
}

bool restore_apply_access(struct restore *r)
{
    if (r->o.topic)
        return true;
    restore_begin_step(r, "Restoring ACLs and users", 0);
    return send_records(r, &r->access, RESTORE_SECURING);
}

bool restore_apply_quotas(struct restore *r)
{
    struct image_quotas it = image_quotas_all(r->image);
    struct record_list quotas = {0};

    if (r->o.topic)
        return true;
    restore_begin_step(r, "Restoring quotas", 0);
    for (const struct image_quota *q; (q = image_quotas_next(&it));)
        *vector_add(&r->arena, &quotas) = (struct meta_record){.type = RECORD_QUOTA, .quota = q->quota};
    return send_records(r, &quotas, RESTORE_OPENING);
}
