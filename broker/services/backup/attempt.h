/* One attempt to write a restore point, as a sequence of stages. It has no socket and no timer: between two stages, owner.c gets it an
 * image, or sends its requests.
 *
 *     image ─► CUT_SURVEY ─► [copy the backlog ─► image] ─► CUT_KEEP ─► CUT_HOLD … CUT_RELEASE ─► image ─► copy the rest ─► CUT_END ─► publish
 *
 * Loop:   a thread of the pool, because stages walk all partitions, and wait for the bucket.
 * Always: 1. commits are held only if nothing is known that would make the attempt fail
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
    ATTEMPT_CATCHING_UP, /* the backlog has taken so long that there is a new one; the next attempt should follow at once */
    ATTEMPT_WRITTEN
};

struct attempt_leader {
    struct attempt *attempt;
    struct node_call call;
    struct arena arena; /* of the call */
    int64_t backlog_bytes;
    bool shares_bucket;
};

struct attempt {
    /* The caller sets these, zeroes the rest, and begins by getting an image. */
    const struct node *node;
    struct draft *draft;
    struct bucket_call bucket;
    int64_t began_ns;
    int n_given_up, n_catching_up; /* attempts in a row before this one */
    const struct published *metadata;
    bool is_metadata_fresh;

    VECTOR(struct attempt_leader) leaders;
    enum attempt_outcome outcome;
    char problem[BUCKET_PROBLEM_MAX]; /* why there is no point */
    int64_t held_ns;                  /* from CUT_KEEP to CUT_END */

    /* ---- attempt.c's own ---- */
    enum attempt_need (*stage)(struct attempt *a);
    int64_t id;
    enum cut_step step; /* the last one that was sent */
    int64_t phase_began_ns;
    struct object_stamp stamp;
    bool renews;
    bool has_broker_failed, has_skipped_backlog;
    bool suspects_deletion; /* a leader no longer knows a partition that it should copy */
    VECTOR(struct early_mark) early_marks;
    int n_new_bases; /* after a loss */
    struct partition_id new_base;
};

enum attempt_need attempt_continue(struct attempt *a);
void attempt_drop(struct attempt *a);
