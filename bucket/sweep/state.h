/* The state that one sweep of the bucket leaves for the next sweep, which may run on another broker. The
 * state is one object in the bucket, sweep/state, which is overwritten. If that object is lost, or an older
 * version of it comes back, the only effect is that unneeded objects stay longer. */
#pragma once
#include "bucket/sweep/history.h"
#include "bucket/sweep/rules.h"

struct sweep_state {
    uint64_t version; /* random, and new with each write; 0 if the bucket has no state */
    /* The time since the last sweep. This and `idle_ms` are sums of what the sweepers' monotonic clocks have
     * measured. */
    int64_t waited_ms;
    int64_t idle_ms; /* the time since the backup was turned off */
    int64_t n_objects;
    struct object_id newest_point;
    struct history history;
    /* The object stamps from before the operator last released a hold. They no longer count as evidence that
     * the metadata has gone back in time. */
    struct history accepted;
    struct candidates candidates; /* allocated from the arena's heap, so the caller must free the vector */
    /* The hash of the cluster's id (object_stamp.cluster). It is stored because the state has the same name
     * in every cluster's folder. */
    uint32_t cluster;
};
/* Reads the sweeper's state from the bucket. If the state is missing, damaged, or belongs to another cluster,
 * *out is empty. */
enum err sweep_state_read(struct bucket_call *c, uint32_t cluster, struct arena *a, struct sweep_state *out);
enum err sweep_state_write(struct bucket_call *c, struct sweep_state *state);
