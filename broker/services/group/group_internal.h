/* The structs and functions that the files of the group coordinator share. README.md lists the files.
 *
 * A "classic" group uses JoinGroup and SyncGroup, and one of its members computes the assignment. In a
 * "modern" group the coordinator computes the assignment: that is a consumer group (KIP-848), a share group
 * or a streams group. A "step" is one call into the coordinator, whose records are appended and then applied
 * (step/step.h). A function named *_record_*() adds a record to the current step. */
#pragma once
#include "base/containers/deadlines.h"
#include "base/containers/map.h"
#include "broker/services/group/assignor.h"
#include "broker/services/group/group.h"
#include "broker/services/group/group_type.h"
#include "broker/services/group/rebalances.h"
#include "broker/services/step/owner.h"
#include "metadata/image.h"
#include "proto/records/ConsumerGroupRegularExpression.h"
#include "proto/records/OffsetCommit.h"
#include "proto/records/SavedOffset.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/OffsetFetch.h"
#include "proto/stored_record.h"

#define NEVER INT64_MAX

/* A classic member's subscription or assignment is a message nested in a bytes field. Such a message may have
 * this many array elements, as a request may. */
enum { NESTED_ELEMENTS_MAX = 50000 };

/* The context of one "step", which is one call into the group coordinator, for a request or a timeout. It has
 * the current time, and collects the records and responses that result. */
struct step {
    struct groups *gs;
    struct step_time now;
    struct step_effects *fx;
    const struct step_request *request; /* the request that the step decides; NULL if there is none */
    /* The request's user, if the request may enlarge a group; otherwise NULL. */
    struct account *user;
    /* While a StreamsGroupHeartbeat is decided, the topology of the streams group. The resulting records need
     * the topology to name tasks. */
    const struct topology *topology;
    /* The records of this request or tick would make a group subscribe to more topics than
     * limits_allow_topics() allows. */
    bool too_many_topics;
};

/* The work that can be finished only once it is known whether the records of a request or tick could be
 * appended. The coordinator notes that work here when it decides, and groups_appended() finishes the work. */
struct unfinished {
    struct group *assigned; /* the classic group whose assignments are among the step's records */
    /* The ids of the group and of the member whose session timeout starts when the new records are
     * applied. */
    struct slice session_group;
    struct slice session_member;
    /* The new records convert session_group from a classic group into a consumer group; its members still use
     * the classic protocol. */
    bool upgraded;
    const struct streams_beat *streams_beat; /* the heartbeat of a streams group that the step decided */
    /* A temporary struct groups with the classic group that will replace a consumer group. */
    struct groups *downgraded;
    /* A call to the share coordinator, which begins when the records are applied. */
    struct share_task *share_task;
    struct rebalance_reason reason; /* why the group rebalances, if the step begins a rebalance */
    bool deletes_topic; /* the step's records delete offsets of the first topic in groups.deleted_topics */
};

struct groups {
    struct heap *heap;
    uint64_t seed;
    struct group_config config;
    struct map by_id; /* group id → struct group */
    /* Producer id → struct transaction, for the open transactions that have committed offsets. */
    struct map transactions;
    struct map by_topic;  /* topic name → the oldest struct topic_offsets of that topic, in any group */
    uint64_t commits;     /* number of offset records applied so far */
    struct arena scratch; /* memory for the record that is being applied */
    const struct image *image;
    uint32_t images;            /* incremented for each new metadata image */
    uint32_t topic_sets;        /* incremented when topics have been created or deleted */
    struct deadlines deadlines; /* the next deadline of each group (struct group.due) */
    int64_t check_due;          /* when to look for expired offsets */
    uint32_t check_from;        /* where the search for expired offsets resumes: a cursor of map_next() */
    /* Deleted topics whose committed offsets are still to be deleted (struct deleted_topic.link). */
    struct list deleted_topics;
    int64_t deletion_due; /* when the next batch of a deleted topic's offsets may be deleted */
    /* The saved offsets of deleted topics (saved_offsets.c); NULL until the first one is saved. */
    struct groups *saved;
    bool is_unlisted; /* true in `saved`, whose groups take no room in a ListGroups response */
    bool loaded;
    /* Work of the last request or tick that groups_appended() finishes once the records are appended. */
    struct unfinished unfinished;
};

/* ---- groups.c ---- */

enum group_state { GROUP_EMPTY, GROUP_PREPARING_REBALANCE, GROUP_COMPLETING_REBALANCE, GROUP_STABLE };

/* For each protocol of a JoinGroup request, such as "range", counts how many of the group's classic members
 * support that protocol. */
struct votes {
    struct map protocols; /* name → struct protocol_votes */
    uint32_t members;
    uint32_t scans; /* incremented for each scan of one member's list of protocols */
};

/* The state of a classic group. */
struct classic_group {
    enum group_state state;
    int32_t generation;
    /* Wall clock; -1 if the group was loaded from an old record that lacks this time. */
    int64_t state_since_ms;
    struct slice protocol_type; /* null in a simple group, which has offsets and never had members */
    struct slice protocol;      /* null before the first generation and in an empty group */

    struct map members;        /* id → struct member */
    struct map static_members; /* group.instance.id → struct member */
    /* Id → struct joining: member ids that were handed out, but whose members haven't joined yet. */
    struct map joining;
    struct votes votes;
    struct member *leader;    /* NULL if the group has no members */
    uint32_t waiting_to_join; /* members with a waiting JoinGroup */
    uint32_t sync_pending;    /* members of this generation that haven't sent SyncGroup */

    /* The next fields apply while the group is in PREPARING_REBALANCE. If the group was empty before
     * (`initial`), it waits initial_delay_ms for more members. That wait repeats as long as new members join,
     * until initial_left_ms is used up. */
    bool initial;
    bool member_added;
    int32_t initial_delay_ms;
    int32_t initial_left_ms;
    int64_t join_due;
    int64_t sync_due;

    size_t stored_bytes; /* the size of the group's heap when its last record was written */
    /* Unused memory that keeps the group's size from falling below stored_bytes, which a new coordinator
     * needs to load the group; see classic_keep_reserve(). */
    struct slice reserve;
};

struct group {
    struct slice id;
    struct account *owner; /* the account in which the group's memory counts (step/owner.h) */
    /* Two child heaps of groups.heap, whose usage is the group's size: `offsets_heap` for the committed
     * offsets, and `heap` for everything else. */
    struct heap *offsets_heap;
    struct heap *heap;
    struct map topics; /* the committed offsets: topic name → struct topic_offsets */
    /* When the coordinator next checks the group's timeouts; no deadline in the group is earlier. */
    struct deadline due;
    struct rebalance_history rebalances;
    const struct group_type *type;
    union { /* only the files of the group's type use this state */
        struct classic_group classic;
        struct modern_group *modern;
    };
};

/* Returns the epoch or generation after `epoch`. A stored record may have any number, so INT32_MAX wraps
 * around to INT32_MIN, as in Kafka. */
static inline int32_t group_next_epoch(int32_t epoch)
{
    return epoch < INT32_MAX ? epoch + 1 : INT32_MIN;
}

uint32_t group_member_count(const struct group *g);
/* Turns `g` into an empty classic group, and frees the state of its previous type. The group's committed
 * offsets stay. */
void group_clear(struct groups *gs, struct group *g);
/* Applies a group's tombstone: drops its members, and the group itself if it has no committed offsets. */
void group_end(struct groups *gs, struct group *g);

/* Looks a topic up in the coordinator's metadata image. Returns NULL if the image has no such topic. */
const struct image_topic *group_topic_by_name(const struct groups *gs, struct slice name);
const struct image_topic *group_topic_by_id(const struct groups *gs, struct uuid id);
struct group *group_find(const struct groups *gs, struct slice id);
struct group *group_new(struct groups *gs, struct slice id, int64_t wall_ms);
/* Makes the user `name` the group's owner. With a null name, the group keeps its owner. */
void group_set_owner(struct groups *gs, struct group *g, struct slice name);
/* Returns the name of the user who will own the group `id` once the current request or tick has taken effect.
 * The owner is the user in whose account the group's memory counts. The new records for that group carry this
 * name. */
struct slice group_next_owner(const struct step *s, struct slice id);
void group_drop(struct groups *gs, struct group *g);
/* Makes sure that the group gets a tick, which checks the group's timeouts, at the time `ms` or earlier.
 * Nothing changes if an earlier tick is scheduled. So if a deadline is postponed, as with each heartbeat, the
 * group gets one early tick that does nothing. */
void group_wake_no_later_than(struct groups *gs, struct group *g, int64_t ms);

struct step group_step_begin(struct groups *gs, struct step_time now, struct step_effects *fx);
/* Both functions queue the response to `r`. With group_respond(), the response is sent at once. With
 * group_respond_committed(), the response is sent when the high watermark has passed all records that the
 * coordinator has written so far. */
void group_respond(struct step *s, struct step_request *r);
void group_respond_committed(struct step *s, struct step_request *r);

/* Record types of __consumer_offsets. */
enum {
    LEGACY_OFFSET_COMMIT_RECORD = 0,
    OFFSET_COMMIT_RECORD = 1,
    GROUP_METADATA_RECORD = 2,
    SAVED_OFFSET_RECORD = 28672
};
/* Adds a record of __consumer_offsets to those that the step appends. With value == NULL, the record is a
 * tombstone. */
void group_record_add(struct step *s, int16_t type, const void *key, int value_version, const void *value);

/* ---- members.c ---- */

typedef struct JoinGroupRequest_JoinGroupRequestProtocol member_protocol;

struct member_protocols {
    int32_t n;
    /* In the member's order of preference; the bytes that they point to follow the array. */
    member_protocol v[];
};

/* What the coordinator remembers of a member, to detect a stale offset commit that arrives late on an
 * abandoned connection. A commit may be stale if its connection was opened before `connected_ns`. */
struct commit_order {
    int64_t connected_ns; /* when the newest connection on which the member has committed was opened */
    /* The member hasn't committed an offset since the coordinator loaded the member. connected_ns is then the
     * time of loading. */
    bool unknown;
};

struct member {
    struct slice id;
    struct slice instance_id; /* group.instance.id; null for a dynamic member */
    struct slice client_id;
    struct slice client_host;
    struct member_protocols *protocols;
    struct slice assignment;
    int32_t rebalance_timeout_ms;
    int32_t session_timeout_ms;
    /* When the session expires; the member is removed then, unless it waits for a response. */
    int64_t deadline;
    struct commit_order commit_order;
    struct step_request *join; /* the member's JoinGroup, while it waits for the end of the rebalance */
    struct step_request *sync; /* the member's SyncGroup, while it waits for the leader's assignment */
    /* The member has never had a JoinGroup response, so it can't send heartbeats. */
    bool is_new;
    bool sync_pending;
};

struct protocol_votes {
    struct slice name;
    uint32_t members; /* how many members support this protocol */
    uint32_t votes;
    /* The value of votes.scans when this protocol was last counted. It makes a protocol count only once,
     * even if a member names it twice. */
    uint32_t counted;
    uint8_t text[];
};

struct joining {
    struct slice id;
    int64_t deadline;
    uint8_t text[];
};

struct member_protocols *member_protocols_copy(struct heap *heap, const member_protocol *v, int32_t n);
bool member_protocols_same(const struct member_protocols *p, const member_protocol *v, int32_t n);
/* Counts one member's support for the protocols `p`. `p` is NULL for a member of the consumer protocol
 * (KIP-848), which isn't counted. */
void votes_add(struct votes *votes, const struct member_protocols *p);
void votes_remove(struct votes *votes, const struct member_protocols *p);
/* Returns true if at least one of the JoinGroup protocols in `v` is supported by all members that votes_add()
 * has counted. */
bool votes_agree(const struct votes *votes, const member_protocol *v, int32_t n);
struct member *group_member_new(struct group *g, struct slice id, struct slice instance_id,
                                struct slice client_id, struct slice client_host);
/* Adds a member, whose protocols must be set already, to a classic group. The member becomes the leader if
 * the group has no leader. */
void group_member_add(struct group *g, struct member *m);
/* Removes a member from a classic group. The member must have no waiting JoinGroup or SyncGroup. */
void group_member_remove(struct group *g, struct member *m);
void group_member_rename(struct group *g, struct member *m, struct slice id);
void group_member_protocols_set(struct group *g, struct member *m, const member_protocol *v, int32_t n);
struct slice group_member_metadata(const struct member *m, struct slice protocol);
void group_member_assign(struct group *g, struct member *m, struct slice assignment);

/* Returns true if the group has this protocol type, and if one of the protocols in `v` is supported by all
 * the group's members. */
bool group_supports_protocols(const struct group *g, struct slice protocol_type, const member_protocol *v,
                              int32_t n);
/* Chooses the protocol of a classic group's next generation. Returns null if the members have no protocol in
 * common. The members of a classic group always have a common protocol, or they couldn't have joined. */
struct slice group_choose_protocol(struct group *g);
int32_t group_rebalance_timeout(const struct group *g);
/* For a classic group of the protocol type `consumer`: adds the topics that the members subscribe to, with
 * names from `arena`, to `topics`. Returns false if the topics are unknown, because the group hasn't finished
 * its first rebalance, or a member's subscription can't be decoded. */
bool group_collect_subscribed_topics(const struct group *g, struct arena *arena, struct map *topics);

/* ---- classic.c ---- */

enum err classic_join_check(const struct groups *gs, const struct JoinGroupRequest *in);
void classic_join(struct step *s, struct group *g, struct step_request *r);
void classic_join_refuse(struct step *s, struct step_request *r, struct slice member_id, enum err err);
void classic_sync(struct step *s, struct group *g, struct step_request *r);
void classic_heartbeat(struct step *s, struct group *g, struct step_request *r);
void classic_leave(struct step *s, struct group *g, struct step_request *r);
void classic_tick(struct step *s, struct group *g);
void classic_loaded(struct step *s, struct group *g);
void classic_rebalance(struct step *s, struct group *g);
/* Ends a classic group's rebalance, after the attempt to append the record with the group leader's
 * assignments. If `err` is E_OK, the group becomes Stable, and the waiting SyncGroup requests get their
 * assignments. Otherwise the assignments are dropped, and a new rebalance begins. */
void classic_on_assignments_appended(struct step *s, struct group *g, enum err err);
/* Returns the size of the largest group record that can be appended. */
size_t classic_record_limit(const struct groups *gs);
void classic_refuse_waiting(struct step *s, struct group *g, enum err err);
/* Finds a member of a classic group. Can fail with E_FENCED_INSTANCE_ID or E_UNKNOWN_MEMBER_ID. */
enum err classic_member_find(const struct group *g, struct slice id, struct slice instance_id,
                             struct member **out);
/* Restarts the member's session timeout. */
void classic_renew_session(struct step *s, struct group *g, struct member *m);

/* ---- classic_records.c ---- */

/* Adds the classic group's metadata record to the records that the coordinator is about to append. Pass
 * members == false for a group that has no generation yet; the record then lists no members. */
void classic_record_group(struct step *s, const struct group *g, bool members);
/* Keeps a classic group's memory use from falling below the size that the group had when its last record was
 * written. Members shrink or leave without a record. But after a failover, the new coordinator loads the
 * members as that record has them, and needs the memory. Call this after each change of the members. The
 * function does nothing for NULL or for a group of another type. */
void classic_keep_reserve(struct group *g);
/* Notes that the log now has the group's current state, and frees the memory that classic_keep_reserve()
 * held. */
void classic_on_stored(struct group *g);
void classic_record_end(struct step *s, const struct group *g);
enum err classic_replay(struct groups *gs, const struct proto_record *row, struct slice key,
                        struct slice value);

/* ---- classic_type.c ---- */

/* Initializes a group without state as an empty classic group. */
void classic_init(const struct groups *gs, struct group *g);
void classic_describe(struct step *s, struct step_request *r);

/* ---- consumer_records.c ---- */

/* Names of topics. */
struct names {
    struct slice *v; /* sorted, each once */
    int32_t n;
};

/* The state of a consumer, share or streams group: see membership.h. As in Kafka, "modern" is the opposite of
 * "classic". */
struct modern_group {
    struct heap *heap; /* the heap of `group` */
    struct group *group;
    const struct membership_type *type;
    union { /* the further state of a share group or a streams group */
        struct share_group *share;
        struct streams_group *streams;
    };
    int32_t epoch;
    /* Hash of the topics that members subscribe to, when the group's epoch began. */
    int64_t topics_hash;
    /* The epoch of the target assignment; -1 if there is no target assignment yet. */
    int32_t assignment_epoch;
    int64_t changed_ms;        /* wall clock of the group's last record, or of its loading */
    int64_t assignment_ms;     /* wall clock when the target assignment was computed; 0 if unknown */
    struct map members;        /* id → struct modern_member */
    struct map static_members; /* group.instance.id → struct modern_member */
    struct map topics;         /* name → struct subscribed_topic */
    /* The distinct subscriptions of the members: topic_names_key() → struct topic_list. */
    struct map lists;
    /* An estimate of the coordinator's work for all subscriptions: the sum of topic_names_weight() over
     * `lists`. */
    size_t lists_weight;
    size_t subscriptions; /* the number of subscribed topics, summed over all members */
    /* The partitions that a member has, or is still revoking: topic id and partition → struct
     * held_partition. */
    struct map held;
    struct map patterns;    /* regular expression → struct pattern */
    struct map subscribers; /* regular expression → struct subscribers */
    struct votes votes;
    /* The number of the metadata image (groups.images) with which topics_hash was last checked. */
    uint32_t images;
    struct hashed_topics {
        int64_t fingerprint, hash;
    } last_hashed; /* the last result of metadata_hash(), with a fingerprint of its input, as a cache */
};

/* Returns the state of the consumer group `g`. Returns NULL if `g` is NULL or isn't a consumer group. */
static inline struct modern_group *consumer_group_of(const struct group *g)
{
    return g && g->type == &consumer_type ? g->modern : NULL;
}

/* The topics that one regular expression matches. All members of the group that subscribe by that expression
 * share this struct. */
struct pattern {
    struct slice regex;
    struct names topics;
    int64_t resolved_ms; /* wall clock when the expression was last matched against the topics */
    /* The count of topic creations and deletions (groups.topic_sets) when the expression was last matched. */
    uint32_t topic_sets;
    int32_t users; /* a temporary count that only patterns_record_unused() uses */
    uint8_t text[];
};

/* The members of a group that subscribe by one regular expression. The expression may have no struct pattern
 * with its matching topics yet. */
struct subscribers {
    struct slice regex;
    struct list members; /* the members, linked by modern_member.by_regex */
    uint32_t n;
    uint8_t text[];
};

/* One distinct list of subscribed topics. Members that subscribe to the same topics share one such list. So
 * the coordinator's work grows with the number of lists, not with members times topics. */
struct topic_list {
    struct slice key; /* from topic_names_key() */
    struct names topics;
    int32_t members;
    int32_t leaving;  /* a temporary count for topics_hash(); otherwise 0 */
    struct slice v[]; /* followed by the key, which the names point into */
};

struct subscribed_topic {
    struct slice name;
    int32_t lists;   /* how many of the group's topic lists contain this topic */
    int32_t leaving; /* a temporary count for topics_hash(); otherwise 0 */
    uint8_t text[];
};

enum { HELD_KEY = 20 };
struct held_partition {
    uint8_t key[HELD_KEY];
    int32_t members; /* how many members hold the partition: 1, or at most 2 while the log is being loaded */
};

/* How far a member has come towards its target assignment. The numbers are those of Kafka's records. */
enum consumer_state { CONSUMER_STABLE = 0, CONSUMER_UNREVOKED = 1, CONSUMER_UNRELEASED = 2 };
enum { CONSUMER_LEFT = -1, CONSUMER_LEFT_TEMPORARILY = -2 /* a static member that has left temporarily */ };
/* The epoch of a new consumer group. As in Kafka, the first member then gets epoch 2. */
enum { CONSUMER_NEW_GROUP_EPOCH = 1 };

struct modern_member {
    struct slice id;
    struct slice instance_id; /* group.instance.id; null for a dynamic member */
    struct slice rack_id;
    struct slice client_id;
    struct slice client_host;
    struct slice assignor; /* the assignor that the member requests; null for any */
    struct names own;      /* topics that the member subscribes to by name */
    /* The regular expression that the member subscribes by; null or empty if it has none. */
    struct slice regex;
    struct names topics; /* all subscribed topics: those in `own`, plus the matches of `regex` */
    /* The list that owns the memory of `topics`, and that members with the same subscription share. NULL
     * while the member has no record yet. */
    struct topic_list *list;
    struct list by_regex; /* in subscribers.members, if the member has a regular expression */
    /* The member's protocols, if it uses the classic protocol; otherwise NULL. */
    struct member_protocols *classic;
    int32_t classic_session_ms;
    int32_t rebalance_timeout_ms;
    int32_t epoch;
    int32_t previous_epoch;
    enum consumer_state state;
    struct assignment assigned;
    struct assignment revoking; /* partitions whose revocation the member hasn't confirmed yet */
    struct assignment target;
    /* The log has a record of the member's target assignment, perhaps an empty assignment. */
    bool has_target;
    int64_t deadline; /* when the member's session expires */
    /* The member is removed if it hasn't revoked its partitions, joined or synced by this time. NEVER if the
     * coordinator waits for none of these. */
    int64_t rebalance_due;
    struct streams_member *streams; /* the further state of a member of a streams group */
    struct commit_order commit_order;
};

enum {
    CONSUMER_GROUP_RECORD = 3,
    CONSUMER_TOPICS_RECORD = 4, /* Kafka 4.0 writes this record in place of the hash of the topics */
    CONSUMER_MEMBER_RECORD = 5,
    CONSUMER_TARGET_EPOCH_RECORD = 6,
    CONSUMER_TARGET_RECORD = 7,
    CONSUMER_CURRENT_RECORD = 8,
    CONSUMER_PATTERN_RECORD = 16,
};

void consumer_record_group(struct step *s, struct slice group, int32_t epoch, int64_t topics_hash);
void consumer_record_member(struct step *s, struct slice group, const struct modern_member *m);
void consumer_record_target(struct step *s, struct slice group, struct slice member,
                            struct assignment target);
void consumer_record_current(struct step *s, struct slice group, const struct modern_member *m);
/* Adds the records that delete a consumer group whose members have been removed. */
void consumer_record_end(struct step *s, const struct group *g);
void consumer_apply(struct groups *gs, struct modern_group *mg, int16_t record, struct slice name,
                    const void *value);
/* Returns true if some member of the group has the partition, or is still revoking it. `mg` is NULL for a new
 * group. */
bool consumer_partition_is_held(const struct modern_group *mg, const struct assigned *p);
bool topic_names_has(const struct names *names, struct slice name);
bool topic_names_same(const struct names *a, const struct names *b);
struct names topic_names_sorted(struct arena *a, const struct slice *v, int32_t n);
/* Returns a sorted copy of the names, in one block from `heap`. */
struct names topic_names_copy(struct heap *heap, const struct slice *v, int32_t n);
/* Returns the union of two lists of topic names. The result may be x or y itself. */
struct names topic_names_union(struct arena *a, const struct names *x, const struct names *y);
/* Encodes the names as a map key: each name is preceded by its 4-byte length. */
struct slice topic_names_key(struct arena *a, const struct names *names);
/* Recomputes m->topics. Call it when the member's topic names or its regular expression have changed, or the
 * topics that the expression matches. `like` is NULL, or another member with the same expression that has
 * just been updated. If both members subscribe to the same names, `m` shares the list of `like` without
 * computing it again. */
void consumer_refresh_topics(struct groups *gs, struct modern_group *mg, struct modern_member *m,
                             const struct modern_member *like);

/* ---- patterns.c ---- */

/* Sets m->topics to the member's subscribed topics, including those that match the member's regular
 * expression. The expression is matched against the cluster's topics, unless that was done recently. If the
 * matching topics have changed, returns them, and adds a record that also updates the other members with that
 * expression. Otherwise returns NULL. */
const struct names *pattern_resolve(struct step *s, struct slice group, const struct modern_group *mg,
                                    const struct step_request *r, struct modern_member *m);
/* Adds tombstones for the regular expressions that no member of the group uses any more. The `n` members in
 * `gone` count as having left. `m` counts as a member, unless it is NULL. */
void patterns_record_unused(struct step *s, struct slice group, const struct modern_group *mg,
                            struct modern_member *const *gone, int32_t n, const struct modern_member *m);
/* subscribers_add() and subscribers_remove() maintain the group's index of members by regular expression.
 * Call subscribers_add() after m->regex is set. Call subscribers_remove() before m->regex changes or is
 * freed. */
void subscribers_add(struct modern_group *mg, struct modern_member *m);
void subscribers_remove(struct modern_group *mg, struct modern_member *m);
void patterns_replay(struct groups *gs, struct modern_group *mg, struct slice regex,
                     const struct ConsumerGroupRegularExpressionValue *v); /* v is NULL for a tombstone */

/* ---- reconcile.c ---- */

/* Removes the partitions of the first topic from `rest`, and returns those partitions. The result has n == 0
 * if `rest` was empty. */
struct assignment assignment_next_topic(struct assignment *rest);
int32_t assignment_count_topics(struct assignment a);
/* Sorts an assignment in place, and drops negative and duplicate partitions. Every assignment from a client
 * or from the log must pass through this function. */
struct assignment assignment_normalize(struct assignment a);
struct assignment assignment_union(struct arena *a, struct assignment x, struct assignment y);
/* Returns the member's partitions, including those that the member still has to revoke. */
struct assignment assignment_with_revoking(struct arena *a, const struct modern_member *m);
int32_t *partition_numbers(struct arena *a, struct assignment topic);
int32_t *partition_epochs(struct arena *a, struct assignment topic);
struct assignment assignment_alloc(struct arena *a, int32_t capacity);
bool assignment_same(struct assignment a, struct assignment b); /* compares the partitions' epochs, too */
const struct assigned *assignment_find(struct assignment a, struct uuid topic_id, int32_t partition);

struct reconcile {
    const struct modern_group *group;
    /* The partitions that other members haven't released yet, and that this member therefore can't get. If
     * NULL, these are all partitions that members of `group` hold. */
    const struct assignment *unreleased;
    int32_t target_epoch;
    struct assignment target;
    /* The existing topics that the member subscribes to, sorted; NULL for all topics. */
    const struct uuid *topics;
    int32_t topics_n;
    bool subscription_changed;
    /* The partitions that the member's heartbeat says it has, in any order; n < 0 if the heartbeat doesn't
     * say. */
    struct assignment owned;
    struct arena *arena;
};
/* Moves the member's assignment, state and epoch as close to its target assignment as is possible now
 * (KIP-848). */
void reconcile(const struct reconcile *r, struct modern_member *m);
bool reconcile_has_changed(const struct modern_member *before, const struct modern_member *after);
/* Returns true if all partitions in `owned`, which the member says it has, are assigned to the member. In
 * that case, a member that sends its previous epoch has only missed a response, and needn't be fenced. */
bool owns_only_assigned(const struct modern_member *m, struct assignment owned);

/* ---- consumer_type.c: the checks of offsets, which streams groups share ---- */

/* Checks whether the sender of `r` may commit offsets in a consumer or streams group. find_id() finds the id
 * under which a topic's partitions are assigned, and returns false if the topic has no such id. */
enum err consumer_check_commit(struct step *s, struct group *g, struct step_request *r,
                               bool (*find_id)(const struct groups *gs, const struct group *g,
                                               struct slice topic, struct uuid *id));
enum err consumer_check_fetch(const struct group *g,
                              const struct OffsetFetchRequest_OffsetFetchRequestGroup *in);

/* ---- streams.c, streams_describe.c ---- */

void streams_heartbeat(struct step *s, struct step_request *r);
void streams_describe(struct step *s, struct step_request *r);

/* ---- consumer.c ---- */

void consumer_heartbeat(struct step *s, struct step_request *r);
void consumer_describe(struct step *s, struct step_request *r);
/* Decides a consumer group member's heartbeat: updates the member from the request, and moves the member
 * towards its target assignment. r->in is a ConsumerGroupHeartbeatRequest, which may have been converted from
 * a JoinGroup. `old` is the member so far, or NULL for a new member. *m begins as a copy of `old`, and gets
 * the new values, which are also written as records. With force_record, the member's record is written even
 * if the request changes nothing. */
void consumer_update_and_reconcile(struct step *s, struct slice group, struct modern_group *mg,
                                   struct modern_member *old, const struct step_request *r,
                                   struct modern_member *m, bool force_record);
/* Decides a ConsumerGroupHeartbeat. If g == NULL, `mg` is the group as it will be once the step's records are
 * applied. */
void consumer_decide_heartbeat(struct step *s, struct group *g, struct modern_group *mg,
                               struct step_request *r);
struct refusal;
void consumer_refuse_heartbeat(struct step *s, struct step_request *r, struct refusal why);
void consumer_remove(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n);

/* ---- migration.c ---- */

bool migration_may_upgrade(const struct groups *gs, const struct group *g);
/* Converts a classic group into a consumer group (KIP-848), because a member that uses the consumer protocol
 * joins the group. */
void migration_upgrade(struct step *s, struct group *g, struct step_request *r);
/* Adds the records that convert a consumer group into a classic group, when the `n` members in `gone` leave.
 * Returns false if the remaining members don't all use the classic protocol, or have no assignor in
 * common. */
bool migration_downgrade(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n);
/* Finishes the conversion of a consumer group into a classic group, after the records have been appended, or
 * the append has failed with `err`. */
void migration_finish_downgrade(struct step *s, enum err err);
/* mixed_join(), mixed_sync(), mixed_heartbeat() and mixed_leave() handle JoinGroup, SyncGroup, Heartbeat and
 * LeaveGroup from a member that uses the classic protocol in a consumer group (KIP-848). */
void mixed_join(struct step *s, struct group *g, struct step_request *r);
void mixed_sync(struct step *s, struct group *g, struct step_request *r);
void mixed_heartbeat(struct step *s, struct group *g, struct step_request *r);
void mixed_leave(struct step *s, struct group *g, struct step_request *r);

/* ---- offsets.c ---- */

/* Returns the initial struct commit_order, which detects stale offset commits, for a member whose earlier
 * commits are unknown. That is a member that this coordinator has loaded from the log, or converted from
 * another type of group. */
struct commit_order commit_order_unknown(const struct step *s);
/* Checks that a member's offset commit isn't a stale one that arrives late. Returns E_NOT_COORDINATOR, and
 * sets r->overtaken, if the commit lowers an offset, and the member has committed on a newer connection
 * before. Otherwise notes the commit's connection in `order`. Call it after all other checks of the
 * commit. */
enum err offsets_check_order(const struct group *g, struct step_request *r, struct commit_order *order);
void offsets_commit(struct step *s, struct step_request *r);
void offsets_fetch(struct step *s, struct step_request *r);
void offsets_delete(struct step *s, struct step_request *r);
/* Returns since when the group has been empty, by the wall clock, or -1 if that is unknown. */
int64_t group_empty_since_ms(const struct groups *gs, const struct group *g);
/* Adds the tombstones that delete an empty group and its offsets. Returns false if all those tombstones would
 * exceed max_bytes; then only some offsets are deleted. */
bool group_record_deletion(struct step *s, const struct group *g, size_t max_bytes);
void groups_delete(struct step *s, struct step_request *r);
/* Deletes some expired offsets, continuing where the previous call ended. Returns true when all groups have
 * been looked at. */
bool offsets_expire(struct step *s);
/* Saves and deletes a limited batch of the offsets that groups have committed for a deleted topic. Adds no
 * record if no such offsets are left. With `by_name`, offsets without a topic id count as that topic's. */
void offsets_delete_topic(struct step *s, struct slice topic, struct uuid topic_id, bool by_name);
/* Returns true if the step has so many records that it should add no further tombstones. */
bool step_is_full(const struct step *s);

/* Returns true if an offset with the topic id `have` was committed for another topic of the same name. */
static inline bool is_other_topic(struct uuid have, struct uuid requested)
{
    return !uuid_is_zero(have) && !uuid_is_zero(requested) && !uuid_eq(have, requested);
}

/* ---- saved_offsets.c ---- */

/* Returns true if the topic can be undeleted, or if it still exists in the coordinator's image, which may be
 * older than the image with which a request was checked. */
bool offsets_are_worth_saving(const struct groups *gs, struct uuid topic_id);
/* Adds the record that saves an offset of `g`, if the offset is worth saving and there is memory to spare. */
void saved_offsets_record(struct step *s, const struct group *g, struct uuid topic_id, int32_t partition,
                          const struct SavedOffsetValue *value);
enum err saved_offsets_replay(struct groups *gs, const struct proto_record *row, struct slice key,
                              struct slice value, struct slice owner);
/* Catches up with the topics that were deleted, or ceased to be undeletable, before the coordinator began. */
void saved_offsets_loaded(struct groups *gs);
bool saved_offsets_exist(const struct groups *gs, struct uuid topic_id);
bool group_has_saved_offsets(const struct groups *gs, struct slice group, struct uuid topic_id);
/* Deletes a limited batch of a topic's saved offsets, unless they are still worth saving. */
void saved_offsets_delete_topic(struct step *s, struct uuid topic_id);
/* Deletes a group's saved offsets. `max_bytes` and the result are as in group_record_deletion(). */
bool saved_offsets_delete_group(struct step *s, struct slice group, size_t max_bytes);
void saved_offsets_undelete(struct step *s, struct step_request *r);

/* ---- committed.c ---- */

struct topic_offsets {
    struct group *group;
    struct slice name;
    struct map partitions;  /* partition → struct committed */
    struct list same_topic; /* ring of this topic's offsets in all groups; groups.by_topic points into it */
    uint8_t text[];
};

/* Iterates once around the ring of one topic's offsets in all groups. `first` may be NULL. */
#define each_in_ring(t, first)                                                                               \
    for (const struct topic_offsets *first_ = (first), *t = first_; t; t = ring_next(t, first_))
static inline const struct topic_offsets *ring_next(const struct topic_offsets *t,
                                                    const struct topic_offsets *first)
{
    const struct topic_offsets *next = container_of(t->same_topic.next, struct topic_offsets, same_topic);

    return next == first ? NULL : next;
}

struct committed {
    uint8_t key[4]; /* the partition's number, big-endian */
    int32_t leader_epoch;
    int64_t offset;
    int64_t commit_ms;
    int64_t moved_ms;  /* when this offset was first committed, as far as this coordinator knows */
    int64_t pace_ms;   /* the longest of the recent times between two changes of the offset */
    int64_t expire_ms; /* -1 if offsets.retention.minutes applies */
    /* The sequence number of this commit's record among the offset records of the log. 0 if nothing is
     * committed yet, and the partition has only pending offsets of open transactions. */
    uint64_t count;
    struct uuid topic_id; /* zero if the record has no topic id */
    struct slice metadata;
    struct pending *pending; /* the offsets that open transactions will commit for this partition */
    uint8_t text[];
};

/* The offset that an open transaction will commit for one partition. */
struct pending {
    struct pending *next; /* the next pending offset of the same partition */
    struct list link;     /* in struct transaction.pending */
    struct transaction *transaction;
    struct topic_offsets *topic;
    struct committed *commit;
};

struct transaction {
    uint8_t producer_id[8]; /* big-endian */
    struct list pending;
};

struct committed *committed_find(const struct group *g, struct slice topic, int32_t partition);
int32_t committed_partition(const struct committed *c);
/* Applies one offset record. `v` is NULL for a tombstone, which also removes the partition's offsets in open
 * transactions. producer_id names the record's transaction, or is -1 outside a transaction. */
void offsets_replay(struct groups *gs, int64_t producer_id, const struct OffsetCommitKey *key,
                    const struct OffsetCommitValue *v);
void offsets_drop(struct groups *gs, struct group *g);
/* Moves all committed offsets to the group `to`, which must have no offsets. */
void offsets_move(struct group *from, struct group *to);
/* Frees the open transactions. Call it after all groups have been dropped. */
void open_transactions_drop(struct groups *gs);

/* ---- limits.c ---- */

enum {
    ENTRY_BYTES = 64,  /* a map entry, plus the allocator's overhead for one block */
    MAP_BYTES = 400,   /* a map with its initial entries */
    RECORD_FACTOR = 8, /* a record takes about this many times its size in memory */
};

/* Returns true if the memory limit lets the group grow by `bytes`. The bytes count for the user of the
 * current request (s->user), or else for the group's owner. `g` is NULL for a new group. */
bool group_may_grow(const struct step *s, const struct group *g, size_t bytes);
/* Returns the "weight" of a list of topics, which estimates the coordinator's work for that list: 1 for each
 * name, plus 1 for each 128 bytes of names. */
size_t topic_names_weight(const struct names *names);
/* Returns true if the group may subscribe to more topics: the group's estimated work (mg->lists_weight) may
 * grow by `weight`, and its members' total number of subscribed topics (mg->subscriptions) may grow by
 * `subscriptions`. `mg` is NULL for a new group. */
bool limits_allow_topics(const struct modern_group *mg, size_t weight, size_t subscriptions);
/* Returns true if the group stays within its limits on subscribed topics (limits_allow_topics()) when one
 * member subscribes to `topics`. `old` is the member so far, or NULL for a new member. */
bool limits_allow_subscription(struct step *s, const struct modern_group *mg, const struct modern_member *old,
                               const struct names *topics);
/* Checks the memory limits before a request is decided. Returns false if it has refused the request. */
bool limits_admit(struct step *s, struct step_request *r);
/* Checks the memory limits after a request is decided. If the request's records would add too much to a
 * group, drops the records and refuses the request. */
void limits_review(struct step *s, struct step_request *r);

/* ---- describe.c ---- */

size_t group_listed_bytes(struct slice id);
void groups_list(struct step *s, struct step_request *r);

/* ---- owned.c ---- */

void groups_list_owned(struct step *s, struct step_request *r);
void groups_remove_owned(struct step *s, struct step_request *r);
