/* What the files of an attempt (attempt.h) share. attempt.c has the stages, and calls the other three
 * files. */
#pragma once
#include "broker/services/backup/attempt.h"
#include "proto/schema/BackupCut.h"

enum {
    SMALL_BACKLOG_BYTES = PACK_BYTES, /* a backlog of at most this size is uploaded in a moment */
    COPY_TIMEOUT_MS = 600000,
};

/* The offsets that a leader has reported for a partition that the attempt's image lacks. The partition may be
 * new, so the offsets are kept until the image after the cut is there. */
struct early_offsets {
    int32_t leader;
    enum cut_step step;
    struct BackupCutResponse_Partition reported;
};

/* Returns true if a restore point needs this partition: the backup keeps its records, or it belongs to
 * __transaction_state. If any other partition fails, the attempt still writes its point. */
static inline bool point_needs(const struct draft_entry *entry)
{
    return entry->keeps_records || entry->step == CUT_HOLD;
}

/* Returns true if a nearly complete point may do without this partition: it belongs to a user's topic, and
 * can't commit. Such a partition may fail for as long as a machine is down. */
static inline bool point_may_skip(const struct draft_entry *entry)
{
    return entry->step == CUT_DATA && !entry->can_commit;
}

/* Returns bucket.grace.ms, capped so that it doesn't overflow in nanoseconds. */
static inline int64_t attempt_grace_ms(const struct attempt *a)
{
    return min(config_int(a->node->config, C_bucket_grace_ms), INT32_MAX);
}

/* ---- attempt_leaders.c: the brokers that take part, and the problems with them and their partitions ---- */

/* Makes a->leaders the brokers that lead a partition of the draft, and all other unfenced brokers. */
void attempt_list_leaders(struct attempt *a);
/* Returns NULL if the broker `id` takes no part in the attempt. */
struct attempt_leader *attempt_find_leader(const struct attempt *a, int32_t id);
/* Frees the leader's last request and response, and prepares a new call. That call is sent only if the caller
 * then sets leader->call.in. */
void attempt_reset_call(struct attempt_leader *leader, int16_t api_key, int64_t timeout_ms);
/* Returns true if the leader has responded. If the leader's call has failed, so has the broker
 * (attempt_fail_broker()). */
bool attempt_check_response(struct attempt *a, struct attempt_leader *leader);

/* Notes a problem, which keeps the point from being complete. The operator sees only the first problem. */
void attempt_fail(struct attempt *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Note a problem that names the partition or the broker. The partition or the broker still takes part. */
void attempt_blame_partition(struct attempt *a, const struct draft_entry *entry, struct slice why);
void attempt_blame_broker(struct attempt *a, const struct attempt_leader *leader, struct slice why);
/* Stops the partition's uploads in this attempt. That is a problem only if the point needs the partition, and
 * can't skip it. */
void attempt_fail_partition(struct attempt *a, struct draft_entry *entry, struct slice why);
/* Notes a problem, and leaves the broker out of the attempt's further steps. The broker still gets CUT_END,
 * so that it resumes its commits and removals. */
void attempt_fail_broker(struct attempt *a, struct attempt_leader *leader, struct slice why);
/* Notes for the log that the partition's backup starts over, because its log has lost or changed records. */
void attempt_note_new_base(struct attempt *a, const struct chain *chain);

/* Returns the topic's name, or "?" if the attempt's image lacks the topic. */
struct slice attempt_topic_name(const struct attempt *a, struct uuid id);
/* Returns the error message of a response, or the usual text of the error code if the message is null. */
struct slice attempt_error_text(int16_t code, struct slice message);

/* ---- attempt_offsets.c: which offsets the point has ---- */

/* Takes the leaders' responses to the step a->step. The reported offsets become the goals of the partitions'
 * chains. */
void attempt_take_offsets(struct attempt *a);
/* Compares the offsets of the cut with a->metadata, which the controller has confirmed after the cut. A
 * partition fails unless the broker that has reported its offsets still leads it, in the same epoch. */
void attempt_confirm_offsets(struct attempt *a);

/* ---- attempt_copies.c: what the leaders upload ---- */

/* Starts the renewals (chain.h) that are due, as far as the budget allows. Returns true if any renewal is
 * under way. */
bool attempt_begin_renewals(struct attempt *a);
/* Lets each renewal that has caught up replace its partition's old chain. The other renewals go on in a later
 * attempt. */
void attempt_finish_renewals(struct attempt *a);
/* Prepares a BackupCopy request for each leader that has something to upload. Returns the one of those
 * leaders that has the largest backlog, or NULL if there is none. */
struct attempt_leader *attempt_prepare_copies(struct attempt *a);
/* Takes the leaders' responses to those requests, and adds the uploaded runs to the draft. */
void attempt_take_copies(struct attempt *a);
