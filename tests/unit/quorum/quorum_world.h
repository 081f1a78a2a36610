/* A node that runs a quorum of one voter and nothing else of a broker, and a model of what the quorum reported. Like
 * broker/control/controller/control.c, it makes an image for each commit. */
#pragma once
#include "metadata/batches.h"
#include "quorum/quorum.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

#define WORLD_DIR "meta"
#define WORLD_LOG WORLD_DIR "/__cluster_metadata-0"
enum { WORLD_NODE = 1, WORLD_NODE_ID = 4, WORLD_FLIGHT = 64 };

struct quorum_world;

struct world_entry {
    struct quorum_entry entry;
    struct quorum_world *world;
    struct bytes bytes;
    bool busy;
};

struct quorum_world {
    struct sim *sim;
    struct io *io;
    struct loop *control;
    struct quorum_settings settings;
    /* reset at each start */
    struct quorum *quorum;
    struct free_list free_list;
    struct image *committed;
    struct world_entry flight[WORLD_FLIGHT];
    int in_flight;
    int32_t epoch;
    int64_t next;
    int loaded, led, held, released, failures, errors;
    enum err failed;
    struct msg stopped;
    bool is_stopped;
    /* kept across crashes */
    int attempted;    /* the number of topics submitted */
    int acknowledged; /* topics 0 .. acknowledged - 1 were reported as committed */
    int32_t last_epoch;
    int64_t last_next;
};

void qworld_init(struct quorum_world *w, uint64_t seed);
/* Starts the quorum and waits until it leads or fails. Returns false if the node crashed. */
bool qworld_start(struct quorum_world *w);
bool qworld_up(struct quorum_world *w);            /* opened, no failure */
void qworld_submit(struct quorum_world *w, int n); /* n batches of one topic each, at once */
bool qworld_settle(struct quorum_world *w);        /* waits until nothing is in flight; false: crashed */
void qworld_snapshot_begin(struct quorum_world *w);
bool qworld_snapshot(struct quorum_world *w);
bool qworld_stop(struct quorum_world *w);    /* also checks that all memory was freed */
void qworld_begin(struct quorum_world *w);   /* stops the node if it runs, and creates a new process */
void qworld_restart(struct quorum_world *w); /* also checks that the start succeeds */
/* Checks that exactly topics 0 .. n-1 exist, with acknowledged <= n <= attempted. Then sets both to n. */
void qworld_verify(struct quorum_world *w);
void qworld_drop(struct quorum_world *w);
