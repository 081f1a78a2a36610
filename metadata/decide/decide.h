/* Helpers that the controller's decisions (metadata/controller.h) share: errors for responses, checks of
 * requests, and the placement of replicas. */
#pragma once
#include "base/fairness/growth.h"
#include "metadata/controller.h"

/* An error code and its message, for a response. If `text` is null, the broker supplies a message
 * (broker/request/refusal.h). */
struct api_error {
    enum err err;
    struct slice text;
};
#define API_OK ((struct api_error){.err = E_OK})
/* Builds an error with a message, which is truncated to the protocol's longest string. */
struct api_error api_error(struct ctl_out *o, enum err err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Builds an error without a message, for an error code whose standard text (base/err.h) says enough. */
struct api_error api_error_plain(enum err err);
/* Stores the error in the ErrorCode and ErrorMessage fields of a response. */
void api_error_set(struct api_error e, int16_t *code, struct slice *text);
/* QUOTED(s) gives the two arguments for "%.*s" in an error message. It truncates the text to
 * QUOTED_BYTES_MAX, because a response may repeat the message for thousands of partitions. */
enum { QUOTED_BYTES_MAX = 500 };
#define QUOTED(s) STR_HEAD(s, QUOTED_BYTES_MAX)

/* The most log directories that one broker may have. */
enum { DIRS_MAX = 1000 };
/* Returns false if the record is too large for the metadata log, where a record can't be split between
 * batches. Call this for each record whose lists come from a request. */
bool record_fits(struct ctl_out *o, const struct meta_record *r);

/* Checks a topic's name. Returns E_OK, or E_INVALID_TOPIC_EXCEPTION with Kafka's reason. */
struct api_error check_topic_name(struct ctl_out *o, struct slice name);
/* Returns a topic's setting from the first source that has it: the topic, this node's dynamic settings, the
 * default of all brokers, this node's static settings, Kafka's default. */
struct slice topic_setting(const struct image *tip, const struct ctl_rules *rules, struct slice topic,
                           const char *name);
/* Returns E_TOPIC_DELETION_DISABLED if deletion.protection.enable forbids to delete the topic. The message
 * says how to lift the protection. Every decision that removes a topic must call this function first. */
struct api_error check_deletion_protection(const struct image *tip, struct ctl_out *o,
                                           const struct image_topic *t);
/* Checks that a new topic's name is valid, is free, and can't be confused with another topic's name. */
struct api_error check_new_name(const struct image *tip, struct ctl_out *o, struct slice name);
/* One change of a setting. A null `value` removes the setting. check_configs() checks that a resource's
 * settings would be valid after `n` such changes. */
struct config_change {
    struct slice name;
    struct slice value;
};
struct api_error check_configs(const struct image *tip, struct ctl_out *o, enum config_resource type,
                               struct slice resource, const struct config_change *v, int n);

/* Charges the number of changed partitions to the client's controller_mutation_rate. Returns
 * E_THROTTLING_QUOTA_EXCEEDED if the quota is used up. Requests with a version below `strict_since` don't
 * know that error, so their changes are made, and the client must wait afterwards. */
struct api_error spend_mutations(struct ctl_out *o, int strict_since, int64_t partitions);
/* Returns how long the client must wait because of its controller_mutation_rate: the response's
 * ThrottleTimeMs. */
int32_t mutations_delay_ms(const struct ctl_out *o);

/* Reserves memory for records that add to the metadata; call it before writing the records. Returns
 * E_POLICY_VIOLATION if the limit on the metadata's memory, o->rules->memory_max, leaves no room for the
 * requesting user o->user (base/fairness/growth.h). Call it only for requests of clients, because broker
 * registrations and leader changes must always succeed. */
struct api_error reserve_memory(const struct image *tip, struct ctl_out *o, struct growth growth);
/* Returns by how many bytes the memory of a resource's settings would grow with the `n` changes in `v`. */
size_t configs_growth(const struct image *tip, struct slice owner, enum config_resource type,
                      struct slice resource, const struct config_change *v, int n);
#define NO_MEMORY_TEXT                                                                                       \
    "This user can't add to the metadata, which is near its memory limit. Delete what isn't needed."

/* Writes the metadata records that must come before the ELR feature (KIP-966) is enabled. These records make
 * min.insync.replicas the same for all brokers. */
void emit_elr_prerequisites(const struct image *tip, struct ctl_out *o);

/* ---- deleted_topics.c ---- */

/* Writes the records that delete the topic, and that remember the topic for an undeletion. */
void emit_topic_removal(const struct image *tip, struct ctl_out *o, const struct image_topic *t);
/* Writes the record after which a deleted topic can't be undeleted, and the brokers remove its files. */
void emit_forgetting(struct ctl_out *o, struct uuid deleted_id, bool glued);

/* ---- tiers.c ---- */

/* Checks that the `n` changes in `v` to the settings of a topic or broker obey the rules of tiered storage.
 * check_configs() calls this function. */
struct api_error check_tiering(const struct image *tip, struct ctl_out *o, enum config_resource type,
                               struct slice resource, const struct config_change *v, int n);
/* Writes the record that removes a partition's tiered-storage state from the metadata. Call it for each
 * partition before tiering is turned off for the topic. */
void emit_tier_removal(const struct image *tip, struct ctl_out *o, const struct image_topic *t,
                       const struct image_partition *p);

/* ---- placement.c ---- */

struct placer;
/* Creates a placer, which chooses `replicas` brokers for each new partition. Returns
 * E_INVALID_REPLICATION_FACTOR, with Kafka's message, if the cluster's brokers can't hold that many
 * replicas. */
struct api_error placer_new(const struct image *tip, struct ctl_out *o, int replicas, struct placer **out);
/* Chooses the brokers for the next partition, and stores their ids in `replicas`, the leader first. */
void placer_next(struct placer *p, int32_t *replicas);
/* Copies the placer, which chooses brokers for new partitions, into the arena `a`. A request that the
 * controller handles in several steps can then keep the placer between those steps. */
struct placer *placer_copy(const struct placer *p, struct arena *a);
/* Returns true if the broker may get new replicas: it is neither cordoned, nor listed as leaving the
 * cluster. */
bool broker_takes_replicas(const struct image *tip, const struct image_broker *b);
/* Returns true if the broker is registered, unfenced, and not shutting down. */
bool broker_is_active(const struct image *tip, int32_t id);
/* Writes the record that creates a partition. The ISR gets the healthiest of the replicas whose brokers are
 * active. Returns false if no replica is on an active broker. */
bool partition_emit(const struct image *tip, struct ctl_out *o, struct uuid topic, int32_t index,
                    struct ids replicas, struct slice owner, bool glued);
/* Checks a list of replicas that a client has chosen for a partition. `current` has the partition's replicas
 * so far, which may stay even on cordoned brokers. `factor` is the required number of replicas, or -1 if any
 * number will do. */
struct api_error check_manual_assignment(const struct image *tip, struct ctl_out *o, struct ids replicas,
                                         struct ids current, int factor);
