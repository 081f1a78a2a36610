/* Limits the memory that a node uses for state that clients create, such as groups, transactional ids and
 * metadata. Each kind of state may use a fixed part of the machine's or the cgroup's memory: groups, for
 * example, a sixteenth. base/fairness/growth.h has the rule that enforces the limits.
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
    /* The heaps from which the coordinators of all serving loops allocate their state. The pointers don't
     * change while serving loops exist. */
    struct heap *groups;
    struct heap *transactions;
    /* The active controller's limit for metadata, as learned from a heartbeat; 0 if unknown. */
    _Atomic size_t metadata_max;
    /* For each kind of state, loop_now() when a request was last refused for lack of memory; 0 if never. */
    _Atomic int64_t refused_at[STATE_KINDS];
    _Atomic int64_t quiet_until_ns[STATE_KINDS];
};

size_t state_memory_max(struct io *io, enum state_kind kind);
/* Counts a request that was refused for lack of memory, and logs at most one refusal a minute for each kind
 * of state. `id` is the request's group id or transactional id, or a null slice if it has none. */
void state_memory_report_refusal(struct state_memory *m, struct io *io, struct loop *loop,
                                 enum state_kind kind, struct slice id);
