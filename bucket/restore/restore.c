/* Reads the point and the cluster, and runs the steps of a restore in their order. */
#include "bucket/format/snapshot.h"
#include "bucket/restore/internal.h"
#include "metadata/acl_settings.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/RestoreRecords.h"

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
    arena_init(&r->arena, heap, SIZE_MAX);
    arena_init(&r->scratch, heap, SIZE_MAX);
    free_list_init(&r->free_list, heap);
    io_random(options->io, &r->seed, sizeof(r->seed));
    r->codecs = codec_cache_new(heap);
    return r;
}

void restore_drop(struct restore *r)
{
    for (int i = 0; i < r->partitions.n; i++)
        bytes_drop(&r->partitions.v[i]->queue);
    if (r->folder)
        bucket_close(r->folder);
    if (r->image)
        image_unref(r->image, &r->free_list);
    free_list_drain(&r->free_list);
    codec_cache_drop(r->codecs);
    arena_drop(&r->scratch);
    arena_drop(&r->arena);
    heap_free(r->heap, r);
}

const char *restore_why(const struct restore *r)
{
    return r->why;
}

/* Call it before each step. It asserts the invariants 1 to 3 of internal.h. */
static void enter_phase(struct restore *r, enum restore_phase phase)
{
    ASSERT(!r->err && phase >= r->phase);
    ASSERT(phase != PHASE_OPENING || r->phase == PHASE_FILLING);
    for (int i = 0; i < r->partitions.n; i++) {
        ASSERT(r->partitions.v[i]->queue.len == 0);
        ASSERT(phase != PHASE_OPENING || r->partitions.v[i]->is_complete);
    }
    r->phase = phase;
}

/* ---- the cluster ---- */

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

static struct slice find_setting(const struct DescribeConfigsResponse *out, enum config_id id)
{
    for (int i = 0; out->results.n > 0 && i < out->results.v[0].configs.n; i++)
        if (slice_is(out->results.v[0].configs.v[i].name, config_row(id)->name) &&
            out->results.v[0].configs.v[i].value.p)
            return out->results.v[0].configs.v[i].value;
    return SLICE("");
}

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

/* Fenced brokers count, so that a restart at this moment doesn't lower a replication factor for good. */
static bool read_brokers(struct restore *r)
{
    struct DescribeClusterRequest *in = proto_new(&DescribeClusterRequest_type, &r->scratch, 1);
    struct refusal why = restore_refusal_of(E_BROKER_NOT_AVAILABLE);
    const struct DescribeClusterResponse *out;

    in->include_fenced_brokers = true;
    do {
        if (!(out = restore_ask(r, API_DescribeCluster, in, E_OK)))
            return false;
        for (int i = 0; i < out->brokers.n && why.is_temporary; i++)
            if (!out->brokers.v[i].is_fenced)
                why = read_broker_settings(r, out->brokers.v[i].broker_id);
    } while (why.err && restore_await_retry(r, "The brokers' settings can't be read", why));
    r->stalled_since = 0;
    r->cluster_id = arena_str(&r->arena, out->cluster_id);
    r->n_brokers = out->brokers.n;
    for (int i = 0; i < out->brokers.n; i++)
        if (!out->brokers.v[i].is_fenced)
            *vector_add(&r->arena, &r->running_brokers) = out->brokers.v[i].broker_id;
    return !r->err;
}

/* A broker that can't restore would let clients into the topics. One that doesn't respond is no reason to wait. */
static bool check_broker_versions(struct restore *r)
{
    const struct RestoreRecordsRequest in = {0};
    struct client_call call;

    for (int i = 0; i < r->running_brokers.n; i++) {
        restore_init_call(r, &call, client_node(r->running_brokers.v[i]), API_RestoreRecords, &in);
        r->o.host.send(r->o.host.arg, &call, 1);
        if (call.err == E_UNSUPPORTED_VERSION)
            return restore_fail(r, call.err,
                                "Broker %d runs Kafka or an older weir; upgrade all nodes first.",
                                r->running_brokers.v[i]);
    }
    return true;
}

static bool read_cluster(struct restore *r)
{
    const struct RestoreRecordsResponse *out;

    if (r->cluster_id)
        return true;
    if (!read_progress(r) || !read_brokers(r) || !check_broker_versions(r) ||
        !(out = restore_ask(r, API_RestoreRecords, &(struct RestoreRecordsRequest){0}, E_OK)))
        return false;
    r->topic_defaults = arena_copy(&r->arena, out->topic_defaults);
    return true;
}

/* A label is "CLUSTER/POINT". A topic that gets another name has ":TOPIC" after that, so that no other topic can continue it. */
static struct slice make_label(struct restore *r)
{
    const bool renames = r->o.topic && strcmp(r->o.topic, r->o.new_name) != 0;
    char name[BUCKET_NAME_MAX];
    const char *label =
        arena_printf(&r->arena, "%.*s/%s%s%s", TEXT(r->point.cluster_id), object_name(&r->point.id, name),
                     renames ? ":" : "", renames ? r->o.topic : "");

    return SLICE(label);
}

enum err restore_find_begun(struct restore *r, struct restore_begun *out)
{
    struct slice rest, cluster, name;

    if (!read_cluster(r))
        return r->err;
    *out = (struct restore_begun){
        .target_id = r->cluster_id, .bucket_url = r->bucket_url, .is_finished = r->stage == RESTORE_FINISHED};
    rest = r->begun_label;
    if (slice_cut(&rest, '/', &cluster) && slice_cut(&rest, ':', &name) &&
        object_name_parse(arena_str(&r->scratch, name), &out->point))
        out->source_id = arena_str(&r->arena, cluster);
    return E_OK;
}

/* ---- the plan ---- */

static bool read_point(struct restore *r, const struct object_id *id)
{
    enum err err = point_read(&r->source, id, &r->arena, &r->point);

    if (!err)
        err = bucket_snapshot_read(&r->source, &r->point.snapshot, &r->free_list, &r->image);
    if (!err)
        err = r->o.skips_damaged ? restore_read_surviving_runs(r)
                                 : point_read_runs(&r->source, &r->point, NULL, 0, &r->arena, &r->runs);
    if (!err)
        r->label = make_label(r);
    return restore_check_bucket(r, &r->source, err);
}

static bool check_same_point(struct restore *r)
{
    if (r->begun_label.len == 0 || slice_eq(r->begun_label, r->label))
        return true;
    return restore_fail(
        r, E_INVALID_REQUEST, "This restore has begun with another point: %.*s. To begin anew, delete %s.",
        TEXT(r->begun_label),
        r->o.topic ? "the topic" : "its topics and the cluster-wide setting " SETTING_RESTORE_PROGRESS);
}

enum err restore_make_plan(struct restore *r, struct bucket *source, const struct object_id *point,
                           const struct restore_plan **out)
{
    *out = &r->plan;
    r->source.bucket = source;
    if (!read_cluster(r) || !read_point(r, point) || !check_same_point(r))
        return r->err;
    r->plan.has_begun = r->begun_label.len > 0;
    r->plan.is_finished = r->stage == RESTORE_FINISHED;
    if (!r->plan.is_finished && restore_plan_features(r) && restore_plan_topics(r) &&
        (r->o.topic || restore_plan_settings(r)) && r->stage <= RESTORE_CREATING)
        restore_plan_groups(r);
    if (!r->err)
        enter_phase(r, PHASE_PLANNED);
    return r->err;
}

/* ---- the run ---- */

static bool raise_stage(struct restore *r, enum restore_stage stage)
{
    return restore_ask_controller(r, (struct RestoreMetadataRequest){.stage = (int8_t)stage});
}

enum err restore_run(struct restore *r)
{
    /* Offsets come before records: a consumer that starts meanwhile then finds them, and waits.
     * ACLs and quotas come last, because they may also limit the user who restores. */
    static const struct {
        enum restore_phase phase;
        bool (*run)(struct restore *r);
    } steps[] = {{PHASE_CREATING, restore_apply_settings}, {PHASE_CREATING, restore_create_topics},
                 {PHASE_CREATING, restore_commit_offsets}, {PHASE_FILLING, restore_mark_damaged_topics},
                 {PHASE_FILLING, restore_fill_partitions}, {PHASE_FILLING, restore_apply_access},
                 {PHASE_OPENING, restore_open_topics}};

    ASSERT(r->phase == PHASE_PLANNED);
    if (!restore_check_begun_logs(r))
        return r->err;
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++) {
        const enum restore_stage stage =
            steps[i].phase == PHASE_CREATING ? RESTORE_CREATING : RESTORE_FILLING;

        enter_phase(r, steps[i].phase);
        r->stalled_since = 0;
        if (!raise_stage(r, stage))
            return r->err;
        if (r->stage == RESTORE_FINISHED) /* by another tool */
            break;
        if (r->stage <= stage && !steps[i].run(r))
            return r->err;
    }
    raise_stage(r, RESTORE_FINISHED);
    if (r->plan.tiered_bytes > 0 && !slice_is(r->point.cluster_id, r->cluster_id))
        restore_note(r,
                     "The copies of tiered records weren't read. Keep the old folder until `weir backup "
                     "verify --cluster-id %s` has passed for a point after this restore.",
                     r->cluster_id);
    return r->err;
}
