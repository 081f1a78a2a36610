/* The inputs and outputs that the logic of every coordinator has in common. A coordinator's "core" (group/,
 * transaction/, share/state/) keeps the state of one partition of an internal topic. A core uses no clock,
 * socket, file or log, so tests can drive it directly. It works in "steps", whose phases
 * broker/services/coordinator/ runs in this order:
 *
 *       1. decide    the core gets a request or a timer's tick, and fills a struct step_effects
 *       2. append    the step's records go into the log, all of them or none
 *       3. apply     the core learns the result of the append. Only now does its stored state change, so nothing is ever undone.
 *                    Then the step's `tasks` begin: work that needs I/O, such as sending transaction markers
 *       4. respond   `responses` at once; `responses_committed` when the high watermark has passed all that the partition has
 *                    appended so far, in this step and in earlier steps
 *
 * Loop:   the serving loop that owns the partition. The loop does nothing else between deciding and applying.
 * Memory: the core may use a request, with its `in`, `out` and `arena`, until the core puts the request into
 *         a list of the effects. That may happen much later, in the step of another request. Records and
 *         tasks last until step_effects_reset().
 * Always: every request gets one response: a request's wait ends by an event, by a deadline, or when the core
 *         is closed. */
#pragma once
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "base/containers/vector.h"
#include "base/err.h"
#include "broker/events/event.h"
#include "proto/batch.h"
#include "proto/uuid.h"

struct account;
struct accounts;
struct step_request;

/* A coordinator copies, compresses, writes and applies each record. So a record counts against its request's
 * memory limit at this multiple of its size. */
enum { STEP_RECORD_COST = 8 };

/* The current time, as a coordinator's step gets it. Deadlines use `ms`, which is monotonic. Timestamps in
 * records, and ages, use `wall_ms`. */
struct step_time {
    int64_t ms;
    int64_t wall_ms;
};

/* The producer in whose transaction records are written. */
struct step_producer {
    int64_t id; /* -1 if the records belong to no transaction */
    int16_t epoch;
};

/* The progress of a request that lists groups or transactional ids. Such a request takes several steps of the
 * coordinator, and copies only the items that its client may see. */
struct step_listing {
    bool (*may_see)(const struct step_request *r, struct slice id); /* NULL if the client may see all items */
    /* The coordinator sets this if the listing isn't finished. The caller must then clear it, and pass the
     * request in again. */
    bool continues;
    /* private */
    bool is_stale; /* the coordinator has loaded its partition again since the listing began */
    uint64_t seed; /* the hash seed of the map for which `at` is a cursor */
    uint32_t at, visited;
    size_t capacity; /* how many elements the response's array has room for */
};

/* A request to a coordinator, or the part of a request that concerns one partition of the internal topic. The
 * coordinator's header, such as group/group.h, gives the types of `in` and `out` for each API. */
struct step_request {
    /* Used by the coordinator while the request waits; then in a list of struct step_effects. */
    struct list link;
    int16_t api; /* such as API_JoinGroup */
    int16_t version;
    const void *in;
    void *out;           /* the response, which starts with defaults; the coordinator fills it in */
    struct arena *arena; /* memory for whatever `out` points to */
    int64_t deadline_ms; /* used by the coordinator while the request waits */
    struct step_listing listing;

    /* Inputs that a coordinator's core can't obtain itself, because it does no I/O. A handler sets the fields
     * that its API needs. */
    struct account *user;     /* the account of the client's user (owner.h) */
    struct slice client_id;   /* null counts as "" */
    struct slice client_host; /* as Kafka writes it: "/127.0.0.1" */
    /* When the client's connection arrived, on the clock of step_time.ms. */
    int64_t connected_ns;
    struct uuid random; /* unique; used for a new member's id */
    /* The transaction to which the request belongs; NULL if there is none. */
    const struct step_producer *producer;
    /* An unused producer id that the coordinator may hand out; -1 if none is supplied. */
    int64_t new_producer_id;
    /* The coordinator sets this instead of responding. The caller must send the request again, with
     * new_producer_id. */
    bool wants_producer_id;
    /* The coordinator sets this when it refuses an offset commit that may be older than one on a newer
     * connection. The caller must close the request's connection, which the client may have abandoned. */
    bool overtaken;
    /* True if the request's regular expression was matched against the topics of a metadata image that is no
     * longer the newest. */
    bool matched_earlier;
    /* True if, when the coordinator began to decide the request, a new record would have been committed
     * without waiting for any follower. */
    bool commits_alone;
};

/* The results of one step of a coordinator: records to append, responses to send, and other work. The caller
 * carries them out. */
struct step_effects {
    VECTOR(struct batch_record) records; /* the records to append; a null value is a tombstone */
    struct step_producer producer;       /* the producer in whose transaction the records are written */
    /* Requests whose responses depend on no record, and are sent at once; linked by step_request.link. */
    struct list responses;
    /* Requests whose responses wait until the high watermark has passed all records so far. */
    struct list responses_committed;
    /* Requests whose wait is over, and that the caller must pass to the coordinator again, one at a time. */
    struct list again;
    /* Work with I/O that the caller must start, such as sending markers; the coordinator's header gives the
     * type. */
    VECTOR(const void *) tasks;
    VECTOR(struct event) events; /* events for `weir events`; their texts are in `arena` */
    /* The group or transactional id that was refused because of the memory limit, or null. Points into the
     * request. */
    struct slice no_memory_for;
    /* The memory limit against which the step's records count, or NULL for no limit. If the limit is
     * exceeded, some records may be missing, so the caller must append none of them. */
    struct allowance *allowance;
    struct arena arena;   /* for records, tasks, and whatever else the step needs */
    struct bytes scratch; /* for step_add_record() */
};
void step_effects_init(struct step_effects *fx, struct heap *heap);
/* Empties `fx` for the coordinator's next request or tick. The lists of requests in `fx` must be empty
 * already. */
void step_effects_reset(struct step_effects *fx);
void step_effects_drop(struct step_effects *fx);

/* step_add_record() encodes a record of the type `row`, and adds it to the records that the step appends.
 * With value == NULL, the record is a tombstone. */
struct proto_record;
void step_add_record(struct step_effects *fx, const struct proto_record *row, const void *key,
                     int value_version, const void *value, int64_t wall_ms);
/* Drops the records in `fx` after their append has failed, and refuses the requests that depend on those
 * records with `err`. */
void step_fail(struct step_effects *fx, void (*refuse)(struct step_request *r, enum err err), enum err err);

/* Returns the next group or transactional id in `items`, for a request that lists them in several steps.
 * Returns NULL when the current step has done enough work, or the listing has ended. In each step, call this
 * function until it returns NULL, and then call step_list_respond(). */
void *step_list_next(struct step_request *r, const struct map *items);
/* Makes room for one more element in the response's array `v`, which has `n` elements. Returns `v`, or a
 * larger copy of `v`. */
void *step_list_reserve(struct step_request *r, const struct map *items, void *v, int32_t n, size_t size);
void step_list_respond(struct step_effects *fx, struct step_request *r,
                       void (*refuse)(struct step_request *r, enum err err));
