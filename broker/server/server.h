/* Creates a node (a broker, a controller, or both) from its settings, starts the node, and stops it in an
 * orderly way. node/node.h describes what a node consists of. */
#pragma once
#include "broker/node/node.h"
#include "config/config.h"

struct server_options {
    /* The settings, already validated; they must stay valid until the node has stopped. */
    const struct config *config;
    /* Called on the control loop when the node begins to serve clients. May be NULL. */
    void (*serving)(void *arg);
    /* Called on the control loop after `serving`. If the node is a controller that will get its vote without
     * an operator, the call waits for that vote, for at most 30 s. `bound` has the addresses of the
     * listeners. */
    void (*ready)(void *arg, const struct addr *bound, int n_bound);
    /* Called just before `ready`, if the node serves a schema registry. May be NULL. */
    void (*registry_ready)(void *arg, const char *url);
    /* Called last, when the node has stopped. `why` is E_OK after an orderly stop. */
    void (*stopped)(void *arg, enum err why, const char *text);
    /* Called instead of `stopped` if the node has stopped in order to be started again at once. */
    void (*restart)(void *arg);
    void *arg;
};

/* Starts a node on `io`. The node stops when the process is asked to stop (io_on_stop()). If the start fails,
 * the callback options->stopped says why. */
struct node *server_start(struct io *io, const struct server_options *options);

/* Checks whether a node could start with these settings. Returns a text that says what is wrong, allocated
 * from `a`, or NULL if nothing is. Reads the directories and keys as the start does, but locks, recovers and
 * writes nothing there, so a node may be running meanwhile. Also tries the bucket, with a test object.
 * `formats` says that the start would format new directories first. The function blocks. */
const char *server_check(struct io *io, const struct config *config, bool formats, struct arena *a);
