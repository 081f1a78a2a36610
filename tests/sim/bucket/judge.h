/* Follows one cluster's committed metadata, and each change of the bucket. The roots are the committed catalogs and the points.
 *
 * Demands: 1. the cluster and its tools change only their own folder
 *          2. no object gets other bytes. Only the sweeper's own do
 *          3. all that a root leads to exists, and stays until no root has needed it for the grace period
 *          4. a point stays until there is one that is backup.retention.ms newer; with wrong clocks, until there is a later one.
 *             A complete point also stays until there is a later complete one, and a nearly complete point until there is a later one of
 *             either kind
 *          5. a tier's start and end never fall, it goes only if a user says so, and its catalog has the records (history.h)
 *          6. each point has each partition, and is a right cut (history.h)
 *          7. a replica deletes no last copy of tiered records whose object was lost before that replica had read it
 *          8. a cluster that finds the points of an earlier one with its id begins a new lineage, and removes nothing of those points
 *          9. no point is complete while the cluster is being restored
 *         10. in a nearly complete point, only partitions of users' topics are stale, and only those that have just had no leader, or too few in-sync replicas
 *
 * An object is harmed if the bucket has lost, archived or hidden it. No sweeper can see what lies behind a harmed point, receipt, page or
 * catalog, so such a point is no root any more. A tier always is.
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
    int64_t began_ns;  /* the time in its name, on the simulation's clock */
    uint32_t left_out; /* a bit for each log that had backup.enable=false meanwhile */
    bool is_root;
};

/* What a node has done since it last read the sweeper's state. */
struct sweep_round {
    int64_t began_ns;
    bool has_listed_drafts, has_listed_all;
};

struct folder_copy {
    VECTOR(struct copied_object {
        const struct stored_object *object;
        bool is_archived;
    });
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
    int64_t restoring_since_ns; /* 0: no topic is being restored */
    bool has_inherited;
    struct sweep_round rounds[VIEW_NODES_MAX + 1];
    int64_t swept_ns;  /* when the last sweep began that has ended */
    int64_t harmed_ns; /* until when the bucket has harmed objects; 0: it never has */
    int64_t deceit_ns; /* s3_server_last_deceit(), as last seen */
};

void bucket_judge_begin(struct bucket_judge *j);
void bucket_judge_end(struct bucket_judge *j);
void bucket_judge_note_clock(struct bucket_judge *j, int node); /* at each start */
/* Returns the key of an object that nothing has needed since then, or NULL. */
const char *bucket_judge_find_garbage(const struct bucket_judge *j, int64_t since_ns);
/* Returns the image of the active controller, which is valid until the simulation continues. NULL: there is none. */
const struct image *bucket_judge_find_image(const struct bucket_judge *j);
/* Call it before the first node starts. `folder` has objects of `earlier`. */
void bucket_judge_inherit(struct bucket_judge *j, const struct bucket_judge *earlier,
                          const struct folder_copy *folder);
/* Call it after harming objects. The harm goes on until that time. */
void bucket_judge_note_harm(struct bucket_judge *j, int64_t until_ns);

/* ---- harm.c ---- */

bool bucket_judge_can_read(const struct bucket_judge *j, const struct stored_object *o);
/* Returns the time from which on a sweep can know of all harm. 0: there has been none. */
int64_t bucket_judge_last_fault(const struct bucket_judge *j);
struct folder_copy bucket_judge_copy_folder(const struct bucket_judge *j);
/* Of the points that a list would show. NULL: there is none. */
const struct judged_point *bucket_judge_find_newest_complete(const struct bucket_judge *j);
/* Returns a harmed object without which that topic can't be restored, or NULL. A NULL topic stands for all. */
const struct stored_object *judged_point_find_loss(const struct bucket_judge *j, const struct judged_point *p,
                                                   const struct uuid *topic);
/* Returns a harmed object of a tier with records that no replica has, or NULL. */
const struct stored_object *bucket_judge_find_gone_records(const struct bucket_judge *j);
/* Demand 7. The node is about to rename or remove that file. */
void bucket_judge_check_deletion(const struct bucket_judge *j, int node, const char *path);

/* ---- points.c ---- */

/* Returns NULL if the point lacks it, or has a history that an unclean election has ended. */
const struct stored_partition *judged_point_find(const struct judged_point *p, const struct known_log *log);
/* Begins a cut with what the point is spared. */
struct cut judged_point_begin_cut(struct bucket_history *h, const struct judged_point *p, const char *name);
/* Demand 6. Call it when the history has all records. */
void bucket_judge_check_point(struct bucket_judge *j, const struct judged_point *p);
