/* Follows one cluster's committed metadata, and each change of the bucket. The roots are the committed catalogs and the points.
 *
 * Demands: 1. the cluster and its tools change only their own folder
 *          2. no object gets other bytes. Only the sweeper's own do
 *          3. all that a root leads to exists, and stays until no root has needed it for the grace period
 *          4. a point stays until there is one that is backup.retention.ms newer; with wrong clocks, until there is a later one.
 *             A complete point also stays until there is a later complete one
 *          5. a tier's start and end never fall, it goes only if a user says so, and its catalog has the records (history.h)
 *          6. each point has each partition, and is a right cut (history.h)
 *
 * A point exists while both its object and its receipt do. Without a receipt it may stay, with its objects, until a later point has expired. */
#pragma once
#include "objects.h"
#include "s3_server.h"

struct judged_tier {
    struct uuid topic;
    int32_t index;
    int64_t start, end;
    struct slice ref;
    struct stored_root root;
};

struct judged_point {
    const struct stored_object *object;
    int64_t confirmed_ns;
    struct stored_root root;
    int64_t began_ns; /* the time in its name, on the simulation's clock */
};

/* One run of a node. */
struct wall_clock {
    int node;
    int64_t since_ns, since_ms;
};

struct bucket_judge {
    /* The scenario sets these. */
    struct bucket_history *history;
    struct s3_server *server;
    struct weir_node *const *nodes; /* 1 .. n */
    int n;
    struct cluster_watch *view; /* learns what replicas may delete; NULL: this is a restored cluster */
    int64_t grace_ms, retention_ms;
    bool has_wrong_clocks;

    struct sim_watcher watcher;
    int64_t offset; /* in the metadata log */
    struct uuid offsets_topic;
    struct stored_objects objects;
    VECTOR(struct judged_tier) tiers;
    VECTOR(struct judged_point) points; /* also those that have expired */
    VECTOR(struct wall_clock) clocks;
};

void bucket_judge_begin(struct bucket_judge *j);
void bucket_judge_end(struct bucket_judge *j);
void bucket_judge_note_clock(struct bucket_judge *j, int node); /* at each start */
/* Returns the key of an object that nothing has needed since then, or NULL. */
const char *bucket_judge_find_garbage(const struct bucket_judge *j, int64_t since_ns);

/* ---- points.c ---- */

/* Returns NULL if the point lacks it, or has a history that an unclean election has ended. */
const struct stored_partition *judged_point_find(const struct judged_point *p, const struct known_log *log);
/* Demand 6. Call it when the history has all records. */
void bucket_judge_check_point(struct bucket_judge *j, const struct judged_point *p);
