/* Runs a complete weir node in the simulator: formats it, starts it, stops or crashes it, and restarts it from its disk.
 *
 *     struct whole *w = whole_new(s, 1, n_dirs, sets, n_sets);   formatted, not started
 *     whole_start(w); sim_run(s, whole_ready, w, …);
 *     whole_stop(w);  sim_run(s, whole_over, w, …);   exited; w->why is E_OK after a clean stop
 *     whole_crash(w, SIM_POWER);
 *
 * Memory: the struct and its settings survive restarts; everything else is on the node's heap. */
#pragma once
#include "broker/server/server.h"
#include "tests/sim/sim.h"

enum whole_role { WHOLE_BOTH, WHOLE_BROKER, WHOLE_CONTROLLER };

struct whole {
    struct sim *s;
    int id;
    enum whole_role role;
    struct heap *heap; /* for the settings */
    struct config *config;
    int n_dirs;
    int disks;     /* how often its disk was replaced */
    struct io *io; /* of the current run; NULL: down */
    struct node *node;
    bool ready;
    bool stopped; /* the server has stopped; the process ends next */
    int64_t stopped_at;
    enum err why;
    char text[800];
    int lives;
    /* Called at each start, even if the node restarts by itself; may be NULL. */
    void (*begins)(void *arg, int node);
    void *begins_arg;
};

enum { WHOLE_PORT = 9092, WHOLE_CONTROL_PORT = 9093 };

/* Creates and formats a node at 10.0.0.<id>, with port 9092 and the log directories /data/0, /data/1 and so on. sets: additional
 * settings as "name=value". With several nodes, they must name the voters. */
struct whole *whole_new(struct sim *s, int id, int n_dirs, const char *const *sets, int n_sets);
struct whole *whole_new_as(struct sim *s, int id, enum whole_role role, int n_dirs, const char *const *sets,
                           int n_sets);
/* Replaces the disk of a node that is down by an empty one, formatted, with new directory ids. Directories that
 * whole_dir() made must be made again. */
void whole_new_disk(struct whole *w);
/* Formats another directory, for metadata.log.dir. Its id is derived from `mark`, which must be at least 0x20. */
void whole_dir(struct whole *w, const char *dir, uint8_t mark);
void whole_start(struct whole *w);
void whole_stop(struct whole *w); /* SIGTERM */
void whole_crash(struct whole *w, enum sim_crash how);
/* Returns the node's controller; NULL: the node is down, starting or stopping, which it may do by itself. */
const struct control *whole_control(const struct whole *w);
bool whole_ready(void *whole);
bool whole_up(void *whole); /* true once it is ready or has failed */
/* Returns true if the process has exited. Poll it, because it also cleans up after the exit. */
bool whole_over(void *whole);
void whole_drop(struct whole *w); /* before sim_drop(); the node may be up */
