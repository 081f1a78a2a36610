/* Runs a complete weir node in the simulator: formats it, starts it, stops or crashes it, and restarts it from its disk.
 *
 *     struct weir_node *w = weir_node_new(s, 1, n_dirs, sets, n_sets);   formatted, not started
 *     weir_node_start(w); sim_run(s, weir_node_ready, w, …);
 *     weir_node_stop(w);  sim_run(s, weir_node_over, w, …);   exited; w->why is E_OK after a clean stop
 *     weir_node_crash(w, SIM_POWER);
 *
 * Memory: the struct and its settings survive restarts; everything else is on the node's heap. */
#pragma once
#include "base/containers/vector.h"
#include "broker/server/server.h"
#include "tests/sim/sim.h"

#define WEIR_NODE_CLUSTER_ID "sim-cluster"

enum weir_node_role { WEIR_NODE_BOTH, WEIR_NODE_BROKER, WEIR_NODE_CONTROLLER };

struct weir_node {
    struct sim *s;
    int id;
    enum weir_node_role role;
    struct heap *heap; /* for the settings */
    struct config *config;
    VECTOR(const char *) sets; /* the additional settings */
    const char *cluster_id;    /* for the disks that are formatted from now on */
    int n_dirs;
    int disks;     /* how often its disk was replaced */
    struct io *io; /* of the current run; NULL: down */
    struct node *node;
    bool ready;   /* it serves clients */
    bool stopped; /* the server has stopped; the process ends next */
    int64_t stopped_at;
    enum err why;
    char text[800];
    int lives;
    /* Called at each start, even if the node restarts by itself; may be NULL. */
    void (*begins)(void *arg, int node);
    void *begins_arg;
    /* Called by weir_node_start() while the node is still down; may be NULL. */
    void (*prepare)(void *arg, int node);
    void *prepare_arg;
};

enum { WEIR_NODE_PORT = 9092, WEIR_NODE_CONTROL_PORT = 9093 };

/* Creates and formats a node at 10.0.0.<id>, with port 9092 and the log directories /data/0, /data/1 and so on. sets: additional
 * settings as "name=value". With several nodes, they must name the voters. */
struct weir_node *weir_node_new(struct sim *s, int id, int n_dirs, const char *const *sets, int n_sets);
struct weir_node *weir_node_new_as(struct sim *s, int id, enum weir_node_role role, int n_dirs,
                                   const char *const *sets, int n_sets);
/* Replaces the disk of a node that is down by an empty one, formatted, with new directory ids. Directories that
 * weir_node_dir() made must be made again. */
void weir_node_new_disk(struct weir_node *w);
/* Formats another directory, for metadata.log.dir. Its id is derived from `mark`, which must be at least 0x20. */
void weir_node_dir(struct weir_node *w, const char *dir, uint8_t mark);
/* Adds or overrides a setting, "name=value", of a node that is down. */
void weir_node_set(struct weir_node *w, const char *setting);
void weir_node_start(struct weir_node *w);
void weir_node_stop(struct weir_node *w); /* SIGTERM */
void weir_node_crash(struct weir_node *w, enum sim_crash how);
/* Returns the node's controller; NULL: the node is down, starting or stopping, which it may do by itself. */
const struct control *weir_node_control(const struct weir_node *w);
bool weir_node_ready(void *arg);
bool weir_node_up(void *arg); /* true once it is ready or has failed */
/* Returns true if the process has exited. Poll it, because it also cleans up after the exit. */
bool weir_node_over(void *arg);
void weir_node_drop(struct weir_node *w); /* before sim_drop(); the node may be up */
