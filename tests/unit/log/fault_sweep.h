/* Runs a storage operation repeatedly, injecting a fault at its first file call, then at its second, and so on. Each run uses a new
 * simulator. It calls `before`, arms the fault, calls `act`, restarts the node if it crashed, and calls `after` to check what is on disk.
 * `acted` is false if the node crashed inside `act`. */
#pragma once
#include "base/io.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

struct sweep {
    struct io *io; /* of the current process */
    struct sim *sim;
    uint64_t seed;
    bool acted;
    enum err err; /* set by `act` */
    void *arg;
};

struct sweep_case {
    void (*before)(struct sweep *w);
    void (*act)(struct sweep *w);
    void (*after)(struct sweep *w);
    void *arg;
};

/* Returns the number of runs in which the fault was triggered. */
int sweep_run(const struct sweep_case *c, enum sim_fault fault, uint64_t seed);
