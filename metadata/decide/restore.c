/* Decides RestoreMetadata. The cluster-wide setting restore.progress holds a stage and a point, as in
 * "opening POINT". A stage never falls, so a late request or a second tool can't repeat what is done.
 *
 * What a cluster has stored is always loaded. So a restore passes the checks that a snapshot of the metadata
 * must pass, and not those for new requests: the old cluster may have had other defaults and limits, or have
 * taken over its state from Kafka. */
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "metadata/decide/decide.h"
#include "metadata/image_check.h"
#include "metadata/kinds/tiers.h"
#include "metadata/topic_name.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "proto/restore_codes.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/RestoreMetadata.h"

typedef struct RestoreMetadataRequest request;
typedef struct RestoreMetadataResponse response;

#define TO_BE_REPLACED "to be replaced" /* the restore.point of a topic that was closed */
#define DAMAGED        "damaged "       /* precedes the point once the restore skips lost records */
enum { TEXT_MAX = 1024 };               /* of an owner's name */
/* A restore that weir 0.3.0 has left at "filling" still lacks its ACLs and users. */
static const char *const STAGES[] = {"", "creating", "filling", "opening", "finished"};

struct restoring {
    bool is_creating;
    struct CreateTopicsRequest create;
    struct CreateTopicsResponse created;
    void *create_state;
    struct meta_record *records; /* decoded from the request */
    int described;
};

static void read_progress(const struct image *tip, struct ctl_out *o, response *out)
{
    struct slice rest = image_config(tip, CONFIG_BROKER, SLICE(""), SETTING_RESTORE_PROGRESS), word;

    if (!slice_cut(&rest, ' ', &word) || rest.len == 0)
        return;
    for (int stage = RESTORE_CREATING; stage <= RESTORE_FINISHED; stage++)
        if (slice_is(word, STAGES[stage])) {
            out->stage = (int8_t)stage;
            out->point = arena_copy(o->arena, rest);
        }
}

/* ---- checks ---- */

static bool is_valid_credential(const struct UserScramCredentialRecord *c)
{
    const size_t len = digest_len(c->mechanism == SCRAM_SHA_512 ? DIGEST_SHA512 : DIGEST_SHA256);

    return (c->mechanism == SCRAM_SHA_256 || c->mechanism == SCRAM_SHA_512) && c->iterations > 0 &&
           c->stored_key.len == len && c->server_key.len == len;
}

static bool is_restorable_record(const struct meta_record *r)
{
    if (r->type == RECORD_CONFIG)
        return (r->config.resource_type == CONFIG_GROUP ||
                r->config.resource_type == CONFIG_CLIENT_METRICS) &&
               r->config.value.p;
    if (r->type == RECORD_QUOTA)
        return !r->quota.remove;
    return r->type == RECORD_SCRAM ? is_valid_credential(&r->scram) : r->type == RECORD_ACL;
}

/* Older nodes would ignore an ACL for a range of hosts. */
static int needed_metadata_version(const struct meta_record *r)
{
    if (r->type == RECORD_ACL && r->acl.host.len > 0 && memchr(r->acl.host.p, '/', r->acl.host.len))
        return METADATA_VERSION_CIDR;
    return record_metadata_version(r);
}

static struct api_error decode_records(const struct image *tip, const request *in, struct ctl_out *o)
{
    struct restoring *s = o->state;
    size_t bytes = 0;

    s->records = arena_array(o->arena, *s->records, in->records.n + 1);
    for (int i = 0; i < in->records.n; i++) {
        const struct slice encoded = in->records.v[i].encoded;
        struct meta_record *r = &s->records[i];

        if (encoded.len > CTL_BATCH_BYTES / 4 || record_decode(encoded, o->arena, r) ||
            !is_restorable_record(r))
            return api_error(
                o, E_INVALID_REQUEST,
                "Record %d of the request is malformed, too large, or of a type that is never restored.", i);
        if (r->type == RECORD_ACL)
            r->acl.id = ctl_random_uuid(o);
        if (image_check_record(tip, r, o->work))
            return api_error(o, E_INVALID_REQUEST,
                             "Record %d of the request doesn't fit this cluster's metadata.", i);
        if (needed_metadata_version(r) > image_feature(tip, FEATURE_METADATA))
            return api_error(o, E_INVALID_REQUEST, "The point's users or ACLs need metadata.version %s",
                             metadata_version_name(needed_metadata_version(r)));
        bytes += sizeof(struct image_acl) + 2 * encoded.len;
    }
    return bytes ? reserve_memory(tip, o, (struct growth){.bytes = bytes}) : API_OK;
}

static bool is_valid_request(const request *in)
{
    int64_t partitions = 0;
    bool ok = in->stage >= 0 && in->stage <= RESTORE_FINISHED && in->action >= 0 &&
              in->action <= RESTORE_MARK_DAMAGED && in->point.len <= RESTORE_POINT_MAX &&
              (slice_trim(in->point).len > 0 || (!in->stage && !in->action)) && in->leader_epoch >= 0 &&
              in->leader_epoch <= PARTITION_EPOCH_MAX && in->owner.len <= TEXT_MAX &&
              in->topics.n <= RESTORE_ITEMS_MAX && in->records.n <= RESTORE_ITEMS_MAX;

    for (int i = 0; ok && in->action == RESTORE_CREATE && i < in->topics.n; i++) {
        const struct RestoreMetadataRequest_Topic *t = &in->topics.v[i];

        partitions += t->num_partitions;
        ok = !topic_is_internal(t->name) && t->configs.n <= RESTORE_ITEMS_MAX && t->num_partitions > 0 &&
             partitions <= RESTORE_PARTITIONS_MAX;
    }
    return ok;
}

static struct api_error check_request(const struct image *tip, const request *in, const response *now,
                                      struct ctl_out *o)
{
    if (!is_valid_request(in))
        return api_error(o, E_INVALID_REQUEST,
                         "The request has an invalid stage, action, point or topic, or too many topics, "
                         "partitions or records.");
    if (in->stage && now->stage && !slice_eq(in->point, now->point))
        return api_error(o, E_INVALID_REQUEST, "Another point is restored into this cluster: %.*s",
                         QUOTED(now->point));
    return decode_records(tip, in, o);
}

/* ---- changes ---- */

static void begin_creating(const request *in, struct restoring *s, struct ctl_out *o)
{
    s->is_creating = true;
    PROTO_ARRAY_NEW(o->arena, CreateTopicsRequest_CreatableTopic, s->create.topics, in->topics.n);
    for (int i = 0; i < in->topics.n; i++) {
        const struct RestoreMetadataRequest_Topic *from = &in->topics.v[i];
        struct CreateTopicsRequest_CreatableTopic *t = &s->create.topics.v[i];

        t->name = from->name;
        t->num_partitions = from->num_partitions;
        t->replication_factor = from->replication_factor;
        PROTO_ARRAY_NEW(o->arena, CreateTopicsRequest_CreatableTopicConfig, t->configs, from->configs.n + 1);
        for (int k = 0; k <= from->configs.n; k++) {
            t->configs.v[k].name =
                k < from->configs.n ? from->configs.v[k].name : SLICE(SETTING_RESTORE_POINT);
            t->configs.v[k].value = k < from->configs.n ? from->configs.v[k].value : in->point;
        }
    }
    o->user.name = in->owner.len ? in->owner : SLICE_NULL;
    o->quota = NULL;
}

/* Runs a step of CreateTopics. */
static void continue_creating(const struct image *tip, const request *in, response *out, struct ctl_out *o)
{
    struct restoring *s = o->state;

    o->state = s->create_state;
    decide_create_topics(tip, &s->create, &s->created, o);
    s->create_state = o->state;
    o->state = s;
    s->is_creating = o->more;
    each (record, o->records)
        if (record->record.type == RECORD_PARTITION)
            record->record.partition.leader_epoch = in->leader_epoch;
    for (int i = 0; i < s->created.topics.n && !o->more; i++) { /* in the order of the request */
        const struct CreateTopicsResponse_CreatableTopicResult *t = &s->created.topics.v[i];
        const enum err err = err_of_wire(t->error_code);

        if (err == E_INVALID_REPLICATION_FACTOR) /* brokers are missing, so the tool tries again */
            api_error_set((struct api_error){err, t->error_message}, &out->error_code, &out->error_message);
        else if (err && err != E_TOPIC_ALREADY_EXISTS)
            out->topics.v[i].refusal = t->error_message.p ? t->error_message : SLICE(err_text(err));
    }
}

static void emit_setting(struct ctl_out *o, enum config_resource type, struct slice resource,
                         const char *name, struct slice value)
{
    ctl_emit(o, RECORD_CONFIG, false)->config =
        (struct ConfigRecord){.resource_type = (int8_t)type,
                              .resource_name = arena_copy(o->work, resource),
                              .name = SLICE(name),
                              .value = value};
}

static bool has_counterpart(const struct image *tip, const struct meta_record *r)
{
    if (r->type == RECORD_CONFIG)
        return image_config_slice(tip, (enum config_resource)r->config.resource_type, r->config.resource_name,
                                  r->config.name)
            .p;
    if (r->type == RECORD_QUOTA)
        return image_quota(tip, r->quota.of, r->quota.name);
    if (r->type == RECORD_SCRAM)
        return image_scram(tip, r->scram.name, SCRAM_SHA_256) ||
               image_scram(tip, r->scram.name, SCRAM_SHA_512);
    return acl_has_duplicate(tip, &r->acl);
}

/* A user's two credentials go into one batch, so that a user who exists has both. */
static void add_records(const struct image *tip, const struct meta_record *v, int n, struct ctl_out *o)
{
    for (int i = 0; i < n; i++) {
        const bool is_glued = i > 0 && v[i].type == RECORD_SCRAM && v[i - 1].type == RECORD_SCRAM &&
                              slice_eq(v[i].scram.name, v[i - 1].scram.name) &&
                              v[i].scram.mechanism > v[i - 1].scram.mechanism;

        if (!has_counterpart(tip, &v[i]))
            *ctl_emit(o, v[i].type, is_glued) = v[i];
    }
}

static struct slice point_of_topic(const struct image *tip, const struct image_topic *t, bool *is_damaged)
{
    const struct slice value = image_config(tip, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT);

    *is_damaged = slice_starts_with(value, DAMAGED);
    return *is_damaged ? slice_of(value.p + strlen(DAMAGED), value.len - strlen(DAMAGED)) : value;
}

/* Only the registry's topic can be closed, because only that is ever replaced. */
static void change_topic(const struct image *tip, const request *in, const struct image_topic *t,
                         struct ctl_out *o)
{
    bool is_damaged;
    const struct slice point = point_of_topic(tip, t, &is_damaged);
    const char *marked = arena_printf(o->work, DAMAGED "%s", arena_str(o->work, in->point));

    if (in->action == RESTORE_OPEN && (slice_eq(point, in->point) || slice_is(point, TO_BE_REPLACED)))
        emit_setting(o, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT, SLICE_NULL);
    else if (in->action == RESTORE_CLOSE && point.len == 0 && slice_is(t->name, REGISTRY_TOPIC))
        emit_setting(o, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT, SLICE(TO_BE_REPLACED));
    else if (in->action == RESTORE_MARK_DAMAGED && !is_damaged && slice_eq(point, in->point))
        emit_setting(o, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT, SLICE(marked));
}

static void begin_changes(const struct image *tip, const request *in, const response *now, struct ctl_out *o)
{
    if (in->stage > now->stage) {
        const char *progress = arena_printf(o->work, "%s %.*s", STAGES[in->stage], QUOTED(in->point));

        emit_setting(o, CONFIG_BROKER, SLICE(""), SETTING_RESTORE_PROGRESS, SLICE(progress));
    }
    add_records(tip, ((struct restoring *)o->state)->records, in->records.n, o);
    each (topic, in->topics) {
        const struct image_topic *t = image_topic_by_id(tip, topic->topic_id);

        if (t)
            change_topic(tip, in, t, o);
    }
    if (in->action == RESTORE_CREATE)
        begin_creating(in, o->state, o);
}

/* ---- the response ---- */

static void describe_topic(const struct image *tip, const struct image_topic *t,
                           struct RestoreMetadataResponse_Topic *out, struct ctl_out *o)
{
    const struct slice point = point_of_topic(tip, t, &out->is_damaged);
    struct image_partitions it = image_partitions_from(t, 0);

    out->topic_id = t->id;
    out->point = point.len ? arena_copy(o->arena, point) : SLICE("");
    out->leader_epoch = t->partitions.count > 0 ? image_partition(t, 0)->leader_epoch : 0;
    out->is_tiered = topic_is_tiered(tip, t->name);
    out->leaders.v = arena_array(o->arena, int32_t, t->partitions.count + 1);
    for (const struct image_partition *p; (p = image_partitions_next(&it));)
        out->leaders.v[out->leaders.n++] = p->leader;
    o->cost += 1 + out->leaders.n / 100;
}

void decide_restore(const struct image *tip, const void *request_in, void *response_out, struct ctl_out *o)
{
    const request *in = request_in;
    response *out = response_out;
    struct restoring *s = o->state;

    read_progress(tip, o, out);
    if (!s) {
        s = o->state = arena_alloc(o->arena, sizeof(*s));
        o->is_restore = true;
        api_error_set(check_request(tip, in, out, o), &out->error_code, &out->error_message);
        if (out->error_code)
            return;
        out->principal = o->user.name.len ? arena_copy(o->arena, o->user.name) : SLICE("ANONYMOUS");
        PROTO_ARRAY_NEW(o->arena, RestoreMetadataResponse_Topic, out->topics, in->topics.n);
        if (!in->stage || in->stage >= out->stage)
            begin_changes(tip, in, out, o);
    }
    if (s->is_creating)
        continue_creating(tip, in, out, o);
    o->more |= o->records.n > 0; /* the next step's tip has them */
    if (o->more)
        return;
    for (; s->described < in->topics.n && !ctl_pause(o); s->described++) {
        const struct image_topic *t = image_topic_by_name(tip, in->topics.v[s->described].name);

        if (t)
            describe_topic(tip, t, &out->topics.v[s->described], o);
    }
}
