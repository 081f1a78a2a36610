/* The state and the functions that the files of a restore share. A function that returns false or NULL has
 * set r->err, which keeps the first error. An error that concerns only one topic sets that topic's `failure`
 * instead, and the restore goes on without the topic.
 *
 * A "run" is the batches of one partition within one object of the bucket (format/pack.h). A "catalog" lists
 * a partition's tiered runs. A topic is "opened" when clients are allowed to use it.
 *
 * These invariants are asserted where they apply:
 * 1. No step begins after an error, and no record waits to be sent between two steps.
 * 2. Records are sent only while the partition's list of runs is loaded, and never for a topic that has
 *    failed.
 * 3. A topic is opened only if it hasn't failed, and each of its partitions is complete. That is, the leader
 *    has reported that all replicas in the ISR have all records, for the topic's present id.
 * 4. While a restore makes its plan, it asks the controller for no change.
 * 5. A leader gets only batches of the restore point, and in _schemas the one record that follows them. No
 *    batch has the id of a live producer.
 * 6. The controller is told of a tiered partition only when its catalog, and so all its objects, are in the
 *    target cluster's folder.
 * 7. The only topic that a restore ever deletes is _schemas. The folder with the restore point is only read
 *    (bucket_call.only_reads).
 *
 * What a broker or the bucket says is never asserted, because the restore's stage and the topics' states may
 * change at any time. */
#pragma once
#include "base/check.h"
#include "base/text/text.h"
#include "bucket/audit/filter.h"
#include "bucket/restore/restore.h"
#include "bucket/restore/run_reader.h"
#include "config/topic_config.h"
#include "log/damage/ranges.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/UpdateFeatures.h"

/* The largest batch after decompression. Produce accepts no larger batch either. */
enum { RECORD_BYTES_MAX = 128 << 20 };

#define TEXT(s) (int)(s).len, (const char *)(s).p /* the two arguments that print a slice with "%.*s" */

struct restored_partition {
    struct restored_topic *topic; /* NULL for a partition of a coordinator's topic, which is only read */
    struct point_partition saved;
    /* The index in point.partitions. -1 if the partition was created while the point was being taken, and so
     * is empty. */
    int index_in_point;
    /* The runs to send to the leader. If the topic won't be tiered in this cluster, they begin with the
     * point's tiered runs. This field and the next two are set only while runs.c has loaded the runs. */
    struct runs runs;
    struct runs tiered_runs; /* with skips_damaged: the intact runs of the partition's catalog */
    const char *lost_list;   /* a text that names a lost page or catalog, which may explain missing offsets */
    /* The offsets that the plan has given up as lost, in `runs` and in `tiered_runs`. */
    struct ranges holes, tiered_holes;
    /* The offsets that the plan reports as lost, because neither `runs` nor `tiered_runs` supplies them. */
    struct ranges lost;
    struct slice last_batch; /* a batch of one record to append after the point's end; usually empty */
    int64_t oldest_ms;       /* the largest timestamp in the partition's first run; -1 if it is unknown */
    /* The end offset and the size of its tiered records; 0 if it has none. */
    int64_t tiered_end, tiered_bytes;
    /* The partition's state in the target cluster. */
    int32_t leader;
    int64_t next;
    bool is_complete;
    /* For begun_logs.c. */
    /* The header of the last batch that the log already has before goal_end(). found.len is 0 if there is
     * none. */
    struct batch_view found;
    bool is_foreign; /* nothing shows that a restore, and not a client, has written `found` */
    /* Used while records.c sends the partition's records to its leader. One such attempt is a "pass". */
    bool is_due; /* a request for this partition has to be sent */
    /* The leader's log lacks records that this pass has already gone past, so the partition waits for the
     * next pass. */
    bool is_behind;
    int64_t queued_end;
    struct bytes queue;
    size_t sent; /* the bytes of `queue` that the leader already has */
};

enum topic_state { TOPIC_MISSING, TOPIC_RESTORING, TOPIC_OTHER };

struct restored_topic {
    const struct image_topic *saved;
    /* The topic to create, with its name and id in the target cluster. */
    struct RestoreMetadataRequest_Topic wanted;
    struct restored_partition *partitions;
    enum topic_state state;
    bool is_tiered;
    enum restore_wish wish;
    bool is_planned;    /* this command restores the topic's records */
    bool was_begun;     /* an earlier command has begun to restore the topic */
    bool has_old_epoch; /* the topic's leader epoch shows that some restore has created it */
    bool has_holes;     /* the plan skips some lost records of the topic */
    /* A text that names a missing object of the topic; NULL if the plan found none. */
    const char *lost_object;
    int64_t local_bytes, tiered_bytes;
    /* Why this command has given the topic up, or NULL if it hasn't. It is atomic because downloads read it
     * on their threads. */
    const char *_Atomic failure;
    enum err err; /* the error code for `failure` */
};

typedef struct IncrementalAlterConfigsRequest_AlterableConfig cluster_setting;

struct topic_list {
    VECTOR(struct restored_topic *);
};
struct partition_list {
    VECTOR(struct restored_partition *);
};
struct record_list {
    VECTOR(struct meta_record);
};

/* The committed offset of a consumer group, or the start offset of a share group. */
struct saved_offset {
    struct slice group, metadata;
    bool is_share;
    struct restored_topic *topic;
    int32_t partition;
    int64_t offset; /* -1 if the committed offset was deleted */
    int64_t at;     /* the offset of the record in the coordinator's topic that stored this value */
};

struct restore {
    struct restore_options o;
    struct heap *heap;
    uint64_t seed; /* for hash maps */
    struct codec_cache *codecs;
    struct arena arena;
    struct arena scratch; /* for requests and responses; each step may reset it */
    struct arena lists;   /* holds the lists of runs that are currently loaded */
    bool is_running;      /* the plan is made, and restore_run() has begun */
    bool has_rival;
    enum err err;
    const char *why;
    struct restore_plan plan;
    struct restore_progress progress;
    int64_t stalled_since; /* io_clock() since when retries have made no progress; 0 after progress */

    /* The restore point. */
    struct bucket_call source;
    struct restore_point point;
    struct arena point_arena;
    struct free_list free_list;
    struct image *image;
    struct slice label;          /* the value that closed topics get for their setting restore.point */
    struct object_filter listed; /* a listing of the source bucket, made when an audit first needs it */
    /* The plan has checked only a sample of the objects, so an audit must follow. */
    bool needs_audit;
    int sampled_objects; /* how many objects that sample had */

    /* The target cluster. */
    const char *cluster_id;
    int32_t n_brokers;
    VECTOR(int32_t) running_brokers;
    /* The replication factors that the cluster requires for __consumer_offsets and __share_group_state. */
    int64_t offsets_replicas, shares_replicas;
    /* This restore's stage; the restore of a single topic has no stages. */
    enum restore_stage stage;
    /* The stage when the plan was made; the plan omits earlier stages. */
    enum restore_stage planned_stage;
    /* The stage of the cluster's restore as a whole, which may be another restore than this one. */
    enum restore_stage cluster_stage;
    /* The restore of the whole cluster uses the same point as this restore. */
    bool shares_point;
    struct slice begun_label, user;
    const char *bucket_url;
    struct slice topic_defaults;
    bool has_authorizer, allows_everyone, is_super_user, can_tier;
    struct bucket *folder; /* the target cluster's folder in the bucket; NULL until a catalog is written */
    bool is_folder_full;

    /* What is to be restored. */
    struct topic_list topics;         /* sorted by their names in the restore point */
    struct topic_list watched;        /* the topics whose state restore_update_topics() asks for */
    struct partition_list partitions; /* the partitions that the current step works on */
    int32_t leader_epoch;
    VECTOR(struct saved_offset) offsets; /* sorted by group, topic and partition */
    VECTOR(struct UpdateFeaturesRequest_FeatureUpdateKey) features;
    VECTOR(cluster_setting) settings;
    struct record_list group_settings, access; /* `access` has the ACLs and the users */
};

static inline int at_most(int n, int max)
{
    return n < max ? n : max;
}

static inline bool has_catalog(const struct restored_partition *p)
{
    return p->saved.start < p->saved.runs_from;
}

static inline bool is_tiered_run(const struct run *run)
{
    return run->series == 0;
}

static inline struct ranges *holes_of_list(struct restored_partition *p, const struct run *run)
{
    return is_tiered_run(run) ? &p->tiered_holes : &p->holes;
}

static inline int64_t goal_end(const struct restored_partition *p)
{
    return p->saved.end + (p->last_batch.len > 0);
}

/* True if the restore has given the topic up. `t` may be NULL, which stands for a coordinator's topic. Such a
 * topic is only read, and never counts as failed. */
static inline bool has_failed(const struct restored_topic *t)
{
    return t && t->failure;
}

static inline bool is_chosen(const struct restored_topic *t)
{
    return t->wish <= RESTORE_WANTED;
}

static inline bool is_being_filled(const struct restored_topic *t)
{
    return t->state == TOPIC_RESTORING && !t->failure;
}

/* ---- calls.c ---- */

bool restore_fail(struct restore *r, enum err err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool restore_check_bucket(struct restore *r, const struct bucket_call *c, enum err err);
/* Gives up the topic `t` with this error and message. The topic stays closed to clients. If `t` is NULL, the
 * whole restore fails. It always returns false. */
bool restore_fail_topic(struct restore *r, struct restored_topic *t, enum err err, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Handles the result `err` of a read from the bucket, and returns true if there was no error. A missing or
 * damaged object fails only the topic `t`. Any other error fails the whole restore. */
bool restore_check_read(struct restore *r, struct restored_topic *t, const struct bucket_call *c,
                        enum err err);
void restore_note(struct restore *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Returns the topics' names for a message, such as "a, b, c, d, e and 3 more". */
const char *restore_list_names(struct restore *r, const struct topic_list *topics);
void restore_begin_step(struct restore *r, const char *step, int64_t bytes);
void restore_count_bytes(struct restore *r, int64_t bytes);

/* Why a request has failed: the error of its connection, or else the first error code in its response. */
struct refusal {
    enum err err;
    bool is_temporary;
    const char *text;
};
struct refusal restore_refusal(struct restore *r, const struct client_call *call);
struct refusal restore_refusal_of(enum err err);
/* Sleeps before a failed request is sent again, and returns true. If the error is permanent, or has lasted
 * longer than patience_ms, it fails the restore instead, and returns false. */
bool restore_await_retry(struct restore *r, const char *subject, struct refusal why);
/* Like restore_await_retry(), but a lasting error fails only the topic `t`. It also refreshes the topics'
 * states and leaders. Returns false only if the whole restore has failed. */
bool restore_await_topic(struct restore *r, struct restored_topic *t, const char *subject,
                         struct refusal why);
void restore_init_call(struct restore *r, struct client_call *call, struct client_route route, int16_t api,
                       const void *in);
/* Sends the request `in` to any broker, and retries until the response has no error, or has the error
 * `accepted`. Returns the response, or NULL if the restore has failed. */
const void *restore_ask(struct restore *r, int16_t api, const void *in, enum err accepted);
/* Like restore_ask(), for weir's RestoreMetadata request. It adds the restore point's label to the request,
 * and updates the stages in `r` from the response. */
const struct RestoreMetadataResponse *restore_ask_controller(struct restore *r,
                                                             struct RestoreMetadataRequest in);

/* ---- download.c ---- */

struct download {
    struct run_reader reader;
    /* Gets each downloaded batch that lies within the partition's offsets in the restore point. The batch
     * already has its new producer id. */
    void (*take)(struct download *d, struct restored_partition *p, struct batch_view *batch);
    bool (*flush)(struct download *d); /* is called after every few megabytes; may be NULL */
    /* If it is set, it is called in place of take() for each run that is missing or damaged. */
    void (*lose)(struct download *d, const struct wanted_run *wanted, const struct run_result *result);
    struct restore *restore;
    int64_t gathered_bytes, gathered_runs; /* downloaded since the last call of flush() */
};
void download_add(struct download *d, struct restored_partition *p, const struct runs *runs, int64_t from);
bool download_run(struct download *d); /* Downloads all runs that were added, and frees the memory of `d`. */
typedef void (*record_fn)(struct download *d, const struct batch_view *batch, const struct record *record);
void download_each_record(struct download *d, const struct batch_view *batch, record_fn each);

/* ---- the steps ---- */

/* choice.c. Reads the restore point `given`, or an earlier point if `given` has lost objects and the options
 * allow that. Fills r->topics from the point. */
bool restore_choose_point(struct restore *r, const struct object_id *given);
/* survey.c */
struct point_losses {
    const char *why;   /* a text that names a lost object; NULL if none is lost */
    int64_t oldest_ms; /* when the oldest lost pack was written; INT64_MAX if that is unknown */
    bool has_groups;   /* some of the groups' committed offsets are lost */
};
/* Reads the point's lists of runs, and sets the size and the age of each partition. In the restore of a
 * single topic, it also looks for lost objects, and reports them in *out. */
bool restore_survey_point(struct restore *r, struct point_losses *out);
/* Checks that the bucket has all objects of the point. Reports losses in *out, and in each topic's
 * `lost_object`. */
bool restore_audit_point(struct restore *r, struct point_losses *out);
/* space.c */
bool restore_check_space(struct restore *r);
/* runs.c */
typedef bool (*slice_fn)(struct restore *r, void *arg);
int64_t restore_estimate_runs(const struct restore *r, const struct restored_partition *p);
/* Goes through the partitions in `all`, a few at a time (a "slice"), to bound the memory. For each slice, it
 * puts the partitions into r->partitions, loads all of their runs whose lists can be read, and calls
 * `each`. */
bool restore_read_slices(struct restore *r, struct partition_list all, slice_fn each, void *arg);
/* Like restore_read_slices(), but leaves out the runs that the plan has given up entirely. If a partition
 * lacks any other offsets, its topic fails. */
bool restore_load_slices(struct restore *r, struct partition_list all, slice_fn each, void *arg);
/* Adds to `holes` the offsets within `all` that none of the `runs` covers. */
void restore_find_holes(struct restore *r, const struct runs *runs, struct offset_range all,
                        struct ranges *holes);
/* topics.c */
struct restored_partition *restore_find_partitions(struct restore *r, const struct image_topic *saved);
void restore_add_partitions(struct restore *r, struct restored_topic *t, struct partition_list *to);
/* Returns the topic that has this name in the restore point, or NULL if that topic isn't part of this
 * restore. */
struct restored_topic *restore_find_topic(const struct restore *r, struct slice saved_name);
void restore_list_topics(struct restore *r);
bool restore_plan_topics(struct restore *r);
/* Asks the cluster for the current states and leaders of the topics in r->watched. */
bool restore_update_topics(struct restore *r);
bool restore_change_topics(struct restore *r, struct topic_list topics, enum restore_action action);
/* Fails each topic whose name the cluster already uses for another topic. The exception is an existing
 * _schemas that is empty and can still be replaced: the function returns that topic, and doesn't fail it.
 * Otherwise it returns NULL. */
const struct restored_topic *restore_check_names(struct restore *r);
bool restore_create_topics(struct restore *r);
/* earlier.c */
/* Parses a label, the text "CLUSTER/POINT" that names the point of a restore. Returns the cluster id, and
 * sets *point. Returns NULL if the text isn't such a label. */
const char *restore_parse_label(struct restore *r, struct slice label, struct object_id *point);
bool restore_plan_finished(struct restore *r);
/* Fails the restore, and explains why, because a restore of the whole cluster has already reached `stage`
 * with another point, which `label` names. */
void restore_refuse_other_point(struct restore *r, struct slice label, int stage);
/* Call it after reading `point` has failed. If an earlier command has begun the restore with that point, the
 * error message gets advice. If that restore has already finished, the error becomes a mere note. */
void restore_explain_unread_point(struct restore *r, const struct object_id *point);
/* Adds a note to the plan if the point was written while its own cluster was still being restored, because
 * such a point lacks the topics that were closed. */
void restore_note_interrupted_restore(struct restore *r);
/* failures.c */
bool restore_plan_failures(struct restore *r);
/* Combines the failures of the chosen topics into one error of the restore. */
bool restore_check_failures(struct restore *r);
/* fill.c */
bool restore_fill_topics(struct restore *r);
/* schemas.c */
bool restore_plan_schemas(struct restore *r, struct restored_topic *t);
/* True if `t` is _schemas, and the cluster's topic of that name has no records. Also returns false after an
 * error. */
bool restore_is_empty_registry(struct restore *r, const struct restored_topic *t);
bool restore_remove_empty_registry(struct restore *r, const struct restored_topic *t);
/* losses.c */
bool restore_find_losses(struct restore *r, struct partition_list all);
/* saved_offsets.c, groups.c */
extern const char *const GROUP_TOPICS[2];
bool restore_plan_groups(struct restore *r);
bool restore_read_groups(struct restore *r);
void restore_note_busy_groups(struct restore *r);
bool restore_commit_offsets(struct restore *r);
/* settings.c */
bool restore_plan_features(struct restore *r);
bool restore_plan_settings(struct restore *r);
bool restore_apply_settings(struct restore *r);
bool restore_apply_access(struct restore *r);
bool restore_apply_quotas(struct restore *r);
/* tiers.c */
enum err restore_read_catalog(struct bucket_call *c, const struct point_partition *p, struct arena *a,
                              struct tier_catalog *out);
void restore_adopt_tiers(struct restore *r);
bool restore_plan_tiers(struct restore *r);
bool restore_install_tiers(struct restore *r);
/* begun_logs.c */
bool restore_check_begun_logs(struct restore *r);
/* records.c */
void restore_queue_from_start(struct restore *r, struct restored_partition *p,
                              const struct batch_view *batch);
bool restore_fill_partitions(struct restore *r);
/* Asks the leaders whether all of r->partitions have all their records, without sending any records. Also
 * returns false after an error. */
bool restore_are_complete(struct restore *r);
