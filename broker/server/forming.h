/* The first start of a node whose directories are empty: the node joins the cluster of the other machines, or they form
 * a new one. Until then, its log says which machines it waits for, and it responds to health checks.
 *
 *   ask all machines (NodeIdentity) ──► forming_decide() ──► wait, and ask again
 *                                            ├──► begin: format with a new cluster id
 *                                            ├──► join:  format with the id that another machine has
 *                                            └──► refuse
 *
 * The machines are controller.quorum.voters, or controller.quorum.bootstrap.servers for a node that joins later.
 *
 *  1. Only the first voter of the list chooses a cluster id, and only if all others respond that they have none. So the
 *     machines never form two clusters, even if some of them are killed meanwhile.
 *  2. A node reports its cluster id only after it has stored the id on its disk.
 *  3. A node that finds a cluster always joins it, even if its own disk was emptied. It never begins a second one.
 *  4. The cluster id alone doesn't make a node a voter. The quorum decides that (quorum/initial_voters.h,
 *     membership.c).
 *
 * Loop:   two loops and a pool of its own. `done` runs on one of them, a DISK loop, after the last connection has closed.
 * Memory: the settings are lent until `done`. */
#pragma once
#include "config/config.h"

/* How a node whose directories are all empty gets its cluster id. */
enum forming_way {
    FORMING_ALONE,     /* it begins a cluster without asking anybody */
    FORMING_BY_ASKING, /* forming_start() */
    FORMING_BY_OPERATOR /* it could ask only itself, but other machines may have a cluster with it: `weir format` must decide */
};
/* A pure function. A node begins alone if it is the only voter, or if its only bootstrap server is itself, on loopback.
 * single: the settings are the presets of a single node, whose controller may listen on any port. */
enum forming_way forming_choose_way(const struct config *c, bool single);

enum machine_state {
    MACHINE_SILENT,       /* no response yet */
    MACHINE_INCOMPATIBLE, /* it can't be part of this cluster: see `problem` */
    MACHINE_EMPTY,        /* it belongs to no cluster yet */
    MACHINE_MEMBER,       /* it belongs to cluster_id */
};
struct machine {
    const char *name; /* host:port */
    enum machine_state state;
    const char *cluster_id;
    const char *problem; /* follows its name in a message: "is node 3, not node 2" */
    const char *holder;  /* address of another node that uses this node's id; NULL: it knows none */
    bool loaded;         /* it has the cluster's metadata; before that, `holder` is always NULL */
};

enum forming_action { FORMING_WAIT, FORMING_BEGIN, FORMING_JOIN, FORMING_REFUSE };
struct forming_decision {
    enum forming_action action;
    const char *cluster_id; /* FORMING_JOIN */
    char why[700];          /* FORMING_WAIT, FORMING_REFUSE: the reason, for the log */
};
/* A pure function. self: the index of this node in v, whose state is ignored; -1: this node isn't in v. */
void forming_decide(const struct machine *v, int n, int self, struct forming_decision *out);

struct forming_options {
    const struct config *config;
    /* E_OK: format the directories with this cluster id, or with a new one if it is "".
     * E_CANCELED: the process was asked to stop. Any other error has been logged already. */
    void (*done)(void *arg, enum err err, const char *cluster_id);
    void *arg;
};
void forming_start(struct io *io, const struct forming_options *options);
