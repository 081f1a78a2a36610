#include "tools/backup/target.h"
#include "base/text/text.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/RestoreRecords.h"
#include "tools/client/session.h"

#define ADVICE                                                                                               \
    "--target-config FILE or --target-set NAME=VALUE give the settings with which this machine reaches the " \
    "cluster's bucket"

/* ---- the settings ---- */

/* Returns the broker's value of a setting, or else the setting's default, or else "". */
static const char *broker_setting(struct tool *t,
                                  const struct DescribeConfigsResponse_DescribeConfigsResult *broker,
                                  enum config_id id)
{
    each (config, broker->configs)
        if (slice_is(config->name, config_row(id)->name) && config->value.p)
            return arena_str(&t->arena, config->value);
    return config_row(id)->preset ?: "";
}

/* Returns the settings of the first broker that responds, and sets target->broker. Any broker will do,
 * because all have the same bucket. Returns NULL after an error. */
static const struct DescribeConfigsResponse_DescribeConfigsResult *describe_broker(
    struct backup_target *target)
{
    struct tool *t = target->t;
    const struct MetadataResponse *cluster = session_list_brokers(t);
    const struct DescribeConfigsResponse_DescribeConfigsResult *found = NULL;

    if (!cluster)
        return NULL;
    each (broker, cluster->brokers) {
        const char *id = arena_printf(&t->arena, "%d", broker->node_id);
        struct DescribeConfigsRequest_DescribeConfigsResource resource = {
            .resource_type = CONFIG_BROKER, .resource_name = SLICE(id), .configuration_keys.n = -1};
        const struct client_call *call =
            session_try(t, client_node(broker->node_id), API_DescribeConfigs,
                        &(struct DescribeConfigsRequest){.resources = {&resource, 1}});
        const struct DescribeConfigsResponse *out = call->out;

        if (call->err || out->results.n != 1 || out->results.v[0].error_code)
            continue;
        found = &out->results.v[0];
        target->broker = broker->node_id;
        if (*broker_setting(t, found, C_bucket_url)) /* a single broker may lack the setting */
            break;
    }
    if (!found)
        tool_fail(t, "no broker tells where the cluster's bucket is; see `weir status`");
    return found;
}

bool backup_needs_url_of_cluster(struct tool *t)
{
    struct backup_settings packaged = {0};

    if (backup_flags_name_bucket(t))
        return false;
    if (!flag_given(&t->flags, "bootstrap-server") && !backup_add_source_settings(t, &packaged))
        return false;
    each_value (line, packaged)
        if (slice_starts_with(SLICE(line), "bucket.url="))
            return false;
    return true;
}

/* Returns the bucket.url of the first broker that has one. Fails the command and returns NULL if none has. */
static const char *ask_brokers_for_url(struct tool *t)
{
    const struct DescribeConfigsResponse_DescribeConfigsResult *broker =
        describe_broker(&(struct backup_target){.t = t});
    const char *url = broker ? broker_setting(t, broker, C_bucket_url) : NULL;

    if (url && !*url)
        tool_fail(t, "the cluster has no bucket.url; name a bucket with --bucket URL");
    return t->ended ? NULL : url;
}

bool backup_take_folder_of_cluster(struct tool *t, bool takes_url)
{
    const struct MetadataResponse *cluster = session_list_brokers(t);

    if (!cluster)
        return false;
    if (cluster->cluster_id.len > 0)
        flag_set_default(&t->flags, "cluster-id", arena_str(&t->arena, cluster->cluster_id));
    if (takes_url)
        flag_set_default(&t->flags, "bucket", ask_brokers_for_url(t));
    return !t->ended;
}

static void set(struct tool *t, struct backup_settings *to, enum config_id id, const char *value)
{
    *vector_add(&t->arena, to) = arena_printf(&t->arena, "%s=%s", config_row(id)->name, value);
}

/* Adds the broker's settings that say where the cluster's bucket is. They override the source's settings in
 * `to`. */
static void add_broker_settings(const struct backup_source *source,
                                const struct DescribeConfigsResponse_DescribeConfigsResult *broker,
                                struct backup_settings *to)
{
    static const enum config_id ALWAYS[] = {C_bucket_url, C_bucket_endpoint, C_bucket_virtual_hosts,
                                            C_bucket_kms_key};
    struct tool *t = source->t;
    const char *region = broker_setting(t, broker, C_bucket_region);
    const bool is_other_server = strcmp(broker_setting(t, broker, C_bucket_endpoint),
                                        config_str(source->settings, C_bucket_endpoint) ?: "") != 0;

    for (size_t i = 0; i < sizeof(ALWAYS) / sizeof(*ALWAYS); i++)
        set(t, to, ALWAYS[i], broker_setting(t, broker, ALWAYS[i]));
    /* A broker without bucket.region may have its region from its environment. On the same server, the
     * source's region is then the better guess. */
    if (is_other_server || *region)
        set(t, to, C_bucket_region, region);
    /* The broker's bucket.ca.location is a file on another machine, so it isn't copied. But if the broker
     * needs no such file for the other server, the source's file doesn't apply either. */
    if (is_other_server && !*broker_setting(t, broker, C_bucket_ca_location))
        set(t, to, C_bucket_ca_location, "");
}

/* Returns true if the operator has chosen the access key for the target. As for a node, a --target-config
 * without a key chooses the key of the environment or the instance, and so does an empty key. */
static bool is_key_chosen(struct tool *t, const struct backup_settings *of_flags)
{
    each_value (line, *of_flags)
        if (slice_starts_with(SLICE(line), "bucket.access.key="))
            return true;
    return flag_given(&t->flags, "target-config");
}

/* Sets target->settings: the source's settings, overridden by the broker's, and those by the flags.
 * *may_send_key says whether the operator or the cluster has named the resulting access key for the target's
 * server. */
static bool load_settings(const struct backup_source *source, struct backup_target *target,
                          bool *may_send_key)
{
    struct tool *t = source->t;
    const struct DescribeConfigsResponse_DescribeConfigsResult *broker = describe_broker(target);
    struct backup_settings all = {0};
    struct backup_settings of_flags = {0};

    if (!broker || !backup_add_source_settings(t, &all) ||
        !backup_add_settings(t, flag_text(&t->flags, "target-config"), "target-set", &of_flags))
        return false;
    add_broker_settings(source, broker, &all);
    *may_send_key = is_key_chosen(t, &of_flags);
    if (*may_send_key) { /* The source's key must not fill in for a part that the operator has left out. */
        set(t, &all, C_bucket_access_key, "");
        set(t, &all, C_bucket_secret_key, "");
    }
    each_value (line, of_flags)
        *vector_add(&t->arena, &all) = line;
    target->settings = backup_load_settings(t, &all);
    if (!target->settings)
        return false;
    const char *key = config_str(target->settings, C_bucket_access_key) ?: "";
    *may_send_key |= *key && strcmp(key, broker_setting(t, broker, C_bucket_access_key)) == 0;
    return true;
}

/* ---- the folder ---- */

static bool open_folder(const struct backup_target *target, struct bucket_call *c)
{
    *c = (struct bucket_call){.heap = target->t->heap};
    c->bucket = backup_open_folder(target->t, target->settings, target->cluster_id, c->why);
    if (!c->bucket)
        tool_fail(target->t, "%s; " ADVICE, c->why);
    return c->bucket != NULL;
}

static bool stop_listing(void *arg, const char *name, int64_t size)
{
    return false;
}

bool backup_target_find(const struct backup_source *source, const char *cluster_id, struct backup_target *out)
{
    struct tool *t = source->t;
    struct bucket_call c;
    bool may_send_key;

    *out = (struct backup_target){.t = t, .cluster_id = cluster_id};
    if (!load_settings(source, out, &may_send_key) || !open_folder(out, &c))
        return false;
    if (!may_send_key && bucket_servers_differ(c.bucket, source->call.bucket))
        tool_fail(t,
                  "the tiered records go to %s, which is on another server than the point. Give the key for "
                  "that server with --target-config FILE, "
                  "or with --target-set bucket.access.key=ID --target-set bucket.secret.key=SECRET. With an "
                  "empty ID, the key comes from the environment or the instance",
                  bucket_url(c.bucket));
    else if (bucket_list(&c, object_folder(OBJECT_CATALOG), stop_listing, NULL) != E_OK)
        tool_fail(t, "%s; " ADVICE, c.why);
    bucket_close(c.bucket);
    return !t->ended;
}

/* Returns why the broker can't read the object. Returns NULL if it can, or if the broker's release is too old
 * to try. */
static const char *ask_broker_to_read(const struct backup_target *target, const struct object_ref *ref)
{
    uint8_t encoded[OBJECT_REF_BYTES];

    object_ref_encode(ref, encoded);
    const struct RestoreRecordsResponse *out =
        session_send(target->t, client_node(target->broker), API_RestoreRecords,
                     &(struct RestoreRecordsRequest){.probe = slice_of(encoded, sizeof(encoded))});
    return out && out->probe_failure.len > 0 ? arena_str(&target->t->arena, out->probe_failure) : NULL;
}

/* Fails the command unless the broker can read the test object `ref`. If the broker can, the object is in the
 * cluster's folder, and the cluster's sweeper will remove it. Otherwise the object is removed here. */
static void check_broker_sees(const struct backup_target *target, struct bucket_call *c,
                              const struct object_ref *ref)
{
    const char *failure = ask_broker_to_read(target, ref);
    char name[BUCKET_NAME_MAX];

    if (!failure)
        return;
    tool_fail(target->t,
              "broker %d can't see what this command writes to %s, so it would miss the tiered records: "
              "%s; " ADVICE,
              target->broker, bucket_url(c->bucket), failure);
    (void)bucket_remove(c, object_name(&ref->id, name));
}

bool backup_target_probe(const struct backup_target *target, bool *is_full)
{
    struct tool *t = target->t;
    struct object_ref ref;
    struct bucket_call c;

    *is_full = false;
    if (!open_folder(target, &c))
        return false;

    const struct object_stamp stamp = {.ms = io_wall_ms(t->io)};
    if (object_write(&c, OBJECT_PAGE, stamp, SLICE("probe"), &ref) == E_OK)
        check_broker_sees(target, &c, &ref);
    else if (c.is_full)
        *is_full = true;
    else
        tool_fail(t, "%s; " ADVICE, c.why);
    bucket_close(c.bucket);
    return !t->ended;
}

void backup_target_drop(struct backup_target *target)
{
    if (target->settings)
        config_drop(target->settings);
    target->settings = NULL;
}
