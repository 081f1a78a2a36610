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

struct restored_partition {
    struct restored_topic *topic; /* NULL for a partition of a coordinator's topic, which is only read */
    struct point_partition saved;
    /* The index in point.partitions. -1 if the partition was created while the point was being taken, and so
     * is empty. */
    int index_in_point;
    /* The runs (uploaded ranges of batches) to send to the partition's leader. If the topic won't be tiered
     * in the target cluster, the list begins with the runs from tiered storage. `runs`, `tiered_runs` and
     * `lost_list` are set only while runs.c has loaded this partition's lists. */
    struct runs runs;
    /* Only with the option skips_damaged: the intact ranges of batches in tiered storage. */
    struct runs tiered_runs;
    /* A message that names a missing or damaged object with a list of this partition's batches (a page or a
     * catalog). That may explain missing offsets. NULL if there is no such object. */
    const char *lost_list;
    /* The offsets that the restore skips because their batches are missing or damaged: in the backup's own
     * uploads (`holes`), and in tiered storage (`tiered_holes`). */
    struct ranges holes, tiered_holes;
    /* The offsets that the plan reports to the operator as lost, because neither the backup's own uploads nor
     * tiered storage can supply them. */
    struct ranges lost;
    /* A batch of one record to append after the restored records of _schemas; usually empty. */
    struct slice last_batch;
    /* The largest timestamp in the partition's first uploaded range of batches; -1 if it is unknown. */
    int64_t oldest_ms;
    /* The end offset and the size of the partition's records in tiered storage; both are 0 if it has no such
     * records. */
    int64_t tiered_end, tiered_bytes;
    /* The partition's state in the target cluster. */
    int32_t leader;
    int64_t next; /* the end offset of the leader's log */
    bool is_complete;
    /* begun_logs.c uses `found` and `is_foreign` to check a log that an earlier restore command has begun to
     * fill. */
    /* The header of the last batch that the partition's log in the target cluster already has before the
     * offset goal_end(). found.len is 0 if there is no such batch. */
    struct batch_view found;
    /* A client may have written the batch `found`: nothing shows that a restore has written it. */
    bool is_foreign;
    /* records.c uses the fields from here on while it downloads the partition's records and sends them to the
     * leader. */
    bool is_due; /* a request for this partition has to be sent */
    /* The leader's log lacks records that the current download has already gone past. So the partition gets
     * no more records until the next download begins. */
    bool is_behind;
    int64_t queued_end; /* the offset after the last batch that was queued */
    struct bytes queue;
    size_t sent; /* the bytes of `queue` that the leader already has */
};

/* What the target cluster has under a topic's name: nothing, the closed topic of this restore, or any other
 * topic. A restored topic that has opened is TOPIC_OTHER too. */
enum topic_state { TOPIC_MISSING, TOPIC_RESTORING, TOPIC_OTHER };

struct restored_topic {
    const struct image_topic *saved;
    /* The topic to create, with its name and id in the target cluster. */
    struct RestoreMetadataRequest_Topic wanted;
    struct restored_partition *partitions;
    enum topic_state state;
    bool is_tiered;
    enum restore_wish wish;
    bool is_planned; /* this command restores the topic's records */
    bool was_begun;  /* an earlier command has begun to restore the topic */
    /* The topic's leader epoch is at least RESTORE_LOST_EPOCHS, which shows that a restore created it. */
    bool has_old_epoch;
    /* The restore skips some records of the topic, because they are missing or damaged in the bucket. */
    bool has_holes;
    /* A text that names a missing object of the topic; NULL if the plan found none. */
    const char *lost_object;
    int64_t local_bytes, tiered_bytes;
    /* Why this restore command has stopped restoring the topic, or NULL if the topic hasn't failed. The
     * pointer is atomic because the threads that download records read it. */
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
    struct arena lists;   /* holds the lists of runs (uploaded ranges of batches) that are currently loaded */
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
    /* The text "CLUSTER/POINT" that a topic has in its setting restore.point while it is being filled. */
    struct slice label;
    /* A listing of the source bucket's objects, made at the first check for missing objects. */
    struct object_filter listed;
    /* The plan has checked only a sample of the restore point's objects, so a check that the bucket has all
     * objects (an audit) must follow. */
    bool needs_audit;
    int sampled_objects; /* how many objects of the restore point the plan has checked as a sample */

    /* The target cluster. */
    const char *cluster_id;
    int32_t n_brokers;
    VECTOR(int32_t) running_brokers;
    /* The replication factors that the cluster requires for __consumer_offsets and __share_group_state. */
    int64_t offsets_replicas, shares_replicas;
    /* How far this restore has got. The restore of a single topic has no stages. */
    enum restore_stage stage;
    /* How far the restore had got when the plan was made. The plan omits the work of earlier stages. */
    enum restore_stage planned_stage;
    /* How far the restore of the whole cluster has got, as the controller reports it. That may be another
     * restore than this one, for example if this one restores a single topic. */
    enum restore_stage cluster_stage;
    /* The restore of the whole cluster, as the controller reports it, uses the same restore point as this
     * restore. */
    bool shares_point;
    struct slice begun_label, user;
    const char *bucket_url;
    struct slice topic_defaults;
    bool has_authorizer, allows_everyone, is_super_user, can_tier;
    /* The target cluster's folder in the bucket; NULL until the restore first writes tiered data there. */
    struct bucket *folder;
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

/* True if the restore point takes some of the partition's records from tiered storage. */
static inline bool has_catalog(const struct restored_partition *p)
{
    return p->saved.start < p->saved.runs_from;
}

static inline bool is_tiered_run(const struct run *run)
{
    return run->chain == 0;
}

static inline struct ranges *holes_of_list(struct restored_partition *p, const struct run *run)
{
    return is_tiered_run(run) ? &p->tiered_holes : &p->holes;
}

/* Returns the end offset that the restored partition must reach. */
static inline int64_t goal_end(const struct restored_partition *p)
{
    return p->saved.end + (p->last_batch.len > 0);
}

/* True if the restore of the topic has failed, so that the restore goes on without the topic. `t` may be
 * NULL, which stands for a coordinator's topic. Such a topic is only read, and never counts as failed. */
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
/* Marks the restore of the topic `t` as failed, with this error and message. The topic stays closed to
 * clients, and the other topics go on. If `t` is NULL, the whole restore fails. The function always returns
 * false. */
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
/* Sleeps before a failed request about the topic `t` is sent again, and refreshes the topics' states and
 * leaders. If the error is permanent, or has lasted longer than patience_ms, only the topic `t` fails.
 * Returns false only if the whole restore has failed. */
bool restore_await_topic(struct restore *r, struct restored_topic *t, const char *subject,
                         struct refusal why);
void restore_init_call(struct restore *r, struct client_call *call, struct client_route route, int16_t api,
                       const void *in);
/* Sends the request `in` to any broker, and retries until the response has no error, or has the error
 * `accepted`. Returns the response, or NULL if the restore has failed. */
const void *restore_ask(struct restore *r, int16_t api, const void *in, enum err accepted);
/* Sends weir's RestoreMetadata request `in` to the controller, with retries, and returns the response.
 * Returns NULL if the restore has failed. The function adds the name of the restore point (r->label) to the
 * request, and updates r->stage and r->cluster_stage from the response. */
const struct RestoreMetadataResponse *restore_ask_controller(struct restore *r,
                                                             struct RestoreMetadataRequest in);

/* ---- download.c ---- */

struct download {
    struct run_reader reader;
    /* A callback that gets each downloaded batch that lies within the partition's offsets in the restore
     * point. The batch's producer id is already changed to the id that it will have in the target cluster. */
    void (*take)(struct download *d, struct restored_partition *p, struct batch_view *batch);
    bool (*flush)(struct download *d); /* is called after every few megabytes; may be NULL */
    /* If this callback is set, it is called in place of take() for each run (uploaded range of batches) that
     * is missing or damaged in the bucket. */
    void (*lose)(struct download *d, const struct wanted_run *wanted, const struct run_result *result);
    struct restore *restore;
    int64_t gathered_bytes, gathered_runs; /* downloaded since the last call of flush() */
};
void download_add(struct download *d, struct restored_partition *p, const struct runs *runs, int64_t from);
/* Downloads all batches that download_add() has queued, and frees the memory of `d`. Returns false if the
 * restore has failed. */
bool download_run(struct download *d);
typedef void (*record_fn)(struct download *d, const struct batch_view *batch, const struct record *record);
void download_each_record(struct download *d, const struct batch_view *batch, record_fn visit);

/* ---- the steps ---- */

/* choice.c. Reads the restore point `given`, and fills r->topics from that point. If objects of `given` are
 * missing or damaged, and the option avoids_losses is set, it may take an earlier point instead. */
bool restore_choose_point(struct restore *r, const struct object_id *given);
/* survey.c */
struct point_losses {
    const char *why; /* a message that names a missing or damaged object; NULL if there is none */
    /* When the oldest missing or damaged object with records was written; INT64_MAX if that is unknown. */
    int64_t oldest_ms;
    bool has_groups; /* some of the groups' committed offsets are missing or damaged in the bucket */
};
/* Reads the restore point's lists of uploaded batches, and from them sets the size and the age of each
 * partition. In the restore of a single topic, it also looks for missing or damaged objects, and reports them
 * in *out. */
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
 * puts the partitions into r->partitions, loads the descriptions of their runs (uploaded ranges of batches)
 * as far as those can be read, and calls `visit`. */
bool restore_read_slices(struct restore *r, struct partition_list all, slice_fn visit, void *arg);
/* Like restore_read_slices(), it loads the lists of uploaded batches for a few partitions at a time, and
 * calls `visit`. But it leaves out the ranges of batches that the plan skips entirely as missing or damaged.
 * If a partition lacks any offsets that the plan doesn't skip, the partition's topic fails. */
bool restore_load_slices(struct restore *r, struct partition_list all, slice_fn visit, void *arg);
/* Adds to `holes` the offsets within `all` that none of the `runs` (uploaded ranges of batches) covers. If a
 * run begins beyond the end of `all`, the hole before that run reaches beyond `all` too. */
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
/* Fails the restore, because a restore of the whole cluster from another restore point has already begun or
 * finished. The error message names that point (`label`), and gives advice for the `stage` that the other
 * restore has reached. */
void restore_refuse_other_point(struct restore *r, struct slice label, int stage);
/* Adjusts the restore's error after reading the restore point `point` has failed. If an earlier command has
 * begun the restore with that point, the error message gets advice on how to go on. If that restore has
 * already finished, the error is cleared, and becomes a note in the plan. */
void restore_explain_unread_point(struct restore *r, const struct object_id *point);
/* Adds a note to the plan if the restore point was written while the cluster that wrote it was itself still
 * being restored. Such a point lacks the topics that weren't filled yet. */
void restore_note_interrupted_restore(struct restore *r);
/* failures.c */
bool restore_plan_failures(struct restore *r);
/* Returns true if neither the restore nor any topic that this command restores has failed. Otherwise it
 * combines the topics' failures into one error, in r->err and r->why. */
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
