/* Declarations shared by the files of replica/. Each file has its own struct inside a partition and inside a loop's partitions. `make
 * tidy` checks that no other file uses its fields. partitions.h has the rules for loops, memory and order. */
#pragma once
#include "base/call.h"
#include "base/check.h"
#include "base/fairness/turns.h"
#include "base/trace.h"
#include "broker/data/replica/fetcher.h"
#include "broker/data/replica/follower.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/replica/tier/local_tier.h"
#include "broker/data/replica/watchers.h"
#include "broker/data/storage/store.h"

struct partition_commit {
    /* ---- commit.c's own ---- */
    struct received received;
    int32_t produce_epoch; /* the leader epoch at the last Produce request */
    int64_t gaps_retriable_until_ms;
};

struct partition_followed {
    /* ---- followed_epoch.c's own ---- */
    struct epochs entry;  /* never empty */
    int32_t stored_epoch; /* by this partition, since it was loaded; 0: none */
    bool is_storing;
};

struct partition_waits {
    /* ---- waits.c's own ---- */
    struct list for_hw;       /* struct hw_wait.link, in order of arrival */
    struct list for_deletion; /* struct hw_wait.link */
};
struct loop_waits {
    /* ---- waits.c's own ---- */
    struct list all; /* struct hw_wait.all */
    struct timer timer;
    int64_t timer_due; /* INT64_MAX: not set */
};

struct partition_watchers {
    /* ---- watchers.c's own ---- */
    struct list watches[WATCH_KINDS]; /* struct watch.of_partition: those that haven't seen a change yet */
};

struct partition_read_checks {
    /* ---- read_checks.c's own ---- */
    int64_t fetched_below;   /* all fetch offsets so far */
    int64_t refetched_below; /* the same when this period began; 0: it has had its check */
    int64_t period_end_ns;
};
struct loop_read_checks {
    /* ---- read_checks.c's own ---- */
    int64_t next_check_ns;
};

struct partition_resignation {
    /* ---- isr.c's own ---- */
    int64_t next_epoch;     /* the first partition epoch in which it may resign again */
    int64_t next_leader_ms; /* the earliest time at which it may resign as the leader again */
};
struct loop_isr {
    /* ---- isr.c's own ---- */
    struct timer timer;
    bool ticking;
    struct timer release;
    bool is_release_due;
    int shrinks, expansions; /* proposed since the last tick */
};

struct partition_gate {
    /* ---- transaction_gate.c's own ---- */
    struct list producers; /* producers that begin a transaction here, oldest first */
};
struct loop_gate {
    /* ---- transaction_gate.c's own ---- */
    uint64_t seed;          /* for the hashes of transactional ids */
    uint64_t last_check_id; /* counts the requests to transaction coordinators */
    struct list settled;    /* entries that wait for no coordinator, oldest first */
    int count;              /* entries in all partitions of the loop */
};

struct partition_follower {
    /* ---- follower.c's own ---- */
    int64_t leader_hw, leader_start; /* from the last good response; -1: unknown */
    int64_t copied_below;            /* likewise: partition_copied_below(); 0: unknown */
    int64_t asked_start;             /* from ListOffsets, for the next response; -1: none */
    int64_t probed_below;            /* follow_probe_end() */
    int32_t supplier;                /* the leader that has sent the last batches, in any epoch */
    bool has_supplier;
    bool lags;
    bool agrees; /* the leader has found no divergence in this epoch */
};
struct loop_follower {
    /* ---- follower.c's own ---- */
    uint64_t replicated_bytes;
};

struct partition_move {
    /* ---- move.c's own ---- */
    int64_t backlog_end; /* INT64_MAX: not known yet */
    int32_t target;      /* of the balancer's move; -1: there is none */
    bool is_throttled, is_joining, is_leaving;
    struct traffic_meter meter;
};

struct partition_purge_wait {
    /* ---- purge_wait.c's own ---- */
    int64_t backup_end;
};

struct loop_leaderless {
    /* ---- leaderless.c's own ---- */
    struct map ids;      /* struct partition_id: those that had no leader at the last look */
    struct timer repeat; /* set while there are any */
};

struct loop_follow_metadata {
    /* ---- follow_metadata.c's own ---- */
    bool has_image;
    bool registered;
    bool has_stayed_active; /* this broker, from the previous image to the newest */
    bool maybe_from_backup; /* the newest image may have come from a backup */
};

struct partition {
    /* Set by partitions.c. */
    struct partitions *all;
    struct partition_id id;
    struct list link; /* in partitions.loaded */
    struct open_log *open;
    struct log *log;         /* open_log_current() */
    int n_truncations;       /* that haven't ended; the partition keeps its role until then */
    bool throttled_leader;   /* leader.replication.throttled.replicas names it on this broker */
    bool throttled_follower; /* the same for follower.replication.throttled.replicas */
    /* The log's start and end when it was loaded. A truncation lowers the end. */
    struct offset_range from_disk;
    uint32_t n_corrections; /* partition_corrections() */
    int64_t deleted_below;  /* DeleteRecords has named this offset, or another replica starts there */

    struct replication rep; /* changed only by the functions of replication.h */
    bool has_tried_cut;     /* of made-up epochs, since the lag timer last fired */
    bool was_in_sync;       /* it has been in the ISR since it was loaded; set by follow_metadata.c */
    struct partition_commit commit;
    struct partition_followed followed;
    struct partition_waits waits;
    struct partition_watchers watchers;
    struct partition_read_checks read_checks[WATCH_KINDS];
    struct partition_resignation resignation;
    struct partition_gate gate;
    struct partition_follower follower;
    struct partition_move move;
    struct partition_purge_wait purge_wait;
    struct following following;      /* fetcher.c */
    struct damaged_replica *damaged; /* repair.c; NULL as a rule */
    struct local_tier *local_tier;   /* NULL unless it is tiered */
};

struct loop_scatter {
    struct turns steps;   /* struct shard_turn.link */
    struct msg next_step; /* posted while there are any */
    struct turns held;    /* shard.turn.link of those that wait for a disk's backlog to shrink */
    struct msg next_release;
    bool has_next_release;
};

struct partitions {
    /* Set by partitions.c. */
    struct serving_loop *owner;
    struct io *io;
    struct heap *heap;
    struct store *store;
    struct list loaded;
    int n_loaded;
    struct map topics;               /* topic id → struct loaded_topic */
    struct loaded_topic *last_topic; /* of the last lookup; may be NULL */
    bool stopping;                   /* since partitions_stop_replication() */

    struct loop_follow_metadata follow_metadata;
    struct loop_scatter scatter;
    struct loop_waits waits;
    struct loop_read_checks read_checks;
    struct loop_isr isr;
    struct loop_leaderless leaderless;
    struct loop_gate gate;
    struct loop_follower follower;
    struct fetchers *fetchers;
    struct repairer *repairer;
    struct local_tiers *local_tiers;
};

static inline int64_t partitions_now_ms(const struct partitions *ps)
{
    return loop_now(ps->owner->loop) / NS_PER_MS;
}

/* partitions.c */
/* Refuses an append that would wait for the disk, because the preparation has failed or was skipped, and has the pool try again. */
enum err partition_check_prepared(struct partitions *ps, struct partition *p);
void partition_configure(struct partitions *ps, struct partition *p, struct slice topic);
/* Ends the partition's waits with `err`, and frees it. The caller has the store delete its log. */
void partition_unload(struct partitions *ps, struct partition *p, enum err err);

/* Truncates or restarts a follower's log, and first sets its records aside if the step says so. Until `call` is returned, nothing may be
 * appended. Afterwards the partition may be gone. */
void partition_truncate(struct partitions *ps, struct partition *p, const struct follow_step *step,
                        enum err *result, struct msg *call);

/* follow_metadata.c */
/* False until this process is registered in the image. Before that, the image shows what the last process led. */
bool partitions_is_image_current(const struct partitions *ps);
/* Returns NULL if the newest image no longer has the partition. */
const struct image_partition *partition_in_image(const struct partitions *ps, const struct partition *p);
/* Applies role, epochs and ISR from the newest image to a loaded partition, if the image still has it. */
void partition_apply_metadata(struct partitions *ps, struct partition *p);

/* followed_epoch.c */
void followed_epoch_load(struct partitions *ps, struct partition *p);
void followed_epoch_drop(struct partition *p);
int64_t followed_epoch_probe_end(const struct partition *p); /* follow_probe_end() */
struct log_summary;
void followed_epoch_summarize(const struct partition *p, struct log_summary *out);
bool partition_owes_epoch(const struct partition *p, int32_t leader_epoch);
void followed_epoch_store(struct partitions *ps, struct partition *p, struct msg *call); /* by its rule 2 */
/* Has a leader store the epoch if it owes it, and lets it go on if it doesn't. */
void followed_epoch_check_leader(struct partitions *ps, struct partition *p);

/* commit.c */
/* Other sources keep their records. Only a client's request may delete those, and no replica's start. */
enum err partition_delete_local_records(struct partition *p, int64_t offset);
/* Raises the high watermark if it can. Called after the log grew, was synced, or (a follower's) was truncated. */
void partition_advance_hw(struct partitions *ps, struct partition *p);
/* Notifies waiting requests and fetches. */
void partition_hw_rose(struct partitions *ps, struct partition *p);

/* waits.c */
void waits_init(struct partitions *ps);
void waits_init_partition(struct partition *p);
void waits_isr_changed(struct partition *p); /* or min.insync.replicas */
void waits_hw_rose(struct partition *p);
void waits_follower_fetched(struct partition *p);
void waits_end(struct partition *p, enum err err); /* also ends the waits at the transaction gate */
void waits_stop(struct partitions *ps);

/* watchers.c */
void watchers_init_partition(struct partition *p);
void watchers_wake_consumers(struct partition *p);
void watchers_wake_followers(struct partition *p);
void watchers_wake_all(struct partition *p); /* must precede the partition's end */

/* isr.c */
void isr_init(struct partitions *ps);
void isr_start_lag_timer(struct partitions *ps); /* starts the periodic check for lagging followers */
void isr_stop(struct partitions *ps);
void isr_admit_followers(struct partitions *ps, struct partition *p); /* that have caught up meanwhile */
/* Call it whenever this replica holds its partition up. It then leaves the ISR, if the other replicas can go on without it. */
void isr_resign(struct partitions *ps, struct partition *p);
/* Proposes the ISR if a witness is outside of it (replication.h). The first does so at once only if records wait for that, so that idle
 * partitions don't delay a failover. */
void isr_check_witnesses(struct partitions *ps, struct partition *p);
void isr_release_witnesses(struct partitions *ps, struct partition *p);

/* leaderless.c */
void leaderless_init(struct partitions *ps, uint64_t seed);
/* Call it when the metadata of a replica has changed, whether it is loaded or not. */
void leaderless_check(struct partitions *ps, const struct image_topic *topic,
                      const struct image_partition *ip);
void leaderless_stop(struct partitions *ps);
void leaderless_drop(struct partitions *ps);

/* transaction_gate.c */
void transaction_gate_init(struct partitions *ps, uint64_t seed);
void transaction_gate_init_partition(struct partition *p);
void transaction_gate_appended(struct partitions *ps, struct partition *p, const struct log_append *a);
/* Call it in a new leader epoch, and when the partition is unloaded. */
void transaction_gate_end(struct partition *p, enum err err);
int transaction_gate_count(const struct partitions *ps);

/* purge_wait.c */
struct slowest_copy partition_slowest_copy(const struct partition *p);

/* ---- move.c ---- */
void move_init_partition(struct partition *p);
void move_apply_metadata(struct partition *p, const struct image_topic *topic,
                         const struct image_partition *ip);
int32_t move_limit_min_isr(const struct image_topic *topic, const struct image_partition *ip,
                           int32_t setting);
void move_note_leader_end(struct partition *p, int64_t end);
void move_count_traffic(struct partition *p, size_t bytes); /* that were appended just now */
/* The partition is being reassigned, and this replica isn't in the ISR. */
void move_bar_new_replicas(struct partition *p); /* before the leader proposes an ISR */
bool move_is_joining(const struct partition *p);
