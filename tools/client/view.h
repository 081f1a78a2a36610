/* The state of a cluster at one moment: controllers, brokers with their log directories, partitions with their replicas, and moves
 * in progress. Plans (plan.h), diagnoses (diagnosis.h) and the steps of a rolling restart (roll.h) are functions of this value.
 *
 * Loop:   the main thread reads a view; the other functions run on any.
 * Memory: from the arena of the session, until session_reset_arena().
 * Always: brokers are sorted by id, partitions by topic and number. */
#pragma once
#include "base/vector.h"
#include "metadata/record.h"
#include "tools/client/session.h"

struct view_dir {
    struct slice path;
    int16_t error;
    int64_t total, usable; /* bytes of the disk; -1: unknown */
    bool cordoned;
};

struct view_paths {
    const struct slice *v;
    int n;
};

struct view_broker {
    int32_t id;
    struct slice host;
    int32_t port;
    int64_t epoch;     /* of its registration; -1: unknown, because only weir reports it */
    struct slice rack; /* null: none */
    bool fenced;       /* registered, but not serving clients */
    bool silent;       /* it didn't respond to the request for its log directories */
    /* The replication throttles set on this broker, as names for --delete-config. NULL: there are none, or they weren't read. */
    const char *throttles;
    int32_t limits_reached;                    /* bits of enum node_limit; 0 also if not requested */
    struct view_paths full_dirs, hanging_dirs; /* these three are empty if not requested */
    struct ids unreachable_leaders;
    struct view_dir *dirs;
    int n_dirs;
};

struct view_replica {
    int32_t broker;
    bool in_sync, adding, removing;
    bool in_repair;    /* it is damaged, and is being repaired or waits for another replica */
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

/* Records that no replica has. */
struct view_loss {
    const struct view_partition *partition;
    int64_t first, last;
};

struct view_voter {
    int32_t id;
    struct slice host;    /* null: unknown */
    int64_t caught_up_ms; /* when it was last caught up, by the active controller's clock; -1: never */
};

struct view {
    struct slice cluster_id;
    int32_t controller; /* the id of the active controller; -1: none, or not read */
    int64_t now_ms;     /* the current time by the active controller's clock */
    struct view_voter *voters;
    int n_voters;
    struct view_broker *brokers;
    int n_brokers;
    struct view_partition *partitions;
    int n_partitions;
    int moving;                    /* partitions that are being reassigned */
    VECTOR(struct view_loss) lost; /* empty if not requested */
};

/* Four ways to read a view. They differ in the parts that they require (x) and those that are optional (o):
 *
 *                    brokers, partitions   moves   directories   voters   min_isr
 *     view_read_replicas()    x                                                      to find the brokers of a partition
 *     view_read()             x              x          o                            to plan moves
 *     view_read_all()         x              o          o           o        o       to show the cluster
 *     view_poll()             x                                     x        x       while nodes restart
 *
 * A broker that doesn't report its directories is marked as silent. With --bootstrap-controller, view_read() gets only the
 * partitions that are being moved. The first three return false if they have reported an error. */
bool view_read_replicas(struct tool *t, struct view *out);
bool view_read(struct tool *t, struct view *out);
bool view_read_all(struct tool *t, struct view *out);
/* Returns NULL, or the reason for the failure. Unlike the two above, it doesn't end the command. */
const char *view_poll(struct tool *t, struct client_route from, struct view *out);

/* Sends DescribeQuorum. The state of the controllers is in topics.v[0].partitions.v[0]. On failure, returns NULL and sets *why,
 * unless `why` is NULL. */
const struct DescribeQuorumResponse *view_describe_quorum(struct tool *t, const char **why);
const struct view_broker *view_broker(const struct view *v, int32_t id); /* NULL: there is none */
const struct view_voter *view_voter(const struct view *v, int32_t id);
struct view_partition *view_partition(const struct view *v, struct slice topic, int32_t id);
int64_t view_partition_size(
    const struct view_partition *p); /* the bytes of its largest replica; 0: unknown */
const struct view_replica *view_replica(const struct view_partition *p, int32_t broker);
int view_count_in_sync(const struct view_partition *p); /* the size of its ISR */
