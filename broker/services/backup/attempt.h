/* One attempt to write a restore point, as a sequence of stages. The attempt has no socket and no timer.
 * Between two stages, owner.c gets the current metadata (an image) for it, or sends its requests to the
 * partitions' leaders.
 *
 * The "cut" chooses the offsets at which the point ends, in the steps CUT_… of cut.h. A leader's "backlog" is
 * its records that aren't uploaded yet.
 *
 *     image ─► CUT_SURVEY ─► [copy the backlog ─► image] ─► CUT_KEEP ─► CUT_HOLD … CUT_RELEASE
 *           ─► image ─► copy the rest ─► CUT_END ─► publish ─► CUT_REPORT
 *
 * A "problem", such as a broker that doesn't respond, means that the point can't be complete. The attempt then
 * ends early, unless `may_be_partial` is set. In that case it goes on without the partitions and the brokers
 * that have failed.
 *
 * A user's partition that fails while it can't commit, for want of a leader or of in-sync replicas, is no
 * problem, but is "skipped". The attempt goes on as for a complete point, and writes a nearly complete one
 * (bucket/format/point.h).
 *
 * Loop:   a thread of the pool, because the stages walk all partitions, and wait for the bucket.
 * Always:
 * 1. The commits of transactions are held back only while the attempt has no problem.
 * 2. What the attempt has uploaded is published in a point or a draft within half of bucket.grace.ms, even if
 *    the attempt fails. Otherwise those uploads are forgotten. */
#pragma once
#include "broker/node/bucket_health.h"
#include "broker/peer/channel.h"
#include "broker/services/backup/draft.h"

/* What the caller must provide before it calls attempt_continue() again. */
enum attempt_need {
    NEED_IMAGE, /* set attempt.metadata to an image with all changes committed by now */
    /* Send the request attempt.leaders[i].call to each partition leader, and wait for all responses. */
    NEED_RESPONSES,
    NEED_NOTHING /* the attempt has ended */
};

enum attempt_outcome {
    ATTEMPT_GIVEN_UP,
    /* Uploading the old records took so long that many new ones have gathered. So the attempt didn't try to
     * take a restore point. */
    ATTEMPT_CATCHING_UP,
    ATTEMPT_PARTIAL,
    ATTEMPT_WRITTEN /* a complete or a nearly complete point */
};

struct attempt_leader {
    struct attempt *attempt;
    struct node_call call;
    struct arena arena; /* holds the request and the response of `call` */
    int64_t backlog_bytes;
    int64_t throttled_bytes; /* the part of backlog_bytes that backup.throttled.rate limits */
    bool shares_bucket, has_failed;
};

struct attempt {
    /* The caller sets the fields from here up to `is_metadata_fresh`, and zeroes all other fields. Before the
     * first attempt_continue(), the caller gets the cluster's current metadata. */
    const struct node *node;
    struct draft *draft;
    struct bucket_call bucket;
    int64_t began_ns;
    /* How many attempts in a row before this attempt have ended with a problem that prevented a complete
     * restore point (n_given_up), and how many have ended with much left to upload (n_catching_up, see
     * `hurries`). */
    int n_given_up, n_catching_up;
    bool may_be_partial;
    /* A partition leader with more than this many bytes to upload does the upload before the restore point's
     * offsets are chosen, instead of afterwards. */
    int64_t rest_bytes_max;
    const struct published *metadata;
    bool is_metadata_fresh;

    VECTOR(struct attempt_leader) leaders;
    enum attempt_outcome outcome;
    bool hurries;                     /* much is left to upload, so the next attempt should follow at once */
    char problem[BUCKET_PROBLEM_MAX]; /* why the attempt has written no usable restore point */
    /* Names the first skipped partition that the point needs; may be empty. */
    char skipped[BUCKET_PROBLEM_MAX];
    /* For how long this attempt has kept the brokers from deleting records: from the step CUT_KEEP to
     * CUT_END. */
    int64_t held_ns;
    /* The last usable restore point. The caller fills in what it knows about that point, and the attempt
     * corrects the value by what it reads from the bucket. */
    struct complete_point complete;
    int64_t uploaded_bytes, renewed_bytes;

    /* Only attempt.c and the attempt_*.c files use the fields from here on. */
    enum attempt_need (*stage)(struct attempt *a);
    int64_t id;
    enum cut_step step;     /* the last step of the cut (cut.h) that was sent to the partitions' leaders */
    int64_t phase_began_ns; /* when the copy of the backlog began, and later when the cut began */
    struct object_stamp stamp;
    /* What the attempt uploads before it chooses the restore point's offsets. `renews`: whole partitions that
     * are uploaded again to save space (chain.h). `copies_backlog`: the records that aren't in the backup
     * yet. */
    bool renews, copies_backlog;
    bool has_skipped_backlog;
    bool holds_commits, is_cut_confirmed;
    /* A leader no longer knows a partition that it should upload, so the topic may be deleted. */
    bool suspects_deletion;
    VECTOR(struct early_offsets) early_offsets;
    int n_new_bases; /* partitions whose backup starts over, because their log has lost records */
    struct partition_id new_base;
};

/* Returns attempt.rest_bytes_max for the next attempt: how many bytes a leader may leave to upload until
 * after the cut, which is the moment at which the restore point's offsets are chosen.
 * Each upload of a partition costs a later restore one more request. So it is best to upload everything at
 * once, after the cut. But retention and compaction are paused during that upload, which should last only a
 * few seconds. So the limit doubles after a quick attempt, and halves after a slow or failed attempt. */
int64_t attempt_next_rest_bytes_max(const struct attempt *a);
enum { REST_BYTES_MIN = PACK_BYTES };

enum attempt_need attempt_continue(struct attempt *a);
void attempt_drop(struct attempt *a);
