/* A single voter on node 1 (quorum_world.h) and an observer that follows it. The test passes requests and responses between them. A
 * fetch waits until there is something new. */
#pragma once
#include "tests/unit/quorum/quorum_world.h"

#define OBSERVER_DIR "copy"
#define OBSERVER_LOG OBSERVER_DIR "/__cluster_metadata-0"
enum { OBSERVER_NODE = 2, OBSERVER_NODE_ID = 9 };

struct observer_world {
    struct quorum_world voter;
    struct io *io;
    struct loop *control;
    struct quorum_settings settings;
    /* reset at each start */
    struct quorum *quorum;
    struct free_list free_list;
    struct image *committed;
    int loaded, led, installed, failures, held, released;
    int32_t leader, epoch;
    enum err failed;
    bool fetch_pending; /* ops.fetch */
    int64_t offset;
    int32_t last_epoch;
    bool piece_pending; /* ops.fetch_snapshot */
    struct snapshot_id piece;
    int64_t piece_at;
    int32_t reported_leader, reported_epoch; /* from the last response */
    struct msg stopped;
    bool stopping, is_stopped;
    /* kept across crashes */
    int topics_reported; /* the most topics ever reported to the observer's broker */
    int reported_before;
    int64_t fetched_max; /* the highest offset fetched; the log before it is on disk */
    size_t fetch_bytes, piece_bytes;
    enum node_program leader_program; /* with Kafka, the epoch may go back */
    bool twice;                       /* deliver each response twice in a row */
    /* If set, modifies each response before it is delivered. */
    void (*tamper)(struct observer_world *w, struct quorum_fetched *f);
};

void oworld_init(struct observer_world *w, uint64_t seed);                             /* the voter leads */
void oworld_init_with(struct observer_world *w, uint64_t seed, int64_t segment_bytes); /* of the voter */
bool oworld_start(struct observer_world *w); /* false: the node crashed */
/* Serves fetches until the observer has reported all that the voter has committed. Returns false if the observer crashed or failed. */
bool oworld_follow(struct observer_world *w);
/* Waits until no snapshot is being written. Returns false if the node has crashed. */
bool oworld_await_snapshot(struct observer_world *w);
bool oworld_stop(struct observer_world *w);
void oworld_begin(struct observer_world *w); /* stops the node if it runs, and creates a new process */
/* Delivers one response with all new batches, and returns when the observer has reported only some of them. */
void oworld_report_partly(struct observer_world *w);
void oworld_restart(struct observer_world *w);
/* Counts the reported topics and checks that none is missing. */
int oworld_topics(const struct observer_world *w);
void oworld_write(struct observer_world *w, int topics); /* the voter commits that many topics */
void oworld_drop(struct observer_world *w);
