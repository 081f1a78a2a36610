/* What the files of a restore share. A function that returns false or NULL has set r->err, and the first error stays. An error that
 * concerns one topic sets only that topic's `failure`, and the restore goes on without the topic.
 *
 * A restore's invariants, which are asserted where they apply:
 *  1. No step begins after an error, and no record waits to be sent between two steps.
 *  2. Records are sent only while the partition's runs are loaded, and never for a topic that has failed.
 *  3. A topic is opened only if it hasn't failed, and each of its partitions is complete. That is, the leader has reported all records
 *     on all replicas in the ISR, for the topic's present id.
 *  4. While it plans, a restore asks the controller for no change.
 *  5. A leader gets only batches of the point, and in _schemas the record that follows them. No batch has a live producer's id.
 *  6. The controller gets a tiered partition only when its catalog, and so all its objects, are in the cluster's folder.
 *  7. The only topic that a restore deletes is _schemas. The folder with the point is only read (bucket_call.only_reads).
 * What a broker or the bucket says is never asserted: the stage, and the states of topics, may change at any time. */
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

enum { RECORD_BYTES_MAX = 128 << 20 }; /* unpacked; Produce takes no larger batch */

#define TEXT(s) (int)(s).len, (const char *)(s).p /* for "%.*s" */

struct restored_partition {
    struct restored_topic *topic; /* NULL: it is a coordinator's */
    struct point_partition saved;
    int index_in_point; /* -1: it was created during the cut, and is empty */
    /* Only while runs.c has loaded them. */
    struct runs runs;        /* in a cluster without tiered storage, they begin with the tiered ones */
    struct runs tiered_runs; /* with skips_damaged: the intact ones of its catalog */
    const char *lost_list;   /* names a lost page or catalog that may explain a hole */
    struct ranges holes, tiered_holes; /* the offsets that the plan has given up in each of the two lists */
    struct ranges lost;      /* the offsets that the plan names, because neither list supplies them */
    struct slice last_batch; /* one record that follows the point's end; empty: none */
    int64_t oldest_ms;       /* the latest timestamp of its first run; -1: unknown */
    int64_t tiered_end, tiered_bytes; /* of its catalog; 0: it has none */
    /* In the cluster. */
    int32_t leader;
    int64_t next;
    bool is_complete;
    /* For begun_logs.c. */
    struct batch_view found; /* the header of its last batch below the goal; len 0: none */
    bool is_foreign;         /* nothing shows that a restore has written that batch */
    /* During a pass of records.c. */
    bool is_due;    /* a request for it is to be sent */
    bool is_behind; /* its log lacks what this pass has left behind */
    int64_t queued_end;
    struct bytes queue;
    size_t sent; /* bytes of the queue */
};

enum topic_state { TOPIC_MISSING, TOPIC_RESTORING, TOPIC_OTHER };

struct restored_topic {
    const struct image_topic *saved;
    struct RestoreMetadataRequest_Topic wanted; /* with its name and id in the cluster */
    struct restored_partition *partitions;
    enum topic_state state;
    bool is_tiered;
    enum restore_wish wish;
    bool is_planned;         /* this command fills it */
    bool was_begun;          /* before this command */
    bool has_old_epoch;      /* its leader epoch shows that some restore has created it */
    bool has_holes;          /* the plan skips some of its records */
    const char *lost_object; /* the plan has found that this object is missing; NULL: none is */
    int64_t local_bytes, tiered_bytes;
    /* Why this command gives it up; NULL: it doesn't. Downloads read it on their threads. */
    const char *_Atomic failure;
    enum err err; /* of that failure */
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
    int64_t offset; /* -1: it was deleted */
    int64_t at;     /* of its record */
};

struct restore {
    struct restore_options o;
    struct heap *heap;
    uint64_t seed; /* of maps */
    struct codec_cache *codecs;
    struct arena arena;
    struct arena scratch; /* requests and responses; each step may reset it */
    struct arena lists;   /* the runs that are loaded */
    bool is_running;      /* the plan is made */
    bool has_rival;
    enum err err;
    const char *why;
    struct restore_plan plan;
    struct restore_progress progress;
    int64_t stalled_since; /* 0: the last attempt has made progress */

    /* The point. */
    struct bucket_call source;
    struct restore_point point;
    struct arena point_arena;
    struct free_list free_list;
    struct image *image;
    struct slice label;          /* the value of restore.point */
    struct object_filter listed; /* the bucket's objects, once an audit has needed them */
    bool needs_audit;            /* the plan has asked for only some objects, */
    int sampled_objects;         /* namely so many */

    /* The cluster. */
    const char *cluster_id;
    int32_t n_brokers;
    VECTOR(int32_t) running_brokers;
    int64_t offsets_replicas, shares_replicas; /* that its coordinators' topics need */
    enum restore_stage stage;                  /* of this restore; that of one topic has none */
    enum restore_stage planned_stage;          /* the plan has nothing for earlier stages */
    enum restore_stage cluster_stage; /* of the restore of the whole cluster, which may be another one */
    bool shares_point;                /* with that restore */
    struct slice begun_label, user;
    const char *bucket_url;
    struct slice topic_defaults;
    bool has_authorizer, allows_everyone, is_super_user, can_tier;
    struct bucket *folder; /* NULL until a catalog is written */
    bool is_folder_full;

    /* What is to be restored. */
    struct topic_list topics;         /* by their saved names */
    struct topic_list watched;        /* those that restore_update_topics() asks for */
    struct partition_list partitions; /* those that the current step works on */
    int32_t leader_epoch;
    VECTOR(struct saved_offset) offsets; /* by group, topic and partition */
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

/* NULL stands for a coordinator's topic, which is only read. */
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
/* Gives up one topic, which stays closed. With NULL the whole restore fails. */
bool restore_fail_topic(struct restore *r, struct restored_topic *t, enum err err, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* A lost object fails the topic, and any other error the whole restore. */
bool restore_check_read(struct restore *r, struct restored_topic *t, const struct bucket_call *c,
                        enum err err);
void restore_note(struct restore *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Returns "a, b, c, d, e and 3 more". */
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
/* Waits before the next attempt. False: there is none, because the error lasts, or has lasted too long. */
bool restore_await_retry(struct restore *r, const char *subject, struct refusal why);
/* The same, but only the topic fails. It also updates the topics' states and leaders. False: the whole restore has failed. */
bool restore_await_topic(struct restore *r, struct restored_topic *t, const char *subject,
                         struct refusal why);
void restore_init_call(struct restore *r, struct client_call *call, struct client_route route, int16_t api,
                       const void *in);
/* Sends a request to any broker until its response has no error, or the error `accepted`. */
const void *restore_ask(struct restore *r, int16_t api, const void *in, enum err accepted);
/* The same for RestoreMetadata. It fills in the point, and notes what the response says about the cluster. */
const struct RestoreMetadataResponse *restore_ask_controller(struct restore *r,
                                                             struct RestoreMetadataRequest in);

/* ---- download.c ---- */

struct download {
    struct run_reader reader;
    /* Gets each batch that has offsets of the partition. It has its new producer id. */
    void (*take)(struct download *d, struct restored_partition *p, struct batch_view *batch);
    bool (*flush)(struct download *d); /* runs after every few megabytes; may be NULL */
    /* In place of take(): gets each run that is missing or damaged. */
    void (*lose)(struct download *d, const struct wanted_run *wanted, const struct run_result *result);
    struct restore *restore;
    int64_t gathered_bytes, gathered_runs; /* since the last flush */
};
void download_add(struct download *d, struct restored_partition *p, const struct runs *runs, int64_t from);
bool download_run(struct download *d); /* also frees it */
typedef void (*record_fn)(struct download *d, const struct batch_view *batch, const struct record *record);
void download_each_record(struct download *d, const struct batch_view *batch, record_fn each);

/* ---- the steps ---- */

/* choice.c. It reads the point, or an earlier one, and adds the topics. */
bool restore_choose_point(struct restore *r, const struct object_id *given);
/* survey.c */
struct point_losses {
    const char *why;   /* names a lost object; NULL: none is lost */
    int64_t oldest_ms; /* when the oldest lost pack was written; INT64_MAX: unknown */
    bool has_groups;   /* the groups' offsets are among the losses */
};
/* Sets the partitions' sizes and ages. For one topic, it also looks for losses. */
bool restore_survey_point(struct restore *r, struct point_losses *out);
/* Sets the topics' `lost_object`. */
bool restore_audit_point(struct restore *r, struct point_losses *out);
/* space.c */
bool restore_check_space(struct restore *r);
/* runs.c */
typedef bool (*slice_fn)(struct restore *r, void *arg);
int64_t restore_estimate_runs(const struct restore *r, const struct restored_partition *p);
/* Calls `each` for a few of the partitions at a time, which are then in r->partitions, with all runs that can be read. */
bool restore_read_slices(struct restore *r, struct partition_list all, slice_fn each, void *arg);
/* The same without the runs that the plan has given up entirely. Any other hole fails its topic. */
bool restore_load_slices(struct restore *r, struct partition_list all, slice_fn each, void *arg);
/* Adds the offsets that no run has to `holes`. */
void restore_find_holes(struct restore *r, const struct runs *runs, struct offset_range all,
                        struct ranges *holes);
/* topics.c */
struct restored_partition *restore_find_partitions(struct restore *r, const struct image_topic *saved);
void restore_add_partitions(struct restore *r, struct restored_topic *t, struct partition_list *to);
/* NULL: it isn't restored. */
struct restored_topic *restore_find_topic(const struct restore *r, struct slice saved_name);
void restore_list_topics(struct restore *r);
bool restore_plan_topics(struct restore *r);
bool restore_update_topics(struct restore *r); /* the states and leaders of r->watched */
bool restore_change_topics(struct restore *r, struct topic_list topics, enum restore_action action);
/* Fails the topics whose names are taken. Returns _schemas instead if that is empty and can still be replaced, or else NULL. */
const struct restored_topic *restore_check_names(struct restore *r);
bool restore_create_topics(struct restore *r);
/* earlier.c */
/* Returns the cluster id in a label such as "CLUSTER/POINT", or NULL if the text isn't such a label. */
const char *restore_parse_label(struct restore *r, struct slice label, struct object_id *point);
bool restore_plan_finished(struct restore *r);
/* The restore of the whole cluster has reached `stage` with the point of `label`. */
void restore_refuse_other_point(struct restore *r, struct slice label, int stage);
/* Follows the failure to read `point`. If the restore has finished with that point, the failure becomes a note. */
void restore_explain_unread_point(struct restore *r, const struct object_id *point);
/* For a point that was written while its own cluster was being restored. */
void restore_note_interrupted_restore(struct restore *r);
/* failures.c */
bool restore_plan_failures(struct restore *r);
bool restore_check_failures(struct restore *r); /* makes one error of the chosen topics' failures */
/* fill.c */
bool restore_fill_topics(struct restore *r);
/* schemas.c */
bool restore_plan_schemas(struct restore *r, struct restored_topic *t);
/* False also after an error. */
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
/* Asks the leaders, and sends no records. False also after an error. */
bool restore_are_complete(struct restore *r);
