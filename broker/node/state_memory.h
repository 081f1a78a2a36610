/* A node's memory for groups, transactional ids and metadata. Each kind of state may use a part of the machine's or the cgroup's
 * memory. base/fairness/growth.h has the rule that enforces this.
 * Loop: any. */
#pragma once
#include "base/io.h"

enum state_kind {
    STATE_GROUPS,
    STATE_TRANSACTIONS,
    STATE_SHARE_FETCHES,
    STATE_METADATA,
    STATE_SCHEMAS,
    STATE_KINDS
};

struct state_memory {
    /* The coordinators of all serving loops allocate their state from these; constant while there are such loops. */
    struct heap *groups;
    struct heap *transactions;
    _Atomic size_t metadata_max;             /* the active controller's limit, from a heartbeat; 0: unknown */
    _Atomic int64_t refused_at[STATE_KINDS]; /* loop_now() of the last refusal; 0: there was none */
    _Atomic int64_t quiet_until_ns[STATE_KINDS];
};

size_t state_memory_max(struct io *io, enum state_kind kind);
/* Counts a request that was refused, and logs at most one a minute for each kind. id: its group or transactional id; null: none. */
void state_memory_report_refusal(struct state_memory *m, struct io *io, struct loop *loop,
                                 enum state_kind kind, struct slice id);
