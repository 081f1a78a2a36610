/* Lists of partitions with an offset each, and requests that ask the leaders for offsets.
 * Loop: a tool's steps. Memory: from t->arena. */
#pragma once
#include "tools/cli/tool.h"

enum { NO_LEADER = -1, NO_PARTITION = -2 };
struct position {
    struct slice topic;
    int32_t partition; /* -1: all of the topic */
    int32_t leader;    /* NO_LEADER for now, or NO_PARTITION */
    int64_t offset;    /* -1: unknown */
    int32_t epoch;     /* the leader epoch that was committed with the offset; -1: none */
};
struct positions {
    struct position *v;
    int n;
};

/* Parses the values of --topic, such as orders or orders:0,2. false after tool_usage(). */
bool positions_parse(struct tool *t, const struct flag_value *words, struct positions *out);
/* Asks for the metadata of the topics in a sorted list. */
struct client_call *positions_topics(struct tool *t, const struct positions *s);
/* Replaces partition -1 with all partitions of the topic, unless the topic doesn't exist. Sets the leaders. */
struct positions positions_expand(struct tool *t, const struct positions *s,
                                  const struct MetadataResponse *m);

int position_order(const void *a, const void *b); /* for qsort(): by topic, then by partition */
void positions_sort(struct positions *s);         /* and drops duplicates */
/* Searches a sorted list; NULL: not found. */
struct position *positions_find(const struct positions *s, struct slice topic, int32_t partition);
/* Sets the leaders in a sorted list. */
void positions_place(const struct positions *s, const struct MetadataResponse *m);

/* Asks each leader once for the offsets of a sorted list. `at` is a copy of the list. */
struct positions_asked {
    struct positions at;
    struct client_call **calls;
    int n_calls;
};
enum { POSITION_LATEST = -1, POSITION_EARLIEST = -2 }; /* or a timestamp in ms */
void positions_ask(struct tool *t, struct positions_asked *s, struct positions at, int64_t time);
/* Sets the offsets in s->at, and prints a warning for each partition whose offset is unknown. */
void positions_read(struct tool *t, const struct positions_asked *s);
