/* Restores a backup into a running cluster: a whole restore point, or one topic of it. The restore acts as a
 * client of that cluster. A topic is "closed" to clients while it is being filled, and "opens" afterwards.
 * README.md has the steps.
 *
 *     restore_new() ─► restore_find_begun() ─► restore_make_plan() ─► restore_run() ─► restore_drop()
 *
 * Loop:   all calls block, so make them on a DISK loop or on a tool's main thread.
 * Errors: restore_why() explains an error to the operator. After an error, the caller may only read the plan,
 *         and drop the restore.
 * Always:
 * 1. All progress is stored in the cluster. A restore may be interrupted at any moment, and a new restore of
 *    the same point continues it. Several restores of that point may run at once.
 * 2. No client sees a record of a topic before the topic has all its records, its groups' offsets and its
 *    ACLs. The topic then opens, whatever happens to the other topics. A topic that fails, or isn't chosen,
 *    stays closed.
 * 3. No topic, user, quota or committed offset that the cluster already has is overwritten.
 * 4. The bucket with the backup, `source`, is only read.
 * 5. Batches stay as they are, except for their leader epoch and the upper half of their producer id. An
 *    empty batch fills each gap in the offsets. After the point's last offset come only the markers that
 *    abort open transactions, and one more record in _schemas. */
#pragma once
#include "bucket/format/point.h"
#include "net/client/client.h"
#include "proto/restore_codes.h"

/* A restore adds this number to the leader epochs of the restore point, because the old cluster may have had
 * further elections after the point was taken. */
enum { RESTORE_LOST_EPOCHS = 1000 };

struct restore_progress {
    const char *step;
    int64_t bytes_done, bytes; /* `bytes` is 0 if this step transfers no records */
};

/* What the operator wants a restore to do with a topic. The RESTORE_URGENT topics are restored first, and
 * then the RESTORE_WANTED topics. */
enum restore_wish {
    RESTORE_URGENT,
    RESTORE_WANTED,
    /* This restore command skips the topic, because another restore command is to fill it. */
    RESTORE_ELSEWHERE,
    /* This restore command skips the topic, as with RESTORE_ELSEWHERE. In addition, missing or damaged
     * objects of this topic are no reason to choose an older restore point. */
    RESTORE_EXCLUDED
};

/* What a restore needs from the program that runs it. */
struct restore_host {
    /* Sends the Kafka requests in `calls` to the cluster, in any order, and returns when each call has its
     * `err` and `out`. The route of a call is client_any() or client_node(). */
    void (*send)(void *arg, struct client_call *calls, int n);
    /* Runs work(state, i) for each i below `n` in parallel, so that downloads overlap. See
     * bucket_call.run_at_once. May be NULL. */
    void (*run_at_once)(struct heap *heap, void (*work)(void *state, int i), void *state, int n);
    /* Opens the bucket folder of the cluster that is being restored into, as bucket_open() does. `url` is
     * that cluster's bucket.url. */
    struct bucket *(*open_folder)(void *arg, const char *url, const char *cluster_id,
                                  char why[BUCKET_WHY_MAX]);
    /* Is told the restore's progress; may be NULL. */
    void (*show_progress)(void *arg, const struct restore_progress *p);
    /* Is told when a restored topic becomes available to clients; may be NULL. */
    void (*show_opened)(void *arg, struct slice topic);
    /* Tells whether and how urgently to restore a topic; if NULL, all topics are restored. */
    enum restore_wish (*wish_for)(void *arg, struct slice topic);
    void *arg;
};

struct restore_options {
    struct io *io;
    struct restore_host host;
    const char *topic;    /* the one topic to restore; NULL restores the whole cluster */
    const char *new_name; /* the name that `topic` gets in the cluster; NULL keeps its name */
    /* A topic whose records are already older than its retention.ms gets retention.ms=-1, so that they aren't
     * deleted at once. */
    bool keeps_expired;
    /* Leave out the records that are missing or damaged in the bucket, instead of failing their topic.
     * Transactions that are open where such records are left out get aborted. */
    bool skips_damaged;
    bool skips_groups; /* don't restore the groups' committed offsets */
    /* `refuses_partial` and `avoids_losses` apply only if no earlier command has begun the restore.
     * `refuses_partial` rejects a partial restore point, unless it is nearly complete (format/point.h). */
    bool refuses_partial;
    /* If objects of the given restore point are missing or damaged, restore from a recent point that has all
     * its objects instead. */
    bool avoids_losses;
    /* How many descriptions of runs (uploaded ranges of batches, see format/pack.h) the restore holds in
     * memory at a time, unless a single partition has more. 0 means about half a million. */
    int slice_runs;
    int64_t patience_ms; /* the restore gives up after so long without progress in the cluster */
    /* The flags with which the user has chosen the cluster, each after a blank, or NULL. The commands that the
     * restore suggests end with these flags, so that they reach the same cluster. */
    const char *connection_flags;
};

struct restore;
struct restore *restore_new(const struct restore_options *options);
void restore_drop(struct restore *r);
const char *restore_why(const struct restore *r);
/* After an error: true if the cause is that a restore of another point has begun in this cluster first. */
bool restore_has_rival(const struct restore *r);

/* The result of restore_find_begun(): whether an earlier command has begun or finished this restore, and with
 * which restore point. Only that point can continue the restore. Calling restore_find_begun() is optional. */
struct restore_begun {
    const char *target_id;  /* the id of the cluster that is being restored into */
    const char *bucket_url; /* the bucket.url of that cluster; empty if it has none */
    const char *source_id;  /* the id of the cluster that wrote the point; NULL if no restore has begun */
    struct object_id point;
    bool is_finished;
};
enum err restore_find_begun(struct restore *r, struct restore_begun *out);

/* What this restore command still has to do. The plan stays valid until restore_drop(). */
struct restore_plan {
    struct object_id point;
    bool is_partial, has_begun, is_finished;
    int topics, partitions, settings, quotas, users, acls;
    int groups; /* -1 if the groups aren't counted yet, because only restore_run() reads them */
    int64_t local_bytes, tiered_bytes;
    /* How many ranges of offsets are skipped because their records are missing or damaged in the bucket. Each
     * range has an entry in `notes`. */
    int losses;
    /* How many topics are going to fail; each has an entry in `notes`. After restore_run(): how many have
     * failed. */
    int failing_topics;
    /* Sentences for the operator about what is left out or adapted. restore_run() may add more. */
    VECTOR(const char *) notes;
    /* restore_run() sets the fields from here on. */
    bool has_ended; /* the command has done all that it can, although topics may have failed */
    int opened_topics;
    /* The topics of the whole restore that are still closed to clients. The restore ends when there are
     * none. */
    int closed_topics;
};
/* Works out what restoring `point` from the bucket `source` has to do, without changing anything. `source`
 * must stay open until restore_drop(). Returns E_TOPIC_ALREADY_EXISTS if the topic's name is taken, which is
 * also the result after a finished restore of that one topic. */
enum err restore_make_plan(struct restore *r, struct bucket *source, const struct object_id *point,
                           const struct restore_plan **out);
/* Tells the restore that the target cluster's own folder in the bucket is full, so that nothing is written
 * there. The topics that need that folder then fail in restore_run(). */
void restore_set_folder_full(struct restore *r);
/* Carries out the plan. If some topics fail, it first restores all others, and then returns the error of the
 * first failed topic. restore_why() names all failed topics. */
enum err restore_run(struct restore *r);

/* Returns the sentences that tell the operator which offsets a group hasn't got back, and how to set them.
 * `group_type` is "consumer" or "share". `offsets` has each partition and its offset after a blank: " 0,93 1,7"
 * means offset 93 in partition 0, and offset 7 in partition 1. `connection_flags` is as in restore_options. */
const char *restore_lost_offsets_text(struct arena *a, const char *group_type, struct slice group,
                                      struct slice topic, const char *why, struct slice offsets,
                                      const char *connection_flags);
