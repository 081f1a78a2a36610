/* The one interface through which the replica's core reaches the parts above it: repair/ and tier/. The core
 * is the files that lie directly in this folder. It includes no header of those parts, and `make tidy` checks
 * that.
 *
 * A part is a part of the node (node/parts.def). When it is created, it attaches a struct replica_hooks to
 * its loop's partitions. The core tells the parts of events, and asks them before four steps that they may
 * have to delay. What the core only needs to know, a part publishes in the partition instead (flaws.h). A
 * part may call any function of the core.
 *
 * Loop:  the partition's serving loop. No hook waits. An ordinary append or fetch calls no hook, but a sync
 *        does.
 * Order: the parts are called in the order in which they have attached. Any hook may be NULL. */
#pragma once
#include "broker/data/replica/partitions.h"

struct replica_hooks {
    /* ---- events ---- */

    /* The log may have become damaged or unverified, or have ceased to be so. Also called when the log was
     * loaded. `has_new_damage` says that log_damage() has grown. */
    void (*on_health_changed)(struct partition *p, bool has_new_damage);
    /* The replica has applied new metadata, or a part has changed its log. So what has failed may work now.
     * The hook must change neither the replica's role nor its log. */
    void (*on_changed)(struct partition *p);
    /* The core has finished with new metadata, or with a sync of the log. The hook may change the replica's
     * role and its log. */
    void (*on_settled)(struct partition *p);
    /* The leader has found that this follower's log is a part of its own. Called again only after a
     * truncation, or in a new epoch. */
    void (*on_agreed)(struct partition *p);
    /* The leader has sent this follower a batch that can't be right. */
    void (*on_bad_batch)(struct partition *p);
    /* The partition is about to be freed. The part frees its own state for the partition. */
    void (*on_unload)(struct partition *p);
    /* Replication stops (partitions_stop_replication()). The part completes `call` when it has stopped
     * too. */
    void (*on_stop)(struct partitions *ps, struct msg *call);

    /* ---- questions; each may start work in the part ---- */

    /* Returns true if the replica must neither lead nor follow yet. The part calls partition_apply_metadata()
     * when that is over. */
    bool (*delays_role)(struct partition *p);
    /* The leader has this follower's next record only in the bucket. Returns true if the follower should
     * fetch again later, instead of restarting its log at the leader's local start. */
    bool (*delays_restart)(struct partition *p);
    /* Returns true if a reassignment that would delete this leader's replica must not finish yet. */
    bool (*delays_move)(struct partition *p);
    /* Returns the offset up to which retention may remove segments. Without this hook, that is the high
     * watermark. Only one part may have this hook. */
    int64_t (*retention_end)(struct partition *p);

    /* ---- work that the core can't do ---- */

    /* Carries out DeleteRecords for a tiered topic, whose start is kept in the metadata and not in the
     * log. */
    void (*delete_tiered_records)(struct partition *p, int64_t before);
};

/* Attaches a part to the partitions of one loop, for good. Call it before the loop gets its first image. */
void partitions_attach(struct partitions *ps, const struct replica_hooks *hooks);

/* Calls `hook` in each part that has it. */
#define hooks_tell(ps, hook, ...)                                                                            \
    do {                                                                                                     \
        const struct partitions *const told_ = (ps);                                                         \
        each_value (hooks_, told_->hooks)                                                                    \
            if (hooks_->hook)                                                                                \
                hooks_->hook(__VA_ARGS__);                                                                   \
    } while (0)

/* Is true if `hook` returns true in any part. The later parts aren't asked then. */
#define hooks_ask(ps, hook, p)                                                                               \
    ({                                                                                                       \
        bool answer_ = false;                                                                                \
        each_value (hooks_, (ps)->hooks)                                                                     \
            if (!answer_ && hooks_->hook)                                                                    \
                answer_ = hooks_->hook(p);                                                                   \
        answer_;                                                                                             \
    })
