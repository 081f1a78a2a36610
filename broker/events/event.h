/* One event: a line in the history of the cluster that `weir events` prints. For example, this event says
 * that broker 3 has left the ISR of 40 partitions, and names two of them:
 *
 *       text "broker 3 fell out of sync", names {"orders-0", "orders-3"}, count 40
 *
 * Memory: the struct doesn't own its texts. events_add() copies the texts, and shortens long ones.
 * Always: everybody with Describe on the cluster can read an event. So no field may have a secret, and only
 *         `values` may have the values of settings. */
#pragma once
#include "base/containers/map.h"
#include "proto/event_codes.h"

enum { EVENT_NAME_BYTES = 300, EVENT_TEXT_BYTES = 1000 };

struct event {
    const char *kind; /* from proto/event_codes.h */
    bool is_warning;
    const char *text;
    /* Text with the values of settings, shown in place of `names`; may be NULL. */
    const char *values;
    struct slice user, topic, group; /* what `weir events` can filter by; each may be null */
    /* How many things, such as partitions, the event concerns; 0 counts as 1. */
    int64_t count;
    struct slice names[EVENT_NAMES_MAX];
    int n_names;

    /* Identifies who has caused the event, usually a user (see event_key()). When the history is full, the
     * source whose events take the most bytes loses its oldest events. If this field is 0, the field `streak`
     * serves as the source, or `kind` if `streak` is 0 too. */
    uint64_t source;
    /* Events with the same `streak` are repetitions of each other, and the history merges them into a few
     * lines with counts. If this is 0, the event always gets its own line. */
    uint64_t streak;
};

/* A partition in which a decision may have given up acknowledged records (losses.def). */
struct given_up {
    struct slice partition; /* such as orders-3 */
    struct slice reason;
    int64_t time_ms;
};

enum { GIVEN_UP_MAX = 20 };
struct given_up_list {
    int n;
    struct given_up *v;
};

/* Returns a hash, never 0, for the fields `source` and `streak` of an event. Nest calls to combine several
 * parts, as in event_key(event_key(0, group), cause). */
static inline uint64_t event_key(uint64_t key, struct slice part)
{
    return map_hash(key, part) | 1;
}

/* Returns true if the event has room for another name. event_add_name() counts each thing that the event
 * concerns, but keeps only the first names. So format a name only if this returns true. */
static inline bool event_wants_name(const struct event *e)
{
    return e->n_names < EVENT_NAMES_MAX;
}

static inline void event_add_name(struct event *e, struct slice name)
{
    if (event_wants_name(e))
        e->names[e->n_names++] = name;
    e->count++;
}
