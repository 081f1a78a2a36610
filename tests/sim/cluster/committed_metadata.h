/* A small, independent model of the committed records of __cluster_metadata, with the offset of each change. Responses to clients are
 * checked against it.
 *
 * Always: a broker's epoch only grows, and every change to the broker names the newest epoch;
 *         no incarnation has two epochs, and no epoch has two incarnations;
 *         the ISR and the ELR are disjoint subsets of the replicas, and the leader is in the ISR;
 *         a broker that joins an ISR is registered and not fenced;
 *         a new leader was in the ISR or ELR, or the ISR was empty and a witness is back, or the partition is marked as recovering;
 *         with ELR on, a broker that registers with new disks is in no ISR or ELR, unless it is the only replica;
 *         a leader is registered and not fenced, unless it is the only replica;
 *         no topic name is used twice (see create_pending in admin_client_internal.h), unless reuses_names is set.
 * A violation fails a SIM_CHECK(). */
#pragma once
#include "base/containers/vector.h"
#include "metadata/batches.h"
#include "tests/sim/sim.h"

enum { MODEL_NODES = 16, MODEL_DIRS = 4, MODEL_PARTS = 8, MODEL_NAME = 40 };
#define MODEL_NEVER INT64_MAX
#define MODEL_ELR   "eligible.leader.replicas.version"

struct model_part { /* a partition's state from the offset `from` on */
    int64_t from;
    int32_t leader, leader_epoch, partition_epoch;
    int32_t preferred;                     /* the first of the replicas */
    uint32_t isr, replicas, elr, last_elr; /* bit sets of brokers */
    /* These two also cover earlier states within the same batch. No image shows those, but a response may report them. */
    uint32_t ever_replicas; /* every broker that was a replica */
    bool preferred_led;
    bool recovering;
};

struct model_topic {
    char name[MODEL_NAME];
    struct uuid id;
    int64_t made, gone;              /* offsets; gone is MODEL_NEVER while the topic exists */
    int64_t parts_from[MODEL_PARTS]; /* the offset at which each partition was created */
    struct model_part *part[MODEL_PARTS];
    int n_part[MODEL_PARTS];
    int n_parts;
};

struct model_config {
    int8_t type;
    char resource[MODEL_NAME], name[MODEL_NAME], value[MODEL_NAME];
    int64_t at;
};

struct model_level { /* a feature's level from the offset `from` on */
    char name[MODEL_NAME];
    int16_t level;
    int64_t from;
};

struct model_broker {
    bool registered, fenced;
    int64_t epoch, removed_at;
    struct uuid dirs[MODEL_DIRS];
    int n_dirs;
    struct uuid incarnation;
    uint64_t registrations, fencings, unfencings, leavings, removals;
};

struct model {
    struct heap *heap;
    int64_t offset;    /* of the last record; -1: none */
    bool reuses_names; /* a deleted topic may be created again */
    struct model_topic *topics;
    int n_topics, topics_capacity;
    struct model_config *configs;
    int n_configs, configs_capacity;
    struct model_level *levels;
    int n_levels, levels_capacity;
    struct model_broker brokers[MODEL_NODES];
    bool in_transaction;
    VECTOR(struct meta_record) held; /* its records so far */
    struct arena held_arena;
};

void model_init(struct model *t, struct heap *h);
void model_batch(struct model *t, const struct batch_content *c);
/* Returns the newest topic with that name; NULL: it was never created. */
const struct model_topic *model_topic(const struct model *t, const char *name);
const struct model_topic *model_topic_id(const struct model *t, const struct uuid *id);
/* Did that setting ever have that value? */
bool model_had(const struct model *t, int8_t type, const char *resource, const char *name, const char *value);
/* These three look at all states from offset `since` on. model_level(): was the feature ever at that level? model_elected(): did the
 * preferred replica ever lead, or did the partition change at all (Kafka counts any record as success)? model_replicated(): were all
 * these brokers replicas of the partition? */
bool model_level(const struct model *t, const char *name, int level, int64_t since);
bool model_elected(const struct model_topic *t, int part, int64_t since);
bool model_replicated(const struct model_topic *t, int part, uint32_t replicas, int64_t since);
bool model_unfenced(const struct model *t,
                    uint32_t brokers); /* true if all brokers in the bit set are unfenced */
