/* The interface that each type of group implements: classic, consumer, share and streams. The code that all
 * groups share (offsets, listing, deletion, deadlines, records, limits) calls through a group's struct
 * group_type, and never looks into the state of a type.
 *
 * Every group begins as an empty classic group, which is also what a group is that only has offsets.
 * group_clear() resets a group to that. Another type takes over such a group by setting group.type and its
 * own state. */
#pragma once
#include "base/containers/map.h"
#include "broker/services/step/step.h"
#include "proto/schema/OffsetFetch.h"

struct group;
struct groups;
struct membership_type;
struct step;
struct OffsetFetchRequest_OffsetFetchRequestGroup;

/* Describes which of a group's committed offsets are in use. Offsets in use can't be deleted and don't
 * expire. */
struct subscription {
    const struct map *topics; /* the topics that members subscribe to, by name; NULL if unknown */
    bool consumers;           /* the members are consumers, and not connectors or others */
    bool may_expire;          /* false if none of the group's offsets may expire now */
    /* The wall-clock time from which the offsets' retention is counted. If this is -1, each offset's
     * retention is counted from its commit. */
    int64_t empty_since_ms;
    struct map own; /* an empty map and an arena, for a type that has to compute `topics` */
    struct arena arena;
};

struct group_type {
    /* For ListGroups and DeleteGroups. */
    const char *name;
    const char *const *states; /* all names that state() can return; ends with NULL */
    const char *(*state)(const struct group *g);
    struct slice (*protocol_type)(const struct group *g); /* returns null if the group has no protocol type */
    bool (*is_empty)(const struct group *g);
    /* If true, a JoinGroup can't turn a group of this type into a classic group, even when the group is
     * empty. */
    bool keeps_id;
    /* Optional. It is called to delete an empty group that also has state outside this coordinator. Returns
     * true if the type has taken over the DeleteGroups request, and will respond to it. */
    bool (*defer_deletion)(struct step *s, const struct group *g, struct step_request *r);

    /* join(), sync(), heartbeat() and leave() handle the requests of the classic protocol, which may name a
     * group of any type. The classic type also handles requests for unknown groups (g == NULL), and every
     * JoinGroup for an empty group. All four are NULL if the type admits no members of the classic
     * protocol. */
    void (*join)(struct step *s, struct group *g, struct step_request *r);
    void (*sync)(struct step *s, struct group *g, struct step_request *r);
    void (*heartbeat)(struct step *s, struct group *g, struct step_request *r);
    void (*leave)(struct step *s, struct group *g, struct step_request *r);

    /* check_commit() and check_fetch() decide whether a member may commit or fetch the group's offsets.
     * check_fetch is optional. read_subscription() says which offsets are in use. All three are NULL if
     * groups of this type commit no offsets; such groups never expire. */
    enum err (*check_commit)(struct step *s, struct group *g, struct step_request *r);
    enum err (*check_fetch)(const struct group *g,
                            const struct OffsetFetchRequest_OffsetFetchRequestGroup *in);
    void (*read_subscription)(const struct group *g, struct subscription *out);

    /* Timers. */
    /* Starts the members' session timeouts, after the coordinator has loaded the group. */
    void (*loaded)(struct step *s, struct group *g);
    /* Handles the group's expired deadlines. It runs at the time set by group_wake_no_later_than(), and must
     * schedule the next tick. */
    void (*tick)(struct step *s, struct group *g);

    /* Records */
    uint64_t records; /* RECORD_BIT() of each record type that belongs to this type of group */
    /* The further functions of a consumer, share or streams group (membership.h). Such a group changes only
     * when records are applied. NULL for classic groups, which a request changes at once. After the append,
     * only the request's tombstones are then applied to a classic group. */
    const struct membership_type *membership;
    enum err (*replay)(struct groups *gs, const struct proto_record *row, struct slice key,
                       struct slice value);
    /* Optional. Called after every append of the coordinator's records, with the append's result. Finishes
     * the work that had to wait for that result, and that the type has noted in groups.unfinished. */
    void (*appended)(struct step *s, enum err err);
    /* Adds the records that delete an empty group, but not the group's offsets. */
    void (*record_end)(struct step *s, const struct group *g);

    /* Estimates in *bytes how much memory a request would add to the group `g`, or refuses the request. `g`
     * is NULL for a new group. A type with `membership` has no admit(), because its growth is measured from
     * its records. */
    enum err (*admit)(const struct groups *gs, const struct group *g, const struct step_request *r,
                      size_t *bytes);

    /* Unloading */
    /* Optional: refuses the members' waiting requests. */
    void (*refuse_waiting)(struct step *s, struct group *g, enum err err);
    void (*drop)(struct groups *gs, struct group *g); /* frees the type's state; no request waits */
};

#define RECORD_BIT(type) (UINT64_C(1) << (type))

extern const struct group_type classic_type, consumer_type, share_type, streams_type;
extern const struct group_type *const group_types[]; /* ends with NULL */
/* Returns the type of group to which a record type belongs, or NULL if there is none. */
const struct group_type *group_type_of_record(int16_t record);
