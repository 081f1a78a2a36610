/* The state that one sweep of the bucket leaves for the next sweep, which may run on another broker. The
 * state is one object in the bucket, sweep/state, which is overwritten. If that object is lost, or an older
 * version of it comes back, the only effect is that unneeded objects stay longer. */
#pragma once
#include "bucket/sweep/history.h"
#include "bucket/sweep/rules.h"

struct sweep_state {
    uint64_t version; /* random, and new with each write; 0 if the bucket has no state */
    /* The time since the last sweep (garbage collection). `waited_ms` and `idle_ms` don't come from a wall
     * clock: each is a sum of the times that the sweeping brokers have measured with their monotonic
     * clocks. */
    int64_t waited_ms;
    int64_t idle_ms; /* the time since the backup was turned off */
    int64_t n_objects;
    struct object_id newest_point;
    struct history history;
    /* The metadata epochs and offsets that the objects' names had when the operator last allowed removals
     * again (sweep_release()). These no longer count as evidence that the metadata has gone back in time. */
    struct history accepted;
    /* The objects that wait for removal; the vector is on the arena's heap, so the caller must free it. */
    struct candidates candidates;
    /* The hash of the cluster's id (object_stamp.cluster). It is stored because the state has the same name
     * in every cluster's folder. */
    uint32_t cluster;
};
/* Reads the sweeper's state from the bucket. If the state is missing, damaged, or belongs to another cluster,
 * *out is empty. */
enum err sweep_state_read(struct bucket_call *c, uint32_t cluster, struct arena *a, struct sweep_state *out);
enum err sweep_state_write(struct bucket_call *c, struct sweep_state *state);
