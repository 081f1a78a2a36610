/* The table of group types. The code that all groups share (offsets, lists, deletion, deadlines, records, limits)
 * calls through a group's row, and never looks into the state of a type.
 *
 * A group begins as an empty classic group, like any group that only has offsets. group_clear() resets it to that. A type
 * takes over such a group by setting group.type and its own state. */
#pragma once
#include "base/containers/map.h"
#include "broker/services/step/step.h"
#include "proto/schema/OffsetFetch.h"

struct group;
struct groups;
struct membership_type;
struct step;
struct OffsetFetchRequest_OffsetFetchRequestGroup;

/* Describes which of a group's offsets are in use. Those can't be deleted and don't expire. */
struct subscription {
    const struct map *topics; /* the topics that members subscribe to, by name; NULL: unknown */
    bool consumers;           /* the members are consumers, and not connectors or others */
    bool may_expire;          /* false: no offset expires now */
    int64_t empty_since_ms;   /* wall clock; offsets age from then on. -1: each ages from its commit */
    struct map own;           /* an empty map and an arena, for a type that has to compute `topics` */
    struct arena arena;
};

struct group_type {
    /* ListGroups, DeleteGroups */
    const char *name;
    const char *const *states; /* all that state() returns; ends with NULL */
    const char *(*state)(const struct group *g);
    struct slice (*protocol_type)(const struct group *g); /* null: none */
    bool (*is_empty)(const struct group *g);
    bool keeps_id; /* a JoinGroup can't replace it, even when it is empty */
    /* Optional, for an empty group with state elsewhere. true: the type has taken over the DeleteGroups request. */
    bool (*defer_deletion)(struct step *s, const struct group *g, struct step_request *r);

    /* Requests of the classic protocol, which may name a group of any type. The classic type also handles requests for unknown groups (g
     * == NULL), and every JoinGroup for an empty group. All NULL: the type admits no such members. */
    void (*join)(struct step *s, struct group *g, struct step_request *r);
    void (*sync)(struct step *s, struct group *g, struct step_request *r);
    void (*heartbeat)(struct step *s, struct group *g, struct step_request *r);
    void (*leave)(struct step *s, struct group *g, struct step_request *r);

    /* Offsets: may this member commit or fetch them? check_fetch is optional. All NULL: the type commits no offsets, and never expires. */
    enum err (*check_commit)(struct step *s, struct group *g, struct step_request *r);
    enum err (*check_fetch)(const struct group *g,
                            const struct OffsetFetchRequest_OffsetFetchRequestGroup *in);
    void (*read_subscription)(const struct group *g, struct subscription *out);

    /* Time */
    void (*loaded)(struct step *s, struct group *g); /* starts the members' sessions */
    /* Runs at the time set by group_wake_no_later_than(), and sets the next. */
    void (*tick)(struct step *s, struct group *g);

    /* Records */
    uint64_t records; /* RECORD_BIT() of each type of record that it owns */
    /* Set if only records change such a group (membership.h). NULL: a step changes it at once, so only the tombstones of a step are
     * replayed. */
    const struct membership_type *membership;
    enum err (*replay)(struct groups *gs, const struct proto_record *row, struct slice key,
                       struct slice value);
    /* Optional. After every append, it finishes what the type has left in groups.unfinished. */
    void (*appended)(struct step *s, enum err err);
    void (*record_end)(
        struct step *s,
        const struct group *g); /* the records that delete an empty group, but not its offsets */

    /* Memory limits. A type with `membership` is measured by its records. Other types have admit(), which estimates the bytes that a
     * request adds to `g` (NULL: a new group), or refuses it. */
    enum err (*admit)(const struct groups *gs, const struct group *g, const struct step_request *r,
                      size_t *bytes);

    /* Unloading */
    /* Optional: refuses the members' waiting requests. */
    void (*refuse_waiting)(struct step *s, struct group *g, enum err err);
    void (*drop)(struct groups *gs, struct group *g); /* frees the type's state; no request waits */
};

#define RECORD_BIT(type) (UINT64_C(1) << (type))

extern const struct group_type classic_type, consumer_type, share_type, streams_type;
extern const struct group_type *const group_types[];           /* ends with NULL */
const struct group_type *group_type_of_record(int16_t record); /* NULL: none owns it */
