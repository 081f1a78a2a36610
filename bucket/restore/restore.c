/* Reads the target cluster, makes the plan, and runs the steps of a restore in their order. */
#include "base/text/units.h"
#include "bucket/restore/internal.h"
#include "metadata/acl_settings.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/RestoreRecords.h"

enum { SLICE_RUNS = 1 << 19 }; /* the default of restore_options.slice_runs */

struct restore *restore_new(const struct restore_options *options)
{
    struct heap *heap = io_heap(options->io);
    struct restore *r = heap_alloc(heap, sizeof(*r));

    *r = (struct restore){
        .o = *options,
        .heap = heap,
        .source = {.heap = heap, .only_reads = true, .run_at_once = options->host.run_at_once},
        .why = "",
        .label = SLICE("")};
    if (!r->o.new_name)
        r->o.new_name = r->o.topic;
    if (!r->o.slice_runs)
        r->o.slice_runs = SLICE_RUNS;
    arena_init(&r->arena, heap, SIZE_MAX);
    arena_init(&r->scratch, heap, SIZE_MAX);
    arena_init(&r->lists, heap, SIZE_MAX);
    arena_init(&r->point_arena, heap, SIZE_MAX);
    free_list_init(&r->free_list, heap);
    io_random(options->io, &r->seed, sizeof(r->seed));
    r->codecs = codec_cache_new(heap);
    return r;
}

void restore_drop(struct restore *r)
{
    if (r->listed.bits)
        object_filter_drop(&r->listed);
    if (r->folder)
        bucket_close(r->folder);
    if (r->image)
        image_unref(r->image, &r->free_list);
    free_list_drain(&r->free_list);
    codec_cache_drop(r->codecs);
    arena_drop(&r->point_arena);
    arena_drop(&r->lists);
    arena_drop(&r->scratch);
    arena_drop(&r->arena);
    heap_free(r->heap, r);
}

const char *restore_why(const struct restore *r)
{
    return r->why;
}

bool restore_has_rival(const struct restore *r)
{
    return r->has_rival;
}

/* ---- the cluster ---- */

/* Asks the controller with which point an earlier command has begun this restore, and as which user this
 * command is logged in. */
static bool read_progress(struct restore *r)
{
    struct RestoreMetadataRequest_Topic topic = {.name = SLICE(r->o.topic ? r->o.new_name : "")};
    const struct RestoreMetadataResponse *out =
        restore_ask_controller(r, (struct RestoreMetadataRequest){.topics = {&topic, 1}});

    if (!out)
        return false;
    r->begun_label = arena_copy(&r->arena, r->o.topic ? out->topics.v[0].point : out->point);
    r->user = arena_copy(&r->arena, out->principal);
    return true;
}

/* Returns the value of a setting in the response, or "" if it has none. */
static struct slice find_setting(const struct DescribeConfigsResponse *out, enum config_id id)
{
    if (out->results.n <= 0)
        return SLICE("");
    each (setting, out->results.v[0].configs)
        if (slice_is(setting->name, config_row(id)->name) && setting->value.p)
            return setting->value;
    return SLICE("");
}

/* Reads the settings that the plan depends on from one broker, which stands for all brokers. */
static struct refusal read_broker_settings(struct restore *r, int32_t broker)
{
    const char *id = arena_printf(&r->scratch, "%d", broker);
    struct DescribeConfigsRequest_DescribeConfigsResource resource = {
        .resource_type = CONFIG_BROKER, .resource_name = SLICE(id), .configuration_keys.n = -1};
    const struct DescribeConfigsRequest in = {.resources = {&resource, 1}};
    struct client_call call;

    restore_init_call(r, &call, client_node(broker), API_DescribeConfigs, &in);
    r->o.host.send(r->o.host.arg, &call, 1);
    const struct refusal why = restore_refusal(r, &call);
    if (why.err)
        return why;
    r->bucket_url = arena_str(&r->arena, find_setting(call.out, C_bucket_url));
    slice_int(find_setting(call.out, C_offsets_topic_replication_factor), 0, INT16_MAX, &r->offsets_replicas);
    slice_int(find_setting(call.out, C_share_coordinator_state_topic_replication_factor), 0, INT16_MAX,
              &r->shares_replicas);
    r->has_authorizer = find_setting(call.out, C_authorizer_class_name).len > 0;
    r->allows_everyone = slice_is_true(find_setting(call.out, C_allow_everyone_if_no_acl_found));
    r->is_super_user = principal_is_listed(arena_str(&r->scratch, find_setting(call.out, C_super_users)),
                                           &(struct principal){.type = SLICE("User"), .name = r->user});
    return why;
}

/* Lists the cluster's brokers, and reads the settings of the first broker that responds. Fenced brokers count
 * in r->n_brokers, so that a restart at this moment doesn't lower a replication factor for good. */
static bool read_brokers(struct restore *r)
{
    struct DescribeClusterRequest *in = proto_new(&DescribeClusterRequest_type, &r->scratch, 1);
    struct refusal why = restore_refusal_of(E_BROKER_NOT_AVAILABLE);
    const struct DescribeClusterResponse *out;

    in->include_fenced_brokers = true;
    do {
        out = restore_ask(r, API_DescribeCluster, in, E_OK);
        if (!out)
            return false;
        each (broker, out->brokers)
            if (why.is_temporary && !broker->is_fenced)
                why = read_broker_settings(r, broker->broker_id);
    } while (why.err && restore_await_retry(r, "The brokers' settings can't be read", why));
    r->stalled_since = 0;
    r->cluster_id = arena_str(&r->arena, out->cluster_id);
    r->n_brokers = out->brokers.n;
    each (broker, out->brokers)
        if (!broker->is_fenced)
            *vector_add(&r->arena, &r->running_brokers) = broker->broker_id;
    return !r->err;
}

/* Fails the restore if a broker doesn't know the restore's requests, because such a broker would let clients
 * into the closed topics. A broker that doesn't respond is no reason to wait. */
static bool check_broker_versions(struct restore *r)
{
    const struct RestoreMetadataRequest in = {.point = SLICE("")};
    struct client_call call;

    each_value (broker, r->running_brokers) {
        restore_init_call(r, &call, client_node(broker), API_RestoreMetadata, &in);
        r->o.host.send(r->o.host.arg, &call, 1);
        if (call.err == E_UNSUPPORTED_VERSION)
            return restore_fail(r, call.err,
                                "Broker %d runs Kafka or an older weir; upgrade all nodes first.", broker);
    }
    return true;
}

/* Reads all that the plan must know of the target cluster. A second call does nothing. */
static bool read_cluster(struct restore *r)
{
    if (r->cluster_id)
        return true;
    if (!read_progress(r) || !read_brokers(r) || !check_broker_versions(r))
        return false;

    /* A RestoreRecords request without partitions only asks for the brokers' defaults of topic settings. */
    const struct RestoreRecordsResponse *out =
        restore_ask(r, API_RestoreRecords, &(struct RestoreRecordsRequest){0}, E_OK);
    if (!out)
        return false;
    r->topic_defaults = arena_copy(&r->arena, out->topic_defaults);
    return true;
}

/* Returns the label "CLUSTER/POINT" that names this restore. If the topic gets another name, ":TOPIC" with
 * the old name follows, so that the restore of another topic can't continue this one. */
static struct slice make_label(struct restore *r)
{
    const bool renames = r->o.topic && strcmp(r->o.topic, r->o.new_name) != 0;
    char name[BUCKET_NAME_MAX];
    const char *colon = renames ? ":" : "";
    const char *old_name = renames ? r->o.topic : "";
    const char *label = arena_printf(&r->arena, "%.*s/%s%s%s", STR(r->point.cluster_id),
                                     object_name(&r->point.id, name), colon, old_name);

    return SLICE(label);
}

enum err restore_find_begun(struct restore *r, struct restore_begun *out)
{
    if (!read_cluster(r))
        return r->err;
    *out = (struct restore_begun){
        .target_id = r->cluster_id, .bucket_url = r->bucket_url, .is_finished = r->stage == RESTORE_FINISHED};
    out->source_id = restore_parse_label(r, r->begun_label, &out->point);
    return E_OK;
}

/* ---- the plan ---- */

/* Fails the restore if an earlier command has begun it with another point. For a whole cluster,
 * restore_ask_controller() compares the points. It also fails the restore of one topic that would open before
 * the cluster's ACLs are back. */
static bool check_same_point(struct restore *r)
{
    if (r->o.topic && r->plan.has_begun && !slice_eq(r->begun_label, r->label))
        return restore_fail(
            r, E_INVALID_REQUEST,
            "This restore has begun with another point: %.*s. To begin anew, delete the topic.",
            STR(r->begun_label));
    if (!restore_ask_controller(r, (struct RestoreMetadataRequest){0}))
        return false;
    if (r->o.topic && r->shares_point && r->cluster_stage < RESTORE_OPENING)
        return restore_fail(r, E_INVALID_REQUEST,
                            "The restore of the whole cluster hasn't brought back the ACLs yet. Use "
                            "--include in place of --topic.");
    return true;
}

/* Returns true if tiered records must be copied into the target cluster's folder. If the point is the
 * cluster's own, that folder has the objects already. */
static bool copies_tiers(const struct restore *r)
{
    return r->plan.tiered_bytes > 0 && !slice_is(r->point.cluster_id, r->cluster_id);
}

/* Plans each step that the restore has yet to do. */
static bool plan_steps(struct restore *r)
{
    if (!restore_plan_features(r) || !restore_plan_topics(r))
        return false;
    if (r->o.topic && !restore_check_failures(r)) /* if the only topic will fail, so does the plan */
        return false;
    if (!r->o.topic && !restore_plan_settings(r))
        return false;
    if (r->stage <= RESTORE_CREATING && !restore_plan_groups(r))
        return false;
    return restore_check_space(r);
}

enum err restore_make_plan(struct restore *r, struct bucket *source, const struct object_id *point,
                           const struct restore_plan **out)
{
    *out = &r->plan;
    r->source.bucket = source;
    if (!read_cluster(r))
        return r->err;
    r->plan.has_begun = r->begun_label.len > 0;
    if (!restore_choose_point(r, point)) {
        if (!r->image)
            restore_explain_unread_point(r, point);
        return r->err;
    }
    r->label = make_label(r);
    if (!check_same_point(r))
        return r->err;
    r->planned_stage = r->stage;
    if (r->stage == RESTORE_FINISHED)
        return restore_plan_finished(r) ? E_OK : r->err;
    if (!plan_steps(r))
        return r->err;
    if (copies_tiers(r))
        restore_note(r,
                     "The tiered records are copied into this cluster's folder in the bucket, so they need "
                     "their %s a second time.",
                     text_of_bytes(&r->scratch, r->plan.tiered_bytes));
    restore_plan_failures(r);
    return r->err;
}

/* ---- the run ---- */

/* The plan for one topic leaves out the work that takes many requests, so that the operator sees the plan
 * soon. This function catches up on that work: the audit of all objects, and the reading of the groups'
 * offsets. */
static bool complete_plan(struct restore *r)
{
    if (r->needs_audit && !r->plan.has_begun) {
        struct point_losses losses;

        restore_begin_step(r, "Checking that all objects exist", 0);
        if (restore_audit_point(r, &losses) && losses.why)
            restore_fail_topic(r, r->topics.v[0], E_NOENT, "%s.", losses.why);
    }
    if (!restore_check_failures(r))
        return false;
    if (r->plan.groups < 0)
        return restore_read_groups(r);
    return true;
}

/* Tells the controller that the restore has reached `stage`. Afterwards r->stage is the cluster's stage,
 * which another command may have raised further. */
static bool raise_stage(struct restore *r, enum restore_stage stage)
{
    return restore_ask_controller(r, (struct RestoreMetadataRequest){.stage = (int8_t)stage});
}

/* Call this after a step of `stage` has failed. Returns true, and clears the error, if another command has
 * ended that stage meanwhile. The ACLs that the other command has restored, or the clients that it has let
 * in, may refuse a repetition of the stage, and that is no error. */
static bool is_overtaken(struct restore *r, enum restore_stage stage)
{
    const enum err err = r->err;
    const char *why = r->why;

    if (r->o.topic || stage == RESTORE_OPENING || restore_refusal_of(err).is_temporary)
        return false;
    r->err = E_OK;
    if (raise_stage(r, stage) && r->stage > stage)
        return true;
    r->err = err;
    r->why = why;
    return false;
}

/* Tells the operator which topics are left, and ends the restore if no topic is closed any more. Each command
 * does this after it has opened its own last topic, so one of several commands finds that none is closed. */
static bool end_if_all_are_open(struct restore *r)
{
    struct topic_list closed = {0};
    /* These three lists leave out this command's own failures, which restore_check_failures() reports. */
    struct topic_list missing = {0};
    struct topic_list left = {0};
    struct topic_list taken = {0};

    r->watched = r->topics;
    if (!restore_update_topics(r))
        return false;
    each_value (t, r->topics) {
        const bool is_own_failure = is_chosen(t) && t->failure;

        if (t->state == TOPIC_RESTORING)
            *vector_add(&r->arena, &closed) = t;
        if (t->state == TOPIC_RESTORING && !is_own_failure)
            *vector_add(&r->arena, &left) = t;
        if (t->state == TOPIC_MISSING && !is_own_failure)
            *vector_add(&r->arena, &missing) = t;
        if (t->state == TOPIC_OTHER && t->err == E_TOPIC_ALREADY_EXISTS && !is_chosen(t))
            *vector_add(&r->arena, &taken) = t;
    }
    r->plan.closed_topics = closed.n;
    if (missing.n > 0)
        restore_note(r, "These topics were deleted during the restore, or couldn't be created: %s.",
                     restore_list_names(r, &missing));
    if (taken.n > 0)
        restore_note(
            r,
            "These topics aren't restored, because the cluster has other topics with their names: %s. "
            "`--topic TOPIC --as NAME --cluster-id %.*s --point %u` restores one under another name.",
            restore_list_names(r, &taken), STR(r->point.cluster_id), point_number(&r->point.id));
    if (left.n > 0)
        restore_note(r,
                     "These topics are still closed: %s. Unless another command is at work on them, run "
                     "`weir restore` again for them, or delete them first to give them up.",
                     restore_list_names(r, &left));
    if (closed.n > 0)
        return true;
    return restore_apply_quotas(r) && raise_stage(r, RESTORE_FINISHED);
}

static void note_next_steps(struct restore *r)
{
    if (r->o.topic && r->cluster_stage == RESTORE_OPENING)
        restore_note(r, "The restore of the whole cluster isn't finished. `weir restore` without --topic "
                        "continues or ends it.");
    if (copies_tiers(r))
        restore_note(r,
                     "The copies of tiered records weren't read. Keep the old folder until `weir backup "
                     "verify --cluster-id %s` has passed for a point after this restore.",
                     r->cluster_id);
}

enum err restore_run(struct restore *r)
{
    /* The groups' offsets come before the records, so that a consumer that starts meanwhile finds its
     * offsets, and waits. The offsets also come before the ACLs, so that with the ACLs in place, the user who
     * restores needs rights only on the cluster. Quotas come last, because they may slow that user down. */
    static const struct {
        enum restore_stage stage;
        bool (*run)(struct restore *r);
    } steps[] = {{RESTORE_CREATING, restore_apply_settings}, {RESTORE_CREATING, restore_create_topics},
                 {RESTORE_CREATING, restore_commit_offsets}, {RESTORE_SECURING, restore_apply_access},
                 {RESTORE_OPENING, restore_fill_topics},     {RESTORE_OPENING, end_if_all_are_open}};

    if (r->plan.is_finished)
        return E_OK;
    ASSERT(r->image && !r->err && !r->is_running);
    r->is_running = true;
    if (r->o.topic && !complete_plan(r))
        return r->err;
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++) {
        const enum restore_stage stage = steps[i].stage;

        ASSERT(!r->err && r->partitions.n == 0); /* invariant 1 */
        r->stalled_since = 0;
        if (stage < r->planned_stage)
            continue;
        if (!raise_stage(r, stage))
            return r->err;
        if (r->stage > stage) /* another command has finished this stage */
            continue;
        if (!steps[i].run(r) && !is_overtaken(r, stage))
            return r->err;
    }
    r->plan.has_ended = true;
    note_next_steps(r);
    restore_check_failures(r);
    return r->err;
}
