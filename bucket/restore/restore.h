/* Brings a restore point, or one topic of it, into a running cluster. README.md has the steps.
 *
 *     restore_new() ─► restore_find_begun() ─► restore_make_plan() ─► restore_run() ─► restore_drop()
 *
 * Loop:   a DISK loop or a tool's main thread, because all calls wait.
 * Errors: restore_why() has sentences for the operator. After an error, only the plan may be read, and the restore dropped.
 * Always: 1. all progress is in the cluster. A restore may end at any moment, and a new one with the same point continues it. Several
 *            may run at once
 *         2. no client sees a record of a topic before the topic has all its records, its groups' offsets and its ACLs. Then the
 *            topic opens, whatever becomes of the others. A topic that fails or isn't chosen stays closed
 *         3. no topic, user, quota or committed offset that the cluster has is overwritten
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

/* What the operator wants for a topic. The first two are restored, in this order. */
enum restore_wish {
    RESTORE_URGENT,
    RESTORE_WANTED,
    RESTORE_ELSEWHERE, /* it is left to another command */
    RESTORE_EXCLUDED   /* the same, and its lost objects are no reason to take an older point */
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
    void (*show_opened)(void *arg, struct slice topic);                 /* may be NULL */
    enum restore_wish (*wish_for)(void *arg, struct slice topic);       /* NULL: all topics are wanted */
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
    /* These two concern only a restore that hasn't begun. */
    bool refuses_partial;
    bool avoids_losses; /* in place of a point that lacks objects, the plan takes a recent one that doesn't */
    int slice_runs; /* how many runs it holds in memory at a time, unless one partition has more; 0: half a million */
    int64_t patience_ms; /* it gives up when the cluster has allowed no progress for so long */
};

struct restore;
struct restore *restore_new(const struct restore_options *options);
void restore_drop(struct restore *r);
const char *restore_why(const struct restore *r);
/* After an error: true if the cause is that a restore with another point has begun first. */
bool restore_has_rival(const struct restore *r);

/* The point with which this restore has begun, or finished. No other one can continue it. Asking is optional. */
struct restore_begun {
    const char *target_id;  /* of the cluster that is restored into */
    const char *bucket_url; /* of that cluster; empty: it has none */
    const char *source_id;  /* NULL: it hasn't begun */
    struct object_id point;
    bool is_finished;
};
enum err restore_find_begun(struct restore *r, struct restore_begun *out);

/* What this command still has to do. It lives as long as the restore. */
struct restore_plan {
    struct object_id point;
    bool is_partial, has_begun, is_finished;
    int topics, partitions, settings, quotas, users, acls;
    int groups; /* -1: their offsets are read only by restore_run() */
    int64_t local_bytes, tiered_bytes;
    int losses;                 /* ranges of offsets that are skipped; each has a note */
    int failing_topics;         /* each has a note; after restore_run(): those that have failed */
    VECTOR(const char *) notes; /* sentences about what is left out or adapted; restore_run() may add more */
    /* After restore_run(). */
    bool has_ended; /* it has done all that it can, although topics may have failed */
    int opened_topics;
    int closed_topics; /* of the whole restore, which ends when there are none */
};
/* It changes nothing. `source` is lent until restore_drop(). E_TOPIC_ALREADY_EXISTS: also after a finished restore of one topic. */
enum err restore_make_plan(struct restore *r, struct bucket *source, const struct object_id *point,
                           const struct restore_plan **out);
/* The cluster's own folder has no room, so nothing is written there. The topics that need that folder fail in restore_run(). */
void restore_set_folder_full(struct restore *r);
/* If topics fail, it first restores all others, and then returns the error of the first. restore_why() names them all. */
enum err restore_run(struct restore *r);
