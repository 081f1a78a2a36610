/* An image is the cluster's whole metadata at one offset of the metadata log: topics, partitions, brokers,
 * settings and ACLs. A new image begins as a *draft*, to which image_replay() applies metadata records. The
 * draft is then *sealed*. A sealed image never changes, so any thread can read it without a lock.
 *
 * Loop:   any loop may read a sealed image while somebody holds a reference to that image. Readers don't
 *         count references. Only the control loop, or the loop that loads the image when the node starts, may
 *         use image_ref(), image_unref(), drafts and the free list (pmap.h).
 * Memory: what an accessor returns lives as long as the image that it came from.
 * Order:  iterators return topics by name, partitions by number, brokers by id, and configs by resource.
 *
 * The records may come from a broken or hostile leader of the quorum. image_check_record() refuses bad
 * records, so a reader can rely on these guarantees:
 * 1. Topic names and topic ids match one to one. A topic's name is valid (topic_name.h), so the name is not a
 *    path, and is not the name of the metadata log. A topic's configs are removed with the topic.
 * 2. The partitions of a topic are numbered 0 .. n-1.
 * 3. A partition has at least one replica, and a directory for each replica. No replica has a negative broker
 *    id.
 * 4. The replicas name no broker twice.
 * 5. The leader is one of the replicas, or -1. If a record names any other leader, the image has -1.
 * 6. The epochs of a partition are between 0 and PARTITION_EPOCH_MAX. Ids of registered nodes aren't
 *    negative.
 * 7. An ACL has a known resource type, pattern type, operation and permission, and none of the values that
 *    only filters may use (such as ANY). The operation may also be 0.
 * 8. No text is longer than 32767 bytes.
 * A reader must handle every other oddity. Kafka's controllers write many of these too:
 * - a topic without partitions; a replica or leader whose broker isn't registered
 * - an ISR, an ELR or a reassignment that names a broker that is not a replica, or names a broker twice; a
 *   leader outside the ISR
 * - any name and value of a setting, quota, feature, credential or endpoint. Settings are parsed where they
 *   are used
 * - any change from one image to the next: under the same id, a topic may have another name, fewer partitions
 *   or lower epochs. */
#pragma once
#include "metadata/acl.h"
#include "metadata/features.h"
#include "metadata/pmap.h"
#include "metadata/record.h"
#include "proto/records/DelegationTokenRecord.h"
#include "proto/records/UserScramCredentialRecord.h"

/* The types of resource that can have settings. The numbers are Kafka's. */
enum config_resource {
    CONFIG_UNKNOWN = 0,
    CONFIG_TOPIC = 2,
    CONFIG_BROKER = 4, /* the resource name "" holds the defaults for all brokers */
    CONFIG_BROKER_LOGGER = 8,
    CONFIG_CLIENT_METRICS = 16,
    CONFIG_GROUP = 32,
};

#define SETTING_MIN_ISR  "min.insync.replicas"
#define SETTING_CORDONED "cordoned.log.dirs"
enum { PARTITION_EPOCH_MAX = INT32_MAX / 2 };
/* The size of the buffer for the text that explains why a batch of metadata records was refused. */
enum { REFUSAL_TEXT_MAX = 512 };

enum image_map {
#define KIND(name, map) IMAGE_MAP_##map,
#include "metadata/kinds/kinds.def"
    IMAGE_MAPS
};

/* An amount of metadata, from which its memory is estimated. The fixed cost of a topic or a partition depends
 * on the cluster, so topics and partitions are only counted. `bytes` is all other memory. */
struct metadata_amount {
    size_t topics, partitions, bytes;
};

struct image {
    uint32_t refs;
    bool sealed;
    int64_t offset; /* offset of the last metadata record that the image includes; -1 if it includes none */
    int32_t epoch;
    int64_t append_ms;
    /* The epoch, offset and time of the first batch in the newest leader epoch of the metadata log. All zeros
     * if no epoch has begun since the snapshot from which the image was loaded. The code that removes unused
     * objects from the S3 bucket uses this to tell apart metadata logs that have diverged
     * (bucket/sweep/history.h). */
    struct epoch_opening {
        int32_t epoch;
        int64_t offset, ms;
    } opening;
    /* The image as it was before the open metadata transaction began. NULL if no transaction is open. */
    struct image *before;
    /* The offset after the last record that aborted a metadata transaction. 0 if no such record was
     * replayed. */
    int64_t abort_end;
    int64_t next_producer_id;
    uint32_t n_partitions;        /* the number of partitions of all topics together */
    struct metadata_amount owned; /* the sum of all users' amounts in the map `owners` */
    union {
        struct pmap maps[IMAGE_MAPS];
        struct { /* the same maps by name: features, brokers, topics … */
#define KIND(name, map) struct pmap map;
#include "metadata/kinds/kinds.def"
        };
    };
    /* How many partitions are in these states. kinds/partition_sets.h has the numbers of further states. */
    struct partition_counts {
        int under_replicated; /* see is_under_replicated() */
        int not_preferred;    /* the first replica doesn't lead */
    } counts;
};

struct image_name {
    struct pval ref;
    struct uuid id;
    struct slice name;
    struct slice key;
};

struct image_topic {
    struct pval ref;
    struct uuid id;
    struct slice name;
    struct slice owner;     /* the user in whose account the topic's memory counts (struct image_owner) */
    struct pmap partitions; /* maps a partition number to its struct image_partition */
};

/* One partition. The array `ids` holds six lists of broker ids, in this order: replicas, ISR, removing,
 * adding, ELR, last known ELR. After the lists come the directories of the replicas, and then the name of the
 * user who owns the partition. */
struct image_partition {
    struct pval ref;
    uint8_t key[4];
    int32_t leader; /* -1 if the partition has no leader */
    int32_t leader_epoch;
    int32_t partition_epoch;
    /* The last leader epoch whose leader may lack committed records, as after an unclean election; see struct
     * record_partition. */
    int32_t unclean_epoch;
    uint16_t n_replicas, n_isr, n_removing, n_adding, n_elr, n_last_elr;
    uint16_t owner_len;
    bool recovering;
    int32_t ids[];
};

struct image_broker {
    struct pval ref;
    uint8_t key[4];
    /* The broker's registration. Its `fenced` and `in_controlled_shutdown` include all later changes. */
    struct record_register_broker reg;
};

struct image_controller {
    struct pval ref;
    uint8_t key[4];
    struct record_register_controller reg;
};

struct image_config {
    struct pval ref;
    int8_t type;
    struct slice resource;
    struct slice name;
    struct slice value;
    struct slice owner;
    struct slice key;
};

/* How much metadata one user has added, such as topics and settings, for the limit on that user's memory.
 * kinds/owners.c says what belongs to which user. */
struct image_owner {
    struct pval ref;
    struct slice user; /* empty for the common account, which has all metadata without a known owner */
    struct metadata_amount amount;
};

struct image_feature {
    struct pval ref;
    int16_t level;
    struct slice name;
};

/* A user's SCRAM credential for one mechanism. */
struct image_scram {
    struct pval ref;
    struct UserScramCredentialRecord scram;
    struct slice key;
};

/* A delegation token (token.h). */
struct image_token {
    struct pval ref;
    struct DelegationTokenRecord token;
};
struct DelegationTokenRecord image_token_copy(const struct DelegationTokenRecord *r, struct arena *a);
size_t image_token_bytes(const struct DelegationTokenRecord *r);

struct image_tier; /* what a partition has in tiered storage; see kinds/tiers.h */

struct image_deleted_topic; /* see kinds/deleted_topics.h */

/* One client quota. `quota.remove` is always false here. */
struct image_quota {
    struct pval ref;
    struct record_quota quota;
    struct slice key;
};

/* Returns the image that readers may see: `i` itself, or, while a metadata transaction is open, the image
 * from before that transaction. The caller gets no reference of its own; the result lives as long as `i`. */
static inline struct image *image_settled(struct image *i)
{
    return i->before ? i->before : i;
}

/* ---- Reading ---- */

/* image_topic_by_name() and image_topic_by_id() return the topic, or NULL if there is no such topic. */
const struct image_topic *image_topic_by_name(const struct image *i, struct slice name);
const struct image_topic *image_topic_by_id(const struct image *i, struct uuid id);
/* Returns partition number `n` of the topic, or NULL if the topic has no such partition. */
const struct image_partition *image_partition(const struct image_topic *t, int32_t n);
const struct image_broker *image_broker(const struct image *i, int32_t id);
/* Returns the ids of all registered brokers. */
struct ids image_broker_ids(const struct image *i, struct arena *a);
/* Returns true if the broker is registered and isn't fenced. */
bool broker_is_unfenced(const struct image *i, int32_t id);
/* Returns true if the broker is registered with this broker epoch. */
bool broker_has_epoch(const struct image *i, int32_t id, int64_t epoch);
const struct image_controller *image_controller(const struct image *i, int32_t id);
/* Returns the value of a setting that was set on this very resource, or a null slice if none was set.
 * Defaults aren't consulted. */
struct slice image_config(const struct image *i, enum config_resource type, struct slice resource,
                          const char *name);
struct slice image_config_slice(const struct image *i, enum config_resource type, struct slice resource,
                                struct slice name);
/* Returns the user who has set this setting, or a null slice if that user is unknown. The function searches
 * through the settings of the resource. */
struct slice image_config_owner(const struct image *i, enum config_resource type, struct slice resource,
                                struct slice name);
/* Returns the finalized level of the feature, or 0 if the feature isn't finalized. */
int16_t image_feature(const struct image *i, const char *name);
int16_t image_feature_slice(const struct image *i, struct slice name);
/* Returns a feature whose level this build doesn't support, or NULL. Replay accepts any level, because a
 * later record may lower it. */
const struct image_feature *image_unsupported_feature(const struct image *i);
/* Returns the user's SCRAM credential for this mechanism, or NULL if the user has no such credential. */
const struct image_scram *image_scram(const struct image *i, struct slice user, int8_t mechanism);
/* Returns the delegation token with this id, or NULL. */
const struct image_token *image_token(const struct image *i, struct slice id);
/* Returns the ACL with this id, or NULL. */
const struct image_acl *image_acl(const struct image *i, struct uuid id);
/* Returns the quota `name` that was set for exactly these entities (user, client id, IP address), or NULL if
 * none was set. Default quotas aren't consulted. */
const struct image_quota *image_quota(const struct image *i, const struct quota_part of[QUOTA_ENTITIES],
                                      struct slice name);
/* Returns the name of another topic that differs from `name` only in '.' and '_', such as "a.b" for "a_b".
 * Returns a null slice if there is no such topic. */
struct slice image_name_collision(const struct image *i, struct slice name);

/* Returns a message about a gap in a topic's partition numbers, or NULL if there is no gap. For example,
 * there is a gap if partition 2 was replayed while partition 1 is still missing. Readers don't see partition
 * 2 until then. A gap must close within the same batch, transaction or snapshot. */
const char *image_find_partition_gap(const struct image *i, struct arena *a);

/* These functions estimate how many bytes of memory metadata needs on one node. image_memory_for() does so
 * for a given amount of metadata, image_memory() for all metadata, and image_memory_of() for the metadata
 * that one user has added. A null `user` stands for all metadata without a known owner. */
size_t image_memory_for(const struct image *i, struct metadata_amount amount);
size_t image_memory(const struct image *i);
size_t image_memory_of(const struct image *i, struct slice user);
struct metadata_amount topics_amount(size_t topics, size_t partitions, struct slice owner);
struct metadata_amount config_amount(const struct image_config *c);

/* The iterators over an image are used like this: `for (struct image_topics it = image_topics_from(i, name);
 * (t = image_topics_next(&it));)`. */
struct image_topics {
    struct pmap_iter it;
    const struct image *image;
};
/* Iterates over the topics in the order of their names, beginning at `name`. A null or empty name begins at
 * the first topic. */
struct image_topics image_topics_from(const struct image *i, struct slice name);
const struct image_topic *image_topics_next(struct image_topics *w);
struct image_partitions {
    struct pmap_iter it;
};
struct image_partitions image_partitions_from(const struct image_topic *t, int32_t n);
const struct image_partition *image_partitions_next(struct image_partitions *w);
/* IMAGE_WALK(broker, brokers) defines struct image_brokers, image_brokers_all() and image_brokers_next(). */
#define IMAGE_WALK(name, map)                                                                                \
    struct image_##map {                                                                                     \
        struct pmap_iter it;                                                                                 \
    };                                                                                                       \
    static inline struct image_##map image_##map##_all(const struct image *i)                                \
    {                                                                                                        \
        return (struct image_##map){.it = pmap_first(&i->map)};                                              \
    }                                                                                                        \
    static inline const struct image_##name *image_##map##_next(struct image_##map *w)                       \
    {                                                                                                        \
        return (const struct image_##name *)pmap_next(&w->it);                                               \
    }
IMAGE_WALK(feature, features)
IMAGE_WALK(broker, brokers)
IMAGE_WALK(controller, controllers)
IMAGE_WALK(scram, scrams) /* the credentials of one user follow each other */
IMAGE_WALK(token, tokens)
IMAGE_WALK(acl, acls)
IMAGE_WALK(owner, owners)
IMAGE_WALK(quota, quotas) /* the quotas of the same entities follow each other */
bool image_quota_same_entity(const struct image_quota *a, const struct image_quota *b);
/* An iterator over the configs of one resource. With `type` 0 it goes through all resources, one after the
 * other. */
struct image_configs {
    struct pmap_iter it;
    int8_t type;
    struct slice resource;
};
struct image_configs image_configs_of(const struct image *i, enum config_resource type,
                                      struct slice resource);
struct image_configs image_configs_all(const struct image *i);
/* Returns an iterator that begins at the first config of this resource type, and continues through all later
 * resource types. */
struct image_configs image_configs_from(const struct image *i, enum config_resource type);
/* Returns an iterator that begins at the config with this key (image_config.key), and continues through all
 * later configs. */
struct image_configs image_configs_from_key(const struct image *i, struct slice key);
const struct image_config *image_configs_next(struct image_configs *w);

static inline int32_t partition_index(const struct image_partition *p)
{
    return (int32_t)((uint32_t)p->key[0] << 24 | (uint32_t)p->key[1] << 16 | (uint32_t)p->key[2] << 8 |
                     p->key[3]);
}
static inline struct ids partition_replicas(const struct image_partition *p)
{
    return (struct ids){p->ids, p->n_replicas};
}
static inline struct ids partition_isr(const struct image_partition *p)
{
    return (struct ids){p->ids + p->n_replicas, p->n_isr};
}
static inline struct ids partition_adding(const struct image_partition *p)
{
    return (struct ids){p->ids + p->n_replicas + p->n_isr + p->n_removing, p->n_adding};
}
static inline struct ids partition_elr(const struct image_partition *p)
{
    return (struct ids){p->ids + p->n_replicas + p->n_isr + p->n_removing + p->n_adding, p->n_elr};
}
static inline struct ids partition_last_elr(const struct image_partition *p)
{
    return (struct ids){partition_elr(p).v + p->n_elr, p->n_last_elr};
}
struct uuids partition_dirs(const struct image_partition *p);
struct slice partition_owner(const struct image_partition *p);
/* Returns the id of the log directory in which the broker keeps its replica. Returns the zero id if the
 * broker has no replica. */
struct uuid partition_dir_of(const struct image_partition *p, int32_t broker);
/* Returns true for the first hundred directory ids. Kafka reserves them for special meanings, so they name no
 * real directory. */
bool directory_is_reserved(const struct uuid *u);
extern const struct uuid DIR_UNASSIGNED; /* the broker hasn't reported the replica's directory yet */
extern const struct uuid DIR_LOST;       /* the replica's directory has failed */
/* Fills `out` with the record that would create the partition in its current state. The record's lists point
 * into the image. */
void partition_record(const struct image_topic *t, const struct image_partition *p, struct meta_record *out);
enum { PARTITION_KEY_BYTES = 20 };
struct slice partition_key_write(uint8_t to[PARTITION_KEY_BYTES], struct uuid topic, int32_t index);
/* Returns a change record in which every field means "unchanged". The caller then sets the fields that
 * change. */
struct record_partition_change partition_unchanged(struct uuid topic, int32_t index);
/* Applies the change record `c` to the partition `p`. A change record contains no epochs. As in Kafka, every
 * change raises the partition epoch, and a change that names a leader also raises the leader epoch. Neither
 * epoch rises above PARTITION_EPOCH_MAX. */
void partition_merge(struct record_partition *p, const struct record_partition_change *c);

/* ---- References ---- */

struct image *image_new(struct free_list *fl); /* returns an empty draft */
struct image *image_ref(struct image *i);
/* Releases one reference to the image. An image without references isn't freed at once: its memory goes to
 * the list `fl`, and free_list_free_some() frees that memory in steps. */
void image_unref(struct image *i, struct free_list *fl);

/* ---- Changing ---- */

/* Returns a draft, which is a changeable copy of `base`. `base` stays as it is. */
struct image *image_draft(const struct image *base, struct free_list *fl);
void image_seal(struct image *draft);
/* Sets the contents of the draft (an image that can still be changed) back to those of `base`. The draft
 * keeps its own offset, epoch and time. */
void image_roll_back(struct image *draft, const struct image *base, struct free_list *fl);
/* Applies the next metadata record to the draft (an image that can still be changed), and asserts that the
 * record is valid. The controller writes only valid records, and records from files must be checked first
 * (image_check.h). */
void image_replay(struct image *draft, struct free_list *fl, const struct meta_record *r);

/* ---- Comparing ---- */

/* The callbacks with which image_diff() reports what has changed between two images. In a callback, `before`
 * is NULL if the value is new, and `after` is NULL if the value was removed. Any callback may be NULL.
 *
 * `topic` is called for every topic in which anything has changed, before `partition` is called for that
 * topic's partitions. All partitions of a new or deleted topic are reported too. The kinds of metadata are
 * reported in the order of kinds/kinds.def. Parts that both images share in memory are skipped. */
struct image_diff {
/* One callback for each kind of metadata: feature, broker, topic, config … */
#define KIND(name, map)                                                                                      \
    void (*name)(void *arg, const struct image_##name *before, const struct image_##name *after);
#define INDEX(name, map)
#include "metadata/kinds/kinds.def"
    void (*partition)(void *arg, const struct image_topic *topic, const struct image_partition *before,
                      const struct image_partition *after);
    void *arg;
};
/* Calls the callbacks in `ops` for each difference between the two images. If `before` is NULL, everything in
 * `after` is reported as new. */
void image_diff(const struct image *before, const struct image *after, const struct image_diff *ops);
/* Returns true if both images hold the same metadata. Ignores which users own the metadata, the deleted
 * topics, and the offset, epoch and time of the last record. */
bool image_equal(const struct image *a, const struct image *b, struct heap *h);
/* Returns a hash of the metadata. Equal images have equal hashes, also in different processes. */
uint64_t image_hash(const struct image *i, struct heap *h);
/* Returns image_hash() of `after`, given that `hash` is image_hash() of `before`. The cost is proportional to
 * the difference between the two images. */
uint64_t image_hash_after(uint64_t hash, const struct image *before, const struct image *after,
                          struct heap *h);

/* An iterator that lists the image as metadata records, in a fixed order. Replaying these records on an empty
 * draft gives the same image. */
struct image_records {
    const struct image *image;
    int map; /* the map being listed (enum image_map); after the last map comes the next producer id */
    struct pmap_iter values;
    const struct image_topic *topic; /* the topic whose partitions are listed next, or NULL */
    struct image_partitions partitions;
};
struct image_records image_records(const struct image *i);
/* Puts the next record into `out`, or returns false at the end. The record points into the image. */
bool image_records_next(struct image_records *w, struct meta_record *out);
