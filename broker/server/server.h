/* Creates a node from its settings, starts it and stops it in order (node.h). */
#pragma once
#include "broker/node/node.h"
#include "config/config.h"

struct server_options {
    const struct config *config; /* checked; lent until the node has stopped */
    /* Runs on the control loop, when clients are served. */
    void (*ready)(void *arg, const struct addr *bound, int n_bound);
    /* Runs just before `ready`, if it has a schema registry; may be NULL. */
    void (*registry_ready)(void *arg, const char *url);
    /* The last call; E_OK after an orderly stop. */
    void (*stopped)(void *arg, enum err why, const char *text);
    void (*restart)(void *arg); /* instead of `stopped`: start the node again now */
    void *arg;
};

/* Starts a node on `io`. It stops on io_on_stop(). If the start fails, `stopped` says why. */
struct node *server_start(struct io *io, const struct server_options *options);

/* Reads the directories and keys as the start does, but locks, recovers and writes nothing, so a node may be running. It also
 * tries the bucket, with an object of its own.
 * formats: the start would format new directories first. Returns what is wrong, from the arena; NULL: nothing. It blocks. */
const char *server_check(struct io *io, const struct config *config, bool formats, struct arena *a);
