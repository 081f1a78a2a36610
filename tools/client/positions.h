/* Lists of partitions with an offset each, and ListOffsets requests to their leaders.
 * Loop: the main thread, with a session. Memory: from session_arena(); that of positions_parse() is from t->arena. */
#pragma once
#include "base/containers/vector.h"
#include "proto/schema/Metadata.h"
#include "tools/client/session.h"

enum { NO_LEADER = -1, NO_PARTITION = -2 };
struct position {
    struct slice topic;
    int32_t partition; /* -1: all partitions of the topic */
    int32_t leader;    /* a broker id, NO_LEADER or NO_PARTITION */
    int64_t offset;    /* -1: unknown */
    int32_t epoch;     /* the leader epoch that was committed with the offset; -1: none */
    int64_t lag;       /* only for share groups and streams groups; -1: unknown */
};
struct positions { /* a vector */
    struct position *v;
    int n, capacity;
};

/* Parses the values of --topic, such as orders or orders:0,2. Returns false if it has reported an error. */
bool positions_parse(struct tool *t, const struct flag_value *words, struct positions *out);
/* Requests the metadata of the topics in a sorted list. Returns NULL if it has reported an error. */
const struct MetadataResponse *positions_fetch_metadata(struct tool *t, const struct positions *s);
/* Replaces partition -1 with all partitions of the topic, unless the topic doesn't exist. Sets the leaders. */
struct positions positions_expand_topics(struct tool *t, const struct positions *s,
                                         const struct MetadataResponse *m);

int position_order(const void *a, const void *b); /* for qsort(): by topic, then by partition */
void positions_sort(struct positions *s);         /* and drops duplicates */
/* Searches a sorted list; NULL: not found. */
struct position *positions_find(const struct positions *s, struct slice topic, int32_t partition);
/* Sets the leader of each partition in a sorted list from the Metadata response. */
void positions_set_leaders(const struct positions *s, const struct MetadataResponse *m);

/* A time is one of these, or a timestamp in ms. */
enum {
    POSITION_LATEST = -1,
    POSITION_EARLIEST = -2,
    POSITION_LAST_STABLE = INT32_MIN, /* not on the wire: the latest with read_committed */
};
/* Returns a copy of a sorted list with the offsets that the leaders report for `time`. Prints a warning for each partition whose
 * offset is unknown. If a leader doesn't respond, it calls tool_fail() and still returns the other offsets. */
struct positions positions_list_offsets(struct tool *t, const struct positions *s, int64_t time);
/* The same, but it prints nothing and never fails. */
struct positions positions_try_offsets(struct tool *t, const struct positions *s, int64_t time);
