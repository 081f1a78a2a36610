/* Keeps a node's events for `weir events`, the oldest first, in a limited amount of memory. This code does no
 * I/O and reads no clock.
 *
 * A "streak" is a set of events that repeat each other, such as the rebalances of one group for one reason.
 * The first event of a streak gets its own line. The events of the next 10 s are only counted, and then get
 * one line together. Each further line covers as much time as the streak has lasted so far, up to 10 minutes.
 * So a group that rebalances all night takes about 75 lines. A streak ends when it has had no event for 90 s.
 *
 * A "source" is whoever causes events, usually a user. When the history is full, the source with the most
 * bytes loses its oldest event. So a user who changes a setting a million times pushes out only its own
 * events. Likewise, a source has at most SOURCE_STREAKS_MAX streaks at a time. The source's further events
 * get a line each.
 *
 * The history's file has the line "weir events 1\n", and then one "frame" for each event. Numbers are
 * big-endian:
 *
 *       4 bytes   the length of the rest
 *       4 bytes   the CRC-32C of what follows
 *       8 bytes   the source
 *       ...       an Event of proto/schema/NodeEvents.msg, in version 0
 *
 * Loop:   only one loop at a time may use a history.
 * Always: 1. the ids of events rise, also across restarts. An id is at least the event's time in
 *            microseconds, so no id is reused even if the end of the file is lost
 *         2. reading the file stops at a damaged frame; the events before that frame are kept */
#pragma once
#include "base/fairness/fair_cache.h"
#include "broker/events/event.h"
#include "proto/event_topics.h"
#include "proto/schema/NodeEvents.h"

enum {
    STREAK_FIRST_MS = 10000,
    STREAK_QUIET_MS = 90000,
    STREAK_LONGEST_MS = 600000,
    STREAKS_MAX = 4096,
    SOURCE_STREAKS_MAX = 128,
    HISTORY_PAGE_BYTES = 128 << 10
};

typedef struct NodeEventsResponse_Event recorded_event;

struct event_history {
    struct heap *heap;
    size_t bytes_max;
    /* If set, this callback runs for each line that the history adds for a streak, which is a set of events
     * that repeat each other. The callback doesn't run for an event whose streak can't be tracked because the
     * table of streaks is full. */
    void (*on_streak_line)(struct event_history *h, const recorded_event *e);
    /* Only history.c changes the following fields. */
    struct list lines;
    struct fair_cache sources;
    struct map streaks;
    int64_t last_id;
};

void event_history_init(struct event_history *h, struct heap *heap, uint64_t seed, size_t bytes_max);
void event_history_drop(struct event_history *h);

/* Returns the topics of the partitions that a log line names. For example, the text "orders-3 has no leader"
 * gives the topic orders. */
struct event_topics event_topics_of_text(struct slice text, struct arena *a);
/* Encodes the event in the form that event_history_add() takes, and appends the bytes to `out`. May be called
 * on any thread. */
void event_encode(const struct event *e, const struct event_topics *topics, int64_t wall_ms,
                  struct bytes *out);
/* Adds an event that event_encode() has encoded. Here and in event_history_tick(), now_ms is from a monotonic
 * clock. */
void event_history_add(struct event_history *h, struct slice encoded, uint64_t source, uint64_t streak,
                       int64_t now_ms);
/* Adds a summary line for each streak of repeated events whose counting period is over. With now_ms =
 * INT64_MAX, does so for all streaks. Call it every few seconds while the history has streaks. */
void event_history_tick(struct event_history *h, int64_t now_ms);

/* Finds the events that the request `in` asks for, and sets out->events and out->has_more. The events are
 * copied into `a`. */
void event_history_read(const struct event_history *h, const struct NodeEventsRequest *in, struct arena *a,
                        struct NodeEventsResponse *out);

/* Returns the partitions that the newest events of the kind EVENT_LOSS name, back to the wall-clock time
 * `since_ms`. Each partition is listed once. */
struct given_up_list event_history_given_up(const struct event_history *h, int64_t since_ms, struct arena *a);

/* Appends the events whose id is above after_id to `out`, in the format of the history's file. With after_id
 * 0, the result is a whole file, including the first line. */
void event_history_write(const struct event_history *h, int64_t after_id, struct bytes *out);
/* Fills an empty history from the contents of its file. Returns false if a part of the file couldn't be used;
 * the caller must then not append to that file. */
bool event_history_load(struct event_history *h, struct slice file);
