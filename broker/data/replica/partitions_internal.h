/* Declarations shared by the files of replica/. A file keeps its state in structs of its own: struct
 * partition_X is part of each partition, and struct loop_X is part of each loop's struct partitions. `make
 * tidy` checks that no other file uses the fields of these structs. partitions.h has the rules for loops,
 * memory and order. */
#pragma once
#include "base/call.h"
#include "base/check.h"
#include "base/fairness/turns.h"
#include "base/trace.h"
#include "broker/data/replica/fetcher.h"
#include "broker/data/replica/flaws.h"
#include "broker/data/replica/follower.h"
#include "broker/data/replica/hooks.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/watchers.h"
#include "broker/data/storage/store.h"
#include "metadata/kinds/tiers.h"

/* How long producers retry a batch by default: librdkafka's delivery.timeout.ms. Java's is shorter. */
enum { PRODUCER_RETRY_MS = 300000 };
enum { HOOKS_MAX = 4 }; /* how many parts may attach (hooks.h) */

struct refused_batch {
    int64_t producer_id;
    int64_t until_ms; /* the leader remembers the batch until then */
    int32_t sequence;
    int16_t epoch;
};

struct partition_commit {
    /* ---- commit.c's own ---- */
    uint64_t received_bytes;
    int32_t produce_epoch; /* the leader epoch at the last Produce request */
    int64_t gaps_retriable_until_ms;
    /* The producers as they were when this broker began to lead; only those that have written since. NULL if
     * there are none. The table is never larger than the log's own table was then, and a timer frees it
     * soon after `inherited_until_ms`. */
    struct producers *inherited;
    int64_t inherited_until_ms;
    /* The oldest refused batch of each producer whose sequence an undeletion has made the log forget. */
    VECTOR(struct refused_batch) refused;
};

struct partition_followed {
    /* ---- followed_epoch.c's own ---- */
    /* This replica's entry in the epoch journal (log/dir/epoch_journal.h): its latest leader epochs, with
     * their start offsets. Never empty. */
    struct epochs entry;
    /* The last leader epoch that this partition has stored since it was loaded; 0 if none. */
    int32_t stored_epoch;
    bool is_storing;
};

struct partition_waits {
    /* ---- waits.c's own ---- */
    /* The waits for the high watermark, in order of arrival (struct hw_wait.link). */
    struct list for_hw;
    struct list for_deletion; /* the waits for the followers to delete records (struct hw_wait.link) */
    struct list after_flush; /* the waits that are announced, and begin after a flush (struct hw_wait.link) */
};
struct loop_waits {
    /* ---- waits.c's own ---- */
    struct list all; /* the waits of all partitions of the loop (struct hw_wait.all) */
    struct timer timer;
    int64_t timer_due; /* INT64_MAX if the timer isn't set */
};

struct partition_handover {
    /* ---- handover.c's own ---- */
    enum {
        HANDOVER_NONE,
        HANDOVER_WAITING, /* the replica keeps its role, although the metadata may name another leader */
        HANDOVER_ENDING   /* the replica is applying that metadata */
    } state;
    struct list link;        /* in loop_handovers.waiting */
    int64_t began, deadline; /* of the wait, by the loop's clock */
};
struct loop_handovers {
    /* ---- handover.c's own ---- */
    struct list waiting;
    struct timer check; /* set while `waiting` isn't empty */
    bool is_stopping;
    struct msg *stopped; /* the call of partitions_hand_over(), until no replica waits */
};

struct partition_watchers {
    /* ---- watchers.c's own ---- */
    /* The waiting fetches that this partition has to wake at its next change, in one list for consumers and
     * one for followers (linked by struct watch.of_partition). */
    struct list watches[WATCH_KINDS];
};

struct partition_read_checks {
    /* ---- read_checks.c's own ---- */
    int64_t fetched_below; /* all fetch offsets so far were below this offset */
    /* The value of `fetched_below` when the current one-second period began. A fetch below this offset counts
     * as a repeated fetch, so its batches are checked for damage. 0 once the period has had its check. */
    int64_t refetched_below;
    int64_t period_end_ns;
};
struct loop_read_checks {
    /* ---- read_checks.c's own ---- */
    int64_t next_check_ns;
};

struct partition_resignation {
    /* ---- isr.c's own ---- */
    /* The first partition epoch in which this replica may ask to leave the ISR again. */
    int64_t next_epoch;
    /* The earliest time at which this replica may ask to give up its leadership again. */
    int64_t next_leader_ms;
};
struct loop_isr {
    /* ---- isr.c's own ---- */
    struct timer timer;
    bool ticking;
    struct timer release;
    bool is_release_due;
    int shrinks, expansions; /* the changes of ISRs that were proposed since `timer` last fired */
};

struct partition_gate {
    /* ---- transaction_gate.c's own ---- */
    /* The producers whose first batches of a transaction in this partition need, or have just got, the
     * coordinator's confirmation; oldest first. */
    struct list producers;
};
struct loop_gate {
    /* ---- transaction_gate.c's own ---- */
    uint64_t seed;          /* for the hashes of transactional ids */
    uint64_t last_check_id; /* counts the requests to transaction coordinators */
    struct list settled;    /* the producers' entries that no longer wait for a coordinator, oldest first */
    int count;              /* the number of producers' entries in all partitions of the event loop */
};

struct partition_follower {
    /* ---- follower.c's own ---- */
    int64_t leader_hw, leader_start; /* from the leader's last good response; -1 if unknown */
    /* The leader's partition_copied_below(), from its last good response; 0 if unknown. */
    int64_t copied_below;
    /* The leader's start offset from a ListOffsets request, for use with the next response; -1 if none. */
    int64_t asked_start;
    /* After a crash, the follower compares the leader epochs of its newest batches with the leader's batches
     * (follow_probe_end()). That comparison has succeeded up to this offset. */
    int64_t probed_below;
    int32_t supplier; /* the leader that has sent the last batches, in any epoch */
    bool has_supplier;
    bool lags;
};
struct loop_follower {
    /* ---- follower.c's own ---- */
    uint64_t replicated_bytes;
};

struct partition_follower_reads {
    /* ---- follower_reads.c's own ---- */
    int64_t redirected_until_ms; /* on a leader: until when the last redirect counts as recent */
    int64_t read_until_ms;       /* on a follower: until when the last consumer counts as present */
};
struct loop_follower_reads {
    /* ---- follower_reads.c's own ---- */
    struct map redirects; /* struct redirect_key → struct redirect */
};

struct partition_move {
    /* ---- move.c's own ---- */
    /* The leader's log end when this broker learned of the balancer's move. Only the records before it are
     * throttled. INT64_MAX if not known yet. */
    int64_t backlog_end;
    int32_t target; /* the broker to which the balancer moves a replica; -1 if there is no such move */
    bool is_throttled, is_joining, is_leaving, adds_replicas;
    struct traffic_meter meter;
};

struct partition_flood {
    /* ---- floods.c's own ---- */
    int32_t follower; /* a follower whose disk has no room for this topic */
    int64_t until_ms; /* for how long that follower's report counts; 0 if there is no such follower */
};

struct partition_purge_wait {
    /* ---- purge_wait.c's own ---- */
    int64_t backup_end;
};

struct loop_leaderless {
    /* ---- leaderless.c's own ---- */
    /* The partitions (struct partition_id) that had no leader when they were last checked. */
    struct map ids;
    struct timer repeat; /* set while `ids` isn't empty */
};

struct loop_follow_metadata {
    /* ---- follow_metadata.c's own ---- */
    bool has_image;
    bool registered;
    /* True if this broker has stayed unfenced from the previous metadata image to the newest. */
    bool has_stayed_active;
    bool maybe_from_backup; /* true if the newest metadata image may have come from a backup */
};

struct partition {
    /* Set by partitions.c. */
    struct partitions *all;
    struct partition_id id;
    struct list link; /* in partitions.loaded */
    struct open_log *open;
    struct log *log; /* the result of open_log_current() */
    /* The truncations that are running; the partition keeps its role until they have ended. */
    int n_truncations;
    bool throttled_leader;   /* true if leader.replication.throttled.replicas names this replica */
    bool throttled_follower; /* true if follower.replication.throttled.replicas names this replica */
    /* The log's start and end offsets when the log was loaded. A truncation lowers the end, and also the
     * start if it goes back that far. */
    struct offset_range from_disk;
    uint32_t n_corrections; /* how often missing records were found in the log, or a copy has replaced it */
    /* The records before this offset were deleted on purpose: DeleteRecords has named the offset, or another
     * replica starts there. */
    int64_t deleted_below;

    struct replication rep; /* changed only by the functions of replication.h */
    /* A leader truncates any batches in its log whose leader epoch is later than its own. True if this
     * replica has tried that since the timer for lagging followers last fired, which limits how often it
     * tries. */
    bool has_tried_cut;
    /* True if this replica has been in the ISR since it was loaded; set by follow_metadata.c. */
    bool was_in_sync;
    /* True if the leader has found no divergence between the two logs in this leader epoch; set by
     * follower.c. */
    bool agrees;
    struct partition_commit commit;
    struct partition_followed followed;
    struct partition_waits waits;
    struct partition_handover handover;
    struct partition_watchers watchers;
    struct partition_read_checks read_checks[WATCH_KINDS];
    struct partition_resignation resignation;
    struct partition_gate gate;
    struct partition_follower follower;
    struct partition_follower_reads follower_reads;
    struct partition_move move;
    struct partition_flood flood;
    struct partition_purge_wait purge_wait;
    struct following following; /* the state of fetching this partition from its leader (fetcher.c) */

    /* Published by the parts above the core (flaws.h). Each is embedded in that part's own state. */
    struct repair_status *repair; /* normally NULL */
    struct tier_status *tiering;  /* NULL unless the partition is tiered */
};

struct loop_scatter {
    /* The steps of long requests that wait for their turn on this event loop (struct shard_turn.link). */
    struct turns steps;
    struct msg next_step; /* posted while `steps` isn't empty */
    /* The parts of requests (shards, scatter.h) that wait on this event loop until a disk has caught up with
     * its writes, or a handover has ended (shard.turn.link). */
    struct turns held;
    struct msg next_release;
    bool has_next_release;
};

struct partitions {
    /* Set by partitions.c and partition_table.c. */
    struct serving_loop *owner;
    struct io *io;
    struct heap *heap;
    struct store *store;
    struct list loaded;
    int n_loaded;
    struct map topics;               /* topic id → struct loaded_topic */
    struct loaded_topic *last_topic; /* the result of the last lookup in `topics`; may be NULL */
    bool stopping;                   /* true since partitions_stop_replication() */

    struct loop_follow_metadata follow_metadata;
    struct loop_scatter scatter;
    struct loop_waits waits;
    struct loop_handovers handovers;
    struct loop_read_checks read_checks;
    struct loop_isr isr;
    struct loop_leaderless leaderless;
    struct loop_gate gate;
    struct loop_follower follower;
    struct loop_follower_reads follower_reads;
    struct fetchers *fetchers;
    struct {
        const struct replica_hooks *v[HOOKS_MAX];
        int n;
    } hooks;
};

static inline int64_t partitions_now_ms(const struct partitions *ps)
{
    return loop_now(ps->owner->loop) / NS_PER_MS;
}

/* Returns true if the bucket has records of the partition. `tier` may be NULL. */
static inline bool tier_has_records(const struct image_tier *tier)
{
    return tier && tier->start < tier->end;
}

/* partition_table.c */
void partition_table_add(struct partitions *ps, struct partition *p);
void partition_table_remove(struct partitions *ps, struct partition *p);
/* Returns E_OK if an append to the log needn't wait for the disk. If the log's files aren't ready, because
 * their preparation has failed or was skipped, returns an error and has the thread pool try again to prepare
 * the files. */
enum err partition_check_prepared(struct partitions *ps, struct partition *p);

/* partition_state.c */
/* Returns true if the current metadata shows this process as a registered broker. Until then, the leaderships
 * in the metadata are those that this broker had before its restart. */
bool partitions_is_image_current(const struct partitions *ps);
/* Returns the partition's metadata, or NULL if the newest image no longer has the partition. */
const struct image_partition *partition_in_image(const struct partitions *ps, const struct partition *p);
/* Returns true if `replica` is in the ISR or the ELR. Such a replica lacks only uncommitted records, so it
 * can take over from a leader whose damage keeps it from catching up. */
bool partition_may_hand_over_to(const struct partitions *ps, const struct partition *p, int32_t replica);

/* partitions.c */
void partition_configure(struct partitions *ps, struct partition *p, struct slice topic);
/* Ends the partition's waiting requests with `err`, and frees the partition. The caller has the store delete
 * the partition's log. */
void partition_unload(struct partitions *ps, struct partition *p, enum err err);

/* Truncates a follower's log, or restarts it at another offset, as `step` says. If the step asks for it,
 * first saves the records in a separate file. Nothing may be appended until `call` is completed. By then the
 * partition may have been removed. */
void partition_truncate(struct partitions *ps, struct partition *p, const struct follow_step *step,
                        enum err *result, struct msg *call);

/* follow_metadata.c */
/* Applies the role, the epochs and the ISR from the newest metadata image to a loaded partition, if the image
 * still has the partition. */
void partition_apply_metadata(struct partitions *ps, struct partition *p);
/* Like partition_apply_metadata(), but removes the replica if it was reassigned to another broker. */
void partition_apply_or_remove(struct partitions *ps, struct partition *p);

/* handover.c */
void handovers_init(struct partitions *ps);
/* Returns true if the replica must not apply the metadata `ip` yet, because the old leader is finishing its
 * epoch. handover.c calls partition_apply_or_remove() when the wait is over. */
bool handover_delays_metadata(struct partitions *ps, struct partition *p, const struct image_topic *topic,
                              const struct image_partition *ip);
bool handover_is_waiting(const struct partition *p); /* true while the replica delays such metadata */
/* Returns true if this leader is finishing its epoch, and so takes no further records. */
bool handover_refuses_appends(const struct partition *p);
/* Returns true if a follower in the ISR may still be finishing the epoch before this leader's. That follower
 * could be the next leader, without having fetched a single record from this one. */
bool handover_awaits_followers(const struct partition *p);
bool handovers_are_waiting(const struct partitions *ps);
/* Returns true if this replica will lead as soon as the old leader has finished its epoch. */
bool handover_holds_producers(const struct partition *p);
/* Ends the waits that have lost their reason. Call it after each new metadata image. */
void handovers_check(struct partitions *ps);
void handover_forget(struct partition *p);
void handovers_stop(struct partitions *ps);

/* followed_epoch.c */
void followed_epoch_load(struct partitions *ps, struct partition *p);
void followed_epoch_drop(struct partition *p);
/* Returns the first offset from which a follower must compare its batches with the leader's after a crash,
 * because the leader epochs stored in the epoch journal don't confirm the epochs of these batches
 * (follow_probe_end()). Returns -1 if there is no such offset. */
int64_t followed_epoch_probe_end(const struct partition *p);
struct log_summary;
void followed_epoch_summarize(const struct partition *p, struct log_summary *out);
bool partition_owes_epoch(const struct partition *p, int32_t leader_epoch);
/* Writes the current leader epoch's start offset to the node's epoch journal on disk, and then completes
 * `call`, which may be NULL. A leader may do that at once. A follower may do it only when its log matches the
 * leader's log, and reaches the epoch's start (rule 2 of followed_epoch.c). */
void followed_epoch_store(struct partitions *ps, struct partition *p, struct msg *call);
/* A leader commits nothing until it has stored its leader epoch in the epoch journal. Starts that write if it
 * is still due, and otherwise lets the leader commit. */
void followed_epoch_check_leader(struct partitions *ps, struct partition *p);

/* commit.c */
/* Restarts the time for which a leader recognizes the retries of its predecessor's batches. Call it when this
 * broker begins or ceases to lead, and before the partition is unloaded. */
void partition_reset_inherited_producers(struct partitions *ps, struct partition *p);
/* Frees the copy of the previous leader's batches once this broker has led for five minutes. Returns true if
 * the partition still has such a copy. */
bool partition_expire_inherited_producers(struct partitions *ps, struct partition *p);
/* Deletes the records before `offset` from this broker's log, but not from tiered storage. Only a client's
 * request may delete tiered records; another replica's start offset may not. */
enum err partition_delete_local_records(struct partition *p, int64_t offset);
/* Raises the high watermark if possible. Call it after the log has grown or was synced, and after a
 * follower's log was truncated. */
void partition_advance_hw(struct partitions *ps, struct partition *p);
/* Tells the waiting requests and fetches that the high watermark has risen. */
void partition_hw_rose(struct partitions *ps, struct partition *p);

/* waits.c */
void waits_init(struct partitions *ps);
void waits_init_partition(struct partition *p);
/* If the ISR is below min.insync.replicas, fails those of the partition's waits for the high watermark that
 * have `ends_below_min_isr` set. Call it when the ISR or min.insync.replicas has changed. */
void waits_isr_changed(struct partition *p);
void waits_hw_rose(struct partition *p);
bool waits_are_announced(const struct partition *p); /* see partition_announce_wait() */
void waits_follower_fetched(struct partition *p);
/* Fails all requests that wait on the partition with `err`: those that wait for the followers, and those that
 * wait for a transaction coordinator's confirmation (transaction_gate.h). */
void waits_end(struct partition *p, enum err err);
void waits_stop(struct partitions *ps);

/* watchers.c */
void watchers_init_partition(struct partition *p);
bool watchers_has_consumers(const struct partition *p);
void watchers_wake_consumers(struct partition *p);
void watchers_wake_followers(struct partition *p);
/* Wakes all fetches that wait for this partition, both of consumers and of followers. Must also be called
 * before the partition is freed. */
void watchers_wake_all(struct partition *p);

/* isr.c */
void isr_init(struct partitions *ps);
void isr_start_lag_timer(struct partitions *ps); /* Starts the periodic check for lagging followers. */
void isr_stop(struct partitions *ps);
/* Proposes a larger ISR if followers have caught up meanwhile. */
void isr_admit_followers(struct partitions *ps, struct partition *p);
/* Asks the controller to take this replica out of the ISR, if the other replicas can go on without it. Call
 * it whenever this replica holds its partition up, for example because its disk is full. */
void isr_resign(struct partitions *ps, struct partition *p);
/* The high watermark waits for a follower that the controller has taken out of the ISR (a "witness", rule 8
 * of replication.h), until the leader has proposed an ISR without that follower. Both functions make that
 * proposal if it is due. isr_release_witnesses() does so at once. isr_check_witnesses() does so at once only
 * if records are waiting to be committed, and otherwise later, so that idle partitions don't delay a
 * failover. */
void isr_check_witnesses(struct partitions *ps, struct partition *p);
void isr_release_witnesses(struct partitions *ps, struct partition *p);

/* follower_reads.c */
void follower_reads_init(struct partitions *ps, uint64_t seed);
void follower_reads_drop(struct partitions *ps);

/* leaderless.c */
void leaderless_init(struct partitions *ps, uint64_t seed);
/* If the partition has no leader, describes this replica's log to the controller, which elects the replica
 * with the best log. Call it when the metadata of a replica has changed, whether the replica is loaded or
 * not. */
void leaderless_check(struct partitions *ps, const struct image_topic *topic,
                      const struct image_partition *ip);
void leaderless_stop(struct partitions *ps);
void leaderless_drop(struct partitions *ps);

/* transaction_gate.c */
void transaction_gate_init(struct partitions *ps, uint64_t seed);
void transaction_gate_init_partition(struct partition *p);
void transaction_gate_appended(struct partitions *ps, struct partition *p, const struct log_append *a);
/* Fails with `err` all batches that wait in this partition for a transaction coordinator's confirmation. Call
 * it in a new leader epoch, and when the partition is unloaded. */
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
/* Counts bytes that were appended just now towards the replica's traffic. */
void move_count_traffic(struct partition *p, size_t bytes);
/* Keeps a reassignment's new replicas out of the ISR while the reassignment must not finish, because this
 * leader may have the only copy of some tiered records (replica_hooks.delays_move). Call it before the leader
 * proposes an ISR. */
void move_bar_new_replicas(struct partition *p);
/* Returns true if the partition is being reassigned, and this replica's next fetch may let it join the ISR. */
bool move_is_joining(const struct partition *p);
/* Returns true if a reassignment is adding replicas to the partition, on whichever broker. */
bool move_adds_replicas(const struct partition *p);
