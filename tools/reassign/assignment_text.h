/* Assignments as text: the format of --reassignment-json-file, and the settings that throttle a move.
 *
 *     {"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2], "log_dirs": ["any", "/d"]}]}
 *
 * Loop:   any: these are functions of their arguments.
 * Memory: from the arena that they are given. */
#pragma once
#include "cluster/assignment.h"

/* Parses a reassignment file. The result is sorted by topic and partition. On an error, returns false and
 * sets *why to a sentence. */
bool assignments_parse(struct arena *a, struct slice json, struct assignments *out, const char **why);
/* Parses {"topics": [{"topic": "t"}], "version": 1}, the format of --topics-to-move-json-file. */
bool topics_parse(struct arena *a, struct slice json, struct slice **topics, int *n, const char **why);
void assignments_write_json(const struct assignments *s, struct bytes *out);

/* The copying that the move of one partition needs: the leader, which is one of the brokers `sources`, sends
 * the records to the new replicas on the brokers `targets`. */
struct copy {
    struct slice topic;
    int32_t partition;
    int32_t *sources, *targets;
    int n_sources, n_targets;
};

/* Returns one topic's value for leader.replication.throttled.replicas, or with `followers` for
 * follower.replication.throttled.replicas. The value is a list of partition:broker, such as "0:1,0:2,1:3",
 * sorted as text. */
const char *throttled_replicas_text(struct arena *a, const struct copy *v, int n, struct slice topic,
                                    bool followers);
