/* Metadata records, and their conversion from and to bytes. They are Kafka's own (proto/records), so Kafka's tools
 * read our metadata log, and our tools read Kafka's. Most are used as
 * the generated struct; those below have a more convenient one.
 *
 * A record's value in its batch:   varint  RECORD_FRAME
 *                                  varint  type (record.def)
 *                                  varint  version of that type
 *                                  ...     the message in that version
 *
 * Memory: decoding lends the input and allocates in the arena; encoding borrows the struct.
 * Always: decoding returns what was encoded. A record is written in the oldest version that holds its content.
 *         The controller writes no record above the cluster's metadata.version, so every node of the cluster,
 *         weir or Kafka, knows that version. */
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

/* A new partition, and the form in which decisions handle one. dirs.v[i] is the directory of replicas.v[i]. */
struct record_partition {
    struct uuid topic;
    int32_t index;
    int32_t leader; /* -1: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    /* The last leader epoch that may lack committed records, after an unclean election or without a witness that was given up; 0: none.
     * Kafka leaves it out of its snapshots, so only alarms may depend on it. */
    int32_t unclean_epoch;
    struct slice owner; /* the user who has added it (kinds/owners.c); null: unknown */
    bool recovering;    /* LeaderRecoveryState: elected uncleanly */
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
    int32_t unclean_epoch; /* 0: unchanged, unless the partition is recovering */
    int8_t recovering;     /* -1: unchanged */
    /* The record has replicas but no directories, and `dirs` is all zeros. If the number of replicas stays, so do their directories.
     * Otherwise Kafka can replay the record only if no directory was known before. */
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

/* The entities to which a quota applies. Each is named, or stands for all that have no quota of their own. */
enum quota_entity { QUOTA_USER, QUOTA_CLIENT, QUOTA_IP, QUOTA_ENTITIES };
struct quota_part {
    enum { QUOTA_ANY, QUOTA_NAMED, QUOTA_DEFAULT } how; /* QUOTA_ANY: this part doesn't matter */
    struct slice name;
};
struct record_quota {
    struct quota_part of[QUOTA_ENTITIES];
    struct slice name; /* producer_byte_rate … */
    double value;
    bool remove;
};

struct record_broker_change {
    int32_t id;
    int64_t epoch;
    int8_t fenced;                 /* -1 unfence, 0 unchanged, 1 fence */
    int8_t in_controlled_shutdown; /* 0 unchanged, 1 yes */
    struct uuids dirs;             /* n == -1: unchanged */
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

const char *quota_entity_name(enum quota_entity e);                /* "user", "client-id", "ip" */
bool quota_entity_find(struct slice name, enum quota_entity *out); /* false: there is no such entity */

/* The lowest metadata.version that has the record's type and all fields that it fills; 0: all have. */
int record_metadata_version(const struct meta_record *r);
/* Appends the record's value. */
void record_encode(const struct meta_record *r, struct bytes *out);
/* E_UNSUPPORTED_VERSION  a frame, type or version that this node doesn't know, or a type that images don't store
 * E_TRUNCATED, E_MALFORMED  not a record
 * E_NOMEM                the arena's limit */
enum err record_decode(struct slice value, struct arena *a, struct meta_record *out);
const char *record_name(enum record_type type); /* "PARTITION" */

/* ---- for tools that show every record, also the types that images don't store ---- */
struct record_message {
    int16_t type;
    int16_t version;
    const struct proto_type *schema;
    const void *v; /* the generated struct */
};
/* Errors: those of record_decode(). */
enum err record_message_decode(struct slice value, struct arena *a, struct record_message *out);
/* Converts a message to a record. E_UNSUPPORTED_VERSION: images don't store this type of record. */
enum err record_of_message(const struct record_message *m, struct arena *a, struct meta_record *out);
/* Appends Kafka's name of the type, "TOPIC_RECORD". */
void record_message_name(const struct record_message *m, struct bytes *out);
