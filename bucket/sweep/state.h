/* What one sweep leaves for the next, which may run on another broker. It is one object, which is overwritten. If it is lost, or an
 * older one comes back, objects only stay longer. */
#pragma once
#include "bucket/sweep/history.h"
#include "bucket/sweep/rules.h"

struct sweep_state {
    uint64_t version;  /* random, and new with each write; 0: there is no state */
    int64_t waited_ms; /* since the last sweep. Both times are sums of what monotonic clocks have measured */
    int64_t idle_ms;   /* since the backup was turned off */
    int64_t n_objects;
    struct object_id newest_point;
    struct history history;
    struct history accepted;      /* stamps from before the operator's last release; they are no evidence */
    struct candidates candidates; /* from the arena's heap: the caller drops them */
    uint32_t cluster;             /* as in a stamp; the state has the same name in every folder */
};
/* One that is damaged, or another cluster's, is empty. */
enum err sweep_state_read(struct bucket_call *c, uint32_t cluster, struct arena *a, struct sweep_state *out);
enum err sweep_state_write(struct bucket_call *c, struct sweep_state *state);
