/* Fetches the metadata log for observers (nodes that don't vote), and snapshots for observers and voters.
 *
 *     control loop                    net[0]
 *     metadata_fetch_log ───────────► Fetch from the leader, or from each voter in turn ──► a voter
 *     ops.fetched ◄────────────────── its response; without one the next voter is asked
 *
 * Loop:    functions and callbacks run on the control loop. Connections live on net[0].
 * Memory:  one fetch of the log and one piece of a snapshot at a time. A response is lent for the callback.
 * Order:   each metadata_fetch_log() gets exactly one response, however long that takes. After
 *          metadata_fetch_client_stop() there are none.
 * Address: controller.quorum.voters or controller.quorum.bootstrap.servers, and what voters say about their
 *          leader. If none of those responds, the registered addresses of controllers are tried. */
#pragma once
#include "broker/node/node.h"
#include "quorum/quorum.h"

enum { METADATA_FETCH_WAIT_MS = 500, METADATA_FETCH_CALL_MS = 1000, SNAPSHOT_FETCH_CALL_MS = 30000 };

struct metadata_fetch_client;
struct raft_transport;

struct metadata_fetch_ops {
    void (*fetched)(void *arg, const struct quorum_fetched *f); /* pass it to quorum_fetched() */
    /* Pass it to quorum_snapshot_piece(). Runs once for each metadata_fetch_snapshot(). */
    void (*piece)(void *arg, struct snapshot_id id, int64_t at, int64_t size, struct slice bytes,
                  enum err err);
    void *arg;
};

/* net[0] must be running. transport: NULL unless this node is a controller; it must be stopped after this client. */
struct metadata_fetch_client *metadata_fetch_client_start(struct node *node, struct loop *control,
                                                          const struct uuid *directory_id,
                                                          struct raft_transport *transport,
                                                          const struct metadata_fetch_ops *ops);
void metadata_fetch_log(struct metadata_fetch_client *f, int64_t offset, int32_t epoch);
/* Fetches one piece of a snapshot. from: quorum_fetched.node of the response that named the snapshot, or a voter's node id. */
void metadata_fetch_snapshot(struct metadata_fetch_client *f, int32_t from, struct snapshot_id id,
                             int64_t at);
/* Makes no more callbacks. net[0] must run until `call` is returned; f is freed then. */
void metadata_fetch_client_stop(struct metadata_fetch_client *f, struct msg *call);
