/* Declarations shared by the files of share/. */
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
    atomic_int by_user[SESSION_USERS]; /* by request_user_hash(); a few users may share a count */
};

struct shares {
    struct serving_loop *owner;
    struct heap *heap; /* for what no user pays for */
    struct account *common;
    size_t memory_max;     /* of all loops together */
    struct map groups;     /* group id → struct group_settings */
    struct map partitions; /* struct share_partition.key */
    struct map sessions;   /* share_session.c */
    struct dead_letters *dead_letters;
    uint64_t sessions_opened;
    struct session_counts node_sessions; /* only the first loop's is used, by all loops */
    int n_holds;                         /* for which a stop waits */
    struct msg *stop;
};

/* A group that has share partitions or operations on this loop. */
struct group_settings {
    struct slice id;
    int refs;
    int64_t image_offset; /* at which the settings were read */
    struct share_settings settings;
    struct share_client client; /* who sent the latest request */
};

enum share_phase {
    SHARE_LOADING,    /* from the coordinator */
    SHARE_RESETTING,  /* it has no start offset, so share.auto.offset.reset applies */
    SHARE_STARTING,   /* that offset is being stored. Otherwise the next leader could choose a later one */
    SHARE_TRUNCATING, /* the state beyond the log's end is being deleted, or new records would inherit it */
    SHARE_ACTIVE,
    SHARE_UNLOADED /* it only waits for its last reference */
};

struct share_partition {
    struct share_partition_key {
        struct group_settings *group;
        struct partition_id id;
    } key;
    struct shares *all;
    struct account *user; /* whose fetch has loaded it */
    struct heap *heap;    /* charged to that user */
    int refs;             /* the map, each ticket, the watch and the job */
    enum share_phase phase;
    enum err err;         /* why it was unloaded */
    int32_t leader_epoch; /* -1: not known yet */
    struct in_flight in_flight;
    struct dead_letter_source letters;
    struct timer timer; /* for locks and idleness */
    int64_t timer_ms, used_ms;

    struct list queue;  /* struct share_ticket.in_queue, oldest first */
    struct list passed; /* tickets that have found too little. They return to the queue after a change */
    struct watcher watcher;
    struct watch watch;
    struct msg changed;

    /* A round is a read of the stored state, a write, or both. One runs at a time. */
    uint64_t rounds_begun, rounds_ended;
    struct list awaiting_round; /* struct share_ticket.in_round */
    bool must_compare;          /* the next round begins with a read */
    int64_t round_ended_ms;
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
/* A heap whose blocks are charged to `user`. It holds a reference to the account. */
struct heap *shares_heap_new(struct shares *all, struct account *user);
void shares_heap_drop(struct heap *heap, struct account *user);
/* Reports a refusal. is_new: as in base/fairness/growth.h. */
bool shares_may_grow(struct shares *all, const struct account *user, bool is_new, struct slice group_id);
struct group_settings *group_settings_open(struct shares *all, struct slice group_id);
void group_settings_refresh(struct shares *all, struct group_settings *g);
void group_settings_set_client(struct shares *all, struct group_settings *g, const struct share_client *c);
void group_settings_close(struct shares *all, struct group_settings *g);

/* share_partition.c */
/* Returns a reference, or NULL if there is no memory for another share partition. */
struct share_partition *share_partition_open(struct shares *all, struct group_settings *g,
                                             const struct partition_id *id, struct account *user);
void share_partition_unref(struct share_partition *sp);
void share_partition_unload(struct share_partition *sp, enum err why); /* drops the map's reference */
/* Starts whatever is due after an event. It may unload the share partition. */
void share_partition_advance(struct share_partition *sp);
void share_partition_requeue(struct share_partition *sp); /* after records may have become available */
void share_partition_acquire(struct share_partition *sp, struct share_ticket *t, struct share_budget *budget);
bool share_partition_deliver(struct share_partition *sp, struct share_ticket *t); /* as in_flight_deliver() */
/* Releases what `holder` has in those of the partitions that are loaded here. */
void share_partitions_release(struct shares *all, struct slice group_id, uint64_t holder,
                              const struct partition_id *ids, int n);

/* share_operation.c */
void share_ticket_wake(struct share_ticket *t);
void share_ticket_fail_fetch(struct share_ticket *t, enum err err);
void share_ticket_round_ended(struct share_ticket *t); /* or it never will */
