/* A *position* is a partition with an offset. This module has lists of positions, and fills them by
 * ListOffsets requests to the partitions' leaders.
 * Loop: the main thread, in a session with the cluster.
 * Memory: from session_arena(), but from t->arena for positions_parse(). */
#pragma once
#include "base/containers/vector.h"
#include "proto/schema/Metadata.h"
#include "tools/client/session.h"

enum { NO_LEADER = -1, NO_PARTITION = -2 };
struct position {
    struct slice topic;
    int32_t partition; /* -1 stands for all partitions of the topic */
    int32_t leader;    /* a broker id, NO_LEADER or NO_PARTITION */
    int64_t offset;    /* -1 if unknown */
    int32_t epoch;     /* the leader epoch that was committed with the offset; -1 if there is none */
    int64_t lag;       /* only for share groups and streams groups; -1 if unknown */
};
struct positions { /* a vector */
    struct position *v;
    int n, capacity;
};

/* Parses the values of --topic, such as orders or orders:0,2. Returns false after printing an error. */
bool positions_parse(struct tool *t, const struct flag_value *words, struct positions *out);
/* Sends a Metadata request for the topics in the sorted list `s`. Returns NULL after printing an error. */
const struct MetadataResponse *positions_fetch_metadata(struct tool *t, const struct positions *s);
/* Returns the list with each partition -1 replaced by all partitions of that topic, and with the leaders set.
 * An entry for a topic that doesn't exist keeps its -1. */
struct positions positions_expand_topics(struct tool *t, const struct positions *s,
                                         const struct MetadataResponse *m);

int position_order(const void *a, const void *b); /* for qsort(): by topic, then by partition */
/* Sorts the list by topic and partition, and removes duplicates. */
void positions_sort(struct positions *s);
/* Finds a partition in a sorted list. Returns NULL if the list lacks it. */
struct position *positions_find(const struct positions *s, struct slice topic, int32_t partition);
/* Sets the leader of each partition in a sorted list from the Metadata response. */
void positions_set_leaders(const struct positions *s, const struct MetadataResponse *m);

/* Special values for the `time` of positions_list_offsets() and positions_try_offsets(). Any other value is a
 * timestamp in ms. */
enum {
    POSITION_LATEST = -1,
    POSITION_EARLIEST = -2,
    /* The latest offset with read_committed; this number isn't part of Kafka's protocol. */
    POSITION_LAST_STABLE = INT32_MIN,
};
/* Returns a copy of a sorted list, with the offsets that the leaders report for `time`. Prints a warning for
 * each partition whose offset is unknown. If a leader doesn't respond, the function calls tool_fail(), and
 * still returns the other offsets. */
struct positions positions_list_offsets(struct tool *t, const struct positions *s, int64_t time);
/* Like positions_list_offsets(), but prints nothing, and never fails the command. */
struct positions positions_try_offsets(struct tool *t, const struct positions *s, int64_t time);
