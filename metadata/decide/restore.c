/* Decides RestoreMetadata, with which `weir restore` changes the metadata. The cluster-wide setting
 * restore.progress holds the restore's stage and its restore point, as in "opening POINT". The stage never
 * goes back, so a late request or a second tool can't repeat what is done.
 *
 * What a cluster has stored is always loaded. So a restore gets only the checks that a snapshot of the
 * metadata gets, and not those for new requests: the old cluster may have had other defaults and limits, or
 * may have taken over its state from Kafka. */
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

/* The restore.point of a topic that was closed to clients, so that it can be replaced. */
#define TO_BE_REPLACED "to be replaced"
/* Precedes the point in a topic's restore.point once the restore skips lost records. */
#define DAMAGED        "damaged "
enum { OWNER_BYTES_MAX = 1024 };
/* A restore that weir 0.3.0 has left at "filling" still lacks its ACLs and users. */
static const char *const STAGES[] = {"", "creating", "filling", "opening", "finished"};

/* The progress of the decision between its steps. Topics are created by a CreateTopics decision, which runs
 * inside this decision. */
struct restoring {
    bool is_creating; /* the CreateTopics decision needs another step */
    struct CreateTopicsRequest create;
    struct CreateTopicsResponse created;
    void *create_state;          /* o->state of the CreateTopics decision */
    struct meta_record *records; /* decoded from the request */
    int described;               /* how many of the request's topics the response describes so far */
};

/* Puts the stage and the point from the setting restore.progress into the response. Does nothing if that
 * setting is absent or malformed. */
static void read_progress(const struct image *tip, struct ctl_out *o, response *out)
{
    struct slice rest = image_config(tip, CONFIG_BROKER, SLICE(""), SETTING_RESTORE_PROGRESS);
    struct slice word;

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
    if (c->mechanism != SCRAM_SHA_256 && c->mechanism != SCRAM_SHA_512)
        return false;
    const size_t len = digest_len(c->mechanism == SCRAM_SHA_512 ? DIGEST_SHA512 : DIGEST_SHA256);

    return c->iterations > 0 && c->stored_key.len == len && c->server_key.len == len;
}

/* Returns true if a restore may write the record. A restore only adds ACLs, users, quotas, and settings of
 * groups and of client metrics. It removes nothing. */
static bool is_restorable_record(const struct meta_record *r)
{
    switch (r->type) {
    case RECORD_CONFIG:
        if (!r->config.value.p)
            return false;
        return r->config.resource_type == CONFIG_GROUP || r->config.resource_type == CONFIG_CLIENT_METRICS;
    case RECORD_QUOTA:
        return !r->quota.remove;
    case RECORD_SCRAM:
        return is_valid_credential(&r->scram);
    case RECORD_ACL:
        return true;
    default:
        return false;
    }
}

/* Like record_metadata_version(), but also knows that older nodes would ignore an ACL for a range of
 * hosts. */
static int needed_metadata_version(const struct meta_record *r)
{
    if (r->type == RECORD_ACL && r->acl.host.len > 0 && memchr(r->acl.host.p, '/', r->acl.host.len))
        return METADATA_VERSION_CIDR;
    return record_metadata_version(r);
}

/* Decodes the request's metadata records into the decision's state, and reserves memory for them. Those
 * records come from a client, so each is checked here, before the controller asserts that it is valid. */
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
        if (r->type == RECORD_ACL) /* the old id may be in use in this cluster */
            r->acl.id = ctl_random_uuid(o);
        if (image_check_record(tip, r, o->work))
            return api_error(o, E_INVALID_REQUEST,
                             "Record %d of the request doesn't fit this cluster's metadata.", i);
        if (needed_metadata_version(r) > image_feature(tip, FEATURE_METADATA))
            return api_error(o, E_INVALID_REQUEST, "The point's users or ACLs need metadata.version %s",
                             metadata_version_name(needed_metadata_version(r)));
        bytes += sizeof(struct image_acl) + 2 * encoded.len; /* each record is estimated like an ACL */
    }
    if (bytes == 0)
        return API_OK;
    return reserve_memory(tip, o, (struct growth){.bytes = bytes});
}

/* Returns true if a restore may create the request's topics: none is internal, and they keep the limits of
 * one request. */
static bool are_new_topics_valid(const request *in)
{
    int64_t partitions = 0;

    each (t, in->topics) {
        if (topic_is_internal(t->name) || t->configs.n > RESTORE_ITEMS_MAX || t->num_partitions <= 0)
            return false;
        partitions += t->num_partitions;
    }
    return partitions <= RESTORE_PARTITIONS_MAX;
}

/* Returns true if the request's numbers and sizes are within their limits, and if it names a restore point
 * where it needs one. */
static bool is_valid_request(const request *in)
{
    const bool only_describes = in->stage == RESTORE_NOT_BEGUN && in->action == RESTORE_DESCRIBE;

    if (in->stage < 0 || in->stage > RESTORE_FINISHED)
        return false;
    if (in->action < 0 || in->action > RESTORE_MARK_DAMAGED)
        return false;
    if (!only_describes && slice_trim(in->point).len == 0)
        return false;
    if (in->leader_epoch < 0 || in->leader_epoch > PARTITION_EPOCH_MAX)
        return false;
    if (in->point.len > RESTORE_POINT_MAX || in->owner.len > OWNER_BYTES_MAX)
        return false;
    if (in->topics.n > RESTORE_ITEMS_MAX || in->records.n > RESTORE_ITEMS_MAX)
        return false;
    return in->action != RESTORE_CREATE || are_new_topics_valid(in);
}

/* Checks the request, and decodes its records. `now` has the stage and the point of the restore that the
 * cluster has already begun, if any. */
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

/* Builds the CreateTopics request for the topics to restore. Each topic also gets the setting restore.point,
 * which keeps it closed to clients. The topics' memory counts in their owner's account, and no quota slows
 * the restore down. */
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
        for (int k = 0; k < from->configs.n; k++) {
            t->configs.v[k].name = from->configs.v[k].name;
            t->configs.v[k].value = from->configs.v[k].value;
        }
        t->configs.v[from->configs.n].name = SLICE(SETTING_RESTORE_POINT);
        t->configs.v[from->configs.n].value = in->point;
    }
    o->user.name = in->owner.len ? in->owner : SLICE_NULL;
    o->quota = NULL;
}

/* Copies the errors of the finished CreateTopics decision into the response. Its results are in the order of
 * the request. A topic that exists already is no error, because a request may be repeated. */
static void report_creations(const struct CreateTopicsResponse *created, response *out)
{
    for (int i = 0; i < created->topics.n; i++) {
        const struct CreateTopicsResponse_CreatableTopicResult *t = &created->topics.v[i];
        const enum err err = err_of_wire(t->error_code);

        if (err == E_INVALID_REPLICATION_FACTOR) /* brokers are missing, so the tool tries again */
            api_error_set((struct api_error){err, t->error_message}, &out->error_code, &out->error_message);
        else if (err && err != E_TOPIC_ALREADY_EXISTS)
            out->topics.v[i].refusal = t->error_message.p ? t->error_message : SLICE(err_text(err));
    }
}

/* Runs one step of the CreateTopics decision, which has o->state for that time. The new partitions begin in
 * the leader epoch that the request names, and not in epoch 0. */
static void continue_creating(const struct image *tip, const request *in, response *out, struct ctl_out *o)
{
    struct restoring *s = o->state;

    o->state = s->create_state;
    decide_create_topics(tip, &s->create, &s->created, o);
    s->create_state = o->state;
    o->state = s;
    s->is_creating = o->more;
    each (emitted, o->records)
        if (emitted->record.type == RECORD_PARTITION)
            emitted->record.partition.leader_epoch = in->leader_epoch;
    if (!s->is_creating)
        report_creations(&s->created, out);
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

/* Returns true if the cluster already has the setting, quota, user or ACL that the record would add. A
 * restore leaves those as they are. */
static bool has_counterpart(const struct image *tip, const struct meta_record *r)
{
    if (r->type == RECORD_CONFIG) {
        const enum config_resource type = (enum config_resource)r->config.resource_type;

        return image_config_slice(tip, type, r->config.resource_name, r->config.name).p != NULL;
    }
    if (r->type == RECORD_QUOTA)
        return image_quota(tip, r->quota.of, r->quota.name) != NULL;
    if (r->type == RECORD_SCRAM)
        return image_scram(tip, r->scram.name, SCRAM_SHA_256) ||
               image_scram(tip, r->scram.name, SCRAM_SHA_512);
    return acl_has_duplicate(tip, &r->acl);
}

/* Returns true if `r` is the second SCRAM credential of the user whose first credential is `previous`. */
static bool is_second_credential(const struct meta_record *previous, const struct meta_record *r)
{
    if (previous->type != RECORD_SCRAM || r->type != RECORD_SCRAM)
        return false;
    return slice_eq(r->scram.name, previous->scram.name) && r->scram.mechanism > previous->scram.mechanism;
}

/* Writes those of the request's records that the cluster lacks. A user's two credentials go into one batch,
 * because a repeated request skips a user who has either credential. */
static void add_records(const struct image *tip, const struct meta_record *v, int n, struct ctl_out *o)
{
    for (int i = 0; i < n; i++) {
        const bool is_glued = i > 0 && is_second_credential(&v[i - 1], &v[i]);

        if (!has_counterpart(tip, &v[i]))
            *ctl_emit(o, v[i].type, is_glued) = v[i];
    }
}

/* Returns the topic's restore.point without the prefix DAMAGED, and sets *is_damaged if it has that prefix.
 * The result is empty for a topic that is open to clients. */
static struct slice point_of_topic(const struct image *tip, const struct image_topic *t, bool *is_damaged)
{
    const struct slice value = image_config(tip, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT);

    *is_damaged = slice_starts_with(value, DAMAGED);
    return *is_damaged ? slice_of(value.p + strlen(DAMAGED), value.len - strlen(DAMAGED)) : value;
}

/* Applies the request's action to an existing topic, by changing the topic's restore.point. A topic that is
 * being restored from another point stays as it is. */
static void change_topic(const struct image *tip, const request *in, const struct image_topic *t,
                         struct ctl_out *o)
{
    bool is_damaged;
    const struct slice point = point_of_topic(tip, t, &is_damaged);
    const bool is_of_this_point = slice_eq(point, in->point);
    const char *damaged_point = arena_printf(o->work, DAMAGED "%s", arena_str(o->work, in->point));

    switch (in->action) {
    case RESTORE_OPEN:
        if (is_of_this_point || slice_is(point, TO_BE_REPLACED))
            emit_setting(o, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT, SLICE_NULL);
        break;
    case RESTORE_CLOSE: /* only the registry's topic is ever replaced, so no other topic can be closed */
        if (point.len == 0 && slice_is(t->name, REGISTRY_TOPIC))
            emit_setting(o, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT, SLICE(TO_BE_REPLACED));
        break;
    case RESTORE_MARK_DAMAGED:
        if (is_of_this_point && !is_damaged)
            emit_setting(o, CONFIG_TOPIC, t->name, SETTING_RESTORE_POINT, SLICE(damaged_point));
        break;
    default:
        break;
    }
}

/* Writes the records of the decision's first step: the cluster's new stage, the request's own records, and
 * the changes of existing topics. Also prepares the creation of new topics. */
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

/* Tells the restore where a topic stands: its restore point, and the leader of each partition. */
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
    o->cost += 1 + out->leaders.n / 100; /* listing a hundred leaders costs as much as one record */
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
        /* A request for an earlier stage comes late, and changes nothing. The restore of a single topic has
         * no stage. */
        if (!in->stage || in->stage >= out->stage)
            begin_changes(tip, in, out, o);
    }
    if (s->is_creating)
        continue_creating(tip, in, out, o);
    /* The response describes the cluster after the change, and only the next step's tip has this step's
     * records. */
    o->more |= o->records.n > 0;
    if (o->more)
        return;
    for (; s->described < in->topics.n && !ctl_pause(o); s->described++) {
        const struct image_topic *t = image_topic_by_name(tip, in->topics.v[s->described].name);

        if (t)
            describe_topic(tip, t, &out->topics.v[s->described], o);
    }
}
