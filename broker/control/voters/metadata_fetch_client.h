/* Fetches the metadata log from the voters, for an observer (a node that doesn't vote). Also fetches
 * snapshots of the metadata, for observers and for voters that have fallen behind. The connections live on
 * net[0], the event loop for traffic between the nodes' control planes.
 *
 *     control loop                    net[0]
 *     metadata_fetch_log ───────────► Fetch from the leader, or from each voter in turn ──► a voter
 *     ops.fetched ◄────────────────── the response; without a response, the next voter is asked
 *
 * Loop:    functions and callbacks run on the control loop.
 * Memory:  one fetch of the log, and one piece of a snapshot, at a time. A response is valid only during its
 *          callback.
 * Order:   each metadata_fetch_log() gets exactly one response, however long that takes. After
 *          metadata_fetch_client_stop() there are no more responses.
 * Address: the client uses controller.quorum.voters or controller.quorum.bootstrap.servers, and what voters
 *          say about their leader. If none of those addresses responds, the client tries the addresses with
 *          which controllers have registered. */
#pragma once
#include "broker/node/node.h"
#include "quorum/quorum.h"

enum { METADATA_FETCH_WAIT_MS = 500, METADATA_FETCH_CALL_MS = 1000, SNAPSHOT_FETCH_CALL_MS = 30000 };

struct metadata_fetch_client;
struct raft_transport;

struct metadata_fetch_ops {
    /* Delivers the response to metadata_fetch_log(). Pass it on to quorum_fetched(). */
    void (*fetched)(void *arg, const struct quorum_fetched *f);
    /* Delivers one piece of a snapshot, or an error. Runs once for each metadata_fetch_snapshot(). Pass the
     * arguments on to quorum_snapshot_piece(). */
    void (*piece)(void *arg, struct snapshot_id id, int64_t at, int64_t size, struct slice bytes,
                  enum err err);
    void *arg;
};

/* Starts the client that fetches the metadata log and its snapshots from the voters. The event loop net[0],
 * which has the client's connections, must be running. `transport` is NULL unless this node is a controller,
 * and must be stopped only after this client. */
struct metadata_fetch_client *metadata_fetch_client_start(struct node *node, struct loop *control,
                                                          const struct uuid *directory_id,
                                                          struct raft_transport *transport,
                                                          const struct metadata_fetch_ops *ops);
/* Tells the client the address that this node's own copy of the log has for a voter. The client uses the
 * address unless it knows one for that voter already. */
void metadata_fetch_add_voter(struct metadata_fetch_client *f, int32_t node,
                              const struct voter_endpoint *endpoint);
void metadata_fetch_log(struct metadata_fetch_client *f, int64_t offset, int32_t epoch);
/* Fetches the piece of the metadata snapshot `id` that begins at byte `at`. The callback ops.piece gets the
 * result. `from` says which node to ask: either a voter's node id, or the field `node` of the struct
 * quorum_fetched that named the snapshot. */
void metadata_fetch_snapshot(struct metadata_fetch_client *f, int32_t from, struct snapshot_id id,
                             int64_t at);
/* Stops the client, which makes no more callbacks from now on. When the client has stopped, `f` is freed and
 * `call` is completed (base/call.h). The loop net[0] must run until then. */
void metadata_fetch_client_stop(struct metadata_fetch_client *f, struct msg *call);
