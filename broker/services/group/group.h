/* The logic of the group coordinator, for one partition of __consumer_offsets: the groups' members,
 * generations and committed offsets. This "core" does no I/O, and works in "steps": step/step.h says how it
 * is driven. group_coordinator.c lists its functions in a struct coordinator_kind; those functions take their
 * struct groups as `void *core`.
 *
 * Memory: a request that would add to a group is refused with COORDINATOR_NOT_AVAILABLE unless
 *         base/fairness/growth.h allows the growth. The limit applies to the whole heap of groups_new(),
 *         which other partitions may share. Each group counts in the account of the user who owns it
 *         (step/owner.h).
 * Always: 1. The stored state changes only by records. groups_appended() applies the records of a step, and
 *            groups_replay() the records of the log, both by the same code.
 *         2. A classic group that is Stable has a leader among its members, and a protocol that all members
 *            know. The group's generation, with all assignments, is in the log.
 *         3. The generation never decreases, not even after a coordinator failover.
 *         4. groups_due() is never later than the first deadline. */
#pragma once
#include "broker/services/step/step.h"
#include "proto/schema/ListGroups.h"

struct ListGroupsRequest;
struct groups;
struct image;

/* The protocols in which the coordinator computes the assignments. */
enum group_protocol { PROTOCOL_CONSUMER, PROTOCOL_SHARE, PROTOCOL_STREAMS, GROUP_PROTOCOLS };

/* The timing settings that consumer, share and streams groups each have. PROTOCOL stands for one of those
 * three words. A single group may override the settings, with consumer.session.timeout.ms and so on. */
struct group_timing {
    int32_t session_timeout_ms;     /* group.PROTOCOL.session.timeout.ms */
    int32_t heartbeat_interval_ms;  /* group.PROTOCOL.heartbeat.interval.ms */
    int32_t assignment_interval_ms; /* group.PROTOCOL.assignment.interval.ms */
};

/* The settings in force for one streams group. */
struct streams_settings {
    int32_t standbys;         /* streams.num.standby.replicas */
    int32_t initial_delay_ms; /* streams.initial.rebalance.delay.ms */
    const char *const *tags;  /* streams.rack.aware.assignment.tags */
    int32_t tags_n;
};

struct group_config {
    int32_t min_session_timeout_ms;     /* group.min.session.timeout.ms */
    int32_t max_session_timeout_ms;     /* group.max.session.timeout.ms */
    int32_t initial_rebalance_delay_ms; /* group.initial.rebalance.delay.ms */
    int32_t max_size;                   /* group.max.size */
    int32_t offset_metadata_max_bytes;  /* offset.metadata.max.bytes */
    int64_t offsets_retention_ms;       /* offsets.retention.minutes */
    int64_t offsets_retention_check_ms; /* offsets.retention.check.interval.ms */
    size_t new_id_max_bytes;            /* max.new.id.bytes */
    size_t request_max;                 /* the memory limit of one request; 0 for no limit */
    struct accounts *accounts;          /* the accounts of the users who own groups (step/owner.h) */
    size_t memory_max;                  /* the limit on the heap of groups_new(); 0 for no limit */
    int32_t record_max_bytes;           /* max.message.bytes of __consumer_offsets */
    struct group_timing timing[GROUP_PROTOCOLS];
    int32_t share_max_size; /* group.share.max.size */

    /* Settings of the consumer protocol (KIP-848). */
    int32_t consumer_max_size;          /* group.consumer.max.size */
    struct slice consumer_assignors[2]; /* group.consumer.assignors: range, uniform; in the order given */
    /* Whether group.consumer.migration.policy allows converting a classic group into a consumer group
     * (`upgrade`), and back (`downgrade`). The policy "bidirectional" sets both. */
    bool upgrade, downgrade;
    int64_t regex_refresh_ms; /* group.consumer.regex.refresh.interval.ms */
    /* Finds the topics whose whole name matches a regular expression, and that the client of the request `by`
     * may describe. `topics` is allocated from `a`. With image == NULL, only validates the expression.
     * Returns E_INVALID_REGULAR_EXPRESSION if the expression is invalid or matching takes too long. Returns
     * E_PENDING if the result isn't ready; a later heartbeat then tries again. If this pointer is NULL,
     * regular expressions aren't supported. */
    enum err (*topics_matching)(void *arg, const struct image *image, struct slice regex,
                                const struct step_request *by, struct arena *a, struct slice **topics,
                                int32_t *n);
    /* Overrides the broker's settings in `timing` with the settings of one group. If this pointer is NULL,
     * groups have no settings of their own. */
    void (*timing_of)(void *arg, enum group_protocol protocol, struct slice group,
                      struct group_timing *timing);

    int32_t streams_max_size; /* group.streams.max.size */
    /* Returns the settings of one streams group, which may point into `a`. If this pointer is NULL, all those
     * settings are zero. */
    struct streams_settings (*streams_settings_of)(void *arg, struct slice group, struct arena *a);
    void *arg;
};

/* The types of `in` and `out` in a struct step_request for the group coordinator. They are the generated
 * structs of the request's `api`:
 *
 *     JoinGroup SyncGroup Heartbeat LeaveGroup OffsetDelete    as the client sent it
 *     OffsetCommit    topics have their name, also where the client sent an id; topic_id is stored if it isn't zero
 *     TxnOffsetCommit comes as an OffsetCommit with a `producer`: of version 9 if the client's version is 6 or more, else of version 8
 *     OffsetFetch     always in the form of version 8 and later (`groups`), whatever `version` says; topics have their name
 *     DeleteGroups    exactly one group
 *     DescribeGroups  only the groups of this partition; the response has them in the same order
 *     ListGroups      the response has the groups of this partition; the handler joins the partitions' responses
 *     ConsumerGroupHeartbeat    as the client sent it; the handler has already refused topics that the client may not describe
 *     ConsumerGroupDescribe     only the groups of this partition; the response has them in the same order
 *     StreamsGroupHeartbeat     as ConsumerGroupHeartbeat, but `out` is the struct of streams_heartbeat.h
 *     StreamsGroupDescribe      `in` is one group's id, a struct slice; `out` is the group's DescribedGroup, without the id
 *     ShareGroupHeartbeat       as ConsumerGroupHeartbeat
 *     ShareGroupDescribe        `in` is one group's id, a struct slice; `out` is the group's entry in the response
 *     DescribeShareGroupOffsets as ShareGroupDescribe; the entry gets the initialized partitions, without their offsets
 *     AlterShareGroupOffsets DeleteShareGroupOffsets    `out` has an entry for each entry of `in`; entries with an error are skipped
 *     UndeleteOffsets           `in` is a struct offsets_undeletion; `out` is this partition's entry in the response
 *
 * A LeaveGroup of version 0-2 needs no conversion. The handler leaves out topics that don't exist or that the
 * client may not see, and groups that the client may not use. The handler itself adds the errors for those
 * topics and groups to the response.
 *
 * `in` and `client_id` are read during groups_request() only, but `out` may point into `in`. The memory limit
 * of the request's arena also limits the request's records. */

struct offsets_undeletion {
    struct uuid deleted_id, topic_id; /* the topic's ids before its deletion and now */
    const int64_t *end_offsets;       /* of the undeleted topic's partitions */
    int32_t n_end_offsets;
    size_t max_bytes; /* limits the records of one request, which then has to be repeated */
};

/* Returns the offset that a group gets back for its old `offset`. If the undeleted partition has lost records,
 * the offset is lowered, so that the group doesn't skip the records that are written there next. */
static inline int64_t undeleted_offset(const struct offsets_undeletion *u, int32_t partition, int64_t offset)
{
    return partition < u->n_end_offsets ? min(offset, max(u->end_offsets[partition], 0)) : offset;
}

/* Puts an error of the coordinator, such as COORDINATOR_LOAD_IN_PROGRESS or NOT_COORDINATOR, into the
 * response where Kafka puts it for that API: at the top level, or for each group, topic, partition or member.
 * Overwrites `out`. */
void group_refuse(struct step_request *r, enum err err);
/* Returns an equivalent ListGroups request whose lists of filters are short. That bounds the work, because
 * each group is compared with each filter. Any loop may call it. */
const struct ListGroupsRequest *groups_list_prepare(const struct ListGroupsRequest *in, struct arena *a);

/* Creates the empty state of one partition's groups. `seed` is for hash maps. groups_configure() can change
 * the settings later. */
struct groups *groups_new(struct heap *heap, uint64_t seed, const struct group_config *config);
void groups_configure(struct groups *gs, const struct group_config *config);
/* Sets the metadata image in which topics are looked up. The image must stay valid until the next call of
 * this function has returned. Call it at least once before groups_loaded(). Groups whose assignments the
 * coordinator computes notice changed topics at their next heartbeat. */
void groups_adopt_image(struct groups *gs, const struct image *image);
/* Refuses the waiting requests with `err`, in fx->responses, and frees all state. Call it when this broker no
 * longer leads the partition, or stops. */
void groups_close(void *core, enum err err, struct step_effects *fx);

/* Applies one record of __consumer_offsets to the groups. To load the partition, call this for each record in
 * order, and then call groups_loaded(), which restarts the members' session timeouts. Until then, the caller
 * must refuse every request. A null value is a tombstone. Records of kinds that weir doesn't know are
 * skipped. An error means that the record can't be read: nothing of the record was applied, and loading may
 * go on. */
enum err groups_replay(void *core, struct slice key, struct slice value, struct slice owner);
/* Like groups_replay(), for a record that belongs to a transaction. The record takes effect when the
 * transaction is committed. */
enum err groups_replay_pending(void *core, int64_t producer_id, struct slice key, struct slice value,
                               struct slice owner);
void groups_loaded(void *core, struct step_time now, struct step_effects *fx);
/* Applies a transaction's commit or abort marker to the offsets that the transaction has written. It is
 * called both for a marker that was just appended and for one that is replayed. */
void groups_transaction_ended(void *core, int64_t producer_id, bool commit);

/* Decides a request to the group coordinator. Afterwards the request is either in one of the lists of `fx`,
 * such as the responses to send, or waits inside the coordinator. For a JoinGroup or SyncGroup, `in` and
 * `client_id` aren't used after this call, and `out` doesn't point into them, so the caller may free them. */
void groups_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx);
/* Returns the regular expression that groups_request() would now have to match against the topics for `r`, or
 * an empty text if there is none. The caller can then do that slow search beforehand, in steps. The text is
 * valid until the request ends or the groups change. */
struct slice groups_regex_due(const struct groups *gs, const struct step_request *r, struct step_time now);
/* Handles the expired deadlines of one group only, so that the call stays short. Call it again while
 * groups_due() <= now.ms. */
void groups_tick(void *core, struct step_time now, struct step_effects *fx);
int64_t groups_due(const void *core); /* Returns when groups_tick() next has work, or INT64_MAX for never. */
/* Tells the coordinator that a topic was deleted. The next ticks then delete the offsets that were committed
 * for this topic, but not the offsets for a later topic of the same name. Call it even while the groups are
 * being loaded, because their log may have offsets from before the deletion. */
void groups_topic_deleted(struct groups *gs, struct slice topic, struct uuid topic_id);
/* Like groups_topic_deleted(), for a topic that may have been deleted long ago. Offsets without a topic id
 * stay, because they may belong to a later topic. Call it when the image gains or loses the entry with which
 * the topic can be undeleted: the topic's saved offsets (saved_offsets.c) go with that entry. */
void groups_check_deleted_topic(struct groups *gs, struct slice topic, struct uuid topic_id);

/* Tells the coordinator the result of appending the records of its last step (the handling of one request or
 * tick). With E_OK, the records are applied, and the step's responses are final. If the append failed, the
 * requests that depend on the records are refused with `err`, in fx->responses, and nothing else changes. The
 * event loop must do nothing else between the step and this call. */
void groups_appended(void *core, struct step_effects *fx, enum err err, struct step_time now);

/* ---- Reading all committed offsets in steps, for the metrics ---- */

/* A position in a map: map_next()'s cursor before and after the current value. */
struct walk_place {
    uint32_t before, after;
};
/* The cursor of groups_walk_offsets(), which reads all committed offsets in many calls. Zero it before the
 * first call. The groups may change between the calls. */
struct offsets_walk {
    struct walk_place group, topic;
    uint32_t partition;
};
struct partition_offset {
    int32_t partition;
    int64_t offset;
    int64_t moved_ms; /* wall clock: since when the committed offset has had this value */
    /* The longest of the recent times between two changes of the committed offset. 0 if the offset hasn't
     * changed yet. */
    int64_t pace_ms;
};
enum { LEFT_OVER_MAX = 16 };
struct walked_group {
    /* Topics for which the group still has offsets, although none of its members subscribes to them. A group
     * without members has no such topics. */
    struct uuid *left_over;
    int32_t n_left_over;
    int32_t members;
    /* The group has only ever committed offsets and never had members, as with consumers that call
     * assign(). */
    bool chooses_partitions;
    uint64_t rebalances;           /* the number of rebalances since this coordinator loaded the group */
    const char *keeps_rebalancing; /* why the group keeps rebalancing; NULL if it doesn't */
    /* The group's consumers have ended three times within this time up to now, and were started again in
     * between. 0 if they don't keep restarting. */
    int64_t restarting_ms;
};
struct walked_offsets {
    struct partition_offset *v; /* the caller sets `v` and `capacity` */
    int32_t capacity;
    int32_t n;
    int32_t seen;       /* the work of this call: the offsets looked at, including those that were left out */
    struct slice group; /* the group's id; valid until the groups change */
    const char *state;  /* the group's state, as in ListGroups; a static string */
    struct uuid topic_id;
    bool ends_group; /* all offsets of `group` have been returned, and `facts` is set */
    struct walked_group facts;
    struct uuid left_over[LEFT_OVER_MAX]; /* the storage for facts.left_over */
};
/* Puts the next committed offsets into `out`: those of one group for one topic, or perhaps none. Returns
 * false when all groups have been read. The oldest group comes first. Negative offsets, and offsets of
 * deleted topics, are left out. now_ms is monotonic, like step_time.ms. */
bool groups_walk_offsets(const struct groups *gs, struct offsets_walk *walk, int64_t now_ms,
                         struct walked_offsets *out);
