/* Decides RestoreMetadata. The cluster-wide setting restore.progress holds a stage and a point, as in "filling POINT". A stage never
 * falls, so a late request or a second tool can't repeat what is done. */
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include "metadata/decide/decide.h"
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
enum { TEXT_MAX = 1024 };               /* of a user's name, or a salt */
static const char *const STAGES[] = {"", "creating", "filling", "finished"};

struct restoring {
    bool is_creating;
    struct CreateTopicsRequest create;
    struct CreateTopicsResponse created;
    void *create_state;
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

static bool is_valid_credential(const struct RestoreMetadataRequest_Credential *c)
{
    const size_t len = digest_len(c->mechanism == SCRAM_SHA_512 ? DIGEST_SHA512 : DIGEST_SHA256);

    return (c->mechanism == SCRAM_SHA_256 || c->mechanism == SCRAM_SHA_512) && c->name.len > 0 &&
           c->name.len <= TEXT_MAX && c->iterations > 0 && c->salt.len <= TEXT_MAX &&
           c->stored_key.len == len && c->server_key.len == len;
}

static bool is_valid_request(const request *in)
{
    int64_t partitions = 0;
    bool ok = in->stage >= 0 && in->stage <= RESTORE_FINISHED && in->action >= 0 &&
              in->action <= RESTORE_MARK_DAMAGED && in->point.len <= RESTORE_POINT_MAX &&
              (slice_trim(in->point).len > 0 || (!in->stage && !in->action)) && in->leader_epoch >= 0 &&
              in->leader_epoch <= PARTITION_EPOCH_MAX && in->owner.len <= TEXT_MAX &&
              in->topics.n <= RESTORE_ITEMS_MAX && in->credentials.n <= RESTORE_ITEMS_MAX &&
              in->dead_letter_queues.n <= RESTORE_ITEMS_MAX;

    for (int i = 0; ok && in->action == RESTORE_CREATE && i < in->topics.n; i++) {
        const struct RestoreMetadataRequest_Topic *t = &in->topics.v[i];

        partitions += t->num_partitions;
        ok = !topic_is_internal(t->name) && t->configs.n <= RESTORE_ITEMS_MAX && t->num_partitions > 0 &&
             partitions <= RESTORE_PARTITIONS_MAX;
    }
    for (int i = 0; ok && i < in->credentials.n; i++)
        ok = is_valid_credential(&in->credentials.v[i]);
    for (int i = 0; ok && i < in->dead_letter_queues.n; i++) {
        const struct RestoreMetadataRequest_DeadLetterQueue *q = &in->dead_letter_queues.v[i];

        ok = q->group_id.len > 0 && q->group_id.len <= INT16_MAX && q->owner.len <= TEXT_MAX &&
             topic_name_ok(q->topic);
    }
    return ok;
}

static struct api_error check_request(const struct image *tip, const request *in, const response *now,
                                      struct ctl_out *o)
{
    size_t bytes = 0;

    if (!is_valid_request(in))
        return api_error_plain(E_INVALID_REQUEST);
    if (in->stage && now->stage && !slice_eq(in->point, now->point))
        return api_error(o, E_INVALID_REQUEST, "Another point is restored into this cluster: %.*s",
                         SLICE_ARG(now->point));
    if (in->credentials.n > 0 && image_feature(tip, FEATURE_METADATA) < METADATA_VERSION_SCRAM)
        return api_error(o, E_UNSUPPORTED_VERSION, "The current metadata.version does not support SCRAM");
    for (int i = 0; i < in->credentials.n; i++)
        bytes += sizeof(struct image_scram) + in->credentials.v[i].name.len + in->credentials.v[i].salt.len +
                 2 * DIGEST_MAX;
    for (int i = 0; i < in->dead_letter_queues.n; i++)
        bytes += sizeof(struct image_config) + in->dead_letter_queues.v[i].group_id.len + TOPIC_NAME_MAX;
    return bytes ? reserve_memory(tip, o, (struct growth){.bytes = bytes}) : API_OK;
}

/* ---- changes ---- */

static void begin_creating(const request *in, struct restoring *s, struct ctl_out *o)
{
    s->is_creating = o->is_restore = true;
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
    for (int i = 0; i < o->records.n; i++)
        if (o->records.v[i].record.type == RECORD_PARTITION)
            o->records.v[i].record.partition.leader_epoch = in->leader_epoch;
    for (int i = 0; i < s->created.topics.n && !out->error_code; i++) {
        const struct CreateTopicsResponse_CreatableTopicResult *t = &s->created.topics.v[i];
        const enum err err = err_of_wire(t->error_code);

        if (t->error_code && err != E_TOPIC_ALREADY_EXISTS)
            api_error_set(api_error(o, err, "%.*s: %.*s", SLICE_ARG(t->name),
                                    SLICE_ARG(t->error_message.p ? t->error_message : SLICE(""))),
                          &out->error_code, &out->error_message);
    }
}

static struct ConfigRecord *emit_setting(struct ctl_out *o, enum config_resource type, struct slice resource,
                                         const char *name, struct slice value)
{
    struct ConfigRecord *c = &ctl_emit(o, RECORD_CONFIG, false)->config;

    *c = (struct ConfigRecord){.resource_type = (int8_t)type,
                               .resource_name = arena_copy(o->work, resource),
                               .name = SLICE(name),
                               .value = value};
    return c;
}

/* A user's credentials go into one batch, so that a user who exists has them all. */
static void add_users(const struct image *tip, const request *in, struct ctl_out *o)
{
    for (int i = 0; i < in->credentials.n; i++) {
        const struct RestoreMetadataRequest_Credential *c = &in->credentials.v[i];

        if (!image_scram(tip, c->name, SCRAM_SHA_256) && !image_scram(tip, c->name, SCRAM_SHA_512))
            ctl_emit(o, RECORD_SCRAM, i > 0 && slice_eq(c->name, c[-1].name))->scram =
                (struct UserScramCredentialRecord){.name = c->name,
                                                   .mechanism = c->mechanism,
                                                   .iterations = c->iterations,
                                                   .salt = c->salt,
                                                   .stored_key = c->stored_key,
                                                   .server_key = c->server_key};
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
        const char *progress = arena_printf(o->work, "%s %.*s", STAGES[in->stage], SLICE_ARG(in->point));

        emit_setting(o, CONFIG_BROKER, SLICE(""), SETTING_RESTORE_PROGRESS, SLICE(progress));
    }
    add_users(tip, in, o);
    for (int i = 0; i < in->dead_letter_queues.n;
         i++) { /* dead letters are written with the owner's rights */
        const struct RestoreMetadataRequest_DeadLetterQueue *q = &in->dead_letter_queues.v[i];

        if (!image_config(tip, CONFIG_GROUP, q->group_id, SETTING_DEAD_LETTERS).p)
            emit_setting(o, CONFIG_GROUP, q->group_id, SETTING_DEAD_LETTERS, q->topic)->owner =
                q->owner.len ? q->owner : SLICE_NULL;
    }
    for (int i = 0; i < in->topics.n; i++) {
        const struct image_topic *t = image_topic_by_id(tip, in->topics.v[i].topic_id);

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
    out->is_tiered = topic_is_tiered(tip, t->name);
    out->leaders.v = arena_alloc(o->arena, (t->partitions.count + 1) * sizeof(int32_t));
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
        api_error_set(check_request(tip, in, out, o), &out->error_code, &out->error_message);
        if (out->error_code)
            return;
        s = o->state = arena_alloc(o->arena, sizeof(*s));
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
