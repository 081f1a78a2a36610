/* Finds the cluster id at the first start of a node whose directories are empty, so that the operator needn't
 * format them. The node joins the cluster of the other machines, or the machines form a new cluster together.
 * Until then, the node logs which machines it waits for, and responds to health checks.
 *
 *     ask all machines (NodeIdentity) ──► forming_decide() ──► wait, and ask again
 *                                              ├──► begin: format with a new cluster id
 *                                              ├──► join:  format with the id that another machine has
 *                                              └──► refuse to start
 *
 * The machines are those in controller.quorum.voters, or those in controller.quorum.bootstrap.servers for a
 * node that joins later.
 *
 * 1. Only the first voter of the list chooses a cluster id, and only if all other voters respond that they
 *    have no cluster id. So the machines never form two clusters, even if some of them are killed meanwhile.
 * 2. A node reports its cluster id only after it has stored the id on its disk.
 * 3. A node that finds a cluster always joins that cluster, even if its own disk was emptied. It never begins
 *    a second cluster.
 * 4. The cluster id alone doesn't make a node a voter. The quorum decides that (quorum/initial_voters.h,
 *    membership.c).
 * 5. With cluster.nodes, a node waits while a machine with another name has the vote of its id, until the
 *    operator has given that machine up (control/controller/auto_join.h).
 *
 * Loop:   forming has two loops and a thread pool of its own. The callback `done` runs on one of these loops,
 *         which may block on the disk, after the last connection has closed.
 * Memory: the settings must stay valid until `done`. */
#pragma once
#include "config/config.h"

/* How a node whose directories are all empty gets its cluster id. */
enum forming_way {
    FORMING_ALONE,     /* the node begins a cluster without asking anybody */
    FORMING_BY_ASKING, /* the node asks the other machines, with forming_start() */
    /* The operator must run `weir format`: the node knows no other machine to ask, but other machines may
     * already have a cluster with this node. */
    FORMING_BY_OPERATOR
};
/* Returns how a node with empty directories gets its cluster id. The node begins a cluster alone if it is the
 * only voter, or if its only bootstrap server is itself, on a loopback address. `single` says that the
 * settings are the presets of a single node (node_presets.h), whose controller may listen on any port. A pure
 * function. */
enum forming_way forming_choose_way(const struct config *c, bool single);

enum machine_state {
    MACHINE_SILENT,       /* the machine hasn't responded yet */
    MACHINE_INCOMPATIBLE, /* the machine can't be part of this cluster; machine.problem says why */
    MACHINE_EMPTY,        /* the machine belongs to no cluster yet */
    MACHINE_MEMBER,       /* the machine belongs to the cluster machine.cluster_id */
};
struct machine {
    const char *name; /* host:port */
    enum machine_state state;
    const char *cluster_id;
    /* Why the machine is incompatible, as words to follow its name in a message: "is node 3, not node 2". */
    const char *problem;
    /* The address of another node that already uses this node's id; NULL if the machine knows of none. */
    const char *holder;
    /* The address of another machine that has the vote of this node's id; NULL if the machine knows of none. */
    const char *predecessor;
    /* True if the machine has loaded the cluster's metadata; before that, `holder` is always NULL. */
    bool loaded;
};

enum forming_action { FORMING_WAIT, FORMING_BEGIN, FORMING_JOIN, FORMING_REFUSE };
struct forming_decision {
    enum forming_action action;
    const char *cluster_id; /* with FORMING_JOIN, the id of the cluster to join */
    char why[700];          /* with FORMING_WAIT and FORMING_REFUSE, the reason, for the log */
};
/* Decides from the responses of the `n` machines in `v` whether this node waits, begins a cluster, joins a
 * cluster, or refuses to start. `self` is this node's index in `v`, or -1 if the node isn't in `v`; the state
 * of that entry is ignored. A pure function. */
void forming_decide(const struct machine *v, int n, int self, struct forming_decision *out);

struct forming_options {
    const struct config *config;
    /* Called with the result. With E_OK, format the directories with `cluster_id`, or with a new id if
     * `cluster_id` is "". E_CANCELED means that the process was asked to stop. Any other error has been
     * logged already. */
    void (*done)(void *arg, enum err err, const char *cluster_id);
    void *arg;
};
void forming_start(struct io *io, const struct forming_options *options);
