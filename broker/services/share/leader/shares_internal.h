/* The structs and functions that the files of share/leader share. A "share partition" is one partition as one
 * share group sees it. share_operation.h defines "operation" and "ticket". */
#pragma once
#include "base/call.h"
#include "base/check.h"
#include "base/fairness/account.h"
#include "broker/data/replica/records.h"
#include "broker/data/replica/watchers.h"
#include "broker/services/share/leader/dead_letters.h"
#include "broker/services/share/leader/share_operation.h"
#include "broker/services/share/leader/share_settings.h"
#include "broker/services/share/leader/shares.h"
#include "broker/services/share/state/share_state_calls.h"

enum { SESSION_USERS = 4096 };

struct session_counts {
    atomic_int total;
    /* Sessions of each user, indexed by request_user_hash(); a few users may share a count. */
    atomic_int by_user[SESSION_USERS];
};

struct shares {
    struct serving_loop *owner;
    struct heap *heap; /* for memory that counts in no user's account */
    struct account *common;
    size_t memory_max;     /* the memory limit of all loops together */
    struct map groups;     /* group id → struct group_settings */
    struct map partitions; /* the share partitions, by struct share_partition.key */
    struct map sessions;   /* the share sessions that live on this loop (share_session.c) */
    struct dead_letters *dead_letters;
    uint64_t sessions_opened;
    /* Counts the node's sessions; all loops use the first loop's copy of this field. */
    struct session_counts node_sessions;
    int n_holds; /* pieces of work in progress, for which shares_stop() waits */
    struct msg *stop;
};

/* The cached settings of a share group that has partitions or requests on this loop. */
struct group_settings {
    struct slice id;
    int refs;
    int64_t image_offset; /* the offset of the metadata image from which the settings were read */
    struct share_settings settings;
    struct share_client client; /* the client that sent the group's latest request */
};

enum share_phase {
    SHARE_LOADING,   /* the state is being read from the share coordinator */
    SHARE_RESETTING, /* the state has no start offset, so share.auto.offset.reset applies */
    /* The chosen start offset is being stored. Otherwise the next leader could choose a later offset. */
    SHARE_STARTING,
    /* The stored state beyond the log's end is being deleted. Otherwise new records would inherit that
     * state. */
    SHARE_TRUNCATING,
    SHARE_ACTIVE,
    SHARE_UNLOADED /* the struct only waits until its last reference is dropped */
};

struct share_partition {
    struct share_partition_key {
        struct group_settings *group;
        struct partition_id id;
    } key;
    struct shares *all;
    struct account *user; /* the user whose fetch has loaded this share partition */
    struct heap *heap;    /* counts in the account of `user` */
    /* References from shares.partitions, from each request's share_ticket, from the watch on the log, and
     * from the job in the thread pool. */
    int refs;
    enum share_phase phase;
    enum err err;         /* why the share partition was unloaded */
    int32_t leader_epoch; /* -1 if not known yet */
    struct in_flight in_flight;
    struct dead_letter_source letters;
    struct timer timer; /* fires when a lock expires, or when the share partition has been idle */
    int64_t timer_ms, used_ms;

    struct list queue;  /* the fetches that wait for records, oldest first (struct share_ticket.in_queue) */
    struct list passed; /* fetches that have found too few records; they return to `queue` after a change */
    struct watcher watcher;
    struct watch watch;
    struct msg changed;

    /* An "exchange" with the share coordinator is a read of the stored state, a write, or both. Only one
     * exchange runs at a time. */
    uint64_t exchanges_begun, exchanges_ended;
    /* The requests that wait for an exchange with the share coordinator to end; linked by
     * share_ticket.in_exchange. */
    struct list awaiting_exchange;
    /* The next exchange with the share coordinator must first read the stored state, and compare that state
     * with the state in memory. */
    bool must_compare;
    int64_t exchange_ended_ms;
    int32_t state_epoch;
    int64_t stored_start;
    struct share_state_call call;
    struct in_flight_write write;

    struct record_reader reader;
};

static inline int64_t shares_now_ms(const struct shares *all)
{
    return loop_now(all->owner->loop) / NS_PER_MS;
}

/* shares.c */
void shares_hold(struct shares *all);
void shares_release(struct shares *all);
/* Creates a heap whose blocks count in the account `user`. The heap holds a reference to the account. */
struct heap *shares_heap_new(struct shares *all, struct account *user);
void shares_heap_drop(struct heap *heap, struct account *user);
/* Returns true if the memory limit for share fetches lets `user` take more. Otherwise reports the refusal,
 * and returns false. is_new says that the memory is for a new item, which has a stricter limit
 * (base/fairness/growth.h). */
bool shares_may_grow(struct shares *all, const struct account *user, bool is_new, struct slice group_id);
struct group_settings *group_settings_open(struct shares *all, struct slice group_id);
void group_settings_refresh(struct shares *all, struct group_settings *g);
void group_settings_set_client(struct shares *all, struct group_settings *g, const struct share_client *c);
void group_settings_close(struct shares *all, struct group_settings *g);

/* share_partition.c */
/* Returns a reference to the state of one partition for one share group, and creates that state if needed.
 * Returns NULL if there is no memory for it. */
struct share_partition *share_partition_open(struct shares *all, struct group_settings *g,
                                             const struct partition_id *id, struct account *user);
void share_partition_unref(struct share_partition *sp);
/* Removes the share partition (one share group's state of one partition) from the event loop's map, and drops
 * the map's reference. */
void share_partition_unload(struct share_partition *sp, enum err why);
/* Starts whatever work is due for the share partition (one share group's state of one partition), such as a
 * write to the share coordinator. Call it after each event that concerns the share partition. This function
 * may unload the share partition. */
void share_partition_advance(struct share_partition *sp);
/* Puts the fetches that found too few records in this partition back into the queue of waiting fetches. Call
 * it when records may have become available. */
void share_partition_requeue(struct share_partition *sp);
void share_partition_acquire(struct share_partition *sp, struct share_ticket *t, struct share_budget *budget);
/* Starts the acquisition locks of the records that a fetch has reserved in t->records, and sets t->locks_end.
 * Returns false if the records have been released meanwhile. */
bool share_partition_deliver(struct share_partition *sp, struct share_ticket *t);
/* Releases the records that the share session `holder` has acquired, in those of the partitions `ids` that
 * are loaded on this loop. */
void share_partitions_release(struct shares *all, struct slice group_id, uint64_t holder,
                              const struct partition_id *ids, int n);

/* share_operation.c */
void share_ticket_wake(struct share_ticket *t);
void share_ticket_fail_fetch(struct share_ticket *t, enum err err);
/* Ends a request's wait for the share coordinator in one partition; `t` is the request's work on that
 * partition. Call it when the exchange with the share coordinator has ended, or will never end. */
void share_ticket_exchange_ended(struct share_ticket *t);
