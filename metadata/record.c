#include "metadata/record.h"
#include "base/check.h"
#include "metadata/features.h"
#include "proto/records/BrokerRegistrationChangeRecord.h"
#include "proto/records/ClientQuotaRecord.h"
#include "proto/records/FenceBrokerRecord.h"
#include "proto/records/PartitionChangeRecord.h"
#include "proto/records/PartitionRecord.h"
#include "proto/records/RegisterBrokerRecord.h"
#include "proto/records/RegisterControllerRecord.h"
#include "proto/records/UnfenceBrokerRecord.h"
#include "proto/varint.h"

/* Each row CONVERTED of record.def has two functions here. write_…() fills Kafka's message from our struct,
 * and returns the oldest version of the message that holds the content. The message then points into the
 * struct. read_…() does the reverse, and returns false if the arena has reached its limit. */

/* These macros convert between our lists and the arrays of a message, in which n == -1 is null. IDS() and
 * UUIDS() turn null into an empty list. IDS_MAYBE() and UUIDS_MAYBE() keep null, which in a change record
 * means "unchanged". */
#define LIST_WRITE(to, from)         ((to).v = (void *)(from).v, (to).n = (from).n)
#define IDS(list)                    ((struct ids){.v = (list).v, .n = max((list).n, 0)})
#define IDS_MAYBE(list)              ((struct ids){.v = (list).v, .n = (list).n})
#define UUIDS(list)                  ((struct uuids){.v = (list).v, .n = max((list).n, 0)})
#define UUIDS_MAYBE(list)            ((struct uuids){.v = (list).v, .n = (list).n})
/* Kafka writes null where a list that may be null is empty. */
#define LIST_WRITE_OR_NULL(to, from) ((to).v = (void *)(from).v, (to).n = (from).n ? (from).n : -1)

/* ---- brokers and controllers ---- */

/* The registrations of brokers and of controllers have the same lists, but in structs of different names. So
 * macros convert those lists. The two for reading declare the variables `endpoints` and `features`, which are
 * NULL if the arena has reached its limit. */
#define ENDPOINTS_WRITE(a, r, m, type)                                                                       \
    PROTO_ARRAY_NEW(a, type, (m)->end_points, (r)->n_endpoints);                                             \
    for (int32_t i = 0; i < (r)->n_endpoints; i++)                                                           \
        (m)->end_points.v[i] = (struct type)                                                                 \
        {                                                                                                    \
            .name = (r)->endpoints[i].name, .host = (r)->endpoints[i].host, .port = (r)->endpoints[i].port,  \
            .security_protocol = (r)->endpoints[i].security_protocol                                         \
        }
#define FEATURES_WRITE(a, r, m, type)                                                                        \
    PROTO_ARRAY_NEW(a, type, (m)->features, (r)->n_features);                                                \
    for (int32_t i = 0; i < (r)->n_features; i++)                                                            \
        (m)->features.v[i] = (struct type)                                                                   \
        {                                                                                                    \
            .name = (r)->features[i].name, .min_supported_version = (r)->features[i].min,                    \
            .max_supported_version = (r)->features[i].max                                                    \
        }
#define ENDPOINTS_READ(a, m, r)                                                                              \
    struct endpoint *endpoints = arena_array(a, struct endpoint, (m)->end_points.n);                         \
    for (int32_t i = 0; endpoints && i < (m)->end_points.n; i++)                                             \
        endpoints[i] = (struct endpoint){.name = (m)->end_points.v[i].name,                                  \
                                         .host = (m)->end_points.v[i].host,                                  \
                                         .port = (m)->end_points.v[i].port,                                  \
                                         .security_protocol = (m)->end_points.v[i].security_protocol};       \
    (r)->endpoints = endpoints;                                                                              \
    (r)->n_endpoints = (m)->end_points.n
#define FEATURES_READ(a, m, r)                                                                               \
    struct feature_range *features = arena_array(a, struct feature_range, (m)->features.n);                  \
    for (int32_t i = 0; features && i < (m)->features.n; i++)                                                \
        features[i] = (struct feature_range){.name = (m)->features.v[i].name,                                \
                                             .min = (m)->features.v[i].min_supported_version,                \
                                             .max = (m)->features.v[i].max_supported_version};               \
    (r)->features = features;                                                                                \
    (r)->n_features = (m)->features.n

static int16_t write_register_broker(const struct record_register_broker *r, struct RegisterBrokerRecord *m,
                                     struct arena *a)
{
    m->broker_id = r->id;
    m->incarnation_id = r->incarnation;
    m->broker_epoch = r->epoch;
    m->rack = r->rack;
    m->fenced = r->fenced;
    m->in_controlled_shutdown = r->in_controlled_shutdown;
    LIST_WRITE(m->log_dirs, r->dirs);
    LIST_WRITE_OR_NULL(m->cordoned_log_dirs, r->cordoned);
    ENDPOINTS_WRITE(a, r, m, RegisterBrokerRecord_BrokerEndpoint);
    FEATURES_WRITE(a, r, m, RegisterBrokerRecord_BrokerFeature);
    if (r->cordoned.n > 0)
        return 4;
    return r->dirs.n > 0 ? 3 : 1;
}

static bool read_register_broker(const struct RegisterBrokerRecord *m, struct record_register_broker *r,
                                 struct arena *a)
{
    *r = (struct record_register_broker){.id = m->broker_id,
                                         .incarnation = m->incarnation_id,
                                         .epoch = m->broker_epoch,
                                         .rack = m->rack,
                                         .fenced = m->fenced,
                                         .in_controlled_shutdown = m->in_controlled_shutdown,
                                         .dirs = UUIDS(m->log_dirs),
                                         .cordoned = UUIDS(m->cordoned_log_dirs)};
    ENDPOINTS_READ(a, m, r);
    FEATURES_READ(a, m, r);
    return endpoints && features;
}

static int16_t write_register_controller(const struct record_register_controller *r,
                                         struct RegisterControllerRecord *m, struct arena *a)
{
    m->controller_id = r->id;
    m->incarnation_id = r->incarnation;
    ENDPOINTS_WRITE(a, r, m, RegisterControllerRecord_ControllerEndpoint);
    FEATURES_WRITE(a, r, m, RegisterControllerRecord_ControllerFeature);
    return 0;
}

static bool read_register_controller(const struct RegisterControllerRecord *m,
                                     struct record_register_controller *r, struct arena *a)
{
    *r = (struct record_register_controller){.id = m->controller_id, .incarnation = m->incarnation_id};
    ENDPOINTS_READ(a, m, r);
    FEATURES_READ(a, m, r);
    return endpoints && features;
}

static int16_t write_broker_change(const struct record_broker_change *r,
                                   struct BrokerRegistrationChangeRecord *m, struct arena *a)
{
    m->broker_id = r->id;
    m->broker_epoch = r->epoch;
    m->fenced = r->fenced;
    m->in_controlled_shutdown = r->in_controlled_shutdown;
    if (r->dirs.n > 0)
        LIST_WRITE(m->log_dirs, r->dirs);
    LIST_WRITE(m->cordoned_log_dirs, r->cordoned);
    if (r->cordoned.n >= 0)
        return 3;
    return r->dirs.n > 0 ? 2 : 1;
}

static bool read_broker_change(const struct BrokerRegistrationChangeRecord *m, struct record_broker_change *r,
                               struct arena *a)
{
    *r = (struct record_broker_change){.id = m->broker_id,
                                       .epoch = m->broker_epoch,
                                       .fenced = m->fenced,
                                       .in_controlled_shutdown = m->in_controlled_shutdown,
                                       .dirs = m->log_dirs.n > 0 ? UUIDS(m->log_dirs) : UUIDS_SAME,
                                       .cordoned = UUIDS_MAYBE(m->cordoned_log_dirs)};
    return true;
}

/* ---- topics and partitions ---- */

/* Sets *out to the log directories of a partition's replicas. If the record names no directories, each
 * replica gets Kafka's DirectoryId.MIGRATING, which is all zeros. */
static bool read_dirs(struct uuids dirs, int32_t replicas, struct arena *a, struct uuids *out)
{
    *out = dirs;
    if (dirs.n > 0)
        return true;
    *out = (struct uuids){.v = arena_array(a, struct uuid, replicas), .n = replicas};
    return out->v != NULL;
}

static bool has_nonzero_dir(struct uuids dirs)
{
    each_value (dir, dirs)
        if (!uuid_is_zero(dir))
            return true;
    return false;
}

/* Version 1 of a PartitionRecord has added the directories, and version 2 the ELR. */
static int16_t oldest_partition_version(const struct record_partition *r)
{
    if (r->elr.n > 0 || r->last_elr.n > 0)
        return 2;
    return has_nonzero_dir(r->dirs) ? 1 : 0;
}

static int16_t write_partition(const struct record_partition *r, struct PartitionRecord *m, struct arena *a)
{
    const int16_t version = oldest_partition_version(r);

    m->topic_id = r->topic;
    m->partition_id = r->index;
    m->leader = r->leader;
    m->leader_epoch = r->leader_epoch;
    m->partition_epoch = r->partition_epoch;
    m->leader_recovery_state = r->recovering;
    m->unclean_epoch = r->unclean_epoch;
    m->owner = r->owner;
    LIST_WRITE(m->replicas, r->replicas);
    LIST_WRITE(m->isr, r->isr);
    LIST_WRITE(m->removing_replicas, r->removing);
    LIST_WRITE(m->adding_replicas, r->adding);
    LIST_WRITE_OR_NULL(m->eligible_leader_replicas, r->elr);
    LIST_WRITE_OR_NULL(m->last_known_elr, r->last_elr);
    if (version >= 1)
        LIST_WRITE(m->directories, r->dirs);
    return version;
}

static bool read_partition(const struct PartitionRecord *m, struct record_partition *r, struct arena *a)
{
    *r = (struct record_partition){.topic = m->topic_id,
                                   .index = m->partition_id,
                                   .leader = m->leader,
                                   .leader_epoch = m->leader_epoch,
                                   .partition_epoch = m->partition_epoch,
                                   .unclean_epoch = m->unclean_epoch,
                                   .owner = m->owner,
                                   .recovering = m->leader_recovery_state != 0,
                                   .replicas = IDS(m->replicas),
                                   .isr = IDS(m->isr),
                                   .removing = IDS(m->removing_replicas),
                                   .adding = IDS(m->adding_replicas),
                                   .elr = IDS(m->eligible_leader_replicas),
                                   .last_elr = IDS(m->last_known_elr)};
    return read_dirs(UUIDS(m->directories), r->replicas.n, a, &r->dirs);
}

static int16_t write_partition_change(const struct record_partition_change *r,
                                      struct PartitionChangeRecord *m, struct arena *a)
{
    bool has_dirs = r->dirs.n >= 0 && !r->omits_dirs;

    m->topic_id = r->topic;
    m->partition_id = r->index;
    m->leader = r->leader;
    m->leader_recovery_state = r->recovering;
    m->unclean_epoch = r->unclean_epoch;
    LIST_WRITE(m->replicas, r->replicas);
    LIST_WRITE(m->isr, r->isr);
    LIST_WRITE(m->removing_replicas, r->removing);
    LIST_WRITE(m->adding_replicas, r->adding);
    LIST_WRITE(m->eligible_leader_replicas, r->elr);
    LIST_WRITE(m->last_known_elr, r->last_elr);
    if (has_dirs)
        LIST_WRITE(m->directories, r->dirs);
    if (r->elr.n >= 0 || r->last_elr.n >= 0)
        return 2;
    return has_dirs ? 1 : 0;
}

static bool read_partition_change(const struct PartitionChangeRecord *m, struct record_partition_change *r,
                                  struct arena *a)
{
    *r = (struct record_partition_change){.topic = m->topic_id,
                                          .index = m->partition_id,
                                          .leader = m->leader,
                                          .unclean_epoch = m->unclean_epoch,
                                          .recovering = m->leader_recovery_state,
                                          .replicas = IDS_MAYBE(m->replicas),
                                          .isr = IDS_MAYBE(m->isr),
                                          .removing = IDS_MAYBE(m->removing_replicas),
                                          .adding = IDS_MAYBE(m->adding_replicas),
                                          .elr = IDS_MAYBE(m->eligible_leader_replicas),
                                          .last_elr = IDS_MAYBE(m->last_known_elr),
                                          .dirs = UUIDS_MAYBE(m->directories)};
    /* Below metadata.version 3.7-IV2, a record changes the replicas without naming their directories. */
    r->omits_dirs = m->replicas.n >= 0 && m->directories.n <= 0;
    if (!r->omits_dirs)
        return true;
    return read_dirs(UUIDS(m->directories), m->replicas.n, a, &r->dirs);
}

/* ---- quotas ---- */

static const char *const quota_entities[QUOTA_ENTITIES] = {
    [QUOTA_USER] = "user", [QUOTA_CLIENT] = "client-id", [QUOTA_IP] = "ip"};

const char *quota_entity_name(enum quota_entity e)
{
    return quota_entities[e];
}

bool quota_entity_find(struct slice name, enum quota_entity *out)
{
    for (int i = 0; i < QUOTA_ENTITIES; i++) {
        *out = (enum quota_entity)i;
        if (slice_eq(name, SLICE(quota_entities[i])))
            return true;
    }
    return false;
}

static int16_t write_quota(const struct record_quota *r, struct ClientQuotaRecord *m, struct arena *a)
{
    *m = (struct ClientQuotaRecord){.key = r->name, .value = r->value, .remove = r->remove};
    PROTO_ARRAY_NEW(a, ClientQuotaRecord_EntityData, m->entity, QUOTA_ENTITIES);
    m->entity.n = 0;
    for (int i = 0; i < QUOTA_ENTITIES; i++)
        if (r->of[i].how != QUOTA_ANY)
            m->entity.v[m->entity.n++] = (struct ClientQuotaRecord_EntityData){
                .entity_type = SLICE(quota_entities[i]),
                .entity_name = r->of[i].how == QUOTA_NAMED ? r->of[i].name : SLICE_NULL};
    return 0;
}

/* If a record names a kind of entity that this node doesn't know, the quota gets no entity at all.
 * image_check_record() then refuses the record. */
static bool read_quota(const struct ClientQuotaRecord *m, struct record_quota *r, struct arena *a)
{
    *r = (struct record_quota){.name = m->key, .value = m->value, .remove = m->remove};
    each (e, m->entity) {
        enum quota_entity type;

        if (!quota_entity_find(e->entity_type, &type)) {
            memset(r->of, 0, sizeof(r->of));
            break;
        }
        r->of[type].how = e->entity_name.p ? QUOTA_NAMED : QUOTA_DEFAULT;
        r->of[type].name = e->entity_name;
    }
    return true;
}

/* ---- all of them ---- */

const char *record_name(enum record_type type)
{
    switch (type) {
#define RECORD(NAME, name, message, number)                                                                  \
    case number:                                                                                             \
        return #NAME;
#include "metadata/record.def"
#undef RECORD
    }
    return NULL;
}

static int partition_metadata_version(bool has_elr, struct uuids dirs)
{
    if (has_elr)
        return METADATA_VERSION_ELR;
    return has_nonzero_dir(dirs) ? METADATA_VERSION_DIRECTORIES : 0;
}

static int broker_metadata_version(bool has_cordoned, struct uuids dirs)
{
    if (has_cordoned)
        return METADATA_VERSION_CORDONED;
    return dirs.n > 0 ? METADATA_VERSION_DIRECTORIES : 0;
}

/* The switch has no default, so that the compiler warns if a new type of record is missing. */
int record_metadata_version(const struct meta_record *r)
{
    switch (r->type) {
    case RECORD_REGISTER_BROKER:
        return broker_metadata_version(r->register_broker.cordoned.n > 0, r->register_broker.dirs);
    case RECORD_BROKER_CHANGE:
        return broker_metadata_version(r->broker_change.cordoned.n >= 0, r->broker_change.dirs);
    case RECORD_PARTITION:
        return partition_metadata_version(r->partition.elr.n > 0 || r->partition.last_elr.n > 0,
                                          r->partition.dirs);
    case RECORD_PARTITION_CHANGE:
        return partition_metadata_version(
            r->partition_change.elr.n >= 0 || r->partition_change.last_elr.n >= 0, r->partition_change.dirs);
    case RECORD_SCRAM:
    case RECORD_REMOVE_SCRAM:
        return METADATA_VERSION_SCRAM;
    case RECORD_BEGIN_TRANSACTION:
    case RECORD_END_TRANSACTION:
    case RECORD_ABORT_TRANSACTION:
        return METADATA_VERSION_BEGIN_END;
    case RECORD_TOKEN:
    case RECORD_REMOVE_TOKEN:
        return METADATA_VERSION_TOKENS;
    case RECORD_REGISTER_CONTROLLER:
        return METADATA_VERSION_CONTROLLERS;
    case RECORD_CLEAR_ELR:
        return METADATA_VERSION_ELR;
    case RECORD_UNREGISTER_CONTROLLER:
        return METADATA_VERSION_UNREGISTER;
    case RECORD_UNREGISTER_BROKER:
    case RECORD_TOPIC:
    case RECORD_REMOVE_TOPIC:
    case RECORD_CONFIG:
    case RECORD_FEATURE:
    case RECORD_QUOTA:
    case RECORD_PRODUCER_IDS:
    case RECORD_ACL:
    case RECORD_REMOVE_ACL:
    case RECORD_TIER:
    case RECORD_REMOVE_TIER:
    case RECORD_NO_OP:
        break;
    }
    return 0;
}

/* Room for Kafka's message of any record that needs a conversion. */
union converted {
#define RECORD(NAME, name, message, number)
#define CONVERTED(NAME, name, message, number) struct message name;
#include "metadata/record.def"
#undef RECORD
};

/* Returns the record as a Kafka message. `converted` holds the message if the record needs a conversion. */
static struct record_message record_to_message(const struct meta_record *r, union converted *converted,
                                               struct arena *a)
{
    struct record_message out = {.type = (int16_t)r->type};

    switch (r->type) {
#define RECORD(NAME, name, message, number)                                                                  \
    case RECORD_##NAME:                                                                                      \
        out.schema = &message##_type;                                                                        \
        out.v = &r->name;                                                                                    \
        break;
#define CONVERTED(NAME, name, message, number)                                                               \
    case RECORD_##NAME:                                                                                      \
        out.schema = &message##_type;                                                                        \
        out.v = &converted->name;                                                                            \
        proto_defaults(out.schema, &converted->name);                                                        \
        out.version = write_##name(&r->name, &converted->name, a);                                           \
        break;
#include "metadata/record.def"
#undef RECORD
    }
    ASSERT(out.v);
    return out;
}

void record_encode(const struct meta_record *r, struct bytes *out)
{
    union converted converted;
    struct arena a;

    arena_init(&a, out->heap, SIZE_MAX);
    const struct record_message m = record_to_message(r, &converted, &a);
    uint8_t head[3 * VARINT32_MAX];
    uint8_t *end = varint_write(head, RECORD_FRAME);

    end = varint_write(end, (uint64_t)r->type);
    end = varint_write(end, (uint64_t)m.version);
    bytes_add(out, head, (size_t)(end - head));
    const enum err err = proto_encode(m.schema, m.version, m.v, out, NULL);

    ASSERT(!err);
    arena_drop(&a);
}

enum err record_message_decode(struct slice value, struct arena *a, struct record_message *out)
{
    const uint8_t *p = value.p;
    const uint8_t *end = value.p + value.len;
    uint64_t frame, type, version;

    if (!varint64_read(&p, end, &frame) || !varint64_read(&p, end, &type) ||
        !varint64_read(&p, end, &version))
        return E_MALFORMED;
    *out = (struct record_message){0};
    if (frame != RECORD_FRAME)
        return E_UNSUPPORTED_VERSION;
    for (int i = 0; i < proto_metadata_n; i++)
        if ((uint64_t)proto_metadata[i].key == type)
            *out = (struct record_message){.type = proto_metadata[i].key, .schema = proto_metadata[i].type};
    if (!out->schema || version > (uint64_t)out->schema->versions.last)
        return E_UNSUPPORTED_VERSION;
    void *message = proto_new(out->schema, a, 1);

    out->version = (int16_t)version;
    out->v = message;
    if (!message)
        return E_NOMEM;
    return proto_decode(out->schema, out->version, slice_of(p, (size_t)(end - p)), a, message);
}

/* Converts Kafka's older FenceBrokerRecord and UnfenceBrokerRecord to a broker change. `fenced` is 1 for the
 * first, and -1 for the second. */
static enum err convert_fence_record(int32_t id, int64_t epoch, int8_t fenced, struct meta_record *r)
{
    r->type = RECORD_BROKER_CHANGE;
    r->broker_change = (struct record_broker_change){
        .id = id, .epoch = epoch, .fenced = fenced, .dirs = UUIDS_SAME, .cordoned = UUIDS_SAME};
    return E_OK;
}

enum err record_of_message(const struct record_message *m, struct arena *a, struct meta_record *out)
{
    memset(out, 0, sizeof(*out));
    switch (m->type) {
#define RECORD(NAME, name, message, number)                                                                  \
    case number:                                                                                             \
        out->type = RECORD_##NAME;                                                                           \
        out->name = *(const struct message *)m->v;                                                           \
        return E_OK;
#define CONVERTED(NAME, name, message, number)                                                               \
    case number:                                                                                             \
        out->type = RECORD_##NAME;                                                                           \
        return read_##name(m->v, &out->name, a) ? E_OK : E_NOMEM;
#include "metadata/record.def"
#undef RECORD
    case METADATA_FenceBrokerRecord:
        return convert_fence_record(((const struct FenceBrokerRecord *)m->v)->id,
                                    ((const struct FenceBrokerRecord *)m->v)->epoch, 1, out);
    case METADATA_UnfenceBrokerRecord:
        return convert_fence_record(((const struct UnfenceBrokerRecord *)m->v)->id,
                                    ((const struct UnfenceBrokerRecord *)m->v)->epoch, -1, out);
    case METADATA_ZkMigrationStateRecord: /* Kafka 3 writes it into every log; Kafka 4 ignores it too */
        *out = (struct meta_record){.type = RECORD_NO_OP};
        return E_OK;
    default:
        return E_UNSUPPORTED_VERSION;
    }
}

enum err record_decode(struct slice value, struct arena *a, struct meta_record *out)
{
    struct record_message m;
    enum err err = record_message_decode(value, a, &m);

    if (err)
        return err;
    return record_of_message(&m, a, out);
}

void record_message_name(const struct record_message *m, struct bytes *out)
{
    for (const char *c = m->schema->name; *c; c++) { /* "TopicRecord" becomes "TOPIC_RECORD" */
        const bool begins_word = *c >= 'A' && *c <= 'Z';
        const char capital = (char)(begins_word ? *c : *c - 'a' + 'A');

        if (begins_word && c != m->schema->name)
            bytes_add(out, "_", 1);
        bytes_add(out, &capital, 1);
    }
}
