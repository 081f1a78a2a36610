/* A single voter with a blocking interface, for benchmarks. The quorum and the controller run on a control loop, as in
 * broker/control/controller/control.c, but without a broker. The benchmark runs in its own thread and waits for each call.
 *
 * It records the wall time of callbacks that stall the control loop for 2 ms or more (trace event loop_stalled). It also records the CPU
 * time of the controller's turns, which other load on the machine doesn't affect. */
#pragma once
#include "metadata/controller.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include "quorum/quorum.h"
#include <semaphore.h>

/* Runs `body` in its own thread alongside the loops. Returns when both have ended. */
void node_run(const char *dir, void (*body)(void));

struct io *node_io(void);
void node_start(void); /* returns when the node leads */
void node_stop(void);
struct quorum_view node_view(void);

/* Runs one controller request. Returns when its records have committed and `out` has the response. */
void node_request(ctl_decide_fn decide, const void *in, void *out, int16_t version, struct arena *a);
/* The asynchronous form of node_call(): node_submit(), then node_wait(). The arguments must stay valid until node_wait() returns. */
struct node_request {
    struct ctl_request req;
    struct msg msg;
    sem_t done;
    bool busy;
};
void node_submit(struct node_request *a, ctl_decide_fn decide, const void *in, void *out, int16_t version,
                 struct arena *arena);
void node_wait(struct node_request *a);
void node_settle(void); /* waits until the controller is idle and the free list is empty */

const struct image *node_image(void); /* returns a new reference */
void node_image_drop(const struct image *i);
void node_snapshot_begin(void); /* first waits for a snapshot in progress */
bool node_snapshot_over(void);

/* The pauses of the control loop since the last node_clear(). */
struct node_pauses {
    int64_t longest_us; /* the longest callback; 0: none took 2 ms */
    char what[64];
    int count;
    int64_t turn_us; /* CPU time of the controller's longest turn */
    int64_t free_list_us;
};
void node_clear(void);
struct node_pauses node_pauses(void);
/* Replaces the address in `what` with a function name, by running addr2line. */
void node_name_pause(struct node_pauses *p);
