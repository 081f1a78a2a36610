/* One attempt to write a restore point, as a sequence of stages. It has no socket and no timer: between two stages, owner.c gets it an
 * image, or sends its requests.
 *
 *     image ─► CUT_SURVEY ─► [copy the backlog ─► image] ─► CUT_KEEP ─► CUT_HOLD … CUT_RELEASE ─► image ─► copy the rest ─► CUT_END
 *           ─► publish ─► CUT_REPORT
 *
 * A problem, such as a partition without a leader, means that the point can't be complete. The attempt then ends early, unless it
 * `may_be_partial`. In that case it goes on without the partitions and the brokers that have failed.
 *
 * Loop:   a thread of the pool, because stages walk all partitions, and wait for the bucket.
 * Always: 1. commits are held only while the attempt has no problem
 *         2. what it has uploaded is published within half of bucket.grace.ms, also if it fails, or else forgotten */
#pragma once
#include "broker/node/bucket_health.h"
#include "broker/peer/channel.h"
#include "broker/services/backup/draft.h"

/* What the attempt needs before its next stage. */
enum attempt_need {
    NEED_IMAGE,     /* `metadata`, with all changes that are committed by now */
    NEED_RESPONSES, /* to those calls of its leaders that have a request */
    NEED_NOTHING    /* it has ended */
};

enum attempt_outcome {
    ATTEMPT_GIVEN_UP,
    ATTEMPT_CATCHING_UP, /* the backlog has taken so long that there is a new one, so there was no cut */
    ATTEMPT_PARTIAL,
    ATTEMPT_WRITTEN
};

struct attempt_leader {
    struct attempt *attempt;
    struct node_call call;
    struct arena arena; /* of the call */
    int64_t backlog_bytes;
    int64_t throttled_bytes; /* of that backlog */
    bool shares_bucket, has_failed;
};

struct attempt {
    /* The caller sets these, zeroes the rest, and begins by getting an image. */
    const struct node *node;
    struct draft *draft;
    struct bucket_call bucket;
    int64_t began_ns;
    int n_given_up, n_catching_up; /* attempts in a row before this one, with a problem and with `hurries` */
    bool may_be_partial;
    int64_t rest_bytes_max; /* a leader with a larger backlog uploads it before the cut */
    const struct published *metadata;
    bool is_metadata_fresh;

    VECTOR(struct attempt_leader) leaders;
    enum attempt_outcome outcome;
    bool hurries;                     /* much is left to upload, so the next attempt should follow at once */
    char problem[BUCKET_PROBLEM_MAX]; /* why there is no complete point */
    int64_t held_ns;                  /* from CUT_KEEP to CUT_END */
    struct complete_point complete;   /* the caller sets what it knows, and the attempt corrects that */
    int64_t uploaded_bytes, renewed_bytes;

    /* ---- attempt.c's own ---- */
    enum attempt_need (*stage)(struct attempt *a);
    int64_t id;
    enum cut_step step; /* the last one that was sent */
    int64_t phase_began_ns;
    struct object_stamp stamp;
    bool renews, copies_backlog; /* before the cut */
    bool has_skipped_backlog;
    bool holds_commits, is_cut_confirmed;
    bool suspects_deletion; /* a leader no longer knows a partition that it should copy */
    VECTOR(struct early_mark) early_marks;
    int n_new_bases; /* after a loss */
    struct partition_id new_base;
};

/* Each upload of a partition is one more run, for which a restore needs a request. So a backlog is uploaded only once, after the cut, if
 * that holds removals for only a few seconds. Returns the next attempt's rest_bytes_max. */
int64_t attempt_next_rest_bytes_max(const struct attempt *a);
enum { REST_BYTES_MIN = PACK_BYTES };

enum attempt_need attempt_continue(struct attempt *a);
void attempt_drop(struct attempt *a);
