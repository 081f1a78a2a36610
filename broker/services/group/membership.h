/* The code that consumer groups (KIP-848), share groups and streams groups have in common. In these groups,
 * members send only heartbeats, and the coordinator computes the assignments. All three types keep a struct
 * modern_group with members of struct modern_member, and store five kinds of record:
 *
 *       for the group      the group's epoch; the epoch of its target assignment
 *       for each member    the member's metadata; its target assignment; its current assignment
 *
 * Always: such a group changes only when records are applied, apart from its deadlines. To change a member,
 *         the coordinator changes a copy of the member, and writes a record from the copy.
 *
 * Where a function takes `mg`, NULL stands for a group that doesn't exist yet, and that the current step's
 * records will create. */
#pragma once
#include "broker/services/group/group_internal.h"

/* What differs between consumer groups, share groups and streams groups: their record types, and the
 * functions that write and apply those records. group_type.membership points to this struct. */
struct membership_type {
    enum group_protocol protocol;
    /* A partition belongs to one member at a time, so the map modern_group.held is maintained. */
    bool exclusive;
    int16_t group_record, target_epoch_record, member_record, target_record, current_record;

    void (*record_member)(struct step *s, struct slice group, const struct modern_member *m);
    void (*record_target)(struct step *s, struct slice group, struct slice member, struct assignment target);
    void (*record_current)(struct step *s, struct slice group, const struct modern_member *m);
    /* Adds the records that remove the `n` members in `gone`, and that begin a new epoch of the group. */
    void (*remove)(struct step *s, struct group *g, struct modern_member *const *gone, int32_t n);
    /* Applies a decoded record to the group. `name` is the second field of the record's key, if there is one.
     * Common code handles the record of the target assignment's epoch, and the tombstones of the five
     * standard kinds of record. So `value` is NULL only for the tombstone of a further kind of record. */
    void (*apply)(struct groups *gs, struct modern_group *mg, int16_t record, struct slice name,
                  const void *value);
    /* init_group(), free_group() and free_member() are optional. They create and free the state that this
     * type adds to a group or a member. */
    void (*init_group)(struct groups *gs, struct modern_group *mg);
    void (*free_group)(struct groups *gs, struct modern_group *mg); /* called after the members are freed */
    void (*free_member)(struct modern_group *mg, struct modern_member *m);
};

/* Returns the state of the group `g` if the group has this type. Returns NULL if `g` is NULL or has another
 * type. */
static inline struct modern_group *membership_of(const struct group *g, const struct group_type *type)
{
    return g && g->type == type ? g->modern : NULL;
}

/* Fills `array`, a message's array of topics that each have `topic_id` and `partitions`, from a struct
 * assignment. ASSIGNMENT_FROM_TOPICS() does the reverse. */
#define ASSIGNMENT_TO_TOPICS(arena, assignment_, Type, array)                                                \
    do {                                                                                                     \
        struct assignment rest_ = (assignment_);                                                             \
        PROTO_ARRAY_NEW(arena, Type, array, assignment_count_topics(rest_));                                 \
        for (int32_t i_ = 0; i_ < (array).n; i_++) {                                                         \
            struct assignment topic_ = assignment_next_topic(&rest_);                                        \
            (array).v[i_].topic_id = topic_.v[0].topic_id;                                                   \
            (array).v[i_].partitions.v = partition_numbers(arena, topic_);                                   \
            (array).v[i_].partitions.n = topic_.n;                                                           \
        }                                                                                                    \
    } while (0)
/* Like ASSIGNMENT_TO_TOPICS(), for an array whose topics also have `topic_name`. Deleted topics are left
 * out. */
#define ASSIGNMENT_TO_NAMED_TOPICS(s, arena, assignment_, Type, array)                                       \
    do {                                                                                                     \
        ASSIGNMENT_TO_TOPICS(arena, assignment_existing(s, assignment_), Type, array);                       \
        for (int32_t i_ = 0; i_ < (array).n; i_++)                                                           \
            (array).v[i_].topic_name =                                                                       \
                arena_copy(arena, group_topic_by_id((s)->gs, (array).v[i_].topic_id)->name);                 \
    } while (0)
#define ASSIGNMENT_FROM_TOPICS(arena, array, to)                                                             \
    do {                                                                                                     \
        VECTOR(struct assigned) all_ = {0};                                                                  \
        for (int32_t i_ = 0; i_ < (array).n; i_++)                                                           \
            for (int32_t j_ = 0; j_ < (array).v[i_].partitions.n; j_++)                                      \
                *vector_add(arena, &all_) = (struct assigned){.topic_id = (array).v[i_].topic_id,            \
                                                              .partition = (array).v[i_].partitions.v[j_]};  \
        *(to) = assignment_normalize((struct assignment){all_.v, all_.n});                                   \
    } while (0)

/* ---- membership.c: heartbeats and sessions ---- */

struct refusal {
    enum err err;
    const char *why;
};
#define NO_REFUSAL ((struct refusal){E_OK, NULL})

/* Returns true if a heartbeat has sent an empty string. A null string isn't empty: it omits the field. */
static inline bool is_empty_string(struct slice s)
{
    return s.p && s.len == 0;
}

/* Who the sender of a heartbeat says it is. */
struct member_claim {
    struct slice id;
    struct slice instance_id; /* group.instance.id; null for a dynamic member */
    int32_t epoch;
};

/* Returns the session timeout and the intervals of a group: the group's own settings where it has any, and
 * otherwise the broker's. */
struct group_timing group_timing(const struct groups *gs, enum group_protocol protocol, struct slice group);
/* Finds the member that sent a heartbeat, and sets *out to that member, or to NULL for a new member. A static
 * member that has left temporarily comes back with a new member id. The member's previous epoch is accepted
 * too, because the member may have missed a response. In that case, if a partition can belong to only one
 * member, the caller must check that the member owns only partitions that are assigned to it. If not, the
 * caller refuses the heartbeat with MEMBER_FENCED. */
struct refusal membership_find(const struct modern_group *mg, struct member_claim claim,
                               struct modern_member **out);
#define MEMBER_FENCED                                                                                        \
    ((struct refusal){E_FENCED_MEMBER_EPOCH, "The member must give up all its partitions and join again."})
/* Initializes *m as a new member with the id `id`. `old` is the static member that the new member replaces,
 * or NULL. */
void membership_init_member(struct step *s, const struct group_type *type, struct slice group,
                            const struct modern_member *old, struct slice id, struct modern_member *m);
/* Notes that the member's leaving is the reason for a rebalance (rebalances.h). */
void membership_note_leave(struct step *s, struct group *g, const struct modern_member *m);
/* Handles a member's leaving. Usually the member is removed. With the epoch CONSUMER_LEFT_TEMPORARILY, a
 * static member keeps its partitions until its session expires. */
void membership_leave(struct step *s, struct group *g, struct modern_member *m, int32_t epoch);
/* Arranges that the member's session timeout starts when the records of the current request have been
 * applied. A new member doesn't exist before then. */
void membership_start_session(struct step *s, struct slice group, struct slice member);
void membership_renew_session(struct step *s, struct group *g, struct modern_member *m);
/* Starts the member's rebalance timeout. The member is removed unless it revokes its partitions, joins or
 * syncs within that time. */
void membership_start_rebalance_timeout(struct step *s, struct group *g, struct modern_member *m);
bool membership_may_assign(const struct step *s, const struct modern_group *mg, int32_t interval_ms);
/* Returns the error message for a request that names a group that doesn't exist, or that isn't of the
 * expected `type`. */
struct slice membership_not_found(const struct step *s, struct arena *a, const struct group_type *type,
                                  struct slice group);

/* Starts the session timeout that membership_start_session() has asked for, unless `err` says that the
 * records couldn't be appended. For a member that uses the classic protocol, also starts the timeout for its
 * SyncGroup. Called after every append. */
void membership_appended(struct step *s, enum err err);

/* membership_state(), membership_is_empty(), membership_loaded() and membership_tick() implement the
 * like-named members of struct group_type, for consumer, share and streams groups. */
const char *membership_state(const struct group *g); /* Empty, Assigning, Reconciling or Stable */
bool membership_is_empty(const struct group *g);
void membership_loaded(struct step *s, struct group *g);
void membership_tick(struct step *s, struct group *g);

/* ---- metadata_hash.c ---- */

/* Returns a hash of the topics that a group subscribes to, computed as in Kafka. If the hash changes, the
 * group needs a new target assignment. `topics` must have no duplicates, and may be reordered. */
int64_t metadata_hash(const struct groups *gs, struct modern_group *mg, const struct image_topic **topics,
                      int n);

/* ---- membership_topics.c: the topics that members subscribe to ---- */

/* Returns the hash of all topics that the group's members subscribe to, as it will be after a change: the
 * members in `gone` don't count, and `m` does, unless it is NULL. */
int64_t topics_hash(const struct step *s, struct modern_group *mg, struct modern_member *const *gone,
                    int32_t gone_n, const struct modern_member *m);
/* Returns true if the group needs a new epoch when the member `m` replaces `old`. That is so if the member's
 * subscription has changed, which `changed` says, or if a subscribed topic has changed. *hash is then set to
 * the new hash of the topics. */
bool membership_needs_epoch(struct step *s, struct modern_group *mg, struct modern_member *old,
                            const struct modern_member *m, bool changed, int64_t *hash);
/* Returns those partitions of `all` that exist in the cluster's metadata. */
struct assignment assignment_existing(const struct step *s, struct assignment all);
struct uuid *sorted_topic_ids(const struct step *s, const struct names *names, int32_t *n);
/* Returns the input for an assignor: the given members in their order, and their subscribed topics that
 * exist. */
struct assignor_task membership_assignor_task(const struct step *s, struct modern_member *const *members,
                                              int32_t n);
/* Adds the records that store the assignor's result as the group's target assignment for `epoch`. */
void membership_record_targets(struct step *s, const struct group_type *type, struct slice group,
                               struct modern_member *const *members, const struct assignor_task *task,
                               int32_t epoch);

/* ---- membership_records.c ---- */

void membership_record_target_epoch(struct step *s, const struct group_type *type, struct slice group,
                                    int32_t epoch, int64_t wall_ms);
void membership_record_removal(struct step *s, const struct group_type *type, struct slice group,
                               struct slice member);

/* Helpers for membership_type.apply(), which change a group in memory. They copy their arguments. */
struct modern_member *membership_find_or_add(struct modern_group *mg, struct slice id);
void membership_set_text(struct modern_group *mg, struct slice *to, struct slice from);
void membership_set_instance_id(struct modern_group *mg, struct modern_member *m, struct slice instance_id);
void membership_set_assignment(struct modern_group *mg, struct assignment *to, struct assignment from);
void membership_set_target(struct modern_group *mg, struct modern_member *m, struct assignment target);
void membership_set_current(struct modern_group *mg, struct modern_member *m, struct assignment assigned,
                            struct assignment revoking);

/* membership_record_end(), membership_replay() and membership_drop() implement the like-named members of
 * struct group_type, for consumer, share and streams groups. */
void membership_record_end(struct step *s, const struct group *g);
enum err membership_replay(struct groups *gs, const struct proto_record *row, struct slice key,
                           struct slice value);
void membership_drop(struct groups *gs, struct group *g);
