/* Several voters and observers in one simulator. The test acts as the network: it first exchanges the directory ids (hello), then
 * delivers messages as they are sent, and responds to a fetch when there is something new. */
#pragma once
#include "metadata/batches.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include "quorum/message_kinds.h"
#include "quorum/quorum.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

#define VOTERS_DIR   "meta"
#define VOTERS_EMPTY "new" /* an empty directory */
enum { VWORLD_NODES = 5, VWORLD_FLIGHT = 16 };

struct vworld;
struct ventry {
    struct quorum_entry entry;
    struct vnode *node;
    struct bytes bytes;
    bool busy;
};

struct vnode {
    struct vworld *world;
    int id; /* both the simulator's node and node.id */
    int run_id;
    struct quorum_settings settings;
    /* reset at each start */
    struct io *io; /* NULL: it is down */
    struct quorum *quorum;
    struct free_list free_list;
    struct image *committed;
    struct loop *control;
    int64_t reported_ns;   /* when the last batch from another leader was reported */
    size_t reported_bytes; /* the bytes reported at that time */
    size_t reported_max;   /* the maximum of reported_bytes */
    struct ventry flight[VWORLD_FLIGHT];
    int in_flight, held;
    bool leads;
    int32_t leader, epoch;
    int64_t next;
    enum err failed;
    int voters_reported;
    bool fetch_pending; /* ops.fetch */
    int64_t offset;
    int32_t last_epoch, reported_leader, reported_epoch;
    bool piece_pending; /* ops.fetch_snapshot */
    int piece_of;
    struct snapshot_id piece;
    int64_t piece_at;
    struct msg stopped;
    bool is_stopped;
};

/* Counts a reported batch of another leader. Time stands still within a callback, so equal times mean the same callback. */
static inline void vnode_count_reported(struct vnode *n, size_t len)
{
    int64_t now = loop_now(n->control);

    n->reported_bytes = now == n->reported_ns ? n->reported_bytes + len : len;
    n->reported_ns = now;
    if (n->reported_bytes > n->reported_max)
        n->reported_max = n->reported_bytes;
}

struct vworld {
    struct sim *sim;
    struct arena decoded;                 /* for vworld_read() */
    struct vnode nodes[VWORLD_NODES + 1]; /* from 1 on */
    struct list queue;                    /* messages in flight */
    bool isolated[VWORLD_NODES + 1];      /* the node can neither send nor receive */
    int apart[2];                         /* these two can't reach each other */
    int runs,
        met[VWORLD_NODES + 1][VWORLD_NODES + 1]; /* [i][k]: the run of node k that sent its hello to node i */
    bool (*loses)(struct vworld *w, int from, int to,
                  struct slice bytes); /* returns true to drop a message; may be NULL */
    bool no_hellos;                    /* no node sends its hello */
    bool eager;                        /* submit another entry as soon as one commits */
    int attempted, acknowledged;       /* topics */
    int padding;                       /* extra bytes in each entry */
    bool random_padding;               /* a snapshot can't compress them */
};

static inline bool vnode_up(const struct vnode *n)
{
    return n->io && sim_up(n->world->sim, n->id);
}

/* Starts nodes 1 to `voters` as the voters of a new log. The other nodes are observers once they are started. */
void vworld_init(struct vworld *w, int voters, uint64_t seed);
/* Configures nodes 1 to `voters` as fixed voters that don't know each other's directory ids. Starts no node. */
void vworld_init_fixed(struct vworld *w, int voters, uint64_t seed);
/* Gives a stopped node a new, empty directory, at most once. vworld_old_disk() restores the old one. */
void vworld_new_disk(struct vworld *w, int i);
void vworld_old_disk(struct vworld *w, int i);
void vworld_start(struct vworld *w, int i);
void vworld_stop(struct vworld *w, int i);
void vworld_crash(struct vworld *w, int i, enum sim_crash how);
void vworld_restart_all(struct vworld *w);
void vworld_run(struct vworld *w, int64_t ns); /* runs the nodes and the network for that long */
/* Sends a message that the test has made, on a connection of node `from`. */
void vworld_send(struct vworld *w, int from, int to, const ProtobufCMessage *m);
/* Decodes a message. It is valid until vworld_drop(). */
Quorum__Message *vworld_read(struct vworld *w, struct slice bytes);
/* Runs until holds() returns true. Returns false if that takes more than 30 s. */
bool vworld_until(struct vworld *w, bool (*holds)(struct vworld *w, void *arg), void *arg);
struct vnode *vworld_leader(struct vworld *w);   /* waits for a leader that a majority follows */
void vworld_write(struct vworld *w, int topics); /* returns when they have committed */
void vworld_submit(struct vworld *w, struct vnode *n, int topics);
/* Requests a change from the leader. Makes up to `tries` attempts if the error is retriable. */
enum err vworld_change(struct vworld *w, enum quorum_change_kind kind, int node, int tries, char *why);
/* Waits until all running nodes have all acknowledged topics and agree on the voters. */
void vworld_agree(struct vworld *w);
/* The leader's voters as bits (1 << node); checks that all of them vote. */
int vworld_voters(struct vworld *w);
void vworld_drop(struct vworld *w);
