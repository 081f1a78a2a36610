/* Brings a restore point, or one topic of it, into a running cluster. README.md has the steps.
 *
 *     restore_new() ─► restore_find_begun() ─► restore_make_plan() ─► restore_run() ─► restore_drop()
 *
 * Loop:   a DISK loop or a tool's main thread, because all calls wait.
 * Errors: restore_why() has a sentence for the operator. After an error, only that and restore_drop() may be called.
 * Always: 1. all progress is in the cluster. A restore may end at any moment, and a new one with the same point continues it
 *         2. no client sees a record of a topic before the topic has all its records, its groups' offsets and its ACLs
 *         3. no topic, user or committed offset that the cluster has is overwritten
 *         4. `source` is only read
 *         5. batches stay as they are, except for their leader epoch and the upper half of their producer id. An empty batch
 *            fills each gap. After the point's end follow the markers that abort open transactions, and in _schemas one record */
#pragma once
#include "bucket/format/point.h"
#include "net/client/client.h"
#include "proto/restore_codes.h"

/* A restore adds this to the leader epochs, because the old cluster went on after the point. */
enum { RESTORE_LOST_EPOCHS = 1000 };

struct restore_progress {
    const char *step;
    int64_t bytes_done, bytes; /* 0: this step moves no records */
};

/* What a restore needs from the program that runs it. */
struct restore_host {
    /* Sends the calls in any order, and returns when each has its `err` and `out`. Routes are client_any() and client_node(). */
    void (*send)(void *arg, struct client_call *calls, int n);
    /* As in bucket_call; may be NULL. */
    void (*run_at_once)(struct heap *heap, void (*work)(void *state, int i), void *state, int n);
    /* Opens the folder of the cluster that is restored into, as bucket_open() does. `url` is its bucket.url. */
    struct bucket *(*open_folder)(void *arg, const char *url, const char *cluster_id,
                                  char why[BUCKET_WHY_MAX]);
    void (*show_progress)(void *arg, const struct restore_progress *p); /* may be NULL */
    void *arg;
};

struct restore_options {
    struct io *io;
    struct restore_host host;
    const char *topic;    /* NULL: the whole cluster */
    const char *new_name; /* of that topic; NULL: the same */
    bool keeps_expired;   /* a topic with records beyond its retention.ms gets -1 */
    bool skips_damaged;   /* lost records are left out; transactions open there are aborted */
    bool skips_groups;    /* no offsets are committed */
    int64_t patience_ms;  /* it gives up when the cluster has allowed no progress for so long */
};

struct restore;
struct restore *restore_new(const struct restore_options *options);
void restore_drop(struct restore *r);
const char *restore_why(const struct restore *r);

/* The point with which this restore has begun, or finished. No other one can continue it. Asking is optional. */
struct restore_begun {
    const char *target_id;  /* of the cluster that is restored into */
    const char *bucket_url; /* of that cluster; empty: it has none */
    const char *source_id;  /* NULL: it hasn't begun */
    struct object_id point;
    bool is_finished;
};
enum err restore_find_begun(struct restore *r, struct restore_begun *out);

/* What is still to do. It lives as long as the restore. */
struct restore_plan {
    bool has_begun, is_finished;
    int topics, partitions, groups, settings, quotas, users, acls;
    int64_t local_bytes, tiered_bytes;
    int losses;                 /* ranges of offsets that are skipped; each has a note */
    VECTOR(const char *) notes; /* sentences about what is left out or adapted; restore_run() may add more */
};
/* It changes nothing. `source` is lent until restore_drop(). E_TOPIC_ALREADY_EXISTS: also after a finished restore of one topic. */
enum err restore_make_plan(struct restore *r, struct bucket *source, const struct object_id *point,
                           const struct restore_plan **out);
enum err restore_run(struct restore *r);
