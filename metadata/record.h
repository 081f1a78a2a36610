/* The records of the metadata log, and their conversion from and to bytes. The formats are Kafka's
 * (proto/records), so Kafka's tools read weir's metadata log, and weir's tools read Kafka's. For most record
 * types, the code uses the struct that is generated from the record's schema. The types below have a more
 * convenient struct, written by hand.
 *
 *   A record's value in its batch:   varint  RECORD_FRAME
 *                                    varint  type (record.def)
 *                                    varint  version of that type
 *                                    ...     the message in that version
 *
 * Memory: a decoded record points into the input bytes and into the arena. Encoding uses the struct only
 *         during the call.
 * Always: decoding returns what was encoded. A record is written in the oldest version that holds its
 *         content. The controller writes no record that needs more than the cluster's metadata.version, so
 *         every node of the cluster, weir or Kafka, knows the record's version. */
#pragma once
#include "base/err.h"
#include "base/mem.h"
#include "metadata/ids.h"
#include "proto/keys.h"
#include "proto/records/AbortTransactionRecord.h"
#include "proto/records/AccessControlEntryRecord.h"
#include "proto/records/BeginTransactionRecord.h"
#include "proto/records/ClearElrRecord.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/DelegationTokenRecord.h"
#include "proto/records/EndTransactionRecord.h"
#include "proto/records/FeatureLevelRecord.h"
#include "proto/records/NoOpRecord.h"
#include "proto/records/ProducerIdsRecord.h"
#include "proto/records/RemoveAccessControlEntryRecord.h"
#include "proto/records/RemoveDelegationTokenRecord.h"
#include "proto/records/RemoveTierRecord.h"
#include "proto/records/RemoveTopicRecord.h"
#include "proto/records/RemoveUserScramCredentialRecord.h"
#include "proto/records/TierRecord.h"
#include "proto/records/TopicRecord.h"
#include "proto/records/UnregisterBrokerRecord.h"
#include "proto/records/UnregisterControllerRecord.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "proto/uuid.h"
#include "proto/wire.h"

enum { RECORD_FRAME = 1 };

enum record_type {
#define RECORD(NAME, name, message, number) RECORD_##NAME = (number),
#include "metadata/record.def"
#undef RECORD
};

struct uuids {
    const struct uuid *v;
    int32_t n;
};

struct endpoint {
    struct slice name;
    struct slice host;
    uint16_t port;
    int16_t security_protocol; /* Kafka's: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL */
};

struct feature_range {
    struct slice name;
    int16_t min;
    int16_t max;
};

struct record_register_broker {
    int32_t id;
    struct uuid incarnation;
    int64_t epoch;
    const struct endpoint *endpoints;
    int32_t n_endpoints;
    const struct feature_range *features;
    int32_t n_features;
    struct slice rack; /* may be null */
    bool fenced;
    bool in_controlled_shutdown;
    struct uuids dirs;
    struct uuids cordoned;
};

/* The record that creates a partition. The controller's decisions also use this struct for the whole state of
 * an existing partition. dirs.v[i] is the log directory of replicas.v[i]. */
struct record_partition {
    struct uuid topic;
    int32_t index;
    int32_t leader; /* -1 if the partition has no leader */
    int32_t leader_epoch;
    int32_t partition_epoch;
    /* The last leader epoch whose leader may lack committed records, or 0 if there was no such epoch. An
     * unclean election sets this field. The field is also set when the partition has no leader, and the
     * broker of a replica with all committed records is unregistered. Kafka leaves this field out of its
     * snapshots, so it may be used only for warnings to the operator. */
    int32_t unclean_epoch;
    struct slice owner; /* the user who has added the partition (kinds/owners.c); null if unknown */
    /* Kafka's LeaderRecoveryState: the leader was elected uncleanly, and still recovers. */
    bool recovering;
    struct ids replicas;
    struct ids isr;
    struct ids removing;
    struct ids adding;
    struct ids elr;
    struct ids last_elr;
    struct uuids dirs;
};

/* In a change record, LEADER_SAME and a list with n == -1 mean "unchanged". */
enum { LEADER_NONE = -1, LEADER_SAME = -2 };
#define IDS_SAME   ((struct ids){.n = -1})
#define UUIDS_SAME ((struct uuids){.n = -1})
static inline bool uuids_have(struct uuids v, struct uuid u)
{
    for (int i = 0; i < v.n; i++)
        if (uuid_eq(v.v[i], u))
            return true;
    return false;
}

struct record_partition_change {
    struct uuid topic;
    int32_t index;
    int32_t leader;
    /* The new value for record_partition.unclean_epoch, the last leader epoch whose leader may lack committed
     * records. 0 leaves that field unchanged, except that a partition that recovers from an unclean election
     * gets its current leader epoch there. */
    int32_t unclean_epoch;
    int8_t recovering; /* 1 or 0 is the new value; -1 means unchanged */
    /* True if the record changes the replicas but doesn't name their log directories. `dirs` is then all
     * zeros. If the number of replicas stays the same, the partition keeps its list of directories. If the
     * number changes, Kafka can replay the record only if the partition had no known directory before. */
    bool omits_dirs;
    struct ids replicas;
    struct ids isr;
    struct ids removing;
    struct ids adding;
    struct ids elr;
    struct ids last_elr;
    struct uuids dirs;
};

/* The hash function of a SCRAM credential (RFC 5802). */
enum scram_mechanism { SCRAM_SHA_256 = 1, SCRAM_SHA_512 };

/* The kinds of entity to which a client quota applies. For each kind, a struct quota_part either names one
 * entity (QUOTA_NAMED), or stands for all entities that have no quota of their own (QUOTA_DEFAULT). */
enum quota_entity { QUOTA_USER, QUOTA_CLIENT, QUOTA_IP, QUOTA_ENTITIES };
struct quota_part {
    /* QUOTA_ANY: the quota doesn't depend on this kind of entity. */
    enum { QUOTA_ANY, QUOTA_NAMED, QUOTA_DEFAULT } how;
    struct slice name;
};
struct record_quota {
    struct quota_part of[QUOTA_ENTITIES];
    struct slice name; /* such as producer_byte_rate */
    double value;
    bool remove;
};

struct record_broker_change {
    int32_t id;
    int64_t epoch;
    int8_t fenced;                 /* -1 unfences the broker, 1 fences it, 0 changes nothing */
    int8_t in_controlled_shutdown; /* 1 begins a controlled shutdown, 0 changes nothing */
    struct uuids dirs;             /* the broker's log directories; n == -1 means unchanged */
    struct uuids cordoned;
};

struct record_register_controller {
    int32_t id;
    struct uuid incarnation;
    const struct endpoint *endpoints;
    int32_t n_endpoints;
    const struct feature_range *features;
    int32_t n_features;
};

struct meta_record {
    enum record_type type;
    union {
#define RECORD(NAME, name, message, number)    struct message name;
#define CONVERTED(NAME, name, message, number) struct record_##name name;
#include "metadata/record.def"
#undef RECORD
    };
};

const char *quota_entity_name(enum quota_entity e); /* returns "user", "client-id" or "ip" */
/* Finds the kind of entity with this name. Returns false if there is no such kind. */
bool quota_entity_find(struct slice name, enum quota_entity *out);

/* Returns the lowest metadata.version that knows the record's type and all fields that the record fills.
 * Returns 0 if every version does. */
int record_metadata_version(const struct meta_record *r);
/* Encodes the record as the value of a Kafka record, and appends the bytes to `out`. */
void record_encode(const struct meta_record *r, struct bytes *out);
/* Decodes the value of a Kafka record as a metadata record. The errors:
 * - E_UNSUPPORTED_VERSION: this node doesn't know the frame, type or version, or images don't store this type
 *   of record
 * - E_TRUNCATED, E_MALFORMED: the bytes are not a metadata record
 * - E_NOMEM: the arena has reached its limit */
enum err record_decode(struct slice value, struct arena *a, struct meta_record *out);
const char *record_name(enum record_type type); /* returns a name such as "PARTITION" */

/* ---- for tools that show every record, also the types that images don't store ---- */
struct record_message {
    int16_t type;
    int16_t version;
    const struct proto_type *schema;
    const void *v; /* the decoded message, as the struct that is generated from `schema` */
};
/* Decodes a metadata record of any known type into its generated struct. The errors are those of
 * record_decode(). */
enum err record_message_decode(struct slice value, struct arena *a, struct record_message *out);
/* Converts a decoded message to a struct meta_record. Returns E_UNSUPPORTED_VERSION if images don't store
 * this type of record. */
enum err record_of_message(const struct record_message *m, struct arena *a, struct meta_record *out);
/* Appends Kafka's name of the record's type, such as "TOPIC_RECORD", to `out`. */
void record_message_name(const struct record_message *m, struct bytes *out);
