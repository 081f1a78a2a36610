/* The state of a cluster at one moment: brokers with their log directories, partitions with their replicas, and moves in
 * progress. Plans (plan.h) and diagnoses (diagnosis.h) are functions of this value.
 *
 * Loop:   the main thread reads a view; the other functions run on any.
 * Memory: from the arena of the session, until session_forget().
 * Always: brokers are sorted by id, partitions by topic and number. */
#pragma once
#include "tools/client/session.h"

struct view_dir {
    struct slice path;
    int16_t error;
    int64_t total, usable; /* bytes of the disk; -1: unknown */
    bool cordoned;
};

struct view_broker {
    int32_t id;
    struct slice host;
    int32_t port;
    struct slice rack; /* null: none */
    bool fenced;       /* registered, but not serving clients */
    bool silent;       /* it didn't answer the request for its log directories */
    /* The settings that limit the copying of replicas, for --delete-config. NULL: there are none, or they weren't read. */
    const char *throttles;
    int32_t limits_reached; /* enum node_limit; 0 also if it wasn't asked */
    struct view_dir *dirs;
    int n_dirs;
};

struct view_replica {
    int32_t broker;
    bool in_sync, adding, removing;
    int64_t size;      /* bytes on its disk; -1: unknown */
    struct slice dir;  /* null: unknown */
    struct slice next; /* the directory that it is moving to; null: none */
};

struct view_partition {
    struct slice topic;
    int32_t id;
    int32_t leader; /* -1: none */
    struct view_replica *v;
    int n;
    int min_isr; /* min.insync.replicas; 0: not read */
};

struct view {
    struct slice cluster_id;
    int32_t controller; /* the id of the active controller */
    struct view_broker *brokers;
    int n_brokers;
    struct view_partition *partitions;
    int n_partitions;
    int moving; /* partitions that are being reassigned */
};

/* With --bootstrap-controller, the view has only the partitions that are being moved.
 * false after tool_fail(). A broker that doesn't answer isn't an error: it is marked as silent. */
bool view_read(struct tool *t, struct view *out);
/* The same, but it also succeeds if no controller says which partitions are being moved. Use it only to show the cluster. */
bool view_look(struct tool *t, struct view *out);
/* The state of all controllers, in topics.v[0].partitions.v[0]. NULL if no controller answers; then *why is the reason as a
 * clause. `why` may be NULL. */
const struct DescribeQuorumResponse *view_quorum(struct tool *t, const char **why);
const struct view_broker *view_broker(const struct view *v, int32_t id); /* NULL: there is none */
struct view_partition *view_partition(const struct view *v, struct slice topic, int32_t id);
int64_t view_partition_size(
    const struct view_partition *p); /* the bytes of its largest replica; 0: unknown */
const struct view_replica *view_replica(const struct view_partition *p, int32_t broker);
