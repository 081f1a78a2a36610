/* The feature levels (KIP-584) that this build supports, and how they depend on each other. Three features
 * need an explanation:
 *
 * - metadata.version is Kafka's: level 7 is 3.3-IV3, and level 33 is 4.4-IV2. It decides which records and
 *   fields are written, and with which levels of the other features a new cluster begins.
 * - weir.version is weir's own. It turns on formats that Kafka or an older weir can't read. Level 0 isn't
 *   written to the metadata log. Kafka stops when it reads any other level, even a level that was lowered
 *   again later, so there is no way back to 0. Level 1 adds nothing, but a cluster may have it.
 *   Level 2 allows topics with tiered storage (kinds/tiers.h).
 * - kraft.version says whether voters can be added and removed (KIP-853). The level is stored in the quorum's
 *   own control records (metadata/voters.h), and ctl_rules passes it to the controller's decisions. A FEATURE
 *   record only asks for a higher level, and the leader of the quorum then raises the level.
 *
 * To store a new kind of data that Kafka doesn't know: raise WEIR_VERSION, say here what the new level adds,
 * and write that data only from the new level on. The level is never lowered, because such records stay in
 * the log. A new format of the files weir-quorum-state or weir-log-end needs a new weir.version too.
 *
 * A node stops if the cluster has a level that the node doesn't support
 * (broker/control/registration/registration.c). */
#pragma once
#include "base/mem.h"

#define FEATURE_METADATA    "metadata.version"
#define FEATURE_WEIR        "weir.version"
#define FEATURE_KRAFT       "kraft.version"
#define FEATURE_ELR         "eligible.leader.replicas.version"
/* Level 1 turns on the new protocol of consumer groups (KIP-848). */
#define FEATURE_GROUP       "group.version"
/* transaction.version 2: each transaction has its own producer epoch, and brokers add the partitions
 * (KIP-890). */
#define FEATURE_TRANSACTION "transaction.version"
#define FEATURE_SHARE       "share.version"   /* 1: share groups (KIP-932); 2: their dead-letter queues */
#define FEATURE_STREAMS     "streams.version" /* 1: streams groups (KIP-1071) */
enum {
    METADATA_VERSION_MIN = 7,
    METADATA_VERSION = 33,
    METADATA_VERSION_SCRAM = 11,       /* 3.5-IV2: SCRAM credentials */
    METADATA_VERSION_BEGIN_END = 13,   /* 3.6-IV1: metadata transactions */
    METADATA_VERSION_TOKENS = 14,      /* 3.6-IV2: delegation tokens */
    METADATA_VERSION_CONTROLLERS = 15, /* 3.7-IV0: controllers register */
    METADATA_VERSION_DIRECTORIES = 17, /* 3.7-IV2: the log directories of brokers and replicas */
    METADATA_VERSION_KAFKA_4 = 22,     /* 4.0-IV0: Kafka 3.9 can't run in the cluster */
    METADATA_VERSION_ELR = 23,         /* 4.0-IV1: the lowest level that allows ELR */
    METADATA_VERSION_CORDONED = 30,    /* 4.3-IV0: brokers report their cordoned log directories */
    METADATA_VERSION_CIDR = 32,        /* 4.4-IV1: the host of an ACL may be a range of addresses */
    METADATA_VERSION_UNREGISTER = 33,  /* 4.4-IV2: controllers can be unregistered */
    WEIR_VERSION = 2,
    WEIR_VERSION_TIERS = 2,
    ELR_VERSION = 1,
    GROUP_VERSION = 1,
    SHARE_VERSION = 2,
    SHARE_VERSION_DEAD_LETTERS = 2,
    STREAMS_VERSION = 1,
    TRANSACTION_VERSION = 2,
    KRAFT_VERSION = 1
};

/* The highest level of any of Kafka's features other than metadata.version. */
enum { FEATURE_LEVEL_MAX = 2 };
struct feature_row {
    const char *name;
    int16_t min; /* the lowest supported level; 0 means that the feature may be off */
    int16_t max;
    size_t initial_at; /* the offset of this feature's field in struct initial_features */
    /* default_from[level] is the first metadata.version with which a new cluster gets that level by default.
     * It is 0 if the level is never a default. */
    int16_t default_from[FEATURE_LEVEL_MAX + 1];
    int16_t needs_metadata; /* the lowest metadata.version that allows a level above 0 */
};
/* All features that this build knows. Kafka's features come first, in the order in which Kafka's tools list
 * them, beginning with metadata.version. weir.version is the last. */
extern const struct feature_row FEATURES[];
enum { KAFKA_FEATURE_COUNT = 7, FEATURE_COUNT = 8 };
/* Returns the feature with this name, or NULL if this build doesn't know the feature. */
const struct feature_row *feature_find(struct slice name);
int16_t feature_default_level(const struct feature_row *f, int metadata_version);

/* Returns the level of a metadata.version such as "4.4-IV0". For a release such as "4.4", returns that
 * release's last level. Returns -1 if there is no such version. */
int metadata_version_find(const char *text);
const char *metadata_version_name(int level);
/* Returns true if lowering metadata.version from `from` to `to` may lose metadata, because a level in between
 * has added new kinds of metadata. */
bool metadata_version_downgrade_loses(int from, int to);

/* The feature levels with which a new cluster begins. */
struct initial_features {
    int16_t metadata, group, transaction, elr, share, streams, weir;
    int16_t kraft; /* if 1, a quorum that starts with fixed voters is raised to kraft.version 1 at once */
};
/* Returns the default levels of all features for this metadata.version. weir.version is 0. */
struct initial_features initial_features_of(int16_t metadata_version);
int16_t initial_level(const struct initial_features *levels, const struct feature_row *f);
void initial_level_set(struct initial_features *levels, const struct feature_row *f, int16_t level);
